//! What a user needs of a deployment. Options, questions and the page all come from the table of [`Input`].

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use tanist_topology::hosts::canonical;

use crate::deployment::is_loopback;
use crate::outcome::{Downtime, Fault, Loss};
use crate::units::{self, Bytes, parse_count, parse_share, parse_time};

/// Maximum number of nodes in a cluster, and so of hosts and zones.
pub(crate) const MAX_NODES: usize = 1024;

/// One requirement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum Input {
    Data,
    ValueSize,
    Ops,
    Writes,
    Pipeline,
    Use,
    MaxLoss,
    MaxDowntime,
    Survive,
    Hosts,
    Zones,
    HostMemory,
    HostCores,
    Reads,
}

/// Each input with its name, its default and its description.
const INPUTS: [(Input, &str, &str, &str); 14] = [
    (Input::Data, "data", "1gb", "Size of all keys and values"),
    (Input::ValueSize, "value-size", "256", "Average size of a value"),
    (Input::Ops, "ops", "10k", "Operations per second at the peak"),
    (Input::Writes, "writes", "20%", "Share of the operations that write"),
    (Input::Pipeline, "pipeline", "1", "Commands that a client sends at a time"),
    (Input::Use, "use", "store", "A store keeps every key, and a cache may evict them: store or cache"),
    (
        Input::MaxLoss,
        "max-loss",
        "0",
        "Acknowledged writes that a fault may lose: 0, a time, or all, as a cache may by default",
    ),
    (
        Input::MaxDowntime,
        "max-downtime",
        "5s",
        "How long writes may stop in a fault other than a power failure",
    ),
    (Input::Survive, "survive", "host,power", "The faults to survive: process, host or zone, and power"),
    (Input::Hosts, "hosts", "any", "Number of available hosts, or their names"),
    (Input::Zones, "zones", "3", "Number of available zones, or their names"),
    (Input::HostMemory, "host-memory", "16gb", "Memory of a host"),
    (Input::HostCores, "host-cores", "8", "Processor cores of a host"),
    (Input::Reads, "reads", "primary", "Where clients read: primary or replicas"),
];

impl Input {
    /// Returns all inputs, in the order in which they are asked for.
    pub fn all() -> impl Iterator<Item = Input> {
        INPUTS.iter().map(|row| row.0)
    }

    /// Returns the name of its option, without the dashes.
    #[must_use]
    pub fn name(self) -> &'static str {
        INPUTS[self as usize].1
    }

    /// Returns its value if the user gives none.
    #[must_use]
    pub fn default(self) -> &'static str {
        INPUTS[self as usize].2
    }

    /// Returns one line about it.
    #[must_use]
    pub fn help(self) -> &'static str {
        INPUTS[self as usize].3
    }
}

/// What the data is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Usage {
    /// It exists nowhere else.
    #[default]
    Store,
    /// It can be filled again.
    Cache,
}

/// Hosts or zones that a design may use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Supply {
    pub(crate) count: usize,
    /// Empty if only their number was given.
    pub(crate) names: Vec<String>,
}

/// The values of all inputs, and which of them a deployment is checked against.
#[derive(Clone, Debug, PartialEq)]
pub struct Requirements {
    pub(crate) data: Bytes,
    /// Average size of a value.
    pub value_size: Bytes,
    pub(crate) ops: u64,
    /// The fraction of the operations that write.
    pub writes: f64,
    /// Commands that a client sends at a time.
    pub pipeline: u64,
    pub(crate) usage: Usage,
    pub(crate) max_loss: Loss,
    pub(crate) max_downtime: Duration,
    pub(crate) faults: BTreeSet<Fault>,
    pub(crate) hosts: Supply,
    pub(crate) zones: Supply,
    pub(crate) host_memory: Bytes,
    pub(crate) host_cores: u64,
    /// Clients read from replicas too.
    pub(crate) reads_replicas: bool,
    /// The inputs that the user has given, as they were typed.
    given: BTreeMap<Input, String>,
    checked: BTreeSet<Input>,
}

