//! Limits and intervals of the controller.

use std::time::Duration;

use crate::consensus::limits::PROPOSAL_BYTES;

/// An observer's message or a request to the leader is resent after this time without effect.
pub const RESEND: Duration = Duration::from_millis(500);
/// Number of an observer's states on their way to the log up to which [`RESEND`] applies.
pub(crate) const RESEND_BACKLOG: usize = 100;
/// Time by which each state beyond `RESEND_BACKLOG` delays an observer's resends. The leader is
/// probably still working through them, and copies would slow it down further.
pub(crate) const RESEND_PER_STATE: Duration = Duration::from_millis(10);
/// Longest time by which an observer's backlog delays its resends.
pub(crate) const RESEND_DELAY_MAX: Duration = Duration::from_secs(10);
/// A configuration is resent to the leader after this time without effect.
pub const RESEND_CONFIG: Duration = Duration::from_secs(3);
/// Maximum size of the command that carries a configuration, in bytes. A log entry holds slightly
/// more.
pub const COMMAND_BYTES: usize = PROPOSAL_BYTES - (64 << 10);
/// Maximum number of times that the pause between resends is doubled.
pub const RESEND_DOUBLINGS: u32 = 4;
/// Large health votes and reports are collected for this time before they are sent.
pub const GATHER: Duration = Duration::from_millis(10);
/// Health votes and reports are collected before sending if they cover at least this many services.
pub const GATHER_FROM: usize = 64;
/// Time between two ticks of the replicated log while one of its timers is open.
pub const LEDGER_TICK: Duration = Duration::from_secs(1);
/// Time between two ticks of the replicated log while only a cooldown runs. `explain` shows the
/// remaining cooldown.
pub const DWELL_TICK: Duration = Duration::from_secs(3);
/// A decision that is held only because health votes are missing is not reported before this time.
pub const VOTING: Duration = Duration::from_secs(2);
/// Longest time by which confirmation rounds about many groups delay the report of a held decision,
/// and the handover of a leader that commits too slowly.
pub(crate) const TIMEOUT_FOR_MANY: Duration = Duration::from_secs(10);
/// Shortest pause between two confirmation rounds about a group.
pub const ASK_BACKOFF_MIN: Duration = Duration::from_secs(1);
/// Longest pause between two confirmation rounds about a group, while there is no new evidence of a
/// failure on its active plane.
pub const ASK_BACKOFF_MAX: Duration = Duration::from_secs(60);
/// Maximum number of commands from observers and clients that a leader queues. Further ones are
/// dropped. The leader's own commands are bounded by the number of groups.
pub const OUTBOX: usize = 10_000;
/// Maximum total number of services in the queued commands from observers and clients. Further
/// commands are dropped.
pub const OUTBOX_WEIGHT: usize = 400_000;
/// Maximum number of pending entries whose commit latency is measured.
pub const PROPOSED: usize = 10_000;
/// Maximum number of groups or moves in one command.
pub const BATCH: usize = 500;
/// Maximum number of services in the commands of one log entry. This keeps an entry well below the
/// message size of consensus.
pub const ENTRY_WEIGHT: usize = 4_000;
/// The leader of a cluster with at least this many groups spaces out its log entries.
pub const PACED_FROM: usize = 100;
/// Number of log entries that the leader may propose at once before it spaces them out.
pub const ENTRY_BURST: u32 = 12;
/// Time between two log entries after a burst, for each group of the cluster.
pub const ENTRY_GAP_PER_GROUP: Duration = Duration::from_micros(40);
/// Longest time between two log entries after a burst.
pub(crate) const ENTRY_GAP_MAX: Duration = Duration::from_millis(100);
/// Maximum number of client requests in progress. Further ones are refused.
pub const REQUESTS: usize = 1_024;
/// Maximum number of effects in progress. Further ones wait.
pub const EFFECTS: usize = 256;
/// Pause between two checks of a new route at the same place.
pub const VERIFY_PAUSE: Duration = Duration::from_millis(100);
/// The longest time that running requests get to finish, in each stage of the hold for a planned move.
pub const REQUESTS_FINISH: Duration = Duration::from_millis(1_500);
/// The same, if the move stops an application or copies files. Its hold is long enough for a push or an upload.
pub const REQUESTS_FINISH_BEFORE_RESTART: Duration = Duration::from_secs(10);
/// Maximum number of DNS names of a group that are checked after a switchover.
pub const VERIFY_NAMES: usize = 4;
/// An effect without a receipt after this time is requested again. This is several times the
/// timeout of an effect.
pub const RECEIPT_LOST: Duration = Duration::from_secs(5);
/// An alert is sent if no agent runs an exclusive group on either plane for this time. It is sent
/// only if the cluster is not waiting for any process.
pub const NO_ACTIVE_AGENT_AFTER: Duration = Duration::from_secs(3);
/// Time for which verification waits for the remaining DNS servers, once enough of them show the
/// new route. Those that follow within it are not recorded as late.
pub const VERIFY_LINGERS: Duration = Duration::from_millis(300);
/// Timeout for querying again a DNS server that did not follow a switchover.
pub const DNS_ASKED: Duration = Duration::from_secs(1);
/// Pause before a DNS server that did not follow a switchover is queried again.
pub const DNS_BEHIND_PAUSE: Duration = Duration::from_secs(2);
/// Maximum number of zones whose serials a controller without contact to the quorum requests from
/// each other DNS server.
pub const ZONES_ASKED: usize = 64;
/// Routes that a gateway relayed count as current for this time. Gateways confirm them every few
/// seconds.
pub const RELAYED: Duration = Duration::from_secs(12);
/// After this time in contact with the quorum, a controller answers DNS from its own state,
/// whatever others report.
pub const IN_TOUCH_WINS: Duration = Duration::from_secs(10);
/// Pause between two runs of the same switchover hook.
pub const HOOK_PAUSE: Duration = Duration::from_secs(1);
/// Number of runs after which the hook that follows a switchover counts as failed.
pub const HOOK_TRIES: u32 = 3;
/// Time between two checks by the leader for groups whose replication lag must be measured.
pub const LAG_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of groups whose replication lag is measured at once. The others wait.
pub const LAGS_AT_ONCE: usize = 8;
/// An unchanged replication lag is logged again only after this time, measured by the replicated
/// log.
pub const LAG_KEPT: Duration = Duration::from_secs(60);
/// Number of failed measurements of the replication lag after which an alert is sent.
pub const LAG_FAILURES: u32 = 3;
/// If two processes report under one gateway's name, the older one takes the place of the newer one
/// only after the newer one was silent for this time.
pub const GATEWAY_SILENCE: Duration = Duration::from_secs(3);
/// Two processes that both report under one name for this time are two gateways or drivers. A
/// process and its successor overlap for less time.
pub const TWIN_OVERLAP: Duration = Duration::from_secs(10);
/// Replaces `TWIN_OVERLAP` for drivers whose target is on their own host. Such a driver never runs
/// beside its successor, so this time only allows for delayed reports.
pub const LOCAL_TWIN_OVERLAP: Duration = Duration::from_millis(500);
/// Maximum number of further processes that are remembered under one gateway's name.
pub const GATEWAY_TWINS: usize = 4;
/// A gateway that is silent for this time is forgotten when its slot is needed. The alarm about it
/// remains.
pub const GATEWAY_FORGOTTEN: Duration = Duration::from_secs(300);
/// Maximum number of gateways that are remembered.
pub const GATEWAYS: usize = 1_000;
/// The log is compacted when it exceeds this many bytes or [`LOG_ENTRIES`].
pub const LOG_BYTES: usize = 16 << 20;
/// The log is compacted when it exceeds this many entries or [`LOG_BYTES`].
pub const LOG_ENTRIES: usize = 4_096;
/// A compaction waits until it can free this many entries or [`COMPACTED_BYTES`].
pub const COMPACTED_ENTRIES: usize = 1_024;
/// A compaction waits until it can free this many bytes or [`COMPACTED_ENTRIES`].
pub const COMPACTED_BYTES: usize = 4 << 20;
/// Controllers compare their states each time this many entries are applied. With many groups, the
/// interval is longer.
pub const DIGEST_ENTRIES: u64 = 64;
/// Maximum number of log indices for which state digests are remembered.
pub const DIGESTS_KEPT: u64 = 8;
/// A controller that explains a group waits at most this time for the other observers.
pub const EXPLAIN_WAITS: Duration = Duration::from_millis(400);
/// Maximum number of services of a group for which an observer reports its samples.
pub const EXPLAINED_SERVICES: usize = 50;
/// Time between two checks by the leader for problems of the cluster.
pub const ALARM_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of approval requests that the leader examines in one check. The others follow in
/// the next check.
pub const ASKS_LOOKED_AT: usize = 500;
/// A condition must last for this time to raise an alarm. Approval requests and stuck operations
/// raise one at once.
pub const ALARM_RAISE_DELAY: Duration = Duration::from_secs(2);
/// Minimum interval between two changes to the text of open alarms.
pub const ALARM_REWORDED: Duration = Duration::from_secs(5);
/// An alarm is cleared when its condition is absent for this time. Alarms about approval requests
/// are cleared at once.
pub const ALARM_CLEARS: Duration = Duration::from_secs(6);
/// Number of failed logins at one controller that raise an alarm. A mistyped token causes fewer.
pub const FAILED_LOGINS_FOR_ALARM: u64 = 10;
/// Failed logins remain an alarm for this time after the last one.
pub const FAILED_LOGIN_ALARM_LIFE: Duration = Duration::from_secs(300);
/// Connections that gateways lost this long before a switchover count towards it. Their cause may
/// be older than the switchover.
pub const LOSSES_BEFORE: Duration = Duration::from_secs(10);
/// Connections that gateways lost up to this time after the end of a switchover count towards it.
pub const LOSSES_AFTER: Duration = Duration::from_secs(3);
/// Lost connections that are not logged within this time after a switchover are forgotten.
pub const LOSSES_FORGOTTEN: Duration = Duration::from_secs(60);
/// The comparison of the planes in a gradual shift is resent after this time without effect.
pub const COMPARED_AGAIN: Duration = Duration::from_secs(5);
/// Lost connections of one group within this time are counted together.
pub const LOSSES_STEP: Duration = Duration::from_secs(1);
/// Pause between two runs of the check in a group's `abort` table, while a drill keeps the group on
/// the other plane.
pub const ABORT_PAUSE: Duration = Duration::from_secs(2);
/// Minimum number of connections for which a percentage of failures is calculated.
pub const ABORT_COUNTED: u64 = 100;
/// Number of consecutive failures of the `abort` check after which the group returns to the plane
/// where it started.
pub const ABORT_FAILURES: u32 = 3;
/// A gateway that is silent for this time counts as lost.
pub const GATEWAY_LOST: Duration = Duration::from_secs(10);
/// A gateway that reports, but follows an older route for this time, counts as behind.
pub const GATEWAY_BEHIND: Duration = Duration::from_secs(10);
/// Maximum number of gateways that a switchover's record names as converging. Further ones are only
/// counted.
pub const CONVERGING_NAMED: usize = 20;
/// Maximum number of groups without an alarm that the leader checks at once for a held decision.
/// The limit applies separately to open confirmation rounds and to those that ended without a move.
pub const HELD_LOOKED_AT: usize = 500;
/// While a whole site may be lost, its alarms are delayed so that they can be sent as one. The
/// delay is at most `observer_silence` plus this time.
pub const SITE_WAIT: Duration = Duration::from_secs(10);
/// If more than [`HELD_LOOKED_AT`] groups have a held decision, all are checked again after this
/// time for each such number of groups, measured by the replicated log.
pub const HELD_PAUSE: Duration = Duration::from_millis(200);
/// Number of consecutive failures to deliver alarms to a receiver after which that raises an alarm
/// itself.
pub const NOTIFY_FAILS: u32 = 3;
/// Pause after the first failure to notify a receiver. Each further failure doubles it.
pub const NOTIFY_PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of times that [`NOTIFY_PAUSE`] is doubled.
pub const NOTIFY_DOUBLINGS: u32 = 6;
/// Longest pause after a failure to notify a receiver.
pub const NOTIFY_PAUSE_MAX: Duration = Duration::from_secs(60);
/// Longest delay that a receiver can request before the next message.
pub const NOTIFY_BUSY_MAX: Duration = Duration::from_secs(300);
/// After this many error responses to a message, every second attempt sends another one instead.
pub const NOTIFY_ASIDE: u32 = 8;
/// A failing message is dropped once the receiver has accepted the other one this often in a row.
/// Once is not enough: the receiver's outage may just have ended.
pub(crate) const NOTIFY_AHEAD: u32 = 2;
/// A refused message remains an alarm for at least this time, and until the receiver accepts
/// another message.
pub const NOTIFY_REFUSED_STANDS: Duration = Duration::from_secs(600);
/// Maximum number of notices in one message to a receiver whose format allows several. The others
/// follow.
pub const NOTICES_TOGETHER: usize = 100;
/// Maximum number of open alarms that are repeated at once to a receiver that expires them. The
/// others follow the next time.
pub const REPEATED: usize = 1_000;
/// Maximum number of concurrent requests to fencing devices. Further ones wait.
pub const DEVICES_AT_ONCE: usize = 8;
/// Pause before retrying a fencing device that did not cut off a host. Each further failure doubles
/// it.
pub const DEVICE_PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of times that [`DEVICE_PAUSE`] is doubled.
pub const DEVICE_DOUBLINGS: u32 = 5;
/// Longest pause before retrying a fencing device.
pub const DEVICE_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Time after its deadline in which the error text of a failed fencing device is still accepted. A
/// late confirmation that the host is cut off does not count.
pub const DEVICE_LOST: Duration = Duration::from_secs(1);
/// Time between two commands that report the number of failed logins.
pub const FAILED_LOGIN_REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Largest clock difference, in milliseconds, at which scheduled drills begin. A quorum of
/// controllers must be within it.
pub const SCHEDULE_CLOCKS_MS: u64 = 60_000;
/// An agent counts as silent if no controller received a request from it for this time plus its
/// renewal interval.
pub const AGENT_SILENT: Duration = Duration::from_secs(15);
/// A problem with an agent must last for this time to raise an alarm. A restarted agent is back by
/// then.
pub const AGENT_AWAY: Duration = Duration::from_secs(10);
/// An unhealthy standby plane of a group raises an alarm after this time. A software release may
/// take that plane down briefly.
pub const STANDBY_AWAY: Duration = Duration::from_secs(60);
/// An agent's name stays reserved for this time plus its renewal interval. This is longer than
/// [`CARD`].
pub const NAME_HELD: Duration = Duration::from_secs(7);
/// Maximum number of agents and gateways whose last renewals are remembered.
pub const HOLDERS_HEARD: usize = 10_000;
/// Time between two status messages of a controller, which contain its clock and its certificate's
/// expiry.
pub const CARD: Duration = Duration::from_secs(5);
/// Time for which another controller's clock counts towards the cluster time after its last status
/// message.
pub const CLOCK_READING_LIFE: Duration = Duration::from_secs(15);
/// Maximum time for which a new leader delays its proposals until it has heard the clocks of a
/// majority. Only a process that has just started needs it.
pub const CLOCKS_AWAITED: Duration = Duration::from_secs(1);
/// Time for which the log's wall time must be ahead of the clocks of a majority before it is set
/// back. A late message looks like a clock that is behind.
pub const REWIND_AFTER: Duration = Duration::from_secs(10);
/// Number of [`CARD`] intervals over which a controller's clock is judged. The smallest difference
/// counts, because a late message looks like a clock difference.
pub const CLOCK_SPANS: usize = 4;
/// A clock difference above this many milliseconds is reported to operators.
pub const CLOCK_DIFFERENCE_MS: i64 = 1_000;
/// Maximum number of logins that a controller reports for expiry alarms.
pub const LOGINS_REPORTED: usize = 1_000;
/// A controller's report of certificates and tokens counts for this long, unless it is repeated.
pub const CREDENTIAL_REPORT_LIFE: Duration = Duration::from_secs(20);
/// Maximum number of checks that an observer reports as impossible to run. An observer that reaches
/// this number is reported as blind.
pub const UNRUNNABLE_CHECKS_REPORTED: usize = 20;
/// Maximum number of warnings in `status` about checks that cannot run. Further ones are only
/// counted.
pub const UNMADE_SHOWN: usize = 5;
/// An observer's report of checks that cannot run expires after this many [`CARD`] intervals
/// without a repetition.
pub const UNMADE_CARDS: u32 = 3;
/// A controller counts as out of consensus if it sends messages but does not respond to the leader
/// for this time, or if it does not apply its entries for this time.
pub const UNREACHED: Duration = Duration::from_secs(15);
/// Time between two heartbeats of an observer.
pub const HEARTBEAT: Duration = Duration::from_millis(500);
/// A controller's report on its backups and on controllers from before a restore is valid for this
/// time.
pub const UPKEEP_REPORT_LIFE: Duration = Duration::from_secs(20);
/// Maximum number of addresses of controllers from before a restore in one controller's report.
/// Further ones are omitted.
pub const OLD_CONTROLLERS: usize = 9;
/// Controllers that have run different versions for this time raise an alarm.
pub const VERSIONS_MIXED: Duration = Duration::from_secs(7 * 24 * 3600);
/// A controller takes part in a replacement only if a message from it arrived within this time. A
/// learner must also apply each entry within it.
pub const KEEPS_UP: Duration = Duration::from_secs(2);
/// Time for which a learner must keep up with the log before it gets its vote.
pub const LEARNER_STEADY: Duration = Duration::from_secs(5);
/// Longest time for which switchovers and confirmation rounds delay a learner's promotion to voter.
pub const LEARNER_PROMOTION_DELAY_MAX: Duration = Duration::from_secs(5 * 60);
/// A replacement of a controller that has not ended after this time raises an alarm.
pub const REPLACEMENT_OVERDUE: Duration = Duration::from_secs(24 * 3600);
/// Interval at which the leader reports to the other controllers what verifications are waiting
/// for.
pub const AWAITED_EVERY: Duration = Duration::from_millis(500);
/// Maximum number of verifications in the leader's report of what they wait for. The oldest are
/// included.
pub const AWAITED_TOLD: usize = 64;
/// Maximum number of groups on one page of the overview.
pub const OVERVIEW_GROUPS: usize = 50;
/// Maximum number of teams that the console offers.
pub const OVERVIEW_TEAMS: usize = 500;
/// Maximum number of items in each list of the overview: warnings, gateways, approval requests,
/// alarms and events.
pub const OVERVIEW_ITEMS: usize = 12;
/// Maximum number of switchovers in the overview.
pub const OVERVIEW_SWITCHOVERS: usize = 6;
/// Time for which a switchover stays in the overview after it has ended.
pub const OVERVIEW_RECENT: Duration = Duration::from_secs(10 * 60);

