//! Guesses types from cells, whatever their notation turns out to be.

use super::dates::{Moment, ORDERS};
use super::numbers::{self, Kept, Notation, Number};
use super::parser::{USUAL_NULLS, truth};
use super::shape::Shape;
use crate::columns::Target;
use crate::file::cells::{Cell, Kind, shortened};
use crate::options::ValueFormat;
use sql::{Element, Type, Value};

/// The types that a new column can get, best first. A column that fits none is a STRING.
const CANDIDATES: [Type; 12] = [
    Type::Bool,
    Type::Int64,
    Type::Float64,
    Type::Numeric,
    Type::Date,
    Type::Timestamp,
    Type::Uuid,
    Type::Array(Element::Int64),
    Type::Array(Element::Float64),
    Type::Array(Element::Bool),
    Type::Array(Element::String(None)),
    Type::Json,
];

/// The most digits that every FLOAT64 keeps, and the most that the text of one has.
pub const FLOAT_DIGITS: (usize, usize) = (15, 17);

/// The cells that decide whether a column of text nearly has another type.
const EXAMINED_CELLS: u32 = 200;

/// The types that all cells of a column fit so far.
#[derive(Clone, Debug)]
pub struct TypeGuess {
    possible: Vec<Type>,
    has_values: bool,
    has_nested: bool,
    has_nan: bool,
    /// Whether a FLOAT64 would show a number with fewer digits.
    has_long_float: bool,
    /// The currency or percent sign of the numbers so far.
    unit: Option<&'static str>,
    /// The texts, such as `NA`, that are NULL unless the column is a STRING.
    pub null_texts: Vec<&'static str>,
    prefers_comma: bool,
    /// A bit for each shape that has been examined, as a string of JSON and otherwise.
    shapes: u16,
    /// The cell that has made the column text, with its line.
    obstacle: Option<(u64, String)>,
    /// How many cells look like numbers, dates or booleans, and how many do not.
    looks: (u32, u32),
    /// Among the later cells, how many more have a shape than have none.
    later_lead: i64,
}

impl TypeGuess {
    /// `prefers_comma` says whether `1,250` has decimals, unless other cells show the opposite.
    pub fn new(prefers_comma: bool) -> TypeGuess {
        TypeGuess {
            possible: CANDIDATES.to_vec(),
            has_values: false,
            has_nested: false,
            has_nan: false,
            has_long_float: false,
            unit: None,
            null_texts: Vec::new(),
            prefers_comma,
            shapes: 0,
            obstacle: None,
            looks: (0, 0),
            later_lead: 0,
        }
    }

    /// Adds a cell of this shape.
    #[inline]
    pub fn add(&mut self, cell: Cell<'_>, shape: Option<Shape>, line: u64, options: &ValueFormat) {
        let bit: u16 =
            shape.map_or(0, |shape| 1 << (2 * shape as u16 + u16::from(cell.kind == Kind::Text)));
        let is_counted = self.is_counting();
        if !is_counted && self.possible.len() <= 1 && !cell.text.is_empty() {
            self.later_lead += if shape.is_some() && cell.kind != Kind::Text { 1 } else { -1 };
        }
        // The shape does not tell whether a float keeps so many digits.
        let may_lose_digits = || {
            matches!(shape, Some(Shape::Decimal | Shape::Float))
                && cell.text.len() > FLOAT_DIGITS.0 + 1
                && self.possible.contains(&Type::Float64)
                && Kept::of(cell.text) != Kept::Digits
        };
        if is_counted || self.shapes & bit == 0 && !self.possible.is_empty() || may_lose_digits() {
            self.examine(cell, bit, line, options);
        }
    }

    fn is_counting(&self) -> bool {
        self.looks.0 + self.looks.1 < EXAMINED_CELLS
    }

    fn examine(&mut self, cell: Cell<'_>, bit: u16, line: u64, options: &ValueFormat) {
        let is_counted = self.is_counting();
        let text = cell.text.trim();
        if text.is_empty() || options.null.iter().any(|null| null == text) {
            return;
        }
        if let Some(null) = USUAL_NULLS.iter().find(|null| **null == text) {
            if !self.null_texts.contains(null) {
                self.null_texts.push(null);
            }
        } else if (cell.kind, text) == (Kind::Word, "NaN") {
            self.has_nan = true;
        } else {
            self.shapes |= bit;
            self.narrow(cell, line);
            if is_counted && (self.obstacle.is_none() || looks_typed(cell)) {
                self.looks.0 += 1;
            } else if is_counted {
                self.looks.1 += 1;
            }
        }
    }

