//! Schemas, types, databases, roles and settings.

use super::{Declaration, FIRST_OID, OWNER, Rows, Source, oid, row};
use crate::postgres::Named;
use language::postgres::ddl::has_schema;
use language::postgres::parse::keywords;
use language::postgres::{CATALOG, PUBLIC};
use scalar::Datum;
use scalar::postgres::oid_of;
use scalar::postgres::{Connection, RECORD_OIDS};
use std::sync::Arc;
use tables::catalog::clauses::ALL_LETTERS;
use tables::postgres::BaseType;
use tables::postgres::quote_ident;
use tables::postgres::quote_path;

pub(super) const PUBLIC_OID: i64 = 2_200;
pub(super) const TEMPORARY_OID: i64 = 13_001;
pub(super) const SCHEMAS: [(i64, &str); 3] =
    [(11, CATALOG), (PUBLIC_OID, PUBLIC), (13_000, "information_schema")];
/// The access methods, each with the `relkind` that uses it. The first of a kind is its default.
pub(super) const METHODS: [(i64, &str, &str); 4] =
    [(2, "heap", "r"), (403, "btree", "i"), (9_002, "hnsw", "i"), (9_003, "ivfflat", "i")];
/// pgvector's client for psycopg needs this type in the catalog, although no value has it.
const BIT_OIDS: [u32; 2] = [1_560, 1_561];

