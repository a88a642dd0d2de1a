//! Shows the progress of schema change jobs, which process stored rows, and handles Ctrl-C.
//!
//! A job runs in the background, so it continues while the user decides whether to cancel it.

use command::output::progress::ProgressDisplay;
use indicatif::HumanCount;
use sql::{JobKind, JobProgress, JobWatcher};
use std::io::{self, IsTerminal};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a statement runs before a progress bar appears.
const SHOWN_AFTER: Duration = Duration::from_secs(1);

/// The progress of one statement's jobs. The statement's task reports it, and the shell displays
/// it.
pub struct JobView {
    began: Instant,
    /// Whether there is a terminal to draw the bar on.
    is_terminal: bool,
    state: Mutex<State>,
}

/// What the shell does with the running statement after Ctrl-C.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Stop the statement. Either it has no job, or this is the second Ctrl-C and its job has
    /// already been left running in the background.
    Stop,
    /// Let the statement finish on its own, which it will do shortly. Its job continues in the
    /// background.
    Leave,
    /// Cancel the job with this id, which makes the statement fail.
    Cancel(String),
}

#[derive(Default)]
struct State {
    bar: Option<Bar>,
    /// The last reported progress of a job.
    job: Option<JobProgress>,
    /// Whether a question is being shown in place of the bar.
    is_asking: bool,
    /// Whether the statement should return without waiting for its job, which continues in the
    /// background.
    leaves: bool,
    /// The job that continues in the background after the statement has returned.
    left: Option<JobProgress>,
}

/// The display for one job.
struct Bar {
    job: String,
    began: Instant,
    /// The number of rows that the job had processed when the bar appeared.
    rows: u64,
    display: ProgressDisplay,
}

impl JobView {
    /// Creates a view for a statement that begins now.
    pub fn new() -> Arc<JobView> {
        let began = Instant::now();
        let is_terminal = io::stderr().is_terminal();
        Arc::new(JobView { began, is_terminal, state: Mutex::default() })
    }

    /// Returns the callback that receives job progress.
    pub fn watcher(self: &Arc<Self>) -> JobWatcher {
        let view = self.clone();
        Arc::new(move |progress| view.on_progress(progress))
    }

    /// Removes the progress bar.
    pub fn end(&self) {
        self.state().bar = None;
    }

    /// Decides what happens to the running statement after Ctrl-C. At a prompt, the user is asked
    /// whether to cancel the job, unless the job deletes rows. Such a job always continues.
    pub fn interrupt(&self, is_prompt: bool) -> Decision {
        let job = {
            let mut state = self.state();
            let Some(job) = state.job.clone().filter(|_| !state.leaves) else {
                return Decision::Stop;
            };
            (state.bar, state.is_asking) = (None, true);
            job
        };
        let is_cancelled = is_prompt && job.kind != JobKind::Clear && wants_to_cancel(&job);
        let mut state = self.state();
        (state.is_asking, state.leaves) = (false, !is_cancelled);
        if is_cancelled { Decision::Cancel(job.id) } else { Decision::Leave }
    }

