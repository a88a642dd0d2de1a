//! Exit codes and the messages that go with them.

use std::fmt;
use std::io;
use std::process::ExitCode;

/// Why a command stops early.
#[derive(Debug)]
pub enum Exit {
    /// Code 1: a statement or an operation failed. The message is empty if it was already printed.
    Failed(String),
    /// Code 2: the command line is wrong.
    Usage(String),
    /// Code 74: a disk is full or has failed.
    Disk(String),
    /// Code 130: Ctrl-C. The message says how much work was completed, and may be empty.
    Interrupted(String),
}

impl Exit {
    /// Creates an error for a failed operation, with the given message.
    pub fn failed(message: impl fmt::Display) -> Exit {
        Exit::Failed(message.to_string())
    }

    /// Prints the message to standard error and returns the exit code.
    pub fn report(self) -> ExitCode {
        ExitCode::from(self.print())
    }

    /// Like [`report`](Self::report), but returns the code as a number.
    pub fn print(self) -> u8 {
        if !self.message().is_empty() {
            eprintln!("meridian: {}", self.message());
        }
        match self {
            Exit::Failed(_) => 1,
            Exit::Usage(_) => 2,
            Exit::Disk(_) => 74,
            Exit::Interrupted(_) => 130,
        }
    }

    /// The message, which may be empty.
    pub fn message(&self) -> &str {
        let (Exit::Failed(text) | Exit::Usage(text) | Exit::Disk(text) | Exit::Interrupted(text)) =
            self;
        text
    }
}

/// Converts an error that occurred while writing output. `BrokenPipe` means that the program
/// reading the output has exited.
impl From<io::Error> for Exit {
    fn from(error: io::Error) -> Exit {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Exit::failed("output closed (broken pipe)"),
            _ => Exit::failed(error),
        }
    }
}
