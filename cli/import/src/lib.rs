//! # The importer
//!
//! [`import`] loads a CSV, JSON, xlsx or Parquet file into a table, for `meridian import`,
//! `meridian sql FILE` and the shell's `\copy`.
//!
//! ```text
//!  file ─► cells ─ values ─► rows ─ batches, on a thread ─(bounded)─► write ─ in order ─► report
//!            └─ create: names, types and a key     └─ key_order, for a large file and an empty table
//! ```
//!
//! Each batch is one transaction, which writes only the rows that differ from the stored ones. An
//! interrupted import can therefore be run again: rows that are already stored are skipped, so the
//! import does not need to record its position. This needs the rows' keys to be in the file.
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

#[macro_use]
extern crate meridian_command;

mod batches;
mod columns;
mod create;
mod file;
mod key_order;
mod options;
mod pipeline;
mod rejects;
mod report;
mod sort;
#[cfg(test)]
mod tests;
mod values;
mod write;

use batches::{Batch, FileRow, RowReader};
use clap::Args;
use columns::{Columns, Matched, identifier};
use file::document::Document;
use file::rows::{Input, ReadError};
use key_order::KeyOrder;
use meridian_command::exit::Exit;
use meridian_command::interrupt;
use options::Format;
use pipeline::Pipeline;
use rejects::Rejects;
use report::Report;
use sql::Database;
use sql::catalog::{Table, quoted_name};
use sql::{Error, Row, Type};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use write::Writer;

/// The number of rows in a transaction.
const BATCH_ROWS: u32 = 1_000;

/// The file, the table, and the import options.
#[derive(Debug, Default, Args)]
pub struct Options {
    /// Write to this table [default with --create: the name of the file].
    #[arg(long, value_name = "NAME", required_unless_present = "create")]
    table: Option<String>,
    /// Create the table, with names, types and a key that fit the file.
    #[arg(long)]
    create: bool,
    /// Give a column of the new table this type, for example `zip=STRING`. May be repeated.
    #[arg(long = "type", value_name = "COLUMN=TYPE", requires = "create", value_parser = options::typed)]
    types: Vec<(String, Type)>,
    /// Write rejected rows to this file, unchanged, and continue.
    #[arg(long, value_name = "FILE")]
    rejects: Option<PathBuf>,
    /// Write this many rows per transaction, in the order of the file [default: 1000; a large file
    /// for an empty table is sorted].
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u32).range(1..=20_000))]
    batch: Option<u32>,
    /// Print `committed ROWS` after each batch: this many rows, from the beginning of the file, are
    /// committed.
    #[arg(long)]
    report_batches: bool,
    /// Print the peak memory of this process.
    #[arg(long)]
    stats: bool,
    #[command(flatten)]
    format: Format,
    /// File to import: CSV or JSON, plain or compressed with gzip, xlsx or Parquet.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

impl Options {
    /// Returns the options that load a file into a new table with the file's name.
    pub fn creating(file: &Path) -> Options {
        Options { create: true, file: file.to_owned(), ..Options::default() }
    }

    /// Whether the import creates its table.
    pub fn creates(&self) -> bool {
        self.create
    }

    /// Checks that the file exists, so that no universe is created for a mistyped name.
    ///
    /// # Errors
    /// It does not exist.
    pub fn check_file(&self) -> Result<(), Exit> {
        self.file.metadata().map(drop).map_err(|error| self.failure(error))
    }

    /// The name of the table.
    pub fn table(&self) -> String {
        self.table.clone().unwrap_or_else(|| {
            let file = Path::new(
                self.file
                    .to_str()
                    .and_then(|of| of.strip_suffix(".gz"))
                    .map_or(self.file.as_os_str(), AsRef::as_ref),
            );
            let name = identifier(&file.file_stem().unwrap_or_default().to_string_lossy());
            if name.is_empty() { "data".into() } else { name }
        })
    }

    /// Whether an option promises the order of the file, or the rows come from a pipe.
    fn keeps_order(&self) -> bool {
        self.batch.is_some()
            || self.report_batches
            || self.rejects.is_some()
            || !self.file.is_file()
    }

    /// Makes an error about the file.
    fn failure(&self, reason: impl fmt::Display) -> Exit {
        Exit::failed(format!("{}: {reason}", self.file.display()))
    }
}

