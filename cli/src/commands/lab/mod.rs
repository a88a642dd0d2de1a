//! `meridian lab`: runs experiments on clocks, and writes reports.

mod bars;
mod export;
mod files;
mod print;

use bars::{Bar, Bars};
use clap::Args;
use command::exit::Exit;
use command::interrupt;
use lab::report::files::write_index;
use lab::{self as lab, Experiment, Report};
use lab::{Curve, Failure, Question, Records, Sink, Sweep, experiments};
use serde_json::{Value, json};
use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// The subcommands of `meridian lab`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List the experiments with their questions.
    List {
        /// Show the parameters too.
        #[arg(long, short)]
        verbose: bool,
    },
    /// Show the parameters of an experiment.
    Show {
        /// Name of the experiment (see `meridian lab list`).
        name: String,
    },
    /// Write a commented scenario file, to edit and run.
    New {
        /// Path of the file.
        #[arg(default_value = "scenario.toml")]
        file: PathBuf,
    },
    /// Run an experiment or a scenario file, and write its report.
    #[command(after_help = AFTER_HELP_RUN)]
    Run(RunArguments),
    /// Find the smallest offset or drift that gives an anomaly, or the smallest ε that prevents it.
    #[command(after_help = AFTER_HELP_FIND)]
    Find(FindArguments),
    /// Run all experiments except the long `scale`, and write an index of their reports.
    #[command(after_help = AFTER_HELP_RUN_ALL)]
    RunAll(RunAllArguments),
    /// Serve a page with a timeline, faults by a click and lessons, to this machine only.
    Serve {
        /// Open this scenario file; the page does not change it.
        file: Option<String>,
        /// Listen on this port of 127.0.0.1; 0 takes a free one.
        #[arg(long, value_name = "N", default_value_t = 7180)]
        port: u16,
    },
    /// Write that page as a static folder, for `make lab-site`.
    #[command(hide = true)]
    Site {
        /// Path of the simulator in WebAssembly.
        simulator: PathBuf,
        /// Path of the folder.
        folder: PathBuf,
    },
}

const AFTER_HELP_RUN: &str = "\
An experiment runs the production servers on simulated clocks, disks and networks, where the true
time is known. It prints measured and expected results, and writes these files to DIR/NAME:

  report.html       the full report with charts, in one file that works offline
  data.csv          the points of all charts: chart, series, x and y with their units
  tables.csv        the cells of all tables, if there are any
  parameters.json   the seed, the parameters, and the command that repeats the run
  picture-*.svg     a picture of each kind of anomaly
  chart-*.svg       each chart
  records/          with --export: transactions, messages, clocks, and history.jsonl

Several values or seeds make a sweep, which uses all cores. It adds sweep.csv and sweep.json, with
means and 95 % intervals, and runs.csv, with the figures of each run.

The same seed and parameters always give the same results.

Examples:
  meridian lab list                                   list the experiments
  meridian lab show sawtooth                          show the parameters of one
  meridian lab run sawtooth                           run it, and write to lab-out/sawtooth
  meridian lab run sawtooth --seed 7 --set poll=10    change the seed and a parameter
  meridian lab run mine.toml --set drift=2000ppm      run a file from `meridian lab new`
  meridian lab run mine.toml --set epsilon=1ms,2ms,4ms --seeds 0..10
                                                      run a sweep

The exit code is 1 when a result differs from the expected one, 2 when a parameter or the scenario is
invalid, and 130 after Ctrl-C, which leaves no incomplete file.";

const AFTER_HELP_FIND: &str = "\
`offset` and `drift` mean the clocks to which the file gives that key, or else the first of three
leaders that has a threshold. Both signs are tried. The result is exact to 1 %.

Examples:
  meridian lab find mine.toml                               the offset of one clock
  meridian lab find mine.toml clocks.c2.drift               the drift of a client's clock
  meridian lab find mine.toml epsilon --set drift=2000ppm   the bound that hides this drift
  meridian lab find mine.toml drift --set poll=1s,5s,30s    a threshold for each interval

The exit code is 1 when there is no threshold, 2 when the input is invalid, and 130 after Ctrl-C.";

const AFTER_HELP_RUN_ALL: &str = "\
This command writes the reports of `meridian lab run` to DIR/NAME, and an index with all results to
DIR/index.html. Several experiments run at the same time.

The exit code is 1 when a result differs from the expected one or an experiment fails, and 130 after
Ctrl-C.";

