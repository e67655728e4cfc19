//! Tracks twins: processes that report under a gateway's name in addition to its main process,
//! which is the newest one that still reports.
//!
//! Two processes overlap briefly when one takes over from the other. If they overlap for longer,
//! they are two gateways or drivers, and each has users. Such a twin is remembered until it signs
//! off or an operator removes the name, because its users stay where they are when it falls silent.

use std::time::Duration;

use biplane_model::{GatewayName, GroupName, Incarnation, Moment, reasons};
use serde::{Deserialize, Serialize};

use super::registry::Gateways;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::{CarrierKind, Context, GatewayReport, limits};
use crate::ledger::AlarmKind;

/// A process that reports under the same name as a main process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Twin {
    pub(crate) report: GatewayReport,
    /// When it last reported.
    pub(crate) at: Moment,
    /// When it first reported beside the main process.
    since: Moment,
    /// Whether both have reported for longer than a takeover explains.
    confirmed: bool,
}

/// The twins of one name; at most [`limits::GATEWAY_TWINS`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Twins(Vec<Twin>);

/// Returns how long two processes must both report before they count as two gateways. A driver of
/// a local target locks its data directory, so it never runs beside its successor.
const fn longest_takeover(kind: CarrierKind) -> Duration {
    match kind {
        CarrierKind::LocalTarget => limits::LOCAL_TWIN_OVERLAP,
        CarrierKind::Gateway | CarrierKind::RemoteTarget => limits::TWIN_OVERLAP,
    }
}

impl Twins {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn confirmed(&self) -> impl Iterator<Item = &Twin> {
        self.0.iter().filter(|twin| twin.confirmed)
    }

    pub(crate) fn any_confirmed(&self) -> bool {
        self.confirmed().next().is_some()
    }

    /// Returns the twins that may have users: the confirmed ones, and all that still report.
    pub(crate) fn with_users(&self, now: Moment) -> impl Iterator<Item = &Twin> {
        self.0.iter().filter(move |twin| twin.may_have_users(now))
    }

    /// Records a twin's report. Returns its groups if it differs from the twin's previous report.
    pub(super) fn on_report(&mut self, now: Moment, report: GatewayReport) -> Vec<GroupName> {
        let known = self.take(report.incarnation);
        let differs = known.as_ref().is_some_and(|twin| twin.report.groups != report.groups);
        let changed = report.groups.keys().filter(|_| differs).cloned().collect();
        let (since, confirmed) = known.map_or((now, false), |twin| (twin.since, twin.confirmed));
        self.insert(Twin { report, at: now, since, confirmed });
        changed
    }

    /// Records that `successor` is the main process. If it was a confirmed twin, the previous main
    /// process, which sent `report` at the moment `at`, becomes one instead.
    pub(super) fn swap(&mut self, successor: Incarnation, report: &GatewayReport, at: Moment) {
        if self.take(successor).is_some_and(|twin| twin.confirmed) {
            self.insert(Twin { report: report.clone(), at, since: at, confirmed: true });
        }
    }

    /// Confirms the twins that have overlapped long enough with the main process, which last
    /// reported at `other_at`. Forgets the unconfirmed ones that have fallen silent.
    pub(super) fn review(&mut self, now: Moment, other_at: Moment, kind: CarrierKind) {
        for twin in &mut self.0 {
            twin.confirmed |= twin.at.min(other_at).since(twin.since) >= longest_takeover(kind);
        }
        self.0.retain(|twin| twin.may_have_users(now));
    }

    pub(super) fn take(&mut self, incarnation: Incarnation) -> Option<Twin> {
        let place = self.0.iter().position(|twin| twin.report.incarnation == incarnation)?;
        Some(self.0.remove(place))
    }

    /// Removes and returns the confirmed twin that has reported last.
    pub(super) fn take_latest(&mut self) -> Option<Twin> {
        let latest = self.confirmed().max_by_key(|twin| twin.at)?.report.incarnation;
        self.take(latest)
    }

