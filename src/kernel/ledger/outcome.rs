//! The results of applying commands. A committed command never fails: it either takes effect or is
//! refused with a reason.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    AlarmId, AskId, DeviceName, DrillId, Epoch, EvacuationId, Field, Form, GatewayName, GroupName,
    HostName, MemberId, PlaneName, PrincipalName, QuestionId, Reason, RuleName, ServiceName,
    ShiftId, SwitchoverId, TeamName, reasons,
};
use serde::{Deserialize, Serialize};

use super::{Phase, RequestKey, limits};
use crate::lease::TenureError;
use crate::policy::Hold;
use crate::shift;
use crate::switchover::{Event, Hook, State};

/// The result of a client request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The switchover is recorded. The flag is `true` if an earlier request created it.
    Switchover(SwitchoverId, bool),
    /// The configuration with this version is in force.
    Configured(u64),
    /// The request was carried out.
    Done {},
    /// The request of a lease holder (an agent or a gateway) was carried out for all of its groups
    /// except the refused ones.
    Leases {
        /// The refused groups, each with the reason.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        refused: BTreeMap<GroupName, RefusalReason>,
    },
    /// This approval request was opened.
    Asked(AskId),
    /// The drill is recorded. Its result may already be `refused`.
    Drill(DrillId),
    /// The gradual shift is recorded. Its result may already be `refused`.
    Shift(ShiftId),
    /// The evacuation has started.
    Evacuation(EvacuationId),
    /// The request was understood and refused.
    Refused(RefusalReason),
}

impl Outcome {
    /// Returns the outcome with its reasons converted to `form`: plain text or structured data.
    pub(super) fn in_form(mut self, form: Form) -> Self {
        match &mut self {
            Self::Refused(why) => why.convert_reasons(form),
            Self::Leases { refused } => {
                refused.values_mut().for_each(|why| why.convert_reasons(form))
            }
            Self::Switchover(..)
            | Self::Configured(_)
            | Self::Done {}
            | Self::Asked(_)
            | Self::Drill(_)
            | Self::Shift(_)
            | Self::Evacuation(_) => {}
        }
        self
    }

    /// Returns whether the outcome is retained for a repeat of the request. A holder's request can
    /// name any number of groups and is safe to apply twice, so its outcome is dropped if many were
    /// refused.
    pub(super) fn is_kept(&self) -> bool {
        if mutants::active(Mutant::M64RefusalForgotten) && matches!(self, Self::Refused(_)) {
            return false;
        }
        !matches!(self, Self::Leases { refused } if refused.len() > limits::REFUSALS_KEPT)
    }
}

impl From<()> for Outcome {
    fn from((): ()) -> Self {
        Self::Done {}
    }
}

impl<T: Into<Self>> From<Result<T, RefusalReason>> for Outcome {
    fn from(result: Result<T, RefusalReason>) -> Self {
        result.map_or_else(Self::Refused, Into::into)
    }
}

