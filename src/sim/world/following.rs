//! DNS servers whose nodes may be behind: each follows the other controllers and the gateways that it reaches, and defers to a
//! server that knows better. The shell of `Following`, in virtual time.

use std::collections::BTreeMap;

use biplane_kernel::controller::{Following, Input, Offer, Receipt, ReceiptOutcome, Served, View};
use biplane_kernel::domain::{Epoch, GroupName, MemberId, Moment};
use biplane_kernel::zone::EpochRecord;

use super::env::Env;
use super::event::{DnsQuery, Event};
use super::gateways::Gateways;
use super::processes::Processes;
use super::sites::travel;
use crate::action::Outsider;
use crate::counts::Class;
use crate::picture::Fate;
use crate::queue::{MS, Micros, SECOND};
use crate::users::epoch;

/// Between two looks of each server at the others, while its node may be behind.
const LOOK: Micros = 250 * MS;
/// Between two rounds of questions.
const ASK: Micros = SECOND;
/// A process that stood still for so long may have missed a switch.
const STOOD_STILL: Micros = 3 * SECOND / 2;

/// One node's DNS server. It ends with the node's process.
#[derive(Debug)]
struct Desk {
    following: Following,
    served: Served,
    /// When its process began.
    born: Micros,
    looked: Micros,
    asked: Option<Micros>,
}

impl Desk {
    fn new(id: MemberId, now: Micros) -> Self {
        let following = Following::new(id);
        Self { following, served: Served::default(), born: now, looked: now, asked: None }
    }
}

/// The nodes' DNS servers.
#[derive(Debug)]
pub(super) struct DnsServers {
    /// By node; `None` while its process is dead.
    desks: Vec<Option<Desk>>,
    /// By server and group.
    late: BTreeMap<(usize, GroupName), Missed>,
    /// Which servers live and can be asked by resolvers, and since when that has been so.
    pub(super) asked: (Vec<Option<Asked>>, Micros),
}

/// A server that resolvers can ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Asked {
    /// When its process began: one that died and came back between two looks is another one.
    born: Micros,
    /// Nothing on the way to it is lost or late.
    pub(super) smooth: bool,
}

/// The epochs that a server does not show yet, each with the time from which it could have known it.
#[derive(Debug, Default)]
struct Missed(BTreeMap<Epoch, Micros>);

impl Missed {
    fn note(&mut self, now: Micros, newest: Epoch, shown: Epoch) {
        self.0.retain(|epoch, _| *epoch > shown);
        self.0.entry(newest).or_insert(now);
    }

    fn since(&self) -> Option<Micros> {
        self.0.values().min().copied()
    }
}

impl DnsServers {
    /// Since when a server could have known a newer epoch of a group than it shows.
    pub(super) fn late_since(&self, server: usize, group: &GroupName) -> Option<Micros> {
        self.late.get(&(server, group.clone()))?.since()
    }

    pub(super) fn new(members: usize) -> Self {
        Self {
            desks: (0..members).map(|_| None).collect(),
            late: BTreeMap::new(),
            asked: (Vec::new(), 0),
        }
    }

    /// Starts a node's server with its process.
    pub(super) fn start(&mut self, place: usize, id: MemberId, now: Micros) {
        self.desks[place] = Some(Desk::new(id, now));
    }

    /// Stops a node's server with its process.
    pub(super) fn stop(&mut self, place: usize) {
        self.desks[place] = None;
    }

    /// What a node's server answers from, if it runs.
    pub(super) fn served(&self, place: usize) -> Option<&Served> {
        self.desks[place].as_ref().map(|desk| &desk.served)
    }

    /// A node shows something new: its server, too, unless it knows better.
    pub(super) fn published(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        place: usize,
        view: &View,
    ) {
        let now = Moment::from_micros(env.now);
        let Some(desk) = &mut self.desks[place] else { return };
        desk.following.shown(now, view);
        self.serve(env, processes, place);
    }

