//! Gateways, as those who follow routes: what each says that it follows, and what that means for a verification.
//!
//! A gateway's word is an outsider's: its token may be misused, names can be made up, a process can be broken. So it may
//! hold up `done` for a while and raise alarms, and it never moves users back.

use std::time::Duration;

use crate::controller::gateway::registry::{Behind, GatewayHeard, Gateways};
use crate::controller::{Context, limits};
use crate::domain::{Epoch, GatewayName, GroupName, Reason, reasons};

/// How gateways follow the route of one switchover.
#[derive(Default)]
pub(crate) struct Followers<'a> {
    /// How many show the new epoch.
    pub(crate) showing: usize,
    /// Who shows an older one and was heard in time: the name, and what it shows.
    pub(crate) behind: Vec<(&'a GatewayName, Epoch)>,
    /// Who shows an older one and has fallen silent.
    pub(crate) silent: Vec<&'a GatewayName>,
}

impl Followers<'_> {
    /// Who does not follow, in words, the first so many by name.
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

    /// How many are heard and behind, and who is furthest; empty when nobody is.
    pub(crate) fn worst(&self) -> Option<Reason> {
        let (name, epoch) = self.behind.iter().min_by_key(|(_, epoch)| *epoch)?;
        Some(match self.behind.len() {
            1 => reasons::gateway_on_old_epoch(&name, &epoch),
            count => reasons::gateways_on_old_epochs(&count, &name, &epoch),
        })
    }
}

/// That a gateway is heard and is behind, in words.
pub(crate) fn behind_in_words(
    cx: &Context,
    name: &GatewayName,
    heard: &GatewayHeard,
) -> Option<Reason> {
    let Behind { groups, worst, follows, current } = heard.behind.as_ref()?;
    let groups = (*groups != 1).then_some(groups);
    let silent = cx.now.since(heard.at) > limits::GATEWAY_LOST;
    (!silent).then(|| reasons::gateway_behind(&name, &groups, &worst, &follows, &current))
}

/// How gateways follow a group's route of this epoch; who carries nothing of the group is not asked.
pub(crate) fn followers<'a>(
    cx: &Context,
    gateways: &'a Gateways,
    group: &GroupName,
    epoch: Epoch,
    in_time: Duration,
) -> Followers<'a> {
    let mut followers = Followers::default();
    for (name, heard) in gateways.heard() {
        match heard.report.groups.get(group) {
            None => {}
            Some(shown) if *shown >= epoch => followers.showing += 1,
            Some(_) if cx.now.since(heard.at) >= in_time => followers.silent.push(name),
            Some(shown) => followers.behind.push((name, *shown)),
        }
    }
    followers
}
