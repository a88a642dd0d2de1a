//! Tests `meridian backup` and `meridian restore` with real processes, some of which are killed.

mod compact;
mod modes;

use crate::support::servers::Servers;
use crate::support::{Ended, Process, Universe, feed, flights, meridian, repository, run};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The tables that are compared, each with its primary key.
const TABLES: [(&str, &str); 5] = [
    ("airlines", "carrier"),
    ("loyalty", "carrier"),
    ("flights", "carrier, flight, origin, time_hour"),
    ("airports", "faa"),
    ("bench_accounts", "carrier"),
];

fn back_up(command: &mut Command, to: &Path) -> Ended {
    run(command.arg("--to").arg(to))
}

/// The timestamp that a backup printed.
#[track_caller]
fn as_of(told: &str) -> String {
    let (_, rest) = told.split_once("as of ").unwrap_or_else(|| panic!("no timestamp in: {told}"));
    rest.split([',', ' ']).next().unwrap_or_default().to_owned()
}

/// All rows of the [`TABLES`], ordered by key, now or at a past timestamp.
fn rows(sql: impl Fn(&str) -> Ended, at: Option<&str>) -> String {
    let set = at
        .map_or(String::new(), |at| format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {at}';\n"));
    let select = |(table, key): (&str, &str)| format!("SELECT * FROM {table} ORDER BY {key};\n");
    sql(&format!("{set}{}", TABLES.map(select).concat())).ok()
}

#[track_caller]
fn assert_same(restored: &str, wanted: &str) {
    let differs = restored.lines().zip(wanted.lines()).find(|(here, there)| here != there);
    assert!(restored == wanted, "the rows differ, first in: {differs:?}");
}

#[test]
fn a_backup_under_load_fills_universes_of_other_sizes() {
    let source = Servers::three();
    let schema = fs::read_to_string(flights("schema.sql")).expect("it is there");
    source.sql(1, &schema).ok();
    for (table, file) in [
        ("airlines", "airlines.csv"),
        ("airports", "airports.csv.gz"),
        ("flights", "flights.csv.gz"),
    ] {
        let mut import =
            source.command(&["import", "--null", "NA", "--table", table], &source.all());
        run(import.arg(flights(file))).ok();
    }
    source.sql(2, "INSERT INTO loyalty (carrier, points) VALUES ('UA', 1), ('DL', 2);").ok();

    // During the backup, transfers run between accounts in all groups.
    let mut transfers = source.command(&["bench", "transfer"], &source.all());
    let transfers = Process::start(transfers.args(["--clients", "4", "--seconds", "600"]));
    source.until("the accounts exist", || {
        source.sql(3, "SELECT carrier FROM bench_accounts LIMIT 1;").stdout.lines().count() == 2
    });
    let (monday, tuesday) = (source.beside("monday"), source.beside("tuesday"));
    let full = back_up(&mut source.command(&["backup"], &source.all()), &monday).ok();
    source.sql(1, "DELETE FROM flights WHERE carrier = 'UA'; DELETE FROM loyalty WHERE TRUE;").ok();
    source.sql(1, "UPDATE airports SET name = 'Newark' WHERE faa = 'EWR';").ok();
    let mut since = source.command(&["backup"], &source.all());
    let changes = back_up(since.arg("--since").arg(&monday), &tuesday).ok();
    transfers.kill();
    println!("{full}{changes}");
    let then = |at: &str| rows(|script| source.sql(2, script), Some(at));
    let (on_monday, on_tuesday) = (then(&as_of(&full)), then(&as_of(&changes)));
    assert_ne!(on_monday, on_tuesday);

    // Restore into one process with three replicas and a different number of groups.
    let copy = Universe::new(3);
    let mut restore = copy.command("restore");
    println!("{}", run(restore.args(["--groups", "7", "--from"]).arg(&monday)).ok());
    assert_same(&rows(|script| copy.sql(script), None), &on_monday);
    copy.sql("INSERT INTO loyalty (carrier, points) VALUES ('AA', 3);").ok();
    let again = run(copy.command("restore").arg("--from").arg(&monday)).ok();
    assert!(again.contains("has already been restored"), "{again}");
    run(copy.command("restore").arg("--from").arg(&tuesday)).fails(&["not empty", "airlines"]);

    // Restore into three server processes.
    let other = Servers::founded(&["--groups", "2"]);
    let mut restore = other.command(&["restore"], &other.all());
    println!("{}", run(restore.arg("--from").arg(&tuesday)).ok());
    assert_same(&rows(|script| other.sql(3, script), None), &on_tuesday);
    other.sql(1, "CREATE TABLE later (id INT64 NOT NULL) PRIMARY KEY (id);").ok();
    assert_eq!(other.sql(2, "SELECT COUNT(*) AS n FROM later;").ok(), "n\n0\n");
}

/// A universe of about 40 MB, so that its backup has several parts.
fn large() -> Universe {
    let schema = "CREATE TABLE notes (id INT64 NOT NULL, text STRING(MAX)) PRIMARY KEY (id);";
    let universe = Universe::with(1, schema);
    let line = |id: u32| format!("{id},{}\n", format!("{id:08} ").repeat(100));
    let notes = universe
        .file("notes.csv", &format!("id,text\n{}", (0..45_000).map(line).collect::<String>()));
    universe.import("notes", &notes).ok();
    universe
}

const SUM: &str = "SELECT COUNT(*) AS n, SUM(id) AS ids, MIN(text) AS a, MAX(text) AS z FROM notes";

/// Starts or resumes a backup, and returns once `part` exists.
fn begin(universe: &Universe, to: &Path, part: &str) -> Process {
    let process = Process::start(universe.command("backup").arg("--to").arg(to));
    let began = Instant::now();
    while !to.join(part).exists() {
        assert!(began.elapsed() < Duration::from_secs(60), "{part} is never written");
        std::thread::sleep(Duration::from_millis(1));
    }
    process
}

#[test]
fn stopped_and_run_again_both_go_on() {
    let universe = large();
    let there = universe.query(SUM);
    let (to, first) = (0..TRIES)
        .find_map(|tried| stopped_backup(&universe, &universe.beside(&format!("stopped-{tried}"))))
        .expect("every backup ended before it was stopped");
    let unfinished = run(meridian().args(["check", "backup"]).arg(&to));
    unfinished.fails(&["no finished backup", "run the command that began it again"]);
    universe.sql("DELETE FROM notes WHERE id < 1000;").ok();
    println!("{}", back_up(&mut universe.command("backup"), &to).ok());
    assert_eq!(fs::read(to.join("part-000001.zst")).expect("it is there"), first);
    println!("{}", run(meridian().args(["check", "backup"]).arg(&to)).ok());

    let (copy, kills) = (0..TRIES)
        .map(|_| killed_restore(&to))
        .find(|(_, kills)| *kills > 0)
        .expect("every restore ended before it was killed");
    println!("the restore was killed {kills} times");
    assert_eq!(copy.query(SUM), there);
}

/// The maximum number of attempts to interrupt a command. An attempt fails if the command finishes
/// before the test stops it.
const TRIES: u32 = 10;

/// Starts a backup, stops it, resumes it, and kills it. Returns its folder and the contents of its
/// first part, or `None` if the backup finished before it was stopped or killed.
fn stopped_backup(universe: &Universe, to: &Path) -> Option<(PathBuf, Vec<u8>)> {
    let (_, code) = begin(universe, to, "part-000001.zst").interrupt();
    if code == Some(0) {
        return None;
    }
    assert_eq!(code, Some(130));
    let first = fs::read(to.join("part-000001.zst")).expect("it is there");
    begin(universe, to, "part-000003.zst").kill();
    (!to.join("backup.json").exists()).then(|| (to.to_owned(), first))
}

/// Restores a universe, killing each attempt that does not finish in time. Each attempt gets twice
/// as much time as the previous one. Returns the universe and the number of killed attempts.
fn killed_restore(from: &Path) -> (Universe, u32) {
    let copy = Universe::new(1);
    let restore = || copy.command("restore").arg("--from").arg(from).stdin(Stdio::null()).spawn();
    let mut kills = 0_u32;
    loop {
        let mut process = restore().expect("the binary runs");
        std::thread::sleep(Duration::from_millis(300 << kills));
        if process.try_wait().expect("it is ours").is_some_and(|ended| ended.success()) {
            return (copy, kills);
        }
        process.kill().expect("it can be killed");
        process.wait().expect("it is ours");
        kills += 1;
    }
}

#[test]
fn what_is_wrong_is_said_with_what_to_do() {
    let schema =
        "CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id); INSERT INTO t (id) VALUES (1);";
    let universe = Universe::with(1, schema);
    let (monday, tuesday) = (universe.beside("monday"), universe.beside("tuesday"));
    let at = |at: &str| {
        back_up(universe.command("backup").args(["--at", at]), &universe.beside("never"))
    };
    at("2013-01-01T00:00:00Z").fails(&["too far back", "Hint: choose a later timestamp"]);
    at("2999-01-01T00:00:00Z").fails(&["lies in the future", "Hint: leave --at out"]);
    assert_eq!(at("yesterday").code, Some(2));
    back_up(&mut universe.command("backup"), &monday).ok();
    back_up(&mut universe.command("backup"), &monday).fails(&["a finished backup already"]);
    back_up(universe.command("backup").arg("--since").arg(&monday), &tuesday).ok();

    let restore = |from: &Path| run(Universe::new(1).command("restore").arg("--from").arg(from));
    restore(&universe.beside("never")).fails(&["holds no backup"]);
    let part = monday.join("part-000001.zst");
    let whole = fs::read(&part).expect("it is there");
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    fs::write(&part, damaged).expect("it can be written");
    restore(&tuesday).fails(&["monday/part-000001.zst is damaged", "another copy"]);
    fs::remove_file(&part).expect("it is there");
    restore(&tuesday).fails(&["monday/part-000001.zst is missing"]);
    fs::remove_dir_all(&monday).expect("it is there");
    restore(&tuesday).fails(&["is based on one of", "monday", "Hint: put the folder"]);
}

/// Three databases. `Shop` has an index, constraints, a sequence and a row deletion policy.
const DATABASES: &str = "
    CREATE TABLE t (id INT64 NOT NULL) PRIMARY KEY (id);
    INSERT INTO t (id) VALUES (1);
    CREATE DATABASE bank LIKE main;
    CREATE DATABASE Shop;
    USE Shop;
    CREATE SEQUENCE numbers BIT_REVERSED_POSITIVE;
    CREATE TABLE items (
      id INT64 NOT NULL DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE numbers)),
      name STRING(20), price INT64, sold TIMESTAMP,
      CONSTRAINT positive CHECK (price > 0),
    ) PRIMARY KEY (id), ROW DELETION POLICY (OLDER_THAN(sold, INTERVAL 30 DAY));
    CREATE UNIQUE INDEX ByName ON items (name);
    INSERT INTO items (name, price) VALUES ('ink', 1), ('pen', 2);";

