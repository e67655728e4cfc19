//! Applies the actions of a scenario to the world.

use biplane_kernel::controller::Input;

use super::World;
use super::certificates::{act_on_certificates, shake_hands};
use super::drawing::{draw_action, draw_truth};
use super::lifecycle::act_on_cluster;
use super::truth::{note_truth, set_path, set_plane};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::counts::Class;
use crate::network::NetworkConditions;
use crate::paths::PathState;
use crate::queue::{MS, Micros};
use crate::receivers::Receivers;
use crate::trace::Note;
use crate::workload::PartialFaults;

/// Time from a clean stop request until the process exits.
const STOPS_WITHIN: Micros = 300 * MS;

impl World {
    /// Applies an action immediately.
    pub fn act(&mut self, action: Action) {
        self.env.note(Note::Fault(format!("{action:?}")));
        draw_action(&mut self.env, &self.processes, &self.planes, &action);
        self.idle.check(&self.env, &self.processes, &self.planes, &self.gateways, &action);
        let calm = action == Action::Calm;
        let disturbs = !matches!(
            action,
            Action::Test { .. } | Action::Ask { wish: ClientOperation::Read, .. }
        );
        match action {
            Action::Test { forecast, group } => self.test_claim(forecast, group),
            Action::Plane { plane, service, state } => {
                set_plane(&mut self.env, &mut self.planes, plane, service, state)
            }
            Action::CutOff { .. }
            | Action::Cut { .. }
            | Action::Heal
            | Action::Blind { .. }
            | Action::CutApi { .. } => {
                self.cutter.act(&mut self.env, &self.processes, &mut self.planes, action)
            }
            Action::RoughSight { who, plane, lost, late } => {
                if lost > 0 || late > 0 {
                    self.env.see(Class::RoughSight);
                }
                self.each(who, |w, place| w.planes.roughen(place, plane, lost, late));
                note_truth(&mut self.env, &self.planes);
            }
            Action::Room { plane, groups } => {
                self.planes.set_room(plane, groups);
                self.gateways.carry_traffic(&mut self.env, &mut self.planes);
                note_truth(&mut self.env, &self.planes);
            }
            Action::Path { via, plane, state } => {
                set_path(&mut self.env, &mut self.planes, via, plane, state)
            }
            Action::Users(action) => self.planes.partial.set(action),
            Action::Program { hook, does } => self.programs.set(hook, does),
            Action::Receiver { which, does } => self.receivers.set(which, does),
            Action::RoughApi { who, from, rough } => {
                self.each_node(who, |w, node| w.env.ways.roughen(node, from, rough));
            }
            Action::Hold { frames, by } => self.env.network.hold(frames, by),
            Action::Lose { frames, lost } => self.env.network.lose(frames, lost),
            Action::Double { frames, twice, within } => {
                self.env.network.double(frames, twice, within)
            }
            Action::Gateway { which, up } => {
                self.holders.gateway_holds(&mut self.env, &mut self.gateways, which, up);
                self.gateways.set_up(which, up);
            }
            Action::Device { which, trouble, span } => {
                self.holders.trouble_device(&self.env, which, trouble, span)
            }
            Action::AgentDoom { which, outputs, down } => {
                if let Some(host) = self.holders.hosts.get_mut(which) {
                    host.doom = Some((outputs, down));
                }
            }
            Action::Agent { which, trouble, span } => {
                self.holders.trouble_agent(&mut self.env, &mut self.gateways, which, trouble, span)
            }
            Action::Database { plane, trouble, span } => {
                let Self { holders, env, gateways, .. } = self;
                holders.trouble_database(env, gateways, plane, trouble, span);
            }
            Action::Ask { who, wish: operation } => self.each_node(who, |w, node| {
                w.clients.send_operation(&mut w.env, node, operation.clone())
            }),
            Action::Member(action) => self.act_on_controllers(action),
            Action::Lifecycle(action) => act_on_cluster(self, action),
            Action::Certificates(action) => act_on_certificates(self, action),
            Action::Calm => self.calm(),
            Action::Chore(chore) => self.do_chore(chore),
            on_a_node => self.act_on_node(on_a_node),
        }
        shake_hands(self);
        if disturbs && self.env.params.cluster.is_none() {
            self.env.book.acted_at = self.env.now;
            self.abandon_claim("no verdict: another action followed");
            self.note_troubles();
        }
        draw_truth(&mut self.env, &self.planes, &self.gateways, calm);
    }

