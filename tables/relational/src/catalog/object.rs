//! The parts of a catalog that have no rows: views, sequences, named schemas, roles and the proto
//! bundle.
//!
//! Objects have no phases. They change at the same timestamp as the tables of their change (J13).

use super::bundle::Bundle;
use super::definition::Unknown;
use super::extension::Extension;
use super::record::{LEVEL_3, LEVEL_4, Needs, unreadable};
use super::role::Role;
use crate::error::{Error, Result};
use proto::level;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A view, a sequence, a named schema, a role or the proto bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// The levels that a program must support to use the object.
    pub needs: Needs,
    /// The id, drawn from the same counter as table ids.
    pub id: u32,
    /// The name as declared. Tables, indexes and objects share one namespace. Roles have a separate
    /// namespace.
    pub name: String,
    /// The kind.
    #[serde(flatten)]
    pub kind: ObjectKind,
    /// See [`Unknown`].
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// The kind of an [`Object`], with its content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ObjectKind {
    /// `CREATE VIEW`.
    View(View),
    /// `CREATE SEQUENCE`.
    Sequence(Sequence),
    /// `CREATE SCHEMA`.
    Schema {},
    /// `CREATE ROLE`.
    Role(Role),
    /// `CREATE PROTO BUNDLE`. A database has at most one.
    Bundle(Bundle),
}

/// A view, which is a named query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// The query.
    pub query: String,
    /// Whether the view has `SQL SECURITY DEFINER` rather than `INVOKER`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_definer: bool,
    /// The ids of the tables and views that the query reads.
    pub uses: Vec<u32>,
    /// All names in the query, including column names, in lower case.
    pub names: Vec<String>,
}

/// A sequence. Its counter is bit-reversed, so that consecutive numbers are far apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sequence {
    /// The counter's initial value. If `ALTER SEQUENCE` sets a new start, the counter is reset to
    /// it.
    pub start: u64,
    /// An inclusive range of numbers to skip.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip: Option<(i64, i64)>,
    /// The id of the column's table, if the sequence belongs to an identity column.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity_of: Option<u32>,
}

impl Object {
    /// Creates an object.
    pub fn new(id: u32, name: &str, kind: ObjectKind) -> Object {
        let level = match kind {
            ObjectKind::Role(_) | ObjectKind::Bundle(_) => LEVEL_4,
            _ => LEVEL_3,
        };
        let needs = Needs { read: level, write: level };
        Object { needs, id, name: name.to_owned(), kind, unknown: Unknown::new() }
    }

    /// Returns the view, if the object is a view.
    pub fn view(&self) -> Option<&View> {
        if let ObjectKind::View(view) = &self.kind { Some(view) } else { None }
    }

    /// Returns the sequence, if the object is a sequence.
    pub fn sequence(&self) -> Option<&Sequence> {
        if let ObjectKind::Sequence(sequence) = &self.kind { Some(sequence) } else { None }
    }

    /// Returns the role, if the object is a role.
    pub fn role(&self) -> Option<&Role> {
        if let ObjectKind::Role(role) = &self.kind { Some(role) } else { None }
    }

    /// Returns the proto bundle, if the object is one.
    pub fn bundle(&self) -> Option<&Bundle> {
        if let ObjectKind::Bundle(bundle) = &self.kind { Some(bundle) } else { None }
    }

    /// Whether the object is a named schema.
    pub fn is_schema(&self) -> bool {
        matches!(self.kind, ObjectKind::Schema {}) && !self.is_extended()
    }

    /// Returns the name of the object's kind, for use in messages.
    pub fn what(&self) -> &'static str {
        match self.kind {
            ObjectKind::View(_) => "view",
            ObjectKind::Sequence(_) => "sequence",
            ObjectKind::Schema {} => self.extension().map_or("schema", |content| content.what()),
            ObjectKind::Role(_) => "role",
            ObjectKind::Bundle(_) => "proto bundle",
        }
    }

    /// Whether no query and no write depends on the object.
    pub(crate) fn has_no_effect(&self) -> bool {
        use Extension::{DatabaseOptions, DroppedStream, LocalityGroup};
        matches!(self.extension(), Some(DatabaseOptions(_) | DroppedStream | LocalityGroup(_)))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a record has text keys only")
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Object> {
        #[derive(Deserialize)]
        struct Header {
            needs: Needs,
        }
        let damaged = |error: serde_json::Error| unreadable(format!("damaged: {error}"));
        let Header { needs } = serde_json::from_slice(bytes).map_err(damaged)?;
        if needs.read > level::NEWEST {
            let text = "written by a newer program: it needs level";
            return Err(unreadable(format!("{text} {}", needs.read)).into());
        }
        serde_json::from_slice(bytes).map_err(damaged).map_err(Error::from)
    }
}

