//! Writes `tracing` events as log lines in the format of Redis, for its users and tools.
//!
//! Level, role and format can change at runtime. A log file that was moved is reopened before the next line,
//! so log rotation needs no signal.

mod format;
mod output;
mod syslog;

use output::Output;
use std::io;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use syslog::Syslog;
use tanist_config::ServerConfig;
use tanist_config::choice::{Choice, LogFormat, LogLevel, LogTimestamp};
use tanist_text::lossless;
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

/// Returns the level of Redis that corresponds to one of `tracing`.
fn level_of(level: &tracing::Level) -> LogLevel {
    match *level {
        tracing::Level::TRACE => LogLevel::Debug,
        tracing::Level::DEBUG => LogLevel::Verbose,
        tracing::Level::INFO => LogLevel::Notice,
        tracing::Level::WARN | tracing::Level::ERROR => LogLevel::Warning,
    }
}

/// The role of the process, as a letter in each line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[repr(u8)]
pub enum Role {
    /// `M`.
    #[default]
    Primary = 0,
    /// `S`.
    Replica = 1,
    /// `X`.
    Sentinel = 2,
}

/// The settings are stored as the numbers of their variants.
#[derive(Debug)]
struct Shared {
    level: AtomicU8,
    role: AtomicU8,
    format: AtomicU8,
    timestamps: AtomicU8,
    output: Mutex<Output>,
    syslog: Option<Mutex<syslog::Sender>>,
}

/// Changes the log's settings at runtime. Copies control the same log.
#[derive(Clone, Debug)]
pub struct Handle {
    shared: Arc<Shared>,
}

impl Handle {
    /// Sets the minimum level.
    pub fn set_level(&self, level: LogLevel) {
        self.shared.level.store(level as u8, Ordering::Relaxed);
    }

    /// Sets the role.
    pub fn set_role(&self, role: Role) {
        self.shared.role.store(role as u8, Ordering::Relaxed);
    }

    /// Sets the format of lines and their time.
    pub fn set_format(&self, format: LogFormat, timestamps: LogTimestamp) {
        self.shared.format.store(format as u8, Ordering::Relaxed);
        self.shared.timestamps.store(timestamps as u8, Ordering::Relaxed);
    }
}

/// Creates the log and installs it for this process.
///
/// # Errors
/// If the file cannot be opened, or the process already has a log.
pub fn init(config: &ServerConfig, role: Role) -> io::Result<Handle> {
    let (layer, handle) = layer(config, role)?;
    let subscriber = tracing_subscriber::registry().with(layer);
    tracing::subscriber::set_global_default(subscriber).map_err(io::Error::other)?;
    let connect = |sender: &Mutex<syslog::Sender>| sender.lock().ok()?.connect().err();
    if let Some(error) = handle.shared.syslog.as_ref().and_then(connect) {
        tracing::warn!(
            "syslog-enabled is set, but /dev/log takes no messages now: {}",
            crate::listen::describe(&error)
        );
    }
    Ok(handle)
}

fn layer(config: &ServerConfig, role: Role) -> io::Result<(LogLayer, Handle)> {
    let file = (!config.logfile.is_empty()).then(|| lossless::path(&config.logfile));
    let shared = Arc::new(Shared {
        level: AtomicU8::new(config.loglevel as u8),
        role: AtomicU8::new(role as u8),
        format: AtomicU8::new(config.log_format as u8),
        timestamps: AtomicU8::new(config.log_timestamp_format as u8),
        output: Mutex::new(Output::open(file)?),
        syslog: Syslog::of(config).map(|settings| Mutex::new(syslog::Sender::new(settings))),
    });
    Ok((LogLayer { shared: shared.clone() }, Handle { shared }))
}

/// The `tracing` layer that writes the lines.
#[derive(Debug)]
struct LogLayer {
    shared: Arc<Shared>,
}

impl<S: Subscriber> Layer<S> for LogLayer {
    fn register_callsite(&self, _: &'static tracing::Metadata<'static>) -> tracing::subscriber::Interest {
        tracing::subscriber::Interest::sometimes()
    }

