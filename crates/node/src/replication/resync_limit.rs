//! Applies the limit for the memory of full resyncs ([`Reserve`]) to the links of a node.

use super::downstream::Downstream;
use crate::log::Log;
use crate::output::Outputs;
use tanist_config::ServerConfig;
use tanist_keyspace::Keyspace;
use tanist_replication::{Fault, Reserve, ResyncMemory, ResyncVerdict};
use tanist_types::{LogPos, Mono};

/// The reserve of the smallest nodes, in bytes.
const MIN_RESERVE: u64 = 8 << 20;

/// Returns the bytes that full resyncs may use beyond `maxmemory`. If that is three quarters of the memory, they get half
/// of the rest.
pub(super) fn reserve(config: &ServerConfig) -> Option<u64> {
    (config.maxmemory > 0).then(|| MIN_RESERVE.max(config.maxmemory / 6))
}

/// The state of the limit.
#[derive(Debug, Default)]
pub(crate) struct ResyncLimit {
    /// `None` from the end of the last full resync until the next one begins.
    reserve: Option<Reserve>,
    /// The bytes by which the log may grow; `None` for no limit.
    pub(crate) room: Option<u64>,
    cancellations: Cancellations,
}

/// Each cancelled resync doubles the reserve of the next, since one large value would otherwise cancel them all. A hopeless one
/// does not, or a thin link would take any amount of memory.
#[derive(Debug, Default)]
struct Cancellations {
    /// Since the last resync that was not cancelled.
    count: u32,
    /// The count when the running resyncs began.
    before: u32,
}

impl ResyncLimit {
    /// Records that a full resync begins.
    pub(super) fn begin(&mut self) {
        if self.reserve.is_none() {
            self.reserve = Some(Reserve::default());
            self.cancellations.before = self.cancellations.count;
        }
    }

    /// Whether [`Downstream::limit_resyncs`] must be called.
    #[inline]
    pub(crate) fn is_active(&self) -> bool {
        self.reserve.is_some()
    }
}

impl Downstream {
    /// PA3: disconnects the dispensable or stopped replicas that hold more of the log before `committed` than a full resync may. `counted`
    /// is the memory that counts for `maxmemory`.
    pub(crate) fn limit_lag(
        &mut self,
        config: &ServerConfig,
        (committed, counted): (LogPos, u64),
        now: Mono,
        outs: &mut Outputs,
    ) {
        let Some(reserve) = reserve(config) else { return };
        let max_lag =
            (reserve + config.maxmemory.saturating_sub(counted)).saturating_add(config.repl_backlog_size);
        for link in self.links.left_behind(committed, max_lag, now) {
            self.drop_straggler(link, Fault::Lag, now, outs);
        }
    }

    /// Sets the room for writers, or cancels a full resync. `counted` is the memory that counts for `maxmemory`.
    #[cold]
    pub(crate) fn limit_resyncs(
        &mut self,
        config: &ServerConfig,
        (data, log): (&Keyspace, &Log),
        counted: u64,
        now: Mono,
        outs: &mut Outputs,
    ) {
        let resyncs: Vec<_> = self.links.resyncs(log.end()).collect();
        let (old_values, unproduced) = self.producing.as_ref().map_or((0, 0), |producer| {
            let key_size = data.used_memory() as u64 / producer.total.max(1);
            (data.snapshot_memory() as u64, key_size * producer.total.saturating_sub(producer.emitted))
        });
        let ResyncLimit { reserve: state, cancellations, .. } = &mut self.resync_limit;
        let verdict = reserve(config).zip(state.as_mut()).map(|(reserve, state)| {
            let (free, backlog) = (config.maxmemory.saturating_sub(counted), log.backlog.size().0);
            let snapshot = old_values + self.links.held_of_reserve();
            let reserve = reserve.saturating_mul(2_u64.saturating_pow(cancellations.count));
            state.check(&resyncs, ResyncMemory { reserve, free, backlog, snapshot, unproduced }, now)
        });
        let room = match verdict {
            Some(ResyncVerdict::Room(room)) => room,
            Some(ResyncVerdict::Cancel(link)) => {
                let is_hopeless = resyncs.iter().any(|resync| resync.link == link && resync.is_hopeless);
                self.resync_limit.cancellations.count += u32::from(!is_hopeless);
                self.drop_straggler(link, Fault::Memory, now, outs);
                None
            }
            None => None,
        };
        if std::mem::replace(&mut self.resync_limit.room, room).or(room).is_some() {
            self.links.check_lag();
        }
        let ResyncLimit { reserve, cancellations, .. } = &mut self.resync_limit;
        if reserve.take_if(|_| resyncs.is_empty()).is_some() && cancellations.count == cancellations.before {
            *cancellations = Cancellations::default();
        }
    }
}
