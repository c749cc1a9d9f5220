//! A small blocking client with pipelining and timeouts, for the commands, drills, checkers and tests.
//!
//! It never reconnects or retries, because a drill records the outcome of every request.

#![forbid(unsafe_code)]

mod account;
pub mod psync;
pub mod sentinels;

use std::fmt::Debug;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustls::ClientConfig;
use tanist_observation::{Fields, Info, Process};
use tanist_protocol::report::FailoverInfo;
use tanist_protocol::{NodeStatus, Request, info};
use tanist_resp::{Decoder, encode_command};
use tanist_runtime::connect::blocking;
use tanist_runtime::stream::blocking::BlockingStream;
use tanist_runtime::tls::{self, ClientFiles};
use tanist_topology::{Configuration, Endpoint, TlsFiles};

pub use account::Account;
pub use tanist_resp::Value;

/// The heading of the options for users and TLS.
pub const LOGIN: &str = "Login and TLS";

/// Options to connect to servers with TLS.
#[derive(Args, Clone, Debug, Default)]
pub struct TlsOptions {
    /// Connect with TLS, as rediss:// and the following options also do
    #[arg(long, help_heading = LOGIN)]
    pub tls: bool,
    /// Certificates of the authorities that issued those of the servers [default: the authorities of this system]
    #[arg(long, value_name = "FILE", help_heading = LOGIN)]
    cacert: Option<String>,
    /// Certificate to show to the servers (tls-auth-clients)
    #[arg(long, value_name = "FILE", requires = "key", help_heading = LOGIN)]
    cert: Option<String>,
    /// Key of that certificate; TANIST_TLS_KEY_FILE_PASS has its password if it is encrypted
    #[arg(long, value_name = "FILE", requires = "cert", help_heading = LOGIN)]
    key: Option<String>,
    /// Accept certificates of the authorities for any host
    #[arg(long, help_heading = LOGIN)]
    any_host: bool,
}

impl TlsOptions {
    /// Returns the options for servers whose certificates this authority has issued; without one, for no TLS.
    pub fn trusting(authority: Option<&Path>) -> TlsOptions {
        let cacert = authority.map(|file| file.to_string_lossy().into_owned());
        TlsOptions { tls: cacert.is_some(), cacert, ..TlsOptions::default() }
    }

    /// Returns the options as arguments of a command.
    pub fn arguments(&self) -> Vec<&str> {
        let mut all = Vec::from_iter(self.tls.then_some("--tls"));
        for (option, file) in [("--cacert", &self.cacert), ("--cert", &self.cert), ("--key", &self.key)] {
            all.extend(file.iter().flat_map(|file| [option, file]));
        }
        all.extend(self.any_host.then_some("--any-host"));
        all
    }

    /// Returns whether any of the options is given.
    pub fn is_on(&self) -> bool {
        !self.arguments().is_empty()
    }

    /// Uses TLS for all later connections, if the options say so.
    pub fn apply(&self) -> Result<()> {
        if !self.is_on() {
            return Ok(());
        }
        use_tls(&ClientFiles {
            authorities: self.cacert.clone(),
            identity: self.cert.clone().zip(self.key.clone()),
            any_host: self.any_host,
        })
    }
}

/// This process connects to the members of one group at a time, which all use TLS or none of them does.
fn tls_setting() -> MutexGuard<'static, Option<Arc<ClientConfig>>> {
    static TLS: Mutex<Option<Arc<ClientConfig>>> = Mutex::new(None);
    TLS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Ends the use of TLS, because this process turns to another group.
pub fn forget_tls() {
    *tls_setting() = None;
}

/// Uses TLS for all later connections. Only the first call for a group counts.
pub fn use_tls(files: &ClientFiles) -> Result<()> {
    let mut setting = tls_setting();
    if setting.is_none() {
        *setting = Some(tls::client(files)?);
    }
    Ok(())
}

/// Returns the files with which a client connects as a member does: the certificate of a server may be for any host.
pub fn as_member(files: &TlsFiles) -> ClientFiles {
    let identity = Some((files.certificate.clone(), files.key.clone()));
    ClientFiles { authorities: Some(files.authority.clone()), identity, any_host: true }
}

/// Returns how later connections use TLS, if they do.
pub fn tls() -> Option<Arc<ClientConfig>> {
    tls_setting().clone()
}

/// How a server begins its reply to a client that should use TLS. No reply of RESP begins like this.
const TLS_ALERT: &[u8] = &[0x15, 0x03];

