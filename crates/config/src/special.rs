//! Directives with their own syntax: save points, addresses, buffer limits, event classes and others.

use std::net::{Ipv4Addr, Ipv6Addr};

use crate::codec::{Bool, Codec, InvalidValue, Source, single};
use crate::units::{format_memory, parse_int, parse_loose_int, parse_memory};
use tanist_text::lossless;
use tanist_text::words::quote_if_needed;

/// Save if there were at least `changes` changes within `seconds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavePoint {
    /// Period in seconds, at least 1.
    pub seconds: u64,
    /// Number of changes.
    pub changes: u64,
}

/// `save 3600 1 300 100`. An empty list disables automatic snapshots.
pub(crate) struct Save;

impl Codec for Save {
    type Value = Vec<SavePoint>;
    const MULTI: bool = true;

    fn parse(
        &self,
        args: &[&str],
        old: &Vec<SavePoint>,
        source: Source,
    ) -> Result<Vec<SavePoint>, InvalidValue> {
        let bad = || "Invalid save parameters".to_owned();
        // A quoted pair of quotes also means an empty list: `--save '""'`.
        let quoted = source != Source::Runtime && matches!(args, ["\"\""]);
        let args = if quoted || matches!(args, [""]) { &[] } else { args };
        let (pairs, []) = args.as_chunks::<2>() else { return Err(bad()) };
        let mut points = match source {
            Source::File { again: true } if !args.is_empty() => old.clone(),
            _ => Vec::new(),
        };
        for [seconds, changes] in pairs {
            let seconds = parse_loose_int(seconds).filter(|&n| n >= 1).ok_or_else(bad)?;
            let in_range = |n: &i64| (0..=i64::from(i32::MAX)).contains(n);
            let changes = parse_loose_int(changes).filter(in_range).ok_or_else(bad)?;
            points.push(SavePoint { seconds: seconds.unsigned_abs(), changes: changes.unsigned_abs() });
        }
        Ok(points)
    }

    fn text(&self, value: &Vec<SavePoint>) -> String {
        let words: Vec<String> = value.iter().map(|p| format!("{} {}", p.seconds, p.changes)).collect();
        words.join(" ")
    }

    fn lines(&self, name: &str, value: &Vec<SavePoint>) -> Vec<String> {
        if value.is_empty() {
            return vec![format!("{name} \"\"")];
        }
        value.iter().map(|p| format!("{name} {} {}", p.seconds, p.changes)).collect()
    }
}

/// Limits of a client's pending output in bytes; 0 means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BufferLimit {
    /// The client is closed as soon as its output reaches this.
    pub hard: u64,
    /// The client is closed if its output stays above this for `soft_seconds`.
    pub soft: u64,
    /// Seconds for which output above the soft limit is tolerated.
    pub soft_seconds: u64,
}

/// The output limits by client class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BufferLimits {
    /// Normal clients and `MONITOR`.
    pub normal: BufferLimit,
    /// Replicas.
    pub replica: BufferLimit,
    /// Clients with subscriptions.
    pub pubsub: BufferLimit,
}

impl Default for BufferLimits {
    fn default() -> Self {
        let limit = |hard, soft, soft_seconds| BufferLimit { hard, soft, soft_seconds };
        BufferLimits {
            normal: limit(0, 0, 0),
            replica: limit(256 << 20, 64 << 20, 60),
            pubsub: limit(32 << 20, 8 << 20, 60),
        }
    }
}

impl BufferLimits {
    fn class(&mut self, name: &str) -> Option<&mut BufferLimit> {
        match name.to_ascii_lowercase().as_str() {
            "normal" => Some(&mut self.normal),
            "replica" | "slave" => Some(&mut self.replica),
            "pubsub" => Some(&mut self.pubsub),
            _ => None,
        }
    }
}

/// `client-output-buffer-limit <class> <hard> <soft> <seconds> ...`.
pub(crate) struct OutputLimits;

impl Codec for OutputLimits {
    type Value = BufferLimits;
    const MULTI: bool = true;

