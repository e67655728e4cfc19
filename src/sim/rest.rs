//! The liveness check. After the faults end, a quorum (the core) is healed and the other
//! controllers stay broken. The cluster must then come to rest: converge, and finish all work in
//! progress.

mod database;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{AlarmKind, Cluster, Evidence, Mode};
use biplane_kernel::policy::{Demand, Rule};
use biplane_kernel::shift;
use biplane_kernel::switchover::{Hooks, State, Switchover};
use biplane_model::{DrillId, EvacuationId, GroupName, ShiftId, SwitchoverId};

pub(crate) use self::database::is_guaranteed;
use super::gateway::Gateway;
use super::queue::{MS, Micros, SECOND};
use super::world::{Violation, World};

/// Maximum difference between the applied indices of controllers at rest.
pub const BEHIND: u64 = 64;
/// Time allowed for coming to rest, in addition to a few elections and verifications.
pub const PATIENCE: Micros = 90 * SECOND;

/// Returns the time allowed for coming to rest, which grows with the cluster's timers.
fn time_limit(cluster: &Cluster) -> Micros {
    let timing = &cluster.timing;
    let longest = 10 * timing.election_max + 3 * timing.verify_timeout;
    PATIENCE + Micros::try_from(longest.as_micros()).unwrap_or(PATIENCE)
}

/// Runs the simulation until the `core` controllers are at rest. On a timeout, returns what keeps
/// them from it. `after` is called after each event.
pub fn wait(
    world: &mut World,
    core: &[usize],
    mut after: impl FnMut(&mut World),
) -> Option<String> {
    let end = world.now() + time_limit(world.cluster());
    let mut unrest = unrest_reason(world, core);
    while unrest.is_some() && world.now() < end && !world.is_over() {
        world.run_until(world.now() + SECOND, &mut after);
        unrest = unrest_reason(world, core);
    }
    unrest
}

/// Ends a run, after waiting for the `core` controllers to come to rest. Returns its violations.
pub(crate) fn end_run(
    world: &mut World,
    core: Option<&[usize]>,
    after: impl FnMut(&mut World),
) -> Vec<Violation> {
    let length = world.now();
    // A run that a violation has ended cannot come to rest.
    let unrest = core.filter(|_| !world.is_over()).and_then(|core| wait(world, core, after));
    world.end(core.filter(|_| unrest.is_none()));
    let restless = unrest.map(|what| {
        let waited = (world.now() - length) / SECOND;
        let what =
            format!("{what}, {waited} s after the end of the run: the cluster has not settled");
        Violation { oracle: "liveness", what, at: world.now() }
    });
    world.findings().iter().cloned().chain(restless).collect()
}

/// Returns whether the policy always allows an automatic failover. Only then must every group end
/// on a healthy plane.
fn free(cluster: &Cluster) -> bool {
    cluster.groups.values().all(|group| {
        let policy = &group.policy;
        policy.mode == Mode::Auto
            && policy.license.is_none()
            && policy.budget.is_none()
            && policy.flap_limit.is_none()
    })
}

/// Returns whether an operator froze the group or excluded its target. Generated runs lift both at
/// the end, but a run that was minimised (shrunk) may not.
fn held_by_a_person(world: &World, view: &View, group: &GroupName, plane: usize) -> bool {
    let frozen = view.ledger.groups().get(group).is_some_and(|state| state.frozen.is_some());
    frozen || view.ledger.drained().contains_key(&world.cluster().planes[1 - plane].name)
}

/// Returns whether a switchover should still progress by itself. A paused one waits for an
/// operator. One that has fenced its source and has a dead target may wait too, if an alarm reports
/// it.
fn switchover_should_progress(world: &World, view: &View, s: &Switchover) -> bool {
    let is_reported = || has_alarm(view, AlarmKind::Stuck, &s.group);
    let dead = || {
        let target = world.cluster().plane_index(&s.to);
        target.is_some_and(|plane| world.planes().bad(&s.group, plane).any(|(_, bad)| bad))
    };
    match s.state {
        State::Paused => false,
        // The `after` hook may still have to run.
        State::Done => {
            let last = view.ledger.groups().get(&s.group).and_then(|group| group.switchover);
            let runs = |hooks: &Hooks| hooks.after.is_some();
            s.handover.owes_after && last == Some(s.id) && view.ledger.hooks(s).is_some_and(runs)
        }
        State::Fencing => !((dead() || awaits_person(world, view, s)) && is_reported()),
        State::Undoing => !is_reported(),
        state => !state.ended(),
    }
}

