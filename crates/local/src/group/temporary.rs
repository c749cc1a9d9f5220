//! Temporary groups for drills and tests. They are removed afterwards, also after Ctrl-C.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_admin::{output, signals};
use tanist_topology::Topology;

use crate::group::{GroupSpec, LocalGroup};
use crate::links::namespaces;
use crate::process::{Identity, lock_starts};
use crate::unique;

/// Directory of the running temporary group.
pub type Own = Arc<Mutex<Option<PathBuf>>>;

/// Returns a new path for a temporary group. It contains this process, so that the next command can remove what a killed
/// one has left.
fn temporary_dir(purpose: &str) -> PathBuf {
    let me = Identity::of(std::process::id() as i32).map_or(0, |me| me.started);
    std::env::temp_dir().join(format!("tanist-{purpose}-{}-{me}-{:08x}", std::process::id(), unique()))
}

/// Describes a temporary group. Its nodes have the debug command, which is needed to compare their data. The directives of the
/// topology can override that.
pub fn spec(purpose: &str, mut topology: Topology) -> GroupSpec {
    topology.directives.node.insert(0, "enable-debug-command yes".to_owned());
    GroupSpec::new(temporary_dir(purpose), topology)
}

/// Returns the process that created a temporary group.
fn owner(dir: &Path) -> Option<Identity> {
    let name = dir.file_name()?.to_str()?.strip_prefix("tanist-")?;
    let [_, pid, started, _] = name.split('-').collect::<Vec<_>>()[..] else { return None };
    Some(Identity { pid: pid.parse().ok()?, started: started.parse().ok()? })
}

/// Removes temporary groups that are still running although their command was killed. Stopped ones were kept on purpose.
pub fn remove_left_over(parent: &Path) {
    for entry in std::fs::read_dir(parent).into_iter().flatten().flatten() {
        let dir = entry.path();
        if owner(&dir).is_some_and(|owner| !owner.alive())
            && let Ok(mut group) = LocalGroup::open(&dir)
            && group.layout.running().next().is_some()
        {
            kill_group(&mut group, false);
        }
    }
}

/// On Ctrl-C, removes the temporary group with its processes and directory, and exits.
pub fn abandon_on_stop(temporary_dir: Own) -> Result<()> {
    signals::on_stop(move || {
        // Held until the exit, so that the drill starts no other process and prints nothing.
        let _lock = lock_starts();
        if let Some(dir) = temporary_dir.lock().unwrap_or_else(PoisonError::into_inner).take() {
            match LocalGroup::open(&dir) {
                Ok(mut group) => kill_group(&mut group, false),
                // No process was started yet; usually the directory does not exist either.
                Err(_) => drop(std::fs::remove_dir_all(&dir)),
            }
        }
        namespaces::remove_own();
        std::process::exit(130);
    })
}

/// A temporary group; stopped and removed when dropped.
#[derive(Debug)]
pub struct Throwaway {
    /// The running group.
    pub group: LocalGroup,
    /// Keep the directory.
    pub keep: bool,
}

impl Throwaway {
    /// Creates and starts the group, and waits until all members agree on the primary.
    pub fn start(spec: &GroupSpec, keep: bool) -> Result<Throwaway> {
        let mut throwaway = Throwaway::create(spec, keep)?;
        throwaway.start_members()?;
        Ok(throwaway)
    }

    /// Creates the group without starting its members.
    pub fn create(spec: &GroupSpec, keep: bool) -> Result<Throwaway> {
        let _lock = lock_starts();
        remove_left_over(&std::env::temp_dir());
        // Those groups, and that of the previous run, have other certificates.
        tanist_client::forget_tls();
        Ok(Throwaway { group: LocalGroup::create(spec)?, keep })
    }

    /// Starts the members, and waits until all of them agree on the primary.
    pub fn start_members(&mut self) -> Result<()> {
        let limit = Duration::from_secs(60);
        let started = self.group.start(limit, || Ok(()));
        let agreed = started.and_then(|()| self.group.wait_agreement(limit, || Ok(())));
        self.keep |= agreed.is_err();
        agreed.with_context(|| format!("see the logs in {}", self.group.layout.dir.display()))?;
        Ok(())
    }
}

impl Drop for Throwaway {
    fn drop(&mut self) {
        let _lock = lock_starts();
        kill_group(&mut self.group, self.keep);
    }
}

/// Kills all members and, without `keep`, deletes the directory.
fn kill_group(group: &mut LocalGroup, keep: bool) {
    group.kill();
    let dir = &group.layout.dir;
    if keep {
        output::print_stderr(format_args!("the group's directory is {}", dir.display()));
    } else if let Err(e) = std::fs::remove_dir_all(dir) {
        output::print_stderr(format_args!("cannot remove {}: {e}", dir.display()));
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::group::{Layout, Member};
    use crate::process::Process;

    /// A group with one running member in a directory of this name.
    fn group(parent: &Path, name: &str) -> (Layout, Process) {
        let mut layout = Layout { dir: parent.join(name), ..Layout::sample() };
        let dir = layout.member_dir(&layout.members[0]);
        std::fs::create_dir_all(&dir).unwrap();
        let child = Process::spawn(Command::new("sleep").arg("60").current_dir(&dir)).unwrap();
        let process = Identity::of(child.pid() as i32);
        layout.members[0] = Member { process, ..layout.members[0].clone() };
        layout.save().unwrap();
        (layout, child)
    }

    #[test]
    fn running_groups_of_killed_commands_are_removed() {
        let parent = crate::Directory::new("left-over").unwrap();
        let own = temporary_dir("test");
        let (used, _used_child) = group(&parent, own.file_name().unwrap().to_str().unwrap());
        // No process has this start time.
        let (left, _left_child) = group(&parent, "tanist-test-1-0-00000000");
        remove_left_over(&parent);
        assert!(used.members[0].alive() && used.dir.exists());
        assert!(!left.members[0].alive() && !left.dir.exists());
    }
}
