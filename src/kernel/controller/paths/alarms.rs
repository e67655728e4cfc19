//! The alarms `not-ready` and `path-broken`.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{GroupName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::readiness::Inspector;
use super::survey::texts;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::limits;
use crate::ledger::AlarmKind;

const KINDS: [AlarmKind; 2] = [AlarmKind::NotReady, AlarmKind::PathBroken];

/// The leader's findings for these alarms. It inspects a few groups at a time, so that ten thousand
/// groups delay no decision.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PathAlarms {
    /// The last group inspected in the rotation.
    cursor: Option<GroupName>,
    not_ready: BTreeMap<GroupName, Reason>,
    broken: BTreeMap<GroupName, Reason>,
}

impl PathAlarms {
    /// Inspects the next groups in the rotation, and all with an open alarm, which a new leader
    /// would otherwise clear.
    pub(crate) fn inspect(&mut self, inspector: &Inspector<'_>) {
        let ledger = inspector.survey.ledger;
        let groups = ledger.groups();
        self.not_ready.retain(|group, _| groups.contains_key(group));
        self.broken.retain(|group, _| groups.contains_key(group));
        let next =
            groups.keys().skip_while(|it| self.cursor.as_ref().is_some_and(|last| *it <= last));
        let mut due: BTreeSet<&GroupName> = next.take(limits::GROUPS_INSPECTED).collect();
        self.cursor =
            due.last().filter(|_| due.len() == limits::GROUPS_INSPECTED).map(|it| (*it).clone());
        let open = KINDS.into_iter().flat_map(|kind| ledger.alarms_kept().of_kind(kind));
        due.extend(open.filter_map(|alarm| alarm.condition.group.as_ref()));
        for group in due {
            self.not_ready.remove(group);
            self.broken.remove(group);
            let Some(active) = ledger.routes().get(group).map(|route| &route.plane) else {
                continue;
            };
            let standby = inspector.survey.config.other_plane(active);
            let mut why = inspector.faults(group);
            // The ledger knows nothing of paths, so this reason holds the return of a split.
            if ledger.has_split(group)
                && !ledger.is_split(group)
                && standby.is_some_and(|it| !inspector.survey.broken_paths(group, it).is_empty())
            {
                why.insert(why.len().min(1), reasons::split_needs_paths());
            }
            if !why.is_empty() {
                self.not_ready
                    .insert(group.clone(), reasons::group_not_ready(group, &standby, &why));
            }
            // A running or stuck switchover is reported separately, as is an exclusive group that
            // no agent runs. An undone move holds its users until the application has started again.
            let settled = ledger.last_switchover(group).is_none_or(|it| {
                let is_over = it.stuck_in.is_none() && it.handover.held_users.is_none();
                it.state.is_waiting() || (it.state.ended() && is_over)
            });
            let runs = ledger
                .tenure(group)
                .is_none_or(|it| it.active().is_some_and(|(plane, _)| plane == active));
            let why = texts(inspector.survey.broken_paths(group, active).iter());
            if settled && runs && !why.is_empty() {
                self.broken.insert(group.clone(), reasons::users_cut_off(group, active, &why));
            }
        }
    }

    pub(crate) fn conditions(&self, all: &mut Conditions) {
        for (kind, found) in KINDS.into_iter().zip([&self.not_ready, &self.broken]) {
            found.iter().for_each(|(group, text)| all.add_of_group(kind, group, text.clone()));
        }
    }
}
