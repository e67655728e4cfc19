//! Checks that a scenario refers only to parts that its run has. A fault or an expectation about a
//! missing part would prove nothing.
//!
//! Parts are groups, services, processes and the like. A trigger is an `on` line, whose action runs
//! when an event first occurs.

use std::collections::BTreeMap;

use biplane_model::GroupName;

use super::Scenario;
use super::expect::{Expectation, Fact};
use super::parse::ScenarioError;
use super::words::{MEMBERS, SERVICES};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{EXTRA, OTHERS, SPARE, WITH_EXTRA, WITH_EXTRA_SHARED, WITH_SPARE};
use crate::holders::{AGENTS, gateway_at};
use crate::lifecycle::LifecycleAction;
use crate::paths::Via;
use crate::queue::Micros;
use crate::world::Params;

/// The name of the second group, and the index of its service.
const SECOND_GROUP: (&str, usize) = ("mail", SERVICES.len() - 1);
/// Maximum clock drift that an action may set, in parts per million.
const PPM_MOST: i64 = 500_000;

const NO_HOOKS: &str = "no switchover runs a program: write `cluster hooks on` above";
const NO_WAKE: &str = "no standby is woken: write `cluster wake within TIME` above";
const NO_DEVICES: &str = "there is no such device: write `cluster exclusive TIME` and `cluster devices` above, and 1 to 3";
const NO_AGENTS: &str = "there is no such agent: write `cluster exclusive TIME` above, and 1 to 3";
const NO_DATABASE: &str =
    "there is no database: write `cluster exclusive TIME` and `cluster database …` above";
const NO_CARRIERS: &str = "there is no such gateway that holds leases: write `cluster exclusive TIME` and `cluster gateways hold leases` above";
const OBSERVERS: &str = "there is no such observer: write `cluster observers N` above";
const GATEWAYS: &str = "there is one gateway: write `world gateways 2` above";
const RECEIVERS: &str = "there is one receiver: write `cluster receivers 2` above";
const NO_USERS: &str = "there are no HTTP users: write `world users` above";
const GROUPS: &str = "there is one group: write `cluster groups 2` above";
const NO_EXTRA: &str = "there is no group `extra` without `configure 3`";
const NO_SPARE: &str = "there is no group `spare` without `configure 8`";

/// Returns an error for each line that refers to a missing part. `lines` holds the line numbers of
/// the timed actions, and `on` those of the triggers.
pub(super) fn missing(scenario: &Scenario, lines: &[usize], on: &[usize]) -> Vec<ScenarioError> {
    let params = &scenario.params;
    let absent = &absent_groups(scenario);
    let at = scenario.actions.iter().map(|(_, action)| action).zip(lines);
    let on_lines = scenario.on_lines();
    let acts = at.chain(on_lines.iter().map(|reaction| &reaction.action).zip(on));
    let acts = acts.filter_map(|(action, line)| Some((*line, lacks(params, absent, action)?)));
    let demands = scenario.expectations.iter();
    let demands = demands
        .filter_map(|(line, demand)| Some((*line, expectation_error(params, absent, demand)?)));
    let mentioned = acts.chain(demands);
    mentioned.map(|(line, what)| ScenarioError { line, what: what.to_owned() }).collect()
}

/// Removes the actions and triggers that refer to parts which the run does not have.
pub fn keep_what_makes_sense(scenario: &mut Scenario) {
    let params = scenario.params.clone();
    let absent = &absent_groups(scenario);
    let there = |action: &Action| lacks(&params, absent, action).is_none();
    scenario.actions.retain(|(_, action)| there(action));
    scenario.triggers.retain(|(_, action)| there(action));
    scenario.reactions.retain(|reaction| there(&reaction.action));
}

/// The groups that a run does not have, each with the error message for a line that names it.
type AbsentGroups = BTreeMap<&'static str, &'static str>;

