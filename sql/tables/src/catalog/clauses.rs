//! What PostgreSQL's dialect adds to tables, indexes, foreign keys and sequences.

#![allow(missing_docs, reason = "variants and fields are named after clauses")]

use super::stored::codec::is_default;
use super::{Catalog, Column, Definition, ForeignKey, Index, Numbering, Object, OnDelete, Table};
use super::{Dialect, ObjectKind, ZoneSource, object::SETTING};
use crate::value::{BaseType, NAME_BYTES_MAX};
use serde::{Deserialize, Serialize};

/// What happens to the rows that refer to a key which is deleted or changed (G33).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    #[default]
    NoAction,
    /// [`Conduct`] stores it as a flag.
    #[serde(skip)]
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

impl Action {
    pub const ALL: [Action; 5] =
        [Action::NoAction, Action::Restrict, Action::Cascade, Action::SetNull, Action::SetDefault];

    pub fn words(self) -> &'static str {
        ["NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"][self as usize]
    }

    pub fn changes_rows(self) -> bool {
        !matches!(self, Action::NoAction | Action::Restrict)
    }
}

/// When a foreign key is checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deferral {
    #[default]
    NotDeferrable,
    Immediate,
    Deferred,
}

/// The clauses of a foreign key other than `ON DELETE CASCADE`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conduct {
    /// `ON UPDATE RESTRICT`.
    update: bool,
    /// `ON DELETE RESTRICT`.
    delete: bool,
    /// The other actions, for an update and for a deletion.
    #[serde(default, skip_serializing_if = "is_default")]
    actions: [Action; 2],
    #[serde(default, skip_serializing_if = "is_default")]
    pub deferral: Deferral,
    /// `MATCH FULL`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_full: bool,
}

impl Conduct {
    pub fn new(update: Action, delete: Action) -> Conduct {
        let own = [update, if delete == Action::Cascade { Action::NoAction } else { delete }];
        let actions =
            own.map(|action| if action.changes_rows() { action } else { Action::NoAction });
        Conduct {
            update: update == Action::Restrict,
            delete: delete == Action::Restrict,
            actions,
            ..Conduct::default()
        }
    }

    /// The declared action for a deletion or an update.
    pub fn action(self, key: &ForeignKey, is_deletion: bool) -> Action {
        match is_deletion {
            true if key.on_delete == OnDelete::Cascade => Action::Cascade,
            true if self.delete => Action::Restrict,
            false if self.update => Action::Restrict,
            _ => self.actions[usize::from(is_deletion)],
        }
    }

    /// Whether the key has no other clause than `RESTRICT`.
    pub(crate) fn only_restricts(self) -> bool {
        Conduct { update: false, delete: false, ..self } == Conduct::default()
    }

    /// All clauses of the key, each after a space.
    pub fn clauses(self, key: &ForeignKey) -> String {
        let mut text = if self.is_full { " MATCH FULL" } else { "" }.to_owned();
        for (event, action) in
            [("UPDATE", self.action(key, false)), ("DELETE", self.action(key, true))]
        {
            text.extend(
                (action != Action::NoAction).then(|| format!(" ON {event} {}", action.words())),
            );
        }
        text + ["", " DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED"][self.deferral as usize]
    }
}

/// How an index was declared, beyond its columns (G34). Writers and the planner need none of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    pub parts: Vec<IndexPart>,
    pub predicate: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexPart {
    /// The part's column is then a hidden one, which this generates.
    pub expression: Option<String>,
    /// The operator class.
    pub class: Option<String>,
    /// Whether `NULLS` names the other end than the default.
    pub has_nulls_swapped: bool,
}

impl IndexPart {
    /// The clauses after the column or the expression, each after a space.
    pub fn clauses(&self, descends: bool) -> String {
        let order = match (descends, self.has_nulls_swapped) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, false) => " DESC",
            (true, true) => " DESC NULLS LAST",
        };
        self.class.as_ref().map(|class| format!(" {class}")).unwrap_or_default() + order
    }
}

/// The subject of a comment within a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Commented {
    Table,
    Column(u32),
    /// Here and for a constraint, the table's own id means its primary key.
    Index(u32),
    Constraint(u32),
}

/// Makes a table a materialized view (G43).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Materialized {
    /// The id of the hidden view with its query.
    pub view: u32,
    pub is_populated: bool,
}

