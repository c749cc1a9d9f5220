//! Reads what only the host of a member shows: its files, its limits, and the settings of the kernel.

use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::{FsWord, StatVfs, StatVfsMountFlags, statfs, statvfs};
use tanist_advice::deployment::{
    Member, MemberFile, Node, NodeHost, NodeState, Program, Sentinel, missing_for_tls, read_node_file,
};
use tanist_advice::units::Bytes;
use tanist_aof::{Manifest, manifest_name};
use tanist_config::{IncludeReader, Loaded, ServerConfig};
use tanist_observation::{Info, Process as Reported};
use tanist_protocol::DiskCondition;
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::{durable, tls};

/// The unit of the times in `/proc/<pid>/stat`, per second.
const TICKS: f64 = 100.0;
/// Maximum difference between the age of a process and the uptime that it has reported, in seconds.
const MAX_AGE_ERROR: f64 = 10.0;

/// The report of a member is younger than this when its files are read.
const REPORT_AGE: Duration = Duration::from_secs(2);
/// A node may count so many bytes of an incomplete command that its start has cut off.
const MAX_TORN: u64 = 4096;

/// The permissions in the mode of a file.
const READ: u32 = 4;
const WRITE: u32 = 2;
const ENTER: u32 = 1;

/// A disk with fewer free blocks counts as full.
const MIN_BLOCKS: u64 = 8;

/// The types of the file systems in memory: tmpfs and ramfs.
const IN_MEMORY: [FsWord; 2] = [0x0102_1994, 0x8584_58f6_u32 as FsWord];
/// The type of the file system of a container.
const OVERLAY: FsWord = 0x794c_7630;

/// The directory of a member's process in `/proc`.
struct Process(PathBuf);

impl Process {
    fn is_in_memory(&self, path: &str) -> bool {
        statfs(self.path(path)).is_ok_and(|disk| IN_MEMORY.contains(&disk.f_type))
    }

    /// Returns the process of a member if it runs on this host, and this user may see its files. A member in a container
    /// reports an id that another process has here, so the age must match too.
    fn of(member: &Member, info: &Reported) -> Option<Process> {
        UdpSocket::bind((member.host.parse::<IpAddr>().ok()?, 0)).ok()?;
        let dir = PathBuf::from(format!("/proc/{}", info.id?));
        let stat = fs::read_to_string(dir.join("stat")).ok()?;
        let started: f64 = stat.rsplit_once(") ")?.1.split(' ').nth(19)?.parse().ok()?;
        let now: f64 = fs::read_to_string("/proc/uptime").ok()?.split(' ').next()?.parse().ok()?;
        let is_same = (now - started / TICKS - info.uptime_seconds as f64).abs() < MAX_AGE_ERROR;
        (is_same && dir.join("root/.").exists()).then_some(Process(dir))
    }

    /// Returns the path here of what the process calls `path`.
    fn path(&self, path: &str) -> PathBuf {
        path.strip_prefix('/')
            .map_or_else(|| self.0.join("cwd").join(path), |rest| self.0.join("root").join(rest))
    }

    fn configuration(&self, info: &Reported, includes: &mut IncludeReader<'_>) -> Option<MemberFile> {
        let name = info.config_file.as_deref().unwrap_or_default();
        let text = durable::read_text(&Some(self.path(name)).filter(|path| path.is_file())?).ok()?;
        MemberFile::parse(name, &text, includes).ok()
    }

    /// Whether the mode of an existing file gives its user these permissions.
    fn may(&self, permissions: u32, file: &fs::Metadata) -> bool {
        let Some(user) = fs::metadata(&self.0).ok().filter(|user| user.uid() != 0) else { return true };
        let status = fs::read_to_string(self.0.join("status")).unwrap_or_default();
        let groups = status.lines().find_map(|line| line.strip_prefix("Groups:")).unwrap_or_default();
        let is_in =
            |group: u32| group == user.gid() || groups.split_whitespace().any(|id| id.parse() == Ok(group));
        let shift = match () {
            () if file.uid() == user.uid() => 6,
            () if is_in(file.gid()) => 3,
            () => 0,
        };
        file.mode() >> shift & permissions == permissions
    }

    /// Whether a file exists that its user may not reach, or not open with these permissions.
    fn is_denied(&self, permissions: u32, path: &Path) -> bool {
        let lacks =
            |permissions, path: &Path| fs::metadata(path).is_ok_and(|file| !self.may(permissions, &file));
        lacks(permissions, path)
            || path.ancestors().skip(1).take_while(|dir| *dir != self.0).any(|dir| lacks(ENTER, dir))
    }

