//! Checks that the members of `tanist leave HOST` are really gone, because their exclusion would stop them.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_advice::changes::departure::working_primary;
use tanist_client::connect;
use tanist_observation::Info;
use tanist_topology::Endpoint;

use super::RETRY;
use crate::observe::Depth;
use crate::target::Group;

/// A running replica acknowledges once a second, so its lag stays below this many seconds.
const MAX_LAG: u64 = 2;
/// The lag of a replica that has just failed reaches that within this time.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(MAX_LAG + 2);

/// Fails if a member at one of these addresses replies, keeps acknowledging the log, or reports that it is busy. `primary` is the last
/// state of that node.
pub(super) fn require(group: &mut Group, primary: &Info, addresses: &[&Endpoint]) -> Result<()> {
    let remedy = format!("Run `{}` on that host, or stop it first", group.access.suggest_local("leave"));
    for address in addresses {
        if connect(&address.to_string(), None).is_ok_and(|mut client| client.call(&["PING"]).is_ok()) {
            bail!("{address} still runs, and would be added again. {remedy}");
        }
    }
    let acknowledging = |primary: &Info| {
        let recent =
            primary.replicas.iter().filter(|it| it.is_busy || it.is_online && it.lag_seconds < Some(MAX_LAG));
        recent.map(|it| (it.address.clone(), it.is_busy)).find(|(address, _)| addresses.contains(&address))
    };
    let (start, mut found) = (Instant::now(), acknowledging(primary));
    while let Some((address, is_busy)) = found {
        let is_last = start.elapsed() >= SILENCE_TIMEOUT;
        sleep(RETRY);
        found = acknowledging(working_primary(&group.observe(Depth::State)?)?);
        if is_last && found.is_some() {
            if is_busy {
                bail!("{address} still runs, and is only too busy to reply. {remedy} if it should leave");
            }
            bail!(
                "{address} does not reply here, but still copies its primary. If that address is wrong, correct its \
                 `replica-announce-ip` and `replica-announce-port`. {remedy} if it should leave"
            );
        }
    }
    Ok(())
}
