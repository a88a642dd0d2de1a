//! The parts of a catalog that have no rows, such as views, sequences and roles.
//!
//! Objects have no phases. They change at the same timestamp as the tables of their change (J13).

use super::Dialect;
use super::bundle::Bundle;
use super::clauses::Counting;
use super::definition::Unknown;
use super::graph::Graph;
use super::options::Options;
use super::record::{Needs, from_json};
use super::role::Role;
use super::spelling::Spellings;
use super::stored::{self, meaning::Conversion};
use super::stream::Stream;
use crate::error::{Error, Result};
use crate::value::{Declared, Enum};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// What precedes the name of a [setting](Objects::settings) among the options of a database.
pub const SETTING: &str = "pg_";

/// A part of a catalog that has no rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::object::Stored", into = "stored::object::Stored")]
pub struct Object {
    /// The levels that a program must support to use the object.
    pub needs: Needs,
    /// The id, drawn from the same counter as table ids.
    pub id: u32,
    /// The name as declared. It is empty if the kind has no [`Namespace`].
    pub name: String,
    /// The kind.
    pub kind: ObjectKind,
    /// For a view, function or graph, the ids that the binder has resolved in its text (J14). `None` if an
    /// older program has written the text, or if the binder does not support it.
    pub resolved: Option<BTreeSet<u32>>,
    /// For a temporary view, what its names meant when it was declared. This is never stored.
    pub meanings: Option<super::Meanings>,
    /// How the author has spelled the declaration.
    pub spellings: Spellings,
    /// Whether a sequence gives 1, 2, 3, without reversing their bits.
    pub ascends: bool,
    /// The options of such a sequence, if a statement has set some.
    pub counting: Option<Counting>,
    /// How often a label of an enum has been renamed.
    pub renames: u32,
    /// `COMMENT ON`.
    pub comment: Option<String>,
    /// See [`Unknown`].
    pub unknown: Unknown,
}

/// The kind of an [`Object`], with its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// `CREATE VIEW`.
    View(View),
    /// `CREATE SEQUENCE`.
    Sequence(Sequence),
    /// `CREATE SCHEMA`.
    Schema,
    /// `CREATE ROLE`.
    Role(Role),
    /// `CREATE PROTO BUNDLE`. A database has at most one.
    Bundle(Bundle),
    /// `CREATE CHANGE STREAM`.
    ChangeStream(Stream),
    /// A dropped change stream, until its records are deleted.
    DroppedStream,
    /// `CREATE FUNCTION`.
    Function(Function),
    /// `CREATE VECTOR INDEX`. It has no entries.
    VectorIndex(VectorIndex),
    /// `CREATE LOCALITY GROUP`. It has no effect.
    LocalityGroup(Options),
    /// The options of the database that are stored as texts. A database has at most one such object.
    DatabaseOptions(Options),
    /// `CREATE TYPE … AS ENUM`, with its labels.
    Enum(Vec<String>),
    /// `CREATE PROPERTY GRAPH`.
    Graph(Graph),
}

/// A set of names that must differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Namespace {
    /// Tables, indexes and most objects.
    Main,
    /// Roles.
    Roles,
    /// Locality groups.
    LocalityGroups,
}

/// What `DROP` and `GRANT` say before a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "each variant is named after its keywords")]
pub enum ElementKind {
    #[serde(rename = "table")]
    Table,
    #[serde(rename = "view")]
    View,
    #[serde(rename = "sequence")]
    Sequence,
    #[serde(rename = "schema")]
    Schema,
    #[serde(rename = "change stream")]
    ChangeStream,
    #[serde(rename = "table function")]
    TableFunction,
    #[serde(rename = "function")]
    Function,
    #[serde(rename = "vector index")]
    VectorIndex,
    #[serde(rename = "locality group")]
    LocalityGroup,
    #[serde(rename = "property graph")]
    Graph,
}

impl ElementKind {
    /// The keywords, in lower case.
    pub fn words(self) -> &'static str {
        match self {
            ElementKind::Table => "table",
            ElementKind::View => "view",
            ElementKind::Sequence => "sequence",
            ElementKind::Schema => "schema",
            ElementKind::ChangeStream => "change stream",
            ElementKind::TableFunction => "table function",
            ElementKind::Function => "function",
            ElementKind::VectorIndex => "vector index",
            ElementKind::LocalityGroup => "locality group",
            ElementKind::Graph => "property graph",
        }
    }
}

impl fmt::Display for ElementKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())
    }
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

/// A sequence. Its counter is bit-reversed, so that consecutive numbers are far apart, unless it
/// was declared with `START WITH`.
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

/// A function whose body is an SQL expression.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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

impl Object {
    /// Creates an object.
    pub fn new(id: u32, name: &str, kind: ObjectKind) -> Object {
        Object {
            needs: Needs::LEAST,
            id,
            name: name.to_owned(),
            kind,
            resolved: None,
            meanings: None,
            spellings: Spellings::new(),
            ascends: false,
            counting: None,
            renames: 0,
            comment: None,
            unknown: Unknown::new(),
        }
    }

