//! Records what the change stream reports.

use super::cast::Cast;
use super::fronts::number;
use super::judge::model::{Key, Table, Verb};
use super::judge::records::{RowChange, StreamBatch};
use client::Timestamp;
use sim::history::Violation;
use sql::{ChangeKind, Database, Value};
use std::sync::Arc;
use std::time::Duration;

const HEARTBEAT: Duration = Duration::from_millis(300);

impl Cast<'_> {
    /// Resumes after the last recorded batch, and reads on until `time` from now.
    pub async fn follow(&self, database: &Arc<Database>, time: Duration) -> Result<(), Violation> {
        let until = self.now_us() + time.as_micros() as u64;
        let has_new_rows = self.plan.stream.as_deref() == Some("NEW_ROW");
        let position =
            || self.records.borrow().batches.last().map_or(self.start_us, |last| last.at);
        let read = async || {
            let builder = database.watch("changes").after(Timestamp::from_micros(position()));
            let mut watch = builder.heartbeat(HEARTBEAT).start().await?;
            while position() < until {
                let batch = watch.next().await?.expect("the stream has no end");
                let (after, at) = (position(), batch.timestamp().micros());
                let changes = batch.changes().filter_map(row_change).collect();
                for change in batch.changes().filter(|change| change.table() == "loads") {
                    self.logbook.borrow_mut().streamed +=
                        if change.kind() == ChangeKind::Delete { -1 } else { 1 };
                }
                self.records.borrow_mut().batches.push(StreamBatch {
                    after,
                    at,
                    has_new_rows,
                    changes,
                });
            }
            Ok(())
        };
        if self.plan.stream.is_some() {
            self.persist("the change stream", read).await
        } else {
            Ok(())
        }
    }
}

/// `None` for the tables of chores.
fn row_change(change: sql::RowChange<'_>) -> Option<RowChange> {
    let table = Table::ALL.into_iter().find(|table| table.name() == change.table())?;
    let [id, item] = cells(change.key(), ["id", "item"]).map(|cell| cell.flatten().unwrap_or(0));
    Some(RowChange {
        verb: match change.kind() {
            ChangeKind::Insert => Verb::Insert,
            ChangeKind::Delete => Verb::Delete,
            _ => Verb::Update,
        },
        key: Key(table, id, item),
        old: cells(change.old_values(), ["a", "n"]),
        new: cells(change.new_values(), ["a", "n"]),
    })
}

fn cells<'c>(
    values: impl Iterator<Item = (&'c str, &'c Value)>,
    names: [&str; 2],
) -> [Option<Option<i64>>; 2] {
    let values = Vec::from_iter(values);
    names.map(|wanted| {
        values.iter().find(|(name, _)| *name == wanted).map(|(_, value)| number(value))
    })
}
