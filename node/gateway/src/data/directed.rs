//! `directed_read_options`: the replicas that serve a read.

use super::selector::Chosen;
use crate::convert::failure;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::DirectedReadOptions;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::directed_read_options::replica_selection::Type;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::directed_read_options::{
    ReplicaSelection, Replicas as Listed,
};
use tonic::Status;
use txn::client::{Direction, Replicas};

/// Makes the reads of a read-only transaction follow the options of its request.
///
/// # Errors
/// The options name a type of replica that does not exist.
pub(super) fn direct(chosen: &Chosen, options: Option<&DirectedReadOptions>) -> Result<(), Status> {
    let (Chosen::ReadOnly(transaction, _), Some(DirectedReadOptions { replicas: Some(listed) })) =
        (chosen, options)
    else {
        return Ok(());
    };
    let all =
        |selections: &[ReplicaSelection]| selections.iter().map(replicas).collect::<Result<_, _>>();
    transaction.direct(match listed {
        Listed::IncludeReplicas(list) => Direction::Include {
            choices: all(&list.replica_selections)?,
            fails_over: !list.auto_failover_disabled,
        },
        Listed::ExcludeReplicas(list) => Direction::Exclude(all(&list.replica_selections)?),
    });
    Ok(())
}

fn replicas(selection: &ReplicaSelection) -> Result<Replicas, Status> {
    let votes = match Type::try_from(selection.r#type) {
        Ok(Type::Unspecified) => None,
        Ok(kind) => Some(kind == Type::ReadWrite),
        Err(_) => return Err(failure::invalid("The type of replica does not exist")),
    };
    let (zone, leads) = match &selection.location[..] {
        "" => (None, None),
        "leader" => (None, Some(true)),
        "non-leader" => (None, Some(false)),
        zone => (Some(zone.to_owned()), None),
    };
    Ok(Replicas { zone, votes, leads })
}
