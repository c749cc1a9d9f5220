//! The processor time of `tanist proxy` next to HAProxy in TCP mode, and what its sessions cost a primary with quorum commit.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_local::{Directory, Server};

use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting, quorum};

const KEYS: u64 = 10_000;
/// The proxies take turns of this length, so that changes of the machine's speed affect both.
const TURN: Duration = Duration::from_millis(200);

/// The sums over the turns of one proxy.
#[derive(Default)]
struct Usage {
    commands: u64,
    proxy: Duration,
    primary: Duration,
}

pub(super) fn proxy(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    if !contender.own() {
        return Ok(Vec::new());
    }
    let nodes = quorum::group(setting, contender, 0, KEYS, &[])?;
    quorum::commit_by_quorum(&nodes[0])?;
    let [_sentinel, proxies @ ..] = &start_proxies(setting, contender, &nodes[0])?;
    let mut samples = Vec::new();
    for pipeline in [1, 16] {
        let load = Load { form: &load::SET, connections: 50, pipeline, keys: KEYS, value: 64 };
        let mut runners = [Runner::connect(proxies[0].addr, load)?, Runner::connect(proxies[1].addr, load)?];
        let mut usage: [Usage; 2] = Default::default();
        for i in [0, 1].repeat(if setting.quick { 2 } else { 15 }) {
            let before = (proxies[i].process.cpu()?, nodes[0].process.cpu()?);
            usage[i].commands += runners[i].run(TURN)?;
            usage[i].proxy += proxies[i].process.cpu()?.saturating_sub(before.0);
            usage[i].primary += nodes[0].process.cpu()?.saturating_sub(before.1);
        }
        for (name, Usage { commands, proxy, primary }) in ["tanist", "haproxy"].iter().zip(usage) {
            samples.extend([("", proxy), ("primary-behind-", primary)].map(|(whose, time)| Sample {
                row: format!("proxy-p{pipeline}-{whose}{name}"),
                value: time.as_secs_f64() * 1e6 / commands as f64,
            }));
        }
    }
    Ok(samples)
}

/// Starts a sentinel, `tanist proxy` and HAProxy.
fn start_proxies(setting: &Setting, contender: &Contender, primary: &Server) -> Result<[Server; 3]> {
    let start = |mut command: Command, arguments: &str, port: u16, file: String| {
        let dir = Directory::below(&setting.scratch, "proxy")?;
        fs::write(dir.join("conf"), file)?;
        command
            .args(arguments.split(' '))
            .current_dir(&dir)
            .env("TANIST_SENTINELS", format!("127.0.0.1:{}", setting.port + 3));
        Server::start(command, port, dir)
    };
    let (program, [sentinel, own, other]) =
        (fs::canonicalize(&contender.server)?, [3, 4, 5].map(|slot| setting.port + slot));
    let monitor = format!(
        "bind 127.0.0.1\nport {sentinel}\nsentinel monitor mymaster 127.0.0.1 {} 2\n",
        primary.addr.port()
    );
    let forward = format!(
        "global\nnbthread 1\nmaxconn 200\nlisten all\nmode tcp\nbind 127.0.0.1:{other}\nserver primary {}\n",
        primary.addr
    );
    Ok([
        start(Command::new(&program), "sentinel conf", sentinel, monitor)?,
        start(Command::new(&program), &format!("proxy --bind 127.0.0.1 --port {own}"), own, String::new())?,
        start(Command::new("haproxy"), "-db -f conf", other, forward)
            .context("this measurement needs haproxy")?,
    ])
}
