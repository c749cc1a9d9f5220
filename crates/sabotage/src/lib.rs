//! Lets the simulator run without one rule of the protocol, to show that its checks can fail.
//!
//! A function that implements a rule is marked with `#[cfg_attr(debug_assertions, tanist_sabotage::switch)]`. A debug
//! build then contains it twice: as written, and with the changes in `changes/CRATE.txt`. The second copy runs only
//! after `tanist-sim --without RULE`. A release build never expands the attribute, so it contains neither that copy nor
//! the switch.

#![forbid(unsafe_code)]

mod change;

use std::path::Path;

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

use change::Change;

/// The directory with one list of changes for each crate.
const CHANGES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/changes");

/// Lets a function run its changed copy while a rule is removed.
///
/// A change that no longer matches is left out, so that the function can be edited and tested. A test of this crate
/// reports it.
#[proc_macro_attribute]
pub fn switch(_: TokenStream, function: TokenStream) -> TokenStream {
    let mut tokens: Vec<TokenTree> = function.into_iter().collect();
    let Some(TokenTree::Group(body)) = tokens.last_mut() else { panic!("expected a function with a body") };
    // Editors expand attributes without the text of the source.
    if let (Some(text), Some(file)) = (body.span().source_text(), body.span().local_file()) {
        let (mut statements, span) = (branch_to_copy(text, &file), body.span());
        statements.extend(body.stream());
        *body = Group::new(Delimiter::Brace, statements);
        body.set_span(span);
    }
    tokens.into_iter().collect()
}

/// Returns the statement that runs the changed `body` of a function in `file`.
fn branch_to_copy(body: String, file: &Path) -> TokenStream {
    let package = std::env::var("CARGO_PKG_NAME").expect("Cargo names the package");
    let list = format!("{CHANGES}/{}.txt", package.trim_start_matches("tanist-"));
    let changes = Change::read(list.as_ref()).unwrap_or_else(|error| panic!("{list}: {error}"));
    let in_file = changes.iter().filter(|change| file.ends_with(&change.file));
    let copy = in_file.fold(body, |body, change| change.apply(&body).unwrap_or(body));
    // The constant makes Cargo build the crate again when the list changes.
    let branch = format!(
        "#[cfg(not(clippy))] #[allow(warnings)]
        if let Some(removed_rule) = tanist_types::REMOVED_RULE.get() {{
            const _: &str = include_str!({list:?});
            return {copy};
        }}"
    );
    branch.parse().unwrap_or_else(|error| panic!("{list}: {error}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::PathBuf;

    use super::*;

    /// Returns all changes with the paths of their source files.
    fn changes() -> Vec<(PathBuf, Change)> {
        let mut all = Vec::new();
        for list in fs::read_dir(CHANGES).unwrap().map(|entry| entry.unwrap().path()) {
            let name = list.file_stem().unwrap();
            let parent = if name == "sim" { "../../tests" } else { ".." };
            let package = Path::new(env!("CARGO_MANIFEST_DIR")).join(parent).join(name);
            all.extend(Change::read(&list).unwrap().into_iter().map(|c| (package.join(&c.file), c)));
        }
        all
    }

    #[test]
    fn each_change_matches_one_place_in_a_marked_function() {
        for (path, change) in changes() {
            let text = fs::read_to_string(&path).unwrap();
            let lines: Vec<&str> = text.lines().map(str::trim).collect();
            let at = change.find(&lines).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            let is_signature = |line: &&str| line.split(' ').any(|word| word == "fn");
            let start = lines[..at].iter().rposition(is_signature).unwrap();
            let mut attributes = lines[..start].iter().rev().take_while(|line| line.starts_with("#["));
            let mark = "#[cfg_attr(debug_assertions, tanist_sabotage::switch)]";
            assert!(attributes.any(|line| *line == mark), "{}:{} needs {mark}", path.display(), start + 1);
        }
    }

    #[test]
    fn changes_use_exactly_the_listed_rules() {
        let lines = include_str!("../rules.txt").lines().filter(|line| !line.starts_with('#'));
        let listed: BTreeSet<&str> = lines.filter_map(|line| line.split_whitespace().next()).collect();
        let changes = changes();
        let used: BTreeSet<&str> = changes.iter().flat_map(|(_, change)| change.rules()).collect();
        let others: Vec<_> = listed.symmetric_difference(&used).collect();
        assert!(others.is_empty(), "only in rules.txt, or only in the changes: {others:?}");
    }
}
