//! # The importer
//!
//! [`import`] loads a CSV or JSON lines file into a table, for `meridian import` and the shell's
//! `\copy`.
//!
//! ```text
//!  file ─ source ─► bytes ─ input ─► lines ─┬─ layout, records ─┬─► cells ─ cell_parser ─► values
//!                                           └─ json ────────────┘            │
//!  report ◄─ in order ─ write: concurrent transactions ◄─(bounded)─ batches, on a thread
//! ```
//!
//! Each batch is one transaction, which writes only the rows that differ from the stored ones. An
//! interrupted import can therefore be run again: rows that are already stored are skipped, so the
//! import does not need to record its position.
//!
//! Several batches run concurrently, but their results are awaited in order, so the reported rows
//! are always a prefix of the file. If several lines have the same key, the last one must win, so a
//! batch waits for any running batch that writes one of its keys.
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

#[macro_use]
extern crate meridian_command;

mod batches;
mod columns;
mod file;
mod options;
mod rejects;
mod report;
mod separators;
#[cfg(test)]
mod tests;
mod values;
mod write;

use batches::{Batch, RowReader};
use clap::Args;
use client::Database;
use columns::Columns;
use file::rows::{ReadError, Rows};
use futures::StreamExt;
use futures::stream::FuturesOrdered;
use meridian_command::exit::Exit;
use meridian_command::interrupt;
use options::Format;
use rejects::Rejects;
use report::Report;
use separators::Separators;
use sql::{ErrorKind, SqlError};
use std::collections::{HashSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::JoinError;
use write::{Writer, Written};

/// The file, the table, and the import options.
#[derive(Debug, Args)]
pub struct Options {
    /// Write to this table.
    #[arg(long, value_name = "NAME")]
    table: String,
    /// Write rejected rows to this file, unchanged, and continue.
    #[arg(long, value_name = "FILE")]
    rejects: Option<PathBuf>,
    /// Write this many rows per transaction.
    #[arg(long, value_name = "ROWS", default_value = "1000", value_parser = clap::value_parser!(u32).range(1..=20_000))]
    batch: u32,
    /// Print `committed ROWS` after each batch: this many rows, from the beginning of the file, are
    /// committed.
    #[arg(long)]
    report_batches: bool,
    /// Print the peak memory of this process.
    #[arg(long)]
    stats: bool,
    #[command(flatten)]
    format: Format,
    /// File to import, plain or compressed with gzip.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

/// Number of concurrent batches.
const BATCHES_AT_ONCE: usize = 6;
/// Interval between progress messages if standard error is not a terminal.
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// Loads a file into a table in an open database.
///
/// # Errors
/// The file does not fit the table, or a batch is rejected. Earlier rows stay committed.
pub async fn import(database: &Arc<Database>, arguments: &Options) -> Result<(), Exit> {
    let Options { file, format, .. } = arguments;
    let shown = file.display();
    let unreadable = |reason: String| Exit::failed(format!("{shown}: {reason}"));
    let catalog = database.catalog().await;
    let table =
        catalog.table(&arguments.table).map_err(|error| Exit::failed(full_message(&error)))?;
    let columns = Arc::new(Columns::of(table, &format.map));
    let (rows, progress) = Rows::open(file, format, &columns).map_err(unreadable)?;
    eprintln!("{shown}: {}", rows.description);
    let mut rejects = match &arguments.rejects {
        Some(path) => {
            let rejects = Rejects::create(path, file, rows.header.as_deref());
            Some(rejects.map_err(|error| Exit::failed(format!("{}: {error}", path.display())))?)
        }
        None => None,
    };
    let forms = values::bytes::forms(file, format, &columns).map_err(unreadable)?;
    let began = Instant::now();
    let separators = Separators::new(file, format, &columns);
    let reader = RowReader::new(rows, columns.clone(), &format.value_format, forms, separators);
    let batches = reader.read_ahead(arguments.batch as usize, rejects.is_some());
    let writer = Writer::new(database.clone(), columns);
    let mut report = Report::new(progress, arguments.report_batches);
    let ended =
        Import { writer, report: &mut report, rejects: rejects.as_mut() }.run(batches).await;
    report.end();
    if let Some(rejects) = &mut rejects {
        rejects.flush()?;
    }
    let refused = rejects.map_or(0, |rejects| rejects.count);
    ended.check(&shown.to_string(), report.committed)?;
    println!("{}", report.summary(&arguments.table, began.elapsed(), refused));
    if arguments.stats {
        println!("peak memory {}", peak_memory().unwrap_or_else(|| "unknown".into()));
    }
    Ok(())
}

/// Why an import ended.
enum Ended {
    /// The whole file was read, and all rows are committed, except those written to `--rejects`.
    AtEnd,
    /// Ctrl-C was pressed.
    Stopped,
    /// The rest of the file cannot be read, or a row is invalid. All earlier batches are committed.
    Unreadable(ReadError),
    /// The file for rejected rows cannot be written.
    NoRejects(std::io::Error),
    /// The database rejected a batch. `rows` (numbered from 1) and `lines` give its position in the
    /// file.
    Refused { rows: (u64, u64), lines: (u64, u64), error: SqlError },
}

impl Ended {
    /// Returns an error, unless the import has reached the end of the file.
    fn check(self, shown: &str, committed: u64) -> Result<(), Exit> {
        let committed_note = format!("{committed} rows were committed");
        Err(match self {
            Ended::AtEnd => return Ok(()),
            Ended::Stopped => Exit::Interrupted(format!(
                "import interrupted after {committed} committed rows; run the same command again \
                 to continue"
            )),
            Ended::Unreadable(ReadError::File(error)) => {
                Exit::failed(format!("{shown}: {error}\n{committed_note}"))
            }
            Ended::Unreadable(ReadError::Row(rejected)) => Exit::failed(format!(
                "{}\n{committed_note}\nHint: --rejects FILE collects rejected rows and continues",
                rejected.describe(shown)
            )),
            Ended::NoRejects(error) => {
                Exit::failed(format!("--rejects: {error}\n{committed_note}"))
            }
            Ended::Refused { rows, lines, error } => Exit::failed(format!(
                "{shown}, rows {} to {} (lines {} to {}): {}\n{committed_note}, and possibly up to {} \
                 later batches\nHint: --rejects FILE collects rejected rows and continues",
                rows.0,
                rows.1,
                lines.0,
                lines.1,
                full_message(&error),
                BATCHES_AT_ONCE - 1
            )),
        })
    }
}

/// A finished batch, either written or rejected, from the `running` queue in `Import::run`.
struct FinishedBatch {
    rows: u64,
    lines: (u64, u64),
    result: Result<Written, SqlError>,
}

struct Import<'i> {
    writer: Writer,
    report: &'i mut Report,
    rejects: Option<&'i mut Rejects>,
}

impl Import<'_> {
    /// Writes several batches concurrently, and reports them in file order.
    async fn run(mut self, mut batches: mpsc::Receiver<Result<Batch, ReadError>>) -> Ended {
        let mut running = FuturesOrdered::new();
        // `busy` holds the key hashes of each running batch. `next` is the batch waiting to start,
        // with its key hashes.
        let mut busy: VecDeque<HashSet<u64>> = VecDeque::new();
        let mut next: Option<(Batch, HashSet<u64>)> = None;
        let mut ended: Option<Ended> = None;
        let mut tick = tokio::time::interval(REPORT_EVERY);
        let ctrl_c = interrupt::ctrl_c();
        tokio::pin!(ctrl_c);
        loop {
            if ended.is_some() && running.is_empty() {
                break;
            }
            let is_free = |(_, keys): &mut (_, HashSet<u64>)| {
                busy.iter().all(|other| other.is_disjoint(keys))
            };
            if ended.is_none()
                && let Some((batch, keys)) = next.take_if(is_free)
            {
                busy.push_back(keys);
                running.push_back(self.start(batch));
            }
            let may_read = ended.is_none() && next.is_none() && running.len() < BATCHES_AT_ONCE;
            tokio::select! {
                () = &mut ctrl_c, if ended.is_none() => ended = Some(Ended::Stopped),
                _ = tick.tick() => self.report.print_progress(),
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
                        Ok(batch) => next = Some(batch).filter(|(batch, _)| !batch.rows.is_empty()),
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
        let mut keys = HashSet::with_capacity(batch.rows.len());
        for row in &batch.rows {
            keys.insert(row.key_hash);
            self.report.repeats.note(row.key_hash, || self.writer.describe_row(row));
        }
        Ok((batch, keys))
    }

    fn start(&self, batch: Batch) -> impl Future<Output = FinishedBatch> + use<> {
        let rows = batch.rows.len() as u64;
        let line = |row: Option<&batches::FileRow>| row.map_or(0, |row| row.origin.line);
        let lines = (line(batch.rows.first()), line(batch.rows.last()));
        let commit = tokio::spawn(self.writer.clone().write(batch.rows, self.rejects.is_some()));
        async move { FinishedBatch { rows, lines, result: joined(commit.await) } }
    }

    /// Counts the rows in a finished batch. If the batch forces the import to stop, returns the
    /// reason.
    fn finish(&mut self, batch: FinishedBatch) -> Option<Ended> {
        match batch.result {
            Ok(written) => {
                self.report.add(written.counts);
                let mut refused = written.refused.iter();
                let rejects = self.rejects.as_mut()?;
                refused.try_for_each(|rejected| rejects.write(rejected)).err().map(Ended::NoRejects)
            }
            Err(error) => {
                let rows = (self.report.committed + 1, self.report.committed + batch.rows);
                Some(Ended::Refused { rows, lines: batch.lines, error })
            }
        }
    }
}

fn joined(result: Result<Result<Written, SqlError>, JoinError>) -> Result<Written, SqlError> {
    result.unwrap_or_else(|error| Err(SqlError::new(ErrorKind::Internal, error.to_string())))
}

fn full_message(error: &SqlError) -> String {
    let hint = error.hint.as_ref().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    format!("{}{hint}", error.message)
}

/// Returns this process's peak memory usage, as reported by the kernel.
fn peak_memory() -> Option<String> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: u64 = line.trim().strip_suffix(" kB")?.trim().parse().ok()?;
    Some(format!("{} MiB", kib / 1024))
}
