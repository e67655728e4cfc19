//! Judges whether the gateways of a group could inject the fault of a drill, and notice it.

use biplane_model::{GroupName, PrincipalName, Reason, reasons};

use super::report::CarrierReport;
use super::survey::Survey;
use crate::drill::DrillKind;
use crate::experiment::limits::WITNESSES;

impl Survey<'_> {
    /// Returns the reports of the gateways that serve a route of the group in `http` mode.
    pub(crate) fn http_gateways(&self, group: &GroupName) -> Vec<&CarrierReport> {
        let routes = self.wiring.group(group).map_or(&[][..], |it| &it.routes);
        let carries = |it: &&CarrierReport| {
            self.gateways.contains_key(&it.gateway)
                && routes.iter().any(|route| it.http_routes.contains(route))
        };
        self.reports.carriers(self.now).filter(carries).collect()
    }

    /// Returns the credential of the group's gateways in `http` mode, if they all have the same.
    pub(crate) fn only_credential(&self, group: &GroupName) -> Option<&PrincipalName> {
        let gateways = self.http_gateways(group);
        let first = gateways.first()?.credential.as_ref()?;
        gateways.iter().all(|it| it.credential.as_ref() == Some(first)).then_some(first)
    }

    /// Returns why a drill of this kind would harm the group's users for nothing, if it would.
    pub(crate) fn against_fault(&self, group: &GroupName, kind: DrillKind) -> Option<Reason> {
        let route = self.ledger.routes().get(group).filter(|_| kind.injects())?;
        let gateways = self.http_gateways(group);
        let compares = route.share > 0 || gateways.iter().any(|it| it.mirrored.contains_key(group));
        match kind {
            _ if gateways.is_empty() => Some(reasons::fault_without_gateway(group)),
            DrillKind::Errors if gateways.len() < WITNESSES => {
                Some(reasons::fault_with_one_gateway(group))
            }
            DrillKind::Errors if let Some(shared) = self.only_credential(group) => {
                Some(reasons::fault_with_one_credential(group, shared))
            }
            DrillKind::Delay if !compares => Some(reasons::fault_without_mirror(group)),
            _ => self.unreachable(group, self.config.other_plane(&route.plane)?),
        }
    }
}
