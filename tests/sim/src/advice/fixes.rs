//! Follows the doctor's fixes as an operator would (W48 to W50).

use super::doctor::{host_at, name_of};
use super::report_on;
use crate::client::GROUP;
use crate::clock::ms;
use crate::faults::choose;
use crate::net::HostId;
use crate::world::{Failure, World};
use std::collections::BTreeMap;
use tanist_advice::Deployment;
use tanist_advice::health::{Disagreement, Health};
use tanist_advice::rules::Finding;
use tanist_protocol::NodeRole;

/// Settings that an operator may have given to single nodes.
const MISTAKES: [&str; 9] = [
    "min-replicas-to-write 1",
    "min-replicas-to-write 2",
    "replica-read-only no",
    "replica-priority 0",
    "appendfsync no",
    "maxmemory 1gb",
    "maxmemory-policy allkeys-lru",
    "no-appendfsync-on-rewrite yes",
    "repl-timeout 1",
];

impl World {
    /// W48: the commands of the fixes, in their order, lose no write, stop no writes, and never restore a value that an earlier one
    /// has replaced.
    pub(super) fn check_fixes(&mut self) -> Result<(), Failure> {
        self.trial("the fixes", |w, state| {
            for _ in 0..w.fault_rng.below(4) {
                let (node, mistake) = (w.any_node(), choose(&mut w.fault_rng, &MISTAKES));
                w.order_line(node, &format!("CONFIG SET {mistake}"));
            }
            w.run_for(ms(3_000))?;
            let Some(deployment) = w.read_deployment(state.entry) else { return Ok(()) };
            let mut values = BTreeMap::new();
            report_on(&deployment).findings.iter().try_for_each(|fix| w.follow(fix, &deployment, &mut values))
        })?;
        Ok(())
    }

    /// Sends the commands of one fix. `values` has the values that each directive of each node has had.
    fn follow(
        &mut self,
        finding: &Finding,
        deployment: &Deployment,
        values: &mut BTreeMap<(HostId, String), Vec<String>>,
    ) -> Result<(), Failure> {
        let commands = commands_in(finding, deployment);
        if commands.is_empty() {
            return Ok(());
        }
        let harm = |what: &str| Failure {
            what: format!("W48: the fix of {} {what}: {}", finding.rule, finding.fix),
        };
        let (could_write, lost) = (self.clients_can_write()?, self.lost_keys());
        for (member, words) in commands {
            for setting in words.strip_prefix(&["CONFIG".into(), "SET".into()]).unwrap_or_default().chunks(2)
            {
                let present = deployment.node(&name_of(member)).and_then(|node| node.config.get(&setting[0]));
                let past = values.entry((member, setting[0].clone())).or_insert(Vec::from_iter(present));
                if past.last() != Some(&setting[1]) && past.contains(&setting[1]) {
                    return Err(harm("undoes an earlier one"));
                }
                past.push(setting[1].clone());
            }
            self.order_all(member, &[words]);
            self.run_for(ms(20))?;
        }
        self.run_for(ms(1_000))?;
        if could_write && !self.clients_can_write()? {
            return Err(harm("stops the writes"));
        }
        // An isolated primary continues to acknowledge writes that it will lose.
        if could_write && lost.is_empty() && !self.lost_keys().is_empty() {
            return Err(harm("loses writes"));
        }
        Ok(())
    }

    /// W49: beside this member, no fix and no line of `tanist status` advises the removal of a primary's successor.
    pub(super) fn check_removals(&mut self, entry: HostId) -> Result<(), Failure> {
        let Some(deployment) = &self.read_deployment(entry) else { return Ok(()) };
        let (report, health) = (report_on(deployment), Health::of(deployment, Disagreement::of(deployment)));
        let fixes = report.findings.iter().map(|one| format!("{}: {}", one.members.join(", "), one.fix));
        for text in fixes.chain(health.missing) {
            for primary in self.nodes().filter(|id| self.holder(*id) == Some(*id) && self.is_running(*id)) {
                let epoch = |id| self.node_status(id).map(|status| status.accepted);
                let mut named = deployment
                    .nodes
                    .iter()
                    .filter(|node| node.is_primary)
                    .map(|node| host_at(&node.member.name));
                let is_successor = self.node_status(primary).is_some_and(|own| own.role == NodeRole::Primary)
                    && named.any(|former| {
                        self.mates(primary).any(|id| id == former)
                            && epoch(former).is_some()
                            && epoch(former) < epoch(primary)
                    });
                let removes = ["remove it", "remove them", "removes it", "TANIST FORGET"]
                    .iter()
                    .any(|words| text.contains(words));
                if is_successor && removes && text.contains(&format!("{}:", primary.address())) {
                    return Err(Failure {
                        what: format!(
                            "W49: {primary} is the primary, but the advice beside {entry} is: {text}"
                        ),
                    });
                }
            }
        }
        Ok(())
    }

