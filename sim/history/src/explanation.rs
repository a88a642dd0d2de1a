//! Explains an anomaly: the transactions, their times, and the contradiction.

use crate::classify::{Classified, Evidence};
use crate::table::{NONE, Table, TransactionState, Value};
use crate::{Anomaly, Cycle, Kind};
use proto::TxnId;
use std::fmt;
use truetime::Timestamp;

/// The maximum number of list elements shown in an explanation. Longer lists are shortened.
const ELEMENTS_SHOWN_MAX: usize = 8;
/// The largest plausible gap between a timestamp and the start of a story's first transaction, in
/// nanoseconds. If the gap is larger, the two are assumed to come from different clocks.
const FAR_NS: i128 = 3_600_000_000_000;

/// The explanation of an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    /// The anomaly.
    pub anomaly: Anomaly,
    /// A one-sentence summary.
    pub headline: String,
    /// The transactions that show the anomaly, named T1, T2 and so on.
    pub actors: Vec<Actor>,
    /// The explanation of the contradiction.
    pub why: String,
}

/// A transaction in a story.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Actor {
    /// The name in the story, for example `T1`.
    pub name: String,
    /// The transaction id, or `None` for a read that has no id.
    pub txn: Option<TxnId>,
    /// The client that ran the transaction.
    pub client: u32,
    /// The guarantee that the database gave for the transaction.
    pub kind: Kind,
    /// When the transaction began, as recorded in the history.
    pub began_ns: u64,
    /// When the transaction ended, as recorded in the history, or `None` if the client never
    /// learned the outcome.
    pub ended_ns: Option<u64>,
    /// The transaction's timestamp, or `None` if it was rolled back or the timestamp is unknown.
    pub at: Option<Timestamp>,
    /// The transaction's steps, with times in milliseconds since the story's first transaction
    /// began.
    pub did: Vec<String>,
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.anomaly, self.headline)?;
        for actor in &self.actors {
            let mut lead = format!("\n  {} ", actor.name);
            for line in &actor.did {
                write!(f, "{lead}{line}")?;
                lead = "\n     ".into();
            }
        }
        write!(f, "\n  {}", self.why)
    }
}

pub(crate) struct StoryWriter<'t> {
    pub table: &'t Table,
    pub zero_us: u64,
}

/// The transactions and keys that a story mentions, each given by its number in the table.
struct Roles {
    rows: Vec<u32>,
    keys: Vec<u32>,
}

