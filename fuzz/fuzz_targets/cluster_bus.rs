//! Bytes on the bus of a cluster, before and after a handshake, the content of nodes.conf, and the ledger of moves.
//!
//! Without the password, nothing may change. Whatever a node with it sends, the file that results must load again.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use std::time::Duration;
use tanist_cluster::{Action, Cluster, Settings, Viewer};
use tanist_resp::encode_command;
use tanist_types::{Now, Rng};

const OTHER: &[u8] = b"bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const FILE: &[u8] = b"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa h:1@2 myself,master - 0 0 1 connected 0-9\n\
    bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb h:3@4 master - 0 0 2 connected 10-19\n";

fn open(file: &[u8], passwords: Vec<Vec<u8>>) -> Option<Cluster> {
    let settings = Settings {
        passwords,
        node_timeout: Duration::from_secs(1),
        max_payload: 1024,
        ..Settings::default()
    };
    Cluster::open(file, settings, Rng::from_seed(1), Now::default()).ok()
}

fuzz_target!(|data: &[u8]| {
    let Some((&mode, input)) = data.split_first() else { return };
    let (now, has_password) = (Now::default(), mode % 4 == 0);
    let passwords = if has_password { vec![b"secret".to_vec()] } else { Vec::new() };
    let Some(mut cluster) = open(if mode % 4 == 1 { input } else { FILE }, passwords) else { return };
    cluster.start(std::iter::empty(), now);
    if cluster.apply_ledger_entry(input, now).is_some() {
        let ledger = cluster.encode_ledger();
        cluster.load_ledger(ledger.as_deref().map(str::as_bytes), now);
        assert_eq!(cluster.encode_ledger(), ledger);
    }
    let (before, link) =
        (cluster.describe_nodes(Viewer::default()), cluster.accept([10, 0, 0, 1].into(), None, now));
    let mut bytes = Vec::new();
    if has_password {
        bytes.extend_from_slice(input);
    } else if mode % 4 > 1 {
        // Lines of words reach the messages sooner than raw bytes.
        let purpose = ["control", "meet", "messages", "move"][usize::from(mode / 4 % 4)];
        encode_command(&mut bytes, &[b"HELLO", OTHER, OTHER, OTHER, purpose.as_bytes()]);
        for line in input.split(|byte| *byte == b'\n').take(8) {
            encode_command(&mut bytes, &line.split(|byte| *byte == b' ').collect::<Vec<_>>());
        }
    }
    bytes.chunks(usize::from(mode) + 1).for_each(|chunk| cluster.received(link, chunk, now));
    assert!(!has_password || cluster.describe_nodes(Viewer::default()) == before);
    cluster.saved(Ok(()), now);
    for action in cluster.take_actions(now) {
        if let Action::Save { text, .. } = action {
            assert!(open(text.as_bytes(), Vec::new()).is_some(), "{text}");
        }
    }
});