    /// Returns a message about the job that continues in the background, or `None` if there is no
    /// such job. `continues` says when or where the job continues.
    pub fn left(&self, continues: &str) -> Option<String> {
        let job = self.state().left.clone()?;
        let hint = match job.kind {
            JobKind::Clear => "SHOW JOBS shows the progress".to_owned(),
            _ => format!("SHOW JOBS shows the progress, CANCEL JOB {} cancels it", job.id),
        };
        Some(format!("{}; the work continues {continues}\nHint: {hint}", unfinished(&job)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn on_progress(&self, progress: &JobProgress) -> ControlFlow<()> {
        let mut state = self.state();
        state.job = Some(progress.clone());
        if state.leaves {
            state.left = Some(progress.clone());
            return ControlFlow::Break(());
        }
        let is_long = self.began.elapsed() >= SHOWN_AFTER;
        if is_long && self.is_terminal && !state.is_asking {
            state.show(progress);
        }
        ControlFlow::Continue(())
    }
}

impl State {
    fn show(&mut self, progress: &JobProgress) {
        if self.bar.as_ref().is_none_or(|bar| bar.job != progress.id) {
            self.bar = None; // remove the bar of the previous job
            self.bar = Some(Bar {
                job: progress.id.clone(),
                began: Instant::now(),
                rows: progress.rows,
                display: ProgressDisplay::new(progress.total),
            });
        }
        if let Some(bar) = &self.bar {
            let rate = rate(progress.rows.saturating_sub(bar.rows), bar.began.elapsed());
            bar.display.update(progress.rows, || text(progress, rate));
        }
    }
}

/// Rows per second.
fn rate(rows: u64, took: Duration) -> u64 {
    (rows as f64 / took.as_secs_f64().max(0.1)) as u64
}

/// Describes the progress of a job: `filling ByCity: 12,000 rows, 3,400 per second`.
fn text(progress: &JobProgress, rate: u64) -> String {
    let rows = HumanCount(progress.rows);
    let rate = HumanCount(rate);
    format!("{} {}: {rows} rows, {rate} per second", activity(progress.kind), progress.element)
}

fn activity(kind: JobKind) -> &'static str {
    match kind {
        JobKind::Fill => "filling",
        JobKind::Check => "checking",
        JobKind::Clear => "clearing",
        JobKind::Compute => "computing",
        JobKind::Validate => "checking",
    }
}

/// Asks whether to cancel a job. Ctrl-C, Ctrl-D and an empty line all mean no.
fn wants_to_cancel(job: &JobProgress) -> bool {
    crate::prompt::asks(&format!("{}. Cancel the work?", unfinished(job)))
}

fn unfinished(job: &JobProgress) -> String {
    let name = &job.element;
    let rows = super::plural(HumanCount(job.rows), "row");
    match job.kind {
        JobKind::Fill => format!("index `{name}` is still being filled ({rows} so far)"),
        JobKind::Check => format!("column `{name}` is still being checked ({rows} so far)"),
        JobKind::Clear => {
            format!(
                "the rows of `{name}` are still being deleted ({} so far)",
                HumanCount(job.rows)
            )
        }
        JobKind::Compute => {
            format!("the values of `{name}` are still being computed ({rows} so far)")
        }
        JobKind::Validate => {
            format!("constraint `{name}` is still being checked ({rows} so far)")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn progress(kind: JobKind) -> JobProgress {
        JobProgress {
            id: "fill_7".into(),
            kind,
            element: "ByCity".into(),
            rows: 12_000,
            total: None,
        }
    }

    #[test]
    fn the_text_has_rows_and_rate() {
        let progress = progress(JobKind::Fill);
        let rate = rate(progress.rows, Duration::from_secs(4));
        assert_eq!(text(&progress, rate), "filling ByCity: 12,000 rows, 3,000 per second");
    }

    #[test]
    fn a_bar_needs_a_terminal_and_a_second() {
        for (is_terminal, seconds, is_shown) in
            [(true, 2, true), (true, 0, false), (false, 2, false)]
        {
            let began = Instant::now() - Duration::from_secs(seconds);
            let view = JobView { began, is_terminal, state: Mutex::default() };
            assert_eq!(view.on_progress(&progress(JobKind::Check)), ControlFlow::Continue(()));
            assert_eq!(view.state().bar.is_some(), is_shown, "{is_terminal} {seconds}");
        }
    }

    #[test]
    fn a_script_leaves_its_work_to_the_background() {
        let view = JobView::new();
        assert_eq!(view.interrupt(false), Decision::Stop, "nothing is to be left");
        assert_eq!(view.on_progress(&progress(JobKind::Fill)), ControlFlow::Continue(()));
        assert_eq!(view.interrupt(false), Decision::Leave);
        assert_eq!(view.left("later"), None, "the statement has not ended");
        assert_eq!(view.interrupt(false), Decision::Stop, "the next Ctrl-C stops it");
        assert_eq!(view.on_progress(&progress(JobKind::Fill)), ControlFlow::Break(()));
        let left = view.left("later").expect("it has left");
        assert_eq!(
            left,
            "index `ByCity` is still being filled (12,000 rows so far); the work continues later\n\
             Hint: SHOW JOBS shows the progress, CANCEL JOB fill_7 cancels it"
        );
    }
}