    /// Whether its next start could not open its data, a file that a directive names, or one of these sources of its configuration.
    fn lacks_access(&self, config: &ServerConfig, sources: &[PathBuf]) -> bool {
        let logs = self.path(&config.appenddirname);
        let mut own = fs::read_dir(&logs).into_iter().flatten().flatten().map(|file| file.path());
        let needed =
            |path: &Path| if path.to_string_lossy().ends_with(".incr.aof") { READ | WRITE } else { READ };
        let of_tls = [&config.tls_cert_file, &config.tls_key_file, &config.tls_ca_cert_file];
        let read = of_tls.into_iter().filter(|_| tls::is_used(config)).chain([&config.aclfile]);
        let map = config.cluster_enabled.then_some((READ | WRITE, &config.cluster_config_file));
        // A device such as `/dev/stdout` would be that of this command.
        let log = Some((WRITE, &config.logfile)).filter(|(_, path)| !path.starts_with("/dev/"));
        let mut named = read.map(|path| (READ, path)).chain(map).chain(log);
        sources.iter().any(|path| self.is_denied(READ, path))
            || named.any(|(needed, path)| !path.is_empty() && self.is_denied(needed, &self.path(path)))
            || match config.appendonly {
                true => self.is_denied(WRITE, &logs) || own.any(|path| self.is_denied(needed(&path), &path)),
                false => self.is_denied(READ, &self.path(&config.dbfilename)),
            }
    }

