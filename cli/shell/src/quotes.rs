//! Judges `"name"`, which is a column in other databases, but a string in GoogleSQL.
//!
//! The binder reports such a string if a column of that name is in scope. A script stops there,
//! unless a string is usual in that place. The prompt warns, and asks before a change.

use sql::catalog::quoted_name;
use sql::{Code, Error, Literal, Value};
use sql::{Place, QuoteJudge};
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// What a column's name in double quotes leads to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    Warn,
    /// The statement stops after the warning, so that the prompt can ask.
    Ask,
    /// The statement is refused, unless a string is usual in that place.
    Refuse,
}

/// The judge of one statement.
pub struct Judge(Mutex<State>);

struct State {
    policy: Policy,
    /// The strings that have had their warning.
    warned: BTreeSet<String>,
    /// Why the statement must not run.
    objection: Option<Error>,
}

impl Judge {
    pub fn new(policy: Policy) -> Judge {
        Judge(Mutex::new(State { policy, warned: BTreeSet::new(), objection: None }))
    }

    /// Whether the statement has stopped for a question. Its next run then does not stop.
    pub fn take_question(&self) -> bool {
        let mut state = self.state();
        let is_asked = state.policy == Policy::Ask && state.objection.take().is_some();
        if is_asked {
            state.policy = Policy::Warn;
        }
        is_asked
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl QuoteJudge for Judge {
    fn other_names(&self, string: &str, place: Place) -> Vec<String> {
        if place == Place::Compared || is_like_a_heading(string) {
            import::column_names(string)
        } else {
            Vec::new()
        }
    }

    fn note(&self, string: &str, column: &str, place: Place) {
        let mut state = self.state();
        let (column, literal) = (quoted_name(column), Value::String(string.to_owned()));
        let message = format!("\"{string}\" is a string here, not a column");
        let hint =
            format!("write {column} for the column, or {} for the string", Literal(&literal));
        let is_refused = state.policy == Policy::Refuse && place != Place::Usual;
        if !is_refused && state.warned.insert(string.to_owned()) {
            eprintln!("meridian: warning: {message}; {hint}");
        }
        if is_refused || state.policy == Policy::Ask {
            state.objection.get_or_insert(Error::new(Code::NotAllowed, message).with_hint(hint));
        }
    }

    fn verdict(&self) -> Result<(), Error> {
        self.state().objection.clone().map_or(Ok(()), Err)
    }
}

/// Whether a string looks like `Price (€)`, unlike a pattern, a path of JSON or a prefix: `name: `.
fn is_like_a_heading(string: &str) -> bool {
    let unit = ["% ", "$ ", "€ ", "£ "].iter().find_map(|unit| string.strip_prefix(unit));
    let string = unit.or(string.strip_suffix(" %")).unwrap_or(string);
    string.starts_with(|first: char| first.is_alphanumeric() || first == '#')
        && string.ends_with(|last: char| last.is_alphanumeric() || ")]?#.$€£".contains(last))
}
