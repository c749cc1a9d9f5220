//! Text format of the state file, with a version and a checksum.
//!
//! Each line is `name value`, in a fixed order. The last line is the checksum of all lines before it. An incomplete,
//! damaged or newer file is refused as a whole.
//!
//! Version 2 added the lines from `sentinels` on: peers, and the checksums of the node's own snapshot file. A file of
//! version 1 is read without them.

use crate::election::{
    AckFloor, Address, DurableRole, PersistentState, Promise, Restoration, RestoreSource, Service, Standing,
    UnloggedChanges,
};
use crate::lineage::LogEnd;
use crate::own_snapshots::OwnSnapshots;
use crate::peers::{KnownSentinel, Peers};
use crate::persistent::{GroupSetting, Overridden, RemovalRecord, Setup, VoteRecord};
use crate::roster::Roster;
use crate::standby::StandbyRecord;
use crc_fast::{CrcAlgorithm, checksum};
use std::fmt::Write;
use std::str::FromStr;
use tanist_protocol::CommitPoint;
use tanist_protocol::{Identity, Partner, Removals};
use tanist_recovery::start::Declaration;
use tanist_types::{BootCount, Epoch, LogPos};

const HEADER: &str = "tanist-state 2";
const HEADER_V1: &str = "tanist-state 1";

/// Why a state file was refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StateFileError {
    /// It is another kind of file.
    #[error("not a Tanist state file")]
    NotAStateFile,
    /// Another version wrote it.
    #[error("unsupported state file version {0:?}; this build reads versions 1 and 2")]
    Version(String),
    /// The last line is missing: the file was not written completely.
    #[error("the state file is incomplete")]
    Incomplete,
    /// It has changed since it was written.
    #[error("the state file is damaged: checksum {stored} does not match its content")]
    Checksum {
        /// The checksum in the file.
        stored: String,
    },
    /// A line is missing or invalid.
    #[error("the state file has no valid line {0:?}")]
    Field(&'static str),
}

