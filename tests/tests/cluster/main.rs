//! Runs real servers under two workloads and injects faults: killed and paused processes,
//! partitions, slow, failing and full disks, and faulty clocks. Afterwards, `meridian check`
//! examines the recorded transactions and compares the replicas on disk. The results are in
//! `docs/internals/testing.md`.
//!
//! - [`nodes`] starts and stops the servers, and [`control`] sends them requests.
//! - [`work`] runs the workloads, [`figures`] measures the effect of a fault in their histories,
//!   and [`verdict`] checks the result.
//! - [`recipes`] runs the recipes of the operations guide, and [`store`] is a server for [`backups`].
//! - [`functions`], [`import`], [`scans`] and [`zones`] send their own requests instead of running
//!   the workloads. Each remaining file tests one kind of fault.
//!
//! `MERIDIAN_FAULT_SECONDS` sets the duration of continuous faults [default: 2]. Each fault appends
//! one row per workload to the file named by `MERIDIAN_FAULT_TABLE`. When that variable is set,
//! only one cluster runs at a time.
#![allow(missing_docs, reason = "the items are used in this binary only")]

#[path = "../support/mod.rs"]
mod support;

mod control;
mod figures;
mod nodes;
mod store;
mod verdict;
mod work;

mod backups;
mod clocks;
mod crashes;
mod damage;
mod disks;
mod functions;
mod import;
mod keepers;
mod members;
mod namespaces;
mod network;
mod overload;
mod placement;
mod recipes;
mod report;
mod scans;
mod zones;
