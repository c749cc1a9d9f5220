//! Checks that links lead to a file and a heading that exist: those in Markdown, and the pages of the manual that
//! code, alerts and configuration files name.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use anyhow::{Result, bail};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use xtask::shell::{output, root};

/// The beginning of an absolute link to a file of this repository.
const REPOSITORY: &str = "https://github.com/tanist/tanist/blob/main/";

/// The text of each file by its path in the repository; empty for a binary file.
type Files = BTreeMap<String, String>;

/// Checks all tracked files, and reports every broken link.
pub(crate) fn check() -> Result<()> {
    let paths = output(Command::new("git").current_dir(root()).args(["ls-files", "-z"]))?;
    let read = |path: &str| (path.to_owned(), fs::read_to_string(root().join(path)).unwrap_or_default());
    // The tests in this file contain broken links.
    let files = paths.split('\0').filter(|path| !path.is_empty() && *path != file!()).map(read).collect();
    let broken = broken_links(&files);
    if !broken.is_empty() {
        bail!("broken links:\n{}", broken.join("\n"));
    }
    println!("== links work");
    Ok(())
}

/// Returns `file:line: target` for each link whose file or heading does not exist.
fn broken_links(files: &Files) -> Vec<String> {
    let mut broken = Vec::new();
    for (path, text) in files {
        let links = if path.ends_with(".md") { markdown_links(path, text) } else { named_pages(text) };
        for (offset, target) in links.into_iter().filter(|(_, target)| !exists(files, target)) {
            broken.push(format!("{path}:{}: {target}", text[..offset].matches('\n').count() + 1));
        }
    }
    broken
}

/// Returns the offset and the target of each link or image within the repository. Targets start at its root.
fn markdown_links(path: &str, text: &str) -> Vec<(usize, String)> {
    let target = |event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => resolve(path, &dest_url),
        _ => None,
    };
    let events = Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter();
    events.filter_map(|(event, range)| Some((range.start, target(event)?))).collect()
}

/// Returns the target of a link in the file `from`, or `None` if it is on another site.
fn resolve(from: &str, link: &str) -> Option<String> {
    if link.contains("://") {
        return link.strip_prefix(REPOSITORY).map(str::to_owned);
    }
    if link.starts_with('#') {
        return Some(format!("{from}{link}"));
    }
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in link.split('/').filter(|part| !matches!(*part, "" | ".")) {
        if part != ".." || parts.pop().is_none() {
            parts.push(part);
        }
    }
    Some(parts.join("/"))
}

/// Returns the offset and the path of each page of the manual that a file other than Markdown names.
fn named_pages(text: &str) -> Vec<(usize, String)> {
    let in_path = |c: char| c.is_ascii_alphanumeric() || "/.-_#".contains(c);
    let page = |(offset, _)| {
        let before: &str = &text[..offset];
        let is_ours = !before.ends_with(in_path) || before.ends_with(REPOSITORY);
        let path = text[offset..].split(|c| !in_path(c)).next()?.trim_end_matches('.');
        (is_ours && path.contains(".md")).then(|| (offset, path.to_owned()))
    };
    text.match_indices("docs/").filter_map(page).collect()
}

fn exists(files: &Files, target: &str) -> bool {
    match target.split_once('#') {
        Some((path, anchor)) => files.get(path).is_some_and(|text| anchors(text).contains(anchor)),
        None => files
            .keys()
            .filter_map(|path| path.strip_prefix(target))
            .any(|rest| rest.is_empty() || rest.starts_with('/')),
    }
}

/// Returns the anchors that GitHub gives to the headings of a page.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    let mut heading = String::new();
    for event in Parser::new(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(words) | Event::Code(words) => heading.push_str(&words),
            Event::End(TagEnd::Heading(_)) => {
                let mut name = heading.to_lowercase().replace(' ', "-");
                name.retain(|c| c.is_alphanumeric() || "-_".contains(c));
                let (mut anchor, mut repeats) = (name.clone(), 0);
                while !anchors.insert(anchor) {
                    repeats += 1;
                    anchor = format!("{name}-{repeats}");
                }
            }
            _ => {}
        }
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken(path: &str, text: &str) -> Vec<String> {
        let page = "# What `min-lag` keeps?\n```\n# comment\n```\n## Twice\n## Twice\n";
        broken_links(&[("docs/a/b.md", page), (path, text)].map(|(p, t)| (p.to_owned(), t.to_owned())).into())
    }

    #[test]
    fn links_to_files_directories_and_headings_pass() {
        let text = "# Top\n[a](../a/b.md#what-min-lag-keeps) [b](../a/) [c](#top) [d](../a/b.md#twice-1)\n\
            [e](https://example.org/x) `[f](code.md)`";
        assert_eq!(broken("docs/c/d.md", text), [""; 0]);
    }

    #[test]
    fn missing_file_or_heading_is_reported_with_its_line() {
        let text = "[a](docs/a/b)\n![b](x.svg)\n\n| t |\n|---|\n| [c](docs/a/b.md#comment) |";
        assert_eq!(
            broken("R.md", text),
            ["R.md:1: docs/a/b", "R.md:2: x.svg", "R.md:6: docs/a/b.md#comment"]
        );
    }

    #[test]
    fn pages_that_alerts_and_comments_name_are_checked() {
        let text = format!(
            "{REPOSITORY}docs/a/b.md#twice\n{REPOSITORY}docs/a/b.md#gone\nSee docs/b.md.\nhttps://example.org/docs/c.md"
        );
        assert_eq!(broken("a.yml", &text), ["a.yml:2: docs/a/b.md#gone", "a.yml:3: docs/b.md"]);
    }
}
