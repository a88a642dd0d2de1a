//! Tests the time daemon against real time masters over loopback (T3–T5).

#[path = "../../tests/tests/support/skip.rs"]
mod skip;

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};
use truetime::daemon::{DaemonConfig, MasterKind};
use truetime::key::Key;
use truetime::providers::{
    Absolute, Drift, HostTime, Master, MasterConfig, Masters, MastersConfig, Oscillator, rest,
};
use truetime::wire::{Answer, Content, Request};
use truetime::{Clock, Status, TrueTime, Verdict};

const TIMEOUT: Duration = Duration::from_secs(60);
const MS: u64 = 1_000_000;

fn start(change: impl FnOnce(&mut MasterConfig)) -> Master {
    let mut config = MasterConfig::new(MasterKind::Gps);
    change(&mut config);
    Master::start(config).unwrap()
}

fn config(addresses: Vec<String>, poll_ms: u64) -> MastersConfig {
    let daemon = DaemonConfig {
        poll_ns: poll_ms * MS,
        answer_within_ns: 100 * MS,
        ..DaemonConfig::new(addresses, 7)
    };
    MastersConfig::new(daemon, Key::PUBLIC)
}

fn names(masters: &[Master]) -> Vec<String> {
    masters.iter().map(|master| master.address().to_string()).collect()
}

fn wait_until(description: &str, clock: &Masters, condition: impl Fn() -> bool) {
    let since = Instant::now();
    while !condition() {
        let now = clock.read();
        assert!(since.elapsed() < TIMEOUT, "{description}: {now:?}, {:#?}", clock.sources());
        rest(Duration::from_millis(1));
    }
}

fn wait_for_bound(clock: &Masters) {
    wait_until("a bound", clock, || clock.read().is_ok());
}

/// Returns each master's verdict, in order.
fn verdicts(clock: &Masters) -> Vec<Verdict> {
    clock.sources().masters.iter().map(|master| master.verdict).collect()
}

/// Asserts that the clock's interval contains the host's time, which the masters use.
fn assert_contains_truth(clock: &Masters, host: &HostTime) {
    let before_ns = host.now_ns();
    let now = clock.read().unwrap();
    let after_ns = host.now_ns();
    // The masters and `host` read the wall clock at different times, so their times may differ by
    // the errors of the readings.
    let error_us = 1_000 + host.error_ns() / 1_000;
    let earliest = now.interval.earliest().micros();
    let latest = now.interval.latest().micros();
    assert!(earliest <= after_ns / 1_000 + error_us, "{now:?} ahead of {after_ns}");
    assert!(latest + error_us >= before_ns / 1_000, "{now:?} behind {before_ns}");
}

