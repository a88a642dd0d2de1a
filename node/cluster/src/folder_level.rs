//! The level of this node's data folder, which is raised before data of a newer level arrives (E4).

use crate::folder;
use parking_lot::Mutex;
use proto::Error;
use spanserver::runtime::Node;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::watch;

/// The level recorded in this node's data folder.
pub(crate) struct FolderLevel {
    folder: PathBuf,
    node: Arc<Node>,
    newest: u32,
    named: watch::Sender<u32>,
    /// Held while the file that contains the level is replaced.
    raising: Mutex<()>,
}

impl FolderLevel {
    /// Creates the `FolderLevel` for a folder that is at level `named`. `newest` is the newest
    /// level that the program can read.
    pub fn new(folder: &Path, node: Arc<Node>, named: u32, newest: u32) -> FolderLevel {
        let folder = folder.to_owned();
        let named = watch::Sender::new(named);
        FolderLevel { folder, node, newest, named, raising: Mutex::default() }
    }

    /// The newest level that this program can read.
    pub fn newest(&self) -> u32 {
        self.newest
    }

    /// The folder's current level.
    pub fn get(&self) -> u32 {
        *self.named.borrow()
    }

    /// Returns a receiver for changes of the folder's level.
    pub fn subscribe(&self) -> watch::Receiver<u32> {
        self.named.subscribe()
    }

    /// Records that the universe has users (U4).
    ///
    /// # Errors
    /// Returns `FailedPrecondition` if the file cannot be written.
    pub fn expect_users(&self) -> Result<(), Error> {
        let _one_at_a_time = self.raising.lock();
        folder::expect_users(&self.folder, self.newest)
            .map_err(|error| Error::FailedPrecondition(error.to_string()))
    }

    /// Raises the folder's level. This must happen before data of that level arrives (E4). Does
    /// nothing if the folder already has this level or a higher one.
    ///
    /// # Errors
    /// Returns `FailedPrecondition` if this program cannot read the level or the file cannot be
    /// written.
    pub fn raise(&self, level: u32) -> Result<(), Error> {
        if level > self.newest {
            let message = format!("level {level} is unknown here, {} is the newest", self.newest);
            return Err(Error::FailedPrecondition(message));
        }
        let _one_at_a_time = self.raising.lock();
        if level > self.get() {
            folder::raise_level(&self.folder, level)
                .map_err(|error| Error::FailedPrecondition(error.to_string()))?;
            self.node.folder_names(level);
            self.named.send_replace(level);
            tracing::info!(level, "the data folder names a newer level");
        }
        Ok(())
    }
}
