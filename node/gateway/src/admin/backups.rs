//! Backups, and databases restored from them.
//!
//! A backup is a copy of a database in the same universe, under a name that begins with [`BACKUP`].
//! As a result, any server can restore it, and it is as durable as the database itself. Such a
//! backup does not protect against the loss of the universe; use `meridian backup` for that.

use super::copies::{self, CopyPlan};
use super::{KINDS, databases};
use super::operations::{self, is_under_way};
use super::{Reply, any};
use crate::convert;
use crate::convert::failure;
use crate::admin::filter::Filter;
use crate::gateway::Gateway;
use crate::names::{DatabaseName, InstanceName, check_id, instance_of_backup};
use crate::admin::pages::page;
use crate::registry::{self, BACKUP, REGISTRY, Resource, schema_status};
use futures::FutureExt;
use googleapis_tonic_google_longrunning::google::longrunning::Operation;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::backup::State;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::restore_database_request::Source;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::*;
use prost::Message;
use std::convert::Infallible;
use std::time::Duration;
use tonic::{Code, Response, Status};
use truetime::Timestamp;

const HOUR: Duration = Duration::from_secs(3_600);
/// The minimum and maximum time until a backup expires.
const KEPT_MIN: Duration = HOUR.saturating_mul(6);
const KEPT_MAX: Duration = HOUR.saturating_mul(24 * 366);
/// How long backup operations remain listed, measured from their start.
const OPERATIONS_KEPT: Duration = HOUR.saturating_mul(24 * 7);
/// Maximum length of a backup id, in characters.
const ID_MAX: usize = 60;
/// The interval at which expired backups and old operations are deleted.
const CLEAN_EVERY: Duration = Duration::from_secs(600);
/// The `encryption_type` value that requests a customer-managed key. It is the same in all request
/// types.
const CUSTOMER_MANAGED_ENCRYPTION: i32 = 3;

/// A backup's registry record.
#[derive(Clone, PartialEq, Message)]
struct Stored {
    #[prost(message, required, tag = "1")]
    backup: Backup,
    /// The database's `version_retention_period` option, for example `7d`.
    #[prost(string, tag = "2")]
    retention: String,
}

/// Handles `CreateBackup`.
pub(super) async fn create(gateway: &Gateway, request: CreateBackupRequest) -> Reply<Operation> {
    let requested = request.backup.unwrap_or_default();
    let name = new_name(gateway, &request.parent, &request.backup_id).await?;
    check_encryption(
        request
            .encryption_config
            .map(|config| (config.encryption_type, config.kms_key_name, config.kms_key_names)),
    )?;
    let database = DatabaseName::parse(&requested.database)?;
    if database.instance.to_string() != request.parent {
        return Err(failure::invalid("A backup belongs to the instance of its database"));
    }
    let source = gateway.registry.open(&database).await?;
    let now = gateway.registry.now().await?;
    let at = match &requested.version_time {
        None => now,
        Some(at) => {
            let at = convert::read_timestamp(at)?;
            let kept = source.client().retention().await.map_err(schema_status)?;
            check_between(
                "version_time",
                at,
                now.minus(Duration::from_millis(kept.period_ms)),
                now,
            )?;
            at
        }
    };
    let latest = now.plus_micros(micros(KEPT_MAX));
    let expires =
        expiry(requested.expire_time.as_ref(), now.plus_micros(micros(KEPT_MIN)), latest)?;
    let backup = Backup {
        name: name.clone(),
        database: requested.database.clone(),
        version_time: Some(convert::write_timestamp(at)),
        oldest_version_time: Some(convert::write_timestamp(at)),
        create_time: Some(convert::write_timestamp(now)),
        expire_time: Some(convert::write_timestamp(expires)),
        max_expire_time: Some(convert::write_timestamp(latest)),
        state: State::Creating as i32,
        encryption_info: Some(default_encryption()),
        database_dialect: databases::dialect_of(&source),
        ..Backup::default()
    };
    let stored = Stored { backup, retention: databases::retention(&source).await? };
    let describe = move |progress| {
        let name = name.clone();
        let database = requested.database.clone();
        let progress = Some(progress);
        let metadata = CreateBackupMetadata { name, database, progress, cancel_time: None };
        any(&format!("{KINDS}.CreateBackupMetadata"), &metadata)
    };
    begin(gateway, (source.name().to_owned(), at), stored, describe).await
}

