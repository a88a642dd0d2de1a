//! Runs the SQL cases of `tests/sql/`, embedded and through the Cloud Spanner API. The files are
//! read at run time; `tests/sql/README.md` describes them.
//!
//! - [`script`] runs one file on both routes, [`embedded`] and [`api`].
//! - [`answer`] writes a result as text, and [`expected`] compares it with the file.

mod answer;
mod api;
mod embedded;
mod expected;
mod script;
#[path = "../support/mod.rs"]
mod support;

use anyhow::{Context, Result, ensure};
use script::{Report, Servers};
use std::path::Path;
use std::sync::Mutex;
use std::{env, fs, thread};
use support::repository;

const FOLDER: &str = "tests/sql";

#[test]
fn cases_have_their_answers_on_both_routes() -> Result<()> {
    let files = select(&env::var("SQL_FILES").unwrap_or_default())?;
    let servers = Servers::start()?;
    let queue = Mutex::new(files.iter());
    let next = || queue.lock().expect("no panic").next();
    let work = || std::iter::from_fn(next).map(|file| run_file(&servers, file)).collect();
    let workers = thread::available_parallelism()?.get();
    let reports: Vec<Vec<Report>> = thread::scope(|scope| {
        let workers: Vec<_> = (0..workers).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|worker| worker.join().expect("no panic")).collect()
    });
    let reports = reports.concat();
    let statements: usize = reports.iter().map(|report| report.statements).sum();
    let embedded_only: usize = reports.iter().map(|report| report.embedded_only).sum();
    println!("{} files, {statements} statements, {embedded_only} only embedded", files.len());
    let failures: Vec<String> = reports.into_iter().flat_map(|report| report.failures).collect();
    ensure!(failures.is_empty(), "{} failures\n\n{}", failures.len(), failures.join("\n\n"));
    Ok(())
}

/// Runs a file. With `UPDATE_GOLDENFILES=1`, first replaces the answers that do not match.
fn run_file(servers: &Servers, file: &str) -> Report {
    let path = repository().join(file);
    let text = fs::read_to_string(&path).expect(file);
    let report = script::run(servers, file, &text);
    let should_update = env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value == "1");
    match &report.updated {
        Some(updated) if should_update && *updated != text => {
            fs::write(&path, updated).expect(file);
            script::run(servers, file, updated)
        }
        _ => report,
    }
}

/// Returns the files whose path below [`FOLDER`] contains `filter`.
fn select(filter: &str) -> Result<Vec<String>> {
    let root = repository().join(FOLDER);
    let mut folders = vec![root.clone()];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.strip_prefix(&root)?.to_str().context("a name is not UTF-8")?;
            if path.is_dir() {
                folders.push(path.clone());
            } else if is_script(&path)? && format!("{FOLDER}/{name}").contains(filter) {
                files.push(format!("{FOLDER}/{name}"));
            }
        }
    }
    ensure!(!files.is_empty(), "no file in {FOLDER} has `{filter}` in its path");
    files.sort();
    Ok(files)
}

/// Fails for a file that looks like a misnamed script, because it would never run.
fn is_script(path: &Path) -> Result<bool> {
    let extension = path.extension().unwrap_or_default();
    ensure!(extension != "sql" && extension != "slt", "{}: name it *.script", path.display());
    Ok(extension == "script")
}

#[test]
fn a_filter_must_match_a_file() -> Result<()> {
    assert_eq!(select("not_in_nulls")?, ["tests/sql/subqueries/not_in_nulls.script"]);
    assert!(select("no_such_feature").is_err());
    Ok(())
}

#[test]
fn each_route_reports_a_wrong_answer_with_its_line() -> Result<()> {
    let servers = Servers::start()?;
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
    ] {
        let report = script::run(&servers, "f", &format!("{table}{statement}\n---\n{answer}\n"));
        let found: Vec<&str> =
            report.failures.iter().filter_map(|text| text.lines().next()).collect();
        let expected: Vec<String> =
            routes.iter().map(|route| format!("f:5: wrong answer, route {route}")).collect();
        assert_eq!(found, expected, "{statement}: {answer}");
    }
    for unusable in ["", "[sorted] > SELECT 1\n---\n1\n", "> SELECT 1\n"] {
        assert_eq!(script::run(&servers, "f", unusable).failures.len(), 1, "{unusable}");
    }
    Ok(())
}
