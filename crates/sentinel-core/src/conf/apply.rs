//! Converts the lines of the file to settings and state. Settings that concern all groups come first, then
//! the groups, then their settings: the order of the lines does not matter.

use super::file::{EXCLUSIONS, File, IDENTITY, KNOWN_LOG, Line, REMOVAL_KEYS, REMOVALS, WITNESS, canonical};
use super::{BadConfig, GroupSettings, Loaded, LoadedGroup, server_directives, users};
use crate::links::Addr;
use crate::timing::Timing;
use std::time::Duration;
use tanist_config::LoadError;
use tanist_protocol::{Identity, PickPolicy, WitnessRecord};
use tanist_types::{ConfigEpoch, Epoch};

/// Applies the whole file.
pub(crate) fn load(file: &File) -> Result<Loaded, BadConfig> {
    let mut loaded = Loaded::default();
    let mut server = server_directives::server();
    for line in file.lines() {
        if line.sentinel_statement().is_some()
            || line.words.is_empty()
            || line.words[0].eq_ignore_ascii_case("include")
        {
            continue;
        }
        server.apply_line(&line.statement()).map_err(|error| match error {
            LoadError::Line(error) => line.bad(error.reason),
            open @ LoadError::Open { .. } => line.bad(open.to_string()),
        })?;
        server_directives::apply_server_directives(&mut loaded.globals, &server.config);
    }
    loaded.server = server;
    users::load(&mut loaded, file)?;
    /// Applies a statement. Returns false if it belongs to another pass.
    type Pass = fn(&mut Loaded, &Line, &str, &[String]) -> Result<bool, String>;
    // A group that is both in the file and in an included one is taken from the file, because only that is
    // rewritten.
    // Each pass with whether it reads the file itself, and included files.
    let passes: [(Pass, bool, bool); 4] = [
        (global_statement, true, true),
        (monitor_statement, true, false),
        (monitor_statement, false, true),
        (group_statement, true, true),
    ];
    for (pass, main, included) in passes {
        for line in file.lines().filter(|l| if l.included { included } else { main }) {
            let Some(statement) = line.sentinel_statement() else { continue };
            let (name, args) = statement.split_first().ok_or_else(|| line.bad(UNKNOWN))?;
            pass(&mut loaded, line, &canonical(name), args).map_err(|why| line.bad(why))?;
        }
    }
    file.lines().for_each(|line| apply_note(&mut loaded, line));
    Ok(loaded)
}

/// Applies a note, unless it is invalid or its group is gone: people and other versions keep it as a comment.
fn apply_note(loaded: &mut Loaded, line: &Line) {
    let Some([name, group, values @ ..]) = line.note.as_deref() else { return };
    let Some(g) = loaded.group_indexes.get(group).map(|at| &mut loaded.groups[*at]) else { return };
    let is_own = |id: &String| loaded.globals.id.is_some_and(|own| id.parse() == Ok(own));
    match values {
        [ids] if name == KNOWN_LOG => g.history = ids.parse().unwrap_or_default(),
        [text, more @ ..] if name == IDENTITY => {
            g.identity = Identity::parse(text).filter(Identity::is_sealed);
            g.is_cache = more.first().is_some_and(|word| word == "cache");
        }
        [ids] if name == EXCLUSIONS => g.excluded = crate::removals::parse_ids(ids).unwrap_or_default(),
        [list] if name == REMOVALS => g.removals = tanist_protocol::Removals::parse(list),
        words if name == REMOVAL_KEYS => g.removal_keys = crate::removals::parse_keys(words),
        // WI4: an included file is never written, and a copied one has the record of another sentinel.
        [id, record] if name == WITNESS && is_own(id) && !line.included => {
            g.witness = WitnessRecord::parse(record)
        }
        _ => {}
    }
}

