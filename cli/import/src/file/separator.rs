//! Chooses the separator of a CSV file without a header.
//!
//! Commas, semicolons and pipes also occur inside cells, and no names show which reading is meant.
//! So every separator that divides half of the rows alike is a candidate, even if some rows then have too
//! many or too few cells. Only the evidence in [`choose`] removes a candidate.

use super::cells::{Cells, Kind};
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

    /// Whether at least half of the rows are divided, and, if `must_be_alike`, into equally many
    /// cells. One of two rows is too little.
    fn is_candidate(&self, must_be_alike: bool) -> bool {
        let divided = Vec::from_iter(self.widths().filter(|width| *width > 1));
        let count =
            |width| divided.iter().filter(|other| !must_be_alike || *other == width).count();
        divided.len() >= self.rows.len().min(2)
            && divided.iter().any(|width| 2 * count(width) >= self.rows.len())
    }

    /// Whether another separator occurs only inside quotes.
    fn quotes(&self, other: u8) -> bool {
        let mut cells = self.rows.iter().flat_map(Cells::iter);
        other != self.separator
            && cells.all(|cell| cell.kind == Kind::Quoted || !cell.text.contains(char::from(other)))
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

/// Returns the separator, or `None` if none is a candidate. `fits` tells whether the cells of a
/// row have the types of the columns.
///
/// # Errors
/// Two separators remain, or only commas that may be decimal commas.
pub fn choose(
    lines: &[Line],
    mut readings: Vec<Reading>,
    has_decimal_comma: bool,
    fits: impl Fn(&Cells) -> bool,
) -> Result<Option<u8>, String> {
    let is_given = readings.len() == 1;
    // Such commas alone prove little, so the other separators stay more easily.
    let are_commas_text = has_commas_as_text(lines);
    let is_comma = |reading: &Reading| reading.separator == b',';
    let is_favoured = |reading: &Reading| are_commas_text && !is_comma(reading);
    readings.retain(|reading| reading.is_candidate(!is_favoured(reading)));
    let separators = readings.iter().map(|reading| reading.separator);
    let quoted =
        Vec::from_iter(separators.filter(|sign| readings.iter().any(|of| of.quotes(*sign))));
    let objections: [&dyn Fn(&Reading) -> bool; 4] = [
        &|reading| quoted.contains(&reading.separator),
        &|reading| has_decimal_comma && is_comma(reading),
        &|reading| !is_favoured(reading) && !reading.rows.iter().any(&fits),
        &|reading| {
            are_commas_text && is_comma(reading) && reading.widths().min() != reading.widths().max()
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
    let [one, other] = [one, other].map(|reading| match reading.separator {
        b'\t' => "tab".to_owned(),
        sign => format!("'{}'", char::from(sign)),
    });
    Err(format!(
        "has no header, and two separators fit its rows\n\
         Hint: add --delimiter {one} or --delimiter {other}; in COPY, the option is DELIMITER"
    ))
}
