//! Injects faults into the agents of exclusive groups, gateways that hold leases, and their hosts.

use biplane_kernel::lease::AgentInput;
use biplane_model::mutants::{self, Mutant};

use super::agents::Holders;
use super::env::Env;
use super::event::{Event, HolderEvent};
use super::gateways::Gateways;
use crate::action::AgentTrouble;
use crate::counts::Class;
use crate::holders::{gateway_at, gateway_of, one_process};
use crate::queue::{Micros, SECOND};

impl Holders {
    /// Kills a holder's process. A service that it started keeps running.
    fn kill_agent(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        let host = &mut self.hosts[which];
        if !host.lives() {
            return;
        }
        host.unwatch();
        host.machine = None;
        host.pause = None;
        host.life += 1;
        if let Some(gateway) = gateway_of(which) {
            // A gateway stores no lease state on disk, and its connections end with it.
            host.kept.clear();
            host.hooks.clear();
            gateways.all[gateway].up = false;
        }
        self.drop_step(which);
        env.watch.agent_crashed(env.now, which);
        env.see(Class::AgentCrash);
    }

    /// Starts or kills the lease holders inside a gateway's process.
    pub(super) fn gateway_holds(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        gateway: usize,
        up: bool,
    ) {
        for which in one_process(gateway_at(gateway)) {
            if which < self.hosts.len() {
                if up {
                    self.start_agent(env, gateways, which)
                } else {
                    self.kill_agent(env, gateways, which)
                }
            }
        }
    }

    /// Injects a fault into a process that holds leases, or into its host.
    pub(super) fn trouble_agent(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        trouble: AgentTrouble,
        span: Micros,
    ) {
        if which >= self.hosts.len() {
            return;
        }
        let process = one_process(which);
        for which in process.clone() {
            self.start_trouble(env, gateways, which, trouble, span);
        }
        // The holders of one process share one clock, so keep their copies equal.
        let clock = self.hosts[process.start].clock.clone();
        self.hosts[process].iter_mut().for_each(|host| host.clock = clock.clone());
    }

    fn start_trouble(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        trouble: AgentTrouble,
        span: Micros,
    ) {
        let now = env.now;
        self.start_database_trouble(which, trouble, now + span);
        match trouble {
            AgentTrouble::Crash => self.kill_agent(env, gateways, which),
            AgentTrouble::Down | AgentTrouble::Wiped => {
                self.kill_agent(env, gateways, which);
                let offset = env.streams.clock.below(1_000 * SECOND);
                let host = &mut self.hosts[which];
                host.runs.clear();
                host.hooks.clear();
                host.clock.reboot(now, offset);
                (host.asleep, host.stands_until) = (None, 0);
                host.set_clock(now);
                if trouble == AgentTrouble::Wiped {
                    host.kept.clear();
                    host.ran.clear();
                }
            }
            AgentTrouble::Pause => {
                if self.hosts[which].lives() {
                    self.hosts[which].pause.get_or_insert_default();
                    self.hosts[which].unwatch();
                    env.see(Class::AgentPaused);
                }
            }
            AgentTrouble::Hang => {
                self.hosts[which].hang_until = now + span;
                self.hosts[which].unwatch();
                return;
            }
            AgentTrouble::Sleep => return self.send_to_sleep(env, which, now + span),
            AgentTrouble::SlowClock | AgentTrouble::WallBack => {
                return self.trouble_clock(env, gateways, which, trouble, now + span);
            }
            _ => return self.inject_expiring_fault(env, which, trouble, span),
        }
        let life = self.hosts[which].life;
        env.queue.put(now + span, Event::Holder(HolderEvent::AgentBack { which, life }));
    }

    /// Counts down a pending crash (`doom`) after each output of the agent's state machine, and
    /// kills the process when it is due.
    pub(super) fn crash_if_due(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        match &mut self.hosts[which].doom {
            None => {}
            Some((0, down)) => {
                let down = *down;
                self.hosts[which].doom = None;
                self.disturb_database(which, env.now + down);
                self.restart_agent(env, gateways, which, down);
            }
            Some((left, _)) => *left -= 1,
        }
    }

