//! The order in which tests search for a planted fault. Tests of other crates include this file.

/// The faults that only late seeds show, each with such a seed. When the protocol changes, a search
/// still tries all seeds, and prints the new one.
const KNOWN: &[(&str, u64)] = &[
    ("range-unlocked", 64),
    ("log-unsynced", 27),
    ("own-ballot-off", 38),
    ("lease-vote-unsynced", 58),
    ("lease-at-start-only", 116),
    ("abdicate-early", 8),
    ("old-snapshot-wins", 71),
    ("config-without-own-ballot", 15),
    ("prepare-unlogged", 42),
    ("early-release-without-wait", 45),
    ("retire-early", 76),
    ("retire-drops-votes", 23),
    ("reference-unlocked", 88),
    ("foreign-entry-deleted", 92),
    ("read-locks-survive", 12),
    ("schema-lease-too-long", 10),
    ("level-ignored", 19),
    ("salvage-skips-tail", 10),
    ("cache-ignores-claim", 32),
    ("undo-loses-columns", 63),
    ("stream-early", 5),
    ("lanes-cached", 12),
    ("timestamp-split", 5),
    ("retry-without-snapshot", 683),
    ("unproven-cascade", 148),
    ("early-synonym", 492),
    ("short-schema-lease", 78),
    ("split-vote", 191),
    ("prefetch-unlocked", 185),
    ("block-reused", 16),
    ("isolation-ignored", 4),
    ("truncate-skipped", 18),
    ("pause-ignored", 31),
    ("no-victim", 9),
    ("late-release", 34),
    ("statement-not-repeated", 7),
    ("client-too-narrow", 36),
    ("old-key-id-written", 14),
    ("token-checked-early", 7),
    ("answer-for-any-list", 6),
    ("any-year", 5),
    ("direct-read-makes-no-promise", 6),
    ("expiry-by-time", 7),
    ("grant-without-time", 33),
    ("lapsed-holder-commits", 4),
    ("leaf-unlocked", 6),
    ("no-joint-list", 9),
    ("pause-unnoticed", 23),
    ("schema-bound-ignored", 6),
    ("weak-pull", 7),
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
