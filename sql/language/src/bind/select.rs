//! Binds the clauses of one `SELECT` (B3).
//!
//! ```text
//! FROM ─ WHERE ─ GROUP BY ─ HAVING ─ windows ─ QUALIFY ─ select list ─ DISTINCT ─ keys of ORDER BY
//! ```
//!
//! All clauses are first bound over the rows of `FROM`. If the query groups, each part that equals a
//! grouping key then becomes that key's column, and no other column of `FROM` may remain.

use super::aggregate::counts_table;
use super::from::Source;
use super::grouping_sets::Sets;
use super::items::without_repeats;
use super::query::{Key, before_sort, positions};
use super::scope::{Level, Locals, Named};
use super::window::Windows;
use super::{Binder, Output, Relation, is_same, refusal, refuse_if};
use crate::plants;
use engine::tree::{Col, Expr, Rel, SortKey, Window, WindowCall, WindowFunction};
use proto::plant::has_fault;
use scalar::Type;
use scalar::order::Comparison;
use sqlparser::ast::{self, SelectItem, ValueTableMode};
use std::collections::BTreeSet;
use tables::Error;
use tables::Result;
use tables::postgres::SqlState;

/// The most columns of a result. A batch of rows is not counted as memory, and grows with them.
const COLUMNS_MAX: usize = 4_096;

/// The clauses of a `SELECT` after `FROM`, as they are written.
pub(super) struct Shape<'s> {
    pub items: &'s [SelectItem],
    pub filter: Option<&'s ast::Expr>,
    pub group_by: GroupBy<'s>,
    pub having: Option<&'s ast::Expr>,
    pub windows: &'s [ast::NamedWindowDefinition],
    pub qualify: Option<&'s ast::Expr>,
    pub distinct: Option<&'s ast::Distinct>,
    pub mode: Option<ValueTableMode>,
}

#[derive(Clone, Copy)]
pub(super) enum GroupBy<'s> {
    Keys(&'s [ast::Expr]),
    /// All items without an aggregate.
    All,
    /// This number of leading items.
    First(usize),
}

/// The clauses after `WHERE`, bound over the rows of `FROM`.
#[derive(Default)]
pub(super) struct Clauses<'o> {
    /// The keys of `GROUP BY`. `computed_keys` defines those that are not plain columns.
    pub keys: Vec<(Col, Type)>,
    /// The grouping sets. A plain `GROUP BY` has one, with all keys.
    pub sets: Vec<BTreeSet<Col>>,
    pub computed_keys: Vec<(Col, Expr)>,
    /// The random items, which `HAVING` and `QUALIFY` must not compute again.
    pub drawn: Vec<(Col, Expr)>,
    pub having: Option<Expr>,
    pub qualify: Option<Expr>,
    pub outputs: Vec<Output>,
    /// The expressions of the outputs that are not plain columns.
    pub computed: Vec<(Col, Expr)>,
    pub distinct_on: Vec<Expr>,
    pub order: Vec<Key<'o>>,
}

