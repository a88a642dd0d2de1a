//! Parses the TOML file of fault injection rules.

use super::rules::{Action, CALLS, Counter, Rule, Which};
use crate::names::DatabaseName;
use parking_lot::Mutex;
use rand::SeedableRng;
use serde::Deserialize;
use std::num::NonZeroU64;
use toml::Spanned;
use truetime::SeededRng;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    fault: Vec<Spanned<Entry>>,
}

/// A `[[fault]]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    /// The name of a call, or `any`.
    call: Spanned<String>,
    database: Option<Spanned<String>>,
    nth: Option<Numbers>,
    every: Option<NonZeroU64>,
    probability: Option<f64>,
    /// The seed for `probability`.
    #[serde(default)]
    seed: u64,
    action: Option<Spanned<String>>,
    delay: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "invalid numbers; write a number from 1, or a list of them")]
enum Numbers {
    One(NonZeroU64),
    Several(Vec<NonZeroU64>),
}

/// An error's byte offset in the file, and its message.
type Wrong = (usize, String);

/// Parses the file contents.
///
/// # Errors
/// Returns the line number and a message for the user, such as `3: unknown call …`.
pub(super) fn parse(text: &str) -> Result<Vec<Rule>, String> {
    let line = |at: usize| 1 + text[..at.min(text.len())].matches('\n').count();
    let file: Result<File, toml::de::Error> = toml::from_str(text);
    let file = file.map_err(|error| {
        let at = error.span().map_or(0, |span| span.start);
        // The parser calls a TOML key a "field", but users know it as a "key".
        format!("{}: {}", line(at), error.message().replacen(" field ", " key ", 1))
    })?;
    let check = |entry: Spanned<Entry>| {
        let at = entry.span().start;
        let rule = rule(entry.into_inner(), at, line(at));
        rule.map_err(|(at, what)| format!("{}: {what}", line(at)))
    };
    file.fault.into_iter().map(check).collect()
}

/// Checks a `[[fault]]` table, and converts it to a rule. The table begins at byte offset `at`, on
/// line `line`.
fn rule(entry: Entry, at: usize, line: usize) -> Result<Rule, Wrong> {
    let name: &str = entry.call.get_ref();
    let call = CALLS.iter().copied().find(|known| *known == name);
    if call.is_none() && name != "any" {
        let message = format!("unknown call `{name}`; the calls are any, {}", CALLS.join(", "));
        return Err((entry.call.span().start, message));
    }
    let (action, index) = match (&entry.action, &entry.delay) {
        (Some(name), None) => (Action::parse(name.get_ref()), name.span().start),
        (None, Some(time)) => (Action::delay(time.get_ref()), time.span().start),
        _ => return Err((at, "a fault needs either action or delay".to_owned())),
    };
    let action = action.map_err(|message| (index, message))?;
    if let Some(call) = call.filter(|call| !action.calls().contains(call)) {
        let calls = action.calls().join(", ");
        return Err((index, format!("{call} cannot have the fault {action}; it is for {calls}")));
    }
    let which = match (entry.nth, entry.every, entry.probability) {
        (Some(Numbers::One(number)), None, None) => Which::Nth(vec![number]),
        (Some(Numbers::Several(numbers)), None, None) => Which::Nth(numbers),
        (None, Some(step), None) => Which::Every(step),
        (None, None, Some(probability)) if (0.0..=1.0).contains(&probability) => {
            Which::Random(probability, SeededRng::seed_from_u64(entry.seed))
        }
        (None, None, Some(probability)) => {
            return Err((at, format!("probability {probability} is not between 0 and 1")));
        }
        _ => return Err((at, "a fault needs one of nth, every and probability".to_owned())),
    };
    let database = entry.database.map(|name| {
        let known = DatabaseName::parse(name.get_ref()).map(|name| name.to_string());
        known.map_err(|status| (name.span().start, status.message().to_owned()))
    });
    let database = database.transpose()?;
    let counter = Mutex::new(Counter::new(which));
    Ok(Rule { line, call, database, action, counter })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_faults() {
        let text = "# Comment\n[[fault]]\ncall = 'Commit'\nnth = 2\naction = 'lose-answer'\n\n\
                    [[fault]]\ncall = 'any'\nprobability = 0.1\nseed = 7\ndelay = '1.5s'\n\
                    database = 'projects/p/instances/i/databases/d'\n";
        let rules = parse(text).expect("valid");
        let found: Vec<_> = rules.iter().map(|rule| (rule.line, rule.call, rule.action)).collect();
        let delay = Action::Delay(std::time::Duration::from_millis(1_500));
        assert_eq!(found, [(2, Some("Commit"), Action::LoseAnswer), (7, None, delay)]);
        assert!(rules[0].database.is_none() && rules[1].database.is_some());
        assert!(parse("").expect("valid").is_empty());
    }

    #[test]
    fn the_example_in_the_documents_is_valid() {
        let page = include_str!("../../../../docs/use/cloud-spanner.md");
        let example = page.split("```toml\n").nth(1).and_then(|rest| rest.split("```").next());
        assert_eq!(parse(example.expect("an example")).expect("valid").len(), 3);
    }

    #[test]
    fn an_error_has_a_line_and_the_known_names() {
        let fault = |rest: &str| format!("[[fault]]\ncall = 'Commit'\n{rest}");
        for (text, line, words) in [
            ("\n[[faults]]".to_owned(), 2, "unknown key `faults`, expected `fault`"),
            (fault("nht = 1"), 3, "unknown key `nht`, expected one of `call`, `database`, `nth`"),
            ("[[fault]]\nnth = 1".to_owned(), 1, "missing key `call`"),
            ("[[fault]]\ncall = 'Comit'".to_owned(), 2, "unknown call `Comit`; the calls are any"),
            (fault("nth = 1\naction = 'abrt'"), 4, "unknown action `abrt`; the actions are abort"),
            (fault("nth = 1\ndelay = 'soon'"), 4, "invalid delay `soon`"),
            (fault("nth = 1\naction = 'break-stream'"), 4, "Commit cannot have the fault"),
            (fault("nth = 1"), 1, "either action or delay"),
            (fault("action = 'abort'"), 1, "one of nth, every and probability"),
            (fault("action = 'abort'\nnth = 0"), 4, "write a number from 1"),
            (fault("action = 'abort'\nprobability = 2.0"), 1, "not between 0 and 1"),
            (fault("action = 'abort'\nevery = 1\ndatabase = 'd'"), 5, "projects/PROJECT"),
            (fault("nth = 1\nnth = 2"), 4, "duplicate key"),
        ] {
            let error = parse(&text).expect_err(&text);
            assert!(error.starts_with(&format!("{line}: ")), "{text}\n{error}");
            assert!(error.contains(words), "{text}\n{error}");
        }
    }
}
