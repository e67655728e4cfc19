//! Builds TLS settings from files, and identifies peers by their certificates.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_files::{TEXT_BYTES, read_text};
use biplane_model::{MemberId, MemberName, Principal, PrincipalName};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, ServerConfig};

use super::authority::{member_server_name, observer_name};
use super::pem::{certificates, key};
use super::{IdentityError, OwnCertificate, Trust, system};

/// Minimum size of a signing secret, in bytes.
const SECRET_BYTES_MIN: usize = 16;

/// The ALPN name of the protocol between controllers.
pub const ALPN: &[u8] = b"biplane-member/1";

/// A controller's certificate files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The cluster's authority.
    pub ca: PathBuf,
    /// The controller's certificate.
    pub certificate: PathBuf,
    /// The controller's private key.
    pub key: PathBuf,
}

/// Mutual TLS between controllers.
#[derive(Clone, Debug)]
pub struct MemberTls {
    /// For incoming connections.
    pub server: Arc<ServerConfig>,
    /// For outgoing connections.
    pub client: Arc<ClientConfig>,
    /// The authorities that both trust.
    pub trust: Trust,
}

/// The API's TLS settings. The server presents the controller's certificate. Clients present a
/// token, or a certificate from the cluster's authority.
#[derive(Clone, Debug)]
pub struct ApiTls {
    /// For incoming connections.
    pub server: Arc<ServerConfig>,
    /// The authorities whose client certificates are accepted.
    pub trust: Trust,
    /// The certificate chain that the server presents.
    pub chain: Arc<[CertificateDer<'static>]>,
}

fn tls(error: impl std::fmt::Display) -> IdentityError {
    IdentityError::Tls(error.to_string())
}

type Own = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// Returns the algorithms of every TLS connection.
#[expect(
    deprecated,
    reason = "`ring` has no post-quantum key exchange, and is as safe as before otherwise"
)]
pub fn provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Builds the settings for mutual TLS 1.3 between controllers of one authority.
pub fn member_tls(files: &TlsFiles) -> Result<MemberTls, IdentityError> {
    member(&OwnCertificate::read(files)?)
}

pub(super) fn member(own: &OwnCertificate) -> Result<MemberTls, IdentityError> {
    let OwnCertificate { trust, chain, key } = own;
    let roots = Arc::new(trust.roots());
    let only = [&rustls::version::TLS13];
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider())
        .build()
        .map_err(tls)?;
    let mut server = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&only)
        .map_err(tls)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.clone(), key.clone_key())
        .map_err(tls)?;
    server.alpn_protocols = vec![ALPN.to_vec()];
    let mut client = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&only)
        .map_err(tls)?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain.clone(), key.clone_key())
        .map_err(tls)?;
    client.alpn_protocols = vec![ALPN.to_vec()];
    Ok(MemberTls { server: Arc::new(server), client: Arc::new(client), trust: trust.clone() })
}

pub(super) fn api_server(own: &OwnCertificate) -> Result<ApiTls, IdentityError> {
    let OwnCertificate { trust, chain, key } = own;
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(trust.roots()), provider())
        .allow_unauthenticated()
        .build()
        .map_err(tls)?;
    let mut server = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(tls)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.clone(), key.clone_key())
        .map_err(tls)?;
    server.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(ApiTls { server: Arc::new(server), trust: trust.clone(), chain: chain.as_slice().into() })
}

/// Builds the TLS settings of an API client, which trusts only the authorities in `ca`.
pub fn api_client_tls(ca: &Path) -> Result<Arc<ClientConfig>, IdentityError> {
    client(&Trust::read(ca)?, None)
}

/// Like `api_client_tls`, with authorities that are already loaded.
pub fn trusting_client_tls(trust: &Trust) -> Result<Arc<ClientConfig>, IdentityError> {
    client(trust, None)
}

/// Like `api_client_tls`, for a client that presents a certificate instead of a token.
pub fn certified_client_tls(
    ca: &Path,
    certificate: &Path,
    key_file: &Path,
) -> Result<Arc<ClientConfig>, IdentityError> {
    client(&Trust::read(ca)?, Some((certificates(certificate)?, key(key_file)?)))
}

