//! Translates the schema of a SQLite file, and lists what has no translation.

use super::schema::{self, Object, Reference, SourceColumn, SourceIndex};
use super::types;
use crate::columns::{Columns, Target, identifier, native_identifier};
use crate::create::names::{quoted, unused_name};
use crate::create::{set_key, statement};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};
use sql::{PartKind, Type};
use std::collections::HashSet;
use std::sync::Arc;

/// The keywords of clauses that SQLite reports only within the text of a table.
const CLAUSES: [(&str, &str); 4] = [
    ("CHECK", "CHECK constraints"),
    ("COLLATE", "collations"),
    ("CONFLICT", "ON CONFLICT clauses"),
    ("DEFERRED", "deferral of foreign keys"),
];

#[derive(Default)]
pub struct Plan {
    pub tables: Vec<NewTable>,
    /// The indexes and foreign keys, each with its description and its statement.
    pub additions: Vec<(String, String)>,
    /// Changed names and types.
    pub remarks: Vec<String>,
    pub left_out: Vec<String>,
    /// The names of the tables and indexes, in lower case.
    taken: HashSet<String>,
    has_extensions: bool,
}

#[derive(Clone)]
pub struct NewTable {
    /// The names of the table and its columns in the file.
    pub source: String,
    pub source_columns: Vec<String>,
    pub columns: Arc<Columns>,
    pub statement: String,
    pub rows: u64,
}

impl NewTable {
    fn column(&self, source: &str) -> Option<&Target> {
        let position = self.source_columns.iter().position(|of| of.eq_ignore_ascii_case(source))?;
        Some(&self.columns.targets[position])
    }
}

/// What the values of a column allow.
struct Contents {
    types: Vec<Type>,
    nulls: u64,
    highest: i64,
}

impl Plan {
    /// Plans all tables, or `only` one. `has_extensions` allows what Cloud Spanner lacks.
    pub fn of(file: &Connection, only: Option<&str>, has_extensions: bool) -> Result<Plan> {
        let mut plan = Plan { has_extensions, ..Plan::default() };
        let mut objects = schema::objects(file)?;
        objects.retain(|object| only.is_none_or(|name| name.eq_ignore_ascii_case(&object.name)));
        for object in objects {
            if object.kind == "table" {
                plan.add_table(file, &object)?;
            } else {
                plan.left_out.push(format!("{} {}", object.kind, object.name));
            }
        }
        let tables = plan.tables.clone();
        for table in &tables {
            schema::indexes(file, &table.source)?
                .iter()
                .for_each(|index| plan.add_index(table, index));
        }
        for table in &tables {
            let references = schema::references(file, &table.source)?;
            references
                .chunk_by(|a, b| a.key_id == b.key_id)
                .for_each(|key| plan.add_reference(table, key));
        }
        Ok(plan)
    }

    fn add_table(&mut self, file: &Connection, object: &Object) -> Result<()> {
        let table = new_name(&object.name, "data", self.has_extensions, &mut self.taken);
        if table != object.name {
            self.remarks.push(format!("table {} is named {table}", object.name));
        }
        let sources = schema::columns(file, &object.name)?;
        let (rows, contents) = examine(file, &object.name, &sources)?;
        let targets = self.targets(&table, &sources, &contents, rows);
        let mut clauses: Vec<Option<String>> = sources
            .iter()
            .zip(&targets)
            .map(|(source, target)| self.default_of(&table, source, target))
            .collect();
        let mut key: Vec<usize> =
            (0..sources.len()).filter(|at| sources[*at].key_place > 0).collect();
        key.sort_by_key(|at| sources[*at].key_place);
        if key.iter().any(|at| contents[*at].nulls > 0) {
            self.remarks
                .push(format!("the key of {table} has NULLs, so it becomes a unique index"));
            key.clear();
        }
        if let [at] = key[..]
            && sources[at].declared.eq_ignore_ascii_case("INTEGER")
            && targets[at].data_type == Type::Int64
        {
            let last = contents[at].highest.max(schema::last_increment(file, &object.name)?);
            clauses[at] = Some(self.identity(last));
        }
        self.list_clauses(&table, &object.statement);
        let mut columns = Columns { table, targets, key: Vec::new(), map: Vec::new() };
        set_key(&mut columns, key);
        self.tables.push(NewTable {
            source: object.name.clone(),
            source_columns: sources.into_iter().map(|source| source.name).collect(),
            statement: statement(&columns, None, |column| clauses[column].clone()),
            columns: Arc::new(columns),
            rows,
        });
        Ok(())
    }

