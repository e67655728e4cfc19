//! The pages of a driver's admin port.

use std::sync::Arc;

use biplane_gateway::Page;
use biplane_io::telemetry::Metrics;
use biplane_kernel::driver::{State, Status};

use crate::config::DriverSettings;
use serde_json::{Map, json};
use tokio::sync::watch;

/// The data behind the admin pages.
pub(super) struct Pages {
    pub(super) settings: Arc<DriverSettings>,
    /// The status of each target, in the order of `settings.targets`.
    pub(super) statuses: Vec<watch::Receiver<Status>>,
    pub(super) metrics: Metrics,
}

impl Pages {
    pub(super) fn page(&self, path: &str) -> Page {
        match path {
            "/healthz" => Page::Text("ok\n".to_owned()),
            "/readyz" => self.ready(),
            "/targets" => self.targets(),
            "/metrics" => Page::Text(self.metrics.render()),
            _ => Page::NotFound("not found; there are /healthz, /readyz, /targets and /metrics\n"),
        }
    }

    fn ready(&self) -> Page {
        let all = self.settings.targets.iter().zip(&self.statuses);
        let others = all.filter(|(_, status)| status.borrow().state != State::InSync);
        let names: Vec<&str> = others.map(|(target, _)| target.name.as_str()).collect();
        if names.is_empty() {
            return Page::Text("ok\n".to_owned());
        }
        Page::Unavailable(format!("not in sync: {}\n", names.join(", ")))
    }

    fn targets(&self) -> Page {
        let mut targets = Map::new();
        for (target, status) in self.settings.targets.iter().zip(&self.statuses) {
            let Status { wanted, state, confirmed } = status.borrow().clone();
            let error = state.fault();
            let state = match state {
                State::NoRoute | State::RouteMissing(_) => "no-route",
                State::Converging => "converging",
                State::InSync => "in-sync",
                State::Partial(_) => "partial",
                State::CutOff => "cut-off",
                State::Contested => "contested",
                State::Ahead(_) => "ahead",
                State::Failed(failure) => failure.word(),
            };
            let shown = json!({
                "route": target.route,
                "group": wanted.as_ref().map(|wanted| &wanted.group),
                "plane": wanted.as_ref().map(|wanted| &wanted.plane),
                "epoch": wanted.as_ref().map(|wanted| wanted.epoch),
                "confirmed": confirmed,
                "state": state,
                "error": error,
            });
            targets.insert(target.name.clone(), shown);
        }
        Page::Json(json!({ "driver": self.settings.name, "targets": targets }).to_string())
    }
}
