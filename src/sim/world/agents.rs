//! Simulates the holders of exclusive groups, which are agents and gateways, with their processes
//! and hooks.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use biplane_kernel::controller::RequestId;
use biplane_kernel::lease::{Agent, AgentInput, AgentOutput, CheckRule, Holder, HookKind, Run};
use biplane_model::{Epoch, GroupName, PlaneName, first_index_of};

use super::agent_requests::PendingAgentRequest;
use super::database::DatabaseWorld;
use super::devices::DeviceTroubles;
use super::env::Env;
use super::event::{Event, HolderEvent, HookEnd};
use super::fences::outlasting;
use super::gateways::Gateways;
use super::processes::Processes;
use super::writing::WRITES;
use crate::cluster::{EXTRA, group};
use crate::counts::Class;
use crate::holders::{gateway_at, gateway_of, holder_name, one_process, plane_of};
use crate::host::Host;
use crate::queue::{MS, Micros};
use crate::store::ExclusiveWrites;
use crate::trace;

/// Interval at which an agent polls the node that it follows.
pub(super) const AGENT_POLL_INTERVAL: Micros = 300 * MS;
/// Interval between an agent's health checks of its service.
const SERVICE_CHECK_INTERVAL: std::time::Duration = std::time::Duration::from_secs(3);
/// Time is divided into periods of this length, and a service is unhealthy in every fourth one.
const UNHEALTHY_PERIOD: Micros = 7_000 * MS;
/// Timeout for an agent's first fence hook.
const FIRST_FENCE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// The lease holders, their hosts and the writes of their applications.
#[derive(Clone, Debug, Default)]
pub(super) struct Holders {
    /// The holders' hosts. Empty unless a group is exclusive.
    pub(super) hosts: Vec<Host>,
    pub(super) device_troubles: DeviceTroubles,
    /// Requests that no node has answered yet.
    pub(super) pending_requests: BTreeMap<RequestId, PendingAgentRequest>,
    pub(super) written: ExclusiveWrites,
    /// The (holder, group) pairs that had a valid lease when their application last checked.
    pub(super) held: BTreeSet<(usize, GroupName)>,
    pub(super) database: Option<DatabaseWorld>,
}

impl Holders {
    /// Handles an event that is due.
    pub(super) fn handle(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        gateways: &mut Gateways,
        event: HolderEvent,
    ) {
        match event {
            HolderEvent::AgentWakes { which } => self.agent_woken(env, gateways, which),
            HolderEvent::AgentLooks { which } => self.agent_polls_node(env, processes, which),
            HolderEvent::AgentClock { which } => self.agent_clock(env, gateways, which),
            HolderEvent::AgentBack { which, life } => self.agent_back(env, gateways, which, life),
            HolderEvent::AgentReply { which, life, input } => {
                self.deliver_to_agent(env, gateways, which, life, *input)
            }
            HolderEvent::AgentTable { which, life, index, input } => {
                if self.accepts_index(env, which, life, index) {
                    self.deliver_to_agent(env, gateways, which, life, *input);
                }
            }
            HolderEvent::HookEnds(end) => self.hook_ends(env, gateways, end),
            HolderEvent::AppWrites { which } => self.app_writes(env, which),
            HolderEvent::WriteArrives { group, plane, epoch } => {
                self.write_arrives(env, &group, plane, epoch);
            }
            HolderEvent::DeviceActs { which, back } => self.device_acts(env, gateways, which, back),
            HolderEvent::Database(event) => self.handle_database(env, gateways, event),
        }
    }

    /// Creates the hosts if a group is exclusive: agents on each plane, and gateways that hold the
    /// leases of both planes.
    pub(super) fn make_hosts(&mut self, env: &mut Env, gateways: &mut Gateways) {
        if exclusive(env).is_empty() {
            return;
        }
        self.database = DatabaseWorld::new(env);
        let holding = if env.params.shape.carriers { gateways.all.len() } else { 0 };
        for place in 0..gateway_at(holding) {
            let follows = gateway_of(place).unwrap_or(place) % env.cluster.members.len();
            let (rng, drift) = (&mut env.streams.clock, env.params.drift_ppm);
            let mut host = Host::new(plane_of(place), follows, rng, drift);
            if let Some(standalone) = self.hosts.get(one_process(place).start) {
                (host.clock, host.rates) = (standalone.clock.clone(), standalone.rates);
            }
            self.hosts.push(host);
            self.start_agent(env, gateways, place);
            env.queue.put(WRITES, Event::Holder(HolderEvent::AppWrites { which: place }));
            env.queue
                .put(AGENT_POLL_INTERVAL, Event::Holder(HolderEvent::AgentLooks { which: place }));
        }
    }