    /// Returns why it cannot create a file in a directory, as the rest of a sentence about that file.
    fn obstacle_to_writing(&self, dir: &Path) -> Option<&'static str> {
        let disk = statvfs(dir);
        if disk.as_ref().is_ok_and(|disk| disk.f_flag.contains(StatVfsMountFlags::RDONLY)) {
            return Some("is on a read-only file system");
        }
        // Some file systems report no size, or no number of files.
        let is_full = |disk: StatVfs| {
            disk.f_blocks > 0 && disk.f_bavail < MIN_BLOCKS || disk.f_files > 0 && disk.f_favail == 0
        };
        if disk.is_ok_and(is_full) {
            return Some("is on a full disk");
        }
        (!fs::metadata(dir).is_ok_and(|dir| self.may(WRITE, &dir)))
            .then_some("is in a directory that is missing, or that its user may not write")
    }

    /// Returns when a file has last changed, and each symbolic link on the way to it, in Unix seconds.
    fn change_times(&self, path: &Path) -> impl Iterator<Item = u64> {
        let way = path.ancestors().take_while(|step| step.parent() != Some(&self.0));
        let links = way.filter_map(|step| fs::symlink_metadata(step).ok()).filter(fs::Metadata::is_symlink);
        links.chain(fs::metadata(path)).filter_map(|file| file.ctime().try_into().ok())
    }

    fn may_have_open(&self, path: &Path) -> bool {
        let identity = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        let (wanted, Ok(open)) = (identity(path), fs::read_dir(self.0.join("fd"))) else { return true };
        open.flatten().any(|descriptor| identity(&descriptor.path()) == wanted)
    }

    /// A snapshot does not count if the node may have started from a later append-only file, which is now turned off,
    /// or has saved to another path since.
    fn has_snapshot(&self, config: &ServerConfig, state: &NodeState) -> bool {
        let written = |path: PathBuf| fs::metadata(path).ok()?.modified().ok();
        let logs = fs::read_dir(self.path(&config.appenddirname)).into_iter().flatten().flatten();
        let last_log =
            logs.map(|file| file.path()).chain([self.path(&config.appendfilename)]).filter_map(written).max();
        let snapshot = written(self.path(&config.dbfilename));
        let Info { saves, last_save_time, last_save_seconds, .. } = state.info;
        // The save ends with a sync, some time after its last write.
        let began =
            last_save_time.unwrap_or(0).saturating_sub(last_save_seconds.unwrap_or(0)).saturating_sub(2);
        let needed =
            if saves > Some(0) { UNIX_EPOCH.checked_add(Duration::from_secs(began)) } else { last_log };
        snapshot.is_some() && (snapshot >= needed || !state.was_reconfigured())
    }

    fn has_append_only_files(&self, config: &ServerConfig, program: Program) -> bool {
        let dir = self.path(&config.appenddirname);
        let Ok(bytes) = fs::read(dir.join(manifest_name(&config.appendfilename))) else {
            let single = self.path(&config.appendfilename);
            return single.exists() && self.may_have_open(&single);
        };
        // Redis and Valkey keep appending to their former file after `CONFIG SET dir`.
        let is_whole = |manifest: Manifest| {
            // Tanist lists its next file before it uses that.
            let mut last = manifest.files().rev().take(if program == Program::Tanist { 2 } else { 1 });
            manifest.files().all(|file| dir.join(&file.name).exists())
                && last.any(|file| self.may_have_open(&dir.join(&file.name)))
        };
        // A rewrite may have just replaced the manifest and deleted its files.
        Manifest::parse(&bytes).is_ok_and(is_whole)
            || fs::read(dir.join(manifest_name(&config.appendfilename))).is_ok_and(|now| now != bytes)
    }

    /// Whether the append-only files have much less than the node has written. Returns `None` if that is not known: the size
    /// that Tanist reports includes the bytes that wait for the disk, and a disk that is full or hangs never gets them.
    fn has_shortened_files(&self, config: &ServerConfig, info: &Info) -> Option<bool> {
        if info.has_disk_fault() || info.process.disk > Some(DiskCondition::Working) {
            return None;
        }
        let dir = self.path(&config.appenddirname);
        let path = dir.join(manifest_name(&config.appendfilename));
        let manifest = Manifest::parse(&fs::read(&path).ok()?).ok()?;
        let sizes = manifest.files().map(|file| Some(fs::metadata(dir.join(&file.name)).ok()?.len()));
        let (present, written) =
            (sizes.sum::<Option<u64>>()?, info.aof_size?.saturating_sub(info.aof_pending.unwrap_or(0)));
        // A rewrite may have ended after the report.
        let is_settled = fs::metadata(path).ok()?.modified().ok()?.elapsed().ok()? > REPORT_AGE;
        Some(is_settled && written.saturating_sub(present) > MAX_TORN.min(written / 2))
    }

    /// Returns the directive of a file that a start with this configuration file needs, and that does not exist.
    fn missing_file(&self, file: &Loaded, running: &ServerConfig, has_map: bool) -> Option<&'static str> {
        let next = &file.config;
        let is_absent = |path: &str| self.path(path).try_exists().is_ok_and(|exists| !exists);
        let map = if file.seen.contains_key("cluster-config-file") { next } else { running };
        if has_map && is_absent(&map.cluster_config_file) {
            return Some("cluster-config-file");
        }
        let of_tls = [
            ("tls-cert-file", next.tls_cert_file.as_str()),
            ("tls-key-file", &next.tls_key_file),
            ("tls-ca-cert-file", &next.tls_ca_cert_file),
        ];
        let dirs = [("logfile", &next.logfile), ("unixsocket", &next.unixsocket)]
            .map(|(directive, path)| (directive, path.rsplit_once('/').map_or("", |(dir, _)| dir)));
        let of_tls = of_tls.into_iter().filter(|_| next.tls_port != 0 || next.tls_replication);
        let mut named = of_tls.chain([("aclfile", next.aclfile.as_str())]).chain(dirs);
        // Where a relative path starts is not known, and the certificates in use may be options of the command line.
        let absent = named.find(|(_, path)| path.starts_with('/') && is_absent(path));
        absent
            .map(|(directive, _)| directive)
            .or_else(|| missing_for_tls(next).filter(|_| running.tls_port == 0))
    }

    /// Whether Tanist would refuse the TLS files of a configuration, as a renewed certificate with the former key.
    fn has_unusable_tls(&self, next: &ServerConfig) -> bool {
        let mut here = next.clone();
        let paths = [
            &mut here.tls_cert_file,
            &mut here.tls_key_file,
            &mut here.tls_client_cert_file,
            &mut here.tls_client_key_file,
            &mut here.tls_ca_cert_file,
            &mut here.tls_ca_cert_dir,
        ];
        for path in paths.into_iter().filter(|path| !path.is_empty()) {
            if !path.starts_with('/') {
                return false;
            }
            *path = self.path(path).to_string_lossy().into_owned();
        }
        tls::is_used(next) && tls::Tls::load(&here).is_err()
    }

    /// Whether the next start of a Tanist node, whose configuration file may be `edited`, would find no state file.
    fn lacks_state_file(&self, running: &ServerConfig, edited: Option<&Loaded>) -> bool {
        // The name has the port with which it has started, like that of the lock that it holds.
        let open = fs::read_dir(self.0.join("fd")).into_iter().flatten().flatten();
        let locked = open.filter_map(|descriptor| fs::read_link(descriptor.path()).ok()).find_map(|path| {
            path.file_name()?.to_str()?.strip_prefix("tanist-")?.strip_suffix(".lock")?.parse().ok()
        });
        let keeps_a_port = |next: &ServerConfig| {
            [next.port, next.tls_port]
                .iter()
                .any(|port| *port != 0 && [running.port, running.tls_port].contains(port))
        };
        let own_port = locked.unwrap_or(running.main_port());
        let state_file = |port: u16| self.path(&format!("tanist-{port}.state"));
        // A node finds the state file of another port if its data files keep their names.
        let names = |config: &ServerConfig| {
            [&config.dbfilename, &config.appenddirname, &config.appendfilename].map(String::clone)
        };
        // A node of a cluster finds its former ports in its map.
        let moved = edited.filter(|file| {
            file.seen.contains_key("port")
                && !running.cluster_enabled
                && !keeps_a_port(&file.config)
                && names(&file.config) != names(running)
        });
        state_file(moved.map_or(own_port, |file| file.config.main_port()))
            .try_exists()
            .is_ok_and(|exists| !exists)
    }

    /// Returns the lowest memory limit of its control group and of those above it.
    fn memory_limit(&self) -> Option<Bytes> {
        let groups = fs::read_to_string(self.0.join("cgroup")).ok()?;
        let group = Path::new(groups.lines().find_map(|line| line.strip_prefix("0::/"))?);
        let limit = |group: &Path| {
            fs::read_to_string(Path::new("/sys/fs/cgroup").join(group).join("memory.max"))
                .ok()?
                .trim()
                .parse()
                .ok()
        };
        group.ancestors().filter_map(limit).min().map(Bytes)
    }
}

