//! Writes the batches of any source to a table, and reports the result.

use crate::batches::{Batches, RowReader};
use crate::columns::Columns;
use crate::create::Converted;
use crate::file::rows::{Input, Remarks};
use crate::file::source::Progress;
use crate::key_order::{KeyOrder, UNSORTED_ROWS_MAX};
use crate::pipeline::Pipeline;
use crate::rejects::Rejects;
use crate::report::Report;
use crate::spool::Cut;
use crate::write::Writer;
use crate::{Options, Print, failed, sqlite};
use command::exit::Exit;
use sql::Database;
use sql::catalog::Table;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

/// The number of rows in a transaction.
pub const BATCH_ROWS: u32 = 1_000;
/// A batch is written as a whole file if its stored rows have 1 MiB (I1).
const NEW_TABLE_CELLS: usize = 240_000;
const NEW_TABLE_BYTES: usize = 2 << 20;

/// The rows for one table.
pub struct Feed {
    pub batches: Batches,
    pub columns: Arc<Columns>,
    /// The number of rows, if it is known.
    pub rows: Option<u64>,
    /// Whether the batches are large, and their keys ascend without repeats.
    pub is_sorted: bool,
    pub progress: Progress,
    pub remarks: Remarks,
    /// The header for a file of rejected rows.
    pub header: Option<String>,
}

impl Feed {
    /// Reads a file.
    pub fn reading(input: &Input, options: &Options) -> Result<Feed, Exit> {
        let reader = RowReader::new(input).map_err(|reason| options.failure(reason))?;
        eprintln!("{}: {}", options.file.display(), reader.rows.description);
        let batch_rows = options.loading.batch.unwrap_or(BATCH_ROWS) as usize;
        Ok(Feed {
            columns: input.columns.clone(),
            rows: None,
            is_sorted: false,
            progress: reader.rows.progress.clone(),
            remarks: reader.rows.remarks.clone(),
            header: reader.rows.header().map(str::to_owned),
            batches: reader.read_ahead(batch_rows, options.loading.rejects.is_some()),
        })
    }

    /// Takes the rows that the design of a table has converted.
    pub fn converted(converted: Converted, columns: Arc<Columns>, options: &Options) -> Feed {
        let Converted { rows, spool, is_sorted } = converted;
        eprintln!("{}: {}", options.file.display(), rows.description);
        let is_sorted =
            is_sorted && spool.rows > UNSORTED_ROWS_MAX as u64 && !options.keeps_order();
        let cut = if is_sorted {
            Cut::Sorted {
                rows: NEW_TABLE_CELLS / columns.targets.len().max(4),
                bytes: NEW_TABLE_BYTES,
            }
        } else {
            Cut::Rows(BATCH_ROWS as usize)
        };
        Feed {
            rows: Some(spool.rows),
            batches: spool.start(columns.clone(), cut),
            columns,
            is_sorted,
            progress: rows.progress,
            remarks: rows.remarks,
            header: None,
        }
    }
}

pub async fn load(
    database: &Arc<Database>,
    options: &Options,
    feed: Feed,
    print: Print,
) -> Result<(), Exit> {
    let Feed { mut batches, columns, rows, is_sorted, progress, remarks, header } = feed;
    let loading = &options.loading;
    let catalog = database.catalog().await;
    let name = &columns.table;
    let table = catalog.table(name).map_err(failed)?;
    let create_rejects = |path: &PathBuf| {
        Rejects::create(path, &options.file, header.as_deref())
            .map_err(|error| Exit::failed(format!("{}: {error}", path.display())))
    };
    let mut rejects = loading.rejects.as_ref().map(create_rejects).transpose()?;
    let began = Instant::now();
    let mut report = Report::new(progress, rows, loading.report_batches);
    let mut writer = Writer::new(database.clone(), table, columns.clone());
    writer.replaces = loading.replace;
    if let Some(rows) = rows.filter(|_| is_sorted) {
        report.sorted.get_or_init(|| rows);
    } else if !options.keeps_order() && !writer.needs_order() && is_empty(database, table).await? {
        batches =
            KeyOrder::new(table.clone(), columns.clone(), report.sorted.clone()).start(batches);
    }
    let mut pipeline = Pipeline::new(writer, &mut report, rejects.as_mut());
    pipeline.may_repeat_keys = !is_sorted;
    if options.is_temporary {
        // There is no round trip to hide, and each batch takes about 20 MiB.
        pipeline.sorted_at_once = 1;
    }
    let ended = pipeline.run(batches).await;
    let again = match (loading.create, pipeline.has_keys) {
        (true, _) => Some(format!("drop table {name} before you run the same command again")),
        (_, false) => {
            Some("the table supplies their keys, so a second run would add them again".into())
        }
        (_, true) => None,
    };
    report.end();
    let shown = options.file.display().to_string();
    remarks.lines().iter().for_each(|remark| eprintln!("{shown}, {remark}"));
    if let Some(rejects) = &mut rejects {
        rejects.flush()?;
    }
    ended.check(&shown, &report, again.as_deref(), !sqlite::is_database(&options.file))?;
    let refused = rejects.map_or(0, |rejects| rejects.count);
    print(format_args!("{}", report.summary(name, began.elapsed(), refused)));
    Ok(())
}

async fn is_empty(database: &Arc<Database>, table: &Table) -> Result<bool, Exit> {
    let name = database.dialect().quoted(table.name());
    let any_row = format!("SELECT 1 FROM {name} LIMIT 1");
    let found = async { database.session().execute(&any_row).await?.collect().await };
    Ok(found.await.map_err(failed)?.is_empty())
}