    /// Adds a twin, unless the limit is reached. The known twins are then enough to raise the
    /// alarm.
    fn insert(&mut self, twin: Twin) {
        if self.0.len() < limits::GATEWAY_TWINS {
            self.0.push(twin);
        }
    }
}

impl Twin {
    fn may_have_users(&self, now: Moment) -> bool {
        self.confirmed || now.since(self.at) < limits::GATEWAY_SILENCE
    }
}

/// Returns whether the log has an alarm about twins of `name` that this controller has no record
/// of, because it has restarted since they last reported.
pub(crate) fn has_forgotten_twin(cx: &Context, gateways: &Gateways, name: &GatewayName) -> bool {
    cx.ledger.alarms_kept().about(AlarmKind::Duplicate, name.as_str()).is_some()
        && !gateways.twins_have_left(name)
        && gateways
            .last_reports()
            .get(name)
            .is_none_or(|last_report| !last_report.twins.any_confirmed())
}

/// Returns whether one of the processes that have used `name` no longer reports.
pub(crate) fn has_silent_twin(cx: &Context, gateways: &Gateways, name: &GatewayName) -> bool {
    let mut twins =
        gateways.last_reports().get(name).into_iter().flat_map(|it| it.twins.confirmed());
    twins.any(|twin| cx.now.since(twin.at) > limits::GATEWAY_LOST)
        || has_forgotten_twin(cx, gateways, name)
}

