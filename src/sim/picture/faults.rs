//! Records faults in the timeline: bands from the true state of the world, and events from the
//! injected actions.
//!
//! A band shows a fault from its start to its end.

use super::fault_words::{
    for_words, from_outside, outside_link_words, rough_words, sick, span, state_word,
};
use super::model::{Class, LaneKind};
use super::recorder::{OngoingFault, Recorder};
use crate::action::{Action, CrashPoint, Frames};
use crate::frame::Kind;
use crate::gateway::{Gateway, NAMES};
use crate::network::{Network, NetworkConditions};
use crate::paths::Via;
use crate::plane::Planes;
use crate::programs::HookBehaviour;
use crate::queue::Micros;
use crate::receivers::{self, ReceiverBehaviour};
use crate::ways::OutsideLinks;
use crate::workload::UserAction;

impl Recorder {
    /// Updates the fault bands from the state of links, planes and gateways after an action.
    pub fn truth(
        &mut self,
        at: Micros,
        (network, ways): (&Network, &OutsideLinks),
        planes: &Planes,
        gateways: &[Gateway],
    ) {
        for controller in 0..self.members + self.standalone {
            let what = self.links_of(network, controller);
            self.update_band(at, OngoingFault::Links(controller), controller, "cut", what);
            let blind: Vec<String> = (0..self.planes.len())
                .filter(|plane| planes.is_cut(controller, *plane))
                .map(|plane| self.planes[plane].to_string())
                .collect();
            let mut what: Vec<String> = Vec::new();
            if !blind.is_empty() {
                what.push(format!("cannot see what runs on {}", blind.join(" and ")));
            }
            for (plane, name) in self.planes.iter().enumerate() {
                let (lost, late) = planes.roughness(controller, plane);
                if lost > 0 || late > 0 {
                    what.push(format!("on the way to {name} {}", rough_words(lost, late)));
                }
            }
            let what = (!what.is_empty()).then(|| what.join(", "));
            self.update_band(at, OngoingFault::Blind(controller), controller, "blind", what);
        }
        for controller in 0..self.members {
            let what = from_outside(ways, controller);
            self.update_band(at, OngoingFault::Ways(controller), controller, "ways", what);
        }
        for plane in 0..self.planes.len() {
            let lane = self.plane(plane);
            self.update_band(at, OngoingFault::Sick(plane), lane, "sick", sick(planes, plane));
        }
        for (which, gateway) in gateways.iter().enumerate() {
            let what = (!gateway.up).then(|| "the gateway is down".to_owned());
            self.update_band(at, OngoingFault::Gateway(which), self.gateway(which), "down", what);
        }
        let held = network.held().map(|(frames, by)| self.held_words(frames, by));
        let lost = network.lost().map(|(frames, lost)| self.lost_words(frames, lost));
        let doubled = network.doubled();
        let doubled =
            doubled.map(|(frames, twice, within)| self.doubled_words(frames, twice, within));
        let kinds: Vec<String> = held.chain(lost).chain(doubled).collect();
        let what = (!kinds.is_empty()).then(|| kinds.join(", "));
        self.update_band(at, OngoingFault::Kinds, self.network(), "kinds", what);
    }

    fn link_words(&self, frames: &Frames) -> String {
        let mut words = frames.kind.map_or("all frames", Kind::as_str).to_owned();
        if let Some(from) = frames.from {
            words.push_str(&format!(" from {}", self.name(from)));
        }
        if let Some(to) = frames.to {
            words.push_str(&format!(" to {}", self.name(to)));
        }
        words
    }

    fn held_words(&self, frames: &Frames, by: Micros) -> String {
        let link = self.link_words(frames);
        if by == 0 {
            return format!("{link} travel as ever");
        }
        format!("{link} are held up by up to {}", span(by))
    }

    fn lost_words(&self, frames: &Frames, lost: u32) -> String {
        let link = self.link_words(frames);
        format!("{}.{} % of {link} are lost", lost / 10, lost % 10)
    }

    fn doubled_words(&self, frames: &Frames, twice: u32, within: Micros) -> String {
        let link = self.link_words(frames);
        let within = span(within);
        format!("{}.{} % of {link} come twice, up to {within} late", twice / 10, twice % 10)
    }