fn global_statement(loaded: &mut Loaded, _: &Line, name: &str, args: &[String]) -> Result<bool, String> {
    let g = &mut loaded.globals;
    match (name, args) {
        ("myid", [id]) => g.id = Some(id.parse().map_err(|_| "A sentinel's id has 40 hexadecimal digits.")?),
        ("current-epoch", [n]) => loaded.epoch = loaded.epoch.max(Epoch(number(n)?)),
        ("announce-ip", [ip]) => {
            if !ip.is_empty() && !is_valid_in_hello(ip) {
                return Err("announce-ip must not contain blanks or commas.".into());
            }
            g.announce_ip = (!ip.is_empty()).then(|| ip.clone());
        }
        ("announce-port", [port]) => {
            let port: u16 = port.parse().map_err(|_| "The port must be a number from 1 to 65535.")?;
            g.announce_port = (port != 0).then_some(port);
        }
        ("deny-scripts-reconfig", [word]) => {
            g.deny_scripts_reconfig = yes_or_no(word)?;
        }
        ("resolve-hostnames", [word]) => {
            g.resolve_hostnames = yes_or_no(word)?;
        }
        ("announce-hostnames", [word]) => {
            g.announce_hostnames = yes_or_no(word)?;
        }
        ("sentinel-user", [user]) => g.sentinel_user = (!user.is_empty()).then(|| user.clone()),
        ("sentinel-pass", [pass]) => g.sentinel_pass = (!pass.is_empty()).then(|| pass.clone()),
        _ => return Ok(false),
    }
    Ok(true)
}

fn monitor_statement(loaded: &mut Loaded, line: &Line, name: &str, args: &[String]) -> Result<bool, String> {
    let ("monitor", [group, host, port, quorum]) = (name, args) else { return Ok(false) };
    let quorum: u32 = quorum.parse().map_err(|_| "The quorum must be a number of at least 1.")?;
    if quorum == 0 {
        return Err("The quorum must be a number of at least 1.".into());
    }
    if let Some(known) = loaded.group_indexes.get(group).map(|at| &loaded.groups[*at]) {
        if line.included && !known.included {
            return Ok(true);
        }
        return Err("An earlier line monitors a group with this name.".into());
    }
    if !is_valid_in_hello(group) {
        return Err(
            "The name of a group must be printable ASCII without blanks and commas, and at most 255 bytes long: \
             sentinels exchange it in a comma-separated message."
                .into(),
        );
    }
    let addr = address(host, port, loaded.globals.resolve_hostnames)?;
    let new = LoadedGroup::new(group.clone(), addr, quorum, &Timing::default());
    loaded.group_indexes.insert(group.clone(), loaded.groups.len());
    loaded.groups.push(LoadedGroup { included: line.included, ..new });
    Ok(true)
}

fn group_statement(loaded: &mut Loaded, line: &Line, name: &str, args: &[String]) -> Result<bool, String> {
    // Skip what the earlier passes have applied.
    if name == "monitor" && args.len() == 4 || global_statement(&mut Loaded::default(), line, name, args)? {
        return Ok(true);
    }
    let names = loaded.globals.resolve_hostnames;
    let Some((group, args)) = args.split_first() else { return Err(UNKNOWN.into()) };
    // The quorum is part of `monitor`.
    if name == "quorum" || !MULTI_VALUE_STATEMENTS.contains(&name) && !GROUP_OPTIONS.contains(&name) {
        return Err(UNKNOWN.into());
    }
    let at = loaded.group_indexes.get(group).ok_or("No earlier line monitors a group with this name.")?;
    let g = &mut loaded.groups[*at];
    match (name, args) {
        ("config-epoch", [n]) => {
            g.config_epoch = g.config_epoch.max(ConfigEpoch(number(n)?));
            loaded.epoch = loaded.epoch.max(Epoch(g.config_epoch.0));
        }
        ("leader-epoch", [n]) => {
            g.leader_epoch = g.leader_epoch.max(Epoch(number(n)?));
            loaded.epoch = loaded.epoch.max(g.leader_epoch);
        }
        // Redis and Valkey take a backup with `redis-cli --rdb` for a replica.
        ("known-replica", [_, port]) if port == "0" => {}
        ("known-replica", [host, port]) => g.replicas.push(address(host, port, names)?),
        ("known-sentinel", [host, port, id]) => {
            let id = id.parse().map_err(|_| "A sentinel's id has 40 hexadecimal digits.")?;
            g.peers.push((id, address(host, port, names)?));
        }
        // The oldest format has no id: the sentinel is added by its next hello.
        ("known-sentinel", [_, _]) => {}
        ("rename-command", [from, to]) => {
            g.settings.renames.insert(from.to_ascii_uppercase(), to.clone());
        }
        (_, [value]) => set(&mut g.settings, name, value)?,
        _ => return Err(UNKNOWN.into()),
    }
    Ok(true)
}

