//! Tests how the prompt reads and writes files: patterns, headers, sheets, `\copy` and `COPY`.

use crate::support::{Ended, meridian, repository, run};

/// Runs statements and commands in a folder with these files. Rows are printed as CSV.
fn shell(files: &[(&str, &str)], lines: &[&str]) -> Ended {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (name, text) in files {
        std::fs::write(folder.path().join(name), text).expect("the folder takes a file");
    }
    let mut command = meridian();
    command.current_dir(folder.path()).args(["sql", "--temporary", "--format=csv"]);
    run(command.args(lines.iter().flat_map(|line| ["-e", line])))
}

/// The output on one line.
fn rows(ended: Ended) -> String {
    Vec::from_iter(ended.ok().lines()).join("|")
}

#[test]
fn a_pattern_unites_columns_by_name() {
    let files = [
        ("p-1.csv", "Key Name,n,zip,late\na,1,10115,\n"),
        ("p-2.csv", "n,Key Name,zip,late,more\n2.5,b,00501,7,x\n"),
    ];
    let query = "SELECT `Key Name`, n, zip, late + 1 AS later, more FROM 'p-*.csv' ORDER BY 1";
    let ended = shell(&files, &[query, "DESCRIBE 'p-1.csv'"]);
    assert!(ended.stderr.contains("p-1.csv: lacks more"), "{}", ended.stderr);
    let found = rows(ended);
    assert!(found.starts_with("Key Name,n,zip,later,more|a,1,10115,,|b,2.5,00501,8,x|"), "{found}");
    assert!(found.contains("|zip,INT64,YES,|"), "{found}");
    shell(&[], &["SELECT * FROM 'q-*.csv'"]).fails(&["no file matches"]);
}

#[test]
fn a_pattern_changes_no_value() {
    let files = [
        ("n-1.csv", "x,p\n9007199254740993,$5\n"),
        ("n-2.csv", "x,p\n1.5,€5\n"),
        ("s-1.csv", "Price ($),Price (€)\n1,2\n"),
        ("s-2.csv", "Price (€),Price ($)\n2,1\n"),
    ];
    assert_eq!(rows(shell(&files, &["FROM 'n-*.csv'"])), "x,p|9007199254740993,$5|1.5,€5");
    shell(&files, &["FROM 's-*.csv'"]).fails(&["resembles another heading"]);
    let currencies = [("c-1.csv", "Price ($)\n1\n"), ("c-2.csv", "Price (€)\n2\n")];
    shell(&currencies, &["FROM 'c-*.csv'"]).fails(&["would be one column"]);
}

#[test]
fn only_a_heading_of_a_file_names_a_column() {
    let files = [("s.csv", "Price ($),Price (€),%\n1,2,3\n")];
    let found = rows(shell(
        &files,
        &[
            "SELECT * EXCEPT (`Price ($)`) FROM 's.csv'",
            "\\copy s from s.csv --create",
            "SELECT `Price (€)` + `%` AS n FROM s",
        ],
    ));
    assert_eq!(found, "price_2,column_3|2,3|n|5");
    shell(&files, &["SELECT `Price (£)` FROM 's.csv'"]).fails(&["does not exist"]);
}

#[test]
fn a_copy_in_a_format_of_psql_is_atomic() {
    let files = [("bad.csv", "1\n1\n"), ("good.csv", "2\n"), ("none.txt", "")];
    let script = "CREATE TABLE t (id INT PRIMARY KEY);\nBEGIN;\n\\copy t from good.csv csv\n\
        ROLLBACK;\n\\copy t from none.txt\n\\copy t from good.csv csv\nFROM t;";
    assert_eq!(rows(shell(&files, &Vec::from_iter(script.lines()))), "id|2");
    let create = "CREATE TABLE t (id INT PRIMARY KEY)";
    shell(&files, &[create, "\\copy t from bad.csv csv"]).fails(&["bad.csv", "exists"]);
    shell(&[], &[create, "COPY t TO 't.csv.gz'"]).fails(&["name the file"]);
}

#[test]
fn loose_headers_and_short_rows_load() {
    let files = [
        ("years.csv", "Source,bank,,\nland,code,2021,2022\nNor,N,7.0,4\n"),
        ("unnamed.csv", "id,name,,\n1,Ada,x,y\n"),
        ("short.csv", "a,b,c\n1,2,3\n4,5\n6,7,8\n"),
        ("born.csv", "Ada,1990,1995\nBo,1980,1985\n"),
        ("gaps.csv", "Ada,1990,1995\nBo,,\nCy,,\nDi,1980,1985\n"),
        ("title.csv", "Report,by Ada,,\nk,2024-01-01,2024-02-01,2024-03-01\na,1,2,3\nb,4,5,6\n"),
    ];
    let queries = [
        "SELECT `2021` FROM 'years.csv'",
        "FROM read_csv('unnamed.csv')",
        "SELECT SUM(b) s FROM 'short.csv'",
    ];
    let ended = shell(&files, &queries);
    assert!(ended.stderr.contains("line 3: the last cells are missing"), "{}", ended.stderr);
    assert!(!ended.stderr.contains("is read as"), "{}", ended.stderr);
    assert_eq!(rows(ended), "2021|7|id,name,column_3,column_4|1,Ada,x,y|s|14");
    for unclear in ["FROM 'born.csv'", "FROM 'gaps.csv'", "FROM 'title.csv'"] {
        shell(&files, &[unclear]).fails(&["can be"]);
    }
}

