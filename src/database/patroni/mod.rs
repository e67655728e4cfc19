//! The Patroni engine. Each site has its own Patroni cluster, and this engine decides only whether
//! that is the primary cluster or a standby cluster. Patroni does all the rest.
//!
//! - `api`, `server`, `miss`: clients for a member's REST API and its PostgreSQL.
//! - `dynamic`, `dcs`: the site's role in Patroni's dynamic configuration.
//! - `site`: the members, and this agent's duty among their agents.
//! - `state`, `fence`, `activate`, `follow`, `preflight`: the engine's steps.
//! - `progress`, `salvage`, `record`: finding, saving and remembering a fork.

mod activate;
mod api;
mod dcs;
mod dynamic;
mod fence;
mod follow;
mod miss;
mod preflight;
mod progress;
mod record;
mod salvage;
mod server;
mod settings;
mod site;
mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use async_trait::async_trait;
use biplane_model::{Address, Concern, DatabaseState, Duty, Epoch, LocalFacts, Url};
use biplane_net::names::Names;

use self::api::Api;
use self::record::{LastPrimary, Record, Rejoin};
use self::server::Server;
pub use self::settings::{ApiUrlError, PatroniSettings, parse_api_url};
use self::site::{Listed, Site};
use self::state::Member;
use crate::engine::{Engine, EngineContext, EngineError, Finding, Scope, Topology};
use crate::postgresql::left_behind::LeftBehind;
use crate::postgresql::{concerns, directories_of};
use crate::replay::ReplayWatch;

/// The time between two looks at a site that is changing.
const POLL: Duration = Duration::from_millis(100);
/// The time for a drill's test row.
const MARK_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that an agent spends on the fence of its Patroni site, before it stops only its own member.
const SITE_FENCE_TIME: Duration = Duration::from_millis(1_500);

const NO_SYNCHRONOUS: &str = "max_loss = \"none\" does not work with Patroni, which manages \
    synchronous_standby_names for the members of its own cluster";

#[derive(Debug)]
pub(crate) struct Patroni {
    settings: PatroniSettings,
    context: EngineContext,
    names: Names,
    /// The member on this host.
    own: Member,
    site: Mutex<Site>,
    listed: Record<Vec<Listed>>,
    /// The data directory of `own`, once it was seen on this host.
    data_dir: Record<PathBuf>,
    /// Whether this site was seen to be the standby of the plane that agent.toml names.
    is_misplaced: AtomicBool,
    /// Set from the site's promotion until it is a standby again.
    last_primary: Record<LastPrimary>,
    rejoin: Record<Rejoin>,
    replay: Mutex<ReplayWatch>,
}

impl Patroni {
    pub(crate) fn new(settings: PatroniSettings, context: EngineContext) -> Self {
        let names = Names::of_system();
        let member = |url: &Url| Member {
            api: Api::new(url, &settings, &names).into(),
            server: Server::new(&url.host, settings.port, &settings.login, &names).into(),
        };
        // Until the members are known, another one may be the primary.
        let duty = if settings.names_only_own_member() { Duty::Deputy } else { Duty::Sole };
        let engine = Self {
            own: member(&settings.api[0]),
            site: Mutex::new(Site::new(settings.api.iter().map(member).collect(), duty)),
            listed: Record::new(context.directory.join("members.json")),
            data_dir: Record::new(context.directory.join("data-dir.json")),
            is_misplaced: AtomicBool::new(false),
            last_primary: Record::new(context.directory.join("last-primary.json")),
            rejoin: Record::new(context.directory.join("rejoin.json")),
            replay: Mutex::default(),
            names,
            settings,
            context,
        };
        if let Some(listed) = engine.listed.get().filter(|_| duty != Duty::Sole) {
            engine.use_listed(&listed);
        }
        engine
    }
}

fn host_and_port(address: &Address) -> (String, u16) {
    let endpoint = address.endpoint();
    (endpoint.host, endpoint.port)
}

#[async_trait]
impl Engine for Patroni {
    async fn state(&self) -> DatabaseState {
        self.site_state().await
    }

    async fn fence(&self) -> Result<(), EngineError> {
        if !self.is_shared() {
            return self.fence_site().await;
        }
        // A fenced site goes on sending its WAL. But each agent answers only for its own member.
        match tokio::time::timeout(SITE_FENCE_TIME, self.fence_site()).await {
            Ok(Ok(())) => Ok(()),
            _ => self.fence_member().await,
        }
    }

    async fn fence_own(&self) -> Result<(), EngineError> {
        // The guard reads no state, so only the record tells it what the agent has found.
        let is_sole = !self.settings.names_only_own_member()
            || self.listed.get().is_some_and(|it| it.is_empty());
        if is_sole { self.fence_site().await } else { self.fence_member().await }
    }

    fn local_facts(&self) -> LocalFacts {
        LocalFacts { duty: self.site().duty, ..LocalFacts::default() }
    }

    fn directories(&self) -> Vec<PathBuf> {
        self.data_dir.get().map(|it| directories_of(&it)).unwrap_or_default()
    }

    async fn archive_failure(&self) -> Option<Concern> {
        let looks = self.look_at_all().await;
        let primary =
            looks.iter().find(|look| look.is_primary())?.member.server.connect().await.ok()?;
        concerns::of_archiver(&primary, Duration::ZERO).await.ok()?
    }

    async fn left_behind(&self) -> Vec<Finding> {
        let looks = self.look_at_all().await;
        let Some(primary) = looks.iter().find(|look| look.is_primary()) else { return Vec::new() };
        let found = async {
            let client = primary.member.server.connect().await;
            let client = client.map_err(|miss| EngineError(format!("the primary {miss}")))?;
            LeftBehind::find(&client, &self.settings.disposable).await
        };
        found.await.map_or_else(LeftBehind::unknown, LeftBehind::findings)
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.checkpoint().await;
        self.fence().await
    }

    async fn activate(&self, topology: &Topology) -> Result<(), EngineError> {
        self.promote(topology).await
    }

    async fn follow(&self, topology: &Topology, discard: Option<&str>) -> Result<(), EngineError> {
        self.follow_other(topology, discard).await
    }

    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError> {
        if on { Err(EngineError(format!("{NO_SYNCHRONOUS}; set it to a time"))) } else { Ok(()) }
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError> {
        let looks = self.look_at_all().await;
        let Some(primary) = looks.iter().find(|look| look.is_primary()) else {
            return Err(EngineError("no member of this site is a primary".to_owned()));
        };
        let server = &primary.member.server;
        miss::within(MARK_TIMEOUT, server.mark(drill, epoch)).await.map_err(miss::of(server))
    }

    async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        self.check(topology, Scope::Both).await
    }

    async fn review(&self, topology: &Topology) -> Vec<Finding> {
        self.check(topology, Scope::Own).await
    }
}
