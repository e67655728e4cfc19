//! Handles gateways that follow a newer route than the cluster's. This happens when data
//! directories are restored from copies and the log loses routes that were already published. A
//! gateway refuses older routes, so its users may reach a different plane than all others.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{Epoch, GatewayName, GroupName, reasons};

use super::registry::{EpochsAhead, Gateways};
use crate::controller::alarm::conditions::Conditions;
use crate::controller::{Sink, limits};
use crate::ledger::{AlarmKind, Command, Ledger};

/// Returns the gateways that are still ahead, by name, each with the cluster's own epoch.
fn all_newer<'a>(
    ledger: &Ledger,
    gateways: &'a Gateways,
) -> impl Iterator<Item = (&'a GatewayName, &'a EpochsAhead, Epoch)> {
    gateways.last_reports().iter().filter_map(|(name, last_report)| {
        let newer = last_report.newer.as_ref()?;
        let route = ledger.routes().get(&newer.group)?;
        (newer.follows > route.epoch).then_some((name, newer, route.epoch))
    })
}

pub(crate) fn conditions_of_newer(ledger: &Ledger, gateways: &Gateways, all: &mut Conditions) {
    for (name, newer, own) in all_newer(ledger, gateways) {
        let EpochsAhead { groups, group, follows } = newer;
        let more = (*groups != 1).then(|| groups - 1);
        let next = match ledger.may_outrank(group, *follows) {
            Ok(()) => reasons::epoch_will_be_raised(&group, &name),
            Err(why) => reasons::epoch_not_raised(&why, &group, &name, &follows),
        };
        let text = reasons::gateway_ahead(&name, &follows, &group, &more, &own, &next);
        all.add(AlarmKind::Ahead, name.as_str(), text).group = Some(group.clone());
    }
}

/// Proposes to raise route epochs above those that gateways follow, once such a gateway has been
/// ahead long enough to raise an alarm.
pub(crate) fn outrank_newer(
    ledger: &Ledger,
    out: &mut Sink,
    gateways: &Gateways,
    raised: &BTreeSet<String>,
) {
    let has_alarm = |name: &GatewayName| {
        let open = ledger.alarms_kept().about(AlarmKind::Ahead, name.as_str());
        open.is_some() || raised.contains(name.as_str())
    };
    let has_alarm = gateways
        .last_reports()
        .iter()
        .filter(|(name, last_report)| last_report.newer.is_some() && has_alarm(name));
    let routes = ledger.routes();
    let mut highest = BTreeMap::<&GroupName, Epoch>::new();
    for (group, follows) in has_alarm.flat_map(|(_, last_report)| &last_report.report.groups) {
        if routes.get(group).is_some_and(|route| *follows > route.epoch) {
            let known = highest.entry(group).or_insert(*follows);
            *known = (*known).max(*follows);
        }
    }
    let may = |(group, above): &(&GroupName, Epoch)| ledger.may_outrank(group, *above).is_ok();
    for (group, above) in highest.into_iter().filter(may).take(limits::BATCH) {
        out.propose(Command::Outrank { group: group.clone(), above });
    }
}
