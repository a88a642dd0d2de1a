//! `meridian sql`: runs SQL from a prompt or a script.

use super::server::{query_disk, query_memory};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};
use client::Universe;
use command::clock::Faults;
use command::exit::Exit;
use command::output::{RowFormat, dialect_named, print_line, print_message};
use command::shadow::read_only;
use command::target::{DatabaseChoice, Target};
use command::temporary::TemporaryFolder;
use import::{Loading, Options, import};
use shell::source::{Script, Source, run_script};
use shell::{ClockView, Next, Shell, prompt};
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

const AFTER_HELP: &str = "\
Without -e and -f, statements are read from standard input. On a terminal, a prompt with a history
opens; \\? lists its commands.

A script stops at its first error, with exit code 1, and prints the file and line to standard error.
A transaction that is open at the end is rolled back, and the exit code is 1 as well. Shell commands
have their own lines: `\\set NAME` stores the first cell of the last result, and `:{NAME}` inserts
it into later statements, in quotes too.

Formats: `table` aligns columns; `csv` has a header line, an empty cell for NULL, and \"\" for an
empty string; `spreadsheet` is CSV in which no text is read as a formula; `json` prints one object
per row, each on its own line; `markdown` prints a table, and `insert` INSERT statements;
`tsv` is `csv` with tabs; `parquet` and `xlsx` write a file for one query.

Examples:
  meridian sql                                       a prompt on a temporary universe
  meridian sql flights.csv                           the same, with the table `flights`
  meridian sql --data ./universe
  meridian sql --data ./universe --replicas 3 -f schema.sql -f tour.sql
  meridian sql --data ./universe -e 'SELECT COUNT(*) AS n FROM flights' --format json
  meridian sql --connect db1:7100,db2:7100 -e 'SHOW TABLES'
  meridian sql --data ./universe --database shop    a database made by CREATE DATABASE shop
  meridian sql --connect db1:7100 --tls-cert me.pem --tls-key me-key.pem --tls-ca ca.pem
  meridian sql --data ./wrong --replicas 3 --clock simulated:epsilon=5ms --allow-clock-faults
                                         then type `\\clock n2 drift=2000` at the prompt
  echo 'SELECT 1 AS one;' | meridian sql --data ./universe";

const NO_UNIVERSE: &str = "name a universe: --data DIR, --connect HOST:PORT, or --temporary";

/// Arguments for `meridian sql`.
#[derive(Debug, clap::Args)]
#[command(after_help = AFTER_HELP, mut_group("universe", |group| group.required(false)))]
#[command(mut_arg("create", |create| create.hide(true)))]
#[command(mut_arg("table", |table| table.help("Name the new table [default: the name of the file]")))]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Create a temporary universe, and remove it at the end.
    #[arg(long, group = "universe")]
    temporary: bool,
    #[command(flatten)]
    choice: DatabaseChoice,
    #[command(flatten)]
    faults: Faults,
    #[command(flatten)]
    sources: Sources,
    /// Choose the format of results.
    #[arg(long, value_enum, default_value_t = RowFormat::Table)]
    format: RowFormat,
    /// Write the format `insert` for googlesql or postgresql [default: the database's dialect].
    #[arg(long, value_name = "DIALECT", value_parser = dialect_named)]
    insert_dialect: Option<sql::catalog::Dialect>,
    /// Limit the memory of all statements, in MiB.
    #[arg(long = "query-memory-mib", value_name = "MIB", default_value = "1024", value_parser = query_memory)]
    query_memory_bytes: usize,
    /// Limit the temporary files of sorts, groupings and joins, in MiB; 0 allows none.
    #[arg(long = "query-disk-mib", value_name = "MIB", default_value = "16384", value_parser = query_disk)]
    query_disk_bytes: usize,
    /// Load these files first, each into a new table with its name and the order of its rows.
    /// Without --data or --connect, the universe is temporary, and a script needs --temporary to
    /// change these tables.
    #[arg(value_name = "DATA_FILE")]
    tables: Vec<PathBuf>,
    #[command(flatten, next_help_heading = "Loading a DATA_FILE")]
    loading: Loading,
}

/// The statement sources, in command-line order.
#[derive(Debug, Default)]
struct Sources(Vec<Source>);

// `Args` is implemented by hand, because the derived implementation would lose the relative order
// of different options.
impl Args for Sources {
    fn augment_args(command: Command) -> Command {
        command
            .arg(
                Arg::new("execute")
                    .short('e')
                    .long("execute")
                    .value_name("SQL")
                    .action(ArgAction::Append)
                    .help("Run these statements; may be repeated and mixed with -f"),
            )
            .arg(
                Arg::new("file")
                    .short('f')
                    .long("file")
                    .value_name("FILE")
                    .action(ArgAction::Append)
                    .value_parser(value_parser!(PathBuf))
                    .help("Run this script, or standard input for `-`; may be repeated"),
            )
    }

