//! The state machine of `biplane observer`. It runs checks, reports and votes like a controller,
//! but has no ledger. The controllers send it briefs with the state that it needs, and the leader
//! logs its commands.
//!
//! It is driven like the controller: `handle(now, input)`, then `poll()` until that returns `None`.
//! The last output is [`ObserverOutput::WaitUntil`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use biplane_model::{
    Collect as _, Incarnation, MemberId, Moment, ProbeOrder, ProbeResult, QuestionId, ServiceName,
    WallTime, read_json, whole_ms,
};
use bytes::Bytes;

use super::own_reports::{ObserverView, OwnReports};
use super::seen::{seen_frame, seen_of};
use super::turn::{landmarks_of, references_of};
use super::unrunnable::UnrunnableReportTimer;
use crate::controller::peer::{Brief, ObserverHeartbeat, PeerMessage};
use crate::controller::{Event, Level, limits};
use crate::health::{Changes, Prober};
use crate::ledger::{Ballot, Cluster, Member, ObserverState};

/// The start-up parameters of a standalone observer.
#[derive(Clone, Debug)]
pub struct ObserverBoot {
    /// The observer's id.
    pub me: MemberId,
    /// The observer's cluster file, which gives the controllers' addresses.
    pub cluster: Arc<Cluster>,
    /// The process number, incremented durably at each start.
    pub incarnation: Incarnation,
    /// The expiry of the observer's certificate, if known.
    pub certificate_until: Option<WallTime>,
    /// The seed for spreading check times. Equal seeds give equal runs.
    pub seed: u64,
}

/// An input to the observer.
#[derive(Clone, Debug)]
pub enum ObserverInput {
    /// The time of the last `WaitUntil` has been reached.
    TimePassed,
    /// A frame from an authenticated controller.
    Told {
        /// The sender.
        from: MemberId,
        frame: Bytes,
    },
    /// A health check has finished.
    Probed(ProbeResult),
    /// A reading of the wall clock.
    WallClock(WallTime),
    /// The observer uses a new certificate, with this expiry.
    Certificate(Option<WallTime>),
}

/// An action for the runtime to perform.
#[derive(Clone, Debug)]
pub enum ObserverOutput {
    /// Send a frame to a controller. It may be lost.
    Send {
        /// The recipient.
        to: MemberId,
        frame: Bytes,
    },
    /// The new list of controllers.
    Members(Vec<Member>),
    /// Start a health check.
    Probe(ProbeOrder),
    /// An event to log.
    Event(Event),
    /// Exit, because this process's reports cannot count. The text gives the reason and the remedy.
    Leave(String),
    /// Nothing is due before this time. Always the last output.
    WaitUntil(Moment),
}

/// An open confirmation round (question), as described by the last brief.
#[derive(Clone, Debug)]
struct OpenRound {
    services: BTreeSet<ServiceName>,
    ballot: Option<Ballot>,
}

/// The state machine of a standalone observer.
#[derive(Clone, Debug)]
pub struct Observer {
    me: MemberId,
    /// The controllers, with the addresses at which this observer reaches them.
    members: BTreeMap<MemberId, Member>,
    incarnation: Incarnation,
    certificate_until: u64,
    now: Moment,
    wall: (WallTime, Moment),
    prober: Prober,
    observing: OwnReports,
    /// The configuration in use, with its version.
    config: Option<(u64, Cluster)>,
    /// The log index of the newest brief applied.
    taken: u64,
    held: Option<ObserverState>,
    questions: BTreeMap<QuestionId, OpenRound>,
    present_due: Moment,
    unrunnable_timer: UnrunnableReportTimer,
    left: bool,
    outputs: VecDeque<ObserverOutput>,
}

impl Observer {
    /// Creates an observer. It runs no checks until a controller has sent it the configuration.
    pub fn start(now: Moment, boot: ObserverBoot) -> Self {
        let ObserverBoot { me, cluster, incarnation, certificate_until, seed } = boot;
        Self {
            me,
            members: cluster.members.clone(),
            incarnation,
            certificate_until: certificate_until.unwrap_or_default().0,
            now,
            wall: (WallTime::default(), now),
            prober: Prober::new(seed ^ me.0),
            observing: OwnReports::default(),
            config: None,
            taken: 0,
            held: None,
            questions: BTreeMap::new(),
            present_due: now,
            unrunnable_timer: UnrunnableReportTimer::default(),
            left: false,
            outputs: VecDeque::new(),
        }
    }

    /// Handles one input, then does the work that is due.
    pub fn handle(&mut self, now: Moment, input: ObserverInput) {
        assert!(now >= self.now, "one process's clock never goes back");
        self.now = now;
        match input {
            ObserverInput::TimePassed => {}
            ObserverInput::Told { from, frame } => self.on_controller_frame(from, &frame),
            ObserverInput::Probed(result) => self.on_probed(result),
            ObserverInput::WallClock(wall) => self.wall = (wall, now),
            ObserverInput::Certificate(until) => {
                self.certificate_until = until.unwrap_or_default().0;
            }
        }
        if !self.left {
            self.turn();
        }
        let wake = self.prober.next_due().min(self.present_due).min(self.observing.next_due());
        self.outputs.push_back(ObserverOutput::WaitUntil(wake));
    }

