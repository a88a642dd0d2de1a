//! Validates the expressions in changed tables, and determines how they affect existing rows.
//!
//! | new column in an existing table | existing rows |
//! |---|---|
//! | without an expression | have NULL |
//! | with one value for all rows | have that value without being written ([`Column::missing`]) |
//! | generated, or with a different value per row | are written by a job ([`Column::filling`]) |

use super::draft::Draft;
use super::table::in_definition;
use crate::catalog::formula::{Formulas, InZone, Text};
use crate::catalog::stored::repair;
use crate::catalog::{Column, Definition, Rules, unknown_column};
use crate::error::{Code, Error, Result};
use crate::value::Value;

impl Draft<'_> {
    /// Compiles the expressions in changed tables, and determines which values their new columns
    /// have in existing rows.
    ///
    /// # Errors
    /// An expression is invalid, or does not fit its column.
    pub fn check_formulas(&mut self, formulas: &dyn Formulas) -> Result<()> {
        self.touched().into_iter().try_for_each(|id| {
            let before = self.catalog.by_id(id).cloned();
            self.check_formulas_of(id, before.as_ref().map(|table| table.definition()), formulas)
        })
    }

    /// Like [`check_formulas`](Self::check_formulas), for one table that was defined as `before`.
    pub(super) fn check_formulas_of(
        &mut self,
        id: u32,
        before: Option<&Definition>,
        formulas: &dyn Formulas,
    ) -> Result<()> {
        self.pin_fields(id, before, formulas);
        self.resolve_formulas(id, before, formulas)?;
        self.by_id(id).map_or(Ok(()), super::edit::check_enums_differ)?;
        self.by_id(id).map_or(Ok(()), |table| check_indexed_stamps(before, table))?;
        // No writer computes the predicate of an ordinary index, but a dump must load it.
        if let Some(table) =
            self.by_id(id).filter(|table| before.is_some_and(|old| old.columns != table.columns))
        {
            for predicate in table.shapes.iter().filter_map(|(_, shape)| shape.predicate.as_ref()) {
                formulas.compile(
                    self.time_zone(),
                    &table.columns,
                    &[Text::new(predicate, None)],
                )?;
            }
        }
        let Some(table) = self.by_id(id).filter(|table| table.has_formulas()) else {
            return Ok(());
        };
        if before.is_some_and(|old| old.columns == table.columns && old.checks == table.checks) {
            return Ok(());
        }
        let formulas = &InZone { formulas, zone: self.time_zone() };
        let explain = |error| explained(error, formulas, table);
        let rules = Rules::new(formulas, table).map_err(explain)?;
        rules.check_types(table)?;
        let defaults = defaults(&rules, table).map_err(explain)?;
        let Some(before) = before.filter(|_| !self.is_new(id)) else { return Ok(()) };
        let mut table = table.clone();
        for (index, default) in defaults.into_iter().enumerate() {
            let column = &mut table.columns[index];
            if before.column(column.id).is_none() && self.rewritten.is_none() {
                complete(column, default, rules.is_volatile(index));
            }
        }
        self.set(table);
        Ok(())
    }

    /// Stores which columns the new generated columns and checks of a table read (J14).
    fn resolve_formulas(
        &mut self,
        id: u32,
        before: Option<&Definition>,
        formulas: &dyn Formulas,
    ) -> Result<()> {
        let Some(table) = self.by_id(id).filter(|table| table.has_formulas()) else {
            return Ok(());
        };
        let mut resolved = table.clone();
        let columns = resolved.columns.iter_mut();
        let columns = columns.filter(|new| before.is_none_or(|old| old.column(new.id).is_none()));
        let generated =
            columns.filter_map(|new| Some((table.column(new.id), new.generated.as_mut()?)));
        let is_new =
            |id: u32| before.is_none_or(|old| old.checks.iter().all(|check| check.id != id));
        let checks = resolved.checks.iter_mut().filter(|check| is_new(check.id));
        for (column, formula) in generated.chain(checks.map(|check| (None, &mut check.formula))) {
            let text = Text::of(formula, column);
            let compiled = formulas.compile(self.time_zone(), &table.columns, &[text]);
            if let Some(used) = compiled.map_err(|error| in_table(error, table))?.used() {
                formula.uses = used.iter().map(|position| table.columns[*position].id).collect();
                formula.uses.sort_unstable();
            }
        }
        if resolved != *table {
            self.set(resolved);
        }
        Ok(())
    }

    /// Rejects new uses of a column whose existence or type depends on a job. `before` is a table's
    /// definition before the last statement.
    pub(super) fn check_computed(&self, before: &Definition) -> Result<()> {
        let Some(after) = self.by_id(before.id) else { return Ok(()) };
        let is_used = |column: &&Column| uses(after, column.id) > uses(before, column.id);
        let undecided = before.columns.iter().filter(|column| check_decided(column).is_err());
        undecided.filter(is_used).try_for_each(check_decided)
    }

    /// Like [`check_computed`](Self::check_computed), for uses outside the column's table: foreign
    /// keys with their indexes, change streams, vector indexes and grants.
    pub(super) fn check_prerequisites(&self) -> Result<()> {
        let mut indexed = self.first.iter().flat_map(|(table, index)| {
            index.key.iter().filter_map(|part| self.by_id(*table)?.column(part.column))
        });
        indexed.try_for_each(check_decided)?;
        let before = Draft::new(&self.catalog, self.next_id);
        for table in self.catalog.with_jobs().map(|table| table.definition()) {
            let is_used = |column: &&Column| {
                self.is_named_elsewhere(table, column) && !before.is_named_elsewhere(table, column)
            };
            let undecided = table.columns.iter().filter(|column| check_decided(column).is_err());
            undecided.filter(is_used).try_for_each(check_decided)?;
        }
        Ok(())
    }

    fn is_named_elsewhere(&self, table: &Definition, column: &Column) -> bool {
        let mut keys = self.tables().flat_map(|from| &from.foreign_keys);
        keys.any(|key| key.table == table.id && key.referenced.contains(&column.id))
            || self.object_using(table, Some(column.id)).is_some()
            || self.check_not_granted("column", &column.name, table.id, Some(column.id)).is_err()
    }

    /// Makes a column visible after a job has computed its values, or drops the column if the job
    /// has failed. Returns `false` if the column is already visible or dropped.
    pub fn end_filling(&mut self, table: u32, column: u32, is_filled: bool) -> bool {
        let Some(mut table) = self.by_id(table).cloned() else { return false };
        let found = table.columns.iter_mut().find(|found| found.id == column && found.filling);
        let Some(found) = found else { return false };
        found.filling = false;
        if is_filled {
            self.set(table);
            return true;
        }
        table.columns.retain(|found| found.id != column);
        self.drop_identities(table.id, Some(&table));
        self.set(table);
        // An older program may have added indexes or constraints that use the column.
        let mut tables: Vec<Definition> = self.tables().cloned().collect();
        let repairs = repair::repair_tables(tables.iter_mut().collect());
        tables.retain(|table| repairs.iter().any(|repair| repair.table == table.id));
        tables.into_iter().for_each(|table| self.set(table));
        true
    }
}

