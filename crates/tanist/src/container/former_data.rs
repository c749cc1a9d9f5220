//! Keeps the data files that a volume has when its node first joins a group, such as those of Redis or Valkey.
//!
//! The node will copy the primary, and nothing shows yet whether that has the same data: the list may begin with the wrong
//! host. Hard links cost no time, and no space until the node replaces the files.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use tanist_admin::output::print_stderr;
use tanist_config::ServerConfig;
use tanist_storage::Location;
use tanist_text::lossless;
use tanist_topology::Endpoint;

/// Links the data files of this configuration into a directory beside them, and reports that.
pub(super) fn keep(config: &ServerConfig, primary: &Endpoint) {
    let outcome = match link_all(config) {
        Ok(None) => return,
        Ok(Some(kept)) => {
            format!(
                "Its files are kept in {}; delete that directory if the group has all data",
                kept.display()
            )
        }
        Err(error) => format!("Its files cannot be kept: {error}"),
    };
    print_stderr(format_args!(
        "warning: this volume has data, which the node will replace with that of {primary}. {outcome}"
    ));
}

/// Returns the directory with the links; `None` if there are no data files.
fn link_all(config: &ServerConfig) -> io::Result<Option<PathBuf>> {
    let dir = lossless::path(&config.dir);
    let files = data_files(config);
    if files.is_empty() {
        return Ok(None);
    }
    // A container that fails to start comes here again and again.
    let is_free = |kept: &PathBuf| {
        files.iter().all(|file| !kept.join(file).exists() || is_same_file(&dir.join(file), &kept.join(file)))
    };
    let Some(kept) = (1..).map(|n| dir.join(format!("before-join-{n}"))).find(is_free) else {
        return Ok(None);
    };
    for file in files.iter().filter(|file| !kept.join(file).exists()) {
        let link = kept.join(file);
        fs::create_dir_all(link.parent().unwrap_or(&kept))?;
        fs::hard_link(fs::canonicalize(dir.join(file))?, link)?;
    }
    Ok(Some(kept))
}

/// Returns the snapshot and the append-only files, relative to `dir`.
pub(super) fn data_files(config: &ServerConfig) -> Vec<PathBuf> {
    let (dir, log) = (lossless::path(&config.dir), lossless::path(&config.appenddirname));
    let parts = fs::read_dir(Location::of(config).dir).into_iter().flatten().flatten();
    let single = [&config.dbfilename, &config.appendfilename].map(|name| lossless::path(name));
    let all = parts.map(|part| log.join(part.file_name())).chain(single);
    all.filter(|file| dir.join(file).is_file()).collect()
}

fn is_same_file(a: &Path, b: &Path) -> bool {
    let identity = |path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    identity(a) == identity(b)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_set_of_files_is_kept_once() {
        let dir = tanist_local::Directory::new("former-data").unwrap();
        let config = ServerConfig { dir: dir.join("").display().to_string(), ..ServerConfig::default() };
        assert_eq!(link_all(&config).unwrap(), None);
        fs::create_dir(dir.join("appendonlydir")).unwrap();
        let files = ["dump.rdb", "appendonlydir/appendonly.aof.manifest"];
        for (n, text) in [(1, "first"), (2, "second")] {
            files.iter().for_each(|file| fs::write(dir.join(file), text).unwrap());
            let kept = dir.join(format!("before-join-{n}"));
            for _ in 0..2 {
                assert_eq!(link_all(&config).unwrap().as_ref(), Some(&kept));
            }
            files.iter().for_each(|file| fs::remove_file(dir.join(file)).unwrap());
            assert_eq!(files.map(|file| fs::read_to_string(kept.join(file)).unwrap()), [text; 2]);
        }
    }
}
