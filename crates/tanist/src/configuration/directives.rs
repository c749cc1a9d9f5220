//! Checks the directives given by option before any file is written, since members could not start with invalid ones.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail};
use tanist_admin::output::print_stderr;
use tanist_check::mistakes::{Line, check_each};
use tanist_config::file::ConfigFile;
use tanist_local::group::layout::Layout;
use tanist_local::process::Program;
use tanist_runtime::config_dir::ConfigDir;
use tanist_topology::directives::words;
use tanist_topology::{Directives, Kind};

/// Rejects directives that are invalid or that `tanist up` sets itself. Returns the warnings.
pub(crate) fn check(directives: &Directives, layout: &Layout) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    check_each(directives, &layout.name, |line, place| {
        let later = directives.lines(line.kind).get(line.earlier.len() + 1..).unwrap_or_default();
        let found = check_line(layout, line, later).context(place.to_owned())?;
        warnings.extend(found.iter().map(|why| format!("{place}: {why}")));
        Ok(())
    })?;
    for (_, _, line) in &directives.member {
        if words(line).is_ok_and(|words| words[0].eq_ignore_ascii_case("requirepass")) {
            let place = directives.places.get(line).map_or(String::new(), |place| format!("{place}: "));
            bail!("{place}'requirepass': all nodes need the same password, and so do all sentinels");
        }
    }
    Ok(warnings)
}

/// Prints warnings. They are also in the members' logs, where users rarely look.
pub(crate) fn warn(warnings: &[String]) {
    warnings.iter().for_each(|warning| print_stderr(format_args!("warning: {warning}")));
}

/// `later` are the lines after it.
fn check_line(layout: &Layout, line: Line<'_>, later: &[String]) -> Result<Vec<String>> {
    let words = words(line.text)?;
    let Some((name, args)) = words.split_first().filter(|_| !line.text.contains(['\n', '\r'])) else {
        bail!(
            "not a directive (expected 'name value'; give each one its own {})",
            line.origin.word(line.kind)
        );
    };
    if let Some(why) = why_reserved(layout, line.kind, &name.to_ascii_lowercase(), args) {
        bail!("{why}");
    }
    let Some(member) = layout.members.iter().find(|m| m.kind == line.kind) else { return Ok(Vec::new()) };
    let dir = ConfigDir::at(layout.member_dir(member));
    if let [pattern] = args
        && name.eq_ignore_ascii_case("include")
    {
        Includes { layout, kind: line.kind, dir: &dir, later }.check(pattern, &mut BTreeSet::new())?;
        if dir.include(pattern).is_ok_and(|files| files.is_empty()) {
            return Ok(vec![
                "no file matches; a relative path starts in the directory of each member".to_owned(),
            ]);
        }
    }
    match layout.program(line.kind) {
        Program::Own => line.check(&mut |pattern| dir.include(pattern)),
        // Other programs have other directives.
        _ => Ok(Vec::new()),
    }
}

/// Included files often come from a real deployment, whose data, sockets and members a local group must not get.
struct Includes<'a> {
    layout: &'a Layout,
    kind: Kind,
    dir: &'a ConfigDir,
    /// The directives that override those of the files.
    later: &'a [String],
}

impl Includes<'_> {
    /// Checks the files of a pattern, and those that they include. The member itself reports a file that it cannot read.
    fn check(&self, pattern: &str, seen: &mut BTreeSet<String>) -> Result<()> {
        for file in self.dir.include(pattern).unwrap_or_default() {
            if !seen.insert(file.path.clone()) {
                continue;
            }
            for line in ConfigFile::parse(&file.bytes).unwrap_or_default().statements() {
                let (name, args) = (line.name.as_str(), line.text_args());
                if let ("include", [pattern]) = (name, &args[..]) {
                    self.check(pattern, seen)?;
                } else if let Some(why) = self.why_refused(name, &args) {
                    bail!("line {} of {} sets {name}, but {why}", line.line, file.path);
                }
            }
        }
        Ok(())
    }

    fn why_refused(&self, name: &str, args: &[String]) -> Option<&'static str> {
        let sets_it = |line: &String| {
            words(line).is_ok_and(|words| words.first().is_some_and(|first| first.eq_ignore_ascii_case(name)))
        };
        match (name, args.first().map(|word| word.to_ascii_lowercase()).as_deref()) {
            ("dir", Some("." | "./")) => None,
            ("logfile", Some(file)) if !file.contains('/') => None,
            ("sentinel", Some("monitor")) => Some("the sentinels would join those of that group"),
            ("bind" | "daemonize" | "logfile" | "pidfile" | "unixsocket", _)
                if self.later.iter().any(sets_it) =>
            {
                None
            }
            _ => why_reserved(self.layout, self.kind, name, args),
        }
    }
}

