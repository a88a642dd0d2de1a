//! Completes names, functions, keywords, shell commands and paths.
//!
//! The grammar of the dialect gives the candidates at the cursor. After `orders.`, or an alias of
//! `orders` followed by a dot, that table's columns are suggested.

use crate::commands;
use crate::help::{self, Symbol};
use rustyline::completion::{Completer, FilenameCompleter, Pair, unescape};
use rustyline::{Context, Result};
use sql::catalog::{Catalog, Dialect};
use sql::{PartKind, parts_in};
use std::collections::{BTreeMap, BTreeSet};

/// After more tokens, any word is offered. The time for the grammar can be cubic in their number.
const TOKENS_MAX: usize = 400;
const QUOTES: [char; 2] = ['`', '"'];

/// The table, column and database names that are offered as completions.
#[derive(Debug, Default)]
pub struct Names {
    /// The tables with their columns. Views have no columns here.
    pub tables: Vec<(String, Vec<String>)>,
    /// The columns of the system tables, by schema and table, in lower case.
    pub system: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    /// The dialect that has those system tables.
    pub system_dialect: Dialect,
    /// The property graphs, and the labels and the properties of all of them.
    pub graphs: [BTreeSet<String>; 3],
    /// The databases in the universe.
    pub databases: Vec<String>,
    pub dialect: Dialect,
}

impl Names {
    /// Replaces the tables and graphs with those in `catalog`.
    pub fn set_tables(&mut self, catalog: &Catalog) {
        let columns = |table: &sql::catalog::Table| {
            table.columns().iter().map(|column| column.name.clone()).collect()
        };
        let tables = catalog.tables().map(|table| (table.name().to_owned(), columns(table)));
        let views = catalog.objects.iter().filter(|object| object.view().is_some());
        self.tables = tables.chain(views.map(|view| (view.name.clone(), Vec::new()))).collect();
        let [mut graphs, mut labels, mut properties] = <[BTreeSet<String>; 3]>::default();
        for (object, graph) in catalog.objects.iter().filter_map(|of| Some((of, of.graph()?))) {
            graphs.insert(object.name.clone());
            for label in graph.elements.iter().flat_map(|table| &table.labels) {
                labels.insert(label.name.clone());
                properties.extend(label.properties.iter().map(|property| property.name.clone()));
            }
        }
        self.graphs = [graphs, labels, properties];
    }

    /// Whether a table or a column has this name.
    pub fn has(&self, word: &str) -> bool {
        let mut all = self.tables.iter().flat_map(|(table, columns)| columns.iter().chain([table]));
        all.any(|name| name.eq_ignore_ascii_case(word))
    }

    /// Returns the names that start with `word`, ignoring case. Names are quoted where necessary.
    fn matching<'n>(&self, word: &str, names: impl Iterator<Item = &'n str>) -> Vec<Pair> {
        let pair =
            |name: &str| Pair { display: name.to_owned(), replacement: self.dialect.quoted(name) };
        names.filter(|name| begins(name, word)).map(pair).collect()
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
            Some(("h", topic)) => {
                let topic = topic.trim_start();
                Ok((cursor - topic.len(), plain(topic, help::names(names.dialect))))
            }
            Some(("df", _)) => {
                let functions = help::functions(names.dialect);
                Ok((start, plain(word, functions.iter().map(|function| function.name))))
            }
            Some(("c", _)) => {
                Ok((start, names.matching(word, names.databases.iter().map(String::as_str))))
            }
            Some(_) => Ok((start, names.matching(word, tables(names)))),
        };
    }
    in_statement(names, line, (start, cursor), context)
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

/// Completes the word from `start` to the `cursor` of a statement, or the name of a file.
fn in_statement(
    names: &Names,
    line: &str,
    (start, cursor): (usize, usize),
    context: &Context<'_>,
) -> Result<(usize, Vec<Pair>)> {
    let (text, word) = (&line[..start], &line[start..cursor]);
    let grammar = help::grammar(names.dialect);
    // A letter more shows whether the last quote or comment is still open.
    let probe = format!("{text}x");
    let found = parts_in(&probe, names.dialect);
    let previous =
        |back: usize| found.iter().rev().nth(back).map(|part| &probe[part.range.clone()]);
    if let Some(open) = found.last().filter(|last| last.range.start < start) {
        let before = help::tokens(&text[..open.range.start], names.dialect);
        let is_file = open.kind == PartKind::String
            && before.len() <= TOKENS_MAX
            && grammar.after(&before).symbols.contains(&Symbol::File);
        return if is_file { paths(line, cursor, context) } else { Ok((start, Vec::new())) };
    }
    if text.ends_with('.') {
        if let Some(tables) = previous(2).and_then(|of| names.system.get(&of.to_lowercase())) {
            return Ok((start, names.matching(word, tables.keys().map(String::as_str))));
        }
        let columns = previous(2).and_then(|owner| columns_of(names, line, owner));
        let [graphs, _, properties] = &names.graphs;
        let names_graph = |graph: &String| {
            found.iter().any(|part| probe[part.range.clone()].eq_ignore_ascii_case(graph))
        };
        let has_properties = columns.is_none() && graphs.iter().any(names_graph);
        let all = columns.into_iter().flatten().chain(properties.iter().filter(|_| has_properties));
        return Ok((start, names.matching(word, all.map(String::as_str))));
    }
    let tokens = help::tokens(text, names.dialect);
    let expected = (tokens.len() <= TOKENS_MAX).then(|| grammar.after(&tokens));
    let mut found =
        expected.as_ref().map_or(Vec::new(), |next| words(names, &next.symbols, word, line));
    if found.is_empty() && expected.is_none_or(|next| next.skipped > 0) {
        let mut any: BTreeSet<Symbol> =
            grammar.keywords.iter().copied().map(Symbol::Keyword).collect();
        any.extend([Symbol::Column, Symbol::Function]);
        found = words(names, &any, word, line);
    }
    Ok((start, found))
}

