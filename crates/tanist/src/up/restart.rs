//! Prepares an existing group for another start. Members and users have changed the configuration files since they were
//! created, so a later start only appends the directives that it was given.

use anyhow::{Context, Result, bail};
use tanist_admin::suggest::command;
use tanist_config::ServerConfig;
use tanist_config::choice::{Choice, QuorumCommit};
use tanist_config::file::{ConfigFile, Statement};
use tanist_local::group::{Layout, LocalGroup, Member, config};
use tanist_local::ports;
use tanist_local::process::Identity;
use tanist_runtime::durable;
use tanist_text::lossless;
use tanist_text::words::quote;
use tanist_topology::{Configuration, Directives, Kind, Network};

use super::data_files::require_current_files;
use super::relocate::relative;
use crate::configuration::{directives, require_usable};

/// Prepares the stopped members for a restart with these directives. A new password is also set on the members that
/// must send it.
pub(super) fn prepare(group: &mut LocalGroup, directives: &Directives) -> Result<()> {
    group.lock()?;
    let layout = &mut group.layout;
    if layout.network != Network::Direct {
        bail!(
            "the group in {} belongs to a drill, which connected its members; it cannot be started again",
            layout.dir.display()
        );
    }
    directives::warn(&directives::check(directives, layout)?);
    let dir = layout.dir.clone();
    let addition = |member: &Member| addition(layout, member, directives);
    let (up, down): (Vec<&Member>, Vec<&Member>) = layout.members.iter().partition(|m| m.alive());
    if let Some(member) = up.first() {
        let (label, pid) = (member.label(), member.process.map_or(0, |p| p.pid));
        if down.is_empty() && !layout.is_forming && layout.proxy().is_some() {
            bail!(
                "the group in {} is already running ({label} has pid {pid}); `{}` shows it, `{}` stops it",
                dir.display(),
                command("status", &dir),
                command("down", &dir)
            );
        }
        if up.iter().any(|member| lacks(layout, member, &addition(member))) {
            bail!(
                "{label} (pid {pid}) is running and would not get these directives. Stop the group with `{}`, then start \
                     it with them",
                command("down", &dir)
            );
        }
    }
    ports::require_free_for(&dir, &down.iter().map(|m| layout.listen_addr(m)).collect::<Vec<_>>())?;
    // Check all files before the first one is changed.
    let next = |member: &&Member| next(layout, member, &addition(member));
    let texts = down.iter().map(next).collect::<Result<Vec<_>>>()?;
    for (member, text) in down.iter().zip(&texts).filter(|(member, _)| member.kind == Kind::Node) {
        require_current_files(layout, member, text)?;
    }
    for (member, text) in down.iter().zip(&texts) {
        config::write(layout, member, text)?;
    }
    if up.is_empty() {
        layout.home = Some(dir);
    }
    for kind in [Kind::Node, Kind::Sentinel] {
        if directives.requirepass(kind).is_some() {
            layout.set_password(kind, directives.password(kind));
        }
    }
    let supervisor = layout.supervisor.filter(Identity::alive);
    layout.forget_ended();
    layout.supervisor = supervisor;
    layout.save()
}

/// Returns the configuration in the file of the first node.
pub(super) fn first_node(layout: &Layout) -> Option<ServerConfig> {
    let node = layout.nodes().next()?;
    let text = durable::read_text(&layout.conf(node)).ok()?;
    config::read_node(layout, node, &text).ok().map(|loaded| loaded.config)
}

/// Removes `quorum-commit` from the directives, and returns its last value. The setting belongs to the group, so only a
/// command to the primary changes it; with the line alone, the nodes would wait for members that they never had.
pub(super) fn take_quorum_commit(directives: &mut Directives) -> Option<QuorumCommit> {
    let value = |line: &String| {
        let words = tanist_text::words::split(line.to_ascii_lowercase().as_bytes()).ok()?;
        let [name, value] = <[Vec<u8>; 2]>::try_from(words).ok()?;
        QuorumCommit::from_word(str::from_utf8(&value).ok()?).filter(|_| name == b"quorum-commit")
    };
    let last = directives.node.iter().rev().find_map(value);
    directives.node.retain(|line| value(line).is_none());
    last
}

