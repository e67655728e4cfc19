//! What gateways, drivers and controllers report about the paths to the planes, and which checks they run for it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::domain::{
    Endpoint, Epoch, GatewayName, GroupName, Incarnation, MemberId, MemberName, NotifyName,
    PlaneName, ServiceName,
};

/// An HTTP health check as it is run along a path. It has no secrets and does not judge certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HttpCheck {
    /// Path and query.
    pub path: String,
    /// The `Host` header; the address that is checked when empty.
    pub host: String,
    /// Whether the plane speaks TLS.
    pub tls: bool,
    /// Whether to use HTTP/2; the server chooses when absent.
    pub http2: Option<bool>,
    /// The lowest and highest status of each range that passes.
    pub statuses: Vec<(u16, u16)>,
    /// A text that the body must contain.
    pub body_contains: String,
    /// A header that must be there, with its value unless that is empty.
    pub header: Option<(String, String)>,
}

/// How one plane is checked along a path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PathCheck {
    /// The request. Without one, a connection is enough.
    pub http: Option<HttpCheck>,
    /// The other plane's check, if its answer differs: a path that passes it leads to the wrong plane.
    pub other_plane: Option<HttpCheck>,
}

/// The result of one check along a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum PathResult {
    /// The check passed, and its answer named the plane.
    Identified,
    /// The check passed.
    Passed,
    /// The answer named the other plane.
    OtherPlane,
    /// The connection was accepted, and the check failed.
    Failed(String),
    /// The connection was refused.
    Refused,
    /// There was no connection, or its TLS handshake failed.
    Unreachable(String),
    /// The sender could not run the check, which says nothing about the path.
    Skipped(String),
}

impl PathResult {
    /// Whether the check passed.
    pub const fn passed(&self) -> bool {
        matches!(self, Self::Identified | Self::Passed)
    }
}

impl fmt::Display for PathResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Identified | Self::Passed => "passed",
            Self::OtherPlane => "the other plane answers",
            Self::Refused => "connection refused",
            Self::Failed(why) | Self::Unreachable(why) | Self::Skipped(why) => why,
        })
    }
}

/// The last check of one plane by a gateway or a driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PlaneChecked {
    /// The epoch that the sender followed when the check began.
    pub epoch: Epoch,
    /// The upstream that it checked.
    pub upstream: Endpoint,
    /// The address that accepted the connection.
    pub peer: Option<IpAddr>,
    /// The result.
    pub result: PathResult,
}

/// Users' requests or connections at one plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UserCounts {
    /// The plane answered them.
    pub answered: u64,
    /// It did not accept them, broke them, or answered with status 5xx.
    pub failed: u64,
}

/// The users of one group at one gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupUsers {
    /// The counts begin with this epoch, and again when the path to its plane has been repaired.
    pub epoch: Epoch,
    /// Whether there were users shortly before that epoch, so that more are to be expected.
    pub busy: bool,
    /// The counts, by plane.
    pub planes: BTreeMap<PlaneName, UserCounts>,
}

/// One route at one gateway or driver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RoutePaths {
    /// The last check of each plane. A plane is absent until its first check has ended.
    pub planes: BTreeMap<PlaneName, PlaneChecked>,
    /// Whether the check has ever passed here, on either plane. If not, its failure may only mean that the sender is not allowed
    /// to run it.
    pub has_passed: bool,
}

/// What sends a [`CarrierReport`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum CarrierKind {
    /// A gateway: users' connections pass through it.
    #[default]
    Gateway,
    /// A driver whose target runs on the driver's host, so that its checks take the users' path.
    LocalTarget,
    /// A driver whose target is elsewhere. It runs no checks.
    RemoteTarget,
}

