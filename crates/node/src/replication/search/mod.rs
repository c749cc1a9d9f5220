//! Finds the role of a restarted node: sends the questions of [`RoleSearch`] (rule T5) to sentinels and former replicas, and
//! collects the other facts for [`tanist_recovery::resume()`].
//!
//! Until then the node replies to `PING` and refuses commands that need data, with the reason. To sentinels of Redis
//! and Valkey it is a primary that is still loading: as a replica without a primary it would cause a failover.

mod questions;

use super::{Files, Membership, Recovering, Repl, Role};
use crate::clients::Clients;
use crate::clients::session::SessionId;
use crate::error::Error;
use crate::log::Log;
use crate::output::{LogLevel, Output, Outputs};
use questions::PendingQuestion;
pub(crate) use questions::{POSITION, peer_password};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_recovery::resume::{Answer, Awaited, Caveat, Delay, Present, Question, Verdict};
use tanist_recovery::start::Patience;
use tanist_recovery::start::standing::has_outdated_files;
use tanist_replication::{Address, PeerIx, RoleSearch};
use tanist_types::{Mono, Now, ReplId, RunId};

/// Flag in the numbers of exchanges that are questions; those of `MIGRATE` count from one.
const QUESTION: u64 = 1 << 63;
/// Time that a publishing sentinel has to identify itself as a Tanist sentinel, by requesting the status.
const HELLO_DELAY: Duration = Duration::from_millis(500);

/// Shown as awaited if nothing more is known.
const ASSIGNMENT: &str = "its sentinels to assign its role";

/// A running search for a role.
#[derive(Debug)]
pub(crate) struct Search {
    core: RoleSearch,
    /// Questions whose replies are incomplete, by exchange number.
    pending: BTreeMap<u64, PendingQuestion>,
    /// The address of each peer, and whether its last question used TLS.
    transports: BTreeMap<PeerIx, (Address, bool)>,
    /// The former replica from which the missing part of the log is being copied.
    restoring: Option<Address>,
    /// The reason of the last wait.
    delay: Option<Delay>,
    /// The reasons that it has logged.
    logged: Vec<Delay>,
    /// By sentinel: the primary in its last hello message, the time since which it names that one, and its session.
    hellos: BTreeMap<RunId, (Address, Mono, SessionId)>,
}

/// Returns whether an exchange is a question of this module.
pub(crate) fn is_question(number: u64) -> bool {
    number & QUESTION != 0
}

impl Search {
    pub(super) fn may_lack_data(&self) -> bool {
        self.core.may_lack_data()
    }

    /// Returns a former replica that does not accept this node's password.
    fn refusing_replica(&self) -> Option<&Address> {
        let mut replicas = self.core.peers().iter().filter(|peer| peer.question == Question::Position);
        replicas.find(|peer| peer.answer == Some(Answer::Refused)).map(|peer| &peer.address)
    }

    /// When the search must continue.
    pub(super) fn deadline(&self) -> Mono {
        if self.restoring.is_some() { Mono::NEVER } else { self.core.deadline() }
    }

    /// Closes the connections of the open questions.
    pub(crate) fn close(&self, outs: &mut Outputs) {
        self.pending.keys().for_each(|&number| outs.push(Output::ExchangeEnd { number, keep: false }));
    }
}

impl Repl {
    /// Starts to search for a role; `configured` is the configured primary.
    pub(crate) fn begin_search(
        &mut self,
        configured: Option<Address>,
        patience: Patience,
        config: &ServerConfig,
        log: &Log,
        now: Now,
    ) {
        let timeout = Duration::from_secs(config.primary_resume_timeout.into());
        let loaded = (&log.lineage, log.end());
        let core = RoleSearch::new(self.election.durable(), loaded, configured, patience, timeout, now.mono);
        let search = Some(Box::new(Search {
            core,
            pending: BTreeMap::new(),
            transports: BTreeMap::new(),
            restoring: None,
            delay: None,
            logged: Vec::new(),
            hellos: BTreeMap::new(),
        }));
        self.role = Role::Recovering(Recovering { search, ..Recovering::default() });
    }

    /// Lets the search of a node without any data copy the log with this replication id.
    pub(crate) fn adopt_history(&mut self, history: ReplId) {
        if let Some(search) = self.role.search_mut() {
            search.core.adopt(history);
        }
    }

