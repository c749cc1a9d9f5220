//! Checks for options that contradict each other, before anything is started.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use tanist_local::drill::{Fault, STABLE_TIME};

use super::Drill;

impl Drill {
    /// Rejects options that would have no effect.
    pub(super) fn check(&self) -> Result<()> {
        if let Some(down_for) = self.down_for {
            self.check_down_for(down_for)?;
        }
        if self.fault == Fault::CutOff && self.writers < 2 {
            bail!("cut-off needs --writers 2 or more: half of the clients are on the primary's host");
        }
        match (&self.target.place.dir, self.target.place.option()) {
            (Some(dir), _) => self.check_existing(dir),
            (None, Some(option)) => self.check_group(option),
            (None, None) if self.target.name.is_some() => {
                bail!("--name needs a running group; add --sentinel")
            }
            (None, None) => self.check_temporary(),
        }
    }

    fn check_temporary(&self) -> Result<()> {
        let down_after = Duration::from_millis(self.group.down_after());
        let waits_for_failover = self.fault == Fault::Hang && self.down_for.is_none();
        if waits_for_failover && down_after >= self.patience {
            bail!(
                "--down-after {}ms is too long for --patience {}s: the sentinels would not detect the hang in time. Use \
                 --patience {}s or more",
                down_after.as_millis(),
                self.patience.as_secs_f64(),
                down_after.saturating_add(STABLE_TIME).as_millis().div_ceil(1000)
            );
        }
        self.group.check(&[self.fault])
    }

    /// `--patience` must leave time to see that a primary that returned before a failover stays the primary.
    fn check_down_for(&self, down_for: Duration) -> Result<()> {
        if self.fault == Fault::Planned {
            bail!("--down-for does not work with planned: a planned switchover does not stop the primary");
        }
        let needed = down_for.saturating_add(STABLE_TIME);
        if needed > self.patience {
            bail!(
                "--down-for {}ms is too long for --patience {}s: the drill needs {} s more after that time. Use \
                 --patience {}s or more",
                down_for.as_millis(),
                self.patience.as_secs_f64(),
                STABLE_TIME.as_secs(),
                needed.as_millis().div_ceil(1000)
            );
        }
        Ok(())
    }

    /// A running group keeps its settings, so options for a temporary group have no effect on it.
    fn check_existing(&self, dir: &Path) -> Result<()> {
        if self.fault == Fault::CutOff {
            bail!("cut-off cannot be used with --dir: it needs a temporary group, whose links it can cut");
        }
        let restart = |option: &str| {
            let (down, up) = (
                tanist_admin::suggest::command("down", dir),
                tanist_admin::suggest::command("up --detach", dir),
            );
            format!("restart it with `{down}` and `{up} {option}`")
        };
        let create = |option: &str| {
            format!(
                "create another group with `tanist up --detach --dir NEW --port PORT --sentinel-port PORT{option}` and \
                 use that"
            )
        };
        let Some(option) = self.temporary_option() else { return Ok(()) };
        let instead = match option {
            "--down-after" => restart("--down-after TIME"),
            "--quorum-commit" => restart(option),
            "--directive" | "--sentinel-directive" => restart(&format!("{option} LINE")),
            "--shards" | "--nodes" | "--sentinels" => create(&format!(" {option} N")),
            "--proxies" => "run cut-off without --dir".to_owned(),
            "--port" => create(""),
            _ => create(&format!(" {option} PATH")),
        };
        bail!(
            "{option} cannot be used with --dir: the group in {} is running and keeps its settings. Omit the option, or \
             {instead}",
            dir.display()
        );
    }

    /// A group that others use must not lose their writes.
    fn check_group(&self, remote: &str) -> Result<()> {
        if self.fault != Fault::Planned {
            bail!(
                "{} cannot be used with {remote}: the group's clients could lose writes. Use planned, or omit {remote} to \
                 break a temporary group",
                self.fault.name()
            );
        }
        match self.temporary_option() {
            Some(option) => {
                bail!("{option} cannot be used with {remote}: the group is running and keeps its settings")
            }
            None => Ok(()),
        }
    }

