//! Finds the primary of a slot as cluster clients do: from the redirect for a key of that slot.

use std::io;
use std::net::SocketAddr;

use tanist_client::{Client, Value};
use tanist_types::HashSlot;

use super::finder::parse_addr;

/// Returns a hash tag of a slot that begins with `prefix`.
pub fn hash_tag(prefix: &str, slot: u16) -> String {
    let is_right = |tag: &String| HashSlot::of(tag.as_bytes()).index() == usize::from(slot);
    (0..u32::MAX).map(|number| format!("{{{prefix}-{number}}}")).find(is_right).unwrap_or_default()
}

/// Returns the primary of a key, as the node at `asked` knows it.
pub(super) fn owner(client: &mut Client, asked: SocketAddr, key: &str) -> io::Result<Option<SocketAddr>> {
    Ok(named_in(&client.call(&["EXISTS", key])?, asked))
}

fn named_in(reply: &Value, asked: SocketAddr) -> Option<SocketAddr> {
    let Some(error) = reply.as_error() else { return Some(asked) };
    let (_slot, target) = std::str::from_utf8(error.strip_prefix(b"MOVED ")?).ok()?.split_once(' ')?;
    match target.rsplit_once(':')? {
        ("", port) => Some(SocketAddr::new(asked.ip(), port.parse().ok()?)),
        (host, port) => parse_addr(host, port),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirect_names_the_owner() {
        let asked = "10.0.0.1:1".parse().unwrap();
        let named = |error: &str| named_in(&Value::Error(error.into()), asked).map(|at| at.to_string());
        let expected = [Some("10.0.0.2:2"), Some("10.0.0.1:3"), None].map(|at| at.map(str::to_owned));
        assert_eq!(["MOVED 0 10.0.0.2:2", "MOVED 0 :3", "CLUSTERDOWN no"].map(named), expected);
        assert_eq!(named_in(&Value::Int(0), asked), Some(asked));
        assert_eq!(HashSlot::of(format!("drill:{}:1", hash_tag("x", 5461)).as_bytes()).index(), 5461);
    }
}
