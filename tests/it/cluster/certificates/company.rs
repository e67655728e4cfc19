//! A company's certificate authority, whose certificates have chosen lifetimes.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use biplane_net::identity::Issued;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DnType, IsCa, Issuer,
    KeyPair,
};

/// Makes a certificate valid during these days, counted from now.
fn set_validity(params: &mut CertificateParams, days: Range<i32>) {
    let day = |offset: i32| {
        let span = Duration::from_hours(24) * offset.unsigned_abs();
        if offset < 0 { SystemTime::now() - span } else { SystemTime::now() + span }
    };
    params.not_before = day(days.start).into();
    params.not_after = day(days.end).into();
}

/// A root or an intermediate authority.
pub(super) struct Company {
    issuer: Issuer<'static, KeyPair>,
    pub(super) certificate: String,
}

impl Company {
    /// Creates an authority below `parent`, or a root.
    pub(super) fn new(name: &str, parent: Option<&Self>, days: Range<i32>) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        set_validity(&mut params, days);
        let key = KeyPair::generate().unwrap();
        let certificate = match parent {
            Some(parent) => params.signed_by(&key, &parent.issuer),
            None => params.self_signed(&key),
        };
        Self { certificate: certificate.unwrap().pem(), issuer: Issuer::new(params, key) }
    }

    /// Issues a server's certificate for a DNS name or an IP address.
    pub(super) fn server(&self, name: &str, days: Range<i32>) -> Issued {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        set_validity(&mut params, days);
        self.issue(&params)
    }

    /// Issues a server's certificate that becomes valid at `from`.
    pub(super) fn server_from(&self, name: &str, from: SystemTime) -> Issued {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.not_before = from.into();
        self.issue(&params)
    }

    fn issue(&self, params: &CertificateParams) -> Issued {
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap().pem();
        Issued { certificate, key: key.serialize_pem() }
    }

    /// Signs a certificate request, and returns the certificate followed by this authority's.
    pub(super) fn sign(&self, request: &str, days: Range<i32>) -> String {
        let mut request = CertificateSigningRequestParams::from_pem(request).unwrap();
        set_validity(&mut request.params, days);
        request.signed_by(&self.issuer).unwrap().pem() + &self.certificate
    }
}
