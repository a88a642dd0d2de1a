//! Creates the database, and spreads its keys over the groups.

use super::chores;
use super::drills::MIGRATIONS;
use super::fronts::{Stop, api, library};
use super::judge::model::{Verb, Write};
use super::plan::Plan;
use super::scripts::first_rows;
use super::text::{stream, tables};
use gateway::Gateway;
use proto::{GroupId, Key, KeyRange};
use sql::catalog::{Catalog, Dialect};
use sql::{Database, Value};
use std::sync::Arc;
use truetime::Timestamp;

/// Returns the database with the plan's tables.
pub async fn create(main: &Arc<Database>, plan: &Plan) -> Result<Arc<Database>, Stop> {
    let database = &match plan.dialect {
        Dialect::GoogleSql => main.clone(),
        Dialect::Postgres => main.databases().create_postgres("postgres").await?,
    };
    let has_migrations = plan.has_chores() && plan.dialect == Dialect::Postgres;
    // A change stream forbids the DDL of those transactions.
    let watched = if has_migrations { "owners, items, orders, notes, loads, plots" } else { "ALL" };
    let stream = plan.stream.as_deref().map(|capture| stream(plan.dialect, watched, capture));
    let parts = plan.parts.iter().map(|part| part.sql(true, plan.dialect));
    let (more, more_rows) =
        if plan.has_chores() { chores::schema(plan.dialect) } else { Default::default() };
    let all = tables(plan.dialect).into_iter().chain(more.iter().copied());
    let mut session = database.session();
    if has_migrations {
        for sql in MIGRATIONS {
            session.execute(sql).await?;
        }
    }
    session.execute("START BATCH DDL").await?;
    for sql in all.map(String::from).chain(parts).chain(stream) {
        session.execute(&sql).await?;
    }
    session.execute("RUN BATCH").await?;
    session.execute("ALTER DATABASE SET OPTIONS (snapshot_isolation = true)").await?;
    let rows = first_rows().into_iter().map(|(key, row)| Write(Verb::Insert, key, row));
    database.apply(library::mutations(&Vec::from_iter(rows))).await?;
    for sql in more_rows {
        session.execute(&sql).await?;
    }
    // The first call creates the registry of the API.
    api::create_session(&Gateway::new(database.databases().clone()), database).await?;
    move_keys(database, plan, 1, 3, 2).await?;
    move_keys(database, plan, 5, 3, 3).await.map(|_| database.clone())
}

/// Moves a range to a group, and returns whether it was elsewhere. `first` and `count` count
/// [`places`].
pub async fn move_keys(
    database: &Arc<Database>,
    plan: &Plan,
    first: usize,
    count: usize,
    group: u32,
) -> Result<bool, Stop> {
    let places = places(&*database.catalog().await, plan)?;
    let first = first % (places.len() - count);
    let range = KeyRange { start: places[first].clone(), end: places[first + count].clone() };
    let moved = Box::pin(database.client().move_range(&range, GroupId(group), &|_| {})).await?;
    Ok(moved.at > Timestamp::MIN)
}

/// The keys at which ranges may end, in order. A drill also cuts between a parent and its children.
fn places(catalog: &Catalog, plan: &Plan) -> Result<Vec<Key>, Stop> {
    let mut places = Vec::new();
    for table in catalog.tables() {
        let (vectors, others): (Vec<_>, Vec<_>) =
            table.indexes().iter().partition(|of| of.is_vector());
        for layout in vectors.iter().map(|index| index.path().layout()) {
            // Between the kinds of its rows, and between its leaves.
            let starts = (2..=5).flat_map(|section| [[section, 0], [section, 0x80]]);
            places.extend(
                starts.map(|start| Key::from(layout.encode_prefix(&[Value::Bytes(start.into())]))),
            );
        }
        let indexes = others.into_iter().map(|index| index.path());
        let is_cut = plan.drill.is_some() || table.interleave().is_none();
        for path in indexes.chain(is_cut.then(|| table.path())) {
            if plan.drill.is_some() && plan.dialect == Dialect::GoogleSql {
                for owner in 0..5 {
                    places.push(path.encode_key(&[2 * owner, owner, 0].map(Value::Int64))?);
                }
            } else {
                let row = |number| vec![Value::Int64(number); table.columns().len()];
                places
                    .extend([0, 1, 3].into_iter().flat_map(|number| path.encode_key(&row(number))));
            }
        }
    }
    places.sort();
    places.dedup();
    Ok(places)
}
