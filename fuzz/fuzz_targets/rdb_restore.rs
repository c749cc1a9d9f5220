//! `RESTORE` payloads of malicious clients. The checksum is also corrected, since the fuzzer could not
//! produce it.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_rdb::{Crc64, Payload};

fuzz_target!(|data: &[u8]| {
    read(data);
    let mut payload = data.to_vec();
    payload.extend_from_slice(&10u16.to_le_bytes());
    let crc = Crc64::of(&payload);
    payload.extend_from_slice(&crc.to_le_bytes());
    read(&payload);
});

/// Reads all parts, up to the first error.
fn read(payload: &[u8]) {
    if let Ok(mut payload) = Payload::open(payload, 1 << 20) {
        while let Ok(Some(_)) = payload.next_part() {}
    }
}
