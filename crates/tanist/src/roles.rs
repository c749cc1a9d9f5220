//! Selects the program by the binary's name or the first argument.
//!
//! A link named `redis-server` behaves like Redis' own. `tanist up` starts its members from this binary under other
//! names.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::ExitCode;

use tanist_check::{redis_check_aof, redis_check_rdb};
use tanist_text::lossless;

use crate::container;

/// A program other than the `tanist` command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Server,
    Sentinel,
    Container,
    CheckAof,
    CheckRdb,
}

/// Runs the program that was started; `None` if it was the `tanist` command.
pub fn run(args: &[OsString]) -> Option<ExitCode> {
    let (role, args) = role(args)?;
    Some(match role {
        Role::Server => {
            if std::env::var_os(tanist_backup::END_WITH_PARENT).is_some() {
                _ = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL));
            }
            tanist_server::main(args)
        }
        Role::Container => container::main(&args[1..]),
        Role::CheckAof => redis_check_aof::main(&args),
        Role::CheckRdb => redis_check_rdb::main(&args),
        Role::Sentinel => tanist_sentinel::main(args.iter().map(|a| lossless::text(a.as_bytes())).collect()),
    })
}

/// Returns whether these arguments start another program than the `tanist` command.
pub fn is_selected(args: &[OsString]) -> bool {
    role(args).is_some()
}

/// Returns the role and its arguments, starting with the program name.
pub(crate) fn role(args: &[OsString]) -> Option<(Role, Vec<OsString>)> {
    let role_of_name = args.first().map(Path::new).and_then(Path::file_name).and_then(by_name);
    let role = match role_of_name {
        Some(role) => (role, args.to_vec()),
        None => (by_word(args.get(1)?)?, args[1..].to_vec()),
    };
    match role {
        // Like Redis, a server with `--sentinel` is a sentinel.
        (Role::Server, args) if args.iter().any(|a| a == "--sentinel") => {
            Some((Role::Sentinel, args.into_iter().filter(|a| a != "--sentinel").collect()))
        }
        other => Some(other),
    }
}

fn by_name(name: &OsStr) -> Option<Role> {
    match name.to_str()? {
        "tanist-server" | "redis-server" | "valkey-server" => Some(Role::Server),
        "tanist-sentinel" | "redis-sentinel" | "valkey-sentinel" => Some(Role::Sentinel),
        "redis-check-aof" | "valkey-check-aof" => Some(Role::CheckAof),
        "redis-check-rdb" | "valkey-check-rdb" => Some(Role::CheckRdb),
        _ => None,
    }
}

fn by_word(word: &OsStr) -> Option<Role> {
    match word.to_str()? {
        "server" => Some(Role::Server),
        "sentinel" => Some(Role::Sentinel),
        "container" => Some(Role::Container),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(words: &[&str]) -> Option<(Role, Vec<String>)> {
        let args: Vec<OsString> = words.iter().map(Into::into).collect();
        role(&args).map(|(r, a)| (r, a.into_iter().map(|a| a.into_string().unwrap()).collect()))
    }

    #[test]
    fn program_name_selects_the_role() {
        let args = vec!["/usr/bin/redis-server".to_owned(), "a.conf".to_owned()];
        assert_eq!(of(&["/usr/bin/redis-server", "a.conf"]), Some((Role::Server, args)));
        assert_eq!(of(&["valkey-sentinel", "s.conf"]).unwrap().0, Role::Sentinel);
        assert_eq!(of(&["tanist-server", "sentinel"]).unwrap().0, Role::Server, "a file of that name");
        assert_eq!(of(&["redis-check-aof", "--fix"]).unwrap().0, Role::CheckAof);
        assert_eq!(of(&["/opt/valkey-check-rdb"]).unwrap().0, Role::CheckRdb);
    }

    #[test]
    fn first_argument_selects_the_role() {
        let (role, args) = of(&["./tanist", "server", "--port", "1"]).unwrap();
        assert_eq!((role, args), (Role::Server, vec!["server".into(), "--port".into(), "1".into()]));
        assert_eq!(of(&["tanist", "sentinel", "s.conf"]).unwrap().0, Role::Sentinel);
        assert_eq!(of(&["tanist", "up"]), None);
        assert_eq!(of(&["tanist"]), None);
    }

    #[test]
    fn sentinel_option_selects_the_sentinel() {
        let (role, args) = of(&["redis-server", "s.conf", "--sentinel"]).unwrap();
        assert_eq!((role, args), (Role::Sentinel, vec!["redis-server".into(), "s.conf".into()]));
    }
}
