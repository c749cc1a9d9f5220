//! The cluster clients of redis-rs write while a primary is killed. They must find the successor, and all keys.

use redis::cluster::ClusterClient;
use redis::{Cmd, RedisResult, Value, from_redis_value};
use std::process::Command;
use std::time::Duration;

const MAX_ATTEMPTS: usize = 100;

/// The blocking client keeps its map of slots if a node refuses connections, also with Redis. It passes the error
/// on, and the application connects again.
pub fn blocking(port: &str, primary: &str) -> RedisResult<()> {
    let client = client_of_all_nodes(port)?;
    let mut con = client.get_connection()?;
    write_and_kill(primary, |command| {
        for _ in 1..MAX_ATTEMPTS {
            match command.query(&mut con) {
                Err(error) if error.is_io_error() => std::thread::sleep(Duration::from_millis(100)),
                result => return result,
            }
            con = client.get_connection()?;
        }
        command.query(&mut con)
    })
}

/// The application sees no error: the asynchronous client repeats the command.
pub fn asynchronous(port: &str, primary: &str) -> RedisResult<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let client = ClusterClient::new([format!("redis://127.0.0.1:{port}/")])?;
    let mut con = runtime.block_on(client.get_async_connection())?;
    write_and_kill(primary, |command| runtime.block_on(command.query_async(&mut con)))
}

/// Returns a client that can also connect without the node at `port`.
fn client_of_all_nodes(port: &str) -> RedisResult<ClusterClient> {
    let mut first = redis::Client::open(format!("redis://127.0.0.1:{port}/"))?;
    let nodes: String = redis::cmd("CLUSTER").arg("NODES").query(&mut first)?;
    let addresses = nodes.lines().filter_map(|line| line.split([' ', '@']).nth(1));
    ClusterClient::new(addresses.map(|address| format!("redis://{address}/")))
}

/// Writes keys of all shards with `send`, kills the process `primary` after a third of them, and reads them back.
fn write_and_kill(primary: &str, mut send: impl FnMut(&Cmd) -> RedisResult<Value>) -> RedisResult<()> {
    let keys: Vec<String> = (0..300).map(|n| format!("k:{n}")).collect();
    for key in &keys {
        if key == "k:100" {
            assert!(Command::new("kill").args(["-KILL", primary]).status()?.success());
        }
        assert_eq!(send(&Cmd::set(key, key))?, Value::Okay);
    }
    assert_eq!(from_redis_value::<Vec<String>>(send(&Cmd::mget(&keys))?)?, keys);
    Ok(())
}
