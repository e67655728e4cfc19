//! The interface between the API and the node that runs it.

use std::sync::Arc;

use biplane_kernel::controller::{
    Action, CarrierReport, DataPlaneHint, Explanation, GatewayReport, NameTable, Offer, Response,
    RouteTable, Status, SwitchoverRecord, View,
};
use biplane_kernel::ledger::AuditPage;
use biplane_kernel::rotation::Party;
use biplane_model::{GroupName, Lineage, Moment, NotifyName, WallTime};
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::chart::{Period, Recorded};
use super::console::ConsoleFile;
use super::parties::Visit;
use super::receivers::ReceiverTest;

/// The node behind the API. The runtime implements it with channels to the kernel's thread.
pub trait Backend: Send + Sync + 'static {
    /// Sends a request to the kernel and waits for its reply. Returns [`Response::Unknown`] if none
    /// arrives in time.
    fn ask(&self, principal: String, action: Action) -> BoxFuture<'static, Response>;

    /// Like `ask`, for a command that may have an idempotency key.
    fn command(
        &self,
        principal: String,
        action: Action,
        _key: Option<String>,
    ) -> BoxFuture<'static, Response> {
        self.ask(principal, action)
    }

    /// Returns the last published view, which is `None` until the kernel has published one.
    fn view(&self) -> watch::Receiver<Option<Arc<View>>>;

    /// Waits until this process has caught up with the cluster's committed state at least once.
    /// Returns false if that is not confirmed in time.
    fn caught_up(&self) -> BoxFuture<'static, bool> {
        Box::pin(std::future::ready(true))
    }

    /// Returns the cluster history (lineage) that this node's store belongs to.
    fn lineage(&self) -> Lineage {
        Lineage::default()
    }

    /// Returns the cluster time, which decides when tokens expire.
    fn wall(&self) -> WallTime;

    /// Returns this process's monotonic time.
    fn now(&self) -> Moment;

    /// Queues a gateway's report. Returns false, and drops it, if the queue is full.
    fn gateway(&self, report: GatewayReport) -> bool;

    /// Queues the path report of a gateway or driver. Returns false, and drops it, if the queue is
    /// full.
    fn paths(&self, _report: CarrierReport) -> bool {
        true
    }

    /// Queues an agent's report of crossings. Returns false, and drops it, if the queue is full.
    fn crossings(&self, _report: biplane_kernel::drill::CrossingReport) -> bool {
        true
    }

    /// Queues a gateway's hint. Returns false, and drops it, if the queue is full.
    fn hint(&self, hint: DataPlaneHint) -> bool;

    /// Handles a gateway's offer of the name table (the routes that DNS names follow) at
    /// `revision`. The result says whether this node, which may be cut off from the others, wants
    /// the whole table.
    fn names(&self, _revision: u64, _table: Option<&NameTable>) -> Offer {
        Offer::Known
    }

    /// Returns a page of this node's audit log that starts at entry `from`, or the reason why it
    /// cannot be read.
    fn audit(&self, _from: u64) -> BoxFuture<'static, Result<AuditPage, String>> {
        Box::pin(async { Err("this controller keeps no audit log".to_owned()) })
    }

    /// Records a failed login.
    fn login_failed(&self, _from: std::net::IpAddr) {}

    /// Records an authenticated request.
    fn visited(&self, _visit: Visit) {}

    /// Returns what this node knows about the certificates and tokens of all parties (the processes
    /// and clients that connect to controllers).
    fn parties(&self, _view: &View) -> Vec<Party> {
        Vec::new()
    }

    /// Sends a test alarm to a receiver, and then its resolution. Returns `None` if the active
    /// configuration has no such receiver.
    fn test_receiver(&self, _name: NotifyName) -> Option<BoxFuture<'static, ReceiverTest>> {
        None
    }

    /// Returns what this node has recorded for the charts of a group. It may block briefly.
    fn recorded(&self, _group: &GroupName, period: Period) -> Recorded {
        Recorded { since: period.until, ..Recorded::default() }
    }

    /// Returns a file of the console by its name.
    fn console_file(&self, _name: &str) -> Option<ConsoleFile> {
        None
    }

    /// Returns the metrics in the Prometheus text format.
    fn metrics(&self) -> String;

    /// Checks that this node can serve requests. The error is a message for operators.
    fn ready(&self) -> Result<(), String>;

    /// Returns the `ReadModel` that renders reports from a view. Only tests override this.
    fn shows(&self, view: Arc<View>) -> Arc<dyn ReadModel> {
        view
    }
}

/// Switchover records, built lazily. Ten thousand at once would take tens of mebibytes.
pub type Records<'a> = Box<dyn Iterator<Item = SwitchoverRecord> + 'a>;

/// The reports that can be rendered from a state. See the methods of [`View`].
pub trait ReadModel: Send + Sync {
    /// See [`View::status`].
    fn status(&self, now: Moment) -> Status;
    /// See [`View::explain`].
    fn explain(&self, now: Moment, group: &GroupName) -> Option<Explanation>;
    /// See [`View::switchovers`].
    fn switchovers(&self) -> Records<'_>;
    /// See [`View::switchover`].
    fn switchover(&self, id: &str) -> Option<SwitchoverRecord>;
    /// See [`View::route_table`].
    fn route_table(&self) -> RouteTable;
    /// See [`View::names`].
    fn names(&self) -> NameTable {
        NameTable::default()
    }
    /// Returns [`RouteTable::revision`] without building the table.
    fn revision(&self) -> u64;
}

impl ReadModel for View {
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
