//! Remarks on the guesses for a new table, and on rows that may not be data.

use super::pass::Origin;
use crate::columns::Target;
use crate::file::cells::{Cell, Kind, null_option, shortened};
use crate::file::rows::{RawRow, RejectedRow};
use crate::values::guess::{TypeGuess, is_data};
use crate::values::numbers::{Notation, Number, is_digits, may_group};
use crate::values::parser::USUAL_NULLS;
use crate::values::shape::Shape;
use sql::{Type, Value};
use std::ops::Range;

#[rustfmt::skip]
const TOTALS: &[&str] = &[
    "total", "totals", "subtotal", "sum", "summe", "gesamt", "insgesamt", "totale", "totaal",
    "summa", "suma", "razem", "итого", "всего", "合計", "合计", "总计", "합계",
];
/// The most rows of totals that a remark lists.
const TOTALS_MAX: usize = 20;
/// The starts or ends of words in the names of columns with dates.
const DATE_NAMES: &[&str] =
    &["date", "day", "datum", "fecha", "born", "time", "due", "created", "updated", "modified"];
/// The ends of the names of columns in which `1.10` is not `1.1`.
const LABEL_NAMES: &[&str] = &["version", "release", "code", "chapter", "section"];
/// The numbers that spreadsheets give to the days from 1927 to 2064.
const DAYS: Range<f64> = 10_000.0..60_000.0;

pub struct Notes {
    pub columns: Vec<ColumnNotes>,
    /// The line of the first row, if that has no number and no date.
    first_without_data: Option<u64>,
    /// The lines whose label is a word for a total.
    totals: Vec<u64>,
    has_more_totals: bool,
    last: Option<RawRow>,
}

#[derive(Clone, Default)]
pub struct ColumnNotes {
    /// The first cell with each [`Change`].
    changed: [Option<String>; 3],
    /// A bit for each whole part that occurs as in `3.9`, and as in `3.10`. Versions have both.
    majors: [u64; 2],
    /// The first time without a zone, and whether another has one.
    zones: (Option<u64>, bool),
    /// The first `NO`, and whether a cell is true.
    truths: (Option<u64>, bool),
    numbers: u64,
    sum: f64,
    /// The last number, with its line.
    last: (f64, u64),
    range: Option<(f64, f64)>,
}

/// How a value differs from its cell, worst first.
enum Change {
    /// A large number may have been rounded by its writer, or a point separates thousands.
    Number,
    /// A sign is dropped or can have another meaning, as in `5%`, `1,250`, `(12)` and `2E5`.
    Notation,
    /// It loses the zero of `3.10`.
    Look,
}

impl Change {
    /// The change that a cell has, unless it equals the text of its value.
    fn of(cell: Cell<'_>, shape: Option<Shape>, value: &Value, number: f64) -> Option<Change> {
        let text = cell.text;
        let is_huge = cell.kind == Kind::Word && number.abs() > 9e15 && text.contains('e');
        let is_grouped = matches!(shape, Some(Shape::Decimal))
            && may_group(text)
            && text.parse().is_ok_and(|plain: f64| (plain - number).abs() > 0.5);
        match shape {
            _ if is_huge || is_grouped => Some(Change::Number),
            _ if matches!(cell.kind, Kind::Word | Kind::Decimal) => None,
            Some(Shape::Decimal) => {
                matches!(text.as_bytes(), [.., b'.', b'1'..=b'9', b'0']).then_some(Change::Look)
            }
            Some(_) => None,
            None if matches!(value, Value::Date(_) | Value::Timestamp(_)) => None,
            None => {
                let is_unclear = match Number::of(text.trim()).notation() {
                    Some(Notation::Either) => true,
                    // In quotes, it may be a list.
                    Some(Notation::Comma) => cell.kind == Kind::Quoted,
                    _ => text.split_once('E').is_some_and(|(a, b)| is_digits(a) && is_digits(b)),
                };
                (is_unclear || text.contains(['%', '('])).then_some(Change::Notation)
            }
        }
    }
}

/// Whether a zone follows the time of day.
fn has_zone(text: &str) -> bool {
    let time = text.split_once(':').map_or("", |(_, time)| time);
    time.contains(['Z', '+', '-', '/']) || time.ends_with("UTC") || time.ends_with("GMT")
}

