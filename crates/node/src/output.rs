//! Outputs of the node: plain data that the shell processes in order.

use crate::input::SessionId;
use crate::location::Location;
use bytes::Bytes;
use tanist_cluster::LinkId;

/// Log levels of Redis.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LogLevel {
    /// `.`
    Debug,
    /// `-`
    Verbose,
    /// `*`
    Notice,
    /// `#`
    Warning,
}

/// A task for the shell.
#[derive(Debug)]
pub enum Output {
    /// Append these bytes to a session's output buffer.
    Send {
        /// The session.
        session: SessionId,
        /// RESP in the session's protocol. The subscribers of a message share it.
        bytes: Bytes,
    },
    /// Closes a session.
    Close {
        /// The session.
        session: SessionId,
        /// Send the pending output first.
        flush: bool,
    },
    /// Run the rest of a session's batch, which was delayed with [`crate::input::Next::Wait`].
    Resume(SessionId),
    /// Write a line to the log.
    Log(LogLevel, String),
    /// Free this memory on a background thread.
    Discard(tanist_keyspace::Garbage),
    /// Begin a new snapshot file; the previous one is kept until the new one is complete.
    SaveBegin {
        /// The file's name, if it is a base file of the append-only file.
        base: Option<String>,
    },
    /// Append to the new snapshot file. After the last bytes, make it durable and replace the previous one.
    /// [`crate::Input::SaveWritten`] confirms each write before the next one is sent.
    SaveBytes {
        /// The bytes to append.
        bytes: Vec<u8>,
        /// The file is complete.
        last: bool,
    },
    /// Connect to another server, send these bytes, and pass on the replies ([`crate::Input::Exchanged`])
    /// until [`Output::ExchangeEnd`]. Several exchanges may run at the same time. An idle connection may be
    /// reused.
    Exchange {
        /// Number of the exchange.
        number: u64,
        /// Address or host name.
        host: String,
        /// TCP port.
        port: u16,
        /// The server expects TLS.
        tls: bool,
        /// User and password; a connection is only reused with the same ones.
        identity: Vec<u8>,
        /// The bytes to send.
        bytes: Vec<u8>,
    },
    /// Ends an exchange. The end of its connection is not reported.
    ExchangeEnd {
        /// Number of the exchange.
        number: u64,
        /// All replies have arrived: the connection may be kept for reuse.
        keep: bool,
    },
    /// Load the snapshot file: [`crate::Node::load_begin`], [`crate::Node::load_bytes`], then
    /// [`crate::Input::SnapshotLoaded`].
    LoadSnapshot,
    /// Do this on the files of the append-only file, after all earlier tasks.
    File(FileTask),
    /// Do this on the files that are set aside, after all earlier tasks of that kind.
    SetAside(SetAsideTask),
    /// Append to an unnamed temporary file, which is created if its number is new. [`crate::Input::Spilled`]
    /// confirms it.
    SpillWrite {
        /// Number of the file.
        file: u64,
        /// The bytes to append.
        bytes: Vec<u8>,
    },
    /// Read from a temporary file; the reply is [`crate::Input::Spilled`].
    SpillRead {
        /// Number of the file.
        file: u64,
        /// Offset in bytes.
        at: u64,
        /// Number of bytes; the file has at least as many from `at` on.
        len: usize,
    },
    /// Delete a temporary file. Earlier requests are still answered.
    SpillEnd {
        /// Number of the file.
        file: u64,
    },
    /// Send [`crate::Input::Drained`] when all output of the session so far has been written to its socket.
    NotifyDrained(SessionId),
    /// Connect to the primary; an existing connection is closed first.
    PrimaryConnect {
        /// Number of the connection.
        attempt: u64,
        /// Address or host name.
        host: String,
        /// An address to try if the name does not lead to a connection at once.
        fallback: Option<std::net::IpAddr>,
        /// TCP port.
        port: u16,
        /// Whether to use TLS.
        tls: bool,
    },
    /// Send bytes to the primary.
    PrimarySend {
        /// Number of the connection.
        attempt: u64,
        /// The bytes.
        bytes: Vec<u8>,
    },
    /// Stop or resume reading from the primary.
    PrimaryHold {
        /// Number of the connection.
        attempt: u64,
        /// Stop reading.
        hold: bool,
    },
    /// Close the connection to the primary. Its end is not reported.
    PrimaryClose {
        /// Number of the connection.
        attempt: u64,
    },
    /// Replace the state file, durably; the reply is [`crate::Input::Persisted`].
    Persist {
        /// Number of the state.
        id: u64,
        /// Complete content of the file.
        bytes: Vec<u8>,
    },
    /// Discard the file begun with [`Output::SaveBegin`]. A write in progress is still confirmed.
    SaveCancel,
    /// This configuration is now in effect; the shell applies its part (log level, limits, ...).
    Configured(Box<tanist_config::ServerConfig>),
    /// Listen on the addresses and change to the directory of this configuration, or change nothing; the
    /// reply is [`crate::Input::Reconfigured`].
    Reconfigure {
        /// The waiting session.
        session: SessionId,
        /// The complete new configuration.
        config: Box<tanist_config::ServerConfig>,
    },
    /// Rewrite the configuration file with these values (see [`tanist_config::rewritten`]), durably; the
    /// reply is [`crate::Input::Rewritten`].
    RewriteConfig {
        /// The waiting session, if any.
        session: Option<SessionId>,
        /// The values.
        config: Box<tanist_config::ServerConfig>,
        /// Also write default values that are not in the file ([`tanist_config::rewritten_whole`]).
        whole: bool,
    },
    /// Read the ACL file (`aclfile`); the reply is [`crate::Input::UsersRead`].
    ReadUsers {
        /// The waiting session.
        session: SessionId,
    },
    /// Replace the ACL file, durably; the reply is [`crate::Input::UsersWritten`].
    WriteUsers {
        /// The waiting session, if any.
        session: Option<SessionId>,
        /// Complete content of the file.
        bytes: Vec<u8>,
    },
    /// Do this for the cluster, after all earlier tasks of that kind.
    Bus(BusTask),
    /// Block the whole node for this long, holding its lock (`DEBUG SLEEP`).
    Stall(std::time::Duration),
    /// End the process with this exit status.
    Exit(i32),
}