/// Handles `CopyBackup`.
pub(super) async fn copy(gateway: &Gateway, request: CopyBackupRequest) -> Reply<Operation> {
    let name = new_name(gateway, &request.parent, &request.backup_id).await?;
    check_encryption(
        request
            .encryption_config
            .map(|config| (config.encryption_type, config.kms_key_name, config.kms_key_names)),
    )?;
    let (target, original) = ready(gateway, &request.source_backup).await?;
    let now = gateway.registry.now().await?;
    let created = convert::read_timestamp(&original.backup.create_time.unwrap_or_default())?;
    let earliest = now.max(created.plus_micros(micros(KEPT_MIN)));
    let latest = latest_expiry(&original.backup)?;
    let expires = expiry(request.expire_time.as_ref(), earliest, latest)?;
    let backup = Backup {
        name: name.clone(),
        create_time: Some(convert::write_timestamp(now)),
        expire_time: Some(convert::write_timestamp(expires)),
        state: State::Creating as i32,
        encryption_info: Some(default_encryption()),
        ..original.backup
    };
    let describe = move |progress| {
        let name = name.clone();
        let source_backup = request.source_backup.clone();
        let progress = Some(progress);
        let metadata = CopyBackupMetadata { name, source_backup, progress, cancel_time: None };
        any(&format!("{KINDS}.CopyBackupMetadata"), &metadata)
    };
    begin(gateway, (target, now), Stored { backup, ..original }, describe).await
}

/// Copies a database, as of a timestamp, into a new backup.
async fn begin(
    gateway: &Gateway,
    (source, at): (String, Timestamp),
    stored: Stored,
    describe: impl Fn(OperationProgress) -> prost_types::Any + Send + Sync + 'static,
) -> Reply<Operation> {
    let target = format!("{BACKUP}{:016x}", gateway.ambient.random::<u64>());
    let row = Resource::new(&stored.backup.name, Some(&target), &stored);
    let complete = move |target: String, size: u64| {
        let size = i64::try_from(size).unwrap_or(i64::MAX);
        let backup = Backup {
            size_bytes: size,
            freeable_size_bytes: size,
            exclusive_size_bytes: size,
            state: State::Ready as i32,
            ..stored.backup
        };
        let response = any(&format!("{KINDS}.Backup"), &backup);
        let name = backup.name.clone();
        let row = Resource::new(&name, Some(&target), &Stored { backup, ..stored });
        async move { Ok::<_, Status>((row, response)) }.boxed()
    };
    let describe = Box::new(describe);
    let complete = Box::new(complete);
    copies::run(gateway, CopyPlan { source, at, targets: vec![target], row, describe, complete })
        .await
}

/// Handles `RestoreDatabase`.
pub(super) async fn restore(
    gateway: &Gateway,
    request: RestoreDatabaseRequest,
) -> Reply<Operation> {
    let instance = InstanceName::parse(&request.parent)?;
    gateway.registry.check_instance(&instance).await?;
    check_id("database", &request.database_id, databases::ID_MAX)?;
    check_encryption(
        request
            .encryption_config
            .map(|config| (config.encryption_type, config.kms_key_name, config.kms_key_names)),
    )?;
    let name = DatabaseName { instance, database: request.database_id };
    let Some(Source::Backup(backup)) = request.source else {
        return Err(failure::invalid("The request names no backup"));
    };
    let (source, Stored { backup: original, retention }) = ready(gateway, &backup).await?;
    databases::check_free(gateway, &name).await?;
    let at = gateway.registry.now().await?;
    let info = BackupInfo {
        backup,
        version_time: original.version_time,
        create_time: original.create_time,
        source_database: original.database,
    };
    let restored = RestoreInfo {
        source_type: RestoreSourceType::Backup as i32,
        source_info: Some(restore_info::SourceInfo::BackupInfo(info.clone())),
    };
    let record = Database {
        name: name.to_string(),
        state: database::State::Creating as i32,
        create_time: Some(convert::write_timestamp(at)),
        restore_info: Some(restored),
        database_dialect: original.database_dialect,
        ..Database::default()
    };
    let row = Resource::new(&record.name, None, &record);
    let targets = registry::targets(&name);
    let text = name.to_string();
    let describe = move |progress| {
        let metadata = RestoreDatabaseMetadata {
            name: text.clone(),
            source_type: RestoreSourceType::Backup as i32,
            progress: Some(progress),
            source_info: Some(restore_database_metadata::SourceInfo::BackupInfo(info.clone())),
            ..RestoreDatabaseMetadata::default()
        };
        any(&format!("{KINDS}.RestoreDatabaseMetadata"), &metadata)
    };
    let own = gateway.clone();
    let complete = move |target: String, _: u64| {
        async move {
            let open = own.registry.databases().open(&target).await.map_err(schema_status)?;
            databases::set_retention(&open, &retention).await?;
            let database = own.describe(&open, record).await?;
            let response = any(&format!("{KINDS}.Database"), &database);
            let row = Resource::new(&database.name, Some(&target), &database);
            Ok::<_, Status>((row, response))
        }
        .boxed()
    };
    let describe = Box::new(describe);
    let complete = Box::new(complete);
    copies::run(gateway, CopyPlan { source, at, targets, row, describe, complete }).await
}

