//! The stage `sessions`: the same clients use two groups, one directly and one through the core of the proxy.
//!
//! W44: both see the same, although only the second has failovers and broken connections, and loses the replies on their way. That
//! includes evictions. W45 is in `abuse`, and W57 in `link`. Races are left to the stage `proxies`; here the seed chooses commands and moments.

mod abuse;
mod clients;
mod link;
mod pair;

use clients::{Client, Path, Twin};
use tanist_types::Rng;

/// A script that is suspended twice, and then sends a message to its own client.
const LONG_SCRIPT: &str =
    "EVAL for~i=1,2500~do~redis.call('PING')~end~return~redis.call('PUBLISH','own','x') 0";

/// Commands of all kinds whose replies depend only on the earlier ones. `#` stands for a small number.
#[rustfmt::skip]
const COMMANDS: &[&str] = &[
    "INCR n#", "GET n#", "SET n# # NX", "SET n# # GET", "GETDEL n#", "APPEND s #", "MSET n1 # n2 #", "MGET n1 n2 n3",
    "RPUSH l# # a", "LPOP l#", "LMOVE l# l1 LEFT RIGHT", "LRANGE l# 0 -1", "RPUSH b #; BLPOP b 0", "SORT l# ALPHA STORE l0",
    "HINCRBY h f# 1", "HGETALL h", "HDEL h f#", "HEXPIRE h 100000 FIELDS 1 f#", "SADD set #", "SREM set #", "SMEMBERS set",
    "ZINCRBY z 1 m#", "ZPOPMIN z", "ZRANGE z 0 -1 WITHSCORES", "GEOADD geo # # m#", "GEOPOS geo m#", "SETBIT bits # 1",
    "BITCOUNT bits", "PFADD sketch #", "PFCOUNT sketch", "XADD x 1-* f #", "XGROUP CREATE x g 0 MKSTREAM", "XLEN x",
    "XREADGROUP GROUP g c# COUNT 1 STREAMS x >", "XACK x g 1-#", "EXPIRE n# 100000", "PERSIST n#", "RENAME n# n1", "TYPE n#",
    "DEL l# s", "SELECT #", "MOVE n# #", "SWAPDB # 0", "DBSIZE", "FLUSHDB", "LPUSH n# a", "GET", "NO-SUCH-COMMAND #",
    "SETRANGE big 40000 #; GET big", "GET big", "GETEX big EX 100000", "CONFIG GET requirepass", "AUTH nobody wrong",
    "MULTI; INCR n#; GET big; PUBLISH own #; EXEC", "MULTI; INCR n#; DISCARD", "MULTI; INCR; EXEC", "PUBLISH own #",
    "SUBSCRIBE c#", "UNSUBSCRIBE c#", "PUBLISH c# x", "PSUBSCRIBE c#*", "PUNSUBSCRIBE c#*", "SSUBSCRIBE c#", "SPUBLISH c# x",
    "CLIENT SETNAME c#", "CLIENT GETNAME", "CLIENT REPLY SKIP; INCR n#", "EVAL return~redis.call('INCR','n#') 0",
    "EVAL_RO return~redis.call('GET','n#') 0", LONG_SCRIPT, "MULTI; PUBLISH own #; $LONG; GET n#; EXEC",
    // The digest is that of this script.
    "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db; SCRIPT LOAD return~1",
    "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0; SCRIPT FLUSH",
    "FUNCTION LOAD $LIBRARY", "FCALL f 0", "FUNCTION FLUSH",
];
const LIBRARY: &str =
    "#!lua~name=l\nredis.register_function('f',function()~return~redis.call('INCR','f')~end)";

/// Runs one seed. Returns the number of comparisons.
pub(crate) fn run(seed: u64) -> Result<u64, String> {
    let (direct, proxied) = (use_group(Path::Direct, seed)?, use_group(Path::Proxied, seed)?);
    match direct.iter().zip(&proxied).find(|(direct, proxied)| direct != proxied) {
        Some(((what, expected), (_, found))) => {
            Err(format!("W44: for '{what}', a session gets {found} instead of {expected}"))
        }
        None => Ok(direct.len() as u64),
    }
}

