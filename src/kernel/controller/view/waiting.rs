//! Renders the items that wait for an operator: approval requests and alarms.

use std::collections::BTreeMap;

use biplane_model::{
    AlarmId, AskId, Epoch, Field as _, GroupName, LedgerTime, PlaneName, Reasons, ShiftId,
    SwitchoverId, TeamName, WallTime,
};
use serde::{Deserialize, Serialize};

use super::published::View;
use crate::controller::compare::advice;
use crate::controller::compare::shown::Advice;
use crate::ledger::{
    Alarm, AlarmKind, ApprovalRequest, AskState, Attribution, Certifies, Proposal,
};
use crate::switchover::DataLoss;

/// One approval request: `GET /v1/asks`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AskStatus {
    /// The request's id.
    pub id: AskId,
    /// The group that would be moved.
    pub group: GroupName,
    /// The plane to which the group would move.
    pub to: PlaneName,
    /// The epoch of the route that the request is based on.
    pub base: Epoch,
    /// The evidence against the active plane.
    pub cause: String,
    /// The certification of a fence that needs approval. Absent if the request is about moving the
    /// group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certifies: Option<CertifiesStatus>,
    /// The author of a proposed switchover that another person must approve. If absent, the
    /// observers' votes still decide after the approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposed_by: Option<String>,
    /// The options of the proposed switchover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<ProposalStatus>,
    /// Set if an approval starts a gradual shift away from a slow plane: the percentage of users on
    /// the target at each step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<u8>>,
    /// The gradual shift that carried out the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// When the request was opened.
    pub at: WallTime,
    /// `open`, `approved`, `denied`, `switched`, `shifted`, `certified`, `over`.
    pub state: String,
    /// The remaining ledger time in milliseconds: for an answer or, once approved, for the health
    /// votes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_ms: Option<u64>,
    /// The operator's answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered: Option<Attribution>,
    /// The switchover that carried out the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// The reason why the request ended without a switchover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Whether the switchover would help now; absent once the request has ended, and for a fencing
    /// confirmation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<Advice>,
    /// A warning that the target may not be able to carry the load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity_warning: Option<String>,
    /// For a database, the writes that the move would lose now; absent once the request has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DataLoss>,
    /// A description of `data`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_loss: Option<String>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// The options of a proposed switch, as in the body of `POST /v1/groups/{name}/propose`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ProposalStatus {
    /// `planned` or `forced`.
    pub kind: String,
    /// The amount of data that may be lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<String>,
    /// The safety rules that the switchover overrides.
    #[serde(default, rename = "override", skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
}

/// An operator's statement that no host of a fenced plane runs the group any more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CertifiesStatus {
    /// The certifying operator.
    pub by: String,
    /// The fenced plane.
    pub plane: PlaneName,
    /// The index of the log entry that set the fence.
    pub fence: u64,
}

