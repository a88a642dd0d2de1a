//! E2, E4: servers reject a command that needs a newer format level until every data folder records
//! that level. After that, they never reject the command as too new.

use crate::history::Violation;
use proto::{Error, NodeId};

/// A use of a feature that needs a newer level.
#[derive(Clone, Debug)]
pub struct Use {
    /// Whether the universe was known to have reached the newer level before the feature was used.
    pub is_allowed: bool,
    /// The servers' answer.
    pub answer: Result<(), Error>,
    /// The level in each node's data folder, read after the use.
    pub folders: Vec<(NodeId, u32)>,
}

/// Checks all uses of a feature that needs `level`.
///
/// # Errors
/// The violation, if there is one.
pub fn check(level: u32, uses: &[Use]) -> Result<(), Violation> {
    for Use { is_allowed, answer, folders } in uses {
        let older = folders.iter().find(|(_, named)| *named < level);
        let (rule, message) = match (answer, older) {
            (Ok(()), Some((node, named))) => {
                let message = "was accepted while the folder of";
                ("E4", format!("a command of level {level} {message} {node} named level {named}"))
            }
            (Err(Error::FailedPrecondition(why)), _) if *is_allowed => {
                ("E2", format!("a command of level {level} was refused in a universe of it: {why}"))
            }
            _ => continue,
        };
        return Err(Violation::new("levels", rule, message));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catches_what_is_accepted_too_early_or_refused_too_late() {
        let used = |is_allowed, answer: Result<(), Error>, named| {
            let folders = vec![(NodeId(1), 2), (NodeId(2), named)];
            let found = check(2, &[Use { is_allowed, answer, folders }]);
            found.map_err(|violation| violation.rule)
        };
        let refused = || Err(Error::FailedPrecondition("upgrade n2".into()));
        assert_eq!(used(false, refused(), 1), Ok(()));
        assert_eq!(used(true, Ok(()), 2), Ok(()));
        assert_eq!(used(true, Err(Error::NotLeader { hint: None }), 2), Ok(()));
        assert_eq!(used(false, Ok(()), 1), Err("E4".into()));
        assert_eq!(used(true, refused(), 2), Err("E2".into()));
    }
}