    fn serve(&mut self, env: &mut Env, processes: &Processes, place: usize) {
        let Some(desk) = &mut self.desks[place] else { return };
        let served = desk.following.served();
        if desk.served == served {
            return;
        }
        let own = processes.nodes[place].view.as_ref().map(|view| &view.zones);
        let follows =
            own.is_some_and(|own| served.zones.iter().any(|(of, zone)| own.get(of) != Some(zone)));
        if let Some(desk) = &mut self.desks[place] {
            desk.served = served;
        }
        if follows {
            env.see(Class::FollowedAnswer);
        }
        let shown: BTreeMap<GroupName, Epoch> = env
            .in_force
            .1
            .groups
            .keys()
            .filter_map(|group| Some((group.clone(), self.shown_epoch(place, group)?)))
            .collect();
        let now = env.now;
        env.ask_oracles(|oracle, _| oracle.served(now, place, &shown));
    }

    fn shown_epoch(&self, place: usize, group: &GroupName) -> Option<Epoch> {
        epoch(&self.desks[place].as_ref()?.served, group)
    }

    /// Every server looks at the others, if it is in doubt.
    pub(super) fn look(&mut self, env: &mut Env, processes: &Processes, gateways: &Gateways) {
        env.queue.put(env.now + LOOK, Event::DesksLook);
        for place in 0..processes.nodes.len() {
            if processes.runs_on(place) {
                self.desk_looks(env, processes, gateways, place);
            }
        }
        self.note_reach(env, processes, gateways);
    }

    fn desk_looks(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        gateways: &Gateways,
        place: usize,
    ) {
        let (now, moment) = (env.now, Moment::from_micros(env.now));
        let Some(desk) = &mut self.desks[place] else { return };
        if now - desk.looked > STOOD_STILL {
            desk.following.woke(moment);
        }
        desk.looked = now;
        if !desk.following.doubts() {
            return;
        }
        let others = in_touch(env, processes, place);
        let told: Vec<_> = others
            .iter()
            .filter_map(|other| Some((*other, processes.nodes[*other].view.as_ref()?.names())))
            .collect();
        let relayed: Vec<_> = relays(env, processes, gateways, place)
            .into_iter()
            .filter_map(|which| gateways.all[which].names())
            .collect();
        let Some(desk) = &mut self.desks[place] else { return };
        let followees = desk.following.followees();
        let founders = env.cluster.members.keys();
        for &member in founders.chain(env.book.seats.keys()) {
            let heard = told.iter().find(|(told, _)| *told == env.book.seat_of(member));
            let Some(desk) = &mut self.desks[place] else { return };
            match heard.filter(|_| followees.iter().any(|(known, _)| *known == member)) {
                Some((_, names)) => desk.following.told(member, names),
                None => desk.following.lost(member),
            }
        }
        let Some(desk) = &mut self.desks[place] else { return };
        for names in relayed {
            if desk.following.offered(moment, names.revision) == Offer::Wanted {
                desk.following.relayed(moment, &names);
            }
        }
        if desk.asked.is_none_or(|asked| now >= asked + ASK) {
            desk.asked = Some(now);
            self.ask_serials(env, processes, place);
        }
        self.serve(env, processes, place);
    }

    /// One round: who is reached answers at once.
    fn ask_serials(&mut self, env: &Env, processes: &Processes, place: usize) {
        let Some(desk) = &self.desks[place] else { return };
        let serials: Vec<(String, u32)> = desk
            .following
            .questions()
            .into_iter()
            .filter_map(|question| {
                let other = env.book.seat_of(question.member);
                let asked = processes.runs_on(other) && env.hear_each_other(place, other);
                let served = &self.desks[other].as_ref().filter(|_| asked)?.served;
                let answers = !served.withheld.contains(&question.origin);
                let zone = served.zones.get(&question.origin).filter(|_| answers)?;
                Some((question.origin, zone.serial))
            })
            .collect();
        let now = Moment::from_micros(env.now);
        if let Some(desk) = &mut self.desks[place] {
            desk.following.answered(now, now, serials);
        }
    }

    /// What each server could have known: as the network is, whatever the kernel thinks.
    fn note_reach(&mut self, env: &Env, processes: &Processes, gateways: &Gateways) {
        let groups: Vec<GroupName> = env.in_force.1.groups.keys().cloned().collect();
        for place in 0..processes.nodes.len() {
            let others = in_touch(env, processes, place);
            let relays = relays(env, processes, gateways, place);
            for group in &groups {
                let routed = |node: &usize| {
                    Some(processes.nodes[*node].view.as_ref()?.routes.get(group)?.epoch)
                };
                let newest = others.iter().filter_map(routed).max();
                let relayed = relays
                    .iter()
                    .filter_map(|which| gateways.all[*which].epochs().get(group).copied());
                let newest = newest.max(relayed.max());
                let key = (place, group.clone());
                let shown = self.shown_epoch(place, group).filter(|_| processes.runs_on(place));
                if let Some((newest, shown)) = newest.zip(shown).filter(|(new, old)| new > old) {
                    self.late.entry(key).or_default().note(env.now, newest, shown);
                } else {
                    self.late.remove(&key);
                }
            }
        }
        self.note_asked(env, processes);
    }

