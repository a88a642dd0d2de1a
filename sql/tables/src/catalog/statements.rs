//! Generates the statements that recreate an existing schema, for example in another database.

use super::clauses::Action;
use super::definition::{Column, Definition, ForeignKey, Formula, OnDelete};
use super::indexes::{self, options_clause, options_text};
use super::names::quoted_name;
use super::object::{Function, Parameter};
use super::options::DEFAULT_SEQUENCE_KIND;
use super::postgres::quote_path;
use super::role::Privilege;
use super::spelling::{SEQUENCE_CLAUSES, SEQUENCE_START, Spellings, loose};
use super::stream::Stream;
use super::{Catalog, Dialect, Grant, Object, ObjectKind, Sequence, Table, TableIndex, is_system};
use crate::Result;
use crate::catalog::stream::function_of_stream;
use crate::plants;
use proto::plant::has_fault;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;

/// Generates the statements that create the parts of a catalog.
pub struct Statements<'c> {
    pub(super) catalog: &'c Catalog,
    /// The next counter value for each sequence, keyed by sequence id. A sequence that is not
    /// listed here uses its declared start.
    pub counters: BTreeMap<u32, u64>,
    /// Whether `CREATE PROTO BUNDLE` has the clause `WITH DESCRIPTORS`. The default is `true`.
    pub has_descriptors: bool,
    /// Whether the text has the spelling of Google's emulator.
    pub(super) is_google: bool,
}

fn is_postgres(table: &Table) -> bool {
    table.definition().dialect() == Dialect::Postgres
}

impl<'c> Statements<'c> {
    /// Creates a statement generator for a catalog.
    pub fn new(catalog: &'c Catalog) -> Statements<'c> {
        Statements { catalog, counters: BTreeMap::new(), has_descriptors: true, is_google: false }
    }

    /// Like [`elements`](Self::elements), but spelled as Google's emulator prints a schema. Tools
    /// compare that text. The descriptors of a proto bundle and all options of the database are left out.
    pub fn as_google_prints(catalog: &Catalog) -> Vec<String> {
        Statements { has_descriptors: false, is_google: true, ..Statements::new(catalog) }
            .elements()
    }

    /// The text between a keyword or name and its list in parentheses.
    fn gap(&self) -> &'static str {
        if self.is_google { "" } else { " " }
    }

    /// The spellings of optional clauses, which only the text in Google's style follows.
    fn spellings(&self, declared: &Spellings) -> Spellings {
        if self.is_google { declared.clone() } else { Spellings::new() }
    }

    /// `CONSTRAINT name `, unless Google's spelling omits a name that was generated.
    fn constraint(&self, name: &str, id: u32) -> String {
        let is_generated = ["CK_", "FK_"].iter().any(|kind| name.starts_with(kind))
            && name.ends_with(&format!("_{id}"));
        if self.is_google && is_generated {
            String::new()
        } else {
            format!("CONSTRAINT {} ", quoted_name(name))
        }
    }

    /// Returns the statements that create the whole schema. Each statement comes after the
    /// statements that it depends on.
    pub fn all(&self) -> Vec<String> {
        self.time_zone().into_iter().chain(self.elements()).collect()
    }

    /// Like [`all`](Self::all), but without the database options.
    pub fn elements(&self) -> Vec<String> {
        let catalog = self.catalog;
        let mut all = self.before_tables();
        let mut listed = BTreeSet::new();
        let mut later = Vec::new();
        let roots = catalog.tables().filter(|table| table.interleave().is_none());
        let mut tables: Vec<_> =
            roots.flat_map(|r| once(r.clone()).chain(catalog.descendants(r.id()))).collect();
        if self.is_google {
            tables.sort_by_key(|table| table.id());
        }
        for table in tables {
            listed.insert(table.id());
            let references = &table.definition().foreign_keys;
            if references.iter().all(|key| listed.contains(&key.table))
                && table.definition().unproven.is_empty()
            {
                all.push(self.table(&table));
            } else {
                all.push(self.table_alone(&table));
                later.extend(self.references(&table));
            }
            let indexes = table.declared_indexes().filter(|i| !i.definition().is_managed);
            let mut indexes = Vec::from_iter(indexes);
            if self.is_google {
                indexes.sort_by_key(|index| index.name());
            }
            all.extend(indexes.into_iter().map(|index| self.index(&table, index)));
        }
        all.extend(later);
        all.extend(catalog.tables().flat_map(|table| self.nullable(table)));
        all.extend(catalog.tables().flat_map(|table| Self::last_of(table)));
        all.extend(self.readers().into_iter().filter_map(|object| self.object(object)));
        all.extend(self.last_of_objects(catalog.objects.iter()));
        all.extend(self.grants());
        all.extend(self.sequence_kind().filter(|_| !self.is_google));
        all
    }

