//! Prepared statements: parsed once, checked against the schema, and described.

use super::database::Database;
use super::dml::search::Statement;
use super::locate::locate;
use super::parameters;
use super::session::Session;
use super::transaction::{ReadOnlyTransaction, Transaction};
use crate::query::Params;
use crate::query::engine::Grammar;
use crate::query::parsed::Parsed;
use crate::query::place::leave_connection;
use crate::query::result::ResultSet;
use crate::query::statement::StatementKind;
use futures::future::BoxFuture;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Dialect;
use tables::{Field, Type, Value};

/// A statement from [`Database::prepare`]. Sessions and transactions [`run`](Session::run) it any
/// number of times. Each run uses the schema of its transaction.
#[derive(Clone)]
pub struct Prepared {
    parsed: Arc<Parsed>,
    declared: Vec<Field>,
    parameters: Vec<Field>,
    columns: Vec<Field>,
}

impl Prepared {
    /// What the statement does with rows.
    pub fn kind(&self) -> StatementKind {
        self.parsed.kind()
    }

    /// The parameters of a query or DML statement, sorted by their lowercase names. Each has its
    /// declared type, or else the type that its place implies, or else INT64.
    pub fn parameters(&self) -> &[Field] {
        &self.parameters
    }

    /// The result columns of a query or of `THEN RETURN`, under the schema at the time of
    /// [`prepare`](Database::prepare). Empty for other statements.
    pub fn columns(&self) -> &[Field] {
        &self.columns
    }

    /// Converts values to their declared types, and returns them with the statement to run.
    pub fn with_arguments<'p>(&self, params: &'p Params) -> Result<(Arc<Parsed>, Cow<'p, Params>)> {
        let mut params = self.parsed.arguments(params)?;
        for Field { name, data_type, .. } in &self.declared {
            if let Some(value) = params.to_mut().get_mut(name) {
                let converted = std::mem::replace(value, Value::Null).coerce(data_type);
                *value = converted.map_err(|error| error.within(format!("parameter `@{name}`")))?;
            }
        }
        Ok((self.parsed.typed(&self.declared, &params), params))
    }
}

impl fmt::Debug for Prepared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Prepared").field(&self.parsed.text()).finish()
    }
}

impl Database {
    /// Parses a statement and describes it, without running it. `types` declares parameters by
    /// name. A declared parameter keeps its type when its value is NULL or an empty array.
    ///
    /// # Errors
    /// The text is not a statement, a query is invalid, or the table or the `THEN RETURN` clause of
    /// a DML statement is. Other faults show when the statement runs.
    pub fn prepare<'a>(
        &'a self,
        sql: &'a str,
        types: &'a [Field],
    ) -> BoxFuture<'a, Result<Prepared>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            let lowercase =
                |field: &Field| Field { name: field.name.to_lowercase(), ..field.clone() };
            let declared: Vec<Field> = types.iter().map(lowercase).collect();
            let typed = |(name, inferred): (String, Option<Type>)| {
                let found = declared.iter().find(|field| field.name == name).cloned();
                found.unwrap_or_else(|| Field::new(&name, inferred.unwrap_or(Type::Int64)))
            };
            let parameters: Vec<Field> =
                self.infer_parameters(&parsed, &declared).await.into_iter().map(typed).collect();
            let columns = match parsed.kind() {
                StatementKind::Other => Vec::new(),
                _ => self.columns_without_values(&parsed, &parameters).await?,
            };
            Ok(Prepared { parsed, declared, parameters, columns })
        })
    }

    /// Plans a statement with example values.
    async fn columns_without_values(
        &self,
        parsed: &Arc<Parsed>,
        parameters: &[Field],
    ) -> Result<Vec<Field>> {
        let value = |field: &Field| (field.name.clone(), example_value(field.data_type));
        let params: Params = parameters.iter().map(value).collect();
        self.result_columns(&parsed.typed(parameters, &params), &params).await
    }
}

#[doc(hidden)]
impl Database {
    /// Parses a statement, or returns it from the cache.
    pub fn parse(&self, sql: &str) -> Result<Arc<Parsed>> {
        self.engine.parse(sql, self.dialect())
    }

    /// Like [`parse`](Self::parse), for the Cloud Spanner API. A new text first leaves the
    /// thread of its connection (Q11).
    pub async fn parse_for_server(&self, sql: &str) -> Result<Arc<Parsed>> {
        let grammar = match self.dialect() {
            Dialect::GoogleSql => Grammar::GoogleSql,
            Dialect::Postgres => Grammar::WidePostgres,
        };
        if let Some(kept) = self.engine.kept(sql, grammar) {
            return Ok(kept);
        }
        leave_connection().await;
        self.engine.parse(sql, grammar)
    }

