//! Runs a check for each seed in a range, in a temporary universe.

use client::Universe;
use command::data::refused;
use command::exit::Exit;
use command::interrupt::ctrl_c;
use command::output::stdout;
use command::temporary::TemporaryFolder;
use fuzz::Summary;
use indicatif::{ProgressBar, ProgressStyle};
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::ops::Range;
use std::path::Path;
use std::pin::pin;

/// Number of failures after which a run stops.
const FAILURES_MAX: usize = 10;

/// Opens a temporary universe for a check. The check also receives the universe's folder.
///
/// # Errors
/// The universe cannot be opened, or the check fails.
pub fn in_universe(
    check: impl AsyncFnOnce(&Universe, &Path) -> Result<(), Exit>,
) -> Result<(), Exit> {
    let parent = std::env::temp_dir();
    let folder = TemporaryFolder::inside(&parent, "check")
        .map_err(|error| Exit::failed(format!("{}: {error}", parent.display())))?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| Exit::failed(format!("cannot start the runtime: {error}")))?;
    let checked = runtime.block_on(async {
        let universe = Universe::open(folder.path()).await.map_err(refused)?;
        let checked = check(&universe, folder.path()).await;
        universe.close();
        checked
    });
    // Do not wait for the remaining tasks, because a statement may run forever.
    runtime.shutdown_background();
    checked
}

/// Runs the seeds, and prints the failures and a summary. `good` labels the successful results in
/// the summary. `bad` is the noun for one failure, for example `wrong answer`.
///
/// # Errors
/// A seed cannot run, or there are failures.
pub async fn run<F: Display>(
    seeds: Range<u64>,
    good: &str,
    bad: &str,
    mut check: impl AsyncFnMut(u64) -> sql::Result<Result<Summary, F>>,
) -> Result<(), Exit> {
    let out = &mut stdout();
    let bar = bar(seeds.end - seeds.start);
    let mut summary = Summary::default();
    let mut failures = 0;
    let mut stopped = pin!(ctrl_c());
    for seed in seeds {
        let checked = tokio::select! {
            checked = check(seed) => checked.map_err(Exit::failed)?,
            () = &mut stopped => {
                bar.finish_and_clear();
                print(&summary, good, out)?;
                return Err(Exit::Interrupted(format!("stopped at seed {seed}")));
            }
        };
        match checked {
            Ok(done) => summary.add(done),
            Err(failure) => {
                bar.suspend(|| writeln!(out, "{failure}"))?;
                failures += 1;
            }
        }
        bar.inc(1);
        if failures == FAILURES_MAX {
            break;
        }
    }
    bar.finish_and_clear();
    print(&summary, good, out)?;
    match failures {
        0 => Ok(()),
        1 => Err(Exit::failed(format!("one {bad}"))),
        FAILURES_MAX => Err(Exit::failed(format!("stopped after {failures} {bad}s"))),
        _ => Err(Exit::failed(format!("{failures} {bad}s"))),
    }
}

fn print(summary: &Summary, good: &str, out: &mut impl Write) -> io::Result<()> {
    let refused: u64 = summary.refused.values().sum();
    writeln!(out, "{:9} {}", "seeds", summary.seeds)?;
    writeln!(out, "{good:9} {}", summary.agreed)?;
    writeln!(out, "{:9} {refused}", "refused")?;
    for (message, count) in &summary.refused {
        writeln!(out, "  {count:6}  {message}")?;
    }
    Ok(())
}

fn bar(seeds: u64) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:40} {pos}/{len} seeds, {per_sec}, {eta} left");
    ProgressBar::new(seeds).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}
