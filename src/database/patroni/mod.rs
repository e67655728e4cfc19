//! The Patroni engine. Each site has its own Patroni cluster, and this engine decides only whether
//! that is the primary cluster or a standby cluster. Patroni does all the rest.
//!
//! - `api`, `server`, `miss`: clients for a member's REST API and its PostgreSQL.
//! - `dynamic`, `dcs`: the site's role in Patroni's dynamic configuration.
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
mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use biplane_model::{Address, DatabaseState, Epoch, Url};
use biplane_net::names::Names;

use self::api::Api;
use self::record::{LastPrimary, Record, Rejoin};
use self::server::Server;
pub use self::settings::{ApiUrlError, PatroniSettings, parse_api_url};
use self::state::Member;
use crate::engine::{Engine, EngineContext, EngineError, Finding, Scope, Topology};
use crate::replay::ReplayWatch;

/// The time between two looks at a site that is changing.
const POLL: Duration = Duration::from_millis(100);
/// The time for a drill's test row.
const MARK_TIMEOUT: Duration = Duration::from_secs(10);

const NO_SYNCHRONOUS: &str = "max_loss = \"none\" does not work with Patroni, which manages \
    synchronous_standby_names for the members of its own cluster";

#[derive(Debug)]
pub(crate) struct Patroni {
    settings: PatroniSettings,
    context: EngineContext,
    names: Names,
    /// Never empty.
    members: Vec<Member>,
    /// Set from the site's promotion until it is a standby again.
    last_primary: Record<LastPrimary>,
    rejoin: Record<Rejoin>,
    replay: Mutex<ReplayWatch>,
}

impl Patroni {
    pub(crate) fn new(settings: PatroniSettings, context: EngineContext) -> Self {
        let names = Names::of_system();
        let member = |url: &Url| Member {
            api: Api::new(url, &settings, &names),
            server: Server::new(&url.host, settings.port, &settings.login, &names),
        };
        Self {
            members: settings.api.iter().map(member).collect(),
            last_primary: Record::new(context.directory.join("last-primary.json")),
            rejoin: Record::new(context.directory.join("rejoin.json")),
            replay: Mutex::default(),
            names,
            settings,
            context,
        }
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
        self.fence_site().await
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.checkpoint().await;
        self.fence_site().await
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
