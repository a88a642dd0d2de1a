//! Golden tests of parsed statements and of errors.

use language::googlesql::parse::parse;
use language::syntax::dml::InsertSource;
use language::syntax::placement::Keys;
use language::syntax::{Ast, Dml, PlacementCommand, SchemaCommand, SessionCommand, Show};
use tables::Type;
use tables::catalog::OnDelete;
use tables::change::Change;

/// Returns a short form of the statement, or its error as users would see it.
fn short(sql: &str) -> String {
    match parse(sql) {
        Ok(statement) => shorten(&statement),
        Err(error) => format!("{:?}: {}", error.kind(), error.render(sql)),
    }
}

fn shorten(statement: &Ast) -> String {
    match statement {
        Ast::Schema(SchemaCommand::Change(Change::CreateTable(table))) => {
            let columns: Vec<String> = table
                .columns
                .iter()
                .map(|c| format!("{} {}{}", c.name, c.data_type, if c.not_null { "!" } else { "" }))
                .collect();
            let key: Vec<String> = table
                .primary_key
                .iter()
                .flatten()
                .map(|(name, desc)| format!("{name}{}", if *desc { "↓" } else { "" }))
                .collect();
            format!(
                "create {}{} [{}] key [{}] in {:?}",
                table.name,
                if table.if_not_exists { "?" } else { "" },
                columns.join(", "),
                key.join(", "),
                table.interleave
            )
        }
        Ast::Dml(Dml::Insert(insert), _) => format!(
            "insert {:?} {} {:?} {}",
            insert.kind,
            insert.table.text,
            insert
                .columns
                .as_ref()
                .map(|names| names.iter().map(|n| &n.text[..]).collect::<Vec<_>>()),
            match &insert.source {
                InsertSource::Values(rows) => rows
                    .iter()
                    .map(|row| row.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
                    .collect::<Vec<_>>()
                    .join("; "),
                InsertSource::Query(query) => query.to_string(),
            }
        ),
        Ast::Dml(Dml::Update(update), _) => {
            let set: Vec<String> =
                update.set.iter().map(|(name, expr)| format!("{}={expr}", name.text)).collect();
            format!(
                "update {} {:?} {} if {}",
                update.table.text,
                update.alias,
                set.join(", "),
                update.filter
            )
        }
        Ast::Dml(Dml::Delete(delete), _) => {
            format!("delete {} {:?} if {}", delete.table.text, delete.alias, delete.filter)
        }
        Ast::Query(query) => query.to_string(),
        Ast::Explain { analyze, query } => format!("explain {analyze} {query}"),
        Ast::Schema(SchemaCommand::DropTable { name, if_exists }) => {
            format!("drop {} {if_exists}", name.text)
        }
        Ast::Show(Show::Columns(name)) => format!("describe {}", name.text),
        Ast::Show(Show::CreateTable(name)) => format!("show create {}", name.text),
        Ast::Placement(PlacementCommand::Move(description)) => {
            format!("move {} to {}", keys(&description.keys), description.to)
        }
        Ast::Placement(PlacementCommand::SetOptions(set)) => format!(
            "set {}: retention {:?}, placement {:?}",
            keys(&set.keys),
            set.retention,
            set.placement.as_ref().map(|name| name.as_ref().map(|name| &name.text))
        ),
        Ast::Placement(PlacementCommand::Define(define)) => format!(
            "{}{} {}: {}",
            if define.create { "create" } else { "alter" },
            if define.if_not_exists { "?" } else { "" },
            define.name,
            define.apply(Default::default())
        ),
        Ast::Session(SessionCommand::Begin(begin)) => format!("Begin({:?})", begin.kind),
        Ast::Session(SessionCommand::SetTransaction(set)) => {
            format!("SetTransaction({:?})", set.kind)
        }
        Ast::Session(command) => format!("{command:?}"),
        Ast::Show(Show::Tables) => "ShowTables".into(),
        Ast::Placement(command) => format!("{command:?}"),
        _ => "another kind of statement".into(),
    }
}

fn keys(keys: &Keys) -> String {
    match keys {
        Keys::Database => "database".into(),
        Keys::Table(table) => format!("{} whole", table.text),
        Keys::Directory(table, values) => {
            let values: Vec<String> = values.iter().map(|(value, _)| value.to_string()).collect();
            format!("{} [{}]", table.text, values.join(", "))
        }
    }
}

macro_rules! reads {
    ($($sql:expr => $short:expr),+ $(,)?) => {$(
        assert_eq!(short($sql), $short, "{}", $sql);
    )+};
}

#[test]
fn tables() {
    reads!(
        "CREATE TABLE t (a INT64 NOT NULL, b STRING(MAX), c BYTES(9),) PRIMARY KEY (a, b DESC)" =>
            "create t [a INT64!, b STRING(MAX), c BYTES(9)] key [a, b↓] in None",
        "create table if not exists `Big` (a bool, d date, t timestamp, f float64) primary key (a asc), interleave in parent p on delete cascade;" =>
            "create Big? [a BOOL, d DATE, t TIMESTAMP, f FLOAT64] key [a] in Some((\"p\", Cascade))",
        "CREATE TABLE t (a INT64 PRIMARY KEY, type STRING(2), day INT64, PRIMARY_ INT64)" =>
            "create t [a INT64, type STRING(2), day INT64, PRIMARY_ INT64] key [a] in None",
        "CREATE TABLE t (a INT64) PRIMARY KEY (a), INTERLEAVE IN PARENT p" =>
            "create t [a INT64] key [a] in Some((\"p\", NoAction))",
        "DROP TABLE IF EXISTS T" => "drop T true",
        "CREATE TABLE t (a INT32) PRIMARY KEY (a)" =>
            "Unsupported: type INT32 does not exist\n  CREATE TABLE t (a INT32) PRIMARY KEY (a)\n                    ^\nHint: use INT64",
        "CREATE TABLE t (a STRING) PRIMARY KEY (a)" =>
            "Syntax: expected a length: (n) or (MAX), found `)`\n  CREATE TABLE t (a STRING) PRIMARY KEY (a)\n                          ^\nHint: write STRING(MAX) or BYTES(MAX) for a column without a limit",
        "CREATE TABLE s.t (a INT64) PRIMARY KEY (a)" => "create s.t [a INT64] key [a] in None",
    );
    assert!(short("CREATE MODEL m").starts_with("Unsupported: CREATE MODEL is not supported"));
    let Ok(Ast::Schema(SchemaCommand::Change(Change::CreateTable(table)))) = parse(
        "CREATE TABLE t (a STRING(7)) PRIMARY KEY (a), INTERLEAVE IN PARENT p ON DELETE NO ACTION",
    ) else {
        unreachable!()
    };
    assert_eq!(table.columns[0].data_type, Type::String(Some(7)));
    assert_eq!(table.interleave, Some(("p".into(), OnDelete::NoAction)));
}

#[test]
fn changes() {
    reads!(
        "INSERT INTO T (a, `B`) VALUES (1, 'x'), (@p, \"y\")" =>
            "insert Insert T Some([\"a\", \"B\"]) 1, 'x'; @p, 'y'",
        "INSERT t SELECT * FROM u" => "insert Insert t None SELECT * FROM u",
        "INSERT INTO t (SELECT 1)" => "insert Insert t None (SELECT 1)",
        "INSERT OR UPDATE t VALUES (1)" => "insert OrUpdate t None 1",
        "INSERT OR IGNORE INTO t VALUES (b'\\x01')" => "insert OrIgnore t None X'01'",
        r#"INSERT INTO t VALUES (b'\'', B'\\', b"a\"", b'''\'''', b'it''s', 'b\'b')"# =>
            "insert Insert t None X'27', X'5c', X'6122', X'27', X'69742773', 'b''b'",
        r"SELECT B'\d'" => "Syntax: invalid escape sequence in a BYTES literal\n  SELECT B'\\d'\n         ^",
        "INSERT INTO t VALUES (0x1F, 0X1f, -0x1, x'1F')" => "insert Insert t None 31, 31, -1, X'1F'",
        "SELECT 0x" => "Syntax: cannot read `0x` as INT64\n  SELECT 0x\n         ^",
        "UPDATE t SET a = a + 1, t.b = NULL WHERE c = 2" => "update t None a=a + 1, b=NULL if c = 2",
        "UPDATE t AS x SET a = 1 WHERE x.b" => "update t Some(\"x\") a=1 if x.b",
        "DELETE t WHERE true" => "delete t None if true",
        "DELETE FROM t x WHERE x.a IN (1)" => "delete t Some(\"x\") if x.a IN (1)",
        "DELETE FROM t" =>
            "Syntax: expected WHERE, found the end of the statement\nHint: for every row, write DELETE FROM t WHERE true",
        "INSERT INTO t VALUES 1" =>
            "Syntax: expected `(` and a row, found `1`\n  INSERT INTO t VALUES 1\n                       ^",
    );
}

#[test]
fn sessions() {
    reads!(
        "BEGIN" => "Begin(None)",
        "BEGIN TRANSACTION READ ONLY" => "Begin(Some(ReadOnly))",
        "START TRANSACTION READ WRITE" => "Begin(Some(ReadWrite))",
        "COMMIT TRANSACTION;" => "Commit",
        "ROLLBACK" => "Rollback",
        "SET TRANSACTION READ ONLY" => "SetTransaction(Some(ReadOnly))",
        "SET READ_ONLY_STALENESS = 'STRONG'" => "SetStaleness(Strong)",
        "SET read_only_staleness = 'exact_staleness 150ms'" => "SetStaleness(ExactStaleness(150ms))",
        "SET READ_ONLY_STALENESS TO 'MAX_STALENESS 2m'" => "SetStaleness(MaxStaleness(120s))",
        "SET READ_ONLY_STALENESS = 'READ_TIMESTAMP 2014-10-02T15:01:23.045123456Z'" =>
            "SetStaleness(ReadTimestamp(s1412262083045123))",
        "SET READ_ONLY_STALENESS = 'MIN_READ_TIMESTAMP 2014-10-02T15:01:23Z'" =>
            "SetStaleness(MinReadTimestamp(s1412262083000000))",
        "SET READ_ONLY_STALENESS = 'SESSION'" => "SetStaleness(Session(SessionToken(s0)))",
        "SET READ_ONLY_STALENESS = 'session s1-50471e3ca2703'" =>
            "SetStaleness(Session(SessionToken(s1412262083045123)))",
        "SHOW VARIABLE SESSION_TOKEN" => "ShowVariable(SessionToken)",
        "SHOW VARIABLE COMMIT_TIMESTAMP" => "ShowVariable(CommitTimestamp)",
        "SHOW READ_TIMESTAMP" => "ShowVariable(ReadTimestamp)",
        "SHOW TABLES" => "ShowTables",
        "SHOW CREATE TABLE t" => "show create t",
        "DESCRIBE TABLE t" => "describe t",
        "EXPLAIN ANALYZE SELECT 1" => "explain true SELECT 1",
        "SET x = 1" =>
            "Syntax: expected READ_ONLY_STALENESS, found `x`\n  SET x = 1\n      ^\nHint: SET accepts TRANSACTION, READ_ONLY_STALENESS, STATEMENT_TIMEOUT and ROLE",
        "SET READ_ONLY_STALENESS = 'soon'" =>
            "Syntax: invalid staleness 'soon'\n  SET READ_ONLY_STALENESS = 'soon'\n                            ^\nHint: write 'STRONG', 'EXACT_STALENESS 10s', 'MAX_STALENESS 15s', 'READ_TIMESTAMP 2014-10-02T15:01:23.045Z', 'MIN_READ_TIMESTAMP …', 'SESSION' or 'SESSION s1-…'",
        "SET READ_ONLY_STALENESS = 'SESSION 5'" =>
            "Syntax: invalid session token '5'\n  SET READ_ONLY_STALENESS = 'SESSION 5'\n                            ^\nHint: SHOW VARIABLE SESSION_TOKEN prints the token of a session",
        "BEGIN WORK" => "Syntax: unexpected `WORK` after the statement\n  BEGIN WORK\n        ^",
        " ; " => "Syntax: the statement is empty",
        "SELECT 'open" =>
            "Syntax: Unterminated string literal\n  SELECT 'open\n         ^\nHint: check for an unclosed quote or comment",
        "SELECT a,\n  b c d FROM t" =>
            "Syntax: unexpected `d` after the statement\n    b c d FROM t\n        ^",
    );
}

#[test]
fn places() {
    reads!(
        "MOVE DIRECTORY a ('UA', @p) TO GROUP 3" => "move a ['UA', @p] to g3",
        "move table a to group g12;" => "move a whole to g12",
        "ALTER DATABASE SET OPTIONS (version_retention_period = '7d')" =>
            "set database: retention Some(Some(604800s)), placement None",
        "ALTER DATABASE SET OPTIONS (version_retention_period = NULL)" =>
            "set database: retention Some(None), placement None",
        "ALTER DATABASE `my-db` SET OPTIONS (VERSION_RETENTION_PERIOD = '90m', placement = NULL)" =>
            "set database: retention Some(Some(5400s)), placement Some(None)",
        "ALTER TABLE a SET OPTIONS (placement = 'Europe')" =>
            "set a whole: retention None, placement Some(Some(\"europe\"))",
        "ALTER DIRECTORY a (1) SET OPTIONS (placement = 'x')" =>
            "set a [1]: retention None, placement Some(Some(\"x\"))",
        "CREATE PLACEMENT IF NOT EXISTS Europe OPTIONS (read_write = 'a, b : 2', leader_zone = 'a')" =>
            "create? europe: 1 read-write in a, 2 read-write in b, leaders in a",
        "ALTER PLACEMENT europe SET OPTIONS (read_only = 'c', witness = NULL)" =>
            "alter europe: 1 read-only in c",
        "SHOW RANGES" => "ShowRanges(None)",
        "SHOW PLACEMENTS" => "ShowPlacements",
        "SHOW VARIABLE VERSION_RETENTION_PERIOD" => "ShowVariable(VersionRetentionPeriod)",
        "MOVE a TO GROUP 3" =>
            "Syntax: expected DIRECTORY or TABLE, found `a`\n  MOVE a TO GROUP 3\n       ^",
        "MOVE DIRECTORY a TO GROUP 3" =>
            "Syntax: expected `(` and the key, found `TO`\n  MOVE DIRECTORY a TO GROUP 3\n                   ^\nHint: give the first values of the primary key, or write TABLE a for all keys",
        "MOVE TABLE a TO GROUP x" =>
            "Syntax: expected a group number, found `x`\n  MOVE TABLE a TO GROUP x\n                        ^",
        "MOVE TABLE a" => "Syntax: expected TO GROUP and a group number, found the end of the statement",
        "ALTER TABLE a DO IT" =>
            "Syntax: expected SET OPTIONS, found `DO`\n  ALTER TABLE a DO IT\n                ^\nHint: ALTER TABLE can ADD, DROP, ALTER and RENAME columns, RENAME TO another name, SET ON DELETE and SET OPTIONS",
        "ALTER DATABASE SET OPTIONS (version_retention_period = '8d')" =>
            "Limit: the retention period 8d is out of range\n  ALTER DATABASE SET OPTIONS (version_retention_period = '8d')\n                                                         ^\nHint: choose from 1s to 7d",
        "ALTER DATABASE SET OPTIONS (version_retention_period = '1 day')" =>
            "Syntax: cannot read '1 day' as a retention period\n  ALTER DATABASE SET OPTIONS (version_retention_period = '1 day')\n                                                         ^\nHint: write a number and a unit (d, h, m or s): '7d'",
        "ALTER DATABASE SET OPTIONS (version_retention_period = 7)" =>
            "Syntax: cannot read '7' as a retention period\n  ALTER DATABASE SET OPTIONS (version_retention_period = 7)\n                                                         ^\nHint: write a number and a unit (d, h, m or s): '7d'",
        "ALTER TABLE a SET OPTIONS (version_retention_period = '7d')" =>
            "Unsupported: version_retention_period applies to the whole database\n  ALTER TABLE a SET OPTIONS (version_retention_period = '7d')\n                             ^\nHint: use ALTER DATABASE SET OPTIONS (version_retention_period = '7d')",
        "ALTER TABLE a SET OPTIONS (place = 'x')" =>
            "Unsupported: unknown option place\n  ALTER TABLE a SET OPTIONS (place = 'x')\n                             ^\nHint: options are placement and, for a database, default_time_zone and version_retention_period",
        "CREATE PLACEMENT p OPTIONS (read_write = 'a, a')" =>
            "Syntax: a zone is missing or listed twice in 'a, a'\n  CREATE PLACEMENT p OPTIONS (read_write = 'a, a')\n                                           ^\nHint: for several replicas in a zone, write 'west:2'",
        "CREATE PLACEMENT p OPTIONS (witness = 'a:x')" =>
            "Syntax: cannot read 'a:x' as a zone and a number\n  CREATE PLACEMENT p OPTIONS (witness = 'a:x')\n                                        ^\nHint: write zones, with a number for several replicas: 'east, west:2'",
        "CREATE PLACEMENT p OPTIONS (witness = 'a', Witness = 'b')" =>
            "Syntax: option Witness is set twice\n  CREATE PLACEMENT p OPTIONS (witness = 'a', Witness = 'b')\n                                             ^",
    );
}

#[test]
fn retention_reads_back() {
    use language::googlesql::parse::placement::{retention, retention_text};
    for text in ["7d", "36h", "90m", "1s", "3601s"] {
        assert_eq!(retention(text).map(retention_text), Ok(text.to_owned()));
    }
    for text in
        ["", "d", "7", "7w", "0s", "8d", "-1d", "99999999999999999999d", "18446744073709551615d"]
    {
        assert!(retention(text).is_err(), "{text}");
    }
}

#[test]
fn staleness_reads_back() {
    use language::googlesql::parse::session::{staleness, staleness_text};
    for text in [
        "STRONG",
        "EXACT_STALENESS 10s",
        "MAX_STALENESS 1500ms",
        "MIN_READ_TIMESTAMP 2014-10-02T15:01:23.045123Z",
        "SESSION",
        "SESSION s1-50471e3ca2703",
    ] {
        assert_eq!(staleness(text).map(staleness_text), Ok(text.to_owned()));
    }
}

mod arbitrary {
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn text_never_panics(sql in "(SELECT|INSERT|CREATE TABLE|SET|SHOW|BEGIN|UPDATE|EXPLAIN|MOVE TABLE|ALTER TABLE|CREATE PLACEMENT)? ?[a-z0-9@`'\"(),;=*. \\\\]{0,40}|.{0,40}") {
            let _ = super::parse(&sql);
        }
    }
}

