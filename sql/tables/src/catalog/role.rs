//! Database roles, which limit what a session may do once it requests a role.
//!
//! ```text
//!   GRANT … TO ROLE r ─▶ Grants in the record of r ─┐
//!   GRANT ROLE a TO ROLE r ─▶ those of a ───────────┼─▶ Rights of a session with the role r
//!   GRANT … TO ROLE public ─▶ those of public ──────┘
//! ```
//! Grants refer to tables and columns by id, so they survive a rename. A role has no other
//! properties: it is not a user, and has no password.

use super::object::{Object, Objects};
use super::{Catalog, Table};
use crate::error::{Error, ErrorKind, Result};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The system role whose privileges every role inherits.
pub const PUBLIC: &str = "public";
/// The system role whose members see all rows of `INFORMATION_SCHEMA`.
pub const INFO_READER: &str = "spanner_info_reader";
/// The system role whose members can read `SPANNER_SYS`.
pub const SYS_READER: &str = "spanner_sys_reader";
/// The roles that exist in every database. Only `public` can have a record, which holds its grants.
pub const SYSTEM_ROLES: [&str; 3] = [PUBLIC, INFO_READER, SYS_READER];

/// Stands for the grant `READER` in a list of roles. It may select everything in the database.
pub const ALL_READER: &str = "spanner_reader";
/// Separates the names in a list of roles. A session with such a list has the privileges of them
/// all (U12).
pub const ROLE_SEPARATOR: &str = ", ";

/// Whether a role is a system role.
pub fn is_system(role: &str) -> bool {
    SYSTEM_ROLES.iter().any(|system| system.eq_ignore_ascii_case(role))
}

/// A privilege on a table or an object.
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
    /// Call a function, or the function of a change stream.
    #[serde(rename(serialize = "usage"), skip_deserializing)]
    Execute,
}

impl fmt::Display for Privilege {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Privilege::Select => "SELECT",
            Privilege::Insert => "INSERT",
            Privilege::Update => "UPDATE",
            Privilege::Delete => "DELETE",
            Privilege::Usage => "USAGE",
            Privilege::Execute => "EXECUTE",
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

impl Role {
    /// Adds a privilege. A privilege on a whole table replaces those on its columns.
    pub fn grant(&mut self, new: Grant) {
        let is_same = |old: &&mut Grant| old.privilege == new.privilege && old.on == new.on;
        match self.grants.iter_mut().find(is_same) {
            None => self.grants.push(new),
            Some(old) if old.columns.is_empty() => {}
            Some(old) if new.columns.is_empty() => old.columns.clear(),
            Some(old) => {
                let missing = new.columns.into_iter().filter(|id| !old.columns.contains(id));
                let missing: Vec<u32> = missing.collect();
                old.columns.extend(missing);
            }
        }
    }

