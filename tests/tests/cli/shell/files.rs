//! `FROM 'sales.csv'` in the scripts of the shell.

use crate::support::{Ended, meridian, run};
use std::path::Path;

const SALES: &str = "Region;Amount\nnorth;1,5\nsouth;2\nnorth;3\n";
const POSTGRES: [&str; 2] = ["CREATE DATABASE p DIALECT POSTGRESQL", "\\c p"];

fn script(folder: &Path, pieces: &[&str]) -> Ended {
    let mut command = meridian();
    command.current_dir(folder).args(["sql", "--temporary", "--format=csv"]);
    run(command.args(pieces.iter().flat_map(|piece| ["-e", piece])))
}

fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a temporary folder");
    std::fs::write(folder.path().join("sales.csv"), SALES).expect("a temporary file");
    folder
}

#[test]
fn a_file_joins_fills_tables_and_stores_nothing() {
    let folder = folder();
    let statements = [
        "CREATE TABLE sales (region text PRIMARY KEY, total float8)",
        "INSERT INTO sales SELECT region, sum(amount) FROM 'sales.csv' GROUP BY region",
        "SELECT s.amount, total FROM sales JOIN 'sales.csv' AS s USING (region) ORDER BY 1",
        "CREATE TABLE copied AS SELECT sales.amount FROM './sales.csv' WHERE amount > 1.5",
        "SELECT count(*) AS n FROM copied",
        "SELECT count(*) AS n FROM information_schema.tables WHERE table_schema IN ('', 'public')",
    ];
    for start in [&[][..], &POSTGRES] {
        let printed = script(folder.path(), &[start, &statements].concat()).ok();
        assert!(printed.ends_with("amount,total\n1.5,4.5\n2,2\n3,4.5\nn\n2\nn\n2\n"), "{printed}");
        let fails = |statement: &str, words: &str| {
            script(folder.path(), &[start, &[statement]].concat()).fails(&[words]);
        };
        fails("CREATE VIEW v AS SELECT region FROM 'sales.csv'", "cannot read a file");
        fails("SELECT * FROM 'none.csv'", "none.csv: No such file");
    }
    let kept = "CREATE MATERIALIZED VIEW v AS SELECT * FROM 'sales.csv'";
    script(folder.path(), &[&POSTGRES[..], &[kept]].concat()).fails(&["only a query or a change"]);
    let summary = script(folder.path(), &["\\summarize 'sales.csv'"]).ok();
    assert!(summary.contains("amount,FLOAT64,3,0,3,1.5,3,"), "{summary}");
}

#[test]
fn each_statement_reads_the_file_as_it_is() {
    let folder = folder();
    let pieces = [
        "\\copy (SELECT * FROM 'sales.csv' WHERE amount > 1.5) to sales.csv",
        "SELECT COUNT(*) AS n FROM 'sales.csv'",
        "\\copy (SELECT n FROM UNNEST(GENERATE_ARRAY(1, 2500)) AS n) to sales.csv",
        "SELECT COUNT(*) AS n FROM 'sales.csv'",
    ];
    let printed = script(folder.path(), &pieces).ok();
    assert!(printed.contains("n\n2\n") && printed.ends_with("n\n2500\n"), "{printed}");
}
