//! # Backup: a universe at one timestamp, as files
//!
//! A universe keeps old versions of every row for a while, and a read at one timestamp is
//! consistent across all groups (R6). A backup is one long read at one timestamp, so it does not
//! interrupt other work.
//!
//! ```text
//!              one timestamp, all groups                     in the order of keys
//!   universe ─────────────────────────► back_up_to ──► part, part, part …, backup.json
//!                                          ▲                      │
//!                        an earlier backup ┘                      ▼
//!   another universe ◄──────────────── [`restore`] ◄─ [`Chain`]: a backup and its bases
//! ```
//!
//! - **Content**: the rows of all tables and the catalog that describes them. The universe's own
//!   state, such as its groups and nodes, is excluded, so a backup can be restored into a universe
//!   of any size.
//! - **Files** ([`Manifest`], [`Part`]): a JSON manifest that records the universe and the
//!   timestamp, and parts of bounded size. The manifest contains the SHA-256 of its own content and
//!   of each part, so damaged, missing and foreign files are detected before they are used. A CRC
//!   would be faster, but SHA-256 also detects deliberate changes to a part, and users can verify a
//!   part with `sha256sum`.
//! - **Incremental** backups contain the changes since an earlier backup, their base, which may
//!   itself be incremental. A backup is identified by its universe and timestamp, because any two
//!   backups that share both contain the same rows.
//! - **One database** is saved as if it were the only database in its
//!   universe. [`Chain::catalogs`] and [`Chain::rows_in`] extract one database from any backup.
//! - **History**: an incremental backup can keep every version, so that any time since its base can
//!   be restored. `schedule` takes such backups continuously, and `series` arranges their folders.
//!   `salvaged` writes the rows of stopped servers.
//! - **Interruptions** are harmless at any point: run the same backup or restore again to resume
//!   it. A backup tracks its progress in a journal in its folder. A restore tracks its progress in
//!   a row in the target universe.
//!
//! ## Deliberately absent
//! Apart from [`stores`], this crate does not handle SQL: it treats rows as bytes, and the functions in [`Catalog`]
//! interpret the catalog rows. Threads and sockets are left to the client. S3 and encryption are
//! in [`stores`]. A restored universe has no older versions.

mod catalog;
mod chain;
mod database;
mod difference;
mod disk;
mod error;
mod folder;
mod level;
mod manifest;
mod part;
pub mod plants;
mod restore;
mod salvaged;
mod schedule;
mod seal;
mod series;
mod source;
mod store;
pub mod stores;
mod take;
mod time;
mod writer;

pub use catalog::{Catalog, Writes};
pub use chain::{Chain, Link, Rows};
pub use error::BackupError;
pub use manifest::{About, Base, Manifest, Part};
pub use part::{PART_BYTES, Record};
pub use restore::{Restored, restore};
pub use take::{Progress, Wanted};
pub use time::{from_text, text};

pub use disk::Disk;
pub use manifest::Extras;
pub use restore::unfinished_restore;
pub use salvaged::write_salvaged;
pub use schedule::Scheduler;
pub use schedule::schedules;
pub use series::open_all;
pub use series::open_at;
pub use store::Store;
pub use take::Output;
pub use take::back_up_to;
pub use time::span_text;

#[cfg(test)]
mod level_tests;
#[cfg(test)]
mod tests;
