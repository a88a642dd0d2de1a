//! Runs random statements in PostgreSQL's dialect on two servers, and compares the types and the
//! rows of their answers. Each seed gives the columns other types of numbers, which the queries mix.

use super::generate::Generator;
use super::random::Random;
use super::statement::{Expr, Function, Query, Source};
use super::tables::{Table, Tables};
use super::{SHRINKS_MAX, Summary, shrink};
use ::tables::{Error, Result, Type, Value};
use sql::postgres::Connection;

const NUMBERS: [&str; 6] = ["smallint", "integer", "bigint", "numeric", "real", "double precision"];
const QUERIES: usize = 24;
const CHANGES: usize = 4;
const UNSUPPORTED: &str = "0A000";

/// The OIDs of a result's types, and its rows as texts. An error has its SQLSTATE and its message.
pub type Answer = std::result::Result<(Vec<u32>, Vec<Vec<Option<String>>>), [String; 2]>;

/// Meridian or the reference.
pub trait Server {
    /// Runs one statement.
    fn answer(&mut self, sql: &str) -> impl Future<Output = Answer>;
}

impl Server for Connection {
    async fn answer(&mut self, sql: &str) -> Answer {
        let found = self.ask_extended(&[sql]).await;
        found.error.map_or(Ok((found.types, found.rows)), |error| {
            Err([error.state.to_string(), error.message])
        })
    }
}

/// How a statement uses a query.
#[derive(Clone, Copy)]
enum Form {
    Select,
    Update,
    Delete,
}

enum Verdict {
    Agrees,
    Refused(String),
    /// The statement and both answers.
    Differs(String),
}

/// The two servers.
pub struct Pair<O, R>(O, R);

impl<O: Server, R: Server> Pair<O, R> {
    /// Compares Meridian with a reference.
    pub fn new(own: O, reference: R) -> Self {
        Pair(own, reference)
    }

    /// Runs one seed. A difference is described with the smallest statement that has one.
    ///
    /// # Errors
    /// A server cannot create or fill the tables.
    pub async fn run(&mut self, seed: u64) -> Result<std::result::Result<Summary, String>> {
        let random = &mut Random::new(seed);
        let tables = Tables::random(random).all;
        let setup = Vec::from_iter(tables.iter().flat_map(|table| setup(table, random)));
        for sql in &setup {
            self.require(sql).await?;
        }
        let mut cases =
            Vec::from_iter((0..QUERIES).map(|_| (Form::Select, Generator::new(random).query())));
        cases.push((Form::Select, Generator::new(random).not_in()));
        cases.extend((0..CHANGES).map(|_| {
            (*random.pick(&[Form::Update, Form::Delete]), Generator::new(random).touched())
        }));
        let mut summary = Summary { seeds: 1, ..Summary::default() };
        for (form, query) in cases {
            match self.judge(form, &query).await? {
                Verdict::Agrees => summary.agreed += 1,
                Verdict::Refused(reason) => *summary.refused.entry(reason).or_default() += 1,
                Verdict::Differs(found) => {
                    let smallest = self.smallest(form, query, found).await?;
                    return Ok(Err(format!(
                        "seed {seed}: PostgreSQL has another answer\n{};\n{smallest}",
                        setup.join(";\n")
                    )));
                }
            }
        }
        Ok(Ok(summary))
    }

    async fn require(&mut self, sql: &str) -> Result<()> {
        let done = self.0.answer(sql).await.and(self.1.answer(sql).await);
        done.map(drop)
            .map_err(|[state, message]| Error::internal(format!("{sql}: {state}: {message}")))
    }

    async fn judge(&mut self, form: Form, query: &Query) -> Result<Verdict> {
        let query = translated(query);
        let filter = query.filter.as_ref().map_or("true".to_owned(), Expr::to_string);
        let sql = match form {
            Form::Select => query.to_string(),
            Form::Update => {
                format!("UPDATE {} SET n = n + 0.5 WHERE {filter} RETURNING *", query.from)
            }
            Form::Delete => format!("DELETE FROM {} WHERE {filter} RETURNING *", query.from),
        };
        self.require("BEGIN").await?;
        let answers = [self.0.answer(&sql).await, self.1.answer(&sql).await];
        self.require("ROLLBACK").await?;
        Ok(match answers.map(|answer| lines(answer, query.page.is_some())) {
            [_, Err([state, message])] if state == UNSUPPORTED => {
                Verdict::Refused(format!("PostgreSQL: {message}"))
            }
            [Err([state, message]), _] if state == UNSUPPORTED => Verdict::Refused(message),
            [Ok(ours), Ok(right)] if ours == right => Verdict::Agrees,
            [Err(_), Err([_, message])] => Verdict::Refused(format!("both: {message}")),
            [ours, right] => {
                Verdict::Differs(format!("{sql};\n  right     {right:?}\n  answered  {ours:?}"))
            }
        })
    }

