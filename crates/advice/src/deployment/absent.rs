//! The members that do not reply, and the advice for them.

use tanist_observation::{Cause, QuorumMember};

use super::{Deployment, Member};

impl Deployment {
    /// Whether the members that reply may be the smaller part of a network that is split. There, a former primary still
    /// reports its successor as a lost replica.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn may_be_cut_off(&self) -> bool {
        let is_silent =
            |member: &Member| member.has_failed_by(Cause::Silent) || member.has_failed_by(Cause::Other);
        let (silent, all) = match self.sentinels.len() {
            0 => (self.nodes.iter().filter(|node| is_silent(&node.member)).count(), self.nodes.len()),
            all => (self.sentinels.iter().filter(|sentinel| is_silent(&sentinel.member)).count(), all),
        };
        2 * silent >= all
    }

    /// Returns a remedy that removes an absent member, unless that may be the primary of the larger part.
    pub(crate) fn unless_cut_off(&self, removal: String) -> String {
        if !self.may_be_cut_off() {
            return removal;
        } else if self.has_all_members() {
            return removal
                + ". If they are only cut off, switch them off first: they may have another primary";
        }
        "Start the members that do not reply, or restore the network to them. Before you remove any, run this command on their \
         hosts: they may have elected another primary"
            .to_owned()
    }

    /// Whether the primary has quorum commit, and all its members reply. The other nodes then have been given up, as by
    /// `ACCEPT-LOSS`, or have never counted.
    fn has_all_members(&self) -> bool {
        let states = || self.nodes.iter().filter_map(|node| node.state.as_ref());
        let replies = |member: &QuorumMember| states().any(|state| state.has_id(&member.id));
        let mut primaries = self.nodes.iter().filter(|node| node.is_primary).filter_map(|node| node.info());
        !self.is_cluster && primaries.any(|info| !info.members.is_empty() && info.members.iter().all(replies))
    }

    /// Whether a member does not reply, and nothing shows that it runs.
    pub(crate) fn is_gone(&self, member: &Member) -> bool {
        member.is_unreached() && !self.is_busy_replica(&member.name) && !self.runs_unreached(member)
    }

    /// Whether a primary reports that the replica with this name is too busy to acknowledge.
    fn is_busy_replica(&self, name: &str) -> bool {
        let mut replicas = self.nodes.iter().filter_map(|node| node.info()).flat_map(|info| &info.replicas);
        replicas.any(|replica| replica.is_busy && replica.address.to_string() == name)
    }

    /// Returns what to do about the member with this name, if it runs but is too busy to reply. It must be neither started nor
    /// removed.
    pub(crate) fn remedy_for_busy(&self, name: &str) -> Option<String> {
        let member = self.node(name).map(|node| &node.member).or_else(|| Some(&self.sentinel(name)?.member));
        match member.and_then(|member| member.failure.as_ref()).map(|why| why.cause) {
            Some(Cause::Busy) => Some(format!(
                "{name} runs a script that has not ended. Send it `SCRIPT KILL` or `FUNCTION KILL`. If the script has written, \
                 only `SHUTDOWN NOSAVE` ends it; start the node again afterwards"
            )),
            Some(Cause::Full) => Some(format!(
                "{name} runs, but has reached `maxclients`. Close some connections of its clients, and then raise that limit"
            )),
            _ => self
                .is_busy_replica(name)
                .then(|| format!("Wait for {name}, which runs, but is too busy to reply")),
        }
    }

    /// Iterates over the members that are gone.
    pub(crate) fn absent(&self) -> impl Iterator<Item = &Member> {
        self.members().filter(|member| self.is_gone(member))
    }

    /// Returns whether the primary is one of them.
    pub(crate) fn has_lost_primary(&self) -> bool {
        self.nodes.iter().any(|node| node.is_primary && self.is_gone(&node.member))
    }

    /// Iterates over the members that are gone, except for the primary, which cannot be removed.
    pub(crate) fn gone(&self) -> impl Iterator<Item = &Member> {
        let is_primary = |member: &Member| self.node(&member.name).is_some_and(|node| node.is_primary);
        self.absent().filter(move |member| !is_primary(member))
    }

    /// Returns the advice for the absent member with this name. If others are gone too, one command removes all of them, and
    /// names a host instead of all its members.
    pub(crate) fn start_or_remove(&self, name: &str) -> String {
        let gone = Vec::from_iter(self.gone());
        let is_gone = |name: &str| gone.iter().any(|member| member.name == name);
        let mut names = Vec::new();
        for member in gone.iter().filter(|_| is_gone(name)) {
            let beside = Vec::from_iter(self.members().filter(|other| other.host == member.host));
            let is_whole = beside.len() > 1 && beside.iter().all(|other| is_gone(&other.name));
            let name = if is_whole { &*member.host } else { &*member.name };
            if !names.contains(&name) {
                names.push(name);
            }
        }
        if names.is_empty() {
            names.push(name);
        }
        let (all, leave) = (names.join(", "), self.invocation.leave(&names));
        // `tanist leave` needs a sentinel that replies.
        let lacks_sentinel =
            !self.sentinels.is_empty() && !self.sentinels.iter().any(|one| one.member.is_up());
        match names.len() {
            _ if lacks_sentinel => format!("Start {all}"),
            1 => format!("Start {all}, or remove it with `{leave}` if it is gone for good"),
            _ => format!("Start {all}, or remove them with `{leave}` if they are gone for good"),
        }
    }
}
