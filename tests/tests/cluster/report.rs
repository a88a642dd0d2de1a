//! `meridian admin report`.

use crate::nodes::{Cluster, Plan};
use std::collections::BTreeMap;
use std::io::read_to_string;

#[test]
fn a_report_has_all_servers_and_no_rows() {
    let mut cluster = Cluster::start(Plan { groups: 1, ..Plan::default() });
    let script =
        "CREATE TABLE t (id STRING(MAX)) PRIMARY KEY (id); INSERT t (id) VALUES ('unquotable')";
    cluster.command(&["sql", "-e", script]).ok();
    cluster.kill(3);
    let path = cluster.path("report.zip");
    let words = ["admin", "report", "--to", path.to_str().unwrap()];
    cluster.command(&words).ok();
    cluster.command(&words).fails(&["exists"]);
    let mut archive = zip::ZipArchive::new(std::fs::File::open(&path).unwrap()).unwrap();
    let files = BTreeMap::from_iter((0..archive.len()).map(|index| {
        let file = archive.by_index(index).unwrap();
        (file.enclosed_name().unwrap().display().to_string(), read_to_string(file).unwrap())
    }));
    for (name, words) in [
        ("status.txt", "n3 (zone c"),
        ("n1/log.txt", "listening on"),
        ("n2/settings.toml", "node = 2"),
        ("n2/metrics.txt", "meridian_condition"),
        ("n2/clock.json", "latest_us"),
        ("n3/error.txt", "n3"),
    ] {
        assert!(files[name].contains(words), "{name}: {}", files[name]);
    }
    assert!(files.values().all(|text| !text.contains("unquotable")));
}
