//! The checks that are made with each reading of the state, because a move may depend on them at
//! any moment.

use biplane_model::{Concern, ConcernKind};

use super::session::{Failure, Session};
use super::snapshot::Channel;

pub(super) const SLOW_APPLIER: &str = "look for locks and long transactions in SHOW PROCESSLIST";

/// The columns of `SHOW REPLICA STATUS` that list filters.
const FILTERS: [&str; 8] = [
    "Replicate_Do_DB",
    "Replicate_Ignore_DB",
    "Replicate_Do_Table",
    "Replicate_Ignore_Table",
    "Replicate_Wild_Do_Table",
    "Replicate_Wild_Ignore_Table",
    "Replicate_Ignore_Server_Ids",
    "Replicate_Rewrite_DB",
];

/// The first version with `SHOW BINARY LOG STATUS`.
const LOG_STATUS_SINCE: (u16, u16, u16) = (8, 2, 0);

/// Checks whether a server, which is called `name`, leaves writes out of its binary log.
pub(super) async fn binlog_filter(
    session: &mut Session,
    name: &str,
    kind: ConcernKind,
) -> Result<Option<Concern>, Failure> {
    let is_new = session.version() >= LOG_STATUS_SINCE;
    let status =
        session.row(if is_new { "SHOW BINARY LOG STATUS" } else { "SHOW MASTER STATUS" }).await?;
    let filter =
        ["Binlog_Do_DB", "Binlog_Ignore_DB"].into_iter().find(|it| !status.text(it).is_empty());
    Ok(filter.map(|filter| {
        let option = filter.to_lowercase();
        let text = format!(
            "{name} has the filter {option} = {}, so other writes never reach its replica",
            status.text(filter)
        );
        Concern::new(kind, text, "remove it from the option file, restart, and rebuild the replica")
    }))
}

/// Checks the channel of a replica, which is called `name`.
pub(super) fn of_channel(name: &str, channel: &Channel) -> Vec<Concern> {
    let filter = FILTERS.iter().find(|filter| !channel.status.text(filter).is_empty());
    let filtered = filter.map(|filter| {
        let text = format!("{name} leaves out some writes, because of {filter}");
        Concern::new(ConcernKind::Loss, text, "remove its replication filters, and rebuild it")
    });
    let delayed = (channel.status.number("SQL_Delay") > 0).then(|| {
        let text = format!("{name} is a delayed replica, so a promotion would wait");
        let advice = "there, run STOP REPLICA SQL_THREAD; CHANGE REPLICATION SOURCE TO \
             SOURCE_DELAY = 0; START REPLICA";
        Concern::new(ConcernKind::Error, text, advice)
    });
    filtered.into_iter().chain(delayed).collect()
}
