//! STRUCTs in plans: subqueries that return them, comparisons, and common types.
//!
//! DataFusion compares STRUCTs as whole values, and treats NULL fields as equal. GoogleSQL compares
//! field by field: `(a, b) = (c, d)` is `a = c AND b = d`.

use super::conversions::Operands;
use super::operands::{ARRAY, Known};
use super::repeats::{Written, original};
use super::unnest;
use crate::query::functions::by_value::external;
use crate::query::functions::nans::signed;
use crate::query::functions::structs::{construct, field, is_constructor};
use crate::query::scan::provider::TableScan;
use crate::query::structs::{array, has_fields};
use datafusion::arrow::datatypes::{DataType, FieldRef, Fields};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::planner::{
    PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::logical_expr::{
    BinaryExpr, Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, Operator, cast, lit, when,
};
use sqlparser::ast::TableFactor;
use std::collections::BTreeMap;
use tables::{Error, Value};

/// The name of a subquery whose rows become STRUCTs in the column [`VALUE`].
pub(crate) const PACKED: &str = "$structs";
pub(crate) const VALUE: &str = "$value";
/// The name prefix for sort key columns. These columns do not become fields of the STRUCTs.
pub(crate) const KEY: &str = "$key";
/// The name prefix for columns that the statement leaves unnamed.
pub(crate) const UNNAMED: &str = "$unnamed";
/// The name that replaces [`PACKED`] when the subquery is planned.
const ROWS: &str = "$packed";

/// The planner for subqueries named [`PACKED`].
#[derive(Debug)]
pub(crate) struct Packed;

impl RelationPlanner for Packed {
    fn plan_relation(
        &self,
        mut relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        match &mut relation {
            TableFactor::Derived { alias: Some(alias), .. } if alias.name.value == PACKED => {
                // Rename the subquery. Otherwise this planner would be called for it again.
                alias.name.value = ROWS.to_owned();
            }
            _ => return Ok(RelationPlanning::Original(Box::new(relation))),
        }
        let written = Written::of(&relation);
        let plan = packed(context.plan(relation)?, &written)?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// Packs all columns except the sort keys into a STRUCT.
fn packed(rows: LogicalPlan, written: &Written) -> Result<LogicalPlan> {
    let declared = declared_names(&rows)?;
    let inner = match &rows {
        LogicalPlan::SubqueryAlias(alias) => alias.input.schema().clone(),
        other => other.schema().clone(),
    };
    let mut fields = Vec::new();
    let mut columns = Vec::new();
    for (column, (table, own)) in rows.schema().columns().into_iter().zip(inner.iter()) {
        let name = original(own.name(), &inner, written);
        if name.starts_with(KEY) {
            columns.push(Expr::Column(column));
            continue;
        }
        let name = match table {
            // The column comes from `*`, so its name is in lower case. Restore the declared
            // spelling.
            Some(_) => declared.get(name).map_or(name, String::as_str),
            None if name.starts_with(UNNAMED) => "",
            None => name,
        };
        fields.push((name.to_owned(), Expr::Column(column)));
    }
    columns.push(construct(fields)?.alias(VALUE));
    LogicalPlanBuilder::from(rows).project(columns)?.build()
}

/// Maps the lowercase name of each column that a plan may read to its declared name.
fn declared_names(plan: &LogicalPlan) -> Result<BTreeMap<String, String>> {
    let mut names = BTreeMap::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && let Ok(provider) = source_as_provider(&scan.source)
            && let Some(own) = provider.downcast_ref::<TableScan>()
        {
            for column in own.table().columns() {
                names.entry(column.name.to_lowercase()).or_insert_with(|| column.name.clone());
            }
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    for name in unnest::field_names(plan) {
        names.entry(name.to_lowercase()).or_insert(name);
    }
    Ok(names)
}

/// Builds the comparison of two values, where `other` has the type `of`. STRUCTs are compared field
/// by field, and a NaN equals nothing.
pub(super) fn equal(one: &Expr, other: &Expr, of: &DataType) -> Result<Expr> {
    let DataType::Struct(fields) = of else {
        let other = if of.is_floating() { signed(other.clone()) } else { other.clone() };
        return Ok(one.clone().eq(other));
    };
    let part = |(index, of): (usize, &FieldRef)| {
        equal(&field(one, index)?, &field(other, index)?, of.data_type())
    };
    let parts = fields.iter().enumerate().map(part).collect::<Result<Vec<Expr>>>()?;
    Ok(parts.into_iter().reduce(Expr::and).unwrap_or_else(|| lit(true)))
}

/// Whether two STRUCTs have the same field types. Field names are ignored.
fn are_alike(one: &Fields, other: &Fields) -> bool {
    one.len() == other.len()
        && one.iter().zip(other).all(|(one, other)| match (one.data_type(), other.data_type()) {
            (DataType::Struct(one), DataType::Struct(other)) => are_alike(one, other),
            (DataType::Null, _) | (_, DataType::Null) => true,
            (one, other) => one == other,
        })
}

fn refusal(message: &str) -> datafusion::error::DataFusionError {
    external(Error::type_error(message))
}

impl Operands<'_> {
    fn type_of(&self, expr: &Expr) -> DataType {
        expr.get_type(self.schema).unwrap_or(DataType::Null)
    }

    /// Rewrites a comparison of two STRUCTs as comparisons of their fields. A comparison of a
    /// STRUCT with NULL becomes NULL. Returns `None` if the operands have other types.
    pub(super) fn by_fields(
        &self,
        left: &Expr,
        op: Operator,
        right: &Expr,
    ) -> Result<Option<Expr>> {
        let (one, other) = match (self.type_of(left), self.type_of(right)) {
            (DataType::Struct(one), DataType::Struct(other)) => (one, other),
            (DataType::Struct(_), DataType::Null) | (DataType::Null, DataType::Struct(_)) => {
                return Ok(Some(lit(ScalarValue::Boolean(None))));
            }
            _ => return Ok(None),
        };
        let join = match op {
            Operator::Eq => Expr::and,
            Operator::NotEq => Expr::or,
            _ => return Err(refusal("STRUCT values can only be compared with = and !=")),
        };
        if one.len() != other.len() {
            let one = one.len();
            let other = other.len();
            let error = format!("STRUCTs with {one} and {other} fields cannot be compared");
            return Err(refusal(&error));
        }
        let part = |index: usize| {
            let left = Box::new(field(left, index)?);
            let right = Box::new(field(right, index)?);
            Ok(self.binary(BinaryExpr { left, op, right })?.data)
        };
        let parts = (0..one.len()).map(part).collect::<Result<Vec<Expr>>>()?;
        Ok(parts.into_iter().reduce(join))
    }

    /// Whether `IN` compares STRUCTs of the same types.
    ///
    /// # Errors
    /// `Type` if the types differ.
    pub(super) fn are_structs(&self, one: &Expr, other: &Expr) -> Result<bool> {
        let element = |of: DataType| match of {
            DataType::List(element) => element.data_type().clone(),
            other => other,
        };
        match (element(self.type_of(one)), element(self.type_of(other))) {
            (DataType::Struct(one), DataType::Struct(other)) if are_alike(&one, &other) => Ok(true),
            (DataType::Struct(_), DataType::Struct(_)) => {
                let error = Error::type_error("IN compares STRUCTs with fields of other types");
                Err(external(error.with_hint("convert the fields with CAST(… AS …)")))
            }
            _ => Ok(false),
        }
    }

    /// Gives operands the same type, if one of them is a STRUCT or an array of STRUCTs. Returns
    /// whether any operand changed, or `None` if there is no such operand.
    pub(super) fn unify(&self, operands: &mut [Expr], what: &str) -> Result<Option<bool>> {
        let types: Vec<DataType> = operands.iter().map(|operand| self.type_of(operand)).collect();
        let Some(first) = types.iter().find(|of| has_fields(of)) else { return Ok(None) };
        if types.iter().all(|of| of == first) {
            return Ok(Some(false));
        }
        let refused = || refusal(&format!("{what} does not accept STRUCTs of different types"));
        let expected = match first {
            DataType::Struct(fields) => {
                self.unify_fields(operands, &types, fields, what)?;
                let is_struct = |of: &&Expr| matches!(self.type_of(of), DataType::Struct(_));
                operands.iter().find(is_struct).map_or(DataType::Null, |of| self.type_of(of))
            }
            other => other.clone(),
        };
        for operand in operands {
            if self.type_of(operand) == expected {
                continue;
            }
            // NULL, `[]` or `[NULL]`
            let value = match (&*operand, self.known(operand)) {
                (Expr::ScalarFunction(array), Known::Any) if array.func.name() == ARRAY => {
                    Value::Array(vec![Value::Null; array.args.len()])
                }
                (_, Known::Any) => Value::Null,
                _ => return Err(refused()),
            };
            let value = array(vec![value], &expected).map_err(|_| refused())?;
            *operand = lit(ScalarValue::try_from_array(&value, 0)?);
        }
        Ok(Some(true))
    }

    /// Converts the corresponding fields of the STRUCT operands to a common type, and renames them
    /// according to `names`.
    fn unify_fields(
        &self,
        operands: &mut [Expr],
        types: &[DataType],
        names: &Fields,
        what: &str,
    ) -> Result<()> {
        let places: Vec<usize> = (0..operands.len())
            .filter(
                |index| matches!(&types[*index], DataType::Struct(of) if of.len() == names.len()),
            )
            .collect();
        let mut rows = vec![Vec::with_capacity(names.len()); places.len()];
        for (index, name) in names.iter().enumerate() {
            let values = places.iter().map(|operand| field(&operands[*operand], index));
            let mut values = values.collect::<Result<Vec<Expr>>>()?;
            self.combine(&mut values, what)?;
            let mut types = values.iter().map(|value| self.type_of(value));
            let common = types.find(|of| *of != DataType::Null).unwrap_or(DataType::Null);
            for (row, value) in rows.iter_mut().zip(values) {
                let is_typed = self.type_of(&value) == common;
                let value = if is_typed { value } else { cast(value, common.clone()) };
                row.push((name.name().clone(), value));
            }
        }
        for (index, row) in places.into_iter().zip(rows) {
            let of = std::mem::take(&mut operands[index]);
            let is_null = (!is_constructor(&of)).then(|| of.is_null());
            let built = construct(row)?;
            operands[index] = match is_null {
                Some(is_null) => when(is_null, lit(ScalarValue::Null)).otherwise(built)?,
                None => built,
            };
        }
        Ok(())
    }
}