    fn parse(&self, args: &[&str], old: &BufferLimits, source: Source) -> Result<BufferLimits, InvalidValue> {
        if args == [""] && matches!(source, Source::Runtime) {
            // `CONFIG SET` with an empty value changes nothing.
            return Ok(*old);
        }
        let (groups, []) = args.as_chunks::<4>() else {
            return Err("Wrong number of arguments in buffer limit configuration.".to_owned());
        };
        let mut limits = *old;
        for [class, hard, soft, seconds] in groups {
            let slot =
                limits.class(class).ok_or("Invalid client class specified in buffer limit configuration.")?;
            let bad = "Error in hard, soft or soft_seconds setting in buffer limit configuration.";
            let in_range = |n: &i64| (0..=i64::from(i32::MAX)).contains(n);
            let seconds = parse_loose_int(seconds).filter(in_range).ok_or(bad)?;
            *slot = BufferLimit {
                hard: parse_memory(hard).ok_or(bad)?,
                soft: parse_memory(soft).ok_or(bad)?,
                soft_seconds: seconds.unsigned_abs(),
            };
        }
        Ok(limits)
    }

    fn text(&self, value: &BufferLimits) -> String {
        let one = |name, l: BufferLimit| format!("{name} {} {} {}", l.hard, l.soft, l.soft_seconds);
        [one("normal", value.normal), one("slave", value.replica), one("pubsub", value.pubsub)].join(" ")
    }

    fn lines(&self, name: &str, value: &BufferLimits) -> Vec<String> {
        let classes = [("normal", value.normal), ("replica", value.replica), ("pubsub", value.pubsub)];
        let line = |(class, l): (&str, BufferLimit)| {
            let (hard, soft) = (format_memory(l.hard), format_memory(l.soft));
            format!("{name} {class} {hard} {soft} {}", l.soft_seconds)
        };
        classes.map(line).to_vec()
    }
}

/// `bind`: addresses to listen on. One with a leading `-` may be unavailable.
pub(crate) struct Bind;

/// Maximum number of addresses.
const MAX_BIND: usize = 16;

impl Codec for Bind {
    type Value = Vec<String>;
    const MULTI: bool = true;

    fn parse(&self, args: &[&str], _: &Vec<String>, _: Source) -> Result<Vec<String>, InvalidValue> {
        if args.len() > MAX_BIND {
            return Err("Too many bind addresses specified.".to_owned());
        }
        if matches!(args, [""]) {
            return Ok(Vec::new());
        }
        Ok(args.iter().map(|&a| a.to_owned()).collect())
    }

    fn text(&self, value: &Vec<String>) -> String {
        value.join(" ")
    }

    fn lines(&self, name: &str, value: &Vec<String>) -> Vec<String> {
        let addresses: Vec<String> = value.iter().map(|a| quote_if_needed(&lossless::bytes(a))).collect();
        vec![format!("{name} {}", if value.is_empty() { "\"\"".to_owned() } else { addresses.join(" ") })]
    }
}

/// Address of the primary to replicate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrimaryAddr {
    /// IP address or host name.
    pub host: String,
    /// TCP port.
    pub port: u16,
}

/// `replicaof <host> <port>` or `replicaof no one`.
pub(crate) struct ReplicaOf;

impl Codec for ReplicaOf {
    type Value = Option<PrimaryAddr>;
    const MULTI: bool = true;

    fn parse(&self, args: &[&str], _: &Self::Value, _: Source) -> Result<Self::Value, InvalidValue> {
        if args.first().is_some_and(|host| host.contains("://") || host.contains('@')) {
            return Err(
                "expected a host and a port, not a URL. The password belongs in masterauth".to_owned()
            );
        }
        let [host, port] = args else {
            return Err("wrong number of arguments".to_owned());
        };
        if host.eq_ignore_ascii_case("no") && port.eq_ignore_ascii_case("one") {
            return Ok(None);
        }
        let port = parse_int(port).and_then(|n| u16::try_from(n).ok()).ok_or("Invalid primary port")?;
        Ok(Some(PrimaryAddr { host: (*host).to_owned(), port }))
    }

    fn text(&self, value: &Self::Value) -> String {
        value.as_ref().map(|p| format!("{} {}", p.host, p.port)).unwrap_or_default()
    }

    fn lines(&self, name: &str, value: &Self::Value) -> Vec<String> {
        value
            .iter()
            .map(|p| format!("{name} {} {}", quote_if_needed(&lossless::bytes(&p.host)), p.port))
            .collect()
    }
}

/// A limit in bytes or as a percentage of `maxmemory`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PercentOrBytes {
    /// Percentage of `maxmemory`, 1 to 100.
    Percent(u8),
    /// Bytes; 0 means no limit.
    Bytes(u64),
}

/// `5%` or `100mb`.
pub(crate) struct PercentOrMemory;

