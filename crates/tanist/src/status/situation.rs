//! One observation of a target and its judgement, from which `tanist status` and the status page take all that they show.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use tanist_admin::observe::Depth;
use tanist_admin::suggest::command;
use tanist_admin::target::Target;
use tanist_advice::Deployment;
use tanist_advice::health::{Disagreement, Health, group_status};
use tanist_local::group::{Layout, Watcher};
use tanist_protocol::report::GroupStatus;

use crate::directories;

/// Time limit for the reply of a member in a directory.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of a group or a cluster at one time.
pub(crate) struct Situation {
    /// The member that was asked, in words.
    pub(crate) source: String,
    pub(crate) deployment: Deployment,
    /// For a directory, its members and their processes.
    pub(crate) local: Option<(Layout, tanist_local::group::View)>,
    pub(crate) agrees: bool,
    pub(crate) health: Health,
}

impl Situation {
    pub(crate) fn of(target: &Target) -> Result<Situation> {
        let (deployment, disagreement, local) = match &target.dir {
            Some(dir) => {
                let layout = Layout::load(dir)?;
                let view = Watcher::new(REPLY_TIMEOUT).poll(&layout);
                // Another group may use the ports of one that is stopped.
                let nodes = view.nodes.iter().filter(|node| node.answers).map(|node| node.addr.to_string());
                let sentinels =
                    view.sentinels.iter().filter(|one| one.answers).map(|one| one.addr.to_string());
                let (running, mut own): (Vec<String>, _) =
                    (nodes.chain(sentinels).collect(), directories::target(&layout));
                own.members.retain(|(_, address)| running.contains(address));
                let disagreement = view.agreement().err().map(Disagreement::new);
                let mut deployment = own
                    .observe(Depth::Health)
                    .or_else(|error| disagreement.as_ref().map(|_| Deployment::default()).ok_or(error))?;
                let up = command("up --detach --dir NEW --port PORT --sentinel-port PORT", Path::new(""));
                deployment.invocation.growth = Some(format!("Start a larger group with `{up}`"));
                (deployment, disagreement, Some((layout, view)))
            }
            None => {
                let deployment = target.observe(Depth::Health)?;
                let disagreement = Disagreement::of(&deployment);
                (deployment, disagreement, None)
            }
        };
        let (agrees, health) = (disagreement.is_none(), Health::of(&deployment, disagreement));
        Ok(Situation { source: target.source(), deployment, local, agrees, health })
    }

    /// Whether one sentinel decides alone, so that the group is not meant to survive every failure.
    pub(crate) fn has_one_sentinel(&self) -> bool {
        match (&self.local, &self.deployment.sentinels[..]) {
            (Some((_, view)), _) => view.sentinels.len() == 1,
            (None, all) => {
                matches!(all, [only] if only.watch.quorum == 1 && only.state.iter().all(|state| state.peers().next().is_none()))
            }
        }
    }

    /// Returns the state of the group, or of each shard.
    pub(crate) fn groups(&self) -> Vec<GroupStatus> {
        self.deployment
            .survey
            .as_ref()
            .map_or_else(|| vec![group_status(&self.deployment)], |survey| survey.shards())
    }
}