    /// Sends the due questions. Returns the verdict, unless that is to wait.
    pub(crate) fn next_verdict(
        &mut self,
        log: &Log,
        clients: &Clients,
        config: &ServerConfig,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<Verdict> {
        if self.role.search()?.restoring.is_some() {
            return None;
        }
        self.send_questions(config, now, outs);
        let present = self.facts_of_search(log, clients, config, now.mono);
        let search = self.role.search_mut()?;
        let (verdict, caveats) = search.core.verdict(&present, now.mono);
        for caveat in caveats {
            let is_harmless = matches!(caveat, Caveat::OutdatedPrimary(_));
            outs.log(if is_harmless { LogLevel::Notice } else { LogLevel::Warning }, caveat.to_string());
        }
        let Verdict::Wait(delay) = verdict else { return Some(verdict) };
        search.delay = Some(delay);
        if !search.logged.contains(&delay) {
            search.logged.push(delay);
            let text = format!(
                "This node restarted without a role and waits for {}. The reason: {delay}. Act only if that lasts. {}",
                self.awaited(log),
                self.remedy(log)
            );
            outs.log(if delay == Delay::Password { LogLevel::Warning } else { LogLevel::Notice }, text);
        }
        // The verdict may have added a question.
        self.send_questions(config, now, outs);
        None
    }

    fn facts_of_search(&self, log: &Log, clients: &Clients, config: &ServerConfig, now: Mono) -> Present {
        let is_declared = self.settings.no_one == super::NoOneLine::Decides;
        // A cache has no writes to protect.
        let partners =
            if config.has_persistence() && !is_declared { self.reported_partners(log) } else { Vec::new() };
        Present {
            end: self.copy.erased.unwrap_or((log.lineage.current().id, log.end())),
            has_erased: self.copy.erased.is_some(),
            assigning: clients.sessions.others().filter(|s| s.is_tanist_sentinel()).count(),
            hellos: self.named_in_hellos(clients, now),
            is_watched: self.election.durable().facts().is_watched(),
            was_elected: self.belongs_to_group(),
            may_lead_unelected: self.may_lead_unelected(log),
            is_fenced: !self.election.may_resume() && !is_declared,
            is_kept_idle: self.last_primary.is_kept_idle(),
            partners: partners.into_iter().map(|partner| partner.address).collect(),
        }
    }

    /// Records that the newer data of a former replica is being copied.
    pub(crate) fn note_restore(&mut self, from: &Address) {
        if let Some(search) = self.role.search_mut() {
            search.restoring = Some(from.clone());
        }
    }

    /// Whether the link to a primary uses TLS. One that copies data back uses what the former replica has answered to.
    pub(crate) fn link_uses_tls(&self, config: &ServerConfig) -> bool {
        let copies_back = |search: &Search| {
            search
                .transports
                .values()
                .any(|(address, tls)| *tls && search.restoring.as_ref() == Some(address))
        };
        config.tls_replication || self.role.search().is_some_and(copies_back)
    }

    /// Whether nothing is missing any more of the data that is being copied from a former replica.
    pub(crate) fn is_restore_complete(&self, log: &Log) -> bool {
        let restoring = self.role.search().is_some_and(|search| search.restoring.is_some());
        restoring
            && self.role.upstream().is_some_and(|up| {
                up.link.is_streaming() && up.primary_state().is_some_and(|primary| log.end() >= primary.end)
            })
    }

    /// Handles the end of copying, complete or not: all questions are sent again. Returns the former replica.
    pub(crate) fn end_restore(&mut self, log: &Log, complete: bool, now: Now) -> Option<Address> {
        let search = self.role.search_mut()?;
        let from = search.restoring.take()?;
        search.core.restored(&log.lineage, complete, now.mono);
        Some(from)
    }

    /// Records the primary that a sentinel named in a hello message.
    pub(crate) fn note_named_primary(
        &mut self,
        sentinel: RunId,
        primary: Address,
        session: SessionId,
        now: Mono,
    ) {
        if let Some(search) = self.role.search_mut() {
            let since = match search.hellos.get(&sentinel) {
                Some((same, since, _)) if *same == primary => *since,
                _ => now,
            };
            search.hellos.insert(sentinel, (primary, since, session));
        }
    }

    /// The primaries named in hello messages of Redis and Valkey sentinels that could not be reached.
    fn named_in_hellos(&self, clients: &Clients, now: Mono) -> Vec<Address> {
        let Some(search) = self.role.search() else { return Vec::new() };
        let known = &self.election.durable().contacts.peers;
        let answered = |id: &RunId| {
            let sentinel = known.sentinels().iter().find(|s| s.id == *id);
            sentinel.is_some_and(|s| {
                search.core.peers().iter().any(|peer| peer.address == s.address && peer.has_answered())
            })
        };
        let classic = |id: SessionId| clients.sessions.get(id).is_some_and(|s| !s.is_tanist_sentinel());
        let hellos = search.hellos.iter().filter(|(id, (_, since, session))| {
            now >= *since + HELLO_DELAY && classic(*session) && !answered(id)
        });
        hellos.map(|(_, (primary, ..))| primary.clone()).collect()
    }

    /// Returns whether this node has no role.
    pub(crate) fn is_without_role(&self) -> bool {
        self.election.role() == tanist_replication::Role::Idle
    }

    /// Returns the shard that the state file names.
    pub(crate) fn stored_shard(&self) -> Option<tanist_types::ShardId> {
        self.election.durable().group.as_deref().and_then(tanist_cluster::shard_of_group)
    }

    /// Returns whether this node appears as a primary that is not ready: it was one, and no other is known.
    pub(crate) fn is_resuming(&self) -> bool {
        self.role.search().is_some()
    }

    /// The error for commands that need data while this node has no role.
    pub(crate) fn no_role_error(&self, log: &Log) -> Error {
        Error::new(format!(
            "MASTERDOWN This node restarted and waits for {}. {}",
            self.awaited(log),
            self.remedy(log)
        ))
    }

    /// How an operator ends the wait.
    fn remedy(&self, log: &Log) -> &'static str {
        match self.membership(log) {
            _ if self.copy.erased.is_some() => {
                "It has deleted its data from memory for a copy that is not complete. A restart loads its files again."
            }
            // A node of a cluster refuses `REPLICAOF`.
            _ if self.stored_shard().is_some() => {
                "Start the other nodes of its shard. To restore a backup, see 'tanist restore --help'."
            }
            // It may have no data, and then `TANIST RESTORE` would empty its group.
            membership if membership == Membership::Unknown || self.is_sought(log) => {
                "To restore a backup, see 'tanist restore --help'."
            }
            Membership::None if has_outdated_files(self.election.standing()) => {
                "Its files are outdated or damaged, so others may have more. Start the other nodes, or make it the primary with \
                 the data it has now by 'REPLICAOF NO ONE'."
            }
            Membership::None => {
                "'REPLICAOF NO ONE' makes it the primary with the data it has now. To restore a backup, see 'tanist \
                 restore --help'."
            }
            Membership::Member if self.restore.files == Files::Complete && self.election.may_resume() => {
                "If it has no sentinels, 'REPLICAOF NO ONE' lets it resume as the primary. To restore a backup, see \
                 'tanist restore --help'."
            }
            _ => {
                "'TANIST RESTORE' replaces the data of its group by the data it has now: writes that only other nodes \
                 have are lost."
            }
        }
    }

