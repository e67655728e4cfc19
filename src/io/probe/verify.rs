//! Server certificate verifiers. They behave like `curl` with OpenSSL, which accepts some
//! certificates that the default verifier of `rustls` rejects.

use std::sync::Arc;

use biplane_net::identity::without_marks;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};

use super::odd;

/// Returns all certificates in a PEM text, and a root store of those that `rustls` accepts as trust
/// anchors.
fn certificates(pem: &[u8]) -> (Vec<CertificateDer<'static>>, RootCertStore) {
    let pem = without_marks(pem);
    // Skip invalid entries in the bundle.
    let all: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().collect();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(all.iter().cloned());
    (all, roots)
}

/// A verifier that accepts any certificate, but still requires proof that the server has its
/// private key.
#[derive(Debug)]
pub(super) struct AnyCertificate {
    algorithms: WebPkiSupportedAlgorithms,
}

impl AnyCertificate {
    pub(super) fn new(provider: &CryptoProvider) -> Self {
        Self { algorithms: provider.signature_verification_algorithms }
    }
}

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.algorithms)
            .or_else(|_| odd::verify_handshake_signature(&self.algorithms, message, cert, dss))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
            .or_else(|_| odd::verify_handshake_signature(&self.algorithms, message, cert, dss))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// A verifier that accepts a certificate that one of the authorities signed, or that is itself in
/// their list (a self-signed server certificate). A certificate without subject alternative names
/// is matched by its common name.
#[derive(Debug)]
pub(super) struct Authorities {
    algorithms: WebPkiSupportedAlgorithms,
    signed: Arc<WebPkiServerVerifier>,
    itself: Vec<CertificateDer<'static>>,
}

impl Authorities {
    /// Reads the authorities from a PEM text. Returns an error message if it contains no
    /// certificate.
    pub(super) fn read(provider: &Arc<CryptoProvider>, pem: &[u8]) -> Result<Self, String> {
        let (itself, roots) = certificates(pem);
        if roots.is_empty() {
            return Err("it holds no certificate (PEM)".to_owned());
        }
        let builder =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider));
        let signed = builder.build().map_err(|error| error.to_string())?;
        Ok(Self { algorithms: provider.signature_verification_algorithms, signed, itself })
    }
}

/// Checks only that `now` is within the certificate's validity period.
fn is_in_force(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let Ok((_, read)) = x509_parser::parse_x509_certificate(certificate) else {
        return Err(CertificateError::BadEncoding);
    };
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    match read.validity() {
        validity if now < validity.not_before.timestamp() => Err(CertificateError::NotValidYet),
        validity if now > validity.not_after.timestamp() => Err(CertificateError::Expired),
        _ => Ok(()),
    }
}

impl ServerCertVerifier for Authorities {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let judged = if self.itself.iter().any(|known| known == end_entity) {
            is_in_force(end_entity, now)?;
            verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)
                .map(|()| ServerCertVerified::assertion())
        } else {
            let signed = &self.signed;
            signed.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
        };
        let well = match &judged {
            // The name is verified last, so all other checks have passed.
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => x509_parser::parse_x509_certificate(end_entity)
                .is_ok_and(|(_, read)| odd::matches_server_name(&read, server_name)),
            // `webpki` could not parse the certificate.
            Err(rustls::Error::InvalidCertificate(CertificateError::Other(_))) => {
                odd::is_valid_for_server(
                    end_entity,
                    &self.itself,
                    &self.algorithms,
                    (server_name, now),
                )
            }
            _ => false,
        };
        if well { Ok(ServerCertVerified::assertion()) } else { judged }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.algorithms)
            .or_else(|_| odd::verify_handshake_signature(&self.algorithms, message, cert, dss))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
            .or_else(|_| odd::verify_handshake_signature(&self.algorithms, message, cert, dss))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.signed.supported_verify_schemes()
    }
}
