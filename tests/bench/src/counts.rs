//! Instructions and system calls per command. Unlike times, they hardly depend on other work on the machine.
//!
//! Callgrind and strace count them, because virtual machines often lack the processor's counters. Both slow the server down,
//! so the counts are those of a saturated server, which finds most of its clients ready at once.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tanist_local::{Directory, Server};
use xtask::shell::output;

use super::load::{self, Form, Load, Runner};
use super::{Contender, Sample, Setting, clients, quorum};

const KEYS: u64 = 10_000;
/// The collections come first: among many keys, the cost of finding one depends on the seed of the hash.
const PIPELINED: [&Form; 5] = [&load::HSET, &load::ZADD, &load::LPUSH, &load::SET, &load::GET];

/// Sends commands, and returns their number.
type Work<'a> = &'a mut dyn FnMut() -> Result<u64>;

/// Instructions outside the kernel.
pub(super) fn instructions(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let dir = Directory::below(&setting.scratch, "server")?;
    let (mut command, file) = (Command::new("valgrind"), dir.join("counts").display().to_string());
    command.args(["--tool=callgrind", &format!("--callgrind-out-file={file}")]).arg(&contender.server);
    let server =
        Server::node(command, setting.port, dir, &["--io-threads", "1"]).context("cannot run valgrind")?;
    let control =
        |word: &str| output(Command::new("vgdb").arg(format!("--pid={}", server.process.pid())).arg(word));
    let mut dumps = 0;
    rows(setting, contender, &server, |name, work| {
        control("zero")?;
        let commands = work()?;
        control("dump")?;
        dumps += 1;
        let (row, profile) = (format!("instructions-{name}"), fs::read_to_string(format!("{file}.{dumps}"))?);
        let total = profile.lines().find_map(|line| line.strip_prefix("totals: "));
        let value = total.context("Callgrind has written no total")?.parse::<f64>()? / commands as f64;
        if contender.own() {
            fs::write(setting.scratch.join(format!("{row}.callgrind")), profile)?;
        }
        Ok(Sample { row, value })
    })
}

pub(super) fn system_calls(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let server = setting.start(contender, 0, &[])?;
    rows(setting, contender, &server, |name, work| {
        let mut strace = Command::new("strace");
        strace.args(["-f", "-c", "-U", "calls,name", "-p", &server.process.pid().to_string()]);
        let mut strace = strace.stderr(Stdio::piped()).spawn().context("cannot run strace")?;
        let mut lines =
            BufReader::new(strace.stderr.take().context("no pipe")?).lines().map_while(Result::ok);
        let greeting = lines.next().unwrap_or_default();
        ensure!(greeting.contains("attached"), "{greeting}");
        let commands = work();
        kill_process(Pid::from_child(&strace), Signal::TERM)?;
        let total = lines.find_map(|line| line.strip_suffix("total")?.trim().parse::<f64>().ok());
        strace.wait()?;
        let value = total.context("strace has printed no total")? / commands? as f64;
        Ok(Sample { row: format!("system-calls-{name}"), value })
    })
}

/// Calls `count` with the name and the work of each row.
fn rows(
    setting: &Setting,
    contender: &Contender,
    server: &Server,
    mut count: impl FnMut(&str, Work<'_>) -> Result<Sample>,
) -> Result<Vec<Sample>> {
    let rounds = if setting.quick { 50 } else { 300 };
    // A single client would cost one to three turns of the server's loop, depending on when the two are scheduled.
    let connect = || clients::ping_once(server.addr, 50);
    let mut samples = vec![count("connect", &mut || (0..rounds / 5).map(|_| connect()).sum())?];
    let mut add = |name: &str, load: Load| {
        let mut runner = Runner::connect(server.addr, load)?;
        runner.run(Duration::ZERO)?;
        samples.push(count(name, &mut || (0..rounds).map(|_| runner.run(Duration::ZERO)).sum())?);
        anyhow::Ok(())
    };
    for form in PIPELINED {
        let load = Load { connections: 1, pipeline: 100, ..clients::load(form, KEYS) };
        Runner::fill(server.addr, form, KEYS, load.value)?;
        add(&format!("p100-{}", form.head[0].to_lowercase()), load)?;
    }
    add("node-get", clients::load(&load::GET, KEYS))?;
    add("node-set", clients::load(&load::SET, KEYS))?;
    server.request("FLUSHALL SYNC")?;
    clients::fill_cache(server, 8)?;
    add("evict", clients::EVICTING)?;
    server.request("CONFIG SET maxmemory 0")?;
    server.request("FLUSHALL SYNC")?;
    let replicas = [setting.start(contender, 1, &[])?, setting.start(contender, 2, &[])?];
    replicas.iter().try_for_each(|replica| replica.follow(server))?;
    if contender.own() {
        quorum::commit_by_quorum(server)?;
    }
    add("group-set", clients::load(&load::SET, KEYS))?;
    Runner::fill(server.addr, &load::SET, KEYS, clients::load(&load::GET, KEYS).value)?;
    add("group-get", clients::load(&load::GET, KEYS))?;
    Ok(samples)
}