/// Encodes the state as a file.
#[must_use]
pub fn encode_state(state: &PersistentState) -> Vec<u8> {
    let mut text = format!("{HEADER}\n");
    let promised = state.vote.promised.leader.map_or("-".into(), |l| l.to_string());
    let floor = state.vote.floor.map_or("-".into(), |f| format!("{} {}", f.0.epoch, f.0.pos));
    let role = match &state.role {
        DurableRole::Primary => "primary".into(),
        DurableRole::Idle => "idle".into(),
        DurableRole::Replica(primary) => format!("replica {} {}", escape(&primary.host), primary.port),
    };
    let lines = [
        ("node-id", state.node.to_string()),
        ("boot", state.process.boot.0.to_string()),
        ("group", encode_text(state.group.as_deref())),
        ("promised", format!("{} {promised}", state.vote.promised.epoch)),
        ("accepted", state.vote.accepted.to_string()),
        ("floor", floor),
        ("role", role),
        ("had-replicas", if state.service == Service::Replicas { "yes" } else { "no" }.into()),
        ("lineage", state.log.lineage.to_string()),
        ("end", state.log.end.to_string()),
        ("sentinels", encode_list(state.contacts.peers.sentinels(), encode_sentinel)),
        ("replicas", encode_list(state.contacts.peers.replicas(), encode_address)),
        ("own-address", state.contacts.peers.own_address().map_or("-".into(), encode_address)),
        ("majority", if state.vote.majority { "yes" } else { "no" }.into()),
        (
            "snapshots",
            state
                .files
                .snapshots
                .checksums()
                .map_or("?".into(), |sums| encode_list(sums, |s| format!("{s:016x}"))),
        ),
    ];
    for (name, value) in lines {
        // Writing into a string cannot fail.
        let _ = writeln!(text, "{name} {value}");
    }
    // Versions that do not know these lines ignore them.
    if state.files.closed {
        text.push_str("closed yes\n");
    }
    if state.vote.lease > 0 {
        let _ = writeln!(text, "lease {}", state.vote.lease);
    }
    if let Some(LogEnd { epoch, pos }) = state.files.synced {
        let _ = writeln!(text, "synced {epoch} {pos}");
    }
    if !state.contacts.roster.0.is_empty() {
        let _ = writeln!(text, "roster {}", state.contacts.roster);
    }
    if let Some(created) = state.process.created {
        let _ = writeln!(text, "created {}", created.time);
        if let Some(inode) = created.inode {
            let _ = writeln!(text, "inode {inode}");
        }
    }
    if let Some(secret) = state.process.secret {
        let _ = writeln!(text, "secret {secret}");
    }
    match state.restore.last {
        Some(Restoration::Requested(source)) => {
            text.push_str("restore requested\n");
            let _ = match source {
                Some(RestoreSource::Snapshot(sum)) => writeln!(text, "restore-snapshot {}", sum.unwrap_or(0)),
                Some(RestoreSource::Log(size)) => writeln!(text, "restore-log {size}"),
                None => Ok(()),
            };
        }
        Some(Restoration::Offered(id)) => text.push_str(&format!("restore {id}\nrestore-offered {id}\n")),
        Some(Restoration::Began(id)) => text.push_str(&format!("restore {id}\n")),
        None => {}
    }
    for port in &state.process.ports {
        let _ = writeln!(text, "port {port}");
    }
    if let Some(Setup(setup)) = state.process.setup {
        let _ = writeln!(text, "setup {setup}");
    }
    if state.process.declaration == Declaration::Used {
        text.push_str("declaration used\n");
    }
    if let Some(end) = state.files.file_end {
        let _ = writeln!(text, "flushed-end {end}");
    }
    match state.log.unlogged {
        Some(UnloggedChanges::Present) => text.push_str("unlogged yes\n"),
        Some(UnloggedChanges::Until(end)) => {
            text.push_str(&format!("unlogged-until {} {}\n", end.epoch, end.pos))
        }
        None => {}
    }
    if let Some(primary) = state.contacts.followed {
        let _ = writeln!(text, "followed {primary}");
    }
    if state.log.standing.is_blank() {
        text.push_str("outsider yes\n");
    }
    if let Some((id, end)) = state.files.resync {
        text.push_str(&format!("resync {id} {end}\n"));
    }
    if let Some(members) = &state.restore.former_members {
        let _ = writeln!(text, "former-members {members}");
    }
    if state.log.standing.is_behind() {
        text.push_str("outdated yes\n");
    }
    if let Some(identity) = state.log.identity {
        let _ = writeln!(text, "identity {identity}");
    }
    if let Some(commit_point) = state.log.commit_point {
        let _ = writeln!(text, "mark {commit_point}");
    }
    for replica in state.contacts.peers.departed() {
        let _ = writeln!(text, "departed {}", encode_address(replica));
    }
    for Partner { id, address } in state.contacts.partners.all() {
        let _ = writeln!(text, "partner {id} {}", encode_address(address));
    }
    if let Some(StandbyRecord { nodes, is_promoted }) = &state.contacts.standby {
        let name = if *is_promoted { "promoted-standby" } else { "standby" };
        let _ = writeln!(text, "{name} {}", encode_list(nodes, encode_address));
    }
    let _ = match &state.contacts.removals {
        RemovalRecord::None => Ok(()),
        RemovalRecord::Others(group, removals) => writeln!(text, "removals {group} {removals}"),
        RemovalRecord::Own => writeln!(text, "removed yes"),
    };
    for (name, GroupSetting { serial, value, overrides }) in &state.settings {
        let (word, overrides) = match overrides {
            Overridden::Line(line) => ("change", line),
            Overridden::Value(value) => ("setting", value),
        };
        let (value, overrides) = (encode_text(Some(value)), encode_text(overrides.as_deref()));
        let _ = writeln!(text, "{word} {} {serial} {value} {overrides}", escape(name));
    }
    let crc = crc(text.as_bytes());
    let _ = writeln!(text, "checksum {crc}");
    text.into_bytes()
}

