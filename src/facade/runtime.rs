//! The processes that run the kernel with real clocks and I/O.

pub use biplane_runtime::Process;

pub mod agent {
    pub use biplane_runtime::agent::{
        AgentError, AgentSource, GuardCommand, PreflightError, preflight, preflight_file, run,
        run_file, run_guard, run_guard_of, run_guarded,
    };
}

pub mod certificates {
    pub use biplane_runtime::certificates::Certificates;
}

pub mod clock {
    pub use biplane_runtime::clock::Clock;
}

#[doc(hidden)]
pub mod compat {
    pub use biplane_runtime::compat::run;
}

pub mod driver {
    pub use biplane_runtime::driver::{DriverError, check, run};
}

pub mod node {
    pub use biplane_runtime::node::{Listener, Node, NodeError, run, run_from_file};

    pub mod audit_thread {
        pub use biplane_runtime::node::audit_thread::{AuditQueue, AuditThread};
    }

    pub mod backend {
        pub use biplane_runtime::node::backend::{CaughtUp, NodeBackend, audit_reads};
    }

    pub mod charts {
        pub use biplane_runtime::node::charts::Charts;
    }

    pub mod check_authorities {
        pub use biplane_runtime::node::check_authorities::watched;
    }

    pub mod console_certificate {
        pub use biplane_runtime::node::console_certificate::ConsoleCertificate;
    }

    pub mod dns {
        pub use biplane_runtime::node::dns::{SecondariesError, transfers};
    }

    pub mod effects {
        pub use biplane_runtime::node::effects::{AskDns, Effects, RunCheck, RunQuery, Tools};
    }

    pub mod events {
        pub use biplane_runtime::node::events::Events;
    }

    pub mod following {
        pub use biplane_runtime::node::following::{Follower, ZonePublisher};
    }

    pub mod gauges {
        pub use biplane_runtime::node::gauges::Gauges;
    }

    pub mod inbox {
        pub use biplane_runtime::node::inbox::{Inbox, InboxPoll};
    }

    pub mod journal_recorder {
        pub use biplane_runtime::node::journal_recorder::JournalRecorder;
    }

    pub mod journal_thread {
        pub use biplane_runtime::node::journal_thread::{JournalSettings, JournalThread};
    }

    pub mod kernel_thread {
        pub use biplane_runtime::node::kernel_thread::{KernelThread, Machine, OutputHandler};
    }

    pub mod outputs {
        pub use biplane_runtime::node::outputs::{NodeOutputs, Prober, Publish};
    }

    pub mod parties {
        pub use biplane_runtime::node::parties::Parties;
    }

    pub mod parts {
        pub use biplane_runtime::node::parts::{NodeParts, notifier};
    }

    pub mod persist_thread {
        pub use biplane_runtime::node::persist_thread::{PersistQueue, PersistThread};
    }

    pub mod replies {
        pub use biplane_runtime::node::replies::{PendingReply, Replies};
    }

    pub mod secrets {
        pub use biplane_runtime::node::secrets::Secrets;
    }

    pub mod shell {
        pub use biplane_runtime::node::shell::{Shell, ShellError, ShellParts, WriteBatch};
    }

    pub mod test_alarm {
        pub use biplane_runtime::node::test_alarm::{TestAlarmError, send};
    }
}

pub mod observer {
    pub use biplane_runtime::observer::{ObserverError, check_data_dir, run};
}

pub mod shutdown {
    pub use biplane_runtime::shutdown::{handed_over, outlive_hangups, stop_on_signals};
}

#[doc(hidden)]
pub use self::node::audit_thread;

#[doc(hidden)]
pub use self::node::backend;

#[doc(hidden)]
pub use self::node::console_certificate;

#[doc(hidden)]
pub use self::node::effects;

#[doc(hidden)]
pub use self::node::events;

#[doc(hidden)]
pub mod following {
    pub use biplane_runtime::node::following::{Follower, ZonePublisher};

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::node::following::ZonePublisher`")]
    pub type Desk = ZonePublisher;
}

pub mod gateway {
    pub use biplane_runtime::gateway::{
        GatewayParts, GatewayStartError, RunningGateway, watched_certificates,
    };

    pub mod life {
        pub use biplane_runtime::gateway::life::{GatewayStartOptions, run};
    }

    #[doc(hidden)]
    pub use biplane_runtime::compat::run;
}

#[doc(hidden)]
pub mod gateway_life {
    pub use biplane_runtime::gateway::life::{GatewayStartOptions, run};

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::gateway::life::GatewayStartOptions`")]
    pub type Begin = GatewayStartOptions;
}

