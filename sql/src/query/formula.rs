//! Evaluates expressions over single rows with DataFusion: DEFAULT, CHECK, generated columns and
//! `THEN RETURN`.

use super::dialect::syntax::{cast, for_column};
use super::dialect::{self, types, zones};
use super::engine::{CompiledExprs, Engine};
use super::failures::from_datafusion;
use super::functions::zones::{Zone, fit};
use super::rules::zeros;
use super::scan::batch::{schema_of_columns, try_batch_of};
use super::scan::convert;
use super::structs;
use super::{NO_PARAMS, Params};
use crate::parser::{self, Ast};
use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::{DataType, Field as ArrowField};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::{Expr, ExprSchemable, Volatility};
use parking_lot::Mutex;
use sqlparser::ast::{self, SelectItem, SetExpr, visit_expressions_mut};
use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};
use tables::catalog::Column;
use tables::formula::{Compiled, Formulas, Text};
use tables::internal::Result;
use tables::{Error, Field, Row, SqlError, Type, Value};
use txn::client::Client;

/// The query engine that all databases of a universe share. It is created on first use.
#[derive(Default)]
pub(crate) struct SharedEngine {
    engine: OnceLock<Arc<Engine>>,
    /// See [`Engine::new`].
    simulated: Option<Client>,
}

impl SharedEngine {
    /// The engine of a simulated universe.
    pub(crate) fn simulated(client: Client) -> SharedEngine {
        SharedEngine { engine: OnceLock::new(), simulated: Some(client) }
    }

    pub(crate) fn get(&self) -> Result<Arc<Engine>> {
        match self.engine.get() {
            Some(engine) => Ok(engine.clone()),
            None => {
                let engine = Arc::new(Engine::new(self.simulated.clone())?);
                Ok(self.engine.get_or_init(|| engine).clone())
            }
        }
    }
}

