//! Imports a SQLite file: the tables, their rows, and then the indexes and foreign keys.

mod contents;
mod plan;
mod schema;
mod types;

use crate::batches::{Batch, FileRow};
use crate::columns::Matched;
use crate::file::rows::{ReadError, Remarks};
use crate::file::source::Progress;
use crate::load::{BATCH_ROWS, Feed, load};
use crate::options::Format;
use crate::spool::Sender;
use crate::{Options, Print, apart, failed};
use command::exit::Exit;
use command::interrupt::or_stopped;
use plan::{NewTable, Plan};
use rusqlite::Connection;
use sql::{Database, ErrorKind, Row, Value};
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::mpsc;

pub const MAGIC: &[u8] = b"SQLite format 3\0";
/// A batch ends when its texts and bytes reach this size.
const BATCH_BYTES: usize = 2 << 20;
const ONE_TABLE: &str = "--table NAME imports another table alone";

/// Whether this is a regular file of SQLite.
pub fn is_database(path: &Path) -> bool {
    let mut head = [0; MAGIC.len()];
    path.is_file()
        && File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok()
        && head == MAGIC
}

pub async fn import(database: &Arc<Database>, options: &Options, print: Print) -> Result<(), Exit> {
    if database.dialect() == sql::catalog::Dialect::Postgres {
        return Err(Exit::failed(
            "a file of SQLite can only be imported into a database with the dialect GoogleSQL",
        ));
    }
    let (file, mut plan) = prepare(database, options).await?;
    let file = Arc::new(Mutex::new(file));
    let shown = options.file.display();
    plan.remarks.iter().for_each(|remark| eprintln!("{shown}: {remark}"));
    for table in &plan.tables {
        print(format_args!("{};", table.statement));
        database.session().execute(&table.statement).await.map_err(failed)?;
        let batch_rows = options.loading.batch.unwrap_or(BATCH_ROWS) as usize;
        let feed = feed(
            file.clone(),
            table.clone(),
            batch_rows,
            Progress::new(options.file.metadata()?.len()),
        );
        load(database, options, feed, print).await?;
    }
    for (description, statement) in &plan.additions {
        let added = async { Ok(database.session().execute(statement).await.map(drop)) };
        match or_stopped(added).await? {
            Ok(()) => print(format_args!("{statement};")),
            Err(error) if error.kind() == ErrorKind::Unavailable => return Err(failed(error)),
            Err(error) => plan.left_out.push(format!("{description}: {}", error.message())),
        }
    }
    list_left_out(&plan, options);
    Ok(())
}

fn list_left_out(plan: &Plan, options: &Options) {
    let shown = options.file.display();
    let items = plan.unreadable.iter().chain(&plan.left_out);
    items.for_each(|item| eprintln!("{shown}: not imported: {item}"));
}

/// Plans the import, and refuses it before any change if it cannot begin.
async fn prepare(database: &Arc<Database>, options: &Options) -> Result<(Connection, Plan), Exit> {
    let loading = &options.loading;
    if loading.format != Format::default() || !loading.types.is_empty() || loading.rejects.is_some()
    {
        return Err(options.failure(
            "is a SQLite database, so --type, --rejects and the options for formats do not apply",
        ));
    }
    let (path, only) = (options.file.clone(), loading.table.clone());
    let has_extensions = !database.is_strict_googlesql();
    let examine = move || {
        let file = schema::open(&path).map_err(unreadable)?;
        Plan::of(&file, only.as_deref(), has_extensions).map(|plan| (file, plan))
    };
    let (file, plan) =
        apart(&options.file, examine).await?.map_err(|reason| options.failure(reason))?;
    if plan.tables.is_empty() {
        list_left_out(&plan, options);
        let name =
            loading.table.as_deref().filter(|_| plan.left_out.len() + plan.unreadable.len() == 0);
        let name = name.unwrap_or("that can be imported");
        return Err(options.failure(format!("has no table {name}")));
    }
    // In a temporary universe, a query for the missing table fails, and nothing is lost.
    if let Some(table) = plan.unreadable.first().filter(|_| !options.is_temporary) {
        return Err(options.failure(format!("cannot read {table}\nHint: {ONE_TABLE}")));
    }
    let catalog = database.catalog().await;
    if let Some(table) = plan.tables.iter().find_map(|of| catalog.find(&of.columns.table)) {
        return Err(Exit::failed(format!(
            "table {} already exists\nHint: drop it, choose another database with --database, or \
             import one table with --table",
            table.name()
        )));
    }
    Ok((file, plan))
}

/// Starts a thread that reads the rows of a table.
fn feed(
    file: Arc<Mutex<Connection>>,
    table: NewTable,
    batch_rows: usize,
    progress: Progress,
) -> Feed {
    let (sender, batches) = mpsc::channel(1);
    let columns = table.columns.clone();
    let rows = Some(table.rows);
    std::thread::spawn(move || {
        let file = file.lock().unwrap_or_else(PoisonError::into_inner);
        if let Err(reason) = send_rows(&file, &table, batch_rows, &sender) {
            drop(sender.blocking_send(Err(ReadError::File(reason))));
        }
    });
    Feed {
        batches,
        columns,
        rows,
        is_sorted: false,
        progress,
        remarks: Remarks::default(),
        header: None,
    }
}

fn send_rows(
    file: &Connection,
    table: &NewTable,
    batch_rows: usize,
    sender: &Sender,
) -> Result<(), String> {
    let targets = &table.columns.targets;
    let matched = Arc::new(Matched { written: (0..targets.len()).collect(), ..Matched::default() });
    let mut query = file.prepare(&schema::rows_of(&table.source)).map_err(unreadable)?;
    let mut rows = query.query([]).map_err(unreadable)?;
    let (mut batch, mut bytes, mut number) = (Batch::default(), 0, 0);
    while let Some(row) = rows.next().map_err(unreadable)? {
        let given = schema::values(row, table.source_columns.len()).map_err(unreadable)?;
        number += 1;
        let mut values = Row::with_capacity(targets.len());
        for (value, target) in given.into_iter().zip(targets) {
            bytes += contents::bytes_of(value).len();
            values.push(
                types::convert(value, target.data_type).ok_or("has changed during the import")?,
            );
        }
        values.resize(targets.len(), Value::Int64(number));
        batch.rows.push(FileRow::new(
            number as u64,
            String::new(),
            matched.clone(),
            values,
            &table.columns,
        ));
        if batch.rows.len() >= batch_rows || bytes >= BATCH_BYTES {
            bytes = 0;
            if sender.blocking_send(Ok(std::mem::take(&mut batch))).is_err() {
                return Ok(());
            }
        }
    }
    drop(sender.blocking_send(Ok(batch)));
    Ok(())
}

fn unreadable(error: rusqlite::Error) -> String {
    format!("cannot be read as a SQLite database: {error}")
}
