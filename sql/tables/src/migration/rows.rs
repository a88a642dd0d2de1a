//! The work of jobs, on the newest rows of a frozen table with the transaction's own on top (G30).

use crate::catalog::formula::Text;
use crate::catalog::work::Kind;
use crate::catalog::{Catalog, Table, TableIndex};
use crate::error::{Error, Result};
use crate::jobs::balance::train_within;
use crate::jobs::{Job, check_rows, check_value};
use crate::lease::Schema;
use crate::plants;
use crate::read::{Reader, pages};
use crate::value::{Row, Value};
use crate::vectors::Clustered;
use crate::write::Writer;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Key, KeyRange};
use truetime::Timestamp;
use txn::client::ReadWrite;

pub(super) struct Rows<'m> {
    pub txn: &'m ReadWrite,
    pub schema: &'m Schema,
    pub catalog: &'m Catalog,
}

/// The rows of a table, without the writes since the scan began.
struct Scan<'t> {
    reader: Reader,
    table: &'t Table,
    next: Option<Key>,
    page_rows: u32,
}

impl Scan<'_> {
    async fn page(&mut self) -> Result<Option<Vec<(Key, Row)>>> {
        let Some(start) = self.next.take() else { return Ok(None) };
        let rest = KeyRange { start, end: self.table.range().end };
        let page = pages::within(&self.reader, self.table.path(), &rest, self.page_rows).await?;
        self.next = page.next;
        let mut rows = Vec::new();
        for row in page.rows {
            rows.extend(self.table.decode(&row.key, &row.value)?.map(|values| (row.key, values)));
        }
        Ok(Some(rows))
    }
}

fn values(page: Vec<(Key, Row)>) -> Vec<Row> {
    page.into_iter().map(|(_, row)| row).collect()
}

fn own_range(index: &TableIndex) -> Option<KeyRange> {
    index.definition().interleaved_in.is_none().then(|| index.path().range())
}

fn missing() -> Error {
    Error::internal("the element of a job does not exist")
}

impl Rows<'_> {
    fn scan<'t>(&self, table: &'t Table) -> Scan<'t> {
        let own = if has_fault(plants::OWN_ROWS_UNINDEXED) { 0 } else { self.txn.visible_writes() };
        let reader = Reader::ReadWrite(self.txn.as_of(own), LockMode::Shared);
        Scan {
            reader,
            table,
            // The first key has no row, but the claims of table locks (G45).
            next: Some(proto::keys::key_after(&table.range().start)),
            page_rows: self.txn.sizes().portion_keys as u32,
        }
    }

    /// Locks the ranges of new keys, once a second page follows. No other transaction may write them, so
    /// one lock can replace those of all rows (Z23).
    async fn lock_new(&self, ranges: &mut Vec<KeyRange>, scan: &Scan<'_>) -> Result<()> {
        while let Some(range) = ranges.pop_if(|_| scan.next.is_some()) {
            self.txn.lock(&range, LockMode::Exclusive).await?;
        }
        Ok(())
    }

    pub async fn run(&self, job: &Job) -> Result<()> {
        let table = &job.table;
        let index = || {
            table
                .indexes()
                .iter()
                .position(|of| Some(of.definition().id) == job.element)
                .ok_or_else(missing)
        };
        let column =
            || table.columns().iter().position(|of| Some(of.id) == job.element).ok_or_else(missing);
        let (mut scan, mut writer, mut newest) = (
            self.scan(table),
            Writer::new(self.txn, self.catalog).with(self.schema),
            Timestamp::MIN,
        );
        let filled = table.indexes().iter().filter(|of| Some(of.definition().id) == job.element);
        let mut fresh =
            Vec::from_iter(filled.filter(|_| job.kind == Kind::Fill).filter_map(own_range));
        if job.kind == Kind::Fill
            && let Some(index) = Clustered::of(table, &table.indexes()[index()?])
        {
            Box::pin(train_within(self.txn, &scan.reader, self.schema, index)).await?;
        }
        while let Some(page) = scan.page().await? {
            self.lock_new(&mut fresh, &scan).await?;
            match job.kind {
                Kind::Fill => writer.fill(table, index()?, &page)?,
                Kind::Clear => writer.unindex(table, &[index()?], &page)?,
                Kind::Compute => writer.compute(table, column()?, values(page)).await?,
                Kind::Validate => {
                    check_rows(self.schema, &scan.reader, self.catalog, job, &values(page)).await?
                }
                Kind::Check => {
                    for (_, row) in &page {
                        newest = newest.max(check_value(self.schema, table, column()?, row)?);
                    }
                }
            }
            writer.relieve().await?;
        }
        self.schema.client().passed(newest).await?;
        writer.finish().await
    }

    /// Converts all rows of `old`. `value` is a column's id, and the expression for its new values.
    pub async fn rewrite(
        &self,
        old: &Table,
        value: Option<(u32, String)>,
        zone: Option<&str>,
    ) -> Result<()> {
        let new = self.catalog.by_id(old.id()).ok_or_else(missing)?;
        let place =
            |table: &Table, id: u32| table.columns().iter().position(|column| column.id == id);
        let compile = |(id, text): (u32, String)| {
            let (position, zone) =
                (place(new, id).ok_or_else(missing)?, zone.or(self.catalog.time_zone.as_deref()));
            let text = Text::new(&text, Some(&new.columns()[position]));
            Ok::<_, Error>((
                position,
                self.schema.formulas().compile(zone, old.columns(), &[text])?,
            ))
        };
        let value = value.map(compile).transpose()?;
        let sources = Vec::from_iter(new.columns().iter().map(|column| place(old, column.id)));
        // The new entries are written at the end, so the removal of old ones cannot hit them.
        let in_place =
            Vec::from_iter((0..old.indexes().len()).filter(|_| old.path().id() == new.path().id()));
        let (mut scan, mut writer) =
            (self.scan(old), Writer::new(self.txn, self.catalog).with(self.schema));
        let mut fresh = Vec::from_iter(new.indexes().iter().filter_map(own_range));
        fresh.extend(
            (new.path().id() != old.path().id() && new.interleave().is_none()).then(|| new.range()),
        );
        while let Some(page) = scan.page().await? {
            self.lock_new(&mut fresh, &scan).await?;
            writer.unindex(old, &in_place, &page)?;
            let before = values(page);
            let copy = |row: &Row| {
                Row::from_iter(
                    sources.iter().map(|source| source.map_or(Value::Null, |at| row[at].clone())),
                )
            };
            let mut after = Vec::from_iter(before.iter().map(copy));
            if let Some((position, formula)) = &value {
                after
                    .iter_mut()
                    .zip(formula.evaluate(&before)?.concat())
                    .for_each(|(row, value)| row[*position] = value);
            }
            writer.rewrite(old, new, after).await?;
            writer.relieve().await?;
        }
        writer.finish().await
    }
}