impl Formulas for SharedEngine {
    fn compile(
        &self,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Arc<dyn Compiled>, SqlError> {
        Ok(self.try_compile(None, columns, texts)?)
    }

    fn compile_in(
        &self,
        zone: &str,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Arc<dyn Compiled>, SqlError> {
        Ok(self.try_compile(Some(zone), columns, texts)?)
    }

    fn try_compile(
        &self,
        zone: Option<&str>,
        columns: &[Column],
        texts: &[Text<'_>],
    ) -> Result<Arc<dyn Compiled>> {
        let zone = zone.map_or(Ok(None), Zone::find)?;
        let expressions = self.expressions(columns, texts, zone.as_ref())?;
        let Some(zone) = zone else { return Ok(Arc::new(expressions)) };
        let targets = texts.iter().map(|text| text.column).collect();
        Ok(Arc::new(Fitted { expressions, zone, targets }))
    }
}

impl SharedEngine {
    fn expressions(
        &self,
        columns: &[Column],
        texts: &[Text<'_>],
        zone: Option<&Zone>,
    ) -> Result<Expressions> {
        let items = texts.iter().map(parse_item).collect::<Result<Vec<SelectItem>>>()?;
        // Unlike queries, a table's own expressions see the columns that are being computed.
        let visible = |column: &Column| Column { filling: false, ..column.clone() };
        let columns: Vec<Column> = columns.iter().map(visible).collect();
        Expressions::new(self.get()?, &columns, items, &NO_PARAMS, zone)
    }
}

/// Expressions stored in the schema. If one returns a timestamp string without a time zone for a
/// column, the string is interpreted in the default time zone.
struct Fitted {
    expressions: Expressions,
    zone: Zone,
    /// The type of the column that receives each value, or `None` for a `CHECK` condition.
    targets: Vec<Option<Type>>,
}

impl Compiled for Fitted {
    fn types(&self) -> &[Option<Type>] {
        self.expressions.types()
    }

    fn is_volatile(&self) -> bool {
        self.expressions.is_volatile()
    }

    fn evaluate(&self, rows: &[Row]) -> Result<Vec<Row>, SqlError> {
        Ok(self.try_evaluate(rows)?)
    }

    fn try_evaluate(&self, rows: &[Row]) -> Result<Vec<Row>> {
        let mut found = self.expressions.try_evaluate(rows)?;
        for (value, target) in found.iter_mut().flat_map(|row| row.iter_mut().zip(&self.targets)) {
            if let Some(target) = target {
                *value = fit(Some(&self.zone), std::mem::replace(value, Value::Null), target)?;
            }
        }
        Ok(found)
    }
}

/// Parses the text of an expression.
fn parse_item(Text { text, column }: &Text<'_>) -> Result<SelectItem> {
    let damaged = || Error::internal(format!("the expression `{text}` cannot be read"));
    let Ast::Query(query) = parser::parse(&format!("SELECT {text}"))? else {
        return Err(damaged());
    };
    match *query.body {
        SetExpr::Select(mut select) if select.projection.len() == 1 => {
            let item = select.projection.remove(0);
            Ok(match (item, column) {
                // `[]` has no elements to infer a type from, so it takes the column's type.
                (
                    SelectItem::UnnamedExpr(ast::Expr::Array(array)),
                    Some(column @ Type::Array(_)),
                ) if array.elem.is_empty() => {
                    SelectItem::UnnamedExpr(cast(ast::Expr::Array(array), types::name_of(column)))
                }
                (SelectItem::UnnamedExpr(expr), Some(column)) => {
                    SelectItem::UnnamedExpr(for_column(&expr, column).into_owned())
                }
                (item, _) => item,
            })
        }
        _ => Err(damaged()),
    }
}

/// Expressions over the columns of one row.
pub(crate) struct Expressions {
    engine: Arc<Engine>,
    logical: Vec<Expr>,
    /// The schema of the columns that the expressions use.
    schema: DFSchema,
    types: Vec<Option<Type>>,
    /// The result types, including STRUCT fields.
    results: Vec<Field>,
    /// The positions, within a row, of the columns that the expressions use.
    used: Vec<usize>,
    columns: Vec<Column>,
    volatility: Volatility,
    /// The compiled expressions. This is `None` if they have not been compiled yet, or if they must
    /// be recompiled for each evaluation because one calls a function such as `CURRENT_TIMESTAMP`.
    physical: Mutex<Option<CompiledExprs>>,
}

impl Expressions {
    /// Plans the items of a `SELECT` list. `zone` is the database's default time zone, or `None`
    /// for UTC.
    pub(crate) fn new(
        engine: Arc<Engine>,
        columns: &[Column],
        items: Vec<SelectItem>,
        params: &Params,
        zone: Option<&Zone>,
    ) -> Result<Expressions> {
        let mut query = template(items)?;
        unqualify(&mut query, columns);
        zones::write(&mut query, zone)?;
        dialect::rewrite(&mut query, params)?;
        let schema = schema_of(columns)?;
        let logical = engine.expressions(projection(query)?, &schema, zone)?;
        let unsigned =
            |expr: Expr| zeros::in_row(expr, &schema).map_err(|error| from_datafusion(error, &[]));
        let logical = logical.into_iter().map(unsigned).collect::<Result<Vec<Expr>>>()?;
        let mut types = Vec::new();
        let mut results = Vec::new();
        let mut volatility = Volatility::Immutable;
        for expr in &logical {
            let found = expr.get_type(&schema).map_err(|error| from_datafusion(error, &[]))?;
            types.push((found != DataType::Null).then(|| convert::result_type(&found)));
            results.push(structs::field_of(&ArrowField::new("", found, true)));
            volatility = volatility.max(volatility_of(expr));
        }
        let is_used = |name: &str| {
            logical.iter().any(|expr| expr.column_refs().iter().any(|column| column.name == name))
        };
        let used: Vec<usize> = (0..columns.len())
            .filter(|index| is_used(&columns[*index].name.to_lowercase()))
            .collect();
        let columns: Vec<Column> = used.iter().map(|index| columns[*index].clone()).collect();
        let schema = schema_of(&columns)?;
        let physical = Mutex::new(None);
        Ok(Expressions {
            engine,
            logical,
            schema,
            types,
            results,
            used,
            columns,
            volatility,
            physical,
        })
    }

    /// The result types, as unnamed fields.
    pub(crate) fn results(&self) -> &[Field] {
        &self.results
    }

    /// The positions of the columns that the expressions use.
    pub(crate) fn used(&self) -> &[usize] {
        &self.used
    }

    fn physical(&self) -> Result<CompiledExprs> {
        if let Some(known) = &*self.physical.lock() {
            return Ok(known.clone());
        }
        let is_fixed = self.volatility == Volatility::Immutable;
        let compiled = self.engine.physical(&self.logical, &self.schema, !is_fixed)?;
        if is_fixed {
            *self.physical.lock() = Some(compiled.clone());
        }
        Ok(compiled)
    }
}

impl Compiled for Expressions {
    fn types(&self) -> &[Option<Type>] {
        &self.types
    }

    fn is_volatile(&self) -> bool {
        self.volatility == Volatility::Volatile
    }

    fn evaluate(&self, rows: &[Row]) -> Result<Vec<Row>, SqlError> {
        Ok(self.try_evaluate(rows)?)
    }

    fn try_evaluate(&self, rows: &[Row]) -> Result<Vec<Row>> {
        let batch = try_batch_of(&self.columns, &self.used, rows)?;
        let error = |error| from_datafusion(error, &[]);
        let mut arrays: Vec<ArrayRef> = Vec::with_capacity(self.logical.len());
        for expr in &*self.physical()? {
            let value = expr.evaluate(&batch).map_err(error)?;
            arrays.push(value.into_array(rows.len()).map_err(error)?);
        }
        convert::rows_of(&arrays, rows.len()).map_err(Error::from)
    }
}

fn schema_of(columns: &[Column]) -> Result<DFSchema> {
    DFSchema::try_from(schema_of_columns(columns)).map_err(|error| from_datafusion(error, &[]))
}

/// Returns the volatility of the most volatile function in an expression.
fn volatility_of(expr: &Expr) -> Volatility {
    let mut found = Volatility::Immutable;
    // The closure never returns an error.
    let _ = expr.apply(|part| {
        if let Expr::ScalarFunction(function) = part {
            found = found.max(function.func.signature().volatility);
        }
        Ok(TreeNodeRecursion::Continue)
    });
    found
}

fn template(items: Vec<SelectItem>) -> Result<ast::Query> {
    let Ast::Query(mut query) = parser::parse("SELECT 1")? else {
        return Err(Error::internal("the template is a query"));
    };
    if let SetExpr::Select(select) = &mut *query.body {
        select.projection = items;
    }
    Ok(*query)
}

/// Rewrites `table.column` as `column`, because there is only one table. Leaves `column.member`
/// unchanged if the column has the type JSON.
fn unqualify(query: &mut ast::Query, columns: &[Column]) {
    let is_document = |name: &ast::Ident| {
        let mut documents = columns.iter().filter(|column| column.data_type == Type::Json);
        documents.any(|column| column.name.eq_ignore_ascii_case(&name.value))
    };
    let _: ControlFlow<()> = visit_expressions_mut(query, |expr| {
        if let ast::Expr::CompoundIdentifier(names) = expr
            && !is_document(&names[0])
        {
            names.remove(0);
            if let [name] = &names[..] {
                *expr = ast::Expr::Identifier(name.clone());
            }
        }
        ControlFlow::Continue(())
    });
}

fn projection(query: ast::Query) -> Result<Vec<ast::Expr>> {
    let SetExpr::Select(select) = *query.body else {
        return Err(Error::internal("the template is a SELECT"));
    };
    let expr = |item: SelectItem| match item {
        SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => Ok(expr),
        _ => Err(Error::unsupported("`*` is not allowed here")),
    };
    select.projection.into_iter().map(expr).collect()
}
