//! The report of a scenario without a workload: Figure 6 of the paper, for the user's own fleet.

use super::clocks::{self, Span};
use super::scenario::{NAME, blank, cell};
use super::verdicts::time;
use super::{Style, Table};
use crate::Report;
use crate::run::fleet::Fleet;
use crate::scenario::{MS, SECOND, Scenario};
use crate::statistics::{highest, percentile};
use crate::study::{GROWTH_OF_EPSILON, Grade, Verdict};

const QUESTION: &str = "How large is ε in this fleet, and do its clocks keep their bounds?";
pub const FIRST_LOSS: &str = "first loss of a bound";
const PERCENTILES: [f64; 3] = [90.0, 99.0, 99.9];
/// The chart has a step for about so many polls, and at most so many steps.
const POLLS_IN_STEP: usize = 2_000;
const STEPS: (usize, usize) = (10, 96);

pub fn study(scenario: &Scenario, fleet: &Fleet, seed: u64, command: String) -> Report {
    let mut study = blank(NAME, QUESTION, &scenario.title, seed, command);
    let span = Span::of(scenario, &scenario.events);
    let after_polls = percentiles(&mut study, scenario, fleet, &span);
    clocks::add(&mut study, &span, &fleet.clocks, &[]);
    clocks::add_masters(&mut study, &span, &fleet.masters);
    let cost = match study.value("mean ε").zip(study.value("largest ε")) {
        None => "No ε could be measured.".into(),
        Some((mean, most)) => {
            format!(
                "ε has a mean of {} ms, and reaches {} ms.{after_polls}",
                cell(mean, 2),
                cell(most, 2)
            )
        }
    };
    study.verdicts = vec![
        honesty(fleet),
        lifetime(&mut study, fleet),
        Verdict { topic: "Cost", grade: Grade::Neutral, text: cost },
    ];
    let verdicts = study.verdicts.iter().map(|verdict| verdict.text.clone());
    let sentences =
        verdicts.chain(clocks::troubles(&[], &fleet.masters)).chain(clocks::spans(&fleet.clocks));
    let headline = Vec::from_iter(sentences).join(" ");
    study.summarize(headline.clone());
    let with_bound = fleet.clocks.iter().filter(|it| it.unbounded_percent() < 100.0).count();
    let measured = format!("{with_bound} of {}", fleet.clocks.len());
    study.find("clocks that had a bound", measured, "some", with_bound > 0);
    study.exhibits.push(fleet.exhibit.abridged());
    study.exhibits[0].timeline.caption = headline;
    study.notes.extend(scenario.remarks.iter().cloned());
    study.note("No server runs, only its time daemon. The timeline has the worst clocks.");
    study.note(GROWTH_OF_EPSILON);
    study
}

fn honesty(fleet: &Fleet) -> Verdict {
    let (all, most) = (fleet.clocks.len(), highest(fleet.clocks.iter().map(|it| it.miss_ms)));
    let (grade, text) = match fleet.clocks.iter().filter(|clock| clock.miss_ms > 0.0).count() {
        0 => (Grade::Good, "No clock exceeded its bound.".into()),
        wrong => (
            Grade::Bad,
            format!("{wrong} of {all} clocks exceeded their bound, by up to {} ms.", cell(most, 3)),
        ),
    };
    Verdict { topic: "Consistency", grade, text }
}

fn lifetime(study: &mut Report, fleet: &Fleet) -> Verdict {
    let losses =
        fleet.clocks.iter().filter_map(|clock| Some((clock, clock.notes.first_loss.as_ref()?)));
    let (grade, text) = match losses.clone().min_by_key(|(_, (at_ns, _))| *at_ns) {
        None => (Grade::Good, "Each clock had a bound all the time.".into()),
        Some((clock, (at_ns, error))) => {
            study.figure(FIRST_LOSS, "s", *at_ns as f64 / SECOND as f64);
            let (lost, all, at) = (losses.count(), fleet.clocks.len(), time(*at_ns));
            let first = format!("The first was {} at {at}: {}.", clock.name, error.reason);
            (Grade::Bad, format!("{lost} of {all} clocks lost their bound. {first}"))
        }
    };
    Verdict { topic: "Availability", grade, text }
}

/// Draws ε right after the polls, and returns a sentence on it. A clock without a bound counts as
/// the widest.
fn percentiles(study: &mut Report, scenario: &Scenario, fleet: &Fleet, span: &Span) -> String {
    if fleet.polls.is_empty() {
        return String::new();
    }
    let steps = (fleet.polls.len() / POLLS_IN_STEP).clamp(STEPS.0, STEPS.1);
    let step_ns = scenario.duration_ns / steps as i64;
    let mut epsilons = vec![Vec::new(); steps];
    for (at_ns, claim) in &fleet.polls {
        let ms = claim.map_or(f64::INFINITY, |claim| claim.epsilon_ns as f64 / MS as f64);
        epsilons[((at_ns / step_ns) as usize).min(steps - 1)].push(ms);
    }
    let mut chart = span
        .chart("ε right after a poll", "ε")
        .caption("As in Figure 6 of the paper, this leaves out the sawtooth between the polls.");
    let mut table =
        Table::new("ε right after a poll", &["percentile", "whole run (ms)", "worst step (ms)"]);
    let all = epsilons.concat();
    for percent in PERCENTILES {
        let point = |step: usize| {
            let at_s = (step as i64 * step_ns) as f64 / SECOND as f64;
            (at_s, percentile(&epsilons[step.min(steps - 1)], percent))
        };
        let points = Vec::from_iter((0..=steps).map(point));
        let name = format!("{percent}th percentile");
        let whole = study.figure(format!("{name} after a poll"), "ms", percentile(&all, percent));
        table.row(vec![
            format!("{percent}th"),
            cell(whole, 3),
            cell(highest(points.iter().map(|it| it.1)), 3),
        ]);
        chart = chart.series(name, Style::Step, points);
    }
    study.draw(chart);
    study.tabulate(table);
    let usual = study.value("90th percentile after a poll");
    usual
        .map(|ms| format!(" After nine of ten polls, it is at most {} ms.", cell(ms, 2)))
        .unwrap_or_default()
}
