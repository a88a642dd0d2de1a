//! `meridian emulator` with a PostgreSQL port.

use super::ports::free_port;
use super::{Process, meridian};

/// A running emulator.
pub struct PostgresEmulator {
    pub process: Process,
    /// Has the folder `data`. It is removed after the process has been killed.
    pub folder: tempfile::TempDir,
    pub port: u16,
}

impl PostgresEmulator {
    pub fn start() -> PostgresEmulator {
        let (folder, port) = (tempfile::tempdir().expect("a folder"), free_port());
        let mut command = meridian();
        command.args(["emulator", "--rest-port=0", "--host-port=127.0.0.1:0"]);
        command
            .arg(format!("--pg-listen=127.0.0.1:{port}"))
            .arg("--data")
            .arg(folder.path().join("data"));
        let mut process = Process::start(&mut command);
        assert_eq!(process.line().as_deref(), Some("Cloud Spanner emulator running."));
        PostgresEmulator { process, folder, port }
    }
}
