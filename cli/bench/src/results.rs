//! `--results` and `--compare`: saves benchmark results and compares them with an earlier run.

use super::processor::ProcessorTime;
use super::{millis, percentile};
use clap::Args;
use command::exit::Exit;
use command::private_files::Replacement;
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The `--results` and `--compare` flags.
#[derive(Debug, Default, Args)]
pub struct Files {
    /// Write the results to this file, as JSON lines.
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Compare the results with this file, which an earlier run wrote with --results.
    #[arg(long, value_name = "FILE")]
    compare: Option<PathBuf>,
}

/// One line of results.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Measurement {
    /// The measured operation, for example `strong` for strong reads.
    pub work: String,
    /// Number of clients that ran the operation concurrently.
    pub clients: u16,
    /// Completed operations per second, summed over all clients.
    pub per_second: f64,
    /// The median latency.
    pub p50_ms: f64,
    /// The 99th percentile latency.
    pub p99_ms: f64,
    /// The processor time of this process for one operation, if it was measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_us: Option<f64>,
    /// The processor time of the server for one operation, if it was measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_cpu_us: Option<f64>,
}

impl Measurement {
    /// Summarises a set of operations from their sorted `latencies`.
    pub fn of(work: &str, clients: u16, latencies: &[Duration], took: Duration) -> Measurement {
        Measurement {
            work: work.to_owned(),
            clients,
            per_second: latencies.len() as f64 / took.as_secs_f64().max(1e-9),
            p50_ms: millis(percentile(latencies, 0.50)),
            p99_ms: millis(percentile(latencies, 0.99)),
            cpu_us: None,
            server_cpu_us: None,
        }
    }

    /// Adds the processor time that `count` operations used together.
    pub fn with_processor_time(self, used: ProcessorTime, count: usize) -> Measurement {
        let each_us = |time: Duration| time.as_secs_f64() * 1e6 / count as f64;
        let cpu_us = Some(each_us(used.own));
        Measurement { cpu_us, server_cpu_us: used.server.map(each_us), ..self }
    }

    /// Formats the columns `cpu µs` and `server µs`.
    pub fn processor_columns(&self) -> String {
        let cell = |us: Option<f64>| us.map_or("-".to_owned(), |us| format!("{us:.1}"));
        format!("{:>10} {:>10}", cell(self.cpu_us), cell(self.server_cpu_us))
    }
}

/// The results of this run, and the results of the earlier run that `--compare` names.
pub struct Results<'f> {
    files: &'f Files,
    earlier: Vec<Measurement>,
    lines: Vec<Measurement>,
}

impl<'f> Results<'f> {
    /// Reads the results of the earlier run.
    ///
    /// # Errors
    /// The `--compare` file is missing or is not a results file.
    pub fn begin(files: &'f Files) -> Result<Results<'f>, Exit> {
        let earlier = files.compare.as_deref().map_or(Ok(Vec::new()), read)?;
        Ok(Results { files, earlier, lines: Vec::new() })
    }

    /// Adds a line.
    pub fn add(&mut self, line: Measurement) {
        self.lines.push(line);
    }

    /// Writes the `--results` file and prints the comparison.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn end(self) -> Result<(), Exit> {
        if let Some(path) = &self.files.results {
            write(path, &self.lines)?;
        }
        if let Some(path) = &self.files.compare {
            println!();
            println!("compared with {}", path.display());
            println!("{HEADER}");
            self.comparison().iter().for_each(|line| println!("{line}"));
        }
        Ok(())
    }

    /// Returns one line for each result that appears in both runs.
    fn comparison(&self) -> Vec<String> {
        let is_same =
            |a: &Measurement, b: &Measurement| (&a.work, a.clients) == (&b.work, b.clients);
        let pairs = self.lines.iter().filter_map(|line| {
            self.earlier
                .iter()
                .find(|earlier| is_same(earlier, line))
                .map(|earlier| (earlier, line))
        });
        pairs.map(|(earlier, line)| compared(earlier, line)).collect()
    }
}

const HEADER: &str = "work                     clients   p50 ms before      now   per second before      now   ratio";

fn compared(earlier: &Measurement, line: &Measurement) -> String {
    format!(
        "{:<24} {:>7} {:>15.2} {:>8.2} {:>19.1} {:>8.1} {:>7.2}",
        line.work,
        line.clients,
        earlier.p50_ms,
        line.p50_ms,
        earlier.per_second,
        line.per_second,
        line.per_second / earlier.per_second,
    )
}

fn read(path: &Path) -> Result<Vec<Measurement>, Exit> {
    let text = fs::read_to_string(path)
        .map_err(|error| Exit::failed(format!("--compare {}: {error}", path.display())))?;
    let parse = |(at, line): (usize, &str)| {
        serde_json::from_str(line).map_err(|error| {
            let file = path.display();
            Exit::failed(format!("--compare {file}, line {}: no result: {error}", at + 1))
        })
    };
    text.lines().enumerate().map(parse).collect()
}

fn write(path: &Path, lines: &[Measurement]) -> Result<(), Exit> {
    let mut text = String::new();
    for line in lines {
        text.push_str(&serde_json::to_string(line).map_err(Exit::failed)?);
        text.push('\n');
    }
    Replacement::of(path)
        .and_then(|mut file| file.draft.write_all(text.as_bytes()).and_then(|()| file.complete()))
        .map_err(|error| Exit::failed(format!("--results {}: {error}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(work: &str, clients: u16, took_ms: u64) -> Measurement {
        let latencies = [Duration::from_millis(took_ms); 10];
        Measurement::of(work, clients, &latencies, Duration::from_millis(10 * took_ms))
    }

    #[test]
    fn results_are_compared_with_those_of_an_earlier_run() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("results.jsonl");
        let first = Files { results: Some(path.clone()), compare: None };
        let mut results = Results::begin(&first).expect("nothing to read");
        results.add(line("strong read", 1, 2));
        results.add(line("strong read", 64, 20));
        results.end().expect("written");

        let second = Files { results: None, compare: Some(path) };
        let mut results = Results::begin(&second).expect("written by the first run");
        results.add(line("strong read", 64, 10));
        results.add(line("stale read", 64, 10));
        let comparison = results.comparison();
        assert_eq!(comparison.len(), 1, "{comparison:?}");
        let words: Vec<&str> = comparison[0].split_whitespace().collect();
        assert_eq!(words, ["strong", "read", "64", "20.00", "10.00", "50.0", "100.0", "2.00"]);
        assert_eq!(comparison[0].len(), HEADER.len());
    }

    #[test]
    fn another_file_is_refused() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("other");
        let files = Files { results: None, compare: Some(path.clone()) };
        assert!(Results::begin(&files).is_err(), "a missing file");
        fs::write(&path, "{}\n").expect("writable");
        let Err(Exit::Failed(message)) = Results::begin(&files) else { panic!("accepted") };
        assert!(message.contains("line 1"), "{message}");
    }
}
