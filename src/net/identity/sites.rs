//! The certificates of a gateway's `http` listener. The name that a client asks for (SNI) selects
//! one. A name may have one for each kind of key, such as ECDSA and RSA.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};

use rustls::pki_types::CertificateDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ServerConfig, SupportedCipherSuite};
use webpki::EndEntityCert;

use super::company::CompanyFiles;
use super::pem::{certificates, key};
use super::tls::provider;
use super::{IdentityError, ServedChain};

/// The most names that a listener remembers as being in use.
const NAMES_IN_USE: usize = 1024;

#[derive(Debug, Default)]
struct ByName {
    /// The certificates by each of their names, in lower case. A wildcard keeps its `*`.
    named: BTreeMap<String, Vec<Arc<CertifiedKey>>>,
    /// The certificates for all other names: the first one, and those with the same names.
    default: Vec<Arc<CertifiedKey>>,
    suites: Vec<SupportedCipherSuite>,
    /// The names for which clients have asked, and have got a certificate that has the name.
    in_use: RwLock<BTreeSet<String>>,
}

impl ByName {
    fn having(&self, name: &str) -> impl Iterator<Item = &Arc<CertifiedKey>> + Clone {
        let wildcard =
            name.split_once('.').and_then(|(_, rest)| self.named.get(&format!("*.{rest}")));
        self.named.get(name).into_iter().chain(wildcard).flatten()
    }

    fn note_use(&self, name: &str) {
        if self.in_use.read().is_ok_and(|all| all.len() < NAMES_IN_USE && !all.contains(name)) {
            self.in_use.write().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned());
        }
    }

    /// Returns whether the client can verify a key. Below TLS 1.3, its cipher suites decide too.
    fn suits(&self, hello: &ClientHello<'_>, certified: &CertifiedKey) -> bool {
        let mut offered =
            self.suites.iter().filter(|it| hello.cipher_suites().contains(&it.suite()));
        certified.key.choose_scheme(hello.signature_schemes()).is_some()
            && offered.any(|it| it.usable_for_signature_algorithm(certified.key.algorithm()))
    }
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name =
            hello.server_name().unwrap_or_default().trim_end_matches('.').to_ascii_lowercase();
        let named = self.having(&name);
        let default = if named.clone().next().is_some() {
            self.note_use(&name);
            &[]
        } else {
            &self.default[..]
        };
        let candidates = || named.clone().chain(default);
        candidates().find(|it| self.suits(&hello, it)).or_else(|| candidates().next()).cloned()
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
/// a client gets the earlier one that it can use.
///
/// # Errors
/// Fails if a file cannot be read, or a key does not match its certificate.
pub fn sites_tls(sites: &[CompanyFiles]) -> Result<Arc<ServerConfig>, SiteError> {
    read_sites(sites).map(|it| Arc::new(it.server))
}

/// The certificates of a listener.
#[derive(Clone, Debug)]
pub struct SiteCertificates {
    pub server: ServerConfig,
    pub chains: Vec<ServedChain>,
    by_name: Arc<ByName>,
}

impl SiteCertificates {
    /// Returns a name for which clients have used `old`, and which these certificates lack.
    pub fn lost_name(&self, old: &Self) -> Option<String> {
        let in_use = old.by_name.in_use.read().unwrap_or_else(PoisonError::into_inner);
        in_use.iter().find(|name| self.by_name.having(name).next().is_none()).cloned()
    }
}

/// Like [`sites_tls`], and also returns the chains that the settings present.
///
/// # Errors
/// Fails if a file cannot be read, or a key does not match its certificate.
pub fn read_sites(sites: &[CompanyFiles]) -> Result<SiteCertificates, SiteError> {
    let provider = provider();
    let mut chains = Vec::new();
    let mut by_name = ByName { suites: provider.cipher_suites.clone(), ..ByName::default() };
    let mut taken = Taken::default();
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
        let names = taken.claim(&certified.cert);
        let is_twin = |first: &Arc<CertifiedKey>| {
            !names.is_empty() && names == dns_names(&first.cert).into_iter().collect()
        };
        if by_name.default.first().is_none_or(is_twin) {
            by_name.default.push(Arc::clone(&certified));
        }
        for name in names {
            by_name.named.entry(name).or_default().push(Arc::clone(&certified));
        }
    }
    let by_name = Arc::new(by_name);
    let mut server = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(by_name.clone());
    server.ticketer = rustls::crypto::ring::Ticketer::new()?;
    server.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(SiteCertificates { server, chains, by_name })
}

/// Returns the certificates that no client would get, because earlier ones with the same kind of
/// key have all of their names.
pub fn unused_sites(sites: &[CompanyFiles]) -> Vec<&CompanyFiles> {
    let mut taken = Taken::default();
    let mut unused = Vec::new();
    for (position, files) in sites.iter().enumerate() {
        let Ok(chain) = certificates(&files.certificate) else { continue };
        // The first certificate also serves all other names.
        if taken.claim(&chain).is_empty() && position > 0 {
            unused.push(files);
        }
    }
    unused
}

/// The names that earlier certificates of a list serve, for each kind of key.
#[derive(Default)]
pub(super) struct Taken(BTreeMap<Vec<u8>, BTreeSet<String>>);

impl Taken {
    /// Returns the names that the next certificate of the list serves.
    pub(super) fn claim(&mut self, chain: &[CertificateDer<'_>]) -> BTreeSet<String> {
        let taken = self.0.entry(key_kind(chain).unwrap_or_default()).or_default();
        dns_names(chain).into_iter().filter(|name| taken.insert(name.clone())).collect()
    }
}

/// Returns the algorithm identifier of the first certificate's key, in DER. It is the first element
/// of the sequence that describes the key (RFC 5280, section 4.1), and shorter than 128 bytes.
fn key_kind(chain: &[CertificateDer<'_>]) -> Option<Vec<u8>> {
    let info = EndEntityCert::try_from(chain.first()?).ok()?.subject_public_key_info();
    let length_bytes = info.get(1)?.checked_sub(0x80).unwrap_or(0);
    let identifier = info.get(2 + usize::from(length_bytes)..)?;
    Some(identifier.get(..2 + usize::from(*identifier.get(1)?))?.to_vec())
}

/// Returns the DNS names of a chain's first certificate, in lower case.
pub(super) fn dns_names(chain: &[CertificateDer<'_>]) -> Vec<String> {
    let leaf = chain.first().and_then(|leaf| EndEntityCert::try_from(leaf).ok());
    leaf.iter().flat_map(|leaf| leaf.valid_dns_names()).map(str::to_ascii_lowercase).collect()
}