/// The bytes of a connection: TCP with or without TLS, or a Unix socket.
pub trait Stream: Read + Write + Debug + Send + Sync {
    /// Returns the socket, to set its options.
    fn fd(&self) -> io::Result<BorrowedFd<'_>>;
}

impl Stream for BlockingStream {
    fn fd(&self) -> io::Result<BorrowedFd<'_>> {
        Ok(self.socket().as_fd())
    }
}

impl Stream for UnixStream {
    fn fd(&self) -> io::Result<BorrowedFd<'_>> {
        Ok(self.as_fd())
    }
}

/// One connection to a node or a sentinel.
#[derive(Debug)]
pub struct Client {
    stream: Box<dyn Stream>,
    has_tls: bool,
    decoder: Decoder,
    out: Vec<u8>,
    chunk: Vec<u8>,
}

impl Client {
    /// Connects within `timeout`, which then also applies to each read and write.
    pub fn connect(addr: SocketAddr, timeout: Duration) -> io::Result<Client> {
        Client::over(blocking::to_address(addr, None, timeout)?, timeout)
    }

    /// Uses an existing connection; `timeout` applies to each read and write.
    pub fn over(stream: TcpStream, timeout: Duration) -> io::Result<Client> {
        Client::with_tls(stream, timeout, tls().as_ref())
    }

    /// Like [`Client::over`], with this configuration of TLS instead of that of the process.
    pub fn with_tls(
        stream: TcpStream,
        timeout: Duration,
        tls: Option<&Arc<ClientConfig>>,
    ) -> io::Result<Client> {
        stream.set_nodelay(true)?;
        let stream = match tls {
            Some(config) => BlockingStream::open_tls(stream, config)?,
            None => BlockingStream::Plain(stream),
        };
        Client::new(Box::new(stream), tls.is_some(), timeout)
    }

    /// Connects to a Unix socket.
    pub fn unix(path: &Path, timeout: Duration) -> io::Result<Client> {
        Client::new(Box::new(UnixStream::connect(path)?), false, timeout)
    }

    /// Uses a stream that has its own timeouts.
    pub fn over_stream(stream: Box<dyn Stream>) -> Client {
        Client { stream, has_tls: false, decoder: Decoder::new(), out: Vec::new(), chunk: vec![0; 64 * 1024] }
    }

    fn new(stream: Box<dyn Stream>, has_tls: bool, timeout: Duration) -> io::Result<Client> {
        let client = Client { has_tls, ..Client::over_stream(stream) };
        client.set_timeout(Some(timeout))?;
        Ok(client)
    }

    /// Connects, and authenticates if there is a password.
    pub fn login(addr: SocketAddr, timeout: Duration, password: Option<&str>) -> io::Result<Client> {
        Client::connect(addr, timeout)?.authenticated(password)
    }

    /// Authenticates if there is a password. A server that needs none accepts any.
    pub fn authenticated(mut self, password: Option<&str>) -> io::Result<Client> {
        self.authenticate(password).map(|()| self)
    }

    /// Like [`Client::authenticated`], but the connection stays usable after a wrong password.
    pub fn authenticate(&mut self, password: Option<&str>) -> io::Result<()> {
        if let Some(password) = password
            && let Value::Error(e) = self.call(&["AUTH", password])?
            && !e.starts_with(b"ERR AUTH <password> called without any password")
            && !e.starts_with(b"ERR Client sent AUTH, but no password is set")
        {
            return Err(reply_error(&e));
        }
        Ok(())
    }

    /// Sets the timeout of each later read and write; `None`: no timeout.
    pub fn set_timeout(&self, timeout: Option<Duration>) -> io::Result<()> {
        set_socket_timeout(self.stream.fd()?, Timeout::Recv, timeout)?;
        Ok(set_socket_timeout(self.stream.fd()?, Timeout::Send, timeout)?)
    }

    /// Returns a second handle, with which another thread can close the connection.
    pub fn handle(&self) -> io::Result<TcpStream> {
        self.stream.fd()?.try_clone_to_owned().map(TcpStream::from)
    }

    /// Returns the connection, for bytes that are no commands or replies.
    pub fn stream(&mut self) -> &mut dyn Stream {
        &mut *self.stream
    }

    /// Queues one command; nothing is sent before [`Client::flush`].
    pub fn queue(&mut self, args: &[&[u8]]) {
        encode_command(&mut self.out, args);
    }

