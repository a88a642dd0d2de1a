//! Matches the column names in a file to the table's columns.

use sql::Type;
use sql::catalog::Table;

/// A table column.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name, as declared.
    pub name: String,
    /// The type.
    pub data_type: Type,
    /// Whether the column is part of the primary key, so that every row needs a value for it.
    pub in_key: bool,
    /// Whether the column is declared as NOT NULL.
    pub not_null: bool,
}

/// A table's columns, and the names that --map assigns to them.
#[derive(Clone, Debug)]
pub struct Columns {
    /// The table name.
    pub table: String,
    /// All columns, in declaration order.
    pub targets: Vec<Target>,
    /// The positions of the primary key columns, in key order.
    pub key: Vec<usize>,
    /// The --map pairs, each a name in the file and the table column it maps to. An empty column
    /// name means that the file's column is skipped.
    pub map: Vec<(String, String)>,
}

/// The result of matching a file's names to table columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Matched {
    /// For each name, the position of its table column, or `None` if the file's column is skipped.
    pub column_indexes: Vec<Option<usize>>,
    /// Names that match no column, except those that --map skips.
    pub unknown: Vec<String>,
}

impl Columns {
    /// Returns the columns of `table`.
    pub fn of(table: &Table, map: &[(String, String)]) -> Columns {
        let columns = table.columns().iter().zip(table.key_places());
        let targets = columns.map(|(column, index)| Target {
            name: column.name.clone(),
            data_type: column.data_type,
            in_key: index.is_some(),
            not_null: column.not_null,
        });
        let key = table.key().iter().map(|part| part.column).collect();
        Columns { table: table.name().into(), targets: targets.collect(), key, map: map.to_vec() }
    }

    /// Returns how many of the names match at least one column.
    pub fn count_known<'n>(&self, names: impl Iterator<Item = &'n str>) -> usize {
        names.filter(|name| !matches!(self.find(name), Ok(None))).count()
    }

    /// Finds the table column for each name in a file.
    ///
    /// Names that match no column are skipped if the file covers all of the table's columns.
    /// Otherwise an unknown name may be a misspelling of a missing column, so the error reports
    /// both.
    ///
    /// # Errors
    /// Names are unknown or ambiguous, two names match the same column, or a required column is
    /// missing.
    pub fn match_names<'n>(&self, names: impl Iterator<Item = &'n str>) -> Result<Matched, String> {
        let mut matched = Matched::default();
        for name in names {
            let index = self.find(name)?;
            if index.is_some() && matched.column_indexes.contains(&index) {
                return Err(format!(
                    "column {name} occurs twice\nHint: skip it with --map '{name}='"
                ));
            }
            if index.is_none() && !name.trim().is_empty() && self.mapped(name).is_none() {
                matched.unknown.push(name.trim().to_owned());
            }
            matched.column_indexes.push(index);
        }
        let all = self.targets.iter().enumerate();
        let missing = all.filter(|(index, _)| !matched.column_indexes.contains(&Some(*index)));
        let (needed, optional): (Vec<_>, Vec<_>) =
            missing.map(|(_, target)| target).partition(|target| target.in_key || target.not_null);
        if needed.is_empty() && (optional.is_empty() || matched.unknown.is_empty()) {
            return Ok(matched);
        }
        Err(self.describe_mismatch(&matched.unknown, &needed, &optional))
    }

    fn describe_mismatch(
        &self,
        unknown: &[String],
        needed: &[&Target],
        optional: &[&Target],
    ) -> String {
        let list = |targets: &[&Target]| {
            targets.iter().map(|target| &target.name[..]).collect::<Vec<_>>().join(", ")
        };
        let columns = |count| if count == 1 { "a column" } else { "columns" };
        let table = &self.table;
        let all = list(&self.targets.iter().collect::<Vec<_>>());
        let Some(first) = unknown.first() else {
            let lacks = columns(needed.len());
            return format!("the file lacks {lacks} that every row needs: {}", list(needed));
        };
        let mut message =
            format!("table {table} has no column {}; it has {all}", unknown.join(", "));
        if !needed.is_empty() {
            message += &format!(", of which every row needs {}", list(needed));
        }
        let example = needed.iter().chain(optional).next().map_or("", |target| &target.name);
        message += &format!("\nHint: name its column with --map '{first}={example}'");
        if needed.is_empty() {
            message += &format!(", or skip it with --map '{first}='");
        }
        message
    }

    /// The column that --map assigns to a name.
    fn mapped(&self, name: &str) -> Option<&str> {
        let mut map = self.map.iter();
        map.find(|(header, _)| header == name.trim()).map(|(_, column)| &column[..])
    }

    /// Finds the column that matches `name`, ignoring case. If none matches, tries again ignoring
    /// spaces, hyphens and underscores too. It is an error if this second pass matches several
    /// columns.
    fn find(&self, name: &str) -> Result<Option<usize>, String> {
        let mapped = self.mapped(name);
        let lower_name = mapped.unwrap_or(name).trim().to_lowercase();
        if lower_name.is_empty() {
            return Ok(None);
        }
        let matching = |same: &dyn Fn(&str) -> bool| {
            let mut column_indexes =
                (0..self.targets.len()).filter(|index| same(&self.targets[*index].name));
            (column_indexes.next(), column_indexes.next())
        };
        if let (Some(index), _) = matching(&|column| column.to_lowercase() == lower_name) {
            return Ok(Some(index));
        }
        match matching(&|column| bare(column) == bare(&lower_name)) {
            (Some(one), Some(other)) => Err(format!(
                "column {name} can be {} or {}\nHint: name its column with --map '{name}={}'",
                self.targets[one].name, self.targets[other].name, self.targets[one].name
            )),
            (None, _) if mapped.is_some() => {
                Err(format!("--map {name}={lower_name}: table {} has no such column", self.table))
            }
            (index, _) => Ok(index),
        }
    }
}

