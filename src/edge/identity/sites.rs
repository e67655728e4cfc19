//! The certificates of a gateway's `http` listener. The name that a client asks for (SNI) selects
//! one.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::domain::WallTime;
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use webpki::EndEntityCert;

use super::IdentityError;
use super::company::CompanyFiles;
use super::pem::{certificate_ends, certificates, key};
use super::tls::provider;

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

/// Builds TLS settings for HTTP/2 and HTTP/1.1 with these certificates. If two have the same name,
/// the earlier one is used.
///
/// # Errors
/// Returns a message if a file cannot be read, or a key does not match its certificate.
pub fn sites_tls(sites: &[CompanyFiles]) -> Result<Arc<ServerConfig>, String> {
    let provider = provider();
    let mut by_name = ByName::default();
    for files in sites {
        let unreadable =
            |error: IdentityError, needs| format!("{} ({needs})", error.without_advice());
        let chain =
            certificates(&files.certificate).map_err(|it| unreadable(it, "it must be in PEM"))?;
        let own_key = key(&files.key)
            .map_err(|it| unreadable(it, "it must be in PEM, without a passphrase"))?;
        let certified = CertifiedKey::from_der(chain, own_key, &provider).map_err(|error| {
            let key = files.key.display();
            let certificate = files.certificate.display();
            match error {
                rustls::Error::InconsistentKeys(_) => {
                    format!("{key} is not the key of the first certificate in {certificate}")
                }
                rustls::Error::InvalidCertificate(why) => {
                    format!("{certificate} is not a valid certificate of X.509 version 3 ({why})")
                }
                _ => format!(
                    "{key} is not a key for RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519"
                ),
            }
        })?;
        let certified = Arc::new(certified);
        let leaf = certified.cert.first().and_then(|leaf| EndEntityCert::try_from(leaf).ok());
        for name in leaf.iter().flat_map(|leaf| leaf.valid_dns_names()) {
            let known = by_name.named.entry(name.to_ascii_lowercase());
            known.or_insert_with(|| Arc::clone(&certified));
        }
        by_name.first.get_or_insert_with(|| Arc::clone(&certified));
    }
    let mut server = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(by_name));
    server.ticketer = rustls::crypto::ring::Ticketer::new().map_err(|error| error.to_string())?;
    server.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Arc::new(server))
}

/// Returns the expiry of the certificate in these files, if it can be read.
pub fn site_ends(files: &CompanyFiles) -> Option<WallTime> {
    certificate_ends(certificates(&files.certificate).ok()?.first()?)
}
