//! Finds the target and asks its members, with commands that only read.

use std::collections::BTreeMap;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use tanist_admin::cluster::{Cluster, Survey};
use tanist_admin::diagnosis::{Findings, Members};
use tanist_admin::observe::Observer;
use tanist_admin::remote::lone_status;
use tanist_admin::suggest::Access;
use tanist_admin::target::{Reached, Shape, Target};
use tanist_advice::{Capacity, Report, Requirements, examine};
use tanist_lab::group::{Layout, View, Watcher};
use tanist_metrics::status::{GroupStatus, NodeStatus, SentinelStatus};
use tanist_topology::Kind;

use super::observation::{Health, Observation, Reading};
use crate::directories;

/// Number of members that are asked at the same time, so that silent ones do not add up.
const AT_ONCE: usize = 32;

/// A group or cluster, and the logins on its members.
pub(super) struct Source {
    target: Target,
    subject: Subject,
    logins: Observer,
    /// The members of the last observation that succeeded, those that replied first.
    members: Vec<(Kind, String)>,
}

enum Subject {
    Directory(Box<Layout>, Watcher),
    Group,
    Cluster(Box<Cluster>),
    Node(String),
}

impl Source {
    /// Connects to the target.
    pub(super) fn open(mut target: Target) -> Result<Source> {
        let subject = match &target.dir {
            Some(dir) => {
                Subject::Directory(Box::new(Layout::load(dir)?), Watcher::new(Duration::from_secs(1)))
            }
            None => match target.connect()? {
                Reached::Group(group) => {
                    if target.shape == Shape::Unknown {
                        (target.shape, target.members) =
                            (Shape::Group, vec![(Kind::Sentinel, group.access.sentinel)]);
                    }
                    (target.name, target.access.name) = (Some(group.name.clone()), Some(group.name));
                    target.sentinel_account = group.sentinel_account;
                    Subject::Group
                }
                Reached::Cluster(mut cluster) => cluster.survey().map(|_| Subject::Cluster(cluster))?,
                Reached::Node(address) => Subject::Node(address),
            },
        };
        Ok(Source { logins: target.observer(), target, subject, members: Vec::new() })
    }

    /// Returns the target in words.
    pub(super) fn name(&self) -> String {
        match &self.subject {
            Subject::Directory(layout, _) => format!("`tanist serve` for {}", layout.dir.display()),
            _ => self.target.source(),
        }
    }

    /// Asks all members. The member that was given need not be among those that reply.
    pub(super) fn observe(&mut self) -> Observation {
        let (groups, Findings { missing, warnings }) = match self.status() {
            Ok(status) => status,
            Err(error) => {
                return Observation::failed(
                    self.logins.name.clone().unwrap_or_default(),
                    format!("{error:#}"),
                );
            }
        };
        let mut members = Vec::new();
        for group in &groups {
            members.extend(group.nodes.iter().map(|node| (Kind::Node, &node.address, node.is_up)));
            members.extend(group.sentinels.iter().map(|one| (Kind::Sentinel, &one.address, one.is_up)));
        }
        members.sort_by_key(|(.., is_up)| !is_up);
        self.members = members.iter().map(|(kind, name, _)| (*kind, address(name).to_owned())).collect();
        members.retain(|(.., is_up)| *is_up);
        let (mut readings, this) = (BTreeMap::new(), &self.logins);
        for chunk in members.chunks(AT_ONCE) {
            thread::scope(|scope| {
                let start = chunk.iter().map(|&(kind, name, _)| {
                    scope.spawn(move || Some((name.clone(), read(this, kind, address(name)).ok()?)))
                });
                readings.extend(Vec::from_iter(start).into_iter().filter_map(|thread| thread.join().ok()?));
            });
        }
        Observation { groups, health: Health { missing, warnings }, readings }
    }

    /// Returns a job that examines the members as `tanist doctor` does without requirements.
    pub(super) fn doctor(&self) -> impl FnOnce() -> Result<Report> + Send + use<> {
        let (observer, members) = (self.logins.clone(), self.members.clone());
        move || {
            let (deployment, needs) = (observer.observe(&members)?, Requirements::default());
            ensure!(!deployment.nodes.is_empty(), "no node with data was found");
            Ok(examine(&deployment, &needs, &Capacity::estimate(&needs)))
        }
    }

