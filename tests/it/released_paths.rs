//! Checks that every path that earlier versions offered under `biplane::` still compiles, and that
//! the wrappers in `src/facade/` work. Never remove a path from these lists.

#![allow(deprecated, reason = "the former names are under test")]

use std::collections::BTreeMap;

use biplane::edge::{api, identity, task};
use biplane::kernel::domain::{Order as _, SortedMap};
use biplane::kernel::{lease, ledger};

use crate::evidence::TestDir;

#[test]
fn former_type_names_are_the_current_types() {
    use ledger::Steer::Pause;

    let map: BTreeMap<u8, char> = SortedMap::from([(2, 'b'), (1, 'a')]);
    assert_eq!(map.into_values().collect::<String>(), "ab");
    assert_eq!(ledger::ShiftControl::from_name("pause"), Some(Pause));
    assert_eq!(std::any::type_name::<lease::Tenure>(), std::any::type_name::<lease::GroupLease>());
}

#[test]
fn errors_that_were_text_still_pass_through_question_mark() {
    fn load(text: &str) -> Result<identity::Tokens, String> {
        Ok(identity::Tokens::parse(text)?)
    }
    assert_eq!(load("ann admin"), Err("line 1: write NAME ROLE SHA256".to_owned()));
}

#[test]
fn order_is_a_stable_sort() {
    let mut pairs = [(2, 'a'), (1, 'z'), (1, 'b')];
    pairs.order_by_key(|pair| pair.0);
    assert_eq!(pairs, [(1, 'z'), (1, 'b'), (2, 'a')]);
    pairs.order();
    assert_eq!(pairs, [(1, 'b'), (1, 'z'), (2, 'a')]);
}

#[test]
fn take_if_splits_maps_and_sets() {
    use biplane::kernel::domain::{MapTakeIf as _, SetTakeIf as _, SortedSet};

    let mut map = SortedMap::from([(1, 'a'), (2, 'b')]);
    assert_eq!((map.take_if(|key, _| *key == 2), map), ([(2, 'b')].into(), [(1, 'a')].into()));
    let mut set = SortedSet::from([1, 2]);
    assert_eq!((set.take_if(|item| *item == 2), set), ([2].into(), [1].into()));
}

#[tokio::test]
async fn task_wrappers_return_results() {
    assert_eq!(task::spawn(task::boxed(async { 7 })).await.unwrap(), 7);
    assert_eq!(task::spawn_blocking(|| 8).await.unwrap(), 8);
}

#[test]
fn former_ledger_functions_read_the_ledger() {
    let empty = ledger::Ledger::default();
    assert!(!ledger::any_dwell_runs(&empty));
    assert!(ledger::lease_entries(&empty).is_empty());
    assert_eq!(ledger::member_sites(&empty), empty.member_sites());
}

#[test]
fn good_until_reports_a_missing_certificate() {
    let dir = TestDir::new();
    assert!(identity::good_until(&dir.path().join("absent.pem")).is_err());
}

