//! Takes a node out of a cluster. Its copy is deleted only when its shard does not need it, and a replica is never expelled
//! after it has been elected.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::placement::Site;
use super::steps::Worker;
use crate::cluster::{Listed, Survey};
use crate::output::print_progress;

/// After a witness has left, a shard changes its list within 5 s, and quorum commit follows within another 2.5 s. It reports
/// nothing in that time, and could lose its majority if more nodes left.
const WITNESS_REPLACEMENT: Duration = Duration::from_secs(9);

/// Returns the primary of a replica.
fn primary<'a>(survey: &'a Survey, node: &Listed) -> Option<&'a Listed> {
    survey.map.node(node.primary.as_deref()?)
}

impl Worker {
    pub(super) fn remove(&mut self, node: &Site) -> Result<()> {
        let first = self.cluster.survey_same()?;
        let has_witnesses = first.map.nodes().iter().any(|node| first.has_quorum_commit(node));
        let replies = first.map.node(&node.id).is_none_or(|listed| first.replies(listed));
        let survey = if replies { self.await_rest(node)? } else { first };
        if let Some(listed) = survey.map.node(&node.id) {
            ensure!(listed.slots.is_empty(), "{} has slots again. Repeat the command", node.address);
            if replies {
                self.require_spare(&survey, listed)?;
                self.await_stored_keys(&survey, listed)?;
            }
            // That can take minutes, in which the node may have been elected, or another one may have failed.
            let now = if replies { self.await_rest(node)? } else { self.cluster.survey_same()? };
            self.expel(&now, listed, replies)?;
        } else if replies {
            self.await_shard_of_forgotten(&survey, node)?;
        }
        if replies {
            let address = survey.map.node(&node.id).map_or(&node.address, |listed| &listed.address);
            self.send_to(&node.id, address, &["CLUSTER", "RESET", "SOFT"])?;
        } else {
            print_progress(format_args!("   {} has not replied, so it keeps its keys", node.address));
        }
        if has_witnesses {
            sleep(WITNESS_REPLACEMENT);
        }
        Ok(())
    }

    /// A node that was forgotten earlier may still have writes of its shard that only the primary has too.
    fn await_shard_of_forgotten(&mut self, survey: &Survey, node: &Site) -> Result<()> {
        let theirs = self.cluster.map_of(&node.address)?;
        let Some(own) = theirs.own() else { return Ok(()) };
        match own.primary.as_deref().and_then(|former| survey.map.primary_of(former)) {
            Some(leader) => self.await_independence(survey, (own, leader)),
            None => Ok(()),
        }
    }

    /// Each node is a voter of other shards, which must have replaced the last one that has left.
    fn await_rest(&mut self, node: &Site) -> Result<Survey> {
        self.wait(|survey| match survey.map.node(&node.id).is_some_and(|own| survey.is_stranded(own)) {
            true => survey.dissent_of_working_nodes(),
            false => survey.unrest(),
        })
    }

    /// Fails for a primary that still has something to lose.
    fn require_spare(&self, survey: &Survey, node: &Listed) -> Result<()> {
        // After a failover. Its replicas would stay behind without a primary.
        let has_replicas = survey.map.replicas(node).any(|replica| survey.replies(replica));
        ensure!(!has_replicas, "{} has become a primary with replicas", node.address);
        ensure!(
            node.primary.is_some() || self.connect(&node.address)?.describe()?.databases.is_empty(),
            "{} has keys of slots that it does not serve, for example from an old backup. Save them if you need \
             them, delete them with FLUSHALL, and repeat the command",
            node.address
        );
        if node.primary.is_some() { Ok(()) } else { self.require_libraries_elsewhere(&survey.map, node) }
    }

    /// Has all nodes forget one, if it still has the role that it had `before`.
    fn expel(&mut self, survey: &Survey, before: &Listed, replies: bool) -> Result<()> {
        let is_unchanged = |now: &Listed| {
            now.primary == before.primary
                && now.slots.is_empty()
                && (now.primary.is_none() || !survey.leads(now))
        };
        let Listed { id, address, .. } = before;
        ensure!(
            survey.map.node(id).is_none_or(is_unchanged),
            "the shard of {address} has another primary now"
        );
        let is_other = |other: &&Listed| other.id != *id && other.primary.is_none() && survey.replies(other);
        let others = survey.map.nodes().iter().filter(is_other);
        let leader = primary(survey, before).filter(|leader| !leader.slots.is_empty());
        // Its own primary must stop counting it, but with quorum commit replies only when the witnesses have noticed that.
        let prefers_own = leader.is_some_and(|leader| !survey.has_quorum_commit(leader));
        let is_own = |other: &Listed| before.primary.as_ref() == Some(&other.id);
        let rank = |other: &&Listed| (survey.file_note(other).is_some(), is_own(other) != prefers_own);
        let receiver = others.min_by_key(rank).context("no primary replies")?;
        let forget = || self.send(&receiver.address, &["CLUSTER", "FORGET", id]).map(drop);
        // Without a working disk it could not store that it has left.
        let can_leave = replies
            && survey.stall_note(before).is_none()
            && self.send(address, &["CLUSTER", "SAVECONFIG"]).is_ok();
        match leader {
            Some(leader) if can_leave => {
                let leave = || self.require_no_lead(survey, before).and_then(|()| self.leave_shard(before));
                self.withdraw(survey, (before, leader), leave)?;
                forget()?;
            }
            Some(leader) => self.withdraw(survey, (before, leader), forget)?,
            None => forget()?,
        }
        self.wait(|survey| survey.listing(id).map(|other| format!("{other} still lists {address}")))?;
        match leader.filter(|_| replies && !can_leave) {
            Some(leader) => self.await_independence(survey, (before, leader)),
            None => Ok(()),
        }
    }

    /// Fails if a replica has got ahead of one without a link, which was judged by the survey.
    fn require_no_lead(&self, survey: &Survey, node: &Listed) -> Result<()> {
        let Some(mate) = survey.replying_mates(node).find(|mate| !survey.has_keys_of_shard(mate)) else {
            return Ok(());
        };
        ensure!(
            survey.has_keys_of_shard(node) || !self.has_advanced(survey, node)?,
            "{} has received writes that {} lacks, so it stays in its shard",
            node.address,
            mate.address
        );
        Ok(())
    }

    /// Makes a replica an empty primary. A partition that no node has noticed yet could otherwise have it elected after the
    /// last check, and the ban would give up the writes that it then accepts. The command does nothing to a primary.
    fn leave_shard(&self, Listed { id, address, .. }: &Listed) -> Result<()> {
        // With a full disk, it replies with an error although it has left, and acknowledges no more writes.
        let reply = self.send_to(id, address, &["CLUSTER", "REPLICATE", "NO", "ONE"]);
        let map = self.cluster.map_of(address)?;
        let has_left = map.own().is_some_and(|own| own.primary.is_none() && own.slots.is_empty());
        if !has_left {
            reply?;
        }
        ensure!(has_left, "{address} has become the primary of its shard");
        Ok(())
    }
}
