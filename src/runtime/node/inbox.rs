//! The kernel's input queue: one bounded lane per kind of input, served round-robin.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use biplane_io::telemetry::names::{QUEUE_DEPTH, QUEUE_DROPPED};
use biplane_kernel::controller::{
    CarrierReport, ClientRequest, ControllerReport, CredentialReport, DataPlaneHint, GatewayReport,
    Input, Receipt, UpkeepReport,
};
use biplane_kernel::drill::CrossingReport;
use biplane_kernel::ledger::Cluster;
use biplane_model::{GatewayName, HolderName, Incarnation, ProbeResult, WallTime};
use tokio::sync::Notify;

use crate::limits::{
    GATEWAY_INPUTS, HINT_INPUTS, PEER_BYTES, PEER_INPUTS, PEER_INPUTS_IN_ROW, PROBE_INPUTS,
    PROBES_IN_TURN, RECEIPT_INPUTS, REQUEST_INPUTS,
};

/// The lanes, in round-robin order.
const LANES: [Lane; 7] = [
    Lane::Peers,
    Lane::Probes,
    Lane::Receipts,
    Lane::Requests,
    Lane::Hints,
    Lane::Gateways,
    Lane::Paths,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lane {
    Peers,
    Probes,
    Receipts,
    Requests,
    Hints,
    Gateways,
    Paths,
}

impl Lane {
    const fn name(self) -> &'static str {
        match self {
            Self::Peers => "peers",
            Self::Probes => "probes",
            Self::Receipts => "receipts",
            Self::Requests => "requests",
            Self::Hints => "hints",
            Self::Gateways => "gateways",
            Self::Paths => "paths",
        }
    }
}

/// The result of waiting for an input.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "never stored, and nearly always `Input`")]
pub enum InboxPoll {
    Input(Input),
    /// No input arrived in time.
    Nothing,
    /// The inbox was closed, and the kernel must stop.
    Closed,
}

#[derive(Debug, Default)]
struct PendingInputs {
    closed: bool,
    stopping: bool,
    persisted: Option<u64>,
    disk_failed: Option<String>,
    wall: Option<WallTime>,
    /// Since when `wall` has been pending. A reading arrives every second, and a running kernel
    /// takes it at once.
    wall_since: Option<Instant>,
    /// The cluster file, if it has changed.
    cluster_file: Option<Arc<Cluster>>,
    /// The newest [`Input::Credentials`].
    credentials: Option<Input>,
    /// The newest [`Input::Upkeep`].
    upkeep: Option<Input>,
    /// The newest [`Input::OwnPaths`].
    own_paths: Option<Input>,
    /// The number of failed logins, and the address of the last one.
    logins: Option<(u64, IpAddr)>,
    peers: VecDeque<Input>,
    peer_bytes: usize,
    probes: VecDeque<ProbeResult>,
    receipts: VecDeque<Receipt>,
    requests: VecDeque<ClientRequest>,
    hints: VecDeque<DataPlaneHint>,
    /// The newest report of each gateway process. The key includes the incarnation, so that two
    /// processes with the same name do not overwrite each other's reports.
    gateways: BTreeMap<(GatewayName, Incarnation), GatewayReport>,
    paths: BTreeMap<GatewayName, Arc<CarrierReport>>,
    /// The newest report of each agent. These share the lane of `paths`.
    crossings: BTreeMap<HolderName, Arc<CrossingReport>>,
    turn: usize,
    /// Number of inputs taken from the lane whose turn it is.
    in_row: usize,
    /// Since when the kernel has left inputs waiting each time that it took one.
    behind_since: Option<Instant>,
    /// The longest such period, or delay of the timer, since this was last read.
    longest_behind: Duration,
    /// Whether a producer is waiting for space.
    crowded: bool,
}

#[derive(Debug, Default)]
struct InboxState {
    waiting: Mutex<PendingInputs>,
    filled: Condvar,
    /// Wakes the producers that wait for space.
    room: Notify,
}

/// The kernel's queue of inputs. Clones share the same queue.
#[derive(Clone, Debug, Default)]
pub struct Inbox {
    shared: Arc<InboxState>,
}

impl Inbox {
    pub fn new() -> Self {
        Self::default()
    }

    /// Reports that this batch and all earlier ones are durable.
    pub fn persisted(&self, number: u64) {
        self.put(|waiting| waiting.persisted = waiting.persisted.max(Some(number)));
    }

