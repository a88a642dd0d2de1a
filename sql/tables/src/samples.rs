//! The rows that store the samples of tables (K1). The query engine knows their content.

use crate::Result;
use crate::catalog::Catalog;
use crate::encoding::Prefix;
use crate::lease::Schema;
use proto::{Key, KeyRange, root_rows};
use std::sync::Arc;
use std::time::Duration;
use txn::client::{Client, ReadWrite, TimestampBound};

/// A sample that nobody has replaced for so long is deleted.
const KEPT: Duration = Duration::from_hours(7 * 24);
/// The samples in a page of the search for old ones.
const PAGE_ROWS: u32 = 16;

fn key(database: Prefix, table: &[u8]) -> Key {
    database.key(&root_rows::key(root_rows::SAMPLE, table))
}

/// Whether a key is that of a sample, in any database.
pub fn is_sample(of: &[u8]) -> bool {
    let rest = of[Prefix::of(of).as_bytes().len()..].strip_prefix(&proto::layout::ROOT_PREFIX);
    rest.is_some_and(|rest| rest.starts_with(root_rows::SAMPLE))
}

/// Reads the stored sample of a table.
///
/// # Errors
/// The read fails.
pub async fn read(schema: &Schema, table: u32) -> Result<Option<proto::Value>> {
    Ok(schema.read_unlocked(&[key(schema.prefix(), &table.to_be_bytes())]).await?.pop().flatten())
}

/// Tries once to store the sample of a table. No sample follows the drop of its table.
///
/// # Errors
/// The commit fails.
pub async fn write(schema: &Arc<Schema>, table: u32, sample: Vec<u8>) -> Result<()> {
    let pin = schema.enter().await?;
    if pin.catalog().by_id(table).is_some() {
        let txn = schema.client().begin()?;
        txn.put(key(schema.prefix(), &table.to_be_bytes()), sample.into());
        pin.bind(&txn).await?;
        txn.commit().await?;
    }
    Ok(())
}

/// Deletes the old samples of a database, and those of tables that its catalog lacks.
pub(crate) async fn expire(client: &Client, catalog: &Catalog) -> Result<()> {
    let mut rest = KeyRange::prefix(&key(catalog.prefix, &[]));
    let snapshot = client.snapshot(TimestampBound::Strong)?;
    let oldest = snapshot.timestamp().minus(KEPT);
    loop {
        let page = snapshot.scan_page(proto::GroupId::ROOT, &rest, PAGE_ROWS).await?;
        let unused = page.rows.iter().filter(|row| {
            let table = row.key.last_chunk().map(|id| u32::from_be_bytes(*id));
            row.written < oldest || table.and_then(|id| catalog.by_id(id)).is_none()
        });
        let unused = &Vec::from_iter(unused.map(|row| Key::copy_from_slice(row.key)));
        if !unused.is_empty() {
            let delete = |txn: ReadWrite| async move {
                unused.iter().for_each(|key| txn.delete(key.clone()));
                Ok::<(), crate::Error>(())
            };
            client.run(delete).await?;
        }
        let Some(resume) = page.resume else { return Ok(()) };
        rest.start = resume;
    }
}