    pub(super) fn plane_name(&self, env: &Env, which: usize) -> PlaneName {
        env.cluster.planes[self.hosts[which].plane].name.clone()
    }

    /// Returns the identity under which this process appears in the log.
    pub(super) fn holder(&self, env: &Env, which: usize) -> Holder {
        let process = one_process(which).start;
        let run = Run(u128::from(self.hosts[which].life) << 8 | process as u128);
        // With `twins`, the third agent has a copy of the first one's settings, and so the same
        // name. Both are on the same plane.
        let named = if env.params.shape.twins && which == 2 { 0 } else { which };
        Holder { name: holder_name(named), run }
    }

    pub(super) fn start_agent(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        if self.hosts[which].lives() {
            return;
        }
        if let Some(gateway) = gateway_of(which).filter(|gateway| !gateways.all[*gateway].up) {
            gateways.all[gateway].restart();
        }
        self.hosts[which].life += 1;
        let holder = self.holder(env, which);
        let plane = self.plane_name(env, which);
        let mut groups = exclusive(env);
        let databases = self.database_setups(which);
        // A database has one agent on each plane.
        let is_spare = databases.is_empty() && gateway_of(which).is_none();
        groups.retain(|group| !(is_spare && self.is_database(group)));
        let with_database: BTreeSet<GroupName> = databases.keys().cloned().collect();
        let now = env.now;
        let host = &mut self.hosts[which];
        let fenced =
            groups.into_iter().map(|group| (group.clone(), host.kept.get(&group).copied()));
        let agent = Agent::with_databases(
            &holder,
            &plane,
            fenced.collect(),
            databases,
            FIRST_FENCE_TIMEOUT,
            host.clock.read(now),
        );
        // Do not stop an unhealthy service. That is local to the agent, and tests nothing in the
        // cluster.
        let rule = CheckRule {
            every: SERVICE_CHECK_INTERVAL,
            limit: SERVICE_CHECK_INTERVAL,
            stops: false,
            fall: 1,
        };
        let agents = agent.groups().filter(|_| gateway_of(which).is_none());
        let agents = agents.filter(|group| !with_database.contains(*group));
        let checks = agents.map(|group| (group.clone(), rule)).collect();
        let mut agent = agent.with_checks(checks);
        self.add_application(which, &mut agent);
        let host = &mut self.hosts[which];
        host.machine = Some(Box::new(agent));
        let generation = host.kept.values().map(|epoch| epoch.generation).max();
        host.newest = first_index_of(generation.unwrap_or_default());
        host.pause = None;
        host.wake_queued = Micros::MAX;
        self.poll_agent(env, gateways, which);
    }

    /// Delivers an input to an agent, unless its process has restarted since. `life` identifies the
    /// process that the input is for.
    pub(super) fn deliver_to_agent(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        life: u32,
        input: AgentInput,
    ) {
        let host = &mut self.hosts[which];
        if host.life != life || !host.lives() {
            return;
        }
        let from_here = matches!(
            input,
            AgentInput::Kept { .. } | AgentInput::HookEnded { .. } | AgentInput::ServerRead { .. }
        );
        if host.sleeps(env.now) && !from_here {
            return;
        }
        match &mut host.pause {
            Some(waiting) => waiting.push(input),
            None => self.turn_agent(env, gateways, which, input),
        }
    }

    fn agent_woken(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        let host = &mut self.hosts[which];
        if host.wake_queued != env.now {
            return;
        }
        host.wake_queued = Micros::MAX;
        if host.pause.is_some() || !host.lives() {
            return;
        }
        if host.wake <= env.now {
            self.turn_agent(env, gateways, which, AgentInput::TimePassed);
        } else {
            self.queue_wake_agent(env, which);
        }
    }

