//! `meridian timemaster`: serves time to the clocks of nodes.

use clap::{Args, ValueEnum};
use command::exit::Exit;
use command::interrupt;
use std::io::{self, ErrorKind, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use truetime::daemon::MasterKind;
use truetime::key::Key;
use truetime::providers::{Master, MasterConfig, MasterFaults, new_key_file, read_key_file};

/// The last part of `meridian timemaster --help`.
pub const AFTER_HELP: &str = "\
A node polls several time masters, trusts the time on which a majority agrees, and derives its error
bound from the round trips. This master serves the clock of its host. For tests, --lie-offset-us,
--drift-ppm and --freeze make it wrong, and --delay-us adds a delay.

Without a key, every process that can send datagrams could pretend to be a master. Therefore a
master without --key-file listens on the loopback interface only.

The first line on standard output is the address, with the selected port if --listen has port 0.
Ctrl-C or SIGTERM stops the master with exit code 0, after it has printed its statistics.

Examples:
  meridian timemaster --kind gps --listen 127.0.0.1:4601
  meridian timemaster --kind atomic --listen 127.0.0.1:4602
  meridian timemaster --kind gps --listen 127.0.0.1:4603 --lie-offset-us 500000    0.5 s ahead
  meridian sql --data ./universe \\
      --clock masters:127.0.0.1:4601,127.0.0.1:4602,127.0.0.1:4603,poll=5

  meridian timemaster --new-key ./masters.key                  write a shared key
  meridian timemaster --kind gps --listen 0.0.0.0:4600 --key-file ./masters.key";

/// Arguments for `meridian timemaster`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Choose the kind of master: `gps` has a constant uncertainty, `atomic` a slowly growing one.
    #[arg(long, value_name = "KIND", required_unless_present = "new_key")]
    kind: Option<Kind>,

    /// Listen on this address; port 0 selects a free port.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:0")]
    listen: SocketAddr,

    /// Report this uncertainty, in microseconds.
    #[arg(long, value_name = "N", default_value_t = MasterConfig::UNCERTAINTY_US_DEFAULT)]
    uncertainty_us: u64,

    /// Add this offset to the time, in microseconds (for tests); a negative offset puts the clock
    /// behind.
    #[arg(long, value_name = "N", default_value_t = 0, allow_negative_numbers = true)]
    lie_offset_us: i64,

    /// Add this drift, in microseconds per second (for tests); a negative drift makes the clock
    /// slow.
    #[arg(long, value_name = "N", default_value_t = 0.0, allow_negative_numbers = true)]
    #[arg(value_parser = finite)]
    drift_ppm: f64,

    /// Stop the clock at the start (for tests).
    #[arg(long)]
    freeze: bool,

    /// Delay each answer by this many microseconds, half of it before the time is read (for tests).
    #[arg(long, value_name = "N", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u64).range(..=10_000_000))]
    delay_us: u64,

    /// Sign answers with the key in this file; the nodes need the same key.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,

    /// Write a new key to this file, which must not exist, and exit.
    #[arg(long, value_name = "FILE", exclusive = true)]
    new_key: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    Gps,
    Atomic,
}

/// Runs the command.
///
/// # Errors
/// The key cannot be read, or the address cannot be used.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    if let Some(path) = &arguments.new_key {
        return new_key(path);
    }
    let config = config(&arguments)?;
    let has_public_key = config.key.is_public();
    interrupt::install_handler_with_termination();
    let master = Master::start(config)
        .map_err(|error| Exit::failed(format!("cannot listen on {}: {error}", arguments.listen)))?;
    let mut out = io::stdout();
    writeln!(out, "listening on {}", master.address())?;
    out.flush()?;
    if has_public_key {
        eprintln!(
            "meridian: warning: without --key-file, every process on this host can pretend to be \
             a time master"
        );
    }
    interrupt::ctrl_c().await;
    eprintln!("{}", master.stop());
    Ok(())
}

fn config(arguments: &Arguments) -> Result<MasterConfig, Exit> {
    let kind = match arguments.kind {
        Some(Kind::Gps) => MasterKind::Gps,
        Some(Kind::Atomic) => MasterKind::Atomic,
        None => return Err(Exit::Usage("--kind is missing; write gps or atomic".to_owned())),
    };
    let key = match &arguments.key_file {
        Some(path) => read_key_file(path)
            .map_err(|error| Exit::failed(format!("key file {}: {error}", path.display())))?,
        None if arguments.listen.ip().is_loopback() => Key::PUBLIC,
        None => {
            return Err(Exit::Usage(format!(
                "other hosts can reach {}, so answers must be signed\nHint: write a key with \
                 `meridian timemaster --new-key FILE`, and pass it to this master and to the \
                 nodes with --key-file",
                arguments.listen
            )));
        }
    };
    let Arguments { lie_offset_us, drift_ppm, freeze, delay_us, .. } = *arguments;
    Ok(MasterConfig {
        listen: arguments.listen,
        key,
        uncertainty_us: arguments.uncertainty_us,
        faults: MasterFaults { lie_offset_us, drift_ppm, freeze, delay_us },
        ..MasterConfig::new(kind)
    })
}

fn new_key(path: &Path) -> Result<(), Exit> {
    match new_key_file(path) {
        Ok(_) => {
            eprintln!(
                "wrote a new key to {}: copy it to the masters and nodes only",
                path.display()
            );
            Ok(())
        }
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(Exit::failed(format!(
            "{} exists, and a key that may be in use is not replaced",
            path.display()
        ))),
        Err(error) => Err(Exit::failed(format!("cannot write {}: {error}", path.display()))),
    }
}

fn finite(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(number) if number.is_finite() => Ok(number),
        _ => Err("expected a finite number".to_owned()),
    }
}
