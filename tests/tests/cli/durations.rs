//! Every place that takes a duration accepts the same spellings.

use crate::support::{feed, meridian, run};

/// Spellings of two minutes.
const SPELLINGS: [&str; 4] = ["2m", "2min", "120.0s", "120000000µs"];

#[test]
fn sql_reads_every_spelling() {
    let mut script = String::new();
    for spelling in SPELLINGS {
        script += &format!(
            "SET STATEMENT_TIMEOUT = '{spelling}';
             SHOW VARIABLE STATEMENT_TIMEOUT;
             SET READ_ONLY_STALENESS = 'MAX_STALENESS {spelling}';
             SHOW VARIABLE READ_ONLY_STALENESS;
             SET READ_ONLY_STALENESS = 'STRONG';
             ALTER DATABASE SET OPTIONS (version_retention_period = '{spelling}');
             SHOW VARIABLE VERSION_RETENTION_PERIOD;\n"
        );
    }
    let output = feed(meridian().args(["sql", "--temporary", "--format", "csv"]), &script).ok();
    for value in ["120s", "MAX_STALENESS 120s", "2m"] {
        let count = output.lines().filter(|line| *line == value).count();
        assert_eq!(count, SPELLINGS.len(), "{value}: {output}");
    }
}

#[test]
fn flags_read_every_spelling() {
    for spelling in SPELLINGS.into_iter().chain(["1.5h", "1d"]) {
        run(meridian().args(["admin", "clock", "--clock", "local", "--every", spelling])).ok();
        let mut server = meridian();
        server.args(["server", "--node=1", "--listen=127.0.0.1:0", "--http=off", "--data=none"]);
        server.args(["--init", "--retention", spelling, "--print-config"]);
        run(server.arg(format!("--clock=simulated:epsilon={spelling}"))).ok();
    }
}
