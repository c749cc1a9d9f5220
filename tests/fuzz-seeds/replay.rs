//! Runs each fuzz target on its inputs in `fuzz/seeds` and on seeded mutations of them, without libFuzzer.

use std::fs;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};

use tanist_types::Rng;

// The targets import `fuzz_target` under this name.
extern crate self as libfuzzer_sys;

#[path = "../../fuzz/fuzz_targets"]
mod targets {
    mod advice_files;
    mod aof_file;
    mod aof_manifest;
    mod archive_manifests;
    mod archive_segment;
    mod archive_time;
    mod cluster_bus;
    mod config_file;
    mod intset_bytes;
    mod json_path;
    mod json_value;
    mod link_frames;
    mod node_commands;
    mod node_restore;
    mod node_session;
    mod pack_bytes;
    mod proxy_cluster;
    mod proxy_session;
    mod rdb_restore;
    mod rdb_snapshot;
    mod resp_batch;
    mod resp_reply;
    mod sentinel_config;
    mod sentinel_messages;
    mod tls_chain;
}

/// Number of mutations of each input.
const MUTATIONS: usize = 200;

/// Turns a fuzz target into a test.
macro_rules! fuzz_target {
    (|$data:ident: &str| $body:block) => {
        fuzz_target!(|bytes: &[u8]| {
            let $data = &*String::from_utf8_lossy(bytes);
            $body
        });
    };
    (|$data:ident: &[u8]| $body:block) => {
        #[test]
        fn seeds_pass() {
            crate::replay(module_path!(), |$data| $body);
        }
    };
}
use fuzz_target;

/// Returns the files in a directory of `fuzz`.
fn files(directory: &str) -> Vec<PathBuf> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fuzz").join(directory);
    let entries = fs::read_dir(path).unwrap_or_else(|error| panic!("fuzz/{directory}: {error}"));
    entries.map(|entry| entry.unwrap().path()).collect()
}

fn replay(module: &str, target: fn(&[u8])) {
    let seeds = files(&format!("seeds/{}", module.rsplit("::").next().unwrap()));
    assert!(!seeds.is_empty(), "{module} has no seeds");
    for path in seeds {
        let (seed, mut rng) = (fs::read(&path).unwrap(), Rng::from_seed(1));
        let mutations = (0..MUTATIONS).map(|_| mutated(seed.clone(), &mut rng));
        for input in [seed.clone()].into_iter().chain(mutations) {
            assert!(
                catch_unwind(|| target(&input)).is_ok(),
                "from {}: {}",
                path.display(),
                input.escape_ascii()
            );
        }
    }
}

/// Cuts the input, or replaces up to two of its bytes by up to two others.
fn mutated(mut input: Vec<u8>, rng: &mut Rng) -> Vec<u8> {
    let mut below = |limit: usize| rng.next_u64() as usize % limit;
    let start = below(input.len() + 1);
    let end = if below(8) == 0 { input.len() } else { input.len().min(start + below(3)) };
    input.splice(start..end, (0..below(3)).map(|_| below(256) as u8));
    input
}

#[test]
fn every_target_is_replayed() {
    for path in files("fuzz_targets") {
        let line = format!("mod {};", path.file_stem().unwrap().display());
        assert!(include_str!("replay.rs").contains(&line), "add `{line}` to the targets");
    }
}
