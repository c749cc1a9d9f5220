//! The sessions of one client with the shards. Each gets the client's settings before its commands.

use super::map::Map;
use super::request::Part;
use super::scripts::Digest;
use super::values::is_error;
use crate::requests::Settings;
use crate::session::Session;
use std::collections::{BTreeSet, VecDeque};
use tanist_protocol::session::{Confirm, Proceed, Token};
use tanist_types::{Mono, ShardId};

/// Names a lane of a client. A later one to the same shard has another id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LaneId(Purpose, u64);

/// Subscriptions have lanes of their own, so that no other reply is mixed with messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Purpose {
    Commands,
    Messages,
}

impl LaneId {
    pub(super) fn purpose(self) -> Purpose {
        self.0
    }
}

/// The settings of a client. They change only while none of its commands is running.
#[derive(Debug, Default)]
pub(super) struct Setup {
    pub(super) settings: Settings,
    /// Number of their changes.
    pub(super) revision: u64,
}

/// A session with one shard. The shell keeps it connected to the primary of that.
#[derive(Debug)]
pub struct Lane {
    /// Its name.
    pub id: LaneId,
    /// Its shard.
    pub shard: ShardId,
    /// The shell calls [`Client::disconnected`](super::Client::disconnected) instead of the method of this.
    pub session: Session,
    /// What each unanswered command is for.
    pub(super) awaited: VecDeque<Awaited>,
    /// The revision of the settings that it has got.
    revision: u64,
    /// The first error in reply to them.
    refusal: Option<Vec<u8>>,
    /// A command has bounced, so the node skips all until `TANIST PROCEED`.
    is_skipping: bool,
    /// The scripts that it has loaded.
    scripts: BTreeSet<Digest>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Awaited {
    /// Its reply does not matter.
    Nothing,
    Setting,
    /// The number of a request, and the index of its part.
    Part(u64, usize),
}

/// Whether a lane can take a command.
pub(super) enum Readiness {
    Ready,
    Waiting,
    /// The shard has refused a setting with this error, so the command must not run.
    Refused(Vec<u8>),
}

impl Lane {
    /// No settings have this revision.
    const OUTDATED: u64 = u64::MAX;
    /// With more scripts, it loads them again.
    const MAX_SCRIPTS: usize = 1024;

    pub(super) fn lacks(&self, setup: &Setup) -> bool {
        self.revision != setup.revision
    }

    /// Sends the settings if it lacks them. No command may follow before their replies: after a refused `SELECT`, it would
    /// change another database.
    pub(super) fn prepare(&mut self, setup: &Setup, now: Mono) -> Readiness {
        if !self.session.is_attached() || self.awaited.back() == Some(&Awaited::Setting) {
            return Readiness::Waiting;
        }
        if let Some(error) = self.refusal.take()
            && std::mem::replace(&mut self.revision, Lane::OUTDATED) == setup.revision
        {
            return Readiness::Refused(error);
        }
        if !self.lacks(setup) {
            return Readiness::Ready;
        }
        self.revision = setup.revision;
        // The password may have changed since this lane has logged in.
        let needs_login = self.session.settings().login != setup.settings.login;
        for command in needs_login.then_some(&setup.settings.login).into_iter().chain(&setup.settings.others)
        {
            self.send(command, 1, Awaited::Setting, now);
        }
        self.prepare(setup, now)
    }

    pub(super) fn send_part(&mut self, part: &Part, awaited: Awaited, now: Mono) {
        if self.scripts.len() > Lane::MAX_SCRIPTS {
            self.scripts.clear();
        }
        for script in &part.scripts {
            if self.scripts.insert(script.digest) {
                self.send(&script.load, 1, Awaited::Nothing, now);
            }
        }
        if !part.blocked.is_zero() {
            self.proceed(Proceed { blocked: part.blocked }, now);
        }
        self.send(&part.commands, part.count, awaited, now);
    }

