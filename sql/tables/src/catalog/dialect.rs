//! The dialect of a database, which is fixed when the database is created (G1).

use super::Column;
use crate::plants;
use crate::value::RawJson;
use crate::{Element, Result, Type, Value};
use proto::plant::has_fault;
use serde::{Deserialize, Serialize};

/// The grammar of a database's statements, views, defaults and checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Dialect {
    /// GoogleSQL.
    #[default]
    GoogleSql,
    /// PostgreSQL (level 6).
    Postgres,
}

impl Dialect {
    /// The dialect in which these columns were declared.
    pub fn of<'c>(columns: impl IntoIterator<Item = &'c Column>) -> Dialect {
        let is_declared = columns.into_iter().any(|column| column.declared.is_some());
        if is_declared { Dialect::Postgres } else { Dialect::GoogleSql }
    }
}

impl Dialect {
    /// Reads the text of a value, as [`Value::parse_exact`] does. In PostgreSQL's dialect a JSON
    /// document stays as it is written, because its column decides what it keeps.
    ///
    /// # Errors
    /// The text is no value of the type.
    pub fn read(self, text: &str, of: &Type) -> Result<Value> {
        match of {
            _ if self == Dialect::GoogleSql || has_fault(plants::FOREIGN_JSON) => {
                Value::parse_exact(text, of)
            }
            Type::Json => RawJson::new(text).map(|_| Value::Json(text.to_owned())),
            Type::Array(element @ (Element::Json | Element::Interval | Element::Decimal))
                if let Some(all) = RawJson::new(text).ok().and_then(RawJson::elements) =>
            {
                let read = |raw: RawJson<'_>| match raw.kind() {
                    "null" => Ok(Value::Null),
                    "string" => self.read(&raw.content()?, &(*element).into()),
                    _ => self.read(raw.text(), &(*element).into()),
                };
                all.into_iter().map(read).collect::<Result<_>>().map(Value::Array)
            }
            _ => Value::parse_exact(text, of),
        }
    }
}
