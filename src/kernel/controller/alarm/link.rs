//! Builds the link from a notification to its page in the console.

use biplane_model::SwitchoverId;

use crate::controller::Context;
use crate::ledger::{Alarm, AlarmKind, Condition, Ledger, Member, Notify, Phase};

/// Returns the URL of an alarm's page on the controller that is most likely to be reachable.
pub(super) fn link(cx: &Context, receiver: &Notify, alarm: &Alarm, phase: Phase) -> Option<String> {
    let console = receiver.console_at(controller(cx, &alarm.condition)?)?;
    Some(format!("{console}/#/{}", page(&cx.ledger, alarm, phase)))
}

/// Picks the controller to link to. Prefers a healthy one, then one outside the failed site, then
/// the sender.
fn controller<'a>(cx: &'a Context, condition: &Condition) -> Option<&'a Member> {
    let ledger = &cx.ledger;
    let config = cx.ledger.config()?;
    let site_of_plane = condition.plane.as_ref().and_then(|plane| config.plane_site(plane));
    let failed_site = site_of_plane.or_else(|| ledger.site_behind(condition));
    config.serving().min_by_key(|controller| {
        let state = ledger.observers().get(&controller.id);
        let is_lost = state.is_none_or(|state| state.lost || state.isolated);
        let apart = ledger.alarms_kept().about(AlarmKind::MemberApart, controller.name.as_str());
        let other = controller.id != cx.me;
        (other && (is_lost || apart.is_some()), Some(&controller.site) == failed_site, other)
    })
}

fn page(ledger: &Ledger, alarm: &Alarm, phase: Phase) -> String {
    let Condition { kind, group, subject, .. } = &alarm.condition;
    let Some(group) = group else {
        return match kind {
            AlarmKind::Failover => "history",
            AlarmKind::SiteLost if phase == Phase::Cleared => "history",
            AlarmKind::MemberLost
            | AlarmKind::MemberIsolated
            | AlarmKind::MemberApart
            | AlarmKind::Clock
            | AlarmKind::GatewayLost
            | AlarmKind::GatewayBehind
            | AlarmKind::GatewayFull
            | AlarmKind::Upgrade => "cluster",
            AlarmKind::Logins => "audit",
            // The console's start page lists every open alarm and approval request.
            _ => "",
        }
        .to_owned();
    };
    let record = match kind {
        AlarmKind::Failover => {
            let mut since =
                ledger.switchovers().range(SwitchoverId { index: alarm.id.index, nth: 0 }..);
            since.find(|(_, it)| it.group == *group).map(|(id, _)| format!("switchover/{id}"))
        }
        AlarmKind::Ask | AlarmKind::Held
            if phase == Phase::Cleared && subject == group.as_str() =>
        {
            let id = ledger.newest_outage_of(group, alarm.id.index);
            let found = id.and_then(|id| ledger.find_outage(id));
            // An outage that ended before the alarm was raised is a different incident.
            let current = found.filter(|it| it.end.is_none_or(|end| end.when.wall >= alarm.at));
            current.map(|it| format!("outage/{}", it.id))
        }
        AlarmKind::DnsBehind => Some("cluster".to_owned()),
        AlarmKind::Drill => Some("practice".to_owned()),
        _ => None,
    };
    record.unwrap_or_else(|| format!("group/{group}"))
}
