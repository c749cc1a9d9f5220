//! The options of `REPLCONF`, in which a replica describes itself: their encoding and their parser.

use crate::observer::Observer;
use crate::primary_link::Handshake;
use crate::reads::ReadNumber;
use crate::tail::Tail;
use crate::wire::Ack;
use std::time::Duration;
use tanist_protocol::Candidacy;
use tanist_protocol::CommitPoint;
use tanist_protocol::Identity;
use tanist_protocol::Removals;
use tanist_rdb::Codec;
use tanist_recovery::copy::Preconditions;
use tanist_resp::Args;
use tanist_types::{BootCount, Epoch, LogPos, NodeId, RunId};

/// The parts of a snapshot that a replica requested (`REPLCONF rdb-filter-only`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SnapshotFilter {
    /// Everything.
    #[default]
    All,
    /// Function libraries only.
    Functions,
    /// An empty snapshot.
    Nothing,
}

/// What the data has that the common versions of the snapshot format lack.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SnapshotNeeds {
    /// Hash fields that expire.
    pub expiring_fields: bool,
    /// Streams with idempotent producers or released entries.
    pub stream_extras: bool,
    /// The format of the replicas whose version is unknown, if the operator has stated it.
    pub of_redis: Option<Dialect>,
}

/// The branch of the snapshot format that a replica gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dialect {
    /// The versions before Redis and Valkey have diverged.
    Common,
    /// That of Valkey 9, with expiring fields.
    Valkey,
    /// That of Redis 8.0, with expiring fields.
    EarlyRedis,
    /// That of Redis 8.6, which adds the producers of streams.
    RedisWithoutReleases,
    /// The oldest one of Redis that has expiring fields and all of each stream.
    Redis,
    /// That of Redis 8.8, whatever the data needs, because it encodes some lengths in listpacks differently.
    LatestRedis,
}

/// Identity of a Tanist replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TanistId {
    /// Its group, if it belongs to one.
    pub group: Option<String>,
    /// The node.
    pub node: NodeId,
    /// Its current run.
    pub run: RunId,
    /// Number of its starts.
    pub boot: BootCount,
}

/// Properties and capabilities of a replica.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReplicaInfo {
    /// The port on which it accepts clients.
    pub port: Option<u16>,
    /// The announced address; by default that of the connection.
    pub ip: Option<String>,
    /// Accepts a snapshot with an end mark instead of a length.
    pub eof: bool,
    /// Accepts a new replication id in `+CONTINUE`.
    pub psync2: bool,
    /// It is a Tanist node.
    pub tanist: bool,
    /// Its settings and plans as a member of quorum commit.
    pub candidacy: Option<Candidacy>,
    /// The number that the process of a backup has chosen.
    pub observer_name: Option<u32>,
    /// It is a Tanist node with `replica-priority 0`.
    pub has_priority_zero: bool,
    /// It is Redis 8 or later.
    pub reads_redis_8: bool,
    /// The strongest compression that it accepts, which includes the weaker ones.
    pub compression: Option<Codec>,
    /// Its version as major, minor, patch.
    pub version: Option<[u32; 3]>,
    /// The version with which a replica of Redis has replied when it was asked.
    pub redis_version: Option<[u32; 3]>,
    /// It needs only a snapshot, no log.
    pub rdb_only: bool,
    /// The requested parts of the snapshot.
    pub filter: SnapshotFilter,
    /// It is the former primary of this node and copies back what it lost in a restart.
    pub restores: bool,
    /// Its kind, if it only observes the group.
    pub observer: Option<Observer>,
    /// Its identity, if it is a Tanist node.
    pub id: Option<TanistId>,
    /// Its promised and accepted epochs.
    pub epochs: Option<(Epoch, Epoch)>,
    /// What it requires of the log.
    pub preconditions: Preconditions,
    /// The removals of its group.
    pub removals: Removals,
    /// Whether it can take a difference.
    pub tail: Tail,
}

/// Result of a `REPLCONF` command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Replconf {
    /// Options were stored: reply OK.
    Stored,
    /// An acknowledgement: no reply.
    Ack(Ack),
    /// The primary requests an acknowledgement: no reply, but acknowledge at once.
    GetAck,
    /// The replica is running, but too busy to acknowledge: no reply.
    Busy,
    /// The candidacy of the replica was stored: no reply.
    Candidacy,
    /// The replica has found a key expired, or the fields of it that follow in the arguments: no reply.
    Expired {
        /// The database of the key.
        db: u16,
        /// The index of the key in the arguments.
        key: usize,
    },
    /// The arguments from `first_key` on are keys that the replica has changed after `fork`: reply OK.
    Tail {
        /// The position up to which the logs are equal.
        fork: LogPos,
        /// An index into the arguments.
        first_key: usize,
    },
}

