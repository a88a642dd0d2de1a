//! The backups of a schedule, in its target (Y11).
//!
//! ```text
//!   2026-03-01T000000.000000Z/                   a chain
//!     2026-03-01T000000.000000Z/                 its full backup
//!     2026-03-01T000100.000000Z/ …               every version since the backup before
//!   2026-03-02T000000.000000Z/ …                 the next chain begins where this one ends
//!   forked-2026-03-02T000500.000000Z             two copies of the universe have run since then
//! ```
//! A folder without a manifest is a failed attempt, and does not count.

use crate::chain::{Chain, outside};
use crate::error::{BackupError, Result, on};
use crate::folder::{is_absent, manifest, remove};
use crate::manifest::About;
use crate::store::Store;
use crate::time::{from_text, text};
use proto::schedule::Taken;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use truetime::Timestamp;

const FORKED: &str = "forked-";

/// The folder of a backup.
pub(crate) fn folder_of(target: &Path, backup: Taken) -> PathBuf {
    target.join(name(backup.chain)).join(name(backup.at))
}

/// Some file systems have no colons.
fn name(at: Timestamp) -> String {
    text(at).replace(':', "")
}

/// The times that name the folders in a folder, oldest first.
fn times_in(store: &dyn Store, folder: &Path) -> Result<Vec<Timestamp>> {
    times_after("", store, folder)
}

/// The times that follow `start` in the names in a folder, oldest first.
fn times_after(start: &str, store: &dyn Store, folder: &Path) -> Result<Vec<Timestamp>> {
    let time = |found: &str| {
        let (hour, minute, rest) = (found.get(..13)?, found.get(13..15)?, found.get(15..)?);
        from_text(&format!("{hour}:{minute}:{rest}")).filter(|at| name(*at) == found)
    };
    let names = match store.list(folder) {
        Err(error) if is_absent(&error) => return Ok(Vec::new()),
        names => on(folder, "read", names)?,
    };
    Ok(names.keys().filter_map(|found| time(found.to_str()?.strip_prefix(start)?)).collect())
}

/// Opens the first finished backup among those of a chain.
fn first_finished(
    store: &Arc<dyn Store>,
    target: &Path,
    chain: Timestamp,
    times: impl Iterator<Item = Timestamp>,
) -> Result<Option<Chain>> {
    for at in times {
        match Chain::open(store.clone(), &folder_of(target, Taken { chain, at })) {
            Err(BackupError::None { .. }) => {}
            opened => return opened.map(Some),
        }
    }
    Ok(None)
}

/// Opens the backup in a folder, or each chain of a schedule's target at its end, oldest first.
///
/// # Errors
/// The folder has no backup. A missing or damaged manifest is an error of its chain alone.
pub fn open_all(store: &Arc<dyn Store>, folder: &Path) -> Result<Vec<Result<Chain>>> {
    let absent = match Chain::open(store.clone(), folder) {
        Err(absent @ BackupError::None { .. }) => absent,
        opened => return Ok(vec![opened]),
    };
    let mut chains = Vec::new();
    for chain in times_in(&**store, folder)? {
        let times = times_in(&**store, &folder.join(name(chain)))?;
        chains.extend(first_finished(store, folder, chain, times.into_iter().rev()).transpose());
    }
    chains.extend(check_fork(&**store, folder, None).err().map(Err));
    if chains.is_empty() { Err(absent) } else { Ok(chains) }
}

/// Opens the state at a time, or the newest one, in the folder of a backup or a schedule's target.
///
/// # Errors
/// The same as [`open_all`], or the time cannot be restored.
pub fn open_at(store: &Arc<dyn Store>, folder: &Path, at: Option<Timestamp>) -> Result<Chain> {
    let absent = match (Chain::open(store.clone(), folder), at) {
        (Err(absent @ BackupError::None { .. }), _) => absent,
        (opened, Some(at)) => return opened?.at(at),
        (opened, None) => return opened,
    };
    check_fork(&**store, folder, at)?;
    let chains = times_in(&**store, folder)?;
    for chain in chains.into_iter().rev().filter(|chain| at.is_none_or(|at| *chain <= at)) {
        let mut times = times_in(&**store, &folder.join(name(chain)))?;
        match at {
            Some(at) => times.retain(|end| *end >= at),
            None => times.reverse(),
        }
        if let Some(found) = first_finished(store, folder, chain, times.into_iter())? {
            return if let Some(at) = at { found.at(at) } else { Ok(found) };
        }
    }
    let Some(at) = at else { return Err(absent) };
    Err(outside(
        at,
        &Vec::from_iter(open_all(store, folder)?.iter().flatten().flat_map(Chain::times)),
    ))
}

/// Whether an error means that a file of a backup is missing or damaged, although the store works.
pub(crate) fn is_broken(error: &BackupError) -> bool {
    match error {
        BackupError::None { .. } | BackupError::Missing { .. } | BackupError::Damaged { .. } => {
            true
        }
        BackupError::File { source, .. } => source.kind() == ErrorKind::InvalidData,
        _ => false,
    }
}

