//! Malicious or damaged snapshots, read in pieces.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_rdb::{Limits, Reader};

fuzz_target!(|data: &[u8]| {
    let mut reader = Reader::new(Limits { max_string: 1 << 20, databases: 16, checksum: true });
    for piece in data.chunks(17) {
        reader.feed(piece);
        loop {
            match reader.next_item() {
                Ok(Some(_)) => {}
                Ok(None) => break,
                Err(_) => return,
            }
        }
    }
    let _ = reader.finish();
});
