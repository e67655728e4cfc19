//! Carries out a controller's outputs in the simulated world.

use std::sync::Arc;

use biplane_kernel::consensus::PersistBatch;
use biplane_kernel::controller::{
    Effect, EffectOrder, Input, Level, Output, Receipt, ReceiptOutcome, Traffic, View,
};
use biplane_kernel::policy::DecisionKind;
use biplane_kernel::switchover::Hook;
use biplane_model::{EventId, MemberId, NotifyName};
use bytes::Bytes;

use super::World;
use super::env::Env;
use super::event::{DnsQuery, Event};
use super::following::DnsServers;
use super::gateways::Gateways;
use super::goals::Goals;
use super::idle::IdleActions;
use super::phases::entered;
use super::probes::begin_probe;
use super::processes::Processes;
use super::sites::travel;
use super::truth::adopt;
use super::watching::Mark;
use crate::action::{Action, CrashPoint, Outsider};
use crate::cluster::PLANES;
use crate::counts::Class;
use crate::frame::{self, Kind};
use crate::oracle::{Finding, Vote};
use crate::picture::Fate;
use crate::plane::ServiceState;
use crate::queue::{MS, Micros};
use crate::receivers::{ReceiverBehaviour, Receivers};
use crate::trace::{self, Note};

impl World {
    pub(super) fn carry_out(&mut self, place: usize, output: Output) {
        match output {
            Output::Persist(batch) => order_write(
                &mut self.env,
                &mut self.processes,
                &mut self.dns,
                &mut self.goals,
                place,
                batch,
            ),
            Output::Send { to, frame, traffic } => {
                send(&mut self.env, &mut self.processes, &mut self.idle, place, to, frame, traffic)
            }
            Output::Probe(order) => {
                begin_probe(&mut self.env, &self.processes, &self.planes, place, order)
            }
            Output::Perform(order) => self.perform(place, order),
            Output::Reply { id, response } if self.on_dry_run(place, id, &response) => {}
            Output::Reply { id, response } => {
                let index = self.env.book.last();
                if !self.holders.answer_agent(&mut self.env, id, &response, index) {
                    self.clients.answer(&mut self.env, &self.goals, id, &response);
                }
            }
            Output::Publish(view) => self.publish(place, view),
            Output::Event(event) => {
                self.env.draw(|picture, at| picture.said(at, place, &event));
                // The event begins with the name that the API has for the decision.
                if event.kind == "decision" && event.text.starts_with(DecisionKind::Hold.as_str()) {
                    self.env.see(Class::HeldDecision);
                    self.env.watch.held(self.env.now, event.group.as_ref());
                }
                if ["disk", "state"].contains(&event.kind)
                    && event.level == Level::Error
                    && !self.processes.nodes[place].disk_failed
                {
                    let what = format!(
                        "node {} left consensus, although its disk is healthy: ",
                        place + 1
                    );
                    self.env.report("left_consensus", what + &event.text);
                }
                if event.kind == "snapshot" {
                    self.env.see(Class::SnapshotInstalled);
                    self.env.watch.snapshot(self.env.now, place);
                    if self.env.watch.moves() {
                        self.env.see(Class::SnapshotInMidSwitch);
                    }
                }
                if event.kind == "question" {
                    self.env.watch.asked(self.env.now);
                }
                if event.level >= Level::Info {
                    self.env.note(Note::Said(place, event.kind, event.text));
                }
            }
            Output::Audit(record) => {
                self.env.ask_oracles(|oracle, _| oracle.audited(place, &record));
            }
            Output::Measured { .. } => {}
            Output::WaitUntil(moment, _) => {
                let node = &mut self.processes.nodes[place];
                node.wake = node.clock.when(moment).unwrap_or(Micros::MAX);
            }
        }
    }