/// Handles `GetBackup`.
pub(super) async fn get(gateway: &Gateway, name: &str) -> Reply<Backup> {
    find(gateway, name).await.map(|(_, stored)| Response::new(stored.backup))
}

/// Handles `UpdateBackup`.
pub(super) async fn update(gateway: &Gateway, request: UpdateBackupRequest) -> Reply<Backup> {
    let requested = request.backup.unwrap_or_default();
    let paths = request.update_mask.unwrap_or_default().paths;
    if paths != ["expire_time"] {
        return Err(failure::invalid("The update_mask must be expire_time"));
    }
    loop {
        let (row, mut stored) = find(gateway, &requested.name).await?;
        if stored.backup.state != State::Ready as i32 {
            // Do not change an incomplete backup's registry row, because the task that creates the
            // backup can complete it only if the row is unchanged.
            return Err(unfinished(&row.name));
        }
        let now = gateway.registry.now().await?;
        let latest = latest_expiry(&stored.backup)?;
        let expires = expiry(requested.expire_time.as_ref(), now, latest)?;
        stored.backup.expire_time = Some(convert::write_timestamp(expires));
        let after = Resource::new(&row.name, row.target.as_deref(), &stored);
        if gateway.registry.replace(&row, Some(&after)).await? {
            return Ok(Response::new(stored.backup));
        }
    }
}

/// Handles `DeleteBackup`. It is not an error if the backup does not exist. Deleting an incomplete
/// backup cancels its creation.
pub(super) async fn delete(gateway: &Gateway, name: &str) -> Reply<()> {
    loop {
        let (row, _) = match find(gateway, name).await {
            Err(status) if status.code() == Code::NotFound => return Ok(Response::new(())),
            found => found?,
        };
        if remove(gateway, &row).await? {
            return Ok(Response::new(()));
        }
    }
}

/// Handles `ListBackups`, listing the newest first.
pub(super) async fn list(
    gateway: &Gateway,
    request: ListBackupsRequest,
) -> Reply<ListBackupsResponse> {
    let instance = InstanceName::parse(&request.parent)?;
    gateway.registry.check_instance(&instance).await?;
    let filter = Filter::parse(&request.filter)?;
    let mut all = Vec::new();
    for row in rows(gateway, &instance).await? {
        match find(gateway, &row.name).await {
            Err(status) if status.code() == Code::NotFound => {} // deleted in the meantime
            found => {
                let backup = found?.1.backup;
                if filter.accepts(&format!("{KINDS}.Backup"), &backup)? {
                    all.push(backup);
                }
            }
        }
    }
    let key = |backup: &Backup| newest_first(backup.create_time.as_ref(), &backup.name);
    all.sort_by_key(key);
    let (backups, next_page_token) = page(all, request.page_size, &request.page_token, key);
    Ok(Response::new(ListBackupsResponse { backups, next_page_token }))
}

/// Handles `ListBackupOperations`, listing the newest first.
pub(super) async fn list_operations(
    gateway: &Gateway,
    request: ListBackupOperationsRequest,
) -> Reply<ListBackupOperationsResponse> {
    let prefix = format!("{}/backups/", request.parent);
    let mut all = operations::list(gateway, &prefix, &request.filter).await?;
    let key = |operation: &Operation| newest_first(start_time(operation).as_ref(), &operation.name);
    all.sort_by_key(key);
    let (operations, next_page_token) = page(all, request.page_size, &request.page_token, key);
    Ok(Response::new(ListBackupOperationsResponse { operations, next_page_token }))
}

/// Refuses to delete an instance that has backups.
///
/// # Errors
/// `FAILED_PRECONDITION`.
pub(super) async fn check_none(gateway: &Gateway, instance: &InstanceName) -> Result<(), Status> {
    match rows(gateway, instance).await?.first() {
        None => Ok(()),
        Some(row) => {
            let message = format!("Instance {instance} has backups, such as {}", row.name);
            Err(Status::failed_precondition(format!("{message}. Delete them first.")))
        }
    }
}

/// Returns the registry rows for an instance's backups.
async fn rows(gateway: &Gateway, instance: &InstanceName) -> Result<Vec<Resource>, Status> {
    let mut rows = gateway.registry.list(&format!("{instance}/backups/")).await?;
    rows.retain(|row| instance_of_backup(&row.name).is_ok());
    Ok(rows)
}