/// The reason a command was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// This version does not know the command.
    Unknown(Reason),
    /// The cluster has no configuration yet.
    NotConfigured,
    /// The cluster already has a configuration.
    AlreadyConfigured,
    /// The command is based on an outdated configuration.
    StaleConfiguration {
        /// The version on which the command is based.
        base: u64,
        /// The current version.
        current: u64,
    },
    /// This part of the configuration cannot be changed while the cluster runs.
    Fixed(Reason),
    /// A switchover is using services that the new configuration removes from this group.
    Busy(GroupName, SwitchoverId),
    /// The new configuration would move the users of a DNS name or a gateway route.
    WouldMove {
        /// The DNS name or gateway route.
        what: Reason,
        /// The plane that serves the users.
        from: PlaneName,
        /// The plane that would serve them.
        to: PlaneName,
        /// The group whose route they would follow.
        group: GroupName,
    },
    /// A token with this name exists, or the name was revoked.
    NameTaken(PrincipalName),
    /// The limit on the number of tokens is reached.
    TooManyTokens,
    /// An admin token cannot be limited to groups.
    NoScope,
    /// A principal cannot revoke its own access.
    Oneself,
    /// The approval request does not exist, or has been dropped.
    NoSuchAsk(AskId),
    /// The approval request is already answered or closed. The string is its state.
    AskAnswered(AskId, String),
    /// Another operator has already requested this. To agree, approve that request.
    AskOpen(AskId),
    /// An operator who proposed a switchover, or certified that a plane has stopped, cannot also
    /// approve that.
    SamePerson(AskId),
    /// A request and its approval came with different kinds of credentials, which may belong to one
    /// person.
    MaybeSamePerson(AskId),
    /// The configuration has no such fencing device for that host.
    NoSuchDevice(DeviceName, HostName),
    /// No open alarm has this id.
    NoSuchAlarm(AlarmId),
    /// The drill does not exist, or has been dropped.
    NoSuchDrill(DrillId),
    /// The drill has already ended.
    DrillEnded(DrillId),
    /// An evacuation is already in progress.
    Evacuating(EvacuationId),
    /// No evacuation is in progress.
    NoEvacuation,
    /// The gradual shift does not exist, or has been dropped.
    NoSuchShift(ShiftId),
    /// The gradual shift's state does not allow this.
    ShiftIs(ShiftId, shift::State),
    /// The command needs this ruleset, which is not in force because some controller does not
    /// support it.
    NeedsRuleset(u32),
    /// The command refers to a configuration version that is not in force.
    OtherConfiguration(u64),
    NoSuchGroup(GroupName),
    NoSuchPlane(PlaneName),
    /// The confirmation round is closed or does not exist.
    QuestionClosed(QuestionId),
    NoSuchSwitchover(SwitchoverId),
    /// The route has changed since the command was composed.
    StaleEpoch {
        /// The epoch on which the command is based.
        base: Epoch,
        /// The current epoch.
        current: Epoch,
    },
    /// The group is already on that plane.
    AlreadyThere(PlaneName),
    /// These conditions (guards) block the switchover.
    Held(Vec<Hold>),
    /// The health votes do not show the target as up.
    TargetNotUp(Reason),
    /// The switchover's state does not allow this.
    NotNow(State),
    /// The observer's message is older than one that was already applied.
    OldNews(MemberId),
    /// The idempotency key was already used with a different request.
    KeyReused(String),
    /// The state of the group's lease does not allow this.
    Lease(TenureError),
    /// The group is not exclusive, so it has no lease.
    NotExclusive(GroupName),
    /// Activating a plane needs a proof that the service has stopped on the other.
    NoProof,
    /// The target plane does not hold the lease.
    NotActive(PlaneName),
    /// A group with this name was removed or made shared, and its service may still be running.
    StillFenced(GroupName),
    /// The target's replication lag is too high.
    Behind(Reason),
    /// Skipping the wait for a lagging target requires a limit on the accepted data loss.
    NoLossNamed,
    /// A command about a database does not fit its state. Since ruleset 12.
    Database(Reason),
    /// The `before` hook has not succeeded.
    NotPrepared,
    /// The plane has been active, so a rollback could lose its writes.
    MayHaveWritten(PlaneName),
    /// Users were never sent to this plane, although it was activated, so there is no rollback to
    /// it.
    NoWayBack(PlaneName),
    /// A group cannot change between exclusive and shared while the named operation is moving it.
    KindHeld(GroupName, Reason),
    /// A group cannot be renamed while the named operation is in progress. Since ruleset 12.
    RenameHeld(GroupName, Reason),
    /// The change needs this group on one plane, and its users are split. Since ruleset 12.
    Split(GroupName),
    /// A group cannot be renamed in one step if it is exclusive before or after. Since ruleset 12.
    RenameExclusive(GroupName),
    /// A switchover of this group needs two operators.
    TwoPersons(GroupName),
    /// The cluster file has no safety rule (a limit on where groups may run) with this name.
    NoSuchRule(RuleName),
    /// This change of controllers is not allowed, at least not at present.
    Members(Reason),
    /// A principal with the role `proposer`, which can only read and request approval, may not do
    /// this, at least not at present. Since ruleset 11.
    Proposer(Reason),
    /// No group has this team. Since ruleset 13.
    NoSuchTeam(TeamName),
    /// The command would keep a drill from returning a group that needs two people. Since ruleset 13.
    DrillMustReturn(Reason),
}

impl RefusalReason {
    /// Converts the nested reasons to `form`.
    fn convert_reasons(&mut self, form: Form) {
        if let Self::Unknown(why)
        | Self::Fixed(why)
        | Self::Members(why)
        | Self::Proposer(why)
        | Self::DrillMustReturn(why)
        | Self::WouldMove { what: why, .. }
        | Self::TargetNotUp(why)
        | Self::Behind(why)
        | Self::RenameHeld(_, why)
        | Self::KindHeld(_, why) = self
        {
            form.convert(why);
        }
        let Self::Held(holds) = self else { return };
        for hold in holds {
            if let Hold::TargetNotGood(why)
            | Hold::TargetDrained(why)
            | Hold::Frozen(why)
            | Hold::Rule(_, why) = hold
            {
                form.convert(why);
            }
        }
    }