pub(super) fn client(trust: &Trust, own: Option<Own>) -> Result<Arc<ClientConfig>, IdentityError> {
    let client = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(tls)?
        .with_root_certificates(trust.roots());
    let mut client = match own {
        None => client.with_no_client_auth(),
        Some((chain, key)) => client.with_client_auth_cert(chain, key).map_err(tls)?,
    };
    client.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(client))
}

/// Builds TLS settings for third-party servers, trusting `ca` or else the system's authorities.
/// Returns `None` if the system has none.
pub fn webhook_tls(ca: Option<&Path>) -> Result<Option<Arc<ClientConfig>>, IdentityError> {
    if let Some(ca) = ca {
        return api_client_tls(ca).map(Some);
    }
    let Some(roots) = system::roots()? else { return Ok(None) };
    let mut client = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(tls)?
        .with_root_certificates(roots)
        .with_no_client_auth();
    client.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Some(Arc::new(client)))
}

/// Reads a secret from a file, without surrounding white space.
pub fn read_secret(path: &Path) -> Result<Vec<u8>, IdentityError> {
    let bytes = std::fs::read(path).map_err(|error| IdentityError::Secret {
        file: path.display().to_string(),
        why: error.to_string(),
    })?;
    let secret = bytes.trim_ascii();
    if secret.len() < SECRET_BYTES_MIN {
        let why = format!("holds {} bytes, fewer than {SECRET_BYTES_MIN}", secret.len());
        return Err(IdentityError::Secret { file: path.display().to_string(), why });
    }
    Ok(secret.to_vec())
}

/// Reads a file with a single word, such as the key or URL part that an alarm receiver issues.
pub fn read_token(path: &Path) -> Result<String, IdentityError> {
    let wrong = |why: String| IdentityError::Secret { file: path.display().to_string(), why };
    let text = read_text(path, TEXT_BYTES).map_err(|error| wrong(error.to_string()))?;
    let token = text.trim();
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(wrong("must contain exactly one word".to_owned()));
    }
    Ok(token.to_owned())
}

/// Returns whether users other than the file's owner and group have access to a key.
pub fn key_is_exposed(key: &Path) -> bool {
    std::fs::metadata(key).is_ok_and(|found| found.permissions().mode() & 0o007 != 0)
}

/// Returns the client that a verified certificate identifies. `None` for a controller's
/// certificate, or another cluster's.
pub fn peer_client(certificates: &[CertificateDer<'_>], cluster: &str) -> Option<Principal> {
    let leaf = certificates.first()?;
    let leaf = webpki::EndEntityCert::try_from(leaf).ok()?;
    let suffix = format!(".client.{cluster}.biplane");
    leaf.valid_dns_names().find_map(|name| {
        let (name, role) = name.strip_suffix(&suffix)?.split_once('.')?;
        let name = PrincipalName::new(name).ok()?;
        let role = role.parse().ok()?;
        Some(Principal::new(name, role))
    })
}

/// Returns the observer that a verified certificate identifies. `None` for a controller's
/// certificate, or one of another cluster or name.
pub fn peer_observer<'a>(
    certificates: &[CertificateDer<'_>],
    observers: impl IntoIterator<Item = (MemberId, &'a MemberName)>,
    cluster: &str,
) -> Option<MemberId> {
    known_by(certificates, observers, |name| observer_name(name, cluster))
}

/// Returns the controller that a verified certificate identifies. `None` for one of another cluster
/// or name.
pub fn peer_member<'a>(
    certificates: &[CertificateDer<'_>],
    controllers: impl IntoIterator<Item = (MemberId, &'a MemberName)>,
    cluster: &str,
) -> Option<MemberId> {
    known_by(certificates, controllers, |member| member_server_name(member, cluster))
}

fn known_by<'a>(
    certificates: &[CertificateDer<'_>],
    all: impl IntoIterator<Item = (MemberId, &'a MemberName)>,
    full: impl Fn(&str) -> String,
) -> Option<MemberId> {
    let leaf = certificates.first()?;
    let leaf = webpki::EndEntityCert::try_from(leaf).ok()?;
    all.into_iter().find_map(|(id, name)| {
        let name = ServerName::try_from(full(name.as_str())).ok()?;
        leaf.verify_is_valid_for_subject_name(&name).is_ok().then_some(id)
    })
}
