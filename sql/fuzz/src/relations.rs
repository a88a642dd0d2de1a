//! Relations that must hold between the results of statements.
//!
//! | relation | compares |
//! |---|---|
//! | [`Answer`](Relation::Answer) | the rows of a query, and their order, with the naive evaluator |
//! | [`Partition`](Relation::Partition) | all rows with the parts for `p`, `NOT p`, `p IS NULL` |
//! | [`Changes`](Relation::Changes) | the rows of `SELECT`, `UPDATE` and `DELETE` with the same `WHERE` |
//! | [`Paths`](Relation::Paths) | the rows of a query over the primary key and over each index |
//! | [`Children`](Relation::Children) | as `Answer`, for queries with an array of other rows in each row |
//! | [`Functions`](Relation::Functions) | the values of a function for literals, parameters and columns |
//! | [`Order`](Relation::Order) | the rows of a query with `ORDER BY` with the same rows, sorted |

use super::codings::decoded;
use super::functions::Calls;
use super::orders::Sorted;
use super::statement::{Expr, Function, Page, Query, Source, lines, lines_in_order};
use super::tables::Tables;
use super::{evaluate, patiently, shrink};
use ::tables::{ErrorKind, Result, Row, Value};
use sql::execute::Session;
use std::fmt;

/// A relation that must hold between the results of statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// The database and the evaluator return the same rows.
    Answer,
    /// Every row is in exactly one of the results for `p`, `NOT p` and `p IS NULL`.
    Partition,
    /// `UPDATE` and `DELETE` change the rows that `SELECT` returns.
    Changes,
    /// Every index on a table returns the same rows as its primary key (A1).
    Paths,
    /// The database and the evaluator return the same rows when each row contains an array of other
    /// rows.
    Children,
    /// A function returns the same results for literals, parameters and columns.
    Functions,
    /// `ORDER BY` sorts the rows.
    Order,
}

/// Statements and the relation to test.
#[derive(Clone, Debug, PartialEq)]
pub enum Case {
    /// A query, used by every relation except `Functions` and `Order`. `Partition` and `Changes`
    /// test its `WHERE` condition.
    Query(Relation, Box<Query>),
    /// Function calls, used by `Functions`.
    Calls(Calls),
    /// A sorted query, used by `Order`.
    Sorted(Sorted),
}

/// The result of a case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The relation holds.
    Agrees,
    /// A statement is not supported. Holds the error message.
    Refused(String),
    /// The relation is violated.
    Differs(Difference),
    /// The query has no defined result.
    Invalid,
}

impl Difference {
    /// Whether two failures are alike: either both have wrong rows, or their error messages start
    /// the same way.
    pub fn is_like(&self, other: &Difference) -> bool {
        self.error == other.error
    }
}

/// A wrong result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The statement with the wrong result.
    pub statement: String,
    /// The expected rows, one per line.
    pub wanted: Vec<String>,
    /// The rows that the database returned, or the error.
    pub got: Vec<String>,
    /// The start of the error message, if any.
    error: Option<String>,
}

impl fmt::Display for Relation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Relation::Answer | Relation::Children => {
                "the result differs from that of the naive evaluator"
            }
            Relation::Partition => {
                "the rows of p, NOT p and p IS NULL together differ from all rows"
            }
            Relation::Changes => "SELECT, UPDATE and DELETE touch different rows",
            Relation::Paths => "an index gives other rows than the table",
            Relation::Functions => "a function has other values for columns than for literals",
            Relation::Order => "ORDER BY does not sort the rows",
        })
    }
}

impl Case {
    /// The relation to test.
    pub fn relation(&self) -> Relation {
        match self {
            Case::Query(relation, _) => *relation,
            Case::Calls(_) => Relation::Functions,
            Case::Sorted(_) => Relation::Order,
        }
    }

