//! Tests that loading the output of `meridian dump` into another universe reproduces the same
//! tables and rows.

use crate::support::{Universe, run};

const SCHEMA: &str = "CREATE TABLE `Order` (
  id       INT64 NOT NULL,
  `select` STRING(MAX),
  raw      BYTES(MAX),
  price    FLOAT64,
  is_paid  BOOL,
  day      DATE,
  moment   TIMESTAMP,
) PRIMARY KEY (id DESC);
CREATE TABLE item (
  id   INT64 NOT NULL,
  size FLOAT64,
) PRIMARY KEY (id DESC, size), INTERLEAVE IN PARENT `Order` ON DELETE CASCADE;
CREATE TABLE a (id INT64) PRIMARY KEY (id);
CREATE UNIQUE INDEX by_text ON `Order` (`select`, id) STORING (price);
CREATE INDEX by_size ON item (id DESC, size DESC), INTERLEAVE IN `Order`;
";

const ROWS: &str = r#"INSERT INTO `Order` VALUES
  (1, '', b'', -0.0, true, DATE '0001-01-01', TIMESTAMP '0001-01-01 00:00:00Z'),
  (2, NULL, NULL, NULL, NULL, NULL, NULL),
  (-9223372036854775808, 'NULL', b'NULL', 5e-324, false, DATE '9999-12-31', TIMESTAMP '9999-12-31 23:59:59.999999Z'),
  (9223372036854775807, 'it''s "a" \\ `b`;\r\n\t\x00\x7f -- \\d /* é 😀 \ufeff', b'\x00\xff\'";\n\\', 1.7976931348623157e308, true,
   DATE '2024-02-29', TIMESTAMP '1969-12-31 23:59:59.000001Z'),
  (3, 'http://host:\x7bport}', b':\x7bport}', CAST('NaN' AS FLOAT64), NULL, NULL, NULL),
  (4, '"""', b'\'\'\'', CAST('-inf' AS FLOAT64), NULL, NULL, NULL);
INSERT INTO item VALUES (1, NULL), (1, CAST('NaN' AS FLOAT64)), (1, CAST('-inf' AS FLOAT64)), (1, 0.1), (2, 1e300);
"#;

fn dump(universe: &Universe, flags: &[&str]) -> String {
    run(universe.command("dump").args(flags)).ok()
}

#[test]
fn a_loaded_dump_gives_the_same_dump() {
    let universe = Universe::with(1, SCHEMA);
    universe.sql(ROWS).ok();
    let ids: Vec<String> = (0..2_500).map(|id| format!("({id})")).collect();
    universe.sql(&format!("INSERT INTO a VALUES {};", ids.join(", "))).ok();
    let dumped = dump(&universe, &[]);
    let copy = Universe::new(3);
    let script = copy.file("dump.sql", &dumped);
    run(copy.command("sql").arg("-f").arg(script)).ok();
    assert_eq!(dump(&copy, &[]), dumped);
    for query in ["SELECT * FROM `Order` ORDER BY id", "SELECT * FROM item ORDER BY id, size"] {
        assert_eq!(copy.query(query), universe.query(query));
    }
    assert!(
        copy.sql("SHOW INDEXES;").ok().contains("by_text,Order,\"select, id\",price,YES,NO,public")
    );

    // Dumping the tables, rows and indexes separately produces the same text as a full dump.
    let schema = dump(&universe, &["--schema-only"]);
    let (tables, indexes) = schema.split_at(schema.find("CREATE UNIQUE INDEX").expect("an index"));
    assert_eq!([tables, &dump(&universe, &["--data-only"]), indexes].concat(), dumped);
    let one = dump(&universe, &["--table", "ITEM", "--data-only"]);
    assert!(one.starts_with("INSERT INTO item (id, size) VALUES\n  (2, 1e300),\n"), "{one}");
    run(universe.command("dump").args(["--table", "itme"]))
        .fails(&["`itme`", "did you mean `item`?"]);
}

#[test]
fn a_dump_keeps_the_locale_c() {
    let create = "CREATE DATABASE shop DIALECT POSTGRESQL;\n\\c shop\n";
    let script = "ALTER DATABASE SET lc_ctype = 'C';
        CREATE TABLE t (s text CHECK (s = upper(s))); INSERT INTO t VALUES ('é');";
    let universe = Universe::with(1, &format!("{create}{script}"));
    let dumped = dump(&universe, &["--database=shop"]);
    Universe::new(1).sql(&format!("{create}{dumped}")).ok();
}

