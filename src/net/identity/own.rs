//! The certificate, key and authorities of one process. They are read once, so all TLS settings
//! come from the same files.

use std::path::PathBuf;
use std::sync::Arc;

use biplane_model::{Expiry, Fingerprint, WallTime};
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use webpki::{EndEntityCert, Error, KeyUsage};

use super::pem::{certificates, key};
use super::tls::{self, ApiTls, MemberTls, TlsFiles};
use super::{IdentityError, Trust};

/// The content of the three TLS files of a controller or an observer.
#[derive(Debug, PartialEq, Eq)]
pub struct OwnCertificate {
    pub(super) trust: Trust,
    pub(super) chain: Vec<CertificateDer<'static>>,
    pub(super) key: PrivateKeyDer<'static>,
}

/// Every TLS setting of a controller or an observer.
#[derive(Clone, Debug)]
pub struct OwnTls {
    /// For connections between controllers.
    pub member: MemberTls,
    /// For serving the API.
    pub api: ApiTls,
    /// For connecting to the API of other controllers.
    pub follow: Arc<ClientConfig>,
}

/// The reason why peers would reject a process's own certificate.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("{} has expired: replace it with `biplane certificate renew`", certificate.display())]
    Expired { certificate: PathBuf },
    #[error(
        "the authority `{authority}`, which issued {}, has expired: renew it, and put its new certificate into that file",
        certificate.display()
    )]
    IssuerExpired { certificate: PathBuf, authority: String },
    #[error("{} is not valid yet: check the clock of this host", certificate.display())]
    NotValidYet { certificate: PathBuf },
    #[error(
        "no authority in {} signed {}: renew it in the directory with the current authority, and replace ca.crt only as `rotate-ca` says",
        ca.display(), certificate.display()
    )]
    UnknownIssuer { certificate: PathBuf, ca: PathBuf },
    #[error(
        "{} is not valid for this process ({}): replace it with `biplane certificate renew`",
        certificate.display(), in_words(error)
    )]
    Invalid { certificate: PathBuf, error: Error },
}

/// Explains the faults that an outside authority's profile commonly causes. webpki displays only the
/// name of an error.
fn in_words(error: &Error) -> String {
    let words = match error {
        Error::RequiredEkuNotFoundContext(_) => {
            "the extended key usage of it and its intermediates must include clientAuth, and for a controller also serverAuth"
        }
        Error::CaUsedAsEndEntity => "it is the certificate of an authority",
        Error::EndEntityUsedAsCa => "its issuer is not marked as an authority",
        Error::NameConstraintViolation => "its authority may not issue certificates for its names",
        Error::PathLenConstraintViolated => "its chain is longer than an authority allows",
        Error::UnsupportedCriticalExtension => "it has an unknown critical extension",
        other => return other.to_string(),
    };
    words.to_owned()
}

impl CertificateError {
    /// Formats the error without the advice to renew, for a certificate from an outside authority.
    pub fn without_advice(&self) -> String {
        match self {
            Self::Expired { certificate } => format!("{} has expired", certificate.display()),
            Self::UnknownIssuer { certificate, ca } => {
                format!("no authority in {} signed {}", ca.display(), certificate.display())
            }
            Self::Invalid { certificate, error } => {
                let why = in_words(error);
                format!("{} is not valid for this process ({why})", certificate.display())
            }
            Self::IssuerExpired { .. } | Self::NotValidYet { .. } => self.to_string(),
        }
    }
}

impl OwnCertificate {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file is missing, empty or truncated.
    pub fn read(files: &TlsFiles) -> Result<Self, IdentityError> {
        let trust = Trust::read(&files.ca)?;
        let chain = certificates(&files.certificate)?;
        Ok(Self { trust, chain, key: key(&files.key)? })
    }

    /// Builds the TLS settings.
    ///
    /// # Errors
    /// Fails if the key does not belong to the certificate.
    pub fn tls(&self) -> Result<OwnTls, IdentityError> {
        let follow = tls::client(&self.trust, Some((self.chain.clone(), self.key.clone_key())))?;
        Ok(OwnTls { member: tls::member(self)?, api: tls::api_server(self)?, follow })
    }

    /// Returns the trusted authorities.
    pub const fn trust(&self) -> &Trust {
        &self.trust
    }

    /// Returns the trusted authority that signed the certificate.
    pub fn signer(&self) -> Option<Fingerprint> {
        self.trust.signer(&self.chain)
    }

    /// Returns when the certificate or one of its issuers expires, if they can be parsed.
    pub fn until(&self) -> Option<WallTime> {
        self.expiries().iter().map(|it| it.until).min()
    }

    /// Returns the expiry of the certificate, followed by those of its issuers.
    pub fn expiries(&self) -> Vec<Expiry> {
        self.trust.expiries(&self.chain)
    }

    /// Returns whether the certificate covers this DNS name or IP address.
    pub fn is_for(&self, name: &str) -> bool {
        covers(&self.chain, name)
    }

    /// Checks that a peer with the same authorities accepts the certificate at `now`: as a client,
    /// and as a server if it `serves`.
    ///
    /// # Errors
    /// Says why the peer would reject it.
    pub fn check(
        &self,
        files: &TlsFiles,
        serves: bool,
        now: WallTime,
    ) -> Result<(), CertificateError> {
        let mut uses =
            [KeyUsage::client_auth()].into_iter().chain(serves.then(KeyUsage::server_auth));
        let checked =
            uses.try_for_each(|usage| self.trust.verify(&self.chain, now, usage).map(drop));
        let certificate = files.certificate.clone();
        checked.map_err(|error| match error {
            Error::CertExpired { .. } => {
                let expired = self.expiries().into_iter().find(|it| it.until < now);
                match expired.and_then(|it| it.authority) {
                    Some(authority) => CertificateError::IssuerExpired { certificate, authority },
                    None => CertificateError::Expired { certificate },
                }
            }
            Error::CertNotValidYet { .. } => CertificateError::NotValidYet { certificate },
            Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => {
                CertificateError::UnknownIssuer { certificate, ca: files.ca.clone() }
            }
            error => CertificateError::Invalid { certificate, error },
        })
    }
}

/// Returns whether the first certificate covers this DNS name or IP address.
pub(super) fn covers(chain: &[CertificateDer<'_>], name: &str) -> bool {
    let leaf = chain.first().and_then(|leaf| EndEntityCert::try_from(leaf).ok());
    let name = ServerName::try_from(name.trim_end_matches('.')).ok();
    leaf.zip(name).is_some_and(|(leaf, name)| leaf.verify_is_valid_for_subject_name(&name).is_ok())
}
