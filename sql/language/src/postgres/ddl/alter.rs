//! The clauses of `ALTER TABLE`.

use super::objects::new_name_in;
use super::{Planner, altered, check_exact, differs_in_case, has_column};
use crate::postgres::parse::{Alteration, Ddl, TypeName};
use crate::postgres::{enum_type, texts};
use tables::catalog::clauses::in_schema_of;
use tables::catalog::{Column, Index, Numbering, Table};
use tables::change::Expression;
use tables::change::edit::{Restatement, SequenceOption, TableEdit};
use tables::change::{Change, ColumnDefinition, Element, TableChange};
use tables::postgres::{BaseType, Declared, SqlState, quote_ident};
use tables::{Error, Result, Type};

impl Ddl {
    /// The statements to plan one after the other. `ALTER TABLE` drops first, but a `USING` can still read a
    /// dropped column. It adds foreign keys late, because another clause may add the key that they refer to.
    pub fn steps(&self) -> Vec<Ddl> {
        use {Alteration as A, TableChange as C};
        let Ddl::AlterTable { name, class, if_exists, alterations } = self else {
            return vec![self.clone()];
        };
        let mut steps = Vec::from_iter(alterations.iter().map(|clause| vec![clause.clone()]));
        let converts = alterations.iter().any(|clause| matches!(clause, A::Retype(_, Some(_))));
        steps.sort_by_key(|step| match step[0] {
            A::DropColumn { .. } if converts => -1,
            A::Retype(..) | A::Recode(_) => -2,
            A::DropColumn { .. }
            | A::DropConstraint { .. }
            | A::IfExists(_)
            | A::Change(
                C::SetDefault { default: None, .. }
                | C::SetNotNull { not_null: false, .. }
                | C::Edit(TableEdit::DropIdentity(_) | TableEdit::DropExpression(_)),
            ) => -3,
            A::Change(C::Rename { .. }) => 2,
            A::AddConstraint(C::AddForeignKey(_), _)
            | A::Change(C::Edit(TableEdit::Validate(_))) => 1,
            _ => 0,
        });
        steps.resize(steps.len().max(1), Vec::new());
        steps
            .into_iter()
            .map(|alterations| Ddl::AlterTable {
                name: name.clone(),
                class: *class,
                if_exists: *if_exists,
                alterations,
            })
            .collect()
    }
}

fn exact<'t>(table: &'t Table, name: &str) -> Result<&'t Column> {
    table
        .columns()
        .iter()
        .find(|column| column.name == name && !column.is_internal())
        .ok_or_else(|| Error::unknown_column(table.name(), name))
}

/// Whether a column changes between text and bytes, or between two lengths of a text.
fn is_recoding(old: &Column, new: &ColumnDefinition) -> bool {
    let is_plain = |declared: Option<Declared>| {
        declared.is_some_and(|of| {
            matches!(of.base, BaseType::Bytea | BaseType::Text | BaseType::Varchar)
        })
    };
    let is_array = |of: Type| matches!(of, Type::Array(_));
    is_plain(old.declared)
        && is_plain(new.declared)
        && old.declared != new.declared
        && old.has_collation_c == new.has_collation_c
        && is_array(old.data_type) == is_array(new.data_type)
}

/// The texts of a table that `edit` changes.
pub(super) fn restated(
    table: &Table,
    edit: impl Fn(&str) -> Result<String>,
) -> Result<Vec<Restatement>> {
    let mut all = Vec::new();
    for (old, zone) in table.definition().clone().texts_mut() {
        let new = edit(old)?;
        if new != *old {
            all.push(Restatement { old: old.clone(), new, zone: zone.clone() });
        }
    }
    Ok(all)
}

/// Whether an expression or the predicate of an index reads a column.
fn computes_with(table: &Table, index: &Index, column: &str) -> bool {
    let shape = table.definition().shape(index);
    let mut all = shape.parts.into_iter().filter_map(|part| part.expression).chain(shape.predicate);
    all.any(|text| texts::reads(&text, column))
}

