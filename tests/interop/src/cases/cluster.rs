//! Clusters of Tanist nodes, with the tools and the files of Redis and Valkey.

use anyhow::{Result, ensure};
use tanist_local::{Directory, Server, TIMEOUT};

use super::tools::{run, tool};
use crate::server::{Kind, eventually, free_port, start};

const KEYS: usize = 30;

fn node(kind: &Kind) -> Result<Server> {
    let bus = free_port().to_string();
    start(kind, &["--cluster-enabled", "yes", "--cluster-port", &bus, "--appendonly", "yes"])
}

/// Runs `redis-cli --cluster` of the peer, and returns its output.
fn manage(peer: &Kind, words: &[&str]) -> Result<String> {
    run(tool(peer, "cli"), &[&["--cluster-yes", "--cluster"], words].concat())
}

/// Sends a command with the peer's `redis-cli`, which follows redirects.
fn send(peer: &Kind, to: &Server, words: &[&str]) -> Result<String> {
    let output = run(tool(peer, "cli"), &[&["-c", "-p", &to.addr.port().to_string()], words].concat())?;
    Ok(output.trim().to_owned())
}

fn await_up(nodes: &[Server]) -> Result<()> {
    let expected = ["cluster_state:ok\r".to_owned(), format!("cluster_known_nodes:{}\r", nodes.len())];
    nodes.iter().try_for_each(|node| {
        eventually("the cluster is up", || {
            let info = node.request("CLUSTER INFO")?;
            Ok(expected.iter().all(|line| info.contains(line)))
        })
    })
}

/// Creates a cluster of three nodes with the peer's tool, and writes keys to all of them.
fn create(kind: &Kind, peer: &Kind) -> Result<Vec<Server>> {
    let nodes = (0..3).map(|_| node(kind)).collect::<Result<Vec<_>>>()?;
    let [a, b, c] = [0, 1, 2].map(|i| nodes[i].addr.to_string());
    manage(peer, &["create", &a, &b, &c])?;
    await_up(&nodes)?;
    for i in 0..KEYS {
        let reply = send(peer, &nodes[0], &["SET", &format!("key:{i}"), &i.to_string()])?;
        ensure!(reply == "OK", "SET: {reply}");
    }
    Ok(nodes)
}

fn require_keys(peer: &Kind, entry: &Server) -> Result<()> {
    for i in 0..KEYS {
        let value = send(peer, entry, &["GET", &format!("key:{i}")])?;
        ensure!(value == i.to_string(), "key:{i} is {value}");
    }
    Ok(())
}

/// Moves some slots to the last node, which has this id, repairs an interrupted move, and empties the node again.
fn reshard(peer: &Kind, nodes: &[Server], id: &str) -> Result<()> {
    let (first, source) = (nodes[0].addr.to_string(), nodes[0].request("CLUSTER MYID")?);
    let await_agreement = || eventually("the nodes agree", || Ok(manage(peer, &["check", &first]).is_ok()));
    manage(
        peer,
        &["reshard", &first, "--cluster-from", &source, "--cluster-to", id, "--cluster-slots", "250"],
    )?;
    ensure!(nodes[3].request("DBSIZE")? != "0", "no key has moved");
    await_agreement()?;
    // The slot of key:0.
    nodes[3].request(&format!("CLUSTER SETSLOT 2592 IMPORTING {source}"))?;
    nodes[0].request(&format!("CLUSTER SETSLOT 2592 MIGRATING {id}"))?;
    manage(peer, &["fix", &first])?;
    await_agreement()?;
    require_keys(peer, &nodes[1])?;
    manage(peer, &["rebalance", &first, "--cluster-weight", &format!("{id}=0")])?;
    await_agreement()?;

    let outside = start(peer, &[])?;
    outside.request("SET imported 1")?;
    manage(peer, &["import", &first, "--cluster-from", &outside.addr.to_string()])?;
    ensure!(send(peer, &nodes[0], &["GET", "imported"])? == "1", "the key was not imported");
    Ok(())
}

/// `redis-cli --cluster` creates, checks, calls, saves, grows, reshards and shrinks a cluster.
pub(super) fn managed_by_their_tool(ours: &Kind, theirs: &Kind) -> Result<()> {
    let mut nodes = create(ours, theirs)?;
    let first = nodes[0].addr.to_string();
    let report = manage(theirs, &["check", &first, "--cluster-search-multiple-owners"])?;
    ensure!(report.contains(&format!("[OK] {KEYS} keys in 3 ")), "{report}");
    let replies = manage(theirs, &["call", &first, "ECHO", "everywhere"])?;
    ensure!(replies.matches(": everywhere").count() == 3, "{replies}");

    let backups = Directory::new("cluster-backup")?;
    manage(theirs, &["backup", &first, &backups.to_string_lossy()])?;
    let mut saved = 0;
    for file in std::fs::read_dir(&*backups)? {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "rdb") {
            let mut reader = start(theirs, &[])?;
            std::fs::copy(path, reader.dir.join("dump.rdb"))?;
            reader.restart(TIMEOUT)?;
            saved += reader.request("DBSIZE")?.parse::<usize>()?;
        }
    }
    ensure!(saved == KEYS, "the backups have {saved} keys");

    nodes.push(node(ours)?);
    manage(theirs, &["add-node", &nodes[3].addr.to_string(), &first])?;
    await_up(&nodes)?;
    require_keys(theirs, &nodes[3])?;
    let id = nodes[3].request("CLUSTER MYID")?;
    reshard(theirs, &nodes, &id)?;
    manage(theirs, &["del-node", &first, &id])?;
    nodes.pop();
    await_up(&nodes)?;
    require_keys(theirs, &nodes[1])
}

/// Tanist starts on the files of a stopped cluster, and keeps its ids, slots and keys.
pub(super) fn continued_from_their_files(ours: &Kind, theirs: &Kind) -> Result<()> {
    let mut nodes = create(theirs, theirs)?;
    let ids =
        |nodes: &[Server]| nodes.iter().map(|node| node.request("CLUSTER MYID")).collect::<Result<Vec<_>>>();
    let before = ids(&nodes)?;
    for node in &mut nodes {
        node.request("CLUSTER SAVECONFIG")?;
        node.process.kill();
    }
    for node in &mut nodes {
        node.replace_program(&ours.program);
        node.restart(TIMEOUT)?;
    }
    await_up(&nodes)?;
    ensure!(ids(&nodes)? == before, "the nodes have other ids");
    require_keys(theirs, &nodes[2])
}
