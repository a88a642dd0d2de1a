//! Records what a script's transactions read and write. The `verdict` command checks that running
//! the transactions in commit timestamp order explains the results. It also checks that if one
//! transaction began after another ended, it comes later in that order.

use super::notation;
use proto::keys::{Row, Span, Write};
use proto::request::{Found, Outcome, ReadSet};
use proto::{GroupId, Key, KeyRange, Page, TxnId, Version};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use truetime::Timestamp;
use txn::server::ReadJob;

/// The versions that one replica stores.
#[derive(Clone, Debug, Default)]
pub struct Tablet(BTreeMap<Key, BTreeMap<Timestamp, Write>>);

impl Tablet {
    pub fn write(&mut self, write: Write, at: Timestamp) {
        self.0.entry(write.key.clone()).or_default().insert(at, write);
    }

    pub fn drop_range(&mut self, range: &KeyRange) {
        self.0.retain(|key, _| !range.contains(key));
    }

    /// Runs a read at its timestamp. A locking read gets the newest versions.
    pub fn find(&self, job: &ReadJob) -> Found {
        let mut tablet = self.clone();
        for unapplied in &job.unapplied {
            tablet.write(unapplied.write.clone(), unapplied.at);
        }
        match &job.what {
            ReadSet::Keys(keys) => Found::Values(
                keys.iter()
                    .map(|key| tablet.newest(key, job.tag.at))
                    .map(|row| row.map(|row| (row.written, row.value)))
                    .collect(),
            ),
            ReadSet::Range { range, .. } => {
                let span = Span::Range(range.clone());
                let rows = tablet.rows(&span, job.tag.at).into_iter().collect();
                Found::Page(Page { rows, resume: None })
            }
            ReadSet::History { .. } | ReadSet::Cuts { .. } | ReadSet::Size(_) => {
                panic!("scripts read keys and ranges only")
            }
        }
    }

    /// All versions in a range, to be copied to another group.
    pub fn history(&self, range: &KeyRange) -> Vec<Version> {
        let keys = self.0.iter().filter(|(key, _)| range.contains(key));
        let version = |(at, write): (&Timestamp, &Write)| {
            let key = write.key.clone();
            let value = write.value.clone();
            Version { key, at: *at, value }
        };
        keys.flat_map(|(_, versions)| versions.iter().map(version)).collect()
    }

    fn newest(&self, key: &Key, at: Timestamp) -> Option<Row> {
        let (written, write) = self.0.get(key)?.range(..=at).next_back()?;
        let value = write.value.clone()?;
        Some(Row { key: key.clone(), value, written: *written })
    }

    fn rows(&self, span: &Span, at: Timestamp) -> Vec<Row> {
        let keys = self.0.keys().filter(|key| span.overlaps(&Span::Key((*key).clone())));
        keys.filter_map(|key| self.newest(key, at)).collect()
    }
}

/// The rows that a read found.
pub fn rows(read_set: &ReadSet, found: &Found) -> Vec<Row> {
    match (read_set, found) {
        (ReadSet::Keys(keys), Found::Values(values)) => {
            let row = |(key, value): (&Key, &Option<(Timestamp, Key)>)| {
                let (written, value) = value.clone()?;
                Some(Row { key: key.clone(), value, written })
            };
            keys.iter().zip(values).filter_map(row).collect()
        }
        (_, Found::Page(page)) => page.rows.clone().into_iter().collect(),
        _ => Vec::new(),
    }
}

/// Formats rows as `a=1 b=none` or `a..c has a=1 b=2`.
pub fn tell(spans: &[Span], rows: &[Row]) -> String {
    let text = |bytes: &Key| String::from_utf8_lossy(bytes).into_owned();
    let told = spans.iter().map(|span| match span {
        Span::Key(key) => {
            let row = rows.iter().find(|row| row.key == *key);
            format!(
                "{}={}",
                text(key),
                row.map_or("none".into(), |row| notation::value(&row.value))
            )
        }
        Span::Range(_) => {
            let inside = rows.iter().filter(|row| span.overlaps(&Span::Key(row.key.clone())));
            let inside: Vec<String> = inside
                .map(|row| format!("{}={}", text(&row.key), notation::value(&row.value)))
                .collect();
            let inside = if inside.is_empty() { "nothing".into() } else { inside.join(" ") };
            format!("{} has {inside}", notation::spans([span]))
        }
    });
    told.collect::<Vec<_>>().join(" ")
}

/// A read with its result.
#[derive(Clone)]
struct Seen {
    group: GroupId,
    spans: Vec<Span>,
    rows: Vec<Row>,
}

#[derive(Clone, Debug, Default)]
enum Ending {
    #[default]
    Open,
    Committed(Timestamp),
    /// A read-only transaction. `chosen` is true if the script gave the timestamp explicitly.
    Snapshot {
        at: Timestamp,
        chosen: bool,
    },
    Aborted(String),
}

