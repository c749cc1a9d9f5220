//! Checks the layers of crates. In the workspace list of `Cargo.toml`, a comment names the layer of the members below it.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use xtask::shell::{cargo, output, root};

/// The five layers from the bottom up, and the crates that do not ship.
const LAYERS: [&str; 6] = ["base", "data", "cores", "shells", "tools", "tests"];
/// Index of the lowest layer that may do I/O.
const SHELLS: usize = 3;

/// The directory of each member, with the index of its layer.
struct Layers(BTreeMap<String, usize>);

/// Checks that each crate is in a layer, depends on no higher one, and is described under it in `ARCHITECTURE.md`.
pub(crate) fn check() -> Result<()> {
    let layers = Layers::read()?;
    let metadata = output(cargo().args(["metadata", "--no-deps", "--format-version", "1"]))?;
    layers.check_dependencies(&serde_json::from_str(&metadata)?)?;
    for entry in fs::read_dir(root().join("crates"))? {
        let entry = entry?;
        if entry.path().join("Cargo.toml").exists() {
            layers.of(&format!("crates/{}", entry.file_name().display()))?;
        }
    }
    layers.check_page(&fs::read_to_string(root().join("ARCHITECTURE.md"))?)?;
    println!("== crates depend only downward");
    Ok(())
}

/// Returns the names of the crates that do no I/O. The macro `sabotage` is not one: it reads files during the build.
pub(crate) fn pure() -> Result<Vec<String>> {
    let layers = Layers::read()?;
    let below_shells = layers.shipped().filter(|(name, layer)| *layer < SHELLS && *name != "sabotage");
    Ok(below_shells.map(|(name, _)| name.to_owned()).collect())
}

impl Layers {
    fn read() -> Result<Layers> {
        Layers::parse(&fs::read_to_string(root().join("Cargo.toml"))?)
    }

    fn parse(manifest: &str) -> Result<Layers> {
        let list = manifest.lines().map(str::trim).skip_while(|line| *line != "members = [").skip(1);
        let mut members = BTreeMap::new();
        let mut layer = None;
        for line in list.take_while(|line| *line != "]").filter(|line| !line.is_empty()) {
            if let Some(name) = line.strip_prefix("# ") {
                layer = LAYERS.iter().position(|known| *known == name);
            } else {
                let member = line.trim_matches(['"', ',']);
                members.insert(
                    member.to_owned(),
                    layer.with_context(|| format!("{member} is in none of {LAYERS:?}"))?,
                );
            }
        }
        Ok(Layers(members))
    }

    fn of(&self, member: &str) -> Result<usize> {
        self.0.get(member).copied().with_context(|| format!("add {member} to a layer of the workspace list"))
    }

    /// Returns the name and the layer of each member in `crates/`.
    fn shipped(&self) -> impl Iterator<Item = (&str, usize)> {
        self.0.iter().filter_map(|(member, layer)| Some((member.strip_prefix("crates/")?, *layer)))
    }

    /// Checks the output of `cargo metadata`. Tests may depend on any layer.
    fn check_dependencies(&self, metadata: &Value) -> Result<()> {
        let root = format!("{}/", metadata["workspace_root"].as_str().context("no workspace")?);
        let member = |path: &Value| {
            Some(path.as_str()?.strip_prefix(&root)?.trim_end_matches("/Cargo.toml").to_owned())
        };
        for package in metadata["packages"].as_array().context("no packages")? {
            let name = member(&package["manifest_path"]).context("a package is outside of the workspace")?;
            let own = self.of(&name)?;
            let all = package["dependencies"].as_array().context("no dependencies")?;
            for dependency in all.iter().filter(|d| d["kind"] != "dev").filter_map(|d| member(&d["path"])) {
                let layer = self.of(&dependency)?;
                ensure!(
                    layer <= own,
                    "{name} ({}) must not depend on {dependency} ({})",
                    LAYERS[own],
                    LAYERS[layer]
                );
            }
        }
        Ok(())
    }

    fn check_page(&self, page: &str) -> Result<()> {
        let page = page.to_lowercase();
        for (name, layer) in self.shipped() {
            let section = page.split("\n### ").find(|section| section.starts_with(LAYERS[layer]));
            let has_row = section.is_some_and(|section| section.contains(&format!("\n| `{name}` |")));
            ensure!(has_row, "ARCHITECTURE.md does not list `{name}` under its layer, {}", LAYERS[layer]);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn layers() -> Layers {
        let list = r#"members = [
            # cores
            "crates/node",
            # shells
            "crates/runtime",
            "crates/server",
        ]"#;
        Layers::parse(list).unwrap()
    }

    /// Returns the error for one dependency, or nothing.
    fn error(from: &str, to: &str, kind: Option<&str>) -> String {
        let dependencies = json!([{ "name": "tokio" }, { "path": format!("/r/crates/{to}"), "kind": kind }]);
        let package =
            json!({ "manifest_path": format!("/r/crates/{from}/Cargo.toml"), "dependencies": dependencies });
        let result = layers().check_dependencies(&json!({ "workspace_root": "/r", "packages": [package] }));
        result.err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn upward_dependency_fails_except_in_tests() {
        assert_eq!(error("server", "node", None), "");
        assert_eq!(error("server", "runtime", None), "");
        assert_eq!(error("node", "server", Some("dev")), "");
        for kind in [None, Some("build")] {
            assert_eq!(
                error("node", "server", kind),
                "crates/node (cores) must not depend on crates/server (shells)"
            );
        }
    }

    #[test]
    fn crate_without_a_layer_fails() {
        assert_eq!(error("new", "node", None), "add crates/new to a layer of the workspace list");
        assert!(Layers::parse("members = [\n# middle\n\"crates/new\",\n]").is_err());
    }

    #[test]
    fn crate_under_another_heading_fails() {
        let page = "\n### Cores\n| `node` |\n### Shells\n| `runtime` |\n| `server` |";
        assert!(layers().check_page(page).is_ok());
        assert!(layers().check_page(&page.replace("Cores", "Data")).is_err());
    }
}
