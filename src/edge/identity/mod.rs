//! The edge's identity (F5): certificates of members, TLS settings, and tokens of clients.
//!
//! Members know each other by certificate: a member's has the DNS name `MEMBER.CLUSTER.biplane`, signed by the
//! cluster's own authority, so one of another cluster or another member is nobody's.

mod authority;
mod company;
mod current;
mod own;
mod pem;
mod sites;
mod tls;
mod token;
mod trust;
mod tsig;

#[cfg(test)]
mod tests;

pub use authority::{Authority, Issued, client_name, member_server_name, observer_name};
pub use company::{CompanyFiles, CompanyTls};
pub use current::{Changes, Current};
pub use own::{OwnCertificate, OwnTls};
pub use pem::certificate_ends;
pub use sites::{site_ends, sites_tls};
pub use tls::{
    ALPN, ApiTls, MemberTls, TlsFiles, api_client_tls, certified_client_tls, key_is_exposed,
    member_tls, peer_client, peer_member, peer_observer, read_secret, read_token,
    trusting_client_tls, webhook_tls,
};
pub use token::{TokenEntry, Tokens, new_token, token_hash};
pub use trust::{AUTHORITIES_MAX, Fingerprint, Trust};
pub use tsig::TsigKey;

/// Why an identity cannot be used, with what to do.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// A file is missing or cannot be read.
    #[error(
        "{file}: {why}. `biplane init` makes this file; node.toml, gateway.toml or client.toml says where it is"
    )]
    File {
        /// Which.
        file: String,
        /// Why.
        why: String,
    },
    /// A secret cannot be used.
    #[error(
        "the secret in {file}: {why}. Create one with `head -c 32 /dev/urandom | base64 > FILE`, copy it to each member, and give it to the receiver that checks the signatures"
    )]
    Secret {
        /// Which file.
        file: String,
        /// Why.
        why: String,
    },
    /// Certificates or keys do not fit together.
    #[error(
        "TLS: {0}: the certificate, its key and ca.crt must belong together: copy them again, or run `biplane certificate renew`"
    )]
    Tls(String),
    /// The certificate is another member's, or another cluster's.
    #[error(
        "{file} is not the certificate of member {member} of cluster {cluster}: the other members would reject this node. In node.toml, name the certificate and key that `biplane init` made for this member"
    )]
    NotMine {
        /// Which file.
        file: String,
        /// Whose it should be.
        member: String,
        /// Of which cluster.
        cluster: String,
    },
    /// The certificate is not that of the observer that shows it.
    #[error(
        "{file} is not the certificate of observer {observer} of cluster {cluster}: the members would reject it. In observer.toml, name the one that `biplane init`, or `biplane certificate {observer} --observer`, made"
    )]
    NotObserver {
        /// Which file.
        file: String,
        /// Whose it should be.
        observer: String,
        /// Of which cluster.
        cluster: String,
    },
    /// A certificate could not be made.
    #[error("cannot make a certificate: {0}")]
    Issue(String),
}

impl IdentityError {
    /// The error for a file that does not come from `biplane init`.
    pub fn without_advice(&self) -> String {
        match self {
            Self::File { file, why } => format!("{file}: {why}"),
            other => other.to_string(),
        }
    }
}
