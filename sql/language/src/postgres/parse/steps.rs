//! The `WITH` clause of a whole statement, which may have changes of rows (G7).
//!
//! Each change is a step, which runs before the statement and leaves its rows under its name. So is
//! a query that several separately planned parts may use, because all must get the same rows. In the
//! tree, a step is a query with the step's columns, and a [`StepMark`] names its place.

use super::Parser;
use super::query::{alone, cte_of, query_of, select_of, table, with_of};
use crate::syntax::walk::{self, Node};
use crate::syntax::{Ast, Dml};
use sqlparser::ast::{Cte, Ident, Query, SetExpr, TableAlias, VisitorMut, With};
use std::ops::ControlFlow;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The most queries before a step, which has a copy of them.
const QUERIES_MAX: usize = 100;
pub(super) const CHANGES: &str = "insert update delete";

/// A statement that runs before the one that has it.
#[derive(Clone)]
pub struct Step {
    /// The name of its rows.
    pub name: String,
    /// A query or a change.
    pub statement: Ast,
}

/// Says that a `WITH` query of a tree stands for the rows of a step.
#[derive(Clone, Debug)]
pub struct StepMark {
    /// The name, with its place in the text. Copies of the query keep both.
    name: Ident,
    /// Whether the step changes rows.
    pub is_change: bool,
}

impl StepMark {
    pub(crate) fn marks(&self, query: &Cte) -> bool {
        let name = &query.alias.name;
        self.name.value == name.value && self.name.span == name.span
    }
}

/// What the parser has seen of the uses of `WITH` queries.
#[derive(Default)]
pub(super) struct Uses {
    /// Each name without a schema that stands for a table.
    pub names: Vec<String>,
    /// Whether a subquery has its own copy of the clause.
    has_copies: bool,
}

impl Parser<'_> {
    /// Parses a statement after its `WITH`. It needs a second pass if queries turn out to be shared.
    pub(super) fn statement_after_with(&mut self) -> Result<Ast> {
        let start = self.at;
        let clause = self.outermost_with(&[])?;
        let (is_recursive, names) = (
            clause.recursive,
            Vec::from_iter(clause.cte_tables.iter().map(|cte| cte.alias.name.value.clone())),
        );
        let statement = self.statement_with(Some(clause))?;
        let Uses { names: used, has_copies } = std::mem::take(&mut self.uses);
        if self.facts.steps.is_empty() && !has_copies {
            return Ok(statement);
        }
        if is_recursive {
            return Err(Error::unsupported(
                "WITH RECURSIVE is not supported with subqueries in this clause",
            ));
        }
        let shared = Vec::from_iter(
            names.into_iter().filter(|name| used.iter().filter(|own| *own == name).count() > 1),
        );
        self.at = start;
        let clause = self.outermost_with(&shared)?;
        self.statement_with(Some(clause))
    }

    fn outermost_with(&mut self, shared: &[String]) -> Result<With> {
        if self.is("recursive") {
            return self.with();
        }
        let (mut clause, mut steps) = (with_of(Vec::new(), false), Vec::new());
        self.list(|parser| parser.step(&mut clause, shared).map(|step| steps.extend(step)))?;
        self.facts.needs_locks |= !steps.is_empty();
        self.facts.steps = steps.into();
        Ok(clause)
    }

    /// Adds the next query to the clause, and returns its step, if it needs one.
    fn step(&mut self, clause: &mut With, shared: &[String]) -> Result<Option<Step>> {
        let alias = self.with_name()?;
        let (name, is_change) = (alias.name.clone(), super::is_among(CHANGES, self.word_at(1)));
        if !is_change && !shared.contains(&name.value) {
            clause.cte_tables.push(cte_of(alias, self.enclosed(Self::query)?));
            return Ok(None);
        }
        if clause.cte_tables.len() >= QUERIES_MAX {
            let message =
                format!("WITH can have at most {QUERIES_MAX} queries if one changes rows");
            return Err(SqlState::ProgramLimitExceeded.error(message));
        }
        let with = Some(clause.clone()).filter(|earlier| !earlier.cte_tables.is_empty());
        let (query, statement) = if is_change {
            let change = self.enclosed(|parser| parser.statement_with(with))?;
            (returned(&change), change)
        } else {
            let query = self.enclosed(Self::query)?;
            (query.clone(), Ast::Query(Query { with, ..*query_of(SetExpr::Query(query)) }.into()))
        };
        clause.cte_tables.push(cte_of(alias, query));
        self.facts.step_marks.push(StepMark { name: name.clone(), is_change });
        Ok(Some(Step { name: name.value, statement }))
    }

    /// Gives the clause to each subquery of a part that is planned by itself, such as `RETURNING`.
    pub(super) fn share_with(&mut self, with: Option<&With>, part: &mut dyn Node) {
        if let Some(with) = with {
            let _ = walk::visit_mut(
                part,
                &mut Sharer { with, depth: 0, has_copies: &mut self.uses.has_copies },
            );
        }
    }
}

struct Sharer<'s> {
    with: &'s With,
    depth: usize,
    has_copies: &'s mut bool,
}

impl VisitorMut for Sharer<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        self.depth -= 1;
        if self.depth == 0 {
            let with = Some(self.with.clone());
            *query = Query { with, ..*query_of(SetExpr::Query(query.clone().into())) };
            *self.has_copies = true;
        }
        ControlFlow::Continue(())
    }
}

/// A query with the columns that a change returns.
fn returned(change: &Ast) -> Box<Query> {
    let (name, alias, returning) = match change {
        Ast::Dml(Dml::Insert(dml), _) => (&dml.table, &dml.alias, &dml.returning),
        Ast::Dml(Dml::Update(dml), _) => (&dml.table, &dml.alias, &dml.returning),
        Ast::Dml(Dml::Delete(dml), _) => (&dml.table, &dml.alias, &dml.returning),
        _ => return query_of(SetExpr::Select(select_of(Vec::new(), Vec::new()).into())),
    };
    let ident = |name: &str| Ident::with_quote('"', name);
    let alias = alias.as_deref().map(|name| TableAlias {
        explicit: true,
        name: ident(name),
        columns: Vec::new(),
        at: None,
    });
    let from = returning
        .iter()
        .map(|_| alone(table(name.text.split('.').map(ident).collect(), alias.clone())));
    let items = returning.iter().flat_map(|clause| clause.items.clone()).collect();
    query_of(SetExpr::Select(select_of(items, from.collect()).into()))
}