    /// Reports a disk failure. The first reason wins.
    pub fn disk_failed(&self, why: String) {
        self.put(|waiting| {
            waiting.disk_failed.get_or_insert(why);
        });
    }

    /// Reports a changed cluster file, replacing any pending one.
    pub fn cluster_file(&self, cluster: Arc<Cluster>) {
        self.put(|waiting| waiting.cluster_file = Some(cluster));
    }

    /// Reports a change of this controller's certificate or of others' credentials, replacing any
    /// pending report.
    pub fn credentials(&self, until: Option<WallTime>, report: CredentialReport) {
        self.put(|waiting| waiting.credentials = Some(Input::Credentials { until, report }));
    }

    /// Reports the state of backups and any controllers from before a restore, replacing any
    /// pending report.
    pub fn upkeep(&self, report: UpkeepReport) {
        self.put(|waiting| waiting.upkeep = Some(Input::Upkeep(report)));
    }

    /// Reports the results of this controller's checks of paths, certificates and its identity,
    /// replacing any pending report.
    pub fn own_paths(&self, report: ControllerReport) {
        self.put(|waiting| waiting.own_paths = Some(Input::OwnPaths(Arc::new(report))));
    }

    /// Reports a failed API login. Failures accumulate until the kernel takes them.
    pub fn login_failed(&self, from: IpAddr) {
        self.put(|waiting| {
            let count = waiting.logins.map_or(0, |(count, _)| count);
            waiting.logins = Some((count.saturating_add(1), from));
        });
    }

    /// Reports the current wall clock time.
    pub fn wall_clock(&self, wall: WallTime) {
        self.put(|waiting| {
            waiting.wall = Some(wall);
            waiting.wall_since.get_or_insert_with(Instant::now);
        });
    }

