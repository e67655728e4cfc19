//! Holders of exclusive groups, agents on the planes' hosts and gateways: what they ask of nodes, and their hooks.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use super::fences::outlasting;
use super::writing::WRITES;
use super::{Event, World};
use crate::kernel::controller::{Action as Asked, Input, RequestId, Response, View};
use crate::kernel::domain::{Epoch, GroupName, PlaneName};
use crate::kernel::lease::{
    Agent, AgentInput, AgentOutput, Answer, CheckRule, Holder, HookKind, Run,
};
use crate::kernel::ledger;
use crate::sim::action::Outsider;
use crate::sim::cluster::{EXTRA, group};
use crate::sim::counts::Class;
use crate::sim::holders::{gateway_at, gateway_of, holder_name, host_name, one_process, plane_of};
use crate::sim::host::Host;
use crate::sim::queue::{MS, Micros};
use crate::sim::trace;

/// How often an agent looks whether the node that it follows still shows it anything.
const LOOKS: Micros = 300 * MS;
/// Between two looks of an agent at what it started.
const CHECKED: std::time::Duration = std::time::Duration::from_secs(3);
/// What runs is not well for so long, in every fourth such span.
const SICK: Micros = 7_000 * MS;
/// What an agent waits for its first fence.
const PATIENCE: std::time::Duration = std::time::Duration::from_secs(2);

/// What an agent said in a request, as far as its answer needs it.
#[derive(Debug)]
pub(super) struct Said {
    which: usize,
    life: u32,
    node: usize,
    sent: Micros,
    what: AgentOutput,
}

impl World {
    /// Hosts of a cluster, if a group is exclusive: of agents on each plane, and of gateways that hold for both.
    pub(super) fn make_hosts(&mut self) {
        if self.exclusive().is_empty() {
            return;
        }
        let gateways = if self.params.shape.carriers { self.gateways.len() } else { 0 };
        for place in 0..gateway_at(gateways) {
            let follows = gateway_of(place).unwrap_or(place) % self.nodes.len();
            let (rng, drift) = (&mut self.streams.clock, self.params.drift_ppm);
            let mut host = Host::new(plane_of(place), follows, rng, drift);
            if let Some(beside) = self.hosts.get(one_process(place).start) {
                (host.clock, host.rates) = (beside.clock.clone(), beside.rates);
            }
            self.hosts.push(host);
            self.start_agent(place);
            self.queue.put(WRITES, Event::AppWrites { which: place });
            self.queue.put(LOOKS, Event::AgentLooks { which: place });
        }
    }

    /// The groups that agents hold: those that are exclusive, and one that a configuration may bring.
    pub(super) fn exclusive(&self) -> Vec<GroupName> {
        let groups = self.cluster.groups.iter();
        let groups = groups.filter(|(_, group)| group.exclusive.is_some());
        let mut groups: Vec<GroupName> = groups.map(|(name, _)| name.clone()).collect();
        let extra = group(EXTRA);
        if !groups.is_empty() && !groups.contains(&extra) {
            groups.push(extra);
        }
        groups
    }

    fn plane_name(&self, which: usize) -> PlaneName {
        self.cluster.planes[self.hosts[which].plane].name.clone()
    }

    /// The process of an agent, as the log may know it.
    fn holder(&self, which: usize) -> Holder {
        let process = one_process(which).start;
        let run = Run(u128::from(self.hosts[which].life) << 8 | process as u128);
        // The file of the first agent was copied to the third one's host, which stands on the same plane.
        let named = if self.params.shape.twins && which == 2 { 0 } else { which };
        Holder { name: holder_name(named), run }
    }

    /// From outside of nodes it reaches them so.
    fn way(which: usize) -> Outsider {
        if gateway_of(which).is_some() { Outsider::Gateway } else { Outsider::Agents }
    }

    pub(super) fn start_agent(&mut self, which: usize) {
        if self.hosts[which].lives() {
            return;
        }
        if let Some(gateway) = gateway_of(which).filter(|gateway| !self.gateways[*gateway].up) {
            self.gateways[gateway].restart();
        }
        self.hosts[which].life += 1;
        let (holder, plane, groups) =
            (self.holder(which), self.plane_name(which), self.exclusive());
        let now = self.now;
        let host = &mut self.hosts[which];
        let fenced =
            groups.into_iter().map(|group| (group.clone(), host.kept.get(&group).copied()));
        let agent = Agent::new(&holder, &plane, fenced.collect(), PATIENCE, host.clock.read(now));
        // What is not well acts on: that it is stopped is a matter of the agent alone.
        let rule = CheckRule { every: CHECKED, stops: false };
        let agents = agent.groups().filter(|_| gateway_of(which).is_none());
        let checks = agents.map(|group| (group.clone(), rule)).collect();
        let agent = agent.with_checks(checks);
        host.machine = Some(Box::new(agent));
        host.pause = None;
        host.wake_queued = Micros::MAX;
        self.poll_agent(which);
    }

