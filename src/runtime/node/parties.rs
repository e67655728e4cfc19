//! Tracks the certificates and tokens of all parties that this controller knows, including itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_api::Visit;
use biplane_io::transport::ConnectedPeers;
use biplane_kernel::controller::{Login, View};
use biplane_kernel::lease::RegistrationState;
use biplane_kernel::ledger::Ledger;
use biplane_kernel::rotation::{Party, PartyKind};
use biplane_model::{CERTIFICATE_DAYS, MemberId, PersonId, WallTime, whole_ms};
use biplane_net::identity::{Current, Tokens};

use crate::certificates::Certificates;
use crate::clock::Clock;
use crate::limits::PROCESS_SILENCE;
use crate::node::parts::NodeParts;
use crate::node::visitors::Visitors;

/// Longest time before a token expires at which its alarm begins, in milliseconds.
const NOTICE_MS: u64 = CERTIFICATE_DAYS.unsigned_abs() * 86_400_000;

/// The sources of information about certificates and tokens: the controller's own files, its peer
/// links and its API.
#[derive(Debug)]
pub struct Parties {
    certificates: Certificates,
    peers: ConnectedPeers,
    /// The tokens from the local token file.
    tokens: Current<Arc<Tokens>>,
    visitors: Visitors,
}

impl Parties {
    pub(crate) fn new(parts: &NodeParts, peers: ConnectedPeers) -> Self {
        let certificates = parts.certificates.clone();
        let tokens = parts.secrets.tokens.clone();
        Self { certificates, peers, tokens, visitors: Visitors::default() }
    }

    pub(crate) fn visited(&self, visit: Visit) {
        self.visitors.note(Clock.now(), visit);
    }

    /// Returns every party that is registered with the cluster or has contacted this controller
    /// recently.
    pub(crate) fn list(&self, view: &View) -> Vec<Party> {
        let mut all = BTreeMap::new();
        for party in registered(view) {
            all.insert((party.kind, party.name.clone()), party);
        }
        for (age, visit) in self.visits(view) {
            let expires = self.expiry(&visit, &view.ledger);
            let key = (visit.party.kind, visit.party.name.clone());
            if key.0 == PartyKind::Client || age <= PROCESS_SILENCE || all.contains_key(&key) {
                let age_ms = Some(whole_ms(age));
                all.insert(key, Party { age_ms, expires, ..visit.party });
            }
        }
        let controllers = view.cluster.iter().flat_map(|cluster| {
            cluster.all_observers().map(|(id, name, _)| {
                let votes = cluster.members.contains_key(&id);
                let kind = if votes { PartyKind::Controller } else { PartyKind::Observer };
                self.member(id, view.member, Party::unheard(kind, name.as_str()))
            })
        });
        controllers.chain(all.into_values()).collect()
    }

    fn member(&self, id: MemberId, me: MemberId, party: Party) -> Party {
        let own = self.certificates.own.get();
        if id == me {
            let trusts = Some(own.trust().fingerprints());
            let fault = self.certificates.fault.get();
            let signer = own.signer();
            let expires = own.until();
            return Party { age_ms: Some(0), trusts, signer, expires, fault, ..party };
        }
        let Some(shown) = self.peers.shown_by(id) else { return party };
        Party {
            age_ms: Some(0),
            trusts: shown.trusts.clone(),
            signer: own.trust().signer(&shown.chain),
            expires: own.trust().expiries(&shown.chain).iter().map(|it| it.until).min(),
            ..party
        }
    }

    /// Returns recent API logins with their age. It omits revoked names, and current or retired
    /// controllers, which log in as `member-NAME` to follow routes.
    fn visits(&self, view: &View) -> Vec<(Duration, Visit)> {
        let current = view.cluster.iter().flat_map(|cluster| cluster.members.values());
        let retired = view.ledger.members().retired.values().map(|retired| retired.name.as_str());
        let controllers: BTreeSet<&str> =
            current.map(|controller| controller.name.as_str()).chain(retired).collect();
        let mut visits = self.visitors.recent(Clock.now());
        visits.retain(|(_, Visit { login, .. })| {
            let controller = login.as_str().strip_prefix("member-");
            let token = view.ledger.tokens().get(login);
            // A person can log in again after a revocation.
            let is_person = PersonId::in_name(login.as_str()).is_some();
            controller.is_none_or(|name| !controllers.contains(name))
                && (is_person || token.is_none_or(|token| token.revoked.is_none()))
        });
        visits
    }

    fn expiry(&self, visit: &Visit, ledger: &Ledger) -> Option<WallTime> {
        if visit.party.signer.is_some() {
            return visit.party.expires;
        }
        let stored = ledger.tokens().get(&visit.login);
        stored.map_or_else(|| self.tokens.get().expires(&visit.login), |token| token.expires)
    }

    /// Returns the gateways and agents that have recently reported outdated controller addresses in
    /// their configuration files.
    pub(crate) fn with_outdated_files(&self) -> BTreeSet<String> {
        let visits = self.visitors.recent(Clock.now()).into_iter();
        let outdated =
            visits.filter(|(age, visit)| visit.outdated == Some(true) && *age <= PROCESS_SILENCE);
        outdated.map(|(_, Visit { party, .. })| format!("{} {}", party.kind, party.name)).collect()
    }

    /// Returns the last login of each party, for expiry alarms.
    pub(crate) fn logins(&self, view: &View) -> Vec<Login> {
        let login = |(_, visit): (Duration, Visit)| {
            let expiry = self.expiry(&visit, &view.ledger).and_then(|until| {
                let of_token = || {
                    let notice = notice_ms(&visit, until, &view.ledger)?;
                    Some(WallTime(until.0.saturating_sub(notice)))
                };
                Some((visit.alarm_from.or_else(of_token)?, until))
            });
            let Visit { party: Party { kind, name, signer, .. }, login, .. } = visit;
            Login {
                party: format!("{kind} {name}"),
                name: login,
                certificate: signer.is_some(),
                expiry,
            }
        };
        self.visits(view).into_iter().map(login).collect()
    }
}

/// Returns how long before `until` the alarm begins, or `None` for a client's stored token, which
/// has its own alarm.
fn notice_ms(visit: &Visit, until: WallTime, ledger: &Ledger) -> Option<u64> {
    let stored = ledger.tokens().get(&visit.login).filter(|_| visit.party.signer.is_none());
    let Some(token) = stored else { return Some(NOTICE_MS) };
    let life = until.0.saturating_sub(token.made.at.0);
    let notice = if life > 2 * NOTICE_MS { NOTICE_MS } else { life / 2 };
    (visit.party.kind != PartyKind::Client).then_some(notice)
}

/// Returns the gateways and agents that are registered with the cluster.
fn registered(view: &View) -> impl Iterator<Item = Party> + '_ {
    let gateways =
        view.gateways.keys().map(|name| Party::unheard(PartyKind::Gateway, name.as_str()));
    let seats = view.ledger.tenures().values().flat_map(|lease| lease.seats());
    let agents =
        seats.filter(|(_, seat)| !seat.gateway && seat.standing == RegistrationState::Live {});
    gateways
        .chain(agents.map(|(seat, _)| Party::unheard(PartyKind::Agent, seat.holder.name.as_str())))
}
