//! The node's state file: read at startup, and replaced by a thread of its own when the node requests it. The thread is
//! separate from the others because an election must not wait until a large file is synced.
//!
//! Two processes must never use the same state file. A process holds a lock file next to it, from before the first read
//! or write until it ends. A node without persistent state takes no lock and leaves no files.
//!
//! If this process has no permission to write a state file, the node works without one. Its promises are lost when it
//! stops, so it is a new node after each start. Other failures, such as a full disk, are reported as failed writes,
//! which the node repeats.
//!
//! One fact must outlast a full disk: that the node ends with outdated data files (B9). If a state with it cannot be
//! written, the old file gets a second name, which needs no space.

use crate::{Host, Launch};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tanist_config::ServerConfig;
use tanist_durable::{
    AtomicFile, FileSystem, Metadata, describe, directory_of, if_found, is_denied, read_whole, replace,
    temporary_beside,
};
use tanist_node::{Address, DurableRole, Input, PersistentState, decode_state, encode_state};
use tanist_recovery::start::standing::{has_outdated_files, with_outdated_files};
use tanist_replication::{Creation, Setup};
use tanist_types::Rng;

/// Maximum size in bytes of a `cluster-config-file` that is searched for the former ports.
const MAX_MAP_BYTES: u64 = 64 << 20;
/// Maximum size of a state file in bytes. It has the users that commands have changed.
const MAX_FILE_BYTES: u64 = 1 << 30;

/// The state file and its lock.
pub struct StateFile<F: FileSystem> {
    path: PathBuf,
    lock: Option<F::Lock>,
    /// No permission to write: the node works without a state file.
    disabled: bool,
    /// The second name exists.
    is_outdated: bool,
    /// Each write records this.
    setup: Option<Setup>,
}

impl<F: FileSystem> StateFile<F> {
    /// The state file of the node that listens on `port`, in `dir`. It stays there after `CONFIG SET dir`.
    #[must_use]
    pub fn new(dir: &Path, port: u16) -> Self {
        StateFile {
            path: dir.join(format!("tanist-{port}.state")),
            lock: None,
            disabled: false,
            is_outdated: false,
            setup: None,
        }
    }

    /// Like [`StateFile::new`]. If there is no such file, it takes over that of a stopped node which has listened on
    /// one of the ports of this one, or on one that its map of a cluster has for it: the port after which that file is named has changed.
    ///
    /// # Errors
    /// If that file cannot be renamed, or the disk fails during the search: the node would start as a new one.
    pub async fn find(fs: &F, dir: &Path, config: &ServerConfig) -> io::Result<Self> {
        let own = StateFile::new(dir, config.main_port());
        if own.is_stale_link(fs).await {
            fs.remove(&own.path).await?;
        }
        if matches!(if_found(fs.metadata(&own.path).await), Ok(None))
            && let Some(former) = own.lock_former(fs, config).await?
        {
            own.take_over(fs, &former).await?;
        }
        Ok(own)
    }

    /// Like [`StateFile::find`], for the node itself. It also takes over the file of the same node with other ports.
    ///
    /// # Errors
    /// As there.
    pub async fn find_at_start(fs: &F, dir: &Path, launch: Launch<'_>) -> io::Result<Self> {
        let own =
            StateFile { setup: launch.setup(fs, dir).await, ..Self::find(fs, dir, launch.config).await? };
        if matches!(if_found(fs.metadata(&own.path).await), Ok(None))
            && let Some(former) = own.lock_same_setup(fs, launch).await?
        {
            own.take_over(fs, &former).await?;
        }
        Ok(own)
    }

    /// Returns the present path of the file that [`StateFile::find_at_start`] would use. Renames and removes nothing.
    pub async fn locate(fs: &F, dir: &Path, launch: Launch<'_>) -> PathBuf {
        let own =
            StateFile { setup: launch.setup(fs, dir).await, ..Self::new(dir, launch.config.main_port()) };
        if fs.metadata(&own.path).await.is_ok() {
            return own.path;
        }
        let former = match own.lock_former(fs, launch.config).await {
            Ok(None) => own.lock_same_setup(fs, launch).await,
            found => found,
        };
        former.ok().flatten().unwrap_or(own).path
    }