    /// Returns all cases that are one step simpler.
    pub fn simpler(&self) -> Vec<Case> {
        match self {
            Case::Query(relation, query) => {
                let queries = shrink::simpler(query).into_iter();
                queries.map(|query| Case::Query(*relation, Box::new(query))).collect()
            }
            Case::Calls(calls) => calls.simpler().into_iter().map(Case::Calls).collect(),
            Case::Sorted(query) => query.simpler().into_iter().map(Case::Sorted).collect(),
        }
    }

    /// Runs the case's statements. `tables` holds the rows that are in the database.
    pub async fn judge(&self, session: &mut Session, tables: &Tables) -> Verdict {
        let (relation, query) = match self {
            Case::Query(relation, query) => (*relation, query),
            Case::Calls(calls) => return calls.judge(session).await,
            Case::Sorted(query) => return query.judge(session).await,
        };
        let Ok(expected) = evaluate::answer(query, tables) else { return Verdict::Invalid };
        let judged = match relation {
            Relation::Answer => answer(query, session, tables, lines(&expected)).await,
            Relation::Children => {
                let statement = sql(query, tables);
                let got = rows(session, &statement).await;
                compare(statement, lines(&expected), got)
            }
            Relation::Partition => partition(query, session, tables).await,
            Relation::Changes => changes(query, session, tables, lines(&expected)).await,
            Relation::Paths => paths(query, session, tables, lines(&expected)).await,
            Relation::Functions | Relation::Order => Err(Verdict::Invalid), // they have other cases
        };
        judged.err().unwrap_or(Verdict::Agrees)
    }
}

/// The result of one comparison. `Err` ends the case with a verdict.
pub(super) type Judged = std::result::Result<(), Verdict>;

/// Compares the rows that a statement returns with the expected rows.
pub(super) fn compare(statement: String, wanted: Vec<String>, got: Result<Vec<String>>) -> Judged {
    let (got, error) = match got {
        Ok(got) if got == wanted => return Ok(()),
        Ok(got) => (got, None),
        Err(error) if error.kind() == ErrorKind::Unsupported => {
            return Err(Verdict::Refused(error.message().to_owned()));
        }
        Err(error) => {
            let text = format!("{:?}: {error}", error.kind());
            (vec![text.clone()], Some(text.chars().take(40).collect()))
        }
    };
    Err(Verdict::Differs(Difference { statement, wanted, got, error }))
}

/// Returns the statement that runs a query over the database's copy of the tables.
fn sql(query: &Query, tables: &Tables) -> String {
    tables.coding.query(query).to_string()
}

async fn rows(session: &mut Session, statement: &str) -> Result<Vec<String>> {
    patiently(session, async |session: &mut Session| rows_once(session, statement).await).await
}

async fn rows_once(session: &mut Session, statement: &str) -> Result<Vec<String>> {
    Ok(lines(&numbers(session, statement).await?))
}

async fn numbers(session: &mut Session, statement: &str) -> Result<Vec<Row>> {
    Ok(decoded(session.execute(statement).await?.collect().await?))
}

/// Compares a query's rows with the evaluator's. If the rows are not all equal, also compares the
/// order that `ORDER BY` gives them.
async fn answer(
    query: &Query,
    session: &mut Session,
    tables: &Tables,
    expected: Vec<String>,
) -> Judged {
    let has_order = expected.first() != expected.last();
    let statement = sql(query, tables);
    let got = rows(session, &statement).await;
    compare(statement, expected, got)?;
    if !has_order {
        return Ok(());
    }
    let page = query.page.unwrap_or(Page { limit: usize::MAX, offset: 0, key: None });
    let sorted = Query { page: Some(page), ..query.clone() };
    let expected = evaluate::answer(&sorted, tables).map_err(|_| Verdict::Invalid)?;
    let statement = sql(&sorted, tables);
    let got = patiently(session, async |session: &mut Session| {
        Ok(lines_in_order(&numbers(session, &statement).await?))
    });
    let got = got.await;
    compare(statement, lines_in_order(&expected), got)
}

