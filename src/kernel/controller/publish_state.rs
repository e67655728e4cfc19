//! Tracks the published DNS zones and the changes that require rendering them again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{GroupName, Moment};
use serde::{Deserialize, Serialize};

use crate::ledger::Ledger;
use crate::zone::{Zone, render, render_changed};

/// The last published zones and quorum status, and the changes since then.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Publishing {
    all_zones: bool,
    routed: BTreeSet<GroupName>,
    zones: Arc<BTreeMap<String, Arc<Zone>>>,
    in_quorum: bool,
    /// The time since which this node has been without a quorum, if `in_quorum` is false.
    cut_off_since: Moment,
}

impl Publishing {
    /// Returns the state of a process that starts at `now`, without a quorum.
    pub(crate) fn since(now: Moment) -> Self {
        Self { cut_off_since: now, ..Self::default() }
    }

    pub(crate) const fn in_quorum(&self) -> bool {
        self.in_quorum
    }

    /// Returns when this node last lost contact with a quorum, or its start time if it never has.
    pub(crate) const fn cut_off_since(&self) -> Moment {
        self.cut_off_since
    }

    pub(crate) const fn set_in_quorum(&mut self, in_quorum: bool, now: Moment) {
        if self.in_quorum && !in_quorum {
            self.cut_off_since = now;
        }
        self.in_quorum = in_quorum;
    }

    pub(crate) fn zones(&self) -> Arc<BTreeMap<String, Arc<Zone>>> {
        Arc::clone(&self.zones)
    }

    pub(crate) fn on_routed(&mut self, group: &GroupName) {
        self.routed.insert(group.clone());
    }

    pub(crate) const fn on_configured(&mut self) {
        self.all_zones = true;
    }

    pub(crate) fn render_zones(&mut self, ledger: &Ledger) {
        let Some(config) = ledger.config().cloned() else { return };
        let routed = std::mem::take(&mut self.routed);
        let all = std::mem::take(&mut self.all_zones);
        if routed.is_empty() && !all {
            return;
        }
        let routes = Arc::clone(ledger.routes());
        let mut zones = BTreeMap::new();
        for (origin, settings) in &config.zones {
            let serial = ledger.serials().get(origin).copied().unwrap_or(1);
            let before = self.zones.get(origin).filter(|_| !all);
            let mut zone = match before {
                Some(zone) if zone.serial == serial => {
                    zones.insert(origin.clone(), Arc::clone(zone));
                    continue;
                }
                Some(zone) => {
                    render_changed(zone, settings, serial, &routed, |group| routes.get(group))
                }
                None => render(settings, serial, |group| routes.get(group)),
            };
            for name in settings.names.iter().filter(|name| name.all_gateways) {
                zone.put_gateways(name, &ledger.working_gateways(&name.group));
            }
            zones.insert(origin.clone(), Arc::new(zone));
        }
        self.zones = Arc::new(zones);
    }
}