    /// Something reaches a process of an agent, if it is that one still.
    pub(super) fn tell_agent(&mut self, which: usize, life: u32, input: AgentInput) {
        let host = &mut self.hosts[which];
        if host.life != life || !host.lives() {
            return;
        }
        let from_here = matches!(input, AgentInput::Kept { .. } | AgentInput::HookEnded { .. });
        if host.sleeps(self.now) && !from_here {
            return;
        }
        match &mut host.pause {
            Some(waiting) => waiting.push(input),
            None => self.turn_agent(which, input),
        }
    }

    pub(super) fn agent_woken(&mut self, which: usize) {
        let host = &mut self.hosts[which];
        if host.wake_queued != self.now {
            return;
        }
        host.wake_queued = Micros::MAX;
        if host.pause.is_some() || !host.lives() {
            return;
        }
        if host.wake <= self.now {
            self.turn_agent(which, AgentInput::TimePassed);
        } else {
            self.queue_wake_agent(which);
        }
    }

    fn queue_wake_agent(&mut self, which: usize) {
        let host = &mut self.hosts[which];
        if host.wake < host.wake_queued {
            host.wake_queued = host.wake.max(self.now + 1);
            self.queue.put(host.wake_queued, Event::AgentWakes { which });
        }
    }

    pub(super) fn turn_agent(&mut self, which: usize, input: AgentInput) {
        let moment = self.hosts[which].clock.read(self.now);
        let Some(mut machine) = self.hosts[which].machine.take() else { return };
        self.trace.digest.word(self.now ^ ((which as u64) << 56));
        let rights = outlasting(&machine, moment, &input);
        let handled = catch_unwind(AssertUnwindSafe(|| machine.handle(moment, input)));
        if let Err(panic) = handled {
            let what = trace::panic_words(panic.as_ref());
            return self.report("panic", format!("{}: {what}", holder_name(which)));
        }
        self.hosts[which].machine = Some(machine);
        self.told_of_fences(which, moment, rights);
        self.poll_agent(which);
    }

    fn poll_agent(&mut self, which: usize) {
        loop {
            let machine = self.hosts[which].machine.as_mut();
            let Some(output) = machine.and_then(|machine| machine.poll()) else { break };
            self.carry_out_agent(which, output);
            self.meet_doom(which);
        }
        self.queue_wake_agent(which);
    }

    fn carry_out_agent(&mut self, which: usize, output: AgentOutput) {
        let life = self.hosts[which].life;
        match output {
            AgentOutput::WaitUntil(moment) => {
                let host = &mut self.hosts[which];
                host.wake = host.clock.when(moment).unwrap_or(Micros::MAX);
            }
            AgentOutput::Run { group, hook, epoch, by, .. } => {
                self.next_request += 1;
                let number = self.next_request;
                if hook == HookKind::Check {
                    return self.check_begins(which, group, (epoch, number));
                }
                let takes = MS + self.streams.planes.small(400 * MS);
                let host = &mut self.hosts[which];
                host.hooks.insert(group.clone(), (hook, epoch, number));
                let stops = matches!(hook, HookKind::Deactivate | HookKind::Fence);
                let takes = match host.clock.when(by) {
                    Some(by) if stops && host.last_until > self.now => {
                        by.saturating_sub(self.now + MS).max(MS)
                    }
                    _ => takes,
                };
                let takes = takes.max(host.hang_until.saturating_sub(self.now));
                // What is started runs from some time in its hook on: from its beginning, to be sure.
                // What a gateway lets through ends with it.
                let acts = epoch.filter(|_| gateway_of(which).is_none());
                if let (HookKind::Activate, Some(epoch)) = (hook, acts) {
                    host.runs.insert(group.clone(), epoch);
                    host.unwatched.remove(&group);
                    if host.hang_until > self.now {
                        host.unwatched.insert(group.clone());
                    }
                    self.app_writes_for(which, &group);
                }
                self.queue.put(
                    self.now + takes,
                    Event::HookEnds { which, life, group, number, killed: false },
                );
            }
            AgentOutput::Kill { group } => {
                if let Some((_, _, number)) = self.hosts[which].hooks.get(&group) {
                    let number = *number;
                    self.queue.put(
                        self.now + MS,
                        Event::HookEnds { which, life, group, number, killed: true },
                    );
                }
            }
            AgentOutput::Keep { group, epoch } => {
                self.hosts[which].kept.insert(group.clone(), epoch);
                let input = Box::new(AgentInput::Kept { group, epoch });
                let late = MS + self.streams.disk.small(20 * MS);
                self.queue.put(self.now + late, Event::AgentHears { which, life, input });
            }
            said => self.say_to_node(which, said),
        }
    }

