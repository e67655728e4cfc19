//! The credentials with which an engine connects to the servers of both planes.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use biplane_files::{TEXT_BYTES, read_text};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::engine::EngineError;

/// A database user. Its files are read for each new connection, so they can be replaced at any
/// time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    /// The file that holds the password.
    pub password: Option<PathBuf>,
    /// If set, connections over the network require TLS and verify the server's name.
    pub tls: Option<Tls>,
}

/// Interval at which an engine logs in to a streaming standby again.
const LOGIN_EVERY: Duration = Duration::from_secs(5);

/// Says when to close the connection on which a standby is watched.
///
/// An open connection survives a change of the password, but a promotion needs a new one. So a
/// standby that the agent cannot enter must show that before the primary is stopped. A primary keeps
/// its connection: a wrong password is no reason for a failover.
#[derive(Debug, Default)]
pub(crate) struct LoginRenewal(Option<Instant>);

impl LoginRenewal {
    /// Returns `true` once in each interval.
    pub(crate) fn is_due(&mut self) -> bool {
        self.0.get_or_insert_with(Instant::now);
        self.0.take_if(|since| since.elapsed() >= LOGIN_EVERY).is_some()
    }
}

/// The TLS settings of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// The PEM file with the authorities that sign the servers' certificates.
    pub ca: PathBuf,
    /// The PEM files with a client certificate and its key.
    pub client: Option<(PathBuf, PathBuf)>,
}

impl Login {
    /// Reads the password, without the line ending that an editor may add.
    pub(crate) fn read_password(&self) -> Result<Option<String>, EngineError> {
        let Some(path) = &self.password else { return Ok(None) };
        let text = read_text(path, TEXT_BYTES).map_err(|error| {
            EngineError(format!("cannot read the password in {}: {error}", path.display()))
        })?;
        Ok(Some(text.trim_end_matches(['\r', '\n']).to_owned()))
    }
}

impl Tls {
    /// Reads the files, and builds the configuration of a client.
    pub(crate) fn client_config(&self) -> Result<ClientConfig, EngineError> {
        let unusable = |path: &PathBuf, why: &dyn std::fmt::Display| {
            EngineError(format!("cannot use {} for TLS: {why}", path.display()))
        };
        let certificates = |path: &PathBuf| {
            let all = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
            all.map_err(|error| unusable(path, &error))
        };
        let authorities: Vec<CertificateDer<'static>> = certificates(&self.ca)?;
        let mut roots = RootCertStore::empty();
        if roots.add_parsable_certificates(authorities).0 == 0 {
            return Err(unusable(&self.ca, &"it holds no certificate in PEM format"));
        }
        let provider = biplane_net::identity::provider();
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(&self.ca, &error))?
            .with_root_certificates(roots);
        let Some((certificate, key)) = &self.client else {
            return Ok(builder.with_no_client_auth());
        };
        let private = PrivateKeyDer::from_pem_file(key).map_err(|error| unusable(key, &error))?;
        builder
            .with_client_auth_cert(certificates(certificate)?, private)
            .map_err(|error| unusable(key, &error))
    }
}