/// A task on the files with writes that a full resync has removed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SetAsideTask {
    /// Append to a temporary file. A new number replaces that file. The reply is [`crate::Input::SetAsideWritten`].
    Append {
        /// Number of the file.
        number: u64,
        /// The bytes to append.
        bytes: Vec<u8>,
        /// Set with the last bytes: make the file durable under its name. A review follows.
        file: Option<Box<NewSetAside>>,
    },
    /// Delete the temporary file.
    Cancel,
    /// Keep the data files as they are, before a later save replaces them. A review follows.
    KeepFiles {
        /// Which of them.
        files: DataFiles,
        /// The text of the note beside each one.
        note: String,
    },
    /// Delete the files beyond the limits, and pass the others to [`crate::Node::note_set_aside`].
    Review,
}

/// The files from which a node starts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DataFiles {
    /// The snapshot file.
    Snapshot,
    /// The files that the manifest of the append-only file lists.
    AppendOnly,
}

/// A complete file that is set aside.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewSetAside {
    /// Its format.
    pub kind: SetAsideKind,
    /// Files with the same entries of a log have the same tag. If their sizes are equal too, only one is kept.
    pub tag: u32,
    /// The text of the file beside it, which has the reason, the replication ids and the positions.
    pub note: String,
}

/// The format of a file that is set aside.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SetAsideKind {
    /// The writes that the primary lacked, as commands in RESP.
    Commands,
    /// All data of the node, as a snapshot.
    Snapshot,
}

/// A task for the cluster. Its results are [`crate::BusEvent`]s.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum BusTask {
    /// Connect to a node of the cluster. Bytes may be sent before that has succeeded.
    Dial { link: LinkId, host: String, port: u16, tls: bool },
    /// Send these bytes, or close the connection if more than `limit` bytes are unsent.
    Send { link: LinkId, bytes: Bytes, limit: u64 },
    /// Close a connection. Its end is not reported.
    Close(LinkId),
    /// Replace the `cluster-config-file`, durably.
    Save { path: std::path::PathBuf, text: String },
    /// Replace the file with the votes, durably. It does not wait for the other file.
    SaveVotes { path: std::path::PathBuf, text: String },
}

/// A task on the append-only file.
///
/// If one fails, the shell reports [`crate::Input::FileFailed`] and drops all tasks until [`FileTask::Recover`],
/// [`FileTask::Close`] or [`FileTask::Enter`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FileTask {
    /// Append to the current file.
    Append(Entries),
    /// Make everything so far durable if `sync` is set. The reply is [`crate::Input::FileConfirmed`]; one reply may
    /// confirm several requests.
    Confirm {
        /// Number of the request.
        number: u64,
        #[allow(missing_docs)]
        sync: bool,
    },
    /// Create this file and then replace the manifest, both durably. The current file stays the same, and entries are
    /// appended to it meanwhile. Finally it is synced, which leaves little to do when the files are switched. The reply is
    /// [`crate::Input::FilePrepared`]; if only the sync fails, it is [`crate::Input::FileFailed`].
    Prepare {
        /// Number of the request.
        number: u64,
        /// Its name in the directory `appenddirname`. It begins with
        /// [`tanist_aof::FIRST_LINE`].
        name: String,
        /// Content of the manifest, which lists it.
        manifest: Vec<u8>,
    },
    /// Make the current file durable, close it, and append to this one from now on. If it is the current file already,
    /// do nothing.
    Open {
        /// Its name in the directory `appenddirname`.
        name: String,
        /// If it exists, an earlier attempt has left it: empty it. It begins with [`tanist_aof::FIRST_LINE`], which must be durable
        /// before anything follows.
        is_new: bool,
    },
    /// Replace the manifest, durably.
    Manifest(Vec<u8>),
    /// Delete these files; failures do not matter.
    Delete(Vec<String>),
    /// Look for these files in the directory, and check that the current file has its name and all
    /// its bytes. Only a fault is reported, with [`crate::Input::FileMissing`].
    Find(Vec<String>),
    /// After a failure: cut the current file to its length at the last confirmation, durably. If it has lost its name
    /// or confirmed bytes, the task fails after [`crate::Input::FileMissing`].
    Recover,
    /// Close the current file.
    Close,
    /// Close the current file. The files of all later tasks are here.
    Enter(Location),
    /// Pass all files to the node (`DEBUG LOADAOF`), then [`crate::Input::FilesLoaded`].
    Load,
}

