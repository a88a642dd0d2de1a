//! The types of a property graph's nodes, edges and paths.
//!
//! An element is a [`Datum::Array`]: the number of its table, and then that table's
//! [slots](TableLayout::slots). Arrays compare part by part, and take NULL to equal NULL. So two
//! elements are equal exactly if they are the same. A path is an array of its nodes and edges.

use crate::functions::unchecked;
use crate::{Datum, Type};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use tables::Result;

/// Element tables, by their positions in [`Layout::tables`].
pub type Tables = BTreeSet<usize>;

/// The type of a node, an edge or a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphType {
    /// Which of the three it is.
    pub kind: Kind,
    /// The tables whose properties a statement can name. They do not change a value's form.
    pub tables: Tables,
    /// The graph.
    pub layout: Arc<Layout>,
}

/// What a value of a graph is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "GQL names them")]
pub enum Kind {
    Node,
    Edge,
    Path,
}

/// What the elements of one graph consist of.
#[derive(Debug, PartialEq, Eq)]
pub struct Layout {
    /// The name of the graph.
    pub name: String,
    /// Its element tables.
    pub tables: Vec<TableLayout>,
    /// Its properties in the order of their names, and then the parts of keys.
    pub slots: Vec<Slot>,
}

/// A value that the elements of one or more tables have.
#[derive(Debug, PartialEq, Eq)]
pub struct Slot {
    /// The name of a property. It is empty for a part of a key, and for a dynamic column.
    pub name: String,
    /// The type.
    pub of: Type,
    /// Whether it is a `TOKENLIST`, which only a search can read.
    pub has_tokens: bool,
}

/// One element table. It names slots by their positions in [`Layout::slots`].
#[derive(Debug, PartialEq, Eq)]
pub struct TableLayout {
    /// The alias.
    pub name: String,
    /// The labels, sorted.
    pub labels: Vec<String>,
    /// The key.
    pub key: Vec<usize>,
    /// Whether a column of the key can be NULL or NaN, which `=` does not find.
    pub has_null_keys: bool,
    /// Whether such a node can have edges, because they reference other columns than its key.
    pub has_edges_at_null: bool,
    /// For the source and the destination of an edge: the node table, and the slots with its key.
    pub ends: Option<[(usize, Vec<usize>); 2]>,
    /// The properties, sorted.
    pub properties: Vec<usize>,
    /// The slot with a further label of each element.
    pub dynamic_label: Option<usize>,
    /// The slot with a JSON object of further properties.
    pub dynamic_properties: Option<usize>,
}

impl TableLayout {
    /// Whether the rows are nodes or edges.
    pub fn kind(&self) -> Kind {
        if self.ends.is_some() { Kind::Edge } else { Kind::Node }
    }

    /// The slots that identify an element. A row is several edges if it references several nodes.
    pub fn identity(&self) -> impl Iterator<Item = usize> {
        self.key.iter().chain(self.ends.iter().flatten().flat_map(|(_, key)| key)).copied()
    }

    /// The slots of an element, in their order.
    pub fn slots(&self) -> impl Iterator<Item = usize> {
        self.identity()
            .chain(self.properties.iter().copied())
            .chain(self.dynamic_label)
            .chain(self.dynamic_properties)
    }

    /// The value of a slot among those of an element.
    pub(crate) fn value<'d>(
        &self,
        values: &'d [Datum],
        wanted: Option<usize>,
    ) -> Option<&'d Datum> {
        self.slots().zip(values).find(|(slot, _)| Some(*slot) == wanted).map(|(_, value)| value)
    }
}

impl Layout {
    /// The table of an element, and the values of its slots.
    pub(crate) fn open<'d>(&self, element: &'d Datum) -> Result<(&TableLayout, &'d [Datum])> {
        let (number, values) = element.parts()?.split_first().ok_or_else(unchecked)?;
        Ok((self.tables.get(number.int()? as usize).ok_or_else(unchecked)?, values))
    }

    /// The tables of a kind that pass a test.
    pub fn tables_with(&self, kind: Kind, test: impl Fn(&TableLayout) -> bool) -> Tables {
        let fits =
            |number: &usize| self.tables[*number].kind() == kind && test(&self.tables[*number]);
        (0..self.tables.len()).filter(fits).collect()
    }
}

impl GraphType {
    /// The slots of the properties that a statement can name, in the order of their names.
    pub fn properties(&self) -> BTreeSet<usize> {
        self.tables
            .iter()
            .flat_map(|table| &self.layout.tables[*table].properties)
            .copied()
            .collect()
    }

    /// The type of the values of both types, if they are of one kind in one graph.
    pub fn union(&self, other: &GraphType) -> Option<Type> {
        let is_alike = self.kind == other.kind && self.layout == other.layout;
        is_alike.then(|| GraphType { tables: &self.tables | &other.tables, ..self.clone() }.into())
    }

    /// The type of a path's nodes or edges.
    pub fn part(&self, kind: Kind) -> Type {
        let tables = self.tables.iter().filter(|table| self.layout.tables[**table].kind() == kind);
        GraphType { kind, tables: tables.copied().collect(), layout: self.layout.clone() }.into()
    }
}

impl From<GraphType> for Type {
    fn from(of: GraphType) -> Type {
        Type::Graph(Arc::new(of))
    }
}

impl fmt::Display for GraphType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "GRAPH_{}({})", format!("{:?}", self.kind).to_uppercase(), self.layout.name)
    }
}
