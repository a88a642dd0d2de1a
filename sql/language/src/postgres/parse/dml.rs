//! `INSERT`, `UPDATE`, `DELETE` and `EXPLAIN`.

use super::Parser;
use super::query::{alone, query_of, select_of};
use crate::googlesql::parse::InsertKind;
use crate::syntax::conflict::OnConflict;
use crate::syntax::dml::Returning;
use crate::syntax::dml::{Delete, Insert, InsertSource, Name, Update};
use crate::syntax::no_effect;
use crate::syntax::{Ast, Clauses, Dml};
use sqlparser::ast::{
    self, Expr, Ident, Query, SelectItem, SetExpr, TableAlias, TableAliasColumnDef, TableFactor,
    Value, With,
};
use tables::{Error, Result};

impl Parser<'_> {
    pub(super) fn query_or_change(&mut self) -> Result<Ast> {
        if self.eat("with") { self.statement_after_with() } else { self.statement_with(None) }
    }

    pub(super) fn statement_with(&mut self, with: Option<With>) -> Result<Ast> {
        let mut clauses = Box::new(Clauses::default());
        let (tag, change) = match () {
            _ if self.eat("insert into") => ("INSERT", Dml::Insert(self.insert(with)?)),
            _ if self.eat("update") => ("UPDATE", Dml::Update(self.update(with, &mut clauses)?)),
            _ if self.eat("delete from") => {
                ("DELETE", Dml::Delete(self.delete(with, &mut clauses)?))
            }
            _ => {
                return self
                    .query_with(with)
                    .map(|query| (self.facts.tag = "SELECT", Ast::Query(query)).1);
            }
        };
        self.facts.tag = tag;
        Ok(Ast::Dml(change, clauses))
    }

    pub(super) fn explain(&mut self) -> Result<Ast> {
        self.expect("explain")?;
        let mut analyze = self.eat_any("analyze analyse");
        self.eat("verbose");
        if self.is("(") && !super::is_among("select with values (", self.word_at(1)) {
            for (name, value) in self.options()? {
                match &name[..] {
                    "analyze" | "analyse" => {
                        let value = value.as_deref().unwrap_or("on");
                        analyze = scalar::postgres::text::read_bool(value)
                            .ok_or_else(|| Error::syntax("analyze requires a Boolean value"))?;
                    }
                    "format" if value.as_deref() == Some("text") => {}
                    "format" => return Err(self.refusal("this format of EXPLAIN")),
                    _ if no_effect::lists(no_effect::EXPLAIN_OPTIONS, &name) => {}
                    _ => {
                        return Err(Error::syntax(format!(
                            "unrecognized EXPLAIN option \"{name}\""
                        )));
                    }
                }
            }
        }
        if super::is_among("execute declare create refresh merge", self.word_at(0)) {
            return Err(self.refusal(&format!("EXPLAIN {}", self.word_at(0).to_uppercase())));
        }
        let explained = match self.query_or_change()? {
            Ast::Query(query) => Ast::Explain { analyze, query },
            change => Ast::ExplainChange { analyze, change: change.into() },
        };
        if !self.facts.steps.is_empty() {
            return Err(Error::unsupported("EXPLAIN of a change of rows in WITH is not supported"));
        }
        self.facts.tag = "EXPLAIN";
        Ok(explained)
    }

    /// An expression, or `DEFAULT`.
    fn value(&mut self) -> Result<Expr> {
        let span = self.token().span;
        if self.eat("default") {
            Ok(Expr::Identifier(Ident::with_span(span, "DEFAULT")))
        } else {
            self.expr()
        }
    }

    fn insert(&mut self, with: Option<With>) -> Result<Insert> {
        let table = self.name()?;
        let alias = self.clause("as", Self::word)?;
        let has_columns =
            self.is("(") && !super::is_among("select with table values (", self.word_at(1));
        let mut columns = has_columns
            .then(|| self.enclosed(|parser| parser.list(Self::assigned_column)))
            .transpose()?;
        let overrides_identity = self.eat("overriding system value");
        let ignores_identity = self.eat("overriding user value");
        let source = if self.eat("default values") {
            columns = Some(Vec::new());
            InsertSource::Values(vec![Vec::new()])
        } else {
            self.rows(with.as_ref())?
        };
        if ignores_identity && matches!(source, InsertSource::Query(_)) {
            return Err(self.refusal("OVERRIDING USER VALUE with a query"));
        }
        let mut conflict = self.clause("on conflict", Self::conflict)?;
        for OnConflict { set, filter, .. } in conflict.iter_mut() {
            for value in set.iter_mut().map(|(_, value)| value).chain(filter) {
                self.share_with(with.as_ref(), value);
            }
        }
        Ok(Insert {
            kind: InsertKind::Insert,
            table,
            alias,
            columns,
            source,
            replaces: false,
            overrides_identity,
            ignores_identity,
            conflict: conflict.map(Box::new),
            returning: self.returning(with.as_ref())?,
        })
    }

    fn rows(&mut self, with: Option<&With>) -> Result<InsertSource> {
        let start = self.at;
        if self.eat("values") {
            let mut rows =
                self.list(|parser| parser.enclosed(|parser| parser.list(Self::value)))?;
            if !self.continues_query() {
                self.share_with(with, &mut rows);
                return Ok(InsertSource::Values(rows));
            }
            self.at = start;
        }
        let query = self.query()?;
        Ok(InsertSource::Query(if with.is_none() {
            query
        } else {
            Box::new(Query { with: with.cloned(), ..*query_of(SetExpr::Query(query)) })
        }))
    }

    fn conflict(&mut self) -> Result<OnConflict> {
        let index = self.clause("on constraint", Self::column_name)?;
        let mut clause = OnConflict { index, ..OnConflict::default() };
        let has_key = self.is("(");
        if has_key {
            for ((text, _), part) in self.enclosed(|parser| parser.list(Self::index_part))? {
                match part.expression {
                    Some(expression) => clause.expressions.push(expression),
                    None => clause.target.push(Name { text, position: None }),
                }
            }
            clause.predicate =
                self.clause("where", |parser| parser.with_text(Self::expr))?.map(|(_, text)| text);
        }
        if self.eat("do nothing") {
            return Ok(clause);
        }
        if clause.index.is_none() && !has_key {
            return Err(self.here(Error::syntax(
                "ON CONFLICT DO UPDATE requires inference specification or constraint name",
            )));
        }
        let set = self.expect("do update").and_then(|()| self.assignments())?;
        Ok(OnConflict { set, filter: self.clause("where", Self::expr)?, ..clause })
    }

    fn assigned_column(&mut self) -> Result<Name> {
        let name = self.column_name()?;
        if self.is_any(". [") {
            Err(self.refusal("an assignment to a part of a column"))
        } else {
            Ok(name)
        }
    }

    fn assignments(&mut self) -> Result<Vec<(Name, Expr)>> {
        self.expect("set")?;
        let all = self.list(|parser| {
            if !parser.is("(") {
                return Ok(vec![(
                    parser.assigned_column()?,
                    parser.expect("=").and_then(|()| parser.value())?,
                )]);
            }
            let names = parser.enclosed(|parser| parser.list(Self::assigned_column))?;
            parser.expect("=")?;
            parser.eat("row");
            let values = parser.enclosed(|parser| {
                if parser.starts_query() {
                    parser.query().map(|query| columns_of(&query, names.len()))
                } else {
                    parser.list(Self::value)
                }
            })?;
            if values.len() != names.len() {
                return Err(Error::syntax("number of columns does not match number of values"));
            }
            Ok(names.into_iter().zip(values).collect())
        })?;
        Ok(all.concat())
    }

    /// The table of an `UPDATE` or a `DELETE`, and its alias.
    fn target(&mut self) -> Result<(Name, Option<String>)> {
        self.eat("only");
        let table = self.name()?;
        Ok((
            table,
            (self.eat("as") || self.is_name() && !self.is("set"))
                .then(|| self.word())
                .transpose()?,
        ))
    }

    fn filter(&mut self) -> Result<Expr> {
        self.refuse("where current of")?;
        Ok(self.clause("where", Self::expr)?.unwrap_or(Expr::value(Value::Boolean(true))))
    }

    fn update(&mut self, with: Option<With>, clauses: &mut Clauses) -> Result<Update> {
        let (table, alias) = self.target()?;
        let set = self.assignments()?;
        (clauses.with, clauses.from) =
            (with, self.clause("from", Self::tables)?.unwrap_or_default());
        Ok(Update {
            table,
            alias,
            set,
            filter: self.filter()?,
            returning: self.returning(clauses.with.as_ref())?,
        })
    }

    fn delete(&mut self, with: Option<With>, clauses: &mut Clauses) -> Result<Delete> {
        let (table, alias) = self.target()?;
        (clauses.with, clauses.from) =
            (with, self.clause("using", Self::tables)?.unwrap_or_default());
        Ok(Delete {
            is_truncate: false,
            table,
            alias,
            filter: self.filter()?,
            returning: self.returning(clauses.with.as_ref())?,
        })
    }

    fn returning(&mut self, with: Option<&With>) -> Result<Option<Returning>> {
        let mut items = self.clause("returning", |parser| parser.list(Self::item))?;
        self.share_with(with, &mut items);
        Ok(items.map(|items| Returning { action: None, items }))
    }
}

