//! The packet-filter fence (`kernel_gate` in the configuration): an exclusive group's packets pass
//! this host's packet filter only while a lease lasts, even if the process that holds the lease
//! hangs or dies. "Kernel" in this module means Linux.
//!
//! A *way* is one group on one plane, which is what a lease is granted for. A *renewal* is a
//! request to the controllers to extend a lease. Several renewals can be in flight, so each way has
//! a few *slots*, each of which tracks one renewal in two nftables sets, `armed` and `granted`.
//!
//! *Before* a renewal is sent, its slot is *armed*: one transaction empties `granted`, and adds to
//! `armed` an element that expires just before the lease would. When the controllers grant that
//! renewal, an element is added to `granted`. A packet passes only while both sets of one slot have
//! an element.
//!
//! A process that is suspended at any point therefore cannot open the fence late: the `armed`
//! element expires on time during the suspension, and a `granted` element alone lets no packet
//! pass.
//!
//! `pass` selects the packets, `text` generates the nft commands, `program` runs `nft`, `slots`
//! tracks the renewal of each slot, and `gate` serialises the operations. `isolation` uses `nft` for
//! the cut of a drill.

pub mod isolation;
pub mod limits;

mod gate;
mod pass;
mod program;
mod slots;
mod text;

#[cfg(test)]
mod tests;

pub use gate::{GateError, GateStatus, KernelGate};
pub use pass::{GateSettings, Pass, Protocol, Way};
