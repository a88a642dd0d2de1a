//! Instances, which are groups of databases. In Meridian they have no machines of their own, so
//! their sizes are stored but have no effect.

use super::operations::{ended, name as operation_name};
use super::{Reply, all_allowed, backups, no_policy};
use crate::convert;
use crate::convert::failure;
use crate::gateway::Gateway;
use crate::names::{DatabaseName, InstanceName};
use crate::admin::filter::Filter;
use crate::admin::pages::page;
use crate::registry::DEFAULT_INSTANCE;
use crate::services::instance_admin_server::InstanceAdmin;
use googleapis_tonic_google_iam_v1::google::iam::v1::{
    GetIamPolicyRequest, Policy, SetIamPolicyRequest, TestIamPermissionsRequest,
    TestIamPermissionsResponse,
};
use googleapis_tonic_google_longrunning::google::longrunning::Operation;
use googleapis_tonic_google_spanner_admin_instance_v1::google::spanner::admin::instance::v1::instance::{DefaultBackupScheduleType, State};
use googleapis_tonic_google_spanner_admin_instance_v1::google::spanner::admin::instance::v1::*;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::Database;
use sql::MutationKind;
use tonic::{Code, Request, Response, Status};

/// The name of the only configuration. The emulator uses the same name.
const CONFIG: &str = "emulator-config";
const KINDS: &str = "google.spanner.admin.instance.v1";
/// Processing units per node.
const UNITS: i32 = 1_000;

fn config(project: &str) -> InstanceConfig {
    InstanceConfig {
        name: format!("{project}/instanceConfigs/{CONFIG}"),
        display_name: "Emulator Instance Config".into(),
        ..InstanceConfig::default()
    }
}

/// Describes an instance that was not created by a client: either `default`, or one that
/// [`create_instance_if_missing`] creates.
fn default_instance(name: &InstanceName) -> Instance {
    Instance {
        name: name.to_string(),
        config: format!("projects/{}/instanceConfigs/{CONFIG}", name.project),
        display_name: "Databases of this universe".into(),
        node_count: 1,
        processing_units: UNITS,
        state: State::Ready as i32,
        ..Instance::default()
    }
}

async fn find(gateway: &Gateway, name: &InstanceName) -> Result<Instance, Status> {
    match gateway.registry.get(&name.to_string()).await? {
        Some(found) => found.decode(),
        None if name.instance == DEFAULT_INSTANCE => Ok(default_instance(name)),
        None => Err(failure::no_instance(&name.to_string())),
    }
}

/// Creates an instance if it does not exist.
pub(crate) async fn create_instance_if_missing(
    gateway: &Gateway,
    name: &InstanceName,
) -> Result<(), Status> {
    match gateway.registry.check_instance(name).await {
        Err(status) if status.code() == tonic::Code::NotFound => {}
        found => return found,
    }
    let instance = default_instance(name);
    gateway.registry.put(MutationKind::InsertOrUpdate, &instance.name, None, &instance).await
}

/// Makes `node_count` and `processing_units` describe the same size. If both are set,
/// `processing_units` takes precedence.
fn sized(mut instance: Instance) -> Instance {
    if instance.processing_units == 0 {
        instance.processing_units = instance.node_count.max(1).saturating_mul(UNITS);
    }
    instance.node_count = instance.processing_units / UNITS;
    instance
}

impl InstanceAdmin for Gateway {
    async fn list_instance_configs(
        &self,
        request: Request<ListInstanceConfigsRequest>,
    ) -> Reply<ListInstanceConfigsResponse> {
        let instance_configs = vec![config(&request.into_inner().parent)];
        Ok(Response::new(ListInstanceConfigsResponse {
            instance_configs,
            next_page_token: String::new(),
        }))
    }

    async fn get_instance_config(
        &self,
        request: Request<GetInstanceConfigRequest>,
    ) -> Reply<InstanceConfig> {
        let name = request.into_inner().name;
        match name.split_once("/instanceConfigs/") {
            Some((project, CONFIG)) => Ok(Response::new(config(project))),
            _ => Err(Status::not_found(format!("Instance config not found: {name}"))),
        }
    }

    async fn list_instances(
        &self,
        request: Request<ListInstancesRequest>,
    ) -> Reply<ListInstancesResponse> {
        let request = request.into_inner();
        let prefix = format!("{}/instances/", request.parent);
        let stored = self.registry.list(&prefix).await?;
        let is_instance = |name: &str| !name[prefix.len()..].contains('/');
        let stored = stored.iter().filter(|resource| is_instance(&resource.name));
        let mut all = stored.map(|found| found.decode()).collect::<Result<Vec<Instance>, _>>()?;
        let default = InstanceName::parse(&format!("{prefix}{DEFAULT_INSTANCE}"))?;
        if !all.iter().any(|instance| instance.name == default.to_string()) {
            all.push(default_instance(&default));
            all.sort_by(|one, other| one.name.cmp(&other.name));
        }
        let filter = Filter::parse(&request.filter)?;
        let mut requested = Vec::with_capacity(all.len());
        for instance in all {
            if filter.accepts("google.spanner.admin.instance.v1.Instance", &instance)? {
                requested.push(instance);
            }
        }
        let all = requested;
        let name = |instance: &Instance| instance.name.clone();
        let (instances, next_page_token) = page(all, request.page_size, &request.page_token, name);
        Ok(Response::new(ListInstancesResponse {
            instances,
            next_page_token,
            unreachable: Vec::new(),
        }))
    }