    /// Records a change of the network's quality. `probe_loss` is per thousand probes.
    pub fn weather(&mut self, at: Micros, conditions: &NetworkConditions, probe_loss: u32) {
        let mut what = Vec::new();
        let mut part = |permille: u32, words: String| {
            if permille > 0 {
                what.push(format!("{}.{} % of {words}", permille / 10, permille % 10));
            }
        };
        part(conditions.loss, "messages are lost".to_owned());
        let late = span(conditions.replay);
        part(conditions.duplicates, format!("messages come twice, up to {late} late"));
        part(conditions.held, format!("messages are held up by {}", span(conditions.held_for)));
        part(probe_loss, "probes are lost".to_owned());
        let what = (!what.is_empty()).then(|| what.join(", "));
        self.update_band(at, OngoingFault::Conditions, self.network(), "weather", what);
    }

    fn update_band(
        &mut self,
        at: Micros,
        which: OngoingFault,
        lane: usize,
        kind: &'static str,
        what: Option<String>,
    ) {
        match what {
            Some(what) => self.open_band(at, which, lane, kind, what),
            None => self.close_band(at, which),
        }
    }

    fn name(&self, controller: usize) -> &str {
        self.lane_name(controller).trim_start_matches(LaneKind::Member.word()).trim_start()
    }

    fn links_of(&self, network: &Network, controller: usize) -> Option<String> {
        let others: Vec<usize> = (0..self.members).filter(|other| *other != controller).collect();
        let cut = |other: &usize| {
            (network.is_cut(*other, controller), network.is_cut(controller, *other))
        };
        let (none_receives, none_sends) = others
            .iter()
            .map(cut)
            .fold((!others.is_empty(), !others.is_empty()), |(no_inbound, mute), cut| {
                (no_inbound && cut.0, mute && cut.1)
            });
        let mut words = Vec::new();
        match (none_receives, none_sends) {
            (true, true) => words.push("is cut off from all others".to_owned()),
            (true, false) => words.push("receives no messages".to_owned()),
            (false, true) => words.push("cannot send to any other".to_owned()),
            (false, false) => {}
        }
        // A direction that is cut to all controllers is not listed again for each one.
        let left = |other: &usize| {
            let (no_inbound, mute) = cut(other);
            (no_inbound && !none_receives, mute && !none_sends)
        };
        self.some_links(&others, left, &mut words);
        // Standalone observers have links only to controllers.
        if controller < self.members {
            let standalone: Vec<usize> = (self.members..self.members + self.standalone).collect();
            self.some_links(&standalone, cut, &mut words);
        }
        (!words.is_empty()).then(|| words.join(", "))
    }

    /// Appends descriptions of a controller's cut links to `others`. `cut` returns whether the
    /// (inbound, outbound) direction is cut.
    fn some_links(
        &self,
        others: &[usize],
        cut: impl Fn(&usize) -> (bool, bool),
        words: &mut Vec<String>,
    ) {
        for (which, what) in [
            ((true, true), "has no link to"),
            ((true, false), "does not hear"),
            ((false, true), "cannot send to"),
        ] {
            let some = others.iter().filter(|other| cut(other) == which);
            let names: Vec<&str> = some.map(|other| self.name(*other)).collect();
            if !names.is_empty() {
                words.push(format!("{what} {}", names.join(" and ")));
            }
        }
    }

    /// Records an injected action. `struck` lists the controllers that it affects, if any.
    pub fn done(&mut self, at: Micros, action: &Action, struck: &[usize], services: &[String]) {
        let at_all = self.describe_global_action(action, services);
        if let Some((lane, kind, text)) = at_all {
            return self.event(at, lane, Class::Fault, kind, text);
        }
        for controller in struck {
            self.done_to(at, action, *controller);
        }
    }

    fn describe_users(&self, action: UserAction) -> (usize, &'static str, String) {
        let (lane, text) = match action {
            UserAction::Fail { plane, scope, percent } => {
                (self.plane(plane), format!("fails {percent} % of {scope}"))
            }
            UserAction::Delay { plane, by } => {
                (self.plane(plane), format!("delays its users by {}", span(by)))
            }
            UserAction::Capacity { plane, rate: 0 } => {
                (self.plane(plane), "carries any load".to_owned())
            }
            UserAction::Capacity { plane, rate } => {
                (self.plane(plane), format!("carries {rate} requests a second"))
            }
            UserAction::Lose { plane, percent } => {
                (self.plane(plane), format!("answers {percent} % of the pages with 404"))
            }
            UserAction::Collapse { plane, rate } => {
                (self.plane(plane), format!("collapses above {rate} requests a second"))
            }
            UserAction::Load { percent } => {
                (self.network(), format!("users send {percent} % of their usual load"))
            }
            UserAction::Provoke { rate, .. } => {
                (self.network(), format!("one client provokes {rate} errors a second"))
            }
        };
        (lane, "sick", text)
    }