/// All objects in a catalog. Clones share them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Objects(Arc<All>);

#[derive(Debug, Default, PartialEq, Eq)]
struct All {
    by_id: BTreeMap<u32, Object>,
    /// Maps lowercase names to ids, for all objects except roles.
    names: BTreeMap<String, u32>,
    /// Maps lowercase role names to ids.
    roles: BTreeMap<String, u32>,
}

impl FromIterator<Object> for Objects {
    fn from_iter<I: IntoIterator<Item = Object>>(objects: I) -> Objects {
        let by_id: BTreeMap<u32, Object> =
            objects.into_iter().map(|object| (object.id, object)).collect();
        let names = |of_roles: bool| -> BTreeMap<String, u32> {
            let expected = by_id.values().filter(move |object| object.role().is_some() == of_roles);
            expected.map(|object| (object.name.to_lowercase(), object.id)).collect()
        };
        let (names, roles) = (names(false), names(true));
        Objects(Arc::new(All { by_id, names, roles }))
    }
}

impl Objects {
    /// Returns the objects in creation order.
    pub fn iter(&self) -> impl Iterator<Item = &Object> {
        self.0.by_id.values()
    }

    /// Looks up an object other than a role by name, ignoring case.
    pub fn find(&self, name: &str) -> Option<&Object> {
        self.0.by_id.get(self.0.names.get(&name.to_lowercase())?)
    }

    /// Looks up a role by name, ignoring case.
    pub fn role(&self, name: &str) -> Option<(&Object, &Role)> {
        let object = self.0.by_id.get(self.0.roles.get(&name.to_lowercase())?)?;
        Some((object, object.role()?))
    }

    /// Whether each statement that is valid with the `earlier` objects means the same with these.
    pub(super) fn extend(&self, earlier: &Objects) -> bool {
        let is_kept = |old: &Object| self.by_id(old.id) == Some(old) || old.has_no_effect();
        // A new function can hide a built-in one.
        let hides = |new: &Object| earlier.by_id(new.id).is_none() && new.function().is_some();
        earlier.iter().all(is_kept) && !self.iter().any(hides)
    }

    /// Returns an object by id.
    pub fn by_id(&self, id: u32) -> Option<&Object> {
        self.0.by_id.get(&id)
    }

    /// Returns a view by name.
    pub fn view(&self, name: &str) -> Option<&View> {
        self.find(name)?.view()
    }

    /// Looks up a sequence by name, and returns its id and definition.
    ///
    /// # Errors
    /// `Schema` if the sequence does not exist.
    pub fn sequence(&self, name: &str) -> Result<(u32, &Sequence)> {
        let found = self.find(name).and_then(|object| Some((object.id, object.sequence()?)));
        found.ok_or_else(|| Error::unknown_object("sequence", name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_keeps_what_a_newer_program_has_added() {
        let bytes = br#"{"needs":{"read":3,"write":3},"id":7,"name":"Popular","view":{"query":"SELECT 1 AS a","uses":[2],"names":["a"]},"owner":"ann"}"#;
        let object = Object::decode(bytes).expect("it is whole");
        assert_eq!(object.view().map(|view| &view.uses[..]), Some(&[2][..]));
        assert_eq!(object.encode(), bytes);
        let objects: Objects = [object].into_iter().collect();
        assert!(objects.view("POPULAR").is_some() && objects.sequence("popular").is_err());
        let newer = String::from_utf8_lossy(bytes).replace("\"read\":3", "\"read\":99");
        assert!(Object::decode(newer.as_bytes()).is_err());
    }

    #[test]
    fn every_kind_reads_back() {
        let sequence = Sequence { start: 5, skip: Some((1, 9)), identity_of: None };
        let role = Role { member_of: vec!["r".into()], grants: Vec::new() };
        let kinds = [ObjectKind::Sequence(sequence), ObjectKind::Schema {}, ObjectKind::Role(role)];
        for kind in kinds {
            let object = Object::new(3, "s", kind);
            assert_eq!(Object::decode(&object.encode()), Ok(object));
        }
    }
}
