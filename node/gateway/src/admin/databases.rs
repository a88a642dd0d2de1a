//! Databases and their schemas.

use super::ddl;
use super::operations::{self};
use crate::convert;
use crate::convert::failure;
use crate::gateway::Gateway;
use crate::names::{DatabaseName, check_id};
use crate::registry::schema_status;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::database::State;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::*;
use sql::catalog::Dialect;
use sql::{Ddl};
use std::sync::Arc;
use tables::catalog::{DEFAULT_LEADER};
use tonic::{Code, Status};
use truetime::Timestamp;

/// Maximum length of a database id, in characters.
pub(super) const ID_MAX: usize = 30;

/// The dialect of a database, as the API has it.
pub(super) fn dialect_of(database: &sql::Database) -> i32 {
    match database.dialect() {
        Dialect::GoogleSql => DatabaseDialect::GoogleStandardSql as i32,
        Dialect::Postgres => DatabaseDialect::Postgresql as i32,
    }
}

/// Extracts the name from `CREATE DATABASE name`.
pub(super) fn created_name(statement: &str, dialect: Dialect) -> Result<String, Status> {
    let words = statement.trim().trim_end_matches(';').trim_end();
    let mut parts = words.splitn(3, char::is_whitespace);
    let is =
        |part: Option<&str>, word: &str| part.is_some_and(|part| part.eq_ignore_ascii_case(word));
    if !is(parts.next(), "CREATE") || !is(parts.next(), "DATABASE") {
        return Err(failure::invalid("The create_statement must be CREATE DATABASE name"));
    }
    let name = parts.next().unwrap_or_default().trim();
    let quote = if dialect == Dialect::Postgres { '"' } else { '`' };
    let name = name.strip_prefix(quote).and_then(|name| name.strip_suffix(quote)).unwrap_or(name);
    check_id("database", name, ID_MAX)?;
    Ok(name.to_owned())
}

/// Returns a database's `version_retention_period` option, for example `7d`.
pub(super) async fn retention(database: &Arc<sql::Database>) -> Result<String, Status> {
    let mut session = database.session();
    let shown =
        async { session.execute("SHOW VARIABLE VERSION_RETENTION_PERIOD").await?.collect().await };
    let rows: Vec<sql::Row> = shown.await.map_err(schema_status)?;
    match rows.into_iter().flatten().next() {
        Some(sql::Value::String(period)) => Ok(period),
        _ => Err(Status::internal("The retention period is not a text")),
    }
}

/// Sets a database's `version_retention_period` option, unless it is already set to `period`.
pub(super) async fn set_retention(
    database: &Arc<sql::Database>,
    period: &str,
) -> Result<(), Status> {
    if retention(database).await? == period {
        return Ok(());
    }
    // Both dialects have this statement, with the quotes of GoogleSQL.
    let (name, period) =
        (Dialect::GoogleSql.name(database.name()), Dialect::GoogleSql.string(period));
    let set = format!("ALTER DATABASE {name} SET OPTIONS (version_retention_period = {period})");
    database.session().execute(&set).await.map(drop).map_err(schema_status)
}

/// Checks that `name` is available for a new database.
///
/// # Errors
/// `ALREADY_EXISTS`.
pub(super) async fn check_free(gateway: &Gateway, name: &DatabaseName) -> Result<(), Status> {
    match gateway.database(name).await {
        Ok(_) => Err(Status::already_exists(format!("Database already exists: {name}"))),
        Err(status) if status.code() == Code::NotFound => Ok(()),
        Err(status) => Err(status),
    }
}

