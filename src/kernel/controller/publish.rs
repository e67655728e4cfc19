//! Publishes the `View`, a snapshot of the controller's state that DNS, gateways and the API read.
//! The replicated state in it is committed and durable.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{Collect as _, SwitchoverId};

use super::member::identity::identity_warnings;
use super::member::participation::{BEHIND, SLOW_DISK};
use super::member::raising::{outdated_peer, unfinished_older_upgrade};
use super::member::slowness;
use super::view::distance;
use super::{Controller, Output, ReadDetails, View, limits};

impl Controller {
    pub(super) fn publish(&mut self) {
        let in_quorum = !self.participation.stands_apart()
            && !self.participation.waits_for_disk(&self.cx)
            && (self.leader.leads() || !self.participation.is_behind(&self.cx))
            && self.consensus.quorum_recently_active();
        let was_in_quorum = self.publishing.in_quorum();
        if !self.out.take_view_changed() && in_quorum == was_in_quorum {
            return;
        }
        self.publishing.set_in_quorum(in_quorum, self.cx.now);
        if in_quorum && !was_in_quorum {
            self.soft.file.compare(&self.cx, &mut self.out, in_quorum);
        }
        self.publishing.render_zones(&self.cx.ledger);
        self.soft.cards.cache_shown(&self.cx);
        self.soft.gateways.cache_shown();
        let view = self.make_view(None);
        self.out.push(Output::Publish(Arc::new(view)));
    }

    /// Builds the current view. With `details`, the view also includes this node's latest check
    /// results.
    pub(super) fn make_view(&self, details: Option<Arc<ReadDetails>>) -> View {
        let mut warnings = Vec::new();
        if self.soft.file.differs() {
            let name =
                self.cx.file.members.get(&self.cx.me).map(|controller| controller.name.to_string());
            warnings.push(format!(
                "the cluster file of controller {} differs from the active configuration {}, and is ignored: `biplane \
                 config show > FILE` writes the active one; or `config diff FILE` shows the differences, and `config apply \
                 FILE` activates the file",
                name.unwrap_or_else(|| self.cx.me.to_string()),
                self.cx.ledger.config_version()
            ));
        }
        let twins = self.soft.gateways.last_reports().iter().filter(|(_, last_report)| {
            last_report.twin_at.is_some_and(|at| self.cx.now.since(at) < limits::GATEWAY_SILENCE)
                || last_report.twins.any_confirmed()
        });
        warnings.extend(twins.map(|(name, _)| {
            format!("two processes use the gateway name `{name}`: give each its own name")
        }));
        // Timers that are too short can prevent the first election, so this does not wait for a
        // configuration in the log.
        let config = self.cx.ledger.config().unwrap_or(&self.cx.file);
        let round_trips = distance::between_sites(config, self.cx.distances.table());
        warnings.extend(distance::short_timers(config, &round_trips));
        warnings.extend(self.soft.unmade.warnings(&self.cx, &self.soft.local));
        warnings.extend(self.soft.peers.outdated().map(|id| outdated_peer(&self.cx, id)));
        warnings.extend(unfinished_older_upgrade(&self.cx, self.consensus.leader()));
        warnings.extend(slowness::warnings(&self.cx, &self.soft.peers));
        warnings.extend(identity_warnings(&self.cx, self.soft.paths.reports()));
        if let Some(why) = self.participation.why_apart() {
            warnings.push(format!("{why}; it shows what it last knew"));
        } else if self.participation.waits_for_disk(&self.cx) {
            warnings.push(SLOW_DISK.to_owned());
        } else if !self.leader.leads() && self.participation.is_behind(&self.cx) {
            warnings.push(BEHIND.to_owned());
        }
        View {
            member: self.cx.me,
            applied: self.cx.ledger.index(),
            term: self.consensus.term(),
            leader: self.consensus.leader(),
            in_quorum: self.publishing.in_quorum(),
            cut_off_since: self.publishing.cut_off_since(),
            heard: self.soft.peers.last_contact().clone(),
            started: self.cx.started,
            made: self.cx.now,
            wall: self.cx.wall_now(),
            cards: self.soft.cards.shown(&self.cx),
            round_trips,
            cluster: self.cx.ledger.config().cloned(),
            routes: Arc::clone(self.cx.ledger.routes()),
            zones: self.publishing.zones(),
            ledger: Arc::new(self.cx.ledger.clone()),
            gateways: self.soft.gateways.shown(),
            paths: Arc::clone(self.soft.paths.reports()),
            wiring: self.soft.paths.wiring(&self.cx.ledger),
            holders: Arc::clone(self.soft.holders.contacts()),
            details,
            seen: BTreeMap::new(),
            apart: self
                .soft
                .peers
                .apart()
                .iter()
                .copied()
                .chain(self.participation.stands_apart().then_some(self.cx.me))
                .collect_set(),
            applied_by: self.soft.peers.applied().clone(),
            warnings,
            awaited: self.soft.awaited.shown(),
            learned: Arc::clone(self.soft.comparing.learned()),
            upgrade: self.soft.raising.shown(
                &self.cx,
                &self.soft.peers,
                self.soft.agreement.ruleset(),
            ),
        }
    }

    /// Publishes a route before it is committed. This is a deliberate bug for mutation testing (M29
    /// in `docs/mutants.md`).
    pub(super) fn publish_uncommitted(&mut self, id: SwitchoverId) {
        let Some(switchover) = self.cx.ledger.switchovers().get(&id).cloned() else { return };
        let mut view = self.make_view(None);
        let mut routes = view.routes.as_ref().clone();
        if let Some(route) = routes.get_mut(&switchover.group) {
            route.plane = switchover.to.clone();
            route.epoch = route.epoch.next();
        }
        view.routes = Arc::new(routes);
        self.out.push(Output::Publish(Arc::new(view)));
    }

    pub(super) fn view_with_probes(&self) -> View {
        let prober = self.soft.local.prober().clone();
        let so_far = self.soft.shifting.counted_so_far(&self.cx.ledger);
        self.make_view(Some(Arc::new(ReadDetails { prober, so_far })))
    }
}
