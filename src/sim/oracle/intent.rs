//! No effect without intent: what a controller does to the outside stands in the log before. It asks about a switchover
//! only while that is being verified, or until those follow who had not by then, and tells people only of what is noted.

use std::collections::BTreeMap;

use biplane_kernel::controller::{Effect, FenceOrder, Size, View};
use biplane_kernel::domain::GroupName;
use biplane_kernel::ledger::Group;
use biplane_kernel::switchover::{Hook, State};

use super::{Book, End, Finding, Oracle};
use crate::queue::Micros;

/// What each node did in its last turn that its view before did not explain: the next one must. Each with the reason.
#[derive(Debug, Default)]
pub(super) struct Intent(BTreeMap<usize, Vec<(Effect, String)>>);

/// Why a view does not explain an effect; nothing when it does.
fn unexplained(view: Option<&View>, effect: &Effect) -> Option<String> {
    let Some(view) = view else { return Some("by a node that has shown nothing".to_owned()) };
    let Some(cluster) = &view.cluster else { return Some("without a configuration".to_owned()) };
    let verifies = |group: &GroupName| {
        let mut all = view.ledger.switchovers().values();
        all.any(|s| s.group == *group && s.state == State::Verifying)
    };
    match effect {
        Effect::AskDns { name, .. } => {
            // Whoever had not followed when a switchover was done is asked until it does.
            let late = |group: &GroupName| {
                let mut all = view.ledger.switchovers().values();
                all.any(|s| s.group == *group && !s.converging.is_empty())
            };
            let mut names = cluster.zones.values().flat_map(|zone| &zone.names);
            let known = names
                .any(|known| known.name == *name && (verifies(&known.group) || late(&known.group)));
            (!known).then(|| format!("no switchover whose group has the name {name} is verified"))
        }
        Effect::KnockFrontDoor { endpoint, .. } => {
            let mut routes = cluster.routes.values();
            let known = routes
                .any(|route| route.front_door.as_ref() == Some(endpoint) && verifies(&route.group));
            (!known).then(|| format!("no switchover with the front door {endpoint} is verified"))
        }
        Effect::Notify { target, id: Some(id), .. } => {
            let alarms = view.ledger.alarms_kept();
            let noted = alarms.notices.iter().any(|notice| notice.id == *id);
            (!noted).then(|| format!("{target} is notified of {id}, which is not in the ledger"))
        }
        Effect::Hook(order) => {
            let Some(id) = order.switchover else { return unasked_lag(view, &order.group) };
            let known = view.ledger.switchovers().get(&id);
            let wanted = known.is_some_and(|s| match order.hook {
                // What has ended, as the log has it, is not run again.
                Hook::Before => {
                    s.state == State::Preparing && !s.handover.hooks.contains_key(&order.hook)
                }
                Hook::Replication => s.state == State::Fencing,
                Hook::After => s.state == State::Done && s.handover.owes_after,
            });
            (!wanted).then(|| format!("{id} is not where its hook `{}` is run", order.hook))
        }
        Effect::Query { .. } => cluster
            .comparison
            .prometheus
            .is_none()
            .then(|| "a query is run without settings".to_owned()),
        Effect::Check(check) => {
            let drills = view.ledger.drills();
            let mut live = drills.live.keys().filter_map(|group| cluster.groups.get(group));
            let rule = |group: &Group| group.abort.as_ref().and_then(|rule| rule.check.clone());
            let known = live.any(|group| rule(group).as_ref() == Some(check));
            (!known).then(|| "a check is run for which there is no drill".to_owned())
        }
        Effect::CutOff { host, orders, .. } => {
            // Of a fence that has ended, or a host that is waited for no more, nothing is left to be seen.
            let asked = |order: &FenceOrder| {
                let Some(tenure) = view.ledger.last_tenure(&order.group) else { return true };
                let stands = tenure.fence_standing().is_some_and(|f| f.index == order.fence);
                let waits = stands && tenure.hosts_waited_for().contains(host);
                !waits || tenure.asked(host).is_some_and(|asked| asked.index > order.fence)
            };
            let unasked = orders.iter().find(|order| !asked(order));
            unasked.map(|order| format!("{host} is cut off for {}, unasked", order.group))
        }
        // A sign of life speaks of no alarm.
        Effect::Notify { id: None, .. } => None,
    }
}

/// Between switchovers a program is run for groups that have one alone.
fn unasked_lag(view: &View, group: &str) -> Option<String> {
    let mut groups = view.cluster.as_ref().into_iter().flat_map(|cluster| &cluster.groups);
    let asked = groups.any(|(name, it)| name.as_str() == group && it.hooks.replication.is_some());
    (!asked).then(|| format!("how far {group} is behind is asked, and nothing says how"))
}

impl Oracle for Intent {
    fn name(&self) -> &'static str {
        "intent"
    }

    fn hears_turns(&self) -> bool {
        true
    }

    fn started(&mut self, _book: &Book, node: usize) -> Finding {
        self.0.remove(&node);
        Ok(())
    }

    fn performed(&mut self, node: usize, view: Option<&View>, effect: &Effect) -> Finding {
        // What it rests on may be shown later in the same turn.
        if let Some(why) = unexplained(view, effect) {
            self.0.entry(node).or_default().push((effect.clone(), why));
        }
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        for (effect, _) in self.0.remove(&node).into_iter().flatten() {
            if let Some(why) = unexplained(Some(view), &effect) {
                return Err(format!("node {}: {effect:?}: {why}", node + 1));
            }
        }
        Ok(())
    }

    fn ended(&mut self, _book: &Book, _end: &End<'_>) -> Finding {
        self.0
            .values()
            .flatten()
            .next()
            .map_or(Ok(()), |(effect, why)| Err(format!("{effect:?}: {why}")))
    }

    /// Its next turn: the one before showed nothing that explains it.
    fn turned(&mut self, node: usize, _sizes: &[Size]) -> Finding {
        match self.0.remove(&node).into_iter().flatten().next() {
            Some((effect, why)) => Err(format!("node {}: {effect:?}: {why}", node + 1)),
            None => Ok(()),
        }
    }
}
