//! `meridian server`: runs one node of a cluster.
//!
//! Settings come from flags, environment variables and a file ([`sources`]). A single table lists
//! all settings ([`fields`]). [`settings`] parses and checks them, and [`print`](mod@print)
//! displays them. [`node`] runs the node until one of the [`signals`] arrives. [`logs`]
//! formats the node's log.

mod fields;
mod logs;
mod print;
mod report;
mod settings;
mod signals;
mod sources;
#[cfg(test)]
mod tests;

use access::Verifier;
use clap::{Arg, ArgAction, ArgMatches, FromArgMatches};
use cluster::StartError;
use command::exit::Exit;
use command::password;
use fields::{CONFIG, FIELDS, Field, Kind};
use node::{Error, LOG, Options};
use rpc::security::SecurityError;
use settings::Settings;
pub use settings::{query_disk, query_memory};
use sources::{Effective, Source, SourcedValue};
use spanserver::storage::StorageError;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The last part of `meridian server --help`.
pub const AFTER_HELP: &str = "\
Every setting is a flag (--tls-cert F), an environment variable (MERIDIAN_TLS_CERT=F) and a key in
the file of --config (tls-cert = \"F\"). Flags override variables, variables override the file, and
the file overrides defaults. --print-config shows the result and the source of each value.

The first node creates a universe (--init); the others join it through any member (--join). Groups
receive replicas as nodes join, spread over zones. After a restart, a node finds its place by its
data folder: start it with the same flags. --init has no effect on the folder of a node. A folder
belongs to one node number of one universe, and is refused for any other. With --node 1 --init, the
folder of an embedded universe or of the emulator becomes that of a first node, for good.

When the node is ready, it prints one line to standard output: `ready: n1 at HOST:PORT, http
HOST:PORT`. With --console, a line with its link follows. The log goes to standard error.

On SIGTERM or Ctrl-C, the node lets the open transactions of --spanner-listen end and hands over its
leaderships, for about --drain-seconds at most. Then it exits with code 0. A second signal ends it
at once with code 130. Acknowledged commits are safe in both cases.

Examples:
  Run three nodes on this host, each in its own terminal:
    meridian server --node 1 --listen 127.0.0.1:7101 --data ./n1 --zone a --init
    meridian server --node 2 --listen 127.0.0.1:7102 --data ./n2 --zone b --join 127.0.0.1:7101
    meridian server --node 3 --listen 127.0.0.1:7103 --data ./n3 --zone c --join 127.0.0.1:7101

  Run a node on its own host with TLS (scripts/certificates.sh creates certificates):
    meridian server --node 2 --listen 0.0.0.0:7100 --advertise db2.example.com:7100 \\
        --data /var/lib/meridian --zone b --join db1.example.com:7100 --clock cluster \\
        --tls-cert n2.crt --tls-key n2.key --tls-ca ca.crt

  Read the settings from a file, and print the effective configuration:
    meridian server --config /etc/meridian/meridian.toml --print-config

Exit codes: 0 stopped on request, 1 failed to start or to continue, 2 wrong configuration, 74 disk
failure, 130 ended by a second signal, 134 internal error.";

/// Arguments for `meridian server`: one flag per entry in [`FIELDS`], plus a few flags that are not
/// settings.
#[derive(Debug, Default)]
pub struct Arguments {
    /// Flag values, keyed by field name.
    flags: BTreeMap<&'static str, String>,
    config: Option<PathBuf>,
    print_config: bool,
    until_stdin_closes: bool,
}

/// Runs the command.
///
/// # Errors
/// The configuration is wrong, or the node cannot start or continue.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let environment = sources::environment()?;
    let path = sources::file(arguments.config.as_deref(), &environment);
    let text = path.as_deref().map(read).transpose()?;
    let file = path.as_deref().zip(text.as_deref());
    let effective = sources::merge(&arguments.flags, &environment, file)?;
    let unknown_variables = sources::unknown_variables(&environment);
    if arguments.print_config {
        return print_config(&effective, &unknown_variables);
    }
    let settings = Settings::new(&effective)?;
    let report = report::Report::new(print::render(&effective));
    let (_log, dropped_lines) = logs::start(&settings, report.clone())?;
    for warning in unknown_variables {
        tracing::warn!(target: LOG, "{warning}");
    }
    let stop = signals::stop_request(settings.drain, arguments.until_stdin_closes)?;
    let options = Options {
        spanner_listen: settings.spanner_listen.clone(),
        pg_listen: settings.pg_listen.clone(),
        pg_isolation: settings.pg_isolation.clone(),
        origins: settings.allow_origin.clone(),
        query_memory: settings.query_memory,
        query_disk: settings.query_disk,
        log_slow: settings.log_slow,
        console: settings.console.clone(),
        console_hosts: settings.console_hosts(),
        admin_password: settings.admin_password_file.as_deref().map(admin_password).transpose()?,
        dropped_lines,
        config: cluster::Config { report: Some(std::sync::Arc::new(report)), ..settings.config()? },
    };
    node::run(options, Box::pin(stop), Box::new(print_ready)).await.map_err(|error| match error {
        Error::Start(error) => refused(error),
        Error::ApiExposed(_) | Error::ConsoleExposed(_) | Error::PostgresExposed(_) => {
            Exit::Usage(error.to_string())
        }
        _ => Exit::failed(error),
    })
}