    fn status(&mut self) -> Result<(Vec<GroupStatus>, Findings)> {
        match &mut self.subject {
            Subject::Cluster(cluster) => Ok(shards(&cluster.survey()?)),
            Subject::Group => {
                let members = [&self.members[..], &self.target.members].concat();
                let mut group = Target { members, ..self.target.clone() }.group()?;
                let status = group.status()?;
                let findings = group.diagnose(&status);
                Ok((vec![status], findings))
            }
            Subject::Node(address) => {
                let status = lone_status(address, &self.target.node_account);
                let findings = Findings { missing: vec![status.trouble.clone()], ..Findings::default() };
                Ok((vec![status], findings))
            }
            Subject::Directory(layout, watcher) => {
                // The group may have been stopped and started; an unreadable file keeps the old state.
                if let Ok(new) = Layout::load(&layout.dir) {
                    **layout = new;
                }
                self.logins = directories::target(layout).observer();
                let view = watcher.poll(layout);
                let Some(survey) = &view.cluster else {
                    return Ok((vec![group(layout, &view)], findings(layout, &view, &self.logins)));
                };
                ensure!(!survey.map.nodes().is_empty(), view.agreement().err().unwrap_or_default());
                Ok(shards(survey))
            }
        }
    }
}

/// Removes the label of a member in a local directory.
fn address(name: &str) -> &str {
    name.rsplit(' ').next().unwrap_or(name)
}

fn read(logins: &Observer, kind: Kind, address: &str) -> Result<Reading> {
    let account = if kind == Kind::Node { &logins.node_account } else { &logins.sentinel_account };
    let mut client = account.connect(address)?;
    // `INFO all` would start a count of the key sizes.
    let mut info = client.info("default")?;
    info.extend(client.info("failovers")?);
    Ok(Reading::read(|name| info.get(name).map(String::as_str)))
}

fn shards(survey: &Survey) -> (Vec<GroupStatus>, Findings) {
    let unassigned = survey.disagreement().filter(|_| survey.map.unassigned() > 0);
    let unassigned = unassigned.map(|trouble| GroupStatus { trouble, ..GroupStatus::default() });
    (unassigned.into_iter().chain(survey.shards()).collect(), survey.findings())
}

fn findings(layout: &Layout, view: &View, logins: &Observer) -> Findings {
    let primary = view.sentinels.iter().find_map(|sentinel| sentinel.primary).map(|addr| addr.to_string());
    let mut nodes: Vec<_> =
        view.nodes.iter().filter(|node| node.answers).map(|node| node.addr.to_string()).collect();
    nodes.sort_by_key(|node| Some(node) != primary.as_ref());
    let sentinels: Vec<_> =
        view.sentinels.iter().filter(|one| one.answers).map(|one| one.addr.to_string()).collect();
    let members = Members {
        name: &layout.name,
        access: &Access {
            sentinel: sentinels.first().cloned().unwrap_or_default(),
            ..directories::target(layout).access
        },
        silent_nodes: view.nodes.len() - nodes.len(),
        nodes,
        sentinels,
        node_account: &logins.node_account,
        sentinel_account: &logins.sentinel_account,
    };
    match view.agreement() {
        Ok(_) => members.diagnose(),
        Err(why) => members.diagnose_nodes(why, None, primary.as_deref()),
    }
}

fn group(layout: &Layout, view: &View) -> GroupStatus {
    let nodes = view.nodes.iter().map(|node| NodeStatus {
        address: format!("{}, {}", node.label, node.addr),
        role: node.role.clone(),
        is_up: node.answers,
        lag: node.lag.filter(|_| node.role == "replica"),
        note: match node.loading_text() {
            Some(loading) => loading,
            None if node.link == "down" => "no connection to its primary".to_owned(),
            None => String::new(),
        },
    });
    let sentinels = view.sentinels.iter().map(|sentinel| SentinelStatus {
        address: format!("{}, {}", sentinel.label, sentinel.addr),
        is_up: sentinel.answers,
        view: sentinel
            .primary
            .map_or_else(|| "names no primary".to_owned(), |primary| format!("names {primary}")),
    });
    let agreement = view.agreement();
    GroupStatus {
        name: layout.name.clone(),
        primary: agreement.as_ref().ok().map(ToString::to_string),
        trouble: agreement.err().unwrap_or_default(),
        quorum: view.quorum().cloned(),
        nodes: nodes.collect(),
        sentinels: sentinels.collect(),
        ..GroupStatus::default()
    }
}
