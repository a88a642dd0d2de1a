//! openpyxl, which is installed with the clients, reads an exported workbook.

use crate::client;
use crate::support::{meridian, run};

#[test]
fn openpyxl_reads_the_types_and_finds_no_formula() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let export = |query: &str| {
        let command = format!("\\copy ({query}) to out.xlsx");
        run(meridian().current_dir(folder.path()).args(["sql", "--temporary", "-e", &command]))
    };
    let cells = [
        ("'=1+1'", "s:=1+1"),
        ("'007'", "s:007"),
        ("'https://a.test <b>'", "s:https://a.test <b>"),
        ("-7", "n:-7"),
        ("9007199254740993", "s:9007199254740993"),
        ("NUMERIC '1.25'", "n:1.25"),
        ("CAST('inf' AS FLOAT64)", "s:inf"),
        ("TRUE", "b:True"),
        ("NULL", "n:None"),
        ("DATE '2024-02-29'", "d:2024-02-29 00:00:00"),
        ("DATE '1850-03-01'", "s:1850-03-01"),
        ("TIMESTAMP '2024-02-29T10:30:15.250Z'", "d:2024-02-29 10:30:15.250000"),
        ("[1, 2]", "s:[1,2]"),
    ];
    let (values, expected): (Vec<&str>, Vec<&str>) = cells.into_iter().unzip();
    export(&format!("SELECT 1 AS `=a`, {}", values.join(", "))).ok();
    // An export that fails leaves the file as it is.
    export("SELECT REPEAT('x', 40000) AS long").fails(&["row 1, column `long`"]);
    export("SELECT nothing").fails(&["nothing"]);
    let read = run(client("", "python3", "workbook.py").arg(folder.path().join("out.xlsx"))).ok();
    assert!(read.starts_with("s:=a|"), "{read}");
    assert_eq!(read.lines().nth(1), Some(&format!("n:1|{}", expected.join("|"))[..]));
}
