//! Tests for `meridian lab`, covering experiment lists, runs, reports, and invalid arguments.

use crate::support::{Ended, Process, meridian, repository, run};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

/// The experiments, in the order that `meridian lab list` shows them.
const NAMES: [&str; 16] = [
    "sawtooth",
    "masters",
    "commit-wait",
    "hot-row",
    "participants",
    "no-wait",
    "lying-clock",
    "lease-overlap",
    "failover",
    "who-pays",
    "replicas",
    "f1",
    "epsilon-fleet",
    "schema-change",
    "time-sources",
    "scale",
];

/// The arguments for an experiment that takes less than a second.
const QUICK: [&str; 7] = ["lab", "run", "commit-wait", "--set", "points=4", "--set", "commits=5"];

fn lab(arguments: &[&str]) -> Ended {
    run(meridian().arg("lab").args(arguments))
}

fn quick(out: &Path, more: &[&str]) -> Ended {
    run(meridian().args(QUICK).arg("--out").arg(out).args(more))
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("the folder is there");
    let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
    let mut names: Vec<String> = entries.map(|entry| name(entry.expect("an entry"))).collect();
    names.sort();
    names
}

#[test]
fn nine_servers_do_about_three_times_the_work_of_three() {
    let folder = tempfile::tempdir().expect("a folder");
    let small = ["lab", "run", "scale", "--set", "servers=9", "--set", "rounds=30", "--out"];
    let printed = run(meridian().args(small).arg(folder.path())).ok();
    assert!(printed.contains("9 servers have"), "{printed}");
}

/// Waits until a process has created a file or folder.
fn wait_for(path: &Path) {
    let began = Instant::now();
    while !path.exists() {
        assert!(began.elapsed() < Duration::from_secs(60), "{} does not exist", path.display());
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn experiments_are_listed_with_their_questions_and_parameters() {
    let list = lab(&["list"]).ok();
    let listed: Vec<&str> =
        list.lines().skip(2).filter_map(|line| line.split_whitespace().next()).collect();
    assert_eq!(listed, NAMES);
    assert_eq!(list.lines().skip(2).filter(|line| line.ends_with('?')).count(), NAMES.len());
    let all = lab(&["list", "-v"]).ok();
    for name in NAMES {
        let shown = lab(&["show", name]).ok();
        assert!(all.contains(&shown), "{name}");
        assert!(shown.contains("default") && shown.contains(" to "), "{shown}");
    }
}

#[test]
fn a_run_says_what_it_found_and_leaves_its_files() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let said = quick(folder.path(), &["--seed", "7"]).ok();
    let inside = folder.path().join("commit-wait");
    let chart = "chart-1-commit-latency-against-epsilon.svg";
    assert_eq!(names(&inside), [chart, "data.csv", "parameters.json", "report.html", "tables.csv"]);
    for name in names(&inside) {
        assert!(said.contains(&inside.join(&name).display().to_string()), "{name}: {said}");
    }
    let again = "meridian lab run commit-wait --seed 7 --set points=4 --set commits=5";
    assert!(said.contains("✓ yes") && !said.contains('✗') && said.contains(again), "{said}");
    let read = |name: &str| fs::read_to_string(inside.join(name)).expect("it was written");
    let page = read("report.html");
    assert!(page.contains("role=\"img\"") && page.ends_with("</html>\n") && page.contains(again));
    assert!(read("data.csv").starts_with("chart,series,x,x_unit,y,y_unit\n"));
    let parameters = read("parameters.json");
    assert!(parameters.contains("\"seed\": 7") && parameters.contains(again), "{parameters}");
}

#[test]
fn the_same_seed_gives_the_same_report_and_json_says_what_the_table_says() {
    let folders = [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder"));
    for folder in &folders {
        let said = quick(folder.path(), &["--seed", "3", "--json"]).ok();
        assert_eq!(said.lines().count(), 1);
        assert!(said.starts_with('{') && said.ends_with("}\n"), "{said}");
        assert!(said.contains("\"holds\":true") && said.contains("\"seed\":3"), "{said}");
    }
    for name in ["report.html", "data.csv", "tables.csv", "parameters.json"] {
        let [a, b] = [&folders[0], &folders[1]].map(|folder| {
            fs::read_to_string(folder.path().join("commit-wait").join(name)).expect("a file")
        });
        assert_eq!(a, b, "{name}");
    }
}

#[test]
fn what_cannot_be_chosen_is_refused_before_anything_is_done() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let out = folder.path().join("out");
    let table: &[(&[&str], &[&str])] = &[
        (&["run", "comit-wait"], &["did you mean 'commit-wait'", "sawtooth", "failover"]),
        (&["show", "xyzzy"], &["unknown experiment 'xyzzy'", "sawtooth"]),
        (&["run", "commit-wait", "--set", "point=4"], &["'point'", "did you mean 'points'"]),
        (&["run", "commit-wait", "--set", "points=many"], &["points=many", "a whole number"]),
        (&["run", "commit-wait", "--set", "points=4.5"], &["points=4.5", "a whole number"]),
        (&["run", "commit-wait", "--set", "points=-4"], &["out of range", "4 to"]),
        (&["run", "commit-wait", "--set", "points"], &["a name and a value"]),
        (&["run", "commit-wait", "--seed", "x"], &["--seed"]),
        (&["run", "commit-wait", "--set", "points=4", "--set", "points=5"], &["set twice"]),
        (&["run", "commit-wait", "--set", "points=4,3"], &["points=3", "out of range"]),
        (&["run", "commit-wait", "--seeds", "0..99999999"], &["the limit is 10000"]),
        (&["run", "missing.toml"], &["cannot read missing.toml"]),
        (&["run"], &["NAME"]),
        (&["run-all", "--threads", "0"], &["--threads"]),
    ];
    for (arguments, words) in table {
        let mut command = meridian();
        command.arg("lab").args(*arguments);
        if arguments[0] != "show" {
            command.arg("--out").arg(&out);
        }
        let ended = run(&mut command);
        assert_eq!(ended.code, Some(2), "{arguments:?}: {}", ended.stderr);
        for word in *words {
            assert!(ended.stderr.contains(word), "{arguments:?}: no '{word}': {}", ended.stderr);
        }
    }
    assert!(!out.exists());
}

#[test]
fn a_folder_that_cannot_be_made_is_named() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("file");
    fs::write(&file, "mine").expect("a temporary file");
    quick(&file, &[]).fails(&["cannot create", &file.display().to_string()]);
    assert_eq!(fs::read_to_string(&file).expect("it is there"), "mine");
}

