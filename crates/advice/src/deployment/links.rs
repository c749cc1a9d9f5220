//! Compares the configuration files of a group: which member can connect to which.

use std::net::IpAddr;

use tanist_config::ServerConfig;
use tanist_topology::hosts::canonical;

use super::{
    Deployment, Member, Node, Sentinel, SyncProblem, is_loopback, is_one_interface, lacks_password,
    listens_widely,
};

impl Deployment {
    /// Marks the replicas and the sentinels that their files keep from working. `of_sentinels` has the directives of each
    /// sentinel, and whether it resolves host names.
    pub(super) fn check_links(&mut self, of_sentinels: &[(ServerConfig, bool)]) {
        if self.nodes.len() > 1 && self.nodes.iter().any(|node| !node.config.aclfile.is_empty()) {
            self.gaps.push(
                "The users in aclfile. The prediction assumes that they let the members log in.".to_owned(),
            );
        }
        if self
            .nodes
            .iter()
            .any(|node| !node.config.aclfile.is_empty() && node.config.appendonly && !node.member.is_tanist())
        {
            self.gaps.push("Whether aclfile restricts the user default. Redis before 8.8 and Valkey before 9.1 then skip the transactions in their append-only file.".to_owned());
        }
        let is_relative = |node: &Node| !node.config.dir.starts_with('/');
        let has_neighbour = |node: &Node| {
            self.nodes
                .iter()
                .filter(|other| other.member.host == node.member.host && is_relative(other))
                .count()
                > 1
        };
        if self.nodes.iter().any(has_neighbour) {
            self.gaps.push("Whether the nodes of a host are started in different directories, or have their files there with config-relative-paths. Their dir is relative, and in one directory they would overwrite each other's files.".to_owned());
        }
        if self
            .sentinels
            .iter()
            .any(|sentinel| sentinel.node_login.as_ref().is_some_and(|(user, _)| !user.is_empty()))
        {
            self.gaps
                .push("Whether the user of the sentinels may run all commands of a failover.".to_owned());
        }
        if self.is_cluster {
            return self.check_users();
        }
        for index in 1..self.nodes.len() {
            let node = &self.nodes[index];
            let first = &self.nodes[0];
            let follows_first = |node: &Node| first.config.replicaof.is_none() && first.admits_replica(node);
            let relays = |other: &Node| follows_first(other) && other.admits_replica(node);
            let problem = node.sync_problem.or_else(|| match self.nodes.iter().any(relays) {
                _ if follows_first(node) => None,
                true => Some(SyncProblem::Chained),
                false => Some(SyncProblem::CannotConnect),
            });
            let names_other = self.nodes.iter().any(|other| node.announces_host_of(other));
            let reaching = self
                .sentinels
                .iter()
                .zip(of_sentinels)
                .filter(|(sentinel, (config, resolves_names))| {
                    (*resolves_names || !is_name(&node.config.replica_announce_ip))
                        && !names_other
                        && node.listens_to(&sentinel.member)
                        && node.announces_port_for(config)
                })
                .count();
            (self.nodes[index].sync_problem, self.nodes[index].is_unseen) =
                (problem, 2 * reaching < self.sentinels.len());
        }
        for (index, (config, resolves_names)) in of_sentinels.iter().enumerate() {
            self.sentinels[index].obstacle =
                self.obstacle_of(&self.sentinels[index], config, *resolves_names);
            // A sentinel has the same rules for users as a node.
            let users = Node { config: config.clone().into(), ..Node::default() };
            let others = self.sentinels.iter().enumerate().filter(|(other, _)| *other != index);
            let mut logins = others.map(|(_, other)| other.peer_user.as_deref().unwrap_or("default"));
            self.sentinels[index].denies_votes_to =
                logins.find(|user| users.denies_votes(user)).map(str::to_owned);
        }
        if self.nodes.len() > 1 {
            self.gaps.push("Whether the host names and addresses in the files lead to these members. Run `tanist doctor` before the first write.".to_owned());
        }
    }

