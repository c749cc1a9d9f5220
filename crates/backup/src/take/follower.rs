//! Follows the log of one shard as an observer, from one primary to the next, and adds a snapshot from time to time.

use std::io::{BufRead as _, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_client::Account;
use tanist_client::psync::{Link, PsyncReply, PsyncRequest};
use tanist_observation::Position;
use tanist_replication::{Ack, Observer, put_ack};
use tanist_types::LogPos;

use super::follow::Shared;
use super::health::log;
use super::schedule::Snapshots;
use super::segmenter::{Cut, Fed, Segmenter, Urgency};
use super::snapshot::{Fetch, connect, donors};
use super::writer::Writer;
use crate::archive::{Gap, Manifest, Timeline, Trailer};
use crate::settings::Settings;
use crate::source::Shard;
use crate::time::Second;

/// How often a follower checks whether it is to end or to change its primary.
pub(super) const POLL: Duration = Duration::from_millis(200);
/// Time limit of the handshake.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
/// A primary sends a timestamp in each second. After this time without a byte, the connection is opened again.
const SILENCE: Duration = Duration::from_secs(5);
const ACK_PERIOD: Duration = Duration::from_secs(1);
/// The first and the longest pause after a snapshot has failed.
pub(super) const SNAPSHOT_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(300)];
/// Compressed bytes of all shards that wait for the store. With more, the log is left in the backlogs of the nodes.
const MAX_WAITING: u64 = 128 << 20;

/// How a timeline begins or continues.
struct Start {
    /// Its next segment.
    next: Trailer,
    /// The snapshot at its beginning, if it is new.
    fetch: Option<Fetch>,
    /// The snapshots that it has.
    stored: Vec<Manifest>,
}

/// Why a timeline is no longer followed.
enum End {
    Stopped,
    /// Another process has written its next segment.
    Overtaken,
    /// The primary cannot continue it, for this reason.
    Broken(String),
}

pub(super) struct Follower<'a> {
    pub(super) shared: &'a Shared<'a>,
    /// The id of the shard.
    pub(super) id: String,
}

