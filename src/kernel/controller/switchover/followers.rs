//! Evaluates for a verification which route each gateway reports that it follows.
//!
//! Gateway reports are not fully trusted: a token may be misused, names can be invented, and a
//! process can be faulty. So they may delay `done` for a while and raise alarms, but never roll a
//! switchover back.

use std::time::Duration;

use biplane_model::{Epoch, GatewayName, GroupName, Reason, reasons};

use crate::controller::gateway::duplicates::has_forgotten_twin;
use crate::controller::gateway::registry::{EpochsBehind, Gateways, LastGatewayReport};
use crate::controller::{Context, limits};

/// How gateways follow the route of one switchover.
#[derive(Default)]
pub(crate) struct Followers<'a> {
    /// The number of gateways that report the new epoch.
    pub(crate) showing: usize,
    /// The gateways that recently reported an older epoch, with that epoch.
    pub(crate) behind: Vec<(&'a GatewayName, Epoch)>,
    /// The gateways that last reported an older epoch and have fallen silent. Also those that share
    /// their name with a process whose epoch this controller does not know.
    pub(crate) silent: Vec<&'a GatewayName>,
}

impl Followers<'_> {
    /// Describes the gateways that do not follow: the first few by name, then a count of the rest.
    pub(crate) fn missing(&self) -> Vec<Reason> {
        let names = self.behind.iter().map(|(name, _)| *name).chain(self.silent.iter().copied());
        let mut missing: Vec<Reason> =
            names.take(limits::CONVERGING_NAMED).map(|name| reasons::gateway(&name)).collect();
        let more = (self.behind.len() + self.silent.len()).saturating_sub(missing.len());
        if more > 0 {
            missing.push(reasons::more_gateways(&more));
        }
        missing
    }

    /// Describes how many reporting gateways are behind and which is furthest. Returns `None` if
    /// none is.
    pub(crate) fn worst(&self) -> Option<Reason> {
        let (name, epoch) = self.behind.iter().min_by_key(|(_, epoch)| *epoch)?;
        Some(match self.behind.len() {
            1 => reasons::gateway_on_old_epoch(&name, &epoch),
            count => reasons::gateways_on_old_epochs(&count, &name, &epoch),
        })
    }
}

/// Returns an alarm text if the gateway is still reporting and is behind.
pub(crate) fn gateway_behind_reason(
    cx: &Context,
    name: &GatewayName,
    last_report: &LastGatewayReport,
) -> Option<Reason> {
    let EpochsBehind { groups, worst, follows, current } = last_report.behind.as_ref()?;
    let groups = (*groups != 1).then_some(groups);
    let silent = cx.now.since(last_report.at) > limits::GATEWAY_LOST;
    (!silent).then(|| reasons::gateway_behind(&name, &groups, &worst, &follows, &current))
}

/// Classifies the gateways by whether they follow the group's route at `epoch`. Those that do not
/// carry the group are ignored. If several processes use one name, the one with the oldest epoch
/// counts.
pub(crate) fn followers<'a>(
    cx: &Context,
    gateways: &'a Gateways,
    group: &GroupName,
    epoch: Epoch,
    in_time: Duration,
) -> Followers<'a> {
    let mut followers = Followers::default();
    for (name, last_report) in gateways.last_reports() {
        let twins = last_report.twins.with_users(cx.now).map(|twin| (&twin.report, twin.at));
        let processes = twins.chain([(&last_report.report, last_report.at)]);
        match processes.filter_map(|(report, at)| Some((*report.groups.get(group)?, at))).min() {
            None => {}
            Some(_) if has_forgotten_twin(cx, gateways, name) => followers.silent.push(name),
            Some((shown, _)) if shown >= epoch => followers.showing += 1,
            Some((_, at)) if cx.now.since(at) >= in_time => followers.silent.push(name),
            Some((shown, _)) => followers.behind.push((name, shown)),
        }
    }
    followers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_names_bounded_number_of_gateways_and_counts_rest() {
        let names: Vec<GatewayName> = (0..=limits::CONVERGING_NAMED)
            .map(|number| GatewayName::new(&format!("edge-{number}")).expect("a good name"))
            .collect();
        let missing = |count: usize| {
            let silent = names[..count].iter().collect();
            Followers { silent, ..Default::default() }.missing()
        };
        let named = missing(limits::CONVERGING_NAMED);
        assert_eq!(named.len(), limits::CONVERGING_NAMED);
        assert!(named.iter().all(|name| name.legacy().starts_with("gateway edge-")));
        let beyond = missing(limits::CONVERGING_NAMED + 1);
        assert_eq!(beyond.last().map(|it| it.legacy()).as_deref(), Some("1 more gateways"));
        assert_eq!(beyond.len(), limits::CONVERGING_NAMED + 1);
    }
}