    /// Makes a new sequence an ascending one, if `ascends` is true.
    pub(crate) fn ascending(self, ascends: bool) -> Object {
        Object { ascends, ..self }
    }

    /// Returns the type, if the object is an enum.
    pub fn declared(&self) -> Option<Declared> {
        let ObjectKind::Enum(labels) = &self.kind else { return None };
        Some(Enum { id: self.id, name: self.name.clone(), labels: labels.clone() }.into())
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

    /// Returns the change stream, if the object is one.
    pub fn stream(&self) -> Option<&Stream> {
        if let ObjectKind::ChangeStream(stream) = &self.kind { Some(stream) } else { None }
    }

    /// Returns the function, if the object is one.
    pub fn function(&self) -> Option<&Function> {
        if let ObjectKind::Function(function) = &self.kind { Some(function) } else { None }
    }

    /// Returns the property graph, if the object is one.
    pub fn graph(&self) -> Option<&Graph> {
        if let ObjectKind::Graph(graph) = &self.kind { Some(graph) } else { None }
    }

    /// Returns the vector index, if the object is one.
    pub fn vector_index(&self) -> Option<&VectorIndex> {
        if let ObjectKind::VectorIndex(index) = &self.kind { Some(index) } else { None }
    }

    /// Whether the object is a named schema.
    pub fn is_schema(&self) -> bool {
        matches!(self.kind, ObjectKind::Schema)
    }

    /// Returns the name of the object's kind, for use in messages.
    pub fn what(&self) -> &'static str {
        match self.kind {
            ObjectKind::View(_) => "view",
            ObjectKind::Enum(_) => "type",
            ObjectKind::Sequence(_) => "sequence",
            ObjectKind::Schema => "schema",
            ObjectKind::Role(_) => "role",
            ObjectKind::Bundle(_) => "proto bundle",
            ObjectKind::ChangeStream(_) => "change stream",
            ObjectKind::DroppedStream => "dropped change stream",
            ObjectKind::Function(_) => "function",
            ObjectKind::Graph(_) => "property graph",
            ObjectKind::VectorIndex(_) => "vector index",
            ObjectKind::LocalityGroup(_) => "locality group",
            ObjectKind::DatabaseOptions(_) => "list of options",
        }
    }

    /// What `DROP` and `GRANT` call the object. `None` if other statements manage it.
    pub fn element(&self) -> Option<ElementKind> {
        use ObjectKind as K;
        Some(match self.kind {
            K::View(_) => ElementKind::View,
            K::Sequence(_) => ElementKind::Sequence,
            K::Schema => ElementKind::Schema,
            K::ChangeStream(_) => ElementKind::ChangeStream,
            K::Function(_) => ElementKind::Function,
            K::Graph(_) => ElementKind::Graph,
            K::VectorIndex(_) => ElementKind::VectorIndex,
            K::LocalityGroup(_) => ElementKind::LocalityGroup,
            K::Enum(_) | K::Role(_) | K::Bundle(_) | K::DroppedStream | K::DatabaseOptions(_) => {
                return None;
            }
        })
    }

    /// Where the object's name is unique. `None` if it has no name.
    pub fn namespace(&self) -> Option<Namespace> {
        use ObjectKind as K;
        match self.kind {
            K::View(_)
            | K::Sequence(_)
            | K::Schema
            | K::Bundle(_)
            | K::ChangeStream(_)
            | K::Function(_)
            | K::Enum(_)
            | K::Graph(_)
            | K::VectorIndex(_) => Some(Namespace::Main),
            K::Role(_) => Some(Namespace::Roles),
            K::LocalityGroup(_) => Some(Namespace::LocalityGroups),
            K::DroppedStream | K::DatabaseOptions(_) => None,
        }
    }

    /// Whether no query and no write depends on the object.
    pub(crate) fn has_no_effect(&self) -> bool {
        use ObjectKind as K;
        match self.kind {
            K::DatabaseOptions(_) | K::DroppedStream | K::LocalityGroup(_) => true,
            K::View(_)
            | K::Sequence(_)
            | K::Schema
            | K::Role(_)
            | K::Bundle(_)
            | K::ChangeStream(_)
            | K::Function(_)
            | K::Enum(_)
            | K::Graph(_)
            | K::VectorIndex(_) => false,
        }
    }

    pub(crate) fn encode(&self, dialect: Dialect) -> Vec<u8> {
        let mut stored = self.clone();
        Conversion::Encode(dialect).object(&mut stored);
        serde_json::to_vec(&stored).expect("a record has text keys only")
    }

    pub(crate) fn decode(bytes: &[u8], dialect: Dialect) -> Result<Object> {
        let mut object = from_json(bytes)?;
        Conversion::Decode(dialect).object(&mut object);
        Ok(object)
    }
}

/// All objects in a catalog. Clones share them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Objects(Arc<All>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct All {
    by_id: BTreeMap<u32, Arc<Object>>,
    /// Maps lowercase names to ids.
    names: BTreeMap<(Namespace, Arc<str>), u32>,
}

