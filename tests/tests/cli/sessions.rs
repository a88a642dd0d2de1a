//! Types the session of the tutorial into a terminal, and compares the screen with
//! the page.
//!
//! A session is the text of a page's `console` blocks. An input follows a prompt, and continues on
//! the next lines until its statement ends.

use crate::support::{binary, repository};
use crate::terminal::Terminal;
use std::os::unix::fs::symlink;
use std::process::Command;

const SHELL_PROMPT: &str = "$ ";

#[test]
fn the_tutorial_can_be_typed() {
    type_session("docs/start/tutorial.md");
}

fn type_session(page: &str) {
    let text = std::fs::read_to_string(repository().join(page)).expect("the page exists");
    let blocks = text.split("```console\n").skip(1).filter_map(|rest| rest.split("```").next());
    let lines: Vec<&str> = blocks.flat_map(str::lines).collect();
    assert!(!lines.is_empty(), "{page} has no session");

    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut terminal = open_shell(folder.path());
    for (index, line) in lines.iter().enumerate() {
        let Some(prompt) = prompt_of(line) else { continue };
        waits_after(&terminal, &lines[..index], prompt);
        terminal.types(&input(&lines[index..], prompt));
    }
    waits_after(&terminal, &lines, SHELL_PROMPT);
}

/// The prompt with which a line begins, such as `$ `, `meridian*> ` or `meridian[STRONG]> `.
fn prompt_of(line: &str) -> Option<&str> {
    if line.starts_with(SHELL_PROMPT) {
        return Some(SHELL_PROMPT);
    }
    let end = line.strip_prefix("meridian").filter(|rest| rest.starts_with(['>', '*', '[']));
    end.and(line.find("> ")).map(|end| &line[..end + 2])
}

/// Starts a shell in `folder`, which gets the examples and the `meridian` command.
fn open_shell(folder: &std::path::Path) -> Terminal {
    symlink(repository().join("examples"), folder.join("examples")).expect("a link");
    symlink(binary(), folder.join("meridian")).expect("a link");
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"cd && PATH="$HOME:$PATH" PS1='$ ' exec bash --norc"#]);
    shell.env("HOME", folder).env("XDG_STATE_HOME", folder).env("TMPDIR", folder);
    Terminal::open(&shell, 200, 160)
}

/// The keys for the input that begins in the first of `lines`.
fn input(lines: &[&str], prompt: &str) -> String {
    let first = &lines[0][prompt.len()..];
    let is_sql = prompt != SHELL_PROMPT && !first.starts_with('\\');
    let last = lines.iter().position(|line| !is_sql || line.ends_with(';')).expect("a semicolon");
    // The prompt of a continued statement is as wide as the first one.
    lines[..=last].iter().flat_map(|line| [&line[prompt.len()..], "\r"]).collect()
}

/// Waits until the screen has `lines`, and then the prompt.
#[track_caller]
fn waits_after(terminal: &Terminal, lines: &[&str], prompt: &str) {
    let expected = format!("{}\n{prompt}", lines.join("\n"));
    terminal.displays_like(&expected, without_times);
}

/// Removes what varies between runs: each line ends before its first timestamp or duration, and a
/// prompt loses its digits. Also removes empty lines.
fn without_times(text: &str) -> String {
    let is_time = |word: &str| {
        let is_number = word.starts_with(|c: char| c.is_ascii_digit()) && word.contains('.');
        is_number && word.trim_end_matches(')').ends_with('Z')
    };
    let is_unit = |word: &str| ["ms", "s"].contains(&word.trim_end_matches([',', ')']));
    let mut kept = Vec::new();
    for line in text.lines().map(str::trim_end).filter(|line| !line.is_empty()) {
        let (prompt, rest) = line.split_at(line.find("Z]>").unwrap_or(0));
        let line = prompt.replace(|c: char| c.is_ascii_digit(), "") + rest;
        let words: Vec<&str> = line.split(' ').collect();
        let varies = |index: &usize| {
            let has_unit = words.get(index + 1).is_some_and(|next| is_unit(next));
            is_time(words[*index]) || has_unit && words[*index].contains('.')
        };
        let end = (0..words.len()).find(varies).unwrap_or(words.len());
        kept.push(words[..end].join(" "));
    }
    kept.join("\n")
}

#[test]
fn only_times_are_ignored() {
    let page = " a | 7.2\n(1 row, 0.4 ms)\n 9 | 2026-01-02T03:04:05.678901Z\nahead by 5 s\n\
        meridian[READ_TIMESTAMP 2026-01-02T03:04:05.678901Z]> SELECT 42;";
    for (old, new, is_same) in [
        ("0.4 ms", "12.0 s", true),
        ("2026", "2031", true),
        ("\n(", "\n\n(", true),
        ("7.2", "7.3", false),
        ("1 row", "2 rows", false),
        (" 9 ", " 8 ", false),
        ("5 s", "6 s", false),
        ("42", "43", false),
    ] {
        assert_eq!(without_times(page) == without_times(&page.replace(old, new)), is_same, "{new}");
    }
}
