//! The points in a multi-group commit at which a leader can be disturbed.

use std::fmt;

/// A point in a multi-group commit, at the coordinator or at a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(usize)]
pub enum Point {
    /// The commit request has arrived, and no participant has received a prepare request yet.
    BeforePrepares,
    /// Some participants have prepared, and some have not.
    SomePrepared,
    /// All participants have prepared, and the last answer is arriving. The commit has no timestamp
    /// yet.
    AllPrepared,
    /// The commit record has been proposed.
    Proposed,
    /// The commit record has been chosen, but its timestamp has not passed yet.
    CommitWait,
    /// The commit wait is over, but the client does not know the decision yet.
    BeforeAck,
    /// The answer is being sent to the client. No participant knows the decision.
    BeforeNotify,
    /// Some participants know the decision, and some do not.
    SomeNotified,
    /// All participants have acknowledged the decision. The coordinator still keeps the commit
    /// record.
    BeforeCollected,
    /// The prepare request has arrived but has not been logged yet.
    BeforeLogged,
    /// The prepare record has been proposed.
    PrepareProposed,
    /// The participant is prepared. Neither the coordinator nor the client knows this yet.
    BeforeReply,
    /// The participant is prepared, and its answer is being sent. The participant does not know the
    /// decision.
    InDoubt,
    /// The decision is arriving and has not been logged yet.
    OutcomeReceived,
    /// The decision has been chosen but has not taken effect yet.
    BeforeApply,
    /// The decision has taken effect, but the coordinator has not received an acknowledgement yet.
    BeforeAcknowledged,
}

impl Point {
    /// The number of points.
    pub const COUNT: usize = Point::COORDINATOR.len() + Point::PARTICIPANT.len();

    /// The points at a coordinator.
    pub const COORDINATOR: [Point; 9] = [
        Point::BeforePrepares,
        Point::SomePrepared,
        Point::AllPrepared,
        Point::Proposed,
        Point::CommitWait,
        Point::BeforeAck,
        Point::BeforeNotify,
        Point::SomeNotified,
        Point::BeforeCollected,
    ];

    /// The points at a participant.
    pub const PARTICIPANT: [Point; 7] = [
        Point::BeforeLogged,
        Point::PrepareProposed,
        Point::BeforeReply,
        Point::InDoubt,
        Point::OutcomeReceived,
        Point::BeforeApply,
        Point::BeforeAcknowledged,
    ];

    /// The point's name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Point::BeforePrepares => "before a prepare is sent",
            Point::SomePrepared => "after some are prepared",
            Point::AllPrepared => "all prepared, no timestamp",
            Point::Proposed => "commit record proposed",
            Point::CommitWait => "chosen, in commit wait",
            Point::BeforeAck => "after the wait, before the ack",
            Point::BeforeNotify => "after the ack, before notify",
            Point::SomeNotified => "after part of the notifies",
            Point::BeforeCollected => "before the record is collected",
            Point::BeforeLogged => "before prepare is logged",
            Point::PrepareProposed => "prepare proposed",
            Point::BeforeReply => "prepared, before reply",
            Point::InDoubt => "in doubt",
            Point::OutcomeReceived => "outcome received",
            Point::BeforeApply => "outcome logged, before apply",
            Point::BeforeAcknowledged => "applied, before ack",
        }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
