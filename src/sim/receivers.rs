//! Simulates the receivers of alarms.

use biplane_kernel::controller::ReceiptOutcome;
use biplane_model::NotifyName;

use super::queue::{MS, Micros};

/// The receivers' names. The second one exists only if the cluster asks for it.
pub const NAMES: [&str; 2] = ["people", "pager"];

/// How a receiver answers every message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReceiverBehaviour {
    #[default]
    Accepts,
    /// It answers with a server error, as during an outage behind a proxy.
    Fails,
    /// It asks for another attempt after this time, as a rate limit does.
    Throttles(Micros),
    /// It rejects the message for good.
    Refuses,
    /// It does not answer.
    Hangs,
}

impl ReceiverBehaviour {
    /// Returns the receiver's answer, or `None` if it gives none.
    pub(crate) fn answer(self) -> Option<ReceiptOutcome> {
        let busy = |why: &str, after_ms| ReceiptOutcome::Busy { why: why.to_owned(), after_ms };
        Some(match self {
            Self::Accepts => ReceiptOutcome::Told,
            Self::Fails => busy("status 503", None),
            Self::Throttles(wait) => busy("status 429", Some(wait / MS)),
            Self::Refuses => ReceiptOutcome::Refused("status 400".to_owned()),
            Self::Hangs => return None,
        })
    }
}

/// The behaviour of each receiver.
#[derive(Clone, Debug, Default)]
pub(crate) struct Receivers([ReceiverBehaviour; NAMES.len()]);

impl Receivers {
    pub(crate) fn any_fails(&self) -> bool {
        self.0.iter().any(|does| *does != ReceiverBehaviour::Accepts)
    }

    pub(crate) const fn set(&mut self, which: usize, does: ReceiverBehaviour) {
        self.0[which] = does;
    }

    pub(crate) fn behaviour(&self, name: &NotifyName) -> ReceiverBehaviour {
        let which = NAMES.iter().position(|known| *known == name.as_str());
        which.map(|which| self.0[which]).unwrap_or_default()
    }
}