    /// Returns the next output, or `None` after the `WaitUntil` that ends an input's outputs.
    pub fn poll(&mut self) -> Option<ObserverOutput> {
        self.outputs.pop_front()
    }

    fn turn(&mut self) {
        while let Some(order) = self.prober.poll(self.now) {
            self.outputs.push_back(ObserverOutput::Probe(order));
        }
        let changes = self.prober.given_up();
        self.on_changes(changes);
        if self.now >= self.present_due {
            self.present_due = self.now + limits::HEARTBEAT;
            self.send_heartbeat();
        }
        self.observing.clear_wake_time();
        if self.config.is_none() {
            return;
        }
        let me = self.me;
        let incarnation = self.incarnation;
        let now = self.now;
        let eye = ObserverView { me, incarnation, now, prober: &self.prober };
        let rounds = &self.questions;
        let vote = |id: QuestionId| rounds.get(&id).map(|open| open.ballot.as_ref());
        let commands = self.observing.commands(&eye, self.held.as_ref(), vote);
        // Send to all controllers. The leader accepts the commands and the others ignore them.
        for message in PeerMessage::forward(&commands) {
            self.send_all(&message);
        }
    }

    fn send_heartbeat(&mut self) {
        let (wall, at) = self.wall;
        let since = whole_ms(self.now.since(at));
        let present = ObserverHeartbeat {
            incarnation: self.incarnation,
            taken: self.taken,
            config: self.config.as_ref().map_or(0, |(version, _)| *version),
            wall: wall.0.saturating_add(since),
            certificate_until: self.certificate_until,
        };
        self.send_all(&PeerMessage::Present(present));
        let config = self.config.as_ref().map(|(_, config)| config);
        let unrunnable_timer = &mut self.unrunnable_timer;
        let unmade =
            config.and_then(|config| unrunnable_timer.frame(self.now, &self.prober, config));
        if let Some(frame) = unmade {
            self.send_frame(&frame);
        }
    }

    fn send_all(&mut self, message: &PeerMessage) {
        self.send_frame(&message.encode());
    }

    fn send_frame(&mut self, frame: &Bytes) {
        for controller in self.members.keys() {
            let to = *controller;
            let frame = frame.clone();
            self.outputs.push_back(ObserverOutput::Send { to, frame });
        }
    }

    fn emit_event(&mut self, level: Level, kind: &'static str, text: String) {
        self.outputs.push_back(ObserverOutput::Event(Event { level, kind, text, group: None }));
    }

    fn on_probed(&mut self, result: ProbeResult) {
        let changes = self.prober.on_result(self.now, result);
        self.on_changes(changes);
    }

    fn on_changes(&mut self, changes: Changes) {
        let rounds = &self.questions;
        self.observing.on_changes(&changes, |service| {
            let of = |(id, open): (&QuestionId, &OpenRound)| {
                open.services.contains(service).then_some(*id)
            };
            rounds.iter().find_map(of)
        });
        let Changes { suspects, .. } = changes;
        if !suspects.is_empty() {
            let plane = |plane: usize| u8::try_from(plane).unwrap_or(u8::MAX);
            let suspects = suspects.into_iter().map(|(service, at)| (service, plane(at))).collect();
            self.send_all(&PeerMessage::Suspect(suspects));
        }
    }

    fn on_controller_frame(&mut self, from: MemberId, frame: &Bytes) {
        match PeerMessage::decode(frame) {
            Some(PeerMessage::Brief(brief)) => self.on_brief(from, brief),
            Some(PeerMessage::WantSeen { ask, group }) => {
                let config = self.config.as_ref().map(|(_, config)| config);
                let seen = config.map(|config| seen_of(&self.prober, config, &group, self.now));
                let frame = seen_frame(ask, &seen.unwrap_or_default());
                self.outputs.push_back(ObserverOutput::Send { to: from, frame });
            }
            _ => {
                let text = format!("controller {from} sent a frame that this version cannot read");
                self.emit_event(Level::Warn, "peer", text);
            }
        }
    }

    /// Applies a brief. Controllers may lag behind each other, so a brief older than the last one
    /// is ignored.
    fn on_brief(&mut self, from: MemberId, brief: Brief) {
        let Brief { index, config, settings, held, questions } = brief;
        if index < self.taken || self.left {
            return;
        }
        let known = self.config.as_ref().is_some_and(|(version, _)| *version == config);
        if !known && !settings.is_some_and(|json| self.configure(from, config, &json)) {
            // The brief is unusable without its configuration, which the controller will resend.
            return;
        }
        if self.taken == 0 && held.is_none() {
            return;
        }
        let me = self.me;
        let incarnation = self.incarnation;
        let now = self.now;
        if let Some(held) = held {
            let acknowledged = changed(self.held.as_ref(), held.as_ref());
            self.held = held;
            if self.is_superseded() {
                return;
            }
            let eye = ObserverView { me, incarnation, now, prober: &self.prober };
            self.observing.on_reported(&eye, self.held.as_ref(), &acknowledged);
            self.observing.on_announced(incarnation, self.held.as_ref());
        }
        self.take_rounds(questions);
        self.taken = index;
    }

