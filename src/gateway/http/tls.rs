//! Reads the certificates and authorities of an `http` listener.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_model::ServiceName;
use biplane_net::identity::{
    CompanyFiles, ServedChain, SiteCertificates, SiteError, ValidityError, read_sites, webhook_tls,
};
use rustls::ClientConfig;
use rustls::pki_types::UnixTime;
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
    pub(super) clients: Option<SiteCertificates>,
    pub(super) planes: BTreeMap<ServiceName, PlaneTls>,
    /// The certificates that `gateway.toml` asks for.
    listed: Vec<CompanyFiles>,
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
    #[error(
        "the new certificate lacks {0}, which clients use: issue it again with that name. To drop the name, restart the gateway"
    )]
    LostName(String),
    #[error(
        "clients use {0}, for which `acme` has no certificate yet: keep `certificates` beside it until the log says that it has"
    )]
    NotIssued(String),
}

impl Tls {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be used.
    pub fn read(mode: &HttpMode) -> Result<Self, TlsError> {
        let mut digest = digest_io::IoWrapper(Sha256::new_with_prefix(format!(
            "{:?} {}",
            mode.acme_files, mode.http1_only
        )));
        for path in mode.files().chain(mode.acme_files.iter().map(PathBuf::as_path)) {
            // A file that cannot be read is reported below.
            let file = std::fs::File::open(path).map(|file| file.take(limits::TLS_FILE_BYTES));
            let _ = file.and_then(|mut file| std::io::copy(&mut file, &mut digest));
        }
        let by_acme = mode
            .acme_files
            .iter()
            .map(|it| CompanyFiles { certificate: it.clone(), key: it.clone() });
        let listed: Vec<_> = by_acme.clone().chain(mode.certificates.clone()).collect();
        // A certificate that ACME has yet to deliver or to replace must not stop the gateway.
        let issued = by_acme.filter(|it| read_sites(std::slice::from_ref(it)).is_ok());
        let present: Vec<_> = issued.chain(mode.certificates.clone()).collect();
        let mut clients = (!listed.is_empty()).then(|| read_sites(&present)).transpose()?;
        if let Some(clients) = clients.as_mut().filter(|_| mode.http1_only) {
            clients.server.alpn_protocols.retain(|it| it != b"h2");
        }
        let mut planes = BTreeMap::new();
        let mut by_authority = BTreeMap::new();
        for (route, settings) in &mode.upstreams {
            let Some(tls) = &settings.tls else { continue };
            let read = by_authority.entry(&tls.ca).or_insert_with(|| to_planes(tls.ca.as_deref()));
            let read =
                read.clone().map_err(|why| TlsError::Authority { route: route.clone(), why });
            planes.insert(route.clone(), read?);
        }
        Ok(Self { clients, planes, listed, digest: digest.0.finalize().into() })
    }

    fn chains(&self) -> &[ServedChain] {
        self.clients.as_ref().map_or(&[], |it| &it.chains)
    }

    /// Checks that no valid chain of `old` would give way to one that is not valid, and that a renewal
    /// keeps the names in use. An operator who changes the list of certificates may drop a name.
    pub(crate) fn may_replace(&self, old: &Self) -> Result<(), TlsError> {
        if let Some((new, before)) = self.clients.as_ref().zip(old.clients.as_ref())
            && let Some(name) = new.lost_name(before)
        {
            if self.listed == old.listed {
                return Err(TlsError::LostName(name));
            }
            if new.chains.len() < self.listed.len() {
                return Err(TlsError::NotIssued(name));
            }
        }
        let now = UnixTime::now();
        let replacements = ServedChain::replacements(self.chains(), old.chains());
        Ok(replacements.into_iter().try_for_each(|(new, old)| new.may_replace(old, now))?)
    }

    pub(crate) fn warn_of_lost_intermediates(&self, old: &Self) {
        for (new, old) in ServedChain::replacements(self.chains(), old.chains()) {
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
