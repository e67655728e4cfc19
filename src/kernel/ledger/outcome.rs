//! What came of a command: apply is total, a committed command never fails; it is refused with a reason.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Phase, RequestKey, limits};
use crate::domain::{
    AlarmId, AskId, DeviceName, DrillId, Epoch, EvacuationId, Field, Form, GatewayName, GroupName,
    HostName, MemberId, PlaneName, PrincipalName, QuestionId, Reason, RuleName, ServiceName,
    ShiftId, SwitchoverId, reasons,
};
use crate::lease::TenureError;
use crate::mutants::{self, Mutant};
use crate::policy::Hold;
use crate::shift;
use crate::switchover::{Event, Hook, State};

/// What came of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The switchover stands in the ledger; `true` when an earlier request made it.
    Switchover(SwitchoverId, bool),
    /// The configuration with this number is in force.
    Configured(u64),
    /// Done.
    Done {},
    /// Done for these groups of a holder, but for those that are named.
    Leases {
        /// Each with the reason.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        refused: BTreeMap<GroupName, RefusalReason>,
    },
    /// People are asked, by this ask.
    Asked(AskId),
    /// The drill stands in the ledger; it may have been refused already.
    Drill(DrillId),
    /// The shift stands in the ledger; it may have been refused already.
    Shift(ShiftId),
    /// All begin to leave a plane.
    Evacuation(EvacuationId),
    /// Understood and not done.
    Refused(RefusalReason),
}

impl Outcome {
    /// The same outcome, with its reasons in `form`.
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

    /// Whether it is kept for who asks again. What holders of leases say may be said twice: they could name any number of groups.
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

/// Why a command was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// This version does not know the command.
    Unknown(Reason),
    /// There is no configuration yet.
    NotConfigured,
    /// There is one already.
    AlreadyConfigured,
    /// A newer configuration is in force than the one that this was based on.
    StaleConfiguration {
        /// The number that the command was based on.
        base: u64,
        /// The current one.
        current: u64,
    },
    /// This part of the configuration cannot be changed while the cluster runs.
    Fixed(Reason),
    /// A switchover is using services that the new configuration takes away from this group.
    Busy(GroupName, SwitchoverId),
    /// Users of a name or a route would be moved by it.
    WouldMove {
        /// Which.
        what: Reason,
        /// Where they are.
        from: PlaneName,
        /// Where they would be.
        to: PlaneName,
        /// By the route of this group.
        group: GroupName,
    },
    /// There is a token of this name already, or it was revoked.
    NameTaken(PrincipalName),
    /// The log holds as many tokens as it can.
    TooManyTokens,
    /// An admin has no scope.
    NoScope,
    /// Nobody revokes himself.
    Oneself,
    /// No such ask, or it was forgotten.
    NoSuchAsk(AskId),
    /// Somebody answered it, or it is over: its state.
    AskAnswered(AskId, String),
    /// Another person has said the same, and it waits for an approval: to approve is to answer that.
    AskOpen(AskId),
    /// Who has certified something does not approve of it, too.
    SamePerson(AskId),
    /// The configuration in force has no such device for that host.
    NoSuchDevice(DeviceName, HostName),
    /// No such open alarm.
    NoSuchAlarm(AlarmId),
    /// No such drill, or it was forgotten.
    NoSuchDrill(DrillId),
    /// There is a verdict already.
    DrillEnded(DrillId),
    /// A plane is left by all already.
    Evacuating(EvacuationId),
    /// None is.
    NoEvacuation,
    /// No such shift, or it was forgotten.
    NoSuchShift(ShiftId),
    /// That cannot be done to it as it stands.
    ShiftIs(ShiftId, shift::State),
    /// Not every member runs a version that knows this part of the configuration: the ruleset that it takes.
    NeedsRuleset(u32),
    /// It is about another configuration than the one in force.
    OtherConfiguration(u64),
    /// No such group.
    NoSuchGroup(GroupName),
    /// No such plane.
    NoSuchPlane(PlaneName),
    /// No such question, or it is closed.
    QuestionClosed(QuestionId),
    /// No such switchover.
    NoSuchSwitchover(SwitchoverId),
    /// The route has changed since.
    StaleEpoch {
        /// The epoch that the command was based on.
        base: Epoch,
        /// The current one.
        current: Epoch,
    },
    /// The group is there already.
    AlreadyThere(PlaneName),
    /// A guard is closed.
    Held(Vec<Hold>),
    /// The ballots do not say that the target is up.
    TargetNotUp(Reason),
    /// The switchover is not in a state for this.
    NotNow(State),
    /// An observer's older words.
    OldNews(MemberId),
    /// The same idempotency key with another body.
    KeyReused(String),
    /// The lease of the group is not in a state for this.
    Lease(TenureError),
    /// The group has no lease: both planes may act.
    NotExclusive(GroupName),
    /// A plane is opened only with the word that nobody acts on the other.
    NoProof,
    /// The plane that was to be routed to may not act.
    NotActive(PlaneName),
    /// A group of this name was removed or made shared, and somebody may still act for it.
    StillFenced(GroupName),
    /// The target's data is too far behind: in words.
    Behind(Reason),
    /// Whoever skips the wait for a target that is behind says how much may be lost.
    NoLossNamed,
    /// The program that comes before has not ended well.
    NotPrepared,
    /// The plane was opened: what it wrote would be lost on the way back.
    MayHaveWritten(PlaneName),
    /// The plane that this switchover leaves was opened, and users were never sent there.
    NoWayBack(PlaneName),
    /// A group becomes exclusive or shared while nothing moves it: in words, what does.
    KindHeld(GroupName, Reason),
    /// One person alone does not move this group.
    TwoPersons(GroupName),
    /// No such safety rule.
    NoSuchRule(RuleName),
    /// The controllers cannot change so, or not now.
    Members(Reason),
    /// A proposer may not do this, or not now. Since ruleset 11.
    Proposer(Reason),
}

