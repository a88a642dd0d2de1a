//! Checks function results against the GoogleSQL documentation.

use crate::double::{all, answers, database, say};

#[tokio::test]
async fn bytes_are_encoded_and_hashed() {
    let (_, database) = database().await;
    let mut s = database.session();
    answers(&mut s, &[
        ("SELECT TO_HEX(b'\\x00\\xab'), TO_HEX(FROM_HEX('0AF')), TO_BASE64(b'\\x00\\xff\\xfe')", "00ab|00af|AP/+"),
        ("SELECT FROM_BASE64('YWJj') = b'abc', FROM_HEX('') = b''", "true|true"),
        ("SELECT FROM_HEX('xy')", "OutOfRange: FROM_HEX"),
        ("SELECT FROM_BASE64('?')", "OutOfRange: FROM_BASE64"),
        ("SELECT TO_HEX(MD5('abc')), TO_HEX(SHA1(b'abc'))",
         "900150983cd24fb0d6963f7d28e17f72|a9993e364706816aba3e25717850c26c9cd0d89d"),
        ("SELECT SUBSTR(TO_HEX(SHA256('abc')), 1, 8), BYTE_LENGTH(TO_HEX(SHA512('abc')))", "ba7816bf|128"),
        ("SELECT FARM_FINGERPRINT('1footrue'), FARM_FINGERPRINT(b'2applefalse'), FARM_FINGERPRINT('3true')",
         "-1541654101129638711|2794438866806483259|-4880158226897771312"),
        ("SELECT SUBSTR(b'abcdef', 2, 3) = b'bcd', SUBSTR(b'abc', -2) = b'bc', REVERSE(b'abc') = b'cba'", "true|true|true"),
        ("SELECT SAFE_CONVERT_BYTES_TO_STRING(b'\\xc2'), BIT_COUNT(b'\\xff\\x01'), BIT_COUNT(-1), ~5", "\u{fffd}|9|64|-6"),
        ("SELECT TO_HEX(CAST(NULL AS BYTES)), MD5(5)", "Type: MD5 does not accept (INT64)"),
    ]).await;
}

#[tokio::test]
async fn texts_are_taken_apart() {
    let (_, database) = database().await;
    let mut s = database.session();
    answers(&mut s, &[
        ("SELECT SPLIT('a,b,,c'), SPLIT('a;b', ';'), SPLIT('', ','), SPLIT('abc', ''), SPLIT(NULL, ',')",
         "[\"a\",\"b\",\"\",\"c\"]|[\"a\",\"b\"]|[\"\"]|[\"a\",\"b\",\"c\"]|NULL"),
        ("SELECT TO_CODE_POINTS('Hé'), CODE_POINTS_TO_STRING([65, 8364]), CODE_POINTS_TO_STRING([65, NULL])", "[72,233]|A€|NULL"),
        ("SELECT CODE_POINTS_TO_BYTES([256])", "OutOfRange: 256 is not a byte"),
        ("SELECT SOUNDEX('Ashcraft'), SOUNDEX('Tymczak'), SOUNDEX('')", "A261|T520|"),
        ("SELECT REGEXP_EXTRACT_ALL('k1=v1;k2=v2', r'(\\w+)='), REGEXP_EXTRACT_ALL('a1b22', r'\\d+')", "[\"k1\",\"k2\"]|[\"1\",\"22\"]"),
        ("SELECT REGEXP_EXTRACT_ALL('a1b22', r'\\d*'), REGEXP_EXTRACT_ALL('abc', 'x*')", "[\"\",\"1\",\"\",\"22\"]|[\"\",\"\",\"\"]"),
        ("SELECT REGEXP_EXTRACT_ALL('aéb', r'\\w')", "[\"a\",\"b\"]"),
        ("SELECT TO_HEX(ARRAY_TO_STRING(REGEXP_EXTRACT_ALL(b'a\\xffb', b'[^a]'), b'-'))", "ff2d62"),
        ("SELECT TO_HEX(ARRAY_TO_STRING([b'a', NULL], b'-')), TO_HEX(ARRAY_TO_STRING([b'a', NULL], b'-', b'?'))", "61|612d3f"),
        ("SELECT REGEXP_EXTRACT_ALL('a', r'(')", "OutOfRange: the regular expression is invalid"),
    ]).await;
}

