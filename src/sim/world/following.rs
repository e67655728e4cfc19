//! Simulates the nodes' DNS servers, by driving the production `Following` state machine in virtual
//! time. A server whose node may lag takes routes from the other controllers and the gateways that
//! it reaches, and defers to a server with newer data.

use std::collections::BTreeMap;

use biplane_kernel::controller::{
    Following, Input, Offer, Receipt, ReceiptOutcome, ServedZones, View,
};
use biplane_kernel::zone::EpochRecord;
use biplane_model::{Epoch, GroupName, MemberId, Moment};

use super::env::Env;
use super::event::{DnsQuery, Event};
use super::gateways::Gateways;
use super::processes::Processes;
use super::sites::travel;
use crate::action::Outsider;
use crate::counts::Class;
use crate::name_stream::NameStream;
use crate::picture::Fate;
use crate::queue::{MS, Micros, SECOND};
use crate::users::epoch;

/// Interval at which a server polls the others while its node may lag.
const DNS_POLL_INTERVAL: Micros = 250 * MS;
/// Interval between rounds of queries for the other servers' zone serials.
const SERIAL_QUERY_INTERVAL: Micros = SECOND;
/// A process that was stalled for this long may have missed a switchover.
const STOOD_STILL: Micros = 3 * SECOND / 2;

/// One node's DNS server, which ends with the node's process.
#[derive(Clone, Debug)]
struct NodeDnsServer {
    following: Following,
    served: ServedZones,
    /// When its process started.
    born: Micros,
    looked: Micros,
    asked: Option<Micros>,
    /// Its connections to the controllers that it follows.
    streams: BTreeMap<MemberId, NameStream>,
}

impl NodeDnsServer {
    fn new(id: MemberId, now: Micros) -> Self {
        let following = Following::new(id);
        let (served, streams) = (ServedZones::default(), BTreeMap::new());
        Self { following, served, born: now, looked: now, asked: None, streams }
    }
}

/// The DNS servers of all nodes.
#[derive(Clone, Debug)]
pub(super) struct DnsServers {
    /// The server of each node, or `None` while its process is dead.
    servers: Vec<Option<NodeDnsServer>>,
    /// The missed epochs, by server and group.
    late: BTreeMap<(usize, GroupName), Missed>,
    /// The servers that are running and answering, and the time since which that list is unchanged.
    pub(super) asked: (Vec<Option<QueryableServer>>, Micros),
}

/// A running DNS server, as resolvers see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct QueryableServer {
    /// When its process started, which reveals a restart between two polls.
    born: Micros,
    /// Whether the resolvers' link to it is open, without loss or delay.
    pub(super) smooth: bool,
}

