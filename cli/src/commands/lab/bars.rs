//! Progress bars for experiments. Ctrl-C stops the experiments at their next step.

use command::interrupt;
use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};
use lab::Progress;
use std::io::IsTerminal;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The progress bars for all running experiments.
pub struct Bars {
    all: MultiProgress,
    stopped: Arc<AtomicBool>,
}

/// The progress bar for one experiment.
pub struct Bar {
    bar: ProgressBar,
    stopped: Arc<AtomicBool>,
}

impl Bars {
    /// Creates an empty display. After this call, the first Ctrl-C stops the experiments and the
    /// second terminates the process.
    pub fn new() -> Bars {
        let stopped = Arc::new(AtomicBool::new(false));
        let first = interrupt::ctrl_c();
        let stop_flag = Arc::clone(&stopped);
        std::thread::spawn(move || {
            futures::executor::block_on(first);
            stop_flag.store(true, Ordering::Relaxed);
            futures::executor::block_on(interrupt::ctrl_c());
            std::process::exit(130);
        });
        let all = MultiProgress::new();
        if !std::io::stderr().is_terminal() {
            all.set_draw_target(ProgressDrawTarget::hidden());
        }
        Bars { all, stopped }
    }

    /// Adds a bar for an experiment.
    pub fn bar(&self, name: &str) -> Bar {
        let style =
            ProgressStyle::with_template("{prefix:14} {bar:40} {pos}/{len} steps, {elapsed}");
        let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
        let bar =
            ProgressBar::new(0).with_style(style).with_prefix(name.escape_debug().to_string());
        let bar = self.all.add(bar);
        bar.enable_steady_tick(std::time::Duration::from_millis(250));
        Bar { bar, stopped: Arc::clone(&self.stopped) }
    }

    /// Whether Ctrl-C was pressed.
    pub fn stopped(&self) -> bool {
        self.stopped.load(Ordering::Relaxed)
    }
}

impl Bar {
    /// Removes the bar.
    pub fn end(&self) {
        self.bar.finish_and_clear();
    }
}

impl Progress for Bar {
    fn begin(&self, steps: u64) {
        self.bar.set_length(steps);
    }

    fn step(&self) {
        self.bar.inc(1);
    }

    fn stopped(&self) -> bool {
        self.stopped.load(Ordering::Relaxed)
    }
}
