//! A name server that knows the members of a group, and that can stop replying.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use tanist_local::group::Layout;
use tanist_local::links::OBSERVER;

/// Where programs find the name server.
const CONFIGURATION: &str = "/etc/resolv.conf";

/// There is one name server in a process.
static IS_STALLED: AtomicBool = AtomicBool::new(false);

/// Starts the name server at the address of this process, for all programs that are started later. Their mounts must
/// belong to this process alone.
pub(super) fn start(layout: &Layout) -> Result<()> {
    let socket = UdpSocket::bind((OBSERVER, 53)).context("cannot start a name server")?;
    let path = layout.dir.join("resolv.conf");
    fs::write(&path, format!("nameserver {OBSERVER}\noptions timeout:5 attempts:2\n"))?;
    if let Ok(link) = fs::read_link(CONFIGURATION) {
        // Its target was in /run, which is empty.
        let target = Path::new("/etc").join(link);
        if !target.exists() {
            fs::create_dir_all(target.parent().context("no directory")?)?;
            fs::write(target, "")?;
        }
    }
    let status = Command::new("mount").arg("--bind").arg(path).arg(CONFIGURATION).status()?;
    ensure!(status.success(), "cannot replace {CONFIGURATION}");
    let names: BTreeMap<String, Ipv4Addr> = layout.members.iter().map(|m| (m.label(), m.ip)).collect();
    thread::spawn(move || {
        let mut query = [0; 512];
        while let Ok((len, from)) = socket.recv_from(&mut query) {
            if !IS_STALLED.load(Ordering::Relaxed)
                && let Some(reply) = reply(&query[..len], &names)
            {
                // A lost reply is requested again.
                let _ = socket.send_to(&reply, from);
            }
        }
    });
    Ok(())
}

/// Lets all lookups wait until it replies again.
pub(super) fn stall(is_stalled: bool) {
    IS_STALLED.store(is_stalled, Ordering::Relaxed);
}

/// Replies to a query with one question (RFC 1035, section 4). `None` if it is malformed.
fn reply(query: &[u8], names: &BTreeMap<String, Ipv4Addr>) -> Option<Vec<u8>> {
    const HEADER: usize = 12;
    const ADDRESS: [u8; 4] = [0, 1, 0, 1];
    let mut name = Vec::new();
    let mut at = HEADER;
    while let len @ 1.. = usize::from(*query.get(at)?) {
        name.push(String::from_utf8_lossy(query.get(at + 1..at + 1 + len)?));
        at += 1 + len;
    }
    let question = query.get(HEADER..at + 5)?;
    let ip = names.get(&name.join("."));
    let found = ip.filter(|_| question.ends_with(&ADDRESS));
    // A reply with recursion; without an error, or with "no such name".
    let flags = [0x81, if ip.is_some() { 0x80 } else { 0x83 }];
    let mut reply =
        [&query[..2], &flags, &[0, 1, 0, u8::from(found.is_some()), 0, 0, 0, 0], question].concat();
    if let Some(ip) = found {
        // The name of the question, a type and a class, no caching, and the length of the address.
        reply.extend([&[0xc0, HEADER as u8][..], &ADDRESS, &[0, 0, 0, 0, 0, 4], &ip.octets()].concat());
    }
    Some(reply)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(name: &str, kind: u8) -> Vec<u8> {
        let names = BTreeMap::from([("node-1".to_owned(), Ipv4Addr::new(10, 0, 0, 1))]);
        let mut query = vec![7, 8, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, name.len() as u8];
        query.extend(name.as_bytes());
        query.extend([0, 0, kind, 0, 1]);
        reply(&query, &names).unwrap()
    }

    #[test]
    fn known_names_have_one_address() {
        let (address, other_kind, unknown) = (ask("node-1", 1), ask("node-1", 28), ask("node-2", 1));
        assert_eq!(address[..8], [7, 8, 0x81, 0x80, 0, 1, 0, 1]);
        assert!(address.ends_with(&[0, 4, 10, 0, 0, 1]));
        assert_eq!(other_kind[3..8], [0x80, 0, 1, 0, 0], "the name exists");
        assert_eq!(unknown[3..8], [0x83, 0, 1, 0, 0]);
        assert_eq!(reply(&[0; 12], &BTreeMap::new()), None);
    }
}
