//! The sessions, who waits for whom, the busiest ranges, and jobs.

use crate::console::api::{Failure, Page};
use access::{Ending, Error, Rank};
use futures::future::join_all;
use proto::KeyRange;
use proto::control::{ControlReply, ControlRequest, RangeUsage};
use serde_json::{Value, json};
use sql::{Database, Prefix, Value as Cell};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use truetime::Timestamp;

/// The databases that are asked, and the entries of each list.
const DATABASES_MAX: usize = 50;
const WAITS_MAX: usize = 200;
const RANGES_MAX: usize = 20;
/// The tables that the name of a range lists.
const NAMES_MAX: usize = 3;
/// A database that needs longer has a group without a leader, and must not hide the others.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// What one database shows.
struct Found {
    database: Arc<Database>,
    waits: Vec<Value>,
    jobs: Vec<Value>,
}

pub(super) async fn answer(page: Page<'_>) -> Result<Value, Failure> {
    let mut readable = page.readable().await?;
    let mut notes = Vec::from_iter(page.left_out(readable.len()).await?.map(String::from));
    if readable.len() > DATABASES_MAX {
        notes.push(format!(
            "Only the first {DATABASES_MAX} of {} databases are shown.",
            readable.len()
        ));
        readable.truncate(DATABASES_MAX);
    }
    let asked = readable.iter().map(|(name, _)| timeout(ANSWER_WITHIN, of_database(page, name)));
    let mut found = Vec::new();
    for ((name, _), answer) in readable.iter().zip(join_all(asked.collect::<Vec<_>>()).await) {
        match answer {
            Ok(Ok(answer)) => found.push(answer),
            Ok(Err(error)) => notes.push(format!("Database {name}: {}", error.message())),
            Err(_) => notes.push(format!("A group of database {name} does not answer.")),
        }
    }
    let sessions = sessions(page, &mut notes).await;
    let mut hot = Vec::new();
    match hot_ranges(page).await {
        Ok(ranges) => {
            let all = page.all_databases().await?;
            for RangeUsage { group, range, bytes, rate, .. } in ranges {
                let name = name_of(&range, &all, &found).await;
                hot.push(json!({ "group": group.to_string(), "name": name, "rate": rate, "bytes": bytes }));
            }
        }
        Err(note) => notes.push(note),
    }
    let waits = found.iter().flat_map(|found| &found.waits).take(WAITS_MAX);
    let jobs = found.iter().flat_map(|found| &found.jobs);
    let (waits, jobs) = (Value::from_iter(waits.cloned()), Value::from_iter(jobs.cloned()));
    Ok(json!({ "sessions": sessions, "waits": waits, "hot": hot, "jobs": jobs, "notes": notes }))
}

/// The id of the user, if that may see and end only its own sessions.
fn owner(page: Page<'_>) -> Option<u64> {
    (!page.account.is_admin()).then_some(page.account.user.id)
}

/// The sessions, those with the oldest transactions first.
async fn sessions(page: Page<'_>, notes: &mut Vec<String>) -> Value {
    let databases = &page.console.databases;
    let mut list = databases.list_sessions(None, owner(page)).await;
    let blockers = timeout(ANSWER_WITHIN, databases.blockers_of(&list)).await.unwrap_or_default();
    notes.extend(list.silent.iter().map(|node| format!("The sessions of {node} are left out.")));
    if list.entries.len() > WAITS_MAX {
        notes.push(format!("Only {WAITS_MAX} of {} sessions are shown.", list.entries.len()));
    }
    list.entries.sort_by_key(|(_, entry)| entry.transaction_began.unwrap_or(i64::MAX));
    let now = databases.client().now().ok().map(|now| now.latest().micros().cast_signed());
    Value::from_iter(list.entries.iter().take(WAITS_MAX).map(|(_, entry)| {
        json!({
            "id": entry.id,
            "user": entry.user,
            "database": entry.database,
            "interface": entry.interface.name(),
            "state": entry.doing.name(),
            "age_ms": now.zip(entry.transaction_began).map(|(now, at)| (now - at).max(0) / 1_000),
            "blocked_by": blockers.get(&entry.id).cloned().unwrap_or_default(),
            "statement": &*entry.statement,
        })
    }))
}

