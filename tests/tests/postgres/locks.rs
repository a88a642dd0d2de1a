//! READ COMMITTED, row locks, advisory locks, and migrations beside other connections (G21 to G31).

use crate::Emulator;
use crate::support::node::until;
use crate::support::ports::free_port;
use crate::support::servers::Servers;
use crate::support::{Process, meridian};
use crate::wire::{Wire, message, query};

/// Three connections at READ COMMITTED, and a table with two rows.
fn connect(emulator: &Emulator) -> [Wire; 3] {
    let mut first = emulator.wire();
    first.rows("CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t VALUES (1, 0), (2, 0)");
    let level = "BEGIN ISOLATION LEVEL READ COMMITTED; SHOW transaction_isolation; COMMIT";
    assert_eq!(first.rows(level), ["read committed"]);
    first.rows("ALTER DATABASE postgres SET default_transaction_isolation = 'read committed'");
    [(); 3].map(|()| emulator.wire())
}

/// Sends a statement, and returns when it waits for a lock.
fn block(waiter: &mut Wire, watcher: &mut Wire, sql: &str) {
    waiter.send(&[query(sql)]);
    until("the statement waits", || {
        !watcher.rows("SELECT 1 FROM spanner_sys.locks WHERE blocked_by IS NOT NULL").is_empty()
    });
}

fn answer(waiter: &mut Wire) -> String {
    waiter.ask(&[]).join("; ")
}

#[test]
fn a_level_that_comes_too_late_fails_its_batch() {
    let emulator = Emulator::start();
    let [mut wire, ..] = connect(&emulator);
    for late in ["SET TRANSACTION", "BEGIN"] {
        wire.send(&[query(&format!(
            "INSERT INTO t VALUES (3, 0); {late} ISOLATION LEVEL SERIALIZABLE"
        ))]);
        assert_eq!(answer(&mut wire), "INSERT 0 1; ERROR 25001; ready I");
        assert_eq!(wire.rows("SELECT count(*) FROM t"), ["2"]);
    }
}

#[test]
fn a_new_default_applies_after_its_batch() {
    let emulator = Emulator::start();
    let [mut wire, ..] = connect(&emulator);
    let batch =
        "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY, ISOLATION LEVEL SERIALIZABLE;
        INSERT INTO t VALUES (3, 0); SHOW transaction_isolation";
    assert_eq!(wire.rows(batch), ["read committed"]);
    assert_eq!(wire.rows("SHOW transaction_isolation"), ["serializable"]);
    wire.send(&[query("DELETE FROM t")]);
    assert_eq!(answer(&mut wire), "ERROR 25006; ready I");
}

#[test]
fn a_waiting_batch_has_no_lock_of_a_later_statement() {
    let emulator = Emulator::start();
    let [mut holder, mut batch, mut watcher] = connect(&emulator);
    holder.rows("BEGIN; UPDATE t SET a = 1 WHERE id = 1");
    let changes = "UPDATE t SET a = 9 WHERE id = 7; UPDATE t SET a = a + 10 WHERE id = 1;
        UPDATE t SET a = a + 10 WHERE id = 2; INSERT INTO t VALUES (3, 0)";
    block(&mut batch, &mut watcher, changes);
    holder.rows("UPDATE t SET a = 2 WHERE id = 2; INSERT INTO t VALUES (3, 3), (7, 7)");
    holder.rows("DELETE FROM t WHERE id = 3; COMMIT");
    assert_eq!(answer(&mut batch), "UPDATE 0; UPDATE 1; UPDATE 1; INSERT 0 1; ready I");
    assert_eq!(watcher.rows("SELECT a FROM t ORDER BY id"), ["11", "12", "0", "7"]);

    // The first statement has no key to read ahead, so it is the one that waits.
    holder.rows("BEGIN; UPDATE t SET a = 1 WHERE id = 1");
    let changes = "UPDATE t SET a = a + 1 WHERE id = 3; UPDATE t SET a = a + 10 WHERE id < 2;
        UPDATE t SET a = a + 10 WHERE id = 2";
    block(&mut batch, &mut watcher, changes);
    holder.rows("UPDATE t SET a = 2 WHERE id = 2");
    assert_eq!(watcher.rows("SELECT id FROM t WHERE id > 2 FOR UPDATE SKIP LOCKED"), ["7"]);
    holder.rows("COMMIT");
    assert_eq!(answer(&mut batch), "UPDATE 1; UPDATE 1; UPDATE 1; ready I");
    assert_eq!(watcher.rows("SELECT a FROM t ORDER BY id"), ["11", "12", "1", "7"]);

    // A change that finds no row locks none, and waits for no insert.
    batch.rows("BEGIN; UPDATE t SET a = 0 WHERE id = 8; DELETE FROM t WHERE id = 9");
    holder.rows("BEGIN; INSERT INTO t VALUES (8, 0), (9, 0)");
    assert_eq!(batch.run("UPDATE t SET a = 0 WHERE id = 8"), "UPDATE 0; ready T");
}

