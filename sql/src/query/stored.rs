//! Expressions without a transaction: those that a schema stores, and constants in commands.

use super::ambient::Ambient;
use super::ambient::Time;
use super::program::Program;
use crate::parser::hints::StatementHints;
use crate::parser::{self, Ast};
use crate::query::engine::Engine;
use crate::query::failures::with_signatures;
use crate::query::memory::Memory;
use crate::query::{NO_PARAMS, Params, stack};
use engine::{Inputs, Settings};
use language::bind::{self, Bound, Environment, Given, Parameters};
use language::syntax::walk;
use parking_lot::Mutex;
use scalar::{Datum, Zone};
use sqlparser::ast::{Expr, SelectItem, SetExpr};
use std::collections::btree_map::{BTreeMap, Entry};
use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};
use tables::Result;
use tables::catalog::Object;
use tables::catalog::Uses;
use tables::catalog::{Catalog, Column, Dialect};
use tables::catalog::{NEXT_NUMBER, ZoneSource};
use tables::formula::{Compiled, Formulas, Moment, Text};
use tables::{Code, Error, ErrorKind, Row, Type, Value};
use txn::client::Client;

/// The query engine that all databases of a universe share. It is created on first use.
#[derive(Default)]
pub(crate) struct SharedEngine {
    engine: OnceLock<Arc<Engine>>,
    time: Time,
    pub(crate) memory: Arc<Memory>,
}

impl SharedEngine {
    /// The engine of a simulated universe.
    pub(crate) fn simulated(client: Client) -> SharedEngine {
        SharedEngine { time: Time::Simulated(client), ..SharedEngine::default() }
    }

    pub(crate) fn of(client: &Client) -> SharedEngine {
        let time =
            if client.has_cluster_time() { Time::Cluster(client.clone()) } else { Time::Machine };
        SharedEngine { time, ..SharedEngine::default() }
    }

    pub(crate) fn get(&self) -> Result<Arc<Engine>> {
        match self.engine.get() {
            Some(engine) => Ok(engine.clone()),
            None => {
                let engine = Arc::new(Engine::new(self.time.clone(), self.memory.clone())?);
                Ok(self.engine.get_or_init(|| engine).clone())
            }
        }
    }
}

impl Formulas for SharedEngine {
    fn resolve(&self, catalog: &Catalog, object: &Object) -> Result<Uses> {
        super::uses::resolve(catalog, object)
    }

    fn restate(&self, old: &Catalog, new: &Catalog, view: &Object) -> Vec<String> {
        super::uses::restate(old, new, view)
    }

    fn declarable(&self, stored: &str) -> Option<String> {
        stack::parsing(|| parser::expression::without_dropped(stored))
    }

