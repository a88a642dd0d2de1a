//! The order of messages and the states of transactions that clients rely on.

use crate::Emulator;
use crate::support::node::until;
use crate::wire::{Wire, bind, execute, greeting, message, parse, query, sync, unnamed};

fn with_table() -> (Emulator, Wire) {
    let emulator = Emulator::start();
    let mut wire = emulator.wire();
    wire.rows("CREATE TABLE t (id serial PRIMARY KEY, name text UNIQUE)");
    (emulator, wire)
}

#[test]
fn the_start_negotiates_and_refuses_by_name() {
    let emulator = Emulator::start();
    let start = |version, pairs: &str| Wire::silent(emulator.port).ask(&[greeting(version, pairs)]);
    let lines = start(3 << 16 | 2, "user\0postgres\0_pq_.x\0y\0options\0-c TimeZone=Asia/Tokyo\0");
    assert_eq!(lines[..3], ["v", "R", "K"]);
    for line in ["set TimeZone=Asia/Tokyo", "set standard_conforming_strings=on", "ready I"] {
        assert!(lines.contains(&line.to_owned()), "{lines:?}");
    }
    assert_eq!(start(3 << 16, "user\0nobody\0"), ["FATAL 3D000"]);
    assert_eq!(start(3 << 16, "user\0postgres\0DateStyle\0German\0"), ["FATAL 22023"]);
    assert_eq!(start(2 << 16, "user\0postgres\0"), ["FATAL 0A000"]);
}

#[test]
fn a_function_call_after_an_error_is_skipped() {
    let (_emulator, mut wire) = with_table();
    let call = message("F", &[0; 10]);
    assert_eq!(wire.ask(&[parse("", "SELEC"), call, sync()]), ["ERROR 42601", "ready I"]);
    assert_eq!(wire.run("SELECT 1"), "row 1; SELECT 1; ready I");
}

#[test]
fn the_statements_of_a_batch_commit_together() {
    let (_emulator, mut wire) = with_table();
    assert_eq!(
        wire.run("INSERT INTO t (name) VALUES ('a'); SELECT 1 / 0"),
        "INSERT 0 1; ERROR 22012; ready I"
    );
    assert_eq!(
        wire.run("INSERT INTO t (name) VALUES ('b'); COMMIT; INSERT INTO t (name) VALUES ('b')"),
        "INSERT 0 1; WARNING 25P01; COMMIT; ERROR 23505; ready I"
    );
    for field in ["DKey (name)=(b) already exists.", "nt_name_key", "tt", "spublic"] {
        assert!(wire.error.contains(&field.to_owned()), "{:?}", wire.error);
    }
    let batch = [
        unnamed("INSERT INTO t (name) VALUES ('c')"),
        unnamed("SELECT nothing"),
        unnamed("SELECT 1"),
        sync(),
    ];
    assert_eq!(wire.ask(&batch)[3..], ["INSERT 0 1", "ERROR 42703", "ready I"]);
    assert_eq!(wire.run("DELETE FROM t; CREATE DATABASE u"), "DELETE 1; ERROR 25001; ready I");
    assert_eq!(wire.run("DELETE FROM t; SELEC"), "ERROR 42601; ready I");
    assert!(wire.error.contains(&"P16".to_owned()), "{:?}", wire.error);
    assert_eq!(wire.rows("SELECT name FROM t"), ["b"]);
    assert_eq!(wire.run("; -- nothing"), "I; ready I");
}

#[test]
fn an_error_fails_a_block_until_it_is_rolled_back() {
    let (_emulator, mut wire) = with_table();
    for (sql, answer) in [
        (
            "BEGIN; SET TimeZone = 'Asia/Tokyo'; SAVEPOINT a",
            "BEGIN; SET; SAVEPOINT; set TimeZone=Asia/Tokyo; ready T",
        ),
        (
            "INSERT INTO t (name) VALUES ('lost'); CREATE DATABASE u",
            "INSERT 0 1; ERROR 25001; ready E",
        ),
        ("SELECT 1", "ERROR 25P02; ready E"),
        ("ROLLBACK TO \"A\"", "ERROR 3B001; ready E"),
        ("ROLLBACK TO a; SELECT count(*) FROM t", "ROLLBACK; row 0; SELECT 1; ready T"),
        ("SELECT 1 / 0", "ERROR 22012; ready E"),
        ("COMMIT", "ROLLBACK; set TimeZone=UTC; ready I"),
        ("BEGIN READ ONLY; DELETE FROM t", "BEGIN; ERROR 25006; ready E"),
        (
            "ROLLBACK; BEGIN ISOLATION LEVEL READ COMMITTED; SHOW transaction_isolation; END",
            "ROLLBACK; BEGIN; row read committed; SHOW; COMMIT; ready I",
        ),
    ] {
        assert_eq!(wire.run(sql), answer, "{sql}");
    }
}

