//! Tracks client requests. Each is either a read, or becomes a command that is resent to the leader
//! until its outcome is known. A request whose command may have been logged never gets the response
//! "failed": it gets *unknown*, with the URL that reports the outcome.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use biplane_model::{Moment, Pairs};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::configure::{configure_command, resend_after};
use super::reads::Reads;
use super::refusals::{advice_on_held_resume, name_move, refusal};
use crate::controller::output::{Output, Refusal, RefusalKind, Response};
use crate::controller::sink::LeaderAt;
use crate::controller::soft_state::SoftState;
use crate::controller::switchover::plan::plan;
use crate::controller::{
    Action, ClientRequest, ConfigRequest, Context, RequestId, Sink, SwitchKind, SwitchRequest,
};
use crate::lease::Renewers;
use crate::ledger::{
    AbortEvacuationCommand, Authorization, ClientKey, Command, EvacuateCommand, Evidence,
    InterveneCommand, Ledger, MemberCommand, Move, Outcome, RefusalReason, RequestKey,
    SiteDrillCommand, SteerCommand, SwitchCommand, UpgradeCommand,
};
use crate::switchover::{Intervention, Kind};

/// A request that awaits its response.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PendingClientRequest {
    principal: String,
    action: Action,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<ClientKey>,
    deadline: Moment,
    /// Once the request has become a command: its key, the command, and the time to resend it.
    sent: Option<(RequestKey, Command, Moment)>,
    /// Whether the command was ever submitted to a leader. If so, a timeout means that the outcome
    /// is unknown.
    risked: bool,
}

/// The requests that await their response.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Requests {
    counter: u64,
    pending: BTreeMap<RequestId, PendingClientRequest>,
    #[serde(with = "Pairs")]
    by_key: BTreeMap<RequestKey, RequestId>,
}

impl Requests {
    /// Returns the state of a new process. The counter starts at a random value: a data directory
    /// restored from a copy repeats an incarnation, and a request with a reused key would be
    /// mistaken for a completed one.
    pub(crate) fn beginning(seed: u64) -> Self {
        Self { counter: seed >> 16, ..Self::default() }
    }

    /// Returns the number of pending requests and of their keys.
    pub(crate) fn sizes(&self) -> (usize, usize) {
        (self.pending.len(), self.by_key.len())
    }

    pub(crate) fn next_due(&self) -> Moment {
        let due = |pending: &PendingClientRequest| {
            pending.sent.as_ref().map_or(pending.deadline, |(_, _, at)| (*at).min(pending.deadline))
        };
        self.pending.values().map(due).min().unwrap_or(Moment::NEVER)
    }

    /// Returns the action of a pending request.
    pub(crate) fn action(&self, id: RequestId) -> Option<&Action> {
        self.pending.get(&id).map(|pending| &pending.action)
    }

    /// Returns the holders whose renewals wait for a read. One round also confirms all earlier ones.
    pub(crate) fn renewers(&self) -> Renewers {
        let mut renewers = Renewers::default();
        for pending in self.pending.values() {
            let Action::Renew(renewals) = &pending.action else { continue };
            for same in renewals.chunk_by(|one, next| one.holder.name == next.holder.name) {
                renewers.add(&same[0].holder.name);
            }
        }
        renewers
    }

    /// Accepts an admitted request: submits its command, or queues it for a read.
    pub(crate) fn accept(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        leader_at: LeaderAt,
        reads: &mut Reads,
        request: ClientRequest,
        deadline: Moment,
    ) {
        let client = client_key(&request);
        let ClientRequest { id, principal, action, key: _ } = request;
        let direct = self.command_of(cx, &principal, &action, client);
        let pending =
            PendingClientRequest { principal, action, client, deadline, sent: None, risked: false };
        self.pending.insert(id, pending);
        match direct {
            Some((key, command)) => self.submit(cx, out, leader_at, id, key, command),
            None => reads.add(id),
        }
    }

    /// Returns the request's key and command, or `None` if it needs a read first.
    fn command_of(
        &mut self,
        cx: &Context,
        principal: &str,
        action: &Action,
        client: Option<ClientKey>,
    ) -> Option<(RequestKey, Command)> {
        let request = RequestKey::new(cx.me, cx.incarnation, self.counter + 1);
        let request = RequestKey { client, ..request };
        let command = direct_command(request, principal.to_owned(), action)?;
        self.counter += 1;
        Some((request, command))
    }

    const fn next_key(&mut self, cx: &Context) -> RequestKey {
        self.counter += 1;
        RequestKey::new(cx.me, cx.incarnation, self.counter)
    }