    fn narrow(&mut self, cell: Cell<'_>, line: u64) {
        let text = cell.text.trim();
        self.has_values = true;
        self.has_nested |= cell.kind == Kind::Nested;
        self.possible.retain(|candidate| suggests(cell, *candidate, self.prefers_comma));
        self.has_long_float |= text.len() > FLOAT_DIGITS.0
            && self.possible.contains(&Type::Float64)
            && reading(cell, self.prefers_comma).is_some_and(|of| Kept::of(&of) != Kept::Digits);
        if self.possible.iter().any(|of| matches!(of, Type::Int64 | Type::Float64 | Type::Numeric))
            && let Some(unit) = Number::of(text).unit
            && *self.unit.get_or_insert(unit) != unit
        {
            self.possible.clear();
        }
        if matches!(self.possible[..], [] | [Type::Json]) {
            self.obstacle.get_or_insert_with(|| (line, shortened(text)));
        }
    }

    /// The line and the cell that make a column text, if half of its cells look like another type.
    pub fn obstacle(&self) -> Option<&(u64, String)> {
        let is_text = matches!(self.data_type(), Type::String(_));
        self.obstacle.as_ref().filter(|_| {
            is_text && i64::from(self.looks.0) + self.later_lead.max(0) >= i64::from(self.looks.1)
        })
    }

    /// Adds the cells of the same column in another file, as far as they decide the type.
    pub fn unite(&mut self, other: &TypeGuess) {
        self.possible.retain(|candidate| other.possible.contains(candidate));
        // 5% is read as 5, which would not compare with another file's 0.05.
        if self.has_values && other.has_values && self.has_percents() != other.has_percents() {
            self.possible.clear();
        }
        self.has_long_float |= other.has_long_float;
        self.has_values |= other.has_values;
        self.has_nested |= other.has_nested;
        self.has_nan |= other.has_nan;
        if other.unit.is_some_and(|unit| *self.unit.get_or_insert(unit) != unit) {
            self.possible.clear();
        }
    }

    pub fn has_percents(&self) -> bool {
        self.unit == Some("%")
    }

    /// Whether all cells are empty, or texts such as `NA`.
    pub fn is_blank(&self) -> bool {
        !self.has_values && !self.has_nan
    }

    /// Whether all cells are empty.
    pub fn is_empty(&self) -> bool {
        !self.has_values && !self.has_nan && self.null_texts.is_empty()
    }

    pub fn data_type(&self) -> Type {
        match self.possible.first() {
            _ if !self.has_values && self.has_nan => Type::Float64,
            Some(Type::Float64)
                if self.has_long_float && self.possible.contains(&Type::Numeric) =>
            {
                Type::Numeric
            }
            Some(best) if self.has_values && (*best != Type::Json || self.has_nested) => *best,
            _ => Type::String(None),
        }
    }
}

/// Whether a cell is a boolean or a date, or has digits with at most a short unit: `12 kg`.
fn looks_typed(cell: Cell<'_>) -> bool {
    let unit = cell.text.trim_start_matches(|sign: char| !sign.is_alphabetic() && sign != ':');
    let has_digits = cell.text.contains(char::is_numeric) && !unit.contains(char::is_numeric);
    cell.kind != Kind::Text && has_digits && unit.len() <= 4
        || is_data(cell)
        || suggests(cell, Type::Bool, false)
        // A code has only digits and points, unlike an amount that a workbook holds as text.
        || cell.text.contains(|sign: char| !sign.is_ascii_alphanumeric() && sign != '.')
            && is_number_or_truth(cell.text)
}

/// Whether a cell is a number or a date, which a header seldom is.
pub fn is_data(cell: Cell<'_>) -> bool {
    [Type::Float64, Type::Timestamp].iter().any(|of| suggests(cell, *of, false))
        && cell.text.contains(|letter: char| letter.is_ascii_digit())
}

/// Whether a column with only this text would get a type of numbers, or BOOL.
pub fn is_number_or_truth(text: &str) -> bool {
    let cell = Cell { kind: Kind::Bare, text };
    [Type::Bool, Type::Float64, Type::Numeric].iter().any(|of| suggests(cell, *of, false))
}

/// Whether a cell can be a value of a column in some notation.
pub fn may_be(cell: Cell<'_>, target: &Target) -> bool {
    let text = cell.text.trim();
    match target.data_type {
        _ if cell.is_blank() => !target.not_null && !target.in_key,
        Type::Bool => truth(text).is_ok(),
        Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric => {
            reading(cell, false).is_some()
        }
        Type::Date | Type::Timestamp => suggests(cell, Type::Timestamp, false),
        other => Value::parse(text, &other).is_ok(),
    }
}

