//! Schema expressions, which are stored as text: defaults, generated columns, `CHECK` constraints
//! and views.

use super::dialect::GoogleSql;
use super::forms::{self, quoted_unit};
use super::variables::Visible;
use super::{expected, from_parser, paths, position};
use crate::syntax::aggregates::is_aggregate;
use crate::syntax::stored::{refuse_dropped, remove_dropped};
use crate::syntax::walk::{self, Node};
use sqlparser::ast::{
    AccessExpr, BinaryOperator, CastKind, DataType, Expr, FunctionArg, FunctionArgExpr,
    FunctionArguments, Ident, InTarget, ObjectName, Query, TableFactor, UnaryOperator,
    Value as Literal, ValueWithSpan, Visitor, VisitorMut,
};
use sqlparser::dialect::{Dialect, Precedence};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::ControlFlow;
use tables::Result;
use tables::catalog::Table;
use tables::change::Expression;
use tables::{Code, Error};

/// Functions that can return different results for the same arguments.
const VOLATILE: [&str; 9] = [
    "CURRENT_DATE",
    "CURRENT_TIME",
    "CURRENT_TIMESTAMP",
    "GENERATE_UUID",
    "GEN_RANDOM_UUID",
    "GET_NEXT_SEQUENCE_VALUE",
    "NEW_UUID",
    "PENDING_COMMIT_TIMESTAMP",
    "RAND",
];

/// Parses a parenthesised expression over the columns of one row.
pub(super) fn in_parentheses(parser: &mut Parser<'_>) -> Result<Expression> {
    of_one_row(parser).map(declared)
}

/// Converts an expression to the form in which a schema stores it.
pub(crate) fn declared(mut expr: Expr) -> Expression {
    let _: ControlFlow<()> = walk::expressions_mut(&mut expr, |part| {
        keep_written_zone(part);
        ControlFlow::Continue(())
    });
    Expression { columns: columns_of(&expr), ..Expression::new(text(expr)) }
}

/// In a stored `CAST(time AT TIME ZONE zone AS DATE)`, the default time zone overrides the written
/// one, and keys may depend on that. So a new expression calls `DATE` instead.
fn keep_written_zone(part: &mut Expr) {
    let Expr::Cast { kind, expr: time, data_type: DataType::Date, format: None, .. } = &*part
    else {
        return;
    };
    let mut inner = &**time;
    while let Expr::Nested(enclosed) = inner {
        inner = enclosed;
    }
    let name = match kind {
        CastKind::Cast => "DATE",
        CastKind::SafeCast | CastKind::TryCast => "SAFE.DATE",
        CastKind::DoubleColon => return,
    };
    if let Expr::AtTimeZone { time_zone, .. } = inner {
        *part = forms::call(name, vec![inner.clone(), (**time_zone).clone()]);
    }
}

/// Like [`in_parentheses`], but the expression must always give the same value for the same row.
/// Error messages use `owner` to say what the expression belongs to.
pub(super) fn deterministic(parser: &mut Parser<'_>, owner: &str) -> Result<Expression> {
    let location = position(parser.peek_token().span);
    of_one_row(parser).and_then(|expr| unchanging(expr, owner, location))
}

/// Parses the expression of an index. A call needs no parentheses around it.
pub(super) fn of_index(parser: &mut Parser<'_>) -> Result<Expression> {
    let location = position(parser.peek_token().span);
    let is_enclosed = parser.peek_token().token == Token::LParen;
    let expr = if is_enclosed { of_one_row(parser) } else { bare(parser) };
    unchanging(expr?, "an index", location)
}

/// Parses the value of a graph's property. Returns its text, and its name if it is a column.
pub(super) fn of_property(parser: &mut Parser<'_>) -> Result<(String, Option<String>)> {
    let location = position(parser.peek_token().span);
    let expr = above(parser, GoogleSql.prec_unknown())?;
    let column = if let Expr::Identifier(name) = &expr { Some(name.value.clone()) } else { None };
    Ok((unchanging(expr, "a property", location)?.text, column))
}

