//! Opens the clock that a [`ClockSpec`] describes.

use super::host::HostTime;
use super::{
    Absolute, ClockBound, ClockBoundConfig, Local, Masters, MastersConfig, Simulated, System,
    SystemConfig, read_key_file,
};
use crate::daemon::DaemonConfig;
use crate::key::Key;
use crate::spec::{ClockChange, ClockSpec, SimulatedSpec};
use crate::{Clock, TrueTime};
use rand::RngExt;
use rand::rngs::StdRng;
use std::fmt;
use std::path::Path;
use thiserror::Error;

/// A running clock.
#[derive(Clone, Debug)]
pub struct Opened {
    /// The node's clock.
    pub clock: TrueTime,
    /// A handle for changing the clock's errors, or `None` if the clock is not simulated.
    pub simulated: Option<Simulated>,
}

/// An error from opening a clock. A clock that opens successfully may still have no bound.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{provider} clock: {reason}")]
pub struct OpenClockError {
    /// The provider's name, as in `--clock`.
    pub provider: &'static str,
    /// The reason.
    pub reason: String,
}

/// Opens a clock for one node. All nodes in a process must share one `host`, so that their clocks
/// agree on absolute time.
///
/// # Errors
/// Fails if the provider cannot start, for example because the key file is missing.
pub fn open(spec: &ClockSpec, host: HostTime) -> Result<Opened, OpenClockError> {
    let lacks = |reason: &dyn fmt::Display| OpenClockError {
        provider: spec.provider(),
        reason: reason.to_string(),
    };
    match spec {
        ClockSpec::Local { epsilon_us } => Ok(Opened::real(Local::with(host, *epsilon_us))),
        ClockSpec::Simulated(spec) => {
            let simulated = spec.open(Absolute::Host(host));
            Ok(Opened { clock: TrueTime::new(simulated.clone()), simulated: Some(simulated) })
        }
        ClockSpec::Masters(masters) => {
            let key = match &masters.key_file {
                None => Key::PUBLIC,
                Some(path) => {
                    let key = read_key_file(Path::new(path));
                    key.map_err(|error| lacks(&format_args!("key file {path}: {error}")))?
                }
            };
            let seed = rand::make_rng::<StdRng>().random();
            let daemon = DaemonConfig {
                poll_ns: masters.poll_ms.saturating_mul(1_000_000),
                drift_ppm: masters.drift_ppm,
                evict: masters.evict,
                ..DaemonConfig::new(masters.addresses.clone(), seed)
            };
            let masters = Masters::start_spanning(MastersConfig::new(daemon, key), masters.spans);
            Ok(Opened::real(masters.map_err(|error| lacks(&error))?))
        }
        ClockSpec::System => {
            let system = System::start(SystemConfig::default());
            Ok(Opened::real(system.map_err(|error| lacks(&error))?))
        }
        ClockSpec::ClockBound { path } => {
            let mut config = ClockBoundConfig::default();
            config.path = path.clone().unwrap_or(config.path);
            let clock_bound = ClockBound::start(config);
            Ok(Opened::real(clock_bound.map_err(|error| lacks(&error))?))
        }
    }
}

impl ClockChange {
    /// Changes a running clock.
    pub fn apply_to(&self, clock: &Simulated) {
        let before = clock.with_check(&SimulatedSpec::default());
        let after = SimulatedSpec {
            evict: self.evict.unwrap_or(before.evict),
            applied_ppm: self.applied_ppm.unwrap_or(before.applied_ppm),
            check_ms: self.check_ms.unwrap_or(before.check_ms),
            ..before
        };
        if after != before {
            clock.set_check(&after);
        }
        clock.set(|skew| self.apply(clock.absolute_ns(), skew));
    }
}

