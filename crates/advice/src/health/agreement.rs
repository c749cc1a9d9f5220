//! Whether the members of a group agree on its primary, as the sentinel that was asked lists them, or as they are declared.

use tanist_observation::{Cause, Info};
use tanist_protocol::info;
use tanist_protocol::report::{GroupStatus, NodeStatus, QuorumStatus, SentinelStatus};

use super::{Disagreement, declared};
use crate::deployment::{Deployment, Node, Sentinel, SentinelState};
use crate::rules::{Lack, Links};

/// Returns the state of each member of a running group.
#[must_use]
pub fn group_status(deployment: &Deployment) -> GroupStatus {
    judge(deployment).0
}

/// Returns the quorum commit of the primary at this address, which may not know that address itself.
pub(crate) fn quorum_of(primary: &Info, address: &str) -> Option<QuorumStatus> {
    let mut quorum = primary.quorum.clone()?;
    let own = quorum.members.iter_mut().find(|member| member.state == "primary");
    if let Some(own) = own.filter(|own| own.address == info::Member::NO_ADDRESS) {
        address.clone_into(&mut own.address);
    }
    Some(quorum)
}

/// Returns the state of a running group, or of each shard of a cluster.
#[must_use]
pub fn groups(deployment: &Deployment) -> Vec<GroupStatus> {
    deployment.survey.as_ref().map_or_else(|| vec![group_status(deployment)], |survey| survey.shards())
}

impl Deployment {
    /// Returns the sentinel that was asked first, or else any that has replied.
    fn asked_sentinel(&self) -> Option<(&Sentinel, &SentinelState)> {
        let running = self.sentinels.iter().filter_map(|sentinel| Some((sentinel, sentinel.state.as_ref()?)));
        running.min_by_key(|(sentinel, _)| {
            self.entry.as_ref().is_none_or(|(_, name)| *name != sentinel.member.name)
        })
    }

    /// Returns the nodes of a group as that sentinel lists them, the primary first.
    #[must_use]
    pub fn listed_nodes(&self) -> Vec<&Node> {
        let Some((_, state)) = self.asked_sentinel() else {
            let (primary, replicas): (Vec<&Node>, Vec<&Node>) =
                self.nodes.iter().partition(|node| node.is_primary);
            return [primary, replicas].concat();
        };
        state.listed.iter().filter_map(|listed| self.node(&listed.name)).collect()
    }

    /// Returns the nodes that must agree, the primary first.
    #[must_use]
    pub fn expected_nodes(&self) -> Vec<&Node> {
        let mut nodes = self.listed_nodes();
        if !self.declared.is_empty() {
            nodes.truncate(1);
            let primary = nodes.first().map(|node| &node.member.name);
            nodes.extend(self.declared_nodes().filter(|node| Some(&node.member.name) != primary));
        }
        nodes
    }

    /// Returns the sentinels that must agree, with their addresses: the declared ones, or else the one that was asked and those
    /// that it lists.
    #[must_use]
    pub fn expected_sentinels(&self) -> Vec<(&str, &Sentinel)> {
        if !self.declared.is_empty() {
            return self.declared_sentinels().map(|sentinel| (&*sentinel.member.name, sentinel)).collect();
        }
        let Some((asked, state)) = self.asked_sentinel() else {
            return self.sentinels.iter().map(|sentinel| (&*sentinel.member.name, sentinel)).collect();
        };
        let given =
            self.entry.as_ref().filter(|(_, name)| *name == asked.member.name).map(|(given, _)| given);
        let others =
            state.listed.iter().filter_map(|listed| Some((&*listed.name, self.sentinel(&listed.name)?)));
        [(&**given.unwrap_or(&asked.member.name), asked)].into_iter().chain(others).collect()
    }
}

/// Returns what is unusual about a node of this group, whose first node is the primary.
fn note(node: &Node, nodes: &[&Node]) -> Option<String> {
    let Some(info) = node.info() else {
        let why = node.member.failure.as_ref()?;
        let what = if why.cause.is_overload() {
            "it replies".to_owned()
        } else {
            format!("cannot connect to {}", node.member.name)
        };
        return Some(format!("{what}: {why}"));
    };
    if let Some(loading) = info.loading_text() {
        return Some(format!("it {loading}"));
    } else if std::ptr::eq(node, nodes[0]) {
        let role = if info.is_idle() { "it has no role" } else { "it is a replica" };
        return (!info.is_primary()).then(|| role.to_owned());
    }
    let upstream = node.follows.as_deref().unwrap_or_default();
    Some(if !info.is_replica {
        "it is no replica".to_owned()
    } else if !info.is_linked() {
        "no connection to its primary".to_owned()
    } else if nodes[0].info().is_some_and(|primary| primary.log.end.id != info.log.end.id) {
        format!("it follows {upstream}, and has another log than the primary")
    } else if nodes[1..].iter().any(|other| other.member.name == upstream) {
        // The primary does not count its copy.
        format!("it follows the replica {upstream}, not the primary")
    } else {
        return None;
    })
}

fn view(sentinel: &Sentinel) -> String {
    match sentinel.state.as_ref().map(|state| &state.named) {
        Some(Some(primary)) => format!("names {primary}"),
        None if sentinel.member.has_failed_by(Cause::LacksGroup) => "names no primary".to_owned(),
        Some(None) => "names no primary".to_owned(),
        None => "does not reply".to_owned(),
    }
}

