//! Replication: full and partial resync, expiry, transactions, chained replicas, promotions.

use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use tanist_client::Client;
use tanist_local::{Server, TIMEOUT};

use super::pair;
use crate::server::{Kind, data, eventually, same_data, start};

/// Writes strings of all encodings to several databases, some with an expiry time.
pub(super) fn fill(server: &Server, keys: usize, tag: &str) -> Result<()> {
    let mut c = server.connect()?;
    for i in 0..keys {
        c.request_line(&format!("SELECT {}", i % 3))?;
        let value = match i % 5 {
            0 => i.to_string(),
            1 => format!("-{}", i * 1_000_003),
            2 => "abc".repeat(i % 200),
            3 => format!("\u{0}\r\n{i}"),
            _ => String::new(),
        };
        let key = format!("{tag}:{i}");
        c.call(&[&b"SET"[..], key.as_bytes(), value.as_bytes()])?;
        if i % 4 == 0 {
            c.request_line(&format!("PEXPIREAT {key} {}", 4_102_444_800_000u64 + i as u64))?;
        }
    }
    Ok(())
}

pub(crate) fn full_and_stream(primary: &Kind, replica: &Kind) -> Result<()> {
    let primary = start(primary, &[])?;
    let replica = start(replica, &[])?;
    fill(&primary, 300, "before")?;
    replica.request("SET gone after-the-sync")?;
    replica.follow(&primary)?;
    same_data(&primary, &replica)?;
    fill(&primary, 300, "after")?;
    let mut c = primary.connect()?;
    for line in
        ["DEL before:0", "APPEND before:3 x", "INCRBY n 5", "GETDEL before:6", "RENAME before:9 moved"]
    {
        c.request_line(line)?;
    }
    c.request_line("SWAPDB 1 2")?;
    same_data(&primary, &replica)?;
    ensure!(!data(&primary)?.is_empty(), "nothing was written");
    c.request_line("FLUSHALL")?;
    same_data(&primary, &replica)?;
    let refused = replica.call("SET x y")?;
    ensure!(refused.starts_with("READONLY"), "a replica accepted a write: {refused}");
    Ok(())
}

pub(crate) fn from_disk(primary: &Kind, replica: &Kind) -> Result<()> {
    let primary = start(primary, &["--repl-diskless-sync", "no"])?;
    let replica = start(replica, &[])?;
    fill(&primary, 500, "k")?;
    replica.follow(&primary)?;
    primary.request("SET last one")?;
    same_data(&primary, &replica)
}

pub(crate) fn partial(primary: &Kind, replica: &Kind) -> Result<()> {
    let (primary, replica) = pair(primary, replica)?;
    fill(&primary, 100, "a")?;
    same_data(&primary, &replica)?;
    let full = primary.info("stats", "sync_full")?;
    primary.request("CLIENT KILL TYPE replica")?;
    fill(&primary, 100, "b")?;
    replica.wait_for_link()?;
    same_data(&primary, &replica)?;
    ensure!(primary.info("stats", "sync_full")? == full, "there was a full sync");
    ensure!(primary.info("stats", "sync_partial_ok")? != "0", "there was no partial sync");
    Ok(())
}

pub(crate) fn expiry(primary: &Kind, replica: &Kind) -> Result<()> {
    let (primary, replica) = pair(primary, replica)?;
    let mut c = primary.connect()?;
    c.request_line("SET soon 1 PX 2000")?;
    c.request_line("SET later 1 EX 1000")?;
    c.request_line("SET kept 1")?;
    c.request_line("PEXPIRE kept 500000")?;
    c.request_line("PERSIST kept")?;
    same_data(&primary, &replica)?;
    ensure!(replica.request("DBSIZE")? == "3", "the replica lacks keys");
    eventually("the expired key is gone from the replica", || Ok(replica.request("DBSIZE")? == "2"))?;
    same_data(&primary, &replica)
}

pub(crate) fn transactions(primary: &Kind, replica: &Kind) -> Result<()> {
    let (primary, replica) = pair(primary, replica)?;
    let mut c = primary.connect()?;
    for i in 0..20 {
        for line in
            ["MULTI", &format!("SET a {i}"), "SELECT 1", &format!("SET b {i}"), "SELECT 0", "INCR n", "EXEC"]
        {
            c.request_line(line)?;
        }
    }
    same_data(&primary, &replica)?;
    ensure!(replica.request("GET n")? == "20", "the transactions were not all applied");
    Ok(())
}

pub(crate) fn under_load(primary: &Kind, replica: &Kind) -> Result<()> {
    let primary = start(primary, &[])?;
    let replica = start(replica, &[])?;
    fill(&primary, 3000, "old")?;
    let addr = primary.addr;
    let writer = std::thread::spawn(move || -> Result<()> {
        let mut c = Client::connect(addr, TIMEOUT)?;
        let until = std::time::Instant::now() + Duration::from_millis(1500);
        let mut i = 0;
        while std::time::Instant::now() < until {
            i += 1;
            c.request_line(&format!("SET old:{} changed-{i}", i % 3000))?;
            c.request_line(&format!("SET new:{i} {i}"))?;
            c.request_line(&format!("DEL new:{}", i / 2))?;
        }
        Ok(())
    });
    std::thread::sleep(Duration::from_millis(200));
    replica.follow(&primary)?;
    primary.request("CLIENT KILL TYPE replica")?;
    replica.wait_for_link()?;
    writer.join().map_err(|_| anyhow!("the writer panicked"))??;
    same_data(&primary, &replica)
}

