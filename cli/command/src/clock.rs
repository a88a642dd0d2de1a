//! `--clock SPEC` and `--allow-clock-faults`: the clocks that a command uses.

pub mod show;

use crate::exit::Exit;
use clap::Args;
use client::{Builder, ClockSpec, ClockSpecs};

/// The `--clock` flag.
#[derive(Debug, Default, Args)]
pub struct Clocks {
    /// Set the clock of every node and of the clients; `n2=SPEC` or `client=SPEC` sets one of them.
    /// May be repeated. `--help` lists the clocks [default: local]
    #[arg(long, value_name = "SPEC", long_help = CLOCK_HELP)]
    clock: Vec<String>,
}

/// The long help text for `--clock`.
const CLOCK_HELP: &str = "\
Set the clock of every node and of the clients. `n2=SPEC` or `client=SPEC` sets one of them. May be
repeated. A plain number has the unit given below; 250us, 5ms, 30s and 2min name their own.

  local[:epsilon=50]      host clock with a constant ε (µs); correct for nodes on one host [default]
  masters:HOST:PORT,…     time masters (`meridian timemaster`), polled by this process:
                            poll=30 (interval, s), drift=200 (error of the local oscillator, µs/s),
                            key-file=PATH, evict=on|off, span=off (on: without a majority, take a
                            bound that spans the masters that disagree)
  system                  kernel clock and its error bound, as set by chronyd (with rtcsync) or ntpd
  clockbound[:path=…]     AWS ClockBound daemon of this host
  simulated[:…]           host clock with errors added on purpose:
    epsilon=1000            error bound, in µs
    offset=0                time ahead of the host (negative: behind), in µs
    drift=0                 time gained per second, in µs
    lie=0                   amount by which the reported bound is less than epsilon, in µs
    hasty                   report the latest time as the earliest too, which disables commit wait
    evict=on                check the bound, and stop serving when it is violated (off: keep serving
                            with a wrong clock, which breaks external consistency)
    applied=200             highest drift that the check accepts, in µs/s
    check=250               interval of the check, in ms

A simulated clock is correct while offset + drift × time stays within epsilon − lie. Timestamps of a
clock that is ahead stay in the universe: after a clock was ahead by one hour, commits wait one
hour. Use a separate folder for such experiments.";

impl Clocks {
    /// Returns the clocks that the `--clock` flags describe.
    ///
    /// # Errors
    /// A `--clock` value is not a valid clock specification.
    pub fn specs(&self) -> Result<ClockSpecs, Exit> {
        ClockSpecs::parse(&self.clock).map_err(|error| Exit::Usage(format!("--clock: {error}")))
    }

    /// Whether the flag is present.
    pub fn is_given(&self) -> bool {
        !self.clock.is_empty()
    }

    /// Configures the clocks for a universe that is about to be opened. Prints a message to
    /// standard error while the universe waits for a clock. Also warns about each simulated clock
    /// that will silently exceed its error bound (`evict=off`).
    ///
    /// # Errors
    /// A `--clock` value is not a valid clock specification.
    pub fn apply(&self, builder: Builder) -> Result<Builder, Exit> {
        let specs = self.specs()?;
        for (whose, spec) in named(&specs) {
            if let ClockSpec::Simulated(spec) = spec
                && !spec.is_honest()
                && !spec.evict
            {
                eprintln!(
                    "meridian: warning: the clock of {whose} violates its error bound and does not \
                     check it: external consistency is lost"
                );
            }
        }
        let on_wait = |text: &str| eprintln!("meridian: {text}");
        Ok(builder.clocks(specs).on_wait(on_wait))
    }
}

fn named(specs: &ClockSpecs) -> Vec<(String, &ClockSpec)> {
    let mut named = vec![("every node".to_owned(), &specs.all)];
    named.extend(specs.nodes.iter().map(|(node, spec)| (format!("n{node}"), spec)));
    named.extend(specs.client.iter().map(|spec| ("the clients".to_owned(), spec)));
    named
}

/// The `--allow-clock-faults` flag, which permits faults to be injected into a running clock.
#[derive(Debug, Default, Args)]
pub struct Faults {
    /// Allow changes that make simulated clocks wrong while the universe runs (for tests only).
    #[arg(long)]
    pub allow_clock_faults: bool,
}

impl Faults {
    /// Rejects `--allow-clock-faults` for a remote universe, because its clocks belong to other
    /// processes.
    ///
    /// # Errors
    /// The flag is present and the universe is remote.
    pub fn check(&self, is_remote: bool) -> Result<(), Exit> {
        if is_remote && self.allow_clock_faults {
            let message = "--allow-clock-faults works with --data only; start servers with \
                           --allow-faults instead";
            return Err(Exit::Usage(message.into()));
        }
        Ok(())
    }
}
