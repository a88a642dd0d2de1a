//! The tables and statements of the drill `streams`, each beside its meaning in the model.
//!
//! The model knows only which rows exist. [`replica`](super::replica) compares their values.

use super::statements::{Statement, changed};
use std::collections::BTreeSet;

pub const SCHEMA: &[&str] = &[
    "CREATE TABLE owners (id INT64 NOT NULL, n INT64, note STRING(MAX)) PRIMARY KEY (id)",
    "CREATE TABLE items (id INT64 NOT NULL, item INT64 NOT NULL, n INT64, note STRING(MAX))
        PRIMARY KEY (id, item), INTERLEAVE IN PARENT owners ON DELETE CASCADE",
    "INSERT INTO owners (id, n) SELECT id, 0 FROM UNNEST(GENERATE_ARRAY(0, 7)) AS id",
    "INSERT INTO items (id, item, n) SELECT id, 0, 0 FROM owners",
];

/// The keys of the rows.
#[derive(Clone)]
pub struct Shelf {
    owners: BTreeSet<i64>,
    items: BTreeSet<(i64, i64)>,
}

impl Shelf {
    pub fn opening() -> Shelf {
        Shelf { owners: (0..8).collect(), items: (0..8).map(|id| (id, 0)).collect() }
    }
}

pub static QUERIES: &[Statement] = &[Statement {
    sql: "SELECT id, item FROM items ORDER BY id, item",
    model: |model, _| model.shelf.items.iter().map(|(id, item)| vec![*id, *item]).collect(),
}];

/// So many statements at the end of [`CHANGES`] write long texts. Together they need two chunks.
pub const LARGE: usize = 2;

pub static CHANGES: &[Statement] = &[
    Statement {
        sql: "INSERT OR UPDATE INTO owners (id, n) VALUES (@source, 10 * @target + @owner)",
        model: |model, of| {
            model.shelf.owners.insert(of.source);
            changed(1)
        },
    },
    Statement {
        sql: "INSERT OR UPDATE INTO items (id, item, n)
              SELECT id, MOD(@target, 3), 10 * @target + @owner FROM owners WHERE id = @source",
        model: |model, of| {
            let has_owner = model.shelf.owners.contains(&of.source);
            model.shelf.items.extend(has_owner.then_some((of.source, of.target % 3)));
            changed(has_owner)
        },
    },
    Statement {
        sql: "UPDATE owners SET n = n + 1 + @target WHERE id >= @source",
        model: |model, of| changed(model.shelf.owners.range(of.source..).count()),
    },
    Statement {
        sql: "UPDATE items SET n = 10 * @target + @owner WHERE id = @source",
        model: |model, of| {
            changed(model.shelf.items.iter().filter(|key| key.0 == of.source).count())
        },
    },
    Statement {
        sql: "DELETE FROM items WHERE id = @source AND item = MOD(@target, 3)",
        model: |model, of| changed(model.shelf.items.remove(&(of.source, of.target % 3))),
    },
    Statement {
        sql: "DELETE FROM owners WHERE id = @source",
        model: |model, of| {
            model.shelf.items.retain(|key| key.0 != of.source);
            changed(model.shelf.owners.remove(&of.source))
        },
    },
    Statement {
        sql: "UPDATE owners SET note = REPEAT('x', 300000) WHERE id = @source",
        model: |model, of| changed(model.shelf.owners.contains(&of.source)),
    },
    Statement {
        sql: "UPDATE items SET note = REPEAT('x', 300000) WHERE id = @source AND item = 0",
        model: |model, of| changed(model.shelf.items.contains(&(of.source, 0))),
    },
];
