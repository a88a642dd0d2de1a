//! Transfers a catalog from a backup to another universe, or from a database to its copy.
//!
//! The timestamps in a record are meaningful only in its original universe and database. So each
//! table and object is written as it was at the timestamp of the backup or copy:
//!
//! | at the timestamp | afterwards |
//! |---|---|
//! | in use | in use, with the definition of that time |
//! | announced, not in use yet | omitted: it has no rows |
//! | dropped, with rows left | dropped: a job deletes the remaining rows |

use super::store::{Head, Stored, head_key, object_key, record_key};
use super::{Definition, Record};
use crate::Result;
use crate::encoding::Prefix;
use proto::Key;
use proto::keys::{Row, Write};
use std::sync::Arc;
use truetime::Timestamp;

/// Returns the names of all tables in the catalog's rows, whether or not they are in use.
///
/// # Errors
/// `Internal` if the rows are damaged.
pub fn names(rows: &[Row]) -> Result<Vec<String>> {
    let records = Stored::decode(Prefix::MAIN, rows)?.records;
    Ok(records.values().filter_map(|record| Some(record.newest()?.name.clone())).collect())
}

/// Returns the write that reserves a backup's table ids. Otherwise a new table could get an id
/// under which restored rows are already stored.
///
/// # Errors
/// `Internal` if the rows are damaged.
pub fn reserve(there: &[Row], restored: &[Row]) -> Result<Vec<Write>> {
    let there = Stored::decode(Prefix::MAIN, there)?;
    let restored = Stored::decode(Prefix::MAIN, restored)?;
    let next_id = there.head.next_id.max(restored.head.next_id);
    Ok(vec![main_head(Head { next_id, ..there.head })])
}

/// Returns the writes that restore a backup's tables into an empty catalog.
///
/// # Errors
/// `Internal` if the rows are damaged.
pub fn adopt(there: &[Row], restored: &[Row], at: Timestamp) -> Result<Vec<Write>> {
    // `reserve` has written the head.
    let now = there.iter().map(|row| row.written).max().unwrap_or(at);
    let there = Stored::decode(Prefix::MAIN, there)?;
    let restored = Stored::decode(Prefix::MAIN, restored)?.with_objects_at(at);
    let next_id = there.head.next_id.max(restored.head.next_id);
    let dialect = restored.head.dialect;
    let mut writes = vec![main_head(Head { next_id, ..restored.head })];
    for (id, record) in restored.records {
        if let Some(adopted) = adopted(&record, at) {
            writes.push(write(record_key(Prefix::MAIN, id), adopted.encode()));
        }
    }
    for object in restored.objects.with_gap(at, now).iter() {
        writes.push(write(object_key(Prefix::MAIN, object.id), object.encode(dialect)));
    }
    Ok(writes)
}

/// Returns the rows of a catalog without its row deletion policies.
///
/// # Errors
/// `Internal` if the rows are damaged.
pub fn without_policies(prefix: Prefix, rows: &[Row]) -> Result<Vec<Row>> {
    let mut changed = rows.to_vec();
    for (id, record) in Stored::decode(prefix, rows)?.records {
        let off =
            |table: &Option<Definition>| Some(Definition { deletion: None, ..table.clone()? });
        let key = record_key(prefix, id);
        if record.before.iter().chain(&record.after).any(|table| table.deletion.is_some())
            && let Some(row) = changed.iter_mut().find(|row| row.key == key)
        {
            let new = Record::new(off(&record.before), record.from, off(&record.after));
            row.value = new.copy_of(&record).encode().into();
        }
    }
    Ok(changed)
}

/// Returns a table's record as of `at`, or `None` if the table was not in use yet.
fn adopted(record: &Record, at: Timestamp) -> Option<Record> {
    let adopted = match (record.at(at), record.after.is_none()) {
        (Some(table), _) => Record::new(None, Timestamp::MIN, Some(table.clone())),
        (None, true) => Record::new(record.before.clone(), Timestamp::MIN, None),
        (None, false) => return None,
    };
    Some(adopted.copy_of(record))
}

/// Returns the writes that create a copy's catalog. It equals `stored` as of `at`, with a different
/// prefix and name. A copy has no row deletion policies, so that it keeps all rows.
pub(crate) fn copied(stored: &Stored, at: Timestamp, prefix: Prefix, name: &str) -> Vec<Write> {
    moved(stored, at, prefix, name, |table| Definition { deletion: None, ..table })
}

/// Like [`copied`], but for a database restored from a backup, which keeps its row deletion
/// policies.
pub(crate) fn restored(stored: &Stored, at: Timestamp, prefix: Prefix, name: &str) -> Vec<Write> {
    moved(stored, at, prefix, name, |table| table)
}

