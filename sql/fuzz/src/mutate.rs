//! Mutates statements. The results range from almost valid SQL to nonsense.
//!
//! A statement is represented as a list of tokens, each with its leading whitespace. A mutation can
//! remove, move or replace tokens. A failing statement is also [simplified](shorter) token by
//! token.

use super::examples::STATEMENTS;
use super::random::Random;
use sql::declarations::listed;
use sql::parts;
use std::sync::LazyLock;

/// A tokenized statement.
pub type Text = Vec<String>;

/// The example calls and example statements, as tokens. Each statement is listed several times,
/// because there are fewer statements than functions.
static EXAMPLES: LazyLock<Vec<Text>> = LazyLock::new(|| {
    let calls = listed().iter().copied().map(|function| {
        let source = match function.help().group.name() {
            "aggregates" | "windows" => " FROM UNNEST([1, 2, 3]) AS x",
            _ => "",
        };
        tokens(&format!("SELECT {}{source}", function.help().example))
    });
    let statements = STATEMENTS.iter().flat_map(|statement| vec![tokens(statement); 5]);
    calls.chain(statements).collect()
});

/// Numbers at the limits of their types, and malformed numbers.
const NUMBERS: [&str; 16] = [
    "0",
    "-1",
    "9223372036854775807",
    "9223372036854775808",
    "-9223372036854775808",
    "18446744073709551616",
    "2147483648",
    "1e308",
    "1e999",
    "5e-324",
    "0x",
    "0xffffffffffffffffff",
    "1.",
    "1..2",
    "99999999999999999999999999999999999999999999999999",
    "NULL",
];

/// Fragments that may confuse the parser: quotes, brackets, comments, invisible characters, text
/// direction marks, and words that are special in some SQL dialect.
static ODDITIES: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let signs = r#"' " ` ''' """ r' b' \ /* */ -- # ; ;; @ @@ @p @none $1 ? : :: => -> { } [ ] ( ) () <<
        ! % ^ |> .. * @{a=b} STRUCT< ARRAY< X'zz'"#;
    let characters = "\0 \u{1} \u{1b}[31m \u{7f} \u{85} \u{a0} \u{301} \u{202e} \u{2028} \u{feff} \
        \u{ffff} \u{10ffff} é 日本 👩‍👩‍👧 İ ß";
    let words = "DISTINCT LATERAL PIVOT RECURSIVE COLLATE ROLLUP NATURAL ILIKE INTERVAL OVER FILTER \
        WITHIN QUALIFY WINDOW VALUES TABLE DEFAULT ANY";
    let all = [signs, characters, words];
    all.iter().flat_map(|list| list.split([' ', '\n'])).filter(|part| !part.is_empty()).collect()
});

/// Prefix and suffix pairs that nest a token one level deeper.
const NESTS: [(&str, &str); 14] = [
    ("(", ")"),
    ("[", "]"),
    ("NOT ", ""),
    ("- ", ""),
    ("~", ""),
    ("1 + ", ""),
    ("", " OR true"),
    ("CASE WHEN true THEN ", " END"),
    ("(SELECT ", ")"),
    ("ARRAY(SELECT ", ")"),
    ("ABS(", ")"),
    ("IF(true, ", ", 1)"),
    ("STRUCT(", ")"),
    ("SELECT * FROM (", ")"),
];

/// Splits a string into tokens. Concatenating the tokens reproduces the string.
pub fn tokens(text: &str) -> Text {
    let mut end = 0;
    let mut tokens: Text = parts(text)
        .into_iter()
        .map(|part| text[std::mem::replace(&mut end, part.range.end)..part.range.end].to_owned())
        .collect();
    tokens.extend((end < text.len()).then(|| text[end..].to_owned()));
    tokens
}

/// Generates a statement by applying up to four mutations to an example.
pub fn text(random: &mut Random) -> Text {
    let mut text = random.pick(&EXAMPLES).clone();
    for _ in 0..*random.pick(&[0, 1, 1, 1, 2, 2, 3, 4]) {
        if !text.is_empty() {
            change(&mut text, random);
        }
    }
    text
}

