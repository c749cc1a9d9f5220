//! The faults, and the loss and the downtime that they cause.

use std::fmt;
use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::units::time;

/// A failure of a deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// One process crashes, and its supervisor starts it again.
    Process,
    /// One host stops without a sign, and its disk is gone.
    Host,
    /// One host loses its network, while clients on it keep writing.
    HostCutOff,
    /// All hosts of one zone stop in that way.
    Zone,
    /// One zone is separated from the others, while clients in it keep writing.
    ZoneCutOff,
    /// All hosts lose power at once, and start again.
    Power,
}

impl Fault {
    /// All faults, in the order of the tables.
    pub const ALL: [Fault; 6] =
        [Fault::Process, Fault::Host, Fault::HostCutOff, Fault::Zone, Fault::ZoneCutOff, Fault::Power];

    /// Whether the affected members keep running.
    #[must_use]
    pub fn is_partition(self) -> bool {
        matches!(self, Fault::HostCutOff | Fault::ZoneCutOff)
    }

    /// Returns the value of `--survive` that covers it.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Fault::Process => "process",
            Fault::Host | Fault::HostCutOff => "host",
            Fault::Zone | Fault::ZoneCutOff => "zone",
            Fault::Power => "power",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fault::Process => "a process crashes",
            Fault::Host => "a host fails",
            Fault::HostCutOff => "a host is cut off",
            Fault::Zone => "a zone fails",
            Fault::ZoneCutOff => "a zone is cut off",
            Fault::Power => "all hosts lose power",
        })
    }
}

/// The acknowledged writes that are lost, from the best case to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// No write.
    None,
    /// The writes of this much time.
    Writes(Duration),
    /// The writes of a time that no setting limits.
    Unlimited,
    /// All data of a group or shard.
    All,
}

/// How long writes stop, from the best case to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Downtime {
    /// This long; after a power failure, from the time at which the hosts are up again.
    Time(Duration),
    /// Until the fault has ended, or an operator has acted.
    UntilRepair,
}

impl Downtime {
    pub(crate) const NONE: Downtime = Downtime::Time(Duration::ZERO);
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::None => f.write_str("nothing"),
            Loss::Writes(span) => write!(f, "{} of writes", time(*span)),
            Loss::Unlimited => f.write_str("writes without limit"),
            Loss::All => f.write_str("all data"),
        }
    }
}

impl fmt::Display for Downtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Downtime::Time(Duration::ZERO) => f.write_str("none"),
            Downtime::Time(span) => f.write_str(&time(*span)),
            Downtime::UntilRepair => f.write_str("until repaired"),
        }
    }
}

/// A loss or a downtime in JSON.
#[derive(Serialize)]
struct Amount {
    kind: &'static str,
    ms: Option<f64>,
    text: String,
}

impl Amount {
    fn new(kind: &'static str, span: Option<Duration>, text: impl ToString) -> Amount {
        Amount { kind, ms: span.map(|span| span.as_micros() as f64 / 1e3), text: text.to_string() }
    }
}

impl Serialize for Loss {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (kind, span) = match *self {
            Loss::None => ("none", Some(Duration::ZERO)),
            Loss::Writes(span) => ("writes", Some(span)),
            Loss::Unlimited => ("unlimited", None),
            Loss::All => ("all", None),
        };
        Amount::new(kind, span, self).serialize(serializer)
    }
}

impl Serialize for Downtime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (kind, span) = match *self {
            Downtime::Time(span) => ("time", Some(span)),
            Downtime::UntilRepair => ("until-repaired", None),
        };
        Amount::new(kind, span, self).serialize(serializer)
    }
}