/// Decodes a state file.
///
/// # Errors
/// If the file is not valid and complete.
pub fn decode_state(bytes: &[u8]) -> Result<PersistentState, StateFileError> {
    if !bytes.starts_with(b"tanist-state ") {
        return Err(if b"tanist-state ".starts_with(bytes) {
            StateFileError::Incomplete
        } else {
            StateFileError::NotAStateFile
        });
    }
    let text = std::str::from_utf8(bytes).map_err(|_| StateFileError::Checksum { stored: "?".into() })?;
    let (head, _) = text.split_once('\n').ok_or(StateFileError::Incomplete)?;
    if head != HEADER && head != HEADER_V1 {
        return Err(StateFileError::Version(head.trim_start_matches("tanist-state ").to_owned()));
    }
    let (body, stored) = text
        .strip_suffix('\n')
        .and_then(|t| t.rsplit_once("\nchecksum "))
        .ok_or(StateFileError::Incomplete)?;
    if crc(&bytes[..=body.len()]) != stored {
        return Err(StateFileError::Checksum { stored: stored.to_owned() });
    }
    let mut lines = body.lines().skip(1);
    let mut next = |name: &'static str| {
        let value = lines.next().and_then(|l| l.strip_prefix(name)?.strip_prefix(' '));
        value.map(|v| (name, v)).ok_or(StateFileError::Field(name))
    };
    let node = parse(next("node-id")?)?;
    let boot = BootCount(parse(next("boot")?)?);
    let group = parse_with(next("group")?, parse_text)?;
    let vote = VoteRecord {
        promised: parse_with(next("promised")?, parse_promise)?,
        accepted: Epoch(parse(next("accepted")?)?),
        floor: parse_with(next("floor")?, parse_floor)?,
        ..VoteRecord::default()
    };
    let role = parse_with(next("role")?, parse_role)?;
    let service =
        if parse_with(next("had-replicas")?, parse_yes_no)? { Service::Replicas } else { Service::Clients };
    let mut durable = PersistentState {
        group,
        role,
        service,
        vote,
        ..PersistentState::new(node, parse(next("lineage")?)?)
    };
    durable.process.boot = boot;
    durable.log.end = LogPos(parse(next("end")?)?);
    if head == HEADER_V1 {
        return Ok(durable);
    }
    durable.contacts.peers = Peers::new(
        parse_with(next("sentinels")?, |v| parse_list(v, parse_sentinel))?,
        parse_with(next("replicas")?, |v| parse_list(v, parse_address))?,
        parse_with(next("own-address")?, |v| if v == "-" { Some(None) } else { parse_address(v).map(Some) })?,
    );
    durable.vote.majority = parse_with(next("majority")?, parse_yes_no)?;
    let snapshots = parse_with(next("snapshots")?, |v| match v {
        "?" => Some(None),
        _ => parse_list(v, |sum| u64::from_str_radix(sum, 16).ok()).map(Some),
    })?;
    durable.files.snapshots = OwnSnapshots::new(snapshots);
    for line in lines {
        match line.split_once(' ') {
            Some(("closed", value)) => durable.files.closed = value == "yes",
            Some(("lease", value)) => durable.vote.lease = parse(("lease", value))?,
            Some(("synced", value)) => {
                durable.files.synced = Some(parse_with(("synced", value), parse_log_end)?)
            }
            Some(("roster", value)) => {
                durable.contacts.roster = parse_with(("roster", value), Roster::parse)?
            }
            Some(("created", value)) => {
                durable.process.created =
                    Some(crate::Creation { time: parse(("created", value))?, inode: None })
            }
            Some(("inode", value)) => {
                if let Some(created) = &mut durable.process.created {
                    created.inode = Some(parse(("inode", value))?);
                }
            }
            Some(("secret", value)) => durable.process.secret = Some(parse(("secret", value))?),
            Some(("restore", "requested")) => durable.restore.last = Some(Restoration::Requested(None)),
            Some(("restore-snapshot", sum)) => {
                let sum = Some(parse(("restore-snapshot", sum))?).filter(|sum| *sum != 0);
                durable.restore.last = Some(Restoration::Requested(Some(RestoreSource::Snapshot(sum))));
            }
            Some(("restore-log", size)) => {
                let source = RestoreSource::Log(parse(("restore-log", size))?);
                durable.restore.last = Some(Restoration::Requested(Some(source)));
            }
            Some(("unlogged", "yes")) => durable.log.unlogged = Some(UnloggedChanges::Present),
            Some(("unlogged-until", value)) => {
                let end = parse_with(("unlogged-until", value), parse_log_end)?;
                durable.log.unlogged = Some(UnloggedChanges::Until(end));
            }
            Some(("followed", id)) => durable.contacts.followed = Some(parse(("followed", id))?),
            Some(("outsider", "yes")) => durable.log.standing = durable.log.standing.and(Standing::Blank),
            Some(("resync", value)) => {
                durable.files.resync = Some(parse_with(("resync", value), parse_position)?)
            }
            Some(("former-members", value)) => {
                durable.restore.former_members =
                    Some(parse_with(("former-members", value), |text| text.parse().ok())?)
            }
            Some(("outdated", "yes")) => durable.log.standing = durable.log.standing.and(Standing::Behind),
            Some(("departed", value)) => {
                _ = durable
                    .contacts
                    .peers
                    .set_departed(&parse_with(("departed", value), parse_address)?, true)
            }
            Some(("partner", value)) => {
                durable.contacts.partners.push(parse_with(("partner", value), parse_partner)?)
            }
            Some(("port", port)) => durable.process.ports.push(parse(("port", port))?),
            Some(("setup", value)) => durable.process.setup = Some(Setup(parse(("setup", value))?)),
            Some(("declaration", "used")) => durable.process.declaration = Declaration::Used,
            Some(("restore", id)) => durable.restore.last = Some(Restoration::Began(parse(("restore", id))?)),
            Some(("restore-offered", value)) => {
                durable.restore.last = Some(Restoration::Offered(parse(("restore-offered", value))?))
            }
            Some(("identity", value)) => {
                durable.log.identity = Some(parse_with(("identity", value), Identity::parse)?)
            }
            Some(("mark", value)) => {
                durable.log.commit_point = Some(parse_with(("mark", value), CommitPoint::parse)?)
            }
            Some((name @ ("standby" | "promoted-standby"), value)) => {
                let nodes = parse_with(("standby", value), |list| parse_list(list, parse_address))?;
                durable.contacts.standby = Some(StandbyRecord { nodes, is_promoted: name != "standby" });
            }
            Some(("removals", value)) => {
                let (group, list) = value.split_once(' ').ok_or(StateFileError::Field("removals"))?;
                durable.contacts.removals =
                    RemovalRecord::Others(parse(("removals", group))?, Removals::parse(list));
            }
            Some((word @ ("change" | "setting"), value)) => {
                let kind = if word == "change" { Overridden::Line } else { Overridden::Value };
                durable.settings.extend([parse_with(("setting", value), |line| parse_setting(line, kind))?])
            }
            Some(("removed", "yes")) => durable.contacts.removals = RemovalRecord::Own,
            Some(("flushed-end", value)) => {
                durable.files.file_end = Some(LogPos(parse(("flushed-end", value))?))
            }
            _ => {}
        }
    }
    Ok(durable)
}

