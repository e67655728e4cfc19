//! The alarm for silent gateways. It stays open until the gateway reports again, signs off or is
//! removed by an operator, however long that takes, because users may still be sent through it.

use biplane_model::reasons;

use super::duplicates::has_silent_twin;
use super::registry::Gateways;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::paths::received::PathReports;
use crate::controller::{Action, Context, Refusal, RefusalKind, limits};
use crate::ledger::AlarmKind;

pub(crate) fn conditions_of_silent(cx: &Context, gateways: &Gateways, all: &mut Conditions) {
    let silent = gateways.last_reports().iter().filter(|(_, last_report)| {
        // A gateway that carries no group needs no alarm.
        cx.now.since(last_report.at) > limits::GATEWAY_LOST && !last_report.report.groups.is_empty()
    });
    let mut add = |name: &str| {
        let text = reasons::gateway_unreachable(&name);
        all.add(AlarmKind::GatewayLost, name, text);
    };
    silent.for_each(|(name, _)| add(name.as_str()));
    // This process may have no record of the gateway, after a restart or with a full table. Keep
    // the logged alarm open.
    for alarm in cx.ledger.alarms_kept().of_kind(AlarmKind::GatewayLost) {
        let name = alarm.condition.subject.as_str();
        if !gateways.last_reports().contains_key(name) && !gateways.has_left(name) {
            add(name);
        }
    }
}

/// Returns a refusal if `action` removes a gateway that is unknown, or of which every process is
/// still reporting.
pub(crate) fn refuse_gateway_removal(
    cx: &Context,
    gateways: &Gateways,
    paths: &PathReports,
    action: &Action,
) -> Option<Refusal> {
    let Action::RemoveGateway { name, .. } = action else { return None };
    if has_silent_twin(cx, gateways, name) {
        return None;
    }
    let Some(last_report) = gateways.last_reports().get(name) else {
        let alarm = cx.ledger.alarms_kept().about(AlarmKind::GatewayLost, name.as_str());
        return (alarm.is_none() && paths.last_of(name).is_none()).then(|| Refusal {
            kind: RefusalKind::NotFound,
            why: format!("there is no gateway `{name}`").into(),
            next: "`biplane status` lists the known gateways".to_owned(),
        });
    };
    let wait = limits::GATEWAY_LOST;
    (cx.now.since(last_report.at) <= wait).then(|| Refusal {
        kind: RefusalKind::Conflict,
        why: format!("gateway {name} is still reporting").into(),
        next: if last_report.twins.any_confirmed() {
            format!(
                "several processes have used this name in the last {wait:?}: give each its own \
                 `name`, restart those that you changed, and repeat this command {wait:?} later"
            )
        } else {
            format!("stop it first; you can remove it {wait:?} after its last report")
        },
    })
}