fn unchanging(expr: Expr, owner: &str, location: Option<tables::Position>) -> Result<Expression> {
    let found = walk::expressions(&expr, |part| {
        let Expr::Function(function) = part else { return ControlFlow::Continue(()) };
        let name = function.name.to_string().to_uppercase();
        if VOLATILE.contains(&name.trim_start_matches("SAFE.")) {
            ControlFlow::Break(name)
        } else {
            ControlFlow::Continue(())
        }
    });
    if let ControlFlow::Break(name) = found {
        let message =
            format!("{owner} cannot use {name}, because its result changes between calls");
        return Err(Error::new(Code::InvalidDefinition, message)
            .at(location)
            .with_hint("use it in the DEFAULT of a column"));
    }
    Ok(declared(expr))
}

/// Like [`in_parentheses`], but returns the syntax tree.
pub(super) fn of_one_row(parser: &mut Parser<'_>) -> Result<Expr> {
    if !parser.consume_token(&Token::LParen) {
        return Err(expected(parser, "`(` and an expression"));
    }
    let expr = above(parser, GoogleSql.prec_unknown())?;
    if !parser.consume_token(&Token::RParen) {
        return Err(expected(parser, "`)` after the expression"));
    }
    Ok(expr)
}

/// Like [`of_one_row`], without parentheses. The expression ends before a `NOT NULL`.
pub(super) fn bare(parser: &mut Parser<'_>) -> Result<Expr> {
    above(parser, GoogleSql.prec_value(Precedence::Is))
}

/// Parses an expression over one row, whose operators have more than this precedence.
fn above(parser: &mut Parser<'_>, precedence: u8) -> Result<Expr> {
    let location = position(parser.peek_token().span);
    let mut expr = parser.parse_subexpr(precedence).map_err(from_parser)?;
    crate::syntax::chains::shorten(&mut expr)?;
    paths::resolve(&mut expr);
    check(&expr)
        .and_then(|()| refuse_dropped(&mut expr, tables::catalog::Dialect::GoogleSql))
        .map_err(|error| error.at(location))?;
    Ok(expr)
}

/// Refuses subqueries, aggregate and window functions, and parameters, because the expression must
/// depend on one row only.
fn check(expr: &Expr) -> Result<()> {
    let refused = walk::expressions(expr, |part| match part {
        Expr::Subquery(_)
        | Expr::Exists { .. }
        | Expr::In { target: InTarget::Subquery(_), .. } => ControlFlow::Break("a subquery"),
        Expr::Function(function) if matches!(function.args, FunctionArguments::Subquery(_)) => {
            ControlFlow::Break("a subquery")
        }
        Expr::Function(function) if function.over.is_some() => {
            ControlFlow::Break("a window function")
        }
        Expr::Function(_) if is_aggregate(part) => ControlFlow::Break("an aggregate function"),
        Expr::Value(value) if matches!(value.value, Literal::Placeholder(_)) => {
            ControlFlow::Break("a parameter")
        }
        _ => ControlFlow::Continue(()),
    });
    match refused {
        ControlFlow::Break(what) => {
            let message = format!("{what} is not allowed in an expression of the schema");
            Err(Error::new(Code::NotAllowed, message))
        }
        ControlFlow::Continue(()) => Ok(()),
    }
}

/// Removes the name of a table before its columns in a stored text, because that name can change.
pub(crate) fn without_table(stored: &str, table: &Table) -> Result<String> {
    let mut expr = super::stored(stored)?;
    let mut visitor = Qualifiers { table, variables: Visible::default(), has_removed: false };
    let _ = walk::visit_mut(&mut expr, &mut visitor);
    Ok(if visitor.has_removed { text(expr) } else { stored.to_owned() })
}

struct Qualifiers<'t> {
    table: &'t Table,
    variables: Visible,
    has_removed: bool,
}

