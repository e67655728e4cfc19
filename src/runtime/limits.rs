//! The limits and intervals of the runtime.
//!
//! Inputs for the kernel wait in the inbox, in one lane per kind:
//!
//! | lane | when full | why that is safe |
//! |---|---|---|
//! | disk, wall clock, stop | never full: one slot each, the newest wins | a receipt covers all earlier ones |
//! | controllers | the producer waits, TCP slows the sender, and its queue drops the oldest | Raft repairs loss |
//! | health checks, receipts | the producer waits | each answers an order, which the kernel limits |
//! | requests | refused with 503 | clients can retry |
//! | hints | the new one is dropped and counted | health checks find the failure anyway |
//! | gateways, paths | one slot each, the newest wins; too many gateways are refused | a report replaces the last |
//!
//! The kernel's outputs never block it; see the constants below. So there can be no deadlock: the
//! kernel waits only for its inbox, and everything else may wait for the kernel.
//!
//! In a turn, the kernel handles one input. It orders disk writes, health checks and effects
//! (external actions, such as a hook or a notification). A receipt reports how a write or an effect
//! ended. A watch is a stream of route changes from a controller.

use std::time::Duration;

/// Maximum number of queued inputs from peers: frames, results of bulk transfers and notices of
/// unreachable peers.
pub const PEER_INPUTS: usize = 4096;
/// Number of inputs from peers that the kernel takes before the next kind has its turn. They are
/// small and many, and every step of a failover waits for some of them.
pub(crate) const PEER_INPUTS_IN_ROW: usize = 32;
/// Maximum total bytes of queued frames from peers. A single frame may be larger.
pub const PEER_BYTES: usize = 64 << 20;
/// Number of health check results queued for the kernel at which further ones wait.
pub const PROBE_INPUTS: usize = 16_384;
/// Maximum number of health check results that the kernel takes as one input.
pub(crate) const PROBES_IN_TURN: usize = 256;
/// Health check results that follow another one within this time reach the kernel together.
pub(crate) const PROBES_GATHERED: Duration = Duration::from_millis(2);
/// Maximum number of effect receipts queued for the kernel.
pub const RECEIPT_INPUTS: usize = 4096;
/// Maximum number of client requests queued for the kernel.
pub const REQUEST_INPUTS: usize = 1024;
/// Maximum number of gateway hints queued for the kernel.
pub const HINT_INPUTS: usize = 256;
/// Maximum number of gateways with a report queued for the kernel.
pub const GATEWAY_INPUTS: usize = 1024;

/// Interval at which a controller whose disk was full checks for free space.
pub const FREE_SPACE_POLL_EVERY: Duration = Duration::from_secs(10);
/// A full disk counts as recovered when this many bytes can be written beside the store.
pub const ROOM_BYTES: usize = 8 << 20;
/// Delay before a controller exits if a full disk prevents its start, because its supervisor
/// restarts it immediately.
pub const FULL_PAUSE: Duration = Duration::from_secs(5);
/// Maximum number of API responses rendered at once, each on its own thread.
pub const API_RENDERS: usize = 4;
/// Maximum number of audit log pages read at once. The reads use the threads of [`API_RENDERS`], so
/// this number is smaller.
pub const AUDIT_READS: usize = 2;
const _: () =
    assert!(AUDIT_READS < API_RENDERS, "a disk that hangs must leave room for other answers");
/// Nice value of the API's threads (nice(2)). The threads for the kernel, disk, peers and health
/// checks have 0, and so take priority.
pub const API_NICE: i32 = 5;
/// Number of file descriptors that a controller may need for API connections, DNS over TCP, health
/// checks, effects and files. It raises its limit to this number if permitted, and warns if it gets
/// fewer.
pub const DESCRIPTORS: u64 = 16_384;

/// Maximum number of messages queued between the transport and the inbox.
pub const INCOMING: usize = 256;
/// Maximum number of requests awaiting the kernel's reply. Further ones are refused.
pub const OPEN_REQUESTS: usize = 2048;

