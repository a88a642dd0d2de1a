//! Progress and summary output for an import.

use super::write::Counts;
use crate::file::source::Progress;
use crate::key_order::Total;
use indicatif::{HumanCount, ProgressBar, ProgressStyle};
use std::collections::HashSet;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

/// How many keys are remembered in order to detect duplicates. They take 5 MB of memory.
const KEYS_MAX: usize = 400_000;

/// Counts rows and shows progress.
pub struct Report {
    /// Committed rows, counted from the beginning of the file unless they are sorted.
    pub committed: u64,
    /// The committed rows, broken down into inserted, replaced and unchanged.
    pub counts: Counts,
    /// Lines that repeat a key from an earlier line.
    pub repeats: Repeats,
    /// Set if the rows are committed in the order of their keys.
    pub sorted: Total,
    progress: Progress,
    /// The number of rows, if it is known from the start.
    rows: Option<u64>,
    /// The progress bar. `None` if standard error is not a terminal, in which case a line is
    /// printed every few seconds instead.
    bar: Option<ProgressBar>,
    each_batch: bool,
    /// The committed rows and the bytes read at the last message.
    printed: (u64, u64),
}

/// Detects lines that repeat a key from an earlier line.
#[derive(Debug, Default)]
pub struct Repeats {
    seen: HashSet<u64>,
    count: u64,
    /// The number of the first such line, and its description.
    first: Option<(u64, String)>,
}

impl Repeats {
    /// Adds the key hash of a line. `describe` is called only if no earlier repeat is known.
    pub fn note(&mut self, key: u64, line: u64, describe: impl FnOnce() -> String) {
        let is_new = if self.seen.len() < KEYS_MAX {
            self.seen.insert(key)
        } else {
            !self.seen.contains(&key)
        };
        if !is_new {
            if self.first.as_ref().is_none_or(|(first, _)| line < *first) {
                self.first = Some((line, describe()));
            }
            self.count += 1;
        }
    }

    /// Describes the repeated keys. Returns an empty string if there are none.
    pub fn remark(&self) -> String {
        let first = self.first.as_ref().map_or("", |(_, described)| described);
        let count = self.count;
        let at_least = if self.seen.len() < KEYS_MAX { "" } else { "at least " };
        match count {
            0 => String::new(),
            _ => {
                format!(
                    ", of which {at_least}{count} had the key of an earlier line (first: {first}),"
                )
            }
        }
    }
}

impl Report {
    /// Starts a report.
    pub fn new(progress: Progress, rows: Option<u64>, each_batch: bool) -> Report {
        let template = "{wide_bar} {percent}% of {total_bytes}, {msg}, {eta} left";
        let style = ProgressStyle::with_template(template);
        let bar = io::stderr().is_terminal().then(|| {
            let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
            ProgressBar::new(progress.total).with_style(style)
        });
        let counts = Counts::default();
        let repeats = Repeats::default();
        let sorted = Total::default();
        Report {
            committed: 0,
            counts,
            repeats,
            sorted,
            progress,
            rows,
            bar,
            each_batch,
            printed: (0, 0),
        }
    }

    /// Counts a committed batch.
    pub fn add(&mut self, counts: Counts) {
        self.committed += counts.rows();
        self.counts.add(counts);
        if self.each_batch {
            let mut out = io::stdout().lock();
            // Ignore errors: the import continues even if its output is closed.
            let _ = writeln!(out, "committed {}", self.committed).and_then(|()| out.flush());
        }
        self.draw();
    }

    /// Updates the progress bar, if there is one.
    pub fn draw(&self) {
        if let Some(bar) = &self.bar {
            // Each of these two calls can redraw the bar, so set the message before the position.
            bar.set_message(rows_and_rate(self.committed, bar.elapsed()));
            bar.set_position(self.position());
        }
    }

    /// The bytes of the file that are done. A sorted file is first read and then committed.
    fn position(&self) -> u64 {
        let share = |rows: &u64| self.progress.total as f64 * self.committed as f64 / *rows as f64;
        self.sorted
            .get()
            .or(self.rows.as_ref())
            .map_or(self.progress.read(), |rows| share(rows) as u64)
    }

    /// Prints the progress, if standard error is not a terminal and the import has advanced since
    /// the last message.
    pub fn print_progress(&mut self) {
        let now = (self.committed, self.progress.read());
        if self.bar.is_some() || std::mem::replace(&mut self.printed, now) == now {
            return;
        }
        if let Some(rows) = self.sorted.get().or(self.rows.as_ref()) {
            return eprintln!("{} of {rows} rows committed", self.committed);
        }
        let percent = (self.progress.read() * 100).checked_div(self.progress.total);
        let read =
            percent.map_or(String::new(), |percent| format!("{percent}% of the file read, "));
        eprintln!("{read}{} rows committed", self.committed);
    }

    /// Removes the progress bar.
    pub fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }

    /// Returns the import summary.
    pub fn summary(&self, table: &str, took: Duration, refused: u64) -> String {
        let committed = self.committed;
        let seconds = took.as_secs_f64();
        let rate = rate(committed, took);
        let Counts { inserted, replaced, unchanged } = self.counts;
        let unchanged =
            if unchanged > 0 { format!(", {unchanged} unchanged") } else { String::new() };
        format!(
            "imported {} into {table}{} in {seconds:.1} s ({rate:.0} rows/s): {inserted} \
             inserted, {replaced} replaced{unchanged}, {refused} rejected",
            command::output::plural(committed, "row"),
            self.repeats.remark()
        )
    }
}

/// The part of the progress line between the file size and the remaining time.
fn rows_and_rate(rows: u64, took: Duration) -> String {
    format!("{} rows, {} rows/s", HumanCount(rows), HumanCount(rate(rows, took) as u64))
}

/// Rows per second.
fn rate(rows: u64, took: Duration) -> f64 {
    rows as f64 / took.as_secs_f64().max(1e-6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_has_rows_and_their_rate() {
        let took = Duration::from_millis(2_500);
        assert_eq!(rows_and_rate(30_000, took), "30,000 rows, 12,000 rows/s");
        assert_eq!(rows_and_rate(0, Duration::ZERO), "0 rows, 0 rows/s");
    }

    #[test]
    fn repeated_keys_are_reported_with_the_first() {
        let mut repeats = Repeats::default();
        for (line, key) in [(2, 7), (3, 8), (5, 7), (4, 7)] {
            repeats.note(key, line, || format!("line {line}, id {key}"));
        }
        let expected = ", of which 2 had the key of an earlier line (first: line 4, id 7),";
        assert_eq!(repeats.remark(), expected);
        assert_eq!(Repeats::default().remark(), "");
    }
}
