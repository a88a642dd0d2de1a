//! Binds a `WITH` query that names itself. In its step, the name stands for the rows of the last round.

use super::{Rows, WithQuery, uses_in};
use crate::bind::{Binder, Output, Relation, refuse_if};
use engine::tree::{Col, Expr, Keep, Recursion, Rel};
use scalar::Type;
use sqlparser::ast::{self, SetExpr, SetOperator, SetQuantifier};
use std::rc::Rc;
use tables::{Error, Result};

impl Binder<'_> {
    pub(super) fn recursive(&mut self, definition: &ast::Cte) -> Result<Relation> {
        let name = &definition.alias.name.value;
        let (branches, is_distinct) = branches(&definition.query)?;
        let is_step = |branch: &&SetExpr| uses_in(*branch).contains_key(&name.to_lowercase());
        let (steps, starts): (Vec<_>, Vec<_>) = branches.into_iter().partition(is_step);
        if starts.is_empty() {
            let message = format!("recursive query `{name}` needs a start that does not name it");
            return Err(Error::syntax(message).with_hint("write start UNION ALL step"));
        }
        let mut start =
            self.union_of(&starts)?.with_names(&definition.alias, self.dialect.rules())?;
        for output in &mut start.outputs {
            output.flexible = None;
            if is_distinct {
                self.check_sortable("UNION DISTINCT", &output.data_type)?;
            }
        }
        let (outputs, is_value) = (start.outputs.clone(), start.is_value);
        let (start, row_type) = self.rows_as_structs(start);
        let [row, previous] = [name, "previous"].map(|name: &str| self.new_column(name));
        let array = Expr::column(previous, row_type.clone().array());
        self.with_queries.push(WithQuery {
            name: name.clone(),
            definition: Rc::new(definition.clone()),
            levels: self.levels.len(),
            is_recursive: true,
            rows: Rows::Shared { array, outputs: outputs.clone(), is_value },
        });
        let step = self.union_of(&steps);
        self.with_queries.pop();
        let step = self.like_start(step?, &outputs, name)?;
        let inputs = [start, self.rows_as_structs(step).0];
        let keep = if is_distinct { Keep::Distinct } else { Keep::All };
        let rel = Rel::Recursion(Box::new(Recursion { row, previous, inputs, keep }));
        Ok(self.fields(rel, &Expr::column(row, row_type), &outputs, is_value))
    }

    fn union_of(&mut self, branches: &[&SetExpr]) -> Result<Relation> {
        let inputs = branches.iter().map(|branch| Ok(self.ordered(branch, &[])?.0));
        let mut inputs = inputs.collect::<Result<Vec<_>>>()?;
        if inputs.len() == 1 {
            return Ok(inputs.remove(0));
        }
        self.combined(inputs, SetOperator::Union, SetQuantifier::All)
    }

    /// Converts the columns of the step to the types of the start.
    fn like_start(&mut self, step: Relation, start: &[Output], name: &str) -> Result<Relation> {
        if step.outputs.len() != start.len() {
            let counts = format!("{} and {}", start.len(), step.outputs.len());
            return Err(Error::type_error(format!(
                "the queries of `{name}` have {counts} columns"
            )));
        }
        for (found, Output { name: column, data_type, .. }) in step.outputs.iter().zip(start) {
            let later = &found.data_type;
            if later != data_type && !self.dialect.converts(&found.operand(), data_type) {
                let message = format!(
                    "column `{column}` of `{name}` starts as {data_type}, but continues as {later}"
                );
                return Err(Error::type_error(message)
                    .with_hint(format!("cast the first value to {later}")));
            }
        }
        let (rel, columns) = self.converted(step, start)?;
        let output = |(column, like): (Col, &Output)| Output { column, ..like.clone() };
        Ok(Relation {
            rel,
            outputs: columns.into_iter().zip(start).map(output).collect(),
            is_value: false,
        })
    }

    fn rows_as_structs(&mut self, relation: Relation) -> ((Rel, Col), Type) {
        let Relation { rel, outputs, .. } = self.as_struct(relation);
        ((rel, outputs[0].column), outputs[0].data_type.clone())
    }
}

/// The inputs of a query's outermost `UNION`, and whether it drops repeated rows.
fn branches(query: &ast::Query) -> Result<(Vec<&SetExpr>, bool)> {
    let ast::Query {
        with,
        body,
        order_by,
        limit_clause,
        fetch,
        locks,
        for_clause,
        settings,
        format_clause,
        pipe_operators,
    } = query;
    let has_clauses = with.is_some()
        || order_by.is_some()
        || limit_clause.is_some()
        || fetch.is_some()
        || !locks.is_empty()
        || for_clause.is_some()
        || settings.is_some()
        || format_clause.is_some()
        || !pipe_operators.is_empty();
    refuse_if(has_clauses, "a clause around the UNION of a recursive query")
        .map_err(|error| error.with_hint("move it to the query that uses the rows"))?;
    if let SetExpr::Query(inner) = &**body {
        return branches(inner);
    }
    let (mut body, mut all, mut outermost) = (&**body, Vec::new(), None);
    while let SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right } = body
        && matches!(
            set_quantifier,
            SetQuantifier::All | SetQuantifier::Distinct | SetQuantifier::None
        )
        && outermost.get_or_insert(*set_quantifier) == set_quantifier
    {
        all.push(&**right);
        body = left;
    }
    all.push(body);
    all.reverse();
    Ok((all, outermost != Some(SetQuantifier::All)))
}
