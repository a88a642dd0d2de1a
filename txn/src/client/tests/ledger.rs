//! Runs transactions over a network that drops, duplicates and reorders messages, and checks their
//! outcomes.
//!
//! Every transaction writes its number and a stamp under its own key in two groups. Some also
//! append the number to a shared list. Whatever the network does, an acknowledged transaction must
//! be stored exactly once in both groups, at the reported timestamp, and its values must contain
//! that timestamp (C3). An aborted transaction must not be stored anywhere. If the outcome is
//! unknown, the client can ask for it, and the answer never changes.

use super::world::World;
use crate::client::{Client, ClientClock, ReadWrite};
use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use proto::request::{LockMode, Outcome};
use proto::{Error, Key, NodeId};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;

const CLIENTS: u64 = 4;
const TRANSACTIONS: u64 = 5;

/// Maps each transaction number to its reported outcome.
type Outcomes = Arc<Mutex<BTreeMap<u64, Outcome>>>;

/// Event counts for one simulated run.
#[derive(Default)]
pub struct Tally {
    pub committed: u64,
    pub aborted: u64,
    pub asked: u64,
    pub messages: usize,
}

struct Teller {
    world: World,
    client: Client,
    number: u64,
    rng: SeededRng,
    told: Outcomes,
    /// The number of outcomes that had to be requested.
    asked: Arc<Mutex<u64>>,
    /// Outcomes that changed when they were requested again.
    changed: Arc<Mutex<Vec<String>>>,
}

fn own_key(world: &World, group: u32, number: u64) -> Key {
    world.key(group, 1 + number as usize)
}

impl Teller {
    async fn work(mut self) {
        for n in 0..TRANSACTIONS {
            let pause = Duration::from_micros(self.rng.random_range(0..20_000));
            self.world.sleep(pause).await;
            self.transact(self.number * TRANSACTIONS + n).await;
        }
    }

    async fn transact(&mut self, number: u64) {
        let Ok(mut txn) = self.client.begin() else { unreachable!("the clock never fails") };
        for _ in 0..30 {
            match self.attempt(&txn, number).await {
                Ok(outcome @ Outcome::Committed(_)) => {
                    self.told.lock().insert(number, outcome);
                    return;
                }
                Ok(Outcome::Aborted) | Err(_) => {
                    txn.rollback().await;
                    let pause = Duration::from_micros(self.rng.random_range(0..30_000));
                    self.world.sleep(pause).await;
                    txn = txn.again();
                }
            }
        }
        self.told.lock().insert(number, Outcome::Aborted);
    }

    async fn attempt(&mut self, txn: &ReadWrite, number: u64) -> Result<Outcome, Error> {
        // Some transactions read first, and so hold locks. Others only write.
        let list = self.world.key(1, 0);
        if self.rng.random_bool(0.5) {
            let read = txn.get_many(std::slice::from_ref(&list), LockMode::Exclusive).await?;
            let mut numbers = read[0].as_deref().unwrap_or_default().to_vec();
            numbers.extend(number.to_be_bytes());
            txn.put(list, Bytes::from(numbers));
        }
        let value = Bytes::from([number.to_be_bytes(), [0; 8]].concat());
        for group in [1, 2] {
            txn.put_stamped(own_key(&self.world, group, number), value.clone(), vec![8]);
        }
        let timeout = Duration::from_micros(self.rng.random_range(0..4_000));
        let committing = txn.clone();
        let commit = async move { committing.commit().await }.boxed();
        // Some clients do not wait for the answer.
        let waits = self.rng.random_bool(0.8);
        let outcome = match futures::future::select(commit, self.world.sleep(timeout)).await {
            futures::future::Either::Left((answer, _)) => answer,
            futures::future::Either::Right((_, commit)) if waits => commit.await,
            futures::future::Either::Right(_) => {
                Err(Error::OutcomeUnknown { reason: "dropped by the client".into() })
            }
        };
        match outcome {
            Ok(receipt) => Ok(Outcome::Committed(receipt.timestamp)),
            Err(Error::OutcomeUnknown { .. }) => {
                *self.asked.lock() += 1;
                let first = known(txn).await;
                let again = known(txn).await;
                if first != again {
                    let message = format!("X9: {number} was {first:?}, then {again:?}");
                    self.changed.lock().push(message);
                }
                Ok(first)
            }
            Err(error) => Err(error),
        }
    }
}

