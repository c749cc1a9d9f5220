//! The command line of `tanist backup`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use tanist_admin::duration;
use tanist_admin::output::{print_report, print_result};
use tanist_admin::target::{Directories, Fallback, TargetOptions};
use tanist_advice::text::table;
use tanist_advice::units::{Bytes, counted, parse_time};

use crate::archive::{Archive, Timeline};
use crate::list::Report;
use crate::progress::keys;
use crate::restore::point::PointOptions;
use crate::restore::search::{Found, Query, Unread, last_day, search};
use crate::restore::verify;
use crate::scratch::Scratch;
use crate::source::Source;
use crate::store::Location;
use crate::take::{follow, once};
use crate::time::Second;

/// A shorter time is probably meant in another unit, and a cluster needs some seconds around its newest point.
const MIN_KEEP: Duration = Duration::from_secs(10);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Refuses `6m`, which would remove nearly all backups if months were meant.
fn parse_keep(text: &str) -> Result<Duration, String> {
    match text.trim().ends_with(['m', 'M']) {
        true => Err("write minutes as min, and months as days, such as 180d".to_owned()),
        false => parse_time(text),
    }
}

/// Back up a group or a cluster to a directory or to S3, once or continuously
///
/// The snapshots come from replicas where there are any. With --follow, the archive also gets the log, so that `tanist restore`
/// can return to any second. A single backup also works for Redis and Valkey.
///
/// S3 needs the usual settings: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, for another server, AWS_ENDPOINT_URL.
/// A profile in ~/.aws and the role of a pod or an instance work too.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Backup {
    #[command(subcommand)]
    command: Option<Command>,
    /// The archive: a directory, or s3://BUCKET/PREFIX
    #[arg(long, value_name = "ARCHIVE", required = true, value_parser = Location::parse)]
    to: Option<Location>,
    /// Keep running, and store the log and further snapshots
    #[arg(long)]
    follow: bool,
    /// Remove what is only needed for points that are this much older than the newest one, such as 14d [default: keep all]
    #[arg(long, value_name = "TIME", value_parser = duration::within(parse_keep, MIN_KEEP..=Duration::MAX))]
    keep: Option<Duration>,
    /// The time between two snapshots; a restore replays the log since the last one [default: 6h]
    #[arg(long, value_name = "TIME", requires = "follow", value_parser = duration::within(parse_time, Duration::from_secs(1)..=365 * DAY))]
    snapshot_every: Option<Duration>,
    /// The time between two uploads of the log; a longer one saves requests, and loses more with the whole group [default: 1s]
    #[arg(long, value_name = "TIME", requires = "follow", value_parser = duration::within(parse_time, Duration::from_secs(1)..=DAY / 24))]
    log_every: Option<Duration>,
    /// Serve /metrics over HTTP at this address, such as 0.0.0.0:9124
    #[arg(long, value_name = "ADDRESS", requires = "follow")]
    listen: Option<String>,
    /// Continue the archive of a deployment that this one has replaced
    #[arg(long)]
    adopt: bool,
    #[command(flatten)]
    scratch: Scratch,
    #[command(flatten)]
    target: TargetOptions,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the times that an archive has, and its gaps
    ///
    /// The exit status is 1 if it has no point, if its logs have holes, or if their ends or its manifests are damaged.
    List {
        /// A directory, or s3://BUCKET/PREFIX
        #[arg(value_parser = Location::parse)]
        archive: Location,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Find writes in the archived log, to restore the data before one
    Search(Search),
    /// Load a point of an archive on a private node, and replay its log
    ///
    /// This host needs the memory of the largest shard. The exit status is 2 if the point cannot be restored.
    Verify {
        /// A directory, or s3://BUCKET/PREFIX
        #[arg(value_parser = Location::parse)]
        archive: Location,
        /// Check all points: load each snapshot with its log up to the next one
        #[arg(long, conflicts_with_all = ["at", "before", "choice"])]
        all: bool,
        #[command(flatten)]
        point: PointOptions,
        #[command(flatten)]
        scratch: Scratch,
    },
}

