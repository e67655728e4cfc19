//! Every bound of a node's shell, in one table.
//!
//! What flows towards the kernel waits in the inbox, one lane a kind:
//!
//! | lane | full | why |
//! |---|---|---|
//! | disk, wall clock, stop | never: each is one slot that the newest fills | a receipt covers every one before it |
//! | members | its source waits, TCP slows the sender, whose queue loses its oldest | Raft repairs loss |
//! | probes, receipts | their source waits | each answers an order, and the kernel ordered no more than it wants |
//! | requests | refused: 503 | people and programs can come again |
//! | hints | the new one is dropped and counted | it only asks; probes find out by themselves |
//! | gateways | one slot each, the newest report fills it; too many gateways: refused | a report replaces the last |
//!
//! What flows from the kernel never makes it wait: see the constants below. So there is no circle of waiting: the
//! kernel waits for nobody but its inbox, and everybody else may wait for the kernel.

use std::time::Duration;

/// Inputs from peers that wait for the kernel: frames, bulk answers and unreachable peers.
pub const PEER_INPUTS: usize = 4096;
/// Bytes of the frames among these inputs; a single frame may be larger.
pub const PEER_BYTES: usize = 64 << 20;
/// Health-check results that wait for the kernel.
pub const PROBE_INPUTS: usize = 16_384;
/// Receipts of effects that wait for the kernel.
pub const RECEIPT_INPUTS: usize = 4096;
/// Requests that wait for the kernel.
pub const REQUEST_INPUTS: usize = 1024;
/// Hints that wait for the kernel.
pub const HINT_INPUTS: usize = 256;
/// Gateways whose report waits for the kernel.
pub const GATEWAY_INPUTS: usize = 1024;

/// Interval at which a controller whose disk was full checks whether there is room again.
pub const ROOM_LOOK: Duration = Duration::from_secs(10);
/// A disk that was full has room again when this many bytes can be written beside the store.
pub const ROOM_BYTES: usize = 8 << 20;
/// Time that a controller waits before it exits if a full disk prevents its start. It is restarted immediately after it exits.
pub const FULL_PAUSE: Duration = Duration::from_secs(5);
/// API answers that are made at once, each on its own thread.
pub const API_RENDERS: usize = 4;
/// Pages of the audit log that are read at once. They use the threads of [`API_RENDERS`], so this number is smaller.
pub const AUDIT_READS: usize = 2;
const _: () =
    assert!(AUDIT_READS < API_RENDERS, "a disk that hangs must leave room for other answers");
/// Nice value of the API's threads (nice(2)). Threads for the kernel, disk, controllers and health checks have 0, and get the
/// processor first.
pub const API_NICE: i32 = 10;
/// File descriptors that a controller may need at once. It uses them for API connections, DNS over TCP, health checks, effects
/// and files. It raises its own limit to this number if permitted, and reports if it gets fewer.
pub const DESCRIPTORS: u64 = 16_384;

/// Messages that wait between the transport and the inbox.
pub const INCOMING: usize = 256;
/// Requests that wait for the kernel's reply; further ones are refused.
pub const OPEN_REQUESTS: usize = 2048;

/// Batches that wait for the disk. With more, the disk counts as failed, and the controller stops writing instead of using more
/// memory. No batch is ever dropped while later ones are written.
pub const PERSIST_BATCHES: usize = 65_536;
/// Payload bytes that wait for the disk. Beyond it, the same happens as with [`PERSIST_BATCHES`].
pub const PERSIST_BYTES: usize = 1 << 30;
/// Health checks in progress at once; a further one is answered "not probed".
pub const PROBES: usize = 4096;
/// Health-check results that wait for the inbox. When the queue is full, results of checks that were not made are lost.
pub const PROBED: usize = 8192;
/// Effects that wait to start, while their timeouts already run. A further one is answered "too many". There is room for every
/// group of a large cluster, verified at every controller.
pub const EFFECT_ORDERS: usize = 65_536;
/// A program that cuts off hosts is killed at its deadline. It then has this time to report its progress. The same applies to a
/// check of a public endpoint.
pub const DEVICE_WORDS: Duration = Duration::from_millis(500);
/// Effects in progress at once.
pub const EFFECTS_AT_ONCE: usize = 256;
/// Events that wait to be logged. A further one is dropped and counted, because the log may be a pipe without a reader.
pub const EVENTS: usize = 4096;