/// The epochs that a server does not serve yet, each with the time from which it could have known
/// it.
#[derive(Clone, Debug, Default)]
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
    /// Returns since when a server could have known a newer epoch of a group than it serves.
    pub(super) fn late_since(&self, server: usize, group: &GroupName) -> Option<Micros> {
        self.late.get(&(server, group.clone()))?.since()
    }

    pub(super) fn new(controllers: usize) -> Self {
        Self {
            servers: (0..controllers).map(|_| None).collect(),
            late: BTreeMap::new(),
            asked: (Vec::new(), 0),
        }
    }

    /// Starts a node's server with its process.
    pub(super) fn start(&mut self, place: usize, id: MemberId, now: Micros) {
        self.servers[place] = Some(NodeDnsServer::new(id, now));
    }

    /// Stops a node's server with its process.
    pub(super) fn stop(&mut self, place: usize) {
        self.servers[place] = None;
    }

    /// Returns the data that a node's server answers from, if it is running.
    pub(super) fn served(&self, place: usize) -> Option<&ServedZones> {
        self.servers[place].as_ref().map(|server| &server.served)
    }

    /// Passes a node's newly published state (view) to its server, which serves it unless it has
    /// newer data.
    pub(super) fn published(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        place: usize,
        view: &View,
    ) {
        let now = Moment::from_micros(env.now);
        let Some(server) = &mut self.servers[place] else { return };
        server.following.shown(now, view);
        self.serve(env, processes, place);
    }

    fn serve(&mut self, env: &mut Env, processes: &Processes, place: usize) {
        let Some(server) = &mut self.servers[place] else { return };
        let served = server.following.served();
        if server.served == served {
            return;
        }
        let own = processes.nodes[place].view.as_ref().map(|view| &view.zones);
        let follows =
            own.is_some_and(|own| served.zones.iter().any(|(of, zone)| own.get(of) != Some(zone)));
        if let Some(server) = &mut self.servers[place] {
            server.served = served;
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
        epoch(&self.servers[place].as_ref()?.served, group)
    }

    /// Lets each server whose node may lag poll the others.
    pub(super) fn look(&mut self, env: &mut Env, processes: &Processes, gateways: &Gateways) {
        env.queue.put(env.now + DNS_POLL_INTERVAL, Event::DnsServersPoll);
        for place in 0..processes.nodes.len() {
            if processes.is_running_unpaused(place) {
                self.poll_peers(env, processes, gateways, place);
            }
        }
        self.note_reach(env, processes, gateways);
    }

    fn poll_peers(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        gateways: &Gateways,
        place: usize,
    ) {
        let now = env.now;
        let moment = Moment::from_micros(env.now);
        let Some(server) = &mut self.servers[place] else { return };
        if now - server.looked > STOOD_STILL {
            server.following.woke(moment);
        }
        server.looked = now;
        if !server.following.doubts() {
            return;
        }
        let others = in_touch(env, processes, place);
        let offers: Vec<_> = others
            .iter()
            .filter_map(|other| Some((*other, processes.nodes[*other].view.as_ref()?.names())))
            .collect();
        let relayed: Vec<_> = relays(env, processes, gateways, place)
            .into_iter()
            .filter_map(|which| gateways.all[which].names())
            .collect();
        let Some(server) = &mut self.servers[place] else { return };
        let followees = server.following.followees();
        let founders = env.cluster.members.keys();
        for &controller in founders.chain(env.book.seats.keys()) {
            let answer = offers.iter().find(|(offers, _)| *offers == env.book.seat_of(controller));
            let Some(server) = &mut self.servers[place] else { return };
            match answer.filter(|_| followees.iter().any(|(known, _)| *known == controller)) {
                Some((_, names)) => {
                    let news = server.streams.entry(controller).or_default().next(names.clone());
                    server.following.told(controller, &news);
                }
                None => {
                    server.streams.remove(&controller);
                    server.following.lost(controller);
                }
            }
        }
        let Some(server) = &mut self.servers[place] else { return };
        for names in relayed {
            if server.following.offered(moment, names.revision) == Offer::Wanted {
                server.following.relayed(moment, &names);
            }
        }
        if server.asked.is_none_or(|asked| now >= asked + SERIAL_QUERY_INTERVAL) {
            server.asked = Some(now);
            self.ask_serials(env, processes, place);
        }
        self.serve(env, processes, place);
    }

    /// Runs one round of queries for zone serials. Reachable servers respond at once.
    fn ask_serials(&mut self, env: &Env, processes: &Processes, place: usize) {
        let Some(server) = &self.servers[place] else { return };
        let serials: Vec<(String, u32)> = server
            .following
            .questions()
            .into_iter()
            .filter_map(|round| {
                let other = env.book.seat_of(round.member);
                let asked =
                    processes.is_running_unpaused(other) && env.linked_both_ways(place, other);
                let served = &self.servers[other].as_ref().filter(|_| asked)?.served;
                let answers = !served.withheld.contains(&round.origin);
                let zone = served.zones.get(&round.origin).filter(|_| answers)?;
                Some((round.origin, zone.serial))
            })
            .collect();
        let now = Moment::from_micros(env.now);
        if let Some(server) = &mut self.servers[place] {
            server.following.answered(now, now, serials);
            if !server.following.doubts() {
                server.streams.clear();
            }
        }
    }

    /// Records the epochs that each server could have known, from the true state of the network.
    fn note_reach(&mut self, env: &Env, processes: &Processes, gateways: &Gateways) {
        let groups: Vec<GroupName> = env.in_force.1.groups.keys().cloned().collect();
        // A group that returns to the configuration must not inherit the delay of its former self.
        self.late.retain(|(_, group), _| groups.contains(group));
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
                let shown =
                    self.shown_epoch(place, group).filter(|_| processes.is_running_unpaused(place));
                if let Some((newest, shown)) = newest.zip(shown).filter(|(new, old)| new > old) {
                    self.late.entry(key).or_default().note(env.now, newest, shown);
                } else {
                    self.late.remove(&key);
                }
            }
        }
        self.note_asked(env, processes);
    }

    /// Records which servers resolvers can query, and since when.
    pub(super) fn note_asked(&mut self, env: &Env, processes: &Processes) {
        let asked: Vec<Option<QueryableServer>> = (0..processes.nodes.len())
            .map(|place| {
                let smooth = !env.ways.is_shut(place, Outsider::Resolvers)
                    && !env.ways.is_rough(place, Outsider::Resolvers);
                let server = self.servers[place].as_ref();
                let serves = server.filter(|server| !server.served.zones.is_empty());
                let runs_on = processes.is_running_unpaused(place);
                serves
                    .filter(|_| runs_on)
                    .map(|server| QueryableServer { born: server.born, smooth })
            })
            .collect();
        if self.asked.0 != asked {
            self.asked = (asked, env.now);
        }
    }

    /// Answers a node's DNS query from the data that the target server serves, if it is running.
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

