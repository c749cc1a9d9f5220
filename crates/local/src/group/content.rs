//! Checks whether all nodes of a group have the same data.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde::Serialize;
use tanist_client::{Value, shown, text};

use super::{Layout, Member};

/// Summary of a node's data, to compare nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Content {
    /// `DBSIZE`.
    pub keys: i64,
    /// `DEBUG DIGEST`, if the server has it.
    pub digest: Option<String>,
}

/// Waits until all nodes have the same number of keys and equal digests. The error shows the difference.
///
/// The nodes are asked one after the other, so they seem to differ while keys expire or the last write is on its way.
/// Not used on a group that others write to, where the nodes are never equal at the same time.
pub fn same_content(layout: &Layout, limit: Duration) -> Result<Content> {
    let deadline = Instant::now() + limit;
    loop {
        let is_last = Instant::now() >= deadline;
        let keys = layout.nodes().map(|n| keys(layout, n)).collect::<Result<Vec<_>>>();
        match keys {
            Ok(keys) if keys.windows(2).all(|w| w[0] == w[1]) => {
                let contents = layout.nodes().map(|n| content(layout, n)).collect::<Result<Vec<_>>>()?;
                if contents.windows(2).all(|w| w[0] == w[1]) {
                    return contents.into_iter().next().context("there is no node");
                }
                if is_last {
                    let digests: Vec<&str> =
                        contents.iter().map(|c| c.digest.as_deref().unwrap_or("?")).collect();
                    bail!("the nodes have different data; their digests are {}", digests.join(", "));
                }
                // A digest reads all data.
                sleep(Duration::from_secs(1));
            }
            Ok(keys) if is_last => bail!("the nodes have different numbers of keys: {keys:?}"),
            Err(e) if is_last => return Err(e),
            _ => sleep(Duration::from_millis(100)),
        }
    }
}

fn keys(layout: &Layout, node: &Member) -> Result<i64> {
    let mut client = layout.login_within(node, Duration::from_secs(20))?;
    match client.call(&["DBSIZE"])? {
        Value::Int(keys) => Ok(keys),
        other => bail!("DBSIZE on {} returned {}", node.label(), shown(&other)),
    }
}

fn content(layout: &Layout, node: &Member) -> Result<Content> {
    let keys = keys(layout, node)?;
    let mut client = layout.login_within(node, Duration::from_secs(60))?;
    let digest = match client.call(&["DEBUG", "DIGEST"])? {
        Value::Error(_) => None,
        reply => text(&reply),
    };
    Ok(Content { keys, digest })
}