/// Returns the lines to append for a later start; later lines win. A new password of the nodes is also set on the other
/// nodes and the sentinels, which must send it.
fn addition(layout: &Layout, member: &Member, directives: &Directives) -> String {
    let mut config = Configuration::new(member.kind, &layout.name);
    if let Some(password) = directives.requirepass(Kind::Node) {
        config.node_password(lossless::bytes(&password));
    }
    config.directives(directives, member.index).file()
}

/// Returns the configuration for the next start: with relative paths and these additional lines.
pub(crate) fn next(layout: &Layout, member: &Member, addition: &str) -> Result<Vec<u8>> {
    let path = layout.conf(member);
    let text = durable::read_text(&path).with_context(|| format!("cannot read {}", path.display()))?;
    let text = relative(layout, member, &text).unwrap_or(text);
    require_usable(layout, member, &text)?;
    let addition = &missing(&text, addition);
    if addition.is_empty() {
        return Ok(text);
    }
    let addition = &(addition.clone() + &default_user_with_password(&text, addition).unwrap_or_default());
    let text = without_users_of(&text, addition);
    let whole = [&text[..], with_line_break(&text, addition).as_bytes()].concat();
    require_usable(layout, member, &whole).context("with these directives")?;
    Ok(whole)
}

/// Whether these lines would change the member's configuration.
fn lacks(layout: &Layout, member: &Member, addition: &str) -> bool {
    let text = durable::read_text(&layout.conf(member));
    !text.map_or_else(|_| addition.to_owned(), |text| missing(&text, addition)).is_empty()
}

/// Returns those of the additional lines that are not in effect yet. The lines of one directive belong together: it is in
/// effect if the file ends with them, apart from other directives.
fn missing(text: &[u8], addition: &str) -> String {
    let (Ok(old), Ok(new)) = (ConfigFile::parse(text), ConfigFile::parse(&lossless::bytes(addition))) else {
        return addition.to_owned();
    };
    let subject = |statement: &Statement| match statement.name.as_str() {
        // A setting of a group.
        "sentinel" => (statement.name.clone(), statement.args.iter().take(2).cloned().collect()),
        "user" => (statement.name.clone(), statement.args.iter().take(1).cloned().collect()),
        _ => (statement.name.clone(), Vec::new()),
    };
    let lines_about = |file: &ConfigFile, wanted: &Statement| -> Vec<Vec<Vec<u8>>> {
        let same = file.statements().filter(|statement| subject(statement) == subject(wanted));
        same.map(|statement| statement.args.clone()).collect()
    };
    let is_missing = |line: &&Statement| !lines_about(&old, line).ends_with(&lines_about(&new, line));
    new.statements().filter(is_missing).map(|line| lossless::text(&line.raw) + "\n").collect()
}

/// Returns the line of the user `default` with the password that the additional lines set. `CONFIG REWRITE` writes that line,
/// and it overrides `requirepass`.
fn default_user_with_password(text: &[u8], addition: &str) -> Option<String> {
    let (old, new) = (ConfigFile::parse(text).ok()?, ConfigFile::parse(&lossless::bytes(addition)).ok()?);
    let is_default =
        |line: &&Statement| line.name == "user" && line.args.first().is_some_and(|name| name == b"default");
    let password = new.statements().filter(|line| line.name == "requirepass").last()?.args.first()?;
    let line =
        old.statements().find(is_default).filter(|_| !new.statements().any(|line| is_default(&line)))?;
    let rule = if password.is_empty() { "nopass".to_owned() } else { quote(&[b">", &password[..]].concat()) };
    Some(format!("{} resetpass {rule}\n", lossless::text(&line.raw)))
}

