//! What the shards must run for one command of a client, and what they have answered.

use super::lanes::LaneId;
use super::scripts::Script;
use super::values::{error, is_error};
use std::time::Duration;
use tanist_types::{HashSlot, ShardId, SlotSet};

/// The work for one reply. It may have no parts.
#[derive(Debug, Default)]
pub(super) struct Request {
    pub(super) parts: Vec<Part>,
    /// If set, the parts are made of this command when they are sent, because the shards may change until then.
    pub(super) broadcast: Option<(Audience, Vec<u8>)>,
}

/// The shards that get a broadcast.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Audience {
    /// All that have slots.
    Owners,
    /// The same, and the others that work. They keep their scripts and functions for the slots that they may get.
    Primaries,
    /// All that have slots. The command only reads, and is repeated until no slot has moved while it ran.
    EachSlotOnce,
    /// Those of them that have got a command with keys from this client.
    Used,
}

/// Where a part runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Target {
    Slot(HashSlot),
    Shard(ShardId),
    /// Any shard that works.
    Any,
    /// This lane or none, because the part needs its state.
    Lane(LaneId),
}

/// A command for one shard, or a whole transaction.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) target: Target,
    pub(super) commands: Vec<u8>,
    /// Their number. Only the last reply counts.
    pub(super) count: usize,
    /// The scripts that they name by their digests.
    pub(super) scripts: Vec<Script>,
    /// For how long it has been blocked on shards that have bounced it.
    pub(super) blocked: Duration,
    pub(super) state: State,
}

#[derive(Debug)]
pub(super) enum State {
    Unsent,
    Sent {
        /// Number of commands without a reply.
        missing: usize,
        /// The first error of the others.
        refusal: Option<Vec<u8>>,
        /// Set if one has bounced or was skipped.
        returned: Option<Return>,
    },
    Answered(Answer),
    /// Its [`Target::Lane`] has ended, or has bounced it. It has not run.
    Lost,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Return {
    Bounced,
    Skipped,
}

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) reply: Vec<u8>,
    pub(super) lane: LaneId,
    pub(super) is_logged_in: bool,
    /// The text of the slots that a command for all keys has covered.
    pub(super) slots: Vec<u8>,
}

impl Request {
    pub(super) fn single(target: Target, command: Vec<u8>) -> Request {
        Request::of(Part::new(target, command, 1))
    }

    pub(super) fn of(part: Part) -> Request {
        Request { parts: vec![part], broadcast: None }
    }

    /// Returns the number of bytes of its commands.
    pub(super) fn size(&self) -> usize {
        let broadcast = self.broadcast.as_ref().map_or(0, |(_, command)| command.len());
        broadcast + self.parts.iter().map(|part| part.commands.len()).sum::<usize>()
    }

    pub(super) fn answers(&self) -> impl Iterator<Item = &Answer> + Clone {
        self.parts
            .iter()
            .filter_map(|part| if let State::Answered(answer) = &part.state { Some(answer) } else { None })
    }

    pub(super) fn replies(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.answers().map(|answer| &answer.reply[..])
    }

    pub(super) fn first_error(&self) -> Option<&[u8]> {
        self.replies().find(|reply| is_error(reply))
    }

    /// Returns the number of slots that the answers have covered, and the same with each counted as often as it was covered.
    pub(super) fn coverage(&self) -> (usize, usize) {
        let each = self.answers().filter_map(|answer| SlotSet::parse(str::from_utf8(&answer.slots).ok()?));
        let (all, sum) =
            each.fold((SlotSet::new(), 0), |(all, sum), slots| (all.union(&slots), sum + slots.len()));
        (all.len(), sum)
    }
}

impl Part {
    pub(super) fn new(target: Target, commands: Vec<u8>, count: usize) -> Part {
        Part { target, commands, count, scripts: Vec::new(), blocked: Duration::ZERO, state: State::Unsent }
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(self.state, State::Answered(_) | State::Lost)
    }
}

/// Returns the reply to an `EXEC` that has failed because of an earlier error, which the client has not seen.
pub(super) fn aborted_by(refusal: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(refusal[1..].trim_ascii_end());
    error(&format!(
        "EXECABORT Transaction discarded because of: {}",
        text.strip_prefix("ERR ").unwrap_or(&text)
    ))
}
