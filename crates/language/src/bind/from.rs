//! Binds a `FROM` clause: tables, views, `WITH` queries, subqueries, arrays and joins.

use super::privileges::Origin;
use super::scope::{Level, Named, only};
use super::{Binder, Output, Relation, is_same, refusal, refuse_if};
use crate::googlesql::{conversions, syntax};
use crate::parse::hints::{self, StatementHints};
use crate::parse::{Ast, is_system_schema, parse_with_hints, position};
use engine::tree::{Expr, ExprKind, Join, JoinHints, JoinKind, Rel, Scan, ScanColumn};
use scalar::Type;
use scalar::functions::operators::FIELD;
use scalar::order::Comparison;
use sqlparser::ast::{self, JoinConstraint, JoinOperator, Spanned, TableFactor};
use std::sync::Arc;
use tables::Error;
use tables::catalog::{Table, View};
use tables::internal::Result;

/// The deepest nesting of views.
const VIEW_DEPTH_MAX: usize = 20;

/// Rows, and the names of their columns.
pub(super) struct Source {
    pub rel: Rel,
    pub names: Vec<Named>,
}

/// What differs inside a view.
pub(super) struct ViewContext {
    depth: usize,
    /// Whether this view or an enclosing one has `SQL SECURITY DEFINER`.
    has_all_rights: bool,
    hints: StatementHints,
}

