//! The templates of `to_char`, `to_timestamp` and `to_date`.

use super::input::{JULIAN_EPOCH, MONTHS, WEEKDAYS, full_year};
use super::{
    DAY, HOUR, MINUTE, SECOND, civil, day_number, day_of, offset, offset_text, out_of_range,
    to_local,
};
use crate::Datum;
use crate::functions::time::offsets::Clocks;
use chrono::{Datelike, NaiveDate, Weekday};
use std::collections::BTreeMap;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The patterns, longer ones before those that they begin with. A number has its count of digits.
const PATTERNS: [(&str, usize); 46] = [
    ("A.M.", 0),
    ("P.M.", 0),
    ("AM", 0),
    ("PM", 0),
    ("AD", 0),
    ("BC", 0),
    ("CC", 2),
    ("DAY", 0),
    ("DDD", 3),
    ("DD", 2),
    ("DY", 0),
    ("D", 1),
    ("FF3", 3),
    ("FF6", 6),
    ("FX", 0),
    ("HH24", 2),
    ("HH12", 2),
    ("HH", 2),
    ("IDDD", 3),
    ("ID", 1),
    ("IW", 2),
    ("IYYY", 4),
    ("IYY", 3),
    ("IY", 2),
    ("I", 1),
    ("J", 7),
    ("MI", 2),
    ("MM", 2),
    ("MONTH", 0),
    ("MON", 0),
    ("MS", 3),
    ("OF", 0),
    ("Q", 1),
    ("RM", 0),
    ("SSSS", 5),
    ("SS", 2),
    ("TZH", 0),
    ("TZM", 2),
    ("TZ", 0),
    ("US", 6),
    ("WW", 2),
    ("W", 1),
    ("YYYY", 4),
    ("YYY", 3),
    ("YY", 2),
    ("Y", 1),
];

enum Node<'t> {
    /// A pattern, its digits, its spelling, and whether it has `FM` before it and `TH` after it.
    Pattern {
        name: &'static str,
        digits: usize,
        written: &'t str,
        is_unpadded: bool,
        suffix: Option<&'t str>,
    },
    Char(char),
}

fn take<'t>(rest: &mut &'t str, word: &str) -> Option<&'t str> {
    let (start, after) = rest.split_at_checked(word.len())?;
    let has_case = start == word
        || start == word.to_ascii_lowercase()
        || start == capitalized(word) && matches!(word, "DAY" | "DY" | "MON" | "MONTH");
    has_case.then(|| *rest = after).map(|()| start)
}

fn capitalized(word: &str) -> String {
    word[..1].to_ascii_uppercase() + &word[1..].to_ascii_lowercase()
}

fn nodes(mut rest: &str) -> Vec<Node<'_>> {
    let (mut all, mut is_quoted) = (Vec::new(), false);
    while let Some(first) = rest.chars().next() {
        let mut after = rest;
        let is_unpadded = take(&mut after, "FM").is_some();
        let found = PATTERNS
            .iter()
            .find_map(|(name, digits)| Some((*name, *digits, take(&mut after, name)?)));
        if let Some((name, digits, written)) = found.filter(|_| !is_quoted) {
            all.push(Node::Pattern {
                name,
                digits,
                written,
                is_unpadded,
                suffix: take(&mut after, "TH"),
            });
            rest = after;
            continue;
        }
        rest = &rest[first.len_utf8()..];
        match rest.chars().next() {
            Some(next) if first == '\\' && (is_quoted || next == '"') => {
                all.push(Node::Char(next));
                rest = &rest[next.len_utf8()..];
            }
            _ if first == '"' => is_quoted = !is_quoted,
            _ => all.push(Node::Char(first)),
        }
    }
    all
}

