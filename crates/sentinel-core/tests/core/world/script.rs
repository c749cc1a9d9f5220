//! The language of the scripts: one command per line, followed by its indented output.
//!
//! | command | meaning |
//! | --- | --- |
//! | `conf <line>` | a line of `sentinel.conf` |
//! | `node <addr> [tanist] [field=value ...]` | adds or changes a node |
//! | `peer <addr> id=<hex> [down=yes] [votes=us,none,<hex>] [denies=<commands>] [old=yes] [replicas=<addrs>] [replica-run=<hex>] [quorum-commit-at=<epoch>:<offset>]` | adds or changes another sentinel |
//! | `start` | the sentinel starts |
//! | `up`, `refuse`, `close`, `hang`, `blackhole <addr>` | sets how connections to an address behave |
//! | `reset <addr>` | resets the connections of an address |
//! | `crash <addr>` | resets the connections of an address and refuses new ones |
//! | `unresolve`, `resolve <host>` | makes a host name unresolvable, or resolvable again |
//! | `route <addr> <addr>` | redirects connections from the first address to the second |
//! | `at <ms>`, `wait <ms>` | advances the clock and runs the timers on the way |
//! | `freeze <ms>` | advances the clock while the sentinel's process is suspended |
//! | `disk good`, `broken`, `stuck`, `denied` | sets how the disk behaves |
//! | `synced` | nodes send the replies that have waited because of `slow-disk=yes` or `late=yes` |
//! | `do <session> <words>` | sends a command to the sentinel |
//! | `hello <addr> epoch=<n> config=<n> primary=<addr> [group=<name>] [announces=<addr>]` | sends a hello of that sentinel |
//! | `push <addr> <payload>` | a Tanist node publishes its state |
//! | `file` | shows the configuration file |

use super::node::{Node, long_id};
use super::{Disk, Reach, World};
use std::time::Duration;
use tanist_resp::Value;
use tanist_sentinel_core::{Input, LinkLoss, SessionId};
use tanist_types::Mono;

/// Runs a script. Returns it with its output.
pub(crate) fn run(script: &str) -> String {
    let mut world = World::new();
    let mut out = String::new();
    for line in script.lines() {
        if line.starts_with(' ') {
            continue;
        }
        out.push_str(line);
        out.push('\n');
        let words: Vec<&str> = line.split_ascii_whitespace().collect();
        if !words.is_empty() && !words[0].starts_with('#') {
            world.run_line(&words, line);
        }
        for shown in std::mem::take(&mut world.shown) {
            out.push_str(&format!("  {shown}\n"));
        }
    }
    out
}

fn field<'a>(words: &[&'a str], name: &str) -> Option<&'a str> {
    words.iter().find_map(|w| w.strip_prefix(name)?.strip_prefix('='))
}

impl World {
    fn run_line(&mut self, words: &[&str], line: &str) {
        let ms = |i: usize| Duration::from_millis(words[i].parse().expect("a number of milliseconds"));
        match words[0] {
            "conf" => self.conf.push_str(&format!("{}\n", line.trim_start_matches("conf ").trim())),
            "node" => self.node(words),
            "peer" => self.peer(words),
            "start" => self.start(),
            "up" => self.set_reach(words[1], Reach::Up),
            "refuse" => self.set_reach(words[1], Reach::Refused),
            "close" => self.set_reach(words[1], Reach::Closes),
            "reset" => self.reset(words[1]),
            "hang" => self.set_reach(words[1], Reach::Hangs),
            "blackhole" => self.set_reach(words[1], Reach::Blackhole),
            "crash" => self.crash(words[1]),
            "unresolve" => drop(self.unresolvable.insert(words[1].to_owned())),
            "resolve" => drop(self.unresolvable.remove(words[1])),
            "route" => drop(self.routes.insert(words[1].to_owned(), words[2].to_owned())),
            "at" => self.pass(Mono::from_millis(ms(1).as_millis() as u64)),
            "wait" => self.pass(self.now + ms(1)),
            "freeze" => {
                self.now = self.now + ms(1);
                self.input(Input::Tick);
            }
            "disk" => self.set_disk(words[1]),
            "synced" => {
                self.nodes.values_mut().for_each(|n| n.is_syncing = false);
                self.queue.append(&mut self.after_sync);
            }
            "do" => self.command(words),
            "hello" => self.hello(words),
            "push" => self.push(words[1], &words[2..].join(" ")),
            "file" => {
                let lines: Vec<String> = self.saved.lines().map(str::to_owned).collect();
                lines.into_iter().for_each(|l| self.show(l));
            }
            other => panic!("unknown command: {other}"),
        }
    }

