//! Matches the column names in a file to the table's columns.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use sql::Type;
use sql::catalog::Dialect;
use sql::catalog::Table;

/// The longest name that is made from a name in a file. A number can still be added to it.
const NAME_BYTES_MAX: usize = 120;

/// A table column.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name, as declared.
    pub name: String,
    /// The type.
    pub data_type: Type,
    /// Whether the column is part of the primary key.
    pub in_key: bool,
    /// Whether the column is declared as NOT NULL.
    pub not_null: bool,
    pub omitted: Omitted,
    /// Whether `SELECT *` leaves it out, as it does the key of a table that has declared none.
    pub is_hidden: bool,
    /// Whether its timestamps keep nanoseconds.
    pub has_nanos: bool,
    /// The dialect by whose rules cells are read.
    pub dialect: Dialect,
}

/// The value of a column that a file omits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omitted {
    Null,
    Default,
    /// The next value of a sequence.
    Identity,
    /// A value that the table computes, even if the file has one.
    Generated,
    /// The number of the row in the file.
    RowNumber,
}

impl Target {
    /// Creates a column without constraints.
    pub fn new(name: &str, data_type: Type) -> Target {
        Target {
            name: name.into(),
            data_type,
            in_key: false,
            not_null: false,
            omitted: Omitted::Null,
            is_hidden: false,
            has_nanos: true,
            dialect: Dialect::GoogleSql,
        }
    }

    /// Whether every row must have a cell for the column.
    fn is_needed(&self) -> bool {
        self.omitted == Omitted::Null && (self.in_key || self.not_null)
    }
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
    /// name means that the file's column is skipped. The name `*` skips all unknown ones.
    pub map: Vec<(String, String)>,
}

/// The result of matching a file's names to table columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Matched {
    /// For each name, the position of its table column, or `None` if the file's column is skipped.
    pub column_indexes: Vec<Option<usize>>,
    /// The columns that a row writes: those of its cells, then that of its number.
    pub written: Vec<usize>,
    /// Names that match no column, except those that --map skips.
    pub unknown: Vec<String>,
    /// Names of generated columns.
    pub generated: Vec<String>,
}

