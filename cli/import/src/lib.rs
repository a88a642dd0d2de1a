//! # The importer
//!
//! [`import`] loads a CSV, JSON, xlsx or Parquet file into a table, for `meridian import`
//! and `meridian sql FILE`. A SQLite file gives several tables. [`copy()`] gives the same rows to the
//! shell's `COPY`, which is one transaction.
//!
//! ```text
//!  file ─► cells ─ values ─► rows ─ batches, on a thread ─(bounded)─► write ─ in order ─► report
//!            └─ create: names, types and a key     └─ key_order, for a large file and an empty table
//! ```
//!
//! Each batch is one transaction, which skips the rows that are stored already. An interrupted import
//! can therefore be run again, and need not record its position. This needs the rows' keys to be in
//! the file. A stored key with other values is an error, unless `--replace` is given.
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

#[macro_use]
extern crate command;

mod batches;
mod columns;
mod copy;
mod create;
mod encoded;
mod file;
mod headings;
mod key_order;
mod load;
mod options;
mod pattern;
mod pipeline;
mod rejects;
mod report;
mod spool;
mod sqlite;
mod table;
#[cfg(test)]
mod tests;
mod values;
mod write;

pub use columns::column_names;
pub use copy::copy;

use batches::{Batch, FileRow};
use clap::Args;
use columns::{Columns, Matched, identifier, native_identifier};
use command::exit::Exit;
use command::interrupt;
use file::document::Document;
use file::rows::{Input, ReadError};
use futures::future::BoxFuture;
use load::{Feed, load};
use options::Format;
use sql::Database;
use sql::FileTable;
use sql::catalog::{Catalog, Table};
use sql::{Code, Error, Row, Type};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use write::Writer;

pub use headings::Headings;

/// Receives the results of an import: the statements that it has run, and the summary.
pub type Print = fn(fmt::Arguments<'_>);

/// The file, the table, and the import options.
#[derive(Debug, Default, Args)]
#[command(mut_arg("table", |table| table.required_unless_present("create")))]
#[command(mut_arg("types", |types| types.requires("create")))]
pub struct Options {
    /// File to import: CSV or JSON, plain or compressed with gzip, xlsx, Parquet or SQLite.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Receives the header of a new table.
    #[arg(skip)]
    pub headings: Headings,
    #[command(flatten)]
    loading: Loading,
    /// Whether the new table keeps the order of the rows and the script of the names.
    #[arg(skip)]
    mirrors_file: bool,
    /// Whether the universe is temporary.
    #[arg(skip)]
    is_temporary: bool,
}

/// The options that `meridian import` and `meridian sql FILE` share.
#[derive(Clone, Debug, Default, PartialEq, Args)]
pub struct Loading {
    /// Write to this table [default with --create: the name of the file].
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// Create the table, with names, types and a key that fit the file.
    #[arg(long)]
    create: bool,
    /// Give a column of the new table this type, for example `zip=STRING`. May be repeated.
    #[arg(long = "type", value_name = "COLUMN=TYPE", value_parser = options::typed)]
    types: Vec<(String, Type)>,
    /// Overwrite a stored row that has the key of a row in the file, but other values.
    #[arg(long)]
    replace: bool,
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
}

impl Loading {
    /// Checks that the options suit this number of files.
    ///
    /// # Errors
    /// They do not.
    pub fn check_files(&self, count: usize) -> Result<(), Exit> {
        match count {
            0 if *self != Loading::default() => {
                Err(Exit::Usage("the options of an import need a DATA_FILE".into()))
            }
            2.. if self.table.is_some() || self.rejects.is_some() => {
                Err(Exit::Usage("--table and --rejects take only one DATA_FILE".into()))
            }
            _ => Ok(()),
        }
    }
}

impl Options {
    /// Returns the options that load a file into a new table which looks like the file.
    pub fn mirroring(file: &Path, loading: &Loading, is_temporary: bool) -> Options {
        let loading = Loading { create: true, ..loading.clone() };
        let (file, headings) = (file.to_owned(), Headings::default());
        Options { file, headings, loading, mirrors_file: true, is_temporary }
    }

    /// Gives the cells to these columns, in their order.
    pub fn set_columns(&mut self, names: Vec<String>) {
        self.loading.format.columns = names;
    }

    /// Gives the cells to these columns, in their order, unless a header names only columns.
    pub fn set_places(&mut self, names: Vec<String>) {
        self.loading.format.places = names;
    }

    /// Notes that the statement has named the format CSV.
    pub fn name_format(&mut self) {
        self.loading.format.is_named = true;
    }

    /// Whether the import creates its table.
    pub fn creates(&self) -> bool {
        self.loading.create
    }

    /// Whether an option asks for more than [`copy()`] does.
    pub fn needs_batches(&self) -> bool {
        let Loading { create, replace, rejects, batch, report_batches, stats, .. } = &self.loading;
        *create || *replace || rejects.is_some() || batch.is_some() || *report_batches || *stats
    }

    /// Checks that the file exists, so that no universe is created for a mistyped name.
    ///
    /// # Errors
    /// It does not exist.
    pub fn check_file(&self) -> Result<(), Exit> {
        self.file.metadata().map(drop).map_err(|error| self.failure(error))
    }

    /// The name of the table.
    fn table(&self, dialect: sql::catalog::Dialect, keeps_script: bool) -> String {
        let given = self.loading.table.as_deref();
        let given = given.map(|name| command::names::in_catalog(dialect, name).to_owned());
        given.unwrap_or_else(|| {
            let file = self.file.to_string_lossy();
            let file = Path::new(file.strip_suffix(".gz").unwrap_or(&file));
            let stem = file.file_stem().unwrap_or_default().to_string_lossy();
            let name = native_identifier(&stem)
                .filter(|_| keeps_script)
                .unwrap_or_else(|| identifier(&stem));
            if name.is_empty() { "data".into() } else { name }
        })
    }

    /// Whether an option promises the order of the file, or the rows come from a pipe.
    fn keeps_order(&self) -> bool {
        let Loading { batch, report_batches, rejects, .. } = &self.loading;
        batch.is_some() || *report_batches || rejects.is_some() || !self.file.is_file()
    }

    /// Makes an error about the file.
    fn failure(&self, reason: impl fmt::Display) -> Exit {
        Exit::failed(format!("{}: {reason}", self.file.display()))
    }
}

/// Loads a file into a table in an open database.
///
/// # Errors
/// The file does not fit the table, or a batch is rejected. Earlier rows stay committed.
pub fn import<'a>(
    database: &'a Arc<Database>,
    options: &'a Options,
    print: Print,
) -> BoxFuture<'a, Result<(), Exit>> {
    Box::pin(async move {
        if !options.creates() {
            load(database, options, open(&*database.catalog().await, options)?, print).await?;
        } else if sqlite::is_database(&options.file) {
            sqlite::import(database, options, print).await?;
        } else {
            load(database, options, create(database, options, print).await?, print).await?;
        }
        if options.loading.stats {
            print(format_args!(
                "peak memory {}",
                peak_memory().unwrap_or_else(|| "unknown".into())
            ));
        }
        Ok(())
    })
}

