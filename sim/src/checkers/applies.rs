//! E2, E6: every replica can read all chosen commands, even while old and new versions run side by
//! side. A replica stops applying its log when it reaches a command that it cannot read.

use crate::history::Violation;

/// Checks that a replica is still applying its log. If it has stopped, `stopped` holds the reason.
///
/// # Errors
/// The violation, if there is one.
pub fn check(stopped: Option<String>) -> Result<(), Violation> {
    stopped.map_or(Ok(()), |why| Err(Violation::new("applies", "E2", why)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catches_a_replica_that_has_stopped() {
        assert_eq!(check(None), Ok(()));
        let violation =
            check(Some("the replica of g1 on n2 has stopped at #7".into())).unwrap_err();
        assert_eq!((violation.checker, &violation.rule[..]), ("applies", "E2"));
    }
}
