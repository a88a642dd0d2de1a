//! The statements that recreate a schema in PostgreSQL's dialect (G37).

use super::clauses::{ALL_LETTERS, Commented, Counting, default_name};
use super::indexes::clause;
use super::stream::Stream;
use super::{
    Column, Dialect, ForeignKey, Grant, Index, Numbering, Object, ObjectKind, OnDelete, Options,
    Privilege, Role, Search, Sequence, Statements, Table, VectorIndex,
};
use crate::catalog::options_text;
use crate::value::{Declared, Type};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The function that reads a change stream has this name in the schema `spanner`, and then the stream's.
pub const STREAM_FUNCTION: &str = "read_json_";

/// The keywords that are not `unreserved`, and so need quotes as names.
pub const KEYWORDS: &str = "all analyse analyze and any array as asc asymmetric authorization between bigint binary \
    bit boolean both case cast char character check coalesce collate collation column concurrently \
    constraint create cross current_catalog current_date current_role current_schema current_time \
    current_timestamp current_user dec decimal default deferrable desc distinct do else end except exists \
    extract false fetch float for foreign freeze from full grant greatest group grouping having ilike in \
    initially inner inout int integer intersect interval into is isnull join lateral leading least left \
    like limit localtime localtimestamp national natural nchar none normalize not notnull null nullif \
    numeric offset on only or order out outer overlaps overlay placing position precision primary real \
    references returning right row select session_user setof similar smallint some substring symmetric \
    table tablesample then time timestamp to trailing treat trim true union unique user using values \
    varchar variadic verbose when where window with";

/// A name as a statement must write it.
pub fn quote_ident(name: &str) -> String {
    static ALL: LazyLock<BTreeSet<&str>> = LazyLock::new(|| KEYWORDS.split_whitespace().collect());
    let is_plain = name.starts_with(|char: char| char.is_ascii_lowercase() || char == '_')
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
        && !ALL.contains(name);
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

/// A name that may have a schema, as a statement must write it.
pub fn quote_path(name: &str) -> String {
    Dialect::Postgres.quoted(name)
}

/// The name of an index or a key, which is in the schema of its table.
fn own_name(name: &str) -> String {
    quote_ident(name.rsplit('.').next().unwrap_or(name))
}

/// The type that stands for a stored type, as a statement declares it.
pub fn type_text(stored: Type, declared: Option<Declared>) -> String {
    let declared = declared.unwrap_or_else(|| Declared::of_stored(stored));
    let is_array = matches!(stored, Type::Array(_)) && !declared.is_vector();
    let declared =
        declared.as_enum().map_or_else(|| declared.to_string(), |of| quote_path(&of.name));
    format!("{declared}{}", if is_array { "[]" } else { "" })
}

fn names(table: &Table, ids: impl IntoIterator<Item = u32>) -> String {
    let name = |id| Some(quote_ident(&table.definition().column(id)?.name));
    Vec::from_iter(ids.into_iter().filter_map(name)).join(", ")
}

fn action(action: OnDelete) -> &'static str {
    if action == OnDelete::Cascade { " ON DELETE CASCADE" } else { "" }
}

/// `LOCALITY GROUP` and `COLUMNAR POLICY`, in this order.
fn tuning(options: &Options) -> String {
    let clause = |name: &str| {
        let (_, value) = options.iter().find(|(own, _)| own == name)?;
        Some(format!(" {} {}", name.replace('_', " ").to_uppercase(), quote_ident(value)))
    };
    ["locality_group", "columnar_policy"].into_iter().filter_map(clause).collect()
}

/// The conditions of `WHERE … IS NOT NULL`.
fn filter(table: &Table, ids: &[u32]) -> String {
    let all = ids.iter().map(|id| format!("{} IS NOT NULL", names(table, [*id])));
    clause(" WHERE (", &Vec::from_iter(all).join(" AND "), ")")
}