fn use_group(path: Path, seed: u64) -> Result<Vec<(String, String)>, String> {
    let (twin, rng) = (&mut Twin::new(path, seed), &mut Rng::from_seed(seed));
    let (main, other) = (twin.connect(), twin.connect());
    twin.ask(main, "HELLO 3; SUBSCRIBE own");
    for _ in 0..300 {
        pipeline(twin, main, rng);
        let reply = twin.ask(other, "ECHO own-reply");
        if reply != "own-reply" {
            return Err(format!("W45: on the path {path:?}, another client gets {reply} for its ECHO"));
        }
    }
    twin.ask(main, "MULTI; CONFIG GET requirepass; INCR n1; EXEC");
    [main, other].into_iter().for_each(|client| twin.close(client));
    waiting_clients(twin, rng, seed.is_multiple_of(8));
    subscribers(twin);
    slow_reader(twin, rng);
    abuse::check(twin)?;
    twin.link.failure.take().map_or(Ok(std::mem::take(&mut twin.seen)), Err)
}

/// A client does not read a large reply, while another one continues.
fn slow_reader(twin: &mut Twin, rng: &mut Rng) {
    let (slow, other) = (twin.connect(), twin.connect());
    twin.ask(other, &format!("SETRANGE large {} x", 1_500_000 + rng.below(500_000)));
    twin.send(slow, "GET large");
    twin.send(other, "GET large; DEL large");
    twin.compare(other, "GET beside a client that does not read");
    twin.compare(slow, "GET of a client that reads late");
    [slow, other].into_iter().for_each(|client| twin.close(client));
}

fn pipeline(twin: &mut Twin, client: Client, rng: &mut Rng) {
    let mut draw = |count: usize| rng.below(count as u64) as usize;
    let commands = Vec::from_iter(
        (0..=draw(8)).map(|_| COMMANDS[draw(COMMANDS.len())].replace('#', &draw(4).to_string())),
    );
    let lines = commands.join("; ").replace("$LONG", LONG_SCRIPT).replace("$LIBRARY", LIBRARY);
    twin.send(client, &lines);
    match twin.chance.below(8) {
        0 => twin.interrupt(true),
        1 | 2 => twin.interrupt(false),
        _ => {}
    }
    twin.resume(client);
    // A blocking command may wait for others that resume.
    twin.wait(25);
    twin.compare(client, &lines);
}

/// Clients wait for a list, and resume in any order after its elements have arrived. One is released by its id.
fn waiting_clients(twin: &mut Twin, rng: &mut Rng, has_crowd: bool) {
    let (producer, workers) = (twin.connect(), [(); 5].map(|()| twin.connect()));
    let id = twin.ask(workers[2], "CLIENT ID");
    workers.iter().for_each(|worker| _ = twin.ask(*worker, "BLPOP jobs 0"));
    if has_crowd {
        abuse::fill_records(twin, producer);
    }
    twin.interrupt(true);
    twin.ask(producer, "RPUSH jobs a b");
    let first = rng.below(5) as usize;
    (0..5).rev().for_each(|index| twin.resume(workers[(first + index) % 5]));
    twin.wait(50);
    twin.send(producer, &format!("CLIENT UNBLOCK {}; RPUSH jobs c d", &id[1..]));
    twin.compare(producer, "CLIENT UNBLOCK with an id from before the failover");
    for (index, worker) in workers.into_iter().enumerate() {
        twin.compare(worker, &format!("BLPOP of worker {index}"));
        twin.close(worker);
    }
    twin.close(producer);
}

/// Subscribers are counted before they have resumed, and not after they have left.
fn subscribers(twin: &mut Twin) {
    const COUNT: &str = "PUBSUB NUMSUB news; PUBSUB NUMPAT; PUBSUB CHANNELS n*; PUBLISH news text";
    let (asker, listeners) = (twin.connect(), [(); 3].map(|()| twin.connect()));
    listeners.iter().for_each(|listener| _ = twin.ask(*listener, "SUBSCRIBE news; PSUBSCRIBE n*"));
    for listener in listeners {
        twin.interrupt(true);
        twin.send(asker, COUNT);
        twin.compare(asker, COUNT);
        listeners.iter().for_each(|each| twin.compare(*each, "SUBSCRIBE news"));
        twin.close(listener);
    }
    twin.send(asker, COUNT);
    twin.compare(asker, COUNT);
    twin.close(asker);
}
