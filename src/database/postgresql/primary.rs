//! Asks the other plane's server about its history.

use std::num::NonZeroU64;
use std::time::Duration;

use biplane_model::Address;
use tokio::time::timeout;

use super::session::{Session, failure};
use super::synchronous::is_foreign;
use super::timeline::{Lineage, Lsn, history_file_name};
use super::wal::Segment;
use super::{Result, Server};
use crate::engine::EngineError;

/// Time in which the other plane's PostgreSQL must describe itself.
const ANSWER_TIME: Duration = Duration::from_secs(8);

const DESCRIBE: &str = "
    SELECT pg_current_wal_flush_lsn() AS position,
           pg_walfile_name(pg_current_wal_flush_lsn()) AS segment,
           (SELECT system_identifier FROM pg_control_system()) AS system,
           (SELECT bytes_per_wal_segment FROM pg_control_init()) AS segment_size,
           (SELECT name FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'
             ORDER BY substr(name, 9) COLLATE \"C\" LIMIT 1) AS oldest,
           current_setting('server_version_num')::int / 10000 AS major,
           current_setting('primary_slot_name') AS former_slot,
           current_setting('synchronous_standby_names') AS waits_for";

/// The other plane's server, while it is a primary.
#[derive(Debug)]
pub(super) struct Primary {
    pub(super) session: Session,
    pub(super) address: Address,
    pub(super) major: u32,
    pub(super) lineage: Lineage,
    /// The history file of its timeline. Empty for the first timeline.
    pub(super) history: String,
    pub(super) position: Lsn,
    pub(super) segment_size: NonZeroU64,
    /// The start of the oldest WAL that it can still send.
    pub(super) oldest: Lsn,
    /// The replication slot that it used as a standby, or empty.
    pub(super) former_slot: String,
    /// Whether an administrator has set its `synchronous_standby_names`.
    pub(super) waits_for_another_name: bool,
}

impl Server {
    /// Describes the server at `address`. It fails unless that server is a primary.
    pub(super) async fn primary_at(&self, address: &Address) -> Result<Primary> {
        let silent = |_| EngineError(format!("the server at {address} did not answer in time"));
        timeout(ANSWER_TIME, self.describe(address)).await.map_err(silent)?
    }

    async fn describe(&self, address: &Address) -> Result<Primary> {
        let session = self.connect_to(address).await?;
        if session.is_in_recovery().await? {
            return Err(EngineError(format!("the server at {address} is not a primary yet")));
        }
        let row = session.row(DESCRIBE).await?;
        let size: NonZeroU64 = row.get("segment_size")?;
        let segment = |column| {
            Segment::parse(row.text(column), size)
                .ok_or_else(|| EngineError(format!("the server at {address} names no WAL file")))
        };
        let timeline = segment("segment")?.timeline;
        let path = format!("pg_wal/{}", history_file_name(timeline));
        let sql = "SELECT coalesce(pg_read_binary_file($1, 0, 1048576, true), '')";
        let history = session.client.query_one(sql, &[&path]).await;
        let history: Vec<u8> = history.and_then(|row| row.try_get(0)).map_err(failure)?;
        let history = String::from_utf8_lossy(&history).into_owned();
        Ok(Primary {
            address: address.clone(),
            major: row.get("major")?,
            lineage: Lineage::parse(row.get::<i64>("system")?.cast_unsigned(), timeline, &history)?,
            history,
            position: row.get("position")?,
            segment_size: size,
            oldest: Lsn(segment("oldest")?.number * size.get()),
            former_slot: row.text("former_slot").to_owned(),
            waits_for_another_name: is_foreign(row.text("waits_for")),
            session,
        })
    }
}
