//! Simulates the operator who backs up, restores and upgrades the cluster.
//!
//! A restore stops all old controllers, though they may return. Gateways, agents and resolvers keep
//! running with what they learned after the backup.

use std::sync::Arc;

use biplane_kernel::consensus::{HardState, PersistBatch, Recovered, SnapshotRecord};
use biplane_kernel::controller::Boot;
use biplane_kernel::ledger::{
    AskState, Ledger, Member, PREVIOUS_RULESET, RULESET, Restore, first_member_id,
};
use biplane_model::{Incarnation, Lineage, MemberId};

use super::goals::Goals;
use super::old_controllers::{self, Stores};
use super::replacing::Replacements;
use super::{Mark, Phase, World};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::counts::Class;
use crate::lifecycle::LifecycleAction;
use crate::oracle::check_restored;
use crate::queue::{MS, Micros, SECOND};

/// Downtime of a controller while its version changes.
const RESTART: Micros = 200 * MS;
/// Minimum time from a downgrade until an upgrade is finished, so that the other controllers have
/// noticed the downgrade.
const WAIT_AFTER_DOWNGRADE: Micros = 8 * SECOND;

/// The incarnation of a controller that starts on a backup copy. It exceeds any that the copy has
/// seen.
const LATE_START: Incarnation = Incarnation(1_000);

/// The operator's backup and memory of earlier steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Lifecycle {
    backup: Option<Arc<Ledger>>,
    /// The number of requests made before the last restore. The log may have lost them.
    pub(super) requests_before: usize,
    /// Set if leases may be longer than the backup records. As the guide requires, the operator
    /// then does not certify before this time that a plane has stopped.
    pub(super) longer_leases: Option<Micros>,
    /// When a controller last went back to the old version.
    downgraded: Option<Micros>,
    /// Whether the operator has requested the new ruleset.
    finishing: bool,
    /// When all controllers first had the new version. No timed raise counts from an earlier time.
    upgraded: Option<Micros>,
}

type Done = Result<(), &'static str>;

pub(super) fn act_on_cluster(world: &mut World, action: LifecycleAction) {
    let done = match action {
        LifecycleAction::BackUp => back_up(world),
        LifecycleAction::Restore => restore(world),
        LifecycleAction::OldControllers(how, span) => old_controllers::start(world, how, span),
        LifecycleAction::Certify => certify(world),
        LifecycleAction::Upgrade(who) => change_version(world, who, RULESET),
        LifecycleAction::Downgrade(who) => change_version(world, who, PREVIOUS_RULESET),
        LifecycleAction::FinishUpgrade => finish_upgrade(world),
    };
    if let Err(why) = done {
        world.idle.in_vain.push((Action::Lifecycle(action), why));
    }
}

fn back_up(world: &mut World) -> Done {
    let ledger = world.replacements.newest();
    if ledger.config().is_none() {
        return Err("the cluster had not formed yet");
    }
    world.lifecycle.backup = Some(ledger);
    Ok(())
}

/// Builds the input of `biplane restore` for an operator who knows the last generation and the
/// current routes.
fn restore_of(world: &World, backup: &Ledger, lost: &Ledger) -> Option<Restore> {
    let config = backup.config()?;
    let generation = lost.generation() + 1;
    let ids = (first_member_id(backup, generation).0..).map(MemberId);
    let controllers = ids.zip(world.env.cluster.members.values());
    let routes = lost.routes().iter().filter(|(group, _)| backup.routes().contains_key(*group));
    Some(Restore {
        lineage: Lineage::new(generation, [0; 12]),
        name: config.name.clone(),
        members: controllers.map(|(id, it)| (id, Member { id, ..it.clone() })).collect(),
        text: format!("# generation {generation}\n"),
        routes: routes.map(|(group, route)| (group.clone(), route.plane.clone())).collect(),
        keep_ruleset: false,
        at: world.processes.nodes[0].clock.wall(world.env.now),
        by: "operator".to_owned(),
        reason: String::new(),
    })
}

fn restore(world: &mut World) -> Done {
    let backup = world.lifecycle.backup.clone().ok_or("there was no backup")?;
    let lost = world.replacements.newest();
    let plan = restore_of(world, &backup, &lost).ok_or("the backup was empty")?;
    let ledger = match plan.apply(&backup) {
        Ok((ledger, _)) => Arc::new(ledger),
        Err(why) => {
            world.env.report("restores", format!("the restore is refused: {why}"));
            return Ok(());
        }
    };
    if let Err(what) = check_restored(&backup, &ledger) {
        world.env.report("restores", what);
    }
    let mut disks = Stores { lineage: lost.lineage(), boots: Vec::new() };
    for place in 0..world.processes.nodes.len() {
        world.processes.crash(&mut world.env, &mut world.dns, place);
        let node = &mut world.processes.nodes[place];
        if !std::mem::replace(&mut node.blank, true)
            && let Ok(recovered) = node.disk.open()
        {
            disks.boots.push((node.seat, node.boot(&world.env, recovered)));
        }
    }
    world.lifecycle.longer_leases = longer_leases_end(world, &backup);
    let copies = copies_of(world, &backup);
    world.old.leave_behind(disks, copies);
    world.env.see(Class::Restored);
    world.env.watch.mark(world.env.now, Mark::Entered(Phase::Restored, None));
    world.env.begin_again(&lost, &ledger);
    world.goals = Goals::new(world.processes.nodes.len());
    world.lifecycle.requests_before = world.clients.history.len();
    start_from(world, &ledger);
    world.replacements = Replacements::beginning_with(ledger);
    Ok(())
}