    /// The statement for `default_sequence_kind`. It follows the tables, because it would change
    /// the kind of their older `serial` columns.
    pub(super) fn sequence_kind(&self) -> Option<String> {
        let option = format!("{DEFAULT_SEQUENCE_KIND} = 'bit_reversed_positive'");
        self.catalog
            .objects
            .reverses_bits()
            .then(|| format!("ALTER DATABASE SET OPTIONS ({option})"))
    }

    /// The statements of the objects that need no table. One can have moved into a newer schema.
    pub(super) fn before_tables(&self) -> Vec<String> {
        let mut all = Vec::from_iter(
            self.catalog
                .objects
                .iter()
                .filter(|object| object.view().is_none() && !follows_tables(object)),
        );
        all.sort_by_key(|object| !object.is_schema() && self.catalog.dialect == Dialect::Postgres);
        all.into_iter().filter_map(|object| self.object(object)).collect()
    }

    /// Returns the objects that need tables: vector indexes, functions, graphs, views and change
    /// streams. Each comes after those that it uses.
    pub fn readers(&self) -> Vec<&Object> {
        let mut rest: Vec<&Object> =
            self.catalog.objects.iter().filter(|of| follows_tables(of)).collect();
        rest.extend(self.views());
        let mut missing: BTreeSet<u32> = rest.iter().map(|object| object.id).collect();
        let mut rest =
            Vec::from_iter(rest.into_iter().map(|user| (user, self.catalog.sources(user))));
        let mut sorted = Vec::new();
        while !rest.is_empty() {
            let free = rest.iter().position(|(_, sources)| sources.is_disjoint(&missing));
            let (next, _) = rest.remove(free.unwrap_or(0));
            missing.remove(&next.id);
            sorted.push(next);
        }
        sorted
    }

    fn stream(&self, name: &str, stream: &Stream) -> String {
        let options = if self.is_google && !stream.options.is_empty() {
            format!(" OPTIONS ( {} )", options_text(&stream.options))
        } else {
            options_clause(&stream.options)
        };
        format!("CREATE CHANGE STREAM {name}{}{options}", self.watched(stream))
    }

    /// The clause `FOR` of a change stream, with a space before it.
    pub fn watched(&self, stream: &Stream) -> String {
        let table = |(id, columns): &(u32, Option<Vec<u32>>)| {
            let table = self.catalog.by_id(*id)?;
            let columns = columns.as_ref().map(|ids| format!("({})", table.listed(ids, "", ", ")));
            Some(format!("{}{}", quoted_name(table.name()), columns.unwrap_or_default()))
        };
        match stream.tables.iter().filter_map(table).collect::<Vec<String>>() {
            _ if stream.is_for_all => " FOR ALL".to_owned(),
            tables if tables.is_empty() => String::new(),
            tables => format!(" FOR {}", tables.join(", ")),
        }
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
        if self.catalog.dialect == Dialect::Postgres {
            let grants = |object: &Object| Some(self.postgres_grants(&object.name, object.role()?));
            return all.filter_map(grants).flatten().collect();
        }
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
                if let Some(object) =
                    self.catalog.objects.by_id(id).filter(|object| follows_tables(object))
                {
                    statements.extend(grants.map(|grant| {
                        let what = match (grant.privilege, object.stream()) {
                            (Privilege::Select, _) => format!("SELECT ON {element}"),
                            (_, None) => format!("EXECUTE ON {element}"),
                            _ => format!(
                                "EXECUTE ON TABLE FUNCTION {}",
                                quoted_name(&function_of_stream(&object.name))
                            ),
                        };
                        format!("GRANT {what} TO ROLE {name}")
                    }));
                    continue;
                }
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
        let zone = Dialect::GoogleSql.string(self.catalog.time_zone.as_ref()?);
        Some(format!("ALTER DATABASE SET OPTIONS (default_time_zone = {zone})"))
    }

    /// Returns a table's `CREATE TABLE` statement.
    pub fn table(&self, table: &Table) -> String {
        let parent = self.catalog.parent(table).map(|parent| parent.name());
        self.create(table, parent, true)
    }

