//! The cluster's certificate authority. `init` creates it, and its key signs the controllers'
//! certificates.

use std::path::Path;
use std::time::Duration;

use biplane_model::{AccessRole, Expiry, PrincipalName, WallTime};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};
use rustls::pki_types::CertificateDer;

use super::IdentityError;
use super::chain::Link;
use super::pem::{certificates_in, without_marks};

/// A short-lived certificate is valid from this long before it was issued, for hosts whose clocks
/// are behind.
const BACKDATED: Duration = Duration::from_hours(24);

/// A certificate and its key, as PEM.
#[derive(Clone)]
pub struct Issued {
    pub certificate: String,
    pub key: String,
}

impl std::fmt::Debug for Issued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Issued(…)")
    }
}

/// A new key, and the request (PKCS #10) from which an outside authority makes its certificate.
pub struct SigningRequest {
    /// The request, as PEM.
    pub request: String,
    /// The private key, as PEM.
    pub key: String,
}

impl std::fmt::Debug for SigningRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SigningRequest(…)")
    }
}

impl SigningRequest {
    /// Asks for the names and usages that [`Authority::issue_member`] gives a controller.
    pub fn for_member(
        cluster: &str,
        controller: &str,
        hosts: &[String],
    ) -> Result<Self, IdentityError> {
        let key = KeyPair::generate().map_err(issue)?;
        let request = controller_params(cluster, controller, hosts)?.serialize_request(&key);
        Ok(Self {
            request: request.and_then(|it| it.pem()).map_err(issue)?,
            key: key.serialize_pem(),
        })
    }
}

fn controller_params(
    cluster: &str,
    controller: &str,
    hosts: &[String],
) -> Result<CertificateParams, IdentityError> {
    let name = member_server_name(controller, cluster);
    // A host that is an IP address becomes an IP entry in the certificate.
    let names = [&[name.clone(), controller.to_owned()], hosts].concat();
    let mut params = CertificateParams::new(names).map_err(issue)?;
    params.distinguished_name.push(DnType::CommonName, name);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    Ok(params)
}

/// A certificate authority with its private key.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// When the authority or one above it expires. `None` for a new one, which lasts for centuries.
    ends: Option<WallTime>,
    /// The certificates between an issued one and the root, as PEM.
    intermediates: String,
    /// The time of issue, if it is known.
    now: Option<WallTime>,
    /// The authority's own certificate and key.
    pub issued: Issued,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Authority(…)")
    }
}

/// Returns the DNS name in a controller's certificate: `MEMBER.CLUSTER.biplane`.
pub fn member_server_name(controller: &str, cluster: &str) -> String {
    format!("{controller}.{cluster}.biplane")
}

/// Returns the DNS name in an observer's certificate: `NAME.observer.CLUSTER.biplane`.
pub fn observer_name(name: &str, cluster: &str) -> String {
    format!("{name}.observer.{cluster}.biplane")
}

/// Returns the DNS name in a client's certificate: `NAME.ROLE.client.CLUSTER.biplane`.
pub fn client_name(name: &PrincipalName, role: AccessRole, cluster: &str) -> String {
    format!("{name}.{role}.client.{cluster}.biplane")
}

fn issue(error: rcgen::Error) -> IdentityError {
    IdentityError::Issue(error.to_string())
}

impl Authority {
    /// Creates a new authority for a cluster.
    pub fn create(cluster: &str) -> Result<Self, IdentityError> {
        Self::named(format!("biplane {cluster}"), KeyPair::generate().map_err(issue)?)
    }

    /// Creates an authority that replaces another one. Its subject is unique: with equal subjects,
    /// a peer that does not trust the new authority yet would report a bad signature instead of an
    /// unknown issuer.
    pub fn successor(cluster: &str) -> Result<Self, IdentityError> {
        let key = KeyPair::generate().map_err(issue)?;
        let public = key.public_key_raw();
        let mark = hex::encode(&public[public.len().saturating_sub(4)..]);
        Self::named(format!("biplane {cluster} {mark}"), key)
    }

    fn named(subject: String, key: KeyPair) -> Result<Self, IdentityError> {
        let mut params = CertificateParams::new(Vec::new()).map_err(issue)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params.distinguished_name.push(DnType::CommonName, subject);
        let certificate = params.self_signed(&key).map_err(issue)?.pem();
        let issued = Issued { certificate, key: key.serialize_pem() };
        let issuer = Issuer::new(params, key);
        Ok(Self { issuer, ends: None, intermediates: String::new(), now: None, issued })
    }

