//! A load stores every row as it was written, or fails. An export keeps its values, or fails.

use crate::support::{Ended, Universe, feed, meridian, run};
use std::fs;
use std::os::unix::fs::symlink;

const TABLE: &str = "CREATE TABLE t (k INT64, v STRING(MAX)) PRIMARY KEY (k);
    INSERT INTO t (k, v) VALUES (1, 'stored')";

/// Runs a script in the folder that has the universe and its files.
fn script(universe: &Universe, text: &str) -> Ended {
    let mut command = universe.command("sql");
    feed(command.arg("--format=csv").current_dir(universe.beside("")), text)
}

fn import(universe: &Universe, text: &str, flags: &[&str]) -> Ended {
    run(universe.command("import").arg("--table=t").args(flags).arg(universe.file("t.csv", text)))
}

#[test]
fn an_import_passes_equal_rows_and_replaces_others_only_on_request() {
    let universe = Universe::with(1, TABLE);
    import(&universe, "k,v\n1,stored\n2,new\n", &[]).ok();
    import(&universe, "k,v\n1,other\n", &[]).fails(&["line 2", "a stored row", "--replace"]);
    import(&universe, "k,v\n3,first\n3,second\n", &[]).fails(&["line 3", "line 2 has this key"]);
    assert_eq!(universe.query("SELECT * FROM t"), ["1,stored", "2,new"]);
    let rejects = universe.beside("rejects.csv").display().to_string();
    import(&universe, "k,v\n1,other\n4,more\n", &["--rejects", &rejects]);
    assert_eq!(fs::read_to_string(rejects).expect("it was written"), "\u{feff}k,v\n1,other\n");
    import(&universe, "k,v\n1,other\n", &["--replace"]).ok();
    assert_eq!(universe.query("SELECT * FROM t"), ["1,other", "2,new", "4,more"]);
}

#[test]
fn a_file_of_rejected_rows_keeps_those_of_an_earlier_import() {
    let universe = Universe::with(1, TABLE);
    let rejects = universe.beside("rejects.csv").display().to_string();
    for row in ["2,fine", "january,x", "february,x", "march,x"] {
        import(&universe, &format!("k,v\n{row}\n"), &["--rejects", &rejects]);
    }
    for (suffix, row) in [(".1", "january"), (".2", "february"), ("", "march")] {
        let kept = fs::read_to_string(format!("{rejects}{suffix}")).expect("it was written");
        assert_eq!(kept, format!("\u{feff}k,v\n{row},x\n"));
    }
}

#[test]
fn rejected_rows_can_join_a_log() {
    let universe = Universe::with(1, TABLE);
    let log = universe.file("log", "earlier\n");
    let appended = fs::File::options().append(true).open(&log).expect("it exists");
    let mut command = universe.command("import");
    command.args(["--table=t", "--rejects=/dev/stdout"]).arg(universe.file("t.csv", "k,v\nx,y\n"));
    command.stdout(appended).status().expect("it runs");
    let log = fs::read_to_string(log).expect("it was written");
    assert!(log.starts_with("earlier\n\u{feff}k,v\nx,y\nimported 0 rows"), "{log}");
}

