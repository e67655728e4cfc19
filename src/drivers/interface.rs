//! The interface that every kind of target implements.

use std::fmt;
use std::time::Duration;

use biplane_kernel::driver::{Failure, Observed, Wanted};
use futures_util::future::BoxFuture;

/// The result of a call. Dropping the future cancels the call, and ends the programs that it runs.
pub type Reply<'a, T> = BoxFuture<'a, Result<T, Failure>>;

/// One place that serves one route: a DNS name, a file, a Kubernetes object. The caller limits the
/// time of each call.
pub trait Target: fmt::Debug + Send + Sync {
    /// Reads the stamp, and compares the values with `wanted`. Changes nothing.
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed>;

    /// Writes `wanted` if the target still has the stamp of `expected`, and fails with
    /// [`Failure::Newer`] otherwise. The new epoch is stored together with the values or before
    /// them, never after them.
    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()>;

    /// Checks that a write for either plane would be allowed. Changes nothing.
    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()>;

    /// Like `observe`, for a periodic read that nothing waits for.
    fn observe_at_rest<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        self.observe(wanted)
    }

    /// Returns how long a call may wait for a request budget, in addition to its timeout. A target
    /// that has a budget limits the time of each request itself.
    fn budget_wait(&self) -> Duration {
        Duration::ZERO
    }
}

/// Converts an I/O error of a local file, socket or program. `doing` completes "cannot …".
pub(crate) fn io_failure(doing: impl fmt::Display, error: &std::io::Error) -> Failure {
    use std::io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
    let text = format!("cannot {doing}: {error}");
    match error.kind() {
        PermissionDenied | ReadOnlyFilesystem => Failure::Denied(text),
        _ => Failure::Unknown(text),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use biplane_model::{Endpoint, Epoch, GroupName, PlaneName, ServiceName};

    use super::*;

    /// Returns the route `web` of the group `shop`, at epoch 1.`counter`.
    pub(crate) fn wanted(counter: u64, plane: &str, share: u8) -> Wanted {
        let name = |plane: &str| PlaneName::new(plane).unwrap();
        let upstream = [("east", "192.0.2.20:443"), ("west", "[2001:db8::20]:8443")];
        let weight = |it| if it == plane { 100 - share } else { share };
        Wanted {
            owner: "prod".to_owned(),
            route: ServiceName::new("web").unwrap(),
            group: GroupName::new("shop").unwrap(),
            former_groups: Vec::new(),
            epoch: Epoch { generation: 1, counter },
            revision: 0,
            plane: name(plane),
            weights: upstream.map(|(it, _)| (name(it), weight(it))).into(),
            upstream: upstream
                .map(|(it, at)| (name(it), Endpoint::try_from(at.to_owned()).unwrap()))
                .into(),
            exclusive: false,
            gateways: Vec::new(),
        }
    }
}