impl Follower<'_> {
    /// Returns when the shard has left the cluster, or the process no longer follows.
    pub(super) fn run(&self) {
        let health = self.shared.health;
        // Only the first snapshot after a gap records it.
        let (mut gap, mut may_continue, mut asks_replica) = (None, true, true);
        let mut pause = SNAPSHOT_PAUSES[0];
        while let Some(shard) = self.shared.await_shard(&self.id) {
            let start = if may_continue { self.resume(&mut gap) } else { Ok(None) };
            let start = start.and_then(|start| start.map_or_else(|| self.begin(&shard, asks_replica), Ok));
            let (end, newest) = match start {
                Ok(start) => self.follow(start, gap.as_ref()),
                Err(error) => {
                    health.fail(&error);
                    asks_replica = !asks_replica;
                    self.shared.pause(&self.id, SNAPSHOT_PAUSES[0]);
                    continue;
                }
            };
            // A replica may lag beyond the backlog, or have another history.
            asks_replica = newest.is_some() || !asks_replica;
            gap = gap.filter(|_| newest.is_none());
            match end {
                End::Stopped => break,
                End::Overtaken => {
                    self.shared.doubt_claim();
                    may_continue = true;
                }
                End::Broken(cause) => {
                    if let Some(since) = newest {
                        let name = shard.name();
                        health.note_gap(format_args!(
                            "{name} has a gap in its backup from {since} on, because {cause}"
                        ));
                        gap = Some(Gap { since, cause });
                    } else {
                        health.fail(&anyhow::anyhow!(
                            "the backup of {} cannot begin, because {cause}",
                            shard.name()
                        ));
                    }
                    may_continue = false;
                }
            }
            // Each attempt costs a node a snapshot.
            if newest.is_none() {
                self.shared.pause(&self.id, pause);
            }
            pause = if newest.is_some() { SNAPSHOT_PAUSES[0] } else { SNAPSHOT_PAUSES[1].min(2 * pause) };
        }
        health.set_newest(&self.id, None);
    }

    /// Returns the end of the shard's last timeline in the archive, if it can be continued.
    fn resume(&self, gap: &mut Option<Gap>) -> Result<Option<Start>> {
        let catalog = self.shared.archive.catalog_of(|shard| shard == self.id)?;
        self.shared.health.recall_gaps(&catalog);
        let timeline = catalog.open_timeline(self.shared.owner, &self.id);
        let since = timeline.map_or(Second(i64::MIN), Timeline::end);
        if let Some(damage) = catalog.damage_after(since).find(|damage| damage.is_unreadable) {
            bail!("{}", damage.text);
        }
        let Some(timeline) = timeline else { return Ok(None) };
        self.shared.health.set_newest(&self.id, Some(since));
        let Some(tail) = timeline.tail.clone().filter(|_| !timeline.is_damaged) else {
            let cause = "the end of the archived log is damaged".to_owned();
            self.shared
                .health
                .note_gap(format_args!("the backup has a gap from {since} on, because {cause}"));
            *gap = Some(Gap { since, cause });
            return Ok(None);
        };
        let next = Trailer { number: tail.last_number() + 1, merged_to: None, start: tail.end, ..tail };
        Ok(Some(Start { next, fetch: None, stored: timeline.snapshots.clone() }))
    }

    fn begin(&self, shard: &Shard, asks_replica: bool) -> Result<Start> {
        let (timeline, fetch) = (self.shared.archive.next_name()?, self.fetch(shard, asks_replica)?);
        let Position { id: replication_id, offset } = fetch.position.clone();
        let next = Trailer { timeline, start: offset, end: offset, replication_id, ..Trailer::default() };
        Ok(Start { next, fetch: Some(fetch), stored: Vec::new() })
    }

    pub(super) fn fetch(&self, shard: &Shard, asks_replica: bool) -> Result<Fetch> {
        let account = self.shared.account;
        let donor = asks_replica.then(|| donors(shard, account).next()).flatten();
        Fetch::begin(account, donor.as_ref().unwrap_or(&shard.primary))
    }

    /// Follows one timeline. Also returns the last second to which it leads, if it has a snapshot.
    fn follow(&self, start: Start, gap: Option<&Gap>) -> (End, Option<Second>) {
        let Start { next, fetch, stored: known } = start;
        let Shared { archive, health, .. } = self.shared;
        let (writer, has_snapshot) = (Writer::new(&next), AtomicBool::new(!known.is_empty()));
        let (timeline, mut segmenter) =
            (next.timeline.clone(), Segmenter::new(next, self.shared.period.as_secs() as i64));
        let stored = |trailer: &Trailer| {
            if has_snapshot.load(Ordering::Relaxed) {
                health.set_newest(&self.id, trailer.second());
            }
        };
        let snapshots =
            Snapshots { follower: self, writer: &writer, timeline: &timeline, has_snapshot: &has_snapshot };
        let end = thread::scope(|scope| {
            scope.spawn(|| writer.run(archive, health, stored));
            scope.spawn(|| snapshots.run(fetch, known, gap));
            let end = self.read_log(&mut segmenter, &writer);
            writer.close();
            end
        });
        (end, segmenter.end().second().filter(|_| has_snapshot.into_inner()))
    }

    fn read_log(&self, segmenter: &mut Segmenter, writer: &Writer) -> End {
        let Shared { health, archive, .. } = self.shared;
        let mut pause = Duration::ZERO;
        loop {
            let Some(shard) = self.shared.shard(&self.id) else { return End::Stopped };
            if !writer.is_open() {
                return End::Overtaken;
            }
            let before = segmenter.end().end;
            let result = match health.counts().waiting_bytes > MAX_WAITING / 2 {
                true => Err(anyhow::anyhow!("{} takes the log too slowly", archive.store.location)),
                false => self.read_connection(&shard, segmenter, writer),
            };
            let flushed = segmenter.interrupt(|cut| writer.push(cut, health));
            match flushed.and(result) {
                Ok(Some(refusal)) => return End::Broken(refusal),
                Ok(None) => {}
                Err(error) => health.fail(&error.context(format!("cannot read the log of {}", shard.name()))),
            }
            // The backlog is short, so the next primary must be found soon.
            self.shared.request_layout();
            pause = if segmenter.end().end > before { POLL / 4 } else { (2 * pause).clamp(POLL / 4, POLL) };
            sleep(pause);
        }
    }

    /// Reads the log from the primary, until another connection is needed. Returns the reason if it cannot continue.
    fn read_connection(
        &self,
        shard: &Shard,
        segmenter: &mut Segmenter,
        writer: &Writer,
    ) -> Result<Option<String>> {
        let (Shared { health, account, .. }, primary) = (self.shared, &shard.primary);
        let mut link = connect(account, primary, REPLY_TIMEOUT)?;
        observe(&mut link, primary)?;
        link.client().call(&["REPLCONF", Observer::NAME, &self.shared.number.to_string()])?;
        let (settings, renames) = Settings::of(link.client())?;
        segmenter.add_settings(settings.databases(), renames);
        let Trailer { replication_id, end, .. } = segmenter.end();
        let request = PsyncRequest::From {
            id: replication_id.parse().ok().context("invalid replication id")?,
            pos: LogPos(*end),
        };
        let mut new_id = match link.psync(request)?.reply()? {
            PsyncReply::Continue { id, .. } => id.map(|id| id.to_string()),
            PsyncReply::Refused(why) | PsyncReply::NotNow(why) => match why.split_once(' ') {
                Some((code, why)) if code[1..] == *Observer::NO_LOG => {
                    return Ok(Some(why.replace("this node", primary)));
                }
                _ => bail!("{primary} replies {why}"),
            },
            other => bail!("{primary} replies {other:?}"),
        };
        link.client().set_timeout(Some(POLL))?;
        let [mut received, mut acknowledged, mut checked] = [Instant::now(); 3];
        let mut urgency = Urgency::AtOnce;
        loop {
            match link.input().fill_buf() {
                Ok([]) => bail!("{primary} has closed the connection"),
                Ok(bytes) => {
                    // With quorum commit, the first byte shows that the promotion of this primary is committed.
                    if let Some(id) = new_id.take() {
                        segmenter.set_replication_id(id);
                        log(format_args!("following the log of {} on {primary}", shard.name()));
                    }
                    let (length, emit) = (bytes.len(), |cut: Cut<'_>| writer.push(cut, health));
                    match segmenter.feed(bytes, (Instant::now(), urgency), emit)? {
                        Fed::Nothing => {}
                        Fed::Writes => self.shared.note_write(),
                        Fed::Untimed => {
                            return Ok(Some(format!(
                                "{primary} has not recorded the times, as after a restart"
                            )));
                        }
                    }
                    link.input().consume(length);
                    received = Instant::now();
                }
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                    ensure!(received.elapsed() < SILENCE, "{primary} commits nothing");
                }
                Err(error) => {
                    return Err(error).with_context(|| format!("the connection to {primary} has failed"));
                }
            }
            if checked.elapsed() >= POLL {
                let usual = if self.shared.has_recent_write() { Urgency::Usual } else { Urgency::None };
                (checked, urgency) =
                    (Instant::now(), if writer.is_awaited() { Urgency::AtOnce } else { usual });
                let is_current = self.shared.shard(&self.id).is_some_and(|now| now.primary == *primary);
                if !is_current || !writer.is_open() || health.counts().waiting_bytes > MAX_WAITING {
                    return Ok(None);
                }
            }
            if acknowledged.elapsed() >= ACK_PERIOD {
                let mut ack = Vec::new();
                // A waiting process reads this in `INFO`, and need not ask the store.
                put_ack(&mut ack, Ack { applied: LogPos(writer.next().1), ..Ack::default() });
                link.send(&ack)?;
                acknowledged = Instant::now();
            }
        }
    }
}

