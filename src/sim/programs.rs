//! What comes of the programs that switchovers run: of each kind the same on every host.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::{HookOrder, ReceiptOutcome};
use biplane_kernel::domain::SwitchoverId;
use biplane_kernel::switchover::{Hook, lag_in_words};

use super::queue::{MS, Micros};

/// What a program does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Does {
    /// It ends well; of `replication`: nothing is missing.
    #[default]
    Passes,
    /// It ends well and says that so many milliseconds are missing. Of `replication`.
    Lags(u64),
    /// It ends badly.
    Fails,
    /// It does not end.
    Hangs,
}

/// How long one takes that ends.
const TAKES: Micros = 20 * MS;

/// All of them.
#[derive(Debug, Default)]
pub struct Programs {
    does: BTreeMap<Hook, Does>,
    ran: BTreeSet<(Hook, SwitchoverId)>,
}

impl Programs {
    /// From now on a program does this.
    pub fn set(&mut self, hook: Hook, does: Does) {
        self.does.insert(hook, does);
    }

    /// All of them end well.
    pub fn calm(&mut self) {
        self.does.clear();
    }

    /// Whether this one ran before for its switchover. `replication` is asked again and again, and changes nothing.
    pub fn again(&mut self, order: &HookOrder) -> bool {
        let acts = order.hook != Hook::Replication;
        order.switchover.is_some_and(|id| acts && !self.ran.insert((order.hook, id)))
    }

    /// After how long a program that has so much time has ended, and how.
    pub fn run(&self, hook: Hook, timeout: Micros) -> (Micros, Result<ReceiptOutcome, String>) {
        let lag = |ms: u64| Ok(ReceiptOutcome::Hook(lag_in_words(ms.into())));
        let (after, outcome) = match self.does.get(&hook).copied().unwrap_or_default() {
            Does::Passes => (TAKES, lag(0)),
            Does::Lags(ms) => (TAKES, lag(ms)),
            Does::Fails => (TAKES, Err("exit status 1".to_owned())),
            Does::Hangs => (timeout, Err("timed out".to_owned())),
        };
        if after < timeout { (after, outcome) } else { (timeout, Err("timed out".to_owned())) }
    }
}
