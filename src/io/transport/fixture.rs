//! Throwaway cluster certificates for tests.

use std::sync::Arc;

use biplane_model::MemberId;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

// The runtime's tests include this file too, so it names nothing by `crate::`.
use super::{Current, Identify, MemberTls, Trust};

/// A certificate authority.
pub(crate) struct Ca {
    issuer: Issuer<'static, KeyPair>,
    der: CertificateDer<'static>,
}

impl Ca {
    pub(crate) fn new() -> Self {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec![]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let der = params.self_signed(&key).unwrap().der().clone();
        Self { issuer: Issuer::new(params, key), der }
    }

    /// Returns the client and server TLS settings for a controller called `name`.
    pub(crate) fn tls(&self, name: &str) -> Current<MemberTls> {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let chain = vec![params.signed_by(&key, &self.issuer).unwrap().der().clone()];
        let key = || PrivateKeyDer::Pkcs8(key.serialize_der().into());

        let mut roots = rustls::RootCertStore::empty();
        roots.add(self.der.clone()).unwrap();
        let roots = Arc::new(roots);
        let provider = biplane_net::identity::provider();
        let verifier = rustls::server::WebPkiClientVerifier::builder_with_provider(
            Arc::clone(&roots),
            Arc::clone(&provider),
        )
        .build()
        .unwrap();
        let versions = &[&rustls::version::TLS13];
        let server = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(versions)
            .unwrap()
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key())
            .unwrap();
        let client = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)
            .unwrap()
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key())
            .unwrap();
        let server = Arc::new(server);
        let client = Arc::new(client);
        Current::new(MemberTls { server, client, trust: Trust::default() })
    }
}

/// Returns the name in a controller's certificate.
pub(crate) fn name_of(id: u64) -> String {
    format!("node-{id}")
}

/// Returns a function that identifies controllers 1 to 9 by the DNS name in the leaf certificate.
pub(crate) fn identify() -> Identify {
    Arc::new(|chain| {
        let leaf = webpki::EndEntityCert::try_from(chain.first()?).ok()?;
        let id =
            leaf.valid_dns_names().find_map(|name| name.strip_prefix("node-"))?.parse().ok()?;
        (1..=9).contains(&id).then_some(MemberId(id))
    })
}