/// Encodes the items, separated by spaces; `-` if there are none.
fn encode_list<T>(items: &[T], word: impl Fn(&T) -> String) -> String {
    if items.is_empty() { "-".into() } else { items.iter().map(word).collect::<Vec<_>>().join(" ") }
}

fn parse_list<T>(value: &str, read: impl Fn(&str) -> Option<T>) -> Option<Vec<T>> {
    if value == "-" { Some(Vec::new()) } else { value.split(' ').map(read).collect() }
}

/// Encodes `host,port`. An escaped host contains no comma.
pub(crate) fn encode_address(address: &Address) -> String {
    format!("{},{}", escape(&address.host), address.port)
}

pub(crate) fn parse_address(word: &str) -> Option<Address> {
    let (host, port) = word.split_once(',')?;
    Some(Address { host: unescape(host)?, port: port.parse().ok()? })
}

fn parse_partner(value: &str) -> Option<Partner> {
    let (id, address) = value.split_once(' ')?;
    Some(Partner { id: id.parse().ok()?, address: parse_address(address)? })
}

/// Encodes `id,group,host,port`.
fn encode_sentinel(sentinel: &KnownSentinel) -> String {
    format!("{},{},{}", sentinel.id, escape(&sentinel.group), encode_address(&sentinel.address))
}