impl Default for Requirements {
    /// Returns the defaults, of which none is checked.
    fn default() -> Requirements {
        let mut all = Requirements {
            data: Bytes(0),
            value_size: Bytes(0),
            ops: 0,
            writes: 0.0,
            pipeline: 0,
            usage: Usage::Store,
            max_loss: Loss::None,
            max_downtime: Duration::ZERO,
            faults: BTreeSet::new(),
            hosts: Supply::default(),
            zones: Supply::default(),
            host_memory: Bytes(0),
            host_cores: 0,
            reads_replicas: false,
            given: BTreeMap::new(),
            checked: BTreeSet::new(),
        };
        Input::all().for_each(|input| all.assign(input, input.default()).expect("the defaults are valid"));
        all
    }
}

impl Requirements {
    /// Sets an input to what the user has typed, and has it checked.
    ///
    /// # Errors
    /// What was expected. Nothing has changed then.
    pub fn set(&mut self, input: Input, text: &str) -> Result<(), String> {
        self.assign(input, text.trim())?;
        self.given.insert(input, text.trim().to_owned());
        self.checked.insert(input);
        let loss = self.text(Input::MaxLoss).to_owned();
        self.assign(Input::MaxLoss, &loss)
    }

    /// Has these inputs checked, too, even if they have their defaults.
    #[must_use]
    pub fn checking(mut self, inputs: impl IntoIterator<Item = Input>) -> Requirements {
        self.checked.extend(inputs);
        self
    }

    /// Returns the same requirements for a deployment with hardly any data and load.
    #[must_use]
    pub fn without_load(&self) -> Requirements {
        Requirements { data: Bytes::MB, ops: 1000, writes: 1.0, ..self.clone() }
    }

    /// Returns the value of an input as the user has typed it, or its default.
    #[must_use]
    pub fn text(&self, input: Input) -> &str {
        match self.given.get(&input) {
            Some(text) => text,
            None if input == Input::MaxLoss && self.usage == Usage::Cache => "all",
            None => input.default(),
        }
    }

    /// Whether the user has given an input.
    #[must_use]
    pub fn is_given(&self, input: Input) -> bool {
        self.given.contains_key(&input)
    }

    pub(crate) fn checks(&self, input: Input) -> bool {
        self.checked.contains(&input)
    }

    /// Whether surviving this fault is required, or the user has not said which faults matter.
    pub(crate) fn may_need(&self, fault: Fault) -> bool {
        !self.checks(Input::Survive) || self.faults.contains(&fault)
    }

    /// Whether the data is known to exist nowhere else.
    pub(crate) fn is_store(&self) -> bool {
        let limits_loss = self.checks(Input::MaxLoss) && self.max_loss < Loss::Unlimited;
        (self.checks(Input::Use) || limits_loss) && self.usage == Usage::Store
    }

    /// Whether the user has declared a cache without a limit for its loss.
    pub(crate) fn is_disposable(&self) -> bool {
        self.usage == Usage::Cache && self.max_loss == Loss::All
    }

    /// Returns a notice if the given `--survive` lacks faults that its default has.
    pub(crate) fn omitted_faults(&self) -> Option<String> {
        let omitted = [Fault::Host, Fault::Power].into_iter().filter(|fault| !self.faults.contains(fault));
        let words: Vec<&str> = omitted.map(Fault::word).collect();
        let all: Vec<&str> = list(self.text(Input::Survive)).chain(words.iter().copied()).collect();
        (!words.is_empty()).then(|| {
            format!(
                "A {} failure need not be survived, because your --survive replaces the default of {}. To require that too, \
                 use `--survive {}`.",
                words.join(" or "),
                Input::Survive.default(),
                all.join(",")
            )
        })
    }

    /// Returns an input as an option of the command line.
    pub(crate) fn option(&self, input: Input) -> String {
        format!("--{} {}", input.name(), self.text(input))
    }

    /// Whether a fault must be survived, and loses more than it may. Without a limit, to lose all data is not to survive.
    pub(crate) fn forbids_loss(&self, fault: Fault, loss: Loss) -> bool {
        let is_limited = self.checks(Input::MaxLoss) || self.checks(Input::Survive) && loss == Loss::All;
        is_limited && self.faults.contains(&fault) && loss > self.max_loss
    }

