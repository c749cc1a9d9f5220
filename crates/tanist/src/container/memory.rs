//! The `maxmemory` that an orchestrator derives from the container's memory limit.
//!
//! A node that has always run under its limit without `maxmemory` may have more data than that, and would begin to evict keys
//! or refuse writes. Such a node does not get the setting, and neither does a new node for which its data is too large.

use tanist_admin::environment::Group;
use tanist_admin::output::print_stderr;
use tanist_config::ServerConfig;
use tanist_runtime::durable;
use tanist_text::lossless;

use super::running_nodes;

/// The variable with the `maxmemory` of a node that has none of its own; 0 if the container has no limit.
const VARIABLE: &str = "TANIST_MAXMEMORY_DEFAULT";
/// A file in `dir` that shows that the node takes the variable.
const FLAG_FILE: &str = "maxmemory-default";

/// Returns the `maxmemory` of a node without its own. `has_run`: its directory has the files of an earlier run.
pub(super) fn default(group: &Group, config: &ServerConfig, has_run: bool) -> Option<String> {
    let value = std::env::var(VARIABLE).ok().filter(|value| !value.is_empty())?;
    let bytes = value.parse().unwrap_or(0);
    let has_larger_node =
        || running_nodes::any(group, move |info| info.max_memory == 0 && info.used_memory > bytes);
    choose(value, config, || has_run || has_larger_node())
}

fn choose(value: String, config: &ServerConfig, is_unlimited: impl FnOnce() -> bool) -> Option<String> {
    let flag_file = lossless::path(&config.dir).join(FLAG_FILE);
    if !flag_file.exists() {
        // A memory limit that is added later is a deliberate change.
        if value != "0" && is_unlimited() {
            print_stderr(format_args!(
                "warning: this node has no maxmemory, so it is killed if it reaches the memory limit of its container. \
                 It does not get {VARIABLE}, because its data may be larger already. Add 'maxmemory {value}' to its \
                 configuration if the data fits"
            ));
            return None;
        }
        // The node reports a directory that it cannot write.
        let _ = durable::write(&flag_file, b"");
    }
    Some(value).filter(|value| value != "0")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_had_a_limit_before_the_variable_stays_without_maxmemory() {
        let starts = |starts: &[(&str, bool)]| {
            let dir = tanist_local::Directory::new("memory").unwrap();
            let config = ServerConfig { dir: dir.join("").display().to_string(), ..ServerConfig::default() };
            let start = |(value, has_run): &(&str, bool)| choose((*value).into(), &config, || *has_run);
            Vec::from_iter(starts.iter().map(|each| start(each).unwrap_or("-".into()))).join(" ")
        };
        assert_eq!(starts(&[("7", false), ("8", true), ("0", true)]), "7 8 -");
        assert_eq!(starts(&[("7", true), ("8", true)]), "- -");
        assert_eq!(starts(&[("0", true), ("7", true)]), "- 7");
    }
}