    fn done_to(&mut self, at: Micros, action: &Action, controller: usize) {
        let record = |recorder: &mut Self, kind: &'static str, text: String| {
            recorder.event(at, controller, Class::Fault, kind, text);
        };
        match action {
            // Crashes and starts are recorded when they happen, and requests are not faults.
            Action::Crash { .. } | Action::Start(_) | Action::Ask { .. } => {}
            Action::CutOff { span: length, .. } => {
                record(self, "cut", format!("links are cut{}", for_words(*length)));
            }
            Action::Blind { plane, on, span: length, .. } => {
                let word = if *on { "is cut off from" } else { "sees again" };
                let plane = &self.planes[*plane];
                let text = format!("{word} plane {plane}{}", for_words(*length));
                record(self, "blind", text);
            }
            Action::RoughSight { plane, lost, late, .. } => {
                let way = rough_words(*lost, *late);
                let text = format!("{way} on the way to plane {}", self.planes[*plane]);
                record(self, "blind", text);
            }
            Action::Retire { .. } => record(self, "stop", "is asked to stop".to_owned()),
            Action::Suspend { span: length, .. } => {
                let text =
                    format!("the machine sleeps for {}, and its clock with it", span(*length));
                record(self, "pause", text);
            }
            Action::Pause { span: length, .. } => {
                record(self, "pause", format!("the process is paused for {}", span(*length)));
            }
            Action::Doom { doom, .. } => {
                let when = match doom {
                    CrashPoint::AfterOutputs(count) => format!("after {count} more outputs"),
                    CrashPoint::AfterVote => "right after its next vote".to_owned(),
                    CrashPoint::InWrite => "in the middle of its next write".to_owned(),
                };
                let text = format!("is to die {when}");
                self.open_band(
                    at,
                    OngoingFault::CrashPending(controller),
                    controller,
                    "doomed",
                    text.clone(),
                );
                record(self, "doomed", text);
            }
            Action::ClockRate { ppm: 0, .. } => {
                self.close_band(at, OngoingFault::Clock(controller));
                record(self, "clock", "the clock runs right".to_owned());
            }
            Action::ClockRate { ppm, .. } => {
                let text = format!("the clock runs wrong by {ppm} ppm");
                self.open_band(
                    at,
                    OngoingFault::Clock(controller),
                    controller,
                    "clock",
                    text.clone(),
                );
                record(self, "clock", text);
            }
            Action::WallStep { by_ms, .. } => {
                record(self, "clock", format!("the wall clock jumps by {by_ms} ms"));
            }
            Action::CutApi { .. } | Action::RoughApi { .. } => {
                let (kind, text) = outside_link_words(action);
                record(self, kind, text);
            }
            on_a_disk => self.done_to_disk(at, on_a_disk, controller),
        }
    }

    fn done_to_disk(&mut self, at: Micros, action: &Action, controller: usize) {
        let mut record = |kind: &'static str, text: String| {
            self.event(at, controller, Class::Fault, kind, text);
        };
        match action {
            Action::DiskRots(_) => record("disk", "bits of the disk change".to_owned()),
            Action::DiskLie { syncs, .. } => {
                record("disk", format!("the disk lies about the next {syncs} syncs"));
            }
            Action::DiskSlow { write, .. } => {
                record("disk", format!("each write takes {}", span(*write)))
            }
            Action::DiskStall { span: length, .. } => {
                let text = format!("the disk hangs for {}", span(*length));
                record("disk", text.clone());
                self.band(at, at + length, controller, ("disk", text));
            }
            Action::DiskFail { mended, .. } => {
                let text = format!("the disk fails, and is repaired after {}", span(*mended));
                record("disk", text.clone());
                self.open_band(at, OngoingFault::Disk(controller), controller, "disk", text);
            }
            Action::DiskFull { mended, .. } => {
                let text = format!("the disk is full, and has space again after {}", span(*mended));
                record("disk", text.clone());
                self.open_band(at, OngoingFault::Disk(controller), controller, "disk", text);
            }
            other => record("fault", format!("{other:?}")),
        }
    }

    /// Returns the lane, kind and text of an action that targets no controller, or `None` for other
    /// actions.
    fn describe_global_action(
        &self,
        action: &Action,
        services: &[String],
    ) -> Option<(usize, &'static str, String)> {
        let network = self.network();
        Some(match action {
            Action::Plane { plane, service, state } => {
                let which = service.and_then(|place| services.get(place));
                let which = which.map_or("every service", String::as_str);
                (self.plane(*plane), "sick", format!("{which} is {}", state_word(*state)))
            }
            Action::Cut { from, to, one_way, span: length } => {
                let ways = if *one_way { "hears nothing of" } else { "is cut from" };
                let (one, other) = if *one_way { (*to, *from) } else { (*from, *to) };
                let one = self.name(one);
                let other = self.name(other);
                let text = format!("{one} {ways} {other}{}", for_words(*length));
                (network, "cut", text)
            }
            Action::Heal => (network, "heal", "every link works again".to_owned()),
            Action::Hold { frames, by } => (network, "kinds", self.held_words(frames, *by)),
            Action::Lose { frames, lost } => (network, "kinds", self.lost_words(frames, *lost)),
            Action::Double { frames, twice, within } => {
                (network, "kinds", self.doubled_words(frames, *twice, *within))
            }
            Action::Room { plane, groups } => {
                let text = groups.map_or_else(
                    || "carries all traffic".to_owned(),
                    |groups| format!("carries the traffic of {groups} groups, not of more"),
                );
                (self.plane(*plane), "room", text)
            }
            Action::Program { hook, does } => {
                let does = match does {
                    HookBehaviour::Passes => "ends well".to_owned(),
                    HookBehaviour::Lags(ms) => format!("says {ms} ms"),
                    HookBehaviour::Starts(ms) => format!("starts the plane in {ms} ms"),
                    HookBehaviour::Fails => "ends badly".to_owned(),
                    HookBehaviour::Hangs => "does not end".to_owned(),
                };
                (network, "program", format!("hook `{hook}` {does}"))
            }
            Action::Gateway { which, up } => {
                let name = NAMES.get(*which).copied().unwrap_or_default();
                let text = format!("gateway {name} {}", if *up { "starts" } else { "stops" });
                // The world may have fewer gateways.
                (self.gateway((*which).min(self.gateways - 1)), "gateway", text)
            }
            Action::Path { via, plane, state } => {
                let from = match via {
                    Via::Gateway(which) => {
                        format!("gateway {}", NAMES.get(*which).copied().unwrap_or_default())
                    }
                    Via::Dns => "its address in DNS".to_owned(),
                };
                (self.plane(*plane), "path", format!("the path from {from} is {state}"))
            }
            Action::Database { plane, trouble, span: length } => {
                let text = format!("the database {trouble} for {}", span(*length));
                (self.plane(*plane), "sick", text)
            }
            Action::Receiver { which, does } => {
                (network, "receiver", receiver_words(*which, *does))
            }
            Action::Users(action) => self.describe_users(*action),
            Action::Calm => (network, "calm", "all faults end".to_owned()),
            _ => return None,
        })
    }

    /// Ends the bands of all pending crashes (`doom`).
    pub fn spared(&mut self, at: Micros) {
        for controller in 0..self.members {
            self.close_band(at, OngoingFault::CrashPending(controller));
        }
    }
}

fn receiver_words(which: usize, does: ReceiverBehaviour) -> String {
    let does = match does {
        ReceiverBehaviour::Accepts => "accepts alarms".to_owned(),
        ReceiverBehaviour::Fails => "answers with errors".to_owned(),
        ReceiverBehaviour::Throttles(wait) => format!("asks to wait {}", span(wait)),
        ReceiverBehaviour::Refuses => "refuses alarms".to_owned(),
        ReceiverBehaviour::Hangs => "does not answer".to_owned(),
    };
    format!("receiver `{}` {does}", receivers::NAMES[which])
}
