//! Finds the header of a file for a new table. Lines above it are a title, and are skipped, so a
//! header that lacks names must not count as a title.

use super::cells::Cell;
use super::records::Record;
use crate::values::guess::{is_data, is_number_or_truth};
use crate::values::parser::USUAL_NULLS;

const YEARS: std::ops::RangeInclusive<i32> = 1800..=2100;

/// Returns the position of the header among the first records. An invalid line has no cells; it is
/// returned if it may be the header.
///
/// # Errors
/// Two lines can be the header.
pub fn find(records: &[Record], is_sheet: bool) -> Result<usize, String> {
    let found = first_wide(records).unwrap_or(0);
    let (above, line, below) = (&records[..found], &records[found], &records[found + 1..]);
    // Only numbers or dates below a line show that it is the header, and not the first row.
    let has_data = below.iter().any(|row| row.cells.iter().any(is_data));
    let is_row = resembles_rows(line, below);
    let has_rival = above.last().is_some_and(|record| has_names_across(record, line));
    // A row below a header whose last columns have no name.
    if let Some(header) = above.last()
        && (is_sheet || header.cells.spans.len() == line.cells.spans.len())
        && header.cells.filled() > 1
        && !header.cells.iter().any(is_data)
        && line.cells.iter().any(is_data)
        && below.first().is_none_or(|next| has_same_kinds(line, next))
        && !names_years(line, below)
    {
        return Ok(found - 1);
    }
    if has_data && !is_row && !has_rival {
        return Ok(found);
    }
    let is_header = |record: &Record| match record.cells.spans.len() {
        0 => true,
        width => {
            let has_names = record.cells.filled() > 1 || lacks_only_first_names(record);
            is_row && has_names && width == line.cells.spans.len()
        }
    };
    let is_as_wide = |record: &Record| {
        record.cells.filled() > 0 && record.cells.spans.len() == line.cells.spans.len()
    };
    let follows_gap = above.last().is_none_or(|record| record.cells.filled() == 0);
    match above.iter().position(is_header) {
        Some(header) => Ok(header),
        None if follows_gap && !(is_row && above.iter().any(is_as_wide)) => Ok(found),
        None => Err(format!(
            "the header can be line {} or line {}\nHint: use --header, with --skip-lines {} for \
             the second; --quote, --delimiter and --no-header describe other files",
            records[0].line,
            line.line,
            line.line - 1
        )),
    }
}

/// Whether two records have their numbers, and their dates, in the same columns.
fn has_same_kinds(one: &Record, other: &Record) -> bool {
    let kind = |cell: Cell<'_>| (is_data(cell), is_number_or_truth(cell.text.trim()));
    let is_present = |cell: &Cell<'_>| !is_missing(cell.text.trim());
    let mut pairs = one.cells.iter().zip(other.cells.iter());
    pairs.all(|(one, other)| !is_present(&one) || !is_present(&other) || kind(one) == kind(other))
}

/// Whether a line has a name, and its only numbers are years in order, above other numbers.
pub fn names_years(line: &Record, below: &[Record]) -> bool {
    let year =
        |cell: Cell<'_>| cell.text.trim().parse::<i32>().ok().filter(|of| YEARS.contains(of));
    let numbers = || line.cells.iter().enumerate().filter(|(_, cell)| is_data(*cell));
    let Some(years) = numbers().map(|(_, cell)| year(cell)).collect::<Option<Vec<i32>>>() else {
        return false;
    };
    let has_steps =
        |sign: i32| years.windows(2).all(|of| (1..=50).contains(&((of[1] - of[0]) * sign)));
    let cells =
        below.iter().flat_map(|row| numbers().filter_map(|(at, _)| row.cells.iter().nth(at)));
    let (likely, others): (Vec<_>, Vec<_>) =
        cells.filter(|cell| is_data(*cell)).partition(|cell| year(*cell).is_some());
    let is_clear = match years.len() {
        1 => likely.is_empty() && line.cells.filled() > 1,
        2 => line.cells.spans.len() > 2,
        _ => true,
    };
    is_clear && (has_steps(1) || has_steps(-1)) && others.len() > likely.len()
}

