//! A replica of Redis or Valkey in a group with quorum commit.

use super::{check, pair};
use crate::client::Failure;
use crate::server::{Kind, Sentinels, Server, eventually, same_data};

/// It follows through a failover, but is not promoted despite its priority, and makes no majority.
pub(crate) fn with_their_replica(ours: &Kind, theirs: &Kind) -> Result<(), Failure> {
    let (mut primary, first) = pair(ours, ours)?;
    let (second, guest) = (Server::start(ours, &[])?, Server::start(theirs, &["--replica-priority", "1"])?);
    second.follow(&primary)?;
    guest.follow(&primary)?;
    primary.must("CONFIG SET quorum-commit yes")?;
    eventually("three members", || Ok(primary.info("replication", "tanist_quorum_members")? == "3"))?;
    let sentinels = Sentinels::start(ours, primary.port)?;
    primary.must("SET a 1")?;
    primary.kill();
    eventually("the sentinels have failed over", || Ok(sentinels.primary()? != primary.port))?;
    check(sentinels.primary()? != guest.port, "a node that is no member was promoted")?;
    let (primary, mut other) =
        if sentinels.primary()? == first.port { (first, second) } else { (second, first) };
    check(primary.must("INCR a")? == "2", "a write was lost")?;
    same_data(&primary, &guest)?;
    other.kill();
    eventually("the majority is lost", || Ok(primary.client()?.say("INCR a")?.contains("NOQUORUM")))
}

/// An empty server gets the address of the primary.
pub(crate) fn with_theirs_at_the_primarys_address(ours: &Kind, theirs: &Kind) -> Result<(), Failure> {
    let (mut primary, member) = pair(ours, ours)?;
    primary.must("CONFIG SET quorum-commit yes")?;
    eventually("two members", || Ok(primary.info("replication", "tanist_quorum_members")? == "2"))?;
    primary.must("SET a 1")?;
    primary.kind = theirs.clone();
    primary.restart()?;
    eventually("the member has refused it", || {
        Ok(member.must("TANIST STATUS")?.contains("foreign-primary 1"))
    })?;
    check(member.must("GET a")? == "1", "the member has lost its data")
}
