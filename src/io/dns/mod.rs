//! DNS: an authoritative server for the zones that the cluster has agreed on, and a small client.
//!
//! The server has its own threads and reads [`Published`], which the runtime replaces as a whole.
//! It never recurses, never replies to a response, and never exceeds the permitted response size.
//! Zone transfers are refused, except to the secondaries of [`Transfers`].

mod answer;
mod client;
mod compose;
mod direct;
mod find;
mod limits;
mod query;
mod rate;
mod records;
#[cfg(test)]
mod sample;
mod server;
mod socket;
mod tally;
mod tcp;
mod transfer;
mod udp;
mod withheld;

use std::sync::Arc;
use std::time::Instant;

pub use answer::{Identity, QueryContext, Transport, Verdict, answer};
pub use client::{QueryError, ask_addresses, ask_epoch, ask_serial};
pub use limits::{MAX_TCP_CONNECTIONS, MAX_THREADS, UDP_PAYLOAD};
pub use server::DnsServer;
pub use tally::DnsCounters;
pub use transfer::{KeyConflict, Secondary, SecondaryAddress, Transfers, TsigKey};
pub use withheld::{Pulse, Withheld};

use std::collections::BTreeMap;

use biplane_kernel::zone::{CutOff, Zone};

/// The DNS data that a node serves.
#[derive(Clone, Debug, Default)]
pub struct Published {
    /// Zones by origin: lower case, no trailing dot.
    pub zones: Arc<BTreeMap<String, Arc<Zone>>>,
    /// Origins of zones that this node will serve, but whose records it does not know yet.
    pub awaited: Arc<[String]>,
    /// The time since which this node has been cut off from the quorum, if it is.
    pub cut_off_since: Option<Instant>,
    /// The zones for which this node responds with SERVFAIL, so that resolvers turn to a server
    /// with newer data.
    pub withheld: Withheld,
}

impl Published {
    /// Returns whether the server answers for one of its zones at `now`. If not, it responds with
    /// SERVFAIL.
    fn serves(&self, zone: &Zone, now: Instant) -> bool {
        let is_expired = match (zone.cut_off, self.cut_off_since) {
            (CutOff::Servfail(after), Some(since)) => now.saturating_duration_since(since) > after,
            _ => false,
        };
        !is_expired && !self.withheld.holds(&zone.origin, now)
    }
}
