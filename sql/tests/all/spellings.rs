//! Names are case-insensitive and keep their spelling, with or without backticks.

use crate::double::{all, answers, database, text};
use sql::{Field, Session, Struct, Type, Value, params};

/// In these statements, each name in angle brackets is written once with backticks and once without.
const SCHEMA: &str = "
    CREATE TABLE <Bands> (<BandId> INT64, <Title> STRING(9), <Tags> ARRAY<string(9)>, <Doc> JSON,
      <Size> INT64 AS (INT64(<DOC>.<Heads>)) STORED) PRIMARY KEY (<BandId>);
    CREATE TABLE <Gigs> (<BandId> INT64, <Fee> INT64) PRIMARY KEY (<BandId>);
    CREATE INDEX <ByFee> ON <GIGS> (<FEE>);
    CREATE VIEW <Fees> SQL SECURITY INVOKER AS SELECT <G>.<FEE> AS <InEuro> FROM <Gigs> <G>;
    INSERT INTO <BANDS> (<BANDID>, <TITLE>, <TAGS>, <DOC>) VALUES (1, 'a', ['x'], JSON '{\"Heads\":4,\"heads\":0}');
    INSERT INTO <GIGS> (<BANDID>, <FEE>) VALUES (1, 50)";

/// Statements, each with its column names and its only row.
const CASES: &[(&str, &str, &str)] = &[
    ("SELECT <B>.<title> AS <Band_Title> FROM <bands> <b>", "Band_Title", "a"),
    ("SELECT <TITLE>, <size> AS <N> FROM <BANDS> WHERE <BANDID> = 1", "TITLE|N", "a|4"),
    ("SELECT <FEE> FROM <Gigs> WHERE <bandID> > 0 ORDER BY <BANDid> LIMIT 5", "FEE", "50"),
    ("SELECT <Gigs>.<FEE> FROM <GIGS>@{FORCE_INDEX=<BYFEE>}", "FEE", "50"),
    (
        "SELECT <Fee> + 1 AS <Sum> FROM <Gigs> GROUP BY <SUM> HAVING <sUm> > 0 ORDER BY <suM>",
        "Sum",
        "51",
    ),
    (
        "SELECT <Fee> AS <One> FROM <Gigs> UNION DISTINCT SELECT 50 AS <Two> ORDER BY <ONE>",
        "One",
        "50",
    ),
    (
        "SELECT <TABLE_name> FROM <INFORMATION_SCHEMA>.<Tables> WHERE <Table_Name> = 'Gigs'",
        "TABLE_name",
        "Gigs",
    ),
    (
        "SELECT <COLUMN_NAME> FROM <Information_Schema>.<COLUMNS> WHERE table_name = 'Fees'",
        "COLUMN_NAME",
        "InEuro",
    ),
    (
        "WITH <Counted> AS (SELECT <fee>, COUNT(*) AS <HowMany> FROM <Gigs> GROUP BY 1) SELECT * FROM <COUNTED>",
        "fee|HowMany",
        "50|1",
    ),
    ("SELECT <q>.*, 2 AS <Two> FROM (SELECT * FROM (SELECT 1 AS <One>)) AS <Q>", "One|Two", "1|2"),
    ("SELECT * FROM (SELECT 1 AS <Same>, 2 AS <SAME>)", "Same|SAME", "1|2"),
    ("SELECT <FEE>, * FROM <Gigs>", "FEE|BandId|Fee", "50|1|50"),
    ("SELECT * FROM <Gigs> WHERE <Fee> IN (SELECT 50 AS <FEE>)", "BandId|Fee", "1|50"),
    ("SELECT * FROM <FEES>", "InEuro", "50"),
    ("SELECT * EXCEPT (<BANDID>) REPLACE (7 AS <FEE>) FROM <Gigs>", "FEE", "7"),
    (
        "SELECT * FROM <Gigs> JOIN (SELECT 1 AS <BANDID>, 2 AS <More>) USING (<BandId>)",
        "BandId|Fee|More",
        "1|50|2",
    ),
    ("SELECT <BANDID> FROM <Gigs> <A> FULL JOIN <Bands> <B> USING (<bandId>)", "BANDID", "1"),
    ("SELECT <TITLE> FROM (<Gigs> JOIN <Bands> USING (<BandID>))", "TITLE", "a"),
    (
        "SELECT * FROM UNNEST([5]) AS <Item> WITH OFFSET AS <Place> WHERE <ITEM> > <PLACE>",
        "Item|Place",
        "5|0",
    ),
    ("SELECT * FROM UNNEST([STRUCT(1 AS <Low>, 2 AS <High>)])", "Low|High", "1|2"),
    ("SELECT <TAG> FROM <Bands> <B>, <b>.<TAGS> AS <Tag>", "TAG", "x"),
    (
        "SELECT SUM(<FEE>) OVER <WIN> AS <All_Fees> FROM <Gigs> WINDOW <Win> AS (ORDER BY <fee>)",
        "All_Fees",
        "50",
    ),
    (
        "SELECT * FROM (SELECT * FROM <Gigs> |> AS <G> |> EXTEND <g>.<FEE> AS <Paid> |> AGGREGATE SUM(<PAID>) AS <total> |> SELECT <TOTAL>)",
        "total",
        "50",
    ),
    ("SELECT <Doc>.<Heads> AS <V> FROM <Bands>", "V", "4"),
    (
        "SELECT TO_JSON(STRUCT(7 AS <ShelfId>, <FEE>)) AS v FROM <Gigs>",
        "v",
        r#"{"FEE":50,"ShelfId":7}"#,
    ),
    ("SELECT TO_JSON(<Q>) AS v FROM (SELECT 1 AS <One>) <q>", "v", r#"{"One":1}"#),
    ("SELECT <S>.<ONE> FROM (SELECT STRUCT(1 AS <One>) AS <s>)", "ONE", "1"),
    (
        "SELECT ARRAY(SELECT AS STRUCT <FEE>, COUNT(*) AS <N> FROM <Gigs> GROUP BY <fee>) AS v",
        "v",
        r#"[{"FEE":50,"N":1}]"#,
    ),
    (
        "SELECT ARRAY(SELECT AS STRUCT * FROM <Fees> ORDER BY <INEURO>) AS v",
        "v",
        r#"[{"InEuro":50}]"#,
    ),
    (
        "SELECT (SELECT AS STRUCT <Fee> AS <Paid> FROM <Gigs> GROUP BY 1 ORDER BY <PAID> + 1 LIMIT 1).<Paid>",
        "Paid",
        "50",
    ),
    (
        "SELECT ARRAY(SELECT AS STRUCT RANK() OVER (ORDER BY <Fee>) AS <Place> FROM <Gigs> WHERE TRUE QUALIFY <PLACE> = 1) AS v",
        "v",
        r#"[{"Place":1}]"#,
    ),
    ("SELECT <s>.* FROM (SELECT STRUCT(1 AS <One>) AS <S>)", "One", "1"),
    ("SELECT <B>.<Doc>.<TITLE> IS NULL AS v, <B>.<Title> FROM <Bands> <B>", "v|Title", "true|a"),
    ("SELECT ARRAY(SELECT DISTINCT <Fee> FROM <Gigs> ORDER BY <FEE>) AS v", "v", "[50]"),
    (
        "SELECT ARRAY(SELECT AS STRUCT * FROM UNNEST([STRUCT(1 AS <One>)])) AS v",
        "v",
        r#"[{"One":1}]"#,
    ),
    (
        "SELECT ARRAY(SELECT AS STRUCT * EXCEPT (<FEE>), 2 AS <Two> FROM <Gigs>, <Fees>) AS v",
        "v",
        r#"[{"BandId":1,"InEuro":50,"Two":2}]"#,
    ),
    (
        "UPDATE <GIGS> <G> SET <g>.<FEE> = <G>.<fee> WHERE <FEE> > 0 THEN RETURN WITH ACTION AS <Did> <G>.<FEE>, 1 AS <One>",
        "FEE|One|Did",
        "50|1|UPDATE",
    ),
    (
        "INSERT <Gigs> (<bandid>) VALUES (1) ON CONFLICT (<BANDID>) DO UPDATE SET <FEE> = <GIGS>.<FEE> THEN RETURN <fEE>, (SELECT <FEE>) AS <Again>",
        "fEE|Again",
        "50|50",
    ),
];

/// Replaces the angle brackets around each name with `quote`.
fn written(statement: &str, quote: &str) -> String {
    let mut parts = statement.split('<');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| match part.split_once('>') {
        Some((name, rest)) if !name.contains('(') => format!("{all}{quote}{name}{quote}{rest}"),
        _ => format!("{all}<{part}"),
    })
}

