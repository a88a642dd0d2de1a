//! A client that runs one transaction after another.

use super::population::Scale;
use super::transactions::{Attempt, KINDS, Kind, Outcome};
use crate::Random;
use crate::backend::Connection;
use client::Error;
use sql::ErrorKind;
use std::time::{Duration, Instant};

/// The longest pause before an aborted transaction is repeated, in milliseconds.
const PAUSE_MS_MAX: u64 = 32;

/// A client with its warehouse.
pub struct Terminal {
    pub connection: Connection,
    pub scale: Scale,
    pub warehouse: i64,
    pub random: Random,
}

/// A transaction that has ended.
pub struct Finished {
    pub kind: Kind,
    pub outcome: Outcome,
    /// The time of all attempts.
    pub latency: Duration,
    /// Number of aborted attempts.
    pub aborts: u64,
}

impl Terminal {
    /// Draws transactions from a shuffled deck until the time is up, and at least one.
    ///
    /// # Errors
    /// A transaction fails with an error other than `Aborted`.
    pub async fn work(mut self, until: Instant) -> Result<Vec<Finished>, Error> {
        let mut deck = deck();
        let mut finished = Vec::new();
        loop {
            self.random.shuffle(&mut deck);
            for kind in &deck {
                finished.push(self.transact(*kind).await?);
                if Instant::now() >= until {
                    return Ok(finished);
                }
            }
        }
    }

    /// Repeats a transaction with the same inputs until it is not aborted.
    async fn transact(&mut self, kind: Kind) -> Result<Finished, Error> {
        let began = Instant::now();
        let seed = self.random.next();
        let mut aborts = 0;
        loop {
            let Terminal { scale, warehouse, .. } = *self;
            let connection = &mut self.connection;
            match (Attempt { connection, scale, warehouse, random: Random::new(seed) })
                .run(kind)
                .await
            {
                Ok(outcome) => {
                    return Ok(Finished { kind, outcome, latency: began.elapsed(), aborts });
                }
                Err(error) if error.kind() == ErrorKind::Aborted => aborts += 1,
                Err(error) => return Err(error),
            }
            self.connection.rollback().await?;
            let pause_ms = self.random.next() % (2 * aborts).min(PAUSE_MS_MAX);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
    }
}

fn deck() -> Vec<Kind> {
    KINDS.iter().flat_map(|(kind, _, cards)| vec![*kind; *cards]).collect()
}

#[cfg(test)]
mod tests {
    use super::super::{Totals, conditions};
    use super::*;
    use crate::backend::Backend;
    use client::Universe;
    use command::target::Opened;

    #[tokio::test(flavor = "multi_thread")]
    async fn all_transactions_keep_the_tables_consistent() {
        let universe = Universe::temporary().await.expect("it opens");
        let backend = Backend::Meridian(Opened::Folder(Box::new(universe)));
        let scale = Scale { warehouses: 2, customers: 10, items: 100 };
        let store = backend.load(scale).await.expect("it is loaded");
        let connection = store.connect().await.expect("it connects");
        let mut terminal = Terminal { connection, scale, warehouse: 2, random: Random::new(1) };
        let before = Totals::read(&mut terminal.connection).await.expect("readable");
        let mut expected = before;
        for kind in deck() {
            expected.add(&terminal.transact(kind).await.expect("it ends"));
        }
        assert_eq!(expected.payments, before.payments + 10);
        assert_eq!(Totals::read(&mut terminal.connection).await, Ok(expected));
        let violations = conditions::check(&mut terminal.connection, scale).await;
        assert!(violations.expect("the queries run").is_empty());
    }
}
