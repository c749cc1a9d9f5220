//! Checks the hello messages of other sentinels: unlike a node, a sentinel adopts their epochs and monitors their
//! addresses.

use crate::links::Addr;
use tanist_protocol::Address;

/// A hello whose host names can be resolved.
pub(crate) type Hello = tanist_protocol::Hello<Addr>;

/// Parses a message. Returns `None` unless it is a hello with an epoch and usable addresses.
pub(crate) fn parse_hello(message: &[u8]) -> Option<Hello> {
    let tanist_protocol::Hello { addr, run_id, epoch, group, primary, config_epoch } =
        tanist_protocol::Hello::parse(message).filter(|hello| hello.epoch.is_some())?;
    Some(Hello { addr: usable(&addr)?, run_id, epoch, group, primary: usable(&primary)?, config_epoch })
}

/// Returns an address from another sentinel, if it can be monitored and saved.
pub(crate) fn usable(Address { host, port }: &Address) -> Option<Addr> {
    let plain = !host.is_empty() && host.len() < 256 && host.bytes().all(|b| b.is_ascii_graphic());
    (*port != 0 && plain).then(|| Addr::new(host, *port))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "000102030405060708090a0b0c0d0e0f10111213";

    #[test]
    fn valid_hello_has_its_addresses() {
        let text = format!("127.0.0.1,26379,{ID},3,mymaster,127.0.0.1,6379,2");
        let hello = parse_hello(text.as_bytes()).unwrap();
        assert_eq!(
            (hello.addr, hello.primary),
            (Addr::new("127.0.0.1", 26379), Addr::new("127.0.0.1", 6379))
        );
    }

    #[test]
    fn invalid_hellos_are_rejected() {
        for bad in [
            String::new(),
            ",,,,,,,".into(),
            format!("127.0.0.1,26379,{ID},3,mymaster,127.0.0.1,6379"),
            format!("127.0.0.1,26379,{ID},3,mymaster,127.0.0.1,6379,2,9"),
            format!("127.0.0.1,0,{ID},3,mymaster,127.0.0.1,6379,2"),
            format!("127.0.0.1,26379,{ID},-3,mymaster,127.0.0.1,6379,2"),
            format!("127.0.0.1,26379,{ID},99999999999999999999,mymaster,127.0.0.1,6379,2"),
            format!("a b,26379,{ID},3,mymaster,127.0.0.1,6379,2"),
            "127.0.0.1,26379,xyz,3,mymaster,127.0.0.1,6379,2".into(),
        ] {
            assert_eq!(parse_hello(bad.as_bytes()), None, "{bad}");
        }
        assert_eq!(parse_hello(b"\xff\xfe"), None);
    }
}
