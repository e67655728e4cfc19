//! Feeds the timeline (picture) of a run. This never affects the run, and costs only one check if
//! no timeline is recorded.

use biplane_model::{ProbeFault, ProbeOrder};

use super::env::Env;
use super::gateways::Gateways;
use super::processes::Processes;
use crate::action::{Action, ProcessSelector};
use crate::client::{ClientOperation, ClientResponse, Op};
use crate::holders::holder_name;
use crate::picture::{Class, Fate};
use crate::plane::{Planes, Target};
use crate::queue::Micros;

/// Records the initial quality of the network.
pub(super) fn draw_beginning(env: &mut Env) {
    let conditions = env.network.weather;
    let probe_loss = env.params.probe_loss;
    env.draw(|picture, at| picture.weather(at, &conditions, probe_loss));
}

/// Records an action before it is applied.
pub(super) fn draw_action(env: &mut Env, processes: &Processes, planes: &Planes, action: &Action) {
    if env.picture.is_none() {
        return;
    }
    let struck = struck_by(action).map(|who| processes.who(who)).unwrap_or_default();
    let services: Vec<String> = planes.services().iter().map(ToString::to_string).collect();
    env.draw(|picture, at| picture.done(at, action, &struck, &services));
}

/// Records the state of all faults after an action.
pub(super) fn draw_truth(env: &mut Env, planes: &Planes, gateways: &Gateways, calm: bool) {
    let conditions = env.network.weather;
    let probe_loss = env.params.probe_loss;
    let Some(picture) = &mut env.picture else { return };
    let paths = (&env.network, &env.ways);
    picture.truth(env.now, paths, planes, &gateways.all);
    if calm {
        picture.weather(env.now, &conditions, probe_loss);
        picture.spared(env.now);
    }
}

pub(super) fn draw_probe(
    env: &mut Env,
    planes: &Planes,
    place: usize,
    began: Micros,
    order: &ProbeOrder,
    outcome: &Result<(), ProbeFault>,
) {
    let Some(picture) = &mut env.picture else { return };
    let (to, service) = match planes.target(&order.target) {
        Some(Target::Service { plane, service }) => {
            (picture.plane(plane), planes.services()[service].as_str())
        }
        Some(Target::Member(other)) => (other, "a member"),
        Some(Target::Reference(_)) | None => return,
    };
    let (fate, text) = match outcome {
        Ok(()) => (Fate::Arrived, format!("{service}: passed")),
        Err(fault) => (Fate::Failed, format!("{service}: {fault}")),
    };
    picture.message((began, env.now), (place, to), "probe", fate, text);
}

pub(super) fn draw_request(env: &mut Env, op: &Op, node: usize) {
    let Some(picture) = &mut env.picture else { return };
    let at_member = picture.lane_name(node);
    let again = if op.tries > 1 { ", once more" } else { "" };
    let text = format!("request {}: {} at {at_member}{again}", op.serial, describe_operation(op));
    let clients = picture.clients();
    picture.event(env.now, clients, Class::Word, "request", text);
}

pub(super) fn draw_answer(env: &mut Env, op: &Op) {
    let Some(picture) = &mut env.picture else { return };
    let outcome = match &op.heard {
        Some(ClientResponse::Read { applied, .. }) => format!("the state as of {applied}"),
        Some(ClientResponse::Accepted { switchover }) => format!("accepted: {switchover}"),
        Some(ClientResponse::Done) => "done".to_owned(),
        Some(ClientResponse::Refused) => "refused".to_owned(),
        Some(ClientResponse::Unknown) | None => "it may have happened".to_owned(),
    };
    let text = format!("request {} is answered: {outcome}", op.serial);
    let clients = picture.clients();
    picture.event(env.now, clients, Class::Word, "answer", text);
}

const fn struck_by(action: &Action) -> Option<ProcessSelector> {
    match action {
        Action::Crash { who, .. }
        | Action::Start(who)
        | Action::Doom { who, .. }
        | Action::CutOff { who, .. }
        | Action::Blind { who, .. }
        | Action::Pause { who, .. }
        | Action::ClockRate { who, .. }
        | Action::WallStep { who, .. }
        | Action::DiskStall { who, .. }
        | Action::DiskSlow { who, .. }
        | Action::DiskFail { who, .. }
        | Action::DiskLie { who, .. }
        | Action::DiskFull { who, .. }
        | Action::DiskRots(who)
        | Action::CutApi { who, .. }
        | Action::RoughApi { who, .. }
        | Action::RoughSight { who, .. }
        | Action::Suspend { who, .. }
        | Action::Retire { who, .. }
        | Action::Ask { who, .. } => Some(*who),
        _ => None,
    }
}

fn describe_operation(op: &Op) -> String {
    let all = |groups: &[biplane_model::GroupName]| {
        let names: Vec<&str> = groups.iter().map(|group| group.as_str()).collect();
        if names.is_empty() { "every group".to_owned() } else { names.join(", ") }
    };
    match &op.wish {
        ClientOperation::Members(_) => "a change of the controllers".to_owned(),
        ClientOperation::Certify { group, .. } => format!("a certificate for {group}"),
        ClientOperation::FinishUpgrade => "the new ruleset".to_owned(),
        ClientOperation::Rejoin => "let the database rejoin".to_owned(),
        ClientOperation::Read => "read".to_owned(),
        ClientOperation::Switch { group, to, forced, .. } => {
            let to = to.as_ref().map_or("the other plane", |plane| plane.as_str());
            format!("switch {group} to {to}{}", if *forced { ", forced" } else { "" })
        }
        ClientOperation::Propose { group, to } | ClientOperation::ProposerAsks { group, to } => {
            let to = to.as_ref().map_or("the other plane", |plane| plane.as_str());
            format!("propose to switch {group} to {to}")
        }
        ClientOperation::Freeze { groups, on: true } => format!("freeze {}", all(groups)),
        ClientOperation::Freeze { groups, on: false } => format!("thaw {}", all(groups)),
        ClientOperation::Configure(_) => "another configuration".to_owned(),
        ClientOperation::Answer { approve, .. } => {
            if *approve { "approve" } else { "deny" }.to_owned()
        }
        ClientOperation::Intervene { what, .. } => format!("{what} the newest switchover"),
        ClientOperation::Drill { group, kind, .. } => format!("a drill of {group}: {kind}"),
        ClientOperation::SiteDrill { plane, .. } => format!("a site drill of {plane}"),
        ClientOperation::EvacuateWatching(plane) => format!("evacuate {plane}, and watch"),
        ClientOperation::ReturnEvacuation => "take the evacuation back".to_owned(),
        ClientOperation::AbortEvacuation => "abort the evacuation".to_owned(),
        ClientOperation::AbortDrill => "abort the drill".to_owned(),
        ClientOperation::Shift { group, .. } => format!("a shift of {group}"),
        ClientOperation::Evacuate(plane) => format!("evacuate {plane}"),
        ClientOperation::Steer(what) => format!("{} the shift", what.as_str()),
        ClientOperation::Remove(which) => format!("remove {}", holder_name(*which)),
        ClientOperation::Drain { plane, on: true } => format!("drain plane {plane}"),
        ClientOperation::Drain { plane, on: false } => format!("end the drain of plane {plane}"),
    }
}
