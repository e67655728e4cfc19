//! A gateway as a lease holder. For each plane it runs the agents' state machine, whose hooks here
//! admit or refuse connections. Leases are not persisted, because the connections end with the
//! process.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use biplane_api::client::ApiClient;
use biplane_gateway::Gateway;
use biplane_io::agent::{AgentStoreError, FenceStore};
use biplane_io::packet_filter::{GateSettings, KernelGate};
use biplane_kernel::controller::RouteTable;
use biplane_kernel::lease::{AGENT_STARTS, Agent, AgentInput, AgentOutput, Holder, HookKind, Run};
use biplane_model::{GroupName, HolderName, HostName, Moment, PlaneName};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::unleased::UnleasedGroups;
use crate::clock::Clock;
use crate::holder_client::{HolderClient, LastRequestError};
use crate::limits::{AGENT_ANSWER, AGENT_INPUTS, AGENT_POLL_EVERY};
use crate::packet_filter as kernel_gate;
use crate::previous_runs::{PreviousRuns, RegistrationKey};

/// An input for one plane's state machine.
type PlaneInput = (PlaneName, AgentInput);

/// One plane's state machine and its next wake-up time.
struct PlaneLeases {
    machine: Agent,
    wake: Moment,
    hooks: BTreeMap<GroupName, CancellationToken>,
}

/// The leases of one gateway.
pub(crate) struct GatewayLeases {
    gateway: Arc<Gateway>,
    holder_client: Arc<HolderClient>,
    sides: BTreeMap<PlaneName, PlaneLeases>,
    unleased: UnleasedGroups,
    /// The gateway's earlier processes (runs), if it has a data directory.
    earlier: Option<Arc<PreviousRuns>>,
    inputs: mpsc::Receiver<PlaneInput>,
    into: mpsc::Sender<PlaneInput>,
    tasks: TaskTracker,
}

/// The host and data directory of a gateway.
#[derive(Clone, Debug, Default)]
pub(crate) struct GatewayLocation {
    /// The host name that fencing devices use. Defaults to the gateway's name.
    pub(crate) host: Option<HostName>,
    /// The directory that records this gateway's runs. Without it, the lease of each killed process
    /// must be waited out separately.
    pub(crate) data_dir: Option<PathBuf>,
}

/// Returns the gateway's holder name and default host name. Both equal the gateway's name.
fn default_names(gateway: &Gateway) -> (HolderName, HostName) {
    let name = gateway.report().gateway;
    let proof = "a gateway's name is a name like that of a holder and of a host";
    (HolderName::new(name.as_str()).expect(proof), HostName::new(name.as_str()).expect(proof))
}

impl GatewayLeases {
    /// Creates a holder with the gateway's name.
    pub(crate) fn new(
        gateway: Arc<Gateway>,
        client: Arc<ApiClient>,
        gate: Option<&GateSettings>,
        stand: GatewayLocation,
    ) -> Result<Self, AgentStoreError> {
        let (name, called) = default_names(&gateway);
        let holder = Holder { name, run: Run::of_entropy(Clock.entropy()) };
        let host = stand.host.unwrap_or(called);
        let (earlier, after) = match &stand.data_dir {
            Some(dir) => {
                let mut kept = FenceStore::open(dir)?;
                let after = kept.begin(holder.run)?;
                (
                    Some(Arc::new(PreviousRuns::new(Arc::new(Mutex::new(kept)), after.clone()))),
                    after,
                )
            }
            None => (None, BTreeSet::new()),
        };
        let (into, inputs) = mpsc::channel(AGENT_INPUTS);
        let sides = BTreeMap::new();
        let tasks = TaskTracker::new();
        let last_error = LastRequestError::default();
        let gate = gate.map(|settings| kernel_gate::new_gate(settings, &holder));
        let time_limit = HolderClient::default_retry_after();
        let requests = Mutex::default();
        let speaker = HolderClient {
            client,
            holder,
            host,
            after,
            gateway: true,
            gate,
            last_error,
            occupied: Arc::default(),
            retry_after_ms: time_limit,
            requests,
        };
        Ok(Self {
            gateway,
            holder_client: Arc::new(speaker),
            sides,
            unleased: UnleasedGroups::default(),
            earlier,
            inputs,
            into,
            tasks,
        })
    }

