//! Leases. A lease lets one plane run an exclusive group at an
//! epoch, and two planes never have one at the same time.
//!
//! A *holder* (an agent or a gateway) renews its lease periodically. It must have stopped the
//! service within `Terms::lease` of *sending* its last granted renewal, measured on its own clock.
//! Controllers grant a renewal only after a quorum has confirmed that their state is current. A
//! *fence* is the log entry that revokes a plane's lease. Once it is committed, no renewal is
//! granted. So when `Terms::wait` has passed on a controller's clock since it *applied* the fence,
//! every lease has expired. No two clocks are ever compared.
//!
//! This follows Gray and Cheriton, "Leases", SOSP 1989. It adds a bound on clock drift, and a
//! `Return` message with which a holder confirms that it has stopped early.
//!
//! - `terms`: the durations.
//! - `renewal`: the messages.
//! - `group_lease`: the replicated lease state of a group.
//! - `grant`: the controller's reply to a renewal.
//! - `fence_times`: the times at which a controller applied the entries that it waits for.
//! - `renewal_times`: the last renewals that a leader has seen. The wait may count from those instead.
//! - `held_lease`: when a holder may run the service and when it must stop.
//! - `processes`, `application`: the planned stop of an application, and what is known about its units.
//! - `database`: roles, positions and the bound on lost writes, for a replicated database.

mod fenced_by;
pub mod limits;

mod agent;
mod application;
mod database;
mod entry;
mod fence_times;
mod grant;
mod group_lease;
mod held_lease;
mod lease_error;
mod processes;
mod renewal;
mod renewal_times;
mod settings;
mod terms;
mod unhealthy;

#[cfg(test)]
mod tests;

pub use agent::{
    Agent, AgentInput, AgentOutput, CheckRule, DatabaseSetup, HookKind, LeaseRecord, ProcessLimits,
};
pub use application::{ApplicationEntry, HealthPage, UnitFacts};
pub(crate) use database::Guarantor;
pub use database::{
    Database, DatabaseEntry, DatabaseOrder, DatabaseReport, FilesOrder, FilesQuestion, FilesReply,
    KeptBound, OrderKind, OrderWish, PeerReply, PeerRequest, Rejoin, ReplicationReport, Store,
    StoreProgress, StoreReport, StoreReports, Unconfirmed,
};
pub use entry::{FenceEntry, LeaseEntry};
pub use fence_times::FenceTimes;
pub use fenced_by::{DeviceRequestId, FencedBy};
pub use grant::answer;
pub(crate) use group_lease::FailedFence;
pub use group_lease::{
    Fence, GroupLease, Proof, RegisteredHolder, Registration, RegistrationState, RestoredFence,
};
pub use held_lease::{HeldLease, HolderAction, Phase, RunPermit};
pub use lease_error::TenureError;
pub use processes::{ProcessOrder, ProcessReport, ProcessState};
pub use renewal::Unwell;
pub use renewal::{Holder, ParseRunError, Refusal, Renewal, RenewalReply, Run};
pub(crate) use renewal_times::Silences;
pub use renewal_times::{RenewalTimes, Renewers};
pub use settings::{Enforcement, Exclusive};
pub use terms::{RenewalTimeouts, Terms, TermsError};

/// The reason for the fence with which a holder begins.
pub const AGENT_STARTS: &str = "the agent starts";
