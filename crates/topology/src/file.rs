//! Reads and writes the file that describes a group. Quotes, comments, encodings and line ends are those of configuration files.

use anyhow::Result;
use tanist_config::file::{ConfigFile, Statement};
use tanist_text::lossless;
use tanist_text::words::quote_if_needed;

use super::{DEFAULT_NAME, Endpoint, Kind, Topology, VALID_NAME, is_valid_name, yes_or_no};

const LINES: &str = "expected 'group NAME', 'node HOST [PORT]', 'sentinel HOST [PORT]', 'shards NUMBER', 'quorum-commit yes|no', \
                     'node-directive NAME VALUE', 'sentinel-directive NAME VALUE' or 'member-directive HOST PORT NAME VALUE'";

impl Topology {
    /// Reads the text of the file at `path`.
    ///
    /// # Errors
    /// The first invalid line, with its number.
    pub fn parse(text: &[u8], path: &str) -> Result<Topology> {
        let file = ConfigFile::parse(text).map_err(|error| {
            anyhow::anyhow!(
                "{path}, line {}: '{}': {}",
                error.line,
                tanist_config::file::without_password(&error.text),
                error.reason
            )
        })?;
        let mut topology = Topology { name: DEFAULT_NAME.to_owned(), ..Topology::default() };
        // Directives of a member may come before it.
        let (of_members, others): (Vec<_>, Vec<_>) =
            file.statements().partition(|statement| statement.name == "member-directive");
        for statement in others.into_iter().chain(of_members) {
            let place = format!("{path}, line {}", statement.line);
            topology
                .apply(statement, &place)
                .map_err(|why| anyhow::anyhow!("{place}: '{}': {why}", lossless::text(&statement.raw)))?;
        }
        if topology.nodes.is_empty() {
            anyhow::bail!("{path} has no node; add a line 'node HOST PORT'");
        }
        if topology.shards > 0 && !(topology.sentinels.is_empty() && topology.directives.sentinel.is_empty())
        {
            anyhow::bail!(
                "{path} has shards and sentinels, but the nodes of a cluster fail over by themselves"
            );
        }
        if topology.nodes.len() < topology.shards.into() {
            anyhow::bail!("{path} has fewer nodes than shards; add a line 'node HOST PORT'");
        }
        Ok(topology.with_sentinels())
    }

    /// Returns the text of its file.
    #[must_use]
    pub fn file(&self) -> String {
        let address =
            |member: &Endpoint| format!("{} {}", quote_if_needed(member.host.as_bytes()), member.port);
        let mut lines = vec![format!("group {}", self.name)];
        lines.extend((self.shards > 0).then(|| format!("shards {}", self.shards)));
        lines.extend(
            self.quorum_commit.map(|is_on| format!("quorum-commit {}", if is_on { "yes" } else { "no" })),
        );
        for (kind, word) in [(Kind::Node, "node"), (Kind::Sentinel, "sentinel")] {
            lines.extend(self.members(kind).iter().map(|member| format!("{word} {}", address(member))));
            lines.extend(self.directives.lines(kind).iter().map(|line| format!("{word}-directive {line}")));
        }
        for (kind, number, line) in &self.directives.member {
            lines.push(format!("member-directive {} {line}", address(&self.members(*kind)[number - 1])));
        }
        lines.join("\n") + "\n"
    }

