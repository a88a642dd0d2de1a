//! Checks with real threads and a real disk. Each must pass, and must fail with its planted fault.

mod cache;
mod rest;
mod steps;
mod storage;

use proto::plant::{Fault, plant_fault};
use std::sync::Mutex;

/// A fault is planted in the whole process, so one check runs at a time.
static TURN: Mutex<()> = Mutex::new(());

fn catches(fault: Fault, check: impl Fn() -> Result<(), String>) {
    let _turn = TURN.lock();
    assert_eq!(check(), Ok(()));
    plant_fault(Some(fault));
    let planted = check();
    plant_fault(None);
    println!("{}: {planted:?}", fault.name());
    assert!(planted.is_err(), "{} is not caught", fault.name());
}
