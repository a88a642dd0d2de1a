//! The calls of the service `DatabaseAdmin`.

use super::databases::{check_free, create_database, created_name};
use super::ddl;
use super::kinds;
use super::operations::{self, ended};
use super::{Reply, all_allowed, backups, no_policy, schema};
use crate::admin::pages::page;
use crate::convert::failure;
use crate::convert::protos;
use crate::gateway::Gateway;
use crate::names::{DatabaseName, InstanceName};
use crate::registry::{DEFAULT_INSTANCE, Resource, is_internal, schema_status};
use crate::services::database_admin_server::DatabaseAdmin;
use access::Level;
use googleapis_tonic_google_iam_v1::google::iam::v1::{
    GetIamPolicyRequest, Policy, SetIamPolicyRequest, TestIamPermissionsRequest,
    TestIamPermissionsResponse,
};
use googleapis_tonic_google_longrunning::google::longrunning::Operation;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::*;
use sql::catalog::Dialect;
use sql::catalog::{SYSTEM_ROLES, is_system};
use sql::{Error, MutationKind};
use tonic::{Code, Request, Response, Status};
use txn::client::TimestampBound;

impl DatabaseAdmin for Gateway {
    async fn list_databases(
        &self,
        request: Request<ListDatabasesRequest>,
    ) -> Reply<ListDatabasesResponse> {
        let request = request.into_inner();
        let instance = InstanceName::parse(&request.parent)?;
        self.registry.check_instance(&instance).await?;
        let stored = self.registry.list(&format!("{instance}/databases/")).await?;
        let is_database = |found: &&Resource| DatabaseName::parse(&found.name).is_ok();
        let mut names: Vec<String> =
            stored.iter().filter(is_database).map(|found| found.name.clone()).collect();
        if instance.instance == DEFAULT_INSTANCE {
            // Add the databases that were not created through the API.
            let owned = self.registry.owned().await?;
            let others = self.registry.databases().list().await.map_err(schema_status)?;
            let others =
                others.into_iter().filter(|name| !is_internal(name) && !owned.contains(name));
            names.extend(others.map(|name| format!("{instance}/databases/{name}")));
            names.sort();
            names.dedup();
        }
        let (names, next_page_token) =
            page(names, request.page_size, &request.page_token, String::clone);
        let mut databases = Vec::with_capacity(names.len());
        for name in names {
            match self.database(&DatabaseName::parse(&name)?).await {
                Err(status) if status.code() == Code::NotFound => {} // dropped in the meantime
                database => databases.push(database?),
            }
        }
        Ok(Response::new(ListDatabasesResponse { databases, next_page_token }))
    }

    async fn create_database(&self, request: Request<CreateDatabaseRequest>) -> Reply<Operation> {
        let request = request.into_inner();
        let instance = InstanceName::parse(&request.parent)?;
        self.registry.check_instance(&instance).await?;
        let is_postgres = DatabaseDialect::try_from(request.database_dialect)
            .map_err(|_| failure::invalid("The dialect does not exist"))?
            == DatabaseDialect::Postgresql;
        let dialect = if is_postgres { Dialect::Postgres } else { Dialect::GoogleSql };
        if request.encryption_config.as_ref().is_some_and(|keys| *keys != Default::default()) {
            return Err(backups::no_client_keys());
        }
        let name =
            DatabaseName { instance, database: created_name(&request.create_statement, dialect)? };
        check_free(self, &name).await?;
        if self.registry.databases().is_strict_with(&[]) {
            crate::strict::check_changes(&request.extra_statements, "")?;
        }
        let gateway = self.clone();
        let operation = self.to_the_end(async move {
            let schema = &request.extra_statements;
            let descriptors = &request.proto_descriptors;
            let database = create_database(&gateway, &name, dialect, schema, descriptors).await?;
            let text = name.to_string();
            let metadata = CreateDatabaseMetadata { database: text.clone() };
            let kinds = kinds("CreateDatabaseMetadata", "Database");
            let kinds = [&kinds[0][..], &kinds[1]];
            let operation =
                ended(operations::name(&gateway, &text, ""), kinds, &metadata, &Ok(database));
            let registry = &gateway.registry;
            registry.put(MutationKind::Insert, &operation.name, None, &operation).await?;
            Ok(operation)
        });
        operation.await
    }

