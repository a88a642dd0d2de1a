//! Shows how many rows a long query has read.

use command::output::progress::ProgressDisplay;
use indicatif::HumanCount;
use sql::Database;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::task::AbortHandle;

/// How long a query runs before its progress appears.
const SHOWN_AFTER: Duration = Duration::from_secs(1);
const UPDATED_EVERY: Duration = Duration::from_millis(200);

/// The progress display for a query. It is removed when this value is dropped.
pub struct QueryProgress {
    shown: Arc<Mutex<Shown>>,
    task: AbortHandle,
}

enum Shown {
    NotYet,
    Now(ProgressDisplay),
    NoLonger,
}

impl QueryProgress {
    /// Starts the display for a query that begins now.
    pub fn start(database: Arc<Database>) -> QueryProgress {
        let shown = Arc::new(Mutex::new(Shown::NotYet));
        let task = tokio::spawn(update(database, shown.clone())).abort_handle();
        QueryProgress { shown, task }
    }
}

impl Drop for QueryProgress {
    fn drop(&mut self) {
        self.task.abort();
        *self.shown.lock().unwrap_or_else(PoisonError::into_inner) = Shown::NoLonger;
    }
}

async fn update(database: Arc<Database>, shown: Arc<Mutex<Shown>>) {
    let began = Instant::now();
    let before = database.rows_read();
    let changed_before = database.rows_changed();
    tokio::time::sleep(SHOWN_AFTER).await;
    loop {
        let rows = database.rows_read() - before;
        let changed = database.rows_changed() - changed_before;
        {
            let mut shown = shown.lock().unwrap_or_else(PoisonError::into_inner);
            if let Shown::NotYet = *shown {
                *shown = Shown::Now(ProgressDisplay::new(None));
            }
            let Shown::Now(display) = &*shown else { return };
            display.update(rows + changed, || text(rows, changed, began.elapsed()));
        }
        tokio::time::sleep(UPDATED_EVERY).await;
    }
}

fn text(read: u64, changed: u64, took: Duration) -> String {
    let rate = HumanCount((read as f64 / took.as_secs_f64()) as u64);
    match (read, changed) {
        (0, 0) => "running".to_owned(), // the query reads no table, or has not read any rows yet
        (_, 0) => format!("{} rows read, {rate}/s", HumanCount(read)),
        _ => format!("{} rows read, {} changed", HumanCount(read), HumanCount(changed)),
    }
}
