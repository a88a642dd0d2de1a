//! Clock specifications, as passed to `--clock`.
//!
//! ```text
//! local[:epsilon=µs]
//! simulated[:offset=µs,drift=µs/s,epsilon=µs,lie=µs,hasty,evict=on|off,applied=µs/s,check=ms]
//! masters:HOST:PORT,HOST:PORT,…[,poll=s,drift=µs/s,key-file=PATH,evict=on|off,span=on|off]
//! system
//! clockbound[:path=PATH]
//! ```
//!
//! A bare number uses the unit shown above, and a suffix overrides it: `250us`, `5ms`, `30s`,
//! `2min`. `n2=SPEC` sets the clock for node 2, and `client=SPEC` sets the clock for clients. A
//! SPEC without a name is the default for all other nodes and clients ([`ClockSpecs`]).
//! [`ClockChange`] uses the same keywords to change a clock in a running universe.
//!
//! [`SimulatedSpec`] describes the settings of a simulated clock.

mod parse;
#[cfg(test)]
mod tests;

use crate::providers::{Drift, LOCAL_EPSILON_US, Skew};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;
use thiserror::Error;

/// A provider and its settings. The [`Display`](fmt::Display) output parses back to the same value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClockSpec {
    /// The host's clock with a constant ε: [`providers::Local`](crate::providers::Local).
    Local {
        /// Half-width, in microseconds.
        epsilon_us: u64,
    },
    /// A clock with configurable errors.
    Simulated(SimulatedSpec),
    /// Time masters, polled by a daemon in this process.
    Masters(MastersSpec),
    /// The kernel's own clock and its reported error (`adjtimex`).
    System,
    /// The AWS ClockBound daemon on this host.
    ClockBound {
        /// Path of the daemon's shared memory; `None` for the default path. The path must not
        /// contain commas.
        path: Option<String>,
    },
}

impl ClockSpec {
    /// The names of all providers, as in `--clock`.
    pub const PROVIDERS: [&str; 5] = ["local", "simulated", "masters", "system", "clockbound"];

    /// Returns the provider's name.
    pub fn provider(&self) -> &'static str {
        match self {
            ClockSpec::Local { .. } => "local",
            ClockSpec::Simulated(_) => "simulated",
            ClockSpec::Masters(_) => "masters",
            ClockSpec::System => "system",
            ClockSpec::ClockBound { .. } => "clockbound",
        }
    }

    /// Returns how much ε grows between synchronisations, in microseconds. This is the height of
    /// the sawtooth (T3). It is known only for time masters, so the result is 0 for other clocks.
    pub fn growth_us(&self) -> u64 {
        match self {
            // Use 5/4 of the poll interval, because ε also grows while the answers are in flight.
            ClockSpec::Masters(spec) => {
                (spec.poll_ms * 5 / 4 * u64::from(spec.drift_ppm)).div_ceil(1_000)
            }
            _ => 0,
        }
    }
}

impl Default for ClockSpec {
    fn default() -> ClockSpec {
        ClockSpec::Local { epsilon_us: LOCAL_EPSILON_US }
    }
}

/// A clock with configurable errors relative to the host's time. It is correct while `hasty` is off
/// and `|offset + drift · time| ≤ epsilon − lie`. Otherwise its intervals are wrong, and a node
/// with this clock can violate external consistency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SimulatedSpec {
    /// The initial offset from absolute time, in microseconds. Negative values put the clock
    /// behind.
    pub offset_us: i64,
    /// Microseconds gained per second. Negative values make the clock lose time.
    pub drift_ppm: i64,
    /// The half-width that the clock would claim without `lie_us`, in microseconds.
    pub epsilon_us: u64,
    /// The amount by which the clock understates its half-width, in microseconds.
    pub lie_us: u64,
    /// Whether the clock sets `earliest` to `latest` in each interval, so that waiting for a
    /// timestamp returns immediately. This disables commit wait.
    pub hasty: bool,
    /// Whether the clock checks itself (T5). The clock is marked broken if its offset exceeds its
    /// claimed half-width, or if it drifts faster than `applied_ppm`. The check does not detect
    /// `hasty`. Without the check, the node keeps running with a wrong clock.
    pub evict: bool,
    /// The maximum allowed drift rate, in microseconds per second.
    pub applied_ppm: u32,
    /// The interval between checks, in milliseconds.
    pub check_ms: u64,
}

impl Default for SimulatedSpec {
    fn default() -> SimulatedSpec {
        SimulatedSpec {
            offset_us: 0,
            drift_ppm: 0,
            epsilon_us: 1_000,
            lie_us: 0,
            hasty: false,
            evict: true,
            applied_ppm: 200,
            check_ms: 250,
        }
    }
}

