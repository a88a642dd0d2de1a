//! `meridian watch`: prints a change stream.

use super::backup::Moment;
use clap::Args;
use client::Timestamp;
use command::exit::Exit;
use command::interrupt;
use command::output::changes;
use command::output::stdout;
use command::target::{DatabaseChoice, Opened, Target};
use sql::Code;
use std::io::BufWriter;
use std::time::Duration;

/// The pause before an unavailable group is asked again.
const PAUSE: Duration = Duration::from_secs(1);

const AFTER_HELP: &str = "\
Each line is a JSON object with the change of one row. Without --until, the command runs until Ctrl-C.

Examples:
  meridian watch Orders --connect db1:7100
  meridian watch Orders --data ./universe --after 2026-03-01T12:00:00Z --until 2026-03-01T13:00:00Z";

/// Arguments for `meridian watch`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    /// The name of the change stream.
    stream: String,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    choice: DatabaseChoice,
    /// Begin with the first commit after this timestamp [default: now].
    #[arg(long, value_name = "TIMESTAMP", value_parser = Moment::parse)]
    after: Option<Moment>,
    /// End with the last commit at or before this timestamp.
    #[arg(long, value_name = "TIMESTAMP", value_parser = Moment::parse)]
    until: Option<Moment>,
}

/// Runs the command.
///
/// # Errors
/// The stream does not exist, or lacks the changes after the start.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let opened = arguments.target.open_existing().await?;
    let result = interrupt::or_stopped(print(&opened, &arguments)).await;
    opened.close();
    result
}

async fn print(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let failed = |error: sql::Error| Exit::failed(error.render(""));
    let database = arguments.choice.open(opened).await?;
    let resolve = |at: Option<Moment>| at.map(|at| at.in_universe(database.client())).transpose();
    let until = resolve(arguments.until)?.unwrap_or(Timestamp::MAX);
    let mut builder = database.watch(&arguments.stream).until(until);
    if let Some(after) = resolve(arguments.after)? {
        builder = builder.after(after);
    }
    let mut watch = builder.start().await.map_err(failed)?;
    watch.in_pages();
    let mut out = BufWriter::new(stdout());
    loop {
        match watch.next().await {
            Ok(Some(batch)) => changes::write(&mut out, &batch)?,
            Ok(None) => return Ok(()),
            Err(error) if matches!(error.code(), Code::Unavailable | Code::DeadlineExceeded) => {
                eprintln!("waiting: {}", error.message());
                tokio::time::sleep(PAUSE).await;
            }
            Err(error) => return Err(failed(error)),
        }
    }
}
