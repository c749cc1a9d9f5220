//! `cargo xtask package`: a Debian package and a release archive with the same files, and their checksums.
//!
//! Needs `strip`, `gzip`, `dpkg-deb` and `tar`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use clap::Args;
use xtask::shell::{output, root, shipped_binary, step, target_dir};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Files of the repository and their place on a host.
const FILES: [(&str, &str); 21] = [
    ("deploy/tanist.conf", "usr/share/tanist/tanist.conf"),
    ("deploy/sentinel.conf", "usr/share/tanist/sentinel.conf"),
    ("deploy/prometheus/alerts.yml", "usr/share/tanist/prometheus/alerts.yml"),
    ("deploy/grafana/tanist.json", "usr/share/tanist/grafana/tanist.json"),
    ("deploy/logrotate.conf", "etc/logrotate.d/tanist"),
    ("deploy/systemd/sysusers.conf", "usr/lib/sysusers.d/tanist.conf"),
    ("deploy/systemd/tmpfiles.conf", "usr/lib/tmpfiles.d/tanist.conf"),
    ("deploy/systemd/backup.env", "usr/share/tanist/backup.env"),
    ("deploy/systemd/proxy.env", "usr/share/tanist/proxy.env"),
    ("deploy/systemd/common.conf", "usr/lib/systemd/system/tanist-server.service.d/common.conf"),
    ("deploy/systemd/common.conf", "usr/lib/systemd/system/tanist-server@.service.d/common.conf"),
    ("deploy/systemd/common.conf", "usr/lib/systemd/system/tanist-sentinel.service.d/common.conf"),
    ("deploy/systemd/common.conf", "usr/lib/systemd/system/tanist-sentinel@.service.d/common.conf"),
    ("LICENSE", "usr/share/doc/tanist/copyright"),
    ("CHANGELOG.md", "usr/share/doc/tanist/CHANGELOG.md"),
    ("README.md", "usr/share/doc/tanist/README.md"),
    ("ARCHITECTURE.md", "usr/share/doc/tanist/ARCHITECTURE.md"),
    ("CONTRIBUTING.md", "usr/share/doc/tanist/CONTRIBUTING.md"),
    ("deploy/completions/tanist.bash", "usr/share/bash-completion/completions/tanist"),
    ("deploy/completions/tanist.fish", "usr/share/fish/vendor_completions.d/tanist.fish"),
    ("deploy/completions/tanist.zsh", "usr/share/zsh/vendor-completions/_tanist"),
];

const MANUAL_PAGES: &str = "usr/share/man/man1";

/// Directories that are copied with all that they contain.
const DIRECTORIES: [(&str, &str); 3] = [
    ("deploy/systemd", "usr/lib/systemd/system"),
    ("deploy/man", MANUAL_PAGES),
    ("docs", "usr/share/doc/tanist/docs"),
];