#[test]
fn an_older_writer_waits_and_a_deadlock_has_one_victim() {
    let emulator = Emulator::start();
    let [mut older, mut younger, mut watcher] = connect(&emulator);
    older.rows("BEGIN; TABLE t");
    younger.rows("BEGIN; UPDATE t SET a = 5 WHERE id = 1");
    block(
        &mut older,
        &mut watcher,
        "UPDATE t SET a = a + 1 WHERE id = 1 AND pg_try_advisory_lock(id)",
    );
    younger.rows("COMMIT");
    assert_eq!(answer(&mut older), "UPDATE 1; ready T");
    // The statement has run twice.
    assert_eq!(
        older.rows("SELECT pg_advisory_unlock(1); SELECT pg_advisory_unlock(1)"),
        ["t", "f"]
    );

    younger.rows("BEGIN; UPDATE t SET a = 7 WHERE id = 2");
    block(&mut younger, &mut watcher, "UPDATE t SET a = 7 WHERE id = 1");
    older.rows("SET deadlock_timeout = 20; SAVEPOINT s");
    assert_eq!(older.run("UPDATE t SET a = a + 1 WHERE id = 2"), "ERROR 40P01; ready E");
    older.rows("ROLLBACK TO s; COMMIT");
    assert_eq!(answer(&mut younger), "UPDATE 1; ready T");
    assert_eq!(watcher.rows("SELECT a FROM t ORDER BY id"), ["6", "0"]);
}

#[test]
fn a_deadlock_after_nowait_ends_at_the_level_serializable() {
    let emulator = Emulator::start();
    let [mut older, mut younger, mut watcher] = connect(&emulator);
    watcher.rows("CREATE TABLE u (id int PRIMARY KEY)");
    older.rows("BEGIN ISOLATION LEVEL SERIALIZABLE; LOCK TABLE t NOWAIT");
    younger.rows("BEGIN ISOLATION LEVEL SERIALIZABLE; LOCK TABLE u NOWAIT");
    block(&mut younger, &mut watcher, "LOCK TABLE t");
    assert_eq!(older.run("SET deadlock_timeout = 20; LOCK TABLE u"), "SET; ERROR 40P01; ready E");
    assert_eq!(answer(&mut younger), "LOCK TABLE; ready T");
}

#[test]
fn locks_on_rows_and_numbers_have_one_holder() {
    let emulator = Emulator::start();
    let [mut first, mut second, mut third] = connect(&emulator);
    let take = "BEGIN; SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
    assert_eq!([first.rows(take), second.rows(take)].concat(), ["1", "2"]);
    first.rows("SELECT pg_advisory_lock(7), pg_advisory_xact_lock(8)");
    third.rows("SET lock_timeout = 50");
    for sql in ["SELECT FROM t FOR SHARE NOWAIT", "DELETE FROM t", "SELECT pg_advisory_lock(8)"] {
        assert_eq!(third.run(sql), "ERROR 55P03; ready I", "{sql}");
    }
    first.rows("ROLLBACK");
    first.rows("BEGIN; INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET a = t.a + 1");
    assert_eq!(third.run("SELECT FROM t WHERE id = 1 FOR SHARE NOWAIT"), "ERROR 55P03; ready I");
    first.rows("ROLLBACK");
    assert_eq!(third.rows("SELECT pg_try_advisory_lock(7), pg_try_advisory_lock(8)"), ["f|t"]);
    drop(first);
    assert_eq!(second.rows("SELECT 1 FROM (SELECT pg_advisory_lock(7)) l"), ["1"]);
}

