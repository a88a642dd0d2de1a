//! Checks that a sequence gives each number once, and in the order of time (C4, G15, K15).
//!
//! `setval` moves the sequence to a stretch of numbers that no other call names.

use crate::cast::Cast;
use crate::fronts::Stop;
use crate::fronts::port::Client;
use sim::history::Violation;
use std::ops::Range;
use std::time::Duration;

/// The numbers in a stretch.
const STRETCH: u64 = 1_000_000;

/// The calls so far, each with the time that it has taken.
#[derive(Default)]
pub struct Serials {
    drawn: Vec<(u64, Range<Duration>)>,
    /// The calls of `setval`. A failed one never ends.
    set: Vec<Range<Duration>>,
}

impl Cast<'_> {
    /// Draws some numbers, after `setval` if the transaction `sets`.
    pub(super) async fn draw_numbers(
        &self,
        client: &mut Client,
        sets: bool,
        pause: Duration,
    ) -> Result<(), Stop> {
        if sets {
            let known = self.journal.borrow().serials.set.len();
            self.journal.borrow_mut().serials.set.push(self.universe.elapsed()..Duration::MAX);
            // Later calls name lower stretches too.
            let first = stretch_of(known) * STRETCH;
            client.ask(&[&format!("SELECT setval('serials', {first})")]).await?;
            self.journal.borrow_mut().serials.set[known].end = self.universe.elapsed();
        }
        for _ in 0..4 {
            let began = self.universe.elapsed();
            let number = client.value("SELECT nextval('serials')").await?;
            let number = number.parse().map_err(|_| Stop::Wrong(format!("{number} was drawn")))?;
            self.journal.borrow_mut().serials.drawn.push((number, began..self.universe.elapsed()));
            self.pause(pause).await;
        }
        Ok(())
    }
}

fn stretch_of(call: usize) -> u64 {
    1 + (call as u64 ^ 1)
}

impl Serials {
    pub fn check(&self) -> Result<(), Violation> {
        let wrong = |text: String| Err(Violation::new("serials", "K15", text));
        for (index, (number, call)) in self.drawn.iter().enumerate() {
            let stretch = number / STRETCH;
            let setting = (0..self.set.len()).find(|call| stretch_of(*call) == stretch);
            let set_by = setting.map_or(Duration::ZERO, |call| self.set[call].end);
            if self.set.iter().any(|later| set_by < later.start && later.end < call.start) {
                return wrong(format!("{number} was drawn after setval had left its stretch"));
            }
            // The list is in the order of the ends.
            for (earlier, its_call) in &self.drawn[..index] {
                let is_later = earlier / STRETCH == stretch && its_call.end < call.start;
                if earlier == number || is_later && earlier > number {
                    return wrong(format!("{number} was drawn after {earlier}"));
                }
            }
        }
        Ok(())
    }
}
