//! The node's state file: read at startup, and replaced by a thread of its own when the node requests it. The thread is
//! separate from the disk thread because an election must not wait until a large file is synced.
//!
//! Two processes must never use the same state file. A process holds a lock file next to it, from before the first read
//! or write until it ends. A node without persistent state takes no lock and leaves no files.
//!
//! If this process has no permission to write a state file, the node works without one. Its promises are lost when it
//! stops, so it is a new node after each start. Other failures, such as a full disk, are reported as failed writes,
//! which the node repeats.
use crate::shared_node::SharedNode;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::SystemTime;
use tanist_node::{Address, DurableRole, Input, PersistentState, decode_state, encode_state};
use tanist_runtime::durable::{self, Lock, Unnamed, is_denied};
use tanist_runtime::listen::describe;
use tanist_types::Rng;

/// Maximum size of a state file in bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// A state to write.
#[derive(Debug)]
pub(crate) struct WriteRequest {
    pub(crate) id: u64,
    pub(crate) bytes: Vec<u8>,
}

/// Sends requests to the thread.
pub(crate) type StateRequests = Sender<WriteRequest>;

/// Path of the state file for the node that listens on `port`, in the current working directory.
pub(crate) fn path(port: u16) -> PathBuf {
    let name = PathBuf::from(format!("tanist-{port}.state"));
    // Absolute, since `CONFIG SET dir` changes the working directory.
    std::path::absolute(&name).unwrap_or(name)
}

/// The state file and its lock.
#[derive(Debug)]
pub(crate) struct StateFile {
    path: PathBuf,
    lock: Option<Lock>,
    /// No permission to write: the node works without a state file.
    disabled: bool,
}

impl StateFile {
    pub(crate) fn new(path: PathBuf) -> StateFile {
        StateFile { path, lock: None, disabled: false }
    }

    /// Reads the state file, if there is one. A corrupted file is renamed; the node is then a new one, and idle until
    /// it is assigned a role. `primary` is the primary in the configuration.
    pub(crate) fn read(
        &mut self,
        primary: Option<Address>,
        rng: &mut Rng,
    ) -> Result<Option<PersistentState>, String> {
        // With this role a replica does not vote until it has synced again: it may lack writes that it has
        // acknowledged.
        let configured = primary.map(DurableRole::Replica);
        if !self.path.exists() {
            // Other errors may be temporary, so they are reported when there is something to write.
            return Ok(Unnamed::create(&self.path).err().filter(is_denied).and_then(|error| {
                self.disable(&error);
                configured.map(|role| new_node(role, rng))
            }));
        }
        match self.lock().and_then(|()| rewrite(&self.path, rng)) {
            Err(error) if is_denied(&error) => {
                self.disable(&error);
                Ok(role_from_old_state(&self.path).or(configured).map(|role| new_node(role, rng)))
            }
            Err(error) if self.lock.is_none() => {
                Err(format!("Can't use the state file {}: {}", self.path.display(), describe(&error)))
            }
            _ => read(&self.path, rng),
        }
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

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.disabled {
            return Ok(());
        }
        self.lock()?;
        write(&self.path, bytes)
    }