    /// Marks the replicas whose login, addresses or TLS setting keep them from their primary.
    pub(super) fn check_users(&mut self) {
        let primaries: Vec<Node> = self.nodes.iter().filter(|node| node.is_primary).cloned().collect();
        for node in self.nodes.iter_mut().filter(|node| !node.is_primary) {
            let Some(primary) = primaries.get(node.shard) else { continue };
            let ServerConfig { masteruser, masterauth: password, tls_replication, .. } = &*node.config;
            let user = if masteruser.is_empty() { "default" } else { masteruser };
            // A container can get the password and TLS from its environment.
            let is_refused = match password.is_empty() && node.has_own_disk {
                true => primary.lacks_user(user),
                false => primary.refuses_replica(node),
            };
            let port = primary.port_for(*tls_replication);
            let is_apart = [(&*node, primary), (primary, &*node)]
                .iter()
                .any(|(one, other)| one.announces_host_of(other) || !one.listens_to(&other.member));
            if is_refused
                || is_apart && !node.has_own_disk
                || primary.denies_replication(user)
                || port == 0 && !node.has_own_disk
            {
                node.sync_problem = Some(SyncProblem::CannotConnect);
            }
        }
    }

    /// Returns why the other sentinels cannot reach one at the address that it announces.
    pub(super) fn wrong_announcement(&self, sentinel: &Sentinel) -> Option<&'static str> {
        let own = sentinel.announced.as_ref()?;
        let mut remote = self.sentinels.iter().filter(|other| other.member.host != sentinel.member.host);
        remote
            .any(|other| other.announced.as_ref() == Some(own))
            .then_some("announce the same address on several hosts")
    }

    fn obstacle_of(
        &self,
        sentinel: &Sentinel,
        config: &ServerConfig,
        resolves_names: bool,
    ) -> Option<&'static str> {
        let (host, port) = sentinel.watch.primary.rsplit_once(':')?;
        let is_monitored = |node: &Node| {
            node.is_at(host, port.parse().unwrap_or(0), config.tls_replication, &sentinel.member)
        };
        let has_remote_peer = self
            .sentinels
            .iter()
            .any(|other| other.member.host != sentinel.member.host && !is_loopback(&other.member.host));
        let user = sentinel.node_login.as_ref().map(|(user, _)| user).filter(|user| !user.is_empty());
        let is_alone = self.sentinels.len() == 1;
        if !is_alone
            && sentinel.saved_peers == 0
            && user.is_some_and(|user| self.nodes.iter().all(|node| node.denies_hellos(user)))
        {
            Some("cannot find each other, because their user lacks the channel __sentinel__:hello")
        } else if let Some(why) = self.wrong_announcement(sentinel) {
            Some(why)
        } else if !sentinel.member.is_tanist() && !resolves_names && address(host).is_none() {
            Some("do not start with a host name, because they lack resolve-hostnames yes")
        } else if !is_alone
            && !resolves_names
            && self.sentinels.iter().flat_map(|other| &other.announced).any(|(host, _)| is_name(host))
        {
            Some("announce host names, but lack resolve-hostnames yes")
        } else if !is_alone && (if config.tls_replication { config.tls_port } else { config.port }) == 0 {
            Some("have no port for each other that matches their tls-replication")
        } else if !self.nodes.iter().any(is_monitored) {
            Some("find no node with the address and the TLS settings of their files")
        } else if !sentinel.member.is_tanist() && !is_monitored(&self.nodes[0]) {
            Some("monitor a replica instead of the primary")
        } else {
            // A sentinel without a password is open to other hosts unless it is protected.
            let is_local = !listens_widely(config) || !sentinel.is_open && lacks_password(config);
            (has_remote_peer && is_local).then_some("listen only on their own hosts")
        }
    }
}

fn address(host: &str) -> Option<IpAddr> {
    canonical(host).trim_matches(['[', ']', '-']).parse().ok()
}

fn is_name(host: &str) -> bool {
    !host.is_empty() && address(host).is_none()
}