impl Opened {
    fn real(clock: impl Clock + 'static) -> Opened {
        Opened { clock: TrueTime::new(clock), simulated: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Status;

    fn opened(text: &str, host: HostTime) -> Opened {
        open(&text.parse().unwrap(), host).unwrap()
    }

    #[test]
    fn clocks_of_one_host_agree() {
        let host = HostTime::new();
        let wide = opened("local:epsilon=7", host);
        let ahead = opened("simulated:offset=1s,epsilon=10,evict=off", host);
        for _ in 0..1_000 {
            let before = wide.clock.now().unwrap();
            let then = ahead.clock.now().unwrap();
            let after = wide.clock.now().unwrap();
            assert!(then.earliest().micros() >= before.earliest().micros() + 1_000_000 - 10);
            assert!(then.latest().micros() <= after.latest().micros() + 1_000_000 + 10);
        }
    }

    #[test]
    fn a_simulated_clock_can_be_changed_and_evicts_itself() {
        let host = HostTime::new();
        let Opened { clock, simulated } = opened("simulated:epsilon=5ms,check=1ms", host);
        let simulated = simulated.unwrap();
        assert!(clock.now().is_ok());
        let change = ClockChange::drift(100_000);
        simulated.set(|skew| change.apply(simulated.absolute_ns(), skew));
        let broken = || clock.read().is_err_and(|error| error.status == Status::Broken);
        while !broken() {
            crate::providers::rest(std::time::Duration::from_millis(1));
        }
        simulated.set(|skew| ClockChange::honest().apply(simulated.absolute_ns(), skew));
        while broken() {
            crate::providers::rest(std::time::Duration::from_millis(1));
        }
        assert!(simulated.skew().drift.offset_ns(simulated.absolute_ns()) == 0);
    }

    #[test]
    fn without_eviction_the_clock_stays_in_use() {
        let opened = opened("simulated:offset=1s,epsilon=5ms,evict=off,check=1ms", HostTime::new());
        for _ in 0..5 {
            crate::providers::rest(std::time::Duration::from_millis(2));
            assert!(opened.clock.now().is_ok());
        }
    }

    #[test]
    fn masters_are_asked_with_the_key_of_the_file() {
        use crate::daemon::MasterKind;
        use crate::providers::{Master, MasterConfig, new_key_file};
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        let key = new_key_file(&path).unwrap();
        let config = MasterConfig { key, ..MasterConfig::new(MasterKind::Gps) };
        let master = Master::start(config).unwrap();
        let at = master.address();
        let path = path.display();
        let with_key = opened(&format!("masters:{at},poll=1,key-file={path}"), HostTime::new());
        let without = opened(&format!("masters:{at},poll=1"), HostTime::new());
        while with_key.clock.read().is_err() {
            crate::providers::rest(std::time::Duration::from_millis(1));
        }
        assert_eq!(with_key.clock.read().unwrap().provider, "masters");
        while master.counts().forged == 0 {
            crate::providers::rest(std::time::Duration::from_millis(1));
        }
        assert_eq!(without.clock.read().unwrap_err().status, Status::Unsynchronized);
    }

    #[test]
    fn a_span_gives_a_bound_between_two_masters() {
        use crate::daemon::MasterKind;
        use crate::providers::{Master, MasterConfig};
        let [one, other] = [0, 30_000].map(|offset_us| {
            let mut config = MasterConfig::new(MasterKind::Gps);
            config.faults.lie_offset_us = offset_us;
            Master::start(config).unwrap()
        });
        let text = format!("masters:{},{},poll=1,span=on", one.address(), other.address());
        let clock = open(&text.parse().unwrap(), HostTime::new()).unwrap().clock;
        while clock.read().is_err() {
            crate::providers::rest(std::time::Duration::from_millis(1));
        }
        assert!(clock.spans_masters() && clock.now().unwrap().epsilon_us() >= 15_000);
    }

    #[test]
    fn missing_sources_are_reported() {
        let lacks = |text: &str| open(&text.parse().unwrap(), HostTime::new()).unwrap_err();
        let error = lacks("masters:127.0.0.1:9,key-file=does-not-exist");
        assert!(
            error.to_string().starts_with("masters clock: key file does-not-exist: "),
            "{error}"
        );
        let error = lacks("masters:192.0.2.1:9");
        assert!(error.to_string().contains("without a secret key"), "{error}");
    }

    #[test]
    fn the_kernel_and_clockbound_are_read() {
        let system = opened("system", HostTime::new()).clock;
        assert_eq!(system.sources().masters[0].name, "kernel");
        let clock_bound = opened("clockbound:path=does-not-exist", HostTime::new()).clock;
        let error = clock_bound.read().unwrap_err();
        assert_eq!((error.status, error.provider), (Status::Unsynchronized, "clockbound"));
    }
}