impl<'s> Shape<'s> {
    pub fn of_items(items: &'s [SelectItem]) -> Shape<'s> {
        Shape {
            items,
            filter: None,
            group_by: GroupBy::Keys(&[]),
            having: None,
            windows: &[],
            qualify: None,
            distinct: None,
            mode: None,
        }
    }

    /// Also returns the `FROM` clause.
    fn of(
        select: &'s ast::Select,
        may_be_empty: bool,
    ) -> Result<(Shape<'s>, &'s [ast::TableWithJoins])> {
        let ast::Select {
            select_token: _,
            top_before_distinct: _,
            window_before_qualify: _,
            optimizer_hints: _,
            from,
            projection,
            selection,
            group_by,
            having,
            named_window,
            qualify,
            distinct,
            value_table_mode,
            select_modifiers: None,
            top: None,
            exclude: None,
            into: None,
            prewhere: None,
            lateral_views,
            connect_by,
            cluster_by,
            distribute_by,
            sort_by,
            flavor,
        } = select
        else {
            return Err(refusal("this form of SELECT"));
        };
        let others = [lateral_views.len(), connect_by.len(), cluster_by.len(), distribute_by.len()];
        refuse_if(others.iter().sum::<usize>() + sort_by.len() > 0, "this form of SELECT")?;
        if projection.is_empty() && *flavor != ast::SelectFlavor::FromFirstNoSelect && !may_be_empty
        {
            return Err(Error::syntax("the select list is empty"));
        }
        let (group_by, modifiers) = match group_by {
            ast::GroupByExpr::All(modifiers) => (GroupBy::All, modifiers),
            ast::GroupByExpr::Expressions(keys, modifiers) => (GroupBy::Keys(keys), modifiers),
        };
        refuse_if(!modifiers.is_empty(), "this form of GROUP BY")?;
        let shape = Shape {
            items: projection,
            filter: selection.as_ref(),
            group_by,
            having: having.as_ref(),
            windows: named_window,
            qualify: qualify.as_ref(),
            distinct: distinct.as_ref(),
            mode: *value_table_mode,
        };
        Ok((shape, from))
    }

    fn is_distinct(&self) -> bool {
        use ValueTableMode::{DistinctAsStruct, DistinctAsValue};
        self.distinct == Some(&ast::Distinct::Distinct)
            || matches!(self.mode, Some(DistinctAsStruct | DistinctAsValue))
    }
}

impl Binder<'_> {
    /// Binds a `SELECT`, and the keys of its `ORDER BY`, which see its tables.
    pub(super) fn select(
        &mut self,
        select: &ast::Select,
        order: &[ast::OrderByExpr],
    ) -> Result<(Relation, Vec<SortKey>)> {
        let all = [SelectItem::Wildcard(Default::default())];
        let (mut shape, from) = Shape::of(select, self.dialect.rules().has_standard_tables)?;
        if select.flavor == ast::SelectFlavor::FromFirstNoSelect {
            shape.items = &all;
        }
        let first = self.next_column();
        let has_joins = from.iter().any(|item| !item.joins.is_empty());
        self.counts_tables |= has_joins && counts_table(select, order);
        let mut source = self.from(from)?;
        if let GroupBy::Keys(keys) = shape.group_by
            && Sets::of(keys)?.sets.len() > 1
        {
            source = self.with_own_columns(source);
        }
        let is_faulty = has_fault(plants::WITH_IS_OUTER);
        let locals = if is_faulty { Locals::since(first) } else { self.locals(&source.rel) };
        self.select_from(source, &locals, &shape, order)
    }

    pub(super) fn select_from(
        &mut self,
        source: Source,
        locals: &Locals,
        shape: &Shape<'_>,
        order: &[ast::OrderByExpr],
    ) -> Result<(Relation, Vec<SortKey>)> {
        let level = Level { locals: locals.clone(), ..Level::of(source.names) };
        let ((filter, mut clauses), mut level) = self.within(level, |binder| {
            let filter =
                shape.filter.map(|filter| binder.condition(filter, "WHERE")).transpose()?;
            Ok((filter, binder.clauses(shape, order)?))
        })?;
        if clauses.outputs.len() > COLUMNS_MAX {
            let message = format!("a query returns over {COLUMNS_MAX} columns");
            return Err(SqlState::TooManyColumns.error(message));
        }
        let mut rel = before_sort(source.rel, order).filter(conditions(filter));
        let mut windows = level.windows.take().unwrap_or_default();
        let has_groups = !matches!(shape.group_by, GroupBy::Keys([]))
            || !level.groupings.is_empty()
            || shape.having.is_some() && self.dialect.rules().has_standard_groups;
        if has_groups || level.aggregates.as_ref().is_some_and(|calls| !calls.is_empty()) {
            rel = self.grouped(rel, &mut level, &mut windows, &mut clauses)?;
        } else if clauses.having.is_some() {
            return Err(Error::syntax("HAVING needs GROUP BY or an aggregate function"));
        }
        let Clauses {
            drawn, having, qualify, outputs, mut computed, distinct_on, mut order, ..
        } = clauses;
        rel = rel.map(drawn).filter(conditions(having)).map(std::mem::take(&mut windows.computed));
        rel = windows.over(rel).filter(conditions(qualify));
        order.iter_mut().for_each(|(key, _)| replace(key, &computed));
        let mut arrays = level.arrays.unwrap_or_default();
        let [late_arrays, late] = if self.environment.postgres.is_some()
            && !distinct_on.is_empty()
            && !order.is_empty()
        {
            let keys = order.iter().map(|(key, _)| key).chain(&distinct_on);
            take_late(keys, &mut arrays, &mut computed)
        } else {
            [Vec::new(), Vec::new()]
        };
        rel = self.zipped(rel, arrays).map(computed);
        if shape.is_distinct() {
            rel = self.distinct(rel, &outputs)?;
            let keys = order.iter().map(|(key, _)| key);
            self.check_columns(keys, &rel, locals, "of ORDER BY must appear in SELECT DISTINCT")
                .map_err(|error| error.with_state(SqlState::InvalidColumnReference))?;
        }
        let mut computed = Vec::new();
        let keys = self.sort_keys(order, locals, &mut computed);
        let rel = self.first_of_each(rel.map(computed), distinct_on, &keys, locals);
        let rel = self.zipped(rel, late_arrays).map(late);
        Ok((self.in_mode(Relation { rel, outputs, is_value: false }, shape.mode)?, keys))
    }

