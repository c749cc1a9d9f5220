//! Takes a replica out of its shard. It deletes its copy at that moment, so the other nodes must have all that it has
//! acknowledged.

use std::sync::mpsc::{self, RecvTimeoutError::Timeout};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use tanist_advice::changes::departure::require_min_replicas;
use tanist_client::Client;

use super::placement::Site;
use super::steps::{INTERRUPTED, Worker};
use crate::cluster::{Listed, Survey};

/// A pause of the writes to a shard ends after this time unless it is renewed, so also if this process is killed.
const PAUSE: Duration = Duration::from_secs(1);
/// It is renewed this often while the leaving node has not replied.
const RENEWALS: usize = 25;
/// Writes are paused only if the other replicas lag by less than this, which leaves the rest of the pause to the command.
const NEAR: Duration = Duration::from_millis(200);
const POLL: Duration = Duration::from_millis(2);

/// Connections to the nodes that stay in a shard. Every failure of one of them is an error.
struct Remaining {
    primary: (String, Client),
    replicas: Vec<(String, Client)>,
}

impl Remaining {
    fn end_of_log(&mut self) -> Result<u64> {
        let (address, client) = &mut self.primary;
        let info = client.describe().with_context(|| format!("{address} has stopped replying"))?;
        ensure!(info.is_primary(), "{address} is no longer the primary");
        Ok(info.log.end.offset)
    }

    fn pause(&mut self) -> Result<()> {
        let (address, client) = &mut self.primary;
        let reply = client.request(&["CLIENT", "PAUSE", &PAUSE.as_millis().to_string(), "WRITE"]);
        reply.map(drop).with_context(|| format!("{address} must allow CLIENT PAUSE"))
    }

    /// Runs `leave` if the replicas catch up in a pause of the writes, of which the leaving node could otherwise acknowledge
    /// more than they have. Returns a replica that does not.
    fn leave_in_pause(&mut self, leave: &(impl Fn() -> Result<()> + Sync)) -> Result<Option<String>> {
        self.pause()?;
        let result = self.lagging_after(NEAR).and_then(|lagging| {
            if lagging.is_some() {
                return Ok(lagging);
            }
            let (done, end) = mpsc::channel::<()>();
            thread::scope(|scope| {
                let primary = &mut *self;
                scope.spawn(move || {
                    (0..RENEWALS).all(|_| end.recv_timeout(NEAR) == Err(Timeout) && primary.pause().is_ok())
                });
                let result = leave();
                drop(done);
                result.map(|()| None)
            })
        });
        let _ = self.primary.1.call(&["CLIENT", "UNPAUSE"]);
        result
    }

    /// Returns a replica that does not get the present log of the primary within this time.
    fn lagging_after(&mut self, limit: Duration) -> Result<Option<String>> {
        let (start, end) = (Instant::now(), self.end_of_log()?);
        for (address, client) in &mut self.replicas {
            loop {
                let info = client.describe().with_context(|| format!("{address} has stopped replying"))?;
                ensure!(info.is_linked(), "{address} has lost its primary");
                if info.log_end() >= end {
                    break;
                } else if start.elapsed() >= limit {
                    return Ok(Some(address.clone()));
                }
                sleep(POLL);
            }
        }
        self.end_of_log().map(|_| None)
    }
}

