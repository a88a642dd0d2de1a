//! What the root group leader remembers of its operations: key moves and placement decisions.

use placement::Cause;
use proto::{GroupId, KeyRange};
use std::collections::VecDeque;
use std::time::Instant;
use txn::client::MovedRange;

/// Number of decisions that are kept for `meridian admin why`.
const DECISIONS_MAX: usize = 200;

/// A move of keys between groups.
#[derive(Clone, Debug)]
pub(crate) struct KeyMove {
    pub range: KeyRange,
    pub from: GroupId,
    pub to: GroupId,
    pub cause: Cause,
    pub done: MovedRange,
    /// The earliest time for the next attempt, if the previous attempt failed.
    pub retry_at: Option<Instant>,
    /// The handle to cancel the move.
    pub stop: Option<tokio::task::AbortHandle>,
}

/// Key moves in progress, and recent placement decisions.
#[derive(Default)]
pub(crate) struct Operations {
    pub moves: Vec<KeyMove>,
    decisions: VecDeque<(Instant, Option<GroupId>, String)>,
}

impl Operations {
    /// Records a placement decision or its result.
    pub fn record(&mut self, group: Option<GroupId>, message: String) {
        if self.decisions.len() == DECISIONS_MAX {
            self.decisions.pop_front();
        }
        self.decisions.push_back((Instant::now(), group, message));
    }

    /// Describes the key moves into and out of a group, and the recent decisions about it.
    pub fn describe(&self, group: GroupId) -> Vec<String> {
        let moves = self.moves.iter().filter(|of| of.from == group || of.to == group);
        let moves = moves.map(|of| {
            let MovedRange { step, versions, bytes, .. } = of.done;
            let from = of.from;
            let to = of.to;
            let cause = of.cause;
            format!(
                "moving keys from {from} to {to} ({cause:?}): {step:?}, {versions} versions, {bytes} B"
            )
        });
        let decisions =
            self.decisions.iter().rev().filter(|(_, of, _)| of.is_none_or(|of| of == group));
        let decisions = decisions
            .take(8)
            .map(|(at, _, what)| format!("{} s ago: {what}", at.elapsed().as_secs()));
        moves.chain(decisions).collect()
    }

    /// Cancels all moves. Called when this node is no longer the root group leader, because the new
    /// leader could split the same keys differently.
    pub fn stop_moves(&mut self) {
        for key_move in self.moves.drain(..) {
            if let Some(stop) = key_move.stop {
                stop.abort();
            }
        }
    }

    pub fn is_moving(&self, range: &KeyRange) -> bool {
        self.moves.iter().any(|of| of.range.overlaps(range))
    }

    /// Forgets the failed moves whose next attempt is due.
    pub fn remove_due(&mut self) {
        self.moves.retain(|of| of.retry_at.is_none_or(|until| Instant::now() < until));
    }
}