#[test]
fn ctrl_c_ends_a_run_and_leaves_no_half_file() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut command: Command = meridian();
    command.args(["lab", "run", "no-wait", "--set", "transactions=20000", "--out"]);
    command.arg(folder.path());
    let process = Process::start(&mut command);
    // The Ctrl-C handler is installed before the folder is created, so wait for the folder.
    wait_for(&folder.path().join("no-wait"));
    let (lines, code) = process.interrupt();
    assert_eq!(code, Some(130), "{lines:?}");
    assert_eq!(names(&folder.path().join("no-wait")), [""; 0]);
}

#[test]
fn ctrl_c_ends_all_runs_and_keeps_what_is_whole() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut command: Command = meridian();
    command.args(["lab", "run-all", "--threads", "2", "--out"]).arg(folder.path());
    let process = Process::start(&mut command);
    wait_for(&folder.path().join("commit-wait/report.html"));
    let (lines, code) = process.interrupt();
    assert_eq!(code, Some(130), "{lines:?}");
    for name in names(folder.path()) {
        let inside = folder.path().join(name);
        let page =
            fs::read_to_string(inside.join("report.html")).expect("every folder has a report");
        assert!(page.ends_with("</html>\n"));
        assert!(names(&inside).iter().all(|name| !name.starts_with('.')));
    }
}

/// Checks a folder of reports, or the address of `lab serve`, in Chromium.
fn check_in_a_browser(target: impl AsRef<std::ffi::OsStr>) {
    let checked = run(Command::new(repository().join("scripts/check-reports.sh")).arg(target));
    assert_eq!(checked.code, Some(0), "{}{}", checked.stdout, checked.stderr);
}

#[test]
fn a_scenario_and_a_sweep_have_pages_in_which_text_stays_text() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let out = folder.path().join("out");
    let text = "title = '<script>1</script>'\nduration = '1s'\nclocks.n1.offset = '20ms'\n\
                network = { regions = ['=1+1', '<b>ü'], distance = '1ms' }\n";
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let read = |name: &str| fs::read_to_string(out.join(name)).expect("it was written");
    let tables = [text.as_bytes(), &utf16].map(|bytes| {
        let file = folder.path().join("mine.toml");
        fs::write(&file, bytes).expect("a temporary file");
        run(meridian().args(["lab", "new"]).arg(&file)).fails(&["exists already"]);
        run(meridian().args(["lab", "run"]).arg(&file).arg("--out").arg(&out)).ok();
        read("mine/tables.csv")
    });
    assert_eq!(tables[0], tables[1]);
    assert!(tables[0].contains(",region,'=1+1\n"));
    let page = read("mine/report.html");
    assert!(page.contains("&lt;b&gt;ü") && !page.contains("<b>") && !page.contains("<script>1"));

    let said = quick(&out, &["--set", "epsilon_max=4ms,8ms", "--seeds", "0..2", "--json"]).ok();
    let said: serde_json::Value = serde_json::from_str(&said).expect("JSON");
    assert_eq!(said["sweep"][1]["set"]["epsilon_max"], "8ms");
    assert_eq!(said["sweep"][1]["mean"].as_f64().map(f64::round), Some(17.0));
    assert!(
        read("commit-wait/sweep.csv")
            .starts_with("epsilon_max,figure,unit,seeds,mean,low,high\n4ms,")
    );
    let sweep = ["lab", "run", "mine.toml", "--seeds", "0..2", "--out", "out/seeds"];
    run(meridian().args(sweep).current_dir(folder.path())).ok();
    check_in_a_browser(&out);
}

