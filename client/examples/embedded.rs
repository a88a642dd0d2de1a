//! An in-process database with a schema, typed rows and a query.
//!
//! ```text
//! cargo run --profile quick -p client --example embedded [FOLDER]
//! ```
//!
//! If no folder is given, the universe is temporary.

use client::api::*;

const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS books (
  id INT64 NOT NULL, title STRING(200) NOT NULL, pages INT64
) PRIMARY KEY (id)";

#[derive(FromRow, ToRow)]
struct Book {
    id: i64,
    title: String,
    pages: Option<i64>,
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "temporary".to_owned());
    let db = Db::open(&address).await?;
    db.run_script(SCHEMA).await?;
    let book = |id, title: &str, pages| Book { id, title: title.into(), pages };
    db.upsert("books", [book(1, "Transactions", Some(312)), book(2, "Clocks", None)]).await?;
    for Book { id, title, pages } in db.query_all("SELECT * FROM books ORDER BY id").await? {
        println!("{id}: {title}, pages: {pages:?}");
    }
    let total = "SELECT COUNT(*), SUM(pages) FROM books";
    let (books, pages): (i64, i64) = db.query_one(total).await?;
    println!("{books} books with {pages} pages");
    Ok(())
}
