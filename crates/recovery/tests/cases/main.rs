//! Runs the cases in the text files of this directory.
//!
//! An empty line ends a case. A line that begins with `#` is a comment, one that begins with `=>` is the expected result, and
//! all others are the input. The first comment of each file explains its input.

mod choose;
mod latest;
mod may_copy;
mod members;
mod resume;
mod start;

use tanist_recovery::Reason;

/// Calls `decide` with the input lines of each case, and compares what it returns with the expected lines.
fn check(cases: &str, decide: impl Fn(&[&str]) -> String) {
    let mut failures = Vec::new();
    for case in cases.split("\n\n") {
        let lines = case.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let (expected, input): (Vec<&str>, Vec<&str>) = lines.partition(|line| line.starts_with("=>"));
        if input.is_empty() && expected.is_empty() {
            continue;
        }
        let actual: Vec<String> = decide(&input).lines().map(|line| format!("=> {line}")).collect();
        if actual != expected {
            failures.push(format!("{case}\nbut the result is:\n{}", actual.join("\n")));
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n\n"));
}

/// Checks that each reason of one kind is in the expected result of some case.
fn assert_covers<R: Reason>(cases: &str) {
    let results = cases.lines().filter(|line| line.starts_with("=>"));
    let words: Vec<&str> = results.flat_map(|line| line.split(|c: char| !c.is_alphanumeric())).collect();
    let missing: Vec<_> = R::ALL.iter().filter(|reason| !words.contains(&&*format!("{reason:?}"))).collect();
    assert!(missing.is_empty(), "no case has the result {missing:?}");
}
