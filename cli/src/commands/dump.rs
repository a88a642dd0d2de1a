//! `meridian dump`: writes a database's schema and rows as SQL statements or CSV files.
//!
//! Everything is read at one timestamp, and written page by page. [`Dump`] orders the statements.

mod snapshot;

use clap::Args;
use command::exit::Exit;
use command::interrupt;
use command::names::in_catalog;
use command::output::plural;
use command::output::progress::ProgressDisplay;
use command::output::stdout;
use command::output::{Heading, Printer, RowFormat, Style};
use command::private_files::{self, Replacement};
use command::target::{DatabaseChoice, Opened, Target};
use indicatif::HumanCount;
use snapshot::KeptSnapshot;
use sql::catalog::{Dialect, Table};
use sql::timestamp_text;
use sql::{Broken, Dump, SettingsDump};
use sql::{Database, Error};
use std::collections::BTreeSet;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const AFTER_HELP: &str = "\
The statements are written to standard output. Run them with `meridian sql -f` on an empty database.
All rows are those of one timestamp. Reads and writes continue meanwhile.

A dump has the schema, the rows, the placements and the retention of one database. To copy a universe,
or to save changes only, use `meridian backup`.

Examples:
  meridian dump --data ./universe > dump.sql
  meridian sql --data ./copy -f dump.sql
  meridian dump --connect db1:7100 --database shop --schema-only
  meridian dump --data ./universe --table airlines --data-only > airlines.sql
  meridian dump --data ./universe --csv ./tables      airlines.csv, flights.csv …, and schema.sql";

/// Arguments for `meridian dump`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    choice: DatabaseChoice,
    /// Write only the schema, without the rows.
    #[arg(long)]
    schema_only: bool,
    /// Write only the rows.
    #[arg(long, conflicts_with = "schema_only")]
    data_only: bool,
    /// Leave out the placements, for a universe that lacks their zones.
    #[arg(long)]
    without_placements: bool,
    /// Write only this table with its indexes; may be repeated.
    #[arg(long, value_name = "NAME")]
    table: Vec<String>,
    /// Write the rows of each table to a CSV file in this folder, and the schema to `schema.sql`
    /// there.
    #[arg(long, value_name = "DIR")]
    csv: Option<PathBuf>,
    /// Write the schema and the rows of this time, such as 2026-03-01T12:00:00Z, or -10m for ten
    /// minutes ago. It must lie within the retention.
    #[arg(long, value_name = "TIME", value_parser = super::backup::Moment::parse, allow_hyphen_values = true)]
    at: Option<super::backup::Moment>,
}

/// Runs the command.
///
/// # Errors
/// The universe cannot be opened, a table does not exist, or the output cannot be written.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    arguments.target.check_exists()?;
    let (opened, _shadow) = arguments.target.open_to_read(client::Universe::builder()).await?;
    let result = dump(&opened, &arguments).await;
    opened.close();
    result
}

async fn dump(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let database = arguments.choice.open(opened).await?;
    let at = arguments.at.map(|at| at.in_universe(database.client())).transpose()?;
    let mut snapshot = KeptSnapshot::begin(&database, at).await?;
    let written = interrupt::or_stopped(write(&database, &mut snapshot, arguments)).await;
    snapshot.release().await;
    written
}

async fn write(
    database: &Database,
    snapshot: &mut KeptSnapshot,
    arguments: &Arguments,
) -> Result<(), Exit> {
    let mut dump = database.dump(&snapshot.reads).await.map_err(failed)?;
    let tables = chosen(&dump, &arguments.table)?;
    let has_schema = !arguments.data_only;
    let (broken, [mut before_rows, mut after_rows]) = match (has_schema, arguments.table.is_empty())
    {
        (true, true) => (dump.take_broken(), dump.of_database()),
        (true, false) => (Vec::new(), dump.of_tables(&tables)),
        (false, _) => Default::default(),
    };
    if has_schema {
        let settings = database.settings(&snapshot.reads).await.map_err(failed)?;
        let settings = SettingsDump { catalog: &dump.catalog, settings };
        let ids = Vec::from_iter(tables.iter().map(|table| table.id()));
        let only = (!arguments.table.is_empty()).then_some(&ids[..]);
        if !arguments.without_placements {
            before_rows.extend(settings.placements(only).map_err(failed)?);
        }
        // This comes last, because only an administrator may run it.
        after_rows.extend(settings.retention().filter(|_| only.is_none()));
    }
    let mut schema = None;
    let mut out: BufWriter<Box<dyn Write + Send>> = BufWriter::new(match &arguments.csv {
        None => Box::new(stdout()),
        Some(folder) => {
            private_files::create_folder(folder).map_err(|error| unwritable(folder, &error))?;
            if has_schema {
                let file = create(&folder.join("schema.sql"))?;
                let draft = file.draft.clone();
                schema = Some(file);
                Box::new(draft)
            } else {
                Box::new(io::sink())
            }
        }
    });
    if dump.catalog.dialect == Dialect::Postgres {
        writeln!(out, "-- Load this after: CREATE DATABASE name DIALECT POSTGRESQL")?;
    }
    before_rows.iter().try_for_each(|statement| writeln!(out, "{statement};"))?;
    if !arguments.schema_only {
        let rows = write_rows(snapshot, &tables, &mut out, arguments.csv.as_deref()).await?;
        let at = timestamp_text(snapshot.reads.timestamp());
        let (rows, tables) = (plural(HumanCount(rows), "row"), plural(tables.len(), "table"));
        eprintln!("{rows} of {tables}, as of {at}");
    }
    after_rows.iter().try_for_each(|statement| writeln!(out, "{statement};"))?;
    for Broken { problem, statement } in broken {
        eprintln!("warning: {problem}; the dump has it as a comment");
        let text = format!("{problem}\n{statement};");
        text.split(['\n', '\r']).try_for_each(|line| writeln!(out, "-- {line}"))?;
    }
    out.flush()?;
    Ok(schema.map_or(Ok(()), Replacement::complete)?)
}

