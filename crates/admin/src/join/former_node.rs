//! Settings of the Redis or Valkey node that this host had before. The group's primary does not show those in which one
//! replica differs on purpose, such as a replica for backups.

use anyhow::Result;
use tanist_client::Client;
use tanist_config::ServerConfig;
use tanist_config::file::ConfigFile;

use super::node::setting;
use super::warn;
use crate::host;

/// The files of the packages of Valkey and Redis.
const PATHS: [&str; 3] = ["/etc/valkey/valkey.conf", "/etc/redis/redis.conf", "/etc/redis.conf"];
/// Their services.
const SERVICES: [&str; 2] = ["valkey-server", "redis-server"];
/// The directives that decide whether a node keeps its data, and whether it is promoted.
const NAMES: [&str; 3] = ["appendonly", "appendfsync", "replica-priority"];

/// Returns the path and the content of its configuration file.
fn file() -> Option<(&'static str, Vec<u8>)> {
    PATHS.into_iter().find_map(|path| Some((path, std::fs::read(path).ok()?)))
}

/// Whether it had save points or an append-only file.
pub(super) fn stored_data() -> bool {
    file().map(|(_, text)| read(&text)).is_some_and(|config| config.appendonly || !config.save.is_empty())
}

/// Warns about those that `node` lacks.
pub(super) fn warn_of_lost_settings(node: &mut Client) -> Result<()> {
    let Some((path, text)) = file() else { return Ok(()) };
    for (name, value) in changed_settings(&text) {
        let own = setting(node, name)?;
        if own != value {
            warn(format_args!(
                "{path} has `{name} {value}`, and this node has `{own}`. To keep the former setting, change it with `CONFIG \
                 SET` and `CONFIG REWRITE`"
            ));
        }
    }
    Ok(())
}

/// Warns if its service would start at the next boot, and might take the port of `node`.
pub(super) fn warn_of_enabled_service(node: &mut Client) -> Result<()> {
    let Some((_, text)) = file() else { return Ok(()) };
    if read(&text).port.to_string() == setting(node, "port")? {
        for service in SERVICES
            .into_iter()
            .filter(|service| host::systemctl(&["is-enabled", "--quiet", service]).is_ok())
        {
            warn(format_args!(
                "the service {service} is still enabled. Disable it: after a reboot it could take the port of this node, and \
                 clients would use its outdated data"
            ));
        }
    }
    Ok(())
}

fn read(text: &[u8]) -> ServerConfig {
    let mut config = ServerConfig::of_redis();
    for line in ConfigFile::parse(text).iter().flat_map(ConfigFile::statements) {
        let args = line.text_args();
        // The file may have directives of other versions.
        config.set(&line.name, &args.iter().map(String::as_str).collect::<Vec<_>>()).ok();
    }
    config
}

/// Returns those of the directives that the file does not leave at their default.
fn changed_settings(text: &[u8]) -> Vec<(&'static str, String)> {
    let (defaults, config) = (ServerConfig::of_redis(), read(text));
    let changed = NAMES.into_iter().filter(|name| config.get(name) != defaults.get(name));
    changed.filter_map(|name| Some((name, config.get(name)?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_value_of_a_changed_setting_is_found_under_any_name() {
        let text = b"appendonly no\nunknown 1\nAPPENDONLY yes\nappendfsync everysec\nslave-priority 0\n";
        assert_eq!(changed_settings(text), [("appendonly", "yes".into()), ("replica-priority", "0".into())]);
    }
}
