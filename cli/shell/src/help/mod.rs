//! The shell's help on SQL: the topics of `\h`, the grammar in them, and the functions.

mod grammar;
#[cfg(test)]
mod tests;

pub use grammar::{Grammar, Symbol, Token};
use sql::catalog::Dialect;
use sql::{PartKind, parts_in};
use std::sync::LazyLock;

/// The width of the list of topics.
const WIDTH: usize = 80;

/// Each topic's names, and its text. In a file, a topic has a line with `#` and its names, a
/// description, indented rules, and an example.
fn topics(dialect: Dialect) -> impl Iterator<Item = (Vec<&'static str>, &'static str)> {
    let own = match dialect {
        Dialect::GoogleSql => include_str!("googlesql.txt"),
        Dialect::Postgres => include_str!("postgres.txt"),
    };
    let topics = [own, include_str!("shared.txt")].into_iter().flat_map(|file| file.split("\n# "));
    let topics = topics.filter_map(|topic| topic.trim_start_matches("# ").split_once('\n'));
    topics.map(|(names, text)| (names.split(", ").collect(), text.trim_end()))
}

/// The rules of all topics. A rule begins behind two spaces, and continues behind more.
fn rules(dialect: Dialect) -> impl Iterator<Item = &'static str> {
    topics(dialect).flat_map(|(_, text)| {
        let blocks = text.split("\n\n").filter(|block| block.starts_with("  "));
        blocks.flat_map(|block| {
            let breaks = block.match_indices('\n').map(|(at, _)| at);
            let ends = breaks.filter(|at| !block[*at..].starts_with("\n   ")).chain([block.len()]);
            ends.scan(0, |start, end| Some(block[std::mem::replace(start, end)..end].trim()))
        })
    })
}

pub fn grammar(dialect: Dialect) -> &'static Grammar {
    static GOOGLE_SQL: LazyLock<Grammar> =
        LazyLock::new(|| Grammar::new(rules(Dialect::GoogleSql)));
    static POSTGRES: LazyLock<Grammar> = LazyLock::new(|| Grammar::new(rules(Dialect::Postgres)));
    match dialect {
        Dialect::GoogleSql => &GOOGLE_SQL,
        Dialect::Postgres => &POSTGRES,
    }
}

/// Whether a word needs quotes to be a name.
pub fn is_reserved(word: &str, dialect: Dialect) -> bool {
    let word = word.to_ascii_lowercase();
    word.is_ascii() && dialect.quoted(&word) != word
}

/// The tokens of the last statement in a text, without comments and hints.
pub fn tokens(text: &str, dialect: Dialect) -> Vec<Token<'_>> {
    let (mut tokens, mut is_in_hint) = (Vec::new(), false);
    for part in parts_in(text, dialect) {
        let text = &text[part.range];
        let token = match part.kind {
            PartKind::Comment => continue,
            PartKind::Word => Token::Word { text, is_reserved: is_reserved(text, dialect) },
            PartKind::String if dialect == Dialect::GoogleSql || !text.starts_with('"') => {
                Token::Text
            }
            PartKind::String | PartKind::QuotedName => Token::Name,
            PartKind::Number => Token::Number,
            PartKind::Sign => Token::Sign(text),
        };
        // The number of earlier tokens to merge with this one, and the merged token.
        let (joined, token) = match (&tokens[..], token) {
            (_, Token::Sign("}")) if is_in_hint => {
                is_in_hint = false;
                continue;
            }
            _ if is_in_hint => continue,
            ([.., Token::Sign("@")], Token::Sign("{")) => {
                is_in_hint = true;
                (1, None)
            }
            (all, Token::Sign(";")) => (all.len(), None),
            ([.., Token::Sign("|")], Token::Sign(">")) => (1, Some(Token::Sign("|>"))),
            ([.., _, Token::Sign(".")], Token::Word { .. }) => (2, Some(Token::Name)),
            ([.., _, Token::Sign(".")], last) => (2, Some(last)),
            (_, token) => (0, Some(token)),
        };
        tokens.truncate(tokens.len() - joined);
        tokens.extend(token);
    }
    tokens
}

/// A function, as `\df` shows it.
pub struct Function {
    pub name: &'static str,
    /// The name with its arguments.
    pub call: String,
    pub types: String,
    pub returns_rows: bool,
    /// A description of the result. `None` in PostgreSQL's dialect, which has its own manual.
    pub result: Option<&'static str>,
}

