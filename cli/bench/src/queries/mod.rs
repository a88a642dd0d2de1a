//! `meridian bench queries`: runs analytical queries over a year of flights and over the TPC-H
//! tables.
//!
//! The statements are in `flights.sql` and `tpch.sql`. They are written in GoogleSQL that
//! PostgreSQL also accepts, except for the `@scale` parameter. `scripts/peers.sh` substitutes the
//! parameter's value, runs the same statements in PostgreSQL, and compares the results.

mod flights;
mod tpch;
pub mod usual;

use super::failed;
use super::results::{Files, Measurement, Results};
use crate::handle::Handle;
use clap::{Args, value_parser};
use client::{Database, Databases, Error, Mutation, MutationKind, TimestampBound, params};
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::Target;
use serde_json::json;
use sql::{Row, Value, split};
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Arguments for `meridian bench queries`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Generate the tables of TPC-H at this scale factor, from 0.001 to 100; factor 1 gives 8.7
    /// million rows.
    #[arg(long, value_name = "F", default_value = "0.1", value_parser = scale)]
    scale: f64,
    /// Run each query this many times, and print the median.
    #[arg(long, value_name = "N", default_value = "3", value_parser = value_parser!(u16).range(1..))]
    runs: u16,
    /// Write the rows of each query to this file, as JSON lines.
    #[arg(long, value_name = "FILE")]
    answers: Option<PathBuf>,
    #[command(flatten)]
    files: Files,
    /// Load the flights from this folder.
    #[arg(value_name = "FLIGHTS")]
    flights: PathBuf,
}

/// A database, and the queries that read it.
struct Set {
    name: &'static str,
    source: Source,
    /// Describes where the rows come from. An existing database with a different description is
    /// replaced.
    origin: String,
    schema: &'static str,
    queries: &'static str,
}

/// Where the rows come from.
enum Source {
    /// The files in this folder.
    Flights(PathBuf),
    /// The generator, with this scale factor.
    Tpch(f64),
}

/// A marker table in each benchmark database. `Set::origin` is written to it once all rows are
/// loaded.
const ORIGIN: &str = "CREATE TABLE bench_origin (origin STRING(MAX) NOT NULL) PRIMARY KEY (origin)";
const HEADER: &str = "query                     rows         ms";

fn scale(text: &str) -> Result<f64, String> {
    let scale = text.parse().map_err(|_| "write a number, for example 0.1".to_owned())?;
    // Below a scale of 0.001, there are so few suppliers that the generator would often produce
    // duplicate `partsupp` keys.
    if !(0.001..=100.0).contains(&scale) {
        return Err("choose a number from 0.001 to 100".into());
    }
    Ok(scale)
}

/// Runs the command.
///
/// # Errors
/// The flights cannot be loaded, a query fails, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let opened = arguments.target.open().await?;
    let databases = opened.handle().databases().clone();
    let result = or_stopped(measure(&databases, &arguments)).await;
    opened.close();
    result
}

async fn measure(databases: &Arc<Databases>, arguments: &Arguments) -> Result<(), Exit> {
    let mut report = Report::begin(&arguments.files, arguments.answers.as_ref())?;
    let mut sets = Vec::new();
    for set in [flights::set(&arguments.flights)?, tpch::set(arguments.scale)] {
        let database = match existing(databases, &set).await? {
            Some(database) => database,
            None => create(databases, &set).await?,
        };
        sets.push((database, set));
    }
    println!("{HEADER}");
    for (database, set) in sets {
        for (name, statement) in queries(set.queries) {
            let name = format!("{} {name}", set.name.trim_start_matches("bench-"));
            report.add(&name, ask(&database, statement, arguments).await)?;
        }
    }
    report.end()
}

/// Opens the database left by an earlier run if it was completely loaded from the same source.
/// Otherwise drops that database.
async fn existing(databases: &Arc<Databases>, set: &Set) -> Result<Option<Arc<Database>>, Exit> {
    let names = databases.list().await.map_err(failed)?;
    if !names.iter().any(|name| name == set.name) {
        return Ok(None);
    }
    let database = databases.open(set.name).await.map_err(failed)?;
    let origin = rows(&database, "SELECT origin FROM bench_origin", 1.0).await.map_err(failed)?;
    if origin == [[Value::from(&set.origin[..])]] {
        return Ok(Some(database));
    }
    databases.drop_database(set.name).await.map_err(failed)?;
    Ok(None)
}

/// Creates and fills a database.
async fn create(databases: &Arc<Databases>, set: &Set) -> Result<Arc<Database>, Exit> {
    let mut statements: Vec<&str> = split(set.schema).iter().map(|found| found.sql).collect();
    statements.push(ORIGIN);
    let database = databases.create(set.name, &statements).await.map_err(failed)?;
    match &set.source {
        Source::Flights(folder) => flights::load(&database, folder).await?,
        Source::Tpch(scale) => tpch::load(&database, *scale).await?,
    }
    let origin = vec![Value::from(&set.origin[..])];
    let complete = Mutation::new(MutationKind::Insert, "bench_origin", &["origin"], origin);
    database.apply(vec![complete]).await.map_err(failed)?;
    Ok(database)
}

/// Returns the statements in a script, with their names. Each name is taken from the comment above
/// the statement, up to the colon.
fn queries(script: &'static str) -> Vec<(&'static str, &'static str)> {
    let named = |statement: &'static str| {
        let comments =
            statement.lines().filter_map(|line| line.strip_prefix("-- ")?.split_once(':'));
        comments.map(|(name, _)| name).find(|name| !name.contains(' ')).unwrap_or_default()
    };
    split(script).iter().map(|found| (named(found.sql), found.sql)).collect()
}

