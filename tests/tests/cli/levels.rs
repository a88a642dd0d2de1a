//! Opens folders and backups written by earlier versions, for every level (E1).
//!
//! `tests/levels/N` contains archives written by the first program to support level N. The expected
//! rows are the same for all levels, and are in `tests/levels/1`.

use crate::support::node::{Node, ready};
use crate::support::{Ended, Process, feed, meridian, repository, run};
use proto::level::OLDEST;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Each table with its primary key.
const TABLES: [(&str, &str); 5] = [
    ("kinds", "id"),
    ("singers", "name"),
    ("albums", "name, year DESC"),
    ("songs", "name, year DESC, no"),
    ("nullable", "a DESC, b"),
];
/// Statements that insert a row into every table. [`UNDO`] deletes those rows.
const WRITE: &str = "INSERT INTO kinds (id, m) VALUES (8, 'new');
    INSERT INTO singers (name) VALUES ('Ella');
    INSERT INTO albums (name, year, title) VALUES ('Ella', 1956, 'Songbook');
    INSERT INTO songs (name, year, no) VALUES ('Ella', 1956, 1);
    INSERT INTO nullable (a, b, v) VALUES (NULL, b'new', 5);";
const UNDO: &str = "DELETE FROM kinds WHERE id = 8;
    DELETE FROM songs WHERE name = 'Ella';
    DELETE FROM singers WHERE name = 'Ella';
    DELETE FROM nullable WHERE v = 5;";

/// The data levels for which the repository has archived folders.
const LEVELS: [u32; 4] = [1, 2, 3, 4];

/// The path of a file for a level. Only level 1 has the expected rows, because they are the same
/// for all levels.
fn level(level: u32, name: &str) -> PathBuf {
    repository().join(format!("tests/levels/{level}")).join(name)
}

/// Unpacks one of a level's archived folders.
pub fn unpack(of: u32, name: &str, into: &Path) -> PathBuf {
    let packed = level(of, &format!("{name}.tar.gz"));
    let mut tar = Command::new("tar");
    run(tar.arg("xzf").arg(packed).arg("-C").arg(into)).ok();
    let mut entries = into.read_dir().expect("it was unpacked");
    entries.next().expect("one folder").expect("it can be read").path()
}

/// The rows of all tables, in the format of `expected.jsonl`.
fn rows(sql: &dyn Fn() -> Command) -> String {
    let select = |(table, key)| {
        let query = format!("SELECT * FROM {table} ORDER BY {key};");
        format!("-- {table}\n{}", feed(sql().args(["--format", "json"]), &query).ok())
    };
    TABLES.map(select).concat()
}

/// Checks that the folder has the expected rows, and that a row inserted into each table survives
/// reopening the folder.
fn check(sql: &dyn Fn() -> Command, reopen: impl FnOnce()) {
    let expected = fs::read_to_string(level(1, "expected.jsonl")).expect("it is there");
    assert_eq!(rows(sql), expected);
    feed(&mut sql(), "SELECT * FROM gone;").fails(&["gone"]);
    feed(&mut sql(), WRITE).ok();
    reopen();
    let written = rows(sql);
    assert_eq!(written.lines().count(), expected.lines().count() + TABLES.len(), "{written}");
    feed(&mut sql(), UNDO).ok();
    assert_eq!(rows(sql), expected);
}

/// Creates an index on a table in the data folder, and compares all indexes with their tables.
/// Folders at level 2 or higher already have an index and a second database. `target` is the flag
/// that selects the universe, along with its value.
fn check_indexes(of: u32, target: (&str, &OsStr), sql: &dyn Fn() -> Command) {
    feed(&mut sql(), "CREATE INDEX Late ON songs (title, seconds DESC);").ok();
    let databases = if of == 1 { &["main"][..] } else { &["main", "archive"] };
    for database in databases {
        let mut check = meridian();
        check.args(["check", "indexes", "--database", database, target.0]).arg(target.1);
        let checked = run(&mut check).ok();
        let is_late = |line: &str| line.contains("songs.Late") || line.contains("kinds.Early");
        assert!(checked.lines().any(is_late), "{checked}");
    }
}

