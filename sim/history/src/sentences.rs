//! Writes the headline and the explanation of an anomaly.

use crate::classify::{Classified, Evidence, Reason};
use crate::explanation::StoryWriter;
use crate::real_time::timestamp;
use crate::table::{NONE, TransactionState};

/// Maps a transaction's row to its name in a story, which is either a label such as `T1` or its id.
type Name<'n> = &'n dyn Fn(u32) -> String;

impl StoryWriter<'_> {
    /// Returns the headline and the explanation of an anomaly.
    pub fn sentences(&self, classified: &Classified, name: Name<'_>) -> (String, String) {
        let id = |row: u32| self.id(row);
        match classified.evidence {
            Evidence::Dirty { reader, writer, key } => {
                self.describe_dirty(reader, writer, key, name)
            }
            Evidence::ReadBeforeBegin { reader, writer, key } => {
                let r = name(reader);
                let w = name(writer);
                let key = self.key(key);
                (
                    format!("{} read from {}, which had not begun", id(reader), id(writer)),
                    format!("{r} had ended when {w} began, but it saw the write of {w} to {key}."),
                )
            }
            Evidence::Overwrote { first, second, from, key } => {
                let one = name(first);
                let two = name(second);
                let key = self.key(key);
                let from = self.after(from, name);
                (
                    format!(
                        "{} overwrote {key} of {} without having seen it",
                        id(second),
                        id(first)
                    ),
                    format!(
                        "{two} read {key} as it was {from} and then wrote it, but {one} wrote it \
                         in between: the update of {one} is lost."
                    ),
                )
            }
            Evidence::ObservedSkew { one, two, reader, key, other_key } => {
                let ([a, b, c], key, other_key) =
                    ([one, two, reader].map(name), self.key(key), self.key(other_key));
                (
                    format!(
                        "{} saw {} without {}, which must come first",
                        self.id(reader),
                        self.id(one),
                        self.id(two)
                    ),
                    format!(
                        "{b} read {key} before {a} wrote it, so {b} must come first. But {c} saw {a}, and read \
                         {other_key} before {b} wrote it: the read-only anomaly."
                    ),
                )
            }
            Evidence::Skew { .. } => self.describe_skew(classified, name),
            Evidence::Ring(ref steps) => {
                let cycle = self.cycle(&classified.evidence, name);
                let reasons = cycle.edges().map(|(from, _, why)| format!("{from} {why}"));
                (
                    format!(
                        "{} is in a cycle of {} transactions",
                        id(classified.culprit),
                        steps.len()
                    ),
                    format!("{}: no serial order fits.", Vec::from_iter(reasons).join("; ")),
                )
            }
            Evidence::Fork { .. } => self.describe_fork(classified, name),
            Evidence::Missed { .. } => self.describe_missed(classified, name),
            Evidence::Late { .. } => self.describe_late(classified, name),
            Evidence::Future { reader, writer, key } => {
                let r = name(reader);
                let w = name(writer);
                let key = self.key(key);
                (
                    format!(
                        "{} read from {}, which has no lower timestamp",
                        id(reader),
                        id(writer)
                    ),
                    format!(
                        "{r} saw the write of {w} to {key}, so it comes after {w}; by its \
                         timestamp it does not."
                    ),
                )
            }
            Evidence::Tie { one, two, key } => {
                let key = self.key(key);
                (
                    format!("{} and {} wrote {key} at the same timestamp", id(one), id(two)),
                    format!("The value of {key} after that timestamp is undefined."),
                )
            }
            Evidence::List { writer, before, key } => self.describe_list(writer, before, key, name),
        }
    }

    fn after(&self, from: u32, name: Name<'_>) -> String {
        match from {
            NONE => "before its first write".into(),
            from => format!("after {}", name(from)),
        }
    }

    fn describe_dirty(
        &self,
        reader: u32,
        writer: u32,
        key: u32,
        name: Name<'_>,
    ) -> (String, String) {
        let writer_id = self.attempt(writer);
        let key = self.key(key);
        let headline = |description: &str| {
            format!("{} read {key} of {writer_id}, {description}", self.id(reader))
        };
        let author = self.table.author(writer);
        if author == NONE {
            let why = format!("{writer_id} wrote nothing in this history.");
            return (headline("which was never written"), why);
        }
        let reader = name(reader);
        let writer = name(author);
        match self.table.rows[author as usize].ending {
            TransactionState::Aborted => (
                headline("which was rolled back"),
                format!("{writer} was rolled back, but {reader} saw its write to {key}."),
            ),
            _ => (
                headline("which is not the committed value"),
                format!(
                    "The value of {key} that {reader} saw is not the one that {writer} committed: \
                     at no instant was it visible to other transactions."
                ),
            ),
        }
    }

    fn describe_skew(&self, classified: &Classified, name: Name<'_>) -> (String, String) {
        let Evidence::Skew { one, two, three, key, other_key } = classified.evidence else {
            return Default::default();
        };
        let key = self.key(key);
        let other_key = self.key(other_key);
        let id = |row| self.id(row);
        let a = name(one);
        let b = name(two);
        match three {
            None => (
                format!("{} and {} each read a key before the other wrote it", id(one), id(two)),
                format!(
                    "{b} read {key} before {a} wrote it, and {a} read {other_key} before {b} wrote \
                     it: in any serial order, one of them sees the other's write."
                ),
            ),
            Some(three) => {
                let c = name(three);
                (
                    format!(
                        "{}, {} and {} each read a key before the next one wrote it",
                        id(one),
                        id(two),
                        id(three)
                    ),
                    format!(
                        "{b} read {key} before {a} wrote it, {a} read a key before {c} wrote it, \
                         and {c} read {other_key} before {b} wrote it: in any serial order, one of \
                         them sees another's write."
                    ),
                )
            }
        }
    }

    fn describe_fork(&self, classified: &Classified, name: Name<'_>) -> (String, String) {
        let Evidence::Fork { reader, older, older_key, newer, newer_key, witness } =
            classified.evidence
        else {
            return Default::default();
        };
        let old_key = self.key(older_key);
        let new_key = self.key(newer_key);
        let r = name(reader);
        let o = name(older);
        let n = name(newer);
        if older == newer {
            return (
                format!("{} saw only a part of the writes of {}", self.id(reader), self.id(newer)),
                format!("{r} saw the write of {n} to {new_key}, but not its write to {old_key}."),
            );
        }
        let headline = format!(
            "{} saw {} but not {}, which came before",
            self.id(reader),
            self.id(newer),
            self.id(older)
        );
        let first = &self.table.rows[older as usize];
        let second = &self.table.rows[newer as usize];
        let saw = format!("{r} saw {new_key} of {n} but not {old_key} of {o}");
        let why = match witness {
            _ if first.ended_ns < second.began_ns => {
                let ms = (second.began_ns - first.ended_ns) as f64 / 1e6;
                format!("{n} began {ms:.3} ms after {o} had been acknowledged. However, {saw}.")
            }
            _ if self.table.reads(newer).iter().any(|r| self.table.author(r.writer) == older) => {
                format!("{n} had read from {o}. However, {saw}.")
            }
            Some(witness) => {
                format!("{saw}; {} saw the opposite.", name(witness))
            }
            None => format!("{saw}: at no instant was only one of them visible."),
        };
        (headline, why)
    }

    fn describe_missed(&self, classified: &Classified, name: Name<'_>) -> (String, String) {
        let Evidence::Missed { reader, missed, key, witness, why } = classified.evidence else {
            return Default::default();
        };
        let key = self.key(key);
        let r = name(reader);
        let m = name(missed);
        let w = name(witness);
        let missing = &self.table.rows[missed as usize];
        let reading = &self.table.rows[reader as usize];
        let ms = |from: u64, to: u64| to.saturating_sub(from) as f64 / 1e6;
        let headline =
            format!("{} did not see the write of {} to {key}", self.id(reader), self.id(missed));
        let seen = &self.table.rows[witness as usize];
        let message = match (why, witness == missed) {
            (Reason::RealTime, true) => format!(
                "{m} had been acknowledged for {:.3} ms when {r} began, but {r} saw an older \
                 version of {key}",
                ms(missing.ended_ns, reading.began_ns)
            ),
            (Reason::RealTime, false) => format!(
                "{w} had seen {key} of {m}, and had ended {:.3} ms before {r} began, but {r} saw \
                 an older version",
                ms(seen.ended_ns, reading.began_ns)
            ),
            (Reason::Session, true) => format!(
                "{m} is of the same client and had been acknowledged when {r} began, but {r} saw \
                 an older version of {key}"
            ),
            (Reason::Session, false) => format!(
                "{w}, of the same client, had seen {key} of {m} and had ended when {r} began, but \
                 {r} saw an older version"
            ),
            (Reason::Timestamp, true) => {
                format!(
                    "By its timestamp {r} comes after {m}, but it saw an older version of {key}"
                )
            }
            (Reason::Timestamp, false) if seen.time == reading.time => format!(
                "{r} and {w} read {key} at the same timestamp, but only {w} saw the write of {m} \
                 to it"
            ),
            (Reason::Timestamp, false) => format!(
                "By its timestamp {r} comes after {m}, but it saw an older version of {key}; {w} \
                 saw that of {m}"
            ),
        };
        let end = match classified.anomaly {
            crate::Anomaly::LostWrite => format!(" No transaction ever saw the write of {m}."),
            _ => String::new(),
        };
        (headline, format!("{message}.{end}"))
    }

    fn describe_late(&self, classified: &Classified, name: Name<'_>) -> (String, String) {
        let Evidence::Late { earlier, earlier_time, later, witness } = classified.evidence else {
            return Default::default();
        };
        let first = &self.table.rows[earlier as usize];
        let second = &self.table.rows[later as usize];
        let headline = format!(
            "{} ended at {} ns with {}; {} began at {} ns and got {}",
            self.id(earlier),
            first.ended_ns,
            timestamp(earlier_time),
            self.id(later),
            second.began_ns,
            timestamp(second.time)
        );
        let e = name(earlier);
        let l = name(later);
        let ms = second.began_ns.saturating_sub(first.ended_ns) as f64 / 1e6;
        let below = timestamp(earlier_time).since(timestamp(second.time));
        let its = if self.table.read_only(earlier) {
            format!("the newest version that {e} saw")
        } else {
            format!("{e}'s")
        };
        let gap = format!(
            "{l} began {ms:.3} ms after {e} had ended, and its timestamp is {below:?} below {its}"
        );
        let why = match witness {
            Some(witness) => {
                format!("{gap}: {} read between the two, and saw {l} but not {e}.", name(witness))
            }
            None => gap,
        };
        (headline, why)
    }

    fn describe_list(
        &self,
        writer: u32,
        before: Option<u32>,
        key: u32,
        name: Name<'_>,
    ) -> (String, String) {
        let key = self.key(key);
        let w = name(writer);
        let headline = format!(
            "the list that {} wrote to {key} is not the previous one plus itself",
            self.id(writer)
        );
        let why = match before.map(name) {
            Some(b) => format!(
                "By their timestamps {w} appended right after {b}: its list should be that of {b} \
                 with {w} at the end. An element was lost or added twice."
            ),
            None => {
                format!("By its timestamp {w} was the first, so its list should have one element.")
            }
        };
        (headline, why)
    }
}