fn parse_sentinel(word: &str) -> Option<KnownSentinel> {
    let mut fields = word.splitn(3, ',');
    let (id, group) = (fields.next()?.parse().ok()?, unescape(fields.next()?)?);
    Some(KnownSentinel { id, group, address: parse_address(fields.next()?)? })
}

fn crc(bytes: &[u8]) -> String {
    format!("{:016x}", checksum(CrcAlgorithm::Crc64Redis, bytes))
}

fn parse<T: FromStr>((name, value): (&'static str, &str)) -> Result<T, StateFileError> {
    value.parse().map_err(|_| StateFileError::Field(name))
}

fn parse_with<T>(
    (name, value): (&'static str, &str),
    read: impl Fn(&str) -> Option<T>,
) -> Result<T, StateFileError> {
    read(value).ok_or(StateFileError::Field(name))
}

/// Encodes a text that may be empty or missing as one word.
fn encode_text(text: Option<&str>) -> String {
    text.map_or("-".into(), |text| format!("={}", escape(text)))
}

fn parse_setting(line: &str, kind: fn(Option<String>) -> Overridden) -> Option<(String, GroupSetting)> {
    let mut words = line.split(' ');
    let (name, serial) = (unescape(words.next()?)?, words.next()?.parse().ok()?);
    let (value, overrides) = (parse_text(words.next()?)??, parse_text(words.next()?)?);
    Some((name, GroupSetting { serial, value, overrides: kind(overrides) }))
}

fn parse_text(value: &str) -> Option<Option<String>> {
    match value {
        "-" => Some(None),
        _ => Some(Some(unescape(value.strip_prefix('=')?)?)),
    }
}

fn parse_promise(value: &str) -> Option<Promise> {
    let (epoch, leader) = value.split_once(' ')?;
    let leader = if leader == "-" { None } else { Some(leader.parse().ok()?) };
    Some(Promise { epoch: Epoch(epoch.parse().ok()?), leader })
}

fn parse_floor(value: &str) -> Option<Option<AckFloor>> {
    if value == "-" { Some(None) } else { Some(Some(AckFloor(parse_log_end(value)?))) }
}

fn parse_position(value: &str) -> Option<(tanist_types::ReplId, LogPos)> {
    let (id, pos) = value.split_once(' ')?;
    Some((id.parse().ok()?, LogPos(pos.parse().ok()?)))
}

fn parse_log_end(value: &str) -> Option<LogEnd> {
    let (epoch, pos) = value.split_once(' ')?;
    Some(LogEnd { epoch: Epoch(epoch.parse().ok()?), pos: LogPos(pos.parse().ok()?) })
}

fn parse_role(value: &str) -> Option<DurableRole> {
    let words: Vec<&str> = value.split(' ').collect();
    match words.as_slice() {
        ["primary"] => Some(DurableRole::Primary),
        ["idle"] => Some(DurableRole::Idle),
        ["replica", host, port] => {
            Some(DurableRole::Replica(Address { host: unescape(host)?, port: port.parse().ok()? }))
        }
        _ => None,
    }
}

fn parse_yes_no(value: &str) -> Option<bool> {
    match value {
        "yes" => Some(true),
        "no" => Some(false),
        _ => None,
    }
}

/// Percent-encodes text, so that it has only printable ASCII and no space, comma or `%`.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for b in text.bytes() {
        if b.is_ascii_graphic() && !matches!(b, b'%' | b',') {
            out.push(char::from(b));
        } else {
            let _ = write!(out, "%{b:02x}");
        }
    }
    out
}

