//! The history of the clients' API requests and their responses.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

/// An API request by a client.
#[derive(Clone, Debug)]
pub(crate) enum AdminRequest {
    /// `GET /v1/groups/{name}`.
    Group { group: usize },
    /// `GET /v1/planes`.
    Planes,
    /// `POST /v1/groups/{name}/switch`, conditional on the group being at epoch `base`.
    Switch { group: usize, base: u64, to: usize, forced: bool, reason: String },
    /// `POST /v1/groups/{name}/freeze`.
    Freeze { group: usize, on: bool, reason: String },
    /// `POST /v1/planes/{name}/drain`.
    Drain { plane: usize, on: bool, reason: String },
}

/// The outcome of a request, as the client saw it.
#[derive(Clone, Debug)]
pub(crate) enum AdminResponse {
    /// A group's epoch and active plane, and the reason if it is frozen.
    Group { epoch: u64, plane: String, frozen: Option<String> },
    /// For each plane, the reason if it is drained.
    Planes([Option<String>; 2]),
    /// The switch was accepted. Contains the id of the switchover.
    Accepted(String),
    /// The change was applied.
    Done,
    /// The request was refused and had no effect. Contains the HTTP status and the message.
    Refused(u16, String),
    /// The request reached no node.
    NotSent(#[expect(dead_code, reason = "shown in findings")] String),
    /// The request may or may not have taken effect.
    Unknown(#[expect(dead_code, reason = "shown in findings")] String),
}

/// A request with its outcome. `call` and `end` are nanoseconds since the start of the run.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) client: usize,
    pub(crate) node: usize,
    pub(crate) call: u64,
    pub(crate) end: u64,
    pub(crate) ask: AdminRequest,
    pub(crate) told: AdminResponse,
}

impl Operation {
    /// Describes the operation for the report of a violation.
    pub(crate) fn words(&self) -> String {
        let Self { client, node, ask, told: reported, .. } = self;
        format!("client {client} at node {node}: {ask:?} -> {reported:?}")
    }
}

/// The operations of all clients.
#[derive(Clone, Debug)]
pub(crate) struct History {
    began: Instant,
    operations: Arc<Mutex<Vec<Operation>>>,
}

impl History {
    pub(crate) fn new(began: Instant) -> Self {
        Self { began, operations: Arc::default() }
    }

    /// Returns the nanoseconds since the start of the run.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Records an operation.
    pub(crate) fn note(&self, operation: Operation) {
        self.operations.lock().unwrap_or_else(PoisonError::into_inner).push(operation);
    }

    pub(crate) fn operations(&self) -> Vec<Operation> {
        self.operations.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
