//! The path reports of gateways, drivers and controllers, and the checks that they run to produce
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use biplane_model::{
    Endpoint, Epoch, Expiry, GatewayName, GroupName, Incarnation, MemberId, MemberName, NotifyName,
    Pairs, PlaneName, PrincipalName, ServiceName, SiteName, WallTime, WatchedCertificate,
};
use serde::{Deserialize, Serialize};

use crate::controller::compare::mirror::MirrorReport;
use crate::controller::identity_report::IdentityReport;
use crate::drill::RoundCopies;
use crate::served::{PagesToCheck, UsualRoute};

/// An HTTP health check as it is run along a path. It has no secrets and does not judge
/// certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HttpCheck {
    /// Path and query.
    pub path: String,
    /// The `Host` header. If empty, the checked address is used.
    pub host: String,
    /// Whether the plane speaks TLS.
    pub tls: bool,
    /// Whether to use HTTP/2. If absent, the server chooses.
    pub http2: Option<bool>,
    /// The lowest and highest status of each range that passes.
    pub statuses: Vec<(u16, u16)>,
    /// A text that the body must contain.
    pub body_contains: String,
    /// A header that must be present, and its required value unless that is empty.
    pub header: Option<(String, String)>,
}

/// The check of one plane along a path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PathCheck {
    /// The request. Without one, a connection is enough.
    pub http: Option<HttpCheck>,
    /// The other plane's check, if it expects a different response. A path that passes it leads to
    /// the wrong plane.
    pub other_plane: Option<HttpCheck>,
}

/// The result of one check along a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum PathResult {
    /// The check passed, and the response identified the plane.
    Identified,
    /// The check passed.
    Passed,
    /// The response identified the other plane.
    OtherPlane,
    /// The connection was accepted, and the check failed.
    Failed(String),
    /// The connection was refused.
    Refused,
    /// No connection was established, or the TLS handshake failed.
    Unreachable(String),
    /// The sender could not run the check, which says nothing about the path.
    Skipped(String),
}

impl PathResult {
    /// Returns whether the check passed.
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
    /// The upstream that was checked.
    pub upstream: Endpoint,
    /// The address that accepted the connection.
    pub peer: Option<IpAddr>,
    /// The result.
    pub result: PathResult,
}

/// Counts of users' requests or connections at one plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UserCounts {
    /// The number that the plane served.
    pub answered: u64,
    /// The number that the plane did not accept, broke off, or gave a 5xx or an unusual answer.
    pub failed: u64,
}

/// The user counts of one group at one gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupUsers {
    /// The epoch at which counting began. The counts also restart when the path to its plane has
    /// been repaired.
    pub epoch: Epoch,
    /// Whether there were users shortly before that epoch, so that more are to be expected.
    pub busy: bool,
    /// The counts, by plane.
    pub planes: BTreeMap<PlaneName, UserCounts>,
}

/// The check results of one route at one gateway or driver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RoutePaths {
    /// The last check of each plane. A plane is absent until its first check has ended.
    pub planes: BTreeMap<PlaneName, PlaneChecked>,
    /// Whether the check has ever passed here, on either plane. If not, its failure may only mean
    /// that the sender is not allowed to run it.
    pub has_passed: bool,
}

/// The kind of sender of a [`CarrierReport`].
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