pub fn functions(dialect: Dialect) -> Vec<Function> {
    let of_postgres = |(name, types): (&'static str, Vec<String>)| Function {
        name,
        call: name.to_owned(),
        types: types.join("; "),
        returns_rows: sql::postgres::returns_rows(name),
        result: None,
    };
    match dialect {
        Dialect::GoogleSql => google_functions(),
        Dialect::Postgres => sql::postgres::functions().into_iter().map(of_postgres).collect(),
    }
}

/// The functions of the reference, those of other pages, and the one table function.
fn google_functions() -> Vec<Function> {
    let function = |name, arguments: &str, types: String, result| Function {
        name,
        call: format!("{name}({arguments})"),
        types,
        returns_rows: false,
        result: Some(result),
    };
    let listed = sql::declarations::listed().iter().copied().map(|listed| {
        function(
            listed.name,
            listed.help().arguments,
            listed.types().join("; "),
            listed.help().summary,
        )
    });
    let others = sql::declarations::all().filter_map(|declared| {
        let usage = declared.usage?;
        Some(function(declared.name, usage.arguments, declared.types().join("; "), usage.summary))
    });
    let series =
        function("GENERATE_SERIES", "start, end[, step]", String::new(), "a row for each value");
    let usual = USUAL.iter().flat_map(|(names, arguments, result)| {
        names.split(' ').map(|name| function(name, arguments, String::new(), result))
    });
    listed.chain(others).chain(usual).chain([Function { returns_rows: true, ..series }]).collect()
}

/// Functions of other databases, which have no declaration, so that a schema may have their names.
#[rustfmt::skip]
const USUAL: &[(&str, &str, &str)] = &[
    ("YEAR QUARTER MONTH DAY HOUR MINUTE SECOND DAYOFYEAR ISODOW ISOYEAR EPOCH", "time", "that part, as EXTRACT gives it"),
    ("WEEKOFYEAR", "time", "the week of ISO 8601"),
    ("DAYNAME MONTHNAME", "time", "the English name"),
    ("LAST_DAY", "date", "the last day of the month"),
    ("DATEDIFF", "'unit', start, end", "the number of units that begin between two times"),
    ("STRFTIME", "time, format", "the time in a format such as '%d.%m.%Y'"),
    ("STRPTIME", "text, format", "the time that a text has in a format"),
    ("ARG_MAX ARG_MIN", "value, key", "the value of a row with the extreme key"),
    ("COUNT_IF", "condition", "the number of rows in which it is true"),
    ("LEN", "value", "the length of a text or an array"),
    ("CURRENT_USER", "", "the name of the role or the user"),
];

/// The names of all topics.
pub fn names(dialect: Dialect) -> impl Iterator<Item = &'static str> {
    topics(dialect).flat_map(|(names, _)| names)
}

/// Explains the statements that begin with some words. Without words, lists all statements.
///
/// # Errors
/// No statement begins with them.
pub fn about(words: &str, dialect: Dialect) -> Result<String, String> {
    let words = words.split_whitespace().collect::<Vec<&str>>().join(" ").to_uppercase();
    if words.is_empty() {
        return Ok(format!(
            "{}\n\n\\h SELECT explains one; \\? lists the shell's commands.",
            list(names(dialect))
        ));
    }
    let begins = |long: &str, short: &str| format!("{long} ").starts_with(&format!("{short} "));
    let with = |is_meant: &dyn Fn(&str) -> bool| -> Vec<(Vec<&str>, &str)> {
        topics(dialect).filter(|(names, _)| names.iter().any(|name| is_meant(name))).collect()
    };
    let tries = [
        with(&|name| name == words),
        with(&|name| begins(name, &words)),
        with(&|name| begins(&words, name)),
    ];
    match tries.iter().find(|found| !found.is_empty()).map(Vec::as_slice) {
        Some([(_, text)]) => Ok((*text).to_owned()),
        Some(several) => Ok(list(
            several
                .iter()
                .flat_map(|(names, _)| names)
                .copied()
                .filter(|name| begins(name, &words) || begins(&words, name)),
        )),
        None => Err(format!(
            "no statement begins with {words}\nHint: \\h lists the statements, and \\df {words} finds functions"
        )),
    }
}

/// Arranges names in columns.
fn list<'n>(names: impl Iterator<Item = &'n str>) -> String {
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    let width = names.iter().map(|name| name.len() + 2).max().unwrap_or(WIDTH);
    let line = |names: &[&str]| {
        names.iter().map(|name| format!("{name:width$}")).collect::<String>().trim_end().to_owned()
    };
    names.chunks(WIDTH / width).map(line).collect::<Vec<String>>().join("\n")
}