    /// Removes a privilege. Revoking it for individual columns has no effect if the role holds it
    /// on the whole table.
    pub fn revoke(&mut self, old: &Grant) {
        self.grants.retain_mut(|grant| {
            if grant.privilege != old.privilege || grant.on != old.on {
                return true;
            }
            if old.columns.is_empty() || grant.columns.is_empty() {
                return !old.columns.is_empty();
            }
            grant.columns.retain(|id| !old.columns.contains(id));
            !grant.columns.is_empty()
        });
    }
}

/// How a statement or request uses a table, with the positions of the columns that it uses.
#[derive(Clone, Copy, Debug)]
pub enum Access<'a> {
    /// The statement reads these columns. If the list is empty, as for `COUNT(*)`, the privilege on
    /// any one column is enough.
    Select(&'a [usize]),
    /// The statement inserts rows with values for these columns.
    Insert(&'a [usize]),
    /// The statement sets these columns.
    Update(&'a [usize]),
    /// The statement deletes rows.
    Delete,
}

/// The privileges of a session that has a role.
#[derive(Debug)]
pub struct Rights {
    /// The role.
    pub role: String,
    /// The role, and the roles whose privileges it inherits, except for `public`.
    roles: Vec<String>,
    /// Whether the roles include [`ALL_READER`].
    reads_all: bool,
    objects: Objects,
}

impl Rights {
    /// Looks up the rights of a role, or of several roles with `, ` between their names.
    ///
    /// # Errors
    /// `PermissionDenied` if the role does not exist.
    pub fn of(role: &str, catalog: &Catalog) -> Result<Rights> {
        let objects = &catalog.objects;
        let declared = |role: &str| {
            let mut system = SYSTEM_ROLES.into_iter().chain([ALL_READER]);
            let system = system.find(|system| system.eq_ignore_ascii_case(role));
            let name = system.or_else(|| Some(&objects.role(role)?.0.name[..]));
            let missing =
                || Error::new(ErrorKind::PermissionDenied, format!("role not found: `{role}`"));
            name.map(str::to_owned).ok_or_else(missing)
        };
        let mut roles = role.split(ROLE_SEPARATOR).map(declared).collect::<Result<Vec<_>, _>>()?;
        let role = roles.join(ROLE_SEPARATOR);
        let reads_all = roles.iter().any(|role| role == ALL_READER);
        if reads_all {
            roles.extend([INFO_READER, SYS_READER].map(str::to_owned));
        }
        let mut next = 0;
        while let Some(name) = roles.get(next) {
            let inherited = objects.role(name).map_or(&[][..], |(_, role)| &role.member_of[..]);
            let new = inherited.iter().filter(|name| !roles.contains(name));
            let new: Vec<String> = new.cloned().collect();
            roles.extend(new);
            next += 1;
        }
        Ok(Rights { role, roles, reads_all, objects: objects.clone() })
    }

    /// Whether the session's role is `role`, or inherits the privileges of `role`. Every role's
    /// implicit membership in `public` is ignored.
    pub fn includes(&self, role: &str) -> bool {
        self.roles.iter().any(|own| own == role)
    }

    /// Whether these rights allow all that `earlier` ones did.
    pub(crate) fn cover(&self, earlier: &Rights) -> bool {
        earlier.roles.iter().all(|role| self.includes(role))
            && earlier.grants().all(|grant| self.grants().any(|kept| kept == grant))
    }

    fn grants(&self) -> impl Iterator<Item = &Grant> {
        let roles = self.roles.iter().map(String::as_str).chain([PUBLIC]);
        roles.filter_map(|role| self.objects.role(role)).flat_map(|(_, role)| &role.grants)
    }

    /// Whether the role has a privilege on a table or an object. Without a `column`, any one counts.
    pub fn has(&self, privilege: Privilege, on: u32, column: Option<u32>) -> bool {
        if self.reads_all
            && matches!(privilege, Privilege::Select | Privilege::Usage | Privilege::Execute)
        {
            return true;
        }
        self.grants().any(|grant| {
            let is_enough = grant.columns.is_empty()
                || column.is_none_or(|column| grant.columns.contains(&column));
            grant.privilege == privilege && grant.on == on && is_enough
        })
    }

    /// Whether the role has any privilege on the table or view with the id `on`. If `column` is
    /// given, the privilege must cover that column.
    pub fn knows(&self, on: u32, column: Option<u32>) -> bool {
        use Privilege::{Delete, Insert, Select, Update};
        let is_known = |privilege| self.has(privilege, on, column);
        [Select, Insert, Update].into_iter().any(is_known) || (column.is_none() && is_known(Delete))
    }

    /// Checks that the role may perform `access` on a table.
    ///
    /// # Errors
    /// `PermissionDenied`, which names the missing privilege.
    pub fn check(&self, table: &Table, access: Access<'_>) -> Result<()> {
        self.check_schema(table.name())?;
        let (privilege, places) = match access {
            Access::Select(places) => (Privilege::Select, places),
            Access::Insert(places) => (Privilege::Insert, places),
            Access::Update(places) => (Privilege::Update, places),
            Access::Delete => (Privilege::Delete, &[][..]),
        };
        if !self.has(privilege, table.id(), None) {
            return Err(self
                .refuse("table", table.name(), &privilege.to_string())
                .with_table(table.name()));
        }
        let columns = places.iter().map(|index| &table.columns()[*index]);
        let mut missing = columns.filter(|c| !self.has(privilege, table.id(), Some(c.id)));
        match missing.next() {
            Some(column) => {
                let needed = format!("{privilege} on column `{}`", column.name);
                let error = self.refuse("table", table.name(), &needed);
                Err(error.with_table(table.name()).with_column(&column.name))
            }
            None => Ok(()),
        }
    }

    /// Checks that the role may read a view, or the counter of a sequence.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check_view(&self, view: &Object) -> Result<()> {
        self.check_schema(&view.name)?;
        if self.has(Privilege::Select, view.id, None) {
            Ok(())
        } else {
            Err(self.refuse(view.what(), &view.name, "SELECT"))
        }
    }

    /// Checks that the role may read a change stream, or call a function.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check_call(&self, object: &Object) -> Result<()> {
        self.check_schema(&object.name)?;
        let (what, name) = (object.what(), &object.name);
        if object.stream().is_some() && !self.has(Privilege::Select, object.id, None) {
            return Err(self.refuse(what, name, "SELECT"));
        }
        if !self.has(Privilege::Execute, object.id, None) {
            return Err(self.refuse(what, name, "EXECUTE on its function"));
        }
        Ok(())
    }

    /// Checks that the role may take a number from a sequence. Any privilege on it is enough, but
    /// not the right to read everything. So is `INSERT` on the table that owns it.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check_numbers(&self, sequence: &Object) -> Result<()> {
        self.check_schema(&sequence.name)?;
        let inserts =
            sequence.owning_table().is_some_and(|id| self.has(Privilege::Insert, id, None));
        if inserts && sequence.ascends || self.grants().any(|grant| grant.on == sequence.id) {
            return Ok(());
        }
        Err(self.refuse("sequence", &sequence.name, "SELECT or UPDATE"))
    }

