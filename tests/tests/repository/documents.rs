//! Checks the commands in the documentation: `meridian` subcommands and flags, `make` goals, and
//! scripts.
//!
//! The test treats the following as commands: every line in a `sh` block, lines starting with `$`
//! in other blocks, and inline code that starts with `meridian` or `make`. As in `tests/tidy`, the
//! scanning functions take text and return findings, so they can be tested with violations too.
//!
//! [`tables`] checks that lists are complete, and [`passages`] checks the Rust code blocks.
//! [`pages`] checks the manual as a whole, and [`laboratory`] its figures and pictures.

mod laboratory;
mod pages;
mod passages;
mod questions;
mod tables;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::support::{meridian, repository, run};
use anyhow::{Context, Result, ensure};

/// The folders that contain scripts.
const SCRIPTS: &[&str] = &["scripts/", ".ci/", "deploy/"];

/// Everything that a command in a document may refer to.
struct Known<'a> {
    /// Returns the help text for a subcommand, such as `admin why`.
    help: &'a dyn Fn(&str) -> String,
    makefile: &'a str,
    /// Returns a file's permissions, or `None` if it does not exist.
    mode: &'a dyn Fn(&str) -> Option<u32>,
}

#[test]
fn commands_in_documents_exist() -> Result<()> {
    let pages = RefCell::new(BTreeMap::new());
    let cached = |path: &str| -> String {
        pages.borrow_mut().entry(path.to_owned()).or_insert_with(|| help(path)).clone()
    };
    let mode = |path: &str| Some(fs::metadata(repository().join(path)).ok()?.permissions().mode());
    let makefile = read("Makefile")?;
    let known = Known { help: &cached, makefile: &makefile, mode: &mode };

    let mut findings = Vec::new();
    for path in documents()? {
        findings.extend(check(&path, &read(&path)?, &known));
    }
    ensure!(findings.is_empty(), "\n  {}\n", findings.join("\n  "));
    ensure!(pages.borrow().len() > 10, "the documents have commands, but few were found");
    Ok(())
}

/// The document paths, relative to the repository root.
fn documents() -> Result<Vec<String>> {
    let mut paths =
        Vec::from(["ARCHITECTURE.md", "CONTRIBUTING.md", "README.md"].map(String::from));
    for folder in [
        "docs",
        "docs/start",
        "docs/use",
        "docs/operate",
        "docs/reference",
        "docs/reference/sql",
        "docs/internals",
        "docs/internals/decisions",
        "examples/flights",
    ] {
        for entry in fs::read_dir(repository().join(folder))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if name.ends_with(".md") {
                paths.push(format!("{folder}/{name}"));
            }
        }
    }
    paths.sort();
    Ok(paths)
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(repository().join(path)).with_context(|| format!("reading {path}"))
}

/// Returns the help text for a subcommand, such as `admin why`.
fn help(path: &str) -> String {
    run(meridian().args(path.split_whitespace()).arg("--help")).ok()
}

// ------------------------------------------------------------------------------------- scanning

/// Finds commands that refer to something unknown.
fn check(path: &str, text: &str, known: &Known<'_>) -> Vec<String> {
    let mut findings = Vec::new();
    for (line, command) in commands(text) {
        let finding = check_program(&command, known.help)
            .or_else(|| check_goals(&command, known.makefile))
            .or_else(|| check_scripts(&command, known.mode));
        findings.extend(finding.map(|finding| format!("{path}:{line}: {finding}")));
    }
    findings
}

/// Finds a `meridian` subcommand or flag that is not in the help text.
fn check_program(command: &[String], help: &dyn Fn(&str) -> String) -> Option<String> {
    let mut arguments = arguments(command)?.iter();
    let (mut path, mut page) = (String::new(), help(""));
    while page.contains("\nCommands:\n") {
        let name = arguments.next()?;
        // `COMMAND` and `…` are placeholders for any subcommand.
        if !name.contains(|c: char| c.is_lowercase()) {
            return None;
        }
        if !names(&page).any(|known| known == name) {
            return Some(format!("`meridian{path}` has no `{name}`"));
        }
        if name.starts_with('-') {
            return None;
        }
        path = format!("{path} {name}");
        page = help(path.trim_start());
    }
    let mut flags = arguments.filter(|word| word.len() > 1 && word.starts_with('-'));
    let is_unknown =
        |flag: &&String| !names(&page).any(|name| flag.split('=').next() == Some(name));
    flags.find(is_unknown).map(|flag| format!("`meridian{path}` has no flag `{flag}`"))
}