/// The command is invalid; the text is the error reply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BadReplconf(pub String);

/// Returns the `REPLCONF` commands of a handshake. Options are sent separately, because other servers reject ours.
pub(crate) fn replconf_commands(h: &Handshake) -> Vec<Vec<String>> {
    macro_rules! replconf {
        ($($word:expr),*) => { vec!["REPLCONF".to_owned(), $($word.to_string()),*] };
    }
    let group_of: Vec<String> = h.preconditions.group_of.iter().map(NodeId::to_string).collect();
    let mut capabilities = replconf![];
    // A primary of 0.3.0 needs the last two.
    for name in ["eof", "psync2", "tanist", "witnesses", "rdb14"]
        .into_iter()
        .chain(h.offers_tail().then_some("difference"))
        .chain(h.has_priority_zero.then_some("priority-zero"))
        .chain(Codec::ALL.into_iter().filter(|codec| Some(*codec) <= h.compression).map(Codec::name))
    {
        capabilities.extend(["capa".to_owned(), name.to_owned()]);
    }
    let commands = [
        h.observer.map(|kind| replconf![Observer::OPTION, kind.word()]),
        Some(replconf!["listening-port", h.port]),
        h.announce_ip.as_ref().map(|ip| replconf!["ip-address", ip]),
        Some(capabilities),
        Some(replconf!["version", h.version]),
        Some(replconf!["tanist-id", h.group.as_deref().unwrap_or("-"), h.node, h.run, h.boot.0]),
        Some(replconf!["tanist-pos", h.epochs.0, h.epochs.1]),
        (!group_of.is_empty()).then(|| replconf!["tanist-group-of", group_of.join("+")]),
        h.preconditions.kept_epoch.map(|epoch| replconf!["tanist-keeps", epoch]),
        h.preconditions.identity.map(|identity| replconf!["tanist-identity", identity]),
        h.preconditions.commit_point.map(|commit_point| replconf!["tanist-mark", commit_point]),
        h.preconditions.is_of_standby.then(|| replconf!["tanist-standby-terms", 1]),
        h.preconditions.is_unwatched.then(|| replconf!["tanist-unwatched", 1]),
        (!h.removals.is_empty()).then(|| replconf!["tanist-removals", h.removals]),
        h.restore.then(|| replconf!["tanist-restore", 1]),
    ];
    commands.into_iter().flatten().collect()
}

impl ReplicaInfo {
    /// Handles one `REPLCONF` command (`args[0]` is its name). If any option is invalid, none is stored.
    ///
    /// # Errors
    /// If an option or its value is invalid. Unknown capabilities are ignored.
    pub fn replconf(&mut self, args: Args<'_, '_>) -> Result<Replconf, BadReplconf> {
        // Acknowledgements are frequent, and need no copies.
        if let (Some(b"ACK"), Some(applied)) = (args.get(1), args.get(2)) {
            return ack(applied, args.iter().skip(3)).map(Replconf::Ack);
        }
        let args: Vec<&[u8]> = args.iter().skip(1).collect();
        let mut info = self.clone();
        let mut rest = args.as_slice();
        while let [option, value, more @ ..] = rest {
            rest = more;
            match option.to_ascii_lowercase().as_slice() {
                b"listening-port" => info.port = Some(number(value)?),
                b"ip-address" => info.ip = Some(address(value)?),
                b"capa" => info.capability(value),
                b"version" => info.version = version(value),
                b"rdb-only" => {
                    info.rdb_only = match number::<u8>(value) {
                        Ok(n @ (0 | 1)) => n == 1,
                        _ => {
                            return Err(BadReplconf(
                                "ERR value is out of range, value must between 0 and 1".into(),
                            ));
                        }
                    };
                }
                b"rdb-filter-only" => info.filter = filter(value)?,
                b"tanist-restore" => info.restores = number::<u8>(value)? == 1,
                b"tanist-observer" => info.observer = Some(Observer::parse(value).ok_or_else(syntax)?),
                b"tanist-observer-name" => info.observer_name = Some(number(value)?),
                b"tanist-standby-terms" => info.preconditions.is_of_standby = number::<u8>(value)? == 1,
                b"tanist-unwatched" => info.preconditions.is_unwatched = number::<u8>(value)? == 1,
                b"tanist-group-of" => info.preconditions.group_of = node_ids(value)?,
                b"tanist-removals" => info.removals = Removals::parse(text(value)?),
                b"tanist-keeps" => info.preconditions.kept_epoch = Some(Epoch(number(value)?)),
                b"tanist-identity" => {
                    info.preconditions.identity = Some(Identity::parse(text(value)?).ok_or_else(syntax)?)
                }
                b"tanist-mark" => {
                    info.preconditions.commit_point =
                        Some(CommitPoint::parse(text(value)?).ok_or_else(syntax)?)
                }
                b"tanist-tail" if *value == b"-" => info.tail = Tail::Unavailable,
                b"tanist-tail" => {
                    let fork = LogPos(number(value)?);
                    self.tail = Tail::Named(fork);
                    return Ok(Replconf::Tail { fork, first_key: 1 + args.len() - more.len() });
                }
                b"tanist-candidate" => {
                    self.candidacy = Some(Candidacy::parse(text(value)?).ok_or_else(syntax)?);
                    return Ok(Replconf::Candidacy);
                }
                b"tanist-busy" => return Ok(Replconf::Busy),
                b"getack" => return Ok(Replconf::GetAck),
                b"ack" => return ack(value, more.iter().copied()).map(Replconf::Ack),
                b"tanist-expired" if !more.is_empty() => {
                    return Ok(Replconf::Expired { db: number(value)?, key: 1 + args.len() - more.len() });
                }
                b"tanist-id" => {
                    let [node, run, boot, more @ ..] = more else { return Err(syntax()) };
                    rest = more;
                    info.id = Some(tanist_id(value, node, run, boot)?);
                }
                b"tanist-pos" => {
                    let [accepted, more @ ..] = more else { return Err(syntax()) };
                    rest = more;
                    info.epochs = Some((Epoch(number(value)?), Epoch(number(accepted)?)));
                }
                _ => return Err(unknown(option)),
            }
        }
        if !rest.is_empty() {
            return Err(syntax());
        }
        *self = info;
        Ok(Replconf::Stored)
    }

