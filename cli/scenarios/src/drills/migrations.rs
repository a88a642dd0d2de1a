//! The drill `migrations`: clients of the PostgreSQL port at READ COMMITTED (G22 to G31, G44 to G49).
//!
//! That level has no serial order, so no model can replay it. Instead, each transaction adds a row
//! to `done`, and [`INVARIANTS`] compare all other rows and the catalog with that table.

use crate::cast::Cast;
use crate::fronts::Stop;
use crate::fronts::port::Client;
use crate::pick;
use crate::plan::{Manners, Task};
use futures::future::{Either, select};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use sim::history::Violation;
use sql::Database;
use std::cell::Cell;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;

pub const SCHEMA: &[&str] = &[
    "ALTER DATABASE postgres SET default_transaction_isolation = 'read committed'",
    "CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL)",
    "CREATE TABLE jobs (id bigint PRIMARY KEY, worker bigint)",
    "CREATE TABLE done (id bigint PRIMARY KEY, source bigint, target bigint, job bigint, turn bigint, version bigint)",
    "CREATE SEQUENCE serials",
    "INSERT INTO accounts SELECT generate_series(0, 3), 0",
    "INSERT INTO jobs SELECT generate_series(0, 29)",
];

/// A checker, its rule, and a query that must have no rows at any time.
#[rustfmt::skip]
const INVARIANTS: [(&str, &str, &str); 4] = [
    ("conservation", "G22", "SELECT * FROM accounts a
        WHERE balance <> (SELECT count(*) FROM done WHERE target = a.id) - (SELECT count(*) FROM done WHERE source = a.id)"),
    ("queue", "G25", "SELECT * FROM jobs LEFT JOIN done ON job = jobs.id WHERE worker IS DISTINCT FROM done.id"),
    ("holders", "G26", "SELECT turn FROM done GROUP BY turn HAVING count(turn) > 1"),
    ("catalog", "G27", "SELECT * FROM (SELECT 'v' || version AS name FROM done WHERE version IS NOT NULL) versions
        FULL JOIN (SELECT relname::text AS name FROM pg_class WHERE relname ~ '^v[0-9]') indexes USING (name)
        WHERE versions.name IS NULL OR indexes.name IS NULL"),
];

/// A transaction that has not ended after this time is in a deadlock.
const STUCK_AFTER: Duration = Duration::from_secs(200);
/// Longer than the lease of an advisory lock.
const OUTAGE: Duration = Duration::from_secs(12);
const SIMPLE: Manners = Manners { is_extended: false, copies: false };

/// A transaction. It is repeated until it commits, or until its outcome is unknown.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    pub(super) id: usize,
    pub kind: Kind,
    /// The time between its first and its last statements.
    pause: Duration,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Kind {
    /// With `reads`, the client computes the balances from `SELECT … FOR UPDATE`.
    Transfer { source: u8, target: u8, reads: bool },
    /// Sends both changes of a transfer and its row together (K13).
    Batch { source: u8, target: u8 },
    /// Takes the amounts of a transfer from a temporary table that hides `accounts` (G51).
    Temporary { source: u8, target: u8 },
    /// Takes a job with `SKIP LOCKED`.
    Claim,
    /// Counts the earlier turns under an advisory lock. An outage lets that lock lapse.
    Turn { is_local: bool, has_outage: bool },
    /// Creates an index, and may rewrite `accounts`. Its last statement may fail.
    Migration { rewrites: bool, fails: bool },
    /// Takes the [locks](super::schedules) that this seed draws.
    Schedule(u64),
    /// Draws [numbers](super::serials).
    Numbers { sets: bool },
    /// Only adds its row, at the level SERIALIZABLE.
    Serializable,
    /// Checks an invariant.
    Check(usize),
}

impl Kind {
    /// Whether it has no DDL and runs at READ COMMITTED, so that a conflict can only make it wait.
    fn only_waits(self) -> bool {
        !matches!(self, Kind::Migration { .. } | Kind::Serializable | Kind::Check(_))
    }

    /// Its names in [`pairs`](crate::pairs).
    pub fn features(self) -> &'static [&'static str] {
        match self {
            Kind::Transfer { .. } | Kind::Batch { .. } | Kind::Claim => &["READ COMMITTED"],
            Kind::Numbers { .. } => &["READ COMMITTED"],
            Kind::Temporary { .. } => &["READ COMMITTED", "temporary tables"],
            Kind::Schedule(_) => &["READ COMMITTED", "LOCK TABLE"],
            Kind::Turn { .. } => &["READ COMMITTED", "advisory locks"],
            Kind::Migration { .. } => &["READ COMMITTED", "DDL in transactions"],
            Kind::Serializable | Kind::Check(_) => &[],
        }
    }
}

impl Request {
    pub fn draw(rng: &mut SeededRng, id: usize) -> Request {
        let kind = match rng.random_range(0..32) {
            0..2 => Kind::Batch { source: rng.random_range(0..4), target: rng.random_range(0..4) },
            2 => Kind::Temporary { source: rng.random_range(0..4), target: rng.random_range(0..4) },
            3..7 => Kind::Transfer {
                source: rng.random_range(0..4),
                target: rng.random_range(0..4),
                reads: rng.random(),
            },
            7..10 => Kind::Claim,
            10..14 => Kind::Turn { is_local: rng.random(), has_outage: false },
            14..16 => Kind::Migration { rewrites: rng.random(), fails: rng.random_bool(0.3) },
            16..18 => Kind::Serializable,
            18..26 => Kind::Schedule(rng.random()),
            26..30 => Kind::Numbers { sets: rng.random_bool(0.25) },
            _ => Kind::Check(rng.random_range(0..INVARIANTS.len())),
        };
        Request { id, kind, pause: Duration::from_millis(pick(rng, &[0, 10, 100])) }
    }
}

impl Cast<'_> {
    pub async fn request(&self, task: &Task, request: &Request) -> Result<(), Violation> {
        let process = self.process(task.actor).await?;
        if let Kind::Check(number) = request.kind {
            return self.check(&process.database, INVARIANTS[number]).await;
        }
        let (subject, mut request) = (task.to_string(), request.clone());
        let (id, needless_abort) = (request.id, &Cell::new(None));
        let attempt = async || {
            let mut client = Client::connect(&process.database, SIMPLE)?;
            let may_lapse = matches!(request.kind, Kind::Turn { has_outage: true, .. });
            let outcome = match self.run_request(&mut client, &mut request).await {
                Err(Stop::Unknown(_)) => Ok(None),
                ended => ended.map(Some),
            };
            if let Err(stop) = &outcome
                && client.has_serialization_failure
                && request.kind.only_waits()
                && self.plan.is_healthy()
            {
                needless_abort.set(Some(stop.message().to_owned()));
            }
            if matches!(outcome, Ok(Some(true))) {
                self.find_own_row(&mut client, id).await;
            }
            if may_lapse {
                self.close_beside_holder(client, &process.database).await?;
            } else {
                client.close().await;
            }
            outcome
        };
        let work = pin!(self.survive(task, &process, self.persist(&subject, attempt)));
        let Either::Left((ended, _)) = select(work, pin!(self.pause(STUCK_AFTER))).await else {
            return Err(Violation::new("deadlock", "G49", format!("{task}\nnever ends")));
        };
        if let Some(reason) = needless_abort.take() {
            let message = format!("{task}\nfails with 40001 on healthy servers: {reason}");
            return Err(Violation::new("aborts", "G21", message));
        }
        let journal = &mut *self.journal.borrow_mut();
        match ended.transpose()?.flatten() {
            Some(has_committed) => journal.outcomes.push((id, has_committed)),
            None => journal.unknown += 1,
        }
        Ok(())
    }

    /// Returns whether the transaction has committed.
    async fn run_request(&self, client: &mut Client, request: &mut Request) -> Result<bool, Stop> {
        let Request { id, kind, pause } = *request;
        let note = |columns: &str, values: &str| {
            format!("INSERT INTO done (id, {columns}) VALUES ({id}, {values})")
        };
        client.ask(&["BEGIN"]).await?;
        let last = match kind {
            Kind::Transfer { source, target, reads } => {
                for (account, amount) in [(source, -1), (target, 1)] {
                    // With a second condition, a statement reads its snapshot first (K14).
                    let account = format!("{account}{}", ["", " AND balance < 1000"][id % 2]);
                    let balance = if reads {
                        client
                            .value(&format!(
                                "SELECT balance FROM accounts WHERE id = {account} FOR UPDATE"
                            ))
                            .await?
                    } else {
                        "balance".into()
                    };
                    self.pause(pause).await;
                    client.ask(&[&format!("UPDATE accounts SET balance = {balance} + {amount} WHERE id = {account}")]).await?;
                }
                note("source, target", &format!("{source}, {target}"))
            }
            Kind::Batch { source, target } => {
                let change = |account, amount| {
                    format!("UPDATE accounts SET balance = balance + {amount} WHERE id = {account}")
                };
                let own = note("source, target", &format!("{source}, {target}"));
                [change(source, -1), change(target, 1), own].join("; ")
            }
            Kind::Temporary { source, target } => {
                let end = ["PRESERVE ROWS", "DELETE ROWS", "DROP"][id % 3];
                let create = format!(
                    "CREATE TEMP TABLE accounts (id bigint PRIMARY KEY, balance bigint) ON COMMIT {end}"
                );
                client.ask(&[&create, "INSERT INTO accounts VALUES (0, -1), (1, 1)"]).await?;
                for (row, account) in [source, target].into_iter().enumerate() {
                    self.pause(pause).await;
                    let amount = format!("SELECT balance FROM accounts WHERE id = {row}");
                    let change = format!(
                        "UPDATE public.accounts SET balance = balance + ({amount}) WHERE id = {account}"
                    );
                    client.ask(&[&change]).await?;
                }
                note("source, target", &format!("{source}, {target}"))
            }
            Kind::Claim => {
                let job = client.value("SELECT id FROM jobs WHERE worker IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED").await?;
                format!("UPDATE jobs SET worker = {id} WHERE id = {job}; {}", note("job", &job))
            }
            Kind::Turn { is_local, has_outage } => {
                client
                    .ask(&[if is_local {
                        "SELECT pg_advisory_xact_lock(1)"
                    } else {
                        "SELECT pg_advisory_lock(1)"
                    }])
                    .await?;
                let turn = client.value("SELECT count(turn) FROM done").await?;
                if has_outage {
                    request.kind = Kind::Turn { is_local, has_outage: false };
                    self.black_out(OUTAGE)
                        .await
                        .map_err(|violation| Stop::Wrong(violation.to_string()))?;
                    self.pause(OUTAGE).await;
                }
                note("turn", &turn)
            }
            Kind::Migration { rewrites, fails } => {
                let own = note("version", &id.to_string());
                let retype = format!(
                    "ALTER TABLE accounts ALTER balance TYPE {} USING balance + 0",
                    ["int", "bigint"][id % 2]
                );
                client
                    .ask(&[
                        if rewrites { &retype } else { "" },
                        &own,
                        &format!("CREATE INDEX v{id} ON done (source)"),
                    ])
                    .await?;
                if fails { own } else { "SELECT count(*) FROM accounts".into() }
            }
            Kind::Schedule(seed) => {
                self.take_locks(client, id, seed, pause).await?;
                note("job", "NULL")
            }
            Kind::Numbers { sets } => {
                self.draw_numbers(client, sets, pause).await?;
                note("job", "NULL")
            }
            Kind::Serializable | Kind::Check(_) => {
                format!("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; {}", note("job", "NULL"))
            }
        };
        self.pause(pause).await;
        match client.ask(&[&last, "COMMIT"]).await {
            Err(Stop::Refused(..)) if matches!(kind, Kind::Migration { fails: true, .. }) => {
                Ok(false)
            }
            ended => ended.map(|_| true),
        }
    }

    /// Closes a session that may have lost its advisory lock. The next holder must keep it (K16).
    async fn close_beside_holder(&self, old: Client, database: &Arc<Database>) -> Result<(), Stop> {
        let takes = async |client: &mut Client| {
            client.value("SELECT pg_try_advisory_lock(1)").await.is_ok_and(|taken| taken == "t")
        };
        let mut holder = Client::connect(database, SIMPLE)?;
        let mut rival = Client::connect(database, SIMPLE)?;
        let holds = takes(&mut holder).await;
        old.close().await;
        if holds && takes(&mut rival).await && holder.ask(&["SELECT 1"]).await.is_ok() {
            self.journal.borrow_mut().has_two_holders = true;
        }
        holder.close().await;
        rival.close().await;
        Ok(())
    }

    /// The group of `done` may not know yet that the transaction has committed (K14).
    async fn find_own_row(&self, client: &mut Client, id: usize) {
        let found = client.value(&format!("SELECT id FROM done WHERE id = {id} FOR SHARE")).await;
        if found.is_ok_and(|found| found == "NULL") {
            self.journal.borrow_mut().missed.push(id);
        }
    }

    async fn rows(&self, database: &Arc<Database>, query: &str) -> Result<Vec<String>, Violation> {
        let ask = async || Client::connect(database, SIMPLE)?.ask(&[query]).await;
        let rows = self.persist(query, ask).await?.rows.into_iter();
        Ok(rows
            .map(|row| Vec::from_iter(row.into_iter().map(Option::unwrap_or_default)).join(", "))
            .collect())
    }

    async fn check(
        &self,
        database: &Arc<Database>,
        (checker, rule, query): (&'static str, &str, &str),
    ) -> Result<(), Violation> {
        let rows = self.rows(database, query).await?;
        self.journal.borrow_mut().checks += 1;
        if rows.is_empty() {
            Ok(())
        } else {
            Err(Violation::new(checker, rule, format!("{query}\nreturns {rows:?}")))
        }
    }

    /// Checks the indexes, the invariants, and the outcomes that clients were told.
    pub async fn audit_migrations(&self) -> Result<(), Violation> {
        let database = &self.database;
        let through = |index: &str| format!("SELECT id FROM done /*@ FORCE_INDEX = {index} */");
        for index in
            self.rows(database, "SELECT relname FROM pg_class WHERE relname ~ '^v[0-9]'").await?
        {
            self.check(
                database,
                (
                    "indexes",
                    "G30",
                    &format!("{} EXCEPT {}", through("_BASE_TABLE"), through(&index)),
                ),
            )
            .await?;
        }
        for invariant in INVARIANTS {
            self.check(database, invariant).await?;
        }
        let stored = self.rows(database, &through("_BASE_TABLE")).await?;
        self.journal.borrow().grants.check(&stored)?;
        self.journal.borrow().serials.check()?;
        if let Some(id) = self.journal.borrow().missed.first() {
            let text = format!("a statement after the commit of {id} has not found its row");
            return Err(Violation::new("history", "K14", text));
        }
        if self.journal.borrow().has_two_holders {
            return Err(Violation::new("holders", "K16", "two sessions held one advisory lock"));
        }
        let outcomes = &self.journal.borrow().outcomes;
        match outcomes
            .iter()
            .find(|(id, has_committed)| stored.contains(&id.to_string()) != *has_committed)
        {
            Some((id, _)) => Err(Violation::new(
                "outcomes",
                "G27",
                format!("the client of transaction {id} was told the wrong outcome"),
            )),
            None => Ok(()),
        }
    }
}
