//! Changes of sequences and enums, renames of objects, and comments.

use super::alter::restated;
use super::{PUBLIC_COMMENT, PUBLIC_DROPPED, Planner, altered, check_exact, has_schema, new_name};
use crate::postgres::parse::{Alteration, LabelChange, ObjectClass};
use crate::postgres::texts::with_sequence;
use crate::postgres::texts::{with_schema, with_types};
use crate::postgres::{PUBLIC, enum_type, meanings, sequence};
use tables::catalog::clauses::in_schema_of;
use tables::catalog::object::SETTING;
use tables::catalog::{Catalog, Column, Dialect, SYSTEM_ROLES, Table};
use tables::change::edit::{ObjectEdit, Part, SequenceOption, TableEdit};
use tables::change::{Change, Element, Expression, Skip, TableChange};
use tables::postgres::{SqlState, quote_ident};
use tables::{Error, Result, Type};

/// The change that sets or removes a setting of the database.
pub fn setting(name: &str, value: Option<String>) -> Change {
    Change::SetOptions(Element::Database, vec![(format!("{SETTING}{name}"), value)])
}

fn short(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// Writes the schema of its sequence into a default, because a dump loads without a search path.
pub(super) fn qualify_sequence(default: &mut Expression, sequence: &str) {
    let literal = Dialect::Postgres.string(&tables::postgres::quote_path(sequence));
    if sequence.contains('.')
        && let Some(text) = with_sequence(&default.text, &literal)
    {
        default.text = text;
    }
}

/// The full name of an element after `SET SCHEMA`.
pub(super) fn new_name_in(catalog: &Catalog, schema: &str, name: &str) -> Result<String> {
    new_name(catalog, &format!("{schema}.{}", short(name)), &[])
}

fn columns_of<'c>(
    catalog: &'c Catalog,
    name: &'c str,
) -> impl Iterator<Item = (&'c Table, &'c Column)> {
    let all = catalog
        .tables()
        .flat_map(|table| table.columns().iter().map(move |column| (&**table, column)));
    all.filter(move |(_, column)| {
        column.declared.and_then(|of| of.as_enum()).is_some_and(|of| of.name == name)
    })
}

