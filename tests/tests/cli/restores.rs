//! Restores that meet deletion policies, or a database that exists already.

use crate::support::{Ended, Universe, run};

fn backed_up(script: &str) -> Universe {
    let universe = Universe::with(1, script);
    run(universe.command("backup").arg("--to").arg(universe.beside("backup"))).ok();
    universe
}

fn restore(from: &Universe, into: &Universe, flags: &[&str]) -> Ended {
    run(into.command("restore").arg("--from").arg(from.beside("backup")).args(flags))
}

#[test]
fn deletion_policies_are_off_unless_a_flag_keeps_them() {
    let table = "CREATE TABLE t (id INT64, seen TIMESTAMP) PRIMARY KEY (id), ROW DELETION POLICY (OLDER_THAN(seen, INTERVAL 1 DAY))";
    let origin = backed_up(&format!("{table}; CREATE DATABASE shop; USE shop; {table}"));
    let count = "SELECT COUNT(ROW_DELETION_POLICY_EXPRESSION) FROM INFORMATION_SCHEMA.TABLES";
    for (flags, kept) in [(&[][..], 0), (&["--keep-deletion-policies"], 1)] {
        let copy = Universe::new(1);
        for (more, policies) in [(&[][..], 2), (&["--database=shop", "--as=second"], 1)] {
            let ended = restore(&origin, &copy, &[flags, more].concat());
            assert_eq!(
                ended.stderr.matches("ADD ROW DELETION POLICY").count() as u64,
                policies * (1 - kept),
                "{}",
                ended.stderr
            );
            ended.ok();
        }
        for name in ["main", "shop", "second"] {
            assert_eq!(copy.number(&format!("USE {name}; {count}")), kept, "{name}");
        }
    }
}

#[test]
fn only_an_unused_database_of_the_port_gives_way() {
    let create = "CREATE DATABASE postgres DIALECT POSTGRESQL;\n\\c postgres\n";
    let origin = backed_up(&format!("{create}CREATE TABLE t (a int); INSERT INTO t VALUES (7)"));
    let (unused, used) = (
        Universe::with(1, create),
        Universe::with(1, &format!("{create}CREATE TABLE own (a int)")),
    );
    restore(&origin, &unused, &[]).ok();
    assert_eq!(
        run(unused.command("sql").args(["--database=postgres", "--format=csv", "-e", "TABLE t"]))
            .ok(),
        "a\n7\n"
    );
    restore(&origin, &used, &["--database=postgres"]).fails(&["postgres", "exists"]);
    restore(&origin, &used, &[]).fails(&["empty"]);
}

#[test]
fn a_table_is_restored_into_a_strict_database_of_postgres() {
    let universe = backed_up(
        "CREATE DATABASE shop DIALECT POSTGRESQL;\n\\c shop\n\
         CREATE TABLE t (id bigint PRIMARY KEY); INSERT INTO t VALUES (7);\n\
         ALTER DATABASE SET OPTIONS (strict = true);",
    );
    restore(&universe, &universe, &["--database=shop", "--table=public.t", "--as=u"]).ok();
    let flags = ["--database=shop", "--table=public.u", "--data-only"];
    assert!(run(universe.command("dump").args(flags)).ok().contains("(7)"));
}

#[tokio::test]
async fn a_whole_restore_applies_the_default_leader() {
    let origin = backed_up("ALTER DATABASE SET OPTIONS (default_leader = 'east')");
    let copy = Universe::new(1);
    restore(&origin, &copy, &[]).ok();
    let opened = client::Universe::open(copy.data()).await.expect("it opens");
    let zones = opened.client().leader_zones().await.expect("readable");
    assert_eq!(Vec::from_iter(zones.into_iter().map(|(_, zone)| zone)), ["east"]);
}
