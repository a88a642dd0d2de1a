//! The kinds of objects that level 5 adds.
//!
//! [`ObjectKind`] is frozen. Such an object has the kind of a named schema, which has no content,
//! and keeps its own content among its [`Unknown`](super::Unknown) fields. So it shares ids, names,
//! grants, copies and backups with all other objects.

use super::extra::{self, Options};
use super::record::{LEVEL_5, Needs};
use super::stream::Stream;
use super::{Object, ObjectKind, Objects};
use serde::{Deserialize, Serialize};

const EXTENSION: &str = "extension";
/// The name of the object with a database's options.
pub(crate) const DATABASE_OPTIONS: &str = "$options";
/// The object of a locality group has this before the group's name.
pub const GROUP_PREFIX: &str = "$group ";

/// The content of an object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[doc(hidden)]
pub enum Extension {
    /// `CREATE CHANGE STREAM`.
    Stream(Stream),
    /// A dropped change stream, until its records are deleted.
    DroppedStream,
    /// `CREATE FUNCTION`.
    Function(Function),
    /// `CREATE VECTOR INDEX`. It has no entries.
    VectorIndex(VectorIndex),
    /// `CREATE LOCALITY GROUP`. It has no effect.
    LocalityGroup(Options),
    /// The options of the database that have no effect.
    DatabaseOptions(Options),
}

/// A function whose body is an SQL expression.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Function {
    /// The parameters.
    pub parameters: Vec<Parameter>,
    /// The type after `RETURNS`.
    pub returns: Option<String>,
    /// The expression.
    pub body: String,
    /// The tables and views that the expression reads.
    pub tables: Vec<String>,
    /// All names in the expression, in lower case.
    pub names: Vec<String>,
}

/// A parameter of a [`Function`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Parameter {
    /// The name.
    pub name: String,
    /// The type, as in `CAST`.
    pub of: String,
    /// The expression after `DEFAULT`.
    pub default: Option<String>,
}

/// The declaration of a vector index, with the ids of its table and columns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct VectorIndex {
    /// The table.
    pub table: u32,
    /// The vector, and then any further key columns.
    pub columns: Vec<u32>,
    /// `STORING`.
    pub storing: Vec<u32>,
    /// `WHERE … IS NOT NULL`.
    pub filter: Vec<u32>,
    /// `OPTIONS`.
    pub options: Options,
}

impl Extension {
    pub(super) fn what(&self) -> &'static str {
        match self {
            Extension::Stream(_) => "change stream",
            Extension::DroppedStream => "dropped change stream",
            Extension::Function(_) => "function",
            Extension::VectorIndex(_) => "vector index",
            Extension::LocalityGroup(_) => "locality group",
            Extension::DatabaseOptions(_) => "list of options",
        }
    }
}

#[doc(hidden)]
impl Object {
    pub(crate) fn extended(id: u32, name: &str, content: Extension) -> Object {
        let mut object = Object::new(id, name, ObjectKind::Schema {});
        object.needs = Needs { read: LEVEL_5, write: LEVEL_5 };
        extra::set(&mut object.unknown, EXTENSION, Some(content));
        object
    }

    pub(super) fn is_extended(&self) -> bool {
        self.unknown.contains_key(EXTENSION)
    }

    /// The content, if the object has one of the kinds of level 5.
    pub fn extension(&self) -> Option<Extension> {
        extra::get(&self.unknown, EXTENSION)
    }

    /// Returns the change stream, if the object is one.
    pub fn stream(&self) -> Option<Stream> {
        if let Extension::Stream(stream) = self.extension()? { Some(stream) } else { None }
    }

    /// Returns the function, if the object is one.
    pub fn function(&self) -> Option<Function> {
        if let Extension::Function(function) = self.extension()? { Some(function) } else { None }
    }

    /// Returns the vector index, if the object is one.
    pub fn vector_index(&self) -> Option<VectorIndex> {
        if let Extension::VectorIndex(index) = self.extension()? { Some(index) } else { None }
    }
}

#[doc(hidden)]
impl Objects {
    /// The change streams, in the order of their creation.
    pub fn streams(&self) -> impl Iterator<Item = (&Object, Stream)> {
        self.iter().filter_map(|object| Some((object, object.stream()?)))
    }

    /// The options of the database that have no effect.
    pub fn database_options(&self) -> Options {
        match self.find(DATABASE_OPTIONS).and_then(Object::extension) {
            Some(Extension::DatabaseOptions(options)) => options,
            _ => Options::new(),
        }
    }
}
