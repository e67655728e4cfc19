//! The test rows of drills, in the table `biplane.drills`.

use std::collections::BTreeSet;

use biplane_model::Epoch;

use super::session::{Cause, Failure, Session, quote};
use crate::engine::EngineError;

/// The number of days for which the rows of other drills are kept.
const KEPT_DAYS: u32 = 30;
/// The errors for a missing schema and a missing table.
const NO_TABLE: [Cause; 2] = [Cause::Server(1049), Cause::Server(1146)];

const CREATE_TABLE: &str = "CREATE TABLE IF NOT EXISTS biplane.drills (\
     drill VARBINARY(512) NOT NULL, epoch VARBINARY(32) NOT NULL, \
     written TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP, PRIMARY KEY (drill, epoch)) ENGINE = InnoDB";

pub(super) async fn write(
    session: &mut Session,
    drill: &str,
    epoch: Epoch,
) -> Result<BTreeSet<Epoch>, EngineError> {
    if session.row("SELECT @@read_only AS read_only").await?.is_on("read_only") {
        return Err(EngineError("cannot write a test row: the server is read-only".to_owned()));
    }
    // While commits hang, repeated attempts must not use up the server's connections.
    session.run("SET innodb_lock_wait_timeout = 2, lock_wait_timeout = 2").await?;
    let drill = quote(drill);
    let mut epochs = match read(session, &drill).await {
        Err(failure) if NO_TABLE.contains(&failure.cause) => {
            session.run("CREATE DATABASE IF NOT EXISTS biplane").await?;
            session.run(CREATE_TABLE).await?;
            BTreeSet::new()
        }
        epochs => epochs?,
    };
    if epochs.insert(epoch) {
        let delete = format!(
            "DELETE FROM biplane.drills \
             WHERE drill <> {drill} AND written < NOW() - INTERVAL {KEPT_DAYS} DAY"
        );
        session.run(&delete).await?;
        let insert =
            format!("INSERT INTO biplane.drills (drill, epoch) VALUES ({drill}, '{epoch}')");
        session.run(&insert).await?;
    }
    Ok(epochs)
}

async fn read(session: &mut Session, quoted: &str) -> Result<BTreeSet<Epoch>, Failure> {
    let query = format!("SELECT epoch FROM biplane.drills WHERE drill = {quoted}");
    Ok(session
        .rows(&query)
        .await?
        .iter()
        .filter_map(|row| row.text("epoch").parse().ok())
        .collect())
}
