//! `FORMAT`: formats values into a string, like `printf` in C.
//!
//! A specifier is `%[flags][width][.precision]letter`. A `*` in place of a number takes that number
//! from the next argument.

use super::digits::{EXACT, Magnitude, grouped};
use super::literals::{literal, readable, type_name};
use crate::declarations::Declaration;
use crate::functions::json::indented;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function};
use std::slice::Iter;
use tables::Result;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[spanner("FORMAT")
        .help(Group::Texts, "format[, value[, ...]]", "the format with the values in it")
        .example("FORMAT('%s: %.2f', 'total', 2.5)", "total: 2.50")
        .scalar(&[signature(&[String, Any], String, &FORMAT).optional(1).repeating(1)])
        .bound_by(Binding::Text)]
};

/// `FORMAT(format, values…)`. The specifiers `%t` and `%T` also write NULL.
pub static FORMAT: Function = Function::new("FORMAT", |_, of| match of {
    [Datum::String(format), of @ ..] => Ok(formatted(format, of.iter())?.into()),
    _ => Ok(Datum::Null),
})
.taking_null();

/// As [`FORMAT`], for a format that is not a literal. A wrong number of values is then an error in
/// the data, not in the statement.
pub static FORMAT_COMPUTED: Function = Function::new("FORMAT", |call, of| {
    (FORMAT.body)(call, of).map_err(|error| match error.code() {
        Code::InvalidArgument => error.with_code(Code::OutOfRange),
        _ => error,
    })
})
.taking_null();

/// For each argument of a format, the letter of its specifier, or `*` for a width or a precision.
pub fn format_letters(format: &str) -> impl Iterator<Item = char> {
    let mut is_inside = false;
    format.chars().filter(move |char| {
        let takes_argument = is_inside && (char.is_ascii_alphabetic() || *char == '*');
        is_inside =
            if *char == '%' { !is_inside } else { is_inside && !char.is_ascii_alphabetic() };
        takes_argument
    })
}

/// Substitutes the arguments for the specifiers in a format string. Returns `None` if an argument
/// is NULL, which makes the result NULL.
fn formatted(format: &str, mut of: Iter<'_, Datum>) -> Result<Option<String>> {
    let mut written = String::new();
    let mut rest = format;
    let mut has_null = false;
    while let Some((before, after)) = rest.split_once('%') {
        written.push_str(before);
        if let Some(after) = after.strip_prefix('%') {
            written.push('%');
            rest = after;
            continue;
        }
        let (specifier, after) = Specifier::read(after, &mut of)?;
        match specifier.write(next(&mut of)?)? {
            Some(text) if !specifier.is_null => written.push_str(&text),
            _ => has_null = true,
        }
        check_size("FORMAT", written.len())?;
        rest = after;
    }
    if of.next().is_some() {
        return Err(Error::new(Code::InvalidArgument, "FORMAT has more arguments than specifiers"));
    }
    Ok((!has_null).then(|| written + rest))
}

fn next<'v>(of: &mut Iter<'v, Datum>) -> Result<&'v Datum> {
    of.next().ok_or_else(|| {
        Error::new(Code::InvalidArgument, "FORMAT has fewer arguments than specifiers")
    })
}

struct Specifier {
    letter: char,
    /// `-`: pad with spaces on the right.
    is_left: bool,
    /// `0`: pad numbers with zeros.
    has_zeros: bool,
    /// `'`: group the digits of numbers.
    is_grouped: bool,
    /// `#`: write the base prefix for integers, and always write a decimal point.
    is_alternate: bool,
    /// The prefix for positive numbers: `+`, a space, or nothing.
    plus: &'static str,
    width: usize,
    precision: Option<usize>,
    /// Whether the width or precision is taken from an argument (`*`) and that argument is NULL.
    is_null: bool,
}

