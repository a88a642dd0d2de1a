//! Queries.

use super::expr::Power;
use super::steps::CHANGES;
use super::{Kind, Parser, recursion};
use crate::syntax::lock_clause;
use sqlparser::ast::helpers::attached_token::AttachedToken;
use sqlparser::ast::{
    self, AccessExpr, Cte, Distinct, Expr, FunctionArguments, Ident, Join, JoinConstraint,
    JoinOperator, LimitClause, NamedWindowDefinition, NamedWindowExpr, ObjectName, OrderByExpr,
    OrderByOptions, OrderBySort, Query, SelectItem, SelectItemQualifiedWildcardKind, SetExpr,
    SetOperator, SetQuantifier, TableAlias, TableAliasColumnDef, TableFactor, TableSample,
    TableSampleKind, TableSampleMethod, TableSampleModifier, TableSampleQuantity, TableSampleUnit,
    TableWithJoins, Value, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowSpec, With,
};
use tables::catalog::claims::RowLock;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The words that need `AS` to name a column of the result.
const NO_BARE_LABELS: &str = "array as char character create day except fetch filter for from grant group having hour intersect into \
    isnull limit minute month notnull offset on order over overlaps precision returning second to union varying where window with within without year";
/// The most tables in one `FROM` clause. The search for a join order is cubic in their number.
const TABLES_MAX: usize = 256;

pub(super) fn query_of(body: SetExpr) -> Box<Query> {
    Box::new(Query {
        with: None,
        body: body.into(),
        order_by: None,
        limit_clause: None,
        fetch: None,
        locks: Vec::new(),
        for_clause: None,
        settings: None,
        format_clause: None,
        pipe_operators: Vec::new(),
    })
}

pub(super) fn select_of(projection: Vec<SelectItem>, from: Vec<TableWithJoins>) -> ast::Select {
    ast::Select {
        select_token: AttachedToken::empty(),
        optimizer_hints: Vec::new(),
        distinct: None,
        select_modifiers: None,
        top: None,
        top_before_distinct: false,
        projection,
        exclude: None,
        into: None,
        from,
        lateral_views: Vec::new(),
        prewhere: None,
        selection: None,
        connect_by: Vec::new(),
        group_by: ast::GroupByExpr::Expressions(Vec::new(), Vec::new()),
        cluster_by: Vec::new(),
        distribute_by: Vec::new(),
        sort_by: Vec::new(),
        having: None,
        named_window: Vec::new(),
        qualify: None,
        window_before_qualify: false,
        value_table_mode: None,
        flavor: ast::SelectFlavor::Standard,
    }
}

pub(super) fn with_of(cte_tables: Vec<Cte>, recursive: bool) -> With {
    With { with_token: AttachedToken::empty(), recursive, cte_tables }
}

pub(super) fn cte_of(alias: TableAlias, query: Box<Query>) -> Cte {
    Cte {
        alias,
        query,
        from: None,
        materialized: None,
        closing_paren_token: AttachedToken::empty(),
    }
}

pub(super) fn alone(relation: TableFactor) -> TableWithJoins {
    TableWithJoins { relation, joins: Vec::new() }
}

pub(super) fn table(name: Vec<Ident>, alias: Option<TableAlias>) -> TableFactor {
    TableFactor::Table {
        name: ObjectName::from(name),
        alias,
        args: None,
        with_hints: Vec::new(),
        version: None,
        with_ordinality: false,
        partitions: Vec::new(),
        json_path: None,
        sample: None,
        index_directives: Vec::new(),
        inheritance: None,
    }
}

