//! One observation of a target and its judgement, from which `tanist status` and the status page take all that they show.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use tanist_admin::observe::Depth;
use tanist_admin::suggest::command;
use tanist_admin::target::Target;
use tanist_advice::Deployment;
use tanist_advice::health::{Disagreement, Health, groups};
use tanist_local::group::{Layout, View, Watcher};
use tanist_protocol::report::GroupStatus;

/// Time limit for the reply of a member in a directory.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of a group or a cluster at one time.
pub(crate) struct Situation {
    /// The member that was asked, in words.
    pub(crate) source: String,
    pub(crate) deployment: Deployment,
    /// For a directory, its members and their processes.
    pub(crate) local: Option<(Layout, View)>,
    pub(crate) agrees: bool,
    pub(crate) health: Health,
}

impl Situation {
    pub(crate) fn of(target: &Target) -> Result<Situation> {
        let Some(dir) = &target.dir else {
            let deployment = target.observe(Depth::Health)?;
            let disagreement = Disagreement::of(&deployment);
            let (agrees, health) = (disagreement.is_none(), Health::of(&deployment, disagreement));
            return Ok(Situation { source: target.source(), deployment, local: None, agrees, health });
        };
        let layout = Layout::load(dir)?;
        let view = Watcher::new(REPLY_TIMEOUT).observe(&layout, Depth::Health);
        // A group that does not reply at all has no other fault worth a line.
        let mut deployment =
            if view.deployment.entry.is_some() { view.deployment.clone() } else { Deployment::default() };
        let up = command("up --detach --dir NEW --port PORT --sentinel-port PORT", Path::new(""));
        deployment.invocation.growth = Some(format!("Start a larger group with `{up}`"));
        let disagreement = view.disagreement();
        let (agrees, health) = (disagreement.is_none(), Health::of(&deployment, disagreement));
        Ok(Situation { source: target.source(), deployment, local: Some((layout, view)), agrees, health })
    }

    /// Whether one sentinel decides alone, so that the group is not meant to survive every failure.
    pub(crate) fn has_one_sentinel(&self) -> bool {
        match (&self.local, &self.deployment.sentinels[..]) {
            (Some((_, view)), _) => view.sentinels().count() == 1,
            (None, all) => {
                matches!(all, [only] if only.watch.quorum == 1 && only.state.iter().all(|state| state.peers().next().is_none()))
            }
        }
    }

    /// Returns the state of the group, or of each shard.
    pub(crate) fn groups(&self) -> Vec<GroupStatus> {
        groups(&self.deployment)
    }
}
