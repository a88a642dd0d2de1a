//! `CREATE ROLE`, `DROP ROLE`, `GRANT` and `REVOKE`, following Cloud Spanner's rules.

use super::draft::Draft;
use super::statement::{GrantOrRevoke, Granted};
use super::table::{check_name, limit};
use crate::catalog::stream::stream_of_function;
use crate::catalog::{
    ElementKind, Grant, Object, ObjectKind, PUBLIC, Privilege, Role, SYSTEM_ROLES, is_system,
    unknown_column,
};
use crate::error::{Error, Result};

/// The maximum number of roles per database, excluding system roles (as in Cloud Spanner).
pub const ROLES_MAX: usize = 100;
/// Role names with this prefix are reserved for system roles.
const RESERVED: &str = "spanner_";

impl Draft<'_> {
    fn roles(&self) -> impl Iterator<Item = (&Object, &Role)> {
        self.all_objects().filter_map(|object| Some((object, object.role()?)))
    }

    /// Returns a role. `public` has no record before the first `GRANT` or `REVOKE` that names it.
    fn role(&self, name: &str) -> Option<Object> {
        let mut roles = self.roles().map(|(object, _)| object);
        roles.find(|object| object.name.eq_ignore_ascii_case(name)).cloned()
    }

    /// Returns a role's name as it was declared.
    fn role_name(&self, name: &str) -> Result<String> {
        let system = SYSTEM_ROLES.into_iter().find(|system| system.eq_ignore_ascii_case(name));
        let name_of = |object: Object| object.name;
        let found = system.map(str::to_owned).or_else(|| self.role(name).map(name_of));
        found.ok_or_else(|| missing(name))
    }

    pub(super) fn create_role(&mut self, name: &str) -> Result<()> {
        check_name("role", name)?;
        if is_system(name) || name.to_lowercase().starts_with(RESERVED) {
            let message = format!("the name `{name}` is reserved for system roles");
            return Err(Error::schema(message));
        }
        if self.role(name).is_some() {
            return Err(Error::duplicate_name("role", name));
        }
        if self.roles().filter(|(object, _)| !is_system(&object.name)).count() >= ROLES_MAX {
            return Err(limit(format!("a database can have at most {ROLES_MAX} roles")));
        }
        self.set_role(Object::new(0, name, ObjectKind::Role(Role::default())), Role::default());
        Ok(())
    }

    pub(super) fn drop_role(&mut self, name: &str, if_exists: bool) -> Result<()> {
        if is_system(name) {
            return Err(Error::schema(format!("cannot drop system role `{name}`")));
        }
        let Some(object) = self.role(name) else {
            return if if_exists { Ok(()) } else { Err(missing(name)) };
        };
        if object.role().is_some_and(|role| !role.grants.is_empty()) {
            let message = format!("cannot drop role `{name}`: it has privileges");
            return Err(Error::schema(message).with_hint("revoke its privileges first"));
        }
        let is_member = |(_, role): &(&Object, &Role)| role.member_of.contains(&object.name);
        let members = self.roles().filter(is_member);
        let members: Vec<(Object, Role)> =
            members.map(|(member, role)| (member.clone(), role.clone())).collect();
        for (member, mut role) in members {
            role.member_of.retain(|name| *name != object.name);
            self.set_role(member, role);
        }
        self.objects.insert(object.id, None);
        Ok(())
    }

    /// Applies `GRANT` or `REVOKE` to every role named in the statement. On error, no role is
    /// changed.
    pub(super) fn grant(&mut self, statement: &GrantOrRevoke) -> Result<()> {
        let before = self.objects.clone();
        let granted = self.grant_each(statement);
        if granted.is_err() {
            self.objects = before;
        }
        granted
    }

    fn grant_each(&mut self, statement: &GrantOrRevoke) -> Result<()> {
        match &statement.what {
            Granted::Membership(roles) => {
                for (member, role) in pairs(&statement.roles, roles) {
                    self.change_membership(member, role, statement.is_revoked)?;
                }
            }
            Granted::Privileges { privileges, kind, names } => {
                let mut grants = Vec::new();
                for (name, (privilege, columns)) in pairs(names, privileges) {
                    grants.push(self.privilege(*kind, name, *privilege, columns)?);
                }
                for role in &statement.roles {
                    self.change_privileges(role, &grants, statement.is_revoked)?;
                }
            }
        }
        Ok(())
    }

    fn change_membership(&mut self, member: &str, role: &str, is_revoked: bool) -> Result<()> {
        let member = self.role_name(member)?;
        let role = self.role_name(role)?;
        if is_system(&member) {
            let message = format!("system role `{member}` cannot be a member of another role");
            return Err(Error::schema(message));
        }
        if role == PUBLIC {
            return Err(Error::schema("every role is a member of `public`"));
        }
        let Some(object) = self.role(&member) else { return Err(missing(&member)) };
        let mut changed = object.role().cloned().unwrap_or_default();
        if is_revoked {
            changed.member_of.retain(|name| *name != role);
        } else if self.inherits(&role, &member) {
            let message = format!("role `{role}` cannot be granted to `{member}`");
            return Err(Error::schema(format!("{message}: it would be a member of itself")));
        } else if !changed.member_of.contains(&role) {
            changed.member_of.push(role);
        }
        self.set_role(object, changed);
        Ok(())
    }

    /// Whether `role` is `other`, or inherits the privileges of `other`.
    fn inherits(&self, role: &str, other: &str) -> bool {
        let above = self.role(role);
        let above =
            above.as_ref().and_then(Object::role).map_or(&[][..], |role| &role.member_of[..]);
        role == other || above.iter().any(|above| self.inherits(above, other))
    }

    fn change_privileges(&mut self, role: &str, grants: &[Grant], is_revoked: bool) -> Result<()> {
        let name = self.role_name(role)?;
        if is_system(&name) && name != PUBLIC {
            let message = format!("the privileges of system role `{name}` cannot change");
            return Err(Error::schema(message));
        }
        let new = || Object::new(0, &name, ObjectKind::Role(Role::default()));
        let object = self.role(&name).unwrap_or_else(new);
        let mut role = object.role().cloned().unwrap_or_default();
        for grant in grants {
            if is_revoked { role.revoke(grant) } else { role.grant(grant.clone()) }
        }
        self.set_role(object, role);
        Ok(())
    }

    /// Converts a declared privilege to a grant, which uses ids instead of names.
    fn privilege(
        &self,
        kind: ElementKind,
        name: &str,
        privilege: Privilege,
        columns: &[String],
    ) -> Result<Grant> {
        let is_possible = match kind {
            ElementKind::Table => !matches!(privilege, Privilege::Usage | Privilege::Execute),
            ElementKind::View | ElementKind::ChangeStream => privilege == Privilege::Select,
            ElementKind::Function | ElementKind::TableFunction => privilege == Privilege::Execute,
            ElementKind::Schema => privilege == Privilege::Usage,
            ElementKind::Sequence => {
                matches!(privilege, Privilege::Select | Privilege::Update | Privilege::Usage)
            }
            ElementKind::VectorIndex | ElementKind::LocalityGroup | ElementKind::Graph => false,
        };
        if !is_possible {
            let message = format!("{privilege} is not a privilege on a {kind}");
            return Err(Error::schema(message));
        }
        if !columns.is_empty() && (kind != ElementKind::Table || privilege == Privilege::Delete) {
            let message = format!("{privilege} on a {kind} cannot be limited to columns");
            return Err(Error::schema(message));
        }
        // A privilege on a stream's function belongs to the stream.
        if kind == ElementKind::TableFunction {
            let stream = stream_of_function(name).and_then(|name| self.stream(&name).ok());
            let on = stream.ok_or_else(|| Error::unknown_object(kind.words(), name))?.0.id;
            return Ok(Grant { privilege, on, columns: Vec::new() });
        }
        if kind != ElementKind::Table {
            let object = self.object(name).filter(|object| object.element() == Some(kind));
            let missing = || Error::unknown_object(kind.words(), name);
            let on = object.ok_or_else(missing)?.id;
            return Ok(Grant { privilege, on, columns: Vec::new() });
        }
        let table = self.table(name)?;
        let mut ids = Vec::with_capacity(columns.len());
        for name in columns {
            let names = table.columns.iter().map(|column| &column.name[..]);
            let column =
                table.column_named(name).ok_or_else(|| unknown_column(&table.name, name, names))?;
            if column.generated.is_some() && privilege != Privilege::Select {
                let message = format!("{privilege} cannot be granted on generated column `{name}`");
                return Err(Error::schema(message));
            }
            ids.push(column.id);
        }
        Ok(Grant { privilege, on: table.id, columns: ids })
    }

    /// Refuses to drop a table, column, view or schema on which a role has a privilege. `on` is the
    /// id of the table, view or schema.
    pub(super) fn check_not_granted(
        &self,
        what: &str,
        name: &str,
        on: u32,
        column: Option<u32>,
    ) -> Result<()> {
        let is_on = |grant: &Grant| {
            grant.on == on && column.is_none_or(|column| grant.columns.contains(&column))
        };
        let Some((role, _)) = self.roles().find(|(_, role)| role.grants.iter().any(is_on)) else {
            return Ok(());
        };
        let text =
            format!("cannot drop {what} `{name}`: role `{}` has privileges on it", role.name);
        Err(Error::schema(text).with_hint("revoke them first"))
    }

    /// Replaces a role's contents. `object` has the id 0 if the role is new.
    fn set_role(&mut self, object: Object, role: Role) {
        let id = if object.id == 0 { self.take_id() } else { object.id };
        let object = Object { id, kind: ObjectKind::Role(role), ..object };
        self.objects.insert(id, Some(object));
    }
}

