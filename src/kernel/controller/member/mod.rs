//! The state of the controllers themselves: disks, clocks, versions, and whether they keep up with
//! the log.

pub(super) mod agreement;
pub(super) mod clock;
pub(super) mod cluster_file;
pub(super) mod credentials;
pub(super) mod distances;
pub(super) mod echo;
pub(super) mod expiries;
pub(super) mod health;
pub(super) mod identity;
pub(super) mod participation;
pub(super) mod peers;
pub(super) mod proposals;
pub(super) mod raising;
pub(super) mod reach;
pub(super) mod replacing;
pub(super) mod sizes;
pub(super) mod slowness;
pub(super) mod third_site;
pub(super) mod upkeep;
