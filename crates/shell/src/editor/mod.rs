//! The prompt's line editor, with syntax highlighting, bracket matching, completion and multi-line
//! statements.

mod colours;
mod completion;
mod keywords;

use super::script::Splitter;
pub use completion::Names;
use rustyline::completion::{Completer, Pair};
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{CompletionType, Config, Context, Editor, Helper};
use std::borrow::Cow;

/// Input longer than this is not highlighted, so that a pasted script appears immediately.
const COLOURED_MAX: usize = 20_000;

/// The line editor's helper. It completes words, colours the input, and decides whether a statement
/// is complete.
#[derive(Default)]
pub struct EditorHelper {
    /// The names that can be completed.
    pub names: Names,
}

/// Creates an editor.
///
/// # Errors
/// The terminal cannot be used.
pub fn open() -> rustyline::Result<Editor<EditorHelper, FileHistory>> {
    let config = Config::builder().completion_type(CompletionType::List).build();
    let mut editor = Editor::with_config(config)?;
    editor.set_helper(Some(EditorHelper::default()));
    Ok(editor)
}

impl Helper for EditorHelper {}

impl Hinter for EditorHelper {
    type Hint = String;
}

impl Validator for EditorHelper {
    /// Enter submits the input unless a statement is incomplete, in which case it starts a new
    /// line.
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let input = context.input();
        let mut splitter = Splitter::default();
        input.lines().for_each(|line| drop(splitter.line(line)));
        let is_word = ["help", "exit", "quit"].contains(&input.trim().to_lowercase().as_str());
        Ok(if splitter.is_pending() && !is_word {
            ValidationResult::Incomplete
        } else {
            ValidationResult::Valid(None)
        })
    }
}

impl Highlighter for EditorHelper {
    fn highlight<'l>(&self, line: &'l str, position: usize) -> Cow<'l, str> {
        if line.len() > COLOURED_MAX {
            return Cow::Borrowed(line);
        }
        Cow::Owned(colours::paint(line, position))
    }

    fn highlight_char(&self, line: &str, _: usize, _: CmdKind) -> bool {
        line.len() <= COLOURED_MAX
    }
}

impl Completer for EditorHelper {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        position: usize,
        context: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        completion::complete(&self.names, line, position, context)
    }
}
