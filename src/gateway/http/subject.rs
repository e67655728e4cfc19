//! A request's part in the experiment that shows whether a plane fails its users.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::{Arc, OnceLock};

use biplane_kernel::experiment::{Arm, Outcome, Plan, Request};
use biplane_model::{PlaneName, RouteEntry, lot};

use super::attempt::Exchange;
use super::request::{Kind, Outgoing};
use crate::experiments::GroupExperiments;
use crate::lane::RequestOutcome;

/// Collects the outcomes of a request's attempts, and counts them when it is dropped.
pub(super) struct Subject {
    experiments: Arc<GroupExperiments>,
    /// The plane that the user is usually sent to.
    plane: PlaneName,
    client: u64,
    fingerprint: u64,
    pub(super) plan: Plan,
    here: OnceLock<Outcome>,
    control: OnceLock<Outcome>,
    there: OnceLock<Outcome>,
}

impl Subject {
    /// Enrols a request that would go to `first`. Returns `None` if its group has no `max_errors`.
    pub(super) fn enrol(
        exchange: &Exchange<'_>,
        first: &PlaneName,
        other: &PlaneName,
    ) -> Option<Box<Self>> {
        let Exchange { session, backend, entry, request, has_login, .. } = *exchange;
        let experiments = session.shared().experiments.of(entry)?;
        // A rule with its own timeout may be for an export, which no plane should run twice.
        let may_sample = request.is_safe()
            && request.kind == Kind::Plain
            && backend.settings.retry
            && !backend.has_own_timeout
            && !has_login
            && is_available(entry, other);
        let plan = if may_sample { experiments.plan(first) } else { Plan::default() };
        Some(Box::new(Self {
            experiments,
            plane: first.clone(),
            client: lot(request.user.address, b""),
            fingerprint: fingerprint(request),
            plan,
            here: OnceLock::new(),
            control: OnceLock::new(),
            there: OnceLock::new(),
        }))
    }

    /// Returns whether the request goes to the other plane first.
    pub(super) fn is_diverted(&self) -> bool {
        self.plan.arm == Some(Arm::There)
    }

    /// Records the outcome of an attempt. A 5xx status that is not in `retry_statuses`, such as
    /// that of a maintenance page, is no reason to leave a plane.
    pub(super) fn note(&self, plane: &PlaneName, served: RequestOutcome, retry_statuses: &[u16]) {
        let outcome = match served {
            RequestOutcome::Status(status, _) if retry_statuses.contains(&status) => {
                Outcome::Failed
            }
            RequestOutcome::Status(400.., _) => Outcome::Rejected,
            RequestOutcome::Status(..) => Outcome::Passed,
            RequestOutcome::Error | RequestOutcome::Timeout => Outcome::Failed,
            RequestOutcome::Cancelled => return,
        };
        let slot = match self.here.get() {
            _ if *plane != self.plane => &self.there,
            None => &self.here,
            Some(_) => &self.control,
        };
        slot.get_or_init(|| outcome);
    }
}

impl Drop for Subject {
    fn drop(&mut self) {
        let Self { client, fingerprint, plan, .. } = *self;
        let [here, control, there] =
            [&self.here, &self.control, &self.there].map(|it| it.get().copied());
        let request = Request { client, fingerprint, plan, here, control, there };
        self.experiments.record(&self.plane, &request);
    }
}

fn is_available(entry: &RouteEntry, plane: &PlaneName) -> bool {
    !entry.down.contains(plane) && !entry.excluded.contains(plane)
}

/// Hashes what a client could change to provoke an error.
fn fingerprint(request: &Outgoing) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&request.method, &request.host, request.path.as_str()).hash(&mut hasher);
    request.headers.iter().for_each(|header| header.hash(&mut hasher));
    hasher.finish()
}
