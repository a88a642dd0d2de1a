//! What is noted about a clock during a run, and the course that reports draw from it.

use super::clock::Claim;
use crate::poller::Poll;
use crate::scenario::{MS, Role, SECOND, Scenario};
use crate::statistics::highest;
use crate::timeline::Readings;
use truetime::{ClockError, Status};

/// About so many polls of all clocks are kept, and as many again in which a verdict changes.
const POLLS_KEPT: usize = 2_000;

/// A time of the scenario, and what a clock said then.
pub type Look = (i64, Option<Claim>);

/// The readings and the polls of one clock.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    /// The most by which the error has exceeded ε.
    pub worst_miss_ns: u64,
    pub readings: Readings,
    /// When it first had no bound, and why. An eviction replaces another reason.
    pub loss: Option<(i64, ClockError)>,
    /// The same, whatever followed.
    pub first_loss: Option<(i64, ClockError)>,
    /// The readings with the largest error, and with the largest ε.
    peaks: [Look; 2],
    /// An even sample of the polls, and those with other verdicts than the one before.
    pub polls: Vec<Poll>,
    poll_count: usize,
    /// The polls in which the daemon has believed masters without a majority.
    pub spans: usize,
}

impl Notes {
    pub fn read(&mut self, at_ns: i64, claim: Result<Claim, &ClockError>) {
        self.worst_miss_ns = self.worst_miss_ns.max(claim.map_or(0, Claim::miss_ns));
        if at_ns < 0 {
            return;
        }
        self.readings.add(at_ns, claim.ok().map(Claim::ends_ns));
        let sizes = |it: Option<Claim>| it.map(|it| [it.error_ns.unsigned_abs(), it.epsilon_ns]);
        for (which, peak) in self.peaks.iter_mut().enumerate() {
            if sizes(claim.ok()).map(|it| it[which]) > sizes(peak.1).map(|it| it[which]) {
                *peak = (at_ns, claim.ok());
            }
        }
        if let Err(error) = claim
            && self.loss.as_ref().is_none_or(|(_, first)| {
                error.status == Status::Broken && first.status != error.status
            })
        {
            self.loss = Some((at_ns, error.clone()));
            self.first_loss.get_or_insert((at_ns, error.clone()));
        }
    }

    pub fn poll(&mut self, poll: &Poll, scenario: &Scenario, poll_ns: i64) {
        let most = (POLLS_KEPT / scenario.machines.len().min(12)).max(1);
        let stride = 1 + (scenario.duration_ns / poll_ns) as usize / most;
        let verdicts = |poll: &Poll| Vec::from_iter(poll.answers.iter().map(|it| it.1));
        let is_new = || self.polls.last().is_some_and(|last| verdicts(last) != verdicts(poll));
        if self.poll_count.is_multiple_of(stride) || self.polls.len() < 2 * most && is_new() {
            self.polls.push(poll.clone());
        }
        self.poll_count += 1;
        self.spans += usize::from(poll.agreed.is_some() && !poll.has_majority);
    }
}

/// A physical clock over time. Points are seconds and milliseconds; NaN means no bound.
pub struct ClockCourse {
    pub name: String,
    pub region: String,
    /// The clock at regular times.
    pub looks: Vec<Look>,
    /// The distance from true time. Both lines have the regular times, and their peaks.
    pub error: Vec<(f64, f64)>,
    pub epsilon: Vec<(f64, f64)>,
    /// The most by which the error exceeded ε, at any reading.
    pub miss_ms: f64,
    pub notes: Notes,
}

impl ClockCourse {
    pub fn new(scenario: &Scenario, machine: usize, looks: Vec<Look>, notes: Notes) -> ClockCourse {
        let line = |peak: Look, ns: fn(Claim) -> u64| {
            let point = |(at_ns, claim): &Look| {
                let ms = claim.map_or(f64::NAN, |claim| ns(claim) as f64 / MS as f64);
                (*at_ns as f64 / SECOND as f64, ms)
            };
            let mut points = Vec::from_iter(looks.iter().map(point));
            if point(&peak).1 > highest(points.iter().map(|it| it.1)) {
                points.insert(looks.partition_point(|it| it.0 <= peak.0), point(&peak));
            }
            points
        };
        let machine = &scenario.machines[machine];
        ClockCourse {
            name: machine.to_string(),
            region: scenario.network.regions[machine.region].clone(),
            error: line(notes.peaks[0], |claim| claim.error_ns.unsigned_abs()),
            epsilon: line(notes.peaks[1], |claim| claim.epsilon_ns),
            miss_ms: notes.worst_miss_ns as f64 / MS as f64,
            looks,
            notes,
        }
    }

    /// The time masters in their order, if a clock asks them.
    pub fn of_masters(scenario: &Scenario, end_ns: i64) -> Vec<ClockCourse> {
        let course = |(index, _)| {
            let look = |at_ns| (at_ns, super::clock::claim_of_master(scenario, index, at_ns));
            let regular = (0..=super::SAMPLES).map(|step| end_ns * step / super::SAMPLES);
            let mut times = scenario.turning_points();
            times.extend(regular.clone().chain(scenario.peaks(index)));
            let mut notes = Notes::default();
            let no_time = super::clock::no_signal();
            for (at_ns, claim) in times.range(0..=end_ns).copied().map(look) {
                notes.read(at_ns, claim.ok_or(&no_time));
            }
            ClockCourse::new(scenario, index, regular.map(look).collect(), notes)
        };
        let is_asked = scenario.machines.iter().any(|it| it.clock.poll_ns.is_some());
        scenario.all(Role::Master).filter(|_| is_asked).map(course).collect()
    }

    /// Puts the worst clock first.
    pub fn sort(courses: &mut [ClockCourse]) {
        let error = |course: &ClockCourse| highest(course.error.iter().map(|point| point.1));
        courses.sort_by(|a, b| b.miss_ms.total_cmp(&a.miss_ms).then(error(b).total_cmp(&error(a))));
    }

    /// The error that is furthest from zero. It is negative if the clock was behind.
    pub fn signed_error_ms(&self) -> f64 {
        self.notes.peaks[0].1.map_or(f64::NAN, |claim| claim.error_ns as f64 / MS as f64)
    }

    pub fn unbounded_percent(&self) -> f64 {
        100.0 * self.looks.iter().filter(|it| it.1.is_none()).count() as f64
            / self.looks.len() as f64
    }

    /// When it was evicted, and why.
    pub fn eviction(&self) -> Option<&(i64, ClockError)> {
        self.notes.loss.as_ref().filter(|(_, error)| error.status == Status::Broken)
    }
}
