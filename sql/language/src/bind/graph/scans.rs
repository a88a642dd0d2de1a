//! Reads the nodes or the edges of one pattern. Several tables, or both directions of one, form a
//! union. So a path has a union for each pattern, and not one for each combination of tables.

use super::definition::Scanned;
use super::element::{Element, State, comparer, equal, integer};
use super::route::Way;
use super::walk::Walker;
use super::{COLUMNS_MAX, SCANS_MAX, count};
use crate::bind::from::positions;
use crate::bind::is_same;
use crate::googlesql::parse::graph::ast::{Direction, Filler};
use crate::googlesql::parse::hints::forced;
use engine::tree::{Col, Expr, ExprKind, JoinKind, Rel};
use scalar::functions::graphs::ELEMENT;
use scalar::graph::{Kind, Tables};
use scalar::{Datum, Type};
use std::collections::BTreeMap;
use tables::{Code, Error, Result};

/// A value that the rows of a pattern have.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Whole,
    /// The number of a table: that of the element, or of the node on one side of an edge.
    Number(Option<usize>),
    /// A slot of the same.
    Slot(Option<usize>, usize),
}

type Parts = BTreeMap<Part, Expr>;

/// The rows of one table that may match a pattern.
struct Branch {
    rel: Rel,
    /// What connects them to the rows so far.
    on: Vec<Expr>,
    parts: Parts,
}

