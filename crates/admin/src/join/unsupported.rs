//! Finds the features of a running Redis or Valkey that Tanist lacks. It only reads, and causes no fork.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail};
use tanist_client::{Client, Value, items, text};
use tanist_topology::Endpoint;

use super::warn;

/// The replies of `TYPE` for the values that Tanist loads.
const TYPES: [&str; 9] =
    ["none", "string", "list", "set", "zset", "hash", "stream", "ReJSON-RL", "MBbloom--"];
/// The number of keys in one request, which keeps the other clients' waits short.
const KEYS_PER_SCAN: &str = "1000";

/// Fails if a server has data that the node could not copy. Warns of the write commands that its clients have used and the node
/// lacks.
pub(super) fn require_none(server: &mut Client, address: &Endpoint, node: &mut Client) -> Result<()> {
    let used =
        used_writes(server, node).with_context(|| format!("cannot read the statistics of {address}"))?;
    if !used.is_empty() {
        warn(format_args!(
            "clients of {address} have used write commands that Tanist lacks: {}. This node stops replicating at the next one",
            used.join(", ")
        ));
    }
    match stored(server) {
        Ok(found) if found.is_empty() => {}
        Ok(found) => bail!(
            "{address} has data that Tanist does not support: {}. Remove or convert it first",
            found.join(", ")
        ),
        // The user may lack the permission to read keys. The node itself refuses a snapshot with such data.
        Err(error) => {
            warn(format_args!("the keys of {address} were not checked for unsupported types: {error:#}"))
        }
    }
    Ok(())
}

/// Returns the strings of an array; nothing if the server lacks the command or refuses it.
fn list(server: &mut Client, command: &[&str]) -> Result<Vec<String>> {
    Ok(items(&server.call(command)?).iter().filter_map(text).collect())
}

fn used_writes(server: &mut Client, node: &mut Client) -> Result<Vec<String>> {
    let known = BTreeSet::from_iter(list(node, &["COMMAND", "LIST"])?);
    let mut used = Vec::new();
    for field in tanist_client::info_fields(&server.call(&["INFO", "commandstats"])?).keys() {
        let Some(name) = field.strip_prefix("cmdstat_").map(str::to_ascii_lowercase) else { continue };
        // The node lists these only after it has got the settings of the group.
        if known.contains(&name) || name.starts_with("json.") || name.starts_with("bf.") {
            continue;
        }
        let entries = server.call(&["COMMAND", "INFO", &name])?;
        let flags = items(&entries).first().and_then(|entry| items(entry).get(2)).map_or(&[][..], items);
        if flags.iter().filter_map(text).any(|flag| flag == "write") {
            used.push(name.to_uppercase());
        }
    }
    Ok(used)
}

/// Describes each kind of unsupported data.
fn stored(server: &mut Client) -> Result<Vec<String>> {
    let mut found =
        Vec::from_iter(list(server, &["FT._LIST"])?.iter().map(|name| format!("the search index {name}")));
    let mut types = BTreeMap::<String, (u64, String)>::new();
    let process = server.process()?;
    // Older servers without modules have only the common types.
    let is_recent =
        process.valkey_version.is_some() || process.redis_version.is_some_and(|it| major(&it) >= Some(8));
    let has_modules = !items(&server.call(&["MODULE", "LIST"])?).is_empty();
    for db in server.describe()?.databases.into_keys().filter(|_| is_recent || has_modules) {
        server.request(&["SELECT", &db.to_string()])?;
        count_types(server, &mut types)?;
        if has_blessed_keys(server)? {
            found.push(format!("keys with BLESS in database {db}"));
        }
        server.request(&["SELECT", "0"])?;
    }
    found.extend(
        types.iter().map(|(name, (count, key))| format!("the type {name} (keys: {count}, such as {key:?})")),
    );
    Ok(found)
}

fn has_blessed_keys(server: &mut Client) -> Result<bool> {
    let mut cursor = "0".to_owned();
    loop {
        let page = server.call(&["BLESS", "SCAN", &cursor, "NO-EVICT"])?;
        let [next, keys] = items(&page) else { return Ok(false) };
        match text(next).filter(|next| next != "0" && items(keys).is_empty()) {
            Some(next) => cursor = next,
            None => return Ok(!items(keys).is_empty()),
        }
    }
}

fn major(version: &str) -> Option<u32> {
    version.split('.').next()?.parse().ok()
}

/// Adds the unsupported types of the selected database, each with its number of keys and with one of them.
fn count_types(server: &mut Client, types: &mut BTreeMap<String, (u64, String)>) -> Result<()> {
    let mut cursor = "0".to_owned();
    loop {
        let page = server.request(&["SCAN", &cursor, "COUNT", KEYS_PER_SCAN])?;
        let [next, keys] = items(&page) else { bail!("its reply to SCAN is invalid") };
        let keys = Vec::from_iter(items(keys).iter().filter_map(Value::as_bytes));
        keys.iter().for_each(|key| server.queue(&[b"TYPE", key]));
        server.flush()?;
        for key in keys {
            let reply = server.read()?;
            if let Some(error) = reply.as_error() {
                bail!("{}", String::from_utf8_lossy(error));
            }
            if let Some(name) = text(&reply).filter(|name| !TYPES.contains(&name.as_str())) {
                types.entry(name).or_insert_with(|| (0, String::from_utf8_lossy(key).into_owned())).0 += 1;
            }
        }
        cursor = text(next).context("its reply to SCAN has no cursor")?;
        if cursor == "0" {
            return Ok(());
        }
    }
}