/// Loads a file into a table in an open database. `print` receives the results: the statement that
/// created the table, and the summary.
///
/// # Errors
/// The file does not fit the table, or a batch is rejected. Earlier rows stay committed.
pub async fn import(
    database: &Arc<Database>,
    options: &Options,
    print: fn(fmt::Arguments<'_>),
) -> Result<(), Exit> {
    let name = options.table();
    let created = if options.create { Some(create(database, options, print).await?) } else { None };
    let catalog = database.catalog().await;
    let table = catalog.table(&name).map_err(|error| {
        let hint = error.hint().map_or(String::new(), |hint| format!("{hint}; "));
        Exit::failed(format!(
            "{}\nHint: {hint}--create makes a table from the file",
            error.message()
        ))
    })?;
    let input = match created {
        Some(input) => input,
        None => open(options, Columns::of(table, &options.format.map))?,
    };
    let reader = RowReader::new(&input).map_err(|reason| options.failure(reason))?;
    let shown = options.file.display().to_string();
    eprintln!("{shown}: {}", reader.rows.description);
    let create_rejects = |path: &PathBuf| {
        Rejects::create(path, &options.file, reader.rows.header())
            .map_err(|error| Exit::failed(format!("{}: {error}", path.display())))
    };
    let mut rejects = options.rejects.as_ref().map(create_rejects).transpose()?;
    let began = Instant::now();
    let remarks = reader.rows.remarks.clone();
    let mut report = Report::new(reader.rows.progress.clone(), options.report_batches);
    let batch_rows = options.batch.unwrap_or(BATCH_ROWS) as usize;
    let mut batches = reader.read_ahead(batch_rows, rejects.is_some());
    let writer = Writer::new(database.clone(), table, input.columns.clone());
    if !options.keeps_order() && !writer.needs_order() && is_empty(database, table).await? {
        let columns = input.columns.clone();
        batches = KeyOrder::new(table.clone(), columns, report.sorted.clone()).start(batches);
    }
    let mut pipeline = Pipeline::new(writer, &mut report, rejects.as_mut());
    let ended = pipeline.run(batches).await;
    let again = match (options.create, pipeline.has_keys) {
        (true, _) => Some(format!("drop table {name} before you run the same command again")),
        (_, false) => {
            Some("the table supplies their keys, so a second run would add them again".into())
        }
        (_, true) => None,
    };
    report.end();
    remarks.lines().iter().for_each(|remark| eprintln!("{shown}, {remark}"));
    if let Some(rejects) = &mut rejects {
        rejects.flush()?;
    }
    ended.check(&shown, &report, again.as_deref())?;
    let refused = rejects.map_or(0, |rejects| rejects.count);
    print(format_args!("{}", report.summary(&name, began.elapsed(), refused)));
    if options.stats {
        print(format_args!("peak memory {}", peak_memory().unwrap_or_else(|| "unknown".into())));
    }
    Ok(())
}

/// Writes one batch of rows that need no conversion, as an import does. Each has values for the
/// first columns of the table. `is_sorted` says that the batch comes from a sorted file.
///
/// # Errors
/// The batch is rejected. A sorted batch is written up to its first rejected row instead.
pub async fn write_converted(
    database: &Arc<Database>,
    table: &Table,
    rows: Vec<Row>,
    is_sorted: bool,
) -> Result<(), sql::Error> {
    let columns = Arc::new(Columns::of(table, &[]));
    let file_row = |(line, values): (u64, Row)| {
        let matched = Matched { written: (0..values.len()).collect(), ..Matched::default() };
        FileRow::new(line, String::new(), Arc::new(matched), values, &columns)
    };
    let batch =
        Batch { rows: (1..).zip(rows).map(file_row).collect(), is_sorted, refused: Vec::new() };
    Writer::new(database.clone(), table, columns).write(batch, false).await.map(drop)
}

async fn is_empty(database: &Arc<Database>, table: &Table) -> Result<bool, Exit> {
    let any_row = format!("SELECT 1 FROM {} LIMIT 1", quoted_name(table.name()));
    let found = async { database.session().execute(&any_row).await?.collect().await };
    Ok(found.await.map_err(|error| Exit::failed(full_message(&error)))?.is_empty())
}

/// Opens the file for an existing table.
fn open(options: &Options, columns: Columns) -> Result<Input, Exit> {
    let columns = Arc::new(columns);
    let fitting = |document: Document| {
        let input = Input { document, format: options.format.clone(), columns: columns.clone() };
        input.rows().map(|_| input)
    };
    Document::open(&options.file, &options.format, fitting)
        .map_err(|reason| options.failure(reason))
}

/// Creates a table for the file, and returns how to read the file for it.
async fn create(
    database: &Arc<Database>,
    options: &Options,
    print: fn(fmt::Arguments<'_>),
) -> Result<Input, Exit> {
    let table = options.table();
    if database.catalog().await.find(&table).is_some() {
        return Err(Exit::failed(format!(
            "table {table} already exists\nHint: import into it with --table {table} and without \
             --create, or choose another name with --table"
        )));
    }
    let request = create::Request {
        table,
        format: options.format.clone(),
        types: options.types.clone(),
        may_reject: options.rejects.is_some(),
    };
    let document = Document::open(&options.file, &options.format, Ok)
        .map_err(|reason| options.failure(reason))?;
    // A thread, unlike a blocking task, does not keep the process from ending after Ctrl-C.
    let (sender, designed) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || drop(sender.send(create::design(document, &request))));
    let design = tokio::select! {
        design = designed => design.map_err(|_| options.failure("cannot be examined"))?,
        () = interrupt::ctrl_c() => return Err(Exit::Interrupted("no table was created".into())),
    };
    let design = design.map_err(|error| match error {
        ReadError::File(reason) => options.failure(reason),
        ReadError::Row(row) => Exit::failed(format!(
            "{}\nno table was created\nHint: --type COLUMN=STRING keeps the text of a column, and \
             --rejects FILE collects rejected rows",
            row.describe(&options.file.display().to_string())
        )),
    })?;
    print(format_args!("{};", design.statement));
    design.remarks.iter().for_each(|remark| eprintln!("{}: {remark}", options.file.display()));
    let created = database.session().execute(&design.statement).await;
    created.map_err(|error| Exit::failed(full_message(&error)))?;
    Ok(design.input)
}

fn full_message(error: &Error) -> String {
    let hint = error.hint().as_ref().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    format!("{}{hint}", error.message())
}

/// Returns this process's peak memory usage, as reported by the kernel.
fn peak_memory() -> Option<String> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: u64 = line.trim().strip_suffix(" kB")?.trim().parse().ok()?;
    Some(format!("{} MiB", kib / 1024))
}
