//! The true state of the world beside the newest ledger, which some oracles review at intervals, and
//! what they read from a group's records without the kernel's help.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::{Evidence, Ledger};
use biplane_kernel::switchover::{Kind, Step, Switchover};
use biplane_model::{GroupName, LedgerTime, Origin, ServiceName, reasons};

use crate::database::Database;
use crate::gateway::Gateway;
use crate::plane::Planes;
use crate::queue::Micros;
use crate::writers::Writers;

/// The world at one true time.
#[derive(Debug)]
pub struct Review<'a> {
    pub(crate) at: Micros,
    /// The newest state that any controller has published.
    pub(crate) ledger: &'a Ledger,
    pub(crate) planes: &'a Planes,
    pub(crate) gateways: &'a [Gateway],
    pub(crate) writers: &'a Writers,
    pub(crate) database: Option<&'a Database>,
    /// The longest round trip between two sites.
    pub(crate) round_trip: Micros,
}

/// Round trips between sites that a move may take: its checks, votes and log entries.
const ROUND_TRIPS: u32 = 20;

/// Returns the time in which the controllers confirm a change of health: a confirmation round that
/// was open already, the pause after it, and a new one.
pub(crate) fn time_to_decide(ledger: &Ledger, round_trip: Micros) -> Duration {
    let window = ledger.config().map(|it| it.timing.question_window).unwrap_or_default();
    2 * window + Duration::from_secs(2) + Duration::from_micros(round_trip) * ROUND_TRIPS
}

/// Returns the time from a fault until a group has moved. An exclusive group also waits for leases,
/// for its database's standby and that one's promise, and for the start of its service.
pub(crate) fn time_to_move(ledger: &Ledger, group: &GroupName, round_trip: Micros) -> Duration {
    let lease = ledger.tenure(group).map(|it| it.wait() + Duration::from_secs(2));
    let database = ledger.database(group).map(|(it, _)| it.within + lease.unwrap_or_default());
    time_to_decide(ledger, round_trip) + lease.unwrap_or_default() + database.unwrap_or_default()
}

/// Returns a group's switchovers, the newest first.
pub(crate) fn switchovers_of<'a>(
    ledger: &'a Ledger,
    group: &'a GroupName,
) -> impl Iterator<Item = &'a Switchover> {
    ledger.switchovers().values().rev().map(AsRef::as_ref).filter(move |it| it.group == *group)
}

/// Returns when a switchover last took this step.
pub(crate) fn time_of(switchover: &Switchover, step: Step) -> Option<LedgerTime> {
    switchover.steps.iter().rfind(|it| it.step == step).map(|it| it.at)
}

/// Returns whether a switchover belongs to the drill of a group or of a site. The cause of an
/// operator's own switchover is plain text.
pub(crate) fn is_practice(ledger: &Ledger, switchover: &Switchover) -> bool {
    if let Some(origin) = switchover.origin {
        return origin.is_drill() || switchover.drill.is_some();
    }
    let is_in_site_drill = ledger.site_drills().values().any(|drill| {
        drill.id.index <= switchover.id.index
            && drill.ended.is_none_or(|end| time_of(switchover, Step::Decided) <= Some(end.at))
            && switchover.by == drill.by.as_str()
    });
    let evacuation = switchover.evacuation.and_then(|id| ledger.evacuations().get(&id));
    switchover.drill.is_some()
        || (is_in_site_drill
            && evacuation.is_none_or(|it| it.drill.is_some())
            && switchover.kind == Kind::Planned
            && switchover.cause.kind().is_some())
}

/// Returns whether a switchover leaves a plane for its users' errors.
pub(crate) fn is_for_errors(switchover: &Switchover) -> bool {
    switchover.cause.kind() == reasons::users_fail(&"", &"", &"").kind()
}

/// Returns whether a switchover brings a group back after an evacuation.
pub(crate) fn is_way_back(switchover: &Switchover) -> bool {
    switchover.cause.kind() == reasons::evacuation_returns(&"").kind()
}

/// Returns whether a switchover has moved users, and was neither rolled back nor a drill's.
pub(crate) fn is_move(ledger: &Ledger, switchover: &Switchover) -> bool {
    let last = |step: Step| switchover.steps.iter().rposition(|it| it.step == step);
    last(Step::Routed) > last(Step::Undoing)
        && !is_practice(ledger, switchover)
        && switchover.origin != Some(Origin::FailedTarget)
}

/// The times at which the verdict on a service became `down`, by service and plane.
#[derive(Clone, Debug, Default)]
pub(super) struct Failures(BTreeMap<(ServiceName, usize), FailuresOfService>);

#[derive(Clone, Debug, Default)]
struct FailuresOfService {
    verdict: Option<Verdict>,
    all: Vec<LedgerTime>,
    /// Those that surely count for the flap limit: the service was up, and its plane not excluded.
    sure: Vec<LedgerTime>,
}

impl Failures {
    /// Records the changes from the ledger `before` to the next one that is published.
    pub(super) fn note(&mut self, before: &Ledger, ledger: &Ledger) {
        let Some(config) = ledger.config() else { return };
        if config.groups.values().all(|it| it.policy.flap_limit.is_none()) {
            return;
        }
        let is_excluded = !before.drained().is_empty() || !ledger.drained().is_empty();
        for service in config.services.keys() {
            for plane in 0..2 {
                let known = self.0.entry((service.clone(), plane)).or_default();
                let verdict = ledger.verdict(service, plane, Evidence::Reports);
                let was = known.verdict.replace(verdict);
                if verdict == Verdict::Down && was != Some(Verdict::Down) {
                    known.all.push(ledger.time());
                    let is_sure = was == Some(Verdict::Up) && !is_excluded;
                    known.sure.extend(is_sure.then(|| before.time()));
                }
                if before.config_version() != ledger.config_version() {
                    known.sure.clear();
                }
            }
        }
    }

    pub(super) fn may_flap(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        plane: usize,
        now: LedgerTime,
    ) -> bool {
        self.reach_limit(ledger, (group, plane), now, |it| &it.all)
    }

    pub(super) fn surely_flaps(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        plane: usize,
        now: LedgerTime,
    ) -> bool {
        // The failures of a plane that is scaled down do not count.
        let settings = ledger.config().and_then(|it| it.groups.get(group));
        settings.is_some_and(|it| it.hooks.wake.is_none())
            && self.reach_limit(ledger, (group, plane), now, |it| &it.sure)
    }

    fn reach_limit(
        &self,
        ledger: &Ledger,
        (group, plane): (&GroupName, usize),
        now: LedgerTime,
        times: fn(&FailuresOfService) -> &[LedgerTime],
    ) -> bool {
        let Some(settings) = ledger.config().and_then(|it| it.groups.get(group)) else {
            return false;
        };
        let Some(limit) = settings.policy.flap_limit else { return false };
        let is_critical =
            |it: &&ServiceName| ledger.config().is_some_and(|config| config.services[*it].critical);
        settings
            .services
            .iter()
            .filter(is_critical)
            .filter_map(|it| self.0.get(&(it.clone(), plane)))
            .any(|known| {
                let recent = times(known).iter().filter(|at| **at + limit.window > now);
                recent.count() as u64 >= limit.downs.into()
            })
    }
}

/// Returns whether a switchover has stopped the service or changed the route.
pub(crate) fn has_interrupted(switchover: &Switchover) -> bool {
    [Step::Fencing, Step::Routed].into_iter().any(|step| time_of(switchover, step).is_some())
}
