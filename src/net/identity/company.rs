//! A certificate from the company's own authority, which browsers already trust.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_model::{WallTime, WatchedCertificate};
use rustls::ServerConfig;

use super::chain::{Link, chain_ends, expiries, watched};
use super::own::covers;
use super::pem::{certificates, key};
use super::sites::dns_names;
use super::tls::{ApiTls, provider};
use super::{IdentityError, OwnCertificate, ServedChain};

/// `[console]` of `controller.toml`, or one of the `certificates` of a listener in `gateway.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompanyFiles {
    /// The certificate, followed by its intermediates.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// The API's TLS settings for the names in a company certificate. They request no client
/// certificate.
#[derive(Clone, Debug)]
pub struct CompanyTls {
    server: Arc<ServerConfig>,
    served: ServedChain,
}

impl PartialEq for CompanyTls {
    fn eq(&self, other: &Self) -> bool {
        self.served.chain == other.served.chain
    }
}

/// The reason why the console's certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CompanyError {
    #[error("{}: correct [console] in controller.toml", .0.without_advice())]
    Unreadable(IdentityError),
    #[error(
        "{} cannot be used with {} ({error}): correct [console] in controller.toml",
        files.key.display(), files.certificate.display()
    )]
    Unusable { files: CompanyFiles, error: rustls::Error },
}

impl CompanyTls {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or the key does not match the certificate.
    pub fn read(files: &CompanyFiles) -> Result<Self, CompanyError> {
        let chain = certificates(&files.certificate).map_err(CompanyError::Unreadable)?;
        let own_key = key(&files.key).map_err(CompanyError::Unreadable)?;
        let server = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .and_then(|it| it.with_no_client_auth().with_single_cert(chain.clone(), own_key));
        let mut server =
            server.map_err(|error| CompanyError::Unusable { files: files.clone(), error })?;
        server.alpn_protocols = vec![b"http/1.1".to_vec()];
        let served = ServedChain { file: files.certificate.clone(), chain };
        Ok(Self { server: Arc::new(server), served })
    }

    /// Returns the chain that these settings present.
    pub const fn served(&self) -> &ServedChain {
        &self.served
    }

    /// Returns when the certificate or one of its intermediates expires, if they can be parsed.
    pub fn until(&self) -> Option<WallTime> {
        chain_ends(&self.served.chain)
    }

    /// Returns the certificates to watch. `file` is where they were read from.
    pub fn watched(&self, file: &Path) -> Vec<WatchedCertificate> {
        watched("console", file, expiries(&Link::all(&self.served.chain)))
    }

    /// Returns whether there is a name for which [`Self::for_name`] selects this certificate.
    pub fn is_shown_beside(&self, own: &OwnCertificate) -> bool {
        dns_names(&self.served.chain).iter().any(|name| !own.is_for(name))
    }

    /// Returns these settings if they apply to the SNI name `name`. A name that the controller's
    /// own certificate also covers is left to that one, because gateways, agents and the command
    /// line trust only the cluster's authority.
    pub fn for_name(&self, name: &str, own: &ApiTls) -> Option<Arc<ServerConfig>> {
        (covers(&self.served.chain, name) && !covers(&own.chain, name))
            .then(|| Arc::clone(&self.server))
    }
}
