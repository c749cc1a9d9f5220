//! The run without a subcommand: registers that are overwritten and read under faults.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use anyhow::{Context, Result};
use serde::Serialize;
use tanist_admin::output::to_json;
use tanist_client::Client;
use tanist_local::clients::events::{EventLog, Listeners};
use tanist_local::clients::finder::Finder;
use tanist_local::group::temporary::abandon_on_stop;

use crate::Options;
use crate::checker::{Findings, check};
use crate::events::{Counts, Events, describe};
use crate::faults::{self, Persistence, Rig, connect};
use crate::registers::{self, get};
use crate::report::{Verdict, VerdictJson};
use crate::setting::{active_settings, counts, unnamed_plan};

/// Runs the test. Returns whether all guarantees held.
pub(crate) fn run(options: &Options) -> Result<bool> {
    let possible = faults::prepare(&options.faults, &options.setting)?;
    let spec = options.setting.spec("registers", possible.network)?;
    abandon_on_stop(Arc::new(Mutex::new(Some(spec.dir.clone()))))?;
    let (mut throwaway, disks) = possible.start(&spec)?;
    let group = &mut throwaway.group;
    let finder = Arc::new(Finder::of(&group.layout));
    let log = Arc::new(EventLog::default());
    let listeners = Listeners::of(&finder, &log);
    let settings = active_settings(&group.layout);
    let events = Events::start(&group.layout, &log);
    let start_of_run = Instant::now();
    let clients = registers::start(&finder, start_of_run, options.registers, options.readers);

    let schedule = options.setting.schedule(possible.faults, options.seconds, options.seed);
    let rig = Rig { directives: &spec.topology.directives, disks: &disks, events: &events };
    let done = schedule.run(group, &rig, start_of_run, &mut ());
    let history = clients.finish().concat();
    listeners.finish();
    throwaway.keep = done.is_err();
    let faults = done?;
    let mut client = connect(group)?;
    let last = last_values(&mut client, options.registers)?;
    let findings = check(&history, &last);
    let persistence = Persistence::of(&mut client)?;
    let loss = faults::allowed_loss(&mut client, &faults, persistence)?;
    let verdict = Verdict {
        plan: unnamed_plan(&options.faults),
        settings,
        lost: findings.lost,
        anomalies: findings.stale + findings.backward + findings.impossible,
        broken: findings.violations(options.setting.loss(loss)),
        missing: Vec::new(),
    };
    throwaway.keep = !verdict.is_expected(false);
    report(options, (&counts(&faults), &events.counts()), &findings, &verdict);
    Ok(verdict.is_expected(false))
}

fn last_values(client: &mut Client, registers: usize) -> Result<BTreeMap<usize, u64>> {
    (0..registers)
        .map(|r| Ok((r, get(client, r).with_context(|| format!("cannot read register {r}"))?)))
        .collect()
}

#[derive(Serialize)]
struct Report<'a> {
    seconds: u64,
    seed: u64,
    faults: &'a Counts,
    events: &'a Counts,
    violations: &'a [String],
    #[serde(flatten)]
    findings: &'a Findings,
    #[serde(flatten)]
    verdict: VerdictJson<'a>,
}

fn report(options: &Options, (faults, events): (&Counts, &Counts), findings: &Findings, verdict: &Verdict) {
    if options.json {
        let (seconds, seed, violations) = (options.seconds, options.seed, &verdict.broken);
        let report = Report { seconds, seed, faults, events, violations, findings, verdict: verdict.json() };
        println!("{:#}", to_json(report));
        return;
    }
    println!("faults: {}\nevents: {}", describe(faults), describe(events));
    println!(
        "{} reads: {} stale ({} of them found nothing), {} backward, {} impossible",
        findings.reads, findings.stale, findings.emptied, findings.backward, findings.impossible
    );
    println!(
        "{} acknowledged writes; registers with a lost last write: {} acknowledged, {} confirmed",
        findings.writes, findings.lost, findings.lost_confirmed
    );
    verdict.print(false);
}