/// The number that a cell is with the preferred decimal separator, or else with the other.
fn reading(cell: Cell<'_>, prefers_comma: bool) -> Option<String> {
    let number = Number::of(cell.text.trim());
    let decimals: &[char] = match (cell.kind, prefers_comma) {
        (Kind::Word | Kind::Decimal, _) => &['.'],
        (_, true) => &[',', '.'],
        (_, false) => &['.', ','],
    };
    decimals.iter().find_map(|decimal| number.plain(*decimal))
}

/// Whether a column of this type would keep all that a cell says.
fn suggests(cell: Cell<'_>, candidate: Type, prefers_comma: bool) -> bool {
    let text = cell.text.trim();
    match (cell.kind, candidate) {
        (_, Type::Json) => {
            matches!(cell.kind, Kind::Nested | Kind::Word | Kind::Decimal | Kind::Text)
        }
        (Kind::Nested, Type::Array(element)) => is_array_of(text, element),
        (Kind::Nested, _) | (_, Type::Array(_)) => false,
        (_, Type::Date | Type::Timestamp) => Moment::of(text).is_ok_and(|moment| {
            let is_day = |order| moment.timestamp(Some(order), Some(2000), true).ok();
            let Some(spelled) = ORDERS.into_iter().find_map(is_day) else { return false };
            // `1.2.10` is more often a version, and `20240131` a number.
            let is_other = numbers::is_digits(text) || text.contains('.') && text.len() < 8;
            !is_other
                && Value::parse(&spelled, &Type::Timestamp).is_ok()
                && (candidate == Type::Timestamp || !moment.has_time())
        }),
        (_, Type::Uuid) => text.len() == 36 && Value::parse(text, &candidate).is_ok(),
        (Kind::Text, _) => false,
        (_, Type::Bool) => {
            ["true", "false", "yes", "no"].iter().any(|of| text.eq_ignore_ascii_case(of))
        }
        _ => suggests_number(cell, candidate, prefers_comma),
    }
}

fn suggests_number(cell: Cell<'_>, candidate: Type, prefers_comma: bool) -> bool {
    let text = cell.text.trim();
    let is_small_integer = text.len() <= FLOAT_DIGITS.0 && numbers::is_digits(text);
    if is_small_integer {
        return text == "0" || !text.starts_with('0');
    }
    let Some(plain) = reading(cell, prefers_comma) else {
        return candidate == Type::Float64
            && ["NaN", "nan", "inf", "-inf", "Inf", "-Inf", "Infinity", "-Infinity"]
                .contains(&text);
    };
    let digits = plain.trim_start_matches('-');
    let is_whole = numbers::is_digits(digits);
    // Postal codes and telephone numbers would lose their first character.
    if matches!(digits.as_bytes(), [b'0', b'0'..=b'9', ..]) || text.starts_with('+') && is_whole {
        return false;
    }
    // Addresses and codes are no numbers either: `10.100.200.123`, `555 123 456` and `USD100`.
    let unit = Number::of(text).unit;
    let has_spaces = text.contains(' ') && unit.is_none() && is_whole;
    let has_letters = unit.is_some_and(|unit| unit.ends_with(char::is_alphabetic))
        && !text.contains(char::is_whitespace);
    if has_spaces || has_letters || text.matches('.').count() == 3 && is_whole {
        return false;
    }
    // Only other cells can show that `1.250` is whole.
    let is_whole =
        is_whole && !(Number::of(text).notation() == Some(Notation::Either) && text.contains('.'));
    let is_money = unit.is_some_and(|unit| unit != "%");
    match candidate {
        Type::Int64 if !is_whole => false,
        Type::Float64 if is_money => false,
        Type::Float64 if is_whole && numbers::significant(digits).len() > FLOAT_DIGITS.0 => false,
        Type::Float64 if Kept::of(&plain) == Kept::Part => false,
        _ => Value::parse(&plain, &candidate).is_ok(),
    }
}

fn is_array_of(text: &str, element: Element) -> bool {
    use serde_json::Value as Json;
    let Ok(Json::Array(elements)) = serde_json::from_str(text) else { return false };
    let is_rounded =
        |word: &str| word.trim().parse::<f64>().is_ok() && Kept::of(word.trim()) == Kept::Part;
    if element == Element::Float64 && text.split(['[', ',', ']']).any(is_rounded) {
        return false;
    }
    elements.iter().all(|json| match (json, element) {
        (Json::Number(number), Element::Int64) => number.is_i64(),
        (Json::String(text), Element::Float64) => {
            ["NaN", "Infinity", "-Infinity"].contains(&&text[..])
        }
        (Json::Null, _)
        | (Json::Number(_), Element::Float64)
        | (Json::Bool(_), Element::Bool)
        | (Json::String(_), Element::String(_)) => true,
        _ => false,
    })
}