/// The activity of one transaction attempt. Times are logical, taken from a counter that increases
/// with each request and reply in the script.
#[derive(Clone, Default)]
struct Activity {
    began: usize,
    /// The time at which the client got the answer to its commit, or to its last read.
    answered: Option<usize>,
    seen: Vec<Seen>,
    wrote: Vec<(GroupId, Write)>,
    ending: Ending,
}

impl Activity {
    /// Returns the attempt's position in the serial order: its timestamp, and whether it sees the
    /// writes made at that same timestamp.
    fn place(&self) -> Option<(Timestamp, bool)> {
        match self.ending {
            Ending::Committed(at) => Some((at, false)),
            Ending::Snapshot { at, .. } => Some((at, true)),
            Ending::Open | Ending::Aborted(_) => None,
        }
    }
}

/// The recorded transactions; see the [module documentation](self).
#[derive(Clone, Default)]
pub struct Story {
    moment: usize,
    activity: BTreeMap<TxnId, Activity>,
}

impl Story {
    /// Records that a transaction's client sends a request.
    pub fn asks(&mut self, txn: TxnId) {
        self.moment += 1;
        let began = self.moment;
        self.activity.entry(txn).or_insert_with(|| Activity { began, ..Activity::default() });
    }

    /// Returns a read-only transaction's timestamp, which is chosen at its first read and reused
    /// for all later reads.
    pub fn snapshot(
        &mut self,
        txn: TxnId,
        requested: Option<Timestamp>,
        now: Timestamp,
    ) -> Timestamp {
        self.asks(txn);
        let Some(activity) = self.activity.get_mut(&txn) else { return now };
        if let Ending::Snapshot { at, .. } = activity.ending {
            return at;
        }
        let at = requested.unwrap_or(now);
        activity.ending = Ending::Snapshot { at, chosen: requested.is_some() };
        at
    }

    pub fn sees(&mut self, txn: TxnId, group: GroupId, spans: Vec<Span>, rows: Vec<Row>) {
        self.moment += 1;
        let moment = self.moment;
        let Some(activity) = self.activity.get_mut(&txn) else { return };
        activity.seen.push(Seen { group, spans, rows });
        if matches!(activity.ending, Ending::Snapshot { .. }) {
            activity.answered = Some(moment);
        }
    }

    /// Records that a group has applied the outcome, with these writes.
    pub fn ends(&mut self, txn: TxnId, group: GroupId, outcome: Outcome, writes: Vec<Write>) {
        let activity = self.activity.entry(txn).or_default();
        activity.wrote.extend(writes.into_iter().map(|write| (group, write)));
        match outcome {
            Outcome::Committed(at) => activity.ending = Ending::Committed(at),
            Outcome::Aborted => self.loses(txn, "its coordinator said so"),
        }
    }

    /// Records that the client learned of its commit. A transaction that wrote nothing may have no
    /// log entry, in which case it is recorded as a snapshot.
    pub fn hears(&mut self, txn: TxnId, at: Timestamp) {
        self.moment += 1;
        let moment = self.moment;
        let Some(activity) = self.activity.get_mut(&txn) else { return };
        activity.answered.get_or_insert(moment);
        if matches!(activity.ending, Ending::Open) {
            activity.ending = Ending::Snapshot { at, chosen: false };
        }
    }

    /// Records that the client learned of an abort.
    pub fn loses(&mut self, txn: TxnId, why: &str) {
        if let Some(activity) =
            self.activity.get_mut(&txn).filter(|d| matches!(d.ending, Ending::Open))
        {
            activity.ending = Ending::Aborted(why.to_owned());
        }
    }

    /// Describes each transaction and checks that a serial order explains them. Returns an error
    /// that names the first contradiction.
    pub fn verdict(&self, tablets: &BTreeMap<GroupId, &Tablet>) -> Result<String, String> {
        let mut told = String::new();
        for (txn, activity) in &self.activity {
            let _ = writeln!(told, "{txn} {}", describe_activity(activity));
        }
        let mut order: Vec<(TxnId, &Activity, (Timestamp, bool))> = self
            .activity
            .iter()
            .filter_map(|(txn, activity)| Some((*txn, activity, activity.place()?)))
            .collect();
        order.sort_by_key(|(_, _, place)| *place);
        for (txn, activity, (at, visible)) in &order {
            let until = if *visible { *at } else { at.prev() };
            for seen in &activity.seen {
                let truth = tablets.get(&seen.group).map_or_else(Vec::new, |tablet| {
                    let mut rows: Vec<Row> =
                        seen.spans.iter().flat_map(|span| tablet.rows(span, until)).collect();
                    rows.dedup();
                    rows
                });
                if truth != seen.rows {
                    return Err(format!(
                        "{told}happened: {txn} saw {}, but at {} there is {}",
                        tell(&seen.spans, &seen.rows),
                        notation::time(*at),
                        tell(&seen.spans, &truth)
                    ));
                }
            }
        }
        for (place, (later, activity, _)) in order.iter().enumerate() {
            let chosen = matches!(activity.ending, Ending::Snapshot { chosen: true, .. });
            let after = order[place + 1..].iter();
            let mut wrong = after.filter(|(_, other, _)| {
                !chosen && other.answered.is_some_and(|answered| answered < activity.began)
            });
            if let Some((first, ..)) = wrong.next() {
                return Err(format!(
                    "{told}happened: {first} was answered before {later} began, but comes after it"
                ));
            }
        }
        let order: Vec<String> = order.iter().map(|(txn, ..)| txn.to_string()).collect();
        let _ = write!(
            told,
            "prevented: one after the other, {} would have seen the same, and so did their clients",
            order.join(", ")
        );
        Ok(told)
    }
}