    fn augment_args_for_update(command: Command) -> Command {
        Sources::augment_args(command)
    }
}

impl FromArgMatches for Sources {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Sources, clap::Error> {
        let texts = matches.get_many::<String>("execute").into_iter().flatten();
        let files = matches.get_many::<PathBuf>("file").into_iter().flatten();
        let positions = |id| matches.indices_of(id).into_iter().flatten();
        let mut sources: Vec<(usize, Source)> = positions("execute")
            .zip(texts.cloned().map(Source::Text))
            .chain(positions("file").zip(files.cloned().map(Source::File)))
            .collect();
        sources.sort_by_key(|(position, _)| *position);
        Ok(Sources(sources.into_iter().map(|(_, source)| source).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Sources::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Runs the command.
///
/// # Errors
/// The universe cannot be opened, a statement fails, or a transaction is left open.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { mut target, temporary, choice, faults, sources, format, tables, .. } =
        arguments;
    arguments.loading.check_files(tables.len())?;
    let mut tables = tables
        .iter()
        .map(|file| table_of(file, &arguments.loading, !target.is_given()))
        .collect::<Result<Vec<Options>, Exit>>()?;
    faults.check(target.is_remote())?;
    let is_prompt = sources.0.is_empty() && io::stdin().is_terminal();
    let mut folder = None;
    if !target.is_given() {
        if !temporary && !is_prompt && tables.is_empty() {
            return Err(Exit::Usage(NO_UNIVERSE.into()));
        }
        let parent = std::env::temp_dir();
        let created = TemporaryFolder::inside(&parent, "sql")
            .map_err(|error| Exit::failed(format!("{}: {error}", parent.display())))?;
        target.set_folder(created.path());
        folder = Some(created);
        if is_prompt {
            println!(
                "This universe is temporary; `meridian sql --data DIR` keeps one in a folder."
            );
        }
    }
    // Open the files first, so that a missing file does not leave a new, empty universe behind.
    let scripts = if is_prompt { Vec::new() } else { scripts(sources)? };
    let builder = Universe::builder().allow_clock_faults(faults.allow_clock_faults);
    let (opened, shadow) = target.open_to_read(builder).await?;
    let mut database = choice.open(&opened).await?;
    if shadow.is_some() {
        database = read_only(&database).await.map_err(Exit::failed)?;
    }
    let memory = database.databases().query_memory();
    memory.set_limit(arguments.query_memory_bytes);
    memory.set_disk_limit(arguments.query_disk_bytes);
    // Standard output has only the results of a script.
    let print = if is_prompt { print_line } else { print_message };
    let headings = import::Headings::default();
    for table in &mut tables {
        table.headings = headings.clone();
        import(&database, table, print).await?;
    }
    // A file comes before a sheet with its name.
    for table in &tables {
        import::import_other_sheets(&database, table, print).await?;
    }
    let mut shell = Shell::new(database, ClockView::of(&opened), format);
    shell.headings = headings;
    if folder.is_some() && !temporary && !is_prompt {
        shell.keep_files_unchanged().await;
    }
    shell.set_insert_dialect(arguments.insert_dialect);
    let mut ended = Ok(());
    if is_prompt {
        ended = prompt::run(&mut shell).await;
    }
    for script in scripts {
        match run_script(&mut shell, script).await {
            Ok(Next::Continue | Next::Edit(_)) => {}
            Ok(Next::Quit) => break,
            Err(exit) => {
                ended = Err(exit);
                break;
            }
        }
    }
    if shell.close().await && ended.is_ok() && !is_prompt {
        ended = Err(Exit::Failed(String::new()));
    }
    drop(shell);
    opened.close();
    drop(folder);
    match ended {
        Err(Exit::Failed(message)) if shadow.is_some() => Err(Exit::Disk(message)),
        ended => ended,
    }
}

fn table_of(file: &Path, loading: &Loading, is_temporary: bool) -> Result<Options, Exit> {
    if file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("sql")) {
        return Err(Exit::Usage(format!("{0} is a script; run it with -f {0}", file.display())));
    }
    if file.is_dir() {
        return Err(Exit::Usage(format!(
            "{0} is a folder; open it with --data {0}",
            file.display()
        )));
    }
    let options = Options::mirroring(file, loading, is_temporary);
    options.check_file().map(|()| options)
}

fn scripts(sources: Sources) -> Result<Vec<Script>, Exit> {
    let mut sources = sources.0;
    if sources.is_empty() {
        sources.push(Source::File("-".into()));
    }
    sources.into_iter().map(Script::open).collect()
}
