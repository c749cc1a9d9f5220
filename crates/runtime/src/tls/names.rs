//! The host names behind the addresses that a program connects to. A certificate may be for either.

use rustls_pki_types::ServerName;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

static NAMES: Mutex<BTreeSet<(IpAddr, String)>> = Mutex::new(BTreeSet::new());

/// Records that the user, or a server that was verified, has named a host that has this address.
pub fn note_host_name(address: IpAddr, name: &str) {
    NAMES.lock().unwrap_or_else(PoisonError::into_inner).insert((address, name.to_owned()));
}

/// The recorded names of a server that was reached by its address.
pub(super) fn of(server: &ServerName<'_>) -> Vec<ServerName<'static>> {
    let names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let names = names.iter().filter(|(address, _)| ServerName::from(*address) == *server);
    names.filter_map(|(_, name)| ServerName::try_from(name.clone()).ok()).collect()
}
