//! Runs the real binary on temporary folders.
//!
//! The `make` goals build the binary beside the tests. Folders are removed and processes are killed
//! when the values that own them are dropped.
#![allow(dead_code, reason = "each test binary uses a part of it")]

pub mod emulator;
pub mod node;
pub mod ports;
pub mod servers;
pub mod skip;

use std::env;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Output, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// The result of a process.
#[derive(Debug)]
pub struct Ended {
    /// The exit code, or `None` if the process was killed by a signal.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl From<Output> for Ended {
    fn from(output: Output) -> Ended {
        Ended {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl Ended {
    /// The standard output of a process that must succeed.
    #[track_caller]
    pub fn ok(self) -> String {
        assert_eq!(self.code, Some(0), "stdout: {}\nstderr: {}", self.stdout, self.stderr);
        self.stdout
    }

    /// Returns the output of `bench transfer` for a universe with an undetected clock error. In
    /// such a universe, an audit may miss the newest commits, so a failure caused by a wrong sum is
    /// also accepted. Returns `None` if no transfer started because the new table was not yet
    /// visible everywhere.
    #[track_caller]
    pub fn ok_but_for_clocks(self) -> Option<String> {
        if self.stderr.contains("table `bench_recorded` does not exist") {
            None
        } else if self.stdout.contains("sum constant    NO") {
            Some(self.fails_with(&["the sum of all accounts changed"]).stdout)
        } else {
            Some(self.ok())
        }
    }

    /// Returns the standard error of a process that must fail. The error must contain all of
    /// `words`.
    #[track_caller]
    pub fn fails(self, words: &[&str]) -> String {
        self.fails_with(words).stderr
    }

    #[track_caller]
    fn fails_with(self, words: &[&str]) -> Ended {
        assert_eq!(self.code, Some(1), "stdout: {}\nstderr: {}", self.stdout, self.stderr);
        for word in words {
            assert!(self.stderr.contains(word), "no '{word}' in: {}", self.stderr);
        }
        assert!(!self.stderr.contains("panicked"), "{}", self.stderr);
        self
    }
}

/// A temporary folder for a universe.
pub struct Universe {
    folder: tempfile::TempDir,
    replicas: u32,
}

impl Universe {
    /// Creates the folder. The first statement then creates the universe in it.
    pub fn new(replicas: u32) -> Universe {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Universe { folder, replicas }
    }

    /// Creates a universe with the given schema.
    pub fn with(replicas: u32, schema: &str) -> Universe {
        let universe = Universe::new(replicas);
        universe.sql(schema).ok();
        universe
    }

    /// The universe's folder.
    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// The path of a file next to the universe's folder.
    pub fn beside(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a file next to the universe's folder.
    pub fn file(&self, name: &str, contents: &str) -> PathBuf {
        let path = self.beside(name);
        std::fs::write(&path, contents).expect("a temporary file");
        path
    }

    /// Returns a command that runs the given subcommand on the universe.
    pub fn command(&self, command: &str) -> Command {
        let mut all = meridian();
        all.arg(command).arg("--data").arg(self.data());
        all.arg("--replicas").arg(self.replicas.to_string());
        all
    }

    /// Runs statements from standard input, with CSV output.
    pub fn sql(&self, script: &str) -> Ended {
        feed(self.command("sql").args(["--format", "csv"]), script)
    }

    /// The rows that a query returns, without the header.
    #[track_caller]
    pub fn query(&self, query: &str) -> Vec<String> {
        let text = self.sql(query).ok();
        text.lines().skip(1).map(str::to_owned).collect()
    }

    /// The result of a query that returns a single number.
    #[track_caller]
    pub fn number(&self, query: &str) -> u64 {
        let rows = self.query(query);
        match rows.as_slice() {
            [row] => row.parse().unwrap_or_else(|_| panic!("{row} is not a number")),
            _ => panic!("not one row: {rows:?}"),
        }
    }

    /// Like [`number`](Self::number), but retries the query until it succeeds. After a crash,
    /// clients that were killed during a two-phase commit may hold locks until their transactions
    /// time out. Prints how long the wait took.
    #[track_caller]
    pub fn number_after_crash(&self, query: &str) -> u64 {
        let began = Instant::now();
        while self.sql(query).code != Some(0) {
            assert!(began.elapsed() < Duration::from_secs(60), "it does not serve again");
        }
        println!("{} replicas: answered {:?} after a kill -9", self.replicas, began.elapsed());
        self.number(query)
    }

    /// Imports a file in which `NA` stands for NULL.
    pub fn import(&self, table: &str, file: &Path) -> Ended {
        run(self.command("import").args(["--table", table, "--null", "NA"]).arg(file))
    }

    /// Imports a file whose rows may overwrite others.
    pub fn replace(&self, table: &str, file: &Path) -> Ended {
        run(self.command("import").args(["--table", table, "--replace"]).arg(file))
    }
}

/// Runs a command without input.
pub fn run(command: &mut Command) -> Ended {
    command.stdin(Stdio::null()).output().expect("the binary runs").into()
}

/// Runs a command with the given input.
pub fn feed(command: &mut Command, input: &str) -> Ended {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the binary runs");
    let mut stdin = child.stdin.take().expect("it is piped");
    let input = input.to_owned();
    let writer = std::thread::spawn(move || {
        // Ignore the error, because the process may exit before reading all its input.
        let _ = stdin.write_all(input.as_bytes());
    });
    let output = child.wait_with_output().expect("its output is read");
    writer.join().expect("the writer does not panic");
    output.into()
}

/// A process whose output is read line by line. It is killed when this value is dropped.
pub struct Process {
    child: Child,
    lines: std::io::Lines<BufReader<ChildStdout>>,
}

impl Process {
    /// Starts the process.
    pub fn start(command: &mut Command) -> Process {
        Process::spawn(command.stderr(Stdio::null()))
    }

    /// Starts the process, with its standard error in a file.
    pub fn start_logging(command: &mut Command, log: &Path) -> Process {
        Process::spawn(command.stderr(std::fs::File::create(log).expect("a temporary file")))
    }

    fn spawn(command: &mut Command) -> Process {
        let mut child = command.stdout(Stdio::piped()).spawn().expect("the binary runs");
        let stdout = child.stdout.take().expect("it is piped");
        Process { child, lines: BufReader::new(stdout).lines() }
    }

    /// The next line of output, or `None` at the end.
    pub fn line(&mut self) -> Option<String> {
        self.lines.next().map(|line| line.expect("its output is text"))
    }

    /// Standard input, if it is a pipe.
    pub fn stdin(&mut self) -> Option<std::process::ChildStdin> {
        self.child.stdin.take()
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        let sent = Command::new("kill").args(["-TERM", &self.id().to_string()]).status();
        assert!(sent.is_ok_and(|status| status.success()), "it can be signalled");
    }

    /// Waits until the process exits, and returns its exit code.
    pub fn wait(mut self) -> Option<i32> {
        self.child.wait().expect("it is ours to wait for").code()
    }

    /// Sends Ctrl-C, and returns the remaining output and the exit code.
    pub fn interrupt(mut self) -> (Vec<String>, Option<i32>) {
        let id = self.child.id().to_string();
        let sent = Command::new("kill").args(["-INT", &id]).status();
        assert!(sent.is_ok_and(|status| status.success()), "it can be signalled");
        let lines: Vec<String> = self.lines.by_ref().map_while(Result::ok).collect();
        let status = self.child.wait().expect("it is ours to wait for");
        (lines, status.code())
    }

    /// Kills the process with `kill -9`, and returns the remaining output.
    pub fn kill(mut self) -> Vec<String> {
        self.child.kill().expect("it can be killed");
        self.child.wait().expect("it is ours to wait for");
        let lines: Vec<String> = self.lines.by_ref().map_while(Result::ok).collect();
        lines
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The repository root.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests/ is in the workspace")
}

/// The path of a file in `examples/flights`.
pub fn flights(name: &str) -> PathBuf {
    repository().join("examples/flights").join(name)
}

/// Creates the tables of `examples/flights` and imports their rows. `target` selects the universe.
pub fn load_flights(target: [&str; 2]) {
    run(meridian().arg("sql").args(target).arg("-f").arg(flights("schema.sql"))).ok();
    for file in ["airlines.csv", "airports.csv.gz", "planes.csv.gz", "flights.csv.gz"] {
        let table = file.split('.').next().unwrap_or_default();
        let mut import = meridian();
        run(import.args(["import", "--null=NA", "--table", table]).args(target).arg(flights(file)))
            .ok();
    }
}

/// A command that runs the binary.
pub fn meridian() -> Command {
    Command::new(binary())
}

/// The path to the binary. The `MERIDIAN_BINARY` environment variable can
/// point to a different binary.
pub fn binary() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    BINARY.get_or_init(|| {
        env::var_os("MERIDIAN_BINARY")
            .map_or_else(|| folder_of_builds().join("meridian"), PathBuf::from)
    })
}

/// The folder that holds the program and the examples, `target/PROFILE`. Cargo keeps the tests
/// somewhere below it, at a depth that changes between its releases.
pub fn folder_of_builds() -> PathBuf {
    let test = env::current_exe().expect("a test has a path");
    let folder = test.ancestors().find(|folder| folder.join("meridian").is_file());
    folder.expect("the program is missing: run `make build`").to_owned()
}
