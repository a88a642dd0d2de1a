//! Runs one file of cases. Each statement runs on both routes, each of which has its own database.

use crate::answer::{Failure, Format, Outcome};
use crate::api::{self, Emulator};
use crate::embedded;
use crate::expected::{Expected, has_words_of};
use client::Universe;
use goldenscript::{Block, Command, Context};
use std::error::Error;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::runtime::Runtime;

type Result<T, E = Box<dyn Error>> = std::result::Result<T, E>;

/// The servers that all files share.
pub struct Servers {
    universe: Universe,
    emulator: Emulator,
    /// The number of databases that were created.
    databases: AtomicU32,
    runtime: Runtime,
}

impl Servers {
    pub fn start() -> anyhow::Result<Servers> {
        let runtime = Runtime::new()?;
        let emulator = runtime.block_on(Emulator::start())?;
        let universe = runtime.block_on(Universe::temporary())?;
        Ok(Servers { universe, emulator, databases: AtomicU32::new(0), runtime })
    }

    /// Creates an empty database on each route.
    async fn create_databases(&self) -> Result<Sessions> {
        let name = format!("case{}", self.databases.fetch_add(1, Ordering::Relaxed));
        let (embedded, api) = tokio::join!(
            self.universe.databases().create(&name, &[]),
            self.emulator.create_database(&name)
        );
        Ok(Sessions { embedded: embedded?.session(), api: Some(api?), _universe: None })
    }
}

/// The sessions of the current case.
struct Sessions {
    embedded: sql::Session,
    api: Option<api::Session>,
    _universe: Option<Universe>,
}

impl Sessions {
    /// Creates a universe for a case that the API cannot express, such as one with `USE`.
    async fn of_own_universe() -> Result<Sessions> {
        let universe = Universe::temporary().await?;
        let embedded = universe.database().session();
        Ok(Sessions { embedded, api: None, _universe: Some(universe) })
    }
}

/// The result of a file.
#[derive(Clone, Default)]
pub struct Report {
    pub statements: usize,
    /// The number of statements that did not run through the API.
    pub embedded_only: usize,
    /// Each starts with the file and the line.
    pub failures: Vec<String>,
    /// The file with the actual answers in place of wrong ones. `None` if it could not be run.
    pub updated: Option<String>,
}

/// Runs `text`, the contents of `file`.
pub fn run(servers: &Servers, file: &str, text: &str) -> Report {
    let mut script = Script {
        servers,
        file,
        blocks: Expected::of_file(text).into_iter(),
        sessions: None,
        embedded: Vec::new(),
        api: Vec::new(),
        report: Report::default(),
    };
    let updated = goldenscript::generate(&mut script, text);
    let mut report = script.report;
    match updated {
        Ok(_) if report.statements == 0 => report.failures.push(format!("{file}: no statements")),
        Ok(updated) => report.updated = Some(updated),
        Err(error) => report.failures.push(format!("{file}: {error}")),
    }
    report
}

/// The lines of a statement's answer, or its error.
type Lines = Result<Vec<String>, Failure>;

struct Script<'a> {
    servers: &'a Servers,
    file: &'a str,
    blocks: std::vec::IntoIter<Expected>,
    sessions: Option<Sessions>,
    /// The answers of the current block on each route.
    embedded: Vec<Lines>,
    api: Vec<Lines>,
    report: Report,
}

