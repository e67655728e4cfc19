//! The controller's own observer: health checks, reports and health votes (ballots). It compares
//! its results with the ledger, and resends the difference until the ledger has it.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Endpoint, GroupName, MemberId, Moment, PlaneName, ProbeResult, QuestionId, ServiceName,
    SiteName, Timer,
};
use serde::{Deserialize, Serialize};

use super::own_reports::{ObserverView, OwnReports};
use super::seen::seen_of;
use crate::controller::{Context, Output, Sink};
use crate::health::{Changes, ObservedChecks, Prober};
use crate::ledger::{Cluster, Command, Ledger, Member};

/// This controller as an observer: its health checks, and the results that the ledger still lacks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LocalObserver {
    prober: Prober,
    reports: OwnReports,
}

impl LocalObserver {
    pub(crate) fn new(seed: u64) -> Self {
        Self { prober: Prober::new(seed), reports: OwnReports::default() }
    }

    pub(crate) const fn prober(&self) -> &Prober {
        &self.prober
    }

    /// Returns the number of open confirmation rounds.
    pub(crate) fn size(&self) -> usize {
        self.reports.size()
    }

    pub(crate) fn next_wake(&self) -> (Moment, Timer) {
        (self.prober.next_due(), Timer::Probe).min((self.reports.next_due(), Timer::Heartbeat))
    }

    pub(crate) fn hasten(&mut self, now: Moment, services: &BTreeSet<ServiceName>) {
        self.prober.hasten(now, services);
    }

    /// Sets up the checks from the active configuration, after a change or at start-up.
    pub(crate) fn configure(&mut self, cx: &Context) {
        let Some(config) = cx.ledger.config().cloned() else { return };
        let planes: [PlaneName; 2] = [config.planes[0].name.clone(), config.planes[1].name.clone()];
        let address = |controller: &Member| {
            cx.roster().get(controller.id).unwrap_or(controller).member_address.endpoint()
        };
        let mut references = Vec::new();
        if let Some(me) = config.members.get(&cx.me) {
            references = references_of(&config, &me.site, address);
            self.prober.locate_planes(landmarks_of(&config, &me.site, address));
        }
        self.prober.configure(
            cx.now,
            &planes,
            &config.services,
            &references,
            config.timing.reference_interval,
        );
        self.announce();
    }

    /// Queues all observed states for reporting.
    pub(crate) fn announce(&mut self) {
        self.reports.announce(&self.prober);
    }

    pub(crate) fn on_probed(&mut self, cx: &Context, result: ProbeResult) -> Suspects {
        let changes = self.prober.on_result(cx.now, result);
        self.on_changes(&cx.ledger, changes)
    }

    /// Starts the checks that are due.
    pub(crate) fn probe(&mut self, cx: &Context, out: &mut Sink) -> Suspects {
        while let Some(order) = self.prober.poll(cx.now) {
            out.push(Output::Probe(order));
        }
        let changes = self.prober.given_up();
        self.on_changes(&cx.ledger, changes)
    }

    fn on_changes(&mut self, ledger: &Ledger, changes: Changes) -> Suspects {
        self.reports.on_changes(&changes, |service| {
            ledger.groups().get(ledger.group_of(service)?)?.question
        });
        changes.suspects
    }

    /// Handles a new confirmation round (question). Only checks begun after this call count for it.
    pub(crate) fn on_asked(&mut self, cx: &Context, id: QuestionId) {
        let Some(round) = cx.ledger.questions().get(&id) else { return };
        let services = services_of(&cx.ledger, &round.groups);
        self.prober.question(cx.now, &services);
        self.reports.on_asked(cx.now, id);
    }

    pub(crate) fn on_closed(&mut self, id: QuestionId) {
        self.reports.on_closed(id);
    }

    /// Forgets closed rounds after the ledger was replaced by a snapshot, which may have skipped
    /// their closing entries.
    pub(crate) fn forget_closed(&mut self, ledger: &Ledger) {
        let rounds = ledger.questions();
        self.reports.keep_open(|id| rounds.get(&id).is_some_and(|round| round.open));
    }

