//! How the cost of one item grows with their number, for the things of which a node or a connection can have many.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tanist_client::Client;
use tanist_local::Server;

use super::{Contender, Sample, Setting};

/// Commands that create, use and remove an item. One with `@` runs for each item, whose number replaces that sign.
/// Tildes stand for spaces within an argument.
type Steps = &'static [&'static str];

/// One connection has all items.
const OF_ONE_CLIENT: &[(&str, Steps)] = &[
    ("keys", &["SET k@ v EX 999", "GET k@", "DEL k@"]),
    ("expiring-fields", &["HSET h f@ v", "HEXPIRE h 999@ FIELDS 1 f@", "HDEL h f@"]),
    ("channels", &["SUBSCRIBE c@", "UNSUBSCRIBE c@"]),
    ("shard-channels", &["SSUBSCRIBE c@", "SUNSUBSCRIBE c@"]),
    ("patterns", &["PSUBSCRIBE c@*", "PUNSUBSCRIBE c@*"]),
    ("watched-keys", &["WATCH k@", "SET k@ v", "UNWATCH"]),
    ("queued-commands", &["MULTI", "SET k@ v", "EXEC"]),
    ("tracked-keys", &["CLIENT TRACKING on NOLOOP", "GET k@", "SET k@ v"]),
    ("prefixes", &["CLIENT TRACKING on BCAST NOLOOP PREFIX k@:", "SET k@: v"]),
    ("scripts", &["SCRIPT LOAD return~@", "EVAL return~@ 0", "EVAL return~-@ 0"]),
    (
        "libraries",
        &[
            "FUNCTION LOAD #!lua~name=l@\nredis.register_function('f@',function()~end)",
            "FCALL f@ 0",
            "FUNCTION DELETE l@",
        ],
    ),
    ("users", &["ACL SETUSER u@ on >p +get", "ACL GETUSER u@", "ACL DELUSER u@"]),
    (
        "stream-groups",
        &["XADD s 1 f v", "XGROUP CREATE s g@ 0", "XREADGROUP GROUP g@ c STREAMS s >", "XGROUP DESTROY s g@"],
    ),
    (
        "consumers",
        &[
            "XGROUP CREATE s g 0 MKSTREAM",
            "XADD s @ f v",
            "XREADGROUP GROUP g c@ COUNT 1 STREAMS s >",
            "XGROUP DELCONSUMER s g c@",
        ],
    ),
    (
        "pending-entries",
        &[
            "XGROUP CREATE s g 0 MKSTREAM",
            "XADD s @ f v",
            "XREADGROUP GROUP g c COUNT 1 STREAMS s >",
            "XCLAIM s g d 0 @",
            "XACK s g @",
        ],
    ),
];

/// Each item is a connection that sends the first command. Another connection sends the rest, and then all of them close.
const OF_MANY_CLIENTS: &[(&str, Steps)] = &[
    ("clients", &["CLIENT SETNAME c@", "SET k@ v"]),
    ("subscribers", &["SUBSCRIBE all c@", "PUBLISH c@ m"]),
    ("pattern-subscribers", &["PSUBSCRIBE all*", "PUBLISH all m"]),
    ("watchers", &["WATCH k", "SET k @"]),
    ("served-waiters", &["BLPOP k 999", "RPUSH k @"]),
    ("leaving-waiters", &["BLPOP k 0"]),
    ("stream-readers", &["XREAD BLOCK 0 STREAMS s@ 0", "XADD s@ 1 f v"]),
    ("replica-waiters", &["WAIT 1 0", "SET k@ v"]),
    ("tracked-prefixes", &["CLIENT TRACKING on BCAST PREFIX k@:", "SET k@: v"]),
];

const BATCH: usize = 100;

/// Does the steps for this many items.
type Work = fn(&Server, Steps, usize) -> Result<()>;

pub(super) fn growth(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let mut samples = Vec::new();
    for (rows, work, few) in [(OF_ONE_CLIENT, one_client as Work, 1000), (OF_MANY_CLIENTS, many_clients, 800)]
    {
        let few = if setting.quick { few / 10 } else { few };
        for (name, steps) in rows {
            let cost = |count: usize| -> Result<f64> {
                let server = setting.start(contender, 0, &[])?;
                let before = server.process.cpu()?;
                work(&server, steps, count).context(*name)?;
                Ok(server.process.cpu()?.saturating_sub(before).as_secs_f64() / count as f64)
            };
            match cost(few) {
                // A peer may lack the command.
                Err(_) if !contender.own() => {}
                base => {
                    samples.push(Sample { row: format!("growth-{name}"), value: cost(few * 10)? / base? })
                }
            }
        }
    }
    Ok(samples)
}

fn queue(client: &mut Client, step: &str, item: usize) {
    let words: Vec<String> =
        step.split(' ').map(|word| word.replace('@', &item.to_string()).replace('~', " ")).collect();
    client.queue(&words.iter().map(String::as_bytes).collect::<Vec<_>>());
}

fn one_client(server: &Server, steps: Steps, count: usize) -> Result<()> {
    let mut client = server.connect()?;
    for step in steps {
        let items: Vec<usize> = (1..=if step.contains('@') { count } else { 1 }).collect();
        for batch in items.chunks(BATCH) {
            batch.iter().for_each(|item| queue(&mut client, step, *item));
            client.complete(batch.len())?;
        }
    }
    Ok(())
}

fn many_clients(server: &Server, steps: Steps, count: usize) -> Result<()> {
    let (mut observer, mut clients) = (server.connect()?, Vec::new());
    for item in 1..=count {
        let mut client = server.connect().context("raise `ulimit -n` to 10000")?;
        queue(&mut client, "PING", item);
        queue(&mut client, steps[0], item);
        client.complete(1)?;
        clients.push(client);
    }
    one_client(server, &steps[1..], count)?;
    drop(clients);
    while observer.info("clients")?.get("connected_clients").is_some_and(|count| count != "1") {
        sleep(Duration::from_millis(100));
    }
    Ok(())
}
