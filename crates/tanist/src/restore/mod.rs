//! `tanist restore`: returns to a point of an archive (`archive`), or prepares a stopped node, so that its next start
//! replaces the data of its group.
//!
//! For that, it only changes files; the node does the rest (rule B6). In a cluster, it first asks another node for the slots of the shard.

mod append_only;
mod archive;
mod slots;
mod target;

use std::fs::{self, File};
use std::io::{self, Seek as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, chown};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, bail};
use clap::{ArgGroup, Args};

use tanist_admin::output::{print_result, print_stderr};
use tanist_cluster::Coverage;
use tanist_config::{CommandLine, ServerConfig};
use tanist_replication::{Members, PersistentState, Restoration, RestoreSource, decode_state, encode_state};
use tanist_runtime::durable::{self, AtomicFile, FileSystem as _, Lock, Os, run_blocking, temporary_beside};
use tanist_runtime::in_use::InUse;
use tanist_runtime::listen;
use tanist_storage::StateFile;
use tanist_text::lossless;
use tanist_types::Rng;

use append_only::AppendOnlyFile;
use archive::FromArchive;
use slots::Shard;
use target::{Target, reach};

/// Return to the data of a backup
///
/// From an archive of `tanist backup`, it restores the newest point, a second, or the data before a command. It writes that
/// to a running group or cluster, after it has checked the archive, shown its plan, asked, and set the present data aside.
/// Stop the writing applications first. With --into, it starts a new local group instead.
///
/// With --config, it gives a snapshot or an append-only file to a stopped node of a group. At its next start the node becomes
/// the primary with that data, Tanist sentinels elect it, and the other nodes copy it. All later writes are lost. A healthy
/// group with quorum commit ignores a node with a new disk, so let that node join first.
///
/// Without Tanist sentinels, send 'TANIST RESTORE FROM <host> <port>' to the nodes that follow another address.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("node_files").multiple(true).args(["config", "directives"]).conflicts_with_all(["recovery", "into", "Place"]))]
pub(crate) struct Restore {
    /// An archive: a directory, or s3://BUCKET/PREFIX. With --config: a snapshot file, or a copy of the directory of the
    /// append-only file [default: the node's own files]
    #[arg(required_unless_present = "node_files")]
    backup: Option<PathBuf>,
    /// The configuration file of a stopped node
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// In a cluster, also restore a backup that lacks slots of the shard. That deletes their keys
    #[arg(long, requires = "node_files")]
    ignore_slots: bool,
    #[command(flatten)]
    target: Target,

    /// The options that the node is started with, such as --dir and --port
    #[arg(last = true, value_name = "DIRECTIVES")]
    directives: Vec<String>,
    #[command(flatten)]
    archive: FromArchive,
}

impl Restore {
    pub(crate) fn execute(&self) -> Result<()> {
        match &self.backup {
            Some(archive) if self.config.is_none() && self.directives.is_empty() => {
                self.archive.execute(archive)
            }
            _ => self.prepare_node(),
        }
    }

