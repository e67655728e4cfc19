//! The ledger (F3): what the cluster has agreed, as a fold of commands.
//!
//! `command` says what can be logged, `envelope` how it is written, `apply` and `dispatch` fold it into `state`, `audit` chains the bytes.
//! Each capability has a folder, and a store whose fields only that folder can change. Logic that needs one store is a method of it.
//! Steps that span capabilities are functions; those that only read take `&Ledger`.

mod access;
mod alarm;
mod apply;
mod approval;
mod audit;
mod author;
mod command;
mod command_reasons;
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
mod guard;
mod kept;
mod layout;
mod lease;
mod member;
mod outage;
mod outcome;
#[cfg(any(feature = "mutants", debug_assertions))]
mod planted_faults;
mod question;
mod reads;
mod request_outcomes;
mod restore;
mod routing;
mod settings;
mod shift;
mod since;
mod snapshot;
mod state;
mod state_digest;
mod store;
mod switchover;
mod timers;
mod upgrade;

#[cfg(test)]
mod tests;

pub use crate::policy::{Budget, FlapLimit, Mode, OutWhen, Policy, WhenBothDown};
pub use access::apply::logins_told;
pub use access::token::{TokenChange, TokenState};
pub use alarm::format::Format;
pub use alarm::kind::AlarmKind;
pub use alarm::receiver::Wording;
pub use alarm::site::site_behind;
pub use alarm::state::{Alarm, Alarms, Condition, Notice, Phase};
pub use approval::apply::denied_ask;
pub use approval::ask::{ApprovalRequest, AskState, Certifies};
pub use audit::{Audit, AuditHead, AuditLine, AuditLink, AuditPage, AuditRecord};
pub use author::{ClientKey, Done, RequestKey};
pub use command::{Command, ConfigCommand};
pub use drill::command::DrillCommand;
pub use drill::obstacles::{against_drill, drill_obstacles};
pub use drill::schedule::SCHEDULE;
pub use drill::state::Drills;
pub use drill::status::{drilled_lately, licensed, licensed_at, rehearsed};
pub use envelope::{Envelope, FORMAT, RULESET};
pub use evacuation::command::{AbortEvacuationCommand, EvacuateCommand, Evacuation, Evacuations};
pub use evacuation::leaving::{against_evacuation, evacuation_plan};
pub use event::{EventKind, Events, LoggedEvent};
pub use event_about::About;
pub use facts::{member_sites, unstable, unstable_planes};
pub use freeze::apply::{calendars, freeze_begun};
pub use freeze::placed::{CALENDAR, Restriction, RestrictionAuthor};
pub use gateway::may_outrank;
pub use groups::GroupState;
pub use guard::rules::{broken_rules, depend, rules_against, shared_down};
pub use guard::snapshot::guards_of;
pub use kept::Kept;
pub use lease::fence::lease_entries;
pub use lease::proof::{AllUnreturned, FenceProof, Unreturned};
pub use member::command::{MemberCommand, MemberWish, NewFile, Transition};
pub use member::roster::Roster;
pub use member::state::{Members, Replacement, ReplacementStep, Retired};
pub use outage::downtime::months_until;
pub use outage::faults::{failed_checks, failed_checks_of, keep_new_faults};
pub use outage::month::{Downtime, Month, Months};
pub use outage::records::{find_outage, newest_outage_of, outages};
pub use outage::state::{Fault, Outage, OutageEnd, OutageResult, SharedFault};
pub use outage::times::seen_within_ms;
pub use outcome::{Applied, Outcome, RefusalReason, Refused};
pub use question::apply::time_for_many;
pub use question::changes::verdict_since;
pub use question::state::{Ballot, ObserverState, Question};
pub use question::verdicts::{Evidence, verdicts, votes_on_health};
pub use reads::outcome_of_key;
pub use restore::apply::{Restore, RestoreError, first_member_id};
pub use restore::backup::{Backup, BackupError, BackupHeader};
pub use restore::reads::lineage_of;
pub use restore::record::{Restored, TOKENS_RESTORED};
pub use restore::replay::replay_store;
pub use settings::apply::{is_repeated_config, may_configure, with_addresses_of};
pub use settings::cluster::{
    Cluster, Device, DoorCheck, FreezeWindow, GatewayRoute, Goals, Group, Member, Notify,
    NotifyKind, Observer, OnSwitch, Plane, ProxyProtocol, Role, Timing,
};
pub use settings::comparison::{ComparisonSettings, Metric, MetricLabels, MetricSource};
pub use settings::diff::{Change, changes};
pub use settings::kept::KeptConfig;
pub use settings::words::{as_written, key_as_written};
pub use shift::apply::against_shift;
pub use shift::command::{ShiftCommand, ShiftControl, SteerCommand};
pub use shift::state::Shifts;
pub use since::{
    ALARMS_SINCE, DRILLS_SINCE, EVIDENCE_SINCE, GUARDS_SINCE, HEALTH_SINCE, INSIGHT_SINCE,
    KEYS_SINCE, KINDS_SINCE, LEASES_SINCE, MEMBERS_SINCE, MONTHS_SINCE, PROPOSER_SINCE,
    REASONS_SINCE, RECONFIGURE_SINCE, RESTORE_SINCE, TOKENS_SINCE, WATCHED_SINCE,
};
pub use snapshot::SnapshotError;
pub use state::Ledger;
pub use state_digest::Look;
pub use switchover::admit::{By, against_switch, takes_two};
pub use switchover::budget::any_dwell_runs;
pub use switchover::command::{HookReceipt, InterveneCommand, Move, Proposal, SwitchCommand};
pub use switchover::failback::goes_home;
pub use switchover::hooks::{caught_up, hooks_of, known_lag, prepared};
pub use switchover::kept::{FAILBACK, GoesHome};
pub use switchover::passed_over::passed_over;
pub use switchover::propose::foregone_proposal;
pub use upgrade::command::UpgradeCommand;

