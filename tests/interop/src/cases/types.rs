//! All types at once: many clients send random writes, and both nodes must end with the same digest.

use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use tanist_client::{Client, Value};
use tanist_local::{Server, TIMEOUT, within};
use tanist_types::Rng;

use crate::server::{Kind, eventually, start};

/// Number of concurrent clients, and of commands that each sends before and after the replica attaches.
const CLIENTS: u64 = 4;
const COMMANDS: usize = 4000;

const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);

/// Keys per type; few, so that the clients change the same ones.
const KEYS: u64 = 8;

fn pick<'a>(rng: &mut Rng, from: &[&'a str]) -> &'a str {
    from[rng.below(from.len() as u64) as usize]
}

fn element(rng: &mut Rng) -> String {
    match rng.below(8) {
        0..3 => (rng.below(2000) as i64 - 1000).to_string(),
        7 => format!("{}-{}", "long".repeat(20), rng.below(50)),
        _ => format!("e{}", rng.below(150)),
    }
}

/// Command templates by type. `K` is a key of the type, `L` a key of any type, `E` an element, `N` a small
/// number.
const FORMS: &[(&str, &[&str])] = &[
    (
        "list",
        &[
            "LPUSH K E E E",
            "RPUSH K E E",
            "LPOP K N",
            "RPOP K",
            "LINSERT K BEFORE E E",
            "LSET K N E",
            "LREM K N E",
            "LTRIM K 0 150",
            "LMOVE K K LEFT RIGHT",
            "RPOPLPUSH K K",
            "SORT K ALPHA LIMIT 0 20 STORE K",
        ],
    ),
    ("hash", &["HSET K E E E E", "HSETNX K E E", "HDEL K E E", "HINCRBY K n N", "HINCRBYFLOAT K f 0.25"]),
    (
        "set",
        &[
            "SADD K E E E",
            "SADD K N N",
            "SREM K E E",
            "SPOP K",
            "SPOP K N",
            "SMOVE K K E",
            "SINTERSTORE K K K",
            "SUNIONSTORE K K K",
            "SDIFFSTORE K K K",
        ],
    ),
    (
        "zset",
        &[
            "ZADD K N E N E",
            "ZADD K GT N E",
            "ZADD K N.125 E",
            "ZINCRBY K N E",
            "ZREM K E E",
            "ZPOPMIN K",
            "ZPOPMAX K N",
            "ZREMRANGEBYRANK K 0 0",
            "ZREMRANGEBYSCORE K 3 4",
            "ZUNIONSTORE K 2 K K WEIGHTS 1 0.5",
            "ZINTERSTORE K 2 K K AGGREGATE MAX",
            "ZRANGESTORE K K 0 60",
        ],
    ),
    (
        "string",
        &[
            "SET K E",
            "SET K N EX 900",
            "APPEND K E",
            "INCRBY K N",
            "INCRBYFLOAT K 0.5",
            "SETRANGE K N E",
            "SETBIT K N 1",
            "BITFIELD K SET u8 N N INCRBY i5 3 N OVERFLOW SAT INCRBY u4 9 N",
            "BITOP XOR K K K",
            "GETEX K PERSIST",
            "GETDEL K",
            "SETRANGE K 300 E",
        ],
    ),
    ("hll", &["PFADD K E E E E", "PFMERGE K K K"]),
    (
        "stream",
        &[
            "XADD K * E E",
            "XADD K MAXLEN 60 * E E E E",
            "XTRIM K MAXLEN ~ 40",
            "XGROUP CREATE K g 0 MKSTREAM",
            "XREADGROUP GROUP g c COUNT 3 STREAMS K >",
            "XREADGROUP GROUP g d NOACK COUNT 2 STREAMS K >",
            "XAUTOCLAIM K g d 0 0 COUNT 2",
            "XGROUP DELCONSUMER K g c",
        ],
    ),
    (
        "any",
        &[
            "DEL L",
            "UNLINK L",
            "RENAME L L",
            "COPY L L REPLACE",
            "EXPIRE L 1000",
            "PEXPIRE L 40",
            "PERSIST L",
            "MOVE L 1",
        ],
    ),
    (
        "script",
        &[
            "EVAL redis.call('RPUSH',KEYS[1],ARGV[1]);redis.call('INCR',KEYS[2]);return{redis.call('SPOP',KEYS[3])} 3 list:1 count set:1 E",
            "EVAL for~i=1,20~do~redis.call('ZADD',KEYS[1],i,ARGV[1]..i)end~return~redis.call('TIME')[1] 1 zset:2 E",
        ],
    ),
];