    fn apply(&mut self, statement: &Statement, place: &str) -> Result<(), String> {
        let args = statement.text_args();
        match (statement.name.as_str(), args.as_slice()) {
            ("group", [name]) if is_valid_name(name) => self.name.clone_from(name),
            ("group", [_]) => return Err(VALID_NAME.to_owned()),
            ("shards", [count]) => {
                self.shards =
                    count.parse().ok().filter(|count| *count > 0).ok_or("expected a number from 1")?
            }
            ("quorum-commit", [word]) => {
                self.quorum_commit = Some(yes_or_no(word).ok_or("expected yes or no")?)
            }
            ("node", [host, port @ ..]) => self.add(Kind::Node, host, port)?,
            ("sentinel", [host, port @ ..]) => self.add(Kind::Sentinel, host, port)?,
            ("node-directive", [_, ..]) => {
                let line = self.directive(&statement.args, place);
                self.directives.node.push(line);
            }
            ("sentinel-directive", [_, ..]) => {
                let line = self.directive(&statement.args, place);
                self.directives.sentinel.push(line);
            }
            ("member-directive", [host, number, _, ..]) => {
                let member = Endpoint::new(host, port(number)?);
                let (kind, index) = self.position(&member).ok_or("no node or sentinel has this address")?;
                let line = self.directive(&statement.args[2..], place);
                self.directives.member.push((kind, index + 1, line));
            }
            _ => return Err(LINES.to_owned()),
        }
        Ok(())
    }

    fn add(&mut self, kind: Kind, host: &str, ports: &[String]) -> Result<(), String> {
        let port = match ports {
            [] => kind.default_port(),
            [one] => port(one)?,
            _ => return Err(LINES.to_owned()),
        };
        let is_address = host.parse::<std::net::IpAddr>().is_ok();
        if !is_address
            && (host.is_empty() || host.contains([':', ',', '/']) || host.contains(char::is_whitespace))
        {
            return Err("the host must be a name or an IP address; the port is a word of its own".to_owned());
        }
        let member = Endpoint::new(host, port);
        if self.position(&member).is_some() {
            return Err(format!("{member} is already a member"));
        }
        match kind {
            Kind::Node => self.nodes.push(member),
            Kind::Sentinel => self.sentinels.push(member),
        }
        Ok(())
    }

    fn position(&self, member: &Endpoint) -> Option<(Kind, usize)> {
        [Kind::Node, Kind::Sentinel].into_iter().find_map(|kind| {
            let index = self.members(kind).iter().position(|other| other.is(member))?;
            Some((kind, index))
        })
    }

    fn directive(&mut self, words: &[Vec<u8>], place: &str) -> String {
        let line = join(words);
        self.directives.places.insert(line.clone(), place.to_owned());
        line
    }
}

fn port(text: &str) -> Result<u16, String> {
    text.parse().ok().filter(|port| *port > 0).ok_or_else(|| format!("'{text}' is no port from 1 to 65535"))
}