    /// Returns the refusal as text, with a separate string for each blocking condition.
    pub fn each(&self) -> Vec<String> {
        match self {
            Self::Held(holds) => holds.iter().map(Hold::to_string).collect(),
            reason => vec![reason.to_string()],
        }
    }

    /// Returns whether a holder was refused because it is not registered. It must then register
    /// again.
    pub const fn is_unseated(&self) -> bool {
        matches!(self, Self::Lease(TenureError::Unknown {}))
    }
}

/// A change that applying an entry caused. It informs the local controller and is never replicated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Applied {
    /// The state of a group's database changed.
    Database(GroupName),
    /// The evidence that a plane fails the group's users has begun or ended.
    Users(GroupName),
    /// A waking of the group's standby plane began or ended, or the plane no longer counts as broken.
    Waking(GroupName),
    /// The configuration changed.
    Configured,
    /// The replacement of a controller may have started, advanced or ended.
    Members,
    /// A confirmation round was opened.
    Asked(QuestionId),
    /// A confirmation round about these groups was closed. The ledger may already have dropped it.
    Closed(QuestionId, Arc<BTreeSet<GroupName>>),
    /// Health votes in a confirmation round changed for these services.
    Voted(QuestionId, Vec<ServiceName>),
    /// An observer's reports changed for these services.
    Reported(MemberId, Vec<ServiceName>),
    /// An observer became unreachable.
    Lost(MemberId),
    /// A switchover started or advanced.
    Switchover(SwitchoverId),
    /// The group's route changed.
    Routed(GroupName),
    /// The group's withdrawn gateways changed.
    Withdrawn(GroupName),
    /// The share of the group's users that is sent to the other plane changed.
    Shared(GroupName),
    /// Freezes or drains changed.
    Guards,
    /// The group's lease, or the set of its holders, changed.
    Lease(GroupName),
    /// The wait for the group's earlier leases to expire starts when a controller applies the entry
    /// with this index.
    Waits(GroupName, u64),
    /// The leader's request to a fencing device is logged, for this host and these groups, each
    /// with the log index of the entry that fenced it.
    DeviceAsked(DeviceName, HostName, BTreeMap<GroupName, u64>),
    /// An approval request was opened or changed its state.
    Ask(AskId),
    /// An alarm was raised, acknowledged or cleared.
    Alarm(AlarmId, Phase),
    /// A drill started, advanced or ended.
    Drill(DrillId),
    /// A gradual shift started, advanced or ended.
    Shift(ShiftId),
    /// An evacuation started, advanced or ended.
    Evacuation(EvacuationId),
    /// This many logins failed at this controller.
    Logins(MemberId, u64),
    /// An operator removed a gateway.
    GatewayRemoved(GatewayName),
    /// A client request has its outcome.
    Settled(RequestKey, Outcome),
    /// A command that belongs to no client request was refused.
    Refused(Refused, RefusalReason),
}

/// The subject of a refusal that belongs to no client request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// A whole entry.
    Entry,
    /// A command that this version does not know.
    Command,
    Configuration,
    /// A confirmation round.
    Question,
    /// An observer's health vote.
    Ballot,
    /// An observer's report.
    Report,
    /// A move of this group.
    Move(GroupName),
    /// A step of this switchover.
    Step(SwitchoverId, Event),
    /// The leader's command about the lease of this group.
    Lease(GroupName),
    /// The leader's result for a hook of this switchover.
    Hook(SwitchoverId, Hook),
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Entry => f.write_str("entry"),
            Self::Command => f.write_str("command"),
            Self::Configuration => f.write_str("configuration"),
            Self::Question => f.write_str("question"),
            Self::Ballot => f.write_str("ballot"),
            Self::Report => f.write_str("report"),
            Self::Move(group) => write!(f, "move of {group}"),
            Self::Step(id, event) => write!(f, "{event} of {id}"),
            Self::Lease(group) => write!(f, "lease of {group}"),
            Self::Hook(id, hook) => write!(f, "hook `{hook}` of {id}"),
        }
    }
}

