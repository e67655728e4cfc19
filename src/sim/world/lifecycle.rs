//! The person who backs up, restores and upgrades the cluster.
//!
//! A restore ends all old controllers. Gateways, agents and resolvers live on with what they learned after the backup.

use std::sync::Arc;

use super::World;
use super::goals::Goals;
use super::replacing::Replacements;
use crate::kernel::consensus::{HardState, Membership, PersistBatch, SnapshotRecord};
use crate::kernel::domain::{Lineage, MemberId};
use crate::kernel::ledger::{
    AskState, Ledger, Member, RESTORE_SINCE, RULESET, Restore, first_member_id,
};
use crate::sim::action::{Action, Who};
use crate::sim::client::Wish;
use crate::sim::counts::Class;
use crate::sim::lifecycle::{LifecycleAction, OLD_RULESET};
use crate::sim::queue::{MS, Micros, SECOND};

/// A controller is down for this time while its version changes.
const RESTART: Micros = 200 * MS;
/// Nobody finishes an upgrade so soon after a downgrade: the others may not have noticed it.
const SECOND_THOUGHTS: Micros = 8 * SECOND;

/// What the person keeps and remembers.
#[derive(Debug, Default)]
pub(super) struct Lifecycle {
    backup: Option<Arc<Ledger>>,
    /// How many requests were made before the last restore. The log may have lost them.
    pub(super) requests_before: usize,
    /// When a controller last went back to the old version.
    downgraded: Option<Micros>,
    /// Whether the person has asked for the new ruleset.
    finishing: bool,
}

type Done = Result<(), &'static str>;

pub(super) fn act_on_cluster(world: &mut World, action: LifecycleAction) {
    let done = match action {
        LifecycleAction::BackUp => back_up(world),
        LifecycleAction::Restore => restore(world),
        LifecycleAction::Certify => certify(world),
        LifecycleAction::Upgrade(who) => change_version(world, who, RULESET),
        LifecycleAction::Downgrade(who) => change_version(world, who, OLD_RULESET),
        LifecycleAction::FinishUpgrade => finish_upgrade(world),
    };
    if let Err(why) = done {
        world.idle.in_vain.push((Action::Lifecycle(action), why));
    }
}

fn back_up(world: &mut World) -> Done {
    let ledger = world.replacements.newest();
    if ledger.config().is_none() || ledger.ruleset() < RESTORE_SINCE {
        return Err("the cluster had not formed yet");
    }
    world.lifecycle.backup = Some(ledger);
    Ok(())
}

/// What `biplane restore` is told by a person who knows the last generation, and where the users are.
fn restore_of(world: &World, backup: &Ledger, lost: &Ledger) -> Option<Restore> {
    let (config, generation) = (backup.config()?, lost.generation() + 1);
    let ids = (first_member_id(backup, generation).0..).map(MemberId);
    let members = ids.zip(world.env.cluster.members.values());
    let routes = lost.routes().iter().filter(|(group, _)| backup.routes().contains_key(*group));
    Some(Restore {
        lineage: Lineage::new(generation, [0; 12]),
        name: config.name.clone(),
        members: members.map(|(id, it)| (id, Member { id, ..it.clone() })).collect(),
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
    for place in 0..world.processes.nodes.len() {
        world.processes.crash(&mut world.env, &mut world.dns, place);
        world.processes.nodes[place].blank = true;
    }
    world.env.see(Class::Restored);
    world.env.begin_again(&lost, &ledger);
    world.goals = Goals::new(world.processes.nodes.len());
    world.lifecycle.requests_before = world.clients.history.len();
    start_from(world, &ledger);
    world.replacements = Replacements::beginning_with(ledger);
    Ok(())
}

/// Starts each member on a new disk that holds this state.
fn start_from(world: &mut World, ledger: &Ledger) {
    let config = ledger.config().expect("a restored state has a configuration");
    let (index, term) = (ledger.index(), ledger.term());
    let membership = Membership { voters: config.voters(), ..Membership::default() };
    let first = PersistBatch {
        snapshot: Some(SnapshotRecord { index, term, membership, data: ledger.pack().into() }),
        hard_state: Some(HardState { term, vote: 0, commit: index }),
        ..PersistBatch::default()
    };
    let founders: Vec<MemberId> = config.members.keys().copied().collect();
    for (place, id) in founders.iter().enumerate() {
        world.new_disk(place, (*id, founders.clone(), Arc::clone(config)));
        world.processes.nodes[place].disk.prepare(first.clone(), &mut world.env.streams.disk);
        world.env.book.seats.insert(*id, place);
        world.processes.start(&mut world.env, &mut world.dns, place);
    }
}

fn certify(world: &mut World) -> Done {
    let ledger = world.replacements.newest();
    let closed = ledger.tenures().iter().filter(|(_, tenure)| tenure.awaits_certificate());
    let mut fences = closed.filter_map(|(group, it)| Some((group, it.fence_standing()?)));
    let (group, fence) = fences
        .find(|(group, _)| ledger.is_exclusive(group))
        .ok_or("no group waited for a certificate")?;
    let asked = ledger.asks().values().any(|ask| matches!(ask.state, AskState::Open {}));
    world.ask_the_quorum(if asked {
        Wish::Answer { approve: true, own: false }
    } else {
        Wish::Certify { group: group.clone(), plane: fence.plane.clone(), fence: fence.index }
    })
}

fn change_version(world: &mut World, who: Who, ruleset: u32) -> Done {
    if ruleset == OLD_RULESET {
        if world.lifecycle.finishing || world.replacements.newest().ruleset() != OLD_RULESET {
            return Err("the ruleset may have risen");
        }
        world.lifecycle.downgraded = Some(world.env.now);
    }
    for place in world.processes.members(who) {
        world.processes.nodes[place].ruleset = ruleset;
        world.processes.crash_for(&mut world.env, &mut world.dns, place, RESTART);
    }
    world.env.see(Class::VersionChanged);
    Ok(())
}

/// Whether all have the new version is for the cluster to find out.
fn finish_upgrade(world: &mut World) -> Done {
    if world.lifecycle.downgraded.is_some_and(|at| world.env.now < at + SECOND_THOUGHTS) {
        return Err("a controller had just been downgraded");
    }
    world.lifecycle.finishing = true;
    world.ask_the_quorum(Wish::FinishUpgrade)
}