    fn capability(&mut self, name: &[u8]) {
        match name.to_ascii_lowercase().as_slice() {
            b"eof" => self.eof = true,
            b"psync2" => self.psync2 = true,
            b"tanist" => self.tanist = true,
            // Redis sends no version, but has had this capability since 8.0.
            b"rdb-channel-repl" => self.reads_redis_8 = true,
            b"difference" => self.tail = Tail::Offered,
            b"priority-zero" => self.has_priority_zero = true,
            b"lz4" => self.compression = self.compression.max(Some(Codec::Lz4)),
            b"zstd" => self.compression = Some(Codec::Zstd),
            _ => {}
        }
    }

    /// Returns whether it is a replica that keeps all data for the group. Backup tools, observers, clients that only read
    /// the log (`redis-cli --replica`) and a former primary that copies its data back are not.
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn keeps_data(&self) -> bool {
        !self.rdb_only && !self.restores && self.filter == SnapshotFilter::All && self.observer.is_none()
    }

    /// Returns whether it is a replica that announces no version, as all versions of Redis do.
    #[must_use]
    pub fn is_redis(&self) -> bool {
        self.keeps_data() && self.version.is_none() && !self.tanist
    }

    /// Returns whether it can read RDB version 11 (`docs/internals/decisions`).
    #[must_use]
    pub fn reads_rdb_11(&self) -> bool {
        self.tanist || self.reads_redis_8 || self.version.is_some_and(|v| v >= [7, 2, 0])
    }

    /// Returns the format in which it gets the most of this data. Only Valkey from version 8 on and Tanist send a version.
    /// Backup tools send none; they get the same encoding as snapshot files, so that their copy is complete.
    #[must_use]
    pub fn dialect(&self, needs: SnapshotNeeds) -> Dialect {
        let is_backup = self.rdb_only && self.filter == SnapshotFilter::All;
        let reads_valkey = self.tanist || is_backup || self.version.is_some_and(|v| v >= [9, 0, 0]);
        // All versions of Redis 8 send the same handshake, and delete their data before they find that they cannot load it.
        if needs.stream_extras && (self.tanist || is_backup) {
            Dialect::Redis
        } else if let Some(version) = self.redis_version {
            match version {
                _ if version >= [8, 8, 0] => Dialect::LatestRedis,
                _ if version >= [8, 6, 0] => Dialect::RedisWithoutReleases,
                _ if version >= [8, 0, 0] && needs.expiring_fields => Dialect::EarlyRedis,
                _ => Dialect::Common,
            }
        } else if let Some(stated) = needs.of_redis.filter(|_| self.is_redis()) {
            stated
        } else if needs.expiring_fields && reads_valkey {
            Dialect::Valkey
        } else if needs.expiring_fields && self.reads_redis_8 {
            Dialect::EarlyRedis
        } else {
            Dialect::Common
        }
    }
}