/// Refuses a new expression of an index over a column that accepts the commit timestamp, and the
/// reverse. A writer computes the expression before that timestamp is known.
fn check_indexed_stamps(before: Option<&Definition>, table: &Definition) -> Result<()> {
    let is_dropped =
        |id: u32| table.indexes.iter().any(|index| !index.is_written() && index.has_column(id));
    for hidden in table.columns.iter().filter(|of| of.serves_index && !is_dropped(of.id)) {
        let old = before.filter(|old| old.column(hidden.id).is_some());
        let is_new = |column: &&Column| {
            column.commit_timestamp
                && old.and_then(|old| old.column(column.id)).is_none_or(|was| !was.commit_timestamp)
        };
        let used = hidden.generated.iter().flat_map(|formula| &formula.uses);
        if let Some(column) = used.filter_map(|id| table.column(*id)).find(is_new) {
            let name = &column.name;
            let message = format!(
                "a commit timestamp in the expression of an index is not supported: column `{name}`"
            );
            return Err(Error::unsupported(message).with_hint("index the column itself"));
        }
    }
    Ok(())
}

/// Counts the parts of a table that use a column.
fn uses(table: &Definition, column: u32) -> usize {
    let written = || table.indexes.iter().filter(|index| index.is_written());
    let keys = written().flat_map(|index| &index.key).map(|part| &part.column);
    let generated = table.columns.iter().filter_map(|column| column.generated.as_ref());
    let formulas = generated.chain(table.checks.iter().map(|check| &check.formula));
    keys.chain(written().flat_map(|index| &index.storing))
        .chain(formulas.flat_map(|formula| &formula.uses))
        .chain(table.foreign_keys.iter().flat_map(|key| &key.columns))
        .chain(table.deletion.iter().map(|policy| &policy.column))
        .filter(|id| **id == column)
        .count()
}