/// Returns whether a person must accept a loss, or confirm the stop of an agent that was replaced.
fn awaits_person(world: &World, view: &View, switchover: &Switchover) -> bool {
    let kept = view.ledger.tenure(&switchover.group).filter(|it| it.keeps());
    database::may_lack_data(world, view, &switchover.group)
        || (kept.is_some_and(|it| it.buried().next().is_some())
            && view.ledger.config().is_some_and(|it| it.devices.is_empty()))
}

/// Returns whether a safety rule, which caps the number of groups on a plane, may keep the group
/// where it is.
fn gives_way(world: &World, group: &GroupName) -> bool {
    let named = |rule: &Rule| matches!(&rule.demand, Demand::AtMost { yields, .. } if yields.contains(group));
    world.cluster().rules.values().any(named)
}

fn stays(world: &World, view: &View, group: &GroupName, plane: usize) -> bool {
    let needs_person = database::may_lack_data(world, view, group)
        || view.ledger.leader_of(group).is_some()
        || view.ledger.switchovers().values().any(|it| {
            it.group == *group && it.state == State::Fencing && awaits_person(world, view, it)
        });
    held_by_a_person(world, view, group, plane)
        || gives_way(world, group)
        || needs_person
        || has_unproven_checks(view, group, plane)
}

/// Returns whether the group's checks changed while its plane was down, and an alarm reports it.
/// Such checks may be wrong, so an operator decides.
fn has_unproven_checks(view: &View, group: &GroupName, plane: usize) -> bool {
    view.ledger.sum(group, plane, Evidence::Reports).unproven.is_some()
        && has_alarm(view, AlarmKind::Held, group)
}

fn has_alarm(view: &View, kind: AlarmKind, group: &GroupName) -> bool {
    let mut open = view.ledger.alarms_kept().open.values().map(|alarm| &alarm.condition);
    open.any(|it| it.kind == kind && it.group.as_ref() == Some(group))
}

/// Returns whether the group has an open approval request, which may delay a move until it expires.
fn asks_a_person(view: &View, group: &GroupName) -> bool {
    let ask = view.ledger.groups().get(group).and_then(|state| state.ask);
    ask.and_then(|id| view.ledger.asks().get(&id)).is_some_and(|ask| ask.state.live())
}

/// Returns whether a drill should still progress by itself: the group can return, no approval is
/// pending, and no operator has paused its switchover.
fn drill_should_progress(world: &World, view: &View, id: DrillId) -> bool {
    let Some(drill) = view.ledger.drills().kept.get(&id) else { return false };
    let planes = [&drill.home, &drill.to].map(|plane| world.cluster().plane_index(plane));
    let [Some(home), Some(to)] = planes else { return false };
    let closed = world.planes().bad(&drill.group, home).any(|(_, bad)| bad);
    let mut moves = [drill.away, drill.back].into_iter().flatten();
    let paused = moves
        .any(|id| view.ledger.switchovers().get(&id).is_some_and(|it| it.state == State::Paused));
    !closed
        && !paused
        && !held_by_a_person(world, view, &drill.group, to)
        && !asks_a_person(view, &drill.group)
}

/// Returns whether an evacuation should still progress by itself: none of its groups waits for an
/// operator.
fn evacuation_should_progress(world: &World, view: &View, id: EvacuationId) -> bool {
    let Some(it) = view.ledger.evacuations().get(&id) else { return false };
    let waits = |id: &SwitchoverId| {
        let switchover = view.ledger.switchovers().get(id);
        switchover.is_some_and(|last| {
            !last.state.ended() && !switchover_should_progress(world, view, last)
        })
    };
    !it.moving.values().any(waits)
}

/// Returns whether a shift should still progress by itself: it is not paused, frozen or blocked by
/// a switchover.
fn shifts(world: &World, view: &View, id: ShiftId) -> bool {
    let Some(shift) = view.ledger.shifts().kept.get(&id) else { return false };
    let group = view.ledger.groups().get(&shift.group);
    let held = group.is_some_and(|state| {
        let last = state.switchover.and_then(|id| view.ledger.switchovers().get(&id));
        let lies = last.is_some_and(|last| last.id.index >= id.index && !last.state.ended());
        state.frozen.is_some() || lies
    });
    // Users behind one proxy move together, so the target may get only a few retries. A relief then
    // waits for more, for longer than the cluster has to settle.
    let is_proxied = world.params().workload.is_some_and(|it| it.proxied);
    let is_patient =
        shift.until.is_some_and(|until| view.ledger.time() < until + shift::limits::RELIEF_WAIT);
    let awaits_users = shift.relief.is_some() && is_proxied && is_patient;
    // Long steps may outlast the wait for rest. The oracle `overdue` judges each of them.
    let longest = shift.bake_ms * MS * u64::from(shift::limits::BAKES) * shift.steps.len() as u64;
    let is_long = shift.relief.is_none() && longest > PATIENCE;
    shift.state != shift::State::Paused && !held && !awaits_users && !is_long
}