    /// Ends a holder's process, and starts the next one `down` later.
    pub(super) fn restart_agent(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        down: Micros,
    ) {
        for which in one_process(which) {
            self.kill_agent(env, gateways, which);
            let life = self.hosts[which].life;
            env.queue.put(env.now + down, Event::Holder(HolderEvent::AgentBack { which, life }));
        }
    }

    /// Injects a fault of the agent's hooks or messages that expires by itself.
    fn inject_expiring_fault(
        &mut self,
        env: &mut Env,
        which: usize,
        trouble: AgentTrouble,
        span: Micros,
    ) {
        let now = env.now;
        let host = &mut self.hosts[which];
        match trouble {
            AgentTrouble::Last => host.last_until = now + span,
            AgentTrouble::CutOff => {
                host.cut_until = now + span;
                env.see(Class::AgentCutOff);
            }
            AgentTrouble::Late => {
                host.late_until = now + span;
                env.see(Class::AgentHearsLate);
            }
            AgentTrouble::Echo => {
                host.echo = (now + span, span);
                env.see(Class::AgentEchoed);
            }
            _ => {}
        }
    }

    /// Slows the host's clock for a while, or sets its wall clock back, which a correct agent does
    /// not read.
    fn trouble_clock(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        trouble: AgentTrouble,
        until: Micros,
    ) {
        let host = &mut self.hosts[which];
        match trouble {
            AgentTrouble::SlowClock => host.slow_until = until,
            // Under this mutant (a deliberate bug that the simulator must find), the lease clock
            // follows the wall clock. It never goes back, so it stops until the wall clock has
            // caught up.
            _ if mutants::active(Mutant::M22LeaseOnWallClock) => host.stands_until = until,
            _ => return,
        }
        self.agent_clock(env, gateways, which);
        env.queue.put(until, Event::Holder(HolderEvent::AgentClock { which }));
    }

    /// Suspends the host and everything on it.
    fn send_to_sleep(&mut self, env: &mut Env, which: usize, until: Micros) {
        let host = &mut self.hosts[which];
        host.asleep = host.asleep.max(Some(until));
        host.unwatch();
        if host.lives() {
            host.pause.get_or_insert_default();
        }
        if mutants::active(Mutant::M47ClockSleeps) {
            host.stands_until = until;
            host.set_clock(env.now);
        }
        let life = host.life;
        env.see(Class::HostSlept);
        env.queue.put(until, Event::Holder(HolderEvent::AgentBack { which, life }));
    }

    /// Sets the host's clock rate according to its current faults, and lets the agent reschedule.
    pub(super) fn agent_clock(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        self.hosts[which].set_clock(env.now);
        self.look_at_clock(env, gateways, which);
    }

    /// Runs the agent once, so that it reschedules its timer after a change of the clock.
    fn look_at_clock(&mut self, env: &mut Env, gateways: &mut Gateways, which: usize) {
        if self.hosts[which].is_awake() {
            self.turn_agent(env, gateways, which, AgentInput::TimePassed);
        }
    }

    /// Restarts or resumes an agent when its fault ends.
    pub(super) fn agent_back(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        life: u32,
    ) {
        if self.hosts[which].life != life {
            return;
        }
        if let Some(until) = self.hosts[which].asleep {
            if until > env.now {
                return env.queue.put(until, Event::Holder(HolderEvent::AgentBack { which, life }));
            }
            self.hosts[which].asleep = None;
            self.hosts[which].set_clock(env.now);
        }
        if !self.hosts[which].lives() {
            return one_process(which).for_each(|which| self.start_agent(env, gateways, which));
        }
        for input in self.hosts[which].pause.take().unwrap_or_default() {
            self.deliver_to_agent(env, gateways, which, life, input);
        }
        self.turn_agent(env, gateways, which, AgentInput::TimePassed);
    }

    /// Ends all faults of agents and fencing devices, so that every agent runs.
    pub(super) fn mend_agents(&mut self, env: &mut Env, gateways: &mut Gateways) {
        for which in 0..self.hosts.len() {
            self.hosts[which].mend();
            self.hosts[which].set_clock(env.now);
            let life = self.hosts[which].life;
            self.agent_back(env, gateways, which, life);
        }
        self.device_troubles.clear();
        self.mend_database();
    }
}