    /// Handles a disk write that has completed or failed.
    pub(super) fn stored(&mut self, place: usize) {
        match self.processes.nodes[place].disk.complete() {
            Ok(None) => {}
            Ok(Some(batch)) => {
                self.env.book.stored(place, &batch);
                self.feed(place, Input::Persisted { number: batch.number });
            }
            Err(why) => {
                let node = &mut self.processes.nodes[place];
                if !node.disk_failed {
                    node.disk_failed = true;
                    self.env.see(Class::FailedDisk);
                    self.env.note(Note::Node(place, trace::DISK_FAILED));
                    self.feed(place, Input::DiskFailed(why));
                }
            }
        }
    }

    /// Delivers a frame if its link is open and the receiver is running.
    pub(super) fn deliver(
        &mut self,
        from: usize,
        to: usize,
        (sender, receiver): (MemberId, MemberId),
        frame: Bytes,
    ) {
        let there = self.processes.lives_at(to) && self.processes.id_of(to) == receiver;
        let fate = match (self.env.network.is_cut(from, to), there) {
            (true, _) => Fate::Cut,
            (false, true) => Fate::Arrived,
            (false, false) => Fate::Nobody,
        };
        self.env.draw(|picture, at| picture.delivered(at, from, to, fate));
        if fate == Fate::Arrived {
            match self.processes.observer_number(to) {
                Some(nth) => self.processes.deliver_to_observer(
                    &mut self.env,
                    &self.planes,
                    &mut self.idle,
                    nth,
                    sender,
                    frame,
                ),
                None => self.feed(to, Input::Peer { from: sender, frame }),
            }
        } else if fate == Fate::Nobody
            && self.processes.observer_number(from).is_none()
            && !self.env.network.is_cut(to, from)
        {
            // The connection is refused, which the sender's runtime reports.
            self.processes.local(&mut self.env, from, MS / 2, Input::PeerUnreachable(receiver));
        }
    }

    /// Performs an external effect, such as a DNS query, a hook or a check of the public endpoint.
    fn perform(&mut self, place: usize, order: EffectOrder) {
        let Self { env, processes, .. } = self;
        let EffectOrder { id, effect, timeout } = order;
        let view = processes.nodes[place].view.clone();
        env.ask_oracles(|oracle, _| oracle.performed(place, view.as_deref(), &effect));
        let timeout = Micros::try_from(timeout.as_micros()).unwrap_or(Micros::MAX);
        match effect {
            Effect::AskDns { member, name, .. } => {
                let late = Receipt { id, outcome: Err("timed out".to_owned()) };
                processes.local(env, place, timeout, Input::Receipt(late));
                let to = env.book.seat_of(member).min(processes.seats - 1);
                let delay = env.network.fate(&mut env.streams.network).first;
                let delay = delay.map(|delay| delay + travel(env, place, to));
                env.draw(|picture, at| {
                    let arrives = delay.map(|delay| at + delay);
                    picture.sent(at, (place, to), "dns question", arrives, false);
                });
                if let Some(delay) = delay {
                    let life = processes.nodes[place].life;
                    let asked =
                        Event::DnsAsked(DnsQuery { from: place, life, to, effect: id, name });
                    env.queue.put(env.now + delay, asked);
                }
            }
            Effect::Notify { target, id: notice, .. } => {
                let (after, outcome) =
                    notify(env, &self.receivers, place, &target, notice, timeout);
                processes.local(env, place, after, Input::Receipt(Receipt { id, outcome }));
            }
            // No simulated cluster configures such checks.
            Effect::Check(_) => {
                let outcome = Ok(ReceiptOutcome::Passed);
                processes.local(env, place, MS, Input::Receipt(Receipt { id, outcome }));
            }
            // There is no simulated Prometheus.
            Effect::Query { .. } => {
                let outcome = Ok(ReceiptOutcome::Samples(Vec::new()));
                processes.local(env, place, MS, Input::Receipt(Receipt { id, outcome }));
            }
            Effect::Hook(order) => {
                if order.hook == Hook::Wake {
                    env.see(Class::WakeHook);
                }
                if self.programs.again(&order) {
                    env.see(Class::ProgramAgain);
                }
                if let Some(after) = self.programs.starts_plane_after(order.hook)
                    && let Some(plane) = PLANES.iter().position(|name| *name == order.to)
                {
                    let up = Action::Plane { plane, service: None, state: ServiceState::Up };
                    env.queue.put(env.now + after, Event::Act(up));
                }
                let (after, outcome) = self.programs.run(order.hook, timeout);
                processes.local(env, place, after, Input::Receipt(Receipt { id, outcome }));
            }
            Effect::CutOff { host, .. } => {
                self.holders.device_asked(env, processes, place, id, &host, timeout)
            }
            Effect::KnockFrontDoor { endpoint, .. } => {
                let (after, outcome) = check_public_endpoint(env, &self.gateways, place, timeout);
                if outcome.is_ok() {
                    let arrives_at = env.now + after;
                    env.ask_oracles(|oracle, _| oracle.opened(arrives_at, &endpoint));
                }
                processes.local(env, place, after, Input::Receipt(Receipt { id, outcome }));
            }
        }
    }

