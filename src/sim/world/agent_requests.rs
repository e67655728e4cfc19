//! Messages between lease holders and nodes: requests, responses and lease tables.
//!
//! The lease table is a controller's list of all exclusive groups and the state of their leases.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_kernel::controller::{
    Action as Asked, ClientRequest, Input, RequestId, Response, View,
};
use biplane_kernel::lease::{AgentInput, AgentOutput, RenewalReply};
use biplane_model::is_before_restore;

use super::agents::{AGENT_POLL_INTERVAL, Holders};
use super::env::Env;
use super::event::{Event, HolderEvent};
use super::fences::renewed;
use super::processes::Processes;
use crate::action::Outsider;
use crate::counts::Class;
use crate::holders::{gateway_of, host_name};
use crate::queue::{MS, Micros};

/// An agent's outstanding request, with the details needed to deliver its response.
#[derive(Clone, Debug)]
pub(super) struct PendingAgentRequest {
    which: usize,
    life: u32,
    node: usize,
    sent: Micros,
    what: AgentOutput,
}

impl Holders {
    /// Returns the kind of outside link over which this holder reaches nodes.
    fn way(which: usize) -> Outsider {
        if gateway_of(which).is_some() { Outsider::Gateway } else { Outsider::Agents }
    }

    /// Sends an agent's request to the node that it follows, or occasionally to a random one.
    pub(super) fn send_agent_request(&mut self, env: &mut Env, which: usize, what: AgentOutput) {
        let node = if env.streams.workload.chance(200) {
            env.streams.workload.place(env.cluster.members.len())
        } else {
            self.hosts[which].follows
        };
        if self.hosts[which].misses_controllers(env.now) {
            return;
        }
        let Some(passage) = env.passes(node, Self::way(which)) else { return };
        let host = host_name(which);
        let holder = self.holder(env, which);
        let asked = match what.clone() {
            AgentOutput::Register(groups) => {
                let planes = [self.plane_name(env, which)].into();
                let after = self.hosts[which].ran.clone();
                self.hosts[which].ran.insert(holder.run);
                let after = after.into_iter().filter(|run| *run != holder.run).collect();
                let gateway = gateway_of(which).is_some();
                Asked::Register { holder, host, planes, groups, after, gateway }
            }
            AgentOutput::Renew(renewals) => {
                self.renews(env, which, &renewals);
                Asked::Renew(renewals.into())
            }
            AgentOutput::Started(acts) => Asked::Started {
                holder,
                acts,
                unwell: Default::default(),
                processes: Default::default(),
            },
            AgentOutput::Unwell(unwell) => Asked::Started {
                holder,
                acts: Default::default(),
                unwell,
                processes: Default::default(),
            },
            AgentOutput::Processes(processes) => Asked::Started {
                holder,
                acts: Default::default(),
                unwell: Default::default(),
                processes,
            },
            AgentOutput::Return(fences) => {
                let ran = &self.hosts[which].ran;
                let after = ran.iter().copied().filter(|run| *run != holder.run).collect();
                Asked::Return { holder, fences, after, resigns: Default::default() }
            }
            AgentOutput::Resign(resigns) => {
                let (fences, after) = Default::default();
                Asked::Return { holder, fences, after, resigns }
            }
            AgentOutput::Report { group, report, stores } => {
                Asked::Database { holder, group, report, stores }
            }
            _ => return,
        };
        let after = 100 + env.streams.workload.small(2 * MS);
        let life = self.hosts[which].life;
        let mut lates = vec![passage.late];
        lates.extend(passage.again);
        let (echoed, later) = self.hosts[which].echo;
        if echoed > env.now {
            lates.push(passage.late + later);
        }
        for late in lates {
            let id = RequestId(env.next_number());
            let pending =
                PendingAgentRequest { which, life, node, sent: env.now, what: what.clone() };
            self.pending_requests.insert(id, pending);
            let asked = asked.clone();
            env.queue
                .put(env.now + after + late, Event::AgentAsks { node, id, asked: Box::new(asked) });
        }
    }

    /// Returns the sender of an outstanding request, and the kind of link that it used.
    pub(super) fn asker(&self, id: RequestId) -> Option<(usize, Outsider)> {
        self.pending_requests.get(&id).map(|pending| (pending.which, Self::way(pending.which)))
    }

    /// Notes that a controller's message with this log index has reached a holder's process.
    /// Returns false if the holder knows of a later restore, and so ignores the message.
    pub(super) fn accepts_index(&mut self, env: &Env, which: usize, life: u32, index: u64) -> bool {
        let host = &mut self.hosts[which];
        if host.life == life && !host.sleeps(env.now) {
            host.newest = host.newest.max(index);
        }
        !is_before_restore(index, host.newest)
    }

    /// Handles an agent's request as it arrives at a node. Returns the node's input, unless the
    /// request is lost.
    pub(super) fn agent_asks(
        &mut self,
        env: &Env,
        processes: &Processes,
        node: usize,
        id: RequestId,
        action: Asked,
    ) -> Option<Input> {
        let way = Self::way(self.pending_requests.get(&id)?.which);
        if !processes.nodes[node].lives() || env.ways.is_shut(node, way) {
            self.pending_requests.remove(&id);
            return None;
        }
        let principal = "agent".to_owned();
        let request = ClientRequest::new(id, principal, action);
        Some(Input::Request(request))
    }

