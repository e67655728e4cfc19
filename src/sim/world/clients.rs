//! Simulates API clients, which send requests, receive responses and retry.

use std::collections::BTreeMap;

use biplane_kernel::controller::{Action, ClientRequest, Input, RequestId, Response};
use biplane_kernel::ledger::{AskState, Command, Ledger};
use biplane_kernel::shift::SPLIT_STEP;
use biplane_model::{AskId, DatabaseRole, GroupName};

use super::drawing::{draw_answer, draw_request};
use super::env::Env;
use super::event::Event;
use super::goals::{Goals, ReceivedRequest};
use super::processes::Processes;
use crate::action::Outsider;
use crate::client::{ClientOperation, ClientResponse, ContactedNodeState, Op};
use crate::counts::Class;
use crate::queue::{MS, Micros, SECOND};
use crate::trace::Note;

/// Timeout after which a client retries at a random node.
const CLIENT_TIMEOUT: Micros = 4 * SECOND;

/// The API clients and their operations.
#[derive(Clone, Debug, Default)]
pub(super) struct Clients {
    pub(super) history: Vec<Op>,
    /// Requests that a node has received and not answered.
    requests: BTreeMap<RequestId, ReceivedRequest>,
}

/// Returns the group and the id of a fork that keeps a database server from following.
fn waiting_fork(ledger: &Ledger) -> Option<(&GroupName, &str)> {
    ledger.groups().keys().find_map(|group| {
        let (_, status) = ledger.database(group)?;
        let mut states = status.servers.values().map(|logged| &logged.report.state);
        let forked = states.find(|state| state.role == DatabaseRole::Forked)?;
        Some((group, forked.fork.as_ref()?.id.as_str()))
    })
}

fn is_away_from_split(ledger: &Ledger, group: &GroupName) -> bool {
    let settings = ledger.config().and_then(|config| config.groups.get(group));
    settings.zip(ledger.routes().get(group)).is_some_and(|(settings, route)| {
        settings.split.iter().any(|(plane, share)| route.percent_on(plane) != *share)
    })
}

/// Returns whether another request than `op` has opened this approval request.
fn was_proposed_earlier(env: &Env, ask: AskId, op: &Op) -> bool {
    let envelope = env.book.committed(ask.index).and_then(|entry| entry.envelope.as_ref());
    let mut commands = envelope.into_iter().flat_map(|envelope| &envelope.commands);
    commands.any(|command| matches!(command, Command::Propose(it) if it.reason != op.reason()))
}

impl Clients {
    /// Sends a node's response, which may still be lost on its way to the client.
    pub(super) fn answer(
        &mut self,
        env: &mut Env,
        goals: &Goals,
        id: RequestId,
        response: &Response,
    ) {
        let Some(taken) = self.requests.remove(&id) else { return };
        goals.answered(env, taken, &self.history[taken.op].wish, response);
        if let Response::Accepted { repeated: true, .. } = response {
            env.see(Class::RepeatedRequest);
        }
        let Some(passage) = env.passes(taken.node, Outsider::Clients) else { return };
        let after = 100 + env.streams.workload.small(2 * MS) + passage.late;
        let op = &self.history[taken.op];
        let outcome = match response {
            Response::Asked { ask, .. }
                if matches!(op.wish, ClientOperation::ProposerAsks { .. }) =>
            {
                env.see(Class::ProposerAsked);
                // A proposer's repeated request changes nothing and has no log entry.
                if was_proposed_earlier(env, *ask, op) {
                    ClientResponse::Refused
                } else {
                    ClientResponse::Done
                }
            }
            _ => ClientResponse::from(response),
        };
        let outcome = Event::ClientAnswered { op: taken.op, node: taken.node, heard: outcome };
        env.queue.put(env.now + after, outcome);
    }

    /// Records a new operation for a request (`wish`), and sends it at once.
    pub(super) fn send_operation(
        &mut self,
        env: &mut Env,
        node: usize,
        operation: ClientOperation,
    ) {
        let serial = self.history.len() as u64;
        let asked = env.now;
        self.history.push(Op {
            serial,
            wish: operation,
            asked,
            tries: 0,
            doubled: false,
            answered: None,
            heard: None,
        });
        self.ask(env, self.history.len() - 1, node);
    }

