//! Prepared statements, and the portals that give them values.

use super::run::{Rows, check_columns};
use super::settings::spelled;
use super::{Client, Column, Connection, Formats, Reply, Status, Target};
use crate::execute::dml::search::Statement as Planned;
use crate::execute::newer_catalogs::retry_with_newer;
use crate::execute::parameters::{decided, types_of_uses};
use crate::parser::Ast;
use crate::query::parsed::Parsed;
use crate::query::postgres::Scope;
use crate::query::result::ResultSet;
use crate::query::{NO_PARAMS, Params};
use crate::system::postgres::{column_number, oid};
use language::bind::{Declared, ResultColumn};
use language::postgres::parse::Command;
use scalar::postgres::FIRST_OID;
use scalar::postgres::{binary, oid_of, text, type_of};
use scalar::{Context, Type};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::postgres::{self, SqlState};
use tables::{Error, Result, Value};
use truetime::Timestamp;

/// The most prepared statements of a connection, and the most portals.
const STATEMENTS_MAX: usize = 10_000;
const PORTALS_MAX: usize = 1_000;
/// The OID of the type `unknown`, which declares as little as 0 does.
const UNKNOWN_OID: u32 = 705;

pub(super) struct Statement {
    pub parsed: Arc<Parsed>,
    pub parameters: Vec<Type>,
    /// The columns that the client was told about. `None` means no rows.
    pub columns: Option<Arc<[Column]>>,
    /// For a query or a change, the catalog in which it last had these columns.
    pub checked: Option<Timestamp>,
    /// The columns of the program from which `columns` were made.
    pub bound: Option<Arc<[ResultColumn]>>,
}

impl Statement {
    /// The columns of a result of this statement, if it has rows.
    pub(super) fn columns_of(&self, result: &ResultSet) -> Option<Arc<[Column]>> {
        match (&self.bound, &result.bound) {
            (Some(known), Some(now)) if Arc::ptr_eq(known, now) => self.columns.clone(),
            _ => Column::of(result),
        }
    }
}

pub(super) struct Portal {
    pub statement: Arc<Statement>,
    pub params: Params,
    pub formats: Formats,
    /// The rows that are left, once the statement has run.
    pub rows: Option<Rows>,
    pub has_run: bool,
    /// Whether this is a cursor `WITH HOLD`.
    pub holds: bool,
    /// The number of savepoints when it was made, until its transaction commits.
    pub level: Option<usize>,
}

/// The declared type of a result, or of its elements. A column of a table keeps its modifier.
pub(crate) fn declared_of(column: &ResultColumn) -> Option<postgres::Declared> {
    let data_type = Type::of_field(&column.field);
    let own = match data_type.element().unwrap_or(&data_type) {
        Type::Postgres(declared) => *declared,
        other => other.base()?.into(),
    };
    let stored =
        column.origin.as_ref().and_then(|(table, position)| table.columns()[*position].declared);
    Some(stored.filter(|stored| stored.base == own.base).unwrap_or(own))
}

impl Column {
    fn plain(name: &str, data_type: Type) -> Column {
        let length = data_type.base().map_or(-1, |base| base.facts().length);
        Column {
            name: name.to_owned(),
            origin: (0, 0),
            type_oid: oid_of(&data_type),
            length,
            modifier: -1,
            data_type,
        }
    }

    fn bound(column: &ResultColumn) -> Column {
        let origin = column.origin.as_ref().map(|(table, position)| {
            (oid(table.id()) as u32, column_number(table, *position) as i16)
        });
        Column {
            origin: origin.unwrap_or_default(),
            modifier: declared_of(column).map_or(-1, postgres::Declared::typmod),
            ..Column::plain(&column.field.name, Type::of_field(&column.field))
        }
    }

    pub(super) fn texts(names: &[&str]) -> Arc<[Column]> {
        names.iter().map(|name| Column::plain(name, Type::String)).collect()
    }

    /// The columns of a result, if it has rows.
    pub(super) fn of(result: &ResultSet) -> Option<Arc<[Column]>> {
        match &result.bound {
            Some(bound) => Some(bound.iter().map(Column::bound).collect()),
            None if result.command == crate::Command::Explain => {
                Some(Column::texts(&["QUERY PLAN"]))
            }
            None if result.columns.is_empty() => None,
            None => Some(
                result
                    .columns
                    .iter()
                    .map(|column| Column::plain(&column.name, (&column.data_type).into()))
                    .collect(),
            ),
        }
    }

