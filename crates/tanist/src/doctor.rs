//! `tanist doctor`: applies the rules to a running group or cluster.

use anyhow::{Result, anyhow, ensure};
use clap::{Args, ValueEnum};
use tanist_admin::environment::QuorumOption;
use tanist_admin::observe::{Depth, explained};
use tanist_admin::output::{confirm, paragraph_width, print_report, print_result};
use tanist_admin::repair;
use tanist_admin::target::{Fallback, Target, TargetOptions};
use tanist_advice::deployment::{Member, Program};
use tanist_advice::rules::{self, Severity};
use tanist_advice::units::counted;
use tanist_advice::{Capacity, Deployment, Report, examine, text};
use tanist_observation::Cause;

use crate::directories::Local;
use crate::requirements::RequirementOptions;

/// Find the mistakes in a running group or cluster
///
/// Examines members of Tanist, Redis or Valkey with commands that only read. It shows what each fault would lose today,
/// whether each replica would work as the primary, and each finding with its evidence and its fix. Only the requirements
/// that you give are checked. The exit status is 1 if a finding is as severe as --fail-on.
///
/// With --fix, it first applies the fixes that need no restart and cannot remove data, such as the settings that a group from
/// Redis, Valkey or an earlier release lacks. It shows them and asks before it changes anything.
#[derive(Args, Debug)]
pub(crate) struct Doctor {
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
    /// Apply the safe fixes, and save them in the files of the members
    #[arg(long, conflicts_with = "json")]
    fix: bool,
    /// With --fix: also set 'quorum-commit yes', so that a failover loses no acknowledged write
    #[arg(long, requires = "fix", value_name = "yes|no", num_args = 0..=1, require_equals = true, default_missing_value = "yes",
        value_parser = QuorumOption::parse)]
    quorum_commit: Option<bool>,
    /// With --fix: do not ask
    #[arg(long, short, requires = "fix")]
    yes: bool,
    /// The lowest severity that makes the exit status 1
    #[arg(long, value_name = "SEVERITY", default_value = "warning", ignore_case = true)]
    fail_on: Threshold,
    #[command(flatten)]
    target: TargetOptions,
    #[command(flatten)]
    requirements: RequirementOptions,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Threshold {
    /// Any finding, also a choice that may be intended
    Note,
    /// A likely mistake, or worse
    Warning,
    /// A missed requirement, or a loss of data or service in the next fault
    Critical,
}

/// Marks the files of Tanist nodes with lines that only the table of commands shows to be invalid.
fn check_as_server(deployment: &mut Deployment) {
    let own = deployment.nodes.iter_mut().filter(|node| node.member.program == Program::Tanist);
    for host in own.filter_map(|node| node.state.as_mut()?.host.as_mut()) {
        host.has_invalid_line |=
            host.file.iter().any(|file| !tanist_server::accepts_users_and_renames(&file.config));
    }
}

/// Fails if no node or no sentinel could be read, and one of them rejects the login. All findings would follow from that.
fn require_login(deployment: &Deployment) -> Result<()> {
    let nodes: Vec<&Member> = deployment.nodes.iter().map(|node| &node.member).collect();
    for members in [nodes, deployment.sentinels.iter().map(|sentinel| &sentinel.member).collect()] {
        let denied = members.iter().find(|member| member.has_failed_by(Cause::Denied));
        if let Some(Member { name, failure: Some(why), .. }) = denied {
            ensure!(members.iter().any(|member| member.is_up()), "{name}: {}", explained(why));
        }
    }
    Ok(())
}

fn observe(target: &Target) -> Result<Deployment> {
    let mut deployment = target.observe(Depth::Everything)?;
    require_login(&deployment)?;
    check_as_server(&mut deployment);
    ensure!(!deployment.nodes.is_empty(), "no node of this cluster has slots");
    Ok(deployment)
}

impl Doctor {
    /// Prints the report. Returns whether all findings are below the threshold.
    pub(crate) fn execute(&self) -> Result<bool> {
        let (target, needs) = (self.target.find(Fallback::First, &Local)?, &self.requirements.0);
        if self.fix && !self.repair(&target)? {
            return Ok(false);
        }
        let deployment = observe(&target)?;
        let report = examine(&deployment, needs, &Capacity::estimate(needs));
        let width = paragraph_width();
        print_report(
            self.json,
            || &report,
            || format!("{}{}\n{}", text::requirements(needs, width), report.text(width), totals(&report)),
        )?;
        let threshold = match self.fail_on {
            Threshold::Note => Severity::Note,
            Threshold::Warning => Severity::Warning,
            Threshold::Critical => Severity::Critical,
        };
        Ok(report.severity() < Some(threshold))
    }

    /// Shows the safe fixes, and applies them. Returns `false` if the operator declines.
    fn repair(&self, target: &Target) -> Result<bool> {
        let plan = || {
            let deployment = observe(target)?;
            let planned =
                rules::repair::plan(&deployment, &self.requirements.0, self.quorum_commit == Some(true));
            anyhow::Ok((planned.map_err(|why| anyhow!(why).context("nothing was changed"))?, deployment.name))
        };
        let (planned, group) = plan()?;
        print_result(format_args!("{}\n", repair::text(&planned)))?;
        if planned.steps.is_empty() {
            return Ok(true);
        } else if !self.yes {
            if !confirm("Apply this plan?") {
                print_result("Nothing was changed.")?;
                return Ok(false);
            }
            ensure!(
                plan()?.0 == planned,
                "nothing was changed, because the members have changed since the plan. Repeat the command"
            );
        }
        repair::apply(&planned, target, &group)?;
        print_result("")?;
        Ok(true)
    }
}

fn totals(report: &Report) -> String {
    let count = |severity| {
        report.findings.iter().filter(|one| one.severity == severity && one.cause.is_none()).count()
    };
    format!(
        "{} critical, {}, {}",
        count(Severity::Critical),
        counted(count(Severity::Warning), "warning"),
        counted(count(Severity::Note), "note")
    )
}