    /// Leaves the thread of a connection, unless short plans for these values are kept (Q11).
    pub async fn leave_unless_short(&self, parsed: &Parsed, params: &Params) {
        if !parsed.is_short(&self.schema.last(), params) {
            leave_connection().await;
        }
    }

    /// Returns a statement's parameters, with the types that their places imply beside the
    /// `declared` ones.
    pub fn infer_parameters<'a>(
        &'a self,
        parsed: &'a Parsed,
        declared: &'a [Field],
    ) -> BoxFuture<'a, BTreeMap<String, Option<Type>>> {
        Box::pin(async move {
            let leased = self.schema.enter().await.map(|leased| leased.catalog().clone()).ok();
            let leased = leased.filter(|_| self.temporary_tables().is_none());
            if let Some(types) =
                leased.as_ref().and_then(|of| parsed.programs().inferred(of, declared))
            {
                return types;
            }
            leave_connection().await;
            if let Some(catalog) = leased
                && let (types, true) = parameters::infer(parsed, &catalog, declared)
            {
                parsed.programs().keep_inferred(&catalog, declared, types.clone());
                return types;
            }
            // The leased catalog may lack a table that another client has just created.
            parameters::infer(parsed, &self.catalog().await, declared).0
        })
    }

    /// Returns the result columns of a query or DML statement for these values.
    pub fn result_columns<'a>(
        &'a self,
        parsed: &'a Parsed,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<Vec<Field>>> {
        Box::pin(async move {
            let catalog = self.catalog().await;
            let catalog = match &self.role {
                Some(role) => catalog.with_rights(self.schema.rights(role).await?),
                None => catalog,
            };
            let statement = Statement { parsed, catalog: &catalog, params };
            statement.describe().map_err(|error| locate(error, parsed))
        })
    }
}

impl Session {
    /// Runs a prepared statement of any kind.
    ///
    /// # Errors
    /// A value does not have its declared type, or the statement fails.
    pub fn run<'a>(
        &'a mut self,
        statement: &'a Prepared,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let (parsed, params) = statement.with_arguments(params)?;
            self.run_parsed(&parsed, &params).await
        })
    }
}

impl Transaction {
    /// Runs a prepared query or DML statement. If it fails, its writes are undone.
    ///
    /// # Errors
    /// A value does not have its declared type, or the statement fails.
    pub fn run<'a>(
        &'a self,
        statement: &'a Prepared,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let (parsed, params) = statement.with_arguments(params)?;
            self.run_parsed(&parsed, &params).await
        })
    }
}

#[doc(hidden)]
impl Transaction {
    /// Parses a statement, or returns it from the cache.
    pub fn parse(&self, sql: &str) -> Result<Arc<Parsed>> {
        self.engine.parse(sql, self.pins.begun.catalog().dialect)
    }
}

impl ReadOnlyTransaction {
    /// Runs a prepared query.
    ///
    /// # Errors
    /// A value does not have its declared type, or the statement fails.
    pub fn run<'a>(
        &'a self,
        statement: &'a Prepared,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let (parsed, params) = statement.with_arguments(params)?;
            self.run_parsed(&parsed, &params).await
        })
    }
}

#[doc(hidden)]
impl ReadOnlyTransaction {
    /// Parses a statement, or returns it from the cache.
    pub fn parse(&self, sql: &str) -> Result<Arc<Parsed>> {
        self.engine.parse(sql, self.catalog().dialect)
    }
}

/// Returns a value for a parameter of a statement that is planned but not run.
pub fn example_value(of: Type) -> Value {
    match of {
        Type::Bool => Value::Bool(false),
        Type::Int64 => Value::Int64(1),
        Type::Float64 => Value::Float64(1.0),
        Type::String(_) => Value::String(String::new()),
        Type::Bytes(_) | Type::TokenList => Value::Bytes(Vec::new()),
        Type::Interval => Value::Interval(tables::Interval::default()),
        Type::Date => Value::Date(0),
        Type::Timestamp => Value::from_micros(0),
        Type::Float32 => Value::Float32(1.0),
        Type::Numeric => Value::Numeric(0),
        Type::Json => Value::Json("null".into()),
        Type::Uuid => Value::Uuid([0; 16]),
        Type::Array(_) => Value::Array(Vec::new()),
        Type::Decimal => tables::postgres::Decimal::from(1).into(),
        Type::Time => Value::Time(0),
        Type::Struct => Value::Null,
    }
}
