//! Logs of commands that were slow or had a large request or reply (`SLOWLOG`, `COMMANDLOG`).

use crate::command::Command;
use std::collections::VecDeque;
use std::time::Duration;
use tanist_config::{Directive, ServerConfig};
use tanist_resp::Args;
use tanist_types::UnixMs;

const REDACTED: &[u8] = b"(redacted)";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogKind {
    /// By duration in microseconds.
    Slow,
    /// By size of the request in bytes.
    LargeRequest,
    /// By size of the reply in bytes.
    LargeReply,
}

#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) id: u64,
    pub(crate) at: UnixMs,
    /// In microseconds or bytes.
    pub(crate) measure: u64,
    pub(crate) args: Vec<Vec<u8>>,
    pub(crate) addr: Box<str>,
    pub(crate) client: Box<[u8]>,
}

/// One log, newest entry first. Ids continue after a reset.
#[derive(Debug, Default)]
pub(crate) struct Ring {
    pub(crate) entries: VecDeque<Entry>,
    next_id: u64,
}

#[derive(Debug, Default)]
pub(crate) struct CommandLogs {
    slow: Ring,
    request: Ring,
    reply: Ring,
}

impl CommandLogs {
    /// Returns the number of entries in the log of slow commands, and the last one's number and duration.
    pub(crate) fn slow(&self) -> (usize, Option<(u64, Duration)>) {
        let entries = &self.slow.entries;
        let last = entries.front().map(|entry| (entry.id, Duration::from_micros(entry.measure)));
        (entries.len(), last)
    }

    /// Trims each log to its configured length. Disabled logs keep their entries.
    pub(crate) fn trim(&mut self, config: &ServerConfig) {
        let logs = [
            (&mut self.slow, config.slowlog_log_slower_than, config.slowlog_max_len),
            (
                &mut self.request,
                config.commandlog_request_larger_than,
                config.commandlog_large_request_max_len,
            ),
            (&mut self.reply, config.commandlog_reply_larger_than, config.commandlog_large_reply_max_len),
        ];
        for (log, threshold, max_len) in logs {
            if threshold >= 0 && max_len > 0 {
                log.entries.truncate(usize::try_from(max_len).unwrap_or(usize::MAX));
            }
        }
    }

    pub(crate) fn ring(&mut self, kind: LogKind) -> &mut Ring {
        match kind {
            LogKind::Slow => &mut self.slow,
            LogKind::LargeRequest => &mut self.request,
            LogKind::LargeReply => &mut self.reply,
        }
    }
}

/// The client that has sent a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller<'a> {
    pub(crate) addr: &'a str,
    pub(crate) name: &'a [u8],
}

impl Ring {
    /// Logs a command and trims the log to `max_len` entries; zero disables the log.
    pub(crate) fn add(
        &mut self,
        (max_len, config): (u64, &ServerConfig),
        at: UnixMs,
        measure: u64,
        client: Caller<'_>,
        command: &Command,
        args: Args<'_, '_>,
    ) {
        if max_len == 0 {
            return;
        }
        let entry = Entry {
            id: self.next_id,
            at,
            measure,
            args: stored_args(config, command, args),
            addr: client.addr.into(),
            client: client.name.into(),
        };
        self.next_id += 1;
        self.entries.push_front(entry);
        self.entries.truncate(usize::try_from(max_len).unwrap_or(usize::MAX));
    }
}

/// Returns the arguments to store: secrets redacted, long arguments and long lists truncated.
fn stored_args(config: &ServerConfig, command: &Command, args: Args<'_, '_>) -> Vec<Vec<u8>> {
    let (max_args, max_bytes) =
        (config.slowlog_entry_max_argc as usize, config.slowlog_entry_max_string_len as usize);
    let too_many = args.len() > max_args;
    let whole = if too_many { max_args - 1 } else { args.len() };
    let mut stored: Vec<Vec<u8>> =
        (0..whole).map(|i| truncated(shown(command, args, i), max_bytes)).collect();
    if too_many {
        stored.push(format!("... ({} more arguments)", args.len() - whole).into_bytes());
    }
    stored
}

fn truncated(arg: &[u8], max_bytes: usize) -> Vec<u8> {
    if arg.len() <= max_bytes {
        return arg.to_vec();
    }
    let mut out = arg[..max_bytes].to_vec();
    out.extend_from_slice(format!("... ({} more bytes)", arg.len() - max_bytes).as_bytes());
    out
}

/// Returns argument `i` as logs and `MONITOR` may show it: secrets are redacted.
pub(crate) fn shown<'b>(command: &Command, args: Args<'_, 'b>, i: usize) -> &'b [u8] {
    let secret = match command.full_name {
        "auth" => i > 0,
        "acl|setuser" | "acl|getuser" | "acl|deluser" => i > 1,
        "hello" => (1..=2).any(|back| i > back && args.at(i - back).eq_ignore_ascii_case(b"auth")),
        "tanist|login" => i > 3,
        "migrate" => is_password_of_migrate(args, i),
        "config|set" => i > 2 && i % 2 == 1 && is_sensitive(args.at(i - 1)),
        _ => false,
    };
    if secret { REDACTED } else { args.at(i) }
}

/// Whether argument `i` of `MIGRATE` belongs to `AUTH password` or `AUTH2 user password`. Arguments after
/// `KEYS` are keys.
fn is_password_of_migrate(args: Args<'_, '_>, i: usize) -> bool {
    let mut at = 6;
    while at < i {
        let secrets = match args.at(at).to_ascii_lowercase().as_slice() {
            b"keys" => return false,
            b"auth" => 1,
            b"auth2" => 2,
            _ => 0,
        };
        if i <= at + secrets {
            return true;
        }
        at += 1 + secrets;
    }
    false
}

fn is_sensitive(directive: &[u8]) -> bool {
    std::str::from_utf8(directive).ok().and_then(Directive::find).is_some_and(Directive::sensitive)
}