    fn compile(
        &self,
        zone: Option<&str>,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Arc<dyn Compiled>> {
        let zone = zone.map_or(Ok(None), Zone::find)?;
        let ambient = self.get()?.ambient.clone();
        stack::parsing(|| Ok(Arc::new(Stored::new(ambient, zone, columns, texts)?) as _))
    }

    fn note_number(&self, moment: Moment<'_>, sequence: u32, number: i64) {
        if let Some(Writing { connection: Some(connection), .. }) =
            moment.and_then(|moment| moment.downcast_ref())
        {
            connection.note_number(sequence, number, true);
        }
    }

    fn is_always_strict(&self) -> bool {
        self.engine.get().is_some_and(|engine| engine.is_strict(&Catalog::default()))
    }

    fn proto_names(&self, columns: &[Column], text: Text<'_>) -> Vec<String> {
        let given = Given { name: None, columns, table: None, needs_name: false };
        stack::parsing(|| {
            // Compiling the text reports its errors.
            let (Ok(expr), Dialect::GoogleSql) = (parse(text.text), Dialect::of(columns)) else {
                return Vec::new();
            };
            without_tables(&Catalog::empty(Dialect::GoogleSql), None, &NO_PARAMS, |environment| {
                bind::proto_names(environment, &given, &expr, &receiver(&text))
            })
        })
    }
}

/// The [`Moment`] of a statement that changes rows.
pub(crate) struct Writing {
    pub now: i64,
    pub connection: Option<Arc<crate::postgres::State>>,
}

/// Defaults, generated columns or checks of one table.
struct Stored {
    program: Program,
    ambient: Arc<Ambient>,
    types: Vec<Option<Type>>,
    is_volatile: bool,
    zone: Option<Zone>,
    /// The type of the column that receives each value, or `None` for a `CHECK` condition.
    targets: Vec<Option<Type>>,
    /// Set if an expression uses the time zone of the connection.
    other_zones: Option<OtherZones>,
}

/// The most time zones for which a table keeps compiled expressions.
const ZONES_MAX: usize = 32;

/// Compiles the same expressions for the time zones of connections.
struct OtherZones {
    columns: Vec<Column>,
    /// The parts of each [`Text`].
    texts: Vec<(String, ZoneSource, Option<Type>, Option<Column>)>,
    compiled: Mutex<BTreeMap<String, Arc<Stored>>>,
}

impl OtherZones {
    fn get(&self, ambient: &Arc<Ambient>, mut zone: Zone) -> Result<Arc<Stored>> {
        let name = zone.name().to_owned();
        if let Some(known) = self.compiled.lock().get(&name) {
            return Ok(known.clone());
        }
        zone.spelling = Default::default();
        let texts = Vec::from_iter(self.texts.iter().map(|(text, zone, column, target)| Text {
            text,
            zone,
            column: *column,
            target: target.as_ref(),
        }));
        let new =
            stack::parsing(|| Stored::new(ambient.clone(), Some(zone), &self.columns, &texts));
        let (new, mut compiled) = (Arc::new(new?), self.compiled.lock());
        if compiled.len() >= ZONES_MAX {
            compiled.clear();
        }
        compiled.insert(name, new.clone());
        Ok(new)
    }
}

impl Stored {
    fn values(&self, rows: &[Row], writing: Option<&Writing>) -> Result<Vec<Row>> {
        let mut inputs =
            Inputs { given: given(&self.program, rows)?, ..self.ambient.inputs(&NO_PARAMS) };
        if let Some(Writing { now, connection }) = writing {
            (inputs.now, inputs.connection) = (*now, connection.clone().map(|state| state as _));
        }
        let mut found = self.program.plan.evaluate(inputs)?;
        let Some(zone) = &self.zone else { return Ok(found) };
        for (value, target) in found.iter_mut().flat_map(|row| row.iter_mut().zip(&self.targets)) {
            if let Some(target) = target {
                *value = zone.fit(std::mem::replace(value, Value::Null), target)?;
            }
        }
        Ok(found)
    }

    fn new(
        ambient: Arc<Ambient>,
        zone: Option<Zone>,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Stored> {
        let dialect =
            Dialect::of(columns.iter().chain(texts.iter().filter_map(|text| text.target)));
        let parse = if dialect == Dialect::Postgres {
            language::postgres::parse::expression
        } else {
            parse
        };
        let mut exprs = texts.iter().map(|text| parse(text.text)).collect::<Result<Vec<Expr>>>()?;
        if matches!(columns, [only] if only.name == NEXT_NUMBER) {
            let _: ControlFlow<()> = walk::expressions_mut(&mut exprs, |part| {
                if parser::sequence::sequence_of(part)
                    .or_else(|| language::postgres::parse::sequence_of(part))
                    .is_some()
                {
                    *part = Expr::Identifier(NEXT_NUMBER.into());
                }
                ControlFlow::Continue(())
            });
        }
        bind::refuse_sequences(&exprs)?;
        let targets: Vec<Option<Type>> = texts.iter().map(|text| text.column).collect();
        let values: Vec<_> = exprs.iter().zip(texts.iter().map(receiver)).collect();
        let given = [Given { name: None, columns, table: None, needs_name: false }];
        let catalog = Catalog::around(
            dialect,
            columns.iter().chain(texts.iter().filter_map(|text| text.target)),
        );
        let bound = without_tables(&catalog, zone.as_ref(), &NO_PARAMS, |environment| {
            bind::formulas(environment, &given, &[], &values)
        });
        // A position would refer to the stored text, and not to the statement.
        let (bound, used) = bound.map_err(|error| with_signatures(error).without_position())?;
        let mut is_volatile = false;
        bound.tree.rel.each_expr(&mut |expr| is_volatile |= expr.is_volatile());
        let types = bound.columns.iter().map(|column| Some(column.field.data_type)).collect();
        let program = Program::new(bound, used, Settings::default())?;
        let owned = |text: &Text<'_>| {
            (text.text.to_owned(), text.zone.clone(), text.column, text.target.cloned())
        };
        let other_zones = texts.iter().any(|text| text.zone.follows_writer()).then(|| OtherZones {
            columns: columns.to_vec(),
            texts: texts.iter().map(owned).collect(),
            compiled: Mutex::default(),
        });
        Ok(Stored { program, ambient, types, is_volatile, zone, targets, other_zones })
    }
}

fn receiver<'t>(text: &Text<'t>) -> bind::Receiver<'t> {
    bind::Receiver::of(&text.column.unwrap_or(Type::Bool)).stored_in(text.target)
}