    /// Sends an agent the response of a controller that is at log index `index`. Returns false if
    /// the request was not an agent's.
    pub(super) fn answer_agent(
        &mut self,
        env: &mut Env,
        id: RequestId,
        response: &Response,
        index: u64,
    ) -> bool {
        let Some(PendingAgentRequest { which, life, node, sent, what }) =
            self.pending_requests.remove(&id)
        else {
            return false;
        };
        // Report a grant from a controller that predates a restore to the oracles only if the agent
        // would accept it.
        let host = &self.hosts[which];
        let is_void = is_before_restore(index, env.book.last())
            && (host.life != life || is_before_restore(index, host.newest));
        if let (Response::Renewed(answers), false) = (response, is_void) {
            renewed(env, sent, answers);
        }
        let Some(passage) = env.passes(node, Self::way(which)) else { return true };
        let (refused, unseated): (BTreeSet<_>, _) = match response {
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
                bad_news = answers.iter().any(|answer| matches!(answer, RenewalReply::Refused(..)));
                if bad_news {
                    env.see(Class::RenewalRefused);
                }
                AgentInput::Renewed(answers.clone())
            }
            (AgentOutput::Register(asked), _) => AgentInput::Registered { asked, refused },
            (AgentOutput::Started(acts), _) => {
                let epochs = acts.into_iter().map(|(group, (_, epoch))| (group, epoch));
                AgentInput::StartedTold { told: epochs.collect(), unseated }
            }
            (AgentOutput::Unwell(reported), _) => {
                AgentInput::UnwellTold { told: reported, unseated }
            }
            (AgentOutput::Processes(reports), _) => {
                let accepted = reports.into_iter().filter(|(group, _)| !refused.contains(group));
                AgentInput::ProcessesTold(accepted.map(|(group, it)| (group, it.seq)).collect())
            }
            (AgentOutput::Return(fences), _) => AgentInput::Returned(fences),
            (AgentOutput::Resign(groups), _) => AgentInput::Resigned(groups),
            (AgentOutput::Report { group, report, .. }, _) if refused.is_empty() => {
                AgentInput::Reported { group, report }
            }
            _ => return true,
        };
        if self.hosts[which].misses_controllers(env.now) {
            return true;
        }
        let after = 100 + env.streams.workload.small(2 * MS);
        let mut lates = vec![passage.late];
        lates.extend(passage.again);
        for late in lates {
            let late = late + self.hosts[which].late(env.now, bad_news, &mut env.streams.workload);
            let input = Box::new(input.clone());
            env.queue.put(
                env.now + after + late,
                Event::Holder(HolderEvent::AgentTable { which, life, index, input }),
            );
        }
        true
    }

    /// Sends a node's newly published lease table to the agents that follow it.
    pub(super) fn show_leases(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        node: usize,
        view: &Arc<View>,
    ) {
        for which in 0..self.hosts.len() {
            if self.hosts[which].follows == node {
                self.show_lease(env, processes, which, node, view);
            }
        }
    }

    fn show_lease(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        which: usize,
        node: usize,
        view: &Arc<View>,
    ) {
        if env.ways.is_shut(node, Self::way(which)) || processes.nodes[node].pause.is_some() {
            return;
        }
        let Some(passage) = env.passes(node, Self::way(which)) else { return };
        self.send_table(env, which, view, passage.late);
    }

    /// Sends a controller's lease table to an agent, with the extra delay `late`.
    pub(super) fn send_table(&mut self, env: &mut Env, which: usize, view: &View, late: Micros) {
        let mut table = view.ledger.lease_entries();
        table.retain(|_, entry| gateway_of(which).is_none() || entry.binds_gateways());
        let input = Box::new(AgentInput::Followed(table));
        if self.hosts[which].misses_controllers(env.now) {
            return;
        }
        let host = &mut self.hosts[which];
        let at = host.shown.max(env.now + MS + late);
        host.shown = at.max(host.late_until);
        let at = host.shown;
        let life = host.life;
        let index = view.applied;
        env.queue.put(at, Event::Holder(HolderEvent::AgentTable { which, life, index, input }));
    }

    /// Runs an agent's periodic poll. It fetches the lease table, or moves to the next node if its
    /// own is unreachable or has no quorum.
    pub(super) fn agent_polls_node(&mut self, env: &mut Env, processes: &Processes, which: usize) {
        env.queue
            .put(env.now + AGENT_POLL_INTERVAL, Event::Holder(HolderEvent::AgentLooks { which }));
        if !self.hosts[which].is_awake() {
            return;
        }
        let follows = self.hosts[which].follows;
        let node = &processes.nodes[follows];
        let view = node.view.clone().filter(|view| view.in_quorum && node.pause.is_none());
        let cut = self.hosts[which].misses_controllers(env.now);
        match view.filter(|_| !cut && !env.ways.is_shut(follows, Self::way(which))) {
            Some(view) => self.show_lease(env, processes, which, follows, &view),
            None => self.hosts[which].follows = (follows + 1) % env.cluster.members.len(),
        }
    }
}