    /// Gives the locked file of a former port the name of this one.
    async fn take_over(&self, fs: &F, former: &Self) -> io::Result<()> {
        // The second name of a link is beside its target, and stays valid.
        let outdated = former.path.with_extension("outdated");
        let is_outdated = if_found(fs.metadata(&outdated).await)?.is_some();
        if is_outdated {
            // After a crash, either name of the state file must have its second one.
            if_found(fs.remove(&self.outdated_path(fs)).await)?;
            fs.link(&outdated, &self.outdated_path(fs)).await?;
            fs.sync_directory_of(&self.path).await?;
        }
        fs.rename(&former.path, &self.path).await?;
        fs.sync_directory_of(&self.path).await?;
        if is_outdated {
            fs.remove(&outdated).await?;
        }
        tracing::info!("The port has changed: renamed {} to {}", former.path.display(), self.path.display());
        Ok(())
    }

    /// Locks and returns the file of a stopped node that has had the setup of this start, if no other node has had it too.
    async fn lock_same_setup(&self, fs: &F, launch: Launch<'_>) -> io::Result<Option<Self>> {
        let mut same = Vec::new();
        for other in if_accessible(Self::all_in(fs, directory_of(&self.path)).await)? {
            let bytes = if_accessible(read_whole(fs, &other.path, MAX_FILE_BYTES).await)?.unwrap_or_default();
            let state = decode_state(&bytes)
                .ok()
                .filter(|state| self.setup.is_some() && state.process.setup == self.setup);
            same.extend(state.map(|state| (other, state)));
        }
        let Ok([(mut former, state)]) = <[_; 1]>::try_from(same) else { return Ok(None) };
        Ok((launch.continues(&state) && former.lock(fs).is_ok()).then_some(former))
    }

    /// Whether this file exists, or one that [`StateFile::find`] would give its name. Renames and removes nothing.
    pub async fn can_be_found(&self, fs: &F, config: &ServerConfig) -> bool {
        fs.metadata(&self.path).await.is_ok() || matches!(self.lock_former(fs, config).await, Ok(Some(_)))
    }

    /// Whether the file is a link that `CONFIG SET dir` has left, and the former directory is gone.
    async fn is_stale_link(&self, fs: &F) -> bool {
        let (target, None) = fs.target(&self.path) else { return false };
        target != self.path && matches!(if_found(fs.metadata(directory_of(&target)).await), Ok(None))
    }