    fn lock(&mut self) -> io::Result<()> {
        if self.lock.is_none() {
            let lock =
                Lock::acquire(&self.path.with_extension("lock")).map_err(|error| match error.kind() {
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

/// Checks that the state file can be replaced. Otherwise the node would make new promises but read the old ones after
/// the next start.
fn rewrite(path: &Path, rng: &mut Rng) -> io::Result<()> {
    let Some(bytes) = durable::read(path, MAX_FILE_BYTES)? else { return Ok(()) };
    match decode_state(&bytes) {
        Ok(state) if state.created.is_some() => {
            write(path, &encode_state(&renew_if_copied(path, state, rng)))
        }
        _ => durable::write(path, &bytes),
    }
}

/// Writes a state. That of a member of quorum commit gets the creation time of its file.
fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    match decode_state(bytes) {
        Ok(state) if state.lineage.members().is_some() => durable::write_dated(path, |created| {
            encode_state(&PersistentState { created: created.and_then(nanos), ..state.clone() })
        }),
        _ => durable::write(path, bytes),
    }
}

/// B4: gives the state a new node id if it was read from a copy of a running member's file.
fn renew_if_copied(path: &Path, mut state: PersistentState, rng: &mut Rng) -> PersistentState {
    let created = path.metadata().and_then(|file| file.created()).ok().and_then(nanos);
    let is_copy = state.created.take().zip(created).is_some_and(|(stored, created)| stored != created);
    if is_copy && state.note_copied(rng) {
        tracing::warn!(
            "The state file {} was copied from a member of quorum commit that was not shut down. This node may lack what \
             that member has acknowledged, so it joins the group as a new one.",
            path.display()
        );
    }
    state
}

fn nanos(time: SystemTime) -> Option<u128> {
    Some(time.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_nanos())
}

/// State of a new node with this role.
fn new_node(role: DurableRole, rng: &mut Rng) -> PersistentState {
    PersistentState { role, ..PersistentState::fresh(rng) }
}

/// Role of the new node if the old state file can be read but not replaced. It is not a primary if the old node had
/// replicas or belonged to a group. `None` if no other node depended on the old one.
fn role_from_old_state(path: &Path) -> Option<DurableRole> {
    let bytes = durable::read(path, MAX_FILE_BYTES).ok().flatten().unwrap_or_default();
    match decode_state(&bytes) {
        Ok(old) if !old.has_dependents() => None,
        Ok(PersistentState { role: role @ DurableRole::Replica(_), .. }) => Some(role),
        _ => Some(DurableRole::Idle),
    }
}

fn read(path: &Path, rng: &mut Rng) -> Result<Option<PersistentState>, String> {
    let failed = |e: io::Error| format!("Can't read the state file {}: {}", path.display(), describe(&e));
    let Some(bytes) = durable::read(path, MAX_FILE_BYTES).map_err(failed)? else { return Ok(None) };
    match decode_state(&bytes) {
        Ok(state) => Ok(Some(renew_if_copied(path, state, rng))),
        Err(error) => {
            let damaged_path = path.with_extension("state.damaged");
            std::fs::rename(path, &damaged_path).map_err(failed)?;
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

/// Creates the channel to the thread.
pub(crate) fn requests() -> (StateRequests, Receiver<WriteRequest>) {
    channel()
}

/// Starts the thread.
pub(crate) fn start(
    shared: Arc<SharedNode>,
    mut state_file: StateFile,
    requests: Receiver<WriteRequest>,
) -> io::Result<()> {
    std::thread::Builder::new().name("state".into()).spawn(move || {
        for WriteRequest { id, bytes } in requests {
            let result = state_file.write(&bytes).map_err(|error| describe(&error));
            shared.with_node(|node, now, outs| node.step(now, Input::Persisted { id, result }, outs));
        }
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_of_a_running_member_gets_a_new_id() {
        let dir = std::env::temp_dir().join(format!("tanist-copied-state-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let mut rng = Rng::from_seed(1);
        let (mut state, other) = (PersistentState::fresh(&mut rng), PersistentState::fresh(&mut rng));
        state.lineage.set_members(format!("2:{}+{}", state.node, other.node).parse().ok());
        let mut id = |name| StateFile::new(dir.join(name)).read(None, &mut rng).unwrap().unwrap().node;
        let has_times = dir.metadata().unwrap().created().is_ok();
        for closed in [false, true] {
            state.closed = closed;
            StateFile::new(dir.join("a")).write(&encode_state(&state)).unwrap();
            // File times advance in steps.
            std::thread::sleep(std::time::Duration::from_millis(20));
            std::fs::copy(dir.join("a"), dir.join("b")).unwrap();
            assert_eq!([id("a"), id("a")], [state.node; 2]);
            let copy = id("b");
            assert_eq!((copy == state.node, id("b")), (closed || !has_times, copy));
        }
        std::fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn only_one_process_can_use_a_state_file() {
        let dir = std::env::temp_dir().join(format!("tanist-state-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let (mut one, mut two) = (StateFile::new(dir.join("a.state")), StateFile::new(dir.join("a.state")));
        let mut rng = Rng::from_seed(1);
        assert_eq!(one.read(None, &mut rng), Ok(None));
        assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 0, "reading no state leaves no file");
        one.write(b"x").unwrap();
        assert!(two.write(b"y").is_err());
        assert!(
            two.read(None, &mut rng)
                .unwrap_err()
                .ends_with("another process uses it; give each server its own 'dir'")
        );
        assert_eq!(std::fs::read(dir.join("a.state")).unwrap(), b"x");
        drop(one);
        two.write(b"y").unwrap();
        std::fs::remove_dir_all(&dir).unwrap();
    }
}
