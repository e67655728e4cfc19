//! The test harness `Trio`: three controllers, their disks, a network and two planes, on one
//! virtual clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use biplane_kernel::controller::testing::FrameKind;
use biplane_kernel::ledger::RULESET;
use biplane_kernel::policy::Mode;
use biplane_kernel::switchover::Hook;
use biplane_kernel::zone::EpochRecord;
use biplane_model::{Endpoint, HostName, ProbeFault, ProbeOrder, ProbeResult, ProbeTimings};
use serde_json::{Value, json};

use super::visitors::StandaloneObservers;
use super::written::write;
use super::*;

pub(super) struct Node {
    pub(super) controller: Controller,
    wake: Moment,
    view: Option<Arc<View>>,
}

impl Node {
    /// Returns the controller's whole state, as the journal stores it.
    pub(super) fn checkpoint(&self) -> Value {
        serde_json::from_slice(&self.controller.to_json().expect("it is quiet")).expect("JSON")
    }

    /// Replaces the field of the controller's checkpoint at this JSON pointer.
    pub(super) fn overwrite(&mut self, field: &str, value: Value) {
        let mut checkpoint = self.checkpoint();
        *checkpoint.pointer_mut(field).expect("a field of the checkpoint") = value;
        self.controller = Controller::from_json(checkpoint.to_string().as_bytes()).unwrap();
    }

    pub(super) fn size(&self, of: &str) -> usize {
        self.controller.sizes().iter().find(|size| size.of == of).expect("a known table").is
    }
}

/// Faults of the network between the controllers.
#[derive(Default)]
pub(super) struct Network {
    /// A controller that receives nothing. Its own frames still arrive.
    pub(super) receives_nothing: Option<MemberId>,
    /// A controller whose outgoing frames are held back.
    pub(super) muffled: Option<MemberId>,
    muffled_frames: Vec<(MemberId, Input)>,
    /// Controllers whose commands for the leader are lost.
    pub(super) mute: BTreeSet<MemberId>,
    /// A controller to which Raft messages of more than 100 bytes are lost.
    pub(super) narrow: Option<MemberId>,
}

/// The receiver of alarm notifications.
pub(super) struct Pager {
    /// Whether every delivery fails.
    pub(super) fails_all_deliveries: bool,
    /// Computes the receiver's response to a message body.
    pub(super) receiver: fn(&str) -> Result<ReceiptOutcome, String>,
    /// The bodies of the accepted messages.
    pub(super) told: std::cell::RefCell<Vec<String>>,
    /// The same, each with the name of its receiver.
    pub(super) told_whom: std::cell::RefCell<Vec<(String, String)>>,
    /// A receiver that refuses every message.
    pub(super) deleted: &'static str,
}

pub(super) struct Trio {
    pub(super) now: Moment,
    pub(super) nodes: BTreeMap<MemberId, Node>,
    pub(super) disks: BTreeMap<MemberId, Recovered>,
    pub(super) cluster: Arc<Cluster>,
    /// The newest ruleset that a controller supports when it starts.
    ruleset: u32,
    /// The number of entries above which a controller that starts will compact its log.
    pub(super) log_entries: usize,
    pub(super) inputs: VecDeque<(MemberId, Input)>,
    up: BTreeMap<String, bool>,
    /// Observers that cannot see plane east.
    pub(super) blind: BTreeSet<MemberId>,
    /// Observers that cannot run their checks of plane east.
    pub(super) unable: BTreeSet<MemberId>,
    /// A controller whose disk is stalled. Its write receipts wait in `stalled_receipts`.
    pub(super) stalled: Option<MemberId>,
    stalled_receipts: Vec<(MemberId, Input)>,
    /// The number of upcoming effect receipts to drop.
    pub(super) lost_receipts: usize,
    /// Whether effects fail with "no answer", including the DNS queries of a verification.
    pub(super) silent_dns: bool,
    /// How long a probe takes.
    pub(super) probe_duration: fn(&Endpoint) -> Duration,
    /// The switchover hooks that were run, in order. Their results are set in `hook_results`; the
    /// default is success.
    pub(super) ran: std::cell::RefCell<Vec<Hook>>,
    /// The groups whose lag was polled, in order.
    pub(super) lags_asked: Vec<String>,
    pub(super) hook_results: BTreeMap<Hook, Result<String, String>>,
    /// The result of the check in a group's `abort` table.
    pub(super) checked: Result<(), String>,
    /// Unanswered requests to fencing devices, as (controller, fences, effect, host).
    pub(super) devices_asked: Vec<(MemberId, Vec<FenceOrder>, EffectId, HostName)>,
    pub(super) network: Network,
    pub(super) pager: Pager,
    pub(super) visitors: StandaloneObservers,
    pub(super) replies: BTreeMap<u64, Response>,
    next_request: u64,
    pub(super) turns: usize,
    pub(super) trace: Vec<String>,
}

