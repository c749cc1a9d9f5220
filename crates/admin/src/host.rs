//! The host on which a command runs: its addresses and its systemd services.

use std::io;
use std::net::{IpAddr, Ipv6Addr, UdpSocket};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_runtime::connect::blocking;
use tanist_topology::Endpoint;

/// Returns the addresses of a host name; empty if it has none.
pub(crate) fn addresses(host: &str) -> Vec<IpAddr> {
    blocking::lookup(host, 0).into_iter().flatten().map(|address| address.ip()).collect()
}

/// Whether the name or address belongs to this host.
pub(crate) fn is_local(host: &str) -> bool {
    addresses(host).into_iter().any(|ip| ip.is_loopback() || sends_from(ip).is_ok_and(|source| source == ip))
}

/// Returns the source address of packets to `ip`, which is `ip` only if this host has it. No packet is sent. A successful `bind`
/// proves nothing, because `ip_nonlocal_bind` allows every address.
fn sends_from(ip: IpAddr) -> io::Result<IpAddr> {
    // IPv4 would choose the first address of the interface, and has no route from a foreign one. IPv6 has such a route, but
    // chooses the destination itself if it can.
    let socket = UdpSocket::bind((if ip.is_ipv4() { ip } else { Ipv6Addr::UNSPECIFIED.into() }, 0))?;
    socket.connect((ip, socket.local_addr()?.port()))?;
    Ok(socket.local_addr()?.ip())
}

/// Returns the address from which this host would connect to a member. Nothing is sent.
pub(crate) fn source_towards(member: &Endpoint) -> Option<IpAddr> {
    let target = *addresses(&member.host).first()?;
    let any: IpAddr = if target.is_ipv4() { [0; 4].into() } else { [0_u8; 16].into() };
    let socket = std::net::UdpSocket::bind((any, 0)).ok()?;
    socket.connect((target, member.port)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Whether two names or addresses have an address in common.
pub(crate) fn is_same(a: &str, b: &str) -> bool {
    if a.eq_ignore_ascii_case(b) {
        return true;
    }
    let of_a = addresses(a);
    addresses(b).iter().any(|ip| of_a.contains(ip))
}

/// Whether both are the address of one member, possibly once by name.
pub(crate) fn is_same_member(a: &Endpoint, b: &Endpoint) -> bool {
    a.port == b.port && is_same(&a.host, &b.host)
}

/// Whether an operator's `HOST[:PORT]`, with port 0 if it has none, names a member. The printed form of an IPv6 member, such as
/// `fd00::4:6379`, is itself an address, and so was parsed as a host.
pub(crate) fn names(given: &Endpoint, member: &Endpoint) -> bool {
    given.host == member.to_string()
        || [0, member.port].contains(&given.port) && is_same(&given.host, &member.host)
}

/// Runs `systemctl`.
pub(crate) fn systemctl(args: &[&str]) -> Result<()> {
    let output = Command::new("systemctl").args(args).output().context("cannot run systemctl")?;
    if !output.status.success() {
        bail!("systemctl {}: {}", args.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

/// Waits for the end of a service that is being stopped. Returns whether it has ended in time.
pub(crate) fn stops_within(service: &str, limit: Duration) -> bool {
    let start = Instant::now();
    let state = || Command::new("systemctl").args(["is-active", service]).output();
    while state().is_ok_and(|state| matches!(state.stdout.trim_ascii(), b"active" | b"deactivating")) {
        if start.elapsed() > limit {
            return false;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    true
}

/// Returns the service of the package that runs this process, if one does.
pub(crate) fn service_of(pid: u32) -> Option<String> {
    service_in(&std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?)
}

fn service_in(control_groups: &str) -> Option<String> {
    let is_ours = |name: &&str| {
        let kind = name.strip_suffix(".service").and_then(|name| name.split('@').next());
        matches!(kind, Some("tanist-server" | "tanist-sentinel"))
    };
    control_groups.lines().filter_map(|line| line.rsplit('/').next()).find(is_ours).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_host_is_recognized() {
        assert!(is_local("127.0.0.1") && is_local("localhost"));
        assert!(!is_local("192.0.2.1"), "an address for documentation");
        assert!(is_same("localhost", "127.0.0.1") && !is_same("127.0.0.2", "127.0.0.1"));
    }

    #[test]
    fn ipv6_member_is_named_by_its_printed_form() {
        for port in [6379, 26379] {
            let member = Endpoint::new("fd00::4", port);
            let is_named = |text: &str| names(&Endpoint::parse(text, 0).unwrap(), &member);
            assert!([&member.to_string(), &format!("[fd00::4]:{port}"), "fd00::4"].into_iter().all(is_named));
            assert!(!["fd00::4:6380", "fd00::4:26380", "fd00::5"].into_iter().any(is_named));
        }
    }

    #[test]
    fn only_services_of_the_package_are_found() {
        let second = "0::/system.slice/system-tanist\\x2dserver.slice/tanist-server@second.service\n";
        assert_eq!(service_in(second).as_deref(), Some("tanist-server@second.service"));
        assert_eq!(service_in("0::/system.slice/ssh.service\n"), None);
        assert_eq!(service_in("0::/system.slice/tanist-backup.service\n"), None);
    }
}
