//! Simulates drivers against a target that responds late, twice, out of order, partially, or with
//! an error after applying a write.
//!
//! Up to three copies of the real [`Reconciler`] write to one target. They pause, restart, and
//! receive routes late and in any order. Two properties are checked: no route returns to an older
//! epoch, and once the faults end, every copy confirms the newest route.

mod target;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::driver::{
    Call, CallId, CallResult, Failure, Reconciler, Request, Timing, Wanted,
};
use biplane_model::{Endpoint, Epoch, GroupName, Moment, PlaneName, ServiceName};

use super::queue::{MS, Micros, Queue, SECOND};
use super::rng::{Rng, Stream};
pub use target::Flaw;
use target::Target;

const TIMING: Timing = Timing {
    timeout: Duration::from_secs(1),
    interval: Duration::from_secs(2),
    permission_interval: Duration::from_secs(7),
};
/// No new fault begins after this time.
const STORM: Micros = 60 * SECOND;
/// Maximum delay of a message and maximum pause of a copy. It spans several timeouts.
const LATE: Micros = 5 * SECOND;
const END: Micros = STORM + 30 * SECOND;

/// The number of occurrences of each fault in a run, by name.
pub type Faults = BTreeMap<&'static str, u64>;

#[derive(Debug)]
enum Event {
    /// The controllers decide the next route.
    Switch,
    /// A fault that is not part of a call.
    Trouble,
    /// A call reaches the target. The first two fields are the calling copy and its incarnation.
    Call(usize, u64, Call),
    To(usize, Input),
}

#[derive(Debug)]
enum Input {
    Route(u64),
    Answer(u64, CallId, CallResult),
    Wake,
}

struct Copy {
    machine: Reconciler,
    incarnation: u64,
    paused_until: Micros,
    wake: Option<Moment>,
}

struct Run {
    rng: Rng,
    queue: Queue<Event>,
    now: Micros,
    /// Probability of each kind of fault per call, in thousandths.
    rate: u32,
    copies: Vec<Copy>,
    target: Target,
    /// The counter of the newest route.
    newest: u64,
    faults: Faults,
}

/// Runs one seed against a target with this flaw, or with none.
///
/// # Errors
///
/// Returns the violated property and its time.
pub fn run(seed: u64, flaw: Option<Flaw>) -> Result<Faults, String> {
    let mut rng = Rng::stream(seed, Stream::Drivers);
    let copy =
        |_| Copy { machine: Reconciler::new(TIMING), incarnation: 0, paused_until: 0, wake: None };
    let copies = (0..rng.between(1, 3)).map(copy).collect();
    let rate = *rng.pick(&[20, 100, 250]);
    let queue = Queue::default();
    let target = Target::new(flaw);
    let faults = Faults::new();
    let mut run = Run { rng, queue, now: 0, rate, copies, target, newest: 0, faults };
    run.queue.put(0, Event::Switch);
    run.queue.put(SECOND, Event::Trouble);
    while let Some((now, event)) = run.queue.take(END) {
        run.now = now;
        run.handle(event).map_err(|what| format!("seed {seed}, at {} ms: {what}", now / MS))?;
    }
    let newest = route(run.newest);
    let confirmed: Vec<_> = run.copies.iter().map(|copy| copy.machine.status().confirmed).collect();
    if !run.target.serves(&newest) || confirmed.iter().any(|epoch| *epoch != Some(newest.epoch)) {
        let epoch = newest.epoch;
        let target = &run.target;
        return Err(format!("seed {seed}: no convergence to {epoch}: {confirmed:?}, {target:?}"));
    }
    Ok(run.faults)
}

/// Returns the route with this epoch counter. Two consecutive routes can name the same plane, as
/// the steps of a gradual shift do.
fn route(counter: u64) -> Wanted {
    let planes = ["east", "west"].map(|name| PlaneName::new(name).expect("a name"));
    let plane = planes[usize::from(counter.is_multiple_of(3))].clone();
    let upstream =
        |name: &PlaneName| (name.clone(), Endpoint { host: name.to_string(), port: 443 });
    Wanted {
        owner: "sim".to_owned(),
        route: ServiceName::new("web").expect("a name"),
        group: GroupName::new("shop").expect("a name"),
        former_groups: Vec::new(),
        epoch: Epoch { generation: 1, counter },
        revision: counter,
        weights: planes.iter().map(|it| (it.clone(), if *it == plane { 100 } else { 0 })).collect(),
        upstream: planes.iter().map(upstream).collect(),
        plane,
        exclusive: false,
        gateways: Vec::new(),
    }
}