fn change(text: &mut Text, random: &mut Random) {
    let at = random.below(text.len());
    match random.below(13) {
        0 => drop(text.remove(at)),
        1 => text.insert(at, text[at].clone()),
        2 => {
            let other = random.below(text.len());
            text.swap(at, other);
        }
        3..=5 => text[at] = similar(&text[at], random),
        6 => text[at] = any(random),
        7 => text[at] = format!(" {}", random.pick(&NUMBERS)),
        8 => text.insert(at, format!(" {} ", random.pick(&ODDITIES))),
        9 => text[at] = (*random.pick(&ODDITIES)).to_owned(),
        10 => {
            let other: &Text = random.pick(&EXAMPLES);
            let from = random.below(other.len());
            let end = other.len().min(from + 1 + random.below(8));
            drop(text.splice(at..at, other[from..end].iter().cloned()));
        }
        11 => {
            let (before, behind) = random.pick(&NESTS);
            let depth = *random.pick(&[2, 20, 200, 3_000]);
            text[at] = format!(" {}{}{}", before.repeat(depth), text[at], behind.repeat(depth));
        }
        _ => {
            let length = *random.pick(&[100, 1_000, 100_000]);
            let name = random.pick(&["a", "é", "'", "9", "x.", "''"]).repeat(length);
            text[at] = format!(" {name}");
        }
    }
}

fn any(random: &mut Random) -> String {
    let example: &Text = random.pick(&EXAMPLES);
    random.pick(example).clone()
}

/// Picks another token of the same class, judged by how it begins: a word for a word, a number for
/// a number.
fn similar(token: &str, random: &mut Random) -> String {
    let first = |token: &str| match token.trim_start().chars().next() {
        Some(digit) if digit.is_ascii_digit() => '0',
        Some(letter) if letter.is_alphanumeric() => 'a',
        other => other.unwrap_or(' '),
    };
    let mut drawn = any(random);
    for _ in 0..20 {
        if first(&drawn) == first(token) {
            break;
        }
        drawn = any(random);
    }
    drawn
}

/// Returns shorter variants of `text`: first those with many tokens removed, then those with a
/// single token removed, and finally those with one token shortened.
pub fn shorter(text: &[String]) -> Vec<Text> {
    let mut all = Vec::new();
    let mut size = text.len().div_ceil(2);
    while size > 0 {
        for from in (0..text.len()).step_by(size) {
            let mut less = text.to_vec();
            less.drain(from..text.len().min(from + size));
            all.push(less);
        }
        size /= 2;
    }
    for (index, token) in text.iter().enumerate() {
        let half = token.len() / 2;
        let half = (half..token.len()).find(|at| token.is_char_boundary(*at)).unwrap_or(0);
        for part in [&token[..half], &token[half..]] {
            if part.len() < token.len() && !part.is_empty() {
                let mut less = text.to_vec();
                less[index] = part.to_owned();
                all.push(less);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_the_whole_text() {
        for text in STATEMENTS.iter().chain(&["", " ", "a  ", "'open", "é`"]) {
            assert_eq!(tokens(text).concat(), *text);
        }
    }

    #[test]
    fn simplifying_ends_at_the_part_that_matters() {
        let mut text = tokens("SELECT a, 'xxxxyxxxx' FROM t WHERE b = 5");
        while let Some(less) = shorter(&text).into_iter().find(|less| less.concat().contains('y')) {
            text = less;
        }
        assert_eq!(text.concat(), "y");
    }

    #[test]
    fn a_seed_always_gives_the_same_texts() {
        let texts = |seed| {
            let mut random = Random::new(seed);
            (0..50).map(|_| text(&mut random).concat()).collect::<Vec<_>>()
        };
        assert_eq!(texts(1), texts(1));
        assert_ne!(texts(1), texts(2));
    }
}
