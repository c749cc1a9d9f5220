//! `tanist doctor`: applies the rules to a running group or cluster.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::{ArgGroup, Args, ValueEnum};
use tanist_admin::account::{Account, Users};
use tanist_admin::client::TlsOptions;
use tanist_admin::observe::Observer;
use tanist_admin::output::print_report;
use tanist_advice::deployment::Program;
use tanist_advice::rules::Severity;
use tanist_advice::units::counted;
use tanist_advice::{Capacity, Deployment, Report, examine, text};
use tanist_lab::group::Layout;
use tanist_topology::{Endpoint, Kind};

use crate::requirements::RequirementOptions;

/// Find the mistakes in a running group or cluster
///
/// Examines members of Tanist, Redis or Valkey with commands that only read. It shows what each fault would lose today,
/// whether each replica would work as the primary, and each finding with its evidence and its fix. Only the requirements
/// that you give are checked. The exit status is 1 if a finding is as severe as --fail-on. Passwords are read from
/// REDISCLI_AUTH, or from TANIST_PASSWORD for the nodes and TANIST_SENTINEL_PASSWORD for the sentinels.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("target").required(true))]
pub(crate) struct Doctor {
    /// A sentinel of the group
    #[arg(long, value_name = "HOST:PORT", group = "target")]
    sentinel: Option<String>,
    /// Any node of the group or cluster
    #[arg(long, value_name = "HOST:PORT", alias = "cluster", group = "target")]
    node: Option<String>,
    /// Directory of a group or cluster that `tanist up` has started
    #[arg(long, group = "target")]
    dir: Option<PathBuf>,
    /// Name of the group, if its sentinels have several
    #[arg(long, conflicts_with = "dir")]
    name: Option<String>,
    #[command(flatten)]
    tls: TlsOptions,
    #[command(flatten)]
    users: Users,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
    /// The lowest severity that makes the exit status 1
    #[arg(long, value_name = "SEVERITY", default_value = "warning", ignore_case = true)]
    fail_on: Threshold,
    #[command(flatten)]
    requirements: RequirementOptions,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Threshold {
    Note,
    Warning,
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

impl Doctor {
    /// Prints the report. Returns whether all findings are below the threshold.
    pub(crate) fn execute(&self) -> Result<bool> {
        let (mut deployment, needs) = (self.observe()?, &self.requirements.0);
        check_as_server(&mut deployment);
        ensure!(!deployment.nodes.is_empty(), "no node of this cluster has slots");
        let report = examine(&deployment, needs, &Capacity::estimate(needs));
        print_report(
            self.json,
            || &report,
            || format!("{}{}\n{}", text::requirements(needs), report.text(), totals(&report)),
        )?;
        let threshold = match self.fail_on {
            Threshold::Note => Severity::Note,
            Threshold::Warning => Severity::Warning,
            Threshold::Critical => Severity::Critical,
        };
        Ok(report.severity() < Some(threshold))
    }

    fn observe(&self) -> Result<Deployment> {
        if let Some(dir) = &self.dir {
            let layout = Layout::load(dir)?;
            let [node_account, sentinel_account] =
                [Kind::Node, Kind::Sentinel].map(|kind| Account::with_password(layout.password(kind)));
            let members: Vec<_> =
                layout.members.iter().map(|member| (member.kind, member.addr().to_string())).collect();
            return Observer { node_account, sentinel_account, name: Some(layout.name) }.observe(&members);
        }
        let kind = if self.sentinel.is_some() { Kind::Sentinel } else { Kind::Node };
        let given = self.sentinel.iter().chain(&self.node).next().map_or("", String::as_str);
        ensure!(
            !given.contains(['@', '/', ',', '=']),
            "expected HOST:PORT instead of a URL; the password is read from REDISCLI_AUTH"
        );
        // The argument is not repeated, because a mistaken one may contain a password.
        let address = Endpoint::parse(given, kind.default_port()).ok().filter(|_| !given.contains(' '));
        let address = address
            .filter(|address| {
                !address.host.contains(':') || address.host.parse::<std::net::Ipv6Addr>().is_ok()
            })
            .context("expected HOST:PORT")?;
        Observer::new(&self.tls, &self.users, self.name.clone())?.observe(&[(kind, address.to_string())])
    }
}

fn totals(report: &Report) -> String {
    let count = |severity| report.findings.iter().filter(|finding| finding.severity == severity).count();
    format!(
        "{} critical, {}, {}",
        count(Severity::Critical),
        counted(count(Severity::Warning), "warning"),
        counted(count(Severity::Note), "note")
    )
}