    fn targets(
        &mut self,
        table: &str,
        sources: &[SourceColumn],
        contents: &[Contents],
        rows: u64,
    ) -> Vec<Target> {
        let mut taken = HashSet::new();
        let mut targets = Vec::new();
        for (source, contents) in sources.iter().zip(contents) {
            let numbered = format!("column_{}", targets.len() + 1);
            let name = new_name(&source.name, &numbered, self.has_extensions, &mut taken);
            if name != source.name {
                self.remarks.push(format!("column {} of {table} is named {name}", source.name));
            }
            let declared = types::declared(&source.declared);
            let is_unknown = declared.is_none() && contents.nulls == rows;
            let data_type = if is_unknown { Type::String(None) } else { contents.types[0] };
            if let Some(declared) = declared.filter(|declared| *declared != data_type) {
                self.remarks.push(format!(
                    "{table}.{name} is {data_type}, because {declared} does not fit all its values"
                ));
            }
            targets.push(Target { not_null: source.not_null, ..Target::new(&name, data_type) });
        }
        targets
    }

    fn default_of(
        &mut self,
        table: &str,
        source: &SourceColumn,
        target: &Target,
    ) -> Option<String> {
        let name = &target.name;
        if source.is_generated {
            self.left_out.push(format!("the formula of {table}.{name}; its values are copied"));
        }
        let written = source.default.as_ref()?;
        let default = types::default(written, target.data_type);
        if default.is_none() {
            self.left_out.push(format!("the default {written} of {table}.{name}"));
        }
        default.map(|value| format!("DEFAULT ({value})"))
    }

    /// The clause that numbers new rows, as `INTEGER PRIMARY KEY` does.
    fn identity(&self, last: i64) -> String {
        if self.has_extensions && last < i64::MAX / 2 {
            format!("GENERATED BY DEFAULT AS IDENTITY (START WITH {})", last + 1)
        } else {
            "GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE)".into()
        }
    }

    fn list_clauses(&mut self, table: &str, declaration: &str) {
        // In SQLite, a backslash escapes nothing and `#` begins no comment.
        let declaration = declaration.replace(['\\', '#'], "_");
        let parts = sql::parts(&declaration);
        for (keyword, description) in CLAUSES {
            let mut words = parts.iter().filter(|part| part.kind == PartKind::Word);
            if words.any(|word| declaration[word.range.clone()].eq_ignore_ascii_case(keyword)) {
                self.left_out.push(format!("the {description} of {table}"));
            }
        }
    }

    fn add_index(&mut self, table: &NewTable, index: &SourceIndex) {
        let description = format!("index {}", index.name);
        let targets = index.parts.iter().map(|(name, _)| table.column(name.as_ref()?));
        let Some(targets) = targets.collect::<Option<Vec<_>>>().filter(|_| !index.is_partial)
        else {
            return self
                .left_out
                .push(format!("{description}: it has an expression or a condition"));
        };
        if index.is_key && targets.iter().all(|target| target.in_key) {
            return;
        }
        if index.has_collation {
            self.left_out.push(format!("the collation of {description}"));
        }
        let kind = match (index.is_unique, targets.iter().all(|target| target.not_null)) {
            (false, _) => "",
            (true, true) => "UNIQUE ",
            (true, false) => "UNIQUE NULL_FILTERED ",
        };
        let wished = index.name.replace("sqlite_autoindex", "unique");
        let name = quoted(&new_name(&wished, "idx", false, &mut self.taken));
        let parts = targets.iter().zip(&index.parts).map(|(target, (_, descends))| {
            quoted(&target.name) + if *descends { " DESC" } else { "" }
        });
        let (table, parts) = (quoted(&table.columns.table), parts.collect::<Vec<_>>().join(", "));
        self.additions
            .push((description, format!("CREATE {kind}INDEX {name} ON {table} ({parts})")));
    }

