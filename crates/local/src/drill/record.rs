//! Checks the writes of an experiment, and makes its record.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::course::Course;
use super::report::{Run, SideTallies};
use super::settings::Settings;
use super::timeline::after;
use super::{Aim, Fault, set_aside};
use crate::clients::checker::Tally;
use crate::clients::running::Writes;
use crate::clients::writers::{distinct_errors, longest_gap};
use crate::group::content;
use crate::group::view::drilled_nodes;

/// Time limit for all nodes to have the same data.
const CONTENT_TIMEOUT: Duration = Duration::from_secs(20);

impl Course<'_, '_> {
    /// `promotion` is when a replica first reported that it is the primary.
    pub(super) fn record(mut self, writes: &Writes, promotion: Option<Instant>) -> Result<Run> {
        let (experiment, logs) = (self.experiment, &writes.logs);
        let (new_primary, mut writers) = writes.read_back().map_err(|error| match &self.problems[..] {
            [] => error,
            problems => error.context(problems.join("; ")),
        })?;
        // The writers on the side of the victims are every second one, and come first.
        let cut_off =
            if experiment.fault == Fault::CutOff { logs.partition_point(|log| log.id % 2 == 0) } else { 0 };
        let since_start = |at: Instant| at - writes.plan.start_time;
        let announcers = if self.before.is_cluster { self.announcers } else { writes.finder.source_count() };
        self.times.role = promotion.map(|at| after(self.fault, at));
        self.times.read_events(&writes.events.since(0), writes.finder.name(), self.fault, announcers);
        self.times.read_writers(&logs[cut_off..], since_start(self.fault)..writes.duration, new_primary);
        let pause = |end| longest_gap(&logs[cut_off..], since_start(self.fault)..since_start(end)).length;

        let mut content = None;
        if let (Aim::Failover, Some(group)) = (&experiment.aim, self.target.as_local()) {
            match set_aside::keys(&group.layout, &writes.plan.tag) {
                Ok(keys) => writers.iter_mut().for_each(|writer| writer.count_recoverable(&keys)),
                Err(e) => self.problems.push(format!("{e:#}")),
            }
            if experiment.is_temporary {
                // They would mistake a node for failed while it computes a digest of many keys.
                group.layout.sentinels().filter_map(|one| one.process).for_each(|process| process.kill());
                let same = content::same_content(&group.layout.only(&self.nodes), CONTENT_TIMEOUT);
                content = same.map_err(|e| self.problems.push(format!("{e:#}"))).ok();
            }
        }
        let old_primary = *drilled_nodes(&self.before).first().context("no member has named a primary")?;
        Ok(Run {
            from: self.target.label(self.nodes[0]),
            to: self.target.label(new_primary),
            version: old_primary.info().map(|info| info.process.release()).unwrap_or_default(),
            promise: experiment.fault.promise(&self.before, old_primary),
            pause: self.resumed.map(pause),
            times: self.times,
            tally: Tally::of(&writers),
            sides: (experiment.fault == Fault::CutOff).then(|| SideTallies {
                cut_off: Tally::of(&writers[..cut_off]),
                group: Tally::of(&writers[cut_off..]),
            }),
            proxy: None,
            content,
            settings: Settings::of(&self.before, &experiment.extra_directives),
            errors: distinct_errors(logs),
            problems: self.problems,
        })
    }
}
