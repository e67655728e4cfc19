//! Prints the demo's timeline: with a live status line on a terminal, and one line per event
//! elsewhere.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use crate::output::render::{printable, wrapped};
use crate::output::terminal::Terminal;

/// The writer of the timeline.
pub(super) struct Timeline {
    began: Instant,
    out: Box<dyn Write + Send>,
    live: bool,
    width: usize,
    /// Whether a long event continues on further lines.
    wraps: bool,
    /// The stage that the demo is currently waiting for.
    waiting: String,
}

impl std::fmt::Debug for Timeline {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Timeline").field("live", &self.live).finish_non_exhaustive()
    }
}

/// The width that the demo assumes without a terminal.
const WIDTH: usize = 80;

impl Timeline {
    /// Starts a timeline on standard output, or on standard error if standard output is reserved
    /// for JSON.
    pub(super) fn start(json: bool) -> Self {
        let (out, terminal): (Box<dyn Write + Send>, _) = if json {
            (Box::new(io::stderr()), Terminal::of_stderr())
        } else {
            (Box::new(io::stdout()), Terminal::of_stdout())
        };
        Self::with(out, terminal.is_some(), terminal.map_or(WIDTH, |it| it.columns).max(20))
    }

    fn with(out: Box<dyn Write + Send>, live: bool, width: usize) -> Self {
        Self { began: Instant::now(), out, live, width, wraps: false, waiting: String::new() }
    }

    /// Wraps all further events at 80 columns.
    pub(super) const fn wrap(&mut self) {
        self.wraps = true;
    }

    /// Returns the time since the demo began.
    pub(super) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Prints an event with a timestamp.
    pub(super) fn event(&mut self, text: &str) {
        let stamp = self.stamp();
        let line = format!("{stamp} {}", printable(text));
        let indent = " ".repeat(stamp.len() + " ok  ".len());
        let line = if self.wraps { wrapped(&line, &indent) } else { line + "\n" };
        self.text(&line);
    }

    /// Shows the stage being waited for. On a terminal, this updates the last line in place.
    /// Elsewhere it prints one line when the stage begins.
    pub(super) fn waiting(&mut self, stage: &str, missing: &str) {
        if self.live {
            let line = format!("{} waiting: {stage} (now: {})", self.stamp(), printable(missing));
            let line = cut(&line, self.width - 1);
            self.write(&format!("\r\u{1b}[K{line}"));
            stage.clone_into(&mut self.waiting);
        } else if self.waiting != stage {
            let line = format!("{} waiting: {stage}\n", self.stamp());
            self.write(&line);
            stage.clone_into(&mut self.waiting);
        }
    }

    /// Prints text without a timestamp.
    pub(super) fn text(&mut self, text: &str) {
        self.wipe();
        let columns = if self.live { self.width } else { usize::MAX };
        self.write(&Terminal { columns, colour: false }.format(text));
        self.waiting.clear();
    }

    fn wipe(&mut self) {
        if self.live && !self.waiting.is_empty() {
            self.write("\r\u{1b}[K");
        }
    }

    fn stamp(&self) -> String {
        format!("+{:.3}s", self.elapsed().as_secs_f64())
    }

    fn write(&mut self, text: &str) {
        // A closed output does not stop the demo, whose exit code still gives the result.
        let _ = self.out.write_all(text.as_bytes()).and_then(|()| self.out.flush());
    }
}

/// Truncates a line to at most `width` characters, marking a cut with `…`.
fn cut(line: &str, width: usize) -> String {
    if line.chars().count() <= width {
        return line.to_owned();
    }
    line.chars().take(width.saturating_sub(1)).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    #[derive(Clone, Default)]
    struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

    impl Write for SharedBuffer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let paper = self.0.lock().map_err(|_| io::ErrorKind::Other);
            paper?.extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn printed(live: bool) -> String {
        let paper = SharedBuffer::default();
        let mut timeline = Timeline::with(Box::new(paper.clone()), live, 40);
        timeline.waiting("ready", "no leader yet");
        timeline.waiting("ready", "a line that is far too long for the width of this terminal");
        timeline.event("all up");
        let text = paper.0.lock().unwrap().clone();
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn without_a_terminal_each_stage_and_each_event_is_one_line() {
        let text = printed(false);
        let lines: Vec<&str> =
            text.lines().map(|line| line.split_once("s ").map_or(line, |(_, rest)| rest)).collect();
        assert_eq!(lines, ["waiting: ready", "all up"]);
        assert!(text.lines().all(|line| line.starts_with('+')), "{text}");
    }

    #[test]
    fn terminal_status_line_shows_the_unmet_condition_without_wrapping() {
        let text = printed(true);
        assert!(text.contains("waiting: ready (now: no leader"), "{text}");
        assert!(text.contains("…"), "{text}");
        let longest = text.split("\u{1b}[K").map(|line| line.trim_end().chars().count()).max();
        assert!(longest < Some(40), "{text}");
        assert!(text.ends_with("all up\n"), "{text}");
    }
}