const OWN_DIRECTORY: &str = "every member has its own directory; choose the group's with --dir";
const SENTINELS_DECIDE: &str = "the sentinels decide which node is the primary";

/// Returns why this directive cannot be set: `tanist up` sets it differently for each member.
fn why_reserved(layout: &Layout, kind: Kind, name: &str, args: &[String]) -> Option<&'static str> {
    // The address of all members, if they have the same one.
    let ips: BTreeSet<String> = layout.members.iter().map(|member| member.ip.to_string()).collect();
    let shared = ips.first().filter(|_| ips.len() == 1);
    let reachable = |address: &String| {
        let address = address.trim_start_matches('-');
        matches!(address, "0.0.0.0" | "*") || shared.is_some_and(|ip| ip == address)
    };
    let first = args.first().map(|word| word.to_ascii_lowercase());
    match (kind, name, first.as_deref()) {
        (_, "port", _) => Some("every member has its own port; choose them with --port and --sentinel-port"),
        (_, "dir", _) => Some(OWN_DIRECTORY),
        (_, "daemonize", Some("yes")) => {
            Some("`tanist up` must see the members' processes; use --detach instead")
        }
        (_, "bind", _) if !args.iter().any(reachable) => Some(match shared {
            Some(_) => "members connect to each other at 127.0.0.1; add that address",
            None => "every member has its own address; use 'bind *' for all",
        }),
        (Kind::Node, "replicaof" | "slaveof", _) if layout.is_cluster() => {
            Some("the nodes elect the primary of each shard")
        }
        (Kind::Node, "replicaof" | "slaveof", _) => Some(SENTINELS_DECIDE),
        (Kind::Node, "cluster-enabled", Some("no")) if layout.is_cluster() => {
            Some("the nodes of a cluster need it")
        }
        (Kind::Node, "cluster-announce-ip" | "cluster-announce-port" | "cluster-announce-bus-port", _)
            if layout.is_cluster() =>
        {
            Some("every node has its own address")
        }
        (_, "logfile", Some(file)) if !file.is_empty() => {
            Some("every member's log is the file 'log' in its directory")
        }
        (_, "unixsocket" | "pidfile", Some(path)) if path.starts_with('/') => Some(
            "all members would use the same file; use a relative path, which is in each member's directory",
        ),
        (Kind::Node, "replica-announce-ip" | "slave-announce-ip", _) if shared.is_none() => {
            Some("every node has its own address")
        }
        (Kind::Node, "replica-announce-ip" | "slave-announce-ip", Some(ip))
            if !["", "127.0.0.1"].contains(&ip) =>
        {
            Some("members connect to each other at 127.0.0.1")
        }
        (Kind::Node, "replica-announce-port" | "slave-announce-port", _) => {
            Some("every node has its own port")
        }
        (Kind::Sentinel, "sentinel", Some("myid")) => Some("every sentinel has its own id"),
        (Kind::Sentinel, "sentinel", Some("announce-port")) => Some("every sentinel has its own port"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(node: &[&str], sentinel: &[&str]) -> Result<(), String> {
        let own = |lines: &[&str]| lines.iter().map(|l| (*l).to_owned()).collect();
        let directives = Directives { node: own(node), sentinel: own(sentinel), ..Directives::default() };
        check(&directives, &crate::configuration::sample()).map(drop).map_err(|e| format!("{e:#}"))
    }

    #[test]
    fn valid_directives_are_accepted() {
        let sentinel = ["sentinel auth-pass %name% x", "maxclients 100", "sentinel resolve-hostnames yes"];
        assert_eq!(checked(&["maxmemory 1gb", "bind 0.0.0.0", "save 60 1"], &sentinel), Ok(()));
        assert_eq!(checked(&["daemonize no", "bind -::1 127.0.0.1"], &[]), Ok(()));
    }

    #[test]
    fn invalid_directives_are_named() {
        let bad = "Unknown directive or wrong number of arguments";
        let misspelled = checked(&["maxmemroy 1gb"], &[]).unwrap_err();
        assert!(misspelled.starts_with(&format!("--directive 'maxmemroy 1gb': {bad}.")));
        assert!(misspelled.ends_with(". Did you mean 'maxmemory'?"));
        assert!(checked(&["maxmemory much"], &[]).unwrap_err().starts_with("--directive 'maxmemory much': "));
        assert!(checked(&["requirepass \"a"], &[]).unwrap_err().contains("A quote is not closed"));
        assert!(
            checked(&[], &["nonsense 1"])
                .unwrap_err()
                .starts_with(&format!("--sentinel-directive 'nonsense 1': {bad}"))
        );
        assert!(
            checked(&[], &["sentinel parallel-syncs other 1"])
                .unwrap_err()
                .contains("No earlier line monitors")
        );
        assert!(
            checked(&[], &["sentinel monitor %name% 127.0.0.1 1 1"])
                .unwrap_err()
                .contains("An earlier line monitors")
        );
        for line in ["", "  ", "a b\nc d"] {
            assert!(checked(&[line], &[]).unwrap_err().contains("not a directive"), "{line:?}");
        }
    }

    #[test]
    fn members_with_different_addresses_keep_them() {
        let mut layout = crate::configuration::sample();
        layout.members[1].ip = [127, 0, 0, 2].into();
        let checked = |line: &str| {
            let directives = Directives { node: vec![line.to_owned()], ..Directives::default() };
            check(&directives, &layout).map(drop).map_err(|e| format!("{e:#}"))
        };
        assert_eq!(checked("bind * -::*"), Ok(()));
        assert!(checked("bind 127.0.0.1").unwrap_err().contains("'bind *'"));
        assert!(checked("replica-announce-ip 127.0.0.1").unwrap_err().contains("its own address"));
    }

    #[test]
    fn included_files_must_not_lead_to_a_real_deployment_with_any_program() {
        let dir = tanist_local::Directory::new("includes").unwrap();
        let include = |name: &str| format!("include {}", dir.join(name).display());
        std::fs::write(dir.join("outer.conf"), include("a.conf")).unwrap();
        for program in [Program::Own, Program::Path("redis-server".into())] {
            let mut layout = crate::configuration::sample();
            (layout.server, layout.sentinel) = (program.clone(), program);
            let error = |kind, text: &str, later: &[&str]| {
                std::fs::write(dir.join("a.conf"), text).unwrap();
                let lines = [include("outer.conf")]
                    .into_iter()
                    .chain(later.iter().map(|&line| line.into()))
                    .collect();
                let directives = match kind {
                    Kind::Node => Directives { node: lines, ..Directives::default() },
                    Kind::Sentinel => Directives { sentinel: lines, ..Directives::default() },
                };
                check(&directives, &layout).err().map_or(String::new(), |e| format!("{e:#}"))
            };
            assert_eq!(error(Kind::Node, "dir ./\nlogfile own.log\nmaxmemory 1gb\n", &[]), "");
            assert_eq!(error(Kind::Node, "pidfile /run/p", &["pidfile p"]), "");
            let place = format!("line 2 of {} sets dir", dir.join("a.conf").display());
            assert!(error(Kind::Node, "save 60 1\nDIR /var/lib/redis\n", &[]).contains(&place));
            assert!(error(Kind::Node, "slaveof 10.0.0.1 6379", &[]).ends_with(SENTINELS_DECIDE));
            for line in ["slaveof 10.0.0.1 6379", "port 6379", "unixsocket /run/s", "logfile /var/log/l"] {
                assert!(error(Kind::Node, line, &[]).contains("a.conf sets "), "{line}");
            }
            assert!(
                error(Kind::Sentinel, "sentinel monitor shop 10.0.0.1 6379 2", &[]).contains("would join")
            );
        }
    }

    #[test]
    fn reserved_directives_are_rejected() {
        for line in ["port 1", "DIR /tmp", "daemonize yes", "bind 10.0.0.1", "replicaof 127.0.0.1 1"] {
            assert!(checked(&[line], &[]).is_err(), "{line}");
        }
        let elsewhere =
            ["logfile x.log", "unixsocket /run/s", "pidfile /run/p", "replica-announce-ip 10.0.0.1"];
        for line in elsewhere {
            assert!(checked(&[line], &[]).is_err(), "{line}");
        }
        assert_eq!(checked(&["logfile \"\"", "unixsocket s", "replica-announce-ip 127.0.0.1"], &[]), Ok(()));
        for line in ["port 1", "sentinel myid aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"] {
            assert!(checked(&[], &[line]).is_err(), "{line}");
        }
    }
}
