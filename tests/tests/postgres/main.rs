//! The PostgreSQL port of `meridian emulator` and of a cluster, with a plain client and a real driver.

mod bad_input;
mod cases;
mod driver;
mod protocol;
mod spanner;
#[path = "../support/mod.rs"]
mod support;
mod tools;
mod wire;

use support::ports::free_port;
use support::{Process, meridian};
use wire::Wire;

/// A running emulator.
struct Emulator {
    process: Process,
    /// Has the folder `data`. It is removed after the process has been killed.
    folder: tempfile::TempDir,
    port: u16,
}

impl Emulator {
    fn start() -> Emulator {
        let (folder, port) = (tempfile::tempdir().expect("a folder"), free_port());
        let mut command = meridian();
        command.args(["emulator", "--rest-port=0", "--host-port=127.0.0.1:0"]);
        command
            .arg(format!("--pg-listen=127.0.0.1:{port}"))
            .arg("--data")
            .arg(folder.path().join("data"));
        let mut process = Process::start(&mut command);
        assert_eq!(process.line().as_deref(), Some("Cloud Spanner emulator running."));
        Emulator { process, folder, port }
    }

    fn wire(&self) -> Wire {
        Wire::connect(self.port, "postgres")
    }
}