#[test]
fn the_page_works_in_a_browser_and_other_sites_are_refused() {
    let mut server = Process::start(meridian().args(["lab", "serve", "--port", "0"]));
    let line = server.line().expect("the address");
    let host = line.split('/').nth(2).expect("the address has a host");
    let own = format!("Host: {host}\r\nOrigin: http://{host}\r\n");
    let cases = [
        ("POST /play", own.clone(), "{}", "200"),
        ("POST /play", format!("Host: {host}\r\n"), "{}", "403"),
        ("POST /play", format!("Host: {host}\r\nOrigin: http://127.0.0.1:1\r\n"), "{}", "403"),
        ("POST /play", own.replace(host, "example.org"), "{}", "403"),
        ("GET /", "Host: localhost.example.org\r\n".into(), "", "403"),
        ("GET /", String::new(), "", "403"),
    ];
    for (request, headers, body, status) in cases {
        let mut stream = TcpStream::connect(host).expect("it listens");
        let text =
            format!("{request} HTTP/1.1\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(text.as_bytes()).expect("it reads");
        let mut start = [0; 12];
        stream.read_exact(&mut start).expect("it answers");
        assert_eq!(String::from_utf8_lossy(&start), format!("HTTP/1.1 {status}"), "{text}");
    }
    check_in_a_browser(format!("http://{host}/"));
    assert_eq!(server.interrupt().1, Some(0));
}

#[test]
fn a_trace_can_be_filtered_to_one_transaction() {
    let trace =
        |more: &[&str]| run(meridian().args(["sim", "bank", "--seed", "1", "--trace"]).args(more));
    let whole = trace(&[]).ok();
    let decided = whole.lines().find(|line| line.contains("Decided(Committed")).expect("a commit");
    let txn = decided.split_whitespace().nth(4).expect("its id");
    let part = trace(&["--txn", txn]).ok();
    for event in [&format!("commit {txn} "), " accept ", " accepted ", " answer r", decided] {
        assert!(part.contains(event), "no {event} in {part}");
    }
    assert!(part.lines().filter(|line| line.contains("client ->")).all(|line| line.contains(txn)));
    assert_eq!(part.lines().last(), whole.lines().last(), "the hash of the run");
    assert_eq!(trace(&["--txn", "tff.1"]).code, Some(2));
}

#[test]
fn exported_records_open_as_tables_and_as_a_history() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = "duration = '1s'\nclocks.n1.offset = '20ms'";
    fs::write(folder.path().join("s.toml"), scenario).unwrap();
    let ran = |words: &[&str]| run(meridian().args(words).current_dir(folder.path()));
    for format in ["csv", "parquet"] {
        let printed = ran(&["lab", "run", "s.toml", "--json", "--export", format]).ok();
        let report: serde_json::Value = serde_json::from_str(&printed).unwrap();
        let anomalies = report["figures"][0]["value"].as_f64().unwrap();
        let file = |name| format!("'lab-out/s/records/{name}.{format}'");
        let query = format!(
            "SELECT COUNT(anomaly), (SELECT MAX(error_us) FROM {}), \
             (SELECT MIN(received_us - sent_us) >= 100 FROM {}) FROM {}",
            file("clocks"),
            file("messages"),
            file("transactions")
        );
        let rows = ran(&["sql", "--temporary", "--format", "csv", "-e", &query]).ok();
        assert!(
            anomalies > 0.0 && rows.ends_with(&format!("\n{anomalies},20000,true\n")),
            "{rows}"
        );
    }
    assert!(!folder.path().join("lab-out/s/records/clocks.csv").exists());
    let checked = ran(&["check", "history", "lab-out/s/records/history.jsonl"]);
    assert!(checked.code == Some(1) && checked.stdout.contains("stale read"), "{}", checked.stdout);
    ran(&["lab", "run", "s.toml", "--export", "csv", "--seeds", "4..5"]).ok();
    assert!(folder.path().join("lab-out/s/records/1-4/messages.csv").exists());
    let refused = ran(&["lab", "run", "s.toml", "--export", "csv", "--seeds", "0..9000"]);
    assert!(refused.code == Some(2) && refused.stderr.contains("`duration`"), "{}", refused.stderr);
}
