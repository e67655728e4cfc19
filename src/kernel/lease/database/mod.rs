//! A replicated database in an exclusive group: a primary on the active plane, and a standby on the
//! other. Nothing here depends on the engine. `docs/guides/databases.md` describes it for users.
//!
//! The primary's agent compares its positions with the standby's, and reports a *guarantee* to the
//! log: "a failover loses at most this much". It keeps the guarantee true by stopping the primary
//! in time, unless the log has recorded that the guarantee is withdrawn. A failover can therefore
//! rely on the log alone, even if the primary's site is cut off and cannot be observed.
//!
//! - `settings`: the cluster file's part.
//! - `state`: what an engine, or the `state` hook, says about one server.
//! - `report`: what an agent tells the controllers.
//! - `entry`: what the controllers tell the agents.
//! - `order`: what operators tell the agents.
//! - `peer`: what the two agents tell each other.
//! - `stores`: further stores that move with it.
//! - `guarantee`: when the primary's agent gives and withdraws its guarantee.

mod entry;
mod guarantee;
mod order;
mod peer;
mod report;
mod settings;
mod stores;

pub use entry::{DatabaseEntry, KeptBound, Unconfirmed};
pub(crate) use guarantee::{CommitMode, Guarantor};
pub use order::{DatabaseOrder, FilesOrder, FilesQuestion, FilesReply, OrderKind, OrderWish};
pub use peer::{PeerReply, PeerRequest};
pub use report::{DatabaseReport, ReplicationReport};
pub use settings::{Database, Rejoin};
pub use stores::{Store, StoreProgress, StoreReport, StoreReports};
