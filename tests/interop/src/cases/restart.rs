//! Restarts of a Tanist primary without Tanist sentinels.

use anyhow::{Result, anyhow, ensure};
use tanist_local::{Server, TIMEOUT};

use super::pair;
use crate::server::{Kind, eventually, named_port, same_data, start_sentinels};

/// Waits until a server accepts writes.
fn wait_for_writes(server: &Server) -> Result<()> {
    eventually("the restarted primary accepts writes", || Ok(server.call("SET after restart")? == "OK"))
        .map_err(|e| anyhow!("{e:#}\n{}", server.process.log_tail()))
}

/// Without sentinels, the primary gets its data back from its replica.
pub(crate) fn without_sentinels(ours: &Kind) -> Result<()> {
    let (mut primary, replica) = pair(ours, ours)?;
    for i in 0..100 {
        primary.request(&format!("SET key:{i} {i}"))?;
    }
    same_data(&primary, &replica)?;
    primary.restart(TIMEOUT)?;
    wait_for_writes(&primary)?;
    ensure!(primary.request("DBSIZE")? == "101", "the primary has lost what its replica had");
    same_data(&primary, &replica)
}

/// A replica that cannot send back its data does not prevent the primary from serving.
pub(crate) fn with_their_replica(ours: &Kind, theirs: &Kind) -> Result<()> {
    let (mut primary, replica) = pair(ours, theirs)?;
    primary.request("SET a 1")?;
    same_data(&primary, &replica)?;
    primary.restart(TIMEOUT)?;
    wait_for_writes(&primary)?;
    same_data(&primary, &replica)
}

/// Sentinels of Redis or Valkey still report the primary after its restart, and it follows another node that
/// they have promoted in the meantime.
pub(crate) fn with_their_sentinels(ours: &Kind, theirs: &Kind) -> Result<()> {
    let (mut primary, replica) = pair(ours, ours)?;
    let sentinels = start_sentinels(theirs, &primary)?;
    primary.request("SET a 1")?;
    same_data(&primary, &replica)?;
    primary.restart(TIMEOUT)?;
    wait_for_writes(&primary)?;
    ensure!(named_port(&sentinels)? == primary.addr.port(), "the sentinels have failed over");
    ensure!(primary.request("GET a")? == "1", "the data is gone");
    primary.process.kill();
    eventually("the sentinels have failed over", || Ok(named_port(&sentinels)? == replica.addr.port()))?;
    primary.restart(TIMEOUT)?;
    eventually("the former primary follows", || Ok(primary.call("ROLE")?.starts_with("slave")))?;
    primary.wait_for_link()?;
    same_data(&replica, &primary)
}
