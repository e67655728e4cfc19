//! Loads the settings and credentials that a gateway needs to start.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use biplane_api::client::ApiClient;
use biplane_files::{TEXT_BYTES, read_text};
use biplane_gateway::{GatewayError, GatewaySettings, StoredRoutes, TakeoverFault};
use biplane_io::agent::AgentStoreError;
use biplane_io::packet_filter::{GateError, GateSettings};
use biplane_io::telemetry::Metrics;
use biplane_kernel::rotation::PartyKind;
use biplane_model::{Address, HostName, Incarnation};
use biplane_net::identity::{IdentityError, Trust, trusting_client_tls};

use crate::config;
use crate::holder_client::credential;

/// A gateway's settings, with the contents of all files that they name.
#[derive(Clone)]
pub struct GatewayParts {
    /// The proxy's settings. The incarnation is set at startup.
    pub settings: GatewaySettings,
    /// The site at which the gateway runs, if its file names it.
    pub site: Option<biplane_model::SiteName>,
    /// The addresses that NAT translates to this host.
    pub public_addresses: Vec<std::net::IpAddr>,
    /// The controllers' API addresses.
    pub controllers: Vec<Address>,
    /// TLS settings that trust the cluster's CA. `None` means plain HTTP, for tests only.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// The CA certificates behind `tls`.
    pub trust: Trust,
    /// The API token.
    pub token: String,
    /// Advice for the operator in case the token is refused.
    pub credential: String,
    /// The packet-filter fence, which lets traffic through this host only under a lease.
    pub kernel_gate: Option<GateSettings>,
    /// The host name that fencing devices use. Defaults to the gateway's name.
    pub host: Option<HostName>,
    /// The directory for the last routes and the record of earlier runs.
    pub data_dir: Option<PathBuf>,
    /// The contents of the CA file.
    pub authority: String,
    /// Time that open connections get to finish at shutdown.
    pub stop_timeout: Duration,
    /// Time that open connections get to finish after another process has taken over.
    pub drain_timeout: Duration,
    /// The process's metrics, if it has any.
    pub metrics: Option<Metrics>,
    pub(crate) acme: Option<config::AcmeSettings>,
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
    /// Reads the CA certificate and the token. The token may be empty: a gateway serves its stored
    /// routes until the file is filled.
    pub fn read(
        settings: &config::GatewaySettings,
        metrics: Option<Metrics>,
    ) -> Result<Self, GatewayStartError> {
        let carried = GatewaySettings {
            listeners: settings.listen.clone(),
            challenges: super::acme_challenges(settings)?,
            limits: settings.limits.clone(),
            admin: Some(settings.admin),
            connect_timeout: settings.connect_timeout,
            connections: settings.connections,
            drain_timeout: settings.drain_timeout,
            access_log: settings.access_log.clone(),
            threads: std::thread::available_parallelism()
                .map_or(1, usize::from)
                .min(biplane_gateway::limits::THREADS),
            ..GatewaySettings::new(settings.name.clone(), Incarnation::default())
        };
        let unreadable = |path: &Path, error: std::io::Error| IdentityError::File {
            file: path.display().to_string(),
            why: error.to_string(),
        };
        let token = read_text(&settings.token, TEXT_BYTES);
        let token = token.map_err(|error| unreadable(&settings.token, error))?.trim().to_owned();
        // The stored routes hold a digest of these bytes, so a byte order mark must stay.
        let authority = std::fs::read_to_string(&settings.ca);
        let authority = authority.map_err(|error| unreadable(&settings.ca, error))?;
        let trust = Trust::parse(&settings.ca, authority.as_bytes())?;
        Ok(Self {
            settings: carried,
            site: settings.site.clone(),
            public_addresses: settings.public_addresses.clone(),
            controllers: settings.controllers.clone(),
            tls: Some(trusting_client_tls(&trust)?),
            trust,
            authority,
            token,
            credential: credential(&settings.token, "gateway.toml", settings.name.as_str()),
            kernel_gate: settings.kernel_gate.clone(),
            host: settings.host.clone(),
            data_dir: settings.data_dir.clone(),
            stop_timeout: settings.stop_timeout,
            drain_timeout: settings.drain_timeout,
            metrics,
            acme: settings.acme.clone(),
        })
    }

    /// Returns an API client with these credentials.
    pub(crate) fn client(&self) -> ApiClient {
        let Self { controllers, tls, trust, token, credential, .. } = self.clone();
        ApiClient::new(controllers, tls, token)
            .with_credential(credential)
            .trusting(trust)
            .acting_as(PartyKind::Gateway, self.settings.name.as_str())
    }

    /// Returns the file of stored routes, if there is a data directory.
    pub(crate) fn stored(&self) -> Option<StoredRoutes> {
        let dir = self.data_dir.as_ref()?;
        Some(StoredRoutes::new(dir, self.authority.as_bytes()))
    }
}

/// An error that prevents a gateway from starting.
#[derive(Debug, thiserror::Error)]
pub enum GatewayStartError {
    /// The CA certificate or the token cannot be read.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    AccountKey(#[from] biplane_net::acme::AccountKeyError),
    /// The proxy cannot start, for example because a port is taken.
    #[error(transparent)]
    Gateway(#[from] GatewayError),
    /// The packet-filter fence cannot be set up.
    #[error(transparent)]
    Gate(#[from] GateError),
    /// The data directory cannot be used.
    #[error("cannot use `data_dir`: {0}")]
    Kept(#[from] AgentStoreError),
    /// Signal handlers cannot be installed.
    #[error("cannot catch signals: {0}")]
    Signals(#[from] std::io::Error),
    /// The takeover failed, and the old process keeps running.
    #[error("cannot take over: {0}")]
    Takeover(#[from] TakeoverFault),
    /// A takeover needs a data directory to find the running process.
    #[error(
        "--takeover needs `data_dir` in gateway.toml: the new process finds the running one there"
    )]
    NoDirectory,
    /// A takeover needs a token. The old process keeps running.
    #[error(
        "cannot take over: the file that `token` in gateway.toml names is empty; put the gateway's token there"
    )]
    NoToken,
}
