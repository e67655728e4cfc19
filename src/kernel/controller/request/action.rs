//! Properties of each request: its effects, and the URL that reports its outcome.

use super::clients::direct_command;
use crate::controller::{Action, DrillRequest, ShiftRequest, SwitchRequest};
use crate::ledger::{DrillCommand, Effect, EffectKind, Ledger, RequestKey, ShiftCommand};

impl Action {
    /// Returns which groups the request would hold, move or expose.
    pub fn effects(&self, ledger: &Ledger) -> Vec<Effect> {
        match self {
            Self::Read | Self::Look | Self::Explain(_) => Vec::new(),
            // A dry run shows nothing that a viewer cannot read.
            Self::Configure(request) if request.dry_run => Vec::new(),
            Self::Switch(switch) => ledger.effects_of_move(&switch.group, &switch.overrides),
            Self::Renew(renewals) => {
                EffectKind::Exposes.on_each(renewals.iter().map(|it| &it.group))
            }
            action => {
                let command = direct_command(RequestKey::OF_NO_CLIENT, String::new(), action);
                command.map_or_else(|| EffectKind::Exposes.on_all(), |it| ledger.effects(&it))
            }
        }
    }
}

impl Action {
    /// Returns the API path that reports the outcome of this request.
    pub fn settled_by(&self) -> String {
        match self {
            Self::Switch(SwitchRequest { proposed: true, .. }) => "/v1/asks".to_owned(),
            Self::Switch(SwitchRequest { group, .. }) => format!("/v1/groups/{group}"),
            Self::Intervene { switchover, .. } => format!("/v1/switchovers/{switchover}"),
            Self::Configure(_) => "/v1/config".to_owned(),
            Self::Members { .. } => "/v1/members/changes".to_owned(),
            Self::Token { .. } => "/v1/tokens".to_owned(),
            Self::Answer { ask, .. } => format!("/v1/asks/{ask}"),
            Self::Acknowledge { .. } => "/v1/alarms".to_owned(),
            Self::Drill(_) => "/v1/drills".to_owned(),
            Self::Shift(_) => "/v1/shifts".to_owned(),
            Self::SiteDrill(_) => "/v1/site-drills".to_owned(),
            Self::Evacuate { .. }
            | Self::EvacuateWatching { .. }
            | Self::ReturnEvacuation { .. }
            | Self::AbortEvacuation { .. } => "/v1/evacuations".to_owned(),
            Self::Steer { shift, .. } => format!("/v1/shifts/{shift}"),
            Self::AbortDrill { drill, .. } => format!("/v1/drills/{drill}"),
            Self::Certify { .. } => "/v1/asks".to_owned(),
            Self::FinishUpgrade { .. } => "/v1/upgrade".to_owned(),
            Self::Look
            | Self::Read
            | Self::Explain(_)
            | Self::Freeze { .. }
            | Self::Register { .. }
            | Self::Renew(_)
            | Self::Started { .. }
            | Self::Database { .. }
            | Self::Rejoin { .. }
            | Self::Order { .. }
            | Self::Return { .. }
            | Self::RemoveHolder { .. }
            | Self::RemoveGateway { .. }
            | Self::Work { .. }
            | Self::Drain { .. } => "/v1/status".to_owned(),
        }
    }
}

impl ShiftRequest {
    /// Converts the request into its log command.
    pub(crate) fn command(self, request: RequestKey, by: String) -> ShiftCommand {
        let Self { group, steps, bake_ms, answers, admit_permille, trial, reason } = self;
        ShiftCommand { request, by, group, steps, bake_ms, answers, admit_permille, trial, reason }
    }
}

impl DrillRequest {
    /// Converts the request into its log command.
    pub(crate) fn command(self, request: RequestKey, by: String) -> DrillCommand {
        let Self { group, kind, goal_ms, stay_ms, overrides, fault, reason } = self;
        DrillCommand { request, by, kind, group, goal_ms, stay_ms, overrides, fault, reason }
    }
}