    /// Returns the first option that applies only to a temporary group.
    fn temporary_option(&self) -> Option<&'static str> {
        let group = &self.group;
        let options = [
            (group.down_after.is_some(), "--down-after"),
            (group.quorum_commit.choice.is_some(), "--quorum-commit"),
            (!group.directive.is_empty(), "--directive"),
            (!group.sentinel_directive.is_empty(), "--sentinel-directive"),
            (group.shards.is_some(), "--shards"),
            (group.nodes.is_some(), "--nodes"),
            (group.sentinels.is_some(), "--sentinels"),
            (group.proxies, "--proxies"),
            (group.port.is_some(), "--port"),
            (group.server_bin.is_some(), "--server-bin"),
            (group.sentinel_bin.is_some(), "--sentinel-bin"),
        ];
        options.into_iter().find(|(is_set, _)| *is_set).map(|(_, option)| option)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        drill: Drill,
    }

    fn checked(options: &[&str]) -> Result<(), String> {
        checked_for("crash", options)
    }

    fn checked_for(fault: &str, options: &[&str]) -> Result<(), String> {
        let line = Line::try_parse_from([&["drill", fault], options].concat()).map_err(|e| e.to_string())?;
        line.drill.check().map_err(|e| e.to_string())
    }

    #[test]
    fn down_for_must_fit_into_patience() {
        for fault in ["crash", "hang", "reboot"] {
            assert_eq!(checked_for(fault, &["--down-for", "55000"]), Ok(()));
            let error = checked_for(fault, &["--down-for", "55001"]).unwrap_err();
            assert!(error.ends_with("Use --patience 61s or more"), "{error}");
            assert_eq!(checked_for(fault, &["--down-for", "55001", "--patience", "61"]), Ok(()));
            assert!(checked_for(fault, &["--down-for", &u64::MAX.to_string()]).is_err());
        }
        assert!(
            checked_for("planned", &["--down-for", "0"]).unwrap_err().contains("does not work with planned")
        );
        assert!(checked_for("cut-off", &["--writers", "1"]).unwrap_err().contains("--writers 2"));
        assert!(checked_for("cut-off", &["--dir", "c"]).unwrap_err().contains("temporary group"));
        assert_eq!(checked_for("cut-off", &["--down-for", "100"]), Ok(()));
    }

    #[test]
    fn options_for_temporary_groups_are_rejected_with_dir() {
        for option in [
            ["--down-after", "1000"],
            ["--directive", "min-replicas-to-write 1"],
            ["--sentinel-directive", "sentinel parallel-syncs %name% 1"],
            ["--nodes", "3"],
            ["--sentinels", "3"],
            ["--port", "7000"],
            ["--server-bin", "valkey-server"],
            ["--sentinel-bin", "valkey-sentinel"],
        ] {
            // The port may be in use here, and the programs may be missing.
            assert!(checked(&option).is_ok() || option[0] == "--port" || option[0].ends_with("-bin"));
            let error = checked(&[&["--dir", "c"], &option[..]].concat()).unwrap_err();
            assert!(error.starts_with(&format!("{} cannot be used with --dir", option[0])), "{error}");
            assert!(error.contains("`tanist up --detach --dir "), "{error}");
            assert!(error.contains(&format!(" {} ", option[0])), "the remedy is missing: {error}");
        }
        assert_eq!(checked(&["--dir", "c", "--writers", "2", "--warm-up", "1", "--keep"]), Ok(()));
    }

    #[test]
    fn settings_under_which_the_drill_cannot_work_are_rejected() {
        let three = "min-replicas-to-write 3";
        for (options, expected) in [
            (&["--down-after", "60000"][..], "Use --patience 65s or more"),
            (&["--directive", three], "Use --nodes 4, or 'min-replicas-to-write 2'"),
        ] {
            let error = checked_for("hang", options).unwrap_err();
            assert!(error.ends_with(expected), "{error}");
        }
        assert_eq!(checked_for("hang", &["--down-after", "60000", "--down-for", "100"]), Ok(()));
        assert_eq!(checked(&["--directive", three, "--nodes", "4"]), Ok(()));
        assert_eq!(checked(&["--directive", three, "--directive", "min-replicas-max-lag 0"]), Ok(()));
    }

    #[test]
    fn group_of_others_is_only_drilled_safely() {
        let group = ["--sentinel", "10.0.0.1:26379"];
        assert_eq!(checked_for("planned", &group), Ok(()));
        for fault in ["crash", "hang", "reboot", "cut-off", "outage"] {
            let error = checked_for(fault, &group).unwrap_err();
            assert!(error.starts_with(&format!("{fault} cannot be used with --sentinel")), "{error}");
        }
        let error = checked_for("planned", &[&group[..], &["--nodes", "3"]].concat()).unwrap_err();
        assert!(error.starts_with("--nodes cannot be used with --sentinel"), "{error}");
        assert!(checked_for("planned", &[&group[..], &["--dir", "c"]].concat()).is_err());
    }
}
