//! W1: only the row writer may put or delete rows and index entries in tables that are in use.
//!
//! The check scans source text without type information. It finds calls on `txn`, on an `sql`
//! transaction's `inner()`, and on any name that the same file declares as a `ReadWrite`.

use anyhow::Result;

use super::{code_of, is_test_module, read, report, sources, without_tests};

/// The folders whose code can access table rows.
const FOLDERS: &[&str] = &[
    "sql",
    "client/src",
    "cli",
    "node/src",
    "node/backup/src",
    "node/gateway/src",
    "sim/lab/src/run",
    "sim/src/schema",
];

/// The files and folders that may write keys, each with what it writes.
const WRITERS: &[(&str, &str)] = &[
    ("sql/tables/src/write/", "rows and entries: this is the row writer"),
    ("sql/tables/src/catalog/store.rs", "the catalog"),
    ("sql/tables/src/catalog/counter.rs", "the counters of new and restarted sequences"),
    ("sql/tables/src/lease/advisory.rs", "advisory locks"),
    ("sql/tables/src/sequence.rs", "the counters of sequences"),
    ("sql/tables/src/batch/record.rs", "the records of batches"),
    ("sql/tables/src/jobs/balance.rs", "the leaves of vector indexes, and deletions of notes"),
    ("sql/tables/src/jobs/claim.rs", "the records of jobs"),
    ("sql/tables/src/jobs/clear.rs", "deletions in dropped tables and indexes"),
    ("sql/tables/src/jobs/retire.rs", "the markers of dropped tables and indexes"),
    ("sql/tables/src/databases/clear.rs", "deletions in dropped databases"),
    (
        "sql/tables/src/databases/copy.rs",
        "rows with their entries, into a database that is not in use",
    ),
    ("sql/tables/src/databases/names.rs", "the names of databases"),
    ("sql/tables/src/databases/restored.rs", "the catalogs and names of restored databases"),
    ("sql/tables/src/databases/retention.rs", "the retention periods of databases"),
    ("sql/tables/src/capture/", "the records of change streams"),
    ("sql/tables/src/streams/", "the states of change streams, and deletions of records"),
    ("node/backup/src/restore.rs", "rows with their entries, into a universe that is not in use"),
    ("sql/tables/src/verify.rs", "the entries of indexes, after a salvage"),
    ("sql/tables/src/salvaged.rs", "the counters of sequences, after a salvage"),
    ("sql/src/execute/operator.rs", "the schedules of backups"),
    ("sql/tables/src/samples.rs", "the samples of tables"),
    ("node/backup/src/schedule.rs", "the progress of schedules"),
    ("node/backup/src/source.rs", "the mark of a backup"),
    ("sql/access/src/apply.rs", "users, their grants and the record of their changes"),
    ("cli/bench/src/overhead.rs", "rows of its own table, to measure the cost of the writer"),
    ("sim/lab/src/run/rows.rs", "the keys of a scenario's script, which has no tables"),
    ("sim/lab/src/run/session.rs", "the keys of a named workload, which has no tables"),
];

/// The `ReadWrite` methods that write.
const METHODS: &[&str] = &["put", "put_stamped", "change", "delete"];

#[test]
fn rows_have_one_writer() -> Result<()> {
    let mut findings = Vec::new();
    let mut unused = WRITERS.to_vec();
    for folder in FOLDERS {
        for path in sources(folder)?.iter().filter(|path| !is_test_module(path)) {
            let found = check_writes(path, &read(path)?);
            if !WRITERS.iter().any(|(writer, _)| path.starts_with(writer)) {
                findings.extend(found);
            } else if !found.is_empty() {
                unused.retain(|(writer, _)| !path.starts_with(writer));
            }
        }
    }
    findings.extend(unused.iter().map(|(writer, what)| format!("{writer} does not write {what}")));
    report(findings)
}

/// Finds calls that write a key or encode a row. Skips the test module.
fn check_writes(path: &str, text: &str) -> Vec<String> {
    let code = without_tests(text).lines().map(code_of).collect::<Vec<String>>().join("\n");
    let transactions = transactions(&code);
    let encoders = code.match_indices(".encode_row(").chain(code.match_indices(".try_encode_row("));
    let mut places: Vec<usize> = encoders.map(|(at, _)| at).collect();
    for method in METHODS {
        for (at, _) in code.match_indices(&format!(".{method}(")) {
            let receiver = code[..at].trim_end();
            if receiver.ends_with(".inner()") || transactions.contains(&last_word(receiver)) {
                places.push(at);
            }
        }
        places.extend(code.match_indices(&format!("ReadWrite::{method}")).map(|(at, _)| at));
    }
    places.sort_unstable();
    places.dedup();
    let line = |at: usize| code[..at].matches('\n').count() + 1;
    places.into_iter().map(|at| format!("{path}:{}: use tables::write::Writer", line(at))).collect()
}

/// Returns the names that refer to a `ReadWrite`: `txn`, and any name declared with that type.
fn transactions(code: &str) -> Vec<&str> {
    let mut found = vec!["txn"];
    for (at, _) in code.match_indices(": ") {
        let declared = code[at + 2..].split([',', ')', '|', '=', '\n']).next().unwrap_or_default();
        if last_word(declared.trim_end()) == "ReadWrite" {
            found.push(last_word(&code[..at]));
        }
    }
    found
}

/// Returns the identifier at the end of `code`.
fn last_word(code: &str) -> &str {
    code.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

#[test]
fn writer_rule_fires() {
    let violations = [
        "txn.put(key, value);",
        "self.txn.delete(key);",
        "txn.put_stamped(key, value, places);",
        "transaction.inner().put(key, value);",
        "fn f(attempt: &'a ReadWrite) { attempt.delete(key) }",
        "client.run(|t: txn::client::ReadWrite| async move { t.put(key, value) })",
        "ReadWrite::put_stamped(&other, key, value, places);",
        "let value = table.encode_row(&row)?;",
        "let value = table.try_encode_row(&row)?;",
    ];
    for text in violations {
        assert_eq!(check_writes("f.rs", text), ["f.rs:1: use tables::write::Writer"], "{text}");
    }
    let chain = "let a = 1;\nself.txn\n    .put(key, value);";
    assert_eq!(check_writes("f.rs", chain), ["f.rs:3: use tables::write::Writer"]);
    let allowed = [
        "writer.delete(&table, keys).await?;",
        "fn f(txn: &ReadWrite, registry: &Registry) { registry.put(name) }",
        "// txn.put(key, value)",
        "txn.get(&key).await?;",
        "#[cfg(test)]\nmod tests {\n    fn f() { txn.put(key, value) }\n}",
    ];
    for text in allowed {
        assert_eq!(check_writes("f.rs", text), [""; 0], "{text}");
    }
}