fn search_index(table: &Table, index: &Index, search: &Search, parent: Option<&str>) -> String {
    let list = |ids: &[u32]| names(table, ids.iter().copied());
    let key = |(id, descends): &(u32, bool)| list(&[*id]) + if *descends { " DESC" } else { "" };
    let (name, on) = (own_name(&index.name), quote_path(table.name()));
    [
        format!("CREATE SEARCH INDEX {name} ON {on} ({})", list(&search.lists)),
        clause(" INCLUDE (", &list(&search.storing), ")"),
        clause(" PARTITION BY ", &list(&search.partition), ""),
        clause(" ORDER BY ", &Vec::from_iter(search.order.iter().map(key)).join(", "), ""),
        clause(" INTERLEAVE IN ", &parent.map(quote_path).unwrap_or_default(), ""),
        filter(table, &index.filter),
        clause(" WITH (", &options_text(&index.options), ")"),
    ]
    .concat()
}

fn vector_index(name: &str, table: &Table, index: &VectorIndex) -> String {
    let list = |ids: &[u32]| names(table, ids.iter().copied());
    let (name, on) = (own_name(name), quote_path(table.name()));
    [
        format!("CREATE INDEX {name} ON {on} USING scann ({})", list(&index.columns)),
        clause(" INCLUDE (", &list(&index.storing), ")"),
        clause(" WITH (", &options_text(&index.options), ")"),
        filter(table, &index.filter),
    ]
    .concat()
}