impl ColumnNotes {
    pub fn add(&mut self, cell: Cell<'_>, shape: Option<Shape>, value: &Value, line: u64) {
        match value {
            Value::Int64(number) => self.add_number(*number as f64, line),
            Value::Float64(number) => self.add_number(*number, line),
            Value::Numeric(units) => self.add_number(sql::numeric::to_float(*units), line),
            Value::Bool(true) => self.truths.1 = true,
            Value::Bool(false) if cell.text == "NO" => drop(self.truths.0.get_or_insert(line)),
            Value::Timestamp(_) if has_zone(cell.text) => self.zones.1 = true,
            Value::Timestamp(_) => drop(self.zones.0.get_or_insert(line)),
            Value::Bool(_) | Value::Date(_) | Value::Uuid(_) => {}
            _ => return,
        }
        let major = 1_u64.checked_shl(self.last.0 as u32).unwrap_or(0);
        match cell.text.as_bytes() {
            [.., b'.', _] => self.majors[0] |= major,
            [.., b'.', b'1' | b'2', b'0'] => self.majors[1] |= major,
            _ => {}
        }
        let Some(change) = Change::of(cell, shape, value, self.last.0) else { return };
        let changed = &mut self.changed[change as usize];
        if changed.is_none() && value.to_string() != cell.text.trim() {
            *changed =
                Some(format!("'{}' on line {line} is read as {value}", shortened(cell.text)));
        }
    }

    #[inline]
    pub fn add_number(&mut self, number: f64, line: u64) {
        self.numbers += u64::from(number != 0.0);
        self.sum += number;
        self.last = (number, line);
        let (least, most) = self.range.unwrap_or((number, number));
        self.range = Some((least.min(number), most.max(number)));
    }

    /// Whether the number on this line is the sum of at least `terms` numbers above it.
    fn ends_with_sum(&self, line: u64, terms: u64) -> bool {
        let (last, last_line) = self.last;
        last_line == line
            && self.numbers > terms
            && (self.sum - 2.0 * last).abs() < last.abs() * 1e-9
    }

    fn dates_remark(&self, name: &str, guess: &TypeGuess) -> Option<String> {
        let is_date = |word: &str| {
            let has = |part: &&str| word.starts_with(*part) || word.ends_with(*part);
            word == "at" || word != "update" && DATE_NAMES.iter().any(has)
        };
        name.split('_').find(|word| is_date(word))?;
        let (least, most) =
            self.range.filter(|_| self.changed[Change::Notation as usize].is_none())?;
        let wanted = if guess.data_type() == Type::Int64 { "DATE" } else { "TIMESTAMP" };
        (DAYS.contains(&least) && DAYS.contains(&most)).then(|| {
            format!(
                "column {name} may hold a spreadsheet's serial numbers of dates; --type \
                 {name}={wanted} --epoch spreadsheet reads them so"
            )
        })
    }

    fn remark(&self, name: &str, guess: &TypeGuess) -> Option<String> {
        if let Some((line, text)) = guess.obstacle() {
            // The author of `00501` means that text.
            let is_code = text.starts_with('0') && is_digits(text);
            return (!is_code).then(|| obstacle_remark(name, *line, text));
        }
        if let (Some(line), true) = self.zones {
            return Some(format!(
                "column {name} has zones, but not on line {line}; that time is UTC"
            ));
        }
        if let (Some(line), false) = self.truths {
            return Some(format!(
                "column {name} is BOOL: 'NO' on line {line} is read as false; --type {name}=STRING keeps the text"
            ));
        }
        let is_label = self.majors[0] & self.majors[1] != 0
            || LABEL_NAMES.iter().any(|end| name.ends_with(end));
        let kinds = Change::Look as usize + usize::from(is_label);
        let changed = self.changed[..kinds].iter().flatten().next()?;
        Some(format!(
            "column {name} is {}: {changed}; --type {name}=STRING keeps the text",
            guess.data_type()
        ))
    }
}

fn obstacle_remark(name: &str, line: u64, text: &str) -> String {
    // A text with digits is more likely data, and a shortened one would match no cell.
    let null = if text.contains(char::is_numeric) || text.ends_with('…') {
        String::new()
    } else {
        format!("{} reads that as NULL, and ", null_option(text))
    };
    format!(
        "column {name} stays text because of '{text}' on line {line}; {null}--type \
         {name}=TYPE chooses a type"
    )
}

impl Notes {
    pub fn new(columns: usize) -> Notes {
        let columns = vec![ColumnNotes::default(); columns];
        Notes {
            columns,
            first_without_data: None,
            totals: Vec::new(),
            has_more_totals: false,
            last: None,
        }
    }