/// T3: right after a poll, ε is half the round trip plus the master's uncertainty. It then grows at
/// the drift rate.
#[test]
fn epsilon_is_half_the_round_trip_and_grows_by_the_drift() {
    let masters = [(); 3]
        .map(|()| start(|config| (config.faults.delay_us, config.uncertainty_us) = (4_000, 500)));
    let host = HostTime::new();
    let clock = Masters::start(config(names(&masters), 400)).unwrap();
    wait_for_bound(&clock);
    // Takes one sample. A sample consists of ε, the time of the sample, the time of the last
    // synchronisation, and the rate at which the bound grows. Returns `None` if the clock was
    // synchronised during the sample, or if the sample took too long.
    let look = || {
        let at = Instant::now();
        let before = clock.sources();
        let epsilon_us = clock.read().unwrap().interval.epsilon_us();
        let after = clock.sources();
        let ppm = after.drift_applied_ppm.expect("a bound has a rate");
        let ago = before.synchronized_ago.expect("a bound needs a synchronisation");
        let calm = at.elapsed() < Duration::from_millis(5)
            && after.synchronized_ago.is_some_and(|later| later >= ago)
            && before.drift_applied_ppm == Some(ppm);
        calm.then(|| (epsilon_us, at, at - ago, ppm))
    };
    let mut least_us = u64::MAX;
    let mut steps = 0;
    let mut last = None;
    let began = Instant::now();
    while steps < 50 {
        assert!(began.elapsed() < TIMEOUT, "{steps} steps in a minute");
        assert_contains_truth(&clock, &host);
        let now = look();
        least_us = now.map_or(least_us, |(epsilon_us, ..)| least_us.min(epsilon_us));
        if let (Some((then_us, then, synchronized_then, _)), Some((now_us, at, synchronized, ppm))) =
            (last, now)
            && synchronized.duration_since(synchronized_then) < Duration::from_millis(5)
        {
            let grown_us = now_us as f64 - then_us as f64;
            let passed_s = at.duration_since(then).as_secs_f64();
            let least_s = passed_s - 0.005;
            let most_s = passed_s + 0.005;
            let expected = least_s * ppm - 2.0..=most_s * ppm * 1.01 + 2.0;
            assert!(expected.contains(&grown_us), "{grown_us} µs in {passed_s} s, {ppm} µs/s");
            assert!(ppm >= 200.0, "{ppm} µs/s");
            steps += 1;
        }
        last = now;
        rest(Duration::from_millis(20));
    }
    // Half of the 4 ms round trip, plus 0.5 ms of uncertainty. On a busy machine the round trip is
    // longer.
    assert!((2_500..40_000).contains(&least_us), "{least_us} µs");
    let seen = &clock.sources().masters[0];
    assert_eq!(seen.kind.as_deref(), Some("gps"));
    assert!(seen.delay_ns.is_some_and(|ns| ns >= 4 * MS), "{seen:?}");
    assert!(seen.uncertainty_ns.is_some_and(|ns| (500_000..20 * MS).contains(&ns)), "{seen:?}");
    wait_until("all agree", &clock, || verdicts(&clock) == [Verdict::Accepted; 3]);
}

/// T4: the clock uses the masters that agree, and reports the master that is wrong.
#[test]
fn a_wrong_master_is_rejected_and_named() {
    let masters = [0, 0, 1_000_000].map(|lie_us| start(|c| c.faults.lie_offset_us = lie_us));
    let names = names(&masters);
    let host = HostTime::new();
    let clock = Masters::start(config(names.clone(), 50)).unwrap();
    wait_for_bound(&clock);
    assert_contains_truth(&clock, &host);
    wait_until("the liar is named", &clock, || {
        let measured = clock.sources().masters[2].offset_ns.is_some();
        let liar_last = [Verdict::Accepted, Verdict::Accepted, Verdict::Rejected];
        measured && verdicts(&clock) == liar_last
    });
    let liar = &clock.sources().masters[2];
    assert_eq!(liar.name, names[2]);
    let off_ns = liar.offset_ns.expect("an offset");
    assert!((900_000_000..1_100_000_000).contains(&off_ns), "{liar:?}");
    assert_contains_truth(&clock, &host);
}

#[test]
fn two_wrong_masters_that_differ_are_no_majority() {
    let masters = [0, 1_000_000, -1_000_000].map(|us| start(|c| c.faults.lie_offset_us = us));
    let clock = Masters::start(config(names(&masters), 50)).unwrap();
    wait_until("all have answered", &clock, || verdicts(&clock) == [Verdict::NoMajority; 3]);
    assert_eq!(clock.read().unwrap_err().status, Status::Unsynchronized);
}

/// T3, T5: without masters, ε grows, and the clock enters holdover and eventually loses its bound.
#[test]
fn without_masters_the_bound_grows_old_and_ends() {
    let masters = [(); 3].map(|()| start(|_| ()));
    let mut config = config(names(&masters), 50);
    config.daemon.drift_ppm = 20_000;
    let lasting = Masters::start(config.clone()).unwrap();
    config.daemon.epsilon_max_ns = 60 * MS;
    let clock = Masters::start(config).unwrap();
    wait_for_bound(&lasting);
    wait_for_bound(&clock);
    drop(masters);
    wait_until("holdover", &lasting, || {
        lasting.read().is_ok_and(|reading| reading.status == Status::Holdover)
    });
    let then_us = lasting.read().unwrap().interval.epsilon_us();
    wait_until("it grows", &lasting, || {
        lasting.read().is_ok_and(|reading| reading.interval.epsilon_us() > then_us + 500)
    });
    wait_until("all are silent", &clock, || verdicts(&clock) == [Verdict::Silent; 3]);
    wait_until("it ends", &clock, || {
        clock.read().is_err_and(|error| error.status == Status::Unsynchronized)
    });
}

