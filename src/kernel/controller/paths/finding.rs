//! One statement about one path, or about another precondition of a failover.

use serde::{Deserialize, Serialize};

use crate::domain::{Reason, named};

named! {
    /// What a readiness check is about.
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
        /// Whether anything sends users by the group's route.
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
        /// What users get.
        Users = "users",
    }
}

named! {
    /// The result of a readiness check, from the worst to the best.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ReadinessResult {
        /// It would prevent or spoil a failover.
        No = "no",
        /// Biplane has no evidence either way.
        Unproven = "unproven",
        /// Worth knowing, and no obstacle.
        Note = "note",
        /// The check passed.
        Ok = "ok",
    }
}

/// What is known about one path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) topic: ReadinessTopic,
    pub(crate) result: ReadinessResult,
    pub(crate) text: Reason,
    /// What an operator can do. Empty if nothing needs doing.
    pub(crate) advice: &'static str,
    /// Whether evidence is on its way, so that a verification should wait for it.
    pub(crate) pending: bool,
    /// Whether it stays out of the alarm `not-ready`, because it has an alarm of its own or is what an operator wants.
    pub(crate) quiet: bool,
}

impl Finding {
    fn new(topic: ReadinessTopic, result: ReadinessResult, text: Reason) -> Self {
        Self { topic, result, text, advice: "", pending: false, quiet: false }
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

    pub(crate) fn is_no(&self) -> bool {
        self.result == ReadinessResult::No
    }
}