fn admin_password(file: &Path) -> Result<Verifier, Exit> {
    const FLAG: &str = "--admin-password-file";
    Verifier::new(&password::read(FLAG, file)?)
        .map_err(|error| Exit::Usage(format!("{FLAG} {}: {error}", file.display())))
}

/// Prints the `ready` line or the console's link to standard output.
fn print_ready(line: &str) {
    // Ignore errors, because standard output may be closed.
    let mut out = io::stdout();
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
}

fn refused(error: StartError) -> Exit {
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    let text = format!("{error}{hint}");
    match error {
        // The following errors would recur on every start. The exit code tells process supervisors
        // not to restart the server.
        StartError::Invalid(_)
        | StartError::Nowhere { .. }
        | StartError::OtherNode { .. }
        | StartError::Security(SecurityError::Exposed { .. }) => Exit::Usage(text),
        StartError::Storage(StorageError::Full(_)) => Exit::Disk(text),
        StartError::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
            Exit::Disk(text)
        }
        _ => Exit::Failed(text),
    }
}

fn read(path: &Path) -> Result<String, Exit> {
    std::fs::read_to_string(path)
        .map_err(|error| Exit::Usage(format!("--config {}: {error}", path.display())))
}

/// Checks and prints the effective configuration. The `node` and `data` settings may be missing
/// here, even though a running server needs them.
fn print_config(effective: &Effective, unknown_variables: &[String]) -> Result<(), Exit> {
    let mut complete = effective.clone();
    for (name, text) in [("node", "1"), ("data", ".")] {
        let sourced = SourcedValue { text: text.to_owned(), by: Source::Default };
        complete.entry(name).or_insert(sourced);
    }
    Settings::new(&complete)?;
    for warning in unknown_variables {
        eprintln!("meridian: warning: {warning}");
    }
    let mut out = io::stdout();
    out.write_all(print::render(effective).as_bytes())?;
    Ok(out.flush()?)
}

const UNTIL_STDIN_CLOSES: &str = "until-stdin-closes";
const PRINT_CONFIG: &str = "print-config";
const CONFIGURATION: &str = "Configuration";

impl clap::Args for Arguments {
    fn augment_args(command: clap::Command) -> clap::Command {
        let command = command.args(FIELDS.iter().map(flag));
        let config = Arg::new(CONFIG).long(CONFIG).value_name("FILE");
        let config = config.value_parser(clap::value_parser!(PathBuf));
        let print = Arg::new(PRINT_CONFIG).long(PRINT_CONFIG).action(ArgAction::SetTrue);
        let stdin_closed = Arg::new(UNTIL_STDIN_CLOSES).long(UNTIL_STDIN_CLOSES);
        command
            .arg(
                config
                    .help("Read settings from this TOML file; its keys are the names of the flags")
                    .help_heading(CONFIGURATION),
            )
            .arg(
                print
                    .help(
                        "Print the effective configuration as TOML, with the source of each value, \
                         and exit",
                    )
                    .help_heading(CONFIGURATION),
            )
            // `meridian demo` uses this flag so that its servers exit when it does.
            .arg(stdin_closed.action(ArgAction::SetTrue).hide(true))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

fn flag(field: &'static Field) -> Arg {
    let flag = Arg::new(field.name).long(field.name).help_heading(field.heading);
    let help = match (field.kind, field.default) {
        (Kind::Switch, _) | (_, None) => field.help.to_owned(),
        (_, Some(default)) => format!("{} [default: {default}]", field.help),
    };
    let flag = flag.help(help);
    match field.kind {
        Kind::Text | Kind::Number => flag.value_name(field.placeholder),
        Kind::List => flag.value_name(field.placeholder).action(ArgAction::Append),
        // The flag can be used alone, as `--init`. `--init=false` overrides the environment and the
        // file.
        Kind::Switch => flag
            .value_name("true|false")
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true"),
    }
}

impl FromArgMatches for Arguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut arguments = Arguments::default();
        arguments.update_from_arg_matches(matches)?;
        Ok(arguments)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for field in FIELDS {
            if let Some(texts) = matches.get_many::<String>(field.name) {
                let texts: Vec<&str> = texts.map(String::as_str).collect();
                self.flags.insert(field.name, texts.join(","));
            }
        }
        self.config = matches.get_one::<PathBuf>(CONFIG).cloned();
        self.print_config = matches.get_flag(PRINT_CONFIG);
        self.until_stdin_closes = matches.get_flag(UNTIL_STDIN_CLOSES);
        Ok(())
    }
}
