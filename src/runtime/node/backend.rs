//! The controller's implementation of the admin API's backend.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_api::{Backend, ConsoleFile, Period, ReceiverTest, Recorded, Visit};
use biplane_io::telemetry::Metrics;
use biplane_kernel::controller::{
    Action, CarrierReport, ClientRequest, DataPlaneHint, GatewayReport, NameTable, Offer, Refusal,
    RefusalKind, Response, View,
};
use biplane_kernel::ledger::AuditPage;
use biplane_kernel::rotation::Party;
use biplane_model::{GroupName, Lineage, Moment, NotifyName, WallTime, whole_ms};
use biplane_storage::audit::page;
use futures_util::future::{BoxFuture, FutureExt as _, Shared};
use tokio::sync::{Semaphore, watch};

use crate::clock::Clock;
use crate::limits::AUDIT_READS;
use crate::node::charts::Charts;
use crate::node::effects::Tools;
use crate::node::following::ZonePublisher;
use crate::node::inbox::Inbox;
use crate::node::parties::Parties;
use crate::node::replies::Replies;
use crate::node::test_alarm;

/// Returns the semaphore that limits concurrent reads of the audit log.
pub fn audit_reads() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(AUDIT_READS))
}

/// Returns the cluster time, or the host's clock until the kernel has published a view.
pub(crate) fn cluster_time(views: &watch::Receiver<Option<Arc<View>>>, clock: Clock) -> WallTime {
    let published = views.borrow().as_ref().map(|view| (view.wall, view.made));
    match published.filter(|(wall, _)| *wall != WallTime::default()) {
        Some((wall, at)) => WallTime(wall.0.saturating_add(whole_ms(clock.now().since(at)))),
        None => clock.wall(),
    }
}

/// The API's channels to the kernel's thread.
#[derive(Debug)]
pub struct NodeBackend {
    /// Carries requests to the kernel.
    pub inbox: Inbox,
    /// Carries replies from the kernel.
    pub replies: Replies,
    /// The last published view.
    pub view: watch::Receiver<Option<Arc<View>>>,
    /// The clock that the kernel also uses.
    pub clock: Clock,
    /// Timeout for the kernel's reply. It is longer than the cluster's request timeout, so no reply
    /// is expected after it.
    pub patience: Duration,
    /// The directory of the audit log, or `None` if this process has none.
    pub data_dir: Option<PathBuf>,
    /// Limits reads of the audit log, so that a hung disk cannot occupy all of the API's blocking
    /// threads.
    pub audit_reads: Arc<Semaphore>,
    /// The process's metrics, or `None` if it has no recorder.
    pub metrics: Option<Metrics>,
    /// Tracks whether this process has caught up with the cluster at least once.
    pub caught_up: Arc<CaughtUp>,
    /// The source of the DNS server's zones, if there is a DNS server.
    pub desk: Option<Arc<ZonePublisher>>,
    /// Tracks which client uses which certificate or token, if this process serves the API.
    pub parties: Option<Arc<Parties>>,
    /// Provides the notifier for test alarms, if this process serves the API.
    pub tools: Option<Tools>,
    /// Identifies the history of the cluster that this controller's store belongs to. A restore
    /// begins a new one.
    pub lineage: Lineage,
    /// The history behind the charts.
    pub charts: Charts,
}

/// Whether this process has caught up with the cluster at least once, and the read that is finding
/// out. Concurrent callers share that read, because they are not authenticated yet and must not
/// fill the kernel's queue.
#[derive(Debug, Default)]
pub struct CaughtUp {
    done: AtomicBool,
    pending_read: Mutex<Option<Shared<BoxFuture<'static, bool>>>>,
}

impl Backend for NodeBackend {
    fn console_file(&self, name: &str) -> Option<ConsoleFile> {
        Some(ConsoleFile { text: biplane_console::file(name)?, tag: &biplane_console::TAG })
    }

