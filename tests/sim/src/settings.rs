//! The stage `settings`: an operator changes a directive and a user, with commands and in the files, between restarts, crashes,
//! lost disks and restores.
//!
//! W66: each node then has the value of the latest change.

use crate::clock::ms;
use crate::disk::StopKind;
use crate::faults::choose;
use crate::net::HostId;
use crate::plan::Plan;
use crate::world::{Failure, World};
use tanist_resp::Value;
use tanist_types::Rng;

/// Number of steps in a run.
const STEPS: usize = 12;

/// What the operator changes. Each has the values 1 to 3, and 0 if the files have no line for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Subject {
    Policy,
    /// The value is the name of the key that the user may read.
    User,
}

const SUBJECTS: [Subject; 2] = [Subject::Policy, Subject::User];
/// The line with the first value has the default.
const POLICIES: [&str; 4] = ["noeviction", "noeviction", "allkeys-lru", "volatile-lfu"];

impl Subject {
    fn line(self, value: usize) -> Option<String> {
        (value > 0).then(|| match self {
            Subject::Policy => format!("maxmemory-policy {}", POLICIES[value]),
            Subject::User => format!("user app on nopass ~key{value}"),
        })
    }

    fn command(self, value: usize) -> String {
        match (self, value) {
            (Subject::Policy, _) => format!("CONFIG SET maxmemory-policy {}", POLICIES[value]),
            (Subject::User, 0) => "ACL DELUSER app".to_owned(),
            (Subject::User, _) => format!("ACL SETUSER app reset on nopass ~key{value}"),
        }
    }
}

/// By subject: the value of the latest change, and that in all files.
#[derive(Debug, Default)]
struct Values {
    latest: [usize; 2],
    in_files: [usize; 2],
}

/// Draws the guarantee and the files.
pub(crate) fn plan(plan: &mut Plan) {
    let mut rng = Rng::from_seed(plan.seed ^ 0x5e77);
    (plan.nodes, plan.sentinels, plan.clients, plan.tests_settings) = (3, 3, 1, true);
    (plan.work.confirming, plan.work.wait, plan.work.think, plan.work.padding) = (false, 0, ms(200), 0);
    (plan.disk.slow_ppm, plan.settings.commits) = (0, rng.chance(1, 2));
    (plan.settings.majority, plan.settings.resumes) = (plan.settings.commits, !plan.settings.commits);
    let has_log = plan.settings.commits || rng.chance(1, 2);
    (plan.settings.save, plan.settings.fsync) = if has_log { ("", "always") } else { ("5 1", "") };
}

impl World {
    /// Runs the steps in a group that has started.
    pub(crate) fn test_settings(&mut self) -> Result<(), Failure> {
        // Restores give up writes on purpose.
        self.allow_any_loss();
        let mut values = Values::default();
        for _ in 0..STEPS {
            let step = self.take_step(&mut values)?;
            self.await_values(&values, &step)?;
        }
        Ok(())
    }

    /// Takes a random step, and returns its name.
    fn take_step(&mut self, values: &mut Values) -> Result<String, Failure> {
        let (nodes, primary) = (Vec::from_iter(self.nodes()), self.settled_primary()?);
        let (index, node) = (self.fault_rng.below(2) as usize, *choose(&mut self.fault_rng, &nodes));
        let step = *choose(
            &mut self.fault_rng,
            &[
                "command", "command", "command", "edit", "edit", "rewrite", "crash", "outage", "wipe",
                "restore", "restore",
            ],
        );
        self.trace.line(self.now, format_args!("OPERATOR takes the step {step}, with {values:?}"));
        match step {
            "command" => {
                values.latest[index] = self.fault_rng.below(4) as usize;
                self.order_line(primary, &SUBJECTS[index].command(values.latest[index]));
            }
            "edit" => {
                values.in_files[index] = (values.in_files[index] + 1 + self.fault_rng.below(3) as usize) % 4;
                values.latest[index] = values.in_files[index];
                self.write_files(values);
                for id in nodes.iter().cycle().skip(node.0).take(nodes.len()) {
                    self.restart(&[*id], StopKind::Process)?;
                }
            }
            "rewrite" => self.rewrite_files(values)?,
            "crash" => self.restart(&[node], StopKind::Power)?,
            "outage" => self.restart(&nodes, StopKind::Power)?,
            "wipe" if node != primary => self.restart(&[node], StopKind::Wipe)?,
            "restore" if !self.hosts.get_mut(HostId::node(0)).is_some_and(|host| host.disk.back_up()) => {
                self.restore_backup(HostId::node(0));
                self.watch.lost_data(HostId::node(0));
                self.start(HostId::node(0));
                self.run_for(ms(1_000))?;
            }
            _ => {}
        }
        Ok(step.to_owned())
    }

