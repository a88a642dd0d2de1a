//! Chooses the separator of a CSV file without a header.
//!
//! Commas, semicolons and pipes also occur inside cells, and no names show which reading is meant.
//! So every separator that divides half of the rows alike is a candidate, even if some rows then have too
//! many or too few cells. Only the evidence in [`choose`] removes a candidate.

use super::cells::{Cell, Cells, Kind};
use crate::options::NO_DELIMITER;
use command::input::Line;

/// The first rows of a file, as one separator divides them.
pub struct Reading {
    pub separator: u8,
    pub rows: Vec<Cells>,
}

impl Reading {
    fn widths(&self) -> impl Iterator<Item = usize> {
        self.rows.iter().map(|row| row.spans.len())
    }

    /// Whether at least half of the rows are divided into equally many cells. One of two rows is too
    /// little.
    fn is_candidate(&self) -> bool {
        let divided = Vec::from_iter(self.widths().filter(|width| *width > 1));
        let count = |width| divided.iter().filter(|other| *other == width).count();
        divided.len() >= self.rows.len().min(2)
            && divided.iter().any(|width| 2 * count(width) >= self.rows.len())
    }

    fn cells(&self) -> impl Iterator<Item = Cell<'_>> {
        self.rows.iter().flat_map(Cells::iter)
    }

    fn has_stray_quotes(&self) -> bool {
        self.cells().any(|cell| cell.kind != Kind::Quoted && cell.text.contains('"'))
    }

    /// The separator, as `--delimiter` takes it.
    fn option(&self) -> String {
        match self.separator {
            b'\t' => "tab".to_owned(),
            sign => format!("'{}'", char::from(sign)),
        }
    }

    /// Whether another separator occurs only inside quotes.
    fn quotes(&self, other: u8) -> bool {
        other != self.separator
            && self
                .cells()
                .all(|cell| cell.kind == Kind::Quoted || !cell.text.contains(char::from(other)))
    }
}

/// Whether there are commas, and all of them look like part of a number or a phrase.
fn has_commas_as_text(lines: &[Line]) -> bool {
    let is_inside = |[left, right]: &[&str; 2]| {
        right.starts_with(' ')
            || left.ends_with(char::is_numeric) && right.starts_with(char::is_numeric)
    };
    let has_no_other =
        |line: &Line| Vec::from_iter(line.text.split(',')).array_windows().all(is_inside);
    lines.iter().any(|line| line.text.contains(',')) && lines.iter().all(has_no_other)
}

/// Returns the separator, or `None` if none is a candidate. `widths` are the expected numbers of
/// cells, if any are known. `fits` tells whether the cells of a row have the types of the columns.
///
/// # Errors
/// Two separators remain, or only commas that may be decimal commas.
pub fn choose(
    lines: &[Line],
    mut readings: Vec<Reading>,
    has_decimal_comma: bool,
    widths: &[usize],
    fits: impl Fn(&Cells) -> bool,
) -> Result<Option<u8>, String> {
    let is_given = readings.len() == 1;
    // Such commas alone prove little, so a single row speaks for another separator.
    let are_commas_text = has_commas_as_text(lines);
    let is_comma = |reading: &Reading| reading.separator == b',';
    let is_favoured = |reading: &Reading| are_commas_text && !is_comma(reading);
    let has_rival = |reading: &Reading| is_favoured(reading) && reading.widths().any(|of| of > 1);
    let are_commas_candidates = readings.iter().any(|of| is_comma(of) && of.is_candidate());
    readings
        .retain(|reading| reading.is_candidate() || are_commas_candidates && has_rival(reading));
    let has_clean_quotes = readings.iter().any(|reading| !reading.has_stray_quotes());
    let separators = readings.iter().map(|reading| reading.separator);
    let quoted =
        Vec::from_iter(separators.filter(|sign| readings.iter().any(|of| of.quotes(*sign))));
    let objections: [&dyn Fn(&Reading) -> bool; 6] = [
        &|reading| quoted.contains(&reading.separator),
        // Files with tabs or pipes often have no quoting, so their stray quotes prove nothing.
        &|reading| {
            has_clean_quotes && b",;".contains(&reading.separator) && reading.has_stray_quotes()
        },
        &|reading| has_decimal_comma && are_commas_text && is_comma(reading),
        &|reading| !is_favoured(reading) && !reading.rows.iter().any(&fits),
        &|reading| {
            are_commas_text && is_comma(reading) && reading.widths().min() != reading.widths().max()
        },
        &|reading| {
            let is_unexpected =
                !widths.is_empty() && !reading.widths().any(|of| widths.contains(&of));
            are_commas_text && is_comma(reading) && is_unexpected
        },
    ];
    for objection in objections {
        if !readings.iter().all(objection) {
            readings.retain(|reading| !objection(reading));
        }
    }
    if has_decimal_comma && are_commas_text && !is_given && readings.iter().any(is_comma) {
        return Err("has no header, and its commas can be separators or decimal commas\n\
                    Hint: add --delimiter ',' for separators, or --delimiter ';' for one column"
            .into());
    }
    let [one, other, ..] = &readings[..] else {
        return Ok(readings.first().map(|reading| reading.separator));
    };
    let [one, other] = [one, other].map(Reading::option);
    Err(format!(
        "has no header, and two separators fit its rows\n\
         Hint: add --delimiter {one} or --delimiter {other}; in COPY, the option is DELIMITER"
    ))
}

/// Whether the commas in the lines of a single column belong to its values. Decimal commas do, and
/// so do commas before a space, as in `Smith, John`.
pub fn are_commas_text(lines: &[Line], has_decimal_comma: bool) -> bool {
    let has_commas = lines.iter().any(|line| line.text.contains(','));
    let is_phrase = |line: &Line| line.text.split(',').skip(1).all(|rest| rest.starts_with(' '));
    if has_decimal_comma {
        !has_commas || has_commas_as_text(lines)
    } else {
        has_commas && lines.iter().all(is_phrase)
    }
}

/// Returns the separator for rows that should have a single cell. A comma that is not text makes
/// its row fail.
///
/// # Errors
/// A separator is a candidate, so the file seems to have several columns.
pub fn of_one_column(
    lines: &[Line],
    readings: &[Reading],
    has_decimal_comma: bool,
) -> Result<u8, String> {
    let are_commas_text = are_commas_text(lines, has_decimal_comma);
    let divides = |reading: &&Reading| {
        reading.is_candidate() && !(are_commas_text && reading.separator == b',')
    };
    match readings.iter().find(divides) {
        Some(reading) => Err(format!(
            "has rows that {} divides, but one column is expected\n\
             Hint: --delimiter none reads whole lines, --decimal , numbers such as 1,5, and \
             --columns 'NAME,' the first of two cells",
            reading.option()
        )),
        None if are_commas_text => Ok(NO_DELIMITER),
        None => Ok(b','),
    }
}
