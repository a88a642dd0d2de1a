//! The stored form of a [`Change`], in the record of a batch.

use super::edit::{Restatement, TableEdit};
use super::statement::{Change, Clauses, ColumnDefinition, CreateObject, Expression};
use super::statement::{GrantOrRevoke, Granted, NewObject, TableChange};
use crate::catalog::stored::codec::{restore_tokens, stored_proto};
use crate::catalog::stored::meaning::Conversion;
use crate::catalog::{ElementKind, Privilege, ZoneSource};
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

/// An [`Expression`] whose zone is a mark in its text.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredExpression {
    text: String,
    columns: Vec<String>,
}

impl From<Expression> for StoredExpression {
    fn from(Expression { text, zone, columns }: Expression) -> StoredExpression {
        StoredExpression { text: zone.mark(text), columns }
    }
}

impl From<StoredExpression> for Expression {
    fn from(StoredExpression { text, columns }: StoredExpression) -> Expression {
        let (text, zone) = ZoneSource::split(&text);
        Expression { text, zone, columns }
    }
}

impl From<Restatement> for (String, String) {
    fn from(Restatement { old, new, zone }: Restatement) -> (String, String) {
        (zone.mark(old), zone.mark(new))
    }
}

impl From<(String, String)> for Restatement {
    fn from((old, new): (String, String)) -> Restatement {
        let (old, zone) = ZoneSource::split(&old);
        Restatement { old, new: ZoneSource::split(&new).0, zone }
    }
}

impl Conversion<'_> {
    /// Only the changes that existed when a spelling got a new meaning need an arm here.
    pub(crate) fn change(self, change: &mut Change) {
        match change {
            Change::CreateTable(table) => {
                for column in &mut table.columns {
                    self.column(column);
                }
                for check in &mut table.checks {
                    self.text(&mut check.condition.text);
                }
            }
            Change::AlterTable { change, .. } => self.table_change(change),
            Change::CreateObject(CreateObject { kind: NewObject::View { query, .. }, .. }) => {
                self.text(query);
            }
            Change::SetNumberedDefault { default, .. } => self.text(&mut default.text),
            Change::CreateFunction { function, .. } => self.function(function),
            Change::CreateGraph { graph, .. } => self.graph(graph),
            _ => {}
        }
        if let Some(clauses) = change.clauses_mut() {
            self.spellings(&mut clauses.spellings);
            if let Some(shape) = &mut clauses.shape {
                self.shape(shape);
            }
        }
    }

    fn table_change(self, change: &mut TableChange) {
        match change {
            TableChange::AddColumn { column, .. }
            | TableChange::AlterColumn(column)
            | TableChange::SetType(column) => self.column(column),
            TableChange::SetDefault { default: Some(Expression { text, .. }), .. }
            | TableChange::SetOnUpdate { on_update: Some(Expression { text, .. }), .. }
            | TableChange::Edit(TableEdit::Materialize { query: text, .. }) => self.text(text),
            TableChange::AddCheck(check) => self.text(&mut check.condition.text),
            TableChange::IfExists(change) => self.table_change(change),
            _ => {}
        }
    }

    fn column(self, column: &mut ColumnDefinition) {
        let ColumnDefinition { default, on_update, generated, .. } = column;
        for expression in [default, on_update, generated].into_iter().flatten() {
            self.text(&mut expression.text);
        }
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