impl Qualifiers<'_> {
    /// Whether these names are the table and one of its columns, and `column` alone means the same.
    fn is_redundant(&self, path: &[Ident], column: &Ident) -> bool {
        let mut pairs = path.iter().rev().zip(self.table.name().rsplit('.'));
        let is_free =
            |name: &Ident| !self.variables.has(name) && self.table.column(&name.value).is_err();
        path.iter().all(is_free)
            && pairs.all(|(written, own)| written.value.eq_ignore_ascii_case(own))
            && !self.variables.has(column)
            && self.table.column(&column.value).is_ok()
    }
}

impl VisitorMut for Qualifiers<'_> {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        self.variables.enter(expr);
        match expr {
            Expr::CompoundIdentifier(parts) => {
                let count = (1..parts.len().min(3))
                    .find(|count| self.is_redundant(&parts[..*count], &parts[*count]));
                if let Some(count) = count {
                    parts.drain(..count);
                    self.has_removed = true;
                }
            }
            Expr::CompoundFieldAccess { root, access_chain } => {
                if let (Expr::Identifier(first), [AccessExpr::Dot(Expr::Identifier(column)), ..]) =
                    (&**root, &access_chain[..])
                    && self.is_redundant(std::slice::from_ref(first), column)
                {
                    **root = Expr::Identifier(column.clone());
                    access_chain.remove(0);
                    self.has_removed = true;
                }
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        self.variables.leave(expr);
        ControlFlow::Continue(())
    }
}

/// Returns the names of the columns in an expression. A dotted name keeps its first two parts.
fn columns_of(expr: &Expr) -> Vec<String> {
    let mut found = Names::default();
    let _ = walk::visit(expr, &mut found);
    let Names { mut names, words, .. } = found;
    for word in words {
        if let Some(index) = names.iter().position(|name| *name == word) {
            names.remove(index);
        }
    }
    names
}

/// Collects the names in an expression, except those of variables.
#[derive(Default)]
struct Names {
    names: Vec<String>,
    /// Units and JSON members, which the parser reads as column names.
    words: Vec<String>,
    variables: Visible,
}

impl Visitor for Names {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        self.variables.enter(expr);
        let is_free = |name: &&Ident| !self.variables.has(name);
        match expr {
            Expr::Identifier(name) if is_free(&name) => self.names.push(name.value.clone()),
            Expr::CompoundIdentifier(parts) if parts.first().as_ref().is_some_and(is_free) => {
                let first: Vec<&str> = parts.iter().take(2).map(|part| &part.value[..]).collect();
                self.names.push(first.join("."));
            }
            Expr::CompoundFieldAccess { access_chain, .. } => {
                let members = access_chain.iter().filter_map(|step| match step {
                    AccessExpr::Dot(Expr::Identifier(member)) => Some(member),
                    _ => None,
                });
                self.words.extend(members.filter(is_free).map(|member| member.value.clone()));
            }
            Expr::Function(function) => {
                let unit = unit_of(&function.name, &function.args);
                self.words.extend(unit.filter(is_free).map(|unit| unit.value.clone()));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        self.variables.leave(expr);
        ControlFlow::Continue(())
    }
}

/// Returns the argument of a call that is a time unit, such as `DAY` in `DATE_TRUNC(d, DAY)` or
/// `MONDAY` in `WEEK(MONDAY)`, or a normal form such as `NFKC`. The parser reads such an argument
/// as a column name.
pub(crate) fn unit_of<'a>(name: &ObjectName, args: &'a FunctionArguments) -> Option<&'a Ident> {
    let FunctionArguments::List(list) = args else { return None };
    let name = name.to_string().to_lowercase();
    let has_quoted_unit = matches!(list.args.first()?,
        FunctionArg::Unnamed(FunctionArgExpr::Expr(first)) if quoted_unit(first).is_some());
    let index = match name.trim_start_matches("safe.") {
        "date_trunc" if has_quoted_unit => return None,
        "date_diff" | "timestamp_diff" => 2,
        "date_trunc" | "timestamp_trunc" | "last_day" => 1,
        "normalize" | "normalize_and_casefold" => 1,
        "week" => 0,
        _ => return None,
    };
    match list.args.get(index)? {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Identifier(unit))) => Some(unit),
        _ => None,
    }
}