/// A subquery for each column of `SET (a, b) = (SELECT …)`. The binder knows them by an alias
/// without `AS`.
fn columns_of(query: &Query, count: usize) -> Vec<Expr> {
    let name = |index: usize| Ident::with_quote('"', format!("column{}", index + 1));
    let columns = Vec::from_iter(
        (0..count).map(|index| TableAliasColumnDef { name: name(index), data_type: None }),
    );
    let alias = Some(TableAlias {
        explicit: false,
        name: Ident::with_quote('"', "row"),
        columns,
        at: None,
    });
    let rows = alone(TableFactor::Derived {
        lateral: false,
        subquery: query.clone().into(),
        alias,
        sample: None,
    });
    let select = |name| {
        let select =
            select_of(vec![SelectItem::UnnamedExpr(Expr::Identifier(name))], vec![rows.clone()]);
        Expr::Subquery(query_of(SetExpr::Select(select.into())))
    };
    // With all columns, each subquery gets the same plan, and so its `LIMIT` keeps the same row.
    let of_whole_row = |index| Expr::CompoundFieldAccess {
        root: select(Ident::with_quote('"', "row")).into(),
        access_chain: vec![ast::AccessExpr::Dot(Expr::Identifier(name(index)))],
    };
    (0..count)
        .map(
            |index| {
                if query.limit_clause.is_some() { of_whole_row(index) } else { select(name(index)) }
            },
        )
        .collect()
}