#[tokio::test]
async fn safe_arithmetic_returns_null_on_overflow() {
    let (_, database) = database().await;
    let mut s = database.session();
    answers(&mut s, &[
        ("SELECT SAFE_ADD(9223372036854775807, 1), SAFE_ADD(1, 2), SAFE_ADD(1, 0.5), SAFE_SUBTRACT(-9223372036854775808, 1)", "NULL|3|1.5|NULL"),
        ("SELECT SAFE_MULTIPLY(9223372036854775807, 2), SAFE_NEGATE(-9223372036854775808), SAFE_NEGATE(5)", "NULL|NULL|-5"),
        ("SELECT SAFE_ADD(NUMERIC '1.5', 1), SAFE_MULTIPLY(1e308, 10)", "2.5|NULL"),
        ("SELECT IS_NAN(CAST('nan' AS FLOAT64)), IS_INF(IEEE_DIVIDE(-1, 0)), IS_INF(5)", "true|true|false"),
        ("SELECT EUCLIDEAN_DISTANCE([0.0, 0.0], [3.0, 4.0]), DOT_PRODUCT([1, 2], [3, 4]), COSINE_DISTANCE([1.0, 0.0], [0.0, 1.0])", "5|11|1"),
        ("SELECT EUCLIDEAN_DISTANCE([1.0], [3.0, 4.0])", "OutOfRange: the vectors have 1 and 2 numbers"),
        ("SELECT SIGN(-5), ROUND(5) / 2, ROUND(2.5)", "-1|2.5|3"),
    ]).await;
}

#[tokio::test]
async fn literals_have_the_same_results_as_columns() {
    let (_, database) = database().await;
    let mut s = database.session();
    all(&mut s, "CREATE TABLE t (id INT64, days ARRAY<DATE>) PRIMARY KEY (id); INSERT INTO t VALUES (9007199254740993, ARRAY<DATE>[])").await;
    answers(&mut s, &[
        ("SELECT ROUND(0.5, id), ROUND(NUMERIC '0.5', id), TRUNC(0.5, id), TRUNC(NUMERIC '0.5', -id) FROM t", "0.5|0.5|0.5|0"),
        ("SELECT ROUND(0.5, 9007199254740993), ROUND(NUMERIC '0.5', 9007199254740993), TRUNC(0.5, 9007199254740993), TRUNC(NUMERIC '0.5', -9007199254740993)", "0.5|0.5|0.5|0"),
        ("SELECT days, ARRAY<DATE>[], ARRAY_LENGTH(ARRAY<JSON>[]), SAFE_CAST([] AS ARRAY<UUID>) FROM t", "[]|[]|0|[]"),
    ]).await;
}