impl SimulatedSpec {
    /// Returns the skew of a clock that starts at `absolute_ns`.
    pub fn skew(&self, absolute_ns: u64) -> Skew {
        let offset_ns = self.offset_us.saturating_mul(1_000);
        let drift = Drift::Constant { offset_ns };
        let mut skew = Skew::new(drift, self.epsilon_us.saturating_mul(1_000));
        if self.drift_ppm != 0 {
            skew.set_rate(absolute_ns, self.drift_ppm as f64);
        }
        skew.lie_ns = self.lie_us.saturating_mul(1_000);
        skew.hasty = self.hasty;
        skew
    }

    /// Returns whether the clock stays correct indefinitely if its settings do not change.
    pub fn is_honest(&self) -> bool {
        let claims_us = self.epsilon_us.saturating_sub(self.lie_us);
        self.drift_ppm == 0 && self.offset_us.unsigned_abs() <= claims_us && !self.hasty
    }
}

/// Time masters and the settings for polling them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MastersSpec {
    /// Each master's `HOST:PORT`. There is at least one.
    pub addresses: Vec<String>,
    /// The interval between polling rounds, in milliseconds.
    pub poll_ms: u64,
    /// The applied drift rate, which is the local oscillator's maximum error, in microseconds per
    /// second (T3).
    pub drift_ppm: u32,
    /// Path to the file that holds the masters' key. The path must not contain commas. `None` means
    /// that there is no secret key, so any process on this host can act as a master, and masters on
    /// other hosts are rejected.
    pub key_file: Option<String>,
    /// Whether a clock that exceeds the applied drift rate becomes broken (T5).
    pub evict: bool,
    /// Whether a poll without a majority takes the span of the masters' answers (T4).
    pub spans: bool,
}

impl MastersSpec {
    /// Creates a specification with these masters and default settings.
    pub fn new(addresses: Vec<String>) -> MastersSpec {
        MastersSpec {
            addresses,
            poll_ms: 30_000,
            drift_ppm: 200,
            key_file: None,
            evict: true,
            spans: false,
        }
    }
}

/// The settings of `cluster[:after=µs,offset=µs]`. Only a server can have this clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterSpec {
    /// A cold start begins above this time.
    pub after: crate::Timestamp,
    /// A fault: the error of the server's wall clock.
    pub offset_us: Option<i64>,
}

impl ClusterSpec {
    /// Returns `None` for another clock.
    ///
    /// # Errors
    /// A setting is invalid.
    pub fn parse(text: &str) -> Result<Option<ClusterSpec>, SpecError> {
        parse::cluster(text)
    }
}

/// The clocks for all nodes and clients.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClockSpecs {
    /// The default clock, used by any node or client that the other fields do not override.
    pub all: ClockSpec,
    /// Per-node clocks, keyed by node number.
    pub nodes: BTreeMap<u32, ClockSpec>,
    /// The clock for clients and for every other part of the process that is not a node. If `None`,
    /// they use `all`.
    pub client: Option<ClockSpec>,
}

impl ClockSpecs {
    /// Parses the values of all `--clock` flags.
    ///
    /// # Errors
    /// Returns the first error, with its position.
    pub fn parse<T: AsRef<str>>(texts: &[T]) -> Result<ClockSpecs, SpecError> {
        parse::specs(texts.iter().map(AsRef::as_ref))
    }

    /// Returns the clock for `node`.
    pub fn of_node(&self, node: u32) -> &ClockSpec {
        self.nodes.get(&node).unwrap_or(&self.all)
    }

    /// Returns the clock for clients.
    pub fn of_client(&self) -> &ClockSpec {
        self.client.as_ref().unwrap_or(&self.all)
    }
}

/// A change to a running simulated clock, such as `drift=2000 offset=-3ms epsilon=5ms lie=2ms
/// hasty=on` or `honest`. Omitted settings are left unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClockChange {
    /// Sets offset, drift and lie to zero and switches `hasty` off, before the other changes are
    /// made. ε stays the same.
    pub honest: bool,
    /// Sets [`SimulatedSpec::offset_us`]: the offset at the time of the change.
    pub offset_us: Option<i64>,
    /// Sets [`SimulatedSpec::drift_ppm`]. The current offset stays the same.
    pub drift_ppm: Option<i64>,
    /// Sets [`SimulatedSpec::epsilon_us`].
    pub epsilon_us: Option<u64>,
    /// Sets [`SimulatedSpec::lie_us`].
    pub lie_us: Option<u64>,
    /// Sets [`SimulatedSpec::hasty`].
    pub hasty: Option<bool>,
    /// Sets [`SimulatedSpec::evict`].
    pub evict: Option<bool>,
    /// Sets [`SimulatedSpec::applied_ppm`].
    pub applied_ppm: Option<u32>,
    /// Sets [`SimulatedSpec::check_ms`].
    pub check_ms: Option<u64>,
}

