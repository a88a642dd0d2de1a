//! Checks all certificates in a file, and compares them with each other.

use super::file::Entry;
use super::flaw::{Flaw, Objection};
use super::single;
use proto::request::Certificate;
use proto::{Ballot, GroupId, TxnId};
use std::collections::BTreeMap;
use truetime::Timestamp;
use truetime::key::Key;

/// The maximum number of findings that are explained for each kind of flaw. All findings are still
/// counted.
const STORIES_MAX: usize = 1_000;

/// Counts of commits and certificates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Commits that were acknowledged to a client.
    pub commits: usize,
    /// Commits with a certificate.
    pub certificates: usize,
    /// Certificates with a seal.
    pub sealed: usize,
    /// Certificates that are invalid on their own. They are not compared with other certificates.
    pub rejected: usize,
}

/// The fields of a valid certificate that are needed to compare it with others.
#[derive(Clone, Copy, Debug)]
struct Observed {
    line: usize,
    txn: TxnId,
    group: GroupId,
    ballot: Ballot,
    timestamp: Timestamp,
    began_ns: u64,
    acknowledged_ns: u64,
}

/// Verifies certificates; see the [module documentation](super).
#[derive(Debug, Default)]
pub struct Checker {
    key: Option<Key>,
    counts: Counts,
    kept: Vec<Observed>,
    found: BTreeMap<Flaw, (usize, Vec<Objection>)>,
}

impl Checker {
    /// Creates a checker. Seals are verified only if the universe's key is given.
    pub fn new(key: Option<Key>) -> Checker {
        Checker { key, ..Checker::default() }
    }

    /// Adds an entry and checks its certificate. A commit without a certificate is only counted.
    pub fn add(&mut self, line: usize, entry: &Entry) {
        self.counts.commits += 1;
        let Some(certificate) = &entry.certificate else { return };
        self.counts.certificates += 1;
        self.counts.sealed += usize::from(!certificate.seal.is_empty());
        let mut flaws = single::flaws(entry, certificate, self.key.as_ref());
        flaws.extend(single::observation(entry));
        if flaws.is_empty() {
            self.kept.push(Observed::of(line, entry, certificate));
            return;
        }
        self.counts.rejected += 1;
        for (flaw, story) in flaws {
            self.add_objection(flaw, || (vec![line], story));
        }
    }

    /// Compares all certificates with each other.
    pub fn judge(mut self) -> Judgement {
        let mut kept = std::mem::take(&mut self.kept);
        self.two_certificates(&mut kept);
        self.timestamps(&mut kept);
        self.order(&mut kept);
        Judgement { counts: self.counts, with_key: self.key.is_some(), found: self.found }
    }

    /// X9: checks that no transaction has two certificates. A copy of the same certificate counts
    /// as a second certificate.
    fn two_certificates(&mut self, kept: &mut [Observed]) {
        kept.sort_unstable_by_key(|one| (one.txn, one.line));
        for pair in kept.windows(2).filter(|pair| pair[0].txn == pair[1].txn) {
            let [one, two] = [pair[0], pair[1]];
            self.add_objection(Flaw::TwoCertificates, || {
                let story = format!(
                    "{} has two certificates: committed at {} by {}, and at {} by {}",
                    one.txn, one.timestamp, one.group, two.timestamp, two.group
                );
                (vec![one.line, two.line], story)
            });
        }
    }

    /// L3, L4: checks that a group assigns each timestamp only once, and that later ballots assign
    /// higher timestamps.
    fn timestamps(&mut self, kept: &mut [Observed]) {
        kept.sort_unstable_by_key(|one| (one.group, one.timestamp, one.line));
        for pair in kept.windows(2).filter(|pair| pair[0].group == pair[1].group) {
            let [low, high] = [pair[0], pair[1]];
            if low.timestamp == high.timestamp && low.txn != high.txn {
                self.add_objection(Flaw::SharedTimestamp, || {
                    let story = format!(
                        "{} assigned {} to both {} and {}",
                        low.group, low.timestamp, low.txn, high.txn
                    );
                    (vec![low.line, high.line], story)
                });
            } else if low.ballot > high.ballot {
                self.add_objection(Flaw::BallotsCross, || {
                    let story = format!(
                        "{} gave {} to {} under {}, and the higher {} to {} under {}, which is older",
                        low.group,
                        low.timestamp,
                        low.txn,
                        low.ballot,
                        high.timestamp,
                        high.txn,
                        high.ballot
                    );
                    (vec![low.line, high.line], story)
                });
            }
        }
    }

    /// X13: checks that a commit has a higher timestamp than all commits that were acknowledged
    /// before it began. It is compared only with the highest of those timestamps.
    fn order(&mut self, kept: &mut [Observed]) {
        kept.sort_unstable_by_key(|one| (one.acknowledged_ns, one.line));
        let mut begins: Vec<usize> = (0..kept.len()).collect();
        begins.sort_unstable_by_key(|i| (kept[*i].began_ns, *i));
        let mut ended = kept.iter().peekable();
        let mut highest = None::<Observed>;
        for later in begins.into_iter().map(|i| kept[i]) {
            while let Some(one) = ended.next_if(|one| one.acknowledged_ns < later.began_ns) {
                if highest.is_none_or(|highest| highest.timestamp < one.timestamp) {
                    highest = Some(*one);
                }
            }
            let Some(earlier) = highest.filter(|h| h.timestamp >= later.timestamp) else {
                continue;
            };
            self.add_objection(Flaw::WrongOrder, || {
                let ms = (later.began_ns - earlier.acknowledged_ns) as f64 / 1e6;
                let story = format!(
                    "{} was acknowledged {ms:.3} ms before {} began, and committed at {}, which is \
                     not below {}",
                    earlier.txn, later.txn, earlier.timestamp, later.timestamp
                );
                (vec![earlier.line, later.line], story)
            });
        }
    }

    fn add_objection(&mut self, flaw: Flaw, explain: impl FnOnce() -> (Vec<usize>, String)) {
        let (count, objections) = self.found.entry(flaw).or_default();
        *count += 1;
        if objections.len() < STORIES_MAX {
            let (lines, story) = explain();
            objections.push(Objection { flaw, lines, story });
        }
    }
}

impl Observed {
    fn of(line: usize, entry: &Entry, certificate: &Certificate) -> Observed {
        Observed {
            line,
            txn: certificate.txn,
            group: certificate.group,
            ballot: certificate.ballot,
            timestamp: certificate.timestamp,
            began_ns: entry.began_ns,
            acknowledged_ns: entry.acknowledged_ns,
        }
    }
}

/// The result of the checks.
#[derive(Debug)]
pub struct Judgement {
    counts: Counts,
    with_key: bool,
    found: BTreeMap<Flaw, (usize, Vec<Objection>)>,
}

impl Judgement {
    /// Returns the counts of commits and certificates.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Returns whether seals were verified. If not, the certificates could be forged.
    pub fn with_key(&self) -> bool {
        self.with_key
    }

    /// Returns the number of objections for each flaw. Empty if there are none.
    pub fn flaws(&self) -> BTreeMap<Flaw, usize> {
        self.found.iter().map(|(flaw, (count, _))| (*flaw, *count)).collect()
    }

    /// Returns up to `each_max` objections per flaw.
    pub fn objections(&self, each_max: usize) -> impl Iterator<Item = &Objection> {
        self.found.values().flat_map(move |(_, objections)| objections.iter().take(each_max))
    }
}
