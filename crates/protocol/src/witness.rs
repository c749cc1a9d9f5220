//! The messages of witnesses: sentinels that complete the majority of a group with two data nodes.

use crate::Promise;
use std::fmt;
use tanist_resp::Value;
use tanist_types::{Epoch, LogEnd, LogPos, RunId, WitnessId};

/// Maximum number of witnesses of a group.
pub const MAX_WITNESSES: usize = 3;

/// All that a witness stores. It sends this to the primary, and as its reply to a fence.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct WitnessRecord {
    pub id: WitnessId,
    pub promised: Promise,
    /// The end of the last configuration entry that it has acknowledged.
    pub floor: LogEnd,
}

impl WitnessRecord {
    /// Parses the text form. Returns `None` if it is invalid.
    #[must_use]
    pub fn parse(text: &str) -> Option<WitnessRecord> {
        let mut fields = text.split(':');
        let id = fields.next()?.parse().ok()?;
        let epoch = Epoch(fields.next()?.parse().ok()?);
        let leader = match fields.next()? {
            "-" => None,
            leader => Some(leader.parse().ok()?),
        };
        let floor = parse_log_end(&mut fields)?;
        Some(WitnessRecord { id, promised: Promise { epoch, leader }, floor })
    }

    /// Whether a primary whose log ends at `log_end` cannot use this witness before a new epoch: it has promised a later
    /// one, or its floor is of another log.
    #[must_use]
    pub fn is_ahead_of(&self, log_end: LogEnd) -> bool {
        self.promised.epoch > log_end.epoch || self.floor > log_end
    }
}

/// Text form: `id:promised-epoch:leader:floor-epoch:floor-offset`, with `-` for no leader.
impl fmt::Display for WitnessRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let WitnessRecord { id, promised, floor } = self;
        let leader = promised.leader.map_or("-".to_owned(), |leader| leader.to_string());
        write!(f, "{id}:{}:{leader}:{}:{}", promised.epoch, floor.epoch, floor.pos)
    }
}

/// A primary's reply to the record of a witness. A node that has no use for witnesses replies with null instead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WitnessCall {
    /// The end of its log, in the epoch that it leads.
    pub log_end: LogEnd,
    /// The end of the configuration entry that the witness is to acknowledge, if there is one.
    pub entry: Option<LogPos>,
}

impl WitnessCall {
    /// Parses the reply. Returns `None` if it is not a call.
    #[must_use]
    pub fn parse(reply: &Value) -> Option<WitnessCall> {
        let mut fields = reply.as_str()?.split(':');
        let log_end = parse_log_end(&mut fields)?;
        let entry = match fields.next()? {
            "-" => None,
            pos => Some(LogPos(pos.parse().ok()?)),
        };
        Some(WitnessCall { log_end, entry })
    }
}

/// Text form: `epoch:offset:entry`, with `-` for no entry.
impl fmt::Display for WitnessCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = self.entry.map_or("-".to_owned(), |pos| pos.to_string());
        write!(f, "{}:{}:{entry}", self.log_end.epoch, self.log_end.pos)
    }
}

/// `SENTINEL FENCE-WITNESS <epoch> <leader> <witness>...`: requests a promise from the sentinel that is one of these
/// witnesses. The reply is its [`WitnessRecord`], or null from any other sentinel.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct WitnessFence {
    pub epoch: Epoch,
    pub leader: RunId,
    pub witnesses: Vec<WitnessId>,
}

impl WitnessFence {
    /// Returns the words of the command.
    #[must_use]
    pub fn words(&self) -> Vec<String> {
        let start =
            ["SENTINEL".into(), "fence-witness".into(), self.epoch.to_string(), self.leader.to_string()];
        start.into_iter().chain(self.witnesses.iter().map(WitnessId::to_string)).collect()
    }

    /// Parses the arguments after the subcommand. Returns `None` if they are invalid.
    #[must_use]
    pub fn parse(args: &[impl AsRef<[u8]>]) -> Option<WitnessFence> {
        let [epoch, leader, witnesses @ ..] = args else { return None };
        Some(WitnessFence {
            epoch: Epoch(std::str::from_utf8(epoch.as_ref()).ok()?.parse().ok()?),
            leader: RunId::parse(leader.as_ref()).ok()?,
            witnesses: witnesses
                .iter()
                .map(|id| WitnessId::parse(id.as_ref()).ok())
                .collect::<Option<_>>()?,
        })
    }
}

fn parse_log_end<'t>(fields: &mut impl Iterator<Item = &'t str>) -> Option<LogEnd> {
    Some(LogEnd { epoch: Epoch(fields.next()?.parse().ok()?), pos: LogPos(fields.next()?.parse().ok()?) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Request;
    use tanist_types::Rng;

    #[test]
    fn messages_round_trip_and_their_prefixes_are_other_messages() {
        let rng = &mut Rng::from_seed(1);
        for _ in 0..500 {
            let log_end = LogEnd { epoch: Epoch(rng.next_u64()), pos: LogPos(rng.next_u64()) };
            let (id, leader, is_set) = (WitnessId::random(rng), RunId::random(rng), rng.chance(1, 2));
            let promised = Promise { epoch: Epoch(rng.next_u64()), leader: is_set.then_some(leader) };
            let record = WitnessRecord { id, promised, floor: log_end };
            let text = record.to_string();
            assert_eq!(WitnessRecord::parse(&text), Some(record));
            assert_ne!(WitnessRecord::parse(&text[..rng.below(text.len() as u64) as usize]), Some(record));
            let request = Request::Witness("g".into(), record);
            let words = request.words();
            assert_eq!(
                Request::parse(&words[1..].iter().map(String::as_bytes).collect::<Vec<_>>()),
                Ok(request)
            );

            let call = WitnessCall { log_end, entry: is_set.then(|| LogPos(rng.next_u64())) };
            assert_eq!(WitnessCall::parse(&Value::Bulk(call.to_string().into_bytes())), Some(call));
            let fence =
                WitnessFence { epoch: log_end.epoch, leader, witnesses: vec![id; rng.below(4) as usize] };
            assert_eq!(WitnessFence::parse(&fence.words()[2..]), Some(fence));
        }
    }
}
