//! Small random tables with NULLs and duplicates. Some are empty.

use super::codings::{Coding, PLAIN};
use super::random::Random;
use ::tables::{Row, Type, Value, numeric};

/// A column.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    /// The column name.
    pub name: &'static str,
    /// The type: BOOL, INT64 or NUMERIC.
    pub data_type: Type,
    /// Whether the column can be NULL.
    pub nullable: bool,
}

/// A table schema.
#[derive(Debug)]
pub struct Schema {
    /// The table name.
    pub name: &'static str,
    /// The table's columns.
    pub columns: &'static [Column],
    /// The primary key columns.
    pub key: &'static [&'static str],
    /// Each index's name, and the SQL that follows `CREATE INDEX name ON table`.
    pub indexes: &'static [(&'static str, &'static str)],
}

const fn int(name: &'static str, nullable: bool) -> Column {
    Column { name, data_type: Type::Int64, nullable }
}

const fn bool(name: &'static str) -> Column {
    Column { name, data_type: Type::Bool, nullable: true }
}

const fn numeric(name: &'static str) -> Column {
    Column { name, data_type: Type::Numeric, nullable: true }
}

/// The schemas, which are the same for every seed. Each table has a non-key column `n`.
pub static SCHEMAS: [Schema; 3] = [
    Schema {
        name: "a",
        columns: &[int("id", false), int("x", true), int("y", true), int("n", false), bool("f")],
        key: &["id"],
        indexes: &[
            ("a_x", "(x)"),
            ("a_y", "(y DESC, x) STORING (n)"),
            ("a_f", "(f) STORING (x, y, n)"),
        ],
    },
    Schema {
        name: "b",
        columns: &[int("x", true), int("id", false), int("n", false), numeric("y")],
        key: &["x", "id"],
        indexes: &[("b_n", "(n, y)"), ("b_y", "(y) STORING (n)")],
    },
    Schema {
        name: "c",
        columns: &[int("id", false), int("n", true), bool("f")],
        key: &["id"],
        indexes: &[("c_n", "(n)")],
    },
];

/// A table and its rows.
#[derive(Clone, Debug)]
pub struct Table {
    /// The schema.
    pub schema: &'static Schema,
    /// The table's rows.
    pub rows: Vec<Row>,
}

/// The tables generated from one seed.
#[derive(Clone, Debug)]
pub struct Tables {
    /// One table for each schema.
    pub all: Vec<Table>,
    /// How the database stores the numbers of these tables.
    pub coding: &'static Coding,
}

impl Schema {
    /// Returns the `CREATE TABLE` statement.
    pub fn create(&self, coding: &Coding) -> String {
        let column = |column: &Column| {
            let is_kept = coding.is_plain() || column.data_type == Type::Bool;
            let data_type = if is_kept { column.data_type } else { coding.data_type };
            let null = if column.nullable { "" } else { " NOT NULL" };
            format!("{} {data_type}{null}", column.name)
        };
        let columns: Vec<String> = self.columns.iter().map(column).collect();
        let columns = columns.join(", ");
        let key = self.key.join(", ");
        format!("CREATE TABLE {} ({columns}) PRIMARY KEY ({key})", coding.name(self.name))
    }

    /// Returns the `CREATE INDEX` statements.
    pub fn create_indexes(&self, coding: &Coding) -> impl Iterator<Item = String> {
        self.indexes.iter().map(|(name, rest)| {
            format!("CREATE INDEX {} ON {} {rest}", coding.name(name), coding.name(self.name))
        })
    }

    /// Returns the position of a column.
    fn place(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }
}

impl Table {
    /// Returns the column names.
    pub fn columns(&self) -> impl Iterator<Item = &'static str> {
        self.schema.columns.iter().map(|column| column.name)
    }

    /// Returns the `INSERT` statement, or `None` if the table is empty.
    pub fn insert(&self, coding: &Coding) -> Option<String> {
        let row = |(place, row): (usize, &Row)| {
            let literal = |value: &Value| match value {
                // The two zeros of a float are equal, but their bits differ.
                Value::Int64(0) if coding.data_type == Type::Float64 && place % 2 == 1 => {
                    "-0.0".to_owned()
                }
                other => coding.literal(other),
            };
            format!("({})", row.iter().map(literal).collect::<Vec<String>>().join(", "))
        };
        let rows: Vec<String> = self.rows.iter().enumerate().map(row).collect();
        let name = coding.name(self.schema.name);
        let columns = self.columns().collect::<Vec<_>>();
        let head = format!("INSERT INTO {name} ({}) VALUES ", columns.join(", "));
        (!rows.is_empty()).then(|| head + &rows.join(", "))
    }
}

impl Tables {
    /// Generates tables with up to seven rows.
    pub fn random(random: &mut Random) -> Tables {
        let table = |schema| Table { schema, rows: rows(schema, random) };
        Tables { all: SCHEMAS.iter().map(table).collect(), coding: &PLAIN }
    }

    /// Returns a copy for another coding. Fractions are cut off, because only integers have codes.
    pub fn coded(&self, coding: &'static Coding) -> Tables {
        let mut all = self.all.clone();
        for value in all.iter_mut().flat_map(|table| &mut table.rows).flatten() {
            if let Value::Numeric(units) = value {
                *value = Value::Int64((*units / numeric::ONE) as i64);
            }
        }
        Tables { all, coding }
    }

    /// Looks up a table by name.
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.all.iter().find(|table| table.schema.name == name)
    }
}

fn rows(schema: &Schema, random: &mut Random) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    let count = if random.percent(10) { 0 } else { 2 + random.below(6) };
    // Some tables have no NULLs, even in nullable columns.
    let nulls = *random.pick(&[0, 25, 25, 60]);
    let key: Vec<usize> = schema.key.iter().filter_map(|name| schema.place(name)).collect();
    for _ in 0..count {
        let row: Row = schema.columns.iter().map(|column| value(column, nulls, random)).collect();
        if !rows.iter().any(|other| key.iter().all(|place| other[*place] == row[*place])) {
            rows.push(row);
        }
    }
    rows
}

fn value(column: &Column, nulls: usize, random: &mut Random) -> Value {
    match column.data_type {
        _ if column.nullable && random.percent(nulls) => Value::Null,
        Type::Bool => Value::Bool(random.percent(50)),
        // Multiples of 0.5, from -1 to 3.
        Type::Numeric => Value::Numeric((random.below(9) as i128 - 2) * (numeric::ONE / 2)),
        _ => Value::Int64(random.below(5) as i64 - 1),
    }
}
