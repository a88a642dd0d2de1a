//! `--data DIR`, `--replicas N` and `--clock SPEC`: the universe that a command uses.

use crate::caches::Caches;
use crate::clock::Clocks;
use crate::exit::Exit;
use clap::Args;
use client::{Builder, OpenError, Universe};
use spanserver::storage::StorageError;
use std::path::{Path, PathBuf};

/// The flags that select an in-process universe.
#[derive(Debug, Args)]
pub struct Data {
    /// Use the universe in this folder.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Create the universe with this many replicas of each group: 1 or 3 [default: 1]. An existing
    /// universe must have the same number.
    #[arg(long, value_name = "N")]
    replicas: Option<u32>,
    #[command(flatten)]
    clocks: Clocks,
    #[command(flatten)]
    caches: Caches,
}

impl Data {
    /// Opens the universe, or creates it if the folder is new or empty.
    ///
    /// # Errors
    /// The universe cannot be opened. The message includes a hint.
    pub async fn open(&self) -> Result<Universe, Exit> {
        self.open_with(Universe::builder()).await
    }

    /// Like [`open`](Self::open), but uses a preconfigured builder.
    ///
    /// # Errors
    /// Same as [`open`](Self::open).
    pub async fn open_with(&self, builder: Builder) -> Result<Universe, Exit> {
        let mut builder = self.clocks.apply(self.caches.apply(builder))?;
        if let Some(replicas) = self.replicas {
            if replicas != 1 && replicas != 3 {
                return Err(Exit::Usage(format!("--replicas {replicas}: choose 1 or 3")));
            }
            builder = builder.replicas(replicas);
        }
        builder.open(&self.data).await.map_err(refused)
    }
}

/// Checks that a folder exists and is not empty.
///
/// # Errors
/// The folder is missing or empty.
pub fn check_exists(folder: &Path) -> Result<(), Exit> {
    let is_blank = match folder.read_dir() {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    };
    if !is_blank {
        return Ok(());
    }
    let folder = folder.display();
    Err(Exit::failed(format!(
        "there is no universe in {folder}\nHint: create one with a schema: meridian sql --data \
         {folder} -f schema.sql"
    )))
}

/// Converts an error from [`Builder::open`], and adds its hint.
pub fn refused(error: OpenError) -> Exit {
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    let text = format!("{error}{hint}");
    match error {
        OpenError::Storage(StorageError::Full(_)) => Exit::Disk(text),
        OpenError::Io { source, .. } if source.kind() == std::io::ErrorKind::StorageFull => {
            Exit::Disk(text)
        }
        _ => Exit::Failed(text),
    }
}
