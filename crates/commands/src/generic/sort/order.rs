//! Sorts the elements of `SORT`, as numbers or text, by themselves or by the values of `BY`.

use super::options::Options;
use crate::prelude::*;
use crate::sorted_set::parse_double;
use std::cmp::Ordering;

/// The weight, if it exists, and the element.
type Weighted = (Option<Box<[u8]>>, Box<[u8]>);

/// Sorts `elements` as the options specify. Text sorts are stable.
pub(super) fn sort(ctx: &mut Ctx<'_>, elements: &mut Vec<Box<[u8]>>, o: &Options<'_>) -> Outcome {
    let direction = |order: Ordering| if o.descending { order.reverse() } else { order };
    if o.alpha && o.by.is_none() {
        elements.sort_by(|a, b| direction(a.cmp(b)));
        return Ok(());
    }
    let unsorted = std::mem::take(elements);
    if o.alpha {
        // Elements without a weight come first.
        let mut weighted: Vec<Weighted> =
            unsorted.into_iter().map(|element| (weight(ctx, &element, o), element)).collect();
        weighted.sort_by(|a, b| direction(a.0.cmp(&b.0)));
        elements.extend(weighted.into_iter().map(|(_, element)| element));
        return Ok(());
    }
    let mut weighted = Vec::with_capacity(unsorted.len());
    for element in unsorted {
        weighted.push((number(ctx, &element, o)?, element));
    }
    weighted.sort_by(|a, b| direction(a.0.total_cmp(&b.0).then_with(|| a.1.cmp(&b.1))));
    elements.extend(weighted.into_iter().map(|(_, element)| element));
    Ok(())
}

/// Returns the weight of an element: the value by which it is sorted.
fn weight(ctx: &mut Ctx<'_>, element: &[u8], o: &Options<'_>) -> Option<Box<[u8]>> {
    match o.by {
        Some(pattern) => pattern.look_up(ctx, element),
        None => Some(element.into()),
    }
}

/// Returns the numeric weight; zero if it is missing. As in Valkey 9, an empty string or leading blanks are
/// an error.
fn number(ctx: &mut Ctx<'_>, element: &[u8], o: &Options<'_>) -> Result<f64, Error> {
    const NO_NUMBER: Error = Error::fixed("ERR One or more scores can't be converted into double");
    match weight(ctx, element, o) {
        None => Ok(0.0),
        // Adding zero turns -0.0 into 0.0, so that both are equal in `total_cmp`.
        Some(text) => parse_double(&text).map(|number| number + 0.0).ok_or(NO_NUMBER),
    }
}
