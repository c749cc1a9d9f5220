//! The sessions of one client with the shards. Each gets the client's settings before its commands.

use super::map::Map;
use super::request::Part;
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
    /// A command has failed because the shard no longer accepts the client's login.
    pub(super) has_lost_login: bool,
    /// A command has bounced, so the node skips all until `TANIST PROCEED`.
    is_skipping: bool,
    /// The numbers of the scripts that it has loaded.
    scripts: BTreeSet<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Awaited {
    /// Its reply does not matter.
    Nothing,
    Setting,
    /// A setting that only describes the client, so that commands may follow its refusal.
    Label,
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
    /// The keys of [`Awaited::Label`] among the settings.
    const LABELS: [&[u8]; 3] = [b"client|setname", b"lib-name", b"lib-ver"];

    /// Returns whether a command of the client has no reply yet.
    pub(super) fn awaits_part(&self) -> bool {
        self.awaited.iter().any(|awaited| matches!(awaited, Awaited::Part(..)))
    }

    pub(super) fn lacks(&self, setup: &Setup) -> bool {
        self.revision != setup.revision
    }

    /// Sends the settings if it lacks them. No command may follow before their replies: after a refused `SELECT`, it would
    /// change another database.
    pub(super) fn prepare(&mut self, setup: &Setup, now: Mono) -> Readiness {
        if !self.session.is_attached()
            || matches!(self.awaited.back(), Some(Awaited::Setting | Awaited::Label))
        {
            return Readiness::Waiting;
        }
        if let Some(error) = self.refusal.take()
            && std::mem::replace(&mut self.revision, Lane::OUTDATED) == setup.revision
        {
            self.has_lost_login = error.starts_with(b"-WRONGPASS");
            return Readiness::Refused(error);
        }
        if !self.lacks(setup) {
            return Readiness::Ready;
        }
        self.revision = setup.revision;
        // The password may have changed since this lane has logged in.
        let own = self.session.settings();
        if own.login != setup.settings.login {
            self.send(&setup.settings.login, 1, Awaited::Setting, now);
        }
        if own
            .others
            .keys()
            .any(|key| key.starts_with(b"himport ") && !setup.settings.others.contains_key(key))
        {
            self.send(b"*2\r\n$7\r\nHIMPORT\r\n$10\r\nDISCARDALL\r\n", 1, Awaited::Setting, now);
        }
        for (key, command) in &setup.settings.others {
            let awaited = if Lane::LABELS.contains(&&key[..]) { Awaited::Label } else { Awaited::Setting };
            self.send(command, 1, awaited, now);
        }
        self.prepare(setup, now)
    }

    pub(super) fn send_part(&mut self, part: &Part, awaited: Awaited, now: Mono) {
        if self.scripts.len() > Lane::MAX_SCRIPTS {
            self.scripts.clear();
        }
        for script in &part.scripts {
            if self.scripts.insert(script.number) {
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
    /// The shards that the client has needed for itself. The others have only got commands that any shard can answer.
    used: BTreeSet<ShardId>,
    /// The other shards that have refused a connection for the present command.
    pub(super) refusing: BTreeSet<ShardId>,
    /// The last confirmations of the lanes that have ended.
    pub(super) ended: Vec<(ShardId, Confirm)>,
    /// Number of replies that arrived on them after the client had left.
    pub(super) abandoned: usize,
}

impl Lanes {
    pub(super) fn new(purpose: Purpose, secret: Token) -> Lanes {
        let (all, used, refusing, ended) = Default::default();
        Lanes { all, next: LaneId(purpose, 0), secret, used, refusing, ended, abandoned: 0 }
    }

    pub(super) fn get(&mut self, id: LaneId) -> Option<&mut Lane> {
        self.all.iter_mut().find(|lane| lane.id == id)
    }

    pub(super) fn uses(&self, shard: ShardId) -> bool {
        self.used.contains(&shard)
    }

    /// Returns the lane to a shard that the client needs.
    pub(super) fn to(&mut self, shard: ShardId, now: Mono) -> &mut Lane {
        self.used.insert(shard);
        self.get_or_open(shard, now)
    }

    fn get_or_open(&mut self, shard: ShardId, now: Mono) -> &mut Lane {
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
                has_lost_login: false,
                is_skipping: false,
                scripts: BTreeSet::new(),
            });
            self.all.len() - 1
        });
        &mut self.all[index]
    }

    /// Returns a lane for a command without keys. It prefers a shard that the client needs anyway, and then the current settings.
    pub(super) fn for_any_shard(&mut self, map: &Map, setup: &Setup, now: Mono) -> Option<&mut Lane> {
        let working = self.all.iter().filter(|lane| lane.session.is_attached() && map.is_serving(lane.shard));
        let shard = match working.min_by_key(|lane| (!self.uses(lane.shard), lane.lacks(setup))) {
            Some(lane) => lane.shard,
            None => {
                let index = usize::from(self.secret.as_bytes()[19]).checked_rem(self.choices(map).count())?;
                self.choices(map).nth(index)?
            }
        };
        Some(self.get_or_open(shard, now))
    }

    /// Returns the shards that can take a command without keys.
    pub(super) fn choices(&self, map: &Map) -> impl Iterator<Item = ShardId> {
        map.owners().filter(|shard| map.is_serving(*shard) && !self.refusing.contains(shard))
    }

    pub(super) fn close(&mut self, is_meant: impl FnMut(&mut Lane) -> bool) {
        for lane in self.all.extract_if(.., is_meant) {
            self.abandoned += lane.session.abandoned_replies();
            self.ended.extend(lane.session.last_confirmation().map(|last| (lane.shard, last)));
        }
    }
}