    /// Locks and returns the file of a stopped node that has listened on one of the configured ports.
    async fn lock_former(&self, fs: &F, config: &ServerConfig) -> io::Result<Option<Self>> {
        let dir = directory_of(&self.path);
        let in_cluster =
            if config.cluster_enabled { ports_in_map(fs, dir, config).await? } else { Vec::new() };
        let ports =
            || [config.port, config.tls_port].into_iter().chain(in_cluster.clone()).filter(|port| *port != 0);
        let all = if_accessible(Self::all_in(fs, dir).await)?;
        for mut other in all.into_iter().filter(|other| other.path != self.path) {
            let bytes = if_accessible(read_whole(fs, &other.path, MAX_FILE_BYTES).await)?.unwrap_or_default();
            let used = decode_state(&bytes).map(|state| state.process.ports).unwrap_or_default();
            if ports().any(|port| used.contains(&port) || Self::new(dir, port).path == other.path)
                && other.lock(fs).is_ok()
            {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    /// Returns the state files in a directory.
    ///
    /// # Errors
    /// If it cannot be listed.
    pub async fn all_in(fs: &F, dir: &Path) -> io::Result<Vec<Self>> {
        let names = fs.list(dir).await?;
        let ports = names
            .iter()
            .filter_map(|name| name.to_str()?.strip_prefix("tanist-")?.strip_suffix(".state")?.parse().ok());
        Ok(ports.map(|port| StateFile::new(dir, port)).collect())
    }

    /// The path of the file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of the file that a process locks while it uses the state file.
    #[must_use]
    pub fn lock_path(&self) -> PathBuf {
        self.path.with_extension("lock")
    }

    /// The second name of the file, see the module comment. After `CONFIG SET dir`, the first one can be a link.
    fn outdated_path(&self, fs: &F) -> PathBuf {
        fs.target(&self.path).0.with_extension("outdated")
    }

    /// B3: removes the record that the append-only file has all entries that have counted, before a tool removes some
    /// of them.
    ///
    /// # Errors
    /// Errors of the disk, and [`io::ErrorKind::WouldBlock`] if the node is running.
    pub async fn distrust_log(&self, fs: &F, rng: &mut Rng) -> io::Result<()> {
        let _lock = fs.lock(&self.lock_path())?;
        let bytes = read_whole(fs, &self.path, MAX_FILE_BYTES).await?.unwrap_or_default();
        let Some(state) = decode_state(&bytes).ok().filter(|state| state.files.synced.is_some()) else {
            return Ok(());
        };
        let mut state = renew_if_copied(fs, &self.path, state, rng).await?;
        state.files.synced = None;
        write(fs, &self.path, &encode_state(&state)).await
    }

    /// Reads the state file, if there is one. A corrupted file is renamed; the node is then a new one, and idle until
    /// it is assigned a role. `primary` is the primary in the configuration.
    ///
    /// # Errors
    /// The text for the log, if the file cannot be read or another process uses it.
    pub async fn read(
        &mut self,
        fs: &F,
        primary: Option<Address>,
        rng: &mut Rng,
    ) -> Result<Option<PersistentState>, String> {
        // With this role a replica does not vote until it has synced again: it may lack writes that it has
        // acknowledged.
        let configured = primary.map(DurableRole::Replica);
        self.is_outdated = fs.metadata(&self.outdated_path(fs)).await.is_ok();
        let exists = match if_found(fs.metadata(&self.path).await) {
            Err(error) if is_denied(&error) => false,
            found => found.map_err(|error| unreadable(&self.path, &error))?.is_some(),
        };
        if !exists {
            // Other errors may be temporary, so they are reported when there is something to write.
            let Some(error) = try_to_create(fs, &self.path).await.err().filter(is_denied) else {
                return Ok(None);
            };
            self.disable(&error);
            return Ok(configured.map(|role| new_node(role, rng)));
        }
        let usable = match self.lock(fs) {
            Ok(()) => rewrite(fs, &self.path, rng).await,
            Err(error) => Err(error),
        };
        match usable {
            Err(error) if is_denied(&error) => {
                self.disable(&error);
                Ok(role_from_old_state(fs, &self.path).await.or(configured).map(|role| new_node(role, rng)))
            }
            Err(error) if self.lock.is_none() => {
                Err(format!("Can't use the state file {}: {}", self.path.display(), describe(&error)))
            }
            _ => {
                let mut state =
                    read(fs, &self.path, rng).await.map_err(|error| unreadable(&self.path, &error))?;
                if let Some(state) = state.as_mut().filter(|_| self.is_outdated) {
                    state.log.standing = with_outdated_files(state.log.standing);
                }
                Ok(state)
            }
        }
    }

    /// Whether the node works without a state file, because this process has no permission to write one.
    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.disabled
    }

    fn disable(&mut self, error: &io::Error) {
        self.disabled = true;
        self.lock = None;
        tracing::warn!(
            "The state file {} cannot be written: {}. This node works without it: after each start it is a new node and has \
             lost the record of its replicas and its promises to sentinels. A primary that restarts then accepts writes \
             at once with only the data of its last snapshot, and its replicas copy that. To prevent this, set 'dir' to a \
             writable directory.",
            self.path.display(),
            describe(error)
        );
    }

    /// Does an [`tanist_node::Output::Persist`], and reports the result to the node.
    pub async fn write(&mut self, host: &impl Host<Fs = F>, id: u64, bytes: &[u8]) {
        let result = self.replace(host.fs(), bytes).await.map_err(|error| describe(&error));
        host.report(Input::Persisted { id, result });
    }

    async fn replace(&mut self, fs: &F, bytes: &[u8]) -> io::Result<()> {
        if self.disabled {
            return Ok(());
        }
        self.lock(fs)?;
        let with_setup = self.setup.and_then(|setup| {
            let mut state = decode_state(bytes).ok()?;
            state.process.setup = Some(setup);
            Some(encode_state(&state))
        });
        let bytes = with_setup.as_deref().unwrap_or(bytes);
        let (result, name) = (write(fs, &self.path, bytes).await, self.outdated_path(fs));
        if result.is_ok() && self.is_outdated {
            self.is_outdated = if_found(fs.remove(&name).await).is_err();
        } else if result.is_err()
            && !self.is_outdated
            && decode_state(bytes).is_ok_and(|state| has_outdated_files(state.log.standing))
        {
            self.is_outdated = fs.link(&fs.target(&self.path).0, &name).await.is_ok();
            // The caller gets the error of the write.
            let _ = fs.sync_directory_of(&name).await;
        }
        result
    }

    fn lock(&mut self, fs: &F) -> io::Result<()> {
        if self.lock.is_none() {
            let lock = fs.lock(&self.lock_path()).map_err(|error| match error.kind() {
                io::ErrorKind::WouldBlock => {
                    io::Error::other("another process uses it; give each server its own 'dir'")
                }
                _ => error,
            })?;
            self.lock = Some(lock);
        }
        Ok(())
    }
}

fn unreadable(path: &Path, error: &io::Error) -> String {
    format!("Can't read the state file {}: {}", path.display(), describe(error))
}

/// Checks that the file can be created, and leaves none.
async fn try_to_create(fs: &impl FileSystem, path: &Path) -> io::Result<()> {
    let file = AtomicFile::create(fs, path, |path| temporary_beside(fs, path)).await?;
    file.discard(fs).await;
    Ok(())
}

/// Checks that the state file can be replaced. Otherwise the node would make new promises but read the old ones after
/// the next start.
async fn rewrite(fs: &impl FileSystem, path: &Path, rng: &mut Rng) -> io::Result<()> {
    let Some(bytes) = read_whole(fs, path, MAX_FILE_BYTES).await? else { return Ok(()) };
    match decode_state(&bytes) {
        Ok(state) if state.process.created.is_some() => {
            write(fs, path, &encode_state(&renew_if_copied(fs, path, state, rng).await?)).await
        }
        _ => replace(fs, path, |_| &bytes).await,
    }
}

/// Writes a state. That of a member of quorum commit records the creation of its file.
async fn write(fs: &impl FileSystem, path: &Path, bytes: &[u8]) -> io::Result<()> {
    match decode_state(bytes) {
        Ok(state) if state.log.lineage.members().is_some() => {
            let dated = |file: Option<Metadata>| {
                let mut state = state.clone();
                state.process.created = file
                    .and_then(|file| Some(Creation { time: nanos(file.created?)?, inode: Some(file.inode) }));
                encode_state(&state)
            };
            replace(fs, path, dated).await
        }
        _ => replace(fs, path, |_| bytes).await,
    }
}

/// B4: gives the state a new node id if it was read from a copy of a running member's file.
async fn renew_if_copied(
    fs: &impl FileSystem,
    path: &Path,
    mut state: PersistentState,
    rng: &mut Rng,
) -> io::Result<PersistentState> {
    let file = fs.metadata(path).await?;
    let stored = state.process.created.take();
    let is_copy = stored.is_some_and(|stored| stored.is_copied_to(file.created.and_then(nanos), file.inode));
    if is_copy && state.note_copied(rng) {
        tracing::warn!(
            "The state file {} was copied from a member of quorum commit that was not shut down. This node may lack what \
             that member has acknowledged, so it joins the group as a new one.",
            path.display()
        );
    }
    Ok(state)
}

/// Treats what cannot be a state file of this node as empty. Any other error may hide one.
fn if_accessible<T: Default>(result: io::Result<T>) -> io::Result<T> {
    use io::ErrorKind::{FileTooLarge, IsADirectory, NotFound, PermissionDenied};
    match result {
        Err(error) if matches!(error.kind(), NotFound | PermissionDenied | FileTooLarge | IsADirectory) => {
            Ok(T::default())
        }
        other => other,
    }
}

fn nanos(time: SystemTime) -> Option<u128> {
    Some(time.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_nanos())
}

/// State of a new node with this role.
fn new_node(role: DurableRole, rng: &mut Rng) -> PersistentState {
    match role {
        DurableRole::Idle => PersistentState::after_loss(rng),
        role => PersistentState { role, ..PersistentState::fresh(rng) },
    }
}

/// Role of the new node if the old state file can be read but not replaced. It is not a primary if the old node had
/// replicas or belonged to a group. `None` if no other node depended on the old one.
async fn role_from_old_state(fs: &impl FileSystem, path: &Path) -> Option<DurableRole> {
    let bytes = read_whole(fs, path, MAX_FILE_BYTES).await.ok().flatten().unwrap_or_default();
    match decode_state(&bytes) {
        Ok(old) if !old.has_dependents() => None,
        Ok(PersistentState { role: role @ DurableRole::Replica(_), .. }) => Some(role),
        _ => Some(DurableRole::Idle),
    }
}

async fn read(fs: &impl FileSystem, path: &Path, rng: &mut Rng) -> io::Result<Option<PersistentState>> {
    let Some(bytes) = read_whole(fs, path, MAX_FILE_BYTES).await? else { return Ok(None) };
    match decode_state(&bytes) {
        Ok(state) => renew_if_copied(fs, path, state, rng).await.map(Some),
        Err(error) => {
            let damaged_path = path.with_extension("state.damaged");
            fs.rename(path, &damaged_path).await?;
            tracing::warn!(
                "{}: {error}. The file was renamed to {}. This node is idle until a sentinel or \
                 REPLICAOF assigns its role.",
                path.display(),
                damaged_path.display()
            );
            Ok(Some(PersistentState::after_loss(rng)))
        }
    }
}

/// Returns the ports that the `cluster-config-file` has for its own node.
async fn ports_in_map<F: FileSystem>(fs: &F, dir: &Path, config: &ServerConfig) -> io::Result<Vec<u16>> {
    let path = dir.join(tanist_text::lossless::path(&config.cluster_config_file));
    let bytes = if_accessible(read_whole(fs, &path, MAX_MAP_BYTES).await)?.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let own = text.lines().find(|line| line.split(' ').nth(2).is_some_and(|flags| flags.contains("myself")));
    let (address, fields) = own.and_then(|line| line.split(' ').nth(1)?.split_once('@')).unwrap_or_default();
    let named = fields
        .split(',')
        .filter_map(|field| field.strip_prefix("tls-port=").or(field.strip_prefix("tcp-port=")));
    Ok(address.rsplit(':').take(1).chain(named).filter_map(|port| port.parse().ok()).collect())
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "these tests use real files")]
mod tests {
    use super::*;
    use tanist_durable::{Os, run_blocking};

