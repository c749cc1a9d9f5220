//! Resolves the `include` directive.

use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};
use tanist_config::Included;
use tanist_text::lossless;

/// Reads the files of an `include`: one file, or all that match a pattern, sorted by name.
///
/// # Errors
/// The system's message if a file cannot be read.
pub fn include(pattern: &str) -> Result<Vec<Included>, String> {
    let pattern = lossless::path(pattern);
    if !is_pattern(pattern.as_os_str().as_bytes()) {
        return Ok(vec![read_included(&pattern)?]);
    }
    matching(&pattern).iter().map(|path| read_included(path)).collect()
}

fn is_pattern(text: &[u8]) -> bool {
    text.iter().any(|b| b"*?[".contains(b))
}

/// Returns the existing paths that match, component by component.
fn matching(pattern: &Path) -> Vec<PathBuf> {
    let mut found = vec![PathBuf::new()];
    for part in pattern.components().map(Component::as_os_str) {
        let text = part.as_bytes();
        found = match is_pattern(text) {
            false => found.iter().map(|path| path.join(part)).collect(),
            true => found.iter().flat_map(|folder| matching_entries(folder, text)).collect(),
        };
    }
    found.retain(|path| path.exists());
    found.sort();
    found
}

/// Returns the entries of a directory that match.
fn matching_entries(folder: &Path, pattern: &[u8]) -> Vec<PathBuf> {
    let directory = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let Ok(entries) = std::fs::read_dir(directory) else { return Vec::new() };
    let names = entries.filter_map(|entry| Some(entry.ok()?.file_name()));
    names.filter(|name| matches(pattern, name.as_bytes())).map(|name| folder.join(name)).collect()
}

fn read_included(path: &Path) -> Result<Included, String> {
    let bytes = crate::durable::read_text(path).map_err(|error| crate::listen::describe(&error))?;
    Ok(Included { path: path.display().to_string(), bytes })
}

/// Matches a file name like a shell: `*`, `?`, `[a-z]`, `[!a-z]`. Only a literal dot matches a leading dot.
fn matches(pattern: &[u8], name: &[u8]) -> bool {
    if name.first() == Some(&b'.') && pattern.first() != Some(&b'.') {
        return false;
    }
    glob(pattern, name)
}

fn glob(pattern: &[u8], name: &[u8]) -> bool {
    match (pattern, name) {
        ([], []) => true,
        ([b'*', rest @ ..], _) => (0..=name.len()).any(|skip| glob(rest, &name[skip..])),
        ([b'?', rest @ ..], [_, tail @ ..]) => glob(rest, tail),
        ([b'[', rest @ ..], [c, tail @ ..]) => match rest.iter().skip(1).position(|&b| b == b']') {
            Some(end) => one_of(&rest[..=end], *c) && glob(&rest[end + 2..], tail),
            None => *c == b'[' && glob(rest, tail),
        },
        ([p, rest @ ..], [c, tail @ ..]) => p == c && glob(rest, tail),
        _ => false,
    }
}

/// Whether a set like `a-z_` or `!0-9` contains `c`.
fn one_of(set: &[u8], c: u8) -> bool {
    let (negated, mut set) = match set {
        [b'!' | b'^', rest @ ..] => (true, rest),
        _ => (false, set),
    };
    let mut found = false;
    while let [first, rest @ ..] = set {
        set = match rest {
            [b'-', last, rest @ ..] => {
                found |= (*first..=*last).contains(&c);
                rest
            }
            _ => {
                found |= *first == c;
                rest
            }
        };
    }
    found != negated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_path_component_can_be_a_pattern() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path();
        for (folder, file) in [("b.d", "x.conf"), ("a.d", "x.conf"), ("a.d", "y.conf"), ("c.d", "z.conf")] {
            std::fs::create_dir_all(root.join(folder)).unwrap();
            std::fs::write(root.join(folder).join(file), file).unwrap();
        }
        let found = |pattern: &str| {
            let files = include(&root.join(pattern).to_string_lossy()).unwrap();
            let name = |file: &Included| file.path.rsplitn(3, '/').take(2).collect::<Vec<_>>().join(" ");
            files.iter().map(name).collect::<Vec<_>>()
        };
        assert_eq!(found("*.d/x.conf"), ["x.conf a.d", "x.conf b.d"]);
        assert_eq!(found("[ac].d/*.conf"), ["x.conf a.d", "y.conf a.d", "z.conf c.d"]);
        assert!(found("*/none.conf").is_empty() && found("none/*.conf").is_empty());
    }

    #[test]
    fn file_names_match_like_in_a_shell() {
        for (pattern, name, expected) in [
            ("*.conf", "a.conf", true),
            ("*.conf", ".conf", false),
            ("*.conf", "a.conf.bak", false),
            ("a?c", "abc", true),
            ("a?c", "ac", false),
            ("[a-c]x", "bx", true),
            ("[!a-c]x", "bx", false),
            ("[]]x", "]x", true),
            ("[ab", "[ab", true),
            ("**", "", true),
        ] {
            assert_eq!(matches(pattern.as_bytes(), name.as_bytes()), expected, "{pattern} {name}");
        }
    }
}
