//! Injects errors, delays and lost responses, so that applications can test their retry logic.
//!
//! ```text
//!   request ─▶ service ─┬─ no fault, delay ───────────▶ gateway ─▶ answer
//!                       ├─ abort, unavailable ────────▶ error
//!                       └─ break-stream, lose-answer ─▶ gateway ─▶ error after the first message,
//!                                                                  or in place of the answer
//! ```
//!
//! A fault comes from one of the [`rules`] in a [`file`], or from the request's [`HEADER`] header.
//! Each rule counts the requests that are eligible for its fault, so a program that sends the same
//! requests in the same order gets the same faults.
//!
//! If a call's response was dropped, the response to its retry is never dropped, so the client can
//! make progress.

mod file;
mod rules;
mod service;

use crate::convert::failure;
use crate::session::calls::call_id;
use bytes::Bytes;
use parking_lot::Mutex;
use rand::SeedableRng;
use rules::{Action, Counter, Rule, Which};
use std::collections::VecDeque;
use std::path::Path;
use tonic::Status;
use tonic::metadata::MetadataMap;
use truetime::SeededRng;

pub(crate) use service::FaultService;

/// The request header that triggers a fault, for example `abort` or `delay=200ms`.
const HEADER: &str = "x-meridian-fault";
/// The log target.
const LOG: &str = "faults";
/// How many recent call ids are kept in order to recognise retries.
const CALLS_KEPT: usize = 1_000;

/// The configuration and state of a gateway's fault injection.
#[derive(Debug, Default)]
pub struct Faults {
    rules: Vec<Rule>,
    /// The ids of recent calls for which a header requested a fault, or whose answer was dropped.
    calls: Mutex<VecDeque<String>>,
}

/// The properties of a request that determine whether it gets a fault.
#[derive(Clone, Copy, Debug)]
struct Subject<'r> {
    /// The call name, one of [`rules::CALLS`].
    call: &'static str,
    /// The name of a database, or of a session in it.
    resource: &'r str,
    writes: Writes<'r>,
    /// Whether the request retries a call whose answer was dropped, or whose header caused a fault.
    is_repeated: bool,
}

/// A request's read-write transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Writes<'r> {
    /// The request has no read-write transaction.
    Nothing,
    /// The request begins the transaction.
    New,
    /// An earlier request began the transaction with this id.
    In(&'r Bytes),
}

/// A fault to inject into a request.
#[derive(Debug)]
struct Fault {
    action: Action,
    /// The call name.
    call: &'static str,
    /// The rule or header that triggered the fault.
    source: String,
}

impl Faults {
    /// Reads a rules file. With [`Faults::default`], only headers cause faults.
    ///
    /// # Errors
    /// Returns a message for the user that starts with the path, followed by the line number if a
    /// rule is invalid.
    pub fn read(path: &Path) -> Result<Faults, String> {
        let name = path.display();
        let text = std::fs::read_to_string(path).map_err(|error| format!("{name}: {error}"))?;
        let rules = file::parse(&text).map_err(|error| format!("{name}:{error}"))?;
        Ok(Faults { rules, ..Faults::default() })
    }

    /// Adds a rule that aborts about one commit in twenty, like `--enable_fault_injection` of
    /// Google's emulator. The same requests get the same aborts.
    #[must_use]
    pub fn with_random_aborts(mut self) -> Faults {
        let counter = Counter::new(Which::Random(0.05, SeededRng::seed_from_u64(0))).into();
        let rule =
            Rule { line: 0, call: Some("Commit"), database: None, action: Action::Abort, counter };
        self.rules.push(rule);
        self
    }

    /// Counts a request, and chooses its fault. A fault in the header takes precedence. Otherwise
    /// the first rule that selects the request wins.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the header names an unknown fault.
    fn choose(
        &self,
        mut request: Subject<'_>,
        metadata: &MetadataMap,
    ) -> Result<Option<Fault>, Status> {
        let id = call_id(metadata);
        let mut calls = self.calls.lock();
        request.is_repeated |= id.as_ref().is_some_and(|id| calls.contains(id));
        let call = request.call;
        let requested = header(metadata)?;
        let requested = requested.filter(|action| !request.is_repeated && action.fits(&request));
        let mut fault = requested.map(|action| Fault { action, call, source: HEADER.to_owned() });
        for rule in self.rules.iter().filter(|rule| rule.fits(&request)) {
            // Each rule counts the request, even if the request already has a fault.
            let number = rule.counter.lock().count();
            if let Some(number) = number
                && fault.is_none()
            {
                let source = match rule.line {
                    0 => format!("--enable_fault_injection, request {number}"),
                    line => format!("line {line}, request {number}"),
                };
                fault = Some(Fault { action: rule.action, call, source });
            }
        }
        if let (Some(id), Some(fault)) = (id, &fault)
            && (requested.is_some() || fault.action.loses_answer())
        {
            if calls.len() >= CALLS_KEPT {
                calls.pop_front();
            }
            calls.push_back(id);
        }
        Ok(fault)
    }
}

