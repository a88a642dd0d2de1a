//! A folder in which an older release has left wrong rows and invalid views.

use crate::support::{Ended, Universe, meridian, repository, run};
use std::fs;
use std::process::Command;

const REPAIR_ROWS: &str = "UPDATE towns SET size = 1 WHERE id = 2; DELETE FROM towns WHERE id = 3;";

fn harmed() -> Universe {
    let universe = Universe::new(1);
    let packed = repository().join("tests/levels/harmed/harmed.tar.gz");
    run(Command::new("tar").arg("xzf").arg(packed).arg("-C").arg(universe.beside(""))).ok();
    fs::rename(universe.beside("harmed"), universe.data()).expect("it was unpacked");
    universe
}

fn check(universe: &Universe) -> Ended {
    run(meridian().args(["check", "database", "--data"]).arg(universe.data()))
}

#[test]
fn the_check_names_each_wrong_row_and_view_until_they_are_repaired() {
    let universe = harmed();
    let checked = check(&universe);
    let expected = [
        ["view `sizes` is invalid", "`by_size`"],
        ["view `ids` is invalid", "`places`"],
        ["towns (2)", "`letters` is 4, but its expression gives 5"],
        ["towns (3)", "`short`"],
    ];
    assert_eq!(checked.stdout.lines().count(), expected.len(), "{checked:?}");
    for (line, [subject, cause]) in checked.stdout.lines().zip(expected) {
        assert!(line.starts_with(subject) && line.contains(cause), "{line}");
    }
    checked.fails(&["disagrees with its schema"]);

    universe.sql(REPAIR_ROWS).ok();
    universe.sql("DROP VIEW sizes; CREATE OR REPLACE VIEW ids AS SELECT id FROM towns;").ok();
    assert_eq!(check(&universe).ok(), "database `main` agrees with its schema; rows read: 2\n");
}

#[test]
fn a_dump_loads_without_the_invalid_views() {
    let universe = harmed();
    universe.sql(REPAIR_ROWS).ok();
    let dumped = run(&mut universe.command("dump"));
    assert!(dumped.stderr.contains("warning: view `sizes` is invalid"), "{dumped:?}");
    assert!(dumped.stdout.contains("-- CREATE VIEW sizes"), "{dumped:?}");
    let copy = Universe::with(1, &dumped.ok());
    assert_eq!(copy.sql("SELECT SUM(n) AS total FROM halves;").ok(), "total\n1\n");
}

#[test]
fn only_the_valid_views_of_an_older_release_forbid_changes() {
    let universe = harmed();
    universe.sql("CREATE VIEW IF NOT EXISTS sizes AS SELECT 1 AS n;").ok();
    universe.sql("DROP FUNCTION half;").fails(&["view `halves` uses it"]);
    universe.sql("ALTER TABLE towns DROP COLUMN size;").ok();
}