/// Arguments for `meridian lab run`.
#[derive(Debug, Args)]
pub struct RunArguments {
    /// Name of the experiment (see `meridian lab list`), or path of a scenario file.
    name: String,
    /// Use this seed for all random choices.
    #[arg(long, value_name = "N", default_value_t = 0)]
    seed: u64,
    /// Run the seeds from A up to, but not including, B.
    #[arg(long, value_name = "A..B", value_parser = super::sim::parse_seeds, conflicts_with = "seed")]
    seeds: Option<Range<u64>>,
    /// Set a parameter (see `meridian lab show NAME`) or a key of the file, to one value or to several
    /// with commas; may be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_choice)]
    choices: Vec<(String, String)>,
    /// Put this figure first in the report of a sweep; sweep.csv has the names.
    #[arg(long, value_name = "NAME")]
    figure: Option<String>,
    /// Also write the transactions, messages and clock readings of each run, and its history.
    #[arg(long, value_name = "FORMAT")]
    export: Option<export::Format>,
    /// Write the files to DIR/NAME.
    #[arg(long, value_name = "DIR", default_value = "lab-out")]
    out: PathBuf,
    /// Print the results as one JSON object.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian lab find`.
#[derive(Debug, Args)]
pub struct FindArguments {
    /// Path of a scenario file.
    file: String,
    /// Search this key: offset, drift, epsilon, or a path such as clocks.n2.offset.
    #[arg(default_value = "offset")]
    key: String,
    /// Try each value with the seeds from A up to, but not including, B.
    #[arg(long, value_name = "A..B", value_parser = super::sim::parse_seeds, default_value = "0..2")]
    seeds: Range<u64>,
    /// Set another key of the file; may be repeated. Several values of one key give a curve.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_choice)]
    choices: Vec<(String, String)>,
    /// Write the files to DIR/NAME-threshold.
    #[arg(long, value_name = "DIR", default_value = "lab-out")]
    out: PathBuf,
    /// Print the results as one JSON object.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian lab run-all`.
#[derive(Debug, Args)]
pub struct RunAllArguments {
    /// Use this seed for all random choices.
    #[arg(long, value_name = "N", default_value_t = 0)]
    seed: u64,
    /// Write the reports to this folder.
    #[arg(long, value_name = "DIR", default_value = "lab-out")]
    out: PathBuf,
    /// Run this many experiments at the same time [default: one per core].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,
    /// Print the results as one JSON object per experiment.
    #[arg(long)]
    json: bool,
}

/// Runs the command.
///
/// # Errors
/// The experiment or parameter does not exist, a result is not as expected, a file cannot be
/// written, or Ctrl-C was pressed.
pub fn run(command: Command) -> Result<(), Exit> {
    match command {
        Command::List { verbose } => print::list(&mut io::stdout(), verbose),
        Command::Show { name } => print::experiment(&mut io::stdout(), find_experiment(&name)?),
        Command::New { file } => files::new_scenario(&file),
        Command::Serve { file, port } => serve(file.as_deref(), port),
        Command::Site { simulator, folder } => files::write_site(&simulator, &folder),
        Command::Run(arguments) => one(&arguments),
        Command::Find(arguments) => threshold(&arguments),
        Command::RunAll(arguments) => all(&arguments),
    }
}

fn serve(file: Option<&str>, port: u16) -> Result<(), Exit> {
    let opening =
        lab::serve::Opening::new(file.map(files::read_scenario).transpose()?).map_err(exit)?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
        Exit::failed(format!(
            "cannot listen on port {port}: {error}\nHint: choose another with --port"
        ))
    })?;
    let stop = interrupt::ctrl_c();
    println!("The laboratory is at http://{}/ (Ctrl-C ends it)", listener.local_addr()?);
    lab::serve::run(listener, opening, stop).map_err(Exit::failed)
}

/// The experiment or file with this name, and the name of its report's folder.
fn find_question(name: &str) -> Result<(Question, &str), Exit> {
    match find_experiment(name) {
        Ok(experiment) => Ok((Question::Experiment(experiment), name)),
        Err(unknown) if !name.contains(['.', '/']) && !Path::new(name).is_file() => Err(unknown),
        Err(_) => Ok((files::read_scenario(name)?, stem(name))),
    }
}

fn stem(path: &str) -> &str {
    let stem = Path::new(path).file_stem().and_then(|stem| stem.to_str());
    stem.filter(|stem| !stem.starts_with('.')).unwrap_or("scenario")
}

fn exit(failure: Failure) -> Exit {
    match failure {
        Failure::Stopped => Exit::Interrupted("stopped; no report was written".into()),
        Failure::Invalid(message) => Exit::Usage(message),
        Failure::Unwritten(message) => Exit::Failed(message),
    }
}

