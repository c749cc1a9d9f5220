//! Finds the replicas of a mixed group that would lose data in a planned switchover, although they have the whole log.

use std::io;

use anyhow::{Error, Result, ensure};
use tanist_topology::Endpoint;

use crate::account::Account;
use crate::client::{Fields, Lookup};
use crate::output::print_stderr;

/// Returns the memory of a node that counts for `maxmemory`, and that limit, from its `INFO`.
pub(crate) fn used_and_limit(info: &Fields) -> (usize, usize) {
    (
        info.number("used_memory").saturating_sub(info.number("mem_not_counted_for_evict")),
        info.number("maxmemory"),
    )
}

/// Fails if one of these replicas may be promoted, and lacks writes or would evict keys. A node that cannot be asked passes, with a
/// warning if it refuses the login.
pub(crate) fn require_fit(account: &Account, primary: &str, replicas: &[Endpoint]) -> Result<()> {
    let info = |address: &str| {
        let read = account.connect(address).and_then(|mut node| Ok(node.info("default")?));
        let is_refusal = |why: &&Error| {
            why.downcast_ref::<io::Error>().is_some_and(|why| why.kind() == io::ErrorKind::PermissionDenied)
        };
        if let Some(why) = read.as_ref().err().filter(is_refusal) {
            print_stderr(format_args!(
                "warning: the data and the memory of {address} are not checked: {why:#}"
            ));
        }
        read.ok()
    };
    let is_tanist = |info: &Fields| info.contains_key("tanist_version");
    let is_primary_tanist = info(primary).as_ref().map(is_tanist);
    for replica in replicas {
        let Some(info) = info(&replica.to_string()).filter(|info| info.text("slave_priority") != "0") else {
            continue;
        };
        ensure!(
            is_tanist(&info) || info.number("unexpected_error_replies") == 0,
            "{replica} has skipped commands of its primary, so it may lack acknowledged writes; its log names them. Remove the \
             cause and restart it without its data files, or give it replica-priority 0; a restart with them hides the gap. If you do not need those writes, reset its statistics with CONFIG RESETSTAT"
        );
        // The servers need different amounts of memory for the same keys.
        let (used, limit) = used_and_limit(&info);
        let evicts = limit > 0 && used > limit + limit / 10 && info.text("maxmemory_policy") != "noeviction";
        ensure!(
            !evicts || is_primary_tanist != Some(!is_tanist(&info)),
            "{replica} needs {used} bytes for the data, so it would evict keys as the primary. Raise its maxmemory of {limit}"
        );
    }
    Ok(())
}