/// Returns the arguments to `meridian`, if the command runs it on the host or in a container.
fn arguments(command: &[String]) -> Option<&[String]> {
    let (program, rest) = command.split_first()?;
    if Path::new(program).file_name()? == "meridian" {
        return Some(rest);
    }
    let runs = program == "docker" && rest.iter().any(|word| word == "run" || word == "exec");
    let at = rest.iter().position(|word| word == "meridian").filter(|_| runs)?;
    Some(&rest[at + 1..])
}

/// The names in the first column of a help text. For example, `-e, --execute <SQL>  Run …` has two.
fn names(page: &str) -> impl Iterator<Item = &str> {
    let rows = page.lines().filter_map(|line| line.strip_prefix("  "));
    let columns = rows.filter_map(|row| row.trim_start().split("  ").next());
    columns.flat_map(|column| column.split(", ")).filter_map(|name| name.split([' ', '[']).next())
}

/// Finds a goal in a `make` command that the Makefile does not define.
fn check_goals(command: &[String], makefile: &str) -> Option<String> {
    let (_, words) = command.split_first().filter(|(program, _)| *program == "make")?;
    let mut goals = words.iter().filter(|word| !word.starts_with('-') && !word.contains('='));
    let goal =
        goals.find(|goal| !makefile.lines().any(|line| line.starts_with(&format!("{goal}:"))))?;
    Some(format!("the Makefile has no goal `{goal}`"))
}

/// Finds a script that does not exist, or that is called but not executable.
fn check_scripts(command: &[String], mode: &dyn Fn(&str) -> Option<u32>) -> Option<String> {
    let paths = command.iter().map(|word| word.trim_start_matches("./")).enumerate();
    let is_script = |path: &str| SCRIPTS.iter().any(|folder| path.starts_with(*folder));
    paths.filter(|(_, path)| is_script(path)).find_map(|(index, path)| match mode(path) {
        None => Some(format!("{path} does not exist")),
        Some(mode) if index == 0 && mode & 0o111 == 0 => Some(format!("{path} is not executable")),
        Some(_) => None,
    })
}

/// The commands in a Markdown document, each with its line number.
fn commands(text: &str) -> Vec<(usize, Vec<String>)> {
    let mut found = Vec::new();
    let mut block = None;
    let mut lines = text.lines().map(str::trim).enumerate();
    while let Some((index, line)) = lines.next() {
        if let Some(language) = line.strip_prefix("```") {
            block = if block.is_none() { Some(language) } else { None };
            continue;
        }
        let Some(language) = block else {
            let is_command =
                |text: &&str| text.starts_with("meridian ") || text.starts_with("make ");
            found.extend(
                code(line).filter(is_command).flat_map(split).map(|command| (index + 1, command)),
            );
            continue;
        };
        let shell = (language == "sh").then_some(line);
        let Some(command) = line.strip_prefix("$ ").or(shell) else { continue };
        let mut command = command.to_owned();
        while command.ends_with('\\') {
            command.pop();
            command.push_str(lines.next().map_or("", |(_, next)| next));
        }
        found.extend(split(&command).into_iter().map(|command| (index + 1, command)));
    }
    found
}

