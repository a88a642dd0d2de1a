//! The steps before and after the workload: writing the initial values, resolving unknown
//! transaction outcomes, and reading all keys one last time.

use super::{History, Plan, Worker, Workload, stamped};
use crate::history::{Cell, CellValue, Ending, Kind, Operation};
use parking_lot::Mutex;
use proto::operation;
use proto::request::{LockMode, Outcome, ReplyBody};
use proto::{Error, GroupId, Key, TxnId};
use std::collections::BTreeMap;
use std::sync::Arc;
use txn::client::{Client, TimestampBound};

/// The group that was asked to coordinate each commit. The world records the group when a client
/// sends the commit request, so a transaction without an entry never tried to commit.
pub type Asked = Arc<Mutex<BTreeMap<TxnId, GroupId>>>;

/// Writes the initial values in one transaction. Retries until it is known to have committed.
pub async fn open(mut worker: Worker, workload: Arc<dyn Workload>, asked: Asked) {
    let opening = workload.opening();
    loop {
        let began_ns = worker.now_ns();
        let Ok(txn) = worker.client.begin() else {
            worker.pause_us(1_000).await;
            continue;
        };
        let mut op = worker.operation(txn.id(), Kind::ReadWrite, began_ns);
        for (key, value) in &opening {
            // A list's first element is the transaction that created it.
            let cell = match value {
                CellValue::List(_) => Cell::append(txn.id(), None),
                CellValue::Number(number) => Cell::number(txn.id(), *number),
            };
            stamped::put(&txn, key.clone(), &cell);
            op.writes.insert(key.clone(), cell);
        }
        // If the outcome is unknown, keep asking until it is known. Otherwise later reads could not
        // be checked.
        let ending = match txn.commit().await {
            Ok(receipt) => Ending::At(receipt.timestamp),
            Err(Error::Aborted { .. }) => Ending::Nothing,
            Err(_) => resolve(&worker.client, &asked, txn.id()).await,
        };
        worker.record(op, ending);
        if ending != Ending::Nothing {
            return;
        }
    }
}

/// Keeps asking the coordinator for a transaction's outcome until it answers.
async fn resolve(client: &Client, asked: &Asked, txn: TxnId) -> Ending {
    let coordinator = asked.lock().get(&txn).copied();
    let Some(group) = coordinator else { return Ending::Nothing };
    loop {
        let Ok(reply) = client
            .router()
            .call(group, operation::Operation::Resolve { txn, cancels: false })
            .await
        else {
            crate::keepers::await_bound(client).await;
            continue;
        };
        match reply.body {
            ReplyBody::Outcome(Outcome::Committed(at)) => return Ending::At(at),
            _ => return Ending::Nothing,
        }
    }
}

/// Resolves unknown transaction outcomes. Then reads all keys one last time, first without locks
/// and then with them.
pub async fn settle(
    mut worker: Worker,
    workload: Arc<dyn Workload>,
    asked: Asked,
    history: History,
) {
    let unknown = |op: &Operation| op.ending == Ending::Unknown;
    let places: Vec<(usize, TxnId)> = {
        let history = history.lock();
        let all = history.iter().enumerate();
        all.filter(|(_, op)| unknown(op)).map(|(index, op)| (index, op.txn)).collect()
    };
    for (index, txn) in places {
        let ending = resolve(&worker.client, &asked, txn).await;
        history.lock()[index].ending = ending;
    }
    let keys: Vec<Key> = workload.opening().into_iter().map(|(key, _)| key).collect();
    while worker.snapshot(TimestampBound::Strong, &keys).await.is_none() {
        crate::keepers::await_bound(&worker.client).await;
    }
    let look = Plan { mode: LockMode::Shared, ..Plan::look(keys) };
    while worker.transact(&look).await.is_none() {
        crate::keepers::await_bound(&worker.client).await;
    }
}