#[test]
fn embedded_universes_of_every_level_open() {
    for (of, name) in [(1, "one"), (1, "three"), (2, "one"), (3, "one"), (4, "one")] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let data = unpack(of, name, folder.path());
        // Each command opens the folder in a new process.
        let sql = || {
            let mut command = meridian();
            command.arg("sql").arg("--data").arg(&data);
            command
        };
        check(&sql, || {});
        check_indexes(of, ("--data", data.as_os_str()), &sql);
    }
}

#[test]
fn a_folder_with_protocol_buffer_types_opens() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(4, "protos", folder.path());
    let dump = run(meridian().arg("dump").arg("--data").arg(&data)).ok();
    for part in [
        "WITH DESCRIPTORS 'CikKCnNob3AucHJvdG8SBHNob3AiFQoESXRlbSINCgRTaXplEgUKAVMQAA=='",
        "size shop.Item.Size,\n  item shop.Item,\n  items ARRAY<shop.Item>,",
        "(0, b'a', [b'b'])",
    ] {
        assert!(dump.contains(part), "{dump}");
    }
}

/// Runs statements on a folder in a new process, with JSON output.
fn json(data: &Path, text: &str) -> Ended {
    feed(meridian().args(["sql", "--format", "json", "--data"]).arg(data), text)
}

#[test]
fn vector_lengths_and_indexes_in_their_own_table_are_kept() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(4, "forms", folder.path());
    json(&data, "INSERT INTO points (id, place) VALUES (3, [1, 2, 3]);")
        .fails(&["the vector_length is 2, but the array has length 3"]);
    // The stored entries lie between the rows of the table, and the new one must join them.
    let read = "INSERT INTO points (id, tag, place) VALUES (3, 'c', [1, 2]);
        SELECT tag FROM points@{FORCE_INDEX=points_by_tag} ORDER BY id;
        SELECT place FROM points ORDER BY id;";
    let rows = r#"{"tag":"a"}
{"tag":"b"}
{"tag":"c"}
{"place":[0.5,1.0]}
{"place":null}
{"place":[1.0,2.0]}
"#;
    assert_eq!(json(&data, read).ok(), rows);
}

/// Opens a database, and keeps it open until the jobs in its catalog have ended.
fn finish_jobs_of(database: &str, data: &Path) {
    let open = "SELECT COUNT(*) AS n FROM SPANNER_SYS.JOBS WHERE error_message IS NULL;";
    wait_for_zero(database, data, open);
}

/// Opens a database, and keeps it open until a query counts no unfinished work.
fn wait_for_zero(database: &str, data: &Path, query: &str) {
    let mut command = meridian();
    command
        .args(["sql", "--format", "json", "-f", "-", "--database", database, "--data"])
        .arg(data);
    let mut process = Process::start(command.stdin(Stdio::piped()));
    let mut statements = process.stdin().expect("it is piped");
    let began = Instant::now();
    loop {
        writeln!(statements, "{query}").expect("it reads");
        let count = process.line().expect("it answers");
        if count == r#"{"n":0}"# {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "the work has not ended: {count}");
    }
}

