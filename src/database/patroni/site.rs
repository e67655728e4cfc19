//! A site with an agent on every member. Each agent's `api` names only its own member, and Patroni names the others.

use std::path::PathBuf;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use biplane_model::{DatabaseRole, DatabaseState, Duty, Url};
use serde::{Deserialize, Serialize};

use super::api::Api;
use super::dynamic::{Dynamic, Mode};
use super::miss::{Miss, within};
use super::server::Server;
use super::state::{LOOK_TIMEOUT, Look, Member};
use super::{POLL, Patroni};
use crate::engine::EngineError;
use crate::postgresql::process::kill_to_standby;

/// Time between two readings of the list of a Patroni site's members.
const DISCOVERY_EVERY: Duration = Duration::from_secs(3);
/// Maximum number of members of a Patroni site.
const MEMBERS_MAX: usize = 16;
/// Time for which a member of Patroni that does not answer still counts as the leader to its own agent.
const LEAD_KEPT: Duration = Duration::from_secs(3);
/// Time without a leader and without Patroni's DCS after which a site counts as unable to recover.
const DCS_PATIENCE: Duration = Duration::from_secs(5);
/// Time within which Patroni cannot have replaced a primary that does not answer. Its least `ttl` is 20 s.
const PRIMARY_KEPT: Duration = Duration::from_secs(10);

/// A member, as Patroni lists it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Listed {
    api_url: String,
    host: String,
    port: u16,
}

/// An agent's knowledge of its site.
#[derive(Debug)]
pub(super) struct Site {
    /// Never empty.
    members: Arc<[Member]>,
    pub(super) duty: Duty,
    /// The member that led in the last reading.
    pub(super) leader: Option<Url>,
    /// Whether the last reading showed a primary, or a standby leader that streams.
    is_replicating: bool,
    discovered_at: Option<Instant>,
    led_at: Option<Instant>,
    /// When the site last had a working leader or was fenced, and when its DCS last answered.
    in_order_at: Instant,
    dcs_at: Instant,
    /// The last time at which no other member than the recorded one could have been the last primary.
    primary_known_at: Option<Instant>,
}

impl Site {
    pub(super) fn new(members: Arc<[Member]>, duty: Duty) -> Self {
        let now = Instant::now();
        Self {
            members,
            duty,
            leader: None,
            is_replicating: false,
            discovered_at: None,
            led_at: None,
            in_order_at: now,
            dcs_at: now,
            primary_known_at: None,
        }
    }

    /// Returns whether no election can have escaped this agent. Without a lone agent, none takes place.
    pub(super) fn knows_last_primary(&self) -> bool {
        self.duty == Duty::Sole
            || self.primary_known_at.is_some_and(|it| it.elapsed() < PRIMARY_KEPT)
    }

    /// Takes a reading without a working leader, and returns why the site cannot recover by itself, if it cannot.
    pub(super) fn see_no_leader(
        &mut self,
        config: Option<&Dynamic>,
        looks: &[Look],
    ) -> Option<&'static str> {
        let now = Instant::now();
        // Only this agent may be unable to query that primary.
        if looks
            .iter()
            .flat_map(|it| &it.patroni)
            .any(|it| it.leads && it.state == "running" && it.is_promoted())
        {
            (self.in_order_at, self.dcs_at) = (now, now);
        }
        let why = match config {
            None => (self.dcs_at.elapsed() > DCS_PATIENCE)
                .then_some("no member of Patroni reaches its DCS"),
            Some(config) => {
                self.dcs_at = now;
                if config.mode() == Mode::Fenced {
                    (self.in_order_at, self.primary_known_at) =
                        (now, self.knows_last_primary().then_some(now));
                }
                (self.in_order_at.elapsed() > config.election_time())
                    .then_some("Patroni has not replaced its leader in time")
            }
        };
        why.filter(|_| self.duty != Duty::Sole)
    }
}

impl Patroni {
    pub(super) fn site(&self) -> MutexGuard<'_, Site> {
        self.site.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn members(&self) -> Arc<[Member]> {
        Arc::clone(&self.site().members)
    }

    /// Returns whether the site has other agents, or may have.
    pub(super) fn is_shared(&self) -> bool {
        self.site().duty != Duty::Sole
    }

    /// Uses a list of the members. An empty one means that the site has never had a second.
    pub(super) fn use_listed(&self, listed: &[Listed]) {
        let member = |it: &Listed| {
            // The API's password must not be sent with less protection than `api` asks for.
            let url =
                Url::parse(&it.api_url).ok().filter(|url| url.tls || !self.own.api.url.tls)?;
            let server = Server::new(&it.host, it.port, &self.settings.login, &self.names);
            Some(Member {
                api: Api::new(&url, &self.settings, &self.names).into(),
                server: server.into(),
            })
        };
        let (members, mut site): (Arc<[Member]>, _) =
            (listed.iter().filter_map(member).collect(), self.site());
        site.duty = match site.duty {
            _ if listed.is_empty() => Duty::Sole,
            Duty::Sole => Duty::Deputy,
            duty => duty,
        };
        if !members.is_empty() {
            site.members = members;
        }
    }

