//! Records the starts, pauses and crashes of the controllers' processes, and other trace events.

use super::model::Class;
use super::recorder::{OngoingFault, Recorder, Role};
use crate::queue::Micros;
use crate::trace::{self, Note};

/// The index of the `role` strip in a controller's lane.
const ROLE: usize = 0;

impl Recorder {
    /// Records a note of the trace. Notes that other methods record in more detail are skipped.
    pub fn note(&mut self, at: Micros, note: &Note) {
        match note {
            Note::Ordered(node, number, entries) => {
                let text = format!("writes batch {number} with {entries} entries");
                self.event(at, *node, Class::Detail, "write", text);
            }
            Note::Published(node, applied, term) => {
                let text = format!("shows what it applied up to {applied}, term {term}");
                self.event(at, *node, Class::Detail, "publish", text);
            }
            Note::Node(node, what) => self.process(at, *node, what),
            Note::Gateway(what) => {
                self.event(at, self.gateway(0), Class::Word, "gateway", what.clone());
            }
            Note::Beside(nth, what) => self.standalone(at, *nth, what),
            Note::Observer(nth, what) => {
                self.event(at, self.members + nth, Class::Word, "observer", what.clone());
            }
            Note::Took(..) | Note::Said(..) | Note::Fault(_) | Note::Client(..) => {}
        }
    }

    fn standalone(&mut self, at: Micros, nth: usize, what: &str) {
        let lane = self.members + nth;
        if what == trace::STARTS {
            self.close_band(at, OngoingFault::Dead(lane));
            self.event(at, lane, Class::Fault, "start", "the process starts");
        } else {
            self.open_band(
                at,
                OngoingFault::Dead(lane),
                lane,
                "dead",
                "the process is dead".to_owned(),
            );
            self.event(at, lane, Class::Fault, "crash", "the process dies");
        }
    }

    fn process(&mut self, at: Micros, node: usize, what: &str) {
        match what {
            trace::STARTS => {
                self.close_band(at, OngoingFault::Dead(node));
                self.close_band(at, OngoingFault::Disk(node));
                self.roles[node] = Role { word: "no leader", ..Role::default() };
                self.event(at, node, Class::Fault, "start", "the process starts");
            }
            trace::DIES => {
                for over in [OngoingFault::Paused(node), OngoingFault::CrashPending(node)] {
                    self.close_band(at, over);
                }
                self.roles[node] = Role { dead: true, ..Role::default() };
                self.open_band(
                    at,
                    OngoingFault::Dead(node),
                    node,
                    "dead",
                    "the process is dead".to_owned(),
                );
                self.event(at, node, Class::Fault, "crash", "the process dies");
            }
            trace::GOES_ON => {
                self.close_band(at, OngoingFault::Paused(node));
                self.roles[node].paused = false;
                self.event(at, node, Class::Fault, "resume", "the process resumes after a pause");
            }
            trace::DISK_FAILED => {
                self.roles[node].disk_failed = true;
                let text = "a write failed: the member leaves consensus";
                self.event(at, node, Class::Fault, "disk", text);
            }
            other => self.event(at, node, Class::Word, "node", other),
        }
        self.show_role(at, node);
        self.show_routes(at, node);
    }

    /// Records that a process is paused.
    pub fn paused(&mut self, at: Micros, node: usize) {
        self.roles[node].paused = true;
        self.open_band(
            at,
            OngoingFault::Paused(node),
            node,
            "paused",
            "the process is paused".to_owned(),
        );
        self.show_role(at, node);
    }

    pub(super) fn show_role(&mut self, at: Micros, node: usize) {
        let role = &self.roles[node];
        let word = match role {
            Role { dead: true, .. } => "dead",
            Role { paused: true, .. } => "paused",
            Role { disk_failed: true, .. } => "failed disk",
            Role { word, .. } => word,
        };
        self.state(at, node, ROLE, word);
    }
}