/// Notes that wait for the thread of the replay journal. A further one is not written. The journal then has a gap, and the kernel
/// does not wait.
pub const JOURNAL_NOTES: usize = 16_384;
/// Bytes of frames and texts in these notes. Beyond it, the same happens as with [`JOURNAL_NOTES`].
pub const JOURNAL_BYTES: usize = 64 << 20;
/// Bytes after which a block of the replay journal is written.
pub const JOURNAL_BLOCK: usize = 256 << 10;
/// Inputs after which a block of the replay journal is written, even if it is smaller.
pub const JOURNAL_TURNS: usize = 1024;
/// Time after which a block of the replay journal is written, even if it is smaller.
pub const JOURNAL_FLUSH: Duration = Duration::from_secs(1);
/// Shortest time before the next segment begins after the replay journal fell behind.
pub const JOURNAL_PAUSE: Duration = Duration::from_secs(1);
/// Time after which the replay journal is tried again when its disk has failed.
pub const JOURNAL_RETRY: Duration = Duration::from_secs(30);
/// Time that a kernel that panicked waits for its last input to be written.
pub const JOURNAL_LAST_WORDS: Duration = Duration::from_secs(2);

/// Interval between two queries for names that only a leader needs.
pub const KNOWN_NAMES_EVERY: Duration = Duration::from_secs(30);
/// Interval between two checks of the certificate files, and of an agent's token.
pub const CERTIFICATE_FILES_EVERY: Duration = Duration::from_secs(1);
/// A controller remembers the last login of a client for this long.
pub const VISITOR_LIFE: Duration = Duration::from_secs(7 * 86_400);
/// A gateway or agent that the cluster does not know counts as gone after this silence.
pub const PROCESS_SILENCE: Duration = Duration::from_secs(60);
/// Interval between two checks of the cluster file.
pub const CLUSTER_FILE_EVERY: Duration = Duration::from_secs(2);
/// Entries that wait to be written to the audit log.
pub const AUDIT_RECORDS: usize = 8192;
/// Bytes of the entries that wait to be written to the audit log.
pub const AUDIT_BYTES: usize = 64 << 20;
/// Time after which data written to the audit log is made durable.
pub const AUDIT_SYNC: Duration = Duration::from_secs(1);
/// Time after which the audit log is tried again when its disk has failed.
pub const AUDIT_RETRY: Duration = Duration::from_secs(10);

/// Longest sleep of the kernel thread. Its timer does not count suspended time, but the kernel's clock does. The thread therefore
/// checks the clock at least this often.
pub const LONGEST_SLEEP: Duration = Duration::from_millis(250);
/// Sleep of the kernel thread after a turn that only time caused and that requests another one immediately.
pub const SHORTEST_SLEEP: Duration = Duration::from_micros(500);
/// Number of such turns in a row after which a message is logged.
pub const VAIN_TURNS: u32 = 1000;
/// Interval between two readings of the wall clock.
pub const WALL_CLOCK_EVERY: Duration = Duration::from_secs(1);
/// Time that a stopping controller waits for another leader.
pub const HAND_OVER: Duration = Duration::from_secs(2);
/// Interval between two updates of the gauges.
pub const GAUGES_EVERY: Duration = Duration::from_secs(1);

/// Interval between two checks whether this controller's DNS answers may be outdated.
pub const FOLLOW_LOOK: Duration = Duration::from_millis(100);
/// Interval between two rounds of questions to the other DNS servers, while this controller's answers may be outdated.
pub const FOLLOW_ASK_EVERY: Duration = Duration::from_secs(1);
/// A DNS server that does not answer such a question within this time counts as not answering.
pub const FOLLOW_ASKED: Duration = Duration::from_millis(800);
/// Messages from the other controllers that wait to be processed. With more, the watches of these controllers wait.
pub const FOLLOW_NEWS: usize = 64;
/// Pause between two reads that confirm the routes of the pull interfaces, while these may be outdated.
pub const PULL_ASK_EVERY: Duration = Duration::from_millis(250);
/// A kernel that has accepted no input for this time does not answer. Its controller counts as out of contact.
pub const KERNEL_STUCK: Duration = Duration::from_secs(2);
/// A process that was suspended for this time between two checks may have missed a switchover.
pub const STOOD_STILL: Duration = Duration::from_millis(1500);
/// Interval at which a gateway tells each controller which names it follows.
pub const RELAY_EVERY: Duration = Duration::from_secs(5);
/// The same interval for a controller that does not know the newest change and may have just lost contact.
pub const RELAY_SOON: Duration = Duration::from_millis(400);
/// The same interval after a failed attempt.
pub const RELAY_AGAIN: Duration = Duration::from_secs(2);