    #[test]
    fn copy_of_a_running_member_gets_a_new_id() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        let mut rng = Rng::from_seed(1);
        let (mut state, other) = (PersistentState::fresh(&mut rng), PersistentState::fresh(&mut rng));
        state.log.lineage.set_members(format!("2:{}+{}", state.node, other.node).parse().ok());
        let mut id =
            |port| run_blocking(StateFile::new(dir, port).read(&Os, None, &mut rng)).unwrap().unwrap().node;
        let has_times = dir.metadata().unwrap().created().is_ok();
        for closed in [false, true] {
            state.files.closed = closed;
            run_blocking(StateFile::new(dir, 1).replace(&Os, &encode_state(&state))).unwrap();
            // File times advance in steps.
            std::thread::sleep(std::time::Duration::from_millis(20));
            std::fs::copy(dir.join("tanist-1.state"), dir.join("tanist-2.state")).unwrap();
            assert_eq!([id(1), id(1)], [state.node; 2]);
            let copy = id(2);
            assert_eq!((copy == state.node, id(2)), (closed || !has_times, copy));
        }
    }

    #[test]
    fn member_keeps_its_id_if_its_file_has_lost_its_creation_time() {
        let temporary = tempfile::tempdir().unwrap();
        let (dir, mut rng) = (temporary.path(), Rng::from_seed(1));
        let (mut state, other) = (PersistentState::fresh(&mut rng), PersistentState::fresh(&mut rng));
        state.log.lineage.set_members(format!("2:{}+{}", state.node, other.node).parse().ok());
        let path = dir.join("tanist-1.state");
        run_blocking(StateFile::new(dir, 1).replace(&Os, &encode_state(&state))).unwrap();
        // No call sets the time of a file back, so the recorded one moves forward.
        let mut stored = decode_state(&std::fs::read(&path).unwrap()).unwrap();
        stored.process.created =
            stored.process.created.map(|created| Creation { time: created.time * 2, ..created });
        std::fs::write(&path, encode_state(&stored)).unwrap();
        std::fs::copy(&path, dir.join("tanist-2.state")).unwrap();
        let mut keeps_id = |port| {
            run_blocking(StateFile::new(dir, port).read(&Os, None, &mut rng)).unwrap().unwrap().node
                == state.node
        };
        assert_eq!([keeps_id(1), keeps_id(2)], [true, stored.process.created.is_none()]);
    }