#[test]
fn a_migration_holds_up_its_writers_and_other_migrations() {
    let emulator = Emulator::start();
    let [mut migrator, mut writer, mut other] = connect(&emulator);
    writer.rows("CREATE TABLE log (a int)");
    writer.rows("BEGIN; INSERT INTO log VALUES (1)");
    migrator
        .rows("BEGIN; ALTER TABLE t ALTER a TYPE text, ADD b int DEFAULT 4; CREATE INDEX ON t (b)");
    block(&mut writer, &mut other, "INSERT INTO t VALUES (3, '9')");
    assert_eq!(other.rows("SET lock_timeout = 50; TABLE t ORDER BY id"), ["1|0", "2|0"]);
    assert_eq!(other.run("CREATE TABLE u (a int)"), "ERROR 55P03; ready I");
    migrator.rows("COMMIT");
    assert_eq!(answer(&mut writer), "INSERT 0 1; ready T");
    writer.rows("COMMIT");
    assert_eq!(
        other.rows("SELECT string_agg(t.a, '' ORDER BY id) FROM t, log WHERE b = 4"),
        ["009"]
    );

    other.rows("CREATE TEMP TABLE IF NOT EXISTS t (a int); DROP TABLE t");
    migrator.rows("BEGIN; DROP TABLE t");
    drop(migrator);
    assert_eq!(writer.run("ALTER TABLE t DROP b"), "ALTER TABLE; ready I");
}

#[test]
fn a_role_needs_rights_for_the_new_statements() {
    let emulator = Emulator::start();
    let [mut wire, ..] = connect(&emulator);
    wire.rows(
        "CREATE SEQUENCE s; CREATE MATERIALIZED VIEW m AS TABLE t; COMMENT ON TABLE t IS 'secret'",
    );
    wire.rows("CREATE ROLE clerk; CREATE TABLE open AS TABLE t; GRANT SELECT ON m, open TO clerk");
    wire.rows("SET ROLE clerk");
    assert_eq!(wire.rows("SELECT count(*), has_table_privilege('m', 'select'), has_schema_privilege('public', 'create') FROM m"), ["2|t|f"]);
    assert!(wire.rows("SELECT FROM pg_description WHERE description = 'secret'").is_empty());
    for sql in [
        "SELECT setval('s', 9)",
        "TABLE s",
        "SELECT FROM open FOR UPDATE",
        "REFRESH MATERIALIZED VIEW m",
        "CREATE TYPE e AS ENUM ()",
        "TRUNCATE t RESTART IDENTITY",
        "LOCK TABLE t; SELECT",
    ] {
        assert_eq!(wire.run(sql), "ERROR 42501; ready I", "{sql}");
    }
}

#[test]
fn a_lone_insert_waits_for_its_key_and_fails_without_effects() {
    let emulator = Emulator::start();
    let [mut holder, mut lone, mut watcher] = [(); 3].map(|()| emulator.wire());
    holder.rows("CREATE TABLE t (id serial PRIMARY KEY)");
    holder.rows("BEGIN; INSERT INTO t VALUES (1)");
    lone.rows("SET statement_timeout = 50");
    assert_eq!(lone.run("INSERT INTO t VALUES (1)"), "ERROR 57014; ready I");
    lone.rows("RESET statement_timeout");
    block(&mut lone, &mut watcher, "INSERT INTO t VALUES (1)");
    holder.rows("COMMIT");
    assert_eq!(answer(&mut lone), "ERROR 23505; ready I");
    for sql in
        ["INSERT INTO t VALUES (DEFAULT)", "INSERT INTO t VALUES (1) RETURNING nextval('t_id_seq')"]
    {
        assert_eq!(lone.run(sql), "ERROR 23505; ready I", "{sql}");
    }
    assert_eq!(lone.rows("INSERT INTO t VALUES (7) RETURNING nextval('t_id_seq')"), ["2"]);

    // The second attempt of a refused row is no reason to drop the last requests of a client.
    let last = ["INSERT INTO t VALUES (1)", "SELECT pg_sleep(0.1)", "INSERT INTO t VALUES (8)"];
    lone.send(&[last.map(query).concat(), message("X", &[])]);
    until("the last row is stored", || watcher.rows("SELECT max(id) FROM t") == ["8"]);
}

#[test]
fn a_copy_of_scattered_keys_locks_no_row_between_them() {
    let emulator = Emulator::start();
    let [mut loader, mut other] = [(); 2].map(|()| emulator.wire());
    loader.rows("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)");
    loader.run("BEGIN; INSERT INTO u SELECT generate_series(1, 20000); COPY t FROM STDIN");
    let rows = String::from_iter((0..2_000).rev().map(|n| format!("{}\n", 2 * n)));
    assert_eq!(
        loader.ask(&[message("d", rows.as_bytes()), message("c", &[])]),
        ["COPY 2000", "ready T"]
    );
    other.rows("SET lock_timeout = '5s'; INSERT INTO t VALUES (1001)");
    loader.rows("ROLLBACK");
}

