//! A real S3 server on loopback: `rclone serve s3`, from conda-forge.

use crate::nodes::{LOOK_EVERY, PATIENCE};
use crate::support::ports::free_port;
use crate::support::{Process, repository, run};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

const PACKAGE: &str = "rclone=1.73.3";
const KEY: [&str; 2] = ["tester", "a-secret-for-tests"];

/// A server with the bucket `vault`.
pub struct S3 {
    program: PathBuf,
    port: u16,
    folder: tempfile::TempDir,
    pub process: Option<Process>,
}

impl S3 {
    /// Returns `None` if the machine has neither rclone nor an installer for it.
    pub fn start() -> Option<S3> {
        let installed = run(Command::new(repository().join("scripts/conda.sh")).arg(PACKAGE));
        let program = match installed.code {
            Some(0) => PathBuf::from(installed.stdout.trim()).join("bin/rclone"),
            _ => Command::new("rclone").arg("version").output().ok().map(|_| "rclone".into())?,
        };
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut store = S3 { program, port: free_port(), folder, process: None };
        std::fs::create_dir(store.bucket()).expect("a folder");
        store.run();
        Some(store)
    }

    /// Starts a new process, and waits until it listens. Only a new one sees files that a test has
    /// changed: without its cache of folders, rclone keeps a processor busy.
    pub fn run(&mut self) {
        self.process = None;
        let mut command = Command::new(&self.program);
        command.env_clear().args(["serve", "s3", "--config="]);
        command.args([
            format!("--addr=127.0.0.1:{}", self.port),
            format!("--auth-key={}", KEY.join(",")),
        ]);
        self.process = Some(Process::start(command.arg(self.folder.path())));
        let begun = Instant::now();
        while TcpStream::connect(("127.0.0.1", self.port)).is_err() {
            assert!(begun.elapsed() < PATIENCE, "rclone does not listen");
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// The folder with the objects.
    pub fn bucket(&self) -> PathBuf {
        self.folder.path().join("vault")
    }

    /// The words before a command that lead it to this server, and to no other.
    pub fn environment(&self) -> Vec<String> {
        let url = format!("http://127.0.0.1:{}", self.port);
        let places = ["ENDPOINT", "ENDPOINT_URL", "ENDPOINT_URL_S3", "METADATA_ENDPOINT"];
        let all = places.map(|name| (name, &url[..])).into_iter().chain([
            ("ALLOW_HTTP", "true"),
            ("ACCESS_KEY_ID", KEY[0]),
            ("SECRET_ACCESS_KEY", KEY[1]),
        ]);
        let all = all.map(|(name, value)| format!("AWS_{name}={value}"));
        ["env".into(), "NO_PROXY=127.0.0.1".into()].into_iter().chain(all).collect()
    }
}
