//! Runs scripts, and records each attempt.

use super::cast::{Cast, Process, unexplained};
use super::fronts::{Call, Stop, api, library, port, session};
use super::judge::records::{Attempt, Ending, Mode};
use super::plan::{Front, Script, Task};
use client::{Timestamp, TimestampBound};
use proto::TxnId;
use sim::history::Violation;

const ATTEMPTS_MAX: u32 = 3;
/// No plan has enough conflicts and faults to abort one transaction more often.
const RUNS_MAX: u32 = 40;
/// A new process may abort so many transactions, until it knows its distances.
const WARM_UP: usize = 2;

impl Cast<'_> {
    pub async fn run_script(&self, task: &Task, script: &Script) -> Result<(), Violation> {
        for _ in 0..ATTEMPTS_MAX {
            let process = self.process(task.actor).await?;
            let call = self.call(&process, script);
            let stop = self.attempt(task, &process, &call).await;
            if call.runs.get() > RUNS_MAX {
                let message = format!("{task}\nit has starved for {} attempts", call.runs.get());
                return Err(Violation::new("progress", "X2", message));
            }
            match &stop {
                Some(stop @ Stop::Wrong(_)) => return Err(unexplained(task, stop)),
                None | Some(Stop::Refused(..)) if call.runs.get() <= 1 => {}
                _ => {
                    self.check_setback(task, stop.as_ref().map_or("it was retried", Stop::message))?
                }
            }
            if !matches!(stop, Some(Stop::Aborted(_) | Stop::Unavailable(_))) {
                break;
            }
        }
        Ok(())
    }

    fn call<'s>(&self, process: &Process, script: &'s Script) -> Call<'s> {
        let past = Timestamp::from_micros(self.now_us()).minus(script.age);
        let bound = match script.mode {
            Mode::PastSnapshot => {
                TimestampBound::ReadTimestamp(past.max(Timestamp::from_micros(self.start_us)))
            }
            _ => TimestampBound::Strong,
        };
        Call {
            database: process.database.clone(),
            script,
            bound,
            answers: Default::default(),
            runs: 0.into(),
        }
    }

    /// Runs and records one attempt. Returns what has stopped it.
    async fn attempt(&self, task: &Task, process: &Process, call: &Call<'_>) -> Option<Stop> {
        let Script { front, mode, statements, .. } = call.script.clone();
        // A first attempt would need a clock with a bound.
        let age = proto::request::Age { start: Timestamp::MIN, first: TxnId::default() };
        let next_id = || process.database.client().begin_again(age).id();
        let (began_us, first_id) = (self.now_us(), next_id());
        let work = async {
            match front {
                Front::Session => Box::pin(session::run(call)).await,
                Front::Library => Box::pin(library::run(call)).await,
                Front::Port(manners) => Box::pin(port::run(call, manners)).await,
                Front::Api(style) => Box::pin(api::run(call, &process.gateway, style)).await,
            }
        };
        let (mut result, last_id) = match self.survive(task, process, self.excused(work)).await {
            Some(result) => (result, next_id()),
            None => (Err(Stop::Unknown("it has died".into())), TxnId { seq: u64::MAX, ..first_id }),
        };
        let mut answers = call.answers.take();
        match &result {
            // The commit has refused the statement that it carried.
            Err(Stop::Refused(refusals, _)) if answers.len() < statements.len() => {
                answers.push(Err(refusals))
            }
            Err(Stop::Refused(_, message)) => result = Err(Stop::Wrong(message.clone())),
            _ => {}
        }
        self.trace(format_args!(
            "task of {:?} from {first_id} on: {result:?}, {answers:?}",
            task.actor
        ));
        let ending = match result {
            Ok(ending) => ending,
            Err(Stop::Unknown(_)) => Ending::Unknown,
            Err(_) => Ending::Undone,
        };
        let (description, window) = (task.to_string(), began_us..=self.now_us());
        let asked = match call.bound {
            TimestampBound::ReadTimestamp(at) => Some(at.micros()),
            _ => None,
        };
        let logged = Vec::new();
        let attempt =
            Attempt { description, mode, statements, answers, window, asked, ending, logged };
        self.records.borrow_mut().attempts.push(attempt);
        self.ids.borrow_mut().push(first_id..if mode.is_snapshot() { first_id } else { last_id });
        result.err()
    }

    /// P15: without faults and conflicts, only the first transactions may need a second attempt.
    fn check_setback(&self, task: &Task, reason: &str) -> Result<(), Violation> {
        let is_earlier = |other: &&Task| other.actor == task.actor && other.at < task.at;
        if self.plan.is_calm() && self.plan.tasks.iter().filter(is_earlier).count() >= WARM_UP {
            return Err(Violation::new(
                "progress",
                "P15",
                format!("{task}\nwithout a fault or a conflict: {reason}"),
            ));
        }
        Ok(())
    }

    /// Looks up the commits of each attempt in the logs. Only one actor of a process writes, besides
    /// its sampler.
    pub fn find_commits(&self) {
        let commits = self.universe.with_world(|world| world.commits());
        let samples = proto::root_rows::key(proto::root_rows::SAMPLE, b"");
        let samples = self.database.schema.prefix().key(&samples);
        for (attempt, ids) in self.records.borrow_mut().attempts.iter_mut().zip(self.ids.take()) {
            let writing = commits.range(ids).filter(|(_, (_, writes))| {
                writes.iter().any(|write| !write.key.starts_with(&samples))
            });
            attempt.logged = writing.map(|(_, (at, _))| at.micros()).collect();
        }
    }
}
