//! Simulates standalone observers, which run beside the controllers. Each has its own clock, and an
//! incarnation number on disk that every start raises.

use std::panic::{AssertUnwindSafe, catch_unwind};

use biplane_kernel::controller::{Level, Observer, ObserverBoot, ObserverInput, ObserverOutput};
use biplane_model::{Incarnation, MemberId};
use bytes::Bytes;

use super::carrying::send_frame;
use super::env::Env;
use super::event::Event;
use super::idle::IdleActions;
use super::probes::begin_probe;
use super::processes::Processes;
use crate::clock::Clock;
use crate::counts::Class;
use crate::plane::Planes;
use crate::queue::{Micros, SECOND};
use crate::rng::Rng;
use crate::trace::{self, Note};

/// A standalone observer.
#[derive(Clone, Debug)]
pub(super) struct StandaloneObserver {
    pub(super) id: MemberId,
    /// Boxed, because each turn (the handling of one input) moves it out and back.
    machine: Option<Box<Observer>>,
    pub(super) life: u32,
    pub(super) clock: Clock,
    pub(super) incarnation: Incarnation,
    wake: Micros,
    wake_queued: Micros,
}

impl StandaloneObserver {
    pub(super) fn new(id: MemberId, rng: &mut Rng, drift_ppm: i64) -> Self {
        let range = drift_ppm.unsigned_abs();
        let ppm = i64::try_from(rng.between(0, 2 * range)).unwrap_or(0) - drift_ppm;
        Self {
            id,
            machine: None,
            life: 0,
            clock: Clock::new(0, rng.below(1_000 * SECOND), ppm),
            incarnation: Incarnation::default(),
            wake: Micros::MAX,
            wake_queued: Micros::MAX,
        }
    }

    pub(super) const fn lives(&self) -> bool {
        self.machine.is_some()
    }
}

impl Processes {
    /// Starts an observer's process.
    pub(super) fn start_observer(&mut self, env: &mut Env, nth: usize) {
        let now = env.now;
        let seed = env.params.seed;
        let observer = &mut self.standalone[nth];
        if observer.lives() {
            return;
        }
        observer.life += 1;
        observer.clock.reboot(now, env.streams.clock.below(1_000 * SECOND));
        observer.incarnation.0 += 1;
        observer.wake = now;
        observer.wake_queued = Micros::MAX;
        let boot = ObserverBoot {
            me: observer.id,
            cluster: std::sync::Arc::clone(&env.cluster),
            incarnation: observer.incarnation,
            certificate_until: None,
            seed,
        };
        observer.machine = Some(Box::new(Observer::start(observer.clock.read(now), boot)));
        let life = observer.life;
        let node = self.nodes.len() + nth;
        env.note(Note::Beside(nth, trace::STARTS));
        env.queue.put(now, Event::WallClock { node, life });
    }

    /// Kills an observer's process.
    pub(super) fn crash_observer(&mut self, env: &mut Env, nth: usize) {
        let observer = &mut self.standalone[nth];
        if observer.lives() {
            observer.machine = None;
            observer.life += 1;
            env.see(Class::ObserverCrash);
            env.note(Note::Beside(nth, trace::DIES));
        }
    }

    /// Kills an observer's process, and schedules its restart.
    pub(super) fn crash_observer_for(&mut self, env: &mut Env, nth: usize, down: Micros) {
        if self.standalone[nth].lives() {
            self.crash_observer(env, nth);
            let life = self.standalone[nth].life;
            let node = self.nodes.len() + nth;
            env.queue.put(env.now + down, Event::Start { node, life });
        }
    }

    /// Handles a wake-up event: runs the observer if its timer is due, or queues a later event.
    pub(super) fn wake_observer(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        idle: &mut IdleActions,
        nth: usize,
    ) {
        if self.standalone[nth].wake_queued != env.now {
            return;
        }
        self.standalone[nth].wake_queued = Micros::MAX;
        if self.standalone[nth].wake <= env.now {
            self.turn_observer(env, planes, idle, nth, ObserverInput::TimePassed);
        } else {
            self.queue_observer_wake(env, nth);
        }
    }

    fn queue_observer_wake(&mut self, env: &mut Env, nth: usize) {
        let node = self.nodes.len() + nth;
        let observer = &mut self.standalone[nth];
        if observer.wake < observer.wake_queued {
            observer.wake_queued = observer.wake.max(env.now + 1);
            let life = observer.life;
            env.queue.put(observer.wake_queued, Event::Wake { node, life });
        }
    }

    /// Passes the wall clock to the observer once a second, as the runtime does.
    pub(super) fn pass_wall_to_observer(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        idle: &mut IdleActions,
        nth: usize,
    ) {
        let (wall, life) = (self.standalone[nth].clock.wall(env.now), self.standalone[nth].life);
        self.turn_observer(env, planes, idle, nth, ObserverInput::WallClock(wall));
        let node = self.nodes.len() + nth;
        env.queue.put(env.now + SECOND, Event::WallClock { node, life });
    }

    /// Delivers a message (frame) to an observer.
    pub(super) fn deliver_to_observer(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        idle: &mut IdleActions,
        nth: usize,
        from: MemberId,
        frame: Bytes,
    ) {
        self.turn_observer(env, planes, idle, nth, ObserverInput::Told { from, frame });
    }

    /// Runs one turn of an observer, and carries out its outputs in order.
    pub(super) fn turn_observer(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        idle: &mut IdleActions,
        nth: usize,
        input: ObserverInput,
    ) {
        let moment = self.clock_at(env, self.nodes.len() + nth);
        let Some(mut machine) = self.standalone[nth].machine.take() else { return };
        env.trace.digest.word(env.now);
        let outputs = catch_unwind(AssertUnwindSafe(|| {
            machine.handle(moment, input);
            let mut outputs = Vec::new();
            while let Some(output) = machine.poll() {
                outputs.push(output);
            }
            outputs
        }));
        let outputs = match outputs {
            Ok(outputs) => outputs,
            Err(panic) => {
                let what = trace::panic_words(panic.as_ref());
                return env.report("panic", format!("observer {}: {what}", nth + 1));
            }
        };
        self.standalone[nth].machine = Some(machine);
        for output in outputs {
            self.carry_out_observer(env, planes, idle, nth, output);
        }
        self.queue_observer_wake(env, nth);
    }

    fn carry_out_observer(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        idle: &mut IdleActions,
        nth: usize,
        output: ObserverOutput,
    ) {
        let place = self.nodes.len() + nth;
        match output {
            ObserverOutput::Send { to, frame } => {
                env.trace.digest.bytes(&frame);
                send_frame(env, self, idle, place, to, frame);
            }
            // The simulator routes frames by controller id, so it needs no addresses.
            ObserverOutput::Members(_) => {}
            ObserverOutput::Probe(order) => begin_probe(env, self, planes, place, order),
            ObserverOutput::Event(event) => {
                if event.level >= Level::Info {
                    let what = format!("{}: {}", event.kind, event.text);
                    env.note(Note::Observer(nth, what));
                }
            }
            // This must not happen: its incarnation never decreases, and no other observer has its
            // name.
            ObserverOutput::Leave(why) => {
                env.report("observer_left", format!("observer {}: {why}", nth + 1));
            }
            ObserverOutput::WaitUntil(moment) => {
                let observer = &mut self.standalone[nth];
                observer.wake = observer.clock.when(moment).unwrap_or(Micros::MAX);
            }
        }
    }
}
