//! The checks that are made with each reading of the state, because a move may depend on them at
//! any moment.

use biplane_model::{Concern, ConcernKind};

use super::Result;
use super::session::Session;
use super::synchronous::weak_commit_levels;

pub(crate) const SLOW_REPLAY: &str = "look for long queries on it, for recovery_min_apply_delay, \
    and at its disk";

/// The archiver's trouble counts once a segment has waited for a minute.
const OF_PRIMARY: &str = "
    SELECT (SELECT count(DISTINCT client_addr) > 1 FROM pg_stat_replication
             WHERE application_name = 'biplane_standby') AS has_twins,
           CASE WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN
               (SELECT min(left(name, 24) COLLATE \"C\") FROM pg_ls_archive_statusdir()
                 WHERE name LIKE '%.ready' AND modification < now() - interval '1 minute')
           END AS unarchived
      FROM pg_stat_archiver";

pub(crate) fn paused_replay() -> Concern {
    let advice = "run SELECT pg_wal_replay_resume() there. If its log names insufficient \
         settings, raise them instead, and restart it";
    Concern::new(ConcernKind::Error, "replay is paused", advice)
}

pub(super) fn weak_commits(kind: ConcernKind, server: &str, level: &str) -> Concern {
    let text =
        format!("{server} has synchronous_commit = {level} for itself, a user or a database");
    Concern::new(
        kind,
        text,
        "set it to on: otherwise a failover can lose commits that are not counted",
    )
}

/// Checks a primary. `waits` is whether its commits are meant to wait for the standby.
pub(super) async fn of_primary(session: &Session, waits: bool) -> Result<Vec<Concern>> {
    let (row, mut concerns) = (session.row(OF_PRIMARY).await?, Vec::new());
    if waits {
        let levels = weak_commit_levels(session).await?;
        concerns.extend(levels.iter().map(|it| weak_commits(ConcernKind::Loss, "this server", it)));
    }
    if waits && row.is("has_twins") {
        let text = "two hosts stream as biplane_standby, and either can confirm a commit";
        let advice = "change application_name in the primary_conninfo of the standby's copy";
        concerns.push(Concern::new(ConcernKind::Loss, text, advice));
    }
    if !row.text("unarchived").is_empty() {
        let text = format!("archiving fails, from {} on", row.text("unarchived"));
        concerns.push(Concern::new(ConcernKind::Backup, text, "see PostgreSQL's log"));
    }
    Ok(concerns)
}
