//! Random commands that change data. A word that begins with `%` is replaced by a random value.

use tanist_types::Rng;

/// Every command that can be logged, in the forms that are logged differently.
pub(super) const TEMPLATES: &str = "\
    SET %s %v|SET %s %v PX %ms|SET %s %v NX|SET %s %v XX KEEPTTL|SET %s %v GET PXAT %at|SET %s %v IFEQ %v|SETNX %s %v|\
    SETEX %s 1 %v|PSETEX %s %ms %v|GETSET %s %v|GETDEL %s|GETEX %s PX %ms|GETEX %s PERSIST|DELIFEQ %s %v|\
    MSET %s %v %s %v|MSETNX %s %v %s %v|MSETEX 2 %s %v %s %v PX %ms|MSETEX 1 %s %v NX KEEPTTL|APPEND %s %v|\
    SETRANGE %s %n %v|SETRANGE %s 2000 x|INCR %s|DECR %s|INCRBY %s %n|DECRBY %s %n|INCRBYFLOAT %s 0.1|\
    SET w_%v %n PX %ms|SETBIT %s %n 1|SETBIT %s 20000 1|BITOP XOR %s %s %s|BITOP NOT %s %s|\
    BITFIELD %s OVERFLOW FAIL INCRBY u2 %n %n|PFADD %p %v %v|PFMERGE %p %p %p|PFCOUNT %p|PFDEBUG TODENSE %p|\
    DEL %k %k|UNLINK %k|EXPIRE %k 1|PEXPIRE %k %ms|PEXPIRE %k %ms|PEXPIRE %k %ms|PEXPIRE %k %ms GT|PEXPIRE %k %ms NX|\
    PEXPIREAT %k %at|EXPIREAT %k -5|PERSIST %k|RENAME %k %k|RENAMENX %k %k|MOVE %k %db|COPY %k %k|\
    COPY %k %k DB %db REPLACE|RESTORE %k %ms %dump|RESTORE %k 0 %dump REPLACE|RESTORE %k %at %dump REPLACE ABSTTL|\
    RESTORE-ASKING %k %ms %dump REPLACE|SELECT %db|SWAPDB 0 1|\
    SORT %l ALPHA STORE %l|SORT %e BY none LIMIT 0 2 STORE %l|SORT %e BY w_* ALPHA LIMIT 1 2 STORE %l|\
    SORT %z BY w_* GET w_* GET # STORE %l|SORT %l ALPHA GET h_*->f STORE %l|SORT %e BY h_*->f STORE %l|\
    SORT %l BY h_*->f ALPHA DESC STORE %k|HSETEX h_%v PX %ms FIELDS 1 f %n|HSETEX h_%v PX %ms FIELDS 1 f %n|\
    LPUSH %l %v %v|RPUSH %l %v %v %v|LPUSHX %l %v|RPUSHX %l %v|LPOP %l|RPOP %l 2|LSET %l 1 %v|LREM %l 0 %v|\
    LINSERT %l BEFORE %v %v|LTRIM %l 1 -1|LMOVE %l %l LEFT RIGHT|RPOPLPUSH %l %l|LMPOP 2 %l %l LEFT COUNT 2|\
    BLPOP %l %l 0|BRPOP %l %l 0|BLMOVE %l %l LEFT LEFT 0|BRPOPLPUSH %l %l 0|BLMPOP 0 2 %l %l RIGHT|\
    SADD %e %v %v %v %v|SADD %e %v %v|SREM %e %v|SPOP %e|SPOP %e 2|SMOVE %e %e %v|SINTERSTORE %e %e %e|\
    SUNIONSTORE %e %e %e|SDIFFSTORE %e %e %e|\
    HSET %h %v %v %v %v|HMSET %h %v %v|HSETNX %h %v %v|HDEL %h %v %v|HINCRBY %h %v %n|HINCRBYFLOAT %h %v 0.1|\
    HSETEX %h PX %ms FIELDS 2 %v %v %v %v|HSETEX %h FNX KEEPTTL FIELDS 1 %v %v|HSETEX %h FXX PXAT %at FIELDS 1 %v %v|\
    HGETEX %h PX %ms FIELDS 2 %v %v|HGETEX %h PERSIST FIELDS 2 %v %v|HGETDEL %h FIELDS 2 %v %v|\
    HEXPIRE %h 1 NX FIELDS 1 %v|HPEXPIRE %h %ms FIELDS 3 %v %v %v|HPEXPIREAT %h %at LT FIELDS 2 %v %v|\
    HEXPIREAT %h 5 FIELDS 1 %v|HPERSIST %h FIELDS 2 %v %v|\
    ZADD %z %f %v %f %v %f %v %f %v|ZADD %z %f %v %f %v %f %v|ZADD %z GT CH %f %v|ZADD %z XX INCR %f %v|ZINCRBY %z %f %v|\
    ZREM %z %v|ZREMRANGEBYRANK %z 0 0|ZREMRANGEBYSCORE %z %f %f|ZREMRANGEBYLEX %z [%v [%v|ZREMRANGEBYLEX %z (%v +|\
    ZRANGESTORE %z %z [%v + BYLEX|ZRANGESTORE %z %z [%v - BYLEX REV LIMIT 1 2|ZRANGESTORE %z %z %f %f BYSCORE|\
    ZUNIONSTORE %z 3 %z %e %z WEIGHTS %f 0.1 3|ZINTERSTORE %z 2 %z %z AGGREGATE MIN|ZDIFFSTORE %z 2 %z %e|\
    ZPOPMIN %z|ZPOPMAX %z 2|ZMPOP 2 %z %z MIN|BZPOPMIN %z %z 0|BZPOPMAX %z %z 0|BZMPOP 0 2 %z %z MAX COUNT 2|\
    GEOADD %z %n %n %v %n %n %v|GEOSEARCHSTORE %z %z FROMLONLAT 2 2 BYRADIUS 400 km COUNT 2 ANY STOREDIST|\
    GEORADIUS %z 1 1 500 km STORE %z|GEORADIUSBYMEMBER %z %v 500 km COUNT 2 STORE %z|\
    XADD %x * a %v|XADD %x * a %v|XADD %x * a %v|XADD %x MAXLEN ~ 2 * a %v|XADD %x NOMKSTREAM MINID ~ %at LIMIT 2 * a %v|\
    XADD %x %at-* a %v|XTRIM %x MAXLEN ~ 1|XTRIM %x MINID ~ %at|XTRIM %x MAXLEN 2|XDEL %x %id|XSETID %x %at|\
    XGROUP CREATE %x g 0 MKSTREAM|XGROUP CREATE %x g $|XGROUP SETID %x g 0|XGROUP DESTROY %x g|\
    XGROUP CREATECONSUMER %x g %v|XGROUP DELCONSUMER %x g %v|XREADGROUP GROUP g %v COUNT 2 STREAMS %x >|\
    XREADGROUP GROUP g %v NOACK STREAMS %x >|XREADGROUP GROUP g %v STREAMS %x 0|XACK %x g %id|\
    XCLAIM %x g %v %ms %id %id|XCLAIM %x g %v 0 %id FORCE IDLE %ms LASTID %id|XAUTOCLAIM %x g %v %ms 0 COUNT 2|\
    DELEX %s IFEQ %v|DELEX %k|DELEX %s IFNE %v|SET %s %v IFNE %v PX %ms|INCREX %s BYINT %n UBOUND 3 SATURATE PX %ms ENX|\
    INCREX %s BYFLOAT 0.1 PERSIST|BITOP DIFF %s %s %s|BITOP ONE %s %s %s|ZUNIONSTORE %z 2 %z %e AGGREGATE COUNT|\
    HPEXPIRE %h %ms FIELDS 1 %v NX|XADD %x IDMP p %v * a %v|XADD %x IDMPAUTO p * a %v|XCFGSET %x IDMP-MAXSIZE %n|\
    XIDMPRECORD %x p %v %id|XADD %x ACKED MAXLEN 2 * a %v|XTRIM %x MAXLEN 1 DELREF|XDELEX %x ACKED IDS 2 %id %id|\
    XDELEX %x DELREF IDS 1 %id|XACKDEL %x g IDS 2 %id %id|XNACK %x g FAIL IDS 2 %id %id|XNACK %x g SILENT IDS 1 %id FORCE|\
    XREADGROUP GROUP g %v CLAIM %ms COUNT 2 STREAMS %x >|\
    EVAL redis.call('set',KEYS[1],redis.call('time')[2]..math.random()..redis.call('pttl',KEYS[2])) 2 %s %k|\
    EVAL redis.call('rpush',KEYS[1],redis.call('spop',KEYS[2]),redis.call('randomkey'))redis.call('incr',KEYS[1]) 2 %l %e|\
    EVAL redis.call('rpush',KEYS[1],'x',unpack(redis.call('hkeys',KEYS[2]))) 2 %l %h|\
    LMOVEM %l %l LEFT RIGHT COUNT 2 BULK|LMOVEM %l %l RIGHT RIGHT EXACTLY 2 OBO|BLMOVEM %l %l LEFT LEFT 0 COUNT 3 OBO|\
    ZMOVE %z %z BYSCORE 0 2 COUNT 2|BZMOVE %z %z MAX 0|ZMOVEMEMBER %z %z MEMBERS 2 %v %v|MOVE %k %db REPLACE|HIMPORT PREPARE s %v z|HIMPORT SET %k s %v 1|\
    JSON.SET %j $ {\"a\":[1,2.5,\"x\"],\"b\":true}|JSON.SET %j $.%v %n|JSON.SET %j $.%v [1,2] NX|JSON.SET %j $.a [0.1] FPHA FP16|\
    JSON.MSET %j $ [[1],2] %j $[0] %n|JSON.MERGE %j $ {\"a\":null,\"c\":[]}|JSON.MERGE %j $..[0] %n|JSON.DEL %j $.%v|\
    JSON.FORGET %j $..[0]|JSON.CLEAR %j $..[1]|JSON.TOGGLE %j $.*|JSON.STRAPPEND %j $..* \"y\"|JSON.NUMINCRBY %j $..* %n|\
    JSON.NUMMULTBY %j $..* 0.3|JSON.NUMPOWBY %j $..* %n|JSON.ARRAPPEND %j $.* %n|JSON.ARRINSERT %j .a 0 {}|\
    JSON.ARRPOP %j $.* %n|JSON.ARRTRIM %j $.* 1 %n|\
    BF.RESERVE %b 0.1 2|BF.ADD %b %v|BF.MADD %b %v %v %v|BF.INSERT %b CAPACITY 2 NONSCALING ITEMS %v %v %v|BF.LOADCHUNK %b 2 %v|\
    GET %s|EXISTS %k %k|HGETALL %h|KEYS *";