    fn send(&mut self, commands: &[u8], count: usize, awaited: Awaited, now: Mono) {
        if self.is_skipping {
            self.proceed(Proceed::default(), now);
        }
        self.session.client_sent(commands, now);
        self.awaited.extend(std::iter::repeat_n(awaited, count));
    }

    fn proceed(&mut self, proceed: Proceed, now: Mono) {
        let mut command = Vec::new();
        proceed.put(&mut command);
        self.is_skipping = false;
        self.send(&command, 1, Awaited::Nothing, now);
    }

    /// Records that a command has bounced. The node may have skipped the loading of a script, too.
    pub(super) fn note_bounce(&mut self) {
        self.is_skipping = true;
        self.scripts.clear();
    }

    pub(super) fn note_setting(&mut self, reply: Vec<u8>) {
        if is_error(&reply) {
            self.refusal.get_or_insert(reply);
        }
    }

    /// Makes the settings of this lane those of the client, after a command that may have changed them.
    pub(super) fn share_settings(&mut self, setup: &mut Setup) {
        let settings = self.session.settings();
        if self.revision == setup.revision && settings != setup.settings {
            *setup = Setup { settings, revision: setup.revision + 1 };
            self.revision = setup.revision;
        }
    }
}

/// The lanes of one purpose: at most one to each shard.
#[derive(Debug)]
pub(super) struct Lanes {
    pub(super) all: Vec<Lane>,
    /// The id of the next one.
    next: LaneId,
    /// The tokens of their sessions differ from this in the id of their lane.
    secret: Token,
    /// The last confirmations of those that have ended.
    pub(super) ended: Vec<(ShardId, Confirm)>,
}

impl Lanes {
    pub(super) fn new(purpose: Purpose, secret: Token) -> Lanes {
        Lanes { all: Vec::new(), next: LaneId(purpose, 0), secret, ended: Vec::new() }
    }

    pub(super) fn get(&mut self, id: LaneId) -> Option<&mut Lane> {
        self.all.iter_mut().find(|lane| lane.id == id)
    }

    /// Returns the lane to a shard, which may be new.
    pub(super) fn to(&mut self, shard: ShardId, now: Mono) -> &mut Lane {
        let index = self.all.iter().position(|lane| lane.shard == shard).unwrap_or_else(|| {
            let (id, mut token) = (self.next, *self.secret.as_bytes());
            self.next.1 += 1;
            token
                .iter_mut()
                .zip((2 * id.1 + id.0 as u64).to_le_bytes())
                .for_each(|(byte, mask)| *byte ^= mask);
            let session = Session::with_shard(Token::from_bytes(token), shard, now);
            self.all.push(Lane {
                id,
                shard,
                session,
                awaited: VecDeque::new(),
                revision: 0,
                refusal: None,
                is_skipping: false,
                scripts: BTreeSet::new(),
            });
            self.all.len() - 1
        });
        &mut self.all[index]
    }

    /// Chooses the shard for a command without keys: one that works, and if possible has a lane with the current settings.
    pub(super) fn any_shard(&self, map: &Map, setup: &Setup) -> Option<ShardId> {
        let working = self.all.iter().filter(|lane| lane.session.is_attached() && map.is_serving(lane.shard));
        if let Some(lane) = working.min_by_key(|lane| lane.lacks(setup)) {
            return Some(lane.shard);
        }
        let mut serving = map.owners().filter(|shard| map.is_serving(*shard));
        let index = usize::from(self.secret.as_bytes()[19]).checked_rem(serving.clone().count())?;
        serving.nth(index)
    }

    pub(super) fn close(&mut self, is_meant: impl Fn(&Lane) -> bool) {
        let closed = self.all.extract_if(.., |lane| is_meant(lane));
        self.ended.extend(closed.filter_map(|lane| Some((lane.shard, lane.session.last_confirmation()?))));
    }
}
