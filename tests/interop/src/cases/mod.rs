//! The test cases; each starts its own servers.

mod cluster;
mod election;
mod files;
mod follow;
mod quorum;
mod restart;
mod tls;
mod tools;
mod types;

use anyhow::Result;
use tanist_local::Server;

use crate::server::{Kind, start};

/// A test case: gets both programs and returns what failed.
type Case = fn(&Kind, &Kind) -> Result<()>;

/// All test cases by name.
pub(crate) const ALL: &[(&str, Case)] = &[
    ("ours follows theirs: full sync and stream", |ours, theirs| follow::full_and_stream(theirs, ours)),
    ("theirs follows ours: full sync and stream", |ours, theirs| follow::full_and_stream(ours, theirs)),
    ("ours follows ours: full sync and stream", |ours, _| follow::full_and_stream(ours, ours)),
    ("ours follows theirs: snapshot with its length", |ours, theirs| follow::from_disk(theirs, ours)),
    ("ours follows theirs: partial after a cut link", |ours, theirs| follow::partial(theirs, ours)),
    ("theirs follows ours: partial after a cut link", |ours, theirs| follow::partial(ours, theirs)),
    ("ours follows ours: partial after a cut link", |ours, _| follow::partial(ours, ours)),
    ("ours follows theirs: expiry comes through the log", |ours, theirs| follow::expiry(theirs, ours)),
    ("theirs follows ours: expiry comes through the log", |ours, theirs| follow::expiry(ours, theirs)),
    ("ours follows theirs: transactions", |ours, theirs| follow::transactions(theirs, ours)),
    ("theirs follows ours: transactions", |ours, theirs| follow::transactions(ours, theirs)),
    ("ours follows theirs: written to during the sync", |ours, theirs| follow::under_load(theirs, ours)),
    ("theirs follows ours: written to during the sync", |ours, theirs| follow::under_load(ours, theirs)),
    ("ours follows theirs: password", |ours, theirs| follow::password(theirs, ours)),
    ("theirs follows ours: password", |ours, theirs| follow::password(ours, theirs)),
    ("ours follows theirs: every type under many clients", |ours, theirs| types::every_type(theirs, ours)),
    ("theirs follows ours: every type under many clients", |ours, theirs| types::every_type(ours, theirs)),
    ("ours follows ours: every type under many clients", |ours, _| types::every_type(ours, ours)),
    ("ours follows theirs: fields that expire", |ours, theirs| types::expiring_fields(theirs, ours)),
    ("theirs follows ours: fields that expire", |ours, theirs| types::expiring_fields(ours, theirs)),
    ("ours follows theirs: TLS", |ours, theirs| tls::replication(theirs, ours)),
    ("theirs follows ours: TLS", |ours, theirs| tls::replication(ours, theirs)),
    ("ours follows theirs: WAIT", |ours, theirs| follow::wait(theirs, ours)),
    ("theirs follows ours: WAIT", |ours, theirs| follow::wait(ours, theirs)),
    ("ours follows ours: WAIT", |ours, _| follow::wait(ours, ours)),
    ("theirs follows ours follows theirs: a chain", |ours, theirs| follow::chain(theirs, ours, theirs)),
    ("ours follows theirs follows ours: a chain", |ours, theirs| follow::chain(ours, theirs, ours)),
    ("promotion: theirs does a partial resync from ours", |ours, theirs| {
        follow::promotion(theirs, ours, theirs)
    }),
    ("promotion: ours does a partial resync from theirs", |ours, theirs| {
        follow::promotion(ours, theirs, ours)
    }),
    ("promotion: ours does a partial resync from ours", |ours, _| follow::promotion(ours, ours, ours)),
    ("FAILOVER from ours to ours", |ours, _| follow::failover(ours, ours)),
    ("FAILOVER from theirs to ours", |ours, theirs| follow::failover(theirs, ours)),
    ("FAILOVER from ours to theirs", |ours, theirs| follow::failover(ours, theirs)),
    ("a restarted primary gets its data back", |ours, _| restart::without_sentinels(ours)),
    ("a restarted primary resumes before their replica", restart::with_their_replica),
    ("a restarted primary under their sentinels", restart::with_their_sentinels),
    ("a restarted replica follows again", |ours, theirs| election::restarted_replica(theirs, ours)),
    ("fence, promote, follow", |ours, _| election::elect(ours)),
    ("theirs follows a group with quorum commit", quorum::with_their_replica),
    ("a member of quorum commit does not copy theirs", quorum::with_theirs_at_the_primarys_address),
    ("min-replicas-to-write", |ours, theirs| follow::min_replicas(ours, theirs)),
    ("ours continues with their append-only file", |ours, theirs| files::taken_over(theirs, ours)),
    ("theirs continues with our append-only file", files::taken_over),
    ("redis-cli --rdb", tools::rdb),
    ("redis-cli --rdb with fields that expire", tools::rdb_of_expiring_fields),
    ("redis-benchmark with a replica", tools::benchmark),
    ("redis-cli --cluster", cluster::managed_by_their_tool),
    ("our cluster continues with their files", cluster::continued_from_their_files),
];

/// Starts a primary and its replica.
fn pair(primary: &Kind, replica: &Kind) -> Result<(Server, Server)> {
    let primary = start(primary, &[])?;
    let replica = start(replica, &[])?;
    replica.follow(&primary)?;
    Ok((primary, replica))
}
