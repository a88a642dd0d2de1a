//! The TPC-H tables, with the rows that the `tpchgen` crate generates for a scale factor.

use super::super::load::each;
use super::{Set, Source};
use client::{Database, Error, Mutation, MutationKind};
use command::exit::Exit;
use sql::Value;
use std::fmt::Display;
use std::sync::Arc;
use tpchgen::generators::{
    CustomerGenerator, LineItemGenerator, NationGenerator, OrderGenerator, PartGenerator,
    PartSuppGenerator, RegionGenerator, SupplierGenerator,
};

pub const SCHEMA: &str = include_str!("tpch-schema.sql");
pub const QUERIES: &str = include_str!("tpch.sql");

/// A TPC-H table.
#[derive(Clone, Copy)]
pub struct Table {
    pub name: &'static str,
    /// The number of rows at scale factor 1, or 0 if the table always has the same few rows. For
    /// `lineitem`, this counts orders, which have one to seven rows each. For `partsupp`, it counts
    /// parts, which have four rows each.
    objects: f64,
    /// Generates one part of the rows. The arguments are the scale factor, the part number
    /// (starting at 1), and the total number of parts.
    generate: fn(f64, i32, i32) -> Vec<String>,
}

pub const TABLES: [Table; 8] = [
    table("region", 0.0, |scale, part, of| lines(RegionGenerator::new(scale, part, of))),
    table("nation", 0.0, |scale, part, of| lines(NationGenerator::new(scale, part, of))),
    table("supplier", 1e4, |scale, part, of| lines(SupplierGenerator::new(scale, part, of))),
    table("part", 2e5, |scale, part, of| lines(PartGenerator::new(scale, part, of))),
    table("partsupp", 2e5, |scale, part, of| lines(PartSuppGenerator::new(scale, part, of))),
    table("customer", 1.5e5, |scale, part, of| lines(CustomerGenerator::new(scale, part, of))),
    table("orders", 1.5e6, |scale, part, of| lines(OrderGenerator::new(scale, part, of))),
    table("lineitem", 1.5e6, |scale, part, of| lines(LineItemGenerator::new(scale, part, of))),
];
/// Number of `Table::objects` per import transaction.
const BATCH: f64 = 250.0;
/// Number of concurrent transactions, as in `meridian import`.
const BATCHES_AT_ONCE: u16 = 6;

const fn table(
    name: &'static str,
    objects: f64,
    generate: fn(f64, i32, i32) -> Vec<String>,
) -> Table {
    Table { name, objects, generate }
}

/// The parts of a table for `COPY` have this many `Table::objects`.
const COPIED: f64 = 5_000.0;

impl Table {
    /// Generates the lines of each part.
    pub fn parts(self, scale: f64) -> impl Iterator<Item = Vec<String>> {
        let parts = (self.objects * scale / COPIED).ceil().max(1.0) as i32;
        (1..=parts).map(move |part| (self.generate)(scale, part, parts))
    }
}

/// The rows as text, with a `|` after each cell.
fn lines(rows: impl IntoIterator<Item = impl Display>) -> Vec<String> {
    rows.into_iter().map(|row| row.to_string()).collect()
}

/// Describes the database generated at scale factor `scale`.
pub fn set(scale: f64) -> Set {
    let origin = format!("scale factor {scale}, with an index");
    let source = Source::Tpch(scale);
    Set { name: "bench-tpch", source, origin, schema: SCHEMA, queries: QUERIES }
}

/// Generates and writes all rows.
///
/// # Errors
/// The universe fails.
pub async fn load(database: &Arc<Database>, scale: f64) -> Result<(), Exit> {
    for table in TABLES {
        let parts = (table.objects * scale / BATCH).ceil().max(1.0) as i32;
        let database = database.clone();
        let write = move |part: u64| {
            let database = database.clone();
            async move {
                insert(&database, table.name, (table.generate)(scale, part as i32 + 1, parts)).await
            }
        };
        let loaded = each(BATCHES_AT_ONCE, parts as u64, write).await?;
        println!("loaded {} in {:.1} s", table.name, loaded.took.as_secs_f64());
    }
    Ok(())
}

/// Writes rows in one transaction.
async fn insert(database: &Database, table: &str, lines: Vec<String>) -> Result<(), Error> {
    let catalog = database.catalog().await;
    let columns = catalog.table(table)?.columns();
    let names: Vec<&str> = columns.iter().map(|column| &column.name[..]).collect();
    let row = |line: &String| {
        let cells = line.split('|').zip(columns);
        let values = cells.map(|(cell, column)| Value::parse(cell, &column.data_type));
        let values = values.collect::<Result<Vec<Value>, _>>()?;
        Ok(Mutation::new(MutationKind::InsertOrUpdate, table, &names, values))
    };
    let rows = lines.iter().map(row).collect::<Result<Vec<Mutation>, Error>>()?;
    database.apply(rows).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_table_are_all_of_its_rows() {
        let orders = TABLES[6];
        let whole = (orders.generate)(0.001, 1, 1);
        assert_eq!(whole.len(), 1_500);
        let parts = (1..=7).flat_map(|part| (orders.generate)(0.001, part, 7));
        assert_eq!(parts.collect::<Vec<String>>(), whole);
    }
}
