//! What a gateway is made of.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use biplane_config as config;
use biplane_edge::agent::KeptError;
use biplane_edge::api::PartyKind;
use biplane_edge::api::client::ApiClient;
use biplane_edge::identity::{IdentityError, Trust, trusting_client_tls};
use biplane_edge::kernel_gate::{GateError, GateSettings};
use biplane_edge::telemetry::Metrics;
use biplane_gateway::{GatewayError, GatewaySettings, StoredRoutes, TakeoverFault};
use biplane_kernel::domain::{Address, HostName, Incarnation};

use super::holder_client::credential;

/// What a gateway is made of: its settings, with every file read.
#[derive(Clone)]
pub struct GatewayParts {
    /// Its own settings. Its incarnation is set when it runs.
    pub settings: GatewaySettings,
    /// The controllers' API addresses.
    pub controllers: Vec<Address>,
    /// Trusts the cluster's CA. `None` speaks plain HTTP: in tests only.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// The authorities of `tls`.
    pub trust: Trust,
    /// Lets it in.
    pub token: String,
    /// What to do when it does not.
    pub credential: String,
    /// What passes through this host under a lease alone.
    pub kernel_gate: Option<GateSettings>,
    /// The host that a fencing device knows; called like the gateway where there is none.
    pub host: Option<HostName>,
    /// Where it keeps its last routes, and which processes of it ran.
    pub data_dir: Option<PathBuf>,
    /// The certificate of the cluster's authority.
    pub authority: String,
    /// Connections have so long to end when it is stopped.
    pub stop_timeout: Duration,
    /// And so long when another process has taken over.
    pub drain_timeout: Duration,
    /// The process's metrics, if it has any.
    pub metrics: Option<Metrics>,
}

impl fmt::Debug for GatewayParts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GatewayParts")
            .field("settings", &self.settings)
            .field("controllers", &self.controllers)
            .finish_non_exhaustive()
    }
}

impl GatewayParts {
    /// Reads the authority's certificate and the token.
    pub fn read(
        settings: &config::GatewaySettings,
        metrics: Option<Metrics>,
    ) -> Result<Self, GatewayStartError> {
        let carried = GatewaySettings {
            listeners: settings.listen.clone(),
            admin: Some(settings.admin),
            connect_timeout: settings.connect_timeout,
            connections: settings.connections,
            ..GatewaySettings::new(settings.name.clone(), Incarnation::default())
        };
        let text = |path: &Path| {
            let file = path.display().to_string();
            std::fs::read_to_string(path)
                .map_err(|error| IdentityError::File { file, why: error.to_string() })
        };
        let (token, authority) = (text(&settings.token)?, text(&settings.ca)?);
        let trust = Trust::parse(&settings.ca, authority.as_bytes())?;
        Ok(Self {
            settings: carried,
            controllers: settings.controllers.clone(),
            tls: Some(trusting_client_tls(&trust)?),
            trust,
            authority,
            token: token.trim_start_matches('\u{feff}').trim().to_owned(),
            credential: credential(&settings.token, "gateway.toml", settings.name.as_str()),
            kernel_gate: settings.kernel_gate.clone(),
            host: settings.host.clone(),
            data_dir: settings.data_dir.clone(),
            stop_timeout: settings.stop_timeout,
            drain_timeout: settings.drain_timeout,
            metrics,
        })
    }

    /// A client of the controllers, let in by these.
    pub(super) fn client(&self) -> ApiClient {
        let Self { controllers, tls, trust, token, credential, .. } = self.clone();
        ApiClient::new(controllers, tls, token)
            .with_credential(credential)
            .trusting(trust)
            .acting_as(PartyKind::Gateway, self.settings.name.as_str())
    }

    /// The file with its last routes, where it has a directory.
    pub(super) fn stored(&self) -> Option<StoredRoutes> {
        let dir = self.data_dir.as_ref()?;
        Some(StoredRoutes::new(dir, self.authority.as_bytes()))
    }
}

/// Why a gateway does not start.
#[derive(Debug, thiserror::Error)]
pub enum GatewayStartError {
    /// The authority's certificate, or the token.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// Its ports.
    #[error(transparent)]
    Gateway(#[from] GatewayError),
    /// The kernel gate.
    #[error(transparent)]
    Gate(#[from] GateError),
    /// Its directory.
    #[error("cannot use `data_dir`: {0}")]
    Kept(#[from] KeptError),
    /// The system.
    #[error("cannot catch signals: {0}")]
    Signals(#[from] std::io::Error),
    /// Another process of it runs, and goes on.
    #[error("cannot take over: {0}")]
    Takeover(#[from] TakeoverFault),
    /// What a new process needs to reach the one that runs.
    #[error(
        "--takeover needs `data_dir` in gateway.toml: the new process finds the running one there"
    )]
    NoDirectory,
}