/// The options of an ascending sequence (G39).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counting {
    pub base: BaseType,
    pub start: u64,
    pub increment: u64,
    pub min: i64,
    /// `None` is the greatest value of the type.
    pub max: Option<i64>,
    /// The ids of the table and the column of `OWNED BY`.
    pub owner: Option<(u32, u32)>,
    /// Makes each restart a change of the schema, so that no statement keeps an earlier number.
    pub restarts: u64,
}

impl Counting {
    /// The options of a sequence. `column` is the one that has created it.
    pub fn of(object: &Object, column: Option<&Column>) -> Counting {
        let is_serial = column.is_some_and(|column| column.numbering == Some(Numbering::Serial));
        let start = object.sequence().filter(|_| !is_serial).map_or(1, |of| of.start.max(1));
        let own = object.counting.unwrap_or(Counting {
            base: BaseType::Int8,
            start,
            increment: 1,
            min: 1,
            max: None,
            owner: None,
            restarts: 0,
        });
        Counting { base: column.and_then(|of| of.declared).map_or(own.base, |of| of.base), ..own }
    }

    pub fn greatest(&self) -> i64 {
        self.max.unwrap_or(i64::MAX >> (64 - 8 * self.base.facts().length))
    }
}

impl Object {
    /// Whether no statement has named the object: a column's sequence, or a materialized view's query.
    pub fn is_unnamed(&self) -> bool {
        self.name
            .rsplit('.')
            .next()
            .and_then(|name| name.strip_prefix('$'))
            .and_then(|id| id.parse().ok())
            == Some(self.id)
    }

    /// Whether the object has the setting [`ALL_LETTERS`].
    pub(crate) fn gives_all_letters(&self) -> bool {
        let ObjectKind::DatabaseOptions(options) = &self.kind else { return false };
        options.iter().any(|(name, value)| {
            name.strip_prefix(SETTING).zip(Some(&value[..])) == Some(ALL_LETTERS)
        })
    }

    /// The id of the table that a sequence ends with.
    pub fn owning_table(&self) -> Option<u32> {
        self.sequence()?.identity_of.or_else(|| Some(self.counting?.owner?.0))
    }

    /// The column that owns a sequence, if this table has it.
    pub fn owner_in<'t>(&self, table: &'t Definition) -> Option<&'t Column> {
        match self.counting.and_then(|counting| counting.owner) {
            Some((_, column)) => table.column(column),
            None => table
                .columns
                .iter()
                .find(|column| column.sequence == Some(self.id) && !column.hidden),
        }
    }

    /// The name that clients know. `table` is the [owning](Self::owning_table) one.
    pub fn known_name(&self, table: Option<&Definition>) -> Option<String> {
        if !self.is_unnamed() {
            return Some(self.name.clone());
        }
        let (table, column) =
            (table?, self.owner_in(table?).filter(|column| column.numbering.is_some())?);
        Some(in_schema_of(&table.name, &default_name(&table.name, &column.name, "seq")))
    }
}

/// A sequence as PostgreSQL's clients see it.
pub struct NamedSequence<'c> {
    pub name: String,
    pub object: &'c Object,
    pub counting: Counting,
    pub owner: Option<(&'c Table, &'c Column)>,
}

impl Catalog {
    /// Returns `None` for another object, and for the sequence of a hidden key.
    pub fn named_sequence<'c>(&'c self, object: &'c Object) -> Option<NamedSequence<'c>> {
        let is_of_column = object.sequence()?.identity_of.is_some();
        let table = object.owning_table().and_then(|id| self.by_id(id));
        let owner = table.and_then(|table| Some((&**table, object.owner_in(table.definition())?)));
        let counting =
            Counting::of(object, owner.filter(|_| is_of_column).map(|(_, column)| column));
        Some(NamedSequence {
            name: object.known_name(table.map(|table| table.definition()))?,
            object,
            counting,
            owner,
        })
    }

