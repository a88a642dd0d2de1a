//! `LIKE`, `SIMILAR TO` and regular expressions.
//!
//! A regular expression is translated for the crate `regex`. Of several alternatives that match, it
//! takes the first, and PostgreSQL the longest.

mod shortest;

use super::signature::{Row, shared, sql, strict};
use super::strings::split;
use super::{check_size, invalid_parameter, text};
use crate::functions::operators::{LIKE, with_backslashes};
use crate::functions::strings::regexes::{Syntax, compiled};
use crate::{Call, Datum};
use regex::bytes::Captures;
use shortest::Pattern;
use std::iter::Peekable;
use std::str::Chars;
use tables::postgres::SqlState;
use tables::{Error, Result};

const MATCHES: &str = "T text > bool for text bpchar";

pub(super) static ROWS: &[Row] = &[
    shared("~~", "T T > bool for text bytea", &LIKE),
    strict("~~", "bpchar text > bool", |c, a| LIKE.call(c, &[subject(c, a)?.into(), a[1].clone()])),
    strict("~~*", MATCHES, |c, a| {
        LIKE.call(
            c,
            &[subject(c, a)?.to_ascii_lowercase().into(), a[1].text()?.to_ascii_lowercase().into()],
        )
    }),
    strict("~~*.utf8", MATCHES, |c, a| {
        LIKE.call(
            c,
            &[&subject(c, a)?, a[1].text()?].map(|text| super::strings::lower(text).into()),
        )
    }),
    sql("!~~", MATCHES, "NOT a1 ~~ a2"),
    sql("!~~", "bytea bytea > bool", "NOT a1 ~~ a2"),
    sql("!~~*", MATCHES, "NOT a1 ~~* a2"),
    strict("~", MATCHES, |c, a| Ok(regex(&a[1], "")?.is_match(subject(c, a)?.as_bytes()).into())),
    strict("~*", MATCHES, |c, a| Ok(regex(&a[1], "i")?.is_match(subject(c, a)?.as_bytes()).into())),
    sql("!~", MATCHES, "NOT a1 ~ a2"),
    sql("!~*", MATCHES, "NOT a1 ~* a2"),
    strict("like_escape", "text text > text", |_, a| {
        Ok(with_backslashes(a[0].text()?, escape(&a[1])?).into())
    }),
    sql(
        "like_escape",
        "bytea bytea > bytea",
        "convert_to(like_escape(convert_from(a1, 'UTF8'), convert_from(a2, 'UTF8')), 'UTF8')",
    ),
    strict("similar_to_escape", "text text? > text", |_, a| {
        similar(a[0].text()?, a.get(1).map_or(Ok("\\"), escape)?).map(Datum::from)
    }),
    strict("substring", "text text > text", |_, a| {
        let regex = regex(&a[1], "")?;
        let found = regex.captures_at(a[0].bytes()?, 0);
        Ok(found.map_or(Datum::Null, |found| group(&found, usize::from(found.len() > 1))))
    }),
    sql("substring", "text text text > text", "substring(a1, similar_to_escape(a2, a3))"),
    strict("regexp_like", "text text text? > bool", |_, a| {
        Ok(single(a)?.is_match(a[0].bytes()?).into())
    }),
    strict("regexp_match", "text text text? > text[]", |_, a| {
        Ok(single(a)?.captures_at(a[0].bytes()?, 0).map_or(Datum::Null, |found| groups(&found)))
    }),
    strict("regexp_matches", "text text text? > set text[]", |_, a| {
        let flags = flags(a, 2)?;
        let regex = regex(&a[1], flags)?;
        let found = regex.all(a[0].text()?).take(if flags.contains('g') { usize::MAX } else { 1 });
        Ok(Datum::Array(found.map(|found| groups(&found)).collect()))
    }),
    strict("regexp_replace", "text text text text? > text", |_, a| {
        replace(a, flags(a, 3)?, 1, None)
    }),
    strict("regexp_replace", "text text text int4 int4? text? > text", |_, a| {
        replace(a, flags(a, 5)?, a[3].int()?, a.get(4).map(Datum::int).transpose()?)
    }),
    strict("regexp_split_to_array", "text text text? > text[]", pieces),
    strict("regexp_split_to_table", "text text text? > set text", pieces),
];