    /// Sends the queued commands.
    pub fn flush(&mut self) -> io::Result<()> {
        let result = self.stream.write_all(&self.out).and_then(|()| self.stream.flush());
        self.out.clear();
        result
    }

    /// Returns the next reply or push message.
    pub fn read(&mut self) -> io::Result<Value> {
        loop {
            if let Some(value) = self.decoder.next().map_err(|e| io::Error::other(e.to_string()))? {
                return Ok(value);
            }
            // A read with a timeout also ends when a stopped process continues.
            let n = match self.stream.read(&mut self.chunk) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                read => read?,
            };
            if n == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if !self.has_tls && self.chunk[..n].starts_with(TLS_ALERT) {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "the server expects TLS on this port; use --tls or rediss://",
                ));
            }
            self.decoder.feed(&self.chunk[..n]);
        }
    }

    /// Sends the queued commands, and reads and discards this many replies. The first error reply is an `Err`.
    pub fn complete(&mut self, replies: usize) -> io::Result<()> {
        self.flush()?;
        (0..replies).try_for_each(|_| self.read()?.as_error().map_or(Ok(()), |error| Err(reply_error(error))))
    }

    /// Sends one command and returns its reply. An error reply is an `Ok` value.
    pub fn call<A: AsRef<[u8]>>(&mut self, args: &[A]) -> io::Result<Value> {
        let args: Vec<&[u8]> = args.iter().map(AsRef::as_ref).collect();
        self.queue(&args);
        self.flush()?;
        self.read()
    }

    /// Sends one command and returns its reply. An error reply is an `Err`.
    pub fn request<A: AsRef<[u8]>>(&mut self, args: &[A]) -> io::Result<Value> {
        match self.call(args)? {
            Value::Error(e) => Err(reply_error(&e)),
            reply => Ok(reply),
        }
    }

    /// Sends the words of a line as a command. Returns the reply as [`flat`] text, also if it is an error.
    pub fn call_line(&mut self, line: &str) -> io::Result<String> {
        self.call(&line.split(' ').collect::<Vec<_>>()).map(|reply| flat(&reply))
    }

    /// Like [`Client::call_line`], but an error reply is an `Err`.
    pub fn request_line(&mut self, line: &str) -> io::Result<String> {
        self.request(&line.split(' ').collect::<Vec<_>>()).map(|reply| flat(&reply))
    }

    /// Returns the reply to `TANIST STATUS`; `None` if the server refuses it, as Redis and Valkey do.
    pub fn status(&mut self) -> io::Result<Option<NodeStatus>> {
        Ok(NodeStatus::parse(&self.call(&Request::Status.words())?))
    }

    /// Returns the value of a directive; empty if the server does not report it.
    pub fn setting(&mut self, name: &str) -> io::Result<String> {
        Ok(fields(&self.call(&["CONFIG", "GET", name])?).remove(name).unwrap_or_default())
    }

    /// Configures a running member.
    pub fn configure(&mut self, configuration: &Configuration) -> io::Result<()> {
        configuration.commands().iter().try_for_each(|command| self.request(command).map(drop))
    }

    /// Returns the fields of `INFO <section>`.
    pub fn info(&mut self, section: &str) -> io::Result<Fields> {
        Ok(info_fields(&self.request(&["INFO", section])?))
    }

    /// Returns the `INFO` of a data node.
    pub fn describe(&mut self) -> io::Result<Info> {
        Ok(Info::read(&self.info("default")?)?)
    }

    /// Returns the `INFO` of a data node with a further section. Redis before 7 takes only one at a time.
    pub fn describe_with(&mut self, section: &str) -> io::Result<Info> {
        let mut fields = self.info("default")?;
        fields.extend(self.info(section)?);
        Ok(Info::read(&fields)?)
    }

    /// Returns the process of a node or a sentinel.
    pub fn process(&mut self) -> io::Result<Process> {
        Ok(Process::read(&self.info("default")?)?)
    }

    /// Returns the failovers that it has recorded; none if it does not report them.
    pub fn failovers(&mut self) -> FailoverInfo {
        let fields = self.info("failovers").unwrap_or_default();
        FailoverInfo::read(|name| fields.get(name).map(String::as_str))
    }
}

