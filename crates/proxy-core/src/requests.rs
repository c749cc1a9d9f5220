//! What the next primary must get of a client: the commands that restore its connection, and those without a reply.

use crate::buffer::Buffer;
use crate::scanner::Scanner;
use std::collections::{BTreeMap, VecDeque};
use tanist_protocol::session::{Checkpoint, Continue, Place, Progress};
use tanist_types::Mono;

/// The commands of one client. Offsets count all bytes that it has sent.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    scanner: Scanner,
    /// The last bytes before the offset `end`.
    kept: Buffer,
    end: u64,
    /// Where the open transaction begins. Without one, this is `answered`.
    needed: u64,
    /// The end of the last answered command.
    answered: u64,
    /// Number of later ones that were dropped.
    dropped: u64,
    /// The ends of those after them.
    unanswered: VecDeque<u64>,
    /// Number of unanswered commands that may have reached a node on an earlier connection.
    repeated: u64,
    /// Set if the first one is blocked.
    blocked: Option<Blocked>,
    /// The command that has logged in; `None` if its bytes were dropped before that was known.
    login: Option<Vec<u8>>,
    state: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// The commands that give another connection the same state.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Settings {
    /// Empty if the client has not logged in.
    pub(crate) login: Vec<u8>,
    /// With their keys.
    pub(crate) others: BTreeMap<Vec<u8>, Vec<u8>>,
}

#[derive(Debug)]
struct Blocked {
    replacement: Vec<u8>,
    since: Mono,
    place: Option<Place>,
}

impl Requests {
    pub(crate) fn new() -> Requests {
        Requests { login: Some(Vec::new()), ..Requests::default() }
    }

    /// Adds bytes of the client. Returns the first index in them that is not inside a command.
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut boundary = self.scanner.is_between_commands().then_some(0);
        self.scanner.scan(bytes, |end| {
            boundary.get_or_insert(end);
            self.unanswered.push_back(self.end + end as u64);
        });
        self.kept.back().extend_from_slice(bytes);
        self.end += bytes.len() as u64;
        boundary
    }

    /// Records what has become of the first unanswered command.
    pub(crate) fn advance(&mut self, progress: Progress) {
        if self.dropped > 0 && progress != Progress::None {
            (self.dropped, self.repeated, self.blocked) =
                (self.dropped - 1, self.repeated.saturating_sub(1), None);
            self.login.take_if(|_| progress == Progress::LoggedIn);
            return;
        }
        let Some(end) = self.unanswered.pop_front_if(|_| progress != Progress::None) else { return };
        if progress == Progress::LoggedIn {
            self.login = self.between(self.answered, end).map(<[u8]>::to_vec);
        }
        (self.answered, self.repeated, self.blocked) = (end, self.repeated.saturating_sub(1), None);
        if progress != Progress::Queued {
            self.needed = end;
            self.kept.consume(self.kept.len().saturating_sub((self.end - end) as usize));
        }
        if self.unanswered.is_empty() {
            self.unanswered.shrink_to(64);
        }
    }

    /// Applies [`Frame::State`](tanist_protocol::session::Frame::State).
    pub(crate) fn set_state(&mut self, key: Vec<u8>, command: Vec<u8>) {
        if key.is_empty() {
            (self.login, self.state) = (Some(Vec::new()), BTreeMap::new());
        } else if command.is_empty() {
            self.state.remove(&key);
        } else {
            self.state.insert(key, command);
        }
    }

    pub(crate) fn settings(&self) -> Settings {
        Settings { login: self.login.clone().unwrap_or_default(), others: self.state.clone() }
    }

    /// Returns the command that replaces a blocked one, and since when that is blocked.
    pub(crate) fn take_blocked(&mut self) -> Option<(Vec<u8>, Mono)> {
        self.blocked.take().map(|blocked| (blocked.replacement, blocked.since))
    }

    pub(crate) fn note_blocked(&mut self, replacement: Vec<u8>, now: Mono) {
        let (since, place) =
            self.blocked.take().map_or((now, None), |blocked| (blocked.since, blocked.place));
        self.blocked = Some(Blocked { replacement, since, place });
    }

    pub(crate) fn note_place(&mut self, place: Place) {
        self.blocked.iter_mut().for_each(|blocked| blocked.place = Some(place));
    }

    pub(crate) fn is_blocked(&self) -> bool {
        self.blocked.is_some()
    }

    pub(crate) fn has_unanswered(&self) -> bool {
        !self.unanswered.is_empty()
    }

    /// Records that a node may have received all commands so far.
    pub(crate) fn note_sent(&mut self) {
        self.repeated = self.dropped + self.unanswered.len() as u64;
    }

    pub(crate) fn repeated(&self) -> u64 {
        self.repeated
    }

    /// Returns the bytes that are kept. Before the first attachment, these are all.
    pub(crate) fn kept(&self) -> &[u8] {
        self.kept.as_slice()
    }

    /// Returns their number, plus the size of the list of commands.
    pub(crate) fn memory(&self) -> usize {
        self.kept.len() + self.unanswered.len() * size_of::<u64>()
    }

    pub(crate) fn announced(&self) -> u64 {
        self.scanner.announced()
    }

    /// Drops them. The session cannot be resumed until their commands are answered.
    pub(crate) fn shed(&mut self) {
        self.kept = Buffer::default();
        let last = self.unanswered.pop_back();
        self.dropped += std::mem::replace(&mut self.unanswered, last.into_iter().collect()).len() as u64;
    }

    /// Returns whether no transaction is open, and no command is running unless it is blocked.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.blocked.is_some()
            || self.needed == self.answered
                && self.unanswered.is_empty()
                && self.scanner.is_between_commands()
    }

    /// Returns all that continues the session after its `last` checkpoint, unless a part was dropped.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn resumption(&self, last: Checkpoint, now: Mono) -> Option<Vec<u8>> {
        let mut out = self.login.clone().filter(|_| !self.scanner.has_failed())?;
        self.state.values().for_each(|command| out.extend_from_slice(command));
        out.extend_from_slice(self.between(self.needed, self.answered)?);
        let (replacement, since, rest) = match self.blocked.as_ref().zip(self.unanswered.front()) {
            Some((blocked, end)) => (&blocked.replacement[..], blocked.since, *end),
            None => (&[][..], now, self.answered),
        };
        let Checkpoint { position, modes, .. } = last;
        let place = self.blocked.as_ref().and_then(|blocked| blocked.place);
        Continue { position, modes, repeated: self.repeated, blocked: now.since(since), place }.put(&mut out);
        out.extend_from_slice(replacement);
        out.extend_from_slice(self.between(rest, self.end)?);
        Some(out)
    }

    fn between(&self, from: u64, to: u64) -> Option<&[u8]> {
        let first = self.end - self.kept.len() as u64;
        self.kept().get(from.checked_sub(first)? as usize..(to - first) as usize)
    }
}