#[test]
fn openapi_text_describes_the_api() {
    let document: serde_json::Value = serde_json::from_str(&api::openapi_text()).unwrap();
    assert!(document["paths"]["/v1/status"].is_object());
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_cli_paths_resolve() {
    { use biplane::cli::{Cli, Command, Context, Shared, command_line, demo, exit, explain, init,
        main, simulate, switch}; }
    { use biplane::cli::demo::{DemoArgs, Fault, Profile, plane}; }
    { use biplane::cli::demo::plane::PlaneArgs; }
    { use biplane::cli::exit::{Exit, Failure}; }
    { use biplane::cli::explain::ExplainArgs; }
    { use biplane::cli::init::{InitError, InitOptions, InitReport, NewMember, entropy_needed, init};
        }
    { use biplane::cli::simulate::SimulateArgs; }
    { use biplane::cli::switch::SwitchArgs; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_config_paths_resolve() {
    { use biplane::config::{AgentSettings, BackupSettings, Checked, ClientSettings, Credential,
        DriverSettings, Fault, Faults, GatewayListen, GatewaySettings, Hooks, KillHooksBy,
        LocalNotify, LogSettings, NodeSettings, ObserverSettings, Position, PullSettings,
        SecondarySettings, cluster, duration, limits, line_of, parse_agent, parse_client,
        parse_cluster, parse_driver, parse_gateway, parse_node, parse_observer, text_of}; }
    { use biplane::config::cluster::{Checked, parse_cluster}; }
    { use biplane::config::limits::{ABORT_FAILED, ABORT_LOSSES, ABORT_WITHIN, AGENT_CHECK_INTERVAL,
        ALLOWED_NETWORKS, ASK_EXPIRES, AT_LEAST, AUDIT_MIB, BACKUPS_KEPT, BACKUP_INTERVAL,
        BUDGET_SWITCHES, BUDGET_WINDOW, CA_TEXT, CERTIFICATE_DAYS, CHECK_TEXT, CLOCK_DRIFT,
        COMPARISON_LEARN, COMPARISON_WINDOW, CONNECT_TIMEOUT, DEVICES, DEVICE_AFTER, DEVICE_HOSTS,
        DEVICE_TIMEOUT, DNS_THREADS, DRAIN_TIMEOUT, DRILL_GOAL, DRILL_LATE, DRILL_STAY,
        DRILL_WINDOWS, DRIVER_TARGETS, DWELL, ELECTION_MAX, ELECTION_MIN, EXEC_ARGS, EXEC_DIRS,
        FAILBACK_AFTER, FALL, FAST_INTERVAL, FILE, FIRST_FENCE, FIXED_TTL, FLAP_DOWNS, FLAP_WINDOW,
        FREEZES, FREEZE_LASTS, GATEWAY_CONNECTIONS, GOAL_DETECT, GOAL_DRILL, GOAL_LOCATE,
        GOAL_RECOVER, HEADERS, HEARTBEAT, HEDGE_AFTER, HOOK_AFTER, HOOK_BEFORE, ID, IDLE_TIMEOUT,
        INTERVAL, JOURNAL_MIB, LEASE, LEASE_MARGIN, LEASE_RENEW, LEASE_START, LEASE_STOP,
        LEASE_TIMEOUT, LICENSE, LISTEN_CERTIFICATES, LISTEN_RULES, MEMBERS, NEGATIVE_TTL, NOTIFIED,
        NOTIFIED_SECONDARIES, NOTIFY_ALIVE, NOTIFY_TIMEOUT, NUMBERS, NumberLimit, OBSERVERS,
        OBSERVER_SILENCE, PERMISSION_INTERVAL, PROBE_RATE, PROXIES, PULL_OVERLAP, QUESTION_WINDOW,
        RAISE_DELAY, RECORD_SET, RECORD_TTL, REFERENCE_INTERVAL, REPLICATION_EVERY, REPLICATION_LAG,
        REPLICATION_TIMEOUT, REPLICATION_WITHIN, REQUEST_TIMEOUT, RESPONSE_TIMEOUT, RISE, RULES,
        RULE_AT_LEAST, RULE_AT_MOST, SECONDARIES, SECRET_DIRS, SERVFAIL, SLOW, SOA_EXPIRE,
        SOA_REFRESH, SOA_RETRY, STOP_TIMEOUT, TARGET_ADDRESSES, TARGET_INTERVAL, TARGET_TIMEOUT,
        TARGET_TTL, TEMPLATE, TICK, TIMEOUT, TIMES, TTL, TimeLimit, VERIFY_TIMEOUT,
        WATCHDOG_TIMEOUT, page, words}; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_edge_paths_resolve() {
    { use biplane::edge::{actuate, agent, api, audit, device, dns, gateway, identity, journal,
        kernel_gate, names, notify, orphans, probe, pull, storage, task, telemetry, transport}; }
    { use biplane::edge::actuate::{Addresses, Answer, Call, CallId, Failure, FileSettings,
        HaproxySocket, Inspection, Kind, KubernetesObject, KubernetesSettings, News, Observed,
        Reconciler, Reply, Request, Rfc2136Settings, Route53Settings, Stamp, State, Status, Target,
        TargetSettings, Template, TemplateError, Timing, Transport, Wanted, drive, inspect, limits,
        lock_data_dir}; }
    { use biplane::edge::actuate::limits::{ANSWER_BYTES, BACKOFF_FIRST, BACKOFF_MAX, BUSY_MAX,
        DETAIL_CHARS, FILE_BYTES, MAP_CHUNK_BYTES, OUTPUT_GRACE, RECORD_SETS, RENDERED_BYTES,
        TEMPLATE_DEPTH, VERIFY_EVERY}; }
    { use biplane::edge::agent::{AgentStatus, Asked, Begun, Cgroups, GroupStatus, HookCgroup,
        HookEnd, HookProcess, HookRun, Kept, KeptError, LeftHook, MayAct, NoCgroup, Ready,
        WaitingHook, Watchdog, WatchdogError, WatchdogState, WatchdogStatus, limits, serve_tcp,
        serve_unix}; }
    { use biplane::edge::agent::limits::{ASKERS, ASK_BYTES, ASK_PATIENCE, HOOK_GRACE, HOOK_WORDS,
        KEPT_BYTES, LEFT_LOOK, LEFT_PATIENCE, RUNS_KEPT}; }
    { use biplane::edge::api::{AcceptedBody, ApiSettings, AskedBody, Backend, CertifyBody,
        CheckCertificate, CheckToken, ConfigBody, ConfigOrigin, ConfigWish, ConfiguredBody,
        DrainBody, DrillBegun, DrillBody, EvacuateBody, EvacuationBegun, EvacuationPlan, EventsBody,
        FinishBody, FreezeBody, HashToken, InterveneBody, LeasesBody, Limits, LoginLink, MoveBody,
        NamesBody, NamesWanted, NewToken, PartiesBody, Party, PartyKind, Problem, ProblemKind,
        ROUTES, ReadConfig, ReasonBody, Records, RegisterBody, RenewBody, ReplaceBody, ReturnBody,
        Route, RouteChange, RouteRow, ServiceInGroup, ShiftBegun, ShiftBody, Shows, StartedBody,
        SwitchBody, TokenShown, Visit, Whoami, client, limits, openapi_text, roles_page, serve}; }
    { use biplane::edge::api::client::{ANY, Answer, ApiClient, ApiError, Census, ClientTimes,
        EventNews, EventWatch, Gate, NewestLog, Watch, WatchEvent}; }
    { use biplane::edge::api::limits::{ACCEPT_AGAIN, ACCEPT_PAUSE, ANSWER_BYTES, BODY_BYTES,
        CONFIG_BYTES, FAILED_LOGINS_WITHIN, HEADER_BYTES, HEADER_COUNT, KEY_CHARS, KNOCKERS,
        LOGIN_BYTES, LOGIN_LASTS, LOGIN_LINKS, LOGIN_LINK_LASTS, Limits, OVERVIEW_PAUSE,
        OVERVIEW_PAUSE_EACH, OVERVIEW_TICK, PEER_DEAD, REASON_CHARS, REPORT_BYTES, ROUTE_EVENTS,
        SPAN_MAX_MS, UNCOUNTED_BYTES}; }
    { use biplane::edge::audit::{AUDIT_DIR, Archive, limits, page}; }
    { use biplane::edge::audit::limits::{DAMAGED_KEPT, PAGE_BYTES, PAGE_LINES, SEGMENTS,
        SEGMENT_BYTES}; }
    { use biplane::edge::device::{Devices, limits}; }
    { use biplane::edge::device::limits::{OUTPUT_BYTES, OUTPUT_GRACE, SAID_CHARS}; }
    { use biplane::edge::dns::{Asker, DEFAULT_THREADS, DnsCounters, DnsServer, Identity,
        MAX_TCP_CONNECTIONS, MAX_THREADS, NOTHING_LISTENS, Published, Pulse, Secondary, Transfers,
        Transport, TsigKey, UDP_PAYLOAD, Verdict, Withheld, answer, ask_addresses, ask_epoch,
        ask_serial}; }
    { use biplane::edge::gateway::{Gateway, GatewayError, GatewaySettings, limits}; }
    { use biplane::edge::gateway::limits::{ACCEPT_AGAIN, ACCEPT_PAUSE, ADMIN_CONNECTIONS,
        ADMIN_HEADER_BYTES, ADMIN_PATIENCE, BACKLOG, CONNECT, CONNECTIONS, COPY_BYTES, FIRST_TABLE,
        GATE, GROUPS, HINT_EVERY, KEEP_ALIVE, NAMES, NAME_QUESTIONS, NAME_TTL, PEER_DEAD}; }
    { use biplane::edge::identity::{ALPN, AUTHORITIES_MAX, ApiTls, Authority, Changes, CompanyFiles,
        CompanyTls, Current, Fingerprint, IdentityError, Issued, MemberTls, OwnCertificate, OwnTls,
        TlsFiles, TokenEntry, Tokens, Trust, TsigKey, api_client_tls, api_server_tls,
        certificate_ends, certified_client_tls, client_name, good_until, key_is_exposed,
        member_server_name, member_tls, new_token, observer_name, own_member, own_observer,
        peer_client, peer_member, peer_observer, read_secret, read_token, site_ends, sites_tls,
        token_hash, trusting_client_tls, webhook_tls}; }
    { use biplane::edge::journal::{Beginning, End, Found, Gap, Header, JOURNAL_DIR, Part, Ring,
        RingError, Segment, SegmentReader, Trouble, Turn, Turns, build, find, limits, open,
        read_kernel, write_kernel}; }
    { use biplane::edge::journal::limits::{BLOCK_BYTES, FILES, FORMAT, KERNEL_PART, SEGMENTS,
        SEGMENT_PART}; }
    { use biplane::edge::kernel_gate::{GateError, GateSettings, GateStatus, KernelGate, Pass,
        Protocol, Way, limits}; }
    { use biplane::edge::kernel_gate::limits::{EARLY, GATE_ORDERS, NFT_PATIENCE, NFT_WORDS, PASSES,
        SLOTS}; }
    { use biplane::edge::names::{NameFault, Names, Octets, Unconnected, connect, exchange, limits,
        own_fault, race}; }
    { use biplane::edge::names::limits::{ADDRESSES, AGAIN, ATTEMPT, ATTEMPT_LEAST, AWAY, FILE_BYTES,
        KEEP_EVERY, LOOK, NAMES, NEXT_SERVER, OTHER_FAMILY, OTHER_FAMILY_LATE, QUESTIONS, RETRY,
        SEARCH, SERVER, SERVERS, SILENCE, TELL_AGAIN, TTL_LEAST, TTL_MOST, UDP_BYTES, WRITING}; }
    { use biplane::edge::notify::{Address, AddressError, Local, NotTold, Notifier, TemplateError,
        Told, check_template, limits, signature}; }
    { use biplane::edge::notify::limits::{ANSWER_BYTES, ANSWER_WAITS, CHAT_LINES, CONNECT,
        DISCORD_CHARS, HEAD_BYTES, HEAD_FIELDS, MOVED_CHARS, SLACK_CHARS, SUMMARY_CHARS, WHY_CHARS};
        }
    { use biplane::edge::orphans::wait_for_them; }
    { use biplane::edge::probe::{Checks, History, ProbeRunner, ProbeSettings, Programs, RangeSeries,
        limits}; }
    { use biplane::edge::probe::limits::{ADDRESSES, AUTHORITIES, AUTHORITY_BYTES, A_SECOND,
        BODY_BYTES, CHUNK_LINE_BYTES, CONNECTION_STAYS, DNS_UDP_BYTES, FAULT_CHARS, FILES, FILE_AGE,
        GRPC_MESSAGE_BYTES, HEADER_BYTES, HEADER_COUNT, HTTP2_HEADER_BYTES, HTTP2_WINDOW, IN_FLIGHT,
        NAMES, NAME_TIMEOUT, NAME_TTL, PAUSED, PIPE_GRACE, PROGRAMS, PROGRAM_BYTES, PROGRAM_WORDS,
        QUERY_BYTES, SECRET_BYTES}; }
    { use biplane::edge::pull::{Allows, Contact, Interfaces, Lease, Placement, Snapshot, Standing,
        Table, bind}; }
    { use biplane::edge::storage::{BIRTH_TOKEN_FILE, DiskCounts, DiskFaults, Identity, Incarnations,
        ModelStore, RedbStore, STORE_FILE, SimDisk, Store, StoreError, Survivor, birth_token,
        join_token, limits, open_dir, raise_incarnation, read_backup, restore_dir, with_lineage,
        write_whole}; }
    { use biplane::edge::storage::limits::{CACHE_BYTES, FORMAT}; }
    { use biplane::edge::task::{Blocking, boxed, spawn, spawn_blocking}; }
    { use biplane::edge::telemetry::{LABELLED_GROUPS, LABELLED_SERVICES, LogFormat, LoggingError,
        METRICS, MetricKind, MetricName, Metrics, MetricsError, UPKEEP_INTERVAL, begin_counters,
        describe_all, init_logging, metrics_markdown, names, raft_logger, record_alarms,
        record_comparison, record_event, record_status}; }
    { use biplane::edge::telemetry::names::{ACTIVE_PLANE, AGENT_ACTING, AGENT_CHECK_FAILING,
        AGENT_HOOK_FAILURES, AGENT_WATCHDOG_FAILURES, AGENT_WATCHDOG_OPEN, ALARMS,
        API_CONNECTIONS_REFUSED, API_LOGINS_FAILED, API_REQUESTS, API_REQUEST_SECONDS,
        APPLIED_INDEX, APPLY_SECONDS, BACKUP_AGE, BACKUP_FAILURES, BUILD_INFO, CERTIFICATE_DAYS,
        CLOCK_DIFFERENCE, COMMIT_SECONDS, COMPARISON_CAPACITY, COMPARISON_CULPRIT,
        COMPARISON_FAILURES, COMPARISON_LATENCY, COMPARISON_LOAD, COMPARISON_RESULT, CONSOLES,
        DNS_ANSWERS, DNS_DROPPED, DNS_LIMITED, DNS_NOTIFIES, DNS_PANICS, DNS_QUERIES, DNS_TRANSFERS,
        DRILLED, DRILL_COVERAGE, DRILL_OVERDUE, DRIVER_CALL_SECONDS, DRIVER_DRIFT, DRIVER_IN_SYNC,
        EVENTS, FRAMES_DROPPED, FRAMES_SENT, GATEWAY_CONNECTIONS, GATEWAY_ERRORS, GATEWAY_OPEN,
        GATEWAY_REFUSED, GATEWAY_REQUESTS, GATEWAY_REQUEST_DURATION, GATEWAY_RETRIES,
        GATEWAY_ROUTES_AGE, HANDLE_SECONDS, JOURNAL_BYTES, JOURNAL_GAPS, KERNEL_GATE_FAILURES,
        KERNEL_GATE_OPEN, LAG, LEADER, MEMBERS_CONNECTED, MEMBER_REFUSALS, MetricKind, MetricName,
        OPEN_QUESTIONS, PERSIST_BYTES, PERSIST_SECONDS, PROBES, PROBE_SECONDS, PROBE_STAGE_SECONDS,
        PULL_CURRENT, PULL_REFUSED, PULL_REQUESTS, QUEUE_DEPTH, QUEUE_DROPPED, QUORUM,
        REPLICATION_LAG, REPORT, ROUTE_EPOCH, RULESET, RULESET_KNOWN, STALL_SECONDS, STEP_SECONDS,
        SWITCHOVERS, TERM, TRIED, VERDICT, WATCHERS, begin_counters, describe_all,
        metrics_markdown}; }
    { use biplane::edge::transport::{Gone, Guests, Identify, Incoming, Lineages, Peer, PeerState,
        Roster, Rosters, Shown, Transport, TransportSettings, Visits, limits}; }
    { use biplane::edge::transport::limits::{ACCEPT_PAUSE, ACKNOWLEDGED, BACKOFF_MAX, BACKOFF_MIN,
        BATCH_BYTES, BULK_ANSWER_TIMEOUT, BULK_IDLE, BULK_QUEUE_FRAMES, CONNECT_TIMEOUT, CONTEST,
        CONTEST_SPAN, HANDSHAKE_TIMEOUT, KEEPALIVE, KEEPALIVE_EVERY, KEEPALIVE_RETRIES,
        MAX_BULK_FRAME, MAX_HELLO, MAX_NORMAL_FRAME, MAX_OBSERVER_FRAME, MAX_STRANGERS,
        MAX_STRANGERS_PER_ADDRESS, NORMAL_QUEUE_BYTES, NORMAL_QUEUE_FRAMES, OLD_CONTROLLER_HEARD,
        READ_STALL, READ_STEP, REFUSALS, REFUSAL_AGAIN, RENEW_AGAIN, STEADY, UNKNOWN_MEMBERS,
        UNREACHABLE_EVERY, WRITE_STEP, WRITE_TIMEOUT}; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_gateway_paths_resolve() {
    { use biplane::gateway::{Gateway, GatewayError, GatewaySettings, HostPattern, HttpMode, Listen,
        Network, Page, PathPrefix, Predecessor, RoutesFrom, Rule, Sockets, StoredFault,
        StoredRoutes, Successor, TakeoverDesk, TakeoverFault, Tls, UpstreamSettings, UpstreamTls,
        hand_over, limits, serve_pages}; }
    { use biplane::gateway::limits::{ACCEPT_AGAIN, ACCEPT_PAUSE, ADMIN_CONNECTIONS,
        ADMIN_HEADER_BYTES, ADMIN_PATIENCE, BACKLOG, CONNECT, CONNECTIONS, COPY_BYTES,
        COUNTED_GROUPS, FIRST_TABLE, GATE, GAVE_UP, GROUPS, HANDSHAKE, HEAD_BYTES, HINT_EVERY,
        HTTP_BUFFER, KEEP_ALIVE, KEEP_ALIVE_EVERY, KEEP_ALIVE_FROM, KEEP_ALIVE_LOST, LAST_REQUEST,
        PASSED_OVER, PIPES, PIPE_BYTES, POOL_IDLE, PROXY_HEADER, PROXY_LINE, RECENT, REFUSED_AGAIN,
        REPLAYS, REPLAY_BYTES, RESPONSE, RETRY_WAIT, ROUTE_CHANGES, SOCKETS, STORED_BYTES, STREAMS,
        STREAM_WINDOW, TAKEOVER_LINE, TAKEOVER_READY, TAKEOVER_WORD, TLS_FILE_BYTES,
        UPSTREAM_HANDSHAKE}; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_kernel_paths_resolve() {
    { use biplane::kernel::{consensus, controller, domain, drill, enums, health, insight, lease,
        ledger, mutants, policy, schedule, shift, switchover, zone}; }
    { use biplane::kernel::consensus::{Consensus, ConsensusError, ConsensusOutput,
        ConsensusSettings, FORGOTTEN, HardState, LogEntry, Membership, NotProposed, PersistBatch,
        ReadContext, Recovered, SnapshotRecord, WireError, is_answer, limits}; }
    { use biplane::kernel::consensus::limits::{COMMITTED_BYTES, CONTEXT_BYTES, HELD_BYTES,
        HELD_MESSAGES, INFLIGHT_MESSAGES, MEMBERS, MESSAGE_BYTES, MESSAGE_ENTRIES, NUMBER, PERSISTS,
        PROPOSAL_BYTES, READIES, READS, TAIL, TAIL_BYTES, UNCOMMITTED_BYTES}; }
    { use biplane::kernel::controller::{Action, Advice, AlarmStatus, AskStatus, BackupTrouble, Boot,
        Capacity, CertifiesStatus, ClientRequest, ComparisonResult, ComparisonSummary, ConfigPlan,
        ConfigRequest, Controller, Counts, CredentialReport, DataPlaneHint, DecisionRecord,
        DrillPlan, DrillReport, DrillRequest, Effect, EffectId, EffectOrder, Event, Explanation,
        FenceOrder, FenceStatus, FencingRecord, Following, GatewayReport, GatewayRow, GatewayStatus,
        GatewaysShown, GoalsShown, GroupComparison, GroupOrder, GroupPage, GroupRow, GroupStatus,
        GuardStatus, HandoverRecord, HolderStatus, HoldersHeard, HookOrder, HookRecord,
        ImpactRecord, Input, LagStatus, Learned, LeaseStatus, Level, Login, Measure, MeasuredBy,
        Measurement, MemberCard, MemberChanges, MemberHealth, MemberStatus, NameTable, NextDrill,
        Observer, ObserverBoot, ObserverExplained, ObserverInput, ObserverOutput, Offer, OpenAsk,
        Output, OutputDigest, OutputKind, Overview, Plan, PlaneHealth, PlaneStatus, ProposalStatus,
        QuestionStatus, Raise, ReadDetails, Receipt, ReceiptOutcome, Refusal, RefusalKind,
        ReplacementStatus, RequestId, Response, RouteEntry, RouteTable, SerialQuestion, Served,
        ServiceMeasured, ServiceOnPlane, ServiceStatus, ShiftPlan, ShiftReport, ShiftRequest, Size,
        SoFar, Status, StepRecord, SwitchKind, SwitchRequest, SwitchoverRecord, Traffic,
        UnreturnedStatus, UpgradeShown, UpgradeStatus, UpkeepReport, View, limits}; }
    { use biplane::kernel::controller::limits::{ABORT_COUNTED, ABORT_FAILURES, ABORT_PAUSE,
        AGENT_AWAY, AGENT_SILENT, ALARM_CLEARS, ALARM_LOOK, ALARM_REWORDED, ALARM_STANDS,
        ASKS_LOOKED_AT, ASK_BACKOFF_MAX, ASK_BACKOFF_MIN, AWAITED_EVERY, AWAITED_TOLD, BATCH, CARD,
        CERTIFICATE_DAYS, CLOCK_DIFFERENCE_MS, CLOCK_SPANS, COMMAND_BYTES, COMPACTED_BYTES,
        COMPACTED_ENTRIES, COMPARED_AGAIN, COMPARED_AT_ONCE, CONVERGING_NAMED,
        CREDENTIAL_REPORT_LIFE, DEVICES_AT_ONCE, DEVICE_DOUBLINGS, DEVICE_LOST, DEVICE_PAUSE,
        DEVICE_PAUSE_MAX, DIGESTS_KEPT, DIGEST_ENTRIES, DNS_ASKED, DNS_BEHIND_PAUSE, DWELL_TICK,
        EFFECTS, ENTRY_WEIGHT, EXPLAINED_SERVICES, EXPLAIN_WAITS, GATEWAYS, GATEWAY_BEHIND,
        GATEWAY_FORGOTTEN, GATEWAY_LOST, GATEWAY_SILENCE, GATHER, GATHER_FROM, HEARTBEAT,
        HELD_LOOKED_AT, HELD_PAUSE, HOLDERS_HEARD, HOOK_PAUSE, HOOK_TRIES, IN_TOUCH_WINS, KEEPS_UP,
        LAGS_AT_ONCE, LAG_FAILURES, LAG_KEPT, LAG_LOOK, LEARNER_PATIENCE, LEARNER_STEADY,
        LEDGER_TICK, LOGINS_REPORTED, LOGINS_STAND, LOGINS_TOLD, LOG_BYTES, LOG_ENTRIES,
        LOSSES_AFTER, LOSSES_BEFORE, LOSSES_FORGOTTEN, LOSSES_STEP, NAME_HELD, NOBODY_ACTS,
        NOTICES_TOGETHER, NOTIFY_ASIDE, NOTIFY_BUSY_MAX, NOTIFY_DOUBLINGS, NOTIFY_FAILS,
        NOTIFY_PAUSE, NOTIFY_PAUSE_MAX, NOTIFY_REFUSED_STANDS, OLD_CONTROLLERS, OUTBOX,
        OUTBOX_WEIGHT, OVERVIEW_GROUPS, OVERVIEW_ITEMS, OVERVIEW_RECENT, OVERVIEW_SWITCHOVERS,
        PROPOSED, RECEIPT_LOST, RELAYED, REPEATED, REPLACEMENT_RESTS, REQUESTS, RESEND,
        RESEND_CONFIG, RESEND_DOUBLINGS, SCHEDULE_CLOCKS_MS, STANDBY_AWAY, UNMADE_CARDS,
        UNMADE_SHOWN, UNMADE_TOLD, UNREACHED, UPKEEP_REPORT_LIFE, VERIFY_LINGERS, VERIFY_NAMES,
        VERIFY_PAUSE, VERSIONS_MIXED, VOTING, ZONES_ASKED}; }
    { use biplane::kernel::domain::{AccessRole, Address, AlarmId, AskId, BasicAuth, CheckName,
        Decimal, DeviceName, DnsProbe, DnsType, DrillId, Endpoint, Epoch, EvacuationId, EventId,
        ExecProbe, Field, FieldValue, Form, FreezeName, GatewayName, GroupName, GrpcProbe,
        HealthState, HolderName, HostName, HttpProbe, IdError, Incarnation, Kinship, LOTS,
        LedgerTime, Lineage, MemberId, MemberName, MetricSample, Moment, NameError, NoSuchRole,
        NotifyName, Order, PlaneName, Principal, PrincipalName, ProbeFault, ProbeId, ProbeKind,
        ProbeOrder, ProbeResult, ProbeTarget, ProbeTimings, PrometheusProbe, QuestionId, Quorum,
        RESTORE_GAP, Reason, Reasons, RequestFields, Route, RuleName, ServiceName, ShiftId,
        SiteName, SortedMap, SortedSet, Stamp, StatePair, SwitchoverId, Timer, TlsProbe, Verdict,
        WallTime, as_text, base64, bits, first_index_of, generation_at, is_before_restore, labelled,
        lag_in_words, legible, listed, lot, millis, named, nearest, packed, pairs, read_json,
        reasons, sorted, span_words, spoken_span, transitions, whole_ms}; }
    { use biplane::kernel::domain::as_text::{decode, deserialize, encode, serialize}; }
    { use biplane::kernel::domain::bits::{hex, mix, next_splitmix, splitmix}; }
    { use biplane::kernel::domain::legible::{lines, one_line, steers, wrapped}; }
    { use biplane::kernel::domain::millis::{decode, deserialize, encode, serialize}; }
    { use biplane::kernel::domain::packed::{decode, deserialize, encode, serialize}; }
    { use biplane::kernel::domain::pairs::{decode, deserialize, encode, serialize}; }
    { use biplane::kernel::domain::reasons::{Entry, aborted_by, aborted_by_freeze,
        activation_timed_out, active_plane_recovered, active_plane_unhealthy, advice_accept_loss,
        advice_certify_fence, advice_repair_target, agent_check_failing, agent_silent,
        agent_stop_unconfirmed, agent_stopped_service, agents_not_stopped, alarm_acknowledged,
        alarm_cleared, alarm_raised, alarm_resolved, all_frozen, all_services_up, all_thawed,
        already_configured, already_there, approval_carried_out, approval_certified,
        approval_denied, approval_ended, approval_expired, approval_granted, approval_in_state,
        approval_pending, approval_requested, approval_superseded, approve_fence, approve_move,
        approved_author, approved_but_held, approved_but_unconfirmed, approved_by, ask_answered,
        ask_open, author, awaiting_approval, backup_failed, backup_overdue, before_hook_failed,
        both_fail, both_slow, budget_exhausted, capacity_enough, capacity_unproven,
        capacity_untried, catch_up_timed_out, certificate_expired, certificate_expiring,
        certificate_files_rejected, check_cannot_run, check_runs_nowhere,
        client_certificate_expired, client_certificate_expiring, clock_ahead, clock_behind,
        closed_by_restore, cluster_restored, config_applied, config_changed, controller_admitted,
        controller_apart, controller_isolated, controller_lagging, controller_moved,
        controller_one_way, controller_replaced, controller_still_answers, controller_unreachable,
        device_asked, device_confirmed, device_confirmed_late, device_failed, device_failing,
        device_host_shared, device_timed_out, dns_answer_unexpected, dns_behind, dns_unconfirmed,
        drain_expired, drill_arrived, drill_cannot_override, drill_check_failed,
        drill_connections_failed, drill_connections_lost, drill_cut_short, drill_denied,
        drill_ended, drill_ended_away, drill_frozen, drill_goal_missed, drill_home_down, drill_late,
        drill_leader_changed, drill_left_group_away, drill_license_expired, drill_no_new_leader,
        drill_not_due, drill_not_moved, drill_of_dependency, drill_outbound_ended, drill_over,
        drill_overdue, drill_return_ended, drill_return_failed, drill_returns, drill_skipped,
        drill_start_missed, drill_started, drill_stay_over, drill_stay_too_long,
        drill_steps_skipped, drill_target_unhealthy, drill_took, drill_votes_missing,
        dry_run_passed, ended_by_restore, ended_with_verdict, ends_operation, ends_proposal,
        epoch_implausible, epoch_kept, epoch_kept_exclusive, epoch_kept_moving, epoch_not_raised,
        epoch_raised, epoch_will_be_raised, evacuating, evacuation_ended, evacuation_group_moving,
        evacuation_shift_frozen, evacuation_started, evacuation_switchover_ended,
        evacuation_switchover_stuck, evacuation_switchover_unknown, failback, failback_started,
        failover_done, failover_group_removed, failover_overtaken, failover_started, failover_stuck,
        failover_undone, failovers_done, failovers_started, failovers_stuck, failovers_unfinished,
        fence_certified, fence_ended, find, first_leader, first_names, freeze_expired,
        freeze_window, freeze_window_not_due, freezes_expired, front_door, frozen_by_restore,
        gap_in_failures, gap_in_latency, gateway_ahead, gateway_behind, gateway_on_old_epoch,
        gateway_removed, gateway_traffic, gateway_unreachable, gateways_on_old_epochs, group_frozen,
        group_held, group_held_by_policy, group_kind_locked, group_name_freed, group_name_not_free,
        group_removed, group_thawed, hold_asks, hold_both_down, hold_budget, hold_degraded,
        hold_dwell, hold_frozen, hold_in_flight, hold_no_data, hold_not_enough_down, hold_observed,
        hold_one_site_voted, hold_partial, hold_rule, hold_shared_down, hold_target_drained,
        hold_target_not_good, hold_target_unstable, hold_too_few_sites, holder_removed,
        holder_unhealthy, holder_unhealthy_stopped, holders_accounted_for, home_recovered,
        hook_failed, hook_output_invalid, hook_receipt_mismatch, hook_removed, hook_skipped,
        ignores_drain, ignores_flapping, ignores_freeze, in_progress, initial_cluster_file,
        interrupted_by_switchover, invalid_tokens, key_reused, lag, lag_not_asked, lag_too_high,
        lag_unknown, lag_unmeasured, lease_again, lease_dissolved, lease_done, lease_fencing,
        lease_full, lease_keeps, lease_nobody_waited_for, lease_not_active, lease_not_asked,
        lease_not_done, lease_not_fenced, lease_old_epoch, lease_other_fence, lease_unaccounted,
        lease_unknown, leases_expired, logins_failed, loss_accepted, lost_holder_removed,
        made_exclusive, may_have_written, member, member_id_used, more_alarms, more_failures,
        more_gateways, move_denied, move_proposed, name_taken, needs_ruleset, new_leader_decided,
        no_active_plane, no_agent_registered, no_evacuation, no_gateway_follows, no_holder_started,
        no_loss_named, no_other_plane, no_plane_may_run, no_proof, no_replacement, no_samples,
        no_standby_agent, no_such_alarm, no_such_ask, no_such_device, no_such_drill, no_such_group,
        no_such_plane, no_such_rule, no_such_shift, no_such_switchover, no_way_back, not_active,
        not_configured, not_exclusive, not_one_controller, not_only_addresses, not_prepared, notice,
        notice_refused, notices, observer_cannot_check, observer_isolated, observer_returned,
        observer_silent, observer_unreachable, old_controller_runs, on_behalf_of, only_controller,
        operation_aborted, operator_aborted, operator_intervened, operator_paused, operator_resumed,
        operator_retried, operator_skipped, other_configuration, others_no_majority,
        outage_rehearsed, overtaken_by, plane_activated, plane_drained, plane_fails, plane_flapping,
        plane_health, plane_lags, plane_slow, plane_undrained, plane_worse, precheck_failed,
        precheck_route_changed, precheck_timed_out, prechecks, probes_hang, proposal_denied,
        proposal_replaced, proposer_is_no_second_person, proposer_only_proposes, question_closed,
        receiver_failing, receiver_heartbeats_failing, receiver_refused, reopened_after_restore,
        replacement_cancelled, replacement_past_return, replacement_planned, replacement_promoted,
        replacement_rests, replacement_under_way, replaces_switchover, restore_certified,
        route_changed, routed, routed_back, rule_at_least, rule_at_most, rule_gate, same_person,
        schedule_excepted, schedule_outside_windows, scheduled_drill_failed, scoped_admin,
        self_revocation, service_not_up, services_down, services_in_use, setting_cluster_name,
        setting_consensus_timing, setting_dns_name, setting_fixed, setting_group_kind,
        setting_members, setting_planes, setting_route, several, share_routed, shift_cannot_finish,
        shift_complete, shift_frozen_on_failed_plane, shift_of_exclusive_group, shift_paused,
        shift_paused_by, shift_resumed, shift_started, shift_step_skipped, shift_steps_invalid,
        shift_switchover_failed, shift_target_drained, shift_target_unhealthy, shift_target_worse,
        shift_turned_back, shift_undecided, shift_waiting, shift_with_before_hook,
        shift_without_routes, site_shared, skipped_before_hook, skipped_drain, skipped_flap_limit,
        skipped_rule, skipped_start_report, skipped_stop_report, skipped_target_verdict,
        skipped_verification, slower_answers, stale_configuration, stale_epoch, stale_report,
        standby_down, step_outdated, still_fenced, stop_unconfirmed, success_rate_too_low,
        suspected_by_drill, suspected_by_gateway, suspected_by_leader, suspected_by_observer,
        suspected_by_report, switch_helps, switch_may_help, switch_no_help, switch_no_known_fault,
        switchover_changed, switchover_in_state, switchover_overtaken, switchover_started,
        switchover_stuck, target_behind, target_not_up, target_service_unhealthy,
        target_unconfirmed, token_created, token_dropped, token_expiring, token_in_use_expired,
        token_in_use_expiring, token_revoked, tokens_restored, too_few_samples, too_many_drills,
        too_many_own_proposals, too_many_proposals, too_many_shifts, too_many_tokens,
        trial_not_compared, trial_succeeded, two_findings, two_persons, unknown_command,
        unusual_latency, unusual_load, unverified, unverified_exclusive, unverified_source_down,
        upgrade_finished, upgrade_unfinished, users_on_inactive_plane, users_served, value_above,
        value_below, value_highest, value_lowest, verdict_changed, verdict_flapping, verdict_split,
        verdict_unknown, verdicts_changed, verified, verified_with_late_gateways, waits_for_log,
        waits_for_majority, waits_for_person, waits_for_start, waits_for_step, waits_for_switchover,
        waits_for_warning, why_both_worse, why_dependency_down, why_learning, why_not_compared,
        why_only_down, why_only_worse, why_rehearsed, why_uncertain, why_unhealthy, why_usual,
        would_move, wrong_shift_state, wrong_switchover_state}; }
    { use biplane::kernel::domain::sorted::{Entry, Order, SortedMap, SortedSet, iter}; }
    { use biplane::kernel::domain::sorted::iter::{IntoIter, IntoKeys, IntoValues, Iter, IterMut,
        KeyRange, Keys, Range, Values, ValuesMut}; }
    { use biplane::kernel::domain::transitions::{Transitions, next, picture}; }
    { use biplane::kernel::drill::{AbortRule, Drill, DrillKind, Event, RegularDrill, State, TABLE,
        limits, picture}; }
    { use biplane::kernel::drill::limits::{DECIDED_WITHIN, HOME_PAUSE, HOME_TRIES, STAY, STAY_MAX};
        }
    { use biplane::kernel::enums::{labelled, listed, named}; }
    { use biplane::kernel::health::{Changes, Check, CheckSeen, CheckState, Debounce, Prober,
        Require, SampleSeen, Seen, Service, Verdict, evaluate, limits, probe_rate, verdict}; }
    { use biplane::kernel::health::limits::{FIRST_PROBE_WITHIN, JITTER_PART,
        REFERENCE_FAST_INTERVAL, RESULT_GRACE, SAMPLES, SHORTEST_INTERVAL, UNMADE_FOR,
        UNMADE_PROBES}; }
    { use biplane::kernel::insight::{Assessment, Calls, Capacity, Comparison, Culprit, Finding,
        LEARNING_WINDOWS, MAX_CULPRITS, Range, Reading, Room, Served, Side, Signal, Unusual,
        WINDOW_SECONDS, Window, culprits}; }
    { use biplane::kernel::lease::{Agent, AgentInput, AgentOutput, Answer, Asked, CheckRule,
        Enforcement, Exclusive, Fence, FenceEntry, FenceTimes, FencedBy, GroupLease, HeldLease,
        Hold, Holder, HookKind, LeaseEntry, NoRun, Notes, Order, Pace, Phase, Proof, Refusal,
        RegisteredHolder, Registration, RegistrationState, Renewal, RestoredFence, Right, Run, Seat,
        Standing, Tenure, TenureError, Terms, TermsError, Unwell, answer, limits}; }
    { use biplane::kernel::lease::limits::{DRIFT_PPM, GROUPS_TOGETHER, REGISTERED, RENEWALS_SENT,
        RUNS_FOLLOWED, RUNS_TOGETHER, STANDS_BY}; }
    { use biplane::kernel::ledger::{ALARMS_SINCE, AbortEvacuationCommand, About, Alarm, AlarmKind,
        Alarms, AllUnreturned, Applied, ApprovalRequest, Ask, AskState, Audit, AuditHead, AuditLine,
        AuditLink, AuditPage, AuditRecord, Backup, BackupError, BackupHeader, Ballot, Budget, By,
        CALENDAR, Certifies, Change, ClientKey, Cluster, Command, ComparisonSettings, Condition,
        ConfigCommand, DRILLS_SINCE, Device, Done, DoorCheck, Downtime, DrillCommand, Drills,
        Envelope, EvacuateCommand, Evacuation, Evacuations, EventKind, Events, Evidence, FAILBACK,
        FORMAT, FenceProof, FlapLimit, Format, FreezeWindow, GUARDS_SINCE, GatewayRoute, Goals,
        GoesHome, Group, GroupState, HEALTH_SINCE, HookReceipt, INSIGHT_SINCE, InterveneCommand,
        KEYS_SINCE, KINDS_SINCE, Kept, KeptConfig, LEASES_SINCE, Ledger, LoggedEvent, Look,
        MEMBERS_SINCE, MONTHS_SINCE, Member, MemberCommand, MemberWish, Members, Metric,
        MetricLabels, MetricSource, Mode, Month, Months, Move, NewFile, Notice, Notify, NotifyKind,
        Observer, ObserverState, OnSwitch, OutWhen, Outcome, PROPOSER_SINCE, Phase, Placed,
        PlacedBy, Plane, Policy, Proposal, ProxyProtocol, Question, REASONS_SINCE,
        RECONFIGURE_SINCE, RESTORE_SINCE, RULESET, RefusalReason, Refused, Replacement,
        ReplacementStep, RequestKey, Restore, RestoreError, Restored, Restriction,
        RestrictionAuthor, Retired, Role, Roster, SCHEDULE, ShiftCommand, ShiftControl, Shifts,
        SnapshotError, Steer, SteerCommand, SwitchCommand, TOKENS_RESTORED, TOKENS_SINCE, Timing,
        TokenChange, TokenState, Transition, Unreturned, UpgradeCommand, WATCHED_SINCE,
        WhenBothDown, Wording, against_drill, against_evacuation, against_shift, against_switch,
        any_dwell_runs, as_written, broken_rules, calendars, caught_up, changes, denied_ask, depend,
        drill_obstacles, drilled_lately, evacuation_plan, first_member_id, foregone_proposal,
        freeze_begun, goes_home, guards_of, hooks_of, indexed, is_repeated_config, key_as_written,
        known_lag, lease_entries, licensed, licensed_at, limits, lineage_of, logins_told,
        may_configure, may_outrank, member_sites, months_until, outcome_of_key, passed_over,
        prepared, rehearsed, replay_store, rules_against, seen_within_ms, shared_down, takes_two,
        time_for_many, unstable, unstable_planes, verdict_since, verdicts, votes_on_health,
        with_addresses_of}; }
    { use biplane::kernel::ledger::indexed::{decode, encode}; }
    { use biplane::kernel::ledger::limits::{ADDRESS_CHARS, ALARMS_OF_KIND, ASKED_EASILY,
        ASKED_GROUP, ASKS_KEPT, AUDIT_LINKS, AUTOMATIC_TIMES_KEPT, CHANGES_SHOWN, CONFIGS_BYTES,
        CONFIGS_KEPT, DELAYS_KEPT, DELAY_TOLD, DRILLED_WITHIN, DRILLS_AT_ONCE, DRILLS_KEPT,
        DRILL_ALONE, EPOCHS_RAISED, EVACUATED_AT_ONCE, EVACUATIONS_KEPT, EVENTS_KEPT, EXPIRED_FOR,
        FAILBACK_LOOK, FAILBACK_SHARE, FAILOVERS_NAMED, FAILOVERS_TOLD, GENERATIONS_SKIPPED,
        MONTHS_KEPT, NOTICES_KEPT, OUTCOMES_KEPT, OUTCOMES_KEPT_FOR, PROPOSALS, PROPOSALS_EACH,
        PROPOSALS_KEPT, QUESTIONS_KEPT, REASON_MAX, REFUSALS_KEPT, RESTORES_KEPT, RETIRED_KEPT,
        SEEN_BEFORE, SHIFTS_AT_ONCE, SHIFTS_KEPT, STEPS_BEFORE_MARKS, SWITCHOVERS_KEPT, TOKENS,
        UNRETURNED_KEPT, UNSAID_NAMED, VERDICTS_TOLD, VERDICT_CHANGES_TOLD, VERDICT_STABLE}; }
    { use biplane::kernel::mutants::{Mutant, PLANTABLE, active, plant, uproot, watch}; }
    { use biplane::kernel::policy::{ASK_EXPIRES, Budget, Decision, Demand, Facts, FlapLimit, Going,
        Hold, Mode, OutWhen, PlaneSum, Policy, Presence, Rule, Trap, WhenBothDown, decide,
        drill_holds, holds, still_holds, traps}; }
    { use biplane::kernel::schedule::{Schedule, Unusable, Window, Written, in_full}; }
    { use biplane::kernel::shift::{BUCKETS, Compared, Event, Found, Look, Rung, Seen, Shift, State,
        TABLE, Tally, Traffic, Tried, Waits, Windows, limits, needed, picture, worse}; }
    { use biplane::kernel::shift::limits::{ANSWERS, ANSWERS_LEAST, ANSWERS_MOST, BACK_PACE, BAKE,
        BAKES, BAKE_MAX, STEPS, STEPS_MAX, WINDOW, WINDOWS}; }
    { use biplane::kernel::switchover::{AUTOMATIC_STEPS, AcceptedLoss, Delay, Event, FORCED_SKIPS,
        FORCED_STEPS, FORCED_STEPS_EXCLUSIVE, Fencing, Guards, Handover, Hook, HookNote, HookNotes,
        HookProgram, Hooks, IllegalEvent, Impact, Intervention, Kind, KnownLag, LAGGED,
        PLANNED_STEPS, PLANNED_STEPS_EXCLUSIVE, Replication, State, StepTime, Switchover, TABLE,
        WorsePlane, forced_skips, lag_in_words, parse_lag, picture}; }
    { use biplane::kernel::zone::{CNAMES, Caa, CutOff, DomainName, EPOCH_LABEL, EpochRecord,
        FIXED_TTL, Fixed, FixedData, FixedSet, Found, Mx, NameServer, RECORD_TYPES, RecordSet,
        Share, Soa, Srv, Zone, ZoneName, ZoneSettings, absolute, ancestors, is_newer, is_under,
        next_serial, render, render_changed, same_records}; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_runtime_paths_resolve() {
    { use biplane::runtime::{Process, agent, audit_thread, backend, certificates, clock,
        console_certificate, driver, effects, events, following, gateway, gateway_life, gauges,
        hands, inbox, journal_recorder, journal_thread, kernel_thread, limits, node, node_dns,
        node_parts, observer, outputs, parties, persist_thread, replies, scribe, shell, shutdown}; }
    { use biplane::runtime::agent::{AgentError, run}; }
    { use biplane::runtime::audit_thread::{AuditQueue, AuditThread}; }
    { use biplane::runtime::backend::{CaughtUp, NodeBackend, audit_reads}; }
    { use biplane::runtime::certificates::Certificates; }
    { use biplane::runtime::clock::Clock; }
    { use biplane::runtime::console_certificate::ConsoleCertificate; }
    { use biplane::runtime::driver::{DriverError, check, run}; }
    { use biplane::runtime::effects::{AskDns, Effects, RunCheck, RunQuery, Tools}; }
    { use biplane::runtime::events::Events; }
    { use biplane::runtime::following::{Desk, Follower}; }
    { use biplane::runtime::gateway::{GatewayParts, GatewayStartError, RunningGateway, run}; }
    { use biplane::runtime::gateway_life::{Begin, run}; }
    { use biplane::runtime::gauges::Gauges; }
    { use biplane::runtime::hands::{NodeHands, Prober, Publish}; }
    { use biplane::runtime::inbox::{Inbox, Taken}; }
    { use biplane::runtime::journal_recorder::JournalRecorder; }
    { use biplane::runtime::journal_thread::{JournalSettings, JournalThread}; }
    { use biplane::runtime::kernel_thread::{Hands, KernelThread, Machine}; }
    { use biplane::runtime::limits::{AGENT_ANSWER, AGENT_INPUTS, AGENT_LOOK, API_NICE, API_RENDERS,
        AUDIT_BYTES, AUDIT_READS, AUDIT_RECORDS, AUDIT_RETRY, AUDIT_SYNC, BACKUP_AGAIN,
        BACKUP_GRACE, CERTIFICATE_FILES_EVERY, CLUSTER_FILE_EVERY, DESCRIPTORS, DEVICE_WORDS,
        EFFECTS_AT_ONCE, EFFECT_ORDERS, EVENTS, FAREWELL, FOLLOW_ASKED, FOLLOW_ASK_EVERY,
        FOLLOW_LOOK, FOLLOW_NEWS, FRONT_DOOR_ANSWER, FULL_PAUSE, GATEWAY_DESCRIPTORS,
        GATEWAY_FILES_EVERY, GATEWAY_GRACE, GATEWAY_INPUTS, GATE_TRIES, GAUGES_EVERY, HAND_OVER,
        HINTS, HINT_ANSWER, HINT_INPUTS, HOOK_NOTED, INCOMING, JOURNAL_BLOCK, JOURNAL_BYTES,
        JOURNAL_FLUSH, JOURNAL_LAST_WORDS, JOURNAL_NOTES, JOURNAL_PAUSE, JOURNAL_RETRY,
        JOURNAL_TURNS, KERNEL_STUCK, KNOWN_NAMES_EVERY, LEARNED_BYTES, LEARNED_SAVED_EVERY,
        LEASE_ANSWER, LONGEST_SLEEP, OPEN_REQUESTS, PEER_BYTES, PEER_INPUTS, PERSIST_BATCHES,
        PERSIST_BYTES, PROBED, PROBES, PROBE_INPUTS, PROCESS_SILENCE, PULL_ASK_EVERY,
        RECEIPT_INPUTS, RELAY_AGAIN, RELAY_EVERY, RELAY_SOON, REPORT_ANSWER, REPORT_CONNECT,
        REPORT_EVERY, REQUEST_INPUTS, ROOM_BYTES, ROOM_LOOK, ROSTER_EVERY, ROUTES_CONFIRMED_EVERY,
        SHORTEST_SLEEP, STOOD_STILL, TAKEOVER_DIRECTORY, TAKEOVER_ROUTES, UPKEEP_EVERY, VAIN_TURNS,
        VISITOR_LIFE, WALL_CLOCK_EVERY, WATCH_KEEP_ALIVE, WATCH_SILENCE}; }
    { use biplane::runtime::node::{Listener, Node, NodeError, run}; }
    { use biplane::runtime::node_dns::transfers; }
    { use biplane::runtime::node_parts::{NodeParts, notifier}; }
    { use biplane::runtime::observer::{ObserverError, run}; }
    { use biplane::runtime::outputs::{NodeHands, Prober, Publish}; }
    { use biplane::runtime::parties::Parties; }
    { use biplane::runtime::persist_thread::{PersistQueue, PersistThread}; }
    { use biplane::runtime::replies::{Awaited, Replies}; }
    { use biplane::runtime::scribe::Scribe; }
    { use biplane::runtime::shell::{Parts, Shell, ShellError, WriteBatch}; }
    { use biplane::runtime::shutdown::{handed_over, outlive_hangups, stop_on_signals}; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_sim_paths_resolve() {
    { use biplane::sim::{action, adopt, campaign, certificates, client, clock, cluster, comparison,
        counts, cuts, disk, drivers, frame, gateway, holders, host, lifecycle, network, oracle,
        picture, plane, programs, queue, rest, rng, scenario, shrink, store, swarm, trace, trial,
        users, ways, world, writers}; }
    { use biplane::sim::action::{Action, AgentTrouble, DeviceTrouble, Doom, Frames, MemberAction,
        Outsider, Rough, Ways, Who}; }
    { use biplane::sim::adopt::{Adopted, adopt}; }
    { use biplane::sim::campaign::{LONG, Options, Outcome, StorageChoice, Summary, drawn, run_seed,
        run_seeds, search, spread, summary}; }
    { use biplane::sim::certificates::{Certificate, CertificateAction, Files, Hosts, Party, Step}; }
    { use biplane::sim::client::{GroupHeard, Heard, Known, Op, TRIES, Wish}; }
    { use biplane::sim::clock::{Clock, wall_at}; }
    { use biplane::sim::cluster::{Arranged, DRIFT_PPM, EXTRA, FIRST_OBSERVER, NODES, OBSERVERS,
        OTHERS, PLANES, SHORTER_LEASES, Shape, WITH_EXTRA, WITH_EXTRA_SHARED, another, cluster,
        group, plane}; }
    { use biplane::sim::comparison::{Kind, Mistake, Outcome, Score, calm_day, with_faults}; }
    { use biplane::sim::counts::{Class, Counts}; }
    { use biplane::sim::cuts::Cuts; }
    { use biplane::sim::disk::{Disk, Left, OpenError, Pace, Storage}; }
    { use biplane::sim::drivers::{Faults, Flaw, run}; }
    { use biplane::sim::frame::{Kind, name_of}; }
    { use biplane::sim::gateway::{Gateway, NAMES, Served, name}; }
    { use biplane::sim::holders::{AGENTS, gateway_at, gateway_of, holder_name, host_name,
        one_process, plane_of}; }
    { use biplane::sim::host::Host; }
    { use biplane::sim::lifecycle::{LifecycleAction, OLD_RULESET, Return}; }
    { use biplane::sim::network::{Fate, Network, Weather}; }
    { use biplane::sim::oracle::{Book, Committed, End, Finding, Judged, Memberships, NodeBook,
        Oracle, ProbeSeen, Recorder, Reports, Settings, Terms, Vote, Watched, after_restore, all,
        digest_output}; }
    { use biplane::sim::picture::{Band, Class, Event, Fate, Head, Lane, LaneKind, Message, Picture,
        Recorder, Strip, html, jsonl}; }
    { use biplane::sim::plane::{Met, Planes, ServiceState, Target, endpoint, timeout_of}; }
    { use biplane::sim::programs::{Does, Programs}; }
    { use biplane::sim::queue::{MS, Micros, Queue, SECOND}; }
    { use biplane::sim::rest::{BEHIND, PATIENCE, wait}; }
    { use biplane::sim::rng::{Rng, Stream, mix}; }
    { use biplane::sim::scenario::{Claim, Expectation, Fact, Report, Scenario, ScenarioError,
        Trigger, Unmet, sense}; }
    { use biplane::sim::scenario::sense::keep_what_makes_sense; }
    { use biplane::sim::shrink::{ShrinkError, Shrunk, shrink}; }
    { use biplane::sim::store::{Store, Taken, Written}; }
    { use biplane::sim::swarm::{END, FEWEST, Fault, HEALED_AT, Plan, Profile}; }
    { use biplane::sim::trace::{DIES, DISK_FAILED, Digest, GOES_ON, LAST_EVENTS, Note, STARTS,
        Trace, last_panic, panic_place, panic_words, remember_panic}; }
    { use biplane::sim::trial::{Advice, Change, Complaint, Exam, Examiner, Finding, Ran, Rerun,
        Setting, Trial, changes, ordinary}; }
    { use biplane::sim::users::{Answer, RESOLVERS, Resolver, answer, epoch}; }
    { use biplane::sim::ways::{Passage, Ways}; }
    { use biplane::sim::world::{Mark, Params, ProbeReply, Scripted, Violation, Watch, World,
        watching}; }
    { use biplane::sim::world::watching::{Mark, Watch, line}; }
    { use biplane::sim::writers::Writers; }
}

#[test]
#[allow(unused_imports, reason = "the imports are the test")]
#[rustfmt::skip]
fn released_twin_paths_resolve() {
    { use biplane::twin::{Difference, Outcome, Report, SegmentReport, Told, replay, what_if}; }
    { use biplane::twin::what_if::{Comparison, Course, Error, GroupComparison, Held, Moved, Outage,
        Recording, compare, limits}; }
    { use biplane::twin::what_if::limits::{GAP, SAMPLES, SHORTEST_HOLD, WARM_UP}; }
}
