//! A simulated node: a controller process that can crash or pause, on a machine whose clock and
//! disk outlive it.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use biplane_kernel::consensus::Recovered;
use biplane_kernel::controller::{Boot, Controller, Input, View};
use biplane_kernel::ledger::{Cluster, PREVIOUS_RULESET, RULESET};
use biplane_model::{MemberId, Moment};

use super::env::Env;
use super::event::Event;
use super::following::DnsServers;
use super::processes::Processes;
use crate::action::CrashPoint;
use crate::clock::Clock;
use crate::counts::Class;
use crate::disk::{Disk, OpenError};
use crate::oracle::Recorder;
use crate::queue::{MS, Micros, SECOND};
use crate::trace::{self, Note};

/// The state of a paused process.
#[derive(Clone, Debug)]
pub(super) struct Pause {
    pub(super) until: Micros,
    /// Whether the process reads its clock for the next input before it stalls. That input is then
    /// `held`.
    pub(super) after_read: bool,
    /// If the clock is stopped during the pause, the rate at which it resumes.
    pub(super) rate: Option<i64>,
    pub(super) held: Option<(Moment, Input)>,
    pub(super) waiting: VecDeque<Input>,
}

/// A machine, and the controller process on it.
#[derive(Debug)]
pub(super) struct Node {
    /// The controller id that belongs to its disk.
    pub(super) id: MemberId,
    /// The voters when its disk was created, or none if it joined later.
    pub(super) founders: Vec<MemberId>,
    /// The cluster file that the process starts with.
    pub(super) file: Arc<Cluster>,
    /// The index of the controller whose name it has. This is its own index, except on the spare
    /// machine, which takes the old disk of a replaced controller.
    pub(super) seat: usize,
    /// The newest ruleset that its version supports.
    pub(super) ruleset: u32,
    /// Whether the machine has no disk, so that no process can start.
    pub(super) blank: bool,
    /// Boxed, because each turn (the handling of one input) moves it out and back.
    pub(super) controller: Option<Box<Controller>>,
    /// Incremented at each start and crash, so that events for an earlier process are dropped.
    pub(super) life: u32,
    pub(super) clock: Clock,
    pub(super) disk: Disk,
    /// The state (view) that its process published last.
    pub(super) view: Option<Arc<View>>,
    /// When the process wants to be woken, and when the queued wake-up event is due.
    pub(super) wake: Micros,
    pub(super) wake_queued: Micros,
    /// Whether the process has started and has been given no input yet.
    pub(super) is_new: bool,
    pub(super) pause: Option<Pause>,
    pub(super) doom: Option<(CrashPoint, Micros)>,
    /// Whether the process sent a Raft vote in this turn.
    pub(super) voted: bool,
    pub(super) incarnation: biplane_model::Incarnation,
    pub(super) recorder: Option<Recorder>,
    pub(super) disk_failed: bool,
    /// Whether bits on its disk were corrupted. The store may then refuse to open, and the node
    /// stays down.
    pub(super) rotten: bool,
    /// The log index at which the sizes of its ledger were last checked.
    pub(super) sized: u64,
    /// The text of its cluster file. The kernel only stores it.
    pub(super) file_text: &'static str,
}

impl Node {
    pub(super) fn new(place: usize, env: &mut Env) -> Self {
        let (rng, params, id) = (&mut env.streams.clock, &env.params, MemberId(place as u64 + 1));
        let range = params.drift_ppm.unsigned_abs();
        let ppm = i64::try_from(rng.between(0, 2 * range)).unwrap_or(0) - params.drift_ppm;
        let mut clock = Clock::new(0, rng.below(1_000 * SECOND), ppm);
        clock.step_wall(i64::try_from(params.ahead / MS).unwrap_or(0));
        Self {
            id,
            founders: env.cluster.members.keys().copied().collect(),
            file: Arc::clone(&env.cluster),
            seat: place,
            ruleset: if params.old_version { PREVIOUS_RULESET } else { RULESET },
            blank: false,
            controller: None,
            life: 0,
            clock,
            disk: Disk::new(params.pace, params.storage_of(place), id),
            view: None,
            wake: Micros::MAX,
            wake_queued: Micros::MAX,
            is_new: false,
            pause: None,
            doom: None,
            voted: false,
            incarnation: biplane_model::Incarnation::default(),
            recorder: None,
            disk_failed: false,
            rotten: false,
            sized: 0,
            file_text: "",
        }
    }

