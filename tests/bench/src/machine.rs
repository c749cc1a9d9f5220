//! Information about the host, and CPU affinity and priorities.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

use xtask::shell::output;

/// The core of the tested server.
pub(crate) const SERVER_CORE: &str = "0";
/// The core of the load generator, and of a second server.
pub(crate) const LOAD_CORE: &str = "1";

/// The number of cores. Cached before this process is pinned to one, after which the system reports only
/// that.
pub(crate) fn cores() -> usize {
    static CORES: OnceLock<usize> = OnceLock::new();
    *CORES.get_or_init(|| std::thread::available_parallelism().map_or(1, usize::from))
}

/// Pins this process to the load's core, if there are several cores.
pub(crate) fn pin_load() {
    if cores() > 1 {
        let pid = std::process::id().to_string();
        // Without `taskset` the measurements still run, with more variance.
        let _ = Command::new("taskset").args(["-pc", LOAD_CORE, &pid]).output();
    }
}

/// Keeps idle cores from sleeping until the result is dropped. Needs root and a kernel with this file. A core
/// that polls is woken by a write to memory. On a virtual machine, waking a sleeping core needs an interrupt
/// through the hypervisor, which costs the sender, here the server, more than everything else it does for a
/// batch.
///
/// Source: the kernel's `Documentation/power/pm_qos_interface.rst`.
pub(crate) fn keep_cores_awake() -> Option<File> {
    let mut file = File::options().write(true).open("/dev/cpu_dma_latency").ok()?;
    file.write_all(&0i32.to_ne_bytes()).ok()?;
    Some(file)
}

/// Gives the calling thread a real-time priority. Otherwise a probe that shares its core with a busy replica
/// measures its own scheduling delay. Returns whether it was permitted.
pub(crate) fn prefer_this_thread(priority: u8) -> bool {
    for_this_thread(Command::new("chrt").args(["-f", "-p", &priority.to_string()]))
}

/// Pins the calling thread to a core. Returns whether it worked.
pub(crate) fn move_this_thread(core: &str) -> bool {
    for_this_thread(Command::new("taskset").args(["-pc", core]))
}

/// Gives the calling thread idle priority. Returns whether it worked.
pub(crate) fn defer_this_thread() -> bool {
    for_this_thread(Command::new("chrt").args(["-i", "-p", "0"]))
}

/// Runs a command with the calling thread's id as last argument.
fn for_this_thread(command: &mut Command) -> bool {
    let Ok(thread) = fs::read_link("/proc/thread-self") else { return false };
    let Some(id) = thread.file_name() else { return false };
    command.arg(id).output().is_ok_and(|out| out.status.success())
}

/// Gives real-time priority to the server threads that serve clients: the main thread and I/O threads. Its
/// other threads and forked processes keep the normal priority.
pub(crate) fn prioritize_serving_threads(pid: u32) {
    for (thread, answers) in threads(pid) {
        if answers {
            let _ = Command::new("chrt").args(["-R", "-f", "-p", "1", &thread]).output();
        }
    }
}

/// Reserves the server's core for the threads that serve clients, and moves its other threads to the load's
/// core, as on a host with enough cores. The client threads get a high priority, but not a real-time one,
/// which would block the kernel's network processing on that core.
pub(crate) fn answers_alone(pid: u32) {
    if cores() > 1 {
        for (thread, answers) in threads(pid) {
            let core = if answers { SERVER_CORE } else { LOAD_CORE };
            let _ = Command::new("taskset").args(["-pc", core, &thread]).output();
            if answers {
                let _ = Command::new("renice").args(["-n", "-20", "-p", &thread]).output();
            }
        }
    }
}

/// Returns the threads of a server, and whether each serves clients.
fn threads(pid: u32) -> Vec<(String, bool)> {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return Vec::new() };
    let answers = |path: &Path, id: &str| {
        let name = fs::read_to_string(path.join("comm")).unwrap_or_default();
        id == pid.to_string() || name.starts_with("io")
    };
    let describe = |thread: fs::DirEntry| {
        let id = thread.file_name().to_string_lossy().into_owned();
        let answers = answers(&thread.path(), &id);
        (id, answers)
    };
    threads.flatten().map(describe).collect()
}

/// Describes the hardware and the kernel.
pub(crate) fn facts() -> String {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpuinfo.lines().find_map(|l| l.strip_prefix("model name")).unwrap_or_default();
    let model = model.trim_start_matches([' ', '\t', ':']);
    let cores = cpuinfo.lines().filter(|l| l.starts_with("processor")).count();
    let memory = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let kib: u64 = memory
        .lines()
        .find_map(|l| l.strip_prefix("MemTotal:"))
        .and_then(|l| l.trim().trim_end_matches(" kB").parse().ok())
        .unwrap_or(0);
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    format!("{cores} cores of {model}, {} GiB, Linux {}", kib / 1024 / 1024, kernel.trim())
}

/// Returns the load average of the last minute. Other work on the host increases it, and the variance.
pub(crate) fn load_average() -> f64 {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split(' ').next().and_then(|load| load.parse().ok()).unwrap_or_default()
}

/// Returns the date as `YYYY-MM-DD`.
pub(crate) fn today() -> String {
    output(Command::new("date").args(["-u", "+%Y-%m-%d"])).unwrap_or_default().trim().to_owned()
}