    #[test]
    fn node_of_a_cluster_keeps_its_file_at_another_port() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        for port in [1, 2] {
            std::fs::write(dir.join(format!("tanist-{port}.state")), format!("{port}")).unwrap();
        }
        std::fs::write(dir.join("nodes.conf"), "a h:1@11 master -\nb h:2@12,,tls-port=0 myself,master -\n")
            .unwrap();
        let config = ServerConfig { port: 3, cluster_enabled: true, ..ServerConfig::default() };
        let file = run_blocking(StateFile::find(&Os, dir, &config)).unwrap();
        assert_eq!(std::fs::read(file.path()).unwrap(), b"2");
    }

    /// Starts a node with these options, and writes its state. Returns its file, and whether that was there before.
    fn start(dir: &Path, file: Option<&str>, config: &ServerConfig) -> (StateFile<Os>, bool) {
        let launch = Launch { config, file: file.map(Path::new) };
        let was_there = run_blocking(StateFile::locate(&Os, dir, launch)).exists();
        let mut state = run_blocking(StateFile::find_at_start(&Os, dir, launch)).unwrap();
        assert_eq!(state.path().exists(), was_there);
        let fresh = PersistentState::fresh(&mut Rng::from_seed(1));
        run_blocking(state.replace(&Os, &encode_state(&fresh))).unwrap();
        (state, was_there)
    }

    fn at_port(port: u16) -> ServerConfig {
        ServerConfig { port, ..ServerConfig::of_redis() }
    }

    #[test]
    fn node_with_another_port_takes_its_file_and_the_second_name() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        start(dir, Some("/a.conf"), &at_port(1));
        assert!(start(dir, Some("/a.conf"), &at_port(2)).1);
        std::fs::write(dir.join("tanist-2.outdated"), "").unwrap();
        assert!(start(dir, Some("/a.conf"), &at_port(3)).1);
        let names = ["1.state", "2.state", "2.outdated", "3.outdated"];
        assert_eq!(
            names.map(|name| dir.join(format!("tanist-{name}")).exists()),
            [false, false, false, true]
        );
    }

    #[test]
    fn other_node_in_the_directory_takes_no_file() {
        let takes = |first: (Option<&str>, &ServerConfig), second: (Option<&str>, &ServerConfig)| {
            let dir = tempfile::tempdir().unwrap();
            start(dir.path(), first.0, first.1);
            start(dir.path(), second.0, second.1).1
        };
        let (file, one, two) = (Some("/a.conf"), at_port(1), at_port(2));
        assert!(!takes((file, &one), (Some("/b.conf"), &two)));
        assert!(!takes((file, &one), (file, &ServerConfig { dbfilename: "b.rdb".into(), ..two.clone() })));
        let mut by_option = two.clone();
        by_option.lists.options = ["port"].into_iter().collect();
        assert!(!takes((file, &one), (file, &by_option)) && !takes((None, &one), (None, &two)));
        assert!(takes((None, &one), (None, &ServerConfig { appendonly: true, ..by_option })));

        let dir = tempfile::tempdir().unwrap();
        let running = start(dir.path(), file, &one);
        assert!(!start(dir.path(), file, &two).1, "the first one runs");
        drop(running);
        assert!(!start(dir.path(), file, &at_port(3)).1, "it could be either");
    }

    #[test]
    fn copy_of_the_directory_at_another_port_is_a_new_node() {
        let temporary = tempfile::tempdir().unwrap();
        let [dir, original] = ["a", "b"].map(|name| temporary.path().join(name));
        std::fs::create_dir(&dir).unwrap();
        start(&dir, Some("/a.conf"), &at_port(1));
        // As in containers, the copy has the same path.
        std::fs::rename(&dir, &original).unwrap();
        std::fs::create_dir(&dir).unwrap();
        std::fs::copy(original.join("tanist-1.state"), dir.join("tanist-1.state")).unwrap();
        assert!(!start(&dir, Some("/a.conf"), &at_port(2)).1);
    }

    #[test]
    fn second_name_marks_the_files_as_outdated_until_the_next_write() {
        let temporary = tempfile::tempdir().unwrap();
        let (dir, rng) = (temporary.path(), &mut Rng::from_seed(1));
        let state = encode_state(&PersistentState::fresh(rng));
        std::fs::write(dir.join("tanist-1.state"), &state).unwrap();
        std::fs::write(dir.join("tanist-1.outdated"), "").unwrap();
        for is_behind in [true, false] {
            let mut file = StateFile::new(dir, 1);
            assert_eq!(
                has_outdated_files(run_blocking(file.read(&Os, None, rng)).unwrap().unwrap().log.standing),
                is_behind
            );
            run_blocking(file.replace(&Os, &state)).unwrap();
        }
    }

    #[test]
    fn unreadable_file_of_another_port_stops_the_search() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        std::os::unix::fs::symlink("tanist-1.state", dir.join("tanist-1.state")).unwrap();
        assert!(run_blocking(StateFile::find(&Os, dir, &ServerConfig::default())).is_err());
    }

    #[test]
    fn only_find_replaces_a_stale_link_by_the_file_of_a_former_port() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        let (own, former) = (dir.join("tanist-1.state"), dir.join("tanist-2.state"));
        std::os::unix::fs::symlink(dir.join("gone/tanist-1.state"), &own).unwrap();
        std::fs::write(&former, "x").unwrap();
        let config = ServerConfig { port: 1, tls_port: 2, ..ServerConfig::default() };
        assert!(run_blocking(StateFile::new(dir, 1).can_be_found(&Os, &config)));
        assert!(own.is_symlink() && former.exists());
        run_blocking(StateFile::find(&Os, dir, &config)).unwrap();
        assert_eq!((std::fs::read(&own).unwrap(), former.exists()), (b"x".into(), false));
    }

    #[test]
    fn only_one_process_can_use_a_state_file() {
        let temporary = tempfile::tempdir().unwrap();
        let dir = temporary.path();
        let (mut one, mut two) = (StateFile::new(dir, 1), StateFile::new(dir, 1));
        let mut rng = Rng::from_seed(1);
        assert_eq!(run_blocking(one.read(&Os, None, &mut rng)), Ok(None));
        assert_eq!(std::fs::read_dir(dir).unwrap().count(), 0, "reading no state leaves no file");
        run_blocking(one.replace(&Os, b"x")).unwrap();
        assert!(run_blocking(two.replace(&Os, b"y")).is_err());
        let refusal = run_blocking(two.read(&Os, None, &mut rng)).unwrap_err();
        assert!(refusal.ends_with("another process uses it; give each server its own 'dir'"));
        assert_eq!(std::fs::read(dir.join("tanist-1.state")).unwrap(), b"x");
        drop(one);
        run_blocking(two.replace(&Os, b"y")).unwrap();
    }
}