#[test]
fn interrupted_jobs_end_and_failed_checks_restore_former_defaults() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(4, "forms", folder.path());
    finish_jobs_of("main", &data);
    // The stored order breaks all three new rules. The failures prove that the checks were open.
    let read = "SELECT element_name AS failed FROM SPANNER_SYS.JOBS ORDER BY 1;
        INSERT INTO orders (id) VALUES (2)
          THEN RETURN state, number > 4611686018427387904 AS is_after_skip;
        UPDATE orders SET due = NULL WHERE id = 1 THEN RETURN state;
        SELECT twice FROM parts;
        SELECT index_name, column_name FROM INFORMATION_SCHEMA.INDEX_COLUMNS
          WHERE table_name = 'parts' AND index_type = 'INDEX' ORDER BY 2;";
    let rows = r#"{"failed":"orders.due"}
{"failed":"orders.number"}
{"failed":"orders.state"}
{"state":"new","is_after_skip":true}
{"state":"new"}
{"twice":4}
{"index_name":"parts_by_size","column_name":"size"}
{"index_name":"parts_by_size","column_name":"weight"}
"#;
    assert_eq!(json(&data, read).ok(), rows);
    json(&data, "INSERT INTO orders (id, due) VALUES (3, PENDING_COMMIT_TIMESTAMP());")
        .fails(&["column `due` cannot get the commit timestamp"]);
    json(&data, "INSERT INTO parts (id, size) VALUES (2, 0);").fails(&["constraint `sized`"]);
    json(&data, "SELECT * FROM scrap;").fails(&["table `scrap` does not exist"]);
}

#[test]
fn roles_schemas_and_options_are_kept() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(4, "forms", folder.path());
    let dump = run(meridian().arg("dump").arg("--data").arg(&data)).ok();
    for part in [
        "CREATE SCHEMA hr;",
        "pay INT64 HIDDEN,",
        "(1, 'Ada', 10, NULL, NULL, 3);",
        "SYNONYM (spots),",
        "REFERENCES points (id) NOT ENFORCED;",
        "ROW DELETION POLICY (OLDER_THAN(gone, INTERVAL 30 DAY));",
        "GRANT SELECT(id, name), INSERT, UPDATE(name), DELETE ON TABLE hr.staff TO ROLE clerk;",
    ] {
        assert!(dump.contains(part), "no {part} in: {dump}");
    }
    // A manager inherits the privileges of a clerk, and reads `pay` only through the view.
    let read = "SET ROLE manager; SELECT name FROM hr.staff; SELECT total FROM payroll;";
    assert_eq!(json(&data, read).ok(), "{\"name\":\"Ada\"}\n{\"total\":10}\n");
    json(&data, "SET ROLE manager; SELECT pay FROM hr.staff;").fails(&["SELECT on column `pay`"]);
    let period = json(&data, "USE archive; SHOW VARIABLE VERSION_RETENTION_PERIOD;").ok();
    assert_eq!(period, "{\"VERSION_RETENTION_PERIOD\":\"2h\"}\n");
}

#[test]
fn backups_of_every_level_are_restored() {
    for of in LEVELS {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let backup = unpack(of, "backup", folder.path());
        let data = folder.path().join("restored");
        let mut restore = meridian();
        run(restore.arg("restore").arg("--from").arg(&backup).arg("--data").arg(&data)).ok();
        let sql = || {
            let mut command = meridian();
            command.arg("sql").arg("--data").arg(&data);
            command
        };
        check(&sql, || {});
        check_indexes(of, ("--data", data.as_os_str()), &sql);
    }
}

/// Statements that add every kind of column to a non-empty table, and then write rows.
const ADD_COLUMNS: &str = r#"CREATE SEQUENCE late_tickets BIT_REVERSED_POSITIVE;
    ALTER TABLE singers ADD COLUMN fee NUMERIC NOT NULL DEFAULT (10);
    ALTER TABLE singers ADD COLUMN twice NUMERIC AS (fee * 2) STORED;
    ALTER TABLE singers ADD COLUMN is_new BOOL AS (born IS NULL);
    ALTER TABLE singers ADD COLUMN secret STRING(9) DEFAULT ('none') HIDDEN;
    ALTER TABLE singers ADD COLUMN weight FLOAT32;
    ALTER TABLE singers ADD COLUMN doc JSON;
    ALTER TABLE singers ADD COLUMN code UUID;
    ALTER TABLE singers ADD COLUMN tags ARRAY<STRING(9)>;
    ALTER TABLE singers ADD COLUMN id INT64 GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE);
    ALTER TABLE singers ADD COLUMN ticket INT64 DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE late_tickets));
    ALTER TABLE singers ADD COLUMN changed TIMESTAMP DEFAULT (PENDING_COMMIT_TIMESTAMP())
      ON UPDATE (PENDING_COMMIT_TIMESTAMP()) OPTIONS (allow_commit_timestamp = true);
    UPDATE singers SET fee = 12.5, weight = 0.5, doc = JSON '{"a": [1, null]}',
      code = 'f47ac10b-58cc-4372-a567-0e02b2c3d479', tags = ['x', NULL] WHERE name = 'Nina';
    INSERT INTO singers (name) VALUES ('Ella');"#;