    /// If `name` includes a named schema, checks that the role may use that schema.
    pub fn check_schema(&self, name: &str) -> Result<()> {
        let schema = name.split_once('.').and_then(|(schema, _)| self.objects.find(schema));
        match schema.filter(|schema| !self.has(Privilege::Usage, schema.id, None)) {
            Some(schema) => Err(self.refuse("schema", &schema.name, "USAGE")),
            None => Ok(()),
        }
    }

    /// Returns the error for a missing privilege. The first part of the message has the wording
    /// that programs written for Cloud Spanner expect.
    pub fn refuse(&self, what: &str, name: &str, needed: &str) -> Error {
        let role = &self.role;
        let text = format!("role `{role}` does not have required privileges on {what} `{name}`");
        Error::new(ErrorKind::PermissionDenied, format!("{text}: it needs {needed}"))
    }
}

impl Catalog {
    /// Returns a copy of this catalog that limits a session to the given `rights`.
    #[must_use]
    pub fn with_rights(&self, rights: Arc<Rights>) -> Arc<Catalog> {
        Arc::new(Catalog { rights: Some(rights), ..self.clone() })
    }

    /// Checks that the session may perform `access` on a table.
    ///
    /// # Errors
    /// `PermissionDenied` if the session's role lacks a privilege.
    pub fn check(&self, table: &Table, access: Access<'_>) -> Result<()> {
        if table.definition().materialized.is_some() && !matches!(access, Access::Select(_)) {
            return Err(crate::error::SqlState::WrongObjectType
                .error(format!("cannot change materialized view \"{}\"", table.name())));
        }
        self.rights.as_ref().map_or(Ok(()), |rights| rights.check(table, access))
    }

    /// The message of a broken constraint quotes stored rows. This leaves them out, unless the
    /// session may read the whole table.
    pub(crate) fn conceal(&self, error: Error) -> Error {
        match error.table().and_then(|name| self.table(name).ok()) {
            Some(table) if error.constraint().is_some() => self.conceal_in(table, error),
            _ => error,
        }
    }

