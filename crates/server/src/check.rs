//! The startup checks for `tanist check`. Nothing is started or written, and no port is opened.

use crate::options::Options;
use crate::start::load_users;
use std::io::{ErrorKind, Read};
use std::path::Path;
use tanist_config::{Loaded, ServerConfig};
use tanist_node::{Census, Identity, Node, Seeds};
use tanist_resp::Args;
use tanist_runtime::{Clock, listen};
use tanist_text::lossless;
use tanist_types::{NodeId, Now, Rng, RunId};

/// Checks configuration text as a server started with this file does.
pub fn check_config(file: &Path, text: &[u8]) -> Result<Loaded, String> {
    let loaded = Options::load(Some(file), text)?;
    tanist_node::check_renames(&loaded.config)?;
    let dir = lossless::path(&loaded.config.dir);
    let entries = std::fs::read_dir(&dir).map(drop);
    // A directory that cannot be listed may still be usable.
    if let Err(error) =
        entries.or_else(|e| if e.kind() == ErrorKind::PermissionDenied { Ok(()) } else { Err(e) })
    {
        return Err(loaded.directive_error("dir", &listen::describe(&error)));
    }
    load_users(&mut node(loaded.config.clone()))?;
    Ok(loaded)
}

/// Whether a server would accept the `user` and `rename-command` lines of a configuration. No file is read.
#[must_use]
pub fn accepts_users_and_renames(config: &ServerConfig) -> bool {
    let accepts_users = || config.aclfile.is_empty() && load_users(&mut node(config.clone())).is_ok();
    tanist_node::check_renames(config).is_ok() && (config.lists.users.is_empty() || accepts_users())
}

/// Checks the contents of an ACL file (`aclfile`).
///
/// # Errors
/// All errors in the file.
pub fn check_users(file: &Path) -> Result<(), String> {
    let aclfile = lossless::text(file.as_os_str().as_encoded_bytes());
    load_users(&mut node(ServerConfig { aclfile, ..ServerConfig::default() }))
}

/// Checks a snapshot as a starting server does. Returns a summary of its contents; other data may follow it in the file.
pub fn check_snapshot(file: impl Read) -> Result<Census, String> {
    read_snapshot(file, Node::check_begin, |_| Ok(()))
}

/// Like [`check_snapshot`]; the summary also has the sizes of keys and values.
pub fn measure_snapshot(file: impl Read) -> Result<Census, String> {
    read_snapshot(file, Node::measure_begin, |_| Ok(()))
}

/// Like [`check_snapshot`], and passes the commands that create its contents to `put`. An error of `put` ends it.
pub fn list_snapshot(
    file: impl Read,
    mut put: impl FnMut(&[u8]) -> Result<(), String>,
) -> Result<Census, String> {
    read_snapshot(file, Node::list_begin, |node| put(&node.listed_commands()))
}

fn read_snapshot(
    mut file: impl Read,
    begin: fn(&mut Node, Now),
    mut after_chunk: impl FnMut(&mut Node) -> Result<(), String>,
) -> Result<Census, String> {
    let clock = Clock::start();
    // The number of databases depends on the configuration, so accept any.
    let mut node = node(ServerConfig { databases: u16::MAX.into(), ..ServerConfig::default() });
    begin(&mut node, clock.now());
    let mut chunk = vec![0; 256 * 1024];
    loop {
        let read = file.read(&mut chunk).map_err(|error| listen::describe(&error))?;
        let complete = node.check_bytes(clock.now(), &chunk[..read]).map_err(|error| error.to_string())?;
        after_chunk(&mut node)?;
        if complete || read == 0 {
            return node.check_end().map_err(|error| error.to_string());
        }
    }
}

/// Returns a function that checks the name and the number of arguments of a command in an append-only file, with the
/// `rename-command` lines of this configuration.
pub fn command_check(config: &ServerConfig) -> impl Fn(Args<'_, '_>) -> Result<(), String> + use<> {
    let mut renaming = ServerConfig::default();
    renaming.lists.renames.clone_from(&config.lists.renames);
    let node = node(renaming);
    move |args| node.check_command(args).map_err(|error| error.to_string())
}

/// Creates a node that is used only for checks.
fn node(config: ServerConfig) -> Node {
    let mut rng = Rng::from_seed(0);
    let identity = Identity {
        run_id: RunId::random(&mut rng),
        node_id: NodeId::random(&mut rng),
        pid: std::process::id(),
    };
    Node::new(config, identity, Seeds { hash: [0, 0], secret: 0, rng: 0 }, Clock::start().now())
}
