//! Takes a request through admission, a linearizable read if it needs one, and the response.

use std::sync::Arc;
use std::time::Duration;

use super::clients::repeated;
use crate::controller::DrillRequest;
use crate::controller::gateway::silent::refuse_gateway_removal;
use crate::controller::lease::holders::{answer_renewals, too_many_groups};
use crate::controller::member::raising::refuse_finish_upgrade;
use crate::controller::{
    Action, ClientRequest, Controller, Refusal, RefusalKind, RequestId, Response, View, limits,
};
use crate::drill::DrillKind;

impl Controller {
    pub(crate) fn on_request(&mut self, request: ClientRequest) {
        let id = request.id;
        let action = &request.action;
        if *action == Action::Look {
            let view = Arc::new(self.view_with_probes());
            return self.requests.reply(&mut self.out, id, Response::Read(view));
        }
        if let Some(response) = repeated(&self.cx.ledger, &request) {
            return self.requests.reply(&mut self.out, id, response);
        }
        if let Some(refusal) = self.why_not_admitted(action) {
            return self.requests.reply(&mut self.out, id, Response::Refused(refusal));
        }
        let to = self.leader_at();
        let deadline = self.cx.now + self.request_timeout_now();
        self.requests.accept(&self.cx, &mut self.out, to, &mut self.reads, request, deadline);
    }

    fn why_not_admitted(&self, action: &Action) -> Option<Refusal> {
        let kind = RefusalKind::Unavailable;
        if let Some(why) = self.participation.why_apart() {
            let next = "ask another controller; the reason above and this controller's log say what to do here";
            return Some(Refusal { kind, why: why.into(), next: next.to_owned() });
        }
        let (pending, _) = self.requests.sizes();
        if pending >= limits::REQUESTS {
            let why = format!("{} requests are under way already", limits::REQUESTS);
            return Some(Refusal { kind, why: why.into(), next: "try again soon".to_owned() });
        }
        too_many_groups(action)
            .or_else(|| {
                refuse_finish_upgrade(
                    &self.cx,
                    &self.soft.peers,
                    self.soft.agreement.ruleset(),
                    action,
                )
            })
            .or_else(|| self.soft.holders.refuse_name_in_use(&self.cx, action))
            .or_else(|| {
                refuse_gateway_removal(
                    &self.cx,
                    &self.soft.gateways,
                    self.soft.paths.reports(),
                    action,
                )
            })
            .or_else(|| self.standby_unreachable(action))
            .or_else(|| self.fault_unnoticeable(action))
            .or_else(|| self.cut_impossible(action))
            .or_else(|| crate::controller::alarm::work::refuse_work(&self.cx, action))
    }

    /// Refuses a drill whose cut no agent can make. The ledger does not know these agents.
    fn cut_impossible(&self, action: &Action) -> Option<Refusal> {
        let Action::SiteDrill(wish) = action else { return None };
        let why = self.soft.survey(&self.cx)?.against_cut(wish)?;
        let next = "`biplane dependencies` shows the agents that can make a cut".to_owned();
        Some(Refusal { kind: RefusalKind::Conflict, why, next })
    }

    /// Refuses a drill whose fault the gateways could not inject or notice. The ledger does not
    /// know the gateways, but names the obstacles in the configuration first.
    fn fault_unnoticeable(&self, action: &Action) -> Option<Refusal> {
        let Action::Drill(DrillRequest { group, kind, overrides, .. }) = action else {
            return None;
        };
        if !kind.injects() || !self.cx.ledger.drill_obstacles(group, *kind, overrides).is_empty() {
            return None;
        }
        let why = self.soft.survey(&self.cx)?.against_fault(group, *kind);
        let why = why.or_else(|| self.soft.comparing.learned().against_fault(group, *kind))?;
        let next = format!("`biplane drill plan {group} --kind {kind}` shows when it can start");
        Some(Refusal { kind: RefusalKind::Conflict, why, next })
    }

    /// Refuses a shift or a drill's dry run if users cannot reach the standby plane. Neither runs a
    /// switchover's precheck first.
    fn standby_unreachable(&self, action: &Action) -> Option<Refusal> {
        let group = match action {
            Action::Shift(shift) => &shift.group,
            Action::Drill(drill) if drill.kind == DrillKind::DryRun => &drill.group,
            _ => return None,
        };
        let ledger = &self.cx.ledger;
        let standby = ledger.config()?.other_plane(&ledger.routes().get(group)?.plane)?;
        let why = self.soft.survey(&self.cx)?.unreachable(group, standby)?;
        let next = format!("`biplane ready {group}` says what to do");
        Some(Refusal { kind: RefusalKind::Conflict, why, next })
    }

