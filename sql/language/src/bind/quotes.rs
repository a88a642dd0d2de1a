//! Reports `"name"`, which is a string in GoogleSQL, where a column of that name is in scope.
//!
//! Other databases read it as the column. So `DELETE FROM t WHERE "name" <> 'Ada'` is meant to keep
//! a row, but compares two different strings. Only a statement that is given [`Quotes`] is examined.

use super::Binder;
use crate::googlesql::parse::double_quoted;
use crate::syntax::walk;
use sqlparser::ast::{
    self, BinaryOperator, Expr, FunctionArg, FunctionArgExpr, InTarget, SelectItem,
};
use sqlparser::tokenizer::Location;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use tables::Result;

/// Decides what happens to a statement that has a column's name in double quotes.
pub trait QuoteJudge: Send + Sync {
    /// The other names that a string can stand for, such as that of the column for a heading.
    fn other_names(&self, string: &str, place: Place) -> Vec<String>;

    /// Learns of one string. A statement can be bound several times.
    fn note(&self, string: &str, column: &str, place: Place);

    /// Is called after each part of the statement is bound, and before any part runs.
    ///
    /// # Errors
    /// The statement must not run.
    fn verdict(&self) -> Result<()>;
}

/// Where a string stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Strings are usual here: beside a column in a comparison, as a key of JSON, before an alias,
    /// or as a whole new value.
    Usual,
    /// In a comparison whose other operands have no column.
    Compared,
    /// Anywhere else.
    Other,
}

/// The strings in double quotes of one statement, and their judge.
pub struct Quotes {
    starts: BTreeSet<Location>,
    /// The judge.
    pub judge: Arc<dyn QuoteJudge>,
}

impl Quotes {
    /// Returns `None` if a statement in GoogleSQL has no such string.
    pub fn of(sql: &str, judge: Arc<dyn QuoteJudge>) -> Option<Quotes> {
        let starts = double_quoted(sql);
        (!starts.is_empty()).then_some(Quotes { starts, judge })
    }
}

/// The places of the strings, as far as the enclosing expressions have shown them.
pub(super) type Places = BTreeMap<Location, Place>;

impl<'b> Binder<'b> {
    /// The positions in a view, a function or a property refer to another text.
    fn quotes(&self) -> Option<&'b Quotes> {
        self.environment.quotes.filter(|_| self.expanded.is_empty() && !self.is_in_property)
    }

    /// Examines an expression before its operands are bound.
    pub(super) fn note_quotes(&mut self, expr: &Expr) {
        let Some(quotes) = self.quotes() else { return };
        match expr {
            Expr::Value(ast::ValueWithSpan { value, span }) => {
                if let ast::Value::SingleQuotedString(string) = value
                    && quotes.starts.contains(&span.start)
                {
                    let place = self.places.get(&span.start).copied().unwrap_or(Place::Other);
                    self.report(&*quotes.judge, string, place);
                }
            }
            _ => {
                keys_and_fields(expr).into_iter().for_each(|part| self.expect_string(part));
                if let Some((left, right)) = compared(expr) {
                    self.note_compared(&[left], &right);
                    self.note_compared(&right, &[left]);
                }
            }
        }
    }

    /// Notes that a string is usual in the place of this expression.
    pub(super) fn expect_string(&mut self, expr: &Expr) {
        if self.quotes().is_some() {
            self.places.extend(literals(expr).into_iter().map(|start| (start, Place::Usual)));
        }
    }

    /// A string below a string with an alias, in a set operation, has that alias too.
    pub(super) fn inherit_aliases(&mut self, first: &ast::SetExpr, later: &[&ast::SetExpr]) {
        if self.quotes().is_none() {
            return;
        }
        for pair in later.iter().flat_map(|body| items_of(first).iter().zip(items_of(body))) {
            if let (SelectItem::ExprWithAlias { expr: above, .. }, SelectItem::UnnamedExpr(below)) =
                pair
                && !literals(above).is_empty()
            {
                self.expect_string(below);
            }
        }
    }

    fn note_compared(&mut self, operands: &[&Expr], others: &[&Expr]) {
        let starts = Vec::from_iter(operands.iter().flat_map(|operand| literals(operand)));
        if !starts.is_empty() {
            let is_usual = others.iter().any(|other| self.has_column(other));
            let place = if is_usual { Place::Usual } else { Place::Compared };
            self.places.extend(starts.into_iter().map(|start| (start, place)));
        }
    }

    /// Whether an expression reads a column, and has no subquery before it.
    fn has_column(&self, expr: &Expr) -> bool {
        let is_known = |path: &[ast::Ident]| !matches!(self.find(path), Ok(None));
        let found = walk::expressions(expr, |part| match part {
            Expr::Subquery(_) => ControlFlow::Break(false),
            Expr::Identifier(name) if is_known(std::slice::from_ref(name)) => {
                ControlFlow::Break(true)
            }
            Expr::CompoundIdentifier(path) if is_known(path) => ControlFlow::Break(true),
            _ => ControlFlow::Continue(()),
        });
        found == ControlFlow::Break(true)
    }

    fn report(&self, judge: &dyn QuoteJudge, string: &str, place: Place) {
        let visible = self.levels.iter().rev().filter(|level| !level.is_variable);
        let visible = visible.flat_map(|level| level.aliases.iter().chain(&level.columns));
        let mut visible = visible.filter(|named| named.is_named).peekable();
        if visible.peek().is_none() {
            return;
        }
        let others = judge.other_names(string, place);
        let names = || others.iter().map(String::as_str).chain([string]);
        if let Some(named) = visible.find(|named| names().any(|name| named.has_name(name))) {
            judge.note(string, &named.name, place);
        }
    }
}