fn pairs<'a, A, B>(one: &'a [A], other: &'a [B]) -> impl Iterator<Item = (&'a A, &'a B)> {
    one.iter().flat_map(move |one| other.iter().map(move |other| (one, other)))
}

fn missing(role: &str) -> Error {
    Error::unknown_object("role", role)
}

#[cfg(test)]
mod tests {
    use super::super::Change;
    use super::super::tests::table;
    use super::*;
    use crate::Prefix;
    use crate::catalog::{Catalog, Record, Statements};
    use truetime::Timestamp;

    fn texts(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    fn privileges(privilege: Privilege, columns: &[&str], is_revoked: bool, role: &str) -> Change {
        let privileges = vec![(privilege, texts(columns))];
        let names = texts(&["t"]);
        let what = Granted::Privileges { privileges, kind: ElementKind::Table, names };
        Change::Grant(GrantOrRevoke { is_revoked, what, roles: texts(&[role]) })
    }

    fn member(role: &str, of: &str, is_revoked: bool) -> Change {
        let what = Granted::Membership(texts(&[of]));
        Change::Grant(GrantOrRevoke { is_revoked, what, roles: texts(&[role]) })
    }

    /// Applies statements to a catalog with the table `t`. Returns the `CREATE ROLE` and `GRANT`
    /// statements for the resulting schema.
    fn after(statements: &[Change]) -> Result<Vec<String>> {
        let record = Record::new(None, Timestamp::MIN, Some(table(7, "t")));
        let catalog = Catalog::new(Prefix::MAIN, Timestamp::MIN, &[record])?;
        let mut draft = Draft::new(&catalog, 8);
        statements.iter().try_for_each(|statement| draft.apply(statement))?;
        assert!(draft.is_empty() || !draft.counts_at_once());
        let changes = draft.finish(Timestamp::MIN);
        let mut catalog = catalog.clone();
        catalog.objects = changes.objects.into_values().flatten().collect();
        Ok(Statements::new(&catalog).all().into_iter().filter(|s| s.contains("ROLE")).collect())
    }

    fn create(role: &str) -> Change {
        Change::CreateRole(role.to_owned())
    }

    #[test]
    fn grants_are_written_again() {
        let statements = [
            create("a"),
            create("B"),
            privileges(Privilege::Select, &["K"], false, "b"),
            privileges(Privilege::Delete, &[], false, "b"),
            privileges(Privilege::Select, &[], false, "public"),
            member("b", "A", false),
            member("b", "spanner_sys_reader", false),
        ];
        let written = [
            "CREATE ROLE a",
            "CREATE ROLE B",
            "GRANT ROLE a TO ROLE B",
            "GRANT ROLE spanner_sys_reader TO ROLE B",
            "GRANT SELECT(k), DELETE ON TABLE t TO ROLE B",
            "GRANT SELECT ON TABLE t TO ROLE public",
        ];
        assert_eq!(after(&statements), Ok(texts(&written)));
        let undone = [
            privileges(Privilege::Select, &[], true, "b"),
            privileges(Privilege::Delete, &[], true, "b"),
            privileges(Privilege::Select, &[], true, "public"),
            Change::DropRole("A".into()),
            member("b", "spanner_sys_reader", true),
        ];
        assert_eq!(after(&[&statements[..], &undone].concat()), Ok(texts(&["CREATE ROLE B"])));
    }

    #[test]
    fn what_is_granted_cannot_be_dropped() {
        let grant = [create("a"), privileges(Privilege::Update, &["k"], false, "a")];
        let refused = |last: Change| {
            let error = after(&[&grant[..], &[last]].concat()).expect_err("refused");
            error.message().to_owned()
        };
        let drop = Change::DropTable { name: "t".into(), if_exists: false };
        assert_eq!(refused(drop), "cannot drop table `t`: role `a` has privileges on it");
        let drop = Change::DropRole("a".into());
        assert_eq!(refused(drop), "cannot drop role `a`: it has privileges");
    }

    #[test]
    fn system_roles_and_circles_are_refused() {
        let refused = |statements: &[Change]| {
            let roles = [create("a"), create("b"), member("b", "a", false)];
            after(&[&roles[..], statements].concat()).expect_err("refused").message().to_owned()
        };
        for name in ["public", "spanner_admin"] {
            let text = format!("the name `{name}` is reserved for system roles");
            assert_eq!(refused(&[create(name)]), text);
        }
        assert_eq!(refused(&[create("A")]), "role `A` already exists");
        let circle = refused(&[member("a", "b", false)]);
        assert_eq!(circle, "role `b` cannot be granted to `a`: it would be a member of itself");
        assert!(refused(&[member("a", "public", false)]).contains("every role"));
        assert!(
            refused(&[member("spanner_sys_reader", "a", false)]).contains("cannot be a member")
        );
        let privilege = privileges(Privilege::Select, &[], false, "spanner_info_reader");
        assert!(refused(&[privilege]).contains("cannot change"));
        assert!(refused(&[privileges(Privilege::Delete, &["k"], false, "a")]).contains("limited"));
        assert!(refused(&[privileges(Privilege::Usage, &[], false, "a")]).contains("USAGE is not"));
        assert!(refused(&[Change::DropRole("public".into())]).contains("system role"));
        let many: Vec<Change> = (0..ROLES_MAX).map(|n| create(&format!("r{n}"))).collect();
        assert!(refused(&many).contains("at most 100 roles"));
    }
}