    fn node(&mut self, words: &[&str]) {
        let addr = words[1].to_owned();
        let fresh = addr.trim_start_matches("127.0.0.1:").to_owned();
        let n = self.nodes.entry(addr.clone()).or_insert_with(|| Node::new(&fresh));
        n.tanist |= words.contains(&"tanist");
        for (name, value) in words[2..].iter().filter_map(|w| w.split_once('=')) {
            match name {
                "role" => {
                    n.role = value.into();
                    // Only a replica has a primary.
                    if value != "slave" {
                        n.follows.clear();
                    }
                }
                "run" => n.run = long_id(value),
                "id" => n.id = long_id(value),
                "follows" => {
                    n.role = "slave".into();
                    n.follows = value.into();
                    n.link = true;
                }
                "down-for" => n.down_for = value.parse().ok(),
                "link" => n.link = value == "up",
                "offset" => n.offset = value.parse().expect("a number"),
                "epoch" => n.epoch = value.parse().expect("a number"),
                "promised" => n.promised = value.parse().expect("a number"),
                "leader" => n.leader = long_id(value),
                "priority" => n.priority = value.parse().expect("a number"),
                "loading" => n.loading = value == "yes",
                "busy" => n.busy = value == "yes",
                "unkillable" => n.unkillable = value.replace('_', " "),
                "script" => n.script = value.into(),
                "majority" => n.majority = value == "yes",
                "handover" => n.handover = value == "yes",
                "disk" => n.disk = value.into(),
                "slow-disk" => n.has_slow_disk = value == "yes",
                "slow-promotion" => n.has_slow_promotion = value == "yes",
                "late" => n.is_syncing = value == "yes",
                "isolated" => n.is_isolated = value == "yes",
                "newcomer" => n.is_newcomer = value == "yes",
                "lacks" => n.lacks = value.into(),
                "uninterrupted" => n.is_uninterrupted = value == "yes",
                "paused" => n.paused = value == "yes",
                "slow-disks" => n.slow_disks = value.split_terminator(',').map(str::to_owned).collect(),
                "misconf" => n.misconf = value == "yes",
                "foreign-primary" => n.foreign_primary = value == "yes",
                "quorum-commit" => n.quorum_commit = value == "yes",
                "voting" => n.voting = value == "yes",
                "refuses" => n.refuses = value.replace('_', " "),
                "refuses-login" => n.refuses_login = value.replace('_', " "),
                "refuses-auth" => n.refuses_auth = value.replace('_', " "),
                "prepare" => n.prepare = value.replace('_', " "),
                "refuses-promote" => n.refuses_promote = value.replace('_', " "),
                "replicas" => n.replicas = value.split_terminator(',').map(str::to_owned).collect(),
                "members" => n.members = value.split(',').map(str::to_owned).collect(),
                "restored" => n.restored = value == "yes",
                "log" => n.log = Some(long_id(value)),
                "previous-log" => n.previous_log = Some(long_id(value)),
                "heartbeat" => n.heartbeat = value.replace('_', " "),
                "hears" => n.hears = value == "yes",
                "unnamed" => n.unnamed = value == "yes",
                "reports-members" => n.reports_members = value == "yes",
                "joining" => n.joining = value.split(',').map(str::to_owned).collect(),
                "moved" | "removal-key" => n.more_status.push((name.into(), value.into())),
                other => panic!("unknown field of a node: {other}"),
            }
        }
        self.reach.entry(addr).or_insert(Reach::Up);
    }