#[test]
fn an_aborted_transaction_never_ends_with_a_tag() {
    let (emulator, mut older) = with_table();
    let mut younger = emulator.wire();
    older.rows("INSERT INTO t VALUES (1, 'a')");
    older.rows("BEGIN; SELECT * FROM t WHERE id = 2");
    younger.rows("BEGIN; SAVEPOINT s; SELECT * FROM t WHERE id = 1; INSERT INTO t VALUES (3, 'c')");
    older.rows("UPDATE t SET name = 'b' WHERE id = 1; COMMIT");
    assert_eq!(younger.run("COMMIT"), "ERROR 40001; ready I");
    assert_eq!(younger.rows("SELECT * FROM t"), ["1|b"]);
}

#[test]
fn portals_stop_at_their_limits_but_a_change_does_not() {
    let (emulator, mut wire) = with_table();
    let insert = parse("", "INSERT INTO t (name) VALUES ($1), ('b'), ('c') RETURNING id");
    assert_eq!(
        wire.ask(&[insert, bind("", "", &["a"]), execute("", 1), sync()]),
        ["1", "2", "row 1", "s", "ready I"]
    );
    assert_eq!(emulator.wire().rows("SELECT * FROM t ORDER BY id"), ["1|a", "2|b", "3|c"]);
    wire.send(&[
        parse("s", "SELECT name FROM t WHERE id > $1 ORDER BY id LIMIT $2"),
        message("D", b"Ss\0"),
        message("H", &[]),
    ]);
    assert_eq!(
        [(); 3].map(|()| wire.line().expect("it is open")),
        ["1", "parameters [23, 20]", "columns name:25"]
    );
    let both = [
        unnamed("BEGIN"),
        bind("p", "s", &["0", "9"]),
        bind("q", "s", &["1", "9"]),
        execute("p", 2),
        execute("q", 1),
        sync(),
    ];
    assert_eq!(
        wire.ask(&both)[3..],
        ["BEGIN", "2", "2", "row a", "row b", "s", "row b", "s", "ready T"]
    );
    assert_eq!(wire.ask(&[execute("p", 0), sync()]), ["row c", "SELECT 1", "ready T"]);
    assert_eq!(
        wire.run("DECLARE c CURSOR WITH HOLD FOR TABLE t; COMMIT; MOVE 2 c; FETCH ALL c"),
        "DECLARE CURSOR; COMMIT; MOVE 2; row 3|c; FETCH 1; ready I"
    );
    assert_eq!(wire.ask(&[execute("q", 0), sync()]), ["ERROR 34000", "ready I"]);
}

#[test]
fn a_statement_whose_columns_have_changed_is_refused_before_it_writes() {
    let (_emulator, mut wire) = with_table();
    wire.ask(&[
        parse("read", "SELECT * FROM t"),
        parse("write", "INSERT INTO t DEFAULT VALUES RETURNING *"),
        sync(),
    ]);
    wire.rows("ALTER TABLE t ADD COLUMN more int");
    for name in ["read", "write"] {
        assert_eq!(
            wire.ask(&[bind("", name, &[]), execute("", 0), sync()]),
            ["ERROR 0A000", "ready I"]
        );
        assert!(wire.error.contains(&"RRevalidateCachedQuery".to_owned()));
    }
    assert_eq!(wire.rows("SELECT count(*) FROM t"), ["0"]);
}

#[test]
fn a_query_is_prepared_with_the_schema_of_its_snapshot() {
    let (emulator, mut wire) = with_table();
    wire.rows("BEGIN READ ONLY; SELECT * FROM t");
    emulator.wire().rows("DROP TABLE t");
    let lines = wire.ask(&[unnamed("SELECT name FROM t"), sync()]).join("; ");
    assert!(lines.ends_with("SELECT 0; ready T"), "{lines}");
}

#[test]
fn copy_judges_references_at_its_end() {
    let (_emulator, mut wire) = with_table();
    wire.run("CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree)");
    for (up, answer) in [(5_001, "ERROR 23503; ready I"), (5_000, "COPY 5000; ready I")] {
        let rows = String::from_iter((2..=5_000).map(|id| format!("{id},\n")));
        wire.run("COPY tree FROM STDIN CSV");
        let data = message("d", format!("1,{up}\n{rows}").as_bytes());
        assert_eq!(wire.ask(&[data, message("c", &[])]).join("; "), answer);
    }
}

