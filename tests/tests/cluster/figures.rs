//! Measures the effect of a fault in a recorded history.

use history::file::Lines;
use history::{Ending, Kind};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A wall-clock time, in microseconds since 1970, as used in the recorded histories.
#[derive(Clone, Copy, Debug)]
pub struct Moment(u64);

impl Moment {
    pub fn now() -> Moment {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        Moment(since.as_micros() as u64)
    }

    pub fn elapsed(self) -> Duration {
        Duration::from_micros(Moment::now().0.saturating_sub(self.0))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Figures {
    pub commits: usize,
    pub unknown: usize,
    /// The longest gap between two commits, counting only gaps that end after the fault began.
    pub stall: Duration,
    /// The longest gap between two commits to the same row, counting only gaps that end after the
    /// fault began.
    pub back: Duration,
    /// The longest time from the end of the fault until a row was written again.
    pub after: Duration,
    /// Commits that were acknowledged after the fault ended.
    pub commits_after: usize,
}

impl Figures {
    /// Reads a history in which a fault lasted from `from` to `over`. An interruption is the time
    /// between two commits, even if the first one came before the fault. The time after the
    /// history's last commit does not count as an interruption.
    pub fn read(file: &Path, from: Moment, over: Moment) -> Figures {
        let file = BufReader::new(File::open(file).expect("a history"));
        let lines = Lines::open(file).expect("a history");
        let zero_us = lines.header().zero_us;
        let mut figures = Figures::default();
        let mut rows: BTreeMap<_, Vec<u64>> = BTreeMap::new();
        let mut all = Vec::new();
        for op in lines.map(|op| op.expect("a line of a history")) {
            if op.kind != Kind::ReadWrite || op.writes.is_empty() {
                continue;
            }
            match op.ending {
                Ending::At(_) => figures.commits += 1,
                Ending::Unknown => figures.unknown += 1,
                Ending::Nothing => continue,
            }
            if op.ended_ns == u64::MAX {
                continue; // this client got no answer
            }
            let ended_us = zero_us + op.ended_ns / 1_000;
            figures.commits_after += usize::from(ended_us > over.0);
            all.push(ended_us);
            for row in op.writes.into_keys() {
                rows.entry(row).or_default().push(ended_us);
            }
        }
        figures.stall = longest(&mut all, from);
        for ends in rows.values_mut() {
            figures.back = figures.back.max(longest(ends, from));
            // The `append` workload replaces a list once it gets long, and never writes the old
            // list again. So count only rows that have commits both before and after the end of the
            // fault.
            let first = ends.iter().find(|end| **end > over.0);
            let was_there = ends.first().is_some_and(|end| *end <= over.0);
            let after_us = first.filter(|_| was_there).map_or(0, |end| end - over.0);
            figures.after = figures.after.max(Duration::from_micros(after_us));
        }
        figures
    }
}

/// Counts the writes that began after `from`, and were committed. The last line may be incomplete.
pub fn commits_after(file: &Path, from: Moment) -> usize {
    let file = BufReader::new(File::open(file).expect("a history"));
    let lines = Lines::open(file).expect("a history");
    let zero_us = lines.header().zero_us;
    let later = lines.map_while(Result::ok).filter(|op| zero_us + op.began_ns / 1_000 > from.0);
    later.filter(|op| !op.writes.is_empty() && matches!(op.ending, Ending::At(_))).count()
}

/// The longest gap between consecutive commits, counting only gaps that end after `from`.
fn longest(ends: &mut [u64], from: Moment) -> Duration {
    ends.sort_unstable();
    let gaps = ends.windows(2).filter(|pair| pair[1] > from.0).map(|pair| pair[1] - pair[0]);
    gaps.max().map_or(Duration::ZERO, Duration::from_micros)
}

/// The duration of a continuous fault.
pub fn fault_lasts() -> Duration {
    let seconds = std::env::var("MERIDIAN_FAULT_SECONDS").ok().and_then(|text| text.parse().ok());
    Duration::from_secs(seconds.unwrap_or(2))
}
