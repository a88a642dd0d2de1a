//! The result of a statement.

pub use super::command::Command;
use super::memory::Share;
use super::profile::Profile;
use super::program::Program;
use crate::system::statements::Execution;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryStreamExt};
use language::bind;
use parking_lot::Mutex;
use proto::request::Receipt;
use std::fmt;
use std::sync::Arc;
use std::task::Poll;
use tables::Error;
use tables::Result;
use tables::{Field, Row, Type};

/// A result column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultColumn {
    /// The alias, the column name as written, or the expression text. Columns that come from `*`
    /// have their declared names.
    pub name: String,
    /// The type, without a maximum length.
    pub data_type: Type,
}

/// The reason for the abort, if a statement or its rows have failed with `Aborted`. The transaction
/// and its results share this value.
pub(crate) type Aborted = Arc<Mutex<Option<String>>>;

/// The rows of a result.
pub(crate) enum RowStream {
    /// All rows, in memory.
    Ready(Vec<Row>),
    /// Pages of rows, computed as they are read.
    Pages(BoxStream<'static, Result<Vec<Row>>>),
}

impl RowStream {
    /// Keeps `held` alive until the last row is read or the rows are dropped. If all rows are
    /// already in memory, `held` is dropped immediately.
    pub(crate) fn holding(self, held: impl Send + 'static) -> RowStream {
        match self {
            RowStream::Pages(pages) => {
                let pages = pages.inspect(move |_| {
                    let _ = &held;
                });
                RowStream::Pages(pages.boxed())
            }
            ready => ready,
        }
    }
}

/// The result of a statement. [`next_batch`](Self::next_batch) streams the rows using bounded
/// memory. Dropping the result stops the query.
pub struct ResultSet {
    /// The kind of statement.
    pub command: Command,
    /// The result columns. Empty for statements that do not return rows.
    pub columns: Vec<ResultColumn>,
    /// The number of rows that a DML statement affected, or `None` for other statements.
    pub affected: Option<u64>,
    /// The commit receipt, if the statement committed. This applies to DML outside a transaction,
    /// schema changes, and `COMMIT`.
    pub receipt: Option<Receipt>,
    /// The STRUCT fields for each column of a query.
    fields: Vec<Arc<[Field]>>,
    /// What the binder knows about the columns, if a program computes them.
    pub(crate) bound: Option<Arc<[bind::ResultColumn]>>,
    /// What the plan of a query depends on. See [`Parsed::with_estimates`](super::parsed::Parsed).
    pub estimates: Option<Arc<[u8]>>,
    /// The position and type name of each column that has a protocol buffer type.
    protos: Vec<(usize, String)>,
    rows: RowStream,
    profile: Option<Profile>,
}

impl ResultSet {
    /// A result without rows.
    pub(crate) fn done(command: Command) -> ResultSet {
        let rows = RowStream::Ready(Vec::new());
        ResultSet {
            command,
            columns: Vec::new(),
            affected: None,
            receipt: None,
            fields: Vec::new(),
            bound: None,
            estimates: None,
            protos: Vec::new(),
            rows,
            profile: None,
        }
    }

    pub(crate) fn changed(command: Command, affected: u64) -> ResultSet {
        ResultSet { affected: Some(affected), ..ResultSet::done(command) }
    }

    pub(crate) fn rows(command: Command, columns: Vec<ResultColumn>, rows: RowStream) -> ResultSet {
        ResultSet { columns, rows, ..ResultSet::done(command) }
    }

    /// The result of a query, or of `THEN RETURN`.
    pub(crate) fn of_query(command: Command, columns: Vec<Field>, rows: RowStream) -> ResultSet {
        let fields = columns.iter().map(|column| column.fields.clone()).collect();
        let proto = |(index, of): (usize, &Field)| Some((index, of.proto.clone()?));
        let protos = columns.iter().enumerate().filter_map(proto).collect();
        let column = |of: Field| ResultColumn { name: of.name, data_type: of.data_type };
        let columns = columns.into_iter().map(column).collect();
        ResultSet { fields, protos, ..ResultSet::rows(command, columns, rows) }
    }

    /// Returns the STRUCT fields of an `ARRAY<STRUCT>` column. The result is empty for other
    /// columns.
    pub fn fields(&self, column: usize) -> &[Field] {
        self.fields.get(column).map_or(&[], |fields| fields)
    }

    /// Returns the full name of a column's protocol buffer type, if the statement returns a table
    /// column of that type unchanged. The values are BYTES for a message, and INT64 for an enum.
    pub fn proto(&self, column: usize) -> Option<&str> {
        self.protos.iter().find(|(index, _)| *index == column).map(|(_, name)| &name[..])
    }

    /// The type that a column has in PostgreSQL's dialect, unless GoogleSQL has the same one.
    pub fn declared(&self, column: usize) -> Option<tables::postgres::Declared> {
        self.bound.as_ref()?.get(column)?.field.declared
    }

    /// Adds a last row.
    pub(crate) fn append(&mut self, row: Option<Row>) {
        match &mut self.rows {
            RowStream::Ready(rows) => rows.extend(row),
            RowStream::Pages(pages) => {
                let first = std::mem::replace(pages, futures::stream::empty().boxed());
                *pages = first.chain(futures::stream::iter(row.map(|row| Ok(vec![row])))).boxed();
            }
        }
    }

    pub(crate) fn of_program(self, program: &Program) -> ResultSet {
        ResultSet { bound: Some(program.columns.clone()), ..self }
    }