    fn publish(&mut self, place: usize, view: Arc<View>) {
        let now = self.env.now;
        self.env.note(Note::Published(place, view.applied, view.term));
        let new = self.env.book.applied(place, view.applied);
        if let Err(what) = self.env.book.settings.shown(place, &view) {
            return self.env.report("settings", what);
        }
        self.env.book.judge(new.clone());
        self.env.book.note_refusals(new.clone(), &view.ledger);
        adopt(&mut self.env, &mut self.planes, &self.gateways);
        for at in new {
            self.env
                .ask_oracles(|oracle, book| -> Finding { oracle.committed(book, &book.chain[at]) });
            self.goals.committed(&self.env.book.chain[at], &mut self.env.counts);
        }
        self.holders.show_leases(&mut self.env, &self.processes, place, &view);
        self.env.draw(|picture, at| picture.published(at, place, &view));
        self.env.ask_oracles(|oracle, book| oracle.published(book, now, place, &view));
        let partition = self.env.network.any_cut();
        self.env.watch.published(now, place, &view, partition, &mut self.env.counts);
        for mark in entered(&self.replacements.newest(), &view.ledger) {
            self.env.watch.mark(now, mark);
        }
        if let Some(mark) = self.replacements.shown(&view.ledger) {
            if matches!(mark, Mark::Replaced(_)) {
                self.env.see(Class::Replaced);
            }
            self.env.watch.mark(now, mark);
        }
        self.goals.published(&view, &mut self.env.counts);
        self.processes.nodes[place].view = Some(Arc::clone(&view));
        self.dns.published(&mut self.env, &self.processes, place, &view);
        self.gateways.show_tables(&mut self.env, &self.processes, place);
        self.path_checks.published(&mut self.env, &self.processes, &self.planes, place);
    }
}

fn order_write(
    env: &mut Env,
    processes: &mut Processes,
    dns: &mut DnsServers,
    goals: &mut Goals,
    place: usize,
    batch: PersistBatch,
) {
    env.book.ordered(env.now, place, &batch);
    env.ask_oracles(|oracle, book| oracle.ordered(book, place, &batch));
    goals.ordered(env, processes, place, &batch);
    let entries = batch.entries.len();
    if env.params.trace || entries > 0 {
        env.note(Note::Ordered(place, batch.number, entries));
    }
    let node = &mut processes.nodes[place];
    let at = node.disk.order(env.now, batch, &mut env.streams.disk);
    let life = node.life;
    env.queue.put(at, Event::Stored { node: place, life });
    if let Some((CrashPoint::InWrite, down)) = processes.nodes[place].doom {
        processes.crash_for(env, dns, place, down);
    }
}