impl ClockChange {
    /// Creates the change that corrects a wrong clock.
    pub fn honest() -> ClockChange {
        ClockChange { honest: true, ..ClockChange::default() }
    }

    /// Creates a change that sets the drift rate, in microseconds gained per second.
    pub fn drift(drift_ppm: i64) -> ClockChange {
        ClockChange { drift_ppm: Some(drift_ppm), ..ClockChange::default() }
    }

    /// Applies the change to `skew` at `absolute_ns`.
    pub fn apply(&self, absolute_ns: u64, skew: &mut Skew) {
        if self.honest {
            *skew = Skew::new(Drift::Constant { offset_ns: 0 }, skew.epsilon_ns);
        }
        if let Some(offset_us) = self.offset_us {
            skew.set_offset(absolute_ns, offset_us.saturating_mul(1_000));
        }
        if let Some(drift_ppm) = self.drift_ppm {
            skew.set_rate(absolute_ns, drift_ppm as f64);
        }
        if let Some(epsilon_us) = self.epsilon_us {
            skew.epsilon_ns = epsilon_us.saturating_mul(1_000);
        }
        if let Some(lie_us) = self.lie_us {
            skew.lie_ns = lie_us.saturating_mul(1_000);
        }
        skew.hasty = self.hasty.unwrap_or(skew.hasty);
    }
}

/// An error from parsing a clock specification.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{}", self.render())]
pub struct SpecError {
    /// A description of the error.
    pub message: String,
    /// The whole input string.
    pub text: String,
    /// The zero-based character offset of the error in `text`.
    pub at: usize,
    /// A hint that tells the user how to fix the input.
    pub hint: Option<String>,
}

impl SpecError {
    /// Returns the message, the input with a caret below the error, and the hint.
    fn render(&self) -> String {
        let caret = " ".repeat(self.at);
        let hint = self.hint.as_ref().map_or(String::new(), |hint| format!("\nHint: {hint}"));
        format!("{}\n  {}\n  {caret}^{hint}", self.message, self.text)
    }
}

/// Parses a duration such as `1.5ms`, `2m` or `7d`. The units are `ns`, `us` or `µs`, `ms`, `s`,
/// `m` or `min`, `h` and `d`. A bare number is in seconds. Returns `None` if the input is invalid.
pub fn parse_duration(text: &str) -> Option<Duration> {
    parse::nanoseconds(text).map(Duration::from_nanos)
}

impl FromStr for ClockSpec {
    type Err = SpecError;

    fn from_str(text: &str) -> Result<ClockSpec, SpecError> {
        parse::spec(text, 0)
    }
}

impl FromStr for ClockChange {
    type Err = SpecError;

    fn from_str(text: &str) -> Result<ClockChange, SpecError> {
        parse::change(text)
    }
}

impl fmt::Display for ClockSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClockSpec::Local { epsilon_us } => write!(f, "local:epsilon={epsilon_us}"),
            ClockSpec::Simulated(spec) => spec.fmt(f),
            ClockSpec::Masters(spec) => spec.fmt(f),
            ClockSpec::System => f.write_str("system"),
            ClockSpec::ClockBound { path: None } => f.write_str("clockbound"),
            ClockSpec::ClockBound { path: Some(path) } => write!(f, "clockbound:path={path}"),
        }
    }
}

impl fmt::Display for SimulatedSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let usual = SimulatedSpec::default();
        write!(f, "simulated:epsilon={}", self.epsilon_us)?;
        if self.offset_us != usual.offset_us {
            write!(f, ",offset={}", self.offset_us)?;
        }
        if self.drift_ppm != usual.drift_ppm {
            write!(f, ",drift={}", self.drift_ppm)?;
        }
        if self.lie_us != usual.lie_us {
            write!(f, ",lie={}", self.lie_us)?;
        }
        if self.hasty {
            f.write_str(",hasty")?;
        }
        if self.evict != usual.evict {
            f.write_str(",evict=off")?;
        }
        if self.applied_ppm != usual.applied_ppm {
            write!(f, ",applied={}", self.applied_ppm)?;
        }
        if self.check_ms != usual.check_ms {
            write!(f, ",check={}", self.check_ms)?;
        }
        Ok(())
    }
}

impl fmt::Display for MastersSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let usual = MastersSpec::new(Vec::new());
        write!(f, "masters:{}", self.addresses.join(","))?;
        if self.poll_ms != usual.poll_ms {
            write!(f, ",poll={}ms", self.poll_ms)?;
        }
        if self.drift_ppm != usual.drift_ppm {
            write!(f, ",drift={}", self.drift_ppm)?;
        }
        if let Some(path) = &self.key_file {
            write!(f, ",key-file={path}")?;
        }
        if self.evict != usual.evict {
            f.write_str(",evict=off")?;
        }
        if self.spans {
            f.write_str(",span=on")?;
        }
        Ok(())
    }
}
