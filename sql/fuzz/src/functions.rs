//! Calls functions in different ways and compares the results.
//!
//! The binder converts literals, and the planner evaluates their calls. Calls on parameters and on
//! columns take other code paths.
//!
//! | form of a call | for an aggregate or window function |
//! |---|---|
//! | `SELECT ABS(-5)` | `SELECT SUM(x) FROM UNNEST(ARRAY<INT64>[-5, 7]) AS x` |
//! | `SELECT ABS(@int64_0)` | `SELECT SUM(x) FROM UNNEST(@x) AS x` |
//! | `SELECT ABS(int64_0) FROM calls WHERE id = 0` | `SELECT SUM(x) FROM (SELECT int64_0 AS x FROM calls)` |
//! | `SELECT ABS(int64_0) FROM calls WHERE id IN (0, 1)` | the same with `GROUP BY` |

use super::edges::{EDGES, simplest, value};
use super::patiently;
use super::random::Random;
use super::relations::{Verdict, compare};
use super::templates::{TEMPLATES, Template, expression};
use ::tables::{ErrorKind, Result, Row, Type, Value, kind_name};
use sql::Literal;
use sql::execute::Session;
use sql::query::Params;
use std::ops::Range;

/// The number of columns per type in the `calls` table.
const COLUMNS: usize = 3;
/// The number of calls per scalar function.
const CALLS: usize = 3;
/// The number of input values per aggregate function.
const VALUES: usize = 6;
/// The numeric types. A generated call may use one of them in place of another.
const NUMBERS: [Type; 4] = [Type::Int64, Type::Float64, Type::Float32, Type::Numeric];

/// A set of calls to one function, all with the same argument types.
#[derive(Clone, Debug, PartialEq)]
pub struct Calls {
    template: &'static Template,
    /// The type of each argument.
    types: Vec<Type>,
    /// The column that holds each argument. `None` means that the argument is a literal shared by
    /// all calls.
    columns: Vec<Option<String>>,
    /// The arguments for each call. For an aggregate function, each row holds one value of `x`.
    rows: Vec<Row>,
}

/// A statement that contains calls, and its result.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The calls in the statement, as indices into [`Calls`].
    calls: Vec<usize>,
    /// The statement.
    pub statement: String,
    /// The rows or the error.
    pub found: Result<Vec<Row>>,
}

impl Answer {
    /// Whether two answers have the same rows, or errors of the same kind.
    pub fn agrees(&self, other: &Answer) -> bool {
        match (&self.found, &other.found) {
            (Ok(one), Ok(other)) => one == other,
            (Err(one), Err(other)) => one.kind() == other.kind(),
            _ => false,
        }
    }
}

/// Returns the statement that creates the `calls` table.
pub fn create() -> String {
    let arrays = EDGES.iter().filter_map(|(of, _)| of.as_element().map(Type::Array));
    let types = EDGES.iter().map(|(of, _)| *of).chain(arrays);
    let columns = types.flat_map(|of| (0..COLUMNS).map(move |no| (column(&of, no), of)));
    let columns: String = columns.map(|(name, of)| format!(", {name} {of}")).collect();
    format!("CREATE TABLE calls (id INT64 NOT NULL{columns}) PRIMARY KEY (id)")
}

fn column(of: &Type, no: usize) -> String {
    let name = kind_name(of).to_lowercase().replace('<', "_").replace('>', "");
    format!("{name}_{no}")
}

impl Calls {
    /// Generates calls from one of [`TEMPLATES`].
    pub fn random(random: &mut Random) -> Calls {
        Calls::of(random.pick(&TEMPLATES), random)
    }

    /// Generates calls from a template.
    pub fn of(template: &'static Template, random: &mut Random) -> Calls {
        let mut types: Vec<Type> = template.arguments.iter().filter_map(Value::type_of).collect();
        if template.is_aggregate {
            types = vec![random.pick(&EDGES).0];
        } else {
            change(&mut types, random);
        }
        let mut columns = Vec::new();
        for (index, of) in types.iter().enumerate() {
            let no = types[..index].iter().filter(|other| other.same_kind(of)).count();
            let is_column = no < COLUMNS && (index == 0 || random.percent(70));
            columns.push(is_column.then(|| column(of, no)));
        }
        let mut calls = Calls { template, types, columns, rows: Vec::new() };
        let count = if template.is_aggregate { VALUES } else { CALLS };
        for _ in 0..count {
            let row = calls.row(random);
            calls.rows.push(row);
        }
        calls
    }