#[test]
fn copy_is_atomic_and_its_data_can_be_cut_anywhere() {
    let (_emulator, mut wire) = with_table();
    let mut copy = |data: &str, end: Vec<u8>| {
        assert_eq!(wire.run("COPY t (name) FROM STDIN CSV"), "G");
        wire.ask(&[data.as_bytes().chunks(3).flat_map(|piece| message("d", piece)).collect(), end])
            .join("; ")
    };
    let many = String::from_iter((0..5_000).map(|number| format!("{number}\n")));
    assert_eq!(copy(&(many + "0\n"), message("c", &[])), "ERROR 23505; ready I");
    assert_eq!(copy("x\n", message("f", b"no\0")), "ERROR 57014; ready I");
    assert_eq!(copy("\"é\n,\"\n\n\\.\n", message("c", &[])), "COPY 2; ready I");
    assert_eq!(
        wire.run("COPY (SELECT name FROM t ORDER BY 1) TO STDOUT"),
        "H; data é\\n,; data \\N; c; COPY 2; ready I"
    );
}

#[test]
fn a_statement_ends_when_it_is_cancelled_or_late() {
    let (emulator, mut wire) = with_table();
    assert_eq!(
        wire.run("SET LOCAL statement_timeout = 20; SELECT pg_sleep(600)"),
        "SET; ERROR 57014; ready I"
    );
    assert_eq!(wire.rows("SHOW statement_timeout"), ["0"]);
    wire.send(&[query("SELECT g FROM generate_series(1, 2000000000) g")]);
    assert_eq!([wire.line(), wire.line()].map(Option::unwrap), ["columns g:23", "row 1"]);
    Wire::cancel(emulator.port, &[&wire.key[..4], &[0; 4]].concat());
    Wire::cancel(emulator.port, &wire.key);
    assert!(wire.ask(&[]).ends_with(&["ERROR 57014".into(), "ready I".into()]));
    Wire::cancel(emulator.port, &wire.key);
    assert_eq!(wire.rows("SELECT 1"), ["1"]);
    wire.rows("SET idle_in_transaction_session_timeout = 20; BEGIN");
    assert_eq!(wire.ask(&[]), ["FATAL 25P03"]);
}

#[test]
fn the_statement_of_a_lost_client_ends() {
    let (emulator, mut wire) = with_table();
    let mut lost = emulator.wire();
    lost.send(&[query(
        "SELECT count(*) FROM generate_series(1, 900000) a, generate_series(1, 900000) b WHERE a + b > 7",
    )]);
    let mut runs = || wire.rows("SHOW QUERIES").iter().any(|row| row.contains("generate_series"));
    until("the statement runs", &mut runs);
    drop(lost);
    until("the statement has ended", || !runs());
}

#[test]
fn a_database_of_googlesql_is_only_read() {
    let emulator = Emulator::start();
    let mut wire = Wire::connect(emulator.port, "main");
    assert_eq!(wire.run("CREATE TABLE t (a int)"), "ERROR 25006; ready I");
    assert_eq!(wire.rows("SELECT current_database(), 7 / 2"), ["main|3"]);
}

#[test]
fn the_error_of_a_deferred_key_names_its_value() {
    let (_emulator, mut wire) = with_table();
    wire.rows("CREATE TABLE u (p int REFERENCES t DEFERRABLE INITIALLY DEFERRED)");
    wire.rows("BEGIN; INSERT INTO u VALUES (9)");
    assert_eq!(wire.run("COMMIT"), "ERROR 23503; ready I");
    let detail = "DKey (p)=(9) is not present in table \"t\".".to_owned();
    assert!(wire.error.contains(&detail), "{:?}", wire.error);
}

#[test]
fn errors_name_the_side_of_a_foreign_key_and_a_name_can_be_a_parameter() {
    let (_emulator, mut wire) = with_table();
    wire.rows(
        "CREATE TABLE u (p int REFERENCES t); INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)",
    );
    for (sql, detail) in [
        ("INSERT INTO u VALUES (9)", "DKey (p)=(9) is not present in table \"t\"."),
        ("DELETE FROM t", "DKey (id)=(1) is still referenced from table \"u\"."),
    ] {
        assert_eq!(wire.run(sql), "ERROR 23503; ready I");
        assert!(wire.error.contains(&detail.to_owned()), "{:?}", wire.error);
    }
    assert_eq!(
        wire.ask(&[
            parse("", "SELECT relname FROM pg_class WHERE oid = $1::regclass"),
            bind("", "", &["public.u"]),
            execute("", 0),
            sync()
        ])[2],
        "row u"
    );
}

