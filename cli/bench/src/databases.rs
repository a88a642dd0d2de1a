//! `meridian bench databases`: creates and drops databases with many clients.

use super::failed;
use super::load::{Load, each};
use crate::handle::Handle;
use clap::{Args, value_parser};
use client::Databases;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use command::target::{Opened, Target};
use std::sync::Arc;
use truetime::providers::real_ns;

/// Arguments for `meridian bench databases`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Run this many clients at the same time.
    #[arg(long, value_name = "N", default_value = "32", value_parser = value_parser!(u16).range(1..=4096))]
    clients: u16,
    /// Create this many databases with CREATE TABLE statements, then the same number by copying a
    /// schema.
    #[arg(long, value_name = "N", default_value = "300",
          value_parser = value_parser!(u64).range(1..=100_000))]
    databases: u64,
    /// Create this many tables in each database.
    #[arg(long, value_name = "N", default_value = "30", value_parser = value_parser!(u32).range(1..=5_000))]
    tables: u32,
}

const HEADER: &str = "operation     databases  per second   p50 ms   p95 ms   p99 ms   max ms";

/// Runs the command.
///
/// # Errors
/// A database cannot be created or dropped, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let opened = arguments.target.open().await?;
    let result = or_stopped(measure(&opened, &arguments)).await;
    opened.close();
    result
}

async fn measure(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let databases = opened.handle().databases().clone();
    let counts = opened.counts().await;
    println!("universe        replicas: {}, groups: {}", counts.replicas, counts.groups);
    println!("databases       {} tables each, {} clients", arguments.tables, arguments.clients);
    println!();
    println!("{HEADER}");
    let clients = arguments.clients;
    let count = arguments.databases;
    // The names contain the start time, so runs that start in different seconds use different
    // databases.
    let run = real_ns() / 1_000_000_000;
    let name = move |number: u64| format!("bench-{run}-{number}");
    let schema: Arc<Vec<String>> = Arc::new((1..=arguments.tables).map(table).collect());

    // Do not time the creation of the first database, because it may have to raise the universe's
    // level first (E3).
    create(&databases, &name(0), &schema).await.map_err(failed)?;
    let with = databases.clone();
    let created = each(clients, count, move |number| {
        let databases = with.clone();
        let schema = schema.clone();
        let name = name(number + 1);
        async move { create(&databases, &name, &schema).await }
    });
    println!("{}", line("create", &created.await?));
    let with = databases.clone();
    let copied = each(clients, count, move |number| {
        let databases = with.clone();
        let model = name(0);
        let name = name(count + number + 1);
        async move { databases.create_like(&name, &model).await.map(drop) }
    });
    println!("{}", line("create like", &copied.await?));
    let dropped = each(clients, 2 * count + 1, move |number| {
        let databases = databases.clone();
        let name = name(number);
        async move { databases.drop_database(&name).await }
    });
    println!("{}", line("drop", &dropped.await?));
    Ok(())
}

async fn create(
    databases: &Arc<Databases>,
    name: &str,
    schema: &[String],
) -> Result<(), sql::Error> {
    let statements: Vec<&str> = schema.iter().map(|statement| &statement[..]).collect();
    databases.create(name, &statements).await.map(drop)
}

fn table(number: u32) -> String {
    format!(
        "CREATE TABLE table_{number} (
           id INT64 NOT NULL, name STRING(64) NOT NULL, owner INT64, amount FLOAT64,
           created TIMESTAMP NOT NULL,
         ) PRIMARY KEY (id)"
    )
}

fn line(operation: &str, load: &Load) -> String {
    let at = |share| load.millis(share);
    format!(
        "{operation:<11} {:>11} {:>11.0} {:>8.2} {:>8.2} {:>8.2} {:>8.2}",
        load.count(),
        load.per_second(),
        at(0.50),
        at(0.95),
        at(0.99),
        at(1.0),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[test]
    fn a_line_stands_below_its_header() {
        assert_eq!(line("create like", &Load::default()).len(), HEADER.len());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_short_run_leaves_no_database() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let data = folder.path().join("universe");
        let words = format!("databases --data {} --databases 3 --tables 2", data.display());
        let line = Line::try_parse_from(words.split_whitespace()).expect("a valid command line");
        run(line.arguments).await.expect("all are created and dropped");
        let universe = client::Universe::open(&data).await.expect("it opens");
        assert_eq!(universe.databases().list().await.expect("readable"), ["main"]);
    }
}
