//! Reads the certificates and authorities of an `http` listener.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use biplane_model::ServiceName;
use biplane_net::identity::{ServedChain, SiteError, ValidityError, read_sites, webhook_tls};
use rustls::pki_types::UnixTime;
use rustls::{ClientConfig, ServerConfig};
use sha2::{Digest as _, Sha256};

use super::settings::HttpMode;
use crate::limits;

/// The TLS client configurations for a route's planes.
#[derive(Clone, Debug)]
pub(super) struct PlaneTls {
    pub(super) http1: Arc<ClientConfig>,
    pub(super) http2: Arc<ClientConfig>,
}

/// The TLS configurations read from a listener's files. Two values are equal if the files had the
/// same content.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    pub(super) clients: Option<Arc<ServerConfig>>,
    pub(super) planes: BTreeMap<ServiceName, PlaneTls>,
    chains: Vec<ServedChain>,
    digest: [u8; 32],
}

impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

/// The reason why the TLS files of a listener cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("{0}; correct its `certificates`")]
    Certificates(#[from] SiteError),
    #[error("{why}; correct `ca` in [upstreams.{route}]")]
    Authority { route: ServiceName, why: String },
    /// A chain is not valid at present, and would replace one that is.
    #[error(transparent)]
    Validity(#[from] ValidityError),
}

impl Tls {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be used.
    pub fn read(mode: &HttpMode) -> Result<Self, TlsError> {
        let mut digest = Sha256::new();
        for path in mode.files() {
            // A file that cannot be read is reported below.
            let file = std::fs::File::open(path).map(|file| file.take(limits::TLS_FILE_BYTES));
            let _ = file.and_then(|mut file| std::io::copy(&mut file, &mut digest));
        }
        let clients = (!mode.certificates.is_empty()).then(|| read_sites(&mode.certificates));
        let (clients, chains) = clients.transpose()?.unzip();
        let chains = chains.unwrap_or_default();
        let mut planes = BTreeMap::new();
        let mut by_authority = BTreeMap::new();
        for (route, settings) in &mode.upstreams {
            let Some(tls) = &settings.tls else { continue };
            let read = by_authority.entry(&tls.ca).or_insert_with(|| to_planes(tls.ca.as_deref()));
            let read =
                read.clone().map_err(|why| TlsError::Authority { route: route.clone(), why });
            planes.insert(route.clone(), read?);
        }
        Ok(Self { clients, planes, chains, digest: digest.finalize().into() })
    }

    /// Checks that no valid chain of `old` would give way to one that is not valid.
    pub(crate) fn may_replace(&self, old: &Self) -> Result<(), TlsError> {
        let now = UnixTime::now();
        let replacements = ServedChain::replacements(&self.chains, &old.chains);
        Ok(replacements.into_iter().try_for_each(|(new, old)| new.may_replace(old, now))?)
    }

    pub(crate) fn warn_of_lost_intermediates(&self, old: &Self) {
        for (new, old) in ServedChain::replacements(&self.chains, &old.chains) {
            new.warn_of_lost_intermediate(old);
        }
    }
}

fn to_planes(ca: Option<&Path>) -> Result<PlaneTls, String> {
    let http1 = webhook_tls(ca).map_err(|error| error.without_advice())?;
    let http1 = http1.ok_or("this host has no bundle of trusted authorities")?;
    let mut http2 = ClientConfig::clone(&http1);
    http2.alpn_protocols = vec![b"h2".to_vec()];
    Ok(PlaneTls { http1, http2: Arc::new(http2) })
}
