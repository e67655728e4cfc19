//! Carries out the steps that an agent orders for its database server.

use biplane_kernel::lease::{AgentInput, HookKind};
use biplane_model::{DatabaseRole, Epoch, LocalFacts, Moment};

use super::{DatabaseEvent, observe, schedule};
use crate::counts::Class;
use crate::database::{DatabaseFact, Followed, Observation};
use crate::queue::{MS, Micros};
use crate::world::agents::Holders;
use crate::world::env::Env;
use crate::world::gateways::Gateways;
use crate::world::watching::Mark;

/// Time after which an engine reports a server as unresponsive.
const STATE_TIMEOUT: Micros = 1_500 * MS;

/// Time after which an agent gives up turning synchronous commits off.
const RELEASE_TIMEOUT: Micros = 10_000 * MS;

impl Holders {
    /// Returns whether this step belongs to the database's engine, and not to a gateway.
    pub(in crate::world) fn runs_engine(
        &self,
        which: usize,
        group: &biplane_model::GroupName,
    ) -> bool {
        which < 2 && self.is_database(group)
    }

    /// Begins a step, and returns how long it takes. `fence` never hangs, because an engine can
    /// kill the server.
    pub(in crate::world) fn begin_step(
        &mut self,
        env: &Env,
        plane: usize,
        (hook, epoch): (HookKind, Option<Epoch>),
        by: Moment,
        commits_wait: bool,
    ) -> Micros {
        let (host, Some(it)) = (&self.hosts[plane], &mut self.database) else { return MS };
        if let (Some(application), HookKind::Start | HookKind::Stop | HookKind::Check) =
            (&mut it.application, hook)
        {
            return application.begin(plane, hook, env.now);
        }
        let server = &it.database.servers[plane];
        let until = |end: Micros| end.saturating_sub(env.now);
        let stops = matches!(hook, HookKind::Fence | HookKind::Deactivate);
        let mut takes = match host.clock.when(by) {
            Some(by) if stops && epoch.is_some() && host.last_until > env.now => {
                until(by - MS).max(MS)
            }
            _ => MS + it.rng.small(if stops { 100 * MS } else { 400 * MS }),
        };
        if hook != HookKind::Fence {
            takes = takes.max(until(host.hang_until.max(server.hung_until)));
        }
        if let (HookKind::Activate, Some(epoch)) = (hook, epoch)
            && server.broken_until <= env.now
        {
            takes = takes.max(until(server.slow_until));
            it.database.activate(plane, epoch, env.now + takes);
            it.database.servers[plane].synchronous |= commits_wait;
            it.application.iter_mut().for_each(|it| it.set_synchronous(plane, commits_wait));
        }
        takes
    }

    /// Finishes a step that was not killed, and returns whether it succeeded.
    pub(in crate::world) fn finish_step(
        &mut self,
        env: &mut Env,
        plane: usize,
        hook: HookKind,
    ) -> bool {
        if hook == HookKind::Deactivate {
            self.replicate(env, 1 - plane, env.now);
        }
        let (answers, linked) = (self.server_answers(plane, env.now), self.servers_linked(env.now));
        let Some(it) = &mut self.database else { return false };
        match hook {
            HookKind::Fence | HookKind::Deactivate => it.fence(env, plane, linked),
            HookKind::Stop => it.application.as_mut().is_some_and(|it| it.kill(plane, env.now)),
            HookKind::Start | HookKind::Check => {
                it.application.as_ref().is_some_and(|it| it.serves(plane, env.now))
            }
            HookKind::Activate => {
                it.promote_if_due(env, plane);
                it.database.servers[plane].role == DatabaseRole::Primary
            }
            HookKind::Synchronous | HookKind::Asynchronous => {
                let is_on = hook == HookKind::Synchronous;
                it.application.iter_mut().for_each(|it| it.set_synchronous(plane, is_on));
                let server = &mut it.database.servers[plane];
                let succeeds = answers && server.role == DatabaseRole::Primary;
                if succeeds {
                    server.synchronous = is_on;
                }
                succeeds
            }
            HookKind::Follow if answers && it.database.servers[plane].broken_until <= env.now => {
                let entry = it.sites[plane].entry.as_ref().and_then(|it| it.database.as_ref());
                let discard = entry.and_then(|entry| entry.discard.as_deref());
                let followed = it.database.follow(plane, linked, discard);
                if let Followed::Discarded(fork) = followed.clone() {
                    env.see(Class::DatabaseForkDiscarded);
                    env.watch.mark(env.now, Mark::Database(DatabaseFact::ForkDiscarded));
                    observe(env, &Observation::Discarded(fork));
                }
                it.application.as_mut().is_none_or(|it| it.follow(plane, linked, env.now))
                    && followed != Followed::Failed
            }
            HookKind::Follow | HookKind::State | HookKind::Mark => false,
        }
    }