/// A `char(n)` matches with its padding.
fn subject(call: &Call<'_>, values: &[Datum]) -> Result<String> {
    Ok(text::padded(values[0].text()?, &call.arguments[0]))
}

fn escape(value: &Datum) -> Result<&str> {
    let text = Some(value.text()?).filter(|text| text.chars().count() <= 1);
    text.ok_or_else(|| SqlState::InvalidEscapeSequence.error("invalid escape string"))
}

/// Turns a pattern of `SIMILAR TO` into a regular expression. Two escaped quotes enclose its group.
fn similar(pattern: &str, escape: &str) -> Result<String> {
    let (mut result, mut rest) = ("^(?:".to_owned(), pattern.chars());
    let (mut quotes, mut in_class) = (["){1,1}?(", "){1,1}(?:"].into_iter(), false);
    while let Some(char) = rest.next() {
        match char {
            _ if escape.starts_with(char) => match rest.next() {
                Some('"') if !in_class => result.push_str(quotes.next().ok_or_else(|| {
                    SqlState::InvalidUseOfEscapeCharacter
                        .error("a pattern may have at most two escaped quotes")
                })?),
                escaped => result.extend(escaped.into_iter().flat_map(|escaped| ['\\', escaped])),
            },
            '\\' => result.push_str("\\\\"),
            '%' if !in_class => result.push_str(".*"),
            '_' if !in_class => result.push('.'),
            '(' if !in_class => result.push_str("(?:"),
            '.' | '^' | '$' if !in_class => result.extend(['\\', char]),
            _ => {
                in_class = char == '[' || in_class && char != ']';
                result.push(char);
            }
        }
    }
    Ok(result + ")$")
}

fn flags(values: &[Datum], index: usize) -> Result<&str> {
    values.get(index).map_or(Ok(""), Datum::text)
}

/// The expression of a function that does not take the flag `g`.
fn single(values: &[Datum]) -> Result<Pattern> {
    if flags(values, 2)?.contains('g') {
        return Err(invalid_parameter("this function does not support the \"global\" option"));
    }
    regex(&values[1], flags(values, 2)?)
}

/// Splits the options at the start of a pattern, such as `(?i)`, from the rest.
fn leading_options(pattern: &str) -> (&str, &str) {
    if let Some(rest) = pattern.strip_prefix("***=") {
        return ("q", rest);
    }
    let pattern = pattern.strip_prefix("***:").unwrap_or(pattern);
    let found = pattern.strip_prefix("(?").and_then(|rest| rest.split_once(')'));
    let is_known = |option: char| "bceimnpqstwx".contains(option);
    found
        .filter(|(options, _)| !options.is_empty() && options.chars().all(is_known))
        .unwrap_or(("", pattern))
}

fn regex(pattern: &Datum, flags: &str) -> Result<Pattern> {
    let (mut ignores_case, mut lines, mut is_expanded, mut is_literal) = (false, "s", false, false);
    let pattern = pattern.text()?;
    let (options, pattern) =
        if flags.contains('q') { ("", pattern) } else { leading_options(pattern) };
    for flag in flags.chars().chain(options.chars()) {
        match flag {
            'i' | 'c' => ignores_case = flag == 'i',
            'x' | 't' => is_expanded = flag == 'x',
            'n' | 'm' => lines = "m",
            's' => lines = "s",
            'p' => lines = "u",
            'w' => lines = "sm",
            'q' => is_literal = true,
            'g' => {}
            'b' | 'e' => {
                return Err(Error::unsupported(format!(
                    "the option \"{flag}\" of a regular expression is not supported"
                )));
            }
            _ => {
                return Err(invalid_parameter(format!(
                    "invalid regular expression option: \"{flag}\""
                )));
            }
        }
    }
    let body = if is_literal {
        regex::escape(pattern)
    } else {
        translate(pattern, is_expanded, !lines.contains('s'))?
    };
    let case = if ignores_case { "i" } else { "" };
    compiled(format!("(?{lines}{case}){body}").as_bytes(), Syntax::Unicode)
        .map(|regex| Pattern::new(regex, &body))
        .map_err(|why| {
            SqlState::InvalidRegularExpression.error(format!("invalid regular expression: {why}"))
        })
}