    pub fn named_sequences(&self) -> impl Iterator<Item = NamedSequence<'_>> {
        self.objects.iter().filter_map(|object| self.named_sequence(object))
    }

    /// The table that has the rows of a hidden view.
    pub fn materialized_from(&self, view: &Object) -> Option<&Table> {
        let mut tables = self.tables().take_while(|_| view.is_unnamed());
        tables
            .find(|table| table.definition().materialized.is_some_and(|of| of.view == view.id))
            .map(|table| &**table)
    }

    /// All that the expressions of a table know of their database: its locale, and their enums.
    pub fn around<'c>(dialect: Dialect, columns: impl Iterator<Item = &'c Column>) -> Catalog {
        let mut objects = Vec::new();
        for column in columns {
            objects.extend(
                column
                    .declared
                    .and_then(|of| of.as_enum())
                    .map(|of| Object::new(of.id, &of.name, ObjectKind::Enum(of.labels.clone()))),
            );
            let locale = || vec![(format!("{SETTING}{}", ALL_LETTERS.0), ALL_LETTERS.1.to_owned())];
            objects.extend(
                column
                    .has_all_letters
                    .then(|| Object::new(0, "", ObjectKind::DatabaseOptions(locale()))),
            );
        }
        Catalog { objects: objects.into_iter().collect(), ..Catalog::empty(dialect) }
    }

    /// Whether letters beyond ASCII have a case in PostgreSQL's dialect (G40).
    pub fn has_all_letters(&self) -> bool {
        self.objects.iter().any(Object::gives_all_letters)
    }
}

/// The setting with which a database is created. Stored values depend on it, so it changes only without tables.
pub const ALL_LETTERS: (&str, &str) = ("lc_ctype", "C.UTF-8");

impl Column {
    /// Whether no statement has declared the column, and none can name it (G13, G34).
    pub fn is_internal(&self) -> bool {
        self.serves_index || self.hidden && self.declared.is_some() && self.generated.is_none()
    }
}

impl Definition {
    pub fn conduct(&self, key: &ForeignKey) -> Conduct {
        self.restricted.iter().find(|(id, _)| *id == key.id).map(|(_, of)| *of).unwrap_or_default()
    }

    pub fn shape(&self, index: &Index) -> Shape {
        let mut shape = self
            .shapes
            .iter()
            .find(|(id, _)| *id == index.id)
            .map(|(_, of)| of.clone())
            .unwrap_or_default();
        shape.parts.resize(index.key.len(), IndexPart::default());
        shape
    }

    /// The texts of all expressions of the table and its indexes, each with its time zone.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = (&mut String, &ZoneSource)> {
        let columns =
            self.columns.iter_mut().flat_map(|of| of.default.iter_mut().chain(&mut of.generated));
        let formulas = columns.chain(self.checks.iter_mut().map(|check| &mut check.formula));
        let shapes = self.shapes.iter_mut().flat_map(|(_, Shape { parts, predicate })| {
            parts.iter_mut().flat_map(|part| &mut part.expression).chain(predicate)
        });
        let shapes = shapes.map(|text| (text, &ZoneSource::Database));
        formulas.map(|formula| (&mut formula.text, &formula.zone)).chain(shapes)
    }

    /// Removes what the table says about parts that it no longer has.
    pub(crate) fn prune(&mut self) {
        let has = |id: &u32| {
            *id == self.id && self.key_name.is_some()
                || self.indexes.iter().any(|of| of.id == *id && of.is_written())
                || self.checks.iter().any(|of| of.id == *id)
                || self.foreign_keys.iter().any(|of| of.id == *id)
        };
        self.restricted.retain(|(id, _)| has(id));
        self.shapes.retain(|(id, _)| has(id));
        self.unproven.retain(has);
        self.comments.retain(|(subject, _)| match subject {
            Commented::Table => true,
            Commented::Column(id) => self.columns.iter().any(|of| of.id == *id),
            Commented::Index(id) | Commented::Constraint(id) => has(id),
        });
    }
}

/// The full name of an element with this name in the schema of a table.
pub fn in_schema_of(table: &str, name: &str) -> String {
    table.split_once('.').map_or_else(|| name.to_owned(), |(schema, _)| format!("{schema}.{name}"))
}

/// Joins a table's name, its columns and a suffix. The longer part is cut until the name fits.
pub fn default_name(table: &str, columns: &str, suffix: &str) -> String {
    let (mut table, mut columns) = (table.rsplit('.').next().unwrap_or(table), columns);
    let room = NAME_BYTES_MAX - suffix.len() - 1 - usize::from(!columns.is_empty());
    while table.len() + columns.len() > room {
        let longer = if table.len() > columns.len() { &mut table } else { &mut columns };
        *longer = &longer[..longer.floor_char_boundary(longer.len() - 1)];
    }
    let parts = [table, columns, suffix].into_iter().filter(|part| !part.is_empty());
    Vec::from_iter(parts).join("_")
}