    fn submit(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        leader_at: LeaderAt,
        id: RequestId,
        key: RequestKey,
        command: Command,
    ) {
        let sent = out.submit(leader_at, vec![command.clone()]);
        let again = cx.now + resend_after(&command);
        if let Some(pending) = self.pending.get_mut(&id) {
            pending.risked |= sent;
            pending.sent = Some((key, command, again));
            self.by_key.insert(key, id);
        }
    }

    pub(crate) fn begin_switch(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        leader_at: LeaderAt,
        soft: &SoftState,
        id: RequestId,
        switch: &SwitchRequest,
    ) {
        let by = match self.pending.get(&id) {
            Some(pending) => pending.principal.clone(),
            None => return,
        };
        let kind = match switch.kind {
            SwitchKind::Planned => Kind::Planned,
            SwitchKind::Forced => Kind::Forced,
        };
        let planes = cx.ledger.failover_planes(&switch.group, Evidence::Reports);
        let (Some([_, other]), Some(route)) = (planes, cx.ledger.routes().get(&switch.group))
        else {
            let reason = RefusalReason::NoSuchGroup(switch.group.clone());
            return self.reply(out, id, Response::Refused(refusal(&cx.ledger, &reason)));
        };
        let to = switch.to.clone().unwrap_or_else(|| other.clone());
        let base = switch.epoch.unwrap_or(route.epoch);
        let moved = Move { group: switch.group.clone(), to, base };
        let key = self.next_key(cx);
        let idempotency =
            switch.idempotency_key.clone().map(|idempotency| (idempotency, body_hash(switch)));
        let command = SwitchCommand {
            request: key,
            by,
            kind,
            moved,
            reason: switch.reason.clone(),
            idempotency,
            accept_loss: switch.accept_loss,
            host_is_off: switch.host_is_off,
            overrides: switch.overrides.as_ref().clone(),
            proposer: switch.proposer,
        };
        if switch.dry_run {
            let by = if switch.proposed { Authorization::Two } else { Authorization::One };
            let response = plan(cx, soft, &command, by);
            return self.reply(out, id, response);
        }
        if let Some(outcome) = cx.ledger.foregone_proposal(&command) {
            return self.reply(out, id, response_to(&cx.ledger, &outcome));
        }
        let proposed = switch.proposed;
        let command = if proposed { Command::Propose(command) } else { Command::Switch(command) };
        self.submit(cx, out, leader_at, id, key, command);
    }

    pub(crate) fn begin_configure(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        leader_at: LeaderAt,
        id: RequestId,
        change: &ConfigRequest,
    ) {
        let Some(pending) = self.pending.get(&id) else { return };
        let by = pending.principal.clone();
        let client = pending.client;
        if let Some(outcome) = client.and_then(|client| cx.ledger.outcome_of_key(client)) {
            return self.reply(out, id, response_to(&cx.ledger, &outcome));
        }
        let Some(config) = cx.ledger.config() else {
            let refusal = refusal(&cx.ledger, &RefusalReason::NotConfigured);
            return self.reply(out, id, Response::Refused(refusal));
        };
        let key = RequestKey { client, ..self.next_key(cx) };
        match configure_command(&cx.ledger, config, key, by, change) {
            ControlFlow::Continue(command) => self.submit(cx, out, leader_at, id, key, command),
            ControlFlow::Break(response) => self.reply(out, id, response),
        }
    }

    /// Handles the outcome of an applied command, and responds if its request is pending on this
    /// node.
    pub(crate) fn on_settled(
        &mut self,
        ledger: &Ledger,
        out: &mut Sink,
        key: RequestKey,
        outcome: &Outcome,
    ) {
        let Some(id) = self.by_key.get(&key).copied() else { return };
        let mut response = response_to(ledger, outcome);
        if let Response::Refused(refusal) = &mut response
            && let Some((_, command, _)) = self.pending.get(&id).and_then(|it| it.sent.as_ref())
        {
            fit_advice(ledger, command, outcome, refusal);
        }
        self.reply(out, id, response);
    }

    /// Responds to the requests whose outcome is in the ledger. Called after a snapshot, which may
    /// have skipped their entries.
    pub(crate) fn settle_from_ledger(&mut self, ledger: &Ledger, out: &mut Sink) {
        let keys: Vec<RequestKey> = self.by_key.keys().copied().collect();
        for key in keys {
            if let Some(outcome) = ledger.outcome(&key).cloned() {
                self.on_settled(ledger, out, key, &outcome);
            }
        }
    }

