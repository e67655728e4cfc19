//! Simulates controllers from before the last restore, which run beside the restored cluster. They
//! elect a leader and grant leases. They check no plane, and have no faults of their own.
//!
//! An exclusive group may run again only after two operators confirm that the old controllers are
//! off. The simulator assumes no more than the product does. Until that confirmation is logged, the
//! old controllers serve every agent. Afterwards they serve only agents that have heard from the
//! restored cluster, and so must ignore them. If leases were made longer after the backup, they
//! serve only such agents from the start.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::limits::{OLD_CONTROLLER_SILENCE, RECONNECT_MAX};
use biplane_kernel::controller::{
    Action as Asked, Boot, ClientRequest, Controller, Input, Output, RequestId, Traffic,
    UpkeepReport, View,
};
use biplane_kernel::lease::GroupLease;
use biplane_model::{Kinship, Lineage, MemberId, Moment, is_before_restore};

use super::World;
use super::agents::AGENT_POLL_INTERVAL;
use super::event::Event;
use super::watching::Mark;
use crate::counts::Class;
use crate::lifecycle::Return;
use crate::oracle::digest_output;
use crate::queue::{MS, Micros};

/// Interval between turns, in which each old controller handles its pending inputs. A message or a
/// write takes one turn.
const TURN: Micros = 10 * MS;

/// The stores that a restore has left behind, each with the index of its controller.
#[derive(Clone, Debug, Default)]
pub(super) struct Stores {
    pub(super) lineage: Lineage,
    pub(super) boots: Vec<(usize, Boot)>,
}

/// A running controller from before the restore.
#[derive(Clone, Debug)]
struct OldController {
    seat: usize,
    id: MemberId,
    controller: Box<Controller>,
    view: Option<Arc<View>>,
    inbox: Vec<Input>,
    /// When it next tries to connect to its peers' addresses.
    dials: Micros,
    /// Since when it has been able to reach a restored controller.
    in_reach: Option<Micros>,
}

/// The old controllers of a run.
#[derive(Debug, Default)]
pub(super) struct OldControllers {
    /// The disks as they were at the restore.
    disks: Stores,
    /// Copies of the disks from the time of the backup.
    copies: Stores,
    running: Vec<OldController>,
    lineage: Lineage,
    /// Whether the old controllers can reach the restored ones.
    near: bool,
    until: Micros,
    /// When each restored controller was last contacted by an old one.
    last_contact: BTreeMap<usize, Micros>,
    /// Whether a turn is queued.
    turning: bool,
}

impl OldControllers {
    pub(super) const fn any_runs(&self) -> bool {
        !self.running.is_empty()
    }

    /// Stores the disks and copies that a restore leaves behind. Controllers of earlier generations
    /// never return.
    pub(super) fn leave_behind(&mut self, disks: Stores, copies: Stores) {
        *self = Self { disks, copies, turning: self.turning, ..Self::default() };
    }
}

/// Starts the old controllers. Their writes are not stored, so they can return only once per
/// restore.
pub(super) fn start(world: &mut World, how: Return, span: Micros) -> Result<(), &'static str> {
    let old = &mut world.old;
    let now = world.env.now;
    let disks = std::mem::take(&mut old.disks);
    let copies = std::mem::take(&mut old.copies);
    let Stores { lineage, boots } = if how == Return::FromCopies { copies } else { disks };
    if boots.is_empty() {
        return Err("no restore had left a disk behind");
    }
    (old.lineage, old.near, old.until) = (lineage, how == Return::Near, now + span);
    for (seat, boot) in boots {
        let id = boot.me;
        let inbox = vec![Input::WallClock(world.processes.nodes[seat].clock.wall(now))];
        match Controller::start(Moment::from_micros(now), boot).map(Box::new) {
            Ok(controller) => {
                let view = None;
                let dials = now;
                let in_reach = None;
                old.running.push(OldController {
                    seat,
                    id,
                    controller,
                    view,
                    inbox,
                    dials,
                    in_reach,
                });
            }
            Err(why) => world.env.report("start", format!("old controller {id}: {why}")),
        }
    }
    world.env.see(Class::OldControllerReturned);
    if !std::mem::replace(&mut old.turning, true) {
        world.env.queue.put(now, Event::OldControllersTurn);
    }
    Ok(())
}