/// Loads the sheets of a workbook that [`import`] has left out, each as a table with its name. A
/// sheet that gives no table gets a remark.
///
/// # Errors
/// Rows cannot be written, or Ctrl-C is pressed.
pub async fn import_other_sheets(
    database: &Arc<Database>,
    options: &Options,
    print: Print,
) -> Result<(), Exit> {
    let Options { file, loading, is_temporary, .. } = options;
    if loading.table.is_some() || loading.format.sheet.is_some() || !file.is_file() {
        return Ok(());
    }
    let path = file.clone();
    for sheet in apart(file, move || file::document::other_sheets(&path)).await? {
        let keeps_script = !database.is_strict_googlesql();
        let own = native_identifier(&sheet).filter(|_| keeps_script).unwrap_or(identifier(&sheet));
        let is_free = !own.is_empty() && database.catalog().await.find(&own).is_none();
        let first = options.table(database.dialect(), keeps_script);
        let table = Some(if is_free { own } else { format!("{first}_{own}") });
        let format = Format { sheet: Some(sheet.clone()), ..Format::default() };
        let loading = Loading { table, format, ..Loading::default() };
        let headings = options.headings.clone();
        let other = Options { headings, ..Options::mirroring(file, &loading, *is_temporary) };
        match create(database, &other, print).await {
            Ok(feed) => load(database, &other, feed, print).await?,
            Err(Exit::Failed(reason)) => {
                let reason = reason.lines().next().unwrap_or_default();
                eprintln!("{reason}; sheet {sheet} is left out");
            }
            Err(other) => return Err(other),
        }
    }
    Ok(())
}

/// Whether a text names a file, or is a pattern that matches one.
pub fn names_files(text: &str) -> bool {
    Path::new(text).is_file() || pattern::paths(text).is_ok_and(|paths| paths.is_some())
}

/// The name that a column gets from a text in the header of a file.
pub fn column_for(heading: &str) -> Option<String> {
    native_identifier(heading).or(Some(identifier(heading))).filter(|name| !name.is_empty())
}