    fn clauses<'o>(
        &mut self,
        shape: &Shape<'_>,
        order: &'o [ast::OrderByExpr],
    ) -> Result<Clauses<'o>> {
        let (mut clauses, case, is_stored) = (Clauses::default(), self.case(), self.view.is_some());
        let level = self.level();
        let locals = &level.locals.clone();
        level.aggregates = Some(Vec::new());
        level.windows = Some(Windows::new(shape.windows, case, is_stored)?);
        level.arrays = Some(Vec::new());
        level.subqueries = (!matches!(shape.group_by, GroupBy::Keys([]))).then(Vec::new);
        let mut items = self.items(shape.items)?;
        // Without visible aliases, a key of `GROUP BY` repeats the set-returning call of its item.
        let has_aliases = self.dialect.rules().has_visible_aliases;
        let arrays = self.level().arrays.take_if(|_| has_aliases);
        self.group_keys(shape.group_by, &mut items, &mut clauses)?;
        if shape.having.is_some() || shape.qualify.is_some() {
            self.draw(&mut items, &mut clauses.drawn);
        }
        if has_aliases {
            self.level().items = without_repeats(items.clone());
        }
        clauses.having =
            shape.having.map(|having| self.having(having, shape.group_by)).transpose()?;
        clauses.qualify =
            shape.qualify.map(|qualify| self.qualify(qualify, shape.group_by)).transpose()?;
        let output = |item| self.output(item, locals, &mut clauses.computed);
        clauses.outputs = items.into_iter().map(output).collect();
        self.level().aliases = self.aliases(&clauses.outputs);
        let positions = positions(&clauses.outputs);
        if let Some(ast::Distinct::On(keys)) = shape.distinct {
            for key in keys {
                let listed = if has_aliases {
                    None
                } else {
                    self.listed_key("DISTINCT ON", key, &positions)?
                };
                let key = listed.map_or_else(|| self.expr(key).map(|key| key.expr), Ok)?;
                self.check_sortable("DISTINCT ON", &key.data_type)?;
                clauses.distinct_on.push(key);
            }
        }
        clauses.order = self.order_by(order, Some(&positions))?;
        self.level().arrays = arrays.or(self.level().arrays.take());
        Ok(clauses)
    }

    /// Gives each key of `GROUP BY` a column. An item that is a key gets that column as its value.
    fn group_keys(
        &mut self,
        group_by: GroupBy<'_>,
        items: &mut [Named],
        clauses: &mut Clauses<'_>,
    ) -> Result<()> {
        let level = self.level();
        let locals = &level.locals.clone();
        let is_plain = |expr: &Expr| !level.is_aggregated(expr) && !level.is_windowed(expr);
        let plain = items.iter().filter(|item| is_plain(&item.value.expr)).cloned();
        let plain: Vec<Named> = plain.collect();
        let hidden = (level.aggregates.take(), level.windows.take());
        let values = |items: &[Named]| items.iter().map(|item| item.value.expr.clone()).collect();
        let mut sets = None;
        let keys: Vec<Expr> = match group_by {
            GroupBy::All => {
                // A pattern can declare an element of an enclosing query again.
                let own =
                    level.columns.iter().flat_map(|named| super::graph::columns_of(&named.value));
                let own = Vec::from_iter(own);
                let is_own = |column: Col| locals.contains(column) || own.contains(&column);
                let is_key = |item: &Named| item.value.expr.uses(is_own);
                values(&plain.into_iter().filter(is_key).collect::<Vec<_>>())
            }
            GroupBy::First(count) => values(&items[..count]),
            GroupBy::Keys(written) => {
                let (written, mut aliases) = (Sets::of(written)?, without_repeats(plain));
                if written.has_keyword {
                    // In `COALESCE(x, 'all') AS x … GROUP BY ROLLUP (x)`, the key is the column.
                    aliases.retain(|alias| {
                        !level.columns.iter().any(|column| column.has_name(&alias.name))
                    });
                }
                let key = |key: &ast::Expr| self.group_key(key, items, &aliases);
                sets = Some(written.sets);
                written.keys.into_iter().map(key).collect::<Result<_>>()?
            }
        };
        (self.level().aggregates, self.level().windows) = hidden;
        let sets = sets.unwrap_or_else(|| vec![(0..keys.len()).collect()]);
        let mut columns = Vec::new();
        for key in keys {
            self.check_sortable("GROUP BY", &key.data_type)?;
            if self.level().is_aggregated(&key) || self.level().is_windowed(&key) {
                return Err(Error::syntax("GROUP BY cannot use an aggregate or window function")
                    .with_state(SqlState::GroupingError));
            }
            let needs_column = key.is_volatile() || sets.len() > 1 && !key.uses(|_| true);
            let drawn = items.iter_mut().find(|item| needs_column && item.value.expr == key);
            let data_type = key.data_type.clone();
            let column = self.column_for(key, "key", locals, &mut clauses.computed_keys);
            drawn
                .into_iter()
                .for_each(|item| item.value = Expr::column(column, data_type.clone()).into());
            clauses.keys.extend((!columns.contains(&column)).then_some((column, data_type)));
            columns.push(column);
        }
        clauses.sets = sets.iter().map(|set| set.iter().map(|at| columns[*at]).collect()).collect();
        Ok(())
    }

    /// A visible alias hides a column only if it is the whole key. Any other never does.
    fn group_key(&mut self, key: &ast::Expr, items: &[Named], aliases: &[Named]) -> Result<Expr> {
        let (case, has_aliases) = (self.case(), self.dialect.rules().has_visible_aliases);
        let is_column = matches!(key, ast::Expr::Identifier(name)
            if self.level().columns.iter().any(|column| column.is_called(&name.value, case)));
        if !is_column && let Some(item) = self.listed_key("GROUP BY", key, items)? {
            return Ok(item);
        }
        let aliases = if has_aliases { aliases } else { &[] };
        let level = self.level();
        let is_visible = |alias: &&Named| match key {
            ast::Expr::Identifier(name) => alias.has_name(&name.value),
            _ => !level.columns.iter().any(|column| column.has_name(&alias.name)),
        };
        level.aliases = aliases.iter().filter(is_visible).cloned().collect();
        Ok(self.expr(key)?.expr)
    }

    /// Gives random items their columns early, because an alias is a copy of its expression.
    fn draw(&mut self, items: &mut [Named], drawn: &mut Vec<(Col, Expr)>) {
        for Named { name, value, .. } in
            items.iter_mut().filter(|item| item.value.expr.is_volatile())
        {
            if !self.level().is_windowed(&value.expr) {
                let column = Expr::column(self.new_column(name), value.expr.data_type.clone());
                drawn.extend(column.as_column().map(|id| (id, value.expr.clone())));
                *value = column.into();
            }
        }
    }

    /// In `SELECT SUM(x) AS x … GROUP BY x HAVING x > 0`, the name still means the column. The same
    /// holds for a key of a grouping set.
    fn having(&mut self, condition: &ast::Expr, group_by: GroupBy<'_>) -> Result<Expr> {
        let Sets { keys, has_keyword, .. } =
            Sets::of(if let GroupBy::Keys(keys) = group_by { keys } else { &[] })?;
        let is_key = |name: &str| {
            keys.iter().any(
                |key| matches!(key, ast::Expr::Identifier(ident) if is_same(&ident.value, name)),
            )
        };
        let level = self.level();
        let is_visible = |item: &&Named| {
            let is_hidden = level.is_aggregated(&item.value.expr)
                || has_keyword && level.columns.iter().any(|column| column.has_name(&item.name));
            !(is_hidden && is_key(&item.name) || level.is_windowed(&item.value.expr))
        };
        level.aliases = level.items.iter().filter(is_visible).cloned().collect();
        let windows = level.windows.take();
        let condition = self.condition(condition, "HAVING")?;
        self.level().windows = windows;
        Ok(condition)
    }

    /// Binds `QUALIFY`. Without `GROUP BY`, a column hides an alias of the same name, unless the
    /// aliased item has an aggregate or a window function.
    fn qualify(&mut self, condition: &ast::Expr, group_by: GroupBy<'_>) -> Result<Expr> {
        let level = self.level();
        let is_visible = |item: &&Named| {
            !matches!(group_by, GroupBy::Keys([]))
                || !item.is_alias
                || level.is_aggregated(&item.value.expr)
                || level.is_windowed(&item.value.expr)
                || !level.columns.iter().any(|column| column.has_name(&item.name))
        };
        level.aliases = level.items.iter().filter(is_visible).cloned().collect();
        let items = std::mem::replace(&mut level.items, level.aliases.clone());
        let condition = self.condition(condition, "QUALIFY")?;
        self.level().items = items;
        if self.level().windows.iter().all(|windows| windows.all.is_empty()) {
            return Err(Error::syntax("QUALIFY needs a window function"));
        }
        Ok(condition)
    }

    /// Groups the rows, and makes the later clauses refer to the groups.
    fn grouped(
        &mut self,
        mut rows: Rel,
        level: &mut Level,
        windows: &mut Windows,
        clauses: &mut Clauses<'_>,
    ) -> Result<Rel> {
        let Clauses {
            keys, computed_keys, drawn, sets, having, qualify, outputs, computed, ..
        } = clauses;
        let mut arrays = level.arrays.take().unwrap_or_default();
        let is_grouped = |key: &Vec<Col>| {
            key.iter().all(|part| {
                keys.iter().any(|(column, _)| column == part)
                    && sets.iter().all(|set| set.contains(part))
            })
        };
        let determined =
            self.dependencies.iter().filter(|(key, _)| !key.is_empty() && is_grouped(key));
        let determined =
            Vec::from_iter(determined.flat_map(|(_, all)| all).map(|(column, _)| *column));
        let is_key = |column: Col| {
            keys.iter().any(|(key, _)| *key == column)
                || computed_keys.iter().any(|(_, expr)| expr.uses(|used| used == column))
        };
        if arrays.iter().any(|(element, _)| is_key(*element)) {
            rows = self.zipped(rows, std::mem::take(&mut arrays));
        }
        let lists = [drawn, &mut windows.computed, &mut arrays, computed];
        let mut defined = BTreeSet::from_iter(
            lists.iter().flat_map(|list| list.iter().map(|(column, _)| *column)),
        );
        let mut later: Vec<&mut Expr> = lists.into_iter().flatten().map(|(_, expr)| expr).collect();
        later.extend(having.iter_mut().chain(qualify).chain(&mut clauses.distinct_on));
        later.extend(clauses.order.iter_mut().map(|(key, _)| key));
        later.iter_mut().for_each(|expr| replace(expr, computed_keys));

        let input = rows.map(std::mem::take(&mut level.computed)).map(computed_keys.clone());
        let mut rel = if sets.len() > 1 || !level.groupings.is_empty() {
            level
                .groupings
                .iter_mut()
                .flat_map(|(_, keys)| keys)
                .for_each(|key| replace(key, computed_keys));
            let (rel, masks) = self.by_sets(input, keys, &clauses.sets, level)?;
            later.iter_mut().for_each(|expr| masks.apply(expr));
            outputs.iter_mut().for_each(|output| masks.rename(&mut output.column));
            windows
                .all
                .iter_mut()
                .for_each(|window| window.each_operand_mut(|key| masks.rename(key)));
            rel
        } else {
            let calls = level.aggregates.take().unwrap_or_default();
            Rel::Aggregate {
                input: Box::new(input),
                keys: keys.iter().map(|(key, _)| *key).collect(),
                calls,
            }
        };
        let mut used: BTreeSet<Col> = outputs.iter().map(|output| output.column).collect();
        later.iter().for_each(|expr| expr.each_column(&mut |column| _ = used.insert(column)));
        used.extend(windows.operands());
        if let Rel::Aggregate { keys, .. } = &mut rel {
            keys.extend(Vec::from_iter(
                determined
                    .into_iter()
                    .filter(|column| used.contains(column) && !keys.contains(column)),
            ));
        }
        defined.extend(rel.columns());
        used.retain(|column| !defined.contains(column) && !windows.has_result(*column));
        self.refuse_columns(
            &used,
            &level.locals,
            "must appear in GROUP BY or in an aggregate function",
        )
        .map_err(|error| {
            error
                .with_state(SqlState::GroupingError)
                .with_hint("add it to GROUP BY, or use ANY_VALUE")
        })?;
        level.arrays = Some(arrays);
        Ok(rel)
    }

    /// Checks that the expressions use only outer columns, and those that `rel` has.
    fn check_columns<'e>(
        &self,
        exprs: impl Iterator<Item = &'e Expr>,
        rel: &Rel,
        locals: &Locals,
        rule: &str,
    ) -> Result<()> {
        let mut used = BTreeSet::new();
        exprs.for_each(|expr| expr.each_column(&mut |column| _ = used.insert(column)));
        self.refuse_columns(&(&used - &rel.columns()), locals, rule)
    }

    fn refuse_columns(&self, missing: &BTreeSet<Col>, locals: &Locals, rule: &str) -> Result<()> {
        let Some(column) = missing.iter().find(|column| locals.contains(**column)) else {
            return Ok(());
        };
        let name = self.names[column.0 as usize].to_lowercase();
        Err(Error::type_error(format!("column `{name}` {rule}")).with_column(&name))
    }

    /// `DISTINCT ON`: keeps the first of the rows that agree in the keys, if there are any.
    pub(super) fn first_of_each(
        &mut self,
        rel: Rel,
        keys: Vec<Expr>,
        order: &[SortKey],
        locals: &Locals,
    ) -> Rel {
        if keys.is_empty() {
            return rel;
        }
        let mut computed = Vec::new();
        let key = |key| self.column_for(key, "key", locals, &mut computed);
        let partition = keys.into_iter().map(key).collect();
        let number = self.new_column("row_number");
        let calls = vec![(number, WindowCall::plain(WindowFunction::RowNumber))];
        let window = Window { partition, order: order.to_vec(), calls };
        let number = Expr::column(number, Type::Int64);
        let is_first = Expr::compare(Comparison::Equal, number, Expr::literal(1, Type::Int64));
        Rel::Window { input: Box::new(rel.map(computed)), window }.filter(vec![is_first])
    }

    pub(super) fn distinct(&self, rel: Rel, outputs: &[Output]) -> Result<Rel> {
        refuse_if(outputs.is_empty(), "DISTINCT without columns")?;
        for output in outputs {
            self.check_sortable("DISTINCT", &output.data_type)?;
        }
        let mut seen = BTreeSet::new();
        let keys = outputs.iter().map(|output| output.column).filter(|column| seen.insert(*column));
        Ok(Rel::Aggregate { input: Box::new(rel), keys: keys.collect(), calls: Vec::new() })
    }

    /// Applies `AS STRUCT` or `AS VALUE`.
    pub(super) fn in_mode(
        &mut self,
        mut relation: Relation,
        mode: Option<ValueTableMode>,
    ) -> Result<Relation> {
        use ValueTableMode::{AsStruct, AsValue, DistinctAsStruct, DistinctAsValue};
        match (mode, &mut relation.outputs[..]) {
            (None, _) => Ok(relation),
            (Some(AsStruct | DistinctAsStruct), _) => Ok(self.as_struct(relation)),
            (Some(AsValue | DistinctAsValue), [value]) => {
                value.is_named = false;
                Ok(Relation { is_value: true, ..relation })
            }
            _ => Err(Error::syntax("SELECT AS VALUE needs exactly one column")),
        }
    }
}