/// The start time of a backup operation.
fn start_time(operation: &Operation) -> Option<prost_types::Timestamp> {
    // The `progress` field has the same number in the metadata of every backup operation, so one
    // message type can decode them all.
    let metadata = CreateBackupMetadata::decode(&operation.metadata.as_ref()?.value[..]);
    metadata.ok()?.progress?.start_time
}

/// Returns a sort key that puts the newest item first.
fn newest_first(time: Option<&prost_types::Timestamp>, name: &str) -> String {
    let at = time.and_then(|time| convert::read_timestamp(time).ok());
    format!("{:020} {name}", u64::MAX - at.unwrap_or(Timestamp::MIN).micros())
}

/// Whether `name` refers to a backup operation.
fn is_operation(name: &str) -> bool {
    name.split_once("/operations/").is_some_and(|(backup, _)| instance_of_backup(backup).is_ok())
}

/// Returns the full name of a new backup, after checking that the id is valid and unused.
async fn new_name(gateway: &Gateway, parent: &str, id: &str) -> Result<String, Status> {
    gateway.registry.check_instance(&InstanceName::parse(parent)?).await?;
    check_id("backup", id, ID_MAX)?;
    let name = format!("{parent}/backups/{id}");
    // `find` also deletes a backup whose creation was interrupted, which frees the name.
    match find(gateway, &name).await {
        Ok(_) => Err(Status::already_exists(format!("Backup already exists: {name}"))),
        Err(status) if status.code() == Code::NotFound => Ok(name),
        Err(status) => Err(status),
    }
}

/// Takes the type, the key and the further keys of a request's `encryption_config`.
fn check_encryption(config: Option<(i32, String, Vec<String>)>) -> Result<(), Status> {
    let (kind, key, keys) = config.unwrap_or_default();
    let is_default = (0..CUSTOMER_MANAGED_ENCRYPTION).contains(&kind);
    if is_default && key.is_empty() && keys.is_empty() { Ok(()) } else { Err(no_client_keys()) }
}

/// Returns the encryption info that tells clients that a backup needs no customer-managed key.
/// Meridian encrypts nothing.
fn default_encryption() -> EncryptionInfo {
    let encryption_type = encryption_info::Type::GoogleDefaultEncryption as i32;
    EncryptionInfo { encryption_type, ..EncryptionInfo::default() }
}

/// Returns the error for a request that asks for customer-managed encryption keys.
pub(super) fn no_client_keys() -> Status {
    Status::unimplemented("Encryption with keys of the client is not supported")
}

/// Parses a backup's expiry time.
fn expiry(
    requested: Option<&prost_types::Timestamp>,
    earliest: Timestamp,
    latest: Timestamp,
) -> Result<Timestamp, Status> {
    let requested = requested.ok_or_else(|| failure::invalid("The request has no expire_time"))?;
    let at = convert::read_timestamp(requested)?;
    check_between("expire_time", at, earliest, latest)?;
    Ok(at)
}

fn latest_expiry(backup: &Backup) -> Result<Timestamp, Status> {
    convert::read_timestamp(&backup.max_expire_time.unwrap_or_default())
}

fn check_between(
    field: &str,
    at: Timestamp,
    earliest: Timestamp,
    latest: Timestamp,
) -> Result<(), Status> {
    if (earliest..=latest).contains(&at) {
        return Ok(());
    }
    let [earliest, latest] = [earliest, latest].map(sql::timestamp_text);
    Err(failure::invalid(format!("{field} must be between {earliest} and {latest}")))
}

fn micros(period: Duration) -> u64 {
    u64::try_from(period.as_micros()).unwrap_or(u64::MAX)
}

/// Finds a backup. If its creation was interrupted, deletes the backup and reports it as not found.
///
/// # Errors
/// `NOT_FOUND`.
async fn find(gateway: &Gateway, name: &str) -> Result<(Resource, Stored), Status> {
    instance_of_backup(name)?;
    loop {
        let row = gateway.registry.get(name).await?.ok_or_else(|| failure::no_backup(name))?;
        let stored: Stored = row.decode()?;
        if stored.backup.state != State::Creating as i32 || is_under_way(gateway, name).await? {
            return Ok((row, stored));
        }
        if remove(gateway, &row).await? {
            return Err(failure::no_backup(name));
        }
    }
}

