//! Finds the matches of a path, within a budget.

use super::{Budget, Comparison, Condition, Location, Operand, PathError, Segment, Step};
use crate::text::Label;
use crate::view::{Item, Kind, View};
use std::cmp::Ordering;

/// Comparing or copying this many bytes counts as one step.
const BYTES_PER_STEP: usize = 32;
/// The maximum number of nested calls of [`Walker::walk`]: enough for `..` in the deepest document. Nested filters could
/// need more than the stack has.
const MAX_CALLS: usize = 2 * crate::MAX_STORED_DEPTH;

type Outcome = Result<(), PathError>;
type Found<'f, 'w, 'a> = dyn FnMut(&mut Walker<'w, 'a>, View<'a>) -> Outcome + 'f;

pub(super) struct Walker<'w, 'a> {
    root: View<'a>,
    pub(super) budget: &'w mut Budget,
    /// The position and the label of each item on the way to the current value, if locations are needed.
    trail: Option<Vec<(usize, &'a [u8])>>,
    calls: usize,
}

/// Converts an index that counts from the end if it is negative. The result may be negative too.
fn from_start(index: i64, array: View<'_>) -> i64 {
    if index < 0 { index + array.item_count() as i64 } else { index }
}

impl<'w, 'a> Walker<'w, 'a> {
    pub(super) fn new(root: View<'a>, budget: &'w mut Budget, has_locations: bool) -> Walker<'w, 'a> {
        Walker { root, budget, trail: has_locations.then(Vec::new), calls: 0 }
    }

    /// Returns the location of the current value.
    pub(super) fn location(&mut self) -> Result<Location, PathError> {
        let step = |(position, label): &(usize, &[u8])| {
            self.budget.spend(1 + label.len() / BYTES_PER_STEP)?;
            Ok(if label.is_empty() { Step::Element(*position) } else { Step::Member(Label(label.to_vec())) })
        };
        self.trail.iter().flatten().map(step).collect()
    }

    /// Calls `found` with each match of `segments` below `value`.
    pub(super) fn walk(
        &mut self,
        segments: &[Segment],
        value: View<'a>,
        found: &mut Found<'_, 'w, 'a>,
    ) -> Outcome {
        self.budget.spend(1)?;
        let [segment, rest @ ..] = segments else { return found(self, value) };
        let mut items = value.items().enumerate();
        match segment {
            Segment::Member(label) => self.visit_member(label, rest, value, found),
            Segment::Members(labels) => {
                labels.iter().try_for_each(|label| self.visit_member(label, rest, value, found))
            }
            Segment::Elements(_) | Segment::Slice { .. } if value.kind() != Kind::Array => Ok(()),
            Segment::Elements(indexes) => indexes.iter().try_for_each(|index| {
                self.budget.spend(4)?;
                let Ok(position) = usize::try_from(from_start(*index, value)) else { return Ok(()) };
                value
                    .items_from(position)
                    .next()
                    .map_or(Ok(()), |item| self.visit((position, item), rest, found))
            }),
            Segment::Slice { start, end, step } => {
                let [start, end] = [start, end].map(|index| from_start(*index, value).max(0) as usize);
                for (position, item) in (start..end).zip(value.items_from(start)) {
                    self.budget.spend(1)?;
                    if (position - start) % step == 0 {
                        self.visit((position, item), rest, found)?;
                    }
                }
                Ok(())
            }
            Segment::All => items.try_for_each(|item| self.visit(item, rest, found)),
            Segment::Descendants => {
                self.walk(rest, value, found)?;
                items.try_for_each(|item| self.visit(item, segments, found))
            }
            Segment::Filter(condition) => items.try_for_each(|item| {
                if self.holds(condition, item.1.value)? { self.visit(item, rest, found) } else { Ok(()) }
            }),
        }
    }