impl<'p> Planner<'p> {
    /// The table of an index, or of a primary key.
    fn indexed(&self, name: &str) -> Option<&'p Table> {
        let has_key = |table: &Table| {
            table.definition().key_name.iter().any(|key| in_schema_of(table.name(), key) == name)
        };
        let found = self
            .catalog
            .table_of_index(name)
            .filter(|table| table.index(name).is_some_and(|index| index.name() == name));
        found.or_else(|| self.catalog.tables().find(|table| has_key(table))).map(|table| &**table)
    }

    /// Like [`existing`](Self::existing), and also finds primary keys and the sequences of columns.
    pub(super) fn any_relation(&self, written: &str) -> Result<String> {
        let found = self
            .existing(written)
            .or_else(|_| sequence(self.catalog, written, self.path).map(|of| of.name));
        found.or_else(|error| {
            meanings(self.catalog, written, self.path)
                .into_iter()
                .find(|name| self.indexed(name).is_some())
                .ok_or(error)
        })
    }

    /// The full name of a sequence. That of a column first gets this name in the catalog.
    pub(super) fn named_sequence(&mut self, written: &str) -> Result<String> {
        let found = sequence(self.catalog, written, self.path)?;
        if found.object.is_unnamed() {
            self.push(Change::Edit(found.name.clone(), ObjectEdit::Sequence(Vec::new())));
        }
        Ok(found.name)
    }

    pub(super) fn with_owner(
        &self,
        mut options: Vec<SequenceOption>,
    ) -> Result<Vec<SequenceOption>> {
        for option in &mut options {
            if let SequenceOption::OwnedBy(Some((table, _))) = option {
                *table = self.existing(table)?;
            }
        }
        Ok(options)
    }

    pub(super) fn alter_sequence(
        &mut self,
        written: &str,
        options: Vec<SequenceOption>,
        skip: Option<Skip>,
    ) -> Result<()> {
        let found = sequence(self.catalog, written, self.path)?;
        // A bit-reversed sequence has no declared start besides that of its counter.
        let start = match options[..] {
            [SequenceOption::Restart(start)] if !found.object.ascends => start,
            _ => None,
        };
        match found.owner.filter(|_| found.object.is_unnamed()) {
            _ if start.is_none() && skip.is_none() => {}
            Some((table, column)) => self.push(altered(
                table.name(),
                TableChange::AlterIdentity { name: column.name.clone(), start, skip },
            )),
            None => self.push(Change::AlterSequence {
                name: found.name.clone(),
                start,
                skip,
                if_exists: false,
            }),
        }
        if start.is_none() && !options.is_empty() {
            self.push(Change::Edit(found.name, ObjectEdit::Sequence(self.with_owner(options)?)));
        }
        Ok(())
    }

    /// Objects have no owners. That only withholds rights, except from a view: PostgreSQL reads its tables
    /// with the rights of its owner, and Meridian with all rights.
    pub(super) fn check_owner(&self, name: &str, owner: &str) -> Result<()> {
        let view = self.catalog.objects.find(name).and_then(|object| object.view());
        let has_all_rights = view.is_some_and(|view| view.is_definer)
            || self.class_of(name) == ObjectClass::MaterializedView;
        let is_role = self.catalog.objects.role(owner).is_some()
            || SYSTEM_ROLES.contains(&owner)
            || owner.starts_with("pg_");
        if !has_all_rights || !is_role {
            return Ok(());
        }
        let message = format!("view \"{name}\" cannot run with the rights of role \"{owner}\"");
        Err(Error::unsupported(message).with_hint(
            "A view has all rights, or with SQL SECURITY INVOKER those of its reader. \
             pg_dump --no-owner leaves this statement out.",
        ))
    }

    /// Gives an index, a view, a sequence or a type another name or schema.
    pub(super) fn alter_object(&mut self, name: &str, clause: Alteration) -> Result<()> {
        let to = match (clause, self.indexed(name), self.class_of(name)) {
            (Alteration::Change(TableChange::Rename { to, .. }), Some(table), _) => {
                self.edit(table, TableEdit::RenamePart { name: short(name).to_owned(), to });
                return Ok(());
            }
            (.., ObjectClass::Stream)
            | (
                Alteration::Change(
                    TableChange::Edit(TableEdit::SetSchema(_)) | TableChange::RenameColumn { .. },
                ),
                _,
                ObjectClass::View,
            ) => {
                return Err(Error::unsupported(format!(
                    "this change of \"{name}\" is not supported"
                )));
            }
            (Alteration::Change(TableChange::Rename { to, .. }), ..) => in_schema_of(name, &to),
            (Alteration::Change(TableChange::Edit(TableEdit::SetSchema(schema))), None, _) => {
                new_name_in(self.catalog, &schema, name)?
            }
            _ => return Err(SqlState::WrongObjectType.error(format!("\"{name}\" is not a table"))),
        };
        let renamed = |text: &str| {
            Ok(with_types(text, |written| {
                (written == short(name) || written == with_schema(name)).then(|| to.clone())
            }))
        };
        let texts = columns_of(self.catalog, name)
            .map(|(table, _)| restated(table, renamed))
            .collect::<Result<Vec<_>>>()?
            .concat();
        self.push(Change::Edit(name.to_owned(), ObjectEdit::Rename { to: to.clone(), texts }));
        self.follow_sequence(name, &to);
        Ok(())
    }

    /// Gives the defaults that compute with a sequence its new name.
    fn follow_sequence(&mut self, name: &str, to: &str) {
        let Some(id) = self.catalog.objects.find(name).map(|object| object.id) else { return };
        let literal = Dialect::Postgres.string(&tables::postgres::quote_path(to));
        for table in self.catalog.tables() {
            for column in table.columns().iter().filter(|column| column.sequence == Some(id)) {
                let Some(old) = &column.default else { continue };
                let Some(text) = with_sequence(&old.text, &literal) else { continue };
                let default = Expression { zone: old.zone.clone(), ..Expression::new(text) };
                self.push(Change::SetNumberedDefault {
                    table: table.name().to_owned(),
                    column: column.name.clone(),
                    default,
                    sequence: to.to_owned(),
                });
            }
        }
    }

    pub(super) fn alter_type(&mut self, written: &str, change: LabelChange) -> Result<()> {
        let of = enum_type(self.catalog, written, self.path)?
            .as_enum()
            .ok_or_else(|| Error::internal("an enum has labels"))?;
        let (mut labels, rank) = (of.labels.clone(), |label: &str| {
            of.rank(label).map_err(|error| error.with_state(SqlState::InvalidParameterValue))
        });
        let set = |labels: &[String]| {
            Change::Edit(of.name.clone(), ObjectEdit::SetLabels(labels.to_vec()))
        };
        match change {
            LabelChange::Add { label, if_not_exists: true, .. } if labels.contains(&label) => {
                self.plan.notices.push(format!("enum label \"{label}\" already exists, skipping"));
                return Ok(());
            }
            LabelChange::Add { label, beside: None, .. } => labels.push(label),
            LabelChange::Add { label, beside: Some((other, follows)), .. } => {
                labels.insert(rank(&other)? + usize::from(follows), label)
            }
            // The type has both labels while the rows change.
            LabelChange::Rename(old, new) => {
                labels.insert(rank(&old)? + 1, new.clone());
                self.push(set(&labels));
                self.relabel(&of.name, [&old, &new])?;
                labels.remove(rank(&old)?);
            }
        }
        self.push(set(&labels));
        Ok(())
    }

    fn relabel(&mut self, own: &str, labels: [&str; 2]) -> Result<()> {
        let [old, new] = labels.map(|label| Dialect::Postgres.string(label));
        for (table, column) in
            columns_of(self.catalog, own).filter(|(_, column)| column.generated.is_none())
        {
            let (name, is_array) =
                (quote_ident(&column.name), matches!(column.data_type, Type::Array(_)));
            let using = if is_array {
                format!("array_replace({name}, {old}, {new})")
            } else {
                format!("CASE {name} WHEN {old} THEN {new} ELSE {name} END")
            };
            self.edit(table, TableEdit::Relabel { column: column.name.clone(), using });
            if let Some(default) = &column.default {
                let text = crate::postgres::texts::with_string(&default.text, labels[0], &new)?;
                self.push(altered(
                    table.name(),
                    TableChange::SetDefault {
                        name: column.name.clone(),
                        default: Some(Expression {
                            zone: default.zone.clone(),
                            ..Expression::new(text)
                        }),
                    },
                ));
            }
        }
        Ok(())
    }

    pub(super) fn comment(
        &mut self,
        class: ObjectClass,
        written: &str,
        part: Part,
        text: Option<String>,
    ) -> Result<()> {
        let name = match class {
            ObjectClass::Schema if written == PUBLIC => {
                self.push(setting(PUBLIC_COMMENT, text));
                return Ok(());
            }
            ObjectClass::Schema if has_schema(self.catalog, written) => written.to_owned(),
            ObjectClass::Schema => {
                return Err(SqlState::InvalidSchemaName
                    .error(format!("schema \"{written}\" does not exist")));
            }
            _ => self.any_relation(written)?,
        };
        match (self.catalog.find(&name), class) {
            (Some(table), ObjectClass::Table | ObjectClass::MaterializedView) => {
                if let Part::Column(column) = &part {
                    check_exact(table, [column])?;
                }
                self.edit(table, TableEdit::Comment(part, text));
            }
            (_, ObjectClass::Index) if let Some(table) = self.indexed(&name) => {
                self.edit(table, TableEdit::Comment(Part::Index(short(&name).to_owned()), text))
            }
            _ if part != Part::Table => {
                return Err(Error::unsupported("a comment on a part of a view is not supported"));
            }
            _ if self.class_of(&name) == class => {
                self.push(Change::Edit(name, ObjectEdit::Comment(text)))
            }
            _ => {
                return Err(SqlState::WrongObjectType
                    .error(format!("\"{written}\" is another kind of object")));
            }
        }
        Ok(())
    }

    pub(super) fn drop_public(&mut self, cascades: bool) -> Result<()> {
        let objects = self.catalog.objects.iter().filter(|of| {
            (of.element().is_some() || of.declared().is_some())
                && !of.is_schema()
                && of.owning_table().is_none()
        });
        let names = self
            .catalog
            .tables()
            .map(|table| table.name())
            .chain(objects.map(|object| &object.name[..]));
        for name in names.filter(|name| !name.contains('.')) {
            if !cascades {
                return Err(SqlState::DependentObjectsStillExist
                    .error(format!("cannot drop schema public: it contains \"{name}\"")));
            }
            self.drop_one(name, &[], true)?;
        }
        self.push(setting(PUBLIC_DROPPED, Some("on".into())));
        Ok(())
    }
}
