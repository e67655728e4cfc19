//! API types for the replacement of a controller.

use std::collections::BTreeMap;

use biplane_model::{
    Address, Collect as _, Lineage, MemberId, MemberName, Moment, SiteName, WallTime,
};
use serde::{Deserialize, Serialize};

use super::published::View;
use crate::controller::member::replacing::PeerStatus;
use crate::ledger::{ReplacementStep, Retired};

/// The response of `GET /v1/members/changes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MemberChanges {
    /// The id that the next new controller needs.
    pub next_id: MemberId,
    /// The lineage that the new controller's birth token needs: 32 hexadecimal digits, all 0 in a
    /// cluster that was never restored.
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub lineage: Lineage,
    /// The addresses of the controllers in the log, by id.
    pub addresses: BTreeMap<MemberId, Address>,
    /// The replacement under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<ReplacementStatus>,
    /// The last controllers that left, by id.
    pub retired: BTreeMap<MemberId, Retired>,
}

/// A replacement under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReplacementStatus {
    /// The id of the controller that leaves.
    pub replaces: MemberId,
    /// The id of the new controller.
    pub id: MemberId,
    /// The name of the new controller.
    pub name: MemberName,
    /// The site of the new controller.
    pub site: SiteName,
    /// The address at which the other controllers reach the new one.
    pub address: Address,
    /// The current step of the replacement.
    pub step: ReplacementStep,
    /// Whether the new controller stays a learner until it is promoted.
    pub hold: bool,
    /// Whether the new controller has received the log up to its admission.
    pub has_log: bool,
    /// The number of log entries that the new controller is behind. Absent until it has reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// A description of what the next step is waiting for.
    pub waits_for: String,
    /// The operator who requested the replacement.
    pub by: String,
    /// The reason that the operator gave.
    pub reason: String,
    /// The time of the request, in cluster time.
    pub at: WallTime,
}

impl View {
    /// Returns the state of controller replacements, or `None` before the first configuration.
    pub fn member_changes(&self, now: Moment, lineage: Lineage) -> Option<MemberChanges> {
        let config = self.cluster.as_ref()?;
        let controllers = self.ledger.members();
        let addresses = config.members.values().map(|it| (it.id, it.member_address.clone()));
        Some(MemberChanges {
            next_id: controllers.next_id(config),
            lineage,
            addresses: addresses.collect_map(),
            replacement: self.replacement(now),
            retired: controllers.retired.clone(),
        })
    }

    pub(super) fn replacement(&self, now: Moment) -> Option<ReplacementStatus> {
        let change = self.ledger.members().change.as_ref()?;
        let peer_status = PeerStatus {
            me: self.member,
            now,
            wall: self.wall,
            at: &self.heard,
            apart: &self.apart,
            applied: &self.applied_by,
            cards: &self.cards,
            reports: Some(&self.paths),
        };
        let lag = self.applied_by.get(&change.new.id).map(|at| self.applied.saturating_sub(*at));
        Some(ReplacementStatus {
            replaces: change.old,
            id: change.new.id,
            name: change.new.name.clone(),
            site: change.new.site.clone(),
            address: change.new.member_address.clone(),
            step: change.step,
            hold: change.hold,
            has_log: change.step != ReplacementStep::Planned
                && peer_status.has_applied(&self.ledger, change.new.id, change.since),
            lag,
            waits_for: peer_status.waits_for(&self.ledger, change).to_string(),
            by: change.by.clone(),
            reason: change.reason.clone(),
            at: change.at,
        })
    }
}
