//! Compares the tables of commands, settings and exit codes with the program's help text.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

use super::{code, help, read};
use crate::support::{meridian, run};

/// The `meridian server` flags that are not settings.
const NOT_SETTINGS: &[&str] = &["config", "print-config"];

#[test]
fn all_commands_are_listed() -> Result<()> {
    let (commands, simulation) =
        (read("docs/reference/commands.md")?, read("docs/internals/testing.md")?);
    let mut listed = Vec::new();
    for row in table(&commands, "# Commands") {
        // If the second column has code spans, they name the subcommands.
        for command in code(row[0]) {
            if row[1].contains('`') {
                listed.extend(code(row[1]).map(|name| format!("{command} {name}")));
            } else {
                listed.push(command.to_owned());
            }
        }
    }
    for row in table(&simulation, "## A run") {
        listed.extend(code(row[0]).map(|scenario| format!("sim {scenario}")));
    }
    compare("docs/reference/commands.md or docs/internals/testing.md", listed, commands_below(""))
}

#[test]
fn all_shell_commands_are_listed() -> Result<()> {
    let text = read("docs/reference/commands.md")?;
    let rows = table(&text, "## Shell commands");
    let listed = rows.iter().flat_map(|row| code(row[0])).flat_map(shell_commands).collect();
    let page = run(meridian().args(["sql", "--temporary", "-e", "\\?"])).ok();
    compare("docs/reference/commands.md", listed, shell_commands(&page))
}

#[test]
fn all_exit_codes_are_listed() -> Result<()> {
    let text = read("docs/reference/commands.md")?;
    let listed = table(&text, "## Exit codes").iter().map(|row| row[0].to_owned()).collect();
    compare("docs/reference/commands.md", listed, section(&help(""), "Exit codes:"))
}

#[test]
fn all_settings_are_listed_with_their_names_and_defaults() -> Result<()> {
    let text = read("docs/operate/settings.md")?;
    let rows = table(&text, "## Configuration");
    let listed = rows.iter().map(|row| setting_of_row(row)).collect();
    let actual = help("server").lines().filter_map(setting_of_help).collect();
    compare("docs/operate/settings.md", listed, actual)
}

/// Fails unless a document lists the same items as the program.
fn compare(document: &str, listed: Vec<String>, actual: Vec<String>) -> Result<()> {
    ensure!(!actual.is_empty(), "the help has no items for {document}");
    let (listed, actual) = (BTreeSet::from_iter(listed), BTreeSet::from_iter(actual));
    let missing: Vec<&String> = actual.difference(&listed).collect();
    let unknown: Vec<&String> = listed.difference(&actual).collect();
    ensure!(listed == actual, "{document}: add {missing:?}, remove {unknown:?}");
    Ok(())
}

/// The cells in the first table below a heading, excluding the header row.
fn table<'a>(text: &'a str, heading: &str) -> Vec<Vec<&'a str>> {
    let below = text.lines().skip_while(|line| *line != heading);
    let rows = below.skip_while(|line| !line.starts_with('|'));
    let rows = rows.take_while(|line| line.starts_with('|')).skip(2);
    rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect()).collect()
}

/// The first word of each line in a section of a help text.
fn section(page: &str, heading: &str) -> Vec<String> {
    let below = page.lines().skip_while(|line| *line != heading).skip(1);
    let words = below.map_while(|line| line.split_whitespace().next());
    words.map(|word| word.trim_end_matches(',').to_owned()).collect()
}

/// The leaf commands that start with `path`, such as `admin why`.
fn commands_below(path: &str) -> Vec<String> {
    let names = section(&help(path), "Commands:");
    if names.is_empty() {
        return vec![path.trim_start().to_owned()];
    }
    let names = names.iter().filter(|name| *name != "help");
    names.flat_map(|name| commands_below(&format!("{path} {name}"))).collect()
}

/// The words in `text` that start with a backslash.
fn shell_commands(text: &str) -> Vec<String> {
    text.split_whitespace().filter(|word| word.starts_with('\\')).map(str::to_owned).collect()
}

/// Summarizes a row of the settings table as its flag, variable, key and default.
fn setting_of_row(row: &[&str]) -> String {
    let word = |cell: usize| row[cell].split(['`', ' ']).nth(1).unwrap_or_default();
    // The help text shows no default for a switch.
    let default = if row[3] == "false" { "–" } else { literal(row[3].trim_matches('`')) };
    format!("{} {} {} {default}", word(0), word(1), word(2))
}

/// Like [`setting_of_row`], but for a line of help text. Returns `None` if the line does not
/// describe a setting.
fn setting_of_help(line: &str) -> Option<String> {
    let key = line.strip_prefix("      --")?.split([' ', '[']).next()?;
    if NOT_SETTINGS.contains(&key) {
        return None;
    }
    let variable = key.to_uppercase().replace('-', "_");
    let default =
        line.split_once("[default: ").map_or("–", |(_, rest)| rest.trim_end_matches(']'));
    Some(format!("--{key} MERIDIAN_{variable} {key} {}", literal(default)))
}

/// Returns `default`, or a dash if `default` is a multi-word description, which cannot be compared.
fn literal(default: &str) -> &str {
    if default.contains(' ') { "–" } else { default }
}

#[test]
fn a_missing_row_and_a_wrong_default_are_found() {
    let text = "| other |\n## Flags\n\n| flag | variable | key | default |\n|---|---|---|---|\n\
                | `--a-b N` | `MERIDIAN_A_B` | `a-b = N` | `1` |\n\
                | `--c` | `MERIDIAN_C` | `c = true` | false |\n\n| other |\n";
    let check = |page: &str| {
        let listed = table(text, "## Flags").iter().map(|row| setting_of_row(row)).collect();
        let actual = page.lines().filter_map(setting_of_help).collect();
        compare("R.md", listed, actual).err().map(|error| error.to_string())
    };
    let right = "      --a-b <N>  Set [default: 1]\n      --c[=<true|false>]  Allow\n";
    assert_eq!(check(right), None);
    assert_eq!(
        check(&format!("{right}      --d <N>  Set\n")).as_deref(),
        Some(r#"R.md: add ["--d MERIDIAN_D d –"], remove []"#)
    );
    assert_eq!(
        check(&right.replace('1', "2")).as_deref(),
        Some(r#"R.md: add ["--a-b MERIDIAN_A_B a-b 2"], remove ["--a-b MERIDIAN_A_B a-b 1"]"#)
    );
}