    /// Puts the backup in place, and records the request in the node's state file.
    fn prepare_node(&self) -> Result<()> {
        let config = self.read_config()?;
        let (dir, port) = (fs::canonicalize(lossless::path(&config.dir))?, config.main_port());
        let own = StateFile::new(&dir, port);
        let (state, lock) = (own.path(), own.lock_path());
        let has_state = run_blocking(own.can_be_found(&Os, &config));
        if lossless::path(&config.dir).is_relative() && !has_state && !self.is_for_directory(&dir) {
            bail!(
                "'dir' is relative, and {} has no state file of this node. Name its directory: add -- --dir PATH",
                dir.display()
            );
        }
        let snapshot = dir.join(lossless::path(&config.dbfilename));
        let log = AppendOnlyFile::of(&config, &dir);
        require_no_listener(&config, &dir)?;
        if log.is_locked() || InUse::is_marked(&snapshot) {
            bail!("the data files are in use: the node is running. Stop it first; nothing was changed");
        }
        let states = run_blocking(StateFile::all_in(&Os, &dir)).unwrap_or_default();
        if let Some(other) = states.iter().find(|other| !has_state && other.path() != state) {
            bail!(
                "there is the state file {}, but none for port {port}. Name the node's port, or rename that file if \
                 the port has changed; nothing was changed",
                other.path().display()
            );
        }
        let _lock = match Lock::acquire(&lock) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                bail!("the node is running: stop it first")
            }
            result => result.with_context(|| format!("cannot lock {}", lock.display()))?,
        };
        give_to_owner(&lock, &dir)?;
        let copy = self.backup.as_deref().and_then(|path| log.copy_in(path));
        if copy.is_some() && !config.appendonly {
            bail!("nothing was changed: the backup is an append-only file, so the node needs appendonly yes");
        }
        let backup =
            self.backup.as_deref().filter(|_| copy.is_none()).map(Snapshot::check_backup).transpose()?;
        if let Some(Snapshot { databases, .. }) =
            backup.as_ref().filter(|backup| backup.databases > config.databases)
        {
            bail!(
                "nothing was changed: the backup needs `databases {databases}`, and the node has {}",
                config.databases
            );
        }
        let ((source, identity), of_snapshot) = match &backup {
            Some(backup) => ((backup.path.to_owned(), backup.identity), Some(backup.coverage.clone())),
            None => match copy.as_ref().unwrap_or(&log).identify().filter(|_| config.appendonly) {
                Some(found) => (found?, None),
                None if snapshot.exists() => {
                    let own = Snapshot::check(&snapshot)?;
                    ((snapshot.clone(), own.identity), Some(own.coverage))
                }
                None => bail!("{} has no data files: name a backup", dir.display()),
            },
        };
        let shard = if self.ignore_slots {
            None
        } else {
            Shard::find(&config, &dir, states.len() < 2, &self.archive.target.tls)?
        };
        if shard.is_none() && !self.ignore_slots && has_state {
            slots::require_no_shard(stored_state(state)?.as_ref(), &config)?;
        }
        if let Some(shard) = shard {
            let coverage = match of_snapshot {
                Some(coverage) => coverage,
                None => slots::coverage_of_log(&copy.as_ref().unwrap_or(&log).files()?)?,
            };
            let is_own = |path: &Path| fs::canonicalize(path).ok() == fs::canonicalize(&snapshot).ok();
            shard.require_covered(&coverage, self.backup.as_deref().is_none_or(is_own))?;
        }
        self.target.confirm(
            stored_state(state)?.as_ref(),
            backup.as_ref().and_then(|backup| backup.members.as_ref()),
            &config,
        )?;
        // All checks have passed. The changes begin here.
        run_blocking(StateFile::find(&Os, &dir, &config)).context("cannot find or rename the state file")?;
        if let Some(backup) = backup {
            install(backup, &snapshot, &log)?;
            give_to_owner(&snapshot, &dir)?;
        } else {
            copy.iter().try_for_each(|copy| log.install(copy))?;
            // Root may have copied them into place. A link may lead to a file that is not the node's.
            for path in
                log.paths().iter().chain([&snapshot]).filter(|path| path.exists() && !path.is_symlink())
            {
                give_to_owner(path, &dir)?;
            }
        }
        let requested = request(state, identity, &self.target)
            .with_context(|| format!("cannot write {}", state.display()))?;
        give_to_owner(state, &dir)?;
        print_result(format_args!(
            "Now start the node with port {port} and directory {}. It becomes the primary, and the data of {} {}.",
            dir.display(),
            source.display(),
            self.target.effect()
        ))?;
        print_result(reach(&requested, &config))?;
        if self.backup.is_none() && !config.appendonly && log.identify().is_some() {
            print_stderr(
                "warning: the append-only file is not restored, because appendonly is off. To restore it instead, turn that \
                 on in the configuration, and repeat this command before you start the node",
            );
        }
        Ok(())
    }

    /// Returns whether the arguments point to this directory. A relative `dir` in a file does not: it depends on where
    /// the node is started.
    fn is_for_directory(&self, dir: &Path) -> bool {
        let Some(file) = &self.config else { return true };
        self.directives.iter().any(|word| word.eq_ignore_ascii_case("--dir"))
            || fs::canonicalize(file).is_ok_and(|file| file.parent().is_some_and(|at| dir.starts_with(at)))
    }

    fn read_config(&self) -> Result<ServerConfig> {
        let file = match &self.config {
            Some(path) => {
                durable::read_text(path).with_context(|| format!("cannot read {}", path.display()))?
            }
            None => Vec::new(),
        };
        let path = std::path::absolute(self.config.as_deref().unwrap_or(Path::new("tanist.conf")))?;
        let line = CommandLine::parse(&self.directives);
        if line.file.is_some() {
            bail!("name the configuration file with --config, and only directives after --");
        }
        let text = line.text(&file, &[]);
        Ok(tanist_server::check_config(&path, &text).map_err(Error::msg)?.config)
    }
}

/// Fails if a process listens on the node's port or Unix socket. Other servers may hold no lock.
fn require_no_listener(config: &ServerConfig, dir: &Path) -> Result<()> {
    let port = config.main_port();
    if port != 0 && listen::is_in_use(&config.bind, port) {
        bail!("port {port} is in use: the node is running. Stop it first; nothing was changed");
    }
    let socket = dir.join(lossless::path(&config.unixsocket));
    if !config.unixsocket.is_empty() && UnixStream::connect(&socket).is_ok() {
        bail!("{} is in use: the node is running. Stop it first; nothing was changed", socket.display());
    }
    Ok(())
}