impl Node {
    /// Whether it announces or binds an address that leads another node to its own host, as with a copy of that node's file.
    fn announces_host_of(&self, other: &Node) -> bool {
        let config = &self.config;
        let [own, theirs] = [self, other].map(|node| canonical(&node.member.host));
        let announced =
            if config.cluster_enabled { &config.cluster_announce_ip } else { &config.replica_announce_ip };
        // The user may have given its host a name.
        let is_bound_there =
            |ip: &String| self.state.is_none() && is_one_interface(ip) && other.config.bind.contains(ip);
        let first = config.bind.iter().find(|ip| is_one_interface(ip));
        let binds_it = self.state.is_none() && config.bind.iter().any(|bound| canonical(bound) == theirs)
            || is_bound_there(first.filter(|_| announced.is_empty()).unwrap_or(announced));
        let announces_any_host = !announced.is_empty() && !is_one_interface(announced);
        own != theirs
            && (canonical(announced) == theirs || !is_loopback(&theirs) && (announces_any_host || binds_it))
    }

    /// Whether its `bind` and `protected-mode` let this member connect.
    fn listens_to(&self, member: &Member) -> bool {
        let is_local = !listens_widely(&self.config) || self.config.protected_mode && self.admits_anybody();
        !is_local || self.member.host == member.host || is_loopback(&member.host)
    }

    /// Returns the port for connections with or without TLS; 0 if it has none.
    fn port_for(&self, is_tls: bool) -> u16 {
        if is_tls { self.config.tls_port } else { self.config.port }
    }

    /// Whether the port that this replica reports to its primary accepts a member with these directives.
    fn announces_port_for(&self, caller: &ServerConfig) -> bool {
        let own = &self.config;
        let is_same_kind = caller.tls_replication == (own.tls_replication && own.tls_port != 0);
        // A container can get TLS from its environment.
        self.has_own_disk
            || self.port_for(caller.tls_replication) != 0 && (is_same_kind || own.replica_announce_port != 0)
    }

    /// Whether this replica would let its restarted primary connect and log in.
    pub(crate) fn admits_former(&self, primary: &Node) -> bool {
        let ServerConfig { masteruser, masterauth, .. } = &*primary.config;
        self.listens_to(&primary.member)
            && (self.is_config_hidden || primary.is_config_hidden || self.announces_port_for(&primary.config))
            && !self.announces_host_of(primary)
            && !self.leaves_login_to_certificate(masterauth)
            && (!is_loopback(&self.config.replica_announce_ip) || self.member.host == primary.member.host)
            && !self.denies_replication(if masteruser.is_empty() { "default" } else { masteruser })
            && (primary.has_own_disk && masterauth.is_empty() || !self.refuses_replica(primary))
    }

    /// Whether a member may reach this node at an address. A host name can stand for any host, unless it is that member's own.
    fn is_at(&self, host: &str, port: u16, is_tls: bool, from: &Member) -> bool {
        let own = &self.config;
        let names = [&self.member.host, &own.replica_announce_ip].into_iter().chain(&own.bind);
        let has_address = address(&self.member.host).is_some()
            || names.clone().any(|name| is_one_interface(name) && address(name).is_some());
        let is_host = match address(host).filter(|_| has_address) {
            _ if is_loopback(host) => self.member.host == from.host || is_loopback(&from.host),
            Some(named) => names.filter_map(|name| address(name)).any(|known| known == named),
            None => canonical(host) != from.host || self.member.host == from.host,
        };
        let own_port = self.port_for(is_tls);
        is_host && own_port != 0 && [own_port, own.replica_announce_port].contains(&port)
    }

    /// Whether the files let a replica connect to this node.
    fn admits_replica(&self, replica: &Node) -> bool {
        let theirs = &replica.config;
        let user = if theirs.masteruser.is_empty() { "default" } else { &theirs.masteruser };
        let can_log_in = !self.refuses_replica(replica) && !self.denies_replication(user);
        let names_it = |primary: &tanist_config::PrimaryAddr| {
            self.is_at(&primary.host, primary.port, theirs.tls_replication, &replica.member)
        };
        theirs.replicaof.as_ref().is_some_and(names_it) && self.listens_to(&replica.member) && can_log_in
    }
}
