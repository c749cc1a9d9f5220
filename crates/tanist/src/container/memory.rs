//! The `maxmemory` that an orchestrator derives from the container's memory limit.

use tanist_admin::environment::Group;
use tanist_admin::output::print_stderr;

use super::running_nodes;

/// The variable with the `maxmemory` of a node that has none of its own; 0 if the container has no limit.
const VARIABLE: &str = "TANIST_MAXMEMORY_DEFAULT";

/// Returns the `maxmemory` of a node without its own. It gets none if its group has more data already, because it would evict keys
/// or refuse writes as the primary.
pub(super) fn default(group: &Group) -> Option<u64> {
    let bytes: u64 = std::env::var(VARIABLE).ok()?.parse().ok().filter(|bytes| *bytes > 0)?;
    if running_nodes::any(group, move |info| info.max_memory == 0 && info.used_memory > bytes) {
        print_stderr(format_args!(
            "warning: this node has no maxmemory, so it is killed if it reaches the memory limit of its container. It does not \
             get {VARIABLE}, because the data of its group is larger already"
        ));
        return None;
    }
    Some(bytes)
}
