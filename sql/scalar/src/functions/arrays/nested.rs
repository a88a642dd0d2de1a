//! The effect of nested statements on an array, such as `SET (DELETE tags t WHERE …)`.

use crate::functions::{out_of_range, unchecked};
use crate::{Datum, Function};
use tables::Result;

/// Applies statements to an array. The array is followed by three arguments for each statement:
///
/// 1. Its verb.
/// 2. For `INSERT`, the new elements. Otherwise an array with an entry for each old element: NULL if
///    the statement leaves it alone, or else a STRUCT. For `UPDATE`, its field is the new value.
/// 3. An array that has the count of `ASSERT_ROWS_MODIFIED`, or is empty.
pub static CHANGE_ARRAY: Function = Function::new("CHANGE_ARRAY", |_, of| {
    let [array, statements @ ..] = of else { return Err(unchecked()) };
    if array.is_null() {
        return Err(out_of_range("a nested statement cannot change an array that is NULL")
            .with_hint("add a condition such as `tags IS NOT NULL` to the UPDATE"));
    }
    let mut elements: Vec<Element<'_>> = array.parts()?.iter().map(Element::Old).collect();
    for statement in statements.chunks(3) {
        let [verb, entries, asserted] = statement else { return Err(unchecked()) };
        let entries = entries.parts()?;
        let count = if verb.text()? == "INSERT" {
            elements.extend(entries.iter().map(Element::New));
            entries.len()
        } else {
            change(&mut elements, entries)?
        };
        asserted.parts()?.iter().try_for_each(|expected| check_count(expected, count))?;
    }
    let value = |element| match element {
        Element::Old(value) | Element::New(value) => Some(value.clone()),
        Element::Deleted => None,
    };
    Ok(elements.into_iter().filter_map(value).collect::<Vec<Datum>>().into())
})
.taking_null();

enum Element<'d> {
    Old(&'d Datum),
    New(&'d Datum),
    Deleted,
}

/// Applies a `DELETE` or an `UPDATE`, and returns the number of elements that it changes.
fn change<'d>(elements: &mut [Element<'d>], entries: &'d [Datum]) -> Result<usize> {
    let mut count = 0;
    for (element, entry) in elements.iter_mut().zip(entries).filter(|(_, of)| !of.is_null()) {
        match element {
            Element::Deleted => {}
            Element::New(_) => {
                return Err(out_of_range("two nested UPDATE statements change the same element"));
            }
            Element::Old(_) => {
                *element = entry.parts()?.first().map_or(Element::Deleted, Element::New);
                count += 1;
            }
        }
    }
    Ok(count)
}

fn check_count(expected: &Datum, count: usize) -> Result<()> {
    if expected.is_null() {
        return Err(out_of_range("the count of ASSERT_ROWS_MODIFIED is NULL"));
    }
    let expected = expected.int()?;
    if usize::try_from(expected) == Ok(count) {
        return Ok(());
    }
    let message =
        format!("ASSERT_ROWS_MODIFIED expected {expected} changed elements, but found {count}");
    Err(out_of_range(message).with_hint("the statement has no effect"))
}