impl goldenscript::Runner for Script<'_> {
    type Command = Command;

    fn run(&mut self, command: &Command, context: &Context) -> Result<String> {
        let mut format = Format::default();
        let mut is_embedded_only = false;
        for tag in &context.tags {
            match tag.as_str() {
                "names" => format.has_names = true,
                "types" => format.has_types = true,
                "unordered" => format.is_unordered = true,
                "embedded" => is_embedded_only = true,
                _ => return Err(format!("unknown tag `{tag}`").into()),
            }
        }
        if !command.args.is_empty() {
            return Err("a statement must begin with `>`".into());
        }
        let servers = self.servers;
        servers.runtime.block_on(async {
            match command.name.as_str() {
                "reset" if is_embedded_only => {
                    self.sessions = Some(Sessions::of_own_universe().await?);
                }
                "reset" => self.sessions = Some(servers.create_databases().await?),
                sql => self.execute(sql, format, is_embedded_only).await?,
            }
            Ok(String::new())
        })
    }

    /// Compares the answers of a block with the file, and returns those that the file should have.
    fn end_block(&mut self, _: &Block) -> Result<String> {
        let expected = self.blocks.next().ok_or("the block has no answer")?;
        let embedded = std::mem::take(&mut self.embedded);
        let api = std::mem::take(&mut self.api);
        if !api.is_empty() && api.len() != embedded.len() {
            return Err("a statement with [embedded] needs its own block".into());
        }
        let answer = self.check_embedded(&expected, &embedded);
        let api_error = self.check_api(&expected, &api, &answer);
        Ok([answer].into_iter().chain(api_error).collect::<Vec<String>>().join("\n"))
    }
}

impl Script<'_> {
    async fn execute(&mut self, sql: &str, format: Format, is_embedded_only: bool) -> Result<()> {
        let sessions = match &mut self.sessions {
            Some(sessions) => sessions,
            none => none.insert(self.servers.create_databases().await?),
        };
        let api = sessions.api.as_mut().filter(|_| !is_embedded_only);
        // The request is sent first, so that the emulator works while this thread does.
        let (api, embedded) = tokio::join!(
            async { Some(api?.execute(sql).await) },
            embedded::execute(&mut sessions.embedded, sql)
        );
        self.report.statements += 1;
        self.report.embedded_only += usize::from(api.is_none());
        let lines = |outcome: Outcome| outcome.map(|answer| answer.lines(format));
        self.embedded.push(lines(embedded));
        self.api.extend(api.map(lines));
        Ok(())
    }

    /// Returns the answer that the file should have.
    fn check_embedded(&mut self, expected: &Expected, answers: &[Lines]) -> String {
        let found = block_text(answers, "error");
        let is_right = match answers {
            [Err(failure)] => expected.is_embedded_error(failure),
            _ => answers.iter().all(Result::is_ok) && expected.is_result(&found),
        };
        if is_right {
            return expected.answer.clone();
        }
        self.fail(expected, "embedded", &found);
        found
    }

    /// Returns the error of the API that the file should have below `answer`.
    fn check_api(&mut self, expected: &Expected, api: &[Lines], answer: &str) -> Option<String> {
        let found = block_text(api, "api");
        match api {
            [] => None,
            [Err(failure)] if expected.is_api_error(failure) => Some(expected.api_error.clone()),
            [Err(failure)] => {
                self.fail(expected, "api", &found);
                let is_alike = has_words_of(answer, failure);
                Some(if is_alike { format!("api {}", failure.code) } else { found })
            }
            _ => {
                if !expected.is_result(&found) {
                    self.fail(expected, "api", &found);
                }
                None
            }
        }
    }

    fn fail(&mut self, expected: &Expected, route: &str, found: &str) {
        let Expected { line, commands, answer, api_error } = expected;
        let expected = format!("{answer}\n{api_error}");
        self.report.failures.push(format!(
            "{}:{line}: wrong answer, route {route}\n{commands}\n--- expected\n{}\n--- found\n{found}",
            self.file,
            expected.trim_end()
        ));
    }
}

/// Joins the answers of a block. An error begins with the word `label`.
fn block_text(answers: &[Lines], label: &str) -> String {
    let lines = answers.iter().flat_map(|answer| match answer {
        Ok(lines) => lines.clone(),
        Err(Failure { code, text }) => vec![format!("{label} {code}: {text}")],
    });
    let text = lines.collect::<Vec<String>>().join("\n");
    if text.is_empty() { "ok".into() } else { text }
}
