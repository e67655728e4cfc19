//! Simulates the certificate files of all parties, and the operator who renews them and rotates
//! their CA.
//!
//! A link is cut while one end does not accept the other's certificate. Unlike real connections,
//! simulated ones do not outlast an expiry.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::rotation::Gate;

use super::World;
use super::census::{self, Visit};
use super::cutting::lift;
use super::drawing::draw_truth;
use super::event::Event;
use super::watching::Mark;
use crate::action::{Action, Outsider};
use crate::certificates::{Certificate, CertificateAction, Files, Hosts, Party, Step};
use crate::counts::Class;
use crate::queue::{MS, Micros};

/// Interval at which files and links are checked.
const CERTIFICATE_POLL_INTERVAL: Micros = 250 * MS;
/// A process reloads its files once every this many poll intervals.
const RELOAD: u64 = 4;
/// The id of the cut that represents failed handshakes.
const HANDSHAKES: u64 = u64::MAX;
/// The certificate that all controllers start with.
const FIRST: Certificate = Certificate { signer: 1, until: Micros::MAX };

/// The certificate files of a run. Empty until the first action on certificates.
#[derive(Clone, Debug, Default)]
pub(super) struct Certificates {
    /// The controllers, the observers, one party for all gateways, and one for all agents if there
    /// are any.
    pub(super) parties: Vec<Party>,
    /// The index of the gateways' party.
    pub(super) gateways: usize,
    /// For each controller and observer, the process (`life`) that has loaded its files.
    lives: BTreeMap<usize, u32>,
    /// The last request of the gateways and of the agents at each controller, by node and party.
    pub(super) visits: BTreeMap<(usize, usize), Visit>,
    /// The CA's directory, with the most recently issued certificate. The operator's client uses it
    /// too.
    pub(super) authority: Option<Files>,
    /// The number of completed steps of `rotate-ca`.
    steps: usize,
    /// Whether a handshake failed at the last check.
    failing: bool,
}

impl Certificates {
    fn of(&mut self, hosts: Hosts) -> &mut [Party] {
        let one = match hosts {
            Hosts::Member(party) => party,
            Hosts::Gateways => self.gateways,
            Hosts::Agents => self.gateways + 1,
            Hosts::All => return &mut self.parties,
        };
        self.parties.get_mut(one..=one).unwrap_or_default()
    }
}

/// Returns the party whose files the process at `place` uses. The spare machine, which takes the
/// disk of a replaced controller, has that controller's files.
pub(super) fn party_at(world: &World, place: usize) -> usize {
    let processes = &world.processes;
    let observer = processes.observer_number(place).map(|nth| processes.seats + nth);
    observer.unwrap_or_else(|| processes.nodes[place].seat)
}

/// Returns the process index of a controller's or an observer's party.
pub(super) const fn place_of(world: &World, party: usize) -> usize {
    let processes = &world.processes;
    if party < processes.seats { party } else { party - processes.seats + processes.nodes.len() }
}

fn begin(world: &mut World) -> Files {
    let files = |certificate| Files { bundle: BTreeSet::from([FIRST.signer]), certificate };
    let cluster = &world.env.cluster;
    let controllers = cluster.members.values().map(|controller| &controller.name);
    let names = controllers.chain(cluster.observers.values().map(|observer| &observer.name));
    let agents = (!world.holders.hosts.is_empty()).then_some("the agents");
    let others = ["the gateways"].into_iter().chain(agents).map(|it| (it.to_owned(), files(None)));
    let all = names.map(|name| (name.to_string(), files(Some(FIRST)))).chain(others);
    let party = |(name, on_disk): (String, Files)| Party { name, loaded: on_disk.clone(), on_disk };
    world.certificates.gateways = cluster.members.len() + cluster.observers.len();
    world.certificates.parties = all.map(party).collect();
    for party in 0..world.certificates.gateways {
        let life = world.processes.life_at(place_of(world, party));
        world.certificates.lives.insert(party, life);
    }
    census::note_visits(world);
    world.env.queue.put(world.env.now + CERTIFICATE_POLL_INTERVAL, Event::CertificatesLook);
    files(Some(FIRST))
}

pub(super) fn act_on_certificates(world: &mut World, action: CertificateAction) {
    let mut authority = world.certificates.authority.clone().unwrap_or_else(|| begin(world));
    match action {
        CertificateAction::Rotate => {
            if let Err(why) = rotate(world, &mut authority) {
                world.idle.in_vain.push((Action::Certificates(action), why));
            }
        }
        CertificateAction::Renew(lifetime) => {
            let until = lifetime.map_or(Micros::MAX, |lifetime| world.env.now + lifetime);
            authority.certificate = authority.certificate.map(|it| Certificate { until, ..it });
        }
        CertificateAction::CopyBundle(hosts) => {
            for party in world.certificates.of(hosts) {
                party.on_disk.bundle.clone_from(&authority.bundle);
            }
        }
        CertificateAction::CopyCertificate(hosts) => {
            for party in world.certificates.of(hosts) {
                party.on_disk.certificate = party.on_disk.certificate.and(authority.certificate);
            }
        }
    }
    world.certificates.authority = Some(authority);
    let parties = &world.certificates.parties;
    world.env.ask_oracles(|oracle, _| oracle.trusts(parties));
}