#[test]
fn another_server_lists_a_wait_and_ends_its_holder() {
    let flags =
        [free_port(), free_port()].map(|port| (port, format!("--pg-listen=127.0.0.1:{port}")));
    let mut servers = Servers::founded(&[&flags[0].1]);
    servers.restart(2, &[&flags[1].1]);
    let [mut holder, mut waiter, mut watcher] =
        [0, 1, 1].map(|at| Wire::connect(flags[at].0, "postgres"));
    holder.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    let id = holder.rows("BEGIN; LOCK t; SELECT pg_backend_pid()").concat();
    block(&mut waiter, &mut watcher, "BEGIN; LOCK t");
    let blockers = "SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity";
    assert_eq!(watcher.rows(blockers), [&id[..]]);
    assert_eq!(watcher.rows(&format!("SELECT pg_terminate_backend({id})")), ["t"]);
    assert_eq!(answer(&mut waiter), "BEGIN; LOCK TABLE; ready T");
}

#[test]
fn a_slow_statement_is_logged_with_its_wait_and_without_literals() {
    let (folder, port) = (tempfile::tempdir().expect("a folder"), free_port());
    let mut command = meridian();
    command.args("server --node=1 --init --replicas=1 --listen=127.0.0.1:0 --http=off".split(' '));
    command.args(["--log=json", "--log-slow-ms=0", &format!("--pg-listen=127.0.0.1:{port}")]);
    let log = folder.path().join("log");
    let mut server =
        Process::start_logging(command.arg("--data").arg(folder.path().join("n1")), &log);
    server.line();
    let [mut holder, mut waiter, mut watcher] = [(); 3].map(|()| Wire::connect(port, "postgres"));
    holder.rows("CREATE TABLE t (id int PRIMARY KEY, a text); INSERT INTO t VALUES (7)");
    holder.rows("BEGIN; LOCK t");
    block(&mut waiter, &mut watcher, "UPDATE t SET a = 'secret' /* secret */ WHERE id = 7");
    holder.rows("COMMIT");
    assert_eq!(answer(&mut waiter), "UPDATE 1; ready I");
    let text = || std::fs::read_to_string(&log).expect("a log");
    let is_meant = |line: &str| {
        line.contains("UPDATE t SET a = ? WHERE id = ?") && line.contains("lock_wait_ms")
    };
    until("the statement is logged", || text().lines().any(is_meant));
    assert!(!text().contains("secret"));
}

#[test]
fn a_temporary_table_follows_other_ddl_unless_that_concerns_it() {
    let emulator = Emulator::start();
    let [mut own, mut other, _] = connect(&emulator);
    own.rows("CREATE TYPE e AS ENUM ('a')");
    own.rows("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t");
    other.rows("CREATE TABLE unrelated (a int)");
    let create =
        "CREATE TEMP TABLE x ON COMMIT DROP AS SELECT 'a'::e AS a FROM generate_series(1, 300)";
    assert_eq!(own.rows(&format!("{create}; SELECT count(*) FROM x; COMMIT")), ["300"]);
    own.rows(&format!("BEGIN; {create}"));
    other.rows("CREATE VIEW x AS SELECT 9");
    assert_eq!(own.rows("SELECT count(*) FROM x"), ["300"]);
    other.rows("ALTER TYPE e ADD VALUE 'b'");
    assert_eq!(own.run("TABLE x"), "ERROR 40001; ready E");
}

#[test]
fn truncate_finds_its_tables_after_the_wait() {
    let emulator = Emulator::start();
    let [mut holder, mut waiter, mut watcher] = connect(&emulator);
    holder.rows("BEGIN; INSERT INTO t VALUES (3, 0)");
    block(&mut waiter, &mut watcher, "BEGIN; TRUNCATE t RESTART IDENTITY CASCADE; COMMIT");
    holder.rows("CREATE TABLE c (t int REFERENCES t); INSERT INTO c VALUES (3); COMMIT");
    assert_eq!(answer(&mut waiter), "BEGIN; TRUNCATE TABLE; COMMIT; ready I");
    assert_eq!(watcher.rows("SELECT count(*) FROM c"), ["0"]);
}

