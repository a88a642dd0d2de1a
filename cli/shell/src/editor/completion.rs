//! Completes names, functions, keywords, shell commands and paths.
//!
//! The preceding word determines the suggestions. After `FROM`, tables are suggested. After
//! `orders.`, or an alias of `orders` followed by a dot, that table's columns are suggested.
//! Elsewhere, columns from the statement's tables come first, then functions and keywords.

use super::keywords::KEYWORDS;
use crate::commands;
use rustyline::completion::{Completer, FilenameCompleter, Pair, unescape};
use rustyline::{Context, Result};
use sql::catalog::{Catalog, quoted_name};
use sql::functions::FUNCTIONS;
use sql::{PartKind, parts};

/// The keywords that are followed by a table name.
const BEFORE_TABLE: [&str; 7] = ["FROM", "JOIN", "INTO", "UPDATE", "TABLE", "DESCRIBE", "PARENT"];

/// The table, column and database names that are offered as completions.
#[derive(Debug, Default)]
pub struct Names {
    /// The tables with their columns. Views have no columns here.
    pub tables: Vec<(String, Vec<String>)>,
    /// The databases in the universe.
    pub databases: Vec<String>,
}

impl Names {
    /// Replaces the tables with those in `catalog`.
    pub fn set_tables(&mut self, catalog: &Catalog) {
        let columns = |table: &sql::catalog::Table| {
            table.columns().iter().map(|column| column.name.clone()).collect()
        };
        let tables = catalog.tables().map(|table| (table.name().to_owned(), columns(table)));
        let views = catalog.objects.iter().filter(|object| object.view().is_some());
        self.tables = tables.chain(views.map(|view| (view.name.clone(), Vec::new()))).collect();
    }
}

/// Returns the start offset of the word to complete, and the candidates.
pub fn complete(
    names: &Names,
    line: &str,
    cursor: usize,
    context: &Context<'_>,
) -> Result<(usize, Vec<Pair>)> {
    let before = &line[..cursor];
    let start = before.rfind(|c: char| !c.is_alphanumeric() && c != '_').map_or(0, |at| at + 1);
    let start = before.ceil_char_boundary(start);
    let word = &before[start..];
    if let Some(command) = before.strip_prefix('\\') {
        return match command.split_once(char::is_whitespace) {
            None => Ok((0, plain(before, commands::NAMES.iter().copied()))),
            Some(("i" | "o" | "g", _)) => paths(line, cursor, context),
            Some(("copy", rest)) if rest.trim_start().contains(' ') => paths(line, cursor, context),
            Some(("h", _)) => Ok((start, matching(word, crate::help::first_words()))),
            Some(("c", _)) => {
                Ok((start, matching(word, names.databases.iter().map(String::as_str))))
            }
            Some(_) => Ok((start, matching(word, tables(names)))),
        };
    }
    Ok((start, words(names, before, word, line)))
}

/// Completes a path. A path that contains spaces is quoted, because shell commands do not support
/// backslash escapes.
fn paths(line: &str, cursor: usize, context: &Context<'_>) -> Result<(usize, Vec<Pair>)> {
    let (start, mut pairs) = FilenameCompleter::new().complete(line, cursor, context)?;
    let open = line[..start].chars().next_back().filter(|c| ['"', '\''].contains(c));
    if open.is_none() && !pairs.iter().any(|pair| pair.replacement.contains('\\')) {
        return Ok((start, pairs));
    }
    let quote = if open == Some('\'') { "'" } else { "\"" };
    let before = if open.is_none() { quote } else { "" };
    for pair in &mut pairs {
        let path = unescape(&pair.replacement, Some('\\')).into_owned();
        // Do not close the quote after a folder name, because the path continues.
        let is_whole = !path.ends_with('/') && !line[cursor..].starts_with(quote);
        let after = if is_whole { quote } else { "" };
        pair.replacement = format!("{before}{path}{after}");
    }
    Ok((start, pairs))
}

fn tables(names: &Names) -> impl Iterator<Item = &str> {
    names.tables.iter().map(|(name, _)| &name[..])
}

