//! The catalogue of reason kinds, each with its fields, text and constructor. There is one file per
//! topic, such as drills or leases.
//!
//! To change the text that users see, add `=> "new text"` to the entry. Never change a kind's name,
//! its fields, or the text after `=` (its legacy sentence, which rulesets below 9 store), because
//! they are part of the stored format.

mod access;
mod alarm;
mod api;
mod application;
mod approval;
mod comparison;
mod data;
mod database;
mod drill;
mod entry;
mod evacuation;
mod failover;
mod follows;
mod freeze;
mod gateway;
mod general;
mod guard;
mod lease;
mod member;
mod outage;
mod paths;
mod question;
mod refusal;
mod replacement;
mod restore;
mod settings;
mod shift;
mod split;
mod standby;
mod step;
mod switchover;
mod upgrade;
mod users;
mod wake;

pub use access::*;
pub use alarm::*;
pub use api::*;
pub use application::*;
pub use approval::*;
pub use comparison::*;
pub use data::*;
pub use database::*;
pub use drill::*;
pub use entry::Entry;
pub use evacuation::*;
pub use failover::*;
pub use follows::*;
pub use freeze::*;
pub use gateway::*;
pub use general::*;
pub use guard::*;
pub use lease::*;
pub use member::*;
pub use outage::*;
pub use paths::*;
pub use question::*;
pub use refusal::*;
pub use replacement::*;
pub use restore::*;
pub use settings::*;
pub use shift::*;
pub use split::*;
pub use standby::*;
pub use step::*;
pub use switchover::*;
pub use upgrade::*;
pub use users::*;
pub use wake::*;

/// The entries of each file, sorted by kind.
#[allow(unused_qualifications, reason = "every file has its own `ENTRIES`")]
pub(super) const FILES: &[&[Entry]] = &[
    access::ENTRIES,
    alarm::ENTRIES,
    api::ENTRIES,
    application::ENTRIES,
    approval::ENTRIES,
    comparison::ENTRIES,
    data::ENTRIES,
    database::ENTRIES,
    drill::ENTRIES,
    evacuation::ENTRIES,
    failover::ENTRIES,
    follows::ENTRIES,
    freeze::ENTRIES,
    gateway::ENTRIES,
    general::ENTRIES,
    guard::ENTRIES,
    lease::ENTRIES,
    member::ENTRIES,
    outage::ENTRIES,
    paths::ENTRIES,
    question::ENTRIES,
    refusal::ENTRIES,
    replacement::ENTRIES,
    restore::ENTRIES,
    settings::ENTRIES,
    shift::ENTRIES,
    split::ENTRIES,
    standby::ENTRIES,
    step::ENTRIES,
    switchover::ENTRIES,
    upgrade::ENTRIES,
    users::ENTRIES,
    wake::ENTRIES,
];

/// Returns the entry for `kind`, or `None` if this version does not know it.
pub fn find(kind: &str) -> Option<&'static Entry> {
    FILES.iter().find_map(|file| file.get(file.binary_search_by_key(&kind, |it| it.kind).ok()?))
}
