//! TLS client configurations for probes, with or without certificate verification.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use biplane_model::{Endpoint, ProbeFault};
use biplane_net::identity::SYSTEM_ROOTS;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::fault::{self, short};
use super::files::{FilePurpose, Files};
use super::limits;
use super::verify::{AnyCertificate, Authorities};

/// The application protocols to offer by ALPN (RFC 7301).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Protocol {
    /// No ALPN: only the handshake matters.
    Any,
    Http1,
    Http2,
    /// HTTP/2 and HTTP/1.1, of which the server chooses one.
    Http,
}

/// The source of the trusted certificate authorities.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TrustSource {
    Unverified,
    /// The system's authorities.
    System,
    /// The authorities in a check's `ca`: a file path or inline PEM.
    Custom(String),
}

/// The authorities that one handshake trusts.
#[derive(Clone, Debug)]
pub(super) struct Trust {
    whose: TrustSource,
    /// The authorities, as PEM.
    pem: Option<Arc<[u8]>>,
}

/// A cached client configuration, and the PEM from which it was built.
struct CachedConfig {
    pem: Option<Arc<[u8]>>,
    config: Arc<ClientConfig>,
}

/// A cache of TLS client configurations, each built on first use.
#[derive(Default)]
pub(super) struct Tls {
    given: Option<Arc<RootCertStore>>,
    made: Mutex<BTreeMap<(TrustSource, Protocol), CachedConfig>>,
}

impl Tls {
    /// Creates a cache that trusts `roots` by default, or the system's roots if `None`.
    pub(super) fn new(roots: Option<Arc<RootCertStore>>) -> Self {
        Self { given: roots, ..Self::default() }
    }

    /// Returns the CAs that a check trusts. `ca` is PEM, the absolute path of a PEM file, or empty
    /// for the system's CAs, as in [`biplane_model::HttpProbe`].
    pub(super) async fn trust(
        &self,
        files: &Files,
        verify: bool,
        ca: &str,
    ) -> Result<Trust, ProbeFault> {
        if !verify {
            return Ok(Trust { whose: TrustSource::Unverified, pem: None });
        }
        if ca.is_empty() {
            let pem = if self.given.is_some() { None } else { Some(system_roots(files).await?) };
            return Ok(Trust { whose: TrustSource::System, pem });
        }
        let pem = match ca.starts_with('/') {
            true => files.read(FilePurpose::Authority, ca).await?,
            false => ca.as_bytes().into(),
        };
        Ok(Trust { whose: TrustSource::Custom(ca.to_owned()), pem: Some(pem) })
    }

    fn config(&self, trust: &Trust, protocol: Protocol) -> Result<Arc<ClientConfig>, ProbeFault> {
        let key = (trust.whose.clone(), protocol);
        let mut all = self.made.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(made) = all.get(&key).filter(|made| made.pem == trust.pem) {
            return Ok(Arc::clone(&made.config));
        }
        let made = self.make(trust, protocol);
        let config = made.map_err(|why| ProbeFault::NotProbed(short(why)))?;
        if all.len() >= limits::AUTHORITIES {
            all.clear();
        }
        all.insert(key, CachedConfig { pem: trust.pem.clone(), config: Arc::clone(&config) });
        Ok(config)
    }

    fn make(&self, trust: &Trust, protocol: Protocol) -> Result<Arc<ClientConfig>, String> {
        let provider = biplane_net::identity::provider();
        let versions = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?;
        let pem = trust.pem.as_deref().unwrap_or_default();
        let at = match &trust.whose {
            TrustSource::System => "the system's certificates",
            TrustSource::Custom(ca) if ca.starts_with('/') => ca,
            TrustSource::Unverified | TrustSource::Custom(_) => "the check's `ca`",
        };
        let judge: Arc<dyn ServerCertVerifier> = match (&trust.whose, &self.given) {
            (TrustSource::Unverified, _) => Arc::new(AnyCertificate::new(&provider)),
            (TrustSource::System, Some(given)) => {
                return Ok(with_alpn(
                    protocol,
                    versions.with_root_certificates(Arc::clone(given)).with_no_client_auth(),
                ));
            }
            _ => {
                let read = Authorities::read(&provider, pem);
                Arc::new(read.map_err(|why| format!("{at}: {why}"))?)
            }
        };
        let judged = versions.dangerous().with_custom_certificate_verifier(judge);
        Ok(with_alpn(protocol, judged.with_no_client_auth()))
    }

