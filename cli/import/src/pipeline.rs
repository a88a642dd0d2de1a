//! Writes several batches concurrently, and reports them in file order.
//!
//! Unless the rows are sorted, the reported ones are a prefix of the file. Lines with the same key
//! must be written in their order, so a batch waits for any running batch that writes one of its keys.

use crate::batches::{Batch, Batches, FileRow, hash_of};
use crate::file::rows::{ReadError, RejectedRow};
use crate::full_message;
use crate::rejects::Rejects;
use crate::report::Report;
use crate::write::{Writer, Written};
use command::exit::Exit;
use command::interrupt;
use futures::StreamExt;
use futures::stream::FuturesOrdered;
use sql::Error;
use std::collections::{HashSet, VecDeque};
use std::time::Duration;
use tokio::time::{Instant, interval_at};

/// Number of concurrent batches.
const BATCHES_AT_ONCE: usize = 6;
/// The same for sorted batches, which are larger.
const SORTED_AT_ONCE: usize = 3;
/// Interval between two drawings of the progress bar.
pub const DRAW_EVERY: Duration = Duration::from_millis(200);
/// Interval between progress messages if standard error is not a terminal.
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// Why an import ended.
pub enum Ended {
    /// The whole file was read, and all rows are committed, except those written to `--rejects`.
    AtEnd,
    /// Ctrl-C was pressed.
    Stopped,
    /// The rest of the file cannot be read, or a row is invalid. All earlier batches are committed.
    Unreadable(ReadError),
    /// The database rejected a row of a sorted batch.
    RefusedRow(RejectedRow),
    /// The file for rejected rows cannot be written.
    NoRejects(std::io::Error),
    /// The database rejected a batch. `rows` (numbered from 1) and `lines` give its position in the
    /// file.
    Refused { rows: (u64, u64), lines: (u64, u64), error: Error, is_alone: bool },
}

impl Ended {
    /// Returns an error, unless the import has reached the end of the file. `again` is a warning,
    /// if a second run would not continue the import.
    pub fn check(
        self,
        shown: &str,
        report: &Report,
        again: Option<&str>,
        can_reject: bool,
    ) -> Result<(), Exit> {
        let hint = if can_reject {
            "\nHint: --rejects FILE collects rejected rows and continues"
        } else {
            ""
        };
        let committed = report.committed;
        let is_sorted = report.sorted.get().is_some();
        let order = match self {
            Ended::Refused { .. } | Ended::RefusedRow(_) if is_sorted => " from all over the file",
            _ => "",
        };
        let later = match &self {
            Ended::Refused { is_alone: false, .. } => {
                format!(", and possibly up to {} later batches", BATCHES_AT_ONCE - 1)
            }
            _ => String::new(),
        };
        let warning = again.filter(|_| committed > 0 || !later.is_empty());
        let warning = warning.map_or(String::new(), |warning| format!("; {warning}"));
        let (noun, verb) = if committed == 1 { ("row", "was") } else { ("rows", "were") };
        let committed_note = format!("{committed} {noun}{order} {verb} committed{later}{warning}");
        Err(match self {
            Ended::AtEnd => return Ok(()),
            Ended::Stopped => Exit::Interrupted(format!(
                "import interrupted after {committed} committed rows; {}",
                again.unwrap_or("run the same command again to continue")
            )),
            Ended::Unreadable(ReadError::File(error)) => {
                Exit::failed(format!("{shown}: {error}\n{committed_note}"))
            }
            Ended::Unreadable(ReadError::Row(rejected)) | Ended::RefusedRow(rejected) => {
                Exit::failed(format!("{}\n{committed_note}{hint}", rejected.describe(shown)))
            }
            Ended::NoRejects(error) => {
                Exit::failed(format!("--rejects: {error}\n{committed_note}"))
            }
            Ended::Refused { error, .. } if is_sorted => {
                Exit::failed(format!("{shown}: {}\n{committed_note}", full_message(&error)))
            }
            Ended::Refused { rows, lines, error, .. } => Exit::failed(format!(
                "{shown}, rows {} to {} (lines {} to {}): {}\n{committed_note}{hint}",
                rows.0,
                rows.1,
                lines.0,
                lines.1,
                full_message(&error)
            )),
        })
    }
}

/// A finished batch, either written or rejected, from the `running` queue in [`Pipeline::run`].
struct FinishedBatch {
    rows: u64,
    lines: (u64, u64),
    result: Result<Written, Error>,
}

pub struct Pipeline<'i> {
    writer: Writer,
    report: &'i mut Report,
    rejects: Option<&'i mut Rejects>,
    /// Whether every row so far had its key in the file.
    pub has_keys: bool,
    /// Whether two rows can have the same key.
    pub may_repeat_keys: bool,
    pub sorted_at_once: usize,
}