    pub(super) fn of_setting(name: Option<&str>) -> Arc<[Column]> {
        name.map_or_else(
            || Column::texts(&["name", "setting", "description"]),
            |name| Column::texts(&[spelled(name)]),
        )
    }
}

/// The enum or the array of an enum with this OID.
fn enum_of(catalog: &Catalog, oid: u32) -> Option<Type> {
    let enums = catalog.objects.iter().filter_map(|object| object.declared().map(Type::from));
    enums.flat_map(|element| [element.clone().array(), element]).find(|known| oid_of(known) == oid)
}

fn parameter_name(index: usize) -> String {
    let mut name = String::with_capacity(8);
    name.extend(["p", itoa::Buffer::new().format(index + 1)]);
    name
}

/// Binds a query or a change. A parameter without a type gets the one that its place implies (G6).
fn planned(parsed: &Parsed, catalog: &Arc<Catalog>, given: &[Option<Type>]) -> Result<Statement> {
    let typed = |types: &mut dyn Iterator<Item = (String, Type)>| {
        parsed.with(|run| {
            run.declare(Declared {
                exact: types.collect(),
                other_nulls: Type::String,
                ..Declared::default()
            })
        })
    };
    let mut types = BTreeMap::from_iter(
        given.iter().enumerate().map(|(index, of)| (parameter_name(index), of.clone())),
    );
    let params = &Params::from_iter(types.keys().map(|name| (name.clone(), Value::Null)));
    let inner = |parsed: Parsed| parsed.explained_change().unwrap_or(parsed);
    if given.contains(&None) {
        let open = inner(typed(
            &mut types.iter().filter_map(|(name, of)| Some((name.clone(), of.clone()?))),
        ));
        for (of, uses) in
            types.values_mut().zip(types_of_uses(Planned { parsed: &open, catalog, params })?)
        {
            of.get_or_insert_with(|| decided(&uses));
        }
    }
    let parameters =
        Vec::from_iter((0..given.len()).filter_map(|index| types.remove(&parameter_name(index))?));
    let parsed = typed(
        &mut parameters.iter().enumerate().map(|(index, of)| (parameter_name(index), of.clone())),
    );
    let (columns, bound) = match parsed.statement() {
        Ast::Explain { .. } | Ast::ExplainChange { .. } => {
            (Some(Column::texts(&["QUERY PLAN"])), None)
        }
        _ => {
            let bound = Planned { parsed: &parsed, catalog, params }.bound_columns()?;
            (bound.as_ref().map(|bound| bound.iter().map(Column::bound).collect()), bound)
        }
    };
    Ok(Statement {
        parsed: Arc::new(parsed),
        parameters,
        columns,
        bound,
        checked: Some(if catalog.is_draft() { Timestamp::MIN } else { catalog.since }),
    })
}

/// Like [`planned`], but in `$1::text, $1::int` the first cast decides, if the statement allows that.
fn by_first_uses(
    parsed: &Parsed,
    catalog: &Arc<Catalog>,
    given: &[Option<Type>],
) -> Result<Statement> {
    let inferred = planned(parsed, catalog, given)?;
    let texts = parsed.facts.as_ref().map_or(&[][..], |facts| &facts.texts);
    let is_text = |index: usize, of: &Type| {
        given[index].is_none() && texts.contains(&(index + 1)) && of.element().is_none()
    };
    let types = inferred
        .parameters
        .iter()
        .enumerate()
        .map(|(index, of)| Some(if is_text(index, of) { Type::String } else { of.clone() }));
    let types = Vec::from_iter(types);
    if types.iter().flatten().eq(&inferred.parameters) {
        return Ok(inferred);
    }
    Ok(planned(parsed, catalog, &types).unwrap_or(inferred))
}

impl Connection {
    fn scope(&self) -> Arc<Scope> {
        let values = self.state.values();
        if self.state.is_read_committed() {
            values.committed_scope.clone()
        } else {
            values.scope.clone()
        }
    }

    /// Whether a statement has the present settings of the connection, as a prepared one mostly does.
    pub(super) fn is_attached(&self, parsed: &Parsed) -> bool {
        parsed.run.scope.as_ref().is_some_and(|scope| Arc::ptr_eq(scope, &self.scope()))
    }

