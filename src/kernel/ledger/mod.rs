//! The ledger: the replicated state, built by applying the
//! commands of the log in order.
//!
//! `command` defines the commands and `envelope` their encoding. `apply` and `dispatch` apply them
//! to `state`, and `audit` chains the hashes of the entries.
//!
//! Each capability (a feature such as drills, alarms or leases) has a directory, and a store whose
//! fields only the modules in that directory can change. Logic that needs one store is a method of
//! that store. Steps that span capabilities are functions, which take `&Ledger` if they only read.

mod access;
mod alarm;
mod apply;
mod approval;
mod arbiter;
mod audit;
mod author;
mod command;
mod conditions;
mod database;
mod dispatch;
mod drill;
mod envelope;
mod evacuation;
mod event;
mod event_about;
mod facts;
mod freeze;
mod gateway;
mod groups;
mod kept;
mod layout;
mod lease;
mod member;
mod outage;
mod outcome;
mod reads;
mod request_outcomes;
mod restore;
mod rewind;
mod round;
mod routing;
mod ruleset;
mod settings;
mod shift;
mod snapshot;
mod split;
mod standby;
mod state;
mod state_digest;
mod store;
mod switchover;
mod timers;
mod upgrade;
mod users;

#[doc(hidden)]
pub mod testing;

pub use crate::policy::{Budget, FlapLimit, Mode, OutWhen, Policy, WhenBothDown, WhenSlow};
pub use access::effect::{Affected, Effect, EffectKind};
pub use access::logout::{Logouts, SessionId};
pub use access::token::{TokenChange, TokenState};
pub(crate) use alarm::audience::Addressee;
pub use alarm::audience::{Audience, Severity};
pub use alarm::chat::{Chat, ChatService};
pub use alarm::format::Format;
pub use alarm::incident::Incident;
pub use alarm::kind::AlarmKind;
pub use alarm::receiver::Wording;
pub use alarm::state::{Alarm, Alarms, Condition, Notice, Phase, Readers};
pub use approval::ask::{ApprovalRequest, ApprovalState, AskState, Certifies};
pub use arbiter::cure::{AdvisedSwitch, Cure};
pub use audit::{Audit, AuditHead, AuditLine, AuditLink, AuditPage, AuditRecord};
pub use author::{Attribution, ClientKey, RequestKey};
pub use command::{Command, ConfigCommand};
pub use database::order::GivenOrder;
pub use database::state::{DatabaseStatus, Logged};
pub use drill::command::DrillCommand;
pub(crate) use drill::data::awaited_row;
pub use drill::schedule::SCHEDULE;
pub use drill::state::Drills;
pub use envelope::{Envelope, FORMAT};
pub use evacuation::command::{
    AbortEvacuationCommand, EvacuateCommand, Evacuation, EvacuationDrill, EvacuationWatch,
    Evacuations, WayBack,
};
pub use event::{EventKind, Events, LoggedEvent};
pub use event_about::About;
pub use freeze::restriction::{CALENDAR, Restriction, RestrictionAuthor};
pub use groups::GroupState;
pub use kept::RecordHistory;
pub use lease::proof::{AllUnreturned, FenceProof, Unreturned};
pub use member::command::{MemberCommand, MemberWish, NewFile, Transition};
pub use member::roster::Roster;
pub use member::state::{Members, Replacement, ReplacementStep, Retired};
pub use outage::faults::keep_new_faults;
pub use outage::month::{Downtime, Month, Months};
pub use outage::state::{Fault, Outage, OutageEnd, OutageResult, SharedFault};
pub use outage::times::MeasuredFault;
pub use outcome::{Applied, Outcome, RefusalReason, Refused};
pub use restore::apply::{Restore, RestoreError, first_member_id};
pub use restore::backup::{Backup, BackupError, BackupHeader};
pub use restore::record::{Restored, TOKENS_RESTORED};
pub use restore::replay::{ReplayError, replay_store};
pub use round::state::{Ballot, ObserverState, Question};
pub use round::verdicts::Evidence;
use ruleset::Ruleset;
pub use ruleset::{PREVIOUS_RULESET, RULESET};
pub use settings::apply::with_addresses_of;
pub use settings::as_written::{as_written, key_as_written};
pub use settings::cluster::{
    Cluster, Device, FreezeWindow, GatewayRoute, Goals, Group, Member, Notify, NotifyKind,
    Observer, Plane, PublicEndpointCheck, Role, Timing,
};
pub use settings::comparison::{ComparisonSettings, Metric, MetricLabels, MetricSource};
pub use settings::diff::{Change, changes};
pub use settings::kept::KeptConfig;
pub use shift::command::{ShiftCommand, ShiftControl, SteerCommand};
pub use shift::relief::ReliefCommand;
pub use shift::state::Shifts;
pub use snapshot::SnapshotError;
pub use split::comeback::{SPLIT, SplitReturn};
pub(crate) use split::comeback::{SplitWait, is_automatic_return};
pub(crate) use split::course::Course;
pub use split::{SplitStatus, percentages};
pub use standby::command::{SiteDrillCommand, StandbyNews};
pub use standby::proof::{OpenFinding, Passed, PeakShare, Proofs};
pub use state::Ledger;
pub use state_digest::StateVisitor;
pub use switchover::admit::Authorization;
pub use switchover::command::{HookReceipt, InterveneCommand, Move, Proposal, SwitchCommand};