    async fn get_database(&self, request: Request<GetDatabaseRequest>) -> Reply<Database> {
        let name = DatabaseName::parse(&request.get_ref().name)?;
        let database = self.database(&name).await?;
        // A database that is being restored has no users yet.
        if database.state == database::State::Ready as i32 {
            self.of_call(&request).open_as(&name, None).await?;
        }
        Ok(Response::new(database))
    }

    async fn update_database(&self, request: Request<UpdateDatabaseRequest>) -> Reply<Operation> {
        let request = request.into_inner();
        let requested = request.database.clone();
        let requested = requested.ok_or_else(|| failure::invalid("The request has no database"))?;
        let name = DatabaseName::parse(&requested.name)?;
        let mut known = self.database(&name).await?;
        if request.update_mask.as_ref().is_none_or(|mask| mask.paths.is_empty()) {
            return Err(failure::invalid("The update_mask must be enable_drop_protection"));
        }
        for path in request.update_mask.iter().flat_map(|mask| &mask.paths) {
            match &path[..] {
                "enable_drop_protection" => {
                    known.enable_drop_protection = requested.enable_drop_protection;
                }
                other => {
                    return Err(failure::invalid(format!("Field {other} cannot be updated")));
                }
            }
        }
        let text = name.to_string();
        let target = self.registry.target(&name).await?.ok_or_else(|| {
            Status::failed_precondition(format!("Database {text} is being restored"))
        })?;
        self.registry.put(MutationKind::InsertOrUpdate, &text, Some(&target), &known).await?;
        let metadata = UpdateDatabaseMetadata { request: Some(request), ..Default::default() };
        let kinds = kinds("UpdateDatabaseMetadata", "Database");
        let kinds = [&kinds[0][..], &kinds[1]];
        let operation = ended(operations::name(self, &text, ""), kinds, &metadata, &Ok(known));
        self.registry.put(MutationKind::Insert, &operation.name, None, &operation).await?;
        Ok(Response::new(operation))
    }

    async fn update_database_ddl(
        &self,
        request: Request<UpdateDatabaseDdlRequest>,
    ) -> Reply<Operation> {
        ddl::update(&self.of_call(&request), request).await
    }

    async fn drop_database(&self, request: Request<DropDatabaseRequest>) -> Reply<()> {
        let name = DatabaseName::parse(&request.into_inner().database)?;
        if let Some(found) = self.registry.get(&name.to_string()).await?
            && found.decode::<Database>()?.enable_drop_protection
        {
            let message = format!("Database {name} has drop protection. Disable it first.");
            return Err(Status::failed_precondition(message));
        }
        self.registry.drop_database(&name).await.map(Response::new)
    }

    async fn get_database_ddl(
        &self,
        request: Request<GetDatabaseDdlRequest>,
    ) -> Reply<GetDatabaseDdlResponse> {
        let name = DatabaseName::parse(&request.get_ref().database)?;
        let database = self.of_call(&request).open_as(&name, Some(Level::Reader)).await?;
        let transaction =
            database.read_only(TimestampBound::Strong).await.map_err(schema_status)?;
        let catalog = database.dump(&transaction).await.map_err(schema_status)?.catalog;
        let default = sql::retention_text(database.client().founding_retention());
        let whole = self.registry.open(&name).await?;
        let retention =
            Some(super::databases::retention(&whole).await?).filter(|period| *period != default);
        let catalog = sql::catalog::Catalog::clone(&catalog).with_strict(database.is_strict());
        let statements = schema::statements(&catalog, &name.database, retention);
        let proto_descriptors = protos::descriptors(&catalog)?.into();
        Ok(Response::new(GetDatabaseDdlResponse { statements, proto_descriptors }))
    }

