//! Replaces the server's data by a copy of the primary's, with MySQL's clone plugin.

use biplane_model::Address;
use tokio::time::sleep;

use super::follow::{quote_path, require_primary};
use super::record::Phase;
use super::session::{Cause, Failure, Session, host_of, quote};
use super::{Mysql, POLL, kept, promote};
use crate::engine::EngineError;

/// The error with which a finished copy ends if no supervisor restarts the server.
const NOT_RESTARTED: Cause = Cause::Server(3707);

impl Mysql {
    /// Records that the server's data is given up. Returns what identifies its last copy.
    pub(super) async fn begin_clone(
        &self,
        session: &mut Session,
        donor: &Address,
    ) -> Result<String, EngineError> {
        let mut remote = Session::remote(&self.settings.login, donor).await?;
        if !has_plugin(session).await? || !has_plugin(&mut remote).await? {
            let text = "the server needs a fresh copy of the primary: \
                 run INSTALL PLUGIN clone SONAME 'mysql_clone.so' on both servers";
            return Err(EngineError(text.to_owned()));
        }
        let previous = last_copy(session).await?.unwrap_or_default();
        self.record.update(|it| it.phase = Phase::Cloning { previous: previous.clone() })?;
        Ok(previous)
    }

    /// Copies the primary unless that is done, and replicates from it.
    pub(super) async fn finish_clone(
        &self,
        mut session: Session,
        donor: &Address,
        previous: &str,
    ) -> Result<(), EngineError> {
        let is_new = |copy: Option<String>| copy.is_some_and(|copy| copy != previous);
        let primary = require_primary(self.read_other(donor).await?, donor)?;
        if !is_new(last_copy(&mut session).await?) {
            self.copy(&mut session, donor).await?;
            // The copy takes effect at a restart, and the server is on its way down.
            while session.run("DO 0").await.is_ok() {
                sleep(POLL * 5).await;
            }
            session = self.start_step().await?;
            if !is_new(last_copy(&mut session).await?) {
                let advice = "see performance_schema.clone_status and MySQL's log";
                return Err(EngineError(format!("the copy of {donor} is incomplete: {advice}")));
            }
        }
        session.run("SET GLOBAL super_read_only = ON").await?;
        kept::discard(&mut session).await;
        self.note_clone()?;
        self.note_filter_of(donor).await?;
        self.remember_source(&primary)?;
        self.attach(&mut session, donor).await?;
        self.record.update(|record| record.phase = Phase::Settled)?;
        self.wait_for_stream(&mut session).await
    }

    async fn copy(&self, session: &mut Session, donor: &Address) -> Result<(), EngineError> {
        promote::detach(session).await?;
        let login = &self.settings.login;
        let mut remote = Session::remote(login, donor).await?;
        end_earlier_copy(&mut remote).await?;
        let password = login.read_password()?.unwrap_or_default();
        let mut settings =
            format!("SET GLOBAL clone_valid_donor_list = {}", quote(&donor.to_string()));
        if let Some(tls) = &login.tls {
            settings += &format!(", GLOBAL clone_ssl_ca = {}", quote_path(&tls.ca));
            if let Some((cert, key)) = &tls.client {
                settings += &format!(", GLOBAL clone_ssl_cert = {}", quote_path(cert));
                settings += &format!(", GLOBAL clone_ssl_key = {}", quote_path(key));
            }
        }
        session.run(&settings).await?;
        let statement = format!(
            "CLONE INSTANCE FROM {}@{}:{} IDENTIFIED BY {}{}",
            quote(&login.user),
            quote(&host_of(donor)),
            donor.port(),
            quote(&password),
            if login.tls.is_some() { " REQUIRE SSL" } else { "" }
        );
        // CLONE is refused under `super_read_only`. `read_only` still keeps applications out.
        session.run("SET GLOBAL read_only = ON, GLOBAL super_read_only = OFF").await?;
        kept::keep(session, &mut remote).await;
        match session.run_secret(&statement, &password).await {
            Err(failure) if ![NOT_RESTARTED, Cause::Lost].contains(&failure.cause) => {
                session.run("SET GLOBAL super_read_only = ON").await.ok();
                Err(EngineError(format!("cannot clone {donor}: {}", failure.text)))
            }
            _ => Ok(()),
        }
    }
}

/// Ends the donor's side of an interrupted copy. A donor serves one copy at a time, and waits
/// minutes for its recipient to return.
async fn end_earlier_copy(donor: &mut Session) -> Result<(), Failure> {
    let query = "SELECT ID AS id FROM information_schema.PROCESSLIST \
         WHERE COMMAND = 'clone' AND USER = SUBSTRING_INDEX(USER(), '@', 1)";
    for copy in donor.rows(query).await? {
        donor.kill(copy.number("id")).await?;
        let is_there = format!(
            "SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = {}",
            copy.number("id")
        );
        while !donor.rows(&is_there).await?.is_empty() {
            sleep(POLL).await;
        }
    }
    Ok(())
}

async fn has_plugin(session: &mut Session) -> Result<bool, Failure> {
    Ok(!session.rows("SHOW GLOBAL VARIABLES LIKE 'clone_valid_donor_list'").await?.is_empty())
}

/// Returns the time at which the last copy began, if the server has restarted with it.
async fn last_copy(session: &mut Session) -> Result<Option<String>, Failure> {
    let query = "SELECT UNIX_TIMESTAMP(s.BEGIN_TIME) AS began \
         FROM performance_schema.clone_status s, performance_schema.clone_progress p \
         WHERE s.STATE = 'Completed' AND p.STAGE = 'RECOVERY' AND p.STATE = 'Completed'";
    Ok(session.rows(query).await?.first().map(|row| row.text("began").to_owned()))
}

/// Describes how far a copy has come.
pub(super) async fn progress(session: &mut Session) -> String {
    let query = "SELECT SUM(DATA) DIV 1000000 AS done, SUM(ESTIMATE) DIV 1000000 AS total \
         FROM performance_schema.clone_progress";
    let row = session.row(query).await.unwrap_or_default();
    format!("cloning the primary: {} of {} MB", row.number("done"), row.number("total"))
}