#[test]
fn schema_changes() {
    for (sql, expected) in [
        (
            "CREATE UNIQUE NULL_FILTERED INDEX i ON t (a DESC, b) STORING (c), INTERLEAVE IN p",
            "CreateIndex(CreateIndex { name: \"i\", if_not_exists: false, table: \"t\", \
             columns: [(\"a\", true), (\"b\", false)], storing: [\"c\"], unique: true, \
             null_filtered: true, not_null: [], interleave_in: Some(\"p\")",
        ),
        ("DROP INDEX IF EXISTS i", "DropIndex { name: \"i\", if_exists: true"),
        (
            "ALTER INDEX i ADD STORED COLUMN c",
            "AlterIndex(AlterIndex { name: \"i\", column: \"c\", is_added: true",
        ),
        (
            "ALTER TABLE t RENAME COLUMN a TO b",
            "AlterTable { name: \"t\", change: RenameColumn { name: \"a\", to: \"b\" }",
        ),
        (
            "ALTER TABLE t SET ON DELETE CASCADE",
            "AlterTable { name: \"t\", change: SetOnDelete(Cascade)",
        ),
    ] {
        let change = parse(sql).expect(sql).schema_change().expect(sql);
        assert!(format!("{change:?}").starts_with(expected), "{sql}: {change:?}");
    }
}

/// Without the work limit, each of these statements would take years to parse.
#[test]
fn an_error_within_nested_expressions_is_found_at_once() {
    let message = |open: &str, close: &str, depth: usize| {
        let sql = format!("SELECT {}1 +{}", open.repeat(depth), close.repeat(depth));
        parse(&sql).err().expect("an operand is missing").message().to_owned()
    };
    assert_eq!(message("NOT (", ")", 20), "expected an expression, found )");
    assert_eq!(message("FLOOR(", ")", 45), "expected an expression, found )");
    assert_eq!(message("CAST(", " AS INT64)", 45), "expected AS, found INT64");
    assert_eq!(message("CASE WHEN a THEN ", " END", 200), "the statement is nested too deeply");
}