    fn visit_member(
        &mut self,
        label: &Label,
        rest: &[Segment],
        value: View<'a>,
        found: &mut Found<'_, 'w, 'a>,
    ) -> Outcome {
        self.budget.spend(1 + label.0.len() / BYTES_PER_STEP)?;
        value.member(&label.0).map_or(Ok(()), |item| self.visit(item, rest, found))
    }

    fn visit(
        &mut self,
        (position, item): (usize, Item<'a>),
        rest: &[Segment],
        found: &mut Found<'_, 'w, 'a>,
    ) -> Outcome {
        if self.calls == MAX_CALLS {
            return Err(PathError::TooMuchWork);
        }
        if let Some(trail) = &mut self.trail {
            trail.push((position, item.label));
        }
        self.calls += 1;
        let outcome = self.walk(rest, item.value, found);
        self.calls -= 1;
        self.trail.as_mut().map(Vec::pop);
        outcome
    }

    fn holds(&mut self, condition: &Condition, item: View<'a>) -> Result<bool, PathError> {
        self.budget.spend(1)?;
        Ok(match condition {
            Condition::Any(conditions) => self.has_result(true, conditions, item)?,
            Condition::All(conditions) => !self.has_result(false, conditions, item)?,
            Condition::Not(condition) => !self.holds(condition, item)?,
            Condition::Exists(operand) => self.evaluate(operand, item)?.0 > 0,
            Condition::Compare(left, comparison, right) => {
                let operands = self.evaluate(left, item)?.1.zip(self.evaluate(right, item)?.1);
                self.budget
                    .spend(operands.map_or(0, |(a, b)| (a.text_len() + b.text_len()) / BYTES_PER_STEP))?;
                comparison.holds(operands.and_then(|(a, b)| order(a, b)))
            }
            Condition::Matches(operand, regex) => {
                let Some(text) = self.evaluate(operand, item)?.1.and_then(View::string) else {
                    return Ok(false);
                };
                // The search takes at most one short step for each byte in each state.
                self.budget
                    .spend((1 + text.len()) * (1 + regex.get_nfa().states().len() / BYTES_PER_STEP))?;
                regex.is_match(&mut regex.create_cache(), &*text)
            }
        })
    }

    /// Returns whether one of the conditions has this result.
    fn has_result(
        &mut self,
        result: bool,
        conditions: &[Condition],
        item: View<'a>,
    ) -> Result<bool, PathError> {
        for condition in conditions {
            if self.holds(condition, item)? == result {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the number of an operand's values, and the value if there is exactly one.
    fn evaluate<'v>(
        &mut self,
        operand: &'v Operand,
        item: View<'a>,
    ) -> Result<(usize, Option<View<'v>>), PathError>
    where
        'a: 'v,
    {
        let (segments, start) = match operand {
            Operand::Literal(value) => return Ok((1, Some(value.view()))),
            Operand::FromItem(segments) => (segments, item),
            Operand::FromRoot(segments) => (segments, self.root),
        };
        let (mut count, mut last) = (0, None);
        self.walk(segments, start, &mut |_, value| {
            (count, last) = (count + 1, Some(value));
            Ok(())
        })?;
        Ok((count, last.filter(|_| count == 1)))
    }
}

/// Returns `None` for values that are neither equal nor ordered.
fn order(a: View<'_>, b: View<'_>) -> Option<Ordering> {
    match a.kind() {
        kind if kind != b.kind() => None,
        Kind::Number => a.number()?.compare(b.number()?),
        Kind::String => Some(a.string()?.cmp(&b.string()?)),
        Kind::Boolean => Some(a.boolean().cmp(&b.boolean())),
        _ => (a == b).then_some(Ordering::Equal),
    }
}

impl Comparison {
    /// A missing value, or one of another type, is different and nothing else.
    fn holds(self, order: Option<Ordering>) -> bool {
        let Some(order) = order else { return self == Comparison::Different };
        match self {
            Comparison::Equal => order.is_eq(),
            Comparison::Different => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        }
    }
}
