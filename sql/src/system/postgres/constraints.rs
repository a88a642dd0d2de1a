//! Indexes and constraints, with the texts that PostgreSQL prints for them.

use super::{Declaration, Rows, Source, column_number, list, oid, qualified, row, server, short};
use language::postgres::texts;
use language::postgres::{PUBLIC, full_name};
use scalar::Datum;
use scalar::postgres::strings::quote_ident;
use tables::catalog::clauses::{Deferral, IndexPart, Shape};
use tables::catalog::{ForeignKey, Phase, Table};
use tables::catalog::{Options, Vectors};
use tables::postgres::{Declared, default_name, quote_path};

pub(super) const TABLES: &[Declaration] = &[
    ("pg_index", "indexrelid oid, indrelid oid, indnatts int2, indnkeyatts int2, indisunique bool, indnullsnotdistinct bool,
        indisprimary bool, indisexclusion bool=f, indimmediate bool=t, indisclustered bool=f, indisvalid bool=t, indcheckxmin bool=f,
        indisready bool=t, indislive bool=t, indisreplident bool=f, indkey int2vector, indcollation oidvector, indclass oidvector,
        indoption int2vector, indexprs text, indpred text, *pretty_predicate text, *definition text, *pretty text, *columns text[]", index_rows),
    ("pg_constraint", "oid oid, conname name, connamespace oid, contype char, condeferrable bool, condeferred bool, convalidated bool, conrelid oid, contypid oid=0, conindid oid, conparentid oid=0, confrelid oid, confupdtype char,
        confdeltype char, confmatchtype char, conislocal bool=t, coninhcount int4=0, connoinherit bool, conkey int2[], confkey int2[],
        conpfeqop oid[]=, conppeqop oid[]=, conffeqop oid[]=, confdelsetcols int2[]=, conexclop oid[]=, conbin text,
        *definition text, *pretty text", constraint_rows),
];

/// The number that is added to the OID of a table to give that of its storage key, which has no id.
pub(super) const KEY_OIDS: i64 = 1 << 30;
/// The number that is added to the OID of an index to give that of its constraint.
pub(super) const CONSTRAINT_OIDS: i64 = 1 << 29;

/// An index, or the storage key of a table.
pub(super) struct Index {
    pub oid: i64,
    pub name: String,
    /// The position of each column, and whether it descends.
    pub key: Vec<(usize, bool)>,
    included: Vec<usize>,
    shape: Shape,
    is_unique: bool,
    has_equal_nulls: bool,
    pub is_primary: bool,
    is_constraint: bool,
    /// The clauses of an index of pgvector, and its options.
    pub vectors: Option<(Vectors, Options)>,
}

impl Index {
    pub(super) fn method(&self) -> &'static str {
        self.vectors.as_ref().map_or("btree", |(vectors, _)| vectors.method.name())
    }

    /// The storage parameters.
    pub(super) fn options(&self) -> impl Iterator<Item = &(String, String)> {
        self.vectors.iter().flat_map(|(_, options)| options)
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = usize> {
        self.key.iter().map(|(position, _)| *position).chain(self.included.iter().copied())
    }
}

fn positions(table: &Table, ids: &[u32]) -> Vec<usize> {
    ids.iter().filter_map(|id| table.columns().iter().position(|column| column.id == *id)).collect()
}

/// The name of the constraint that the storage key of a table is.
pub(crate) fn key_name(table: &Table) -> String {
    table.definition().key_name.clone().unwrap_or_else(|| default_name(table.name(), "", "pkey"))
}

pub(super) fn indexes(table: &Table) -> Vec<Index> {
    let mut all = Vec::new();
    if table.key().iter().any(|part| !table.columns()[part.column].is_internal()) {
        let name = full_name(
            table.name().split_once('.').map_or(PUBLIC, |(schema, _)| schema),
            &key_name(table),
        );
        let key = table.key().iter().map(|part| (part.column, part.desc)).collect();
        all.push(Index {
            oid: KEY_OIDS + oid(table.id()),
            name,
            key,
            included: Vec::new(),
            shape: Shape { parts: vec![IndexPart::default(); table.key().len()], predicate: None },
            is_unique: true,
            has_equal_nulls: false,
            is_primary: true,
            is_constraint: true,
            vectors: None,
        });
    }
    for index in
        table.declared_indexes().filter(|index| index.is_public()).map(|index| index.definition())
    {
        if index.search.is_none()
            && index.as_scann(table.id()).is_none()
            && (!index.is_managed || index.is_constraint)
        {
            let key = index
                .key
                .iter()
                .filter_map(|part| Some((positions(table, &[part.column]).pop()?, part.desc)));
            all.push(Index {
                oid: oid(index.id),
                name: index.name.clone(),
                key: key.collect(),
                included: positions(table, &index.storing)
                    .into_iter()
                    .filter(|at| !table.columns()[*at].is_internal())
                    .collect(),
                shape: table.definition().shape(index),
                is_unique: index.unique,
                has_equal_nulls: index.unique && !index.null_filtered && !index.is_constraint,
                is_primary: index.is_primary,
                is_constraint: index.is_constraint,
                vectors: index.vectors.clone().map(|vectors| (vectors, index.options.clone())),
            });
        }
    }
    all
}

fn names(table: &Table, positions: impl IntoIterator<Item = usize>) -> Vec<String> {
    positions.into_iter().map(|position| quote_ident(&table.columns()[position].name)).collect()
}

fn numbers(table: &Table, positions: impl IntoIterator<Item = usize>) -> Datum {
    list(positions.into_iter().map(|position| column_number(table, position)))
}

/// The statement that creates an index, the text of each column, and that of the predicate.
fn index_texts(
    source: &Source<'_>,
    table: &Table,
    index: &Index,
    is_pretty: bool,
) -> (String, Vec<String>, Option<String>) {
    let printed = |text: &String| source.printed(table, text, None)[usize::from(is_pretty)].clone();
    let (mut columns, mut key) = (names(table, index.positions()), Vec::new());
    for ((column, part), (_, descends)) in
        columns.iter_mut().zip(&index.shape.parts).zip(&index.key)
    {
        if let Some(text) = part.expression.as_ref().map(printed) {
            *column = if texts::is_call(&text) { text } else { format!("({text})") };
        }
        let class = index.vectors.as_ref().map(|(vectors, _)| format!(" {}", vectors.class()));
        key.push(column.clone() + &class.unwrap_or_else(|| part.clauses(*descends)));
    }
    let (unique, name) =
        (if index.is_unique { "UNIQUE " } else { "" }, quote_ident(short(&index.name)));
    let on =
        if is_pretty { quote_path(&source.shown(table.name())) } else { qualified(table.name()) };
    let predicate = index.shape.predicate.as_ref().map(printed);
    let mut text = format!(
        "CREATE {unique}INDEX {name} ON {on} USING {} ({}){}",
        index.method(),
        key.join(", "),
        included(table, index)
    );
    let options = index.options().map(|(name, value)| format!("{name}='{value}'"));
    text.extend(
        options.reduce(|all, next| format!("{all}, {next}")).map(|all| format!(" WITH ({all})")),
    );
    text.extend(index.has_equal_nulls.then_some(" NULLS NOT DISTINCT"));
    text.extend(predicate.as_ref().map(|predicate| format!(" WHERE {predicate}")));
    (text, columns, predicate)
}

fn included(table: &Table, index: &Index) -> String {
    let names = names(table, index.included.iter().copied());
    if names.is_empty() { String::new() } else { format!(" INCLUDE ({})", names.join(", ")) }
}

fn index_row(source: &Source<'_>, table: &Table, index: &Index) -> Vec<Datum> {
    let [(text, _, predicate), (pretty, columns, pretty_predicate)] =
        [false, true].map(|is_pretty| index_texts(source, table, index, is_pretty));
    let parts = &index.shape.parts;
    let expressions = parts
        .iter()
        .filter_map(|part| Some(source.printed(table, part.expression.as_ref()?, None)[0].clone()));
    let expressions = expressions.reduce(|all, next| format!("{all}, {next}"));
    let bases = || {
        index.key.iter().map(|(position, _)| &table.columns()[*position]).map(|column| {
            column.declared.unwrap_or_else(|| Declared::of_stored(column.data_type)).base
        })
    };
    let (collations, classes) = (
        list(bases().map(server::collation)),
        list(bases().zip(parts).map(|(base, part)| {
            server::operator_class(
                base,
                index.vectors.as_ref().map(|(of, _)| of.class()).or(part.class.as_deref()),
            )
        })),
    );
    // The two bits mean DESC and NULLS FIRST.
    let options = list(index.key.iter().zip(parts).map(|((_, descends), part)| {
        i64::from(*descends) + 2 * i64::from(*descends != part.has_nulls_swapped)
    }));
    let (all, keys, numbers) =
        (columns.len() as i64, parts.len() as i64, numbers(table, index.positions()));
    row![
        index.oid,
        oid(table.id()),
        all,
        keys,
        index.is_unique,
        index.has_equal_nulls,
        index.is_primary,
        numbers,
        collations,
        classes,
        options,
        expressions,
        predicate,
        pretty_predicate,
        text,
        pretty,
        list(columns)
    ]
}

fn index_rows(source: &Source<'_>) -> Rows {
    source
        .tables()
        .flat_map(|table| indexes(table).into_iter().map(|index| index_row(source, table, &index)))
        .collect()
}

fn validity(table: &Table, constraint: u32) -> &'static str {
    if table.definition().unproven.contains(&constraint) { " NOT VALID" } else { "" }
}

fn foreign_key_row(source: &Source<'_>, table: &Table, key: &ForeignKey) -> Option<Vec<Datum>> {
    let to = source.catalog.by_id(key.table)?;
    let (own, referenced) = (positions(table, &key.columns), positions(to, &key.referenced));
    let serves = |index: &Index| {
        index.is_unique
            && index.shape.predicate.is_none()
            && index.key.len() == referenced.len()
            && index.key.iter().all(|(position, _)| referenced.contains(position))
    };
    let index = indexes(to).into_iter().find(serves).map_or(0, |index| index.oid);
    let conduct = table.definition().conduct(key);
    let [on_update, on_delete] = [false, true]
        .map(|is_deletion| ["a", "r", "c", "n", "d"][conduct.action(key, is_deletion) as usize]);
    let clause = conduct.clauses(key) + validity(table, key.id);
    let (from, names) =
        (names(table, own.clone()).join(", "), names(to, referenced.clone()).join(", "));
    let text = format!(
        "FOREIGN KEY ({from}) REFERENCES {}({names}){clause}",
        quote_path(&source.shown(to.name()))
    );
    let (namespace, own, referenced) =
        (source.namespace(table.name()), numbers(table, own), numbers(to, referenced));
    Some(row![
        oid(key.id),
        &key.name[..],
        namespace,
        "f",
        conduct.deferral != Deferral::NotDeferrable,
        conduct.deferral == Deferral::Deferred,
        validity(table, key.id).is_empty(),
        oid(table.id()),
        index,
        oid(to.id()),
        on_update,
        on_delete,
        if conduct.is_full { "f" } else { "s" },
        true,
        own,
        referenced,
        Datum::Null,
        text.clone(),
        text
    ])
}

fn constraint_rows(source: &Source<'_>) -> Rows {
    let mut rows = Rows::new();
    for table in source.tables() {
        let (definition, namespace, relation) =
            (table.definition(), source.namespace(table.name()), oid(table.id()));
        for index in indexes(table).iter().filter(|index| index.is_constraint) {
            let (kind, words) =
                if index.is_primary { ("p", "PRIMARY KEY") } else { ("u", "UNIQUE") };
            let own = || index.positions().take(index.key.len());
            let (text, key) = (
                format!("{words} ({}){}", names(table, own()).join(", "), included(table, index)),
                numbers(table, own()),
            );
            rows.push(row![
                CONSTRAINT_OIDS + index.oid,
                short(&index.name),
                namespace,
                kind,
                false,
                false,
                true,
                relation,
                index.oid,
                0,
                " ",
                " ",
                " ",
                true,
                key,
                Datum::Null,
                Datum::Null,
                text.clone(),
                text
            ]);
        }
        for check in definition.checks.iter().filter(|check| check.phase == Phase::Public) {
            let ([text, pretty], used) = (
                source.printed(table, &check.formula.text, None),
                numbers(table, positions(table, &check.formula.uses)),
            );
            let [definition, pretty] = [&text, &pretty]
                .map(|condition| format!("CHECK ({condition}){}", validity(table, check.id)));
            rows.push(row![
                oid(check.id),
                &check.name[..],
                namespace,
                "c",
                false,
                false,
                validity(table, check.id).is_empty(),
                relation,
                0,
                0,
                " ",
                " ",
                " ",
                false,
                used,
                Datum::Null,
                text,
                definition,
                pretty
            ]);
        }
        rows.extend(
            definition
                .foreign_keys
                .iter()
                .filter(|key| key.phase == Phase::Public)
                .filter_map(|key| foreign_key_row(source, table, key)),
        );
    }
    rows
}
