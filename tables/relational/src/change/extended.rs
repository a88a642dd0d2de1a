//! All schema changes. [`Statement`] is frozen, so newer ones are variants of [`Change`].
//!
//! The record of an unfinished batch contains them as JSON, so their names are a stored format. A
//! released statement has the same JSON as before.

#![allow(missing_docs, reason = "variants and fields are named after statements and clauses")]

use super::{CreateIndex, Expression, GrantOrRevoke, Granted, Statement};
use crate::catalog::OnDelete;
use crate::catalog::extension::Function;
use crate::catalog::spelling::Spellings;
use serde::{Deserialize, Serialize};

/// Options to set. One without a value is removed.
pub type NewOptions = Vec<(String, Option<String>)>;

/// A schema change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Change {
    /// A released statement with clauses for which it has no fields.
    With(Statement, Clauses),
    /// `RENAME TABLE a TO b, c TO d`.
    RenameTables(Vec<(String, String)>),
    /// `SET INTERLEAVE IN`. Without `PARENT`, `on_delete` is `None`.
    SetInterleave {
        table: String,
        parent: String,
        on_delete: Option<OnDelete>,
    },
    /// `SET DEFAULT`, with an expression that contains a call of this sequence.
    SetNumberedDefault {
        table: String,
        column: String,
        default: Expression,
        sequence: String,
    },
    /// `SET OPTIONS`, with options that have no effect.
    SetOptions(Element, NewOptions),
    CreateLocalityGroup(String, NewOptions),
    CreateSearchIndex(NewSearchIndex),
    CreateVectorIndex(CreateIndex, NewOptions),
    CreateStream {
        name: String,
        if_not_exists: bool,
        watched: Watched,
        options: NewOptions,
    },
    AlterStream {
        name: String,
        watched: Option<Watched>,
        options: NewOptions,
    },
    CreateFunction {
        name: String,
        or_replace: bool,
        if_not_exists: bool,
        function: Function,
    },
    #[serde(untagged)]
    Released(Statement),
}

/// The further clauses of `CREATE TABLE`, `ADD COLUMN` and `CREATE INDEX`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Clauses {
    /// Whether new TIMESTAMP columns keep nanoseconds.
    pub has_nanos: bool,
    /// Whether `INTERLEAVE IN` lacks `PARENT`.
    pub is_loose: bool,
    /// The options of the table, the index, or the column with this name.
    pub options: Vec<(Option<String>, NewOptions)>,
    /// The record of a batch keeps these apart, so that older programs can read it.
    #[serde(skip)]
    pub spellings: Spellings,
    /// Whether a row deletion policy comes with `ADD`, and so must not replace one. All statements
    /// are checked before their batch is stored, so its record omits this.
    #[serde(skip)]
    pub adds_policy: bool,
}

/// What has options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Element {
    Database,
    Table(String),
    Column(String, String),
    Index(String),
    LocalityGroup(String),
}

/// `CREATE SEARCH INDEX`. The columns of `index` are its `TOKENLIST` columns.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct NewSearchIndex {
    pub index: CreateIndex,
    pub partition: Vec<String>,
    pub order: Vec<(String, bool)>,
    pub options: NewOptions,
}

/// The clause `FOR` of a change stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Watched {
    All,
    /// Tables, each with its columns if it has a list.
    Tables(Vec<(String, Option<Vec<String>>)>),
}

/// The kinds of objects in `DROP` and `GRANT` that released programs know, and the others.
pub(super) const OLD_KINDS: [&str; 4] = ["table", "view", "sequence", "schema"];
pub(super) const NEW_KINDS: [&str; 5] =
    ["change stream", "table function", "function", "vector index", "locality group"];

impl From<Statement> for Change {
    fn from(statement: Statement) -> Change {
        Change::Released(statement)
    }
}

impl Change {
    /// Converts released statements.
    pub fn of_all(statements: &[Statement]) -> Vec<Change> {
        statements.iter().cloned().map(Change::Released).collect()
    }

    /// A released statement with further clauses, if it has any.
    pub fn with(statement: Statement, clauses: Clauses) -> Change {
        if clauses == Clauses::default() {
            statement.into()
        } else {
            Change::With(statement, clauses)
        }
    }

    /// Replaces the spellings of a change that has a released statement, and returns the former ones.
    pub fn spell(&mut self, spellings: Spellings) -> Spellings {
        let (statement, mut clauses) = match self {
            Change::With(statement, clauses) => (statement.clone(), clauses.clone()),
            Change::Released(statement) => (statement.clone(), Clauses::default()),
            _ => return Spellings::new(),
        };
        let former = std::mem::replace(&mut clauses.spellings, spellings);
        *self = Change::with(statement, clauses);
        former
    }

    /// Removes the clauses that a batch does not store with its statements. Returns the spellings.
    pub(crate) fn strip(&mut self) -> Spellings {
        if let Change::With(_, clauses) = self {
            clauses.adds_policy = false;
        }
        self.spell(Spellings::new())
    }

    /// The released statement that the change consists of or extends.
    pub fn statement(&self) -> Option<&Statement> {
        match self {
            Change::Released(statement) | Change::With(statement, _) => Some(statement),
            _ => None,
        }
    }

    /// Whether older programs cannot read the change.
    pub(crate) fn needs_level_5(&self) -> bool {
        match self {
            Change::Released(
                Statement::DropObject { what: kind, .. }
                | Statement::Grant(GrantOrRevoke { what: Granted::Privileges { kind, .. }, .. }),
            ) => NEW_KINDS.contains(kind),
            Change::Released(_) => false,
            Change::With(
                _,
                Clauses { has_nanos, is_loose, options, spellings: _, adds_policy: _ },
            ) => *has_nanos || *is_loose || !options.is_empty(),
            _ => true,
        }
    }

    /// The first words of the statement, such as `CREATE INDEX ByCity`.
    pub fn title(&self) -> String {
        match self {
            Change::Released(statement) | Change::With(statement, _) => statement.title(),
            Change::RenameTables(_) => "RENAME TABLE".to_owned(),
            Change::SetInterleave { table, .. }
            | Change::SetNumberedDefault { table, .. }
            | Change::SetOptions(Element::Table(table) | Element::Column(table, _), _) => {
                format!("ALTER TABLE {table}")
            }
            Change::SetOptions(Element::Database, _) => "ALTER DATABASE".to_owned(),
            Change::SetOptions(Element::Index(name), _) => format!("ALTER INDEX {name}"),
            Change::SetOptions(Element::LocalityGroup(name), _) => {
                format!("ALTER LOCALITY GROUP {name}")
            }
            Change::CreateLocalityGroup(name, _) => format!("CREATE LOCALITY GROUP {name}"),
            Change::CreateSearchIndex(new) => format!("CREATE SEARCH INDEX {}", new.index.name),
            Change::CreateVectorIndex(index, _) => format!("CREATE VECTOR INDEX {}", index.name),
            Change::CreateStream { name, .. } => format!("CREATE CHANGE STREAM {name}"),
            Change::AlterStream { name, .. } => format!("ALTER CHANGE STREAM {name}"),
            Change::CreateFunction { name, .. } => format!("CREATE FUNCTION {name}"),
        }
    }
}