    /// Returns the statement with the present settings of the connection.
    pub(super) fn attached(&self, parsed: &Parsed) -> Option<Parsed> {
        parsed.is_postgres().then(|| {
            parsed.with(|run| {
                run.scope = Some(self.scope());
                run.connection = Some(self.state.clone());
            })
        })
    }

    /// Checks the columns of a change before it runs, because it must not commit with wrong ones.
    pub(super) async fn check_returned(&mut self, statement: &Statement) -> Result<()> {
        if self.is_attached(&statement.parsed) && self.session.draft().is_none() {
            let pin = self.session.database().enter().await?;
            let since = pin.catalog().since;
            if statement.checked == Some(since)
                && since > Timestamp::MIN
                && !pin.catalog().is_draft()
            {
                return Ok(());
            }
        }
        let types = statement.parameters.iter().cloned().map(Some).collect();
        let now = Box::pin(self.prepare(statement.parsed.clone(), types)).await?;
        check_columns(statement, now.columns.as_deref().unwrap_or_default())
    }

    pub(super) async fn prepare_named(
        &mut self,
        name: &str,
        text: &str,
        oids: Vec<u32>,
    ) -> Result<()> {
        if name.is_empty() {
            self.statements.remove(name);
        }
        let types = self.declared_types(oids).await?;
        self.prepare_as(name, text, types).await
    }

    pub(super) async fn declared_types(&mut self, oids: Vec<u32>) -> Result<Vec<Option<Type>>> {
        let catalog = if oids.iter().any(|oid| *oid >= FIRST_OID) {
            Some(self.session.catalog().await)
        } else {
            None
        };
        let declared = |oid: u32| match oid {
            0 | UNKNOWN_OID => Ok(None),
            _ => type_of(oid).or_else(|| enum_of(catalog.as_ref()?, oid)).map(Some).ok_or_else(
                || Error::unsupported(format!("the type with OID {oid} is not supported")),
            ),
        };
        oids.into_iter().map(declared).collect()
    }

    pub(super) async fn prepare_as(
        &mut self,
        name: &str,
        text: &str,
        types: Vec<Option<Type>>,
    ) -> Result<()> {
        let parsed = self.parse(text, 0)?;
        self.source = (parsed.text.clone(), 0);
        let is_empty = parsed.facts.as_ref().is_some_and(|facts| facts.tag.is_empty());
        if !is_empty {
            self.check_usable(&parsed)?;
        }
        if self.statements.contains_key(name) {
            return Err(SqlState::DuplicatePreparedStatement
                .error(format!("prepared statement \"{name}\" already exists")));
        }
        if self.statements.len() >= STATEMENTS_MAX {
            return Err(SqlState::ProgramLimitExceeded
                .error(format!("a connection can have {STATEMENTS_MAX} prepared statements")));
        }
        let statement = self.prepare(parsed, types).await?;
        self.statements.insert(name.to_owned(), Arc::new(statement));
        Ok(())
    }

    pub(super) async fn prepare(
        &mut self,
        parsed: Arc<Parsed>,
        mut types: Vec<Option<Type>>,
    ) -> Result<Statement> {
        types.resize(
            types.len().max(parsed.facts.as_ref().map_or(0, |facts| facts.parameters)),
            None,
        );
        let columns = match (parsed.statement(), parsed.command()) {
            (Ast::Query(_) | Ast::Dml(..) | Ast::Explain { .. } | Ast::ExplainChange { .. }, _)
                if let Some(parsed) = self.attached(&parsed) =>
            {
                return self.plan(&parsed, &types).await;
            }
            (_, Some(Command::Declare { query, .. })) => {
                let query = self.parse(query, 0)?;
                return Ok(Statement {
                    parsed,
                    columns: None,
                    ..Box::pin(self.prepare(query, types)).await?
                });
            }
            (_, Some(Command::Show(name))) => Some(Column::of_setting(name.as_deref())),
            (_, Some(Command::Execute { name, .. })) => {
                self.statements.get(name).and_then(|statement| statement.columns.clone())
            }
            (_, Some(Command::Fetch { name, is_move: false, .. })) => {
                self.portals.get(name).and_then(|portal| portal.statement.columns.clone())
            }
            // Meridian's own `SHOW` statements know their columns only when they run.
            _ if parsed.only_reads() => Column::of(&self.shown(&parsed, &NO_PARAMS).await?),
            _ => None,
        };
        Ok(Statement {
            parsed,
            parameters: types.into_iter().map(|of| of.unwrap_or(Type::String)).collect(),
            columns,
            checked: None,
            bound: None,
        })
    }

