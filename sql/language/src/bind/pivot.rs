//! Binds `PIVOT` and `UNPIVOT`. Columns have the names and the order that DuckDB gives them.
//!
//! | written | bound as |
//! |---|---|
//! | `t PIVOT (SUM(n) FOR y IN (1, 2))` | `SUM(n) FILTER (WHERE y = 1), …`, grouped by the other columns |
//! | `t UNPIVOT (n FOR k IN (a, b))` | the other columns, with `UNNEST([('a', a), ('b', b)])` |

use super::aggregate::Written;
use super::from::{Source, element_type, name_of};
use super::items::fields_of;
use super::scope::{Level, Named};
use super::select::{GroupBy, Shape};
use super::{Binder, refusal, refuse_if};
use crate::googlesql::parse::expression::column_name;
use crate::syntax::aggregates::is_aggregate;
use engine::tree::{Col, Expr, Rel};
use sqlparser::ast::{self, BinaryOperator, ExprWithAlias, Ident, SelectItem, TableFactor};
use tables::{Code, Error, Result};

/// The most columns that `PIVOT` adds, or that `UNPIVOT` turns into rows.
const COLUMNS_MAX: usize = 1_024;

impl Binder<'_> {
    pub(crate) fn pivoted(&mut self, factor: &TableFactor, left: [&[Named]; 2]) -> Result<Source> {
        let (mut source, alias) = match factor {
            TableFactor::Pivot {
                table,
                aggregate_functions: calls,
                value_column: key,
                value_source,
                default_on_null: None,
                alias,
            } => {
                let ast::PivotValueSource::List(values) = value_source else {
                    return Err(refusal("PIVOT without a list of values"));
                };
                let [key] = &key[..] else { return Err(refusal("PIVOT for several columns")) };
                let source = self.turned(table, left)?;
                (self.pivot(source, calls, key, values)?, alias)
            }
            TableFactor::Unpivot {
                table,
                value: ast::Expr::Identifier(value),
                name,
                columns,
                null_inclusion,
                alias,
            } => {
                let source = self.turned(table, left)?;
                let keeps_null = *null_inclusion == Some(ast::NullInclusion::IncludeNulls);
                (self.unpivot(source, [name, value], columns, keeps_null)?, alias)
            }
            TableFactor::Pivot { .. } => return Err(refusal("DEFAULT ON NULL")),
            _ => return Err(refusal("UNPIVOT into several columns")),
        };
        source.rename_table(name_of(alias).unwrap_or_default());
        alias.iter().try_for_each(|alias| source.rename_columns(alias, self.dialect.rules()))?;
        Ok(source)
    }

    /// Binds the table before the operator. A column that a table gains would change a view's groups.
    fn turned(&mut self, table: &TableFactor, left: [&[Named]; 2]) -> Result<Source> {
        if self.recorder.is_some() && matches!(table, TableFactor::Table { .. }) {
            return Err(Error::type_error("a view cannot apply PIVOT or UNPIVOT to a whole table")
                .with_hint("list its columns in a subquery"));
        }
        self.count_layer()?;
        let source = self.factor(table, left)?;
        Ok(self.with_own_columns(source))
    }

    /// The listed columns that the expressions do not use.
    fn others(&mut self, source: &Source, used: &[&ast::Expr]) -> Result<Vec<Named>> {
        let mut columns: Vec<Col> = Vec::new();
        self.within(Level::of(source.names.clone()), |binder| {
            used.iter().try_for_each(|expr| {
                binder.expr(expr)?.expr.each_column(&mut |column| columns.push(column));
                Ok(())
            })
        })?;
        let is_other = |named: &&Named| !named.value.expr.uses(|column| columns.contains(&column));
        Ok(source
            .names
            .iter()
            .filter(|named| named.is_listed())
            .filter(is_other)
            .cloned()
            .collect())
    }

    fn pivot(
        &mut self,
        mut source: Source,
        calls: &[ExprWithAlias],
        key: &ast::Expr,
        values: &[ExprWithAlias],
    ) -> Result<Source> {
        if calls.len() * values.len() > COLUMNS_MAX {
            return Err(Error::new(Code::Limit, format!("PIVOT adds over {COLUMNS_MAX} columns")));
        }
        let is_unnamed = calls.len() > 1 && calls.iter().any(|call| call.alias.is_none());
        refuse_if(is_unnamed, "PIVOT with several aggregates without AS")?;
        let mut used = vec![key];
        for call in calls {
            let written = Written::of(aggregate_of(call)?)?;
            used.extend(written.arguments.iter().chain(&written.filter));
            used.extend(written.order.iter().chain(written.within_group).map(|key| &key.expr));
            used.extend(written.having.map(|bound| &bound.1));
        }
        // The keys get names that no column has, because their own may be missing or repeated.
        let (keys, mut items) = (self.others(&source, &used)?, Vec::new());
        for (number, key) in keys.iter().enumerate() {
            let name = Ident::new(format!("$key{number}"));
            source.names.push(Named::new("", &name.value, key.value.clone()));
            items.push(SelectItem::UnnamedExpr(ast::Expr::Identifier(name)));
        }
        let mut names = keys.clone();
        for value in values {
            let label = self.label(value)?;
            for call in calls {
                items.push(SelectItem::UnnamedExpr(restricted(aggregate_of(call)?, key, value)));
                let (name, synonym) = match &call.alias {
                    Some(own) => {
                        (format!("{label}_{}", own.value), format!("{}_{label}", own.value))
                    }
                    None => (label.clone(), format!("_{label}")),
                };
                let placeholder = super::Operand::null();
                names.push(Named { synonym: Some(synonym), ..Named::new("", &name, placeholder) });
            }
        }
        let shape = Shape { group_by: GroupBy::First(keys.len()), ..Shape::of_items(&items) };
        let locals = self.locals(&source.rel);
        let (groups, _) = self.select_from(source, &locals, &shape, &[])?;
        names.iter_mut().zip(&groups.outputs).for_each(|(named, of)| named.value = of.operand());
        Ok(Source { rel: groups.rel, names })
    }

    /// The name of a value of `PIVOT`.
    fn label(&mut self, value: &ExprWithAlias) -> Result<String> {
        self.constant("PIVOT", &value.expr)?;
        let literal = match &value.expr {
            ast::Expr::Value(literal) => Some(&literal.value),
            ast::Expr::TypedString(typed) => Some(&typed.value.value),
            _ => None,
        };
        let alias = value.alias.as_ref().map(|alias| alias.value.clone());
        let text = || literal.cloned().and_then(ast::Value::into_string);
        Ok(alias.or_else(text).unwrap_or_else(|| column_name(&value.expr)))
    }

    /// `added` are the names of the columns for the labels and for the values.
    fn unpivot(
        &mut self,
        source: Source,
        added: [&Ident; 2],
        columns: &[ExprWithAlias],
        keeps_null: bool,
    ) -> Result<Source> {
        if columns.len() > COLUMNS_MAX {
            return Err(Error::new(
                Code::Limit,
                format!("UNPIVOT lists over {COLUMNS_MAX} columns"),
            ));
        }
        let mut names = self.others(&source, &Vec::from_iter(columns.iter().map(|of| &of.expr)))?;
        let pair = |column: &ExprWithAlias| {
            let ast::Expr::Identifier(written) = &column.expr else {
                return Err(Error::syntax("UNPIVOT needs the names of columns"));
            };
            let declared = source.names.iter().find(|named| named.has_name(&written.value));
            let own = declared.map_or(&written.value, |named| &named.name);
            let label = column.alias.as_ref().map_or(own, |alias| &alias.value);
            let label = ast::Expr::value(ast::Value::SingleQuotedString(label.clone()));
            Ok(ast::Expr::Tuple(vec![label, column.expr.clone()]))
        };
        let elem = columns.iter().map(pair).collect::<Result<_>>()?;
        let pairs = ast::Expr::Array(ast::Array { elem, named: false });
        let (array, _) = self.within(Level::of(source.names), |binder| binder.expr(&pairs))?;
        let [element, offset] = ["pair", "offset"].map(|name| self.new_column(name));
        let fields = fields_of(&Expr::column(element, element_type(&array)?).into())?;
        let mut computed = Vec::new();
        for (name, field) in added.into_iter().zip(fields) {
            let (column, value) = (self.new_column(&name.value), field.value.expr);
            names.push(Named::new("", &name.value, Expr::column(column, value.data_type.clone())));
            computed.push((column, value));
        }
        let value = names.last().filter(|_| !keeps_null).map(|named| named.value.expr.clone());
        let conditions = Vec::from_iter(value.map(|value| value.is_null().negated()));
        let pairs = Rel::Unnest { array: array.expr, element, offset };
        Ok(Source { rel: source.rel.cross_join(pairs).map(computed).filter(conditions), names })
    }
}

fn aggregate_of(call: &ExprWithAlias) -> Result<&ast::Function> {
    match &call.expr {
        ast::Expr::Function(function) if is_aggregate(&call.expr) && function.over.is_none() => {
            Ok(function)
        }
        other => Err(Error::syntax(format!("PIVOT needs an aggregate function, not `{other}`"))),
    }
}

/// The call for the rows whose key has this value.
fn restricted(call: &ast::Function, key: &ast::Expr, value: &ExprWithAlias) -> ast::Expr {
    let (left, right) = (Box::new(key.clone()), Box::new(value.expr.clone()));
    let mut condition = ast::Expr::IsNotDistinctFrom(left, right);
    if let Some(left) = call.filter.clone() {
        condition = ast::Expr::BinaryOp { left, op: BinaryOperator::And, right: condition.into() };
    }
    ast::Expr::Function(ast::Function { filter: Some(condition.into()), ..call.clone() })
}
