//! Replication slots: one for the standby in each direction, and none that fills a disk.

use super::primary::Primary;
use super::session::{Session, failure};
use super::synchronous::STANDBY_NAME;
use super::{Result, Server, files};

/// Lists the unused slots that the agent may drop, with the WAL that only they keep. On a primary
/// that is the standby's slot. A standby's slots were left behind by their consumers.
const UNUSED: &str = "
    SELECT slot_name, (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
                            ELSE pg_current_wal_lsn() END - restart_lsn
                       - pg_size_bytes(current_setting('wal_keep_size')))::bigint AS kept
      FROM pg_replication_slots AS slot
     WHERE NOT active AND restart_lsn IS NOT NULL
       AND NOT coalesce((to_jsonb(slot) ->> 'synced')::bool, false)
       AND (pg_is_in_recovery()
            OR slot_name::text IN ('biplane_standby', current_setting('primary_slot_name')))";

/// Lists the logical slots that PostgreSQL 17 and later copy to a standby.
const FOR_FAILOVER: &str = "
    SELECT slot_name FROM pg_replication_slots AS slot
     WHERE (to_jsonb(slot) ->> 'failover')::bool";

/// Drops the slot `name` if it is unused, and meets `condition`.
async fn drop_slot(session: &Session, name: &str, condition: &str) -> Result<()> {
    let sql = format!(
        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots AS slot
          WHERE slot_name::text = $1 AND NOT active AND {condition}"
    );
    session.client.execute(&sql, &[&name]).await.map(drop).map_err(failure)
}

/// Makes sure that a primary has a usable slot `name`.
pub(super) async fn provide(primary: &Session, name: &str) -> Result<()> {
    drop_slot(primary, name, "slot_type = 'physical' AND wal_status = 'lost'").await?;
    let sql = "SELECT pg_create_physical_replication_slot($1::text::name, true)
        WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name::text = $1::text)";
    primary.client.execute(sql, &[&name]).await.map(drop).map_err(failure)
}

impl Server {
    /// Keeps the WAL since a promotion for the old primary, under the name that this server used.
    pub(super) async fn reserve_former_slot(&self, session: &Session) -> Result<()> {
        let name = session.setting("primary_slot_name").await?;
        if name.is_empty() { Ok(()) } else { provide(session, &name).await }
    }

    /// Gives a standby its slot on the primary, and returns whether it needs a reload to use it.
    pub(super) async fn configure_slot(
        &self,
        session: &Session,
        primary: &Primary,
    ) -> Result<bool> {
        let own = session.setting("primary_slot_name").await?;
        // An administrator's name stays, because `synchronized_standby_slots` may list it.
        let names = [own.as_str(), primary.former_slot.as_str(), STANDBY_NAME];
        let mut wanted = names.into_iter().find(|it| !it.is_empty()).unwrap_or_default();
        if let Err(error) = provide(&primary.session, wanted).await {
            // A primary that is shutting down has not refused the slot. A new setting would restart the
            // WAL receiver, which would then miss the primary's last WAL.
            primary.session.run("SELECT").await?;
            tracing::warn!(%error, "the standby streams without a slot");
            wanted = "";
        }
        if wanted != own {
            self.configure(&[("primary_slot_name", wanted)])?;
        }
        Ok(wanted != own)
    }

    /// Makes a standby use its slot, and drops those that it kept for the other server.
    pub(super) async fn arrange_slots(&self, session: &Session, primary: &Primary) -> Result<()> {
        if self.configure_slot(session, primary).await? {
            self.reload()?;
        }
        for name in [primary.former_slot.as_str(), STANDBY_NAME] {
            drop_slot(session, name, "slot_type = 'physical'").await?;
        }
        // PostgreSQL synchronizes no slot while the standby has its own of that name.
        let is_original = "NOT coalesce((to_jsonb(slot) ->> 'synced')::bool, true)";
        for slot in primary.session.rows(FOR_FAILOVER).await? {
            drop_slot(session, slot.text("slot_name"), is_original).await?;
        }
        Ok(())
    }

    /// Drops an unused slot that keeps more WAL than its disk has room left.
    pub(super) async fn bound_slots(&self, session: &Session) -> Result<()> {
        let wal = self.file("pg_wal");
        let disk = rustix::fs::statvfs(&wal).map_err(std::io::Error::from);
        let disk = disk.map_err(files::cannot("read", &wal))?;
        for slot in session.rows(UNUSED).await? {
            if slot.get("kept").is_ok_and(|kept: u64| kept > disk.f_bavail * disk.f_frsize) {
                let name = slot.text("slot_name");
                tracing::warn!(
                    slot = name,
                    "dropping an unused slot before its WAL fills the disk"
                );
                drop_slot(session, name, "true").await?;
            }
        }
        Ok(())
    }
}
