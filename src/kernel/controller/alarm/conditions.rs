//! The conditions that one look of the leader finds.

use std::collections::BTreeMap;

use crate::domain::{GroupName, Reason};
use crate::ledger::{AlarmKind, Condition};

/// What an alarm is about: its kind and its subject.
pub(crate) type About = (AlarmKind, String);

/// Conditions by what they are about.
#[derive(Default)]
pub(crate) struct Conditions(pub(crate) BTreeMap<About, Condition>);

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