/// Maximum number of batches queued for the disk. Beyond it, the disk counts as failed, and the
/// controller stops writing instead of using more memory. No batch is ever dropped while later ones
/// are written.
pub const PERSIST_BATCHES: usize = 65_536;
/// Maximum payload bytes queued for the disk. Exceeding it has the same effect as exceeding
/// [`PERSIST_BATCHES`].
pub const PERSIST_BYTES: usize = 1 << 30;
/// Maximum number of concurrent health checks. A further one gets the result "not probed".
pub const PROBES: usize = 4096;
/// Maximum number of threads that run a controller's health checks.
pub(crate) const PROBE_THREADS: usize = 8;
/// Maximum number of health check results queued before the inbox. When the queue is full, "not
/// probed" results are dropped.
pub const PROBED: usize = 8192;
/// Maximum number of effects waiting to start, with their timeouts already running. A further one
/// fails with "too many". This is enough to verify every group of a large cluster at every
/// controller.
pub const EFFECT_ORDERS: usize = 65_536;
/// Extra time for a fencing program to report its progress after it is killed at its deadline. The
/// same applies to a check of a public endpoint.
pub const DEVICE_REPORT_GRACE: Duration = Duration::from_millis(500);
/// Maximum number of concurrent effects.
pub const EFFECTS_AT_ONCE: usize = 256;
/// Maximum number of events queued for logging. A further one is dropped and counted, because the
/// log may be a pipe without a reader.
pub const EVENTS: usize = 4096;

/// Maximum number of notes (recorded inputs of the kernel) queued for the replay journal's thread.
/// A further one is dropped, so the journal has a gap but the kernel does not wait.
pub const JOURNAL_NOTES: usize = 16_384;
/// Maximum bytes of frames and texts in the notes queued for the replay journal's thread. A further
/// note is dropped, and the journal has a gap.
pub const JOURNAL_BYTES: usize = 64 << 20;
/// Pause of the replay journal's thread after it has taken all notes, so that the kernel does not
/// wake it for each input.
pub(crate) const JOURNAL_GATHER: Duration = Duration::from_millis(20);
/// Size in bytes at which a block of the replay journal is written.
pub const JOURNAL_BLOCK: usize = 256 << 10;
/// Number of inputs at which a block of the replay journal is written, even if it is smaller.
pub const JOURNAL_TURNS: usize = 1024;
/// Time after which a block of the replay journal is written, even if it is smaller.
pub const JOURNAL_FLUSH: Duration = Duration::from_secs(1);
/// Minimum time before the replay journal begins its next file (segment) after it fell behind.
pub const JOURNAL_PAUSE: Duration = Duration::from_secs(1);
/// Delay before the replay journal is retried after a disk error.
pub const JOURNAL_RETRY: Duration = Duration::from_secs(30);
/// Time that a panicked kernel waits for its last input to be written to the replay journal.
pub const JOURNAL_PANIC_FLUSH: Duration = Duration::from_secs(2);

/// Interval at which every controller resolves the host names that only a leader needs.
pub const KNOWN_NAMES_EVERY: Duration = Duration::from_secs(30);
/// Shortest interval between two searches for the host names of sleeping planes.
pub(crate) const SLEEPING_NAMES_PAUSE: Duration = Duration::from_millis(50);
/// Interval between two checks of the certificate files, and of an agent's token.
pub const CERTIFICATE_FILES_EVERY: Duration = Duration::from_secs(1);
/// Time for which a controller remembers a client's last login.
pub const VISITOR_LIFE: Duration = Duration::from_secs(7 * 86_400);
/// A gateway or agent that is not registered with the cluster counts as gone after this much
/// silence.
pub const PROCESS_SILENCE: Duration = Duration::from_secs(60);
/// Interval between two checks of the cluster file.
pub const CLUSTER_FILE_EVERY: Duration = Duration::from_secs(2);
/// Maximum number of entries queued for the audit log.
pub const AUDIT_RECORDS: usize = 8192;
/// Maximum bytes of the entries queued for the audit log.
pub const AUDIT_BYTES: usize = 64 << 20;
/// Interval at which the audit log is synced to disk.
pub const AUDIT_SYNC: Duration = Duration::from_secs(1);
/// Delay before the audit log is retried after a disk error.
pub const AUDIT_RETRY: Duration = Duration::from_secs(10);