/// Rolls a session back, and disconnects it.
pub(super) async fn end_session(page: Page<'_>, id: i32) -> Result<Value, Failure> {
    let ending = Ending { id, disconnects: true, owner: owner(page), secret: None };
    let action = format!("CANCEL SESSION {id}");
    let exists = page
        .console
        .databases
        .end_session(ending)
        .await
        .map_err(|error| page.refused(&action, Error::Invalid(error.message().to_owned())))?;
    if exists && page.console.guard.is_enforcing() {
        page.console.guard.log().allowed(page.visit, &action);
    }
    Ok(json!({ "exists": exists }))
}

async fn of_database(page: Page<'_>, name: &str) -> Result<Found, sql::Error> {
    let database = page.console.databases.open(name).await?;
    let (locks, jobs) = tokio::try_join!(database.locks(), database.jobs())?;
    let now = database.client().now()?.latest();
    let age_ms =
        |began: Timestamp| (began > Timestamp::MIN).then(|| now.since(began).as_millis() as u64);
    let wait = |row: &sql::Row| match &row[..] {
        [key, mode, transaction, Cell::Timestamp(since), Cell::String(blocked_by), ..] => {
            Some(json!({
                "database": name,
                "key": key.to_string(),
                "mode": mode.to_string(),
                "transaction": transaction.to_string(),
                "age_ms": age_ms(Timestamp::from_micros(since.micros.cast_unsigned())),
                "blocked_by": Value::from_iter(blocked_by.split(", ")),
            }))
        }
        _ => None,
    };
    let jobs = jobs.into_iter().map(|(job, rows_total)| {
        json!({
            "database": name,
            "job": job.kind.to_string(),
            "element": job.name,
            "rows": job.rows,
            "rows_total": rows_total,
            "age_ms": age_ms(job.began),
            "error": job.error,
        })
    });
    Ok(Found { waits: locks.iter().filter_map(wait).collect(), jobs: jobs.collect(), database })
}

/// The busiest ranges, which the leader of the root group knows.
async fn hot_ranges(page: Page<'_>) -> Result<Vec<RangeUsage>, String> {
    page.account.check_rank(Rank::Monitor).map_err(|_| "Hot ranges need MONITOR or ADMIN.")?;
    let universe = &page.console.universe;
    let mut reply = universe.control(universe.node(), ControlRequest::Hot).await;
    if let Err(rpc::CallError::Refused(proto::Error::NotLeader { hint: Some(leader) })) = reply {
        reply = universe.control(leader, ControlRequest::Hot).await;
    }
    let Ok(ControlReply::Hot(mut ranges)) = reply else {
        return Err("The leader of the root group does not report the hot ranges.".into());
    };
    ranges.sort_by_key(|usage| Reverse((usage.rate, usage.bytes)));
    ranges.truncate(RANGES_MAX);
    Ok(ranges)
}

/// Names what lies in a range: the tables and indexes of a database that the user may read, and
/// otherwise the database.
async fn name_of(range: &KeyRange, all: &[(String, Prefix)], readable: &[Found]) -> String {
    let mut names = Vec::new();
    for (database, prefix) in all.iter().filter(|(_, prefix)| prefix.range().overlaps(range)) {
        let Some(found) = readable.iter().find(|found| found.database.prefix() == *prefix) else {
            names.push(database.clone());
            continue;
        };
        for table in found.database.catalog().await.tables() {
            let indexes = table.indexes().iter().map(|index| (index.name(), index.path().range()));
            let all = [(table.name(), table.range())].into_iter().chain(indexes);
            let inside = all.filter(|(_, keys)| keys.overlaps(range));
            names.extend(inside.map(|(name, _)| format!("{database}.{name}")));
        }
    }
    match names.len() {
        0 => "no table".to_owned(),
        count if count <= NAMES_MAX => names.join(", "),
        count => format!("{} and {} more", names[..NAMES_MAX].join(", "), count - NAMES_MAX),
    }
}