/// Returns `name` in lower case, without spaces, hyphens or underscores.
fn bare(name: &str) -> String {
    name.to_lowercase().replace(|letter: char| letter.is_whitespace() || "-_".contains(letter), "")
}

#[cfg(test)]
pub mod tests {
    use super::*;

    /// Creates columns from `name TYPE [NOT NULL] [KEY], …`.
    pub fn columns(list: &str) -> Columns {
        let target = |declared: &str| {
            let mut words = declared.split_whitespace();
            let name = words.next().expect("a name").to_owned();
            let data_type = match words.next().expect("a type") {
                "BOOL" => Type::Bool,
                "INT64" => Type::Int64,
                "FLOAT64" => Type::Float64,
                "STRING" => Type::String(None),
                "BYTES" => Type::Bytes(None),
                "DATE" => Type::Date,
                "TIMESTAMP" => Type::Timestamp,
                other => other.parse().unwrap_or_else(|_| panic!("{other} is not a type")),
            };
            let in_key = declared.ends_with("KEY");
            Target { name, data_type, in_key, not_null: declared.contains("NOT NULL") }
        };
        let targets: Vec<Target> = list.split(',').map(target).collect();
        let key = (0..targets.len()).filter(|index| targets[*index].in_key).collect();
        Columns { table: "t".into(), targets, key, map: Vec::new() }
    }

    fn matched(names: &str, map: &[(&str, &str)]) -> Result<Vec<Option<usize>>, String> {
        let mut columns =
            columns("id INT64 NOT NULL KEY, last_seen DATE, lastseen DATE, flight_date DATE");
        columns.map = map.iter().map(|(a, b)| ((*a).into(), (*b).into())).collect();
        columns.match_names(names.split(',')).map(|matched| matched.column_indexes)
    }

    #[test]
    fn names_match_without_regard_to_case_blanks_and_hyphens() {
        assert_eq!(matched("Flight-Date, ID ", &[]), Ok(vec![Some(3), Some(0)]));
        assert_eq!(matched("id,LAST_SEEN", &[]), Ok(vec![Some(0), Some(1)]));
        assert_eq!(matched("id,,Day", &[("Day", "flight date")]), Ok(vec![Some(0), None, Some(3)]));
        assert_eq!(matched("id,Notes", &[("Notes", "")]), Ok(vec![Some(0), None]));
        // A file that has all of the table's columns may also have extra ones, which are skipped.
        let all = "id,last_seen,lastseen,flight_date,Notes";
        assert_eq!(matched(all, &[]).map(|column_indexes| column_indexes[4]), Ok(None));
    }

    #[test]
    fn mismatches_are_reported_with_a_hint() {
        let table: &[(&str, &[&str])] = &[
            ("id,last seen", &["last_seen or lastseen", "--map 'last seen=last_seen'"]),
            ("flight_date", &["every row needs: id"]),
            ("id,flight_day", &["no column flight_day;", "--map 'flight_day=last_seen'"]),
            ("nr,lastseen", &["every row needs id", "no column nr;", "--map 'nr=id'"]),
            ("id,ID", &["occurs twice", "--map 'ID='"]),
        ];
        for (names, words) in table {
            let message = matched(names, &[]).expect_err(names);
            for word in *words {
                assert!(message.contains(word), "{names}: no {word} in {message}");
            }
        }
        assert!(matched("id,a", &[("a", "b")]).expect_err("no column b").contains("--map a=b"));
    }
}
