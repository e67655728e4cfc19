//! Leases (F1): the right of a plane to act for an exclusive group at an epoch, and why two planes never have it at once.
//!
//! A holder stops by itself `lease` after it *sent* the renewal that was granted last, on its own clock. The controllers grant only
//! what a quorum confirmed after the renewal arrived; once a fence is committed nothing more is granted, and whoever has waited W
//! on one clock since it *applied* that fence has outlasted every lease. No two clocks are ever compared. (Gray and Cheriton,
//! "Leases", SOSP 1989; here with the drift of clocks as a bound, and with words of those who stopped early.)
//!
//! `terms` says how long, `renewal` is what is sent, `tenure` is what the log says of a group, `grant` what a controller answers,
//! `notes` when it applied what is waited for, `hold` what a holder may do and when it must stop.

mod fenced_by;
pub mod limits;

mod agent;
mod entry;
mod grant;
mod hold;
mod notes;
mod renewal;
mod settings;
mod tenure;
mod tenure_error;
mod terms;
mod unwell;

#[cfg(test)]
mod tests;

pub use agent::{Agent, AgentInput, AgentOutput, CheckRule, HookKind};
pub use entry::{FenceEntry, LeaseEntry};
pub use fenced_by::{Asked, FencedBy};
pub use grant::answer;
pub use hold::{HeldLease, Order, Phase, Right};
pub use notes::FenceTimes;
pub use renewal::Unwell;
pub use renewal::{Answer, Holder, NoRun, Refusal, Renewal, Run};
pub use settings::{Enforcement, Exclusive};
pub use tenure::{
    Fence, GroupLease, Proof, RegisteredHolder, Registration, RegistrationState, RestoredFence,
};
pub use tenure_error::TenureError;
pub use terms::{Pace, Terms, TermsError};