fn conditions(condition: Option<Expr>) -> Vec<Expr> {
    condition.map(Expr::conjuncts).unwrap_or_default()
}

/// Removes the sets and the items that PostgreSQL computes after a sorted `DISTINCT ON`: all sets
/// if no key needs one, and the other items that are volatile or use these sets.
fn take_late<'e>(
    keys: impl Iterator<Item = &'e Expr>,
    arrays: &mut Vec<(Col, Expr)>,
    computed: &mut Vec<(Col, Expr)>,
) -> [Vec<(Col, Expr)>; 2] {
    let mut needed = BTreeSet::new();
    keys.for_each(|key| key.each_column(&mut |column| _ = needed.insert(column)));
    for (column, value) in computed.iter() {
        if needed.contains(column) {
            value.each_column(&mut |used| _ = needed.insert(used));
        }
    }
    let has_key = arrays.iter().any(|(element, _)| needed.contains(element));
    let sets = if has_key { Vec::new() } else { std::mem::take(arrays) };
    let is_element = |column: Col| sets.iter().any(|(element, _)| *element == column);
    let items = Vec::from_iter(computed.extract_if(.., |(column, value)| {
        !needed.contains(&*column) && (value.is_volatile() || value.uses(is_element))
    }));
    [sets, items]
}

/// Replaces each part that is computed already by its column. Parts match by their bound form.
fn replace(expr: &mut Expr, computed: &[(Col, Expr)]) {
    match computed
        .iter()
        .find(|(_, key)| key.is_like(expr) && key.uses(|_| true) && !key.is_volatile())
    {
        Some((column, _)) => *expr = Expr::column(*column, expr.data_type.clone()),
        None => expr.operands_mut().iter_mut().for_each(|operand| replace(operand, computed)),
    }
}