fn describe_activity(activity: &Activity) -> String {
    let mut told: Vec<String> = Vec::new();
    let seen = activity.seen.iter().map(|seen| tell(&seen.spans, &seen.rows));
    let seen: Vec<String> = seen.collect();
    if !seen.is_empty() {
        told.push(format!("saw {}", seen.join(", then ")));
    }
    if matches!(activity.ending, Ending::Committed(_)) && !activity.wrote.is_empty() {
        let text = |bytes: &Key| String::from_utf8_lossy(bytes).into_owned();
        let wrote = activity.wrote.iter().map(|(_, write)| {
            let value = write.value.as_ref().map_or("none".into(), notation::value);
            format!("{}={value}", text(&write.key))
        });
        told.push(format!("wrote {}", wrote.collect::<Vec<_>>().join(" ")));
    }
    told.push(match &activity.ending {
        Ending::Open => "has not ended".into(),
        Ending::Committed(at) => format!("committed at {}", notation::time(*at)),
        Ending::Snapshot { at, .. } => format!("read as of {}", notation::time(*at)),
        Ending::Aborted(why) => format!("aborted: {why}"),
    });
    told.join(", ")
}

/// Tests that the verdict detects non-serializable histories.
#[cfg(test)]
mod tests {
    use super::*;

    const G1: GroupId = GroupId(1);
    const G2: GroupId = GroupId(2);

    fn id(client: u64) -> TxnId {
        TxnId { client, seq: 1 }
    }

    fn at(ms: u64) -> Timestamp {
        Timestamp::from_micros(ms * 1_000)
    }

    fn key(name: &'static str) -> Key {
        Key::from_static(name.as_bytes())
    }

    #[derive(Default)]
    struct World {
        story: Story,
        tablets: BTreeMap<GroupId, Tablet>,
    }

    impl World {
        fn sees(
            &mut self,
            txn: u64,
            group: GroupId,
            name: &'static str,
            row: Option<(u64, &'static str)>,
        ) {
            self.story.asks(id(txn));
            let row =
                row.map(|(ms, value)| Row { key: key(name), value: key(value), written: at(ms) });
            self.story.sees(id(txn), group, vec![Span::Key(key(name))], row.into_iter().collect());
        }

        fn commits(
            &mut self,
            txn: u64,
            group: GroupId,
            ms: u64,
            name: &'static str,
            value: &'static str,
        ) {
            self.story.asks(id(txn));
            let write = Write { key: key(name), value: Some(key(value)) };
            self.tablets.entry(group).or_default().write(write.clone(), at(ms));
            self.story.ends(id(txn), group, Outcome::Committed(at(ms)), vec![write]);
        }

        fn verdict(&self) -> Result<String, String> {
            self.story.verdict(&self.tablets.iter().map(|(g, t)| (*g, t)).collect())
        }
    }

    #[test]
    fn a_lost_update_is_told() {
        let mut world = World::default();
        world.commits(1, G1, 10, "a", "1");
        world.sees(2, G1, "a", Some((10, "1")));
        world.sees(3, G1, "a", Some((10, "1")));
        world.commits(2, G1, 20, "a", "2");
        assert!(world.verdict().is_ok());
        world.commits(3, G1, 30, "a", "3");
        let told = world.verdict().expect_err("t3 missed the write of t2");
        assert!(told.ends_with("happened: t3.1 saw a=1, but at 30.000 there is a=2"), "{told}");
    }

    #[test]
    fn write_skew_is_told() {
        let mut world = World::default();
        for txn in [1, 2] {
            world.sees(txn, G1, "a", None);
            world.sees(txn, G2, "b", None);
        }
        world.commits(1, G1, 20, "a", "1");
        assert!(world.verdict().is_ok());
        world.commits(2, G2, 30, "b", "2");
        let told = world.verdict().expect_err("both missed the other's write");
        assert!(told.contains("happened: t2.1 saw a=none"), "{told}");
    }

    #[test]
    fn an_order_against_the_clients_is_told() {
        let mut world = World::default();
        world.commits(1, G1, 30, "a", "1");
        world.story.hears(id(1), at(30));
        world.commits(2, G2, 20, "b", "2");
        let told = world.verdict().expect_err("t2 began later but is ordered earlier");
        assert!(
            told.ends_with("t1.1 was answered before t2.1 began, but comes after it"),
            "{told}"
        );
    }
}
