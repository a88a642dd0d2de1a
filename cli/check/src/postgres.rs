//! `meridian check queries --postgres`: compares PostgreSQL's dialect with a real PostgreSQL.

use super::seeds;
use command::exit::Exit;
use fuzz::postgres::{Answer, Pair, Server};
use sql::postgres::{Connection, Start};
use std::error::Error;
use std::ops::Range;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

struct Reference(Client);

impl Server for Reference {
    async fn answer(&mut self, sql: &str) -> Answer {
        let failed = |error: tokio_postgres::Error| match error.as_db_error() {
            Some(error) => [error.code().code().to_owned(), error.message().to_owned()],
            None => ["08006".to_owned(), error.to_string()],
        };
        let statement = self.0.prepare(sql).await.map_err(failed)?;
        let row = |message| match message {
            SimpleQueryMessage::Row(row) => {
                Some((0..row.len()).map(|index| row.get(index).map(str::to_owned)).collect())
            }
            _ => None,
        };
        let rows = self.0.simple_query(sql).await.map_err(failed)?.into_iter().filter_map(row);
        Ok((
            statement.columns().iter().map(|column| column.type_().oid()).collect(),
            rows.collect(),
        ))
    }
}

/// The tables are temporary, so the check changes nothing in the user's database.
async fn connect(url: &str) -> Result<Reference, tokio_postgres::Error> {
    let (client, socket) = tokio_postgres::connect(url, NoTls).await?;
    tokio::spawn(socket);
    client.batch_execute("SET search_path = pg_temp; SET jit = off").await?;
    Ok(Reference(client))
}

/// Runs the check for each seed.
///
/// # Errors
/// A server cannot be reached, or an answer differs.
pub fn run(seeds: Range<u64>, url: &str) -> Result<(), Exit> {
    seeds::in_universe(async |universe, _| {
        let reference = connect(url).await.map_err(|error| {
            let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
            Exit::failed(format!("cannot connect to PostgreSQL: {error}{cause}"))
        })?;
        let created = universe.database().databases().create_postgres("postgres").await;
        let start = Start { process_id: 1, user: "postgres", is_admin: true, settings: &[] };
        let own =
            created.and_then(|database| Connection::new(database, &start)).map_err(Exit::failed)?;
        let mut pair = Pair::new(own, reference);
        seeds::run(seeds, "agreed", "wrong answer", async |seed| Ok(pair.run(seed).await?)).await
    })
}