/// Returns a description of an unfinished replacement of a controller, unless an operator is
/// holding it.
fn replaces(world: &World, reference: &View, core: &[usize]) -> Option<String> {
    let controllers = reference.ledger.members();
    if let Some(change) = controllers.change.as_ref().filter(|change| !change.hold) {
        return Some(format!(
            "the replacement of member {} is {}",
            change.old,
            change.step.as_str()
        ));
    }
    let waits = controllers.retired.iter().find(|(_, retired)| !retired.released);
    if let Some((id, _)) = waits.filter(|_| core.len() == world.cluster().members.len()) {
        return Some(format!("member {id} has left, and is not released"));
    }
    None
}

/// Returns what keeps the core's controllers from being at rest, or `None` if they are.
fn unrest_reason(world: &World, core: &[usize]) -> Option<String> {
    let mut views = Vec::new();
    for node in core {
        let Some(view) = world.view(*node) else {
            return Some(format!("node {} shows nothing", node + 1));
        };
        views.push((node + 1, view));
    }
    let (first, reference) = views.first()?;
    if reference.leader.is_none() {
        return Some(format!("node {first} knows no leader"));
    }
    for (node, view) in &views {
        if view.leader != reference.leader {
            return Some(format!("nodes {first} and {node} follow different leaders"));
        }
        if view.routes != reference.routes {
            return Some(format!("nodes {first} and {node} show different routes"));
        }
        if !view.in_quorum {
            return Some(format!("node {node} has lost the quorum"));
        }
        if let Some(lying) =
            view.ledger.switchovers().values().find(|s| switchover_should_progress(world, view, s))
        {
            return Some(format!("{} is {} at node {node}", lying.id, lying.state));
        }
    }
    if let Some(drill) = reference
        .ledger
        .drills()
        .live
        .values()
        .find(|id| drill_should_progress(world, reference, **id))
    {
        return Some(format!("{drill} goes on"));
    }
    if let Some(id) =
        reference.ledger.evacuating().filter(|id| evacuation_should_progress(world, reference, *id))
    {
        let it = reference.ledger.evacuations().get(&id)?;
        return Some(format!("{id} goes on: {:?} wait, {:?} move", it.waiting, it.moving));
    }
    if let Some(shift) =
        reference.ledger.shifts().live.values().find(|id| shifts(world, reference, **id))
    {
        return Some(format!("{shift} goes on"));
    }
    let applied = || views.iter().map(|(_, view)| view.applied);
    if let (Some(least), Some(most)) = (applied().min(), applied().max())
        && least + BEHIND < most
    {
        return Some(format!("one is at index {least}, and another at {most}"));
    }
    // Use the active configuration, because an operator may have replaced the initial one.
    let free = free(reference.cluster.as_deref().unwrap_or_else(|| world.cluster()));
    for (group, route) in reference.routes.iter() {
        let plane = world.cluster().plane_index(&route.plane)?;
        // A service that is slow but within its timeout counts as healthy, and causes no failover.
        let is_bad = |plane| world.planes().bad(group, plane).any(|(_, bad)| bad);
        let bad = is_bad(plane) && !is_bad(1 - plane);
        // An agent cannot know that it follows a broken node. If any agent follows one, the other
        // plane may have no usable agent.
        let held = reference.ledger.tenure(group).is_none() || world.agents_follow(core);
        if free && bad && held && !stays(world, reference, group, plane) {
            return Some(format!(
                "{group} is on {}, which is dead, although the other plane is healthy",
                route.plane
            ));
        }
        let is_share_lost = route.share > 0 && is_bad(1 - plane) && !is_bad(plane);
        if free && is_share_lost && !stays(world, reference, group, 1 - plane) {
            return Some(format!("{} % of {group} stay on a dead plane", route.share));
        }
        if let Some(why) = database::unrest_reason(world, reference, group).filter(|_| held) {
            return Some(why);
        }
        // A gateway cannot know that it follows a node outside the core.
        let follows = |gateway: &&Gateway| core.contains(&gateway.follows);
        let mut gateways = world.gateways().iter().filter(follows);
        if let Some(gateway) = gateways.find(|g| g.plane(group) != Some(&route.plane)) {
            return Some(format!(
                "the gateway {} does not follow {group} to {}",
                gateway.name(),
                route.plane
            ));
        }
        if world.sent(group, core).iter().any(|to| *to != plane) {
            return Some(format!("a resolver does not follow {group} to {}", route.plane));
        }
    }
    replaces(world, reference, core)
}
