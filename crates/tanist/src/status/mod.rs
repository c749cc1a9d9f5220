//! `tanist status`, and the table that `tanist up` shows.

mod local;
mod reads;
mod situation;
mod tables;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use tanist_admin::duration;
use tanist_admin::output::{columns, print_result, to_json};
use tanist_admin::suggest::command;
use tanist_admin::target::{Fallback, Shape, TargetOptions};
use tanist_advice::health::Health;

use crate::directories::Local;
use local::DISAGREEMENT;
pub(crate) use local::{table, verdict};
pub(crate) use situation::Situation;

/// Show the state of a group or a cluster
///
/// The exit status is 0 if the group is healthy: all members agree on the primary, it accepts writes, and the group would
/// survive the next failure. Otherwise it is 1, and the last lines say what is missing and which command helps. Without
/// --wait, a group with a single sentinel and quorum 1 need only agree and accept writes.
#[derive(Args, Debug)]
pub(crate) struct Status {
    /// Print the status as JSON
    #[arg(long)]
    json: bool,
    /// Wait up to this time until the group is healthy; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = duration::seconds)]
    wait: Duration,
    /// Require only that all members agree, for a group that is too small to survive a failure
    #[arg(long)]
    agree: bool,
    #[command(flatten)]
    target: TargetOptions,
}

impl Status {
    /// Prints the status. Returns whether the group is healthy.
    pub(crate) fn execute(&self) -> Result<bool> {
        let deadline = Instant::now() + self.wait;
        loop {
            let situation = self.observe();
            let is_good = situation.as_ref().is_ok_and(|now| {
                let needs_only_agreement =
                    self.agree || self.wait.is_zero() && now.has_one_sentinel() && !now.health.has_outage;
                now.health.missing.is_empty() || now.agrees && needs_only_agreement
            });
            if is_good || Instant::now() >= deadline {
                print_result(if self.json { json(&situation?) } else { text(&situation?, is_good) })?;
                return Ok(is_good);
            }
            sleep(Duration::from_millis(200));
        }
    }

    /// Finds the target each time, because its directory may be created while the command waits.
    fn observe(&self) -> Result<Situation> {
        let target = self.target.find(Fallback::First, &Local)?;
        if target.dir.is_none() {
            let mut target = target.identified()?;
            // The lists of the sentinel that has replied define the group.
            target.members.truncate(if target.shape == Shape::Group { 1 } else { usize::MAX });
            return Situation::of(&target);
        }
        ensure!(
            self.target.users.arguments().next().is_none(),
            "--user and --sentinel-user need --url, --sentinel or --cluster"
        );
        Situation::of(&target)
    }
}

fn json(situation: &Situation) -> String {
    let Situation { deployment, source, local, health: Health { missing, warnings, .. }, .. } = situation;
    let mut json = match local {
        Some((layout, view)) => local::as_json(layout, view),
        None => {
            to_json(tanist_protocol::report::Status { source: source.clone(), groups: situation.groups() })
        }
    };
    (json["healthy"], json["missing"], json["warnings"]) =
        (missing.is_empty().into(), to_json(missing), to_json(warnings));
    json["reads"] = to_json(reads::Reads::of(deployment));
    if local.is_some() { format!("{json:#}") } else { json.to_string() }
}

fn text(situation: &Situation, is_good: bool) -> String {
    let Situation { deployment, local, agrees, health: Health { missing, warnings, .. }, .. } = situation;
    let (groups, columns) = (situation.groups(), columns(&std::io::stdout()));
    let (table, verdict) = match (local, &deployment.survey) {
        (Some((layout, view)), _) if view.runs() && !agrees => {
            let is_any_down = layout.running().count() < layout.members.len();
            let start = format!("`{}` starts the members that are down\n", command("up", &layout.dir));
            (
                table(view, columns),
                format!("{}{DISAGREEMENT}{}", if is_any_down { &start } else { "" }, missing[0]),
            )
        }
        (Some((_, view)), _) => (table(view, columns), verdict(view)),
        (None, Some(survey)) => (tables::of_shards(&groups), survey.verdict()),
        (None, None) => {
            let primary = groups[0].primary.as_deref().unwrap_or("unknown");
            (tables::of_group(&groups[0]), format!("all members agree: the primary is {primary}"))
        }
    };
    // For a directory, the verdict has the first finding.
    let has_disagreement = !agrees && local.is_some();
    let mut lines = Vec::from_iter(reads::Reads::of(deployment).map(|reads| reads.text()));
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.extend(missing.iter().skip(has_disagreement.into()).map(|lack| format!("not healthy: {lack}")));
    // Scripts may look for the line about the agreement, so it is missing when that is not enough.
    lines.extend((is_good || has_disagreement).then_some(verdict));
    table + &lines.join("\n")
}