    /// W50: the doctor advises `ACCEPT-LOSS` to a group with a majority of its sentinels if, and only if, that elects no primary
    /// by itself.
    pub(super) fn check_deadlock(&mut self) -> Result<(), Failure> {
        let sentinels: Vec<HostId> =
            self.members().filter(|id| !id.is_node() && self.is_running(*id)).collect();
        if 2 * sentinels.len() <= self.plan.sentinels || self.holder(HostId::node(0)).is_none() {
            return Ok(());
        }
        let Some(deployment) = self.read_deployment(sentinels[0]) else { return Ok(()) };
        let command = format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS");
        let advice = report_on(&deployment).findings.into_iter().find(|one| one.fix.contains(&command));
        if advice.is_none() && self.has_working_primaries() {
            return Ok(());
        }
        let epoch = self.watch.latest_epoch();
        self.run_for(self.recovery_timeout() / 2)?;
        let has_elected = self.watch.latest_epoch() > epoch;
        let what = match advice {
            Some(advice) if has_elected => {
                format!("W50: the group elects a primary, but the doctor reports: {}", advice.evidence)
            }
            None if !has_elected
                && !self.has_working_primaries()
                && !self.is_reported(sentinels[0], &command) =>
            {
                format!("W50: the group has no primary, and the doctor names no way out\n{}", self.views())
            }
            _ => return Ok(()),
        };
        Err(Failure { what })
    }

    /// Whether a fix of the doctor has this command.
    fn is_reported(&mut self, entry: HostId, command: &str) -> bool {
        let report = self.read_deployment(entry).as_ref().map(report_on);
        report.is_some_and(|report| report.findings.iter().any(|one| one.fix.contains(command)))
    }
}

/// Returns the commands in the text of a fix that set something, each with its receiver. Those that depend on a condition are
/// left out, except for the precautions before `appendonly yes`.
fn commands_in(finding: &Finding, deployment: &Deployment) -> Vec<(HostId, Vec<String>)> {
    let named = || deployment.nodes.iter().filter(|node| finding.members.contains(&node.member.name));
    let mut commands = Vec::new();
    for sentence in finding.fix.split(". ").filter(|text| !text.contains("gone for good")) {
        let is_for_all = sentence.contains("every node") && !sentence.contains("the primary `")
            || finding.fix.contains("the same on every node");
        let nodes = deployment.nodes.iter().filter(|node| {
            named()
                .any(|other| other.member.name == node.member.name || is_for_all && other.shard == node.shard)
        });
        for command in sentence.split('`').skip(1).step_by(2) {
            let words = tanist_text::words::split(command.as_bytes()).unwrap_or_default();
            let words: Vec<String> = words.iter().map(|word| String::from_utf8_lossy(word).into()).collect();
            let receivers: Vec<_> = match &Vec::from_iter(words.iter().map(String::as_str))[..] {
                ["SENTINEL", "SET", ..] => deployment.sentinels.iter().map(|one| &one.member).collect(),
                ["CONFIG", "SET", _, _, ..] | ["BGSAVE" | "BGREWRITEAOF"] => {
                    nodes.clone().map(|one| &one.member).collect()
                }
                _ => continue,
            };
            let running = receivers.into_iter().filter(|member| member.is_up());
            commands.extend(running.map(|member| (host_at(&member.name), words.clone())));
        }
    }
    commands
}