    /// Generates the arguments for one call.
    fn row(&self, random: &mut Random) -> Row {
        let argument = |(index, of): (usize, &Type)| {
            let example = self.template.arguments.get(index);
            let example = example.filter(|one| one.type_of().is_some_and(|one| one.same_kind(of)));
            match (self.rows.first(), &self.columns[index], example) {
                (Some(first), None, _) => first[index].clone(),
                (_, _, Some(example)) if random.percent(40) => example.clone(),
                _ => value(of, random),
            }
        };
        self.types.iter().enumerate().map(argument).collect()
    }

    /// Returns an argument as a constant expression.
    fn literal(&self, row: usize, index: usize) -> String {
        let value = &self.rows[row][index];
        let of = &self.types[index];
        let text = expression(value, of);
        // Next to a FLOAT32 or NUMERIC argument or element, an INT64 or FLOAT64 literal would be
        // coerced to that type, and a cast to NUMERIC would parse the literal's text. Multiplying
        // by 1 preserves the literal's own type.
        let scalar =
            |of: &Type| if let Type::Array(element) = of { (*element).into() } else { *of };
        let has_other = self.types.iter().any(|of| matches!(scalar(of), Type::Float32 | Type::Numeric))
                || self.template.texts.iter().any(|text| text.contains("AS NUMERIC"))
                // `DIV` takes no float, so it makes such a literal a NUMERIC too.
                || *of == Type::Float64 && self.template.texts[0].starts_with("DIV(");
        // `INTERVAL 1.5 HOUR` and `INTERVAL ('5') HOUR` are literals as a whole, without an argument.
        let is_count = self.template.texts[index].trim_end().ends_with("INTERVAL");
        if matches!(of, Type::Int64 | Type::Float64) && has_other && !value.is_null() {
            format!("({text} * 1)")
        } else if is_count && *of != Type::Int64 {
            format!("COALESCE({text})")
        } else {
            text
        }
    }

    /// Returns the statement that populates the `calls` table.
    fn insert(&self) -> String {
        let columns: String =
            self.columns.iter().flatten().map(|name| format!(", {name}")).collect();
        let row = |(id, row): (usize, &Row)| {
            let values = row.iter().zip(&self.columns).filter(|(_, column)| column.is_some());
            let values: String = values.map(|(value, _)| format!(", {}", Literal(value))).collect();
            format!("({id}{values})")
        };
        let rows: Vec<String> = self.rows.iter().enumerate().map(row).collect();
        format!("INSERT INTO calls (id{columns}) VALUES {}", rows.join(", "))
    }

    /// Populates the `calls` table and runs every form of each call, starting with the form that
    /// uses literals.
    ///
    /// # Errors
    /// Fails if the table cannot be populated.
    pub async fn answers(&self, session: &mut Session) -> Result<Vec<Answer>> {
        for statement in ["DELETE FROM calls WHERE true", &self.insert()] {
            ask(session, statement, &Params::new()).await?;
        }
        let forms = if self.template.is_aggregate {
            self.aggregates()
        } else {
            (0..self.rows.len()).flat_map(|row| self.single(row)).collect()
        };
        let mut answers = Vec::new();
        for (calls, statement, params) in forms {
            let found = ask(session, &statement, &params).await;
            answers.push(Answer { calls, statement, found });
        }
        // One failing call fails the whole statement, so only combine calls that succeeded on their
        // own.
        let has_value =
            |row: &usize| !answers.iter().any(|of| of.calls == [*row] && of.found.is_err());
        let calls: Vec<usize> = (0..self.rows.len()).filter(has_value).collect();
        if !self.template.is_aggregate && calls.len() > 1 {
            let ids: Vec<String> = calls.iter().map(usize::to_string).collect();
            let statement =
                format!("{} WHERE id IN ({}) ORDER BY id", self.select(), ids.join(", "));
            let found = ask(session, &statement, &Params::new()).await;
            answers.push(Answer { calls, statement, found });
        }
        Ok(answers)
    }

