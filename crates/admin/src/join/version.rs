//! Checks that the node of this host can load the snapshots of a running Redis group.

use anyhow::{Result, bail};
use tanist_observation::Process;

use super::node::setting;
use super::plan::Plan;
use super::survey::Survey;
use super::warn;
use crate::client::Client;

/// The first version of Redis whose snapshots `rdb-version-check strict` refuses. Valkey reports 7.2, and sends a replica what it can read.
const UNREADABLE_REDIS: (u32, u32) = (8, 9);

/// Fails if the node would have to copy such a server. Warns of one that may become the primary later.
pub(super) fn require_readable(node: &mut Client, plan: &Plan, survey: &mut Survey) -> Result<()> {
    if setting(node, "rdb-version-check").is_ok_and(|check| check == "relaxed") {
        return Ok(());
    }
    let source = survey.model(plan).filter(|_| plan.follows()).map(|model| model.address.clone());
    for other in &mut survey.nodes {
        let info = other.client.process()?;
        let Some(version) = unreadable(&info) else { continue };
        let fact =
            format!("{} is Redis {version}, whose snapshots rdb-version-check strict refuses", other.address);
        if source.as_ref() == Some(&other.address) {
            bail!("{fact}, so the node on this host could not copy it. Set that directive to relaxed");
        }
        warn(format_args!("{fact}. The node on this host cannot copy it if it becomes the primary"));
    }
    Ok(())
}

/// Returns the version of a server if its snapshots cannot be loaded.
fn unreadable(info: &Process) -> Option<&str> {
    let version = info.redis_version.as_deref()?;
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    let is_later = (numbers.next()??, numbers.next()??) >= UNREADABLE_REDIS;
    (is_later && !info.is_tanist()).then_some(version)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::time::Duration;

    use super::super::scene::Scene;
    use super::*;

    /// Connects to a server whose only reply is this text.
    fn server(text: String) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = Client::connect(listener.local_addr().unwrap(), Duration::from_secs(60)).unwrap();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            while stream.read(&mut [0; 100]).is_ok_and(|length| length > 0) {
                stream.write_all(text.as_bytes()).unwrap();
            }
        });
        client
    }

    #[test]
    fn only_the_node_that_would_be_copied_stops_the_command() {
        let passes = |versions: [&str; 2], check: &str| {
            let mut scene = Scene::of("3; 1 log=a replicas; 2 of=1 log=a");
            let plan = scene.plan().unwrap();
            for (node, version) in scene.survey.nodes.iter_mut().zip(versions) {
                node.client = server(format!("+redis_version:{version}\nrun_id:r\nuptime_in_seconds:1\r\n"));
            }
            let mut own = server(format!("*2\r\n+rdb-version-check\r\n+{check}\r\n"));
            require_readable(&mut own, &plan, &mut scene.survey).is_ok()
        };
        assert!(!passes(["8.10.0", "8.8.0"], "strict"));
        assert!(passes(["8.8.0", "8.10.0"], "strict") && passes(["8.10.0", "8.10.0"], "relaxed"));
    }

    #[test]
    fn versions_are_compared_as_numbers() {
        let is_refused = |version: &str| {
            unreadable(&Process { redis_version: Some(version.into()), ..Process::default() }).is_some()
        };
        assert_eq!(["7.2.4", "7.10.0", "8.8.9", ""].map(is_refused), [false; 4]);
        assert_eq!(["8.10.0", "8.10.1", "10.0.0"].map(is_refused), [true; 3]);
    }
}
