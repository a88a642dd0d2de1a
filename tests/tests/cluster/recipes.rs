//! Causes each bad day of the operations guide, and runs its recipe as the guide has it.

use crate::disks::SmallDisk;
use crate::nodes::{Cluster, Plan};
use crate::placement::insist;
use crate::support::node::{Node, http, ready, until};
use crate::support::ports::free_port;
use crate::support::skip::skip;
use crate::support::{Ended, Process, binary, meridian, repository, run};
use proto::NodeId;
use std::fs;
use std::process::Command;

/// The headings of the recipes. Each has a test here, in [`crate::damage`] or in [`crate::overload`].
const DAYS: [&str; 10] = [
    "A clock is wrong",
    "A server has an old copy of its folder",
    "A file is damaged",
    "A port is closed",
    "A certificate expires",
    "Queries overload a server",
    "The disks are full",
    "Rows were deleted by mistake",
    "Backups fail",
    "Most servers are lost",
];
const ORDERS: &str =
    "CREATE TABLE IF NOT EXISTS orders (id INT64, item STRING(9)) PRIMARY KEY (id);
    CREATE INDEX IF NOT EXISTS by_item ON orders (item);
    INSERT OR IGNORE INTO orders SELECT n, CAST(n AS STRING) FROM UNNEST(GENERATE_ARRAY(1, 100)) n";

/// The heading and the commands of each recipe.
fn recipes() -> Vec<(String, String)> {
    let guide =
        fs::read_to_string(repository().join("docs/operate/operations.md")).expect("the guide");
    let section =
        guide.split("\n## ").find(|part| part.starts_with("Bad days")).expect("a section");
    let recipe = |text: &str| {
        let commands = text.split_once("```sh\n")?.1.split_once("```")?.0;
        Some((text.lines().next()?.to_owned(), commands.to_owned()))
    };
    section
        .split("\n### ")
        .skip(1)
        .map(|text| recipe(text).expect("a recipe has commands"))
        .collect()
}

/// Runs a recipe with these variables.
pub fn follow(day: &str, variables: &[(&str, &str)]) -> Ended {
    let (_, commands) =
        recipes().into_iter().find(|(heading, _)| heading == day).expect("a recipe");
    let programs = binary().parent().expect("a folder").display();
    let mut bash = Command::new("timeout");
    bash.args(["120", "bash", "-euc", &commands]).current_dir(repository());
    bash.env("PATH", format!("{programs}:{}", std::env::var("PATH").expect("a path")));
    run(bash.envs(variables.iter().copied()))
}

/// Whether the metrics at a port have a condition.
pub fn has_condition(port: u16, kind: &str) -> bool {
    http(port, "GET /metrics", &["Host: x"])
        .contains(&format!("meridian_condition{{kind=\"{kind}\"}} 1"))
}

impl Cluster {
    fn follow(&self, day: &str, variables: &[(&str, &str)]) -> String {
        follow(day, &[variables, &[("SERVERS", &self.addresses())]].concat()).ok()
    }

    /// Waits until the status has these words, and a node's metrics have the condition.
    #[track_caller]
    fn reports(&self, node: u32, kind: &str, words: &str) {
        self.until(&format!("the status and the metrics report {kind}"), |cluster| {
            let status = cluster.command(&["admin", "status"]).stdout;
            let is_reported =
                status.contains(words) && has_condition(cluster.members[&node].http, kind);
            is_reported.then_some(()).ok_or(status)
        });
    }

    #[track_caller]
    pub fn healthy(&self) {
        self.until("the cluster is healthy", |cluster| {
            let status = cluster.command(&["admin", "status", "--check"]);
            (status.code == Some(0)).then_some(()).ok_or(status.stdout)
        });
    }

    #[track_caller]
    fn has_all_orders(&self) {
        let count = "SELECT COUNT(*) AS n FROM orders@{FORCE_INDEX=by_item}";
        assert_eq!(insist(self, count), "n\n100\n");
    }

    fn leads_nothing(&self, node: u32) {
        self.until(&format!("n{node} leads no group"), |cluster| {
            let others = cluster.leaders().values().filter(|of| of.node != NodeId(node)).count();
            (others == 2).then_some(()).ok_or(format!("others lead {others} groups"))
        });
    }