    fn queue_wake_agent(&mut self, env: &mut Env, which: usize) {
        let host = &mut self.hosts[which];
        if host.wake < host.wake_queued {
            host.wake_queued = host.wake.max(env.now + 1);
            env.queue.put(host.wake_queued, Event::Holder(HolderEvent::AgentWakes { which }));
        }
    }

    pub(super) fn turn_agent(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        input: AgentInput,
    ) {
        let moment = self.hosts[which].clock.read(env.now);
        let Some(mut machine) = self.hosts[which].machine.take() else { return };
        env.trace.digest.word(env.now ^ ((which as u64) << 56));
        self.store_entry(which, &input);
        self.note_units(which, &mut machine, env.now);
        let rights = outlasting(&machine, moment, &input);
        let handled = catch_unwind(AssertUnwindSafe(|| machine.handle(moment, input)));
        if let Err(panic) = handled {
            let what = trace::panic_words(panic.as_ref());
            return env.report("panic", format!("{}: {what}", holder_name(which)));
        }
        self.hosts[which].machine = Some(machine);
        self.report_known_fences(env, which, moment, rights);
        self.poll_agent(env, gateways, which);
    }

    fn poll_agent(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        self.store_record(which);
        loop {
            let machine = self.hosts[which].machine.as_mut();
            let Some(output) = machine.and_then(|machine| machine.poll()) else { break };
            self.carry_out_agent(env, which, output);
            self.crash_if_due(env, gateways, which);
        }
        if let Some(down) = self.has_handed_over(which) {
            self.restart_agent(env, gateways, which, down);
        }
        self.queue_wake_agent(env, which);
    }

    fn carry_out_agent(&mut self, env: &mut Env, which: usize, output: AgentOutput) {
        let life = self.hosts[which].life;
        match output {
            AgentOutput::WaitUntil(moment) => {
                let host = &mut self.hosts[which];
                host.wake = host.clock.when(moment).unwrap_or(Micros::MAX);
            }
            AgentOutput::Run { hook: HookKind::Asynchronous, .. } => self.begin_release(env, which),
            AgentOutput::Run { group, hook, epoch, by, commits_wait, .. }
                if self.runs_engine(which, &group) =>
            {
                let number = env.next_number();
                let takes = self.begin_step(env, which, (hook, epoch), by, commits_wait);
                self.hosts[which].hooks.insert(group.clone(), (hook, epoch, number));
                let end = HookEnd { which, life, group, number, killed: false };
                env.queue.put(env.now + takes, Event::Holder(HolderEvent::HookEnds(end)));
            }
            AgentOutput::ReadState { .. } => self.read_state(env, which),
            AgentOutput::AskPeer(request) => self.ask_peer(env, which, &request),
            AgentOutput::Run { group, hook, epoch, by, .. } => {
                let number = env.next_number();
                if hook == HookKind::Check {
                    return self.check_begins(env, which, group, (epoch, number));
                }
                let takes = MS + env.streams.planes.small(400 * MS);
                let host = &mut self.hosts[which];
                host.hooks.insert(group.clone(), (hook, epoch, number));
                let stops = matches!(hook, HookKind::Deactivate | HookKind::Fence);
                let takes = match host.clock.when(by) {
                    Some(by) if stops && host.last_until > env.now => {
                        by.saturating_sub(env.now + MS).max(MS)
                    }
                    _ => takes,
                };
                let takes = takes.max(host.hang_until.saturating_sub(env.now));
                // Assume the worst case: the service runs from the start of its activation hook. A
                // gateway starts no service, since its connections end with it.
                let acts = epoch.filter(|_| gateway_of(which).is_none());
                if let (HookKind::Activate, Some(epoch)) = (hook, acts) {
                    host.runs.insert(group.clone(), epoch);
                    host.unwatched.remove(&group);
                    if host.hang_until > env.now {
                        host.unwatched.insert(group.clone());
                    }
                    self.app_writes_for(env, which, &group);
                }
                env.queue.put(
                    env.now + takes,
                    Event::Holder(HolderEvent::HookEnds(HookEnd {
                        which,
                        life,
                        group,
                        number,
                        killed: false,
                    })),
                );
            }
            AgentOutput::Kill { group } => {
                if let Some((_, _, number)) = self.hosts[which].hooks.get(&group) {
                    let number = *number;
                    env.queue.put(
                        env.now + MS,
                        Event::Holder(HolderEvent::HookEnds(HookEnd {
                            which,
                            life,
                            group,
                            number,
                            killed: true,
                        })),
                    );
                }
            }
            AgentOutput::Keep { group, epoch } => {
                self.hosts[which].kept.insert(group.clone(), epoch);
                let input = Box::new(AgentInput::Kept { group, epoch });
                let late = MS + env.streams.disk.small(20 * MS);
                env.queue.put(
                    env.now + late,
                    Event::Holder(HolderEvent::AgentReply { which, life, input }),
                );
            }
            outgoing => self.send_agent_request(env, which, outgoing),
        }
    }