/// Returns a random command. Some keys hold another type than the command expects.
fn command(rng: &mut Rng) -> Vec<String> {
    let (kind, forms) = FORMS[rng.below(FORMS.len() as u64) as usize];
    let form = pick(rng, forms);
    let key = |rng: &mut Rng, kind: &str| format!("{kind}:{}", rng.below(KEYS));
    form.split(' ')
        .map(|word| match word {
            "K" => key(rng, kind),
            "L" => {
                let kind = pick(rng, &["list", "hash", "set", "zset", "string", "hll", "stream"]);
                key(rng, kind)
            }
            "E" => element(rng),
            "N" => (1 + rng.below(9)).to_string(),
            "N.125" => format!("{}.125", rng.below(9)),
            // A script is one argument.
            other => other.replace('~', " "),
        })
        .collect()
}

/// Sends random commands, some in transactions. Returns how many succeeded.
fn write(port: u16, seed: u64) -> Result<usize> {
    let mut client = Client::connect(tanist_local::ports::local(port), TIMEOUT)?;
    let mut rng = Rng::from_seed(seed);
    let mut succeeded = 0;
    for _ in 0..COMMANDS / 50 {
        let mut replies = 0;
        for at in 0..50 {
            let mut send = |words: &[&str]| {
                let words: Vec<&[u8]> = words.iter().map(|word| word.as_bytes()).collect();
                client.queue(&words);
                replies += 1;
            };
            if at % 10 == 0 {
                send(&["MULTI"]);
            }
            let words = command(&mut rng);
            send(&words.iter().map(String::as_str).collect::<Vec<_>>());
            if at % 10 == 4 {
                send(&["EXEC"]);
            }
        }
        client.flush()?;
        for _ in 0..replies {
            succeeded += usize::from(!matches!(client.read()?, Value::Error(_)));
        }
    }
    Ok(succeeded)
}

/// Blocks for list elements, so that some writes serve a blocked client.
fn wait_for_elements(port: u16, times: usize) -> Result<usize> {
    let mut client = Client::connect(tanist_local::ports::local(port), TIMEOUT)?;
    for at in 0..times {
        let line = match at % 3 {
            0 => "BLPOP list:1 list:2 0.05",
            1 => "BLMOVE list:3 list:4 RIGHT LEFT 0.05",
            _ => "BRPOP list:5 0.05",
        };
        // Keys of another type cause errors; ignore them.
        client.call_line(line)?;
    }
    Ok(0)
}

/// Runs all clients at once.
fn stress(primary: &Server, round: u64) -> Result<()> {
    let port = primary.addr.port();
    let writers: Vec<_> =
        (0..CLIENTS).map(|client| thread::spawn(move || write(port, round * 1000 + client))).collect();
    let waiter = thread::spawn(move || wait_for_elements(port, 60));
    let mut succeeded = 0;
    for writer in writers {
        succeeded += writer.join().map_err(|_| anyhow!("a client failed"))??;
    }
    waiter.join().map_err(|_| anyhow!("a client failed"))??;
    // If fewer succeed, the test proves little.
    let min = CLIENTS as usize * COMMANDS / 2;
    ensure!(succeeded > min, "only {succeeded} commands succeeded");
    Ok(())
}

fn same_digest(primary: &Server, replica: &Server) -> Result<()> {
    // On a busy machine the replica lags, and each digest would delay it further.
    let offset =
        |server: &Server| anyhow::Ok(server.info("replication", "master_repl_offset")?.parse::<u64>()?);
    let end = offset(primary)?;
    within(CATCH_UP_TIMEOUT, "the replica catches up", || Ok(offset(replica)? >= end))?;
    let digest = |server: &Server| server.request("DEBUG DIGEST");
    eventually("both have the same digest", || Ok(digest(primary)? == digest(replica)?)).map_err(|e| {
        let differ = describe_differences(primary, replica).unwrap_or_else(|e| e.to_string());
        anyhow!("{e:#}\n    {differ}")
    })
}

