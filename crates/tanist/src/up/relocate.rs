//! Makes paths in the members' configuration files relative to the member's directory, so that a group directory can
//! be moved or copied. Earlier versions, users and `CONFIG REWRITE` of Redis write absolute paths; `tanist up` converts
//! those that lead into the group's current or former directory.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use tanist_config::file::{ConfigFile, Line, Statement};
use tanist_local::group::layout::{Layout, Member};
use tanist_local::process::Program;
use tanist_text::words::{quote, quote_if_needed};
use tanist_topology::RELATIVE_PATHS;

/// Returns the configuration with relative paths; `None` if nothing changes or it cannot be parsed.
pub(super) fn relative(layout: &Layout, member: &Member, text: &[u8]) -> Option<Vec<u8>> {
    let file = ConfigFile::parse(text).ok()?;
    let homes = homes(layout, member, &file);
    let needs_line = *layout.program(member.kind) == Program::Own
        && !file.statements().any(|s| s.name == "config-relative-paths");
    let mut changed = false;
    let mut out = Vec::new();
    for (row, line) in text.split_inclusive(|b| *b == b'\n').zip(&file.lines) {
        let new = match line {
            Line::Statement(statement) => rewritten(statement, &homes, member),
            Line::Blank | Line::Comment(_) => None,
        };
        let Some(new) = new else {
            out.extend_from_slice(row);
            continue;
        };
        if needs_line && !changed {
            out.extend_from_slice(RELATIVE_PATHS.as_bytes());
            out.push(b'\n');
        }
        changed = true;
        out.extend_from_slice(new.as_bytes());
        out.push(b'\n');
    }
    changed.then_some(out)
}

/// Returns the current and former directories of the group.
fn homes(layout: &Layout, member: &Member, file: &ConfigFile) -> Vec<PathBuf> {
    let mut homes = vec![layout.dir.clone()];
    homes.extend(layout.home.clone());
    for dir in file.statements().filter(|s| s.name == "dir").filter_map(|s| s.args.first()) {
        let dir = Path::new(OsStr::from_bytes(dir));
        let Some(home) = dir.parent().filter(|_| dir.is_absolute() && dir.ends_with(member.label())) else {
            continue;
        };
        // An existing directory outside of any group was chosen by the user.
        if !dir.exists() || Layout::exists(home) {
            homes.push(home.to_owned());
        }
    }
    homes
}

/// Returns the line with relative paths; `None` if it has no absolute path into one of these directories.
fn rewritten(statement: &Statement, homes: &[PathBuf], member: &Member) -> Option<String> {
    let is_secret = |name: &[u8]| {
        name.eq_ignore_ascii_case(b"user") || name.ends_with(b"pass") || name.ends_with(b"auth")
    };
    if is_secret(statement.name.as_bytes()) || statement.args.first().is_some_and(|name| is_secret(name)) {
        return None;
    }
    let mut changed = false;
    let mut line = statement.name.clone();
    for arg in &statement.args {
        let path = Path::new(OsStr::from_bytes(arg));
        let below = homes.iter().find_map(|home| path.strip_prefix(home).ok());
        line.push(' ');
        match below.filter(|_| path.is_absolute()) {
            None => line.push_str(&quote_if_needed(arg)),
            Some(below) => {
                changed = true;
                let path = match below.strip_prefix(member.label()) {
                    Ok(own) if own.as_os_str().is_empty() => PathBuf::from("."),
                    Ok(own) => Path::new(".").join(own),
                    Err(_) => Path::new("..").join(below),
                };
                line.push_str(&match quote_if_needed(path.as_os_str().as_bytes()) {
                    plain if plain.starts_with('.') => plain,
                    _ => quote(path.as_os_str().as_bytes()),
                });
            }
        }
    }
    changed.then_some(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layout(home: Option<&str>) -> Layout {
        Layout {
            dir: "/new home".into(),
            home: home.map(PathBuf::from),
            sentinel: Program::Path("/usr/bin/redis-sentinel".into()),
            ..crate::configuration::sample()
        }
    }

    fn relocated(home: Option<&str>, member: usize, text: &[u8]) -> Option<Vec<u8>> {
        let layout = layout(home);
        relative(&layout, &layout.members[member], text)
    }

    #[test]
    fn absolute_paths_into_the_group_become_relative() {
        let text =
            b"# caf\xe9\nport 7001\ndir \"/no where/node-1\"\naclfile \"/no where/node-1/a b.acl\"\r\n\
                     include '/no where/all.conf'\nrequirepass \"/no where/x\"\nlogfile /var/log/x";
        let new = b"# caf\xe9\nport 7001\nconfig-relative-paths yes\ndir .\naclfile \"./a b.acl\"\n\
                    include ../all.conf\nrequirepass \"/no where/x\"\nlogfile /var/log/x";
        let relocated_text = relocated(None, 0, text).unwrap();
        assert_eq!(String::from_utf8_lossy(&relocated_text), String::from_utf8_lossy(new));
        assert_eq!(relocated(None, 0, new), None, "a second time changes nothing");
    }

    #[test]
    fn paths_into_the_former_directory_become_relative() {
        let text = b"config-relative-paths yes\ndir .\naclfile /was/node-1/users.acl\n";
        assert_eq!(relocated(None, 0, text), None);
        let new = &b"config-relative-paths yes\ndir .\naclfile ./users.acl\n"[..];
        assert_eq!(relocated(Some("/was"), 0, text).as_deref(), Some(new));
    }

    #[test]
    fn other_programs_get_no_tanist_directives() {
        let new = relocated(None, 1, b"dir /new\\ home/sentinel-1\ndir \"/new home/sentinel-1\"\n").unwrap();
        assert!(!String::from_utf8(new).unwrap().contains("config-relative-paths"));
    }

    #[test]
    fn data_directory_outside_the_group_is_kept() {
        let parent = tanist_local::Directory::new("chosen").unwrap();
        let chosen = parent.join("node-1");
        std::fs::create_dir_all(&chosen).unwrap();
        let line = format!("dir {}\n", quote(chosen.as_os_str().as_bytes()));
        assert_eq!(relocated(None, 0, line.as_bytes()), None);
    }
}
