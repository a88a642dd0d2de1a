//! The model: rows in a map, the rules of the schema, and the meaning of each statement.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The limit of [`Part::Check`].
pub const N_LIMIT: i64 = 100;

/// Each table has the key `id`, and the columns `a` and `n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Table {
    Owners,
    /// Interleaved in `Owners`, with the second key column `item`.
    Items,
    Orders,
    /// No rule ever applies to this table.
    Notes,
}

/// A table, `id`, and `item` or 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key(pub Table, pub i64, pub i64);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    pub a: Option<i64>,
    pub n: Option<i64>,
}

pub type Tables = BTreeMap<Key, Row>;

/// A sorted result. A change without `THEN RETURN` has one row with its count.
pub type Rows = Vec<Vec<Option<i64>>>;

/// A part of the schema that comes and goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Part {
    /// An index on `items.n`.
    Index,
    /// `owners.a` is unique or NULL.
    Unique,
    /// A search index on a word for `orders.a`.
    Search,
    /// `items.n` is below [`N_LIMIT`].
    Check,
    /// `orders.n` is not NULL.
    NotNull,
    /// `orders.a` refers to an owner, and is deleted with it.
    Cascade,
    /// `items.a` refers to an order.
    Reference,
    /// A stored column with twice `owners.n`.
    Generated,
    /// A second name of `owners`.
    Synonym,
    /// The view shows `orders` instead of `owners`.
    View,
}

pub type Parts = BTreeSet<Part>;

/// The schema under which a statement runs.
#[derive(Default)]
pub struct Schema {
    pub in_force: Parts,
    /// The parts that are being added or dropped. They may refuse, and do nothing else (J12).
    pub changing: Parts,
    /// The parts of an earlier snapshot, which its queries can still name.
    pub former: Parts,
}

