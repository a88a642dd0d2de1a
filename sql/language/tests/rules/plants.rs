//! Shows that the checks detect each planted fault of the engine, within the seeds of the gate.

use crate::answers::{Case, UNLOCKED, with_batches};
use crate::{SEEDS, costs, folds, windows};
use engine::Rule;
use proto::plant::{Fault, plant_in_thread};
use std::cell::LazyCell;

fn fault_of(rule: Rule) -> Fault {
    match rule {
        Rule::Pushdown => engine::plants::WRONG_PUSHDOWN,
        Rule::InnerJoin => engine::plants::WRONG_INNER_JOIN,
        Rule::Equivalence => engine::plants::WRONG_EQUIVALENCE,
        Rule::Spans => engine::plants::WRONG_SPANS,
        Rule::IndexUnion => engine::plants::WRONG_INDEX_UNION,
        Rule::Lookup => engine::plants::WRONG_LOOKUP,
        Rule::Hash => engine::plants::WRONG_HASH,
        Rule::Prefetch => engine::plants::WRONG_PREFETCH,
        Rule::JoinOrder => engine::plants::WRONG_JOIN_ORDER,
        Rule::ExistsAsKeys => engine::plants::WRONG_EXISTS_AS_KEYS,
        Rule::InAsLookup => engine::plants::WRONG_IN_AS_LOOKUP,
        Rule::Spool => engine::plants::WRONG_SPOOL,
        Rule::Order => engine::plants::WRONG_ORDER,
        Rule::Extremes => engine::plants::WRONG_EXTREMES,
        Rule::Ranks => engine::plants::WRONG_RANKS,
        Rule::Statistics => engine::plants::WRONG_STATISTICS,
        Rule::Filter => engine::plants::WRONG_FILTER,
        Rule::Fold => proto::plants::ROW_FOLDED_AND_SENT,
        Rule::Parts => engine::plants::WRONG_PARTS,
    }
}

fn with<T>(fault: Fault, check: impl FnOnce() -> T) -> T {
    plant_in_thread(Some(fault));
    let result = check();
    plant_in_thread(None);
    result
}

#[test]
fn the_fault_of_each_rule_is_caught() {
    let mut missed = Rule::ALL.to_vec();
    for seed in SEEDS {
        let plain = Case::new(seed);
        let informed = LazyCell::new(|| {
            let mut case = Case::new(seed);
            case.inform();
            case
        });
        missed.retain(|rule| {
            let case = if *rule == Rule::Statistics { &informed } else { &plain };
            let check = || case.check_answer("planted", with_batches(2));
            let is_caught = with(fault_of(*rule), check).is_err();
            if is_caught {
                assert_eq!(check(), Ok(()), "without the fault");
                println!("{rule:?}: seed {seed}");
            }
            !is_caught
        });
        if missed.is_empty() {
            return;
        }
    }
    panic!("no seed detects the faults of {missed:?}");
}

/// The seed must have the right answer, so that only a later write shows the fault.
#[test]
fn a_span_without_a_lock_is_caught() {
    let is_caught = |seed: &u64| {
        let mut case = Case::new(*seed);
        with(engine::plants::SPAN_UNLOCKED, || case.check_locks())
            .is_err_and(|why| why.contains(UNLOCKED))
    };
    let seed = { SEEDS }.find(is_caught).expect("a seed detects the fault");
    assert_eq!(Case::new(seed).check_locks(), Ok(()), "without the fault");
    println!("seed {seed}");
}

#[test]
fn a_row_that_stays_in_its_frame_is_caught() {
    let is_caught =
        |seed: &u64| with(engine::plants::FRAME_KEEPS_ROW, || windows::check(*seed)).is_err();
    let seed = { SEEDS }.find(is_caught).expect("a seed detects the fault");
    assert_eq!(windows::check(seed), Ok(()), "without the fault");
    println!("seed {seed}");
}

#[test]
fn wrong_folds_are_caught() {
    for fault in [
        proto::plants::ROW_FOLDED_AND_SENT,
        proto::plants::MISSING_CELL_FOLDED,
        proto::plants::CHILD_COUNTED,
    ] {
        let is_caught = |seed: &u64| with(fault, || folds::check(*seed)).is_err();
        let seed = { SEEDS }.find(is_caught).unwrap_or_else(|| panic!("no seed detects {fault:?}"));
        assert!(folds::check(seed).is_ok(), "without {fault:?}");
        println!("{fault:?}: seed {seed}");
    }
}

#[test]
fn a_weak_lock_is_caught() {
    let failures = || costs::failures(|case| case.contains("FOR UPDATE"));
    assert!(!with(engine::plants::KEYS_SHARED, failures).is_empty());
    assert_eq!(failures(), [""; 0], "without the fault");
}
