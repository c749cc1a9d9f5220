//! A single backup: one snapshot of each shard.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use tanist_admin::observe::side_by_side;
use tanist_admin::output::print_stderr;
use tanist_client::Account;

use super::snapshot::{Fetch, Spooled, donors};
use crate::archive::{Archive, Manifest, Role, Slots};
use crate::scratch::Scratch;
use crate::source::{Shard, Source};
use crate::time::Second;

/// Time within which the last writes in a snapshot must be committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Takes the backup. Returns its manifests, which all have the same second. `keep` is for a store that is full.
pub(crate) fn take(
    source: &mut Source,
    archive: &Archive,
    adopts: bool,
    keep: Option<Duration>,
    scratch: &Scratch,
) -> Result<Vec<Manifest>> {
    const MOVING: &str = "slots have moved or a primary was replaced, so the snapshots do not fit together. Try again \
                          afterwards; `tanist backup --follow` continues through that";
    let mut layout = source.layout()?.whole()?;
    ensure!(!layout.is_moving, MOVING);
    let claim = archive.begin(&layout.marks, Role { follower: None, adopts }, keep)?;

    let account = source.account();
    let spooled = side_by_side(&mut layout.shards, |shard| spool(shard, account, scratch));
    let spooled: Vec<Spooled> = spooled.into_iter().collect::<Result<_>>()?;
    if layout.shards[0].slots.is_some() {
        let later = source.layout()?.whole()?;
        ensure!(
            later.has_primaries_of(&layout)
                && !later.is_moving
                && layout.shards.iter().zip(&spooled).all(|(shard, snapshot)| has_slots(snapshot, shard)),
            MOVING
        );
    }

    let second =
        spooled.iter().filter_map(|snapshot| snapshot.contents.second).max().unwrap_or_else(Second::now);
    let timeline = archive.next_name()?;
    let manifest = |(shard, snapshot): (&Shard, &Spooled)| {
        let (owner, timeline, file) = (claim.owner, timeline.clone(), snapshot.upload(archive)?);
        let slots: Option<Slots> = shard.slots.clone();
        Ok(Manifest { owner, timeline, shard: shard.id.clone(), second, file, log: None, slots, gap: None })
    };
    archive.making_room(keep, &layout.marks, || {
        let mut manifests = Vec::new();
        for pair in layout.shards.iter().zip(&spooled) {
            let uploaded: Result<Manifest> = manifest(pair);
            manifests.push(uploaded.inspect_err(|_| archive.discard(&manifests))?);
        }
        archive.add(&manifests).map(|()| manifests)
    })
}

fn spool(shard: &Shard, account: &Account, scratch: &Scratch) -> Result<Spooled> {
    let mut failure: Option<anyhow::Error> = None;
    for donor in donors(shard, account) {
        failure.inspect(|why| print_stderr(format_args!("warning: {why:#}; asking {donor}")));
        let spooled = Fetch::begin(account, &donor).and_then(|fetch| fetch.spool(scratch));
        match spooled.and_then(|snapshot| await_commit(&snapshot, shard, account).map(|()| snapshot)) {
            // A replica cannot tell an empty slot that was assigned to its shard from one whose keys are still on their way.
            Ok(snapshot) if donor != shard.primary && !has_slots(&snapshot, shard) => failure = None,
            Ok(snapshot) => return Ok(snapshot),
            Err(why) => failure = Some(why),
        }
    }
    Err(failure.unwrap_or_else(|| anyhow!("{} has no node", shard.name())))
}

/// Returns whether a snapshot has all slots of its shard, as far as it records them.
fn has_slots(snapshot: &Spooled, shard: &Shard) -> bool {
    let covered = snapshot.contents.covered.as_ref();
    shard.slots.as_ref().zip(covered).is_none_or(|(slots, covered)| slots.own.is_subset(covered))
}

/// A snapshot can have writes that a failover removes. Fails unless the primary has them all, committed if it commits.
fn await_commit(snapshot: &Spooled, shard: &Shard, account: &Account) -> Result<()> {
    let (start, Spooled { address, position, .. }) = (Instant::now(), snapshot);
    if *address == shard.primary && shard.info.quorum.is_none() {
        return Ok(());
    }
    let mut primary = account.connect(&shard.primary)?;
    loop {
        let info = primary.describe()?;
        let has_writes = info.is_primary() && info.log.end_of(&position.id) >= Some(position.offset);
        ensure!(has_writes, "the snapshot of {address} has writes that a failover may have removed");
        if info.quorum.is_none_or(|quorum| quorum.committed >= position.offset) {
            return Ok(());
        }
        ensure!(
            start.elapsed() < COMMIT_TIMEOUT,
            "the snapshot of {address} has writes that no majority has committed. `redis-cli --rdb FILE` copies it anyway"
        );
        sleep(Duration::from_millis(20));
    }
}
