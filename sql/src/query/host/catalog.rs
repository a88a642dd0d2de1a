//! PostgreSQL's functions about sequences, sizes and privileges (G19, G39).

use super::Transactional;
use scalar::Datum;
use scalar::postgres::FIRST_OID;
use std::sync::Arc;
use tables::catalog::Privilege;
use tables::catalog::clauses::Counting;
use tables::lease::Schema;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The id of the table or the object with an OID, unless it is built in.
fn id_of(oid: &Datum) -> Option<u32> {
    u32::try_from(oid.int().ok()?).ok()?.checked_sub(FIRST_OID)
}

impl Transactional {
    fn open_schema(&self) -> Result<Arc<Schema>> {
        self.activity
            .schema(self.catalog.prefix)
            .ok_or_else(|| Error::internal("the database of this query is not open"))
    }

    pub(super) async fn set_value(&self, arguments: &[Datum]) -> Result<Datum> {
        let schema = self.schema.as_ref().ok_or_else(|| {
            SqlState::ReadOnlySqlTransaction
                .error("cannot execute setval() in a read-only transaction")
        })?;
        let (sequence, value) = (self.sequence(&arguments[0])?, arguments[1].int()?);
        if let Some(rights) = &self.catalog.rights
            && !rights.has(Privilege::Update, sequence.id, None)
        {
            let name = self
                .catalog
                .named_sequence(sequence)
                .map_or_else(|| sequence.name.clone(), |known| known.name);
            return Err(rights.refuse("sequence", &name, "UPDATE"));
        }
        let is_used = arguments.get(2).is_none_or(Datum::is_true);
        schema.set_counter(&self.catalog, sequence, value, is_used).await?;
        if let Some(connection) = self.connection.as_ref().filter(|_| is_used) {
            connection.note_number(sequence.id, value, false);
        }
        Ok(value.into())
    }

    pub(super) fn current_value(&self, sequence: Option<&Datum>) -> Result<Datum> {
        let id = sequence.map(|id| self.sequence(id)).transpose()?.map(|sequence| sequence.id);
        let name = if id.is_some() { "currval" } else { "lastval" };
        let number = self.connection()?.last_number(id).map(Datum::from);
        number.ok_or_else(|| {
            SqlState::ObjectNotInPrerequisiteState
                .error(format!("{name} is not yet defined in this session"))
        })
    }

    /// The number before the next one. An unused sequence gives NULL, or the next if `takes_next`.
    pub(super) async fn last_value(&self, sequence: &Datum, takes_next: bool) -> Result<Datum> {
        let object = self.sequence(sequence)?;
        if let Some(rights) = &self.catalog.rights
            && let Err(error) = rights.check_view(object).or_else(|_| rights.check_numbers(object))
        {
            return if takes_next { Err(error) } else { Ok(Datum::Null) };
        }
        let (next, counting) = (
            self.open_schema()?.counter(&self.catalog, object.id).await?,
            Counting::of(object, None),
        );
        let last = (next.saturating_sub(counting.increment) as i64).min(counting.greatest());
        let is_used = last >= counting.min.max(1)
            && object.sequence().is_some_and(|sequence| sequence.start != next);
        Ok(if is_used { Some(last) } else { takes_next.then_some(next as i64) }.into())
    }

    pub(super) async fn size(
        &self,
        relation: &Datum,
        has_rows: bool,
        has_indexes: bool,
    ) -> Result<Datum> {
        let Some(id) = id_of(relation) else { return Ok(0.into()) };
        let of_index = || {
            self.catalog
                .tables()
                .find(|table| table.definition().indexes.iter().any(|index| index.id == id))
        };
        let Some(table) = self.catalog.by_id(id).or_else(of_index) else { return Ok(0.into()) };
        if self.catalog.rights.as_ref().is_some_and(|rights| !rights.knows(table.id(), None)) {
            return Ok(Datum::Null);
        }
        let counts =
            |part: u32| if part == id { has_rows } else { has_indexes && id == table.id() };
        Ok((crate::system::sizes::of_table(&*self.open_schema()?, table, counts).await? as i64)
            .into())
    }

    /// Whether the session has one of the listed privileges.
    pub(super) fn has_privilege(&self, object: &Datum, list: &str) -> Result<bool> {
        let mut has_one = false;
        for name in list.to_ascii_lowercase().split(',').map(str::trim) {
            // Only an owner has the others.
            let privilege = match name {
                "select" => Some(Privilege::Select),
                "insert" => Some(Privilege::Insert),
                "update" => Some(Privilege::Update),
                "delete" | "truncate" => Some(Privilege::Delete),
                "usage" | "connect" => Some(Privilege::Usage),
                "create" | "references" | "trigger" | "temp" | "temporary" => None,
                _ if name.ends_with(" with grant option") => None,
                _ => {
                    return Err(SqlState::InvalidParameterValue
                        .error(format!("unrecognized privilege type: \"{name}\"")));
                }
            };
            has_one |= match (&self.catalog.rights, privilege, id_of(object)) {
                (None, ..) | (_, Some(Privilege::Select | Privilege::Usage), None) => true,
                (Some(rights), Some(privilege), Some(id)) => rights.has(privilege, id, None),
                _ => false,
            };
        }
        Ok(has_one)
    }
}
