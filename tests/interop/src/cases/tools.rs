//! Tools of Redis and Valkey with a Tanist server.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, anyhow, ensure};
use tanist_local::TIMEOUT;

use super::pair;
use crate::server::{Kind, same_data, start};

/// Returns the path of a tool in the directory of the peer's server.
pub(super) fn tool(peer: &Kind, name: &str) -> PathBuf {
    let server = peer.program.file_name().map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
    peer.program.with_file_name(server.replace("server", name))
}

/// Runs a tool that must succeed, and returns its output.
pub(super) fn run(program: PathBuf, args: &[&str]) -> Result<String> {
    let output =
        Command::new(&program).args(args).output().map_err(|e| anyhow!("{}: {e:#}", program.display()))?;
    let text =
        String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "{}", text);
    Ok(text)
}

/// The peer's server loads a snapshot downloaded by the peer's `redis-cli`.
pub(crate) fn rdb(ours: &Kind, theirs: &Kind) -> Result<()> {
    let server = start(ours, &[])?;
    let mut c = server.connect()?;
    for i in 0..500 {
        c.request_line(&format!("SET key:{i} {}", "value".repeat(i % 40)))?;
    }
    let reader = start(theirs, &["--dbfilename", "fetched.rdb"])?;
    let file = reader.dir.join("fetched.rdb");
    run(tool(theirs, "cli"), &["-p", &server.addr.port().to_string(), "--rdb", &file.to_string_lossy()])?;
    let mut reader = reader;
    reader.restart(TIMEOUT)?;
    same_data(&server, &reader)?;
    ensure!(server.request("ROLE")?.starts_with("master"), "the download changed the server's role");
    Ok(())
}

/// A downloaded snapshot includes the expiry of hash fields. Redis cannot read those of Valkey 9, so Tanist
/// loads it.
pub(crate) fn rdb_of_expiring_fields(ours: &Kind, theirs: &Kind) -> Result<()> {
    let server = start(ours, &[])?;
    server.request("HSET h f 1")?;
    server.request("HEXPIRE h 1000 FIELDS 1 f")?;
    let mut reader = start(ours, &["--dbfilename", "fetched.rdb"])?;
    let file = reader.dir.join("fetched.rdb");
    run(tool(theirs, "cli"), &["-p", &server.addr.port().to_string(), "--rdb", &file.to_string_lossy()])?;
    reader.restart(TIMEOUT)?;
    let (was, is) =
        (server.request("HPEXPIRETIME h FIELDS 1 f")?, reader.request("HPEXPIRETIME h FIELDS 1 f")?);
    ensure!(was == is, "the field expires at {is}, not {was}");
    Ok(())
}

/// The peer's benchmark runs, and the replica has the same data at the end.
pub(crate) fn benchmark(ours: &Kind, theirs: &Kind) -> Result<()> {
    let (primary, replica) = pair(ours, theirs)?;
    let port = primary.addr.port().to_string();
    let args =
        ["-p", &port, "-t", "set,incr,mset", "-n", "20000", "-r", "1000", "-P", "16", "-c", "10", "-q"];
    run(tool(theirs, "benchmark"), &args)?;
    ensure!(primary.request("DBSIZE")? != "0", "nothing was written");
    same_data(&primary, &replica)
}
