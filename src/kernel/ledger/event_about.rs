//! Extracts the names and ids from an event, for programs that filter and link events.

use biplane_model::{AlarmId, AskId, DrillId, EvacuationId, Reason, ShiftId, SwitchoverId};
use serde::{Deserialize, Serialize};

/// The names and ids in an event. Events stored below ruleset 9 have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct About {
    /// The author: the name of a token, or a component of Biplane.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The plane. For a switchover, this is its target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plane: Option<String>,
    /// The service whose health has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// The new verdict of that service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<String>,
    /// The switchover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// The approval request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ask: Option<AskId>,
    /// The alarm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alarm: Option<AlarmId>,
    /// The drill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The gradual shift.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// The evacuation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evacuation: Option<EvacuationId>,
}

impl About {
    /// Extracts the names and ids from the fields of an event's reason.
    pub fn of(reason: &Reason) -> Self {
        let text = |name| reason.field(name).and_then(Reason::as_text);
        // Each kind of id has its own prefix letter, so at most one parse succeeds.
        let id = text("old").or_else(|| text("id")).unwrap_or_default();
        Self {
            by: author(reason),
            plane: text("plane").or_else(|| text("to")).map(str::to_owned),
            service: text("service").map(str::to_owned),
            verdict: text("health").map(str::to_owned),
            switchover: id.parse().ok(),
            ask: id.parse().ok(),
            alarm: id.parse().ok(),
            drill: text("drill").unwrap_or(id).parse().ok(),
            shift: id.parse().ok(),
            evacuation: id.parse().ok(),
        }
    }
}

/// Returns the field `by`. It also searches nested reasons, such as an operator's action on a
/// switchover, drill or shift, or the subject of an approval request.
fn author(reason: &Reason) -> Option<String> {
    match reason.field("by") {
        Some(by) => Some(author(by).unwrap_or_else(|| by.to_string())),
        None => {
            ["done", "why", "question", "cause"].iter().find_map(|name| author(reason.field(name)?))
        }
    }
}