pub use crate::switchover::{FAILBACK, FOLLOWS};
pub use switchover::kept::GoesHome;
pub use switchover::last_move::LastMove;
pub(crate) use switchover::last_move::is_failback_given_up;
pub use upgrade::command::UpgradeCommand;
pub use users::errors::{ErrorContext, UserErrors};
pub use users::trial::{Setback, SetbackKind, Trial, is_take_back};
pub use users::way_in::{DeadWayIn, WayInVotes};
pub use users::withdrawn::{Withdrawal, WithdrawalCause, Withdrawn};

/// Limits of the replicated state. Everything in the state that can grow is bounded by one of them.
///
/// A *proposer* is a caller of the API with the role `proposer`, such as an AI assistant. It may
/// read, and may request approval of a planned switchover.
pub mod limits {
    use std::time::Duration;

    /// Time after an incident's first page in which any related alarm joins it, and pages nobody again.
    pub const INCIDENT_GATHERS: Duration = Duration::from_secs(120);
    /// A switchover record notes a change of leader only while it has fewer steps than this. That
    /// leaves room for the switchover's own steps.
    pub const STEPS_BEFORE_MARKS: usize = 8;
    /// Maximum number of ended switchovers that are retained, in addition to the last one of each
    /// group. Up to twice as many may remain for a while. The oldest are removed first.
    pub const SWITCHOVERS_KEPT: usize = 1_000;
    /// Maximum number of request outcomes that are retained to answer repeated requests. The oldest
    /// are removed first.
    pub const OUTCOMES_KEPT: usize = 10_000;
    /// Maximum number of refused groups in a retained outcome. A larger outcome is not retained, so
    /// its request can be run again.
    pub const REFUSALS_KEPT: usize = 16;
    /// Time for which request outcomes are retained, measured by the replicated log.
    pub const OUTCOMES_KEPT_FOR: Duration = Duration::from_secs(24 * 3600);
    /// The log's wall time is set back if it is more than this ahead of the clocks of a majority.
    /// With a smaller lead, it does not advance until the clocks catch up.
    pub const TIME_AHEAD: Duration = Duration::from_secs(30);
    /// Maximum number of audit chain links in the replicated state. Older ones are in the log.
    pub const AUDIT_LINKS: usize = 16;
    /// Maximum number of timestamps of automatic switchovers that are retained per group. This is
    /// also the largest budget.
    pub const AUTOMATIC_TIMES_KEPT: usize = 1_000;
    /// Number of groups in open confirmation rounds up to which the rounds are not extended.
    pub const ASKED_EASILY: usize = 100;
    /// A decision that moves at least this many groups also changes the routes of the shared ones.
    /// Otherwise that takes another log entry, for which many groups would queue.
    pub const ROUTED_TOGETHER: usize = 10;
    /// Before ruleset 12, the time by which each group beyond [`ASKED_EASILY`] extends all
    /// confirmation rounds.
    pub const ASKED_GROUP: Duration = Duration::from_millis(1);
    /// Time by which each group beyond [`ASKED_EASILY`] extends all confirmation rounds. A round
    /// that closes before its groups have moved must be repeated, so an overloaded cluster would
    /// never finish.
    pub const ROUND_TIME_PER_GROUP: Duration = Duration::from_millis(20);
    /// Longest time by which confirmation rounds are extended.
    pub const ROUND_EXTENSION_MAX: Duration = Duration::from_secs(60);
    /// Maximum number of open and recently closed confirmation rounds that are retained.
    pub const QUESTIONS_KEPT: usize = 64;
    /// Maximum number of configuration texts that are retained for a rollback, including the active
    /// one.
    pub const CONFIGS_KEPT: usize = 16;
    /// Maximum total size in bytes of the configuration texts that are retained for a rollback. The
    /// active one is retained at any size.
    pub const CONFIGS_BYTES: usize = 4 << 20;
    /// Maximum number of removed groups whose plane and state are remembered. The oldest are
    /// forgotten first, but never those that the latest change removed.
    pub const REMOVED_GROUPS_KEPT: usize = 1_000;
    /// Maximum number of routes, DNS names and services that are remembered of one removed group.
    /// For those beyond the limit, nothing stops a new group from serving them on the other plane.
    pub const ANCHORS_KEPT: usize = 32;
    /// Maximum number of former names that are remembered of one group. The oldest are forgotten
    /// first.
    pub const FORMER_NAMES_KEPT: usize = 8;
    /// Maximum number of groups that get an event each when one configuration removes them, renames
    /// them or adds them again. One further event counts the rest.
    pub const GROUP_CHANGES_TOLD: usize = 16;
    /// Maximum number of replaced controllers that are remembered. An older one is still refused,
    /// but is not told that it was replaced.
    pub const RETIRED_KEPT: usize = 64;
    /// Maximum number of differences between two configurations that are listed individually.
    pub const CHANGES_SHOWN: usize = 1_000;
    /// Maximum number of events that are retained for clients. The oldest are removed first.
    pub const EVENTS_KEPT: usize = 2_000;
    /// Maximum number of verdict changes in one log entry that get an event each. Beyond that,
    /// there is one event per plane and verdict.
    pub const VERDICTS_TOLD: usize = 8;
    /// Maximum number of events for changes of one verdict until it is stable again. One further
    /// event reports that it is flapping.
    pub const VERDICT_CHANGES_TOLD: u8 = 8;
    /// Time without a change after which a verdict counts as stable.
    pub const VERDICT_STABLE: Duration = Duration::from_secs(5 * 60);
    /// Maximum amount by which a gateway that follows a newer epoch can raise the cluster's epoch.
    pub const EPOCHS_RAISED: u64 = 1_000_000;
    /// Maximum number of closed approval requests that are retained for the operators involved. The
    /// oldest are removed first.
    pub const ASKS_KEPT: usize = 200;
    /// Maximum number of approval requests by one proposer within `ask_expires`, open or closed.
    /// Further ones are refused.
    pub const PROPOSALS_EACH: usize = 8;
    /// Maximum number of approval requests by all proposers together within `ask_expires`. Further
    /// ones are refused.
    pub const PROPOSALS: usize = 32;
    /// Maximum number of closed approval requests by proposers that are retained, in addition to
    /// [`ASKS_KEPT`]. The oldest are removed first.
    pub const PROPOSALS_KEPT: usize = 64;
    /// Time without a successful drill after which a group counts as untested, unless
    /// `[goals] drill` sets another time.
    pub const DRILLED_WITHIN: Duration = Duration::from_secs(90 * 24 * 3600);
    /// Time for which the evidence that users fail counts, unless the leader renews it.
    pub const USER_ERRORS_LAST: Duration = Duration::from_secs(6);
    /// Maximum number of concurrent drills. Further ones are refused.
    pub const DRILLS_AT_ONCE: usize = 64;
    /// Maximum number of ended drills that are retained, enough for a year of weekly drills of
    /// twenty groups. The oldest are removed first.
    pub const DRILLS_KEPT: usize = 2_000;
    /// Longest drill that a single operator can start for a group whose switchovers need two
    /// operators.
    pub const DRILL_ALONE: Duration = Duration::from_secs(15 * 60);
    /// One group in this many may fail back at a time, and always at least one.
    pub const FAILBACK_SHARE: usize = 20;
    /// Delay before the next attempt, when a group could not fail back to its healthy preferred
    /// plane.
    pub const FAILBACK_LOOK: Duration = Duration::from_secs(10);
    /// Longest time by which slow controllers extend a timeout.
    pub const ALLOWANCE_MAX: Duration = Duration::from_secs(120);
    /// Time in which a switchover must end, beyond the configured timeouts of its steps.
    pub const MOVE_WITHIN: Duration = Duration::from_secs(5 * 60);
    /// Time for which a drill or an evacuation tries to bring a group back.
    pub const RETURN_WITHIN: Duration = Duration::from_secs(10 * 60);
    /// Maximum number of values in a group's `pin`. Each route of the group carries them all.
    pub const PINS: usize = 100;
    /// Maximum length of a pinned value, and of the name in `sticky`.
    pub const PIN_BYTES: usize = 128;
    /// Time for which both planes must be healthy before a split returns, unless the group has
    /// `failback`.
    pub const SPLIT_RETURNS_AFTER: Duration = Duration::from_secs(60);
    /// Maximum number of times that this wait doubles, when the return of a split does not last.
    pub const SPLIT_DOUBLINGS: u8 = 6;
    /// A split's return has not lasted if the same plane fails again within this time.
    pub const SPLIT_SETTLES: Duration = Duration::from_secs(3600);
    /// Time for which an evacuation waits until the standby of a database has the data.
    pub const EVACUATION_STANDBY_WAIT: Duration = Duration::from_secs(120);
    /// Maximum number of groups that move at once during an evacuation.
    pub const EVACUATED_AT_ONCE: u32 = 500;
    /// Maximum number of months for which outage statistics are retained. The oldest are removed
    /// first.
    pub const MONTHS_KEPT: usize = 36;
    /// A failure that an observer saw more than this time before the quorum did counts as a
    /// separate failure. From ruleset 12 on, the checks' own timing sets this limit.
    pub const SEEN_BEFORE: Duration = Duration::from_secs(60);
    /// Maximum number of ended outages that are retained. Up to twice as many may remain for a
    /// while. The oldest are removed first.
    pub const OUTAGES_KEPT: usize = 1_000;
    /// Time after a move in which failing users count against it.
    pub const MOVE_WATCHED: Duration = Duration::from_secs(5 * 60);
    /// Time for which a trial that has failed is remembered, and an aborted one is not repeated.
    pub const SETBACK_KEPT: Duration = Duration::from_secs(3_600);
    /// Maximum length, in characters, of the stored error of a failed check. Longer errors are
    /// truncated.
    pub const FAULT_CHARS: usize = 160;
    /// Maximum number of distinct check errors that an observer logs in full at once. For further
    /// ones it logs only the class, such as `wrong answer`.
    pub const FAULTS_IN_FULL: usize = 16;
    /// Maximum number of failed checks per plane that a record, an event or an alarm lists.
    pub const FAILED_CHECKS_KEPT: usize = 3;
    /// Maximum number of evacuations that are retained. The oldest are removed first.
    pub const EVACUATIONS_KEPT: usize = 20;
    /// Default time for which an evacuation watches the users after its last move.
    pub const EVACUATION_WATCH: Duration = Duration::from_secs(30);
    /// Longest such time.
    pub const EVACUATION_WATCH_MAX: Duration = Duration::from_secs(24 * 3_600);
    /// Maximum number of drills of whole planes that are retained. The oldest are removed first.
    pub const SITE_DRILLS_KEPT: usize = 100;
    /// Maximum number of obstacles or findings in the reason for the verdict of such a drill.
    pub const SITE_OBSTACLES: usize = 10;
    /// Maximum number of concurrent gradual shifts. Further ones are refused.
    pub const SHIFTS_AT_ONCE: usize = 16;
    /// Maximum number of ended gradual shifts that are retained. The oldest are removed first.
    pub const SHIFTS_KEPT: usize = 200;
    /// Maximum number of agents that a switchover record names as not having confirmed their stop.
    pub const UNSAID_NAMED: usize = 8;
    /// Maximum number of agents that are remembered as never having confirmed their stop. Further
    /// ones appear only in an event.
    pub const UNRETURNED_KEPT: usize = 1_000;
    /// Maximum number of open alarms of one kind. One alarm of the kind `more` counts the rest.
    pub const ALARMS_OF_KIND: usize = 200;
    /// Maximum number of simultaneous failovers from one plane that get an alarm each. Beyond that,
    /// they share one alarm.
    pub const FAILOVERS_TOLD: usize = 3;
    /// Maximum number of groups that the page about a lost site names to a team.
    pub const TEAM_GROUPS_NAMED: usize = 20;
    /// Maximum number of groups that a shared failover alarm names, and of services that it names
    /// per group. The rest are only counted.
    pub const FAILOVERS_NAMED: usize = 3;
    /// Shortest delay of a switchover that is recorded.
    pub const DELAY_TOLD: Duration = Duration::from_secs(1);
    /// Maximum number of reasons for the delay of one switchover that are recorded separately.
    pub const DELAYS_KEPT: usize = 8;
    /// Maximum number of alarm notifications that wait for delivery to a receiver. The oldest of
    /// the most frequent kind are removed first.
    pub const NOTICES_KEPT: usize = 2_000;
    /// Maximum length, in characters, of the stored address of a failed login. Longer addresses are
    /// truncated.
    pub const ADDRESS_CHARS: usize = 64;
    /// Maximum number of tokens, including revoked ones. The same limit applies separately to
    /// revoked names without a token. An expired token is removed when room is needed.
    pub const TOKENS: usize = 1_000;
    /// Number of ended sessions that are told apart for one name. A further logout also ends older sessions.
    pub const LOGOUTS: usize = 100;
    /// Minimum time between the expiry of a token and its removal, because the log's wall time may
    /// be ahead.
    pub const EXPIRED_FOR: Duration = Duration::from_secs(3600);
    /// Maximum number of restores that are recorded. The oldest are removed first.
    pub const RESTORES_KEPT: usize = 8;
    /// Maximum number of generations by which one restore may advance. More would make the new DNS
    /// serials look older than the old ones.
    pub const GENERATIONS_SKIPPED: u32 = 1_000;
    /// Maximum length, in characters, of a reason that an operator gives. Longer reasons are
    /// truncated.
    pub const REASON_MAX: usize = 1_000;
    /// A way in is dead when it has not answered for this time. An ordinary restart of a gateway is
    /// shorter.
    pub const WAY_IN_DEAD: Duration = Duration::from_secs(5);
    /// The longest time for which gateways make users wait for a planned move.
    pub const USERS_HELD: Duration = Duration::from_secs(10);
    /// The same, if the move stops and starts an application, or copies files.
    pub const USERS_HELD_FOR_RESTART: Duration = Duration::from_secs(60);
    /// Time for which a stopping gateway serves on after DNS has withdrawn it: the default TTL.
    pub const WITHDRAWN_BEFORE_STOP: Duration = Duration::from_secs(5);
    /// Time for which users wait while a stopping gateway closes their application's database connections.
    pub const USERS_HELD_FOR_STOP: Duration = Duration::from_millis(1_500);
}
