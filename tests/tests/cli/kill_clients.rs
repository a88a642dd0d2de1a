//! Kills a universe with `kill -9` at random times while 32 clients run multi-group transactions.
//! Across all runs, checks that the recorded transactions are strictly serializable (R3, X7, X8),
//! no acknowledged one is lost (P1, X9), no lock remains (X4, X10), and the replicas are identical
//! (P2).

use crate::support::{Process, Universe, meridian, run};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The environment variable that sets how long the test keeps killing processes, in seconds.
const SECONDS: &str = "MERIDIAN_KILL_SECONDS";
const SECONDS_DEFAULT: u64 = 15;
/// The environment variable that sets the random seed, to reproduce a run.
const SEED: &str = "MERIDIAN_TEST_SEED";

fn set(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Random times at which processes are killed (xorshift).
struct Moments(u64);

impl Moments {
    fn drawn() -> Moments {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        let seed = set(SEED).unwrap_or(since.as_micros() as u64);
        println!("{SEED}={seed}");
        Moments(seed.max(1))
    }

    fn below_ms(&mut self, end: u64) -> Duration {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        Duration::from_millis(self.0 % end)
    }
}

/// A process that runs both the universe and its clients.
fn endure(universe: &Universe, journal: &Path) -> Command {
    let mut command = meridian();
    command.args(["bench", "endure", "--replicas", "3", "--clients", "32", "--data"]);
    command.arg(universe.data()).arg(journal);
    command
}

#[test]
fn kills_under_clients_lose_nothing_and_leave_no_lock() {
    let mut moments = Moments::drawn();
    let universe = Universe::new(3);
    let (journal, history) = (universe.beside("journal"), universe.beside("history.jsonl"));
    let until = Instant::now() + Duration::from_secs(set(SECONDS).unwrap_or(SECONDS_DEFAULT));
    let (mut kills, mut early) = (0, 0);
    while kills == 0 || Instant::now() < until {
        let mut process = Process::start(&mut endure(&universe, &journal));
        // Every fifth process is killed within two seconds of starting, possibly during recovery.
        if kills % 5 == 4 {
            early += 1;
        } else {
            assert_eq!(process.line().as_deref(), Some("ready"), "after {kills} kills");
        }
        std::thread::sleep(moments.below_ms(2_000));
        process.kill();
        kills += 1;
    }
    print!("{kills} kills, {early} of them possibly before the clients started; ");
    let finished = run(endure(&universe, &journal).arg("--finish").arg(&history)).ok();
    print!("{finished}");
    assert!(finished.contains("no lock left after"), "{finished}");
    let judged = run(meridian().args(["check", "history"]).arg(&history)).ok();
    print!("{judged}");
    assert!(judged.contains("no violation") && !judged.contains("VIOLATION"), "{judged}");
    assert!(!judged.contains(" 0 committed"), "no transaction was committed: {judged}");
    print!("{}", run(meridian().args(["check", "replicas", "--data"]).arg(universe.data())).ok());
}

/// Replaces a universe's folder with an older copy between two runs. The clients' recorded
/// histories must show that the universe has lost data.
#[test]
fn a_universe_that_is_set_back_is_told_by_its_clients() {
    let universe = Universe::new(3);
    let (journal, history) = (universe.beside("journal"), universe.beside("history.jsonl"));
    let before = universe.beside("before");
    for life in 0..2 {
        let acknowledged = |text: &str| text.matches("\"ending\":{\"at_us\"").count();
        let read = || fs::read_to_string(&journal).unwrap_or_default();
        let wanted = acknowledged(&read()) + 100;
        let mut process = Process::start(&mut endure(&universe, &journal));
        assert_eq!(process.line().as_deref(), Some("ready"));
        let began = Instant::now();
        while acknowledged(&read()) < wanted {
            assert!(began.elapsed() < Duration::from_secs(60), "the clients do not commit");
            std::thread::sleep(Duration::from_millis(50));
        }
        process.kill();
        if life == 0 {
            let copied = Command::new("cp").arg("-a").arg(universe.data()).arg(&before).status();
            assert!(copied.is_ok_and(|status| status.success()), "the folder can be copied");
        }
    }
    fs::remove_dir_all(universe.data()).expect("it can be removed");
    fs::rename(&before, universe.data()).expect("it can be put back");
    run(endure(&universe, &journal).arg("--finish").arg(&history)).ok();
    let judged = run(meridian().args(["check", "history"]).arg(&history));
    // Which anomaly is found depends on the order of the transactions, but there must be one.
    let told = ["stale read", "lost write", "lost update", "causal reverse", "non-repeatable"];
    assert!(told.iter().any(|name| judged.stdout.contains(name)), "{}", judged.stdout);
    judged.fails(&["the history has anomalies"]);
}