    /// Like [`conceal`](Self::conceal), for any error of a generated column or a check of `table`.
    pub(crate) fn conceal_in(&self, table: &Table, error: Error) -> Error {
        let all: Vec<usize> = (0..table.columns().len()).collect();
        if self.check(table, Access::Select(&all)).is_ok() {
            return error;
        }
        let name = table.name();
        let hidden = |what: &str| {
            Error::new(error.code(), format!("a row of table `{name}` {what}")).with_table(name)
        };
        match error.constraint() {
            Some(own) => hidden(&format!("breaks constraint `{own}`")).with_constraint(own),
            None => hidden("makes a generated column or a check fail"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::object::ObjectKind;
    use super::super::{Column, Definition, KeyColumn, Record};
    use super::*;
    use crate::{Prefix, Type};
    use truetime::Timestamp;

    fn grant(privilege: Privilege, columns: &[u32]) -> Grant {
        Grant { privilege, on: 7, columns: columns.to_vec() }
    }

    #[test]
    fn a_privilege_on_the_table_replaces_those_on_columns() {
        let mut role = Role::default();
        role.grant(grant(Privilege::Select, &[1, 2]));
        role.grant(grant(Privilege::Select, &[2, 3]));
        assert_eq!(role.grants, [grant(Privilege::Select, &[1, 2, 3])]);
        role.revoke(&grant(Privilege::Select, &[1, 9]));
        role.revoke(&grant(Privilege::Insert, &[]));
        assert_eq!(role.grants, [grant(Privilege::Select, &[2, 3])]);
        role.grant(grant(Privilege::Select, &[]));
        role.revoke(&grant(Privilege::Select, &[2]));
        assert_eq!(role.grants, [grant(Privilege::Select, &[])], "a column revokes no table");
        role.revoke(&grant(Privilege::Select, &[]));
        assert_eq!(role.grants, []);
        role.grant(grant(Privilege::Update, &[1]));
        role.revoke(&grant(Privilege::Update, &[1]));
        assert_eq!(role.grants, []);
    }

    /// A catalog with the table `t` (id 7) and the roles `public`, `reader` and `writer`. `writer`
    /// is a member of `reader`.
    fn catalog() -> Catalog {
        let columns = ["id", "name", "salary"].iter().zip(1..);
        let columns = columns.map(|(name, id)| Column::new(id, name, Type::Int64, false));
        let key = vec![KeyColumn { column: 1, desc: false }];
        let table = Definition::new(7, "t", columns.collect(), key);
        let record = Record::new(None, Timestamp::MIN, Some(table));
        let role = |id, name: &str, member_of: &[&str], grants| {
            let member_of = member_of.iter().map(|name| (*name).to_owned()).collect();
            Object::new(id, name, ObjectKind::Role(Role { member_of, grants }))
        };
        let roles = [
            role(1, PUBLIC, &[], vec![grant(Privilege::Select, &[1])]),
            role(2, "reader", &[], vec![grant(Privilege::Select, &[2])]),
            role(3, "Writer", &[SYS_READER, "reader"], vec![grant(Privilege::Insert, &[])]),
        ];
        let catalog = Catalog::new(Prefix::MAIN, Timestamp::MIN, &[record]).expect("whole");
        Catalog { objects: roles.into_iter().collect(), ..catalog }
    }

    fn refused(role: &str, access: Access<'_>) -> Option<String> {
        let catalog = catalog();
        let rights = Rights::of(role, &catalog).expect("the role exists");
        let table = catalog.table("t").expect("it exists");
        catalog
            .with_rights(Arc::new(rights))
            .check(table, access)
            .err()
            .map(|e| e.message().to_owned())
    }

    #[test]
    fn a_role_has_its_privileges_and_inherited_ones() {
        assert_eq!(refused("writer", Access::Select(&[0, 1])), None, "of `public` and `reader`");
        assert_eq!(refused("writer", Access::Select(&[])), None);
        assert_eq!(refused("writer", Access::Insert(&[0, 1, 2])), None);
        let lacks = |needed: &str, role: &str| {
            let text = format!("role `{role}` does not have required privileges on table `t`");
            Some(format!("{text}: it needs {needed}"))
        };
        let salary = lacks("SELECT on column `salary`", "Writer");
        assert_eq!(refused("writer", Access::Select(&[0, 2])), salary);
        assert_eq!(refused("writer", Access::Delete), lacks("DELETE", "Writer"));
        assert_eq!(refused("reader", Access::Insert(&[])), lacks("INSERT", "reader"));
        assert_eq!(refused("public", Access::Select(&[0])), None);
        let name = lacks("SELECT on column `name`", PUBLIC);
        assert_eq!(refused("PUBLIC", Access::Select(&[1])), name);
    }

    #[test]
    fn roles_must_exist() {
        let catalog = catalog();
        let unknown = Rights::of("nobody", &catalog).expect_err("unknown");
        assert_eq!(unknown.kind(), ErrorKind::PermissionDenied);
        let writer = Rights::of("WRITER", &catalog).expect("it exists");
        let included = ["Writer", "reader", SYS_READER].map(|role| writer.includes(role));
        assert_eq!((included, writer.includes(INFO_READER)), ([true; 3], false));
        assert!(writer.knows(7, Some(3)) && writer.knows(7, None) && !writer.knows(8, None));
        let reader = Rights::of("reader", &catalog).expect("it exists");
        assert!(!reader.knows(7, Some(3)));
    }
}
