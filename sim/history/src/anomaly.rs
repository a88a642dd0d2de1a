//! Anomaly names.

use std::fmt;

/// A way in which a history violates strict serializability. [`Story`](crate::Story) lists the
/// transactions that demonstrate the violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Anomaly {
    /// A read returned a value that was rolled back, that its writer overwrote before committing,
    /// or that no transaction wrote.
    DirtyRead,
    /// Two transactions read the same version of a key and both wrote the key. The second overwrote
    /// a value that it had not seen.
    LostUpdate,
    /// Two transactions (or more in a cycle) wrote different keys. Each read a key before the next
    /// transaction wrote that key, so each based its write on an outdated value.
    WriteSkew,
    /// A read missed a write that had been acknowledged, or seen by another read, before the read
    /// began.
    StaleRead,
    /// A reader saw write B but missed write A, although A came first. Either A was acknowledged
    /// before B began, or the transaction that wrote B had read A.
    CausalReverse,
    /// Two readers saw two independent writes in opposite orders.
    LongFork,
    /// A snapshot's reads match no single point in time, or another read at the same timestamp
    /// returned a different value.
    NonRepeatableSnapshot,
    /// A write was acknowledged, but no later read returned it.
    LostWrite,
    /// A timestamp contradicts the values that were read, or the order of acknowledgements.
    WrongOrder,
    /// Two transactions wrote the same key at the same timestamp.
    TimestampTie,
    /// A list does not contain exactly the appended elements in timestamp order.
    ListOutOfOrder,
}

impl Anomaly {
    /// All anomalies.
    pub const ALL: [Anomaly; 11] = [
        Anomaly::DirtyRead,
        Anomaly::LostUpdate,
        Anomaly::WriteSkew,
        Anomaly::StaleRead,
        Anomaly::CausalReverse,
        Anomaly::LongFork,
        Anomaly::NonRepeatableSnapshot,
        Anomaly::LostWrite,
        Anomaly::WrongOrder,
        Anomaly::TimestampTie,
        Anomaly::ListOutOfOrder,
    ];

    /// Returns the conventional name, for example `lost update`.
    pub fn name(self) -> &'static str {
        match self {
            Anomaly::DirtyRead => "dirty read",
            Anomaly::LostUpdate => "lost update",
            Anomaly::WriteSkew => "write skew",
            Anomaly::StaleRead => "stale read",
            Anomaly::CausalReverse => "causal reverse",
            Anomaly::LongFork => "long fork",
            Anomaly::NonRepeatableSnapshot => "non-repeatable snapshot",
            Anomaly::LostWrite => "lost write",
            Anomaly::WrongOrder => "wrong order of timestamps",
            Anomaly::TimestampTie => "two writes at one timestamp",
            Anomaly::ListOutOfOrder => "list out of order",
        }
    }

    /// Returns the protocol rules that forbid the anomaly.
    pub fn rule(self) -> &'static str {
        match self {
            Anomaly::DirtyRead => "X1/X9",
            Anomaly::LostUpdate | Anomaly::WriteSkew => "X1/X2/X3",
            Anomaly::StaleRead => "X1/R3/R4",
            Anomaly::CausalReverse => "X7/X8",
            Anomaly::LongFork => "R6",
            Anomaly::NonRepeatableSnapshot => "R1/R6",
            Anomaly::LostWrite => "P1",
            Anomaly::WrongOrder => "X7/X8",
            Anomaly::TimestampTie => "L4",
            Anomaly::ListOutOfOrder => "X1",
        }
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