/// Statements that read the new columns, insert a row, and count the generated values. The values
/// themselves differ between runs, so they cannot be compared.
const READ_COLUMNS: &str = "
    SELECT name, born, fee, twice, is_new, secret, weight, doc, code, tags FROM singers ORDER BY name;
    INSERT INTO singers (name) VALUES ('Billie');
    SELECT COUNT(DISTINCT id) AS ids, COUNT(DISTINCT ticket) AS tickets,
      COUNT(DISTINCT changed) AS stamps FROM singers;
    SELECT COUNT(*) AS n FROM songs;";

/// The result of [`READ_COLUMNS`].
const NEW_COLUMNS: &str = r#"{"name":"Ella","born":null,"fee":"10","twice":"20","is_new":true,"secret":"none","weight":null,"doc":null,"code":null,"tags":null}
{"name":"Nina","born":"1933-02-21","fee":"12.5","twice":"25","is_new":false,"secret":"none","weight":0.5,"doc":{"a":[1,null]},"code":"f47ac10b-58cc-4372-a567-0e02b2c3d479","tags":["x",null]}
{"name":"Édith","born":"1915-12-19","fee":"10","twice":"20","is_new":false,"secret":"none","weight":null,"doc":null,"code":null,"tags":null}
{"ids":4,"tickets":4,"stamps":4}
{"n":3}
"#;

#[test]
fn folders_of_every_level_take_each_kind_of_column() {
    for of in LEVELS {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let data = unpack(of, "one", folder.path());
        let sql = |text: &str| {
            let mut command = meridian();
            feed(command.args(["sql", "--format", "json", "--data"]).arg(&data), text).ok()
        };
        let all = "SELECT * FROM singers ORDER BY name;";
        let written = sql(&format!("{ADD_COLUMNS}\n{all}"));
        assert!(!written.contains("secret"), "level {of}: {written}");
        // A new process reads the same rows.
        let reopened = sql(&format!("{all}{READ_COLUMNS}"));
        assert_eq!(reopened, format!("{written}{NEW_COLUMNS}"), "level {of}");
    }
}

/// The rows of `modern` and `priced_ones` in the level 3 folder.
const MODERN: &str = r#"{"id":1,"number":2738188573441261568,"price":"12.5","double":"25","weight":0.5,"doc":{"a":[1,null]},"code":"f47ac10b-58cc-4372-a567-0e02b2c3d479","tags":["x",null],"at":"2026-12-22T15:42:46.065212Z","kind":7}
{"id":2,"number":7349874591868649472,"price":"0","double":"0","weight":null,"doc":null,"code":null,"tags":[],"at":null,"kind":null}
{"id":1}
"#;

#[test]
fn types_and_constraints_of_level_3_are_kept() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(3, "one", folder.path());
    let sql = |text: &str| {
        let mut command = meridian();
        feed(command.args(["sql", "--format", "json", "--data"]).arg(&data), text)
    };
    let read = "SELECT * FROM modern ORDER BY id; SELECT id FROM priced_ones;";
    assert_eq!(sql(read).ok(), MODERN);
    sql("INSERT INTO modern (price) VALUES (-1);").fails(&["constraint `priced`"]);
    sql("INSERT INTO modern (kind) VALUES (5);").fails(&["foreign key `of_kind`"]);
    sql("DELETE FROM kinds WHERE id = 7;").fails(&["foreign key `of_kind`"]);
    let new = "INSERT INTO modern (price) VALUES (5) THEN RETURN double;";
    assert_eq!(sql(new).ok(), "{\"double\":\"10\"}\n");
}

