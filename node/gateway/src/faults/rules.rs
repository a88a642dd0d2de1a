//! Rules that determine which requests get which fault.

use super::{Subject, Writes};
use parking_lot::Mutex;
use rand::RngExt;
use std::fmt;
use std::num::NonZeroU64;
use std::time::Duration;
use truetime::SeededRng;
use truetime::spec::parse_duration;

/// The calls that support fault injection, namely those in `google.spanner.v1`.
pub(super) const CALLS: &[&str] = &[
    "BatchCreateSessions",
    "BatchWrite",
    "BeginTransaction",
    "Commit",
    "CreateSession",
    "DeleteSession",
    "ExecuteBatchDml",
    "ExecuteSql",
    "ExecuteStreamingSql",
    "GetSession",
    "ListSessions",
    "PartitionQuery",
    "PartitionRead",
    "Read",
    "Rollback",
    "StreamingRead",
];
/// The calls that a conflict can abort.
const ABORTABLE: &[&str] = &[
    "BeginTransaction",
    "Commit",
    "ExecuteBatchDml",
    "ExecuteSql",
    "ExecuteStreamingSql",
    "Read",
    "StreamingRead",
];

/// A rule from the faults file. It determines which requests get which fault.
#[derive(Debug)]
pub(super) struct Rule {
    /// The 1-based line number where the rule starts, or 0 if it is not from a file.
    pub line: usize,
    /// The call that the rule applies to. `None` matches any call.
    pub call: Option<&'static str>,
    /// The database's API name. `None` matches any database.
    pub database: Option<String>,
    pub action: Action,
    pub counter: Mutex<Counter>,
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The transaction is aborted, and the client gets `ABORTED`.
    Abort,
    /// The request does not run, and the client gets `UNAVAILABLE`.
    Unavailable,
    /// The request runs after the given delay.
    Delay(Duration),
    /// The stream ends with `UNAVAILABLE` after its first message.
    BreakStream,
    /// The commit succeeds, and the client gets `UNAVAILABLE`.
    LoseAnswer,
}

/// Counts the requests that match a rule, and decides which of them get its fault.
#[derive(Debug)]
pub(super) struct Counter {
    seen: u64,
    which: Which,
}

/// Selects which of a rule's matching requests get its fault.
#[derive(Debug)]
pub(super) enum Which {
    /// The requests with these numbers, counted from 1.
    Nth(Vec<NonZeroU64>),
    /// Every n-th request.
    Every(NonZeroU64),
    /// Each request, with the given probability.
    Random(f64, SeededRng),
}

impl Rule {
    /// Whether a request matches the rule, so that the rule counts it.
    pub fn fits(&self, request: &Subject<'_>) -> bool {
        let is_within = |database: &String| {
            let rest = request.resource.strip_prefix(database.as_str());
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        self.call.is_none_or(|call| call == request.call)
            && self.database.as_ref().is_none_or(is_within)
            && self.action.fits(request)
    }
}

impl Counter {
    pub fn new(which: Which) -> Counter {
        Counter { seen: 0, which }
    }

    /// Counts a request. Returns its number if it gets the fault.
    pub fn count(&mut self) -> Option<u64> {
        self.seen += 1;
        let seen = self.seen;
        let is_hit = match &mut self.which {
            Which::Nth(numbers) => numbers.iter().any(|number| number.get() == seen),
            Which::Every(step) => seen.is_multiple_of(step.get()),
            Which::Random(probability, random) => random.random_bool(*probability),
        };
        is_hit.then_some(seen)
    }
}

impl Action {
    /// Parses an action, for example `abort` or `delay=200ms`.
    ///
    /// # Errors
    /// Returns a message that lists the known actions.
    pub fn parse(text: &str) -> Result<Action, String> {
        if let Some(time) = text.strip_prefix("delay=") {
            return Action::delay(time);
        }
        match text {
            "abort" => Ok(Action::Abort),
            "unavailable" => Ok(Action::Unavailable),
            "break-stream" => Ok(Action::BreakStream),
            "lose-answer" => Ok(Action::LoseAnswer),
            _ => Err(format!(
                "unknown action `{text}`; the actions are abort, unavailable, break-stream, \
                 lose-answer and delay=TIME"
            )),
        }
    }

    /// Parses the duration of a delay.
    ///
    /// # Errors
    /// Returns a message with an example.
    pub fn delay(time: &str) -> Result<Action, String> {
        let example = "write a number and a unit, for example 200ms";
        let parsed = parse_duration(time).map(Action::Delay);
        parsed.ok_or_else(|| format!("invalid delay `{time}`; {example}"))
    }

    /// The calls that this fault can apply to.
    pub fn calls(self) -> &'static [&'static str] {
        match self {
            Action::Unavailable | Action::Delay(_) => CALLS,
            Action::Abort => ABORTABLE,
            Action::BreakStream => &["ExecuteStreamingSql", "StreamingRead"],
            Action::LoseAnswer => &["Commit"],
        }
    }

    /// Whether the request runs, but the client gets no answer or only a part of it.
    pub fn loses_answer(self) -> bool {
        matches!(self, Action::BreakStream | Action::LoseAnswer)
    }

    /// Whether this fault can apply to a request.
    pub fn fits(self, request: &Subject<'_>) -> bool {
        self.calls().contains(&request.call)
            && !(self == Action::Abort && request.writes == Writes::Nothing)
            && !(self.loses_answer() && request.is_repeated)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Abort => f.write_str("abort"),
            Action::Unavailable => f.write_str("unavailable"),
            Action::Delay(time) => write!(f, "delay={time:?}"),
            Action::BreakStream => f.write_str("break-stream"),
            Action::LoseAnswer => f.write_str("lose-answer"),
        }
    }
}