/// The starts of the literals that make up an expression: itself, or the elements of a list.
fn literals(expr: &Expr) -> Vec<Location> {
    match expr {
        Expr::Value(literal) => vec![literal.span.start],
        Expr::Nested(inner) | Expr::Prefixed { value: inner, .. } => literals(inner),
        Expr::Cast { expr: array, .. } if matches!(**array, Expr::Array(_)) => literals(array),
        Expr::Array(ast::Array { elem: parts, .. })
        | Expr::Tuple(parts)
        | Expr::Struct { values: parts, .. } => parts.iter().flat_map(literals).collect(),
        _ => Vec::new(),
    }
}

/// The functions that compare their first argument with the others.
const COMPARING: [&str; 6] =
    ["ARRAY_INCLUDES", "ENDS_WITH", "NULLIF", "REGEXP_CONTAINS", "SEARCH", "STARTS_WITH"];

/// The operand of a comparison, and all that it is compared with.
fn compared(expr: &Expr) -> Option<(&Expr, Vec<&Expr>)> {
    use BinaryOperator as B;
    Some(match expr {
        Expr::BinaryOp {
            left,
            op:
                B::Eq
                | B::NotEq
                | B::Lt
                | B::LtEq
                | B::Gt
                | B::GtEq
                | B::PGRegexMatch
                | B::PGRegexNotMatch,
            right,
        }
        | Expr::In { expr: left, target: InTarget::Unnest(right), .. }
        | Expr::AnyOp { left, right, .. }
        | Expr::AllOp { left, right, .. }
        | Expr::Like { expr: left, pattern: right, .. }
        | Expr::ILike { expr: left, pattern: right, .. }
        | Expr::IsDistinctFrom(left, right)
        | Expr::IsNotDistinctFrom(left, right) => (left, vec![right]),
        Expr::Function(ast::Function {
            name, args: ast::FunctionArguments::List(list), ..
        }) if COMPARING.iter().any(|own| name.to_string().eq_ignore_ascii_case(own)) => {
            let mut arguments = list.args.iter().filter_map(|argument| match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)) => Some(argument),
                _ => None,
            });
            (arguments.next()?, arguments.collect())
        }
        Expr::In { expr, target: InTarget::List(list), .. } => (expr, list.iter().collect()),
        Expr::Between { expr, low, high, .. } => (expr, vec![low, high]),
        Expr::Case { operand: Some(operand), conditions, .. } => {
            (operand, conditions.iter().map(|when| &when.condition).collect())
        }
        Expr::IsNull(expr)
        | Expr::IsNotNull(expr)
        | Expr::In { expr, target: InTarget::Subquery(_), .. } => (expr, Vec::new()),
        _ => return None,
    })
}

/// The operands that are keys of JSON, or fields with an alias.
fn keys_and_fields(expr: &Expr) -> Vec<&Expr> {
    match expr {
        Expr::BinaryOp { op: BinaryOperator::Arrow | BinaryOperator::LongArrow, right, .. } => {
            vec![right]
        }
        Expr::BinaryOp { op: BinaryOperator::Custom(sign), right, .. } if sign == "->" => {
            vec![right]
        }
        Expr::CompoundFieldAccess { access_chain, .. } => {
            Vec::from_iter(access_chain.iter().filter_map(|step| match step {
                ast::AccessExpr::Subscript(ast::Subscript::Index { index }) => Some(index),
                _ => None,
            }))
        }
        Expr::Struct { values, .. } => Vec::from_iter(values.iter().filter_map(|value| {
            if let Expr::Named { expr, .. } = value { Some(&**expr) } else { None }
        })),
        Expr::Function(ast::Function {
            name, args: ast::FunctionArguments::List(list), ..
        }) if name.to_string().eq_ignore_ascii_case("JSON_OBJECT") => {
            Vec::from_iter(list.args.iter().step_by(2).filter_map(|key| match key {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(key)) => Some(key),
                _ => None,
            }))
        }
        _ => Vec::new(),
    }
}

/// The select list that names the columns of a query.
fn items_of(mut body: &ast::SetExpr) -> &[SelectItem] {
    loop {
        body = match body {
            ast::SetExpr::Select(select) => return &select.projection,
            ast::SetExpr::Query(query) => &query.body,
            ast::SetExpr::SetOperation { left, .. } => left,
            _ => return &[],
        };
    }
}
