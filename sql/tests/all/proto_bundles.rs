//! The proto bundle, and columns of protocol buffer types.

use crate::universe::{groups, result_text, run_script};
use sql::catalog::Statements;
use sql::{Database, Session};
use txn::client::TimestampBound;

/// Describes `shop.proto`: the message `shop.Item` and its nested enum `Size`.
const SHOP: &str = "CikKCnNob3AucHJvdG8SBHNob3AiFQoESXRlbSINCgRTaXplEgUKAVMQAA==";
/// Describes `tag.proto`: the message `Tag`, without a package.
const TAG: &str = "ChIKCXRhZy5wcm90byIFCgNUYWc=";

const TABLES: &str = "
    CREATE TABLE plain (id INT64) PRIMARY KEY (id);
    CREATE TABLE stock (
        size shop.Item.Size, item `shop.Item`, items ARRAY<shop.Item>, raw BYTES(MAX),
    ) PRIMARY KEY (size);
    INSERT INTO stock (size, item) VALUES (1, b'a')";

async fn empty() -> Session {
    Database::open(groups().1).await.expect("opens").session()
}

async fn session() -> Session {
    let mut session = empty().await;
    let bundle =
        format!("CREATE PROTO BUNDLE (shop.Item, shop.Item.Size,) WITH DESCRIPTORS '{SHOP}'");
    run_script(&mut session, &bundle).await;
    run_script(&mut session, TABLES).await;
    session
}

async fn schema(session: &Session) -> Vec<String> {
    let read = session.database().read_only(TimestampBound::Strong).await.expect("begins");
    let catalog = read.current_catalog().await.expect("it is whole");
    Statements::new(&catalog).all()
}

#[tokio::test]
async fn results_name_the_types_of_unchanged_columns() {
    let mut s = session().await;
    let (size, item) = (Some("shop.Item.Size"), Some("shop.Item"));
    for (sql, expected) in [
        ("SELECT item, raw FROM stock WHERE size = 1", [item, None]),
        ("SELECT raw, items FROM stock WHERE size > 0 LIMIT 5", [None, item]),
        ("SELECT size + 1 AS size, item AS raw FROM stock ORDER BY 1", [None, item]),
        ("SELECT * FROM (SELECT DISTINCT size AS a, raw AS item FROM stock)", [size, None]),
        ("SELECT p.id, s.size FROM plain AS p JOIN stock AS s ON p.id = s.size", [None, size]),
        ("SELECT size, COUNT(*) FROM stock GROUP BY size", [size, None]),
        ("SELECT size, item FROM stock UNION ALL SELECT size, raw FROM stock", [size, None]),
        ("UPDATE stock SET raw = item WHERE size = 1 THEN RETURN raw, item", [None, item]),
    ] {
        let result = s.execute(sql).await.expect(sql);
        assert_eq!([result.proto(0), result.proto(1)], expected, "{sql}");
    }
    let selected = sql::Parsed::new("SELECT 1, @V AS v, @w + 1, *, @x FROM stock");
    assert_eq!(selected.expect("valid").selected_parameters(), [(1, "v".to_owned())]);
    let types = "SELECT spanner_type FROM information_schema.columns WHERE table_name = 'stock' \
                 ORDER BY ordinal_position";
    let expected = "ENUM<shop.Item.Size>\nPROTO<shop.Item>\nARRAY<PROTO<shop.Item>>\nBYTES(MAX)";
    assert_eq!(result_text(&mut s, types).await, expected);
}

#[tokio::test]
async fn statements_create_the_schema_again_with_all_descriptors() {
    let mut s = session().await;
    run_script(&mut s, &format!("ALTER PROTO BUNDLE INSERT (Tag) WITH DESCRIPTORS '{TAG}'")).await;
    run_script(&mut s, "ALTER TABLE stock ALTER COLUMN raw `Tag`").await;
    let statements = schema(&s).await;
    let bundle = "CREATE PROTO BUNDLE (\n  `Tag`,\n  shop.Item,\n  shop.Item.Size,\n) WITH";
    assert!(statements[0].starts_with(bundle), "{}", statements[0]);
    assert!(statements[2].contains("  items ARRAY<shop.Item>,\n  raw `Tag`,\n"), "{statements:?}");
    let mut copy = empty().await;
    run_script(&mut copy, &statements.join(";\n")).await;
    assert_eq!(schema(&copy).await, statements);
}
