//! What a connection holds: its database, its role, its time and its locks.

use crate::Emulator;
use crate::support::node::until;
use crate::wire::{Wire, message, query};

#[test]
fn a_database_is_dropped_only_by_its_name_and_without_connections() {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("CREATE DATABASE \"Shop\"");
    wire.rows("DROP DATABASE IF EXISTS shop");
    let user = Wire::connect(emulator.port, "Shop");
    assert_eq!(wire.run("DROP DATABASE \"Shop\""), "ERROR 55006; ready I");
    drop(user);
    until("the database is free", || {
        wire.run("DROP DATABASE \"Shop\"") == "DROP DATABASE; ready I"
    });
}

#[test]
fn a_transaction_has_one_time_and_a_session_one_role() {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("CREATE TABLE t (id int PRIMARY KEY, at timestamptz DEFAULT now())");
    wire.rows("CREATE ROLE clerk");
    wire.rows("BEGIN");
    assert_eq!(wire.rows("SELECT now() < statement_timestamp()"), ["t"]);
    wire.run("INSERT INTO t VALUES (1); COPY t (id) FROM STDIN");
    wire.ask(&[message("d", b"2\n"), message("c", &[])]);
    assert_eq!(wire.rows("SELECT at = now() FROM t; COMMIT"), ["t", "t"]);
    assert_eq!(wire.run("SET LOCAL ROLE clerk"), "ERROR 0A000; ready I");
    assert_eq!(wire.run("SET ROLE clerk; SELECT 1 / 0"), "SET; ERROR 22012; ready I");
    assert_eq!(wire.rows("SELECT current_user, count(*) FROM t"), ["postgres|2"]);
    wire.rows("SET ROLE clerk");
    assert_eq!(wire.run("RESET ROLE; SELECT 1 / 0"), "RESET; ERROR 22012; ready I");
    assert_eq!(wire.run("SELECT * FROM t"), "ERROR 42501; ready I");
    assert_eq!(wire.rows("SELECT current_user, session_user"), ["clerk|postgres"]);
}

#[test]
fn a_first_copy_fixes_the_snapshot_of_repeatable_read() {
    let emulator = Emulator::start();
    let (mut wire, mut other) = (emulator.wire(), emulator.wire());
    wire.rows("CREATE TABLE t (id int PRIMARY KEY)");
    wire.run("BEGIN ISOLATION LEVEL REPEATABLE READ; COPY t FROM STDIN");
    wire.ask(&[message("d", b"1\n"), message("c", &[])]);
    other.rows("INSERT INTO t VALUES (2)");
    assert_eq!(wire.rows("SELECT id FROM t; COMMIT"), ["1"]);
    assert_eq!(other.rows("SELECT count(*) FROM t"), ["2"]);
}

#[test]
fn a_failed_transaction_describes_no_rows() {
    use crate::wire::{parse, sync};
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.ask(&[parse("s", "SELECT 1"), sync()]);
    wire.run("BEGIN; SELECT 1 / 0");
    assert_eq!(wire.ask(&[message("D", b"Ss\0"), sync()]), ["ERROR 25P02", "ready E"]);
}

#[test]
fn for_share_locks_all_columns_at_every_level() {
    let emulator = Emulator::start();
    let [mut reader, mut second, mut writer] = [(); 3].map(|()| emulator.wire());
    reader
        .rows("CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t VALUES (1, 0, 0)");
    writer.rows("SET statement_timeout = 200");
    for level in ["SERIALIZABLE", "REPEATABLE READ"] {
        let share =
            format!("BEGIN ISOLATION LEVEL {level}; SELECT a FROM t WHERE id = 1 FOR SHARE");
        reader.rows(&share);
        second.rows(&format!("{share}; COMMIT"));
        assert_eq!(
            writer.run("UPDATE t SET b = b + 1 WHERE id = 1"),
            "ERROR 57014; ready I",
            "{level}"
        );
        assert_eq!(reader.rows("SELECT b FROM t; COMMIT"), ["0"]);
    }
}

#[test]
fn a_change_waits_for_no_lock_after_its_client_has_left() {
    let emulator = Emulator::start();
    let mut holder = emulator.wire();
    holder.rows("CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t VALUES (1, 0)");
    holder.rows("BEGIN; SELECT * FROM t");
    for farewell in [vec![], message("X", &[])] {
        let mut caller = emulator.wire();
        caller.send(&[query("UPDATE t SET a = 1"), farewell]);
        caller.stop_sending();
        assert_eq!(caller.line().as_deref(), Some("ERROR 08P01"));
    }
    assert_eq!(holder.rows("UPDATE t SET a = 2; COMMIT; SELECT a FROM t"), ["2"]);
}

#[test]
fn a_forgotten_transaction_is_found_and_ended() {
    let emulator = Emulator::start();
    let [mut holder, mut waiter, mut admin] = [(); 3].map(|()| emulator.wire());
    let [held, waiting] =
        [&mut holder, &mut waiter].map(|wire| wire.rows("SELECT pg_backend_pid()").remove(0));
    holder.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
    holder
        .rows("SET application_name = 'shop'; BEGIN; SELECT pg_advisory_lock(3, 4); LOCK t; DELETE FROM t");
    let blockers = format!("SELECT pg_blocking_pids({waiting})");
    for (sql, event) in [("DELETE FROM t", "tuple"), ("SELECT pg_advisory_lock(3, 4)", "advisory")]
    {
        waiter.send(&[query(sql)]);
        until("it waits", || admin.rows(&blockers) == [format!("{{{held}}}")]);
        let cancel = "SELECT wait_event, query, pg_cancel_backend(pid) FROM pg_stat_activity \
                      WHERE wait_event_type = 'Lock'";
        assert_eq!(admin.rows(cancel), [format!("{event}|{sql}|t")]);
        assert_eq!(waiter.ask(&[]), ["ERROR 57014", "ready I"]);
    }
    let locks = "SELECT DISTINCT locktype, relation::regclass::text, objid, application_name, \
                 client_addr FROM pg_locks JOIN pg_stat_activity USING (pid) \
                 WHERE state = 'idle in transaction' AND locktype <> 'tuple' ORDER BY 1";
    assert_eq!(
        admin.rows(locks),
        ["advisory|NULL|4|shop|127.0.0.1", "relation|t|NULL|shop|127.0.0.1"]
    );
    assert!(admin.rows("SHOW SESSIONS").iter().any(|row| row.ends_with("|DELETE FROM t")));

    admin.rows(&format!("CANCEL SESSION {held}"));
    assert_eq!(holder.line().as_deref(), Some("FATAL 57P01"));
    assert_eq!(waiter.rows("SELECT pg_advisory_lock(3, 4); DELETE FROM t RETURNING id"), ["", "1"]);
    until("it is gone", || admin.rows(&format!("SELECT pg_terminate_backend({held})")) == ["f"]);
    let calls = "SELECT calls FROM pg_stat_statements WHERE query = 'SELECT pg_backend_pid()'";
    assert_eq!(admin.rows(calls), ["2"]);
}
