//! Schemas, types, databases, roles and settings.

use super::{Declaration, FIRST_OID, OWNER, Rows, Source, oid, row};
use crate::postgres::Named;
use language::postgres::{CATALOG, PUBLIC};
use scalar::Datum;
use scalar::postgres::{Connection, RECORD_OIDS};
use std::sync::Arc;
use tables::postgres::BaseType;

pub(super) const PUBLIC_OID: i64 = 2_200;
pub(super) const SCHEMAS: [(i64, &str); 3] =
    [(11, CATALOG), (PUBLIC_OID, PUBLIC), (13_000, "information_schema")];
/// The access methods, each with the `relkind` that uses it.
pub(super) const METHODS: [(i64, &str, &str); 2] = [(2, "heap", "r"), (403, "btree", "i")];

pub(super) const TABLES: &[Declaration] = &[
    ("pg_namespace", "oid oid, nspname name, nspowner oid=10, nspacl text[]=", namespaces),
    ("pg_type", "oid oid, typname name, typnamespace oid=11, typowner oid=10, typlen int2, typbyval bool, typtype char, typcategory char,
        typispreferred bool, typisdefined bool=t, typdelim char, typrelid oid=0, typsubscript regproc=-, typelem oid, typarray oid,
        typinput regproc, typoutput regproc, typreceive regproc, typsend regproc, typmodin regproc=-, typmodout regproc=-,
        typanalyze regproc=-, typalign char=i, typstorage char, typnotnull bool=f, typbasetype oid=0, typtypmod int4=-1, typndims int4=0,
        typcollation oid, typdefaultbin text=, typdefault text=, typacl text[]=", types),
    ("pg_am", "oid oid, amname name, amhandler regproc=-, amtype char", |_| {
        METHODS.iter().map(|(oid, name, kind)| row![*oid, *name, if *kind == "i" { "i" } else { "t" }]).collect()
    }),
    ("pg_opclass", "oid oid, opcmethod oid=403, opcname name, opcnamespace oid=11, opcowner oid=10, opcfamily oid=0, opcintype oid,
        opcdefault bool=t, opckeytype oid=0", |_| {
        BaseType::ALL.iter().map(|base| row![operator_class(*base), format!("{}_ops", base.facts().name), i64::from(base.facts().oid)]).collect()
    }),
    ("pg_collation", "oid oid, collname name, collnamespace oid=11, collowner oid=10, collprovider char=c, collisdeterministic bool=t,
        collencoding int4=-1, collcollate text=C, collctype text=C, colliculocale text=, collversion text=", |_| {
        vec![row![100, "default"], row![950, "C"], row![951, "POSIX"]]
    }),
    ("pg_tablespace", "oid oid, spcname name, spcowner oid=10, spcacl text[]=, spcoptions text[]=", |_| vec![row![1_663, "pg_default"]]),
    ("pg_database", "oid oid, datname name, datdba oid=10, encoding int4=6, datlocprovider char=c, datistemplate bool=f,
        datallowconn bool=t, datconnlimit int4=-1, datfrozenxid oid=0, datminmxid oid=0, dattablespace oid=1663, datcollate text=C,
        datctype text=C, daticulocale text=, datcollversion text=, datacl text[]=", |source| {
        source.databases.iter().zip(FIRST_OID..).map(|(name, oid)| row![oid, &name[..]]).collect()
    }),
    ("pg_roles", "rolname name, rolsuper bool, rolinherit bool=t, rolcreaterole bool, rolcreatedb bool, rolcanlogin bool,
        rolreplication bool=f, rolconnlimit int4=-1, rolpassword text=********, rolvaliduntil timestamptz=, rolbypassrls bool=f,
        rolconfig text[]=, oid oid", roles),
    ("pg_settings", "name text, setting text, unit text=, category text=, short_desc text=, extra_desc text=, context text=user,
        vartype text=string, source text=session, min_val text=, max_val text=, enumvals text[]=, boot_val text=, reset_val text=,
        sourcefile text=, sourceline int4=, pending_restart bool=f", |source| {
        source.connection.iter().flat_map(|state| state.all_settings()).map(|(name, value)| row![name, value]).collect()
    }),
    ("pg_cursors", "name text, statement text", |source| named(source, |named| named.cursors)),
    ("pg_prepared_statements", "name text, statement text", |source| named(source, |named| named.statements)),
    ("pg_available_extensions", "name name, default_version text=, installed_version text=, comment text=", |_| vec![row!["pgcrypto"], row!["uuid-ossp"]]),
];

