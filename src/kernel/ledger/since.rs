//! The first ruleset of each ledger behaviour. Below that ruleset the ledger must act like older
//! versions, or controllers would diverge.

/// First ruleset in which a standby plane can be scaled down, and is woken by a hook.
pub(super) const WAKE_SINCE: u32 = 12;

/// First ruleset in which a switchover's conditions are checked again before users move, a refused
/// proposal leaves the open one alone, and a group that yields waits for the others' health votes.
pub(super) const RECHECKS_SINCE: u32 = 12;

/// First ruleset in which a switchover's record stores the state of each condition at the time of
/// the decision.
pub const GUARDS_SINCE: u32 = 3;

/// First ruleset with alarms for failovers, for checks that cannot run, and for DNS servers and
/// gateways that follow a different route.
pub const WATCHED_SINCE: u32 = 8;

/// First ruleset in which outages are counted by month, and the first sighting of a failure is
/// recorded separately from its confirmation.
pub const MONTHS_SINCE: u32 = 7;

/// First ruleset with witnesses and standalone observers.
pub(super) const WITNESS_SINCE: u32 = 3;

/// First ruleset in which the times of automatic switchovers are retained regardless of the budget.
pub(super) const ALL_TIMES_SINCE: u32 = 3;

/// First ruleset in which only an automatic switchover starts a cooldown, and a group may leave a
/// failed plane during it (see `policy::dwell`).
pub(super) const OWN_COOLDOWN_SINCE: u32 = 8;

/// First ruleset with failback, and in which a group can change between shared and exclusive.
pub const KINDS_SINCE: u32 = 6;

/// First ruleset with exclusive groups.
pub const LEASES_SINCE: u32 = 4;

/// First ruleset with drills.
pub const DRILLS_SINCE: u32 = 5;

/// First ruleset in which the configuration can be replaced. Below it, every controller refuses the
/// change as an older version does.
pub const RECONFIGURE_SINCE: u32 = 2;

/// First ruleset in which confirmation rounds stay open longer if they cover many groups.
pub(super) const TIME_FOR_MANY_SINCE: u32 = 4;

/// First ruleset in which events are stored.
pub(super) const EVENTS_SINCE: u32 = 2;

/// First ruleset with approval requests, with alarms in the log, and with freezes and plane
/// exclusions that expire.
pub const ALARMS_SINCE: u32 = 3;

/// First ruleset in which tokens are stored in the log.
pub const TOKENS_SINCE: u32 = 2;

/// First ruleset in which an expired token can be removed to make room.
pub(super) const EXPIRED_GO_SINCE: u32 = 3;

/// First ruleset in which controllers can be replaced or change their address.
pub const MEMBERS_SINCE: u32 = 9;

/// First ruleset in which the state and the log hold structured reasons instead of sentences.
pub const REASONS_SINCE: u32 = 9;

/// First ruleset that records restores, and has alarms for restores, backups and upgrades.
pub const RESTORE_SINCE: u32 = 9;

/// First ruleset that records when each verdict last changed, and emits events for those changes.
pub const HEALTH_SINCE: u32 = 10;

/// First ruleset with the API role `proposer`, which may only read and request approval of a
/// planned switchover.
pub const PROPOSER_SINCE: u32 = 11;

/// First ruleset in which every command can have an idempotency key.
pub const KEYS_SINCE: u32 = 10;

/// First ruleset with the plane comparison: its settings, its alarm, and its advice in records.
pub const INSIGHT_SINCE: u32 = 11;

/// First ruleset in which a denied approval request is retained for as long as it blocks new
/// requests for its group.
pub(super) const DENIALS_SINCE: u32 = 11;

/// First ruleset in which records hold evidence that users reach a plane, and that has the alarms
/// for readiness.
pub const EVIDENCE_SINCE: u32 = 12;

/// First ruleset in which a removed group is remembered until it returns, a group can be renamed,
/// and a changed health check counts only after it has passed.
pub const SAFE_CHANGES_SINCE: u32 = 12;

/// First ruleset in which the log's wall time can be set back to the clocks of a majority of the
/// controllers.
pub const MAJORITY_TIME_SINCE: u32 = 12;

/// First ruleset with alarms about drivers, secrets, and a controller's own identity and storage.
/// From it on, failures on an excluded plane do not count as flapping.
pub const OPERATIONS_SINCE: u32 = 12;

/// First ruleset that acts on users' errors and on a slow plane, and whose route table names the
/// excluded planes.
pub const USERS_SINCE: u32 = 12;

/// First ruleset that recognises a person by the name of their single sign-on login.
pub const PERSONS_SINCE: u32 = 12;

/// First ruleset with standing splits, and in which gateways tell users apart by a cookie or header.
pub const SPLITS_SINCE: u32 = 12;

/// First ruleset with databases, and in which a switchover checks the replication lag before it
/// stops the source.
pub const DATABASES_SINCE: u32 = 12;

/// First ruleset in which a route can have several servers on a plane, and the route table names
/// the planes that are down.
pub(super) const SERVERS_SINCE: u32 = 12;

/// First ruleset in which a receiver can name the format of Teams, DingTalk, WeCom or Feishu.
pub(super) const CHATS_SINCE: u32 = 12;

/// First ruleset whose confirmation rounds stay open long enough for an overloaded cluster.
pub(super) const LONG_ROUNDS_SINCE: u32 = 12;

/// First ruleset in which a confirmation round may share its log entry with an approval, a thaw or
/// another command that closes rounds.
pub(super) const SHARED_ENTRY_SINCE: u32 = 13;

/// First ruleset in which a dead way in counts against its plane, and a receiver can name its site.
pub const SITES_SINCE: u32 = 13;

/// First ruleset in which outages count what users got, and a move away from a living plane is a
/// trial.
pub const SERVED_SINCE: u32 = 13;

/// First ruleset in which a database has concerns and orders, and a move returns from a standby that
/// was never promoted.
pub const CONCERNS_SINCE: u32 = 13;

/// First ruleset with drills of a whole plane, and in which an evacuation watches its users and has a
/// way back.
pub const STANDBY_SINCE: u32 = 13;

/// First ruleset in which groups have teams, receivers select their alarms, and the two-person rule
/// holds through drills, followers and revocations.
pub const TEAMS_SINCE: u32 = 13;

/// First ruleset in which a waiting switchover hides no failed plane, and an attempt that moved no users
/// does not replace a group's last move.
pub(super) const ATTEMPTS_SINCE: u32 = 13;

/// First ruleset in which a health check can keep its connection.
pub(super) const KEEP_ALIVE_SINCE: u32 = 13;

/// First ruleset in which a decision about many groups also changes their routes, and an entry adds
/// failed checks to an outage only once.
pub(super) const ONE_DECISION_SINCE: u32 = 13;

/// First ruleset in which the wait for the first results of a changed check is no event.
pub(super) const QUIET_CHANGES_SINCE: u32 = 13;

/// First ruleset with the arbiter's four rules, in which the bound on a database's loss outlives a failed
/// start, and confirmation rounds wait for slow controllers.
pub const ARBITER_SINCE: u32 = 14;
