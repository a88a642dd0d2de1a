//! Chooses where to split a fragment: between directories (S2) if possible, or inside a directory
//! if one directory alone is too large or too busy.

use crate::situation::Fragment;
use crate::tail::{SAMPLES_MIN, drifts};
use proto::keys::prefix_end;
use proto::{Key, KeyRange};

/// The minimum share of the load that each side of a cut must get, in percent. A more uneven cut
/// would add a range without relieving the group.
const SHARE_MIN: usize = 25;

/// Where to split a fragment: the first key of the upper part, and that part's share of the load or
/// of the bytes, in percent. The error explains why no cut is possible.
pub(crate) type Cut = Result<(Key, u8), &'static str>;

/// Returns a cut that roughly halves a fragment by size, between directories if possible.
pub(crate) fn by_bytes(fragment: &Fragment, cut: fn(&[u8]) -> Key) -> Cut {
    let Some(middle) = &fragment.middle else { return Err("its middle key is unknown") };
    let directory = cut(middle);
    if inside(fragment, &directory) {
        return Ok((directory, 50));
    }
    // The middle key is in the fragment's first directory. Cut at the end of that directory first;
    // the directory itself can be split later.
    let end = prefix_end(&directory);
    if directory.len() < middle.len() && inside(fragment, &end) {
        return Ok((end, 50));
    }
    if inside(fragment, middle) {
        Ok((middle.clone(), 50))
    } else {
        Err("nearly all bytes are in one row")
    }
}

/// Returns the cut that divides the requests to a fragment most evenly. Prefers a cut between
/// directories, and cuts inside a directory only if every cut between directories is too uneven.
pub(crate) fn by_load(fragment: &Fragment, cut: fn(&[u8]) -> Key) -> Cut {
    let mut keys: Vec<&Key> =
        fragment.writes.iter().map(|write| &write.key).chain(&fragment.reads).collect();
    if keys.len() < SAMPLES_MIN {
        return Err("its requested keys are not known yet");
    }
    if drifts(fragment) {
        return Err(
            "its writes go through the keys in order, so no cut would divide them evenly for long",
        );
    }
    keys.sort();
    let halve = |bounds: Vec<Key>| {
        let above = |bound: &Key| keys.len() - keys.partition_point(|key| *key < bound);
        let shares = bounds.into_iter().filter(|bound| inside(fragment, bound)).map(|bound| {
            let percent = 100 * above(&bound) / keys.len();
            (percent.abs_diff(50), percent, bound)
        });
        let best = shares.min().filter(|(off, _, _)| *off <= 50 - SHARE_MIN);
        best.map(|(_, percent, bound)| (bound, percent as u8))
    };
    let distinct = || {
        let mut keys = keys.clone();
        keys.dedup();
        keys.into_iter()
    };
    halve(distinct().map(|key| cut(key)).collect())
        .or_else(|| halve(distinct().cloned().collect()))
        .ok_or("nearly all requests are for one key, which cannot be divided")
}

fn inside(fragment: &Fragment, bound: &Key) -> bool {
    !bound.is_empty() && *bound > fragment.range.start && fragment.range.contains(bound)
}

/// Describes a fragment in a message.
pub(crate) fn show(fragment: &Fragment) -> String {
    let KeyRange { start, end } = &fragment.range;
    let end = if end.is_empty() { "the end".to_owned() } else { format!("{end:?}") };
    format!("the range from {start:?} to {end} of {}", fragment.group)
}