#[test]
fn stamped_keys_and_time_zones_of_level_4_are_kept() {
    for name in ["one", "backup"] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut data = unpack(4, name, folder.path());
        if name == "backup" {
            let restored = folder.path().join("restored");
            let mut restore = meridian();
            run(restore.arg("restore").arg("--from").arg(&data).arg("--data").arg(&restored)).ok();
            data = restored;
        }
        let sql = |text: &str| {
            let mut command = meridian();
            feed(command.args(["sql", "--format", "json", "--data"]).arg(&data), text).ok()
        };
        let events = "SELECT what FROM events ORDER BY name, made;";
        let opened = "{\"what\":\"opens\"}\n{\"what\":\"shuts\"}\n";
        assert_eq!(sql(events), format!("{opened}{{\"what\":\"on\"}}\n"));
        sql("INSERT INTO events (name, made, what)
             VALUES ('door', PENDING_COMMIT_TIMESTAMP(), 'new');");
        let newest =
            "SELECT what FROM events@{FORCE_INDEX=events_by_time} ORDER BY made DESC LIMIT 1;";
        assert_eq!(sql(newest), "{\"what\":\"new\"}\n");
        // The day began at midnight in Tokyo.
        let hour = "USE tokyo; SELECT EXTRACT(HOUR FROM began AT TIME ZONE 'UTC') AS h,
                        EXTRACT(HOUR FROM began) AS here FROM days;";
        assert!(sql(hour).ends_with("{\"h\":15,\"here\":0}\n"));
    }
}

#[test]
fn an_older_folder_and_its_backup_get_the_oldest_level() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(2, "one", folder.path());
    let backup = folder.path().join("new-backup");
    let mut take = meridian();
    run(take.args(["backup", "--no-compress", "--data"]).arg(&data).arg("--to").arg(&backup)).ok();
    let about = fs::read_to_string(backup.join("backup.json")).expect("it describes the backup");
    assert!(
        about.contains("\"format\": 3,") && about.contains(&format!("\"level\": {OLDEST}\n")),
        "{about}"
    );
    let settings = fs::read_to_string(data.join("universe.toml")).expect("it is there");
    assert!(settings.contains(&format!("level = {OLDEST}\n")), "{settings}");
}