    fn awaited(&self, log: &Log) -> String {
        let peers = &self.election.durable().contacts.peers;
        if let Some(up) = self.role.upstream().filter(|_| self.last_primary.is_forgotten()) {
            return format!("its last primary {}", up.address);
        }
        let Some(search) = self.role.search() else { return ASSIGNMENT.to_owned() };
        if let Some(from) = &search.restoring {
            return format!("newer data from its former replica {from}");
        }
        if self.awaits_group(log) && !self.is_sought(log) {
            return format!("{ASSIGNMENT}, or for 'CONFIG SET quorum-commit yes' to begin a new group");
        }
        match search.delay.map(Delay::awaited) {
            Some(Awaited::Sentinels) => {
                format!("a majority of its {} sentinels to name the primary", peers.sentinels().len())
            }
            Some(Awaited::Replicas) if peers.replicas().is_empty() => "other nodes to contact it".to_owned(),
            Some(Awaited::Replicas) => format!("a reply of its former replicas {}", list(peers.replicas())),
            Some(Awaited::Access) => format!(
                "its former replica {} to accept its password: it may have newer data. Set 'primaryauth' and \
                 'primaryuser' on this node. A replica without a password needs 'protected-mode no'",
                search.refusing_replica().map(Address::to_string).unwrap_or_default()
            ),
            Some(Awaited::Assignment) | None => ASSIGNMENT.to_owned(),
        }
    }
}

fn list(addresses: &[Address]) -> String {
    addresses.iter().map(Address::to_string).collect::<Vec<_>>().join(", ")
}