    /// Who can be asked, and since when that has been so.
    pub(super) fn note_asked(&mut self, env: &Env, processes: &Processes) {
        let asked: Vec<Option<Asked>> = (0..processes.nodes.len())
            .map(|place| {
                let smooth = !env.ways.is_shut(place, Outsider::Resolvers)
                    && !env.ways.is_rough(place, Outsider::Resolvers);
                let desk = self.desks[place].as_ref();
                let serves = desk.filter(|desk| !desk.served.zones.is_empty());
                let runs_on = processes.runs_on(place);
                serves.filter(|_| runs_on).map(|desk| Asked { born: desk.born, smooth })
            })
            .collect();
        if self.asked.0 != asked {
            self.asked = (asked, env.now);
        }
    }

    /// A DNS question arrives: it is answered from what the node last published, if it lives.
    pub(super) fn answer(&self, env: &mut Env, processes: &Processes, query: DnsQuery) {
        let DnsQuery { from, life, to, effect: id, name } = query;
        let cut = env.network.is_cut(from, to) || env.network.is_cut(to, from);
        let fate = if cut { Fate::Cut } else { Fate::Arrived };
        env.draw(|picture, at| picture.delivered(at, from, to, fate));
        if cut {
            return;
        }
        let node = &processes.nodes[to];
        if node.pause.is_some() && env.streams.planes.chance(500) {
            // DNS threads are paused with their process.
            return;
        }
        let owner = format!("_biplane.{name}");
        let text = self.served(to).and_then(|served| {
            let answered = served.zones.iter().filter(|(of, _)| !served.withheld.contains(*of));
            let set = answered.into_iter().find_map(|(_, zone)| zone.names.get(&owner))?;
            set.txt.first().cloned()
        });
        let absent = !node.lives();
        let Some(delay) = env.network.fate(&mut env.streams.network).first else { return };
        let delay = delay + travel(env, to, from);
        let outcome = text
            .and_then(|text| EpochRecord::from_text(&text))
            .map(ReceiptOutcome::Dns)
            .or_else(|| absent.then_some(ReceiptOutcome::Absent))
            .ok_or_else(|| "refused".to_owned());
        env.draw(|picture, at| {
            picture.message((at, at + delay), (to, from), "dns answer", Fate::Arrived, name);
        });
        let input = Box::new(Input::Receipt(Receipt { id, outcome }));
        env.queue.put(env.now + delay, Event::Local { node: from, life, input });
    }
}

/// The controllers that this one reaches and that are in touch.
fn in_touch(env: &Env, processes: &Processes, place: usize) -> Vec<usize> {
    let shows =
        |other: &usize| processes.nodes[*other].view.as_ref().is_some_and(|view| view.in_quorum);
    (0..processes.seats)
        .filter(|other| *other != place && processes.runs_on(*other) && shows(other))
        .filter(|other| env.hear_each_other(place, *other))
        .collect()
}

/// The gateways that reach this controller and follow one that is in touch.
fn relays(env: &Env, processes: &Processes, gateways: &Gateways, place: usize) -> Vec<usize> {
    let open = |node| !env.ways.is_shut(node, Outsider::Gateway);
    let follows = |which: &usize| {
        let gateway = &gateways.all[*which];
        let followed = gateway.follows;
        let shows = processes.nodes[followed].view.as_ref().is_some_and(|view| view.in_quorum);
        gateway.up && shows && processes.runs_on(followed) && open(followed)
    };
    (0..gateways.all.len()).filter(|which| open(place) && follows(which)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_late_since_the_oldest_route_that_it_still_misses() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let mut missed = Missed::default();
        missed.note(10, epoch(2), epoch(1));
        missed.note(20, epoch(3), epoch(1));
        assert_eq!(missed.since(), Some(10));
        missed.note(30, epoch(3), epoch(2));
        assert_eq!(missed.since(), Some(20));
    }
}