/// Finds the first line that has about as many cells as most lines.
fn first_wide(records: &[Record]) -> Option<usize> {
    let mut filled: Vec<usize> = records.iter().map(|record| record.cells.filled()).collect();
    filled.retain(|count| *count > 0);
    filled.sort_unstable();
    let usual = *filled.get(filled.len() / 2)?;
    let width = records.iter().map(|record| record.cells.spans.len()).max()?;
    // A header may lack the names of the columns that label the rows.
    let is_wide = |record: &Record| match (usual, record.cells.filled()) {
        (1, names) => names > 0,
        (2, names) => names > 1 || record.cells.iter().nth(1).is_some_and(|cell| !cell.is_blank()),
        (_, names) => {
            names + 1 >= usual
                || names > 1 && record.cells.spans.len() == width && lacks_only_first_names(record)
        }
    };
    let is_above_gap = |at: usize| {
        records.get(at + 1).is_some_and(|next| next.cells.filled() == 0)
            && records[at].cells.filled() < usual
    };
    (0..records.len()).find(|at| {
        is_wide(&records[*at])
            && !is_above_gap(*at)
            && !names_groups(&records[*at..])
            && !is_title(&records[*at..], usual)
    })
}

/// Whether the first record has fewer cells than `usual`, and the first full one names columns of
/// numbers or dates. A single such name could be a word in a row.
fn is_title(records: &[Record], usual: usize) -> bool {
    let Some(at @ 1..) = records.iter().position(|of| of.cells.filled() >= usual) else {
        return false;
    };
    let (title, header, below) = (&records[0].cells, &records[at].cells, &records[at + 1..]);
    let has_data = |rows: &[Record], index: usize| {
        rows.iter().any(|row| row.cells.iter().nth(index).is_some_and(is_data))
    };
    let names = header.texts();
    let with_data = || (0..names.len()).filter(|index| has_data(below, *index));
    let named: Vec<usize> = with_data().filter(|index| !is_missing(names[*index].trim())).collect();
    let is_header = match named[..] {
        [] => false,
        [only] => {
            title.spans.len() < names.len()
                && (at > 1 || only >= title.spans.len() || title.iter().any(is_data))
        }
        [first, ..] => named.iter().any(|index| names[*index] != names[first]),
    };
    is_header
        && title.iter().nth(names.len() - 1).is_none_or(Cell::is_blank)
        && !header.iter().any(is_data)
        && !with_data().any(|index| has_data(&records[1..at], index))
}

/// Whether the first record lacks several names, and the second looks like the header too.
fn names_groups(records: &[Record]) -> bool {
    let [first, second, below @ ..] = records else { return false };
    first.cells.filled() + 1 < second.cells.filled()
        && !second.cells.iter().any(is_data)
        && below.iter().any(|row| row.cells.iter().any(is_data))
        && !resembles_rows(second, below)
}

/// Whether a record has only names, and they reach the last cell of `line`. A title is shorter.
fn has_names_across(record: &Record, line: &Record) -> bool {
    let last = record.cells.iter().nth(line.cells.spans.len().saturating_sub(1));
    last.is_some_and(|cell| !cell.is_blank()) && !record.cells.iter().any(is_data)
}

fn lacks_only_first_names(record: &Record) -> bool {
    let names = record.cells.iter().skip_while(|cell| cell.is_blank()).count();
    names > 0 && names == record.cells.filled()
}

/// Whether a line names no column of numbers or dates, and has a sign of a row: a missing value in
/// such a column, or a text that its column repeats.
fn resembles_rows(line: &Record, below: &[Record]) -> bool {
    let rows: Vec<&Record> =
        below.iter().filter(|row| row.cells.texts() != line.cells.texts()).collect();
    let mut has_sign = false;
    for (index, cell) in line.cells.iter().enumerate() {
        let column: Vec<Cell<'_>> =
            rows.iter().filter_map(|row| row.cells.iter().nth(index)).collect();
        if !column.iter().copied().any(is_data) {
            has_sign |= !cell.is_blank() && column.contains(&cell);
        } else if is_missing(cell.text.trim()) {
            // A first column of row numbers often has no name.
            has_sign |= index > 0;
        } else if !is_data(cell) {
            return false;
        }
    }
    has_sign
}

fn is_missing(text: &str) -> bool {
    let mut nulls = USUAL_NULLS.iter().chain(&["", "-", "?", ".", "NaN", "None"]);
    nulls.any(|null| null.eq_ignore_ascii_case(text))
}
