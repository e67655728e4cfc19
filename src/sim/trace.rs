//! Records a run: a digest of all events, and the last events for a report. Events are formatted
//! only when they are read.

use std::collections::VecDeque;
use std::fmt;

use super::queue::Micros;

/// A running hash of a run. Equal runs have equal digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest(u64);

impl Default for Digest {
    fn default() -> Self {
        Self(0x243F_6A88_85A3_08D3)
    }
}

impl Digest {
    /// Hashes a number.
    pub const fn word(&mut self, word: u64) {
        self.0 = (self.0 ^ word).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(29);
    }

    /// Hashes bytes.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        let (chunks, rest) = bytes.as_chunks();
        for chunk in chunks {
            self.word(u64::from_le_bytes(*chunk));
        }
        if !rest.is_empty() {
            let mut last = [0; 8];
            last[..rest.len()].copy_from_slice(rest);
            self.word(u64::from_le_bytes(last));
        }
    }

    /// Returns the hash so far.
    pub const fn value(self) -> u64 {
        biplane_model::bits::mix(self.0)
    }
}

/// The [`Note::Node`] text for a process that starts.
pub const STARTS: &str = "starts";
/// The text for a process that is killed.
pub const DIES: &str = "dies";
/// The text for a process whose pause ends.
pub const GOES_ON: &str = "goes on";
/// The text for a process whose disk write failed.
pub const DISK_FAILED: &str = "has a failed disk";

/// One event of a trace.
#[derive(Clone, Debug)]
pub enum Note {
    /// A node took an input of this kind.
    Took(usize, &'static str),
    /// A node published its state (a view): applied index and term.
    Published(usize, u64, u64),
    /// A node ordered a disk write: batch number and number of entries.
    Ordered(usize, u64, usize),
    /// A node logged an event: kind and text.
    Said(usize, &'static str, String),
    /// Something happened to a node.
    Node(usize, &'static str),
    /// A fault or another action of the scenario.
    Fault(String),
    /// An event of the client request with this number.
    Client(u64, &'static str),
    /// An event of a gateway.
    Gateway(String),
    /// Something happened to a standalone observer.
    Beside(usize, &'static str),
    /// A standalone observer logged an event.
    Observer(usize, String),
}

/// Nodes are numbered from 1, like their Raft ids.
impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Took(node, what) => write!(f, "node {} takes: {what}", node + 1),
            Self::Published(node, applied, term) => {
                write!(f, "node {} publishes: applied {applied}, term {term}", node + 1)
            }
            Self::Ordered(node, number, entries) => {
                write!(f, "node {} writes batch {number} with {entries} entries", node + 1)
            }
            Self::Said(node, kind, text) => write!(f, "node {} says: {kind}: {text}", node + 1),
            Self::Node(node, what) => write!(f, "node {} {what}", node + 1),
            Self::Fault(what) => write!(f, "fault: {what}"),
            Self::Client(op, what) => write!(f, "client request {op}: {what}"),
            Self::Gateway(what) => write!(f, "gateway: {what}"),
            Self::Beside(nth, what) => write!(f, "observer {} {what}", nth + 1),
            Self::Observer(nth, what) => write!(f, "observer {} says: {what}", nth + 1),
        }
    }
}

thread_local! {
    static PANIC: std::cell::RefCell<String> = const { std::cell::RefCell::new(String::new()) };
}

/// The location of the last panic on any thread.
static LAST_PANIC: std::sync::Mutex<String> = std::sync::Mutex::new(String::new());

/// Returns the location of the last panic on any thread, or an empty string if the panic hook below
/// is not installed. It serves to report an uncaught panic at exit.
pub fn last_panic() -> String {
    LAST_PANIC.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clone()
}

/// A panic hook that stores the location for the report and prints nothing.
pub fn remember_panic(info: &std::panic::PanicHookInfo<'_>) {
    let place = info.location().map_or_else(String::new, |place| {
        // The path of the crates differs between machines.
        let file = place.file().rsplit("src/").next().unwrap_or_default();
        format!("{file}:{}", place.line())
    });
    LAST_PANIC.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clone_from(&place);
    PANIC.with_borrow_mut(|panic| *panic = place);
}

/// Returns the location of this thread's last panic, or an empty string without the hook.
pub fn panic_place() -> String {
    PANIC.with_borrow(Clone::clone)
}

/// Returns a panic's message and location.
pub fn panic_words(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    format!("{} ({})", text.unwrap_or("no message"), panic_place())
}

/// Number of events that a report shows.
pub const LAST_EVENTS: usize = 60;

/// The record of a run.
#[derive(Clone, Debug)]
pub struct Trace {
    /// The digest of all events.
    pub digest: Digest,
    last: VecDeque<(Micros, Note)>,
    keep: usize,
    /// Whether recording of events has stopped.
    closed: bool,
}

impl Trace {
    /// Creates a trace that retains the last events, or all of them with `everything`.
    pub fn new(everything: bool) -> Self {
        let keep = if everything { usize::MAX } else { LAST_EVENTS };
        Self { digest: Digest::default(), last: VecDeque::new(), keep, closed: false }
    }

    /// Marks a violation. The run continues for the other oracles, but the retained events remain
    /// those that led here.
    pub const fn mark_finding(&mut self) {
        self.closed = self.keep == LAST_EVENTS;
    }

    /// Records one event.
    pub fn note(&mut self, at: Micros, note: Note) {
        if self.closed {
            return;
        }
        if self.last.len() >= self.keep {
            self.last.pop_front();
        }
        self.last.push_back((at, note));
    }

    /// Formats the retained events, one per line.
    pub fn lines(&self) -> Vec<String> {
        let line = |(at, note): &(Micros, Note)| {
            format!("{:>4}.{:06}  {note}", at / 1_000_000, at % 1_000_000)
        };
        self.last.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn violation_freezes_last_events_but_not_full_trace() {
        for (everything, kept) in [(false, 1), (true, 2)] {
            let mut trace = Trace::new(everything);
            trace.note(1, Note::Node(0, "starts"));
            trace.mark_finding();
            trace.note(2, Note::Node(0, "stops"));
            assert_eq!(trace.lines().len(), kept);
        }
    }
}