impl Codec for PercentOrMemory {
    type Value = PercentOrBytes;

    fn parse(&self, args: &[&str], _: &PercentOrBytes, _: Source) -> Result<PercentOrBytes, InvalidValue> {
        let text = single(args)?;
        let bad = "argument must be a memory or percent value";
        if let Some(number) = text.strip_suffix('%') {
            let percent = parse_int(number).filter(|&n| n >= 0).ok_or(bad)?;
            let percent = u8::try_from(percent).ok().filter(|&p| p <= 100);
            return match percent.ok_or("percentage argument must be less or equal to 100")? {
                // As in Redis, 0 percent means no limit and is shown as 0 bytes.
                0 => Ok(PercentOrBytes::Bytes(0)),
                percent => Ok(PercentOrBytes::Percent(percent)),
            };
        }
        let bytes = parse_memory(text).filter(|&bytes| i64::try_from(bytes).is_ok());
        Ok(PercentOrBytes::Bytes(bytes.ok_or(bad)?))
    }

    fn text(&self, value: &PercentOrBytes) -> String {
        match value {
            PercentOrBytes::Percent(p) => format!("{p}%"),
            PercentOrBytes::Bytes(b) => b.to_string(),
        }
    }

    fn lines(&self, name: &str, value: &PercentOrBytes) -> Vec<String> {
        match value {
            PercentOrBytes::Percent(p) => vec![format!("{name} {p}%")],
            PercentOrBytes::Bytes(b) => vec![format!("{name} {}", format_memory(*b))],
        }
    }
}

/// `oom-score-adj-values`: primary, replica, background process.
pub(crate) struct OomValues;

impl Codec for OomValues {
    type Value = [i32; 3];
    const MULTI: bool = true;

    fn parse(&self, args: &[&str], _: &[i32; 3], _: Source) -> Result<[i32; 3], InvalidValue> {
        let [a, b, c] = args else {
            return Err("wrong number of arguments".to_owned());
        };
        let one = |text: &str| {
            let number = parse_loose_int(text).and_then(|n| i32::try_from(n).ok());
            number.filter(|n| (-2000..=2000).contains(n)).ok_or_else(|| {
                "Invalid oom-score-adj-values, elements must be between -2000 and 2000.".to_owned()
            })
        };
        Ok([one(a)?, one(b)?, one(c)?])
    }

    fn text(&self, [a, b, c]: &[i32; 3]) -> String {
        format!("{a} {b} {c}")
    }
}

/// Percentiles between 0 and 100.
pub(crate) struct Percentiles;

impl Codec for Percentiles {
    type Value = Vec<f64>;
    const MULTI: bool = true;

    fn parse(&self, args: &[&str], _: &Vec<f64>, _: Source) -> Result<Vec<f64>, InvalidValue> {
        let args = if matches!(args, [""]) { &[] } else { args };
        let one = |text: &&str| {
            let n = text.parse().ok().filter(|n: &f64| !n.is_nan());
            let n = n.ok_or("Invalid latency-tracking-info-percentiles parameters")?;
            if (0.0..=100.0).contains(&n) {
                return Ok(n);
            }
            Err("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]".to_owned())
        };
        args.iter().map(one).collect()
    }

    fn text(&self, value: &Vec<f64>) -> String {
        value.iter().map(|&p| percentile(p)).collect::<Vec<_>>().join(" ")
    }

    fn lines(&self, name: &str, value: &Vec<f64>) -> Vec<String> {
        vec![if value.is_empty() { format!("{name} \"\"") } else { format!("{name} {}", self.text(value)) }]
    }
}

