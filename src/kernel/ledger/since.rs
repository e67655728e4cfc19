//! From which ruleset on the ledger does what. Members of an older version would judge otherwise.

/// The ruleset from which on the record of a switchover says what each guard said when it was decided.
pub const GUARDS_SINCE: u32 = 3;

/// The ruleset of which members know alarms of failovers, of checks that are not made, and of those who follow another route.
pub const WATCHED_SINCE: u32 = 8;

/// The ruleset from which on outages are counted by month, and what is seen of one is told apart from what is known of it.
pub const MONTHS_SINCE: u32 = 7;

/// The ruleset of which members know witnesses, and observers beside the members.
pub(super) const WITNESS_SINCE: u32 = 3;

/// Since this ruleset automatic switchovers are remembered whatever the budget is.
pub(super) const ALL_TIMES_SINCE: u32 = 3;

/// Since this ruleset only an automatic switchover begins a dwell, and a dead plane is left within it (see `policy::dwell`).
pub(super) const OWN_DWELL_SINCE: u32 = 8;

/// The ruleset of which members know that a group's kind may change, and ways home.
pub const KINDS_SINCE: u32 = 6;

/// The ruleset of which members know exclusive groups.
pub const LEASES_SINCE: u32 = 4;

/// The ruleset from which on there are drills.
pub const DRILLS_SINCE: u32 = 5;

/// The ruleset from which on a configuration can be replaced. Below it every member refuses as an older one does.
pub const RECONFIGURE_SINCE: u32 = 2;

/// Since this ruleset questions stay open for longer where many groups are asked about.
pub(super) const TIME_FOR_MANY_SINCE: u32 = 4;

/// First version of the ruleset in which events are kept.
pub(super) const EVENTS_SINCE: u32 = 2;

/// The ruleset from which on people are asked, alarms stand in the log, and freezes and drains end by themselves.
pub const ALARMS_SINCE: u32 = 3;

/// The ruleset from which on tokens stand in the log.
pub const TOKENS_SINCE: u32 = 2;

/// The ruleset from which on a token that has expired gives up its place.
pub(super) const EXPIRED_GO_SINCE: u32 = 3;

/// The ruleset from which on controllers can be replaced and moved.
pub const MEMBERS_SINCE: u32 = 9;

/// The ruleset from which on the state and the log hold structured reasons instead of sentences.
pub const REASONS_SINCE: u32 = 9;

/// The ruleset from which on the state records restores, and has alarms about them, about backups and about upgrades.
pub const RESTORE_SINCE: u32 = 9;

/// The ruleset from which on the state records since when verdicts stand, and events tell of their changes.
pub const HEALTH_SINCE: u32 = 10;

/// The ruleset from which on there is the role `proposer`.
pub const PROPOSER_SINCE: u32 = 11;

/// The ruleset from which on every command can have an idempotency key.
pub const KEYS_SINCE: u32 = 10;

/// The ruleset from which on the planes are compared: its settings, its alarm, and its advice in records.
pub const INSIGHT_SINCE: u32 = 11;

/// The ruleset from which on a denied request is kept for as long as it stops new requests for its group.
pub(super) const DENIALS_SINCE: u32 = 11;

/// The first ruleset whose records hold evidence about users, and that has the alarms about readiness.
pub const EVIDENCE_SINCE: u32 = 12;
