//! Splits the lines of a script or a prompt into statements and shell commands.

use sql::catalog::Dialect;
use sql::{Part, PartKind, Scanner, parts};

/// A statement or a shell command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// The statement without its semicolon, or the command with its backslash.
    pub text: String,
    /// The line number on which the piece starts, counting from 1.
    pub line: u64,
    /// The unterminated statement before this command, such as `SELECT 1` in `SELECT 1 \g`. The
    /// command runs the statement, or opens it in an editor.
    pub statement: Option<String>,
}

/// The commands that can follow a statement without a semicolon. `\e` opens it in an editor, and
/// the other commands run it.
const TAILS: [&str; 5] = ["\\g", "\\gx", "\\G", "\\watch", "\\e"];

impl Piece {
    /// Creates a piece for one statement.
    pub fn of(statement: &str) -> Piece {
        Piece { text: statement.into(), line: 1, statement: None }
    }

    /// Whether the piece is a shell command such as `\d`.
    pub fn is_command(&self) -> bool {
        is_command(&self.text)
    }
}

fn is_command(text: &str) -> bool {
    matches!(text.as_bytes(), [b'\\', ..] | [b'.', b'a'..=b'z', ..])
}

/// Collects lines until statements are complete.
///
/// A line that starts with a backslash, or with a dot and a letter, is a command. Within an
/// incomplete statement, only the commands in `TAILS` are recognised, and they end the statement. A
/// statement also ends at a semicolon outside strings, quoted names and comments. Each line is
/// scanned once, so the running time is linear in the length of the script.
#[derive(Debug, Default)]
pub struct Splitter {
    /// Text without a terminating semicolon.
    pending: String,
    /// The line on which `pending` begins.
    pending_line: u64,
    /// The scanner's state after the last byte of `pending`.
    scanner: Scanner,
    /// The dialect of the next statement.
    pub dialect: Dialect,
    lines: u64,
}

impl Splitter {
    /// Adds a line (without its line ending), and returns the pieces that it completes.
    pub fn line(&mut self, line: &str) -> Vec<Piece> {
        self.lines += 1;
        if !self.is_pending() {
            self.clear();
            self.pending_line = self.lines;
            if is_command(line.trim_start()) {
                return vec![command(line, self.lines, None)];
            }
        }
        if let Some(at) = self.tail(line) {
            let mut pieces = self.add(&line[..at]);
            // MySQL's habit `;\G` runs the statement once.
            let last = self.end().or_else(|| pieces.pop_if(|_| line[at..].starts_with("\\G")));
            let statement = last.map(|piece| piece.text);
            pieces.push(command(&line[at..], self.lines, statement));
            return pieces;
        }
        self.add(line)
    }

    /// Adds a line, or the part of it before a command.
    fn add(&mut self, line: &str) -> Vec<Piece> {
        let scanned = self.pending.len();
        self.pending.push_str(line);
        self.pending.push('\n');
        self.cut(scanned)
    }

    /// Returns the position of a command such as `\g` that follows a statement.
    fn tail(&self, line: &str) -> Option<usize> {
        let at = line.rfind('\\')?;
        let word = line[at..].split_whitespace().next()?;
        if !TAILS.contains(&word.trim_end_matches(';')) {
            return None;
        }
        let is_comment = |part: &Part| part.kind == PartKind::Comment && part.range.contains(&at);
        if parts(line).iter().any(is_comment) {
            return None;
        }
        let mut scanner = self.scanner.clone();
        let mut from = 0;
        while let Some(semicolon) = scanner.semicolon(&line[..at], from) {
            from = semicolon.at + 1;
        }
        (!scanner.is_quoting()).then_some(at)
    }

    /// Returns the last statement, if it has no semicolon.
    pub fn end(&mut self) -> Option<Piece> {
        let last = self.scanner.has_words().then(|| piece(self.pending_line, &self.pending));
        self.clear();
        last
    }

    /// Whether a statement or a comment is incomplete.
    pub fn is_pending(&self) -> bool {
        self.scanner.is_open()
    }

    /// The incomplete statement.
    pub fn pending(&self) -> &str {
        if self.is_pending() { &self.pending } else { "" }
    }

    /// The character that has opened a quote or a comment which is still open.
    pub fn open_quote(&self) -> Option<char> {
        self.scanner.open_quote()
    }

    /// Discards the pending text.
    pub fn clear(&mut self) {
        self.pending.clear();
        self.scanner = Scanner::of(self.dialect);
    }

    /// Removes the complete statements from `pending`, and returns them. The first `scanned` bytes
    /// have already been scanned, and no statement ends in them.
    fn cut(&mut self, scanned: usize) -> Vec<Piece> {
        let mut pieces = Vec::new();
        let mut start = 0;
        let mut from = scanned;
        while let Some(semicolon) = self.scanner.semicolon(&self.pending, from) {
            let text = &self.pending[start..semicolon.at];
            if semicolon.ends_statement {
                pieces.push(piece(self.pending_line, text));
            }
            self.pending_line += line_ends(text);
            from = semicolon.at + 1;
            start = from;
        }
        self.pending.drain(..start);
        pieces
    }
}

