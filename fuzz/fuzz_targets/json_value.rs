//! Untrusted documents, as text and as CBOR. The text of an accepted one is canonical.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_collections::Seed;
use tanist_json::{Precision, from_cbor, parse};

fuzz_target!(|data: &[u8]| {
    let seed = Seed::new([1, 2]);
    let read =
        [parse(data, Precision::FP64, seed), parse(data, Precision::FP16, seed), from_cbor(data, seed)];
    for value in read.into_iter().flatten() {
        let text = value.view().to_text();
        assert_eq!(text.len(), value.view().text_len());
        assert_eq!(parse(&text, Precision::FP64, seed).expect("valid text").view().to_text(), text);
    }
});