fn absent_groups(scenario: &Scenario) -> AbsentGroups {
    let mut absent = BTreeMap::from([(EXTRA, NO_EXTRA), (SPARE, NO_SPARE)]);
    if !scenario.params.shape.two_groups {
        absent.insert(SECOND_GROUP.0, GROUPS);
    }
    let at = scenario.actions.iter().map(|(_, action)| action);
    let on_lines = scenario.on_lines();
    for action in at.chain(on_lines.iter().map(|reaction| &reaction.action)) {
        let Action::Ask { wish: ClientOperation::Configure(which), .. } = action else { continue };
        match *which {
            WITH_EXTRA | WITH_EXTRA_SHARED => absent.remove(EXTRA),
            WITH_SPARE => absent.remove(SPARE),
            _ => None,
        };
    }
    absent
}

/// Returns an error message if the action is invalid or needs a part that the run does not have.
fn lacks(params: &Params, absent: &AbsentGroups, action: &Action) -> Option<&'static str> {
    if params.cluster.is_some() {
        // These checks apply only to the built-in cluster, not to a user's cluster file.
        return None;
    }
    if lasts(action) == Some(0) {
        return Some("the duration must be more than 0");
    }
    let observers = params.shape.observers;
    let two = params.shape.two_groups;
    let place = |place: usize| place.checked_sub(MEMBERS.len()).is_none_or(|nth| nth < observers);
    let who =
        |who: ProcessSelector| !matches!(who, ProcessSelector::Observer(nth) if nth >= observers);
    let (there, what) = match action {
        Action::Cut { from, to, .. } if from == to => {
            return Some("a member has no link to itself");
        }
        Action::Cut { from, to, .. } => (place(*from) && place(*to), OBSERVERS),
        Action::Hold { frames, .. }
        | Action::Lose { frames, .. }
        | Action::Double { frames, .. } => {
            let ends = [frames.from, frames.to];
            (ends.into_iter().flatten().all(place), OBSERVERS)
        }
        Action::Crash { who: w, .. }
        | Action::Start(w)
        | Action::CutOff { who: w, .. }
        | Action::Blind { who: w, .. }
        | Action::RoughSight { who: w, .. }
        | Action::WallStep { who: w, .. } => (who(*w), OBSERVERS),
        Action::ClockRate { who: w, ppm } => {
            if !(-PPM_MOST..=PPM_MOST).contains(ppm) {
                return Some("a clock runs wrong by 500000 millionths at most");
            }
            (who(*w), OBSERVERS)
        }
        Action::Gateway { which, .. } | Action::Path { via: Via::Gateway(which), .. } => {
            (*which < params.gateways, GATEWAYS)
        }
        Action::Plane { service: Some(service), .. } => (two || *service != SECOND_GROUP.1, GROUPS),
        Action::Agent { which, .. } | Action::AgentDoom { which, .. } => {
            let there = params.shape.exclusive.is_some();
            let carriers = params.shape.carriers;
            if *which < AGENTS {
                (there, NO_AGENTS)
            } else {
                let gateways = gateway_at(params.gateways);
                (there && carriers && *which < gateways, NO_CARRIERS)
            }
        }
        Action::Member(_) => {
            (observers == 0, "controllers are replaced only in clusters without observers")
        }
        Action::Lifecycle(
            LifecycleAction::Upgrade(_)
            | LifecycleAction::Downgrade(_)
            | LifecycleAction::FinishUpgrade,
        ) => (
            params.old_version,
            "all controllers have the new version: write `world old version` above",
        ),
        Action::Lifecycle(_) => (observers == 0, "only clusters without observers are restored"),
        Action::Certificates(action) => (action.member().is_none_or(place), OBSERVERS),
        Action::Receiver { which, .. } => (*which < params.shape.receivers, RECEIVERS),
        Action::Users(_) => (params.workload.is_some(), NO_USERS),
        Action::Database { trouble, .. } if trouble.needs_application() => (
            has_database(params)
                && params.shape.database.is_some_and(|it| it.application.is_some()),
            "there is no application: write `cluster database application TIME` above",
        ),
        Action::Database { .. } => (has_database(params), NO_DATABASE),
        Action::Program { hook: biplane_kernel::switchover::Hook::Wake, .. } => {
            (params.shape.wake.is_some(), NO_WAKE)
        }
        Action::Program { .. } => (params.shape.hooks, NO_HOOKS),
        Action::Device { which, .. } => {
            let there = params.shape.exclusive.is_some() && params.shape.devices;
            (there && *which < AGENTS, NO_DEVICES)
        }
        Action::DiskRots(_) => {
            (params.redb, "the model log has no bits: write `world storage redb` above")
        }
        Action::Test { group, .. } => return absent.get(group.as_str()).copied(),
        Action::Ask { wish: operation, .. } => request_subject_exists(params, absent, operation),
        _ => (true, ""),
    };
    (!there).then_some(what)
}