/// Requests the outcome until it is known.
async fn known(txn: &ReadWrite) -> Outcome {
    for _ in 0..100 {
        if let Ok(outcome) = txn.outcome().await {
            return outcome;
        }
    }
    unreachable!("the coordinator never answers")
}

/// Runs a simulation to completion. Returns an error if an outcome is wrong.
pub fn judge(seed: u64, forgetful: bool) -> Result<Tally, String> {
    let world = World::new(seed, 2, 2);
    let mut rng = SeededRng::seed_from_u64(seed);
    {
        let mut state = world.0.lock();
        state.network.loss = rng.random_range(0.0..0.3);
        state.network.repeat = rng.random_range(0.0..0.4);
        state.network.delay_us = 50..rng.random_range(100..60_000);
        state.groups.forgetful = forgetful;
        state.groups.group(2).leader = NodeId(2);
    }
    let told = Outcomes::default();
    let asked = Arc::new(Mutex::new(0));
    let changed = Arc::new(Mutex::new(Vec::new()));
    let tellers = (0..CLIENTS).map(|number| Teller {
        world: world.clone(),
        client: world.client(number),
        number,
        rng: SeededRng::seed_from_u64(seed ^ (number << 32)),
        told: told.clone(),
        asked: asked.clone(),
        changed: changed.clone(),
    });
    world.run_all(tellers.map(|teller| teller.work().boxed_local()).collect());
    world.sever(0.0);
    world.pass(Duration::from_secs(20));
    if let Some(what) = changed.lock().first() {
        return Err(format!("seed {seed}: {what}"));
    }
    let told = told.lock().clone();
    let mut tally = Tally { asked: *asked.lock(), ..Tally::default() };
    tally.messages = world.arrivals().len();
    for (number, outcome) in &told {
        match outcome {
            Outcome::Committed(_) => tally.committed += 1,
            Outcome::Aborted => tally.aborted += 1,
        }
        for group in [1, 2] {
            let key = own_key(&world, group, *number);
            let mut state = world.0.lock();
            let versions = state.groups.group(group).rows.get(&key).cloned().unwrap_or_default();
            if let Some((at, value)) = versions.iter().find(|(at, value)| !is_stamped(value, **at))
            {
                return Err(format!("seed {seed}: the value of {at} in g{group} is {value:?}"));
            }
            let found: Vec<Timestamp> = versions.into_keys().collect();
            let expected = match outcome {
                Outcome::Committed(at) => vec![*at],
                Outcome::Aborted => Vec::new(),
            };
            if found != expected {
                return Err(format!(
                    "seed {seed}: transaction {number} was reported as {outcome:?}, but g{group} has {found:?}"
                ));
            }
        }
    }
    judge_list(seed, &world, &told)?;
    Ok(tally)
}

fn is_stamped(value: &Option<Bytes>, at: Timestamp) -> bool {
    value.as_ref().is_some_and(|value| value[8..] == at.micros().to_le_bytes())
}

/// Checks that the shared list has no duplicates and contains only committed transactions.
fn judge_list(seed: u64, world: &World, told: &BTreeMap<u64, Outcome>) -> Result<(), String> {
    let key = world.key(1, 0);
    let rows = world.0.lock().groups.group(1).rows.get(&key).cloned().unwrap_or_default();
    let list = rows.into_values().next_back().flatten().unwrap_or_default();
    let mut seen = std::collections::BTreeSet::new();
    for number in list.as_chunks::<8>().0 {
        let number = u64::from_be_bytes(*number);
        let committed = matches!(told.get(&number), Some(Outcome::Committed(_)));
        if !committed || !seen.insert(number) {
            return Err(format!(
                "seed {seed}: {number} is in the list, but was reported as {:?}",
                told.get(&number)
            ));
        }
    }
    Ok(())
}
