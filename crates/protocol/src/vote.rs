//! What sentinels ask each other, in the format of Redis: whether a primary is down, and for a vote.

use crate::Address;
use tanist_resp::number::parse_i64;
use tanist_resp::{Reply, Value};
use tanist_types::{Epoch, RunId};

/// The start of the names that sentinels give their connections.
pub const SENTINEL_PREFIX: &str = "sentinel-";

/// Returns the name that a sentinel gives a connection. `kind` is `cmd` or `pubsub`.
#[must_use]
pub fn connection_name(sentinel: RunId, kind: &str) -> String {
    format!("{SENTINEL_PREFIX}{}-{kind}", &sentinel.to_string()[..8])
}

/// Returns whether a connection with this name is one of this sentinel.
#[must_use]
pub fn is_connection_of(name: &str, sentinel: RunId) -> bool {
    name.strip_prefix(SENTINEL_PREFIX).is_some_and(|rest| rest.as_bytes().starts_with(&sentinel.hex()[..8]))
}

/// `SENTINEL IS-MASTER-DOWN-BY-ADDR <host> <port> <epoch> <candidate>|*`. The sender considers the primary down.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DownRequest {
    /// `None` for an address that no node can have. Such a request only tests whether the command is permitted.
    pub primary: Option<Address>,
    /// The epoch of the election, or else the sender's current one.
    pub epoch: Epoch,
    /// The sender, if it requests a vote.
    pub candidate: Option<RunId>,
}

impl DownRequest {
    /// Returns the words of the command.
    #[must_use]
    pub fn words(&self) -> [String; 6] {
        let (host, port) = self.primary.as_ref().map_or(("0.0.0.0", 0), |at| (&at.host, at.port));
        let (port, epoch) = (port.to_string(), self.epoch.to_string());
        ["SENTINEL", "is-master-down-by-addr", host, &port, &epoch, &id_or_star(self.candidate)]
            .map(String::from)
    }

    /// Parses the arguments after the subcommand. Returns `None` if the port or the epoch is not a valid number.
    #[must_use]
    pub fn parse(args: &[Vec<u8>]) -> Option<DownRequest> {
        let [host, port, epoch, candidate] = args else { return None };
        let port = u16::try_from(parse_i64(port)?).ok().filter(|port| *port != 0);
        Some(DownRequest {
            primary: port.map(|port| Address { host: String::from_utf8_lossy(host).into_owned(), port }),
            epoch: Epoch(u64::try_from(parse_i64(epoch)?).ok()?),
            candidate: RunId::parse(candidate).ok(),
        })
    }
}

/// The latest vote of a sentinel in a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Vote {
    /// The epoch; zero if there is no vote.
    pub epoch: Epoch,
    /// The candidate. It is lost in a restart, unlike the epoch.
    pub leader: Option<RunId>,
}

/// The reply to a [`DownRequest`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DownReply {
    /// Whether the primary is subjectively down.
    pub is_down: bool,
    /// Empty unless a vote was requested.
    pub vote: Vote,
}

impl DownReply {
    /// Writes the reply, which is the same in RESP2 and RESP3.
    pub fn write(&self, reply: &mut Reply<'_>) {
        reply.array(3);
        reply.int(i64::from(self.is_down));
        reply.bulk_str(&id_or_star(self.vote.leader));
        reply.int(i64::try_from(self.vote.epoch.0).unwrap_or(i64::MAX));
    }

    /// Parses the reply. One with a negative epoch has no vote.
    #[must_use]
    pub fn parse(reply: &Value) -> Option<DownReply> {
        let [down, leader, epoch] = reply.as_items()? else { return None };
        let leader = leader.as_str().and_then(|id| id.parse().ok());
        let vote = u64::try_from(epoch.as_int()?).map(|epoch| Vote { epoch: Epoch(epoch), leader });
        Some(DownReply { is_down: down.as_int()? == 1, vote: vote.unwrap_or_default() })
    }
}

fn id_or_star(id: Option<RunId>) -> String {
    id.map_or("*".to_owned(), |id| id.to_string())
}