/// One open alarm: `GET /v1/alarms`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AlarmStatus {
    /// The alarm's id.
    pub id: AlarmId,
    /// The kind of alarm.
    pub kind: AlarmKind,
    /// The subject of the alarm, such as a group, a controller or a gateway.
    pub subject: String,
    /// The group that the alarm concerns, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The team that must act, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamName>,
    /// The plane that the alarm concerns, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// A description of the problem.
    pub text: String,
    /// When the alarm was raised.
    pub at: WallTime,
    /// The acknowledgement, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged: Option<Attribution>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl View {
    /// Returns every approval request that the ledger retains, newest first.
    pub fn asks(&self) -> Vec<AskStatus> {
        self.ledger.asks().values().rev().map(|ask| self.advised(ask)).collect()
    }

    /// Returns one approval request.
    pub fn ask(&self, id: AskId) -> Option<AskStatus> {
        self.ledger.asks().get(&id).map(|ask| self.advised(ask))
    }

    fn advised(&self, ask: &ApprovalRequest) -> AskStatus {
        let mut status = ask_status(ask, self.ledger.time());
        if ask.state.live() && ask.certifies.is_none() {
            status.advice = advice::now(&self.ledger, &self.learned, &ask.group).map(Advice::from);
            status.capacity_warning = self.capacity_warning(&ask.group, &ask.to);
            status.data = self.ledger.data_loss(&ask.group, &ask.to);
            status.data_loss = status.data.as_ref().map(|loss| loss.reason().to_string());
        }
        status
    }

    /// Returns every open alarm, oldest first.
    pub fn alarms(&self) -> Vec<AlarmStatus> {
        let open = &self.ledger.alarms_kept().open;
        open.values().map(|alarm| alarm_status(alarm, self.team_for(alarm))).collect()
    }

    /// Returns the team of an alarm by the active configuration.
    fn team_for(&self, alarm: &Alarm) -> Option<&TeamName> {
        self.cluster.as_ref()?.team_for(&alarm.condition)
    }

    pub(crate) fn alarms_by_team(&self) -> BTreeMap<TeamName, BTreeMap<String, usize>> {
        let mut teams: BTreeMap<TeamName, BTreeMap<String, usize>> = BTreeMap::new();
        for alarm in self.ledger.alarms_kept().open.values() {
            if let Some(team) = self.team_for(alarm) {
                let kind = alarm.condition.kind.as_str().to_owned();
                *teams.entry(team.clone()).or_default().entry(kind).or_default() += 1;
            }
        }
        teams
    }

    /// Returns the number of open alarms of each kind.
    pub fn alarms_by_kind(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for alarm in self.ledger.alarms_kept().open.values() {
            *counts.entry(alarm.condition.kind.as_str().to_owned()).or_default() += 1;
        }
        counts
    }

    /// Returns warnings that count the pending approval requests and unacknowledged alarms.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = String> {
        let open = |ask: &&std::sync::Arc<ApprovalRequest>| ask.state == AskState::Open {};
        let asks = self.ledger.asks().values().filter(open).count();
        let unseen = |alarm: &&std::sync::Arc<Alarm>| alarm.acknowledged.is_none();
        let alarms = self.ledger.alarms_kept().open.values().filter(unseen).count();
        let counted = |count: usize, one: &str, more: &str, command: &str| {
            let what = if count == 1 { one } else { more };
            (count > 0).then(|| format!("{count} {what}: `biplane {command}`"))
        };
        let asks = counted(
            asks,
            "approval request is pending",
            "approval requests are pending",
            "pending",
        );
        let alarms = counted(alarms, "unacknowledged alarm", "unacknowledged alarms", "alarms");
        asks.into_iter().chain(alarms)
    }
}

fn ask_status(ask: &ApprovalRequest, now: LedgerTime) -> AskStatus {
    let left_ms = ask.state.live().then(|| ask.until.0.saturating_sub(now.0));
    let mut answered = None;
    let mut switchover = None;
    let mut shift = None;
    let mut why = None;
    match &ask.state {
        AskState::Open {} => {}
        AskState::Approved { done, .. }
        | AskState::Denied { done }
        | AskState::Certified { done } => {
            answered = Some(done.clone());
        }
        AskState::Shifted { done, shift: id } => {
            (answered, shift) = (Some(done.clone()), Some(*id))
        }
        AskState::Switched { switchover: id } => switchover = Some(*id),
        AskState::Over { why: reason } => why = Some(reason),
    }
    AskStatus {
        id: ask.id,
        group: ask.group.clone(),
        to: ask.to.clone(),
        base: ask.base,
        cause: ask.cause.to_string(),
        certifies: ask.certifies.as_ref().map(|Certifies { by, plane, fence }| CertifiesStatus {
            by: by.clone(),
            plane: plane.clone(),
            fence: *fence,
        }),
        proposed_by: ask.proposes.as_ref().map(|proposal| proposal.switch.by.clone()),
        proposal: ask.proposes.as_deref().map(|Proposal { switch, .. }| ProposalStatus {
            kind: switch.kind.to_string(),
            accept_loss: switch.accept_loss.map(|loss| loss.to_string()),
            overrides: switch.overrides.iter().map(ToString::to_string).collect(),
        }),
        steps: ask.shifts.clone(),
        shift,
        at: ask.at,
        state: ask.state.word().to_owned(),
        left_ms,
        answered,
        switchover,
        why: why.map(ToString::to_string),
        advice: None,
        capacity_warning: None,
        data: None,
        data_loss: None,
        reasons: Reasons::of("cause", &ask.cause).and("why", &why),
    }
}

fn alarm_status(alarm: &Alarm, team: Option<&TeamName>) -> AlarmStatus {
    let condition = &alarm.condition;
    AlarmStatus {
        id: alarm.id,
        kind: condition.kind,
        subject: condition.subject.clone(),
        group: condition.group.clone(),
        team: team.cloned(),
        plane: condition.plane.clone(),
        text: condition.shown_text(),
        reasons: Reasons::of("text", &condition.text),
        at: alarm.at,
        acknowledged: alarm.acknowledged.clone(),
    }
}