    /// Reads the list of the members, if that is due.
    pub(super) async fn discover(&self) {
        if !self.settings.names_only_own_member()
            || self.site().discovered_at.is_some_and(|it| it.elapsed() < DISCOVERY_EVERY)
        {
            return;
        }
        self.site().discovered_at = Some(Instant::now());
        let Ok(mut listed) = within(LOOK_TIMEOUT, self.own.api.members()).await else { return };
        let known = self.listed.get();
        // Patroni forgets a lost member, which may be the only one with the last writes.
        if listed.is_empty() || !self.site().is_replicating {
            listed.extend(known.iter().flatten().cloned());
        }
        listed.sort();
        listed.dedup();
        listed.truncate(MEMBERS_MAX);
        if listed.len() <= 1 && known.as_ref().is_none_or(Vec::is_empty) {
            // Until this member leads, it may only have started before the others.
            if known.is_none() && !self.own.look().await.leads() {
                return;
            }
            listed.clear();
        }
        if known.as_ref() != Some(&listed) {
            self.use_listed(&listed);
            if let Err(error) = self.listed.set(Some(&listed)) {
                tracing::warn!("{error}");
            }
        }
    }

    /// Derives this agent's duty from one reading.
    pub(super) fn see_own(&self, own: &Look, state: &DatabaseState) {
        self.remember_data_dir(own);
        let (mut site, now) = (self.site(), Instant::now());
        site.is_replicating = state.role == DatabaseRole::Primary || state.streaming;
        if matches!(state.role, DatabaseRole::Primary | DatabaseRole::Standby) {
            (site.in_order_at, site.dcs_at) = (now, now);
            site.primary_known_at = (state.role == DatabaseRole::Primary).then_some(now);
        }
        if own.leads() || own.is_primary() {
            site.led_at = Some(now);
        } else if own.patroni.is_ok() {
            site.led_at = None;
        }
        let is_replica = state.role == DatabaseRole::Primary && own.postgres.is_ok();
        site.duty = match () {
            () if site.duty == Duty::Sole => Duty::Sole,
            () if site.led_at.is_some_and(|it| it.elapsed() < LEAD_KEPT) => Duty::Leader,
            // The leader may be this member itself, if only one of two questions to it was answered.
            () if site.leader.is_some()
                && (is_replica || !matches!(own.patroni, Err(Miss::Silent))) =>
            {
                Duty::Spare
            }
            () => Duty::Deputy,
        };
    }

    fn remember_data_dir(&self, look: &Look) {
        let run = look.postgres.as_ref().ok().and_then(|it| it.run.as_ref());
        if let Some(directory) = run.and_then(|it| it.local_data_dir())
            && let Err(error) = self.data_dir.set(Some(&PathBuf::from(directory)))
        {
            tracing::warn!("{error}");
        }
    }

    /// Stops the writes of this host's server, without the DCS. `pre_promote` then keeps it a standby.
    pub(super) async fn fence_member(&self) -> Result<(), EngineError> {
        let (look, config) =
            tokio::join!(self.own.look(), within(LOOK_TIMEOUT, self.own.api.cached_config()));
        if is_closed(&look, config.ok().map(|it| it.mode())) {
            return Ok(());
        }
        if let Some(directory) = self.data_dir.get() {
            while !kill_to_standby(&directory)? {
                tokio::time::sleep(POLL / 5).await;
            }
            return Ok(());
        }
        self.own.server.halt_primary(LOOK_TIMEOUT).await;
        match self.own.server.read(LOOK_TIMEOUT).await {
            Err(Miss::Refused) => Ok(()),
            _ => Err(EngineError(format!(
                "{} may still accept writes: stop it, and run the agent as root on its host",
                self.own.server
            ))),
        }
    }
}

/// Returns whether a member accepts no write until Patroni runs `pre_promote` again.
fn is_closed(look: &Look, mode: Option<Mode>) -> bool {
    match (&look.patroni, &look.postgres) {
        _ if look.is_primary() => false,
        (_, Ok(reading)) if reading.fenced => true,
        (Err(Miss::Refused), Err(Miss::Refused)) => true,
        (Ok(status), postgres) => {
            let was_promoted = status.is_promoted();
            let is_down = matches!(postgres, Err(Miss::Refused));
            // The promotion of a member with the lock may be under way, and cannot be called off.
            if status.leads {
                mode == Some(Mode::Standby) && !was_promoted
            } else {
                is_down || !was_promoted
            }
        }
        (Err(_), _) => false,
    }
}