/// Returns the names, functions and keywords among `symbols` that begin with `word`.
fn words(names: &Names, symbols: &BTreeSet<Symbol>, word: &str, line: &str) -> Vec<Pair> {
    let [has_column, has_table] =
        [Symbol::Column, Symbol::Table].map(|name| symbols.contains(&name));
    let mut found = Vec::new();
    if has_column {
        found = names.matching(word, columns_in(names, line).into_iter());
    }
    // The name of a table can precede that of its column.
    if has_table && !has_column || has_column && !word.is_empty() {
        found.extend(names.matching(word, tables(names)));
    }
    if has_table && !has_column && !word.is_empty() {
        let schemas = Vec::from_iter(names.system.keys().map(|schema| format!("{schema}.")));
        found.extend(plain(word, schemas.iter().map(String::as_str)));
    }
    for (symbol, all) in [Symbol::Graph, Symbol::Label].iter().zip(&names.graphs) {
        let expected = all.iter().filter(|_| symbols.contains(symbol));
        found.extend(names.matching(word, expected.map(String::as_str)));
    }
    if word.is_empty() && !found.is_empty() {
        return found;
    }
    let is_lower = !word.is_empty() && word.chars().all(|c| !c.is_uppercase());
    let cased = |word: &str| if is_lower { word.to_lowercase() } else { word.to_uppercase() };
    let mut others = Vec::new();
    if symbols.contains(&Symbol::Function) && !word.is_empty() {
        let mut functions = help::functions(names.dialect);
        functions.retain(|function| has_column || function.returns_rows);
        others.extend(functions.iter().map(|function| format!("{}(", cased(function.name))));
    }
    others.extend(symbols.iter().filter_map(|symbol| match symbol {
        Symbol::Keyword(keyword) => Some(cased(keyword)),
        _ => None,
    }));
    found.extend(plain(word, others.iter().map(String::as_str)));
    found
}

/// The columns of the tables that a statement names. Users type columns before `FROM`, so a
/// statement without a table has those of all tables.
fn columns_in<'n>(names: &'n Names, line: &str) -> BTreeSet<&'n str> {
    let parts = parts_in(line, names.dialect);
    let is_named = |name: &str| {
        let own = name.rsplit('.').next().unwrap_or(name);
        parts
            .iter()
            .any(|part| line[part.range.clone()].trim_matches(QUOTES).eq_ignore_ascii_case(own))
    };
    let schemas = names.system.iter().filter(|(schema, _)| is_named(schema));
    let system = schemas.flat_map(|(_, tables)| tables).filter(|(name, _)| is_named(name));
    let system = Vec::from_iter(system.flat_map(|(_, columns)| columns));
    let has_any = !system.is_empty()
        || names.tables.iter().any(|(name, columns)| !columns.is_empty() && is_named(name));
    let tables = names.tables.iter().filter(|(name, _)| !has_any || is_named(name));
    tables.flat_map(|(_, columns)| columns).chain(system).map(String::as_str).collect()
}