/// Returns the fault requested by the request header, if any.
///
/// # Errors
/// `INVALID_ARGUMENT` if the fault is unknown.
fn header(metadata: &MetadataMap) -> Result<Option<Action>, Status> {
    let Some(value) = metadata.get(HEADER) else { return Ok(None) };
    let action = Action::parse(value.to_str().unwrap_or_default());
    action.map(Some).map_err(|wrong| failure::invalid(format!("{HEADER}: {wrong}")))
}

impl Fault {
    /// The error message for the client.
    fn message(&self) -> String {
        format!("Fault on request: {}", self.action)
    }

    fn log(&self) {
        tracing::info!(target: LOG, "{}: {} ({})", self.call, self.action, self.source);
    }

    /// Logs the fault, and returns the error for the client.
    fn unavailable(&self) -> Status {
        self.log();
        Status::unavailable(self.message())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const SHOP: &str = "projects/p/instances/i/databases/shop";

    fn faults(file: &str) -> Faults {
        Faults { rules: file::parse(file).expect("valid"), ..Faults::default() }
    }

    fn commit(resource: &str) -> Subject<'_> {
        Subject { call: "Commit", resource, writes: Writes::New, is_repeated: false }
    }

    /// Submits the same request `count` times, and returns the fault that each one gets.
    fn actions(faults: &Faults, request: Subject<'_>, count: usize) -> Vec<Option<Action>> {
        let choose = |_| {
            let fault = faults.choose(request, &MetadataMap::new()).expect("no header");
            fault.map(|fault| fault.action)
        };
        (0..count).map(choose).collect()
    }

    #[test]
    fn each_rule_counts_all_of_its_requests() {
        let faults = faults(
            "[[fault]]\ncall = 'Commit'\nnth = [1, 4]\naction = 'abort'\n\
             [[fault]]\ncall = 'any'\nevery = 2\naction = 'unavailable'",
        );
        let abort = Some(Action::Abort);
        let unavailable = Some(Action::Unavailable);
        let expected = [abort, unavailable, None, abort, None, unavailable];
        assert_eq!(actions(&faults, commit(SHOP), 6), expected);
    }

    #[test]
    fn a_seed_repeats_its_faults() {
        let draw = |seed: u64| {
            let rule = "call = 'Commit'\naction = 'abort'\nprobability = 0.5";
            let faults = faults(&format!("[[fault]]\n{rule}\nseed = {seed}"));
            actions(&faults, commit(SHOP), 1_000)
        };
        assert_eq!(draw(1), draw(1));
        assert_ne!(draw(1), draw(2));
        let hits = draw(1).iter().flatten().count();
        assert!((400..600).contains(&hits), "{hits} of 1,000");
    }

    #[test]
    fn a_rule_counts_only_requests_that_can_have_its_fault() {
        let rule = "call = 'any'\nnth = 1\naction = 'abort'";
        let faults = faults(&format!("[[fault]]\n{rule}\ndatabase = '{SHOP}'"));
        let session = format!("{SHOP}/sessions/s");
        let other = format!("{SHOP}2/sessions/s");
        let read_only = Subject { writes: Writes::Nothing, ..commit(&session) };
        for request in [read_only, commit(&other)] {
            assert!(actions(&faults, request, 2).iter().all(Option::is_none), "{request:?}");
        }
        assert_eq!(actions(&faults, commit(&session), 2), [Some(Action::Abort), None]);
    }

    #[test]
    fn a_lost_answer_is_not_lost_again() {
        let faults = faults("[[fault]]\ncall = 'Commit'\nevery = 1\naction = 'lose-answer'");
        let repeated = Subject { is_repeated: true, ..commit(SHOP) };
        assert_eq!(actions(&faults, commit(SHOP), 1), [Some(Action::LoseAnswer)]);
        assert!(actions(&faults, repeated, 2).iter().all(Option::is_none));
    }

    #[test]
    fn a_header_hits_the_first_attempt_of_a_call() {
        let faults = Faults::default();
        let choose = |fault: &'static str, id: &'static str| {
            let mut metadata = MetadataMap::new();
            metadata.insert(HEADER, fault.parse().expect("ASCII"));
            metadata.insert("x-goog-spanner-request-id", id.parse().expect("ASCII"));
            let chosen = faults.choose(commit(SHOP), &metadata);
            chosen.map(|fault| fault.map(|fault| fault.action))
        };
        let delay = Some(Action::Delay(Duration::from_millis(200)));
        assert_eq!(choose("delay=200ms", "1.a.1.1.7.1").expect("valid"), delay);
        assert_eq!(choose("delay=200ms", "1.a.1.1.7.2").expect("valid"), None);
        assert_eq!(choose("delay=200ms", "1.a.1.1.8.1").expect("valid"), delay);
        assert_eq!(choose("break-stream", "1.a.1.1.9.1").expect("valid"), None, "not for commits");
        let wrong = choose("abrt", "1.a.1.1.9.1").expect_err("unknown");
        assert_eq!(wrong.code(), tonic::Code::InvalidArgument);
        assert!(wrong.message().contains("the actions are abort"), "{wrong}");
    }
}
