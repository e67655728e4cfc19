//! Alarms about backups and restores. Only the leader raises alarms, so each controller sends its
//! report to the others.

use std::collections::BTreeMap;

use biplane_model::{MemberId, Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::alarm::conditions::Conditions;
use crate::controller::peer::PeerMessage;
use crate::controller::upkeep_report::{BackupTrouble, UpkeepReport};
use crate::controller::{Context, Sink, limits};
use crate::ledger::{AlarmKind, TOKENS_RESTORED};

/// The reports of all controllers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Upkeep {
    own: UpkeepReport,
    /// The report of each other controller, and when it arrived.
    others: BTreeMap<MemberId, (Moment, UpkeepReport)>,
}

impl Upkeep {
    /// Stores this controller's report and sends it at once. If that frame is lost, the report is
    /// repeated with the next periodic status message, or the old one expires.
    pub(crate) fn on_own(&mut self, cx: &Context, out: &mut Sink, own: UpkeepReport) {
        self.own = own;
        self.own.old_controllers.truncate(limits::OLD_CONTROLLERS);
        out.view_changed();
        self.send(cx, out);
    }

    pub(crate) fn on_report(&mut self, cx: &Context, from: MemberId, mut report: UpkeepReport) {
        report.old_controllers.truncate(limits::OLD_CONTROLLERS);
        self.others.retain(|_, (at, _)| cx.now.since(*at) <= limits::UPKEEP_REPORT_LIFE);
        self.others.insert(from, (cx.now, report));
    }

    /// Repeats this controller's report, unless it is empty.
    pub(crate) fn report_to_controllers(&self, cx: &Context, out: &mut Sink) {
        if self.own != UpkeepReport::default() {
            self.send(cx, out);
        }
    }

    fn send(&self, cx: &Context, out: &mut Sink) {
        out.broadcast(cx, &PeerMessage::Upkeep(self.own.clone()));
    }

    fn reports(&self, cx: &Context) -> impl Iterator<Item = (MemberId, &UpkeepReport)> {
        let fresh = |at: Moment| cx.now.since(at) <= limits::UPKEEP_REPORT_LIFE;
        let others = self.others.iter().filter(move |(_, (at, _))| fresh(*at));
        others.map(|(id, (_, report))| (*id, report)).chain([(cx.me, &self.own)])
    }

    /// Returns whether a controller from before a restore has recently contacted any controller.
    pub(crate) fn is_old_controller_running(&self, cx: &Context) -> bool {
        self.reports(cx).any(|(_, report)| !report.old_controllers.is_empty())
    }

    /// Returns each reported problem as (alarm kind, subject, text).
    fn troubles(&self, cx: &Context) -> Vec<(AlarmKind, String, Reason)> {
        let mut all = Vec::new();
        for (id, report) in self.reports(cx) {
            let Some(name) = cx.ledger.config().and_then(|config| config.name_of(id)) else {
                continue;
            };
            let backup = report.backup.as_ref().map(|trouble| match trouble {
                BackupTrouble::Failed(why) => reasons::backup_failed(&name, why),
                BackupTrouble::Overdue(ms) => reasons::backup_overdue(&name, ms),
            });
            all.extend(backup.map(|text| (AlarmKind::Backup, name.to_string(), text)));
            for address in &report.old_controllers {
                let text = reasons::old_controller_runs(&name, address);
                all.push((AlarmKind::OldController, address.clone(), text));
            }
        }
        all
    }

    pub(crate) fn conditions(&self, cx: &Context, all: &mut Conditions) {
        for (kind, subject, text) in self.troubles(cx) {
            all.add(kind, &subject, text);
        }
        // The restore raised this alarm. It stays open until an operator acknowledges it.
        let tokens = cx.ledger.alarms_kept().about(AlarmKind::Restore, TOKENS_RESTORED);
        if tokens.is_some_and(|alarm| alarm.acknowledged.is_none()) {
            all.add(AlarmKind::Restore, TOKENS_RESTORED, reasons::tokens_restored());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn peer_report_raises_alarms_until_it_expires() {
        let mut f = Fixture::new(shared());
        let mut upkeep = Upkeep::default();
        let old_controllers = (0..=limits::OLD_CONTROLLERS).map(|it| it.to_string()).collect();
        let backup = Some(BackupTrouble::Overdue(60_000));
        upkeep.on_report(&f.cx, MemberId(2), UpkeepReport { backup, old_controllers });
        for alarms in [1 + limits::OLD_CONTROLLERS, 0] {
            let mut all = Conditions::default();
            upkeep.conditions(&f.cx, &mut all);
            assert_eq!(
                (all.0.len(), upkeep.is_old_controller_running(&f.cx)),
                (alarms, alarms > 0)
            );
            f.pass(limits::UPKEEP_REPORT_LIFE + MS);
        }
    }
}
