//! R5: a pinned snapshot stays readable, even if its keys move or a leader changes.
//!
//! Other checkers cover read results. This one covers reads that were rejected.

use crate::history::Violation;
use truetime::Timestamp;

/// A read of a pinned snapshot that the server rejected because the snapshot was too old.
#[derive(Clone, Copy, Debug)]
pub struct Refused {
    /// The snapshot timestamp.
    pub at: Timestamp,
    /// The time at which the pin expires.
    pub until: Timestamp,
    /// The absolute time at which the client got the answer, in nanoseconds.
    pub heard_ns: u64,
}

/// Checks that no read of a pinned snapshot was rejected before the pin expired.
///
/// # Errors
/// The violation, if there is one.
pub fn check(refused: &[Refused]) -> Result<(), Violation> {
    match refused.iter().find(|read| read.heard_ns / 1_000 <= read.until.micros()) {
        None => Ok(()),
        Some(Refused { at, until, heard_ns }) => {
            let heard = Timestamp::from_micros(heard_ns / 1_000);
            let message = format!("{at} is pinned until {until}, but refused at {heard}");
            Err(Violation::new("pins", "R5", message))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catches_what_was_refused_too_early() {
        let at = Timestamp::from_micros(5);
        let until = Timestamp::from_micros(90);
        let refused = |heard_ns| check(&[Refused { at, until, heard_ns }]);
        assert!(refused(91_000).is_ok(), "the pin had expired");
        assert_eq!(refused(89_000).unwrap_err().checker, "pins");
        assert!(check(&[]).is_ok());
    }
}
