//! Runs the SQL cases of `tests/sql/` on a [`Route`]. The files are read at run time;
//! `tests/sql/README.md` describes them. The end-to-end tests include this module too.
//!
//! - [`script`] runs one file.
//! - [`answer`] writes a result as text, and [`expected`] compares it with the file.

pub mod answer;
pub mod expected;
mod script;

use answer::{Failure, Format};
use script::Report;
use std::path::Path;
use std::sync::Mutex;
use std::{env, fs, thread};

const FOLDER: &str = "tests/sql";
/// The cases in PostgreSQL's dialect. All others are in GoogleSQL.
const POSTGRES: &str = "tests/sql/postgres/";

pub type Result<T, E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// The lines of a statement's answer, or its error.
pub type Lines = Result<Vec<String>, Failure>;

/// A way on which statements reach Meridian.
pub trait Route: Sync {
    /// The name in failures.
    fn name(&self) -> &'static str;

    /// Whether the route takes the cases in PostgreSQL's dialect.
    fn is_postgres(&self) -> bool {
        false
    }

    /// Whether this is the Cloud Spanner API, which has its own errors, and lacks some statements.
    fn is_api(&self) -> bool {
        false
    }

    /// Creates an empty database.
    fn create_database(&self) -> Result<Box<dyn Database + '_>>;

    /// Creates a universe for a case that needs its own, such as one with `USE`.
    fn create_universe(&self) -> Result<Box<dyn Database + '_>> {
        Err(format!("the route {} has only one universe", self.name()).into())
    }
}

/// The database of one case, with its sessions.
pub trait Database {
    /// Runs a statement in the session with this name, which begins with its first statement.
    fn execute(&mut self, session: &str, sql: &str, format: Format) -> Result<Lines>;

    /// Begins a session that has a role from its start.
    fn open_with_role(&mut self, _session: &str, role: &str) -> Result<()> {
        Err(format!("this route cannot begin a session with the role {role}").into())
    }
}

/// Runs the files of the route's dialect whose path contains `SQL_FILES`.
pub fn check_files(route: &dyn Route) {
    let mut files = select(&env::var("SQL_FILES").unwrap_or_default()).expect("the files");
    files.retain(|file| file.starts_with(POSTGRES) == route.is_postgres());
    let queue = Mutex::new(files.iter());
    let next = || queue.lock().expect("no panic").next();
    let work = || std::iter::from_fn(next).map(|file| run_file(route, file)).collect();
    let workers = thread::available_parallelism().map_or(2, usize::from);
    let reports: Vec<Vec<Report>> = thread::scope(|scope| {
        let workers: Vec<_> = (0..workers).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|worker| worker.join().expect("no panic")).collect()
    });
    let reports = reports.concat();
    let statements: usize = reports.iter().map(|report| report.statements).sum();
    let omitted: usize = reports.iter().map(|report| report.omitted).sum();
    println!("{}: {} files, {statements} statements, {omitted} omitted", route.name(), files.len());
    let failures: Vec<String> = reports.into_iter().flat_map(|report| report.failures).collect();
    assert!(failures.is_empty(), "{} failures\n\n{}", failures.len(), failures.join("\n\n"));
    assert!(statements > 100 || env::var_os("SQL_FILES").is_some(), "only {statements} cases");
}

/// Runs a file. With `UPDATE_GOLDENFILES=1`, first replaces the answers that do not match.
fn run_file(route: &dyn Route, file: &str) -> Report {
    let path = repository().join(file);
    let text = fs::read_to_string(&path).expect(file);
    let report = script::run(route, file, &text);
    let should_update = env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value == "1");
    match &report.updated {
        Some(updated) if should_update && *updated != text => {
            fs::write(&path, updated).expect(file);
            script::run(route, file, updated)
        }
        _ => report,
    }
}

fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the workspace")
}

/// Returns the files whose path contains `filter`.
fn select(filter: &str) -> Result<Vec<String>> {
    let mut folders = vec![repository().join(FOLDER)];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.strip_prefix(repository())?.to_str().ok_or("a name is not UTF-8")?;
            match path.extension().and_then(|extension| extension.to_str()) {
                _ if path.is_dir() => folders.push(path.clone()),
                Some("script") if name.contains(filter) => files.push(name.to_owned()),
                // A misnamed script would never run.
                Some("sql" | "slt") => return Err(format!("{name}: name it *.script").into()),
                _ => {}
            }
        }
    }
    if files.is_empty() {
        return Err(format!("no file in {FOLDER} has `{filter}` in its path").into());
    }
    files.sort();
    Ok(files)
}

#[test]
fn a_filter_must_match_a_file() -> Result<()> {
    assert_eq!(select("not_in_nulls")?, ["tests/sql/subqueries/not_in_nulls.script"]);
    assert!(select("no_such_feature").is_err());
    Ok(())
}

/// Checks that a route for GoogleSQL reports each wrong answer with its line.
pub fn check_wrong_answers(route: &dyn Route) {
    let table = "> CREATE TABLE t (id INT64) PRIMARY KEY (id)\n---\nok\n\n";
    let both = &["embedded", "api"][..];
    let division = "> SELECT 1 / 0";
    for (statement, answer, routes) in [
        ("> SELECT 'NULL', 1.0", "'NULL' | 1.0", &[][..]),
        ("> SELECT 'NULL'", "NULL", both),
        ("> SELECT 1.0", "1", both),
        ("> SELECT 1", "[...]", both),
        ("> SELECT id FROM t", "ok", both),
        ("> SELECT x FROM UNNEST([2, 1]) AS x ORDER BY x", "2\n1", both),
        ("[unordered] > SELECT x FROM UNNEST([1, 1, 2]) AS x", "1\n2", both),
        ("[names] > SELECT 1 AS One", "names 'one'\n1", both),
        ("[types] > SELECT NUMERIC '1'", "types INT64\n1", both),
        ("> INSERT t (id) VALUES (1)", "changed 2", both),
        ("> DROP TABLE u", "ok", both),
        ("> SELECT 1", "error OutOfRange: [...]\napi OUT_OF_RANGE", both),
        (division, "error OutOfRange: division[...]\napi OUT_OF_RANGE", &[]),
        (division, "error OutOfRange: overflow[...]\napi OUT_OF_RANGE", both),
        (division, "error Type: division by zero\napi OUT_OF_RANGE", &["embedded"]),
        (division, "error OutOfRange: division by zero\napi NOT_FOUND", &["api"]),
        (division, "error OutOfRange: division by zero\napi OUT_OF_RANGE: Overflow", &["api"]),
        (division, "error OutOfRange: division by zero", &["api"]),
        ("[embedded] > SELECT 1", "2", &["embedded"]),
        ("[plan] > SELECT 1", "1", &["embedded"]),
        ("[plan] > SELECT 1", "2\nplan Values", both),
        ("a: > BEGIN\na: > INSERT t (id) VALUES (1)\nb: > SELECT id FROM t", "changed 1\n1", both),
    ] {
        let report = script::run(route, "f", &format!("{table}{statement}\n---\n{answer}\n"));
        let found = Vec::from_iter(report.failures.iter().filter_map(|text| text.lines().next()));
        let failure = format!("f:5: wrong answer, route {}", route.name());
        let expected = Vec::from_iter(routes.contains(&route.name()).then_some(&failure[..]));
        assert_eq!(found, expected, "{statement}: {answer}");
    }
    for unusable in ["", "[sorted] > SELECT 1\n---\n1\n", "> SELECT 1\n"] {
        assert_eq!(script::run(route, "f", unusable).failures.len(), 1, "{unusable}");
    }
}