impl<'w> Walker<'w, '_> {
    /// Joins the nodes of some tables. If a place is given, they are those with its key.
    pub(super) fn nodes(
        &mut self,
        fillers: &[Filler],
        tables: &Tables,
        place: Option<&Element>,
    ) -> Result<Element> {
        let tables = place.map_or_else(|| tables.clone(), |place| tables & &place.tables);
        let index = self.index_of(fillers, &tables)?;
        let mut branches = Vec::new();
        for &table in &tables {
            let scanned = self.scanned(table, index)?;
            let key = scanned.columns(&self.graph.declared[table].key)?;
            let mut on = Vec::new();
            if let Some(place) = place {
                let compare = place.comparer(table);
                on.extend(
                    key.iter().zip(place.key_in(table)).map(|(own, of)| compare(own.clone(), of)),
                );
                on.extend((place.tables.len() > 1).then(|| place.is_of(table)));
            }
            let values = [key, scanned.properties].concat();
            branches.push(self.branch(scanned.rel, table, values, on));
        }
        let parts = self.join(branches, Kind::Node, &tables)?;
        let node = self.element(&parts, None, tables);
        self.note_columns(&node);
        Ok(node)
    }

    /// Joins edges. `from` is a node that they must have, and its side. Also returns their nodes.
    pub(super) fn edges(
        &mut self,
        filler: &Filler,
        direction: Direction,
        ways: &[Way],
        from: Option<(&Element, usize)>,
    ) -> Result<(Element, [Element; 2])> {
        let fits =
            |way: &&Way| from.is_none_or(|(node, side)| node.tables.contains(&way.nodes[side]));
        let ways = Vec::from_iter(ways.iter().filter(fits));
        let tables = Tables::from_iter(ways.iter().map(|way| way.table));
        let index = self.index_of(std::slice::from_ref(filler), &tables)?;
        let mut branches = Vec::new();
        for way in &ways {
            let (rel, values, mut keys) = self.edge_rows(way.table, index)?;
            let mut on = Vec::new();
            let takes_null = way.nodes.map(|node| self.graph.layout.tables[node].has_edges_at_null);
            // A loop counts once.
            if direction == Direction::Any && way.is_reversed && way.nodes[0] == way.nodes[1] {
                let pairs = keys[0]
                    .iter()
                    .zip(&keys[1])
                    .map(|(a, b)| comparer(takes_null[0])(a.clone(), b.clone()));
                on.push(Expr::and(pairs).negated());
            }
            keys.rotate_left(usize::from(way.is_reversed));
            if let Some((node, side)) = from {
                let pairs = keys[side].iter().cloned().zip(node.key_in(way.nodes[side]));
                on.extend(pairs.map(|(own, other)| comparer(takes_null[side])(own, other)));
                on.extend(takes_null[side].then(|| node.is_of(way.nodes[side])));
            }
            let mut branch = self.branch(rel, way.table, values, on);
            for (side, (node, key)) in way.nodes.into_iter().zip(keys).enumerate() {
                let slots = self.graph.layout.tables[node].key.iter();
                branch.parts.extend(slots.map(|slot| Part::Slot(Some(side), *slot)).zip(key));
                branch.parts.insert(Part::Number(Some(side)), integer(node as i64));
            }
            branches.push(branch);
        }
        let parts = self.join(branches, Kind::Edge, &tables)?;
        let end = |side| {
            self.element(&parts, Some(side), ways.iter().map(|way| way.nodes[side]).collect())
        };
        let (edge, ends) = (self.element(&parts, None, tables), [end(0), end(1)]);
        self.note_columns(&edge);
        Ok((edge, ends))
    }

    /// A query that groups by an element can name its properties.
    fn note_columns(&mut self, element: &Element) {
        let key = Vec::from_iter(element.whole().and_then(Expr::as_column));
        self.binder.dependencies.push((key, element.columns()));
    }

    /// The rows of an edge table, the values of its slots, and the keys of its source and
    /// destination. An end that references other columns than a key needs a join to find the key.
    fn edge_rows(
        &mut self,
        table: usize,
        index: Option<&str>,
    ) -> Result<(Rel, Vec<Expr>, [Vec<Expr>; 2])> {
        let graph = self.graph;
        let (declared, scanned) = (&graph.declared[table], self.scanned(table, index)?);
        let (mut rel, mut keys) = (scanned.rel.clone(), [Vec::new(), Vec::new()]);
        let ends =
            declared.ends.iter().flatten().zip(graph.layout.tables[table].ends.iter().flatten());
        for (key, (end, (node, _))) in keys.iter_mut().zip(ends) {
            let (own, wanted) = (scanned.columns(&end.columns)?, &graph.declared[*node].key);
            let find = |name: &String| {
                Some(own[end.referenced.iter().position(|other| is_same(other, name))?].clone())
            };
            *key = match wanted.iter().map(find).collect::<Option<Vec<Expr>>>() {
                Some(key) if key.len() == own.len() => {
                    let present = key.iter().map(|part| equal(part.clone(), part.clone()));
                    let takes_null = graph.layout.tables[*node].has_edges_at_null;
                    rel = rel.filter(present.filter(|_| takes_null).collect());
                    key
                }
                _ => {
                    let nodes = self.scanned(*node, None)?;
                    let pairs = own.iter().cloned().zip(nodes.columns(&end.referenced)?);
                    let on = pairs.map(|(own, other)| equal(own, other)).collect();
                    rel = rel.join(JoinKind::Inner, nodes.rel.clone(), on);
                    nodes.columns(wanted)?
                }
            };
        }
        Ok((
            rel,
            [scanned.columns(&declared.key)?, keys.concat(), scanned.properties].concat(),
            keys,
        ))
    }

    /// The index that a pattern forces. One of its tables must have it.
    fn index_of<'f>(&self, fillers: &'f [Filler], tables: &Tables) -> Result<Option<&'f str>> {
        let Some(index) = fillers.iter().find_map(|filler| filler.index.as_deref()) else {
            return Ok(None);
        };
        if tables.is_empty() || tables.iter().any(|table| self.has_index(*table, forced(index).0)) {
            return Ok(Some(index));
        }
        let message = format!("no table of the pattern has the index `{}`", forced(index).0);
        Err(Error::new(Code::UnknownIndex, message))
    }

    fn has_index(&self, table: usize, name: &str) -> bool {
        let catalog = self.binder.environment.catalog;
        let own = &self.graph.declared[table].table;
        let Some(table) = catalog.find(own) else { return false };
        let mut names = table.indexes().iter().filter_map(|index| index.name().rsplit('.').next());
        is_same(name, tables::read::BASE_TABLE)
            || names.any(|own| is_same(own, name))
            || self.binder.vector_index(table, name).is_some()
    }

    fn scanned(&mut self, table: usize, index: Option<&str>) -> Result<Scanned> {
        count(&mut self.binder.graphs.scans, 1, SCANS_MAX, "scans of element tables")?;
        let mut scanned =
            self.binder.element_table(self.graph.object, &self.graph.declared[table])?;
        let mut index = index.map(forced).filter(|(name, _)| self.has_index(table, name));
        // A view has asked for its own rights.
        let (Rel::Scan(scan), false) = (&mut scanned.rel, self.graph.declared[table].is_view)
        else {
            return Ok(scanned);
        };
        if let Some(id) = index.and_then(|(name, _)| self.binder.vector_index(&scan.table, name)) {
            self.binder.note_id(id);
            index = None;
        }
        if !self.binder.has_all_rights() {
            self.binder.privileges.add_table(&scan.table, positions(scan), true);
            index.iter().for_each(|(name, _)| self.binder.privileges.add_index(&scan.table, name));
        }
        if let Some((name, is_loose)) = index {
            (scan.forced, scan.is_forced_loosely) = (Some(name.to_owned()), is_loose);
            self.binder.note_index(scan);
        }
        Ok(scanned)
    }

    /// Gives the values of a table's slots their columns.
    fn branch(&mut self, rel: Rel, table: usize, values: Vec<Expr>, on: Vec<Expr>) -> Branch {
        let (of, mut computed) = (&self.graph.layout.tables[table], Vec::new());
        let values = Vec::from_iter(of.slots().zip(values).map(|(slot, value)| {
            self.column_with(value, &self.graph.layout.slots[slot].name, &mut computed)
        }));
        let mut parts =
            Parts::from_iter(of.slots().map(|slot| Part::Slot(None, slot)).zip(values.clone()));
        let arguments = [vec![integer(table as i64)], values].concat();
        let whole = Expr::call(&ELEMENT, arguments, self.graph.type_of(of.kind(), [table].into()));
        parts.extend([(Part::Whole, whole), (Part::Number(None), integer(table as i64))]);
        Branch { rel: rel.map(computed), on, parts }
    }

    /// The value itself if it is a column, or else a new column for it.
    fn column_with(&mut self, value: Expr, name: &str, computed: &mut Vec<(Col, Expr)>) -> Expr {
        if value.as_column().is_some() {
            return value;
        }
        let column = self.binder.new_column(name);
        self.binder.pass_proto(&value, column);
        let reference = Expr::column(column, value.data_type.clone());
        computed.push((column, value));
        reference
    }

    /// Joins the rows of all branches to the rows so far, and returns a column for each part.
    fn join(&mut self, mut branches: Vec<Branch>, kind: Kind, tables: &Tables) -> Result<Parts> {
        for Branch { rel, parts, .. } in &mut branches {
            let mut computed = Vec::new();
            for (part, value) in parts.iter_mut() {
                *value = self.column_with(value.clone(), self.name_of(*part), &mut computed);
            }
            *rel = std::mem::replace(rel, Rel::unit()).map(computed);
        }
        let Branch { rel, on, parts } = match <[Branch; 1]>::try_from(branches) {
            Ok([only]) => only,
            Err(all) => self.united(all, self.graph.type_of(kind, tables.clone()))?,
        };
        let is_repeated = self.is_repeated;
        self.extend(|left| match left {
            Rel::Values { columns, rows } if columns.is_empty() && rows.len() == 1 => {
                rel.filter(on)
            }
            left if is_repeated => left.cross_join(rel.filter(on)),
            left => left.join(JoinKind::Inner, rel, on),
        });
        Ok(parts)
    }

    /// Each branch keeps its conditions, and is looked up by itself. A part that it lacks is NULL.
    fn united(&mut self, branches: Vec<Branch>, whole_type: Type) -> Result<Branch> {
        let numbers = [None, Some(0), Some(1)].map(|side| (Part::Number(side), integer(0)));
        let mut parts = Parts::from(numbers);
        parts.extend(branches.iter().flat_map(|branch| branch.parts.clone()));
        parts.insert(Part::Whole, Expr::literal(Datum::Null, whole_type));
        let (size, what) =
            (branches.len() * parts.len(), "columns in patterns that fit several tables");
        count(&mut self.binder.graphs.columns, size, COLUMNS_MAX, what)
            .map_err(|error| error.with_hint("give the patterns labels"))?;
        let mut columns = Vec::new();
        for (part, value) in &mut parts {
            let column = self.binder.new_column(self.name_of(*part));
            self.binder.pass_proto(value, column);
            let has_tokens =
                matches!(part, Part::Slot(_, slot) if self.graph.layout.slots[*slot].has_tokens);
            self.binder.graphs.tokens.extend(has_tokens.then_some(column));
            value.kind = ExprKind::Column(column);
            columns.push(column);
        }
        let mut inputs = Vec::new();
        for Branch { rel, on, parts: own } in branches {
            let mut nulls: Vec<(Col, Expr)> = Vec::new();
            let counterpart = |(part, like): (&Part, &Expr)| {
                own.get(part).and_then(Expr::as_column).unwrap_or_else(|| {
                    let null = Expr::literal(Datum::Null, like.data_type.clone());
                    self.binder.column_for(null, "null", &Default::default(), &mut nulls)
                })
            };
            let counterparts = parts.iter().map(counterpart).collect();
            inputs.push((rel.filter(on).map(nulls), counterparts));
        }
        let rel = if inputs.is_empty() {
            Rel::Values { columns, rows: Vec::new() }
        } else {
            Rel::Union { columns, inputs }
        };
        Ok(Branch { rel, on: Vec::new(), parts })
    }

    /// The element that some parts describe, or the node on one side of it.
    fn element(&self, parts: &Parts, side: Option<usize>, tables: Tables) -> Element {
        let slot = |(part, value): (&Part, &Expr)| match *part {
            Part::Slot(own, slot) if own == side => Some((slot, value.clone())),
            _ => None,
        };
        Element {
            layout: self.graph.layout.clone(),
            tables,
            number: parts[&Part::Number(side)].clone(),
            slots: parts.iter().filter_map(slot).collect(),
            state: side
                .map_or_else(|| State::Loaded(parts[&Part::Whole].clone()), |_| State::Referenced),
        }
    }

    /// The name of a part's column in plans.
    fn name_of(&self, part: Part) -> &'w str {
        match part {
            Part::Whole => "element",
            Part::Number(_) => "table",
            Part::Slot(_, slot) => match &self.graph.layout.slots[slot].name[..] {
                "" => "key",
                name => name,
            },
        }
    }
}
