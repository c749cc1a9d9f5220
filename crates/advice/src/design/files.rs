//! Writes a design as the files that run it: for containers and `tanist up`, for plain hosts, and for the chart.

use std::fmt::Write as _;
use std::net::IpAddr;

use tanist_text::words::quote_if_needed;
use tanist_topology::{Configuration, Endpoint, Kind, RELATIVE_PATHS, Topology, majority};

use super::choices::BUSY_TIMEOUT;
use super::{BACKUP_DAYS, Design, Persistence, Replication};
use crate::requirements::{Input, Usage};
use crate::rules::MAX_HOST_SHARE;
use crate::units::Bytes;

/// The settings of a backup or a proxy list at most this many members, through which it finds the others.
const MAX_LISTED: usize = 5;

/// The section of the README for a store.
const BACKUP: &str = "
## Back it up

Replicas do not undo a wrong `FLUSHALL`, so start a backup as soon as the deployment runs. Its archive is a bucket of S3, or a \
directory on another host. `operate/backups.md` in the manual explains how to restore from it.

- With the package, enter the archive and its credentials in `backup.env`, and copy that file over `/etc/default/tanist-backup`. \
Then enable and start the service `tanist-backup`. With S3, do that on two hosts, so that one takes over if the other fails.
- In Kubernetes, set `backup.archive` and `backup.existingSecret` in `values.yaml`.
- Elsewhere, let a supervisor run `tanist backup --to ARCHIVE --follow` with the variables and options in `backup.env`.
";

/// The section of the README about the proxy.
const PROXY: &str = "
## Connect applications

A proxy gives applications one address, and hides failovers and moves of slots from them. Run one on each of their hosts, and \
connect to `127.0.0.1:6380`. `operate/proxy.md` in the manual describes what it keeps.

- With the package, copy `proxy.env` over `/etc/default/tanist-proxy`. Then enable and start the service `tanist-proxy`.
- In Kubernetes, set `proxy.enabled` in `values.yaml`, and connect to the service whose name ends with `-proxy`.
- Elsewhere, let a supervisor run `tanist proxy` with the variables and options in `proxy.env`.
";

impl Design {
    /// Returns the path and the text of each file. All members get this password; the chart makes its own.
    #[must_use]
    pub fn files(&self, password: &str) -> Vec<(String, String)> {
        let mut topology = self.topology();
        let line = format!("requirepass {}", quote_if_needed(password.as_bytes()));
        topology.directives.node.push(line.clone());
        topology.directives.sentinel.extend((topology.shards == 0).then_some(line));
        let mut files = vec![
            ("topology.conf".to_owned(), self.header() + &topology.file()),
            ("values.yaml".to_owned(), self.header() + &self.values()),
            ("README.md".to_owned(), self.instructions(&topology)),
            ("proxy.env".to_owned(), self.header() + &proxy_settings(&topology, password)),
        ];
        for kind in [Kind::Node, Kind::Sentinel] {
            for (index, at) in topology.members(kind).iter().enumerate() {
                let mut config = configuration(&topology, kind, index, password);
                if kind == Kind::Node && self.choices.persistence == Persistence::None {
                    // Such a node sets no data aside, so it must neither load nor replace the snapshot of an earlier server.
                    config.set("dbfilename", "manual-save.rdb");
                }
                files.push((path(kind, at), self.header() + &config.file()));
            }
        }
        for host in &self.hosts {
            files.push((
                format!("hosts/{}/install.sh", host.name),
                self.header() + &self.install_script(host),
            ));
        }
        if self.has_backup() {
            files.push(("backup.env".to_owned(), self.header() + &backup_settings(&topology, password)));
        }
        files
    }

    fn has_backup(&self) -> bool {
        self.needs.usage == Usage::Store
    }

    /// Returns a comment with the requirements.
    fn header(&self) -> String {
        let option = |input: Input| {
            let words: Vec<&str> = self.needs.text(input).split_whitespace().collect();
            format!(" --{} {}", input.name(), quote_if_needed(words.join(" ").as_bytes()))
        };
        let given = Input::all().filter(|input| {
            self.needs.is_given(*input) && (*input != Input::Hosts || self.needs.hosts.names.is_empty())
        });
        let miss = if self.report.meets_requirements {
            ""
        } else {
            "# With your own choices, it misses these requirements.\n"
        };
        format!(
            "# Written by: tanist design{}\n# Only for a new deployment. It does not take over the data of another one.\n{miss}",
            given.map(option).collect::<String>() + &self.pins.options()
        )
    }