/// Reads a file as a table of a query, and prints the remarks on it.
///
/// # Errors
/// The file holds no table, or Ctrl-C is pressed.
pub async fn read_table(path: &str, headings: Headings) -> Result<Arc<dyn FileTable>, Error> {
    const OPTIONS: &str = "options need an import: \\copy NAME from FILE --create OPTIONS";
    let name = path.to_owned();
    let read = apart(Path::new(path), move || table::Table::read(&name, &headings)).await.map_err(
        |exit| match exit {
            Exit::Interrupted(_) => Error::new(Code::Cancelled, "stopped"),
            Exit::Failed(reason) | Exit::Usage(reason) | Exit::Disk(reason) => {
                Error::internal(reason)
            }
        },
    )?;
    let (table, remarks) = read.map_err(|reason| {
        let mut lines = reason.lines().map(|line| line.trim_start_matches("Hint: "));
        let error = Error::new(Code::UnknownTable, lines.next().unwrap_or_default());
        match lines.next() {
            Some(hint) => error.with_hint(format!("{hint}; {OPTIONS}")),
            None => error,
        }
    })?;
    remarks.iter().for_each(|remark| eprintln!("{remark}"));
    if remarks.len() > 1 {
        eprintln!("{path}: {OPTIONS}");
    }
    Ok(Arc::new(table))
}

/// Writes one batch of rows that need no conversion, as `import --replace` does. Each has values for the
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
        Batch { rows: (1..).zip(rows).map(file_row).collect(), is_sorted, ..Batch::default() };
    let mut writer = Writer::new(database.clone(), table, columns);
    writer.replaces = true;
    writer.write(batch, false).await.map(drop)
}

/// Opens the file for an existing table.
fn open(catalog: &Catalog, options: &Options) -> Result<Feed, Exit> {
    let table = catalog.table(&options.table(catalog.dialect, false)).map_err(|error| {
        let hint = error.hint().map_or(String::new(), |hint| format!("{hint}; "));
        Exit::failed(format!(
            "{}\nHint: {hint}--create makes a table from the file",
            error.message()
        ))
    })?;
    let format = &options.loading.format;
    let columns = Arc::new(Columns::of(table, &format.map));
    let fitting = |document: Document| {
        let input = Input { document, format: format.clone(), columns: columns.clone() };
        input.rows().map(|_| input)
    };
    let input =
        Document::open(&options.file, format, fitting).map_err(|reason| options.failure(reason))?;
    input
        .check_no_other_sheet(&options.loading.format)
        .map_err(|reason| options.failure(reason))?;
    Feed::reading(&input, options)
}

/// Creates a table for the file, and returns its rows.
async fn create(database: &Arc<Database>, options: &Options, print: Print) -> Result<Feed, Exit> {
    let keeps_script = options.mirrors_file && !database.is_strict_googlesql();
    let table = options.table(database.dialect(), keeps_script);
    let catalog = database.catalog().await;
    if catalog.find(&table).is_some() {
        return Err(Exit::failed(format!(
            "table {table} already exists\nHint: choose another name with --table, or add the rows \
             with meridian import --table {table}, without --create"
        )));
    }
    let loading = &options.loading;
    let request = create::Request {
        synonym: Some(options.table(database.dialect(), false))
            .filter(|plain| *plain != table && catalog.find(plain).is_none()),
        table,
        format: loading.format.clone(),
        types: loading.types.clone(),
        may_reject: loading.rejects.is_some(),
        keeps_order: options.mirrors_file,
        keeps_script,
        counts_on: options.is_temporary && !database.is_strict_googlesql(),
        keeps_rows: loading.rejects.is_none() && loading.batch.is_none(),
        dialect: database.dialect(),
    };
    let document = Document::open(&options.file, &loading.format, Ok)
        .map_err(|reason| options.failure(reason))?;
    let design = apart(&options.file, move || create::design(document, &request)).await?;
    let design = design.map_err(|error| match error {
        ReadError::File(reason) => options.failure(reason),
        ReadError::Row(row) => Exit::failed(format!(
            "{}\nno table was created\nHint: --omit-lines {} leaves the row out, and \
             --rejects FILE collects rejected rows",
            row.describe(&options.file.display().to_string()),
            row.line
        )),
    })?;
    // At the prompt, the other sheets become tables of their own.
    if !options.mirrors_file || loading.table.is_some() {
        design
            .input
            .check_no_other_sheet(&options.loading.format)
            .map_err(|reason| options.failure(reason))?;
    }
    print(format_args!("{};", design.statement));
    design.remarks.iter().for_each(|remark| eprintln!("{}: {remark}", options.file.display()));
    database.session().execute(&design.statement).await.map_err(failed)?;
    design.sources.iter().for_each(|source| options.headings.add(&source.heading, &source.name));
    match design.converted {
        Some(converted) => Ok(Feed::converted(converted, design.input.columns, options)),
        None => Feed::reading(&design.input, options),
    }
}

/// Examines a file on a thread, which, unlike a blocking task, lets the process end after Ctrl-C.
async fn apart<T: Send + 'static>(
    file: &Path,
    examine: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Exit> {
    let (sender, examined) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || drop(sender.send(examine())));
    tokio::select! {
        found = examined => found.map_err(|_| Exit::failed(format!("{}: cannot be examined", file.display()))),
        () = interrupt::ctrl_c() => Err(Exit::Interrupted("no table was created".into())),
    }
}

fn failed(error: Error) -> Exit {
    Exit::failed(full_message(&error))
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
