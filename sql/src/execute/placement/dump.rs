//! The statements with which a dump sets the retention and the placements of its database.

use super::{all_keys, table_with};
use crate::parser::placement::retention_text;
use language::print::literal;
use proto::KeyRange;
use proto::universe::{PlacementOptions, Replicas};
use tables::catalog::{Catalog, Table};
use tables::databases::StoredSettings;
use tables::{Field, Result, Type, Value};

/// The statements for the settings of one database.
pub struct SettingsDump<'d> {
    /// Its catalog.
    pub catalog: &'d Catalog,
    /// The result of [`StoredSettings::of_database`].
    pub settings: StoredSettings,
}

impl SettingsDump<'_> {
    /// The statement that sets the retention, unless it is the default.
    pub fn retention(&self) -> Option<String> {
        let period = retention_text(self.settings.retention(self.catalog.prefix)?);
        Some(format!("ALTER DATABASE SET OPTIONS (version_retention_period = '{period}')"))
    }

    /// The statements that place the database and its tables, or `only` some tables. They follow the
    /// creation of the tables.
    ///
    /// # Errors
    /// A key has no literal.
    pub fn placements(&self, only: Option<&[u32]>) -> Result<Vec<String>> {
        let (mut used, mut assignments) = (Vec::new(), Vec::new());
        let mut assign = |keys: String, name: &str| {
            used.push(name.to_owned());
            assignments
                .push(format!("ALTER {keys} SET OPTIONS (placement = {})", self.text(name)?));
            Ok::<(), tables::Error>(())
        };
        for (range, name) in self.settings.assigned() {
            if range != all_keys(self.catalog.prefix) {
                // An index follows its table.
                let table = table_with(self.catalog, &range);
                for table in table.filter(|of| only.is_none_or(|ids| ids.contains(&of.id()))).iter()
                {
                    assign(self.keys(table, &range)?, name)?;
                }
            } else if let Some(ids) = only {
                let tables = ids.iter().filter_map(|id| self.catalog.by_id(*id));
                for table in tables.filter(|table| table.interleave().is_none()) {
                    assign(self.keys(table, &table.range())?, name)?;
                }
            } else {
                assign("DATABASE".into(), name)?;
            }
        }
        let placements = self.settings.placements.iter().filter(|(name, _)| used.contains(name));
        let created = placements.map(|(name, options)| self.creation(name, options));
        created.chain(assignments.into_iter().map(Ok)).collect()
    }

    fn keys(&self, table: &Table, range: &KeyRange) -> Result<String> {
        let dialect = self.catalog.dialect;
        let name = dialect.quoted(table.name());
        if *range == table.range() {
            return Ok(format!("TABLE {name}"));
        }
        let values = table.layout().whole_parts(&range.start);
        let parts = values.iter().zip(table.key()).map(|(value, part)| {
            let column = &table.columns()[part.column];
            let field = Field::new(&column.name, column.data_type);
            literal(dialect, value, &Field { declared: column.declared, ..field })
        });
        Ok(format!("DIRECTORY {name} ({})", parts.collect::<Result<Vec<_>>>()?.join(", ")))
    }

    fn creation(&self, name: &str, options: &PlacementOptions) -> Result<String> {
        let zones = |count: fn(&Replicas) -> u32| {
            let zones = options.zones.iter().filter(|(_, replicas)| count(replicas) > 0);
            Vec::from_iter(zones.map(|(zone, of)| format!("{zone}:{}", count(of)))).join(", ")
        };
        let all = [
            ("read_write", zones(|of| of.read_write)),
            ("witness", zones(|of| of.witnesses)),
            ("read_only", zones(|of| of.read_only)),
            ("leader_zone", options.leader_zone.clone().unwrap_or_default()),
        ];
        let given = all.iter().filter(|(_, value)| !value.is_empty());
        let given = given.map(|(option, value)| Ok(format!("{option} = {}", self.text(value)?)));
        let (name, given) = (self.catalog.dialect.name(name), given.collect::<Result<Vec<_>>>()?);
        Ok(format!("CREATE PLACEMENT IF NOT EXISTS {name} OPTIONS ({})", given.join(", ")))
    }

    fn text(&self, text: &str) -> Result<String> {
        literal(self.catalog.dialect, &Value::from(text), &Field::new("", Type::String(None)))
    }
}