impl Trio {
    pub(super) fn new(mode: Mode) -> Self {
        Self::of(settings::cluster(mode))
    }

    pub(super) fn of(cluster: Cluster) -> Self {
        Self::of_version(cluster, RULESET)
    }

    /// Like `of`, with controllers that support no ruleset after this one.
    pub(super) fn of_version(cluster: Cluster, ruleset: u32) -> Self {
        let mut trio = Self {
            now: Moment::from_micros(1_000_000),
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            cluster: Arc::new(cluster),
            ruleset,
            log_entries: limits::LOG_ENTRIES,
            inputs: VecDeque::new(),
            up: BTreeMap::from([("10.0.0.1".to_owned(), true), ("10.0.0.2".to_owned(), true)]),
            blind: BTreeSet::new(),
            unable: BTreeSet::new(),
            stalled: None,
            stalled_receipts: Vec::new(),
            lost_receipts: 0,
            silent_dns: false,
            probe_duration: |_| Duration::ZERO,
            ran: std::cell::RefCell::default(),
            lags_asked: Vec::new(),
            hook_results: BTreeMap::new(),
            checked: Ok(()),
            devices_asked: Vec::new(),
            network: Network::default(),
            pager: Pager {
                fails_all_deliveries: false,
                told_whom: Default::default(),
                deleted: "",
                receiver: |_| Ok(ReceiptOutcome::Told),
                told: std::cell::RefCell::default(),
            },
            visitors: StandaloneObservers::default(),
            replies: BTreeMap::new(),
            next_request: 0,
            turns: 0,
            trace: Vec::new(),
        };
        for id in 1..=3 {
            trio.disks.insert(MemberId(id), Recovered::default());
            trio.restart(MemberId(id));
        }
        trio
    }

    /// Returns a trio that sees both planes as up.
    pub(super) fn steady(mode: Mode) -> Self {
        Self::steady_of(settings::cluster(mode))
    }

    /// Like `steady`, with the given configuration.
    pub(super) fn steady_of(cluster: Cluster) -> Self {
        let mut trio = Self::of(cluster);
        trio.run_until("both planes up", |t| {
            t.configured()
                && [0, 1].into_iter().all(|at| {
                    let ledger = t.nodes.values().next().expect("a node").controller.ledger();
                    let evidence = biplane_kernel::ledger::Evidence::Reports;
                    ledger.sum(&group("shop"), at, evidence).good()
                })
        });
        trio
    }

    pub(super) fn restart(&mut self, id: MemberId) {
        self.restart_with(id, Learned::default());
    }

    pub(super) fn restart_with(&mut self, id: MemberId, learned: Learned) {
        let disk = self.disks.get_mut(&id).expect("a disk for each member");
        disk.incarnation.0 += 1;
        let boot = Boot {
            me: id,
            founders: None,
            cluster: Arc::clone(&self.cluster),
            text: Arc::from(""),
            certificate_until: None,
            recovered: disk.clone(),
            seed: 7,
            log_entries: self.log_entries,
            ruleset: self.ruleset,
            raise: Raise::AtOnce,
            learned: Arc::new(learned),
        };
        let controller = Controller::start(self.now, boot).expect("a sound disk");
        self.nodes.insert(id, Node { controller, wake: self.now, view: None });
        self.inputs.push_back((id, Input::WallClock(WallTime(1_700_000_000_000))));
    }

    /// Changes a running controller's version. A restart could cause an election, which would hide
    /// what the leader remembers.
    pub(super) fn set_version(&mut self, id: u64, ruleset: u32, raise: Raise) {
        self.run_until("a quiet controller", |t| t.nodes[&MemberId(id)].controller.is_quiet());
        let node = self.nodes.get_mut(&MemberId(id)).expect("it lives");
        node.overwrite("/soft/agreement/ruleset", json!(ruleset));
        node.overwrite("/soft/raising", json!({ "raise": raise }));
    }

    pub(super) fn kill(&mut self, id: MemberId) {
        self.nodes.remove(&id);
        self.inputs.retain(|(to, _)| *to != id);
    }

    /// Completes the stalled disk's writes, in order.
    pub(super) fn release_disk(&mut self) {
        self.stalled = None;
        self.inputs.extend(self.stalled_receipts.drain(..));
    }

    /// Delivers the held-back frames, in order.
    pub(super) fn unmuffle(&mut self) {
        self.network.muffled = None;
        self.inputs.extend(self.network.muffled_frames.drain(..));
    }

