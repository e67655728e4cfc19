//! Oracle for verification. When a switchover is marked as verified:
//!
//! - At least half of the controllers that serve DNS have reached its epoch or a later one, either in
//!   their published routes or in their DNS answers.
//! - Each public endpoint (front door) of the group has passed a check since the route changed.
//! - If the gateways reach all controllers, at least one of them follows the epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Command;
use biplane_kernel::switchover::{Event, Intervention, State, Switchover};
use biplane_model::{Endpoint, Epoch, GatewayName, GroupName, Route, SwitchoverId};

use super::{Book, Committed, Finding, Oracle};
use crate::gateway::Gateway;
use crate::queue::{Micros, SECOND};
use crate::troubles::Trouble;

/// When nodes and gateways first followed each epoch.
#[derive(Clone, Debug, Default)]
pub(super) struct Verified {
    /// When each node first published each epoch or served it by DNS, in ascending order.
    shown: BTreeMap<(GroupName, usize), Vec<(Epoch, Micros)>>,
    /// The routes that each node published last.
    routes: BTreeMap<usize, Arc<BTreeMap<GroupName, Route>>>,
    /// When a leader first logged each switchover as verified. A switchover is removed from this
    /// map once a node publishes it as done.
    written: BTreeMap<SwitchoverId, Micros>,
    seen: BTreeSet<SwitchoverId>,
    /// When each switchover's route change was first logged.
    routed: BTreeMap<SwitchoverId, Micros>,
    /// The times at which a check of each public endpoint passed.
    opened: BTreeMap<Endpoint, Vec<Micros>>,
    /// When each gateway first followed each epoch, in ascending order.
    followed: BTreeMap<(GroupName, GatewayName), Vec<(Epoch, Micros)>>,
}

/// Time within which controllers learn of a connected gateway and the epochs that it follows.
const GATEWAY_KNOWN_WITHIN: Micros = 5 * SECOND;

impl Verified {
    fn judge(&self, book: &Book, s: &Switchover, written: Micros) -> Finding {
        let Some(epoch) = s.epoch else { return Err(format!("{} is done without a route", s.id)) };
        let Some(cluster) = book.settings.at(s.id.index) else { return Ok(()) };
        let serve = cluster.members.values().filter(|controller| controller.dns_address.is_some());
        let serve: Vec<usize> = serve.map(|controller| book.seat_of(controller.id)).collect();
        let showed = |node: &&usize| {
            let shown = self.shown.get(&(s.group.clone(), **node));
            let mut shown = shown.into_iter().flatten();
            shown.any(|(shown, at)| *shown >= epoch && *at <= written)
        };
        let shown = serve.iter().filter(showed).count();
        let of = serve.len();
        if 2 * shown < of {
            let what = format!("{shown} of {of} DNS servers had shown epoch {epoch}");
            return Err(format!("{} is done, and {what}", s.id));
        }
        let doors = cluster.routes.values().filter(|route| route.group == s.group);
        if let Some(public_endpoint) =
            doors.filter_map(|route| route.front_door.as_ref()).find(|public_endpoint| {
                !self.was_open(public_endpoint, (self.routed.get(&s.id).copied(), written))
            })
        {
            return Err(format!(
                "{} is done, but no check of the public endpoint {public_endpoint} had passed",
                s.id
            ));
        }
        // A fencing device may have ended a gateway, which no action announces.
        let lately = written.saturating_sub(GATEWAY_KNOWN_WITHIN);
        if !book.troubles.any_since(lately, |it| it == Trouble::GatewayDown)
            && book.heard_since.is_some_and(|since| since + GATEWAY_KNOWN_WITHIN < written)
            && !self.is_followed(&s.group, epoch, written)
        {
            return Err(format!("{} is done, and no gateway followed epoch {epoch}", s.id));
        }
        Ok(())
    }

    fn was_open(
        &self,
        public_endpoint: &Endpoint,
        (routed, written): (Option<Micros>, Micros),
    ) -> bool {
        let Some(routed) = routed else { return true };
        let mut opened = self.opened.get(public_endpoint).into_iter().flatten();
        opened.any(|at| (routed..=written).contains(at))
    }

    /// Returns whether a gateway followed the epoch by time `by`, or none had followed the group
    /// long enough for the controllers to know of it.
    fn is_followed(&self, group: &GroupName, epoch: Epoch, by: Micros) -> bool {
        let of_group = self.followed.iter().filter(|((of, _), _)| of == group);
        let known = of_group
            .filter(|(_, all)| all.first().is_some_and(|(_, at)| at + GATEWAY_KNOWN_WITHIN < by));
        let mut known = known.peekable();
        known.peek().is_none()
            || known.any(|(_, all)| all.iter().any(|(it, at)| *it >= epoch && *at <= by))
    }
}

impl Verified {
    fn show(&mut self, at: Micros, node: usize, group: &GroupName, epoch: Epoch) {
        let shown = self.shown.entry((group.clone(), node)).or_default();
        if shown.last().is_none_or(|(last, _)| *last < epoch) {
            shown.push((epoch, at));
        }
    }
}

impl Oracle for Verified {
    fn name(&self) -> &'static str {
        "verified"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Advance { switchover, event: Event::Verified, .. }
                    if self.seen.insert(*switchover) =>
                {
                    self.written.insert(*switchover, entry.born);
                }
                Command::Advance { switchover, event: Event::Route, .. } => {
                    self.routed.entry(*switchover).or_insert(entry.born);
                }
                // Skipping the wait for the target also changes the route.
                Command::Intervene(it) if it.what == Intervention::Skip => {
                    self.routed.entry(it.switchover).or_insert(entry.born);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn opened(&mut self, at: Micros, public_endpoint: &Endpoint) -> Finding {
        self.opened.entry(public_endpoint.clone()).or_default().push(at);
        Ok(())
    }

    fn gateway(&mut self, at: Micros, gateway: &Gateway) -> Finding {
        for (group, epoch) in gateway.epochs() {
            let key = (group.clone(), gateway.name().clone());
            let followed = self.followed.entry(key).or_default();
            if followed.last().is_none_or(|(last, _)| last < epoch) {
                followed.push((*epoch, at));
            }
        }
        Ok(())
    }

    fn served(&mut self, at: Micros, node: usize, shown: &BTreeMap<GroupName, Epoch>) -> Finding {
        shown.iter().for_each(|(group, epoch)| self.show(at, node, group, *epoch));
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, node: usize, view: &View) -> Finding {
        if self.routes.get(&node).is_none_or(|routes| !Arc::ptr_eq(routes, &view.routes)) {
            for (group, route) in view.routes.iter() {
                self.show(at, node, group, route.epoch);
            }
            self.routes.insert(node, Arc::clone(&view.routes));
        }
        let done = |id: &SwitchoverId| {
            let switchover = view.ledger.switchovers().get(id);
            switchover.filter(|switchover| switchover.state == State::Done)
        };
        let waiting: Vec<_> = self.written.iter().map(|(id, written)| (*id, *written)).collect();
        for (id, written) in waiting {
            let Some(switchover) = done(&id) else { continue };
            self.judge(book, switchover, written)?;
            self.written.remove(&id);
        }
        Ok(())
    }
}