fn join(words: &[Vec<u8>]) -> String {
    words.iter().map(|word| quote_if_needed(word)).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::Directives;

    const EXAMPLE: &str = "# A comment\r\nGROUP \"g\"\r\nmember-directive b 6379 maxmemory 1gb\r\nnode a\r\n  Node B 7000\r\n\
                           node 'b'\r\nnode-directive save \"\"\r\nsentinel-directive requirepass 'a \"b'\r\n";

    fn parsed(text: &str) -> Result<Topology, String> {
        Topology::parse(text.as_bytes(), "f").map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn example_is_read() {
        let group = parsed(EXAMPLE).unwrap();
        assert_eq!(group.name, "g");
        assert_eq!(
            group.nodes,
            [("a", 6379), ("B", 7000), ("b", 6379)].map(|(host, port)| Endpoint::new(host, port))
        );
        // Two nodes share a host, and so a sentinel.
        assert_eq!(group.sentinels, ["a", "B"].map(|host| Endpoint::new(host, 26379)));
        assert_eq!(group.directives.node, ["save \"\""]);
        assert_eq!(group.directives.password(Kind::Sentinel).as_deref(), Some("a \"b"));
        assert_eq!(group.directives.member, [(Kind::Node, 3, "maxmemory 1gb".to_owned())]);
        assert_eq!(group.directives.places["maxmemory 1gb"], "f, line 3");
    }

    #[test]
    fn group_of_the_compose_file_is_read() {
        let group = parsed(include_str!("../../../deploy/docker/topology.conf")).unwrap();
        assert_eq!((group.nodes.len(), group.sentinels.len()), (3, 3));
    }

    #[test]
    fn errors_name_the_line() {
        for (line, expected) in [
            ("nodes b", "f, line 2: 'nodes b': expected 'group NAME'"),
            ("node", "expected 'group NAME'"),
            ("node b 1 2", "expected 'group NAME'"),
            ("node-directive", "expected 'group NAME'"),
            ("quorum-commit on", "expected yes or no"),
            ("group a,b", "without spaces, commas"),
            ("node b:7000", "the port is a word of its own"),
            ("node b 70000", "'70000' is no port from 1 to 65535"),
            ("node b 0", "'0' is no port"),
            ("sentinel A 6379", "A:6379 is already a member"),
            ("member-directive b 6379 maxmemory 1", "no node or sentinel has this address"),
            ("node \"b", "f, line 2: 'node \"b': A quote is not closed"),
        ] {
            let error = parsed(&format!("node a\n{line}\n")).unwrap_err();
            assert!(error.starts_with("f, line 2: ") && error.contains(expected), "{line}: {error}");
        }
        assert!(parsed("group a\n").unwrap_err().contains("f has no node"));
    }

    /// Writes a word in one of the forms that configuration files allow.
    fn written(word: &[u8], form: u8) -> String {
        match form % 3 {
            0 => quote_if_needed(word),
            1 => tanist_text::words::quote(word),
            _ => word.iter().fold("\"".to_owned(), |text, byte| format!("{text}\\x{byte:02x}")) + "\"",
        }
    }

    proptest! {
            #[test]
            fn groups_are_read_as_written(
                counts in (1..6_usize, 1..6_usize),
                first_port in 1..65_000_u16,
                directives in vec((0..4_usize, vec(vec(any::<u8>(), 1..8), 1..4)), 0..6),
                form in any::<u8>(),
            ) {
                let end = if form % 2 == 0 { "\n" } else { "\r\n# node c\r\n\r\n" };
                let hosts = |word: &str, count| (0..count).map(|i| Endpoint::new(&format!("{word}{i}"), first_port + i as u16)).collect();
                let mut group = Topology {
    shards: 0,
                    name: "g".to_owned(),
                    nodes: hosts("n", counts.0),
                    sentinels: hosts("s", counts.1),
                    directives: Directives::default(),
                    quorum_commit: Some(form % 5 == 0),
                };
                let mut text = format!("group g{end}quorum-commit {}{end}", if group.quorum_commit == Some(true) { "YES" } else { "no" });
                for (word, kind) in [("node", Kind::Node), ("SENTINEL", Kind::Sentinel)] {
                    for member in group.members(kind) {
                        text += &format!("{word} {} {}{end}", written(member.host.as_bytes(), form), member.port);
                    }
                }
                for (target, words) in &directives {
                    let line = join(words);
                    let words: Vec<String> = words.iter().map(|word| written(word, form)).collect();
                    let (word, member) = match target {
                        0 => ("node-directive", None),
                        1 => ("sentinel-directive", None),
                        2 => ("member-directive", Some((Kind::Node, &group.nodes[0]))),
                        _ => ("member-directive", Some((Kind::Sentinel, &group.sentinels[0]))),
                    };
                    let address = member.map_or(String::new(), |(_, member)| format!("{} {} ", member.host, member.port));
                    text += &format!("{word} {address}{}{end}", words.join(" "));
                    match (target, member) {
                        (_, Some((kind, _))) => group.directives.member.push((kind, 1, line)),
                        (0, None) => group.directives.node.push(line),
                        (_, None) => group.directives.sentinel.push(line),
                    }
                }
                for text in [text, group.file()] {
                    let mut read = Topology::parse(text.as_bytes(), "f").unwrap();
                    read.directives.places.clear();
                    prop_assert_eq!(&read, &group);
                }
            }

            #[test]
            fn random_bytes_do_not_panic(bytes in vec(any::<u8>(), 0..200)) {
                let _ = Topology::parse(&[b"node a\n", &bytes[..]].concat(), "f");
            }
        }
}