    /// Sends one attempt of an operation.
    fn ask(&mut self, env: &mut Env, op: usize, node: usize) {
        let after = 100 + env.streams.workload.small(2 * MS);
        self.history[op].tries += 1;
        let tries = self.history[op].tries;
        let passage = env.passes(node, Outsider::Clients);
        if let Some(passage) = passage {
            env.queue.put(env.now + after + passage.late, Event::ClientAsks { op, node });
        }
        // Duplicate only requests with an idempotency key. Others would run twice, and a real
        // connection carries each request once.
        let again = passage.and_then(|passage| passage.again);
        if let Some(late) = again.filter(|_| self.history[op].has_key()) {
            env.see(Class::DoubledFromOutside);
            self.history[op].doubled = true;
            env.queue.put(env.now + after + late, Event::ClientAsks { op, node });
        }
        env.queue.put(env.now + CLIENT_TIMEOUT, Event::ClientGivesUp { op, tries });
    }

    /// Handles a request as it arrives at a node. Returns the node's input, unless the request is
    /// lost.
    pub(super) fn arrives(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        goals: &Goals,
        op: usize,
        node: usize,
    ) -> Option<Input> {
        if !processes.nodes[node].lives() || env.ways.is_shut(node, Outsider::Clients) {
            return None;
        }
        let id = RequestId(env.next_number());
        let view = processes.nodes[node].view.as_ref();
        let open = view.and_then(|view| {
            let mut asks = view.ledger.asks().values();
            asks.find(|ask| matches!(ask.state, AskState::Open {})).map(|ask| ask.id)
        });
        let newest = view.and_then(|view| view.ledger.switchovers().keys().next_back().copied());
        let drill = view.and_then(|view| view.ledger.drills().live.values().max().copied());
        let drill = drill.or_else(|| Some(view?.ledger.site_drill()?.id));
        let shift = view.and_then(|view| view.ledger.shifts().live.values().max().copied());
        let config = view.and_then(|view| view.cluster.as_deref());
        let fork = view.and_then(|view| waiting_fork(&view.ledger));
        let mut action = self.history[op]
            .action(&env.cluster, ContactedNodeState { config, open, newest, drill, shift, fork });
        // An operator who shifts a group whose split is not in force shifts it to the split.
        if let Action::Shift(shift) = &mut action
            && view.is_some_and(|view| is_away_from_split(&view.ledger, &shift.group))
        {
            shift.steps.push(SPLIT_STEP);
        }
        let principal = self.history[op].principal().to_owned();
        self.requests.insert(id, goals.taken(env, processes, op, node));
        env.note(Note::Client(self.history[op].serial, "arrives"));
        draw_request(env, &self.history[op], node);
        let request = ClientRequest::new(id, principal, action);
        Some(Input::Request(request))
    }

    /// Records a response that arrives at the client.
    pub(super) fn on_response(&mut self, env: &mut Env, op: usize, outcome: ClientResponse) {
        let history = &mut self.history[op];
        if history.settled() {
            return;
        }
        if outcome == ClientResponse::Unknown {
            env.counts.see(Class::UnknownRequest);
        }
        if outcome == ClientResponse::Done && matches!(history.wish, ClientOperation::Answer { .. })
        {
            env.counts.see(Class::AskAnswered);
        }
        history.answered = Some(env.now);
        history.heard = Some(outcome);
        let serial = history.serial;
        env.note(Note::Client(serial, "is answered"));
        draw_answer(env, &self.history[op]);
    }

    /// Handles a client's timeout: retries at a random node if the request is safe to repeat.
    pub(super) fn gives_up(&mut self, env: &mut Env, op: usize, tries: u32) {
        let history = &self.history[op];
        let waits = matches!(history.heard, None | Some(ClientResponse::Unknown));
        if !waits || history.tries != tries || !history.may_repeat() {
            return;
        }
        let node = env.streams.workload.place(env.cluster.members.len());
        self.ask(env, op, node);
    }
}
