//! Indexes and constraints, with the texts that PostgreSQL prints for them.

use super::{Declaration, Rows, Source, column_number, list, oid, qualified, row, server, short};
use language::postgres::{PUBLIC, full_name};
use scalar::Datum;
use scalar::postgres::strings::quote_ident;
use tables::catalog::{ForeignKey, Phase, Table};
use tables::postgres::{Declared, default_name, quote_path};

pub(super) const TABLES: &[Declaration] = &[
    ("pg_index", "indexrelid oid, indrelid oid, indnatts int2, indnkeyatts int2, indisunique bool, indnullsnotdistinct bool=f,
        indisprimary bool, indisexclusion bool=f, indimmediate bool=t, indisclustered bool=f, indisvalid bool=t, indcheckxmin bool=f,
        indisready bool=t, indislive bool=t, indisreplident bool=f, indkey int2vector, indcollation oidvector, indclass oidvector,
        indoption int2vector, indexprs text=, indpred text=, *definition text, *pretty text, *columns text[]", index_rows),
    ("pg_constraint", "oid oid, conname name, connamespace oid, contype char, condeferrable bool=f, condeferred bool=f,
        convalidated bool=t, conrelid oid, contypid oid=0, conindid oid, conparentid oid=0, confrelid oid, confupdtype char,
        confdeltype char, confmatchtype char, conislocal bool=t, coninhcount int4=0, connoinherit bool, conkey int2[], confkey int2[],
        conpfeqop oid[]=, conppeqop oid[]=, conffeqop oid[]=, confdelsetcols int2[]=, conexclop oid[]=, conbin text,
        *definition text, *pretty text", constraint_rows),
];

/// The number that is added to the OID of a table to give that of its storage key, which has no id.
const KEY_OIDS: i64 = 1 << 30;
/// The number that is added to the OID of an index to give that of its constraint.
const CONSTRAINT_OIDS: i64 = 1 << 29;

/// An index, or the storage key of a table.
pub(super) struct Index {
    pub oid: i64,
    pub name: String,
    /// The position of each column, and whether it descends.
    pub key: Vec<(usize, bool)>,
    included: Vec<usize>,
    is_unique: bool,
    is_primary: bool,
    is_constraint: bool,
}

impl Index {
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
    if table.key().iter().any(|part| !table.columns()[part.column].hidden) {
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
            is_unique: true,
            is_primary: true,
            is_constraint: true,
        });
    }
    for index in
        table.declared_indexes().filter(|index| index.is_public()).map(|index| index.definition())
    {
        if index.search.is_none() && (!index.is_managed || index.is_constraint) {
            let key = index
                .key
                .iter()
                .filter_map(|part| Some((positions(table, &[part.column]).pop()?, part.desc)));
            all.push(Index {
                oid: oid(index.id),
                name: index.name.clone(),
                key: key.collect(),
                included: positions(table, &index.storing),
                is_unique: index.unique,
                is_primary: index.is_primary,
                is_constraint: index.is_constraint,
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

fn index_row(table: &Table, index: &Index) -> Vec<Datum> {
    let columns = names(table, index.positions());
    let (key, included) = columns.split_at(index.key.len());
    let key = Vec::from_iter(key.iter().zip(&index.key).map(|(name, (_, descends))| {
        if *descends { format!("{name} DESC") } else { name.clone() }
    }));
    let included = if included.is_empty() {
        String::new()
    } else {
        format!(" INCLUDE ({})", included.join(", "))
    };
    let (unique, name) =
        (if index.is_unique { "UNIQUE " } else { "" }, quote_ident(short(&index.name)));
    let [text, pretty] = [qualified, quote_path].map(|named| {
        format!(
            "CREATE {unique}INDEX {name} ON {} USING btree ({}){included}",
            named(table.name()),
            key.join(", ")
        )
    });
    let bases = || {
        index.key.iter().map(|(position, _)| &table.columns()[*position]).map(|column| {
            column.declared.unwrap_or_else(|| Declared::of_stored(column.data_type)).base
        })
    };
    let (collations, classes) =
        (list(bases().map(server::collation)), list(bases().map(server::operator_class)));
    // The two bits mean DESC and NULLS FIRST.
    let options = list(index.key.iter().map(|(_, descends)| 3 * i64::from(*descends)));
    let (all, keys, numbers) =
        (columns.len() as i64, key.len() as i64, numbers(table, index.positions()));
    row![
        index.oid,
        oid(table.id()),
        all,
        keys,
        index.is_unique,
        index.is_primary,
        numbers,
        collations,
        classes,
        options,
        text,
        pretty,
        list(columns)
    ]
}

fn index_rows(source: &Source<'_>) -> Rows {
    source
        .tables()
        .flat_map(|table| indexes(table).into_iter().map(|index| index_row(table, &index)))
        .collect()
}

fn foreign_key_row(source: &Source<'_>, table: &Table, key: &ForeignKey) -> Option<Vec<Datum>> {
    let to = source.catalog.by_id(key.table)?;
    let (own, referenced) = (positions(table, &key.columns), positions(to, &key.referenced));
    let serves = |index: &Index| {
        index.is_unique
            && index.key.len() == referenced.len()
            && index.key.iter().all(|(position, _)| referenced.contains(position))
    };
    let index = indexes(to).into_iter().find(serves).map_or(0, |index| index.oid);
    let restrict = table.definition().restrict(key);
    let letter = |is_restricted| if is_restricted { "r" } else { "a" };
    let (action, clause) =
        if key.cascades() { ("c", " ON DELETE CASCADE") } else { (letter(restrict.delete), "") };
    let clause = restrict.clauses() + clause;
    let (from, names) =
        (names(table, own.clone()).join(", "), names(to, referenced.clone()).join(", "));
    let text =
        format!("FOREIGN KEY ({from}) REFERENCES {}({names}){clause}", quote_path(to.name()));
    let (namespace, own, referenced) =
        (source.namespace(table.name()), numbers(table, own), numbers(to, referenced));
    Some(row![
        oid(key.id),
        short(&key.name),
        namespace,
        "f",
        oid(table.id()),
        index,
        oid(to.id()),
        letter(restrict.update),
        action,
        "s",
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
            let (text, key) = (
                format!("{words} ({})", names(table, index.positions()).join(", ")),
                numbers(table, index.positions()),
            );
            rows.push(row![
                CONSTRAINT_OIDS + index.oid,
                short(&index.name),
                namespace,
                kind,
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
            let [definition, pretty] =
                [&text, &pretty].map(|condition| format!("CHECK ({condition})"));
            rows.push(row![
                oid(check.id),
                short(&check.name),
                namespace,
                "c",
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
