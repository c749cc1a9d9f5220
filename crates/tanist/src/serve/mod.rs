//! `tanist serve`: the status page for a whole group or cluster.
//!
//! `source` asks the members and returns an `observation`. `page` turns observations into JSON, with the history that
//! `charts` and `failovers` keep. Only `source` and this file do I/O.

mod charts;
mod failovers;
mod observation;
mod page;
mod source;
#[cfg(test)]
mod tests;

use std::net::TcpListener;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, sleep};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use clap::Args;
use tanist_admin::output::print_result;
use tanist_admin::target::{Fallback, TargetOptions};
use tanist_metrics::status::PAGE;
use tanist_runtime::http::{self, Page};

use crate::directories::Local;
use page::Content;
use source::Source;

/// The pause between two observations.
const PERIOD: Duration = Duration::from_secs(1);

/// Show the state of a group or a cluster in a browser
///
/// The page shows the guarantee, the members, charts, the last failovers and the doctor's findings. It changes nothing.
#[derive(Args, Debug)]
pub(crate) struct Serve {
    /// Address to listen on
    #[arg(long, default_value = "127.0.0.1:8080", value_name = "HOST:PORT")]
    listen: String,
    /// A public name under which browsers reach the page; IP addresses and private names are always accepted
    #[arg(long, value_name = "NAME")]
    allow_host: Vec<String>,
    #[command(flatten)]
    target: TargetOptions,
}

impl Serve {
    /// Serves the page until the process is stopped.
    pub(crate) fn execute(&self) -> Result<bool> {
        let listener =
            TcpListener::bind(&self.listen).with_context(|| format!("cannot listen on {}", self.listen))?;
        let addr = listener.local_addr()?;
        let mut source = Source::open(self.target.find(Fallback::First, &Local)?)?;
        let shared = Arc::new(Shared::new(Content::new(source.name())));
        shared.observe(&mut source);
        let hosts = http::Hosts::PrivateAnd(self.allow_host.iter().chain([&self.listen]).cloned().collect());
        let served = shared.clone();
        http::serve(listener, hosts, move |path| match path {
            "/" => Some(Page::html(PAGE.to_owned())),
            "/status.json" => Some(Page::json(served.content().json(served.now()).to_string())),
            _ => None,
        })?;
        print_result(format!("http://{addr}/ shows the group; stop with Ctrl-C"))?;
        // The doctor can take seconds, and must not delay the observations.
        let mut doctor: Option<thread::JoinHandle<()>> = None;
        loop {
            let start = shared.now();
            if doctor.as_ref().is_none_or(thread::JoinHandle::is_finished)
                && shared.content().needs_doctor(start)
            {
                let (examine, shared) = (source.doctor(), shared.clone());
                doctor = Some(thread::spawn(move || {
                    let report = examine().map_err(|error| format!("{error:#}"));
                    shared.content().set_report(report, start);
                }));
            }
            sleep(PERIOD);
            shared.observe(&mut source);
        }
    }
}

/// The content of the page, and the clock of its times.
struct Shared {
    content: Mutex<Content>,
    started: (SystemTime, Instant),
}

impl Shared {
    fn new(content: Content) -> Shared {
        Shared { content: Mutex::new(content), started: (SystemTime::now(), Instant::now()) }
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the milliseconds since 1970. They never decrease, even if the clock of the host is set back.
    fn now(&self) -> u64 {
        let now = self.started.0 + self.started.1.elapsed();
        now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as u64
    }

    fn observe(&self, source: &mut Source) {
        let observation = source.observe();
        self.content().update(observation, self.now());
    }
}
