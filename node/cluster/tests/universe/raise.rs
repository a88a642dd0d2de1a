//! Kills a process at each step of raising the level: before and after each file is replaced (E4,
//! E8).
//!
//! ```text
//!   one process: n1, n2     node.toml of one node ──▶ node.toml of the other ──▶ row `l`
//!                          ✗                        ✗                          ✗
//! ```

use super::{NEXT, TIMEOUT, Universe, config};
use cluster::Server;
use proto::control::ControlRequest;
use rpc::security::Security;
use rpc::{Connections, Faults, Target, Versions};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The environment variable that passes the universe's folder to the child process, which the test
/// kills.
const FOLDER: &str = "MERIDIAN_RAISED_FOLDER";
const NEWER: Versions = Versions { min: proto::level::OLDEST, max: NEXT };
const NODES: [u32; 2] = [1, 2];

fn connections() -> Connections {
    Connections::speaking(NEWER, Security::Plaintext, Arc::new(Faults::new(2)), 2)
}

/// Marker files: `STARTED` shows that both nodes have started, and `BEGIN` tells the child process
/// to begin the raise.
const STARTED: &str = "started";
const BEGIN: &str = "begin";

async fn exists(path: &Path) {
    let begun = Instant::now();
    while !path.exists() {
        assert!(begun.elapsed() < TIMEOUT, "no {}", path.display());
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Runs both nodes, and asks them repeatedly to raise the level, until the process is killed.
async fn raise(folder: &Path) {
    let mut servers = Vec::new();
    let mut addresses = Vec::new();
    for node in NODES {
        let config = config(node, &folder.join(format!("n{node}")), addresses.iter().cloned());
        let server = Server::start_speaking(NEWER, config).await.expect("it starts");
        addresses.push(server.address().to_string());
        servers.push(server);
    }
    fs::write(folder.join(STARTED), "").expect("the folder is there");
    exists(&folder.join(BEGIN)).await;
    let connections = connections();
    loop {
        for target in addresses.iter().cloned().map(Target::address) {
            let request = ControlRequest::Raise(NEXT);
            let _ = connections.control(&target, &request, Duration::from_secs(10)).await;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The child process. It is killed when this value is dropped.
struct Killed(Child);

impl Drop for Killed {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("it runs until it is killed");
    }
}

impl Killed {
    fn start(folder: &Path) -> Killed {
        let mut test = Command::new(std::env::current_exe().expect("it runs"));
        test.args([
            "--exact",
            "raise::a_process_that_is_killed_while_the_level_rises_starts_again",
        ]);
        Killed(test.env(FOLDER, folder).spawn().expect("it starts"))
    }
}

fn run(command: &str, arguments: &[&Path]) {
    let ended = Command::new(command).args(arguments).status().expect("it is installed");
    assert!(ended.success(), "{command} {arguments:?}: {ended}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_is_killed_while_the_level_rises_starts_again() {
    if let Some(folder) = std::env::var_os(FOLDER) {
        return raise(Path::new(&folder)).await;
    }
    let mut universe = Universe::founded(1).await;
    universe.start(2).await.expect("n2 joins");
    for node in NODES {
        universe.stop(node).await;
    }
    universe.connections = connections();
    let path = universe.folder.path().to_owned();
    let folder = |node: u32| path.join(format!("n{node}"));
    let file = |node: u32, name: &str| folder(node).join(name);
    let is_raised = |node: u32| {
        let text = fs::read_to_string(file(node, "node.toml")).expect("it is there");
        assert!(text.ends_with('\n'), "{text:?} is not whole");
        text.starts_with(&format!("format = 3\nlevel = {NEXT}\n"))
    };
    let saved: Vec<PathBuf> = NODES.map(|node| path.join(format!("saved{node}"))).into();
    for (node, saved) in NODES.iter().zip(&saved) {
        run("cp", &[Path::new("-r"), &folder(*node), saved]);
    }
    let mut raised = Vec::new();
    for blocked in [Some(1), Some(2), None] {
        for (node, saved) in NODES.iter().zip(&saved) {
            fs::remove_dir_all(folder(*node)).expect("it is stopped");
            run("cp", &[Path::new("-r"), saved, &folder(*node)]);
        }
        let killed = Killed::start(&path);
        exists(&path.join(STARTED)).await;
        // Make the raise hang on node `blocked` by creating a named pipe at the path of its
        // temporary file, `node.toml.new`. Opening a pipe for writing blocks until there is a
        // reader, so the child can be killed at exactly this step.
        let draft = blocked.map(|node| file(node, "node.toml.new"));
        draft.iter().for_each(|draft| run("mkfifo", &[draft]));
        fs::write(path.join(BEGIN), "").expect("the folder is there");
        match draft.clone() {
            Some(draft) => {
                let reached = tokio::task::spawn_blocking(|| fs::File::open(draft));
                let reached = tokio::time::timeout(TIMEOUT, reached).await;
                reached.expect("the raise reaches the file").expect("no panic").expect("a pipe");
            }
            None => {
                let begun = Instant::now();
                while !NODES.into_iter().all(is_raised) {
                    assert!(begun.elapsed() < TIMEOUT, "the level does not rise");
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            }
        }
        drop(killed);
        for signal in [STARTED, BEGIN] {
            fs::remove_file(path.join(signal)).expect("it is there");
        }
        draft.iter().for_each(|draft| fs::remove_file(draft).expect("it is there"));
        let named = NODES.map(is_raised);
        println!("killed when {named:?} were raised");
        raised.push(named.iter().filter(|named| **named).count());

        for node in NODES {
            universe.start_reading(NEXT, universe.config(node)).await.expect("its folder opens");
        }
        if blocked.is_some() {
            // A new node's folder starts at the universe's level.
            let begun = Instant::now();
            // The killed process and this process measure time from different readings of the
            // host's clock (T6). The universe rejects n3 until the map has the new reading, so
            // retry.
            while let Err(refused) = universe.start_reading(NEXT, universe.config(3)).await {
                assert!(begun.elapsed() < TIMEOUT, "{refused}");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            assert!(!is_raised(3), "the universe has a level that not every folder names");
        }
        universe.until("the level is raised", async |u| u.raise().await.map(drop)).await;
        assert!(universe.servers.keys().copied().all(is_raised));
        for node in universe.servers.keys().copied().collect::<Vec<_>>() {
            universe.stop(node).await;
        }
        if blocked.is_some() {
            fs::remove_dir_all(folder(3)).expect("it is stopped");
            universe.addresses.remove(&3);
        }
    }
    raised.sort_unstable();
    assert_eq!(raised, [0, 1, 2], "before, between and after the files");
}
