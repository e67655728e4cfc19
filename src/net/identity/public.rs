//! Judges the certificate that a server has presented, as a user's client would.

use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;

use super::chain::Link;
use super::sites::dns_names;
use super::{system, tls};

/// Whether this host trusts a chain. Users may trust a company's authority that it does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Issuer {
    Trusted,
    Unknown,
}

/// # Errors
/// Says why every client would refuse the chain: it lacks the name, or is not valid at `now`.
pub fn judge_as_client(
    chain: &[CertificateDer<'_>],
    name: &ServerName<'_>,
    now: UnixTime,
) -> Result<Issuer, String> {
    let leaf = chain.first().and_then(|it| ParsedCertificate::try_from(it).ok());
    let leaf = leaf.ok_or("its certificate cannot be read")?;
    if verify_server_name(&leaf, name).is_err() {
        let has = dns_names(chain).into_iter().next().unwrap_or_else(|| "no DNS name".to_owned());
        return Err(format!("its certificate is for {has}, not for {}", name.to_str()));
    }
    let algorithms = tls::provider().signature_verification_algorithms.all;
    if let Ok(Some(roots)) = system::roots()
        && verify_server_cert_signed_by_trust_anchor(&leaf, &roots, &chain[1..], now, algorithms)
            .is_ok()
    {
        return Ok(Issuer::Trusted);
    }
    let (links, now) = (Link::all(chain), now.as_secs().saturating_mul(1000));
    for Link { from, until, .. } in Link::needed(&links) {
        if until.0 < now {
            return Err(format!("its certificate has expired ({until})"));
        }
        if now < from.0 {
            return Err(format!("its certificate is not valid before {from}"));
        }
    }
    Ok(Issuer::Unknown)
}
