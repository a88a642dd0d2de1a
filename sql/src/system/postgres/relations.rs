//! Tables, views, sequences and their columns.

use super::constraints::indexes;
use super::{
    Declaration, Rows, Sought, Source, SystemTable, TABLES as SYSTEM, column_number, oid,
    qualified, row, server, short,
};
use crate::execute::dml::columns::is_listed;
use crate::query::{NO_PARAMS, stack, stored, uses};
use language::bind::deparsed;
use language::postgres::texts;
use language::postgres::{CATALOG, catalog_views};
use scalar::postgres::oid_of;
use scalar::postgres::strings::quote_literal;
use scalar::{Datum, Type, Zone};
use tables::catalog::Catalog;
use tables::catalog::clauses::NamedSequence;
use tables::catalog::{
    Column, Dialect, Grant, Numbering, Object, OnDelete, PUBLIC, Privilege, Role, Table,
};
use tables::postgres::{Declared, quote_ident, quote_path};

pub(super) const TABLES: &[Declaration] = &[
    ("pg_class", "oid oid, relname name, relnamespace oid, reltype oid=0, reloftype oid=0, relowner oid=10, relam oid,
        relfilenode oid=0, reltablespace oid=0, relpages int4=0, reltuples float4=-1, relallvisible int4=0, reltoastrelid oid=0,
        relhasindex bool, relisshared bool=f, relpersistence char, relkind char, relnatts int2, relchecks int2,
        relhasrules bool=f, relhastriggers bool, relhassubclass bool=f, relrowsecurity bool=f, relforcerowsecurity bool=f,
        relispopulated bool, relreplident char=d, relispartition bool=f, relrewrite oid=0, relfrozenxid oid=0, relminmxid oid=0,
        relacl text[], reloptions text[], relpartbound text=, *qualified text, *definition text,
        *spanner_parent name, *spanner_on_delete varchar, *spanner_interleave varchar, *spanner_ttl varchar", classes),
    ("pg_attribute", "attrelid oid, attname name, atttypid oid, attstattarget int4=-1, attlen int2, attnum int2, attndims int4,
        attcacheoff int4=-1, atttypmod int4, attbyval bool=f, attalign char=i, attstorage char, attcompression char='',
        attnotnull bool, atthasdef bool, atthasmissing bool=f, attidentity char, attgenerated char, attisdropped bool=f,
        attislocal bool=t, attinhcount int4=0, attcollation oid, attacl text[], attoptions text[]=, attfdwoptions text[]=,
        attmissingval text[]=, *spanner_is_stamp bool, *identity_sequence oid", attributes),
    ("pg_attrdef", "oid oid, adrelid oid, adnum int2, adbin text, *pretty text", defaults),
    ("pg_sequence", "seqrelid oid, seqtypid oid, seqstart int8, seqincrement int8, seqmax int8, seqmin int8, seqcache int8=1,
        seqcycle bool=f", sequences),

];

/// The OIDs of the system tables that other tables of the catalog refer to.
const FIXED_OIDS: [(&str, i64); 7] = [
    ("pg_type", 1247),
    ("pg_attribute", 1249),
    ("pg_proc", 1255),
    ("pg_class", 1259),
    ("pg_constraint", 2606),
    ("pg_namespace", 2615),
    ("pg_extension", 3079),
];
/// The other system tables and views have the OIDs from here.
const SYSTEM_OIDS: i64 = 12_000;
/// The rows of `pg_attrdef` have the OIDs from here.
const DEFAULT_OIDS: i64 = 1 << 31;

impl Source<'_> {
    pub(super) fn views(&self) -> impl Iterator<Item = &Object> {
        self.catalog.objects.iter().filter(|object| {
            object.view().is_some()
                && !object.is_unnamed()
                && self.wants(oid(object.id), &object.name)
                && self.knows(object.id, None)
        })
    }

    pub(super) fn sequences(&self) -> impl Iterator<Item = NamedSequence<'_>> {
        // A name that is not stored has to be made first, and then has this part.
        let may_be_made = self
            .wanted
            .into_iter()
            .flatten()
            .any(|of| matches!(of, Sought::Name(name) if name.contains("_seq")));
        let objects = self.catalog.objects.iter();
        let wanted = objects.filter(move |of| may_be_made || self.wants(oid(of.id), &of.name));
        wanted.filter_map(|object| self.catalog.named_sequence(object)).filter(|sequence| {
            self.knows(sequence.object.id, None)
                || sequence
                    .owner
                    .is_some_and(|(table, column)| self.knows(table.id(), Some(column.id)))
        })
    }

    /// The grants on an object or on one of its columns, as `aclitem[]`. NULL stands for none. An
    /// object's list begins with the `letters` of its owner.
    pub(super) fn acl(&self, on: i64, column: Option<u32>, letters: &str) -> Datum {
        let owner = quote_ident(&server::owner(self));
        let letter = |grant: &Grant| match grant.privilege {
            Privilege::Insert => 'a',
            Privilege::Select => 'r',
            Privilege::Update => 'w',
            Privilege::Delete => 'd',
            Privilege::Usage | Privilege::Execute => 'U',
        };
        let counts = |grant: &&Grant| {
            oid(grant.on) == on
                && column.map_or(grant.columns.is_empty(), |id| grant.columns.contains(&id))
        };
        let item = |(name, role): &(&str, &Role)| {
            let mut granted = Vec::from_iter(role.grants.iter().filter(counts).map(letter));
            granted.sort_by_key(|letter| "arwdU".find(*letter));
            let name = || if *name == PUBLIC { String::new() } else { quote_ident(name) };
            (!granted.is_empty())
                .then(|| format!("{}={}/{owner}", name(), String::from_iter(granted)))
        };
        let items = Vec::from_iter(self.roles.iter().filter_map(item));
        let own = column.is_none().then(|| format!("{owner}={letters}/{owner}"));
        if items.is_empty() { Datum::Null } else { super::list(own.into_iter().chain(items)) }
    }

    /// The view that has the query of a materialized view.
    pub(super) fn view_of(&self, table: &Table) -> Option<&Object> {
        self.catalog.objects.by_id(table.definition().materialized?.view)
    }

    /// The query of a view. A dump has an empty search path, and gets all names with their schemas.
    fn query(&self, view: &Object) -> Option<String> {
        let qualifies = self.catalog.dialect == Dialect::Postgres && self.path.is_empty();
        let qualified =
            qualifies.then(|| stack::parsing(|| texts::qualified_query(self.catalog, view)));
        qualified.flatten().or_else(|| Some(view.view()?.query.clone()))
    }

    /// The columns with a row in `pg_attrdef`: its OID, the table and the position.
    pub(super) fn defaults(&self) -> impl Iterator<Item = (i64, (&Table, usize))> {
        let own = move |table| {
            self.columns(table)
                .filter(|(_, column)| has_default(column))
                .map(move |(position, _)| (table, position))
        };
        let known = self.catalog.tables().filter(|table| self.knows(table.id(), None));
        let all = (DEFAULT_OIDS..).zip(known.map(|table| &**table).flat_map(own));
        all.filter(|(_, (table, _))| self.wants_table(table))
    }

    pub(super) fn columns<'t>(
        &'t self,
        table: &'t Table,
    ) -> impl Iterator<Item = (usize, &'t Column)> {
        // This dialect can declare a column `HIDDEN`, and then the catalog has it.
        let is_declared = |of: &Column| of.declared.is_some() && !of.is_internal() && !of.filling;
        table.columns().iter().enumerate().filter(move |(_, column)| {
            (is_listed(column) || is_declared(column)) && self.knows(table.id(), Some(column.id))
        })
    }

    /// An expression of a table with all its parentheses, and with fewer.
    pub(super) fn printed(
        &self,
        table: &Table,
        text: &str,
        target: Option<&Column>,
    ) -> [String; 2] {
        if self.catalog.dialect == Dialect::GoogleSql {
            return [text.to_owned(), text.to_owned()];
        }
        let zone = Zone::of(self.catalog).ok().flatten();
        stack::parsing(|| {
            let around = Catalog::around(Dialect::Postgres, table.columns().iter());
            let both = stored::without_tables(&around, zone.as_ref(), &NO_PARAMS, |environment| {
                deparsed(environment, table.columns(), text, target)
            });
            let full = |written: &str| {
                around
                    .objects
                    .iter()
                    .find(|known| known.name == written || short(&known.name) == written)
            };
            both.map(|text| {
                texts::with_types(&text, |written| Some(self.shown(&full(written)?.name)))
            })
        })
    }

    fn default(&self, table: &Table, column: &Column) -> Option<[String; 2]> {
        let sequence = column
            .sequence
            .and_then(|id| self.catalog.named_sequence(self.catalog.objects.by_id(id)?));
        let formula = column.generated.as_ref().or(column.default.as_ref());
        let Some(sequence) = sequence else {
            return Some(self.printed(table, &formula?.text, Some(column)));
        };
        let name = quote_literal(&quote_path(&self.shown(&sequence.name)));
        let around = formula.and_then(|formula| texts::with_sequence(&formula.text, &name));
        let text = around.unwrap_or_else(|| format!("nextval({name}::regclass)"));
        Some([text.clone(), text])
    }
}

