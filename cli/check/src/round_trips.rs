//! `meridian check round-trips`: sends a random database through every way out and back in.
//!
//! Each seed has a universe with the database `origin`, and with a copy for each way. Only one
//! process can open it, so a seed has phases: prepare, files, clients, compare.

mod clients;
mod commands;
mod sample;
mod state;
mod values;

use super::seeds;
use client::Universe;
use clients::{Server, Writing};
use command::exit::Exit;
use command::temporary::TemporaryFolder;
use commands::Commands;
use fuzz::Summary;
use sample::Sample;
use sql::{Database, Value};
use std::error::Error;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

const UNIVERSE: &str = "universe";
const ORIGIN: &str = "origin";

/// The `meridian` whose commands and ports are checked.
pub struct Program {
    /// Its absolute path.
    pub path: PathBuf,
    /// The flags before each command.
    pub flags: Vec<String>,
}

#[derive(Clone, Copy)]
enum Way {
    Dump,
    DumpAsCsv,
    Inserts,
    Export(&'static str),
    /// `COPY` or `\copy` in both directions, with this extension.
    Copy(&'static str),
    /// Restores all of what this command has written.
    Universe(&'static str),
    Database,
    Tables,
    Rust(Writing),
    Api(Writing),
    Ddl,
    /// With the format of `COPY`.
    Port(Option<&'static str>),
}

/// Each way, with the name of its copy.
const WAYS: [(&str, Way); 24] = [
    ("dump", Way::Dump),
    ("dump_csv", Way::DumpAsCsv),
    ("export_insert", Way::Inserts),
    ("export_csv", Way::Export("csv")),
    ("export_tsv", Way::Export("tsv")),
    ("export_json", Way::Export("json")),
    ("export_parquet", Way::Export("parquet")),
    ("export_xlsx", Way::Export("xlsx")),
    ("copy_csv", Way::Copy("csv")),
    ("copy_json", Way::Copy("json")),
    ("copy_parquet", Way::Copy("parquet")),
    ("restore_universe", Way::Universe("backup")),
    ("restore_salvage", Way::Universe("salvage")),
    ("restore_database", Way::Database),
    ("restore_table", Way::Tables),
    ("rust_mutations", Way::Rust(Writing::Mutations)),
    ("rust_parameters", Way::Rust(Writing::Parameters)),
    ("api_mutations", Way::Api(Writing::Mutations)),
    ("api_parameters", Way::Api(Writing::Parameters)),
    ("api_ddl", Way::Ddl),
    ("port_parameters", Way::Port(None)),
    ("port_text", Way::Port(Some("text"))),
    ("port_csv", Way::Port(Some("csv"))),
    ("port_binary", Way::Port(Some("binary"))),
];

/// The names of the ways.
pub fn ways() -> [&'static str; WAYS.len()] {
    WAYS.map(|(name, _)| name)
}

/// Runs the check for each seed. If `only` has names, the other ways are left out.
///
/// # Errors
/// A seed cannot run, or a copy differs from its origin.
pub fn run(seeds: Range<u64>, program: &Program, only: &[String]) -> Result<(), Exit> {
    let check = async |seed| {
        let sample = Sample::draw(seed);
        let is_chosen = |(name, way): &(&str, Way)| {
            (only.is_empty() || only.iter().any(|own| own == name))
                && sample.either(!matches!(way, Way::Port(_)), true)
        };
        let ways = Vec::from_iter(WAYS.into_iter().filter(is_chosen));
        let schema = sample.statements.join(";\n  ");
        Ok(match Box::pin(faults(sample, &ways, program)).await {
            Ok(faults) if faults.is_empty() => {
                Ok(Summary { seeds: 1, agreed: ways.len() as u64, ..Summary::default() })
            }
            Ok(faults) => Err(format!("seed {seed}\n  {schema}\n{}\n", faults.join("\n"))),
            Err(error) => Err(format!("seed {seed}\n  {schema}\n{}\n", described(ORIGIN, &*error))),
        })
    };
    tokio::runtime::Runtime::new()?.block_on(seeds::run(seeds, "agreed", "faulty seed", check))
}

fn described(way: &str, error: &dyn Error) -> String {
    format!(
        "- {way}: {error}{}",
        error.source().map(|cause| format!(": {cause}")).unwrap_or_default()
    )
}

/// Runs the ways, and describes those that fail or change something.
async fn faults(
    mut sample: Sample,
    ways: &[(&str, Way)],
    program: &Program,
) -> Outcome<Vec<String>> {
    let folder = TemporaryFolder::inside(&std::env::temp_dir(), "check")?;
    let universe = Opened::at(folder.path(), UNIVERSE).await?;
    let origin = Origin::create(&mut sample, &universe.main).await?;
    drop(universe);
    let commands = Commands { program, folder: folder.path(), sample: &sample };
    for command in ["backup", "salvage"] {
        commands.run(command, &["--data", UNIVERSE, "--to", command])?;
    }
    let mut trip = Trip { commands, origin, server: None, ddl: Vec::new() };
    trip.prepare(ways).await?;
    let mut outcomes = Vec::new();
    for (copy, way) in ways {
        outcomes.push(trip.travel(copy, *way).await);
    }
    trip.server = None;
    let universe = Opened::at(folder.path(), UNIVERSE).await?;
    let mut faults = Vec::new();
    for ((copy, way), outcome) in ways.iter().zip(outcomes) {
        let outcome =
            if outcome.is_ok() { trip.compare(&universe, copy, *way).await } else { outcome };
        faults.extend(outcome.err().map(|error| described(copy, &*error)));
    }
    Ok(faults)
}

/// A universe that closes when it is dropped.
struct Opened {
    universe: Option<Universe>,
    main: Arc<Database>,
}

impl Opened {
    async fn at(folder: &Path, name: &str) -> Outcome<Opened> {
        let universe = Universe::open(folder.join(name)).await?;
        let main = universe.databases().open(sql::MAIN).await?;
        Ok(Opened { universe: Some(universe), main })
    }

    async fn database(&self, name: &str) -> sql::Result<Arc<Database>> {
        self.main.databases().open(name).await
    }
}

impl Drop for Opened {
    fn drop(&mut self) {
        self.universe.take().into_iter().for_each(Universe::close);
    }
}

/// What each copy must have.
struct Origin {
    schema: Vec<String>,
    cells: Vec<Vec<String>>,
    /// The keys that a copy's counter must not give again.
    keys: Vec<Value>,
}

impl Origin {
    async fn create(sample: &mut Sample, main: &Arc<Database>) -> Outcome<Origin> {
        let database = sample.create(main, ORIGIN).await?;
        sample.declare(&database).await?;
        let (keys, mut cells) = (sample.fill(&database).await?, Vec::new());
        for table in &sample.tables {
            cells.push(state::cells(&database, &table.name, |_| ()).await?);
        }
        Ok(Origin { schema: state::schema(&database).await?, cells, keys })
    }
}

struct Trip<'t> {
    commands: Commands<'t>,
    origin: Origin,
    /// Once it runs, it has the universe.
    server: Option<Server>,
    /// The answer to `GetDatabaseDdl`.
    ddl: Vec<String>,
}

impl Trip<'_> {
    /// Creates what the ways do not create themselves.
    async fn prepare(&self, ways: &[(&str, Way)]) -> Outcome {
        let Commands { sample, folder, .. } = self.commands;
        let universe = Opened::at(folder, UNIVERSE).await?;
        for (copy, way) in ways {
            match way {
                Way::Universe(_) | Way::Database | Way::Tables | Way::Ddl => {}
                Way::Dump | Way::DumpAsCsv => drop(sample.create(&universe.main, copy).await?),
                _ => sample.declare(&sample.create(&universe.main, copy).await?).await?,
            }
        }
        Ok(())
    }

    fn server(&mut self) -> Outcome<&Server> {
        let server = self.server.take().map_or_else(|| Server::start(&self.commands), Ok)?;
        Ok(self.server.insert(server))
    }

    async fn travel(&mut self, copy: &str, way: Way) -> Outcome {
        let (commands, sample) = (&self.commands, self.commands.sample);
        match way {
            Way::Dump => commands.dump(copy),
            Way::DumpAsCsv => commands.dump_as_csv(copy),
            Way::Inserts => commands.inserts(copy),
            Way::Export(format) => commands.export(copy, format),
            Way::Copy(extension) => commands.copy(copy, extension),
            Way::Universe(from) => {
                commands.run("restore", &["--from", from, "--data", copy]).map(drop)
            }
            Way::Database => commands.restore(&["--as", copy]),
            Way::Tables => sample.tables.iter().try_for_each(|table| {
                commands.restore(&[
                    &format!("--table={}", table.name),
                    &format!("--as={}_2", table.name),
                ])
            }),
            Way::Rust(writing) => {
                let universe = Opened::at(commands.folder, UNIVERSE).await?;
                clients::through_rust(
                    sample,
                    &universe.database(ORIGIN).await?,
                    &universe.database(copy).await?,
                    writing,
                )
                .await
            }
            Way::Api(writing) => self.server()?.through_api(sample, copy, writing).await,
            Way::Ddl => self.server()?.ddl().await.map(|ddl| self.ddl = ddl),
            Way::Port(format) => self.server()?.through_port(sample, copy, format).await,
        }
    }

    async fn compare(&self, universe: &Opened, copy: &str, way: Way) -> Outcome {
        let Commands { sample, folder, .. } = self.commands;
        match way {
            Way::Dump | Way::DumpAsCsv | Way::Database => {
                self.compare_all(&universe.database(copy).await?).await
            }
            Way::Universe(_) => {
                self.compare_all(&Opened::at(folder, copy).await?.database(ORIGIN).await?).await
            }
            Way::Tables => self.compare_rows(&universe.database(ORIGIN).await?, "_2").await,
            Way::Export("xlsx") => {
                let (origin, copy) =
                    (universe.database(ORIGIN).await?, universe.database(copy).await?);
                for sample::Table { name, .. } in &sample.tables {
                    state::compare(
                        &state::cells(&origin, name, state::without_zeros).await?,
                        &state::cells(&copy, name, state::without_zeros).await?,
                    )?;
                }
                Ok(())
            }
            Way::Ddl => {
                let other = Opened::at(folder, copy).await?;
                let database = sample.create(&other.main, ORIGIN).await?;
                for statement in &self.ddl {
                    database.session().execute(statement).await?;
                }
                // The origin has restored tables by now.
                let origin = universe.database(ORIGIN).await?;
                state::compare(&state::schema(&origin).await?, &state::schema(&database).await?)
            }
            _ => self.compare_rows(&universe.database(copy).await?, "").await,
        }
    }

    async fn compare_all(&self, copy: &Arc<Database>) -> Outcome {
        state::compare(&self.origin.schema, &state::schema(copy).await?)?;
        self.compare_rows(copy, "").await?;
        let verified = copy.verify_indexes(&|_, _| {}).await?;
        if let Some(fault) = verified.iter().find_map(|(_, found)| found.told.first()) {
            return Err(fault.clone().into());
        }
        match self.commands.sample.next_key(copy).await? {
            key if self.origin.keys.contains(&key) => {
                Err(format!("the counter gives {key} again").into())
            }
            _ => Ok(()),
        }
    }

    async fn compare_rows(&self, copy: &Arc<Database>, suffix: &str) -> Outcome {
        for (table, cells) in self.commands.sample.tables.iter().zip(&self.origin.cells) {
            state::compare(
                cells,
                &state::cells(copy, &format!("{}{suffix}", table.name), |_| ()).await?,
            )?;
        }
        Ok(())
    }
}
