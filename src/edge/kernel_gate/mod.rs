//! The packet-filter fence (kernel gate, F5): an exclusive group's packets pass this host's packet
//! filter only while a lease lasts, even if the process that holds the lease hangs or dies.
//! "Kernel" in this module means Linux.
//!
//! Each way (a group on a plane) has a few slots, and each slot has two nftables sets. `armed` gets
//! an element that expires after the lease's length. It is added *before* a renewal is sent, in a
//! transaction that also empties the slot's `granted`. `granted` gets its element when that same
//! renewal is granted. A packet passes only if both sets of one slot have their element.
//!
//! A process that is suspended at any point therefore cannot open the fence late: an `armed`
//! element from before the pause has expired, and `granted` alone opens nothing.
//!
//! `pass` selects the packets, `text` generates the nft commands, `program` runs `nft`, `slots`
//! tracks the renewal of each slot, and `gate` serialises the operations.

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
