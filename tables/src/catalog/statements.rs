//! Generates the statements that recreate an existing schema, for example in another database.

use super::definition::{Column, ForeignKey, Formula, OnDelete};
use super::names::quoted_name;
use super::{Catalog, Grant, Object, ObjectKind, Sequence, Table, TableIndex, is_system};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;

/// Generates the statements that create the parts of a catalog.
pub struct Statements<'c> {
    catalog: &'c Catalog,
    /// The next counter value for each sequence, keyed by sequence id. A sequence that is not
    /// listed here uses its declared start.
    pub counters: BTreeMap<u32, u64>,
    /// Whether `CREATE PROTO BUNDLE` has the clause `WITH DESCRIPTORS`. The default is `true`.
    pub has_descriptors: bool,
}

impl<'c> Statements<'c> {
    /// Creates a statement generator for a catalog.
    pub fn new(catalog: &'c Catalog) -> Statements<'c> {
        Statements { catalog, counters: BTreeMap::new(), has_descriptors: true }
    }

    /// Returns the statements that create the whole schema. Each statement comes after the
    /// statements that it depends on.
    pub fn all(&self) -> Vec<String> {
        self.time_zone().into_iter().chain(self.elements()).collect()
    }

    /// Like [`all`](Self::all), but without the database options.
    pub fn elements(&self) -> Vec<String> {
        let catalog = self.catalog;
        let others = catalog.objects.iter().filter(|object| object.view().is_none());
        let mut all: Vec<String> = others.filter_map(|object| self.object(object)).collect();
        let mut listed = BTreeSet::new();
        let mut later = Vec::new();
        let roots = catalog.tables().filter(|table| table.interleave().is_none());
        for table in roots.flat_map(|r| once(r.clone()).chain(catalog.descendants(r.id()))) {
            listed.insert(table.id());
            let references = &table.definition().foreign_keys;
            if references.iter().all(|key| listed.contains(&key.table)) {
                all.push(self.table(&table));
            } else {
                all.push(self.table_alone(&table));
                later.extend(self.references(&table));
            }
            let indexes = table.declared_indexes().filter(|i| !i.definition().is_managed);
            all.extend(indexes.map(|index| self.index(&table, index)));
        }
        all.extend(later);
        all.extend(self.views().into_iter().filter_map(|view| self.object(view)));
        all.extend(self.grants());
        all
    }

    /// Returns the views, sorted so that each view comes after the views that it reads. Creation
    /// order is not enough, because a replaced view can read newer views.
    pub fn views(&self) -> Vec<&Object> {
        let all = self.catalog.objects.iter();
        let mut rest: Vec<&Object> = all.filter(|object| object.view().is_some()).collect();
        let mut sorted = Vec::new();
        while !rest.is_empty() {
            let missing: BTreeSet<u32> = rest.iter().map(|view| view.id).collect();
            let waits = |view: &&Object| {
                view.view().is_some_and(|view| view.uses.iter().any(|id| missing.contains(id)))
            };
            let (later, next): (Vec<&Object>, Vec<&Object>) = rest.into_iter().partition(waits);
            if next.is_empty() {
                sorted.extend(later); // no view reads itself, so this cannot happen
                break;
            }
            sorted.extend(next);
            rest = later;
        }
        sorted
    }

    /// Returns the `GRANT` statements for all roles. The roles, tables and views must exist before
    /// these statements run.
    pub fn grants(&self) -> Vec<String> {
        let all = self.catalog.objects.iter();
        let roles = all.filter_map(|object| Some((quoted_name(&object.name), object.role()?)));
        let mut statements = Vec::new();
        for (name, role) in roles {
            let above = role.member_of.iter().map(|above| quoted_name(above));
            statements.extend(above.map(|above| format!("GRANT ROLE {above} TO ROLE {name}")));
            let mut elements: Vec<u32> = role.grants.iter().map(|grant| grant.on).collect();
            elements.sort_unstable();
            elements.dedup();
            for id in elements {
                let Some(element) = self.element(id) else { continue };
                let grants = role.grants.iter().filter(|grant| grant.on == id);
                let grants = grants.filter_map(|grant| self.privilege(grant));
                let grants = grants.collect::<Vec<String>>().join(", ");
                statements.push(format!("GRANT {grants} ON {element} TO ROLE {name}"));
            }
        }
        statements
    }

    /// Returns the kind and name of a table, view or named schema, as in `TABLE t`.
    fn element(&self, id: u32) -> Option<String> {
        if let Some(table) = self.catalog.by_id(id) {
            return Some(format!("TABLE {}", quoted_name(table.name())));
        }
        let object = self.catalog.objects.by_id(id)?;
        Some(format!("{} {}", object.what().to_uppercase(), quoted_name(&object.name)))
    }

    /// Formats a privilege with its columns. Returns `None` if a column does not exist.
    fn privilege(&self, grant: &Grant) -> Option<String> {
        if grant.columns.is_empty() {
            return Some(grant.privilege.to_string());
        }
        let table = self.catalog.by_id(grant.on)?;
        let column = |id: &u32| Some(quoted_name(&table.definition().column(*id)?.name));
        let columns: Vec<Cow<'_, str>> = grant.columns.iter().map(column).collect::<Option<_>>()?;
        Some(format!("{}({})", grant.privilege, columns.join(", ")))
    }

    /// Returns the statement that sets the default time zone of a database without tables. Returns
    /// `None` if the option is not set.
    pub fn time_zone(&self) -> Option<String> {
        let zone = self.catalog.time_zone.as_ref()?;
        Some(format!("ALTER DATABASE SET OPTIONS (default_time_zone = '{zone}')"))
    }

    /// Returns a table's `CREATE TABLE` statement.
    pub fn table(&self, table: &Table) -> String {
        let parent = self.catalog.parent(table).map(|parent| parent.name());
        self.create(table, parent, true)
    }

    /// Returns the `CREATE TABLE` statement without foreign keys. Use it if the referenced tables
    /// may not exist yet.
    pub fn table_alone(&self, table: &Table) -> String {
        let parent = self.catalog.parent(table).map(|parent| parent.name());
        self.create(table, parent, false)
    }

    /// Like [`table_alone`](Self::table_alone), but also omits the row deletion policy, so that the
    /// table keeps all rows that are loaded into it.
    pub fn table_to_load(&self, table: &Table) -> String {
        let parent = self.catalog.parent(table).map(|parent| parent.name());
        self.create_without_deletion(table, parent, false)
    }

    /// Returns the statement that adds a table's row deletion policy, if it has one.
    pub fn add_deletion(&self, table: &Table) -> Option<String> {
        let name = quoted_name(table.name());
        let policy = self.deletion(table)?;
        Some(format!("ALTER TABLE {name} ADD ROW DELETION POLICY ({policy})"))
    }

    /// Returns the statements that add a table's foreign keys.
    pub fn references(&self, table: &Table) -> Vec<String> {
        let name = quoted_name(table.name());
        let all = table.definition().foreign_keys.iter();
        all.filter_map(|key| {
            Some(format!("ALTER TABLE {name} ADD {}", self.reference(table, key)?))
        })
        .collect()
    }

    /// Returns an index's `CREATE INDEX` statement.
    pub fn index(&self, table: &Table, index: &TableIndex) -> String {
        let parent = index.definition().interleaved_in.and_then(|id| self.catalog.by_id(id));
        table.create_index_statement(index, parent.map(|parent| parent.name()))
    }

    /// Returns the statement that creates an object. Returns `None` for a system role, and for the
    /// sequence of an identity column, which `CREATE TABLE` creates.
    pub fn object(&self, object: &Object) -> Option<String> {
        let name = quoted_name(&object.name);
        Some(match &object.kind {
            ObjectKind::View(view) => {
                let security = if view.is_definer { "DEFINER" } else { "INVOKER" };
                format!("CREATE VIEW {name} SQL SECURITY {security} AS {}", view.query)
            }
            ObjectKind::Sequence(sequence) if sequence.identity_of.is_some() => return None,
            ObjectKind::Sequence(sequence) => {
                format!("CREATE SEQUENCE {name} {}", self.sequence(object.id, sequence))
            }
            ObjectKind::Schema {} => format!("CREATE SCHEMA {name}"),
            ObjectKind::Role(_) if is_system(&object.name) => return None,
            ObjectKind::Role(_) => format!("CREATE ROLE {name}"),
            ObjectKind::Bundle(bundle) if self.has_descriptors => {
                format!("{} WITH DESCRIPTORS '{}'", bundle.statement(), bundle.descriptors)
            }
            ObjectKind::Bundle(bundle) => bundle.statement(),
        })
    }

    pub(super) fn create(
        &self,
        table: &Table,
        parent: Option<&str>,
        has_references: bool,
    ) -> String {
        let mut text = self.create_without_deletion(table, parent, has_references);
        if let Some(policy) = self.deletion(table) {
            text.push_str(&format!(",\n  ROW DELETION POLICY ({policy})"));
        }
        text
    }

    fn create_without_deletion(
        &self,
        table: &Table,
        parent: Option<&str>,
        has_references: bool,
    ) -> String {
        let definition = table.definition();
        let mut items: Vec<String> = table.columns().iter().map(|c| self.column(c)).collect();
        if has_references {
            let keys = definition.foreign_keys.iter();
            items.extend(keys.filter_map(|key| self.reference(table, key)));
        }
        items.extend(definition.checks.iter().map(|check| {
            format!("CONSTRAINT {} CHECK ({})", quoted_name(&check.name), check.formula.text)
        }));
        items.extend(definition.synonyms.iter().map(|n| format!("SYNONYM ({})", quoted_name(n))));
        let items: String = items.iter().map(|item| format!("  {item},\n")).collect();
        let key = table.key_columns(table.key().iter().map(|part| (part.column, part.desc)));
        let name = quoted_name(table.name());
        let mut text = format!("CREATE TABLE {name} (\n{items}) PRIMARY KEY ({key})");
        if let (Some(interleave), Some(parent)) = (table.interleave(), parent) {
            let parent = quoted_name(parent);
            let action = action(interleave.on_delete);
            text.push_str(&format!(",\n  INTERLEAVE IN PARENT {parent} ON DELETE {action}"));
        }
        text
    }

    /// Returns the condition of a table's row deletion policy, if the table has one.
    pub fn deletion(&self, table: &Table) -> Option<String> {
        let deletion = table.definition().deletion?;
        let column = quoted_name(&table.definition().column(deletion.column)?.name);
        Some(format!("OLDER_THAN({column}, INTERVAL {} DAY)", deletion.days))
    }

    /// Returns the text after `DEFAULT`, which is either the declared expression or a call that
    /// takes numbers from a named sequence. Returns `None` if the column has no `DEFAULT`.
    pub fn default_of(&self, column: &Column) -> Option<String> {
        if let Some(formula) = &column.default {
            return Some(formula.text.clone());
        }
        let object = self.catalog.objects.by_id(column.sequence?)?;
        let is_own = object.sequence()?.identity_of.is_some();
        let name = quoted_name(&object.name);
        (!is_own).then(|| format!("GET_NEXT_SEQUENCE_VALUE(SEQUENCE {name})"))
    }

    fn column(&self, column: &Column) -> String {
        let mut text = format!("{} {}", quoted_name(&column.name), column.declared_type());
        if column.not_null {
            text.push_str(" NOT NULL");
        }
        if let Some(default) = self.default_of(column) {
            text.push_str(&format!(" DEFAULT ({default})"));
        }
        let identity = column.sequence.and_then(|id| self.catalog.objects.by_id(id));
        if let Some(object) = identity
            && let Some(sequence) = object.sequence().filter(|own| own.identity_of.is_some())
        {
            let sequence = self.sequence(object.id, sequence);
            text.push_str(&format!(" GENERATED BY DEFAULT AS IDENTITY ({sequence})"));
        }
        let mut add = |word: &str, formula: &Option<Formula>| {
            if let Some(Formula { text: formula, .. }) = formula {
                text.push_str(&format!(" {word} ({formula})"));
            }
        };
        add("ON UPDATE", &column.on_update);
        add("AS", &column.generated);
        let words = [
            (column.is_stored, " STORED"),
            (column.hidden, " HIDDEN"),
            (column.commit_timestamp, " OPTIONS (allow_commit_timestamp = true)"),
        ];
        text.extend(words.into_iter().filter_map(|(is_set, word)| is_set.then_some(word)));
        text
    }

    fn sequence(&self, id: u32, sequence: &Sequence) -> String {
        let skip = sequence.skip.map(|(first, last)| format!(" SKIP RANGE {first}, {last}"));
        let start = self.counters.get(&id).copied().unwrap_or(sequence.start);
        format!("BIT_REVERSED_POSITIVE{} START COUNTER WITH {start}", skip.unwrap_or_default())
    }

    /// Returns the `CREATE TABLE` clause for a foreign key, or `None` if the referenced table is
    /// unknown.
    fn reference(&self, table: &Table, key: &ForeignKey) -> Option<String> {
        let to = self.catalog.by_id(key.table)?;
        let names = |table: &Table, ids: &[u32]| {
            let columns = ids.iter().filter_map(|id| table.definition().column(*id));
            let names: Vec<Cow<'_, str>> =
                columns.map(|column| quoted_name(&column.name).into_owned().into()).collect();
            names.join(", ")
        };
        let mut text = format!(
            "CONSTRAINT {} FOREIGN KEY ({}) REFERENCES {} ({})",
            quoted_name(&key.name),
            names(table, &key.columns),
            quoted_name(to.name()),
            names(to, &key.referenced),
        );
        if key.on_delete == OnDelete::Cascade {
            text.push_str(" ON DELETE CASCADE");
        }
        if !key.is_enforced() {
            text.push_str(" NOT ENFORCED");
        }
        Some(text)
    }
}

/// Returns the SQL keywords for an `ON DELETE` action.
pub fn action(on_delete: OnDelete) -> &'static str {
    match on_delete {
        OnDelete::Cascade => "CASCADE",
        OnDelete::NoAction => "NO ACTION",
    }
}
