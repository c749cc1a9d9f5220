//! The marks in the manual, between which the figures stand. Text outside of them is never changed.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};

/// The pages that have marks.
pub(super) const PAGES: [&str; 4] = [
    "README.md",
    "docs/internals/benchmarks.md",
    "docs/internals/measured-losses.md",
    "docs/start/connect.md",
];
pub(super) const BEGIN: &str = "<!-- figures: ";
const END: &str = "<!-- end -->";

/// The text of each mark by its name.
pub(super) type Texts = BTreeMap<&'static str, String>;

/// Returns the pages with new text in all marks. Fails unless each mark has a text, and each text exactly one mark.
pub(super) fn rewrite(pages: &[String], mut texts: Texts) -> Result<Vec<String>> {
    let pages = pages.iter().map(|page| rewrite_page(page, &mut texts)).collect::<Result<_>>()?;
    ensure!(texts.is_empty(), "no page has a mark for {:?}", texts.keys());
    Ok(pages)
}

/// Removes the texts that it inserts from `texts`.
fn rewrite_page(page: &str, texts: &mut Texts) -> Result<String> {
    let mut parts = page.split(BEGIN);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once(" -->\n").context("a mark needs a line of its own")?;
        let (_, tail) = rest.split_once(END).with_context(|| format!("the mark `{name}` lacks {END}"))?;
        let text = texts.remove(name);
        let text = text.with_context(|| format!("the mark `{name}` is repeated, or has no measurement"))?;
        out += &format!("{BEGIN}{name} -->\n{}\n{END}{tail}", text.trim());
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(name: &str, text: &str) -> String {
        format!("{BEGIN}{name} -->\n{text}\n{END}\n")
    }

    fn texts(names: &[&'static str]) -> Texts {
        names.iter().map(|name| (*name, format!("new {name}\n"))).collect()
    }

    #[test]
    fn only_text_between_marks_is_replaced() {
        let pages = |a, b, c| [format!("1\n{}2\n{}3", mark("a", a), mark("b", b)), mark("c", c), "4".into()];
        let rewritten = rewrite(&pages("old", "| old |\n\nold", ""), texts(&["a", "b", "c"])).unwrap();
        assert_eq!(rewritten, pages("new a", "new b", "new c"));
        assert_eq!(rewrite(&rewritten, texts(&["a", "b", "c"])).unwrap(), rewritten);
    }

    #[test]
    fn mark_without_a_text_or_an_end_is_an_error_as_is_a_text_without_a_mark() {
        let error = |page: String, names| rewrite(&[page], texts(names)).unwrap_err().to_string();
        assert!(error(mark("a", ""), &[]).contains("`a` is repeated, or has no measurement"));
        assert!(error(mark("a", "").repeat(2), &["a"]).contains("`a` is repeated"));
        assert!(error(mark("a", ""), &["a", "b"]).contains(r#"no page has a mark for ["b"]"#));
        assert!(error(format!("{BEGIN}a -->\nprose\n{}", mark("b", "")), &["a", "b"]).contains("`a` lacks"));
    }
}