fn syntax() -> BadReplconf {
    BadReplconf("ERR syntax error".into())
}

fn unknown(option: &[u8]) -> BadReplconf {
    BadReplconf(format!("ERR Unrecognized REPLCONF option: {}", String::from_utf8_lossy(option)))
}

fn text(value: &[u8]) -> Result<&str, BadReplconf> {
    std::str::from_utf8(value).map_err(|_| syntax())
}

fn number<T: std::str::FromStr>(value: &[u8]) -> Result<T, BadReplconf> {
    text(value)?.parse().map_err(|_| BadReplconf("ERR value is not an integer or out of range".into()))
}

/// Parses ids that are separated by `+`: at most the members and their primary.
fn node_ids(value: &[u8]) -> Result<Vec<NodeId>, BadReplconf> {
    let ids = value.splitn(tanist_protocol::MAX_MEMBERS + 1, |byte| *byte == b'+');
    ids.map(|id| NodeId::parse(id).map_err(|_| syntax())).collect()
}

fn address(value: &[u8]) -> Result<String, BadReplconf> {
    let text = text(value)?;
    if text.len() > 255 || text.bytes().any(|b| b.is_ascii_control() || b == b' ') {
        return Err(BadReplconf(
            "ERR REPLCONF ip-address provided by replica instance is too long or malformed".into(),
        ));
    }
    Ok(text.to_owned())
}

fn version(value: &[u8]) -> Option<[u32; 3]> {
    let mut parts = text(value).ok()?.split('.').map(|p| p.parse().ok());
    Some([parts.next()??, parts.next().flatten().unwrap_or(0), parts.next().flatten().unwrap_or(0)])
}

fn filter(value: &[u8]) -> Result<SnapshotFilter, BadReplconf> {
    let mut filter = SnapshotFilter::Nothing;
    for word in text(value)?.split_ascii_whitespace() {
        if word.eq_ignore_ascii_case("functions") {
            filter = SnapshotFilter::Functions;
        } else {
            return Err(BadReplconf(format!("ERR Unsupported rdb-filter-only option: {word}")));
        }
    }
    Ok(filter)
}

fn ack<'a>(applied: &[u8], mut rest: impl Iterator<Item = &'a [u8]>) -> Result<Ack, BadReplconf> {
    let mut ack = Ack { applied: LogPos(number(applied)?), ..Ack::default() };
    while let Some(name) = rest.next() {
        let value = rest.next().ok_or_else(syntax)?;
        match |word: &str| name.eq_ignore_ascii_case(word.as_bytes()) {
            is if is("fack") => ack.fsynced = Some(LogPos(number(value)?)),
            is if is("epoch") => ack.epoch = Some(Epoch(number(value)?)),
            is if is("lease") => ack.lease = Some(number(value)?),
            is if is("counted") => ack.counted = Some(LogPos(number(value)?)),
            is if is("read") => ack.reads.get_or_insert_default().number = ReadNumber(number(value)?),
            is if is("await") => ack.reads.get_or_insert_default().awaited = LogPos(number(value)?),
            is if is("best") => {
                ack.syncs.get_or_insert_default().best = Duration::from_micros(number(value)?)
            }
            is if is("usual") => {
                ack.syncs.get_or_insert_default().usual = Duration::from_micros(number(value)?)
            }
            _ => return Err(syntax()),
        }
    }
    Ok(ack)
}

