//! The address at which a sentinel reaches the primary. A replica needs it while the name server is down, slow or outdated.

use std::net::IpAddr;
use std::time::Duration;
use tanist_types::Mono;

/// After this time, another server may have that address. Sentinels repeat it while the link is down.
const LIFETIME: Duration = Duration::from_secs(5);

/// The last `TANIST LOCATE`.
#[derive(Debug)]
pub(crate) struct Located {
    pub(crate) host: String,
    pub(crate) ip: IpAddr,
    pub(crate) at: Mono,
}

impl Located {
    /// Returns the address, if it is a recent one of this host.
    pub(crate) fn ip_of(&self, host: &str, now: Mono) -> Option<IpAddr> {
        (self.host.eq_ignore_ascii_case(host) && now.since(self.at) < LIFETIME).then_some(self.ip)
    }
}
