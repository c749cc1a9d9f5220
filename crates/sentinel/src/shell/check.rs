//! The checks of a start, for the start and for `tanist check`.

use super::start::fatal;
use std::path::Path;
use tanist_runtime::config_dir::ConfigDir;
use tanist_sentinel_core::{Config, unusable_script};
use tanist_text::lossless;

/// Checks the configuration with this text as a sentinel does that is started with this file. Nothing is started.
///
/// # Errors
/// Why the sentinel would not start.
pub fn check_config(file: &Path, text: &[u8]) -> Result<Config, String> {
    let base = ConfigDir::of(Some(file), text);
    let name = file.display().to_string();
    let mut config = Config::parse_with(&lossless::text(text), "", &mut |pattern| base.include(pattern))
        .map_err(|bad| fatal(bad.of(&name)))?;
    let dir = lossless::path(&base.resolve(&config.server().dir));
    std::fs::metadata(dir.join(".")).map_err(|error| bad_dir(&config, &name, &error))?;
    check_files(&mut config, &dir, &name)?;
    Ok(config)
}

/// The error of a `dir` that the sentinel cannot work in.
pub(super) fn bad_dir(config: &Config, name: &str, error: &std::io::Error) -> String {
    let dir = &config.server().dir;
    let why = format!("Can't use the directory '{}': {error}", lossless::shown(dir));
    fatal(config.bad_value("dir", dir, why).of(name))
}

/// Checks the scripts and takes the users from the ACL file, if there is one. Relative paths start in `dir`.
pub(super) fn check_files(config: &mut Config, dir: &Path, name: &str) -> Result<(), String> {
    for (setting, script) in config.scripts() {
        let complaint = unusable_script(setting).unwrap_or_default();
        super::scripts::access(&dir.join(lossless::path(script)))
            .map_err(|e| fatal(config.bad_value(setting, script, format!("{complaint}: {e}")).of(name)))?;
    }
    match config.acl_file() {
        "" => Ok(()),
        path => {
            let path = dir.join(lossless::path(path));
            load_users(config, &path)
        }
    }
}

/// Takes the users from the ACL file.
fn load_users(config: &mut Config, path: &Path) -> Result<(), String> {
    let bytes = super::users::read(path).map_err(|why| format!("can't read '{}': {why}", path.display()));
    let result = bytes.and_then(|bytes| config.load_users(&bytes));
    result.map_err(|why| format!("Can't load the ACL file: {why}"))
}

/// Checks an ACL file for sentinels.
///
/// # Errors
/// Everything that is wrong in it.
pub fn check_users(path: &Path) -> Result<(), String> {
    let mut config = Config::parse("").map_err(|bad| bad.to_string())?;
    load_users(&mut config, path)
}
