//! Binds graph queries. They become scans, joins, unions and recursions over the graph's tables.
//!
//! | file | job |
//! |---|---|
//! | `definition` | the declaration of a graph, and the layout of its elements |
//! | `statements` | `CALL`, `FILTER`, `LET`, `FOR`, `RETURN`, `NEXT` and set operations |
//! | `matching`, `variables` | one `MATCH`: its variables, its paths and their selectors |
//! | `route` | the tables that can match each pattern, and the place at which a path begins |
//! | `walk`, `scans` | the joins along one path |
//! | `names` | the variables on which a condition depends |
//! | `repeat`, `costs` | quantified patterns, and the sums that `CHEAPEST` compares |
//! | `element`, `dynamic` | the columns of a node or an edge, and the labels and properties in them |
//! | `calls` | functions, predicates, and aggregates over arrays |
//! | `unread` | leaves unused properties out of the elements that arrays and paths hold |

mod calls;
mod costs;
mod definition;
mod dynamic;
mod element;
mod matching;
mod names;
mod repeat;
mod route;
mod scans;
mod statements;
mod unread;
mod variables;
mod walk;

pub(crate) use calls::joined_paths;
pub use element::Element;
pub(crate) use element::{columns_of, properties, property};

use super::Binder;
use super::from::{Source, name_of};
use crate::googlesql::parse::graph::{self, ast::Query};
use crate::googlesql::parse::position;
use engine::tree::{Col, Expr, ExprKind};
use scalar::functions::graphs::SLOT;
use scalar::graph::{GraphType, Kind, Layout, Tables};
use scalar::{Datum, Type};
use sqlparser::ast::TableFactor;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::catalog::ElementTable;
use tables::catalog::Object;
use tables::{Code, Error, Result};

/// The most node and edge patterns in a statement.
const PATTERNS_MAX: usize = 200;
/// The most scans for them. A pattern has one for each table that can match it.
const SCANS_MAX: usize = 10_000;
/// The most columns that those scans give to unions. Each gives one for every property of its union.
const COLUMNS_MAX: usize = 1_000_000;

/// What the binder knows about the graphs of a statement.
#[derive(Default)]
pub(super) struct Graphs<'b> {
    known: Vec<Graph<'b>>,
    /// That of the innermost graph query.
    current: Option<Graph<'b>>,
    patterns: usize,
    scans: usize,
    columns: usize,
    /// The columns of unions that have a `TOKENLIST`.
    tokens: BTreeSet<Col>,
}

/// A graph of the catalog.
#[derive(Clone)]
struct Graph<'b> {
    object: &'b Object,
    declared: &'b [ElementTable],
    layout: Arc<Layout>,
}

impl Graph<'_> {
    fn type_of(&self, kind: Kind, tables: Tables) -> Type {
        GraphType { kind, tables, layout: self.layout.clone() }.into()
    }

    fn path_type(&self) -> Type {
        self.type_of(Kind::Path, (0..self.declared.len()).collect())
    }
}

impl<'b> Binder<'b> {
    /// Whether the current text is part of a graph query.
    pub(crate) fn is_in_graph(&self) -> bool {
        self.graphs.current.is_some()
    }

    /// Whether a value is a `TOKENLIST` property from a union of tables, or from a whole element.
    pub(crate) fn is_property_with_tokens(&self, value: &Expr) -> bool {
        match &value.kind {
            ExprKind::Column(column) => self.graphs.tokens.contains(column),
            ExprKind::Call(function, of) if **function == SLOT => {
                matches!((of[0].data_type.graph(), &of[1].kind),
                    (Some(own), ExprKind::Literal(Datum::Int64(slot))) if own.layout.slots[*slot as usize].has_tokens)
            }
            _ => false,
        }
    }

    /// Binds a table of `FROM`, if it is a graph query.
    pub(crate) fn graph_table(&mut self, factor: &TableFactor) -> Result<Option<Source>> {
        let Some((outline, arguments)) = graph::call_of(factor) else { return Ok(None) };
        let Some(super::from::NamedTable { alias, sample, .. }) =
            super::from::NamedTable::of(factor)?
        else {
            return Ok(None);
        };
        let query = graph::query(outline, arguments)?;
        let mut source = self.in_its_graph(&query)?;
        source.rename_table(name_of(alias).unwrap_or_default());
        alias.iter().try_for_each(|alias| source.rename_columns(alias, self.dialect.rules()))?;
        Ok(Some(Source { rel: self.sampled(source.rel, sample.as_ref())?, names: source.names }))
    }

    fn in_its_graph(&mut self, query: &Query) -> Result<Source> {
        let graph = self.graph_of(query)?;
        let enclosing = self.graphs.current.replace(graph.clone());
        let source = self.graph_query(&graph, query);
        self.graphs.current = enclosing;
        source
    }

    fn graph_of(&mut self, query: &Query) -> Result<Graph<'b>> {
        let Some(first) = query.graph.first() else {
            let error = || {
                Error::syntax("the subquery names no graph")
                    .with_hint("write { GRAPH name MATCH … }")
            };
            return self.graphs.current.clone().ok_or_else(error);
        };
        let name = Vec::from_iter(query.graph.iter().map(|part| &part.value[..])).join(".");
        let object = self.environment.catalog.objects.find(&name);
        let Some((object, declared)) = object.and_then(|object| Some((object, object.graph()?)))
        else {
            let error = Error::unknown_object("property graph", &name);
            return Err(error.with_code(Code::UnknownTable).at(position(first.span)));
        };
        self.note_id(object.id);
        if !self.has_all_rights() {
            self.privileges.add_view(&object.name);
        }
        if let Some(known) = self.graphs.known.iter().find(|known| known.object.id == object.id) {
            return Ok(known.clone());
        }
        // These scans only tell the types.
        let privileges = self.privileges.clone();
        let layout = Arc::new(self.layout_of(object, &declared.elements)?);
        self.privileges = privileges;
        let graph = Graph { object, declared: &declared.elements, layout };
        self.graphs.known.push(graph.clone());
        Ok(graph)
    }
}

/// Refuses a column that would take a node, an edge or a path out of its statement.
pub(crate) fn check_returned(name: &str, data_type: &Type) -> Result<()> {
    if !data_type.holds_graph() {
        return Ok(());
    }
    Err(Error::type_error(format!("`{name}` cannot be returned: it has a node, an edge or a path"))
        .with_hint("return its properties, or TO_JSON of it"))
}

fn count(counter: &mut usize, more: usize, limit: usize, what: &str) -> Result<()> {
    *counter += more;
    if *counter <= limit {
        return Ok(());
    }
    Err(Error::new(Code::Limit, format!("the statement has more than {limit} {what}")))
}
