//! Reads the files of `tanist design --verify`.

use std::path::Path;

use anyhow::{Context, Error, Result, ensure};
use clap::{Args, ValueEnum};
use tanist_admin::environment::read_topology;
use tanist_advice::Deployment;
use tanist_advice::deployment::{MemberFile, Program};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;

/// Maximum number of files: the nodes of the largest cluster.
const MAX_FILES: usize = 1024;

/// A design that the user has made.
#[derive(Args, Debug)]
pub(super) struct Files {
    /// Check a topology file, or the configuration files of all nodes and sentinels, instead of designing. Write
    /// HOST=FILE or ZONE/HOST=FILE to say where a member runs
    #[arg(long, value_name = "FILE", num_args = 1..)]
    verify: Vec<String>,
    /// The server that runs those configuration files [default: tanist if only it accepts them, or else redis]
    #[arg(long, requires = "verify", ignore_case = true)]
    server: Option<Server>,
    /// Number of shards, if they are those of a cluster. The first files are the primaries, and the others follow them in turn
    #[arg(long, value_name = "NUMBER", requires = "verify", value_parser = crate::cli::at_least_one)]
    shards: Option<usize>,
    /// Name of the group, if the sentinels' files have several
    #[arg(long, requires = "verify")]
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Server {
    Tanist,
    Redis,
    Valkey,
}

impl Files {
    /// Returns `None` if no file was named.
    pub(super) fn deployment(&self) -> Result<Option<Deployment>> {
        ensure!(self.verify.len() <= MAX_FILES, "--verify takes at most {MAX_FILES} files");
        let files: Vec<MemberFile> =
            self.verify.iter().map(|argument| read(argument)).collect::<Result<_>>()?;
        let deployment = match (files.iter().find(|file| file.is_topology()), self.server) {
            _ if files.is_empty() => return Ok(None),
            (Some(file), server) => {
                let is_alone = files.len() == 1
                    && self.shards.is_none()
                    && matches!(server, None | Some(Server::Tanist));
                ensure!(
                    is_alone,
                    "{} is a topology file, which describes a whole deployment of Tanist by itself",
                    file.path
                );
                let path = Path::new(&file.path);
                let topology = read_topology(path).map_err(|error| without_line(&error))?;
                ensure!(
                    topology.nodes.len() + topology.sentinels.len() <= 2 * MAX_FILES,
                    "{} has too many members",
                    file.path
                );
                tanist_check::topology::check(path).map_err(|error| without_line(&error))?;
                require_absolute_includes(&topology.directives)?;
                let dir = ConfigDir::at(path.parent().unwrap_or(Path::new("")).to_owned());
                Deployment::of_topology_with(&topology, &mut |pattern| dir.include(pattern))
            }
            (None, server) => {
                let is_tanist =
                    |file: &MemberFile| file.is_only_for_tanist() || file.path.ends_with("tanist.conf");
                let program = match server {
                    Some(Server::Tanist) => Program::Tanist,
                    None if files.iter().any(is_tanist) => Program::Tanist,
                    Some(Server::Redis) | None => Program::Redis,
                    Some(Server::Valkey) => Program::Valkey,
                };
                if let Some(file) = files.iter().find(|file| file.is_only_for_tanist() && !file.is_sentinel())
                {
                    ensure!(
                        program == Program::Tanist,
                        "{} has a directive that only Tanist accepts",
                        file.path
                    );
                }
                Deployment::of_files(&files, program, self.shards, self.name.as_deref())
                    .and_then(check_as_server)
            }
        };
        deployment.map(Some).map_err(Error::msg)
    }
}

/// Checks the lines that only the table of commands shows to be invalid. Redis and Valkey can have further commands.
fn check_as_server(mut deployment: Deployment) -> Result<Deployment, String> {
    for node in deployment.nodes.iter().filter(|node| !tanist_server::accepts_users_and_renames(&node.config))
    {
        let text =
            format!("{} has a user or rename-command line that `tanist check` refuses", node.member.name);
        if node.member.program == Program::Tanist {
            return Err(text);
        }
        deployment.gaps.push(format!("Whether all nodes start: {text}."));
    }
    Ok(deployment)
}

fn read(argument: &str) -> Result<MemberFile> {
    let (place, path) =
        argument.split_once('=').filter(|_| !Path::new(argument).exists()).unwrap_or(("", argument));
    let (zone, host) = place.split_once('/').unwrap_or(("", place));
    ensure!(host.matches(':').count() != 1, "{host} is no host; the port is in the file");
    ensure!(
        !Path::new(path).is_dir(),
        "{path} is a directory; name its topology.conf, or the files of all members"
    );
    let text = durable::read_text(Path::new(path)).with_context(|| format!("cannot read {path}"))?;
    // The working directory of its server is not known, so relative paths start beside the file.
    let dir = ConfigDir::at(Path::new(path).parent().unwrap_or(Path::new("")).to_owned());
    let mut file = MemberFile::parse(path, &text, &mut |pattern| dir.include(pattern)).map_err(Error::msg)?;
    if !file.is_topology() {
        require_sentinel_lines(path, &text, &dir)?;
    }
    (file.zone, file.host) = (zone.to_owned(), host.to_owned());
    Ok(file)
}

/// The members of a topology resolve a relative path in their own directories, which are not known here.
fn require_absolute_includes(directives: &tanist_topology::Directives) -> Result<()> {
    let own = directives.member.iter().map(|(.., line)| line);
    for line in directives.node.iter().chain(&directives.sentinel).chain(own) {
        let words = tanist_text::words::split(line.as_bytes()).unwrap_or_default();
        ensure!(
            !matches!(&words[..], [name, path] if name.eq_ignore_ascii_case(b"include") && !path.starts_with(b"/")),
            "'{line}': each member would look for that in its own directory. Use an absolute path"
        );
    }
    Ok(())
}

/// Fails if a sentinel would not start because of one of its own lines. The line is not quoted, since it may have a password.
fn require_sentinel_lines(path: &str, text: &[u8], dir: &ConfigDir) -> Result<()> {
    let text = tanist_text::lossless::text(text);
    let Err(bad) = tanist_sentinel_core::Config::parse_with(&text, "", &mut |pattern| dir.include(pattern))
    else {
        return Ok(());
    };
    ensure!(
        !bad.line.split_whitespace().next().is_some_and(|name| name.eq_ignore_ascii_case("sentinel")),
        "{}, line {}: no sentinel starts with this line; `tanist check` has the reason",
        bad.file.as_deref().unwrap_or(path),
        bad.number
    );
    Ok(())
}

/// Removes the quoted line from an error in a file. It may have a password, and this command often runs in a pipeline.
fn without_line(error: &Error) -> Error {
    let text = format!("{error:#}");
    let parts = text.split_once(": '").and_then(|(place, rest)| Some((place, rest.rsplit_once("': ")?.1)));
    let without_word = |reason: &str| {
        let rest = reason.strip_prefix('\'').and_then(|rest| Some(rest.rsplit_once("' ")?.1));
        rest.map_or(reason.to_owned(), |rest| format!("a word {rest}"))
    };
    Error::msg(parts.map_or(text.clone(), |(place, reason)| format!("{place}: {}", without_word(reason))))
}

#[cfg(test)]
mod tests {
    #[test]
    fn line_that_stops_a_sentinel_is_an_error() {
        let check = |line: &str| {
            let text = format!("sentinel monitor g 10.0.0.1 6379 2\n{line}\n");
            super::require_sentinel_lines("f", text.as_bytes(), &super::ConfigDir::default())
                .map_err(|why| why.to_string())
        };
        assert_eq!([check("sentinel parallel-syncs g 1"), check("from-a-later-version 1")], [Ok(()), Ok(())]);
        assert_eq!(check("sentinel known-replica g 10.0.0.2 0"), Ok(()));
        for line in [
            "sentinel parallel-syncs other 1",
            "sentinel paralel-syncs g 1",
            "sentinel auth-pass other secret",
        ] {
            assert!(
                check(line).is_err_and(|why| why.starts_with("f, line 2") && !why.contains("secret")),
                "{line}"
            );
        }
    }

    #[test]
    fn error_keeps_its_place_and_its_reason() {
        let error = anyhow::anyhow!("f, line 2: 'requirepass a': b': expected 'group NAME'");
        assert_eq!(super::without_line(&error).to_string(), "f, line 2: expected 'group NAME'");
        let error = anyhow::anyhow!("f, line 4: 'sentinel a secret': 'secret' is no port");
        assert_eq!(super::without_line(&error).to_string(), "f, line 4: a word is no port");
    }
}
