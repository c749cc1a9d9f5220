//! Checks a client's chain against an authority. The input has their certificates, the authority first, each after a length of
//! two bytes. A mutation cannot sign, so an accepted certificate must be one of the seeds, or the trusted one itself.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use std::time::Duration;
use tanist_runtime::tls::accepts_client;

const SEEDS: [&[u8]; 2] =
    [include_bytes!("../seeds/tls_chain/version-1"), include_bytes!("../seeds/tls_chain/constrained-issuer")];
/// A time at which the seeds are valid.
const NOW: Duration = Duration::from_secs(1_900_000_000);

fn certificates(mut input: &[u8]) -> Vec<&[u8]> {
    let mut all = Vec::new();
    while let Some((length, rest)) = input.split_first_chunk() {
        let (der, rest) = rest.split_at(rest.len().min(u16::from_be_bytes(*length).into()));
        all.push(der);
        input = rest;
    }
    all
}

fuzz_target!(|input: &[u8]| {
    let all = certificates(input);
    let Some((authority, chain)) = all.split_first() else { return };
    if accepts_client(authority, chain, NOW) {
        assert!(chain[0] == *authority || SEEDS.iter().any(|seed| certificates(seed).contains(&chain[0])));
    } else {
        assert!(!SEEDS.contains(&input));
    }
});