fn check_decided(column: &Column) -> Result<()> {
    let work = match (column.filling, column.is_being_recoded()) {
        (true, _) => "computed",
        (false, true) => "checked",
        (false, false) => return Ok(()),
    };
    let message = format!("cannot use column `{}` yet: its values are being {work}", column.name);
    Err(Error::schema(message).with_hint("SHOW JOBS shows the progress"))
}

/// Returns the default value of each column, and checks that it can be stored.
fn defaults(rules: &Rules, table: &Definition) -> Result<Vec<Value>> {
    let mut row = vec![vec![Value::Null; table.columns.len()]];
    rules.set_defaults(&mut row, &|_| true)?;
    let check = |(value, column): (Value, &Column)| {
        column.fit(value).map_err(|error| in_default(column, error))
    };
    row.remove(0).into_iter().zip(&table.columns).map(check).collect()
}

/// Adds the column name to an error caused by a default. All defaults were evaluated together, so
/// this function evaluates each one separately to find the column. It also removes the error
/// position, which refers to the stored expression rather than the statement.
fn explained(error: Error, formulas: &dyn Formulas, table: &Definition) -> Error {
    let failure = |column: &Column| {
        let default = column.default.as_ref().filter(|_| column.sequence.is_none())?;
        let text = Text::of(default, Some(column));
        let compiled = formulas.compile(None, &[], &[text]);
        let error = compiled.and_then(|compiled| compiled.evaluate(&[Vec::new()])).err()?;
        Some(in_default(column, error))
    };
    let error = table.columns.iter().find_map(failure).unwrap_or(error);
    in_definition(error).without_position()
}

/// The compiler sees only columns, so its error for an unknown one lacks the table.
fn in_table(error: Error, table: &Definition) -> Error {
    let names = table.columns.iter().map(|column| &column.name[..]);
    in_definition(match error.column().filter(|_| error.code() == Code::UnknownColumn) {
        Some(name) => unknown_column(&table.name, name, names),
        None => error,
    })
}

fn in_default(column: &Column, error: Error) -> Error {
    error.within(format!("the default of column `{}`", column.name)).with_column(&column.name)
}

fn complete(column: &mut Column, default: Value, is_volatile: bool) {
    // In a column that accepts the commit timestamp, the job also refuses a default in the future.
    let is_stamp = default == Value::PENDING_COMMIT_TIMESTAMP
        || (column.commit_timestamp && !default.is_null());
    if column.generated.is_some() || column.sequence.is_some() || is_volatile || is_stamp {
        column.filling = true;
    } else if !default.is_null() {
        column.missing = Some(default.to_string());
    }
}
