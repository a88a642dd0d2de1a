//! Runs the functions of the examples on simulated servers, under faults.

#[allow(dead_code, reason = "its `main` opens a socket")]
#[path = "../../examples/axum_service.rs"]
mod axum_service;
#[allow(dead_code, reason = "its `main` has real servers")]
#[path = "../../examples/bank.rs"]
mod bank;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Method, Request, StatusCode};
use client::api::*;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tower::ServiceExt;

const SEEDS: u64 = 20;
const FAULTS: FaultRates = FaultRates {
    loss: 0.02,
    crash_every: Duration::from_millis(700),
    cut_every: Duration::from_secs(1),
    leader_move_every: Duration::from_millis(500),
};
/// Spreads the work over several faults.
const PAUSE: Duration = Duration::from_millis(400);

/// Checks the result of each seed, that faults occur, and that a seed repeats its trace.
fn check<T: PartialEq + Debug>(program: impl AsyncFn(Simulator) -> Result<T, Error>, expected: T) {
    let run =
        |seed| Db::builder().groups(2).simulate(seed, |simulator| program(simulator)).unwrap();
    let reports = Vec::from_iter((0..SEEDS).map(run));
    for (seed, report) in reports.iter().enumerate() {
        assert_eq!(report.value().as_ref(), Ok(&expected), "seed {seed}");
        assert_eq!(report.anomalies(), [""; 0], "seed {seed}");
        assert!(report.lost_messages() > 0, "seed {seed}");
    }
    assert!(reports.iter().map(SimulationReport::crashes).sum::<u64>() >= SEEDS);
    assert!(reports.iter().map(SimulationReport::leader_changes).sum::<u64>() >= SEEDS);
    let hashes = BTreeSet::from_iter(reports.iter().map(SimulationReport::trace_hash));
    assert_eq!(hashes.len(), reports.len());
    for seed in [0, 11] {
        assert_eq!(run(seed).trace_hash(), reports[seed as usize].trace_hash(), "seed {seed}");
    }
}

#[test]
fn the_bank_keeps_its_sum_and_counts_each_transfer_once() {
    let program = async |simulator: Simulator| {
        let db = simulator.db();
        bank::open_accounts(&db).await?;
        simulator.begin_faults(FAULTS);
        for _ in 0..3 {
            sleep(PAUSE).await;
            bank::transfer_at_once(&db, 3, 2).await?;
        }
        bank::totals(&simulator.connect().await?).await
    };
    check(program, (18, 500));
}

async fn ask(router: &Router, method: Method, page: &str) -> i64 {
    let request = Request::builder().method(method).uri(format!("/visits/{page}"));
    let response = router.clone().oneshot(request.body(Body::empty()).unwrap());
    let response = timeout(Duration::from_secs(120), response).await.expect("an answer").unwrap();
    let status = response.status();
    let body = to_bytes(response.into_body(), 1_000).await.unwrap();
    let text = str::from_utf8(&body).unwrap();
    assert_eq!(status, StatusCode::OK, "{text}");
    text.trim().parse().unwrap()
}

#[test]
fn two_web_services_count_each_visit_once() {
    let program = async |simulator: Simulator| {
        let first = axum_service::router(simulator.db()).await?;
        let second = axum_service::router(simulator.connect().await?).await?;
        simulator.begin_faults(FAULTS);
        let visits = async |router| {
            let mut counts = Vec::new();
            for _ in 0..4 {
                sleep(PAUSE).await;
                counts.push(ask(router, Method::POST, "home").await);
            }
            counts
        };
        let (counts, others) = futures::join!(visits(&first), visits(&second));
        let mut counts = [counts, others].concat();
        counts.sort_unstable();
        Ok((counts, ask(&first, Method::GET, "home").await, ask(&second, Method::GET, "x").await))
    };
    check(program, (Vec::from_iter(1..=8), 8, 0));
}

#[test]
fn timers_follow_simulated_time() {
    let report = Db::builder().simulate(1, |simulator| async move {
        let db = simulator.db();
        db.exec("CREATE TABLE t (id INT64) PRIMARY KEY (id)").await?;
        db.faults()?.delay_next_commit(Duration::from_secs(3));
        let began = Instant::now();
        let late = timeout(Duration::from_secs(2), db.exec("INSERT INTO t (id) VALUES (1)")).await;
        assert!(late.is_err());
        sleep(Duration::from_secs(5)).await;
        Ok::<_, Error>(began.elapsed().as_millis())
    });
    let report = report.unwrap();
    assert!(matches!(report.value(), Ok(7_000..=7_004)), "{:?}", report.value());
    assert_eq!(report.elapsed().as_secs(), 7);
}

#[test]
fn a_simulation_fails_with_the_one_type_of_error() {
    let code = |builder: DbBuilder| {
        builder.simulate(1, |_| sleep(Duration::from_secs(3))).err().map(|error| error.code())
    };
    assert_eq!(
        code(Db::builder().time_limit(Duration::from_secs(2))),
        Some(Code::DeadlineExceeded)
    );
    assert_eq!(code(Db::builder().clock("n1=sundial")), Some(Code::InvalidArgument));
    assert_eq!(code(Db::builder().replicas(2)), Some(Code::InvalidArgument));
}
