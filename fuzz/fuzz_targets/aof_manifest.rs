//! Manifests that people edited: whatever is accepted must be written so that it is read again unchanged.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_aof::{BaseFormat, Manifest};

fuzz_target!(|data: &[u8]| {
    let Ok(mut manifest) = Manifest::parse(data) else { return };
    let base =
        tanist_aof::FileNames::of("appendonly.aof", &manifest, Vec::new()).new_base(BaseFormat::Snapshot);
    manifest.replace_base(base, 2);
    assert_eq!(Manifest::parse(&manifest.encode()), Ok(manifest));
});
