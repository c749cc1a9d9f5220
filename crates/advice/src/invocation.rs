//! The commands that fixes suggest, in a form that a user can paste into a shell.

use std::ffi::OsStr;

/// What a suggested command needs to reach a deployment. All parts are quoted already.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// The program, after the variables that it needs.
    pub program: String,
    /// The option that names a member, with a leading space.
    pub member: String,
    /// The options for the group, the users and TLS, each with a leading space.
    pub options: String,
    /// The remedy for a group that is too small, if `tanist join` is none.
    pub growth: Option<String>,
}

impl Default for Invocation {
    fn default() -> Invocation {
        Invocation {
            program: "tanist".to_owned(),
            member: String::new(),
            options: String::new(),
            growth: None,
        }
    }
}

impl Invocation {
    /// Returns `tanist <words>` with all options.
    #[must_use]
    pub fn suggest(&self, words: &str) -> String {
        format!("{} {words}{}{}", self.program, self.member, self.options)
    }

    /// Like [`Invocation::suggest`], for a command that uses the members of the host on which it runs.
    #[must_use]
    pub fn suggest_local(&self, words: &str) -> String {
        format!("{} {words}{}", self.program, self.options)
    }

    /// Returns the command that removes these hosts or members.
    #[must_use]
    pub fn leave(&self, names: &[&str]) -> String {
        let words = Vec::from_iter(names.iter().map(|name| for_shell(name.as_ref())));
        self.suggest(&format!("leave {}", words.join(" ")))
    }

    /// Returns the remedy for a group that is too small.
    #[must_use]
    pub fn add_host(&self) -> String {
        let join =
            || format!("Add a host: run `{}` on it, with all hosts", self.suggest_local("join HOST..."));
        self.growth.clone().unwrap_or_else(join)
    }
}

/// Quotes a word for the shell if necessary.
#[must_use]
pub fn for_shell(word: &OsStr) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-+:@%,".contains(c);
    match word.to_str() {
        Some(text) if !text.is_empty() && text.chars().all(is_plain) => text.to_owned(),
        Some(text) if !text.contains(char::is_control) => format!("'{}'", text.replace('\'', r"'\''")),
        _ => shell_quote::QuoteRefExt::quoted(word, shell_quote::Bash),
    }
}