    fn check_begins(&mut self, which: usize, group: GroupName, of: (Option<Epoch>, u64)) {
        let host = &mut self.hosts[which];
        host.hooks.insert(group.clone(), (HookKind::Check, of.0, of.1));
        let at = (self.now + 20 * MS).max(host.hang_until);
        let (life, number) = (host.life, of.1);
        self.queue.put(at, Event::HookEnds { which, life, group, number, killed: false });
    }

    /// What runs on a host is not well for a while, and then is again.
    const fn is_sick(&self, which: usize) -> bool {
        (self.now / SICK + which as u64).is_multiple_of(4)
    }

    /// A hook ends. A fence that was not killed has stopped what ran; one that was has not.
    pub(super) fn hook_ends(
        &mut self,
        (which, life): (usize, u32),
        group: GroupName,
        number: u64,
        killed: bool,
    ) {
        let host = &mut self.hosts[which];
        let Some((hook, _, running)) = host.hooks.get(&group).copied() else { return };
        if running != number {
            return;
        }
        if let Some(until) = host.asleep.filter(|until| *until > self.now) {
            let ends = Event::HookEnds { which, life, group, number, killed };
            return self.queue.put(until + MS, ends);
        }
        host.hooks.remove(&group);
        if hook == HookKind::Check {
            let well = !killed && !self.is_sick(which);
            if !well {
                self.see(Class::CheckFailed);
            }
            return self.tell_agent(which, life, AgentInput::HookEnded { group, hook, well });
        }
        let well = !killed;
        if well && matches!(hook, HookKind::Deactivate | HookKind::Fence) {
            // It writes to the last.
            self.app_writes_for(which, &group);
            self.hosts[which].runs.remove(&group);
        }
        let host = &mut self.hosts[which];
        if killed {
            host.unwatched.insert(group.clone());
        }
        self.tell_agent(which, life, AgentInput::HookEnded { group, hook, well });
    }

    /// A request to a node: to the one that it follows, or now and then to another.
    fn say_to_node(&mut self, which: usize, what: AgentOutput) {
        let node = if self.streams.workload.chance(200) {
            self.streams.workload.place(self.nodes.len())
        } else {
            self.hosts[which].follows
        };
        if self.hosts[which].cut_until > self.now {
            return;
        }
        let Some(passage) = self.passes(node, Self::way(which)) else { return };
        let host = host_name(which);
        let holder = self.holder(which);
        let asked = match what.clone() {
            AgentOutput::Register(groups) => {
                let planes = [self.plane_name(which)].into();
                let after = self.hosts[which].ran.clone();
                self.hosts[which].ran.insert(holder.run);
                let after = after.into_iter().filter(|run| *run != holder.run).collect();
                let gateway = gateway_of(which).is_some();
                Asked::Register { holder, host, planes, groups, after, gateway }
            }
            AgentOutput::Renew(renewals) => {
                self.renews(which, &renewals);
                Asked::Renew(renewals.into())
            }
            AgentOutput::Started(acts) => {
                Asked::Started { holder, acts, unwell: Default::default() }
            }
            AgentOutput::Unwell(unwell) => {
                Asked::Started { holder, acts: Default::default(), unwell }
            }
            AgentOutput::Return(fences) => {
                let ran = &self.hosts[which].ran;
                let after = ran.iter().copied().filter(|run| *run != holder.run).collect();
                Asked::Return { holder, fences, after, resigns: Default::default() }
            }
            AgentOutput::Resign(resigns) => {
                let (fences, after) = Default::default();
                Asked::Return { holder, fences, after, resigns }
            }
            _ => return,
        };
        let after = 100 + self.streams.workload.small(2 * MS);
        let life = self.hosts[which].life;
        let mut lates = vec![passage.late];
        lates.extend(passage.again);
        let (echoed, later) = self.hosts[which].echo;
        if echoed > self.now {
            lates.push(passage.late + later);
        }
        for late in lates {
            self.next_request += 1;
            let id = RequestId(self.next_request);
            let said = Said { which, life, node, sent: self.now, what: what.clone() };
            self.said.insert(id, said);
            let asked = asked.clone();
            self.queue.put(
                self.now + after + late,
                Event::AgentAsks { node, id, asked: Box::new(asked) },
            );
        }
    }