#[test]
fn a_workbook_gives_a_table_for_each_sheet() {
    let query = "SELECT code || '!' AS c, total FROM sheets JOIN open_orders USING (id)";
    let mut command = meridian();
    command.args([
        "sql",
        "--format=csv",
        "-e",
        query,
        "-e",
        "SELECT LENGTH(code) n FROM sheets LIMIT 1",
    ]);
    let ended = run(command.arg(repository().join("tests/files/sheets.xlsx")));
    assert!(ended.stderr.contains("sheet Raw is left out"), "{}", ended.stderr);
    assert!(ended.stderr.contains("code STRING(MAX)"), "{}", ended.stderr);
    assert_eq!(rows(ended), "c,total|101!,2.5|n|3");
}

#[test]
fn copy_has_the_options_of_psql() {
    let found = rows(shell(
        &[("in.csv", "x;y\n1;-\n2;\"a;\"\"b\"\n3;\n"), ("in.txt", "4\tc\\td\t{1,NULL}\n")],
        &[
            "CREATE DATABASE p DIALECT POSTGRESQL",
            "\\c p",
            "CREATE TEMP TABLE t (id int PRIMARY KEY, s text, a int[])",
            "\\copy t (id, s) from 'in.csv' with (format csv, header, delimiter ';', null '-')",
            "\\copy t from in.txt (format text)",
            "\\copy t to stdout",
            "COPY (SELECT * FROM t WHERE id < 3) TO STDOUT csv header force quote s",
        ],
    ));
    let text = "1\t\\N\t\\N|2\ta;\"b\t\\N|3\t\t\\N|4\tc\\td\t{1,NULL}";
    assert_eq!(found, format!("{text}|id,s,a|1,,|2,\"a;\"\"b\","));
}

#[test]
fn the_types_of_googlesql_return_through_the_format_text() {
    let found = rows(shell(
        &[],
        &[
            "CREATE TABLE t (n NUMERIC, a ARRAY<NUMERIC>, j JSON, b BYTES(MAX), o TIME)",
            r#"INSERT t VALUES (1.25, [2, NULL], JSON '{"bb":1,"c":[]}', b'a', '8:00')"#,
            "\\copy t to t.txt",
            "\\copy t from t.txt",
            "SELECT COUNT(*) AS n, COUNT(DISTINCT FORMAT('%t', (n, a, j, b, o))) AS d FROM t",
        ],
    ));
    assert_eq!(found, "n,d|2,1");
}

#[test]
fn copy_in_googlesql_has_the_defaults_of_duckdb() {
    let create = "CREATE TABLE t (id INT PRIMARY KEY, s TEXT)";
    let found = rows(shell(
        &[("bare.csv", "1,s\n2,\n"), ("other.csv", "Key;Text\n5;e\n")],
        &[
            create,
            "CREATE TABLE keyless (id INT, s TEXT)",
            "COPY keyless /* all */ FROM 'other.csv' (HEADER)",
            "COPY keyless TO STDOUT",
            "COPY t FROM 'bare.csv'",
            "COPY t TO 'it''s.txt' (DELIM '|')",
            "COPY (SELECT id + 2 AS id FROM t) TO 'rows' (FORMAT parquet);",
            "COPY t FROM 'rows' (FORMAT parquet)",
            "SELECT COUNT(*) AS n, COUNT(s) AS s FROM t",
            "\\! cat it*",
        ],
    ));
    assert_eq!(found, "id,s|5,e|n,s|4,1|id|s|1|s|2|");
    shell(&[("a.csv", "k,v\n")], &[create, "COPY t FROM 'a.csv'"]).fails(&["(HEADER false)"]);
    shell(&[], &[create, "COPY t FROM STDIN"]).fails(&["needs psql"]);
    let strict = "ALTER DATABASE SET OPTIONS (strict = true)";
    shell(&[], &[strict, "COPY (SELECT 1) TO 'a.csv'"]).fails(&["does not accept COPY"]);
}

#[test]
fn the_list_of_tables_has_graphs() {
    let graph = "CREATE PROPERTY GRAPH links NODE TABLES (t)";
    let found = rows(shell(&[], &["CREATE TABLE t (id INT PRIMARY KEY)", graph, "\\d"]));
    assert!(found.ends_with("|links,(property graph),,|"), "{found}");
}
