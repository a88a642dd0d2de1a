//! Binds set operations and `VALUES`. The engine knows only `UNION ALL` (B6):
//!
//! | written | computed |
//! |---|---|
//! | `UNION DISTINCT` | the groups of all rows |
//! | `INTERSECT DISTINCT` | the groups that have a row of each input |
//! | `EXCEPT DISTINCT` | the groups that have only rows of the first input |
//! | `INTERSECT ALL`, `EXCEPT ALL` | the same, after each input has numbered its equal rows |

use super::scope::{Level, Locals};
use super::{Binder, Form, Operand, Output, Relation, is_same, refusal};
use engine::tree::{AggregateCall, Col, Expr, Rel, Window, WindowCall, WindowFunction};
use scalar::Type;
use scalar::aggregates::{COUNT, MAX};
use scalar::order::Comparison;
use sqlparser::ast::{self, SetExpr, SetOperator, SetQuantifier};
use tables::Error;
use tables::Result;

impl Binder<'_> {
    /// Binds a chain of operations that have one operator and one quantifier.
    pub(super) fn set_operation(
        &mut self,
        [mut body, last]: [&SetExpr; 2],
        operator: SetOperator,
        quantifier: SetQuantifier,
    ) -> Result<Relation> {
        let mut bodies = vec![last];
        while let SetExpr::SetOperation { left, op, set_quantifier, right } = body
            && (*op, *set_quantifier) == (operator, quantifier)
        {
            bodies.push(&**right);
            body = left;
        }
        self.count_layer()?;
        self.inherit_aliases(body, &bodies);
        let mut inputs = Vec::with_capacity(bodies.len() + 1);
        for body in std::iter::once(body).chain(bodies.into_iter().rev()) {
            inputs.push(self.ordered(body, &[])?.0);
        }
        self.combined(inputs, operator, quantifier)
    }

    pub(super) fn combined(
        &mut self,
        mut inputs: Vec<Relation>,
        operator: SetOperator,
        quantifier: SetQuantifier,
    ) -> Result<Relation> {
        use SetQuantifier::{All, AllByName, ByName, DistinctByName};
        let is_all = matches!(quantifier, All | AllByName);
        if matches!(quantifier, ByName | AllByName | DistinctByName) {
            inputs = self.by_name(inputs)?;
        }
        let is_value = inputs[0].is_value;
        let rows: Vec<&[Output]> = inputs.iter().map(|input| &input.outputs[..]).collect();
        let outputs = self.common_outputs(&rows, operator)?;
        if !is_all || operator != SetOperator::Union {
            let name = format!("{operator} {}", if is_all { "ALL" } else { "DISTINCT" });
            for output in &outputs {
                self.check_sortable(&name, &output.data_type)?;
            }
        }
        let inputs = inputs.into_iter().map(|input| self.converted(input, &outputs));
        let inputs = inputs.collect::<Result<_>>()?;
        let columns = outputs.iter().map(|output| output.column).collect();
        let rel = match operator {
            SetOperator::Union if is_all => Rel::Union { columns, inputs },
            SetOperator::Union => self.distinct(Rel::Union { columns, inputs }, &outputs)?,
            SetOperator::Intersect => self.matched(columns, inputs, is_all, true),
            SetOperator::Except => self.matched(columns, inputs, is_all, false),
            SetOperator::Minus => return Err(refusal("MINUS")),
        };
        Ok(Relation { rel, outputs, is_value })
    }

    /// The rows that are in all inputs or, without `is_in_all`, only in the first.
    fn matched(
        &mut self,
        mut keys: Vec<Col>,
        mut inputs: Vec<(Rel, Vec<Col>)>,
        is_all: bool,
        is_in_all: bool,
    ) -> Rel {
        if is_all && !is_in_all && inputs.len() > 2 {
            // Each row of a later input cancels one duplicate, so those inputs are numbered as one.
            let columns: Vec<Col> = keys.iter().map(|_| self.new_column("value")).collect();
            let later = Rel::Union { columns: columns.clone(), inputs: inputs.split_off(1) };
            inputs.push((later, columns));
        }
        let count = inputs.len() as i64;
        let mut tagged = Vec::with_capacity(inputs.len());
        for (index, (mut rel, mut columns)) in (0_i64..).zip(inputs) {
            if is_all {
                let number = self.new_column("copy");
                let calls = vec![(number, WindowCall::plain(WindowFunction::RowNumber))];
                let window = Window { partition: columns.clone(), order: Vec::new(), calls };
                rel = Rel::Window { input: Box::new(rel), window };
                columns.push(number);
            }
            let tag = self.new_column("input");
            columns.push(tag);
            tagged.push((rel.map(vec![(tag, Expr::literal(index, Type::Int64))]), columns));
        }
        keys.extend(is_all.then(|| self.new_column("copy")));
        let tag = self.new_column("input");
        let union = Rel::Union { columns: [&keys[..], &[tag]].concat(), inputs: tagged };
        let (function, wanted) = if is_in_all { (&COUNT, count) } else { (&MAX, 0) };
        let call = AggregateCall::new(function, vec![Expr::column(tag, Type::Int64)]);
        let found = self.new_column("inputs");
        let calls = vec![(found, AggregateCall { is_distinct: is_in_all, ..call })];
        let found = Expr::column(found, Type::Int64);
        let is_kept = Expr::compare(Comparison::Equal, found, Expr::literal(wanted, Type::Int64));
        Rel::Aggregate { input: Box::new(union), keys, calls }.filter(vec![is_kept])
    }

    /// Gives all inputs the columns of all, in one order. A missing column is NULL.
    fn by_name(&mut self, inputs: Vec<Relation>) -> Result<Vec<Relation>> {
        let mut names: Vec<String> = Vec::new();
        for Relation { outputs, .. } in &inputs {
            for (index, Output { name, .. }) in outputs.iter().enumerate() {
                if outputs[..index].iter().any(|earlier| is_same(&earlier.name, name)) {
                    return Err(Error::syntax(format!("BY NAME finds two columns `{name}`")));
                }
                names.extend(
                    (!names.iter().any(|known| is_same(known, name))).then(|| name.clone()),
                );
            }
        }
        let arranged = |Relation { rel, outputs, .. }: Relation| {
            let mut nulls = Vec::new();
            let output = |name: &String| {
                let found =
                    outputs.iter().find(|candidate| is_same(&candidate.name, name)).cloned();
                found.unwrap_or_else(|| {
                    let column = self.new_column(name);
                    nulls.push((column, Operand::null().expr));
                    let flexible = Some(Operand::null());
                    Output { flexible, ..Output::named(name, column, Type::Int64) }
                })
            };
            let outputs = names.iter().map(output).collect();
            Relation { rel: rel.map(nulls), outputs, is_value: false }
        };
        Ok(inputs.into_iter().map(arranged).collect())
    }

    /// The columns have the names of the first input, and the common types of all.
    fn common_outputs(&mut self, inputs: &[&[Output]], op: SetOperator) -> Result<Vec<Output>> {
        let first = inputs[0];
        if let Some(misfit) = inputs.iter().find(|input| input.len() != first.len()) {
            let counts = format!("{} and {}", first.len(), misfit.len());
            let error = Error::type_error(format!("the queries of {op} have {counts} columns"));
            return Err(error.with_state(tables::postgres::SqlState::SyntaxError));
        }
        let mut outputs = Vec::with_capacity(first.len());
        for (index, leading) in first.iter().enumerate() {
            let all = || inputs.iter().map(|input| &input[index]);
            let operands: Vec<Operand> = all().map(Output::operand).collect();
            let is_null = operands.iter().all(|operand| matches!(operand.form, Form::Null));
            let column = self.new_column(&leading.name);
            self.note_collation(column, all().any(|of| self.collated.contains(&of.column)));
            outputs.push(Output {
                column,
                data_type: self.dialect.column_type(&operands, index, "a set operation")?,
                proto: leading
                    .proto
                    .clone()
                    .filter(|_| all().all(|counterpart| counterpart.proto == leading.proto)),
                has_tokens: all().all(|counterpart| counterpart.has_tokens),
                flexible: is_null.then(Operand::null),
                zone: leading.zone.clone().filter(|_| all().all(|of| of.zone == leading.zone)),
                ..leading.clone()
            });
        }
        outputs.iter().for_each(|output| self.note_proto(output.column, output.proto.as_deref()));
        Ok(outputs)
    }

    /// Converts the columns of a relation to the types of `to`.
    pub(crate) fn converted(&mut self, input: Relation, to: &[Output]) -> Result<(Rel, Vec<Col>)> {
        let mut computed = Vec::new();
        let mut columns = Vec::with_capacity(to.len());
        for (from, to) in input.outputs.iter().zip(to) {
            let value = if from.data_type == to.data_type {
                from.expr()
            } else {
                self.convert(from.operand(), &to.data_type)?
            };
            columns.push(self.column_for(value, &from.name, &Locals::all(), &mut computed));
        }
        Ok((input.rel.map(computed), columns))
    }

    /// Binds `VALUES` as a query. Its columns are `column1`, `column2` and so on.
    pub(super) fn listed(&mut self, values: &ast::Values) -> Result<Relation> {
        let ast::Values { explicit_row: _, value_keyword: _, rows: written } = values;
        let width = written.first().map_or(0, |row| row.len());
        if width == 0 || written.iter().any(|row| row.len() != width) {
            return Err(Error::syntax("the rows of VALUES need the same number of values"));
        }
        written.iter().flat_map(|row| row.iter()).for_each(|value| self.expect_string(value));
        let mut rows = vec![Vec::with_capacity(width); written.len()];
        let mut outputs = Vec::with_capacity(width);
        for index in 0..width {
            let bind =
                |binder: &mut Self| written.iter().map(|row| binder.expr(&row[index])).collect();
            let (operands, _): (Vec<Operand>, _) = self.within(Level::default(), bind)?;
            let data_type = self.dialect.column_type(&operands, index, "VALUES")?;
            for (row, operand) in rows.iter_mut().zip(operands) {
                row.push(self.convert(operand, &data_type)?);
            }
            let name = format!("column{}", index + 1);
            outputs.push(Output::named(&name, self.new_column(&name), data_type));
        }
        let rel =
            Rel::Values { columns: outputs.iter().map(|output| output.column).collect(), rows };
        Ok(Relation { rel, outputs, is_value: false })
    }
}
