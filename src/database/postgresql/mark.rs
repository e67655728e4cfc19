//! Writes a drill's test rows, in the table `biplane.drill_marks`.

use std::collections::BTreeSet;

use biplane_model::Epoch;

use super::session::failure;
use super::{Result, Server};

/// Maximum number of test rows of earlier drills that PostgreSQL keeps.
pub(crate) const OLD_MARKS: i64 = 1_000;

/// The commit does not wait for the standby: whether the row arrives is what the drill tests.
pub(crate) const BEGIN: &str = "
    BEGIN;
    SET LOCAL synchronous_commit = local;
    SET LOCAL lock_timeout = '5s';
    CREATE SCHEMA IF NOT EXISTS biplane;
    CREATE TABLE IF NOT EXISTS biplane.drill_marks (
        drill text,
        epoch text,
        written timestamptz NOT NULL DEFAULT now(),
        PRIMARY KEY (drill, epoch)
    )";

pub(crate) const INSERT: &str =
    "INSERT INTO biplane.drill_marks VALUES ($1, $2) ON CONFLICT DO NOTHING";

pub(crate) const PRUNE: &str = "
    DELETE FROM biplane.drill_marks WHERE (drill, epoch) IN (
        SELECT drill, epoch FROM biplane.drill_marks WHERE drill <> $1
         ORDER BY written DESC OFFSET $2)";

pub(crate) const SELECT: &str = "SELECT epoch FROM biplane.drill_marks WHERE drill = $1";

impl Server {
    pub(super) async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>> {
        let session = self.connect_local().await?;
        let client = &session.client;
        session.run(BEGIN).await?;
        client.execute(INSERT, &[&drill, &epoch.to_string()]).await.map_err(failure)?;
        client.execute(PRUNE, &[&drill, &OLD_MARKS]).await.map_err(failure)?;
        let rows = client.query(SELECT, &[&drill]).await.map_err(failure)?;
        session.run("COMMIT").await?;
        Ok(rows.iter().filter_map(|row| row.try_get::<_, &str>(0).ok()?.parse().ok()).collect())
    }
}