fn one(arguments: &RunArguments) -> Result<(), Exit> {
    let RunArguments { seed, seeds, choices, .. } = arguments;
    let (question, name) = find_question(&arguments.name)?;
    let all_seeds = seeds.as_ref().map_or(*seed..=*seed, |seeds| seeds.start..=seeds.end - 1);
    let mut sweep = Sweep::new(&question, choices, all_seeds).map_err(exit)?;
    let is_sweep = sweep.has_lists() || seeds.is_some();
    if arguments.figure.is_some() && !is_sweep {
        return Err(Exit::Usage("--figure needs a sweep: several values, or --seeds".into()));
    }
    sweep.figure.clone_from(&arguments.figure);
    arguments.export.map_or(Ok(()), |_| sweep.check_export()).map_err(exit)?;
    let records = &arguments.out.join(name).join(export::FOLDER);
    let write = arguments.export.map(|format| {
        move |run: &str, all: Records| export::write(&records.join(run), format, all)
    });
    let sink = write.as_ref().map(|write| write as &Sink<'_>);
    answer(name, &arguments.out, arguments.json, |bar| {
        export::clear(records)?;
        if is_sweep {
            sweep.run(bar, sink).map(|swept| (swept.study, swept.files, Some(swept.json)))
        } else {
            question.answer_into(*seed, choices, bar, sink).map(|study| (study, Vec::new(), None))
        }
    })
}

fn threshold(arguments: &FindArguments) -> Result<(), Exit> {
    let FindArguments { file, key, seeds, choices, out, json } = arguments;
    let question = files::read_scenario(file)?;
    let search = Curve::new(&question, key, choices, seeds.clone()).map_err(exit)?;
    let name = format!("{}-threshold", stem(file));
    answer(&name, out, *json, |bar| Ok((search.run(bar)?, Vec::new(), None)))
}

/// A report, and the further files and the estimates of a sweep.
type Answer = (Report, Vec<(&'static str, String)>, Option<Value>);

/// Does the work with a progress bar, and saves and prints its report.
fn answer(
    name: &str,
    out: &Path,
    prints_json: bool,
    work: impl FnOnce(&Bar) -> Result<Answer, Failure>,
) -> Result<(), Exit> {
    // Install the Ctrl-C handler before anything is written.
    let bars = Bars::new();
    let folder = make_folder(&out.join(name))?;
    let bar = bars.bar(name);
    let began = Instant::now();
    let result = work(&bar);
    bar.end();
    let (study, more, estimates) = result.map_err(exit)?;
    let written = files::save(&study, &more, &folder).map_err(Exit::failed)?;
    if prints_json {
        let mut object = as_json(&study, &written);
        if let Some(estimates) = estimates {
            object["sweep"] = estimates;
        }
        writeln!(io::stdout(), "{object}")?;
    } else {
        print::report(&mut io::stdout(), &study, &written, began.elapsed())?;
    }
    conclude(&study)
}

/// Returns an error if any result in the report is not as expected.
fn conclude(report: &Report) -> Result<(), Exit> {
    if report.holds() { Ok(()) } else { Err(Exit::Failed(print::failure(report))) }
}

/// The result of one experiment in `run-all`.
struct Ended {
    name: &'static str,
    result: Result<(Report, Vec<PathBuf>), String>,
    took: Duration,
}

fn all(arguments: &RunAllArguments) -> Result<(), Exit> {
    let bars = Bars::new();
    let folder = make_folder(&arguments.out)?;
    let experiments = experiments::SHORT;
    let threads = arguments.threads.map_or_else(
        || std::thread::available_parallelism().map_or(1, |cores| cores.get()),
        usize::from,
    );
    let next = AtomicUsize::new(0);
    // The results, each with the position of its experiment in the list.
    let ended: Mutex<Vec<(usize, Ended)>> = Mutex::new(Vec::new());
    let began = Instant::now();
    let worker = || {
        while !bars.stopped() {
            let position = next.fetch_add(1, Ordering::Relaxed);
            let Some(experiment) = experiments.get(position) else { return };
            let bar = bars.bar(experiment.name());
            let end = run_one_of_all(*experiment, arguments.seed, &folder, &bar);
            bar.end();
            if let Some(end) = end {
                ended.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).push((position, end));
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..threads.min(experiments.len()) {
            scope.spawn(worker);
        }
    });
    let mut ended = ended.into_inner().unwrap_or_else(|poisoned| poisoned.into_inner());
    if ended.len() < experiments.len() {
        return Err(Exit::Interrupted(format!(
            "stopped; {} of {} reports are in {}",
            ended.len(),
            experiments.len(),
            folder.display()
        )));
    }
    ended.sort_by_key(|(position, _)| *position);
    let ended: Vec<Ended> = ended.into_iter().map(|(_, ended)| ended).collect();
    let reports: Vec<&Report> =
        ended.iter().filter_map(|ended| Some(&ended.result.as_ref().ok()?.0)).collect();
    let failed: Vec<(&str, String)> = ended
        .iter()
        .filter_map(|ended| Some((ended.name, ended.result.as_ref().err()?.clone())))
        .collect();
    let index = write_index(&reports, &failed, &folder).map_err(Exit::failed)?;
    let mut out = io::stdout();
    if arguments.json {
        for Ended { name, result, .. } in &ended {
            match result {
                Ok((report, written)) => writeln!(out, "{}", as_json(report, written))?,
                Err(reason) => {
                    writeln!(out, "{}", json!({ "experiment": name, "failed": reason }))?;
                }
            }
        }
    } else {
        print::summary(&mut out, &ended, &index, began.elapsed())?;
    }
    let broken: Vec<&str> =
        ended.iter().filter(|ended| !ended.holds()).map(|ended| ended.name).collect();
    match broken.as_slice() {
        [] => Ok(()),
        names => Err(Exit::Failed(format!("unexpected results in {}", names.join(", ")))),
    }
}

impl Ended {
    fn holds(&self) -> bool {
        self.result.as_ref().is_ok_and(|(report, _)| report.holds())
    }
}

/// Runs an experiment and writes its report. Returns `None` if the experiment was stopped.
fn run_one_of_all(
    experiment: &'static dyn Experiment,
    seed: u64,
    folder: &Path,
    bar: &Bar,
) -> Option<Ended> {
    let name = experiment.name();
    let began = Instant::now();
    let study = Question::Experiment(experiment).answer(seed, &[], bar).ok()?;
    let written = files::save(&study, &[], &folder.join(name));
    let result = written.map(|written| (study, written)).map_err(|error| error.to_string());
    Some(Ended { name, result, took: began.elapsed() })
}

fn as_json(study: &Report, written: &[PathBuf]) -> Value {
    let mut outcome = lab::report::json::outcome(study);
    outcome["figures"] = json!(study.figures);
    outcome["verdicts"] = json!(study.verdicts);
    outcome["scenario"] = json!(study.scenario);
    outcome["files"] = written.iter().map(|path| path.display().to_string()).collect();
    outcome
}

/// Creates the folder before an experiment starts, so that errors surface early.
fn make_folder(folder: &Path) -> Result<PathBuf, Exit> {
    std::fs::create_dir_all(folder)
        .map_err(|error| Exit::failed(format!("cannot create {}: {error}", folder.display())))?;
    Ok(folder.to_path_buf())
}

fn find_experiment(name: &str) -> Result<&'static dyn Experiment, Exit> {
    experiments::ALL.iter().copied().find(|known| known.name() == name).ok_or_else(|| {
        let names: Vec<&str> = experiments::ALL.iter().map(|known| known.name()).collect();
        let nearest =
            lab::nearest(name, &names).map(|nearest| format!(" (did you mean '{nearest}'?)"));
        Exit::Usage(format!(
            "unknown experiment '{name}'{}; choose one of {}, or a scenario file",
            nearest.unwrap_or_default(),
            names.join(", ")
        ))
    })
}

fn parse_choice(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() && !value.trim().is_empty() => {
            Ok((key.trim().into(), value.trim().into()))
        }
        _ => Err("expected a name and a value, for example poll=30".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn choices_are_a_name_and_a_value() {
        assert_eq!(parse_choice(" poll = 30 "), Ok(("poll".into(), "30".into())));
        assert_eq!(parse_choice("a=b=c"), Ok(("a".into(), "b=c".into())));
        for wrong in ["", "poll", "=30", "poll=", " = "] {
            assert!(parse_choice(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_failed_finding_fails_the_command() {
        let experiment = experiments::ALL[0];
        let setup = lab::Setup::new(experiment.parameters(), 0, &[]).unwrap();
        let mut report = Report::new(experiment, "title", &setup);
        report.summarize("All is well.");
        report.find("violations", "0", "none", true);
        let printed = |report: &Report| {
            let mut out = Vec::new();
            print::report(&mut out, report, &[], Duration::ZERO).unwrap();
            String::from_utf8(out).unwrap()
        };
        assert!(conclude(&report).is_ok());
        assert!(printed(&report).contains("✓ yes") && !printed(&report).contains('✗'));
        report.find("leaders", "2", "1", false);
        let Err(Exit::Failed(message)) = conclude(&report) else { panic!("the report holds") };
        assert_eq!(message, "one result differs from the expected one");
        assert!(printed(&report).contains("✗ NO") && printed(&report).contains("differ"));
        report.findings.clear();
        assert!(conclude(&report).is_err(), "a report without results fails");
    }

    #[test]
    fn unknown_names_are_usage_errors() {
        assert!(matches!(find_experiment("no-such-thing"), Err(Exit::Usage(_))));
    }
}
