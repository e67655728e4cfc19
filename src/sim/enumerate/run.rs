//! Plays one scenario with a person who approves every request, and records what users got.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::ledger::AskState;
use biplane_model::{AskId, DatabaseRole, GroupName};

use super::Case;
use super::tables::{Decider, Limit, Setup};
use crate::action::{Action, AgentTrouble, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{PLANES, group};
use crate::database::DatabaseTrouble;
use crate::gateway::Served;
use crate::paths::Via;
use crate::promise::Exception;
use crate::queue::{Micros, SECOND};
use crate::scenario::{LOOK_EVERY, Scenario};
use crate::troubles::Trouble;
use crate::workload::GROUP;
use crate::world::{Mark, Violation, World};

/// A run ends once all users have been served for this long, without a step of an operation. That is
/// longer than any stay, and than the pause between two attempts.
const SETTLED: Micros = 16 * SECOND;

/// A person whose approval has had no effect repeats it after this time.
const APPROVES_AGAIN: Micros = 3 * SECOND;

/// The service that the users of one group got.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Users {
    /// The time in which some of them were not served.
    pub(super) unserved: Micros,
    pub(super) interruptions: u32,
    /// The duration of the longest interruption.
    pub(super) longest: Micros,
    /// The duration of the interruption that has not ended.
    pub(super) waiting: Micros,
    /// The exception that applied when they were last unserved.
    pub(super) exception: Option<Exception>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Run {
    pub(super) users: BTreeMap<GroupName, Users>,
    /// The times at which an operation took a step.
    pub(super) steps: BTreeSet<Micros>,
    pub(super) approvals: Vec<Micros>,
    pub(super) violations: Vec<Violation>,
    pub(super) ended: Micros,
    /// Whether a maintenance has left a server to its administrator while no standby followed a primary. Nobody
    /// knows what was written then.
    is_maintained_alone: bool,
}

/// Plays the scenario, whose last timed action is at `struck` at the latest.
pub(super) fn play(case: &Case, scenario: &Scenario, struck: Micros) -> Run {
    let mut run = Run::default();
    let (mut due, mut busy_at, mut read) = (BTreeMap::new(), struck, 0);
    let mut world = scenario.play(|world| {
        let now = world.now();
        for (at, mark) in &world.watch().marks[read..] {
            if matches!(mark, Mark::Entered(..)) {
                run.steps.insert(*at);
                busy_at = busy_at.max(now);
            }
        }
        read = world.watch().marks.len();
        let is_asking = approve(case, world, &mut due, &mut run.approvals);
        if (now >= case.operation.begins && !run.count_users(case, world)) || is_asking {
            busy_at = busy_at.max(now);
        }
        now < busy_at + SETTLED
    });
    world.end(None);
    Run { violations: world.findings().to_vec(), ended: world.now(), ..run }
}

/// Approves the oldest open request once it is due. Returns whether there is one.
fn approve(
    case: &Case,
    world: &mut World,
    due: &mut BTreeMap<AskId, Micros>,
    approvals: &mut Vec<Micros>,
) -> bool {
    let (ledger, now) = (world.ledger(), world.now());
    let open = ledger.asks().values().filter(|it| it.state == AskState::Open {}).map(|it| it.id);
    let open: Vec<AskId> = open.collect();
    for id in &open {
        due.entry(*id).or_insert_with(|| now + case.approval());
    }
    if let Some(at) = open.first().and_then(|id| due.get_mut(id)).filter(|at| **at <= now) {
        *at = now + APPROVES_AGAIN;
        approvals.push(now + 1);
        let wish = ClientOperation::Answer { approve: true, own: false };
        world.act_at(now + 1, Action::Ask { who: ProcessSelector::Leader, wish });
    }
    !open.is_empty()
}

impl Run {
    /// Returns whether all users are served now.
    fn count_users(&mut self, case: &Case, world: &World) -> bool {
        self.is_maintained_alone |= is_maintained_alone(world);
        for name in world.cluster().groups.keys() {
            let users = self.users.entry(name.clone()).or_default();
            if planes_with_users(world, name).all(|plane| serves(world, name, plane)) {
                users.waiting = 0;
                continue;
            }
            users.interruptions += u32::from(users.waiting == 0);
            users.waiting += LOOK_EVERY;
            users.unserved += LOOK_EVERY;
            users.longest = users.longest.max(users.waiting);
            // A follower is served when its leader is.
            let leader = world.cluster().groups[name].follows.as_ref().unwrap_or(name);
            let maintained = self.is_maintained_alone.then_some(Exception::Policy);
            users.exception = exception(case, world, leader).or(maintained);
        }
        self.users.values().all(|it| it.waiting == 0)
    }
}

/// A host that is lost in the maintenance does not count.
fn is_maintained_alone(world: &World) -> bool {
    let Some(database) = world.database() else { return false };
    let follows = |plane: usize| {
        database.servers[plane].streaming
            && database.servers[1 - plane].role == DatabaseRole::Primary
    };
    !(0..2).any(follows)
        && !world.troubles().any(|it| matches!(it, Trouble::Agent(..)))
        && world.ledger().maintenance(&group(GROUP)).is_some()
}

fn planes_with_users(world: &World, group: &GroupName) -> impl Iterator<Item = usize> {
    let gateway = &world.gateways()[0];
    (0..2).filter(|plane| {
        gateway.uses_both(group)
            || gateway.plane(group).is_none_or(|it| it.as_str() == PLANES[*plane])
    })
}

fn serves(world: &World, group: &GroupName, plane: usize) -> bool {
    world.planes().served(group, plane) != Served::Failed
        && world.planes().paths.user_arrives(Via::Dns, plane).is_some()
        && (world.cluster().groups[group].exclusive.is_none() || world.acts(group, plane))
}

/// Returns the exception to the promise that applies to a group now. It asks the ledger only which
/// plane is excluded, and which has the lease.
fn exception(case: &Case, world: &World, name: &GroupName) -> Option<Exception> {
    let (troubles, ledger, first) = (world.troubles(), world.ledger(), group(GROUP));
    // A cut link between the servers counts against neither.
    let is_fault_of = |plane| {
        move |it: Trouble| {
            it.plane() == Some(plane)
                && !matches!(
                    it,
                    Trouble::Database(
                        _,
                        DatabaseTrouble::ReplicationCut | DatabaseTrouble::PeerCut
                    )
                )
        }
    };
    let Some(healthy) = (0..2).find(|plane| !troubles.any(is_fault_of(*plane))) else {
        return Some(Exception::NoHealthyPlane);
    };
    let has_moved = || {
        world
            .watch()
            .marks
            .iter()
            .any(|(_, it)| matches!(it, Mark::Gateway(_, to) if to.as_str() == PLANES[1]))
    };
    let is_forbidden = match case.operation.limit {
        Limit::None => false,
        Limit::Budget => case.decider == Decider::Quorum && has_moved(),
        Limit::Flapped => {
            healthy == 1 && *name == first && world.planes().bad(name, 0).any(|(_, is_bad)| !is_bad)
        }
    };
    let lacks_room = case.setup == Setup::Room
        && *name != first
        && planes_with_users(world, &first).any(|it| it == healthy);
    if is_forbidden
        || lacks_room
        || case.decider == Decider::Nobody
        || ledger.drained().contains_key(PLANES[healthy])
    {
        return Some(Exception::Policy);
    }
    if troubles.has(Trouble::Agent(1 - healthy, AgentTrouble::Hang)) {
        return Some(Exception::StopUnconfirmed);
    }
    let max_loss = world.cluster().groups[name].database.as_ref()?.max_loss;
    world.database()?.loses_more_than(healthy, max_loss).then_some(Exception::StandbyBehind)
}