/// Limits of the replicated state; nothing in it grows without one of these.
pub mod limits {
    use std::time::Duration;

    /// A record with this many steps gets no more marks for changes of the leader. Its own steps need the room.
    pub const STEPS_BEFORE_MARKS: usize = 8;
    /// Most ended switchovers that are kept, in addition to the last one of each group. Up to twice this number may remain
    /// for a while. The oldest are removed first.
    pub const SWITCHOVERS_KEPT: usize = 1_000;
    /// Most outcomes of requests that are kept in case a request is repeated. The oldest are removed first.
    pub const OUTCOMES_KEPT: usize = 10_000;
    /// Most refused groups in an outcome that is kept. An outcome with more is not kept, and the request can be repeated.
    pub const REFUSALS_KEPT: usize = 16;
    /// Time for which outcomes of requests are kept, measured by the replicated log.
    pub const OUTCOMES_KEPT_FOR: Duration = Duration::from_secs(24 * 3600);
    /// Most links of the audit chain that the state holds. Older ones are in the log.
    pub const AUDIT_LINKS: usize = 16;
    /// Most times of automatic switchovers that are kept per group. The largest budget counts as many.
    pub const AUTOMATIC_TIMES_KEPT: usize = 1_000;
    /// Most groups in open confirmation rounds that do not make the rounds longer.
    pub const ASKED_EASILY: usize = 100;
    /// Each group beyond [`ASKED_EASILY`] extends all confirmation rounds by this time. Ten thousand groups keep all
    /// observers busy. A round that closes before its answers arrive is wasted and must be repeated.
    pub const ASKED_GROUP: Duration = Duration::from_millis(1);
    /// Most open and recently closed confirmation rounds that are kept.
    pub const QUESTIONS_KEPT: usize = 64;
    /// Most configuration texts that are kept for a rollback, including the active one.
    pub const CONFIGS_KEPT: usize = 16;
    /// Most bytes of configuration texts that are kept for a rollback. The active one is kept at any size.
    pub const CONFIGS_BYTES: usize = 4 << 20;
    /// Most replaced controllers that are remembered. An older one is refused too, but is not told that it was replaced.
    pub const RETIRED_KEPT: usize = 64;
    /// Most differences between two configurations that are shown individually.
    pub const CHANGES_SHOWN: usize = 1_000;
    /// Most events that are kept for clients that follow them. The oldest are removed first.
    pub const EVENTS_KEPT: usize = 2_000;
    /// Most changes of verdicts in one entry that have an event each. More share one event for each plane and verdict.
    pub const VERDICTS_TOLD: usize = 8;
    /// Most changes of one verdict that have an event until it is stable again. One more event says that it flaps.
    pub const VERDICT_CHANGES_TOLD: u8 = 8;
    /// A verdict that has not changed for this time is stable.
    pub const VERDICT_STABLE: Duration = Duration::from_secs(5 * 60);
    /// Most by which a gateway that follows a newer epoch can raise the epoch of the cluster.
    pub const EPOCHS_RAISED: u64 = 1_000_000;
    /// Most closed approval requests that are kept for the people who asked or answered. The oldest are removed first.
    pub const ASKS_KEPT: usize = 200;
    /// Most approval requests of one proposer within `ask_expires`, open or closed. Further ones are refused.
    pub const PROPOSALS_EACH: usize = 8;
    /// Most approval requests of all proposers together within `ask_expires`. Further ones are refused.
    pub const PROPOSALS: usize = 32;
    /// Most closed approval requests of proposers that are kept, in addition to [`ASKS_KEPT`]. The oldest are removed first.
    pub const PROPOSALS_KEPT: usize = 64;
    /// A group without a successful drill in this time counts as not practised, unless `[goals] drill` sets another time.
    pub const DRILLED_WITHIN: Duration = Duration::from_secs(90 * 24 * 3600);
    /// Most drills under way at once. Further ones are refused.
    pub const DRILLS_AT_ONCE: usize = 64;
    /// Most ended drills that are kept. This holds a year of weekly drills of twenty groups. The oldest are removed first.
    pub const DRILLS_KEPT: usize = 2_000;
    /// Longest drill that one person can start for a group whose moves need two persons.
    pub const DRILL_ALONE: Duration = Duration::from_secs(15 * 60);
    /// One group in this many may return to its preferred plane at a time, and always at least one.
    pub const FAILBACK_SHARE: usize = 20;
    /// Pause before a group is checked again that could not return to its healthy preferred plane.
    pub const FAILBACK_LOOK: Duration = Duration::from_secs(10);
    /// Most groups that move at once during an evacuation.
    pub const EVACUATED_AT_ONCE: u32 = 500;
    /// Most months for which outages are counted. The oldest are removed first.
    pub const MONTHS_KEPT: usize = 36;
    /// If an observer saw a failure more than this time before the quorum did, it counts as a different failure.
    pub const SEEN_BEFORE: Duration = Duration::from_secs(60);
    /// Most ended outages that are kept. Up to twice this number may remain for a while. The oldest are removed first.
    pub const OUTAGES_KEPT: usize = 1_000;
    /// Most characters that are kept of what a failed check saw. The rest is cut off.
    pub const FAULT_CHARS: usize = 160;
    /// Most different results of failed checks that an observer logs in full at once. Of further ones it logs only the class,
    /// such as `wrong answer`.
    pub const FAULTS_IN_FULL: usize = 16;
    /// Most results of failed checks that a record, an event or an alarm has for each plane.
    pub const FAILED_CHECKS_KEPT: usize = 3;
    /// Most evacuations that are kept. The oldest are removed first.
    pub const EVACUATIONS_KEPT: usize = 20;
    /// Most gradual shifts under way at once. Further ones are refused.
    pub const SHIFTS_AT_ONCE: usize = 16;
    /// Most ended gradual shifts that are kept. The oldest are removed first.
    pub const SHIFTS_KEPT: usize = 200;
    /// Most agents without a report that they had stopped that a switchover's record names.
    pub const UNSAID_NAMED: usize = 8;
    /// Most agents that are remembered because they never reported that they had stopped. Further ones appear only in an
    /// event.
    pub const UNRETURNED_KEPT: usize = 1_000;
    /// Most open alarms of one kind. One alarm of the kind `more` reports the number of further ones.
    pub const ALARMS_OF_KIND: usize = 200;
    /// Most simultaneous failovers from one plane that have an alarm each. If there are more, they share one alarm.
    pub const FAILOVERS_TOLD: usize = 3;
    /// Most groups that a shared failover alarm names, and most services that it names per group. Further ones are only
    /// counted.
    pub const FAILOVERS_NAMED: usize = 3;
    /// A delay of a move that is shorter than this is not recorded.
    pub const DELAY_TOLD: Duration = Duration::from_secs(1);
    /// Most reasons for the delay of one move that are recorded separately.
    pub const DELAYS_KEPT: usize = 8;
    /// Most notices that are kept because a receiver still lacks them. The oldest of the most frequent kind are removed
    /// first.
    pub const NOTICES_KEPT: usize = 2_000;
    /// Most characters that are kept of the address of a failed login. The rest is cut off.
    pub const ADDRESS_CHARS: usize = 64;
    /// Most tokens in the log, including revoked ones. The same limit applies separately to revoked names without a token.
    /// An expired token is removed when its place is needed.
    pub const TOKENS: usize = 1_000;
    /// Shortest time between the expiry of a token and its removal. The leader's clock may be ahead.
    pub const EXPIRED_FOR: Duration = Duration::from_secs(3600);
    /// Most restores that the state records. The oldest are removed first.
    pub const RESTORES_KEPT: usize = 8;
    /// Most generations that one restore may advance. More would make the new DNS serials look older than the old ones.
    pub const GENERATIONS_SKIPPED: u32 = 1_000;
    /// Most characters of a reason that a person gives. The rest is cut off.
    pub const REASON_MAX: usize = 1_000;
}