    /// Returns `SELECT call FROM calls` with columns as arguments.
    fn select(&self) -> String {
        let argument =
            |index: usize| self.columns[index].clone().unwrap_or_else(|| self.literal(0, index));
        format!("SELECT {} FROM calls", self.template.call(argument))
    }

    /// Returns three statements for one call: with literals, with parameters and with columns.
    fn single(&self, row: usize) -> [(Vec<usize>, String, Params); 3] {
        let values = &self.rows[row];
        // An array parameter with no non-NULL elements would take its type from another array
        // argument, so pass it as a literal instead.
        let has_arrays = self.types.iter().filter(|of| matches!(of, Type::Array(_))).count() > 1;
        let is_typed = |index: usize| match &values[index] {
            Value::Array(all) if has_arrays && all.iter().all(Value::is_null) => false,
            value => has_type(value, &self.types[index]),
        };
        let parameter = |index: usize| match &self.columns[index] {
            Some(name) if is_typed(index) => format!("@{name}"),
            _ => self.literal(row, index),
        };
        let named = self.columns.iter().zip(values);
        let named = named.filter_map(|(name, value)| Some((name.clone()?, value.clone())));
        let literals = self.template.call(|index| self.literal(row, index));
        [
            (vec![row], format!("SELECT {literals}"), Params::new()),
            (vec![row], format!("SELECT {}", self.template.call(parameter)), named.collect()),
            (vec![row], format!("{} WHERE id = {row}", self.select()), Params::new()),
        ]
    }

    /// Returns statements that pass the same values to an aggregate or window function in different
    /// ways.
    fn aggregates(&self) -> Vec<(Vec<usize>, String, Params)> {
        let select = format!("SELECT {} FROM", self.template.call(|_| String::new()));
        let values = Value::Array(self.rows.iter().map(|row| row[0].clone()).collect());
        let array = self.types[0].as_element().map_or(self.types[0], Type::Array);
        let column = self.columns[0].as_deref().unwrap_or_default();
        let stored = format!("{select} (SELECT id, {column} AS x FROM calls)");
        let mut statements = vec![
            (format!("{select} UNNEST({}) AS x", expression(&values, &array)), Params::new()),
            (stored.clone(), Params::new()),
        ];
        if has_type(&values, &array) {
            let params = Params::from([("x".to_owned(), values)]);
            statements.push((format!("{select} UNNEST(@x) AS x"), params));
        }
        if !select.contains(" OVER ") {
            // This `GROUP BY` puts all rows into one group, which takes another code path than no
            // `GROUP BY`.
            statements.push((format!("{stored} GROUP BY id >= 0"), Params::new()));
        }
        statements.into_iter().map(|(statement, params)| (vec![0], statement, params)).collect()
    }

    /// Whether a STRING is passed where a DATE or TIMESTAMP is expected. GoogleSQL coerces a
    /// literal or parameter in that position, but rejects a column.
    fn has_text_for_time(&self) -> bool {
        self.types.iter().zip(&self.template.arguments).any(|(of, example)| {
            matches!((of, example), (Type::String(_), Value::Date(_) | Value::Timestamp(_)))
        })
    }

    /// Whether two results of a call differ only because one form has skipped an inner operation.
    /// `MOD(-x, NULL)` is NULL for any `x`, so SQL does not require the overflow of `-x`.
    fn is_skipped(&self, calls: &[usize], results: [&Result<Vec<Row>>; 2]) -> bool {
        let ([Ok(rows), Err(error)] | [Err(error), Ok(rows)]) = results else { return false };
        let has_null = matches!(calls, [call] if self.rows[*call].iter().any(Value::is_null));
        let is_null_or_error = *rows == [[Value::Null]] && error.kind() == ErrorKind::OutOfRange;
        self.template.is_nested() && has_null && is_null_or_error
    }