/// Maximum sleep of the kernel thread. Its timer does not count time in suspend, but the kernel's
/// clock does, so the thread checks the clock at least this often.
pub const LONGEST_SLEEP: Duration = Duration::from_millis(250);
/// Sleep of the kernel thread after a timer turn that requests another turn immediately.
pub const SHORTEST_SLEEP: Duration = Duration::from_micros(500);
/// Number of consecutive timer turns that each request another turn immediately, after which a busy
/// loop is logged.
pub const BUSY_LOOP_TURNS: u32 = 1000;
/// Interval between two readings of the wall clock.
pub const WALL_CLOCK_EVERY: Duration = Duration::from_secs(1);
/// Time that a stopping leader waits for another controller to take over.
pub const HAND_OVER: Duration = Duration::from_secs(2);
/// Interval between two updates of the gauges.
pub const GAUGES_EVERY: Duration = Duration::from_secs(1);
/// Interval at which a controller checks whether it keeps up with its work.
pub(crate) const OVERLOAD_CHECK_EVERY: Duration = Duration::from_secs(1);
/// A controller is behind if its kernel has not emptied the inbox for this long, if its timer or a
/// health check was this late, or if a health check was skipped at a limit.
pub(crate) const OVERLOAD_DELAY: Duration = biplane_kernel::health::limits::OVERLOAD_WAIT;
/// A controller reports an overload after it was behind in this many consecutive checks.
pub(crate) const OVERLOAD_BEGINS: u32 = 3;
/// An overload ends after the controller has kept up in this many consecutive checks.
pub(crate) const OVERLOAD_ENDS: u32 = 10;

/// Interval between two checks of whether this controller's DNS answers may be outdated.
pub const FOLLOW_POLL_EVERY: Duration = Duration::from_millis(100);
/// Interval between two rounds of serial queries to the other DNS servers, while this controller's
/// answers may be outdated.
pub const FOLLOW_ASK_EVERY: Duration = Duration::from_secs(1);
/// Timeout for a query of another DNS server's zone serial.
pub const SERIAL_QUERY_TIMEOUT: Duration = Duration::from_millis(800);
/// Maximum number of queued messages from the watches of other controllers. Beyond it, the watches
/// wait.
pub const FOLLOW_MESSAGES: usize = 64;
/// Pause between two reads that confirm the routes of the pull interfaces, while these may be
/// outdated.
pub const PULL_ASK_EVERY: Duration = Duration::from_millis(250);
/// A kernel that has taken no input for this long counts as stuck, and its controller as out of
/// contact.
pub const KERNEL_STUCK: Duration = Duration::from_secs(2);
/// A process that was suspended for this long between two checks may have missed a switchover.
pub const SUSPEND_THRESHOLD: Duration = Duration::from_millis(1500);
/// Interval at which a gateway relays its DNS name table (the route that each name follows) to each
/// controller.
pub const RELAY_EVERY: Duration = Duration::from_secs(5);
/// Relay interval for a controller that lacks the newest change and may have just lost contact.
pub const RELAY_SOON: Duration = Duration::from_millis(400);
/// Relay interval after a failed attempt.
pub const RELAY_RETRY: Duration = Duration::from_secs(2);

/// Interval between two reports of a gateway whose routes do not change.
pub const REPORT_EVERY: Duration = Duration::from_secs(1);
/// Timeout for a gateway's connection to a controller, after which it tries another.
pub const REPORT_CONNECT: Duration = Duration::from_secs(1);
/// Time that an agent waits for a controller's response before it tries another. For leases, this
/// applies only if their settings give no timeout.
pub const AGENT_ANSWER: Duration = Duration::from_millis(500);
/// Total timeout for the response to a lease request, even if other controllers are tried
/// meanwhile.
pub const LEASE_ANSWER: Duration = Duration::from_secs(12);

