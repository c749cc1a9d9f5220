//! A replica of Redis or Valkey in a group with quorum commit.

use anyhow::{Result, ensure};
use tanist_local::TIMEOUT;

use super::pair;
use crate::server::{Kind, eventually, named_port, same_data, start, start_sentinels};

/// It follows through a failover, but is not promoted despite its priority, and makes no majority.
pub(crate) fn with_their_replica(ours: &Kind, theirs: &Kind) -> Result<()> {
    let (mut primary, first) = pair(ours, ours)?;
    let (second, guest) = (start(ours, &[])?, start(theirs, &["--replica-priority", "1"])?);
    second.follow(&primary)?;
    guest.follow(&primary)?;
    primary.request("CONFIG SET quorum-commit yes")?;
    eventually("three members", || Ok(primary.info("replication", "tanist_quorum_members")? == "3"))?;
    let sentinels = start_sentinels(ours, &primary)?;
    primary.request("SET a 1")?;
    primary.process.kill();
    eventually("the sentinels have failed over", || Ok(named_port(&sentinels)? != primary.addr.port()))?;
    ensure!(named_port(&sentinels)? != guest.addr.port(), "a node that is no member was promoted");
    let (primary, mut other) =
        if named_port(&sentinels)? == first.addr.port() { (first, second) } else { (second, first) };
    ensure!(primary.request("INCR a")? == "2", "a write was lost");
    same_data(&primary, &guest)?;
    primary.request("CONFIG SET quorum-commit-wait 0")?;
    other.process.kill();
    eventually("the majority is lost", || Ok(primary.call("INCR a")?.contains("NOQUORUM")))
}

/// An empty server gets the address of the primary.
pub(crate) fn with_theirs_at_the_primarys_address(ours: &Kind, theirs: &Kind) -> Result<()> {
    let (mut primary, member) = pair(ours, ours)?;
    primary.request("CONFIG SET quorum-commit yes")?;
    eventually("two members", || Ok(primary.info("replication", "tanist_quorum_members")? == "2"))?;
    primary.request("SET a 1")?;
    primary.replace_program(&theirs.program);
    primary.restart(TIMEOUT)?;
    eventually("the member has refused it", || {
        Ok(member.request("TANIST STATUS")?.contains("foreign-primary 1"))
    })?;
    member.request("CONFIG SET replica-reads local")?;
    ensure!(member.request("GET a")? == "1", "the member has lost its data");
    Ok(())
}
