//! One server continues with the append-only file of another.

use anyhow::{Result, anyhow};
use tanist_local::{Server, TIMEOUT};

use crate::server::{Kind, eventually, start};

const ON: &[&str] = &["--appendonly", "yes", "--enable-debug-command", "yes"];

/// `first` writes, is killed and replaced by `second` in the same directory, which is replaced by `first` again.
pub(super) fn taken_over(first: &Kind, second: &Kind) -> Result<()> {
    // Redis 7.0 cannot read the snapshots of later versions, but their commands.
    let is_old = [first, second].into_iter().any(|kind| kind.version().starts_with("7.0."));
    let commands: &[&str] = if is_old { &["--aof-use-rdb-preamble", "no"] } else { &[] };
    let mut server = start(first, &[ON, commands].concat())?;
    for round in 0..3 {
        write(&server, round)?;
        if round == 1 {
            rewrite(&server)?;
            write(&server, 10)?;
        }
        let before = server.request("DEBUG DIGEST")?;
        let next = if round % 2 == 0 { second } else { first };
        server.replace_program(&next.program);
        server.restart(TIMEOUT)?;
        // A key that expired meanwhile may still have to be removed.
        eventually(&format!("{} has the same data", next.name), || {
            Ok(server.request("DEBUG DIGEST")? == before)
        })
        .map_err(|e| anyhow!("round {round}: {e:#}\n{}", server.process.log_tail()))?;
    }
    Ok(())
}

fn rewrite(server: &Server) -> Result<()> {
    server.request("BGREWRITEAOF")?;
    eventually("the rewrite ends", || Ok(server.info("persistence", "aof_rewrite_in_progress")? == "0"))
}

/// Changes keys of every type in several databases.
fn write(server: &Server, round: u32) -> Result<()> {
    let mut client = server.connect()?;
    for line in [
        "SELECT 2",
        "INCR counter",
        "APPEND text x",
        "MULTI",
        "RPUSH list a b c",
        "SELECT 3",
        "LPUSH list 1",
        "EXEC",
        "SADD set a b 3",
        "ZADD sorted 1.5 a inf b",
        "HSET hash f 1 g 2",
        "XADD stream * f v",
        "PFADD sketch a b",
        "SET expiring 1 EX 1000",
        "SET gone 1 PX 1",
        "EVAL return(redis.call('INCR','by-script')) 0",
        "SETRANGE binary 5 x",
        "DEL text",
    ] {
        client.request_line(line)?;
    }
    client.request_line(&format!("SET round:{round} 1"))?;
    // A sync takes place meanwhile; the process is killed afterwards.
    std::thread::sleep(std::time::Duration::from_millis(50));
    // Reading removes the expired key, which the digest would still contain.
    client.request_line("EXISTS gone")?;
    Ok(())
}
