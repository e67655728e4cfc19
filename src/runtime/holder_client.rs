//! The API client with which a lease holder (an agent or a gateway) talks to the controllers.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_api::client::{ApiClient, ApiError};
use biplane_api::{
    LeasesBody, ProcessesBody, RegisterBody, RenewBody, ReturnBody, StoresReportBody,
};
use biplane_io::packet_filter::KernelGate;
use biplane_kernel::lease::{
    AgentInput, AgentOutput, Holder, LeaseEntry, RenewalReply, Run, Unwell,
};
use biplane_model::{Epoch, GroupName, HostName, PlaneName, RoundTrip, whole_ms};
use tokio::time::{Instant, timeout};

use crate::limits::{AGENT_ANSWER, LEASE_REPEATED};

/// The identity and request state of one holder process.
#[derive(Debug)]
pub(super) struct HolderClient {
    pub(super) client: Arc<ApiClient>,
    pub(super) holder: Holder,
    pub(super) host: HostName,
    /// Earlier processes (runs) of this holder on the same data directory.
    pub(super) after: BTreeSet<Run>,
    pub(super) gateway: bool,
    /// The packet-filter fence, which must follow the leases.
    pub(super) gate: Option<KernelGate>,
    /// The error of the last request, if it failed.
    pub(super) last_error: LastRequestError,
    pub(super) occupied: OccupiedGroups,
    /// Milliseconds to wait for one controller before the request also goes to the next.
    pub(super) retry_after_ms: AtomicU64,
    pub(super) requests: Mutex<Requests>,
}

/// State that keeps a holder from flooding distant or busy controllers.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// The number of requests that have succeeded.
    answered: u64,
    /// The usual response time. It is added to `retry_after_ms`, because otherwise a distant holder
    /// would send each request to all controllers.
    latency: RoundTrip,
    /// The pending requests. An agent repeats a request until it is answered, and each repetition
    /// would add a log entry.
    in_flight: Vec<(PlaneName, AgentOutput)>,
}

/// Keeps a request in [`Requests::in_flight`] until it is dropped.
struct InFlight<'a> {
    client: &'a HolderClient,
    request: (PlaneName, AgentOutput),
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.client.requests().in_flight.retain(|request| *request != self.request);
    }
}

/// Returns advice for a holder whose token is refused. `file` holds the token, and `toml` is the
/// configuration file that names it.
pub(super) fn credential(file: &Path, toml: &str, name: &str) -> String {
    format!(
        "the token in {} (`token` in {toml}) must be a valid token of this cluster: `biplane token create {name}-2 --role gateway \
         --group GROUP` prints one, under a name that no token had before; put it there, and this process reads it",
        file.display()
    )
}

/// The error of a holder's last request to the controllers, shared with its status endpoints.
pub(super) type LastRequestError = Arc<Mutex<Option<String>>>;

/// The groups whose database has another agent on this plane, each with the controllers' advice.
pub(super) type OccupiedGroups = Arc<Mutex<BTreeMap<GroupName, String>>>;

type Acts = BTreeMap<GroupName, (PlaneName, Epoch)>;

/// Returns the shortest timeout of these leases in milliseconds, or the default if none has one.
fn shortest_timeout_ms(leases: &BTreeMap<GroupName, LeaseEntry>) -> u64 {
    let timeouts = leases.values().map(|entry| entry.timeout).filter(|timeout| !timeout.is_zero());
    let time_limit = timeouts.min().unwrap_or(AGENT_ANSWER);
    whole_ms(time_limit)
}

/// Returns whether `next` asks for nothing that `pending` does not. Each repetition of a database
/// report has a new number and newer positions, which are no reason for another log entry.
fn repeats(next: &AgentOutput, pending: &AgentOutput) -> bool {
    let decisive = |outgoing: &AgentOutput| {
        let AgentOutput::Report { group, report, stores } = outgoing else { return None };
        let guarantee = report.replication.as_ref().map(|it| (it.epoch, it.guarantee));
        let position = report.fence.map(|fence| {
            (
                fence,
                report.state.position,
                Vec::from_iter(stores.values().map(|it| it.state.position)),
            )
        });
        Some((group.clone(), report.state.role, guarantee, position))
    };
    next == pending || decisive(next).is_some_and(|next| Some(next) == decisive(pending))
}

