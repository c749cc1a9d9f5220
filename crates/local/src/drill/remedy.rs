//! Explains how to prevent the loss that a run has found.

use super::faults::Fault;
use super::report::Run;

impl Run {
    /// Describes how to prevent the loss; `None` if nothing was lost or no remedy is known.
    pub fn advice(&self, fault: Fault, coordinated: bool) -> Option<String> {
        if self.tally.lost == 0 || fault == Fault::Planned && coordinated {
            return None;
        }
        if fault == Fault::Planned {
            let text = "Use a coordinated failover if the sentinels support it (SENTINEL FAILOVER name COORDINATED; here: \
                        --coordinated), or stop the clients before the switchover.";
            return Some(text.to_owned());
        }
        let missing = self.promise.missing.join(" and ");
        if !missing.is_empty() {
            let effect = match fault {
                _ if missing == "quorum-commit yes" => {
                    "a majority of the nodes then has each write before it is acknowledged"
                }
                Fault::CutOff => {
                    "a primary that is cut off then refuses writes after about two seconds. To lose none, also send WAIT 1 \
                     after each write: if it returns 1 or more, the write is kept"
                }
                _ => "each write is then on disk before it is acknowledged",
            };
            return Some(format!("Set {missing}: {effect}."));
        }
        // Only Tanist has this directive: its nodes first copy the writes back from a replica.
        if self.from == self.to && self.settings.node_value("primary-resume-timeout").is_none() {
            return Some(self.advice_after_early_return(fault));
        }
        let text = if self.tally.lost_confirmed > 0 {
            "Send WAIT for all replicas instead of one, so that any of them can take over."
        } else {
            "Send WAIT 1 after each write: if it returns 1 or more, the write is kept."
        };
        Some(text.to_owned())
    }

    fn advice_after_early_return(&self, fault: Fault) -> String {
        let node = &self.from;
        let down_after = match self.settings.down_after() {
            Some(time) => format!("down-after-milliseconds {}", time.as_millis()),
            None => "down-after-milliseconds".to_owned(),
        };
        // A reboot loses the files too.
        let disk =
            if fault == Fault::Crash { ", or store its data on disk (appendonly yes, save)" } else { "" };
        format!(
            "Restart {node} later{disk}. It returned without the lost writes before the sentinels had replaced it \
             ({down_after}), and its replicas copied its data. To test a later restart, use --down-for."
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::report;
    use super::super::settings::Settings;
    use super::*;
    use crate::clients::checker::Tally;

    #[test]
    fn advice_depends_on_the_cause() {
        let lost =
            |lost_confirmed| Tally { acked: 9, confirmed: 5, lost: 3, lost_confirmed, ..Tally::default() };
        let advice = |fault, lost_confirmed, back_early, tanist| {
            let mut run = report(fault, lost(lost_confirmed)).runs.remove(0);
            if back_early {
                run.to.clone_from(&run.from);
            }
            if tanist {
                run.settings = Settings::sample(&[("primary-resume-timeout", "3")]);
            }
            run.advice(fault, false).unwrap()
        };
        assert!(advice(Fault::Planned, 3, false, false).contains("--coordinated"));
        assert!(advice(Fault::Crash, 0, false, false).starts_with("Send WAIT 1"));
        assert!(advice(Fault::Hang, 1, false, false).starts_with("Send WAIT for all"));
        assert!(advice(Fault::Crash, 3, true, false).contains("appendonly yes"));
        let reboot = advice(Fault::Reboot, 3, true, false);
        assert!(reboot.contains("--down-for") && !reboot.contains("appendonly"), "{reboot}");
        assert!(advice(Fault::Reboot, 0, true, true).starts_with("Send WAIT 1"), "replicas keep their data");
        let kept = report(Fault::Planned, Tally::default()).runs.remove(0);
        assert_eq!(kept.advice(Fault::Planned, false), None);
    }

    #[test]
    fn advice_names_the_missing_setting() {
        let advice = |fault, missing: Option<&'static [&'static str]>| {
            let mut run = report(fault, Tally { acked: 9, lost: 3, ..Tally::default() }).runs.remove(0);
            run.promise.missing = missing.unwrap_or(run.promise.missing);
            run.advice(fault, false).unwrap()
        };
        let unset = advice(Fault::CutOff, None);
        assert!(
            unset.starts_with("Set min-replicas-to-write 1 and min-replicas-max-lag 1: a primary"),
            "{unset}"
        );
        assert!(advice(Fault::CutOff, Some(&[])).starts_with("Send WAIT 1"));
        let quorum = advice(Fault::CutOff, Some(&["quorum-commit yes"]));
        assert!(quorum.starts_with("Set quorum-commit yes: a majority"), "{quorum}");
        assert!(advice(Fault::Outage, None).starts_with("Set appendonly yes and"));
    }
}
