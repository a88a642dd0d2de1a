//! Partitioned DML, which runs an `UPDATE` or `DELETE` as one transaction per primary key range.
//!
//! The matching rows are first read from a snapshot, but only to choose the range boundaries. The
//! ranges partition the key space, and each transaction re-evaluates the condition under locks, so
//! no row is changed twice.

use super::database::Database;
use super::dml::search::Statement;
use super::transaction::unless;
use crate::parser::Dml;
use crate::parser::{Ast, Name};
use crate::plants;
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::program::{StatementContext, pages};
use crate::system::activity::Work;
use futures::TryStreamExt;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use language::bind;
use language::syntax::walk;
use proto::plant::has_fault;
use proto::{Key, KeyRange};
use sqlparser::ast::Expr;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use tables::Result;
use tables::read::Reader;
use tables::{Error, ErrorKind};
use txn::client::Isolation;
use txn::client::TimestampBound;

/// The number of matching rows per range.
const RANGE_ROWS: usize = 1_000;
/// The ranges that run side by side.
const RANGES_AT_ONCE: usize = 4;
/// A range is split further if its transaction would write more than this many bytes.
const RANGE_BYTES_MAX: usize = 4 << 20;
/// The number of parts for a range whose statement has stopped at a limit, and so has no known size.
const PARTS: usize = 32;

/// A statement that runs as one transaction per key range.
struct Partitioned<'p> {
    database: &'p Database,
    parsed: &'p Parsed,
    params: &'p Params,
    table: &'p Name,
    alias: Option<&'p str>,
    filter: &'p Expr,
    /// Whether change streams may leave the transactions out.
    is_excluded: bool,
}

/// The result of the transaction for one range.
enum Outcome {
    /// The transaction succeeded. Holds the number of changed rows.
    Changed(u64),
    /// The writes were too large, so the transaction changed nothing. Holds an estimate of how many
    /// rows fit in one transaction.
    TooLarge(usize),
}

impl Database {
    /// Whether a statement changes keys. A later range could then find a row again.
    async fn moves_rows(&self, parsed: &Parsed) -> Result<bool> {
        let (Ast::Dml(Dml::Update(update), _), Some(_)) = (parsed.statement(), &parsed.facts)
        else {
            return Ok(false);
        };
        let catalog = self.catalog().await;
        let table = catalog.table(&parsed.table_name(&catalog, &update.table)?)?;
        Ok(update.set.iter().any(|(name, _)| {
            table.column(&name.text).is_ok_and(|at| table.key_places()[at].is_some())
        }))
    }
}

#[doc(hidden)]
impl Database {
    /// See [`execute_partitioned`](Self::execute_partitioned).
    pub(crate) fn run_partitioned<'a>(
        &'a self,
        parsed: &'a Parsed,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<u64>> {
        self.run_partitioned_as(parsed, params, false)
    }

    /// Like [`execute_partitioned`](Self::execute_partitioned), for a parsed statement that can be excluded from change streams.
    pub fn run_partitioned_as<'a>(
        &'a self,
        parsed: &'a Parsed,
        params: &'a Params,
        is_excluded: bool,
    ) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move {
            if parsed.asserted().is_some() {
                let message = "partitioned DML cannot have ASSERT_ROWS_MODIFIED";
                return Err(Error::unsupported(message).with_hint("run it in a transaction"));
            }
            let (table, alias, filter, has_subquery) = match parsed.statement() {
                Ast::Dml(Dml::Update(of), _) if of.returning.is_none() && !parsed.has_steps() => {
                    let has_subquery = of.set.iter().any(|(_, value)| reads_tables(value));
                    (&of.table, of.alias.as_deref(), &of.filter, has_subquery)
                }
                Ast::Dml(Dml::Delete(of), _) if of.returning.is_none() && !parsed.has_steps() => {
                    (&of.table, of.alias.as_deref(), &of.filter, false)
                }
                _ => {
                    let message =
                        "partitioned DML accepts only UPDATE and DELETE, without THEN RETURN";
                    return Err(Error::unsupported(message));
                }
            };
            let has_more_tables = parsed.clauses().is_some_and(|clauses| clauses.has_more_tables());
            if has_more_tables
                || has_subquery
                || reads_tables(filter)
                || self.moves_rows(parsed).await?
            {
                if self.is_strict() {
                    let hint = "read the keys first, or use a read-write transaction";
                    return Err(language::googlesql::strict::refusal(
                        "a subquery in partitioned DML",
                        hint,
                    ));
                }
                let run = self.run_as(
                    parsed.rules().begin(Isolation::Serializable),
                    None,
                    |txn| async move {
                        if is_excluded {
                            txn.exclude_from_change_streams();
                        }
                        txn.run_any(parsed, params).await
                    },
                );
                return run.await.map(|(result, _)| result.affected.unwrap_or(0));
            }
            Partitioned { database: self, parsed, params, table, alias, filter, is_excluded }
                .run()
                .await
        })
    }
}

