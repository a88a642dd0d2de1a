//! `meridian admin lease`: sets the length of the leaders' leases.

use super::connection::Connect;
use access::Question;
use cluster::PaceReport;
use command::exit::Exit;
use command::output::stdout;
use proto::units;
use std::io::Write;
use std::time::Duration;

pub const AFTER_HELP: &str = "\
When a leader is lost, its groups wait for one lease. A longer lease keeps leaders through longer
pauses of a machine or the network. Servers that are far apart lengthen it by themselves, to two
round trips and 100 ms. `meridian admin status` shows the length in use.

Votes that were granted keep their length. Clients wait 10 s for a leader, so with a longer lease
a lost leader causes errors.

Examples:
  meridian admin lease 2s --connect 127.0.0.1:7101
  meridian admin lease 500ms --connect 127.0.0.1:7101    back to the default";

/// Arguments for `meridian admin lease`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Use this length, from 500ms to 30s.
    #[arg(value_name = "DURATION", value_parser = length)]
    length: Duration,
    #[command(flatten)]
    cluster: Connect,
}

fn length(text: &str) -> Result<Duration, &'static str> {
    truetime::spec::parse_duration(text).ok_or("expected a duration, such as 2s or 800ms")
}

/// Runs the command.
///
/// # Errors
/// The length is out of range, or no server answers.
pub async fn run(Arguments { length, cluster }: Arguments) -> Result<(), Exit> {
    let (connection, state) = super::connect(&cluster).await?;
    let lease_ms = u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
    for node in state.present().map(|info| info.node).filter(|node| state.answer(*node).is_some()) {
        if connection.question::<PaceReport>(node, Question::Pace(Vec::new())).await.is_ok() {
            connection.question::<()>(node, Question::SetLease(lease_ms)).await?;
            return Ok(writeln!(stdout(), "leases now last at least {}", units::time(length))?);
        }
    }
    Err(Exit::failed("no server can change the lease\nHint: upgrade all servers first"))
}
