//! Column properties other than the name, the type and `NOT NULL`.

use super::constraint::formula;
use super::draft::Draft;
use super::statement::{ColumnDefinition, Expression};
use super::table::check_name;
use crate::catalog::Dialect;
use crate::catalog::stored::meaning::repeats;
use crate::catalog::{Column, Definition, Formula, Object, ObjectKind, Sequence};
use crate::error::{Code, Error, Result};
use crate::value::{Element, Precision, Type};

impl Draft<'_> {
    /// Sets a column's declared properties other than the name, the type and `NOT NULL`. The table
    /// must already have all declared columns, because an expression can use them.
    pub(super) fn complete_column(
        &mut self,
        table: &mut Definition,
        index: usize,
        declared: &ColumnDefinition,
    ) -> Result<()> {
        let ColumnDefinition { name, data_type, .. } = declared;
        let sources = [
            declared.default.is_some() || declared.sequence.is_some(),
            declared.generated.is_some(),
            declared.identity.is_some(),
        ];
        if sources.into_iter().filter(|source| *source).count() > 1 {
            let message = format!("column `{name}` can have one of DEFAULT, AS and IDENTITY only");
            return Err(Error::new(Code::InvalidDefinition, message)
                .with_state(crate::error::SqlState::SyntaxError)
                .with_column(name));
        }
        let default =
            declared.default.as_ref().map(|text| constant(table, name, text)).transpose()?;
        let on_update =
            declared.on_update.as_ref().map(|text| constant(table, name, text)).transpose()?;
        let generated = declared.generated.as_ref().map(|text| formula(table, text));
        let sequence = match (&declared.sequence, &declared.identity) {
            (Some(sequence), _) => Some(self.named_sequence(sequence)?),
            (None, Some(identity)) => Some(self.identity(table.id, identity, declared.ascends)),
            (None, None) => None,
        };
        if declared.data_type.has_tokens() && !(generated.is_some() && declared.hidden) {
            let message =
                format!("column `{name}` is a TOKENLIST, so it must be generated and HIDDEN");
            return Err(Error::schema(message)
                .with_hint("write TOKENLIST AS (TOKENIZE_FULLTEXT(text)) HIDDEN"));
        }
        if sequence.is_some() && default.is_none() && declared.numbering.is_none() {
            check_numbered(name, data_type)?;
        }
        check_commit_timestamp(name, data_type, declared.commit_timestamp)?;
        check_vector(declared)?;
        declared.synonym.iter().try_for_each(|synonym| check_synonym(table, synonym))?;
        let column = &mut table.columns[index];
        *column = Column {
            default,
            on_update,
            generated,
            is_stored: declared.is_stored,
            sequence,
            commit_timestamp: declared.commit_timestamp,
            hidden: declared.hidden,
            serves_index: declared.serves_index,
            has_collation_c: declared.has_collation_c,
            vector_length: declared.vector_length,
            precision: declared.precision,
            synonym: declared.synonym.clone(),
            numbering: declared.numbering,
            has_all_letters: self.catalog.dialect == Dialect::Postgres
                && self.all_objects().any(Object::gives_all_letters),
            ..column.clone()
        };
        self.with_present_type(column)?;
        self.complete_identity(table, index, &declared.counting)
    }

    /// Returns the sequence of an identity column. `None` for other columns.
    pub(super) fn identity_of(&self, column: &Column) -> Option<&Object> {
        let object = self.all_objects().find(|object| Some(object.id) == column.sequence)?;
        object.sequence()?.identity_of.is_some().then_some(object)
    }

    pub(super) fn named_sequence(&self, name: &str) -> Result<u32> {
        let found = self.object(name).filter(|object| object.sequence().is_some());
        let missing = || Error::unknown_object("sequence", name);
        found.map(|object| object.id).ok_or_else(missing)
    }

    /// Creates the sequence for an identity column.
    pub(super) fn identity(&mut self, table: u32, options: &Sequence, ascends: bool) -> u32 {
        let id = self.take_id();
        let sequence = Sequence { identity_of: Some(table), ..options.clone() };
        // Declared names never contain a dollar sign, so this name is unused.
        let object = Object::new(id, &format!("${id}"), ObjectKind::Sequence(sequence));
        self.objects.insert(id, Some(object.ascending(ascends)));
        id
    }

    /// Drops the sequences that belonged to the columns removed from a table.
    pub(super) fn drop_identities(&mut self, table: u32, kept: Option<&Definition>) {
        let is_kept = |object: &Object| {
            kept.is_some_and(|table| match object.counting.and_then(|of| of.owner) {
                Some((_, column)) => table.column(column).is_some(),
                None => table.columns.iter().any(|column| column.sequence == Some(object.id)),
            })
        };
        let dropped =
            self.all_objects().filter(|of| of.owning_table() == Some(table) && !is_kept(of));
        for id in Vec::from_iter(dropped.map(|object| object.id)) {
            self.revoke_on(id, None);
            self.objects.insert(id, None);
        }
    }
}