/// A complete snapshot file.
struct Snapshot<'a> {
    path: &'a Path,
    file: File,
    /// How a starting node recognises it.
    identity: RestoreSource,
    /// The number of databases that a node needs for it.
    databases: u32,
    coverage: Coverage,
    members: Option<Members>,
}

impl Snapshot<'_> {
    /// Like [`Snapshot::check`], for a path that the operator has named.
    fn check_backup(path: &Path) -> Result<Snapshot<'_>> {
        if path.is_dir() || path.extension().is_some_and(|e| e == "aof" || e == "manifest") {
            bail!(
                "{} is no snapshot file. For an append-only file, name the directory, whose manifest needs the same name as the \
                 node's. To restore the node's own files, name no backup",
                path.display()
            );
        }
        Snapshot::check(path)
    }

    /// Reads the whole file and checks it. Returns it open at its beginning.
    fn check(path: &Path) -> Result<Snapshot<'_>> {
        let mut file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
        let census = tanist_server::check_snapshot(&mut file)
            .map_err(Error::msg)
            .with_context(|| format!("nothing was changed: {} is no complete snapshot", path.display()))?;
        let mut next = [0];
        if file.read_exact_at(&mut next, census.bytes).is_ok() && matches!(next, [b'*' | b'#']) {
            bail!(
                "nothing was changed: {} is an append-only file, whose commands would be left out. Put it in the place of \
                 the node's own one, and name no backup",
                path.display()
            );
        }
        // A node recognises the file by its last bytes, also if they follow the snapshot.
        let mut checksum = [0; 8];
        file.rewind()
            .and_then(|()| file.metadata())
            .and_then(|found| file.read_exact_at(&mut checksum, found.len().saturating_sub(8)))
            .with_context(|| format!("cannot read {} again", path.display()))?;
        let identity = RestoreSource::Snapshot(Some(u64::from_le_bytes(checksum)).filter(|sum| *sum != 0));
        let databases = census.databases.keys().last().map_or(0, |db| u32::from(db.0) + 1);
        Ok(Snapshot { path, file, identity, databases, coverage: census.coverage, members: census.members })
    }
}

/// Makes the backup the snapshot file. That file and the append-only `log` are kept under other names.
fn install(mut backup: Snapshot<'_>, snapshot: &Path, log: &AppendOnlyFile) -> Result<()> {
    let failed = || format!("cannot write {}", snapshot.display());
    let former = fs::metadata(snapshot);
    let copy = run_blocking(AtomicFile::create(&Os, snapshot, |path| temporary_beside(&Os, path)))
        .with_context(failed)?;
    let mut prepare = || -> Result<()> {
        io::copy(&mut backup.file, &mut copy.file())?;
        run_blocking(Os.sync(copy.file()))?;
        log.set_aside()?;
        set_aside(&Os.target(snapshot).0)
    };
    let prepared = prepare().map_err(|error| io::Error::other(format!("{error:#}")));
    run_blocking(copy.commit(&Os, prepared)).with_context(failed)?;
    former.map_or(Ok(()), |former| fs::set_permissions(snapshot, former.permissions())).with_context(failed)
}

/// Renames a file or directory, if it exists, to a name that is not in use.
fn set_aside(path: &Path) -> Result<()> {
    let names = (1..).map(|n| {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".before-restore-{n}"));
        PathBuf::from(name)
    });
    if let Some(kept) = names.take_while(|_| path.exists()).find(|name| !name.exists()) {
        fs::rename(path, &kept).with_context(|| format!("cannot rename {}", path.display()))?;
        run_blocking(Os.sync_directory_of(path))?;
        print_result(format_args!("Kept {} as {}", path.display(), kept.display()))?;
    }
    Ok(())
}

/// Returns `None` for a state file that is missing or damaged.
fn stored_state(path: &Path) -> io::Result<Option<PersistentState>> {
    Ok(durable::read(path, u64::MAX)?.and_then(|bytes| decode_state(&bytes).ok()))
}

/// Writes the request into the state file, and returns the new state.
fn request(path: &Path, source: RestoreSource, target: &Target) -> io::Result<PersistentState> {
    let mut rng = Rng::from_seed(tanist_runtime::seed::seed()?);
    let mut state = target.state(stored_state(path)?, &mut rng);
    state.restore.last = Some(Restoration::Requested(Some(source)));
    state.process.created = None;
    durable::write(path, &encode_state(&state)).map(|()| state)
}

/// Gives a file that root has created to the owner of the node's directory.
fn give_to_owner(path: &Path, dir: &Path) -> Result<()> {
    if rustix::process::geteuid().is_root() && fs::metadata(path)?.uid() == 0 {
        let owner = fs::metadata(dir)?;
        chown(path, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(())
}