    fn enabled(&self, metadata: &tracing::Metadata<'_>, _: Context<'_, S>) -> bool {
        level_of(metadata.level()) as u8 >= self.shared.level.load(Ordering::Relaxed)
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let shared = &self.shared;
        let line = format::Line {
            pid: std::process::id(),
            role: match shared.role.load(Ordering::Relaxed) {
                0 => Role::Primary,
                1 => Role::Replica,
                _ => Role::Sentinel,
            },
            level: level_of(event.metadata().level()),
            time: jiff::Timestamp::now(),
            format: LogFormat::WORDS[usize::from(shared.format.load(Ordering::Relaxed))].0,
            timestamps: LogTimestamp::WORDS[usize::from(shared.timestamps.load(Ordering::Relaxed))].0,
        };
        let text = line.render(event);
        shared.output.lock().unwrap_or_else(PoisonError::into_inner).write(&text);
        if let Some(syslog) = &shared.syslog {
            let text = format::message(event);
            syslog.lock().unwrap_or_else(PoisonError::into_inner).send(line.level, line.time, &text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writing_to(path: &std::path::Path) -> ServerConfig {
        ServerConfig { logfile: path.display().to_string(), ..ServerConfig::default() }
    }

    fn logged(
        log_format: LogFormat,
        log_timestamp_format: LogTimestamp,
        write: impl FnOnce(&Handle),
    ) -> String {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let config = ServerConfig { log_format, log_timestamp_format, ..writing_to(&path) };
        let (layer, handle) = layer(&config, Role::Primary).unwrap();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || write(&handle));
        std::fs::read_to_string(&path).unwrap()
    }

    #[test]
    fn legacy_format_matches_redis() {
        let text = logged(LogFormat::Legacy, LogTimestamp::Legacy, |handle| {
            tracing::info!("Server initialized");
            tracing::debug!("not shown");
            handle.set_level(LogLevel::Debug);
            handle.set_role(Role::Replica);
            tracing::trace!(port = 6379, "four");
            tracing::debug!(name = "a b", "two\nlines");
            tracing::error!("one");
        });
        let pid = std::process::id();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 4, "{text}");
        let ends =
            ["M # * Server initialized", "S # . four port=6379", "S # - two lines name=\"a b\"", "S # # one"];
        for (line, end) in lines.iter().zip(ends) {
            let (role, rest) = end.split_once(" # ").unwrap();
            assert!(line.starts_with(&format!("{pid}:{role} ")), "{line}");
            assert!(line.ends_with(&format!(" {rest}")), "{line}");
            // 20 Nov 2026 11:00:00.123
            let date = &line[format!("{pid}:{role} ").len()..line.len() - rest.len() - 1];
            let shape: String = date.chars().map(|c| if c.is_ascii_digit() { '9' } else { c }).collect();
            assert_eq!(shape.replacen(&date[3..6], "Mmm", 1), "99 Mmm 9999 99:99:99.999");
        }
    }

    #[test]
    fn control_characters_reach_no_reader() {
        for (format, shown) in
            [(LogFormat::Legacy, "a [2J b c"), (LogFormat::Json, r"a\u001b[2J\u2028b\u0085c")]
        {
            let message = "a\x1b[2J\u{2028}b\u{85}c";
            let text = logged(format, LogTimestamp::Milliseconds, |_| tracing::warn!("{message}"));
            assert!(text.contains(shown), "{text}");
        }
    }

    #[test]
    fn logfmt_and_json_are_escaped() {
        let text =
            logged(LogFormat::Logfmt, LogTimestamp::Milliseconds, |_| tracing::warn!(n = 3, "say \"hi\""));
        let tail = " level=warning message=\"say \\\"hi\\\"\" n=3\n";
        assert!(text.starts_with(&format!("pid={} role=primary timestamp=", std::process::id())), "{text}");
        assert!(text.ends_with(tail), "{text}");
        let text =
            logged(LogFormat::Json, LogTimestamp::Iso8601, |_| tracing::info!(n = 3, s = "x\ty", "hi"));
        assert!(text.starts_with("{\"pid\":"), "{text}");
        assert!(
            text.ends_with(",\"level\":\"notice\",\"message\":\"hi\",\"n\":\"3\",\"s\":\"x\\ty\"}\n"),
            "{text}"
        );
    }

    #[test]
    fn moved_file_is_reopened() {
        let dir = tempfile::tempdir().unwrap();
        let (path, moved) = (dir.path().join("a.log"), dir.path().join("a.log.1"));
        let (layer, _) = layer(&writing_to(&path), Role::Primary).unwrap();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
            tracing::info!("first");
            std::fs::rename(&path, &moved).unwrap();
            tracing::info!("second");
        });
        assert!(std::fs::read_to_string(&moved).unwrap().ends_with("first\n"));
        assert!(std::fs::read_to_string(&path).unwrap().ends_with("second\n"));
    }

    #[test]
    fn levels_parse_by_redis_name() {
        assert_eq!(LogLevel::from_word("NOTICE"), Some(LogLevel::Notice));
        assert_eq!(LogLevel::from_word("nothing"), Some(LogLevel::Nothing));
        assert_eq!(LogLevel::from_word("info"), None);
    }
}