impl Run {
    fn handle(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Switch if self.now < STORM => {
                self.newest += 1;
                for copy in 0..self.copies.len() {
                    self.send("late route", Event::To(copy, Input::Route(self.newest)));
                }
                self.queue.put(self.now + self.rng.small(8 * SECOND), Event::Switch);
            }
            Event::Trouble if self.now < STORM => {
                self.trouble();
                self.queue.put(self.now + self.rng.below(6 * SECOND), Event::Trouble);
            }
            Event::Switch | Event::Trouble => {}
            Event::Call(copy, incarnation, call) => {
                let answer = self.serve(&call)?;
                let reply = || Event::To(copy, Input::Answer(incarnation, call.id, answer.clone()));
                if self.strikes("answer twice") {
                    self.send("late answer", reply());
                }
                if !self.strikes("lost answer") {
                    self.send("late answer", reply());
                }
            }
            Event::To(copy, input) => return self.deliver(copy, input),
        }
        Ok(())
    }

    fn strikes(&mut self, fault: &'static str) -> bool {
        let strikes = self.now < STORM && self.rng.chance(self.rate);
        if strikes {
            self.count(fault);
        }
        strikes
    }

    fn count(&mut self, fault: &'static str) {
        *self.faults.entry(fault).or_default() += 1;
    }

    /// Sends a message with its own random delay, so messages can overtake each other.
    fn send(&mut self, fault: &'static str, event: Event) {
        let most = if self.strikes(fault) { LATE } else { 20 * MS };
        self.queue.put(self.now + 1 + self.rng.below(most), event);
    }

    fn trouble(&mut self) {
        let index = self.rng.place(self.copies.len());
        let old = Event::To(index, Input::Route(self.rng.between(1, self.newest)));
        let copy = &mut self.copies[index];
        match self.rng.below(4) {
            0 => {
                copy.paused_until = self.now + self.rng.below(LATE);
                self.count("pause");
            }
            1 => {
                (copy.machine, copy.incarnation) = (Reconciler::new(TIMING), copy.incarnation + 1);
                // The first controller that the restarted copy reaches is behind.
                self.queue.put(self.now, old);
                let current = Event::To(index, Input::Route(self.newest));
                self.queue.put(self.now + self.rng.below(LATE), current);
                self.count("restart");
            }
            2 => {
                self.queue.put(self.now, old);
                self.count("old route");
            }
            _ => {
                self.target.tamper(self.rng.place(2));
                self.count("drift");
            }
        }
    }

    fn serve(&mut self, call: &Call) -> Result<CallResult, String> {
        let unknown = || Ok(Err(Failure::Unknown("internal error".to_owned())));
        if self.strikes("refusal") {
            let busy = Failure::Busy(String::new(), Some(Duration::from_millis(700)));
            return Ok(Err(self.rng.pick(&[busy, Failure::Denied(String::new())]).clone()));
        }
        let expected = match &call.request {
            Request::Observe => return Ok(Ok(Some(self.target.observe(&call.wanted)))),
            Request::Check => return Ok(Ok(None)),
            Request::Apply(expected) => expected,
        };
        if !self.target.admits(expected) {
            self.count("rejected write");
            return Ok(Err(Failure::Newer));
        }
        let partial = self.strikes("partial write");
        let steps = if partial { 1 + self.rng.place(2) } else { usize::MAX };
        self.target.apply(&call.wanted, steps)?;
        // A partial write may also claim success.
        if self.strikes("error after applying") || (partial && self.rng.chance(500)) {
            return unknown();
        }
        Ok(Ok(None))
    }

    fn deliver(&mut self, index: usize, input: Input) -> Result<(), String> {
        let now = Moment::from_micros(self.now);
        let copy = &mut self.copies[index];
        if self.now < copy.paused_until {
            self.queue.put(copy.paused_until, Event::To(index, input));
            return Ok(());
        }
        match input {
            Input::Route(counter) => copy.machine.want(now, Arc::new(route(counter))),
            Input::Answer(to, id, answer) if to == copy.incarnation => {
                copy.machine.answer(now, id, answer)
            }
            Input::Answer(..) | Input::Wake => {}
        }
        let call = copy.machine.poll(now);
        let incarnation = copy.incarnation;
        drop(copy.machine.news());
        if copy.machine.status().confirmed > self.target.epoch() {
            return Err(format!("copy {index} confirms an epoch that the target never had"));
        }
        let wake = copy.machine.wake_at();
        if copy.wake.replace(wake) != Some(wake) && wake != Moment::NEVER {
            self.queue.put(wake.as_micros().max(self.now), Event::To(index, Input::Wake));
        }
        if let Some(call) = call {
            if self.strikes("call twice") {
                self.send("late call", Event::Call(index, incarnation, call.clone()));
            }
            self.send("late call", Event::Call(index, incarnation, call));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_route_goes_back_and_every_copy_converges() {
        let mut all = Faults::new();
        for seed in 0..1_000 {
            for (fault, count) in run(seed, None).unwrap() {
                *all.entry(fault).or_default() += count;
            }
        }
        assert!(all.len() == 14 && all.values().all(|count| *count > 500), "{all:?}");
    }

    #[test]
    fn target_that_breaks_the_contract_is_detected() {
        for flaw in [Flaw::NoPrecondition, Flaw::StampLast] {
            let found = (0..1_000).find_map(|seed| run(seed, Some(flaw)).err());
            assert!(found.as_ref().is_some_and(|what| what.contains("goes back")), "{found:?}");
        }
    }

    #[test]
    fn same_seed_gives_same_result() {
        assert_eq!(run(7, None), run(7, None));
    }
}