    /// Called when the ledger has recorded a report of `observer` for `services`.
    pub(crate) fn on_reported(
        &mut self,
        cx: &Context,
        observer: MemberId,
        services: &[ServiceName],
    ) {
        if observer == cx.me {
            let held = cx.ledger.observers().get(&cx.me);
            let eye = observer_view(cx, &self.prober);
            self.reports.on_reported(&eye, held, services);
        }
        self.reports.on_announced(cx.incarnation, cx.ledger.observers().get(&cx.me));
    }

    /// Called when the ledger has recorded a vote for `services` in round `id`.
    pub(crate) fn on_voted(&mut self, cx: &Context, id: QuestionId, services: &[ServiceName]) {
        let Some(round) = cx.ledger.questions().get(&id) else { return };
        let eye = observer_view(cx, &self.prober);
        self.reports.on_voted(&eye, id, round.ballots.get(&cx.me).map(Arc::as_ref), services);
    }

    /// Returns the commands for the reports and votes that the ledger lacks.
    pub(crate) fn pending_commands(&mut self, cx: &Context, apart: bool) -> Vec<Command> {
        self.reports.clear_wake_time();
        // Outside consensus the local ledger does not advance, so comparing with it is pointless.
        if apart {
            return Vec::new();
        }
        let ledger = &cx.ledger;
        let eye = observer_view(cx, &self.prober);
        let vote = |id: QuestionId| {
            let round = ledger.questions().get(&id)?;
            Some(round.ballots.get(&cx.me).map(Arc::as_ref))
        };
        self.reports.commands(&eye, ledger.observers().get(&cx.me), vote)
    }

    /// Returns this observer's recent results for a group's services, as many as fit in one
    /// response.
    pub(crate) fn seen(&self, cx: &Context, group: &GroupName) -> ObservedChecks {
        let config = cx.ledger.config();
        config.map(|config| seen_of(&self.prober, config, group, cx.now)).unwrap_or_default()
    }
}

/// Services whose probes have begun to fail, each with the index of the plane.
pub(crate) type Suspects = Vec<(ServiceName, usize)>;

const fn observer_view<'a>(cx: &Context, prober: &'a Prober) -> ObserverView<'a> {
    ObserverView { me: cx.me, incarnation: cx.incarnation, now: cx.now, prober }
}

/// Returns, for each plane, the controllers and reference targets (addresses at which an observer
/// tests its own network) at its site, for an observer at `site` to check. If the plane's site has
/// none, those of all sites other than `site` are used. Empty for a plane at `site` itself.
pub(crate) fn landmarks_of(
    config: &Cluster,
    site: &SiteName,
    address: impl Fn(&Member) -> Endpoint,
) -> [Vec<Endpoint>; 2] {
    config.planes.each_ref().map(|plane| {
        if plane.site == *site {
            return Vec::new();
        }
        let controllers =
            config.members.values().filter(|controller| controller.site == plane.site);
        let references = config.references.get(&plane.site).into_iter().flatten().cloned();
        let there: Vec<Endpoint> = controllers.map(&address).chain(references).collect();
        if there.is_empty() { references_of(config, site, &address) } else { there }
    })
}

/// Returns the controllers and reference targets outside `site`. An observer that reaches none of
/// them is isolated. `address` gives a controller's endpoint.
pub(crate) fn references_of(
    config: &Cluster,
    site: &SiteName,
    address: impl Fn(&Member) -> Endpoint,
) -> Vec<Endpoint> {
    let controllers =
        config.members.values().filter(|controller| controller.site != *site).map(address);
    let own = mutants::active(Mutant::M74OwnSiteIsOutside);
    let others = config.references.iter().filter(|(at, _)| own || *at != site);
    controllers.chain(others.flat_map(|(_, targets)| targets.iter().cloned())).collect()
}

/// Returns the services of these groups.
pub(crate) fn services_of(ledger: &Ledger, groups: &BTreeSet<GroupName>) -> BTreeSet<ServiceName> {
    let Some(config) = ledger.config() else { return BTreeSet::new() };
    let settings = groups.iter().filter_map(|group| config.groups.get(group));
    settings.flat_map(|group| group.services.iter().cloned()).collect()
}
