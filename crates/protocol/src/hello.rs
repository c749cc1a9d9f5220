//! The hello message that sentinels publish to nodes and to each other, in the format of Redis.

use crate::Address;
use std::fmt;
use tanist_types::{ConfigEpoch, Epoch, RunId};

/// The channel of hello messages.
pub const HELLO_CHANNEL: &str = "__sentinel__:hello";

/// `host,port,run-id,epoch,group,primary-host,primary-port,config-epoch`. `A` is the receiver's type for addresses.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Hello<A = Address> {
    /// The address of the sender.
    pub addr: A,
    pub run_id: RunId,
    /// The highest epoch that the sender has seen; `None` if the field is not a number. Nodes do not need it.
    pub epoch: Option<Epoch>,
    pub group: String,
    /// The primary, according to the sender.
    pub primary: A,
    /// The epoch of the election that chose this primary.
    pub config_epoch: ConfigEpoch,
}

impl Hello {
    /// Parses a message. Returns `None` if it is not a hello.
    #[must_use]
    pub fn parse(message: &[u8]) -> Option<Hello> {
        let fields: Vec<&str> = std::str::from_utf8(message).ok()?.splitn(9, ',').collect();
        let [host, port, id, epoch, group, primary, primary_port, config] = fields[..] else { return None };
        Some(Hello {
            addr: Address::from_fields(host, port)?,
            run_id: id.parse().ok()?,
            epoch: epoch.parse().ok().map(Epoch),
            group: group.to_owned(),
            primary: Address::from_fields(primary, primary_port)?,
            config_epoch: ConfigEpoch(config.parse().ok()?),
        })
    }
}

impl fmt::Display for Hello {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Hello { addr, run_id, epoch, group, primary, config_epoch } = self;
        write!(f, "{},{},{run_id},{},", addr.host, addr.port, epoch.unwrap_or_default())?;
        write!(f, "{group},{},{},{config_epoch}", primary.host, primary.port)
    }
}