fn number(name: &str, local: i64, offset: i64) -> i64 {
    let (date, time) = (civil(local).date(), local.rem_euclid(DAY));
    let last_digits = |year: i32| {
        i64::from(year) % if name.len() == 4 { i64::MAX } else { 10_i64.pow(name.len() as u32) }
    };
    match name {
        "CC" => (i64::from(date.year()) + 99) / 100,
        "DDD" => date.ordinal().into(),
        "DD" => date.day().into(),
        "D" => date.weekday().number_from_sunday().into(),
        "HH24" => time / HOUR,
        "HH12" | "HH" => (time / HOUR + 11) % 12 + 1,
        "IDDD" => (date.iso_week().week0() * 7 + date.weekday().number_from_monday()).into(),
        "ID" => date.weekday().number_from_monday().into(),
        "IW" => date.iso_week().week().into(),
        "IYYY" | "IYY" | "IY" | "I" => last_digits(date.iso_week().year()),
        "J" => local.div_euclid(DAY) + JULIAN_EPOCH,
        "MI" => time / MINUTE % 60,
        "MM" => date.month().into(),
        "MS" | "FF3" => time % SECOND / 1_000,
        "US" | "FF6" => time % SECOND,
        "Q" => date.quarter().into(),
        "SSSS" => time / SECOND,
        "SS" => time / SECOND % 60,
        "TZM" => offset.abs() / 60 % 60,
        "WW" => (date.ordinal0() / 7 + 1).into(),
        "W" => (date.day0() / 7 + 1).into(),
        _ => last_digits(date.year()),
    }
}

fn word(name: &str, local: i64, offset: i64, is_unpadded: bool) -> Result<String> {
    let (date, is_pm) = (civil(local).date(), local.rem_euclid(DAY) >= 12 * HOUR);
    let (month, day) =
        (MONTHS[date.month0() as usize], WEEKDAYS[date.weekday().num_days_from_sunday() as usize]);
    let width = if is_unpadded { 0 } else { 9 };
    Ok(match name {
        "AM" | "PM" => if is_pm { "PM" } else { "AM" }.into(),
        "A.M." | "P.M." => if is_pm { "P.M." } else { "A.M." }.into(),
        "AD" | "BC" => "AD".into(),
        "MONTH" => format!("{month:width$}"),
        "DAY" => format!("{day:width$}"),
        "MON" => month[..3].into(),
        "DY" => day[..3].into(),
        "OF" if is_unpadded => {
            offset_text(offset / 60 * 60, false).replacen("+0", "+", 1).replacen("-0", "-", 1)
        }
        "OF" => offset_text(offset / 60 * 60, false),
        "TZH" => offset_text(offset, true)[..3].into(),
        "FX" => String::new(),
        _ => {
            return Err(Error::unsupported(format!(
                "the template pattern {name} is not supported"
            )));
        }
    })
}

pub(super) fn write(micros: i64, clocks: Clocks, template: &str) -> Result<Datum> {
    let (local, offset) = (to_local(micros, clocks), offset(micros, clocks));
    let in_case = |text: String, like: &str| match like {
        _ if like == like.to_ascii_uppercase() => text.to_ascii_uppercase(),
        _ if like == like.to_ascii_lowercase() => text.to_ascii_lowercase(),
        _ => text,
    };
    let mut text = String::new();
    for node in nodes(template) {
        match node {
            Node::Char(char) => text.push(char),
            Node::Pattern { name, digits: 0, written, is_unpadded, .. } => {
                text += &in_case(word(name, local, offset, is_unpadded)?, written)
            }
            Node::Pattern { name, digits, is_unpadded, suffix, .. } => {
                let number = number(name, local, offset);
                let is_fraction = matches!(name, "MS" | "US" | "FF3" | "FF6");
                let width = if is_unpadded && !is_fraction || name == "SSSS" { 0 } else { digits };
                let ending = if number / 10 % 10 == 1 {
                    None
                } else {
                    ["st", "nd", "rd"].get(((number + 9) % 10) as usize)
                };
                text += &format!("{number:0width$}");
                text.extend(
                    suffix.map(|suffix| in_case((*ending.unwrap_or(&"th")).to_owned(), suffix)),
                );
            }
        }
    }
    Ok((!template.is_empty()).then_some(text).into())
}

