//! Backups of a folder that the emulator has open.
//!
//! Only one process can use a folder. So the emulator listens on a socket in it, and writes the
//! backup itself. Only the socket's owner can connect. The command sends one line with its
//! [`Order`], and gets lines of [`News`].

use super::place::{Encryption, Place};
use super::{Order, Report, write};
use backup::Progress;
use client::Universe;
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::fs::{self, File, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;
use std::{future, io};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const SOCKET: &str = "backup.sock";
/// The longest path of a socket that all systems accept, in bytes.
const PATH_BYTES_MAX: usize = 100;
const ORDER_BYTES_MAX: u64 = 64 << 10;
const ORDER_WITHIN: Duration = Duration::from_secs(5);
const REPORT_EVERY: Duration = Duration::from_millis(200);

#[derive(Serialize, Deserialize)]
enum News {
    Progress { rows: u64, bytes: u64 },
    Ended(Result<String, String>),
}

/// The emulator's socket. Dropping it removes its file.
pub struct Socket {
    listener: UnixListener,
    path: PathBuf,
}

impl Socket {
    /// Listens in a folder that this process has locked. Some file systems have no sockets; the
    /// emulator then runs without one, and says so.
    pub fn open(folder: &Path) -> Option<Socket> {
        let path = folder.join(SOCKET);
        let bind = || {
            let _ = fs::remove_file(&path); // a killed emulator leaves its socket behind
            let (_folder, short) = short_path(folder)?;
            let listener = UnixListener::bind(short)?;
            fs::set_permissions(&path, Permissions::from_mode(0o600)).map(|()| listener)
        };
        let warn = |error: &io::Error| {
            eprintln!("meridian: warning: no backups while it runs: {}: {error}", path.display())
        };
        let listener = bind().inspect_err(warn).ok()?;
        Some(Socket { listener, path })
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// A path to a folder's socket that is short enough. It is valid while the file is open.
fn short_path(folder: &Path) -> io::Result<(File, PathBuf)> {
    let (open, mut path) = (File::open(folder)?, folder.join(SOCKET));
    if path.as_os_str().len() > PATH_BYTES_MAX {
        path = format!("/proc/self/fd/{}/{SOCKET}", open.as_raw_fd()).into();
    }
    Ok((open, path))
}

/// Writes the backups that are asked for, one at a time.
pub async fn serve(socket: Option<Socket>, universe: &Universe) -> Infallible {
    let Some(socket) = socket else { match future::pending::<Infallible>().await {} };
    loop {
        let Ok((stream, _)) = socket.listener.accept().await else {
            sleep(REPORT_EVERY).await; // the process is out of file descriptors
            continue;
        };
        let (client, id, runtime) =
            (universe.client(), universe.id().to_owned(), Handle::current());
        // A backup blocks on its files, so it has its own thread. An error means that the command
        // has left.
        let answer = move || runtime.block_on(answer(stream, &client, id));
        let _ = tokio::task::spawn_blocking(answer).await;
    }
}

async fn answer(stream: UnixStream, client: &txn::client::Client, id: String) -> io::Result<()> {
    let (input, mut output) = stream.into_split();
    let mut line = String::new();
    timeout(ORDER_WITHIN, BufReader::new(input.take(ORDER_BYTES_MAX)).read_line(&mut line))
        .await??;
    let order: Order = serde_json::from_str(&line)?;
    let progress = watch::Sender::new((0, 0));
    let report = |Progress { rows, bytes }| {
        progress.send_replace((rows, bytes));
    };
    let mut writing = std::pin::pin!(write(client, id, &order, &report));
    loop {
        let news = match timeout(REPORT_EVERY, &mut writing).await {
            Ok(ended) => News::Ended(ended),
            Err(_) => {
                let (rows, bytes) = *progress.borrow();
                News::Progress { rows, bytes }
            }
        };
        output.write_all(format!("{}\n", serde_json::to_string(&news)?).as_bytes()).await?;
        if let News::Ended(_) = news {
            return Ok(());
        }
    }
}

/// Connects to the emulator that has a folder open, if there is one.
pub(super) async fn connect(folder: &Path) -> Option<UnixStream> {
    let (_folder, path) = short_path(folder).ok()?;
    UnixStream::connect(path).await.ok()
}

/// Lets the emulator write a backup, and returns its description.
pub(super) async fn ask(
    mut emulator: UnixStream,
    order: &Order,
    report: Report<'_>,
) -> Result<String, String> {
    let asked = async {
        // The emulator has another working directory.
        let since = order.since.as_ref().map(Place::absolute).transpose()?;
        let key_file = order.encryption.key_file.as_ref().map(absolute).transpose()?;
        let encryption = Encryption { key_file };
        let order = Order { to: order.to.absolute()?, since, encryption, ..order.clone() };
        emulator.write_all(format!("{}\n", serde_json::to_string(&order)?).as_bytes()).await?;
        let mut lines = BufReader::new(emulator).lines();
        while let Some(line) = lines.next_line().await? {
            match serde_json::from_str(&line)? {
                News::Progress { rows, bytes } => report(Progress { rows, bytes }),
                News::Ended(ended) => return Ok(ended),
            }
        }
        Err(io::Error::other("it has stopped"))
    };
    asked.await.map_err(|error: io::Error| {
        format!("the emulator did not finish the backup: {error}\nHint: run the same command again")
    })?
}