impl std::error::Error for RefusalReason {}

impl fmt::Display for RefusalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason().fmt(f)
    }
}

impl Field for RefusalReason {
    fn reason(&self) -> Reason {
        match self {
            Self::Unknown(why) => reasons::unknown_command(&why),
            Self::NotConfigured => reasons::not_configured(),
            Self::AlreadyConfigured => reasons::already_configured(),
            Self::StaleConfiguration { base, current } => {
                reasons::stale_configuration(&base, &current)
            }
            Self::Fixed(what) => reasons::setting_fixed(&what),
            Self::Busy(group, switchover) => reasons::services_in_use(&switchover, &group),
            Self::WouldMove { what, from, to, group } => {
                reasons::would_move(&what, &from, &group, &to)
            }
            Self::NameTaken(name) => reasons::name_taken(&name),
            Self::TooManyTokens => reasons::too_many_tokens(&limits::TOKENS),
            Self::NoScope => reasons::scoped_admin(),
            Self::Oneself => reasons::self_revocation(),
            Self::NoSuchAsk(ask) => reasons::no_such_ask(&ask),
            Self::AskAnswered(ask, state) => reasons::ask_answered(&ask, &state),
            Self::AskOpen(ask) => reasons::ask_open(&ask),
            Self::SamePerson(ask) => reasons::same_person(&ask),
            Self::MaybeSamePerson(ask) => reasons::maybe_same_person(&ask),
            Self::NoSuchDevice(device, host) => reasons::no_such_device(&device, &host),
            Self::NoSuchAlarm(alarm) => reasons::no_such_alarm(&alarm),
            Self::NoSuchDrill(drill) => reasons::no_such_drill(&drill),
            Self::DrillEnded(drill) => reasons::drill_ended(&drill),
            Self::Evacuating(evacuation) => reasons::evacuating(&evacuation),
            Self::NoEvacuation => reasons::no_evacuation(),
            Self::NoSuchShift(shift) => reasons::no_such_shift(&shift),
            Self::ShiftIs(shift, state) => reasons::wrong_shift_state(&shift, &state),
            Self::NeedsRuleset(ruleset) => reasons::needs_ruleset(&ruleset),
            Self::OtherConfiguration(version) => reasons::other_configuration(&version),
            Self::NoSuchGroup(group) => reasons::no_such_group(&group),
            Self::NoSuchPlane(plane) => reasons::no_such_plane(&plane),
            Self::QuestionClosed(round) => reasons::question_closed(&round),
            Self::NoSuchSwitchover(switchover) => reasons::no_such_switchover(&switchover),
            Self::StaleEpoch { base, current } => reasons::stale_epoch(&base, &current),
            Self::AlreadyThere(plane) => reasons::already_there(&plane),
            Self::Held(holds) => reasons::several(holds),
            Self::TargetNotUp(health) => reasons::target_not_up(&health),
            Self::NotNow(state) => reasons::wrong_switchover_state(&state),
            Self::OldNews(controller) => reasons::stale_report(&controller),
            Self::KeyReused(key) => reasons::key_reused(&key),
            Self::Lease(error) => error.reason(),
            Self::NotExclusive(group) => reasons::not_exclusive(&group),
            Self::NoProof => reasons::no_proof(),
            Self::NotActive(plane) => reasons::not_active(&plane),
            Self::StillFenced(group) => reasons::still_fenced(&group),
            Self::Behind(why) => reasons::target_behind(&why),
            Self::NoLossNamed => reasons::no_loss_named(),
            Self::NotPrepared => reasons::not_prepared(),
            Self::MayHaveWritten(plane) => reasons::may_have_written(&plane),
            Self::NoWayBack(plane) => reasons::no_way_back(&plane),
            Self::KindHeld(group, why) => reasons::group_kind_locked(&group, &why),
            Self::Split(group) => reasons::split_blocks_change(&reasons::split_in_force(&group)),
            Self::RenameHeld(group, why) => reasons::rename_held(&group, &why),
            Self::RenameExclusive(group) => reasons::rename_exclusive(&group),
            Self::TwoPersons(group) => reasons::two_persons(&group),
            Self::Members(why)
            | Self::Proposer(why)
            | Self::Database(why)
            | Self::DrillMustReturn(why) => why.clone(),
            Self::NoSuchTeam(team) => reasons::no_such_team(team),
            Self::NoSuchRule(rule) => reasons::no_such_rule(&rule),
        }
    }
}