fn tanist_id(group: &[u8], node: &[u8], run: &[u8], boot: &[u8]) -> Result<TanistId, BadReplconf> {
    let group = address(group)?;
    Ok(TanistId {
        group: (group != "-").then_some(group),
        node: NodeId::parse(node).map_err(|_| syntax())?,
        run: RunId::parse(run).map_err(|_| syntax())?,
        boot: BootCount(number(boot)?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(info: &mut ReplicaInfo, words: &str) -> Result<Replconf, BadReplconf> {
        let words: Vec<&[u8]> = words.split(' ').map(str::as_bytes).collect();
        info.replconf(Args::from_slices(&words))
    }

    #[test]
    fn replconf_options_are_stored() {
        let mut info = ReplicaInfo::default();
        let id = "a".repeat(40);
        for words in [
            "REPLCONF listening-port 6380",
            "REPLCONF ip-address 10.0.0.7",
            "REPLCONF capa eof capa psync2 capa some-future-thing",
            "REPLCONF version 8.0.6",
            "REPLCONF rdb-only 1",
            "REPLCONF rdb-filter-only functions",
            &format!("REPLCONF tanist-id mygroup {id} {id} 3"),
            "REPLCONF tanist-pos 7 5",
        ] {
            assert_eq!(send(&mut info, words), Ok(Replconf::Stored), "{words}");
        }
        assert_eq!((info.port, info.ip.as_deref()), (Some(6380), Some("10.0.0.7")));
        assert!(info.eof && info.psync2 && !info.tanist && info.rdb_only && info.reads_rdb_11());
        assert_eq!(info.filter, SnapshotFilter::Functions);
        assert_eq!(info.epochs, Some((Epoch(7), Epoch(5))));
        assert_eq!(info.id.map(|id| (id.group, id.boot)), Some((Some("mygroup".into()), BootCount(3))));
    }

    #[test]
    fn options_of_a_handshake_round_trip() {
        let (node, run) = ("a".repeat(40).parse().unwrap(), "b".repeat(40).parse().unwrap());
        let id = TanistId { group: None, node, run, boot: BootCount(3) };
        let sent = Handshake {
            consistency: crate::Consistency::Exact,
            removals: Default::default(),
            observer: None,
            compression: Some(Codec::Zstd),
            has_priority_zero: true,
            user: String::new(),
            password: String::new(),
            port: 6380,
            announce_ip: Some("h".into()),
            version: "7.2.4".into(),
            group: None,
            node,
            run,
            boot: id.boot,
            epochs: (Epoch(7), Epoch(5)),
            request: crate::PsyncRequest::Full,
            restore: true,
            preconditions: Preconditions {
                group_of: vec![node; 2],
                kept_epoch: Some(Epoch(3)),
                ..Preconditions::default()
            },
        };
        let mut info = ReplicaInfo::default();
        for words in replconf_commands(&sent) {
            assert_eq!(send(&mut info, &words.join(" ")), Ok(Replconf::Stored));
        }
        assert!(info.eof && info.psync2 && info.tanist && info.restores && info.has_priority_zero);
        assert_eq!((info.port, info.ip, info.version), (Some(6380), sent.announce_ip, Some([7, 2, 4])));
        assert_eq!(info.compression, sent.compression);
        assert_eq!(info.preconditions.kept_epoch, sent.preconditions.kept_epoch);
        assert_eq!(
            (info.id, info.epochs, info.preconditions.group_of),
            (Some(id), Some(sent.epochs), sent.preconditions.group_of)
        );
    }

    #[test]
    fn replica_of_a_part_keeps_no_data() {
        for (words, keeps) in [
            ("REPLCONF capa eof", true),
            ("REPLCONF rdb-only 1", false),
            ("REPLCONF rdb-filter-only functions", false),
        ] {
            let mut info = ReplicaInfo::default();
            assert_eq!(send(&mut info, words), Ok(Replconf::Stored));
            assert_eq!(info.keeps_data(), keeps, "{words}");
        }
    }

    #[test]
    fn ack_and_getack_are_parsed() {
        let mut info = ReplicaInfo::default();
        let ack = |applied, fsynced: Option<u64>, epoch: Option<u64>| {
            Ok(Replconf::Ack(Ack {
                counted: None,
                reads: None,
                syncs: None,
                applied: LogPos(applied),
                fsynced: fsynced.map(LogPos),
                epoch: epoch.map(Epoch),
                lease: None,
            }))
        };
        assert_eq!(send(&mut info, "REPLCONF ACK 100"), ack(100, None, None));
        assert_eq!(send(&mut info, "replconf ack 100 FACK 90 EPOCH 4"), ack(100, Some(90), Some(4)));
        assert_eq!(send(&mut info, "REPLCONF GETACK *"), Ok(Replconf::GetAck));
    }

    #[test]
    fn invalid_command_changes_nothing() {
        let mut info = ReplicaInfo::default();
        for bad in [
            "REPLCONF listening-port 1 nonsense 2",
            "REPLCONF listening-port 1 ip-address",
            "REPLCONF listening-port 99999",
            "REPLCONF listening-port 1 rdb-filter-only keys",
            "REPLCONF listening-port 1 ACK -5",
            "REPLCONF listening-port 1 tanist-id g x y 1",
            "REPLCONF listening-port 1 tanist-pos 1",
        ] {
            assert!(send(&mut info, bad).is_err(), "{bad}");
            assert_eq!(info, ReplicaInfo::default(), "{bad}");
        }
    }
}
