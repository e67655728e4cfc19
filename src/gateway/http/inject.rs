//! Fails or delays requests for a drill. No server gets a request that was failed here.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::{InjectedFault, PlaneName, RouteEntry};
use hyper::header::HeaderName;
use tokio::time::timeout;

use super::attempt::Exchange;
use super::failure::Failure;
use crate::shared::RoutesFrom;

/// The response header that names the drill whose fault a request has met.
pub(super) const DRILL: HeaderName = HeaderName::from_static("biplane-drill");

impl Exchange<'_> {
    /// Returns whether a drill has delayed the request.
    pub(super) fn is_delayed(&self) -> bool {
        let delays = self.entry.fault.as_ref().is_some_and(|fault| fault.delay_ms.is_some());
        delays && self.request.drill.get().is_some()
    }

    /// Applies a drill's fault to an attempt on `plane`, if the attempt is among those affected.
    pub(super) async fn inject(
        &self,
        fault: &InjectedFault,
        plane: &PlaneName,
    ) -> Result<(), Failure> {
        let Self { session, backend, request, .. } = *self;
        let (shared, route) = (session.shared(), &backend.route);
        // Only a controller can notice the fault or abort the drill.
        let is_alone = matches!(shared.source(), RoutesFrom::Lost(_) | RoutesFrom::Disk(_));
        let left = route.fault.left(fault.drill, (shared.clock)());
        let Some(left) = left.filter(|_| fault.plane == *plane && !is_alone) else { return Ok(()) };
        if !backend.faulted.picks(fault.percent) {
            return Ok(());
        }
        request.drill.get_or_init(|| fault.drill);
        request.record.iter().for_each(|record| record.set_drill(fault.drill));
        let kind = if fault.delay_ms.is_some() { "delay" } else { "error" };
        let (name, label) = (route.name.to_string(), plane.to_string());
        metrics::counter!("biplane_gateway_drill_faults_total", "route" => name, "plane" => label, "fault" => kind)
            .increment(1);
        if let Some(delay) = fault.delay_ms {
            let time_limit = backend.settings.response_timeout;
            let delay = Duration::from_millis(delay).min(left).min(time_limit);
            let mut entries = route.entry.subscribe();
            let goes_on = |entry: &Arc<RouteEntry>| entry.fault.as_ref() == Some(fault);
            let withdrawn = entries.wait_for(|entry| !entry.as_ref().is_some_and(goes_on));
            if timeout(delay, withdrawn).await.is_ok() {
                // The route may have moved as well, and the attempt would use the old one.
                return Err(Failure::Moved);
            }
            if delay < time_limit {
                return Ok(());
            }
        }
        request.record.iter().for_each(|record| record.failed_by_drill(plane));
        Err(Failure::Drill)
    }
}