#[test]
fn a_commit_that_waits_for_a_deferred_key_can_be_cancelled() {
    let emulator = Emulator::start();
    let [mut holder, mut waiter, mut watcher] = connect(&emulator);
    holder.rows("CREATE TABLE c (t int REFERENCES t DEFERRABLE INITIALLY DEFERRED)");
    holder.rows("BEGIN; SELECT FROM t FOR UPDATE");
    let id = waiter.rows("BEGIN; INSERT INTO c VALUES (1); SELECT pg_backend_pid()").concat();
    block(&mut waiter, &mut watcher, "COMMIT");
    watcher.rows(&format!("SELECT pg_cancel_backend({id})"));
    assert_eq!(answer(&mut waiter), "ERROR 57014; ready I");
}

#[test]
fn an_insert_finds_its_duplicates_among_many_keys() {
    let emulator = Emulator::start();
    let [mut wire, _, _] = connect(&emulator);
    let insert = "INSERT INTO t SELECT generate_series(1000, 1, -1) ON CONFLICT DO NOTHING";
    assert_eq!(wire.run(insert), "INSERT 0 998; ready I");
    assert_eq!(
        wire.run("INSERT INTO t SELECT generate_series(1001, 2000)"),
        "INSERT 0 1000; ready I"
    );
}

#[test]
fn a_change_locks_no_index_entry_while_it_waits_for_the_row() {
    let emulator = Emulator::start();
    let [mut holder, mut waiter, mut watcher] = connect(&emulator);
    holder.rows("CREATE INDEX ON t (a)");
    holder.rows("BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE");
    block(&mut waiter, &mut watcher, "BEGIN; UPDATE t SET a = a + 1 WHERE id = 1");
    holder.rows("UPDATE t SET a = a + 1 WHERE id = 1; COMMIT");
    assert_eq!(answer(&mut waiter), "BEGIN; UPDATE 1; ready T");
}

#[test]
fn an_update_that_changes_no_value_locks_its_row() {
    let emulator = Emulator::start();
    let [mut holder, mut other, _] = connect(&emulator);
    holder.rows("BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE t SET a = a WHERE id = 1");
    for sql in ["LOCK t IN SHARE MODE NOWAIT", "SELECT FROM t WHERE id = 1 FOR SHARE NOWAIT"] {
        assert_eq!(other.run(&format!("BEGIN; {sql}")), "BEGIN; ERROR 55P03; ready E", "{sql}");
        other.rows("ROLLBACK");
    }
}

#[test]
fn for_update_locks_more_than_the_columns_that_it_reads() {
    let emulator = Emulator::start();
    let [mut holder, mut other, _] = connect(&emulator);
    for level in ["REPEATABLE READ", "SERIALIZABLE"] {
        for (strength, shares_key) in [("UPDATE", false), ("NO KEY UPDATE", true)] {
            holder.rows(&format!(
                "BEGIN ISOLATION LEVEL {level}; SELECT id FROM t WHERE id = 1 FOR {strength}"
            ));
            let mut is_free = |mode| {
                other.run(&format!("SELECT FROM t WHERE id = 1 FOR {mode} NOWAIT"))
                    != "ERROR 55P03; ready I"
            };
            assert_eq!(
                [is_free("SHARE"), is_free("KEY SHARE")],
                [false, shares_key],
                "{level}, {strength}"
            );
            holder.rows("ROLLBACK");
        }
    }
}

#[test]
fn a_deadlock_through_the_turn_has_a_victim() {
    let emulator = Emulator::start();
    let [mut first, mut second, mut watcher] = connect(&emulator);
    first.rows("BEGIN; CREATE TABLE u (a int)");
    second.rows("SET deadlock_timeout = 20; BEGIN; LOCK t");
    block(&mut first, &mut watcher, "LOCK t");
    assert_eq!(second.run("CREATE INDEX ON t (a)"), "ERROR 40P01; ready E");
    assert_eq!(answer(&mut first), "LOCK TABLE; ready T");
}

#[test]
fn for_update_strengthens_the_lock_of_an_own_write() {
    let emulator = Emulator::start();
    let [mut holder, mut other, _] = connect(&emulator);
    for level in ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] {
        holder.rows(&format!("BEGIN ISOLATION LEVEL {level}"));
        holder.rows("UPDATE t SET a = 1 WHERE id = 1; INSERT INTO t VALUES (3, 3)");
        let query = "SELECT a FROM t WHERE id IN (1, 2, 3) ORDER BY id FOR UPDATE";
        assert_eq!(holder.rows(query), ["1", "0", "3"]);
        let share = "SELECT FROM t WHERE id = 1 FOR KEY SHARE NOWAIT";
        assert_eq!(other.run(share), "ERROR 55P03; ready I", "{level}");
        holder.rows("ROLLBACK");
    }
}
