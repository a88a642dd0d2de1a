//! Transactions that take random locks, at READ COMMITTED (G44 to G49).
//!
//! After each lock, a transaction reads which others have committed. Of two that have committed with
//! conflicting locks, one must have seen the other. So the checker needs no clock.

use crate::cast::Cast;
use crate::fronts::Stop;
use crate::fronts::port::Client;
use rand::{RngExt, SeedableRng};
use sim::history::Violation;
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::SeededRng;

const ROW_MODES: [&str; 4] = ["KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"];
/// Each mode with those that it conflicts with, as PostgreSQL's manual has them.
const TABLE_MODES: [(&str, &str); 8] = [
    ("ACCESS SHARE", ".......x"),
    ("ROW SHARE", "......xx"),
    ("ROW EXCLUSIVE", "....xxxx"),
    ("SHARE UPDATE EXCLUSIVE", "...xxxxx"),
    ("SHARE", "..xx.xxx"),
    ("SHARE ROW EXCLUSIVE", "..xxxxxx"),
    ("EXCLUSIVE", ".xxxxxxx"),
    ("ACCESS EXCLUSIVE", "xxxxxxxx"),
];

/// A lock in `accounts`, or an advisory one. A mode is a position in the lists above.
#[derive(Clone, Copy, Debug)]
enum Lock {
    Row { id: u8, mode: usize },
    Update { id: u8 },
    Table { mode: usize },
    Advisory,
}

/// The locks that each transaction has kept in its last attempt, each with the ids that it saw next.
#[derive(Default)]
pub struct Grants(BTreeMap<usize, Vec<(Lock, Vec<String>)>>);

impl Lock {
    fn draw(rng: &mut SeededRng) -> Lock {
        let id = rng.random_range(0..2);
        match rng.random_range(0..10) {
            0..5 => Lock::Row { id, mode: rng.random_range(0..ROW_MODES.len()) },
            5 => Lock::Update { id },
            6..9 => Lock::Table { mode: rng.random_range(0..TABLE_MODES.len()) },
            _ => Lock::Advisory,
        }
    }

    fn sql(self) -> String {
        match self {
            Lock::Row { id, mode } => {
                format!("SELECT FROM accounts WHERE id = {id} FOR {}", ROW_MODES[mode])
            }
            Lock::Update { id } => {
                format!("UPDATE accounts SET balance = balance + 0 WHERE id = {id}")
            }
            Lock::Table { mode } => format!("LOCK accounts IN {} MODE", TABLE_MODES[mode].0),
            Lock::Advisory => "SELECT pg_advisory_xact_lock(2)".into(),
        }
    }

    /// Its mode on the table, and its row with the mode there.
    fn modes(self) -> Option<(usize, Option<(u8, usize)>)> {
        match self {
            Lock::Row { id, mode } => Some((1, Some((id, mode)))),
            Lock::Update { id } => Some((2, Some((id, 2)))),
            Lock::Table { mode } => Some((mode, None)),
            Lock::Advisory => None,
        }
    }

    fn conflicts(self, other: Lock) -> bool {
        let (Some((table, row)), Some((others_table, others_row))) = (self.modes(), other.modes())
        else {
            return matches!((self, other), (Lock::Advisory, Lock::Advisory));
        };
        TABLE_MODES[table].1.as_bytes()[others_table] == b'x'
            || row
                .zip(others_row)
                .is_some_and(|(own, other)| own.0 == other.0 && own.1 + other.1 >= 3)
    }
}

impl Cast<'_> {
    /// Takes the locks that a seed draws. A savepoint frees some of them again.
    pub(super) async fn take_locks(
        &self,
        client: &mut Client,
        id: usize,
        seed: u64,
        pause: Duration,
    ) -> Result<(), Stop> {
        let (rng, mut kept) = (&mut SeededRng::seed_from_u64(seed), Vec::new());
        for _ in 0..rng.random_range(1..=3) {
            let lock = Lock::draw(rng);
            if rng.random_bool(0.2) {
                client.ask(&["SAVEPOINT s", &lock.sql()]).await?;
                self.pause(pause).await;
                client.ask(&["ROLLBACK TO s"]).await?;
            } else {
                client.ask(&[&lock.sql()]).await?;
                let seen = client.ask(&["SELECT id FROM done"]).await?.rows.concat();
                kept.push((lock, seen.into_iter().flatten().collect()));
                self.pause(pause).await;
            }
        }
        self.journal.borrow_mut().grants.0.insert(id, kept);
        Ok(())
    }
}

impl Grants {
    /// Checks the transactions with these ids, which have committed.
    pub fn check(&self, committed: &[String]) -> Result<(), Violation> {
        let kept = self.0.iter().filter(|(id, _)| committed.contains(&id.to_string()));
        let kept = kept
            .flat_map(|(id, locks)| locks.iter().map(|(lock, seen)| (id.to_string(), lock, seen)));
        let kept = Vec::from_iter(kept);
        for (first, lock, seen) in &kept {
            for (second, other, others_seen) in kept.iter().filter(|of| of.0 > *first) {
                if lock.conflicts(**other) && !seen.contains(second) && !others_seen.contains(first)
                {
                    let text = format!(
                        "{first} and {second} have committed, but neither saw the other after\n{}\n{}",
                        lock.sql(),
                        other.sql()
                    );
                    return Err(Violation::new("grants", "G44", text));
                }
            }
        }
        Ok(())
    }
}