    /// Adopts a configuration. Returns false if it is unreadable or does not list this observer.
    fn configure(&mut self, from: MemberId, version: u64, json: &[u8]) -> bool {
        let Ok(cluster) = read_json::<Cluster>(json) else {
            let text = format!(
                "controller {from} sent a configuration that this version cannot read: start a newer version"
            );
            self.emit_event(Level::Error, "config", text);
            return false;
        };
        let Some(site) = cluster.observers.get(&self.me).map(|me| me.site.clone()) else {
            return false;
        };
        let planes = cluster.planes.each_ref().map(|plane| plane.name.clone());
        self.follow_controllers(&cluster);
        let address = |controller: &Member| {
            self.members.get(&controller.id).unwrap_or(controller).member_address.endpoint()
        };
        let references = references_of(&cluster, &site, address);
        self.prober.locate_planes(landmarks_of(&cluster, &site, address));
        let interval = cluster.timing.reference_interval;
        self.prober.configure(self.now, &planes, &cluster.services, &references, interval);
        self.config = Some((version, cluster));
        self.observing.announce(&self.prober);
        self.emit_event(Level::Info, "config", format!("uses configuration {version}"));
        true
    }

    /// Updates the controllers' addresses. One from the local file is used until that controller is
    /// replaced or its address in the log changes.
    fn follow_controllers(&mut self, cluster: &Cluster) {
        let before = self.config.as_ref().map(|(_, config)| &config.members);
        let reached = |(id, logged): (&MemberId, &Member)| {
            let was = before.and_then(|before| before.get(id));
            let stays = was.is_none_or(|was| was.member_address == logged.member_address);
            (*id, self.members.get(id).filter(|_| stays).unwrap_or(logged).clone())
        };
        let controllers: BTreeMap<MemberId, Member> =
            cluster.members.iter().map(reached).collect_map();
        if controllers != self.members {
            self.outputs
                .push_back(ObserverOutput::Members(controllers.values().cloned().collect()));
            self.members = controllers;
        }
    }

    /// Returns true and requests an exit if the ledger has a newer incarnation of this observer,
    /// because this process's reports would be rejected for ever.
    fn is_superseded(&mut self) -> bool {
        let newest = self.held.as_ref().map(|held| held.incarnation);
        let Some(newest) = newest.filter(|newest| *newest > self.incarnation) else { return false };
        self.left = true;
        let why = format!(
            "the cluster has heard this observer's incarnation {}, and this process is incarnation {}: does another \
             process run on another data directory, or was the directory replaced? If it is lost for good, take the \
             observer out of the configuration and put it back (`biplane config apply`), then start it again",
            newest.0, self.incarnation.0
        );
        self.outputs.push_back(ObserverOutput::Leave(why));
        true
    }

    fn take_rounds(&mut self, open_rounds: Vec<(QuestionId, Vec<ServiceName>, Option<Ballot>)>) {
        let was = std::mem::take(&mut self.questions);
        for (id, services, ballot) in open_rounds {
            let services: BTreeSet<ServiceName> = services.into_iter().collect();
            let open = OpenRound { services, ballot };
            match was.get(&id) {
                None => {
                    self.prober.question(self.now, &open.services);
                    self.observing.on_asked(self.now, id);
                }
                Some(was) => {
                    let me = self.me;
                    let incarnation = self.incarnation;
                    let now = self.now;
                    let eye = ObserverView { me, incarnation, now, prober: &self.prober };
                    let acknowledged = voted(was.ballot.as_ref(), open.ballot.as_ref());
                    self.observing.on_voted(&eye, id, open.ballot.as_ref(), &acknowledged);
                }
            }
            self.questions.insert(id, open);
        }
        let rounds = &self.questions;
        self.observing.keep_open(|id| rounds.contains_key(&id));
    }
}

/// Returns the services whose reported state in the ledger has changed.
fn changed(was: Option<&ObserverState>, is: Option<&ObserverState>) -> Vec<ServiceName> {
    let empty = BTreeMap::new();
    let [was, is] = [was, is].map(|state| state.map_or(&empty, |state| &*state.states));
    differing(was, is)
}

fn voted(was: Option<&Ballot>, is: Option<&Ballot>) -> Vec<ServiceName> {
    let empty = BTreeMap::new();
    let [was, is] = [was, is].map(|vote| vote.map_or(&empty, |vote| &vote.states));
    differing(was, is)
}

fn differing<T: PartialEq>(
    was: &BTreeMap<ServiceName, T>,
    is: &BTreeMap<ServiceName, T>,
) -> Vec<ServiceName> {
    let names: BTreeSet<&ServiceName> = was.keys().chain(is.keys()).collect();
    names.into_iter().filter(|name| was.get(*name) != is.get(*name)).cloned().collect()
}