/// Returns a `DEFAULT` or `ON UPDATE` expression, which must not refer to columns.
pub(super) fn constant(table: &Definition, name: &str, text: &Expression) -> Result<Formula> {
    if let Some(used) = text.columns.first() {
        let message =
            format!("the default of column `{name}` cannot use other columns, such as `{used}`");
        return Err(Error::new(Code::InvalidDefinition, message)
            .with_table(&table.name)
            .with_column(name)
            .with_hint("use a generated column: AS (…) STORED"));
    }
    Ok(formula(table, text))
}

pub(super) fn check_commit_timestamp(name: &str, of: &Type, is_allowed: bool) -> Result<()> {
    if is_allowed && *of != Type::Timestamp {
        let message =
            format!("allow_commit_timestamp needs a TIMESTAMP, but column `{name}` is {of}");
        return Err(Error::schema(message));
    }
    Ok(())
}

fn check_synonym(table: &Definition, name: &str) -> Result<()> {
    if table.column_named(name).is_some() {
        return Err(Error::schema(format!("table `{}` already has a column `{name}`", table.name)));
    }
    check_name("column", name)
}

/// Changes the declared digits of a column. Its stored values must stay as they are.
pub(super) fn set_precision(column: &mut Column, new: Option<Precision>) -> Result<()> {
    let old = column.precision;
    let why = if new == old {
        return Ok(());
    } else if new.is_some_and(|new| !old.is_some_and(|old| new.includes(old))) {
        "it would lose digits"
    } else if column.generated.is_some() {
        "it is generated"
    } else if column.unchecked.is_some() || column.filling {
        "its rows need a check for another change"
    } else {
        column.precision = new;
        return Ok(());
    };
    let message = format!("cannot change the precision of column `{}`: {why}", column.name);
    Err(Error::schema(message).with_column(&column.name))
}

/// Checks that a new column can have its `vector_length`.
fn check_vector(declared: &ColumnDefinition) -> Result<()> {
    if declared.vector_length.is_none() {
        return Ok(());
    }
    let why = if !matches!(declared.data_type, Type::Array(Element::Float32 | Element::Float64)) {
        "its type is not ARRAY<FLOAT32> or ARRAY<FLOAT64>"
    } else if declared.default.is_some() || declared.generated.is_some() {
        "it has a DEFAULT or is generated"
    } else {
        return Ok(());
    };
    Err(Error::new(
        Code::InvalidDefinition,
        format!("column `{}` cannot have a vector_length: {why}", declared.name),
    )
    .with_column(&declared.name))
}

/// Checks that a column of this type can get the numbers of a sequence.
pub(super) fn check_numbered(name: &str, of: &Type) -> Result<()> {
    if *of != Type::Int64 {
        let message = format!("column `{name}` must be INT64 to get numbers of a sequence");
        return Err(Error::schema(message));
    }
    Ok(())
}

/// Refuses an `ALTER COLUMN` with clauses that it cannot apply. `identity` is the sequence of the
/// column, if it is an identity column.
pub(super) fn check_kept(
    old: &Column,
    identity: Option<&Object>,
    expected: &ColumnDefinition,
) -> Result<()> {
    let before = old.generated.as_ref().map(|formula| &formula.text);
    let after = expected.generated.as_ref().map(|expression| &expression.text);
    let is_same = after.zip(before).map_or(before == after, |(new, old)| repeats(new, old));
    let is_generation = !is_same || old.is_stored != expected.is_stored;
    let options = |sequence: &Sequence| (sequence.start, sequence.skip);
    let kept = identity.and_then(|object| Some((options(object.sequence()?), object.ascends)));
    let has_default = expected.default.is_some() || expected.sequence.is_some();
    let (what, hint) = if is_generation {
        ("the AS clause", "repeat the clause unchanged, or drop the column and add it again")
    } else if expected
        .identity
        .as_ref()
        .is_some_and(|new| Some((options(new), expected.ascends)) != kept)
    {
        ("the identity", "for an identity column, use ALTER COLUMN … ALTER IDENTITY")
    } else if has_default && (before.is_some() || identity.is_some()) {
        ("the default", "generated columns and identity columns have no DEFAULT")
    } else if expected.commit_timestamp && !old.commit_timestamp {
        ("the options", "use ALTER COLUMN … SET OPTIONS")
    } else if expected.vector_length != old.vector_length {
        ("the vector_length", "repeat the type unchanged, or add a new column")
    } else if expected.synonym.is_some() && expected.synonym != old.synonym {
        ("the synonym", "only a new column can get a SYNONYM")
    } else if expected.hidden && !old.hidden {
        ("the visibility", "only a new column can be HIDDEN")
    } else {
        return Ok(());
    };
    let code = if is_generation { Code::InvalidDefinition } else { Code::Schema };
    let message = format!("ALTER COLUMN cannot change {what} of column `{}`", old.name);
    Err(Error::new(code, message).with_column(&old.name).with_hint(hint))
}