    /// Begins to turn synchronous commits off, beside any other step.
    pub(in crate::world) fn begin_release(&mut self, env: &mut Env, plane: usize) {
        let takes =
            self.begin_step(env, plane, (HookKind::Asynchronous, None), Moment::NEVER, false);
        let life = self.hosts[plane].life;
        schedule(env, takes.min(RELEASE_TIMEOUT), DatabaseEvent::Released { plane, life });
    }

    pub(super) fn end_release(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        plane: usize,
        life: u32,
    ) {
        let (host, hook) = (&self.hosts[plane], HookKind::Asynchronous);
        let Some(it) = self.database.as_ref().filter(|_| host.life == life && host.lives()) else {
            return;
        };
        let group = it.group.clone();
        let well = host.hang_until <= env.now && self.finish_step(env, plane, hook);
        self.deliver_to_agent(
            env,
            gateways,
            plane,
            life,
            AgentInput::HookEnded { group, hook, well },
        );
    }

    /// Begins to read a server's state.
    pub(in crate::world) fn read_state(&mut self, env: &mut Env, plane: usize) {
        let Some(it) = &mut self.database else { return };
        let hangs = it.database.servers[plane].hung_until.saturating_sub(env.now);
        let takes = MS + it.rng.small(20 * MS) + hangs.min(STATE_TIMEOUT);
        schedule(env, takes, DatabaseEvent::StateRead { plane, life: self.hosts[plane].life });
    }

    /// Tells the agent its server's state. During a drill, a primary also writes its test row.
    pub(super) fn state_read(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        plane: usize,
        life: u32,
    ) {
        let Some(it) = &mut self.database else { return };
        let group = it.group.clone();
        let mut state = it.database.servers[plane].state(env.now);
        let entry = it.sites[plane].entry.as_ref().and_then(|entry| entry.database.as_ref());
        let stores = it
            .application
            .as_ref()
            .zip(entry)
            .map(|(it, entry)| it.join(plane, (&entry.name, &mut state), env.now));
        let standby = it.database.servers[1 - plane].state(env.now);
        let confirmed =
            standby.position.filter(|_| standby.streaming && standby.history == state.history);
        let prepared_for = entry.and_then(|it| it.catch_up);
        let local = LocalFacts {
            confirmed,
            prepared_for,
            can_begin_synchronous: true,
            ..LocalFacts::default()
        };
        let drill = entry.and_then(|entry| entry.drill.clone());
        let epoch =
            it.database.servers[plane].epoch.filter(|_| state.role == DatabaseRole::Primary);
        if let Some((drill, epoch)) = drill.zip(epoch) {
            let row = it.rows.entry((drill.clone(), epoch));
            row.or_insert_with(|| it.database.write(plane, env.now));
            let server = &it.database.servers[plane];
            let rows = it.rows.iter().filter(|((of, _), row)| *of == drill && server.has(**row));
            let marks = rows.map(|((_, epoch), _)| *epoch).collect();
            let marked = AgentInput::Marked { group: group.clone(), marks };
            self.deliver_to_agent(env, gateways, plane, life, marked);
        }
        let read = AgentInput::ServerRead {
            group,
            state: Box::new(state),
            local,
            stores: stores.unwrap_or_default(),
        };
        self.deliver_to_agent(env, gateways, plane, life, read);
    }
}
