//! The cycle of an anomaly. Each transaction must precede the next one, so no serial order exists.

use crate::classify::{Evidence, Reason};
use crate::explanation::StoryWriter;
use crate::table::NONE;
use std::fmt;

/// The transactions of a [`Story`](crate::Story) as a cycle. `Display` draws it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cycle {
    /// Each transaction's short name, and why it precedes the next. The last precedes the first.
    steps: Vec<(String, String)>,
}

impl Cycle {
    /// Returns each edge as the earlier transaction, the later one, and the reason for this order.
    pub fn edges(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        let next = self.steps.iter().cycle().skip(1);
        self.steps.iter().zip(next).map(|((from, why), (to, _))| (&**from, &**to, &**why))
    }
}

impl fmt::Display for Cycle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (name, why)) in self.steps.iter().enumerate() {
            let lead = if index == 0 { "  ┌─► " } else { "  │   ▼\n  │   " };
            writeln!(f, "{lead}{name}\n  │   │ {why}")?;
        }
        f.write_str("  └───┘")
    }
}

/// Why one transaction precedes the next. A number is a key in the table.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Edge {
    /// The next one read its write.
    ReadBy(Option<u32>),
    /// It read a version that the next one replaced.
    Missed(Option<u32>),
    OverwrittenBy(u32),
    EndedBefore,
    Timestamp,
    /// It read a value that the next one did not commit.
    Uncommitted(u32),
    /// Its list does not continue the list of the next one.
    NotAppended(u32),
}

impl Edge {
    pub fn key(self) -> Option<u32> {
        match self {
            Edge::ReadBy(key) | Edge::Missed(key) => key,
            Edge::OverwrittenBy(key) | Edge::Uncommitted(key) | Edge::NotAppended(key) => Some(key),
            Edge::EndedBefore | Edge::Timestamp => None,
        }
    }
}

impl StoryWriter<'_> {
    /// Returns the cycle that the evidence proves. `name` gives the short name of a row.
    pub fn cycle(&self, evidence: &Evidence, name: &dyn Fn(u32) -> String) -> Cycle {
        let steps = self.steps(evidence);
        let name = |row| if row == NONE { "T?".to_owned() } else { name(row) };
        let next = steps.iter().cycle().skip(1);
        let steps = steps.iter().zip(next);
        let steps = steps.map(|((row, edge), (to, _))| (name(*row), self.why(*edge, &name(*to))));
        Cycle { steps: steps.collect() }
    }

    fn steps(&self, evidence: &Evidence) -> Vec<(u32, Edge)> {
        use Edge::{EndedBefore, Missed, ReadBy, Timestamp};
        match *evidence {
            Evidence::Ring(ref steps) => steps.clone(),
            Evidence::Dirty { reader, writer, key } => {
                vec![
                    (self.table.author(writer), ReadBy(Some(key))),
                    (reader, Edge::Uncommitted(key)),
                ]
            }
            Evidence::ReadBeforeBegin { reader, writer, key } => {
                vec![(writer, ReadBy(Some(key))), (reader, EndedBefore)]
            }
            Evidence::Future { reader, writer, key } => {
                vec![(writer, ReadBy(Some(key))), (reader, Timestamp)]
            }
            Evidence::Overwrote { first, second, key, .. } => {
                vec![(first, Edge::OverwrittenBy(key)), (second, Missed(Some(key)))]
            }
            Evidence::Skew { one, two, three: None, key, other_key } => {
                vec![(one, Missed(Some(other_key))), (two, Missed(Some(key)))]
            }
            Evidence::Skew { one, two, three: Some(three), key, other_key } => {
                vec![
                    (one, Missed(None)),
                    (three, Missed(Some(other_key))),
                    (two, Missed(Some(key))),
                ]
            }
            Evidence::ObservedSkew { one, two, reader, key, other_key } => vec![
                (one, ReadBy(None)),
                (reader, Missed(Some(other_key))),
                (two, Missed(Some(key))),
            ],
            Evidence::Fork { reader, older, older_key, newer, newer_key, witness } => {
                let mut steps =
                    self.older_to_newer((older, older_key), (newer, newer_key), witness);
                steps.extend([(newer, ReadBy(Some(newer_key))), (reader, Missed(Some(older_key)))]);
                steps
            }
            Evidence::Missed { reader, missed, key, why: Reason::Timestamp, .. } => {
                vec![(missed, Timestamp), (reader, Missed(Some(key)))]
            }
            Evidence::Missed { reader, missed, key, witness, .. } => {
                let seen = (witness != missed).then_some((missed, ReadBy(Some(key))));
                seen.into_iter()
                    .chain([(witness, EndedBefore), (reader, Missed(Some(key)))])
                    .collect()
            }
            Evidence::Late { earlier, later, witness: None, .. } => {
                vec![(earlier, EndedBefore), (later, Timestamp)]
            }
            Evidence::Late { earlier, later, witness: Some(witness), .. } => {
                vec![(earlier, EndedBefore), (later, ReadBy(None)), (witness, Missed(None))]
            }
            Evidence::Tie { one, two, .. } => vec![(one, Timestamp), (two, Timestamp)],
            Evidence::List { writer, before, key } => {
                vec![(before.unwrap_or(NONE), Timestamp), (writer, Edge::NotAppended(key))]
            }
        }
    }

    /// The strongest evidence that one write of a fork precedes the other.
    fn older_to_newer(
        &self,
        (older, older_key): (u32, u32),
        (newer, newer_key): (u32, u32),
        witness: Option<u32>,
    ) -> Vec<(u32, Edge)> {
        let table = self.table;
        if older == newer {
            return Vec::new();
        }
        if table.rows[older as usize].ended_ns < table.rows[newer as usize].began_ns {
            return vec![(older, Edge::EndedBefore)];
        }
        let read = table.reads(newer).iter().find(|read| table.author(read.writer) == older);
        match (read, witness) {
            (Some(read), _) => vec![(older, Edge::ReadBy(Some(read.key)))],
            (None, Some(witness)) => {
                vec![
                    (older, Edge::ReadBy(Some(older_key))),
                    (witness, Edge::Missed(Some(newer_key))),
                ]
            }
            (None, None) => vec![(older, Edge::Timestamp)],
        }
    }

    fn why(&self, edge: Edge, next: &str) -> String {
        match edge {
            Edge::ReadBy(Some(key)) => format!("wrote {}, which {next} read", self.key(key)),
            Edge::ReadBy(None) => format!("wrote a row that {next} read"),
            Edge::Missed(Some(key)) => format!("missed the write of {next} to {}", self.key(key)),
            Edge::Missed(None) => format!("missed a write of {next}"),
            Edge::OverwrittenBy(key) => format!("wrote {}, which {next} overwrote", self.key(key)),
            Edge::EndedBefore => format!("ended before {next} began"),
            Edge::Timestamp => format!("has a timestamp at or below that of {next}"),
            Edge::Uncommitted(key) => {
                format!("read a value of {} that {next} did not commit", self.key(key))
            }
            Edge::NotAppended(key) => format!("did not append to {} of {next}", self.key(key)),
        }
    }
}
