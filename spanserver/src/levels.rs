//! The levels that determine what a server reads and writes (E1, E2). A level is a number that
//! identifies a set of encodings; see `proto::level`.
//!
//! ```text
//!   commands in logs  ≤  universe  ≤  folder  ≤  program
//!                                       └ rises before the universe: older programs refuse it (E4)
//! ```
//! At startup, a server knows only that the universe level is at most the folder level. Requests
//! that need a level above the folder's are refused. Other requests may have to be retried until
//! the server learns the universe level.

use crate::plants;
use proto::codec::CodecError;
use proto::level::{Encoded, NEWEST, OLDEST, may_write};
use proto::operation::Operation;
use proto::plant::has_fault;
use proto::staging::Logged;
use proto::{Command, Error};

/// The levels of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Levels {
    /// The newest level that the program can read. It differs from [`NEWEST`] only in upgrade tests.
    pub program: u32,
    /// The level that is recorded in the data folder.
    pub folder: u32,
    /// The universe level, as far as the server knows. Data may be written up to this level (E2).
    pub universe: u32,
    /// The level of [`Command::Retain`], which is [`OLDEST`] in production. Simulated upgrades set a newer
    /// level, because they need a command that an older program cannot read.
    pub retain: u32,
}

impl Default for Levels {
    fn default() -> Levels {
        Levels { program: NEWEST, folder: OLDEST, universe: OLDEST, retain: OLDEST }
    }
}

impl Levels {
    /// The level that a command requires.
    pub(crate) fn of(&self, logged: &Logged) -> u32 {
        match logged {
            Logged::Command(Command::Retain(_)) => self.retain,
            Logged::Command(command) => command.level(),
            Logged::Step(_) => OLDEST,
        }
    }

    /// Checks that the universe level allows the commands that a request will produce (E2).
    /// Checking the request is enough: a command takes its data from the request, so it never needs
    /// a newer level.
    ///
    /// # Errors
    /// `FailedPrecondition` if the universe level is too low. `ResourceExhausted` if the universe
    /// may already be at the required level, but the server does not know that yet.
    pub(crate) fn check(&self, operation: &Operation) -> Result<(), Error> {
        let retains = matches!(operation, Operation::Retain(_) | Operation::Collect);
        let needs = if retains { self.retain } else { OLDEST };
        if has_fault(plants::LEVEL_IGNORED) && needs <= self.program {
            return Ok(());
        }
        match may_write(needs, self.universe) {
            Err(_) if needs <= self.folder => Err(Error::ResourceExhausted(format!(
                "this needs level {needs}, and the server does not know the universe's level yet; try again"
            ))),
            allowed => allowed,
        }
    }

    /// Decodes a command from a log.
    ///
    /// # Errors
    /// `CodecError` if decoding fails, or if the command needs a newer level than the program
    /// supports (E5).
    pub(crate) fn decode(&self, bytes: &[u8]) -> Result<Logged, CodecError> {
        let command = Logged::decode(bytes)?;
        let needs = self.of(&command);
        let reads = self.program;
        if needs > reads { Err(CodecError::Level { needs, reads }) } else { Ok(command) }
    }
}