/// Lists the keys that differ, for the report.
fn describe_differences(primary: &Server, replica: &Server) -> Result<String> {
    let (mut a, mut b) = (primary.connect()?, replica.connect()?);
    let mut out = Vec::new();
    for db in [1, 0] {
        for client in [&mut a, &mut b] {
            client.request_line(&format!("SELECT {db}"))?;
        }
        let keys = FORMS.iter().flat_map(|(kind, _)| (0..KEYS).map(move |at| format!("{kind}:{at}")));
        for key in keys.chain(["count".to_owned()]) {
            let line = format!("DEBUG DIGEST-VALUE {key}");
            if a.call_line(&line)? != b.call_line(&line)? {
                let describe = |client: &mut Client| {
                    let [kind, time, payload] =
                        ["TYPE", "PTTL", "DUMP"].map(|name| client.call_line(&format!("{name} {key}")));
                    anyhow::Ok(format!("{} with PTTL {}: {:?}", kind?, time?, payload?))
                };
                out.push(format!(
                    "{key} in database {db} ({} against {})",
                    describe(&mut a)?,
                    describe(&mut b)?
                ));
            }
        }
    }
    Ok(format!(
        "different: {}; keys: {} and {}",
        out.join(", "),
        a.call_line("DBSIZE")?,
        b.call_line("DBSIZE")?
    ))
}

pub(crate) fn every_type(primary: &Kind, replica: &Kind) -> Result<()> {
    let debug = ["--enable-debug-command", "yes"];
    let (primary, replica) = (start(primary, &debug)?, start(replica, &debug)?);
    stress(&primary, 1)?;
    replica.follow(&primary)?;
    same_digest(&primary, &replica)?;
    stress(&primary, 2)?;
    same_digest(&primary, &replica)?;
    // Only the primary evicts; replicas apply its deletions.
    primary.request("CONFIG SET maxmemory-policy allkeys-random")?;
    let mut client = primary.connect()?;
    let field_value = |field: &str| -> Result<u64> {
        let text = primary.info("memory", field)?;
        text.parse().map_err(|_| anyhow!("{field} is {text}"))
    };
    // Recently freed memory may still be counted, so lower the limit until keys are evicted.
    for round in 0..50 {
        let counted = field_value("used_memory")?.saturating_sub(field_value("mem_not_counted_for_evict")?);
        primary.request(&format!("CONFIG SET maxmemory {}", counted.max(100_001) - 100_000))?;
        for at in 0..500 {
            // May fail with an out of memory error, which is not replicated.
            client.call_line(&format!("SET more:{round}:{at} {}", "x".repeat(300)))?;
        }
        if primary.info("stats", "evicted_keys")? != "0" {
            break;
        }
    }
    ensure!(primary.info("stats", "evicted_keys")? != "0", "nothing was evicted");
    primary.request("CONFIG SET maxmemory 0")?;
    same_digest(&primary, &replica)
}

/// Full resync of a hash with expiring fields. A replica that supports them gets the expiry; others delete
/// the field when the primary does.
pub(crate) fn expiring_fields(primary: &Kind, replica: &Kind) -> Result<()> {
    let (primary, replica) = (start(primary, &[])?, start(replica, &[])?);
    primary.request("HSET h stays 1 goes 2 later 3")?;
    if primary.call("HPEXPIRE h 1000 FIELDS 1 goes")?.starts_with("ERR unknown command") {
        return Ok(());
    }
    primary.request("HEXPIRE h 1000 FIELDS 1 later")?;
    replica.follow(&primary)?;
    let is_valkey = |server: &Server| anyhow::Ok(server.request("INFO server")?.contains("valkey_version:9"));
    let is_ours = |server: &Server| anyhow::Ok(server.request("INFO server")?.contains("tanist_version:"));
    if is_valkey(&replica)?
        || is_ours(&replica)?
        || replica.request("INFO server")?.contains("redis_version:8")
    {
        let left: i64 =
            replica.request("HTTL h FIELDS 1 later")?.trim_matches(['[', ']', ':']).parse().unwrap_or(-9);
        ensure!((900..=1000).contains(&left), "the replica's field has {left} seconds left");
    }
    eventually("the field is gone on the replica", || Ok(replica.request("HLEN h")?.ends_with('2')))
}
