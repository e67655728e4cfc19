//! A finding: the result of judging one path, or another precondition of a failover.

use biplane_model::{Reason, SiteName, named};
use serde::{Deserialize, Serialize};

named! {
    /// The subject of a readiness check.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ReadinessTopic {
        /// The health of the standby plane.
        Standby = "standby",
        /// The controllers and observers that would remain to decide.
        Quorum = "quorum",
        /// The group's failover policy.
        Policy = "policy",
        /// The agents and the replication of an exclusive group.
        Agents = "agents",
        /// Whether any gateway, driver or DNS name follows the group's route.
        Route = "route",
        /// A gateway.
        Gateway = "gateway",
        /// A driver's target.
        Driver = "driver",
        /// An address in a DNS answer.
        Address = "address",
        /// A name server.
        Dns = "dns",
        /// A secondary name server.
        Secondary = "secondary",
        /// A public endpoint.
        Endpoint = "endpoint",
        /// The delivery of alarms.
        Alarms = "alarms",
        /// The responses that users receive.
        Users = "users",
        /// The roles and the replication of a database.
        Database = "database",
    }
}

named! {
    /// The result of a readiness check, from the worst to the best.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ReadinessResult {
        /// The problem would prevent or spoil a failover.
        No = "no",
        /// Biplane has no evidence either way.
        Unproven = "unproven",
        /// Information that does not prevent a failover.
        Note = "note",
        /// The check passed.
        Ok = "ok",
    }
}

/// The result of judging one path or precondition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) topic: ReadinessTopic,
    pub(crate) result: ReadinessResult,
    pub(crate) text: Reason,
    /// The remedy for an operator. Empty if none is needed.
    pub(crate) advice: &'static str,
    /// Whether more evidence is expected, so that a verification should wait for it.
    pub(crate) pending: bool,
    /// Whether to omit the finding from the `not-ready` alarm, because it has its own alarm or an
    /// operator intends it.
    pub(crate) quiet: bool,
    /// The site of the server that is at fault, if the loss of that site would explain the finding.
    pub(crate) site: Option<SiteName>,
}

impl Finding {
    fn new(topic: ReadinessTopic, result: ReadinessResult, text: Reason) -> Self {
        Self { topic, result, text, advice: "", pending: false, quiet: false, site: None }
    }

    pub(super) fn ok(topic: ReadinessTopic, text: String) -> Self {
        Self::new(topic, ReadinessResult::Ok, text.into())
    }

    pub(super) fn note(topic: ReadinessTopic, text: impl Into<Reason>) -> Self {
        Self::new(topic, ReadinessResult::Note, text.into())
    }

    pub(super) fn unproven(topic: ReadinessTopic, text: Reason, advice: &'static str) -> Self {
        Self { advice, ..Self::new(topic, ReadinessResult::Unproven, text) }
    }

    pub(super) fn no(topic: ReadinessTopic, text: Reason, advice: &'static str) -> Self {
        Self { advice, ..Self::new(topic, ReadinessResult::No, text) }
    }

    pub(super) fn pending_if(self, pending: bool) -> Self {
        Self { pending, ..self }
    }

    pub(super) fn quiet_if(self, quiet: bool) -> Self {
        Self { quiet, ..self }
    }

    pub(super) fn at(self, site: Option<SiteName>) -> Self {
        Self { site, ..self }
    }

    pub(crate) fn is_no(&self) -> bool {
        self.result == ReadinessResult::No
    }
}
