//! Parses the text of a path.

use super::{Budget, Comparison, Condition, Dialect, Operand, Path, PathError, Segment, regex};
use crate::number::Precision;
use crate::text::Label;
use crate::value::Value;
use regex_automata::nfa::thompson::pikevm::PikeVM;
use tanist_collections::Seed;

/// The maximum number of nested filters, negations and parentheses.
const MAX_NESTING: usize = 32;

const COMPARISONS: [(&str, Comparison); 6] = [
    ("==", Comparison::Equal),
    ("!=", Comparison::Different),
    ("<=", Comparison::LessOrEqual),
    (">=", Comparison::GreaterOrEqual),
    ("<", Comparison::Less),
    (">", Comparison::Greater),
];

pub(super) fn parse(text: &str, budget: &mut Budget) -> Result<Path, PathError> {
    let mut parser = Parser { len: text.len(), rest: text, nesting: 0, budget };
    let (dialect, mut segments) = (Dialect::of(text.as_bytes()), Vec::new());
    if dialect == Dialect::JsonPath || text == "." {
        parser.rest = &text[1..];
    } else if !text.starts_with(['.', '[']) {
        segments.push(parser.after_dot()?);
    }
    parser.segments(&mut segments)?;
    if !parser.rest.is_empty() {
        return Err(parser.error("a dot or a bracket"));
    }
    Ok(Path { dialect, segments })
}

struct Parser<'t> {
    len: usize,
    rest: &'t str,
    nesting: usize,
    budget: &'t mut Budget,
}

impl<'t> Parser<'t> {
    fn error(&self, expected: &'static str) -> PathError {
        PathError::Syntax(self.len - self.rest.len() + 1, expected)
    }

    fn take(&mut self, token: &str) -> bool {
        self.rest.strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }

    /// Like [`Parser::take`], within brackets, where white space may precede a token.
    fn take_token(&mut self, token: &str) -> bool {
        self.rest = self.rest.trim_start();
        self.take(token)
    }

    fn expect(&mut self, token: &'static str) -> Result<(), PathError> {
        if self.take_token(token) { Ok(()) } else { Err(self.error(token)) }
    }

