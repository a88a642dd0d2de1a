//! Runs one file of cases on one route.

use super::answer::{Failure, Format};
use super::expected::{Expected, has_words_of};
use super::{Database, Lines, Result, Route};
use goldenscript::{Argument, Block, Command, Context};

/// The result of a file.
#[derive(Clone, Default)]
pub struct Report {
    pub statements: usize,
    /// The number of statements that the route has left out.
    pub omitted: usize,
    /// Each starts with the file and the line.
    pub failures: Vec<String>,
    /// The file with the actual answers in place of wrong ones. `None` if it could not be run.
    pub updated: Option<String>,
}

/// Runs `text`, the contents of `file`.
pub fn run(route: &dyn Route, file: &str, text: &str) -> Report {
    let mut script = Script {
        route,
        file,
        blocks: Expected::of_file(text).into_iter(),
        database: None,
        omits_case: false,
        answers: Vec::new(),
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

struct Script<'a> {
    route: &'a dyn Route,
    file: &'a str,
    blocks: std::vec::IntoIter<Expected>,
    /// The database of the current case. Its first statement creates it.
    database: Option<Box<dyn Database + 'a>>,
    /// Whether the route leaves out all statements until the next `reset`.
    omits_case: bool,
    /// The answers of the current block. An omitted statement has none.
    answers: Vec<Option<Lines>>,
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
                "plan" => format.has_plan = true,
                "embedded" => is_embedded_only = true,
                _ => return Err(format!("unknown tag `{tag}`").into()),
            }
        }
        let is_omitted = is_embedded_only && self.route.is_api();
        let session = context.prefix.as_deref().unwrap_or_default();
        match (command.name.as_str(), &command.args[..]) {
            ("reset", []) => {
                (self.database, self.omits_case) = (None, is_omitted);
                if is_embedded_only && !is_omitted {
                    self.database = Some(self.route.create_universe()?);
                }
            }
            ("role", [_]) if self.omits_case => {}
            ("role", [Argument::Positional(role)]) => {
                self.database()?.open_with_role(session, role)?
            }
            (sql, []) => {
                let runs = !is_omitted && !self.omits_case;
                let answer =
                    if runs { Some(self.database()?.execute(session, sql, format)?) } else { None };
                self.answers.push(answer);
                self.report.statements += 1;
                self.report.omitted += usize::from(!runs);
            }
            _ => return Err("a statement must begin with `>`".into()),
        }
        Ok(String::new())
    }

    /// Compares the answers of a block with the file, and returns those that the file should have.
    fn end_block(&mut self, _: &Block) -> Result<String> {
        let expected = self.blocks.next().ok_or("the block has no answer")?;
        let count = self.answers.len();
        let answers = Vec::from_iter(self.answers.drain(..).flatten());
        if !answers.is_empty() && answers.len() != count {
            return Err("a statement with [embedded] needs its own block".into());
        }
        let (answer, api_error) = if !self.route.is_api() {
            let keeps_api_error = matches!(answers[..], [Err(_)]);
            let api_error = if keeps_api_error { &expected.api_error[..] } else { "" };
            (self.check(&expected, &answers), api_error.to_owned())
        } else if answers.is_empty() {
            (expected.answer, expected.api_error)
        } else {
            (expected.answer.clone(), self.check_api(&expected, &answers))
        };
        Ok(if api_error.is_empty() { answer } else { format!("{answer}\n{api_error}") })
    }
}

impl<'a> Script<'a> {
    fn database(&mut self) -> Result<&mut Box<dyn Database + 'a>> {
        Ok(match &mut self.database {
            Some(database) => database,
            none => none.insert(self.route.create_database()?),
        })
    }

    /// Returns the answer that the file should have.
    fn check(&mut self, expected: &Expected, answers: &[Lines]) -> String {
        let found = block_text(answers, "error");
        let is_right = match answers {
            [Err(failure)] => expected.is_embedded_error(failure),
            _ => answers.iter().all(Result::is_ok) && expected.is_result(&found),
        };
        if is_right {
            return expected.answer.clone();
        }
        self.fail(expected, &found);
        found
    }

    /// Returns the error of the API that the file should have below its answer, if any.
    fn check_api(&mut self, expected: &Expected, answers: &[Lines]) -> String {
        let found = block_text(answers, "api");
        match answers {
            [Err(failure)] if expected.is_api_error(failure) => expected.api_error.clone(),
            [Err(failure)] => {
                self.fail(expected, &found);
                let is_alike = has_words_of(&expected.answer, failure);
                if is_alike { format!("api {}", failure.code) } else { found }
            }
            _ => {
                if !expected.is_api_result(&found) {
                    self.fail(expected, &found);
                }
                String::new()
            }
        }
    }

    fn fail(&mut self, expected: &Expected, found: &str) {
        let Expected { line, commands, answer, api_error } = expected;
        let expected = format!("{answer}\n{api_error}");
        self.report.failures.push(format!(
            "{}:{line}: wrong answer, route {}\n{commands}\n--- expected\n{}\n--- found\n{found}",
            self.file,
            self.route.name(),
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