    fn act_on_node(&mut self, action: Action) {
        let now = self.env.now;
        match action {
            Action::Crash { who, down } => {
                self.each(who, |w, place| w.processes.kill(&mut w.env, &mut w.dns, place, down))
            }
            Action::Start(who) => {
                self.each(who, |w, place| w.processes.start_at(&mut w.env, &mut w.dns, place))
            }
            Action::Doom { who, doom, down } => {
                self.each_node(who, |w, node| w.processes.nodes[node].doom = Some((doom, down)));
            }
            Action::Pause { who, span, after_read } => {
                self.each_node(who, |w, node| {
                    w.processes.pause(&mut w.env, node, span, after_read)
                });
            }
            Action::Suspend { who, span } => {
                self.each_node(who, |w, node| w.processes.suspend(&mut w.env, node, span))
            }
            Action::Retire { who, down } => self.each_node(who, |w, node| w.retire(node, down)),
            Action::ClockRate { who, ppm } => {
                self.env.book.worst_ppm = self.env.book.worst_ppm.max(ppm.unsigned_abs());
                self.each(who, |w, place| match w.processes.observer_number(place) {
                    Some(nth) => w.processes.standalone[nth].clock.set_rate(now, ppm),
                    None => w.processes.nodes[place].set_rate(now, ppm),
                })
            }
            Action::WallStep { who, by_ms } => {
                self.env.see(Class::WallStep);
                self.each(who, |w, place| match w.processes.observer_number(place) {
                    Some(nth) => w.processes.standalone[nth].clock.step_wall(by_ms),
                    None => {
                        w.processes.nodes[place].clock.step_wall(by_ms);
                        w.env.book.step_wall(now, place, by_ms);
                    }
                });
            }
            Action::DiskSlow { who, write } => {
                self.each_node(who, |w, node| w.processes.nodes[node].disk.pace.min = write)
            }
            Action::DiskStall { who, span } => {
                self.each_node(who, |w, node| w.processes.nodes[node].disk.stall(now, span));
            }
            Action::DiskFail { who, mended } => self.each_node(who, |w, node| {
                w.processes.nodes[node].disk.fail();
                w.processes.schedule_exit(&mut w.env, node, mended, mended);
            }),
            Action::DiskFull { who, mended } => self.each_node(who, |w, node| {
                w.env.see(Class::FullDisk);
                w.processes.nodes[node].disk.fill();
                w.processes.schedule_exit(&mut w.env, node, mended, mended);
            }),
            Action::DiskRots(who) => self.each_node(who, |w, node| {
                if w.processes.nodes[node].disk.rot() {
                    w.processes.nodes[node].rotten = true;
                    w.env.see(Class::RottenDisk);
                }
            }),
            Action::DiskLie { who, syncs } => {
                self.each_node(who, |w, node| w.processes.nodes[node].disk.lie(syncs));
            }
            _ => {}
        }
    }

    fn each_node(&mut self, who: ProcessSelector, mut act: impl FnMut(&mut Self, usize)) {
        for node in self.processes.members(who) {
            act(self, node);
        }
    }

    fn each(&mut self, who: ProcessSelector, mut act: impl FnMut(&mut Self, usize)) {
        for node in self.processes.who(who) {
            act(self, node);
        }
    }

    /// Stops a process cleanly: a leader hands over, and the process exits shortly after.
    fn retire(&mut self, node: usize, down: Micros) {
        if self.processes.nodes[node].lives() && self.processes.nodes[node].pause.is_none() {
            self.env.see(Class::CleanStop);
            self.feed(node, Input::Stopping);
            self.processes.schedule_exit(&mut self.env, node, STOPS_WITHIN, down);
        }
    }

    /// Ends the transient faults of the network, paths, hooks, receivers and agents, and restores
    /// the usual disk latency. Cut links, failed planes and other disk faults remain.
    fn calm(&mut self) {
        self.env.network.weather = NetworkConditions::FAIR;
        self.env.network.spare_kinds();
        self.env.ways.smooth_all();
        self.planes.smooth_all();
        self.planes.partial = PartialFaults::default();
        for (via, plane) in self.planes.paths.faulty() {
            set_path(&mut self.env, &mut self.planes, via, plane, PathState::Open);
        }
        self.env.params.probe_loss = 0;
        for node in &mut self.processes.nodes {
            node.disk.pace = crate::disk::DiskLatency::FAIR;
        }
        self.programs.calm();
        self.receivers = Receivers::default();
        self.idle.spare(&mut self.processes);
        self.holders.mend_agents(&mut self.env, &mut self.gateways);
        note_truth(&mut self.env, &self.planes);
    }
}
