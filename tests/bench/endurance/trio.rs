//! Three nodes, a network and two planes, on one virtual clock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_harness::cluster::NODES;
use biplane_kernel::controller::{
    Action, ClientRequest, Effect, EffectOrder, Input, Output, Receipt, ReceiptOutcome, RequestId,
    Response, Traffic, View,
};
use biplane_kernel::zone::EpochRecord;
use biplane_model::{
    MemberId, Moment, ProbeFault, ProbeOrder, ProbeResult, ProbeTimings, WallTime,
};

use super::super::cluster::plane_host;
use super::node::{Node, Sizes};

/// The one-way delay between members, and the unit for the delays of disks and probes.
const HOP: Duration = Duration::from_micros(200);

/// The three nodes, and their simulated surroundings.
pub(super) struct Trio {
    pub(super) now: Moment,
    pub(super) nodes: Vec<Node>,
    /// The pending inputs by time, each with its node and that node's number of starts. An input is
    /// dropped if the node has died or restarted since.
    queue: BTreeMap<(Moment, u64), (usize, u32, Input)>,
    queued: u64,
    /// The endpoints that are down, as (plane, port).
    pub(super) dead: std::collections::BTreeSet<(usize, u16)>,
    /// The outstanding requests, each with its node and the caller's number.
    asked: BTreeMap<RequestId, (usize, u64)>,
    requests: u64,
    /// The responses, each with the number that the caller gave its request.
    pub(super) answers: Vec<(u64, Response)>,
    /// The wall clock at virtual time 0, in milliseconds.
    wall: u64,
    pub(super) turns: u64,
    /// The maximum of each size over all nodes, since the last `take_seen`.
    largest: Sizes,
    /// The memory of this process in KiB, for each sample since the last `take_seen`.
    memory: Vec<u64>,
    pub(super) slowest_start: Duration,
}

impl Trio {
    /// Starts the nodes. `wall` is the initial wall clock in milliseconds.
    pub(super) fn new(nodes: Vec<Node>, wall: u64) -> Self {
        let mut trio = Self {
            now: Moment::from_micros(1_000_000),
            nodes,
            queue: BTreeMap::new(),
            queued: 0,
            dead: std::collections::BTreeSet::new(),
            asked: BTreeMap::new(),
            requests: 0,
            answers: Vec::new(),
            wall,
            turns: 0,
            largest: Sizes::default(),
            memory: Vec::new(),
            slowest_start: Duration::ZERO,
        };
        (0..NODES.len()).for_each(|node| trio.start(node));
        trio
    }

    /// Starts a node's process.
    pub(super) fn start(&mut self, node: usize) {
        let (took, outputs) = self.nodes[node].start(self.now);
        self.slowest_start = self.slowest_start.max(took);
        self.carry_out(node, outputs);
        self.tell_the_time(node);
    }

    /// Kills a node's process. Its outstanding requests are never answered.
    pub(super) fn kill(&mut self, node: usize) {
        self.nodes[node].kill();
        self.asked.retain(|_, (at, _)| *at != node);
    }

    /// Sends a node the current wall clock time.
    pub(super) fn tell_the_time(&mut self, node: usize) {
        let wall = WallTime(self.wall + self.now.as_micros() / 1000);
        self.put(node, Duration::ZERO, Input::WallClock(wall));
    }

    /// Returns the wall clock in milliseconds.
    pub(super) const fn wall(&self) -> u64 {
        self.wall + self.now.as_micros() / 1000
    }

    pub(super) fn put(&mut self, node: usize, after: Duration, input: Input) {
        self.queued += 1;
        let life = self.nodes[node].lives;
        self.queue.insert((self.now + after, self.queued), (node, life, input));
    }

    /// Advances virtual time to `until`, handling all inputs and timers that are due.
    pub(super) fn run_until(&mut self, until: Moment) {
        loop {
            let first = self.queue.keys().next().map_or(Moment::NEVER, |key| key.0);
            let living = self.nodes.iter().filter(|node| node.lives());
            let wake = living.map(|node| node.wake).min().unwrap_or(Moment::NEVER);
            if first.min(wake) > until {
                self.now = self.now.max(until);
                return;
            }
            if first <= wake {
                let (_, (node, life, input)) = self.queue.pop_first().expect("it was just seen");
                self.now = self.now.max(first);
                if self.nodes[node].lives() && self.nodes[node].lives == life {
                    self.turn(node, input);
                }
            } else {
                self.now = self.now.max(wake);
                let due = |node: &Node| node.lives() && node.wake == wake;
                let node = self.nodes.iter().position(due).expect("it was just seen");
                self.turn(node, Input::TimePassed);
            }
        }
    }

    fn turn(&mut self, node: usize, input: Input) {
        self.turns += 1;
        let outputs = self.nodes[node].handle(self.now, input);
        self.carry_out(node, outputs);
    }