fn has_default(column: &Column) -> bool {
    (column.default.is_some() || column.generated.is_some() || column.sequence.is_some())
        && matches!(column.numbering, None | Some(Numbering::Serial))
}

pub(super) fn system_oid(name: &str, index: usize) -> i64 {
    FIXED_OIDS
        .iter()
        .find(|(known, _)| *known == name)
        .map_or(SYSTEM_OIDS + index as i64, |(_, oid)| *oid)
}

/// A row of `pg_class`.
#[derive(Default)]
struct Class<'c> {
    oid: i64,
    name: &'c str,
    kind: &'c str,
    columns: usize,
    checks: usize,
    has_index: bool,
    has_triggers: bool,
    definition: Option<String>,
    table: Option<&'c Table>,
    index: Option<&'c super::constraints::Index>,
}

impl Class<'_> {
    fn row(self, source: &Source<'_>) -> Vec<Datum> {
        let Class {
            oid,
            name,
            kind,
            columns,
            checks,
            has_index,
            has_triggers,
            definition,
            table,
            index,
        } = self;
        let system = server::SCHEMAS
            .iter()
            .find(|(_, schema)| name.split_once('.').is_some_and(|(own, _)| own == *schema));
        let namespace = system.map_or_else(|| source.namespace(name), |(oid, _)| *oid);
        let method = server::METHODS
            .iter()
            .find(|(_, method, used_by)| {
                index.map_or(*used_by == kind.replace('m', "r"), |of| of.method() == *method)
            })
            .map_or(0, |(oid, ..)| *oid);
        let definition = definition.map(|query| format!(" {query};"));
        let options = index.into_iter().flat_map(|index| index.options());
        let options = Vec::from_iter(options.map(|(name, value)| format!("{name}={value}")));
        let acl = source.acl(oid, None, if kind == "S" { "rwU" } else { "arwdDxt" });
        let own = row![
            oid,
            short(name),
            namespace,
            method,
            has_index,
            if source.catalog.is_temporary_name(name) { "t" } else { "p" },
            kind,
            columns as i64,
            checks as i64,
            has_triggers,
            table
                .and_then(|table| table.definition().materialized)
                .is_none_or(|view| view.is_populated),
            acl,
            if options.is_empty() { Datum::Null } else { super::list(options) },
            qualified(name),
            definition
        ];
        [own, table.map_or_else(|| vec![Datum::Null; 4], |table| clauses(source, table))].concat()
    }
}