impl Compiled for Stored {
    fn types(&self) -> &[Option<Type>] {
        &self.types
    }

    fn used(&self) -> Option<&[usize]> {
        Some(&self.program.used)
    }

    fn is_volatile(&self) -> bool {
        self.is_volatile
    }

    fn evaluate(&self, rows: &[Row]) -> Result<Vec<Row>> {
        self.evaluate_in(rows, None)
    }

    fn evaluate_in(&self, rows: &[Row], moment: Moment<'_>) -> Result<Vec<Row>> {
        let writing: Option<&Writing> = moment.and_then(|moment| moment.downcast_ref());
        let mut found = self.values(rows, writing)?;
        let Some(others) = &self.other_zones else { return Ok(found) };
        let own = self.zone.as_ref().map_or("UTC", Zone::name);
        let mut by_zone = BTreeMap::new();
        for (at, (_, source, ..)) in others.texts.iter().enumerate() {
            let ZoneSource::Writer { declared } = source else { continue };
            let zone = match writing {
                Some(writing) => writing.connection.as_ref().and_then(|state| state.zone()),
                None => declared.as_deref().and_then(Zone::of_setting),
            };
            let Some(zone) = zone.filter(|zone| zone.name() != own) else { continue };
            let local = match by_zone.entry(zone.name().to_owned()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => {
                    new.insert(others.get(&self.ambient, zone)?.values(rows, writing)?)
                }
            };
            found.iter_mut().zip(local).for_each(|(row, local)| row[at] = local[at].clone());
        }
        Ok(found)
    }
}

/// Returns the values that a program uses of each row.
///
/// # Errors
/// One of them is the pending commit timestamp.
pub(crate) fn given(program: &Program, rows: &[Row]) -> Result<Vec<Vec<Datum>>> {
    let value = |value: &Value| refuse_pending(value).map(|()| value.into());
    rows.iter()
        .map(|row| program.used.iter().map(|position| value(&row[*position])).collect())
        .collect()
}

/// Refuses to read the commit timestamp that this transaction has written, and does not know yet.
pub(crate) fn refuse_pending(value: &Value) -> Result<()> {
    if *value != Value::PENDING_COMMIT_TIMESTAMP {
        return Ok(());
    }
    let message = "the commit timestamp of this transaction cannot be read before the commit";
    Err(Error::new(Code::NotAllowed, message))
}

