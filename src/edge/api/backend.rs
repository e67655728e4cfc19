//! What the API needs of the node around it.

use std::sync::Arc;

use biplane_kernel::controller::{
    Action, CarrierReport, DataPlaneHint, Explanation, GatewayReport, NameTable, Offer, Response,
    RouteTable, Status, SwitchoverRecord, View,
};
use biplane_kernel::domain::{GroupName, Lineage, Moment, WallTime};
use biplane_kernel::ledger::AuditPage;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::parties::{Party, Visit};

/// The node behind the API. The runtime implements it with channels to the kernel's thread.
pub trait Backend: Send + Sync + 'static {
    /// Hands a request to the kernel and waits for its reply. A reply that does not come in time is
    /// [`Response::Unknown`].
    fn ask(&self, principal: String, action: Action) -> BoxFuture<'static, Response>;

    /// The same for a command that may have an idempotency key.
    fn command(
        &self,
        principal: String,
        action: Action,
        _key: Option<String>,
    ) -> BoxFuture<'static, Response> {
        self.ask(principal, action)
    }

    /// The last published view; `None` until the kernel has published its first.
    fn view(&self) -> watch::Receiver<Option<Arc<View>>>;

    /// Waits until this process has known once what the cluster had agreed when it was asked; false where nobody says so in
    /// time.
    fn caught_up(&self) -> BoxFuture<'static, bool> {
        Box::pin(std::future::ready(true))
    }

    /// The history that this node's store belongs to.
    fn lineage(&self) -> Lineage {
        Lineage::default()
    }

    /// The wall clock: tokens end by it.
    fn wall(&self) -> WallTime;

    /// This process's monotonic clock.
    fn now(&self) -> Moment;

    /// Hands on a gateway's report. False when the queue is full: nothing was taken.
    fn gateway(&self, report: GatewayReport) -> bool;

    /// Hands on the path report of a gateway or driver. False when the queue is full: nothing was taken.
    fn paths(&self, _report: CarrierReport) -> bool {
        true
    }

    /// Hands on a hint. False when the queue is full: nothing was taken.
    fn hint(&self, hint: DataPlaneHint) -> bool;

    /// A gateway tells what the names of the zones follow, as of this revision. Whether this node, which may be out of touch,
    /// wants to be told the whole of it.
    fn names(&self, _revision: u64, _table: Option<&NameTable>) -> Offer {
        Offer::Known
    }

    /// Lines of this node's audit trail from an entry on, or why it cannot be read.
    fn audit(&self, _from: u64) -> BoxFuture<'static, Result<AuditPage, String>> {
        Box::pin(async { Err("this node keeps no audit log".to_owned()) })
    }

    /// Notes that somebody was not let in.
    fn login_failed(&self, _from: std::net::IpAddr) {}

    /// Notes a request that was let in.
    fn visited(&self, _visit: Visit) {}

    /// What this node knows about the certificates and tokens of all parties.
    fn parties(&self, _view: &View) -> Vec<Party> {
        Vec::new()
    }

    /// The metrics in the Prometheus text format.
    fn metrics(&self) -> String;

    /// Whether this node can serve, or why not, in words.
    fn ready(&self) -> Result<(), String>;

    /// What a view shows. Only tests have reason to show something else.
    fn shows(&self, view: Arc<View>) -> Arc<dyn Shows> {
        view
    }
}

/// Records that are made one after the other: all of ten thousand at once would be tens of mebibytes.
pub type Records<'a> = Box<dyn Iterator<Item = SwitchoverRecord> + 'a>;

/// What can be shown of a state: see the methods of [`View`].
pub trait Shows: Send + Sync {
    /// [`View::status`].
    fn status(&self, now: Moment) -> Status;
    /// [`View::explain`].
    fn explain(&self, now: Moment, group: &GroupName) -> Option<Explanation>;
    /// [`View::switchovers`].
    fn switchovers(&self) -> Records<'_>;
    /// [`View::switchover`].
    fn switchover(&self, id: &str) -> Option<SwitchoverRecord>;
    /// [`View::route_table`].
    fn route_table(&self) -> RouteTable;
    /// [`View::names`].
    fn names(&self) -> NameTable {
        NameTable::default()
    }
    /// [`RouteTable::revision`], without making the table.
    fn revision(&self) -> u64;
}

impl Shows for View {
    fn status(&self, now: Moment) -> Status {
        Self::status(self, now)
    }

    fn explain(&self, now: Moment, group: &GroupName) -> Option<Explanation> {
        Self::explain(self, now, group)
    }

    fn switchovers(&self) -> Records<'_> {
        Box::new(Self::switchovers(self))
    }

    fn switchover(&self, id: &str) -> Option<SwitchoverRecord> {
        Self::switchover(self, id)
    }

    fn route_table(&self) -> RouteTable {
        Self::route_table(self)
    }

    fn names(&self) -> NameTable {
        Self::names(self)
    }

    fn revision(&self) -> u64 {
        self.ledger.revision()
    }
}