#[derive(Args, Debug)]
struct Search {
    /// A directory, or s3://BUCKET/PREFIX
    #[arg(value_parser = Location::parse)]
    archive: Location,
    /// Only commands with this name; can be repeated. The log has effects, so a script appears as its commands
    #[arg(long, value_name = "NAME")]
    command: Vec<String>,
    /// Only commands with a key that matches this pattern of SCAN, and flushes; can be repeated
    #[arg(long, value_name = "PATTERN")]
    key: Vec<String>,
    /// The first second to search [default: a day before the last one]
    #[arg(long, value_name = "TIME", value_parser = Second::parse)]
    since: Option<Second>,
    /// The last second to search [default: the end of the archive]
    #[arg(long, value_name = "TIME", value_parser = Second::parse)]
    until: Option<Second>,
    /// Show this many commands, the newest last
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: u32,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Backup {
    /// Runs the command. Returns `false` if its result is negative.
    ///
    /// # Errors
    /// If the deployment or the archive cannot be used.
    pub fn execute(&self, directories: &dyn Directories) -> Result<bool> {
        match (&self.command, &self.to) {
            (Some(Command::List { archive, json }), _) => {
                let archive = Archive::open(archive)?;
                let catalog = archive.catalog()?;
                let report = Report::of(&catalog).with_holes(&archive, &catalog)?;
                print_report(*json, || &report, || report.text())?;
                Ok(report.is_good())
            }
            (Some(Command::Search(search)), _) => search.execute(),
            (Some(Command::Verify { archive, all, point, scratch }), _) => {
                let (workspace, archive) = (scratch.workspace()?, Archive::open(archive)?);
                let dir = workspace.path();
                if *all { verify::all(&archive, dir) } else { verify::point(&archive, point, dir) }
                    .map(|()| true)
            }
            (None, Some(to)) => self.take(to, directories).map(|()| true),
            (None, None) => unreachable!("the parser requires --to"),
        }
    }

    fn take(&self, to: &Location, directories: &dyn Directories) -> Result<()> {
        let mut source = Source::open(self.target.find(Fallback::Only, directories)?)?;
        let Backup { adopt, keep, scratch, .. } = self;
        let archive = Archive::create(to)?;
        if self.follow {
            let (interval, listen) = (self.snapshot_every.unwrap_or(DAY / 4), self.listen.as_deref());
            let period = self.log_every.unwrap_or(Duration::from_secs(1));
            return follow::run(
                &mut source,
                &archive,
                &follow::Options { adopts: *adopt, keep: *keep, interval, period, listen, scratch },
            );
        }
        let manifests = once::take(&mut source, &archive, *adopt, *keep, scratch)?;
        let keys = keys(manifests.iter().map(|manifest| manifest.file.keys).sum());
        let size = Bytes(manifests.iter().map(|manifest| manifest.file.bytes).sum());
        print_result(format_args!("Backed up {keys} of {} to {to} ({size}).", manifests[0].second))?;
        match keep.map(|keep| archive.remove_old(keep)).transpose()? {
            None | Some(0) => Ok(()),
            Some(removed) => Ok(print_result(format_args!("Removed {}.", counted(removed, "old snapshot")))?),
        }
    }
}

impl Search {
    fn execute(&self) -> Result<bool> {
        let archive = Archive::open(&self.archive)?;
        let catalog = archive.catalog()?;
        let end = catalog.timelines.iter().filter(|timeline| timeline.has_log()).map(Timeline::end).max();
        let end = end.with_context(|| match catalog.damage.first() {
            Some(damage) => damage.text.clone(),
            None => format!("{} has no log; `tanist backup --follow` writes one", self.archive),
        })?;
        let seconds = self.until.map_or_else(|| last_day(&catalog), |until| until.minus(DAY)..=until);
        let (since, until) = (self.since.unwrap_or(*seconds.start()), self.until.unwrap_or(end));
        let query = Query {
            commands: &self.command,
            keys: &self.key,
            flushed: None,
            seconds: since..=*seconds.end(),
        };
        let mut findings = search(&archive, catalog.timelines.iter(), &query, self.limit as usize);
        let is_whole = findings.unread.is_empty();
        let unread = |text: String| Unread { error: anyhow::Error::msg(text), until };
        findings.unread.extend(catalog.damage_after(since).map(|damage| unread(damage.text.clone())));
        let found = findings.warned();
        ensure!(!found.is_empty() || is_whole, "the rest of the log has no such write");
        let text = || {
            let row = |one: &Found| {
                [one.second.to_string(), one.place.to_string(), one.database.to_string(), one.command.clone()]
            };
            let heading = ["time", "place", "db", "command"].map(str::to_owned);
            match found.is_empty() {
                true if !self.command.is_empty() => format!(
                    "No such write is in the log between {since} and {until}. The log has the effects of commands, such as \
                     PEXPIREAT for EXPIRE, so try --key alone."
                ),
                true => format!("No such write is in the log between {since} and {until}."),
                false => table(&Vec::from_iter([heading].into_iter().chain(found.iter().map(row)))),
            }
        };
        print_report(self.json, || serde_json::json!({ "writes": found }), text)?;
        Ok(!found.is_empty())
    }
}
