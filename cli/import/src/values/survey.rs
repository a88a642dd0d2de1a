//! Decides the notation of each column from all its cells.

use super::bytes::BytesEvidence;
use super::dates::{Moment, ORDERS};
use super::error::CellError;
use super::numbers::{DECIMAL, Notation, Number};
use crate::columns::Target;
use crate::file::cells::{Cell, Kind, shortened};
use crate::file::rows::Input;
use crate::options::{BytesForm, DateOrder};
use serde::de::IgnoredAny;
use sql::Type;
use std::fmt;

const DATE_FORMAT: &str = "choose their order with --date-format dmy or --date-format mdy";

/// What the cells of a file reveal about their columns.
pub struct Survey {
    columns: Vec<Evidence>,
    has_semicolons: bool,
}

/// The first cell of a column that shows something.
#[derive(Clone, Debug)]
struct Witness {
    line: u64,
    text: String,
}

impl fmt::Display for Witness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "'{}' on line {}", self.text, self.line)
    }
}

#[derive(Clone, Debug, Default)]
struct Evidence {
    /// A number that needs a decimal point, and one that needs a decimal comma.
    point: Option<Witness>,
    comma: Option<Witness>,
    /// A number that fits both.
    either: Option<Witness>,
    /// The first two currency or percent signs that differ.
    units: Vec<(&'static str, Witness)>,
    /// A number other than zero without such a sign.
    without_unit: Option<Witness>,
    /// For each of [`ORDERS`], a date that is valid only in other orders.
    not_in_order: [Option<Witness>; 3],
    /// The first two such dates whose parts have different separators.
    date_styles: Vec<(Option<char>, Witness)>,
    bytes: BytesEvidence,
    /// Whether a string is not the text of a JSON string, array, object or null.
    has_plain_string: bool,
}

impl Evidence {
    fn add(&mut self, cell: Cell<'_>, data_type: Type, line: u64) {
        let text = cell.text.trim();
        let witness = || Witness { line, text: shortened(text) };
        match (cell.kind, data_type) {
            (Kind::Null | Kind::Nested | Kind::Bytes, _) => {}
            (_, Type::Bytes(_)) => self.bytes.add(text),
            (Kind::Word | Kind::Decimal, _) => {}
            (Kind::Text, Type::Json) => self.has_plain_string |= !is_document(cell.text),
            (_, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric) => {
                self.add_number(Number::of(text), witness);
            }
            (_, Type::Date | Type::Timestamp) => {
                let Some(moment) = Moment::of(text).ok().filter(|of| of.needs_order()) else {
                    return;
                };
                let style = text.chars().find(|letter| !letter.is_ascii_digit());
                if self.date_styles.len() < 2
                    && self.date_styles.iter().all(|(known, _)| *known != style)
                {
                    self.date_styles.push((style, witness()));
                }
                let fits = ORDERS.map(|order| moment.fits(order));
                for (fits_order, first) in fits.iter().zip(&mut self.not_in_order) {
                    if !fits_order && fits.contains(&true) {
                        first.get_or_insert_with(witness);
                    }
                }
            }
            _ => {}
        }
    }

