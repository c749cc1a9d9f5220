//! The names under which a page is served. A foreign website can point its own name at this server, and then read the page.

use std::net::IpAddr;

/// No website can register a name with one of these endings.
const PRIVATE_ENDINGS: [&str; 5] = [".localhost", ".local", ".internal", ".home.arpa", ".svc"];

/// The accepted values of the header `Host`.
#[derive(Clone, Debug)]
pub enum Hosts {
    /// All of them.
    Any,
    /// IP addresses, names that are not public, and these. Ports are ignored.
    PrivateAnd(Vec<String>),
}

impl Hosts {
    /// Returns whether a request names an accepted host. One without that header is not from a browser.
    pub(super) fn admit(&self, request: &[u8]) -> bool {
        let Hosts::PrivateAnd(listed) = self else { return true };
        let request = String::from_utf8_lossy(request).to_ascii_lowercase();
        request.lines().filter_map(|line| line.strip_prefix("host:")).map(name_of).all(|name| {
            !name.contains('.')
                || name.parse::<IpAddr>().is_ok()
                || PRIVATE_ENDINGS.iter().any(|ending| name.ends_with(ending))
                || listed.iter().any(|host| name_of(host).eq_ignore_ascii_case(name))
        })
    }
}

/// Returns a host without its port. Of an IPv6 address, a part without a dot remains.
fn name_of(host: &str) -> &str {
    host.trim().split(':').next().unwrap_or_default().trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_names_are_accepted_only_if_listed() {
        let hosts = Hosts::PrivateAnd(vec!["Status.example.com:80".into()]);
        let admits = |host| hosts.admit(format!("GET / HTTP/1.1\r\nHOST: {host}\r\n\r\n").as_bytes());
        assert_eq!(
            ["localhost:8080", "10.0.0.1", "[::1]:80", "db.internal", "status.example.com.:1"].map(admits),
            [true; 5]
        );
        assert_eq!(
            ["example.com", "localhost.example.com:8080", "127.0.0.1.example.com"].map(admits),
            [false; 3]
        );
    }
}