    async fn plan(&mut self, parsed: &Parsed, types: &[Option<Type>]) -> Result<Statement> {
        if let Some(draft) = self.session.draft() {
            return by_first_uses(parsed, &draft, types);
        }
        let pin = self.session.database().enter().await?;
        let catalog = pin.catalog().clone();
        // A query that fails in the past may be meant for a later transaction.
        let bound = self.state.values().staleness;
        if matches!(parsed.statement(), Ast::Query(_))
            && let Some(past) = self.session.catalog_before(catalog.since, bound).await
            && let Ok(statement) = by_first_uses(parsed, &past, types)
        {
            return Ok(statement);
        }
        let plan =
            |catalog: Arc<Catalog>| std::future::ready(by_first_uses(parsed, &catalog, types));
        retry_with_newer(&pin, catalog, plan).await
    }

    /// Refuses a statement whose columns a change of the schema has made others.
    pub(super) async fn check_current(&mut self, name: &str) -> Result<()> {
        let statement = self.statement(name)?.clone();
        let has_enums = || statement.parameters.iter().any(|known| oid_of(known) >= FIRST_OID);
        let Some(checked) =
            statement.checked.as_ref().filter(|_| statement.columns.is_some() || has_enums())
        else {
            return Ok(());
        };
        let database = self.session.database();
        let catalog =
            self.session.draft().map_or_else(|| database.shown(database.schema.last()), Ok)?;
        if (*checked < catalog.since || catalog.is_draft()) && self.status() != Status::Failed {
            // An enum may have new labels.
            let types = statement
                .parameters
                .iter()
                .map(|known| enum_of(&catalog, oid_of(known)).or_else(|| Some(known.clone())))
                .collect();
            let now = Box::pin(self.prepare(statement.parsed.clone(), types)).await?;
            now.columns.iter().try_for_each(|columns| check_columns(&statement, columns))?;
            self.statements.insert(name.to_owned(), Arc::new(now));
        }
        Ok(())
    }

    pub(super) fn statement(&self, name: &str) -> Result<&Arc<Statement>> {
        self.statements.get(name).ok_or_else(|| {
            SqlState::InvalidSqlStatementName
                .error(format!("prepared statement \"{name}\" does not exist"))
        })
    }

    pub(super) fn portal(
        &self,
        statement: Arc<Statement>,
        params: Params,
        formats: Formats,
    ) -> Portal {
        Portal {
            statement,
            params,
            formats,
            rows: None,
            has_run: false,
            holds: false,
            level: Some(self.session.savepoints()),
        }
    }

    pub(super) fn add_portal(&mut self, name: &str, portal: Portal) -> Result<()> {
        if !name.is_empty() && self.portals.contains_key(name) {
            return Err(
                SqlState::DuplicateCursor.error(format!("cursor \"{name}\" already exists"))
            );
        }
        if self.portals.len() >= PORTALS_MAX {
            return Err(SqlState::ProgramLimitExceeded
                .error(format!("a connection can have {PORTALS_MAX} cursors")));
        }
        self.portals.insert(name.to_owned(), Box::new(portal));
        Ok(())
    }