impl Binder<'_> {
    /// Commas are joins too, and all joins bind from left to right.
    pub(super) fn from(&mut self, items: &[ast::TableWithJoins]) -> Result<Source> {
        let mut joined: Option<Source> = None;
        for ast::TableWithJoins { relation, joins } in items {
            let follows_comma = joined.is_some();
            let mut source = match joined {
                Some(left) => {
                    self.join(left, relation, &JoinOperator::CrossJoin(JoinConstraint::None))?
                }
                None => self.factor(relation, &mut Vec::new())?,
            };
            for ast::Join { relation, global, join_operator } in joins {
                use JoinOperator::{FullOuter, Right, RightOuter};
                let pads_left = matches!(join_operator, Right(_) | RightOuter(_) | FullOuter(_));
                refuse_if(*global || follows_comma && pads_left, "this join")?;
                source = self.join(source, relation, join_operator)?;
            }
            joined = Some(source);
        }
        Ok(joined.unwrap_or(Source { rel: Rel::unit(), names: Vec::new() }))
    }

    /// `left` has the names that an array may use.
    fn factor(&mut self, factor: &TableFactor, left: &mut Vec<Named>) -> Result<Source> {
        self.count_relation()?;
        match factor {
            TableFactor::Table {
                name,
                alias,
                args: None,
                with_hints,
                version: None,
                with_ordinality: false,
                partitions,
                json_path: None,
                sample: None,
                index_hints,
            } if with_hints.is_empty() && partitions.is_empty() && index_hints.is_empty() => self
                .named(&marked_name(name), alias_of(alias)?)
                .map_err(|error| error.at(position(name.span()))),
            TableFactor::Derived { lateral: false, subquery, alias, sample: None } => {
                source_of(self.query(subquery)?, alias_of(alias)?.unwrap_or_default())
            }
            TableFactor::NestedJoin { table_with_joins, alias: None }
                if left.is_empty() || !has_array(table_with_joins) =>
            {
                self.from(std::slice::from_ref(table_with_joins))
            }
            TableFactor::UNNEST {
                alias,
                array_exprs,
                with_offset,
                with_offset_alias,
                with_ordinality: false,
            } => {
                let [array] = &array_exprs[..] else {
                    return Err(refusal("UNNEST of several arrays"));
                };
                let (array, level) =
                    self.within(Level::of(std::mem::take(left)), |binder| binder.expr(array))?;
                *left = level.columns;
                let offset = with_offset_alias.as_ref().map_or("offset", |name| &name.value);
                self.unnest(array.expr, alias_of(alias)?, with_offset.then_some(offset))
            }
            _ => Err(refusal("this kind of table")),
        }
    }

    fn named(&mut self, written: &str, alias: Option<&str>) -> Result<Source> {
        let catalog = self.environment.catalog;
        let (name, index) = hints::split(written);
        let alias = alias.unwrap_or(name.rsplit('.').next().unwrap_or(name));
        if let Some(index) = self.with.iter().rposition(|(own, _)| is_same(own, written)) {
            return source_of(self.with_query(index)?, alias);
        }
        if let Some(view) = catalog.objects.view(written) {
            return source_of(self.view(written, view)?, alias);
        }
        if let Some((schema, name)) = name.split_once('.').filter(|(of, _)| is_system_schema(of)) {
            return self.system_table(schema, name, alias);
        }
        let table = catalog.try_table(name)?;
        let read = (!self.has_all_rights()).then(|| self.privileges.add_table(table, true));
        let (mut scan, names) = self.scan(table, alias, read);
        if let Some((index, is_loose)) = index.map(hints::forced) {
            scan.forced = Some(index.to_owned());
            scan.is_forced_loosely = is_loose;
        }
        Ok(Source { rel: Rel::Scan(scan), names })
    }

    fn system_table(&mut self, schema: &str, name: &str, alias: &str) -> Result<Source> {
        let declared = (self.environment.system)(schema, name)?;
        let key = [schema, name].map(str::to_uppercase);
        let name = key.join(".");
        let index = self.system.iter().position(|own| *own == key).unwrap_or_else(|| {
            self.system.push(key);
            self.system.len() - 1
        });
        let columns: Vec<_> = declared.iter().map(|of| self.new_column(&of.name)).collect();
        let names = declared.iter().zip(&columns).map(|(of, column)| {
            Named::new(alias, &of.name, Expr::column(*column, (&of.data_type).into()))
        });
        Ok(Source { names: names.collect(), rel: Rel::System { name, index, columns } })
    }

    /// Gives each column of a table a new number (B1). `read` numbers the use in the privileges.
    pub(super) fn scan(
        &mut self,
        table: &Arc<Table>,
        alias: &str,
        read: Option<usize>,
    ) -> (Scan, Vec<Named>) {
        let mut columns = Vec::new();
        let mut names = Vec::new();
        for (position, declared) in table.columns().iter().enumerate().filter(|(_, of)| !of.filling)
        {
            let column = self.new_column(&declared.name);
            columns.push(ScanColumn { column, position, is_carried: false });
            names.push(Named {
                is_hidden: declared.hidden,
                proto: declared.proto.clone(),
                origin: read.map(|read| Origin { read, position }),
                ..Named::new(
                    alias,
                    &declared.name,
                    Expr::column(column, (&declared.data_type).into()),
                )
            });
        }
        let table = table.clone();
        (
            Scan {
                table,
                columns,
                lock: self.lock,
                forced: None,
                is_forced_loosely: false,
                within: None,
            },
            names,
        )
    }

    fn has_all_rights(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.has_all_rights)
    }

    /// Binds the query of a view, which sees no name of the statement.
    fn view(&mut self, name: &str, view: &View) -> Result<Relation> {
        let depth = self.view.as_ref().map_or(0, |outer| outer.depth) + 1;
        refuse_if(depth > VIEW_DEPTH_MAX, "so deep a nesting of views")?;
        if !self.has_all_rights() {
            self.privileges.add_view(name);
        }
        let (Ast::Query(query), hints) = parse_with_hints(&view.query)? else {
            return Err(Error::internal("the query of a view cannot be read"));
        };
        let has_all_rights = self.has_all_rights() || view.is_definer;
        let outer = self.view.replace(ViewContext { depth, has_all_rights, hints });
        let relation = self.apart(0, |binder| binder.query(&query));
        self.view = outer;
        let mut relation = relation.map_err(Error::without_position)?;
        if view.is_definer {
            // The planner mixes no other join with those below a filter. So an expression of the
            // statement never sees a row that a join of the view removes.
            relation.rel = Rel::Filter { input: Box::new(relation.rel), conditions: Vec::new() };
        }
        Ok(relation)
    }

    fn unnest(
        &mut self,
        array: Expr,
        alias: Option<&str>,
        offset_name: Option<&str>,
    ) -> Result<Source> {
        let Some(of) = array.of.element().cloned() else {
            return Err(Error::type_error(format!("UNNEST needs an array, not {}", array.of)));
        };
        let name = alias.unwrap_or("unnest");
        let element = self.new_column(name);
        let offset = self.new_column(offset_name.unwrap_or("offset"));
        let value = Expr::column(element, of.clone());
        let mut names =
            vec![Named { is_named: alias.is_some(), ..Named::new("", name, value.clone()) }];
        if let Type::Struct(fields) = &of {
            refuse_if(
                fields.iter().any(|field| field.name.is_empty()) && alias.is_none(),
                "this array",
            )?;
            names[0].is_hidden = true;
            for (index, field) in (0_i64..).zip(&**fields) {
                let value = Expr::call(
                    &FIELD,
                    vec![value.clone(), Expr::literal(index, Type::Int64)],
                    field.of.clone(),
                );
                let is_named = !field.name.is_empty();
                names.push(Named {
                    is_named,
                    ..Named::new(alias.unwrap_or_default(), &field.name, value)
                });
            }
        }
        names.extend(
            offset_name.map(|name| Named::new("", name, Expr::column(offset, Type::Int64))),
        );
        Ok(Source { rel: Rel::Unnest { array, element, offset }, names })
    }

    fn join(
        &mut self,
        mut left: Source,
        factor: &TableFactor,
        operator: &JoinOperator,
    ) -> Result<Source> {
        use JoinOperator as J;
        let (kind, is_swapped, constraint) = match operator {
            J::Join(of) | J::Inner(of) | J::CrossJoin(of) => (JoinKind::Inner, false, of),
            J::Left(of) | J::LeftOuter(of) => (JoinKind::Left, false, of),
            J::Right(of) | J::RightOuter(of) => (JoinKind::Left, true, of),
            J::FullOuter(of) => (JoinKind::Full, false, of),
            _ => return Err(refusal("this join")),
        };
        let is_array = matches!(factor, TableFactor::UNNEST { .. });
        refuse_if(is_array && (is_swapped || kind == JoinKind::Full), "this join with an array")?;
        let right = self.factor(factor, &mut left.names)?;
        let is_taken = |of: &Named| {
            !of.table.is_empty() && left.names.iter().any(|own| is_same(&own.table, &of.table))
        };
        refuse_if(right.names.iter().any(is_taken), "the same alias for two tables")?;
        let sides = [left.names, right.names];
        let (on, names) = match constraint {
            JoinConstraint::On(on) => {
                let (on, level) =
                    self.within(Level::of(sides.concat()), |binder| binder.condition(on, "ON"))?;
                (on.conjuncts(), level.columns)
            }
            JoinConstraint::Using(names) => self.using(names, sides, kind, is_swapped)?,
            JoinConstraint::None if is_array || matches!(operator, J::CrossJoin(_)) => {
                (Vec::new(), sides.concat())
            }
            _ => return Err(refusal("a join without a condition")),
        };
        let all = self.view.as_ref().map_or(self.environment.hints, |view| &view.hints);
        let hints =
            if is_array { JoinHints::default() } else { all.of_join(|| position(factor.span())) };
        let (left, right) = if is_swapped { (right.rel, left.rel) } else { (left.rel, right.rel) };
        Ok(Source { rel: Rel::Join(Box::new(Join { kind, left, right, on, hints })), names })
    }

    /// Returns the conditions of `USING`, and the names of the join. Its keys come first (B6).
    fn using(
        &mut self,
        keys: &[ast::ObjectName],
        mut sides: [Vec<Named>; 2],
        kind: JoinKind,
        is_swapped: bool,
    ) -> Result<(Vec<Expr>, Vec<Named>)> {
        let mut on = Vec::new();
        let mut names = Vec::new();
        for key in keys {
            let [ast::ObjectNamePart::Identifier(key)] = &key.0[..] else {
                return Err(refusal("a path in USING"));
            };
            let left = self.take_key(&mut sides[0], key)?;
            let right = self.take_key(&mut sides[1], key)?;
            on.push(syntax::compare(
                self,
                Comparison::Equal,
                left.value.clone(),
                right.value.clone(),
            )?);
            refuse_if(left.value.expr.of != right.value.expr.of, "USING with two types")?;
            let merged = match kind {
                JoinKind::Full => {
                    let of = left.value.expr.of.clone();
                    let both = conversions::unify(vec![left.value, right.value], self.zone())?;
                    Named::new("", &left.name, Expr { kind: ExprKind::Coalesce(both), of })
                }
                _ if is_swapped => right,
                _ => left,
            };
            names.push(Named { table: String::new(), is_hidden: false, ..merged });
        }
        names.extend(sides.concat());
        Ok((on, names))
    }

    fn take_key(&mut self, side: &mut [Named], key: &ast::Ident) -> Result<Named> {
        let is_meant = |of: &Named| !of.needs_table && of.has_name(&key.value);
        let found = only(side.iter().filter(|of| is_meant(of)), key)?.cloned();
        let found = found.ok_or_else(|| self.unknown_column(std::slice::from_ref(key)))?;
        side.iter_mut().filter(|of| is_meant(of)).for_each(|of| of.needs_table = true);
        self.note_use(&found);
        Ok(found)
    }
}

