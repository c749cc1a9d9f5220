//! States of a container that its probes and the other hosts can read from its node.
//!
//! A thread of the container announces a state by a subscription to a channel, so the state ends with the process.

use anyhow::Result;
use tanist_client::{Account, Client, flat};

use crate::local_node;

/// What a container announces.
#[derive(Clone, Copy, Debug)]
pub enum Notice {
    /// It has received SIGTERM.
    Stopping,
    /// It has started with a password that other nodes may not accept yet.
    AwaitingPassword,
}

impl Notice {
    fn channel(self) -> &'static str {
        match self {
            Notice::Stopping => "__tanist__:stopping",
            Notice::AwaitingPassword => "__tanist__:awaiting-password",
        }
    }

    /// Returns whether the container of this node announces it.
    pub fn is_on(self, node: &mut Client) -> Result<bool> {
        Ok(!flat(&node.request(&["PUBSUB", "NUMSUB", self.channel()])?).ends_with(" 0"))
    }
}

/// The subscription for one notice. Dropping it withdraws the notice.
#[derive(Default)]
pub struct Announcement(Option<Client>);

impl Announcement {
    /// Announces the notice on the local node with this port. Call it regularly: a change of role closes the connection.
    pub fn renew(&mut self, notice: Notice, port: u16, account: &Account) -> Result<()> {
        if self.0.as_mut().is_none_or(|client| client.request(&["PING"]).is_err()) {
            let (_, mut client) = local_node::find(port, account)?;
            client.request(&["SUBSCRIBE", notice.channel()])?;
            self.0 = Some(client);
        }
        Ok(())
    }
}