/// Returns the writes that store a catalog, as it was at `at`, under another prefix and name.
/// `change` is applied to each table that is in use.
fn moved(
    stored: &Stored,
    at: Timestamp,
    prefix: Prefix,
    name: &str,
    change: fn(Definition) -> Definition,
) -> Vec<Write> {
    let Stored { head, records, objects } = stored.clone();
    let head = Head { name: name.to_owned(), dropped: None, ..head };
    let mut writes = vec![write(head_key(prefix), head.encode())];
    for (id, record) in records {
        let Some(old) = adopted(&record, at) else { continue };
        let after = old.after.clone().map(change);
        let record = Record::new(old.before.clone(), old.from, after).copy_of(&old);
        writes.push(write(record_key(prefix, id), record.encode()));
    }
    let objects = objects
        .iter()
        .map(|object| write(object_key(prefix, object.id), object.encode(head.dialect)));
    writes.extend(objects);
    writes
}

/// Returns the name of a restored database other than `main`, and the writes that bring its catalog
/// to its state at the backup timestamp.
///
/// `rows` are the rows of that catalog, which the restore has written unchanged. The name is `None`
/// if the database was dropped, or was an incomplete copy.
pub(crate) fn settle(
    prefix: Prefix,
    rows: &[Row],
    at: Timestamp,
) -> Result<(Option<String>, Vec<Write>)> {
    let stored = Stored::decode(prefix, rows)?;
    let written = stored.objects.clone();
    let Stored { head, records, objects } = stored.with_objects_at(at);
    let settled = |(id, record): (u32, Arc<Record>)| Write {
        key: record_key(prefix, id),
        value: adopted(&record, at).map(|record| record.encode().into()),
    };
    let mut writes: Vec<Write> = records.into_iter().map(settled).collect();
    let now = rows.iter().map(|row| row.written).max().unwrap_or(at);
    let objects = objects.with_gap(at, now);
    let changed = objects.iter().filter(|object| written.by_id(object.id) != Some(object));
    writes.extend(
        changed.map(|object| write(object_key(prefix, object.id), object.encode(head.dialect))),
    );
    let later = written.iter().filter(|object| objects.by_id(object.id).is_none());
    writes.extend(later.map(|object| Write { key: object_key(prefix, object.id), value: None }));
    let is_dropped = is_dropped(&head, at);
    let name = (!is_dropped).then(|| head.name.clone());
    let dropped = is_dropped.then_some(Timestamp::MIN);
    let head = Head { dropped, ..head };
    writes.push(write(head_key(prefix), head.encode()));
    Ok((name, writes))
}

/// Whether a head belongs to an incomplete copy, or to a database that was dropped by the time
/// `at`.
pub(crate) fn is_dropped(head: &Head, at: Timestamp) -> bool {
    head.dropped.is_some_and(|dropped| dropped <= at || head.name.is_empty())
}

fn main_head(head: Head) -> Write {
    write(head_key(Prefix::MAIN), head.encode())
}

fn write(key: Key, row: Vec<u8>) -> Write {
    Write { key, value: Some(row.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::tests::table;

    fn rows(next_id: u32, tables: &[(u32, bool, Timestamp)]) -> Vec<Row> {
        let record = |(id, live, at): &(u32, bool, Timestamp)| {
            let table = Some(table(*id, &format!("t{id}")));
            let record =
                if *live { Record::new(None, *at, table) } else { Record::new(table, *at, None) };
            write(record_key(Prefix::MAIN, *id), record.encode())
        };
        let head = write(head_key(Prefix::MAIN), Head { next_id, ..Head::default() }.encode());
        [head].into_iter().chain(tables.iter().map(record)).map(row).collect()
    }

    fn row(write: Write) -> Row {
        let value = write.value.expect("nothing is deleted");
        Row { key: write.key, value, written: Timestamp::from_micros(5) }
    }

    #[test]
    fn the_copy_of_a_table_still_needs_a_newer_program() {
        let mut record = Record::new(None, Timestamp::MIN, Some(table(1, "t")));
        record.needs.write = proto::level::NEWEST + 1;
        let mut stored = Stored::decode(Prefix::MAIN, &rows(2, &[])).expect("they are whole");
        stored.set(1, Some(record.clone()));
        let writes = copied(&stored, Timestamp::from_micros(9), Prefix::MAIN, "main");
        let copy: Vec<Row> = writes.into_iter().map(row).collect();
        assert_eq!(Stored::decode(Prefix::MAIN, &copy).expect("whole").all_records(), [record]);
    }

    #[test]
    fn tables_are_as_they_were_at_the_timestamp() {
        let at = Timestamp::from_micros;
        let min = Timestamp::MIN;
        let tables =
            [(1, true, at(90)), (2, true, at(110)), (3, false, at(110)), (4, false, at(90))];
        let backup = rows(9, &tables);
        for (next_there, next_id) in [(1, 9), (12, 12)] {
            let there = rows(next_there, &[]);
            let adopted = adopt(&there, &backup, at(100)).expect("they are whole");
            let adopted: Vec<Row> = adopted.into_iter().map(row).collect();
            assert_eq!(adopted, rows(next_id, &[(1, true, min), (3, true, min), (4, false, min)]));
            let reserved = reserve(&there, &backup).expect("they are whole");
            assert_eq!(reserved.into_iter().map(row).collect::<Vec<_>>(), rows(next_id, &[]));
        }
        assert_eq!(names(&backup).expect("they are whole"), ["t1", "t2", "t3", "t4"]);
    }
}
