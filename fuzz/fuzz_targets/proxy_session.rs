//! The bytes of a client and of its nodes in a session of the proxy. `|` separates the steps, and the first byte of each is its kind.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_proxy_core::{Interruption, Session, Suspects};
use tanist_types::{Id, Mono};

fuzz_target!(|data: &[u8]| {
    let mut session = Session::new(Id::from_bytes([1; 20]), Mono::ZERO);
    session.connected(Mono::ZERO);
    for (kind, bytes) in data.split(|byte| *byte == b'|').filter_map(<[u8]>::split_first) {
        let mut result = Ok(());
        match kind {
            b'C' => session.client_sent(bytes, Mono::ZERO),
            b'S' => session.shed(),
            b'E' if session.client_ended(Mono::ZERO).is_err() => return,
            b'E' => {}
            b'L' => result = Err(Interruption::Lost),
            _ => result = session.node_sent(bytes, &Suspects::default(), Mono::ZERO),
        }
        session.wrote_to_client(session.for_client().len() / 2);
        session.wrote_to_node(session.for_node().len());
        assert!(session.buffered() <= 5 * data.len(), "a length alone must not take memory");
        match result.map_err(|why| session.disconnected(why, Mono::ZERO)) {
            Ok(()) => {}
            Err(Ok(())) => session.connected(Mono::ZERO),
            Err(Err(_)) => return,
        }
    }
});
