//! The environment that all parts of the world share.

use std::sync::Arc;

use biplane_kernel::ledger::{Cluster, Ledger};

use super::checker::{Checker, Violation};
use super::event::Event;
use super::params::Params;
use super::watching::Watch;
use crate::action::Outsider;
use crate::clock::wall_at;
use crate::counts::{Class, Counts};
use crate::network::Network;
use crate::oracle::{Book, Finding, Memberships, Oracle};
use crate::picture::Recorder;
use crate::queue::{MS, Micros, Queue};
use crate::rng::{Rng, Stream};
use crate::trace::{Note, Trace};
use crate::ways::{OutsideLinks, Passage};

/// The random number streams of a running world.
#[derive(Clone, Debug)]
pub(super) struct Streams {
    pub(super) network: Rng,
    pub(super) disk: Rng,
    pub(super) clock: Rng,
    pub(super) workload: Rng,
    pub(super) planes: Rng,
}

impl Streams {
    fn of(seed: u64) -> Self {
        let stream = |which| Rng::stream(seed, which);
        Self {
            network: stream(Stream::Network),
            disk: stream(Stream::Disk),
            clock: stream(Stream::Clock),
            workload: stream(Stream::Workload),
            planes: stream(Stream::Planes),
        }
    }
}

/// Virtual time, randomness, the network and the records of the run. It holds no process.
#[derive(Debug)]
pub(super) struct Env {
    pub(super) now: Micros,
    pub(super) params: Params,
    pub(super) cluster: Arc<Cluster>,
    /// The newest configuration that any node has published, and its version.
    pub(super) in_force: (u64, Arc<Cluster>),
    pub(super) queue: Queue<Event>,
    pub(super) streams: Streams,
    pub(super) network: Network,
    /// The links from outsiders, such as gateways, clients and resolvers, to each node's API and
    /// DNS server.
    pub(super) ways: OutsideLinks,
    pub(super) checker: Checker,
    pub(super) book: Book,
    pub(super) watch: Watch,
    pub(super) counts: Counts,
    pub(super) trace: Trace,
    pub(super) picture: Option<Box<Recorder>>,
    /// The index of the controller whose old disk is in the spare machine, where it goes when the
    /// controller is replaced. Both are at the same site.
    pub(super) spare_seat: usize,
    last_number: u64,
}

fn record_findings(trace: &mut Trace, picture: Option<&mut Recorder>, findings: &[Violation]) {
    if !findings.is_empty() {
        trace.mark_finding();
    }
    let Some(picture) = picture else { return };
    for found in findings {
        picture.violated(found.at, found.oracle, &found.what);
    }
}

impl Env {
    pub(super) fn new(params: Params) -> Self {
        let cluster = params.cluster();
        let controllers = cluster.members.len() + usize::from(params.spare);
        Self {
            now: 0,
            in_force: (0, Arc::clone(&cluster)),
            queue: Queue::default(),
            streams: Streams::of(params.seed),
            network: Network::new(controllers + cluster.observers.len(), params.weather),
            ways: OutsideLinks::new(controllers),
            checker: Checker::new(&cluster, &params),
            book: Book {
                worst_ppm: params.drift_ppm.unsigned_abs(),
                wall_began: Some(wall_at(params.ahead)),
                wall_clocks: crate::oracle::WallClocks::starting_at(wall_at(params.ahead)),
                memberships: Memberships::of(cluster.voters()),
                ..Book::new(controllers)
            },
            watch: Watch::default(),
            counts: Counts::default(),
            trace: Trace::new(params.trace),
            picture: None,
            spare_seat: 0,
            last_number: 0,
            cluster,
            params,
        }
    }

    /// Resets the records after a restore: the log that ended with `lost` is gone, and a new one
    /// begins with `restored`.
    pub(super) fn begin_again(&mut self, lost: &Ledger, restored: &Ledger) {
        self.book.begin_again(restored);
        self.checker.begin_again(&self.cluster, &self.params);
        self.watch.begin_again(restored);
        // The restored configuration may reuse the version number of a different one.
        self.in_force.0 = 0;
        self.ask_oracles(|oracle, _| oracle.restored(lost, restored));
    }

    /// Returns a new id for a request or a hook.
    pub(super) const fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Records a violation that ends the run.
    pub(super) fn report(&mut self, oracle: &'static str, what: String) {
        self.draw(|picture, at| picture.violated(at, oracle, &what));
        self.checker.abort(Violation { oracle, what, at: self.now });
    }

    /// Calls every oracle.
    pub(super) fn ask_oracles(&mut self, ask: impl Fn(&mut dyn Oracle, &Book) -> Finding) {
        let found = self.checker.ask_all(self.now, |oracle| ask(oracle, &self.book));
        record_findings(&mut self.trace, self.picture.as_deref_mut(), found);
    }

    /// Calls the oracles that check every turn, that is, every input of a controller.
    pub(super) fn ask_of_turn(&mut self, ask: impl Fn(&mut dyn Oracle, &Book) -> Finding) {
        let found = self.checker.ask_of_turn(self.now, |oracle| ask(oracle, &self.book));
        record_findings(&mut self.trace, self.picture.as_deref_mut(), found);
    }

    /// Returns how long a node's call to an outsider takes, or `None` if it is lost or exceeds
    /// `timeout`.
    pub(super) fn reach(&mut self, place: usize, to: Outsider, timeout: Micros) -> Option<Micros> {
        let shut = self.ways.is_shut(place, to);
        let passage = if shut { None } else { self.passes(place, to) };
        passage.map(|passage| MS + passage.late).filter(|after| *after < timeout)
    }

    /// Updates the timeline, if one is recorded.
    pub(super) fn draw(&mut self, draw: impl FnOnce(&mut Recorder, Micros)) {
        if let Some(picture) = &mut self.picture {
            draw(picture, self.now);
        }
    }

    /// Returns whether the link between two hosts is open in both directions.
    pub(super) fn linked_both_ways(&self, one: usize, other: usize) -> bool {
        !self.network.is_cut(one, other) && !self.network.is_cut(other, one)
    }

    /// Adds an event to the trace and the timeline.
    pub(super) fn note(&mut self, note: Note) {
        self.draw(|picture, at| picture.note(at, &note));
        self.trace.note(self.now, note);
    }

    /// Counts a situation that the run reached.
    pub(super) fn see(&mut self, class: Class) {
        self.counts.see(class);
    }

    /// Draws the delay of a message between a node and outsiders, or `None` if it is lost.
    pub(super) fn passes(&mut self, node: usize, from: Outsider) -> Option<Passage> {
        if self.ways.is_rough(node, from) {
            self.see(Class::RoughWay);
        }
        self.ways.fate(node, from, &mut self.streams.workload)
    }
}