pub(crate) fn conditions_of_twins(cx: &Context, gateways: &Gateways, all: &mut Conditions) {
    let known =
        gateways.last_reports().iter().filter(|(_, last_report)| last_report.twins.any_confirmed());
    // Cloned controllers raise the same kind of alarm. Its subject contains a space, so it does not
    // parse as a gateway's name.
    let open = cx.ledger.alarms_kept().of_kind(AlarmKind::Duplicate);
    let forgotten = open
        .filter_map(|alarm| GatewayName::new(&alarm.condition.subject).ok())
        .filter(|name| has_forgotten_twin(cx, gateways, name));
    for name in known.map(|(name, _)| name.clone()).chain(forgotten) {
        all.add(AlarmKind::Duplicate, name.as_str(), reasons::gateway_name_shared(&name));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use biplane_model::Epoch;

    use super::*;
    use crate::controller::Action;
    use crate::controller::gateway::silent::refuse_gateway_removal;
    use crate::controller::switchover::followers::followers;
    use crate::controller::tests::fixture::*;
    use crate::ledger::Command;

    const SECOND: Duration = Duration::from_secs(1);

    fn name() -> GatewayName {
        GatewayName::new("lb").unwrap()
    }

    fn old(f: &Fixture) -> Epoch {
        f.cx.ledger.routes()[&shop()].epoch
    }

    /// Delivers a report of one process. Without an epoch, the process signs off.
    fn report(f: &mut Fixture, kind: CarrierKind, process: u64, epoch: Option<Epoch>) {
        let report = GatewayReport {
            gateway: name(),
            incarnation: Incarnation(process),
            groups: epoch.map(|epoch| (shop(), epoch)).into_iter().collect(),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        };
        f.soft.gateways.on_report(&f.cx, &mut f.out, report, kind);
    }

    /// Lets these processes report `epoch` once a second.
    fn run(f: &mut Fixture, kind: CarrierKind, processes: &[u64], epoch: Epoch, seconds: u64) {
        for _ in 0..seconds {
            f.pass(SECOND);
            processes.iter().for_each(|process| report(f, kind, *process, Some(epoch)));
        }
    }

    fn conditions(f: &Fixture) -> Conditions {
        let mut all = Conditions::default();
        conditions_of_twins(&f.cx, &f.soft.gateways, &mut all);
        all
    }

    fn raise(f: &mut Fixture) {
        let raised: Vec<_> = conditions(f).0.into_values().collect();
        assert_eq!(raised.len(), 1);
        f.log(Command::Alarms { raised, cleared: Vec::new() });
    }

    fn follows(f: &Fixture, epoch: Epoch) -> bool {
        let found = followers(&f.cx, &f.soft.gateways, &shop(), epoch, 5 * SECOND);
        assert_eq!(found.showing + found.missing().len(), 1);
        found.showing == 1
    }

    fn may_be_removed(f: &Fixture) -> bool {
        let action = Action::RemoveGateway { name: name(), reason: String::new() };
        refuse_gateway_removal(&f.cx, &f.soft.gateways, f.soft.paths.reports(), &action).is_none()
    }

    #[test]
    fn shared_name_stays_on_old_epoch_while_either_driver_is_stopped() {
        for survivor in [1, 2] {
            let mut f = Fixture::new(shared());
            let (kind, old) = (CarrierKind::LocalTarget, old(&f));
            run(&mut f, kind, &[2, 1], old, 3);
            assert!(follows(&f, old) && !may_be_removed(&f));
            run(&mut f, kind, &[survivor], old.next(), 60);
            assert!(!follows(&f, old.next()) && may_be_removed(&f), "{survivor}");
            assert_eq!(f.soft.gateways.shown()[&name()].0[&shop()], old);
            assert_eq!(conditions(&f).0.len(), 1);
        }
    }

    #[test]
    fn refused_removal_of_shared_name_advises_to_rename() {
        let mut f = Fixture::new(shared());
        let old = old(&f);
        run(&mut f, CarrierKind::LocalTarget, &[2, 1], old, 3);
        let action = Action::RemoveGateway { name: name(), reason: String::new() };
        let refusal =
            refuse_gateway_removal(&f.cx, &f.soft.gateways, f.soft.paths.reports(), &action);
        assert!(refusal.unwrap().next.contains("give each its own `name`"));
    }

    #[test]
    fn alarm_outlasts_restart_of_controller_and_ends_with_removal() {
        let mut f = Fixture::new(shared());
        let (kind, old) = (CarrierKind::LocalTarget, old(&f));
        run(&mut f, kind, &[2, 1], old, 3);
        raise(&mut f);
        f.soft.gateways = Gateways::default();
        run(&mut f, kind, &[2], old, 1);
        assert!(conditions(&f).0.len() == 1 && !follows(&f, old) && may_be_removed(&f));
        let (request, by, reason) = (f.key(), "ann".to_owned(), String::new());
        f.log(Command::RemoveGateway { request, by, name: name(), reason });
        run(&mut f, kind, &[2], old, 1);
        assert!(conditions(&f).0.is_empty() && follows(&f, old));
    }

    #[test]
    fn alarm_ends_when_either_gateway_signs_off() {
        for leaves in [1, 2] {
            let mut f = Fixture::new(shared());
            let (kind, old) = (CarrierKind::Gateway, old(&f));
            run(&mut f, kind, &[2, 1], old, limits::TWIN_OVERLAP.as_secs() + 1);
            raise(&mut f);
            report(&mut f, kind, leaves, None);
            assert!(conditions(&f).0.is_empty() && follows(&f, old), "{leaves}");
        }
    }

    #[test]
    fn takeover_and_failed_takeover_raise_no_alarm() {
        for survivor in [2, 1] {
            let mut f = Fixture::new(shared());
            let (kind, old) = (CarrierKind::Gateway, old(&f));
            run(&mut f, kind, &[2, 1], old, 5);
            run(&mut f, kind, &[survivor], old.next(), 5);
            assert!(conditions(&f).0.is_empty() && follows(&f, old.next()), "{survivor}");
        }
    }

    #[test]
    fn driver_that_restarts_with_earlier_clock_is_no_twin() {
        let mut f = Fixture::new(shared());
        let (kind, old) = (CarrierKind::LocalTarget, old(&f));
        run(&mut f, kind, &[2], old, 2);
        run(&mut f, kind, &[1], old, 10);
        assert!(conditions(&f).0.is_empty());
    }

    #[test]
    fn number_of_twins_is_limited() {
        let mut f = Fixture::new(shared());
        let (processes, old): (Vec<u64>, _) = ((1..100).rev().collect(), old(&f));
        run(&mut f, CarrierKind::LocalTarget, &processes, old, 3);
        assert_eq!(f.soft.gateways.last_reports()[&name()].twins.0.len(), limits::GATEWAY_TWINS);
    }
}