/// Returns the columns of the table that `owner` refers to. `owner` is a table name or an alias.
fn columns_of<'n>(names: &'n Names, line: &str, owner: &str) -> Option<&'n [String]> {
    let owner = owner.trim_matches(QUOTES);
    let direct = |name: &str| {
        let name = name.trim_matches(QUOTES);
        let mut all = names.tables.iter();
        all.find(|(table, _)| table.eq_ignore_ascii_case(name)).map(|(_, columns)| &columns[..])
    };
    direct(owner).or_else(|| {
        let found = parts_in(line, names.dialect);
        let words: Vec<&str> = found.iter().map(|part| &line[part.range.clone()]).collect();
        words.iter().enumerate().find_map(|(index, word)| {
            let is_alias = word.trim_matches(QUOTES).eq_ignore_ascii_case(owner);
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

    fn names(dialect: Dialect) -> Names {
        let columns = |all: &[&str]| all.iter().map(|name| (*name).to_owned()).collect();
        let tables = vec![
            ("Customers".to_owned(), columns(&["id", "name", "note"])),
            ("orders".to_owned(), columns(&["id", "total", "zip"])),
        ];
        let graphs = ["sales", "Buyer", "spent"].map(|name| [name.to_owned()].into());
        let databases = vec!["main".into(), "shop".into()];
        Names { tables, graphs, databases, dialect, ..Names::default() }
    }

    #[test]
    fn system_tables_are_completed() {
        let mut names = names(Dialect::GoogleSql);
        let tables = [("sessions".to_owned(), vec!["waits".to_owned()])];
        names.system.insert("spanner_sys".into(), tables.into());
        let history = rustyline::history::DefaultHistory::new();
        for (line, cursor, offered) in [
            ("SELECT 1 FROM span", 18, "spanner_sys."),
            ("SELECT 1 FROM SPANNER_SYS.se", 28, "sessions"),
            ("SELECT wai FROM spanner_sys.sessions", 10, "waits"),
        ] {
            let (_, found) = complete(&names, line, cursor, &Context::new(&history)).expect(line);
            assert_eq!(found[0].replacement, offered);
        }
    }

    #[test]
    fn a_graph_query_offers_its_names_and_statements() {
        assert_eq!(completed("GRAPH |"), ["sales"]);
        assert_eq!(completed("DROP PROPERTY GRAPH sa|"), ["sales"]);
        assert_eq!(completed("SELECT * FROM GRAPH_TABLE(sal|"), ["sales"]);
        assert_eq!(completed("GRAPH sales MATCH ANY SHO|"), ["SHORTEST"]);
        assert_eq!(completed("GRAPH sales MATCH (a)-[e]->{1,2}(b:|"), ["Buyer"]);
        assert_eq!(completed("GRAPH sales MATCH (a {id: 1})<-(b) RETU|"), ["RETURN"]);
        assert_eq!(completed("GRAPH sales MATCH (a) RETURN a.|"), ["spent"]);
    }

    /// Returns the completions for a line in which `|` marks the cursor.
    fn completed(line: &str) -> Vec<String> {
        completed_in(line, Dialect::GoogleSql)
    }

    fn completed_in(line: &str, dialect: Dialect) -> Vec<String> {
        let cursor = line.rfind('|').expect("a cursor");
        let history = DefaultHistory::new();
        let line = [&line[..cursor], &line[cursor + 1..]].concat();
        let found = complete(&names(dialect), &line, cursor, &Context::new(&history)).unwrap().1;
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
    fn the_grammar_decides_which_keywords_can_follow() {
        for dialect in [Dialect::GoogleSql, Dialect::Postgres] {
            for (line, expected) in [
                ("select id from orders group by rol|", "rollup"),
                ("select count(*), -1.5, o.* from orders o where id <> 2 group by rol|", "rollup"),
                ("select 1; rol|", "rollback"),
                ("select id from orders order by id de|", "desc"),
                ("select sum(id) over (par|", "partition"),
                ("explain insert into orders values (1), (2) on con|", "conflict"),
                ("create unique in|", "index"),
                ("update orders set id = 1, z|", "zip"),
                ("select id from orders where coale|", "coalesce("),
                ("select 1 from Customers left join ord|", "orders"),
            ] {
                assert_eq!(completed_in(line, dialect), [expected], "{line} in {dialect:?}");
            }
        }
        assert_eq!(completed("from orders |> where id > 1 |> agg|"), ["aggregate"]);
        assert_eq!(completed("create mat|"), [""; 0]);
        assert_eq!(completed_in("create mat|", Dialect::Postgres), ["materialized"]);
        assert_eq!(completed_in("table cus|", Dialect::Postgres), ["\"Customers\""]);
        assert_eq!(completed("SELECT * FROM 'Cargo.to|"), ["Cargo.toml'"]);
        assert_eq!(completed("SELECT 'Cargo.to|"), [""; 0]);
    }

    #[test]
    fn each_function_is_completed() {
        for dialect in [Dialect::GoogleSql, Dialect::Postgres] {
            let functions = help::functions(dialect);
            let names = functions.iter().map(|function| function.name);
            let first_letters: BTreeSet<String> =
                names.clone().map(|name| name[..1].into()).collect();
            let line = |letter: &String| completed_in(&format!("SELECT {letter}|"), dialect);
            let offered: BTreeSet<String> = first_letters.iter().flat_map(line).collect();
            names.for_each(|name| assert!(offered.contains(&format!("{name}(")), "{name}"));
        }
    }

    #[test]
    fn commands_are_completed_with_their_arguments() {
        assert_eq!(completed("\\tim|"), ["\\timing"]);
        assert_eq!(completed("\\d cust|"), ["Customers"]);
        assert_eq!(completed("\\c s|"), ["shop"]);
    }
}