const ITEMS: &str = "SHOW CREATE TABLE items; SELECT * FROM items ORDER BY id;
    SELECT name FROM items@{FORCE_INDEX=ByName} WHERE name > 'a' ORDER BY name;";

fn restore_with(universe: &Universe, from: &Path, flags: &[&str]) -> Ended {
    let keeps = (!flags.contains(&"--table")).then_some("--keep-deletion-policies");
    run(universe.command("restore").args(flags).args(keeps).arg("--from").arg(from))
}

fn sql_in(universe: &Universe, database: &str, script: &str) -> Ended {
    feed(universe.command("sql").args(["--format", "csv", "--database", database]), script)
}

fn names(universe: &Universe) -> Vec<String> {
    let name = |row: &String| row.split(',').next().unwrap_or_default().to_owned();
    universe.query("SHOW DATABASES").iter().map(name).collect()
}

#[test]
fn the_printed_number_says_that_it_counts_index_entries() {
    let script = "CREATE TABLE t (id INT64 NOT NULL, n INT64) PRIMARY KEY (id);
        CREATE INDEX by_n ON t (n);
        INSERT INTO t (id, n) VALUES (1, 1), (2, 2), (3, 3);";
    let universe = Universe::with(1, script);
    let monday = universe.beside("monday");
    let told = back_up(&mut universe.command("backup"), &monday).ok();
    assert!(told.contains(": 6 rows and index entries, "), "{told}");
    let told = restore_with(&Universe::new(1), &monday, &[]).ok();
    assert!(told.contains("restored 6 rows and index entries, "), "{told}");
}

