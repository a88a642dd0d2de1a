//! Binds the clauses of one `SELECT` (B3).
//!
//! ```text
//! FROM ─ WHERE ─ keys ─ GROUP BY ─ HAVING ─ select list ─ DISTINCT ─ keys of ORDER BY
//! ```
//!
//! All clauses are first bound over the rows of `FROM`. If the query groups, each part that equals a
//! grouping key then becomes that key's column, and no other column of `FROM` may remain.

use super::query::ordinal;
use super::scope::{Level, Named};
use super::{Binder, Form, Output, Relation, TYPE_PARTS_MAX, is_same, refusal, refuse_if};
use engine::tree::{AggregateCall, Col, Expr, Rel, SortKey};
use scalar::Type;
use sqlparser::ast::{self, AccessExpr, Ident, SelectItem, SelectItemQualifiedWildcardKind};
use std::collections::BTreeSet;
use tables::Error;
use tables::internal::Result;

/// The clauses after `WHERE`, bound over the rows of `FROM`.
struct Clauses<'o> {
    outputs: Vec<Output>,
    /// The outputs that are not columns already.
    computed: Vec<(Col, Expr)>,
    keys: Vec<Expr>,
    having: Option<Expr>,
    order: Vec<(Expr, &'o ast::OrderByOptions)>,
}

/// What a `SELECT` has, apart from its clauses.
struct Shape<'s> {
    group_by: &'s [ast::Expr],
    is_distinct: bool,
    is_struct: bool,
}

fn shape(select: &ast::Select) -> Result<Shape<'_>> {
    use ast::ValueTableMode::{AsStruct, DistinctAsStruct};
    let ast::Select {
        select_token: _,
        top_before_distinct: _,
        window_before_qualify: _,
        projection,
        from: _,
        selection: _,
        having: _,
        optimizer_hints: _,
        distinct,
        value_table_mode,
        group_by: ast::GroupByExpr::Expressions(group_by, modifiers),
        select_modifiers: None,
        top: None,
        exclude: None,
        into: None,
        prewhere: None,
        qualify: None,
        lateral_views,
        connect_by,
        cluster_by,
        distribute_by,
        sort_by,
        named_window,
        flavor: ast::SelectFlavor::Standard,
    } = select
    else {
        return Err(refusal("this clause"));
    };
    let others = [lateral_views.len(), connect_by.len(), cluster_by.len(), distribute_by.len()];
    refuse_if(others.iter().sum::<usize>() + sort_by.len() + modifiers.len() > 0, "this clause")?;
    refuse_if(!named_window.is_empty(), "WINDOW")?;
    refuse_if(matches!(distinct, Some(ast::Distinct::On(_))), "DISTINCT ON")?;
    refuse_if(
        !matches!(value_table_mode, None | Some(AsStruct | DistinctAsStruct)),
        "SELECT AS VALUE",
    )?;
    refuse_if(projection.is_empty(), "an empty select list")?;
    let is_distinct =
        *distinct == Some(ast::Distinct::Distinct) || *value_table_mode == Some(DistinctAsStruct);
    Ok(Shape { group_by, is_distinct, is_struct: value_table_mode.is_some() })
}