    /// Loads an existing authority from PEM text. If several certificates of a bundle match the
    /// key, as after a renewal, it takes the one that expires last.
    pub fn open(certificate: &str, key: &str) -> Result<Self, IdentityError> {
        let issued = Issued { certificate: certificate.to_owned(), key: key.to_owned() };
        let key = KeyPair::from_pem(&without_marks(key.as_bytes())).map_err(issue)?;
        let has_key = |der: &CertificateDer<'_>| {
            x509_parser::parse_x509_certificate(der).is_ok_and(|(_, parsed)| {
                *parsed.public_key().subject_public_key.data == *key.public_key_raw()
            })
        };
        let bundle = certificates_in(Path::new("ca.crt"), certificate.as_bytes())?;
        let links = Link::all(&bundle);
        let with_key = links.iter().filter(|link| has_key(&bundle[link.position]));
        let own = with_key.max_by_key(|link| link.until).ok_or_else(|| {
            let why =
                "ca.key belongs to no certificate in ca.crt: take both from the same directory";
            IdentityError::Issue(why.to_owned())
        })?;
        let issuer = Issuer::from_ca_cert_der(&bundle[own.position], key).map_err(issue)?;
        let path: Vec<&Link> = own.path(&links).collect();
        let sections = pem_sections(certificate);
        let below_root = path.iter().filter(|link| !link.is_root());
        let intermediates =
            below_root.filter_map(|link| sections.get(link.position)).map(String::as_str).collect();
        let ends = path.iter().map(|link| link.until).min();
        Ok(Self { issuer, ends, intermediates, now: None, issued })
    }

    /// Sets the time of issue. A short-lived certificate then gets a recent `notBefore`, so that
    /// its expiry alarm can scale with its lifetime. A long-lived one is valid from 1975, so that a
    /// host whose clock is behind accepts it.
    #[must_use]
    pub fn issuing_at(self, now: WallTime) -> Self {
        Self { now: Some(now), ..self }
    }

    /// Returns when this authority or one above it expires. No certificate that it issues lasts
    /// longer.
    pub const fn ends(&self) -> Option<WallTime> {
        self.ends
    }

    /// Signs a certificate for a new key. It expires at the start of the day `until`, or with the
    /// authority if that is earlier.
    fn sign(
        &self,
        mut params: CertificateParams,
        until: (i32, u8, u8),
    ) -> Result<Issued, IdentityError> {
        let date = |at: WallTime| date_time_ymd(1970, 1, 1) + Duration::from_secs(at.0 / 1000);
        params.use_authority_key_identifier_extension = true;
        params.not_after = date_time_ymd(until.0, until.1, until.2);
        if let Some(ends) = self.ends {
            if self.now.is_some_and(|now| ends <= now) {
                return Err(IdentityError::Issue(format!(
                    "the authority in ca.crt was valid until {ends}: renew it, or replace it with `biplane certificate rotate-ca`"
                )));
            }
            params.not_after = params.not_after.min(date(ends));
        }
        // The requested expiry decides whether the certificate is short-lived. One that is short
        // only because the authority expires keeps the full notice of its expiry alarm.
        let wanted = date_time_ymd(until.0, until.1, until.2);
        let begins = self.now.map(|now| date(now) - BACKDATED);
        if let Some(begins) = begins.filter(|at| *at < wanted && wanted < *at + 4 * Expiry::NOTICE)
        {
            params.not_before = begins;
        }
        let key = KeyPair::generate().map_err(issue)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(issue)?.pem();
        Ok(Issued { certificate: certificate + &self.intermediates, key: key.serialize_pem() })
    }

    /// Issues a client certificate, whose name holds the client's name and role. It expires at the
    /// start of the day `until`.
    pub fn issue_client(
        &self,
        cluster: &str,
        name: &PrincipalName,
        role: AccessRole,
        until: (i32, u8, u8),
    ) -> Result<Issued, IdentityError> {
        self.issue_caller(client_name(name, role, cluster), until)
    }

    /// Issues the certificate with which a standalone observer connects to controllers.
    pub fn issue_observer(
        &self,
        cluster: &str,
        name: &str,
        until: (i32, u8, u8),
    ) -> Result<Issued, IdentityError> {
        self.issue_caller(observer_name(name, cluster), until)
    }

    /// Issues a certificate for client authentication only.
    fn issue_caller(&self, full: String, until: (i32, u8, u8)) -> Result<Issued, IdentityError> {
        let mut params = CertificateParams::new(vec![full.clone()]).map_err(issue)?;
        params.distinguished_name.push(DnType::CommonName, full);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(params, until)
    }

    /// Issues a controller's certificate, for use as server and as client. It covers the
    /// controller's full name, the bare name that controllers connect to, and `hosts` (IP addresses
    /// and DNS names). It expires at the start of the day `until`.
    pub fn issue_member(
        &self,
        cluster: &str,
        controller: &str,
        hosts: &[String],
        until: (i32, u8, u8),
    ) -> Result<Issued, IdentityError> {
        self.sign(controller_params(cluster, controller, hosts)?, until)
    }
}

/// Returns the PEM text of each certificate in a bundle.
fn pem_sections(bundle: &str) -> Vec<String> {
    let section = |part: &str| {
        let text = &part[part.find("-----BEGIN CERTIFICATE-----")?..];
        Some(text.replace('\r', "") + "\n")
    };
    bundle.split_inclusive("-----END CERTIFICATE-----").filter_map(section).collect()
}