    pub(super) fn set_plane(&mut self, name: &str, up: bool) {
        let host = if name == "east" { "10.0.0.1" } else { "10.0.0.2" };
        self.up.insert(host.to_owned(), up);
    }

    pub(super) fn run(&mut self, span: Duration) {
        let until = self.now + span;
        while self.now < until {
            self.step(until);
        }
    }

    pub(super) fn run_until(&mut self, what: &str, done: impl Fn(&Self) -> bool) {
        let until = self.now + Duration::from_secs(60);
        while !done(self) {
            assert!(self.now < until, "waited a minute for: {what}\n{}", self.trace.join("\n"));
            self.step(until);
        }
    }

    fn step(&mut self, until: Moment) {
        while let Some((to, input)) = self.inputs.pop_front() {
            self.feed(to, input);
            self.run_observers();
        }
        let next = self.nodes.values().map(|node| node.wake).min().unwrap_or(until);
        let next = next.min(until).min(self.visitors.wake());
        self.now = next.max(self.now + Duration::from_micros(1));
        let due = self.nodes.iter().filter(|(_, node)| node.wake <= self.now);
        let due: Vec<MemberId> = due.map(|(id, _)| *id).collect();
        for id in due {
            self.feed(id, Input::TimePassed);
        }
        self.run_observers();
    }

    pub(super) fn feed(&mut self, id: MemberId, input: Input) {
        let now = self.now;
        let Some(node) = self.nodes.get_mut(&id) else { return };
        self.turns += 1;
        node.controller.handle(now, input);
        let mut outputs = Vec::new();
        while let Some(output) = node.controller.poll() {
            outputs.push(output);
        }
        let beyond = node.controller.sizes().into_iter().find(|size| size.is > size.at_most);
        assert_eq!(beyond, None, "member {id} keeps more than it may");
        for output in outputs {
            self.carry_out(id, output);
        }
    }

    fn carry_out(&mut self, id: MemberId, output: Output) {
        match output {
            Output::Persist(batch) => {
                let number = batch.number;
                write(self.disks.get_mut(&id).expect("a disk for each member"), batch);
                let receipt = (id, Input::Persisted { number });
                if self.stalled == Some(id) {
                    self.stalled_receipts.push(receipt);
                } else {
                    self.inputs.push_back(receipt);
                }
            }
            Output::Send { to, frame, traffic } => {
                let lost = match FrameKind::of(&frame) {
                    FrameKind::Forward => self.network.mute.contains(&id),
                    FrameKind::Raft { bytes } => bytes > 100 && self.network.narrow == Some(to),
                    FrameKind::Other => false,
                };
                if lost || self.network.receives_nothing == Some(to) {
                    return;
                }
                if self.visitors.takes(id, to, &frame) {
                    return;
                }
                if traffic == Traffic::Bulk {
                    let delivered = self.nodes.contains_key(&to);
                    self.inputs.push_back((id, Input::BulkSent { to, delivered }));
                }
                let frame = (to, Input::Peer { from: id, frame });
                if self.network.muffled == Some(id) {
                    self.network.muffled_frames.push(frame);
                } else {
                    self.inputs.push_back(frame);
                }
            }
            Output::Probe(order) => {
                let result = self.probe(id, &order);
                self.inputs.push_back((id, Input::Probed(result)));
            }
            Output::Perform(order) => self.take_effect(id, order),
            Output::Reply { id, response } => {
                self.replies.insert(id.0, response);
            }
            Output::Publish(view) => {
                let node = self.nodes.get_mut(&id).expect("it just spoke");
                node.view = Some(view);
            }
            Output::Event(event) => {
                let at = self.now.as_micros();
                self.trace.push(format!("{at} {id} {} {}", event.kind, event.text));
            }
            Output::Measured { .. } | Output::Audit(_) => {}
            Output::WaitUntil(moment, _) => {
                self.nodes.get_mut(&id).expect("it just spoke").wake = moment;
            }
        }
    }

    fn take_effect(&mut self, id: MemberId, order: EffectOrder) {
        let EffectOrder { id: effect, effect: what, .. } = order;
        if let Effect::CutOff { host, orders, .. } = what {
            return self.devices_asked.push((id, orders, effect, host));
        }
        if let Effect::Hook(order) = &what
            && order.switchover.is_none()
        {
            self.lags_asked.push(order.group.clone());
        }
        if self.lost_receipts > 0 {
            self.lost_receipts -= 1;
            return;
        }
        let outcome =
            if self.silent_dns { Err("no answer".to_owned()) } else { self.perform(&what) };
        let receipt = Receipt { id: effect, outcome };
        self.inputs.push_back((id, Input::Receipt(receipt)));
    }