    fn ask(&self, principal: String, action: Action) -> BoxFuture<'static, Response> {
        self.command(principal, action, None)
    }

    fn command(
        &self,
        principal: String,
        action: Action,
        key: Option<String>,
    ) -> BoxFuture<'static, Response> {
        let Some(mut awaited) = self.replies.register() else {
            return Box::pin(async { busy() });
        };
        let settle = action.settled_by();
        if !self.inbox.request(ClientRequest { id: awaited.id, principal, action, key }) {
            return Box::pin(async { busy() });
        }
        let time_limit = self.patience;
        Box::pin(async move {
            match tokio::time::timeout(time_limit, awaited.reply()).await {
                Ok(Some(response)) => response,
                // The kernel accepted the request but did not reply, so it may have taken effect.
                Ok(None) | Err(_) => Response::Unknown { settle },
            }
        })
    }

    fn view(&self) -> watch::Receiver<Option<Arc<View>>> {
        self.view.clone()
    }

    fn caught_up(&self) -> BoxFuture<'static, bool> {
        if self.caught_up.done.load(Ordering::Acquire) {
            return Box::pin(std::future::ready(true));
        }
        let mut under_way =
            self.caught_up.pending_read.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(asked) = under_way.as_ref().filter(|asked| asked.peek().is_none()) {
            return Box::pin(asked.clone());
        }
        let asked = self.ask(String::new(), Action::Read);
        let mut view = self.view.clone();
        let known = Arc::clone(&self.caught_up);
        let time_limit = self.patience;
        let asked: BoxFuture<'static, bool> = Box::pin(async move {
            let Response::Read(seen) = asked.await else { return false };
            // A reply can arrive before the view that the kernel publishes for the same input.
            let shown = view
                .wait_for(|view| view.as_ref().is_some_and(|view| view.applied >= seen.applied));
            let shown = tokio::time::timeout(time_limit, shown).await;
            let there = shown.is_ok_and(|view| view.is_ok());
            if there {
                known.done.store(true, Ordering::Release);
            }
            there
        });
        let asked = asked.shared();
        // Drive the read even if the first caller goes away, so that it does not stall until the
        // next one comes.
        tokio::spawn(asked.clone());
        Box::pin(under_way.insert(asked).clone())
    }

    fn lineage(&self) -> Lineage {
        self.lineage
    }

    fn wall(&self) -> WallTime {
        cluster_time(&self.view, self.clock)
    }

    fn now(&self) -> Moment {
        self.clock.now()
    }

    fn gateway(&self, report: GatewayReport) -> bool {
        self.inbox.gateway(report)
    }

    fn paths(&self, report: CarrierReport) -> bool {
        self.inbox.paths(report)
    }

    fn crossings(&self, report: biplane_kernel::drill::CrossingReport) -> bool {
        self.inbox.crossings(report)
    }

    fn hint(&self, hint: DataPlaneHint) -> bool {
        self.inbox.hint(hint)
    }

    fn names(&self, revision: u64, table: Option<&NameTable>) -> Offer {
        self.desk.as_ref().map_or(Offer::Known, |desk| desk.relayed(revision, table))
    }

    fn audit(&self, from: u64) -> BoxFuture<'static, Result<AuditPage, String>> {
        let dir = self.data_dir.clone();
        let places = Arc::clone(&self.audit_reads);
        Box::pin(async move {
            let dir = dir.ok_or("this controller keeps no audit log")?;
            let _place = places.acquire().await.map_err(|error| error.to_string())?;
            let read = tokio::task::spawn_blocking(move || page(&dir, from)).await;
            let read = read.map_err(|error| error.to_string())?;
            read.map_err(|error| error.to_string())
        })
    }

    fn login_failed(&self, from: std::net::IpAddr) {
        self.inbox.login_failed(from);
    }

    fn visited(&self, visit: Visit) {
        if let Some(parties) = &self.parties {
            parties.visited(visit);
        }
    }

    fn parties(&self, view: &View) -> Vec<Party> {
        self.parties.as_ref().map(|parties| parties.list(view)).unwrap_or_default()
    }

    fn test_receiver(&self, name: NotifyName) -> Option<BoxFuture<'static, ReceiverTest>> {
        let view = self.view.borrow().clone()?;
        let cluster = view.cluster.clone()?;
        let notify = cluster.notify.get(&name)?.clone();
        let me = cluster.name_of(view.member)?.clone();
        let notifier = self.tools.as_ref()?.notifier();
        Some(Box::pin(async move {
            let sent = test_alarm::send(&notifier, &cluster, &me, &name, &notify).await;
            ReceiverTest { fault: sent.err().map(|error| error.to_string()) }
        }))
    }

    fn recorded(&self, group: &GroupName, period: Period) -> Recorded {
        self.charts.recorded(group, period)
    }

    fn metrics(&self) -> String {
        self.metrics.as_ref().map(Metrics::render).unwrap_or_default()
    }

    fn ready(&self) -> Result<(), String> {
        readiness(self.view.borrow().as_deref())
    }
}

