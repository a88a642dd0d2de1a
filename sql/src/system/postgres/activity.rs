//! The sessions of all servers, their locks, and the statistics of statements.

use super::{Declaration, FIRST_OID, OWNER, Rows, Source, oid, row};
use crate::postgres::State;
use crate::sessions::waits::Look;
use crate::sessions::{Awaited, Doing, Interface, SessionEntry};
use crate::system::activity::fingerprint;
use crate::system::statements::without_literals;
use proto::claim::Claim;
use proto::locking::TableMode;
use proto::locks::Lock;
use proto::root_rows;
use scalar::Datum;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use tables::catalog::Catalog;
use txn::server::locks::Mode;

pub(super) const TABLES: &[Declaration] = &[
    ("pg_stat_activity", "datid oid, datname name, pid int4, leader_pid int4=, usesysid oid, usename name, application_name text,
        client_addr inet, client_hostname text=, client_port int4, backend_start timestamptz, xact_start timestamptz,
        query_start timestamptz, state_change timestamptz, wait_event_type text, wait_event text, state text, backend_xid oid=,
        backend_xmin oid=, query_id int8=, query text, backend_type text", sessions),
    ("pg_locks", "locktype text, database oid, relation oid, page int4=, tuple int2=, virtualxid text=, transactionid oid=,
        classid oid, objid oid, objsubid int2, virtualtransaction text, pid int4, mode text, granted bool, fastpath bool=f,
        waitstart timestamptz", locks),
    ("pg_stat_statements", "userid oid=10, dbid oid, toplevel bool=t, queryid int8, query text, calls int8, total_exec_time float8,
        min_exec_time float8=, max_exec_time float8=, mean_exec_time float8, stddev_exec_time float8=, rows int8", statements),
];

/// Asks the servers and the leaders for what a table shows.
pub(super) async fn look(name: &str, connection: &State) -> Look {
    let database = connection.own_database();
    let mut look = Look::take(database).await;
    if name == "pg_stat_activity" && look.warnings.is_empty() {
        let all = database.databases.list_sessions(None, database.restricted_user()).await;
        let others = all.entries.into_iter().filter(|(_, of)| of.database != database.name());
        look.sessions.extend(others.map(|(_, entry)| entry));
    }
    connection.warn(look.warnings.drain(..));
    look
}

fn database_oid(source: &Source<'_>, name: &str) -> Option<i64> {
    source.databases.iter().zip(FIRST_OID..).find(|((own, _), _)| own == name).map(|(_, oid)| oid)
}

fn own_oid(source: &Source<'_>) -> Option<i64> {
    database_oid(source, source.connection?.own_database().name())
}

fn time(micros: Option<i64>) -> Datum {
    micros.map_or(Datum::Null, Datum::from_micros)
}

/// The advisory lock that a session waits for, and since when.
fn awaited_numbers(entry: &SessionEntry) -> Option<(&Vec<i64>, Option<i64>)> {
    let Some((Awaited::Advisory(numbers), since)) = &entry.awaited else { return None };
    Some((numbers, Some(*since)))
}

fn sessions(source: &Source<'_>) -> Rows {
    let user = source.connection.and_then(|state| state.own_database().restricted_user());
    let blockers = source.look.blockers();
    let row = |entry: &SessionEntry| {
        let (kind, event) = match (entry.doing, blockers.contains_key(&entry.id)) {
            (_, true) if awaited_numbers(entry).is_some() => Some(("Lock", "advisory")),
            (_, true) => Some(("Lock", "tuple")),
            (Doing::Active, _) => None,
            _ => Some(("Client", "ClientRead")),
        }
        .unzip();
        let own = (user.is_none_or(|user| Some(user) == entry.owner)).then_some(entry);
        let address = own.and_then(|own| own.address);
        let backend = match entry.interface {
            Interface::Postgres => "client backend",
            other => other.name(),
        };
        row![
            database_oid(source, &entry.database),
            &entry.database[..],
            i64::from(entry.id),
            OWNER,
            entry.user.as_deref(),
            own.map(|own| &own.application[..]),
            address.map(|address| address.ip().to_canonical().to_string()),
            address.map(|address| i64::from(address.port())),
            time(own.map(|own| own.began)),
            time(own.and_then(|own| own.transaction_began)),
            time(own.and_then(|own| own.statement_began)),
            time(own.map(|own| own.changed)),
            kind,
            event,
            own.map(|own| own.doing.name()),
            own.map_or("<insufficient privilege>", |own| &own.statement),
            backend,
        ]
    };
    source.look.sessions.iter().map(row).collect()
}

/// The type, the relation and the mode of a lock. Those of Meridian's own rows have none.
fn describe(catalog: &Catalog, lock: &Lock) -> Vec<(&'static str, Option<i64>, &'static str)> {
    let (Some(claim), start) = (Claim::from_text(&lock.mode), lock.span.start()) else {
        return Vec::new();
    };
    let mode = if Mode::of(&claim) == Mode::Shared { "ShareLock" } else { "ExclusiveLock" };
    if *start == catalog.prefix.key(&root_rows::key(root_rows::SCHEMA_LOCK, b"")) {
        return vec![("object", None, mode)];
    }
    let modes = TableMode::of(&claim);
    let claimed = modes.as_ref().map(|(path, _)| *path).or(claim.path());
    let table = catalog.tables().find(|table| {
        let mut paths = table.indexes().iter().map(|index| index.path()).chain([table.path()]);
        paths.any(|path| path.range().contains(start) && claimed.is_none_or(|id| id == path.id()))
    });
    match (table.map(|table| Some(oid(table.id()))), modes) {
        (None, _) => Vec::new(),
        (Some(table), None) => vec![("tuple", table, mode)],
        (Some(table), Some((_, modes))) => {
            modes.iter().map(|mode| ("relation", table, mode.name())).collect()
        }
    }
}

/// The rows of one table that a transaction has locked in one mode make one row.
fn locks(source: &Source<'_>) -> Rows {
    let (look, database, null) = (&source.look, own_oid(source), || Datum::Null);
    let described = look.locks.iter().flat_map(|lock| {
        let since = (!lock.blocked_by.is_empty()).then(|| lock.since.micros().cast_signed());
        describe(source.catalog, lock).into_iter().map(move |what| (lock.txn, what, since))
    });
    let of_leader = |(txn, (kind, relation, mode), since): (_, (&str, _, &str), Option<i64>)| {
        let pid = look.party(txn).id().map(i64::from);
        let object = row![kind, database, relation, null(), null(), null()];
        [object, row![txn.to_string(), pid, mode, since.is_none(), time(since)]].concat()
    };
    let mut rows = Vec::from_iter(BTreeSet::from_iter(described).into_iter().map(of_leader));
    for entry in &look.sessions {
        let held = entry.advisory.iter().map(|numbers| (numbers, None));
        for (numbers, since) in held.chain(awaited_numbers(entry)) {
            let [high, low] = match numbers[..] {
                [high, low] => [high, low],
                _ => [numbers[0] >> 32, numbers[0]],
            }
            .map(|half| i64::from(half as u32));
            let object = row!["advisory", database, null(), high, low, numbers.len() as i64];
            let pid = i64::from(entry.id);
            let holder = row![pid.to_string(), pid, "ExclusiveLock", since.is_none(), time(since)];
            rows.push([object, holder].concat());
        }
    }
    rows
}

/// The statements that this server has run in the last hour. As in PostgreSQL, those that differ only
/// in their constants are one.
fn statements(source: &Source<'_>) -> Rows {
    let own = source.activity.recent().into_iter().filter(|(of, _)| *of == source.catalog.prefix);
    let mut sums: BTreeMap<String, (f64, i64, i64)> = BTreeMap::new();
    for (_, recent) in own {
        let (ms, count, rows) =
            sums.entry(without_literals(&recent.text, source.catalog.dialect)).or_default();
        *ms += recent.time.as_secs_f64() * 1e3;
        *count += recent.count.cast_signed();
        *rows += recent.rows.cast_signed();
    }
    let row = |(text, (ms, count, rows)): (String, (f64, i64, i64))| {
        row![own_oid(source), &fingerprint(&text), &*text, count, ms, ms / count as f64, rows]
    };
    sums.into_iter().map(row).collect()
}