#[derive(Args, Debug)]
pub(crate) struct Package {
    /// Use this program instead of building one
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Directory for the packages [default: dist in cargo's target directory]
    #[arg(long)]
    out: Option<PathBuf>,
}

impl Package {
    /// Builds the program and the packages.
    pub(crate) fn execute(&self) -> Result<()> {
        let binary = self.binary.clone().map_or_else(shipped_binary, Ok)?;
        let out = self.out.clone().unwrap_or_else(|| target_dir().join("dist"));
        build(&binary, &out).map(drop)
    }
}

/// Writes both packages and `SHA256SUMS` to the directory `out`. Returns the path of the Debian package.
pub(crate) fn build(binary: &Path, out: &Path) -> Result<PathBuf> {
    let work = target_dir().join("package");
    if work.exists() {
        fs::remove_dir_all(&work)?;
    }
    fs::create_dir_all(out)?;
    remove_own_packages(out)?;
    let name = format!("tanist-{VERSION}-linux-{}", std::env::consts::ARCH);
    let tree = work.join(&name);
    fill(&tree, binary)?;
    let archive = archive(&work, &name, out)?;
    let package = debian_package(&tree, out)?;
    let sums = output(Command::new("sha256sum").args([&package, &archive]).current_dir(out))?;
    fs::write(out.join("SHA256SUMS"), sums)?;
    println!("{}: {package} {archive} SHA256SUMS", out.display());
    Ok(out.join(package))
}

/// Deletes the packages of earlier builds. The image and the manual find a package by a pattern, which must match one.
fn remove_own_packages(out: &Path) -> Result<()> {
    let archive = format!("-linux-{}.tar.gz", std::env::consts::ARCH);
    for entry in fs::read_dir(out)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_named = |prefix: &str, suffix: &str| name.starts_with(prefix) && name.ends_with(suffix);
        if is_named("tanist-", &archive) || is_named("tanist_", ".deb") {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Copies all files to their places below `tree`.
fn fill(tree: &Path, binary: &Path) -> Result<()> {
    for (from, to) in FILES {
        copy(&root().join(from), &tree.join(to))?;
    }
    for (from, to) in DIRECTORIES {
        copy_directory(&root().join(from), &tree.join(to))?;
    }
    output(Command::new("gzip").args(["--best", "--no-name", "--recursive"]).arg(tree.join(MANUAL_PAGES)))?;
    let program = tree.join("usr/bin/tanist");
    copy(binary, &program)?;
    step("strip", Command::new("strip").arg(&program))?;
    for link in ["tanist-server", "tanist-sentinel"] {
        symlink("tanist", program.with_file_name(link))?;
    }
    // The modes in a working copy depend on the user's umask.
    output(Command::new("chmod").args(["--recursive", "u=rwX,go=rX"]).arg(tree))?;
    Ok(())
}

/// Copies a directory recursively, except for the files that have a place of their own in [`FILES`].
fn copy_directory(from: &Path, to: &Path) -> Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (path, target) = (entry.path(), to.join(entry.file_name()));
        if path.is_dir() {
            copy_directory(&path, &target)?;
        } else if !FILES.iter().any(|(file, _)| path == root().join(file)) {
            copy(&path, &target)?;
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    if let Some(dir) = to.parent() {
        fs::create_dir_all(dir)?;
    }
    fs::copy(from, to).with_context(|| format!("cannot copy {}", from.display()))?;
    Ok(())
}

/// Writes the archive and returns its name. It contains no directories, so that unpacking it into `/` leaves the
/// permissions of existing ones unchanged.
fn archive(work: &Path, name: &str, out: &Path) -> Result<String> {
    let file = format!("{name}.tar.gz");
    let found = output(Command::new("find").args([name, "-not", "-type", "d"]).current_dir(work))?;
    let mut files: Vec<&str> = found.lines().collect();
    files.sort_unstable();
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--owner=0", "--group=0", "--numeric-owner", "--file"]);
    step("archive", tar.arg(out.join(&file)).args(files).current_dir(work))?;
    Ok(file)
}

/// Turns the tree into a Debian package and returns its name.
fn debian_package(tree: &Path, out: &Path) -> Result<String> {
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?.trim().to_owned();
    let glibc = required_glibc(&fs::read(tree.join("usr/bin/tanist"))?);
    let control = format!(
        "Package: tanist\nVersion: {VERSION}\nArchitecture: {architecture}\nSection: database\nPriority: optional\n\
         Maintainer: The Tanist developers <tanist@localhost>\n\
         Depends: libc6 (>= 2.{glibc}), libgcc-s1, systemd | systemd-standalone-sysusers, \
         systemd | systemd-standalone-tmpfiles\nSuggests: ca-certificates, redis-tools | valkey-tools\n\
         Description: Redis-compatible in-memory store for high availability\n \
         A data node and a sentinel. If the primary of a group fails, a replica\n \
         takes over within milliseconds.\n"
    );
    let debian = tree.join("DEBIAN");
    fs::create_dir(&debian)?;
    fs::write(debian.join("control"), control)?;
    fs::write(debian.join("conffiles"), "/etc/logrotate.d/tanist\n")?;
    for script in ["postinst", "prerm", "postrm"] {
        copy(&root().join("deploy/debian").join(script), &debian.join(script))?;
    }
    output(Command::new("chmod").args(["--recursive", "u=rwX,go=rX"]).arg(&debian))?;
    let file = format!("tanist_{VERSION}_{architecture}.deb");
    let mut build = Command::new("dpkg-deb");
    step("debian package", build.args(["--root-owner-group", "--build"]).arg(tree).arg(out.join(&file)))?;
    Ok(file)
}

/// Returns the minor version of the oldest glibc 2 that the program runs with.
fn required_glibc(program: &[u8]) -> u32 {
    let versions = program.windows(10).filter_map(|w| w.strip_prefix(b"GLIBC_2."));
    let minor = |digits: &[u8]| std::str::from_utf8(digits).ok()?.trim_end_matches('\0').parse().ok();
    versions.filter_map(minor).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_of_other_versions_are_removed_and_other_files_stay() {
        let out = std::env::temp_dir().join(format!("tanist-packages-{}", std::process::id()));
        fs::create_dir_all(&out).unwrap();
        let archive = format!("tanist-0.1.0-linux-{}.tar.gz", std::env::consts::ARCH);
        for name in [&archive, "tanist_0.1.0_amd64.deb", "tanist"] {
            fs::write(out.join(name), "").unwrap();
        }
        remove_own_packages(&out).unwrap();
        let left: Vec<_> = fs::read_dir(&out).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        fs::remove_dir_all(&out).unwrap();
        assert_eq!(left, ["tanist"]);
    }

    #[test]
    fn newest_glibc_symbol_is_required() {
        assert_eq!(required_glibc(b"\0GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.9\0\0"), 34);
    }
}
