//! Prints a change stream as JSON lines.

use super::json::write_value;
use serde_json::Value as Json;
use sql::{ChangeBatch, Value, timestamp_text};
use std::io::{self, Write};

/// Prints one line for each change of a batch.
///
/// # Errors
/// The output fails.
pub fn write(out: &mut dyn Write, batch: &ChangeBatch) -> io::Result<()> {
    let at = timestamp_text(batch.timestamp());
    for change in batch.changes() {
        let texts = [&at, change.transaction(), change.tag(), change.table(), change.kind().name()];
        let [at, transaction, tag, table, kind] = texts.map(Json::from);
        write!(
            out,
            r#"{{"timestamp":{at},"transaction":{transaction},"tag":{tag},"table":{table},"kind":{kind}"#
        )?;
        write_object(out, "key", change.key())?;
        write_object(out, "old", change.old_values())?;
        write_object(out, "new", change.new_values())?;
        out.write_all(b"}\n")?;
    }
    out.flush()
}

fn write_object<'v>(
    out: &mut dyn Write,
    name: &str,
    values: impl Iterator<Item = (&'v str, &'v Value)>,
) -> io::Result<()> {
    write!(out, ",\"{name}\":{{")?;
    for (index, (column, value)) in values.enumerate() {
        write!(out, "{}{}:", if index == 0 { "" } else { "," }, Json::from(column))?;
        write_value(out, value)?;
    }
    out.write_all(b"}")
}