/// With `stays_in_line`, a negated bracket expression does not match a line break.
fn translate(pattern: &str, is_expanded: bool, stays_in_line: bool) -> Result<String> {
    let pattern = pattern.replace("[[:<:]]", "\\m").replace("[[:>:]]", "\\M");
    let (mut result, mut rest) = (String::new(), pattern.chars().peekable());
    // The lengths of the result at the start of each open group, and of the last closed one.
    let (mut open, mut closed) = (Vec::new(), 0);
    while let Some(char) = rest.next() {
        match char {
            '\\' => result.push_str(&escaped(rest.next())?),
            '#' if is_expanded => while rest.next_if(|next| *next != '\n').is_some() {},
            _ if is_expanded && char.is_whitespace() => {}
            '[' if stays_in_line && rest.peek() == Some(&'^') => {
                result.push('[');
                class(&mut rest, &mut result)?;
                result.push_str("&&[^\\n]]");
            }
            '[' => class(&mut rest, &mut result)?,
            '{' if rest.clone().take(5).eq("1,1}?".chars()) => {
                // In PostgreSQL, this makes a whole group prefer its shortest match.
                rest.nth(4);
                result.insert_str(closed, "(?U:");
                result.push(')');
            }
            '{' if !rest
                .clone()
                .find(|next| !is_expanded || !next.is_whitespace())
                .is_some_and(|next| next.is_ascii_digit()) =>
            {
                result.push_str("\\{")
            }
            '(' if matches!(&Vec::from_iter(rest.clone().take(2))[..], ['?', '=' | '!' | '<']) => {
                return Err(Error::unsupported(
                    "look-around in a regular expression is not supported",
                ));
            }
            _ => {
                open.extend((char == '(').then_some(result.len()));
                closed = if char == ')' { open.pop().unwrap_or(0) } else { result.len() };
                result.push(char);
            }
        }
    }
    Ok(result)
}

fn escaped(char: Option<char>) -> Result<String> {
    Ok(match char {
        Some('1'..='9') => {
            return Err(Error::unsupported(
                "back references in a regular expression are not supported",
            ));
        }
        Some('m') => "(?-u:\\b{start})".into(),
        Some('M') => "(?-u:\\b{end})".into(),
        Some('y') => "(?-u:\\b)".into(),
        Some('Y') => "(?-u:\\B)".into(),
        Some('Z') => "\\z".into(),
        Some('b') => "\\x08".into(),
        Some('B') => "\\\\".into(),
        Some('e') => "\\x1b".into(),
        Some('d') => "[0-9]".into(),
        Some('D') => "[^0-9]".into(),
        Some('s') => "[[:space:]]".into(),
        Some('S') => "[[:^space:]]".into(),
        Some('w') => "[[:word:]]".into(),
        Some('W') => "[[:^word:]]".into(),
        Some(letter) if letter.is_ascii_alphanumeric() => format!("\\{letter}"),
        Some(other) => format!("\\x{{{:x}}}", u32::from(other)),
        None => "\\".into(),
    })
}

