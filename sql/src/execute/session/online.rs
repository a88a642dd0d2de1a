//! The table locks of an online change at the PostgreSQL port (G46).
//!
//! A second transaction holds them until the change takes effect. Earlier writers have then finished,
//! and later ones run again under the new catalog. The change's job takes no table lock.

use super::timeout::{repeated_victim, within};
use super::{KeepAlive, Session};
use crate::execute::transaction::ddl_locks::{Held, await_turn, try_turn};
use crate::postgres::State;
use crate::sessions::Outranking;
use proto::operation::Manner;
use proto::plant::has_fault;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::catalog::Catalog;
use tables::migration::Survey;
use txn::client::{Begin, ReadWrite, Retryable, Waiting};

/// How long `CONCURRENTLY` first stands in a queue.
const FIRST_TRY: Duration = Duration::from_millis(100);
/// How often the locks are requested again after an abort.
const ABORTS_MAX: usize = 100;

/// Keeps table locks until it is dropped or released.
#[derive(Default)]
pub(super) struct TableLocks(
    parking_lot::Mutex<Option<(ReadWrite, KeepAlive, Option<Outranking>)>>,
);

impl TableLocks {
    pub fn release(&self) {
        self.0.lock().take().iter().for_each(|(txn, ..)| txn.give_up_locks());
    }
}

impl Drop for TableLocks {
    fn drop(&mut self) {
        self.release();
    }
}

/// The locks that a change of a catalog needs. `None` if it is not online, or has no effect.
pub(super) type Wanted<'w> = &'w (dyn Fn(&Arc<Catalog>) -> Option<Survey> + Sync);

impl Session {
    /// Locks the tables of an online change, and waits until the turn is free.
    pub(super) async fn lock_online(
        &self,
        wanted: Wanted<'_>,
        is_concurrent: bool,
    ) -> Result<TableLocks> {
        let Some(connection) = &self.connection else { return Ok(TableLocks::default()) };
        let lock = async {
            let (mut patience, mut aborts) = (is_concurrent.then_some(FIRST_TRY), 0);
            loop {
                match self.try_online(connection, wanted, &mut patience).await {
                    Ok(Some(locks)) => {
                        if let Some((holder, _, outranking)) = &mut *locks.0.lock() {
                            *outranking = Some(connection.presence.outrank(holder));
                        }
                        return Ok(locks);
                    }
                    Ok(None) => {}
                    Err(error) if error.is_aborted() && aborts < ABORTS_MAX => aborts += 1,
                    Err(error) => return Err(error),
                }
            }
        };
        within(&connection.timer(), Box::pin(lock)).await
    }

    /// Returns `None` if it has freed its locks, and has waited for another try.
    async fn try_online(
        &self,
        connection: &State,
        wanted: Wanted<'_>,
        patience: &mut Option<Duration>,
    ) -> Result<Option<TableLocks>> {
        let own_limit = patience.filter(|own| connection.lock_timeout().is_none_or(|of| *own < of));
        let limit = own_limit.or(connection.lock_timeout());
        let waiting = Waiting { manner: Manner::Patient, limit, ..connection.waiting() };
        let database = &self.database;
        let txn = database.client.begin_as(Begin { waiting, ..Begin::default() })?;
        let locks = TableLocks(Some((txn.clone(), KeepAlive::start(txn.clone()), None)).into());
        let mut held = Held::default();
        loop {
            let Some(mut survey) = wanted(&database.schema.newest().await) else {
                return Ok(Some(locks));
            };
            if has_fault(crate::plants::ONLINE_UNLOCKED) {
                survey.locks.clear();
            }
            match held.complete(&txn, &survey).await {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) if own_limit.is_some() && error.is_busy() => {
                    let blockers = connection.blockers_of(txn.id()).await;
                    locks.release();
                    *patience = own_limit.map(|limit| limit.saturating_mul(2));
                    return connection.await_end_of(blockers).await.map(|()| None);
                }
                Err(error) => return Err(repeated_victim(error, Some(connection))),
            }
        }
        let schema = &database.schema;
        if held.is_empty() {
            return await_turn(database, connection).await.map(|()| Some(locks));
        }
        if database.client.run(|probe| async move { try_turn(schema, &probe).await }).await?.0 {
            return Ok(Some(locks));
        }
        locks.release();
        await_turn(database, connection).await.map(|()| None)
    }
}