impl StoryWriter<'_> {
    /// Writes the story of an anomaly.
    pub fn write(&self, classified: &Classified) -> Story {
        self.write_with_cycle(classified).0
    }

    /// Writes the story of an anomaly, and its cycle with the same names.
    pub fn write_with_cycle(&self, classified: &Classified) -> (Story, Cycle) {
        let roles = self.roles(&classified.evidence);
        let name = |row: u32| match roles.rows.iter().position(|other| *other == row) {
            Some(index) => format!("T{}", index + 1),
            None => self.id(row),
        };
        let (headline, why) = self.sentences(classified, &name);
        let began = roles.rows.iter().map(|row| self.table.rows[*row as usize].began_ns).min();
        let zero_ns = began.unwrap_or_default();
        let actors = roles.rows.iter().map(|row| self.actor(&name(*row), *row, &roles, zero_ns));
        let story = Story { anomaly: classified.anomaly, headline, actors: actors.collect(), why };
        (story, self.cycle(&classified.evidence, &name))
    }

    /// Returns the story's transactions in name order (T1, T2 and so on), and the relevant keys.
    fn roles(&self, evidence: &Evidence) -> Roles {
        let roles = |rows: Vec<Option<u32>>, keys: Vec<u32>| {
            let mut seen = Vec::new();
            for row in rows.into_iter().flatten().filter(|row| *row != NONE) {
                if !seen.contains(&row) {
                    seen.push(row);
                }
            }
            Roles { rows: seen, keys }
        };
        match *evidence {
            Evidence::Ring(ref steps) => Roles {
                rows: steps.iter().map(|(row, _)| *row).collect(),
                keys: steps.iter().filter_map(|(_, edge)| edge.key()).collect(),
            },
            Evidence::Dirty { reader, writer, key } => {
                roles(vec![Some(self.table.author(writer)), Some(reader)], vec![key])
            }
            Evidence::ReadBeforeBegin { reader, writer, key }
            | Evidence::Future { reader, writer, key } => {
                roles(vec![Some(writer), Some(reader)], vec![key])
            }
            Evidence::Overwrote { first, second, key, .. } => {
                roles(vec![Some(first), Some(second)], vec![key])
            }
            Evidence::ObservedSkew { one, two, reader, key, other_key } => {
                roles(vec![Some(one), Some(two), Some(reader)], vec![key, other_key])
            }
            Evidence::Skew { one, two, three, key, other_key } => {
                let between = three.into_iter().flat_map(|three| self.keys_of(three));
                let keys = [key, other_key].into_iter().chain(between).collect();
                roles(vec![Some(one), Some(two), three], keys)
            }
            Evidence::Fork { reader, older, older_key, newer, newer_key, witness } => {
                let rows = vec![Some(older), Some(newer), Some(reader), witness];
                roles(rows, vec![older_key, newer_key])
            }
            Evidence::Missed { reader, missed, key, witness, .. } => {
                roles(vec![Some(missed), Some(reader), Some(witness)], vec![key])
            }
            Evidence::Late { earlier, later, witness, .. } => {
                let mut keys = self.keys_of(earlier);
                keys.extend(self.keys_of(later));
                roles(vec![Some(earlier), Some(later), witness], keys)
            }
            Evidence::Tie { one, two, key } => roles(vec![Some(one), Some(two)], vec![key]),
            Evidence::List { writer, before, key } => roles(vec![before, Some(writer)], vec![key]),
        }
    }

    /// Returns a few keys that a transaction read or wrote.
    fn keys_of(&self, row: u32) -> Vec<u32> {
        let written = self.table.writes(row).iter().map(|write| write.key);
        written.chain(self.table.reads(row).iter().map(|read| read.key)).take(4).collect()
    }

    pub fn key(&self, key: u32) -> String {
        String::from_utf8_lossy(&self.table.keys[key as usize]).into_owned()
    }

    pub fn id(&self, row: u32) -> String {
        if row == NONE {
            return "a missing transaction".into();
        }
        let row = &self.table.rows[row as usize];
        match self.table.attempts[row.attempt as usize] {
            txn if txn == TxnId::default() => format!("a read of client {}", row.client),
            txn => txn.to_string(),
        }
    }

    pub fn attempt(&self, attempt: u32) -> String {
        match attempt {
            NONE => "a missing transaction".into(),
            attempt => self.table.attempts[attempt as usize].to_string(),
        }
    }

    fn actor(&self, name: &str, number: u32, roles: &Roles, zero_ns: u64) -> Actor {
        let row = &self.table.rows[number as usize];
        let ms = |ns: i128| format!("{:.3} ms", ns as f64 / 1e6);
        let since = |ns: u64| ms(i128::from(ns) - i128::from(zero_ns));
        let micros = row.time.saturating_sub(1);
        let at =
            (row.ending == TransactionState::Committed).then(|| Timestamp::from_micros(micros));
        let at_ns = (i128::from(micros) - i128::from(self.zero_us)) * 1_000;
        let from_begin = at_ns - i128::from(zero_ns);
        let shown = if from_begin.abs() < FAR_NS {
            format!("{} (s{micros})", ms(from_begin))
        } else {
            format!("s{micros}")
        };
        let wrote = !self.table.read_only(number);
        let ending = match row.ending {
            TransactionState::Committed if wrote => format!("committed at {shown}"),
            TransactionState::Committed => format!("reads at {shown}"),
            TransactionState::ReadFrom => "end unknown, but read from".into(),
            TransactionState::Unknown => "end unknown".into(),
            TransactionState::Aborted => "rolled back".into(),
        };
        let kind = match row.kind {
            Kind::ReadWrite => "read-write",
            Kind::Strong => "strong read",
            Kind::Stale => "read of the past",
            Kind::Session => "read of a session",
        };
        let received = match row.ended_ns {
            u64::MAX => "its client never received the end".into(),
            ended_ns => format!("its client received the end at {}", since(ended_ns)),
        };
        let txn = self.table.attempts[row.attempt as usize];
        let id = if txn == TxnId::default() { "a read".into() } else { txn.to_string() };
        let mut did = vec![
            format!("{id} of client {}, {kind}, {ending}", row.client),
            format!("began at {}; {received}", since(row.began_ns)),
        ];
        did.extend(self.accesses(number, roles));
        Actor {
            name: name.into(),
            txn: (txn != TxnId::default()).then_some(txn),
            client: row.client,
            kind: row.kind,
            began_ns: row.began_ns,
            ended_ns: (row.ended_ns != u64::MAX).then_some(row.ended_ns),
            at,
            did,
        }
    }

    /// Describes how a transaction read and wrote the relevant keys.
    fn accesses(&self, number: u32, roles: &Roles) -> Option<String> {
        let matters = |key: &u32| roles.keys.contains(key);
        let mut parts = Vec::new();
        for read in self.table.reads(number).iter().filter(|read| matters(&read.key)) {
            let key = self.key(read.key);
            parts.push(match read.writer {
                NONE => format!("read {key}: no row"),
                writer => {
                    let value = self.value(read.value, &[]);
                    format!("read {key} = {value} by {}", self.attempt(writer))
                }
            });
        }
        for write in self.table.writes(number).iter().filter(|write| matters(&write.key)) {
            let value = self.value(write.value, self.table.list(write));
            parts.push(format!("wrote {} = {value}", self.key(write.key)));
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    fn value(&self, value: Value, list: &[u32]) -> String {
        match value {
            Value::Absent => "nothing".into(),
            Value::Number(number) => number.to_string(),
            Value::List { length, .. } if list.is_empty() => format!("a list of {length}"),
            Value::List { .. } => {
                let cut = list.len().saturating_sub(ELEMENTS_SHOWN_MAX);
                let shown: Vec<String> = list[cut..].iter().map(|a| self.attempt(*a)).collect();
                format!("[{}{}]", if cut > 0 { "… " } else { "" }, shown.join(" "))
            }
        }
    }
}
