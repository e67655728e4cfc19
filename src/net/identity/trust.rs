//! The authorities that a process trusts: the certificates in its `ca.crt`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Expiry, Fingerprint, WallTime};
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage};

use super::IdentityError;
use super::chain::{Link, chain_ends, expiries};
use super::pem::{certificates_in, file, read};

/// Maximum number of authorities that a process lists when it reports which it trusts.
pub const AUTHORITIES_MAX: usize = 8;

/// A bundle of authorities. The default is empty. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trust(Arc<[Trusted]>);

/// One authority of a bundle.
#[derive(Debug, PartialEq, Eq)]
struct Trusted {
    fingerprint: Fingerprint,
    anchor: TrustAnchor<'static>,
    /// The whole certificate, because an anchor has no expiry.
    certificate: CertificateDer<'static>,
}

impl Trust {
    /// Reads a bundle.
    ///
    /// # Errors
    /// Fails if the file cannot be read, is truncated, or holds no certificate.
    pub fn read(path: &Path) -> Result<Self, IdentityError> {
        Self::parse(path, &read(path)?)
    }

    /// Parses a bundle from `pem`, the content of the file at `path`.
    pub fn parse(path: &Path, pem: &[u8]) -> Result<Self, IdentityError> {
        let one = |der: &CertificateDer<'static>| {
            let anchor = webpki::anchor_from_trusted_cert(der).map_err(|why| file(path, why))?;
            let fingerprint = Fingerprint::of(der);
            Ok(Trusted { fingerprint, anchor: anchor.to_owned(), certificate: der.clone() })
        };
        certificates_in(path, pem)?.iter().map(one).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the fingerprints of the first [`AUTHORITIES_MAX`] authorities, in file order.
    pub fn fingerprints(&self) -> Vec<Fingerprint> {
        self.0.iter().take(AUTHORITIES_MAX).map(|it| it.fingerprint.clone()).collect()
    }

    /// Returns whether this bundle has every authority of `other`.
    pub fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|authority| self.0.contains(authority))
    }

    /// Returns the authority that signed this chain, even if the chain has expired.
    pub fn signer(&self, chain: &[CertificateDer<'_>]) -> Option<Fingerprint> {
        self.verify(chain, chain_ends(chain)?, KeyUsage::client_auth()).ok()
    }

    /// Returns the expiry of a chain's first certificate, followed by those of its issuers in the
    /// chain and in this bundle. The bundle counts because other clients of the API reject an
    /// expired authority, although Biplane still accepts it.
    pub fn expiries(&self, chain: &[CertificateDer<'static>]) -> Vec<Expiry> {
        expiries(&Link::all(chain.iter().chain(self.0.iter().map(|it| &it.certificate))))
    }

    /// Verifies a chain at this time and for this use, and returns its authority.
    pub(super) fn verify(
        &self,
        chain: &[CertificateDer<'_>],
        at: WallTime,
        usage: KeyUsage,
    ) -> Result<Fingerprint, webpki::Error> {
        let (leaf, rest) = chain.split_first().ok_or(webpki::Error::BadDer)?;
        let leaf = EndEntityCert::try_from(leaf)?;
        let anchors = self.roots().roots;
        let at = UnixTime::since_unix_epoch(Duration::from_millis(at.0));
        let algorithms = webpki::ALL_VERIFICATION_ALGS;
        let path = leaf.verify_for_usage(algorithms, &anchors, rest, at, usage, None, None)?;
        let found = self.0.iter().find(|it| it.anchor == *path.anchor());
        found.map(|it| it.fingerprint.clone()).ok_or(webpki::Error::UnknownIssuer)
    }

    pub(super) fn roots(&self) -> RootCertStore {
        self.0.iter().map(|it| it.anchor.clone()).collect()
    }
}