    /// A request of an agent arrives at a node.
    pub(super) fn agent_asks(&mut self, node: usize, id: RequestId, action: Asked) {
        let Some(way) = self.said.get(&id).map(|said| Self::way(said.which)) else { return };
        if !self.nodes[node].lives() || self.ways.is_shut(node, way) {
            self.said.remove(&id);
            return;
        }
        let principal = "agent".to_owned();
        let request = crate::kernel::controller::ClientRequest { id, principal, action };
        self.feed(node, Input::Request(request));
    }

    /// A node answers an agent. Whether it was an agent that had asked.
    pub(super) fn answer_agent(&mut self, id: RequestId, response: &Response) -> bool {
        let Some(Said { which, life, node, sent, what }) = self.said.remove(&id) else {
            return false;
        };
        if let Response::Renewed(answers) = response {
            self.renewed(sent, answers);
        }
        let Some(passage) = self.passes(node, Self::way(which)) else { return true };
        let (refused, unseated) = match response {
            Response::Leases { refused } => {
                let unseated = refused.iter().filter(|(_, why)| why.is_unseated());
                let unseated = unseated.map(|(group, _)| group.clone()).collect();
                (refused.keys().cloned().collect(), unseated)
            }
            Response::Renewed(_) => Default::default(),
            _ => return true,
        };
        let mut bad_news = false;
        let input = match (what, response) {
            (AgentOutput::Renew(_), Response::Renewed(answers)) => {
                bad_news = answers.iter().any(|answer| matches!(answer, Answer::Refused(..)));
                if bad_news {
                    self.see(Class::RenewalRefused);
                }
                AgentInput::Renewed(answers.clone())
            }
            (AgentOutput::Register(asked), _) => AgentInput::Registered { asked, refused },
            (AgentOutput::Started(acts), _) => {
                let epochs = acts.into_iter().map(|(group, (_, epoch))| (group, epoch));
                AgentInput::StartedTold { told: epochs.collect(), unseated }
            }
            (AgentOutput::Unwell(told), _) => AgentInput::UnwellTold { told, unseated },
            (AgentOutput::Return(fences), _) => AgentInput::Returned(fences),
            (AgentOutput::Resign(groups), _) => AgentInput::Resigned(groups),
            _ => return true,
        };
        if self.hosts[which].cut_until > self.now {
            return true;
        }
        let after = 100 + self.streams.workload.small(2 * MS);
        let mut lates = vec![passage.late];
        lates.extend(passage.again);
        for late in lates {
            let late =
                late + self.hosts[which].late(self.now, bad_news, &mut self.streams.workload);
            let input = Box::new(input.clone());
            self.queue.put(self.now + after + late, Event::AgentHears { which, life, input });
        }
        true
    }

    /// Every so often, and when a node shows something new: its table sets out for the agents that follow it.
    pub(super) fn show_leases(&mut self, node: usize, view: &Arc<View>) {
        for which in 0..self.hosts.len() {
            if self.hosts[which].follows == node {
                self.show_lease(which, node, view);
            }
        }
    }

    fn show_lease(&mut self, which: usize, node: usize, view: &Arc<View>) {
        if self.ways.is_shut(node, Self::way(which)) || self.nodes[node].pause.is_some() {
            return;
        }
        let Some(passage) = self.passes(node, Self::way(which)) else { return };
        let input = Box::new(AgentInput::Followed(ledger::lease_entries(&view.ledger)));
        if self.hosts[which].cut_until > self.now {
            return;
        }
        let host = &mut self.hosts[which];
        let at = host.shown.max(self.now + MS + passage.late);
        host.shown = at.max(host.late_until);
        let (at, life) = (host.shown, host.life);
        self.queue.put(at, Event::AgentHears { which, life, input });
    }

    /// It takes what it missed, and goes to another node if this one is silent or out of touch.
    pub(super) fn agent_looks(&mut self, which: usize) {
        self.queue.put(self.now + LOOKS, Event::AgentLooks { which });
        if !self.hosts[which].is_awake() {
            return;
        }
        let follows = self.hosts[which].follows;
        let node = &self.nodes[follows];
        let view = node.view.clone().filter(|view| view.in_quorum && node.pause.is_none());
        let cut = self.hosts[which].cut_until > self.now;
        match view.filter(|_| !cut && !self.ways.is_shut(follows, Self::way(which))) {
            Some(view) => self.show_lease(which, follows, &view),
            None => self.hosts[which].follows = (follows + 1) % self.nodes.len(),
        }
    }

    /// Whether each of them follows one of these nodes.
    pub(in crate::sim) fn agents_follow(&self, nodes: &[usize]) -> bool {
        self.hosts.iter().all(|host| nodes.contains(&host.follows))
    }
}
