//! Dispatches the queued events.

use super::connectivity::note_connectivity;
use super::cutting::lift;
use super::event::Event;
use super::{World, certificates, old_controllers};
use crate::action::Outsider;

impl World {
    pub(super) fn happen(&mut self, event: Event) {
        let quorums = matches!(
            event,
            Event::Act(_)
                | Event::MembersLook
                | Event::CertificatesLook
                | Event::Lift(_)
                | Event::Start { .. }
                | Event::Resume { .. }
        );
        self.carry_on(event);
        if quorums {
            self.goals.note_quorums(&self.env, &self.processes);
            note_connectivity(&mut self.env, &self.processes, &self.gateways);
            if !self.replacements.rests() {
                (self.env.book.calm_since, self.env.book.heard_since) = (None, None);
            }
        }
    }

    fn carry_on(&mut self, event: Event) {
        let Self { env, processes, planes, gateways, dns, .. } = self;
        match event {
            Event::Wake { node, life } if processes.runs(node, life) => self.woken(node),
            Event::Deliver { from, to, ids, frame } => self.deliver(from, to, ids, frame),
            Event::MembersLook => self.look_at_controllers(),
            Event::CertificatesLook => certificates::look(self),
            Event::OldControllersTurn => old_controllers::turn(self),
            Event::Local { node, life, input } if processes.runs(node, life) => {
                self.feed(node, *input)
            }
            Event::Stored { node, life } if processes.runs(node, life) => self.stored(node),
            Event::Probed { node, life, probe } if processes.runs(node, life) => {
                self.probed(node, probe);
            }
            Event::DnsAsked(query) => dns.answer(env, processes, query),
            Event::Resume { node, life } if processes.runs(node, life) => self.resume(node),
            Event::Ends { node, life, down } if processes.runs(node, life) => {
                processes.crash_for(env, dns, node, down)
            }
            Event::Start { node, life } if processes.life_at(node) == life => {
                processes.start_at(env, dns, node)
            }
            Event::WallClock { node, life } if processes.runs(node, life) => self.pass_wall(node),
            Event::GatewayTick { which } => gateways.tick(env, processes, planes, which),
            Event::UsersTick => self.resolvers.tick(env, processes, planes, gateways, dns),
            Event::DnsServersPoll => dns.look(env, processes, gateways),
            Event::GatewayTake { which, from, view } => {
                if gateways.take(env, processes, planes, which, from, &view) {
                    self.path_checks.at_gateway(env, processes, planes, gateways, which);
                }
            }
            Event::RequestsTick => {
                self.requests.iter_mut().for_each(|it| it.tick(env, processes, planes, gateways));
            }
            Event::PathsTick => self.path_checks.tick(env, processes, planes, gateways),
            Event::Review => self.review(),
            Event::DatabaseTick => self.holders.database_tick(env, planes),
            Event::ClientAsks { op, node } => {
                if let Some(request) = self.clients.arrives(env, processes, &self.goals, op, node) {
                    self.feed(node, request);
                }
            }
            // A response in flight is lost if its link is cut in the meantime.
            Event::ClientAnswered { node, .. } if env.ways.is_shut(node, Outsider::Clients) => {}
            Event::ClientAnswered { op, heard: outcome, .. } => {
                self.clients.on_response(env, op, outcome)
            }
            Event::ClientGivesUp { op, tries } => self.clients.gives_up(env, op, tries),
            Event::AgentAsks { node, id, asked } => {
                if let Some(asked) = old_controllers::intercept(self, node, id, *asked)
                    && let Some(request) =
                        self.holders.agent_asks(&self.env, &self.processes, node, id, asked)
                {
                    self.feed(node, request);
                }
            }
            Event::Holder(event) => self.holders.handle(env, processes, gateways, event),
            Event::Act(action) => self.act(action),
            Event::Lift(cut) => lift(env, planes, gateways, cut),
            // These events are for a process that has ended.
            Event::Wake { .. }
            | Event::Local { .. }
            | Event::Stored { .. }
            | Event::Probed { .. }
            | Event::Resume { .. }
            | Event::Start { .. }
            | Event::Ends { .. }
            | Event::WallClock { .. } => {}
        }
    }
}