    /// Whether a fault must be survived, and stops the writes for too long. Power can be out for any time, so only the need
    /// for an operator counts against it.
    pub(crate) fn forbids_downtime(&self, fault: Fault, downtime: Downtime) -> bool {
        let is_too_long = match downtime {
            Downtime::UntilRepair => self.checks(Input::Survive) || self.checks(Input::MaxDowntime),
            Downtime::Time(time) => {
                self.checks(Input::MaxDowntime) && fault != Fault::Power && time > self.max_downtime
            }
        };
        is_too_long && self.faults.contains(&fault)
    }

    fn assign(&mut self, input: Input, text: &str) -> Result<(), String> {
        let word = text.to_ascii_lowercase();
        match input {
            Input::Data => self.data = size(text, 1 << 10..=1 << 50)?,
            Input::ValueSize => self.value_size = size(text, 1..=512 << 20)?,
            Input::Ops => self.ops = number(text, 1..=10_000_000_000)?,
            Input::Writes => self.writes = parse_share(text)?,
            Input::Pipeline => self.pipeline = number(text, 1..=10_000)?,
            Input::Use => {
                self.usage = match word.as_str() {
                    "store" => Usage::Store,
                    "cache" => Usage::Cache,
                    _ => return Err("expected store or cache".to_owned()),
                }
            }
            Input::MaxLoss => {
                self.max_loss = match word.as_str() {
                    "all" | "any" => Loss::All,
                    "none" | "nothing" => Loss::None,
                    _ => Some(parse_time(text)?)
                        .filter(|time| !time.is_zero())
                        .map_or(Loss::None, Loss::Writes),
                }
            }
            Input::MaxDowntime => self.max_downtime = parse_time(text)?,
            Input::Survive => self.faults = faults(&word)?,
            Input::Hosts if word == "any" => self.hosts = Supply { count: MAX_NODES, names: Vec::new() },
            Input::Hosts => self.hosts = hosts(text)?,
            Input::Zones => self.zones = supply(text)?,
            Input::HostMemory => self.host_memory = size(text, 128 << 20..=64 << 40)?,
            Input::HostCores => self.host_cores = number(text, 1..=4096)?,
            Input::Reads => {
                self.reads_replicas = match word.as_str() {
                    "primary" | "primaries" => false,
                    "replica" | "replicas" => true,
                    _ => return Err("expected primary or replicas".to_owned()),
                }
            }
        }
        Ok(())
    }
}

fn size(text: &str, range: RangeInclusive<u64>) -> Result<Bytes, String> {
    let size = Bytes::parse(text)?;
    let (min, max) = (Bytes(*range.start()), Bytes(*range.end()));
    range.contains(&size.0).then_some(size).ok_or_else(|| format!("expected a size from {min} to {max}"))
}

pub(crate) fn number(text: &str, range: RangeInclusive<u64>) -> Result<u64, String> {
    let number = parse_count(text)?;
    let [min, max] = [*range.start(), *range.end()].map(units::count);
    range.contains(&number).then_some(number).ok_or_else(|| format!("expected a number from {min} to {max}"))
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c == ',' || c == '+' || c.is_whitespace())
        .filter(|word| !["", "and", "&"].contains(&&*word.to_lowercase()))
}

/// Parses the value of `--survive`. A zone includes its hosts, and a host its processes.
fn faults(text: &str) -> Result<BTreeSet<Fault>, String> {
    const EXPECTED: &str = "expected process, host, zone or power, or several of them with commas";
    let mut all = BTreeSet::new();
    for word in list(text) {
        all.extend(match word {
            "process" | "processes" => &Fault::ALL[..1],
            "host" | "hosts" => &Fault::ALL[..3],
            "zone" | "zones" => &Fault::ALL[..5],
            "power" => &[Fault::Power],
            _ => return Err(EXPECTED.to_owned()),
        });
    }
    if all.is_empty() { Err(EXPECTED.to_owned()) } else { Ok(all) }
}