/// Interval between two reports of a gateway whose routes do not change.
pub const REPORT_EVERY: Duration = Duration::from_secs(1);
/// A gateway must be connected to a controller within this time, or it tries another one.
pub const REPORT_CONNECT: Duration = Duration::from_secs(1);
/// A controller must answer an agent within this time, or another one is asked. For leases, this applies only where their
/// settings give no other time.
pub const AGENT_ANSWER: Duration = Duration::from_millis(500);
/// Time to wait for an answer about a lease, even if other controllers are asked meanwhile.
pub const LEASE_ANSWER: Duration = Duration::from_secs(2);
/// Time that a hook that stops a service waits until its start is recorded on disk. The end of any hook waits no longer than this
/// for its record.
pub const HOOK_NOTED: Duration = Duration::from_millis(100);
/// Longest interval between two checks of an agent's clock.
pub const AGENT_LOOK: Duration = Duration::from_millis(100);
/// Inputs that wait for an agent: answers, ends of hooks and tables.
pub const AGENT_INPUTS: usize = 1_024;
/// Failed attempts to create the packet-filter fence after which an agent does not start.
pub const GATE_TRIES: usize = 5;
/// A controller must accept a report within this time, or another one gets it.
pub const REPORT_ANSWER: Duration = Duration::from_secs(2);
/// A controller must accept a hint within this time, or the hint is lost.
pub const HINT_ANSWER: Duration = Duration::from_millis(500);
/// Longest interval between two signs of life that a controller sends on a watch.
pub const WATCH_KEEP_ALIVE: Duration = Duration::from_secs(1);
/// A gateway leaves a controller that was silent for this time, which is three signs of life.
pub const WATCH_SILENCE: Duration = Duration::from_secs(3);
/// Hints of a gateway that wait for a controller.
pub const HINTS: usize = 256;
/// Longest time that a stopping gateway takes to report that it stops.
pub const FAREWELL: Duration = Duration::from_secs(1);
/// Interval at which a gateway records on disk that a controller confirms its routes.
pub const ROUTES_CONFIRMED_EVERY: Duration = Duration::from_secs(10);
/// Interval between two checks of gateway.toml and the files that it names.
pub const GATEWAY_FILES_EVERY: Duration = Duration::from_secs(2);
/// Time that a process that takes over a gateway waits for a route for each of its listeners.
pub const TAKEOVER_ROUTES: Duration = Duration::from_secs(10);
/// Time after which that process reports that the former one has not released their directory.
pub const TAKEOVER_DIRECTORY: Duration = Duration::from_secs(10);
/// File descriptors that a gateway needs in addition to two for each connection.
pub const GATEWAY_DESCRIPTORS: u64 = 1_024;
/// Longest pause after a scheduled backup has failed, or found no quorum.
pub const BACKUP_AGAIN: Duration = Duration::from_secs(10);
/// Scheduled backups are overdue after two intervals and this time.
pub const BACKUP_GRACE: Duration = Duration::from_secs(30);
/// Interval at which a node looks at its backups and at connections of old controllers.
pub const UPKEEP_EVERY: Duration = Duration::from_millis(500);
/// Shortest time between two looks at who the controllers are.
pub const ROSTER_EVERY: Duration = Duration::from_millis(50);

/// Time between two saves of what the comparison of the planes has learned. A crash loses what it has learned since.
pub const LEARNED_SAVED_EVERY: Duration = Duration::from_secs(300);

/// The most bytes of that file that are read. A larger one is ignored, and the comparison learns again.
pub const LEARNED_BYTES: u64 = 256 << 20;

/// Time between two checks of a path that passes, and between two reports of paths.
pub const PATH_CHECK_EVERY: Duration = Duration::from_secs(5);
/// Time between two checks of a path that fails.
pub const PATH_RECHECK: Duration = Duration::from_secs(1);
/// Number of consecutive failures after which a path check counts as failed.
pub const PATH_FAILURES: u32 = 3;
/// Pause before a failed path check is repeated, until it counts as failed or while its route is new.
pub const PATH_RETRY: Duration = Duration::from_millis(200);
/// A route counts as new for this time: the service of an exclusive group may be starting.
pub const PATH_SETTLES: Duration = Duration::from_secs(10);
/// Time between two looks of a gateway or driver for path checks that are due, and for news about its users.
pub const PATH_LOOK: Duration = Duration::from_millis(200);
/// The same, while a verification may be waiting for the first users.
pub const PATH_LOOK_SETTLING: Duration = Duration::from_millis(20);
/// A group that had a user this recently is expected to have more after a switchover.
pub const USERS_RECENT: Duration = Duration::from_secs(2);
/// Timeout of a controller's DNS query or connection in a path check.
pub const PATH_QUERY: Duration = Duration::from_secs(2);
/// Most host names that a controller resolves at once for path checks, and most name servers that it asks.
pub const PATHS_AT_ONCE: usize = 32;
/// Time between two checks of a public endpoint, a name server, a receiver or a host name, while they pass.
pub const RARE_CHECK_EVERY: Duration = Duration::from_secs(20);
/// Most public endpoints that a controller checks for readiness.
pub const PUBLIC_ENDPOINTS_CHECKED: usize = 200;
/// A secondary whose serial is behind for this time does not follow.
pub const SECONDARY_STALE: Duration = Duration::from_secs(10);
