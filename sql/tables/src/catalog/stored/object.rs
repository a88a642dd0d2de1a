//! The stored form of an [`Object`].
//!
//! Level 5 stores each of its new kinds as a named schema with the member `extension`, and under a
//! name with a dollar sign unless it is in the main namespace. It stores `EXECUTE` as `USAGE`.

use crate::catalog::bundle::Bundle;
use crate::catalog::definition::Unknown;
use crate::catalog::graph::Graph;
use crate::catalog::options::Options;
use crate::catalog::record::Needs;
use crate::catalog::role::{Privilege, Role};
use crate::catalog::spelling::Spellings;
use crate::catalog::stored::codec::{is_default, sorted};
use crate::catalog::stream::Stream;
use crate::catalog::{Function, Object, ObjectKind, Sequence, VectorIndex, View};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const DATABASE_OPTIONS: &str = "$options";
const GROUP_PREFIX: &str = "$group ";

#[derive(Serialize, Deserialize)]
pub(in crate::catalog) struct Stored {
    needs: Needs,
    id: u32,
    name: String,
    #[serde(flatten)]
    kind: Kind,
    #[serde(default, skip_serializing_if = "Option::is_none", serialize_with = "sorted")]
    extension: Option<Extension>,
    #[serde(default, skip_serializing_if = "is_default")]
    resolved: Option<BTreeSet<u32>>,
    #[serde(default, skip_serializing_if = "is_default")]
    spellings: Spellings,
    #[serde(default, skip_serializing_if = "is_default")]
    ascends: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    counting: Option<crate::catalog::clauses::Counting>,
    #[serde(default, skip_serializing_if = "is_default")]
    renames: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    comment: Option<String>,
    #[serde(flatten)]
    unknown: Unknown,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    View(View),
    Sequence(Sequence),
    Schema {},
    Role(Role),
    Bundle(Bundle),
    Enum(Vec<String>),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Extension {
    Stream(Stream),
    DroppedStream,
    Function(Function),
    VectorIndex(VectorIndex),
    LocalityGroup(Options),
    DatabaseOptions(Options),
    Graph(Graph),
}

impl From<Object> for Stored {
    fn from(object: Object) -> Stored {
        let Object {
            needs,
            id,
            mut name,
            kind,
            resolved,
            meanings: _,
            spellings,
            ascends,
            counting,
            renames,
            comment,
            unknown,
        } = object;
        let extended = |content| (Kind::Schema {}, Some(content));
        let (kind, extension) = match kind {
            ObjectKind::View(view) => (Kind::View(view), None),
            ObjectKind::Sequence(sequence) => (Kind::Sequence(sequence), None),
            ObjectKind::Schema => (Kind::Schema {}, None),
            ObjectKind::Enum(labels) => (Kind::Enum(labels), None),
            ObjectKind::Role(role) => (Kind::Role(role), None),
            ObjectKind::Bundle(bundle) => (Kind::Bundle(bundle), None),
            ObjectKind::ChangeStream(stream) => extended(Extension::Stream(stream)),
            ObjectKind::Function(function) => extended(Extension::Function(function)),
            ObjectKind::Graph(graph) => extended(Extension::Graph(graph)),
            ObjectKind::VectorIndex(index) => extended(Extension::VectorIndex(index)),
            ObjectKind::DroppedStream => {
                name = format!("${id}");
                extended(Extension::DroppedStream)
            }
            ObjectKind::LocalityGroup(options) => {
                name.insert_str(0, GROUP_PREFIX);
                extended(Extension::LocalityGroup(options))
            }
            ObjectKind::DatabaseOptions(options) => {
                name = DATABASE_OPTIONS.to_owned();
                extended(Extension::DatabaseOptions(options))
            }
        };
        Stored {
            needs,
            id,
            name,
            kind,
            extension,
            resolved,
            spellings,
            ascends,
            counting,
            renames,
            comment,
            unknown,
        }
    }
}

impl From<Stored> for Object {
    fn from(stored: Stored) -> Object {
        let Stored {
            needs,
            id,
            name,
            kind,
            extension,
            resolved,
            spellings,
            ascends,
            counting,
            renames,
            comment,
            unknown,
        } = stored;
        let kind = match (extension, kind) {
            (None, Kind::View(view)) => ObjectKind::View(view),
            (None, Kind::Sequence(sequence)) => ObjectKind::Sequence(sequence),
            (None, Kind::Schema {}) => ObjectKind::Schema,
            (None, Kind::Enum(labels)) => ObjectKind::Enum(labels),
            (None, Kind::Role(role)) => ObjectKind::Role(role),
            (None, Kind::Bundle(bundle)) => ObjectKind::Bundle(bundle),
            (Some(Extension::Stream(stream)), _) => ObjectKind::ChangeStream(stream),
            (Some(Extension::DroppedStream), _) => ObjectKind::DroppedStream,
            (Some(Extension::Function(function)), _) => ObjectKind::Function(function),
            (Some(Extension::Graph(graph)), _) => ObjectKind::Graph(graph),
            (Some(Extension::VectorIndex(index)), _) => ObjectKind::VectorIndex(index),
            (Some(Extension::LocalityGroup(options)), _) => ObjectKind::LocalityGroup(options),
            (Some(Extension::DatabaseOptions(options)), _) => ObjectKind::DatabaseOptions(options),
        };
        let name = match kind {
            ObjectKind::DroppedStream | ObjectKind::DatabaseOptions(_) => String::new(),
            ObjectKind::LocalityGroup(_) => {
                name.strip_prefix(GROUP_PREFIX).unwrap_or(&name).to_owned()
            }
            _ => name,
        };
        Object {
            needs,
            id,
            name,
            kind,
            resolved,
            meanings: None,
            spellings,
            ascends,
            counting,
            renames,
            comment,
            unknown,
        }
    }
}

/// Tells `EXECUTE` from `USAGE` in stored roles, by the kind of object that each grant is on.
pub(in crate::catalog) fn restore_execute(objects: &mut BTreeMap<u32, Arc<Object>>) {
    let is_called =
        |object: &&Arc<Object>| object.function().is_some() || object.stream().is_some();
    let called: BTreeSet<u32> =
        objects.values().filter(is_called).map(|object| object.id).collect();
    for object in objects.values_mut().filter(|object| object.role().is_some()) {
        let ObjectKind::Role(role) = &mut Arc::make_mut(object).kind else { continue };
        for grant in &mut role.grants {
            if grant.privilege == Privilege::Usage && called.contains(&grant.on) {
                grant.privilege = Privilege::Execute;
            }
        }
    }
}
