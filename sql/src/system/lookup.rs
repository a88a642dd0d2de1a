//! Builds only those rows of a system table that a statement looks up by a name or an OID (Z15).

use engine::SystemRows;
use parking_lot::Mutex;
use scalar::Datum;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};

type Rows = Arc<[Vec<Datum>]>;

/// After so many lookups, a statement builds the whole table once.
const LOOKUPS_MAX: usize = 64;

/// A value of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sought {
    Name(String),
    Oid(i64),
}

/// The values of one lookup.
pub(super) type Wanted = BTreeSet<Sought>;

/// Builds at least the rows of the wanted elements, or all.
type Build = Box<dyn Fn(Option<&Wanted>) -> Vec<Vec<Datum>> + Send + Sync>;

/// A system table in one run of a statement.
pub(super) struct Lookup {
    build: Build,
    /// The positions of the columns by which `build` can leave rows out.
    keys: Vec<usize>,
    whole: OnceLock<Rows>,
    /// The earlier lookups, until the whole table is built.
    found: Mutex<BTreeMap<(usize, Wanted), Rows>>,
    /// For some columns, the numbers of the rows with each value.
    indexes: Mutex<BTreeMap<usize, BTreeMap<Sought, Vec<usize>>>>,
}

impl Sought {
    fn of(value: &Datum) -> Option<Sought> {
        match value {
            Datum::String(name) => Some(Sought::Name(name.to_string())),
            Datum::Int64(oid) => Some(Sought::Oid(*oid)),
            _ => None,
        }
    }
}

impl Lookup {
    pub fn lazy(keys: Vec<usize>, build: Build) -> Arc<dyn SystemRows> {
        let (whole, found, indexes) = Default::default();
        Arc::new(Lookup { build, keys, whole, found, indexes })
    }

    pub fn of(rows: Vec<Vec<Datum>>) -> Arc<dyn SystemRows> {
        let rows = Mutex::new(rows);
        Lookup::lazy(Vec::new(), Box::new(move |_| std::mem::take(&mut rows.lock())))
    }

    fn search_whole(&self, position: usize, wanted: &Wanted) -> Rows {
        let (all, mut indexes) = (self.all(), self.indexes.lock());
        let index = indexes.entry(position).or_insert_with(|| {
            let mut index: BTreeMap<Sought, Vec<usize>> = BTreeMap::new();
            for (number, row) in all.iter().enumerate() {
                Sought::of(&row[position])
                    .into_iter()
                    .for_each(|of| index.entry(of).or_default().push(number));
            }
            index
        });
        let numbers = BTreeSet::from_iter(wanted.iter().filter_map(|of| index.get(of)).flatten());
        numbers.into_iter().map(|number| all[*number].clone()).collect()
    }
}

impl SystemRows for Lookup {
    fn all(&self) -> Rows {
        self.whole.get_or_init(|| (self.build)(None).into()).clone()
    }

    fn find(&self, position: usize, values: &[Datum]) -> Rows {
        let (wanted, mut found) =
            (Wanted::from_iter(values.iter().filter_map(Sought::of)), self.found.lock());
        let is_rare = found.len() < LOOKUPS_MAX && wanted.len() <= LOOKUPS_MAX;
        if !is_rare || !self.keys.contains(&position) || self.whole.get().is_some() {
            return self.search_whole(position, &wanted);
        }
        let build = |(_, wanted): &(usize, Wanted)| {
            let is_wanted = |row: &Vec<Datum>| {
                Sought::of(&row[position]).is_some_and(|of| wanted.contains(&of))
            };
            (self.build)(Some(wanted)).into_iter().filter(is_wanted).collect()
        };
        found.entry((position, wanted)).or_insert_with_key(build).clone()
    }
}

impl fmt::Debug for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lookup").field("keys", &self.keys).finish_non_exhaustive()
    }
}

/// Whether an element may be wanted. Its name may have a schema.
pub(super) fn wants(wanted: Option<&Wanted>, oid: i64, name: &str) -> bool {
    let is_meant = |sought: &Sought| match sought {
        Sought::Name(own) => name.ends_with(own),
        Sought::Oid(own) => *own == oid,
    };
    wanted.is_none_or(|wanted| wanted.iter().any(is_meant))
}
