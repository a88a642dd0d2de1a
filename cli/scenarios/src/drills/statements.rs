//! The tables and statements of the drill `sql`, each beside its meaning in the model.
//!
//! The tables are small, so that transactions conflict. No change alters the sum of all units, and
//! no query returns NULL.

use super::model::{Account, Model, OWNERS};
use serde::{Deserialize, Serialize};

pub const SCHEMA: &[&str] = &[
    "CREATE TABLE owners (id INT64 NOT NULL, city INT64 NOT NULL) PRIMARY KEY (id)",
    "CREATE TABLE accounts (id INT64 NOT NULL, owner INT64 NOT NULL, units INT64 NOT NULL)
     PRIMARY KEY (id)",
    "CREATE INDEX accounts_by_owner ON accounts (owner)",
    "INSERT INTO owners (id, city) VALUES (0, 0), (1, 1), (2, 0), (3, 1)",
    "INSERT INTO accounts (id, owner, units)
     VALUES (0, 0, 2), (1, 1, 2), (2, 2, 2), (3, 3, 2), (4, 0, 2), (5, 1, 2)",
];

/// The sum of all units, found through a join.
pub const TOTAL: &str = "SELECT SUM(a.units) FROM owners o JOIN accounts a ON a.owner = o.id";

pub type Rows = Vec<Vec<i64>>;

/// The answer of a change that lacks its parent or referenced row, or repeats a unique key.
pub const REFUSED: Rows = Vec::new();

/// The parameters of a statement: an owner and two different accounts, which need not exist.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Arguments {
    pub owner: i64,
    pub source: i64,
    pub target: i64,
}

pub struct Statement {
    pub sql: &'static str,
    /// Runs the statement on the model.
    pub model: fn(&mut Model, Arguments) -> Rows,
}

impl Statement {
    pub fn is_change(&self) -> bool {
        !self.sql.starts_with("SELECT")
    }
}

/// The answer of a change that has changed this many rows.
pub fn changed(count: impl TryInto<i64>) -> Rows {
    vec![vec![count.try_into().unwrap_or(i64::MAX)]]
}

pub static QUERIES: &[Statement] = &[
    Statement {
        sql: "SELECT id, owner, units FROM accounts ORDER BY id",
        model: |model, _| {
            model.accounts.iter().map(|(id, of)| vec![*id, of.owner, of.units]).collect()
        },
    },
    Statement {
        sql: "SELECT owner, id FROM accounts@{FORCE_INDEX=accounts_by_owner} ORDER BY owner, id",
        model: |model, _| {
            let entries = |owner| model.owned_by(owner).map(move |(id, _)| vec![owner, id]);
            (0..OWNERS).flat_map(entries).collect()
        },
    },
    Statement {
        sql: TOTAL,
        model: |model, _| vec![vec![model.accounts.values().map(|of| of.units).sum()]],
    },
    Statement {
        sql: "SELECT units FROM accounts WHERE id = @source",
        model: |model, Arguments { source, .. }| {
            model.accounts.get(&source).map(|of| vec![of.units]).into_iter().collect()
        },
    },
    // A backward scan under a limit locks only a part of its range (O24).
    Statement {
        sql: "SELECT id, units FROM accounts WHERE id <= @source ORDER BY id DESC LIMIT 2",
        model: |model, Arguments { source, .. }| {
            let last = model.accounts.range(..=source).rev().take(2);
            last.map(|(id, of)| vec![*id, of.units]).collect()
        },
    },
    Statement {
        sql: "SELECT a.id, o.city FROM accounts a JOIN owners o ON o.id = a.owner
              WHERE a.id IN (@source, @target) ORDER BY a.id",
        model: |model, Arguments { source, target, .. }| {
            let named = model.accounts.iter().filter(|(id, _)| [source, target].contains(id));
            named.map(|(id, of)| vec![*id, model.cities[&of.owner]]).collect()
        },
    },
    Statement {
        sql: "SELECT o.id, COUNT(a.id), IFNULL(SUM(a.units), 0)
              FROM owners o LEFT JOIN accounts a ON a.owner = o.id AND a.units > 0
              GROUP BY o.id ORDER BY o.id",
        model: |model, _| {
            let summary = |owner| {
                let filled = || model.owned_by(owner).filter(|(_, units)| *units > 0);
                vec![owner, filled().map(|_| 1).sum(), filled().map(|(_, units)| units).sum()]
            };
            (0..OWNERS).map(summary).collect()
        },
    },
    Statement {
        sql: "SELECT id, city FROM owners o
              WHERE NOT EXISTS (SELECT 1 FROM accounts a WHERE a.owner = o.id AND a.units > 1)
              ORDER BY id",
        model: |model, _| {
            let is_poor = |owner| model.owned_by(owner).all(|(_, units)| units <= 1);
            let poor = model.cities.iter().filter(|(owner, _)| is_poor(**owner));
            poor.map(|(owner, city)| vec![*owner, *city]).collect()
        },
    },
    Statement {
        sql: "SELECT id FROM accounts a
              WHERE units = (SELECT MAX(units) FROM accounts b WHERE b.owner = a.owner)
              ORDER BY id",
        model: |model, _| {
            let is_richest =
                |of: &Account| model.owned_by(of.owner).all(|(_, units)| units <= of.units);
            let richest = model.accounts.iter().filter(|(_, of)| is_richest(of));
            richest.map(|(id, _)| vec![*id]).collect()
        },
    },
    Statement {
        sql: "SELECT id FROM accounts WHERE owner IN (
                SELECT n.id FROM owners o JOIN owners n USING (city) WHERE o.id = @owner)
              ORDER BY id",
        model: |model, Arguments { owner, .. }| {
            let is_near = |of: &Account| model.cities[&of.owner] == model.cities[&owner];
            let near = model.accounts.iter().filter(|(_, of)| is_near(of));
            near.map(|(id, _)| vec![*id]).collect()
        },
    },
];

