//! Directives of the server in `sentinel.conf`. All are accepted, by the server's rules. A few apply to a
//! sentinel; those that restrict access are applied or rejected, so that no sentinel is open by mistake.
//! Others that would matter but have no effect cause a warning.

use super::Globals;
use crate::clients::Admission;
use tanist_config::choice::{AclPubsubDefault, Choice};
use tanist_config::{Loaded, ServerConfig};

/// Default port of Redis Sentinel.
const PORT: u16 = 26379;

/// Returns a sentinel's defaults for the server's directives.
pub(super) fn server() -> Loaded {
    let config = ServerConfig { port: PORT, ..ServerConfig::default() };
    Loaded { config, ..Loaded::default() }
}

/// Copies the directives that the core uses.
pub(super) fn apply_server_directives(globals: &mut Globals, server: &ServerConfig) {
    globals.requirepass = Some(&server.requirepass).filter(|pass| !pass.is_empty()).cloned();
    globals.loglevel = server.loglevel.word().to_owned();
    globals.max_clients = server.maxclients;
    globals.admission = Admission::of(server);
    globals.acl_file.clone_from(&server.aclfile);
    globals.acl_log_max = server.acllog_max_len;
    globals.acl_all_channels = server.acl_pubsub_default == AclPubsubDefault::AllChannels;
}

/// Directives without effect, each with the value that causes no warning.
pub(super) const WITHOUT_EFFECT: &[(&str, &str)] = &[("client-output-buffer-limit", "")];
