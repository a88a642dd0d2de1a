//! Runs queries that call `GET_NEXT_SEQUENCE_VALUE`. Their plans are not cached.

use super::Change;
use super::size::Written;
use crate::parser::sequence::NEXT_VALUE;
use crate::query::dialect::{columns::unnamed, sequences};
use crate::query::result::{ResultSet, RowStream, Tag};
use crate::query::scan::Reader;
use proto::request::LockMode;
use sqlparser::ast::Query;
use tables::internal::Result;
use tables::{Error, Value};

impl Change<'_> {
    /// Runs a query. Each call to `GET_NEXT_SEQUENCE_VALUE` returns a new number for each row.
    pub(super) async fn numbered(
        &self,
        query: &Query,
        mode: LockMode,
        mut written: Written,
    ) -> Result<ResultSet> {
        if self.catalog.rights.is_some() {
            let message = format!("{NEXT_VALUE} is not supported in a session with a role");
            return Err(Error::unsupported(message).with_hint("use it as the DEFAULT of a column"));
        }
        let names = sequences::replace(query, &[]).literals;
        let mut literals = Vec::new();
        for sequence in &names {
            literals.extend(self.numbers(sequence, 1).await?);
        }
        let numbered = sequences::replace(query, &literals);
        let reader = Reader::ReadWrite(self.txn.clone(), mode);
        let planned = self
            .engine
            .plan_within(
                self.catalog,
                &reader,
                &numbered.query,
                self.params,
                self.parsed.within.as_ref(),
            )
            .await?;
        let columns = planned.columns.clone();
        let mut rows = planned.collect(|row| written.add(row)).await?;
        for (index, sequence) in &numbered.columns {
            let numbers = self.numbers(sequence, rows.len()).await?;
            for (row, number) in rows.iter_mut().zip(numbers) {
                row[*index] = Value::Int64(number);
            }
        }
        let places = unnamed(query, self.catalog, &columns);
        let result = ResultSet::of_query(Tag::Select, columns, RowStream::Ready(rows));
        Ok(result.with_unnamed(places))
    }

    async fn numbers(&self, sequence: &str, count: usize) -> Result<Vec<i64>> {
        let (id, _) = self.catalog.objects.try_sequence(sequence)?;
        self.schema.numbers(self.catalog, id, count).await.map_err(Error::from)
    }
}