/// Formats a percentile with up to six decimals.
fn percentile(p: f64) -> String {
    let text = format!("{p:.6}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// The published classes of keyspace events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NotifyFlags(u32);

/// Letters of the classes in the order of printing. `A` stands for the first ten; as in Redis, `a` and `n` are
/// not printed with it.
const EVENT_LETTERS: &[u8; 21] = b"g$lshzxetdanocKEmSTIV";
/// The last four: the channels that name the fields of hashes.
const EVENT_FIELDS: u32 = 0b1111 << 17;
const EVENT_ALL: u32 = 0b11_1111_1111;

impl NotifyFlags {
    /// Whether the class of this letter is published.
    pub fn has(self, letter: u8) -> bool {
        EVENT_LETTERS.iter().position(|&l| l == letter).is_some_and(|i| self.0 & (1 << i) != 0)
    }

    /// Whether a channel is on whose messages name the fields of hashes.
    #[inline]
    pub fn names_fields(self) -> bool {
        self.0 & EVENT_FIELDS != 0
    }

    /// Whether no class is published.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}

/// `notify-keyspace-events`.
pub(crate) struct Events;

impl Codec for Events {
    type Value = NotifyFlags;

    fn parse(&self, args: &[&str], _: &NotifyFlags, _: Source) -> Result<NotifyFlags, InvalidValue> {
        let mut flags = 0;
        for letter in single(args)?.bytes() {
            flags |= match EVENT_LETTERS.iter().position(|&l| l == letter) {
                Some(i) => 1 << i,
                None if letter == b'A' => EVENT_ALL,
                // The events of Valkey's path hashes.
                None if letter == b'p' => 0,
                None => return Err("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.".to_owned()),
            };
        }
        Ok(NotifyFlags(flags))
    }

    fn text(&self, value: &NotifyFlags) -> String {
        let all = value.0 & EVENT_ALL == EVENT_ALL;
        let letters = if all { &EVENT_LETTERS[12..] } else { &EVENT_LETTERS[..] };
        let flags = letters.iter().filter(|&&l| value.has(l)).map(|&l| char::from(l));
        all.then_some('A').into_iter().chain(flags).collect()
    }

    fn lines(&self, name: &str, value: &NotifyFlags) -> Vec<String> {
        vec![format!("{name} \"{}\"", self.text(value))]
    }
}

/// `cluster-slot-stats-enabled`. Redis also takes a list of measures, which turns on all of ours.
pub(crate) struct SlotStats;

impl Codec for SlotStats {
    type Value = bool;

    fn parse(&self, args: &[&str], old: &bool, source: Source) -> Result<bool, InvalidValue> {
        let is_measure =
            |word: &str| ["cpu", "net", "mem"].iter().any(|measure| word.eq_ignore_ascii_case(measure));
        match !args.is_empty() && args.iter().flat_map(|arg| arg.split(' ')).all(is_measure) {
            true => Ok(true),
            false => Bool.parse(args, old, source),
        }
    }

    fn text(&self, value: &bool) -> String {
        Bool.text(value)
    }
}

/// The flags of `SHUTDOWN` that a signal implies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShutdownFlags {
    /// Save even without save points.
    pub save: bool,
    /// Do not save.
    pub nosave: bool,
    /// Do not wait for lagging replicas.
    pub now: bool,
    /// Exit even if saving fails.
    pub force: bool,
    /// Refuse if slots of a cluster would be left without a primary.
    pub safe: bool,
    /// Fail over to a replica first.
    pub failover: bool,
}

/// `shutdown-on-sigterm` and `shutdown-on-sigint`.
pub(crate) struct ShutdownOn;

impl ShutdownFlags {
    fn by_name(&mut self) -> [(&'static str, &mut bool); 6] {
        [
            ("save", &mut self.save),
            ("nosave", &mut self.nosave),
            ("now", &mut self.now),
            ("force", &mut self.force),
            ("safe", &mut self.safe),
            ("failover", &mut self.failover),
        ]
    }
}

impl Codec for ShutdownOn {
    type Value = ShutdownFlags;
    const MULTI: bool = true;

    fn parse(&self, args: &[&str], _: &ShutdownFlags, _: Source) -> Result<ShutdownFlags, InvalidValue> {
        let mut flags = ShutdownFlags::default();
        let expected =
            "argument(s) must be one of the following: default, save, nosave, now, force, safe, failover";
        if args.is_empty() {
            return Err(expected.to_owned());
        }
        for word in args {
            let known = flags.by_name().into_iter().find(|(name, _)| name.eq_ignore_ascii_case(word));
            match known {
                Some((_, flag)) => *flag = true,
                None if word.eq_ignore_ascii_case("default") => {}
                None => return Err(expected.to_owned()),
            }
        }
        if flags.save && flags.nosave {
            return Err("shutdown options SAVE and NOSAVE can't be used simultaneously".to_owned());
        }
        Ok(flags)
    }

    fn text(&self, value: &ShutdownFlags) -> String {
        let mut value = *value;
        let words: Vec<&str> =
            value.by_name().into_iter().filter(|(_, on)| **on).map(|(name, _)| name).collect();
        if words.is_empty() { "default".to_owned() } else { words.join(" ") }
    }
}

/// Whether the text has path separators of Unix or Windows.
fn is_path(text: &str) -> bool {
    text.contains(['/', '\\'])
}

/// Checks `dir`.
pub(crate) fn check_dir(text: &str) -> Result<(), &'static str> {
    if text.is_empty() { Err("dir can't be empty") } else { Ok(()) }
}

/// Checks `cluster-config-file`.
pub(crate) fn nodes_file(text: &str) -> Result<(), &'static str> {
    if text.is_empty() { Err("cluster-config-file can't be empty") } else { Ok(()) }
}

/// Checks `dbfilename`.
pub(crate) fn check_file_name(text: &str) -> Result<(), &'static str> {
    match text {
        "" => Err("dbfilename can't be empty"),
        path if is_path(path) => Err("dbfilename can't be a path, just a filename"),
        _ => Ok(()),
    }
}