impl Gateway {
    /// Describes a database. If its restore was interrupted, deletes its registry row and reports
    /// the database as not found.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub(super) async fn database(&self, name: &DatabaseName) -> Result<Database, Status> {
        let text = name.to_string();
        loop {
            let Some(row) = self.registry.get(&text).await? else {
                let unknown = Database { name: text, ..Database::default() };
                return self.describe(&self.registry.open(name).await?, unknown).await;
            };
            let stored: Database = row.decode()?;
            if row.target.is_some() {
                return self.describe(&self.registry.open(name).await?, stored).await;
            }
            if operations::is_under_way(self, &text).await? {
                return Ok(stored);
            }
            if self.registry.replace(&row, None).await? {
                return Err(failure::no_database(&text));
            }
            // The restore has finished since the row was read, so read the row again.
        }
    }

    /// When `CreateDatabase` made a database, which had no rows then. Returns `None` if it was
    /// restored, or made outside the API.
    pub(crate) async fn created_empty(
        &self,
        name: &DatabaseName,
    ) -> Result<Option<Timestamp>, Status> {
        let Some(row) = self.registry.get(&name.to_string()).await? else { return Ok(None) };
        let stored: Database = row.decode()?;
        let created = stored.create_time.filter(|_| stored.restore_info.is_none());
        created.as_ref().map(convert::read_timestamp).transpose()
    }

    /// Describes an open database. `stored` is its registry record.
    pub(super) async fn describe(
        &self,
        open: &Arc<sql::Database>,
        stored: Database,
    ) -> Result<Database, Status> {
        let kept = open.client().retention().await;
        let kept_ms = kept.map_err(schema_status)?.period_ms;
        let earliest = self.ambient.now().minus_micros(kept_ms.saturating_mul(1_000));
        let created = stored.create_time.as_ref().map(convert::read_timestamp).transpose()?;
        let earliest = created.map_or(earliest, |created| earliest.max(created));
        let mut options = open.catalog().await.objects.database_options().into_iter();
        let leader = options.find_map(|(name, zone)| (name == DEFAULT_LEADER).then_some(zone));
        Ok(Database {
            state: State::Ready as i32,
            default_leader: leader.unwrap_or_default(),
            version_retention_period: retention(open).await?,
            earliest_version_time: Some(convert::write_timestamp(earliest)),
            database_dialect: dialect_of(open),
            ..stored
        })
    }
}

/// Creates a database with a schema.
pub(crate) async fn create_database(
    gateway: &Gateway,
    name: &DatabaseName,
    dialect: Dialect,
    schema: &[String],
    descriptors: &[u8],
) -> Result<Database, Status> {
    let registry = &gateway.registry;
    let all = ddl::parse(schema, dialect, descriptors)?;
    let all = Vec::from_iter(all.into_iter().flat_map(Ddl::split));
    if registry.databases().is_strict_with(&all) {
        registry.databases().check_strictly(&all).map_err(schema_status)?;
    }
    let (options, statements): (Vec<Ddl>, Vec<Ddl>) =
        all.into_iter().partition(Ddl::runs_after_creation);
    let target = registry.create(name, dialect, &statements).await?;
    let claimed = async {
        if !options.is_empty() {
            let database = registry.databases().open(&target).await.map_err(schema_status)?;
            for option in &options {
                ddl::run_alone(&database, option).await?;
            }
        }
        let create_time = Some(convert::write_timestamp(gateway.ambient.now()));
        let record = Database { name: name.to_string(), create_time, ..Database::default() };
        registry.claim(&record.name, &target, &record).await
    };
    if let Err(status) = claimed.await {
        // The new database could not be registered under its API name, so drop it. Ignore errors,
        // because a leftover database only takes up a name.
        let _ = registry.databases().drop_database(&target).await;
        return Err(status);
    }
    gateway.database(name).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_is_in_the_statement() {
        assert_eq!(
            created_name("CREATE DATABASE `a-b`", Dialect::GoogleSql).expect("valid"),
            "a-b"
        );
        assert_eq!(
            created_name(" create database shop_1 ;", Dialect::GoogleSql).expect("valid"),
            "shop_1"
        );
        for wrong in
            ["CREATE DATABASE", "CREATE DATABASE a", "CREATE DATABASE Shop", "DROP DATABASE ab"]
        {
            assert!(created_name(wrong, Dialect::GoogleSql).is_err(), "{wrong}");
        }
    }
}
