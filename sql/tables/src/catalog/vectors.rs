//! The declaration of a vector index, and its leaves as a process knows them (N4).

use super::{Catalog, Index, Options, VectorIndex};
use proto::vectors::{Metric, squared_distance};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, PoisonError};
use truetime::Timestamp;

/// The clauses of a vector index, with the ids of their columns (level 8).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vectors {
    /// What makes a vector near.
    pub metric: Metric,
    /// The name of its kind in the statement.
    pub method: Method,
    /// The further key columns. Entries store them.
    pub further: Vec<u32>,
    /// `STORING`.
    pub storing: Vec<u32>,
}

/// The kinds of vector indexes that statements name. All have the same rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Method {
    /// Cloud Spanner's.
    Scann,
    /// pgvector's `hnsw`.
    Hnsw,
    /// pgvector's `ivfflat`.
    Ivfflat,
}

/// Each metric with its `distance_type`, and with its operator class in pgvector.
pub const METRICS: [(Metric, &str, &str); 3] = [
    (Metric::Cosine, "COSINE", "vector_cosine_ops"),
    (Metric::Euclidean, "EUCLIDEAN", "vector_l2_ops"),
    (Metric::DotProduct, "DOT_PRODUCT", "vector_ip_ops"),
];

impl Method {
    /// The word after `USING`.
    pub fn name(self) -> &'static str {
        ["scann", "hnsw", "ivfflat"][self as usize]
    }
}

impl Vectors {
    /// The operator class in pgvector.
    pub fn class(&self) -> &'static str {
        METRICS.iter().find(|(metric, ..)| *metric == self.metric).map_or("", |(.., class)| class)
    }
}

/// The value of an option.
pub(crate) fn option<'o>(options: &'o Options, name: &str) -> Option<&'o str> {
    options.iter().find(|(own, _)| own == name).map(|(_, value)| &value[..])
}

impl Index {
    /// The clauses of `CREATE VECTOR INDEX`, if that statement has made this index of a table.
    pub fn as_scann(&self, table: u32) -> Option<VectorIndex> {
        let vectors = self.vectors.as_ref().filter(|vectors| vectors.method == Method::Scann)?;
        let key = self.key.iter().map(|part| part.column);
        Some(VectorIndex {
            table,
            columns: key.chain(vectors.further.iter().copied()).collect(),
            storing: vectors.storing.clone(),
            filter: self.filter.clone(),
            options: self.options.clone(),
        })
    }

    /// Whether the option `disable_search` keeps queries from a vector index.
    pub fn is_search_disabled(&self) -> bool {
        option(&self.options, "disable_search").is_some_and(|of| of.eq_ignore_ascii_case("true"))
    }

    /// The number of leaves of which a search names a part: `num_leaves` or `lists`, or its default.
    pub fn declared_leaves(&self) -> f64 {
        let is_of_pgvector = self.vectors.as_ref().is_some_and(|of| of.method != Method::Scann);
        let (name, default) =
            if is_of_pgvector { ("lists", 100.0) } else { ("num_leaves", 1_000.0) };
        option(&self.options, name).and_then(|count| count.parse().ok()).unwrap_or(default)
    }
}

impl Catalog {
    /// The name and the clauses of each `CREATE VECTOR INDEX`, whether or not it has made entries.
    pub fn vector_indexes(&self) -> impl Iterator<Item = (&str, VectorIndex)> {
        let built = self.tables().flat_map(|table| {
            table
                .declared_indexes()
                .filter_map(|index| Some((index.name(), index.definition().as_scann(table.id())?)))
        });
        built.chain(
            self.objects
                .iter()
                .filter_map(|object| Some((&object.name[..], object.vector_index()?.clone()))),
        )
    }
}

/// A cluster of entries.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Leaf {
    pub id: u64,
    /// It never changes. Only the first leaf can lack one.
    pub centroid: Vec<f32>,
    /// The number of entries up to which it is not split, if that is more than for other leaves.
    pub limit: u64,
    /// Whether a job is moving its entries to other leaves.
    pub is_draining: bool,
}

/// The leaves of an index at one timestamp.
#[derive(Debug)]
pub(crate) struct Leaves {
    /// Each change of a leaf replaces it. Without one, only the first leaf exists, and has no row.
    pub token: Option<u64>,
    /// In the order of their ids.
    pub all: Vec<Leaf>,
    pub read_at: Timestamp,
}

impl Leaf {
    /// The id of the leaf with which an index begins.
    pub const FIRST: u64 = 0;

    pub fn new(id: u64, centroid: Vec<f32>) -> Leaf {
        Leaf { id, centroid, limit: 0, is_draining: false }
    }
}

impl Leaves {
    pub fn get(&self, id: u64) -> Option<&Leaf> {
        self.all.binary_search_by_key(&id, |leaf| leaf.id).ok().map(|index| &self.all[index])
    }

    pub fn open(&self) -> impl Iterator<Item = &Leaf> {
        self.all.iter().filter(|leaf| !leaf.is_draining)
    }

    /// The id of the open leaf for a vector.
    pub fn nearest(&self, vector: &[f32]) -> Option<u64> {
        let ranked = self.open().map(|leaf| (squared_distance(vector, &leaf.centroid), leaf.id));
        ranked.min_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, id)| id)
    }
}

/// The newest leaves that a process has read. Whoever uses them checks them (N3, N4).
#[derive(Clone, Debug, Default)]
pub(crate) struct Known(Arc<Mutex<Option<Arc<Leaves>>>>);

impl Known {
    pub fn get(&self) -> Option<Arc<Leaves>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn offer(&self, leaves: &Arc<Leaves>) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.as_ref().is_none_or(|known| known.read_at <= leaves.read_at) {
            *known = Some(leaves.clone());
        }
    }
}
