//! The graph of dependencies between committed transactions, and its cycles of any length.
//!
//! Only a faulty history needs it. Each cycle lies in one strongly connected component, so the
//! search for a transaction that is on none ends at once.

use crate::cycle::Edge;
use crate::table::{NONE, Table, TransactionState};
use crate::versions::Versions;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

/// The most transactions that the search for one cycle visits.
const VISITS_MAX: usize = 10_000;

/// For each row, the rows that must follow it, and why.
type Successors = Vec<Vec<(u32, Edge)>>;

pub(crate) struct Dependencies {
    successors: Successors,
    components: Vec<u32>,
}

impl Dependencies {
    /// Leaves out the transactions whose timestamps are guessed.
    pub fn new(table: &Table, versions: &Versions) -> Dependencies {
        let is_known = |row: u32| {
            row != NONE && table.rows[row as usize].ending == TransactionState::Committed
        };
        let next = |key, time, own| {
            versions.following(key, time).map(|it| it.row).find(|row| *row != own && is_known(*row))
        };
        let mut successors = vec![Vec::new(); table.rows.len()];
        for row in table.all().filter(|row| is_known(*row)) {
            for read in table.reads(row) {
                let author = table.author(read.writer);
                if is_known(author) {
                    successors[author as usize].push((row, Edge::ReadBy(Some(read.key))));
                } else if read.writer != NONE {
                    continue;
                }
                let missed = table.seen(read).and_then(|time| next(read.key, time, row));
                successors[row as usize]
                    .extend(missed.map(|it| (it, Edge::Missed(Some(read.key)))));
            }
            for write in table.writes(row) {
                let later = next(write.key, table.rows[row as usize].time, row);
                successors[row as usize]
                    .extend(later.map(|it| (it, Edge::OverwrittenBy(write.key))));
            }
        }
        Dependencies { components: components(&successors), successors }
    }

    /// The shortest path between two rows of one cycle: each row but the last, and why it precedes
    /// the next.
    pub fn path(&self, from: u32, to: u32) -> Option<Vec<(u32, Edge)>> {
        let is_near = |row: u32| self.components[row as usize] == self.components[to as usize];
        let mut reached_by: BTreeMap<u32, (u32, Edge)> = BTreeMap::new();
        let mut queue = VecDeque::from_iter(is_near(from).then_some(from));
        while !reached_by.contains_key(&to) && reached_by.len() < VISITS_MAX {
            let row = queue.pop_front()?;
            let successors = self.successors[row as usize].iter();
            for &(next, edge) in successors.filter(|(next, _)| *next != from && is_near(*next)) {
                if let Entry::Vacant(entry) = reached_by.entry(next) {
                    entry.insert((row, edge));
                    queue.push_back(next);
                }
            }
        }
        let back = |(row, _): &(u32, Edge)| reached_by.get(row).copied();
        let mut path = Vec::from_iter(std::iter::successors(Some(*reached_by.get(&to)?), back));
        path.reverse();
        Some(path)
    }
}

/// The strongly connected component of each row, by Kosaraju's algorithm.
fn components(successors: &Successors) -> Vec<u32> {
    let mut predecessors = vec![Vec::new(); successors.len()];
    for (row, all) in (0..).zip(successors) {
        all.iter().for_each(|(next, _)| predecessors[*next as usize].push(row));
    }
    let mut components = vec![NONE; successors.len()];
    for root in finishing_order(successors).into_iter().rev() {
        let mut stack = vec![root];
        while let Some(row) = stack.pop() {
            if components[row as usize] == NONE {
                components[row as usize] = root;
                stack.extend(&predecessors[row as usize]);
            }
        }
    }
    components
}

/// The rows in the order in which a depth-first search leaves them.
fn finishing_order(successors: &Successors) -> Vec<u32> {
    let (mut is_seen, mut order) = (vec![false; successors.len()], Vec::new());
    let mut stack = Vec::from_iter((0..successors.len() as u32).map(|row| (row, false)));
    while let Some((row, is_done)) = stack.pop() {
        if is_done {
            order.push(row);
        } else if !std::mem::replace(&mut is_seen[row as usize], true) {
            stack.push((row, true));
            stack.extend(successors[row as usize].iter().map(|(next, _)| (*next, false)));
        }
    }
    order
}