pub(super) fn turn(world: &mut World) {
    let now = world.env.now;
    if now >= world.old.until {
        world.old.running.clear();
    }
    let mut running = std::mem::take(&mut world.old.running);
    running.retain_mut(|old| survives_hellos(world, old));
    let mut mail = Vec::new();
    for old in &mut running {
        for input in std::mem::take(&mut old.inbox).into_iter().chain([Input::TimePassed]) {
            old.controller.handle(Moment::from_micros(now), input);
            while let Some(output) = old.controller.poll() {
                carry_out(world, old, output, &mut mail);
            }
        }
    }
    for (to, input) in mail {
        if let Some(old) = running.iter_mut().find(|old| old.id == to) {
            old.inbox.push(input);
        }
    }
    let mut views = running.iter().filter_map(|old| old.view.as_ref());
    if let Some(view) =
        views.find(|view| view.in_quorum).filter(|_| now % AGENT_POLL_INTERVAL < TURN)
    {
        for which in 0..world.holders.hosts.len() {
            if serves(world, view, which) {
                world.holders.send_table(&mut world.env, which, view, 0);
            }
        }
    }
    world.old.running = running;
    let lapsed =
        |_: &usize, at: &mut Micros| u128::from(now - *at) > OLD_CONTROLLER_SILENCE.as_micros();
    let lapsed: Vec<_> = world.old.last_contact.extract_if(.., lapsed).collect();
    for (place, _) in lapsed {
        world.feed(place, Input::Upkeep(UpkeepReport::default()));
    }
    world.old.turning = !world.old.running.is_empty() || !world.old.last_contact.is_empty();
    if world.old.turning {
        world.env.queue.put(now + TURN, Event::OldControllersTurn);
    }
}

/// Connects an old controller to its peers' addresses, where restored controllers listen, and
/// applies the production rule at both ends. Returns false if the old controller stops.
fn survives_hellos(world: &mut World, old: &mut OldController) -> bool {
    let now = world.env.now;
    let holder = old.seat;
    let linked = |place: &usize| {
        *place != holder
            && world.processes.is_running_unpaused(*place)
            && world.env.linked_both_ways(holder, *place)
    };
    let peer = (0..world.processes.seats).find(linked).filter(|_| world.old.near);
    old.in_reach = peer.and_then(|_| old.in_reach.or(Some(now)));
    let Some((place, since)) = peer.zip(old.in_reach) else { return true };
    world.env.ask_oracles(|oracle, _| oracle.old_runs(holder, now - since));
    if now < old.dials {
        return true;
    }
    old.dials = now + Micros::try_from(RECONNECT_MAX.as_micros()).expect("a few seconds");
    let restored = world.replacements.newest().lineage();
    if restored.meets(world.old.lineage) == Kinship::Older {
        world.old.last_contact.insert(place, now);
        let old_controllers = vec![format!("192.0.2.{}", holder + 1)];
        world.feed(place, Input::Upkeep(UpkeepReport { backup: None, old_controllers }));
    }
    let stops = world.old.lineage.meets(restored) == Kinship::Newer;
    if stops {
        world.env.watch.mark(now, Mark::OldControllerStopped);
    }
    !stops
}

fn carry_out(
    world: &mut World,
    old: &mut OldController,
    output: Output,
    mail: &mut Vec<(MemberId, Input)>,
) {
    digest_output(&mut world.env.trace.digest, &output);
    match output {
        Output::Persist(batch) => old.inbox.push(Input::Persisted { number: batch.number }),
        Output::Send { to, frame, traffic } => {
            mail.push((to, Input::Peer { from: old.id, frame }));
            if traffic == Traffic::Bulk {
                old.inbox.push(Input::BulkSent { to, delivered: true });
            }
        }
        Output::Reply { id, response } => {
            let index = old.controller.ledger().index();
            world.holders.answer_agent(&mut world.env, id, &response, index);
        }
        Output::Publish(view) => old.view = Some(view),
        Output::Probe(_)
        | Output::Perform(_)
        | Output::Audit(_)
        | Output::Event(_)
        | Output::Measured { .. }
        | Output::WaitUntil(..) => {}
    }
}

/// Returns whether an old controller with this published state (`view`) serves this agent. See the
/// module documentation.
fn serves(world: &World, view: &View, which: usize) -> bool {
    let restored = world.replacements.newest();
    let is_closed = |group| restored.tenure(group).is_some_and(GroupLease::awaits_certificate);
    is_before_restore(view.applied, world.holders.hosts[which].newest)
        || (world.lifecycle.longer_leases.is_none() && view.ledger.tenures().keys().all(is_closed))
}

/// Diverts an agent's request to the old controller at the site of `node`: half of the requests, or
/// all if the link to `node` is cut. Returns the request if it is not diverted.
pub(super) fn intercept(
    world: &mut World,
    node: usize,
    id: RequestId,
    action: Asked,
) -> Option<Asked> {
    let old = world.old.running.iter().position(|old| old.seat == node);
    let Some((old, (which, way))) = old.zip(world.holders.asker(id)) else { return Some(action) };
    let view = world.old.running[old].view.as_ref();
    if !view.is_some_and(|view| serves(world, view, which))
        || !(world.env.ways.is_shut(node, way) || world.env.streams.workload.chance(500))
    {
        return Some(action);
    }
    let request = ClientRequest::new(id, "agent".to_owned(), action);
    world.old.running[old].inbox.push(Input::Request(request));
    None
}