impl Matched {
    /// Says which generated columns are skipped.
    pub fn remark(&self) -> Option<String> {
        let names = Some(self.generated.join(", ")).filter(|names| !names.is_empty())?;
        Some(format!("skipped, because the table computes the values: {names}"))
    }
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
            is_hidden: column.hidden,
            has_nanos: column.has_nanos,
            dialect: table.definition().dialect(),
            omitted: match (&column.generated, column.sequence, &column.default) {
                (Some(_), ..) => Omitted::Generated,
                (_, Some(_), _) => Omitted::Identity,
                (.., Some(_)) => Omitted::Default,
                _ => Omitted::Null,
            },
        });
        let key = table.key().iter().map(|part| part.column).collect();
        Columns { table: table.name().into(), targets: targets.collect(), key, map: map.to_vec() }
    }

    /// The names that a file without a header can have: all visible columns, or those that the table does
    /// not fill itself.
    pub fn orders(&self) -> Vec<Vec<String>> {
        let without = |left_out: &[Omitted]| {
            let targets = self
                .targets
                .iter()
                .filter(|target| !target.is_hidden && !left_out.contains(&target.omitted));
            targets.map(|target| target.name.clone()).collect()
        };
        let filled = [Omitted::Generated, Omitted::Identity];
        vec![without(&[]), without(&filled[..1]), without(&filled)]
    }

    /// Returns how many of the names match at least one column.
    pub fn count_known<'n>(&self, names: impl Iterator<Item = &'n str>) -> usize {
        names.filter(|name| !matches!(self.find(name), Ok(None))).count()
    }

    /// Finds the table column for each name in a file, and [checks](Self::check) the result.
    pub fn match_names<'n>(&self, names: impl Iterator<Item = &'n str>) -> Result<Matched, String> {
        let matched = self.find_all(names)?;
        self.check(&matched).map(|()| matched)
    }

    /// Finds the table column for each name in a file.
    ///
    /// # Errors
    /// A name is ambiguous, or two names match the same column.
    pub fn find_all<'n>(&self, names: impl Iterator<Item = &'n str>) -> Result<Matched, String> {
        let mut matched = Matched::default();
        let names: Vec<&str> = names.collect();
        for name in &names {
            // `price %` does not stand for `price` if the file has that too.
            let is_taken = |found: &usize| {
                let is_exact =
                    |name: &&str| name.trim().eq_ignore_ascii_case(&self.targets[*found].name);
                let is_rival = |other: &&str| is_exact(other) && self.mapped(other).is_none();
                !is_exact(name) && self.mapped(name).is_none() && names.iter().any(is_rival)
            };
            let mut index = self.find(name)?.filter(|found| !is_taken(found));
            match index {
                Some(found) if self.targets[found].omitted == Omitted::Generated => {
                    matched.generated.push(name.trim().to_owned());
                    index = None;
                }
                Some(found) if matched.written.contains(&found) => {
                    return Err(format!(
                        "column {name} occurs twice\nHint: skip every such column with --map \
                         '{name}=', or name all cells with --header --columns"
                    ));
                }
                Some(found) => matched.written.push(found),
                None if self.mapped(name).is_some() || self.skips(name) => {}
                None if self.skips_unknown() => {}
                None => matched.unknown.push(name.trim().to_owned()),
            }
            matched.column_indexes.push(index);
        }
        let numbered = self.targets.iter().position(|of| of.omitted == Omitted::RowNumber);
        matched.written.extend(numbered);
        Ok(matched)
    }

    /// Checks that the table has each column of a file, and that the file has those that every row
    /// needs.
    fn check(&self, matched: &Matched) -> Result<(), String> {
        let omitted =
            self.targets.iter().enumerate().filter(|(index, _)| !matched.written.contains(index));
        let (needed, optional): (Vec<&Target>, Vec<&Target>) = omitted
            .map(|(_, target)| target)
            .filter(|target| matches!(target.omitted, Omitted::Null | Omitted::Default))
            .partition(|target| target.is_needed());
        if needed.is_empty() && matched.unknown.is_empty() {
            return Ok(());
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
        let mut hints = Vec::new();
        if let Some(example) = needed.iter().chain(optional).next() {
            hints.push(format!("name its column with --map '{first}={}'", example.name));
        }
        if needed.is_empty() {
            hints.push(format!("skip it with --map '{first}=', or all such with --map '*='"));
        } else {
            message += &format!(", of which every row needs {}", list(needed));
        }
        format!("{message}\nHint: {}", hints.join("; "))
    }

    /// Whether a name stands for a column, or --map skips it.
    pub fn has(&self, name: &str) -> bool {
        self.mapped(name).is_some() || self.count_known([name].into_iter()) > 0
    }

    /// Whether a name is empty, or --map skips it by name.
    pub fn skips(&self, name: &str) -> bool {
        name.trim().is_empty() || self.mapped(name) == Some("")
    }

    /// Whether the user has asked to skip the file's columns that the table lacks.
    pub fn skips_unknown(&self) -> bool {
        self.mapped("*") == Some("")
    }

    /// The column that --map assigns to a name.
    fn mapped(&self, name: &str) -> Option<&str> {
        let mut map = self.map.iter();
        map.find(|(header, _)| header == name.trim()).map(|(_, column)| &column[..])
    }

    /// Finds the column that matches `name`, ignoring case. If none matches, tries again ignoring
    /// accents, spaces and punctuation too. It is an error if this second pass matches several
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
        let is_equal = |column: &str| {
            column.eq_ignore_ascii_case(&lower_name)
                || !column.is_ascii() && column.to_lowercase() == lower_name
        };
        if let (Some(index), _) = matching(&is_equal) {
            return Ok(Some(index));
        }
        let bare = words(&lower_name).concat();
        let made = identifier(&lower_name);
        let is_same = |column: &str| {
            let letters = column.bytes().filter(|byte| *byte != b'_');
            letters.map(|byte| byte.to_ascii_lowercase()).eq(bare.bytes())
                || !bare.starts_with(char::is_alphabetic) && column == made
                || !column.is_ascii() && words(column).concat() == bare
        };
        match matching(&is_same) {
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

/// The runs of letters and digits in a name, in lower case and without accents.
fn words(name: &str) -> Vec<String> {
    let decomposed = DecomposingNormalizerBorrowed::new_nfkd().normalize(name).to_lowercase();
    let mut plain = String::new();
    for letter in decomposed.chars() {
        match letter {
            '\u{300}'..='\u{36f}' => {}
            'ß' => plain += "ss",
            'æ' => plain += "ae",
            'œ' => plain += "oe",
            'ø' => plain += "o",
            'ł' => plain += "l",
            'đ' => plain += "d",
            'ı' => plain += "i",
            other => plain.push(other),
        }
    }
    let words = plain.split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// The names that a new table can give the column with this name in a file.
pub fn column_names(name: &str) -> Vec<String> {
    let names = native_identifier(name).into_iter().chain([identifier(name)]);
    names.filter(|name| !name.is_empty()).collect()
}

/// Makes a column name from a name in a file. It is empty if the name has no Latin letter or digit.
pub fn identifier(name: &str) -> String {
    let mut words = words(name);
    words.retain(|word| word.is_ascii());
    let mut made = words.join("_");
    made.truncate(NAME_BYTES_MAX);
    if made.starts_with(|first: char| first.is_ascii_digit()) { format!("c_{made}") } else { made }
}

/// Like [`identifier`], but keeps all letters. Returns `None` if they are all in ASCII.
pub fn native_identifier(name: &str) -> Option<String> {
    let name = ComposingNormalizerBorrowed::new_nfc().normalize(name).to_lowercase();
    let words = name.split(|letter| letter == '_' || !unicode_ident::is_xid_continue(letter));
    let words: Vec<&str> = words.filter(|word| word.contains(char::is_alphanumeric)).collect();
    let mut made = words.join("_");
    made.truncate(made.floor_char_boundary(NAME_BYTES_MAX));
    let prefix = if made.starts_with(unicode_ident::is_xid_start) { "" } else { "c_" };
    (!made.is_ascii()).then(|| format!("{prefix}{made}"))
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
            Target {
                in_key,
                not_null: declared.contains("NOT NULL"),
                ..Target::new(&name, data_type)
            }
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
        assert_eq!(matched("Id.,Flight dàte (*)", &[]), Ok(vec![Some(0), Some(3)]));
        assert_eq!(matched("id,LAST_SEEN", &[]), Ok(vec![Some(0), Some(1)]));
        assert_eq!(matched("id,,Day", &[("Day", "flight date")]), Ok(vec![Some(0), None, Some(3)]));
        assert_eq!(matched("id,Notes", &[("Notes", "")]), Ok(vec![Some(0), None]));
        assert_eq!(matched("a,id,b", &[("*", "")]), Ok(vec![None, Some(0), None]));
    }

    #[test]
    fn mismatches_are_reported_with_a_hint() {
        let table: &[(&str, &[&str])] = &[
            ("id,last seen", &["last_seen or lastseen", "--map 'last seen=last_seen'"]),
            ("flight_date", &["every row needs: id"]),
            ("id,flight_day", &["no column flight_day;", "--map 'flight_day=last_seen'"]),
            ("nr,lastseen", &["every row needs id", "no column nr;", "--map 'nr=id'"]),
            ("id,last_seen,lastseen,flight_date,Notes", &["no column Notes;", "--map 'Notes='"]),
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

    #[test]
    fn names_become_identifiers() {
        for (name, expected) in [
            ("Document no.", "document_no"),
            (" Größe (cm) ", "grosse_cm"),
            ("userId", "userid"),
            ("2024", "c_2024"),
            ("_id", "id"),
            ("名前", ""),
        ] {
            assert_eq!(identifier(name), expected);
        }
    }
}