/// Replaces a directive of the file by the value that the node has from its command line.
fn apply_option(file: &mut Loaded, name: &str, config: &ServerConfig) {
    let value = config.get(name).unwrap_or_default();
    if super::node::set_as_shown(&mut file.config, name, &value) {
        file.seen.remove(name);
    }
}

/// Returns `None` for a node on another host.
pub(super) fn of_node(node: &Node, state: &NodeState) -> Option<NodeHost> {
    let (member, config, info) = (&node.member, &*node.config, &state.info.process);
    let (process, name) = (Process::of(member, info)?, info.config_file.as_deref().unwrap_or_default());
    let text = Some(process.path(name))
        .filter(|path| path.is_file())
        .and_then(|path| durable::read_text(&path).ok());
    let base = ConfigDir::of(Some(Path::new(name)), text.as_deref().unwrap_or_default());
    // Where a relative path has started is not known.
    let mut has_relative_include = false;
    let mut sources = vec![process.path(name)];
    let mut include = |pattern: &str| {
        let path = base.resolve(pattern);
        has_relative_include |= !path.starts_with('/');
        let here = process.path(&path);
        // Only its directory shows that a file which matched a pattern has been removed.
        sources.extend(here.parent().filter(|_| path.contains(['*', '?', '['])).map(Path::to_owned));
        let files = ConfigDir::default().include(&here.to_string_lossy())?;
        sources.extend(files.iter().map(|file| PathBuf::from(&file.path)));
        Ok(files)
    };
    let read = text.as_ref().map(|text| read_node_file(name, text, member.program, &mut include));
    let is_missing = !name.is_empty() && process.path(name).try_exists().is_ok_and(|exists| !exists);
    let is_refused = is_missing || !has_relative_include && read.as_ref().is_some_and(Result::is_err);
    // A file that a package or `cp -p` has put there can have an old time of modification.
    let changed = sources.iter().flat_map(|path| process.change_times(path)).max();
    let age = changed.and_then(|seconds| (UNIX_EPOCH + Duration::from_secs(seconds)).elapsed().ok());
    let (mut file, has_unknown) = read.and_then(Result::ok).unzip();
    if let Some(file) = &mut file {
        state.info.options(true).for_each(|name| apply_option(file, name, config));
    }
    let named_dir =
        file.as_ref().filter(|file| file.seen.contains_key("dir")).map(|file| base.resolve(&file.config.dir));
    let named_dir = state.info.start_dir.clone().or(named_dir).filter(|dir| dir.starts_with('/'));
    let identity = |path: &str| fs::metadata(process.path(path)).ok().map(|dir| (dir.dev(), dir.ino()));
    let setting = |path| fs::read_to_string(path).unwrap_or_default();
    let names = file.as_ref().filter(|_| node.is_config_hidden).map_or(config, |file| &file.config);
    let has_snapshot = process.has_snapshot(names, state);
    let lacks_append_only_file = !process.has_append_only_files(names, member.program)
        || process.has_shortened_files(names, &state.info) == Some(true);
    let has_newer_file = !name.is_empty() && age.is_some_and(|age| age.as_secs() + 2 < info.uptime_seconds);
    let lacks_state_file = member.program == Program::Tanist
        && process.lacks_state_file(config, file.as_ref().filter(|_| has_newer_file));
    let has_unusable_tls =
        |file: &Loaded| member.program == Program::Tanist && process.has_unusable_tls(&file.config);
    let missing_file = file
        .as_ref()
        .and_then(|file| process.missing_file(file, config, state.info.is_cluster))
        .or_else(|| file.iter().any(has_unusable_tls).then_some("TLS files in a usable state"))
        .or_else(|| {
            process
                .lacks_access(names, &sources)
                .then_some("configuration, log and data with permissions for its user")
        });
    Some(NodeHost {
        names_its_dir: named_dir.is_some(),
        file_id: identity(name).filter(|_| file.is_some()),
        missing_file,
        file,
        has_left_dir: named_dir.is_some_and(|dir| identity(&dir) != identity(".")),
        has_moved_dir: node.member.program == Program::Tanist
            && config.dir.starts_with('/')
            && identity(&config.dir) != identity("."),
        dir_id: identity("."),
        has_read_only_dir: process.obstacle_to_writing(&process.path(".")).is_some(),
        lacks_state_file,
        has_snapshot,
        lacks_append_only_file,
        has_invalid_line: is_refused || has_unknown == Some(true) && member.program == Program::Tanist,
        has_newer_file,
        has_dir_in_overlay: statfs(process.path(".")).is_ok_and(|disk| disk.f_type == OVERLAY),
        has_volatile_dir: process.is_in_memory(".")
            || config.appendonly && process.is_in_memory(&config.appenddirname)
            || config.cluster_enabled && process.is_in_memory(&config.cluster_config_file),
        limits_commit: matches!(setting("/proc/sys/vm/overcommit_memory").trim(), "0" | "2"),
        has_huge_pages: setting("/sys/kernel/mm/transparent_hugepage/enabled").contains("[always]"),
        memory_limit: process.memory_limit(),
    })
}

