//! Builds what controllers report about certificates: their own files, those that their peers
//! present, and those in the last request of each gateway and agent. This is all that `rotate-ca`,
//! the command that replaces the CA, knows.

use std::collections::BTreeSet;

use biplane_kernel::rotation::{Census, Party, PartyKind};
use biplane_model::Fingerprint;

use super::World;
use super::certificates::place_of;
use crate::action::Outsider;
use crate::certificates::Files;
use crate::holders::AGENTS;
use crate::queue::{MS, Micros};

/// The last request of a gateway or agent, which a controller remembers until it restarts.
#[derive(Clone, Debug)]
pub(super) struct Visit {
    life: u32,
    at: Micros,
    files: Files,
}

pub(super) fn fingerprint(authority: u32) -> Fingerprint {
    format!("{authority:016x}").try_into().expect("16 hex digits")
}

pub(super) fn fingerprints(bundle: &BTreeSet<u32>) -> Vec<Fingerprint> {
    bundle.iter().copied().map(fingerprint).collect()
}

/// Records at each controller the gateways and agents that follow it.
pub(super) fn note_visits(world: &mut World) {
    let at = world.env.now;
    let gateways = world.certificates.gateways;
    let carriers = world.gateways.all.iter().filter(|gateway| gateway.up);
    let carriers = carriers.map(|gateway| (gateway.follows, gateways, Outsider::Gateway));
    let agents = world.holders.hosts.iter().take(AGENTS);
    let agents = agents.filter(|host| host.is_awake() && host.cut_until <= at);
    let agents = agents.map(|host| (host.follows, gateways + 1, Outsider::Agents));
    for (node, party, way) in carriers.chain(agents) {
        if world.processes.is_running_unpaused(node) && !world.env.ways.is_shut(node, way) {
            let life = world.processes.life_at(node);
            let files = world.certificates.parties[party].loaded.clone();
            world.certificates.visits.insert((node, party), Visit { life, at, files });
        }
    }
}

/// Queries each controller as a client with these files. Returns `None` if none responds.
pub(super) fn take(world: &World, client: &Files) -> Option<Census> {
    let certificates = &world.certificates;
    let now = world.env.now;
    let answers = |node: &usize| {
        world.processes.is_running_unpaused(*node)
            && !world.env.ways.is_shut(*node, Outsider::Clients)
            && client.accepts(&certificates.parties[*node].loaded, now)
    };
    let mut census = None;
    for node in (0..world.processes.seats).filter(answers) {
        for party in 0..certificates.parties.len() {
            census.get_or_insert_with(Census::default).add(report(world, node, party));
        }
    }
    census
}

/// Returns the report of the controller at `node` about a party: a controller, an observer, the
/// gateways or the agents.
fn report(world: &World, node: usize, party: usize) -> Party {
    let certificates = &world.certificates;
    let processes = &world.processes;
    let kind = match party.checked_sub(certificates.gateways) {
        None if party < processes.seats => PartyKind::Controller,
        None => PartyKind::Observer,
        Some(0) => PartyKind::Gateway,
        Some(_) => PartyKind::Agent,
    };
    let last_contact = if party < certificates.gateways {
        let place = place_of(world, party);
        let connected = processes.lives_at(place) && !world.env.network.is_cut(place, node);
        connected.then(|| (0, &certificates.parties[party].loaded))
    } else {
        let visit = certificates.visits.get(&(node, party));
        let visit = visit.filter(|visit| visit.life == processes.life_at(node));
        visit.map(|visit| ((world.env.now - visit.at) / MS, &visit.files))
    };
    let unknown = Party::unheard(kind, &certificates.parties[party].name);
    let Some((age_ms, files)) = last_contact else { return unknown };
    Party {
        age_ms: Some(age_ms),
        trusts: Some(fingerprints(&files.bundle)),
        signer: files.certificate.map(|certificate| fingerprint(certificate.signer)),
        ..unknown
    }
}