    /// Computes all rows, so that they outlive their transaction. `held` counts them.
    pub(crate) async fn gathered(mut self, held: Share) -> Result<ResultSet> {
        let mut pages = Vec::new();
        while let Some(page) = self.next_batch().await? {
            held.hold_for_change(&page)?;
            pages.push(Ok(page));
        }
        Ok(ResultSet { rows: RowStream::Pages(stream::iter(pages).boxed()).holding(held), ..self })
    }

    /// Whether it is known that no row is left.
    pub(crate) fn is_drained(&self) -> bool {
        matches!(&self.rows, RowStream::Ready(rows) if rows.is_empty())
    }

    /// The same result without its rows.
    pub(crate) fn emptied(self) -> ResultSet {
        ResultSet { rows: RowStream::Ready(Vec::new()), ..self }
    }

    /// Whether the statement gives the column a name. Otherwise its name is the text of its
    /// expression.
    pub fn is_named(&self, column: usize) -> bool {
        self.bound.as_ref().and_then(|bound| bound.get(column)).is_none_or(|bound| bound.is_named)
    }

    /// Keeps the plan that computes the rows.
    pub(crate) fn with_profile(self, profile: Option<Profile>) -> ResultSet {
        ResultSet { profile, ..self }
    }

    /// The plan that computes the rows, with its metrics. Only the results of
    /// [`Transaction::profile`](crate::Transaction::profile) and
    /// [`ReadOnlyTransaction::profile`](crate::ReadOnlyTransaction::profile) have a plan.
    pub fn profile(&self) -> Option<Profile> {
        self.profile.clone()
    }

    /// Adds the commit receipt.
    pub(crate) fn committed(mut self, receipt: Receipt) -> ResultSet {
        self.receipt = Some(receipt);
        self
    }

    /// Replaces an error that ends the rows by the result of `replace`.
    pub(crate) fn map_failure<F: Future<Output = Error> + Send + 'static>(
        mut self,
        mut replace: impl FnMut(Error) -> F + Send + 'static,
    ) -> ResultSet {
        if let RowStream::Pages(pages) = self.rows {
            let pages = pages.or_else(move |error| replace(error).map(Err));
            self.rows = RowStream::Pages(pages.boxed());
        }
        self
    }

    /// If `late` completes before all rows are computed, ends the stream with the error that it
    /// returns.
    pub(crate) fn until(
        mut self,
        mut late: impl Future<Output = Error> + Send + Unpin + 'static,
    ) -> ResultSet {
        if let RowStream::Pages(mut pages) = self.rows {
            // `next_batch` drops the stream after an error, so `late` is not polled after it
            // completes.
            let pages = stream::poll_fn(move |context| match late.poll_unpin(context) {
                Poll::Ready(error) => Poll::Ready(Some(Err(error))),
                Poll::Pending => pages.poll_next_unpin(context),
            });
            self.rows = RowStream::Pages(pages.boxed());
        }
        self
    }

    /// Counts the rows in the statement's statistics. `execution` ends when all rows are computed,
    /// or when the result is dropped. The time between pages is not counted.
    pub(crate) fn counted(mut self, mut execution: Execution) -> ResultSet {
        self.rows = match self.rows {
            RowStream::Ready(rows) => {
                execution.returned(rows.len());
                RowStream::Ready(rows)
            }
            RowStream::Pages(pages) => {
                execution.pause();
                let state = (pages, execution);
                let pages = stream::unfold(state, |(mut pages, mut execution)| async move {
                    execution.resume();
                    let page = pages.next().await?;
                    execution.pause();
                    match &page {
                        Ok(rows) => execution.returned(rows.len()),
                        Err(_) => execution.failed(),
                    }
                    Some((page, (pages, execution)))
                });
                RowStream::Pages(pages.boxed())
            }
        };
        self
    }

    /// A result in which every column is a STRING.
    pub(crate) fn texts(command: Command, names: &[&str], rows: Vec<Row>) -> ResultSet {
        let columns = names
            .iter()
            .map(|name| ResultColumn { name: (*name).to_owned(), data_type: Type::String(None) })
            .collect();
        ResultSet::rows(command, columns, RowStream::Ready(rows))
    }

    /// Returns the next rows, or `None` after the last one.
    ///
    /// # Errors
    /// The statement failed while it ran.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Row>>> {
        loop {
            let batch = match &mut self.rows {
                RowStream::Ready(rows) => {
                    let rows = std::mem::take(rows);
                    return Ok((!rows.is_empty()).then_some(rows));
                }
                RowStream::Pages(pages) => pages.next().await,
            };
            match batch {
                Some(Ok(rows)) if rows.is_empty() => {}
                Some(Ok(rows)) => return Ok(Some(rows)),
                Some(Err(error)) => {
                    self.rows = RowStream::Ready(Vec::new());
                    return Err(error);
                }
                None => {
                    self.rows = RowStream::Ready(Vec::new());
                    return Ok(None);
                }
            }
        }
    }

    /// Returns all rows. Intended for small results.
    pub async fn collect(mut self) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        while let Some(batch) = self.next_batch().await? {
            rows.extend(batch);
        }
        Ok(rows)
    }
}

impl fmt::Debug for ResultSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResultSet")
            .field("command", &self.command)
            .field("columns", &self.columns)
            .field("affected", &self.affected)
            .finish_non_exhaustive()
    }
}
