//! Makes the site a standby cluster of the other one.

use std::time::{Duration, Instant};

use biplane_model::{Duty, Fork};

use super::dynamic::{Dynamic, Mode};
use super::progress::{Progress, Stretch};
use super::record::{Rejoin, Stage};
use super::server::Server;
use super::state::{LOOK_TIMEOUT, Look, furthest, problem};
use super::{POLL, Patroni, host_and_port, miss, salvage};
use crate::engine::{EngineError, Topology};

/// The time for a reading of the other site.
const OTHER_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for which a comparison waits for members that are still starting.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for which a running member may fail to stream during a rejoin.
const STREAM_TIMEOUT: Duration = Duration::from_secs(20);
/// The time for Patroni to end one run of its loop, after which it applies new settings.
const SETTLE: Duration = Duration::from_secs(1);

impl Patroni {
    pub(super) async fn follow_other(
        &self,
        topology: &Topology,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        let (host, port) = host_and_port(&topology.other);
        let other = Server::new(&host, port, &self.settings.login, &self.names);
        if self.site().duty == Duty::Deputy && self.look_at_all().await.iter().any(Look::is_primary)
        {
            return Err(EngineError(
                "a member of this site is the primary, and its own agent stops it".to_owned(),
            ));
        }
        // Patroni must not start while its DCS says "primary".
        self.fence_site().await?;
        self.start().await?;
        let (config, _) = self.config().await?;
        let stage = self.rejoin.get().map(|it| it.stage);
        if stage == Some(Stage::Discarding) {
            return self.discard(&other, &host, port).await;
        }
        let is_standby = config.mode() == Mode::Standby && stage != Some(Stage::Forked);
        let looks = if is_standby { self.look_at_all().await } else { self.await_members().await };
        if self.is_shared() && !self.is_in_charge(&config, &looks).await {
            return Err(EngineError(
                "the agent of another member makes the site follow".to_owned(),
            ));
        }
        // The primary is read last, so that a standby cannot seem to be ahead of it.
        let found = match (furthest(&looks), primary_of(&other).await) {
            (Some((look, own)), Ok(primary)) => Some((look, own, self.extra_wal(own, &primary)?)),
            _ if is_standby => None,
            (_, Err(error)) => return Err(error),
            (None, _) => return Err(EngineError(problem(&looks).unwrap_or_default())),
        };
        let Some((look, own, extra)) = found.filter(|(.., extra)| !is_standby || !extra.is_empty())
        else {
            // Patroni's own setting may name several hosts, and is kept while it works.
            if !config.follows(&host, port) && !looks.iter().any(|it| it.leads() && it.streams()) {
                primary_of(&other).await?;
                self.change(|config| Some(config.follow(&host, port))).await?;
            }
            if config.end_rewind().is_some()
                && looks.iter().all(|it| it.patroni.is_err() || it.streams())
            {
                // The agent that began the rejoin may have been lost.
                self.change(Dynamic::end_rewind).await?;
            }
            return self.last_primary.set(None);
        };
        let complete = is_standby || self.has_all_writes(&looks);
        let id = salvage::fork_id(own, &extra, complete);
        let fork = match self.rejoin.get() {
            Some(known) if known.fork.id == id => known.fork,
            _ => self.salvage(id, &look.member.server, own, &extra, complete).await?,
        };
        if fork.transactions != Some(0) && discard != Some(&fork.id) {
            let error = refusal(&fork);
            self.rejoin.set(Some(&Rejoin { fork, end: own.name(), stage: Stage::Forked }))?;
            return Err(error);
        }
        if extra.is_empty() && complete {
            self.change(|config| Some(config.follow(&host, port))).await?;
            self.wake_all(LOOK_TIMEOUT).await;
            self.last_primary.set(None)?;
            return self.rejoin.set(Some(&Rejoin { fork, end: own.name(), stage: Stage::Done }));
        }
        self.rejoin.set(Some(&Rejoin { fork, end: own.name(), stage: Stage::Discarding }))?;
        self.discard(&other, &host, port).await
    }

    /// Returns whether this agent is the one that compares a site with several agents: that of the leader, or else of
    /// the member with the most WAL, unless a rejoin is under way.
    async fn is_in_charge(&self, config: &Dynamic, looks: &[Look]) -> bool {
        let own = self.own.look().await;
        let run = |look: &Look| look.postgres.as_ref().ok()?.run.clone();
        let is_furthest = furthest(looks).is_some_and(|(look, _)| run(look) == run(&own));
        own.leads()
            || (is_furthest && config.end_rewind().is_none() && !looks.iter().any(Look::leads))
    }