#[test]
fn texts_of_level_8_keep_their_meaning_in_a_folder_and_in_a_backup() {
    let folders = [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder"));
    let backup = unpack(8, "backup", folders[0].path());
    let restored = folders[0].path().join("restored");
    run(meridian().args(["restore", "--data"]).arg(&restored).arg("--from").arg(backup)).ok();
    for data in [unpack(8, "texts", folders[1].path()), restored] {
        let dump = |name| {
            run(meridian().args(["dump", "--schema-only", "--database", name, "--data"]).arg(&data))
                .ok()
        };
        let dumps = dump("main") + &dump("shop");
        let expected = fs::read_to_string(level(8, "texts.dump")).expect("it is there");
        assert_eq!(
            Vec::from_iter(dumps.lines().filter(|line| !line.starts_with("--"))),
            Vec::from_iter(expected.lines())
        );
        let shifts = "INSERT INTO shifts (id, written, began) VALUES (2, '2026-3-2', '2026-03-02T08:00:00Z');
            SELECT day, ends FROM shifts ORDER BY id;";
        let expected = [
            r#"{"day":"2026-03-01","ends":"2026-03-01T17:00:00.000000007Z"}"#,
            r#"{"day":"2026-03-02","ends":"2026-03-02T17:00:00.000000Z"}"#,
        ];
        assert_eq!(Vec::from_iter(json(&data, shifts).ok().lines()), expected);
        let visits = "USE shop; INSERT INTO visits (id, last) VALUES (2, 'King'); SELECT name FROM early ORDER BY id;";
        assert!(json(&data, visits).ok().ends_with("{\"name\":\"Ada\"}\n{\"name\":\"King\"}\n"));
    }
}

/// Starts three server processes on a cluster's folders. Returns the process that runs them, and
/// the first server's address.
fn demo(data: &Path) -> (Process, String) {
    let mut command = meridian();
    let mut process = Process::start(command.args(["demo", "--nodes", "3", "--data"]).arg(data));
    let mut address = None;
    loop {
        let line = process.line().expect("it serves before it ends");
        if line.starts_with("Press Ctrl-C") {
            return (process, address.expect("it has named its nodes"));
        }
        if let ["n1", at, "zone", ..] = line.split_whitespace().collect::<Vec<_>>()[..] {
            address = Some(at.to_owned());
        }
    }
}

#[test]
fn a_cluster_of_level_1_starts_and_takes_an_index() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(1, "cluster", folder.path());
    let running = std::cell::RefCell::new(Some(demo(&data)));
    let sql = || {
        let mut command = meridian();
        let running = running.borrow();
        let (_, address) = running.as_ref().expect("it runs");
        command.args(["sql", "--connect", address, "-f", "-"]);
        command
    };
    check(&sql, || {
        let (process, _) = running.take().expect("it runs");
        assert_eq!(process.interrupt().1, Some(0));
        running.replace(Some(demo(&data)));
    });
    let address = running.borrow().as_ref().expect("it runs").1.clone();
    check_indexes(1, ("--connect", OsStr::new(&address)), &sql);
    let by_index = "SELECT seconds FROM songs@{FORCE_INDEX=Late} WHERE title = 'Sinnerman';";
    assert_eq!(feed(sql().args(["--format", "json"]), by_index).ok(), "{\"seconds\":623.0}\n");
}

/// The databases of the folder `damaged`, each with what the repair drops. In `checked`, the
/// jobs could not run, because an expression uses a column that is being computed.
const DAMAGED: [(&str, Option<&str>); 4] = [
    ("main", Some("index `IDX_t_4` of table `t`")),
    ("indexed", Some("index `by_c` of table `t`")),
    ("stored", Some("a stored column of index `by_a` of table `t`")),
    ("checked", None),
];

#[test]
fn catalogs_that_a_batch_has_damaged_are_repaired_with_all_rows() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(4, "damaged", folder.path());
    let sql = |database: &str, text: &str| {
        let mut command = meridian();
        feed(
            command.args(["sql", "--format", "csv", "--database", database, "--data"]).arg(&data),
            text,
        )
    };
    let script = DAMAGED.map(|(database, ..)| format!("USE {database};")).concat();
    let log = sql("main", &script).stderr;
    for (database, part) in DAMAGED {
        let line = format!("database `{database}`: dropped {}", part.unwrap_or_default());
        assert_eq!(log.matches(&line).count(), part.iter().count(), "{line} in: {log}");
        finish_jobs_of(database, &data);
        let read =
            sql(database, "INSERT INTO t (id, a) VALUES (3, 0); SELECT * FROM t ORDER BY id;");
        assert!(!read.stderr.contains("repaired"), "the repair was stored: {}", read.stderr);
        assert_eq!(read.ok(), "id,a\n1,1\n2,0\n3,0\n");
        run(meridian().args(["check", "indexes", "--database", database, "--data"]).arg(&data))
            .ok();
    }
    let again = "START BATCH DDL; ALTER TABLE t ADD COLUMN c INT64;
        ALTER TABLE t ADD FOREIGN KEY (c) REFERENCES p (id); RUN BATCH;
        INSERT INTO t (id, c) VALUES (4, 9);";
    sql("main", again).fails(&["foreign key"]);
}

