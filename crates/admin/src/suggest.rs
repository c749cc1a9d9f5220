//! What messages suggest: commands that users can paste into a shell, and corrections of what they have typed.

use std::ffi::OsString;
use std::path::Path;

use tanist_advice::Invocation;
pub use tanist_advice::for_shell;
use tanist_client::TlsOptions;
use tanist_config::Directive;

use crate::environment::Users;

/// The default directory of a group.
pub const DEFAULT_DIR: &str = "cluster";

/// Returns `tanist <words> --dir DIR`, without `--dir` for the default directory.
pub fn command(words: &str, dir: &Path) -> String {
    let program = for_shell(&program());
    let default = Path::new(DEFAULT_DIR);
    let is_default = dir == default
        || std::path::absolute(default).is_ok_and(|default| dir == default)
        || default.canonicalize().is_ok_and(|default| dir == default);
    if is_default || dir.as_os_str().is_empty() {
        return format!("{program} {words}");
    }
    format!("{program} {words} --dir {}", for_shell(dir.as_os_str()))
}

/// What a suggested command needs to reach a running group.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// A sentinel that replies.
    pub sentinel: String,
    /// The name of the group, unless the sentinel needs none.
    pub name: Option<String>,
    /// The users that were given as options.
    pub users: Users,
    /// The options for TLS.
    pub tls: TlsOptions,
    /// Variables for passwords that the user has not set yet.
    pub passwords: Vec<&'static str>,
}

impl Access {
    /// Returns the parts of a suggested command.
    pub fn invocation(&self) -> Invocation {
        let name = self.name.iter().flat_map(|name| ["--name", name]);
        let options = name.chain(self.users.arguments()).chain(self.tls.arguments());
        let passwords: String =
            self.passwords.iter().map(|variable| format!("{variable}=PASSWORD ")).collect();
        Invocation {
            program: passwords + &for_shell(&program()),
            member: format!(" --sentinel {}", for_shell(self.sentinel.as_ref())),
            options: options.map(|word| format!(" {}", for_shell(word.as_ref()))).collect(),
            growth: None,
        }
    }

    /// Returns `tanist <words>` with all options for the group.
    pub fn suggest(&self, words: &str) -> String {
        self.invocation().suggest(words)
    }

    /// Like [`Access::suggest`], for a command that uses the sentinel of the host on which it runs.
    pub(crate) fn suggest_local(&self, words: &str) -> String {
        self.invocation().suggest_local(words)
    }
}

/// Returns the program as it was called, since a new build is not in `PATH`.
fn program() -> OsString {
    let called = std::env::args_os().next().unwrap_or_default();
    let is_tanist = Path::new(&called).file_name().is_some_and(|name| name == "tanist");
    if is_tanist { called } else { "tanist".into() }
}

/// Returns the known word that is nearest to this one, if a typing mistake can explain the difference.
pub fn similar<'k>(word: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let max_distance = (word.len() / 4).clamp(1, 4);
    let of_like_length = known.into_iter().filter(|known| known.len().abs_diff(word.len()) <= max_distance);
    let nearest = of_like_length.map(|known| (strsim::osa_distance(word, known), known)).min()?;
    (nearest.0 <= max_distance).then_some(nearest.1)
}

/// Returns whether the value of a directive or an option with this name is a password.
pub fn is_secret(name: &str) -> bool {
    let name = name.trim_start_matches('-').to_ascii_lowercase();
    name.contains("pass") || name == "a" || Directive::find(&name).is_some_and(Directive::sensitive)
}

/// Returns advice for a command that takes `--directive`, if its `unexpected` argument was meant as a directive or as the
/// value of one.
pub fn for_unexpected(args: &[OsString], unexpected: &str) -> Option<String> {
    let args: Vec<_> = args.iter().map(|arg| arg.to_string_lossy()).collect();
    if let Some(name) = unexpected.strip_prefix("--").filter(|name| Directive::find(name).is_some()) {
        return Some(format!("to set this directive on the nodes, use --directive '{name} VALUE'"));
    }
    args.windows(3).find_map(|words| {
        let (option, name, value) = (&words[0], &words[1], &words[2]);
        let is_split = matches!(&**option, "--directive" | "--sentinel-directive") && value == unexpected;
        let line = format!("{name} {}", if is_secret(name) { "VALUE" } else { value });
        is_split.then(|| {
            format!("put quotes around a directive and its value: {option} {}", for_shell(line.as_ref()))
        })
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    use super::*;

    #[test]
    fn quoted_words_are_read_unchanged_by_a_shell() {
        let words: [&[u8]; 7] =
            [b"/srv/cl\xc3\xa9_1.d", b"/srv/my cluster", b"it's $5", b"", b"caf\xe9 '\\", b"a\nb", b"\"x\""];
        for word in words {
            let line = format!("printf %s {}", for_shell(OsStr::from_bytes(word)));
            let output = std::process::Command::new("bash").args(["-c", &line]).output().unwrap();
            assert_eq!(output.stdout, word, "{line}");
        }
        assert_eq!(for_shell(OsStr::new("/srv/clé_1.d")), "/srv/clé_1.d");
    }

    #[test]
    fn default_directory_is_omitted_from_commands() {
        assert_eq!(command("up", Path::new("cluster")), "tanist up");
        assert_eq!(command("up", &std::path::absolute("cluster").unwrap()), "tanist up");
        assert_eq!(command("down --force", Path::new("/a b")), "tanist down --force --dir '/a b'");
    }
}