impl Binder<'_> {
    /// Binds a `SELECT`, and the keys of its `ORDER BY`, which see its tables.
    pub(super) fn select(
        &mut self,
        select: &ast::Select,
        order: &[ast::OrderByExpr],
    ) -> Result<(Relation, Vec<SortKey>)> {
        let shape = shape(select)?;
        let first = self.next_column();
        let source = self.from(&select.from)?;
        let ((filter, mut clauses), level) = self.within(Level::of(source.names), |binder| {
            let filter =
                select.selection.as_ref().map(|of| binder.condition(of, "WHERE")).transpose()?;
            Ok((filter, binder.clauses(select, shape.group_by, order, first)?))
        })?;
        let mut rel = source.rel.filter(filter.map(Expr::conjuncts).unwrap_or_default());
        let calls = level.aggregates.unwrap_or_default();
        if !calls.is_empty() || !clauses.keys.is_empty() {
            rel = self.grouped(rel.map(level.computed), calls, &mut clauses, first)?;
        } else {
            refuse_if(clauses.having.is_some(), "HAVING without groups")?;
        }
        let Clauses { outputs, computed, mut order, .. } = clauses;
        for (key, _) in &mut order {
            replace(key, &computed);
        }
        rel = rel.map(computed);
        if shape.is_distinct {
            rel = distinct(rel, &outputs)?;
        }
        self.check_columns(order.iter().map(|(key, _)| key), &rel, first)?;
        let mut computed = Vec::new();
        let keys = self.sort_keys(order, first, &mut computed);
        Ok((Relation { rel: rel.map(computed), outputs, is_struct: shape.is_struct }, keys))
    }

    fn clauses<'o>(
        &mut self,
        select: &ast::Select,
        group_by: &[ast::Expr],
        order: &'o [ast::OrderByExpr],
        first: Col,
    ) -> Result<Clauses<'o>> {
        self.level().first = Some(first);
        self.level().aggregates = Some(Vec::new());
        let items = self.items(&select.projection)?;
        self.level().aliases = without_repeats(items.clone());
        let aggregates = self.level().aggregates.take();
        let mut keys = Vec::with_capacity(group_by.len());
        for key in group_by {
            keys.push(match ordinal(key, items.len())? {
                Some(index) => items[index].value.expr.clone(),
                None => self.expr(key)?.expr,
            });
        }
        self.level().aggregates = aggregates;
        let having = select.having.as_ref().map(|of| self.condition(of, "HAVING")).transpose()?;
        // An alias there is a copy of its expression.
        refuse_if(
            keys.iter().chain(&having).any(Expr::is_volatile),
            "a random value in GROUP BY or HAVING",
        )?;
        let mut computed = Vec::new();
        let outputs: Vec<Output> =
            items.into_iter().map(|item| self.output(item, first, &mut computed)).collect();
        self.level().aliases = aliases(&outputs);
        let order = self.order_by(order, &outputs)?;
        Ok(Clauses { outputs, computed, keys, having, order })
    }

    /// Gives an item of a select list its column. See [`column_for`](Self::column_for).
    pub(super) fn output(
        &mut self,
        item: Named,
        first: Col,
        computed: &mut Vec<(Col, Expr)>,
    ) -> Output {
        let Named { name, value, is_named, proto, .. } = item;
        let is_flexible = !matches!(value.form, Form::Fixed)
            && !value.expr.uses(|_| true)
            && !value.expr.is_volatile();
        let flexible = is_flexible.then(|| value.clone());
        let of = value.expr.of.clone();
        Output {
            column: self.column_for(value.expr, &name, first, computed),
            name,
            is_named,
            of,
            proto,
            flexible,
        }
    }

    /// Groups the rows, and makes the later clauses refer to the groups.
    fn grouped(
        &mut self,
        rows: Rel,
        calls: Vec<(Col, AggregateCall)>,
        clauses: &mut Clauses<'_>,
        first: Col,
    ) -> Result<Rel> {
        refuse_if(!clauses.keys.iter().all(|key| key.of.has_order()), "this key of GROUP BY")?;
        self.check_columns(&clauses.keys, &rows, first)?;
        let mut computed = Vec::new();
        let mut keys = Vec::new();
        for key in std::mem::take(&mut clauses.keys) {
            let column = self.column_for(key, "key", first, &mut computed);
            keys.extend((!keys.contains(&column)).then_some(column));
        }
        let Clauses { outputs, computed: items, having, order, .. } = clauses;
        let later =
            items.iter_mut().map(|(_, expr)| expr).chain(order.iter_mut().map(|(key, _)| key));
        later.chain(having.as_mut()).for_each(|expr| replace(expr, &computed));
        let rel = Rel::Aggregate { input: Box::new(rows.map(computed)), keys, calls };
        let is_computed = |output: &&Output| items.iter().any(|(own, _)| *own == output.column);
        let plain: Vec<Expr> =
            outputs.iter().filter(|of| !is_computed(of)).map(Output::expr).collect();
        self.check_columns(
            items.iter().map(|(_, expr)| expr).chain(&plain).chain(&*having),
            &rel,
            first,
        )?;
        Ok(rel.filter(having.take().map(Expr::conjuncts).unwrap_or_default()))
    }

    /// Checks that the expressions use only outer columns, and those that `rel` has.
    fn check_columns<'e>(
        &self,
        exprs: impl IntoIterator<Item = &'e Expr>,
        rel: &Rel,
        first: Col,
    ) -> Result<()> {
        let mut used = BTreeSet::new();
        exprs.into_iter().for_each(|expr| expr.each_column(&mut |column| _ = used.insert(column)));
        let available = if used.is_empty() { BTreeSet::new() } else { rel.columns() };
        let Some(missing) = used.range(first..).find(|column| !available.contains(column)) else {
            return Ok(());
        };
        let name = &self.names[missing.0 as usize];
        Err(Error::syntax(format!("`{name}` is neither grouped nor aggregated")))
    }

    /// Binds a select list, and expands its stars (B6).
    pub(super) fn items(&mut self, list: &[SelectItem]) -> Result<Vec<Named>> {
        let mut items = Vec::with_capacity(list.len());
        for item in list {
            match item {
                SelectItem::UnnamedExpr(expr) => items.push(self.item(expr, implicit_name(expr))?),
                SelectItem::ExprWithAlias { expr, alias } => {
                    items.push(self.item(expr, Some(alias))?)
                }
                SelectItem::Wildcard(options) => items.extend(self.star(None, options)?),
                SelectItem::QualifiedWildcard(
                    SelectItemQualifiedWildcardKind::ObjectName(name),
                    options,
                ) => {
                    items.extend(
                        self.star(Some(&crate::parse::expression::name_of(name)), options)?,
                    );
                }
                _ => return Err(refusal("this item of a select list")),
            }
        }
        Ok(items)
    }

    fn item(&mut self, expr: &ast::Expr, name: Option<&Ident>) -> Result<Named> {
        let value = self.expr(expr)?;
        refuse_if(parts_of(&value.expr.of) > TYPE_PARTS_MAX, "so large a STRUCT")?;
        let mut columns =
            self.levels.iter().flat_map(|level| &level.columns).filter(|of| of.proto.is_some());
        let proto = columns.find(|of| of.value.expr == value.expr).and_then(|of| of.proto.clone());
        let text = name.map_or_else(|| expr.to_string(), |name| name.value.clone());
        Ok(Named { is_named: name.is_some(), proto, ..Named::new("", &text, value) })
    }

    fn star(
        &mut self,
        table: Option<&str>,
        options: &ast::WildcardAdditionalOptions,
    ) -> Result<Vec<Named>> {
        let ast::WildcardAdditionalOptions {
            wildcard_token: _,
            opt_except,
            opt_replace,
            opt_ilike: None,
            opt_exclude: None,
            opt_rename: None,
            opt_alias: None,
        } = options
        else {
            return Err(refusal("this form of `*`"));
        };
        let Level { columns, takes_any_table, .. } = self.level();
        let is_meant = |of: &&Named| match table.filter(|_| !*takes_any_table) {
            Some(table) => is_same(&of.table, table),
            None => !of.needs_table,
        };
        // In `THEN RETURN`, `EXCEPT` and `REPLACE` may name a hidden column, and may leave none.
        let is_returned = *takes_any_table;
        let named = columns.iter().filter(is_meant).filter(|of| is_returned || !of.is_hidden);
        let mut items: Vec<Named> = named.cloned().collect();
        for name in opt_except
            .iter()
            .flat_map(|of| [&of.first_element].into_iter().chain(&of.additional_elements))
        {
            items.remove(self.position_in(&items, name)?);
        }
        for replaced in opt_replace.iter().flat_map(|of| &of.items) {
            let index = self.position_in(&items, &replaced.column_name)?;
            items[index] = self.item(&replaced.expr, Some(&Ident::new(&items[index].name)))?;
        }
        items.retain(|of| !of.is_hidden);
        refuse_if(items.is_empty() && !is_returned, "`*` without columns")?;
        items.iter().for_each(|item| self.note_use(item));
        Ok(items)
    }

    fn position_in(&self, items: &[Named], name: &Ident) -> Result<usize> {
        super::scope::only(items.iter().filter(|of| of.has_name(&name.value)), name)?;
        let found = items.iter().position(|of| of.has_name(&name.value));
        found.ok_or_else(|| self.unknown_column(std::slice::from_ref(name)))
    }
}

