//! Compiles regular expressions, and keeps the most recent ones of each thread.
//!
//! Compiling takes far longer than matching, and most statements use the same few patterns for all
//! rows. The cache changes no result.

use super::re2;
use super::sequence::Sequence;
use regex::Error;
use regex::bytes::{Regex, RegexBuilder};
use std::cell::RefCell;
use std::rc::Rc;

/// The size up to which a compiled pattern is small. Larger ones can take about 10 MiB.
const SMALL_BYTES_MAX: usize = 256 << 10;
/// How many small patterns a large one counts as.
const LARGE_WEIGHT: usize = 16;
/// The number of small patterns that a thread keeps.
const WEIGHT_MAX: usize = 64;

/// How a pattern is written, and what it matches.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Syntax {
    /// RE2, for a STRING.
    Re2Text,
    /// RE2, for BYTES.
    Re2Bytes,
    /// That of the `regex` crate, for a STRING. `\d` and `\w` match more than ASCII.
    Unicode,
}

struct Compiled {
    source: Box<[u8]>,
    syntax: Syntax,
    weight: usize,
    regex: Rc<Regex>,
}

/// Returns the compiled pattern. In a STRING, an empty match can lie within a character.
///
/// # Errors
/// The reason why the pattern is invalid.
pub(crate) fn compiled(source: &[u8], syntax: Syntax) -> Result<Rc<Regex>, String> {
    thread_local! {
        /// The oldest pattern comes first.
        static RECENT: RefCell<Vec<Compiled>> = const { RefCell::new(Vec::new()) };
    }
    RECENT.with_borrow_mut(|recent| {
        if let Some(known) = recent.iter().rfind(|of| of.syntax == syntax && *of.source == *source)
        {
            return Ok(known.regex.clone());
        }
        let (regex, weight) = compile(source, syntax).map_err(|error| reason(&error))?;
        let regex = Rc::new(regex);
        recent.push(Compiled { source: source.into(), syntax, weight, regex: regex.clone() });
        while recent.iter().map(|of| of.weight).sum::<usize>() > WEIGHT_MAX {
            recent.remove(0);
        }
        Ok(regex)
    })
}

/// Returns the compiled pattern, and its weight in the cache.
fn compile(source: &[u8], syntax: Syntax) -> Result<(Regex, usize), Error> {
    let is_text = syntax != Syntax::Re2Bytes;
    let mut builder = match syntax {
        Syntax::Unicode => RegexBuilder::new(&String::from_utf8_lossy(source)),
        _ => RegexBuilder::new(&re2::translate(Sequence { bytes: source, is_text })),
    };
    builder.unicode(is_text);
    if source.len() <= SMALL_BYTES_MAX {
        match builder.clone().size_limit(SMALL_BYTES_MAX).dfa_size_limit(SMALL_BYTES_MAX).build() {
            Err(Error::CompiledTooBig(_)) => {}
            small => return Ok((small?, 1)),
        }
    }
    Ok((builder.build()?, LARGE_WEIGHT))
}

/// Returns the last line of an error. The earlier lines show the translated pattern.
fn reason(error: &Error) -> String {
    error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_patterns_are_compiled_once() {
        let get = |number: usize, syntax| compiled(number.to_string().as_bytes(), syntax).unwrap();
        let all: Vec<_> = (0..WEIGHT_MAX).map(|number| get(number, Syntax::Re2Text)).collect();
        for (number, first) in all.iter().enumerate() {
            assert!(Rc::ptr_eq(first, &get(number, Syntax::Re2Text)), "{number}");
        }
        // Another syntax needs its own entry, which displaces the oldest.
        assert!(!Rc::ptr_eq(&all[1], &get(1, Syntax::Re2Bytes)));
        assert!(!Rc::ptr_eq(&all[0], &get(0, Syntax::Re2Text)));
    }
}
