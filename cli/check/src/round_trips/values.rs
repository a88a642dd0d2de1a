//! The types of both dialects, and the values that formats tend to lose.

use fuzz::random::Random;
use sql::catalog::Dialect;
use sql::{Type, Value};

/// A type as a dialect declares it, and the texts of its values. Without texts, they are drawn.
pub type Kind = (&'static str, &'static [&'static str]);

const TRUTHS: &[&str] = &["true", "false"];
const INTEGERS: &[&str] =
    &["0", "-1", "9007199254740993", "9223372036854775807", "-9223372036854775808"];
#[rustfmt::skip]
const DOUBLES: &[&str] = &[
    "0", "-0", "0.1", "1.234", "1e21", "5e-324", "2.2250738585072014e-308", "1.7976931348623157e308",
    "0.30000000000000004", "1.0715660391465826e-75", "NaN", "inf", "-inf",
];
const FLOATS: &[&str] = &["-0", "0.1", "16777216", "1e-45", "3.4028235e38", "NaN", "-inf"];
const CENTS: &[&str] = &["0", "1.10", "-9999.99", "0.01"];
const NUMERICS: &[&str] =
    &["0", "1.234", "0.000000001", "-99999999999999999999999999999.999999999"];
const DECIMALS: &[&str] =
    &["0.000", "1.10", "1.234", "NaN", "1e-40", "-123456789012345678901234567890123456789012.5"];
const DATES: &[&str] = &["0001-01-01", "1582-10-10", "1969-12-31", "2024-02-29", "9999-12-31"];
#[rustfmt::skip]
const INSTANTS: &[&str] = &[
    "0001-01-01T00:00:00Z", "1969-12-31T23:59:59.999999Z", "2024-03-10T02:30:00Z",
    "2024-11-03T09:30:00.000001Z", "9999-12-31T23:59:59.999Z",
];
const NANOS: &[&str] = &["1969-12-31T23:59:59.999999999Z", "2024-01-31T10:00:00.000000001Z"];
const TIMES: &[&str] = &["00:00:00", "23:59:59.999999", "24:00:00"];
const UUIDS: &[&str] =
    &["00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"];
#[rustfmt::skip]
const DOCUMENTS: &[&str] = &[
    "null", "true", "-1.5", "\"\"", "\"null\"", r#""a\\b\n'""#, "[]", "[null,[1]]",
    r#"{"":"é","n":18446744073709551615}"#,
];
#[rustfmt::skip]
const EXACT_DOCUMENTS: &[&str] = &[
    r#"{"price": 1.10}"#, "123456789012345678901234567890", r#"{"k":1,  "b": 0, "k": 2}"#, " [1,\r\n2] ",
];

/// The types with a fixed number of floats, in GoogleSQL and in PostgreSQL's dialect.
pub const VECTORS: [Kind; 2] =
    [("ARRAY<FLOAT32>(vector_length=>2)", FINITE_FLOATS), ("vector(2)", FINITE_FLOATS)];
const FINITE_FLOATS: &[&str] = &["-0", "0.1", "16777216", "1e-45", "3.4028235e38"];

/// An enum, with its labels.
pub const MOODS: Kind = ("\"Mood\"", &["so so", "it's", "NULL", "", "{é,\"}"]);

#[rustfmt::skip]
const GOOGLESQL: &[Kind] = &[
    ("BOOL", TRUTHS), ("INT64", INTEGERS), ("FLOAT64", DOUBLES), ("FLOAT32", FLOATS),
    ("NUMERIC", NUMERICS), ("NUMERIC(6, 2)", CENTS), ("STRING(MAX)", &[]), ("STRING(200)", &[]),
    ("BYTES(MAX)", &[]), ("DATE", DATES), ("TIMESTAMP", INSTANTS), ("TIMESTAMP", NANOS),
    ("TIMESTAMP(3)", INSTANTS), ("UUID", UUIDS), ("JSON", DOCUMENTS), ("TIME", TIMES),
];
#[rustfmt::skip]
const POSTGRES: &[Kind] = &[
    ("boolean", TRUTHS), ("smallint", &["-32768", "32767"]), ("integer", &["-2147483648", "2147483647"]),
    ("bigint", INTEGERS), ("double precision", DOUBLES), ("real", FLOATS), ("numeric", DECIMALS),
    ("numeric(6, 2)", CENTS), ("text", &[]), ("varchar(200)", &[]), ("char(200)", &[]), ("bytea", &[]),
    ("date", DATES), ("timestamp", INSTANTS), ("timestamptz", INSTANTS), ("timestamptz(3)", INSTANTS),
    ("time", TIMES), ("uuid", UUIDS),
    ("interval", &["P0Y", "P1Y2M-3DT4H5M6.000007S", "PT-36H", "P-1M30D"]),
    ("json", DOCUMENTS), ("json", EXACT_DOCUMENTS), ("jsonb", DOCUMENTS), ("jsonb", EXACT_DOCUMENTS),
    ("inet", &["10.0.0.1", "10.1.0.0/16", "::1", "2001:db8::/32"]), MOODS,
];

#[rustfmt::skip]
const PIECES: &[&str] = &[
    "a", " ", "'", "\"", "`", "\\", "\\n", "\\N", "\\.", "\n", "\r", "\r\n", "\t", ",", ";", "|", "#", "--",
    "/*", "$$", "$1", "@p", ":{x}", "{", "}", "[", "NULL", "null", "NA", "NaN", "=1+1", "-", "007", "1e5",
    "é", "日本", "🦀", "\u{feff}", "\u{2028}", "\u{85}", "\u{1}", "\u{7f}", "'); DROP TABLE t; --",
];

pub fn kinds(dialect: Dialect) -> &'static [Kind] {
    match dialect {
        Dialect::GoogleSql => GOOGLESQL,
        Dialect::Postgres => POSTGRES,
    }
}

pub fn text(random: &mut Random) -> String {
    (0..random.below(5)).map(|_| *random.pick(PIECES)).collect()
}

/// Draws a value of a kind of [`VECTORS`], or NULL.
pub fn vector(random: &mut Random, dialect: Dialect, texts: &[&str]) -> sql::Result<Value> {
    if random.percent(12) {
        return Ok(Value::Null);
    }
    let floats = (0..2).map(|_| dialect.read(random.pick::<&str>(texts), &Type::Float32));
    floats.collect::<sql::Result<_>>().map(Value::Array)
}

/// Draws a value of a stored type, or NULL.
pub fn value(
    random: &mut Random,
    dialect: Dialect,
    of: Type,
    texts: &[&str],
) -> sql::Result<Value> {
    Ok(match of {
        _ if random.percent(12) => Value::Null,
        Type::Array(element) => {
            let elements =
                (0..random.below(4)).map(|_| value(random, dialect, element.into(), texts));
            Value::Array(elements.collect::<sql::Result<_>>()?)
        }
        Type::String(_) if dialect == Dialect::GoogleSql && random.percent(3) => "a\0b".into(),
        Type::String(_) if texts.is_empty() => text(random).into(),
        Type::Bytes(_) => {
            let mut bytes = text(random).into_bytes();
            bytes.extend((0..random.below(3)).map(|_| *random.pick(&[0, 0x80, 0xff])));
            Value::Bytes(bytes)
        }
        _ => dialect.read(random.pick::<&str>(texts), &of)?,
    })
}
