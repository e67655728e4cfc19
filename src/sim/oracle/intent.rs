//! Oracle for external effects: the log must justify each effect of a controller before it happens.
//! For example, a controller queries DNS for a switchover only during verification or while some
//! server still has the old route, and sends only notifications that are in the ledger.
//!
//! In a turn, a kernel handles one input.

use std::collections::BTreeMap;

use biplane_kernel::controller::{Effect, FenceOrder, Size, View};
use biplane_kernel::ledger::Group;
use biplane_kernel::switchover::{Hook, State};
use biplane_model::GroupName;

use super::{Book, End, Finding, Oracle};
use crate::queue::Micros;

/// For each node, the effects of its last turn that its previous view did not justify, each with
/// the reason. Its next view must justify them.
#[derive(Clone, Debug, Default)]
pub(super) struct Intent(BTreeMap<usize, Vec<(Effect, String)>>);

/// Returns why the view does not justify the effect, or `None` if it does.
fn unexplained(view: Option<&View>, effect: &Effect) -> Option<String> {
    let Some(view) = view else { return Some("by a node that has shown nothing".to_owned()) };
    let Some(cluster) = &view.cluster else { return Some("without a configuration".to_owned()) };
    let verifies = |group: &GroupName| {
        let mut all = view.ledger.switchovers().values();
        all.any(|s| s.group == *group && s.state == State::Verifying)
    };
    match effect {
        Effect::AskDns { name, .. } => {
            // A DNS server that still had the old route when the switchover finished is polled
            // until it has the new one.
            let late = |group: &GroupName| {
                let mut all = view.ledger.switchovers().values();
                all.any(|s| s.group == *group && !s.converging.is_empty())
            };
            let mut names = cluster.zones.values().flat_map(|zone| &zone.names);
            let known = names
                .any(|known| known.name == *name && (verifies(&known.group) || late(&known.group)));
            (!known)
                .then(|| format!("no switchover whose group has the name {name} is being verified"))
        }
        Effect::KnockFrontDoor { endpoint, .. } => {
            let mut routes = cluster.routes.values();
            let known = routes
                .any(|route| route.front_door.as_ref() == Some(endpoint) && verifies(&route.group));
            (!known)
                .then(|| format!("no switchover with the front door {endpoint} is being verified"))
        }
        Effect::Notify { target, id: Some(id), .. } => {
            let alarms = view.ledger.alarms_kept();
            let noted = alarms.notices.iter().any(|notice| notice.id == *id);
            (!noted).then(|| format!("{target} is notified of {id}, which is not in the ledger"))
        }
        Effect::Hook(order) if order.hook == Hook::Wake => {
            let waking = GroupName::new(&order.group).ok().and_then(|it| view.ledger.waking(&it));
            let wanted =
                waking.is_some_and(|it| it.plane.as_str() == order.to && it.hook.is_none());
            (!wanted).then(|| format!("no waking of {} waits for its hook", order.to))
        }
        Effect::Hook(order) if order.hook == Hook::Journey => {
            let is_running = view
                .ledger
                .drills()
                .running()
                .any(|it| Some(it.id) == order.drill && it.journey.is_some());
            (!is_running).then(|| "a journey is made for which there is no drill".to_owned())
        }
        Effect::Hook(order) => {
            let Some(id) = order.switchover else { return unasked_lag(view, &order.group) };
            let known = view.ledger.switchovers().get(&id);
            let wanted = known.is_some_and(|s| match order.hook {
                // A hook whose result is in the log must not run again.
                Hook::Before => {
                    s.state == State::Preparing && !s.handover.hooks.contains_key(&order.hook)
                }
                Hook::Replication => s.state == State::Fencing,
                Hook::After => s.state == State::Done && s.handover.owes_after,
                Hook::Undo => s.state.ended() && s.handover.owes_undo,
                Hook::Wake | Hook::Journey => false,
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
            // If the fence has ended or no longer waits for this host, the ledger has nothing left
            // to check against.
            let asked = |order: &FenceOrder| {
                let Some(lease) = view.ledger.last_tenure(&order.group) else { return true };
                let stands = lease.fence_standing().is_some_and(|f| f.index == order.fence);
                let waits = stands && lease.hosts_waited_for().contains(host);
                !waits || lease.asked(host).is_some_and(|asked| asked.index > order.fence)
            };
            let unasked = orders.iter().find(|order| !asked(order));
            unasked.map(|order| format!("{host} is cut off for {}, unasked", order.group))
        }
        // A heartbeat alert refers to no alarm.
        Effect::Notify { id: None, .. } => None,
    }
}

/// Returns an error text if the `replication` hook runs outside a switchover for a group that has
/// no such hook.
fn unasked_lag(view: &View, group: &str) -> Option<String> {
    let mut groups = view.cluster.as_ref().into_iter().flat_map(|cluster| &cluster.groups);
    let asked = groups.any(|(name, it)| name.as_str() == group && it.hooks.replication.is_some());
    (!asked).then(|| {
        format!(
            "the replication lag of {group} was queried, but the group has no `replication` hook"
        )
    })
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
        // The view that justifies the effect may be published later in the same turn.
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

    /// Fails if the node's previous turn published no view that justifies its effects.
    fn turned(&mut self, node: usize, _sizes: &[Size]) -> Finding {
        match self.0.remove(&node).into_iter().flatten().next() {
            Some((effect, why)) => Err(format!("node {}: {effect:?}: {why}", node + 1)),
            None => Ok(()),
        }
    }
}