impl Worker {
    /// Runs `leave`, which takes `node` out of the shard of `primary`, at a moment when the shard does not need it.
    pub(super) fn withdraw(
        &self,
        survey: &Survey,
        (node, primary): (&Listed, &Listed),
        leave: impl Fn() -> Result<()> + Sync,
    ) -> Result<()> {
        let stays = || format!("{} stays in its shard", node.address);
        ensure!(
            survey.is_undisputed(primary),
            "{} may be needed to replace {}",
            node.address,
            primary.address
        );
        self.require_dispensable(survey, node, primary).with_context(stays)?;
        let mut remaining = self.remaining(survey, node, primary).with_context(stays)?;
        if survey.replying_mates(node).next().is_none() && remaining.replicas.is_empty() {
            return remaining.end_of_log().with_context(stays).and_then(|_| leave());
        }
        let start = Instant::now();
        loop {
            let mut lagging = remaining.lagging_after(NEAR).with_context(stays)?;
            if lagging.is_none() {
                lagging = remaining.leave_in_pause(&leave)?;
            }
            let Some(address) = lagging else { return Ok(()) };
            ensure!(!self.is_stopped(), INTERRUPTED);
            ensure!(
                start.elapsed() < self.timeout,
                "{address} lacks some writes of its shard, so {}",
                stays()
            );
        }
    }

    /// Waits until the shard has all that a forgotten replica has acknowledged. Its primary may have counted it after the pause.
    pub(super) fn await_independence(
        &mut self,
        survey: &Survey,
        (node, primary): (&Listed, &Listed),
    ) -> Result<()> {
        let keeps = || format!("{} is forgotten, but keeps its keys", node.address);
        let is_needed = survey.replying_mates(node).next().is_some()
            && self.has_advanced(survey, node).with_context(keeps)?;
        if !is_needed && self.remaining(survey, node, primary).with_context(keeps)?.replicas.is_empty() {
            return Ok(());
        }
        let why = || format!("{} still counts {} for quorum commit", primary.address, node.address);
        let now = self.wait(|now| now.has_surplus_member(primary).then(why)).with_context(keeps)?;
        // The new survey lacks the node, so that no replica is left out for having as much.
        let basis = if self.has_advanced(survey, node).with_context(keeps)? { &now } else { survey };
        let mut remaining = self.remaining(basis, node, primary).with_context(keeps)?;
        let lagging = remaining.lagging_after(self.timeout).with_context(keeps)?;
        lagging.map_or(Ok(()), |address| {
            Err(anyhow!("{address} lacks some writes of its shard, so {}", keeps()))
        })
    }

    /// Whether a replica has more of the log than in the survey.
    pub(super) fn has_advanced(&self, survey: &Survey, node: &Listed) -> Result<bool> {
        Ok(self.connect(&node.address)?.describe()?.replica_offset > Some(survey.offset(node)))
    }

    /// Fails if the primary would refuse all writes without a replica that counts now, or could not be replaced.
    pub(super) fn require_dispensable(&self, survey: &Survey, node: &Listed, primary: &Listed) -> Result<()> {
        if let Some((witness, why)) = survey.failing_witness(node, primary) {
            bail!(
                "{} {why}, and a shard of two may need it as a witness. Repair or remove that node first",
                witness.address
            );
        }
        if survey.has_keys_of_shard(node) {
            require_min_replicas(&self.cluster.node(&primary.address)?, survey.replying_mates(node).count())?;
        }
        Ok(())
    }

    /// Leaves out a replica without a link only if the leaving one is known to have no more data, or both are to leave. One
    /// that does not reply may have the whole log, even if other nodes suspect it.
    fn remaining(&self, survey: &Survey, leaving: &Listed, primary: &Listed) -> Result<Remaining> {
        let connect =
            |node: &Listed| anyhow::Ok((node.address.clone(), self.cluster.account.connect(&node.address)?));
        let counts = |other: &&Listed| {
            let leaves_too = self.leaving.contains(&other.id);
            match (survey.replies(other), survey.replies(leaving)) {
                (false, _) => !(leaves_too && other.is_failing),
                _ if survey.has_keys_of_shard(other) => true,
                (true, false) => !(leaves_too && leaving.is_failing),
                (true, true) => survey.has_keys_of_shard(leaving) || !survey.covers(other, leaving, primary),
            }
        };
        let others: Vec<&Listed> =
            survey.map.replicas(primary).filter(|other| other.id != leaving.id).filter(counts).collect();
        if let Some(broken) = others.iter().find(|other| !survey.has_keys_of_shard(other)) {
            bail!(
                "{} is not in sync, and could be elected with less data. Repair it, or remove it too",
                broken.address
            );
        }
        let failing = others.iter().find_map(|other| Some((&other.address, survey.stall_note(other)?)));
        if let Some((address, why)) = failing {
            ensure!(
                !survey.has_quorum_commit(primary) || survey.is_stranded(leaving) || !survey.replies(leaving),
                "{address} {why}, so quorum commit would stop. Repair or remove that node first"
            );
        }
        Ok(Remaining {
            primary: connect(primary)?,
            replicas: others.into_iter().map(connect).collect::<Result<_>>()?,
        })
    }