/// Time limit of [`connect`] for the connection and for each reply.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the host of `HOST:PORT` and its addresses. An IPv6 address may be in brackets.
fn lookup(address: &str) -> Result<(&str, Vec<SocketAddr>)> {
    let invalid = || format!("'{address}' is no address HOST:PORT");
    let parts = address
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host.trim_matches(['[', ']']), port.parse().ok()?)));
    let (host, port) = parts.with_context(invalid)?;
    Ok((host, blocking::lookup(host, port).with_context(invalid)?))
}

/// Returns the address of `HOST:PORT` that has worked last, or else its first one.
pub fn resolve(address: &str) -> Result<SocketAddr> {
    let (host, found) = lookup(address)?;
    tls::note_host_name(found[0].ip(), host);
    Ok(found[0])
}

/// Connects to a member and authenticates.
pub fn connect(address: &str, password: Option<&str>) -> Result<Client> {
    let (host, found) = lookup(address)?;
    blocking::to_host_at(host, found, MEMBER_TIMEOUT)
        .and_then(|stream| Client::over(stream, MEMBER_TIMEOUT)?.authenticated(password))
        .with_context(|| format!("cannot connect to {address}"))
}

/// Time limit of [`Login::login`] for the connection and for each reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Connects to a member that is known by a host name or an address.
pub trait Login {
    /// Connects to any of its addresses, and authenticates.
    fn login(&self, password: Option<&str>) -> Result<Client> {
        self.login_within(REPLY_TIMEOUT, password)
    }

    /// Like [`Login::login`], with this time limit for the connection and for each reply.
    fn login_within(&self, timeout: Duration, password: Option<&str>) -> Result<Client>;
}

impl Login for Endpoint {
    fn login_within(&self, timeout: Duration, password: Option<&str>) -> Result<Client> {
        let stream = blocking::to_host(&self.host, self.port, timeout)?;
        Ok(Client::over(stream, timeout)?.authenticated(password)?)
    }
}

/// Converts an error reply to an error: [`io::ErrorKind::PermissionDenied`] if authentication or permissions are
/// missing.
fn reply_error(error: &[u8]) -> io::Error {
    let is_denied = [&b"NOAUTH"[..], b"NOPERM", b"WRONGPASS"].iter().any(|word| error.starts_with(word));
    let kind = if is_denied { io::ErrorKind::PermissionDenied } else { io::ErrorKind::Other };
    // A server without `AUTH` repeats its arguments.
    let text = lossy(&error);
    let has_password = text.to_ascii_uppercase().replace('`', "'").starts_with("ERR UNKNOWN COMMAND 'AUTH'");
    io::Error::new(kind, if has_password { "ERR unknown command 'AUTH'".to_owned() } else { text })
}

fn lossy(bytes: &impl AsRef<[u8]>) -> String {
    String::from_utf8_lossy(bytes.as_ref()).into_owned()
}

/// Returns the text of a string, an error or an integer.
pub fn text(value: &Value) -> Option<String> {
    match value {
        Value::Simple(s) => Some(lossy(s)),
        Value::Error(s) => Some(lossy(s)),
        Value::Bulk(s) => Some(lossy(s)),
        Value::Int(n) => Some(n.to_string()),
        _ => None,
    }
}

/// Returns any reply as text, with spaces between the elements of an array. A missing value is empty.
pub fn flat(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Array(items) => items.iter().map(flat).collect::<Vec<_>>().join(" "),
        other => text(other).unwrap_or_else(|| format!("{other:?}")),
    }
}

/// Returns a reply as text for a message.
pub fn shown(value: &Value) -> String {
    match value {
        Value::Null => "(nil)".to_owned(),
        other => text(other).unwrap_or_else(|| "(not a string)".to_owned()),
    }
}

/// Returns the elements of an array, a set or a push message; empty for other values.
pub fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) | Value::Set(items) | Value::Push(items) => items,
        _ => &[],
    }
}

/// Returns the fields of a reply in the format of `INFO`.
pub fn info_fields(value: &Value) -> Fields {
    info::fields(&text(value).unwrap_or_default()).map(|(name, value)| (name.into(), value.into())).collect()
}

/// Returns the pairs of a map, or of a flat array of fields and values.
pub fn fields(value: &Value) -> Fields {
    match value {
        Value::Map(pairs) => pairs.iter().filter_map(|(k, v)| Some((text(k)?, text(v)?))).collect(),
        other => items(other).as_chunks().0.iter().filter_map(|[k, v]| Some((text(k)?, text(v)?))).collect(),
    }
}
