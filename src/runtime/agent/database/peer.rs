//! Carries the exchange between the two agents of a database, and checks its signatures.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use biplane_io::agent::{PeerClient, PeerKey, Signed};
use biplane_io::packet_filter::KernelGate;
use biplane_kernel::lease::{Agent, PeerReply, PeerRequest};
use biplane_model::Address;
use biplane_net::names::Names;
use tokio::sync::Semaphore;

use super::{Database, Databases, other_plane};
use crate::agent::locked;
use crate::clock::Clock;
use crate::limits::PEER_REQUESTS;

impl Database {
    /// Returns the address of the other plane's agent, and its public key if it has reported one.
    fn peer(&self) -> Option<(Address, Option<String>)> {
        let cluster = self.cluster()?;
        let (plane, address) = other_plane(&cluster.agents, &self.plane)?;
        Some((address.clone(), cluster.keys.get(plane).cloned()))
    }
}

/// Answers a request of the other plane's agent. Returns `None` if it is no request about one of
/// `databases`.
pub(in crate::agent) fn answer_peer(
    machine: &Mutex<Agent>,
    databases: &Databases,
    key: &PeerKey,
    message: &Signed,
) -> Option<Signed> {
    let request: PeerRequest = serde_json::from_slice(&message.body).ok()?;
    let peer_key = databases.get(&request.group)?.peer().and_then(|(_, key)| key);
    // A promise delays this plane's promotion, so only the other agent can ask for one.
    let is_peer = |_: &_| peer_key.as_ref().is_some_and(|key| message.is_by(key));
    let trusted =
        PeerRequest { renewal: request.renewal.clone().filter(is_peer), ..request.clone() };
    let reply = {
        let mut machine = locked(machine);
        machine.answer_peer(trusted, Clock.now())?
    };
    Some(key.sign(serde_json::to_vec(&PeerReply { request, ..reply }).ok()?))
}

/// Sends the requests about one database to the other plane's agent.
#[derive(Debug)]
pub(in crate::agent) struct PeerAsker {
    database: Arc<Database>,
    key: Arc<PeerKey>,
    gate: Option<KernelGate>,
    client: PeerClient,
    in_flight: Semaphore,
    lost: AtomicBool,
}

impl PeerAsker {
    pub(in crate::agent) fn new(
        database: Arc<Database>,
        key: Arc<PeerKey>,
        gate: Option<KernelGate>,
    ) -> Self {
        Self {
            database,
            key,
            gate,
            client: PeerClient::new(Names::of_system()),
            in_flight: Semaphore::new(PEER_REQUESTS),
            lost: AtomicBool::new(false),
        }
    }

    /// Returns the verified reply, if there is one. The packet-filter fence treats a renewal like
    /// one that goes to a controller.
    pub(in crate::agent) async fn ask(&self, mut request: PeerRequest) -> Option<PeerReply> {
        let _permit = self.in_flight.try_acquire().ok()?;
        let (address, key) = self.database.peer()?;
        if let (Some(gate), Some(renewal)) = (&self.gate, request.renewal.clone()) {
            request.renewal = gate.arm(vec![renewal]).await.pop();
        }
        let reply = self.exchange(&address, key.as_deref(), &request).await;
        let group = &self.database.group;
        match (&reply, self.lost.swap(reply.is_err(), Ordering::Relaxed)) {
            (Err(why), false) => {
                tracing::warn!(%group, %address, "lost the other plane's agent: {why}; without it, the standby's position is unknown");
            }
            (Ok(_), true) => tracing::info!(%group, %address, "the other plane's agent answers"),
            _ => {}
        }
        let mut reply = reply.ok()?;
        locked(&self.database.review).see_standby(&reply.state);
        if let (Some(gate), Some(renewal), true) = (&self.gate, request.renewal, reply.promised) {
            reply.promised = !gate.grant(vec![renewal]).await.is_empty();
        }
        Some(reply)
    }

    async fn exchange(
        &self,
        address: &Address,
        key: Option<&str>,
        request: &PeerRequest,
    ) -> Result<PeerReply, String> {
        let key = key.ok_or("it has not reported to the controllers yet")?;
        let body = serde_json::to_vec(request).map_err(|error| error.to_string())?;
        let message = self.client.ask(address, self.key.sign(body)).await?;
        if !message.is_by(key) {
            let why = "the reply is not signed with its key: check `agents` in the cluster file";
            return Err(why.to_owned());
        }
        let reply: PeerReply = serde_json::from_slice(&message.body)
            .map_err(|error| format!("its reply cannot be read: {error}"))?;
        let matches = reply.request == *request;
        matches.then_some(reply).ok_or_else(|| "its reply is for another request".to_owned())
    }
}
