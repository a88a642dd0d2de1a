//! Backups in S3: a schedule whose store and servers fail, and bad input (Y9 to Y12).

use crate::nodes::{Cluster, Plan};
use crate::placement::insist;
use crate::store::S3;
use crate::support::skip::skip;
use crate::support::{Ended, binary, run};
use crate::work::Load;
use rand::{RngExt, SeedableRng};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use truetime::SeededRng;

const RETENTION: Duration = Duration::from_secs(5);

/// Runs a command in a folder, with the credentials of the store.
fn command(store: &S3, folder: &Path, line: &str) -> Ended {
    let environment = store.environment();
    run(Command::new("env")
        .args(&environment[1..])
        .arg(binary())
        .args(line.split(' '))
        .current_dir(folder))
}

/// A field of `SHOW BACKUP SCHEDULES`. The last one is the error.
fn schedule(cluster: &Cluster, field: usize) -> String {
    let rows = insist(cluster, "SHOW BACKUP SCHEDULES");
    rows.lines().last().and_then(|row| row.splitn(9, ',').nth(field)).unwrap_or_default().to_owned()
}

fn until_backed_up(cluster: &Cluster, time: &str) {
    cluster.until(&format!("a backup has reached {time}"), |cluster| {
        let newest = schedule(cluster, 7);
        if *newest > *time { Ok(()) } else { Err(schedule(cluster, 8)) }
    });
}

/// Changes the schema or the placement, and returns a dump with its timestamp.
fn change_and_dump(
    cluster: &Cluster,
    store: &S3,
    step: usize,
    rng: &mut SeededRng,
) -> (String, String) {
    let change = match step % 4 {
        0 => format!(
            "CREATE TABLE IF NOT EXISTS t{step} (id INT64) PRIMARY KEY (id);
            INSERT OR IGNORE INTO t{step} VALUES (1), (2)"
        ),
        1 => format!("ALTER TABLE t{} ADD COLUMN IF NOT EXISTS n INT64 DEFAULT ({step})", step - 1),
        2 => format!(
            "MOVE DIRECTORY bench_recorded ('{}') TO GROUP {}",
            ["AA", "DL", "UA", "WN"][rng.random_range(0..4)],
            rng.random_range(1..3)
        ),
        _ => format!("DROP TABLE IF EXISTS t{}", step - 3),
    };
    insist(cluster, &change);
    let dump =
        command(store, &cluster.path(""), &format!("dump --connect {}", cluster.addresses()));
    let time = dump.stderr.trim().rsplit(' ').next().unwrap_or_default().to_owned();
    (time, dump.ok())
}

#[test]
fn a_schedule_restores_twenty_times_although_its_store_and_its_server_fail() {
    let Some(mut store) = S3::start() else { return skip("rclone is missing") };
    let mut cluster = Cluster::of(Plan { groups: 2, ..Plan::default() });
    for node in 1..=3 {
        cluster.add(node, None);
        cluster.member(node).within = store.environment();
    }
    cluster.found();
    let (folder, mut rng) = (cluster.path(""), SeededRng::seed_from_u64(1));
    fs::write(folder.join("key"), "k".repeat(32)).expect("a file");
    let options =
        format!("every = '1s', full_every = '10s', key_file = '{}'", folder.join("key").display());
    let load = Load::start(&cluster);
    insist(
        &cluster,
        &format!(
            "ALTER DATABASE SET OPTIONS (version_retention_period = '{}s')",
            RETENTION.as_secs()
        ),
    );
    insist(&cluster, &format!("CREATE BACKUP SCHEDULE s TO 's3://vault/s' OPTIONS ({options})"));
    until_backed_up(&cluster, "");
    let mut dumps =
        Vec::from_iter((0..6).map(|step| change_and_dump(&cluster, &store, step, &mut rng)));

    // The versions of these dumps expire while the store is down. Only the pin keeps them.
    store.process = None;
    dumps.extend((6..14).map(|step| change_and_dump(&cluster, &store, step, &mut rng)));
    let down = Instant::now();
    cluster.until("the status names the failure, and the retention has passed", |cluster| {
        let status = cluster.command(&["admin", "status"]).stdout;
        if status.contains("backup schedule s has reached") && down.elapsed() > RETENTION {
            Ok(())
        } else {
            Err(status)
        }
    });
    cluster.command(&["admin", "compact"]).ok();
    store.run();
    let taker = schedule(&cluster, 6)[1..].parse().expect("a node");
    cluster.kill(taker);
    cluster.run(taker);
    dumps.extend((14..20).map(|step| change_and_dump(&cluster, &store, step, &mut rng)));
    drop(load);
    until_backed_up(&cluster, &dumps[19].0);
    cluster.stop();

    for (number, (time, dump)) in dumps.iter().enumerate() {
        let restore =
            format!("restore --from s3://vault/s --key-file key --at {time} --data r{number}");
        command(&store, &folder, &restore).ok();
        assert_eq!(
            command(&store, &folder, &format!("dump --data r{number}")).ok(),
            *dump,
            "at {time}"
        );
    }
}

#[test]
fn bad_input_names_its_cause_and_restores_nothing() {
    let Some(mut store) = S3::start() else { return skip("rclone is missing") };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let script = "CREATE TABLE t (s STRING(9)) PRIMARY KEY (s); INSERT INTO t VALUES ('plaintext')";
    for (name, text) in
        [("key", &"k".repeat(32)[..]), ("other", &"o".repeat(32)), ("t.sql", script)]
    {
        fs::write(folder.path().join(name), text).expect("a file");
    }
    let succeeds = |store: &S3, line: &str| command(store, folder.path(), line).ok();
    let refused = |store: &S3, flags: &str, cause: &str| {
        command(store, folder.path(), &format!("restore --data copy --from {flags}"))
            .fails(&[cause]);
        assert!(!folder.path().join("copy").exists(), "{flags}");
    };
    succeeds(&store, "sql --data u -f t.sql");
    succeeds(&store, "backup --data u --to s3://vault/a --key-file key");
    succeeds(
        &store,
        "backup --data u --to s3://vault/b --since s3://vault/a --history --key-file key",
    );
    refused(&store, "s3://vault/b", "--key-file");
    refused(&store, "s3://vault/b --key-file other", "another key");
    refused(&store, "s3://vault/b --key-file key --at -1h", "does not have the state");
    refused(&store, "s3://vault/c --key-file key", "holds no backup");
    let mut files = fs::read_dir(store.bucket().join("a")).expect("a backup").flatten();
    let part = files
        .find(|file| file.file_name().to_string_lossy().starts_with("part-000001"))
        .expect("a part")
        .path();
    let whole = fs::read(&part).expect("a part");
    assert!(whole.starts_with(b"MERIDIAN CRYPT 1"));
    fs::write(&part, [&whole[..60], &[!whole[60]], &whole[61..]].concat()).expect("it changes");
    store.run();
    refused(&store, "s3://vault/b --key-file key", "part-000001");
    fs::remove_file(&part).expect("it goes");
    store.run();
    refused(&store, "s3://vault/b --key-file key", "part-000001");
    fs::write(&part, whole).expect("it returns");
    store.process = None;
    refused(&store, "s3://vault/b --key-file key", "Connection refused");
    store.run();
    succeeds(&store, "restore --data copy --from s3://vault/b --key-file key");
    assert!(succeeds(&store, "dump --data copy").contains("plaintext"));
}
