//! Compiles the regular expressions of filters, within a budget.
//!
//! The library limits only the size of the result. A few bytes can also keep it busy before that, because it folds the case of a
//! class one character at a time.

use super::{Budget, PathError};
use regex_automata::nfa::thompson::{self, pikevm::PikeVM};
use regex_syntax::ast::{self, Ast, ClassSetItem, Flag, Flags};

/// The largest automaton in bytes, as in Redis.
const MAX_BYTES: usize = 10 << 20;
/// Building this many bytes of an automaton counts as one step.
const BYTES_PER_STEP: usize = 4;
/// The steps for reading a byte of an expression.
const STEPS_PER_BYTE: usize = 16;
/// The steps for looking up a class of Unicode, and for folding one that can have all characters.
const LOOKUP_STEPS: usize = 1 << 12;
const FOLDING_STEPS: usize = char::MAX as usize / 2;

/// Returns `None` if the expression is invalid.
pub(super) fn compile(pattern: &str, budget: &mut Budget) -> Result<Option<PikeVM>, PathError> {
    budget.spend(pattern.len() * STEPS_PER_BYTE)?;
    let Ok(tree) = ast::parse::Parser::new().parse(pattern) else { return Ok(None) };
    ast::visit(&tree, Classes { budget, folds: false })?;
    let limit = budget.steps.saturating_mul(BYTES_PER_STEP).min(MAX_BYTES);
    let config =
        thompson::Config::new().nfa_size_limit(Some(limit)).which_captures(thompson::WhichCaptures::Implicit);
    match PikeVM::builder().thompson(config).build(pattern) {
        Ok(regex) => budget.spend(regex.get_nfa().memory_usage() / BYTES_PER_STEP).map(|()| Some(regex)),
        Err(error) if error.size_limit().is_some() => Err(PathError::TooMuchWork),
        Err(_) => Ok(None),
    }
}

/// Pays for the classes of an expression.
struct Classes<'b> {
    budget: &'b mut Budget,
    /// Whether the flag `i` has occurred.
    folds: bool,
}

impl Classes<'_> {
    fn pay_for_wide_class(&mut self) -> Result<(), PathError> {
        self.budget.spend(if self.folds { FOLDING_STEPS } else { LOOKUP_STEPS })
    }
}

impl ast::Visitor for Classes<'_> {
    type Output = ();
    type Err = PathError;

    fn finish(self) -> Result<(), PathError> {
        Ok(())
    }

    fn visit_pre(&mut self, tree: &Ast) -> Result<(), PathError> {
        let folds = |flags: &Flags| flags.flag_state(Flag::CaseInsensitive) == Some(true);
        match tree {
            Ast::Flags(set) => self.folds |= folds(&set.flags),
            Ast::Group(group) => self.folds |= group.flags().is_some_and(folds),
            Ast::ClassPerl(_) => self.budget.spend(LOOKUP_STEPS)?,
            Ast::ClassUnicode(_) => self.pay_for_wide_class()?,
            _ => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), PathError> {
        match item {
            ClassSetItem::Range(range) if self.folds => {
                self.budget.spend((range.end.c as usize - range.start.c as usize) / 2)
            }
            ClassSetItem::Empty(_)
            | ClassSetItem::Literal(_)
            | ClassSetItem::Range(_)
            | ClassSetItem::Union(_) => Ok(()),
            _ => self.pay_for_wide_class(),
        }
    }
}
