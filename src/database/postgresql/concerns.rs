//! The checks that are made with each reading of the state, because a move may depend on them at
//! any moment.

use std::time::Duration;

use biplane_model::{Concern, ConcernKind};
use tokio_postgres::Client;

use super::Result;
use super::session::{self, Session};
use super::synchronous::weak_commit_levels;

pub(crate) const SLOW_REPLAY: &str = "look for long queries on it, for recovery_min_apply_delay, \
    and at its disk";

/// Time for which a segment of WAL may wait for PostgreSQL's archiver before that raises an alarm.
const ARCHIVER_PATIENCE: Duration = Duration::from_secs(60);

const HAS_TWINS: &str = "
    SELECT count(DISTINCT client_addr) > 1 AS has_twins
    FROM pg_stat_replication WHERE application_name = 'biplane_standby'";

/// Checks for a segment that has waited for `patience` while the archiver fails, or for a minute while it hangs.
pub(crate) async fn of_archiver(client: &Client, patience: Duration) -> Result<Option<Concern>> {
    let sql = format!(
        "SELECT min(left(name, 24) COLLATE \"C\") AS segment FROM pg_ls_archive_statusdir(), pg_stat_archiver
         WHERE name LIKE '%.ready' AND current_setting('archive_mode') <> 'off' AND CASE
             WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN modification <= now() - interval '{} s'
             ELSE greatest(modification, last_archived_time) < now() - interval '{} s' END",
        patience.as_secs(), ARCHIVER_PATIENCE.as_secs()
    );
    let rows = session::rows(client, &sql).await?;
    let segment = rows.first().map(|it| it.text("segment")).filter(|it| !it.is_empty());
    Ok(segment.map(|it| {
        Concern::new(
            ConcernKind::Backup,
            format!("archiving fails, from {it} on"),
            "see PostgreSQL's log",
        )
    }))
}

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
    let mut concerns = Vec::from_iter(of_archiver(&session.client, ARCHIVER_PATIENCE).await?);
    if waits {
        let levels = weak_commit_levels(session).await?;
        concerns.extend(levels.iter().map(|it| weak_commits(ConcernKind::Loss, "this server", it)));
    }
    if waits && session.row(HAS_TWINS).await?.is("has_twins") {
        let text = "two hosts stream as biplane_standby, and either can confirm a commit";
        let advice = "change application_name in the primary_conninfo of the standby's copy";
        concerns.push(Concern::new(ConcernKind::Loss, text, advice));
    }
    Ok(concerns)
}