    fn values(&self) -> String {
        let choices = &self.choices;
        let memory = Bytes(choices.maxmemory).times(1.0 / MAX_HOST_SHARE).0 / Bytes::MB.0;
        // The log for a replica whose host has failed does not count towards `maxmemory`.
        let for_replicas = if choices.replicas > 0 { choices.replica_limit.div_ceil(Bytes::MB.0) } else { 0 };
        let limit = memory.saturating_add(for_replicas);
        // A rewrite needs room for the old file, which can be twice the size of the data, and for the new one.
        let disk = choices
            .maxmemory
            .saturating_mul(if choices.persistence == Persistence::None { 1 } else { 3 })
            .div_ceil(1 << 30)
            + 1;
        let mut text = format!(
            "quorumCommit: {}\ncommonConfiguration: |-\n",
            choices.replication == Replication::QuorumCommit
        );
        choices.node_directives().iter().for_each(|line| _ = writeln!(text, "  {line}"));
        let pods = match choices.shards {
            1 => {
                let pods = choices.nodes().max(choices.sentinels) | 1;
                if choices.replication == Replication::MinReplicas && pods > choices.nodes().max(3) {
                    text += "  # The further pod may be cut off together with the primary.\n  min-replicas-to-write 2\n";
                }
                let (timeout, silence) = (BUSY_TIMEOUT.as_millis(), choices.silent_after_ms);
                _ = writeln!(
                    text,
                    "sentinel:\n  downAfterMilliseconds: {timeout}\n  silentAfterMilliseconds: \"{silence}\"\nreplica:"
                );
                if pods > choices.nodes() {
                    text +=
                        "  # One more node than in the design, because each pod has a node and a sentinel.\n";
                }
                _ = writeln!(text, "  replicaCount: {pods}");
                pods
            }
            shards => {
                let (replicas, has_zones) = (choices.replicas, choices.zones > 1);
                _ = writeln!(
                    text,
                    "cluster:\n  enabled: true\n  shards: {shards}\n  replicas: {replicas}\n  zoneFromLabel: {has_zones}\n  requireZones: {has_zones}\nreplica:"
                );
                choices.nodes()
            }
        };
        _ = writeln!(
            text,
            "  resources:\n    requests:\n      memory: {memory}Mi\n    limits:\n      memory: {limit}Mi"
        );
        // A second pod on a host would satisfy `min-replicas-to-write` while that host is cut off.
        let needs_own_hosts =
            choices.replication == Replication::MinReplicas && choices.nodes() <= choices.hosts;
        _ = writeln!(text, "  persistence:\n    size: {disk}Gi");
        _ = writeln!(
            text,
            "  podAntiAffinityPreset: {}",
            if pods <= choices.hosts || needs_own_hosts { "hard" } else { "soft" }
        );
        // A zone with one more host has that host's pods too. If the hosts have unequal numbers, that skew would allow a crowded zone.
        let skew = if choices.hosts.is_multiple_of(choices.zones) || !pods.is_multiple_of(choices.hosts) {
            1
        } else {
            pods / choices.hosts
        };
        let keys = [
            ("kubernetes.io/hostname", choices.hosts, 1),
            ("topology.kubernetes.io/zone", choices.zones, skew),
        ];
        for (index, (key, count, skew)) in keys.into_iter().filter(|(_, count, _)| *count > 1).enumerate() {
            text += if index == 0 { "  topologySpreadConstraints:\n" } else { "" };
            _ = writeln!(
                text,
                "    - topologyKey: {key}\n      maxSkew: {skew}\n      minDomains: {count}\n      whenUnsatisfiable: DoNotSchedule\n      \
                 matchLabelKeys: [app.kubernetes.io/instance]\n      labelSelector:\n        matchLabels:\n          \
                 app.kubernetes.io/name: tanist"
            );
        }
        text += "proxy:\n  # Set this to true for one address that hides failovers from applications.\n  enabled: false\n";
        if self.has_backup() {
            _ = writeln!(
                text,
                "backup:\n  # There is no backup until you set this to s3://BUCKET/PREFIX, or to `volume`.\n  archive: \"\"\n  \
                 # A secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.\n  existingSecret: \"\"\n  \
                 keep: {BACKUP_DAYS}d"
            );
        }
        text
    }

