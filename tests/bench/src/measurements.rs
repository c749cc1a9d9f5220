//! The list of measurements. Each produces one or more rows of results.

use anyhow::{Context as _, Result};

use self::Method::{Alone, InTurns};
use super::results::Results;
use super::{
    Contender, Sample, Setting, bullmq, clients, cluster, cores, counts, cpu, elements, failover, file,
    fullsync, growth, machine, memory, proxy, quorum, replica, snapshot, stalls, sweep, tls,
};

/// Rows that are measured together.
pub(super) struct Measurement {
    pub(super) name: &'static str,
    /// What the rows mean, with their units.
    pub(super) about: &'static str,
    /// The default number of rounds: one if a round takes long or the result hardly varies.
    pub(super) rounds: u32,
    pub(super) measure: Method,
}

/// The samples of several contenders, in their order.
pub(super) type Columns = Vec<Vec<Sample>>;

pub(super) enum Method {
    /// One contender runs after the other.
    Alone(fn(&Setting, &Contender) -> Result<Vec<Sample>>),
    /// All run, and take turns within each row.
    InTurns(fn(&Setting, &[Contender]) -> Result<Columns>),
}

impl Measurement {
    /// Makes these rounds from the load's core, and prints each value.
    pub(super) fn run(&self, setting: &Setting, contenders: &[Contender], rounds: u32) -> Result<Results> {
        machine::pin_load();
        let awake = machine::keep_cores_awake();
        if awake.is_none() {
            eprintln!(
                "no access to /dev/cpu_dma_latency: idle cores sleep, and waking them counts as CPU time of the servers"
            );
        }
        let mut results = Results::default();
        for round in 1..=rounds {
            let columns = self.measure.round(setting, contenders);
            let columns = columns.with_context(|| format!("{}, round {round}", self.name))?;
            for (contender, samples) in contenders.iter().zip(columns) {
                for sample in samples {
                    println!("{:<28} {:<16} {:>12.3}", sample.row, contender.name, sample.value);
                    results.add(self.name, &contender.name, sample);
                }
            }
        }
        Ok(results)
    }
}

impl Method {
    fn round(&self, setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
        match self {
            Alone(measure) => {
                contenders.iter().map(|one| measure(setting, one).with_context(|| one.name.clone())).collect()
            }
            InTurns(measure) => measure(setting, contenders),
        }
    }
}