#[tokio::test]
async fn times_follow_a_zone() {
    let (_, database) = database().await;
    let mut s = database.session();
    answers(&mut s, &[
        ("SELECT UNIX_SECONDS(TIMESTAMP '1969-12-31T23:59:59.5Z'), UNIX_MILLIS(TIMESTAMP_MILLIS(1709210096789)), UNIX_DATE(DATE_FROM_UNIX_DATE(19782))", "-1|1709210096789|19782"),
        ("SELECT TIMESTAMP_SECONDS(9223372036854775807)", "OutOfRange: the result is not a TIMESTAMP"),
        ("SELECT DATE(TIMESTAMP '2024-01-01T02:00:00Z', 'America/New_York'), DATE(2024, 2, 29)", "2023-12-31|2024-02-29"),
        ("SELECT DATE(2023, 2, 29)", "OutOfRange: 2023-2-29 is not a date"),
        ("SELECT UNIX_SECONDS(TIMESTAMP(DATE '2024-07-01', 'Asia/Tokyo')), UNIX_SECONDS(TIMESTAMP('2024-07-01 00:00:00', 'UTC'))", "1719759600|1719792000"),
        // This local time does not exist in New York, because daylight saving time begins.
        ("SELECT DATE_DIFF(DATE(TIMESTAMP('2024-03-10 02:30:00', 'America/New_York')), DATE '2024-03-10', DAY), UNIX_SECONDS(TIMESTAMP('2024-03-10 02:30:00', 'America/New_York'))", "0|1710055800"),
        ("SELECT DATE(TIMESTAMP '2024-01-01T02:00:00Z', 'Mars')", "OutOfRange: `Mars` is not a time zone"),
        ("SELECT STRING(TIMESTAMP '2024-01-01T02:00:00.5Z', 'Asia/Kolkata'), FORMAT_TIMESTAMP('%F %T', TIMESTAMP '2024-02-29T12:34:56Z', 'Europe/Paris')", "2024-01-01 07:30:00.500+05:30|2024-02-29 13:34:56"),
        ("SELECT DATE_DIFF(DATE '2024-01-01', DATE '2023-12-31', YEAR), DATE_DIFF(DATE '2024-01-07', DATE '2024-01-06', WEEK), DATE_DIFF(DATE '2024-12-30', DATE '2024-01-01', ISOYEAR), DATE_DIFF(DATE '2024-04-01', DATE '2024-03-31', QUARTER)", "1|1|1|1"),
        ("SELECT DATE_DIFF(DATE '2024-01-01', DATE '2023-12-31', HOUR)", "OutOfRange: DATE_DIFF does not accept HOUR"),
        ("SELECT PARSE_DATE('%b %d, %Y', 'Feb 29, 2024'), UNIX_SECONDS(PARSE_TIMESTAMP('%m/%d/%Y %I:%M %p', '02/29/2024 01:05 PM', 'America/New_York')), UNIX_SECONDS(PARSE_TIMESTAMP('%s', '1709210096'))", "2024-02-29|1709229900|1709210096"),
        ("SELECT PARSE_DATE('%m/%d/%y', '07/20/69'), UNIX_SECONDS(PARSE_TIMESTAMP('%s', '-1')), DATE(TIMESTAMP '2024-01-01T20:00:00Z', '+05:30')", "1969-07-20|-1|2024-01-02"),
        ("SELECT TIMESTAMP('2024-07-01 12:00:00+00', 'America/New_York')", "Type: cannot read"),
        ("SELECT PARSE_TIMESTAMP('%F %T%z', '9999-12-31 23:00:00-0200')", "OutOfRange: the result is not a TIMESTAMP"),
        ("SELECT PARSE_TIMESTAMP('%F %R', '+262142-12-31 23:00', 'America/New_York')", "OutOfRange: the result is not a TIMESTAMP"),
        ("SELECT PARSE_TIMESTAMP('%F %T %Z', '2024-07-01 12:00:00 Mars')", "OutOfRange: PARSE_TIMESTAMP"),
        ("SELECT PARSE_DATE('%F', 'today')", "OutOfRange: PARSE_DATE: 'today' does not match '%F'"),
    ]).await;
}

#[tokio::test]
async fn conditions_with_subqueries_are_values() {
    let (_, database) = database().await;
    let mut s = database.session();
    all(
        &mut s,
        "
        CREATE TABLE t (id INT64, n INT64) PRIMARY KEY (id);
        CREATE TABLE u (id INT64, n INT64) PRIMARY KEY (id);
        INSERT INTO t VALUES (1, 1), (2, 2), (3, NULL);
        INSERT INTO u VALUES (1, 1), (2, NULL)",
    )
    .await;
    answers(&mut s, &[
        ("SELECT EXISTS (SELECT 1 FROM u WHERE n = 1), NOT EXISTS (SELECT 1 FROM u WHERE n = 9), EXISTS (SELECT 1)", "true|true|true"),
        ("SELECT id, EXISTS (SELECT 1 FROM u WHERE u.n = t.n), n IN (SELECT n FROM u), n NOT IN (SELECT id FROM u) FROM t ORDER BY id",
         "1|true|true|false\n2|false|NULL|false\n3|false|NULL|NULL"),
        ("SELECT id, EXISTS (SELECT 1 FROM u WHERE u.n = t.n LIMIT 1) FROM t ORDER BY id", "1|true\n2|false\n3|false"),
        ("SELECT EXISTS (SELECT 1 FROM information_schema.tables WHERE table_name = 'migrations') AS has", "false"),
    ]).await;
}

