//! Keeps the passwords of URLs out of the output.

/// The schemes, and whether each stands for TLS.
pub(crate) const SCHEMES: [(&str, bool); 4] =
    [("redis://", false), ("rediss://", true), ("valkey://", false), ("valkeys://", true)];

/// Replaces the login and the query of each URL in a text by `***`, also if the URL was mistaken for a path.
pub fn without_passwords(text: &str) -> String {
    let hide = |word: &str| {
        // A path has only one of the two slashes.
        let starts =
            SCHEMES.iter().filter_map(|(name, _)| word.to_ascii_lowercase().find(&name[..name.len() - 1]));
        let Some(start) = starts.min().or(word.find("://")) else { return word.to_owned() };
        let rest = word[start..].split_once('/').map_or("", |(_, rest)| rest.trim_start_matches('/'));
        let hosts = rest.rsplit('@').next().unwrap_or(rest);
        let login = if hosts.len() < rest.len() { "***@" } else { "" };
        let (hosts, query) = match hosts.find("password=") {
            Some(at) => (&hosts[..at], format!("password=***{}", &hosts[hosts.trim_end().len()..])),
            None => (hosts, String::new()),
        };
        format!("{}{login}{hosts}{query}", &word[..word.len() - rest.len()])
    };
    text.split_inclusive(char::is_whitespace).map(hide).collect()
}
