//! Fallback verification for certificates that `openssl` generates and `curl` accepts, but that
//! `webpki` cannot parse: X.509 version 1 (`openssl x509 -req` without extensions), server
//! certificates marked as a CA (`openssl req -x509 -CA`), and certificates with critical policies.

use std::net::IpAddr;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{
    CertificateDer, ServerName, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::{CertificateError, DigitallySignedStruct};
use webpki::RawPublicKeyEntity;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::oid_registry as oid;
use x509_parser::parse_x509_certificate;
use x509_parser::x509::X509Version;

/// Returns whether the key of the certificate `by` produced the signature.
fn signed(
    by: &X509Certificate<'_>,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    (message, signature): (&[u8], &[u8]),
) -> bool {
    let key = SubjectPublicKeyInfoDer::from(by.tbs_certificate.subject_pki.raw);
    RawPublicKeyEntity::try_from(&key).is_ok_and(|key| {
        let made = |way: &&dyn SignatureVerificationAlgorithm| {
            key.verify_signature(*way, message, signature).is_ok()
        };
        algorithms.iter().any(made)
    })
}

/// Verifies the handshake signature, which proves that the server has the certificate's private
/// key.
///
/// # Errors
/// Returns `BadSignature` if the signature does not verify.
pub(super) fn verify_handshake_signature(
    known: &WebPkiSupportedAlgorithms,
    message: &[u8],
    certificate: &CertificateDer<'_>,
    proof: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, rustls::Error> {
    let ways = known.mapping.iter().find(|(scheme, _)| *scheme == proof.scheme);
    let ways = ways.map_or(&[][..], |(_, ways)| *ways);
    match parse_x509_certificate(certificate) {
        Ok((_, read)) if signed(&read, ways, (message, proof.signature())) => {
            Ok(HandshakeSignatureValid::assertion())
        }
        _ => Err(CertificateError::BadSignature.into()),
    }
}

/// Returns whether one of `authorities` directly signed the certificate, and the certificate is
/// valid for `server` at `now`.
pub(super) fn is_valid_for_server(
    certificate: &CertificateDer<'_>,
    authorities: &[CertificateDer<'_>],
    known: &WebPkiSupportedAlgorithms,
    (server, now): (&ServerName<'_>, UnixTime),
) -> bool {
    let Ok((_, read)) = parse_x509_certificate(certificate) else { return false };
    let issued = (read.tbs_certificate.as_ref(), read.signature_value.data.as_ref());
    let signs = |authority: &CertificateDer<'_>| {
        parse_x509_certificate(authority).is_ok_and(|(_, authority)| {
            authority.subject().as_raw() == read.issuer().as_raw()
                && (authority.is_ca() || authority.version() == X509Version::V1)
                && is_in_force(&authority, now)
                && is_understood(&authority)
                // Name constraints are not evaluated here, so reject an authority that has any.
                && matches!(authority.name_constraints(), Ok(None))
                && signed(&authority, known.all, issued)
        })
    };
    is_in_force(&read, now)
        && is_understood(&read)
        && matches_server_name(&read, server)
        && authorities.iter().any(signs)
}

fn is_in_force(read: &X509Certificate<'_>, now: UnixTime) -> bool {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    let validity = read.validity();
    (validity.not_before.timestamp()..=validity.not_after.timestamp()).contains(&now)
}

/// Returns whether the certificate allows server authentication and has no unknown critical
/// extension.
fn is_understood(read: &X509Certificate<'_>) -> bool {
    let known = [
        oid::OID_X509_EXT_BASIC_CONSTRAINTS,
        oid::OID_X509_EXT_KEY_USAGE,
        oid::OID_X509_EXT_EXTENDED_KEY_USAGE,
        oid::OID_X509_EXT_SUBJECT_ALT_NAME,
        oid::OID_X509_EXT_CERTIFICATE_POLICIES,
    ];
    let serves = match read.extended_key_usage() {
        Ok(usage) => usage.is_none_or(|usage| usage.value.server_auth || usage.value.any),
        Err(_) => false,
    };
    serves && read.extensions().iter().all(|it| !it.critical || known.contains(&it.oid))
}

/// Returns whether the certificate matches `server`: by its subject alternative names or, if it has
/// none, by its common name (RFC 6125, section 6.4.4).
pub(super) fn matches_server_name(read: &X509Certificate<'_>, server: &ServerName<'_>) -> bool {
    let name = server.to_str();
    let names = match read.subject_alternative_name() {
        Ok(Some(names)) => &names.value.general_names,
        Ok(None) => {
            let common = read.subject().iter_common_name().last();
            return common.and_then(|it| it.as_str().ok()).is_some_and(|it| fits(it, &name));
        }
        Err(_) => return false,
    };
    let ip = name.parse::<IpAddr>().ok();
    names.iter().any(|one| match one {
        GeneralName::DNSName(one) => ip.is_none() && fits(one, &name),
        GeneralName::IPAddress(octets) => match ip {
            Some(IpAddr::V4(ip)) => ip.octets() == **octets,
            Some(IpAddr::V6(ip)) => ip.octets() == **octets,
            None => false,
        },
        _ => false,
    })
}

/// Returns whether the certificate name `own`, which may be a `*.` wildcard, matches `name`.
fn fits(own: &str, name: &str) -> bool {
    let own = own.strip_suffix('.').unwrap_or(own);
    let below = || {
        let (first, parent) = name.split_once('.')?;
        let same = own.strip_prefix("*.")?.eq_ignore_ascii_case(parent);
        Some(same && !first.is_empty() && parent.contains('.'))
    };
    own.eq_ignore_ascii_case(name) || below().unwrap_or(false)
}