    /// Whether the order of addition changes more than the last digits of the call's sum, because
    /// the floats cancel or overflow. `1 + 1e-40 - 1` is 0, but `1 - 1 + 1e-40` is not.
    fn is_unstable_sum(&self) -> bool {
        let floats = self.rows.iter().filter_map(|row| match row.first()? {
            Value::Float64(float) => Some(*float),
            Value::Float32(float) => Some(f64::from(*float)),
            _ => None,
        });
        let floats: Vec<f64> = floats.filter(|float| float.is_finite() && *float != 0.0).collect();
        let size: f64 = floats.iter().map(|float| float.abs()).sum();
        let is_unstable = size.is_infinite() || floats.iter().sum::<f64>().abs() < size * 1e-4;
        let adds = ["SUM(", "AVG("].iter().any(|name| self.template.texts[0].contains(name));
        self.template.is_aggregate && adds && floats.len() > 2 && is_unstable
    }

    /// Compares the results of all forms.
    pub async fn judge(&self, session: &mut Session) -> Verdict {
        let answers = match self.answers(session).await {
            Ok(answers) => answers,
            Err(error) => {
                let judged = compare(self.insert(), vec!["inserted".to_owned()], Err(error));
                return judged.err().unwrap_or(Verdict::Agrees);
            }
        };
        for answer in &answers {
            let alone = answer.calls.iter().filter_map(|call| first(&answers, *call).cloned());
            let expected = alone.collect::<Result<Vec<Vec<Row>>>>().map(|rows| rows.concat());
            if self.is_skipped(&answer.calls, [&expected, &answer.found]) {
                continue;
            }
            let expected = match (expected, &answer.found) {
                // A panic is a fault, even if all forms of the call panic.
                (_, Err(found)) if found.kind() == ErrorKind::Internal => {
                    vec!["no fault".to_owned()]
                }
                (Err(expected), Err(found)) if expected.kind() == found.kind() => continue,
                _ if self.is_unstable_sum() => continue,
                (_, Err(found)) if found.kind() == ErrorKind::Type && self.has_text_for_time() => {
                    continue;
                }
                (Err(error), _) if error.kind() == ErrorKind::Unsupported => {
                    return Verdict::Refused(error.message().to_owned());
                }
                (Err(error), _) => vec![format!("{:?}: {error}", error.kind())],
                (Ok(rows), _) => self.lines(&rows),
            };
            let found = answer.found.clone().map(|rows| self.lines(&rows));
            let statement = format!("{}; {}", self.insert(), answer.statement);
            if let Err(verdict) = compare(statement, expected, found) {
                return verdict;
            }
        }
        Verdict::Agrees
    }

    /// Formats rows for comparison, including the type of each value. FLOAT64 results of aggregate
    /// and window functions are rounded, because the last digits of a sum depend on the order of
    /// addition.
    fn lines(&self, rows: &[Row]) -> Vec<String> {
        let text = |value: &Value| match value {
            Value::Float64(float) if self.template.is_aggregate && float.is_finite() => {
                format!("FLOAT64 {float:.9e}")
            }
            _ => value.type_of().map_or("NULL".into(), |of| expression(value, &of)),
        };
        let line = |row: &Row| row.iter().map(text).collect::<Vec<String>>().join("|");
        let mut lines: Vec<String> = rows.iter().map(line).collect();
        if self.template.is_aggregate {
            lines.sort();
        }
        lines
    }

    /// Returns all calls that are one step simpler.
    pub fn simpler(&self) -> Vec<Calls> {
        let mut all = Vec::new();
        let mut put = |change: &dyn Fn(&mut Calls)| {
            let mut simpler = self.clone();
            change(&mut simpler);
            if simpler != *self {
                all.push(simpler);
            }
        };
        if self.rows.len() > 1 {
            for row in 0..self.rows.len() {
                put(&|calls| drop(calls.rows.remove(row)));
            }
        }
        let calls = self.rows.len();
        for (index, of) in self.types.iter().enumerate() {
            // A literal argument is shared by all calls.
            let parts: Vec<Range<usize>> = match self.columns[index] {
                Some(_) => (0..calls).map(|row| row..row + 1).collect(),
                None => std::iter::once(0..calls).collect(),
            };
            for part in parts {
                put(&|calls| {
                    for row in &mut calls.rows[part.clone()] {
                        row[index] = simplest(of);
                    }
                });
            }
        }
        all
    }
}

