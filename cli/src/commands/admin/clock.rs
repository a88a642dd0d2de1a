//! `meridian admin clock`: prints clock readings and the time masters that they come from.

mod servers;

use super::connection::{ConnectOr, Connection};
use clap::Args;
use client::{NodeClock, Universe};
use command::clock::{Clocks, show};
use command::data::{check_exists, refused};
use command::exit::Exit;
use command::interrupt::ctrl_c;
use command::output::Format;
use command::output::stdout;
use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use truetime::spec::parse_duration;

pub const AFTER_HELP: &str = "\
With --connect, this command asks every server of a cluster for its clock. With --data, it opens the
universe and shows the clocks of its nodes and of its clients (`client`). With neither, it opens a
single clock, as a node would.

  earliest, latest   bounds of the current time; ε is half of their distance
  status             synchronized; holdover: the last synchronization is old, and ε grows;
                     unsynchronized, broken: there is no bound, so the node assigns no timestamps
  drift applied      growth of ε: the assumed error of the local oscillator
  measured           measured error of the local oscillator, compared with the masters
  remark             reason for a missing bound; errors of a simulated clock

A second table has one line per master of a clock: its offset from the local clock, the round trip,
its own uncertainty, and whether the last round of polls accepted it, or why not.

Examples:
  meridian admin clock                                        show the host's own clock
  meridian admin clock --clock system                         show the kernel's clock and its bound
  meridian admin clock --clock masters:127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
  meridian admin clock --clock masters:… --for 60s --every 1s --format csv > sawtooth.csv
  meridian admin clock --connect 127.0.0.1:7101               show the clocks of a cluster
  meridian admin clock --data ./universe --clock n2=simulated:epsilon=5ms,offset=4ms

The exit code is 1 when a clock has no bound at the last look.";

/// How long to wait for a clock's first error bound.
const FIRST_BOUND: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(20);

/// Arguments for `meridian admin clock`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Open the universe in this folder, and show the clocks of its nodes.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    clocks: Clocks,
    #[command(flatten)]
    cluster: ConnectOr,
    /// Repeat the output for this long, for example 60s or 5min.
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    for_long: Option<Duration>,
    /// Set the interval between outputs (with --for).
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration)]
    every: Duration,
    /// Choose the output format.
    #[arg(long, value_enum, default_value_t = Format::Table)]
    format: Format,
    /// Print JSON; the same as --format json.
    #[arg(long, conflicts_with = "format")]
    json: bool,
}

fn duration(text: &str) -> Result<Duration, String> {
    let parsed = parse_duration(text).filter(|duration| !duration.is_zero());
    parsed.ok_or_else(|| "expected a positive duration, for example 500ms, 60s or 5min".to_owned())
}

/// Runs the command.
///
/// # Errors
/// A clock or the universe cannot be opened, or a clock still has no bound when the command
/// finishes.
pub async fn run(mut arguments: Arguments) -> Result<(), Exit> {
    if arguments.json {
        arguments.format = Format::Json;
    }
    if let Some(cluster) = arguments.cluster.cluster() {
        if arguments.clocks.is_given() {
            return Err(Exit::Usage(
                "--clock: with --connect, the servers use their own clocks".into(),
            ));
        }
        return print_server_clocks(&arguments, &cluster.open().await?).await;
    }
    if let Some(data) = &arguments.data {
        check_exists(data)?;
        let builder = arguments.clocks.apply(Universe::builder())?;
        let universe = builder.open(data).await.map_err(refused)?;
        let shown = print_clocks(&arguments, || universe.clocks()).await;
        universe.close();
        return shown;
    }
    let specs = arguments.clocks.specs()?;
    if !specs.nodes.is_empty() {
        return Err(Exit::Usage("--clock n…: the clock of a node needs --data".into()));
    }
    let clocks = client::Clocks::open(&specs, 0, false).map_err(refused)?;
    print_clocks(&arguments, || clocks.all()).await
}

fn without_bound(clock: &NodeClock) -> bool {
    clock.reading.is_err()
}

/// Prints the clocks of a cluster's servers.
async fn print_server_clocks(arguments: &Arguments, connection: &Connection) -> Result<(), Exit> {
    let mut out = stdout();
    let began = Instant::now();
    let mut readings = 0;
    loop {
        let cluster = super::collect(connection).await.map_err(Exit::failed)?;
        match arguments.format {
            Format::Table if readings > 0 => writeln!(out)?,
            Format::Csv if readings == 0 => writeln!(out, "{}", servers::CSV_HEADER)?,
            _ => {}
        }
        servers::print(&mut out, arguments.format, began.elapsed(), &cluster)?;
        readings += 1;
        let next = arguments.every * readings;
        if arguments.for_long.is_none_or(|for_long| next > for_long) {
            return servers::all_bounded(&cluster).map_err(Exit::Failed);
        }
        tokio::select! {
            () = tokio::time::sleep(next.saturating_sub(began.elapsed())) => {}
            () = ctrl_c() => return Err(Exit::Interrupted(String::new())),
        }
    }
}

async fn print_clocks(
    arguments: &Arguments,
    cluster: impl Fn() -> Vec<NodeClock>,
) -> Result<(), Exit> {
    let began = Instant::now();
    // A clock has no bound until its masters first respond, so wait for them.
    while arguments.for_long.is_none()
        && cluster().iter().any(without_bound)
        && began.elapsed() < FIRST_BOUND
    {
        tokio::select! {
            () = tokio::time::sleep(POLL_EVERY) => {}
            () = ctrl_c() => return Err(Exit::Interrupted(String::new())),
        }
    }
    let mut out = stdout();
    if arguments.format == Format::Csv {
        writeln!(out, "{}", show::CSV_HEADER)?;
    }
    let began = Instant::now();
    let mut readings = 0;
    loop {
        let clocks = cluster();
        if readings > 0 && arguments.format == Format::Table {
            writeln!(out)?;
        }
        show::print(&mut out, arguments.format, began.elapsed(), &clocks)?;
        readings += 1;
        let next = arguments.every * readings;
        if arguments.for_long.is_none_or(|for_long| next > for_long) {
            return match clocks.iter().find(|clock| without_bound(clock)) {
                Some(clock) => {
                    let whose = clock.whose;
                    Err(Exit::Failed(format!("the clock of {whose} has no bound")))
                }
                None => Ok(()),
            };
        }
        tokio::select! {
            () = tokio::time::sleep(next.saturating_sub(began.elapsed())) => {}
            () = ctrl_c() => return Err(Exit::Interrupted(String::new())),
        }
    }
}
