//! Compares the help with the parsers, through the SQL cases in `tests/sql`.

use super::*;
use std::collections::BTreeSet;
use std::path::Path;

const DIALECTS: [Dialect; 2] = [Dialect::GoogleSql, Dialect::Postgres];

#[test]
fn topics_are_found_by_their_first_words() {
    for dialect in DIALECTS {
        let about = |words| about(words, dialect);
        assert!(about("select").is_ok_and(|text| text.contains("GROUP BY")));
        assert!(about("insert  into").is_ok_and(|text| text.contains("ON CONFLICT")));
        assert!(about("create").is_ok_and(|text| text.contains("VIEW") && !text.contains("DROP")));
        assert!(about("upper").is_err_and(|text| text.contains("\\df UPPER")));
        assert_eq!(about("pivot").is_ok(), dialect == Dialect::GoogleSql);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_topic_fits_a_screen_and_the_examples_run_in_order() {
    for dialect in DIALECTS {
        let universe = client::Universe::builder().temporary().await.expect("it opens");
        let mut session = universe.database().session();
        if dialect == Dialect::Postgres {
            session.execute("CREATE DATABASE p DIALECT POSTGRESQL").await.expect("it is new");
            session.execute("USE p").await.expect("it exists");
        }
        for (names, text) in topics(dialect) {
            assert!(text.lines().count() <= 22, "{names:?}");
            assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{names:?}");
            let example = text.split_once("\nExample:").map(|(_, example)| example);
            let needs_more = text.contains("PostgreSQL port") || text.contains("prompt runs it");
            assert!(example.is_some() || needs_more, "{names:?}");
            for statement in sql::split_in(example.unwrap_or_default(), dialect) {
                let result = session.execute(statement.sql).await;
                result.unwrap_or_else(|error| panic!("{}", error.render(statement.sql)));
            }
        }
    }
}

/// The statements of the cases in a dialect that have no error as their answer.
fn accepted_cases(dialect: Dialect) -> Vec<String> {
    let entries = |folder: &Path| {
        std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path())
    };
    let folders = entries(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/sql"));
    let folders = folders.filter(|path| {
        path.is_dir() && path.ends_with("postgres") == (dialect == Dialect::Postgres)
    });
    let mut statements = Vec::new();
    for file in folders.flat_map(|folder| entries(&folder)) {
        let text = std::fs::read_to_string(file).expect("a script").replace("\\\n", "");
        let blocks = text.split("\n\n").filter_map(|block| block.split_once("\n---\n"));
        for (lines, _) in blocks.filter(|(_, answers)| !answers.contains("error")) {
            let lines = lines.lines().filter(|line| !line.starts_with('#'));
            statements.extend(lines.filter_map(|line| Some(line.split_once("> ")?.1.to_owned())));
        }
    }
    statements
}

/// The first words of the statements that a grammar does not know.
fn missing_statements(grammar: &Grammar, cases: &[String], dialect: Dialect) -> BTreeSet<String> {
    let starts = cases.iter().map(|statement| {
        let words = statement.split_whitespace().take(2);
        let words = words.take_while(|word| word.chars().all(|sign| sign.is_ascii_alphabetic()));
        words.collect::<Vec<&str>>().join(" ").to_uppercase()
    });
    let mut starts: BTreeSet<String> = starts.filter(|start| !start.is_empty()).collect();
    starts.retain(|start| {
        let first = start.split(' ').next().unwrap_or_default();
        grammar.after(&tokens(start, dialect)).skipped > 0 || about(first, dialect).is_err()
    });
    starts
}

#[test]
fn no_statement_is_missing() {
    for dialect in DIALECTS {
        let cases = accepted_cases(dialect);
        assert!(cases.len() > 500, "{dialect:?} has {} cases", cases.len());
        assert_eq!(missing_statements(grammar(dialect), &cases, dialect), [].into(), "{dialect:?}");

        let planted = Grammar::new(rules(dialect).filter(|rule| !rule.contains("] VIEW ")));
        assert!(missing_statements(&planted, &cases, dialect).contains("CREATE VIEW"));
    }
}

/// The names before a parenthesis in a `SELECT` without tables, which can only be functions.
fn called(statement: &str, dialect: Dialect) -> Vec<String> {
    let tokens = tokens(statement, dialect);
    let is = |token: &Token<'_>, word: &str| matches!(token, Token::Word { text, .. } if text.eq_ignore_ascii_case(word));
    if !tokens.first().is_some_and(|first| is(first, "SELECT")) {
        return Vec::new();
    }
    let end = tokens.iter().position(|token| is(token, "FROM")).unwrap_or(tokens.len());
    let names = tokens[..end].windows(3).filter_map(|three| match three {
        [before, Token::Word { text, .. }, Token::Sign("(")]
            if *before != Token::Sign(":")
                && !["AS", "NEW", "WITH", "RECURSIVE"].iter().any(|word| is(before, word)) =>
        {
            Some(text.to_uppercase())
        }
        _ => None,
    });
    names.collect()
}

#[test]
fn no_function_is_missing() {
    // The help omits the functions that remain only for stored expressions.
    let legacy = [
        include_str!("../../../../tests/sql/functions/legacy.script"),
        include_str!("../../../../tests/sql/legacy/aggregates.script"),
        include_str!("../../../../tests/sql/legacy/select.script"),
    ];
    let legacy = legacy.concat().to_uppercase();
    for dialect in DIALECTS {
        let cases = accepted_cases(dialect);
        // The cases declare some functions themselves.
        let own: String =
            cases.iter().filter(|case| case.contains(" FUNCTION ")).cloned().collect();
        let own = own.to_uppercase();
        let listed = functions(dialect).into_iter().map(|function| function.name.to_uppercase());
        let listed: BTreeSet<String> = listed.collect();
        let mut names: BTreeSet<String> =
            cases.iter().flat_map(|case| called(case, dialect)).collect();
        assert!(names.len() > 100, "{names:?}");
        names.retain(|name| {
            !listed.contains(name)
                && !grammar(dialect).keywords.contains(&name[..])
                && !own.contains(&format!(" {name}("))
                && (dialect == Dialect::Postgres || !legacy.contains(&format!("{name}(")))
        });
        assert_eq!(names, [].into(), "{dialect:?}");
    }
}
