//! The parts of a catalog that have no rows.

use crate::Result;
use crate::catalog::Role;
use crate::catalog::record::Needs;
use crate::catalog::{Bundle, Unknown};
use crate::convert::{FromLive, Release, ToLive, by_json};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

pub use live::catalog::{Sequence, View};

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

by_json!(Object => live::catalog::Object);

impl Object {
    /// Creates an object.
    pub fn new(id: u32, name: &str, kind: ObjectKind) -> Object {
        use live::catalog::ObjectKind as Live;
        let kind = match kind {
            ObjectKind::View(view) => Live::View(view),
            ObjectKind::Sequence(sequence) => Live::Sequence(sequence),
            ObjectKind::Schema {} => Live::Schema,
            ObjectKind::Role(role) => Live::Role(role.to_live()),
            ObjectKind::Bundle(bundle) => Live::Bundle(bundle),
        };
        live::catalog::Object::new(id, name, kind).release()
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
        self.to_live().is_schema()
    }

    /// Returns the name of the object's kind, for use in messages.
    pub fn what(&self) -> &'static str {
        self.to_live().what()
    }
}

/// All objects in a catalog. Clones share them.
#[derive(Clone, Default)]
pub struct Objects {
    live: live::catalog::Objects,
    by_id: Arc<OnceLock<BTreeMap<u32, Object>>>,
}

impl FromLive<live::catalog::Objects> for Objects {
    fn from_live(live: live::catalog::Objects) -> Objects {
        Objects { live, by_id: Arc::default() }
    }
}

impl FromIterator<Object> for Objects {
    fn from_iter<I: IntoIterator<Item = Object>>(objects: I) -> Objects {
        Objects::from_live(objects.into_iter().map(|object| object.to_live()).collect())
    }
}

impl PartialEq for Objects {
    fn eq(&self, other: &Objects) -> bool {
        self.live == other.live
    }
}

impl Eq for Objects {}

impl fmt::Debug for Objects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.live.fmt(f)
    }
}

impl Objects {
    /// Returns the objects in creation order.
    pub fn iter(&self) -> impl Iterator<Item = &Object> {
        self.all().values()
    }

    /// Looks up an object other than a role by name, ignoring case.
    pub fn find(&self, name: &str) -> Option<&Object> {
        self.by_id(self.live.find(name)?.id)
    }

    /// Looks up a role by name, ignoring case.
    pub fn role(&self, name: &str) -> Option<(&Object, &Role)> {
        let object = self.by_id(self.live.role(name)?.0.id)?;
        Some((object, object.role()?))
    }

    /// Returns an object by id.
    pub fn by_id(&self, id: u32) -> Option<&Object> {
        self.all().get(&id)
    }

    /// Returns a view by name.
    pub fn view(&self, name: &str) -> Option<&View> {
        self.live.view(name)
    }

    /// Looks up a sequence by name, and returns its id and definition.
    pub fn sequence(&self, name: &str) -> Result<(u32, &Sequence)> {
        Ok(self.live.sequence(name)?)
    }

    pub(crate) fn live(&self) -> &live::catalog::Objects {
        &self.live
    }

    fn all(&self) -> &BTreeMap<u32, Object> {
        self.by_id.get_or_init(|| {
            self.live.iter().map(|object| (object.id, object.clone().release())).collect()
        })
    }
}