    pub fn add_row(&mut self, row: RawRow) {
        if self.last.is_none()
            && !row.cells.iter().any(|cell| is_data(cell) || cell.kind == Kind::Text)
        {
            self.first_without_data = Some(row.line);
        }
        match is_subtotal(&row) {
            true if self.totals.len() < TOTALS_MAX => self.totals.push(row.line),
            is_found => self.has_more_totals |= is_found,
        }
        // A footer may follow the totals.
        let has_number = self.columns.iter().any(|column| column.last.1 == row.line);
        if has_number || self.columns.iter().all(|column| column.numbers == 0) {
            self.last = Some(row);
        }
    }

    pub fn remarks(
        &self,
        targets: &[Target],
        origins: &[Origin],
        guesses: &[TypeGuess],
    ) -> Vec<String> {
        let mut remarks = null_remarks(targets, guesses);
        let is_obstacle =
            |line: &u64| guesses.iter().filter_map(TypeGuess::obstacle).any(|(at, _)| at == line);
        if let Some(line) = self.first_without_data.filter(is_obstacle) {
            remarks.push(format!(
                "line {line} may be a row of units or a second header; --omit-lines {line} leaves \
                 it out, and --skip-lines {} makes it the header",
                line - 1
            ));
        }
        remarks.extend(self.totals_remark(guesses));
        for (column, Target { name, .. }) in targets.iter().enumerate() {
            remarks.extend(match &origins[column] {
                Origin::Cells => self.columns[column].remark(name, &guesses[column]),
                Origin::Failure(RejectedRow { line, reason, .. }) => Some(format!(
                    "column {name} stays text (--type {name}=TYPE chooses a type); line {line}: {reason}"
                )),
                Origin::File | Origin::User => None,
            });
            if matches!(origins[column], Origin::Cells) {
                remarks.extend(self.columns[column].dates_remark(name, &guesses[column]));
            }
        }
        remarks
    }

    fn totals_remark(&self, guesses: &[TypeGuess]) -> Option<String> {
        let has_numbers = self.columns.iter().any(|column| column.numbers > 1)
            || guesses.iter().any(|guess| guess.obstacle().is_some());
        let last = self.last.as_ref().filter(|_| has_numbers)?;
        // 1, 2, 3 is no sum, unless the row lacks its label.
        let terms = if last.cells.iter().next().is_some_and(is_empty) { 2 } else { 3 };
        let has_sum = self.columns.iter().any(|column| column.ends_with_sum(last.line, terms));
        let has_label = label(last).is_some_and(|label| label.split(' ').any(is_total));
        let lines = self.totals.iter().chain((has_sum || has_label).then_some(&last.line));
        let mut lines: Vec<String> = lines.map(u64::to_string).collect();
        lines.dedup();
        let (first, all) = (lines.first()?, lines.join(","));
        let rest = if self.has_more_totals { ", and a new run lists further ones" } else { "" };
        Some(format!(
            "line {first} may be a row of totals; --omit-lines {all} leaves such rows out{rest}"
        ))
    }
}

fn is_empty(cell: Cell<'_>) -> bool {
    cell.is_blank() || cell.kind == Kind::Null
}

fn label(row: &RawRow) -> Option<&str> {
    row.cells.iter().find(|cell| !is_empty(*cell)).map(|cell| cell.text)
}

/// Subtotals are labelled like `East Total`, `Total East`, or `East` with `Total` in the next cell.
fn is_subtotal(row: &RawRow) -> bool {
    let mut texts = row.cells.iter().filter(|cell| !is_empty(*cell)).map(|cell| cell.text);
    let mut words = texts.next().unwrap_or_default().split_whitespace();
    [words.next(), words.next_back(), texts.next()].into_iter().flatten().any(is_total)
}

fn is_total(label: &str) -> bool {
    let word = label.trim_matches([' ', ':', '*']);
    (3..=10).contains(&word.len())
        && word.starts_with(char::is_alphabetic)
        && TOTALS.contains(&&word.to_lowercase()[..])
}

fn null_remarks(targets: &[Target], guesses: &[TypeGuess]) -> Vec<String> {
    let remark = |text: &&'static str| {
        let with_text = targets.iter().zip(guesses).filter(|(target, guess)| {
            !matches!(target.data_type, Type::String(_)) && guess.null_texts.contains(text)
        });
        let names = with_text.map(|(target, _)| &target.name[..]).collect::<Vec<_>>().join(", ");
        let is_also_text = targets.iter().zip(guesses).any(|(target, guess)| {
            matches!(target.data_type, Type::String(_)) && guess.null_texts.contains(text)
        });
        let is_error = text.ends_with(['!', '?']);
        ((is_also_text || is_error) && !names.is_empty()).then(|| {
            format!("'{text}' is NULL in {names}; it stays text in STRING columns, unless --null names it")
        })
    };
    USUAL_NULLS.iter().filter_map(remark).collect()
}