    /// Runs `read` with what the input of values depends on.
    pub(super) fn reading<T>(&self, read: impl FnOnce(&Context<'_>) -> T) -> T {
        let (values, now) = (self.state.values(), self.session.database().engine.ambient.now());
        let mut context = Context::new(values.scope.zone.as_ref(), now, 0);
        context.connection = Some(&*self.state);
        read(&context)
    }

    pub(super) fn bind(
        &mut self,
        portal: &str,
        name: &str,
        formats: &Formats,
        values: &[Option<&[u8]>],
        results: Formats,
    ) -> Result<()> {
        let statement = self.statement(name)?.clone();
        self.check_usable(&statement.parsed)?;
        let (given, needed) = (values.len(), statement.parameters.len());
        if given != needed {
            let message = format!(
                "bind message supplies {given} parameters, but prepared statement \"{name}\" requires {needed}"
            );
            return Err(SqlState::ProtocolViolation.error(message));
        }
        formats.check(given, "parameters")?;
        statement.columns.iter().try_for_each(|columns| results.check(columns.len(), "columns"))?;
        let params = self.parameters(&statement, formats, values)?;
        self.add_portal(portal, self.portal(statement, params, results))
    }

    /// Reads the values of a `Bind`.
    pub(super) fn parameters(
        &self,
        statement: &Statement,
        formats: &Formats,
        values: &[Option<&[u8]>],
    ) -> Result<Params> {
        self.reading(|context| {
            let mut params = Params::new();
            for (index, (bytes, of)) in values.iter().zip(&statement.parameters).enumerate() {
                let read = |bytes| read_value(bytes, formats.is_binary(index), of, context);
                params.insert(parameter_name(index), bytes.map_or(Ok(Value::Null), read)?);
            }
            Ok(params)
        })
    }

    /// Gives the values of `EXECUTE` to a statement.
    pub(super) async fn arguments(
        &mut self,
        statement: &Statement,
        arguments: &[String],
    ) -> Result<Params> {
        if arguments.len() != statement.parameters.len() {
            return Err(Error::syntax("wrong number of parameters for prepared statement"));
        }
        let cast = |(argument, of): (&String, &Type)| {
            let element = of.element().unwrap_or(of);
            let name = match element.as_enum() {
                Some(own) => {
                    postgres::quote_path(&language::postgres::texts::with_schema(&own.name))
                }
                None => {
                    format!("\"{}\"", element.base().map_or("record", |base| base.facts().name))
                }
            };
            format!("({argument})::{name}{}", if of.element().is_some() { "[]" } else { "" })
        };
        let casts = Vec::from_iter(arguments.iter().zip(&statement.parameters).map(cast));
        if casts.is_empty() {
            return Ok(Params::new());
        }
        let query = self.parse(&format!("SELECT {}", casts.join(", ")), 0)?;
        let values = self
            .start(&query, &NO_PARAMS, true, &self.state.timer())
            .await
            .map_err(Error::without_position)?
            .collect()
            .await?;
        Ok(values
            .concat()
            .into_iter()
            .enumerate()
            .map(|(index, value)| (parameter_name(index), value))
            .collect())
    }

    pub(super) async fn describe(
        &mut self,
        target: Target<'_>,
        client: &mut dyn Client,
    ) -> Result<()> {
        let described = match target {
            Target::Statement(name) => self.statements.get(name),
            Target::Portal(name) => self.portals.get(name).map(|portal| &portal.statement),
        };
        if let Some(statement) = described.filter(|statement| statement.columns.is_some()) {
            self.check_usable(&statement.parsed)?;
        }
        if let Target::Statement(name) = target {
            client.send(Reply::Parameters(&Vec::from_iter(
                self.statement(name)?.parameters.iter().map(oid_of),
            )));
            self.check_current(name).await?;
        }
        let (statement, formats) = match target {
            Target::Statement(name) => (self.statement(name)?, &Formats::default()),
            Target::Portal(name) => self
                .portals
                .get(name)
                .map(|portal| (&portal.statement, &portal.formats))
                .ok_or_else(|| no_portal(name))?,
        };

        client.send(
            statement
                .columns
                .as_ref()
                .map_or(Reply::NoColumns, |columns| Reply::Columns(columns, formats)),
        );
        Ok(())
    }
}

pub(super) fn read_value(
    bytes: &[u8],
    is_binary: bool,
    of: &Type,
    context: &Context<'_>,
) -> Result<Value> {
    match of {
        Type::String => return Ok(binary::utf8(bytes)?.into()),
        Type::Int64 if !is_binary && let Some(int) = short_number(bytes) => {
            return Ok(Value::Int64(int));
        }
        _ => {}
    }
    let datum = if is_binary {
        binary::read(bytes, of, context)
    } else {
        text::read(binary::utf8(bytes)?, of, context)
    };
    Ok(datum?.to_value(of))
}

/// Reads digits that are too few to overflow.
fn short_number(digits: &[u8]) -> Option<i64> {
    let add =
        |int: i64, digit: &u8| digit.is_ascii_digit().then(|| int * 10 + i64::from(digit - b'0'));
    (1..=18).contains(&digits.len()).then(|| digits.iter().try_fold(0, add))?
}

pub(super) fn no_portal(name: &str) -> Error {
    SqlState::InvalidCursorName.error(format!("cursor \"{name}\" does not exist"))
}
