//! The event loop: waits for an input or a deadline, calls [`Sentinel::step`] and executes the outputs.

use super::disk::Disk;
use super::links::{self, Links};
use super::metrics::MetricsRequest;
use super::scripts::Scripts;
use super::sessions::{Listeners, Sessions};
use super::usage::{self, LoopStats};
use super::users;
use tanist_config::choice::{Choice, LogLevel};
use tanist_runtime::signals::Signals;
use tanist_runtime::{Clock, log};
use tanist_sentinel_core::{Input, Level, Output, Sentinel, needs_usage};
use tanist_types::Mono;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::Instant;
use tokio_stream::StreamExt;

/// Everything that executes outputs and produces inputs.
pub(super) struct Shell {
    pub(super) clock: Clock,
    pub(super) log: log::Handle,
    pub(super) disk: Disk,
    pub(super) links: Links,
    pub(super) sessions: Sessions,
    pub(super) scripts: Scripts,
    pub(super) turns: LoopStats,
    pub(super) inputs: UnboundedSender<Input>,
    /// The other end of `inputs`.
    pub(super) received: UnboundedReceiver<Input>,
    pub(super) listeners: Listeners,
    pub(super) metrics: UnboundedReceiver<MetricsRequest>,
    pub(super) signals: Signals,
}

impl Shell {
    /// Runs until the core returns [`Output::Exit`]. Returns the exit status.
    pub(super) async fn run(mut self, mut core: Sentinel) -> u8 {
        let mut outputs = Vec::new();
        let mut input = Some(Input::Tick);
        loop {
            let now = self.clock.now();
            let command = matches!(input, Some(Input::Command { .. }));
            if let Some(input) = input {
                self.update_tables(&input, now.mono);
                if needs_usage(&input) {
                    let used = usage::read(&self.turns, &self.sessions, &self.disk, now.mono);
                    core.step(now, Input::Used(used), &mut outputs);
                }
                core.step(now, input, &mut outputs);
            }
            self.log_level(&core);
            if let Some(status) = self.execute(&mut outputs, now.mono) {
                return status;
            }
            self.turns.record(now.mono, self.clock.mono(), command);
            input = self.next(&core).await;
        }
    }

    /// Waits for the next event. Their order is fixed: replies that have arrived come before a timeout.
    async fn next(&mut self, core: &Sentinel) -> Option<Input> {
        let deadline = core.next_deadline().and_then(|at| self.clock.instant(at)).map(Instant::from_std);
        let sleep = async {
            match deadline {
                Some(at) => tokio::time::sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            Some(input) = self.received.recv() => Some(input),
            Some((_, stream)) = self.listeners.next() => self.sessions.open(stream),
            Some(request) = self.metrics.recv() => {
                request.answer(core);
                None
            }
            () = sleep => Some(Input::Tick),
            stop = self.signals.stop() => {
                tracing::warn!("Received {} scheduling shutdown...", stop.name());
                Some(Input::Terminate)
            }
        }
    }

    /// Updates the shell's own tables before the core gets the input.
    fn update_tables(&mut self, input: &Input, now: Mono) {
        match input {
            Input::LinkDown { link, .. } => self.links.ended(*link),
            Input::SessionClosed { session } => self.sessions.closed(*session),
            Input::Received { bytes, .. } => self.sessions.received(*bytes, now),
            Input::ScriptEnded { script, .. } => self.scripts.ended(*script),
            _ => {}
        }
    }

    fn log_level(&self, core: &Sentinel) {
        if let Some(level) = LogLevel::from_word(core.log_level()) {
            self.log.set_level(level);
        }
    }

    fn execute(&mut self, outputs: &mut Vec<Output>, now: Mono) -> Option<u8> {
        let mut status = None;
        for output in outputs.drain(..) {
            match output {
                Output::Connect { link, host, port } => self.links.connect(link, host, port),
                Output::Disconnect { link } => self.links.disconnect(link),
                Output::Send { link, bytes } => self.links.send(link, bytes),
                Output::Reply { session, bytes } => self.sessions.reply(session, bytes, now),
                Output::Hangup { session } => self.sessions.close_after_output(session),
                Output::Persist { id, text } => self.disk.write(id, text),
                Output::Log { level, line } => write_log(level, &line),
                // Only a sentinel in a node of a cluster has these.
                Output::Report(_) => {}
                Output::Resolve { host } => self.resolve(host),
                Output::CheckScripts { session, scripts } => self.scripts.check_scripts(session, scripts),
                Output::ReadUsers { session, path } => users::load(session, path, self.inputs.clone()),
                Output::WriteUsers { session, path, bytes } => {
                    users::save(session, path, bytes, self.inputs.clone());
                }
                Output::RunScript { script, path, args } => self.scripts.run(script, &path, &args),
                Output::KillScript { script } => self.scripts.kill(script),
                Output::Exit { status: code } => status = status.or(Some(code)),
            }
        }
        status
    }

    fn resolve(&self, host: String) {
        let inputs = self.inputs.clone();
        tokio::spawn(async move {
            let ip = links::addresses(&host, 0).await.map(|all| all[0].ip());
            let _ = inputs.send(Input::Resolved { host, ip });
        });
    }
}

fn write_log(level: Level, line: &str) {
    match level {
        Level::Debug => tracing::trace!("{line}"),
        Level::Verbose => tracing::debug!("{line}"),
        Level::Notice => tracing::info!("{line}"),
        Level::Warning => tracing::warn!("{line}"),
    }
}
