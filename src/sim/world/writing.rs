//! Simulates the writes of exclusive groups as they arrive at two stores: one that accepts
//! everything, and one that rejects older epochs.

use biplane_model::{Epoch, GroupName};

use super::agents::{Holders, exclusive};
use super::env::Env;
use super::event::{Event, HolderEvent};
use crate::counts::Class;
use crate::holders::gateway_of;
use crate::queue::{MS, Micros, SECOND};
use crate::store::WriteOutcome;

/// Interval between writes of an application, or of the users behind a gateway.
pub(super) const WRITES: Micros = 40 * MS;
/// Writes per thousand that arrive long after the writer checked its lease.
const HELD_UP: u32 = 20;
/// Maximum delay of such a write.
const HELD_UP_FOR: Micros = 15 * SECOND;

impl Holders {
    /// Simulates the writes of two applications on a host. One checks the lease with its agent
    /// before each write, and the other relies on a working agent to stop it.
    pub(super) fn app_writes(&mut self, env: &mut Env, which: usize) {
        env.queue.put(env.now + WRITES, Event::Holder(HolderEvent::AppWrites { which }));
        for group in exclusive(env) {
            self.app_writes_for(env, which, &group);
        }
        while let Some((group, plane)) = self.written.writers.rests(env.now) {
            let plane = &env.cluster.planes[plane].name;
            env.watch.acts(env.now, &group, plane, false);
        }
    }

    pub(super) fn app_writes_for(&mut self, env: &mut Env, which: usize, group: &GroupName) {
        let now = env.now;
        let host = &self.hosts[which];
        if host.sleeps(now) || (self.is_database(group) && gateway_of(which).is_none()) {
            return;
        }
        let moment = host.clock.read(now);
        let asked = host.machine.as_ref().filter(|_| host.pause.is_none());
        let right = asked.and_then(|agent| agent.right(group, moment)).map(|right| right.epoch);
        let runs = host.runs.get(group).copied();
        let watched = runs.filter(|_| !host.unwatched.contains(group));
        let plane = host.plane;
        for (epoch, asked) in [(right, true), (watched, false)] {
            if let Some(epoch) = epoch {
                wrote(env, group, plane, (epoch, asked));
            }
        }
        let acts = (right.is_some() || runs.is_some()) && gateway_of(which).is_none();
        if acts && self.written.writers.wrote(now, group, plane) {
            env.watch.acts(now, group, &env.cluster.planes[plane].name, true);
        }
        for epoch in [right, runs].into_iter().flatten() {
            self.write_arrives(env, group, plane, epoch);
        }
        if let Some(epoch) = right
            && env.streams.planes.chance(HELD_UP)
        {
            let late = env.streams.planes.small(HELD_UP_FOR);
            let arrives =
                Event::Holder(HolderEvent::WriteArrives { group: group.clone(), plane, epoch });
            env.queue.put(now + late, arrives);
        }
        // Count each time that a holder's lease ends.
        if right.is_some() {
            self.held.insert((which, group.clone()));
        } else if self.held.remove(&(which, group.clone())) {
            let gateway = gateway_of(which).is_some();
            env.see(if gateway { Class::WayShut } else { Class::LeaseEnded });
        }
    }

    /// Delivers a write to the store that rejects older epochs, whatever its origin and its delay.
    pub(super) fn write_arrives(
        &mut self,
        env: &mut Env,
        group: &GroupName,
        plane: usize,
        epoch: Epoch,
    ) {
        match self.written.store.write(group, plane, epoch) {
            WriteOutcome::Again | WriteOutcome::Refused => {}
            WriteOutcome::First => env.ask_oracles(|oracle, _| oracle.took(group, plane, epoch)),
            WriteOutcome::FirstRefused => {
                env.see(Class::OldWriteRefused);
                env.watch.old_write(env.now, group);
            }
        }
    }
}

fn wrote(env: &mut Env, group: &GroupName, plane: usize, (epoch, asked): (Epoch, bool)) {
    let now = env.now;
    env.see(Class::ExclusiveWrite);
    env.ask_oracles(|oracle, _| oracle.wrote(now, group, plane, (epoch, asked)));
}