/// Starts new masters on the stopped masters' addresses.
fn start_again(addresses: [SocketAddr; 3]) -> [Master; 3] {
    addresses.map(|listen| {
        let config = MasterConfig { listen, ..MasterConfig::new(MasterKind::Gps) };
        let began = Instant::now();
        loop {
            match Master::start(config.clone()) {
                Ok(master) => break master,
                // Another test's socket may briefly hold the port, so retry.
                Err(error) => assert!(began.elapsed() < TIMEOUT, "{listen}: {error}"),
            }
            rest(Duration::from_millis(1));
        }
    })
}

#[test]
fn the_bound_returns_with_the_masters() {
    let masters = [(); 3].map(|()| start(|_| ()));
    let addresses = masters.each_ref().map(Master::address);
    let mut config = config(names(&masters), 50);
    config.daemon.epsilon_max_ns = 20 * MS;
    config.daemon.drift_ppm = 10_000;
    let clock = Masters::start(config).unwrap();
    wait_for_bound(&clock);
    drop(masters);
    wait_until("it ends", &clock, || clock.read().is_err());
    let _masters = start_again(addresses);
    wait_until("it is back", &clock, || {
        clock.read().is_ok_and(|reading| reading.status == Status::Synchronized)
    });
}

#[test]
fn masters_with_another_key_are_ignored() {
    let key = Key::from_hex(&"17".repeat(32)).unwrap();
    let masters = [true, true, false]
        .map(|knows| start(|config| config.key = if knows { key.clone() } else { Key::PUBLIC }));
    let mut config = config(names(&masters), 50);
    config.key = key;
    let clock = Masters::start(config).unwrap();
    wait_for_bound(&clock);
    wait_until("two agree", &clock, || {
        verdicts(&clock) == [Verdict::Accepted, Verdict::Accepted, Verdict::Silent]
    });
    assert!(masters[2].counts().forged > 0);
}

/// An answer is ignored if it comes from another address, even with the right key and request id.
#[test]
fn answers_from_other_addresses_are_ignored() {
    let masters = [(); 2].map(|()| start(|_| ()));
    let asked = UdpSocket::bind("127.0.0.1:0").unwrap();
    let elsewhere = UdpSocket::bind("127.0.0.1:0").unwrap();
    asked.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut names = names(&masters);
    names.push(asked.local_addr().unwrap().to_string());
    let clock = Masters::start(config(names, 50)).unwrap();
    let host = HostTime::new();
    let mut buffer = [0; 128];
    let mut serve = |by: &UdpSocket, rounds: u32| {
        for _ in 0..rounds {
            let (length, from) = asked.recv_from(&mut buffer).unwrap();
            let id = Request::decode(&buffer[..length], &Key::PUBLIC).unwrap().id;
            let earliest_ns = host.now_ns() - MS;
            let latest_ns = host.now_ns() + MS;
            let content = Content::Time { earliest_ns, latest_ns };
            let answer = Answer { id, kind: MasterKind::Atomic, content };
            by.send_to(&answer.encode(&Key::PUBLIC), from).unwrap();
        }
    };
    serve(&elsewhere, 6);
    wait_for_bound(&clock);
    wait_until("two agree", &clock, || {
        verdicts(&clock) == [Verdict::Accepted, Verdict::Accepted, Verdict::Silent]
    });
    assert_eq!(clock.sources().masters[2].kind, None, "it never answered");
    // The same answer from the right address is accepted, so the first answer was ignored only
    // because of its address.
    let began = Instant::now();
    while verdicts(&clock)[2] != Verdict::Accepted {
        assert!(began.elapsed() < TIMEOUT, "it does not count: {:#?}", clock.sources());
        serve(&asked, 1);
    }
    assert_eq!(clock.sources().masters[2].kind.as_deref(), Some("atomic"));
}

