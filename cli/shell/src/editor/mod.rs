//! The prompt's line editor, with syntax highlighting, bracket matching and completion.

mod colours;
mod completion;

pub use completion::Names;
use rustyline::completion::{Completer, Pair};
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Context, Editor, Helper};
use std::borrow::Cow;

/// Input longer than this is not highlighted, so that a pasted script appears immediately.
const COLOURED_MAX: usize = 20_000;

/// The line editor's helper. It completes words and colours the input.
#[derive(Default)]
pub struct EditorHelper {
    /// The names that can be completed.
    pub names: Names,
    /// The earlier lines of the statement.
    pub above: String,
    /// Whether the line begins inside a quote or a comment.
    pub is_quoted: bool,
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

impl Validator for EditorHelper {}

impl Highlighter for EditorHelper {
    fn highlight<'l>(&self, line: &'l str, position: usize) -> Cow<'l, str> {
        if line.len() > COLOURED_MAX || self.is_quoted {
            return Cow::Borrowed(line);
        }
        Cow::Owned(colours::paint(line, position, &self.names))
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
        let offset = self.above.len();
        let whole = format!("{}{line}", self.above);
        let (start, pairs) = completion::complete(&self.names, &whole, offset + position, context)?;
        Ok((start.saturating_sub(offset), pairs))
    }
}