#[tokio::test]
async fn number_literals_fit_the_column_of_a_default() {
    let (_, database) = database().await;
    let mut s = database.session();
    all(&mut s, "CREATE TABLE t (id INT64, p NUMERIC NOT NULL DEFAULT (0.1), w FLOAT32 DEFAULT (-2.5)) PRIMARY KEY (id);
        INSERT INTO t (id) VALUES (1); ANALYZE").await;
    answers(&mut s, &[("SELECT * FROM t", "1|0.1|-2.5")]).await;
}

/// Every example in the function reference gives the documented result.
#[tokio::test]
async fn every_example_of_the_reference_is_right() {
    let (_, database) = database().await;
    let mut s = database.session();
    let mut wrong = Vec::new();
    for function in sql::functions::FUNCTIONS {
        let source = match function.group {
            "aggregates" | "windows" => " FROM UNNEST([1, 2, 3]) AS x",
            _ => "",
        };
        let found = say(&mut s, &format!("SELECT {}{source}", function.example)).await;
        let first = found.lines().next().unwrap_or_default();
        let is_error =
            first.split_once(": ").is_some_and(|(kind, _)| kind.chars().all(char::is_alphabetic));
        if (function.result.is_empty() && is_error)
            || (!function.result.is_empty() && first != function.result)
        {
            wrong.push(format!("{}: {found}, not {}", function.example, function.result));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// `docs/reference/functions.md` is generated from `sql::functions::FUNCTIONS`. Set
/// `MERIDIAN_WRITE_DOCS=1` to regenerate it.
#[test]
fn the_page_of_functions_is_up_to_date() {
    let mut page = "# Functions\n\nThe functions of GoogleSQL that Meridian has. `\\df` lists them in the shell. \
                    [SQL](sql.md) has the rules for types and errors.\n\n\
                    In the types, `T` stands for any type with the operations that the function needs, \
                    and `NUMBER` for any type of numbers.\n\
                    An argument can also have a type that is converted to the listed one, such as \
                    `INT64` for `FLOAT64`.\n\n\
                    `GET_NEXT_SEQUENCE_VALUE`, `GET_INTERNAL_SEQUENCE_STATE` and \
                    `GET_TABLE_COLUMN_IDENTITY_STATE` need a sequence.\n\
                    They are described under [columns](sql/schema.md#columns).\n"
        .to_owned();
    let mut group = "";
    for function in sql::functions::FUNCTIONS {
        if function.group != group {
            group = function.group;
            let title = format!("{}{}", group[..1].to_uppercase(), &group[1..]);
            page.push_str(&format!(
                "\n## {title}\n\n| function | types | result | example |\n|---|---|---|---|\n"
            ));
        }
        let cell = |text: &str| text.replace('|', "\\|");
        let result = match function.result {
            "" => String::new(),
            result => format!(" → `{}`", cell(result)),
        };
        let (name, arguments, help) =
            (function.name, cell(function.arguments), cell(function.help));
        let example = cell(function.example);
        let types = function.signatures().join("`<br>`");
        page.push_str(&format!(
            "| `{name}({arguments})` | `{types}` | {help} | `{example}`{result} |\n"
        ));
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/functions.md");
    if std::env::var_os("MERIDIAN_WRITE_DOCS").is_some() {
        std::fs::write(path, &page).expect("the page is written");
    }
    let written = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        written == page,
        "run this test with MERIDIAN_WRITE_DOCS=1 and commit docs/reference/functions.md"
    );
}