    /// Returns the statements that create a table and its indexes.
    pub fn table_and_indexes(&self, table: &Table) -> Vec<String> {
        let declared = table.declared_indexes().filter(|index| !index.definition().is_managed);
        once(self.table(table)).chain(declared.map(|index| self.index(table, index))).collect()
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

    /// Returns the statement for a table `draft` with only the columns and the primary key of
    /// another, and the positions of these columns. `key_name` names its primary key.
    ///
    /// # Errors
    /// `Internal` if the table is damaged.
    pub fn bare_copy(
        &self,
        table: &Table,
        draft: &str,
        key_name: String,
    ) -> Result<(String, Vec<usize>)> {
        let old = table.definition();
        let bare = |column: &Column| Column {
            proto: column.proto.clone(),
            vector_length: column.vector_length,
            precision: column.precision.filter(|_| !has_fault(plants::COPY_WITHOUT_PRECISION)),
            declared: column.declared,
            hidden: column.is_internal(),
            ..Column::new(column.id, &column.name, column.data_type, false)
        };
        let columns = old
            .columns
            .iter()
            .filter(|column| !column.is_tokenlist() && !column.filling && !column.serves_index);
        let added = old.unique_constraints().find(|index| index.is_primary);
        let key = added.map_or(&old.key, |index| &index.key).clone();
        let mut new = Definition::new(old.id, draft, columns.map(bare).collect(), key);
        new.key_name = (added.is_some() || old.key_name.is_some()).then_some(key_name);
        let is_copied =
            |at: &usize| new.column(table.columns()[*at].id).is_some_and(|column| !column.hidden);
        let positions = (0..table.columns().len()).filter(is_copied).collect();
        // Strict mode refuses a name for the primary key, and Google's spelling has none.
        let is_google = is_postgres(table) && self.catalog.is_strict();
        let statements = Statements { is_google, ..Statements::new(self.catalog) };
        Ok((statements.table(&Table::new(self.catalog.prefix, new, &[])?), positions))
    }

    /// Returns the statement that adds a table's row deletion policy, if it has one.
    pub fn add_deletion(&self, table: &Table) -> Option<String> {
        if is_postgres(table) {
            return Some(format!(
                "ALTER TABLE {} ADD {}",
                quote_path(table.name()),
                Self::postgres_deletion(table)?
            ));
        }
        let name = quoted_name(table.name());
        let policy = self.deletion(table)?;
        Some(format!("ALTER TABLE {name} ADD ROW DELETION POLICY ({policy})"))
    }

    /// Returns the statements that add a table's foreign keys.
    pub fn references(&self, table: &Table) -> Vec<String> {
        let name = quoted_name(table.name());
        let all = table.definition().foreign_keys.iter();
        if is_postgres(table) {
            let clauses = all.filter_map(|key| self.postgres_reference(table, key));
            return clauses
                .map(|clause| format!("ALTER TABLE {} ADD {clause}", quote_path(table.name())))
                .collect();
        }
        all.filter_map(|key| {
            Some(format!("ALTER TABLE {name} ADD {}", self.reference(table, key)?))
        })
        .collect()
    }

    /// Returns an index's `CREATE INDEX` statement, or `ALTER TABLE` for a `UNIQUE` constraint.
    pub fn index(&self, table: &Table, index: &TableIndex) -> String {
        let parent = index
            .definition()
            .search
            .as_ref()
            .map_or(index.definition().interleaved_in, |of| of.interleaved_in);
        let parent = parent.and_then(|id| self.catalog.by_id(id));
        if is_postgres(table) {
            return self.postgres_index(
                table,
                index.definition(),
                parent.map(|parent| parent.name()),
            );
        }
        indexes::written(table, index.definition(), parent.map(|parent| parent.name()), self.gap())
    }

    /// Returns the statement that creates an object. Returns `None` for a system role, and for the
    /// sequence of an identity column, which `CREATE TABLE` creates.
    pub fn object(&self, object: &Object) -> Option<String> {
        if self.catalog.dialect == Dialect::Postgres
            && let Some(statement) = self.postgres_object(object)
        {
            return Some(statement);
        }
        let name = quoted_name(&object.name);
        let spellings = &self.spellings(&object.spellings);
        let has_start = spellings.contains_key(SEQUENCE_START);
        Some(match &object.kind {
            ObjectKind::View(view) => {
                let security = if view.is_definer { "DEFINER" } else { "INVOKER" };
                format!(
                    "CREATE VIEW {name} SQL SECURITY {security} AS {}",
                    object.written(&view.query)
                )
            }
            ObjectKind::Sequence(sequence) if sequence.identity_of.is_some() => return None,
            ObjectKind::Sequence(sequence)
                if self.is_google
                    && !object.ascends
                    && !spellings.contains_key(SEQUENCE_CLAUSES) =>
            {
                format!("CREATE SEQUENCE {name} {}", sequence_options(sequence, has_start))
            }
            ObjectKind::Sequence(sequence) => {
                format!("CREATE SEQUENCE {name} {}", self.sequence(object, sequence, has_start))
            }
            ObjectKind::Schema => format!("CREATE SCHEMA {name}"),
            ObjectKind::ChangeStream(stream) => self.stream(&name, stream),
            ObjectKind::Function(function) => create_function(object, function),
            ObjectKind::Graph(graph) => graph.statement(&object.name),
            ObjectKind::VectorIndex(index) => {
                indexes::vector(&object.name, self.catalog.by_id(index.table)?, index, self.gap())
            }
            ObjectKind::LocalityGroup(options) if object.name != "default" => {
                format!("CREATE LOCALITY GROUP {name}{}", options_clause(options))
            }
            ObjectKind::LocalityGroup(options) if !options.is_empty() => {
                format!("ALTER LOCALITY GROUP `default` SET{}", options_clause(options))
            }
            ObjectKind::DatabaseOptions(_) if !self.is_google => {
                let mut options = self.catalog.objects.database_options();
                options.retain(|(name, _)| name != DEFAULT_SEQUENCE_KIND);
                let options = Some(options).filter(|all| !all.is_empty())?;
                format!("ALTER DATABASE SET{}", options_clause(&options))
            }
            ObjectKind::LocalityGroup(_)
            | ObjectKind::DatabaseOptions(_)
            | ObjectKind::Enum(_)
            | ObjectKind::DroppedStream => return None,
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
        if is_postgres(table) {
            text.extend(Self::postgres_deletion(table).map(|policy| format!(" {policy}")));
        } else if let Some(policy) = self.deletion(table) {
            let gap = if self.is_google { " " } else { "\n  " };
            text.push_str(&format!(",{gap}ROW DELETION POLICY ({policy})"));
        }
        text
    }

    fn create_without_deletion(
        &self,
        table: &Table,
        parent: Option<&str>,
        has_references: bool,
    ) -> String {
        if is_postgres(table) {
            return self.postgres_table(table, parent, has_references);
        }
        let definition = table.definition();
        let gap = self.gap();
        let declared = table.columns().iter().filter(|column| !column.serves_index);
        let mut items = Vec::from_iter(declared.map(|column| self.column(table, column)));
        if has_references {
            let keys = definition.foreign_keys.iter();
            items.extend(keys.filter_map(|key| self.reference(table, key)));
        }
        items.extend(definition.checks.iter().map(|check| {
            format!(
                "{}CHECK{gap}({})",
                self.constraint(&check.name, check.id),
                definition.written(&check.formula)
            )
        }));
        items.extend(
            definition.synonyms.iter().map(|n| format!("SYNONYM{gap}({})", quoted_name(n))),
        );
        let items: String = items.iter().map(|item| format!("  {item},\n")).collect();
        let key = table.key_columns(table.key().iter().map(|part| (part.column, part.desc)));
        let name = quoted_name(table.name());
        let mut text = format!("CREATE TABLE {name} (\n{items}) PRIMARY KEY{gap}({key})");
        if let (Some(interleave), Some(parent)) = (table.interleave(), parent) {
            let parent = quoted_name(parent);
            let action = action(interleave.on_delete);
            text.push_str(&if definition.is_loose {
                format!(",\n  INTERLEAVE IN {parent}")
            } else {
                format!(",\n  INTERLEAVE IN PARENT {parent} ON DELETE {action}")
            });
        }
        let options = definition.options.clone();
        if !options.is_empty() {
            text.push_str(&format!(",\n {}", options_clause(&options)));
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

    /// Like [`default_of`](Self::default_of), but as it was declared.
    pub fn written_default(&self, table: &Table, column: &Column) -> Option<String> {
        if let Some(formula) = &column.default {
            return Some(table.definition().written(formula).to_owned());
        }
        let default = self.default_of(column)?;
        Some(table.definition().spellings.get(&loose(&default)).cloned().unwrap_or(default))
    }

    fn column(&self, table: &Table, column: &Column) -> String {
        let mut text = format!("{} {}", quoted_name(&column.name), column.declared_type());
        if column.not_null {
            text.push_str(" NOT NULL");
        }
        if let Some(default) = self.written_default(table, column) {
            text.push_str(&format!(" DEFAULT ({default})"));
        }
        let identity = column.sequence.and_then(|id| self.catalog.objects.by_id(id));
        if let Some(object) = identity
            && let Some(sequence) = object.sequence().filter(|own| own.identity_of.is_some())
        {
            // Print the implicit `rowid` as bit-reversed, because Cloud Spanner has no ascending keys.
            let is_implicit = self.is_google && column.hidden && object.ascends;
            let sequence = if is_implicit {
                "BIT_REVERSED_POSITIVE".to_owned()
            } else {
                self.sequence(object, sequence, false)
            };
            text.push_str(&format!(" GENERATED BY DEFAULT AS IDENTITY ({sequence})"));
        }
        let mut add = |word: &str, formula: &Option<Formula>| {
            if let Some(formula) = formula {
                text.push_str(&format!(" {word} ({})", table.definition().written(formula)));
            }
        };
        add("ON UPDATE", &column.on_update);
        add("AS", &column.generated);
        let words = [(column.is_stored, " STORED"), (column.hidden, " HIDDEN")];
        text.extend(words.into_iter().filter_map(|(is_set, word)| is_set.then_some(word)));
        text.extend(column.synonym.iter().map(|name| format!(" SYNONYM ({})", quoted_name(name))));
        let mut options = column.options.clone();
        options.extend(
            column.commit_timestamp.then(|| ("allow_commit_timestamp".into(), "true".into())),
        );
        if self.is_google && !options.is_empty() {
            return format!("{text} OPTIONS (\n    {}\n  )", options_text(&options));
        }
        text + &options_clause(&options)
    }

    fn sequence(&self, object: &Object, sequence: &Sequence, has_start: bool) -> String {
        let skip = sequence.skip.map(|(first, last)| format!(" SKIP RANGE {first}, {last}"));
        let start = self.counters.get(&object.id).copied().unwrap_or(sequence.start);
        if object.ascends {
            return format!("START WITH {}{}", start.max(1), skip.unwrap_or_default());
        }
        let start = (!self.is_google || has_start || start > 1)
            .then(|| format!(" START COUNTER WITH {start}"));
        format!("BIT_REVERSED_POSITIVE{}{}", skip.unwrap_or_default(), start.unwrap_or_default())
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
        let gap = self.gap();
        let mut text = format!(
            "FOREIGN KEY{gap}({}) REFERENCES {}{gap}({})",
            names(table, &key.columns),
            quoted_name(to.name()),
            names(to, &key.referenced),
        );
        if key.on_delete == OnDelete::Cascade {
            text.push_str(" ON DELETE CASCADE");
        } else if table.definition().conduct(key).action(key, true) == Action::SetNull {
            text.push_str(" ON DELETE SET NULL");
        } else if let Some(action) =
            self.spellings(&table.definition().spellings).get(&loose(&text))
        {
            text.push_str(action);
        }
        if !key.is_enforced() {
            text.push_str(" NOT ENFORCED");
        }
        Some(self.constraint(&key.name, key.id) + &text)
    }
}

fn sequence_options(sequence: &Sequence, has_start: bool) -> String {
    let mut options = vec!["sequence_kind = 'bit_reversed_positive'".to_owned()];
    if let Some((first, last)) = sequence.skip {
        options.extend([format!("skip_range_min = {first}"), format!("skip_range_max = {last}")]);
    }
    options.extend(
        (has_start || sequence.start > 1)
            .then(|| format!("start_with_counter = {}", sequence.start)),
    );
    format!("OPTIONS (\n  {})", options.join(",\n  "))
}

fn create_function(object: &Object, function: &Function) -> String {
    let parameter = |Parameter { name, of, default }: &Parameter| {
        let default = default.as_ref().map(|default| format!(" DEFAULT {default}"));
        format!("{} {of}{}", quoted_name(name), default.unwrap_or_default())
    };
    let parameters = Vec::from_iter(function.parameters.iter().map(parameter)).join(", ");
    let returns = function.returns.as_ref().map(|returns| format!(" RETURNS {returns}"));
    let (name, returns) = (quoted_name(&object.name), returns.unwrap_or_default());
    let body = object.written(&function.body);
    format!("CREATE FUNCTION {name}({parameters}){returns} SQL SECURITY INVOKER AS ({body})")
}

/// Whether an object can only be created after the tables. Views are sorted separately.
fn follows_tables(object: &Object) -> bool {
    use ObjectKind as K;
    match object.kind {
        K::ChangeStream(_) | K::Function(_) | K::Graph(_) | K::VectorIndex(_) => true,
        K::View(_)
        | K::Sequence(_)
        | K::Schema
        | K::Role(_)
        | K::Bundle(_)
        | K::DroppedStream
        | K::LocalityGroup(_)
        | K::Enum(_)
        | K::DatabaseOptions(_) => false,
    }
}

/// Returns the SQL keywords for an `ON DELETE` action.
pub fn action(on_delete: OnDelete) -> &'static str {
    match on_delete {
        OnDelete::Cascade => "CASCADE",
        OnDelete::NoAction => "NO ACTION",
    }
}
