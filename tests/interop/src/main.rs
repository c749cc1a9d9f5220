//! Tests replication between Tanist and Redis or Valkey, in both directions, with real processes.
//!
//! `cargo run -p interop -- [--peer PROGRAM]... [--port FIRST] [--only WORD]` prints PASS or FAIL for each
//! case, then the totals. The exit status is 1 if any case failed. The default peer is `redis-server` in
//! `PATH`. The Tanist server is `TANIST_SERVER`, or the one built next to this program.

mod cases;
mod server;

use std::path::PathBuf;
use std::process::ExitCode;

use server::Kind;

fn main() -> ExitCode {
    let mut peers = Vec::new();
    let (mut port, mut only) = (21900, String::new());
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        let value = args.next();
        match (arg.as_str(), value) {
            ("--peer", Some(program)) => peers.push(PathBuf::from(program)),
            ("--port", Some(first)) => port = first.parse().unwrap_or(port),
            ("--only", Some(word)) => only = word,
            _ => {
                eprintln!("usage: interop [--peer PROGRAM]... [--port FIRST] [--only WORD]");
                return ExitCode::from(2);
            }
        }
    }
    if peers.is_empty() {
        peers.push("redis-server".into());
    }
    server::set_first_port(port);
    let ours = Kind { name: "tanist", program: our_server() };
    let (mut passed, mut failed) = (0, 0);
    let mut run = |peer: &Kind| {
        for (name, case) in cases::ALL.iter().filter(|(name, _)| name.contains(&only)) {
            match case(&ours, peer) {
                Ok(()) => {
                    passed += 1;
                    println!("PASS {}: {name}", peer.program.display());
                }
                Err(why) => {
                    failed += 1;
                    println!("FAIL {}: {name}: {why:#}", peer.program.display());
                }
            }
        }
    };
    for program in peers {
        run(&Kind { name: "peer", program });
    }
    println!("{passed} passed, {failed} failed");
    ExitCode::from(u8::from(failed > 0))
}

/// Returns the Tanist server to test.
fn our_server() -> PathBuf {
    if let Some(program) = std::env::var_os("TANIST_SERVER") {
        return program.into();
    }
    let beside = std::env::current_exe().ok().and_then(|exe| Some(exe.parent()?.join("tanist-server")));
    beside.unwrap_or_else(|| "tanist-server".into())
}
