//! Translates the schema of a SQLite file, and lists what has no translation.

use super::contents::{Source, follow_parents};
use super::schema::{self, Reference, SourceColumn, SourceIndex};
use super::{ONE_TABLE, types, unreadable};
use crate::columns::{Columns, Target, identifier, native_identifier};
use crate::create::names::{quoted, unused_name};
use crate::create::{identity, set_key, statement};
use rusqlite::{Connection, ErrorCode};
use sql::row::CELL_BYTES_MAX;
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
    /// The parts of the schema that have no translation.
    pub left_out: Vec<String>,
    /// The tables that need a function, a collation or a module of their program.
    pub unreadable: Vec<String>,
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

impl Plan {
    /// Plans all tables, or `only` one. `has_extensions` allows what Cloud Spanner lacks.
    pub fn of(file: &Connection, only: Option<&str>, has_extensions: bool) -> Result<Plan, String> {
        let mut plan = Plan { has_extensions, ..Plan::default() };
        let mut sources = plan.read(file, only).map_err(unreadable)?;
        if let Some((row, of)) =
            sources.iter().find_map(|of| Some((of.too_large?, &of.object.name)))
        {
            return Err(format!(
                "row {row} of table {of} has a value of more than {CELL_BYTES_MAX} bytes, which no \
                 column holds\nHint: {ONE_TABLE}"
            ));
        }
        follow_parents(file, &mut sources).map_err(unreadable)?;
        let names: Vec<&str> = sources.iter().map(|source| &source.object.name[..]).collect();
        let names = new_names(&names, |_| "data".into(), has_extensions, &mut plan.taken);
        for (source, name) in sources.iter_mut().zip(names) {
            let flaw =
                source.verify(file).map_err(|error| format!("cannot examine {name}: {error}"))?;
            if let Some(flaw) = flaw {
                plan.remarks
                    .push(format!("the key of {name} {flaw}, so the table gets a hidden key"));
                source.key.clear();
            }
            let last = schema::last_increment(file, &source.object.name).map_err(unreadable)?;
            plan.add_table(source, name, last);
        }
        let tables = plan.tables.clone();
        for (table, source) in tables.iter().zip(&sources) {
            source.indexes.iter().for_each(|index| plan.add_index(table, index));
        }
        for (table, source) in tables.iter().zip(&sources) {
            let keys = source.references.chunk_by(|a, b| a.key_id == b.key_id);
            keys.for_each(|key| plan.add_reference(table, key));
        }
        Ok(plan)
    }

    fn read(&mut self, file: &Connection, only: Option<&str>) -> rusqlite::Result<Vec<Source>> {
        let mut objects = schema::objects(file)?;
        objects.retain(|object| only.is_none_or(|name| name.eq_ignore_ascii_case(&object.name)));
        let mut sources = Vec::new();
        for object in objects {
            let description = format!("{} {}", object.kind, object.name);
            let is_virtual = object.kind == "virtual table";
            match (object.kind == "table" || is_virtual).then(|| Source::read(file, object)) {
                None => self.left_out.push(description),
                Some(Ok(source)) => {
                    self.left_out
                        .extend(is_virtual.then(|| format!("{description}; its rows are copied")));
                    sources.push(source);
                }
                // The file is intact, but the table needs a part of its program.
                Some(Err(error))
                    if matches!(error.sqlite_error_code(), None | Some(ErrorCode::Unknown)) =>
                {
                    self.unreadable.push(format!("{description}: {error}"));
                }
                Some(Err(error)) => return Err(error),
            }
        }
        Ok(sources)
    }

    fn add_table(&mut self, source: &Source, table: String, last_increment: i64) {
        let Source { object, key, rows, .. } = source;
        if table != object.name {
            self.remarks.push(format!("table {} is named {table}", object.name));
        }
        let targets = self.targets(&table, source);
        let mut clauses: Vec<Option<String>> = source
            .columns
            .iter()
            .zip(&targets)
            .map(|(source, target)| self.default_of(&table, source, target))
            .collect();
        if let [at] = key[..]
            && source.columns[at].declared.eq_ignore_ascii_case("INTEGER")
            && targets[at].data_type == Type::Int64
        {
            let last = source.contents[at].highest.max(last_increment);
            clauses[at] = Some(identity(self.has_extensions.then_some(last)));
        }
        self.list_clauses(&table, &object.statement);
        let mut columns = Columns { table, targets, key: Vec::new(), map: Vec::new() };
        set_key(&mut columns, key.clone());
        let last_row = self.has_extensions.then_some(*rows as i64);
        self.tables.push(NewTable {
            source: object.name.clone(),
            source_columns: source.columns.iter().map(|column| column.name.clone()).collect(),
            statement: statement(&columns, None, last_row, |column| clauses[column].clone()),
            columns: Arc::new(columns),
            rows: *rows,
        });
    }

    fn targets(&mut self, table: &str, source: &Source) -> Vec<Target> {
        let names: Vec<&str> = source.columns.iter().map(|column| &column.name[..]).collect();
        let numbered = |at: usize| format!("column_{}", at + 1);
        let names = new_names(&names, numbered, self.has_extensions, &mut HashSet::new());
        let mut targets = Vec::new();
        for ((column, contents), name) in source.columns.iter().zip(&source.contents).zip(names) {
            if name != column.name {
                self.remarks.push(format!("column {} of {table} is named {name}", column.name));
            }
            let data_type = contents.data_type();
            let is_retyped = types::declared(&column.declared).is_some_and(|of| of != data_type);
            if let Some(reason) = contents.reason.as_ref().filter(|_| is_retyped) {
                self.remarks.push(format!("{table}.{name} is {data_type}, because {reason}"));
            } else if let Some(altered) = &contents.altered {
                self.remarks.push(format!("{table}.{name} is {data_type}: {altered}"));
            }
            targets.push(Target { not_null: column.not_null, ..Target::new(&name, data_type) });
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
        let name = quoted(&new_names(&[&wished[..]], |_| "idx".into(), false, &mut self.taken)[0]);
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

/// Keeps the names that are valid and free, and then makes names for the others.
fn new_names(
    sources: &[&str],
    otherwise: impl Fn(usize) -> String,
    has_extensions: bool,
    taken: &mut HashSet<String>,
) -> Vec<String> {
    let wished =
        |at: usize| valid_name(sources[at], has_extensions).unwrap_or_else(|| otherwise(at));
    let mut names: Vec<String> = (0..sources.len()).map(wished).collect();
    let mut order: Vec<usize> = (0..sources.len()).collect();
    order.sort_by_key(|at| names[*at].to_lowercase() != sources[*at].to_lowercase());
    for at in order {
        names[at] = unused_name(&names[at], |name| taken.contains(&name.to_lowercase()));
        taken.insert(names[at].to_lowercase());
    }
    names
}

fn valid_name(source: &str, has_extensions: bool) -> Option<String> {
    let is_valid = source.len() <= 120
        && source.starts_with(|first: char| {
            first.is_ascii_alphabetic() || first == '_' && has_extensions
        })
        && source.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let made =
        native_identifier(source).filter(|_| has_extensions).unwrap_or_else(|| identifier(source));
    Some(if is_valid { source.to_owned() } else { made }).filter(|name| !name.is_empty())
}