/// Finds a complete backup. Returns the name of its copy in the universe.
///
/// # Errors
/// `NOT_FOUND`, or `FAILED_PRECONDITION` if the backup is incomplete.
async fn ready(gateway: &Gateway, name: &str) -> Result<(String, Stored), Status> {
    let (row, stored) = find(gateway, name).await?;
    match row.target {
        Some(target) if stored.backup.state == State::Ready as i32 => Ok((target, stored)),
        _ => Err(unfinished(name)),
    }
}

fn unfinished(name: &str) -> Status {
    Status::failed_precondition(format!("Backup {name} is still being created"))
}

/// Deletes a backup. If it is not complete, its creation is cancelled. Returns `false`, and deletes
/// nothing, if the row has changed since it was read, because the backup may have completed.
async fn remove(gateway: &Gateway, row: &Resource) -> Result<bool, Status> {
    // The row is deleted before the copy, so that no row refers to a missing copy.
    if !gateway.registry.replace(row, None).await? {
        return Ok(false);
    }
    if let Some(target) = &row.target {
        gateway.registry.drop_target(target).await?;
    }
    Ok(true)
}

impl Gateway {
    /// Deletes expired backups and old operations periodically. If several tasks call this
    /// function, only one does the work while the rest wait.
    pub(crate) async fn clean_up(&self) -> Infallible {
        let _only = self.cleaner.lock().await;
        loop {
            // Ignore errors, because the next iteration tries again.
            let _ = self.clean_up_once().await;
            self.ambient.sleep(CLEAN_EVERY).await;
        }
    }

    async fn clean_up_once(&self) -> Result<(), Status> {
        let databases = self.registry.databases().list().await.map_err(schema_status)?;
        if !databases.iter().any(|name| name == REGISTRY) {
            return Ok(()); // this task does not create the registry
        }
        let now = self.registry.databases().client().expiry_time(self.registry.now().await?);
        let rows = self.registry.list("projects/").await?;
        let (backups, others): (Vec<Resource>, Vec<Resource>) =
            rows.into_iter().partition(|row| instance_of_backup(&row.name).is_ok());
        for row in &backups {
            // `find` also deletes a backup whose creation was interrupted.
            let (row, stored) = match find(self, &row.name).await {
                Err(status) if status.code() == Code::NotFound => continue,
                found => found?,
            };
            let expires = stored.backup.expire_time.unwrap_or_default();
            if convert::read_timestamp(&expires)? < now {
                remove(self, &row).await?;
            }
        }
        let oldest = now.minus(OPERATIONS_KEPT);
        for row in others.iter().filter(|row| is_operation(&row.name)) {
            let operation = operations::settled(self, row)?;
            if operation.done
                && let Some(began) = start_time(&operation)
                && convert::read_timestamp(&began)? < oldest
            {
                self.registry.delete(&row.name).await?;
            }
        }
        // A server that has stopped may have left copies without a registry row. A copy is always
        // created after its row, and `databases` was read before the rows, so a copy without a row
        // is unused, and can be dropped.
        let is_used = |name: &String| backups.iter().any(|row| row.target.as_ref() == Some(name));
        let copies = databases.iter().filter(|name| name.starts_with(BACKUP));
        for unused in copies.filter(|name| !is_used(name)) {
            self.registry.drop_target(unused).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_expires_within_its_limits() {
        let at = |seconds: i64| prost_types::Timestamp { seconds, nanos: 0 };
        let [earliest, latest] =
            [100, 200].map(|second| Timestamp::from_micros(second * 1_000_000));
        for (seconds, is_valid) in [(99, false), (100, true), (200, true), (201, false)] {
            let expires = expiry(Some(&at(seconds)), earliest, latest);
            assert_eq!(expires.is_ok(), is_valid, "{seconds}");
        }
        let refused = expiry(None, earliest, latest).expect_err("it is required");
        assert_eq!(refused.code(), Code::InvalidArgument);
        let mut keys =
            [(1, "b"), (2, "a"), (1, "a")].map(|(s, name)| newest_first(Some(&at(s)), name));
        keys.sort();
        assert_eq!(keys.map(|key| key[21..].to_owned()), ["a", "a", "b"]);
    }

    #[test]
    fn operations_on_backups_are_told_from_others() {
        let instance = "projects/p/instances/i";
        assert!(is_operation(&format!("{instance}/backups/b/operations/o")));
        for other in ["backups/b", "databases/backups/operations/o", "operations/o"] {
            assert!(!is_operation(&format!("{instance}/{other}")), "{other}");
        }
    }

    #[test]
    fn a_record_reads_back() {
        let backup = Backup { name: "b".into(), size_bytes: 7, ..Backup::default() };
        let stored = Stored { backup, retention: "7d".into() };
        assert_eq!(Stored::decode(&stored.encode_to_vec()[..]), Ok(stored));
    }
}
