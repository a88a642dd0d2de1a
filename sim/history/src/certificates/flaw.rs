//! The kinds of certificate flaws.

use std::fmt;

/// A flaw in one certificate, or a contradiction between two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Flaw {
    /// The seal does not match the key and the content, so the certificate was changed or forged.
    ForgedSeal,
    /// The seal is missing, although the checker has the key.
    NoSeal,
    /// The transaction or timestamp in the certificate differs from what the client received with
    /// the acknowledgement.
    NotItsReceipt,
    /// The transaction was acknowledged before it began.
    EndedBeforeBegun,
    /// A participant's prepare timestamp is above the commit timestamp (X7).
    BelowPrepare,
    /// The commit timestamp may already have been in the past when the commit request arrived (X7).
    NotAboveArrival,
    /// The commit wait ended before the commit timestamp had certainly passed (X8).
    WaitCutShort,
    /// The coordinator's clock went backwards (T1).
    ClockWentBack,
    /// The clock had no bound, or its provider is unknown (T5, T6).
    NoBound,
    /// The clock readings come from a node other than the group's leader (T6).
    AnothersClock,
    /// A group prepared twice, or the coordinator prepared too (X6).
    OddParticipants,
    /// The durations in the certificate contradict each other or the clock intervals.
    OddTiming,
    /// Two transactions in the same group have the same timestamp (L4).
    SharedTimestamp,
    /// One transaction has two certificates (X9).
    TwoCertificates,
    /// A group assigned a lower timestamp under a later ballot (L3, L4).
    BallotsCross,
    /// A commit was acknowledged before another began, but its timestamp is not lower (X7, X8).
    WrongOrder,
}

impl Flaw {
    /// Returns the flaw's name.
    pub fn name(self) -> &'static str {
        match self {
            Flaw::ForgedSeal => "forged seal",
            Flaw::NoSeal => "no seal",
            Flaw::NotItsReceipt => "not its receipt",
            Flaw::EndedBeforeBegun => "ended before begun",
            Flaw::BelowPrepare => "below a prepare",
            Flaw::NotAboveArrival => "not above its arrival",
            Flaw::WaitCutShort => "commit wait cut short",
            Flaw::ClockWentBack => "clock went back",
            Flaw::NoBound => "clock without a bound",
            Flaw::AnothersClock => "another node's clock",
            Flaw::OddParticipants => "odd participants",
            Flaw::OddTiming => "odd timing",
            Flaw::SharedTimestamp => "shared timestamp",
            Flaw::TwoCertificates => "two certificates",
            Flaw::BallotsCross => "ballots cross",
            Flaw::WrongOrder => "wrong order",
        }
    }

    /// Returns the rule that the flaw violates.
    pub fn rule(self) -> &'static str {
        match self {
            Flaw::ForgedSeal | Flaw::NoSeal | Flaw::NotItsReceipt | Flaw::OddTiming => "X13",
            Flaw::EndedBeforeBegun | Flaw::ClockWentBack => "T1",
            Flaw::BelowPrepare | Flaw::NotAboveArrival => "X7",
            Flaw::WaitCutShort => "X8",
            Flaw::NoBound => "T5/T6",
            Flaw::AnothersClock => "T6",
            Flaw::OddParticipants => "X6",
            Flaw::SharedTimestamp => "L4",
            Flaw::TwoCertificates => "X9",
            Flaw::BallotsCross => "L3/L4",
            Flaw::WrongOrder => "X7/X8",
        }
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// A flaw with the entries that show it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Objection {
    /// The flaw.
    pub flaw: Flaw,
    /// The one or two lines of the file that show the flaw.
    pub lines: Vec<usize>,
    /// The explanation.
    pub story: String,
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.lines.iter().map(usize::to_string).collect();
        let noun = if lines.len() == 1 { "line" } else { "lines" };
        let Objection { flaw, story, .. } = self;
        write!(f, "{flaw} ({}), {noun} {}: {story}", flaw.rule(), lines.join(" and "))
    }
}