    fn take_while(&mut self, belongs: impl Fn(char) -> bool) -> &'t str {
        let (taken, rest) = self.rest.split_at(self.rest.find(|c| !belongs(c)).unwrap_or(self.rest.len()));
        self.rest = rest;
        taken
    }

    fn segments(&mut self, segments: &mut Vec<Segment>) -> Result<(), PathError> {
        loop {
            if self.take("..") {
                segments.extend([Segment::Descendants, self.after_dot()?]);
            } else if self.take(".") || self.rest.starts_with('[') {
                segments.push(self.after_dot()?);
            } else {
                return Ok(());
            }
        }
    }

    fn after_dot(&mut self) -> Result<Segment, PathError> {
        if self.take("*") {
            return Ok(Segment::All);
        }
        if self.take("[") {
            let segment = self.in_brackets()?;
            return self.expect("]").map(|()| segment);
        }
        let is_nested = self.nesting > 0;
        let ends = |c| matches!(c, '.' | '[' | ']') || is_nested && " \t\r\n=!<>&|()".contains(c);
        match self.take_while(|c| !ends(c)) {
            "" => Err(self.error("a name, * or a bracket")),
            name => Ok(Segment::Member(Label::new(name))),
        }
    }

    fn in_brackets(&mut self) -> Result<Segment, PathError> {
        if self.take_token("*") {
            return Ok(Segment::All);
        }
        if self.take("?") {
            return self.nested(Parser::any).map(Segment::Filter);
        }
        if self.rest.starts_with(['"', '\'']) {
            let mut labels = self.list(",", |parser| parser.string().map(|name| Label::new(&name)))?;
            return Ok(if labels.len() == 1 {
                Segment::Member(labels.remove(0))
            } else {
                Segment::Members(labels)
            });
        }
        let (before, start) = (self.rest, self.integer());
        if !self.take_token(":") {
            self.rest = before;
            let index = |parser: &mut Self| {
                parser.integer().ok_or_else(|| parser.error("an index, a name in quotes, * or ?"))
            };
            return self.list(",", index).map(Segment::Elements);
        }
        let end = self.integer().unwrap_or(i64::MAX);
        let step = if self.take_token(":") { self.integer().unwrap_or(1) } else { 1 };
        let step = usize::try_from(step)
            .ok()
            .filter(|step| *step > 0)
            .ok_or_else(|| self.error("a positive step"))?;
        Ok(Segment::Slice { start: start.unwrap_or(0), end, step })
    }

    fn list<T>(
        &mut self,
        separator: &str,
        item: impl Fn(&mut Self) -> Result<T, PathError>,
    ) -> Result<Vec<T>, PathError> {
        let mut items = vec![item(self)?];
        while self.take_token(separator) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Reads an integer if one follows. One that is too large is beyond every array, like the largest.
    fn integer(&mut self) -> Option<i64> {
        let (before, sign) = (self.rest, if self.take_token("-") { -1 } else { 1 });
        let digits = self.take_while(|c| c.is_ascii_digit());
        if digits.is_empty() {
            self.rest = before;
            return None;
        }
        Some(sign * digits.parse().unwrap_or(i64::MAX))
    }

    /// Reads a string in either kind of quotes. A backslash escapes only a quote or a backslash, so `"\d"` keeps it.
    fn string(&mut self) -> Result<String, PathError> {
        let quote = ["\"", "'"]
            .into_iter()
            .find(|quote| self.take_token(quote))
            .ok_or_else(|| self.error("a string"))?;
        let mut string = String::new();
        loop {
            string += self.take_while(|c| c != '\\' && !quote.starts_with(c));
            if !self.take("\\") {
                return self.expect(quote).map(|()| string);
            }
            string += ["\\", "\"", "'"].into_iter().find(|escaped| self.take(escaped)).unwrap_or("\\");
        }
    }

    fn nested(
        &mut self,
        inner: fn(&mut Self) -> Result<Condition, PathError>,
    ) -> Result<Condition, PathError> {
        if self.nesting == MAX_NESTING {
            return Err(self.error("at most 32 nested conditions"));
        }
        self.nesting += 1;
        let condition = inner(self);
        self.nesting -= 1;
        condition
    }

    fn any(&mut self) -> Result<Condition, PathError> {
        self.list("||", |parser| parser.list("&&", Parser::condition).map(Condition::All)).map(Condition::Any)
    }

    fn condition(&mut self) -> Result<Condition, PathError> {
        if self.take_token("!") {
            return Ok(Condition::Not(Box::new(self.nested(Parser::condition)?)));
        }
        if self.take("(") {
            let condition = self.nested(Parser::any)?;
            return self.expect(")").map(|()| condition);
        }
        let left = self.operand()?;
        if self.take_token("=~") {
            return Ok(Condition::Matches(left, Box::new(self.regex()?)));
        }
        match COMPARISONS.into_iter().find(|(token, _)| self.take(token)) {
            Some((_, comparison)) => Ok(Condition::Compare(left, comparison, self.operand()?)),
            None => Ok(Condition::Exists(left)),
        }
    }

    fn regex(&mut self) -> Result<PikeVM, PathError> {
        regex::compile(&self.string()?, self.budget)?.ok_or_else(|| self.error("a valid regular expression"))
    }

    fn operand(&mut self) -> Result<Operand, PathError> {
        let mut segments = Vec::new();
        if self.take_token("@") {
            return self.segments(&mut segments).map(|()| Operand::FromItem(segments));
        }
        if self.take("$") {
            return self.segments(&mut segments).map(|()| Operand::FromRoot(segments));
        }
        if self.rest.starts_with(['"', '\'']) {
            return Ok(Operand::Literal(Value::from(&*self.string()?)));
        }
        let word = self.take_while(|c| c.is_ascii_alphanumeric() || "+-.".contains(c)).to_ascii_lowercase();
        // A word is no object, so it needs no secret seed.
        let literal = crate::parse(word.as_bytes(), Precision::FP64, Seed::new([0; 2]));
        literal.map(Operand::Literal).map_err(|_| self.error("@, $, a string, a number, true, false or null"))
    }
}
