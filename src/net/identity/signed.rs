//! Statements that a controller signs with the key of its certificate. Each carries the certificate
//! chain, so the cluster's authority is enough to verify it, also after the signer has renewed its
//! certificate or has stopped.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use biplane_model::WallTime;
use rustls::SignatureScheme;
use rustls::pki_types::CertificateDer;
use webpki::{EndEntityCert, KeyUsage};

use super::own::covers;
use super::tls::provider;
use super::{IdentityError, OwnCertificate, Trust};

/// The start of all signed bytes. TLS uses the same key, and lets a client choose the first 32 bytes
/// that it signs, so this text must be longer.
const CONTEXT: &str = "Biplane: a statement signed by a controller, version 1";

/// One scheme for each type of key that a controller may have.
const SCHEMES: [SignatureScheme; 4] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PSS_SHA256,
];

/// A statement with its signature. It is not authentic until [`Self::verify`] says so.
#[derive(Debug)]
pub struct Signed {
    pub statement: Vec<u8>,
    signature: Vec<u8>,
    chain: Vec<CertificateDer<'static>>,
}

/// The reason why a statement is not authentic.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("its certificate is not valid for a controller of this cluster ({0})")]
    Certificate(webpki::Error),
    #[error("its certificate is not that of {0}")]
    Signer(String),
    #[error("its signature is wrong")]
    Signature,
}

fn message(purpose: &str, statement: &[u8]) -> Vec<u8> {
    [format!("{CONTEXT}\0{purpose}\0").as_bytes(), statement].concat()
}

impl Signed {
    /// Signs a statement. It is valid only for the same `purpose`.
    pub fn new(
        own: &OwnCertificate,
        purpose: &str,
        statement: Vec<u8>,
    ) -> Result<Self, IdentityError> {
        let unusable = |error: rustls::Error| IdentityError::Tls(error.to_string());
        let key =
            provider().key_provider.load_private_key(own.key.clone_key()).map_err(unusable)?;
        let signer = key.choose_scheme(&SCHEMES);
        let signer = signer.ok_or_else(|| IdentityError::Tls("unknown type of key".to_owned()))?;
        let signature = signer.sign(&message(purpose, &statement)).map_err(unusable)?;
        Ok(Self { statement, signature, chain: own.chain.clone() })
    }

    /// Checks that the signer had a valid server certificate for the DNS name `signer` at the time
    /// `signed`.
    pub fn verify(
        &self,
        trust: &Trust,
        purpose: &str,
        signer: &str,
        signed: WallTime,
    ) -> Result<(), SignatureError> {
        let invalid = SignatureError::Certificate;
        trust.verify(&self.chain, signed, KeyUsage::server_auth()).map_err(invalid)?;
        if !covers(&self.chain, signer) {
            return Err(SignatureError::Signer(signer.to_owned()));
        }
        let leaf = EndEntityCert::try_from(&self.chain[0]).map_err(invalid)?;
        let message = message(purpose, &self.statement);
        let known = provider().signature_verification_algorithms.mapping.iter();
        let mut algorithms = known
            .filter(|(scheme, _)| SCHEMES.contains(scheme))
            .filter_map(|(_, algorithms)| algorithms.first());
        algorithms
            .any(|algorithm| leaf.verify_signature(*algorithm, &message, &self.signature).is_ok())
            .then_some(())
            .ok_or(SignatureError::Signature)
    }

    /// Encodes the statement, the signature and each certificate in base64url, separated by dots.
    pub fn encode(&self) -> String {
        let chain = self.chain.iter().map(AsRef::as_ref);
        let parts = [&self.statement[..], &self.signature[..]].into_iter().chain(chain);
        parts.map(|part| URL_SAFE_NO_PAD.encode(part)).collect::<Vec<_>>().join(".")
    }

    pub fn decode(text: &str) -> Option<Self> {
        let mut parts = text.split('.').map(|part| URL_SAFE_NO_PAD.decode(part).ok());
        let (statement, signature) = (parts.next()??, parts.next()??);
        let chain = parts.map(|der| der.map(CertificateDer::from)).collect::<Option<_>>()?;
        Some(Self { statement, signature, chain })
    }
}
