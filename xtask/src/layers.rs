//! Checks that the modules of the data node import only downward.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use xtask::shell::{output, root};

/// The modules from the bottom up. A module may name those of earlier layers and of its own.
const LAYERS: &str = "command error keys values, host, location, start_settings, input, output, table, stats, clients, config_changes, \
    cluster, migration, shutdown, snapshot, log, transfer, set_aside, proxied, commit, replication, scripting, memory, environment, \
    node role group persistence exit, context dispatch commands epilogue invariants shell lib tests";

pub(crate) fn check() -> Result<()> {
    let sources = root().join("crates/node/src");
    for file in output(Command::new("git").current_dir(&sources).args(["ls-files", "*.rs"]))?.lines() {
        check_file(file, &fs::read_to_string(sources.join(file))?)?;
    }
    println!("== the modules of the node import only downward");
    Ok(())
}

fn layer_of(module: &str) -> Option<usize> {
    LAYERS.split(',').position(|layer| layer.split_whitespace().any(|name| name == module))
}

/// Checks the paths in a file, apart from those in comments and in its tests.
fn check_file(file: &str, code: &str) -> Result<()> {
    let module = file.split(['/', '.']).next().unwrap_or(file);
    let own = layer_of(module).with_context(|| format!("{file}: add {module} to the layers of the node"))?;
    if module == "node" || layer_of("dispatch") == Some(own) {
        return Ok(());
    }
    // The other way to the root of the crate.
    let depth = file.matches('/').count() + usize::from(!file.ends_with("/mod.rs"));
    let up = "super::".repeat(depth);
    let code = code.split("#[cfg(test)]\nmod tests {").next().unwrap_or(code);
    for (number, line) in (1..).zip(code.lines()).filter(|(_, line)| !line.trim_start().starts_with("//")) {
        for path in line.replace(&up, "crate::").split("crate::").skip(1) {
            let name: String = path.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
            let is_constant = !name.is_empty() && name == name.to_uppercase();
            ensure!(
                is_constant || layer_of(&name).is_some_and(|layer| layer <= own),
                "{file}:{number}: {module} may name only modules below it, each by its own path: {}",
                line.trim()
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_to_lower_layers_are_accepted() {
        let accepts = |code| check_file("log/file.rs", code).is_ok();
        assert!(accepts(
            "/// [`crate::Node`]\nuse crate::clients::Clients;\nuse super::Log;\ncrate::REDIS_VERSION"
        ));
        for code in [
            "use crate::replication::Repl;",
            "f(&crate::Node)",
            "use super::super::commit;",
            "use crate::{a};",
        ] {
            assert!(!accepts(code), "{code}");
        }
        assert!(check_file("role/mod.rs", "use crate::node::Node;").is_ok());
        assert!(check_file("role/mod.rs", "use crate::commands::info;").is_err());
        assert!(check_file("new.rs", "").is_err());
    }
}
