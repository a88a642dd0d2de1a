//! Single values: texts, counts, and quantities with units.

use super::document::{Invalid, Node, Result, Value, shortened};
use std::ops::RangeInclusive;
use truetime::unit_nanoseconds;

/// A millisecond, in nanoseconds.
pub const MS: i64 = 1_000_000;
/// A second, in nanoseconds.
pub const SECOND: i64 = 1_000 * MS;

const NAME_LETTERS_MAX: usize = 200;

/// Reads a number with a unit. Returns it in one of the units `ms`, `ppm` and `%`, or with none.
pub fn quantity(text: &str) -> Option<(f64, &'static str)> {
    let text =
        text.replace([' ', '_', '\u{a0}'], "").replace('−', "-").replace('μ', "µ").to_lowercase();
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || ".+-".contains(c));
    let number: f64 = text.strip_suffix(unit)?.parse().ok()?;
    Some(match unit {
        "" => (number, ""),
        "%" => (number, "%"),
        "ppm" | "us/s" | "µs/s" => (number, "ppm"),
        "ms/s" => (number * 1e3, "ppm"),
        _ => (number * unit_nanoseconds(unit)? as f64 / MS as f64, "ms"),
    })
}

/// Writes a duration in the largest unit that divides it.
pub fn duration_text(ns: i64) -> String {
    let units = [(3_600 * SECOND, "h"), (SECOND, "s"), (MS, "ms"), (1_000, "us")];
    let (length, unit) =
        units.into_iter().find(|(length, _)| ns % length == 0).unwrap_or((1, "ns"));
    if ns == 0 { "0s".into() } else { format!("{}{unit}", ns / length) }
}

impl Node {
    pub fn text(&self) -> Result<&str> {
        match &self.value {
            Value::Text(text) | Value::Bare(text) => Ok(text),
            _ => Err(self.invalid(format!("`{}` must be a single value", self.key))),
        }
    }

    /// A short text on one line.
    pub fn name(&self) -> Result<&str> {
        let text = self.text()?.trim();
        let fits = (1..=NAME_LETTERS_MAX).contains(&text.chars().count());
        if fits && !text.contains(char::is_control) {
            return Ok(text);
        }
        Err(self.expected(&format!("one line of 1 to {NAME_LETTERS_MAX} characters")))
    }

    /// Whether the value is this word, in any letter case.
    pub fn is(&self, word: &str) -> bool {
        self.text().is_ok_and(|text| text.trim().eq_ignore_ascii_case(word))
    }

    pub fn one_of<T: Copy>(&self, choices: &[(&str, T)]) -> Result<T> {
        let text = self.text()?;
        let found = choices.iter().find(|(name, _)| self.is(name)).map(|(_, choice)| *choice);
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        found.ok_or_else(|| self.origin.unknown(&self.key, text, &names))
    }

    pub fn flag(&self) -> Result<bool> {
        self.one_of(&[("true", true), ("false", false), ("on", true), ("off", false)])
    }

    pub fn integer(&self, range: RangeInclusive<i64>) -> Result<i64> {
        let number = self.text()?.trim().replace('_', "").parse().ok();
        number.filter(|number| range.contains(number)).ok_or_else(|| {
            self.expected(&format!("a whole number from {} to {}", range.start(), range.end()))
        })
    }

    pub fn count(&self, most: usize) -> Result<usize> {
        Ok(self.integer(1..=most as i64)? as usize)
    }

    /// A duration, in nanoseconds.
    pub fn duration(&self, range: RangeInclusive<i64>) -> Result<i64> {
        let ns = self.in_unit("ms")?.map(|ms| (ms * MS as f64).round() as i64);
        ns.filter(|ns| range.contains(ns)).ok_or_else(|| {
            let [from, to] = [*range.start(), *range.end()].map(duration_text);
            self.expected(&format!("a time from {from} to {to}, with a unit (us, ms, s, min, h)"))
        })
    }

    /// A time within a scenario that lasts `duration_ns`.
    pub fn moment(&self, duration_ns: i64) -> Result<i64> {
        let end = duration_text(duration_ns);
        self.duration(0..=duration_ns).map_err(|_| {
            self.expected(&format!("a time from 0s to {end}, which is the `duration`"))
        })
    }

    /// A quantity in `ppm` or `%`.
    pub fn measure(&self, unit: &str, range: RangeInclusive<f64>) -> Result<f64> {
        self.in_unit(unit)?.filter(|number| range.contains(number)).ok_or_else(|| {
            self.expected(&format!(
                "{}{unit} to {}{unit}, with the unit",
                range.start(),
                range.end()
            ))
        })
    }

    /// A percentage, as a number from 0 to 1.
    pub fn share(&self) -> Result<f64> {
        Ok(self.measure("%", 0.0..=100.0)? / 100.0)
    }

    /// Only zero needs no unit.
    fn in_unit(&self, unit: &str) -> Result<Option<f64>> {
        let found = quantity(self.text()?).filter(|found| found.1 == unit || *found == (0.0, ""));
        Ok(found.map(|(number, _)| number))
    }

    fn expected(&self, what: &str) -> Invalid {
        let text = shortened(self.text().unwrap_or_default());
        self.invalid(format!("`{}` is {text:?}; expected {what}", self.key))
    }
}
