//! The violations that a world's checkers have found, and whether a violation ends the run.
//!
//! A scenario run ends at the first violation, because later violations may just be its
//! consequences. In a world with faulty clocks, violations are expected, so the experiment collects
//! and counts them.

use crate::history::Violation;
use std::collections::BTreeMap;

/// The violations that one checker has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The number of violations.
    pub count: u64,
    /// The first violation.
    pub first: Violation,
    /// The absolute time of the first violation, in nanoseconds.
    pub first_ns: u64,
    /// The absolute time of the last violation, in nanoseconds.
    pub last_ns: u64,
}

/// The violations found so far, and what to do when one occurs.
#[derive(Clone, Debug, Default)]
pub struct Verdicts {
    collecting: bool,
    /// The only checker whose violations are recorded. If `None`, all checkers' violations are
    /// recorded.
    only: Option<&'static str>,
    found: BTreeMap<&'static str, Found>,
}

impl Verdicts {
    /// Starts collecting violations instead of ending the run.
    pub fn collect(&mut self) {
        self.collecting = true;
    }

    /// Restricts recording to the checker named by `only`, to test whether it detects a fault on
    /// its own. `None` records all checkers' violations.
    pub fn listen_to(&mut self, only: Option<&'static str>) {
        self.only = only;
    }

    /// Whether this violation is recorded. False if [`listen_to`](Self::listen_to) has selected
    /// another checker.
    pub fn counts(&self, violation: &Violation) -> bool {
        self.only.is_none_or(|only| only == violation.checker)
    }

    /// Records the result of a check at `absolute_ns`.
    ///
    /// # Errors
    /// The violation, unless violations are collected.
    pub fn take(
        &mut self,
        absolute_ns: u64,
        verdict: Result<(), Violation>,
    ) -> Result<(), Violation> {
        let Err(violation) = verdict else { return Ok(()) };
        if !self.counts(&violation) {
            return Ok(());
        }
        if !self.collecting {
            return Err(violation);
        }
        let found = self.found.entry(violation.checker).or_insert(Found {
            count: 0,
            first: violation,
            first_ns: absolute_ns,
            last_ns: absolute_ns,
        });
        found.count += 1;
        found.last_ns = absolute_ns;
        Ok(())
    }

    /// The collected violations, keyed by checker name.
    pub fn found(&self) -> &BTreeMap<&'static str, Found> {
        &self.found
    }

    /// The number of violations that a checker has found.
    pub fn count(&self, checker: &str) -> u64 {
        self.found.get(checker).map_or(0, |found| found.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ends_at_the_first_or_counts_them_all() {
        let broken = || Err(Violation::new("truetime_contains", "T1", "off"));
        let mut verdicts = Verdicts::default();
        assert!(verdicts.take(5, Ok(())).is_ok());
        assert!(verdicts.take(5, broken()).is_err());
        verdicts.collect();
        assert!(verdicts.take(6, broken()).is_ok() && verdicts.take(9, broken()).is_ok());
        let found = &verdicts.found()["truetime_contains"];
        assert_eq!((found.count, found.first_ns, found.last_ns), (2, 6, 9));
        assert_eq!(verdicts.count("visibility"), 0);
    }
}