impl Specifier {
    /// Parses the specifier at the start of `text`, and returns it with the remaining text.
    fn read<'f>(text: &'f str, of: &mut Iter<'_, Datum>) -> Result<(Specifier, &'f str)> {
        let rest = text.trim_start_matches(['-', '0', '\'', '#', '+', ' ']);
        let flags = &text[..text.len() - rest.len()];
        let (width, rest) = number(rest, of)?;
        let (precision, rest) = match rest.strip_prefix('.') {
            Some(rest) => number(rest, of)?,
            None => (Some(-1), rest),
        };
        let letter = rest.chars().next().filter(|letter| "sdiuoxXfFeEgGtTpP".contains(*letter));
        let Some(letter) = letter else {
            let found: String = rest.chars().take(1).collect();
            let error = format!("FORMAT has no specifier `%{found}`");
            return Err(out_of_range(error).with_hint("write a percent sign as %%"));
        };
        let specifier = Specifier {
            letter,
            is_left: flags.contains('-') || width.is_some_and(|width| width < 0),
            has_zeros: flags.contains('0'),
            is_grouped: flags.contains('\''),
            is_alternate: flags.contains('#'),
            plus: match flags {
                _ if flags.contains('+') => "+",
                _ if flags.contains(' ') => " ",
                _ => "",
            },
            width: usize::try_from(width.unwrap_or(0).unsigned_abs()).unwrap_or(usize::MAX),
            precision: precision.and_then(|precision| usize::try_from(precision).ok()),
            is_null: width.is_none() || precision.is_none(),
        };
        check_size("FORMAT", specifier.width)?;
        Ok((specifier, &rest[1..]))
    }

    /// Formats an argument. Returns `None` if it is NULL.
    fn write(&self, of: &Datum) -> Result<Option<String>> {
        Ok(Some(match (self.letter, of) {
            ('t', of) => self.text(&readable(of)?),
            ('T', of) => self.text(&literal(of)?),
            (_, Datum::Null) => return Ok(None),
            ('s', Datum::String(text)) | ('p', Datum::Json(text)) => self.text(text),
            ('s', Datum::Interval(interval)) => self.text(&interval.numbers()),
            ('P', Datum::Json(text)) => self.text(&indented("FORMAT", text)?),
            ('d' | 'i' | 'u' | 'o' | 'x' | 'X', Datum::Int64(int)) => self.int(*int)?,
            ('f' | 'F' | 'e' | 'E' | 'g' | 'G', of) => match Magnitude::of(of) {
                Some((magnitude, is_negative)) => self.decimal(magnitude, is_negative)?,
                None => return Err(self.refuse(of)),
            },
            _ => return Err(self.refuse(of)),
        }))
    }

    fn refuse(&self, of: &Datum) -> Error {
        let error = format!("%{} of FORMAT does not accept {}", self.letter, type_name(of));
        out_of_range(error).with_hint("%t accepts values of all types")
    }

    fn text(&self, text: &str) -> String {
        let shown: String = text.chars().take(self.precision.unwrap_or(usize::MAX)).collect();
        let spaces = " ".repeat(self.width.saturating_sub(shown.chars().count()));
        if self.is_left { shown + &spaces } else { spaces + &shown }
    }

    /// Formats a number with its sign, and pads it.
    fn number(&self, sign: &str, digits: &str, has_zeros: bool) -> String {
        let missing = self.width.saturating_sub(sign.len() + digits.len());
        if self.is_left {
            format!("{sign}{digits}{}", " ".repeat(missing))
        } else if has_zeros {
            format!("{sign}{}{digits}", "0".repeat(missing))
        } else {
            format!("{}{sign}{digits}", " ".repeat(missing))
        }
    }

    fn int(&self, int: i64) -> Result<String> {
        let magnitude = int.unsigned_abs();
        let letter = self.letter;
        if int < 0 && letter == 'u' {
            let error = format!("%{letter} of FORMAT does not accept the negative number {int}");
            return Err(out_of_range(error).with_hint("use %d"));
        }
        let (mut digits, group, separator) = match letter {
            'o' => (format!("{magnitude:o}"), 4, ','),
            'x' => (format!("{magnitude:x}"), 4, ':'),
            'X' => (format!("{magnitude:X}"), 4, ':'),
            _ => (magnitude.to_string(), 3, ','),
        };
        if let Some(precision) = self.precision {
            check_size("FORMAT", precision)?;
            if magnitude == 0 {
                digits.clear();
            }
            digits.insert_str(0, &"0".repeat(precision.saturating_sub(digits.len())));
        }
        let mut sign = String::from(if int < 0 { "-" } else { self.plus });
        match letter {
            'o' if self.is_alternate && !digits.starts_with('0') => digits.insert(0, '0'),
            'x' | 'X' if self.is_alternate && magnitude != 0 => sign.extend(['0', letter]),
            _ => {}
        }
        if self.is_grouped {
            digits = grouped(&digits, group, separator);
        }
        Ok(self.number(&sign, &digits, self.has_zeros && self.precision.is_none()))
    }

    fn decimal(&self, of: Magnitude, is_negative: bool) -> Result<String> {
        let sign = if is_negative { "-" } else { self.plus };
        let is_upper = self.letter.is_ascii_uppercase();
        let cased = |text: String| if is_upper { text.to_uppercase() } else { text };
        if let Magnitude::Float(float) = of
            && !float.is_finite()
        {
            let text = if float.is_nan() { "nan" } else { "inf" };
            return Ok(self.number(sign, &cased(text.into()), false));
        }
        let places = self.precision.unwrap_or(6);
        let (mut digits, exponent) = match self.letter.to_ascii_lowercase() {
            'f' => (of.fixed(self.checked(places)?), None),
            'e' => {
                let (digits, exponent) = of.scientific(self.checked(places)?);
                (digits, Some(exponent))
            }
            _ => {
                // Here, the precision is the number of significant digits.
                let count = places.clamp(1, EXACT);
                let (digits, exponent) = of.scientific(count - 1);
                let after = count as i32 - 1 - exponent;
                if exponent < -4 || after < 0 {
                    (self.shortened(digits), Some(exponent))
                } else {
                    (self.shortened(of.fixed(after as usize)), None)
                }
            }
        };
        if self.is_alternate && !digits.contains('.') {
            digits.push('.');
        }
        let text = match exponent {
            Some(exponent) => {
                let sign = if exponent < 0 { '-' } else { '+' };
                format!("{digits}e{sign}{:02}", exponent.unsigned_abs())
            }
            None if self.is_grouped => grouped(&digits, 3, ','),
            None => digits,
        };
        Ok(self.number(sign, &cased(text), self.has_zeros))
    }

    /// Returns `places`, or an error if that many decimal places would exceed the size limit.
    fn checked(&self, places: usize) -> Result<usize> {
        check_size("FORMAT", places).map(|()| places)
    }

    /// Removes trailing zeros from the fractional part, unless the specifier has the `#` flag.
    fn shortened(&self, digits: String) -> String {
        if digits.contains('.') && !self.is_alternate {
            digits.trim_end_matches('0').trim_end_matches('.').to_owned()
        } else {
            digits
        }
    }
}