    fn check_begins(
        &mut self,
        env: &mut Env,
        which: usize,
        group: GroupName,
        of: (Option<Epoch>, u64),
    ) {
        let host = &mut self.hosts[which];
        host.hooks.insert(group.clone(), (HookKind::Check, of.0, of.1));
        let at = (env.now + 20 * MS).max(host.hang_until);
        let life = host.life;
        let number = of.1;
        env.queue.put(
            at,
            Event::Holder(HolderEvent::HookEnds(HookEnd {
                which,
                life,
                group,
                number,
                killed: false,
            })),
        );
    }

    /// Finishes a hook. A deactivation or fence hook stops the service, unless the hook was killed.
    fn hook_ends(&mut self, env: &mut Env, gateways: &mut Gateways, end: HookEnd) {
        let HookEnd { which, life, group, number, killed } = end;
        let host = &mut self.hosts[which];
        let Some((hook, _, running)) = host.hooks.get(&group).copied() else { return };
        if running != number {
            return;
        }
        if let Some(until) = host.asleep.filter(|until| *until > env.now) {
            let ends = Event::Holder(HolderEvent::HookEnds(HookEnd {
                which,
                life,
                group,
                number,
                killed,
            }));
            return env.queue.put(until + MS, ends);
        }
        host.hooks.remove(&group);
        if hook == HookKind::Check && !self.runs_engine(which, &group) {
            let well = !killed && !is_sick(env, which);
            if !well {
                env.see(Class::CheckFailed);
            }
            return self.deliver_to_agent(
                env,
                gateways,
                which,
                life,
                AgentInput::HookEnded { group, hook, well },
            );
        }
        if self.runs_engine(which, &group) {
            let well = !killed && self.finish_step(env, which, hook);
            let ended = AgentInput::HookEnded { group, hook, well };
            return self.deliver_to_agent(env, gateways, which, life, ended);
        }
        let well = !killed;
        if well && matches!(hook, HookKind::Deactivate | HookKind::Fence) {
            // The service writes until the last instant.
            self.app_writes_for(env, which, &group);
            self.hosts[which].runs.remove(&group);
        }
        let host = &mut self.hosts[which];
        if killed {
            host.unwatched.insert(group.clone());
        }
        self.deliver_to_agent(
            env,
            gateways,
            which,
            life,
            AgentInput::HookEnded { group, hook, well },
        );
    }

    /// Returns whether every holder follows one of these nodes.
    pub(super) fn agents_follow(&self, nodes: &[usize]) -> bool {
        self.hosts.iter().all(|host| nodes.contains(&host.follows))
    }
}

/// Returns the groups that agents hold: the exclusive ones, and `extra`, which a later
/// configuration may add.
pub(super) fn exclusive(env: &Env) -> Vec<GroupName> {
    let groups = env.cluster.groups.iter();
    let groups = groups.filter(|(_, group)| group.exclusive.is_some());
    let mut groups: Vec<GroupName> = groups.map(|(name, _)| name.clone()).collect();
    let extra = group(EXTRA);
    if !groups.is_empty() && !groups.contains(&extra) {
        groups.push(extra);
    }
    groups
}

/// Returns whether the service on a host is in one of its recurring unhealthy periods.
const fn is_sick(env: &Env, which: usize) -> bool {
    (env.now / UNHEALTHY_PERIOD + which as u64).is_multiple_of(4)
}
