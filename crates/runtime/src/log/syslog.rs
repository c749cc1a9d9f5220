//! Sends log messages to the host's syslog (`syslog-enabled`).
//!
//! The C library's `syslog` blocks for as long as the receiver does not read, which would stop the node. Here, one message
//! waits briefly; later ones are dropped until the receiver reads again.

use socket2::{Domain, SockAddr, Socket, Type};
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::{LogLevel, SyslogFacility};
use tanist_text::lossless;

const SOCKET: &str = "/dev/log";
const SEND_TIMEOUT: Duration = Duration::from_millis(20);
/// Longer messages are cut, in bytes. Receivers have similar limits, and the socket refuses much longer ones.
const MAX_MESSAGE: usize = 8192;

/// Settings for syslog.
#[derive(Clone, Debug)]
pub(super) struct Syslog {
    socket: PathBuf,
    ident: String,
    facility: SyslogFacility,
}

impl Syslog {
    /// Returns the settings of a configuration; `None` if it does not use syslog.
    pub(super) fn of(config: &ServerConfig) -> Option<Syslog> {
        let (ident, facility) = (config.syslog_ident.clone(), config.syslog_facility);
        config.syslog_enabled.then(|| Syslog { socket: SOCKET.into(), ident, facility })
    }

    /// Formats a message as in RFC 3164, without a host name.
    fn message(&self, level: LogLevel, time: jiff::Timestamp, text: &str) -> Vec<u8> {
        use SyslogFacility::{Local0, Local1, Local2, Local3, Local4, Local5, Local6, Local7};
        let locals = [Local0, Local1, Local2, Local3, Local4, Local5, Local6, Local7];
        let facility =
            locals.iter().position(|local| *local == self.facility).map_or(1, |number| 16 + number);
        let severity = match level {
            LogLevel::Debug => 7,
            LogLevel::Verbose => 6,
            LogLevel::Notice => 5,
            LogLevel::Warning | LogLevel::Nothing => 4,
        };
        let time = time.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%b %e %H:%M:%S");
        let (priority, ident, pid) =
            (facility * 8 + severity, lossless::shown(&self.ident), std::process::id());
        let mut message =
            format!("<{priority}>{time} {ident}[{pid}]: {text}").replace(['\0', '\r', '\n'], " ");
        while message.len() > MAX_MESSAGE {
            message.pop();
        }
        message.into_bytes()
    }
}

/// The connection to syslog. It is opened again after the receiver has restarted.
#[derive(Debug)]
pub(super) struct Sender {
    settings: Syslog,
    connection: Option<(Socket, Type)>,
    /// Whether the last message was dropped.
    is_congested: bool,
}

impl Sender {
    pub(super) fn new(settings: Syslog) -> Sender {
        Sender { settings, connection: None, is_congested: false }
    }

    /// Connects unless it is connected. Most receivers use datagrams, some a stream.
    pub(super) fn connect(&mut self) -> io::Result<&(Socket, Type)> {
        let open = |kind| {
            let socket = Socket::new(Domain::UNIX, kind, None)?;
            socket.set_write_timeout(Some(SEND_TIMEOUT))?;
            socket.connect(&SockAddr::unix(&self.settings.socket)?)?;
            io::Result::Ok((socket, kind))
        };
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => open(Type::DGRAM).or_else(|error| open(Type::STREAM).map_err(|_| error))?,
        };
        Ok(self.connection.insert(connection))
    }

    /// Sends a message. Errors are ignored: the log file is the only other place for them, and has the message.
    pub(super) fn send(&mut self, level: LogLevel, time: jiff::Timestamp, text: &str) {
        let message = self.settings.message(level, time, text);
        let flags = libc::MSG_NOSIGNAL | if self.is_congested { libc::MSG_DONTWAIT } else { 0 };
        for _ in 0..2 {
            let Ok((socket, kind)) = self.connect() else { return };
            let end: &[u8] = if *kind == Type::STREAM { b"\0" } else { b"" };
            let sent = socket.send_with_flags(&[&message[..], end].concat(), flags);
            self.is_congested = sent.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
            if sent.is_ok() || self.is_congested {
                return;
            }
            self.connection = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;
    use std::os::unix::net::{UnixDatagram, UnixListener};
    use tempfile::TempDir;

    fn sender(dir: &TempDir, facility: SyslogFacility) -> (Sender, PathBuf) {
        let socket = dir.path().join("socket");
        (Sender::new(Syslog { socket: socket.clone(), ident: "shop".to_owned(), facility }), socket)
    }

    fn receive(socket: &UnixDatagram) -> String {
        let mut buffer = vec![0; 2 * MAX_MESSAGE];
        socket.set_nonblocking(true).unwrap();
        let length = socket.recv(&mut buffer).unwrap();
        String::from_utf8(buffer[..length].to_vec()).unwrap()
    }

    #[test]
    fn messages_reach_a_receiver_that_starts_late_stalls_and_restarts() {
        let dir = tempfile::tempdir().unwrap();
        let (mut sender, path) = sender(&dir, SyslogFacility::Local3);
        let now = jiff::Timestamp::now();
        sender.send(LogLevel::Notice, now, "lost");
        for _ in 0..2 {
            let receiver = UnixDatagram::bind(&path).unwrap();
            sender.send(LogLevel::Warning, now, "two\nlines");
            let message = receive(&receiver);
            let end = format!(" shop[{}]: two lines", std::process::id());
            assert!(message.starts_with("<156>") && message.ends_with(&end), "{message}");
            assert_eq!(message.len(), "<156>Dec 24 18:00:00".len() + end.len());
            sender.send(LogLevel::Notice, now, &"x".repeat(1 << 20));
            assert_eq!(receive(&receiver).len(), MAX_MESSAGE);
            (0..2000).for_each(|_| sender.send(LogLevel::Notice, now, "not read"));
            assert!(sender.is_congested);
            std::fs::remove_file(&path).unwrap();
        }
    }

    #[test]
    fn messages_on_a_stream_end_with_a_zero() {
        let dir = tempfile::tempdir().unwrap();
        let (mut sender, path) = sender(&dir, SyslogFacility::User);
        let listener = UnixListener::bind(&path).unwrap();
        sender.send(LogLevel::Debug, jiff::Timestamp::now(), "one");
        drop(sender);
        let mut text = String::new();
        listener.accept().unwrap().0.read_to_string(&mut text).unwrap();
        assert!(text.starts_with("<15>") && text.ends_with("]: one\0"), "{text}");
    }
}