/// The first letters of the keys: strings, HyperLogLogs, lists, sets, hashes, sorted sets, streams, documents and filters.
const TYPES: [&str; 9] = ["s", "p", "l", "e", "h", "z", "x", "j", "b"];

/// Returns the words of a random command; `%dump` is left to the caller. `now` is in Unix milliseconds, and `ids` are
/// those of earlier stream entries.
pub(super) fn random(rng: &mut Rng, templates: &[&str], now: i64, ids: &[String]) -> Vec<String> {
    let word = |word: &str, rng: &mut Rng| match word.split_once('%') {
        None | Some((_, "dump")) => word.to_owned(),
        Some((before, rest)) => {
            let (name, after) = rest.split_at(rest.find('-').unwrap_or(rest.len()));
            format!("{before}{}{after}", value(name, rng, now, ids))
        }
    };
    pick(rng, templates).split(' ').map(|text| word(text, rng)).collect()
}

/// Returns a key of any type.
pub(super) fn key(rng: &mut Rng) -> String {
    format!("{}{}", pick(rng, &TYPES), rng.below(2))
}

fn value(name: &str, rng: &mut Rng, now: i64, ids: &[String]) -> String {
    match name {
        "k" => key(rng),
        "v" => pick(rng, &["1", "2", "3", "a", "b", "c"]).into(),
        "n" => rng.below(6).to_string(),
        "f" => pick(rng, &["0", "-0", "1", "2", "0.3", "-1.5", "inf"]).into(),
        "db" => pick(rng, &["0", "0", "0", "1"]).into(),
        "ms" => pick(rng, &["1", "10", "40", "5000"]).into(),
        "at" => (now + pick(rng, &[-30, 0, 10, 40])).to_string(),
        "id" if ids.is_empty() => "1-1".into(),
        "id" => ids[ids.len() - 1 - rng.below(ids.len().min(4) as u64) as usize].clone(),
        letter => format!("{letter}{}", rng.below(2)),
    }
}

pub(super) fn pick<T: Copy>(rng: &mut Rng, from: &[T]) -> T {
    from[rng.below(from.len() as u64) as usize]
}
