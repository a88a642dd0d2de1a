//! Runs a seed of `meridian check plans`.

use crate::universe::database;
use fuzz::plans::{self, Tally};
use std::ops::Range;

/// The rows of the largest table.
const ROWS: usize = 5_000;

/// The failure of a seed's answers, if there is one.
pub async fn wrong_answer(seed: u64) -> Option<String> {
    let (_groups, main) = database().await;
    plans::answers(main.databases(), seed, &mut Tally::default()).await.err()
}

pub async fn costs(seed: u64, numbers: Range<usize>) -> Tally {
    let ((_groups, main), mut tally) = (database().await, Tally::default());
    let checked = plans::costs(main.databases(), (seed, ROWS), numbers, &mut tally).await;
    checked.map_or_else(|failure| panic!("{failure}"), |()| tally)
}

#[tokio::test]
async fn all_plans_of_a_statement_give_its_answer() {
    wrong_answer(0).await.inspect(|failure| panic!("{failure}"));
}

#[tokio::test]
async fn the_chosen_plans_read_few_rows() {
    let tally = costs(0, 0..6).await;
    assert!(tally.agreed > 0 && tally.is_good(), "{}", tally.examples.join("\n"));
}
