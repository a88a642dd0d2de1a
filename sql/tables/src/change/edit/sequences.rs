//! The options and names of sequences, and identity columns (G39).

use super::SequenceOption;
use crate::catalog::clauses::{Counting, in_schema_of};
use crate::catalog::{Column, Definition, Numbering, Object, ObjectKind, Sequence};
use crate::change::Draft;
use crate::change::alter::column;
use crate::error::{Error, Result, SqlState};
use crate::value::Type;

fn identity_column(table: &Definition, name: &str) -> Result<usize> {
    let position = column(table, name)?;
    let is_identity =
        matches!(table.columns[position].numbering, Some(Numbering::Always | Numbering::ByDefault));
    is_identity
        .then_some(position)
        .ok_or_else(|| Error::schema(format!("column \"{name}\" is not an identity column")))
}

fn check(counting: &Counting, next: Option<u64>, is_new: bool) -> Result<()> {
    let range = counting.min..=counting.greatest();
    let fits = |value: u64| i64::try_from(value).is_ok_and(|value| range.contains(&value));
    let has_type =
        [range.start(), range.end()].iter().all(|end| counting.base.check_int(**end).is_ok());
    // A dump creates an exhausted sequence with a counter one step beyond its end.
    let restarts = next
        .is_none_or(|next| fits(next) || is_new && fits(next.saturating_sub(counting.increment)));
    if has_type && range.start() < range.end() && fits(counting.start) && restarts {
        return Ok(());
    }
    Err(SqlState::InvalidParameterValue.error(
        "the sequence's start must lie between MINVALUE and MAXVALUE, and those within its type",
    ))
}