/// What a gateway or a driver's target knows about its paths: the body of `PUT /v1/gateways/{name}/paths`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CarrierReport {
    /// The sender's name.
    pub gateway: GatewayName,
    /// The sender's process.
    pub incarnation: Incarnation,
    /// Grows with each report of that process.
    pub sequence: u64,
    /// What the sender is.
    pub kind: CarrierKind,
    /// The routes that it is set up for, also those that the configuration lacks.
    pub routes: BTreeMap<ServiceName, RoutePaths>,
    /// What users got, by group.
    #[serde(default)]
    pub users: BTreeMap<GroupName, GroupUsers>,
    /// The addresses at which a gateway accepts users.
    #[serde(default)]
    pub listeners: Vec<Endpoint>,
    /// The addresses of a local target's host, at which its proxy may accept users.
    #[serde(default)]
    pub addresses: Vec<IpAddr>,
    /// The controllers that accepted its last report.
    #[serde(default)]
    pub controllers: BTreeSet<MemberName>,
    /// Why a driver cannot write to its target.
    #[serde(default)]
    pub fault: Option<String>,
}

impl CarrierReport {
    /// A report that says only who sends it.
    pub fn new(gateway: GatewayName, incarnation: Incarnation, kind: CarrierKind) -> Self {
        Self {
            gateway,
            incarnation,
            sequence: 0,
            kind,
            routes: BTreeMap::new(),
            users: BTreeMap::new(),
            listeners: Vec::new(),
            addresses: Vec::new(),
            controllers: BTreeSet::new(),
            fault: None,
        }
    }
}

/// The answer to a [`CarrierReport`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CarrierChecks {
    /// The controller that answers.
    pub controller: MemberName,
    /// The number of the configuration from which the checks come.
    pub config: u64,
    /// The checks to run, by route and plane.
    pub routes: BTreeMap<ServiceName, BTreeMap<PlaneName, PathCheck>>,
}

/// An address in a DNS answer that controllers check, because no health check does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressCheck {
    /// The group of the name.
    pub group: GroupName,
    /// The plane for which the address is published.
    pub plane: PlaneName,
    /// The address, or the name of a CNAME.
    pub host: String,
    /// A DNS answer has no port. These are the ones at which users may connect.
    pub ports: Vec<u16>,
    /// The check.
    pub check: PathCheck,
}

/// A controller's last check of one [`AddressCheck`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressChecked {
    /// The plane for which the address is published.
    pub plane: PlaneName,
    /// The address.
    pub host: String,
    /// The group's epoch when the check began.
    pub epoch: Epoch,
    /// The result.
    pub result: PathResult,
    /// Whether this controller has ever reached the address.
    pub has_passed: bool,
}

/// One zone at one address of a secondary.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondaryChecked {
    /// The secondary's name and address.
    pub name: String,
    /// The zone's origin.
    pub zone: String,
    /// The serial that it answered with.
    pub serial: Option<u32>,
    /// Why there is no serial.
    pub query_fault: Option<String>,
    /// Why it did not confirm the last NOTIFY.
    pub notify_fault: Option<String>,
    /// Whether its serial has been behind for longer than a transfer takes.
    pub stale: bool,
}

/// What one controller has checked beside the planes' health.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ControllerReport {
    /// The addresses in DNS answers, by group.
    pub addresses: BTreeMap<GroupName, Vec<AddressChecked>>,
    /// The addresses of the host names in endpoints, upstreams and CNAMEs.
    pub resolved: BTreeMap<String, Vec<IpAddr>>,
    /// The public endpoint of each route: why it fails, if it does.
    pub public_endpoints: BTreeMap<ServiceName, Option<String>>,
    /// Each name server, by its address: why it does not answer, if it does not.
    pub name_servers: BTreeMap<String, Option<String>>,
    /// The secondaries in its `node.toml`.
    pub secondaries: Vec<SecondaryChecked>,
    /// Each receiver of alarms: why this controller could not deliver to it, if it could not.
    pub receivers: BTreeMap<NotifyName, Option<String>>,
    /// Each other controller: why this one cannot connect to its member address, if it cannot.
    pub controllers: BTreeMap<MemberId, Option<String>>,
    /// The gateways that have signed off, and whose address accepts connections again.
    pub unreported: BTreeMap<GatewayName, Endpoint>,
    /// Whether it serves pull interfaces, whose clients Biplane does not know.
    pub serves_pull: bool,
}
