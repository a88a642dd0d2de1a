//! The transactions, messages and clock readings of a run, as tables for other programs.

use crate::Failure;
use crate::run::ClockCourse;
use crate::scenario::{Mix, Named, Scenario};
use crate::timeline::Timeline;
use history::Operation;
use history::file::{Header, write_header, write_operation};
use std::collections::BTreeMap;

const BYTES_MAX: u64 = 1_000_000_000;

/// Takes the records of a run. Its name is empty if it is the only one.
pub type Sink<'s> = dyn Fn(&str, Records) -> Result<(), Failure> + Sync + 's;

/// What `--export` writes for one run.
pub struct Records {
    /// Transactions, messages and clocks.
    pub sheets: [Sheet; 3],
    /// The file that `meridian check history` reads.
    pub history: Vec<u8>,
}

/// A table. Times are true times since the start of the workload.
pub struct Sheet {
    /// The name of its file, without an extension.
    pub name: &'static str,
    /// Each name with an empty field of its type.
    pub columns: Vec<(&'static str, Field)>,
    /// The fields of each row.
    pub rows: Vec<Vec<Field>>,
}

/// A value, or NULL.
#[derive(Clone, Debug, PartialEq)]
pub enum Field {
    /// A whole number.
    Number(Option<i64>),
    /// A text.
    Text(Option<String>),
}

fn number(value: impl Into<Option<i64>>) -> Field {
    Field::Number(value.into())
}

fn text(value: &str) -> Field {
    Field::Text(Some(value.into()))
}

/// `texts` are the columns without numbers.
fn sheet(name: &'static str, columns: &'static str, texts: &str, rows: Vec<Vec<Field>>) -> Sheet {
    let is_text = |name| texts.split(' ').any(|text| text == name);
    let column = |name| (name, if is_text(name) { Field::Text(None) } else { Field::Number(None) });
    Sheet { name, columns: columns.split(' ').map(column).collect(), rows }
}

impl Records {
    pub(crate) fn new(
        timeline: &Timeline,
        clocks: [&[ClockCourse]; 2],
        history: &[Operation],
    ) -> Records {
        let mut file = Vec::new();
        let written = write_header(&mut file, &Header::default())
            .and_then(|()| history.iter().try_for_each(|it| write_operation(&mut file, it)));
        written.expect("lines in memory");
        Records {
            sheets: [transactions(timeline), messages(timeline), readings(clocks)],
            history: file,
        }
    }
}

fn transactions(timeline: &Timeline) -> Sheet {
    let rows = (1..).zip(&timeline.transactions).map(|(id, it)| {
        vec![
            number(id),
            text(&it.name),
            text(&timeline.lanes[it.lane].name),
            text(if it.reads { "read" } else { "write" }),
            number(it.start),
            number(it.end),
            number(it.latency),
            number(it.stamp),
            Field::Text(it.failure.clone()),
            Field::Text(it.anomaly.map(String::from)),
        ]
    });
    let columns = "id name client kind start_us end_us latency_us timestamp_us failure anomaly";
    sheet("transactions", columns, "name client kind failure anomaly", rows.collect())
}

fn messages(timeline: &Timeline) -> Sheet {
    let rows = timeline.messages.iter().map(|&(start, end, transaction, from, to, label)| {
        vec![
            number(start),
            number((start < end).then_some(end)),
            text(&timeline.lanes[from].name),
            text(&timeline.lanes[to].name),
            text(label),
            number(transaction.map(|position| position as i64 + 1)),
        ]
    });
    let columns = "sent_us received_us sender receiver kind transaction_id";
    sheet("messages", columns, "sender receiver kind", rows.collect())
}

/// The readings at regular times, and those that differ from the one before.
fn readings(clocks: [&[ClockCourse]; 2]) -> Sheet {
    let rows = clocks.into_iter().flatten().flat_map(|clock| {
        let regular = clock.looks.iter().map(|(at_ns, claim)| {
            (at_ns / 1_000, claim.map(|claim| claim.ends_ns().map(|ns| ns / 1_000)))
        });
        let all = BTreeMap::from_iter(clock.notes.readings.iter().chain(regular));
        all.into_iter().map(|(at, ends)| {
            let error = ends.map(|[low, high]| low.midpoint(high));
            let epsilon = ends.map(|[low, high]| (high - low) / 2);
            vec![number(at), text(&clock.name), text(&clock.region), number(error), number(epsilon)]
        })
    });
    sheet("clocks", "time_us machine region error_us epsilon_us", "machine region", rows.collect())
}

/// About the most that the records of a run can take, as CSV.
pub(crate) fn bytes(scenario: &Scenario) -> u64 {
    const LINE: u64 = 40;
    let replicas = scenario.groups[0].len() as u64;
    // A round of three clients has four transactions.
    let thirds =
        if matches!(scenario.workload.mix, Mix::Named(Named::CausalReverse)) { 4 } else { 3 };
    let transactions = scenario.rounds() as u64 * thirds / 3;
    let polls = scenario.machines.iter().filter_map(|machine| machine.clock.shortest_poll_ns());
    let readings = 2 * polls.map(|ns| (scenario.duration_ns / ns).unsigned_abs()).sum::<u64>();
    LINE * (transactions * (16 + 4 * replicas) + readings + 500 * scenario.machines.len() as u64)
}

pub(crate) fn check_size(bytes: u64) -> Result<(), Failure> {
    if bytes <= BYTES_MAX {
        return Ok(());
    }
    Err(Failure::Invalid(format!(
        "--export would write about {:.1} GB; the limit is 1 GB\n\
         Hint: shorten `duration`, lengthen `pause` or `poll`, or take fewer values and seeds",
        bytes as f64 / 1e9
    )))
}