/// A dotted name, with the mark of `FORCE_INDEX` if it has one.
fn marked_name(name: &ast::ObjectName) -> String {
    let parts = name.0.iter().filter_map(|part| Some(&part.as_ident()?.value[..]));
    parts.collect::<Vec<&str>>().join(".")
}

fn has_array(item: &ast::TableWithJoins) -> bool {
    let mut factors = item.joins.iter().map(|join| &join.relation).chain([&item.relation]);
    factors
        .any(|factor| matches!(factor, TableFactor::UNNEST { .. } | TableFactor::NestedJoin { .. }))
}

pub(super) fn alias_of(alias: &Option<ast::TableAlias>) -> Result<Option<&str>> {
    alias.as_ref().map(name_in).transpose()
}

pub(super) fn name_in(
    ast::TableAlias { explicit: _, name, columns, at }: &ast::TableAlias,
) -> Result<&str> {
    refuse_if(!columns.is_empty() || at.is_some(), "a list of columns after an alias")?;
    Ok(&name.value)
}

fn source_of(Relation { rel, outputs, is_struct }: Relation, alias: &str) -> Result<Source> {
    refuse_if(is_struct, "SELECT AS STRUCT in FROM")?;
    let named = |output: Output| Named {
        is_named: output.is_named,
        proto: output.proto.clone(),
        ..Named::new(alias, &output.name, output.expr())
    };
    Ok(Source { rel, names: outputs.into_iter().map(named).collect() })
}