    fn restart(&mut self, node: u32) {
        self.kill(node);
        self.run(node);
    }
}

fn with_orders(plan: Plan) -> Cluster {
    let cluster = Cluster::start(Plan { groups: 1, ..plan });
    insist(&cluster, ORDERS);
    cluster
}

fn text(path: &std::path::Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

#[test]
fn each_recipe_has_a_test_and_each_condition_an_alert() {
    assert_eq!(Vec::from_iter(recipes().into_iter().map(|(heading, _)| heading)), DAYS);
    let [node] = Node::all();
    let _server = node.start();
    let page = http(node.http, "GET /metrics", &["Host: x"]);
    let series = page.lines().filter(|line| line.starts_with("meridian_condition{"));
    let series = Vec::from_iter(series.filter_map(|line| line.strip_suffix(" 0")));
    let alerts = fs::read_to_string(repository().join("deploy/alerts.yaml")).expect("the alerts");
    assert!(series.len() > 10 && series.iter().all(|name| alerts.contains(name)), "{series:?}");
}

#[test]
fn a_clock_is_five_seconds_behind() {
    let master = |offset_us: &str| {
        let words =
            ["timemaster", "--kind=gps", "--listen=127.0.0.1:0", "--lie-offset-us", offset_us];
        let mut process = Process::start(meridian().args(words));
        let line = process.line().expect("it prints its address");
        (process, format!("{},poll=2s", line.replace("listening on ", "masters:")))
    };
    let ((_right, clock), (_wrong, behind)) = (master("0"), master("-5000000"));
    let mut cluster = with_orders(Plan { clock: clock.clone().leak(), ..Plan::default() });
    cluster.member(2).clock = behind;
    cluster.restart(2);
    cluster.reports(1, "clock", "the clock of n1 is at least 1s ahead of that of n2");
    cluster.leads_nothing(2);
    cluster.reports(2, "clock", "it contradicts the clocks of n1, n3");
    follow(DAYS[0], &[("SERVERS", &cluster.addresses())]).fails(&["the clock of n2 has no bound"]);
    cluster.has_all_orders();
    cluster.member(2).clock = clock;
    cluster.restart(2);
    cluster.healthy();
}

#[test]
fn a_server_returns_from_an_old_copy() {
    let mut cluster = Cluster::start(Plan { groups: 1, ..Plan::default() });
    let (data, copy) = (cluster.members[&3].data.clone(), cluster.path("copy"));
    cluster.kill(3);
    run(Command::new("cp").arg("-a").args([&data, &copy])).ok();
    cluster.run(3);
    insist(&cluster, ORDERS);
    // A restart makes the peers probe the node at once, and so see its newer state.
    cluster.healthy();
    cluster.restart(3);
    cluster.healthy();
    cluster.kill(3);
    cluster.member(3).data = copy;
    cluster.run(3);
    assert_eq!(cluster.ended(3).code(), Some(1));
    assert!(cluster.logged(3).contains("replace-node n3"));
    cluster.until("a peer reports it", |cluster| {
        let status = cluster.command(&["admin", "status"]).stdout;
        let is_measured =
            [1, 2].iter().any(|node| has_condition(cluster.members[node].http, "old_disk"));
        (is_measured && status.contains("n3 has started from an old copy"))
            .then_some(())
            .ok_or(status)
    });
    cluster.add(4, None);
    cluster.run(4);
    cluster.until("n4 has joined", |cluster| cluster.map(4).map(drop));
    cluster.follow(DAYS[1], &[("OLD", "3"), ("NEW", "4")]);
    cluster.healthy();
    cluster.has_all_orders();
}

#[test]
fn nobody_can_call_a_server() {
    let mut cluster = with_orders(Plan::default());
    let closed = format!("127.0.0.1:{}", free_port());
    cluster.member(3).flags = vec![format!("--advertise={closed}")];
    cluster.restart(3);
    let words = format!("n3 runs, but other nodes cannot call it at {closed}");
    cluster.reports(3, "closed_port", &words);
    assert!(cluster.follow(DAYS[3], &[]).contains("correct --advertise"));
    assert!(
        http(cluster.members[&3].http, "GET /readyz", &["Host: x"]).starts_with("http/1.1 503")
    );
    cluster.leads_nothing(3);
    cluster.has_all_orders();
    cluster.member(3).flags.clear();
    cluster.restart(3);
    cluster.healthy();
}

#[test]
fn a_certificate_is_renewed_in_time() {
    let ([node], folder) = (Node::all(), tempfile::tempdir().expect("a temporary folder"));
    for words in ["ca", "node 1 127.0.0.1"] {
        let mut script = Command::new(repository().join("scripts/certificates.sh"));
        run(script.env("DAYS", "10").arg(folder.path()).args(words.split(' '))).ok();
    }
    let files = [("cert", "n1.crt"), ("key", "n1.key"), ("ca", "ca.crt")];
    let tls = files.map(|(flag, file)| format!("--tls-{flag}={}/{file}", text(folder.path())));
    let _server = ready(node.command().args(&tls));
    let status = || node.ask(&["admin", "status", &tls[0], &tls[1], &tls[2]]).ok();
    assert!(status().contains("the certificate of n1 expires in 9 days"), "{}", status());
    assert!(has_condition(node.http, "certificate"));
    follow(DAYS[4], &[("CERTIFICATES", text(folder.path())), ("NODE", "1"), ("HOST", "127.0.0.1")])
        .ok();
    until("the new certificate is in use", || !has_condition(node.http, "certificate"));
    assert!(!status().contains("certificate"));
}

#[test]
fn three_disks_fill_up() {
    let mut cluster = Cluster::of(Plan { groups: 1, ..Plan::default() });
    let mut disks = Vec::new();
    for node in 1..=3 {
        let at = cluster.path(&format!("small{node}"));
        let Some(disk) = SmallDisk::mount(&at) else { return skip("only root may mount a tmpfs") };
        disks.push(disk);
        fs::write(at.join("other"), vec![1; 80 << 20]).expect("there is room");
        cluster.add(node, None);
        cluster.member(node).data = at.join("node");
    }
    cluster.found();
    insist(
        &cluster,
        &format!(
            "{ORDERS}; CREATE TABLE IF NOT EXISTS big (id INT64, b BYTES(MAX)) PRIMARY KEY (id)"
        ),
    );
    let insert = |first: u32| {
        let noise = "STRING_AGG(SHA512(FORMAT('%d.%d', n, k)), b'')";
        let rows = format!("UNNEST(GENERATE_ARRAY({first}, {first} + 39)) n");
        let bytes = format!("(SELECT {noise} FROM UNNEST(GENERATE_ARRAY(1, 1600)) k)");
        cluster.command(&["sql", "-e", &format!("INSERT INTO big SELECT n, {bytes} FROM {rows}")])
    };
    let refused = (0..100).map(|step| insert(40 * step)).find(|ended| ended.code != Some(0));
    refused.expect("400 MB fit").fails(&["nearly full", "admin compact"]);
    cluster.until("the status reports it", |cluster| {
        let status = cluster.command(&["admin", "status"]).stdout;
        let is_measured =
            cluster.members.values().any(|node| has_condition(node.http, "disk_reserve"));
        (is_measured && status.contains("below its reserve")).then_some(()).ok_or(status)
    });
    cluster.has_all_orders();
    cluster.command(&["backup", "--to", text(&cluster.path("backup"))]).ok();
    cluster.follow(DAYS[6], &[("TABLE", "big")]);
    insist(&cluster, "INSERT OR IGNORE INTO orders VALUES (101, 'more')");
    assert!((1..=3).all(|node| cluster.goes_on(node)));
}

#[test]
fn a_failed_schedule_catches_up_and_undoes_a_delete() {
    let cluster = with_orders(Plan { nodes: 1, replicas: 1, ..Plan::default() });
    let (target, aside) = (cluster.path("backups"), cluster.path("aside"));
    insist(
        &cluster,
        &format!("CREATE BACKUP SCHEDULE s TO '{}' OPTIONS (every = '1s')", text(&target)),
    );
    let reaches = |time: &str| {
        until("a backup has the time", || {
            let row = insist(&cluster, "SHOW BACKUP SCHEDULES");
            row.lines()
                .last()
                .and_then(|row| row.split(',').nth(7))
                .is_some_and(|newest| newest > time)
        });
    };
    reaches("");
    let now = || {
        let query = "SELECT FORMAT_TIMESTAMP('%FT%H:%M:%E6SZ', CURRENT_TIMESTAMP(), 'UTC') AS t";
        insist(&cluster, query).lines().last().expect("a row").to_owned()
    };
    // A file in place of the folder makes every write fail.
    cluster.signal(1, "-STOP");
    fs::rename(&target, &aside).and_then(|()| fs::write(&target, "")).expect("it moves");
    cluster.signal(1, "-CONT");
    cluster.reports(1, "backup", "backup schedule s has reached");
    let before = now();
    insist(&cluster, "DELETE FROM orders WHERE id > 7");
    cluster.signal(1, "-STOP");
    fs::remove_file(&target).and_then(|()| fs::rename(&aside, &target)).expect("it returns");
    cluster.signal(1, "-CONT");
    reaches(&now());
    let found = cluster.follow(DAYS[8], &[("BACKUPS", text(&target))]);
    assert_eq!(found.matches("restorable: ").count(), 1, "{found}");
    cluster.follow(DAYS[7], &[("BACKUPS", text(&target)), ("TIME", &before)]);
    cluster.has_all_orders();
    assert!(insist(&cluster, "SHOW SCHEMA HISTORY").contains("DROP TABLE old_orders"));
    let batch = "CREATE TABLE k (id INT64) PRIMARY KEY (id); START BATCH DDL; DROP TABLE k; \
        ALTER TABLE orders ADD CONSTRAINT small CHECK (id < 2); RUN BATCH";
    cluster.command(&["sql", "-e", batch]).fails(&["small"]);
    let history = insist(&cluster, "SHOW SCHEMA HISTORY");
    assert!(history.contains("DROP TABLE k") && !history.contains("small"), "{history}");
    let exposed = "CREATE BACKUP SCHEDULE t TO 's3://name:secret@bucket/t'";
    cluster.command(&["sql", "-e", exposed]).fails(&["takes no credentials"]);
}

#[test]
fn two_of_three_servers_are_lost() {
    let mut cluster = Cluster::start(Plan { groups: 1, ..Plan::default() });
    insist(&cluster, ORDERS);
    cluster.kill(3); // so that the next commits need n1
    insist(
        &cluster,
        "UPDATE orders SET item = 'last' WHERE id = 1; CREATE TABLE IF NOT EXISTS last (id INT64) PRIMARY KEY (id)",
    );
    cluster.kill(2);
    cluster.until("the status names the command", |cluster| {
        let status = cluster.command(&["admin", "status"]).stdout;
        status.contains("meridian salvage").then_some(()).ok_or(status)
    });
    cluster.stop();
    let new = Cluster::start(Plan { nodes: 1, replicas: 1, ..Plan::default() });
    let (folder, saved) = (cluster.path("n1"), cluster.path("saved"));
    let places =
        [("FOLDER", text(&folder)), ("SAVED", text(&saved)), ("NEW_SERVERS", &new.addresses())];
    assert!(cluster.follow(DAYS[9], &places).contains("g1 ends with 20"));
    new.has_all_orders();
    assert_eq!(insist(&new, "SELECT id FROM orders WHERE item = 'last'"), "id\n1\n");
}

#[test]
fn below_the_reserve_a_new_index_fails_instead_of_waiting() {
    let mut cluster = with_orders(Plan { nodes: 1, replicas: 1, ..Plan::default() });
    cluster.member(1).flags = vec!["--disk-reserve-mib=1000000000".into()];
    cluster.restart(1);
    cluster.reports(1, "disk_reserve", "below its reserve");
    let index = "CREATE INDEX late ON orders (item, id DESC)";
    cluster.command(&["sql", "-e", index]).fails(&["nearly full", "SHOW JOBS"]);
    assert!(insist(&cluster, "SHOW JOBS").contains("waits: the disks of n1 are nearly full"));
    cluster.reports(1, "job", "the fill job of `late` waits");
}