    /// Returns the boot parameters of its process.
    pub(super) fn boot(&self, env: &Env, recovered: Recovered) -> Boot {
        Boot {
            me: self.id,
            cluster: Arc::clone(&self.file),
            founders: Some(self.founders.clone()),
            text: Arc::from(self.file_text),
            certificate_until: None,
            recovered,
            seed: env.params.seed,
            log_entries: env.params.log_entries,
            ruleset: self.ruleset,
            raise: env.params.raise(),
            learned: Arc::default(),
        }
    }

    /// Changes the clock's rate, at once or when the suspended machine resumes.
    pub(super) fn set_rate(&mut self, now: Micros, ppm: i64) {
        match self.pause.as_mut().and_then(|pause| pause.rate.as_mut()) {
            Some(later) => *later = ppm,
            None => self.clock.set_rate(now, ppm),
        }
    }

    pub(super) const fn lives(&self) -> bool {
        self.controller.is_some()
    }
}

impl Processes {
    pub(super) fn pause(&mut self, env: &mut Env, node: usize, span: Micros, after_read: bool) {
        let now = env.now;
        let place = &mut self.nodes[node];
        if !place.lives() || place.pause.is_some() {
            return;
        }
        let until = now + span;
        if after_read {
            // On resuming, the process acts on a stale clock reading.
            env.book.sleeps.push((now, until));
        }
        let waiting = VecDeque::new();
        place.pause = Some(Pause { until, after_read, rate: None, held: None, waiting });
        let life = place.life;
        env.see(Class::Pause);
        env.draw(|picture, at| picture.paused(at, node));
        env.queue.put(until, Event::Resume { node, life });
    }

    /// Suspends a machine: its process and its monotonic clock both stop.
    pub(super) fn suspend(&mut self, env: &mut Env, node: usize, span: Micros) {
        if self.nodes[node].lives() && self.nodes[node].pause.is_none() {
            self.pause(env, node, span, false);
            let now = env.now;
            let node = &mut self.nodes[node];
            if let Some(pause) = &mut node.pause {
                pause.rate = Some(node.clock.stop(now));
            }
            env.book.sleeps.push((now, now + span));
            env.see(Class::Suspend);
        }
    }

    /// Schedules the exit of the current process after `after`, and a restart `down` later.
    pub(super) fn schedule_exit(&self, env: &mut Env, node: usize, after: Micros, down: Micros) {
        let life = self.nodes[node].life;
        env.queue.put(env.now + after, Event::Ends { node, life, down });
    }

    /// Schedules an input for the current process. It is dropped if the process restarts first.
    pub(super) fn local(&self, env: &mut Env, place: usize, after: Micros, input: Input) {
        let life = self.nodes[place].life;
        let event = Event::Local { node: place, life, input: Box::new(input) };
        env.queue.put(env.now + after, event);
    }

    /// Starts a node's process from the contents of its disk.
    pub(super) fn start(&mut self, env: &mut Env, dns: &mut DnsServers, place: usize) {
        let now = env.now;
        let count = env.cluster.members.len() as u64;
        let node = &mut self.nodes[place];
        if node.lives() || node.blank {
            return;
        }
        node.life += 1;
        node.clock.reboot(now, env.streams.clock.below(1_000 * SECOND));
        let recovered = match node.disk.open() {
            Ok(recovered) => recovered,
            // Refusing a corrupted store is correct. An operator would repair it.
            Err(OpenError::Refused(why)) if node.rotten => {
                env.see(Class::RotNoticed);
                return env.note(Note::Said(place, "store", why));
            }
            Err(why) => return env.report("storage", format!("node {}: {why}", place + 1)),
        };
        let node = &mut self.nodes[place];
        node.incarnation = recovered.incarnation;
        node.disk_failed = false;
        node.sized = 0;
        node.is_new = true;
        node.wake = now;
        node.wake_queued = Micros::MAX;
        env.book.started(place, node.id, &recovered);
        let boot = node.boot(env, recovered);
        let moment = node.clock.read(now);
        let recorded = usize::try_from(env.params.seed % count).unwrap_or(0);
        if env.params.replay && place == recorded {
            node.recorder = Some(Recorder::new(moment, boot.clone()));
        }
        let started = catch_unwind(AssertUnwindSafe(|| Controller::start(moment, boot)));
        match started {
            Ok(Ok(controller)) => self.nodes[place].controller = Some(Box::new(controller)),
            Ok(Err(why)) => return env.report("start", format!("node {}: {why}", place + 1)),
            Err(panic) => return self.panicked(env, place, panic.as_ref()),
        }
        // Resolvers do not know the spare machine.
        if place < env.cluster.members.len() {
            dns.start(place, self.nodes[place].id, now);
        }
        env.note(Note::Node(place, trace::STARTS));
        env.ask_oracles(|oracle, book| oracle.started(book, place));
        let life = self.nodes[place].life;
        env.queue.put(now, Event::WallClock { node: place, life });
    }