#[test]
fn dumps_copies_and_backups_keep_the_option_strict() {
    let option = "ALTER DATABASE SET OPTIONS (strict = true);\n";
    let table = "CREATE TABLE a (id INT64, CHECK (id % 2 = 0)) PRIMARY KEY (id);";
    let universe = Universe::with(1, &format!("{table} {option} CREATE DATABASE twin LIKE main;"));
    universe.sql("USE twin; SELECT 3 % 2;").fails(&["strict mode", "MOD(x, y)"]);
    let dumped = dump(&universe, &[]);
    assert!(dumped.ends_with(option), "{dumped}");
    let copy = Universe::with(1, &dumped);
    let backup = universe.beside("backup");
    run(universe.command("backup").arg("--to").arg(&backup)).ok();
    let restored = Universe::new(1);
    run(restored.command("restore").args(["--keep-deletion-policies", "--from"]).arg(&backup)).ok();
    for universe in [&copy, &restored] {
        universe.sql("SELECT 3 % 2;").fails(&["strict mode"]);
    }
}

#[test]
fn a_dump_begins_with_the_default_time_zone_and_ends_with_privileges() {
    let zone = "ALTER DATABASE SET OPTIONS (default_time_zone = 'Asia/Tokyo');\n";
    let table =
        "CREATE TABLE a (id INT64, day DATE AS (DATE(at)) STORED, at TIMESTAMP) PRIMARY KEY (id);";
    let grant = "GRANT SELECT(id), DELETE ON TABLE a TO ROLE clerk;\n";
    let universe = Universe::with(1, &format!("{zone}{table} CREATE ROLE clerk; {grant}"));
    universe.sql("INSERT INTO a (id, at) VALUES (1, TIMESTAMP '2024-01-01 08:00:00');").ok();
    let dumped = dump(&universe, &[]);
    assert!(dumped.starts_with(zone) && dumped.contains("2023-12-31T23:00:00"), "{dumped}");
    assert!(dumped.ends_with(grant), "{dumped}");
    let copy = Universe::new(1);
    let script = copy.file("dump.sql", &dumped);
    run(copy.command("sql").arg("-f").arg(script)).ok();
    assert_eq!(copy.query("SELECT day FROM a"), universe.query("SELECT day FROM a"));
    assert_eq!(dump(&copy, &[]), dumped);
    let backup = universe.beside("backup");
    run(universe.command("backup").arg("--to").arg(&backup)).ok();
    let restored = Universe::new(1);
    run(restored.command("restore").args(["--keep-deletion-policies", "--from"]).arg(&backup)).ok();
    assert_eq!(dump(&restored, &[]), dumped);
}

#[test]
fn csv_files_can_be_imported() {
    let universe = Universe::with(1, SCHEMA);
    universe.sql(ROWS).ok();
    let folder = universe.beside("tables");
    run(universe.command("dump").arg("--csv").arg(&folder)).ok();
    let copy = Universe::new(1);
    run(copy.command("sql").arg("-f").arg(folder.join("schema.sql"))).ok();
    for table in ["Order", "item"] {
        let file = folder.join(format!("{table}.csv"));
        run(copy.command("import").args(["--table", table]).arg(file)).ok();
    }
    assert_eq!(dump(&copy, &[]), dump(&universe, &[]));
}

/// A schema with every kind of column, constraint and object. The foreign keys form cycles, and the
/// `chiefs` view reads from a view that was created after it.
const EVERYTHING: &str = r"CREATE SCHEMA sales;
CREATE SEQUENCE sales.tickets BIT_REVERSED_POSITIVE SKIP RANGE 1, 1000;
CREATE TABLE teams (id INT64 NOT NULL, name STRING(20), leader INT64, SYNONYM (crews)) PRIMARY KEY (id);
CREATE TABLE staff (
  id   INT64 NOT NULL,
  team STRING(20),
  boss INT64,
  CONSTRAINT of_team FOREIGN KEY (team) REFERENCES teams (name),
  CONSTRAINT of_boss FOREIGN KEY (boss) REFERENCES staff (id),
) PRIMARY KEY (id);
ALTER TABLE teams ADD CONSTRAINT led_by FOREIGN KEY (leader) REFERENCES staff (id);
CREATE TABLE meetings (
  id   INT64 NOT NULL,
  made TIMESTAMP NOT NULL OPTIONS (allow_commit_timestamp = true),
) PRIMARY KEY (id, made DESC), INTERLEAVE IN PARENT teams ON DELETE CASCADE;
CREATE TABLE sales.orders (
  id      INT64 NOT NULL GENERATED BY DEFAULT AS IDENTITY (BIT_REVERSED_POSITIVE),
  ticket  INT64 DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE sales.tickets)),
  n       INT64 NOT NULL,
  seller  INT64,
  price   NUMERIC NOT NULL DEFAULT (10),
  twice   NUMERIC AS (price * 2) STORED,
  weight  FLOAT32,
  doc     JSON,
  code    UUID,
  tags    ARRAY<STRING(9)>,
  secret  STRING(9) DEFAULT ('it\'s') HIDDEN,
  changed TIMESTAMP DEFAULT (PENDING_COMMIT_TIMESTAMP()) ON UPDATE (PENDING_COMMIT_TIMESTAMP())
    OPTIONS (allow_commit_timestamp = true),
  CHECK (price >= 0),
  CONSTRAINT sold_by FOREIGN KEY (seller) REFERENCES staff (id) ON DELETE CASCADE,
) PRIMARY KEY (id), ROW DELETION POLICY (OLDER_THAN(changed, INTERVAL 30 DAY));
CREATE VIEW chiefs SQL SECURITY INVOKER AS SELECT s.id FROM staff AS s;
CREATE VIEW people SQL SECURITY DEFINER AS SELECT s.id, s.boss FROM staff AS s;
CREATE OR REPLACE VIEW chiefs SQL SECURITY INVOKER AS SELECT p.id FROM people AS p WHERE p.boss IS NULL;
CREATE ROLE clerk;
GRANT SELECT ON VIEW people TO ROLE clerk;
";

