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
