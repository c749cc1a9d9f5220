//! Collects data about the process and the host for `INFO`: memory, CPU times, free space, listening addresses.

use crate::shared_node::SharedNode;
use std::path::Path;
use std::time::SystemTime;
use tanist_config::ServerConfig;
use tanist_node::{Allocator, CertificateInfo, CpuTimes, HostInfo, Input};
use tanist_runtime::cpu::CpuTime;
use tanist_runtime::free_space::FreeSpace;
use tanist_runtime::notify::Supervisor;
use tanist_runtime::tls::Certificate;
use tikv_jemalloc_ctl::{epoch, stats};

/// Collects the data and passes it to the node.
pub(crate) struct HostInfoCollector {
    info: HostInfo,
    free_space: FreeSpace,
}

impl HostInfoCollector {
    pub(crate) fn new(
        config_file: Option<&Path>,
        supervisor: &Supervisor,
        io_threads: usize,
    ) -> HostInfoCollector {
        let uname = rustix::system::uname();
        let text = |part: &std::ffi::CStr| part.to_string_lossy().into_owned();
        let executable = std::env::current_exe().unwrap_or_default();
        HostInfoCollector {
            info: HostInfo {
                os: [uname.sysname(), uname.release(), uname.machine()].map(text).join(" "),
                multiplexing: "epoll".into(),
                executable: executable.to_string_lossy().into_owned(),
                config_file: config_file.unwrap_or(Path::new("")).to_string_lossy().into_owned(),
                supervised: supervisor.name().into(),
                io_threads,
                total_memory: kib_line("/proc/meminfo", "MemTotal:").unwrap_or(0),
                ..HostInfo::default()
            },
            // The working directory is `dir`.
            free_space: FreeSpace::watch(".".into()),
        }
    }

    /// Sets the listening addresses from this configuration.
    pub(crate) fn listeners(&mut self, config: ServerConfig) {
        let mut listeners = Vec::new();
        let binds: String = config.bind.iter().map(|b| format!("bind={b},")).collect();
        if config.port != 0 {
            listeners.push(format!("name=tcp,{binds}port={}", config.port));
        }
        if !config.unixsocket.is_empty() {
            listeners.push(format!("name=unix,bind={}", config.unixsocket));
        }
        if config.tls_port != 0 {
            listeners.push(format!("name=tls,{binds}port={}", config.tls_port));
        }
        self.info.listeners = listeners;
    }

    /// Refreshes the values that change and passes all to the node.
    pub(crate) fn report(&mut self, shared: &SharedNode) {
        self.info.rss = kib_line("/proc/self/status", "VmRSS:").unwrap_or(0);
        self.info.disk_free = self.free_space.bytes();
        self.info.allocator = allocator();
        self.info.cpu = cpu_times().unwrap_or_default();
        self.info.certificates = certificates(shared);
        let tls = shared.settings().tls.get();
        self.info.tls_problem =
            tls.and_then(|tls| tls.link_problem(SystemTime::now())).map(|e| e.to_string());
        let info = Box::new(self.info.clone());
        shared.with_node(|node, now, outs| node.step(now, Input::Host(info), outs));
    }
}

fn certificates(shared: &SharedNode) -> [Option<CertificateInfo>; 3] {
    let Some(tls) = shared.settings().tls.get() else { return Default::default() };
    let now = SystemTime::now();
    let describe = |certificate: &Certificate| CertificateInfo {
        serial: certificate.serial.clone(),
        left: certificate.validity.left(now),
    };
    let certificates = &tls.certificates;
    [&certificates.server, &certificates.client, &certificates.authority].map(|c| c.as_ref().map(describe))
}

pub(crate) fn allocator() -> Allocator {
    // jemalloc refreshes its statistics only when the epoch advances.
    let _ = epoch::advance();
    let bytes = |read: tikv_jemalloc_ctl::Result<usize>| read.unwrap_or(0) as u64;
    let version = tikv_jemalloc_ctl::version::read().unwrap_or_default();
    Allocator {
        name: format!("jemalloc-{}", version.split('-').next().unwrap_or_default()),
        allocated: bytes(stats::allocated::read()),
        active: bytes(stats::active::read()),
        padding: crate::defrag::padding().unwrap_or(0),
        resident: bytes(stats::resident::read()),
        // Not available in the safe interface of jemalloc.
        muzzy: 0,
    }
}

/// Returns the size in bytes from a line such as `VmRSS:  1234 kB`.
fn kib_line(file: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.starts_with(name))?;
    let kib: u64 = line.split_ascii_whitespace().nth(1)?.parse().ok()?;
    Some(kib * 1024)
}

fn cpu_times() -> Option<CpuTimes> {
    let (process, main) = (CpuTime::of_process()?, CpuTime::of_main_thread()?);
    Some(CpuTimes {
        user: process.user,
        sys: process.sys,
        user_children: process.user_children,
        sys_children: process.sys_children,
        user_main_thread: main.user,
        sys_main_thread: main.sys,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_and_host_values_are_available() {
        assert!(kib_line("/proc/self/status", "VmRSS:").is_some_and(|bytes| bytes > 0));
        assert!(kib_line("/proc/meminfo", "MemTotal:").is_some_and(|bytes| bytes > 0));
        assert!(cpu_times().is_some());
        assert!(allocator().name.starts_with("jemalloc-"));
    }
}