/// Returns the tables to write, with parents before their interleaved children. If `names` is
/// empty, returns all tables.
fn chosen(dump: &Dump, names: &[String]) -> Result<Vec<Arc<Table>>, Exit> {
    let names = names.iter().map(|name| in_catalog(dump.catalog.dialect, name));
    let ids = names.map(|name| dump.catalog.table(name).map(|table| table.id()));
    let ids = ids.collect::<Result<BTreeSet<u32>, Error>>().map_err(failed)?;
    let all = dump.tables().into_iter();
    Ok(all.filter(|table| ids.is_empty() || ids.contains(&table.id())).collect())
}

/// Writes the rows of all tables, and returns the row count.
async fn write_rows(
    snapshot: &mut KeptSnapshot,
    tables: &[Arc<Table>],
    out: &mut (dyn Write + Send),
    csv: Option<&Path>,
) -> Result<u64, Exit> {
    // Show no progress if the statements go to a terminal, because the progress would mix with
    // them.
    let is_watched = csv.is_some() || !io::stdout().is_terminal();
    let progress = is_watched.then(|| ProgressDisplay::new(None));
    let mut count = 0;
    for table in tables {
        let new = csv.map(|folder| create(&folder.join(file_name(table.name())))).transpose()?;
        let mut file = new.as_ref().map(|new| BufWriter::new(new.draft.clone()));
        let (format, out): (_, &mut (dyn Write + Send)) = match &mut file {
            Some(file) => (RowFormat::Csv, file),
            None => (RowFormat::Insert, out),
        };
        let dialect = table.definition().dialect();
        if let (None, [], [first, ..]) = (csv, &written(table)[..], table.columns()) {
            // All columns are generated, but an INSERT must name one.
            let (name, column) = (dialect.quoted(table.name()), dialect.quoted(&first.name));
            let mut rows = snapshot.reads.rows(table).map_err(failed)?;
            while let Some(page) = rows.next_page().await.map_err(failed)? {
                for _ in page {
                    count += 1;
                    writeln!(out, "INSERT INTO {name} ({column}) VALUES (DEFAULT);")?;
                }
            }
            continue;
        }

        let style = Style {
            table: table.name().into(),
            dialect: Some(dialect),
            keeps_identities: true,
            ..format.into()
        };
        let mut printer = Printer::new(out, style, headings(table))?;
        let column_indexes = written(table);
        let mut rows = snapshot.reads.rows(table).map_err(failed)?;
        while let Some(page) = rows.next_page().await.map_err(failed)? {
            count += page.len() as u64;
            for row in page {
                printer.row(column_indexes.iter().map(|column| row[*column].clone()).collect())?;
            }
            if let Some(progress) = &progress {
                progress.update(count, || {
                    format!("{}: {} rows written", table.name(), HumanCount(count))
                });
            }
            snapshot.renew().await?;
        }
        printer.end()?;
        new.map_or(Ok(()), Replacement::complete)?;
    }
    Ok(count)
}

/// The name of a table's file. In PostgreSQL's dialect, the table's name can have slashes.
pub(crate) fn file_name(table: &str) -> String {
    format!("{}.csv", table.replace('%', "%25").replace('/', "%2F"))
}

/// The positions of the columns to write.
fn written(table: &Table) -> Vec<usize> {
    (0..table.columns().len()).filter(|index| table.columns()[*index].is_loaded()).collect()
}

fn headings(table: &Table) -> Vec<Heading> {
    let columns = written(table).into_iter().map(|index| &table.columns()[index]);
    columns
        .map(|column| Heading {
            declared: column.declared,
            ..Heading::new(&column.name, column.data_type)
        })
        .collect()
}

fn create(path: &Path) -> Result<Replacement, Exit> {
    Replacement::of(path).map_err(|error| unwritable(path, &error))
}

fn unwritable(path: &Path, error: &io::Error) -> Exit {
    Exit::failed(format!("{}: {error}", path.display()))
}

fn failed(error: Error) -> Exit {
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    Exit::failed(format!("{}{hint}", error.message()))
}