/// Number of services whose planes are compared in one turn, in whole groups. The others follow in
/// later turns, so that no decision is delayed.
pub const COMPARED_AT_ONCE: usize = 200;

/// The path report of a gateway, driver or controller is valid for this time. They report every
/// five seconds.
pub const PATH_REPORT_LIFE: Duration = Duration::from_secs(20);
/// Time after its last path report from which a gateway that has signed off should have closed its ports.
pub(crate) const GATEWAY_GONE: Duration = Duration::from_secs(7);
/// Maximum number of routes whose paths one gateway checks. Further ones stay unproven.
pub const ROUTES_CHECKED: usize = 500;
/// Maximum number of listening addresses in the report of one gateway.
pub const LISTENERS_REPORTED: usize = 64;
/// Maximum number of a group's URL paths in a gateway's report on mirrored requests.
pub const MIRROR_PATHS_REPORTED: usize = 16;
/// Maximum number of characters in the cause of a failed path check.
pub const PATH_FAULT_CHARS: usize = 200;
/// Maximum number of characters in the fault of a driver's target, which ends with advice.
pub const TARGET_FAULT_CHARS: usize = 600;
/// Maximum number of addresses in DNS responses that controllers check because no health check
/// covers them. Further ones stay unproven.
pub const ADDRESSES_CHECKED: usize = 200;
/// Maximum number of ports from a group's routes and checks on which an address in a DNS response
/// is tried, in addition to 80 and 443.
pub const PORTS_CHECKED: usize = 4;
/// Maximum number of host names that a controller resolves to determine which plane an address
/// belongs to.
pub const HOSTS_RESOLVED: usize = 1_000;
/// Maximum number of paths that a record or an alarm names. Further ones are only counted.
pub const PATHS_NAMED: usize = 5;
/// A verification waits this long for the first users at a gateway that had users before.
pub const USERS_AWAITED: Duration = Duration::from_millis(500);
/// Minimum number of failed requests or connections that mark a path as broken, if they are the
/// majority at their gateway.
pub const USERS_FAILED: u64 = 3;
/// For each public endpoint, this many requests between two reports of a gateway may be the
/// controllers' checks, not users.
pub const OWN_REQUESTS: u64 = 8;
/// A planned switchover waits this long for a broken path to its target. The path may have been
/// repaired since its last check.
pub const PATHS_RECHECKED: Duration = Duration::from_secs(3);
/// Maximum number of groups whose readiness the leader inspects in one check, in addition to those
/// with an open alarm.
pub const GROUPS_INSPECTED: usize = 200;
/// A group that could not fail over raises an alarm after this time.
pub const NOT_READY: Duration = Duration::from_secs(30);
/// A broken path to the active plane raises an alarm after this time.
pub const PATH_BROKEN: Duration = Duration::from_secs(5);
/// A database without a guarantee for a failover raises the alarm `database` after this time.
pub const NO_GUARANTEE: Duration = Duration::from_secs(15);
/// A freeze or an excluded plane without an end raises the alarm `not-ready` after this time.
pub const HOLD_FORGOTTEN: Duration = Duration::from_secs(24 * 3600);
/// Time that a database's failover waits for the standby to reach the final position of a primary
/// whose agent has confirmed the stop.
pub const FINAL_POSITION_WAIT: Duration = Duration::from_secs(2);
/// Time for which a gateway's observations of users count.
pub const OBSERVATIONS_LAST: Duration = Duration::from_secs(3);
/// Pause before the leader renews the evidence that users fail.
pub const USER_ERRORS_AGAIN: Duration = Duration::from_secs(2);
/// Interval at which the leader logs the counts of failing users in the first minute of an outage.
/// Later it does so a third as often.
pub const IMPACT_LOGGED: Duration = Duration::from_secs(3);
/// Time for which a controller keeps the record of a gateway process that has fallen silent.
pub const RECORD_KEPT: Duration = Duration::from_secs(10 * 60);
/// Time over which the request and error rates of a group are averaged.
pub const RATES_OVER: Duration = Duration::from_secs(10);
/// Interval at which those rates are computed.
pub const RATES_EVERY: Duration = Duration::from_secs(2);
/// Maximum number of gateways that check the pages on which another gateway's users fail.
pub const PAGE_CHECKERS: usize = 2;
/// Maximum number of groups in which a controller reports a slow active plane at a time.
pub const SLOW_GROUPS: usize = 200;
/// Longest delay before a controller reconnects to another.
pub const RECONNECT_MAX: Duration = Duration::from_secs(2);
/// A controller from before a restore counts as running for this time after it last connected. It
/// is several times [`RECONNECT_MAX`].
pub const OLD_CONTROLLER_SILENCE: Duration = Duration::from_secs(6);
