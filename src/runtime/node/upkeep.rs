//! Runs a controller's backups and saves the plane comparison's baselines. Reports backup problems
//! to the kernel, and also any controllers from before a restore that still try to connect.

use std::sync::Arc;

use biplane_io::telemetry::names::{RULESET as IN_FORCE, RULESET_KNOWN};
use biplane_kernel::controller::UpkeepReport;
use biplane_kernel::ledger::RULESET;
use tokio_util::task::AbortOnDropHandle;

use crate::limits::UPKEEP_EVERY;
use crate::node::backups::Backups;
use crate::node::parts::NodeParts;
use crate::node::shell::Shell;
use crate::node::{learned, raise_backup};

/// Starts the tasks. They end when the handles are dropped.
pub(crate) fn start(parts: &NodeParts, shell: &Shell) -> Vec<AbortOnDropHandle<()>> {
    let cluster = parts.cluster.name.as_str();
    let controller = parts.member.name.as_str();
    let backups = parts.backup.clone().map(|it| Arc::new(Backups::new(it, cluster, controller)));
    let schedule = backups.clone().map(|backups| tokio::spawn(backups.run(shell.backend())));
    let before_raise =
        tokio::spawn(raise_backup::back_up_before_upgrade(parts.data_dir.clone(), shell.view()));
    let compared = tokio::spawn(learned::save_periodically(parts.data_dir.clone(), shell.view()));
    let inbox = shell.inbox();
    let views = shell.view();
    let lineages = shell.transport().lineages();
    let reporter = tokio::spawn(async move {
        metrics::gauge!(RULESET_KNOWN).set(RULESET);
        let mut last_report = UpkeepReport::default();
        loop {
            tokio::time::sleep(UPKEEP_EVERY).await;
            if let Some(view) = views.borrow().as_ref() {
                metrics::gauge!(IN_FORCE).set(view.ledger.ruleset());
            }
            let backup = backups.as_ref().and_then(|backups| backups.trouble());
            let report = UpkeepReport { backup, old_controllers: lineages.old_controllers() };
            if report != last_report {
                inbox.upkeep(report.clone());
                last_report = report;
            }
        }
    });
    schedule
        .into_iter()
        .chain([before_raise, compared, reporter])
        .map(AbortOnDropHandle::new)
        .collect()
}
