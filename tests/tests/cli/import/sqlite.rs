//! Imports SQLite files.

use crate::support::{Universe, run};

const LIBRARY: &str = "PRAGMA foreign_keys = OFF;
CREATE TABLE books (id INTEGER PRIMARY KEY, shelf INT REFERENCES shelves ON DELETE CASCADE,
  isbn TEXT UNIQUE, price DECIMAL(6, 2) DEFAULT 1.5 CHECK (price > 0), bought DATE, pages INT);
CREATE TABLE shelves (id INT PRIMARY KEY, is_open BOOLEAN NOT NULL) WITHOUT ROWID;
CREATE TABLE [Lost Books] (book INT REFERENCES books (id), photo BLOB);
CREATE INDEX by_price ON books (price DESC);
CREATE INDEX cheap ON books (price) WHERE price < 2;
CREATE VIEW titles AS SELECT isbn FROM books;
INSERT INTO shelves VALUES (1, 1), (2, 0);
INSERT INTO books VALUES (3, 1, NULL, 9.95, '2031-05-06', 80), (7, 2, NULL, 4, NULL, 'many');
INSERT INTO [Lost Books] VALUES (99, x'6869'), (99, x'6869');";

#[test]
fn a_database_comes_with_its_keys_and_indexes() -> rusqlite::Result<()> {
    let universe = Universe::new(1);
    let file = universe.beside("library.db");
    rusqlite::Connection::open(&file)?.execute_batch(LIBRARY)?;
    let import = || run(universe.command("import").arg("--create").arg(&file));
    let ended = import();
    for lost in ["view titles", "index cheap", "the CHECK", "the foreign key from Lost Books"] {
        assert!(ended.stderr.contains(&format!("not imported: {lost}")), "{}", ended.stderr);
    }
    assert!(ended.stderr.contains("books.pages is STRING"), "{}", ended.stderr);
    assert!(ended.ok().contains("CREATE INDEX by_price ON books (price DESC);"));
    assert_eq!(universe.query("SELECT * FROM lost_books"), ["99,b'hi'", "99,b'hi'"]);
    let insert = "INSERT INTO books (isbn) VALUES ('x');";
    universe.sql(&format!("DELETE FROM shelves WHERE NOT is_open; {insert}")).ok();
    assert_eq!(universe.query("SELECT * FROM books"), ["3,1,,9.95,2031-05-06,80", "8,,x,1.5,,"]);
    universe.sql(insert).fails(&["unique_books_1"]);
    import().fails(&["table books already exists"]);
    Ok(())
}

#[test]
fn a_damaged_database_is_refused() {
    let universe = Universe::new(1);
    let file = universe.file("torn.db", "SQLite format 3\0 and no more");
    run(universe.command("import").arg("--create").arg(file))
        .fails(&["cannot be read as a SQLite"]);
}

const ODD: &str = "PRAGMA foreign_keys = OFF;
CREATE TABLE special (a INT, b INT AS (abs(a)));
CREATE TABLE mixed (k PRIMARY KEY);
CREATE TABLE large (k TEXT PRIMARY KEY, photo BLOB);
CREATE TABLE child (p REFERENCES a_b, q NUMERIC REFERENCES a_b, t TEXT REFERENCES a_b);
CREATE TABLE [a b] (j JSON, seen DATETIME, n INT);
CREATE TABLE a_b (id INTEGER PRIMARY KEY, n INT DEFAULT '4', made TEXT DEFAULT (datetime('now')));
INSERT INTO mixed VALUES (1), ('1');
INSERT INTO large VALUES (hex(zeroblob(5000)), NULL), ('b', zeroblob(11000000));
INSERT INTO child VALUES (NULL, 1, 1);
INSERT INTO [a b] VALUES ('[1.10]', '2031-05-06T10:00:00+02:00', '');
INSERT INTO a_b (id) VALUES (1);
PRAGMA writable_schema = ON;
UPDATE sqlite_schema SET sql = replace(sql, 'abs', 'own') WHERE name = 'special';";

#[test]
fn odd_tables_are_imported_whole_or_refused() -> rusqlite::Result<()> {
    let universe = Universe::new(1);
    let file = universe.beside("odd.db");
    let import = |change: &str| -> rusqlite::Result<_> {
        rusqlite::Connection::open(&file)?.execute_batch(change)?;
        Ok(run(universe.command("import").arg("--create").arg(&file)))
    };
    import(ODD)?.fails(&["row 2 of table large", "--table"]);
    import("DELETE FROM large WHERE k = 'b'")?.fails(&["cannot read table special", "--table"]);
    let ended = import("DROP TABLE special")?;
    for remark in [
        "1 in row 1 is read as '1'",
        "'[1.10]' in row 1 is read as",
        "+02:00' in row 1 is read as",
        "INT64 does not fit '' in row 1",
    ] {
        assert!(ended.stderr.contains(remark), "{remark}: {}", ended.stderr);
    }
    assert_eq!(ended.ok().matches("ADD FOREIGN KEY").count(), 3);
    assert_eq!(universe.query("SELECT k FROM mixed"), ["1", "1"]);
    assert_eq!(universe.query("SELECT LENGTH(k) FROM large"), ["10000"]);
    universe.sql("INSERT INTO a_b (id) VALUES (2)").ok();
    assert_eq!(universe.query("SELECT n, LENGTH(made) FROM a_b"), ["4,19", "4,19"]);
    Ok(())
}