pub(crate) fn password(primary: &Kind, replica: &Kind) -> Result<()> {
    let primary = start(primary, &["--requirepass", "s3cret"])?;
    let replica = start(replica, &["--masterauth", "wrong"])?;
    replica.request(&format!("REPLICAOF 127.0.0.1 {}", primary.addr.port()))?;
    std::thread::sleep(Duration::from_millis(300));
    ensure!(!replica.request("ROLE")?.contains(" connected "), "connected with a wrong password");
    replica.request("CONFIG SET masterauth s3cret")?;
    replica.wait_for_link()?;
    let mut c = primary.connect()?;
    c.request_line("AUTH s3cret")?;
    c.request_line("SET k v")?;
    eventually("the key is there", || Ok(replica.request("GET k")? == "v"))
}

pub(crate) fn wait(primary: &Kind, replica: &Kind) -> Result<()> {
    let (primary, _replica) = pair(primary, replica)?;
    let mut c = primary.connect()?;
    for i in 0..5 {
        c.request_line(&format!("SET k {i}"))?;
        let count = c.request_line("WAIT 1 5000")?;
        ensure!(count == "1", "WAIT counted {count}");
    }
    let count = c.request_line("WAIT 2 100")?;
    ensure!(count == "1", "WAIT for two counted {count}");
    Ok(())
}

pub(crate) fn chain(top: &Kind, middle: &Kind, bottom: &Kind) -> Result<()> {
    let (top, middle) = pair(top, middle)?;
    let bottom = start(bottom, &[])?;
    fill(&top, 100, "a")?;
    bottom.follow(&middle)?;
    fill(&top, 100, "b")?;
    same_data(&top, &bottom)?;
    // Only the link of the middle node is cut; the last one must not need a full resync.
    let full = middle.info("stats", "sync_full")?;
    top.request("CLIENT KILL TYPE replica")?;
    fill(&top, 100, "c")?;
    same_data(&top, &middle)?;
    same_data(&top, &bottom)?;
    ensure!(middle.info("stats", "sync_full")? == full, "the last node did a full resync");
    Ok(())
}

/// The primary dies, the replica `successor` is promoted, and the other replica continues from it without a full
/// resync.
pub(crate) fn promotion(primary: &Kind, successor: &Kind, other: &Kind) -> Result<()> {
    let (mut primary, successor) = pair(primary, successor)?;
    let other = start(other, &[])?;
    other.follow(&primary)?;
    fill(&primary, 200, "a")?;
    same_data(&primary, &successor)?;
    same_data(&primary, &other)?;
    primary.process.kill();
    successor.request("REPLICAOF NO ONE")?;
    successor.request("SET after promotion")?;
    other.follow(&successor)?;
    fill(&successor, 50, "b")?;
    same_data(&successor, &other)?;
    ensure!(successor.info("stats", "sync_full")? == "0", "the other replica did a full resync");
    ensure!(successor.info("stats", "sync_partial_ok")? == "1", "there was no partial sync");
    Ok(())
}

pub(crate) fn failover(primary: &Kind, replica: &Kind) -> Result<()> {
    let (primary, replica) = pair(primary, replica)?;
    fill(&primary, 100, "a")?;
    eventually("the replica is online", || {
        Ok(primary.info("replication", "slave0")?.contains("state=online"))
    })?;
    primary.request(&format!("FAILOVER TO 127.0.0.1 {} TIMEOUT 5000", replica.addr.port()))?;
    eventually("the roles have changed", || {
        Ok(replica.request("ROLE")?.starts_with("master") && primary.request("ROLE")?.contains(" connected "))
    })
    .map_err(|e| anyhow!("{e:#}\n{}\n  --\n{}", primary.process.log_tail(), replica.process.log_tail()))?;
    replica.request("SET after failover")?;
    same_data(&replica, &primary)?;
    ensure!(replica.info("stats", "sync_full")? == "0", "the old primary did a full resync");
    Ok(())
}

pub(crate) fn min_replicas(primary: &Kind, replica: &Kind) -> Result<()> {
    let primary = start(primary, &["--min-replicas-to-write", "1"])?;
    let refused = primary.call("SET a 1")?;
    ensure!(refused.starts_with("NOREPLICAS"), "a write without replicas was accepted: {refused}");
    let mut replica = start(replica, &[])?;
    replica.follow(&primary)?;
    eventually("writes are accepted", || Ok(primary.call("SET a 1")? == "OK"))?;
    replica.process.kill();
    eventually("writes are refused again", || Ok(primary.call("SET a 1")?.starts_with("NOREPLICAS")))
}