    /// Returns the timeout for a request. If the quorum has already been lost for a full timeout,
    /// it is cut to two election timeouts.
    fn request_timeout_now(&self) -> Duration {
        let timing = self.cx.timing();
        let most = timing.request_timeout;
        let lost = !self.consensus.quorum_recently_active()
            && !self.publishing.in_quorum()
            && self.cx.now.since(self.publishing.cut_off_since()) >= most;
        if lost { most.min(timing.election_max * 2) } else { most + self.cx.speeds.allowance() }
    }

    /// Serves requests whose linearizable read is complete: responds to reads, and turns the others
    /// into commands.
    fn answer_reads(&mut self, ids: &[RequestId]) {
        let leader_at = self.leader_at();
        // A view is expensive to build, so all reads of this round share one.
        let mut view: Option<Arc<View>> = None;
        for id in ids {
            let Some(action) = self.requests.action(*id) else { continue };
            match action.clone() {
                Action::Read => {
                    let view = view.get_or_insert_with(|| Arc::new(self.view_with_probes()));
                    let response = Response::Read(Arc::clone(view));
                    self.requests.reply(&mut self.out, *id, response);
                }
                Action::Explain(group) => {
                    self.explaining.begin(
                        &self.cx,
                        &mut self.out,
                        &self.soft.peers,
                        &self.soft.local,
                        *id,
                        &group,
                    );
                    self.serve_explained();
                }
                Action::Switch(switch) => self.requests.begin_switch(
                    &self.cx,
                    &mut self.out,
                    leader_at,
                    &self.soft,
                    *id,
                    &switch,
                ),
                Action::Configure(change) => {
                    self.requests.begin_configure(&self.cx, &mut self.out, leader_at, *id, &change);
                }
                Action::Renew(renewals) => {
                    self.soft.holders.record_contact(&self.cx, &renewals);
                    let answers = answer_renewals(&self.cx.ledger, &renewals);
                    self.requests.reply(&mut self.out, *id, Response::Renewed(answers));
                }
                Action::Look
                | Action::Intervene { .. }
                | Action::Drill(_)
                | Action::AbortDrill { .. }
                | Action::Shift(_)
                | Action::Evacuate { .. }
                | Action::EvacuateWatching { .. }
                | Action::ReturnEvacuation { .. }
                | Action::SiteDrill(_)
                | Action::AbortEvacuation { .. }
                | Action::Steer { .. }
                | Action::Answer { .. }
                | Action::Acknowledge { .. }
                | Action::Token { .. }
                | Action::Freeze { .. }
                | Action::Register { .. }
                | Action::Started { .. }
                | Action::Database { .. }
                | Action::Rejoin { .. }
                | Action::Order { .. }
                | Action::Return { .. }
                | Action::RemoveHolder { .. }
                | Action::RemoveGateway { .. }
                | Action::FinishUpgrade { .. }
                | Action::Members { .. }
                | Action::Certify { .. }
                | Action::Work { .. }
                | Action::Drain { .. } => {}
            }
        }
    }

    pub(crate) fn serve_reads(&mut self) {
        let leads = self.leader.leads();
        let apart = self.participation.stands_apart();
        if let Some(context) = self.reads.next_round(&self.cx, leads, apart) {
            self.consensus.read_index(context, self.requests.renewers().0);
            self.run_consensus();
        }
        let ready = self.reads.take_ready(self.cx.ledger.index());
        self.answer_reads(&ready);
    }

    pub(crate) fn serve_explained(&mut self) {
        while let Some((id, seen)) = self.explaining.take_ready(self.cx.now) {
            // The request may have timed out meanwhile.
            if self.requests.action(id).is_some() {
                let view = View { seen, ..self.view_with_probes() };
                self.requests.reply(&mut self.out, id, Response::Read(Arc::new(view)));
            }
        }
    }

    pub(crate) fn serve_requests(&mut self) {
        let leader_at = self.leader_at();
        self.requests.resend(&self.cx, &mut self.out, leader_at);
        // Clients' commands are queued after the leader's part of the turn. Flush again to log them
        // in the same turn.
        self.leader.flush(&self.cx, &mut self.out, &mut self.soft, &mut self.consensus);
        self.requests.expire(&self.cx, &mut self.out, &mut self.reads);
    }
}
