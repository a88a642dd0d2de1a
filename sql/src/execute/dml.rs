//! Runs `INSERT`, `UPDATE` and `DELETE`. A search returns the rows to change and their new values.
//! It reads the state before the statement, so a statement never sees its own writes (B10).

mod ahead;
pub(crate) mod columns;
mod conflict;
mod found;
pub(crate) mod search;

use super::Transaction;
use super::locate::name_column;
use super::returning::{Collected, Returned};
use crate::parser::Dml;
use crate::parser::assertion::ASSERT_ROWS;
use crate::parser::dml::is_default;
use crate::parser::{Ast, Delete, Insert, InsertSource, Name, Update};
use crate::query::Params;
use crate::query::engine::Engine;
use crate::query::memory::Share;
use crate::query::parsed::Parsed;
use crate::query::place::leave_connection;
use crate::query::profile::Profile;
use crate::query::program::{Program, StatementContext, pages};
use crate::query::result::{Command, ResultSet};
use crate::query::stored;
use columns::{Assigned, assigned};
use conflict::Resolution;
use found::Found;
use futures::TryStreamExt;
use proto::request::LockMode;
use scalar::Zone;
use search::{Statement, heading};
use sqlparser::ast::Expr;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, OnceLock};
use tables::Result;
use tables::catalog::Numbering;
use tables::catalog::{Access, Catalog, Table};
use tables::lease::Schema;
use tables::read::Reader;
use tables::write::Deferred;
use tables::write::{InsertKind, Writer};
use tables::{Code, Error, ErrorKind, Row, Type, Value};
use txn::client::ReadWrite;

/// Runs an `INSERT`, `UPDATE` or `DELETE` statement inside a transaction.
pub(crate) struct Change<'c> {
    pub(crate) engine: &'c Engine,
    caller: &'c Arc<crate::query::Caller>,
    pub(crate) catalog: &'c Arc<Catalog>,
    pub(crate) txn: &'c ReadWrite,
    pub(crate) schema: &'c Arc<Schema>,
    pub(crate) parsed: &'c Parsed,
    pub(crate) params: &'c Params,
    deferred: Option<&'c Arc<Deferred>>,
    /// The transaction without the statement's own writes.
    before: ReadWrite,
    /// See [`StatementContext::verifies_reads`].
    verifies_reads: bool,
    /// See [`StatementContext::steps`].
    steps: &'c [(&'c str, Vec<Row>)],
    /// The search of a profiled statement, once it has begun.
    profile: OnceLock<Profile>,
    /// Counts the found rows and the statement's writes that are in memory.
    held: Share,
    moment: stored::Writing,
    index_mutations: AtomicUsize,
}

impl<'s> Statement<'s> {
    /// Looks up the target table, and checks that the session has the privileges for `access`.
    pub(crate) fn find(self, name: &Name, access: Access<'_>) -> Result<&'s Arc<Table>> {
        let Statement { parsed, catalog, .. } = self;
        let full = parsed.table_name(catalog, name)?;
        if catalog.objects.view(&full).is_some() {
            let message = format!("`{}` is a view, so its rows cannot be changed", name.text);
            return Err(Error::new(Code::NotAllowed, message)
                .with_table(&name.text)
                .at(name.position));
        }
        let found = catalog.table(&full);
        let found = found.and_then(|table| catalog.check(table, access).map(|()| table));
        let found = found.and_then(|table| catalog.check_enums(table).map(|()| table));
        found.map_err(|error| error.at(name.position))
    }
}

impl<'c> Change<'c> {
    pub(crate) fn new(
        transaction: &'c Transaction,
        Statement { parsed, catalog, params }: Statement<'c>,
    ) -> Change<'c> {
        let Transaction { engine, caller, txn, deferred, .. } = transaction;
        parsed.rules().note_writer(txn);
        let before = txn.as_of(txn.visible_writes()).viewing();
        let held = engine.memory.share();
        Change {
            engine,
            caller,
            catalog,
            txn,
            schema: transaction.pin().schema(),
            deferred: deferred.as_ref(),
            parsed,
            params,
            before,
            verifies_reads: transaction.txn.isolation().verifies_reads_of_changes(),
            steps: &[],
            profile: OnceLock::new(),
            held,
            moment: stored::Writing {
                now: engine.ambient.now(),
                connection: parsed.connection().cloned(),
            },
            index_mutations: AtomicUsize::new(0),
        }
    }