    async fn list_database_operations(
        &self,
        request: Request<ListDatabaseOperationsRequest>,
    ) -> Reply<ListDatabaseOperationsResponse> {
        let request = request.into_inner();
        let prefix = format!("{}/databases/", request.parent);
        let all = operations::list(self, &prefix, &request.filter).await?;
        let name = |operation: &Operation| operation.name.clone();
        let (operations, next_page_token) = page(all, request.page_size, &request.page_token, name);
        Ok(Response::new(ListDatabaseOperationsResponse { operations, next_page_token }))
    }

    async fn list_database_roles(
        &self,
        request: Request<ListDatabaseRolesRequest>,
    ) -> Reply<ListDatabaseRolesResponse> {
        let name = DatabaseName::parse(&request.get_ref().parent)?;
        let database = self.of_call(&request).open_as(&name, Some(Level::Reader)).await?;
        let request = request.into_inner();
        let parent = request.parent;
        let names = async {
            let transaction = database.read_only(TimestampBound::Strong).await?;
            let catalog = transaction.current_catalog().await?;
            let roles = catalog.objects.iter().filter(|object| object.role().is_some());
            let declared = roles.map(|object| object.name.clone()).filter(|name| !is_system(name));
            let system = SYSTEM_ROLES.into_iter().map(str::to_owned);
            let mut names: Vec<String> = system.chain(declared).collect();
            names.sort_unstable();
            Ok::<Vec<String>, Error>(names)
        };
        let role = |name| DatabaseRole { name: format!("{parent}/databaseRoles/{name}") };
        let all = names.await.map_err(schema_status)?.into_iter().map(role).collect();
        let name = |role: &DatabaseRole| role.name.clone();
        let (database_roles, next_page_token) =
            page(all, request.page_size, &request.page_token, name);
        Ok(Response::new(ListDatabaseRolesResponse { database_roles, next_page_token }))
    }

    async fn restore_database(&self, request: Request<RestoreDatabaseRequest>) -> Reply<Operation> {
        backups::restore(self, request.into_inner()).await
    }

    async fn create_backup(&self, request: Request<CreateBackupRequest>) -> Reply<Operation> {
        backups::create(self, request.into_inner()).await
    }

    async fn copy_backup(&self, request: Request<CopyBackupRequest>) -> Reply<Operation> {
        backups::copy(self, request.into_inner()).await
    }

    async fn get_backup(&self, request: Request<GetBackupRequest>) -> Reply<Backup> {
        backups::get(self, &request.into_inner().name).await
    }

    async fn update_backup(&self, request: Request<UpdateBackupRequest>) -> Reply<Backup> {
        backups::update(self, request.into_inner()).await
    }

    async fn delete_backup(&self, request: Request<DeleteBackupRequest>) -> Reply<()> {
        backups::delete(self, &request.into_inner().name).await
    }

    async fn list_backups(
        &self,
        request: Request<ListBackupsRequest>,
    ) -> Reply<ListBackupsResponse> {
        backups::list(self, request.into_inner()).await
    }

    async fn list_backup_operations(
        &self,
        request: Request<ListBackupOperationsRequest>,
    ) -> Reply<ListBackupOperationsResponse> {
        backups::list_operations(self, request.into_inner()).await
    }

    async fn set_iam_policy(&self, request: Request<SetIamPolicyRequest>) -> Reply<Policy> {
        super::set_policy(request.into_inner())
    }

    async fn get_iam_policy(&self, _: Request<GetIamPolicyRequest>) -> Reply<Policy> {
        no_policy()
    }

    async fn test_iam_permissions(
        &self,
        request: Request<TestIamPermissionsRequest>,
    ) -> Reply<TestIamPermissionsResponse> {
        all_allowed(request.into_inner().permissions)
    }
}