#[test]
fn a_refused_change_leaves_nothing() {
    let (_emulator, mut wire) = with_table();
    wire.rows("CREATE TABLE u (a int, b int); INSERT INTO u VALUES (1, 1), (1, 2)");
    for (sql, state) in [
        ("ALTER TABLE u ADD PRIMARY KEY (a)", "23505"),
        ("ALTER TABLE u ADD c int DEFAULT 0 CHECK (c > 0)", "23514"),
        ("ALTER TABLE u DROP b, ADD UNIQUE (a)", "23505"),
        ("SET statement_timeout = 50; INSERT INTO u SELECT 7, 7 FROM pg_sleep(600)", "57014"),
    ] {
        assert!(
            wire.run(sql).ends_with(&format!("ERROR {state}; ready I")),
            "{sql}: {:?}",
            wire.error
        );
    }
    assert_eq!(
        wire.rows("INSERT INTO u (b) VALUES (3); SELECT * FROM u ORDER BY b"),
        ["1|1", "1|2", "NULL|3"]
    );
}

#[test]
fn an_upsert_returns_its_rows_in_their_order() {
    let (_emulator, mut wire) = with_table();
    wire.rows("INSERT INTO t VALUES (1), (2), (3)");
    let upsert = "INSERT INTO t VALUES (5), (2), (3), (4), (1) ON CONFLICT (id) DO UPDATE SET name = NULL WHERE t.id < 3 RETURNING id";
    assert_eq!(wire.rows(upsert), ["5", "2", "4", "1"]);
}

#[test]
fn an_empty_table_takes_its_primary_key_as_the_key_of_its_rows() {
    let (_emulator, mut wire) = with_table();
    wire.rows("CREATE TABLE u (a int, b int); ALTER TABLE u ADD PRIMARY KEY (a)");
    let plan = wire.rows("EXPLAIN SELECT b FROM u WHERE a = 1").join("\n");
    assert!(!plan.contains("u_pkey") && !plan.contains("whole table"), "{plan}");
}

#[test]
fn statements_and_portals_end_when_they_should() {
    let (_emulator, mut wire) = with_table();
    wire.ask(&[parse("s", "SELECT * FROM t"), parse("one", "SELECT 1"), sync()]);
    wire.rows("ALTER TABLE t ADD COLUMN a int");
    for (messages, error) in [
        (vec![bind("", "s", &[])], "ERROR 0A000"),
        (vec![message("D", b"Ss\0")], "ERROR 0A000"),
        (vec![bind("p", "one", &[]), unnamed("COMMIT"), execute("p", 0)], "ERROR 34000"),
        (vec![unnamed("INSERT INTO t DEFAULT VALUES"), message("C", b"Xneither\0")], "ERROR 08P01"),
    ] {
        let lines = wire.ask(&[messages.concat(), sync()]);
        assert_eq!(lines[lines.len() - 2..], [error, "ready I"]);
    }
    wire.ask(&[
        parse("", "INSERT INTO t (name, a) VALUES ($1::text, $1::int)"),
        bind("", "", &["007"]),
        execute("", 0),
        sync(),
    ]);
    assert_eq!(wire.rows("SELECT name, a FROM t"), ["007|7"]);
    wire.run("BEGIN; SELECT 1 / 0");
    assert_eq!(wire.ask(&[parse("", ""), sync()]), ["1", "ready E"]);
}

#[test]
fn a_client_that_stops_sending_gets_its_last_answer() {
    let (_emulator, mut wire) = with_table();
    wire.send(&[query("INSERT INTO t DEFAULT VALUES")]);
    wire.stop_sending();
    assert_eq!(wire.ask(&[]), ["INSERT 0 1", "ready I"]);
}

#[test]
fn a_binary_copy_refuses_data_after_its_end() {
    let (_emulator, mut wire) = with_table();
    let file =
        message("d", b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x01\0\0\0\x04\0\0\0\x07\xff\xff");
    wire.run("COPY t (id) FROM STDIN BINARY");
    assert_eq!(wire.ask(&[file.clone(), file, message("c", &[])]), ["ERROR 22P04", "ready I"]);
}