impl<'i> Pipeline<'i> {
    pub fn new(writer: Writer, report: &'i mut Report, rejects: Option<&'i mut Rejects>) -> Self {
        Pipeline {
            writer,
            report,
            rejects,
            has_keys: true,
            may_repeat_keys: true,
            sorted_at_once: SORTED_AT_ONCE,
        }
    }

    pub async fn run(&mut self, mut batches: Batches) -> Ended {
        let mut running = FuturesOrdered::new();
        // `busy` holds the key hashes of each running batch. `next` is the batch waiting to start,
        // with its key hashes.
        let mut busy: VecDeque<HashSet<u64>> = VecDeque::new();
        let mut next: Option<(Batch, HashSet<u64>)> = None;
        let mut ended: Option<Ended> = None;
        let mut tick = interval_at(Instant::now() + REPORT_EVERY, REPORT_EVERY);
        let mut draw = interval_at(Instant::now() + DRAW_EVERY, DRAW_EVERY);
        let ctrl_c = interrupt::ctrl_c();
        tokio::pin!(ctrl_c);
        loop {
            if ended.is_some() && running.is_empty() {
                break;
            }
            let is_free = |(_, keys): &mut (_, HashSet<u64>)| {
                busy.iter().all(|other| !self.writer.needs_order() && other.is_disjoint(keys))
            };
            if ended.is_none()
                && let Some((batch, keys)) = next.take_if(is_free)
            {
                busy.push_back(keys);
                running.push_back(self.start(batch));
            }
            let at_once = self.report.sorted.get().map_or(BATCHES_AT_ONCE, |_| self.sorted_at_once);
            let may_read = ended.is_none() && next.is_none() && running.len() < at_once;
            tokio::select! {
                () = &mut ctrl_c, if ended.is_none() => ended = Some(Ended::Stopped),
                _ = tick.tick() => self.report.print_progress(),
                _ = draw.tick() => self.report.draw(),
                Some(written) = running.next(), if !running.is_empty() => {
                    busy.pop_front();
                    // After a rejected batch, do not count rows from later batches, because the
                    // reported rows must be a prefix of the file.
                    if !matches!(ended, Some(Ended::Refused { .. })) {
                        ended = self.finish(written).or(ended);
                    }
                }
                batch = batches.recv(), if may_read => match batch {
                    Some(Ok(batch)) => match self.take(batch) {
                        Ok(batch) => next = Some(batch).filter(|(batch, _)| batch.len() > 0),
                        Err(error) => ended = Some(Ended::NoRejects(error)),
                    },
                    Some(Err(error)) => ended = Some(Ended::Unreadable(error)),
                    None => ended = Some(Ended::AtEnd),
                },
            }
        }
        ended.unwrap_or(Ended::AtEnd)
    }

    /// Writes a batch's rejected rows to the `--rejects` file, and collects the key hashes of the
    /// remaining rows.
    fn take(&mut self, batch: Batch) -> std::io::Result<(Batch, HashSet<u64>)> {
        if let Some(rejects) = &mut self.rejects {
            batch.refused.iter().try_for_each(|rejected| rejects.write(rejected))?;
        }
        if !self.may_repeat_keys {
            return Ok((batch, HashSet::new()));
        }
        let mut keys = HashSet::with_capacity(batch.rows.len());
        for row in &batch.rows {
            self.has_keys &= row.key.is_some();
            if let Some(key) = &row.key {
                let hash = hash_of(key);
                keys.insert(hash);
                self.report
                    .repeats
                    .note(hash, row.line, || self.writer.describe_row(row.line, key));
            }
        }
        Ok((batch, keys))
    }

    fn start(&self, batch: Batch) -> impl Future<Output = FinishedBatch> + use<> {
        let rows = batch.len() as u64;
        let line = |row: Option<&FileRow>| row.map_or(0, |row| row.line);
        let lines = (line(batch.rows.first()), line(batch.rows.last()));
        let commit = tokio::spawn(self.writer.clone().write(batch, self.rejects.is_some()));
        async move {
            let result =
                commit.await.unwrap_or_else(|error| Err(Error::internal(error.to_string())));
            FinishedBatch { rows, lines, result }
        }
    }

    /// Counts the rows in a finished batch. If the batch forces the import to stop, returns the
    /// reason.
    fn finish(&mut self, batch: FinishedBatch) -> Option<Ended> {
        match batch.result {
            Ok(written) => {
                self.report.add(written.counts);
                let mut refused = written.refused.into_iter();
                let Some(rejects) = self.rejects.as_mut() else {
                    return refused.next().map(Ended::RefusedRow);
                };
                refused
                    .try_for_each(|rejected| rejects.write(&rejected))
                    .err()
                    .map(Ended::NoRejects)
            }
            Err(error) => {
                let rows = (self.report.committed + 1, self.report.committed + batch.rows);
                Some(Ended::Refused {
                    rows,
                    lines: batch.lines,
                    error,
                    is_alone: self.writer.needs_order(),
                })
            }
        }
    }
}