#[doc(hidden)]
pub use self::node::gauges;

#[doc(hidden)]
pub mod hands {
    pub use biplane_runtime::node::outputs::{NodeOutputs, Prober, Publish};

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::node::outputs::NodeOutputs`")]
    pub type NodeHands = NodeOutputs;
}

#[doc(hidden)]
pub mod inbox {
    pub use biplane_runtime::node::inbox::{Inbox, InboxPoll};

    #[doc(hidden)]
    pub use biplane_runtime::node::inbox::InboxPoll as Taken;
}

#[doc(hidden)]
pub use self::node::journal_recorder;

#[doc(hidden)]
pub use self::node::journal_thread;

#[doc(hidden)]
pub mod kernel_thread {
    pub use biplane_runtime::node::kernel_thread::{KernelThread, Machine, OutputHandler};

    #[doc(hidden)]
    pub use biplane_runtime::node::kernel_thread::OutputHandler as Hands;
}

pub mod limits {
    use std::time::Duration;

    pub use biplane_runtime::limits::{
        ADDRESS_CHECK_EVERY, AGENT_ANSWER, AGENT_INPUTS, AGENT_POLL_EVERY, API_NICE, API_RENDERS,
        AUDIT_BYTES, AUDIT_READS, AUDIT_RECORDS, AUDIT_RETRY, AUDIT_SYNC, BACKUP_GRACE,
        BACKUP_RETRY, BUSY_LOOP_TURNS, CERTIFICATE_FILES_EVERY, CLUSTER_FILE_EVERY,
        DEREGISTER_TIMEOUT, DESCRIPTORS, DEVICE_REPORT_GRACE, EFFECT_ORDERS, EFFECTS_AT_ONCE,
        ENGINE_STATE_TIMEOUT, EVENTS, FOLLOW_ASK_EVERY, FOLLOW_MESSAGES, FOLLOW_POLL_EVERY,
        FREE_SPACE_POLL_EVERY, FULL_PAUSE, GATE_TRIES, GATEWAY_DESCRIPTORS, GATEWAY_FILES_EVERY,
        GATEWAY_INPUTS, GAUGES_EVERY, GUARD_GRACE, GUARD_POLL, GUARD_START, HAND_OVER, HINT_ANSWER,
        HINT_INPUTS, HINTS, HOOK_NOTED, IDENTITY_CHECK_EVERY, INCOMING, JOURNAL_BLOCK,
        JOURNAL_BYTES, JOURNAL_FLUSH, JOURNAL_NOTES, JOURNAL_PANIC_FLUSH, JOURNAL_PAUSE,
        JOURNAL_RETRY, JOURNAL_TURNS, KERNEL_STUCK, KNOWN_NAMES_EVERY, LEARNED_BYTES,
        LEARNED_SAVED_EVERY, LEASE_ANSWER, LONGEST_SLEEP, MARK_RETRY, MARK_TIMEOUT, OPEN_REQUESTS,
        PATH_CHECK_EVERY, PATH_FAILURES, PATH_POLL_EVERY, PATH_POLL_SETTLING_EVERY, PATH_QUERY,
        PATH_RECHECK, PATH_RETRY, PATH_SETTLES, PATHS_AT_ONCE, PEER_BYTES, PEER_INPUTS,
        PEER_REQUESTS, PERSIST_BATCHES, PERSIST_BYTES, PROBE_INPUTS, PROBED, PROBES,
        PROCESS_SILENCE, PUBLIC_ENDPOINTS_CHECKED, PULL_ASK_EVERY, RARE_CHECK_EVERY,
        RECEIPT_INPUTS, RELAY_EVERY, RELAY_RETRY, RELAY_SOON, REPORT_ANSWER, REPORT_CONNECT,
        REPORT_EVERY, REQUEST_INPUTS, ROOM_BYTES, ROSTER_EVERY, ROUTES_CONFIRMED_EVERY,
        SECONDARY_STALE, SERIAL_QUERY_TIMEOUT, SHORTEST_SLEEP, STATE_TIMEOUT, SUSPEND_THRESHOLD,
        TAKEOVER_DIRECTORY, TAKEOVER_ROUTES, UPKEEP_EVERY, USERS_RECENT, VISITOR_LIFE,
        WALL_CLOCK_EVERY, WATCH_KEEP_ALIVE, WATCH_SILENCE,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `AGENT_POLL_EVERY`")]
    pub const AGENT_LOOK: Duration = AGENT_POLL_EVERY;

    #[doc(hidden)]
    #[deprecated(note = "use `BACKUP_RETRY`")]
    pub const BACKUP_AGAIN: Duration = BACKUP_RETRY;

    #[doc(hidden)]
    #[deprecated(note = "use `DEVICE_REPORT_GRACE`")]
    pub const DEVICE_WORDS: Duration = DEVICE_REPORT_GRACE;

    #[doc(hidden)]
    #[deprecated(note = "use `DEREGISTER_TIMEOUT`")]
    pub const FAREWELL: Duration = DEREGISTER_TIMEOUT;

    #[doc(hidden)]
    #[deprecated(note = "use `SERIAL_QUERY_TIMEOUT`")]
    pub const FOLLOW_ASKED: Duration = SERIAL_QUERY_TIMEOUT;

    #[doc(hidden)]
    #[deprecated(note = "use `FOLLOW_POLL_EVERY`")]
    pub const FOLLOW_LOOK: Duration = FOLLOW_POLL_EVERY;

    #[doc(hidden)]
    #[deprecated(note = "use `FOLLOW_MESSAGES`")]
    pub const FOLLOW_NEWS: usize = FOLLOW_MESSAGES;

    #[doc(hidden)]
    #[deprecated(note = "Biplane no longer uses this value")]
    pub const FRONT_DOOR_ANSWER: usize = 1024;

    #[doc(hidden)]
    #[deprecated(note = "Biplane no longer uses this value")]
    pub const GATEWAY_GRACE: Duration = Duration::from_secs(2);

    #[doc(hidden)]
    #[deprecated(note = "use `JOURNAL_PANIC_FLUSH`")]
    pub const JOURNAL_LAST_WORDS: Duration = JOURNAL_PANIC_FLUSH;

    #[doc(hidden)]
    #[deprecated(note = "use `RELAY_RETRY`")]
    pub const RELAY_AGAIN: Duration = RELAY_RETRY;

    #[doc(hidden)]
    #[deprecated(note = "use `FREE_SPACE_POLL_EVERY`")]
    pub const ROOM_LOOK: Duration = FREE_SPACE_POLL_EVERY;

    #[doc(hidden)]
    #[deprecated(note = "use `SUSPEND_THRESHOLD`")]
    pub const STOOD_STILL: Duration = SUSPEND_THRESHOLD;

    #[doc(hidden)]
    #[deprecated(note = "use `BUSY_LOOP_TURNS`")]
    pub const VAIN_TURNS: u32 = BUSY_LOOP_TURNS;
}

#[doc(hidden)]
pub use self::node::dns as node_dns;

#[doc(hidden)]
pub use self::node::parts as node_parts;

#[doc(hidden)]
pub mod outputs {
    pub use biplane_runtime::node::outputs::{NodeOutputs, Prober, Publish};

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::node::outputs::NodeOutputs`")]
    pub type NodeHands = NodeOutputs;
}

#[doc(hidden)]
pub use self::node::parties;

#[doc(hidden)]
pub use self::node::persist_thread;

#[doc(hidden)]
pub mod replies {
    pub use biplane_runtime::node::replies::{PendingReply, Replies};

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::node::replies::PendingReply`")]
    pub type Awaited = PendingReply;
}

#[doc(hidden)]
pub mod scribe {
    pub use biplane_runtime::node::journal_recorder::JournalRecorder;

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::node::journal_recorder::JournalRecorder`")]
    pub type Scribe = JournalRecorder;
}

#[doc(hidden)]
pub mod shell {
    pub use biplane_runtime::node::shell::{Shell, ShellError, ShellParts, WriteBatch};

    #[doc(hidden)]
    #[deprecated(note = "use `runtime::node::shell::ShellParts`")]
    pub type Parts = ShellParts;
}