/// Why a statement fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    Duplicate,
    NoRow,
    NoParent,
    Check,
    Null,
    Reference,
    UnknownName,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verb {
    Insert,
    Update,
    Upsert,
    Delete,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write(pub Verb, pub Key, pub Row);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Statement {
    Get(Key),
    GetForUpdate(Key),
    /// Like `Get`, without SQL where the front end can.
    Read(Key),
    Scan(Table),
    /// The rows with a value of `a`.
    Find(Table, i64),
    /// Like `Find` in `orders`, with `SEARCH`.
    Search(i64),
    /// The number of items of each owner.
    Join,
    /// Reads all rows through one of [`Part::NAMED`].
    Through(Part),
    Insert(Vec<(Key, Row)>),
    Upsert(Vec<(Key, Row)>),
    InsertOrIgnore(Vec<(Key, Row)>),
    /// Adds to `n` in a range of ids, and returns the new rows.
    Add(Table, RangeInclusive<i64>, i64),
    /// Sets `a`.
    Set(Key, Option<i64>),
    Delete(Key),
    Mutations(Vec<Write>),
    Savepoint,
    RollBackToSavepoint,
}

/// What a statement does.
#[derive(Default)]
pub struct Effect {
    pub rows: Rows,
    pub writes: Vec<Write>,
    /// The tables after the statement, if it succeeds.
    pub tables: Tables,
    /// The rows that it deletes, even if it writes them again.
    pub deleted: Vec<Key>,
    pub must_fail: bool,
    /// The errors that would be right.
    pub refusals: BTreeSet<Refusal>,
}

impl Table {
    pub const ALL: [Table; 4] = [Table::Owners, Table::Items, Table::Orders, Table::Notes];
}

impl Part {
    pub const ALL: [Part; 10] = [
        Part::Index,
        Part::Unique,
        Part::Search,
        Part::Check,
        Part::NotNull,
        Part::Cascade,
        Part::Reference,
        Part::Generated,
        Part::Synonym,
        Part::View,
    ];
    /// The parts that a query can name.
    pub const NAMED: [Part; 5] =
        [Part::Index, Part::Unique, Part::Generated, Part::Synonym, Part::View];

    /// The error with which this part refuses a row of `tables`.
    fn refuses(self, key: &Key, row: &Row, tables: &Tables) -> Option<Refusal> {
        let dangles = |target| row.a.is_some_and(|id| !tables.contains_key(&Key(target, id, 0)));
        let is_twin =
            |(other, twin): (&Key, &Row)| other.0 == key.0 && other != key && twin.a == row.a;
        match (self, key.0) {
            (Part::Unique, Table::Owners) if row.a.is_some() && tables.iter().any(is_twin) => {
                Some(Refusal::Duplicate)
            }
            (Part::Check, Table::Items) if row.n >= Some(N_LIMIT) => Some(Refusal::Check),
            (Part::NotNull, Table::Orders) if row.n.is_none() => Some(Refusal::Null),
            (Part::Cascade, Table::Orders) if dangles(Table::Owners) => Some(Refusal::Reference),
            (Part::Reference, Table::Items) if dangles(Table::Orders) => Some(Refusal::Reference),
            _ => None,
        }
    }

    /// The rows that break this part.
    pub fn offenders(self, tables: &Tables) -> BTreeMap<Key, Refusal> {
        tables
            .iter()
            .filter_map(|(key, row)| Some((*key, self.refuses(key, row, tables)?)))
            .collect()
    }
}

impl Key {
    /// The values of the key's columns.
    pub fn values(self) -> Vec<Option<i64>> {
        let Key(table, id, item) = self;
        if table == Table::Items { vec![Some(id), Some(item)] } else { vec![Some(id)] }
    }

    /// The values of the key's columns, then `a` and `n`.
    pub fn with(self, row: Row) -> Vec<Option<i64>> {
        [self.values(), vec![row.a, row.n]].concat()
    }
}

impl Statement {
    /// Whether the result is a count of changed rows.
    pub fn is_counted(&self) -> bool {
        use Statement::*;
        matches!(self, Insert(_) | Upsert(_) | InsertOrIgnore(_) | Set(..) | Delete(_))
    }

    /// Whether this is a query that asks for no lock.
    pub fn only_reads(&self) -> bool {
        use Statement::*;
        matches!(self, Get(_) | Read(_) | Scan(_) | Find(..) | Search(_) | Join | Through(_))
    }

    /// Runs the statement. It reads `view`, and writes to `newest`. These differ only with snapshot
    /// isolation (X29).
    pub fn effect(&self, view: &Tables, newest: &Tables, schema: &Schema) -> Effect {
        let writes = self.writes(view);
        let rows = match self {
            Statement::Add(..) => writes.iter().map(|Write(_, key, row)| key.with(*row)).collect(),
            _ if self.is_counted() => vec![vec![Some(writes.len() as i64)]],
            _ => self.query(view, schema),
        };
        let mut effect = Effect { rows, tables: newest.clone(), ..Effect::default() };
        if let Statement::Through(part) = self
            && *part != Part::View
        {
            let is_absent = !schema.in_force.contains(part) && !schema.former.contains(part);
            effect.fail_if(is_absent, Refusal::UnknownName);
            effect.refusals.extend(schema.changing.contains(part).then_some(Refusal::UnknownName));
        }
        if let Statement::InsertOrIgnore(rows) = self {
            rows.iter().for_each(|(key, row)| effect.allow_refusal(*key, *row, schema));
        }
        if !writes.is_empty() {
            for write @ Write(verb, key, _) in writes {
                if verb == Verb::Insert && effect.tables.contains_key(&key) {
                    effect.cascade(newest, schema); // this may make room
                }
                effect.write(write, schema);
            }
            effect.cascade(newest, schema);
            effect.check_rules(newest, schema);
        }
        effect
    }

    fn query(&self, view: &Tables, schema: &Schema) -> Rows {
        let rows_of = |table| view.iter().filter(move |(key, _)| key.0 == table);
        let select = |table, filter: &dyn Fn(&Row) -> bool| {
            rows_of(table).filter(|(_, row)| filter(row)).map(|(key, row)| key.with(*row)).collect()
        };
        let of_owners = |value: &dyn Fn(i64, &Row) -> Option<i64>| {
            rows_of(Table::Owners).map(|(key, row)| vec![Some(key.1), value(key.1, row)]).collect()
        };
        match *self {
            Statement::Get(key) | Statement::GetForUpdate(key) | Statement::Read(key) => {
                Vec::from_iter(view.get(&key).map(|row| key.with(*row)))
            }
            Statement::Scan(table) => select(table, &|_| true),
            Statement::Find(table, a) => select(table, &|row| row.a == Some(a)),
            Statement::Search(a) => select(Table::Orders, &|row| row.a == Some(a)),
            Statement::Join => of_owners(&|id, _| {
                Some(rows_of(Table::Items).filter(|(key, _)| key.1 == id).count() as i64)
            }),
            Statement::Through(Part::Index) => select(Table::Items, &|_| true),
            Statement::Through(Part::Unique) => select(Table::Owners, &|row| row.a.is_some()),
            Statement::Through(Part::Generated) => of_owners(&|_, row| Some(2 * row.n?)),
            Statement::Through(Part::View) if schema.in_force.contains(&Part::View) => {
                select(Table::Orders, &|_| true)
            }
            Statement::Through(_) => select(Table::Owners, &|_| true),
            _ => Rows::new(),
        }
    }

    fn writes(&self, view: &Tables) -> Vec<Write> {
        let write = |verb| move |(key, row): &(Key, Row)| Write(verb, *key, *row);
        match self {
            Statement::Insert(rows) => rows.iter().map(write(Verb::Insert)).collect(),
            Statement::Upsert(rows) => rows.iter().map(write(Verb::Upsert)).collect(),
            Statement::InsertOrIgnore(rows) => rows
                .iter()
                .filter(|(key, _)| !view.contains_key(key))
                .map(write(Verb::Insert))
                .collect(),
            Statement::Add(table, ids, amount) => {
                let found = view.iter().filter(|(key, _)| key.0 == *table && ids.contains(&key.1));
                let added = |row: &Row| Row { n: row.n.map(|n| n + amount), ..*row };
                found.map(|(key, row)| Write(Verb::Update, *key, added(row))).collect()
            }
            Statement::Set(key, a) => Vec::from_iter(
                view.get(key).map(|row| Write(Verb::Update, *key, Row { a: *a, ..*row })),
            ),
            Statement::Delete(key) => {
                Vec::from_iter(view.get(key).map(|row| Write(Verb::Delete, *key, *row)))
            }
            Statement::Mutations(writes) => writes.clone(),
            _ => Vec::new(),
        }
    }
}

impl Effect {
    fn fail_if(&mut self, fails: bool, refusal: Refusal) {
        self.must_fail |= fails;
        self.refusals.extend(fails.then_some(refusal));
    }

    fn write(&mut self, write: Write, schema: &Schema) {
        self.writes.push(write);
        let Write(verb, key @ Key(table, id, _), row) = write;
        if verb == Verb::Delete {
            let is_child =
                |other: &Key| table == Table::Owners && (other.0, other.1) == (Table::Items, id);
            return self.delete(|other, _| *other == key || is_child(other));
        }
        let existed = self.tables.insert(key, row).is_some();
        let is_orphan =
            table == Table::Items && !self.tables.contains_key(&Key(Table::Owners, id, 0));
        self.fail_if(verb == Verb::Insert && existed, Refusal::Duplicate);
        self.fail_if(verb == Verb::Update && !existed, Refusal::NoRow);
        self.fail_if(is_orphan, Refusal::NoParent);
        self.allow_refusal(key, row, schema);
    }

    /// A rule for one row may refuse it even if it is ignored, or a later write replaces it.
    fn allow_refusal(&mut self, key: Key, row: Row, schema: &Schema) {
        for part in schema.in_force.union(&schema.changing) {
            if matches!(part, Part::Check | Part::NotNull) {
                self.refusals.extend(part.refuses(&key, &row, &self.tables));
            }
        }
    }

    /// Deletes the orders of the owners that are gone.
    fn cascade(&mut self, before: &Tables, schema: &Schema) {
        if !schema.in_force.contains(&Part::Cascade) {
            return;
        }
        let gone =
            before.keys().filter(|key| key.0 == Table::Owners && !self.tables.contains_key(key));
        let gone = BTreeSet::from_iter(gone.map(|key| Some(key.1)));
        // Deletions come first. A cascade must not drop a later write, which then breaks the rule.
        let written = BTreeSet::from_iter(self.writes.iter().map(|write| write.1));
        self.delete(|key, row| {
            key.0 == Table::Orders && gone.contains(&row.a) && !written.contains(key)
        });
    }

    fn delete(&mut self, is_deleted: impl Fn(&Key, &mut Row) -> bool) {
        self.deleted.extend(self.tables.extract_if(.., is_deleted).map(|(key, _)| key));
    }

    /// Checks the rules at the end of a statement. An older offender does not fail it.
    fn check_rules(&mut self, before: &Tables, schema: &Schema) {
        for part in schema.in_force.union(&schema.changing) {
            let older = part.offenders(before);
            for (key, refusal) in part.offenders(&self.tables) {
                if !older.contains_key(&key) || self.writes.iter().any(|write| write.1 == key) {
                    self.must_fail |= schema.in_force.contains(part);
                    self.refusals.insert(refusal);
                }
            }
        }
    }
}
