//! Identity: controllers' certificates, TLS settings, and clients' tokens.
//!
//! Controllers identify each other by certificate. A controller's certificate has the DNS name
//! `MEMBER.CLUSTER.biplane` and is signed by the cluster's own authority, so one of another cluster
//! or another controller is rejected.

mod authority;
mod chain;
mod company;
mod current;
mod own;
mod pem;
mod public;
mod served;
mod signed;
mod sites;
mod system;
mod tls;
mod token;
mod trust;
mod tsig;

#[cfg(test)]
mod tests;

pub use authority::{
    Authority, Issued, SigningRequest, client_name, member_server_name, observer_name,
};
pub use chain::first_to_expire;
pub use chain::{chain_ends, renewal_time, watch_bundle, watch_listener};
pub use company::{CompanyError, CompanyFiles, CompanyTls};
pub use current::{Changes, Current};
pub use own::{CertificateError, OwnCertificate, OwnTls};
pub use pem::certificates;
pub(crate) use pem::key;
pub use pem::without_marks;
pub use public::{Issuer, judge_as_client};
pub use served::{ServedChain, ValidityError};
pub use signed::{SignatureError, Signed};
pub use sites::{SiteCertificates, SiteError, read_sites, sites_tls, unused_sites};
pub use system::SYSTEM_ROOTS;
pub use system::check_ssl_cert_file;
pub use tls::{
    ALPN, ApiTls, MemberTls, TlsFiles, api_client_tls, certified_client_tls, key_is_exposed,
    member_tls, peer_client, peer_member, peer_observer, provider, read_secret, read_token,
    trusting_client_tls, webhook_tls,
};
pub use token::{TokenEntry, TokenError, TokenFileError, Tokens, new_token, token_hash};
pub use trust::{AUTHORITIES_MAX, Trust};
pub use tsig::{TsigError, TsigKey};

/// The reason why a certificate, key or secret cannot be used. Each message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// A file is missing or cannot be read.
    #[error(
        "{file}: {why}. `biplane init` makes this file; controller.toml, gateway.toml or client.toml says where it is"
    )]
    File { file: String, why: String },
    /// A secret cannot be used.
    #[error(
        "the secret in {file}: {why}. Create one with `head -c 32 /dev/urandom | base64 > FILE`, copy it to each controller, and give it to the receiver that checks the signatures"
    )]
    Secret { file: String, why: String },
    /// The certificates and keys do not match.
    #[error(
        "TLS: {0}: the certificate, its key and ca.crt must belong together: copy them again, or run `biplane certificate renew`"
    )]
    Tls(String),
    /// The certificate is another controller's, or another cluster's.
    #[error(
        "{file} is not the certificate of controller {member} of cluster {cluster}: the other controllers would reject this controller. In controller.toml, name the certificate and key that `biplane init` made for this controller"
    )]
    NotMine {
        file: String,
        /// The expected controller.
        member: String,
        /// The expected cluster.
        cluster: String,
    },
    /// The certificate does not belong to the observer that uses it.
    #[error(
        "{file} is not the certificate of observer {observer} of cluster {cluster}: the controllers would reject it. In observer.toml, name the one that `biplane init`, or `biplane certificate {observer} --observer`, made"
    )]
    NotObserver {
        file: String,
        /// The expected observer.
        observer: String,
        /// The expected cluster.
        cluster: String,
    },
    /// The file that `SSL_CERT_FILE` names cannot be used.
    #[error(
        "SSL_CERT_FILE names {}, which cannot be read or holds no certificate: correct the variable, or unset it",
        path.display()
    )]
    SystemRoots { path: std::path::PathBuf },
    /// A certificate could not be issued.
    #[error("cannot make a certificate: {0}")]
    Issue(String),
}

impl IdentityError {
    /// Formats the error without the advice on how to create the file, for a file that comes from
    /// elsewhere.
    pub fn without_advice(&self) -> String {
        match self {
            Self::File { file, why } | Self::Secret { file, why } => format!("{file}: {why}"),
            other => other.to_string(),
        }
    }
}
