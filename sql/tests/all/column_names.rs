//! The names that `ResultSet::columns` gives to the columns of a query.

use crate::explain::flights;
use crate::universe::{assert_answers, database, run_script};

#[tokio::test]
async fn columns_are_named_as_written_or_as_declared() {
    let mut s = flights().await;
    run_script(
        &mut s,
        "CREATE TABLE Spelt (CARRIER STRING(2), name STRING(9)) PRIMARY KEY (CARRIER);",
    )
    .await;
    for (sql, names) in [
        ("SELECT * FROM spelt", "CARRIER name"),
        ("SELECT * FROM spelt WHERE carrier = 'AA'", "CARRIER name"),
        ("SELECT * FROM (SELECT * FROM spelt)", "CARRIER name"),
        ("SELECT * FROM spelt s JOIN airlines ON true", "CARRIER name Carrier Name"),
        ("SELECT * FROM airlines WHERE carrier = 'AA'", "Carrier Name"),
        ("SELECT * FROM airlines", "Carrier Name"),
        ("SELECT NAME AS Full, carrier FROM airlines WHERE carrier = 'AA'", "Full carrier"),
        (
            "SELECT a.NAME AS Full_, a.carrier, COUNT(*), COUNT(*) FROM airlines a GROUP BY 1, 2",
            "Full_ carrier COUNT(*) COUNT(*)",
        ),
        (
            "SELECT (SELECT MAX(Name) FROM airlines@{FORCE_INDEX=_BASE_TABLE})",
            "(SELECT MAX(Name) FROM `airlines` AS `airlines`)",
        ),
        ("SELECT *, Name FROM airlines", "Carrier Name Name"),
    ] {
        let result = s.execute(sql).await.expect("runs");
        let found: Vec<&str> = result.columns.iter().map(|column| &column.name[..]).collect();
        assert_eq!(found.join(" "), names, "{sql}");
    }
}

#[tokio::test]
async fn a_counter_column_is_named_after_its_call() {
    let mut session = database().await.1.session();
    let create = "CREATE TABLE t (id INT64 AUTO_INCREMENT) PRIMARY KEY (id)";
    assert_answers(&mut session, &[(create, "OK")]).await;
    let call = "GET_TABLE_COLUMN_IDENTITY_STATE('t.id')";
    let result = session.execute(&format!("SELECT {call}")).await.expect("the query is valid");
    assert_eq!(result.columns[0].name, call);
}