    /// Sends all nodes `CONFIG REWRITE`, which writes a directive with its default only over a line.
    fn rewrite_files(&mut self, values: &mut Values) -> Result<(), Failure> {
        let (policy, had_line) = (values.latest[0], values.in_files[0] > 0);
        values.in_files = [if policy > 1 { policy } else { usize::from(had_line) }, values.latest[1]];
        Vec::from_iter(self.nodes()).into_iter().for_each(|id| self.order_line(id, "CONFIG REWRITE"));
        self.write_files(values);
        self.run_for(ms(500))
    }

    fn write_files(&mut self, values: &Values) {
        let lines = SUBJECTS.iter().zip(values.in_files).filter_map(|(subject, value)| subject.line(value));
        let lines = Vec::from_iter(lines);
        for id in Vec::from_iter(self.nodes()) {
            self.hosts.get_mut(id).into_iter().for_each(|host| host.disk.directives.clone_from(&lines));
        }
    }

    fn restart(&mut self, nodes: &[HostId], how: StopKind) -> Result<(), Failure> {
        self.end_all(nodes, how);
        let pause = self.fault_rng.between(ms(0), ms(3_000));
        self.run_for(pause)?;
        self.start_all(nodes)?;
        self.settled_primary()?;
        // The node must count again before the next one stops.
        self.run_for(ms(2_000))
    }

    fn settled_primary(&mut self) -> Result<HostId, Failure> {
        self.wait_until("the group is whole", self.recovery_timeout() + ms(20_000), |w| w.is_settled())?;
        Ok(self.primary().unwrap_or(HostId::node(0)))
    }

    /// W66, when the log has reached all nodes.
    fn await_values(&mut self, values: &Values, step: &str) -> Result<(), Failure> {
        self.settled_primary()?;
        self.run_for(ms(2_000))?;
        let user = (values.latest[1] > 0).then(|| format!("~key{}", values.latest[1]));
        let expected = (Some(POLICIES[values.latest[0]].to_owned()), user);
        for id in Vec::from_iter(self.nodes()) {
            let policy = self.node(id).and_then(|node| node.config().get("maxmemory-policy"));
            let found = (policy, self.keys_of_user(id)?);
            if found != expected {
                return Err(Failure {
                    what: format!("W66: after the step {step}, {id} has {found:?} instead of {expected:?}"),
                });
            }
        }
        Ok(())
    }

    fn keys_of_user(&mut self, id: HostId) -> Result<Option<String>, Failure> {
        let mut reply = None;
        // A primary holds its replies during a sync.
        self.wait_until("the node lists its users", ms(2_000), |w| {
            reply = w.observe(id, &[b"ACL", b"LIST"]);
            reply.is_some()
        })?;
        let mut lines = reply.iter().filter_map(Value::as_items).flatten().filter_map(Value::as_str);
        let line = lines.find(|line| line.starts_with("user app "));
        Ok(line.and_then(|line| line.split(' ').find(|rule| rule.starts_with('~'))).map(str::to_owned))
    }
}