const ROWS_OF_EVERYTHING: &str = r#"INSERT INTO teams (id, name) VALUES (1, 'north');
INSERT INTO staff (id, team, boss) VALUES (1, 'north', 2), (2, 'north', NULL), (3, NULL, 2);
UPDATE teams SET leader = 2 WHERE id = 1;
INSERT INTO meetings (id, made) VALUES (1, PENDING_COMMIT_TIMESTAMP());
INSERT INTO sales.orders (n, seller, price, weight, doc, code, tags, secret) VALUES
  (1, 1, 12345678901234567890.123456789, 0.1, JSON '{"a": [1, null, "it\'s"]}',
   'f47ac10b-58cc-4372-a567-0e02b2c3d479', ['x', NULL], NULL),
  (2, 1, 0, -3.4e38, JSON 'null', NULL, [], 'given'),
  (3, 3, 0.5, NULL, NULL, NULL, NULL, '');
"#;

const READ_EVERYTHING: &str = "SELECT * FROM crews;
SELECT * FROM staff ORDER BY id;
SELECT * FROM meetings;
SELECT * FROM chiefs;
SELECT * FROM sales.orders ORDER BY n;
SELECT secret, doc IS NULL AS lacks_doc FROM sales.orders ORDER BY n;
";

/// Checks that a copy has the schema and rows from [`EVERYTHING`], and still enforces its
/// constraints.
fn check_everything(copy: &Universe, original: &Universe) {
    assert_eq!(dump(copy, &[]), dump(original, &[]));
    assert_eq!(copy.sql(READ_EVERYTHING).ok(), original.sql(READ_EVERYTHING).ok());
    for (statement, error) in [
        ("INSERT INTO sales.orders (n, price) VALUES (9, -1);", "constraint `CK_sales_orders_"),
        ("INSERT INTO staff (id, team) VALUES (9, 'south');", "foreign key `of_team`"),
        ("UPDATE teams SET leader = 9 WHERE id = 1;", "foreign key `led_by`"),
        ("INSERT INTO meetings VALUES (1, TIMESTAMP '2999-01-01 00:00:00Z');", "future value"),
    ] {
        copy.sql(statement).fails(&[error]);
    }
    // Expect three commit timestamps: one each for the old rows, the new rows, and the updated row.
    // Deleting a seller also deletes that seller's only order.
    let seen = copy.sql(
        "INSERT INTO sales.orders (n) VALUES (4), (5), (6);
         UPDATE sales.orders SET price = 3 WHERE n = 2;
         SELECT COUNT(DISTINCT id) AS ids, COUNT(DISTINCT ticket) AS tickets,
           COUNT(DISTINCT changed) AS stamps FROM sales.orders;
         DELETE FROM staff WHERE id = 3;
         SELECT n, twice, secret FROM sales.orders WHERE n > 1 AND n < 5 ORDER BY n;",
    );
    assert_eq!(seen.ok(), "ids,tickets,stamps\n6,6,3\nn,twice,secret\n2,6,given\n4,20,it's\n");
}

#[test]
fn schema_rows_and_rules_survive_a_dump() {
    let universe = Universe::with(1, &format!("{EVERYTHING}{ROWS_OF_EVERYTHING}"));
    let dumped = dump(&universe, &[]);
    // Row deletion policies must come after the foreign keys. Otherwise a policy could delete rows
    // that other rows reference.
    let policy = dumped.find("ROW DELETION POLICY (OLDER_THAN(changed, INTERVAL 30 DAY))");
    assert!(policy > dumped.rfind("FOREIGN KEY"), "{dumped}");
    let copy = Universe::new(1);
    let script = copy.file("dump.sql", &dumped);
    run(copy.command("sql").arg("-f").arg(script)).ok();
    check_everything(&copy, &universe);
}