async fn partition(query: &Query, session: &mut Session, tables: &Tables) -> Judged {
    let Some(filter) = &query.filter else { return Ok(()) };
    let parts = [
        filter.clone(),
        Expr::Call(Function::Not, vec![filter.clone()]),
        Expr::Call(Function::IsNull, vec![filter.clone()]),
    ];
    let mut all = Vec::new();
    for part in parts {
        let statement = sql(&Query { filter: Some(part), ..query.clone() }, tables);
        match rows(session, &statement).await {
            Ok(rows) => all.extend(rows),
            wrong => compare(statement, Vec::new(), wrong)?,
        }
    }
    all.sort();
    let whole = Query { filter: None, ..query.clone() };
    let expected = evaluate::answer(&whole, tables).map_err(|_| Verdict::Invalid)?;
    compare(sql(query, tables), lines(&expected), Ok(all))
}

async fn paths(
    query: &Query,
    session: &mut Session,
    tables: &Tables,
    expected: Vec<String>,
) -> Judged {
    let Source::Table(name, alias) = &query.from else { return Err(Verdict::Invalid) };
    let Some(table) = tables.table(name) else { return Err(Verdict::Invalid) };
    let name = tables.coding.name(name);
    let indexes = table.schema.indexes.iter().map(|(index, _)| tables.coding.name(index));
    let catalog = session.database().catalog().await;
    let has_indexes = catalog.tables().any(|table| !table.indexes().is_empty());
    for index in indexes.chain(["_BASE_TABLE".to_owned()]) {
        let from = Source::Table(format!("{name}@{{FORCE_INDEX={index}}}"), alias.clone());
        let statement = Query { from, ..tables.coding.query(query) }.to_string();
        match rows(session, &statement).await {
            // The indexes were not created, so there is nothing to compare.
            Err(error) if error.kind() == ErrorKind::Schema && !has_indexes => {}
            got => compare(statement, expected.clone(), got)?,
        }
    }
    Ok(())
}

/// The marker value that a case's `UPDATE` writes to column `n`. It never occurs in the generated
/// rows.
const MARK: i64 = 99;

async fn changes(
    query: &Query,
    session: &mut Session,
    tables: &Tables,
    expected: Vec<String>,
) -> Judged {
    let (Source::Table(table, _), Some(filter)) = (&query.from, &query.filter) else {
        return Err(Verdict::Invalid);
    };
    let select = sql(query, tables);
    let selected = rows(session, &select).await;
    compare(select, expected.clone(), selected)?;

    let target = tables.coding.source(&query.from);
    let filter = tables.coding.expr(filter);
    let mark = tables.coding.literal(&Value::Int64(MARK));
    let update = format!("UPDATE {target} SET n = {mark} WHERE {filter}");
    let whole = Query { filter: None, ..query.clone() };
    let marked = format!("{} WHERE {table}.n = {mark}", sql(&whole, tables));
    let updated = undone(session, &update, &marked).await;
    compare(update, expected.clone(), updated)?;

    let delete = format!("DELETE FROM {target} WHERE {filter}");
    let left = undone(session, &delete, &sql(&whole, tables)).await;
    let all = evaluate::answer(&whole, tables).map_err(|_| Verdict::Invalid)?;
    let deleted =
        left.map(|left| lines(&all).into_iter().filter(|row| !left.contains(row)).collect());
    compare(delete, expected, deleted)
}

/// Runs `change`, then `query`, and rolls back. Returns the query's rows.
async fn undone(session: &mut Session, change: &str, query: &str) -> Result<Vec<String>> {
    patiently(session, async |session: &mut Session| {
        session.execute("BEGIN").await?;
        let answer = match session.execute(change).await {
            Ok(_) => rows_once(session, query).await,
            Err(error) => Err(error),
        };
        session.execute("ROLLBACK").await?;
        answer
    })
    .await
}