#[test]
fn one_database_is_backed_up_and_restored_beside_others() {
    let source = Universe::with(1, DATABASES);
    let (monday, tuesday) = (source.beside("monday"), source.beside("tuesday"));
    let shop = || {
        let mut command = source.command("backup");
        command.args(["--database", "shop"]);
        command
    };
    let told = back_up(&mut shop(), &monday).ok();
    assert!(told.contains("database shop, "), "{told}");
    let change = "DELETE FROM items WHERE name = 'ink';
        INSERT INTO items (name, price) VALUES ('cup', 3);";
    sql_in(&source, "shop", change).ok();
    back_up(shop().arg("--since").arg(&monday), &tuesday).ok();
    let items = sql_in(&source, "shop", ITEMS).ok();
    assert!(items.contains("ROW DELETION POLICY") && items.contains("cup"), "{items}");

    let other = Universe::with(
        1,
        "CREATE TABLE own (id INT64 NOT NULL) PRIMARY KEY (id); INSERT INTO own (id) VALUES (7);",
    );
    restore_with(&other, &tuesday, &["--database", "shop"]).ok();
    assert_eq!(names(&other), ["main", "Shop"]);
    assert_eq!(other.query("SELECT id FROM own"), ["7"]);
    assert_eq!(sql_in(&other, "shop", ITEMS).ok(), items);
    let insert = |rows: &str| {
        sql_in(&other, "shop", &format!("INSERT INTO items (name, price) VALUES {rows};"))
    };
    // The restored sequence continues where it left off. If it had restarted, one of these rows
    // would get the same key as the existing `pen` row.
    insert("('hat', 4), ('map', 5)").ok();
    insert("('pen', 5)").fails(&["ByName"]);
    insert("('box', 0)").fails(&["positive"]);

    // Older programs have no `--database` and restore the whole backup. That must also work for a
    // single-database backup.
    let empty = Universe::new(1);
    restore_with(&empty, &tuesday, &[]).ok();
    assert_eq!(names(&empty), ["main", "Shop"]);
    assert_eq!(sql_in(&empty, "shop", ITEMS).ok(), items);
    empty.sql("SELECT id FROM t").fails(&["does not exist"]);

    restore_with(&other, &monday, &["--database", "shop"]).fails(&["`Shop` already exists"]);
    restore_with(&other, &monday, &["--database", "main", "--as", "x"])
        .fails(&["no database `main`; it has: Shop"]);
    let never = source.beside("never");
    back_up(source.command("backup").args(["--database", "shoe"]), &never)
        .fails(&["database `shoe` does not exist"]);
    back_up(source.command("backup").arg("--since").arg(&monday), &never)
        .fails(&["cannot be the base", "database shop"]);

    // `--database` selects the database that had that name at the backup's timestamp, even if the
    // name was reused later.
    source.sql("DROP DATABASE shop; CREATE DATABASE shop;").ok();
    back_up(shop().arg("--since").arg(&tuesday), &never).fails(&["which was dropped"]);
    let before = source.beside("before");
    back_up(shop().args(["--at", &as_of(&told)]), &before).ok();
    restore_with(&source, &before, &["--database", "shop", "--as", "old"]).ok();
    let old = sql_in(&source, "old", ITEMS).ok();
    assert!(old.contains("ink") && !old.contains("cup"), "{old}");
}

