//! Resource names: `projects/P/instances/I/databases/D/sessions/S`.

use crate::convert::failure;
use std::fmt;
use tonic::Status;

/// An instance name: `projects/P/instances/I`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InstanceName {
    pub project: String,
    pub instance: String,
}

/// A database name: `projects/P/instances/I/databases/D`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DatabaseName {
    pub instance: InstanceName,
    pub database: String,
}

impl InstanceName {
    /// Parses the instance name at the start of a resource name, and also returns the remainder.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`.
    pub fn split(name: &str) -> Result<(InstanceName, &str), Status> {
        let invalid = || {
            let requested = "expected projects/PROJECT/instances/INSTANCE";
            failure::invalid(format!("Invalid resource name \"{name}\": {requested}"))
        };
        let (project, rest) = part(name, "projects").ok_or_else(invalid)?;
        let (instance, rest) = part(rest, "instances").ok_or_else(invalid)?;
        Ok((InstanceName { project: project.into(), instance: instance.into() }, rest))
    }

    /// Parses a complete name.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`.
    pub fn parse(name: &str) -> Result<InstanceName, Status> {
        match InstanceName::split(name)? {
            (instance, "") => Ok(instance),
            _ => Err(failure::invalid(format!("\"{name}\" is not the name of an instance"))),
        }
    }
}

impl DatabaseName {
    /// Parses the database name at the start of a resource name, and also returns the remainder.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`.
    pub fn split(name: &str) -> Result<(DatabaseName, &str), Status> {
        let (instance, rest) = InstanceName::split(name)?;
        let Some((database, rest)) = part(rest, "databases") else {
            return Err(failure::invalid(format!("\"{name}\" does not name a database")));
        };
        Ok((DatabaseName { instance, database: database.into() }, rest))
    }

    /// Parses a complete name.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`.
    pub fn parse(name: &str) -> Result<DatabaseName, Status> {
        match DatabaseName::split(name)? {
            (database, "") => Ok(database),
            _ => Err(failure::invalid(format!("\"{name}\" is not the name of a database"))),
        }
    }
}

/// Parses a backup name: `projects/P/instances/I/backups/B`. Returns its instance.
///
/// # Errors
/// `INVALID_ARGUMENT`.
pub(crate) fn instance_of_backup(name: &str) -> Result<InstanceName, Status> {
    let (instance, rest) = InstanceName::split(name)?;
    match part(rest, "backups") {
        Some((_, "")) => Ok(instance),
        _ => Err(failure::invalid(format!("\"{name}\" is not the name of a backup"))),
    }
}

/// Checks the id of a new database or backup. `longest` is the maximum length in characters.
///
/// # Errors
/// `INVALID_ARGUMENT`.
pub(crate) fn check_id(what: &str, id: &str, longest: usize) -> Result<(), Status> {
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '_' | '-');
    let is_valid = (2..=longest).contains(&id.len())
        && id.starts_with(|c: char| c.is_ascii_lowercase())
        && id.ends_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
        && id.chars().all(fits);
    if is_valid {
        return Ok(());
    }
    Err(failure::invalid(format!(
        "Invalid {what} name \"{id}\": it has 2 to {longest} lower-case letters, digits, hyphens and \
         underscores, begins with a letter, and ends with a letter or digit"
    )))
}

/// Splits `kind/ID/rest` into the id and the rest.
fn part<'n>(name: &'n str, kind: &str) -> Option<(&'n str, &'n str)> {
    let rest = name.strip_prefix(kind)?.strip_prefix('/')?;
    let (id, rest) = rest.split_once('/').unwrap_or((rest, ""));
    (!id.is_empty()).then_some((id, rest))
}

impl fmt::Display for InstanceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "projects/{}/instances/{}", self.project, self.instance)
    }
}

impl fmt::Display for DatabaseName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/databases/{}", self.instance, self.database)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_split_and_written_again() {
        let name = "projects/p/instances/i/databases/d";
        let session = format!("{name}/sessions/s");
        let (database, rest) = DatabaseName::split(&session).expect("valid");
        assert_eq!((database.to_string().as_str(), rest), (name, "sessions/s"));
        assert_eq!(DatabaseName::parse(name).expect("valid"), database);
        for wrong in ["", "projects/p", "projects//instances/i", "projects/p/instances/i", &session]
        {
            assert!(DatabaseName::parse(wrong).is_err(), "{wrong}");
        }
        assert!(InstanceName::parse(name).is_err());
        let backup = "projects/p/instances/i/backups/b";
        assert_eq!(instance_of_backup(backup).expect("valid"), database.instance);
        assert!(instance_of_backup(name).is_err());
        assert!(instance_of_backup(&format!("{backup}/operations/o")).is_err());
    }

    #[test]
    fn ids_are_those_of_cloud_spanner() {
        assert!(check_id("database", "a-b_1", 30).is_ok());
        for wrong in ["a", "Ab", "1a", "a-", "a b", &"a".repeat(31)] {
            assert!(check_id("database", wrong, 30).is_err(), "{wrong}");
        }
    }
}
