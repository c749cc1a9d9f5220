//! CPU time of SET with one replica and pipeline 16, on the primary and on the replica.

use anyhow::Result;

use super::cpu::per_command;
use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting};

pub(super) fn replica(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 100_000 } else { 1_000_000 };
    let primary = setting.start(contender, 0, &[])?;
    Runner::fill(primary.addr, &load::SET, keys, 64)?;
    let replica = setting.start(contender, 1, &[])?;
    replica.follow(&primary)?;
    let load = Load { form: &load::SET, connections: setting.connections, pipeline: 16, keys, value: 64 };
    let us = per_command(setting, &[&primary, &replica], load)?;
    Ok(vec![
        Sample { row: "replica-primary".into(), value: us[0] },
        Sample { row: "replica-replica".into(), value: us[1] },
    ])
}