impl RefusalReason {
    /// Brings the reasons inside it into `form`.
    fn convert_reasons(&mut self, form: Form) {
        if let Self::Unknown(why)
        | Self::Fixed(why)
        | Self::Members(why)
        | Self::Proposer(why)
        | Self::WouldMove { what: why, .. }
        | Self::TargetNotUp(why)
        | Self::Behind(why)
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

    /// In words, each guard that is closed by itself.
    pub fn each(&self) -> Vec<String> {
        match self {
            Self::Held(holds) => holds.iter().map(Hold::to_string).collect(),
            reason => vec![reason.to_string()],
        }
    }

    /// Whether a holder was refused because it has no seat: it registers again.
    pub const fn is_unseated(&self) -> bool {
        matches!(self, Self::Lease(TenureError::Unknown {}))
    }
}

/// What applying one entry changed: for the controller, never replicated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Applied {
    /// The configuration is another.
    Configured,
    /// A replacement of a controller may have begun, taken a step or ended.
    Members,
    /// A question was asked.
    Asked(QuestionId),
    /// A question about these groups was closed. It may be forgotten already.
    Closed(QuestionId, Arc<BTreeSet<GroupName>>),
    /// Ballots for a question changed for these services.
    Voted(QuestionId, Vec<ServiceName>),
    /// Reports changed for these services.
    Reported(MemberId, Vec<ServiceName>),
    /// An observer was lost.
    Lost(MemberId),
    /// A switchover was made or took a step.
    Switchover(SwitchoverId),
    /// A route leads to another plane.
    Routed(GroupName),
    /// More or fewer users of a group are sent to its other plane.
    Shared(GroupName),
    /// Freezes or drains changed.
    Guards,
    /// What may act for a group changed, or who is waited for.
    Lease(GroupName),
    /// Whoever has applied this entry waits from now on for those who could act for the group before.
    Waits(GroupName, u64),
    /// The leader's request to a device stands in the log: for this host, and these fences.
    DeviceAsked(DeviceName, HostName, BTreeMap<GroupName, u64>),
    /// A person was asked, or an ask took a step.
    Ask(AskId),
    /// Something happened to an alarm.
    Alarm(AlarmId, Phase),
    /// A drill was begun, took a step or ended.
    Drill(DrillId),
    /// A shift was begun, took a step or ended.
    Shift(ShiftId),
    /// A plane is left by all: that began, went on or ended.
    Evacuation(EvacuationId),
    /// Logins failed at a member.
    Logins(MemberId),
    /// A person removed a gateway that is gone.
    GatewayRemoved(GatewayName),
    /// A request was settled.
    Settled(RequestKey, Outcome),
    /// Something without a request was refused.
    Refused(Refused, RefusalReason),
}

/// What was refused, of all that no request stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// A whole entry.
    Entry,
    /// A command that is not known here.
    Command,
    /// A configuration.
    Configuration,
    /// A question.
    Question,
    /// An observer's ballot.
    Ballot,
    /// An observer's report.
    Report,
    /// A move of this group.
    Move(GroupName),
    /// A step of this switchover.
    Step(SwitchoverId, Event),
    /// What a leader said of the lease of this group.
    Lease(GroupName),
    /// What a leader said of a program of this switchover.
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
            Self::QuestionClosed(question) => reasons::question_closed(&question),
            Self::NoSuchSwitchover(switchover) => reasons::no_such_switchover(&switchover),
            Self::StaleEpoch { base, current } => reasons::stale_epoch(&base, &current),
            Self::AlreadyThere(plane) => reasons::already_there(&plane),
            Self::Held(holds) => reasons::several(holds),
            Self::TargetNotUp(health) => reasons::target_not_up(&health),
            Self::NotNow(state) => reasons::wrong_switchover_state(&state),
            Self::OldNews(member) => reasons::stale_report(&member),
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
            Self::TwoPersons(group) => reasons::two_persons(&group),
            Self::Members(why) | Self::Proposer(why) => why.clone(),
            Self::NoSuchRule(rule) => reasons::no_such_rule(&rule),
        }
    }
}