    /// Waits until the members that answer have every write, or some are taken to be lost.
    async fn await_members(&self) -> Vec<Look> {
        let began = Instant::now();
        loop {
            let looks = self.look_at_all().await;
            if self.has_all_writes(&looks) || began.elapsed() > MEMBERS_TIMEOUT {
                return looks;
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Returns the WAL of this site that the primary lacks.
    fn extra_wal(&self, own: &Progress, primary: &Progress) -> Result<Vec<Stretch>, EngineError> {
        // Two sites that were promoted at the same position give their timelines the same name.
        let wrote = self.last_primary.get().is_some_and(|it| it.history == own.history());
        if wrote && own.lineage == primary.lineage {
            return Ok(own.since(own.lineage.current.begin.0));
        }
        own.beyond(primary).ok_or_else(|| {
            let text = "the other site has another database (system identifier); check `endpoints`";
            EngineError(text.to_owned())
        })
    }

    /// Lets Patroni rewind or copy each member, and waits until the leader streams.
    async fn discard(&self, other: &Server, host: &str, port: u16) -> Result<(), EngineError> {
        primary_of(other).await?;
        // Until its first checkpoint, a new primary shows `pg_rewind` its old timeline.
        other.execute(STREAM_TIMEOUT, "CHECKPOINT").await.map_err(miss::of(other))?;
        // Patroni looks for a fork only when its upstream changes, so the site first follows none.
        self.change(|config| Some(config.fence())).await?;
        self.change(Dynamic::allow_rewind).await?;
        for _ in 0..2 {
            self.wake_all(LOOK_TIMEOUT).await;
            tokio::time::sleep(SETTLE).await;
        }
        self.change(|config| Some(config.follow(host, port))).await?;
        if !self.await_streaming(other, true).await? {
            return Err(EngineError(
                "Patroni has not rewound the site; read its log. For a fresh copy, stop \
                 Patroni on all its members, empty their data directories, and start it again"
                    .to_owned(),
            ));
        }
        if !self.await_streaming(other, false).await? {
            let primary = primary_of(other).await?;
            for look in self.look_at_all().await.iter().filter(|it| is_stuck(it, &primary)) {
                if let Err(miss) = look.member.api.reinitialize().await {
                    tracing::warn!("{} {miss}; run `patronictl reinit` for it", look.member.api);
                }
            }
        }
        self.change(Dynamic::end_rewind).await?;
        self.last_primary.set(None)?;
        self.rejoin.set(self.rejoin.get().map(|it| Rejoin { stage: Stage::Done, ..it }).as_ref())
    }

    /// Waits until the leader streams, or else until each running replica does. Returns false after
    /// `STREAM_TIMEOUT`. The time that the leader spends on a rewind or a copy does not count.
    async fn await_streaming(&self, other: &Server, leader: bool) -> Result<bool, EngineError> {
        let end = self.rejoin.get().map(|it| it.end);
        let mut since = Instant::now();
        while since.elapsed() < STREAM_TIMEOUT {
            let (looks, ()) = tokio::join!(self.look_at_all(), self.wake_all(LOOK_TIMEOUT));
            let primary = primary_of(other).await?;
            let follows = |look: &Look| {
                look.replayed().is_some_and(|it| Some(it.name()) != end)
                    && !is_stuck(look, &primary)
            };
            if leader && looks.iter().any(|it| it.is_standby_leader() && follows(it))
                || !leader && looks.iter().all(|it| it.patroni.is_err() || follows(it))
            {
                return Ok(true);
            }
            let busy = |look: &Look| look.patroni.is_ok() && look.postgres.is_err();
            if leader && looks.iter().any(busy) && !looks.iter().any(Look::is_standby_leader) {
                since = Instant::now();
            }
            tokio::time::sleep(POLL * 5).await;
        }
        Ok(false)
    }
}

/// Returns whether a member runs, but does not stream on the primary's timeline.
fn is_stuck(look: &Look, primary: &Progress) -> bool {
    look.progress().is_some_and(|own| !look.streams() || own.lineage != primary.lineage)
}

async fn primary_of(other: &Server) -> Result<Progress, EngineError> {
    let reading = other.read(OTHER_TIMEOUT).await.map_err(miss::of(other))?;
    let waiting = || EngineError(format!("{other} is not a primary yet"));
    reading.progress.filter(|_| reading.is_primary).ok_or_else(waiting)
}

fn refusal(fork: &Fork) -> EngineError {
    let count = fork.transactions.map_or_else(|| "an unknown number of".into(), |n| n.to_string());
    EngineError(format!(
        "this site has {count} transactions that the primary lacks; `biplane database rejoin` \
         discards them"
    ))
}