pub(super) fn judge(deployment: &Deployment) -> (GroupStatus, Option<Disagreement>) {
    let (nodes, sentinels) = (deployment.expected_nodes(), deployment.expected_sentinels());
    let (primary, info) =
        (nodes.first().map(|node| &node.member.name), nodes.first().and_then(|node| node.info()));
    let of_node = |(index, node): (usize, &&Node)| {
        let (note, is_linked) = (note(node, &nodes), node.info().is_some_and(Info::is_linked));
        let lag = |(primary, own): (&Info, &Info)| primary.log_end().saturating_sub(own.log_end());
        NodeStatus {
            address: node.member.name.clone(),
            role: if index == 0 { "primary" } else { "replica" }.to_owned(),
            is_up: node.member.is_up(),
            lag: info.zip(node.info()).filter(|_| index > 0 && (note.is_none() || !is_linked)).map(lag),
            note: note.unwrap_or_default(),
        }
    };
    let of_sentinel = |(address, sentinel): &(&str, &Sentinel)| SentinelStatus {
        address: (*address).to_owned(),
        is_up: sentinel.member.is_up() || sentinel.member.has_failed_by(Cause::LacksGroup),
        view: view(sentinel),
    };
    let mut status = GroupStatus {
        name: deployment.name.clone(),
        primary: primary.cloned(),
        quorum: info.zip(primary).and_then(|(info, address)| quorum_of(info, address)),
        no_quorum_commit: info.and_then(|info| info.no_quorum_commit.clone()),
        nodes: nodes.iter().enumerate().map(of_node).collect(),
        sentinels: sentinels.iter().map(of_sentinel).collect(),
        ..GroupStatus::default()
    };
    if let Some(text) = declared::absence(deployment) {
        status.trouble.clone_from(&text);
        return (status, Some(Disagreement::new(text)));
    }

    let named = |sentinel: &Sentinel| sentinel.state.as_ref()?.named.clone();
    let dissenter = sentinels.iter().find(|(_, sentinel)| named(sentinel).as_ref() != primary);
    let mut remedy =
        "`--wait` waits until that is resolved; if it lasts, the log of that member has the reason"
            .to_owned();
    let mut links = Links::default();
    status.trouble = if deployment.asked_sentinel().is_some_and(|(_, state)| state.group.primary.is_down()) {
        let fault =
            if info.is_some() { "replies, but the sentinel has marked it as down" } else { "does not reply" };
        format!("the primary {fault}")
    } else if let Some(node) = status.nodes.iter().find(|node| !node.note.is_empty()) {
        if deployment
            .node(&node.address)
            .and_then(Node::info)
            .is_some_and(|own| own.is_replica && !own.is_linked())
        {
            links.follows_from.push(Lack::Member(node.address.clone()));
        }
        let fault = match deployment.node(&node.address).and_then(|node| node.member.failure.as_ref()) {
            None => &node.note,
            Some(why) if why.cause == Cause::Busy => "it replies BUSY",
            Some(why) if why.cause == Cause::Full => "it refuses new clients",
            Some(_) => "no reply",
        };
        format!("{}: {fault}", deployment.label(&node.address))
    } else if let Some((address, sentinel)) = dissenter {
        if named(sentinel).is_none() {
            remedy = format!(
                "`--wait` waits until it has found the other sentinels. If it no longer monitors the group, run `{}` on its host",
                deployment.invocation.suggest_local("join HOST...")
            );
        }
        match deployment.label(address) {
            label if label == *address => format!("the sentinel {address} {}", view(sentinel)),
            label => format!("{label} {}", view(sentinel)),
        }
    } else if let Some(text) = nodes.first().and_then(|primary| declared::ignorance(deployment, primary)) {
        text
    } else {
        return (status, None);
    };
    let remedy = Some(remedy_for_absent(deployment, &status, &mut links).unwrap_or(remedy));
    let text = status.trouble.clone();
    (status, Some(Disagreement { text, remedy, links }))
}

fn remedy_for_absent(deployment: &Deployment, status: &GroupStatus, links: &mut Links) -> Option<String> {
    let nodes = status.nodes.iter().map(|node| (&node.address, node.is_up));
    let all = nodes.chain(status.sentinels.iter().map(|sentinel| (&sentinel.address, sentinel.is_up)));
    let absent: Vec<&str> = all.filter(|(_, is_up)| !is_up).map(|(address, _)| address.as_str()).collect();
    let first = absent.first()?;
    // The remedy must stay visible.
    links.follows_from.clear();
    Some(if deployment.nodes.iter().any(|node| node.member.has_failed_by(Cause::Denied)) {
        "Set REDISCLI_AUTH to the password of the nodes; for a named user, add --user".to_owned()
    } else if deployment.sentinels.iter().any(|sentinel| sentinel.member.has_failed_by(Cause::Denied)) {
        "Set TANIST_SENTINEL_PASSWORD to the password of the sentinels; for a named user, add --sentinel-user"
            .to_owned()
    } else if let Some(remedy) = deployment.remedy_for_busy(first) {
        links.explains.push(Lack::Member((*first).to_owned()));
        remedy
    } else if status.nodes.first().is_some_and(|primary| !primary.is_up) {
        links.explains.extend(deployment.absent().map(Lack::from));
        // No member can be removed while the primary is down.
        format!(
            "Start {}. If a majority of the sentinels runs, `--wait` waits for their failover",
            absent.join(", ")
        )
    } else if deployment.members().any(|member| member.name == *first && deployment.runs_unreached(member)) {
        "It runs, but cannot be reached at the address that it announces".to_owned()
    } else {
        if status.trouble.contains(first) {
            links.explains.extend(deployment.gone().map(Lack::from));
        }
        deployment.unless_cut_off(deployment.start_or_remove(first))
    })
}
