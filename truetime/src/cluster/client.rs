//! A client takes its bound from the servers (T13).

use super::bounds::{Answers, Bounds, Range};
use super::{CLIENT_LIFE_NS, LIFE_NS, Trial, WIDENING_PPM};
use crate::Interval;
use crate::plants;

/// What a client knows about the time.
#[derive(Clone, Debug, Default)]
pub struct ClientTime {
    answers: Answers,
    /// Why the last question got no interval.
    failure: Option<String>,
    /// The answer to an earlier question is void.
    awake_since_ns: u64,
    /// Only a simulation sets this.
    pub trial: Trial,
}

impl ClientTime {
    fn widening_ppm(&self) -> u64 {
        if self.trial.has(plants::CLIENT_TOO_NARROW) { 700 } else { WIDENING_PPM }
    }

    /// Takes the result of [`ServerTime::for_client`](super::ServerTime::for_client).
    pub fn answered(&mut self, asked_ns: u64, answer: Interval, local_ns: u64) {
        if asked_ns < self.awake_since_ns {
            return;
        }
        let ends =
            [answer.earliest(), answer.latest()].map(|end| end.micros().saturating_mul(1_000));
        let life_ns =
            if self.trial.has(plants::CLIENT_OUTLASTS) { LIFE_NS } else { CLIENT_LIFE_NS };
        self.answers
            .add(Range::new(ends, [asked_ns, local_ns], self.widening_ppm(), life_ns), local_ns);
        self.failure = None;
    }

    /// Forgets all answers, because the oscillator has stood still.
    pub fn interrupted(&mut self, local_ns: u64) {
        (self.answers, self.awake_since_ns) = (Answers::default(), local_ns);
    }

    /// Notes why no server has told the time.
    pub fn failed(&mut self, reason: String) {
        self.failure = Some(reason);
    }

    /// The bounds from now on.
    pub fn bounds(&self, local_ns: u64) -> Bounds {
        let cause = self.failure.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
        let lack = format!("no server has told the time for two seconds{cause}");
        Bounds::new(local_ns, self.widening_ppm(), |at_ns| self.answers.best(at_ns), lack)
    }
}
