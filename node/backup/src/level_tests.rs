//! E1: this program can resume a restore started by a program of any published level.

#[path = "../../../tests/levels/samples.rs"]
mod samples;

use crate::restore::Restoring;
use proto::codec;
use samples::Words;

#[test]
fn the_state_of_a_restore_of_level_1_keeps_its_bytes() {
    let mut words = Words::of(&[include_str!("../../../tests/levels/1/words/restore.txt")]);
    words.check::<Restoring>("Restoring");
    words.end();
}

#[test]
fn the_row_of_a_schedule_keeps_its_bytes() {
    let stored = include_str!("../../../tests/levels/6/schedule.json").trim();
    let schedule: proto::schedule::Schedule = serde_json::from_str(stored).unwrap();
    assert_eq!(serde_json::to_string(&schedule).unwrap(), stored);
}
