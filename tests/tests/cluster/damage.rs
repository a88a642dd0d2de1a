//! Flips bits in the files of two servers, which then repair themselves under load (Y4 to Y6).

use crate::nodes::{Cluster, Plan};
use crate::placement::insist;
use crate::recipes::follow;
use crate::support::{Universe, meridian, run};
use crate::verdict::{Fault, judge};
use crate::work::Load;
use rand::{RngExt, SeedableRng};
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use truetime::SeededRng;

const FILL: &str = "CREATE TABLE IF NOT EXISTS t (id INT64, s BYTES(MAX)) PRIMARY KEY (id);
    INSERT OR IGNORE INTO t
    SELECT n, SHA512(CAST(n AS STRING)) FROM UNNEST(GENERATE_ARRAY(1, 20000)) n";
const RIGHT_ROWS: &str = "SELECT COUNTIF(s = SHA512(CAST(id AS STRING))) AS n FROM t";

/// Flips three bits of a database's largest table file, within these thousandths of its length.
fn flip_bits(database: &Path, within: Range<u64>, rng: &mut SeededRng) {
    let files = fs::read_dir(database).expect("a folder").flatten().map(|file| file.path());
    let tables = files.filter(|file| file.extension().is_some_and(|kind| kind == "sst"));
    let sizes = tables.filter_map(|file| Some((file.metadata().ok()?.len(), file)));
    let (bytes, path) = sizes.max().expect("a table file");
    let file = File::options().read(true).write(true).open(path).expect("it opens");
    for _ in 0..3 {
        let (at, mut byte) =
            (rng.random_range(bytes * within.start..bytes * within.end) / 1_000, [0]);
        file.read_exact_at(&mut byte, at).expect("it is read");
        file.write_all_at(&[byte[0] ^ 1 << rng.random_range(0..8)], at).expect("it is written");
    }
}

#[test]
fn bits_flip_on_two_of_three_servers() {
    let seed = rand::random();
    println!("seed {seed}");
    let mut cluster = Cluster::start(Plan::default());
    insist(&cluster, FILL);
    cluster.healthy();
    cluster.command(&["admin", "compact"]).ok();
    let load = Load::start(&cluster);
    let fault = Fault::begins("bits flipped", "three bits in a file of each of two servers");
    let mut rng = SeededRng::seed_from_u64(seed);
    [2, 3]
        .iter()
        .for_each(|node| flip_bits(&cluster.members[node].data.join("db"), 0..900, &mut rng));
    assert_eq!(insist(&cluster, RIGHT_ROWS), "n\n20000\n");
    follow("A file is damaged", &[("SERVERS", &cluster.addresses())]).ok();
    for node in [2, 3] {
        assert!(cluster.logged(node).contains("damaged"), "n{node} has found nothing");
    }
    cluster.healthy();
    assert!(cluster.command(&["admin", "status"]).ok().contains("n2 has repaired a damaged file"));
    assert!((1..=3).all(|node| cluster.goes_on(node)));
    judge(&mut cluster, load, &fault);
}

#[test]
fn salvage_reports_lost_rows_and_its_restore_mends_the_indexes() {
    let universe = Universe::with(1, &format!("{FILL}; CREATE INDEX by_id ON t (id DESC)"));
    run(meridian().args(["admin", "compact", "--data"]).arg(universe.data())).ok();
    flip_bits(&universe.data().join("n1"), 100..300, &mut SeededRng::seed_from_u64(1));
    let command =
        |line: &str| run(meridian().args(line.split(' ')).current_dir(universe.beside("")));
    command("salvage --data data --to saved").fails(&["--accept-loss"]);
    assert!(command("salvage --data data --to saved --accept-loss").ok().contains("missing: "));
    let restored = command("restore --from saved --data new").ok();
    assert!(restored.contains("database main: index by_id: corrected"), "{restored}");
    command("check indexes --data new").ok();
}

#[test]
fn salvage_reports_the_rows_of_a_dropped_table() {
    let universe = Universe::with(1, &format!("{FILL}; DROP TABLE t"));
    let mut salvage = meridian();
    salvage.args(["salvage", "--data", "data", "--to", "saved"]).current_dir(universe.beside(""));
    let printed = run(&mut salvage).ok();
    assert!(printed.contains("omitted: 20,000 rows of a dropped"), "{printed}");
}

#[test]
fn salvage_reports_a_log_that_has_lost_its_end() {
    let universe = Universe::with(1, "CREATE TABLE t (id INT64) PRIMARY KEY (id)");
    let command =
        |line: &str| run(meridian().args(line.split(' ')).current_dir(universe.beside("")));
    run(meridian().args(["sql", "-e", "INSERT t VALUES (1)", "--data"]).arg(universe.data())).ok();
    assert!(!command("salvage --data data --to whole").ok().contains("lost: "));
    for file in fs::read_dir(universe.data().join("n1")).expect("a folder").flatten() {
        if file.path().extension().is_some_and(|kind| kind == "log") {
            fs::write(file.path(), "").expect("it is emptied");
        }
    }
    assert!(command("salvage --data data --to saved").ok().contains("lost: the write-ahead log"));
}