/// Parses a width or a precision. For `*`, takes it from the next argument. Without digits, the
/// number is 0. Returns `None` if the argument is NULL.
fn number<'f>(text: &'f str, of: &mut Iter<'_, Datum>) -> Result<(Option<i64>, &'f str)> {
    if let Some(rest) = text.strip_prefix('*') {
        return match next(of)? {
            Datum::Int64(int) => Ok((Some(*int), rest)),
            Datum::Null => Ok((None, rest)),
            _ => Err(out_of_range("FORMAT accepts only INT64 for a `*`")),
        };
    }
    let rest = text.trim_start_matches(|char: char| char.is_ascii_digit());
    let digits = &text[..text.len() - rest.len()];
    let number = if digits.is_empty() { 0 } else { digits.parse().unwrap_or(i64::MAX) };
    Ok((Some(number), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format(format: &str, of: &[Datum]) -> String {
        match formatted(format, of.iter()) {
            Ok(text) => text.unwrap_or_else(|| "NULL".into()),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn integers_are_padded_and_grouped() {
        for (specifier, int, expected) in [
            ("%6d|%-6d|%06d", -42, "   -42|-42   |-00042"),
            ("%+.3d|% d|%.0d", 7, "+007| 7|7"),
            ("%'d|%'x|%'o", 1_234_567, "1,234,567|12:d687|455,3207"),
            ("%#x|%#X|%#o", 255, "0xff|0XFF|0377"),
            ("%.0d|%.0d|%#x", 0, "||0"),
        ] {
            let of = Datum::Int64(int);
            assert_eq!(format(specifier, &[of.clone(), of.clone(), of]), expected);
        }
        assert_eq!(
            format("%u", &[Datum::Int64(-1)]),
            "%u of FORMAT does not accept the negative number -1"
        );
    }

    #[test]
    fn decimals_are_rounded() {
        let numeric = Datum::Numeric(1_234_567_500_000);
        for (specifier, of, expected) in [
            ("%f", 2.5.into(), "2.500000"),
            ("%'.2f", 1_234_567.891.into(), "1,234,567.89"),
            ("%+09.1e", 12_345.678.into(), "+01.2e+04"),
            ("%g", 0.000_012_5.into(), "1.25e-05"),
            ("%G", 1e20.into(), "1E+20"),
            ("%#.3g", 2.0.into(), "2.00"),
            ("%05F", f64::NEG_INFINITY.into(), " -INF"),
            ("%.3f", numeric.clone(), "1234.568"),
            ("%.12f", numeric.clone(), "1234.567500000000"),
            ("%.2e", numeric.clone(), "1.23e+03"),
            ("%g", numeric, "1234.57"),
        ] {
            assert_eq!(format(specifier, &[of]), expected, "{specifier}");
        }
    }

    #[test]
    fn arguments_must_fit_the_specifiers() {
        let one = Datum::Int64(1);
        for (specifiers, of, expected) in [
            ("%*s|", vec![Datum::Int64(-3), "é".into()], "é  |"),
            ("%.*s|", vec![one.clone(), "éa".into()], "é|"),
            ("%s%t", vec![Datum::Null, one.clone()], "NULL"),
            ("%*d", vec![Datum::Null, one.clone()], "NULL"),
            ("%T", vec![Datum::Null], "NULL"),
            ("100%%", vec![], "100%"),
            ("%d", vec![], "FORMAT has fewer arguments than specifiers"),
            ("%d", vec![one.clone(), one.clone()], "FORMAT has more arguments than specifiers"),
            ("%s", vec![one.clone()], "%s of FORMAT does not accept INT64"),
            ("%5y", vec![one.clone()], "FORMAT has no specifier `%y`"),
            ("%", vec![], "FORMAT has no specifier `%`"),
            ("%99999999d", vec![one], "the result of FORMAT is longer than 10485760 bytes"),
        ] {
            assert_eq!(format(specifiers, &of), expected, "{specifiers}");
        }
    }
}