/// Randomly changes the argument types. It may give all arguments the same type, or switch numeric
/// arguments to another numeric type.
fn change(types: &mut [Type], random: &mut Random) {
    let chance = if types.len() == 1 { 50 } else { 20 };
    if random.percent(chance) {
        let (new, _) = random.pick(&EDGES);
        types.iter_mut().for_each(|of| *of = like(of, new));
    } else if random.percent(25) {
        for of in types {
            let element: Type = if let Type::Array(element) = of { (*element).into() } else { *of };
            if NUMBERS.contains(&element) && random.percent(50) {
                *of = like(of, random.pick(&NUMBERS));
            }
        }
    }
}

/// Returns the type `new`, or an array of `new` if `old` is an array.
fn like(old: &Type, new: &Type) -> Type {
    match (old, new.as_element()) {
        (Type::Array(_), Some(element)) => Type::Array(element),
        _ => *new,
    }
}

/// Whether a parameter bound to `value` has the type `of`. NULL is untyped. An empty or all-NULL
/// array counts as an INT64 array.
fn has_type(value: &Value, of: &Type) -> bool {
    value.type_of().is_some_and(|found| found.same_kind(of))
}

/// Returns the result of a call's first statement, the one with literal arguments.
fn first(answers: &[Answer], call: usize) -> Option<&Result<Vec<Row>>> {
    answers.iter().find(|answer| answer.calls == [call]).map(|answer| &answer.found)
}

async fn ask(session: &mut Session, statement: &str, params: &Params) -> Result<Vec<Row>> {
    patiently(session, async |session: &mut Session| {
        session.execute_with(statement, params).await?.collect().await
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::tables::Error;

    #[test]
    fn only_sums_that_cancel_or_overflow_may_differ() {
        let is_unstable = |call: &str, floats: [f64; 3]| {
            let template = TEMPLATES.iter().find(|template| template.texts[0].contains(call));
            let mut calls = Calls::of(template.expect(call), &mut Random::new(1));
            calls.rows = floats.map(|float| vec![Value::Float64(float)]).to_vec();
            calls.is_unstable_sum()
        };
        assert!(is_unstable("AVG(x", [1.0, -1.0, 1e-40]));
        assert!(is_unstable("SUM(x", [f64::MAX, f64::MAX, -f64::MAX]));
        assert!(!is_unstable("AVG(x", [1.0, -1.0, 0.5]));
        assert!(!is_unstable("AVG(x", [1.0, -1.0, 0.0]));
        assert!(!is_unstable("MIN(x", [1.0, -1.0, 1e-40]));
    }

    #[test]
    fn a_float_literal_keeps_its_type() {
        let with_literals = |start: &str, row: Row| {
            let template = TEMPLATES.iter().find(|template| template.texts[0].starts_with(start));
            let mut calls = Calls::of(template.expect(start), &mut Random::new(1));
            calls.types = row.iter().filter_map(Value::type_of).collect();
            calls.rows = vec![row];
            calls.single(0)[0].1.clone()
        };
        let interval = with_literals("JUSTIFY_INTERVAL(", vec![Value::Float64(1.5)]);
        assert_eq!(interval, "SELECT JUSTIFY_INTERVAL(INTERVAL COALESCE(1.5) HOUR)");
        let quotient = with_literals("DIV(-", vec![Value::Int64(7), Value::Float64(1.5)]);
        assert_eq!(quotient, "SELECT DIV(-7, (1.5 * 1))");
    }

    #[test]
    fn only_a_nested_call_with_a_null_may_skip_an_error() {
        let is_skipped = |start: &str, second: Value, kind: ErrorKind| {
            let template = TEMPLATES.iter().find(|template| template.texts[0] == start);
            let mut calls = Calls::of(template.expect(start), &mut Random::new(1));
            calls.rows = vec![vec![Value::Int64(i64::MIN), second]];
            let error = Err(Error::new(kind, "INT64 overflow"));
            calls.is_skipped(&[0], [&Ok(vec![vec![Value::Null]]), &error])
        };
        assert!(is_skipped("MOD(-", Value::Null, ErrorKind::OutOfRange));
        assert!(!is_skipped("MOD(-", Value::Int64(1), ErrorKind::OutOfRange));
        assert!(!is_skipped("MOD(-", Value::Null, ErrorKind::Internal));
        assert!(!is_skipped("SAFE_ADD(", Value::Null, ErrorKind::OutOfRange));
    }
}