fn send(
    env: &mut Env,
    processes: &mut Processes,
    idle: &mut IdleActions,
    from: usize,
    to: MemberId,
    frame: Bytes,
    traffic: Traffic,
) {
    if let Some(vote) = Vote::read(&frame) {
        processes.nodes[from].voted = true;
        env.ask_oracles(|oracle, book| oracle.voted(book, vote));
    }
    let Some((place, first)) = send_frame(env, processes, idle, from, to, frame) else { return };
    if traffic == Traffic::Bulk {
        let delivered = first.is_some() && !env.network.is_cut(from, place);
        processes.local(env, from, first.unwrap_or(MS) * 2, Input::BulkSent { to, delivered });
    }
}

/// Sends a frame. Returns the receiver's index, and the delay unless the frame is lost. Returns
/// `None` for an unknown receiver.
pub(super) fn send_frame(
    env: &mut Env,
    processes: &Processes,
    idle: &mut IdleActions,
    from: usize,
    to: MemberId,
    frame: Bytes,
) -> Option<(usize, Option<Micros>)> {
    let ids = (processes.id_of(from), to);
    let to = processes.place_of(to)?;
    let mut fate = env.network.fate(&mut env.streams.network);
    for delay in [&mut fate.first, &mut fate.again].into_iter().flatten() {
        *delay += travel(env, from, to);
    }
    let rng = &mut env.streams.network;
    if let Some(kind) = env.network.befall(&frame, (from, to), &mut fate, rng) {
        env.see(Class::KindStruck);
        let on_link = env.network.struck(kind, (from, to)).any(|frames| frames.kind.is_none());
        if on_link {
            env.counts.see(Class::LinkStruck);
        }
        idle.frames_struck.extend(env.network.struck(kind, (from, to)).copied());
        if kind == Kind::Answers {
            env.see(Class::HeldReadAnswer);
        }
    }
    if fate.first.is_none() {
        env.see(Class::LostMessage);
    }
    for delay in [fate.first, fate.again].into_iter().flatten() {
        let event = Event::Deliver { from, to, ids, frame: Bytes::clone(&frame) };
        env.queue.put(env.now + delay, event);
    }
    env.draw(|picture, at| {
        let kind = frame::name_of(&frame);
        let arrives = |delay: Micros| at + delay;
        picture.sent(at, (from, to), kind, fate.first.map(arrives), false);
        if let Some(delay) = fate.again {
            picture.sent(at, (from, to), kind, Some(at + delay), true);
        }
    });
    if fate.again.is_some() {
        env.see(Class::DuplicateMessage);
    }
    Some((to, fate.first))
}

/// Returns the duration and the result of sending a notice, or a heartbeat, to a receiver.
fn notify(
    env: &mut Env,
    receivers: &Receivers,
    place: usize,
    target: &NotifyName,
    notice: Option<EventId>,
    timeout: Micros,
) -> (Micros, Result<ReceiptOutcome, String>) {
    let does = receivers.behaviour(target);
    if does != ReceiverBehaviour::Accepts {
        env.see(Class::ReceiverTrouble);
    }
    let Some((after, answer)) = env.reach(place, Outsider::Clients, timeout).zip(does.answer())
    else {
        return (timeout, Err("timed out".to_owned()));
    };
    // A notice that is refused for good has arrived too, and must not be sent again.
    let has_arrived = matches!(does, ReceiverBehaviour::Accepts | ReceiverBehaviour::Refuses);
    if let Some(notice) = notice.filter(|_| has_arrived) {
        env.ask_oracles(|oracle, _| oracle.notified(target, notice));
    }
    if notice.is_some() && does == ReceiverBehaviour::Accepts {
        env.watch.mark(env.now, Mark::Notified(target.clone()));
    }
    (after, Ok(answer))
}

/// Returns the duration and the result of a check of the public endpoint (front door).
fn check_public_endpoint(
    env: &mut Env,
    gateways: &Gateways,
    place: usize,
    timeout: Micros,
) -> (Micros, Result<ReceiptOutcome, String>) {
    match env.reach(place, Outsider::Door, timeout) {
        None => (timeout, Err("timed out".to_owned())),
        Some(after) if gateways.all[0].up => (after, Ok(ReceiptOutcome::FrontDoor)),
        Some(after) => (after, Err("connection refused".to_owned())),
    }
}
