//! Draws transactions and snapshots. They use few rows and values, so they often conflict or fail.

use super::judge::model::{Key, N_LIMIT, Part, Row, Statement, Table, Tables, Verb, Write};
use super::judge::records::Mode;
use super::plan::{ApiStyle, Front, Manners, Script};
use crate::pick;
use rand::RngExt;
use sql::catalog::Dialect;
use std::time::Duration;
use truetime::SeededRng;

/// The values of `a`, and all ids but those of notes, are below this number.
pub const IDS: i64 = 6;
/// The number of choices for a change.
pub const CHANGES: u8 = 10;
const NOTES: i64 = 40;

/// The rows at the start. They satisfy every rule.
pub fn first_rows() -> Tables {
    let keys = (0..IDS - 1).flat_map(|id| Table::ALL.map(|table| Key(table, id, 0)));
    keys.map(|key| (key, Row { a: Some(key.1), n: Some(10 * key.1 + key.0 as i64) })).collect()
}

/// What the scripts of one seed are about.
pub struct Scripts {
    pub dialect: Dialect,
    pub tables: Vec<Table>,
    pub modes: Vec<Mode>,
    pub changing: Vec<Part>,
    /// The kind of change that is more frequent than the others.
    pub favourite: u8,
    /// Statements use the ids below this number.
    pub ids: i64,
    /// The longest pause after a statement.
    pub pause: Duration,
}

impl Scripts {
    pub fn front(&self, rng: &mut SeededRng) -> Front {
        if self.dialect == Dialect::Postgres && rng.random_bool(0.7) {
            return Front::Port(Manners { is_extended: rng.random(), copies: rng.random() });
        }
        let [begins_inline, streams, batches, marks_last, repeats] = rng.random();
        let api = Front::Api(ApiStyle {
            begins_inline,
            streams,
            batches,
            marks_last,
            repeats,
            ..ApiStyle::default()
        });
        pick(rng, &[Front::Session, Front::Library, api, api])
    }

    pub fn snapshot(&self, rng: &mut SeededRng) -> Script {
        let mode = pick(rng, &[Mode::StrongSnapshot, Mode::StrongSnapshot, Mode::PastSnapshot]);
        let key = self.key(rng);
        let statements = (0..rng.random_range(1..=3)).map(|_| self.query(rng, key)).collect();
        let age = Duration::from_millis(rng.random_range(0..2_000));
        Script {
            front: self.front(rng),
            dialect: self.dialect,
            mode,
            statements,
            pause: self.pause,
            age,
        }
    }

    pub fn transaction(&self, rng: &mut SeededRng) -> Script {
        let mode = pick(rng, &self.modes);
        let front = if mode == Mode::Import { Front::Library } else { self.front(rng) };
        let key = self.key(rng);
        let has_mutations = matches!(front, Front::Library | Front::Api(_)) && rng.random_bool(0.5);
        let mut statements = Vec::new();
        match mode {
            Mode::Import => statements.push(Statement::Upsert(self.rows(rng, key, 5))),
            Mode::Single if has_mutations => statements.push(self.mutations(rng, key)),
            Mode::Single => statements.push(self.change(rng, key)),
            _ => {
                let changes = if has_mutations { 0.25 } else { 0.6 };
                for _ in 0..rng.random_range(1..=4 - u8::from(has_mutations)) {
                    let key = self.near(rng, key);
                    statements.push(match rng.random_range(0.0..1.0) {
                        number if number < changes => self.change(rng, key),
                        0.95.. => Statement::GetForUpdate(key),
                        _ => self.query(rng, key),
                    });
                }
                self.add_extras(rng, &mut statements, front, has_mutations.then_some(key));
            }
        }
        let pause = rng.random_range(Duration::ZERO..=self.pause);
        Script { front, dialect: self.dialect, mode, statements, pause, age: Duration::ZERO }
    }