/// Computes a value for a column of the type `of`. Returns `None` unless the expression is
/// constant.
pub(crate) fn constant(
    expr: &Expr,
    data_type: &Type,
    zone: Option<&Zone>,
    params: &Params,
) -> Result<Option<Value>> {
    let rows = [vec![expr.clone()]];
    let bound: Bound =
        match without_tables(&Catalog::empty(Dialect::GoogleSql), zone, params, |environment| {
            bind::values(environment, &rows, &[bind::Receiver::of(data_type)])
        }) {
            Err(error)
                if matches!(error.kind(), ErrorKind::UnknownColumn | ErrorKind::UnknownTable) =>
            {
                return Ok(None);
            }
            bound => bound?,
        };
    let mut is_constant = true;
    bound
        .tree
        .rel
        .each_expr(&mut |expr| is_constant &= expr.volatility() == scalar::Volatility::Immutable);
    if !is_constant {
        return Ok(None);
    }
    let inputs =
        Inputs { parameters: params.values().map(Into::into).collect(), ..Inputs::default() };
    let value =
        Program::new(bound, Vec::new(), Settings::default())?.plan.evaluate(inputs)?.concat().pop();
    match (value, zone) {
        (Some(value), Some(zone)) => zone.fit(value, data_type).map(Some),
        (value, _) => Ok(value),
    }
}

pub(crate) fn without_tables<T>(
    catalog: &Catalog,
    zone: Option<&Zone>,
    params: &Params,
    bind: impl FnOnce(Environment<'_>) -> T,
) -> T {
    let parameters = &Parameters::of(params);
    bind(Environment {
        catalog,
        postgres: (catalog.dialect == Dialect::Postgres)
            .then_some(&language::postgres::Options::of_stored(catalog)),
        zone,
        parameters,
        hints: &StatementHints::default(),
        system: bind::no_system_tables,
        steps: &[],
        files: None,
        quotes: None,
    })
}

fn parse(text: &str) -> Result<Expr> {
    if let Ast::Query(query) = parser::parse(&format!("SELECT {text}"))?
        && let SetExpr::Select(mut select) = *query.body
        && select.projection.len() == 1
        && let Some(SelectItem::UnnamedExpr(mut expr)) = select.projection.pop()
    {
        parser::expression::regroup_stored(&mut expr);
        language::syntax::stored::remove_dropped(&mut expr, Dialect::GoogleSql);
        return Ok(expr);
    }
    Err(Error::internal(format!("the expression `{text}` cannot be read")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_call_keeps_its_value_without_the_clauses_that_were_dropped() {
        let text =
            "ABS(DISTINCT -1) + ABS(-2 IGNORE NULLS ORDER BY 1) + LENGTH(TRIM('ab', 'a', 'b'))";
        let found = constant(&parse(text).expect("valid"), &Type::Int64, None, &NO_PARAMS);
        assert_eq!(found.expect("a value"), Some(Value::Int64(4)));
    }

    #[test]
    fn a_stored_view_with_dropped_clauses_binds_and_is_dumped_without_them() -> Result<()> {
        use tables::change::{Change, CreateObject, NewObject, Plan};
        let query =
            "SELECT * FROM UNNEST([ABS(DISTINCT 5)]) WITH ORDINALITY AS e UNION ALL SELECT 7";
        let (tables, names) = Default::default();
        let view = CreateObject {
            name: "v".into(),
            if_not_exists: false,
            or_replace: false,
            kind: NewObject::View { query: query.into(), is_definer: false, tables, names },
            clauses: Default::default(),
        };
        let engine = SharedEngine::default();
        let mut plan = Plan::new(Arc::new(Catalog::empty(Dialect::GoogleSql)));
        plan.add(&Change::CreateObject(view), &engine)?;
        let catalog = plan.catalog()?;
        let [_, after] = tables::catalog::Dump::new(&catalog, &engine)?.of_database();
        let query = "SELECT * FROM UNNEST([ABS(5)]) AS e UNION ALL SELECT 7";
        assert_eq!(after, [format!("CREATE VIEW v SQL SECURITY INVOKER AS {query}")]);
        Ok(())
    }

    #[test]
    fn a_stored_complement_keeps_its_value() {
        for (text, value) in [("~5 * 2", -11), ("3 * ~4 * 2 * 2", -51), ("(~5) * 2", -12)] {
            let found = constant(&parse(text).expect("valid"), &Type::Int64, None, &NO_PARAMS);
            assert_eq!(found.expect("a value"), Some(Value::Int64(value)), "{text}");
        }
    }
}
