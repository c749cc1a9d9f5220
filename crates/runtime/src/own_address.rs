//! The address at which other members reach this process.
//!
//! A member announces the local address of its own connections. The kernel chooses the first address of an interface for
//! those, also if `bind` has only the second one.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

/// The address of each entry of `bind` that has had a listener. An entry can be a name, or optional.
static BOUND: Mutex<BTreeMap<String, IpAddr>> = Mutex::new(BTreeMap::new());

/// Records the address of the listener for an entry of `bind`.
pub(crate) fn note_bound(entry: &str, ip: IpAddr) {
    BOUND.lock().unwrap_or_else(PoisonError::into_inner).insert(entry.to_owned(), ip);
}

/// Returns the address to announce instead of `local`, the local address of a connection, if `bind` does not include that.
#[must_use]
pub fn instead_of(local: IpAddr, bind: &[String]) -> Option<IpAddr> {
    let known = BOUND.lock().unwrap_or_else(PoisonError::into_inner);
    let bound: Vec<IpAddr> =
        bind.iter().filter_map(|entry| known.get(entry).copied().or_else(|| entry.parse().ok())).collect();
    choose(local.to_canonical(), &bound)
}

fn choose(local: IpAddr, bound: &[IpAddr]) -> Option<IpAddr> {
    if bound.iter().any(|ip| *ip == local || ip.is_unspecified() && ip.is_ipv4() == local.is_ipv4()) {
        return None;
    }
    // On another host, a loopback address would lead to another member.
    let usable =
        bound.iter().copied().filter(|ip| !ip.is_unspecified() && (local.is_loopback() || !ip.is_loopback()));
    usable.min_by_key(|ip| (ip.is_loopback(), ip.is_ipv4() != local.is_ipv4()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bound_address_replaces_one_without_a_listener() {
        for (local, bind, expected) in [
            ("10.0.0.1", "10.0.0.11", "10.0.0.11"),
            ("10.0.0.1", "127.0.0.1 fd00::1 10.0.0.11", "10.0.0.11"),
            ("127.0.0.1", "127.0.0.2", "127.0.0.2"),
            ("127.0.0.1", "127.0.0.2 10.0.0.11", "10.0.0.11"),
            ("fd00::1", "10.0.0.11", "10.0.0.11"),
            ("10.0.0.1", "10.0.0.11 10.0.0.1", ""),
            ("10.0.0.1", "0.0.0.0 fd00::1", ""),
            ("10.0.0.1", "127.0.0.1", ""),
            ("10.0.0.1", "-10.0.0.99", ""),
        ] {
            let bind: Vec<String> = bind.split(' ').map(str::to_owned).collect();
            assert_eq!(instead_of(local.parse().unwrap(), &bind), expected.parse().ok(), "{local} {bind:?}");
        }
    }

    #[test]
    fn optional_entry_counts_once_it_has_a_listener() {
        let (local, bind) = ([127, 0, 0, 1].into(), ["-127.0.0.77".to_owned()]);
        assert_eq!(instead_of(local, &bind), None);
        crate::listen::tcp(&bind, 0, 1).unwrap();
        assert_eq!(instead_of(local, &bind), Some([127, 0, 0, 77].into()));
    }
}
