//! Replication slots: one for the standby in each direction, and none that fills a disk.

use super::primary::Primary;
use super::session::{Session, failure};
use super::synchronous::STANDBY_NAME;
use super::{Result, Server, files};

/// Lists the slots that the agent may drop, with the WAL that only they keep. On a primary that is the standby's
/// slot. A standby's unused slots were left behind by their consumers.
const DISPENSABLE: &str = "
    SELECT slot_name, active_pid, (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
                            ELSE pg_current_wal_lsn() END - restart_lsn
                       - pg_size_bytes(current_setting('wal_keep_size')))::bigint AS kept
      FROM pg_replication_slots AS slot
     WHERE NOT (active AND pg_is_in_recovery()) AND restart_lsn IS NOT NULL
       AND NOT coalesce((to_jsonb(slot) ->> 'synced')::bool, false)
       AND (pg_is_in_recovery()
            OR slot_name::text IN ('biplane_standby', current_setting('primary_slot_name')))";

/// The WAL that a replication slot may keep even on a full disk, in bytes.
const SPARED_BYTES: u64 = 16 << 20;

const BOUND: &str = "max_slot_wal_keep_size";
const FOR_BOUND: &str = "
    SELECT pg_size_bytes(current_setting('max_wal_size')) AS between_checkpoints,
           EXISTS (SELECT FROM pg_file_settings
                   WHERE name = 'max_slot_wal_keep_size' AND sourcefile NOT LIKE '%/postgresql.auto.conf') AS is_set";
/// The agent writes a tab before the unit, so that it knows its own value, also in a copy of another server's file.
const OWN_UNIT: &str = "\tMB";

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

    /// Lets PostgreSQL keep all slots within half of the room for WAL, unless the administrator has set a bound.
    pub(super) async fn bound_slots(&self, session: &Session) -> Result<()> {
        let (facts, configured) = (session.row(FOR_BOUND).await?, self.configured(BOUND)?);
        let own: Option<u64> =
            configured.as_ref().and_then(|it| it.strip_suffix(OWN_UNIT)?.parse().ok());
        match own {
            Some(_) if facts.is("is_set") => {
                return self.unconfigure(BOUND).and_then(|()| self.reload());
            }
            None if facts.is("is_set") || configured.is_some() => return Ok(()),
            _ => {}
        }
        let wal = self.file("pg_wal");
        let room = files::free_bytes(&wal)? + files::used_bytes(&wal);
        // PostgreSQL applies the bound only at a checkpoint.
        let bytes = (room / 2).saturating_sub(facts.get("between_checkpoints")?).max(room / 4);
        let megabytes = (bytes >> 20).min(i32::MAX.unsigned_abs().into());
        if own.is_none_or(|it| it.abs_diff(megabytes) > it / 8) {
            self.configure(&[(BOUND, &format!("{megabytes}{OWN_UNIT}"))])?;
            self.reload()?;
            tracing::info!(
                "{BOUND} is now {megabytes} MB, so that no replication slot can fill the disk"
            );
        }
        Ok(())
    }

    /// Drops a slot that keeps more WAL than its disk has room left, as it can with an administrator's bound.
    pub(super) async fn drop_oversized_slots(&self, session: &Session) -> Result<()> {
        let free = files::free_bytes(&self.file("pg_wal"))?;
        for slot in session.rows(DISPENSABLE).await? {
            // A standby that is in step keeps little, and a failover from a full disk needs it.
            if slot.get("kept").is_ok_and(|kept: u64| kept > free.max(SPARED_BYTES)) {
                let name = slot.text("slot_name");
                tracing::warn!(slot = name, "dropping a slot before its WAL fills the disk");
                if let Ok(sender) = slot.get::<u32>("active_pid") {
                    session
                        .run(&format!("SELECT pg_terminate_backend({sender}), pg_sleep(0.05)"))
                        .await?;
                }
                drop_slot(session, name, "true").await?;
            }
        }
        Ok(())
    }
}