fn invalid(name: &str) -> Error {
    SqlState::InvalidDatetimeFormat.error(format!("invalid value for \"{name}\""))
}

fn is_separator(char: char) -> bool {
    char.is_ascii() && !char.is_ascii_alphanumeric()
}

/// Reads one field. A number has a fixed width only if another number follows it directly.
fn read_field(
    rest: &mut &str,
    name: &'static str,
    digits: usize,
    is_fixed: bool,
) -> Result<(&'static str, i64)> {
    let mut choose = |field, words: &[&str], length: usize| {
        let starts = |word: &&str| {
            rest.get(..word.len().min(length))
                .is_some_and(|start| word[..start.len()].eq_ignore_ascii_case(start))
        };
        let index = words.iter().position(starts).ok_or_else(|| invalid(name))?;
        *rest = &rest[words[index].len().min(length)..];
        Ok((field, index as i64 + 1))
    };
    match name {
        "MONTH" | "MON" => return choose("MM", &MONTHS, if name == "MON" { 3 } else { 9 }),
        "DAY" | "DY" => return choose("D", &WEEKDAYS, if name == "DY" { 3 } else { 9 }),
        "AM" | "PM" => return choose("AM", &["AM", "PM"], 2),
        "A.M." | "P.M." => return choose("AM", &["A.M.", "P.M."], 4),
        "TZH" => {}
        _ if digits == 0 || matches!(name, "CC" | "W" | "WW") => {
            return Err(Error::unsupported(format!(
                "the template pattern {name} is not supported for input"
            )));
        }
        _ => {}
    }
    let sign = usize::from(rest.starts_with(['+', '-']));
    let count = rest[sign..]
        .bytes()
        .take_while(u8::is_ascii_digit)
        .take(if is_fixed { digits.max(1) } else { usize::MAX })
        .count();
    if count == 0 || is_fixed && count < digits {
        return Err(invalid(name));
    }
    let (text, after) = rest.split_at(sign + count);
    *rest = after;
    let number =
        i64::from(text.parse::<i32>().map_err(|_| out_of_range("a field of the text is"))?);
    let near_2020 = |unit: i64| number + (2_020 + unit / 2 - 1 - number).div_euclid(unit) * unit;
    let year = match (digits, number) {
        (1, 0..10) => number + 2_000,
        (2 | 3, 0..100) => full_year(number, 2),
        (2 | 3, 100..1_000) if count < 4 => near_2020(1_000),
        _ => number,
    };
    Ok(match name {
        "YYYY" | "YYY" | "YY" | "Y" => ("YYYY", year),
        "IYYY" | "IYY" | "IY" | "I" => ("IYYY", year),
        "MS" | "FF3" => ("US", number * 1_000 * 10_i64.pow(3_u32.saturating_sub(count as u32))),
        "US" | "FF6" => ("US", number * 10_i64.pow(6_u32.saturating_sub(count as u32))),
        "HH" => ("HH12", number),
        _ => (name, number),
    })
}

