//! Shows whether each controller has what it needs to deliver alarms.

use biplane_model::{MemberName, Moment, NotifyName, reasons};
use serde::{Deserialize, Serialize};

use super::published::View;

/// A receiver of alarms, as each controller last found it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReceiverStatus {
    /// The receiver's name.
    pub name: NotifyName,
    /// The controllers that report to this one, witnesses included.
    pub controllers: Vec<ReceiverCheck>,
}

/// One controller's check of its secret, token or program for a receiver, and of the connection to
/// it. The check sends no message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReceiverCheck {
    /// The controller's name.
    pub controller: MemberName,
    /// Whether the controller has checked the receiver of the active configuration yet.
    pub checked: bool,
    /// Why the controller could not deliver. Null if the check found nothing.
    pub fault: Option<String>,
}

impl ReceiverStatus {
    /// Returns a warning for each controller that could not deliver to this receiver.
    pub fn warnings(&self) -> impl Iterator<Item = String> + '_ {
        self.controllers.iter().filter_map(|check| {
            let why = check.fault.as_ref()?;
            Some(reasons::receiver_unusable(&check.controller, &self.name, why).to_string())
        })
    }
}

impl View {
    /// Returns the receivers of the active configuration.
    pub fn receivers(&self, now: Moment) -> Vec<ReceiverStatus> {
        let Some(config) = &self.cluster else { return Vec::new() };
        let status = |name: &NotifyName| {
            let checks = self.paths.controllers(now).filter_map(|(id, report)| {
                let checked = report.receivers_version >= self.ledger.config_version();
                let fault = report.receivers.get(name).filter(|_| checked).cloned().flatten();
                Some(ReceiverCheck { controller: config.name_of(id)?.clone(), checked, fault })
            });
            ReceiverStatus { name: name.clone(), controllers: checks.collect() }
        };
        config.notify.keys().map(status).collect()
    }
}