/// A stored expression or query without the clauses that a statement may not have, if it has any.
pub fn without_dropped(stored: &str) -> Option<String> {
    let mut enclosed = super::generated(&format!("({stored}\n)")).ok()?;
    remove_dropped(&mut enclosed, tables::catalog::Dialect::GoogleSql)?;
    escape(&mut enclosed);
    match enclosed {
        Expr::Subquery(query) => Some(query.to_string()),
        Expr::Nested(expr) => Some(expr.to_string()),
        _ => None,
    }
}

/// Formats an expression so that it can be parsed again.
fn text(mut expr: Expr) -> String {
    escape(&mut expr);
    expr.to_string()
}

/// Changes a tree so that its printed text parses to the same expression. It changes nothing else,
/// because `ALTER COLUMN` compares the text with one that an older release may have stored.
fn escape(part: &mut dyn Node) {
    let _ = walk::visit_mut(part, &mut Escapes);
}

struct Escapes;

impl VisitorMut for Escapes {
    type Break = ();

    /// `Display` doubles a quote, but that is wrong at the start, and after a quote or a backslash.
    fn pre_visit_value(&mut self, value: &mut ValueWithSpan) -> ControlFlow<()> {
        if let Literal::SingleQuotedString(text) = &mut value.value {
            *text = text.replace('\\', r"\\");
            if text.starts_with('\'') || text.contains("''") || text.contains(r"\'") {
                *text = text.replace('\'', r"\'");
            }
        }
        ControlFlow::Continue(())
    }

    /// `~~` would be one operator, and `--` would start a comment.
    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if let Expr::UnaryOp { op, expr: operand } = expr
            && matches!(op, UnaryOperator::Minus | UnaryOperator::BitwiseNot)
            && matches!(&**operand, Expr::UnaryOp { op: inner, .. } if inner == op)
        {
            let inner = std::mem::replace(&mut **operand, Expr::Tuple(Vec::new()));
            **operand = Expr::Nested(Box::new(inner));
        }
        // See `regroup_stored`.
        if let Expr::BinaryOp { left, op, .. } = expr
            && is_product(op)
            && last_complemented(left).is_some()
        {
            **left = Expr::Nested(take(left));
        }
        escape_members(expr);
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        Signs.post_visit_expr(expr)
    }
}

/// `Display` may put a space after a sign, but stored texts and the names of columns have none.
struct Signs;

impl VisitorMut for Signs {
    type Break = ();

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if let Expr::UnaryOp {
            op: op @ (UnaryOperator::Minus | UnaryOperator::BitwiseNot),
            expr: operand,
        } = expr
        {
            *expr = Expr::Identifier(Ident::new(format!("{op}{operand}")));
        }
        ControlFlow::Continue(())
    }
}

/// The name of a column that has this value and no alias. A stored view may refer to it.
pub(crate) fn column_name(expr: &Expr) -> String {
    let mut expr = expr.clone();
    let _ = walk::visit_mut(&mut expr, &mut Signs);
    super::hints::unmarked(&expr.to_string())
}

/// Reads a stored `~a * b` as `~(a * b)`, like the releases that wrote it, because keys may depend
/// on it. Newer texts have parentheses there.
pub fn regroup_stored(stored: &mut Expr) {
    let _: ControlFlow<()> = walk::expressions_mut(stored, |expr| {
        if let Expr::BinaryOp { left, op, right } = expr
            && is_product(op)
            && let Some(operand) = last_complemented(left)
        {
            *operand = Expr::BinaryOp { left: take(operand), op: op.clone(), right: take(right) };
            *expr = *take(left);
        }
        ControlFlow::Continue(())
    });
}