    fn peer(&mut self, words: &[&str]) {
        let addr = words[1].to_owned();
        let p = self.peers.entry(addr.clone()).or_default();
        if let Some(id) = field(words, "id") {
            p.id = long_id(id);
        }
        p.reports_down = field(words, "down").map_or(p.reports_down, |d| d == "yes");
        p.is_old |= field(words, "old") == Some("yes");
        p.replica_run = field(words, "replica-run").map_or_else(|| p.replica_run.clone(), long_id);
        p.denies = field(words, "denies").map_or_else(|| p.denies.clone(), str::to_owned);
        p.replicas = field(words, "replicas").map_or_else(|| p.replicas.clone(), str::to_owned);
        p.quorum_commit_at =
            field(words, "quorum-commit-at").map_or_else(|| p.quorum_commit_at.clone(), str::to_owned);
        p.votes = field(words, "votes").map_or_else(|| p.votes.clone(), str::to_owned);
        self.reach.entry(addr).or_insert(Reach::Up);
    }

    fn set_reach(&mut self, addr: &str, reach: Reach) {
        self.reach.insert(addr.to_owned(), reach);
    }

    fn crash(&mut self, addr: &str) {
        self.set_reach(addr, Reach::Refused);
        self.reset(addr);
    }

    fn reset(&mut self, addr: &str) {
        let links: Vec<_> = self.links.iter().filter(|(_, a)| *a == addr).map(|(l, _)| *l).collect();
        for link in links {
            self.links.remove(&link);
            self.input(Input::LinkDown { link, why: LinkLoss::Reset });
        }
    }

    fn set_disk(&mut self, word: &str) {
        self.disk = match word {
            "good" => Disk::Good,
            "broken" => Disk::Broken,
            "denied" => Disk::Denied,
            _ => Disk::Stuck,
        };
        if self.disk != Disk::Stuck {
            let ok = self.disk == Disk::Good;
            for id in std::mem::take(&mut self.stuck) {
                let result = if ok { Ok(()) } else { Err("Input/output error".to_owned()) };
                self.input(Input::Persisted { id, result });
            }
        }
    }

    fn session(&mut self, id: u64) -> SessionId {
        let session = SessionId(id);
        let known = self.decoders.len();
        self.decoders.entry(session).or_default();
        if self.decoders.len() > known {
            let (remote, local) = (format!("127.0.0.1:{}", 50_000 + id), "127.0.0.1:26379".to_owned());
            self.input(Input::SessionOpened { session, remote, local });
        }
        session
    }

    fn command(&mut self, words: &[&str]) {
        let session = self.session(words[1].parse().expect("the number of a session"));
        let args = words[2..].iter().map(|w| match self.peer_id(w) {
            Some(id) => id.into_bytes(),
            None if *w == "''" => Vec::new(),
            None => w.as_bytes().to_vec(),
        });
        let args = args.collect();
        self.input(Input::Command { session, args });
    }

    /// Returns the id of the sentinel in `@addr`.
    fn peer_id(&self, word: &str) -> Option<String> {
        Some(self.peers.get(word.strip_prefix('@')?)?.id.clone())
    }

    fn hello(&mut self, words: &[&str]) {
        let get = |name: &str| field(words, name).unwrap_or("0");
        let comma = |addr: &str| addr.replace(':', ",");
        let id = self.peers.get(words[1]).map(|p| p.id.clone()).unwrap_or_default();
        let text = format!(
            "{},{id},{},{},{},{}",
            comma(field(words, "announces").unwrap_or(words[1])),
            get("epoch"),
            field(words, "group").unwrap_or("mymaster"),
            comma(get("primary")),
            get("config")
        );
        let session = self.session(99);
        let args = vec![b"PUBLISH".to_vec(), b"__sentinel__:hello".to_vec(), text.into_bytes()];
        let before = self.shown.len();
        self.input(Input::Command { session, args });
        // Hide the reply, which is the number of receivers.
        let at = self.shown[before..].iter().position(|l| l.ends_with("<- 99: 1")).map(|i| i + before);
        if let Some(at) = at {
            self.shown.remove(at);
        }
    }

    fn push(&mut self, addr: &str, payload: &str) {
        let links: Vec<_> = self.links.iter().filter(|(_, a)| *a == addr).map(|(l, _)| *l).collect();
        let bulk = |s: &str| Value::Bulk(s.as_bytes().to_vec());
        // The second link is the one with the subscriptions.
        if let Some(link) = links.get(1) {
            let value = Value::Array(vec![bulk("message"), bulk("__tanist__:state"), bulk(payload)]);
            self.input(Input::LinkReply { link: *link, value });
        }
    }
}
