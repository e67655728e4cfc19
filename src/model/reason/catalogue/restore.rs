//! Reasons about backups and restores.

use super::entry::{Entry, build, catalogue};

catalogue! {
    backup_failed(name, why) = "controller {name} cannot write its scheduled backup: {why}";
    backup_overdue(name, ms) =
        "controller {name} has made no scheduled backup for more than {ms:span}: check its log and its backup directory";
    closed_by_restore(group, plane) =
        "{group} is stopped since the restore. When all old controllers are off for good, confirm it with `biplane switch \
         {group} --certify-fenced {plane}`; a second person must approve";
    cluster_restored(generation, index, by, reason) =
        "{by} restored the cluster from log entry {index}, as generation {generation}[: {reason}]";
    ended_by_restore() = "the cluster was restored";
    frozen_by_restore() = "the cluster was restored: check the routes, then thaw";
    old_controller_runs(name, address) =
        "a controller from before the restore runs at {address}, and {name} rejects it. Stop it and remove its data \
         directory: it may answer DNS with old routes";
    reopened_after_restore() = "the restore stopped it";
    restore_certified(by, reason) =
        "{by} confirms that all controllers from before the restore are off, and that the service has stopped[: {reason}]";
    tokens_restored() =
        "the cluster was restored: tokens and certificates that were revoked after the backup are valid again. Check \
         `biplane token list`, revoke them again, then acknowledge this alarm";
}