/// The path report of a gateway or a driver's target: the body of `PUT /v1/gateways/{name}/paths`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CarrierReport {
    /// The sender's name.
    pub gateway: GatewayName,
    /// The number of the sender's process.
    pub incarnation: Incarnation,
    /// A number that grows with each report of that process.
    pub sequence: u64,
    /// The kind of sender.
    pub kind: CarrierKind,
    /// The routes that the sender is set up for, including those that the configuration lacks.
    pub routes: BTreeMap<ServiceName, RoutePaths>,
    /// The user counts, by group.
    #[serde(default)]
    pub users: BTreeMap<GroupName, GroupUsers>,
    /// The usual answers of each group's busiest routes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub usual: BTreeMap<GroupName, Vec<UsualRoute>>,
    /// The routes that a gateway serves in `http` mode, and so can inject the fault of a drill into.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub http_routes: BTreeSet<ServiceName>,
    /// The results of mirroring, for each group whose requests a gateway copies to the standby plane.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub mirrored: BTreeMap<GroupName, MirrorReport>,
    /// The addresses at which a gateway accepts users.
    #[serde(default)]
    pub listeners: Vec<Endpoint>,
    /// The addresses of a local target's host, at which its proxy may accept users.
    #[serde(default)]
    pub addresses: Vec<IpAddr>,
    /// The controllers that accepted the sender's last report.
    #[serde(default)]
    pub controllers: BTreeSet<MemberName>,
    /// The certificates of a gateway's listeners and upstreams, or the authority of a target's server.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<WatchedCertificate>,
    /// Why a gateway rejected the last change of `gateway.toml` or of a file that it names, or
    /// why a driver rejected its changed `ca` or `token`. Only one target of a driver reports that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected_files: Option<String>,
    /// What a gateway has run out of, if it has lately turned a client away.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shortage: Option<String>,
    /// Why a driver cannot write to its target, or why a gateway gets no certificate by ACME.
    #[serde(default)]
    pub fault: Option<String>,
    /// For a target with several servers, the epoch that all of them serve, or `0.0` if that is not
    /// known. The target follows a route as soon as the servers that answer have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_all_servers: Option<Epoch>,
    /// Present if a switchover is not done until this target has the new route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub required: Option<RequiredTarget>,
    /// Whether a driver's target has no weights, and so sends all its users to one plane.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_weights: bool,
    /// The host names or IP addresses to which a driver's target sends each plane's users, if
    /// `driver.toml` names them. They replace the route's upstreams.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<PlaneName, Vec<String>>,
    /// The site that the sender's file names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<SiteName>,
    /// The addresses of the sender's host. They may show its site.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_addresses: Vec<IpAddr>,
    /// The ports at which a gateway serves each route.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ports: BTreeMap<ServiceName, BTreeSet<u16>>,
    /// The name in `driver.toml` of a target that outlives the driver's site, such as a DNS record.
    /// Only another driver with this target can take over. Absent for a proxy beside the driver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasting_target: Option<String>,
    /// The name under which the sender has authenticated. The API sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(skip))]
    pub credential: Option<PrincipalName>,
    /// The standby plane's responses to a gateway's copies during an isolation drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub under_cut: Option<RoundCopies>,
}

/// A driver's target with `required = true`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RequiredTarget {
    /// The target's name in `driver.toml`. Of several drivers with this target, one must confirm.
    pub name: String,
    /// The time that one write may take, in milliseconds.
    pub timeout_ms: u64,
}

impl CarrierReport {
    /// Returns why a driver cannot write to its target.
    pub(crate) fn target_fault(&self) -> Option<&String> {
        self.fault.as_ref().filter(|_| self.kind != CarrierKind::Gateway)
    }

    /// Returns an empty report from this sender.
    pub fn new(gateway: GatewayName, incarnation: Incarnation, kind: CarrierKind) -> Self {
        Self {
            gateway,
            incarnation,
            sequence: 0,
            kind,
            routes: BTreeMap::new(),
            users: BTreeMap::new(),
            usual: BTreeMap::new(),
            http_routes: BTreeSet::new(),
            mirrored: BTreeMap::new(),
            listeners: Vec::new(),
            addresses: Vec::new(),
            controllers: BTreeSet::new(),
            certificates: Vec::new(),
            rejected_files: None,
            shortage: None,
            fault: None,
            on_all_servers: None,
            required: None,
            lacks_weights: false,
            hosts: BTreeMap::new(),
            site: None,
            host_addresses: Vec::new(),
            ports: BTreeMap::new(),
            lasting_target: None,
            credential: None,
            under_cut: None,
        }
    }
}

/// The response to a [`CarrierReport`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CarrierChecks {
    /// The responding controller.
    pub controller: MemberName,
    /// The version of the configuration from which the checks come.
    pub config: u64,
    /// The checks to run, by route and plane.
    pub routes: BTreeMap<ServiceName, BTreeMap<PlaneName, PathCheck>>,
    /// Always true. A gateway of 0.4.0 leaves `served` out of its report without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_served: bool,
    /// The usual answers of each group's routes, from all gateways.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub usual: BTreeMap<GroupName, Vec<UsualRoute>>,
    /// The pages to request from both planes, because another gateway's users fail to get them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pages: BTreeMap<GroupName, PagesToCheck>,
}

/// An address in a DNS answer that controllers check, because no health check does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressCheck {
    /// The group that the DNS name belongs to.
    pub group: GroupName,
    /// The plane for which the address is published.
    pub plane: PlaneName,
    /// The address, or the target of a CNAME.
    pub host: String,
    /// The ports at which users may connect, since a DNS answer has none.
    pub ports: Vec<u16>,
    pub check: PathCheck,
}