/// Returns whether the subject of an operator's request exists, and the error message to use if
/// not.
fn request_subject_exists(
    params: &Params,
    absent: &AbsentGroups,
    operation: &ClientOperation,
) -> (bool, &'static str) {
    let all_exist = |groups: &[GroupName]| {
        let error = groups.iter().find_map(|group| absent.get(group.as_str()));
        error.map_or((true, ""), |error| (false, *error))
    };
    match operation {
        ClientOperation::Switch { group, .. }
        | ClientOperation::Propose { group, .. }
        | ClientOperation::ProposerAsks { group, .. }
        | ClientOperation::Drill { group, .. }
        | ClientOperation::Shift { group, .. } => all_exist(std::slice::from_ref(group)),
        ClientOperation::Freeze { groups, .. } => all_exist(groups),
        ClientOperation::Remove(which) => {
            (params.shape.exclusive.is_some() && *which < AGENTS, NO_AGENTS)
        }
        ClientOperation::Rejoin => (has_database(params), NO_DATABASE),
        ClientOperation::Configure(which) => (*which < OTHERS, "configurations are 0 to 8"),
        _ => (true, ""),
    }
}

const fn has_database(params: &Params) -> bool {
    params.shape.exclusive.is_some() && params.shape.database.is_some()
}

/// Returns the duration of an action, if it has one.
const fn lasts(action: &Action) -> Option<Micros> {
    match action {
        Action::CutOff { span, .. }
        | Action::Cut { span, .. }
        | Action::Blind { span, .. }
        | Action::CutApi { span, .. } => *span,
        Action::Pause { span, .. }
        | Action::Suspend { span, .. }
        | Action::Agent { span, .. }
        | Action::Device { span, .. }
        | Action::Database { span, .. }
        | Action::Lifecycle(LifecycleAction::OldControllers(_, span))
        | Action::DiskStall { span, .. } => Some(*span),
        _ => None,
    }
}

/// Returns an error message if the expectation has an empty time window, or refers to a part that
/// the run does not have.
fn expectation_error(
    params: &Params,
    absent: &AbsentGroups,
    demand: &Expectation,
) -> Option<&'static str> {
    if demand.after >= demand.before {
        return Some("`after` is not before `before`: there is no such time");
    }
    let group = match &demand.fact {
        Fact::Switchover(_, Some(group), _)
        | Fact::Shown(group, _)
        | Fact::Gateway(group, _)
        | Fact::Acts(group, ..)
        | Fact::Users(group, _) => group.as_str(),
        Fact::Down(service, _) if service.as_str() == SERVICES[SECOND_GROUP.1] => SECOND_GROUP.0,
        _ => "",
    };
    if matches!(demand.fact, Fact::Acts(..) | Fact::OldWrite) && params.shape.exclusive.is_none() {
        return Some("both planes act for a shared group: write `cluster exclusive TIME` above");
    }
    if matches!(demand.fact, Fact::Database(_)) && !has_database(params) {
        return Some(NO_DATABASE);
    }
    if matches!(demand.fact, Fact::Notified(which) if which >= params.shape.receivers) {
        return Some(RECEIVERS);
    }
    // A fact about a missing group can never occur, so even `never` is a mistake.
    absent.get(group).copied()
}