/// A controller is ready if it knows the cluster's configuration and leader, and takes part in
/// consensus.
fn readiness(view: Option<&View>) -> Result<(), String> {
    let Some(view) = view else { return Err("it is starting".to_owned()) };
    if view.cluster.is_none() {
        return Err("no leader has logged the cluster file yet: is a majority up?".to_owned());
    }
    if view.apart.contains(&view.member) {
        let why = view.warnings.join("; ");
        return Err(format!("it takes no part in consensus, and its answers may be old: {why}"));
    }
    if view.leader.is_none() {
        return Err("no leader is known: is a majority up and reachable?".to_owned());
    }
    Ok(())
}

fn busy() -> Response {
    Response::Refused(Refusal {
        kind: RefusalKind::Unavailable,
        why: "this controller has too many requests at once".into(),
        next: "try again in a second, or ask another controller".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use biplane_kernel::controller::Input;

    use super::*;
    use crate::limits::{API_RENDERS, REQUEST_INPUTS};
    use crate::node::inbox::InboxPoll;
    use crate::node::threads::Threads;

    fn backend() -> NodeBackend {
        NodeBackend {
            inbox: Inbox::new(),
            replies: Replies::default(),
            view: watch::channel(None).1,
            clock: Clock,
            patience: Duration::from_millis(20),
            caught_up: Arc::default(),
            desk: None,
            parties: None,
            tools: None,
            lineage: Lineage::default(),
            charts: Charts::default(),
            data_dir: None,
            audit_reads: audit_reads(),
            metrics: None,
        }
    }

    /// A FIFO without a writer simulates a file (segment) of the audit log on a hung disk.
    #[test]
    fn hung_audit_reads_do_not_starve_other_requests() {
        const PATIENCE: Duration = Duration::from_secs(20);
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("audit")).unwrap();
        let segment = dir.path().join("audit/00000000000000000001.jsonl");
        let made = std::process::Command::new("mkfifo").arg(&segment).status().unwrap();
        assert!(made.success());
        let backend = NodeBackend { data_dir: Some(dir.path().to_owned()), ..backend() };
        let threads = Threads::for_api().unwrap();
        let reads: Vec<_> =
            (0..2 * API_RENDERS).map(|_| threads.handle().spawn(backend.audit(0))).collect();
        let end = std::time::Instant::now() + PATIENCE;
        while backend.audit_reads.available_permits() > 0 {
            assert!(std::time::Instant::now() < end, "as many as may be are read at once");
            std::thread::yield_now();
        }
        let (sender, made) = std::sync::mpsc::channel();
        threads.handle().spawn_blocking(move || sender.send("an answer"));
        assert_eq!(made.recv_timeout(PATIENCE), Ok("an answer"));
        // Unblock the readers. Each opens the segment twice and reads end of file.
        while reads.iter().any(|read| !read.is_finished()) {
            let open = std::fs::OpenOptions::new().read(true).write(true).open(&segment);
            drop(open.unwrap());
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    #[tokio::test]
    async fn request_reaches_the_kernel_and_its_reply_comes_back() {
        let backend = backend();
        let answer = backend.ask("ann".to_owned(), Action::Read);
        let taken = backend.inbox.take(Duration::ZERO);
        let InboxPoll::Input(Input::Request(request)) = taken else { panic!("{taken:?}") };
        assert_eq!(request.principal, "ann");
        backend.replies.reply(request.id, Response::Done);
        assert!(matches!(answer.await, Response::Done));
    }

    #[tokio::test]
    async fn reply_timeout_yields_unknown_outcome() {
        let answer = backend().ask("ann".to_owned(), Action::Read).await;
        assert!(matches!(answer, Response::Unknown { .. }), "{answer:?}");
    }

    #[tokio::test]
    async fn too_many_requests_are_refused_before_the_kernel_sees_them() {
        let backend = backend();
        let ask = || backend.ask("ann".to_owned(), Action::Read);
        let _waiting: Vec<_> = (0..REQUEST_INPUTS).map(|_| ask()).collect();
        let answer = ask().await;
        let Response::Refused(refusal) = answer else { panic!("{answer:?}") };
        assert_eq!(refusal.kind, RefusalKind::Unavailable);
    }

    #[test]
    fn node_without_a_view_or_a_leader_is_not_ready() {
        assert!(readiness(None).is_err());
        let view = crate::fixture::view(None);
        assert!(readiness(Some(&view)).is_err());
    }
}