    fn instructions(&self, topology: &Topology) -> String {
        let first = &topology.nodes[0];
        let last_step = if topology.shards > 0 {
            let nodes: Vec<String> = topology.nodes.iter().map(address).collect();
            format!("tanist cluster create --replicas {} --yes {}", self.choices.replicas, nodes.join(" "))
        } else {
            // The sentinels have been waiting for a primary, and their election disconnects its clients.
            let founding = format!(
                "redis-cli -h {} -p {} CONFIG SET quorum-commit yes ||\n  \
                 echo 'An election can interrupt the reply. The status shows whether the group has started.'\n",
                first.host, first.port
            );
            let founding = if topology.quorum_commit == Some(true) { founding.as_str() } else { "" };
            let goal = if self.choices.replicas == 0 { " --agree" } else { "" };
            format!("{founding}tanist status --wait 60{goal} --sentinel {}", address(&topology.sentinels[0]))
        };
        let package = self.package_instructions(&last_step);
        let backup = if self.has_backup() { BACKUP } else { "" };
        format!(
            "# How to run this design\n\n\
             It is {}. All members have the password in the `requirepass` line of `topology.conf`.\n\n\
             **These files are only for a new deployment, in directories without data.** They do not convert an existing one: \
             its nodes can start empty, with their former data set aside or in files that they no longer load. Change its hosts \
             and directives while it runs, as `operate/maintenance.md` in the manual describes.\n\n\
             ## On hosts with the package\n\n{package}\n\
             ## On this machine, or in containers\n\n\
             Run `tanist up --topology topology.conf`, or give that file to each container as `TANIST_TOPOLOGY`. Run the \
             containers of a cluster on the network of their hosts, and give each its `--port`. Nodes take each address for a \
             host, so with addresses of their own, most voters of a shard can share a machine, and the predictions do not \
             hold.\n\n\
             ## In Kubernetes\n\n\
             Pass `--values values.yaml` to `helm install`. The chart makes a password of its own.\n\n\
             ## On hosts without the package\n\n\
             Copy each directory in `hosts` to its host. Let a supervisor run `tanist-server` with each `tanist.conf`, and \
             `tanist-sentinel` with each `sentinel.conf`. A member keeps its data beside its file. When all of them run for the \
             first time, set `REDISCLI_AUTH` to the password, and run this once:\n\n```sh\n{last_step}\n```\n\n\
             To replace a host by one with the same address, wait until the others have a primary, copy its directory again, and \
             start its members. Never repeat the step above, which can found a \
             second, empty deployment. In a cluster, first remove the former nodes with `tanist cluster remove`. Then add the new \
             ones with `tanist cluster add --replicas {}`; without that option they could form new shards.\n{PROXY}{backup}",
            self.report.summary, self.choices.replicas
        )
    }
}

/// Returns the environment file of the service `tanist-backup`.
fn backup_settings(topology: &Topology, password: &str) -> String {
    let members = listed_members(topology);
    format!(
        "\n# s3://BUCKET/PREFIX, or a directory of the user tanist below /mnt, /srv or /var/backups.\nARCHIVE=\n\
         #AWS_ACCESS_KEY_ID=\n#AWS_SECRET_ACCESS_KEY=\n#AWS_REGION=\n\n\
         OPTIONS=\"--keep {BACKUP_DAYS}d\"\nTANIST_URL={members}\nTANIST_PASSWORD={}\n",
        quote_if_needed(password.as_bytes())
    )
}

/// Returns the environment file of the service `tanist-proxy`.
fn proxy_settings(topology: &Topology, password: &str) -> String {
    let (option, variable) = match topology.shards {
        0 => ("--sentinel", "TANIST_SENTINEL_PASSWORD"),
        _ => ("--cluster", "TANIST_PASSWORD"),
    };
    let (members, password) = (listed_members(topology), quote_if_needed(password.as_bytes()));
    format!("\nOPTIONS=\"--bind 127.0.0.1 {option} {members}\"\n{variable}={password}\n")
}

fn listed_members(topology: &Topology) -> String {
    let members = if topology.shards > 0 { &topology.nodes } else { &topology.sentinels };
    Vec::from_iter(members.iter().take(MAX_LISTED).map(address)).join(",")
}

fn address(member: &Endpoint) -> String {
    if member.host.contains(':') { format!("[{}]:{}", member.host, member.port) } else { member.to_string() }
}

fn path(kind: Kind, Endpoint { host, port }: &Endpoint) -> String {
    match kind {
        Kind::Node => format!("hosts/{host}/node-{port}/tanist.conf"),
        Kind::Sentinel => format!("hosts/{host}/sentinel-{port}/sentinel.conf"),
    }
}

fn configuration(topology: &Topology, kind: Kind, index: usize, password: &str) -> Configuration {
    let (at, first) = (&topology.members(kind)[index], &topology.nodes[0]);
    let mut config = Configuration::new(kind, &topology.name);
    config.line(RELATIVE_PATHS).line("dir .").port(at.port);
    if at.host.parse::<IpAddr>().is_ok() {
        config.set("bind", &at.host);
        if topology.shards > 0 {
            // Its connections may come from another address of the host.
            config.announce(&at.host, None);
        }
    }
    match kind {
        Kind::Node if topology.shards > 0 => config.cluster_mode(&at.host, false),
        Kind::Node if index > 0 => config.announce(&at.host, None).follow(first),
        Kind::Node => config.announce(&at.host, None),
        Kind::Sentinel => config
            .resolve_names()
            .announce_names()
            .announce(&at.host, None)
            .monitor(first, majority(topology.sentinels.len())),
    };
    if kind == Kind::Node {
        topology.quorum_commit_lines().into_iter().for_each(|line| _ = config.line(line));
    }
    config.node_password(password).directives(&topology.directives, index + 1);
    config
}