impl Parser<'_> {
    pub(super) fn starts_query(&self) -> bool {
        self.is_any("select with table") || self.is("values (")
    }

    pub(super) fn continues_query(&self) -> bool {
        self.is_any("union intersect except order limit offset fetch for")
    }

    pub(super) fn query(&mut self) -> Result<Box<Query>> {
        self.nested(|parser| {
            let with = parser.clause("with", Self::with)?;
            if with.is_some() && parser.is_any(CHANGES) {
                return Err(parser.refusal("a nested WITH before a change of rows"));
            }
            parser.query_with(with)
        })
    }

    pub(super) fn query_with(&mut self, with: Option<With>) -> Result<Box<Query>> {
        let first = self.set_operand()?;
        let query = self.query_from(first)?;
        Ok(match (with, query.with.is_some()) {
            (None, _) => query,
            (with, false) => Box::new(Query { with, ..*query }),
            (with, true) => Box::new(Query { with, ..*query_of(SetExpr::Query(query)) }),
        })
    }

    /// Continues a query that begins with one in parentheses.
    pub(super) fn query_after(&mut self, first: Box<Query>) -> Result<Box<Query>> {
        self.query_from(SetExpr::Query(first))
    }

    pub(super) fn with(&mut self) -> Result<With> {
        let recursive = self.eat("recursive");
        let cte_tables = self.list(|parser| {
            let alias = parser.with_name()?;
            if super::is_among(CHANGES, parser.word_at(1)) {
                return Err(parser.refusal("a change of rows in a nested or recursive WITH"));
            }
            let query = parser.enclosed(Self::query)?;
            parser.refuse_any("search cycle")?;
            Ok(cte_of(alias, query))
        })?;
        let cte_tables = if recursive { recursion::arranged(cte_tables)? } else { cte_tables };
        Ok(with_of(cte_tables, recursive))
    }

    /// Parses a query of `WITH` up to its parentheses.
    pub(super) fn with_name(&mut self) -> Result<TableAlias> {
        let alias = self.named_columns()?;
        self.expect("as")?;
        let _ = self.eat("materialized") || self.eat("not materialized");
        Ok(alias)
    }

    /// Parses the set operations and the last clauses.
    fn query_from(&mut self, first: SetExpr) -> Result<Box<Query>> {
        let mut query = match self.set_operations(first, false)? {
            SetExpr::Query(inner) if !self.continues_query() => inner,
            body => query_of(body),
        };
        let keys = self.order_by()?;
        if !keys.is_empty() {
            query.order_by =
                Some(ast::OrderBy { kind: ast::OrderByKind::Expressions(keys), interpolate: None });
        }
        let (mut limit, mut offset) = (None, None);
        while self.is_any("limit offset fetch for") {
            match &self.take().text[..] {
                "limit" if limit.is_none() => {
                    limit =
                        Some(if self.eat("all") { Expr::value(Value::Null) } else { self.expr()? })
                }
                "fetch" if limit.is_none() => limit = Some(self.fetch()?),
                "offset" if offset.is_none() => {
                    offset = Some((self.expr()?, self.eat_any("row rows")).0)
                }
                "for" => query.locks.extend(self.lock()?),
                _ => return Err(self.unexpected()),
            }
        }
        if limit.is_some() || offset.is_some() {
            let offset = offset.map(|value| ast::Offset { value, rows: ast::OffsetRows::None });
            query.limit_clause =
                Some(LimitClause::LimitOffset { limit, offset, limit_by: Vec::new() });
        }
        Ok(query)
    }

    fn fetch(&mut self) -> Result<Expr> {
        self.eat_any("first next");
        let count = if self.is_any("row rows") {
            Expr::value(Value::Number("1".into(), false))
        } else {
            self.above(Power::Product)?
        };
        self.eat_any("row rows");
        self.refuse("with ties").and_then(|()| self.expect("only")).map(|()| count)
    }

    /// A clause locks whole rows, also with `KEY`. The tree has one for each name after `OF`.
    fn lock(&mut self) -> Result<Vec<ast::LockClause>> {
        if self.eat("read only") {
            return Ok(Vec::new());
        }
        let strengths =
            ["key share", "share", "no key update", "update"].into_iter().zip(RowLock::ALL);
        let Some((_, strength)) = strengths.into_iter().find(|(words, _)| self.eat(words)) else {
            return Err(self.unexpected());
        };
        let names =
            self.clause("of", |parser| parser.list(|parser| Ok(Some(parser.path()?.into()))))?;
        let options =
            [("nowait", ast::NonBlock::Nowait), ("skip locked", ast::NonBlock::SkipLocked)];
        let nonblock =
            options.into_iter().find(|(words, _)| self.eat(words)).map(|(_, option)| option);
        self.facts.needs_locks |= strength >= RowLock::NoKeyUpdate || nonblock.is_some();
        self.facts.locks_rows = true;
        let clause = |table| lock_clause::clause(strength, table, nonblock);
        Ok(names.unwrap_or(vec![None]).into_iter().map(clause).collect())
    }

    /// `INTERSECT` binds more tightly than the other two.
    fn set_operations(&mut self, mut left: SetExpr, only_intersects: bool) -> Result<SetExpr> {
        let depth = self.depth;
        loop {
            let op = match self.next_word() {
                "intersect" => SetOperator::Intersect,
                "union" if !only_intersects => SetOperator::Union,
                "except" if !only_intersects => SetOperator::Except,
                _ => return Ok((self.depth = depth, left).1),
            };
            self.at += 1;
            self.deepen(1)?;
            let set_quantifier = if !self.eat("distinct") && self.eat("all") {
                SetQuantifier::All
            } else {
                SetQuantifier::Distinct
            };
            let mut right = self.set_operand()?;
            if op != SetOperator::Intersect {
                right = self.set_operations(right, true)?;
            }
            left = SetExpr::SetOperation {
                left: left.into(),
                op,
                set_quantifier,
                right: right.into(),
            };
        }
    }

    fn set_operand(&mut self) -> Result<SetExpr> {
        if self.is("(") {
            return self.enclosed(Self::query).map(SetExpr::Query);
        }
        if self.eat("values") {
            let rows =
                self.list(|parser| parser.enclosed(Self::exprs).map(ast::Parens::with_empty_span))?;
            return Ok(SetExpr::Values(ast::Values {
                explicit_row: false,
                value_keyword: false,
                rows,
            }));
        }
        let star = self.star_here();
        if self.eat("table") {
            self.eat("only");
            let name = self.path()?;
            self.note_table(&name);
            let select =
                select_of(vec![SelectItem::Wildcard(star)], vec![alone(table(name, None))]);
            return Ok(SetExpr::Select(select.into()));
        }
        self.expect("select").and_then(|()| self.select()).map(SetExpr::Select)
    }

    /// An element of `GROUP BY`.
    fn grouping(&mut self) -> Result<Vec<Expr>> {
        let lists = |parser: &mut Self| {
            parser.nested(|parser| {
                parser.enclosed(|parser| {
                    parser.list(
                        |parser| if parser.eat("( )") { Ok(Vec::new()) } else { parser.grouping() },
                    )
                })
            })
        };
        Ok(vec![match () {
            _ if self.eat("( )") => Expr::GroupingSets(vec![Vec::new()]),
            _ if self.eat("grouping sets") => Expr::GroupingSets(lists(self)?),
            _ if self.is("rollup (") && self.eat("rollup") => Expr::Rollup(lists(self)?),
            _ if self.is("cube (") && self.eat("cube") => Expr::Cube(lists(self)?),
            _ => match self.expr()? {
                Expr::Tuple(keys) => return Ok(keys),
                key => key,
            },
        }])
    }

    fn select(&mut self) -> Result<Box<ast::Select>> {
        let may_have_into = std::mem::take(&mut self.may_select_into);
        let distinct = match () {
            _ if self.eat("distinct on") => Some(Distinct::On(self.enclosed(Self::exprs)?)),
            _ => (!self.eat("all") && self.eat("distinct")).then_some(Distinct::Distinct),
        };
        let is_empty = self.token().kind == Kind::End
            || self.continues_query()
            || self.is_any("from where group having ) ; into");
        let items = if is_empty { Vec::new() } else { self.list(Self::item)? };
        if may_have_into && self.eat("into") {
            let is_temporary = self.word_at(1) != "from" && self.eat_any("temp temporary");
            self.eat("table");
            self.into = Some((self.name()?, is_temporary));
        }
        let mut select =
            Box::new(select_of(items, self.clause("from", Self::tables)?.unwrap_or_default()));
        select.distinct = distinct;
        select.selection = self.clause("where", Self::expr)?;
        let keys = self.clause("group by", |parser| parser.list(Self::grouping))?;
        self.facts.groups |= keys.is_some();
        select.group_by =
            ast::GroupByExpr::Expressions(keys.unwrap_or_default().concat(), Vec::new());
        select.having = self.clause("having", Self::expr)?;
        let definition = |parser: &mut Self| {
            let name = parser.ident()?;
            Ok(NamedWindowDefinition(
                name,
                NamedWindowExpr::WindowSpec(parser.expect("as").and_then(|()| parser.window())?),
            ))
        };
        select.named_window =
            self.clause("window", |parser| parser.list(definition))?.unwrap_or_default();
        Ok(select)
    }

    /// The options of a star that begins with the next token.
    fn star_here(&self) -> ast::WildcardAdditionalOptions {
        let mut options = ast::WildcardAdditionalOptions::default();
        options.wildcard_token.0.span = self.token().span;
        options
    }

    pub(super) fn item(&mut self) -> Result<SelectItem> {
        use SelectItemQualifiedWildcardKind as Qualifier;
        let star = self.star_here();
        if self.eat("*") {
            return Ok(SelectItem::Wildcard(star));
        }
        let expr = self.expr()?;
        let is_label =
            matches!(self.token().kind, Kind::Word | Kind::Quoted) && !self.is_any(NO_BARE_LABELS);
        let alias = (is_label || self.eat("as")).then(|| self.label()).transpose()?;
        Ok(match (expr, alias) {
            (Expr::QualifiedWildcard(name, _), _) => {
                SelectItem::QualifiedWildcard(Qualifier::ObjectName(name), star)
            }
            (Expr::CompoundFieldAccess { root, mut access_chain }, _)
                if matches!(access_chain.last(), Some(AccessExpr::Dot(Expr::Wildcard(_)))) =>
            {
                access_chain.pop();
                if let (Expr::Nested(inner), []) = (&*root, &access_chain[..])
                    && let Expr::Identifier(name) = &**inner
                {
                    return Ok(SelectItem::QualifiedWildcard(
                        Qualifier::ObjectName(vec![name.clone()].into()),
                        star,
                    ));
                }
                SelectItem::QualifiedWildcard(
                    Qualifier::Expr(Expr::CompoundFieldAccess { root, access_chain }),
                    Default::default(),
                )
            }
            (expr, Some(alias)) => SelectItem::ExprWithAlias { expr, alias },
            (expr, None) => SelectItem::UnnamedExpr(expr),
        })
    }

    /// Parses `ORDER BY`, if it comes next.
    pub(super) fn order_by(&mut self) -> Result<Vec<OrderByExpr>> {
        let key = |parser: &mut Self| {
            let expr = parser.expr()?;
            let is_descending = parser.eat("desc") || parser.eat("using >");
            let _ = is_descending || parser.eat("asc") || parser.eat("using <");
            let nulls_first =
                parser.eat("nulls first") || !parser.eat("nulls last") && is_descending;
            Ok(OrderByExpr {
                expr,
                options: OrderByOptions {
                    sort: Some(if is_descending { OrderBySort::Desc } else { OrderBySort::Asc }),
                    nulls_first: Some(nulls_first),
                },
                with_fill: None,
            })
        };
        Ok(self.clause("order by", |parser| parser.list(key))?.unwrap_or_default())
    }

    pub(super) fn window(&mut self) -> Result<WindowSpec> {
        self.enclosed(|parser| {
            let window_name = (parser.is_name() && !parser.is_any("partition rows range groups"))
                .then(|| parser.ident())
                .transpose()?;
            let partition_by = parser.clause("partition by", Self::exprs)?.unwrap_or_default();
            Ok(WindowSpec {
                window_name,
                partition_by,
                order_by: parser.order_by()?,
                window_frame: parser.frame()?,
            })
        })
    }

    fn frame(&mut self) -> Result<Option<WindowFrame>> {
        let units = match self.next_word() {
            "rows" => WindowFrameUnits::Rows,
            "range" => WindowFrameUnits::Range,
            "groups" => WindowFrameUnits::Groups,
            _ => return Ok(None),
        };
        self.at += 1;
        let bound = |parser: &mut Self| {
            if parser.eat("current row") {
                return Ok(WindowFrameBound::CurrentRow);
            }
            let distance = (!parser.eat("unbounded"))
                .then(|| parser.above(Power::Not).map(Box::new))
                .transpose()?;
            if parser.eat("preceding") {
                Ok(WindowFrameBound::Preceding(distance))
            } else {
                parser.expect("following").map(|()| WindowFrameBound::Following(distance))
            }
        };
        let has_end = self.eat("between");
        let start_bound = bound(self)?;
        let end_bound =
            has_end.then(|| self.expect("and").and_then(|()| bound(self))).transpose()?;
        self.eat("exclude no others");
        self.refuse("exclude").map(|()| Some(WindowFrame { units, start_bound, end_bound }))
    }

    pub(super) fn tables(&mut self) -> Result<Vec<TableWithJoins>> {
        let tables = self.list(|parser| parser.factor().and_then(|first| parser.joins(first)))?;
        if tables.iter().map(|table| 1 + table.joins.len()).sum::<usize>() > TABLES_MAX {
            return Err(SqlState::ProgramLimitExceeded
                .error(format!("FROM can have at most {TABLES_MAX} tables")));
        }
        Ok(tables)
    }

    fn joins(&mut self, relation: TableFactor) -> Result<TableWithJoins> {
        if let TableFactor::Derived { alias: None, .. } = relation {
            return Err(self.here(Error::syntax("subquery in FROM must have an alias")));
        }
        let mut joins = Vec::new();
        while self.is_any("join inner left right full cross natural") {
            joins.push(self.nested(Self::join)?);
        }
        Ok(TableWithJoins { relation, joins })
    }

    fn join(&mut self) -> Result<Join> {
        let is_natural = self.eat("natural");
        let is_cross = self.is("cross");
        let operator = match self.next_word() {
            "left" => JoinOperator::Left,
            "right" => JoinOperator::Right,
            "full" => JoinOperator::FullOuter,
            _ => JoinOperator::Inner,
        };
        let _ = self.eat_any("inner cross") || self.eat_any("left right full") && self.eat("outer");
        let mut relation =
            self.expect("join").and_then(|()| self.hint_join()).and_then(|()| self.factor())?;
        // In `a JOIN b JOIN c ON x ON y`, the inner join comes first.
        if !is_natural && !is_cross && !self.is_any("on using")
            || matches!(relation, TableFactor::Derived { alias: None, .. })
        {
            relation = TableFactor::NestedJoin {
                table_with_joins: self.joins(relation)?.into(),
                alias: None,
            };
        }
        let constraint = match () {
            _ if is_natural => JoinConstraint::Natural,
            _ if is_cross => JoinConstraint::None,
            _ if self.eat("on") => JoinConstraint::On(self.expr()?),
            _ => {
                self.expect("using")?;
                JoinConstraint::Using(self.enclosed(|parser| {
                    parser.list(|parser| Ok(ObjectName::from(vec![parser.ident()?])))
                })?)
            }
        };
        Ok(Join { relation, global: false, join_operator: operator(constraint) })
    }

    fn factor(&mut self) -> Result<TableFactor> {
        let lateral = self.eat("lateral");
        if self.is("(") {
            let mut factor = self.nested(|parser| parser.enclosed(Self::enclosed_factor))?;
            match &mut factor {
                TableFactor::Derived { lateral: is_lateral, alias, .. } => {
                    (*is_lateral, *alias) = (lateral, self.alias()?)
                }
                TableFactor::NestedJoin { alias, .. } => *alias = self.alias()?,
                _ => {}
            }
            return Ok(factor);
        }
        if self.token().kind == Kind::String {
            let file = self.take();
            let name = Ident::with_quote_and_span('\'', file.span, file.text);
            return Ok(table(vec![name], self.alias()?));
        }
        self.eat("only");
        self.refuse("rows from")?;
        let mut name = if self.word_at(1) == "(" { vec![self.label()?] } else { self.path()? };
        if self.is("(") {
            let call = self.call(name)?;
            crate::syntax::calls::refuse_clauses(&call)?;
            let (name, FunctionArguments::List(list)) = (call.name, call.args) else {
                return Err(self.unexpected());
            };
            let with_ordinality = self.eat("with ordinality");
            return Ok(TableFactor::Function {
                lateral: true,
                name,
                args: list.args,
                with_ordinality,
                alias: self.alias()?,
            });
        }
        self.eat("*");
        self.note_table(&name);
        let hints = self.hints()?;
        self.facts.hints.locks_exclusively |= hints.locks_exclusively;
        name.last_mut().into_iter().for_each(|table| hints.mark(&mut table.value));
        let alias = self.alias()?;
        let mut factor = table(name, alias);
        if let TableFactor::Table { sample, .. } = &mut factor
            && self.eat("tablesample")
        {
            *sample = Some(TableSampleKind::AfterTableAlias(self.sample()?.into()));
        }
        Ok(factor)
    }

    /// What follows `TABLESAMPLE`. Tables have no blocks, so `SYSTEM` also draws each row.
    fn sample(&mut self) -> Result<TableSample> {
        let (name, unit) = if self.eat("bernoulli") || self.eat("system") {
            (Some(TableSampleMethod::Bernoulli), TableSampleUnit::Percent)
        } else if self.eat("spanner . reservoir") {
            (None, TableSampleUnit::Rows)
        } else {
            return Err(self.refusal("this method of TABLESAMPLE"));
        };
        let value = self.enclosed(Self::expr)?;
        self.refuse("repeatable")?;
        Ok(TableSample {
            modifier: TableSampleModifier::TableSample,
            name,
            quantity: Some(TableSampleQuantity { value, unit: Some(unit), parenthesized: true }),
            seed: None,
            bucket: None,
            offset: None,
        })
    }

    fn note_table(&mut self, name: &[Ident]) {
        if let [name] = name {
            self.uses.names.push(name.value.clone());
        }
    }

    fn enclosed_factor(&mut self) -> Result<TableFactor> {
        let derived =
            |subquery| TableFactor::Derived { lateral: false, subquery, alias: None, sample: None };
        if self.starts_query() {
            return self.query().map(derived);
        }
        match self.factor()? {
            TableFactor::Derived { subquery, alias: None, .. } => {
                self.query_after(subquery).map(derived)
            }
            first => Ok(TableFactor::NestedJoin {
                table_with_joins: self.joins(first)?.into(),
                alias: None,
            }),
        }
    }

    fn alias(&mut self) -> Result<Option<TableAlias>> {
        (self.eat("as") || self.is_name()).then(|| self.named_columns()).transpose()
    }

    /// `name (a, b)`. The columns of a function that returns rows of any type have types.
    fn named_columns(&mut self) -> Result<TableAlias> {
        let column = |parser: &mut Self| {
            let name = parser.ident()?;
            Ok(TableAliasColumnDef {
                name,
                data_type: (!parser.is_any(", )"))
                    .then(|| parser.type_name())
                    .transpose()?
                    .map(super::TypeName::node),
            })
        };
        let name = if self.is("(") { Ident::new("") } else { self.ident()? };
        let columns =
            self.is("(").then(|| self.enclosed(|parser| parser.list(column))).transpose()?;
        Ok(TableAlias { explicit: true, name, columns: columns.unwrap_or_default(), at: None })
    }
}