impl HolderClient {
    /// Returns the timeout to use until a route table has been received.
    pub(super) fn default_retry_after() -> AtomicU64 {
        AtomicU64::new(shortest_timeout_ms(&BTreeMap::new()))
    }

    fn requests(&self) -> MutexGuard<'_, Requests> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks a request as pending. Returns `None` if the same request is already pending.
    fn begin(&self, plane: &PlaneName, outgoing: &AgentOutput) -> Option<InFlight<'_>> {
        let request = (plane.clone(), outgoing.clone());
        let in_flight = &mut self.requests().in_flight;
        if in_flight.iter().any(|(at, pending)| at == plane && repeats(outgoing, pending)) {
            return None;
        }
        in_flight.push(request.clone());
        Some(InFlight { client: self, request })
    }

    /// Adopts the request timeout of these leases.
    pub(super) fn follow(&self, leases: &BTreeMap<GroupName, LeaseEntry>) {
        self.retry_after_ms.store(shortest_timeout_ms(leases), Ordering::Relaxed);
    }

    /// Sends a request for `plane` and returns the resulting input for that plane's state machine,
    /// or `None` if no controller accepts it. The first failure and the recovery are logged.
    pub(super) async fn send_request(
        &self,
        plane: &PlaneName,
        outgoing: AgentOutput,
    ) -> Option<AgentInput> {
        let in_flight = self.begin(plane, &outgoing)?;
        let outgoing = self.prepare_packet_filter(plane, outgoing).await?;
        let answered = self.requests().answered;
        let mut asked = pin!(self.ask(plane, outgoing));
        let reply = match timeout(LEASE_REPEATED, &mut asked).await {
            Ok(reply) => reply,
            // The request may be lost, so it may be repeated. But slow controllers answer each one this late.
            Err(_) => {
                drop(in_flight);
                match asked.await {
                    // A later request has been answered, so this failure is out of date.
                    Err(_) if self.requests().answered != answered => return None,
                    late => late,
                }
            }
        };
        self.requests().answered += u64::from(reply.is_ok());
        self.record_outcome(plane, reply.as_ref().err());
        self.open_packet_filter(reply.ok().flatten()?).await
    }

    fn record_outcome(&self, plane: &PlaneName, error: Option<&ApiError>) {
        let why = error.map(ToString::to_string);
        let mut last_error = self.last_error.lock().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::replace(&mut *last_error, why);
        drop(last_error);
        match error {
            // An unreachable controller may be back soon, but a refusal needs an operator.
            Some(error @ ApiError::Problem(problem))
                if before.is_none() && problem.status < 500 =>
            {
                tracing::error!(%plane, "{error}; its leases expire unless a controller accepts a renewal; trying again");
            }
            Some(error) if before.is_none() => {
                tracing::warn!(%plane, "{error}; its leases expire unless a controller accepts a renewal; trying again");
            }
            None if before.is_some() => {
                tracing::info!(%plane, "the controllers accept its reports again")
            }
            _ => {}
        }
    }

    /// Prepares the packet-filter fence for a request, and returns the part of the request that may
    /// be sent. The fence logs its own failures.
    async fn prepare_packet_filter(
        &self,
        plane: &PlaneName,
        outgoing: AgentOutput,
    ) -> Option<AgentOutput> {
        let Some(gate) = &self.gate else { return Some(outgoing) };
        match outgoing {
            AgentOutput::Register(_) => gate.make().await.is_ok().then_some(outgoing),
            // Arm the filter before sending, so that the filter's permission for traffic expires
            // before the controllers consider this renewal expired.
            AgentOutput::Renew(renewals) => {
                let armed = gate.arm(renewals).await;
                (!armed.is_empty()).then_some(AgentOutput::Renew(armed))
            }
            // A stop report promises that no traffic passes, so close the filter first.
            AgentOutput::Return(mut fences) => {
                self.close(plane, fences.keys().cloned().collect(), |open| {
                    fences.remove(open);
                })
                .await;
                (!fences.is_empty()).then_some(AgentOutput::Return(fences))
            }
            AgentOutput::Resign(mut groups) => {
                self.close(plane, groups.clone(), |open| {
                    groups.remove(open);
                })
                .await;
                (!groups.is_empty()).then_some(AgentOutput::Resign(groups))
            }
            outgoing => Some(outgoing),
        }
    }

    /// Closes the filter for these groups, and calls `is_open` for each that may still be open.
    async fn close(
        &self,
        plane: &PlaneName,
        groups: BTreeSet<GroupName>,
        mut is_open: impl FnMut(&GroupName),
    ) {
        let Some(gate) = &self.gate else { return };
        for group in groups {
            if gate.close((group.clone(), plane.clone())).await.is_err() {
                is_open(&group);
            }
        }
    }

    /// Opens the filter for granted renewals. Drops each grant for which that fails, so that no
    /// service is started behind a closed filter.
    async fn open_packet_filter(&self, reply: AgentInput) -> Option<AgentInput> {
        let (Some(gate), AgentInput::Renewed(answers)) = (&self.gate, &reply) else {
            return Some(reply);
        };
        let mut granted = Vec::new();
        let mut others = Vec::new();
        for answer in answers {
            match answer {
                RenewalReply::Granted(renewal) => granted.push(renewal.clone()),
                RenewalReply::Refused(..) => others.push(answer.clone()),
            }
        }
        let open = gate.grant(granted).await;
        others.extend(open.into_iter().map(RenewalReply::Granted));
        Some(AgentInput::Renewed(others))
    }

    async fn ask(
        &self,
        plane: &PlaneName,
        outgoing: AgentOutput,
    ) -> Result<Option<AgentInput>, ApiError> {
        Ok(Some(match outgoing {
            AgentOutput::Register(groups) => self.register(plane, groups).await?,
            AgentOutput::Renew(renewals) => {
                let answers: Vec<RenewalReply> = self.put("renew", &RenewBody { renewals }).await?;
                AgentInput::Renewed(answers)
            }
            AgentOutput::Started(acts) => self.started(acts).await?,
            AgentOutput::Unwell(unwell) => self.unwell(unwell).await?,
            AgentOutput::Return(fences) => {
                let resigns = BTreeSet::new();
                self.give_back(fences.clone(), resigns).await?;
                AgentInput::Returned(fences)
            }
            AgentOutput::Resign(groups) => {
                self.resign(groups.clone()).await?;
                AgentInput::Resigned(groups)
            }
            AgentOutput::Processes(reports) => {
                let (holder, acts, unwell) =
                    (self.holder.clone(), BTreeMap::new(), BTreeMap::new());
                let body = ProcessesBody { holder, acts, unwell, processes: reports };
                let refused = self.put::<_, LeasesBody>("started", &body).await?.refused;
                let accepted =
                    body.processes.into_iter().filter(|(group, _)| !refused.contains_key(group));
                AgentInput::ProcessesTold(
                    accepted.map(|(group, report)| (group, report.seq)).collect(),
                )
            }
            AgentOutput::Report { group, report, stores } => {
                let body = StoresReportBody { holder: self.holder.clone(), group, report, stores };
                let leases: LeasesBody = self.put("database", &body).await?;
                // Reports overtake each other and cross with fences, so refusals are routine.
                if let Some(why) = leases.refused.get(&body.group) {
                    tracing::debug!(group = %body.group, "a database report was rejected: {why}");
                    return Ok(None);
                }
                AgentInput::Reported { group: body.group, report: body.report }
            }
            // These outputs are not requests to the controllers.
            AgentOutput::Run { .. }
            | AgentOutput::ReadState { .. }
            | AgentOutput::AskPeer(_)
            | AgentOutput::Kill { .. }
            | AgentOutput::Keep { .. }
            | AgentOutput::Pet { .. }
            | AgentOutput::Disarm
            | AgentOutput::WaitUntil(_) => return Ok(None),
        }))
    }

    /// Reports that the holder has stopped these groups permanently, on every plane.
    pub(super) async fn resign(&self, groups: BTreeSet<GroupName>) -> Result<(), ApiError> {
        self.give_back(BTreeMap::new(), groups).await.map(|_| ())
    }

    async fn register(
        &self,
        plane: &PlaneName,
        groups: BTreeSet<GroupName>,
    ) -> Result<AgentInput, ApiError> {
        let asked = groups.clone();
        let body = RegisterBody {
            holder: self.holder.clone(),
            host: self.host.clone(),
            planes: [plane.clone()].into(),
            groups,
            after: self.after.clone(),
            gateway: self.gateway,
        };
        let leases = self.leases("register", &body).await?;
        self.note_occupied(&asked, &leases);
        Ok(AgentInput::Registered { asked, refused: leases.refused.into_keys().collect() })
    }

    /// Records for which of the groups in `asked` another agent is registered, and logs each once.
    fn note_occupied(&self, asked: &BTreeSet<GroupName>, leases: &LeasesBody) {
        let mut occupied = self.occupied.lock().unwrap_or_else(PoisonError::into_inner);
        for group in asked {
            let before = occupied.remove(group);
            let why = leases.refused.get(group).filter(|_| leases.occupied.contains(group));
            let Some(why) = why else { continue };
            if before.as_ref() != Some(why) {
                tracing::error!(%group, "this agent cannot register: {why}");
            }
            occupied.insert(group.clone(), why.clone());
        }
    }

    async fn started(&self, acts: Acts) -> Result<AgentInput, ApiError> {
        let reported = acts.iter().map(|(group, (_, at))| (group.clone(), *at)).collect();
        let holder = self.holder.clone();
        let unwell = BTreeMap::new();
        let leases = self
            .leases("started", &ProcessesBody { holder, acts, unwell, processes: BTreeMap::new() })
            .await?;
        Ok(AgentInput::StartedTold { told: reported, unseated: leases.unseated })
    }

    async fn unwell(&self, unwell: BTreeMap<GroupName, Unwell>) -> Result<AgentInput, ApiError> {
        let holder = self.holder.clone();
        let acts = BTreeMap::new();
        let reported = unwell.clone();
        let leases = self
            .leases("started", &ProcessesBody { holder, acts, unwell, processes: BTreeMap::new() })
            .await?;
        Ok(AgentInput::UnwellTold { told: reported, unseated: leases.unseated })
    }

    async fn give_back(
        &self,
        fences: BTreeMap<GroupName, u64>,
        resigns: BTreeSet<GroupName>,
    ) -> Result<LeasesBody, ApiError> {
        let holder = self.holder.clone();
        let after = self.after.clone();
        self.leases("return", &ReturnBody { holder, fences, after, resigns }).await
    }

    async fn leases<B: serde::Serialize + Sync>(
        &self,
        what: &str,
        body: &B,
    ) -> Result<LeasesBody, ApiError> {
        let leases: LeasesBody = self.put(what, body).await?;
        for (group, why) in leases.refused.iter().filter(|it| !leases.occupied.contains(it.0)) {
            tracing::info!(%group, "{what} was rejected: {why}");
        }
        Ok(leases)
    }

    async fn put<B: serde::Serialize + Sync, T: serde::de::DeserializeOwned>(
        &self,
        what: &str,
        body: &B,
    ) -> Result<T, ApiError> {
        let path = format!("/v1/holders/{}/{what}", self.holder.name);
        let time_limit = Duration::from_millis(self.retry_after_ms.load(Ordering::Relaxed));
        // A controller that is not the leader needs two round trips.
        let longest = RoundTrip::SUPPORTED * 2;
        let usual = self.requests().latency.get();
        let time_limit = time_limit + usual.map_or(longest, |usual| usual.min(longest));
        let began = Instant::now();
        let answer = self.client.put_json_for(&path, body, time_limit).await?;
        self.requests().latency.add(began.elapsed());
        Ok(answer)
    }
}