    async fn get_instance(&self, request: Request<GetInstanceRequest>) -> Reply<Instance> {
        let name = InstanceName::parse(&request.into_inner().name)?;
        find(self, &name).await.map(Response::new)
    }

    async fn create_instance(&self, request: Request<CreateInstanceRequest>) -> Reply<Operation> {
        let CreateInstanceRequest { parent, instance_id, instance } = request.into_inner();
        let name = InstanceName::parse(&format!("{parent}/instances/{instance_id}"))?;
        let schedule = instance.as_ref().map(Instance::default_backup_schedule_type);
        if schedule == Some(DefaultBackupScheduleType::Automatic) {
            return Err(Status::unimplemented("A default backup schedule is not supported"));
        }
        let now = Some(convert::write_timestamp(self.ambient.now()));
        let instance = sized(Instance {
            name: name.to_string(),
            state: State::Ready as i32,
            create_time: now,
            update_time: now,
            ..instance.unwrap_or_default()
        });
        match self.registry.put(MutationKind::Insert, &instance.name, None, &instance).await {
            Err(status) if status.code() == Code::AlreadyExists => {
                return Err(Status::already_exists(format!("Instance already exists: {name}")));
            }
            stored => stored?,
        }
        let metadata = CreateInstanceMetadata {
            instance: Some(instance.clone()),
            start_time: now,
            end_time: now,
            ..CreateInstanceMetadata::default()
        };
        self.instance_operation("CreateInstanceMetadata", &metadata, instance).await
    }

    async fn update_instance(&self, request: Request<UpdateInstanceRequest>) -> Reply<Operation> {
        let UpdateInstanceRequest { instance, field_mask } = request.into_inner();
        let requested = instance.ok_or_else(|| failure::invalid("The request has no instance"))?;
        let name = InstanceName::parse(&requested.name)?;
        let mut known = find(self, &name).await?;
        let paths = field_mask.map(|mask| mask.paths).filter(|paths| !paths.is_empty());
        for path in paths.ok_or_else(|| failure::invalid("The request has no field_mask"))? {
            match &path[..] {
                // The Python client always lists `config` in the mask, even if it is unchanged.
                "config" if requested.config == known.config => {}
                "display_name" => known.display_name.clone_from(&requested.display_name),
                "node_count" => {
                    (known.node_count, known.processing_units) = (requested.node_count, 0);
                }
                "processing_units" => known.processing_units = requested.processing_units,
                "labels" => known.labels.clone_from(&requested.labels),
                "edition" => known.edition = requested.edition,
                "autoscaling_config" => {
                    known.autoscaling_config.clone_from(&requested.autoscaling_config);
                }
                other => {
                    return Err(failure::invalid(format!("Field {other} cannot be updated")));
                }
            }
        }
        let now = Some(convert::write_timestamp(self.ambient.now()));
        let known = sized(Instance { update_time: now, ..known });
        self.registry.put(MutationKind::InsertOrUpdate, &known.name, None, &known).await?;
        let metadata = UpdateInstanceMetadata {
            instance: Some(known.clone()),
            start_time: now,
            end_time: now,
            ..UpdateInstanceMetadata::default()
        };
        self.instance_operation("UpdateInstanceMetadata", &metadata, known).await
    }

    async fn delete_instance(&self, request: Request<DeleteInstanceRequest>) -> Reply<()> {
        let name = InstanceName::parse(&request.into_inner().name)?;
        backups::check_none(self, &name).await?;
        let resources = self.registry.list(&format!("{name}/")).await?;
        for resource in &resources {
            if DatabaseName::parse(&resource.name).is_ok()
                && resource.decode::<Database>()?.enable_drop_protection
            {
                let message = format!("{} has drop protection. Disable it first.", resource.name);
                return Err(Status::failed_precondition(message));
            }
        }
        for resource in resources {
            if let Ok(database) = DatabaseName::parse(&resource.name) {
                self.registry.drop_database(&database).await?;
            } else {
                self.registry.delete(&resource.name).await?;
            }
        }
        self.registry.delete(&name.to_string()).await.map(Response::new)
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

impl Gateway {
    async fn instance_operation(
        &self,
        metadata_kind: &str,
        metadata: &impl prost::Message,
        instance: Instance,
    ) -> Reply<Operation> {
        let name = operation_name(self, &instance.name, "");
        let kinds = [&format!("{KINDS}.{metadata_kind}")[..], &format!("{KINDS}.Instance")];
        let operation = ended(name, kinds, metadata, &Ok(instance));
        self.registry.put(MutationKind::Insert, &operation.name, None, &operation).await?;
        Ok(Response::new(operation))
    }
}
