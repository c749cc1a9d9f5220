//! Checks that the modules of the data node and of the operators' commands import only downward.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use xtask::shell::{output, root};

/// The modules of `node` from the bottom up. A module may name those of earlier layers and of its own.
const NODE: &str = "command error keys values, host, location, start_settings guarantee, input, output, table, stats, clients, group_settings, config_changes, \
    cluster, migration, shutdown, snapshot, log, transfer, set_aside, proxied, commit, replication, scripting, memory, environment, \
    node role group persistence exit, context dispatch commands epilogue invariants shell lib tests";

/// The same for `admin`: the host, the observation, and the commands.
const ADMIN: &str = "host, signals, duration, output, sentinel_file, environment, local_node, announcement, suggest, \
    exclusions, observe, cluster, switchover, target, founding, quorum_commit, reshard, failover, health, step_down, stopping, leave, join, repair, lib";

pub(crate) fn check() -> Result<()> {
    for (name, layers) in [("node", NODE), ("admin", ADMIN)] {
        let sources = root().join("crates").join(name).join("src");
        let files = output(Command::new("git").current_dir(&sources).args(["ls-files", "*.rs"]))?;
        for file in files.lines().filter(|file| !file.ends_with("_tests.rs")) {
            check_file(layers, file, &fs::read_to_string(sources.join(file))?).context(name)?;
        }
    }
    println!("== the modules of the node and of the commands import only downward");
    Ok(())
}

/// Checks the paths in a file, apart from those in comments and in its tests.
fn check_file(layers: &str, file: &str, code: &str) -> Result<()> {
    let layer_of = |module: &str| {
        layers.split(',').position(|layer| layer.split_whitespace().any(|name| name == module))
    };
    let module = file.split(['/', '.']).next().unwrap_or(file);
    let own = layer_of(module).with_context(|| format!("{file}: add {module} to the layers"))?;
    if module == "node" || layer_of("dispatch") == Some(own) {
        return Ok(());
    }
    // The other way to the root of the crate.
    let depth = file.matches('/').count() + usize::from(!file.ends_with("/mod.rs"));
    let up = "super::".repeat(depth);
    let code = code.split("#[cfg(test)]\nmod tests {").next().unwrap_or(code);
    for (number, line) in (1..).zip(code.lines()).filter(|(_, line)| !line.trim_start().starts_with("//")) {
        let paths = line.replace(&up, "crate::");
        for path in paths.split("crate::").skip(1).flat_map(listed) {
            let name: String = path.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
            let is_constant = !name.is_empty() && name == name.to_uppercase();
            ensure!(
                is_constant || layer_of(&name).is_some_and(|layer| layer <= own),
                "{file}:{number}: {module} may name only modules below it: {}",
                line.trim()
            );
        }
    }
    Ok(())
}

/// Returns the paths of a list in braces, or the only one.
fn listed(path: &str) -> Vec<&str> {
    path.strip_prefix('{').map_or(vec![path], |list| list.split(',').map(str::trim).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_to_lower_layers_are_accepted() {
        let accepts = |code| check_file(NODE, "log/file.rs", code).is_ok();
        assert!(accepts(
            "/// [`crate::Node`]\nuse crate::clients::Clients;\nuse super::Log;\ncrate::REDIS_VERSION"
        ));
        for code in [
            "use crate::replication::Repl;",
            "f(&crate::Node)",
            "use super::super::commit;",
            "use crate::{clients, commit};",
        ] {
            assert!(!accepts(code), "{code}");
        }
        assert!(check_file(NODE, "role/mod.rs", "use crate::node::Node;").is_ok());
        assert!(check_file(NODE, "role/mod.rs", "use crate::commands::info;").is_err());
        assert!(check_file(NODE, "new.rs", "").is_err());
    }
}