impl FromIterator<Object> for Objects {
    fn from_iter<I: IntoIterator<Item = Object>>(objects: I) -> Objects {
        Objects::default()
            .with(objects.into_iter().map(|object| (object.id, Some(object))).collect())
    }
}

impl Objects {
    /// Replaces or removes some objects, and shares the others.
    pub(crate) fn with(&self, changed: BTreeMap<u32, Option<Object>>) -> Objects {
        let All { mut by_id, mut names } = All::clone(&self.0);
        let name =
            |object: &Object| Some((object.namespace()?, Arc::from(object.name.to_lowercase())));
        for old in changed.keys().filter_map(|id| name(&*by_id.remove(id)?)) {
            names.remove(&old);
        }
        for new in changed.into_values().flatten() {
            names.extend(name(&new).map(|name| (name, new.id)));
            by_id.insert(new.id, Arc::new(new));
        }
        stored::object::restore_execute(&mut by_id);
        Objects(Arc::new(All { by_id, names }))
    }

    /// Returns the objects in creation order.
    pub fn iter(&self) -> impl Iterator<Item = &Object> {
        self.0.by_id.values().map(Arc::as_ref)
    }

    fn named(&self, namespace: Namespace, name: &str) -> Option<&Object> {
        if self.0.by_id.is_empty() {
            return None;
        }
        self.by_id(*self.0.names.get(&(namespace, super::names::lower_case(name).into()))?)
    }

    /// Looks up an object that shares its namespace with tables, ignoring case.
    pub fn find(&self, name: &str) -> Option<&Object> {
        self.named(Namespace::Main, name)
    }

    /// Looks up a role by name, ignoring case.
    pub fn role(&self, name: &str) -> Option<(&Object, &Role)> {
        let object = self.named(Namespace::Roles, name)?;
        Some((object, object.role()?))
    }

    /// The change streams, in the order of their creation.
    pub fn streams(&self) -> impl Iterator<Item = (&Object, &Stream)> {
        self.iter().filter_map(|object| Some((object, object.stream()?)))
    }

    /// Whether `default_sequence_kind` is set.
    pub fn reverses_bits(&self) -> bool {
        self.options().iter().any(|(name, _)| name == super::options::DEFAULT_SEQUENCE_KIND)
    }

    /// The options of the database that are stored as texts.
    pub fn database_options(&self) -> Options {
        self.options().iter().filter(|(name, _)| !name.starts_with(SETTING)).cloned().collect()
    }

    /// The settings with which the connections to a database in PostgreSQL's dialect begin.
    pub fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        self.options()
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(SETTING)?, &value[..])))
    }

    fn options(&self) -> &[(String, String)] {
        let options = self.iter().find_map(|object| match &object.kind {
            ObjectKind::DatabaseOptions(options) => Some(&options[..]),
            _ => None,
        });
        options.unwrap_or_default()
    }

    /// Whether each statement that is valid with the `earlier` objects means the same with these.
    pub(crate) fn extend(&self, earlier: &Objects) -> bool {
        let is_kept = |old: &Object| {
            self.by_id(old.id).is_some_and(|new| std::ptr::eq(new, old) || new == old)
                || old.has_no_effect()
        };
        // A new function can hide a built-in one.
        let hides = |new: &Object| earlier.by_id(new.id).is_none() && new.function().is_some();
        earlier.iter().all(is_kept) && !self.iter().any(hides)
    }

    /// Returns an object by id.
    pub fn by_id(&self, id: u32) -> Option<&Object> {
        self.0.by_id.get(&id).map(Arc::as_ref)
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
        let object = Object::decode(bytes, Dialect::GoogleSql).expect("it is whole");
        assert_eq!(object.view().map(|view| &view.uses[..]), Some(&[2][..]));
        assert_eq!(object.encode(Dialect::GoogleSql), bytes);
        let objects: Objects = [object].into_iter().collect();
        assert!(objects.view("POPULAR").is_some() && objects.sequence("popular").is_err());
        let newer = String::from_utf8_lossy(bytes).replace("\"read\":3", "\"read\":99");
        assert!(Object::decode(newer.as_bytes(), Dialect::GoogleSql).is_err());
    }

    #[test]
    fn every_kind_reads_back() {
        let sequence = Sequence { start: 5, skip: Some((1, 9)), identity_of: None };
        let role = Role { member_of: vec!["r".into()], grants: Vec::new() };
        let kinds = [
            ("s", ObjectKind::Sequence(sequence)),
            ("s", ObjectKind::Schema),
            ("s", ObjectKind::Role(role)),
            ("s", ObjectKind::ChangeStream(Stream::default())),
            ("s", ObjectKind::LocalityGroup(Options::new())),
            ("", ObjectKind::DroppedStream),
            ("", ObjectKind::DatabaseOptions(Options::new())),
        ];
        for (name, kind) in kinds {
            let object = Object::new(3, name, kind);
            assert_eq!(
                Object::decode(&object.encode(Dialect::GoogleSql), Dialect::GoogleSql),
                Ok(object)
            );
        }
    }
}