/// Copies a bracket expression, in which the crate gives more characters a meaning.
fn class(rest: &mut Peekable<Chars<'_>>, result: &mut String) -> Result<()> {
    result.push('[');
    result.extend(rest.next_if_eq(&'^'));
    result.extend(rest.next_if_eq(&']').map(|_| "\\]"));
    while let Some(char) = rest.next() {
        match char {
            '[' if rest.peek() == Some(&':') => {
                result.extend(
                    std::iter::once('[')
                        .chain(rest.by_ref().take_while(|char| *char != ']'))
                        .chain([']']),
                );
            }
            '[' if matches!(rest.peek(), Some('.' | '=')) => {
                let [mark, only, end, close] = [(); 4].map(|()| rest.next());
                let only = only.filter(|_| end == mark && close == Some(']')).ok_or_else(|| {
                    Error::unsupported("a named collating element is not supported")
                })?;
                result.push_str(&format!("\\x{{{:x}}}", u32::from(only)));
            }
            '[' | '&' | '~' | ' ' | '#' => result.push_str(&escaped(Some(char))?),
            '\\' => result.push_str(&escaped(rest.next())?),
            ']' => {
                result.push(']');
                return Ok(());
            }
            _ => result.push(char),
        }
    }
    Ok(())
}

fn group(found: &Captures<'_>, index: usize) -> Datum {
    found.get(index).map(|part| String::from_utf8_lossy(part.as_bytes()).into_owned()).into()
}

/// The groups of a match, or the whole match if the expression has none.
fn groups(found: &Captures<'_>) -> Datum {
    Datum::Array(
        (usize::from(found.len() > 1)..found.len()).map(|index| group(found, index)).collect(),
    )
}

/// Replaces the match with the number `which` from the character `start` on, or all for 0.
fn replace(values: &[Datum], flags: &str, start: i64, which: Option<i64>) -> Result<Datum> {
    let (text, template) = (values[0].text()?, values[2].text()?);
    let which = which.unwrap_or(i64::from(!flags.contains('g')));
    if start < 1 || which < 0 {
        return Err(invalid_parameter("invalid value for the start or the number of a match"));
    }
    let regex = regex(&values[1], flags)?;
    let (mut result, mut copied, mut number) = (String::new(), 0, 0);
    let mut from =
        (start <= super::strings::length(text) + 1).then(|| split(text, start - 1).0.len());
    while let Some(found) = from.and_then(|from| regex.captures_at(text.as_bytes(), from)) {
        let whole = found.get_match().range();
        number += 1;
        if which == 0 || number == which {
            result.push_str(text.get(copied..whole.start).unwrap_or_default());
            expand(template, &found, &mut result);
            check_size(result.len())?;
            copied = whole.end;
        }
        let next =
            if whole.is_empty() { text.ceil_char_boundary(whole.end + 1) } else { whole.end };
        from = (number != which && (next > whole.end || !whole.is_empty())).then_some(next);
    }
    Ok((result + text.get(copied..).unwrap_or_default()).into())
}

fn expand(template: &str, found: &Captures<'_>, result: &mut String) {
    let mut rest = template.chars().peekable();
    while let Some(char) = rest.next() {
        match rest.next_if(|next| char == '\\' && matches!(next, '1'..='9' | '&' | '\\')) {
            None | Some('\\') => result.push(char),
            Some(name) => result.push_str(
                group(found, name.to_digit(10).unwrap_or(0) as usize).text().unwrap_or(""),
            ),
        }
    }
}

/// An empty match does not split at either end of the text, or right behind another match.
fn pieces(_: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (text, regex) = (values[0].text()?, single(values)?);
    let (mut all, mut start) = (Vec::<Datum>::new(), 0);
    for found in regex.all(text).map(|found| found.get_match()) {
        let splits = !found.is_empty() || found.start() > start && found.start() < text.len();
        if let Some(piece) = text.get(start..found.start()).filter(|_| splits) {
            all.push(piece.into());
            start = found.end();
        }
    }
    all.push(text.get(start..).into());
    Ok(all.into())
}