/// Returns the text without the users that the additional lines define. A file may define a user only once.
fn without_users_of(text: &[u8], addition: &str) -> Vec<u8> {
    let (Ok(old), Ok(new)) = (ConfigFile::parse(text), ConfigFile::parse(&lossless::bytes(addition))) else {
        return text.to_vec();
    };
    let user = |line: &Statement| line.args.first().filter(|_| line.name == "user").cloned();
    let users: Vec<_> = new.statements().filter_map(user).collect();
    let is_replaced = |line: &&Statement| user(line).is_some_and(|name| users.contains(&name));
    let replaced: Vec<usize> = old.statements().filter(is_replaced).map(|line| line.line).collect();
    let lines = (1..).zip(text.split_inclusive(|byte| *byte == b'\n'));
    lines.filter(|(number, _)| !replaced.contains(number)).flat_map(|(_, line)| line).copied().collect()
}

/// Returns the additional lines, with a line break before them if needed.
fn with_line_break(text: &[u8], addition: &str) -> String {
    let between = if text.ends_with(b"\n") || text.is_empty() { "" } else { "\n" };
    format!("{between}{addition}")
}

#[cfg(test)]
mod tests {
    use tanist_local::group::config::{first, read_node};

    use super::*;

    #[test]
    fn directives_in_effect_are_not_added_again() {
        let text = b"port 1\nsave 60 1\nsave 5 2\nsentinel auth-pass a x\nmaxmemory 1gb\nmaxmemory 2gb\n";
        for in_effect in
            ["Save \"5\" 2\n", "save 60 1\nsave 5 2\n", "sentinel auth-pass a x\n", "maxmemory 2gb\n", ""]
        {
            assert_eq!(missing(text, in_effect), "", "{in_effect}");
        }
        for new in ["save 60 1\n", "sentinel auth-pass b x\n", "sentinel auth-pass a y\n", "maxmemory 1gb\n"]
        {
            assert_eq!(missing(text, new), new);
        }
        assert_eq!(
            missing(text, "port 1\nmaxclients 9\nport 1\nport 1\n"),
            "port 1\nmaxclients 9\nport 1\nport 1\n"
        );
    }

    #[test]
    fn changed_user_replaces_its_line() {
        let text = b"user app on >one\r\nport 1\nuser other on\n";
        let addition = missing(text, "user other on\nuser app on >two\nuser new on\n");
        assert_eq!(addition, "user app on >two\nuser new on\n");
        assert_eq!(without_users_of(text, &addition), b"port 1\nuser other on\n");
    }

    #[test]
    fn new_password_replaces_that_of_a_saved_default_user() {
        let line = |addition| default_user_with_password(b"user default on >old ~* +@all\n", addition);
        assert_eq!(
            line("requirepass 'a b'\n").unwrap(),
            "user default on >old ~* +@all resetpass \">a b\"\n"
        );
        assert!(line("requirepass ''\n").unwrap().ends_with("resetpass nopass\n"));
        assert_eq!([line("port 1\n"), line("requirepass x\nuser default on\n")], [None, None]);
    }

    #[test]
    fn passwords_are_quoted_in_configuration_files() {
        for password in ["plain", "a b", "\"quoted\"", "back\\slash", "é#'"] {
            let layout = Layout { password: Some(password.to_owned()), ..crate::configuration::sample() };
            let line = format!("requirepass {}", quote(&lossless::bytes(password)));
            let directives = Directives { node: vec![line], ..Directives::default() };
            assert_eq!(directives.password(Kind::Node).as_deref(), Some(password));
            for more in [false, true] {
                let text = |member| {
                    let addition = if more { addition(&layout, member, &directives) } else { String::new() };
                    first(&layout, member, &directives) + &addition
                };
                let node =
                    read_node(&layout, &layout.members[0], text(&layout.members[0]).as_bytes()).unwrap();
                assert_eq!(node.config.masterauth, password);
                let sentinel = text(&layout.members[1]);
                require_usable(&layout, &layout.members[1], sentinel.as_bytes()).unwrap();
                let line_read = sentinel.lines().rfind(|l| l.starts_with("sentinel auth-pass")).unwrap();
                assert_eq!(tanist_text::words::split(line_read.as_bytes()).unwrap()[3], password.as_bytes());
            }
        }
    }
}
