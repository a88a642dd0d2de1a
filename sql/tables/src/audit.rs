//! Compares a database with its own schema at one timestamp. Older programs could leave rows that
//! break a rule, and objects that use what no longer exists.

use crate::catalog::dump::Dump;
use crate::catalog::formula::Formulas;
use crate::catalog::{Catalog, Table};
use crate::error::{Error, Result};
use crate::jobs::{check_parents, is_violation};
use crate::read::Reader;
use crate::read::pages;
use crate::value::Row;
use crate::write::missing_references;
use std::slice;
use std::sync::Arc;
use txn::client::Snapshot;

const PAGE_ROWS: u32 = 1_024;
/// The search in a table ends after so many wrong rows.
const WRONG_ROWS_MAX: usize = 100;

/// The result of an [`audit`].
#[derive(Debug, Default)]
pub struct Audit {
    /// The number of rows that were read.
    pub rows: u64,
    /// One line for each wrong row or object.
    pub problems: Vec<String>,
}

/// Checks all views, functions and rows. After each page, `tell` receives the number of rows read.
///
/// # Errors
/// A read failed, or a row cannot be decoded.
pub async fn audit(
    snapshot: &Snapshot,
    catalog: &Catalog,
    formulas: &dyn Formulas,
    tell: &(dyn Fn(u64) + Sync),
) -> Result<Audit> {
    let mut dump = Dump::new(catalog, formulas)?;
    let problems = dump.take_broken().into_iter().map(|broken| broken.problem).collect();
    let mut audit = Audit { rows: 0, problems };
    for table in dump.catalog.tables() {
        let auditor = Auditor { snapshot, catalog: &dump.catalog, formulas, table };
        audit.problems.extend(auditor.check_objects());
        auditor.check_table(&mut audit, tell).await?;
    }
    Ok(audit)
}

/// Checks one table.
struct Auditor<'a> {
    snapshot: &'a Snapshot,
    catalog: &'a Catalog,
    formulas: &'a dyn Formulas,
    table: &'a Arc<Table>,
}

impl Auditor<'_> {
    /// A backup by an older program can have the objects of a change without its tables.
    fn check_objects(&self) -> Vec<String> {
        let (objects, table) = (&self.catalog.objects, self.table);
        let name = table.name();
        let columns = table.columns().iter();
        let unnumbered =
            columns.filter(|column| column.sequence.is_some_and(|id| objects.by_id(id).is_none()));
        let mut problems: Vec<String> = unnumbered
            .map(|column| {
                format!("the sequence of column `{}` of table `{name}` is missing", column.name)
            })
            .collect();
        for (object, stream) in objects.streams() {
            let recorded =
                table.definition().watches.iter().find(|watch| watch.stream == object.id);
            if recorded != stream.watch(object.id, table.definition()).as_ref() {
                problems.push(format!(
                    "{} does not record table `{name}` as declared",
                    object.described()
                ));
            }
        }
        problems
    }

    async fn check_table(&self, audit: &mut Audit, tell: &(dyn Fn(u64) + Sync)) -> Result<()> {
        let table = self.table;
        let limit = audit.problems.len() + WRONG_ROWS_MAX;
        let mut next = Some(table.range().start);
        while let Some(from) = next.take() {
            let page = pages::at(self.snapshot, table.path(), &from, PAGE_ROWS).await?;
            let mut rows: Vec<Row> = Vec::new();
            for row in &page.rows {
                rows.extend(table.decode(&row.key, &row.value)?);
            }
            audit.rows += rows.len() as u64;
            tell(audit.rows);
            next = page.next;
            if self.violation(&rows).await?.is_none() {
                continue;
            }
            for row in &rows {
                let Some(error) = self.violation(slice::from_ref(row)).await? else { continue };
                if audit.problems.len() == limit {
                    audit.problems.push(format!("table `{}` has more wrong rows", table.name()));
                    return Ok(());
                }
                let key = table.key_text(&table.key_values(row));
                audit.problems.push(format!("{} {key}: {}", table.name(), error.message()));
            }
        }
        Ok(())
    }

    /// Returns the first rule that one of the rows breaks.
    async fn violation(&self, rows: &[Row]) -> Result<Option<Error>> {
        if let Err(error) = self.check_values(rows) {
            return Ok(Some(error));
        }
        match self.check_references(rows).await {
            Err(error) if is_violation(&error) => Ok(Some(error)),
            checked => checked.map(|()| None),
        }
    }

    fn check_values(&self, rows: &[Row]) -> Result<()> {
        let table = self.table;
        let mut computed = rows.to_vec();
        computed.iter_mut().try_for_each(|row| table.check_row(row))?;
        let Some(rules) = table.rules(self.formulas)? else { return Ok(()) };
        rules.check_stored(table, rows)?;
        rules.generate(&mut computed)?;
        let columns = table.columns().iter().enumerate();
        for (position, column) in
            columns.filter(|(at, column)| column.generated.is_some() && !rules.is_volatile(*at))
        {
            for (stored, computed) in rows.iter().zip(&mut computed) {
                let (stored, computed) = (&stored[position], &mut computed[position]);
                table.check_value(column, computed)?;
                // NaN differs from itself, but has one text.
                if stored != computed
                    && (stored.is_null() != computed.is_null()
                        || stored.to_string() != computed.to_string())
                {
                    let name = &column.name;
                    return Err(Error::schema(format!(
                        "generated column `{name}` is {stored}, but its expression gives {computed}"
                    )));
                }
            }
        }
        Ok(())
    }

    async fn check_references(&self, rows: &[Row]) -> Result<()> {
        let Auditor { snapshot, catalog, table, .. } = *self;
        for key in table
            .definition()
            .foreign_keys
            .iter()
            .filter(|key| key.is_enforced() && !table.definition().unproven.contains(&key.id))
        {
            missing_references(
                &Reader::Snapshot(Snapshot::clone(snapshot)),
                catalog,
                table,
                key,
                rows,
            )
            .await?;
        }
        if !table.definition().is_loose {
            check_parents(&Reader::Snapshot(Snapshot::clone(snapshot)), catalog, table, rows)
                .await?;
        }
        Ok(())
    }
}