impl Draft<'_> {
    /// Stores a changed object. A sequence keeps its counter.
    pub(super) fn amend(&mut self, object: Object) {
        if !self.objects.contains_key(&object.id) {
            self.continued.insert(object.id);
        }
        self.objects.insert(object.id, Some(object));
    }

    /// Gives the sequences of a table's columns the names that clients know. That of a `serial`
    /// column becomes an ordinary one, which the column owns.
    pub(in crate::change) fn name_sequences(&mut self, table: &mut Definition) {
        for position in 0..table.columns.len() {
            let Some(mut object) =
                self.identity_of(&table.columns[position]).filter(|of| of.is_unnamed()).cloned()
            else {
                continue;
            };
            let Some(known) = object.known_name(Some(table)) else { continue };
            object.name = self.unused(&known);
            let column = &mut table.columns[position];
            if column.numbering == Some(Numbering::Serial) {
                object.counting = Some(Counting {
                    owner: Some((table.id, column.id)),
                    ..Counting::of(&object, Some(column))
                });
                if let ObjectKind::Sequence(sequence) = &mut object.kind {
                    sequence.identity_of = None;
                }
                column.numbering = None;
            }
            self.amend(object);
        }
    }

    fn unused(&self, name: &str) -> String {
        let (mut free, mut number) = (name.to_owned(), 0);
        while self.check_free(&free).is_err() {
            number += 1;
            free = format!("{name}{number}");
        }
        free
    }

    /// Completes the new sequence of a column. A renamed table may have left its default name taken.
    pub(in crate::change) fn complete_identity(
        &mut self,
        table: &mut Definition,
        position: usize,
        options: &[SequenceOption],
    ) -> Result<()> {
        let column = &table.columns[position];
        let Some(object) = self.identity_of(column).filter(|_| column.numbering.is_some()).cloned()
        else {
            return Ok(());
        };
        if column.data_type != Type::Int64 {
            return Err(SqlState::InvalidParameterValue
                .error("identity column type must be smallint, integer, or bigint"));
        }
        let is_taken =
            object.known_name(Some(table)).is_some_and(|name| self.check_free(&name).is_err());
        self.set_counting(object, Some((table, column)), options)?;
        if is_taken {
            self.name_sequences(table);
        }
        Ok(())
    }

    /// Finds an object by the name that clients know, and gives it that name if `names` is true.
    pub(in crate::change) fn known_object(&mut self, name: &str, names: bool) -> Result<Object> {
        if let Some(object) = self.object(name) {
            return Ok(object.clone());
        }
        let owned = self
            .all_objects()
            .filter_map(|object| Some((object, self.by_id(object.owning_table()?)?)));
        let found = owned
            .filter(|(object, table)| object.known_name(Some(table)).as_deref() == Some(name))
            .last();
        let (object, mut table) = found
            .map(|(object, table)| (object.clone(), table.clone()))
            .ok_or_else(|| Error::unknown_object("sequence", name))?;
        if !names {
            return Ok(object);
        }
        self.name_sequences(&mut table);
        self.set(table);
        Ok(self.object_by_id(object.id).cloned().unwrap_or(object))
    }

    /// Applies options. `owner` is the column that has created the sequence.
    pub(in crate::change) fn set_counting(
        &mut self,
        mut object: Object,
        owner: Option<(&Definition, &Column)>,
        options: &[SequenceOption],
    ) -> Result<()> {
        use SequenceOption as O;
        let (mut counting, mut restart) =
            (Counting::of(&object, owner.map(|(_, column)| column)), None);
        if options.is_empty() {
            return check(&counting, None, false);
        }
        for option in options {
            match option {
                O::Restart(at) => restart = Some(*at),
                O::Start(start) => counting.start = *start,
                O::Name(name) if let Some((table, _)) = owner => {
                    object.name = in_schema_of(&table.name, name);
                    self.check_free(&object.name)?;
                }
                O::OwnedBy(column) if owner.is_none() => {
                    counting.owner = column
                        .as_ref()
                        .map(|(table, name)| self.owner(&object, table, name))
                        .transpose()?
                }
                O::Name(_) | O::OwnedBy(_) => {
                    return Err(Error::unsupported(
                        "this sequence cannot get another owner or name",
                    ));
                }
                O::Min(None) | O::Max(None) if !object.ascends => {}
                _ if !object.ascends => {
                    return Err(Error::unsupported(
                        "this option is not supported for a bit-reversed sequence",
                    ));
                }
                O::As(base) => counting.base = *base,
                O::Increment(step) => counting.increment = *step,
                O::Min(min) => counting.min = min.unwrap_or(1),
                O::Max(max) => counting.max = *max,
            }
        }
        let restart = restart.map(|at| at.unwrap_or(counting.start));
        check(&counting, restart, self.catalog.objects.by_id(object.id).is_none())?;
        counting.restarts += u64::from(restart.is_some());
        // The sequence of a column follows its type, which the column checks itself.
        object.counting = Some(if owner.is_some() {
            Counting { base: crate::value::BaseType::Int8, ..counting }
        } else {
            counting
        });
        let name = object.name.clone();
        self.amend(object);
        self.alter_sequence(&name, restart, None)
    }

    fn owner(&self, sequence: &Object, table: &str, name: &str) -> Result<(u32, u32)> {
        let table = self.table(table)?;
        if in_schema_of(&table.name, "") != in_schema_of(&sequence.name, "") {
            return Err(Error::schema("sequence must be in same schema as table it is linked to"));
        }
        Ok((table.id, table.columns[column(table, name)?].id))
    }

    pub(super) fn add_identity(
        &mut self,
        table: &mut Definition,
        name: &str,
        numbering: Numbering,
        options: &[SequenceOption],
    ) -> Result<()> {
        let position = column(table, name)?;
        let column = &mut table.columns[position];
        if !column.not_null
            || column.sequence.is_some()
            || column.default.is_some()
            || column.generated.is_some()
        {
            return Err(Error::schema(format!(
                "column \"{name}\" must be NOT NULL and have no default before it gets an identity"
            )));
        }
        column.sequence =
            Some(self.identity(table.id, &Sequence { start: 1, ..Sequence::default() }, true));
        column.numbering = Some(numbering);
        self.complete_identity(
            table,
            position,
            &[&[SequenceOption::Restart(None)], options].concat(),
        )
    }

    pub(super) fn alter_identity(
        &mut self,
        table: &mut Definition,
        name: &str,
        numbering: Option<Numbering>,
        options: &[SequenceOption],
    ) -> Result<()> {
        let position = identity_column(table, name)?;
        table.columns[position].numbering = numbering.or(table.columns[position].numbering);
        let column = &table.columns[position];
        self.identity_of(column)
            .cloned()
            .map_or(Ok(()), |object| self.set_counting(object, Some((table, column)), options))
    }

    pub(super) fn drop_identity(&mut self, table: &mut Definition, name: &str) -> Result<()> {
        let position = identity_column(table, name)?;
        let column = &mut table.columns[position];
        (column.sequence, column.numbering) = (None, None);
        self.drop_identities(table.id, Some(table));
        Ok(())
    }

    /// Refuses a draft in which a column has lost the sequence that another column owned.
    pub(in crate::change) fn check_sequences_kept(&self) -> Result<()> {
        let mut dropped = self.objects.iter().filter(|(_, object)| object.is_none());
        let Some(user) = dropped.find_map(|(id, _)| self.numbered_by(*id)) else { return Ok(()) };
        Err(SqlState::DependentObjectsStillExist
            .error(format!("cannot drop a sequence with its owner: {user} uses it")))
    }
}
