//! Dispatches the node's outputs that are not for client connections.
//!
//! Requests to the disk thread, the state file, the link to the primary and the control task are sent under the node's
//! lock, which keeps them in order. Slow work whose order does not matter is done after the lock is released.

use crate::control::{Change, Control};
use crate::disk::{Disk, DiskRequest};
use crate::files::Files;
use crate::memory::Garbage;
use crate::migrate_io;
use crate::primary::{LinkQueue, LinkRequest};
use crate::shared_node::Settings;
use std::sync::Arc;
use tanist_node::{BusTask, LogLevel, Output};
use tanist_storage::Job;
use tokio::sync::mpsc::UnboundedSender;

/// The channels to other threads and tasks. Their receivers live as long as the process.
pub(crate) struct OutputChannels {
    pub(crate) garbage: Garbage,
    pub(crate) disk: Disk,
    pub(crate) files: Files,
    pub(crate) primary: Arc<LinkQueue>,
    pub(crate) control: Control,
    pub(crate) migrate: UnboundedSender<migrate_io::MigrateRequest>,
    pub(crate) bus: UnboundedSender<BusTask>,
}

/// Work to do after the lock is released.
pub(crate) enum DeferredOutput {
    Log(LogLevel, String),
    Discard(tanist_node::Garbage),
    Exit(i32),
}

impl OutputChannels {
    /// Sends the output to its channel, or returns it if it must wait until the lock is released.
    pub(crate) fn dispatch(&self, output: Output, settings: &Settings) -> Option<DeferredOutput> {
        match output {
            Output::Log(level, text) => return Some(DeferredOutput::Log(level, text)),
            Output::Discard(garbage) => return Some(DeferredOutput::Discard(garbage)),
            Output::Exit(status) => return Some(DeferredOutput::Exit(status)),
            Output::PrimaryConnect { attempt, host, fallback, port, tls } => {
                self.primary.push(LinkRequest::Connect { attempt, host, fallback, port, tls });
            }
            Output::PrimarySend { attempt, bytes } => self.primary.push(LinkRequest::Send { attempt, bytes }),
            Output::PrimaryHold { attempt, hold } => {
                self.primary.push(LinkRequest::Hold { attempt, hold });
            }
            Output::PrimaryClose { attempt } => self.primary.push(LinkRequest::Close { attempt }),
            Output::Exchange { number, host, port, tls, identity, bytes } => {
                let to = migrate_io::Target { host, port, tls, identity };
                let _ = self.migrate.send(migrate_io::MigrateRequest::Begin { number, to, bytes });
            }
            Output::ExchangeEnd { number, keep } => {
                let _ = self.migrate.send(migrate_io::MigrateRequest::End { number, keep });
            }
            Output::Bus(task) => _ = self.bus.send(task),
            Output::File(task) => self.files.push(task),
            Output::Persist { id, bytes } => self.files.persist(id, bytes),
            Output::SaveBegin { .. }
            | Output::SaveBytes { .. }
            | Output::SaveCancel
            | Output::SetAside(_)
            | Output::LoadSnapshot => {
                let job = Job::of(output, self.files.log(), || settings.snapshot_file())?;
                self.disk.send(DiskRequest::Job(job));
            }
            Output::SpillWrite { file, bytes } => self.disk.send(DiskRequest::SpillWrite { file, bytes }),
            Output::SpillRead { file, at, len } => self.disk.send(DiskRequest::SpillRead { file, at, len }),
            Output::SpillEnd { file } => self.disk.send(DiskRequest::SpillEnd { file }),
            Output::ReadUsers { session } => {
                self.disk.send(DiskRequest::ReadUsers { session, path: settings.users_file() });
            }
            Output::WriteUsers { session, bytes } => {
                self.disk.send(DiskRequest::WriteUsers { session, path: settings.users_file(), bytes });
            }
            Output::RewriteConfig { session, config, whole } => {
                self.disk.send(DiskRequest::RewriteConfig { session, config, whole });
            }
            Output::Configured(config) => {
                // Applied at once: the next command may depend on the new limits or file names.
                settings.follow(&config);
                // Here, so that the title has changed when `CONFIG SET` replies.
                tanist_runtime::title::follow(&config);
                self.control.send(Change::Follow(config));
            }
            Output::Reconfigure { session, config } => self.control.send(Change::Apply { session, config }),
            // `DEBUG SLEEP` blocks the whole node on purpose.
            Output::Stall(time) => std::thread::sleep(time),
            // Not dispatched here: these go to connections.
            Output::Send { .. } | Output::Close { .. } | Output::Resume(_) | Output::NotifyDrained(_) => {}
        }
        None
    }
}

/// Writes a log line of the node.
pub(crate) fn log(level: LogLevel, text: &str) {
    match level {
        LogLevel::Debug => tracing::trace!("{text}"),
        LogLevel::Verbose => tracing::debug!("{text}"),
        LogLevel::Notice => tracing::info!("{text}"),
        LogLevel::Warning => tracing::warn!("{text}"),
    }
}
