//! Benchmarks the checker on 100,000 transactions from 32 clients over 1,000 keys, both in memory
//! and parsed from the file format.
//!
//! Run it with `cargo bench -p history --bench check`; add `-- NAME` to select benchmarks.

#[path = "../tests/all/support/mod.rs"]
mod support;

use criterion::{Criterion, Throughput};
use history::file::{Header, Lines, write_header, write_operation};
use history::{Checker, Judgement, Operation};
use std::borrow::Borrow;
use std::hint::black_box;

const TRANSACTIONS: usize = 100_000;

fn main() {
    let mut criterion = Criterion::default().configure_from_args().sample_size(10);
    let ops = support::good(1, support::large(TRANSACTIONS));
    let mut text = Vec::new();
    write_header(&mut text, &Header::default()).expect("cannot write to memory");
    ops.iter().for_each(|op| write_operation(&mut text, op).expect("cannot write to memory"));

    let mut benches = criterion.benchmark_group("100000 transactions");
    benches.throughput(Throughput::Elements(TRANSACTIONS as u64));
    benches.bench_function("judged", |bencher| {
        bencher.iter(|| black_box(judge(ops.iter())));
    });
    benches.bench_function("read", |bencher| {
        bencher.iter(|| Lines::open(&text[..]).expect("not a history").map(Result::unwrap).count());
    });
    benches.bench_function("read and judged", |bencher| {
        let lines = || Lines::open(&text[..]).expect("not a history").map(Result::unwrap);
        bencher.iter(|| black_box(judge(lines())));
    });
    benches.finish();
    criterion.final_summary();
}

fn judge(ops: impl Iterator<Item = impl Borrow<Operation>>) -> Judgement {
    let mut checker = Checker::new(0);
    ops.for_each(|op| checker.add(op.borrow()).expect("a transaction occurs twice"));
    let judgement = checker.judge();
    assert_eq!(judgement.culprits().count(), 0, "an anomaly in a correct history");
    judgement
}
