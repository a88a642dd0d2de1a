//! Refuses a URL in place of a path. The file system would read `s3://bucket` as a folder `s3:`.

use clap::ArgMatches;
use std::path::{Path, PathBuf};

/// Checks every argument whose type is a path.
pub fn check_all(matches: &ArgMatches) -> Result<(), String> {
    let paths = matches.ids().filter_map(|id| matches.try_get_many::<PathBuf>(id.as_str()).ok()?);
    paths.flatten().try_for_each(|path| check(path))?;
    matches.subcommand().map_or(Ok(()), |(_, inner)| check_all(inner))
}

/// Checks one path. The message has only the scheme, because a URL can contain a password.
/// One slash is enough, because libraries for paths drop the second.
pub fn check(path: &Path) -> Result<(), String> {
    match path.to_string_lossy().split_once(":/") {
        Some((scheme, _)) if !scheme.contains('/') => Err(format!(
            "unknown scheme {scheme}://; only local files and folders are supported, and s3:// \
             for backups\nHint: mount the store, or copy the files with its own tool"
        )),
        _ => Ok(()),
    }
}