/// Returns the other controllers that this one reaches and that have a quorum.
fn in_touch(env: &Env, processes: &Processes, place: usize) -> Vec<usize> {
    let shows =
        |other: &usize| processes.nodes[*other].view.as_ref().is_some_and(|view| view.in_quorum);
    (0..processes.seats)
        .filter(|other| *other != place && processes.is_running_unpaused(*other) && shows(other))
        .filter(|other| env.linked_both_ways(place, *other))
        .collect()
}

/// Returns the gateways that reach this controller and follow one that has a quorum.
fn relays(env: &Env, processes: &Processes, gateways: &Gateways, place: usize) -> Vec<usize> {
    let open = |node| !env.ways.is_shut(node, Outsider::Gateway);
    let follows = |which: &usize| {
        let gateway = &gateways.all[*which];
        let followed = gateway.follows;
        let shows = processes.nodes[followed].view.as_ref().is_some_and(|view| view.in_quorum);
        gateway.up && shows && processes.is_running_unpaused(followed) && open(followed)
    };
    (0..gateways.all.len()).filter(|which| open(place) && follows(which)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{EXTRA, group};
    use crate::world::{Params, World};

    #[test]
    fn server_is_late_since_its_oldest_missed_epoch() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let mut missed = Missed::default();
        missed.note(10, epoch(2), epoch(1));
        missed.note(20, epoch(3), epoch(1));
        assert_eq!(missed.since(), Some(10));
        missed.note(30, epoch(3), epoch(2));
        assert_eq!(missed.since(), Some(20));
    }

    #[test]
    fn server_is_not_late_for_group_that_has_left_the_configuration() {
        let epoch = |counter| Epoch { generation: 1, counter };
        let removed = group(EXTRA);
        let mut world = World::new(Params::fair(1));
        world.dns.late.entry((2, removed.clone())).or_default().note(0, epoch(2), epoch(1));
        assert_eq!(world.dns.late_since(2, &removed), Some(0));
        world.run_until(DNS_POLL_INTERVAL, |_| {});
        assert_eq!(world.dns.late_since(2, &removed), None);
    }
}
