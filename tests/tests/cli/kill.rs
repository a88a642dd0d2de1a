//! Kills a universe with `kill -9` during writes and imports. At the end, all acknowledged writes
//! must be stored and the replicas must be identical.

use crate::support::{Process, Universe, meridian, run};
use std::collections::BTreeSet;
use std::io::Write;
use std::process::Stdio;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const KILLS: u64 = 20;
/// The number of rows that each process tries to write. The process is killed before it finishes.
const ROWS: u64 = 10_000;
/// The size of a row. After a few such rows, the write-ahead log ends in zeros (P12).
const FILLER_BYTES: usize = 15_000;
/// The environment variable that sets the random seed, to reproduce a run.
const SEED: &str = "MERIDIAN_TEST_SEED";

/// Random times at which processes are killed (xorshift).
struct Moments(u64);

impl Moments {
    fn drawn() -> Moments {
        let seed =
            std::env::var(SEED).ok().and_then(|seed| seed.parse().ok()).unwrap_or_else(|| {
                let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
                since.as_micros() as u64
            });
        println!("{SEED}={seed}");
        Moments(seed.max(1))
    }

    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % end
    }
}

/// Starts a process that writes rows numbered from `first` and prints the number of each
/// acknowledged row. Once it has printed `rows` numbers, waits for `moment` and kills the process.
/// Returns the printed numbers.
fn write_and_kill(universe: &Universe, first: u64, rows: u64, moment: Duration) -> Vec<u64> {
    let mut command = universe.command("sql");
    command.args(["--format", "csv"]).stdin(Stdio::piped());
    let mut session = Process::start(&mut command);
    let mut stdin = session.stdin().expect("it is piped");
    let writer = std::thread::spawn(move || {
        for id in first..first + ROWS {
            let write = format!(
                "INSERT INTO written (id, filler) VALUES ({id}, REPEAT('x', {FILLER_BYTES})); \
                 SELECT {id} AS done;\n"
            );
            // The write fails once the process has been killed.
            if stdin.write_all(write.as_bytes()).is_err() {
                break;
            }
        }
    });
    let number = |line: String| line.parse::<u64>().ok();
    let mut acknowledged = Vec::new();
    while (acknowledged.len() as u64) < rows {
        acknowledged.extend(number(session.line().expect("it writes until it is killed")));
    }
    std::thread::sleep(moment);
    acknowledged.extend(session.kill().into_iter().filter_map(number));
    writer.join().expect("the writer does not panic");
    acknowledged
}

#[test]
fn twenty_kills_lose_nothing_and_leave_equal_replicas() {
    let mut moments = Moments::drawn();
    let table = "CREATE TABLE written (id INT64 NOT NULL, filler STRING(MAX), PRIMARY KEY (id));";
    let universe = Universe::with(3, table);
    let mut acknowledged = BTreeSet::new();
    for kill in 0..KILLS {
        // About one process in three is killed soon after it starts, during recovery.
        let (rows, moment) = match moments.below(3) {
            0 => (0, moments.below(500)),
            _ => (1 + moments.below(30), moments.below(20)),
        };
        let moment = Duration::from_millis(moment);
        acknowledged.extend(write_and_kill(&universe, kill * ROWS, rows, moment));
    }
    universe.number_after_crash("SELECT COUNT(*) AS n FROM written");
    let rows = universe.query("SELECT id FROM written");
    let found: BTreeSet<u64> = rows.iter().map(|row| row.parse().expect("a number")).collect();
    let lost: Vec<_> = acknowledged.difference(&found).collect();
    assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
    let others = found.len() - acknowledged.len();
    assert!(others as u64 <= KILLS, "{others} unexpected rows");
    println!("{} rows acknowledged, {others} not acknowledged", acknowledged.len());

    let check = run(meridian().args(["check", "replicas", "--data"]).arg(universe.data()));
    print!("{}", check.ok());
}

/// The number of table files in all replicas.
fn table_files(universe: &Universe) -> usize {
    let files =
        (1..=3).flat_map(|node| std::fs::read_dir(universe.data().join(format!("n{node}"))));
    let names = files.flatten().flatten().map(|file| file.path());
    names.filter(|name| name.extension().is_some_and(|extension| extension == "sst")).count()
}

/// I1, I2: the process dies while its replicas turn the first batches into files.
#[test]
fn a_kill_during_a_sorted_import_leaves_equal_replicas() {
    const LINES: u64 = 20_010;
    let mut moments = Moments::drawn();
    let universe = Universe::with(3, "CREATE TABLE t (id INT64, s STRING(MAX)) PRIMARY KEY (id);");
    let lines: String = (0..LINES).map(|n| format!("{0},{0:0>300}\n", n * 7 % LINES)).collect();
    let file = universe.file("t.csv", &format!("id,s\n{lines}"));
    let import = Process::start(universe.command("import").args(["--table", "t"]).arg(&file));
    let began = Instant::now();
    while !(1..=3).any(|node| universe.data().join(format!("n{node}/ingesting")).exists()) {
        assert!(began.elapsed() < Duration::from_secs(120), "no file is ingested");
        std::thread::yield_now();
    }
    let files = table_files(&universe) + moments.below(4) as usize;
    while table_files(&universe) < files {
        assert!(began.elapsed() < Duration::from_secs(120), "too few files are ingested");
        std::thread::sleep(Duration::from_millis(1));
    }
    import.kill();
    assert!(universe.number_after_crash("SELECT COUNT(*) FROM t") > 0, "a loaded commit is chosen");
    universe.import("t", &file).ok();
    assert_eq!(universe.number("SELECT COUNT(*) FROM t WHERE CAST(s AS INT64) = id"), LINES);
    run(meridian().args(["check", "replicas", "--data"]).arg(universe.data())).ok();
}
