//! What came of a command: apply is total, a committed command never fails; it is refused with a reason.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Phase, RequestKey, limits};
use crate::kernel::domain::{
    AlarmId, AskId, DeviceName, DrillId, Epoch, EvacuationId, GatewayName, GroupName, HostName,
    MemberId, PlaneName, PrincipalName, QuestionId, RuleName, ServiceName, ShiftId, SwitchoverId,
};
use crate::kernel::lease::TenureError;
use crate::kernel::mutants::{self, Mutant};
use crate::kernel::policy::Hold;
use crate::kernel::shift;
use crate::kernel::switchover::{Event, Hook, State};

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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// This version does not know the command.
    #[error("this version does not know the command: {0}")]
    Unknown(String),
    /// There is no configuration yet.
    #[error("the cluster has no configuration yet")]
    NotConfigured,
    /// There is one already.
    #[error("the cluster has a configuration already")]
    AlreadyConfigured,
    /// A newer configuration is in force than the one that this was based on.
    #[error("based on configuration {base}, but {current} is in force")]
    StaleConfiguration {
        /// The number that the command was based on.
        base: u64,
        /// The current one.
        current: u64,
    },
    /// This part of the configuration cannot be changed while the cluster runs.
    #[error("{0} cannot be changed while the cluster runs")]
    Fixed(String),
    /// A switchover is using services that the new configuration takes away from this group.
    #[error("switchover {1} is using services of group `{0}` that would go")]
    Busy(GroupName, SwitchoverId),
    /// Users of a name or a route would be moved by it.
    #[error("{what} is on `{from}`, and by the route of group `{group}` it would be on `{to}`")]
    WouldMove {
        /// Which.
        what: String,
        /// Where they are.
        from: PlaneName,
        /// Where they would be.
        to: PlaneName,
        /// By the route of this group.
        group: GroupName,
    },
    /// There is a token of this name already, or it was revoked.
    #[error("the name `{0}` was given to a token before")]
    NameTaken(PrincipalName),
    /// The log holds as many tokens as it can.
    #[error(
        "there are {} tokens already, revoked ones among them, and none whose time is long over",
        limits::TOKENS
    )]
    TooManyTokens,
    /// An admin has no scope.
    #[error("an admin may do all: there is no admin of some groups")]
    NoScope,
    /// Nobody revokes himself.
    #[error("nobody revokes himself")]
    Oneself,
    /// No such ask, or it was forgotten.
    #[error("there is no ask {0}")]
    NoSuchAsk(AskId),
    /// Somebody answered it, or it is over: its state.
    #[error("ask {0} is {1} already")]
    AskAnswered(AskId, String),
    /// Another person has said the same, and it waits for an approval: to approve is to answer that.
    #[error("another person has said so, and {0} waits for an approval")]
    AskOpen(AskId),
    /// Who has certified something does not approve of it, too.
    #[error("whoever certified or proposed what {0} is about does not approve of it, too")]
    SamePerson(AskId),
    /// The configuration in force has no such device for that host.
    #[error("no device `{0}` is configured to cut off `{1}` for that group")]
    NoSuchDevice(DeviceName, HostName),
    /// No such open alarm.
    #[error("there is no open alarm {0}")]
    NoSuchAlarm(AlarmId),
    /// No such drill, or it was forgotten.
    #[error("there is no drill {0}")]
    NoSuchDrill(DrillId),
    /// There is a verdict already.
    #[error("drill {0} has ended")]
    DrillEnded(DrillId),
    /// A plane is left by all already.
    #[error("{0} goes on: one plane is left at a time")]
    Evacuating(EvacuationId),
    /// None is.
    #[error("no plane is being left")]
    NoEvacuation,
    /// No such shift, or it was forgotten.
    #[error("there is no shift {0}")]
    NoSuchShift(ShiftId),
    /// That cannot be done to it as it stands.
    #[error("shift {0} is {1}")]
    ShiftIs(ShiftId, shift::State),
    /// Not every member runs a version that knows this part of the configuration: the ruleset that it takes.
    #[error(
        "it has parts that need ruleset {0}, and a member runs a version that does not know it"
    )]
    NeedsRuleset(u32),
    /// It is about another configuration than the one in force.
    #[error("configuration {0} is not in force")]
    OtherConfiguration(u64),
    /// No such group.
    #[error("there is no group `{0}`")]
    NoSuchGroup(GroupName),
    /// No such plane.
    #[error("there is no plane `{0}`")]
    NoSuchPlane(PlaneName),
    /// No such question, or it is closed.
    #[error("the question {0} is closed")]
    QuestionClosed(QuestionId),
    /// No such switchover.
    #[error("there is no switchover {0}")]
    NoSuchSwitchover(SwitchoverId),
    /// The route has changed since.
    #[error("based on epoch {base}, but the route is at {current}")]
    StaleEpoch {
        /// The epoch that the command was based on.
        base: Epoch,
        /// The current one.
        current: Epoch,
    },
    /// The group is there already.
    #[error("the group is on `{0}` already")]
    AlreadyThere(PlaneName),
    /// A guard is closed.
    #[error("{}", self.each().join("; "))]
    Held(Vec<Hold>),
    /// The ballots do not say that the target is up.
    #[error("the target is not up: {0}")]
    TargetNotUp(String),
    /// The switchover is not in a state for this.
    #[error("the switchover is {0}")]
    NotNow(State),
    /// An observer's older words.
    #[error("older than what member {0} said before")]
    OldNews(MemberId),
    /// The same idempotency key with another body.
    #[error("the idempotency key `{0}` was used for another request")]
    KeyReused(String),
    /// The lease of the group is not in a state for this.
    #[error("{0}")]
    Lease(TenureError),
    /// The group has no lease: both planes may act.
    #[error("group `{0}` is not exclusive")]
    NotExclusive(GroupName),
    /// A plane is opened only with the word that nobody acts on the other.
    #[error("nothing says that nobody acts on the plane that was fenced")]
    NoProof,
    /// The plane that was to be routed to may not act.
    #[error("plane {0} may not act")]
    NotActive(PlaneName),
    /// A group of this name was removed or made shared, and somebody may still act for it.
    #[error("`{0}` was exclusive, and somebody may still act for it")]
    StillFenced(GroupName),
    /// The target's data is too far behind: in words.
    #[error("the target is not caught up: {0}")]
    Behind(String),
    /// Whoever skips the wait for a target that is behind says how much may be lost.
    #[error("the target is not caught up, and no loss is accepted")]
    NoLossNamed,
    /// The program that comes before has not ended well.
    #[error("its hook `before` has not ended well")]
    NotPrepared,
    /// The plane was opened: what it wrote would be lost on the way back.
    #[error(
        "plane {0} could act: what it wrote would be lost on the way back, unless a person knows better"
    )]
    MayHaveWritten(PlaneName),
    /// The plane that this switchover leaves was opened, and users were never sent there.
    #[error("users were never sent to {0}: there is no way back to it")]
    NoWayBack(PlaneName),
    /// A group becomes exclusive or shared while nothing moves it: in words, what does.
    #[error("the kind of group `{0}` cannot be changed now: {1}")]
    KindHeld(GroupName, String),
    /// One person alone does not move this group.
    #[error("two persons have to want a move of `{0}`")]
    TwoPersons(GroupName),
    /// No such safety rule.
    #[error("there is no rule `{0}`")]
    NoSuchRule(RuleName),
}

impl RefusalReason {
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