/// Entries for the append-only file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entries {
    /// What is appended.
    pub bytes: Vec<u8>,
    /// The position in the log after them.
    pub end: tanist_types::LogPos,
    /// Who is to write them.
    pub by: Appender,
}

/// The thread that is to write entries. Any other may do it first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Appender {
    /// The thread that has called the node, since replies may wait for [`crate::Input::FileWritten`].
    Caller,
    /// A thread that serves no clients, since the disk is busy.
    Background,
    /// The thread that syncs them next.
    Syncer,
}

/// Collects outputs; the shell drains it after each call.
#[derive(Debug, Default)]
pub struct Outputs {
    items: Vec<Output>,
    /// Bytes for the clients of proxies. They are put into frames before the step ends.
    relayed: Vec<(SessionId, Bytes)>,
    /// Delayed commands may run now, because a component has changed its state.
    releases_paused: bool,
    /// The number of outputs of the steps that have ended.
    #[cfg(debug_assertions)]
    ended: usize,
}

impl Outputs {
    /// The number of outputs for which a queue keeps its capacity.
    pub const USUAL: usize = 1 << 15;

    /// Creates an empty collection.
    #[must_use]
    pub fn new() -> Outputs {
        Outputs::default()
    }

    /// Adds an output.
    pub fn push(&mut self, output: Output) {
        self.items.push(output);
    }

    /// Adds bytes for a session.
    pub(crate) fn send(&mut self, session: SessionId, bytes: impl Into<Bytes>) {
        self.push(Output::Send { session, bytes: bytes.into() });
    }

    /// Adds bytes for an attached session.
    pub(crate) fn relay(&mut self, session: SessionId, bytes: Bytes) {
        self.relayed.push((session, bytes));
    }

    #[inline]
    pub(crate) fn has_relayed(&self) -> bool {
        !self.relayed.is_empty()
    }

    #[inline]
    pub(crate) fn take_relayed(&mut self) -> Vec<(SessionId, Bytes)> {
        std::mem::take(&mut self.relayed)
    }

    /// Adds a log line.
    pub fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.push(Output::Log(level, text.into()));
    }

    /// Adds memory to free, if there is any.
    pub(crate) fn push_garbage(&mut self, garbage: tanist_keyspace::Garbage) {
        if !garbage.is_empty() {
            self.push(Output::Discard(garbage));
        }
    }

    /// Has the node run the delayed commands again.
    pub(crate) fn release_paused(&mut self) {
        self.releases_paused = true;
    }

    /// Returns whether that was requested since the last call.
    #[inline]
    pub(crate) fn take_release(&mut self) -> bool {
        std::mem::take(&mut self.releases_paused)
    }

    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    /// Returns the outputs from index `first` on.
    pub(crate) fn from(&self, first: usize) -> &[Output] {
        self.items.get(first..).unwrap_or_default()
    }

    /// Removes and returns the outputs from index `first` on.
    pub(crate) fn split_off(&mut self, first: usize) -> Vec<Output> {
        #[cfg(debug_assertions)]
        {
            self.ended = self.ended.min(first);
        }
        self.items.split_off(first.min(self.items.len()))
    }

    /// Removes and returns each [`Output::Resume`] from index `first` on.
    pub(crate) fn take_resumptions(&mut self, first: usize) -> Vec<Output> {
        self.items.extract_if(first.., |output| matches!(output, Output::Resume(_))).collect()
    }

    /// Records the end of the step whose outputs begin at index `first`.
    ///
    /// # Panics
    /// If another step has ended within it. The reply gate would then reorder the outputs of the two.
    #[cfg(debug_assertions)]
    pub(crate) fn note_end_of_step(&mut self, first: usize) {
        assert!(first >= self.ended, "a step has ended within another one");
        self.ended = self.items.len();
    }

    /// Removes and returns all outputs in order, keeping the capacity.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Output> {
        debug_assert!(!self.has_relayed(), "a step has ended without `send_relayed`");
        #[cfg(debug_assertions)]
        {
            self.ended = 0;
        }
        self.items.drain(..)
    }

    /// Frees the capacity that a burst has needed.
    #[inline]
    pub fn trim(&mut self) {
        self.items.shrink_to(Outputs::USUAL);
    }

    /// Whether there are no outputs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }
}