    /// Adds what only some front ends have: savepoints, and mutations around a key.
    fn add_extras(
        &self,
        rng: &mut SeededRng,
        statements: &mut Vec<Statement>,
        front: Front,
        mutated: Option<Key>,
    ) {
        let place = rng.random_range(0..statements.len());
        match (front, mutated) {
            (Front::Api(_), Some(key)) => statements.push(self.mutations(rng, key)),
            (_, Some(key)) => statements.insert(place + 1, self.mutations(rng, key)),
            (Front::Session | Front::Port(_), None) if rng.random_bool(0.5) => {
                statements.insert(
                    rng.random_range(place..statements.len()) + 1,
                    Statement::RollBackToSavepoint,
                );
                statements.insert(place, Statement::Savepoint);
            }
            _ => {}
        }
    }

    fn query(&self, rng: &mut SeededRng, key: Key) -> Statement {
        let changing = pick(rng, &self.changing);
        let statement = match rng.random_range(0..12) {
            0..=2 if Part::NAMED.contains(&changing) => Statement::Through(changing),
            3 => Statement::Through(pick(rng, &Part::NAMED)),
            4 => Statement::Scan(key.0),
            5 => Statement::Find(key.0, rng.random_range(0..IDS)),
            6 => Statement::Search(rng.random_range(0..IDS)),
            7 => Statement::Join,
            8 | 9 => Statement::Read(key),
            _ => Statement::Get(key),
        };
        if statement.is_known_to(self.dialect) { statement } else { Statement::Get(key) }
    }

    fn change(&self, rng: &mut SeededRng, key: Key) -> Statement {
        match if rng.random_bool(0.3) { self.favourite } else { rng.random_range(0..CHANGES) } {
            0 | 1 => Statement::Insert(self.rows(rng, key, 2)),
            2 | 3 => Statement::Upsert(self.rows(rng, key, 3)),
            4 => Statement::InsertOrIgnore(self.rows(rng, key, 3)),
            5 | 6 => Statement::Add(
                key.0,
                key.1..=key.1 + rng.random_range(0..3),
                rng.random_range(1..40),
            ),
            7 => Statement::Set(key, row(rng).a),
            _ => Statement::Delete(key),
        }
    }

    fn mutations(&self, rng: &mut SeededRng, key: Key) -> Statement {
        let verbs =
            [Verb::Insert, Verb::Update, Verb::Update, Verb::Upsert, Verb::Upsert, Verb::Delete];
        let count = rng.random_range(1..=2);
        let mut writes = Vec::from_iter(
            (0..count).map(|_| Write(pick(rng, &verbs), self.near(rng, key), row(rng))),
        );
        if rng.random_bool(0.5) {
            writes.push(Write(Verb::Insert, self.key_in(rng, Table::Notes), row(rng)));
        }
        // Cloud Spanner refuses some deletions that follow a write.
        writes.sort_by_key(|write| write.0 != Verb::Delete);
        Statement::Mutations(writes)
    }

    /// Up to `count` rows of one table in the order of their keys, one of which is `key`.
    fn rows(&self, rng: &mut SeededRng, key: Key, count: u32) -> Vec<(Key, Row)> {
        let mut rows = Tables::from([(key, row(rng))]);
        rows.extend((0..rng.random_range(0..count)).map(|_| (self.key_in(rng, key.0), row(rng))));
        rows.into_iter().collect()
    }

    /// Mostly the same key.
    fn near(&self, rng: &mut SeededRng, key: Key) -> Key {
        if rng.random_bool(0.6) { key } else { self.key(rng) }
    }

    fn key(&self, rng: &mut SeededRng) -> Key {
        let table = pick(rng, &self.tables);
        self.key_in(rng, table)
    }

    fn key_in(&self, rng: &mut SeededRng, table: Table) -> Key {
        let id = rng.random_range(0..if table == Table::Notes { NOTES } else { self.ids });
        Key(table, id, if table == Table::Items { rng.random_range(0..2) } else { 0 })
    }
}

fn row(rng: &mut SeededRng) -> Row {
    let a = rng.random_range(0..IDS);
    let a = rng.random_bool(0.7).then_some(a);
    let n = rng.random_range(0..N_LIMIT + 25);
    let n = rng.random_bool(0.9).then_some(n);
    Row { a, n }
}