    /// Kills a node's process. Writes in flight may be lost.
    pub(super) fn crash(&mut self, env: &mut Env, dns: &mut DnsServers, place: usize) {
        if !self.nodes[place].lives() {
            return;
        }
        self.replay(env, place);
        if self.leader() == Some(place) && env.watch.has_intent() {
            env.see(Class::CrashBeforeEffect);
        }
        (env.book.calm_since, env.book.heard_since) = (None, None);
        let node = &mut self.nodes[place];
        node.controller = None;
        node.view = None;
        dns.stop(place);
        if let Some(rate) = node.pause.take().and_then(|pause| pause.rate) {
            node.clock.set_rate(env.now, rate);
        }
        node.doom = None;
        node.voted = false;
        node.recorder = None;
        node.life += 1;
        let left = node.disk.crash(&mut env.streams.disk);
        env.watch.crashed(env.now, place);
        env.see(Class::Crash);
        if left.lost > 0 {
            env.see(Class::LostWrite);
        }
        if left.kept > 0 {
            env.see(Class::KeptWrite);
        }
        env.note(Note::Node(place, trace::DIES));
    }

    /// Kills a node's process, and schedules its restart.
    pub(super) fn crash_for(
        &mut self,
        env: &mut Env,
        dns: &mut DnsServers,
        place: usize,
        down: Micros,
    ) {
        if self.nodes[place].lives() {
            self.crash(env, dns, place);
            let life = self.nodes[place].life;
            env.queue.put(env.now + down, Event::Start { node: place, life });
        }
    }

    /// Crashes a node that is set to die after a vote, if it has just sent one. A vote for itself
    /// counts.
    pub(super) fn die_after_vote(&mut self, env: &mut Env, dns: &mut DnsServers, place: usize) {
        if !std::mem::take(&mut self.nodes[place].voted) {
            return;
        }
        if let Some((CrashPoint::AfterVote, down)) = self.nodes[place].doom {
            env.see(Class::CrashAfterVote);
            self.crash_for(env, dns, place, down);
        }
    }

    /// Queues an event for the process's next timer. Only the earliest queued event counts.
    pub(super) fn queue_wake(&mut self, env: &mut Env, place: usize) {
        let node = &mut self.nodes[place];
        if node.lives() && node.wake < node.wake_queued {
            node.wake_queued = node.wake.max(env.now + 1);
            let life = node.life;
            env.queue.put(node.wake_queued, Event::Wake { node: place, life });
        }
    }

    /// Reports a panic of the kernel as a violation.
    pub(super) fn panicked(
        &mut self,
        env: &mut Env,
        place: usize,
        panic: &(dyn std::any::Any + Send),
    ) {
        self.nodes[place].recorder = None;
        env.report("panic", format!("node {}: {}", place + 1, trace::panic_words(panic)));
    }

    /// Replays a recorded process, and reports any difference.
    pub(super) fn replay(&mut self, env: &mut Env, place: usize) {
        let Some(recorder) = self.nodes[place].recorder.take() else { return };
        let again = catch_unwind(AssertUnwindSafe(|| recorder.replay()));
        match again {
            Ok(Ok(())) => {}
            Ok(Err(what)) => env.report("replay", what),
            Err(panic) => self.panicked(env, place, panic.as_ref()),
        }
    }
}