/// Time after which a lease request without a response may be repeated.
pub(crate) const LEASE_REPEATED: Duration = Duration::from_secs(2);
/// Maximum time that a stop hook waits for its start to be recorded on disk. The same limit applies
/// to recording the end of any hook.
pub const HOOK_NOTED: Duration = Duration::from_millis(100);
/// Interval at which an agent repeats the checks of `biplane database check`. It is longer if they are slow.
pub const REVIEW_EVERY: Duration = Duration::from_secs(10);
/// Interval at which an agent repeats those checks while one fails. An error counts when it was found twice.
pub const REVIEW_AGAIN: Duration = Duration::from_secs(2);
/// Interval at which an agent looks after a database's slots and archive.
pub const TEND_EVERY: Duration = Duration::from_secs(5);
/// Interval at which an agent tests that it can write in its `data_dir`.
pub const DISK_TEST_EVERY: Duration = Duration::from_secs(2);
/// Maximum interval between two checks of an agent's clock.
pub const AGENT_POLL_EVERY: Duration = Duration::from_millis(100);
/// Timeout for a database's `state` hook. The server then counts as unresponsive.
pub const STATE_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which an agent stops waiting for a built-in engine's reading of the state. Engines
/// have shorter timeouts of their own.
pub const ENGINE_STATE_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for writing a drill's test row into a database.
pub const MARK_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay before a drill's test row is written again after a failure.
pub const MARK_RETRY: Duration = Duration::from_millis(500);
/// Maximum number of pending requests to the other agent of a database. Further ones are dropped.
pub const PEER_REQUESTS: usize = 10;
/// Longest interval at which the guard reads a stored lease, and at which an agent looks for its guard.
pub const GUARD_POLL: Duration = Duration::from_millis(200);
/// Interval between two attempts to take a lock that an agent and its guard share.
pub const LOCK_POLL: Duration = Duration::from_millis(50);
/// Time for which a guard that must end waits for another, before it stops the services.
pub const GUARD_REPLACED: Duration = Duration::from_secs(3);
/// Longest time for which the guard leaves it to the agent to stop a service whose lease is ending.
pub const GUARD_GRACE: Duration = Duration::from_millis(200);
/// Time that an agent waits for its guard to start.
pub const GUARD_START: Duration = Duration::from_secs(1);
/// Maximum number of inputs queued for an agent: responses, hook results and route tables.
pub const AGENT_INPUTS: usize = 1_024;
/// Number of attempts to install the packet-filter fence before an agent refuses to start.
pub const GATE_TRIES: usize = 5;
/// Timeout for a controller to accept a report, after which another one gets it.
pub const REPORT_ANSWER: Duration = Duration::from_secs(2);
/// Timeout for a controller to accept a hint, after which the hint is lost.
pub const HINT_ANSWER: Duration = Duration::from_millis(500);
/// Maximum interval between two keep-alives that a controller sends on a watch.
pub const WATCH_KEEP_ALIVE: Duration = Duration::from_secs(1);
/// A gateway leaves a controller that was silent for this long, which is three keep-alive
/// intervals.
pub const WATCH_SILENCE: Duration = Duration::from_secs(3);
/// Maximum number of hints that a gateway queues for the controllers.
pub const HINTS: usize = 256;
/// Timeout for a stopping gateway to report that it stops.
pub const DEREGISTER_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval at which a gateway records on disk that a controller confirms its routes.
pub const ROUTES_CONFIRMED_EVERY: Duration = Duration::from_secs(10);
/// Interval between two checks of gateway.toml and the files that it names.
pub const GATEWAY_FILES_EVERY: Duration = Duration::from_secs(2);
/// Time that a new gateway process waits for a route for each of its listeners before it takes
/// over.
pub const TAKEOVER_ROUTES: Duration = Duration::from_secs(10);
/// Time after which a new gateway process reports that the old one has not released the data
/// directory.
pub const TAKEOVER_DIRECTORY: Duration = Duration::from_secs(10);
/// Number of file descriptors that a gateway needs in addition to two for each connection.
pub const GATEWAY_DESCRIPTORS: u64 = 1_024;
/// Maximum delay before a scheduled backup is retried after a failure or without a quorum.
pub const BACKUP_RETRY: Duration = Duration::from_secs(10);
/// Scheduled backups are overdue after two intervals plus this time.
pub const BACKUP_GRACE: Duration = Duration::from_secs(30);
/// Interval at which a controller checks its backups, and looks for connections from controllers of
/// the cluster as it was before a restore.
pub const UPKEEP_EVERY: Duration = Duration::from_millis(500);
/// Interval at which a controller checks its store's file, and reports two processes that run as
/// the same peer, and configuration files with outdated controller addresses.
pub const IDENTITY_CHECK_EVERY: Duration = Duration::from_secs(1);
/// Interval at which a gateway, driver or agent tests those addresses in its file that the
/// controllers do not announce.
pub const ADDRESS_CHECK_EVERY: Duration = Duration::from_secs(5);
/// Minimum time between two checks for changes of the cluster's membership.
pub const ROSTER_EVERY: Duration = Duration::from_millis(50);

