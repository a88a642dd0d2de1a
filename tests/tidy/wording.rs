//! Rules for the wording of messages.

use anyhow::Result;

use super::{crates, is_test_module, names, read, report, sources, without_tests};

/// Words that refer to people. Messages should name the client, the node or the transaction
/// instead.
const PEOPLE: &[&str] =
    &["whoever", "nobody", "somebody", "everybody", "anybody", "someone", "everyone", "anyone"];

/// Exceptions to the message rules. Each lists a file, the words allowed in it, and the reason.
const KEPT: &[(&str, &str, &str)] = &[
    ("cli/check/src/history.rs", "X7/X8", "a verdict names the broken promise"),
    ("paxos/src/configuration.rs", "nobody", "golden scripts contain it"),
    ("truetime/src/key.rs", "everybody", "the public key is part of the protocol"),
];

#[test]
fn messages_are_plain() -> Result<()> {
    let mut findings = Vec::new();
    for name in crates()? {
        for path in sources(&format!("{name}/src"))? {
            if !is_test_module(&path) {
                findings.extend(check_messages(&path, &read(&path)?));
            }
        }
    }
    report(findings)
}

/// Finds words for people, such as "nobody", and rule numbers in string literals. Skips the test
/// module.
fn check_messages(path: &str, text: &str) -> Vec<String> {
    let text = without_tests(text);
    let mut findings = Vec::new();
    for (start, literal) in literals(text) {
        let lower_case = literal.to_lowercase();
        let people = PEOPLE.iter().copied().filter(|word| names(&lower_case, word));
        let in_brackets = literal.split('(').skip(1).filter_map(|rest| rest.split(')').next());
        let rules = in_brackets.filter(|text| text.split([',', '/']).all(is_rule));
        for words in people.chain(rules) {
            if !KEPT.iter().any(|row| (row.0, row.1) == (path, words)) {
                let line = text[..start].matches('\n').count() + 1;
                findings.push(format!("{path}:{line}: `{words}` in a message"));
            }
        }
    }
    findings
}

/// Whether `text` is a rule number, such as `X2`.
fn is_rule(text: &str) -> bool {
    let text = text.trim();
    let digits = text.trim_start_matches(|c: char| c.is_ascii_uppercase());
    text.len() == digits.len() + 1
        && (1..=2).contains(&digits.len())
        && digits.chars().all(|c| c.is_ascii_digit())
}

/// Returns the string literals in source code, each with its offset. Skips line comments.
fn literals(text: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(next) = text[at..].find(['"', '\'', '/']) {
        at += next;
        let rest = &text[at..];
        at += if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("'\"'") {
            3
        } else if rest.starts_with("'\\") {
            4 // an escaped character has at least 4 bytes, for example `'\''`
        } else if let Some(string) = rest.strip_prefix('"') {
            let length = length_of_string(&text[..at], string);
            found.push((at, &string[..length]));
            length + 2
        } else {
            1
        };
    }
    found
}

/// Returns the length of a string up to its closing quote. `before` is the preceding text, which
/// shows whether the string is raw.
fn length_of_string(before: &str, string: &str) -> usize {
    let prefix = before.trim_end_matches('#');
    let end = if prefix.ends_with('r') {
        string.find(&format!("\"{}", &before[prefix.len()..]))
    } else {
        let mut escaped = false;
        string.find(|character: char| {
            let closes = character == '"' && !escaped;
            escaped = character == '\\' && !escaped;
            closes
        })
    };
    end.expect("a string of a source that compiles is closed")
}

#[test]
fn message_rule_fires() {
    let text = r##"
        // "nobody" in a comment, '"'
        let nobody = ['"', '\'', '\\', 'x'];
        let a = "Whoever \"asks\"";
        let b = r#"a "raw" string \"#; let c = r"\"; // "nobody"
        let d = "the lock is gone (X2), and (T1, L13) too
                 for somebody";
        let e = "(X2 is not alone), (UTF8), (X123), (3), (), nobody_here";
        #[cfg(test)]
        mod tests { const A: &str = "nobody"; }
    "##;
    let found = check_messages("f.rs", text);
    assert_eq!(
        found,
        [
            "f.rs:4: `whoever` in a message",
            "f.rs:6: `somebody` in a message",
            "f.rs:6: `X2` in a message",
            "f.rs:6: `T1, L13` in a message",
        ]
    );
    let kept = "f.write_str(\"nobody\")";
    assert_eq!(check_messages("paxos/src/configuration.rs", kept), [""; 0]);
    assert_eq!(check_messages("paxos/src/ballot.rs", kept).len(), 1);
}
