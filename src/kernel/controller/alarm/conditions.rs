//! The set of alarm conditions that the leader finds in one check. Each is a present problem, which
//! raises an alarm if it lasts.

use std::collections::BTreeMap;

use biplane_model::{GroupName, Reason};

use crate::ledger::{AlarmKind, Condition};

/// The identity of an alarm: its kind and subject.
pub(crate) type AlarmKey = (AlarmKind, String);

/// Alarm conditions by kind and subject.
#[derive(Default)]
pub(crate) struct Conditions(pub(crate) BTreeMap<AlarmKey, Condition>);

impl Conditions {
    pub(crate) fn add(&mut self, kind: AlarmKind, subject: &str, text: Reason) -> &mut Condition {
        let subject = subject.to_owned();
        let condition =
            Condition { kind, subject: subject.clone(), group: None, plane: None, text };
        self.0.entry((kind, subject)).or_insert(condition)
    }

    pub(crate) fn add_of_group(&mut self, kind: AlarmKind, group: &GroupName, text: Reason) {
        self.add(kind, group.as_str(), text).group = Some(group.clone());
    }
}
