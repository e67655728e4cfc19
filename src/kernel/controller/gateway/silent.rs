//! Gateways that fell silent. That stands until one is heard again, has said farewell, or a person has removed it: whoever sent users
//! through it wants to know, however long it takes.

use super::registry::Gateways;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::paths::received::PathReports;
use crate::controller::{Action, Context, Refusal, RefusalKind, limits};
use crate::domain::reasons;
use crate::ledger::AlarmKind;

pub(crate) fn conditions_of_silent(cx: &Context, gateways: &Gateways, all: &mut Conditions) {
    let silent = gateways.heard().iter().filter(|(_, heard)| {
        // One that carries nothing is missed by nobody.
        cx.now.since(heard.at) > limits::GATEWAY_LOST && !heard.report.groups.is_empty()
    });
    let mut add = |name: &str| {
        let text = reasons::gateway_unreachable(&name);
        all.add(AlarmKind::GatewayLost, name, text);
    };
    silent.for_each(|(name, _)| add(name.as_str()));
    // A process that was started since, or had no room for it, has never heard it: the log remembers.
    for alarm in cx.ledger.alarms_kept().of_kind(AlarmKind::GatewayLost) {
        let name = alarm.condition.subject.as_str();
        if !gateways.heard().contains_key(name) && !gateways.has_left(name) {
            add(name);
        }
    }
}

/// Why a gateway is not removed: it lives, or nobody has heard of it.
pub(crate) fn gateway_lives(
    cx: &Context,
    gateways: &Gateways,
    paths: &PathReports,
    action: &Action,
) -> Option<Refusal> {
    let Action::RemoveGateway { name, .. } = action else { return None };
    let Some(heard) = gateways.heard().get(name) else {
        let alarm = cx.ledger.alarms_kept().about(AlarmKind::GatewayLost, name.as_str());
        return (alarm.is_none() && paths.last_of(name).is_none()).then(|| Refusal {
            kind: RefusalKind::NotFound,
            why: format!("there is no gateway `{name}`").into(),
            next: "`biplane status` lists the known gateways".to_owned(),
        });
    };
    (cx.now.since(heard.at) <= limits::GATEWAY_LOST).then(|| Refusal {
        kind: RefusalKind::Conflict,
        why: format!("gateway {name} is still reporting").into(),
        next: format!(
            "stop it first; you can remove it {:?} after its last report",
            limits::GATEWAY_LOST
        ),
    })
}
