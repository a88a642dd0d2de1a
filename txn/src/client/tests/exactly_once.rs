//! Tests exactly-once commits over a network that drops, duplicates and reorders messages (X9, X11,
//! X12). [`ledger`](super::ledger) states the guarantees and checks them.

use super::ledger::{Tally, judge};
use super::world::World;
use crate::client::commit::KNOWN_FOR;
use crate::client::{ClientClock, TransactionOptions};
use bytes::Bytes;
use proto::Error;
use proto::request::Outcome;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);
/// A delay after the start of a commit, chosen so that the request has been sent but the answer has
/// not arrived.
const HALF_WAY: Duration = Duration::from_micros(300);

/// Returns the number of written versions and the number of recorded outcomes.
fn traces(world: &World) -> (usize, usize) {
    let mut world = world.0.lock();
    let group = world.groups.group(1);
    (group.rows.values().map(|versions| versions.len()).sum(), group.outcomes.len())
}

#[test]
fn commits_happen_exactly_once() {
    let mut all = Tally::default();
    for seed in 0..300 {
        let tally = judge(seed, false).unwrap_or_else(|wrong| panic!("{wrong}"));
        all.committed += tally.committed;
        all.aborted += tally.aborted;
        all.asked += tally.asked;
        all.messages += tally.messages;
    }
    let Tally { committed, aborted, asked, messages } = all;
    assert!(committed > 4_000 && asked > 300, "{committed} committed, {asked} had to be resolved");
    println!("{committed} committed, {aborted} aborted, {asked} resolved, {messages} messages");
}

/// If groups do not keep outcomes (X9), the checks must fail.
#[test]
fn groups_that_forget_outcomes_are_noticed() {
    let noticed = (0..300).find_map(|seed| judge(seed, true).err());
    assert!(noticed.is_some(), "no seed of 300 revealed the fault");
}

/// X9: a group that has forgotten a commit would answer "aborted". So a client must stop asking for
/// the outcome before the group forgets it.
#[test]
fn a_late_question_has_no_wrong_answer() {
    for (asked_after, known) in [(3 * MINUTE, true), (6 * MINUTE, false)] {
        let world = World::new(0, 1, 1);
        let txn = world.client(1).begin().expect("there is time");
        txn.put(world.key(1, 0), Bytes::from_static(b"new"));
        let committing = txn.clone();
        let answer = world.run_for(HALF_WAY, async move { committing.commit().await });
        assert!(answer.is_none(), "the answer was lost");
        world.pass(asked_after);
        if !known {
            world.0.lock().groups.forget_outcomes();
        }
        let outcome = world.run(async move { txn.outcome().await });
        if known {
            assert!(matches!(outcome, Ok(Outcome::Committed(_))), "{outcome:?}");
        } else {
            assert!(matches!(outcome, Err(Error::OutcomeUnknown { .. })), "{outcome:?}");
        }
        assert_eq!(traces(&world), (1, usize::from(known)), "it committed once, for good");
    }
}

/// X9: a client stops resending its commit before the groups forget the outcome.
#[test]
fn a_commit_is_not_repeated_after_its_outcome_is_forgotten() {
    let world = World::new(0, 1, 1);
    let long = TransactionOptions {
        operation_timeout: Some(10 * MINUTE),
        ..TransactionOptions::default()
    };
    let txn = world.client(1).begin_with(long).expect("there is time");
    txn.put(world.key(1, 0), Bytes::from_static(b"new"));
    let network = world.clone();
    let client = world.clone();
    let cut = async move {
        network.sleep(HALF_WAY).await;
        network.sever(1.0);
        network.sleep(6 * MINUTE).await;
        network.0.lock().groups.forget_outcomes();
        network.sever(0.0);
    };
    let answer = client.run(async move { futures::join!(txn.commit(), cut).0 });
    assert!(matches!(answer, Err(Error::OutcomeUnknown { .. })), "{answer:?}");
    world.pass(MINUTE);
    assert_eq!(traces(&world), (1, 0), "it committed once");
}

/// Clients stop asking for an outcome at least a minute before groups forget it.
#[test]
fn outcomes_are_kept_for_longer_than_they_are_asked_for() {
    let kept = Duration::from_millis(crate::server::Config::default().outcome_keep_ms);
    assert!(kept >= KNOWN_FOR + MINUTE, "{kept:?}");
}