fn unescape(word: &str) -> Option<String> {
    let mut parts = word.split('%');
    let mut out = parts.next()?.as_bytes().to_vec();
    for part in parts {
        out.push(u8::from_str_radix(part.get(..2)?, 16).ok()?);
        out.extend_from_slice(part.get(2..)?.as_bytes());
    }
    String::from_utf8(out).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use tanist_types::{ReplId, Rng, RunId};

    fn full() -> PersistentState {
        let mut rng = Rng::from_seed(5);
        let mut durable = PersistentState::fresh(&mut rng);
        durable.process.boot = BootCount(7);
        durable.group = Some("my group\n%-ö".into());
        durable.vote.promised = Promise { epoch: Epoch(9), leader: Some(RunId::random(&mut rng)) };
        durable.vote.accepted = Epoch(8);
        durable.vote.floor = Some(AckFloor::after(Epoch(8)));
        durable.role = DurableRole::Replica(Address { host: "a b%\r\n::1".into(), port: 6379 });
        durable.service = Service::Replicas;
        durable.log.lineage.start_segment(ReplId::random(&mut rng), Epoch(8), LogPos(500));
        durable.log.end = LogPos(u64::MAX);
        let address = |host: &str| Address { host: host.into(), port: 26379 };
        let sentinel = |group: &str, host| KnownSentinel {
            id: RunId::random(&mut Rng::from_seed(6)),
            address: address(host),
            group: group.into(),
        };
        durable.contacts.peers = Peers::new(
            vec![sentinel("my group, the first", "::1"), sentinel("", "10.0.0.1")],
            vec![address("a,b"), address("-")],
            Some(address("10.0.0.2")),
        );
        durable.files.snapshots = OwnSnapshots::new(Some(vec![0, u64::MAX]));
        let removals = Removals::parse("1/excluded/1/address=::1:6379");
        durable.contacts.removals =
            RemovalRecord::Others(tanist_types::GroupId::from_bytes([1; 20]), removals);
        durable.process.secret = Some(u128::MAX);
        durable.vote.majority = true;
        durable.log.standing = Standing::Damaged;
        let identity = Identity::new(tanist_types::GroupId::random(&mut rng), tanist_protocol::Seal::Sealed);
        durable.log.identity = Some(identity);
        durable.log.commit_point = Some(CommitPoint {
            generation: identity.generation,
            history: ReplId::random(&mut rng),
            pos: LogPos(7),
        });
        durable.files.resync = Some((durable.log.lineage.current().id, LogPos(7)));
        let member = crate::Member { id: durable.node, address: Some(address("h")) };
        durable.restore.former_members = Some(crate::Members::founded_by(member, None, crate::Sizing::Fixed));
        durable.contacts.peers.set_departed(&address("a,b"), true);
        durable.contacts.followed = Some(tanist_types::NodeId::random(&mut rng));
        for (id, host) in [(1, "a, b"), (2, "::1")] {
            let id = tanist_types::NodeId::from_bytes([id; 20]);
            durable.contacts.partners.push(Partner { id, address: address(host) });
        }
        durable.files.closed = true;
        durable.vote.lease = 900;
        durable.files.synced = Some(LogEnd { epoch: Epoch(8), pos: LogPos(600) });
        durable.contacts.roster = crate::roster::tests::random(&mut rng);
        durable.process.created = Some(crate::Creation { time: 1 << 70, inode: Some(12) });
        durable.restore.last = Some(Restoration::Began(ReplId::random(&mut rng)));
        durable.files.file_end = Some(LogPos(600));
        durable.process.ports = vec![6380, 6379];
        for (name, value, overrides) in [("a", "", Some("x y")), ("b", "-", None), ("c", "1", Some(""))] {
            let setting = GroupSetting {
                serial: 7,
                value: value.into(),
                overrides: Overridden::Line(overrides.map(Into::into)),
            };
            durable.settings.insert(name.into(), setting);
        }
        durable.process.declaration = Declaration::Used;
        durable.process.setup = Some(Setup(u64::MAX));
        durable.log.unlogged = durable.files.synced.map(UnloggedChanges::Until);
        durable
    }

    #[test]
    fn state_round_trips() {
        let fresh = PersistentState::fresh(&mut Rng::from_seed(1));
        let mut odd = PersistentState { group: Some("-".into()), role: DurableRole::Idle, ..fresh.clone() };
        odd.restore.last = Some(Restoration::Requested(Some(RestoreSource::Snapshot(Some(u64::MAX)))));
        odd.files.snapshots = OwnSnapshots::new(Some(Vec::new()));
        for durable in [full(), fresh, odd] {
            assert_eq!(decode_state(&encode_state(&durable)), Ok(durable));
        }
    }

    #[test]
    fn truncated_file_is_refused() {
        let bytes = encode_state(&full());
        for end in 0..bytes.len() {
            let error = decode_state(&bytes[..end]).unwrap_err();
            assert!(
                matches!(error, StateFileError::Incomplete | StateFileError::Checksum { .. }),
                "{end}: {error}"
            );
        }
    }

    #[test]
    fn changed_byte_is_detected() {
        let bytes = encode_state(&full());
        for i in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[i] ^= 1;
            assert!(decode_state(&bad).is_err(), "{i}");
        }
    }

    #[test]
    fn unknown_formats_and_versions_are_refused() {
        assert_eq!(decode_state(b"port 6379\n"), Err(StateFileError::NotAStateFile));
        assert_eq!(decode_state(b"tanist-state 3\n..."), Err(StateFileError::Version("3".into())));
        assert_eq!(decode_state(b""), Err(StateFileError::Incomplete));
    }

    #[test]
    fn invalid_value_is_refused_despite_valid_checksum() {
        let text = String::from_utf8(encode_state(&full())).unwrap();
        for (from, to, field) in [
            ("boot 7", "boot seven", "boot"),
            ("role replica ", "role replicant ", "role"),
            ("had-replicas yes", "had-replicas maybe", "had-replicas"),
            ("accepted 8", "accepted -8", "accepted"),
        ] {
            let body = text.replace(from, to);
            let body = &body[..body.find("checksum").unwrap()];
            let bad = format!("{body}checksum {}\n", crc(body.as_bytes()));
            assert_eq!(decode_state(bad.as_bytes()), Err(StateFileError::Field(field)));
        }
    }

    #[test]
    fn version_1_is_read_without_peers() {
        let stored = full();
        let text = String::from_utf8(encode_state(&stored)).unwrap().replace(HEADER, HEADER_V1);
        let body = &text[..text.find("sentinels").unwrap()];
        let old = format!("{body}checksum {}\n", crc(body.as_bytes()));
        let mut expected = PersistentState::new(stored.node, stored.log.lineage);
        (expected.group, expected.role, expected.service) = (stored.group, stored.role, stored.service);
        expected.process.boot = stored.process.boot;
        expected.vote = VoteRecord { majority: false, lease: 0, ..stored.vote };
        expected.log.end = stored.log.end;
        assert_eq!(decode_state(old.as_bytes()), Ok(expected));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_refused(bytes in prop::collection::vec(any::<u8>(), 0..200), head in any::<bool>()) {
            let bytes = if head { [&b"tanist-state 2\n"[..], &bytes].concat() } else { bytes };
            prop_assert!(decode_state(&bytes).is_err());
        }
    }
}
