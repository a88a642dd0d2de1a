//! Shows the progress of long operations: a bar on a terminal, otherwise a line every few seconds.

use indicatif::{HumanBytes, HumanCount, ProgressBar, ProgressStyle};
use std::io::{self, IsTerminal};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use txn::client::{MoveStep, MovedRange};

/// Interval between progress lines if standard error is not a terminal.
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// The progress display for an operation. It is removed when this value is dropped.
pub struct ProgressDisplay {
    bar: Option<ProgressBar>,
    reported: Mutex<Instant>,
}

impl ProgressDisplay {
    /// Starts a display. `total` is the final position, or `None` if unknown.
    pub fn new(total: Option<u64>) -> ProgressDisplay {
        let bar = io::stderr().is_terminal().then(|| match total {
            Some(total) => {
                let style = ProgressStyle::with_template("{bar:40} {percent}%, {msg}, {eta} left");
                let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
                ProgressBar::new(total).with_style(style)
            }
            None => {
                let style = ProgressStyle::with_template("{spinner} {msg} in {elapsed}");
                let style = style.unwrap_or_else(|_| ProgressStyle::default_spinner());
                ProgressBar::new_spinner().with_style(style)
            }
        });
        ProgressDisplay { bar, reported: Mutex::new(Instant::now()) }
    }

    /// Shows the current position with a message.
    pub fn update(&self, position: u64, message: impl Fn() -> String) {
        if let Some(bar) = &self.bar {
            bar.set_message(super::escape(&message()).into_owned());
            bar.set_position(position);
            return bar.tick();
        }
        let mut reported = self.reported.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if reported.elapsed() >= REPORT_EVERY {
            eprintln!("{}", message());
            *reported = Instant::now();
        }
    }

    /// Removes the display.
    pub fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        self.end();
    }
}

/// Describes the progress of a key range move.
pub fn of_move(done: &MovedRange) -> String {
    let activity = match done.step {
        MoveStep::Copying => "copying",
        MoveStep::Locked => "locked",
        MoveStep::Moved => "moved",
    };
    format!("{activity}: {} versions, {}", HumanCount(done.versions), HumanBytes(done.bytes))
}