pub(super) static MEASUREMENTS: &[Measurement] = &[
    Measurement {
        name: "gap-crash",
        about: "Pause in writes after the primary is killed, in ms",
        rounds: 3,
        measure: Alone(failover::crash),
    },
    Measurement {
        name: "gap-tls",
        about: "Pause in writes after the primary of a group with TLS is killed, in ms",
        rounds: 3,
        measure: Alone(failover::crash_tls),
    },
    Measurement {
        name: "gap-hang",
        about: "Pause in writes after the primary is frozen, in ms",
        rounds: 1,
        measure: Alone(failover::hang),
    },
    Measurement {
        name: "gap-added",
        about: "Time that quorum commit and TLS add to the pause of a crash and a switchover, in ms",
        rounds: 3,
        measure: Alone(failover::added),
    },
    Measurement {
        name: "planned",
        about: "Pause in ms and lost writes of a planned switchover",
        rounds: 1,
        measure: Alone(failover::planned),
    },
    Measurement {
        name: "reboot",
        about: "Pause in ms and lost writes when the primary restarts without its data",
        rounds: 1,
        measure: Alone(failover::reboot),
    },
    Measurement {
        name: "cpu-p100",
        about: "CPU time per command in pipelines of 100, in µs",
        rounds: 3,
        measure: Alone(cpu::pipeline_100),
    },
    Measurement {
        name: "cpu-p16",
        about: "CPU time per command in pipelines of 16, in µs",
        rounds: 3,
        measure: Alone(cpu::pipeline_16),
    },
    Measurement {
        name: "cpu-p1",
        about: "CPU time per command without pipelining, in µs",
        rounds: 3,
        measure: Alone(cpu::pipeline_1),
    },
    Measurement {
        name: "clients-node",
        about: "50 clients without pipelining: CPU time, time and wake-ups per command, and latency at 10,000 per second, in µs",
        rounds: 3,
        measure: InTurns(clients::node),
    },
    Measurement {
        name: "clients-group",
        about: "The same with two replicas, and with quorum commit in Tanist",
        rounds: 3,
        measure: InTurns(clients::group),
    },
    Measurement {
        name: "clients-synced",
        about: "CPU time and time per SET of 50 clients in such a group with appendfsync always, in µs",
        rounds: 3,
        measure: InTurns(clients::synced_group),
    },
    Measurement {
        name: "connect",
        about: "CPU time and time for a connection that sends one PING, in µs",
        rounds: 3,
        measure: InTurns(clients::connections),
    },
    Measurement {
        name: "stock",
        about: "The same work with valkey-benchmark: CPU time and time per command in µs, and wake-ups per command",
        rounds: 3,
        measure: InTurns(clients::stock),
    },
    Measurement {
        name: "evict",
        about: "CPU time and time per SET of 200 bytes that evicts with allkeys-lru, in pipelines of 100, in µs",
        rounds: 3,
        measure: InTurns(clients::eviction),
    },
    Measurement {
        name: "instructions",
        about: "Instructions outside the kernel per command; needs Valgrind",
        rounds: 1,
        measure: Alone(counts::instructions),
    },
    Measurement {
        name: "system-calls",
        about: "System calls per command; needs strace",
        rounds: 1,
        measure: Alone(counts::system_calls),
    },
    Measurement {
        name: "lock",
        about: "Time under the node's lock per command in pipelines of 100, in ns, and the millions per second that it allows",
        rounds: 3,
        measure: Alone(cores::lock),
    },
    Measurement {
        name: "cores",
        about: "Millions of commands per second in pipelines of 100, with I/O threads on half of the cores; higher is better",
        rounds: 3,
        measure: Alone(cores::throughput),
    },
    Measurement {
        name: "tls",
        about: "CPU time with TLS, per command and per new or resumed connection (RSA 2048), in µs",
        rounds: 3,
        measure: Alone(tls::tls),
    },
    Measurement {
        name: "memory",
        about: "Memory per key beyond its key and value, by the size of the value, in bytes",
        rounds: 1,
        measure: Alone(memory::memory),
    },
    Measurement {
        name: "defrag",
        about: "Resident and used memory in MB 30 s after nine of ten keys were deleted, and the longest wait of a GET meanwhile in ms",
        rounds: 1,
        measure: Alone(memory::after_deletion),
    },
    Measurement {
        name: sweep::NAME,
        about: "CPU time of each line of commands on small and on large data, in µs",
        rounds: 3,
        measure: InTurns(sweep::sweep),
    },
    Measurement {
        name: "fullsync",
        about: "Duration of a full resync in s, and the longest wait of a SET during and before it in ms",
        rounds: 1,
        measure: Alone(fullsync::time_and_stall),
    },
    Measurement {
        name: "rejoin-small",
        about: "Time from the end of a primary's pause until three members with a million keys are in sync, in ms",
        rounds: 3,
        measure: Alone(super::rejoin::small),
    },
    Measurement {
        name: "rejoin-large",
        about: "The same with 10 million keys",
        rounds: 3,
        measure: Alone(super::rejoin::large),
    },
    Measurement {
        name: "fullsync-one-core",
        about: "Longest wait of a SET during a full resync if all of the server shares one core, in ms",
        rounds: 3,
        measure: Alone(fullsync::stall_on_one_core),
    },
    Measurement {
        name: "fullsync-memory",
        about: "Extra memory during a full resync under writes, in percent of the data",
        rounds: 1,
        measure: Alone(fullsync::memory_under_writes),
    },
    Measurement {
        name: "snapshot-strings",
        about: "Time to save and load 10 million strings of 8 bytes, in s",
        rounds: 3,
        measure: Alone(snapshot::small_strings),
    },
    Measurement {
        name: "snapshot-mixed",
        about: "Time to save and load 2.1 million keys of all types, in s",
        rounds: 3,
        measure: Alone(snapshot::mixed),
    },
    Measurement {
        name: "replica",
        about: "CPU time of the primary and its replica per SET in pipelines of 16, in µs",
        rounds: 3,
        measure: Alone(replica::replica),
    },
    Measurement {
        name: "quorum",
        about: "Throughput that quorum commit costs in percent, a round trip in µs, and added latency in round trips",
        rounds: 1,
        measure: Alone(quorum::quorum),
    },
    Measurement {
        name: "reads",
        about: "replica-reads local and linearizable: CPU time per GET on a replica and per SET, and one client's latency, in µs",
        rounds: 3,
        measure: Alone(super::replica_reads::costs),
    },
    Measurement {
        name: "modules",
        about: "JSON and Bloom filters: CPU time per command in pipelines of 100 in µs, and memory relative to the text",
        rounds: 3,
        measure: Alone(super::modules::costs),
    },
    Measurement {
        name: "compression",
        about: "repl-compression: bytes on the link, and CPU time of the primary and the replica in µs, per SET of a JSON record",
        rounds: 3,
        measure: Alone(super::compression::costs),
    },
    Measurement {
        name: "proxy-costs",
        about: "CPU time per command of a primary, directly and behind twemproxy and tanist proxy, and of these proxies, in µs",
        rounds: 3,
        measure: Alone(proxy::costs),
    },
    Measurement {
        name: "proxy-delays",
        about: "Latency of one client's GET beside another client, directly and through tanist proxy, in µs",
        rounds: 3,
        measure: Alone(proxy::delays),
    },
    Measurement {
        name: "types-p100",
        about: "CPU time per command on large collections and of a script, in pipelines of 100, in µs",
        rounds: 3,
        measure: Alone(cpu::types_100),
    },
    Measurement {
        name: "types-p16",
        about: "CPU time per LRANGE of 100 elements and MSET of 10 keys, in pipelines of 16, in µs",
        rounds: 3,
        measure: Alone(cpu::types_16),
    },
    Measurement {
        name: "elements",
        about: "Memory per string, and per element by the type and size of the collection, in bytes",
        rounds: 1,
        measure: Alone(elements::elements),
    },
    Measurement {
        name: "file",
        about: "Append-only file: CPU time per SET in µs and lost throughput in percent with everysec",
        rounds: 3,
        measure: Alone(file::writes),
    },
    Measurement {
        name: "file-clients",
        about: "Append-only file: time per SET of 50 clients, in µs",
        rounds: 3,
        measure: InTurns(file::clients),
    },
    Measurement {
        name: "rewrite",
        about: "Rewrite of 10 million keys: longest wait in ms, extra memory and lost throughput in percent, duration in s",
        rounds: 1,
        measure: Alone(file::rewrite),
    },
    Measurement {
        name: "stalls",
        about: "Longest wait of a GET while millions of keys are added, deleted or expire, in ms",
        rounds: 3,
        measure: Alone(stalls::stalls),
    },
    Measurement {
        name: "growth",
        about: "Factor by which the CPU time per item, or per report, grows with ten times as many items; 1 is in proportion",
        rounds: 3,
        measure: Alone(growth::growth),
    },
    Measurement {
        name: "zrank",
        about: "CPU time per ZRANK and ZRANGE of one rank, by the size of the sorted set, in µs",
        rounds: 1,
        measure: Alone(cpu::rank),
    },
    Measurement {
        name: "addjob",
        about: "CPU time per call of BullMQ's script that adds a job, in µs",
        rounds: 1,
        measure: Alone(bullmq::add_job),
    },
    Measurement {
        name: "cluster-gap",
        about: "Pause in writes to one of three shards after a crash, a switchover and a frozen primary, in ms",
        rounds: 3,
        measure: Alone(failover::cluster),
    },
    Measurement {
        name: "cluster-cpu",
        about: "CPU time per command in cluster mode, in pipelines of 100, in µs",
        rounds: 3,
        measure: Alone(cluster::cpu),
    },
    Measurement {
        name: "cluster-memory",
        about: "Memory that cluster mode adds to each of four million keys, in bytes",
        rounds: 1,
        measure: Alone(cluster::added_memory),
    },
    Measurement {
        name: "cluster-idle",
        about: "CPU time in ms and traffic in kB of each of 100 idle nodes, per second",
        rounds: 1,
        measure: Alone(cluster::idle),
    },
    Measurement {
        name: "cluster-frozen",
        about: "Time until 15 frozen primaries of 32 are replaced, with a node timeout of 5 s, in ms",
        rounds: 3,
        measure: Alone(super::outages::frozen_minority),
    },
    Measurement {
        name: "cluster-throttled",
        about: "Failovers in the first and second minute while six nodes pause in turn for 700 ms",
        rounds: 1,
        measure: Alone(super::outages::throttled),
    },
    Measurement {
        name: "groups",
        about: "100 groups: CPU time of an idle sentinel in ms per second, and time to replace all crashed primaries in ms",
        rounds: 3,
        measure: Alone(super::outages::groups),
    },
    Measurement {
        name: "move-slots",
        about: "Duration of a move of 1,000 slots with 3 million keys, and the longest waits meanwhile, in ms",
        rounds: 3,
        measure: Alone(super::moves::by_command),
    },
    Measurement {
        name: "move-reshard",
        about: "The same with redis-cli --cluster reshard",
        rounds: 1,
        measure: Alone(super::moves::by_tool),
    },
    Measurement {
        name: "move-large",
        about: "The same for one slot with a set of 10 million elements",
        rounds: 1,
        measure: Alone(super::moves::large_key),
    },
    Measurement {
        name: "move-sparse",
        about: "Duration of redis-cli --cluster reshard for 2,000 slots with one key each, among six nodes, in s",
        rounds: 1,
        measure: Alone(super::moves::sparse),
    },
];
