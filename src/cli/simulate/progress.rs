//! Reports the progress of a search on standard error: as a bar on a terminal, and as occasional
//! lines elsewhere.
//!
//! A search simulates one random run for each seed, and looks for violated guarantees.

use std::io::{IsTerminal as _, Write as _};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Minimum time between two progress updates of a search on a terminal.
const FRAME: Duration = Duration::from_millis(100);
/// Minimum time between two progress lines of a search in a file or pipe.
const LINE: Duration = Duration::from_secs(15);
/// Width of the progress bar of a search, in characters.
const WIDTH: usize = 30;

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

/// A rate-limited progress display.
#[derive(Debug)]
pub(super) struct Progress {
    goal: Goal,
    began: Instant,
    terminal: bool,
    last: Mutex<Instant>,
}

impl Progress {
    /// Creates the display and starts its clock.
    pub(super) fn new(goal: Goal) -> Self {
        let began = Instant::now();
        let terminal = std::io::stderr().is_terminal();
        Self { goal, began, terminal, last: Mutex::new(began) }
    }

    /// Returns the time since the start.
    pub(super) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Prints the progress, unless the last update was too recent.
    pub(super) fn show(&self, done: SearchCounts) {
        self.show_text(|| line(self.goal, done, self.elapsed()));
    }

    /// Like `tell`, with custom text.
    pub(super) fn show_text(&self, words: impl FnOnce() -> String) {
        let Ok(mut last) = self.last.try_lock() else { return };
        if last.elapsed() < if self.terminal { FRAME } else { LINE } {
            return;
        }
        *last = Instant::now();
        let text = words();
        // A closed standard error does not affect the search.
        let _ = if self.terminal {
            write!(std::io::stderr(), "\r\x1b[K{text}")
        } else {
            writeln!(std::io::stderr(), "{text}")
        };
    }

    /// Erases the bar, so that other lines can be printed.
    pub(super) fn clear(&self) {
        if self.terminal {
            let _ = write!(std::io::stderr(), "\r\x1b[K");
        }
    }
}

fn line(goal: Goal, done: SearchCounts, elapsed: Duration) -> String {
    let seconds = elapsed.as_secs_f64().max(0.001);
    let share = match goal {
        Goal::Seeds(all) => done.seeds as f64 / all.max(1) as f64,
        Goal::Time(all) => seconds / all.as_secs_f64().max(0.001),
    }
    .clamp(0.0, 1.0);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to WIDTH")]
    let full = (share * WIDTH as f64) as usize;
    let bar = "#".repeat(full) + &"-".repeat(WIDTH - full);
    let of = match goal {
        Goal::Seeds(all) => format!("{} of {all} seeds", done.seeds),
        Goal::Time(all) => format!("{} seeds, {seconds:.0} of {} s", done.seeds, all.as_secs()),
    };
    let left = match goal {
        Goal::Seeds(_) if share > 0.0 => format!(", {:.0} s left", seconds / share - seconds),
        Goal::Seeds(_) | Goal::Time(_) => String::new(),
    };
    format!(
        "[{bar}] {of}, {:.0} simulated seconds a second, {} violations{left}",
        done.simulated_seconds as f64 / seconds,
        done.violations
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_bar_fills_and_shows_the_time_left() {
        let done = SearchCounts { seeds: 50, violations: 1, simulated_seconds: 3_000 };
        let text = line(Goal::Seeds(100), done, Duration::from_secs(2));
        assert_eq!(
            text,
            format!(
                "[{}{}] 50 of 100 seeds, 1500 simulated seconds a second, 1 violations, 2 s left",
                "#".repeat(15),
                "-".repeat(15)
            )
        );
        let text = line(Goal::Time(Duration::from_secs(4)), done, Duration::from_secs(8));
        assert!(text.starts_with(&format!("[{}] 50 seeds, 8 of 4 s", "#".repeat(WIDTH))), "{text}");
        assert!(
            line(Goal::Seeds(0), SearchCounts::default(), Duration::ZERO).contains("0 of 0 seeds")
        );
    }
}
