//! `meridian bench tpch`: runs the usual texts of TPC-H's queries, with its usual types, on any
//! server that speaks PostgreSQL's protocol. The `tpchgen` crate has the texts.

use super::{Answer, HEADER, Report, scale, tpch};
use crate::backend::postgres::{Server, refused};
use crate::failed;
use crate::results::Files;
use bytes::Bytes;
use clap::{Args, value_parser};
use client::Error;
use command::exit::Exit;
use futures::SinkExt;
use sql::Value;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Instant;
use tokio_postgres::{Client, SimpleQueryMessage};

/// Arguments for `meridian bench tpch`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The database, without TLS, for example postgres://bench@127.0.0.1:5432/postgres.
    #[arg(long, value_name = "URL")]
    postgres: String,
    /// Generate the tables at this scale factor, from 0.001 to 100.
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
}

/// For each query, the parameters with which the specification validates it, and its limit of rows.
/// `#` stands for the fraction that depends on the scale factor.
const PARAMETERS: [(&str, Option<u32>); 22] = [
    ("90", None),
    ("15,BRASS,EUROPE", Some(100)),
    ("BUILDING,1995-03-15", Some(10)),
    ("1993-07-01", None),
    ("ASIA,1994-01-01", None),
    ("1994-01-01,0.06,24", None),
    ("FRANCE,GERMANY", None),
    ("BRAZIL,AMERICA,ECONOMY ANODIZED STEEL", None),
    ("green", None),
    ("1993-10-01", Some(20)),
    ("GERMANY,#", None),
    ("MAIL,SHIP,1994-01-01", None),
    ("special,requests", None),
    ("1995-09-01", None),
    ("1996-01-01", None),
    ("Brand#45,MEDIUM POLISHED,49,14,23,45,19,3,36,9", None),
    ("Brand#23,MED BOX", None),
    ("300", Some(100)),
    ("Brand#12,Brand#23,Brand#34,1,10,20", None),
    ("forest,1994-01-01,CANADA", None),
    ("SAUDI ARABIA", Some(100)),
    ("13,31,23,29,30,18,17", None),
];
/// The ends of the names of the texts whose length varies. The others are padded.
const VARYING: [&str; 5] = ["_comment", "_address", "p_name", "p_type", "c_name"];

/// Runs the command.
///
/// # Errors
/// The tables cannot be loaded, or a query fails.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let mut report = Report::begin(&arguments.files, arguments.answers.as_ref())?;
    let client = Server::parse(&arguments.postgres)?.connect().await.map_err(failed)?;
    prepare(&client, arguments.scale).await.map_err(|error| failed(refused(error)))?;
    println!("{HEADER}");
    for number in 1..=PARAMETERS.len() {
        let answer = ask(&client, &text(number, arguments.scale), arguments.runs).await;
        report.add(&format!("tpch {number}"), answer)?;
    }
    report.end()
}

/// Enters the schema of this scale factor, and fills it unless an earlier run has done so.
async fn prepare(client: &Client, scale: f64) -> Result<(), tokio_postgres::Error> {
    let name = format!("bench_tpch_{scale}").replace('.', "_");
    client.batch_execute(&format!("SET search_path TO {name}")).await?;
    let is_complete = "SELECT to_regclass('bench_origin') IS NOT NULL";
    if client.query_one(is_complete, &[]).await?.try_get(0)? {
        return Ok(());
    }
    let schema = schema();
    let (tables, index) = schema.split_at(schema.find("CREATE INDEX").unwrap_or(schema.len()));
    client.batch_execute(&format!("DROP SCHEMA IF EXISTS {name} CASCADE")).await?;
    client.batch_execute(&format!("CREATE SCHEMA {name}; {tables}")).await?;
    for table in tpch::TABLES {
        for part in table.parts(scale) {
            let copy = format!("COPY {} FROM STDIN (DELIMITER '|')", table.name);
            let rows = part.iter().flat_map(|line| [line.trim_end_matches('|'), "\n"]);
            let mut sink = pin!(client.copy_in(&copy).await?);
            sink.send(Bytes::from(String::from_iter(rows))).await?;
            sink.finish().await?;
        }
    }
    for statement in [index, "VACUUM", "ANALYZE", "CREATE TABLE bench_origin (id int PRIMARY KEY)"]
    {
        client.batch_execute(statement).await?;
    }
    Ok(())
}

/// The tables and the index of `bench queries`, with the types of the specification.
fn schema() -> String {
    let line = |line: &str| {
        let name = line.split_whitespace().next().unwrap_or_default();
        let text = if VARYING.iter().any(|end| name.ends_with(end)) { "varchar" } else { "char" };
        let line = line.replace("STRING", text).replace("INT64", "integer");
        match line.strip_prefix(") ").and_then(|key| key.strip_suffix(';')) {
            Some(key) => format!("{key});\n"),
            None => line.replace("NUMERIC", "decimal(15,2)") + "\n",
        }
    };
    tpch::SCHEMA.lines().filter(|line| !line.starts_with("--")).map(line).collect()
}

fn text(number: usize, scale: f64) -> String {
    let (values, limit) = PARAMETERS[number - 1];
    let template = tpchgen::q_and_a::queries::query(number as i32).unwrap_or_default();
    // PostgreSQL has no precision for the days of an interval.
    let mut text = template.replace("day (3)", "day").replace(":s", "0");
    let fraction = format!("{:.10}", 0.0001 / scale);
    for (index, value) in Vec::from_iter(values.split(',')).into_iter().enumerate().rev() {
        text =
            text.replace(&format!(":{}", index + 1), if value == "#" { &fraction } else { value });
    }
    match limit {
        Some(rows) => format!("{} limit {rows}", text.trim_end_matches(';')),
        None => text,
    }
}

/// Only the query is timed, without the view that one of them creates and drops.
async fn ask(client: &Client, text: &str, runs: u16) -> Result<Answer, Error> {
    let mut answer = Answer { rows: Vec::new(), took: Vec::new() };
    for statement in text.split(';').map(str::trim).filter(|text| !text.is_empty()) {
        if !statement.starts_with("select") {
            client.batch_execute(statement).await.map_err(refused)?;
            continue;
        }
        for _ in 0..runs {
            let began = Instant::now();
            let messages = client.simple_query(statement).await.map_err(refused)?;
            answer.took.push(began.elapsed());
            let row = |message: &SimpleQueryMessage| {
                let SimpleQueryMessage::Row(row) = message else { return None };
                Some(
                    (0..row.len()).map(|at| row.get(at).map_or(Value::Null, Value::from)).collect(),
                )
            };
            answer.rows = messages.iter().filter_map(row).collect();
        }
    }
    answer.took.sort_unstable();
    Ok(answer)
}
