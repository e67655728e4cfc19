//! Starts Patroni, and promotes the site.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::dynamic::{Dynamic, Mode};
use super::miss::{self, Miss, within};
use super::record::Stage;
use super::server::Server;
use super::state::{LOOK_TIMEOUT, Look};
use super::{POLL, Patroni};
use crate::engine::{EngineError, Topology};
use crate::tool;

/// The time in which Patroni's API must answer after `start`.
const START_TIMEOUT: Duration = Duration::from_secs(30);

impl Patroni {
    /// Starts Patroni on this host, if it does not run and `start` is set.
    pub(super) async fn start(&self) -> Result<(), EngineError> {
        let (local, [program, arguments @ ..]) = (&self.own, &*self.settings.start) else {
            return Ok(());
        };
        let status = || within(LOOK_TIMEOUT, local.api.status());
        if !matches!(status().await, Err(Miss::Refused)) {
            return Ok(());
        }
        tool::output(tool::command(program).args(arguments)).await?;
        let began = Instant::now();
        while let Err(miss) = status().await {
            if began.elapsed() > START_TIMEOUT {
                return Err(EngineError(format!("{} {miss} after `start`", local.api)));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Refuses to promote the standby of this agent's own plane. The controllers admit several agents on a plane, so
    /// a wrong `plane` would give both sites the lease.
    async fn check_plane(&self, config: &Dynamic, topology: &Topology) -> Result<(), EngineError> {
        let (host, port) = super::host_and_port(&topology.own);
        let endpoint = Server::new(&host, port, &self.settings.login, &self.names);
        let has_other_primary = endpoint.read(LOOK_TIMEOUT).await.is_ok_and(|it| it.is_primary);
        // A site that was just fenced may still have a primary of its own, so only a standby is certain.
        if config.mode() == Mode::Standby && (config.follows(&host, port) || has_other_primary) {
            self.is_misplaced.store(true, Ordering::SeqCst);
        }
        if has_other_primary || self.is_misplaced.load(Ordering::SeqCst) {
            return Err(EngineError(format!(
                "the primary of {} is not in this site: correct `plane` in agent.toml, and restart the agent",
                self.context.plane
            )));
        }
        Ok(())
    }

    pub(super) async fn promote(&self, topology: &Topology) -> Result<(), EngineError> {
        if self.rejoin.get().is_some_and(|it| it.stage == Stage::Discarding) {
            let text = "the site is being rewound or copied, so its data is incomplete";
            return Err(EngineError(text.to_owned()));
        }
        self.start().await?;
        match self.config().await {
            Ok((config, _)) if config.mode() == Mode::Primary => {}
            Ok((config, _)) if config.is_on("pause") => {
                let text = "Patroni is paused and promotes nothing; run `patronictl resume`";
                return Err(EngineError(text.to_owned()));
            }
            Ok((config, api)) => {
                self.check_plane(&config, topology).await?;
                let (host, port) = super::host_and_port(&topology.other);
                for change in config.end_rewind().into_iter().chain(config.promote(&host, port)) {
                    api.patch(&change).await.map_err(miss::of(&api))?;
                }
            }
            // A failed activation is followed by a fence, which a working primary does not deserve.
            Err(_) if self.look_at_all().await.iter().any(Look::is_primary) => {}
            Err(error) => return Err(error),
        }
        self.rejoin.set(None)?;
        loop {
            let (looks, ()) = tokio::join!(self.look_at_all(), self.wake_all(LOOK_TIMEOUT));
            if let Some(primary) = looks.iter().find(|look| look.is_primary()) {
                self.remember_primary(primary);
                return Ok(());
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
