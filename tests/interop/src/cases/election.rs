//! Restarts and elections of Tanist nodes, with the commands that sentinels send.

use anyhow::{Context, Result, ensure};
use tanist_client::flat;
use tanist_local::{Server, TIMEOUT};

use super::pair;
use crate::server::{Kind, eventually, same_data, start};

/// Returns a field of `TANIST STATUS`.
fn status(server: &Server, field: &str) -> Result<String> {
    server
        .connect()?
        .call(&["TANIST", "STATUS"])?
        .field(field)
        .map(flat)
        .with_context(|| format!("no field {field}"))
}

pub(crate) fn restarted_replica(primary: &Kind, ours: &Kind) -> Result<()> {
    let (primary, mut replica) = pair(primary, ours)?;
    primary.request("SET a 1")?;
    same_data(&primary, &replica)?;
    let node = status(&replica, "node-id")?;
    replica.restart(TIMEOUT)?;
    replica.wait_for_link()?;
    same_data(&primary, &replica)?;
    ensure!(status(&replica, "node-id")? == node, "the node has another id");
    ensure!(status(&replica, "boot")? == "2", "the restart was not counted");
    Ok(())
}

pub(crate) fn elect(ours: &Kind) -> Result<()> {
    let (primary, successor) = pair(ours, ours)?;
    let other = start(ours, &[])?;
    other.follow(&primary)?;
    primary.request("SET a 1")?;
    same_data(&primary, &other)?;
    same_data(&primary, &successor)?;
    let leader = "1".repeat(40);
    for server in [&primary, &successor, &other] {
        let answer = server.request(&format!("TANIST FENCE g 7 {leader} 0"))?;
        ensure!(answer.contains("promised-epoch 7"), "{}", answer);
    }
    let refused = primary.call("SET lost write")?;
    ensure!(refused.starts_with("READONLY"), "a fenced primary accepted a write: {refused}");
    let second = successor.call(&format!("TANIST FENCE g 7 {} 0", "2".repeat(40)))?;
    ensure!(second.starts_with("FENCED 7"), "two leaders in one epoch: {second}");
    let promotion = |epoch: u64| -> Result<String> {
        let [node, run, last, offset] =
            ["node-id", "run-id", "last-epoch", "offset"].map(|field| status(&successor, field));
        Ok(format!("TANIST PROMOTE g {epoch} {leader} {} {} {} {}", node?, run?, last?, offset?))
    };
    ensure!(successor.call(&promotion(8)?)?.starts_with("NOPROMISE"), "promoted without a promise");
    ensure!(successor.request(&promotion(7)?)? == "OK", "not promoted");
    ensure!(successor.call(&promotion(7)?)?.starts_with("NOPROMISE"), "promoted twice");
    successor.request("SET b 2")?;
    for server in [&primary, &other] {
        server.request(&format!("TANIST FOLLOW g 7 127.0.0.1 {} -", successor.addr.port()))?;
        server.wait_for_link()?;
        same_data(&successor, server)?;
        eventually("the replica has the marker", || Ok(status(server, "last-epoch")? == "7"))?;
    }
    ensure!(successor.info("stats", "sync_full")? == "0", "a node did a full resync");
    ensure!(status(&primary, "replid")? == status(&successor, "replid")?, "the histories differ");
    let late = other.call(&format!("TANIST FOLLOW g 6 127.0.0.1 {} -", primary.addr.port()))?;
    ensure!(late.starts_with("FENCED 7"), "followed an old epoch: {late}");
    Ok(())
}