fn is_product(operator: &BinaryOperator) -> bool {
    use BinaryOperator::{Divide, Modulo, Multiply, StringConcat};
    matches!(operator, Multiply | Divide | Modulo | StringConcat)
}

/// The operand of the last `~` that reaches to the end of an expression.
fn last_complemented(expr: &mut Expr) -> Option<&mut Expr> {
    let (last, is_complement) = match expr {
        Expr::UnaryOp { op, expr } => (&mut **expr, *op == UnaryOperator::BitwiseNot),
        Expr::BinaryOp { right, .. } => (&mut **right, false),
        _ => return None,
    };
    if is_complement && !ends_in_complement(last) { Some(last) } else { last_complemented(last) }
}

fn ends_in_complement(expr: &Expr) -> bool {
    match expr {
        Expr::UnaryOp { op: UnaryOperator::BitwiseNot, .. } => true,
        Expr::UnaryOp { expr, .. } | Expr::BinaryOp { right: expr, .. } => ends_in_complement(expr),
        _ => false,
    }
}

fn take(expr: &mut Expr) -> Box<Expr> {
    Box::new(std::mem::replace(expr, Expr::Tuple(Vec::new())))
}

/// The name of a JSON member can contain a backslash too.
fn escape_members(expr: &mut Expr) {
    let double = |name: &mut Ident| name.value = name.value.replace('\\', "\\\\");
    match expr {
        Expr::CompoundIdentifier(names) => names.iter_mut().skip(1).for_each(double),
        Expr::CompoundFieldAccess { access_chain, .. } => {
            for step in access_chain {
                if let AccessExpr::Dot(Expr::Identifier(name)) = step {
                    double(name);
                }
            }
        }
        _ => {}
    }
}

/// A view's query text, with the names that it uses.
pub(super) struct StoredQuery {
    pub text: String,
    /// The tables and views that the query reads.
    pub tables: Vec<String>,
    /// The names used in the query's expressions, such as column names, in lower case.
    pub names: Vec<String>,
}

/// Converts a view's query or a function's body to text, and collects the names that it uses.
pub(super) fn stored(mut query: impl Node + Display) -> Result<StoredQuery> {
    refuse_dropped(&mut query, tables::catalog::Dialect::GoogleSql)?;
    let mut sources = Sources::default();
    let _ = walk::visit(&query, &mut sources);
    escape(&mut query);
    let Sources { tables, names, .. } = sources;
    let tables = tables.into_iter().collect();
    let names = names.into_iter().collect();
    Ok(StoredQuery { text: query.to_string(), tables, names })
}

/// Collects the tables and names that a query uses.
#[derive(Default)]
struct Sources {
    tables: BTreeSet<String>,
    names: BTreeSet<String>,
    /// The names that the enclosing `WITH` clauses define.
    with: Vec<BTreeSet<String>>,
}

impl Visitor for Sources {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        self.with.push(with_names(query));
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.with.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, table: &TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, args: None, .. } = table {
            let name = name_of(name);
            if !self.with.iter().any(|with| with.contains(&name.to_lowercase())) {
                self.tables.insert(name);
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        match expr {
            Expr::Identifier(name) => drop(self.names.insert(name.value.to_lowercase())),
            Expr::CompoundIdentifier(parts) => {
                self.names.extend(parts.iter().map(|part| part.value.to_lowercase()));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// The names that a query defines with `WITH`, in lower case.
pub fn with_names(query: &Query) -> BTreeSet<String> {
    let all = query.with.iter().flat_map(|with| &with.cte_tables);
    all.map(|table| table.alias.name.value.to_lowercase()).collect()
}

/// A table's name, qualified with its schema if it has one, as in `sales.leads`.
pub fn name_of(name: &ObjectName) -> String {
    let parts = name.0.iter().filter_map(|part| part.as_ident());
    let parts = parts.map(|part| super::hints::split(&part.value).0);
    parts.collect::<Vec<&str>>().join(".")
}
