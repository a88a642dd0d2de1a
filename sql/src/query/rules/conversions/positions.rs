//! Gives the STRUCTs in a column of a `UNION` one type. Fields are matched by position, and the
//! first input names them. DataFusion would match them by name.

use super::refusal;
use crate::query::functions::by_value::external;
use crate::query::functions::casts;
use crate::query::functions::structs::field;
use crate::query::rules::operands::{Known, common_type};
use crate::query::scan::convert::{arrow_type, result_type, values};
use crate::query::structs::{array, has_fields};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, LogicalPlan, LogicalPlanBuilder, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use scalar::Zone;
use std::sync::Arc;
use tables::{Struct, Value};

/// Returns the inputs of a `UNION`, with their STRUCTs converted.
///
/// # Errors
/// `Type` if the STRUCTs in a column have no common type.
pub(super) fn typed(
    mut inputs: Vec<Arc<LogicalPlan>>,
    zone: Option<&Zone>,
) -> Result<Vec<Arc<LogicalPlan>>> {
    let width = inputs.first().map_or(0, |first| first.schema().fields().len());
    for index in 0..width {
        let sides: Vec<Side> = inputs.iter().map(|input| Side::of(input, index)).collect();
        // The caller reports a STRUCT beside a value of another type.
        if !sides.iter().all(|side| has_fields(&side.data_type) || side.data_type.is_null()) {
            continue;
        }
        let expected = common(sides);
        let expected = expected.ok_or_else(|| {
            refusal(format!(
                "column {} of a set operation has STRUCTs of different types",
                index + 1
            ))
        })?;
        for input in &mut inputs {
            if *input.schema().field(index).data_type() != expected {
                *input = converted(input, index, &expected, zone)?;
            }
        }
    }
    Ok(inputs)
}

/// What one input has in a column, or in a part of one.
struct Side {
    data_type: DataType,
    /// The expression, if the `SELECT` list has it. A literal can be converted to more types.
    expr: Option<Expr>,
}

impl Side {
    fn of(input: &LogicalPlan, index: usize) -> Side {
        let expr = match input {
            LogicalPlan::Projection(list) => Some(list.expr[index].clone()),
            _ => None,
        };
        Side { data_type: input.schema().field(index).data_type().clone(), expr }
    }

    /// Returns a field, if this is a STRUCT with `count` fields.
    fn field(&self, index: usize, count: usize) -> Option<Side> {
        let DataType::Struct(fields) = &self.data_type else { return None };
        let data_type = fields.get(index).filter(|_| fields.len() == count)?.data_type().clone();
        Some(Side { data_type, expr: self.expr.as_ref().and_then(|of| field(of, index).ok()) })
    }

    fn element(&self) -> Option<Side> {
        let DataType::List(element) = &self.data_type else { return None };
        Some(Side { data_type: element.data_type().clone(), expr: None })
    }

    fn known(&self) -> Known {
        match &self.expr {
            Some(literal @ Expr::Literal(..)) => Known::of(literal, &DFSchema::empty()),
            _ => Known::of_type(&self.data_type),
        }
    }
}

/// The common type of all sides, with the field names of the first.
fn common(mut sides: Vec<Side>) -> Option<DataType> {
    sides.retain(|side| !side.data_type.is_null());
    let Some(first) = sides.first().map(|side| &side.data_type) else {
        return Some(DataType::Null);
    };
    let part = |of: &FieldRef, part: &dyn Fn(&Side) -> Option<Side>| {
        let parts = sides.iter().map(part).collect::<Option<Vec<Side>>>()?;
        Some(Arc::new(Field::new(of.name(), common(parts)?, true)))
    };
    match first {
        _ if sides.iter().all(|side| side.data_type == *first) => Some(first.clone()),
        DataType::Struct(fields) => {
            let all = fields.iter().enumerate();
            let all = all.map(|(index, of)| part(of, &|side| side.field(index, fields.len())));
            all.collect::<Option<_>>().map(DataType::Struct)
        }
        DataType::List(element) => part(element, &Side::element).map(DataType::List),
        _ => {
            let known: Vec<Known> = sides.iter().map(Side::known).collect();
            Some(arrow_type(&common_type(&known).ok()??))
        }
    }
}

/// Converts one column of a query.
fn converted(
    input: &Arc<LogicalPlan>,
    index: usize,
    to: &DataType,
    zone: Option<&Zone>,
) -> Result<Arc<LogicalPlan>> {
    let function = ScalarUDF::new_from_impl(ByPosition {
        to: to.clone(),
        zone: zone.map(|zone| zone.name().to_owned()),
        signature: Signature::any(1, Volatility::Immutable),
    });
    let mut columns: Vec<Expr> = input.schema().columns().into_iter().map(Expr::Column).collect();
    let (relation, field) = input.schema().qualified_field(index);
    let value = function.call(vec![Expr::Column(Column::from((relation, field)))]);
    columns[index] = value.alias_qualified(relation.cloned(), field.name().clone());
    LogicalPlanBuilder::from(input.clone()).project(columns)?.build().map(Arc::new)
}

/// The function that converts STRUCTs, and arrays of them, field by field.
#[derive(Debug, PartialEq, Eq, Hash)]
struct ByPosition {
    to: DataType,
    /// The name of the default time zone.
    zone: Option<String>,
    signature: Signature,
}

impl ScalarUDFImpl for ByPosition {
    fn name(&self) -> &str {
        "$by_position"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(self.to.clone())
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let given = values(&args.args[0].to_array(args.number_rows)?).map_err(external)?;
        let zone = self.zone.as_deref().map_or(Ok(None), Zone::find).map_err(external)?;
        let all = given.into_iter().map(|value| convert(value, &self.to, zone.as_ref()));
        let built =
            all.collect::<tables::internal::Result<_>>().and_then(|all| array(all, &self.to));
        built.map(ColumnarValue::Array).map_err(external)
    }
}

/// Converts the values in the fields. [`array`] then gives the fields their names.
fn convert(value: Value, to: &DataType, zone: Option<&Zone>) -> tables::internal::Result<Value> {
    match (value, to) {
        (Value::Null, _) => Ok(Value::Null),
        (Value::Struct(of), DataType::Struct(expected)) => {
            let pairs = of.values.into_iter().zip(expected);
            let values = pairs.map(|(value, field)| convert(value, field.data_type(), zone));
            Ok(Struct {
                fields: of.fields,
                values: values.collect::<tables::internal::Result<_>>()?,
            }
            .into())
        }
        (Value::Array(elements), DataType::List(of)) => {
            let elements = elements.into_iter().map(|value| convert(value, of.data_type(), zone));
            elements.collect::<tables::internal::Result<_>>().map(Value::Array)
        }
        (value, _) => casts::cast_in(zone, value, &result_type(to)),
    }
}