#[test]
fn one_database_is_restored_from_backups_of_a_universe() {
    let universe = Universe::with(1, DATABASES);
    let (monday, tuesday) = (universe.beside("monday"), universe.beside("tuesday"));
    back_up(&mut universe.command("backup"), &monday).ok();
    universe
        .sql("INSERT INTO t (id) VALUES (2); USE shop; DELETE FROM items WHERE price = 1;")
        .ok();
    back_up(universe.command("backup").arg("--since").arg(&monday), &tuesday).ok();
    let items = sql_in(&universe, "shop", ITEMS).ok();
    sql_in(&universe, "shop", "DELETE FROM items WHERE TRUE;").ok();

    let restore = |flags: &[&str]| restore_with(&universe, &tuesday, flags);
    restore(&["--database", "shop", "--as", "copy"]).ok();
    assert_eq!(sql_in(&universe, "copy", ITEMS).ok(), items);
    assert!(!sql_in(&universe, "shop", ITEMS).ok().contains("pen"));
    let told = restore(&["--database", "main", "--as", "first"]).ok();
    assert!(told.contains("database first with 2 rows"), "{told}");
    restore(&["--database", "main"]).fails(&["`main` already exists", "another name"]);
    restore(&["--database", "shoe"]).fails(&["no database `shoe`; it has: Shop, bank, main"]);
    assert_eq!(restore(&["--as", "copy"]).code, Some(2));

    // A backup of `main` contains no other database.
    let main = universe.beside("main");
    let told =
        back_up(universe.command("backup").args(["--database=main", "--no-compress"]), &main).ok();
    assert!(told.contains("database main, 2 rows"), "{told}");
}

#[test]
fn a_backup_of_the_first_release_becomes_a_database() {
    let (universe, folder) = (Universe::new(1), tempfile::tempdir().expect("a temporary folder"));
    let packed = repository().join("tests/levels/1/backup.tar.gz");
    run(Command::new("tar").arg("xzf").arg(packed).arg("-C").arg(folder.path())).ok();
    let mut entries = folder.path().read_dir().expect("it was unpacked");
    let from = entries.next().expect("one folder").expect("it can be read").path();
    restore_with(&universe, &from, &["--database", "main", "--as", "music"]).ok();
    restore_with(&universe, &from, &[]).fails(&["not empty"]);
    let songs = "SELECT COUNT(*) AS n FROM songs;";
    assert_eq!(sql_in(&universe, "music", songs).ok(), "n\n3\n");
    universe.sql(songs).fails(&["does not exist"]);
}
