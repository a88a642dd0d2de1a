//! An `ALTER TABLE` takes effect in steps, and the stored rows can refuse one of them. The statement
//! then takes the earlier steps back, so it may have only such steps as allow that.

use crate::postgres::parse::{Alteration, Ddl};
use crate::syntax::dml::Name;
use tables::catalog::Table;
use tables::change::{Change, TableChange};

fn of_table(change: &Change) -> Option<&TableChange> {
    if let Change::AlterTable { change, .. } = change { Some(change) } else { None }
}

fn depends_on_rows(change: &Change) -> bool {
    use TableChange as T;
    of_table(change).is_some_and(|change| match change {
        T::AddColumn { column, .. } => column.not_null || column.generated.is_some(),
        T::SetNotNull { not_null, .. } => *not_null,
        _ => matches!(
            change,
            T::AddCheck(_) | T::AddForeignKey(_) | T::AddUnique(_) | T::AddPrimaryKey(_)
        ),
    })
}

/// What takes a step back. The inner `None` says that the step has changed nothing.
fn inverse(before: &Table, change: &Change) -> Option<Option<Alteration>> {
    use TableChange as T;
    let (definition, change) = (before.definition(), of_table(change)?);
    let constraint = match change {
        T::AddColumn { column, .. } => {
            let drop = Alteration::DropColumn {
                name: column.name.clone(),
                if_exists: true,
                cascades: false,
            };
            return Some(before.column(&column.name).is_err().then_some(drop));
        }
        T::SetNotNull { name, not_null: true } => {
            let free = Alteration::Change(T::SetNotNull { name: name.clone(), not_null: false });
            return Some(
                definition
                    .column_named(name)
                    .is_some_and(|column| !column.not_null)
                    .then_some(free),
            );
        }
        T::AddCheck(check) => &check.name,
        T::AddForeignKey(key) => &key.name,
        T::AddUnique(key) => &key.name,
        _ => return None,
    };
    let drop = T::DropConstraint { name: constraint.clone()? };
    Some(Some(Alteration::Change(T::IfExists(drop.into()))))
}

/// Returns the statement that takes back the steps ahead of one that the rows of the table have
/// refused, or `None` if no statement can.
pub fn reverted(before: &Table, changes: &[Change]) -> Option<Ddl> {
    let earlier = &changes[..changes.iter().rposition(depends_on_rows).unwrap_or(0)];
    let inverses =
        earlier.iter().rev().map(|change| inverse(before, change)).collect::<Option<Vec<_>>>()?;
    let name = Name { text: before.name().to_owned(), position: None };
    Some(Ddl::AlterTable {
        name,
        if_exists: true,
        alterations: inverses.into_iter().flatten().collect(),
    })
}