#[test]
fn a_batch_that_a_kill_has_interrupted_is_finished() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut tar = Command::new("tar");
    tar.arg("xzf").arg(repository().join("tests/levels/batches/interrupted.tar.gz"));
    run(tar.arg("-C").arg(folder.path())).ok();
    let data = folder.path().join("interrupted");
    let missing =
        "SELECT 1 - COUNT(*) AS n FROM INFORMATION_SCHEMA.TABLES WHERE table_name = 'done';";
    wait_for_zero("main", &data, missing);
    let read = "SELECT * FROM t@{FORCE_INDEX=by_c};";
    assert_eq!(json(&data, read).ok(), "{\"id\":1,\"c\":7}\n");
}

#[test]
fn nanoseconds_tokens_and_the_objects_of_level_5_are_kept() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(5, "applications", folder.path());
    let read = "SELECT t, times, plus(1) AS two FROM ticks@{FORCE_INDEX=by_word} WHERE SEARCH(words, 'TÉ');
        INSERT INTO ticks (t, body) VALUES ('2025-01-01', 'tea') THEN RETURN code IS NOT NULL AS has_code;
        INSERT INTO boxes (id, box) VALUES (1, FROM_HEX('0a0178')) THEN RETURN label;
        SELECT COUNT(*) AS n FROM loose;";
    let rows = r#"{"t":"2024-03-01T08:00:00.000000100Z","times":["2024-03-01T08:00:00.000000007Z"],"two":2}
{"has_code":true}
{"label":"x"}
{"n":1}
"#;
    assert_eq!(json(&data, read).ok(), rows);
    run(meridian().args(["check", "indexes", "--data"]).arg(&data)).ok();
    let dump = run(meridian().arg("dump").arg("--data").arg(&data)).ok();
    let copy = folder.path().join("copy");
    json(&copy, &dump).ok();
    let schema = |data: &Path| {
        let text = run(meridian().args(["dump", "--schema-only", "--data"]).arg(data)).ok();
        text.lines()
            .filter(|line| !line.contains("START COUNTER"))
            .map(String::from)
            .collect::<Vec<_>>()
    };
    assert_eq!(schema(&copy), schema(&data));
    for part in [
        "LOCALITY GROUP cold",
        "optimizer_version = 6",
        "VECTOR INDEX near",
        "STREAM changes FOR ticks(body), loose",
    ] {
        assert!(dump.contains(part), "{dump}");
    }
}

#[test]
fn a_vector_index_of_level_5_scans_until_it_is_rebuilt() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(5, "applications", folder.path());
    let search = "SELECT body FROM ticks WHERE v IS NOT NULL
        ORDER BY APPROX_COSINE_DISTANCE(v, [-1.0, 3.0]) LIMIT 1;";
    let insert = "INSERT INTO ticks (t, body, v) VALUES ('2025-01-01', 'near', [-1, 3]);";
    for (change, has_entries) in [(insert, false), ("ALTER VECTOR INDEX near REBUILD;", true)] {
        let output = json(&data, &format!("{change} {search} EXPLAIN {search}")).ok();
        assert!(output.starts_with("{\"body\":\"near\"}"), "{output}");
        assert_eq!(output.contains("VectorSearch"), has_entries, "{output}");
    }
    run(meridian().args(["check", "indexes", "--data"]).arg(&data)).ok();
}

#[test]
fn the_leaves_of_a_vector_index_are_kept() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = unpack(8, "vectors", folder.path());
    let read =
        "DELETE FROM spots WHERE id = 51; INSERT INTO spots (id, e) VALUES (0, [1, 2.5]); ANALYZE;
        SELECT id FROM spots ORDER BY APPROX_EUCLIDEAN_DISTANCE(e, [1.1, 2.3]) LIMIT 2;";
    assert_eq!(json(&data, read).ok(), "{\"id\":0}\n{\"id\":76}\n");
    run(meridian().args(["check", "indexes", "--data"]).arg(&data)).ok();
}

