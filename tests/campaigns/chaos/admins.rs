//! Three concurrent operators, who send each request to a random node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use biplane_model::bits::mix;
use biplane_sim::rng::{Rng, Stream};

use super::api::{Api, Tls};
use super::files::GROUPS;
use super::history::{AdminRequest, AdminResponse, History, Operation};

/// Number of concurrent operators.
pub(crate) const ADMINS: usize = 3;

/// One simulated operator.
struct Admin {
    number: usize,
    apis: Vec<Api>,
    history: History,
    rng: Rng,
    stop: Arc<AtomicBool>,
    asked: usize,
    /// For each group, the epoch and plane that this operator last read.
    known: [(u64, usize); 2],
}

/// Starts the operators' threads, which run until `stop` is set.
pub(crate) fn start(
    seed: u64,
    tls: &Tls,
    tokens: &[String],
    history: &History,
    stop: &Arc<AtomicBool>,
) -> Vec<JoinHandle<()>> {
    let admin = |(number, token): (usize, &String)| {
        let mut admin = Admin {
            number,
            apis: (0..3).map(|node| Api::new(node, tls, token)).collect(),
            history: history.clone(),
            rng: Rng::stream(mix(seed ^ mix(number as u64 + 1)), Stream::Workload),
            stop: Arc::clone(stop),
            asked: 0,
            known: [(1, 0); 2],
        };
        std::thread::spawn(move || {
            while !admin.stop.load(Ordering::Relaxed) {
                admin.work();
            }
        })
    };
    tokens.iter().enumerate().map(admin).collect()
}

impl Admin {
    fn work(&mut self) {
        let group = self.rng.place(GROUPS.len());
        match self.rng.below(100) {
            0..45 => self.look(group),
            45..60 => {
                self.ask(AdminRequest::Planes);
            }
            60..84 => self.switch(group),
            84..94 => {
                // Freeze only briefly, because a frozen group does not fail over.
                let read = AdminRequest::Group { group };
                self.turn(|on, reason| AdminRequest::Freeze { group, on, reason }, &read);
            }
            _ => {
                let plane = self.rng.place(2);
                let read = AdminRequest::Planes;
                self.turn(|on, reason| AdminRequest::Drain { plane, on, reason }, &read);
            }
        }
        self.rest(40, 250);
    }

    fn rest(&mut self, low: u64, high: u64) {
        std::thread::sleep(Duration::from_millis(self.rng.between(low, high)));
    }

    fn reason(&mut self) -> String {
        self.asked += 1;
        format!("c{}-{:05}", self.number, self.asked)
    }

    fn ask(&mut self, ask: AdminRequest) -> AdminResponse {
        let node = self.rng.place(self.apis.len());
        let call = self.history.now();
        let reported = self.apis[node].ask(&ask);
        let end = self.history.now();
        let (client, told_too) = (self.number, reported.clone());
        self.history.note(Operation { client, node, call, end, ask, told: reported });
        told_too
    }

    fn look(&mut self, group: usize) {
        if let AdminResponse::Group { epoch, plane, .. } = self.ask(AdminRequest::Group { group }) {
            self.known[group] = (epoch, usize::from(plane == "west"));
        }
    }

    /// Requests a switchover, usually based on a freshly read epoch and sometimes on an old one.
    fn switch(&mut self, group: usize) {
        if self.rng.chance(700) {
            self.look(group);
        }
        let (base, plane) = self.known[group];
        let (reason, forced) = (self.reason(), self.rng.chance(150));
        self.ask(AdminRequest::Switch { group, base, to: 1 - plane, forced, reason });
    }

    /// Turns a freeze or a drain on and off again. `read` is a request that shows it.
    fn turn(&mut self, make: impl Fn(bool, String) -> AdminRequest, read: &AdminRequest) {
        let reason = self.reason();
        self.ask(make(true, reason));
        // A stale read is most likely right after a change, while other controllers have yet to apply it.
        self.ask(read.clone());
        self.rest(50, 400);
        // Retry until the cluster confirms that the freeze or drain is lifted. If it stayed in
        // force, it would block later switchovers.
        for _ in 0..10 {
            let reason = self.reason();
            if matches!(self.ask(make(false, reason)), AdminResponse::Done)
                || self.stop.load(Ordering::Relaxed)
            {
                return;
            }
            self.rest(50, 300);
        }
    }
}