/// Returns the clock time, and the offset in seconds if the text has one.
pub(super) fn read(mut rest: &str, template: &str) -> Result<(i64, Option<i32>)> {
    let nodes = nodes(template);
    let mut fields: BTreeMap<&str, i64> = BTreeMap::new();
    // The blanks that were skipped beyond those of the template.
    let mut spare = 0;
    let skip_blanks = |rest: &mut &str| {
        std::mem::replace(rest, rest.trim_ascii_start()).len() as i64 - rest.len() as i64
    };
    for (index, node) in nodes.iter().enumerate() {
        if index == 0 || matches!(node, Node::Pattern { .. }) {
            spare += skip_blanks(&mut rest);
        }
        let Some(next) = rest.chars().next() else { break };
        match node {
            Node::Pattern { name: "FX", .. } => {}
            Node::Char(char) if is_separator(*char) => {
                let is_sign =
                    matches!(nodes.get(index + 1), Some(Node::Pattern { name: "TZH", .. }))
                        && matches!(next, '+' | '-');
                let is_taken = is_separator(next) && !is_sign;
                (rest, spare) = (&rest[usize::from(is_taken)..], spare - i64::from(!is_taken));
            }
            Node::Char(_) if spare > 0 => spare -= 1,
            Node::Char(_) => rest = &rest[next.len_utf8()..],
            Node::Pattern { name, digits, is_unpadded, suffix, .. } => {
                let meets_number = matches!(
                    nodes.get(index + 1),
                    Some(Node::Pattern { digits: 1.., .. } | Node::Char('0'..='9'))
                );
                let (field, value) = read_field(
                    &mut rest,
                    name,
                    *digits,
                    meets_number && !is_unpadded && suffix.is_none(),
                )?;
                if fields
                    .insert(field, value)
                    .is_some_and(|earlier| earlier != value && earlier != 0)
                {
                    return Err(invalid(name));
                }
                rest = rest.get(if suffix.is_some() { 2 } else { 0 }..).unwrap_or_default();
                spare = skip_blanks(&mut rest);
            }
        }
    }
    assembled(&fields)
}

fn assembled(fields: &BTreeMap<&str, i64>) -> Result<(i64, Option<i32>)> {
    let field = |name: &str| fields.get(name).copied();
    let has_any = |names: &[&str]| names.iter().any(|name| fields.contains_key(name));
    let is_iso = has_any(&["IYYY", "IW", "ID", "IDDD"]);
    if is_iso && has_any(&["YYYY", "MM", "DD", "DDD"]) {
        return Err(
            SqlState::InvalidDatetimeFormat.error("invalid combination of date conventions")
        );
    }
    let year = field("YYYY").or(field("IYYY")).unwrap_or(0);
    let day = match (field("J"), field("DDD")) {
        (Some(julian), _) => Some(julian - JULIAN_EPOCH),
        _ if is_iso => {
            let weekday = field("ID").or(field("D").map(|day| (day + 5) % 7 + 1)).unwrap_or(1);
            let days = field("IDDD").unwrap_or((field("IW").unwrap_or(1) - 1) * 7 + weekday);
            NaiveDate::from_isoywd_opt(year as i32, 1, Weekday::Mon)
                .map(|first| day_number(first) + days - 1)
        }
        (_, Some(days)) => u32::try_from(days)
            .ok()
            .and_then(|days| NaiveDate::from_yo_opt(year as i32, days))
            .map(day_number),
        _ => day_of(
            year,
            field("MM").filter(|month| *month != 0).unwrap_or(1),
            field("DD").filter(|day| *day != 0).unwrap_or(1),
        ),
    };
    let mut hour = field("HH24").or(field("HH12")).unwrap_or(0);
    if has_any(&["HH12", "AM"]) {
        hour = (1..=12)
            .contains(&hour)
            .then(|| hour % 12 + 12 * i64::from(field("AM") == Some(2)))
            .ok_or_else(|| invalid("HH12"))?;
    }
    let parts = [
        (hour, 24, HOUR),
        (field("MI").unwrap_or(0), 60, MINUTE),
        (field("SS").unwrap_or(0), 60, SECOND),
        (field("SSSS").unwrap_or(0), 86_400, SECOND),
        (field("US").unwrap_or(0), SECOND, 1),
    ];
    let time: Option<i64> = parts
        .iter()
        .map(|(number, end, unit)| (0..*end).contains(number).then(|| number * unit))
        .sum();
    let (day, time) = day.zip(time).ok_or_else(|| out_of_range("date/time field value"))?;
    super::date(day)?;
    let zone = field("TZH")
        .map(|hours| hours * 3_600 + field("TZM").unwrap_or(0) * if hours < 0 { -60 } else { 60 });
    Ok((day * DAY + time, zone.map(|seconds| seconds.clamp(-86_400, 86_400) as i32)))
}