#[test]
fn backups_of_format_3_are_restored() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backups = unpack(6, "backups", folder.path());
    let time = fs::read_to_string(backups.join("time")).expect("the time between two commits");
    let command =
        |line: &str| run(meridian().args(line.split_whitespace()).current_dir(&backups)).ok();
    for (number, (from, rows)) in [
        ("full".to_owned(), "1"),
        ("history".to_owned(), "2"),
        (format!("history --at {time}"), "1 2"),
        ("series --key-file key".to_owned(), "2"),
        (format!("series --key-file key --at {time}"), "1 2"),
        ("salvaged".to_owned(), "2"),
    ]
    .into_iter()
    .enumerate()
    {
        command(&format!("restore --data u{number} --from {from}"));
        let found = command(&format!("sql --data u{number} --format csv -e SELECT*FROM`t`"));
        assert_eq!(Vec::from_iter(found.lines().skip(1)).join(" "), rows, "{from}");
    }
    command("restore --data users --from full --with-users");
    let mut users = meridian();
    users.args(["sql", "-e", "SHOW USERS", "--data"]).arg(backups.join("users"));
    assert!(run(&mut users).ok().contains("ada"));
}

#[test]
fn a_backup_of_format_4_and_its_dump_keep_the_retention_and_the_placements() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backup = unpack(9, "backup", folder.path()).display().to_string();
    let settings = |dump: &str| {
        let lines = dump.lines().filter(|line| line.contains("OPTIONS"));
        BTreeSet::from_iter(lines.map(str::to_owned))
    };
    let script = fs::read_to_string(level(9, "settings.sql")).expect("a fixture");
    let mut expected = settings(&script.replace("PLACEMENT", "PLACEMENT IF NOT EXISTS"));
    let [node] = Node::all();
    let _server = ready(node.command().arg("--zone=z1"));
    let described = fs::read_to_string(node.folder.path().join("node.toml")).expect("a node");
    assert!(described.contains(&format!("level = {OLDEST}")), "the previous release can join");
    let dump = |name| node.ask(&["dump", "--database", name]).ok();
    node.ask(&["restore", "--from", &backup]).ok();
    node.ask(&["restore", "--from", &backup, "--database=shop", "--as=restored"]).ok();
    node.ask(&["sql", "-e", "CREATE DATABASE dumped; USE dumped", "-e", &dump("shop")]).ok();
    for name in ["shop", "restored", "dumped"] {
        assert_eq!(settings(&dump(name)), expected, "{name}");
    }

    let elsewhere = |words: &[&str]| {
        run(meridian().args(words).arg("--data").arg(folder.path().join("elsewhere")))
    };
    elsewhere(&["restore", "--from", &backup]).fails(&["`home`", "--without-placements"]);
    elsewhere(&["restore", "--from", &backup, "--without-placements"]).ok();
    expected.retain(|line| !line.contains("home"));
    assert_eq!(settings(&elsewhere(&["dump", "--database=shop"]).ok()), expected);
}

#[test]
fn stored_texts_keep_their_meaning_also_through_a_dump() {
    let (day, noon) = ("2024-01-16", "2024-01-16T12:00:00.000000Z");
    for (of, expected) in [
        (6, format!("2,,,{day}\n3,,,{day}\n")),
        (7, format!("2,,true,{noon}\n3,2024-02-01,,{noon}\n")),
    ] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (data, copy) = (unpack(of, "habits", folder.path()), folder.path().join("copy"));
        let sql = |data: &Path, text: &str| {
            feed(meridian().args(["sql", "--format=csv", "--data"]).arg(data), text)
        };
        sql(&data, "ALTER TABLE raw ALTER COLUMN day DATE AS (s::date) STORED").ok();
        sql(&copy, &run(meridian().args(["dump", "--data"]).arg(&data)).ok()).ok();
        for data in [&data, &copy] {
            let script = "INSERT INTO raw (id, s) SELECT 3, s FROM raw WHERE id = 1; SELECT * FROM seen WHERE id > 1 ORDER BY id";
            assert_eq!(sql(data, script).ok(), format!("id,day,truth,later\n{expected}"));
        }
        if of == 7 {
            sql(&data, "\\c shop\nUPDATE parents SET id = id - 1").fails(&["children"]);
        }
    }
}
