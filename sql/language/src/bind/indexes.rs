//! Lets a condition use an index on an expression. The condition reads the hidden column that has
//! the expression's values, and the planner treats that as any indexed column.

use super::Binder;
use super::scope::{Level, Named};
use crate::googlesql::parse::expression::name_of;
use engine::tree::{Expr, JoinKind, Rel, Scan};
use sqlparser::ast;
use std::ops::ControlFlow;
use tables::catalog::Column;

/// The expression of a generated column.
pub(super) fn formula(column: &Column) -> Option<ast::Expr> {
    let text = &column.generated.as_ref()?.text;
    match column.declared {
        Some(_) => crate::postgres::parse::expression(text).ok(),
        None => crate::googlesql::parse::stored(text).ok(),
    }
}

/// Whether a setting, or strict mode, can give an expression of PostgreSQL's dialect another value
/// than the stored one.
fn depends_on_session(value: &Expr, text: &ast::Expr) -> bool {
    use tables::postgres::BaseType as B;
    let mut value = value.clone();
    let mut open = vec![&mut value];
    while let Some(part) = open.pop() {
        let base = part.data_type.element().unwrap_or(&part.data_type).base();
        if matches!(base, Some(B::Bytea | B::Date | B::Interval | B::Timestamp | B::Timestamptz)) {
            return true;
        }
        open.extend(part.operands_mut());
    }
    let differs = |part: &ast::Expr| match part {
        ast::Expr::Function(call)
            if ["concat", "array_cat"].contains(&&name_of(&call.name)[..]) =>
        {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    };
    crate::syntax::walk::expressions(text, differs).is_break()
}

impl Binder<'_> {
    /// Notes the expressions that the indexes of a table have. `names` are the columns of its scan.
    pub(super) fn note_indexed_values(&mut self, scan: &Scan, names: &[Named]) {
        for (read, named) in scan.columns.iter().zip(names) {
            let column = &scan.table.columns()[read.position];
            // A text means something else in another dialect.
            let is_own = column.declared.is_some() == self.environment.postgres.is_some();
            let Some(text) = (column.serves_index && is_own).then(|| formula(column)).flatten()
            else {
                continue;
            };
            // The text must mean what it means to a writer, which knows no name of the table.
            let bare = names.iter().map(|of| Named { table: String::new(), ..of.clone() });
            let level = Level { takes_any_table: true, ..Level::of(bare.collect()) };
            let (types, depth) =
                (self.operand_types.clone(), std::mem::take(&mut self.subquery_depth));
            let outer = std::mem::replace(&mut self.is_in_fixed_text, true);
            let bound =
                self.apart(0, 0, |binder| binder.within(level, |binder| binder.expr(&text)));
            self.is_in_fixed_text = outer;
            (self.operand_types, self.subquery_depth) = (types, depth);
            let stored = &named.value.expr;
            let is_usable = |value: &Expr| {
                value.data_type == stored.data_type
                    && value.uses(|_| true)
                    && (column.declared.is_none() || !depends_on_session(value, &text))
            };
            let value = bound.ok().map(|(value, _)| value.expr).filter(is_usable);
            self.indexed_values.extend(value.map(|value| (value, stored.clone())));
        }
    }
}

/// Replaces each of the `values` by its column, in the conditions that see the rows of its scan.
pub(super) fn read_stored(rel: &mut Rel, values: &[(Expr, Expr)]) {
    match rel {
        Rel::Filter { input, conditions } => {
            read_stored(input, values);
            replace_all(conditions, &[input], values);
        }
        Rel::Join(join) => {
            read_stored(&mut join.left, values);
            read_stored(&mut join.right, values);
            replace_all(&mut join.on, &[&join.left, &join.right], values);
        }
        Rel::Map { input, columns } => {
            read_stored(input, values);
            let whole = columns.iter_mut().map(|(_, value)| value);
            whole.for_each(|value| replace_all(std::slice::from_mut(value), &[input], values));
        }
        Rel::Aggregate { input, .. } | Rel::Window { input, .. } | Rel::Order { input, .. } => {
            read_stored(input, values)
        }
        Rel::Union { inputs, .. } => inputs.iter_mut().for_each(|(of, _)| read_stored(of, values)),
        _ => {}
    }
}

fn replace_all(exprs: &mut [Expr], inputs: &[&Rel], values: &[(Expr, Expr)]) {
    let is_visible = |(_, stored): &&(Expr, Expr)| inputs.iter().any(|rel| scans(rel, stored));
    let visible = Vec::from_iter(values.iter().filter(is_visible));
    let mut open = Vec::from_iter(exprs.iter_mut().filter(|_| !visible.is_empty()));
    while let Some(expr) = open.pop() {
        match visible.iter().find(|(value, _)| value.is_like(expr)) {
            Some((_, stored)) => *expr = stored.clone(),
            None => open.extend(expr.operands_mut()),
        }
    }
}

/// Whether each row of a relation has a value as its table stores it. An outer join pads with NULL.
fn scans(rel: &Rel, stored: &Expr) -> bool {
    match rel {
        Rel::Scan(scan) => stored.uses(|column| scan.columns.iter().any(|of| of.column == column)),
        Rel::Filter { input, .. } => scans(input, stored),
        Rel::Join(join) if join.kind != JoinKind::Full => {
            scans(&join.left, stored) || join.kind == JoinKind::Inner && scans(&join.right, stored)
        }
        _ => false,
    }
}
