//! The alarm `gateway-behind` for a gateway or a driver's target that would not follow the next
//! switchover, whatever epoch it reports now.

use biplane_model::reasons;

use super::carriers::label;
use super::received::PathReports;
use crate::controller::Context;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::gateway::registry::Gateways;
use crate::ledger::AlarmKind;

pub(crate) fn conditions_of_not_following(
    cx: &Context,
    reports: &PathReports,
    gateways: &Gateways,
    all: &mut Conditions,
) {
    let Some(config) = cx.ledger.config() else {
        return;
    };
    for report in reports.carriers(cx.now) {
        let name = &report.gateway;
        let missing = report.routes.keys().find(|route| !config.routes.contains_key(*route));
        // A target that follows a newer epoch than the cluster's has an alarm of its own.
        let is_ahead = gateways
            .last_reports()
            .get(name)
            .is_some_and(|last_report| last_report.newer.is_some());
        let text = match (missing, report.target_fault()) {
            (Some(route), _) => reasons::carrier_without_route(&label(report.kind, name), route),
            (None, Some(why)) if !is_ahead => reasons::driver_target_failing(name, why),
            _ => continue,
        };
        all.add(AlarmKind::GatewayBehind, name.as_str(), text);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use biplane_model::{GatewayName, Incarnation, ServiceName};

    use super::super::report::{CarrierKind, CarrierReport, RoutePaths};
    use super::*;
    use crate::controller::tests::fixture::*;

    fn alarms_after(f: &mut Fixture, route: Option<&str>, fault: Option<&str>) -> Vec<String> {
        f.pass(MS);
        let name = GatewayName::new("edge-dns").unwrap();
        let route = route.map(|name| (ServiceName::new(name).unwrap(), RoutePaths::default()));
        let report = CarrierReport {
            sequence: f.cx.now.as_micros(),
            routes: BTreeMap::from_iter(route),
            fault: fault.map(str::to_owned),
            ..CarrierReport::new(name, Incarnation(1), CarrierKind::RemoteTarget)
        };
        f.soft.paths.on_carrier(&f.cx, &mut f.out, report);
        let mut all = Conditions::default();
        conditions_of_not_following(&f.cx, f.soft.paths.reports(), &f.soft.gateways, &mut all);
        all.0.into_values().map(|condition| condition.text.to_string()).collect()
    }

    #[test]
    fn missing_route_or_fault_is_an_alarm_until_it_is_corrected() {
        let mut f = Fixture::new(shared());
        assert!(alarms_after(&mut f, Some("wbe"), None)[0].contains("route `wbe`"));
        assert!(alarms_after(&mut f, None, Some("access denied"))[0].contains("access denied"));
        assert!(alarms_after(&mut f, None, None).is_empty());
    }
}