    /// Sends a replica the command that moves it to another shard, once its own has no need for it.
    pub(super) fn change_shard(&mut self, survey: &Survey, site: &Site, command: &[&str]) -> Result<()> {
        let has_keys =
            |node: &&Listed| survey.map.owners().any(|owner| node.primary.as_ref() == Some(&owner.id));
        let Some(node) = survey.map.node(&site.id).filter(has_keys) else {
            // A primary without slots deletes its libraries when it copies another one.
            if let Some(node) = survey.map.node(&site.id).filter(|node| node.primary.is_none()) {
                self.require_libraries_elsewhere(&survey.map, node)?;
            }
            return self.send_to(&site.id, &site.address, command);
        };
        self.await_stored_keys(survey, node)?;
        let now = self.settle()?;
        let primary =
            now.map.primary_of(&node.id).filter(|primary| node.primary.as_ref() == Some(&primary.id));
        let primary =
            primary.with_context(|| format!("the shard of {} has another primary now", node.address))?;
        // It would stop counting in its shard without getting into the other one.
        self.send_to(&node.id, &node.address, &["CLUSTER", "SAVECONFIG"])?;
        self.withdraw(&now, (node, primary), || self.send_to(&node.id, &node.address, command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    /// Returns a node that sends these replies to `INFO`, and then fails.
    fn node(replies: &[&str]) -> (String, Client) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = Client::connect(listener.local_addr().unwrap(), Duration::from_secs(60)).unwrap();
        let replies: Vec<String> = replies
            .iter()
            .map(|reply| format!("{} {reply}", crate::USUAL_INFO).replace(' ', "\r\n"))
            .collect();
        std::thread::spawn(move || {
            let mut stream = listener.accept().unwrap().0;
            for reply in replies {
                if stream.read(&mut [0; 100]).is_ok_and(|count| count > 0) {
                    let _ = write!(stream, "${}\r\n{reply}\r\n", reply.len());
                }
            }
        });
        ("node".to_owned(), client)
    }

    #[test]
    fn replica_has_caught_up_only_if_it_and_its_primary_say_so() {
        const LEADS: &str = "role:master master_repl_offset:9";
        const CURRENT: &str = "master_link_status:up slave_repl_offset:9";
        for (primary, replica, expected) in [
            (&[LEADS, LEADS][..], &[CURRENT][..], "None"),
            (&[LEADS, LEADS], &["master_link_status:up slave_repl_offset:8"], "Some(\"node\")"),
            (&[LEADS, LEADS], &["master_link_status:down slave_repl_offset:9"], "node has lost its primary"),
            (&[LEADS, LEADS], &[], "node has stopped replying"),
            (&[LEADS], &[CURRENT], "node has stopped replying"),
            (&[LEADS, "role:master tanist_role:idle"], &[CURRENT], "node is no longer the primary"),
        ] {
            let mut shard = Remaining { primary: node(primary), replicas: vec![node(replica)] };
            let result = shard.lagging_after(Duration::ZERO);
            assert_eq!(result.map_or_else(|why| why.to_string(), |lagging| format!("{lagging:?}")), expected);
        }
    }
}
