//! The commands of the scripts in `groups/` and `anomalies/`.

use crate::script::notation::{Group, Manner, Mode, Txn, Wanted};

#[derive(goldenscript::Command)]
pub enum Command {
    /// Creates groups g1 to g*n*, each led under b1.n1. The time is 100 ms, ± 4 ms.
    Groups {
        n: u32,
        /// The maximum number of locks that one transaction may take by reading.
        #[arg(key)]
        locks_max: Option<usize>,
        /// The maximum number of requests waiting for locks.
        #[arg(key)]
        waiting_max: Option<usize>,
        /// Whether g1 initially holds all keys and ranges can move to other groups.
        #[arg(key)]
        moves: Option<bool>,
        /// Whether portions have records, as from level 8 on.
        #[arg(key)]
        records: Option<bool>,
        /// A prepare record lists at most so many locks.
        #[arg(key)]
        listed_max: Option<usize>,
    },
    /// `copy a..c from=g1 to=g2`: copies all versions, as the first step of a move.
    Copy {
        range: Wanted,
        #[arg(key)]
        from: Group,
        #[arg(key)]
        to: Group,
    },
    /// `read t1 g1 shared=a`: reads these keys and ranges under locks.
    Read {
        txn: Txn,
        group: Group,
        #[arg(key)]
        manner: Option<Manner>,
        #[arg(key, many)]
        requested: Vec<(Mode, Wanted)>,
    },
    /// `stage t1 g1 a portion=0`: locks writes, and stores them if a portion is named.
    Stage {
        txn: Txn,
        group: Group,
        #[arg(pos, many)]
        writes: Vec<String>,
        #[arg(key)]
        portion: Option<u32>,
        #[arg(key)]
        manner: Option<Manner>,
    },
    /// `snapshot g1 a at=104`: reads at a timestamp in milliseconds, without locks. `by=t9` reads
    /// for a read-only transaction; its default timestamp is `now().latest` at its first read.
    Snapshot {
        group: Group,
        spans: Vec<Wanted>,
        #[arg(key)]
        at: Option<u64>,
        #[arg(key)]
        by: Option<Txn>,
    },
    /// `prepare t1 g2 b c=2 coordinator=g1`: prepares writes to these keys. The default value is
    /// the transaction's name. The value `stamp` is replaced by the commit timestamp.
    Prepare {
        txn: Txn,
        group: Group,
        #[arg(pos, many, optional)]
        writes: Vec<String>,
        #[arg(key)]
        coordinator: Group,
        /// The range that the group gives to the group named by `to`.
        #[arg(key)]
        gives: Option<Wanted>,
        #[arg(key)]
        to: Option<Group>,
        /// The range that the group takes. It must have been copied to the group before.
        #[arg(key)]
        takes: Option<Wanted>,
        /// The number of portions that the transaction has staged in the group.
        #[arg(key)]
        portions: Option<u32>,
        #[arg(key, many, optional)]
        values: Vec<(String, String)>,
    },
    /// `commit t1 g1 a=1 with=g2/g3`: asks the coordinator g1 to commit, with a write in g1 and the
    /// participants g2 and g3.
    Commit {
        txn: Txn,
        group: Group,
        #[arg(pos, many, optional)]
        writes: Vec<String>,
        #[arg(key)]
        with: Option<String>,
        /// The upper bound of the commit timestamp, in milliseconds.
        #[arg(key)]
        before: Option<u64>,
        #[arg(key)]
        portions: Option<u32>,
        /// Whether the group may return the commit after a long wait.
        #[arg(key)]
        yields: Option<bool>,
        #[arg(key, many, optional)]
        values: Vec<(String, String)>,
    },
    Rollback(Txn, Group),
    KeepAlive(Txn, Group),
    Resolve(Txn, Group),
    /// Like `resolve`, but aborts a commit that is not proposed yet.
    Cancel(Txn, Group),
    /// `stall t2 g1 true`: sets or removes the mark of a long wait.
    Stall(Txn, Group, bool),
    /// Completes the reads in progress.
    Finish,
    /// Chooses the proposed commands, and applies them as far as commit wait allows.
    Log(Vec<Group>),
    /// Chooses the next proposed command.
    Choose(Group),
    /// Applies the next chosen command, if commit wait allows it.
    Apply(Group),
    /// Discards the proposed commands that are not chosen yet.
    Unlog(Group),
    /// Delivers all pending messages, or the one at this index. Any messages sent in response
    /// become pending.
    Deliver(Option<usize>),
    /// Discards all pending messages, or the one at this index.
    Drop(Option<usize>),
    /// Advances the clock by this many milliseconds, and ticks the managers.
    Pass(u64),
    /// Simulates a leader crash. The follower then becomes the leader under the next ballot.
    Lead {
        group: Group,
        /// Whether the new leader finds the commands that were only proposed.
        #[arg(key)]
        recovers: Option<bool>,
    },
    /// Transfers leadership if all the leader's promises have expired.
    Hand(Group),
    /// Prints the locks of a group, with times in microseconds.
    Locks(Group),
    /// Prints what the transactions have read and written, and whether a serial order explains it.
    Verdict,
}
