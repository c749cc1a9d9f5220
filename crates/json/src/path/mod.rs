//! Paths in the two dialects of Redis and Valkey. Neither follows RFC 9535, so a strict parser would refuse paths in use.

mod parser;
mod regex;
mod walk;

use crate::text::{Label, unescaped};
use crate::value::Value;
use crate::view::View;
use regex_automata::nfa::thompson::pikevm::PikeVM;
use walk::Walker;

/// The maximum length of a path in bytes, as in Valkey.
pub const MAX_PATH: usize = 128 << 10;

/// How the matches of a path are reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dialect {
    /// It begins with `$`. A reply has one element for each match.
    JsonPath,
    /// A reply is about one match.
    Legacy,
}

impl Dialect {
    /// Returns the dialect of a path, which need not be valid.
    #[must_use]
    pub fn of(path: &[u8]) -> Dialect {
        if matches!(path, [b'$'] | [b'$', b'.' | b'[', ..]) { Dialect::JsonPath } else { Dialect::Legacy }
    }
}

/// A parsed path.
#[derive(Clone, Debug)]
pub struct Path {
    /// The dialect of its text.
    pub dialect: Dialect,
    segments: Vec<Segment>,
}

/// The way from an array or object to one of its items.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Step {
    /// By its index.
    Element(usize),
    /// By its name.
    Member(Label),
}

impl Step {
    /// Returns the index of an element.
    #[must_use]
    pub fn index(&self) -> Option<usize> {
        if let Step::Element(index) = self { Some(*index) } else { None }
    }

    /// Returns the name of a member.
    #[must_use]
    pub fn label(&self) -> Option<&Label> {
        if let Step::Member(label) = self { Some(label) } else { None }
    }
}

/// The way from the root to a value.
pub type Location = Vec<Step>;

/// Why a path was refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PathError {
    /// It is invalid from this byte on.
    #[error("invalid path at position {0}: expected {1}")]
    Syntax(usize, &'static str),
    /// It has too many bytes.
    #[error("the path is longer than {MAX_PATH} bytes")]
    TooLong,
    /// Its budget is spent.
    #[error("the path needs too many steps")]
    TooMuchWork,
}

/// The work that the paths of one command may still do: about one unit for each value that they visit.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    steps: usize,
    matches: usize,
}

#[derive(Clone, Debug)]
enum Segment {
    /// `.name`, or one name in brackets.
    Member(Label),
    /// `['a','b']`
    Members(Vec<Label>),
    /// `[0,-1]`
    Elements(Vec<i64>),
    /// `[start:end:step]`
    Slice { start: i64, end: i64, step: usize },
    /// `*`
    All,
    /// `..`: the value itself and all below it.
    Descendants,
    /// `[?(...)]`
    Filter(Condition),
}

#[derive(Clone, Debug)]
enum Condition {
    Any(Vec<Condition>),
    All(Vec<Condition>),
    Not(Box<Condition>),
    Exists(Operand),
    Compare(Operand, Comparison, Operand),
    Matches(Operand, Box<PikeVM>),
}