    /// Returns the client for lease requests, which remains usable after the lease task ends.
    pub(crate) fn holder_client(&self) -> Arc<HolderClient> {
        Arc::clone(&self.holder_client)
    }

    /// Returns the packet-filter fence, if one is configured.
    pub(crate) fn gate(&self) -> Option<KernelGate> {
        self.holder_client.gate.clone()
    }

    /// Acquires and renews leases until the future is dropped.
    pub(crate) async fn run(mut self, mut table: watch::Receiver<Arc<RouteTable>>) {
        let mut changes = self.gateway.changes();
        // Stored routes may include groups that need no lease.
        let first = Arc::clone(&table.borrow());
        self.follow_unleased(&first);
        loop {
            let wake = self.sides.values().map(|side| side.wake).min().unwrap_or(Moment::NEVER);
            // Tokio's timers do not count time in suspend, but leases do, so cap the sleep.
            let wait = wake.since(Clock.now()).min(AGENT_POLL_EVERY);
            tokio::select! {
                Some((plane, input)) = self.inputs.recv() => self.handle_input(&plane, input),
                // The gateway's exclusive groups are known only after it has applied the table.
                changed = changes.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    self.follow(&Arc::clone(&table.borrow_and_update()));
                }
                changed = table.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    self.follow(&Arc::clone(&table.borrow_and_update()));
                }
                () = tokio::time::sleep(wait) => {
                    let planes: Vec<PlaneName> = self.sides.keys().cloned().collect();
                    for plane in planes {
                        self.handle_input(&plane, AgentInput::TimePassed);
                    }
                }
            }
        }
    }

    fn follow(&mut self, table: &RouteTable) {
        self.holder_client.follow(&table.leases);
        self.follow_unleased(table);
        let mut groups = self.gateway.exclusive();
        groups.retain(|group| !self.unleased.contains(group));
        let mut leases = table.leases.clone();
        leases.retain(|_, entry| entry.binds_gateways());
        let mine = table.routes.values().filter(|entry| groups.contains(&entry.group));
        let planes = mine.flat_map(|entry| entry.upstream.keys());
        let planes: BTreeSet<PlaneName> = planes.chain(self.sides.keys()).cloned().collect();
        for plane in planes {
            if !self.sides.contains_key(&plane) {
                let (now, none) = (Clock.now(), BTreeMap::new());
                let machine =
                    Agent::new(&self.holder_client.holder, &plane, none, AGENT_ANSWER, now);
                let side = PlaneLeases { machine, wake: now, hooks: BTreeMap::new() };
                self.sides.insert(plane.clone(), side);
            }
            if let Some(side) = self.sides.get_mut(&plane) {
                groups.iter().for_each(|group| side.machine.take_up(group));
            }
            self.handle_input(&plane, AgentInput::Followed(leases.clone()));
        }
    }

    /// Follows the groups that need no lease. If one needed a lease before, the gateway resigns, so
    /// that no fence waits for it.
    fn follow_unleased(&mut self, table: &RouteTable) {
        let mut groups = self.unleased.follow(&self.gateway, table);
        let filtered = self.gate().map(|gate| gate.ways()).unwrap_or_default();
        for ((group, plane), _) in filtered.iter().filter(|(way, _)| groups.contains(&way.0)) {
            tracing::error!(%group, %plane, "the packet-filter fence blocks this group, because gateways hold no lease with on_loss = \"peer\": remove its pass from [kernel_gate]");
        }
        let seats = self.seats();
        groups.retain(|group| seats.iter().any(|(_, held)| held == group));
        if !groups.is_empty() {
            let client = self.holder_client();
            // If the request is lost, the next fence waits until the last lease has expired.
            self.tasks.spawn(async move { client.resign(groups).await });
        }
    }

    fn handle_input(&mut self, plane: &PlaneName, input: AgentInput) {
        let Some(side) = self.sides.get_mut(plane) else { return };
        // The clock must be read after the input was received.
        side.machine.handle(Clock.now(), input);
        while let Some(output) = self.sides.get_mut(plane).and_then(|side| side.machine.poll()) {
            self.carry_out(plane, output);
        }
        self.admit_leased_groups(plane);
    }

    /// Admits connections for each group with a valid lease, until that lease ends.
    fn admit_leased_groups(&self, plane: &PlaneName) {
        let Some(side) = self.sides.get(plane) else { return };
        let now = Clock.now();
        for group in side.machine.groups().filter(|group| !self.unleased.contains(group)) {
            if let Some(right) = side.machine.right(group, now) {
                self.gateway.open(group, plane, right.until);
            }
        }
    }

    fn carry_out(&mut self, plane: &PlaneName, output: AgentOutput) {
        let Some(side) = self.sides.get_mut(plane) else { return };
        match output {
            AgentOutput::WaitUntil(at) => side.wake = at,
            AgentOutput::Run { group, hook, epoch, reason, .. } => {
                if let (Some(gate), HookKind::Activate) = (&self.holder_client.gate, hook) {
                    gate.starts(&(group.clone(), plane.clone()), epoch);
                }
                let kill = CancellationToken::new();
                side.hooks.insert(group.clone(), kill.clone());
                self.run_hook(plane, group, (hook, reason), kill);
            }
            AgentOutput::Kill { group } => {
                if let Some(kill) = side.hooks.get(&group) {
                    kill.cancel();
                }
            }
            AgentOutput::Pet { .. } | AgentOutput::Disarm => {}
            // Nothing needs persisting, because no connection outlives the process.
            AgentOutput::Keep { group, epoch } => {
                self.queue_input(plane.clone(), AgentInput::Kept { group, epoch });
            }
            request => self.send_to_controllers(plane.clone(), request),
        }
    }

    fn queue_input(&self, plane: PlaneName, input: AgentInput) {
        let into = self.into.clone();
        self.tasks.spawn(async move { into.send((plane, input)).await });
    }

    /// Emulates a hook. Activation needs no work, because the lease itself admits connections.
    /// Stopping succeeds once no connection is left.
    fn run_hook(
        &self,
        plane: &PlaneName,
        group: GroupName,
        (hook, reason): (HookKind, &'static str),
        kill: CancellationToken,
    ) {
        let into = self.into.clone();
        let plane = plane.clone();
        let gate = self.gate();
        if self.unleased.contains(&group) {
            // The lease that the gateway once held no longer decides about connections.
            return self.queue_input(plane, AgentInput::HookEnded { group, hook, well: true });
        }
        let empty = (hook != HookKind::Activate).then(|| self.gateway.shut(&group, &plane));
        let what = if empty.is_some() { "connections are refused" } else { "connections pass" };
        let reason = if reason == AGENT_STARTS { "the gateway starts" } else { reason };
        tracing::info!(%group, %plane, "{what}: {reason}");
        self.tasks.spawn(async move {
            let well = match empty {
                Some(empty) => kill.run_until_cancelled(empty).await.is_some(),
                None => true,
            };
            // The stop is complete only once the packet-filter fence blocks the traffic.
            let closes = gate.filter(|_| well && hook != HookKind::Activate);
            let well = well
                && match closes {
                    Some(gate) => gate.close((group.clone(), plane.clone())).await.is_ok(),
                    None => true,
                };
            let _ = into.send((plane, AgentInput::HookEnded { group, hook, well })).await;
        });
    }

    /// Returns the (plane, group) pairs for which the gateway registers.
    fn seats(&self) -> BTreeSet<RegistrationKey> {
        let sides = self.sides.iter();
        let of = |(plane, side): (&PlaneName, &PlaneLeases)| {
            side.machine.groups().map(|group| (plane.clone(), group.clone())).collect::<Vec<_>>()
        };
        sides.flat_map(of).collect()
    }

    /// Sends a request to the controllers. The state machine repeats requests that get no response.
    fn send_to_controllers(&self, plane: PlaneName, request: AgentOutput) {
        let speaker = Arc::clone(&self.holder_client);
        let into = self.into.clone();
        let earlier = self.earlier.clone();
        let seats = self.seats();
        self.tasks.spawn(async move {
            if let Some(input) = speaker.send_request(&plane, request).await {
                if let Some(earlier) = earlier {
                    earlier.handle_response(&plane, &input, &seats).await;
                }
                let _ = into.send((plane, input)).await;
            }
        });
    }
}