pub(super) const TABLES: &[Declaration] = &[
    ("pg_namespace", "oid oid, nspname name, nspowner oid=10, nspacl text[]", namespaces),
    ("pg_type", "oid oid, typname name, typnamespace oid, typowner oid=10, typlen int2, typbyval bool, typtype char, typcategory char,
        typispreferred bool, typisdefined bool=t, typdelim char, typrelid oid=0, typsubscript regproc=-, typelem oid, typarray oid,
        typinput regproc, typoutput regproc, typreceive regproc, typsend regproc, typmodin regproc=-, typmodout regproc=-,
        typanalyze regproc=-, typalign char=i, typstorage char, typnotnull bool=f, typbasetype oid=0, typtypmod int4=-1, typndims int4=0,
        typcollation oid, typdefaultbin text=, typdefault text=, typacl text[]=, *qualified text, *shown text", types),
    ("pg_enum", "oid oid, enumtypid oid, enumsortorder float4, enumlabel name", labels),
    ("pg_keywords", "word text, catcode char, catdesc text", |_| {
        keywords().map(|(word, code)| row![word, code, if code == "C" { "unreserved" } else { "reserved" }]).collect()
    }),
    ("pg_db_role_setting", "setdatabase oid, setrole oid=0, setconfig text[]", settings),
    ("pg_am", "oid oid, amname name, amhandler regproc=-, amtype char", |_| {
        METHODS.iter().map(|(oid, name, kind)| row![*oid, *name, if *kind == "i" { "i" } else { "t" }]).collect()
    }),
    ("pg_opclass", "oid oid, opcmethod oid=403, opcname name, opcnamespace oid=11, opcowner oid=10, opcfamily oid=0, opcintype oid,
        opcdefault bool, opckeytype oid=0", operator_classes),
    ("pg_collation", "oid oid, collname name, collnamespace oid=11, collowner oid=10, collprovider char=c, collisdeterministic bool=t,
        collencoding int4=-1, collcollate text, collctype text, colliculocale text=, collversion text=", |_| {
        vec![row![100, "default", Datum::Null, Datum::Null], row![950, "C", "C", "C"], row![951, "POSIX", "POSIX", "POSIX"]]
    }),
    ("pg_tablespace", "oid oid, spcname name, spcowner oid=10, spcacl text[]=, spcoptions text[]=", |_| vec![row![1_663, "pg_default"]]),
    ("pg_database", "oid oid, datname name, datdba oid=10, encoding int4=6, datlocprovider char=c, datistemplate bool=f,
        datallowconn bool=t, datconnlimit int4=-1, datfrozenxid oid=0, datminmxid oid=0, dattablespace oid=1663, datcollate text=C,
        datctype text, daticulocale text=, datcollversion text=, datacl text[]=", |source| {
        source.databases.iter().zip(FIRST_OID..).map(|((name, locale), oid)| row![oid, &name[..], *locale]).collect()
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
    ("pg_extension", "oid oid, extname name, extowner oid=10, extnamespace oid=11, extrelocatable bool=t,
        extversion text=0.8.1, extconfig oid[]=, extcondition text[]=", extensions),
    ("pg_available_extensions", "name name, default_version text=, installed_version text=, comment text=", |_| vec![row!["pgcrypto"], row!["uuid-ossp"], row!["vector"]]),
];

/// `pg_dump` then creates the extension, which PostgreSQL needs for a column of vectors.
fn extensions(source: &Source<'_>) -> Rows {
    let mut columns = source.catalog.tables().flat_map(|table| table.columns());
    let has_vectors = columns.any(|column| column.declared.is_some_and(|of| of.is_vector()));
    Vec::from_iter(has_vectors.then(|| row![FIRST_OID, "vector"]))
}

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

/// The operator classes that are no default. Those for texts order them by their bytes, as all do.
const NAMED_CLASSES: [(&str, BaseType); 6] = [
    ("text_pattern_ops", BaseType::Text),
    ("varchar_pattern_ops", BaseType::Varchar),
    ("bpchar_pattern_ops", BaseType::Bpchar),
    ("vector_cosine_ops", BaseType::Vector),
    ("vector_ip_ops", BaseType::Vector),
    ("vector_l2_ops", BaseType::Vector),
];

pub(super) fn operator_class(base: BaseType, name: Option<&str>) -> i64 {
    let named = NAMED_CLASSES.iter().position(|(known, _)| Some(*known) == name);
    5_000 + named.map_or(i64::from(base.facts().oid), |place| place as i64)
}

fn operator_classes(_: &Source<'_>) -> Rows {
    let defaults =
        BaseType::ALL.iter().map(|base| (format!("{}_ops", base.facts().name), *base, true));
    let all = defaults.chain(NAMED_CLASSES.map(|(name, base)| (name.to_owned(), base, false)));
    all.map(|(name, base, is_default)| {
        row![operator_class(base, Some(&name)), name, i64::from(base.facts().oid), is_default]
    })
    .collect()
}

/// The settings of `ALTER DATABASE`, for the database of the connection.
fn settings(source: &Source<'_>) -> Rows {
    let chosen = source
        .catalog
        .objects
        .settings()
        .filter(|(name, _)| *name != ALL_LETTERS.0 && !name.starts_with("meridian."));
    let mut all = Vec::from_iter(chosen.map(|(name, value)| format!("{name}={value}")));
    let retention = source.retention.map(crate::parser::placement::retention_text);
    all.extend(retention.map(|period| format!("spanner.version_retention_period={period}")));
    let is_own = |name: &String| source.connection.is_none_or(|state| state.database() == *name);
    let own = source
        .databases
        .iter()
        .zip(FIRST_OID..)
        .find(|((name, _), _)| is_own(name) && !all.is_empty());
    Vec::from_iter(own.map(|(_, oid)| row![oid, super::list(all)]))
}

fn labels(source: &Source<'_>) -> Rows {
    /// The rows of `pg_enum` have the OIDs from here.
    const LABEL_OIDS: i64 = 3 << 30;
    let enums = source.catalog.objects.iter().filter_map(|object| object.declared()?.as_enum());
    let all = enums.flat_map(|known| {
        known.labels.iter().zip(1u16..).map(|(label, rank)| (known.id, rank, label))
    });
    all.zip(LABEL_OIDS..)
        .map(|((id, rank, label), own)| {
            row![own, oid(id), &tables::Value::Float32(rank.into()), &label[..]]
        })
        .collect()
}

fn namespaces(source: &Source<'_>) -> Rows {
    let own = source
        .catalog
        .objects
        .iter()
        .filter(|object| object.is_schema())
        .map(|schema| (oid(schema.id), &schema.name[..]));
    // Every role can use the schema `public`.
    let owner = quote_ident(&owner(source));
    let open = || super::list([format!("{owner}=UC/{owner}"), format!("=U/{owner}")]);
    SCHEMAS
        .into_iter()
        .filter(|(_, name)| *name != PUBLIC || has_schema(source.catalog, PUBLIC))
        .chain(
            source.catalog.has_temporary().then_some((TEMPORARY_OID, tables::catalog::TEMPORARY)),
        )
        .chain(own)
        .map(|(oid, name)| {
            row![oid, name, if name == PUBLIC { open() } else { source.acl(oid, None, "UC") }]
        })
        .collect()
}

/// The four functions of a type. Clients choose a decoder by their names.
fn functions(name: &str) -> [Datum; 4] {
    let has_gap = name.starts_with("time")
        || name.starts_with("json")
        || matches!(
            name,
            "array"
                | "record"
                | "enum"
                | "inet"
                | "date"
                | "interval"
                | "numeric"
                | "uuid"
                | "void"
        );
    ["in", "out", "recv", "send"]
        .map(|job| format!("{name}{}{job}", if has_gap { "_" } else { "" }).into())
}

/// A row of `pg_type`.
#[derive(Clone, Copy)]
struct Listed<'l> {
    name: &'l str,
    base: Option<BaseType>,
    oids: [u32; 2],
    length: i16,
    category: char,
}

impl Listed<'_> {
    fn row(self, source: &Source<'_>, is_array: bool) -> Vec<Datum> {
        use BaseType as B;
        let Listed { name, base, oids, length, category } = self;
        let ([own, array], is_enum) = (oids.map(i64::from), category == 'E');
        let kind = match category {
            'P' => "p",
            'E' if !is_array => "e",
            _ => "b",
        };
        let is_preferred = !is_array
            && matches!(
                base,
                Some(B::Bool | B::Text | B::Oid | B::Float8 | B::Timestamptz | B::Interval)
            );
        let [input, output, receive, send] = functions(if is_array {
            "array"
        } else if is_enum {
            "enum"
        } else {
            name
        });
        let (length, category, prefix, suffix, [own, element, array]) = if is_array {
            (-1, 'A', "_", "[]", [array, own, 0])
        } else {
            (length, category, "", "", [own, 0, array])
        };
        let namespace = if is_enum { source.namespace(name) } else { SCHEMAS[0].0 };
        let (qualified, shown) = is_enum
            .then(|| (super::qualified(name) + suffix, quote_path(&source.shown(name)) + suffix))
            .unzip();
        let mut row = row![
            own,
            format!("{prefix}{}", super::short(name)),
            namespace,
            i64::from(length),
            (1..=8).contains(&length)
        ];
        row.extend(row![kind, category.to_string(), is_preferred, ",", element, array]);
        row.extend(row![input, output, receive, send, if length < 0 { "x" } else { "p" }]);
        row.extend(row![base.map_or(0, collation), qualified, shown]);
        row
    }
}

fn types(source: &Source<'_>) -> Rows {
    let mut all = Vec::from_iter(BaseType::ALL.iter().map(|base| {
        let facts = base.facts();
        let category = if *base == BaseType::Enum { 'P' } else { facts.category };
        Listed {
            name: facts.name,
            base: Some(*base),
            oids: [facts.oid, facts.array_oid],
            length: facts.length,
            category,
        }
    }));
    all.push(Listed { name: "bit", base: None, oids: BIT_OIDS, length: -1, category: 'V' });
    all.push(Listed { name: "record", base: None, oids: RECORD_OIDS, length: -1, category: 'P' });
    all.extend(source.catalog.objects.iter().filter_map(|object| {
        let own = scalar::Type::from(object.declared()?);
        Some(Listed {
            name: &object.name,
            base: None,
            oids: [oid_of(&own), oid_of(&own.array())],
            length: BaseType::Enum.facts().length,
            category: 'E',
        })
    }));
    let rows = |listed: Listed<'_>| {
        [Some(listed.row(source, false)), (listed.oids[1] != 0).then(|| listed.row(source, true))]
    };
    all.retain(|listed| listed.oids.iter().any(|oid| source.wants((*oid).into(), "")));
    all.into_iter().flat_map(rows).flatten().collect()
}

/// The user of the connection stands for the owner of everything.
pub(super) fn owner(source: &Source<'_>) -> String {
    source
        .connection
        .and_then(|state| state.setting("session_authorization"))
        .unwrap_or("postgres".into())
}

fn roles(source: &Source<'_>) -> Rows {
    let setting = |name: &str| source.connection.and_then(|state| state.setting(name));
    let is_admin = setting("is_superuser").is_some_and(|value| value == "on");
    let user = row![owner(source), is_admin, is_admin, is_admin, true, OWNER];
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
