//! Derives a history from the messages of clients that use tables.

use super::notes::Notes;
use super::{DatabaseCatalog, Port, rows};
use crate::executor::ClientPort;
use crate::history::Operation;
use crate::world::World;
use parking_lot::Mutex;
use proto::{Key, TxnId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The notes of all clients of one world.
#[derive(Default)]
pub struct Notebook(Arc<Mutex<Notes>>);

impl Notebook {
    /// Wraps a port of `world`. Its messages are noted under the client's `number`.
    pub fn watch(&self, world: &World, number: u32, port: ClientPort) -> Port {
        Port::new(number, port, world.absolute(), self.0.clone())
    }

    /// The text of each version, by its writer and the name of its row.
    pub fn values(world: &World, databases: &[DatabaseCatalog]) -> BTreeMap<(TxnId, Key), String> {
        let mut values = BTreeMap::new();
        for (txn, (_, writes)) in world.commits() {
            values.extend(writes.iter().filter_map(|write| {
                let name = rows::name(databases, &write.key)?;
                Some(((txn, name.into()), rows::text(databases, write)?))
            }));
        }
        values
    }

    /// The operations on the rows of these databases.
    pub fn history(&self, world: &World, databases: &[DatabaseCatalog]) -> Vec<Operation> {
        self.0.lock().history(
            &world.commits(),
            &|key| rows::name(databases, key),
            &|claim, key, versions| rows::are_alike(databases, claim, key, versions),
        )
    }
}