/// Parses the value of `--hosts`. Each host must be able to reach the others by these names.
fn hosts(text: &str) -> Result<Supply, String> {
    let hosts = supply(text)?;
    let addresses: Vec<IpAddr> = hosts.names.iter().filter_map(|name| name.parse().ok()).collect();
    let local = hosts.names.iter().filter(|name| is_loopback(name)).count();
    let is_number = |name: &String| {
        name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') && name.parse::<IpAddr>().is_err()
    };
    if (1..hosts.names.len()).contains(&local) {
        Err("the other hosts cannot reach localhost; name this machine by its address".to_owned())
    } else if addresses.iter().any(IpAddr::is_unspecified) || hosts.names.iter().any(is_number) {
        Err("expected a number of hosts, or the name or address of each".to_owned())
    } else if addresses.iter().collect::<BTreeSet<_>>().len() < addresses.len() {
        Err("two of the names are the same address".to_owned())
    } else {
        Ok(hosts)
    }
}

/// Parses a number, or a list of names. These become words in configuration files, and names of directories.
fn supply(text: &str) -> Result<Supply, String> {
    // Zones can have the names 1, 2 and 3.
    if text.chars().all(|c| c.is_ascii_digit() || c == ',')
        && text.split(',').skip(1).all(|group| group.len() == 3)
    {
        return Ok(Supply { count: number(text, 1..=MAX_NODES as u64)? as usize, names: Vec::new() });
    }
    let names: Vec<String> = list(text).take(MAX_NODES + 1).map(str::to_owned).collect();
    let is_name = |name: &String| {
        name.parse::<IpAddr>().is_ok()
            || name.len() <= 253
                && name != "or"
                && name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || ['-', '.', '_'].contains(&c))
    };
    let numbers = names.iter().filter(|name| {
        ["one", "two", "three", "four", "five", "six"].contains(&&*name.to_lowercase())
            || name.parse::<u32>().is_ok()
    });
    if numbers.count() == 1 && !text.contains(',') {
        return Err("expected only a number in digits, or names with commas between them".to_owned());
    }
    let distinct: BTreeSet<String> = names.iter().map(|name| canonical(name)).collect();
    if !(1..=MAX_NODES).contains(&names.len()) || !names.iter().all(is_name) || distinct.len() < names.len() {
        return Err(
            "expected a number, or up to 1,024 different names of letters, digits, '-' and '.'".to_owned()
        );
    }
    Ok(Supply { count: names.len(), names })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_between_names_are_no_zones() {
        assert_eq!(supply("east and west").map(|zones| zones.count), Ok(2));
        assert!(["east or west", "two data centers", "10.0.0.300"].iter().all(|text| hosts(text).is_err()));
        assert!(Requirements::default().set(Input::Data, "1 5gb").is_err());
    }

    #[test]
    fn table_has_the_order_of_the_inputs() {
        assert!(Input::all().enumerate().all(|(index, input)| input as usize == index));
    }

    #[test]
    fn cache_may_lose_everything_unless_a_limit_is_given() {
        let mut all = Requirements::default();
        all.set(Input::Use, "Cache").unwrap();
        assert_eq!(all.max_loss, Loss::All);
        all.set(Input::MaxLoss, "2 s").unwrap();
        all.set(Input::Use, "cache").unwrap();
        assert_eq!(all.max_loss, Loss::Writes(Duration::from_secs(2)));
    }

    #[test]
    fn hosts_that_could_not_reach_each_other_are_refused() {
        assert!(hosts("127.0.0.1,127.0.0.2").is_ok() && hosts("a,fd00::1").is_ok());
        for text in ["localhost,10.0.0.2", "0.0.0.0,a", "3,4,5", "fd00::1,fd00:0::1"] {
            assert!(hosts(text).is_err(), "{text}");
        }
    }

    #[test]
    fn names_that_could_leave_a_directory_or_a_line_are_refused() {
        assert_eq!(supply("a, b.example 10.0.0.1").map(|hosts| hosts.count), Ok(3));
        assert_eq!(["1,2,3", "1,000"].map(|text| supply(text).unwrap().count), [3, 1000]);
        for text in ["localhost,127.0.0.1", "../a", "a/b", "a,A", "a\"", "0", "", "-a", "a#"] {
            assert!(supply(text).is_err(), "{text}");
        }
    }
}