/// A controller's last check of one [`AddressCheck`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressChecked {
    /// The plane for which the address is published.
    pub plane: PlaneName,
    pub host: String,
    /// The group's epoch when the check began.
    pub epoch: Epoch,
    pub result: PathResult,
    /// Whether this controller has ever reached the address.
    pub has_passed: bool,
}

/// A way in: an address that DNS gives to users, with the ports at which they may connect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WayIn {
    /// The address, or the target of a CNAME.
    pub host: String,
    /// The way in answers if one of these does.
    pub ports: Vec<u16>,
    /// The name for which it must complete a TLS handshake, whatever its [`WayInCheck`] is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_name: Option<String>,
}

/// How a controller checks a [`WayIn`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WayInCheck {
    /// A TCP handshake that the server's program does not see.
    Handshake,
    /// An empty connection, which the server must close. The operating system completes handshakes
    /// for a process that hangs.
    Close,
}

/// The result of one controller's checks of a [`WayIn`]. Each failure has the last error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WayInState {
    /// It answers.
    Open,
    /// It has never answered this controller, which may have no path there.
    Unreached(String),
    /// It has stopped answering.
    Failing(String),
    /// It has not answered for longer than a restart takes.
    Dead(String),
}

/// What a host does with a connection. Either shows that the controller has a path there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reaction {
    /// It accepts it, although its certificate is of no use.
    Accepts,
    Refuses,
}

impl WayInState {
    pub(super) const fn error(&self) -> Option<&String> {
        match self {
            Self::Open => None,
            Self::Unreached(why) | Self::Failing(why) | Self::Dead(why) => Some(why),
        }
    }
}

/// The check result for one zone at one address of a secondary name server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondaryChecked {
    /// The secondary's name and address.
    pub name: String,
    /// The zone's origin.
    pub zone: String,
    /// The serial that the secondary returned.
    pub serial: Option<u32>,
    /// The error of the query, if it returned no serial.
    pub query_fault: Option<String>,
    /// The error, if the secondary did not confirm the last NOTIFY.
    pub notify_fault: Option<String>,
    /// Whether the serial has been behind for longer than a zone transfer takes.
    pub stale: bool,
}

/// The results of one controller's checks other than the planes' health checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ControllerReport {
    /// The results for the addresses in DNS answers, by group.
    pub addresses: BTreeMap<GroupName, Vec<AddressChecked>>,
    /// The state of each way in.
    #[serde(with = "Pairs", skip_serializing_if = "BTreeMap::is_empty")]
    pub ways_in: BTreeMap<WayIn, WayInState>,
    /// What the hosts of the ways in that fail do with a connection, if they react.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub reactions: BTreeMap<String, Reaction>,
    /// The end of each certificate that has fewer `days` left than a `tls` check asks for, by its server.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub ending_certificates: BTreeMap<String, WallTime>,
    /// The addresses of the host names in endpoints, upstreams and CNAMEs.
    pub resolved: BTreeMap<String, Vec<IpAddr>>,
    /// The result for each route's public endpoint: the error, or `None` if it passed.
    pub public_endpoints: BTreeMap<ServiceName, Option<String>>,
    /// The result for each name server, by address: the error, or `None` if it responds.
    pub name_servers: BTreeMap<String, Option<String>>,
    /// The results for the secondaries in the controller's `controller.toml`.
    pub secondaries: Vec<SecondaryChecked>,
    /// The result for each alarm receiver: why this controller could not deliver to it, or `None`.
    pub receivers: BTreeMap<NotifyName, Option<String>>,
    /// The version of the configuration for which `receivers` were checked.
    pub receivers_version: u64,
    /// The certificate chains of this controller, and of those that have connected to it.
    pub member_chains: BTreeMap<MemberId, Vec<Expiry>>,
    /// The certificates of the controller's console and receivers.
    pub certificates: Vec<WatchedCertificate>,
    /// The result of connecting to each other controller's member address: the error, or `None`.
    pub controllers: BTreeMap<MemberId, Option<String>>,
    /// The gateways that have signed off, and whose address accepts connections again.
    pub unreported: BTreeMap<GatewayName, Endpoint>,
    /// Whether the controller serves pull interfaces. Biplane does not know which proxies ask for
    /// the routes there.
    pub serves_pull: bool,
    /// The problems that the controller has found: its store is missing or damaged, a controller or
    /// observer runs twice, or the configuration file of a gateway or agent has old addresses of
    /// controllers.
    #[serde(skip_serializing_if = "IdentityReport::is_empty")]
    pub identity: IdentityReport,
}
