//! The stored form of a [`Change`], in the record of a batch.

use super::statement::{Change, Clauses, ColumnDefinition, GrantOrRevoke, Granted};
use crate::catalog::stored::codec::{restore_tokens, stored_proto};
use crate::catalog::{ElementKind, Privilege};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A change without its spellings. One without further clauses has the JSON of level 4.
#[derive(Serialize, Deserialize)]
pub enum StoredChange {
    /// A change and its further clauses.
    With(Change, Clauses),
    /// A change without further clauses.
    #[serde(untagged)]
    Plain(Change),
}

impl From<Change> for StoredChange {
    fn from(change: Change) -> StoredChange {
        match change.clauses().filter(|clauses| clauses.are_stored()).cloned() {
            Some(clauses) => StoredChange::With(change, clauses),
            None => StoredChange::Plain(change),
        }
    }
}

impl From<StoredChange> for Change {
    fn from(stored: StoredChange) -> Change {
        let (mut change, stored) = match stored {
            StoredChange::With(change, clauses) => (change, clauses),
            StoredChange::Plain(change) => (change, Clauses::default()),
        };
        if let Some(clauses) = change.clauses_mut() {
            *clauses = stored;
        }
        restore_execute(&mut change);
        change
    }
}

/// `EXECUTE` is stored as `USAGE`.
fn restore_execute(change: &mut Change) {
    let Change::Grant(GrantOrRevoke { what, .. }) = change else { return };
    let Granted::Privileges { privileges, kind, .. } = what else { return };
    for (privilege, _) in privileges {
        if *privilege == Privilege::Usage
            && matches!(kind, ElementKind::Function | ElementKind::TableFunction)
        {
            *privilege = Privilege::Execute;
        }
    }
}

impl Serialize for ColumnDefinition {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let proto = stored_proto(self.data_type, &self.proto);
        ColumnDefinition::serialize(&ColumnDefinition { proto, ..self.clone() }, to)
    }
}

impl<'d> Deserialize<'d> for ColumnDefinition {
    fn deserialize<D: Deserializer<'d>>(from: D) -> Result<ColumnDefinition, D::Error> {
        let mut column = ColumnDefinition::deserialize(from)?;
        restore_tokens(&mut column.data_type, &mut column.proto);
        Ok(column)
    }
}

/// For `#[serde(with)]`.
pub(crate) mod list {
    use super::{Change, StoredChange};
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(changes: &[Change], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(changes.iter().cloned().map(StoredChange::from))
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Vec<Change>, D::Error> {
        Ok(Vec::<StoredChange>::deserialize(from)?.into_iter().map(Change::from).collect())
    }
}
