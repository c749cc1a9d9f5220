//! Process and host information from the shell, for `INFO` and `MEMORY`. The only decision that uses it is
//! `maxmemory`, which counts the memory that the process used before it had data.

use std::time::Duration;

/// Refreshed by the shell about once a second with [`crate::Input::Host`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HostInfo {
    /// Kernel name, release and architecture: `Linux 6.1.0 x86_64`.
    pub os: String,
    /// How the shell polls sockets: `epoll`, `kqueue`.
    pub multiplexing: String,
    /// Absolute path of the executable.
    pub executable: String,
    /// Absolute path of the configuration file; empty if there is none.
    pub config_file: String,
    /// Supervisor that is notified of readiness: `no`, `systemd`.
    pub supervised: String,
    /// Listening sockets, one line of `INFO` each: `name=tcp,bind=127.0.0.1,port=6379`.
    pub listeners: Vec<String>,
    /// Number of threads that serve connections.
    pub io_threads: usize,
    /// Memory of the host in bytes.
    pub total_memory: u64,
    /// Resident set size of the process in bytes.
    pub rss: u64,
    /// Free space in `dir` in bytes, if it is known.
    pub disk_free: Option<u64>,
    /// Allocator statistics.
    pub allocator: Allocator,
    /// CPU time of the process.
    pub cpu: CpuTimes,
    /// TLS certificates: of the server, for connections to others, and of the authorities.
    pub certificates: [Option<CertificateInfo>; 3],
    /// Why other members refuse the certificates, if they do.
    pub tls_problem: Option<String>,
}

/// A TLS certificate.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CertificateInfo {
    /// Serial number in hexadecimal digits.
    pub serial: String,
    /// Time until it expires.
    pub left: Duration,
}

/// Allocator statistics, in bytes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Allocator {
    /// Name and version: `jemalloc-5.3.0`, `libc`.
    pub name: String,
    /// Allocated by the program.
    pub allocated: u64,
    /// In pages with at least one allocation.
    pub active: u64,
    /// The part of `active` that large allocations have beyond their size, wherever they are moved.
    pub padding: u64,
    /// In resident pages.
    pub resident: u64,
    /// In pages that the kernel may reclaim lazily.
    pub muzzy: u64,
}

/// CPU time since the start of the process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CpuTimes {
    /// In the kernel.
    pub sys: Duration,
    /// In user mode.
    pub user: Duration,
    /// In the kernel, of terminated child processes.
    pub sys_children: Duration,
    /// In user mode, of terminated child processes.
    pub user_children: Duration,
    /// In the kernel, of the main thread.
    pub sys_main_thread: Duration,
    /// In user mode, of the main thread.
    pub user_main_thread: Duration,
}