#[test]
fn schema_rows_and_rules_survive_a_backup() {
    let universe = Universe::with(1, &format!("{EVERYTHING}{ROWS_OF_EVERYTHING}"));
    let backup = universe.beside("backup");
    run(universe.command("backup").arg("--to").arg(&backup)).ok();
    let restored = Universe::new(1);
    run(restored.command("restore").args(["--keep-deletion-policies", "--from"]).arg(&backup)).ok();
    check_everything(&restored, &universe);
}

#[test]
fn expressions_are_shown_and_dumped_as_they_were_written() {
    let texts @ [default, generated, check, numbered, view, parameter, body] = [
        "b'xy'",
        "ARRAY<INT64>[id,0x10]",
        "id!=0 -- it's (not; :{zero}\n  AND id<99",
        "0x1+get_next_sequence_value(sequence numbers)",
        "select b'z' z /* ;\n\\q\n*/ from Jars@{FORCE_INDEX=by_lid} # all\n where id>0",
        "STRUCT<a INT64, b BOOL>(0x2,2>1)",
        "pair.a*n+ -- and\n (select count(*) from Jars@{force_index=by_lid})",
    ];
    let schema = format!(
        "CREATE SEQUENCE numbers BIT_REVERSED_POSITIVE;
         CREATE TABLE Jars (id INT64, n INT64, lid BYTES(9) DEFAULT ({default} -- end
           ), pair ARRAY<INT64> AS ({generated}) STORED, CHECK ({check})) PRIMARY KEY (id);
         ALTER TABLE Jars ALTER COLUMN n SET DEFAULT ({numbered});
         CREATE INDEX by_lid ON Jars (lid);
         CREATE VIEW lids AS {view} -- end
         ;
         CREATE FUNCTION scaled(pair STRUCT<a INT64, b BOOL> DEFAULT {parameter}, n INT64 DEFAULT 3)
           AS ({body} -- end
         );
         INSERT INTO Jars (id) VALUES (1);"
    );
    let dumped = dump(&Universe::with(1, &schema), &[]);
    let copy = Universe::with(1, &dumped);
    let queries = "SELECT column_default, generation_expression FROM information_schema.columns;
        SELECT check_clause FROM information_schema.check_constraints;
        SELECT view_definition FROM information_schema.views;
        SELECT routine_definition FROM information_schema.routines;
        SELECT parameter_default FROM information_schema.parameters;
        SELECT scaled() AS seven FROM lids;";
    let shown = run(copy.command("sql").args(["--format", "csv", "-e", queries])).ok();
    for text in texts {
        assert!(dumped.contains(text) && shown.contains(text), "{text} in {dumped} and {shown}");
    }
    assert!(shown.ends_with("seven\n7\n"), "{shown}");
}

#[test]
fn a_dump_loads_with_vector_hints_unsupported_texts_and_only_generated_columns() {
    let schema = "
        CREATE TABLE t (id INT64, e ARRAY<FLOAT32>(vector_length=>2) NOT NULL) PRIMARY KEY (id);
        CREATE FUNCTION f() AS (1);
        CREATE VECTOR INDEX near ON t (e) OPTIONS (distance_type = 'COSINE');
        CREATE OR REPLACE FUNCTION f() AS ((SELECT MAX(id) FROM t@{FORCE_INDEX=near}));
        CREATE TABLE one (n INT64 AS (1) STORED) PRIMARY KEY ();
        INSERT INTO one (n) VALUES (DEFAULT);
        START BATCH DDL;
        CREATE VIEW v AS SELECT id FROM t TABLESAMPLE SYSTEM (1 PERCENT);
        CREATE FUNCTION g() AS ((SELECT MAX(id) FROM v));
        CREATE FUNCTION h() AS (g());
        RUN BATCH;";
    let universe = Universe::with(1, schema);
    let copy = Universe::with(1, &run(&mut universe.command("dump")).ok());
    assert_eq!(copy.sql("SELECT n FROM one;").ok(), "n\n1\n");
}

#[test]
fn a_dump_keeps_precisions_unique_constraints_and_ascending_numbers() {
    let schema = "
        CREATE TABLE цены (id SERIAL, цена DECIMAL(4, 2) UNIQUE SYNONYM (price));
        CREATE VIEW v (a, b) AS SELECT id, price FROM цены;
        INSERT INTO цены (цена) VALUES (NULL), (NULL);";
    let dump = run(&mut Universe::with(1, schema).command("dump")).ok();
    let copy = Universe::with(1, &format!("{dump}\nINSERT INTO цены (цена) VALUES (1.005);"));
    assert_eq!(copy.sql("SELECT a FROM v WHERE b = 1.01;").ok(), "a\n3\n");
    copy.sql("INSERT INTO цены (цена) VALUES (1.01);").fails(&["цены_цена_key"]);
}
