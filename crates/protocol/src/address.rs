//! The address of a node or a sentinel in a message.

use crate::BadRequest;
use std::fmt;
use std::net::IpAddr;

/// A host and a port.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Address {
    /// A host name or IP address, unresolved.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl Address {
    /// Parses two arguments of a command that name a primary.
    ///
    /// # Errors
    /// If the port is out of range, or the host is empty, too long, or contains spaces or control characters. A URL is
    /// refused too, because the address appears in the log.
    pub fn from_arguments(host: &[u8], port: &[u8]) -> Result<Address, BadRequest> {
        let port = tanist_resp::number::parse_i64(port).and_then(|port| u16::try_from(port).ok());
        let port = port.ok_or(BadRequest::Port)?;
        let host = std::str::from_utf8(host).map_err(|_| BadRequest::Host)?;
        if host.is_empty()
            || host.len() > 255
            || host.bytes().any(|b| b.is_ascii_control() || b" @".contains(&b))
            || host.contains("://")
        {
            return Err(BadRequest::Host);
        }
        Ok(Address { host: host.to_owned(), port })
    }

    /// Parses two fields of a message. Any host is accepted, and so is port 0.
    #[must_use]
    pub fn from_fields(host: &str, port: &str) -> Option<Address> {
        Some(Address { host: host.to_owned(), port: port.parse().ok()? })
    }
}

/// Returns whether connections to this address stay on the host, on whichever one they begin. Those to 0.0.0.0 and `::` do.
#[must_use]
pub fn stays_on_host(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback() || ip.is_unspecified()
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}
