//! The types that all of Biplane shares: names, ids, times, addresses, routes and reasons. They are
//! plain data with parsing, formatting and arithmetic. Like the kernel, they use no clock and no I/O.

mod access;
mod adapters;
mod address;
mod affinity;
mod base64;
pub mod bits;
mod certificate;
mod collect;
mod database;
mod decimal;
pub mod enums;
mod epoch;
mod files;
mod from_text;
mod ids;
mod json;
pub mod legible;
mod lineage;
mod lot;
mod member;
pub mod millis;
pub mod mutants;
mod name;
mod nearest;
mod network;
mod origin;
pub mod packed;
mod person;
mod probe;
mod probe_kind;
mod reason;
mod request;
mod round_trip;
mod route;
mod route_entry;
#[cfg(feature = "schemas")]
mod schemas;
mod state;
pub mod template;
mod time;
pub mod transitions;
mod url;
mod verdict;
mod verification;

pub use access::{AccessRole, NoSuchRole, Principal};
pub use adapters::{AsText, Pairs};
pub use address::Address;
pub use affinity::{Affinity, StickyKey};
pub use base64::base64;
pub use certificate::{
    CERTIFICATE_DAYS, CERTIFICATES_REPORTED, Expiry, Fingerprint, WatchedCertificate,
};
pub use collect::Collect;
pub use database::{
    Concern, ConcernKind, DATABASE_TEXT, DatabaseRole, DatabaseState, Duty, EngineKind, Fork,
    LocalFacts, MaxLoss, Promotions,
};
pub use decimal::Decimal;
pub use epoch::Epoch;
pub use files::{AnswerState, FileSet, FilesAction, FilesAnswer, FilesRequest, SetKind};
pub use ids::{
    AlarmId, AskId, DrillId, EvacuationId, EventId, IdError, OutageId, QuestionId, ShiftId,
    SwitchoverId,
};
pub use json::{JsonError, read_json};
pub use lineage::{
    Kinship, Lineage, RESTORE_GAP, first_index_of, generation_at, is_before_restore,
};
pub use lot::{LOTS, ShareEnd, lot, lot_of_key};
pub use member::{Incarnation, MemberId, Quorum};
pub use name::{
    CheckName, DeviceName, FreezeName, GatewayName, GroupName, HolderName, HostName, MemberName,
    NameError, NotifyName, PlaneName, PrincipalName, RuleName, ServiceName, SiteName, TeamName,
};
pub use nearest::nearest;
pub use network::Network;
pub use origin::Origin;
pub use person::PersonId;
pub use probe::{
    Endpoint, MetricSample, ProbeConnection, ProbeFault, ProbeId, ProbeOrder, ProbeResult,
    ProbeTarget, ProbeTimings,
};
pub use probe_kind::{
    DnsProbe, DnsType, ExecProbe, GrpcProbe, HttpProbe, ProbeKind, PrometheusProbe, TlsProbe,
};
pub use reason::{Field, Form, Reason, ReasonKind, Reasons, catalogue as reasons};
pub use request::{BasicAuth, FieldValue, RequestFields};
pub use round_trip::RoundTrip;
pub use route::Route;
pub use route_entry::{
    CutRound, InjectedFault, Isolation, OnSwitch, ProxyProtocol, RouteEntry, UserHold,
};
pub use state::{HealthState, StatePair};
pub use time::{
    LedgerTime, Moment, Timer, WallTime, lag_in_words, span_words, spoken_span, whole_ms,
};
pub use url::{Url, UrlError, UrlFault};
pub use verdict::{Stamp, Verdict};
pub use verification::{Verification, VerificationResult};