/// The code spans in a line of Markdown.
fn code(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

/// Splits a shell line into commands, and each command into unquoted words. Skips comments and any
/// assignments that precede a command.
fn split(line: &str) -> Vec<Vec<String>> {
    let mut commands = vec![Vec::new()];
    let mut word = String::new();
    let mut quote = None;
    for character in line.chars().chain([' ']) {
        match character {
            _ if quote == Some(character) => quote = None,
            _ if quote.is_some() => word.push(character),
            '\'' | '"' => quote = Some(character),
            '#' if word.is_empty() => break,
            ' ' | '|' | '&' | ';' | '<' | '>' => {
                let word = std::mem::take(&mut word);
                let command = commands.last_mut().expect("it begins with one");
                let is_assignment = command.is_empty() && word.contains('=');
                if !word.is_empty() && !is_assignment {
                    command.push(word);
                }
                if character != ' ' {
                    commands.push(Vec::new());
                }
            }
            _ => word.push(character),
        }
    }
    commands.retain(|command| !command.is_empty());
    commands
}

// --------------------------------------------------------------- each rule fires when it should

/// Checks `text` against example data: a program with the `sql` and `lab run` commands, the `demo`
/// goal, and two scripts, one of which is executable.
fn check_example(text: &str) -> Vec<String> {
    let help = |path: &str| {
        let page = match path {
            "" => {
                "Run\n\nCommands:\n  sql  Run SQL\n  lab  Measure\n\nOptions:\n  -h, --help  Help\n"
            }
            "lab" => "Measure\n\nCommands:\n  run, --list  Run one\n",
            "lab run" => "Options:\n      --out <DIR>  Write here, not to --data\n",
            "sql" => {
                "Options:\n  -e, --execute <SQL>\n          Run it\n\n      --init[=<BOOL>]  Create\n"
            }
            _ => panic!("`{path}` is not a command"),
        };
        page.to_owned()
    };
    let mode = |path: &str| match path {
        "scripts/run.sh" => Some(0o755),
        "scripts/env.sh" => Some(0o644),
        _ => None,
    };
    check("R.md", text, &Known { help: &help, makefile: "all: demo\ndemo:\n", mode: &mode })
}

#[test]
fn wrong_commands_are_found() {
    for (command, finding) in [
        ("meridian copy", "`meridian` has no `copy`"),
        ("meridian --colour", "`meridian` has no `--colour`"),
        ("meridian lab walk", "`meridian lab` has no `walk`"),
        ("meridian lab run --data d", "`meridian lab run` has no flag `--data`"),
        ("A=1 target/quick/meridian sql -x", "`meridian sql` has no flag `-x`"),
        ("echo 1 | meridian sql --file=f", "`meridian sql` has no flag `--file=f`"),
        ("docker run -p 1:1 meridian sql --hue", "`meridian sql` has no flag `--hue`"),
        ("make demo tea", "the Makefile has no goal `tea`"),
        ("make demo && ./scripts/gone.sh", "scripts/gone.sh does not exist"),
        (". scripts/gone.sh", "scripts/gone.sh does not exist"),
        ("scripts/env.sh", "scripts/env.sh is not executable"),
    ] {
        let found = check_example(&format!("# Title\n```sh\n{command}\n```\n"));
        assert_eq!(found, [format!("R.md:3: {finding}")], "{command}");
    }
}

#[test]
fn commands_are_found_in_blocks_and_sentences() {
    let text = "Run `meridian one` or `make two`, not `three`.\n\
                ```text\n$ meridian sql \\\n    --four\nmeridian output\n```\n\
                ```sh\nmeridian five\n```\nmeridian is a word here.";
    let found = check_example(text);
    assert_eq!(
        found,
        [
            "R.md:1: `meridian` has no `one`",
            "R.md:1: the Makefile has no goal `two`",
            "R.md:3: `meridian sql` has no flag `--four`",
            "R.md:8: `meridian` has no `five`",
        ]
    );
}

#[test]
fn right_commands_pass() {
    for command in [
        "meridian",
        "meridian --help",
        "meridian COMMAND --help",
        "meridian lab … --json",
        "meridian lab --list",
        "meridian lab run --out=x        # not --data",
        "meridian sql --init -e 'SELECT 1; --no' --execute \"a | meridian b\" > out",
        "docker build -t meridian .",
        "make -k demo A=b </dev/null",
        ". scripts/env.sh && scripts/run.sh target/quick/meridian 1000",
    ] {
        assert_eq!(check_example(&format!("```sh\n{command}\n```")), [""; 0], "{command}");
    }
}