    /// Returns how long a wall clock reading has been waiting for the kernel. A long wait means
    /// that the kernel is stuck.
    pub fn stuck_for(&self) -> Duration {
        let waits = |waiting: &PendingInputs| waiting.wall.and(waiting.wall_since);
        waits(&self.lock()).map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Records that the kernel's timer has fired this late.
    pub(crate) fn on_late_timer(&self, late: Duration) {
        let mut waiting = self.lock();
        waiting.longest_behind = waiting.longest_behind.max(late);
    }

    /// Returns the longest time since the last call for which the kernel has not emptied the inbox,
    /// or by which its timer was late.
    pub(crate) fn take_longest_behind(&self) -> Duration {
        let stuck = self.stuck_for();
        let mut waiting = self.lock();
        let running = waiting.behind_since.map_or(Duration::ZERO, |since| since.elapsed());
        std::mem::take(&mut waiting.longest_behind).max(running).max(stuck)
    }

    /// Reports that the process was asked to stop.
    pub fn stopping(&self) {
        self.put(|waiting| waiting.stopping = true);
    }

    /// Enqueues an input from or about a controller, waiting for space.
    pub async fn peer(&self, input: Input) {
        let bytes = frame_bytes(&input);
        let has_room = |waiting: &PendingInputs| {
            waiting.peers.len() < PEER_INPUTS
                && (waiting.peers.is_empty() || waiting.peer_bytes + bytes <= PEER_BYTES)
        };
        self.put_when(has_room, |waiting| {
            waiting.peers.push_back(input);
            waiting.peer_bytes += bytes;
        })
        .await;
    }

    /// Enqueues a health check result, waiting for space.
    pub async fn probed(&self, result: ProbeResult) {
        self.probed_many([result]).await;
    }

    /// Enqueues health check results, waiting until there is space for one. The kernel's thread is
    /// woken once.
    pub(crate) async fn probed_many(&self, results: impl IntoIterator<Item = ProbeResult>) {
        let has_room = |waiting: &PendingInputs| waiting.probes.len() < PROBE_INPUTS;
        self.put_when(has_room, |waiting| waiting.probes.extend(results)).await;
    }

    /// Enqueues the result (receipt) of an effect, such as a hook or a notification, waiting for
    /// space.
    pub async fn receipt(&self, receipt: Receipt) {
        let has_room = |waiting: &PendingInputs| waiting.receipts.len() < RECEIPT_INPUTS;
        self.put_when(has_room, |waiting| waiting.receipts.push_back(receipt)).await;
    }

    /// Enqueues the receipt of an effect that was never started. The kernel's own thread calls this
    /// and must not block, so the lane may exceed its bound by the effects that the kernel orders
    /// for one input.
    pub fn not_performed(&self, receipt: Receipt) {
        self.put(|waiting| waiting.receipts.push_back(receipt));
    }

    /// Enqueues a client request. Returns `false` if the lane is full.
    pub fn request(&self, request: ClientRequest) -> bool {
        self.offer(Lane::Requests, |waiting| {
            let room = waiting.requests.len() < REQUEST_INPUTS;
            if room {
                waiting.requests.push_back(request);
            }
            room
        })
    }

    /// Enqueues a gateway's hint that connections to a plane fail. Returns `false` if the lane is
    /// full.
    pub fn hint(&self, hint: DataPlaneHint) -> bool {
        self.offer(Lane::Hints, |waiting| {
            let room = waiting.hints.len() < HINT_INPUTS;
            if room && !waiting.hints.contains(&hint) {
                waiting.hints.push_back(hint);
            }
            room
        })
    }

    /// Enqueues a gateway's report, replacing a pending one of the same process. Returns `false` if
    /// the lane is full.
    pub fn gateway(&self, report: GatewayReport) -> bool {
        self.offer(Lane::Gateways, |waiting| {
            let process = (report.gateway.clone(), report.incarnation);
            let known = waiting.gateways.contains_key(&process);
            let room = known || waiting.gateways.len() < GATEWAY_INPUTS;
            if room {
                waiting.gateways.insert(process, report);
            }
            room
        })
    }

    /// Enqueues the path report of a gateway or driver, replacing its pending one. Returns `false`
    /// if the lane is full.
    pub fn paths(&self, report: CarrierReport) -> bool {
        self.offer(Lane::Paths, |waiting| {
            let room =
                waiting.paths.contains_key(&report.gateway) || waiting.paths.len() < GATEWAY_INPUTS;
            if room {
                waiting.paths.insert(report.gateway.clone(), Arc::new(report));
            }
            room
        })
    }

    /// Like [`Self::paths`], for an agent's report of crossings.
    pub fn crossings(&self, report: CrossingReport) -> bool {
        self.offer(Lane::Paths, |waiting| {
            let reports = &mut waiting.crossings;
            let room = reports.contains_key(&report.agent) || reports.len() < GATEWAY_INPUTS;
            if room {
                reports.insert(report.agent.clone(), Arc::new(report));
            }
            room
        })
    }

    /// Closes the inbox. [`Self::take`] then returns `Closed` at once, and delivers no more inputs.
    pub fn close(&self) {
        self.put(|waiting| waiting.closed = true);
        self.shared.room.notify_waiters();
    }

    /// Returns the next input, waiting at most `time_limit` for one.
    pub fn take(&self, time_limit: Duration) -> InboxPoll {
        let mut waiting = self.lock();
        if waiting.is_empty() && !time_limit.is_zero() {
            let empty = |waiting: &mut PendingInputs| waiting.is_empty();
            let wait = self.shared.filled.wait_timeout_while(waiting, time_limit, empty);
            waiting = wait.unwrap_or_else(PoisonError::into_inner).0;
        }
        let taken = waiting.take();
        if waiting.is_empty() {
            let behind = waiting.behind_since.take().map(|since| since.elapsed());
            waiting.longest_behind = waiting.longest_behind.max(behind.unwrap_or_default());
        } else {
            waiting.behind_since.get_or_insert_with(Instant::now);
        }
        let crowded = std::mem::take(&mut waiting.crowded);
        drop(waiting);
        if crowded {
            self.shared.room.notify_waiters();
        }
        taken
    }

    /// Exports the depth of each lane as a metric.
    pub fn write_gauges(&self) {
        let depths = {
            let waiting = self.lock();
            LANES.map(|lane| (lane, waiting.depth(lane)))
        };
        for (lane, depth) in depths {
            let depth = u32::try_from(depth).unwrap_or(u32::MAX);
            metrics::gauge!(QUEUE_DEPTH, "queue" => lane.name()).set(depth);
        }
    }

    fn put(&self, fill: impl FnOnce(&mut PendingInputs)) {
        fill(&mut self.lock());
        self.shared.filled.notify_one();
    }

    fn offer(&self, lane: Lane, fill: impl FnOnce(&mut PendingInputs) -> bool) -> bool {
        let taken = fill(&mut self.lock());
        if taken {
            self.shared.filled.notify_one();
        } else {
            metrics::counter!(QUEUE_DROPPED, "queue" => lane.name()).increment(1);
        }
        taken
    }

    async fn put_when(
        &self,
        has_room: impl Fn(&PendingInputs) -> bool,
        fill: impl FnOnce(&mut PendingInputs),
    ) {
        loop {
            let mut room = std::pin::pin!(self.shared.room.notified());
            // Register before checking, so that no notification is missed.
            room.as_mut().enable();
            {
                let mut waiting = self.lock();
                if waiting.closed {
                    return;
                }
                if has_room(&waiting) {
                    fill(&mut waiting);
                    drop(waiting);
                    self.shared.filled.notify_one();
                    return;
                }
                waiting.crowded = true;
            }
            room.await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, PendingInputs> {
        self.shared.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PendingInputs {
    fn is_empty(&self) -> bool {
        !self.closed
            && !self.stopping
            && self.persisted.is_none()
            && self.disk_failed.is_none()
            && self.wall.is_none()
            && self.logins.is_none()
            && self.cluster_file.is_none()
            && self.credentials.is_none()
            && self.upkeep.is_none()
            && self.own_paths.is_none()
            && LANES.iter().all(|lane| self.depth(*lane) == 0)
    }

    fn depth(&self, lane: Lane) -> usize {
        match lane {
            Lane::Peers => self.peers.len(),
            Lane::Probes => self.probes.len(),
            Lane::Receipts => self.receipts.len(),
            Lane::Requests => self.requests.len(),
            Lane::Hints => self.hints.len(),
            Lane::Gateways => self.gateways.len(),
            Lane::Paths => self.paths.len() + self.crossings.len(),
        }
    }

    fn take(&mut self) -> InboxPoll {
        if self.closed {
            return InboxPoll::Closed;
        }
        if let Some(input) = self.take_slot() {
            return InboxPoll::Input(input);
        }
        for _ in LANES {
            let lane = LANES[self.turn];
            let input = self.take_from(lane);
            self.in_row += 1;
            if input.is_none() || lane != Lane::Peers || self.in_row == PEER_INPUTS_IN_ROW {
                (self.turn, self.in_row) = ((self.turn + 1) % LANES.len(), 0);
            }
            if let Some(input) = input {
                return InboxPoll::Input(input);
            }
        }
        InboxPoll::Nothing
    }

    /// Takes an input from the single-value slots. The wall clock comes first, because the kernel
    /// must know it before any other input.
    fn take_slot(&mut self) -> Option<Input> {
        if let Some(wall) = self.wall.take() {
            self.wall_since = None;
            return Some(Input::WallClock(wall));
        }
        if let Some(cluster) = self.cluster_file.take() {
            return Some(Input::ClusterFile(cluster));
        }
        if let Some(report) =
            self.credentials.take().or_else(|| self.upkeep.take()).or_else(|| self.own_paths.take())
        {
            return Some(report);
        }
        if let Some((count, from)) = self.logins.take() {
            return Some(Input::LoginsFailed { count, from: from.to_string() });
        }
        if let Some(why) = self.disk_failed.take() {
            return Some(Input::DiskFailed(why));
        }
        if let Some(number) = self.persisted.take() {
            return Some(Input::Persisted { number });
        }
        std::mem::take(&mut self.stopping).then_some(Input::Stopping)
    }

    fn take_from(&mut self, lane: Lane) -> Option<Input> {
        match lane {
            Lane::Peers => {
                let input = self.peers.pop_front()?;
                self.peer_bytes -= frame_bytes(&input);
                Some(input)
            }
            Lane::Probes if self.probes.len() > 1 => {
                let count = self.probes.len().min(PROBES_IN_TURN);
                Some(Input::ProbedMany(self.probes.drain(..count).collect()))
            }
            Lane::Probes => self.probes.pop_front().map(Input::Probed),
            Lane::Receipts => self.receipts.pop_front().map(Input::Receipt),
            Lane::Requests => self.requests.pop_front().map(Input::Request),
            Lane::Hints => self.hints.pop_front().map(Input::Hint),
            Lane::Gateways => self.gateways.pop_first().map(|(_, report)| report.into()),
            Lane::Paths => match self.crossings.pop_first() {
                Some((_, report)) => Some(Input::Crossings(report)),
                None => self.paths.pop_first().map(|(_, report)| Input::CarrierPaths(report)),
            },
        }
    }
}

fn frame_bytes(input: &Input) -> usize {
    match input {
        Input::Peer { frame, .. } => frame.len(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests;
