//! The certificates of a gateway's `http` listener. The name that a client asks for (SNI) selects
//! one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use biplane_model::WallTime;
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use webpki::EndEntityCert;

use super::chain::chain_ends;
use super::company::CompanyFiles;
use super::pem::{certificates, key};
use super::tls::provider;
use super::{IdentityError, ServedChain};

#[derive(Debug, Default)]
struct ByName {
    /// The certificates by each of their names, in lower case. A wildcard keeps its `*`.
    named: BTreeMap<String, Arc<CertifiedKey>>,
    /// The default certificate, for all other names.
    first: Option<Arc<CertifiedKey>>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let named = hello.server_name().and_then(|name| {
            let name = name.trim_end_matches('.').to_ascii_lowercase();
            let wildcard = || self.named.get(&format!("*.{}", name.split_once('.')?.1));
            self.named.get(&name).or_else(wildcard)
        });
        named.or(self.first.as_ref()).cloned()
    }
}

/// The reason why the certificates of a listener cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SiteError {
    #[error("{} (it must be in PEM)", .0.without_advice())]
    CertificateUnreadable(IdentityError),
    #[error("{} (it must be in PEM, without a passphrase)", .0.without_advice())]
    KeyUnreadable(IdentityError),
    #[error("{} is not the key of the first certificate in {}", key.display(), certificate.display())]
    WrongKey { key: PathBuf, certificate: PathBuf },
    #[error("{} is not a valid certificate of X.509 version 3 ({why})", certificate.display())]
    InvalidCertificate { certificate: PathBuf, why: rustls::CertificateError },
    #[error("{} is not a key for RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519", key.display())]
    UnsupportedKey { key: PathBuf },
    #[error(transparent)]
    Tls(#[from] rustls::Error),
}

/// Builds TLS settings for HTTP/2 and HTTP/1.1 with these certificates. If two have the same name,
/// the earlier one is used.
///
/// # Errors
/// Fails if a file cannot be read, or a key does not match its certificate.
pub fn sites_tls(sites: &[CompanyFiles]) -> Result<Arc<ServerConfig>, SiteError> {
    read_sites(sites).map(|(server, _)| server)
}

/// Like [`sites_tls`], and also returns the chains that the settings present.
///
/// # Errors
/// Fails if a file cannot be read, or a key does not match its certificate.
pub fn read_sites(
    sites: &[CompanyFiles],
) -> Result<(Arc<ServerConfig>, Vec<ServedChain>), SiteError> {
    let provider = provider();
    let mut chains = Vec::new();
    let mut by_name = ByName::default();
    for files in sites {
        let chain = certificates(&files.certificate).map_err(SiteError::CertificateUnreadable)?;
        let own_key = key(&files.key).map_err(SiteError::KeyUnreadable)?;
        let certified = CertifiedKey::from_der(chain, own_key, &provider).map_err(|error| {
            let CompanyFiles { certificate, key } = files.clone();
            match error {
                rustls::Error::InconsistentKeys(_) => SiteError::WrongKey { key, certificate },
                rustls::Error::InvalidCertificate(why) => {
                    SiteError::InvalidCertificate { certificate, why }
                }
                _ => SiteError::UnsupportedKey { key },
            }
        })?;
        chains.push(ServedChain { file: files.certificate.clone(), chain: certified.cert.clone() });
        let certified = Arc::new(certified);
        for name in dns_names(&certified.cert) {
            by_name.named.entry(name).or_insert_with(|| Arc::clone(&certified));
        }
        by_name.first.get_or_insert_with(|| Arc::clone(&certified));
    }
    let mut server = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(by_name));
    server.ticketer = rustls::crypto::ring::Ticketer::new()?;
    server.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok((Arc::new(server), chains))
}

/// Returns when the certificate in these files or one of its intermediates expires, if they can be
/// read.
pub fn site_ends(files: &CompanyFiles) -> Option<WallTime> {
    chain_ends(&certificates(&files.certificate).ok()?)
}

/// Returns the certificates that no client would get, because earlier ones have all of their names.
pub fn unused_sites(sites: &[CompanyFiles]) -> Vec<&CompanyFiles> {
    let mut taken = BTreeSet::new();
    let mut unused = Vec::new();
    for (position, files) in sites.iter().enumerate() {
        let Ok(chain) = certificates(&files.certificate) else { continue };
        let before = taken.len();
        taken.extend(dns_names(&chain));
        // The first certificate also serves all other names.
        if position > 0 && taken.len() == before {
            unused.push(files);
        }
    }
    unused
}

/// Returns the DNS names of a chain's first certificate, in lower case.
pub(super) fn dns_names(chain: &[CertificateDer<'_>]) -> Vec<String> {
    let leaf = chain.first().and_then(|leaf| EndEntityCert::try_from(leaf).ok());
    leaf.iter().flat_map(|leaf| leaf.valid_dns_names()).map(str::to_ascii_lowercase).collect()
}
