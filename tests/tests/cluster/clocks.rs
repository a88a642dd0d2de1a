//! Tests with faulty clocks: an error within the bound, a larger error that the server notices, and
//! a larger error that it does not notice. In the last test, `meridian check history` must find a
//! violation.

use crate::figures::{Moment, fault_lasts};
use crate::nodes::{Cluster, Plan};
use crate::support::{meridian, run};
use crate::verdict::{Fault, judge};
use crate::work::Load;
use proto::NodeId;
use proto::control::ControlRequest;
use std::thread::sleep;

const HONEST: &str = "simulated:epsilon=5ms";

fn with_clocks(clocks: [&str; 3]) -> Cluster {
    let mut cluster = Cluster::of(Plan { clock: HONEST, ..Plan::default() });
    for (node, clock) in (1..).zip(clocks) {
        cluster.add(node, None);
        cluster.member(node).clock = clock.to_owned();
    }
    cluster.found();
    cluster
}

#[test]
fn clocks_are_off_within_their_bound() {
    let ahead = "simulated:epsilon=5ms,offset=4900us";
    let behind = "simulated:epsilon=5ms,offset=-4900us";
    let mut cluster = with_clocks([ahead, HONEST, behind]);
    let load = Load::start(&cluster);
    let mut fault = Fault::begins("clocks off inside ε", "±4.9 ms of 5 ms, from the start");
    sleep(fault_lasts());
    fault.is_over();
    judge(&mut cluster, load, &fault);
}

#[test]
fn a_clock_runs_away_and_its_server_leads_nothing() {
    let mut cluster = with_clocks([HONEST; 3]);
    let load = Load::start(&cluster);
    let how = "gains 2 ms a second, looks at itself; then started again";
    let mut fault = Fault::begins("clock beyond ε, noticed", how);
    cluster.tell(2, ControlRequest::Clock("drift=2000".into()));
    cluster.until("n2 has no clock bound, and others lead", |cluster| {
        let led = cluster.leaders();
        let others = led.values().filter(|group| group.node != NodeId(2)).count();
        match cluster.report(2)? {
            report if report.epsilon_us.is_none() && others == 5 => Ok(()),
            report => Err(format!("{others} groups have other leaders: {report:?}")),
        }
    });
    println!("n2 leads no group after {:?}", fault.from.elapsed());
    sleep(fault_lasts());
    cluster.kill(2);
    cluster.run(2);
    fault.is_over();
    judge(&mut cluster, load, &fault);
}

#[test]
fn a_clock_that_nobody_looks_at_is_found_by_the_checker() {
    let mut found = String::new();
    for offset_ms in [60, 120, 240] {
        let cluster = with_clocks([HONEST, "simulated:epsilon=5ms,evict=off", HONEST]);
        // Change the clock only after the workloads have started. With a faulty clock, the tables
        // that they create might not be visible on all servers.
        let load = Load::start(&cluster);
        cluster.tell(2, ControlRequest::Clock(format!("offset={offset_ms}ms")));
        let (from, leaders) = (Moment::now(), cluster.leaders());
        sleep(fault_lasts());
        let (worked, _) = load.end(&cluster);
        let led = leaders.values().filter(|group| group.node == NodeId(2)).count();
        println!("n2 is {offset_ms} ms ahead, and leads {led} of {} groups", leaders.len());
        let figures = worked[0].figures(from, from);
        println!("{} commits, {:?} without any", figures.commits, figures.stall);
        let judged = run(meridian().args(["check", "history"]).arg(&worked[0].history));
        assert_ne!(judged.code, Some(2), "{judged:?}");
        if judged.code == Some(1) {
            found = judged.stdout;
            break;
        }
    }
    assert!(found.contains("VIOLATION of external_consistency"), "{found}");
}