/// Creates a piece without the comments before the statement, so that its line number points to the
/// first word of the statement.
fn piece(first_line: u64, sql: &str) -> Piece {
    let bare = after_comments(sql);
    let line = first_line + line_ends(&sql[..sql.len() - bare.len()]);
    Piece { text: bare.trim_end().into(), line, statement: None }
}

fn command(text: &str, line: u64, statement: Option<String>) -> Piece {
    Piece { text: text.trim().into(), line, statement }
}

fn line_ends(text: &str) -> u64 {
    text.bytes().filter(|byte| *byte == b'\n').count() as u64
}

/// The text after leading comments and blanks.
fn after_comments(sql: &str) -> &str {
    let mut rest = sql.trim_start();
    loop {
        let end = if rest.starts_with("--") || rest.starts_with('#') {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").map_or(rest.len(), |at| at + 2)
        } else {
            return rest;
        };
        rest = rest[end..].trim_start();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(script: &str) -> Vec<(u64, String)> {
        let mut splitter = Splitter::default();
        let mut found: Vec<Piece> = script.lines().flat_map(|line| splitter.line(line)).collect();
        found.extend(splitter.end());
        found.into_iter().map(|piece| (piece.line, piece.text)).collect()
    }

    fn expect(script: &str, expected: &[(u64, &str)]) {
        let expected: Vec<(u64, String)> =
            expected.iter().map(|(n, s)| (*n, (*s).into())).collect();
        assert_eq!(pieces(script), expected, "{script}");
    }

    #[test]
    fn statements_end_at_semicolons_and_commands_at_line_ends() {
        expect("SELECT 1;", &[(1, "SELECT 1")]);
        expect("SELECT 1 ; SELECT\n2", &[(1, "SELECT 1"), (1, "SELECT\n2")]);
        expect(
            "SELECT 1;\n\\set one\n  \\d t  \n",
            &[(1, "SELECT 1"), (2, "\\set one"), (3, "\\d t")],
        );
        expect("SELECT ';\n\\d';", &[(1, "SELECT ';\n\\d'")]);
        expect("", &[]);
        expect(";;\n;", &[]);
    }

    #[test]
    fn a_command_can_follow_its_statement() {
        let mut splitter = Splitter::default();
        assert_eq!(splitter.line("SELECT '\\g'"), []);
        let found = splitter.line("  AS x \\g out.csv");
        let expected = command("\\g out.csv", 2, Some("SELECT '\\g'\n  AS x".into()));
        assert_eq!(found, [expected]);
        splitter.line("SELECT 2");
        assert_eq!(splitter.line("\\gx"), [command("\\gx", 4, Some("SELECT 2".into()))]);
        assert_eq!(
            Splitter::default().line("SELECT 2;\\G"),
            [command("\\G", 1, Some("SELECT 2".into()))]
        );
        let found = splitter.line("SELECT 1; \\watch 2;");
        assert_eq!(found[0].text, "SELECT 1");
        assert_eq!(found[1], command("\\watch 2;", 5, None));
        for text in ["SELECT '\\d \\g'", "SELECT 1 -- \\g", "SELECT r'x' \\other"] {
            assert_eq!(Splitter::default().line(text), [], "{text}");
        }
    }

    #[test]
    fn comments_belong_to_no_statement() {
        expect("-- one; two\n\nSELECT 1;\n-- end", &[(3, "SELECT 1")]);
        expect("-- one\n\\set a\nSELECT 1", &[(2, "\\set a"), (3, "SELECT 1")]);
        expect("/* a;\n\\b\n*/ SELECT 1; # c;\nSELECT 2;", &[(3, "SELECT 1"), (4, "SELECT 2")]);
        expect("SELECT 1 -- why;\n;", &[(1, "SELECT 1 -- why;")]);
    }

    #[test]
    fn knows_whether_more_is_wanted() {
        let mut splitter = Splitter::default();
        for (line, pending) in [
            ("-- comment", false),
            ("SELECT", true),
            ("1; /* open", true),
            ("still;", true),
            ("*/", false),
            ("'a;", true),
            ("';", false),
        ] {
            splitter.line(line);
            assert_eq!(splitter.is_pending(), pending, "{line}");
        }
    }

    /// This test would take minutes if the pending lines were scanned again for each new line.
    #[test]
    fn a_statement_may_have_very_many_lines() {
        let rows = "(1, 'one;'),\n".repeat(200_000);
        let found = pieces(&format!("INSERT INTO t VALUES\n{rows}(2, 'two');\nSELECT 1;"));
        assert_eq!(found.len(), 2);
        assert_eq!(found[1], (200_003, "SELECT 1".into()));
    }

    #[test]
    fn lines_are_counted_across_cuts() {
        expect("a;b;\nc\n;\n\nd", &[(1, "a"), (1, "b"), (2, "c"), (5, "d")]);
    }
}