pub static CHANGES: &[Statement] = &[
    // Moves a unit, if the source has one and the target exists.
    Statement {
        sql: "UPDATE accounts SET units = units + IF(id = @source, -1, 1)
              WHERE id IN (@source, @target)
                AND (SELECT units FROM accounts WHERE id = @source) > 0
                AND EXISTS (SELECT 1 FROM accounts WHERE id = @target)",
        model: |model, Arguments { source, target, .. }| {
            let has_unit = model.accounts.get(&source).is_some_and(|of| of.units > 0);
            if !has_unit || !model.accounts.contains_key(&target) {
                return changed(0);
            }
            changed(model.update(|id, of| {
                of.units += i64::from(id == target) - i64::from(id == source);
                id == source || id == target
            }))
        },
    },
    // Puts all units of an owner into the first account. The subqueries must not see the writes.
    Statement {
        sql: "UPDATE accounts a SET units = IF(
                id = (SELECT MIN(id) FROM accounts b WHERE b.owner = a.owner),
                (SELECT SUM(units) FROM accounts b WHERE b.owner = a.owner), 0)
              WHERE owner = @owner",
        model: |model, Arguments { owner, .. }| {
            let mut rest: i64 = model.owned_by(owner).map(|(_, units)| units).sum();
            changed(model.update(|_, of| {
                if of.owner == owner {
                    of.units = std::mem::take(&mut rest);
                }
                of.owner == owner
            }))
        },
    },
    // Moves an entry of the index. Without a lock on the index, an owner could get a fourth account.
    Statement {
        sql: "UPDATE accounts SET owner = @owner
              WHERE id = @source AND (SELECT COUNT(*) FROM accounts WHERE owner = @owner) < 3",
        model: |model, Arguments { owner, source, .. }| {
            let has_room = model.owned_by(owner).count() < 3;
            let account = model.accounts.get_mut(&source).filter(|_| has_room);
            changed(account.map(|of| of.owner = owner).is_some())
        },
    },
    Statement {
        sql: "UPDATE owners o SET city = 1 - city
              WHERE id IN (SELECT owner FROM accounts WHERE id = @source OR id = @target)",
        model: |model, Arguments { source, target, .. }| {
            let named = [source, target].map(|id| model.accounts.get(&id).map(|of| of.owner));
            let moving = model.cities.iter_mut().filter(|(id, _)| named.contains(&Some(**id)));
            changed(moving.map(|(_, city)| *city = 1 - *city).count())
        },
    },
    Statement {
        sql: "INSERT INTO accounts (id, owner, units)
              SELECT @target, id, 0 FROM owners
              WHERE id = @owner AND NOT EXISTS (SELECT 1 FROM accounts WHERE id = @target)",
        model: |model, Arguments { owner, target, .. }| {
            let is_new = !model.accounts.contains_key(&target);
            model.accounts.entry(target).or_insert(Account { owner, units: 0 });
            changed(is_new)
        },
    },
    Statement {
        sql: "DELETE FROM accounts WHERE owner = @owner AND units = 0",
        model: |model, Arguments { owner, .. }| {
            let before = model.accounts.len();
            model.accounts.retain(|_, of| of.owner != owner || of.units != 0);
            changed(before - model.accounts.len())
        },
    },
];