/// Returns a time by which even the longest lease, that of the first configuration, will have
/// ended. Returns `None` unless the backup records a shorter lease duration than that.
fn longer_leases_end(world: &World, backup: &Ledger) -> Option<Micros> {
    let first = world.env.cluster.groups.values().filter_map(|group| group.exclusive.as_ref());
    let longest = first.map(|exclusive| exclusive.terms.lease).max()?;
    let is_shorter = backup.tenures().values().any(|lease| lease.terms().lease < longest);
    // Add a tenth for slow clocks.
    let wait = Micros::try_from((longest + longest / 10).as_micros()).ok()?;
    is_shorter.then_some(world.env.now + wait)
}

/// Returns the contents of a store that has this state and no log.
fn store_with(ledger: &Ledger) -> (SnapshotRecord, HardState) {
    let config = ledger.config().expect("a backup has a configuration");
    let index = ledger.index();
    let term = ledger.term();
    let membership = ledger.members().membership(config);
    let data = ledger.pack().into();
    (SnapshotRecord { index, term, membership, data }, HardState { term, vote: 0, commit: index })
}

/// Returns the data directories of all controllers as of the backup.
fn copies_of(world: &World, backup: &Ledger) -> Stores {
    let config = backup.config().expect("a backup has a configuration");
    let (snapshot, hard_state) = store_with(backup);
    let snapshot = Some(snapshot);
    let entries = Vec::new();
    let recovered = Recovered { incarnation: LATE_START, hard_state, snapshot, entries };
    let boot = |me: &MemberId| {
        let holder = world.env.book.seat_of(*me);
        let boot = world.processes.nodes[holder].boot(&world.env, recovered.clone());
        (holder, Boot { me: *me, cluster: Arc::clone(config), ..boot })
    };
    Stores { lineage: backup.lineage(), boots: config.members.keys().map(boot).collect() }
}

/// Starts each controller on a new disk that holds this state.
fn start_from(world: &mut World, ledger: &Ledger) {
    let config = ledger.config().expect("a restored state has a configuration");
    let (snapshot, hard_state) = store_with(ledger);
    let snapshot = Some(snapshot);
    let hard_state = Some(hard_state);
    let first = PersistBatch { snapshot, hard_state, ..PersistBatch::default() };
    let founders: Vec<MemberId> = config.members.keys().copied().collect();
    for (place, id) in founders.iter().enumerate() {
        world.new_disk(place, (*id, founders.clone(), Arc::clone(config)));
        world.processes.nodes[place].disk.prepare(first.clone(), &mut world.env.streams.disk);
        world.env.book.seats.insert(*id, place);
        world.processes.start(&mut world.env, &mut world.dns, place);
    }
}

fn certify(world: &mut World) -> Done {
    if world.lifecycle.longer_leases.is_some_and(|end| world.env.now < end) {
        return Err("leases that are longer than those of the backup had not ended");
    }
    let ledger = world.replacements.newest();
    let closed = ledger.tenures().iter().filter(|(_, lease)| lease.awaits_certificate());
    let mut fences = closed.filter_map(|(group, it)| Some((group, it.fence_standing()?)));
    let (group, fence) = fences
        .find(|(group, _)| ledger.is_exclusive(group))
        .ok_or("no group waited for a certificate")?;
    let asked = ledger.asks().values().any(|ask| matches!(ask.state, AskState::Open {}));
    world.ask_the_quorum(if asked {
        ClientOperation::Answer { approve: true, own: false }
    } else {
        ClientOperation::Certify {
            group: group.clone(),
            plane: fence.plane.clone(),
            fence: fence.index,
        }
    })
}

fn change_version(world: &mut World, who: ProcessSelector, ruleset: u32) -> Done {
    if ruleset < RULESET {
        let due = world.lifecycle.upgraded.zip(world.env.params.raise_after);
        let is_due = due.is_some_and(|(at, wait)| world.env.now + WAIT_AFTER_DOWNGRADE > at + wait);
        if is_due || world.lifecycle.finishing || world.replacements.newest().ruleset() != ruleset {
            return Err("the ruleset may have risen");
        }
        world.lifecycle.downgraded = Some(world.env.now);
    }
    for place in world.processes.members(who) {
        world.processes.nodes[place].ruleset = ruleset;
        world.processes.crash_for(&mut world.env, &mut world.dns, place, RESTART);
    }
    if world.processes.nodes[..world.processes.seats].iter().all(|node| node.ruleset == RULESET) {
        world.lifecycle.upgraded.get_or_insert(world.env.now);
    }
    world.env.see(Class::VersionChanged);
    Ok(())
}

/// Requests the new ruleset. The cluster itself must check that all controllers have the new
/// version.
fn finish_upgrade(world: &mut World) -> Done {
    if world.lifecycle.downgraded.is_some_and(|at| world.env.now < at + WAIT_AFTER_DOWNGRADE) {
        return Err("a controller had just been downgraded");
    }
    world.lifecycle.finishing = true;
    world.ask_the_quorum(ClientOperation::FinishUpgrade)
}