/// Refuses a target with a single backup, or with backups of another universe or another key. A
/// restore could not tell them apart.
pub(crate) fn check_owner(store: &dyn Store, target: &Path, universe: &str) -> Result<()> {
    match manifest(store, target) {
        Err(BackupError::None { unfinished: false, .. }) => {}
        Err(error) if !is_broken(&error) => return Err(error),
        _ => {
            let message =
                format!("{} holds a single backup; choose another target", target.display());
            return Err(BackupError::Catalog(message));
        }
    }
    for chain in times_in(store, target)? {
        let other = match manifest(store, &folder_of(target, Taken { chain, at: chain })) {
            Err(error) if is_broken(&error) => continue,
            found => found?.about.universe,
        };
        if other != universe {
            let target = target.display();
            let message =
                format!("{target} has backups of universe {other}; choose another target");
            return Err(BackupError::Catalog(message));
        }
    }
    Ok(())
}

/// The newest finished backup in a target, if it is newer than `known`.
pub(crate) fn newer_than(
    store: &dyn Store,
    target: &Path,
    known: Option<Taken>,
) -> Result<Option<(Taken, About)>> {
    let known = known.unwrap_or(Taken { chain: Timestamp::MIN, at: Timestamp::MIN });
    for chain in times_in(store, target)?.into_iter().rev().filter(|chain| *chain >= known.chain) {
        let times = times_in(store, &target.join(name(chain)))?;
        for at in times.into_iter().rev().filter(|at| *at > known.at) {
            match manifest(store, &folder_of(target, Taken { chain, at })) {
                Err(error) if is_broken(&error) => {}
                found => return Ok(Some((Taken { chain, at }, found?.about))),
            }
        }
    }
    Ok(None)
}

/// The time of the last backup on which both are based. Each may follow others of its own copy.
pub(crate) fn last_shared(
    store: &dyn Store,
    target: &Path,
    mut both: [Taken; 2],
) -> Result<Timestamp> {
    let chains = times_in(store, target)?;
    while both[0].at != both[1].at {
        both.sort_by_key(|taken| taken.at);
        let Taken { chain, at } = both[1];
        // The first backup of a chain has a twin at the end of an earlier chain.
        let mut base = None;
        for chain in chains.iter().copied().rev().filter(|own| *own <= chain) {
            match manifest(store, &folder_of(target, Taken { chain, at })) {
                Err(error) if is_broken(&error) => {}
                found => base = found?.about.base.map(|base| Taken { chain, at: base.timestamp }),
            }
            if base.is_some() {
                break;
            }
        }
        let Some(base) = base.filter(|base| base.at < at) else { break };
        both[1] = base;
    }
    Ok(both[0].at)
}

fn fork_file(target: &Path, since: Timestamp) -> PathBuf {
    target.join(format!("{FORKED}{}", name(since)))
}

/// Records that the backups after `since` may be those of a copy of the universe.
pub(crate) fn note_fork(store: &dyn Store, target: &Path, since: Timestamp) -> Result<()> {
    let file = fork_file(target, since);
    on(&file, "written", store.put(&file, b""))
}

/// Refuses a time, or the newest one, at which two copies of the universe had this target.
pub(crate) fn check_fork(store: &dyn Store, target: &Path, at: Option<Timestamp>) -> Result<()> {
    let first = times_after(FORKED, store, target)?.first().copied();
    let Some(since) = first.filter(|since| at.is_none_or(|at| at > *since)) else { return Ok(()) };
    Err(BackupError::Catalog(format!(
        "two copies of the universe have run this schedule, and the backups after {} may be those of \
         the wrong one; restore with that time as --at, or from the folder of one backup; if the \
         later ones are right, drop the copy's schedule and delete {}",
        text(since),
        fork_file(target, since).display()
    )))
}

/// Removes the universe's chains that no restore from `keep_from` on needs. The last one stays.
pub(crate) fn expire(
    store: &dyn Store,
    target: &Path,
    universe: &str,
    keep_from: Timestamp,
) -> Result<()> {
    let (mut is_covered, mut result) = (false, Ok(()));
    for chain in times_in(store, target)?.into_iter().rev().filter(|chain| *chain <= keep_from) {
        let full = folder_of(target, Taken { chain, at: chain });
        let removed = match manifest(store, &full) {
            Ok(found) if found.about.universe != universe => continue,
            Ok(_) if !std::mem::replace(&mut is_covered, true) => continue,
            Err(error) if !is_broken(&error) => Err(error),
            Err(_) if !is_covered => continue,
            _ => remove_chain(store, target, chain),
        };
        // One chain that cannot be removed must not keep the older ones.
        result = result.and(removed);
    }
    result
}

/// Removes a chain from its end, so that an interruption leaves a shorter one.
pub(crate) fn remove_chain(store: &dyn Store, target: &Path, chain: Timestamp) -> Result<()> {
    let folder = target.join(name(chain));
    for at in times_in(store, &folder)?.into_iter().rev() {
        remove(store, &folder_of(target, Taken { chain, at }))?;
    }
    on(&folder, "removed", store.delete_folder(&folder))
}