    /// Makes the change a later part of a statement, which reads what the first part has read (G7).
    pub(crate) fn after(self, before: &ReadWrite, steps: &'c [(&'c str, Vec<Row>)]) -> Change<'c> {
        Change { before: before.clone(), steps, ..self }
    }

    /// Runs an `INSERT`, `UPDATE` or `DELETE`. The result contains the affected row count and any
    /// `THEN RETURN` rows. Also returns the mutations of index entries.
    pub(crate) async fn run(self) -> Result<(ResultSet, usize)> {
        let statement = self.parsed.statement();
        let result = match statement {
            Ast::Dml(Dml::Insert(insert), _) => Box::pin(self.insert(insert)).await,
            Ast::Dml(Dml::Update(update), _) => Box::pin(self.update(update)).await,
            Ast::Dml(Dml::Delete(delete), _) => Box::pin(self.delete(delete)).await,
            _ => Err(Error::internal("the statement is not INSERT, UPDATE or DELETE")),
        };
        let result = result.map_err(|error| name_column(error, statement, self.catalog))?;
        if let Some(count) = self.parsed.asserted() {
            self.check_count(count, result.affected.unwrap_or(0))?;
        }
        let profile = self.profile.into_inner().map(|search| {
            let rows = result.affected.and_then(|rows| usize::try_from(rows).ok());
            search.of_change(heading(self.parsed, self.catalog), rows)
        });
        Ok((result.with_profile(profile), self.index_mutations.into_inner()))
    }

    /// Finds the changed table. The statement is not short if the writer computes with its values,
    /// or may delete rows of other tables (Q11).
    async fn target(&self, name: &Name, access: Access<'_>) -> Result<&'c Arc<Table>> {
        let table = self.statement().find(name, access)?;
        let computes = !table.definition().checks.is_empty()
            || table.columns().iter().any(|column| column.generated.is_some());
        let cascades = matches!(access, Access::Delete)
            && (self.catalog.children(table.id()).next().is_some()
                || !self.catalog.referring(table.id()).is_empty());
        if computes || cascades {
            leave_connection().await;
        }
        Ok(table)
    }

    /// Checks the number of changed rows against the `ASSERT_ROWS_MODIFIED` count.
    fn check_count(&self, count: &Expr, changed: u64) -> Result<()> {
        let expected = match stored::constant(count, &Type::Int64, None, self.params)? {
            Some(Value::Int64(expected)) => expected,
            Some(Value::Null) => {
                let message = format!("the count of {ASSERT_ROWS} is NULL");
                return Err(Error::new(ErrorKind::OutOfRange, message));
            }
            _ => return Err(Error::type_error(format!("{ASSERT_ROWS} needs an INT64"))),
        };
        if u64::try_from(expected) == Ok(changed) {
            return Ok(());
        }
        let message =
            format!("{ASSERT_ROWS} expected {expected} changed rows, but found {changed}");
        Err(Error::new(ErrorKind::OutOfRange, message).with_hint("the statement has no effect"))
    }

    /// Applies the database's options to values that will be stored in `columns`.
    fn fit(&self, table: &Table, columns: &[usize], rows: &mut [Row]) -> Result<()> {
        if self.parsed.is_postgres() {
            return Ok(());
        }
        if self.engine.is_strict(self.catalog) {
            rows.iter().flatten().try_for_each(language::googlesql::strict::check_value)?;
        }
        let Some(zone) = Zone::of(self.catalog)? else { return Ok(()) };
        for (value, position) in rows.iter_mut().flat_map(|row| row.iter_mut().zip(columns)) {
            let of = &table.columns()[*position].data_type;
            *value = zone.fit(std::mem::replace(value, Value::Null), of)?;
        }
        Ok(())
    }

    fn writer(&self) -> Writer<'_> {
        Writer::new(self.txn, self.catalog)
            .with(self.schema)
            .at(Some(&self.moment))
            .deferring(self.deferred)
            .counting(&self.index_mutations)
    }

    fn statement(&self) -> Statement<'c> {
        Statement { parsed: self.parsed, catalog: self.catalog, params: self.params }
    }

    fn context(&self, is_measured: bool) -> StatementContext<'_> {
        StatementContext {
            engine: self.engine,
            catalog: self.catalog,
            schema: Some(self.schema),
            reader: Reader::ReadWrite(self.before.clone(), LockMode::Shared),
            verifies_reads: self.verifies_reads,
            params: self.params,
            connection: self.parsed.connection(),
            caller: self.caller,
            steps: self.steps,
            is_measured,
            has_low_priority: self.parsed.run.has_low_priority,
            secure_context: self.parsed.run.secure_context.as_ref(),
        }
    }

    /// Computes the expressions of a program for each row. All calls see the same current time.
    pub(super) async fn over_rows(&self, program: &Program, rows: &[Row]) -> Result<Vec<Row>> {
        let given = stored::given(program, rows)?;
        let run = program.start_at(self.context(false), given, self.moment.now).await?;
        pages(run).try_concat().await
    }

    /// A statement that returns rows of other tables must stay with its snapshot (K14).
    fn check_basis(&self, returned: Option<&Returned>) {
        if returned.is_some_and(|returned| !returned.program.plan.tables().is_empty()) {
            self.txn.keep_snapshot();
        }
    }

    /// Begins a search.
    async fn found(&self, search: &Program) -> Result<Found<'_>> {
        let run = search.start(self.context(self.parsed.run.is_profiled), Vec::new()).await?;
        if self.parsed.run.is_profiled {
            self.profile.get_or_init(|| Profile::of_run(run.clone(), true));
        }
        Found::begin(self, Box::pin(pages(run))).await
    }

    /// Ends a part of the rows. `arrange` gets those that the writer has recorded, on their way to the result.
    async fn end_part(
        &self,
        writer: &mut Writer<'_>,
        returned: &mut Option<Collected>,
        arrange: impl FnOnce(Vec<Row>) -> Vec<Row>,
    ) -> Result<()> {
        if let Some(returned) = returned {
            let (written, updates) = writer.take_recorded();
            returned.add(self, arrange(written), updates).await?;
        }
        writer.relieve().await
    }

    async fn insert(&self, insert: &Insert) -> Result<ResultSet> {
        let table = self.target(&insert.table, Access::Insert(&[])).await?;
        let mut columns = self.statement().insert_columns(insert, table)?;
        let returned =
            Returned::new(self.statement(), table, None, insert.returning.as_ref(), "INSERT")?;
        let resolution = self
            .parsed
            .conflict()
            .map(|clause| Resolution::new(self.statement(), table, clause))
            .transpose()?;
        let mut writer = self.writer();
        if returned.is_some() {
            writer.record();
        }
        if insert.returning.as_ref().is_some_and(|clause| clause.action.is_some()) {
            writer.record_updates();
        }
        if self.engine.is_strict(self.catalog) {
            writer.check_shared_stamps();
            if insert.kind == InsertKind::OrUpdate {
                writer.refuse_repeated_keys();
            }
        }
        let search = self.statement().inserted(insert, table, &columns)?;
        self.check_basis(returned.as_ref());
        // The checks of other conflicts leave the keys with rows unlocked (G47).
        if resolution.as_ref().is_some_and(|resolution| !resolution.needs_only_its_rows()) {
            self.txn.keep_snapshot();
        } else if search.plan.tables().is_empty() {
            self.txn.read_newest();
        }
        let mut found = self.found(&search).await?;
        if let InsertSource::Values(given) = &insert.source {
            let rows = found.all().await?;
            self.fit(table, &columns, rows)?;
            self.fill_defaults(table, &mut columns, given, rows, &writer).await?;
        }
        let (mut returned, mut count) = (returned.map(|clause| clause.collect(self)), 0);
        let (first_write, part_rows) = (
            self.txn.visible_writes(),
            if resolution.is_some() { usize::MAX } else { self.txn.sizes().portion_keys },
        );
        while let Some(mut rows) = found.next(part_rows).await? {
            if let InsertSource::Query(_) = insert.source {
                self.fit(table, &columns, &mut rows)?;
            }
            let mut places = Vec::new();
            if let Some(resolution) = &resolution {
                places = Box::pin(resolution.write(
                    self,
                    &mut writer,
                    table,
                    &columns,
                    rows,
                    first_write,
                ))
                .await?;
                count += places.len() as u64;
            } else {
                count += writer.insert(table, &columns, rows, insert.kind).await?;
            }
            let arrange = |written: Vec<Row>| {
                if !self.parsed.is_postgres() || places.is_empty() {
                    return written;
                }
                // Clients pair the returned rows with the given ones by their positions.
                BTreeMap::from_iter(places.into_iter().zip(written)).into_values().collect()
            };
            self.end_part(&mut writer, &mut returned, arrange).await?;
        }
        writer.finish().await?;
        match returned {
            Some(returned) => returned.result(self, Command::Insert).await,
            None => Ok(ResultSet::changed(Command::Insert, count)),
        }
    }

    /// Replaces each `DEFAULT` of `VALUES`. A column's defaults are computed for all rows together,
    /// so that sequence numbers increase in row order.
    async fn fill_defaults(
        &self,
        table: &Arc<Table>,
        columns: &mut Vec<usize>,
        given: &[Vec<Expr>],
        rows: &mut [Row],
        writer: &Writer<'_>,
    ) -> Result<()> {
        for index in (0..columns.len()).rev() {
            let column = columns[index];
            let is_ignored = matches!(
                table.columns()[column].numbering,
                Some(Numbering::Always | Numbering::ByDefault)
            ) && matches!(self.parsed.statement(), Ast::Dml(Dml::Insert(insert), _) if insert.ignores_identity);
            let open: Vec<usize> = (0..given.len())
                .filter(|row| is_ignored || is_default(&given[*row][index]))
                .collect();
            if table.columns()[column].generated.is_some() {
                // `DEFAULT` stands for the generated value, which the writer computes.
                if open.len() == given.len() {
                    columns.remove(index);
                    rows.iter_mut().for_each(|row| drop(row.remove(index)));
                }
            } else if !open.is_empty() {
                let mut new = vec![vec![Value::Null; table.columns().len()]; open.len()];
                writer.reset(table, &[column], &mut new).await?;
                for (row, mut new) in open.into_iter().zip(new) {
                    rows[row][index] = new.swap_remove(column);
                }
            }
        }
        Ok(())
    }

    async fn update(&self, update: &Update) -> Result<ResultSet> {
        let table = self.target(&update.table, Access::Update(&[])).await?;
        let alias = update.alias.as_deref();
        let assigned = assigned(self.parsed, update, table)?;
        let search = self.statement().updated(update, table, &assigned)?;
        let Assigned { set, reset, values } = assigned;
        let returned =
            Returned::new(self.statement(), table, alias, update.returning.as_ref(), "UPDATE")?;
        self.check_basis(returned.as_ref());
        let mut found = self.found(&search).await?;
        let mut writer = self.writer();
        if returned.is_some() {
            writer.record();
        }
        // A row can take the key that a later row gives up, so all leave before the first arrives.
        let moves = moves(table, &[&set[..], &reset].concat());
        let part_rows = if moves { usize::MAX } else { self.txn.sizes().portion_keys };
        let defers = moves && found.continues();
        if defers {
            writer.defer_moves();
        }
        let joined = returned.as_ref().map_or(0, |returned| returned.joined);
        if defers && joined > 0 {
            return Err(Error::unsupported(
                "a large change of keys cannot return columns of other tables",
            ));
        }
        let (mut returned, mut count) = (returned.map(|clause| clause.collect(self)), 0);
        while let Some(mut rows) = found.next(part_rows).await? {
            let partners = rows.iter_mut().filter(|_| joined > 0);
            let partners = Vec::from_iter(partners.map(|row| row.split_off(row.len() - joined)));
            if rows.is_empty() && !self.parsed.is_postgres() {
                self.check_constants(table, &set, &values, &search)?;
            }
            count += rows.len() as u64;
            self.replace(&mut writer, table, &set, &reset, rows).await?;
            let join = |mut written: Vec<Row>| {
                written.iter_mut().zip(partners).for_each(|(row, others)| row.extend(others));
                written
            };
            self.end_part(&mut writer, &mut returned, join).await?;
        }
        while defers && Box::pin(writer.finish_some_moves(table)).await? {
            self.end_part(&mut writer, &mut returned, |written| written).await?;
        }
        writer.finish().await?;
        match returned {
            Some(returned) => returned.result(self, Command::Update).await,
            None => Ok(ResultSet::changed(Command::Update, count)),
        }
    }

    /// Refuses constants of the wrong type for the columns in `set`. The writer does that only if
    /// it gets a row. The results of `search` end with the `values`.
    fn check_constants(
        &self,
        table: &Table,
        set: &[usize],
        values: &[Cow<'_, Expr>],
        search: &Program,
    ) -> Result<()> {
        let found = &search.columns[search.columns.len() - set.len()..];
        for ((position, value), found) in set.iter().zip(values).zip(found) {
            let column = &table.columns()[*position];
            if found.field.data_type.same_kind(&column.data_type) {
                continue;
            }
            let zone = Zone::of(self.catalog)?;
            // Other errors, such as a division by zero, need a row.
            if let Ok(Some(mut value)) =
                stored::constant(value, &column.data_type, zone.as_ref(), self.params)
                && let Err(error) = table.check_value(column, &mut value)
                && error.kind() == ErrorKind::Type
            {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Writes rows of an `UPDATE`. Each row has its old values, followed by the new values for the
    /// columns in `set`. The columns in `reset` get their defaults.
    async fn replace(
        &self,
        writer: &mut Writer<'_>,
        table: &Arc<Table>,
        set: &[usize],
        reset: &[usize],
        mut old: Vec<Row>,
    ) -> Result<()> {
        let width = table.columns().len();
        let mut values: Vec<Row> = old.iter_mut().map(|row| row.split_off(width)).collect();
        self.fit(table, set, &mut values)?;
        let mut new = old.clone();
        for (after, values) in new.iter_mut().zip(values) {
            for (index, value) in set.iter().zip(values) {
                after[*index] = value;
            }
        }
        if !reset.is_empty() {
            writer.reset(table, reset, &mut new).await?;
        }
        store(writer, table, &[set, reset].concat(), old.into_iter().zip(new).collect()).await
    }

    async fn delete(&self, delete: &Delete) -> Result<ResultSet> {
        let table = self.target(&delete.table, Access::Delete).await?;
        let alias = delete.alias.as_deref();
        let (search, needed) = self.statement().deleted(delete, table)?;
        let returned =
            Returned::new(self.statement(), table, alias, delete.returning.as_ref(), "DELETE")?;
        self.check_basis(returned.as_ref());
        let width = table.columns().len();
        let mut found = self.found(&search).await?;
        let (mut returned, mut count) = (returned.map(|clause| clause.collect(self)), 0);
        let mut writer = self.writer();
        while let Some(rows) = found.next(self.txn.sizes().portion_keys).await? {
            // With `THEN RETURN`, the rows have all columns.
            if let Some(returned) = &mut returned {
                returned.add(self, rows.clone(), Vec::new()).await?;
            }
            let rows = rows.into_iter().map(|values| widened(values, &needed, width)).collect();
            count += writer.delete_found(table, rows).await?;
        }
        writer.finish().await?;
        match returned {
            Some(returned) => returned.result(self, Command::Delete).await,
            None => Ok(ResultSet::changed(Command::Delete, count)),
        }
    }
}

/// Whether new values for these columns can give a row another key.
fn moves(table: &Table, columns: &[usize]) -> bool {
    columns.iter().any(|position| table.key_places()[*position].is_some())
}

/// Replaces old rows by new ones, which differ only in `columns`.
async fn store(
    writer: &mut Writer<'_>,
    table: &Arc<Table>,
    columns: &[usize],
    rows: Vec<(Row, Row)>,
) -> Result<()> {
    // ORMs set all columns, but only a new key needs the locks of a deletion (G47).
    let keeps_key = |(old, new): &(Row, Row)| {
        let is_kept = |at: usize| table.columns()[at].generated.is_none() && old[at] == new[at];
        table.key().iter().all(|part| is_kept(part.column))
    };
    if moves(table, columns) && !rows.iter().all(keeps_key) {
        Box::pin(writer.rekey(table, columns, rows)).await
    } else {
        writer.replace(table, columns, rows)
    }
}

/// Returns a row of `width` columns that has `values` in `columns`, and NULL elsewhere.
fn widened(values: Row, columns: &[usize], width: usize) -> Row {
    let mut row = vec![Value::Null; width];
    for (index, value) in columns.iter().zip(values) {
        row[*index] = value;
    }
    row
}

/// The table name without its schema qualifier.
pub(super) fn short_name(table: &Table) -> &str {
    table.name().rsplit('.').next().unwrap_or_default()
}