/// Returns the column names and the rows of a statement, or its error.
async fn named(session: &mut Session, sql: &str) -> Result<(String, String), String> {
    let result = session.execute(sql).await.map_err(|error| error.message)?;
    let names: Vec<&str> = result.columns.iter().map(|column| &column.name[..]).collect();
    Ok((names.join("|"), text(result).await.map_err(|error| error.message)?))
}

#[tokio::test]
async fn names_keep_their_spelling_in_every_clause() {
    let mut wrong = Vec::new();
    for quote in ["", "`"] {
        let mut s = database().await.1.session();
        all(&mut s, &written(SCHEMA, quote)).await;
        for (statement, names, row) in CASES {
            let sql = written(statement, quote);
            let found = named(&mut s, &sql).await;
            if found != Ok(((*names).to_owned(), (*row).to_owned())) {
                wrong.push(format!("{sql}\n  wanted {names}: {row}\n  got    {found:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn quoted_names_can_be_keywords_and_have_any_letters() {
    let mut s = database().await.1.session();
    all(
        &mut s,
        "CREATE TABLE `Order` (id INT64, `Default` INT64, n INT64 DEFAULT (9)) PRIMARY KEY (id);
         INSERT INTO `ORDER` (id, `DEFAULT`) VALUES (1, 2)",
    )
    .await;
    answers(&mut s, &[
        ("UPDATE `Order` SET n = `DEFAULT` WHERE TRUE THEN RETURN n", "2"),
        ("SELECT `Ü`.`übrig`, `Ü`.s.`ÖL` FROM (SELECT 1 AS `Übrig`, STRUCT(2 AS `Öl`) AS s) AS `ü`", "1|2"),
        ("SELECT TO_JSON(STRUCT(1 AS `Öl Preis`)), `ABS`(-1)", r#"{"Öl Preis":1}|1"#),
    ]).await;
    let found = named(&mut s, "SELECT * FROM (SELECT 1 AS `Öl Preis`)").await;
    assert_eq!(found, Ok(("Öl Preis".to_owned(), "1".to_owned())));
}

#[tokio::test]
async fn a_star_keeps_the_field_names_of_a_parameter() {
    let mut s = database().await.1.session();
    let fields = [Field::new("BandId", Type::Int64)].into();
    let rows = Value::Array(vec![Struct { fields, values: vec![1.into()] }.into()]);
    let result = s.execute_with("SELECT * FROM UNNEST(@rows)", &params(&[("rows", rows)])).await;
    assert_eq!(result.expect("valid").columns[0].name, "BandId");
}