    pub(super) fn probe(&self, id: MemberId, order: &ProbeOrder) -> ProbeResult {
        let host = &order.target.endpoint.host;
        let hidden = host == "10.0.0.1" && self.blind.contains(&id);
        let controller = host.strip_prefix("10.1.0.").and_then(|n| n.parse().ok()).map(MemberId);
        let up = controller.map_or_else(
            || self.up.get(host).copied().unwrap_or(false),
            |controller| self.nodes.contains_key(&controller),
        );
        let outcome = if host == "10.0.0.1" && self.unable.contains(&id) {
            Err(ProbeFault::NotProbed("no name server answers".to_owned()))
        } else if up && !hidden {
            Ok(())
        } else {
            Err(ProbeFault::Refused)
        };
        ProbeResult {
            id: order.id,
            began: self.now,
            outcome,
            timings: ProbeTimings {
                total: (self.probe_duration)(&order.target.endpoint),
                ..ProbeTimings::default()
            },
        }
    }

    fn perform(&self, effect: &Effect) -> Result<ReceiptOutcome, String> {
        match effect {
            Effect::AskDns { member, name, .. } => {
                let view = self.nodes.get(member).and_then(|node| node.view.clone());
                let zones = view.ok_or("no answer")?.zones.clone();
                let owner = format!("_biplane.{name}");
                let set =
                    zones.values().find_map(|zone| zone.names.get(&owner)).ok_or("no name")?;
                let text = set.txt.first().ok_or("no text")?;
                let record = EpochRecord::from_text(text).ok_or("no epoch")?;
                Ok(ReceiptOutcome::Dns(record))
            }
            Effect::KnockFrontDoor { .. } => Ok(ReceiptOutcome::FrontDoor),
            Effect::Query { .. } => Err("connection refused".to_owned()),
            Effect::Hook(order) => {
                if order.switchover.is_some() {
                    self.ran.borrow_mut().push(order.hook);
                }
                let expected = self.hook_results.get(&order.hook).cloned();
                expected.unwrap_or_else(|| Ok(String::new())).map(ReceiptOutcome::Hook)
            }
            Effect::CutOff { .. } => Err("the test answers".to_owned()),
            Effect::Check(_) => self.checked.clone().map(|()| ReceiptOutcome::Passed),
            Effect::Notify { body, target, .. } => {
                if target.as_str() == self.pager.deleted {
                    return Ok(ReceiptOutcome::Refused("status 404".to_owned()));
                }
                if self.pager.fails_all_deliveries {
                    return Err("nobody listens".to_owned());
                }
                let answer = (self.pager.receiver)(body);
                if answer == Ok(ReceiptOutcome::Told) {
                    self.pager.told.borrow_mut().push(body.clone());
                    self.pager.told_whom.borrow_mut().push((target.to_string(), body.clone()));
                }
                answer
            }
        }
    }

    pub(super) fn ask(&mut self, at: u64, switch: SwitchRequest) -> Response {
        self.ask_action(at, Action::Switch(switch))
    }

    pub(super) fn ask_action(&mut self, at: u64, action: Action) -> Response {
        self.ask_action_by("operator", at, action)
    }

    pub(super) fn ask_action_by(&mut self, who: &str, at: u64, action: Action) -> Response {
        self.next_request += 1;
        let id = self.next_request;
        let request = ClientRequest::new(RequestId(id), who.to_owned(), action);
        self.inputs.push_back((MemberId(at), Input::Request(request)));
        self.run_until("a reply", |t| t.replies.contains_key(&id));
        self.replies.remove(&id).expect("it was just seen")
    }

    pub(super) fn leader(&self) -> Option<MemberId> {
        self.nodes.iter().find(|(_, node)| testing::leads(&node.controller)).map(|(id, _)| *id)
    }

    pub(super) fn configured(&self) -> bool {
        self.nodes
            .values()
            .all(|node| node.view.as_ref().is_some_and(|view| view.cluster.is_some()))
    }

    pub(super) fn views(&self) -> impl Iterator<Item = &Arc<View>> {
        self.nodes.values().filter_map(|node| node.view.as_ref())
    }

    pub(super) fn view(&self, id: u64) -> View {
        self.nodes[&MemberId(id)].controller.view()
    }

    pub(super) fn all_on(&self, name: &str) -> bool {
        self.views().all(|view| {
            view.routes.get(&group("shop")).is_some_and(|route| route.plane == plane(name))
        })
    }

    pub(super) fn last_state(&self) -> String {
        let view = self.nodes.values().next().expect("a node").controller.view();
        view.switchovers().next().map(|record| record.state).unwrap_or_default()
    }
}