impl Statements<'_> {
    pub(super) fn postgres_table(
        &self,
        table: &Table,
        parent: Option<&str>,
        has_references: bool,
    ) -> String {
        let (definition, visible) =
            (table.definition(), table.columns().iter().filter(|column| !column.is_internal()));
        let mut items = Vec::from_iter(visible.map(|column| self.postgres_column(column)));
        let key = names(table, definition.key.iter().map(|part| part.column));
        items.extend(definition.key_name.iter().map(|name| {
            // Cloud Spanner refuses a name for a primary key.
            let is_generated =
                own_name(name) == quote_ident(&default_name(table.name(), "", "pkey"));
            if self.is_google && (is_generated || self.catalog.is_strict()) {
                format!("PRIMARY KEY({key})")
            } else {
                format!("CONSTRAINT {} PRIMARY KEY ({key})", own_name(name))
            }
        }));
        items.extend(
            definition.checks.iter().filter(|check| !definition.unproven.contains(&check.id)).map(
                |check| {
                    let text = &check.formula.text;
                    format!("CONSTRAINT {} CHECK ({text})", quote_ident(&check.name))
                },
            ),
        );
        items.extend(
            definition
                .foreign_keys
                .iter()
                .filter(|_| has_references)
                .filter_map(|key| self.postgres_reference(table, key)),
        );
        items.extend(definition.synonyms.iter().map(|name| format!("SYNONYM({})", own_name(name))));
        let mut text =
            format!("CREATE TABLE {} (\n  {}\n)", quote_path(table.name()), items.join(",\n  "));
        text += &tuning(&definition.options);
        match table.interleave().zip(parent.map(quote_path)) {
            Some((_, parent)) if definition.is_loose => text += &format!(" INTERLEAVE IN {parent}"),
            Some((link, parent)) => {
                text += &format!(" INTERLEAVE IN PARENT {parent}{}", action(link.on_delete))
            }
            None => {}
        }
        text
    }

    fn postgres_column(&self, column: &Column) -> String {
        let object = column.sequence.and_then(|id| self.catalog.objects.by_id(id));
        // Earlier releases have kept the mark of a column that got another default.
        let is_own = object
            .and_then(Object::sequence)
            .is_some_and(|sequence| sequence.identity_of.is_some());
        let numbering = column.numbering.filter(|_| is_own);
        let numbering =
            numbering.map(|own| if self.is_portable() { Numbering::ByDefault } else { own });
        let data_type =
            match (numbering, column.declared.map(|declared| declared.base.facts().length)) {
                (Some(Numbering::Serial), Some(bytes)) => format!("serial{bytes}"),
                _ => Dialect::Postgres.type_of(column),
            };
        let clause = match (numbering, object.and_then(|object| Some((object, object.sequence()?))))
        {
            (Some(Numbering::Serial), _) => None,
            (Some(numbering), Some((object, sequence))) => {
                let when = if numbering == Numbering::Always { "ALWAYS" } else { "BY DEFAULT" };
                Some(format!(
                    " GENERATED {when} AS IDENTITY ({})",
                    self.postgres_sequence(object, sequence)
                ))
            }
            (_, Some((object, _))) if column.default.is_none() => Some(format!(
                " DEFAULT nextval({})",
                Dialect::Postgres.string(&quote_path(&object.name))
            )),
            _ => column.default.as_ref().map(|of| format!(" DEFAULT ({})", of.text)),
        };
        let generated = column.generated.as_ref().map(|value| {
            let kind = if column.is_stored { "STORED" } else { "VIRTUAL" };
            let hidden = if column.hidden { " HIDDEN" } else { "" };
            format!(" GENERATED ALWAYS AS ({}) {kind}{hidden}", value.text)
        });
        let on_update = column.on_update.iter().map(|value| format!(" ON UPDATE ({})", value.text));
        let length = column.vector_length.map(|length| format!(" VECTOR LENGTH {length}"));
        let more = String::from_iter(on_update.chain(length));
        let not_null = if column.not_null { " NOT NULL" } else { "" };
        let collation = if column.has_collation_c { " COLLATE \"C\"" } else { "" };
        format!(
            "{} {data_type}{collation}{}{more}{not_null}{}",
            quote_ident(&column.name),
            clause.or(generated).unwrap_or_default(),
            tuning(&column.options)
        )
    }

    /// Whether the text must load in strict mode, which has only bit-reversed sequences.
    fn is_portable(&self) -> bool {
        self.is_google && self.catalog.is_strict()
    }

    fn postgres_sequence(&self, object: &Object, sequence: &Sequence) -> String {
        let skip = sequence.skip.map(|(first, last)| format!(" SKIP RANGE {first} {last}"));
        let start = self.counters.get(&object.id).copied().unwrap_or(sequence.start).max(1);
        if self.is_portable() {
            let skip = skip.unwrap_or_default();
            return format!("BIT_REVERSED_POSITIVE{skip} START COUNTER WITH {start}");
        }
        let name = (sequence.identity_of.is_some() && !object.is_unnamed())
            .then(|| format!(" SEQUENCE NAME {}", own_name(&object.name)));
        let own = Counting::of(object, None);
        // Failed draws and spare numbers move a counter more than one step beyond the end.
        let bounded = self.catalog.named_sequence(object).filter(|_| object.ascends);
        let start = bounded.map_or(start, |of| {
            let end = (of.counting.greatest() as u64).saturating_add(own.increment);
            start.min(end).max(of.counting.min.max(1) as u64)
        });
        let options = [
            (own.base != crate::value::BaseType::Int8)
                .then(|| format!(" AS {}", own.base.facts().sql_name)),
            (own.increment != 1).then(|| format!(" INCREMENT BY {}", own.increment)),
            (own.min != 1).then(|| format!(" MINVALUE {}", own.min)),
            own.max.map(|max| format!(" MAXVALUE {max}")),
            (object.ascends && start != own.start).then(|| format!(" RESTART WITH {start}")),
            name,
            skip,
        ];
        let options = String::from_iter(options.into_iter().flatten());
        if object.ascends {
            format!("START WITH {}{options}", own.start)
        } else {
            format!("BIT_REVERSED_POSITIVE START COUNTER WITH {start}{options}")
        }
    }

    /// The statements that take back the `NOT NULL` that `serial` and identity columns imply.
    pub(super) fn nullable(&self, table: &Table) -> Vec<String> {
        let needs_one = |column: &&Column| {
            self.catalog.dialect == Dialect::Postgres
                && column.numbering.is_some()
                && !column.not_null
                && !column.is_internal()
        };
        let statement = |column: &Column| {
            let (table, name) = (quote_path(table.name()), quote_ident(&column.name));
            format!("ALTER TABLE {table} ALTER COLUMN {name} DROP NOT NULL")
        };
        table.columns().iter().filter(needs_one).map(statement).collect()
    }

    /// The statements that give `serial` columns their counters, which their type cannot say.
    pub(super) fn restarts(&self, table: &Table) -> Vec<String> {
        let restart = |column: &Column| {
            let (name, next) = (
                quote_ident(&column.name),
                self.counters.get(&column.sequence?).filter(|next| **next > 1)?,
            );
            Some(format!(
                "ALTER TABLE {} ALTER COLUMN {name} RESTART WITH {next}",
                quote_path(table.name())
            ))
        };
        table
            .columns()
            .iter()
            .filter(|column| column.numbering == Some(Numbering::Serial))
            .filter(|column| {
                column
                    .sequence
                    .and_then(|id| self.catalog.objects.by_id(id)?.sequence()?.identity_of)
                    .is_some()
            })
            .filter_map(restart)
            .collect()
    }

    /// The statements about a table that follow its rows and foreign keys.
    pub(super) fn last_of(table: &Table) -> Vec<String> {
        let (definition, name) = (table.definition(), quote_path(table.name()));
        let checks =
            definition.checks.iter().filter(|check| definition.unproven.contains(&check.id));
        let checks = checks.map(|check| {
            format!(
                "ALTER TABLE {name} ADD CONSTRAINT {} CHECK ({}) NOT VALID",
                quote_ident(&check.name),
                check.formula.text
            )
        });
        let part = |id: u32| {
            let indexes = definition.indexes.iter().map(|of| (of.id, &of.name));
            let checks = definition.checks.iter().map(|of| (of.id, &of.name));
            let mut all = indexes
                .chain(checks)
                .chain(definition.foreign_keys.iter().map(|of| (of.id, &of.name)));
            all.find(|(own, _)| *own == id)
                .map(|(_, name)| name)
                .or(definition.key_name.as_ref())?
                .rsplit('.')
                .next()
        };
        let comments = definition.comments.iter().filter_map(|(subject, text)| {
            let subject = match *subject {
                Commented::Table => format!("TABLE {name}"),
                Commented::Column(id) => format!("COLUMN {name}.{}", names(table, [id])),
                Commented::Index(id) => format!(
                    "INDEX {}",
                    quote_path(&super::clauses::in_schema_of(table.name(), part(id)?))
                ),
                Commented::Constraint(id) => {
                    format!("CONSTRAINT {} ON {name}", quote_ident(part(id)?))
                }
            };
            Some(format!("COMMENT ON {subject} IS {}", Dialect::Postgres.string(text)))
        });
        checks.chain(comments).collect()
    }

    /// The statements about objects that need all tables: owners of sequences, and comments.
    pub(super) fn last_of_objects<'o>(
        &self,
        objects: impl Iterator<Item = &'o Object>,
    ) -> Vec<String> {
        let mut all = Vec::new();
        for object in objects {
            let sequence = self.catalog.named_sequence(object);
            let name = quote_path(sequence.as_ref().map_or(&object.name, |of| &of.name));
            let owner = sequence.filter(|of| of.counting.owner.is_some()).and_then(|of| of.owner);
            all.extend(owner.map(|(table, column)| {
                format!(
                    "ALTER SEQUENCE {name} OWNED BY {}.{}",
                    quote_path(table.name()),
                    quote_ident(&column.name)
                )
            }));
            all.extend(object.comment.iter().map(|text| {
                format!(
                    "COMMENT ON {} {name} IS {}",
                    object.what().to_uppercase(),
                    Dialect::Postgres.string(text)
                )
            }));
        }
        all
    }

    /// The statement that gives a new database the locale `C`, if this one has it.
    pub(super) fn locale(&self) -> Option<String> {
        let catalog = self.catalog;
        let is_needed = catalog.dialect == Dialect::Postgres && !catalog.has_all_letters();
        is_needed.then(|| format!("ALTER DATABASE SET {} = 'C'", ALL_LETTERS.0))
    }

    /// The statements that give a database its settings.
    pub(super) fn settings(&self) -> impl Iterator<Item = String> {
        self.catalog.objects.settings().filter(|setting| *setting != ALL_LETTERS).map(
            |(name, value)| {
                // A path is stored as a list of quoted names.
                let value = if name == "search_path" && value != "\"\"" {
                    value.to_owned()
                } else {
                    Dialect::Postgres.string(value)
                };
                format!("ALTER DATABASE SET {} = {value}", quote_path(name))
            },
        )
    }

    pub(super) fn postgres_deletion(table: &Table) -> Option<String> {
        let deletion = table.definition().deletion?;
        Some(format!(
            "TTL INTERVAL '{} days' ON {}",
            deletion.days,
            names(table, [deletion.column])
        ))
    }

    pub(super) fn postgres_reference(&self, table: &Table, key: &ForeignKey) -> Option<String> {
        let to = self.catalog.by_id(key.table)?;
        let (own, referenced) =
            (names(table, key.columns.clone()), names(to, key.referenced.clone()));
        let (name, to) = (quote_ident(&key.name), quote_path(to.name()));
        Some(format!(
            "CONSTRAINT {name} FOREIGN KEY ({own}) REFERENCES {to} ({referenced}){}{}",
            table.definition().conduct(key).clauses(key),
            if table.definition().unproven.contains(&key.id) { " NOT VALID" } else { "" }
        ))
    }

    pub(super) fn postgres_index(
        &self,
        table: &Table,
        index: &Index,
        parent: Option<&str>,
    ) -> String {
        if let Some(search) = &index.search {
            return search_index(table, index, search, parent);
        }
        if let Some(declared) = index.as_scann(table.id()) {
            return vector_index(&index.name, table, &declared);
        }
        let shape = table.definition().shape(index);
        let parts = index.key.iter().zip(&shape.parts).map(|(part, declared)| {
            let own = declared
                .expression
                .as_ref()
                .map_or_else(|| names(table, [part.column]), |text| format!("({text})"));
            own + &declared.clauses(part.desc)
        });
        let is_shown =
            |id: &u32| table.definition().column(*id).is_some_and(|column| !column.serves_index);
        let included = names(table, index.storing.iter().copied().filter(is_shown));
        let (name, on, key) =
            (own_name(&index.name), quote_path(table.name()), Vec::from_iter(parts).join(", "));
        if index.is_constraint && (index.is_primary || !self.is_portable()) {
            return format!(
                "ALTER TABLE {on} ADD CONSTRAINT {name} {} ({key})",
                if index.is_primary { "PRIMARY KEY" } else { "UNIQUE" }
            );
        }
        if let Some(vectors) = &index.vectors {
            return [
                format!(
                    "CREATE INDEX {name} ON {on} USING {} ({key} {})",
                    vectors.method.name(),
                    vectors.class()
                ),
                clause(" WITH (", &options_text(&index.options), ")"),
                clause(" WHERE ", &shape.predicate.unwrap_or_default(), ""),
            ]
            .concat();
        }
        let mut text = format!(
            "CREATE {}INDEX {name} ON {on} ({key})",
            if index.unique { "UNIQUE " } else { "" }
        );
        text.extend((!included.is_empty()).then(|| format!(" INCLUDE ({included})")));
        text.extend((index.unique && !index.null_filtered).then_some(" NULLS NOT DISTINCT"));
        text += &tuning(&index.options);
        text.extend(parent.map(|parent| format!(" INTERLEAVE IN {}", quote_path(parent))));
        text.extend(shape.predicate.map(|predicate| format!(" WHERE {predicate}")));
        text
    }

    fn postgres_stream(&self, name: &str, stream: &Stream) -> String {
        let table = |(id, columns): &(u32, Option<Vec<u32>>)| {
            let table = self.catalog.by_id(*id)?;
            let columns = columns.clone().map(|ids| format!("({})", names(table, ids)));
            Some(quote_path(table.name()) + &columns.unwrap_or_default())
        };
        let watched = match Vec::from_iter(stream.tables.iter().filter_map(table)).join(", ") {
            _ if stream.is_for_all => " FOR ALL".to_owned(),
            tables if tables.is_empty() => tables,
            tables => format!(" FOR {tables}"),
        };
        // No valid option of a stream has a character that needs an escape.
        let options = Some(options_text(&stream.options)).filter(|text| !text.is_empty());
        let options = options.map(|text| format!(" WITH ({text})")).unwrap_or_default();
        format!("CREATE CHANGE STREAM {name}{watched}{options}")
    }

    /// The `GRANT` statements of one role.
    pub(super) fn postgres_grants(&self, name: &str, role: &Role) -> Vec<String> {
        let privilege = |grant: &Grant| {
            let Grant { privilege, on, columns } = grant;
            if let Some(table) = self.catalog.by_id(*on) {
                let columns = (!columns.is_empty()).then(|| names(table, columns.clone()));
                let columns = columns.map(|names| format!("({names})")).unwrap_or_default();
                return Some(format!("{privilege}{columns} ON TABLE {}", quote_path(table.name())));
            }
            let object = self.catalog.objects.by_id(*on)?;
            let (kind, name) = match object.kind {
                ObjectKind::View(_) => ("TABLE".to_owned(), quote_path(&object.name)),
                ObjectKind::ChangeStream(_) if *privilege == Privilege::Execute => {
                    let function = quote_ident(&format!("{STREAM_FUNCTION}{}", object.name));
                    ("FUNCTION".to_owned(), format!("spanner.{function}"))
                }
                _ => (object.what().to_uppercase(), quote_path(&object.name)),
            };
            Some(format!("{privilege} ON {kind} {name}"))
        };
        let above = role.member_of.iter().map(|above| quote_ident(above));
        let all = above.chain(role.grants.iter().filter_map(privilege));
        all.map(|what| format!("GRANT {what} TO {}", quote_ident(name))).collect()
    }

    /// `None` for the objects whose statements are the same in both dialects.
    pub(super) fn postgres_object(&self, object: &Object) -> Option<String> {
        let name = quote_path(&object.name);
        match &object.kind {
            ObjectKind::View(view) if let Some(table) = self.catalog.materialized_from(object) => {
                let data = if table.definition().materialized?.is_populated {
                    ""
                } else {
                    " WITH NO DATA"
                };
                Some(format!(
                    "ALTER TABLE {} SET MATERIALIZED AS {}{data}",
                    quote_path(table.name()),
                    view.query
                ))
            }
            ObjectKind::Enum(labels) => {
                let labels =
                    Vec::from_iter(labels.iter().map(|label| Dialect::Postgres.string(label)));
                Some(format!("CREATE TYPE {name} AS ENUM ({})", labels.join(", ")))
            }
            ObjectKind::View(view) => {
                let security = match (view.is_definer, self.is_google) {
                    (false, _) => " SQL SECURITY INVOKER",
                    (true, true) => " SQL SECURITY DEFINER",
                    (true, false) => "",
                };
                Some(format!("CREATE VIEW {name}{security} AS {}", view.query))
            }
            ObjectKind::ChangeStream(stream) => Some(self.postgres_stream(&name, stream)),
            ObjectKind::Sequence(sequence) if sequence.identity_of.is_none() => {
                Some(format!("CREATE SEQUENCE {name} {}", self.postgres_sequence(object, sequence)))
            }
            ObjectKind::VectorIndex(index) => {
                Some(vector_index(&object.name, self.catalog.by_id(index.table)?, index))
            }
            ObjectKind::LocalityGroup(options)
                if object.name != "default" || !options.is_empty() =>
            {
                let verb = if object.name == "default" { "ALTER" } else { "CREATE" };
                let clause = |(name, value): &(String, String)| {
                    format!(" {} {}", name.to_uppercase(), Dialect::Postgres.string(value))
                };
                Some(format!(
                    "{verb} LOCALITY GROUP {name}{}",
                    String::from_iter(options.iter().map(clause))
                ))
            }
            ObjectKind::Schema => Some(format!("CREATE SCHEMA {name}")),
            _ => None,
        }
    }
}