/// What Cloud Spanner's clauses say about a table.
fn clauses(source: &Source<'_>, table: &Table) -> Vec<Datum> {
    let (definition, parent) = (table.definition(), source.catalog.parent(table));
    let link = table.interleave().filter(|_| !definition.is_loose);
    let action =
        link.map(|link| if link.on_delete == OnDelete::Cascade { "CASCADE" } else { "NO ACTION" });
    let kind = parent.map(|_| if definition.is_loose { "IN" } else { "IN PARENT" });
    let ttl = definition.deletion.and_then(|ttl| {
        let column = quote_ident(&definition.column(ttl.column)?.name);
        Some(format!("INTERVAL '{} days' ON {column}", ttl.days))
    });
    row![parent.map(|parent| short(parent.name())), action, kind, ttl]
}

fn classes(source: &Source<'_>) -> Rows {
    let mut rows = Rows::new();
    for table in source.tables() {
        let (definition, indexes) = (table.definition(), indexes(table));
        // Clients look for foreign keys only where PostgreSQL would have triggers for them.
        let has_triggers =
            !definition.foreign_keys.is_empty() || !source.catalog.referring(table.id()).is_empty();
        let (columns, checks, has_index) =
            (source.columns(table).count(), definition.checks.len(), !indexes.is_empty());
        rows.push(
            Class {
                oid: oid(table.id()),
                name: table.name(),
                kind: if definition.materialized.is_some() { "m" } else { "r" },
                columns,
                checks,
                has_index,
                has_triggers,
                definition: source.view_of(table).and_then(|view| source.query(view)),
                table: Some(table),
                index: None,
            }
            .row(source),
        );
        let class = |index: &super::constraints::Index| {
            Class {
                oid: index.oid,
                name: &index.name,
                kind: "i",
                columns: index.key.len(),
                index: Some(index),
                ..Class::default()
            }
            .row(source)
        };
        rows.extend(indexes.iter().map(class));
    }
    for object in source.views() {
        let definition = source.query(object);
        rows.push(
            Class {
                oid: oid(object.id),
                name: &object.name,
                kind: "v",
                definition,
                ..Class::default()
            }
            .row(source),
        );
    }
    for NamedSequence { name, object, .. } in source.sequences() {
        rows.push(
            Class { oid: oid(object.id), name: &name, kind: "S", ..Class::default() }.row(source),
        );
    }
    let views = catalog_views().map(|name| (name, "v"));
    let all = SYSTEM.iter().map(|table| (table.name, "r")).chain(views);
    for (index, (name, kind)) in all.enumerate() {
        let oid = system_oid(short(name), index);
        if source.wants(oid, name) {
            let name = if kind == "r" { format!("{CATALOG}.{name}") } else { name.to_owned() };
            rows.push(Class { oid, name: &name, kind, ..Class::default() }.row(source));
        }
    }
    rows
}

