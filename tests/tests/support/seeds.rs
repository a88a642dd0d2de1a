//! The order in which tests search for a planted fault. Tests of other crates include this file.

/// The faults that only late seeds show, each with such a seed. When the protocol changes, a search
/// still tries all seeds, and prints the new one.
const KNOWN: &[(&str, u64)] = &[
    ("range-unlocked", 52),
    ("log-unsynced", 27),
    ("own-ballot-off", 38),
    ("lease-vote-unsynced", 58),
    ("lease-at-start-only", 55),
    ("abdicate-early", 8),
    ("old-snapshot-wins", 71),
    ("config-without-own-ballot", 15),
    ("prepare-unlogged", 42),
    ("early-release-without-wait", 45),
    ("retire-early", 76),
    ("retire-drops-votes", 23),
    ("reference-unlocked", 38),
    ("foreign-entry-deleted", 44),
    ("read-locks-survive", 12),
    ("schema-lease-too-long", 10),
    ("level-ignored", 16),
    ("salvage-skips-tail", 10),
    ("cache-ignores-claim", 28),
    ("undo-loses-columns", 63),
    ("stream-early", 5),
    ("lanes-cached", 12),
    ("timestamp-split", 5),
    ("retry-without-snapshot", 9),
    ("unproven-cascade", 335),
    ("early-synonym", 441),
    ("short-schema-lease", 78),
    ("split-vote", 191),
    ("prefetch-unlocked", 8),
    ("pause-ignored", 12),
    ("no-victim", 9),
    ("late-release", 20),
    ("statement-not-repeated", 7),
    ("client-too-narrow", 7),
    ("old-key-id-written", 11),
    ("token-checked-early", 7),
];

/// Returns a seed below `count` that shows a fault.
#[track_caller]
pub fn search(fault: &str, count: u64, shows: impl Fn(u64) -> bool) -> u64 {
    let first = KNOWN.iter().find(|(name, _)| *name == fault).map_or(0, |(_, seed)| *seed);
    let found = (first..count).chain(0..first).find(|seed| shows(*seed));
    let seed = found.unwrap_or_else(|| panic!("none of {count} seeds shows {fault}"));
    println!("seed {seed} shows {fault}");
    seed
}
