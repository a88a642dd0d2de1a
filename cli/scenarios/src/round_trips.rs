//! Statements of the PostgreSQL port wait for few round trips to their leaders.

use client::{ClockSpec, SimulatedUniverse, Universe};
use sim::options::Options;
use sql::postgres::{Connection, Start};

/// Servers are this far from the client, and close to each other.
const ONE_WAY_US: u64 = 50_000;

const SCHEMA: &str = "
    CREATE TABLE teams (id int PRIMARY KEY, name text UNIQUE, n int);
    CREATE TABLE users (id int PRIMARY KEY, team int REFERENCES teams ON DELETE CASCADE, mail int UNIQUE);
    CREATE TABLE notes (id serial PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE);
    INSERT INTO teams SELECT n, n, 0 FROM generate_series(0, 29) n;
    INSERT INTO users SELECT n, n / 20, n FROM generate_series(0, 99) n;
    INSERT INTO notes (author) SELECT generate_series(0, 99)";

/// The isolation level, the batches of a transaction, and their round trips without the commit.
const CASES: &[(&str, &[&str], u128)] = &[
    (COMMITTED, &["INSERT INTO users VALUES (100, 1, 100)"], 1),
    (COMMITTED, &["UPDATE teams SET n = n + 1 WHERE id = 1"], 1),
    (COMMITTED, &["TABLE teams_1 FOR UPDATE", "UPDATE teams SET n = 2 WHERE id = 1"], 1),
    (COMMITTED, &["INSERT INTO teams VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 5"], 2),
    (COMMITTED, &["UPDATE teams SET n = 1 WHERE id = 99"], 2),
    (COMMITTED, &["SELECT nextval('notes_id_seq')"], 1),
    (COMMITTED, &["SELECT 1 AS region, 2 AS short_description"], 0),
    (COMMITTED, &["SELECT pg_advisory_lock(1)", "SELECT pg_advisory_unlock(1)"], 2),
    (COMMITTED, &[PIPELINE], 1),
    (SERIALIZABLE, &[PIPELINE], 1),
];
const COMMITTED: &str = "READ COMMITTED";
const SERIALIZABLE: &str = "SERIALIZABLE";
const PIPELINE: &str =
    "INSERT INTO users VALUES (100, 1, 100); UPDATE teams SET n = 1 WHERE id = 2;
    INSERT INTO users VALUES (101, 3, 101); UPDATE teams SET n = n + 1 WHERE id = 2";

async fn run(connection: &mut Connection, batch: &str) {
    let answer = connection.ask_extended(&Vec::from_iter(batch.split(';'))).await;
    assert_eq!(answer.error.map(|error| error.message), None, "{batch}");
}

async fn count_all(universe: SimulatedUniverse) -> Vec<String> {
    let main = universe.database().clone();
    let database = main.databases().create_postgres("postgres").await.expect("is created");
    database.fix_samples();
    let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
    let connect = || Connection::new(database.clone(), &start).expect("connects");
    let level = "ALTER DATABASE postgres SET default_transaction_isolation = 'read committed'";
    let view = "CREATE VIEW teams_1 AS SELECT * FROM teams WHERE id = 1";
    for statement in SCHEMA.split(';').chain([view, level]) {
        run(&mut connect(), statement).await;
    }
    universe.with_world(|world| world.options_mut().client_latency_us = (ONE_WAY_US, ONE_WAY_US));
    let (connection, mut wrong) = (&mut connect(), Vec::new());
    for (level, batches, expected) in CASES {
        // A schema lease may end during one of the runs.
        let mut least = u128::MAX;
        for _ in 0..3 {
            run(connection, &format!("BEGIN ISOLATION LEVEL {level}")).await;
            let began = universe.elapsed();
            for batch in *batches {
                run(connection, batch).await;
            }
            least =
                least.min((universe.elapsed() - began).as_micros() / u128::from(2 * ONE_WAY_US));
            run(connection, "ROLLBACK").await;
        }
        wrong.extend((least != *expected).then(|| format!("{least} for {batches:?} at {level}")));
    }
    wrong
}

#[test]
fn statements_take_their_fewest_round_trips() {
    let options = Options { straggler: 0.0, ..Options::program(3, 1) };
    let universe = Universe::builder().clock(ClockSpec::Local { epsilon_us: 100 });
    let simulation = universe.simulated(0).with_options(options, txn::sizes::Sizes::REAL);
    assert_eq!(simulation.run(count_all).expect("runs").value, Vec::<String>::new());
}
