//! Simulates the hooks of switchovers. Each kind of hook behaves the same on every host.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::{HookOrder, ReceiptOutcome};
use biplane_kernel::switchover::{Hook, lag_in_words};
use biplane_model::SwitchoverId;

use super::queue::{MS, Micros};

/// The behaviour of a hook.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum HookBehaviour {
    /// The hook succeeds. `replication`, the hook that measures replication lag, reports none.
    #[default]
    Passes,
    /// The hook succeeds and reports this lag in milliseconds. For `replication` only.
    Lags(u64),
    /// The hook succeeds, and its plane is up this many milliseconds later. For `wake` only.
    Starts(u64),
    /// The hook fails.
    Fails,
    /// The hook never ends.
    Hangs,
}

/// Duration of a hook that does not hang.
const TAKES: Micros = 20 * MS;

/// The behaviour of all hooks, and which have run.
#[derive(Clone, Debug, Default)]
pub struct Programs {
    does: BTreeMap<Hook, HookBehaviour>,
    ran: BTreeSet<(Hook, SwitchoverId)>,
}

impl Programs {
    /// Returns the hooks that fail, hang or report a lag.
    pub(crate) fn faulty(&self) -> impl Iterator<Item = Hook> {
        let works =
            |does: &HookBehaviour| matches!(does, HookBehaviour::Passes | HookBehaviour::Starts(_));
        self.does.iter().filter(move |(_, does)| !works(does)).map(|(hook, _)| *hook)
    }

    /// Sets the behaviour of a hook.
    pub fn set(&mut self, hook: Hook, does: HookBehaviour) {
        self.does.insert(hook, does);
    }

    /// Makes all hooks succeed.
    pub fn calm(&mut self) {
        self.does.clear();
    }

    /// Records that a hook runs, and returns whether it already ran for its switchover.
    /// `replication` is exempt, because it is polled and changes nothing.
    pub fn again(&mut self, order: &HookOrder) -> bool {
        let acts = order.hook != Hook::Replication;
        order.switchover.is_some_and(|id| acts && !self.ran.insert((order.hook, id)))
    }

    /// Returns the time after which a run of `hook` brings its plane up, if it does.
    pub(crate) fn starts_plane_after(&self, hook: Hook) -> Option<Micros> {
        match self.does.get(&hook)? {
            HookBehaviour::Starts(ms) => Some(ms * MS),
            _ => None,
        }
    }

    /// Returns the duration and the result of running `hook` with this timeout.
    pub fn run(&self, hook: Hook, timeout: Micros) -> (Micros, Result<ReceiptOutcome, String>) {
        let lag = |ms: u64| Ok(ReceiptOutcome::Hook(lag_in_words(ms.into())));
        let (after, outcome) = match self.does.get(&hook).copied().unwrap_or_default() {
            HookBehaviour::Passes | HookBehaviour::Starts(_) => (TAKES, lag(0)),
            HookBehaviour::Lags(ms) => (TAKES, lag(ms)),
            HookBehaviour::Fails => (TAKES, Err("exit status 1".to_owned())),
            HookBehaviour::Hangs => (timeout, Err("timed out".to_owned())),
        };
        if after < timeout { (after, outcome) } else { (timeout, Err("timed out".to_owned())) }
    }
}
