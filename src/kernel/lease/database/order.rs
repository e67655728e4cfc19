//! The orders that operators give to the agents of a database.

use biplane_model::{FilesAnswer, FilesRequest, PlaneName, ServiceName, named};
use serde::{Deserialize, Serialize};

named! {
    /// The work that an order demands.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum OrderKind {
        /// Leave the server to its administrator, except to stop writes that no lease covers.
        Maintenance = "maintenance",
        /// Restart the standby.
        Restart = "restart",
        /// Replace the standby's data by a copy of the primary's.
        Rebuild = "rebuild",
    }
}

/// An order, as the agents see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DatabaseOrder {
    /// The index of the log entry that gave it.
    pub index: u64,
    pub kind: OrderKind,
    /// The plane of the server. Absent for both servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
}

impl DatabaseOrder {
    pub fn is_for(&self, plane: &PlaneName) -> bool {
        self.plane.as_ref().is_none_or(|own| own == plane)
    }
}

/// An operator's request about the servers of a database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OrderWish {
    /// Begins or changes a maintenance, of both servers if there is no plane.
    Maintain {
        plane: Option<PlaneName>,
        for_ms: u64,
    },
    /// Ends the present order.
    End,
    Restart,
    Rebuild,
    /// Asks a store of files. It ends no other order. Since ruleset 15.
    Files(Box<FilesQuestion>),
}

/// A request for the agents of a store of files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FilesQuestion {
    /// Any number, by which the asker knows the answers to this question.
    pub id: u32,
    pub store: ServiceName,
    /// The plane whose agent is asked. Absent for both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    pub request: FilesRequest,
}

/// A question that an agent has yet to answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FilesOrder {
    /// The index of the log entry that gave it.
    pub index: u64,
    pub question: FilesQuestion,
}

/// An agent's answer to the order with this index.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FilesReply {
    pub index: u64,
    pub answer: FilesAnswer,
}

impl FilesQuestion {
    pub fn is_for(&self, plane: &PlaneName) -> bool {
        self.plane.as_ref().is_none_or(|own| own == plane)
    }
}
