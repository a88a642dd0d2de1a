//! # The checkers
//!
//! Each public module is one check of `meridian check`. Its function `run` prints a report, and
//! fails if the check finds a fault.
//!
//! | modules | input | judged by |
//! |---|---|---|
//! | [`replicas`] | the folders of stopped servers | the other replicas of each group |
//! | [`history`], [`certificates`] | files that a benchmark has recorded | the crate `history` |
//! | [`indexes`] | a universe that is in use | the tables of the indexes |
//! | [`database`] | the same | the schema |
//! | [`queries`], [`plans`], [`schemas`], [`statements`], [`values`] | a range of seeds, in a temporary universe | `fuzz` |
//! | [`round_trips`] | the same | the database that was copied |
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

#[macro_use]
extern crate command;

pub mod certificates;
pub mod database;
pub mod history;
pub mod indexes;
pub mod plans;
pub mod postgres;
pub mod queries;
pub mod replicas;
pub mod round_trips;
pub mod schemas;
mod seeds;
pub mod statements;
pub mod values;
