//! Tests syntax, and the rules of the planner over tables in memory. `docs/internals/testing.md`
//! explains the checks.

mod answers;
mod bounds;
mod conditions;
mod costs;
mod database;
mod folds;
mod host;
#[cfg(feature = "plants")]
mod plants;
mod queries;
mod syntax;
mod values;
mod windows;

use answers::{Case, all_settings, with_batches};
use std::ops::Range;
use std::{env, thread};

/// The seeds of the gate. `RULES_SEEDS=1000..9000` chooses others.
const SEEDS: Range<u64> = 0..400;

fn seeds() -> Range<u64> {
    let Ok(text) = env::var("RULES_SEEDS") else { return SEEDS };
    let (start, end) = text.split_once("..").expect("RULES_SEEDS is a range such as 0..100");
    start.parse().expect("a number")..end.parse().expect("a number")
}

#[test]
fn rules_change_no_answer_and_locks_protect_it() {
    let all = all_settings();
    let mut with_rows = 0;
    for seed in seeds() {
        let mut case = Case::new(seed);
        let answers = all.iter().try_for_each(|(name, answer)| case.check_answer(name, *answer));
        if let Err(failure) = answers.and_then(|()| case.check_locks()) {
            panic!("{failure}");
        }
        case.inform();
        let sized = [1_024, 2].map(|rows| case.check_answer("with statistics", with_batches(rows)));
        if let Err(failure) =
            sized.into_iter().collect::<Result<(), _>>().and_then(|()| case.check_locks())
        {
            panic!("{failure}");
        }
        with_rows += usize::from(!case.expected.is_empty());
    }
    assert!(2 * with_rows >= seeds().count(), "only {with_rows} queries return rows");
}

#[test]
fn folded_rows_give_the_same_answers() {
    let fewer =
        seeds().filter(|seed| folds::check(*seed).unwrap_or_else(|why| panic!("{why}"))).count();
    assert!(4 * fewer >= seeds().count(), "only {fewer} queries receive fewer rows");
}

#[test]
fn windows_agree_with_subqueries() {
    seeds().try_for_each(windows::check).unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn statements_stay_within_their_costs() {
    let check = thread::Builder::new().stack_size(costs::STACK).spawn(|| costs::failures(|_| true));
    let failures = check.unwrap().join().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
