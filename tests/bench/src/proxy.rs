//! What proxies cost and save, and whether their clients delay each other. The primary has two replicas and a core of its own.
//! Tanist has quorum commit, and the peers are asynchronous.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_local::{Directory, Server};

use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting, quorum, stock};

const KEYS: u64 = 10_000;
const VALUE_BYTES: usize = 64;
const LARGE_BYTES: usize = 100 << 20;

/// A group, and the proxies before its primary.
struct Deployment {
    nodes: Vec<Server>,
    /// Each with its name in the rows.
    proxies: Vec<(&'static str, Server)>,
    _sentinel: Option<Server>,
}

impl Deployment {
    fn start(setting: &Setting, contender: &Contender) -> Result<Deployment> {
        let nodes = quorum::group(setting, contender, 0, KEYS, &[])?;
        let [sentinel, own, other, stats] = [3, 4, 5, 6].map(|slot| setting.port + slot);
        let start = |mut command: Command, arguments: &str, port: u16, file: String| {
            let dir = Directory::below(&setting.scratch, "proxy")?;
            fs::write(dir.join("conf"), file)?;
            command
                .args(arguments.split(' '))
                .current_dir(&dir)
                .env("TANIST_SENTINELS", format!("127.0.0.1:{sentinel}"));
            Server::start(command, port, dir)
        };
        let pool = format!(
            "all:\n  listen: 127.0.0.1:{other}\n  redis: true\n  servers:\n    - {}:1\n",
            nodes[0].addr
        );
        let twemproxy =
            start(Command::new("nutcracker"), &format!("-c conf -a 127.0.0.1 -s {stats}"), other, pool);
        let mut proxies = vec![("twemproxy", twemproxy.context("this measurement needs nutcracker")?)];
        if !contender.own() {
            return Ok(Deployment { nodes, proxies, _sentinel: None });
        }
        quorum::commit_by_quorum(&nodes[0])?;
        let monitor = format!(
            "bind 127.0.0.1\nport {sentinel}\nsentinel monitor mymaster 127.0.0.1 {} 2\n",
            nodes[0].addr.port()
        );
        let sentinel = start(Command::new(&setting.tanist), "sentinel conf", sentinel, monitor)?;
        let proxy = format!("proxy --bind 127.0.0.1 --port {own}");
        proxies.push(("tanist", start(Command::new(&setting.tanist), &proxy, own, String::new())?));
        Ok(Deployment { nodes, proxies, _sentinel: Some(sentinel) })
    }

    /// Returns the ways to the primary, each with its name and its proxy.
    fn routes(&self) -> Vec<(&'static str, SocketAddr, Option<&Server>)> {
        let proxied = self.proxies.iter().map(|(name, proxy)| (*name, proxy.addr, Some(proxy)));
        [("direct", self.nodes[0].addr, None)].into_iter().chain(proxied).collect()
    }
}

/// The routes take turns, so that changes of the machine's speed affect all.
pub(super) fn costs(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let deployment = Deployment::start(setting, contender)?;
    let (turns, requests) = if setting.quick { (1, 5_000) } else { (4, 25_000) };
    let (routes, mut samples) = (deployment.routes(), Vec::new());
    for command in ["set", "get"] {
        let mut sums = vec![[Duration::ZERO; 2]; routes.len()];
        for turn in 0..turns * routes.len() {
            let ((_, addr, proxy), sum) = (routes[turn % routes.len()], &mut sums[turn % routes.len()]);
            let times = || -> Result<[Duration; 2]> {
                Ok([
                    deployment.nodes[0].process.cpu()?,
                    proxy.map_or(Ok(Duration::ZERO), |it| it.process.cpu())?,
                ])
            };
            let before = times()?;
            stock::run(addr, requests as u64, &format!("-t {command} -c 50 -r {KEYS} -d {VALUE_BYTES}"))?;
            let after = times()?;
            *sum = [0, 1].map(|at| sum[at] + after[at].saturating_sub(before[at]));
        }
        for ((name, _, proxy), [primary, own]) in routes.iter().zip(sums) {
            let sample = |whose: &str, time: Duration| Sample {
                row: format!("{command}-{name}-{whose}"),
                value: time.as_secs_f64() * 1e6 / (turns * requests) as f64,
            };
            samples.push(sample("primary", primary));
            samples.extend(proxy.map(|_| sample("proxy", own)));
        }
    }
    Ok(samples)
}

/// What another client does while one is measured. It runs until the flag is set.
type Neighbour = fn(&mut TcpStream, &AtomicBool) -> Result<()>;

const NEIGHBOURS: [(&str, Neighbour); 4] = [
    ("alone", |_, _| Ok(())),
    ("blocked", |link, _| Ok(link.write_all(b"BLPOP absent 0\r\n")?)),
    ("slow-reader", |link, is_done| {
        link.write_all(b"GET large\r\n")?;
        while !is_done.load(Ordering::Relaxed) {
            link.read_exact(&mut [0; 4096])?;
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }),
    ("transfers", |link, is_done| {
        let (head, mut value) =
            (format!("*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n${LARGE_BYTES}\r\n"), vec![0; LARGE_BYTES + 19]);
        while !is_done.load(Ordering::Relaxed) {
            [head.as_bytes(), &value[..LARGE_BYTES], b"\r\nGET large\r\n"]
                .iter()
                .try_for_each(|bytes| link.write_all(bytes))?;
            link.read_exact(&mut value)?;
        }
        Ok(())
    }),
];

/// Measures the `GET` of one client, directly and through `tanist proxy`.
pub(super) fn delays(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    if !contender.own() {
        return Ok(Vec::new());
    }
    let (deployment, mut samples) = (Deployment::start(setting, contender)?, Vec::new());
    deployment.nodes[0].request(&format!("SETRANGE large {} x", LARGE_BYTES - 1))?;
    for (kind, neighbour) in NEIGHBOURS {
        for (name, addr, _) in deployment.routes().into_iter().filter(|route| route.0 != "twemproxy") {
            let load = Load { form: &load::GET, connections: 1, pipeline: 1, keys: KEYS, value: VALUE_BYTES };
            let (mut runner, mut link, is_done) =
                (Runner::connect(addr, load)?, TcpStream::connect(addr)?, AtomicBool::new(false));
            let mut times = std::thread::scope(|scope| {
                let other = scope.spawn(|| neighbour(&mut link, &is_done));
                let times = runner.latencies(Duration::from_millis(if setting.quick { 200 } else { 3000 }));
                is_done.store(true, Ordering::Relaxed);
                other.join().expect("it does not panic").and(times)
            })?;
            times.sort();
            samples.extend([("p50", 500), ("p99", 990), ("max", 1000)].map(|(rank, per_mille)| Sample {
                row: format!("{kind}-{rank}-{name}"),
                value: times[(times.len() - 1) * per_mille / 1000].as_secs_f64() * 1e6,
            }));
        }
    }
    Ok(samples)
}
