//! The messages of gateways and controllers about a group's users, beside traffic and
//! observations.

use biplane_model::{Epoch, PlaneName, ServiceName};
use serde::{Deserialize, Serialize};

use super::clients::Clients;
use super::totals::UserTotals;
use super::worse::Outcomes;
use crate::experiment::Results;

/// A page that users fail to get, without their query, cookies and other headers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "FailingPage"))]
pub struct Page {
    /// The gateway route that serves it.
    pub route: ServiceName,
    /// The `Host` header. Empty if the request had none.
    pub host: String,
    /// The path. No segment of it looks like an id.
    pub path: String,
}

/// The pages that a gateway without users is to request from both planes, as a second point of view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PagesToCheck {
    /// The plane on which another gateway's users fail.
    pub plane: PlaneName,
    /// The epoch of the route.
    pub epoch: Epoch,
    /// The pages.
    pub pages: Vec<Page>,
}

/// The latest results of checking such pages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PageResults {
    /// The plane on which another gateway's users fail.
    pub plane: PlaneName,
    /// The epoch of the route.
    pub epoch: Epoch,
    /// The requests to that plane, and to the other one.
    pub results: Results,
}

/// A path that a plane has begun to redirect or refuse, where no copy can tell whether that is a fault.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ChangedPath {
    /// Such as `POST /checkout`.
    pub name: String,
    /// The status that it gets now.
    pub status: u16,
}

/// One gateway's record of a group's users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ServedReport {
    /// The counts since the process began to serve the group.
    pub totals: UserTotals,
    /// The milliseconds since its first request.
    pub counted_ms: u64,
    /// How many of 64 buckets of addresses have recent users. Few cannot be moved in steps.
    pub spread: u8,
    /// The routes that fail most of their requests, while others work.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub broken_routes: Vec<String>,
    /// The paths whose answers have changed for several clients.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<ChangedPath>,
    /// The clients whose requests have failed in the last minute or two, even with retries.
    #[serde(skip_serializing_if = "Clients::is_empty")]
    pub failing_clients: Clients,
    /// The counts by which the planes are compared.
    #[serde(skip_serializing_if = "Outcomes::is_empty")]
    pub outcomes: Outcomes,
    /// While more than `max_errors` fail, pages with which another gateway could confirm that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_pages: Option<PagesToCheck>,
    /// The results for the pages that this gateway was asked to check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked: Option<PageResults>,
}