/// Returns the completions for `word`. `before` is the text before the cursor, which ends with
/// `word`.
fn words(names: &Names, before: &str, word: &str, line: &str) -> Vec<Pair> {
    let text = &before[..before.len() - word.len()];
    let found = parts(text);
    let inside = found.last().is_some_and(|last| {
        matches!(last.kind, PartKind::String | PartKind::Comment) && last.range.end == text.len()
    });
    if inside {
        return Vec::new();
    }
    let previous = |back: usize| found.iter().rev().nth(back).map(|part| &text[part.range.clone()]);
    if previous(0) == Some(".") && text.ends_with('.') {
        let columns = previous(1).and_then(|owner| columns_of(names, line, owner));
        return matching(word, columns.into_iter().flatten().map(String::as_str));
    }
    let is_before_table =
        |word: &str| BEFORE_TABLE.iter().any(|before| before.eq_ignore_ascii_case(word));
    if previous(0).is_some_and(is_before_table) {
        return matching(word, tables(names));
    }
    let named = parts(line);
    let is_named = |name: &str| {
        named
            .iter()
            .any(|part| line[part.range.clone()].trim_matches('`').eq_ignore_ascii_case(name))
    };
    let of = |is_selected: &dyn Fn(&str) -> bool| -> Vec<&str> {
        let selected = names.tables.iter().filter(|(name, _)| is_selected(name));
        selected.flat_map(|(_, all)| all).map(String::as_str).collect()
    };
    let mut columns = of(&is_named);
    if columns.is_empty() {
        // The statement names no table yet, because users type the columns before `FROM`. Offer the
        // columns of all tables.
        columns = of(&|_| true);
    }
    columns.sort_unstable();
    columns.dedup();
    let mut found = matching(word, columns.into_iter());
    if word.is_empty() {
        return found;
    }
    let is_lower = word.chars().all(|c| !c.is_uppercase());
    let cased = |word: &str| if is_lower { word.to_lowercase() } else { word.to_owned() };
    let calls = FUNCTIONS.iter().map(|function| format!("{}(", cased(function.name)));
    let keywords = KEYWORDS.iter().map(|keyword| cased(keyword));
    let others: Vec<String> = calls.chain(keywords).collect();
    found.extend(plain(word, others.iter().map(String::as_str)));
    found.extend(matching(word, tables(names)));
    found
}

/// Returns the columns of the table that `owner` refers to. `owner` is a table name or an alias.
fn columns_of<'n>(names: &'n Names, line: &str, owner: &str) -> Option<&'n [String]> {
    let owner = owner.trim_matches('`');
    let direct = |name: &str| {
        let name = name.trim_matches('`');
        let mut all = names.tables.iter();
        all.find(|(table, _)| table.eq_ignore_ascii_case(name)).map(|(_, columns)| &columns[..])
    };
    direct(owner).or_else(|| {
        let found = parts(line);
        let words: Vec<&str> = found.iter().map(|part| &line[part.range.clone()]).collect();
        words.iter().enumerate().find_map(|(index, word)| {
            let is_alias = word.trim_matches('`').eq_ignore_ascii_case(owner);
            let before = index.checked_sub(1).map(|at| words[at])?;
            let table = if before.eq_ignore_ascii_case("AS") {
                words[index.checked_sub(2)?]
            } else {
                before
            };
            is_alias.then(|| direct(table)).flatten()
        })
    })
}

/// Returns the names that start with `word`, ignoring case. Names are quoted where necessary.
fn matching<'n>(word: &str, names: impl Iterator<Item = &'n str>) -> Vec<Pair> {
    let pair =
        |name: &str| Pair { display: name.to_owned(), replacement: quoted_name(name).into_owned() };
    names.filter(|name| begins(name, word)).map(pair).collect()
}

/// Returns the keywords, functions and commands that start with `word`, ignoring case.
fn plain<'n>(word: &str, words: impl Iterator<Item = &'n str>) -> Vec<Pair> {
    let pair = |word: &str| Pair { display: word.to_owned(), replacement: word.to_owned() };
    words.filter(|other| begins(other, word)).map(pair).collect()
}

fn begins(name: &str, word: &str) -> bool {
    name.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustyline::history::DefaultHistory;

    fn names() -> Names {
        let columns = |all: &[&str]| all.iter().map(|name| (*name).to_owned()).collect();
        let tables = vec![
            ("Customers".to_owned(), columns(&["id", "name", "note"])),
            ("orders".to_owned(), columns(&["id", "total", "zip"])),
        ];
        Names { tables, databases: vec!["main".into(), "shop".into()] }
    }

    /// Returns the completions for a line in which `|` marks the cursor.
    fn completed(line: &str) -> Vec<String> {
        let cursor = line.find('|').expect("a cursor");
        let history = DefaultHistory::new();
        let line = line.replace('|', "");
        let found = complete(&names(), &line, cursor, &Context::new(&history)).unwrap().1;
        found.into_iter().map(|pair| pair.replacement).collect()
    }

    #[test]
    fn the_place_decides_what_can_follow() {
        assert_eq!(completed("SELECT * FROM cus|"), ["Customers"]);
        assert_eq!(completed("SELECT * FROM |"), ["Customers", "orders"]);
        assert_eq!(completed("SELECT t| FROM orders")[0], "total");
        assert_eq!(completed("SELECT o.| FROM orders AS o"), ["id", "total", "zip"]);
        assert_eq!(completed("SELECT c.n| FROM Customers c"), ["name", "note"]);
        assert_eq!(completed("SELECT orders.t|"), ["total"]);
        assert_eq!(completed("SELECT tot|"), ["total"]);
        assert_eq!(completed("sel|"), ["select"]);
        assert_eq!(completed("SEL|"), ["SELECT"]);
        assert_eq!(completed("SELECT 'sel|"), [""; 0]);
    }

    #[test]
    fn commands_are_completed_with_their_arguments() {
        assert_eq!(completed("\\tim|"), ["\\timing"]);
        assert_eq!(completed("\\d cust|"), ["Customers"]);
        assert_eq!(completed("\\c s|"), ["shop"]);
    }
}