/// A query's result and its sorted run times.
struct Answer {
    rows: Vec<Row>,
    took: Vec<Duration>,
}

async fn ask(database: &Database, query: &str, arguments: &Arguments) -> Result<Answer, Error> {
    let mut answer = Answer { rows: Vec::new(), took: Vec::new() };
    for _ in 0..arguments.runs {
        let began = Instant::now();
        answer.rows = rows(database, query, arguments.scale).await?;
        answer.took.push(began.elapsed());
    }
    answer.took.sort_unstable();
    Ok(answer)
}

async fn rows(database: &Database, query: &str, scale: f64) -> Result<Vec<Row>, Error> {
    let read = database.read_only(TimestampBound::Strong).await?;
    read.query(query, &params(&[("scale", scale.into())])).await?.collect().await
}

/// The output that the command prints and writes.
struct Report<'a> {
    results: Results<'a>,
    answers: Option<BufWriter<File>>,
    total: f64,
    failures: u32,
}

impl<'a> Report<'a> {
    fn begin(files: &'a Files, answers: Option<&PathBuf>) -> Result<Report<'a>, Exit> {
        let create = |path: &PathBuf| {
            let file = File::create(path).map(BufWriter::new);
            file.map_err(|error| Exit::failed(format!("--answers {}: {error}", path.display())))
        };
        let answers = answers.map(create).transpose()?;
        let results = Results::begin(files)?;
        Ok(Report { results, answers, total: 0.0, failures: 0 })
    }

    fn add(&mut self, name: &str, answer: Result<Answer, Error>) -> Result<(), Exit> {
        let Answer { rows, took } = match answer {
            Ok(answer) => answer,
            Err(error) => {
                self.failures += 1;
                println!("{name:<22} failed: {error}");
                return Ok(());
            }
        };
        let measured = Measurement::of(name, 1, &took, took.iter().sum());
        println!("{}", line(name, rows.len(), measured.p50_ms));
        self.total += measured.p50_ms;
        self.results.add(measured);
        if let Some(answers) = &mut self.answers {
            let text = |value: &Value| (!value.is_null()).then(|| value.to_string());
            let rows: Vec<Vec<Option<String>>> =
                rows.iter().map(|row| row.iter().map(text).collect()).collect();
            writeln!(answers, "{}", json!({ "query": name, "rows": rows }))?;
        }
        Ok(())
    }

    fn end(self) -> Result<(), Exit> {
        println!("{:<22} {:>7} {:>10.1}", "total", "", self.total);
        self.answers.map_or(Ok(()), |mut answers| answers.flush())?;
        self.results.end()?;
        match self.failures {
            0 => Ok(()),
            count => Err(Exit::failed(format!("{count} queries failed"))),
        }
    }
}

fn line(name: &str, rows: usize, ms: f64) -> String {
    format!("{name:<22} {rows:>7} {ms:>10.1}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::collections::BTreeMap;
    use std::fs;
    use std::path::Path;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[test]
    fn every_query_has_a_name() {
        let flights = queries(flights::QUERIES);
        assert_eq!(flights.len(), 10);
        assert_eq!((flights[0].0, flights[9].0), ("carriers", "far-and-late"));
        let numbers: Vec<&str> = queries(tpch::QUERIES).iter().map(|(name, _)| *name).collect();
        let expected: Vec<String> = (1..=22).map(|number| number.to_string()).collect();
        assert_eq!(numbers, expected);
        assert_eq!(line("tpch 1", 4, 812.0).len(), HEADER.len());
    }

    /// Reads the `--answers` file.
    fn answers(path: &Path) -> BTreeMap<String, Vec<Vec<Option<String>>>> {
        let text = fs::read_to_string(path).expect("written");
        let parse = |line: &str| {
            let mut line: serde_json::Value = serde_json::from_str(line).expect("JSON");
            let rows = serde_json::from_value(line["rows"].take()).expect("rows of texts");
            (line["query"].as_str().expect("a name").to_owned(), rows)
        };
        text.lines().map(parse).collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn all_queries_run_and_the_tables_stay() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let data = folder.path().join("universe");
        let file = folder.path().join("answers");
        let flights = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/flights");
        let words = format!(
            "queries --runs 1 --scale 0.001 --data {} --answers {} {}",
            data.display(),
            file.display(),
            flights.display()
        );
        let line = Line::try_parse_from(words.split_whitespace()).expect("a valid command line");
        run(line.arguments).await.expect("no query fails");
        let answers = answers(&file);
        assert_eq!(answers.len(), 32);
        let number = |row: &[Option<String>], column: usize| -> u64 {
            row[column].as_deref().and_then(|text| text.parse().ok()).expect("a number")
        };
        let flown: u64 = answers["flights carriers"].iter().map(|row| number(row, 1)).sum();
        let by_month = &answers["flights punctuality"];
        assert_eq!(flown, by_month.iter().map(|row| number(row, 2)).sum::<u64>());
        let customers = answers["tpch 13"].iter().map(|row| number(row, 1)).sum::<u64>();
        assert_eq!(customers, 150);

        let universe = client::Universe::open(&data).await.expect("it opens");
        let databases = universe.databases();
        let same = existing(databases, &tpch::set(0.001)).await.expect("readable");
        assert!(same.is_some(), "it would be loaded again");
        let other = existing(databases, &tpch::set(0.002)).await.expect("readable");
        assert!(other.is_none(), "it has other rows");
        assert_eq!(databases.list().await.expect("readable"), ["main", "bench-flights"]);
    }
}
