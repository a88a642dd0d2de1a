//! The guesses and remarks of `meridian sql FILE`.

use crate::support::{Ended, Universe, meridian, repository, run};

fn ask(text: &str, flags: &str, query: &str) -> Ended {
    let folder = Universe::new(1);
    let mut command = meridian();
    command.args(["sql", "--format=csv", "-e", query]).args(flags.split_whitespace());
    run(command.arg(folder.file("t.txt", text)))
}

fn rows(ended: Ended) -> String {
    ended.ok().lines().skip(1).collect::<Vec<&str>>().join("|")
}

#[test]
fn a_remark_names_the_option_that_decides() {
    for (text, guessed, option, decided) in [
        ("k,v\na,5/6/2031\n", "5/6/2031", "--date-format dmy", "2031-06-05"),
        ("k,v\na,7-Jun-31\n", "7-Jun-31", "--years-from 1950", "2031-06-07"),
        ("k,v\na,2.9\nb,2.10\n", "2.9|2.1", "--type v=STRING", "2.9|2.10"),
        ("k,v\na,NO\nb,NA\n", "false|", "--type v=STRING", "NO|NA"),
        ("k,v\na,2E5\n", "200000", "--type v=STRING", "2E5"),
        ("k,v\n,kg\na,4\n", "kg|4", "--omit-lines 2", "4"),
        ("k,v\nb,4\na,5\nTotal,9\n", "4|5|9", "--omit-lines 4", "4|5"),
        ("k,v\n,kg\na,4\nb,5\nSum,9\n", "kg|4|5|9", "--omit-lines 5", "kg|4|5"),
        ("k,v\nb,4\nb total,4\na,5\nGrand Total,9\n", "4|4|5|9", "--omit-lines 3,5", "4|5"),
        ("k,v\nb,4\nTotal b,4\na,5\n", "4|4|5", "--omit-lines 3", "4|5"),
        ("k,of,v\nb,x,4\nb,Total,4\na,y,5\n", "4|4|5", "--omit-lines 3", "4|5"),
        ("k,v\nb,4\na,5\n,9\n", "4|5|9", "--omit-lines 4", "4|5"),
    ] {
        let ended = ask(text, "", "SELECT v FROM t");
        assert!(ended.stderr.contains(option), "{text}: {}", ended.stderr);
        assert_eq!(rows(ended), guessed, "{text}");
        assert_eq!(rows(ask(text, option, "SELECT v FROM t")), decided, "{text}");
    }
    ask("k,v\na,5/6/2031\n", "--type v=DATE", "SELECT 1").fails(&["no table was created"]);
}

#[test]
fn a_single_column_has_no_separator() {
    let text = format!("v\n{}a|b;c,d\n", "word\n".repeat(30));
    assert_eq!(rows(ask(&text, "", "SELECT LENGTH(MIN(v)) FROM t")), "7");
}

#[test]
fn a_file_keeps_its_order_its_names_and_its_values() {
    for (text, query, expected) in [
        ("id\n2\n1\n", "SELECT rowid, id FROM t", "1,2|2,1"),
        ("id\n1\n2\n", "INSERT OR IGNORE t (id) VALUES (2); SELECT id FROM t", "1|2"),
        ("名前,Größe\na,3\n", "SELECT `名前`, column_1, `Größe`, grosse FROM t", "a,a,3,3"),
        ("v\na\n", "INSERT t (v) VALUES ('b'), ('c'), ('d'); SELECT v FROM t", "a|b|c|d"),
        ("k,v,w,\na,1,2,\nb,no,off,ill\nc,5,6,x\nd,7,8,y\n", "SELECT k FROM t", "a|b|c|d"),
        ("{\"v\":[12345678901234567890]}\n", "SELECT v FROM t", "[12345678901234567890]"),
        ("k,v\na,9999999.9999999999\n", "SELECT v FROM t", "9999999.9999999999"),
        ("{\"v\":9007199254740993.5}\n", "SELECT v FROM t", "9007199254740993.5"),
        ("k,v\na,#REF!\nb,2\n", "SELECT SUM(v) FROM t", "2"),
        ("Stock,May\nk,w,v\na,b,2\nc,d,3\n", "SELECT SUM(v) FROM t", "5"),
        ("```csv\nk,v\na,2\nb,3\n```\n", "SELECT SUM(v) FROM t", "5"),
        ("{\"k\":1,\n\"v\":2}\n", "SELECT v FROM t", "2"),
        ("{\"v\":[[0.10000000000000001]]}\n", "SELECT v FROM t", "[[0.1]]"),
    ] {
        assert_eq!(rows(ask(text, "--temporary", query)), expected, "{text}");
    }
}

/// `--batch` converts the rows a second time, after the table is designed.
#[test]
fn cells_after_the_sample_decide_types_and_keys() {
    let lines: String = (1..=2_100).map(|id| format!("{id},1,1,2031-01-01,\n")).collect();
    let text = format!("id,a,b,c,d\n{lines}1,0.5,007,2031-02-30,4\n");
    for flags in ["", "--batch 500"] {
        let found = rows(ask(&text, flags, "SELECT rowid, a, b, c, d + 1 FROM t WHERE id = 1"));
        assert_eq!(found, "1,1,1,2031-01-01,|2101,0.5,007,2031-02-30,5");
    }
}

#[test]
fn a_large_file_keeps_its_order() {
    let lines: String = (1..=41_000).map(|n| format!("-{n}\n")).collect();
    let query = "SELECT COUNT(*), COUNTIF(rowid = -id) FROM t";
    assert_eq!(rows(ask(&format!("id\n{lines}"), "", query)), "41000,41000");
}

#[test]
fn a_note_beside_the_table_of_a_sheet_gets_a_column() {
    let file = repository().join("tests/files/margin.xlsx");
    let query = "SELECT pet, legs, column_5 FROM margin";
    let ended = run(meridian().args(["sql", "--format=csv", "-e", query]).arg(file));
    assert_eq!(rows(ended), "hen,2,|ant,6,count again|cat,4,");
}

#[test]
fn a_remark_shows_the_cell_that_matters() {
    for (text, remark) in [
        ("k\tv\na\t1.251\nb\t1,5\n", "'1.251' on line 2 is read as 1251"),
        ("k,created\na,45000\n", "--type created=DATE --epoch spreadsheet"),
        ("k,v\na,#REF!\nb,2\n", "'#REF!' is NULL in v"),
        ("{\"v\":\"1,5\"}\n{\"v\":\"2,5\"}\n{\"v\":\"3,5\"}\n", "stays text because of '1,5'"),
        ("k,v\na,(12)\n", "is read as -12"),
        ("k,v\na,2024-01-01 10:00+02:00\nb,2024-01-01 10:00\n", "not on line 3"),
        ("land,2020\nNor,5\n", "a header with years"),
        ("k,v\na,1\nb,it's\n", r"--null 'it'\''s'"),
        ("Stock,May\nk,w,v\na,b,2\nc,d,3\n", "--header --skip-lines 0 makes 'Stock,May'"),
    ] {
        let ended = ask(text, "", "SELECT 1");
        assert!(ended.stderr.contains(remark), "{text}: {}", ended.stderr);
    }
}

#[test]
fn a_short_header_is_no_title() {
    ask("k,v\na,absent,ill\nb,5,ok\nc,6,ok\n", "", "SELECT 1").fails(&["3 cells where 2"]);
}