const UNKNOWN: &str = "Unknown sentinel directive or wrong number of arguments.";

/// Statements about one group that have more than one value.
const MULTI_VALUE_STATEMENTS: &[&str] =
    &["config-epoch", "leader-epoch", "known-replica", "known-sentinel", "rename-command"];

/// Settings of a group with a single value.
pub(crate) const GROUP_OPTIONS: &[&str] = &[
    "quorum",
    "down-after-milliseconds",
    "failover-timeout",
    "parallel-syncs",
    "master-reboot-down-after-period",
    "notification-script",
    "client-reconfig-script",
    "auth-pass",
    "auth-user",
    "fast-crash-detection",
    "pick-policy",
    "stale-view-timeout",
    "silent-after-milliseconds",
];

/// Sets a setting of a group with a single value; also for `SENTINEL SET`.
pub(crate) fn set(s: &mut GroupSettings, name: &str, value: &str) -> Result<(), String> {
    let time = |zero_ok: bool| {
        let n = number(value).ok().filter(|n| (*n > 0 || zero_ok) && *n <= i64::MAX as u64);
        let why = if zero_ok {
            "The time must be 0 or more milliseconds."
        } else {
            "The time must be at least 1 millisecond."
        };
        n.map(Duration::from_millis).ok_or_else(|| why.to_owned())
    };
    let optional = || (!value.is_empty()).then(|| value.to_owned());
    match name {
        "quorum" => {
            s.quorum =
                number(value).ok().and_then(|n| u32::try_from(n).ok()).filter(|n| *n > 0).ok_or(UNKNOWN)?;
        }
        "down-after-milliseconds" => (s.down_after, s.has_chosen_timeout) = (time(false)?, true),
        "silent-after-milliseconds" => s.chosen_silence = Some(time(true)?),
        "failover-timeout" => s.failover_timeout = time(false)?,
        "parallel-syncs" => {
            s.parallel_syncs = number(value).ok().and_then(|n| u32::try_from(n).ok()).ok_or(UNKNOWN)?;
        }
        "master-reboot-down-after-period" => s.reboot_down_after = time(true)?,
        "notification-script" => s.notification_script = optional(),
        "client-reconfig-script" => s.reconfig_script = optional(),
        "auth-pass" => s.auth_pass = optional(),
        "auth-user" => s.auth_user = optional(),
        "fast-crash-detection" => s.fast_crash = yes_or_no(value)?,
        "pick-policy" => {
            s.pick = PickPolicy::parse(value).ok_or("Please specify best-effort or majority.")?;
        }
        "stale-view-timeout" => s.stale_view = time(true)?,
        _ => return Err(UNKNOWN.into()),
    }
    Ok(())
}

/// Returns whether the text can be a field of a hello, which is separated by commas, and of `INFO`.
pub(crate) fn is_valid_in_hello(text: &str) -> bool {
    (1..=tanist_protocol::MAX_GROUP_NAME).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_graphic() && b != b',')
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| "The value must be a number.".to_owned())
}

/// Parses the value of a switch.
pub(crate) fn yes_or_no(word: &str) -> Result<bool, String> {
    match word.to_ascii_lowercase().as_str() {
        "yes" => Ok(true),
        "no" => Ok(false),
        _ => Err("The value must be yes or no.".to_owned()),
    }
}

fn address(host: &str, port: &str, names: bool) -> Result<Addr, String> {
    let port =
        port.parse::<u16>().ok().filter(|p| *p != 0).ok_or("The port must be a number from 1 to 65535.")?;
    let addr = Addr::new(host, port);
    if addr.is_name() && !names {
        return Err("A host name needs 'sentinel resolve-hostnames yes'.".into());
    }
    Ok(addr)
}