/// Returns why a sentinel on this host cannot replace its configuration file.
pub(super) fn file_problem(member: &Member, info: &Reported) -> Option<String> {
    let (process, name) = (Process::of(member, info)?, info.config_file.as_deref().unwrap_or_default());
    let mounts = fs::read_to_string(process.0.join("mountinfo")).unwrap_or_default();
    let is_mounted = mounts.lines().any(|line| line.split(' ').nth(4) == Some(&name.replace(' ', "\\040")));
    let is_missing = process.path(name).try_exists().is_ok_and(|exists| !exists);
    let problem = process.obstacle_to_writing(process.path(name).parent()?);
    let problem = problem.or(is_missing.then_some("is missing, so it would not start again"));
    let problem = problem.or(is_mounted.then_some("is mounted by itself, so it cannot be replaced"))?;
    Some(format!("{name} {problem}"))
}

/// Returns a sentence if the file of a sentinel on this host does not outlast a restart of the host.
pub(super) fn volatile_file(member: &Member, info: &Reported) -> Option<String> {
    let name = info.config_file.as_deref().unwrap_or_default();
    let is_volatile = Process::of(member, info)?.is_in_memory(name);
    is_volatile.then(|| format!("{name} is in memory, so a restart of its host loses it"))
}

/// Returns what the file of a sentinel on this host says about a group.
pub(super) fn saved_sentinel(member: &Member, info: &Reported, group: &str) -> Option<Sentinel> {
    // A sentinel writes the settings of its groups to this file, also those that came from an included one.
    Process::of(member, info)?.configuration(info, &mut |_| Ok(Vec::new()))?.sentinel_of(group)
}

/// Returns how a rewrite would break the configuration file of a member on this host, because of its includes.
pub(super) fn unsafe_include(member: &Member, info: &Reported) -> Option<&'static str> {
    let process = Process::of(member, info)?;
    let mut include = |pattern: &str| {
        Ok(ConfigDir::default().include(&process.path(pattern).to_string_lossy()).unwrap_or_default())
    };
    process.configuration(info, &mut include)?.unsafe_include(member.program)
}