    fn carry_out(&mut self, node: usize, outputs: Vec<Output>) {
        for output in outputs {
            self.carry_out_one(node, output);
        }
    }

    fn carry_out_one(&mut self, node: usize, output: Output) {
        let me = MemberId(node as u64 + 1);
        match output {
            Output::Persist(batch) => {
                self.nodes[node].persist(&batch);
                self.put(node, HOP, Input::Persisted { number: batch.number });
            }
            Output::Send { to, frame, traffic } => {
                let at = place(to);
                let delivered = self.nodes[at].lives();
                if traffic == Traffic::Bulk {
                    self.put(node, 2 * HOP, Input::BulkSent { to, delivered });
                } else if !delivered {
                    self.put(node, HOP, Input::PeerUnreachable(to));
                }
                self.put(at, HOP, Input::Peer { from: me, frame });
            }
            Output::Probe(order) => {
                let result = self.probe(&order);
                self.put(node, 5 * HOP, Input::Probed(result));
            }
            Output::Perform(EffectOrder { id, effect, .. }) => {
                let receipt = Receipt { id, outcome: self.perform(&effect) };
                self.put(node, 5 * HOP, Input::Receipt(receipt));
            }
            Output::Reply { id, response } => {
                if let Some((_, number)) = self.asked.remove(&id) {
                    self.answers.push((number, response));
                }
            }
            Output::Publish(view) => self.nodes[node].view = Some(view),
            Output::Audit(record) => self.nodes[node].note(&record),
            Output::Event(_) | Output::Measured { .. } => {}
            Output::WaitUntil(moment, _) => self.nodes[node].wake = moment,
        }
    }

    fn probe(&self, order: &ProbeOrder) -> ProbeResult {
        let endpoint = &order.target.endpoint;
        let plane = (0..2).find(|plane| plane_host(*plane) == endpoint.host);
        let up = plane.is_none_or(|plane| !self.dead.contains(&(plane, endpoint.port)));
        ProbeResult {
            id: order.id,
            began: self.now,
            outcome: if up { Ok(()) } else { Err(ProbeFault::Refused) },
            timings: ProbeTimings::default(),
        }
    }

    fn perform(&self, effect: &Effect) -> Result<ReceiptOutcome, String> {
        match effect {
            Effect::AskDns { member, name, .. } => {
                let view = self.nodes[place(*member)].view.as_ref().ok_or("no answer")?;
                let owner = format!("_biplane.{name}");
                let set = view.zones.values().find_map(|zone| zone.names.get(&owner));
                let text = set.and_then(|set| set.txt.first()).ok_or("no text")?;
                Ok(ReceiptOutcome::Dns(EpochRecord::from_text(text).ok_or("no epoch")?))
            }
            Effect::KnockFrontDoor { .. } => Ok(ReceiptOutcome::FrontDoor),
            Effect::Notify { .. } => Ok(ReceiptOutcome::Told),
            Effect::Check(_) | Effect::Query { .. } => Err("it has no such checks".to_owned()),
            Effect::Hook(_) => Err("no programs here".to_owned()),
            Effect::CutOff { .. } => Err("it has no device".to_owned()),
        }
    }

    /// Sends a request to a node. The response appears in `answers` with this number.
    pub(super) fn ask(&mut self, node: usize, number: u64, action: Action) {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.asked.insert(id, (node, number));
        let request = ClientRequest::new(id, "operator".to_owned(), action);
        self.put(node, HOP, Input::Request(request));
    }

    /// Returns the number of outstanding requests.
    pub(super) fn waiting(&self) -> usize {
        self.asked.len()
    }

    pub(super) fn leader(&self) -> Option<usize> {
        let leads = |node: &Node| node.controller().is_some_and(|kernel| kernel.is_leader());
        self.nodes.iter().position(leads)
    }

    /// Returns the leader's view, if there is a leader.
    pub(super) fn view(&self) -> Option<Arc<View>> {
        self.nodes[self.leader()?].view.clone()
    }

    /// Samples the storage sizes of all nodes, and the memory of this process.
    pub(super) fn look_at_sizes(&mut self) {
        self.largest = self.nodes.iter().map(Node::sizes).fold(self.largest, Sizes::or);
        self.memory.push(memory());
    }

    /// Takes the memory samples and the maximum sizes since the last call.
    pub(super) fn take_seen(&mut self) -> (Vec<u64>, Sizes) {
        (std::mem::take(&mut self.memory), std::mem::take(&mut self.largest))
    }
}

/// Returns the resident memory of this process in KiB.
fn memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("Linux says so");
    line.split_whitespace().next().and_then(|word| word.parse().ok()).expect("a number")
}

fn place(member: MemberId) -> usize {
    usize::try_from(member.0 - 1).expect("members are numbered from 1")
}