    fn add_reference(&mut self, table: &NewTable, key: &[Reference]) {
        let Reference { parent, on_update, on_delete, .. } = &key[0];
        let description = format!("the foreign key from {} to {parent}", table.source);
        let parent = self.tables.iter().find(|of| of.source.eq_ignore_ascii_case(parent));
        let Some(mut statement) = parent.and_then(|parent| foreign_key(table, parent, key)) else {
            return self.left_out.push(format!("{description}: its target is missing"));
        };
        for (event, action) in [("DELETE", on_delete), ("UPDATE", on_update)] {
            match (event, &action[..]) {
                (_, "NO ACTION" | "RESTRICT") => {}
                ("DELETE", "CASCADE") => statement += " ON DELETE CASCADE",
                _ => self.left_out.push(format!("ON {event} {action} of {description}")),
            }
        }
        self.additions.push((description, statement));
    }
}

fn foreign_key(table: &NewTable, parent: &NewTable, key: &[Reference]) -> Option<String> {
    let (mut from, mut to) = (Vec::new(), Vec::new());
    for (place, part) in key.iter().enumerate() {
        let in_key = || parent.source_columns.get(*parent.columns.key.get(place)?);
        from.push(quoted(&table.column(&part.from)?.name));
        to.push(quoted(&parent.column(part.to.as_ref().or_else(in_key)?)?.name));
    }
    let (table, parent) = (quoted(&table.columns.table), quoted(&parent.columns.table));
    let (from, to) = (from.join(", "), to.join(", "));
    Some(format!("ALTER TABLE {table} ADD FOREIGN KEY ({from}) REFERENCES {parent} ({to})"))
}

/// Reads a table, and returns the number of its rows too.
fn examine(
    file: &Connection,
    table: &str,
    columns: &[SourceColumn],
) -> Result<(u64, Vec<Contents>)> {
    let empty = |column: &SourceColumn| {
        let declared = types::declared(&column.declared)
            .filter(|of| *of != Type::Json || column.key_place == 0);
        Contents { types: types::candidates(declared), nulls: 0, highest: 0 }
    };
    let mut all: Vec<Contents> = columns.iter().map(empty).collect();
    let mut query = file.prepare(&schema::rows_of(table))?;
    let mut rows = query.query([])?;
    let mut count = 0;
    while let Some(row) = rows.next()? {
        count += 1;
        for (column, contents) in all.iter_mut().enumerate() {
            let value = row.get_ref(column)?;
            match value {
                ValueRef::Null => contents.nulls += 1,
                ValueRef::Integer(number) => contents.highest = contents.highest.max(number),
                _ => {}
            }
            contents
                .types
                .retain(|of| matches!(of, Type::Bytes(_)) || types::convert(value, *of).is_some());
        }
    }
    Ok((count, all))
}

/// Keeps a name that is valid and free, and otherwise makes one.
fn new_name(
    source: &str,
    otherwise: &str,
    has_extensions: bool,
    taken: &mut HashSet<String>,
) -> String {
    let is_valid = source.len() <= 120
        && source.starts_with(|first: char| {
            first.is_ascii_alphabetic() || first == '_' && has_extensions
        })
        && source.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let made =
        native_identifier(source).filter(|_| has_extensions).unwrap_or_else(|| identifier(source));
    let wished = match &made[..] {
        _ if is_valid => source,
        "" => otherwise,
        made => made,
    };
    let name = unused_name(wished, |name| taken.contains(&name.to_lowercase()));
    taken.insert(name.to_lowercase());
    name
}