/// Announces a connection as that of an observer. Fails if the node has none.
fn observe(link: &mut Link, primary: &str) -> Result<()> {
    let request = ["REPLCONF", "capa", "psync2", Observer::OPTION, Observer::Backup.word()];
    match link.client().request(&request) {
        Err(error) if error.to_string().contains("Unrecognized REPLCONF") => {
            bail!("{primary} cannot send its log to a backup: Redis and Valkey lack that. Leave out --follow")
        }
        reply => reply.map(drop).with_context(|| format!("{primary} refuses REPLCONF")),
    }
}

/// Fails if the primary will never send its log to this process, which must then not replace a working one.
pub(super) fn require_log(shard: &Shard, account: &Account) -> Result<()> {
    let (Shard { primary, info, .. }, mut link) = (shard, connect(account, &shard.primary, SILENCE)?);
    observe(&mut link, primary)?;
    let id = info.log.end.id.parse().ok().context("invalid replication id")?;
    match link.psync(PsyncRequest::From { id, pos: LogPos(info.log.end.offset) }).map(Link::reply) {
        Ok(Ok(PsyncReply::Refused(why) | PsyncReply::NotNow(why))) if why.starts_with("-NOPERM") => {
            bail!("{primary} replies {why}")
        }
        _ => Ok(()),
    }
}
