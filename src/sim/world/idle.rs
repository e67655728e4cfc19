//! Detects actions without effect, which usually are mistakes in a scenario.
//!
//! The action `doom` sets a process to crash at a later step of its work.

use std::collections::BTreeSet;

use super::env::Env;
use super::gateways::Gateways;
use super::processes::Processes;
use crate::action::{Action, Frames, LinkQuality, ProcessSelector};
use crate::plane::Planes;

/// Collects the actions that had no effect.
#[derive(Clone, Debug, Default)]
pub(super) struct IdleActions {
    /// The actions that target kinds of frame.
    frame_faults: Vec<Action>,
    /// The kinds of frame that such an action hit.
    pub(super) frames_struck: BTreeSet<Frames>,
    /// The actions without effect, each with the reason.
    pub(super) in_vain: Vec<(Action, &'static str)>,
}

impl IdleActions {
    /// Records an action that is about to be applied, if it will change nothing.
    pub(super) fn check(
        &mut self,
        env: &Env,
        processes: &Processes,
        planes: &Planes,
        gateways: &Gateways,
        action: &Action,
    ) {
        if let Some(why) = idles(env, processes, planes, gateways, action) {
            self.in_vain.push((action.clone(), why));
        }
        if let Action::Hold { by: 1.., .. }
        | Action::Lose { lost: 1.., .. }
        | Action::Double { twice: 1.., .. } = action
        {
            self.frame_faults.push(action.clone());
        }
    }

    /// Cancels all pending crashes (`doom`), and records them as without effect.
    pub(super) fn spare(&mut self, processes: &mut Processes) {
        for place in 0..processes.nodes.len() {
            if let Some((doom, down)) = processes.nodes[place].doom.take() {
                let action = Action::Doom { who: ProcessSelector::Node(place), doom, down };
                self.in_vain.push((action, "that moment never came"));
            }
        }
    }

    /// At the end of a run, records crashes that never triggered and frame faults that hit no
    /// frame.
    pub(super) fn finish(&mut self, processes: &mut Processes) {
        self.spare(processes);
        let asked = std::mem::take(&mut self.frame_faults);
        let struck = std::mem::take(&mut self.frames_struck);
        let idle = asked.into_iter().filter(|action| match action {
            Action::Hold { frames, .. }
            | Action::Lose { frames, .. }
            | Action::Double { frames, .. } => !struck.contains(frames),
            _ => false,
        });
        self.in_vain.extend(idle.map(|action| (action, "no such frame travelled")));
    }
}

/// Returns why an action that is about to be applied changes nothing, or `None` if it has an
/// effect.
fn idles(
    env: &Env,
    processes: &Processes,
    planes: &Planes,
    gateways: &Gateways,
    action: &Action,
) -> Option<&'static str> {
    let all =
        |who: ProcessSelector, is: &dyn Fn(usize) -> bool| processes.who(who).into_iter().all(is);
    let dead = |place: usize| !processes.lives_at(place);
    let stands = |place: usize| {
        processes.nodes.get(place).is_some_and(|node| !node.lives() || node.pause.is_some())
    };
    match action {
        Action::Crash { who, .. }
        | Action::Doom { who, .. }
        | Action::DiskFail { who, .. }
        | Action::DiskFull { who, .. }
            if all(*who, &dead) =>
        {
            Some("it was dead")
        }
        Action::Pause { who, .. } | Action::Suspend { who, .. } | Action::Retire { who, .. }
            if all(*who, &stands) =>
        {
            Some("it was dead or paused")
        }
        Action::Start(who) if all(*who, &|place| processes.lives_at(place)) => Some("it ran"),
        Action::Heal if !env.network.any_cut() && !planes.any_cut() && !env.ways.any_shut() => {
            Some("nothing was cut")
        }
        Action::Blind { who, plane, on: false, .. }
            if all(*who, &|place| !planes.is_cut(place, *plane)) =>
        {
            Some("that way was open")
        }
        Action::CutApi { who, from, on: false, .. }
            if all(*who, &|node| !env.ways.is_shut(node, *from)) =>
        {
            Some("that way was open")
        }
        Action::RoughSight { who, plane, lost: 0, late: 0 }
            if all(*who, &|place| planes.roughness(place, *plane) == (0, 0)) =>
        {
            Some("that way was smooth")
        }
        Action::RoughApi { who, from, rough }
            if *rough == LinkQuality::default()
                && all(*who, &|node| !env.ways.is_rough(node, *from)) =>
        {
            Some("that way was smooth")
        }
        Action::Path { via, plane, state } if planes.paths.state(*via, *plane) == *state => {
            Some("that path was in this state")
        }
        Action::Gateway { which, up } => {
            let same = gateways.all.get(*which).is_some_and(|gateway| gateway.up == *up);
            same.then_some(if *up { "it was up" } else { "it was down" })
        }
        _ => None,
    }
}
