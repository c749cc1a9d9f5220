//! The further checks of members that are declared in advance, as in the directory of `tanist up`: each of them runs, and all
//! others list it. Without a declaration, a member that is in no list cannot be missed.

use tanist_observation::Cause;
use tanist_protocol::MAX_WITNESSES;

use crate::deployment::{Deployment, Listed, Member, Node, Sentinel, SentinelState};

impl Deployment {
    /// Returns the label of a declared member, and the name of any other.
    #[must_use]
    pub fn label<'a>(&'a self, name: &'a str) -> &'a str {
        self.declared.iter().find(|member| member.name == name).map_or(name, |member| &member.label)
    }

    pub(super) fn declared_nodes(&self) -> impl Iterator<Item = &Node> + Clone {
        self.declared.iter().filter_map(|member| self.node(&member.name))
    }

    pub(super) fn declared_sentinels(&self) -> impl Iterator<Item = &Sentinel> + Clone {
        self.declared.iter().filter_map(|member| self.sentinel(&member.name))
    }
}

/// Returns a sentence about the declared members that do not take part yet.
pub(super) fn absence(all: &Deployment) -> Option<String> {
    let label = |member: &Member| all.label(&member.name).to_owned();
    let loading = |node: &Node| Some(format!("{} {}", label(&node.member), node.info()?.loading_text()?));
    let refusal = |member: &Member| {
        let why = member.failure.as_ref().filter(|why| why.cause == Cause::Denied)?;
        Some(format!("{} refuses this command: {why}", label(member)))
    };
    let nodes = all.declared_nodes().map(|node| &node.member);
    let members = nodes.chain(all.declared_sentinels().map(|sentinel| &sentinel.member));
    let silent = Vec::from_iter(members.clone().filter(|member| !member.has_answered()).map(label));
    let silence = || match &silent[..] {
        [] => None,
        [only] => Some(format!("{only} does not answer")),
        [first, others @ ..] => Some(format!("{first} does not answer, nor {}", others.join(", "))),
    };
    let outsider = || {
        // Once all slots are served, such a node has been removed on purpose.
        let map = Some(&all.survey.as_ref()?.map).filter(|map| map.unassigned() > 0)?;
        let is_listed =
            |node: &Node| map.nodes().iter().any(|at| all.name_at(&at.address) == node.member.name);
        let node = all.declared_nodes().find(|node| !is_listed(node))?;
        Some(format!("{} is not in the cluster", label(&node.member)))
    };
    let loading = all.declared_nodes().find_map(loading);
    loading.or_else(|| members.clone().find_map(refusal)).or_else(silence).or_else(outsider)
}

/// Returns a sentence about a declared member of a group that another one does not count yet.
pub(super) fn ignorance(all: &Deployment, primary: &Node) -> Option<String> {
    let (info, replicas) = (primary.info()?, all.declared_nodes().count().checked_sub(1)?);
    let online = info.replicas.iter().filter(|replica| replica.is_online).count();
    if online < replicas {
        return Some(format!("{online} of {replicas} replicas online"));
    }
    let sentinels = all.declared_sentinels();
    let states = || sentinels.clone().filter_map(|one| Some((&*one.member.name, one.state.as_ref()?)));
    let epoch = states().next()?.1.group.epoch;
    if let Some(text) = states().find_map(|(name, state)| ignorance_of_sentinel(all, name, state, epoch)) {
        return Some(text);
    }

    // A group of two survives a failure only with its witnesses, and with both nodes in sync.
    let quorum = info.quorum.as_ref()?;
    let connected = quorum.witnesses_connected?;
    let has_witnesses = sentinels.filter(|one| one.member.is_tanist()).count() >= MAX_WITNESSES;
    if quorum.has_single_copy() && replicas > 0 {
        Some("the replica is not in sync yet".to_owned())
    } else if has_witnesses && connected < MAX_WITNESSES {
        Some(format!("{connected} of {MAX_WITNESSES} witnesses are connected"))
    } else {
        None
    }
}

fn ignorance_of_sentinel(all: &Deployment, name: &str, state: &SentinelState, epoch: u64) -> Option<String> {
    let sentinel = all.label(name);
    if state.group.epoch != epoch {
        return Some(format!("{sentinel} has another configuration epoch"));
    }
    all.declared.iter().filter(|member| member.name != name).find_map(|member| {
        // It may also list a former id at the address of another sentinel.
        let entries = state.listed.iter().filter(|listed| listed.name == member.name);
        match entries.max_by_key(|listed| is_plain(listed)) {
            Some(listed) if is_plain(listed) => None,
            Some(listed) => Some(format!("{sentinel} sees {} as {}", member.label, listed.flags)),
            None => Some(format!("{sentinel} does not know {} yet", member.label)),
        }
    })
}

/// Whether a sentinel shows only the kind of a member. `master_down` is what another sentinel reported last, and stays for
/// seconds after that has changed.
fn is_plain(listed: &Listed) -> bool {
    matches!(&*listed.flags, "master" | "slave" | "sentinel" | "sentinel,master_down")
}