    /// Resends the commands that have had no outcome in time.
    pub(crate) fn resend(&mut self, cx: &Context, out: &mut Sink, leader_at: LeaderAt) {
        for pending in self.pending.values_mut() {
            if let Some((_, command, at)) = &mut pending.sent
                && *at <= cx.now
            {
                pending.risked |= out.submit(leader_at, vec![command.clone()]);
                *at = cx.now + resend_after(command);
            }
        }
    }

    /// Responds to the requests whose deadline has passed.
    pub(crate) fn expire(&mut self, cx: &Context, out: &mut Sink, reads: &mut Reads) {
        if self.pending.is_empty() {
            return;
        }
        let late = self.pending.iter().filter(|(_, pending)| pending.deadline <= cx.now);
        for id in late.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.time_out(out, reads, id);
        }
    }

    fn time_out(&mut self, out: &mut Sink, reads: &mut Reads, id: RequestId) {
        reads.forget(id);
        let Some(pending) = self.pending.get(&id) else { return };
        if pending.risked {
            let settle = pending.action.settled_by();
            return self.reply(out, id, Response::Unknown { settle });
        }
        let why = "no quorum: no leader confirmed the request in time; nothing was changed";
        let next = "get a majority of the controllers running and connected: `biplane status` shows which are unreachable";
        let kind = RefusalKind::Unavailable;
        let why = why.to_owned();
        let next = next.to_owned();
        self.reply(out, id, Response::Refused(Refusal { kind, why: why.into(), next }));
    }

    pub(crate) fn reply(&mut self, out: &mut Sink, id: RequestId, response: Response) {
        if let Some(pending) = self.pending.remove(&id)
            && let Some((key, _, _)) = pending.sent
        {
            self.by_key.remove(&key);
        }
        out.push(Output::Reply { id, response });
    }
}

/// Returns the stored response if the request's idempotency key matches a completed request.
pub(crate) fn repeated(ledger: &Ledger, request: &ClientRequest) -> Option<Response> {
    let outcome = ledger.outcome_of_key(client_key(request)?)?;
    Some(response_to(ledger, &outcome))
}

/// Returns the request's idempotency key, bound to its principal and body. Reads
/// and dry runs ignore the key, and a switch has its own.
fn client_key(request: &ClientRequest) -> Option<ClientKey> {
    let key = request.key.as_ref()?;
    let body = match &request.action {
        Action::Look | Action::Read | Action::Explain(_) | Action::Renew(_) | Action::Switch(_) => {
            return None;
        }
        Action::Configure(change) if change.dry_run => return None,
        // As for a switch, the base version is not part of the request's identity.
        Action::Configure(change) => serde_json::to_vec(&(&change.text, &change.reason)),
        action => serde_json::to_vec(action),
    };
    Some(ClientKey::new(&request.principal, key, &body.expect("names and words are all JSON")))
}

/// Adapts the advice of a refusal to its command, which the ledger's outcome does not name.
fn fit_advice(ledger: &Ledger, command: &Command, outcome: &Outcome, refusal: &mut Refusal) {
    match command {
        Command::Switch(switch) | Command::Propose(switch) => {
            name_move(refusal, &switch.moved.group, &switch.moved.to);
        }
        Command::Intervene(InterveneCommand { switchover, what, .. }) => {
            if let (Intervention::Resume, Outcome::Refused(RefusalReason::Held(holds))) =
                (what, outcome)
            {
                refusal.next = advice_on_held_resume(*switchover, holds);
            }
            if let Some(switchover) = ledger.switchovers().get(switchover) {
                name_move(refusal, &switchover.group, &switchover.to);
            }
        }
        _ => {}
    }
}

fn response_to(ledger: &Ledger, outcome: &Outcome) -> Response {
    match outcome {
        Outcome::Switchover(switchover, repeated) => {
            Response::Accepted { switchover: switchover.to_string(), repeated: *repeated }
        }
        Outcome::Configured(version) => Response::Configured { version: *version, changed: true },
        Outcome::Done {} => Response::Done,
        Outcome::Asked(ask) => Response::Asked { ask: *ask },
        Outcome::Drill(drill) => Response::Drill { drill: *drill },
        Outcome::Evacuation(id) => Response::Evacuation { evacuation: *id },
        Outcome::Shift(shift) => Response::Shift { shift: *shift },
        Outcome::Leases { refused } => Response::Leases { refused: refused.clone() },
        Outcome::Refused(reason) => Response::Refused(refusal(ledger, reason)),
    }
}