    async fn smallest(&mut self, form: Form, query: Query, mut found: String) -> Result<String> {
        let mut open = shrink::simpler(&query).into_iter();
        for _ in 0..SHRINKS_MAX {
            let Some(simpler) = open.next() else { break };
            if let Verdict::Differs(smaller) = self.judge(form, &simpler).await? {
                (open, found) = (shrink::simpler(&simpler).into_iter(), smaller);
            }
        }
        Ok(found)
    }
}

/// The statements that create and fill a table. A key with NULL leaves it without a primary key.
fn setup(Table { schema, rows }: &Table, random: &mut Random) -> Vec<String> {
    let name = schema.name;
    let columns = schema.columns.iter().map(|column| {
        let of = if column.data_type == Type::Bool { "boolean" } else { *random.pick(&NUMBERS) };
        format!("{} {of}{}", column.name, if column.nullable { "" } else { " NOT NULL" })
    });
    let columns = Vec::from_iter(columns).join(", ");
    let has_nulls =
        schema.columns.iter().any(|column| column.nullable && schema.key.contains(&column.name));
    let key =
        format!("{} ({})", if has_nulls { "UNIQUE" } else { "PRIMARY KEY" }, schema.key.join(", "));
    let mut all = vec![
        format!("DROP TABLE IF EXISTS {name}"),
        format!("CREATE TABLE {name} ({columns}, {key})"),
    ];
    all.extend(schema.indexes.iter().map(|(index, rest)| {
        format!("CREATE INDEX {index} ON {name} {}", rest.replace("STORING", "INCLUDE"))
    }));
    let row = |row: &Vec<Value>| {
        format!("({})", Vec::from_iter(row.iter().map(Value::to_string)).join(", "))
    };
    let rows = Vec::from_iter(rows.iter().map(row)).join(", ");
    all.extend((!rows.is_empty()).then(|| format!("INSERT INTO {name} VALUES {rows}")));
    all
}

/// The types, and then a line for each row. Of equal numbers such as 1.0 and 1, a group may keep any.
fn lines(answer: Answer, is_ordered: bool) -> std::result::Result<Vec<String>, [String; 2]> {
    let (types, rows) = answer?;
    let cell = |text: Option<String>| {
        let number = text.as_ref().and_then(|text| text.parse::<f64>().ok());
        number.map(|number| (number + 0.0).to_string()).or(text).unwrap_or("NULL".into())
    };
    let mut lines = Vec::from_iter(
        rows.into_iter().map(|row| Vec::from_iter(row.into_iter().map(cell)).join("|")),
    );
    if !is_ordered {
        lines.sort();
    }
    lines.insert(0, format!("types {types:?}"));
    Ok(lines)
}

fn translated(query: &Query) -> Query {
    query.mapped(&expr, &source)
}

fn source(of: &Source) -> Source {
    match of {
        Source::Table(..) => of.clone(),
        Source::Derived(query, alias) => Source::Derived(translated(query).into(), alias.clone()),
        Source::Join(kind, left, right, on) => {
            Source::Join(*kind, source(left).into(), source(right).into(), on.as_ref().map(expr))
        }
    }
}

fn expr(of: &Expr) -> Expr {
    let all = |parts: &[Expr]| Vec::from_iter(parts.iter().map(expr));
    match of {
        Expr::Null(Type::Int64) => Expr::Sql("NULL::integer".into()),
        Expr::Call(Function::If, parts) if let [condition, then, otherwise] = &all(parts)[..] => {
            Expr::Sql(format!("CASE WHEN {condition} THEN {then} ELSE {otherwise} END"))
        }
        Expr::Call(function, parts) => Expr::Call(*function, all(parts)),
        Expr::Subquery(quantifier, parts, query) => {
            Expr::Subquery(*quantifier, all(parts), translated(query).into())
        }
        Expr::Column(..)
        | Expr::Literal(_)
        | Expr::Null(_)
        | Expr::Sql(_)
        | Expr::Aggregate(..) => of.clone(),
    }
}