fn attribute(
    relation: i64,
    number: i64,
    column: &Column,
    has_default: bool,
    acl: Datum,
) -> Vec<Datum> {
    let data_type = Type::of_column(column);
    let declared = column.declared.unwrap_or_else(|| Declared::of_stored(column.data_type));
    let is_array = data_type.element().is_some();
    let length = if is_array { -1 } else { i64::from(declared.base.facts().length) };
    let identity = match column.numbering {
        Some(Numbering::Always) => "a",
        Some(Numbering::ByDefault) => "d",
        _ => "",
    };
    let (storage, generated) =
        (if length < 0 { "x" } else { "p" }, if column.generated.is_some() { "s" } else { "" });
    let (type_oid, modifier, collation) = (
        i64::from(oid_of(&data_type)),
        i64::from(declared.typmod()),
        // The type `name` has the collation C.
        server::collation(if column.has_collation_c {
            tables::postgres::BaseType::Name
        } else {
            declared.base
        }),
    );
    row![
        relation,
        &column.name[..],
        type_oid,
        length,
        number,
        i64::from(is_array),
        modifier,
        storage,
        column.not_null,
        has_default,
        identity,
        generated,
        collation,
        acl,
        column.commit_timestamp,
        column.sequence.filter(|_| !identity.is_empty()).map(oid)
    ]
}

fn attributes(source: &Source<'_>) -> Rows {
    let mut rows = Rows::new();
    for table in source.tables() {
        for (position, column) in source.columns(table) {
            rows.push(attribute(
                oid(table.id()),
                column_number(table, position),
                column,
                has_default(column),
                source.acl(oid(table.id()), Some(column.id), ""),
            ));
        }
        for index in indexes(table) {
            for (position, number) in index.positions().zip(1..) {
                let own = &table.columns()[position];
                let column = Column {
                    name: if own.is_internal() { "expr".to_owned() } else { own.name.clone() },
                    not_null: false,
                    numbering: None,
                    generated: None,
                    ..own.clone()
                };
                rows.push(attribute(index.oid, number, &column, false, Datum::Null));
            }
        }
    }
    for view in source.views() {
        // A view that cannot be bound any more is listed without columns.
        for (field, number) in
            uses::resolve(source.catalog, view).iter().flat_map(|uses| &uses.results).zip(1..)
        {
            let column = Column {
                declared: field.declared,
                ..Column::new(0, &field.name, field.data_type, false)
            };
            rows.push(attribute(oid(view.id), number, &column, false, Datum::Null));
        }
    }
    let is_wanted =
        |(index, table): &(usize, &SystemTable)| source.wants(system_oid(table.name, *index), "");
    for (index, table) in SYSTEM.iter().enumerate().filter(is_wanted) {
        let columns = table.columns.iter().filter(|column| is_listed(column)).zip(1..);
        rows.extend(columns.map(|(column, number)| {
            attribute(system_oid(table.name, index), number, column, false, Datum::Null)
        }));
    }
    rows
}

fn defaults(source: &Source<'_>) -> Rows {
    let row = |(own, (table, position)): (i64, (&Table, usize))| {
        let [text, pretty] = source.default(table, &table.columns()[position])?;
        Some(row![own, oid(table.id()), column_number(table, position), text, pretty])
    };
    source.defaults().filter_map(row).collect()
}

fn sequences(source: &Source<'_>) -> Rows {
    let row = |NamedSequence { object, counting, .. }: NamedSequence<'_>| {
        row![
            oid(object.id),
            i64::from(counting.base.facts().oid),
            counting.start as i64,
            counting.increment as i64,
            counting.greatest(),
            counting.min
        ]
    };
    source.sequences().map(row).collect()
}
