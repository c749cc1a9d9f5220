//! Formats of log lines.

use super::Role;
use std::fmt::{self, Write};
use tanist_config::choice::{Choice, LogFormat, LogLevel, LogTimestamp};
use tanist_text::line::{OneLine, is_disruptive};
use tracing::Event;
use tracing::field::{Field, Visit};

/// Metadata and format of a log line.
pub(super) struct Line {
    pub(super) pid: u32,
    pub(super) role: Role,
    pub(super) level: LogLevel,
    pub(super) time: jiff::Timestamp,
    pub(super) format: LogFormat,
    pub(super) timestamps: LogTimestamp,
}

/// The event's message, and its other fields as text.
#[derive(Default)]
struct Fields {
    message: String,
    others: Vec<(&'static str, String)>,
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        match field.name() {
            "message" => self.message = format!("{value:?}"),
            name => self.others.push((name, format!("{value:?}"))),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => self.message = value.to_owned(),
            name => self.others.push((name, value.to_owned())),
        }
    }
}

/// Formats the event without the time, level and role.
pub(super) fn message(event: &Event<'_>) -> String {
    let mut fields = Fields::default();
    event.record(&mut fields);
    push_pairs(&mut fields.message, &fields.others);
    fields.message.trim_end().to_owned()
}

impl Line {
    /// Formats the event as a line, including the line end.
    pub(super) fn render(&self, event: &Event<'_>) -> String {
        let mut fields = Fields::default();
        event.record(&mut fields);
        match self.format {
            LogFormat::Legacy => self.legacy(&fields),
            LogFormat::Logfmt => self.logfmt(&fields),
            LogFormat::Json => self.json(&fields),
        }
    }

    fn legacy(&self, fields: &Fields) -> String {
        let role = match self.role {
            Role::Primary => 'M',
            Role::Replica => 'S',
            Role::Sentinel => 'X',
        };
        let level = match self.level {
            LogLevel::Debug => '.',
            LogLevel::Verbose => '-',
            LogLevel::Notice => '*',
            LogLevel::Warning | LogLevel::Nothing => '#',
        };
        let message = OneLine(&fields.message);
        let mut line = format!("{}:{role} {} {level} {message}", self.pid, self.timestamp());
        push_pairs(&mut line, &fields.others);
        line
    }

    fn logfmt(&self, fields: &Fields) -> String {
        let mut line = format!(
            "pid={} role={} timestamp={} level={} message={}",
            self.pid,
            self.role_name(),
            quoted(&self.timestamp()),
            self.level.word(),
            quoted(&fields.message)
        );
        push_pairs(&mut line, &fields.others);
        line
    }

    fn json(&self, fields: &Fields) -> String {
        let mut line = format!(
            "{{\"pid\":{},\"role\":\"{}\",\"timestamp\":{},\"level\":\"{}\",\"message\":{}",
            self.pid,
            self.role_name(),
            quoted(&self.timestamp()),
            self.level.word(),
            quoted(&fields.message)
        );
        for (name, value) in &fields.others {
            // Writing to a string cannot fail.
            let _ = write!(line, ",{}:{}", quoted(name), quoted(value));
        }
        line.push_str("}\n");
        line
    }

    fn role_name(&self) -> &'static str {
        match self.role {
            Role::Primary => "primary",
            Role::Replica => "replica",
            Role::Sentinel => "sentinel",
        }
    }

    fn timestamp(&self) -> String {
        let local = || self.time.to_zoned_datetime(jiff::tz::TimeZone::system());
        match self.timestamps {
            LogTimestamp::Legacy => local().strftime("%d %b %Y %H:%M:%S.%3f").to_string(),
            LogTimestamp::Iso8601 => local().strftime("%Y-%m-%dT%H:%M:%S.%3f%:z").to_string(),
            LogTimestamp::Milliseconds => self.time.as_millisecond().to_string(),
        }
    }
}

/// Appends ` name=value` for each pair, and the line end.
fn push_pairs(line: &mut String, pairs: &[(&'static str, String)]) {
    for (name, value) in pairs {
        let plain =
            !value.is_empty() && value.bytes().all(|b| b.is_ascii_graphic() && b != b'"' && b != b'=');
        let value = if plain { value.clone() } else { quoted(value) };
        // Writing to a string cannot fail.
        let _ = write!(line, " {name}={value}");
    }
    line.push('\n');
}

/// Quotes a text as a JSON string.
fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if is_disruptive(c) => {
                // Writing to a string cannot fail.
                let _ = write!(out, "\\u{:04x}", u32::from(c));
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}