impl Partitioned<'_> {
    async fn run(&self) -> Result<u64> {
        // A run on an empty range validates the statement and the privileges before `divide` reads.
        let key = Key::from_static(&[0]);
        self.change(KeyRange { start: key.clone(), end: key }, false).await?;
        let work = Work::Query { text: self.parsed.text.clone(), is_read_write: true };
        let active = self.database.engine.activity.begin(self.database.prefix(), work, None);
        let mut cancelled = active.cancelled();
        let divided = Box::pin(self.divide(KeyRange::all(), RANGE_ROWS));
        let ranges = unless(&mut cancelled, divided).await?.into_iter().rev();
        let ranges = ranges.skip(has_fault(plants::RANGE_SKIPPED).into());
        // After an error, no range begins. Those in progress end, so that none commits later.
        let has_failed = &AtomicBool::new(false);
        let complete = |range| async move {
            self.complete(range).await.inspect_err(|_| has_failed.store(true, Relaxed))
        };
        let ranges = stream::iter(ranges.take_while(|_| !has_failed.load(Relaxed)));
        let mut ranges = ranges.take_until(cancelled);
        let counts: Vec<Result<u64>> =
            ranges.by_ref().map(complete).buffer_unordered(RANGES_AT_ONCE).collect().await;
        ranges.take_result().map_or_else(|| counts.into_iter().sum(), Err)
    }

    /// Changes the rows of one range, in as many transactions as they need.
    async fn complete(&self, range: (KeyRange, usize)) -> Result<u64> {
        let mut open = vec![range];
        let mut count = 0;
        let mut may_divide = true;
        while let Some((range, rows)) = open.pop() {
            match self.change(range.clone(), may_divide).await {
                Ok(Outcome::Changed(rows)) => {
                    count += rows;
                    may_divide = true;
                }
                Ok(Outcome::TooLarge(rows)) => {
                    let parts = self.divide(range, rows).await?;
                    may_divide = parts.len() > 1;
                    open.extend(parts);
                }
                Err(error) if error.kind() == ErrorKind::Limit && rows > 1 => {
                    open.extend(self.divide(range, rows.div_ceil(PARTS)).await?);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(count)
    }

    fn within(&self, range: &KeyRange) -> Parsed {
        self.parsed.with(|run| run.restrict((*range != KeyRange::all()).then(|| range.clone())))
    }

    /// Runs the statement on one range, in its own transaction.
    async fn change(&self, range: KeyRange, may_divide: bool) -> Result<Outcome> {
        let parsed = &self.within(&range);
        let params = self.params;
        let run = self.database.run_as(
            parsed.rules().begin(Isolation::Serializable),
            None,
            |txn| async move {
                if self.is_excluded {
                    txn.exclude_from_change_streams();
                }
                txn.inner().keep_whole();
                let before = txn.inner().savepoint();
                let rows = txn.run_any(parsed, params).await?.affected.unwrap_or(0);
                let bytes = txn.inner().written_bytes();
                if !may_divide || rows <= 1 || bytes <= RANGE_BYTES_MAX {
                    return Ok::<Outcome, Error>(Outcome::Changed(rows));
                }
                txn.inner().rollback_to(before);
                Ok(Outcome::TooLarge((rows as usize / bytes.div_ceil(RANGE_BYTES_MAX)).max(1)))
            },
        );
        run.await.map(|(outcome, _)| outcome)
    }

    /// Splits `range` into subranges of `rows` matching rows each, and returns them in descending
    /// order, each paired with `rows`.
    async fn divide(&self, range: KeyRange, rows: usize) -> Result<Vec<(KeyRange, usize)>> {
        let snapshot = self.database.read_only(TimestampBound::Strong).await?;
        let catalog = snapshot.current_catalog().await?;
        let table = catalog.table(&self.parsed.table_name(&catalog, self.table)?)?;
        if bind::refuse_sequences(self.filter).is_err() {
            return Ok(vec![(range, rows)]); // a snapshot read cannot advance a sequence
        }
        let parsed = self.within(&range);
        let statement = Statement { parsed: &parsed, catalog: &catalog, params: self.params };
        let program = statement.keys(table, self.alias, self.filter)?;
        let context = StatementContext {
            engine: &self.database.engine,
            catalog: &catalog,
            schema: None,
            reader: Reader::Snapshot(snapshot.snapshot.clone()),
            verifies_reads: false,
            params: self.params,
            connection: None,
            caller: &self.database.caller,
            steps: &[],
            is_measured: false,
            has_low_priority: parsed.run.has_low_priority,
            secure_context: parsed.run.secure_context.as_ref(),
        };
        let mut keys = pages(program.start(context, Vec::new()).await?);
        let mut starts: BTreeSet<Key> = BTreeSet::from([range.start.clone()]);
        let mut seen: usize = 0;
        while let Some(page) = keys.try_next().await? {
            for key in page {
                if seen > 0 && seen.is_multiple_of(rows) {
                    starts.insert(table.layout().encode(&key)?);
                }
                seen += 1;
            }
        }
        let mut end = range.end.clone();
        let part = |start: Key| KeyRange { end: std::mem::replace(&mut end, start.clone()), start };
        let parts = starts.into_iter().rev().filter(|start| range.contains(start)).map(part);
        Ok(parts.map(|part| (part, rows)).collect())
    }
}

/// Whether an expression has a subquery that reads a table.
fn reads_tables(expr: &Expr) -> bool {
    walk::relations(expr, |_| ControlFlow::Break(())).is_break()
}
