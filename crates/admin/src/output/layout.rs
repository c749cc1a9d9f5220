//! Lays out plain text for a terminal: wraps it at words, and colours its labels, commands and states.
//!
//! The commands write the text that a pipe gets, and its form decides the rest. Two spaces separate the columns of a table,
//! a label such as `warning:` begins a line, and backticks enclose a command, which is never broken.

use clap::builder::styling::{AnsiColor, Style};
use textwrap::core::{Word, display_width};
use textwrap::{Options, WordSeparator, WordSplitter};

const BAD: Style = AnsiColor::Red.on_default().bold();
const DOUBTFUL: Style = AnsiColor::Yellow.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default().bold();
const COMMAND: Style = AnsiColor::Cyan.on_default();
const EMPHASIS: Style = Style::new().bold();

/// The labels and the cells of tables that report a state.
const STATES: [(Style, &[&str]); 4] = [
    (
        BAD,
        &[
            "tanist",
            "critical",
            "not healthy",
            "members do not agree",
            "missed",
            "MISSED",
            "BAD",
            "PROMISE BROKEN",
        ],
    ),
    (BAD, &["down", "silent", "does not reply", "would not", "BROKEN", "EXCEEDED"]),
    (DOUBTFUL, &["warning", "in doubt", "loading", "waiting", "names no primary"]),
    (GOOD, &["all members agree", "all nodes agree", "met", "every promise kept"]),
];
/// Other labels and lines that stand out.
const HEADINGS: [&str; 12] = [
    "note",
    "fix",
    "Design",
    "Choices",
    "Faults",
    "Before you apply a fix",
    "Not checked",
    "What happened",
    "What was promised",
    "How to prevent this loss",
    "Times after the fault",
    "Active settings, as the members report them",
];
/// Maximum length of a label under which the following lines are indented.
const MAX_LABEL: usize = 12;

/// Breaks the lines that have more than `width` columns. The rest of a line is indented as far as its last column or its
/// label.
pub fn wrap(text: &str, width: usize) -> String {
    let wrap_line = |line: &str| {
        if display_width(line) <= width {
            return line.to_owned();
        }
        let (mut lead, mut body) = line.split_at(lead_length(line));
        let mut indent = " ".repeat(display_width(lead));
        if indent.len() > width * 2 / 3 {
            (lead, body) = line.split_at(line.len() - line.trim_start().len());
            indent = format!("{lead}    ");
        }
        let options = Options::new(width).initial_indent(lead).subsequent_indent(&indent).break_words(false);
        let words = WordSeparator::Custom(|body| Box::new(words(body).map(Word::from)));
        textwrap::fill(body, options.word_separator(words).word_splitter(WordSplitter::NoHyphenation))
    };
    text.split('\n').map(wrap_line).collect::<Vec<_>>().join("\n")
}

/// Returns the number of bytes before the prose of a line: its indentation, its other columns, and its label or bullet.
fn lead_length(line: &str) -> usize {
    let before_command = line.split('`').next().unwrap_or(line);
    let column = before_command.rfind("  ").map_or(0, |gap| gap + 2);
    let label = before_command[column..].find(": ").filter(|length| *length <= MAX_LABEL);
    column + if line[column..].starts_with("- ") { 2 } else { label.map_or(0, |length| length + 2) }
}

/// Splits a line after its spaces, except for those in a command or in a quoted path.
fn words(line: &str) -> impl Iterator<Item = &str> {
    let mut rest = line;
    std::iter::from_fn(move || {
        let mut end = 0;
        while let Some(next) = rest[end..].chars().next().filter(|next| *next != ' ') {
            let begins_span = next == '`' || next == '\'' && end == 0;
            end += next.len_utf8();
            end += rest[end..].find(next).filter(|_| begins_span).map_or(0, |length| length + 1);
        }
        let word;
        (word, rest) = rest.split_at(rest.len() - rest[end..].trim_start_matches(' ').len());
        (!word.is_empty()).then_some(word)
    })
}

/// Adds colours. Removing their codes gives the text again.
pub(super) fn colour(text: &str) -> String {
    let colour_line = |line: &str| {
        let parts: Vec<&str> = line.split('`').collect();
        let part = |(index, part): (usize, &&str)| match index {
            0 => part.split("  ").map(colour_cell).collect::<Vec<_>>().join("  "),
            _ if index % 2 == 1 && index + 1 < parts.len() => format!("{COMMAND}{part}{COMMAND:#}"),
            _ => (*part).to_owned(),
        };
        parts.iter().enumerate().map(part).collect::<Vec<_>>().join("`")
    };
    text.split('\n').map(colour_line).collect::<Vec<_>>().join("\n")
}

/// Colours a whole cell, or the label at its start.
fn colour_cell(cell: &str) -> String {
    let label = match cell.strip_prefix("Result: ") {
        Some(verdict) => verdict.split([',', ';']).next().unwrap_or(verdict),
        None => cell.split(':').next().unwrap_or(cell).trim(),
    };
    let state = STATES.iter().find(|(_, words)| words.contains(&label)).map(|(style, _)| *style);
    match state.or(HEADINGS.contains(&label).then_some(EMPHASIS)) {
        Some(style) => cell.replacen(label, &format!("{style}{label}{style:#}"), 1),
        None => cell.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use anstream::adapter::strip_str;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn rest_of_a_line_is_indented_under_its_label_bullet_or_last_column() {
        let text = "warning: one two three four\n  - one two three four five\nnode-1  up  one two three\nfits  as it is ";
        let expected = "warning: one two\n         three four\n  - one two three\n    four five\n\
                        node-1  up  one two\n            three\nfits  as it is ";
        assert_eq!(wrap(text, 20), expected);
    }

    #[test]
    fn commands_and_quoted_paths_are_not_broken() {
        let wrapped = wrap("so run (`tanist up --dir  x`), in '/a b/c d', or it's a ` mark", 10);
        assert_eq!(wrapped, "so run\n(`tanist up --dir  x`),\nin\n'/a b/c d',\nor it's a\n` mark");
    }

    #[test]
    fn states_and_commands_are_coloured_but_not_the_same_words_in_prose() {
        let expected = format!(
            "{DOUBTFUL}warning{DOUBTFUL:#}: it is down; `{COMMAND}a b{COMMAND:#}`\nn  {BAD}down{BAD:#}"
        );
        assert_eq!(colour("warning: it is down; `a b`\nn  down"), expected);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn layout_changes_only_spaces_and_colours(text in "([aé語`' :\n-]|  |down|note: ){0,60}", width in 0..40_usize) {
            prop_assert_eq!(strip_str(&colour(&text)).to_string(), &*text);
            let wrapped = wrap(&text, width);
            prop_assert_eq!(Vec::from_iter(wrapped.split_whitespace()), Vec::from_iter(text.split_whitespace()));
        }

        #[test]
        fn short_words_fit_into_the_width(text in "( {0,3}[a-z:-]{1,8} ){0,40}", width in 30..100_usize) {
            prop_assert!(wrap(&text, width).lines().all(|line| line.len() <= width));
        }
    }
}