/// Returns the command for an action that needs no read first.
pub(super) fn direct_command(request: RequestKey, by: String, action: &Action) -> Option<Command> {
    Some(match action.clone() {
        Action::Token { name, change } => Command::Token { request, by, name, change },
        Action::Freeze { groups, on, reason, for_ms, abort } => {
            let groups = groups.into_iter().collect();
            Command::Freeze { request, by, groups, on, reason, for_ms, abort }
        }
        Action::Drain { plane, on, reason, for_ms } => {
            Command::Drain { request, by, plane, on, reason, for_ms }
        }
        Action::Work { site, for_ms, reason } => {
            Command::Work { request, by, site, for_ms, reason }
        }
        Action::Intervene { switchover, what, accept_loss, reason } => {
            let command = InterveneCommand { request, by, switchover, what, accept_loss, reason };
            Command::Intervene(command)
        }
        Action::FinishUpgrade { ruleset, lost } => {
            Command::Upgrade(UpgradeCommand { request, by, ruleset, lost })
        }
        Action::Members { wish: operation, reason } => {
            Command::Members(MemberCommand::Request { request, by, reason, wish: operation })
        }
        Action::Drill(drill) => Command::Drill(drill.command(request, by)),
        Action::Shift(shift) => Command::Shift(shift.command(request, by)),
        Action::Evacuate { plane, at_once, reason } => Command::Evacuate(EvacuateCommand {
            request,
            by,
            plane,
            at_once,
            watch_ms: None,
            reason,
        }),
        Action::EvacuateWatching { plane, at_once, watch_ms, reason } => {
            let watch_ms = Some(watch_ms);
            Command::Evacuate(EvacuateCommand { request, by, plane, at_once, watch_ms, reason })
        }
        Action::ReturnEvacuation { reason } => {
            Command::AbortEvacuation(AbortEvacuationCommand { request, by, back: true, reason })
        }
        Action::SiteDrill(wish) => Command::SiteDrill(SiteDrillCommand { request, by, wish }),
        Action::AbortEvacuation { reason } => {
            Command::AbortEvacuation(AbortEvacuationCommand { request, by, back: false, reason })
        }
        Action::Steer { shift, what, reason } => {
            Command::Steer(SteerCommand { request, by, shift, what, reason })
        }
        Action::AbortDrill { drill, reason } => Command::AbortDrill { request, by, drill, reason },
        Action::Answer { ask, approve, reason } => {
            Command::Answer { request, by, ask, approve, reason }
        }
        Action::Acknowledge { alarm, reason } => {
            Command::Acknowledge { request, by, alarm, reason }
        }
        Action::Register { holder, host, planes, groups, after, gateway } => {
            Command::Register { request, holder, host, planes, groups, after, gateway }
        }
        Action::Started { holder, acts, unwell, processes } => {
            Command::Started { request, holder, acts, unwell, processes }
        }
        Action::Return { holder, fences, after, resigns } => {
            Command::Return { request, holder, fences, after, resigns }
        }
        Action::Database { holder, group, report, stores } => {
            Command::Database { request, holder, group, report, stores }
        }
        Action::Rejoin { group, fork, reason } => {
            Command::Rejoin { request, by, group, fork, reason }
        }
        Action::Order { group, wish, reason } => {
            Command::Order { request, by, group, wish, reason }
        }
        Action::RemoveHolder { name, reason } => {
            Command::RemoveHolder { request, by, name, reason }
        }
        Action::RemoveGateway { name, reason } => {
            Command::RemoveGateway { request, by, name, reason }
        }
        Action::Certify { group, plane, fence, reason } => {
            Command::Certify { request, by, group, plane, fence, reason }
        }
        Action::Look
        | Action::Read
        | Action::Renew(_)
        | Action::Explain(_)
        | Action::Switch(_)
        | Action::Configure(_) => return None,
    })
}

/// Hashes the fields that make two switch requests identical.
fn body_hash(switch: &SwitchRequest) -> String {
    // The epoch is left out, because a client that retries may have read a newer one in the
    // meantime.
    let SwitchRequest { group, to, kind, reason, accept_loss, overrides, .. } = switch;
    let overrides = overrides.as_ref();
    let body = match (accept_loss, overrides.is_empty()) {
        (loss, _) if switch.host_is_off => {
            serde_json::to_vec(&(group, to, kind, reason, loss, overrides, true))
        }
        (None, true) => serde_json::to_vec(&(group, to, kind, reason)),
        (Some(loss), true) => serde_json::to_vec(&(group, to, kind, reason, loss)),
        (loss, false) => serde_json::to_vec(&(group, to, kind, reason, loss, overrides)),
    };
    let body = body.expect("names and words are all JSON");
    hex::encode(Sha256::digest(body))
}