#[derive(Clone, Debug)]
enum Operand {
    Literal(Value),
    /// `@...`
    FromItem(Vec<Segment>),
    /// `$...`
    FromRoot(Vec<Segment>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Comparison {
    Equal,
    Different,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl Budget {
    /// For commands that a primary has already run.
    pub const UNLIMITED: Budget = Budget { steps: usize::MAX, matches: usize::MAX };

    /// For a command of a client, whatever its documents are.
    pub const BASE: Budget = Budget { steps: 1 << 22, matches: 1 << 20 };

    /// Adds enough to visit each value of a document several times, and to match each once.
    pub fn add(&mut self, root: View<'_>) -> &mut Budget {
        self.steps = self.steps.saturating_add(4 * root.text_len());
        self.matches = self.matches.saturating_add(root.text_len() / 2);
        self
    }

    /// Pays for reading all of a value.
    ///
    /// # Errors
    /// If the budget is spent.
    pub fn read(&mut self, value: View<'_>) -> Result<(), PathError> {
        self.spend(value.text_len() / 16)
    }

    fn spend(&mut self, steps: usize) -> Result<(), PathError> {
        self.steps = self.steps.checked_sub(steps).ok_or(PathError::TooMuchWork)?;
        Ok(())
    }

    fn count_match(&mut self) -> Result<(), PathError> {
        self.matches = self.matches.checked_sub(1).ok_or(PathError::TooMuchWork)?;
        Ok(())
    }
}

impl Path {
    /// Parses a path of either dialect.
    ///
    /// # Errors
    /// If it is invalid or too long.
    pub fn parse(text: &[u8]) -> Result<Path, PathError> {
        Path::parse_within(text, &mut { Budget::BASE })
    }

    /// Like [`Path::parse`], for one of several paths whose regular expressions share a budget.
    ///
    /// # Errors
    /// Also if that is spent.
    pub fn parse_within(text: &[u8], budget: &mut Budget) -> Result<Path, PathError> {
        if text.len() > MAX_PATH {
            return Err(PathError::TooLong);
        }
        parser::parse(
            str::from_utf8(text).map_err(|error| PathError::Syntax(error.valid_up_to(), "UTF-8"))?,
            budget,
        )
    }

    /// Returns the text of a path that matches only this location.
    #[must_use]
    pub fn text_of(location: &[Step]) -> Vec<u8> {
        let mut text = b"$".to_vec();
        for step in location {
            match step {
                Step::Element(index) => text.extend(format!("[{index}]").bytes()),
                Step::Member(label) => {
                    text.extend(b"[\"");
                    for byte in unescaped(&label.0).iter() {
                        text.extend(b"\\\"".contains(byte).then_some(b'\\').into_iter().chain([*byte]));
                    }
                    text.extend(b"\"]");
                }
            }
        }
        text
    }

    /// Returns whether it is `$` or `.`.
    #[must_use]
    pub fn is_root(&self) -> bool {
        self.segments.is_empty()
    }

    /// Returns whether it consists of single names and indexes.
    #[must_use]
    pub fn is_static(&self) -> bool {
        self.segments.iter().all(|segment| match segment {
            Segment::Elements(indexes) => indexes.len() == 1,
            other => matches!(other, Segment::Member(_)),
        })
    }

    /// If it ends with a name, returns the path before that, and the name.
    #[must_use]
    pub fn split_member(&self) -> Option<(Path, &Label)> {
        let (Segment::Member(label), rest) = self.segments.split_last()? else { return None };
        Some((Path { dialect: self.dialect, segments: rest.to_vec() }, label))
    }

    /// Returns the matches, in the order of the document unless the path gives another.
    ///
    /// # Errors
    /// If the budget is spent.
    pub fn select<'a>(&self, root: View<'a>, budget: &mut Budget) -> Result<Vec<View<'a>>, PathError> {
        let mut matches = Vec::new();
        Walker::new(root, budget, false).walk(&self.segments, root, &mut |walker, value| {
            matches.push(value);
            walker.budget.count_match()
        })?;
        Ok(matches)
    }

    /// Like [`Path::select`], with the location of each match. The budget also pays for a change of each.
    ///
    /// # Errors
    /// If the budget is spent.
    pub fn locate<'a>(
        &self,
        root: View<'a>,
        budget: &mut Budget,
    ) -> Result<Vec<(Location, View<'a>)>, PathError> {
        let mut matches = Vec::new();
        Walker::new(root, budget, true).walk(&self.segments, root, &mut |walker, value| {
            matches.push((walker.location()?, value));
            // An insertion or a removal moves all later runs of an array.
            walker.budget.spend(value.text_len() / 256)?;
            walker.budget.count_match()
        })?;
        Ok(matches)
    }
}
