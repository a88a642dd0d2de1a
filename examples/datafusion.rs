//! A DataFusion program that reads a table of Meridian at one timestamp.
//!
//! ```text
//! cargo run --profile quick -p sql --features datafusion --example datafusion
//! ```
//!
//! Such a program depends on `client`, on `datafusion`, and on `sql` with its feature `datafusion`.

use client::api::*;
use datafusion::prelude::SessionContext;
use sql::scan::provider::TableScan;
use sql::scan::{Reader, convert};
use std::sync::Arc;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let db = Db::open("temporary").await?;
    db.exec("CREATE TABLE books (id INT64, pages INT64) PRIMARY KEY (id)").await?;
    db.exec("INSERT INTO books (id, pages) VALUES (1, 90), (2, 312), (3, 200)").await?;

    let books = db.catalog().await.table("books")?.clone();
    let reader = Reader::Snapshot(db.client().snapshot(TimestampBound::Strong)?);
    let provider = TableScan::new(books, reader, Arc::default(), Arc::default());
    let context = SessionContext::new();
    context.register_table("books", Arc::new(provider))?;

    // The condition on the key limits the range that Meridian reads.
    let query = context.sql("SELECT SUM(pages) FROM books WHERE id > 1").await?;
    let mut rows = Vec::new();
    for batch in query.collect().await? {
        rows.extend(convert::rows(&batch)?);
    }
    assert_eq!(rows, [[sql::Value::Int64(512)]]);
    println!("{} pages", rows[0][0]);
    Ok(())
}