/// Runs the next step of `rotate-ca`, unless the production check finds a lagging party in the
/// controllers' reports.
fn rotate(world: &mut World, authority: &mut Files) -> Result<(), &'static str> {
    let step = Step::ALL[world.certificates.steps % Step::ALL.len()];
    let newest = *authority.bundle.last().expect("a bundle is never empty");
    let gate = match step {
        Step::Prepare => Gate::TrustOnly(census::fingerprints(&authority.bundle)),
        Step::Issue => Gate::Trust(census::fingerprint(newest)),
        Step::Finish => Gate::Present(census::fingerprint(newest)),
    };
    let census = census::take(world, authority).ok_or("no controller answered")?;
    if !gate.stragglers(&census, &[]).is_empty() {
        return Err("a party lagged");
    }
    match step {
        Step::Prepare => authority.bundle.extend([newest + 1]),
        Step::Issue => authority.certificate = Some(Certificate { signer: newest, ..FIRST }),
        Step::Finish => {
            authority.bundle = BTreeSet::from([newest]);
            world.env.see(Class::AuthorityReplaced);
        }
    }
    world.certificates.steps += 1;
    world.env.watch.mark(world.env.now, Mark::Rotated(step));
    Ok(())
}

/// Reloads the certificate files. A new process takes them as they are, and a running one only if
/// it would accept its own certificate.
pub(super) fn look(world: &mut World) {
    let now = world.env.now;
    world.env.queue.put(now + CERTIFICATE_POLL_INTERVAL, Event::CertificatesLook);
    for nth in 0..world.certificates.parties.len() {
        let mut is_new = false;
        let mut is_due = (now / CERTIFICATE_POLL_INTERVAL + nth as u64).is_multiple_of(RELOAD);
        if nth < world.certificates.gateways {
            let place = place_of(world, nth);
            let processes = &world.processes;
            let life = processes.life_at(place);
            let known = world.certificates.lives.insert(nth, life) == Some(life);
            is_new = !known || !processes.lives_at(place);
            is_due &= processes.nodes.get(place).is_none_or(|node| node.pause.is_none());
        }
        let Party { on_disk, loaded, .. } = &mut world.certificates.parties[nth];
        if is_new || (is_due && on_disk.accepts(on_disk, now)) {
            loaded.clone_from(on_disk);
        }
    }
    shake_hands(world);
    census::note_visits(world);
}

/// Cuts the links whose handshake fails, and opens the others. It runs after every action, because
/// `heal` must not open a link with a bad certificate.
pub(super) fn shake_hands(world: &mut World) {
    let Some(authority) = &world.certificates.authority else { return };
    let now = world.env.now;
    let parties = &world.certificates.parties;
    let files = |place: usize| &parties[party_at(world, place)].loaded;
    let places = world.processes.nodes.len() + world.processes.standalone.len();
    let pairs = (0..places).flat_map(|one| (0..places).map(move |other| (one, other)));
    let links: Vec<_> =
        pairs.filter(|(one, other)| !files(*one).accepts(files(*other), now)).collect();
    let holders = parties[world.certificates.gateways..].iter().map(|party| &party.loaded);
    let outsiders = [Outsider::Gateway, Outsider::Agents].into_iter().zip(holders);
    let outsiders: Vec<_> = outsiders.chain([(Outsider::Clients, authority)]).collect();
    let mut ways = Vec::new();
    for node in 0..world.processes.nodes.len() {
        let refusing = outsiders.iter().filter(|(_, theirs)| !theirs.accepts(files(node), now));
        ways.extend(refusing.map(|(outsider, _)| (node, *outsider)));
    }
    let expired =
        (0..places).any(|place| files(place).certificate.is_some_and(|it| it.until <= now));
    let failing = !links.is_empty() || !ways.is_empty();
    if !std::mem::replace(&mut world.certificates.failing, failing) && !failing {
        return;
    }
    let World { env, planes, gateways, .. } = world;
    if expired {
        env.see(Class::CertificateExpired);
    }
    lift(env, planes, gateways, HANDSHAKES);
    for (one, other) in links {
        env.network.cut(one, other, HANDSHAKES);
        env.network.cut(other, one, HANDSHAKES);
    }
    for (node, outsider) in ways {
        env.ways.shut(node, outsider, HANDSHAKES);
    }
    draw_truth(env, planes, gateways, false);
}