    /// Performs the TLS handshake. The server name is `host`, or the endpoint's host if `host` is
    /// empty.
    pub(super) async fn handshake(
        &self,
        stream: TcpStream,
        endpoint: &Endpoint,
        host: &str,
        trust: &Trust,
        protocol: Protocol,
    ) -> Result<TlsStream<TcpStream>, ProbeFault> {
        let name = server_name(endpoint, host)?;
        let connector = TlsConnector::from(self.config(trust, protocol)?);
        connector.connect(name, stream).await.map_err(|error| fault::of_handshake(&error))
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.made.lock().unwrap_or_else(PoisonError::into_inner).len()
    }
}

/// Sets the ALPN protocols of `config` and disables session resumption.
fn with_alpn(protocol: Protocol, mut config: ClientConfig) -> Arc<ClientConfig> {
    let http1 = b"http/1.1".to_vec();
    let http2 = b"h2".to_vec();
    config.alpn_protocols = match protocol {
        Protocol::Any => Vec::new(),
        Protocol::Http1 => vec![http1],
        Protocol::Http2 => vec![http2],
        Protocol::Http => vec![http2, http1],
    };
    // Every probe needs a full handshake, because a resumed session skips the certificate.
    config.resumption = rustls::client::Resumption::disabled();
    Arc::new(config)
}

/// Returns the name to verify the certificate against: the check's host or else the endpoint's,
/// without port or trailing dot.
pub(super) fn server_name(
    endpoint: &Endpoint,
    host: &str,
) -> Result<ServerName<'static>, ProbeFault> {
    let host = match Endpoint::try_from(host.to_owned()) {
        Ok(with_port) => with_port.host,
        Err(_) if host.is_empty() => endpoint.host.clone(),
        Err(_) => host.to_owned(),
    };
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(&host);
    let bare = bare.strip_suffix('.').unwrap_or(bare).to_owned();
    ServerName::try_from(bare).map_err(|_| {
        ProbeFault::NotProbed(short(format_args!("`{host}` cannot be the name in a certificate")))
    })
}

/// Reads the CA bundle from `SSL_CERT_FILE`, as OpenSSL does, or else from the system's location.
async fn system_roots(files: &Files) -> Result<Arc<[u8]>, ProbeFault> {
    if let Some(path) = std::env::var("SSL_CERT_FILE").ok().filter(|path| !path.is_empty()) {
        return files.read(FilePurpose::Authority, &path).await;
    }
    for path in SYSTEM_ROOTS {
        if let Ok(found) = files.read(FilePurpose::Authority, path).await
            && !found.is_empty()
        {
            return Ok(found);
        }
    }
    let what =
        format_args!("no trusted certificates on this host: none of {SYSTEM_ROOTS:?} holds any");
    Err(ProbeFault::NotProbed(short(what)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_tls_config_cache_is_cleared_for_new_entry() {
        let tls = Tls::new(None);
        let pem = |count: usize| {
            let pair = rcgen::KeyPair::generate().expect("a key");
            let wanted = rcgen::CertificateParams::new(vec![format!("{count}.test")]);
            wanted.expect("good names").self_signed(&pair).expect("signs").pem()
        };
        let one = pem(1);
        let of = |count: usize| Trust {
            whose: TrustSource::Custom(format!("/{count}")),
            pem: Some(one.as_bytes().into()),
        };
        for count in 1..=limits::AUTHORITIES {
            tls.config(&of(count), Protocol::Http).expect("made");
            assert_eq!(tls.count(), count);
        }
        tls.config(&of(1), Protocol::Http).expect("known");
        assert_eq!(tls.count(), limits::AUTHORITIES);
        tls.config(&of(0), Protocol::Http).expect("made");
        assert_eq!(tls.count(), 1);
    }

    #[test]
    fn server_name_drops_trailing_dot_port_and_brackets() {
        let endpoint = Endpoint { host: "www.shop.test.".to_owned(), port: 443 };
        for (host, name) in [
            ("", "www.shop.test"),
            ("shop.test.:8443", "shop.test"),
            ("[2001:db8::1]", "2001:db8::1"),
            ("192.0.2.1", "192.0.2.1"),
        ] {
            assert_eq!(server_name(&endpoint, host).expect("a name").to_str(), name);
        }
    }
}