/// Interval between two saves of the plane comparison's baselines. A crash loses what was learned
/// since.
pub const LEARNED_SAVED_EVERY: Duration = Duration::from_secs(300);

/// Maximum size of the plane comparison's file. A larger one is ignored, and the comparison learns
/// again.
pub const LEARNED_BYTES: u64 = 256 << 20;

/// Interval between two checks of a working path, and between two path reports.
pub const PATH_CHECK_EVERY: Duration = Duration::from_secs(5);
/// Interval between two path reports of a gateway that mirrors requests. Each window of the plane
/// comparison needs several.
pub(crate) const MIRROR_REPORT_EVERY: Duration = Duration::from_secs(1);
/// Interval between two checks of a way in.
pub(crate) const WAY_IN_CHECK_EVERY: Duration = Duration::from_secs(1);
/// Interval between two checks of a failing path.
pub const PATH_RECHECK: Duration = Duration::from_secs(1);
/// Number of consecutive failures after which a path check counts as failed.
pub const PATH_FAILURES: u32 = 3;
/// Pause before a failed path check is repeated, until it counts as failed or while its route is
/// new.
pub const PATH_RETRY: Duration = Duration::from_millis(200);
/// Time for which a route counts as new, because the service of an exclusive group may still be
/// starting.
pub const PATH_SETTLES: Duration = Duration::from_secs(10);
/// Interval at which a gateway or driver polls for due path checks and for new user traffic.
pub const PATH_POLL_EVERY: Duration = Duration::from_millis(200);
/// The shorter poll interval while a verification may be waiting for the first users.
pub const PATH_POLL_SETTLING_EVERY: Duration = Duration::from_millis(20);
/// A group that had a user this recently is expected to have more after a switchover.
pub const USERS_RECENT: Duration = Duration::from_secs(2);
/// Timeout of a controller's DNS query or connection in a path check.
pub const PATH_QUERY: Duration = Duration::from_secs(2);
/// Maximum number of host names that a controller resolves at once for path checks, and of name
/// servers that it queries.
pub const PATHS_AT_ONCE: usize = 32;
/// Interval between two checks of a public endpoint, a name server, a notification receiver or a
/// host name, while they pass.
pub const RARE_CHECK_EVERY: Duration = Duration::from_secs(20);
/// Interval at which a controller reads the end of the certificates that `tls` checks see.
pub const CERTIFICATE_ENDS_EVERY: Duration = Duration::from_secs(60);
/// Maximum number of those that it reports. A further one gets its alarm when another is renewed.
pub const ENDING_CERTIFICATES: usize = 100;
/// Maximum number of public endpoints that a controller checks for readiness.
pub const PUBLIC_ENDPOINTS_CHECKED: usize = 200;
/// A secondary DNS server whose serial lags for this long counts as not following.
pub const SECONDARY_STALE: Duration = Duration::from_secs(10);
/// Time for which a gateway keeps its leases after a takeover, so that HTTP clients can finish a
/// request and reconnect. New clients of exclusive groups wait meanwhile.
pub(crate) const TAKEOVER_REQUESTS: Duration = Duration::from_millis(300);

/// Time for which an agent that has stopped an application sends the last copy of its files, before it exits.
pub(crate) const LAST_COPY: Duration = Duration::from_secs(40);