/// Checks `appendfilename`.
pub(crate) fn append_file(text: &str) -> Result<(), &'static str> {
    match text {
        "" => Err("appendfilename can't be empty"),
        path if is_path(path) => Err("appendfilename can't be a path, just a filename"),
        _ => Ok(()),
    }
}

/// Checks `appenddirname`.
pub(crate) fn append_dir(text: &str) -> Result<(), &'static str> {
    match text {
        "" => Err("appenddirname can't be empty"),
        path if is_path(path) => Err("appenddirname can't be a path, just a dirname"),
        _ => Ok(()),
    }
}

/// Checks `proc-title-template`: text with known `{variables}`, where `{{` is a literal brace. The title must
/// not be empty when title and socket are.
pub(crate) fn title_template(text: &str) -> Result<(), &'static str> {
    const NEVER_EMPTY: [&str; 7] =
        ["config-file", "listen-addr", "server-mode", "port", "tls-port", "host", "pid"];
    const MAYBE_EMPTY: [&str; 2] = ["title", "unixsocket"];
    let bad = Err("template format is invalid or contains unknown variables");
    let (mut rest, mut has_text) = (text, false);
    while let Some(open) = rest.find('{') {
        has_text |= !rest[..open].trim_matches(' ').is_empty();
        rest = &rest[open + 1..];
        if let Some(literal) = rest.strip_prefix('{') {
            (rest, has_text) = (literal, true);
            continue;
        }
        let Some((name, after)) = rest.split_once('}') else { return bad };
        if !NEVER_EMPTY.contains(&name) && !MAYBE_EMPTY.contains(&name) {
            return bad;
        }
        has_text |= NEVER_EMPTY.contains(&name);
        rest = after;
    }
    if has_text || !rest.trim_matches(' ').is_empty() { Ok(()) } else { bad }
}

/// Checks `cluster-announce-hostname`.
pub(crate) fn check_host_name(text: &str) -> Result<(), &'static str> {
    if text.len() >= 256 {
        return Err("Hostnames must be less than 256 characters");
    }
    if text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'.') {
        return Ok(());
    }
    Err("Hostnames may only contain alphanumeric characters, hyphens or dots")
}

/// Whether the text is safe in a cluster's file and messages: ASCII only as letters, digits and a few signs.
fn is_one_word(text: &str) -> bool {
    text.bytes().all(|b| !b.is_ascii() || b.is_ascii_alphanumeric() || b"-./:_`".contains(&b))
}

/// Checks `cluster-announce-ip`.
pub(crate) fn announced_ip(text: &str) -> Result<(), &'static str> {
    match text.len() {
        46.. => Err("cluster-announce-ip is too long"),
        _ if is_one_word(text) => Ok(()),
        _ => Err("cluster-announce-ip contains invalid character"),
    }
}

/// Checks `cluster-announce-human-nodename`.
pub(crate) fn check_node_name(text: &str) -> Result<(), &'static str> {
    if is_one_word(text) { Ok(()) } else { Err("Announced human node name contained invalid character") }
}

/// Accepts an IPv4 address or an empty text.
pub(crate) fn ipv4(text: &str) -> Result<(), &'static str> {
    if text.is_empty() || text.parse::<Ipv4Addr>().is_ok() { Ok(()) } else { Err("Invalid IPv4 address") }
}

/// Accepts an IPv6 address or an empty text.
pub(crate) fn ipv6(text: &str) -> Result<(), &'static str> {
    if text.is_empty() || text.parse::<Ipv6Addr>().is_ok() { Ok(()) } else { Err("Invalid IPv6 address") }
}