fn named(source: &Source<'_>, of_kind: fn(Named) -> Vec<(String, Arc<str>)>) -> Rows {
    let all = source.connection.iter().flat_map(|state| of_kind(state.named()));
    all.map(|(name, text)| row![name, &*text]).collect()
}

/// The OID of a type's collation, or 0.
pub(super) fn collation(base: BaseType) -> i64 {
    match base {
        BaseType::Name => 950,
        _ if base.facts().category == 'S' => 100,
        _ => 0,
    }
}

pub(super) fn operator_class(base: BaseType) -> i64 {
    5_000 + i64::from(base.facts().oid)
}

fn namespaces(source: &Source<'_>) -> Rows {
    let own = source
        .catalog
        .objects
        .iter()
        .filter(|object| object.is_schema())
        .map(|schema| (oid(schema.id), &schema.name[..]));
    SCHEMAS.into_iter().chain(own).map(|(oid, name)| row![oid, name]).collect()
}

/// The four functions of a type. Clients choose a decoder by their names.
fn functions(name: &str) -> [Datum; 4] {
    let has_gap = name.starts_with("time")
        || name.starts_with("json")
        || matches!(name, "array" | "record" | "date" | "interval" | "numeric" | "uuid" | "void");
    ["in", "out", "recv", "send"]
        .map(|job| format!("{name}{}{job}", if has_gap { "_" } else { "" }).into())
}

fn types(_: &Source<'_>) -> Rows {
    use BaseType as B;
    let known =
        BaseType::ALL.iter().map(|base| (Some(*base), base.facts())).map(|(base, facts)| {
            (base, facts.name, [facts.oid, facts.array_oid], facts.length, facts.category)
        });
    let mut rows = Rows::new();
    for (base, name, oids, length, category) in
        known.chain([(None, "record", RECORD_OIDS, -1, 'P')])
    {
        let ([oid, array], collation) = (oids.map(i64::from), base.map_or(0, collation));
        let (kind, storage) =
            (if category == 'P' { "p" } else { "b" }, if length < 0 { "x" } else { "p" });
        let is_preferred = matches!(
            base,
            Some(B::Bool | B::Text | B::Oid | B::Float8 | B::Timestamptz | B::Interval)
        );
        let [input, output, receive, send] = functions(name);
        rows.push(row![
            oid,
            name,
            i64::from(length),
            (1..=8).contains(&length),
            kind,
            category.to_string(),
            is_preferred,
            ",",
            0,
            array,
            input,
            output,
            receive,
            send,
            storage,
            collation
        ]);
        let [input, output, receive, send] = functions("array");
        rows.extend((array != 0).then(|| {
            row![
                array,
                format!("_{name}"),
                -1,
                false,
                kind,
                "A",
                false,
                ",",
                oid,
                0,
                input,
                output,
                receive,
                send,
                "x",
                collation
            ]
        }));
    }
    rows
}

/// The user of the connection stands for the owner of everything.
fn roles(source: &Source<'_>) -> Rows {
    let setting = |name: &str| source.connection.and_then(|state| state.setting(name));
    let is_admin = setting("is_superuser").is_some_and(|value| value == "on");
    let user = row![
        setting("session_authorization").unwrap_or("postgres".into()),
        is_admin,
        is_admin,
        is_admin,
        true,
        OWNER
    ];
    let roles = source
        .catalog
        .objects
        .iter()
        .filter(|object| object.role().is_some() && source.catalog.rights.is_none());
    [user]
        .into_iter()
        .chain(roles.map(|role| row![&role.name[..], false, false, false, false, oid(role.id)]))
        .collect()
}