    fn add_number(&mut self, number: Number<'_>, witness: impl Fn() -> Witness) {
        match number.notation() {
            Some(Notation::Point) => _ = self.point.get_or_insert_with(&witness),
            Some(Notation::Comma) => _ = self.comma.get_or_insert_with(&witness),
            Some(Notation::Either) => _ = self.either.get_or_insert_with(&witness),
            None => {}
        }
        let is_new = |unit: &str| self.units.iter().all(|(known, _)| *known != unit);
        let is_sought = number
            .unit
            .map_or(self.without_unit.is_none(), |unit| self.units.len() < 2 && is_new(unit));
        if !is_sought {
            return;
        }
        match (number.unit, number.plain('.').or_else(|| number.plain(','))) {
            (Some(unit), Some(_)) => self.units.push((unit, witness())),
            (None, Some(plain)) if plain.parse() != Ok(0.0) => self.without_unit = Some(witness()),
            _ => {}
        }
    }
}

/// Whether a string can be a document that an export has written as its text.
fn is_document(text: &str) -> bool {
    let text = text.trim();
    text.is_empty()
        || (text == "null" || text.starts_with(['"', '{', '[']))
            && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

impl Survey {
    /// Reads the whole file. `is_null` tells the cells that are no evidence.
    pub fn of(input: &Input, is_null: impl Fn(Cell<'_>, Type) -> bool) -> Result<Survey, String> {
        let mut rows = input.rows()?;
        let targets = &input.columns.targets;
        let mut columns = vec![Evidence::default(); targets.len()];
        // The import itself reports the place where the file cannot be read.
        while let Ok(Some(row)) = rows.next_valid() {
            for (column, cell) in row.cells() {
                let data_type = targets[column].data_type;
                if !is_null(cell, data_type) {
                    columns[column].add(cell, data_type, row.line);
                }
            }
        }
        Ok(Survey { columns, has_semicolons: rows.has_semicolons() })
    }

    /// The decimal separator for a number that is not in SQL notation for certain.
    pub fn decimal(
        &self,
        column: usize,
        number: Number<'_>,
        is_whole: bool,
    ) -> Result<char, CellError> {
        let refuse = |reason: String| Err(CellError::new(reason).with_hint(DECIMAL));
        match (&self.columns[column].point, &self.columns[column].comma) {
            (Some(point), Some(comma)) => {
                return refuse(format!(
                    "{point} needs a decimal point, but {comma} a decimal comma"
                ));
            }
            (Some(_), None) => return Ok('.'),
            // A cell that its column refuses must not decide what the others are.
            (None, Some(comma)) if is_whole && comma.text.contains(',') => {
                return refuse(format!("{comma} has a decimal comma"));
            }
            (None, Some(_)) => return Ok(','),
            (None, None) => {}
        }
        let has_points = self.columns.iter().any(|other| other.point.is_some());
        let comma = self.columns.iter().find_map(|other| other.comma.as_ref());
        match (number.has_comma(), is_whole, comma) {
            (true, true, None) if has_points || !self.has_semicolons => Ok('.'),
            (true, ..) => refuse("the comma can separate decimals or thousands".into()),
            (false, false, Some(comma)) if !has_points => refuse(format!(
                "the point can separate thousands, since {comma} has a decimal comma"
            )),
            (false, false, _) if has_points || !self.has_semicolons => Ok('.'),
            (false, ..) => refuse("the point can separate decimals or thousands".into()),
        }
    }

    /// Says which numbers are read in a way that the user may not expect, each with its line.
    pub fn remarks<'s>(
        &'s self,
        targets: &'s [Target],
    ) -> impl Iterator<Item = (String, u64)> + 's {
        self.columns.iter().zip(targets).filter_map(|(column, Target { name, data_type, .. })| {
            let is_in_doubt =
                column.point.is_none() && column.either.is_some() && *data_type != Type::Int64;
            let comma = column.comma.as_ref().filter(|_| is_in_doubt)?;
            Some((format!("'{}' gives column {name} a decimal comma", comma.text), comma.line))
        })
    }

    /// Checks that a column's numbers have one unit. Amounts of money may omit theirs.
    pub fn check_units(&self, column: usize) -> Result<(), CellError> {
        let Evidence { units, without_unit, .. } = &self.columns[column];
        match (&units[..], without_unit) {
            ([(_, one), (_, other)], _) | ([("%", one)], Some(other)) => {
                Err(CellError::new(format!("{one} and {other} have different units"))
                    .with_hint("give the numbers one unit, or import them into a STRING column"))
            }
            _ => Ok(()),
        }
    }

    /// The order of day, month and year, for a date that needs one.
    pub fn date_order(&self, column: usize, moment: Moment<'_>) -> Result<DateOrder, CellError> {
        let Evidence { not_in_order, date_styles, .. } = &self.columns[column];
        let mut possible =
            ORDERS.into_iter().zip(not_in_order).filter(|(_, against)| against.is_none());
        let is_clear = ORDERS.iter().filter(|order| moment.fits(**order)).count() == 1;
        let reason = match (possible.next(), possible.next(), not_in_order, &date_styles[..]) {
            (None, _, [Some(month_first), Some(day_first), _], _) => {
                format!("{day_first} has the day first, but {month_first} does not")
            }
            (.., [(_, one), (_, other)]) if !is_clear => {
                format!("{one} and {other} have different notations")
            }
            (Some((order, _)), None, ..) => return Ok(order),
            (.., [_, _, None], _) => {
                let hint = "choose their order with --date-format dmy, mdy or ymd";
                return Err(
                    CellError::new("the year can be the first or the last number").with_hint(hint)
                );
            }
            _ => "no date of the column shows the order of day and month".into(),
        };
        Err(CellError::new(reason).with_hint(DATE_FORMAT))
    }

    pub fn bytes(&self, column: usize) -> Result<BytesForm, CellError> {
        self.columns[column].bytes.form().map_err(CellError::new)
    }

    /// Whether each string of a column is the text of a document.
    pub fn has_documents(&self, column: usize) -> bool {
        !self.columns[column].has_plain_string
    }
}
