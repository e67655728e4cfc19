//! The runtime's report on this controller's store and on the processes that connect to it, which
//! the kernel cannot observe itself.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_model::{MemberId, MemberName, Reason, reasons};
use serde::{Deserialize, Serialize};

/// What has happened to the store of a running controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StoreTrouble {
    /// The file was deleted or moved.
    Missing,
    /// Another file has its name.
    Replaced,
    /// Another program has written to the file.
    Overwritten,
    /// The controller could not open the file again, for the given reason.
    Unusable(String),
}

impl StoreTrouble {
    /// Describes the trouble of the controller `name`, and what to do about it.
    pub fn reason(&self, name: &MemberName) -> Reason {
        match self {
            Self::Missing => reasons::store_missing(name),
            Self::Replaced => reasons::store_replaced(name),
            Self::Overwritten => reasons::store_overwritten(name),
            Self::Unusable(why) => reasons::store_unusable(name, why),
        }
    }
}

/// One controller's findings about stores, clones and addresses. It is empty if all is well.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IdentityReport {
    /// The trouble with this controller's store, if any.
    pub store: Option<StoreTrouble>,
    /// The controllers and observers that run twice, with the addresses from which they connect.
    pub clones: BTreeMap<MemberId, BTreeSet<IpAddr>>,
    /// The gateways and agents whose files have old addresses of controllers, such as `gateway
    /// edge-1`; at most [`super::limits::LOGINS_REPORTED`].
    pub outdated_files: BTreeSet<String>,
}

impl IdentityReport {
    /// Returns whether there is nothing to report.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