/// T5: a clock with a wrong rate is marked broken, and is used again once the rate is corrected.
/// Only the oscillator is simulated.
#[test]
fn a_clock_with_a_wild_oscillator_evicts_itself_and_returns() {
    let masters = [(); 3].map(|()| start(|_| ()));
    let host = HostTime::new();
    let drift = Arc::new(arc_swap::ArcSwap::from_pointee(Drift::Constant { offset_ns: 0 }));
    let oscillator = Oscillator::Simulated { absolute: Absolute::Host(host), drift: drift.clone() };
    let clock =
        Masters::start(MastersConfig { oscillator, ..config(names(&masters), 50) }).unwrap();
    wait_for_bound(&clock);
    let since_ns = host.now_ns();
    let rate_ppm = 300_000.0;
    drift.store(Arc::new(Drift::Linear { offset_ns: 0, rate_ppm, since_ns }));
    wait_until("broken", &clock, || {
        clock.read().is_err_and(|error| error.status == Status::Broken)
    });
    let stays_ns = drift.load().offset_ns(host.now_ns());
    drift.store(Arc::new(Drift::Constant { offset_ns: stays_ns }));
    wait_until("believed again", &clock, || clock.read().is_ok());
    assert_contains_truth(&clock, &host);
}

#[test]
fn invalid_configurations_are_refused() {
    let refused = |names: &[&str]| {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        Masters::start(config(names, 50)).unwrap_err().kind()
    };
    use std::io::ErrorKind;
    assert_eq!(refused(&[]), ErrorKind::InvalidInput);
    assert_eq!(refused(&["127.0.0.1"]), ErrorKind::InvalidInput);
    assert_eq!(refused(&[":123"]), ErrorKind::InvalidInput);
    assert_eq!(refused(&["127.0.0.1:9", "192.0.2.1:9"]), ErrorKind::PermissionDenied);
}

/// One master is given by host name, and one by its IPv6 address if the machine supports IPv6.
#[test]
fn masters_can_have_host_names() {
    let mut masters = vec![start(|_| ()), start(|_| ())];
    let mut names = names(&masters);
    names[0] = format!("localhost:{}", masters[0].address().port());
    if UdpSocket::bind("[::1]:0").is_ok() {
        masters.push(start(|config| config.listen = "[::1]:0".parse().unwrap()));
        names.push(masters[2].address().to_string());
    } else {
        skip::skip("IPv6 is not available, so only host names and IPv4 are tested");
    }
    let clock = Masters::start(config(names.clone(), 50)).unwrap();
    let tt_names: Vec<String> =
        clock.sources().masters.into_iter().map(|master| master.name).collect();
    assert_eq!(tt_names, names);
    wait_for_bound(&clock);
    // `localhost` may resolve to an IPv6 address that the first master is not listening on.
    wait_until("the others agree", &clock, || {
        verdicts(&clock)[1..].iter().all(|verdict| *verdict == Verdict::Accepted)
    });
    assert!(TrueTime::new(clock).now().is_ok());
}

/// Returns the page of a VM clock device with this disruption marker (`struct vmclock_abi`).
fn vm_clock_page(marker: u64) -> Vec<u8> {
    let mut page = vec![0; 4_096];
    page[..4].copy_from_slice(b"VCLK");
    page[8..10].copy_from_slice(&1_u16.to_le_bytes());
    page[16..24].copy_from_slice(&marker.to_le_bytes());
    page
}

/// T5: measurements from before a migration are not used after it.
#[test]
fn a_migrated_machine_polls_its_masters_again() {
    let folder = tempfile::tempdir().unwrap();
    let vm_clock = folder.path().join("vmclock0");
    std::fs::write(&vm_clock, vm_clock_page(1)).unwrap();
    let masters = [(); 3].map(|()| start(|_| ()));
    let addresses = masters.each_ref().map(Master::address);
    let config = MastersConfig { vm_clock: vm_clock.clone(), ..config(names(&masters), 50) };
    let clock = Masters::start(config).unwrap();
    wait_for_bound(&clock);
    drop(masters);
    assert!(clock.read().is_ok(), "the bound outlives its masters");
    std::fs::write(&vm_clock, vm_clock_page(2)).unwrap();
    assert_eq!(clock.read().unwrap_err().status, Status::Unsynchronized);
    let _masters = start_again(addresses);
    wait_for_bound(&clock);
}