#[test]
fn a_column_is_left_out_only_on_request() {
    let universe = Universe::with(1, TABLE);
    for (text, cause) in [
        ("k,v,note\n2,new,x\n", "no column note"),
        ("k,v,\n2,new,x\n", "column 3 has a value, but no name"),
        (",k,v\nx,2,new\n", "column 1 has a value, but no name"),
        (",k,v\n90210,2,new\n", "column 1 has a value, but no name"),
        (r#"{"k": 2, "v": "new", "": 5}"#, "a member has no name"),
        (r#"{"k": 2, "v": "new", "note": "x"}"#, "no column note"),
    ] {
        import(&universe, text, &[]).fails(&[cause, "--map '*='"]);
        import(&universe, text, &["--map", "*="]).ok();
    }
    import(&universe, ",k,v\n1,7,a\n0,8,b\n", &[]).fails(&["line 3", "but no name"]);
    import(&universe, ",k,v,\n0,3,numbered by pandas,\n", &[]).ok();
    assert_eq!(universe.query("SELECT * FROM t"), ["1,stored", "2,new", "3,numbered by pandas"]);
}

#[test]
fn a_cell_is_cut_only_on_request() {
    let universe = Universe::with(1, "CREATE TABLE t (k INT64 PRIMARY KEY, f FLOAT32, j JSON)");
    script(&universe, "CREATE DATABASE p DIALECT POSTGRESQL;").ok();
    script(&universe, "USE p; CREATE TABLE t (k int PRIMARY KEY, at time);").ok();
    for (text, database) in [
        ("k,f\n1,1.6777217e7\n", "main"),
        (r#"{"k": 2, "j": {"a": 1, "a": 2}}"#, "main"),
        ("k,at\n3,12:00:00.123456789\n", "p"),
    ] {
        import(&universe, text, &["--database", database]).fails(&["would become", "--truncate"]);
        import(&universe, text, &["--database", database, "--truncate"]).ok();
    }
    import(&universe, r#"{"k": 4, "f": 1e30, "j": {"a\":": "\u003a", "b": {}}}"#, &[]).ok();
}

#[test]
fn a_single_column_returns_with_its_nulls_and_commas() {
    let universe = Universe::with(
        1,
        "CREATE TABLE t AS SELECT v FROM UNNEST([NULL, 'a,b', 'null', NULL]) AS v;
        CREATE TABLE u AS SELECT v FROM t WHERE FALSE",
    );
    for target in ["'t.xlsx' (FORMAT xlsx)", "'t.tsv' (FORMAT csv)"] {
        let file = target.split(' ').next().expect("a name");
        let trip = format!("DELETE FROM u WHERE TRUE; COPY t TO {target}; COPY u FROM {file};");
        script(&universe, &trip).ok();
        assert_eq!(universe.query("SELECT v FROM u ORDER BY v"), ["", "", "\"a,b\"", "null"]);
    }
    assert_eq!(script(&universe, "SELECT COUNT(*) AS n FROM 't.xlsx';").ok(), "n\n4\n");
    universe.file("places.tsv", "place\nParis,FR\n1,2\n3,4\n");
    let first = script(&universe, "SELECT * FROM 'places.tsv' LIMIT 1;").ok();
    assert_eq!(first, "place\n\"Paris,FR\"\n");
}

#[test]
fn every_copy_is_atomic_and_refuses_stored_keys() {
    let universe = Universe::with(1, TABLE);
    let many = String::from_iter((10..5_000).map(|key| format!("{key},x\n")));
    universe.file("equal.csv", &format!("k,v\n{many}1,stored\n"));
    universe.file("bad.csv", &format!("k,v\n{many}seven,x\n"));
    universe.file("good.csv", "k,v\n2,new\n");
    for form in ["COPY t FROM 'FILE';", "\\copy t from FILE", "\\copy t from FILE csv header"] {
        script(&universe, &form.replace("FILE", "equal.csv")).fails(&["already"]);
        script(&universe, &form.replace("FILE", "bad.csv")).fails(&["seven"]);
        let copy = form.replace("FILE", "good.csv");
        let seen = script(&universe, &format!("BEGIN;\n{copy}\nSELECT v FROM t;\nROLLBACK;")).ok();
        assert!(seen.contains("stored\nnew\n"), "{form}: {seen}");
        assert_eq!(universe.query("SELECT * FROM t"), ["1,stored"], "{form}");
    }
}

#[test]
fn a_table_is_no_option_whatever_its_name() {
    let universe = Universe::with(1, "CREATE DATABASE p DIALECT POSTGRESQL");
    universe.file("t.json", r#"{"k": 7}"#);
    let load = "USE p; CREATE TABLE \"--\" (k int PRIMARY KEY);\n\\copy \"--\" from t.json\n";
    assert!(script(&universe, &format!("{load}SELECT k FROM \"--\";")).ok().ends_with("k\n7\n"));
}

#[test]
fn a_line_with_a_separator_is_no_comment() {
    let universe = Universe::with(1, TABLE);
    import(&universe, "k,v\n# checked by hand\n2,new\n", &[]).ok();
    import(&universe, "k,v\n3,a\n#4,b,c\n", &[]).fails(&["line 3", "--omit-lines 3"]);
    assert_eq!(universe.number("SELECT COUNT(*) FROM t"), 2);
}

#[test]
fn a_guessed_type_keeps_every_digit() {
    let universe = Universe::new(1);
    import(&universe, "id,amount\n1,0.5\n2,90071992547409.93\n", &["--create"]).ok();
    assert_eq!(universe.query("SELECT amount FROM t WHERE id = 2"), ["90071992547409.93"]);
    universe.file("p-1.csv", "share\n5%\n");
    universe.file("p-2.csv", "share\n0.05\n");
    assert_eq!(script(&universe, "SELECT share FROM 'p-*.csv';").ok(), "share\n5%\n0.05\n");
}

#[test]
fn a_float_takes_no_other_whole_number() {
    let universe = Universe::with(1, "CREATE TABLE t (k FLOAT64, f FLOAT32) PRIMARY KEY (k)");
    for lost in ["9007199254740993,0", "1e-400,0", "1,16777217.0"] {
        import(&universe, &format!("k,f\n{lost}\n"), &[]).fails(&["would become", "--truncate"]);
    }
    import(&universe, "k,f\n100000000000000000000000,0.123456789\n0.00,16777216\n", &[]).ok();
    import(&universe, "k,f\n1,16777217\n", &["--truncate"]).ok();
}

#[test]
fn a_row_that_looks_like_a_header_returns_or_is_refused() {
    let columns = "(k STRING(MAX), v STRING(MAX)) PRIMARY KEY (k)";
    let rows = "INSERT INTO t (k, v) VALUES ('K', 'V'), ('k', 'v'), ('v', 'k')";
    let universe = Universe::with(1, &format!("CREATE TABLE t {columns}; {rows}"));
    let trip = |file: &str, options: &str| {
        let fresh = format!("CREATE OR REPLACE TABLE u {columns};");
        script(&universe, &format!("{fresh}\n\\copy t to {file}\n\\copy u from {file} {options}"))
    };
    for (file, options) in [("t.csv", ""), ("t.tsv", ""), ("t.txt", "(FORMAT text)")] {
        trip(file, options).ok();
        assert_eq!(universe.query("SELECT * FROM u"), universe.query("SELECT * FROM t"), "{file}");
    }
    script(&universe, "DELETE FROM u WHERE TRUE; COPY t TO 't.csv'; COPY u FROM 't.csv';").ok();
    assert_eq!(universe.query("SELECT * FROM u"), universe.query("SELECT * FROM t"));
    trip("t.txt", "").fails(&["line 1 can be a row", "FORMAT text"]);
    trip("t.xlsx", "").fails(&["this row from its header"]);
    assert!(import(&universe, "k,v\na,b\nk,v\n", &[]).ok().contains("imported 1 row "));
    for doubtful in ["k,v\na,b\nK,V\n", "k,v\na,b\n\"k\",\"v\"\n"] {
        import(&universe, doubtful, &[]).fails(&["line 3 can be a row"]);
    }
}

#[test]
fn copy_with_a_named_format_reads_each_line_that_can_be_a_row() {
    let universe =
        Universe::with(1, "CREATE TABLE t (k STRING(MAX), v STRING(MAX)) PRIMARY KEY (k)");
    universe.file("rows.csv", "k,v\nx,y\nk,v\n , \n");
    script(&universe, "COPY t FROM 'rows.csv' (FORMAT csv, HEADER true);").ok();
    assert_eq!(universe.query("SELECT COUNT(*) FROM t"), ["3"]);
    for line in ["  ", ",,"] {
        universe.file("odd.csv", &format!("p,q\n{line}\n"));
        script(&universe, "COPY t FROM 'odd.csv' (FORMAT csv, HEADER false);").fails(&["line 2"]);
    }
    universe.file("spaced.csv", "k, v\nr, s\n");
    script(&universe, "COPY t FROM 'spaced.csv' (FORMAT csv, HEADER);").ok();
    assert_eq!(universe.query("SELECT LENGTH(v) FROM t WHERE k = 'r'"), ["2"]);
    universe.file("titled.csv", "z,\nk,v\na,b\n");
    script(&universe, "COPY t FROM 'titled.csv' (FORMAT csv);").fails(&["line 1 above it"]);
}

#[test]
fn the_first_row_of_a_file_without_a_header_returns() {
    let universe = Universe::with(1, "CREATE TABLE t (v STRING(MAX))");
    let named = "(FORMAT csv, HEADER false)";
    let firsts = ["' '", "'Doe, Jane'", "'sep=;'", "'sep=:'", r"'\ufeffx'"];
    let cases = firsts.into_iter().flat_map(|first| [(first, named), (first, "(HEADER false)")]);
    let mut trips = String::new();
    for (first, options) in cases.chain([("NULL", named)]) {
        trips += &format!(
            "COPY (SELECT v FROM UNNEST([{first}, 'y']) AS v) TO 't.csv' {options};
            DELETE FROM t WHERE TRUE; COPY t FROM 't.csv' {options};
            SELECT IF(COUNT(*) = 2 AND COUNTIF(v IS NOT DISTINCT FROM {first}) = 1, 1, ERROR('lost')) FROM t;\n"
        );
    }
    script(&universe, &trips).ok();
    universe.file("spaces.csv", " \nx\n \n");
    script(&universe, &format!("DELETE FROM t WHERE TRUE; COPY t FROM 'spaces.csv' {named};")).ok();
    assert_eq!(universe.query("SELECT COUNT(*) FROM t"), ["3"]);
}

#[test]
fn a_file_without_a_header_has_one_separator_or_is_refused() {
    let columns = "(k STRING(MAX), v STRING(MAX)) PRIMARY KEY (k)";
    let rows = "INSERT INTO s (k, v) VALUES ('Doe, Jane', ' p;1'), ('Roe, Rick', ' r;2')";
    let universe =
        Universe::with(1, &format!("CREATE TABLE s {columns}; CREATE TABLE t {columns}; {rows}"));
    for file in ["t.csv", "t.tsv"] {
        let trip = format!(
            "DELETE FROM t WHERE TRUE; COPY s TO '{file}' (HEADER false); COPY t FROM '{file}' (HEADER false);"
        );
        script(&universe, &trip).ok();
        assert_eq!(universe.query("SELECT * FROM t"), universe.query("SELECT * FROM s"), "{file}");
    }
    import(&universe, "a,b;c\nd,e;f\n", &["--no-header"]).fails(&["two separators", "--delimiter"]);
    let exact = script(&universe, "\\copy (SELECT 'a;b', ' ') to stdout csv").ok();
    assert_eq!(exact, "a;b, \n");
}

#[test]
fn an_uneven_row_does_not_change_the_separator_of_a_file_without_a_header() {
    let universe = Universe::with(1, "CREATE TABLE t (a STRING(MAX), b STRING(MAX))");
    let unclear = [
        "a;1,5;\nb;2,5;\n",
        "a;2,5;7\nb;3,5;8\n",
        "a;1,5\nb;2,5\nc;3,5;x\n",
        "1\tHe said \"yes\", then left\n2\t\"Fine\", she said\n",
        "1,5|a|b\n2,5|c\n3,5\n",
        "a, b\nc, d;e\nf, g\nh, i;j\n",
        "Doe, Jane\nSmith, John;42\nRoe, Rick\nPoe, Al\nLee, Bo\n",
    ];
    for text in unclear {
        import(&universe, text, &["--no-header"]).fails(&["two separators"]);
    }
    universe.file("new.csv", "1,5;2,5\n3,5;4,5\n5,5\n");
    script(&universe, r"\copy u from new.csv --create --no-header").fails(&["1 cell where 2"]);
    let decimal = ["--no-header", "--decimal", ","];
    import(&universe, "1,5\n2,25\n", &decimal).fails(&["separators or decimal commas"]);
    import(&universe, "a;2,5;7\nb;3,5;8\n", &decimal).fails(&["3 cells where 2"]);
    let loads: [(&str, &[&str], &str); 6] = [
        ("\"a\";1,5\n\"b\";2,5\n", &["--no-header"], "1,5"),
        ("a;1,5;\nb;2,5;\n", &decimal, "1,5"),
        ("a,\"p;q\"\nb,\"r;s\"\n", &decimal, "p;q"),
        ("a,\"p;q\"\nb,\"r;s\"\n", &["--no-header"], "p;q"),
        ("a;1,5\nb;2,5\nc;3\n", &["--no-header"], "1,5"),
        ("a\tDoe, Jane\nb\tRoe, Rick\nc\tCher\n", &["--no-header"], "Doe, Jane"),
    ];
    for (text, options, first) in loads {
        script(&universe, "DELETE FROM t WHERE TRUE;").ok();
        import(&universe, text, options).ok();
        let count = format!("SELECT COUNT(*) FROM t WHERE a = 'a' AND b = '{first}'");
        assert_eq!(universe.query(&count), ["1"], "{text}");
    }
}

#[test]
fn several_cells_do_not_go_into_a_single_column() {
    let universe = Universe::with(1, "CREATE TABLE t (v STRING(MAX))");
    for text in ["apple;2\npear;3\n", "1,\"a;b\"\n2,c\n", "1,2\n3,4\n", "a\tb\n"] {
        import(&universe, text, &["--no-header"]).fails(&["one column", "--delimiter none"]);
        import(&universe, text, &["--columns", "v"]).fails(&["one column"]);
    }
    import(&universe, "Smith, John\nDoe, Jane\n", &["--no-header"]).ok();
    import(&universe, "a;2\nb,3\n", &["--no-header", "--delimiter", "none"]).ok();
    import(&universe, "c;2\nd;3\n", &["--columns", "v,"]).ok();
    assert_eq!(
        universe.query("SELECT STRING_AGG(v, '/' ORDER BY v) FROM t"),
        ["\"Doe, Jane/Smith, John/a;2/b,3/c/d\""]
    );
}

#[test]
fn a_list_loads_line_by_line() {
    let universe = Universe::with(1, "CREATE TABLE t (v STRING(MAX)); CREATE TABLE f (v FLOAT64)");
    let whole = ["--no-header", "--delimiter", "none"];
    let lists: [(&str, &[&str]); 6] = [
        ("\n\na\n", &["--columns", "v"]),
        ("France\nKorea, Republic of\n", &["--no-header"]),
        ("Hello, world\nIt rains; we stay\nno\n", &["--no-header"]),
        ("\nx\n\ny\n", &["--no-header"]),
        ("sep=;\n\"Heroes\nLow\nMonday 12\"\n", &whole),
        ("{\"v\":\"a\"}\n{6B29FC40}\n", &whole),
    ];
    for (text, options) in lists {
        script(&universe, "DELETE FROM t WHERE TRUE;").ok();
        import(&universe, text, options).ok();
        let same = format!(
            "SELECT (SELECT STRING_AGG(IFNULL(v, '') ORDER BY v) FROM t) = \
             (SELECT STRING_AGG(v ORDER BY v) FROM UNNEST({:?}) AS v)",
            Vec::from_iter(text.lines())
        );
        assert_eq!(universe.query(&same), ["true"], "{text}");
    }
    universe.file("f.csv", "1,10\n2,25\n");
    script(&universe, r"\copy f from f.csv --no-header").fails(&["one column"]);
    script(&universe, r"\copy f from f.csv --no-header --decimal ,").ok();
    assert_eq!(universe.query("SELECT MAX(v) FROM f"), ["2.25"]);
    universe.file("f.csv", "v\n3,5\n0,5\n3,5\n");
    script(&universe, r"\copy f from f.csv --decimal ,").ok();
    assert_eq!(universe.query("SELECT COUNT(*) FROM f WHERE v = 3.5"), ["2"]);
    script(&universe, r"\copy g from f.csv --create --decimal , --delimiter ';'").ok();
    assert_eq!(universe.query("SELECT SUM(v) FROM g"), ["7.5"]);
    script(&universe, r"\copy (SELECT 'a\nb' AS v) to t.tsv").fails(&["would look like rows"]);
}

#[test]
fn a_line_that_can_be_a_title_or_the_header_of_a_list_needs_an_option() {
    let universe = Universe::with(1, "CREATE TABLE t (v STRING(MAX))");
    universe.file("sales.csv", "Sales\n2023,2024\n10,30\n");
    script(&universe, r"\copy s from sales.csv --create --decimal ,").fails(&["is a title"]);
    universe.file("p.csv", "Price, net\n1,5\n2,75\n");
    script(&universe, r"\copy p from p.csv --create --decimal ,").fails(&["--delimiter ','"]);
    script(&universe, r"\copy p from p.csv --create --decimal , --delimiter ';'").ok();
    assert_eq!(universe.query("SELECT SUM(price_net) FROM p"), ["4.25"]);
    universe.file("n.csv", "Staff\nName, City\nAnn, Rome\n");
    script(&universe, r"\copy n from n.csv --create --header").fails(&["--skip-lines 1"]);
    script(&universe, r"\copy n from n.csv --create --header --skip-lines 1").ok();
    assert_eq!(universe.query("SELECT name, city FROM n"), ["Ann,Rome"]);
    script(&universe, r"\copy l from n.csv --create --header --delimiter ';'").ok();
    assert_eq!(universe.query("SELECT MIN(staff) FROM l"), ["\"Ann, Rome\""]);
}

#[test]
fn a_backslash_is_an_escape_only_in_a_named_format() {
    let universe = Universe::with(1, "CREATE TABLE t (v STRING(MAX))");
    for path in [r"CORP\alice", r"C:\News", r"C:\temp\new", r"\\nas\backup", r"\\x01"] {
        universe.file("paths.txt", &format!("\\N\n{path}\n"));
        script(&universe, r"\copy t from paths.txt").fails(&["line 2 has a backslash"]);
    }
    universe.file("paths.txt", "a\n\\.\nb\n");
    script(&universe, r"\copy t from paths.txt").fails(&["other lines follow"]);
    universe.file("paths.txt", "C:\\temp\n");
    script(&universe, r"\copy t from paths.txt --no-header").ok();
    script(&universe, r"\copy t from paths.txt (FORMAT text)").ok();
    let both = r"SELECT COUNTIF(v = r'C:\temp'), COUNTIF(v = 'C:\temp') FROM t";
    assert_eq!(universe.query(both), ["1,1"]);
    universe.file("pairs.txt", "1\t C:\\a\n2\t b\n");
    script(&universe, "CREATE TABLE u (k INT64, v STRING(MAX)) PRIMARY KEY (k);").ok();
    script(&universe, r"\copy u from pairs.txt --no-header").ok();
    assert_eq!(universe.query("SELECT LENGTH(v) FROM u"), ["5", "2"]);
}

#[test]
fn a_list_of_columns_does_not_overrule_the_header_unseen() {
    let universe = Universe::with(1, "CREATE TABLE t (name STRING(MAX), city STRING(MAX))");
    let file = "city,name\nRome,Al\n";
    import(&universe, file, &["--columns", "name,city"]).fails(&["`city` where the list"]);
    import(&universe, "city\nRome\n", &["--columns", "name"]).fails(&["`city` where the list"]);
    script(&universe, r"\copy u from t.csv --create --columns city").fails(&["header or a row"]);
    script(&universe, r"\copy u from t.csv --create --delimiter none").fails(&["header or a row"]);
    import(&universe, file, &["--columns", "name,city", "--header"]).ok();
    assert_eq!(universe.query("SELECT name FROM t"), ["Rome"]);
}

#[test]
fn the_number_of_columns_decides_against_commas_that_look_like_text() {
    let universe = Universe::with(1, "CREATE TABLE t (a STRING(MAX), b STRING(MAX), c FLOAT64)");
    import(&universe, "A1;Apfel;1,5\nB2;Birne;2,25\n", &["--no-header"]).ok();
    assert_eq!(universe.query("SELECT SUM(c) FROM t"), ["3.75"]);
    script(&universe, "DELETE FROM t WHERE TRUE;").ok();
    let quoted = "shirt,red;green,\"1,5\"\nhat,blue;black,\"2,5\"\n";
    import(&universe, quoted, &["--no-header", "--decimal", ","]).ok();
    assert_eq!(universe.query("SELECT MAX(b) = 'red;green' FROM t"), ["true"]);
}

#[test]
fn no_cell_of_a_file_without_a_header_goes_into_a_hidden_key() {
    let universe = Universe::with(1, "CREATE TABLE t (a FLOAT64, b FLOAT64)");
    import(&universe, "1,2,7\n3,4,8\n", &["--no-header"]).fails(&["3 cells where 2"]);
    import(&universe, "1;1,5\n2;2,5\n", &["--no-header"]).ok();
    assert_eq!(universe.query("SELECT SUM(b) = 4 FROM t"), ["true"]);
    let prices = Universe::with(1, "CREATE TABLE t (name STRING(MAX), price FLOAT64)");
    import(&prices, "1;Milk;1,29\n2;Bread;2,10\n", &["--no-header"]).fails(&["two separators"]);
    universe.file("new.csv", "1,5;2,5\n3,5;4,25\n");
    let create = r"\copy u from new.csv --create --no-header";
    script(&universe, create).fails(&["--delimiter ',' or --delimiter ';'"]);
    script(&universe, &format!("{create} --decimal ,")).ok();
    assert_eq!(universe.query("SELECT SUM(column_2) = 6.75 FROM u"), ["true"]);
}

#[test]
fn an_export_returns_without_a_table_or_is_refused() {
    let universe = Universe::new(1);
    let queries = [
        "SELECT v AS `x,y` FROM UNNEST(['a,b', 'c,d']) AS v",
        "SELECT v FROM UNNEST(['a;b', 'c;d', 'e;f']) AS v",
        "SELECT v FROM UNNEST(['a|b', ' ', 'e|f', 'g|h']) AS v",
        "SELECT 'a;b' AS `x;1`, 'c;d' AS `y;2`",
        "SELECT v, v AS w FROM UNNEST(['a', ' ', 'b']) AS v",
        "SELECT 'a;b' AS `a;b`, 'c' AS c",
        "SELECT 'c' AS `a,b`, 'a,b' AS c",
    ];
    for file in ["t.csv", "t.tsv"] {
        let exports = |query: &str| {
            [format!("\\copy ({query}) to {file}"), format!("COPY ({query}) TO '{file}';")]
        };
        for query in queries {
            for export in exports(query) {
                script(&universe, &export).ok();
                let read = format!("SELECT * FROM '{}'", universe.beside(file).display());
                assert_eq!(universe.query(&read), universe.query(query), "{export}");
            }
        }
        for export in exports("SELECT v, v AS w FROM UNNEST([1, NULL]) AS v") {
            script(&universe, &export).fails(&["row 2", "a row of NULLs", ".parquet"]);
        }
    }
}

#[test]
fn a_file_with_one_column_is_text_unless_it_may_have_a_header() {
    let universe = Universe::with(1, "CREATE TABLE t (name STRING(MAX)) PRIMARY KEY (name)");
    universe.file("rows.txt", "Smith, John\n\\N\n");
    script(&universe, "\\copy t from rows.txt").ok();
    assert_eq!(universe.query("SELECT name FROM t"), ["", "\"Smith, John\""]);
    universe.file("either.txt", "Name, First\nYoung, Al\n");
    script(&universe, "\\copy t from either.txt").fails(&["line 1 can be a row"]);
    script(&universe, "\\copy t to t.xlsx --format xlsx").fails(&["only a load"]);
}

#[test]
fn a_script_changes_a_loaded_file_only_if_it_may_be_lost() {
    let file = Universe::new(1);
    let path = file.file("t.csv", "id\n1\n");
    let change = |flags: &[&str]| {
        run(meridian().arg("sql").arg(&path).args(["-e", "DELETE FROM t WHERE TRUE"]).args(flags))
    };
    change(&[]).fails(&["--data", "--temporary"]);
    change(&["--temporary"]).ok();
}

#[test]
fn a_pattern_over_links_reads_each_file_once() {
    let universe = Universe::new(1);
    fs::create_dir(universe.beside("parts")).expect("a folder");
    universe.file("parts/a.csv", "n\n1\n");
    for (link, target) in [("again", "."), ("up", "../parts"), ("b.csv", "a.csv")] {
        symlink(target, universe.beside("parts").join(link)).expect("a link");
    }
    assert_eq!(script(&universe, "SELECT n FROM 'parts/**/*.csv';").ok(), "n\n1\n");
}

#[test]
fn a_wide_pivot_is_refused() {
    let universe = Universe::with(1, TABLE);
    let list = |item: fn(u32) -> String| Vec::from_iter((0..1_025).map(item)).join(", ");
    let values = list(|number| number.to_string());
    let pivot = format!("SELECT * FROM t PIVOT (MAX(v) FOR k IN ({values}))");
    universe.sql(&pivot).fails(&["1024 columns"]);
    let (given, names) =
        (list(|number| format!("1 AS c{number}")), list(|number| format!("c{number}")));
    let unpivot = format!("SELECT * FROM (SELECT {given}) UNPIVOT (v FOR k IN ({names}))");
    universe.sql(&unpivot).fails(&["1024 columns"]);
}

#[test]
fn a_format_without_nanoseconds_refuses_them() {
    let universe = Universe::new(1);
    let export = |year: u32, target: &str| {
        let query = format!("SELECT TIMESTAMP '{year}-01-01 00:00:00.000000001Z' AS t");
        script(&universe, &format!("\\copy ({query}) to {target}"))
    };
    export(2300, "t.parquet").fails(&["only from 1677 to 2262"]);
    export(2024, "t.txt csv").fails(&["nanoseconds"]);
    assert!(!universe.beside("t.parquet").exists() && !universe.beside("t.txt").exists());
    universe.file("t.csv", "2024-01-01T00:00:00.000000001Z\n");
    script(&universe, "CREATE TABLE t (t TIMESTAMP) PRIMARY KEY (t);\n\\copy t from t.csv csv")
        .fails(&["nanoseconds"]);
    export(2024, "t.parquet").ok();
    let read = script(&universe, "SELECT t FROM 't.parquet';").ok();
    assert_eq!(read, "t\n2024-01-01T00:00:00.000000001Z\n");
}

#[test]
fn a_nan_in_parquet_is_no_missing_value() {
    let table = |of: &str| format!("CREATE OR REPLACE TABLE t (k INT64, v {of}) PRIMARY KEY (k);");
    let universe = Universe::new(1);
    script(&universe, "\\copy (SELECT 1 AS k, CAST('NaN' AS FLOAT64) AS v) to t.parquet").ok();
    let load = |of| script(&universe, &format!("{}\n\\copy t from t.parquet", table(of)));
    load("INT64").fails(&["NaN"]);
    for of in ["FLOAT64", "FLOAT32", "STRING(MAX)"] {
        load(of).ok();
        assert_eq!(universe.query("SELECT v FROM t"), ["NaN"], "{of}");
    }
}

#[test]
fn a_damaged_page_of_parquet_is_refused() {
    let universe = Universe::new(1);
    let mut bytes = include_bytes!("../../files/checksums.parquet").to_vec();
    let read = |bytes: &[u8]| {
        fs::write(universe.beside("t.parquet"), bytes).expect("a temporary file");
        script(&universe, "SELECT n FROM 't.parquet';")
    };
    assert_eq!(read(&bytes).ok(), "n\n1234567\n");
    let value = 1_234_567_i64.to_le_bytes();
    let at = bytes.windows(8).position(|window| window == value).expect("a plain value");
    bytes[at] ^= 1;
    read(&bytes).fails(&["checksum"]);
}