/// Counts the parts of a type, but stops soon after [`TYPE_PARTS_MAX`].
fn parts_of(of: &Type) -> usize {
    let mut open = vec![of];
    let mut count = 0;
    while count <= TYPE_PARTS_MAX
        && let Some(part) = open.pop()
    {
        count += 1;
        if let Type::Struct(fields) = part.element().unwrap_or(part) {
            open.extend(fields.iter().map(|field| &field.of));
        }
    }
    count
}

/// The name that GoogleSQL gives to an expression without an alias: that of its column or field.
pub fn implicit_name(expr: &ast::Expr) -> Option<&Ident> {
    match expr {
        ast::Expr::Identifier(name) => Some(name),
        ast::Expr::CompoundIdentifier(names) => names.last(),
        ast::Expr::Nested(inner) => implicit_name(inner),
        ast::Expr::CompoundFieldAccess { access_chain, .. } => match access_chain.last()? {
            AccessExpr::Dot(field) => implicit_name(field),
            AccessExpr::Subscript(_) => None,
        },
        _ => None,
    }
}

/// The names by which `ORDER BY` refers to outputs.
pub(super) fn aliases(outputs: &[Output]) -> Vec<Named> {
    let named = outputs.iter().filter(|output| output.is_named);
    without_repeats(named.map(|output| Named::new("", &output.name, output.expr())).collect())
}

/// `SELECT a, a … ORDER BY a` is not ambiguous.
fn without_repeats(mut names: Vec<Named>) -> Vec<Named> {
    names.sort_by_cached_key(|of| of.name.to_lowercase());
    names.dedup_by(|one, other| {
        is_same(&one.name, &other.name) && one.value.expr == other.value.expr
    });
    names.iter_mut().for_each(|of| of.needs_table = false);
    names
}

pub(super) fn distinct(rel: Rel, outputs: &[Output]) -> Result<Rel> {
    refuse_if(!outputs.iter().all(|output| output.of.has_order()), "DISTINCT for this type")?;
    let mut seen = BTreeSet::new();
    let keys = outputs.iter().map(|output| output.column).filter(|column| seen.insert(*column));
    Ok(Rel::Aggregate { input: Box::new(rel), keys: keys.collect(), calls: Vec::new() })
}

/// Replaces each part that is computed already by its column. Parts match by their bound form.
fn replace(expr: &mut Expr, computed: &[(Col, Expr)]) {
    match computed.iter().find(|(_, own)| own == expr && own.uses(|_| true) && !own.is_volatile()) {
        Some((column, _)) => *expr = Expr::column(*column, expr.of.clone()),
        None => expr.operands_mut().iter_mut().for_each(|operand| replace(operand, computed)),
    }
}
