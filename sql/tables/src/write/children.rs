//! Finds the rows interleaved in a row that is being deleted.

use crate::catalog::Path;
use crate::catalog::{Catalog, OnDelete, Table};
use crate::error::{Error, ErrorKind, Result};
use crate::value::Row;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use std::sync::Arc;
use txn::client::ReadWrite;

/// The maximum number of rows per page when searching for children.
const PAGE_ROWS: u32 = 4_096;

/// The rows and index entries interleaved in a row.
#[derive(Default)]
pub(super) struct Below {
    /// The keys of all rows and interleaved index entries.
    pub keys: Vec<Key>,
    /// The rows whose tables have indexes or change streams, or are referenced by foreign keys.
    pub related: Vec<(Arc<Table>, Key, Row)>,
    /// Where further rows may begin.
    pub resume: Option<Key>,
}

/// Finds about a page of the rows interleaved in one row, from `resume` on.
/// Locks their range, so that no new row can appear.
///
/// # Errors
/// `ChildrenExist` if one of the rows is in a table with `ON DELETE NO ACTION`. `Unsupported` if
/// one is in a table that only a newer program can write (E7).
pub(super) async fn below(
    txn: &ReadWrite,
    catalog: &Catalog,
    table: &Table,
    key: &Key,
    resume: Option<Key>,
) -> Result<Below> {
    let tables = catalog.descendants(table.id());
    let kept = independent(catalog, &tables);
    let mut range = KeyRange::prefix(key);
    range.start = resume.unwrap_or_else(|| proto::keys::key_after(key));
    let mut below = Below::default();
    for (group, piece) in txn.pieces_of(&range) {
        let mut rest = Some(piece.clone());
        while let Some(part) = rest.take() {
            if below.keys.len() >= txn.sizes().portion_keys {
                below.resume = below.resume.into_iter().chain([part.start]).min();
                break;
            }
            let page = txn.scan_page(group, &part, PAGE_ROWS, LockMode::Exclusive).await?;
            for row in page.rows {
                if kept.iter().any(|path| path.layout().is_own(&row.key)) {
                    continue;
                }
                // Any other keys are index entries, or rows of dropped tables.
                if let Some(owner) = tables.iter().find(|t| t.layout().decode(&row.key).is_some()) {
                    check(table, key, owner)?;
                    owner.check_writable()?;
                    let has_relations = !owner.indexes().is_empty()
                        || !owner.definition().watches.is_empty()
                        || !catalog.referring(owner.id()).is_empty();
                    if has_relations && let Some(values) = owner.decode(&row.key, &row.value)? {
                        below.related.push((owner.clone(), row.key.clone(), values));
                    }
                }
                below.keys.push(row.key);
            }
            rest = page.resume.map(|start| KeyRange { start, end: piece.end.clone() });
        }
    }
    Ok(below)
}

/// The paths of the descendants whose rows outlive this ancestor, because they or a table between
/// are interleaved without `PARENT`.
fn independent<'t>(catalog: &Catalog, descendants: &'t [Arc<Table>]) -> Vec<&'t Path> {
    let mut ids = Vec::new();
    let mut paths = Vec::new();
    // Parents come before their children.
    for table in descendants {
        let is_below_one = catalog.parent(table).is_some_and(|parent| ids.contains(&parent.id()));
        if table.definition().is_loose || is_below_one {
            ids.push(table.id());
            paths.extend(table.indexes().iter().map(|index| index.path()).chain([table.path()]));
        }
    }
    paths
}

fn check(table: &Table, key: &Key, child: &Table) -> Result<()> {
    if !child.interleave().is_some_and(|interleave| interleave.on_delete == OnDelete::NoAction) {
        return Ok(());
    }
    let parent_key = table.layout().decode(key).unwrap_or_default();
    let error = Error::new(
        ErrorKind::ChildrenExist,
        format!(
            "row {} of table `{}` has child rows in table `{}`",
            table.key_text(&parent_key),
            table.name(),
            child.name()
        ),
    )
    .with_table(table.name());
    let hint = "delete the child rows first, or create their table with ON DELETE CASCADE";
    Err(error.with_hint(hint))
}
