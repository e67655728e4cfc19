//! Shows the progress of a search on standard error, if that is a terminal.
//!
//! A search simulates one random run for each seed, and looks for violated guarantees.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

/// The planned length of a search.
#[derive(Clone, Copy, Debug)]
pub(super) enum Goal {
    /// A number of seeds.
    Seeds(u64),
    /// A duration.
    Time(Duration),
}

/// The progress so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SearchCounts {
    pub(super) seeds: u64,
    pub(super) violations: u64,
    pub(super) simulated_seconds: u64,
}

/// A progress bar.
#[derive(Debug)]
pub(super) struct Progress {
    goal: Goal,
    bar: ProgressBar,
}

impl Progress {
    /// Creates the bar and starts its clock.
    pub(super) fn new(goal: Goal) -> Self {
        let length = match goal {
            Goal::Seeds(all) => all,
            Goal::Time(all) => all.as_secs(),
        };
        let style = ProgressStyle::with_template("[{bar:20}] {eta} left, {wide_msg}");
        let style = style.expect("the template is valid").progress_chars("#-");
        Self { goal, bar: ProgressBar::new(length).with_style(style) }
    }

    /// Returns the time since the start.
    pub(super) fn elapsed(&self) -> Duration {
        self.bar.elapsed()
    }

    /// Moves the bar.
    pub(super) fn show(&self, done: SearchCounts) {
        let SearchCounts { seeds, violations, simulated_seconds } = done;
        let seconds = self.elapsed().as_secs();
        self.bar.set_position(if matches!(self.goal, Goal::Seeds(_)) { seeds } else { seconds });
        let speed = simulated_seconds / seconds.max(1);
        self.bar.set_message(format!(
            "{seeds} seeds, {violations} violations, {speed} simulated seconds a second"
        ));
    }

    /// Hides the bar while `print` writes lines.
    pub(super) fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }

    /// Erases the bar for good.
    pub(super) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}
