//! `ALTER TABLE`.

use super::ddl::ObjectClass;
use super::lexer::Kind;
use super::tables::Constraint;
use super::{Alteration, Ddl, Parser};
use tables::Result;
use tables::catalog::OnDelete;
use tables::change::edit::{SequenceOption, TableEdit};
use tables::change::{Change, Clauses, Skip, TableChange};

fn edit(edit: TableEdit) -> Alteration {
    Alteration::Change(TableChange::Edit(edit))
}

/// The clauses run one after the other, but each `USING` must see the old values.
fn reads_converted(clauses: &[Alteration]) -> bool {
    let mut converted: Vec<&str> = Vec::new();
    clauses.iter().any(|clause| {
        let Alteration::Retype(column, using) = clause else { return false };
        let values = using.iter().flat_map(|text| super::expression(text));
        let mut columns =
            values.flat_map(|value| super::tables::expression(&value, String::new()).columns);
        let reads = columns.any(|name| converted.contains(&&name[..]));
        converted.push(&column.name);
        reads
    })
}

impl Parser<'_> {
    pub(super) fn alter_table(&mut self, class: Option<ObjectClass>) -> Result<Ddl> {
        let if_exists = self.eat("if exists");
        self.eat("only");
        let name = self.name()?;
        if self.is("rename to")
            && [self.word_at(3), self.word_at(4)] == [",", "alter"]
            && self.word_at(5) == "table"
        {
            return self.renames(name.text);
        }
        let alterations = self.list(Self::alteration)?.concat();
        if reads_converted(&alterations) {
            return Err(self.refusal("USING with a column that an earlier clause converts"));
        }
        Ok(Ddl::AlterTable { name, class, if_exists, alterations })
    }

    /// `RENAME TO b, ALTER TABLE c RENAME TO d`, which renames all tables at once.
    fn renames(&mut self, first: String) -> Result<Ddl> {
        let (mut pairs, mut next) = (Vec::new(), Some(first));
        while let Some(name) = next {
            pairs.push((name, self.expect("rename to").and_then(|()| self.word())?));
            next = self.clause(", alter table", Self::name)?.map(|name| name.text);
        }
        Ok(Ddl::Spanner(Change::RenameTables(pairs)))
    }

    /// The clauses that only Cloud Spanner has.
    fn spanner_alteration(&mut self) -> Result<Option<Alteration>> {
        // A column can have the name `synonym`, and then its type or the end of the clause follows.
        let names_synonym = self.word_at(1) == "synonym"
            && matches!(self.ahead(2).kind, Kind::Word | Kind::Quoted)
            && (self.ahead(3).kind == Kind::End || self.word_at(3) == ";")
            && !super::is_among("cascade restrict serial bigserial smallserial", self.word_at(2))
            && !super::is_among("serial2 serial4 serial8", self.word_at(2))
            && super::type_name(self.word_at(2)).ok().is_none_or(|name| name.own.is_some());
        Ok(Some(match () {
            _ if names_synonym && self.eat("add synonym") => {
                Alteration::Change(TableChange::AddSynonym(self.word()?))
            }
            _ if names_synonym && self.eat("drop synonym") => {
                Alteration::Change(TableChange::DropSynonym(self.word()?))
            }
            _ if self.eat("rename with synonym to") => Alteration::RenameWithSynonym(self.word()?),
            _ if self.sets_tuning() => Alteration::SetOptions(None, self.tuning()?),
            _ if self.eat("set interleave in") => {
                let (has_rule, parent) = (self.eat("parent"), self.name()?.text);
                let action =
                    has_rule.then(|| self.clause("on delete", Self::action)).transpose()?;
                let action = action.map(|action| action.unwrap_or(OnDelete::NoAction));
                Alteration::SetInterleave(parent, action)
            }
            _ => return Ok(None),
        }))
    }

    pub(super) fn alteration(&mut self) -> Result<Vec<Alteration>> {
        if let Some(clause) = self.spanner_alteration()? {
            return Ok(vec![clause]);
        }
        // A column can have the name `ttl`, also with the type `interval`.
        let has_span = self.word_at(2) == "interval" && self.ahead(3).kind == Kind::String;
        let change = if let Some(edit) = self.table_edit()? {
            TableChange::Edit(edit)
        } else if has_span && (self.eat("add ttl") || self.eat("alter ttl")) {
            TableChange::SetDeletion(Some(self.time_to_live()?))
        } else if self.eat("drop ttl") {
            TableChange::SetDeletion(None)
        } else if self.eat("set on delete") {
            TableChange::SetOnDelete(self.action()?)
        } else if self.eat("add") {
            return self.promotion()?.map_or_else(|| self.addition(), Ok);
        } else if self.eat("drop constraint") {
            let (if_exists, name) = (self.eat("if exists"), self.word()?);
            return Ok(vec![Alteration::DropConstraint {
                name,
                if_exists,
                cascades: self.cascades(),
            }]);
        } else if self.eat("drop") {
            self.eat("column");
            return Ok(vec![Alteration::DropColumn {
                if_exists: self.eat("if exists"),
                name: self.word()?,
                cascades: self.cascades(),
            }]);
        } else if self.storage_option()? {
            return Ok(Vec::new());
        } else if self.eat("alter") {
            self.eat("column");
            let (start, column) = (self.at, self.word()?);
            if self.storage_option()? {
                return Ok(vec![Alteration::Mention(column)]);
            }
            self.at = start;
            return Ok(vec![self.column_change()?]);
        } else if self.eat("rename to") {
            let to = self.word()?;
            if to.contains('.') {
                return Err(self.refusal("a dot in the name of a table"));
            }
            TableChange::Rename { to, synonym: None }
        } else if self.eat("rename") {
            self.eat("column");
            TableChange::RenameColumn {
                name: self.word()?,
                to: self.expect("to").and_then(|()| self.word())?,
            }
        } else if self.eat("owner to") {
            return self.label().map(|owner| vec![Alteration::Owner(owner.value)]);
        } else if self.token().kind == Kind::Word {
            return Err(self.refusal(
                &format!("ALTER TABLE … {} {}", self.word_at(0), self.word_at(1)).to_uppercase(),
            ));
        } else {
            return Err(self.unexpected());
        };
        Ok(vec![Alteration::Change(change)])
    }

    /// Skips a clause that tunes PostgreSQL's storage or statistics. No result depends on it.
    fn storage_option(&mut self) -> Result<bool> {
        let start = self.at;
        if (self.is("set (") || self.is("reset (")) && self.eat_any("set reset") {
            self.skip_parameters()?;
        } else if self.eat("set statistics") {
            self.integer()?;
        } else if self.eat("set storage") || self.eat("set compression") {
            self.label()?;
        } else if !self.eat("set unlogged") {
            self.eat("set logged");
        }
        self.note_foreign(self.at > start, "storage parameters", "leave them out");
        Ok(self.at > start)
    }

    fn addition(&mut self) -> Result<Vec<Alteration>> {
        let (mut all, mut constraints) = (Vec::new(), Vec::from_iter(self.constraint(None)?));
        if constraints.is_empty() {
            self.eat("column");
            let if_not_exists = self.eat("if not exists");
            all.push(Alteration::Change(TableChange::AddColumn {
                column: self.column(&mut constraints)?,
                if_not_exists,
            }));
        }
        let clauses = Clauses {
            is_unproven: matches!(
                constraints[..],
                [Constraint::Check(_) | Constraint::ForeignKey(..)]
            ) && self.eat("not valid"),
            ..Clauses::default()
        };
        all.extend(constraints.into_iter().map(|constraint| match constraint {
            Constraint::PrimaryKey(key) => Alteration::AddPrimaryKey(key),
            Constraint::Unique(key) => Alteration::Change(TableChange::AddUnique(key)),
            Constraint::Options(column, options) => Alteration::SetOptions(Some(column), options),
            Constraint::Check(check) => {
                Alteration::AddConstraint(TableChange::AddCheck(check), clauses.clone())
            }
            Constraint::ForeignKey(key, conduct) => {
                let restricts = Vec::from_iter((conduct != Default::default()).then_some(conduct));
                Alteration::AddConstraint(
                    TableChange::AddForeignKey(key),
                    Clauses { restricts, ..clauses.clone() },
                )
            }
        }));
        if let Alteration::Change(TableChange::AddColumn { column, if_not_exists: true }) = &all[0]
        {
            return Ok(vec![Alteration::UnlessColumn(column.name.clone(), all)]);
        }
        Ok(all)
    }

    /// The clauses that change a constraint, or the table's kind or schema.
    fn table_edit(&mut self) -> Result<Option<TableEdit>> {
        Ok(Some(match () {
            _ if self.eat("rename constraint") => TableEdit::RenamePart {
                name: self.word()?,
                to: self.expect("to").and_then(|()| self.word())?,
            },
            _ if self.eat("validate constraint") => TableEdit::Validate(self.word()?),
            _ if self.eat("alter constraint") => {
                TableEdit::SetDeferral(self.word()?, self.deferral()?)
            }
            _ if self.eat("set schema") => TableEdit::SetSchema(self.word()?),
            _ if self.eat("set materialized as") => TableEdit::Materialize {
                query: self.with_text(Self::query)?.1,
                tables: Vec::new(),
                is_populated: self.has_data(),
            },
            _ => return Ok(None),
        }))
    }

    /// `ADD CONSTRAINT … USING INDEX`, if that comes next.
    fn promotion(&mut self) -> Result<Option<Vec<Alteration>>> {
        let start = self.at;
        let (to, is_primary) =
            (self.clause("constraint", Self::word)?, self.eat("primary key using index"));
        if !is_primary && !self.eat("unique using index") {
            self.at = start;
            return Ok(None);
        }
        let name = self.word()?;
        let promote = TableEdit::Promote { index: name.clone(), is_primary };
        let rename = to.filter(|to| *to != name).map(|to| TableEdit::RenamePart { name, to });
        self.refuse("deferrable")
            .map(|()| Some([promote].into_iter().chain(rename).map(edit).collect()))
    }

    fn column_change(&mut self) -> Result<Alteration> {
        let name = self.word()?;
        let change = match () {
            _ if self.eat("type") || self.eat("set data type") => {
                let mut column = self.type_name()?.column(&name)?;
                column.has_collation_c = self.collation()?;
                if self.widened.is_some() && !self.is("using") {
                    return Ok(Alteration::Recode(column));
                }
                return Ok(Alteration::Retype(
                    column,
                    self.clause("using", |parser| parser.with_text(Self::expr))?
                        .map(|(_, text)| text),
                ));
            }
            _ if self.eat("set default") => match self.default(Self::expr)? {
                (Some(default), Some(sequence)) => {
                    return Ok(Alteration::SetNumberedDefault(name, default, sequence));
                }
                (_, Some(sequence)) => TableChange::SetSequence { name, sequence },
                (default, None) => TableChange::SetDefault { name, default },
            },
            _ if self.eat("drop default") => TableChange::SetDefault { name, default: None },
            _ if self.eat("set on update") => {
                TableChange::SetOnUpdate { name, on_update: self.default(Self::expr)?.0 }
            }
            _ if self.eat("drop on update") => TableChange::SetOnUpdate { name, on_update: None },
            _ if self.sets_tuning() => {
                return Ok(Alteration::SetOptions(Some(name), self.tuning()?));
            }
            _ if self.eat("set skip range") => {
                let skip = Some(Skip::Range(self.integer()?, self.integer()?));
                TableChange::AlterIdentity { name, start: None, skip }
            }
            _ if self.eat("set no skip range") => {
                TableChange::AlterIdentity { name, start: None, skip: Some(Skip::Nothing) }
            }
            _ if self.eat("set not null") => TableChange::SetNotNull { name, not_null: true },
            _ if self.eat("drop not null") => TableChange::SetNotNull { name, not_null: false },
            _ if self.eat("drop") => {
                let dropped = if self.eat("identity") {
                    TableEdit::DropIdentity(name)
                } else {
                    self.expect("expression").map(|()| TableEdit::DropExpression(name))?
                };
                return Ok(if self.eat("if exists") {
                    Alteration::IfExists(dropped)
                } else {
                    edit(dropped)
                });
            }
            _ => TableChange::Edit(self.identity_change(name)?),
        };
        Ok(Alteration::Change(change))
    }

    fn identity_change(&mut self, column: String) -> Result<TableEdit> {
        if self.eat("add generated") {
            let numbering = self.numbering()?;
            self.expect("as identity")?;
            let (sequence, ascends, mut options) = self.identity_options()?;
            if !ascends || sequence.skip.is_some() {
                return Err(self.refusal("adding a bit-reversed identity"));
            }
            options.retain(|option| !matches!(option, SequenceOption::Start(_)));
            options.push(SequenceOption::Start(sequence.start));
            return Ok(TableEdit::AddIdentity { column, numbering, options });
        }
        if !self.is("restart")
            && !super::is_among(
                "generated increment start minvalue maxvalue no cache cycle",
                self.word_at(1),
            )
        {
            return Err(self.refusal(
                &format!("ALTER COLUMN … {} {}", self.word_at(0), self.word_at(1)).to_uppercase(),
            ));
        }
        let (mut numbering, mut options) = (None, Vec::new());
        while self.is("restart") || self.eat("set") {
            if self.eat("generated") {
                numbering = Some(self.numbering()?);
            } else {
                options.extend(self.sequence_option()?);
            }
        }
        Ok(TableEdit::AlterIdentity { column, numbering, options })
    }
}
