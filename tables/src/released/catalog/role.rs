//! Database roles and their privileges.

use crate::catalog::{Access, Catalog, Object, Table};
use crate::convert::{FromLive, Release, ToLive, by_json};
use crate::{Result, SqlError};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A privilege on a table, a view or a named schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Privilege {
    /// Read rows.
    Select,
    /// Insert rows.
    Insert,
    /// Update rows.
    Update,
    /// Delete rows.
    Delete,
    /// Use the tables and views of a named schema, subject to the role's other privileges.
    Usage,
}

impl fmt::Display for Privilege {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Privilege::Select => "SELECT",
            Privilege::Insert => "INSERT",
            Privilege::Update => "UPDATE",
            Privilege::Delete => "DELETE",
            Privilege::Usage => "USAGE",
        })
    }
}

/// A privilege that a role has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The privilege.
    pub privilege: Privilege,
    /// The id of the table, view or named schema.
    pub on: u32,
    /// The ids of the columns to which the privilege is limited. If empty, the privilege covers all
    /// columns, including columns that are added later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<u32>,
}

/// A role. A role has at most one [`Grant`] for each privilege and table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    /// The names of the roles whose privileges the role inherits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub member_of: Vec<String>,
    /// The privileges that were granted to the role itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<Grant>,
}

by_json!(Grant => live::catalog::Grant, Role => live::catalog::Role);

impl Role {
    /// Adds a privilege. A privilege on a whole table replaces those on its columns.
    pub fn grant(&mut self, new: Grant) {
        let mut role = self.to_live();
        role.grant(new.to_live());
        *self = role.release();
    }

    /// Removes a privilege. Revoking it for individual columns has no effect if the role holds it
    /// on the whole table.
    pub fn revoke(&mut self, old: &Grant) {
        let mut role = self.to_live();
        role.revoke(&old.to_live());
        *self = role.release();
    }
}

/// The privileges of a session that has a role.
#[derive(Debug)]
pub struct Rights {
    /// The role.
    pub role: String,
    live: Arc<live::catalog::Rights>,
}

impl FromLive<Arc<live::catalog::Rights>> for Rights {
    fn from_live(live: Arc<live::catalog::Rights>) -> Rights {
        Rights { role: live.role.clone(), live }
    }
}

impl Rights {
    /// Looks up the rights of a role, or of several roles with `, ` between their names.
    pub fn of(role: &str, catalog: &Catalog) -> Result<Rights, SqlError> {
        live::catalog::Rights::of(role, catalog.live()).map(Arc::new).release()
    }

    /// Whether the session's role is `role`, or inherits the privileges of `role`. Every role's
    /// implicit membership in `public` is ignored.
    pub fn includes(&self, role: &str) -> bool {
        self.live.includes(role)
    }

    /// Whether the role has any privilege on the table or view with the id `on`. If `column` is
    /// given, the privilege must cover that column.
    pub fn knows(&self, on: u32, column: Option<u32>) -> bool {
        self.live.knows(on, column)
    }

    /// Checks that the role may perform `access` on a table.
    pub fn check(&self, table: &Table, access: Access<'_>) -> Result<()> {
        Ok(self.live.check(table.live(), access)?)
    }

    /// Checks that the role may read a view.
    pub fn check_view(&self, view: &Object) -> Result<()> {
        Ok(self.live.check_view(&view.to_live())?)
    }

    /// Returns the error for a missing privilege. The first part of the message has the wording
    /// that programs written for Cloud Spanner expect.
    pub fn refuse(&self, what: &str, name: &str, needed: &str) -> SqlError {
        self.live.refuse(what, name, needed).into()
    }

    #[doc(hidden)]
    pub fn live(&self) -> &Arc<live::catalog::Rights> {
        &self.live
    }
}