impl Planner<'_> {
    pub(super) fn edit(&mut self, table: &Table, edit: TableEdit) {
        self.push(altered(table.name(), TableChange::Edit(edit)));
    }

    fn skip(&mut self, table: &Table, column: &str, why: &str) {
        self.plan
            .notices
            .push(format!("column \"{column}\" of relation \"{}\" {why}, skipping", table.name()));
    }

    fn require_values<'n>(&mut self, table: &Table, names: impl Iterator<Item = &'n String>) {
        names.for_each(|name| {
            self.push(altered(
                table.name(),
                TableChange::SetNotNull { name: name.clone(), not_null: true },
            ))
        });
    }

    pub(super) fn alter(&mut self, table: &Table, clause: Alteration) -> Result<()> {
        let is_rename = matches!(
            clause,
            Alteration::Change(
                TableChange::Rename { .. }
                    | TableChange::RenameColumn { .. }
                    | TableChange::Edit(TableEdit::SetSchema(_))
            )
        );
        if table.definition().materialized.is_some() && !is_rename {
            return Err(
                SqlState::WrongObjectType.error(format!("\"{}\" is not a table", table.name()))
            );
        }
        match clause {
            Alteration::Change(TableChange::Edit(edit)) => self.plan_edit(table, edit)?,
            // Before the name of a type, `synonym` is the name of a new column.
            Alteration::Change(TableChange::AddSynonym(name))
                if let Ok(declared) = enum_type(self.catalog, &name, self.path) =>
            {
                let column =
                    TypeName { declared, is_array: false, own: Some(name) }.column("synonym")?;
                self.change(table, TableChange::AddColumn { column, if_not_exists: false })?
            }
            Alteration::Change(change) => self.change(table, change)?,
            Alteration::UnlessColumn(name, _) if has_column(table, &name) => {
                self.skip(table, &name, "already exists")
            }
            Alteration::Owner(owner) => self.check_owner(table.name(), &owner)?,
            Alteration::Mention(name) if has_column(table, &name) => {}
            Alteration::Mention(name) => return Err(Error::unknown_column(table.name(), &name)),
            Alteration::UnlessColumn(_, clauses) => {
                clauses.into_iter().try_for_each(|clause| self.alter(table, clause))?
            }
            Alteration::AddConstraint(TableChange::AddForeignKey(key), clauses) => {
                self.add_foreign_key(table, key, clauses)?
            }
            Alteration::AddConstraint(mut change, clauses) => {
                if let TableChange::AddCheck(check) = &mut change {
                    self.settle_rule(table.columns(), None, &mut check.condition)?;
                }
                self.push(Change::AlterTable { name: table.name().to_owned(), change, clauses })
            }
            Alteration::AddPrimaryKey(key) => {
                check_exact(table, &key.columns)?;
                self.require_values(table, key.columns.iter());
                self.edit(table, TableEdit::SetKey(Some(key)));
            }
            Alteration::DropConstraint { name, if_exists, cascades } => {
                self.drop_constraint(table, name, if_exists, cascades)
            }
            Alteration::DropColumn { name, if_exists: true, .. } if !has_column(table, &name) => {
                self.skip(table, &name, "does not exist")
            }
            Alteration::DropColumn { name, cascades, .. } => {
                self.drop_column(table, &name, cascades)?
            }
            Alteration::Retype(column, using) => self.retype(table, column, using)?,
            Alteration::Recode(column) => self.recode(table, column)?,
            Alteration::RenameWithSynonym(to) => {
                let synonym = Some(table.name().to_owned());
                self.change(table, TableChange::Rename { to, synonym })?
            }
            Alteration::SetOptions(column, options) => {
                let name = table.name().to_owned();
                let element =
                    column.map_or(Element::Table(name.clone()), |of| Element::Column(name, of));
                self.push(Change::SetOptions(element, options))
            }
            Alteration::SetInterleave(parent, on_delete) => {
                let (table, parent) = (table.name().to_owned(), self.existing(&parent)?);
                self.push(Change::SetInterleave { table, parent, on_delete })
            }
            Alteration::SetNumberedDefault(column, mut default, sequence) => {
                self.free_default(table, &column)?;
                let sequence = self.named_sequence(&sequence)?;
                super::objects::qualify_sequence(&mut default, &sequence);
                let target = exact(table, &column)?;
                self.settle_rule(table.columns(), Some(target), &mut default)?;
                self.push(Change::SetNumberedDefault {
                    table: table.name().to_owned(),
                    column,
                    default,
                    sequence,
                });
            }
            Alteration::IfExists(TableEdit::DropIdentity(name))
                if matches!(exact(table, &name)?.numbering, None | Some(Numbering::Serial)) =>
            {
                self.skip(table, &name, "is not an identity column")
            }
            Alteration::IfExists(TableEdit::DropExpression(name))
                if exact(table, &name)?.generated.is_none() =>
            {
                self.skip(table, &name, "is not a stored generated column")
            }
            Alteration::IfExists(edit) => self.edit(table, edit),
        }
        Ok(())
    }

    fn change(&mut self, table: &Table, mut change: TableChange) -> Result<()> {
        match &mut change {
            TableChange::AddColumn { column, .. }
                if table.column(&column.name).is_ok() && !has_column(table, &column.name) =>
            {
                return Err(differs_in_case());
            }
            TableChange::AddColumn { column, .. } => {
                self.resolve_column(column)?;
                self.settle_column(table.columns(), column)?;
            }
            TableChange::RenameColumn { name, to } => {
                exact(table, name)?;
                let texts = restated(table, |text| texts::with_column(text, name, to))?;
                change = TableChange::Edit(TableEdit::RenameColumn {
                    name: name.clone(),
                    to: to.clone(),
                    texts,
                });
            }
            TableChange::SetDefault { name, default } => {
                self.free_default(table, name)?;
                if let Some(default) = default {
                    let target = exact(table, name)?;
                    self.settle_rule(table.columns(), Some(target), default)?;
                }
            }
            TableChange::SetSequence { name, sequence } => {
                self.free_default(table, name)?;
                *sequence = self.named_sequence(sequence)?;
            }
            TableChange::SetDeletion(Some((name, _))) | TableChange::SetNotNull { name, .. } => {
                check_exact(table, [&*name])?
            }
            TableChange::AddUnique(key) => check_exact(table, &key.columns)?,
            TableChange::Rename { to, .. }
            | TableChange::AddSynonym(to)
            | TableChange::DropSynonym(to) => *to = in_schema_of(table.name(), to),
            _ => {}
        }
        self.push(altered(table.name(), change));
        Ok(())
    }

    fn plan_edit(&mut self, table: &Table, mut edit: TableEdit) -> Result<()> {
        match &mut edit {
            TableEdit::SetSchema(to) => *to = new_name_in(self.catalog, to, table.name())?,
            TableEdit::Materialize { query, tables, .. } => {
                (*query, *tables) = self.stored_query(table.name(), query)?
            }
            TableEdit::Promote { index, is_primary: true } => {
                let key = table
                    .index(&in_schema_of(table.name(), index))
                    .map_or(&[][..], |index| index.indexed());
                self.require_values(
                    table,
                    key.iter().map(|position| &table.columns()[*position].name),
                );
            }
            TableEdit::AlterIdentity { column, numbering: None, options }
                if self.is_bit_reversed(table, column)
                    && options.iter().all(|option| {
                        matches!(option, SequenceOption::Min(None) | SequenceOption::Max(None))
                    }) =>
            {
                return Ok(()); // such a sequence has no bounds
            }
            // A dump gives a `serial` column its counter in this way.
            TableEdit::AlterIdentity { column, numbering: None, options }
                if (exact(table, column)?.numbering == Some(Numbering::Serial)
                    || self.is_bit_reversed(table, column))
                    && let [SequenceOption::Restart(start @ Some(_))] = options[..] =>
            {
                return self.change(
                    table,
                    TableChange::AlterIdentity { name: column.clone(), start, skip: None },
                );
            }
            TableEdit::AddIdentity { column, .. }
            | TableEdit::AlterIdentity { column, .. }
            | TableEdit::DropIdentity(column)
            | TableEdit::DropExpression(column) => check_exact(table, [&*column])?,
            _ => {}
        }
        self.edit(table, edit);
        Ok(())
    }

    /// Prepares a column for another default. The sequence of a `serial` column stays.
    fn free_default(&mut self, table: &Table, name: &str) -> Result<()> {
        let column = exact(table, name)?;
        if column.generated.is_some() {
            return Err(Error::syntax(format!("column \"{name}\" is a generated column")));
        }
        let own = column
            .sequence
            .filter(|_| column.numbering == Some(Numbering::Serial))
            .and_then(|id| self.catalog.named_sequence(self.catalog.objects.by_id(id)?));
        own.map_or(Ok(()), |own| self.named_sequence(&texts::with_schema(&own.name)).map(drop))
    }

    /// Changes a type as Cloud Spanner does: between text and bytes, the stored bytes stay.
    fn recode(&mut self, table: &Table, column: ColumnDefinition) -> Result<()> {
        if !is_recoding(exact(table, &column.name)?, &column) {
            return self.retype(table, column, None);
        }
        self.push(altered(table.name(), TableChange::SetType(column)));
        Ok(())
    }

    fn retype(
        &mut self,
        table: &Table,
        mut column: ColumnDefinition,
        using: Option<String>,
    ) -> Result<()> {
        self.resolve_column(&mut column)?;
        let old = exact(table, &column.name)?;
        if using.is_none() && self.is_strict() && is_recoding(old, &column) {
            return self.recode(table, column);
        }
        super::indexes::check_types_kept(table, old.id, &column)?;
        if using.is_none()
            && old.has_collation_c == column.has_collation_c
            && old.data_type.same_kind(&column.data_type)
            && column
                .declared
                .zip(old.declared)
                .is_some_and(|(new, old)| new == old || new.includes(old))
        {
            if column.declared != old.declared {
                self.push(altered(table.name(), TableChange::SetType(column)));
            }
            return Ok(());
        }

        // A table knows only the enums of its columns, so the default must stop naming this one.
        let leaves_enum = old.declared.and_then(|declared| declared.as_enum()).is_some()
            && column.declared.is_some_and(|declared| declared.base.facts().category == 'S');
        let default = old.default.as_ref().filter(|_| leaves_enum).map(|default| Expression {
            text: texts::with_types(&default.text, |_| Some("text".into())),
            zone: default.zone.clone(),
            columns: Vec::new(),
        });
        let set = |default| {
            altered(table.name(), TableChange::SetDefault { name: old.name.clone(), default })
        };
        self.plan.changes.extend(default.is_some().then(|| set(None)));
        let default = default.or(self.default_for_type(table, old, &column)?);
        self.edit(
            table,
            TableEdit::Retype {
                using: using.unwrap_or(quote_ident(&column.name)),
                column: column.into(),
            },
        );
        self.plan.changes.extend(default.map(|default| set(Some(default))));
        Ok(())
    }

    pub(super) fn is_strict(&self) -> bool {
        self.catalog.is_strict() || self.formulas.is_always_strict()
    }

    fn drop_constraint(&mut self, table: &Table, name: String, if_exists: bool, cascades: bool) {
        let definition = table.definition();
        // Cloud Spanner finds a constraint in any letter case.
        let own = definition.foreign_keys.iter().map(|key| &key.name);
        let own = own.chain(definition.checks.iter().map(|check| &check.name));
        let similar = own.filter(|own| self.is_strict() && own.eq_ignore_ascii_case(&name));
        let name = similar.min_by_key(|own| **own != name).cloned().unwrap_or(name);
        if definition.key_name.as_ref() == Some(&name) {
            let is_key = |ids: &[u32]| {
                ids.len() == definition.key.len()
                    && definition.key.iter().all(|part| ids.contains(&part.column))
            };
            self.drop_references(table, |key| cascades && is_key(&key.referenced));
            return self.edit(table, TableEdit::SetKey(None));
        }
        if cascades {
            self.release(&in_schema_of(table.name(), &name));
        }
        let change = TableChange::DropConstraint { name };
        self.push(altered(
            table.name(),
            if if_exists { TableChange::IfExists(change.into()) } else { change },
        ));
    }

    /// Drops a column with the table's own constraints and indexes that use it.
    pub(super) fn drop_column(&mut self, table: &Table, name: &str, cascades: bool) -> Result<()> {
        let (definition, id) = (table.definition(), exact(table, name)?.id);
        if cascades {
            self.drop_dependents(table, id)?;
            let mut generated = table.columns().iter().filter(|other| {
                !other.is_internal() && other.generated.iter().any(|of| of.uses.contains(&id))
            });
            generated.try_for_each(|other| self.drop_column(table, &other.name, true))?;
        }
        let checks = definition
            .checks
            .iter()
            .filter(|check| check.formula.uses.contains(&id))
            .map(|check| &check.name);
        let keys = definition
            .foreign_keys
            .iter()
            .filter(|key| key.columns.contains(&id))
            .map(|key| &key.name);
        let primary = definition
            .key_name
            .iter()
            .filter(|_| definition.key.iter().any(|part| part.column == id));
        checks
            .chain(keys)
            .chain(primary)
            .for_each(|name| self.drop_constraint(table, name.clone(), false, false));
        for index in table
            .declared_indexes()
            .map(|index| index.definition())
            .filter(|index| !index.is_managed)
        {
            if index.key.iter().any(|part| part.column == id)
                || index.storing.contains(&id)
                || computes_with(table, index, name)
            {
                self.drop_one(&index.name, &[], false)?;
            }
        }
        self.push(altered(table.name(), TableChange::DropColumn { name: name.to_owned() }));
        Ok(())
    }
}
