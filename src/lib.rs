//! Biplane is a failover controller for services that run in two places (planes). Three controllers
//! watch both planes, and switch DNS and traffic by quorum.
//!
//! Most users need only the `biplane` binary and its HTTP API. This library is for programs that
//! configure, operate or simulate a cluster.
//!
//! # For other programs
//!
//! | Task | Start at |
//! |---|---|
//! | Read and validate configuration | [`config::parse_cluster`] and the other parsers in [`config`] |
//! | Call a cluster's API | [`edge::api::client::ApiClient`] |
//! | Build requests and read responses | the bodies in [`edge::api`], documents such as [`kernel::controller::Status`], and the names in [`kernel::domain`] |
//! | Simulate failures | [`sim::scenario::Scenario`] for one run, [`sim::campaign`] for many seeds |
//!
//! This example simulates the loss of a plane, in virtual time and without a network:
//!
//! ```
//! use biplane::sim::scenario::Scenario;
//!
//! let text = "
//! seed 1
//! at 10s plane east dead
//! run 40s
//! must hold shop on west
//! ";
//! let scenario = Scenario::parse(text).expect("the scenario is valid");
//! assert!(scenario.run(false).passed());
//! ```
//!
//! A request or response may gain a field or a variant, so write `..` and `_` in patterns. Depend on
//! `biplane`, not on the `biplane-*` crates, which are private and change freely.

/// Parsers of the configuration files.
pub mod config {
    pub use biplane_config::{Checked, Fault, Faults, Position, duration, parse_cluster, text_of};
    pub use biplane_runtime::config::{
        AgentDatabase, AgentSettings, BackupSettings, ClientSettings, Credential, DriverSettings,
        GatewaySettings, Hooks, KillHooksBy, LocalNotify, LogSettings, NodeSettings,
        ObserverSettings, PullSettings, SecondarySettings, parse_agent, parse_client, parse_driver,
        parse_gateway, parse_node, parse_observer,
    };
}

/// What a client of the API needs.
pub mod edge {
    /// The bodies of requests and responses.
    pub mod api {
        pub use biplane_api::{
            AcceptedBody, AskedBody, CertifyBody, Chart, ChartHealth, ChartMark, ChartSeries,
            ChartValues, ConfigBody, ConfigOrigin, ConfigWish, ConfiguredBody, DeviceLogin,
            DeviceLoginBody, DeviceLoginState, DrainBody, DrillBegun, DrillBody, EvacuateBody,
            EvacuationBegun, EvacuationPlan, EventsBody, FinishBody, FreezeBody, HealthPeriod,
            InterveneBody, LeasesBody, LoginLink, MaintenanceBody, MarkKind, MoveBody, NamesBody,
            NamesWanted, NewToken, PartiesBody, Period, Problem, ProblemKind, ProcessesBody,
            ReasonBody, ReceiverTest, Recorded, RegisterBody, RejoinBody, RenewBody, ReplaceBody,
            ReturnBody, RouteChange, ServiceInGroup, ShiftBegun, ShiftBody, StandbyBody,
            StoresReportBody, SwitchBody, TokenShown, Whoami,
        };
        pub use biplane_kernel::rotation::{Party, PartyKind};

        /// The client, which finds a controller that answers.
        pub mod client {
            pub use biplane_api::client::{
                ApiClient, ApiError, ApiResponse, ClientTimes, EventUpdate, EventWatch, Watch,
                WatchEvent,
            };
        }
    }

    /// The TLS settings of a client.
    pub mod identity {
        pub use biplane_net::identity::api_client_tls;
    }
}

/// The types in requests and responses.
pub mod kernel {
    /// The documents that the API returns.
    pub mod controller {
        pub use biplane_kernel::controller::{
            Advice, AlarmStatus, AskStatus, Capacity, CarrierChecks, CarrierKind, CarrierReport,
            CertifiesStatus, ComparisonResult, ComparisonSummary, ConfigPlan, CopyCounts, Counts,
            DataPlaneHint, DatabaseSummary, DecisionRecord, DrillPlan, DrillReport, Explanation,
            FenceStatus, FencingRecord, GatewayReport, GatewayRow, GatewayStatus, GoalsShown,
            GroupComparison, GroupRow, GroupStatus, GroupUsers, GuardStatus, HandoverRecord,
            HolderStatus, HookRecord, HttpCheck, ImpactRecord, LagStatus, LeaseStatus, MeasuredBy,
            Measurement, MemberChanges, MemberStatus, MirrorReport, MirrorSummary, NameTable,
            NextDrill, ObserverExplained, OpenAsk, OrderSummary, Overview, PathCheck, PathCopies,
            PathResult, Plan, PlaneChecked, PlaneHealth, PlaneStatus, ProposalStatus,
            QuestionStatus, Readiness, ReadinessCheck, ReadinessResult, ReadinessSummary,
            ReadinessTopic, ReceiverCheck, ReceiverStatus, Refusal, ReplacementStatus,
            RequiredTarget, RoutePaths, RouteTable, ServerSummary, ServiceMeasured, ServiceOnPlane,
            ServiceStatus, ShiftPlan, ShiftReport, SiteRoundTrip, SoFar, Status, StepRecord,
            StoreSummary, SwitchKind, SwitchoverRecord, Traffic, UnreturnedStatus, UpgradeStatus,
            UserCounts, UserRates,
        };
        pub use biplane_model::{Expiry, RouteEntry, UserHold, WatchedCertificate};
    }

    /// Names, ids and times.
    pub mod domain {
        pub use biplane_model::{
            AccessRole, Address, AlarmId, AskId, CheckName, DeviceName, DrillId, Endpoint, Epoch,
            EvacuationId, EventId, FreezeName, GatewayName, GroupName, HealthState, HolderName,
            HostName, IdError, Incarnation, LedgerTime, Lineage, MemberId, MemberName, NameError,
            NotifyName, OutageId, PersonId, PlaneName, PrincipalName, QuestionId, Reason, RuleName,
            ServiceName, ShiftId, SiteName, Stamp, SwitchoverId, TeamName, Verdict, WallTime,
        };
    }

    /// The kinds of drills.
    pub mod drill {
        pub use biplane_kernel::drill::DrillKind;
    }

    /// How an agent names itself in its requests.
    pub mod lease {
        pub use biplane_kernel::lease::{Holder, Run};
    }
}

/// The simulator.
pub mod sim {
    /// Runs of many seeds.
    pub mod campaign {
        pub use biplane_sim::campaign::{
            Options, Outcome, StorageChoice, Summary, run_seed, run_seeds, search, summary,
        };
    }

    /// One run, from a text.
    pub mod scenario {
        pub use biplane_sim::scenario::{Report, Scenario, ScenarioError, Unmet};
    }
}
